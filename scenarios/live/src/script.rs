//! The scenario file, as far as a live cluster can follow it.

use std::fmt;
use std::path::Path;

use tribunal_common::{Bug, ObsKind};
use tribunal_contract::Span;
use tribunal_language::files::{self, LoadError};
use tribunal_language::internal::{
    Action, Condition, Diagnostic, Diagnostics, DiskLoss, FaultKind, Live, Places, Plan, Scenario, ScenarioFault,
    Source, Target, Trigger, Workload,
};
use tribunal_model::{Property, PropertyKind};
use tribunal_protocol::Str;
use tribunal_server::admin::NewTopic;
use tribunal_server::{ClusterConfig, Member};
use tribunal_world::internal::broker_config;

use crate::service::apps::{aimed_at_process, is_declared};

/// The keys of `[cluster]` that describe a simulated machine, each with what there is instead.
const SIMULATED: [(&str, &str); 11] = [
    ("bandwidth", "the machine's own; a `slow_link` fault lowers it"),
    ("clock_skew", "the machine's own; a `clock` fault moves it"),
    ("disk_throughput", "the machine's own; a `slow_disk` fault lowers it"),
    ("fuzz_clients", "only the simulator has the specifications that check them"),
    ("join_later", "every broker is there from the start"),
    ("latency", "the machine's own; a `slow_link` fault raises it"),
    ("link_spread", "the machine's own"),
    ("machine_bandwidth", "the machine's own"),
    ("rack_latency", "the machine's own; a `slow_link` fault raises it"),
    ("rare_paths", "only the simulator decides which path is taken"),
    ("sync_latency", "the machine's own; a `slow_disk` fault raises it"),
];

/// The observations of simulated clients. Real ones report nothing.
const OF_CLIENTS: [ObsKind; 15] = [
    ObsKind::CommitAnswered,
    ObsKind::CommitFetched,
    ObsKind::ConsumerAssigned,
    ObsKind::OffsetReset,
    ObsKind::PartitionsAssigned,
    ObsKind::PartitionsLost,
    ObsKind::PartitionsRevoked,
    ObsKind::ProduceRetried,
    ObsKind::RecordFailed,
    ObsKind::RecordPolled,
    ObsKind::RecordProcessed,
    ObsKind::RecordSent,
    ObsKind::TransactionAborted,
    ObsKind::TransactionBegun,
    ObsKind::TransactionCommitted,
];

/// The first wait of the quorum if the file does not say otherwise. A cluster on one machine learns quickly that there is
/// no leader yet.
const ELECTION_TIMEOUT: Span = Span::from_millis(100);

/// A scenario for a live cluster. It is written as its name and the number of its faults.
#[derive(Clone, Debug)]
pub struct Script {
    /// The plan, with the random faults drawn.
    pub plan: Plan,
    /// What the file asks of simulated clients, and is left out. Each is a sentence.
    pub left_out: Vec<String>,
    /// The time within which every replica must be in sync at the end, if the file asks for it.
    pub in_sync_within: Option<Span>,
    /// Whether the promises of the brokers are judged. What was in the logs before the start is unknown, so data that is
    /// there already cannot be judged.
    pub judged: bool,
    places: Places,
}

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Plan { scenario, faults, .. } = &self.plan;
        write!(f, "{scenario}, faults of a live cluster: {}", faults.len())
    }
}

impl Script {
    /// Reads a scenario file. Random faults are those of the scenario's first seed.
    ///
    /// # Errors
    /// If the file cannot be read, has mistakes, or asks for what a live cluster cannot do.
    pub fn load(path: &Path) -> Result<Script, LoadError> {
        Ok(Script::read(files::load(path)?)?)
    }

    /// A scenario without topics and faults, for a cluster of this size that only a console breaks.
    pub fn blank(brokers: u32, judged: bool) -> Script {
        let text = "name = \"console\"\n[cluster]\nbrokers = 1\n";
        let mut script = Script::read(Source::new("console", text)).expect("the text is sound");
        // Every broker of `serve` votes, whatever their number.
        (script.plan.cluster.brokers, script.plan.cluster.controllers) = (brokers, brokers);
        script.judged = judged;
        script
    }

