//! The scenario that every row of a drill starts from: the user's cluster under load, without faults.

use std::path::Path;

use toml_edit::Array;
use tribunal_explain::remedy::Place;
use tribunal_language::{Aspect, Cluster, Diagnostics, Scenario, Source, Topic, Workload};
use tribunal_reports::words::list;

use crate::chosen::Chosen;
use crate::draft::{Draft, table};
use crate::risks::distinct;
use crate::{key_use, load, reduce};

const REPLICATED_EXAMPLE: &str = "replicated-example";

/// Where a scenario's workloads and faults come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// The user has written them.
    Written,
    /// They are examples, and only their client settings are the user's.
    Imported,
}

pub(crate) struct Base {
    pub(crate) name: String,
    pub(crate) draft: Draft,
    /// The draft with its settings resolved. Topics and workloads have the same order in both.
    pub(crate) scenario: Scenario,
    /// The topics, with those that a large cluster leaves out.
    pub(crate) all_topics: Vec<Topic>,
    /// The cluster as the user has it, with the replica lists of all topics.
    pub(crate) whole: Cluster,
    pub(crate) chosen: Chosen,
    /// The zones that hold one controller each, because its real zone is unknown. No fault hits them.
    pub(crate) spared_zones: Vec<String>,
    /// The keys that the user has written and the drill does not follow, a sentence each.
    pub(crate) unused_keys: Vec<String>,
    /// Whatever else differs from the user's input.
    pub(crate) notes: Vec<String>,
}

impl Base {
    /// With `is_whole`, a large cluster or load is not reduced.
    pub(crate) fn of(source: Source, origin: Origin, is_whole: bool) -> Result<Base, Diagnostics> {
        // A drill brings its own load, so the file needs no workload. It may have programs, which the draft leaves out.
        let scenario = Scenario::parse_for_apps(source.clone().for_simulated_processes())?;
        let mut base = Base {
            name: scenario.name.clone(),
            draft: Draft::of(&source),
            all_topics: scenario.topics.clone(),
            whole: scenario.cluster.clone(),
            chosen: Chosen::of(&scenario, origin),
            scenario,
            spared_zones: Vec::new(),
            unused_keys: Vec::new(),
            notes: Vec::new(),
        };
        base.unused_keys = key_use::notes(key_use::Command::Drill, &source, &base.scenario, origin == Origin::Imported);
        if origin == Origin::Written {
            base.remove_own_faults();
        }
        let cluster = &base.scenario.cluster;
        base.chosen.has_controllers =
            !base.draft.cluster.contains_key("controllers") && (1..cluster.brokers).contains(&cluster.controllers);
        base.state_sizes();
        base.separate_unknown_controllers();
        base.draft.cluster.insert("fault_atlas", false.into());
        base.resolve_paths(Path::new(source.name()).parent().unwrap_or(Path::new("")));
        if !is_whole {
            if base.has_example_topic() {
                base.widen_example_topic();
            }
            reduce::topics(&mut base, origin);
        }
        load::add(&mut base, origin, is_whole);
        base.scenario = base.draft.parse(&base.scenario.path)?;
        load::start_after_groups(&mut base);
        base.scenario = base.draft.parse(&base.scenario.path)?;
        Ok(base)
    }

    pub(crate) fn has_zookeeper(&self) -> bool {
        self.scenario.cluster.deployment.iter().any(|known| known.zookeeper == Some(true))
    }

