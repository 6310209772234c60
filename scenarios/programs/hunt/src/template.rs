//! The scenario that every trial starts from.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf, absolute};
use std::time::Duration;

use toml_edit::visit_mut::VisitMut;
use toml_edit::{Array, DocumentMut, InlineTable, Item, KeyMut, table, value};
use tribunal_contract::SortedSet;
use tribunal_hosts::clock::duration;
use tribunal_language::{Containers, Diagnostics, Source, Workload};
use tribunal_reports::secrets::Secrets;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;

/// The brokers of a cluster that neither a scenario nor `--brokers` describes.
const BROKERS: u16 = 3;

/// The cluster flags of `serve`.
#[derive(Clone, Debug, Default)]
pub struct ClusterFlags {
    /// `--brokers`.
    pub brokers: Option<u16>,
    /// `--rack`.
    pub racks: Vec<String>,
    /// `--create`.
    pub create: Vec<String>,
    /// `--config`.
    pub config: Vec<String>,
    /// `--registry`.
    pub registry: bool,
    /// Whether `--config-file` has given some of `config`.
    pub has_config_file: bool,
}

impl ClusterFlags {
    /// The scenario of a command without a scenario file. It ends with `[cluster]`.
    pub fn scenario(&self, name: &str) -> Source {
        let mut text = format!("name = \"{name}\"\n\n[cluster]\n");
        // Flags alone stand for a production cluster, and a topic with Kafka's single replica would have no failover to test.
        if !self.has_config_file {
            let replicas = self.brokers.unwrap_or(BROKERS).min(BROKERS);
            text += &format!("settings = {{ \"default.replication.factor\" = {replicas} }}\n");
        }
        Source::new(Template::FLAGS, text)
    }
}

/// The user's scenario or the default one, with the cluster flags in it.
#[derive(Clone, Debug)]
pub struct Template {
    document: DocumentMut,
    /// The scenario without the hunt's faults.
    pub scenario: LiveScenario,
    /// `None` for trials in real time.
    pub(crate) simulated: Option<Simulated>,
}

/// What the scenario of simulated trials has beyond the cluster flags.
#[derive(Clone, Debug, Default)]
pub struct Simulated {
    /// The command after `--`.
    pub command: Vec<String>,
    /// `--bootstrap-env`.
    pub bootstrap_env: Vec<String>,
    /// The seed of every trial, in place of the scenario's first.
    pub seed: Option<u64>,
    /// The parent of the run folders of findings.
    pub out: PathBuf,
    /// Whether those get a report.
    pub has_report: bool,
    /// The folder of the hunt's record, which gets a copy of each report.
    pub record_folder: Option<PathBuf>,
}

/// The values of the keys of `[serve]` that describe a command's run without faults.
#[derive(Clone, Debug, Default)]
pub(crate) struct HealthyCounts {
    pub(crate) topics: BTreeMap<String, u32>,
    pub(crate) writes: BTreeMap<String, u32>,
    pub(crate) errors: SortedSet<String>,
    /// Empty if there are too many to list.
    pub(crate) statements: SortedSet<String>,
    pub(crate) within_ms: Option<u64>,
    pub(crate) test_topics: SortedSet<String>,
}

impl Template {
    /// The path of a scenario that has no file.
    pub const FLAGS: &str = tribunal_service::unconnected::FLAGS;

    /// # Errors
    /// If the scenario has mistakes, alone or with the flags.
    pub fn new(scenario: Option<Source>, flags: &ClusterFlags) -> Result<Template, Diagnostics> {
        Template::of(scenario.unwrap_or_else(|| flags.scenario("hunt")), flags, None)
    }

    /// The same for `--deterministic`, where the scenario has the command too.
    ///
    /// # Errors
    /// Those of [`Template::new`].
    pub fn simulated(scenario: Source, flags: &ClusterFlags, more: Simulated) -> Result<Template, Diagnostics> {
        Template::of(scenario, flags, Some(more))
    }

    /// The same with the choice of `--containers`, or with the default for a command. A saved finding stays as it was found.
    /// A hunt that `prefers_stand_in` takes it even beside a Docker engine, whose containers no fault would reach.
    pub fn with_containers(
        mut self,
        chosen: Option<Containers>,
        has_command: bool,
        prefers_stand_in: bool,
    ) -> Template {
        let serve = &mut self.scenario.plan.live.serve;
        let is_open =
            serve.containers.is_none() && serve.variables.is_none() && (has_command || serve.command.is_some());
        let default = || {
            if prefers_stand_in { Some(Containers::StandIn) } else { tribunal_docker::default_choice() }
        };
        if let Some(chosen) = chosen.or_else(|| is_open.then(default)?) {
            (serve.containers, self.document["serve"]["containers"]) = (Some(chosen), value(chosen.name()));
        }
        self
    }

    pub(crate) fn with_command(&self, command: &[String]) -> Template {
        let mut other = self.clone();
        other.document["serve"]["command"] = value(Array::from_iter(command));
        other.scenario.plan.live.serve.command = Some(command.to_vec());
        other
    }