    /// Reads the text of a scenario.
    ///
    /// # Errors
    /// If it has mistakes or asks for what a live cluster cannot do.
    pub fn read(source: Source) -> Result<Script, Diagnostics> {
        let (scenario, places) = Scenario::parse_live(source)?;
        let mut wrong = Vec::new();
        for (key, label) in SIMULATED {
            let path = format!("cluster.{key}");
            if places.has(&path) {
                wrong.push(places.mistake(&path, format!("a live cluster has no `{key}`"), label));
            }
        }
        for (index, fault) in scenario.faults.iter().enumerate() {
            let path = format!("fault[{index}]");
            match fault {
                ScenarioFault::Once(fault) => {
                    if let Trigger::When(condition) = &fault.trigger {
                        wrong.extend(condition_mistake(&places, &path, condition));
                    }
                    wrong.extend(action_mistake(&places, &scenario.live, &path, &fault.action));
                }
                ScenarioFault::Random(random) => {
                    let beyond = [FaultKind::Corrupt, FaultKind::HalfOpen, FaultKind::OldDisk];
                    for (place, _) in random.kinds.iter().enumerate().filter(|(_, kind)| beyond.contains(kind)) {
                        let path = format!("{path}.random.kinds[{place}]");
                        wrong.push(simulator_only(&places, &path, "this kind of fault"));
                    }
                }
            }
        }
        for (index, topic) in scenario.live.serve.create.iter().flatten().enumerate() {
            let why = topic.parse::<NewTopic>().err();
            wrong.extend(why.map(|why| places.mistake(&format!("serve.create[{index}]"), "this is no topic", why)));
        }
        wrong.extend(expectation_mistakes(&scenario, &places));
        if !wrong.is_empty() {
            return Err(Diagnostics(wrong));
        }
        let mut plan = Plan::generate(&scenario, scenario.seeds.start);
        for (topic, given) in plan.topics.iter_mut().zip(&scenario.topics) {
            // Otherwise the brokers' own size applies, not that of a simulated cluster.
            topic.segment_bytes = given.segment_bytes;
        }
        let in_sync = "expect.eventually.in_sync_within";
        Ok(Script {
            plan,
            left_out: left_out(&scenario, &places),
            in_sync_within: scenario.expect.eventually.in_sync_within.filter(|_| places.has(in_sync)),
            judged: true,
            places,
        })
    }

    /// The tables that only a live cluster has.
    pub fn live(&self) -> &Live {
        &self.plan.live
    }

    /// The topics of `[serve] create`.
    pub fn created(&self) -> Vec<NewTopic> {
        self.live().serve.create.iter().flatten().flat_map(|topic| topic.parse()).collect()
    }

    /// What the file itself forbids, without the language's defaults.
    fn never(&self) -> &[Property] {
        if self.places.has("expect.never") { &self.plan.expect.never } else { &[] }
    }

    pub(crate) fn names_lost_write(&self) -> bool {
        self.never().iter().chain(&self.plan.expect.must).any(|property| *property == Property::LostWrite)
    }

    /// What the file forbids and only the reports of clients could show.
    pub(crate) fn unjudged(&self) -> Vec<Property> {
        let needs_clients = |property: &Property| !property.always_on() || property.kind() == PropertyKind::Validation;
        self.never()
            .iter()
            .copied()
            .filter(|property| needs_clients(property) && *property != Property::LostWrite)
            .collect()
    }

    /// Applies the cluster of the file to the configuration of the brokers.
    pub fn configure(&self, config: &mut ClusterConfig, bugs: &[Bug]) {
        let cluster = &self.plan.cluster;
        let usual = config.settings.clone();
        let mut settings = broker_config(cluster, 0, bugs, 1, 0);
        if !self.places.has("cluster.election_timeout") {
            settings.election_timeout = ELECTION_TIMEOUT;
        }
        // The simulator's logs are small, so its segments and the steps of its compaction are too. Its clients are never
        // refused for a timeout or a timestamp, nor served by topics that the file does not name.
        if !self.places.has("cluster.segment_bytes") {
            settings.log.segment_bytes = usual.log.segment_bytes;
            settings.transactions.topic_segment_bytes = usual.transactions.topic_segment_bytes;
        }
        if !self.places.has("cluster.offsets_segment_bytes") {
            settings.groups.topic_segment_bytes = usual.groups.topic_segment_bytes;
        }
        settings.short_listings = false;
        settings.cleaner.step_bytes = usual.cleaner.step_bytes;
        settings.groups.min_session_timeout_ms = usual.groups.min_session_timeout_ms;
        settings.log.timestamp_after_max_ms = usual.log.timestamp_after_max_ms;
        settings.topic.auto_create = usual.topic.auto_create;
        settings.topic.replication_factor = usual.topic.replication_factor;
        settings.transactions.topic_replication_factor = usual.transactions.topic_replication_factor;
        settings.transactions.topic_min_isr = usual.transactions.topic_min_isr;
        settings.transactions.version = cluster.transaction_version as i16;
        tribunal_world::internal::apply_settings(&self.plan, &mut settings);
        config.settings = settings;
        config.controllers = Some(cluster.controllers as usize);
        let racks = config.members.iter_mut().zip(&cluster.racks);
        racks.for_each(|(member, rack): (&mut Member, &String)| member.rack = Some(Str::from(rack.as_str())));
    }
}

fn simulator_only(places: &Places, path: &str, what: &str) -> Diagnostic {
    places.mistake(path, format!("{what} is for simulated runs"), "`tribunal run` can do it, a live cluster cannot")
}