    /// What the user calls a member of the quorum.
    pub(crate) fn voter(&self) -> &'static str {
        if self.has_zookeeper() { "ZooKeeper server" } else { "controller" }
    }

    /// Whether the only topic is the import's example, which the user's cluster does not have.
    pub(crate) fn has_example_topic(&self) -> bool {
        self.all_topics.len() == 1
            && self.whole.replicas_of(&self.all_topics[0].name).is_none()
            && self.scenario.cluster.deployment.iter().any(|known| known.assumed.contains(&Aspect::Topics))
    }

    /// Where the user sets a setting that these tables have, such as "for producers".
    pub(crate) fn whose(&self, name: &str, places: &[Place]) -> String {
        let is_of_controllers = name.starts_with("controller.") || name.starts_with("broker.session.");
        let is_of_both = name.starts_with("unclean.") && self.scenario.cluster.dedicated() > 0 && !self.has_zookeeper();
        let names = list(distinct(places.iter().map(|place| match *place {
            Place::Cluster if is_of_controllers => "the controllers",
            Place::Cluster if is_of_both && self.may_change(Aspect::Controllers) => "the brokers and controllers",
            Place::Cluster => "the brokers",
            Place::Topic(_) if self.has_example_topic() => "your topics",
            Place::Topic(at) => &self.scenario.topics[at].name,
            Place::Workload(at) => match self.scenario.workloads[at] {
                Workload::Producer(_) => "producers",
                Workload::Group(_) => "groups",
                Workload::Consumer(_) | Workload::Registry(_) => "consumers",
            },
        })));
        match places[0] {
            Place::Cluster => format!("on {names}"),
            Place::Topic(_) if self.all_topics.len() > self.scenario.topics.len() => {
                format!("for {names} and the topics of that kind")
            }
            _ => format!("for {names}"),
        }
    }

    /// Whether the user's platform lets a remedy change this part.
    pub(crate) fn may_change(&self, aspect: Aspect) -> bool {
        self.scenario.cluster.deployment.iter().all(|known| !known.unchangeable.contains(&aspect))
    }

    /// The example stands for all of the user's topics. So no broker may fail without touching it, and a default of one replica
    /// must not hide what the other settings do to topics that are created with more.
    fn widen_example_topic(&mut self) {
        let Base { draft, scenario, notes, .. } = self;
        let brokers = scenario.cluster.brokers;
        if scenario.topics[0].partitions < brokers {
            scenario.topics[0].partitions = brokers;
            draft.topics[0].insert("partitions", i64::from(brokers).into());
            notes.push(
                "the example topic stands for all your topics, so it gets a partition for each broker".to_owned(),
            );
        }
        if scenario.topics[0].replication == 1 && brokers >= 3 {
            let name = REPLICATED_EXAMPLE;
            scenario.topics.push(Topic {
                name: name.to_owned(),
                partitions: brokers,
                replication: 3,
                ..Topic::default()
            });
            draft.topics.push(table! { "name" => name, "partitions" => i64::from(brokers), "replication" => 3 });
            notes.push(format!("the topic {name} is added, and stands for those that you create with three replicas"));
        }
    }

    /// A scenario spreads controllers without racks over the brokers' zones. With two zones one of them then has the majority,
    /// which the user's files do not say, and whose stop would hide what the zone does to the replicas.
    fn separate_unknown_controllers(&mut self) {
        let cluster = &self.whole;
        let is_unknown = cluster.deployment.is_some() && cluster.controller_racks.is_none() && cluster.controllers == 0;
        if is_unknown && cluster.voters() > 2 && !cluster.racks_that_hold_the_quorum().is_empty() {
            self.spared_zones.extend((1..=cluster.voters()).map(|nth| format!("zone-of-controller-{nth}")));
            self.draft.cluster.insert("controller_racks", Array::from_iter(&self.spared_zones).into());
            self.notes.push(format!(
                "the files do not name the zones of the {}s, so no fault of a zone hits them; in only two zones, one would hold \
                 their majority",
                self.voter()
            ));
        }
    }

    /// Writes down the sizes that follow from replica lists, so that a variant can be read before its lists are known.
    fn state_sizes(&mut self) {
        for (topic, table) in self.scenario.topics.iter().zip(&mut self.draft.topics) {
            if self.whole.replicas_of(&topic.name).is_some() {
                table.insert("partitions", i64::from(topic.partitions).into());
                table.insert("replication", i64::from(topic.replication).into());
            }
        }
    }

    /// The draft never has the tables of faults, sweeps and programs. `key_use` names all that is left out.
    fn remove_own_faults(&mut self) {
        self.draft.cluster.remove("join_later");
        self.draft.expect.retain(|key, _| !["must", "sometimes", "at_most"].contains(&key));
    }

    /// The rows' files are in another folder than the user's.
    fn resolve_paths(&mut self, folder: &Path) {
        let Draft { cluster, topics, workloads, .. } = &mut self.draft;
        for table in topics.iter_mut().chain(workloads).chain([cluster]) {
            for key in ["file", "settings_file"] {
                if let Some(path) = table.get(key).and_then(|path| Some(folder.join(path.as_str()?))) {
                    // The files of built-in scenarios are not on the disk.
                    table.insert(key, path.canonicalize().unwrap_or(path).to_string_lossy().as_ref().into());
                }
            }
        }
    }
}