    pub(crate) fn with_healthy(mut self, healthy: &HealthyCounts) -> Template {
        let counts = |all: &BTreeMap<String, u32>| {
            value(InlineTable::from_iter(all.iter().map(|(name, count)| (name, i64::from(*count)))))
        };
        let serve = &mut self.document["serve"];
        serve["healthy_records"] = counts(&healthy.topics);
        if !healthy.writes.is_empty() {
            serve["healthy_writes"] = counts(&healthy.writes);
        }
        if !healthy.errors.is_empty() {
            serve["healthy_errors"] = value(Array::from_iter(&healthy.errors));
        }
        if !healthy.statements.is_empty() {
            serve["healthy_statements"] = value(Array::from_iter(&healthy.statements));
        }
        if let Some(millis) = healthy.within_ms {
            serve["healthy_within"] = value(format!("{millis}ms"));
        }
        if !healthy.test_topics.is_empty() {
            serve["test_topics"] = value(Array::from_iter(&healthy.test_topics));
        }
        self
    }

    /// The same with another seed, whose runs compare no records.
    pub(crate) fn with_other_seed(&self) -> Template {
        let mut other = self.clone();
        other.document["seeds"] = only_seed(self.scenario.plan.seed ^ 1);
        if let Some(serve) = other.document["serve"].as_table_like_mut() {
            serve.remove("healthy_records");
        }
        other
    }

    /// The scenario with the flags in it.
    pub fn text(&self) -> String {
        self.document.to_string()
    }

    fn of(source: Source, flags: &ClusterFlags, simulated: Option<Simulated>) -> Result<Template, Diagnostics> {
        let can = if simulated.is_some() { Capabilities::ANY_DETERMINISTIC } else { Capabilities::IN_PROCESS };
        let given = LiveScenario::read_for(source.clone(), can)?;
        tribunal_hosts::secrets::learn_secrets(&given.plan.live);
        let mut document: DocumentMut = source.text().parse().expect("the script has read it as TOML");
        // The scenario is saved in another folder.
        for (index, workload) in given.plan.workloads.iter().enumerate() {
            if let Workload::Producer(producer) = workload
                && let Some(file) = producer.file.as_deref()
            {
                document["workload"][index]["file"] = value(file);
            }
        }
        anchor_settings_files(&mut document, &source);
        let lists = [
            ("cluster", "racks", &flags.racks),
            ("serve", "create", &flags.create),
            ("serve", "config", &flags.config),
            ("serve", "bootstrap_env", &simulated.iter().flat_map(|more| more.bootstrap_env.clone()).collect()),
        ];
        for (name, key, more) in lists.into_iter().filter(|(.., more)| !more.is_empty()) {
            let list = document[name].or_insert(table())[key].or_insert(value(Array::new()));
            list.as_array_mut().into_iter().for_each(|list| list.extend(more));
        }
        if let Some(brokers) = flags.brokers {
            document["cluster"].or_insert(table())["brokers"] = value(i64::from(brokers));
        }
        let serve = document["serve"].or_insert(table());
        // "now" must be the same time in every trial.
        if let Some(date) = given.live().serve.date {
            serve["date"] = value(date.to_string());
        }
        serve["attach"].or_insert(value(true));
        if let Some(more) = simulated.as_ref().filter(|more| !more.command.is_empty()) {
            serve["command"] = value(Array::from_iter(&more.command));
        }
        if let Some(seed) = simulated.as_ref().and_then(|more| more.seed) {
            document["seeds"] = only_seed(seed);
        }
        if flags.registry {
            document["serve"]["registry"] = value(true);
        }
        let source = Source::new(source.name(), document.to_string());
        Ok(Template { scenario: LiveScenario::read_for(source, can)?, document, simulated })
    }

    /// A trial's scenario as it is saved, and the passwords that it then lacks.
    pub(crate) fn without_secrets(&self, scenario: &str) -> (String, Secrets) {
        let plan = &self.scenario.plan;
        let may_be_secret = |name: &str, value: &str| {
            let is_of_serve = plan.live.serve.config.iter().flatten().any(|line| line.trim_start().starts_with(name));
            let is_ignored = plan.cluster.ignored_settings.iter().any(|ignored| ignored == name);
            (is_of_serve || is_ignored) && tribunal_server::settings::may_be_secret(name, value)
        };
        Secrets::remove_with(scenario, &may_be_secret)
    }

    /// A text without this scenario's passwords, and without any that it marks itself.
    pub(crate) fn hide(&self, text: &str) -> String {
        self.without_secrets(&self.document.to_string()).1.hide(text)
    }

    /// The scenario's own timeout.
    pub(crate) fn timeout(&self) -> Option<Duration> {
        self.scenario.live().serve.timeout.map(duration)
    }

    pub(crate) fn document(&self) -> DocumentMut {
        self.document.clone()
    }
}

/// The value of `seeds` for one seed.
pub(crate) fn only_seed(seed: u64) -> Item {
    value(format!("{seed:#x}..{:#x}", seed.saturating_add(1)))
}

/// Makes each `settings_file` absolute. The file is not copied, because it may have passwords.
fn anchor_settings_files(document: &mut DocumentMut, source: &Source) {
    struct Anchor<'p>(&'p Path);
    impl VisitMut for Anchor<'_> {
        fn visit_table_like_kv_mut(&mut self, key: KeyMut<'_>, item: &mut Item) {
            match (key.get(), item.as_str().map(|file| absolute(self.0.join(file)))) {
                ("settings_file", Some(Ok(path))) => *item = value(path.display().to_string()),
                ("cluster" | "topic" | "workload", _) => self.visit_item_mut(item),
                _ => {}
            }
        }
    }
    Anchor(Path::new(source.name()).parent().unwrap_or(Path::new(""))).visit_document_mut(document);
}