fn condition_mistake(places: &Places, path: &str, condition: &Condition) -> Option<Diagnostic> {
    let Condition::Observed { event, of, .. } = condition else { return None };
    if OF_CLIENTS.contains(event) {
        let label = "real clients do not report it; brokers report `record-acknowledged`";
        return Some(places.mistake(&format!("{path}.when.event"), "an observation of simulated clients", label));
    }
    of.as_ref().filter(|of| of.is_client()).map(|_| stranger(places, &format!("{path}.when.of")))
}

/// A single client as the target of a fault.
pub(crate) fn stranger(places: &Places, path: &str) -> Diagnostic {
    let label = "faults of links take \"clients\" for all of them, and \"app:NAME\" for those with that client.id";
    places.mistake(path, "the clients of a live cluster are programs of their own", label)
}

fn action_mistake(places: &Places, live: &Live, path: &str, action: &Action) -> Option<Diagnostic> {
    let at = |key: &str| format!("{path}.{}.{key}", action.name());
    if let Some((target, ..)) = aimed_at_process(action).filter(|_| places.has("app[0]")) {
        if !is_declared(&live.apps, target) {
            let label = "name an [[app]], or one of its instances from 0, such as \"app:billing/0\"";
            return Some(places.mistake(&at("broker"), format!("there is no process `{target}`"), label));
        }
        let key = ["power", "disk", "metadata", "mid_step", "zombie"].into_iter().find(|key| places.has(&at(key)))?;
        return Some(places.mistake(&at(key), format!("`{key}` is for brokers"), "leave it out"));
    }
    let is_of_links = matches!(action, Action::Partition { .. } | Action::Reset(_) | Action::SlowLink { .. });
    let is_one_client = |target: &Target| match target {
        Target::App(_) => !is_of_links,
        target => target.is_client() && *target != Target::Clients,
    };
    if action.targets().into_iter().any(is_one_client) {
        return Some(stranger(places, &format!("{path}.{}", action.name())));
    }
    match action {
        Action::Corrupt(_) | Action::Decommission(_) | Action::Join(_) => {
            Some(simulator_only(places, &format!("{path}.{}", action.name()), &format!("`{}`", action.name())))
        }
        Action::Crash { what, .. } if what.zombie => Some(simulator_only(places, &at("zombie"), "a zombie")),
        Action::Crash { what, .. } if what.disk == DiskLoss::Old => {
            Some(simulator_only(places, &at("disk"), "an old disk"))
        }
        Action::Request(_) if places.has(&at("from")) => {
            let label = "choose by `client_id`, or add --world processes";
            Some(places.mistake(&at("from"), "brokers in one process have no proxy between them", label))
        }
        Action::Reset(reset) if reset.half_open => Some(simulator_only(places, &at("half_open"), "`half_open`")),
        Action::RollingRestart(rolling) if rolling.truncation.is_some() => {
            Some(simulator_only(places, &at("truncation"), "an upgrade"))
        }
        _ => None,
    }
}

fn expectation_mistakes(scenario: &Scenario, places: &Places) -> Vec<Diagnostic> {
    let mut wrong = Vec::new();
    for (place, property) in scenario.expect.must.iter().enumerate() {
        if property.kind() != PropertyKind::Invariant && *property != Property::LostWrite {
            let message = format!("a live cluster cannot show `{property}`");
            let label = "it is checked against what simulated clients saw";
            wrong.push(places.mistake(&format!("expect.must[{place}]"), message, label));
        }
    }
    for (place, bound) in scenario.expect.at_most.iter().enumerate() {
        if bound.request.is_some() || bound.from.or(bound.until).is_some() {
            let message = "a live cluster counts only events, over the whole run".to_owned();
            wrong.push(places.mistake(&format!("expect.at_most[{place}]"), message, "this bound needs `tribunal run`"));
        }
    }
    for (place, kind) in scenario.expect.sometimes.iter().enumerate() {
        if OF_CLIENTS.contains(kind) {
            let message = format!("a live cluster cannot show `{}`", kind.name());
            wrong.push(places.mistake(
                &format!("expect.sometimes[{place}]"),
                message,
                "only simulated clients report it",
            ));
        }
    }
    wrong
}

/// What the file asks of simulated clients, in sentences.
fn left_out(scenario: &Scenario, places: &Places) -> Vec<String> {
    let mut all = Vec::new();
    let has_service = places.has("app[0]") || places.has("delivery[0]");
    let feeds = |workload: &Workload| has_service && matches!(workload, Workload::Producer(of) if of.outbox.is_none());
    let clients: u32 = scenario.workloads.iter().filter(|workload| !feeds(workload)).map(Workload::clients).sum();
    if clients > 0 {
        all.push(format!("the file's {clients} simulated clients: the clients are those that connect"));
    }
    let progress = ["produce_within", "consume_within", "group_within"];
    for key in progress.into_iter().filter(|key| places.has(&format!("expect.eventually.{key}"))) {
        all.push(format!("{key}: measured by simulated clients"));
    }
    all
}
