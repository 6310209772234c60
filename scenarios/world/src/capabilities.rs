//! What each world can do, and the refusal of a plan that needs more.

pub(crate) mod drivers;
pub(crate) mod real_brokers;

use Feature::*;
use tribunal_common::ObsKind;
use tribunal_common::settings::{Setting, Support};
pub use tribunal_language::Feature;
use tribunal_language::command::CommandLine;
use tribunal_language::{Condition, Fault, Features, Plan, Protocol, Trigger, Workload};
use tribunal_reports::ReportError;
use tribunal_reports::words::describe_world;

/// What only brokers on the kernel have.
const OF_KERNEL: [Feature; 14] = [
    StartFaults,
    Branches,
    ProcessFaults,
    Repeatable,
    BrokerState,
    FuzzClients,
    RegistryWorkload,
    OldDisk,
    Zombie,
    Corruption,
    Decommission,
    Truncation,
    HalfOpen,
    MachineBandwidth,
];

/// What our broker leaves to Apache Kafka.
pub const OF_KAFKA: [Feature; 6] = [AllSettings, DynamicQuorum, FeatureLevels, KafkaFiles, KafkaRequests, ShareGroups];
/// The flags of the world that has those.
pub const ON_KAFKA: &str = "--world kafka:4.1.1 --deterministic";

/// The features of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// A bit for each feature.
    lacks: u64,
    max_brokers: u32,
}

/// A part of a plan that a world lacks the feature for.
#[derive(Clone, Debug)]
pub struct Unsupported {
    /// The part, as the subject of a sentence.
    pub what: String,
    /// Its key, from the top of its fault or else of the file.
    pub key: String,
    /// The line of its fault.
    pub line: Option<u32>,
}

impl Capabilities {
    const EVERYTHING: Capabilities = Capabilities { lacks: 0, max_brokers: u32::MAX };
    /// Our simulator.
    pub const SIMULATOR: Capabilities = Capabilities::EVERYTHING
        .without(&[Programs, ClientLibraries, ProcessFaults, ServerSettings])
        .without(&OF_KAFKA);
    /// Our simulator with simulated processes.
    pub const DETERMINISTIC: Capabilities = Capabilities::EVERYTHING.without(&[Branches]).without(&OF_KAFKA);
    /// What a file may ask for with `--deterministic`, whichever brokers it then runs on.
    pub const ANY_DETERMINISTIC: Capabilities = Capabilities::DETERMINISTIC.with(&OF_KAFKA).without(&[AllSettings]);
    /// turmoil and madsim, which own the network.
    pub const HOSTED: Capabilities = Capabilities::SIMULATOR.without(&[
        Branches,
        SlowLink,
        HalfOpen,
        Zombie,
        LinkSettings,
        Calibration,
        MachineBandwidth,
    ]);
    /// Our brokers as threads of `tribunal serve`.
    pub const IN_PROCESS: Capabilities = Capabilities::EVERYTHING
        .without(&OF_KERNEL)
        .without(&[ClientLibraries, Join, BrokerRequests, LinkSettings])
        .without(&OF_KAFKA);
    /// Brokers in child processes, behind a proxy.
    pub const CHILD_PROCESSES: Capabilities = Capabilities::EVERYTHING
        .without(&OF_KERNEL)
        .without(&[Internals, PartialCrash, MetadataLoss, MachineFaults])
        .at_most(9);
    /// The same as simulated processes.
    pub const SIMULATED_PROCESSES: Capabilities = Capabilities::CHILD_PROCESSES.with(&[
        Repeatable,
        ProcessFaults,
        StartFaults,
        PartialCrash,
        MachineFaults,
        Corruption,
        HalfOpen,
        MachineBandwidth,
    ]);

    const fn with(self, features: &[Feature]) -> Capabilities {
        Capabilities { lacks: self.lacks & !Capabilities::EVERYTHING.without(features).lacks, ..self }
    }

    /// The same, less these features.
    pub const fn without(self, features: &[Feature]) -> Capabilities {
        match features {
            [] => self,
            [first, rest @ ..] => Capabilities { lacks: self.lacks | 1 << *first as u64, ..self }.without(rest),
        }
    }

    /// The same, for clusters of at most so many brokers.
    pub const fn at_most(self, brokers: u32) -> Capabilities {
        if brokers < self.max_brokers { Capabilities { max_brokers: brokers, ..self } } else { self }
    }

    /// The size of its largest cluster.
    pub fn max_brokers(self) -> u32 {
        self.max_brokers
    }

    /// Whether the world has a feature.
    pub fn has(self, feature: Feature) -> bool {
        self.lacks & 1 << feature as u64 == 0
    }

    /// Whether the world's brokers have a setting that the simulator lacks.
    pub(crate) fn has_setting(self, setting: &Setting) -> bool {
        match setting.support {
            Support::Field(..) | Support::Read => self.has(ServerSettings),
            Support::DefaultOnly(_) | Support::Flag(..) | Support::Ignored => self.has(AllSettings),
        }
    }

    /// Whether the world shows this kind of observation.
    pub fn observes(self, kind: ObsKind) -> bool {
        self.has(Internals) || crate::capabilities::real_brokers::is_observed(kind)
    }

    /// Admits a plan to the world.
    ///
    /// # Errors
    /// Everything in it that the world cannot do.
    pub fn admit(self, plan: &Plan) -> Result<(), Vec<Unsupported>> {
        let mut all: Vec<Unsupported> = plan.faults.iter().filter_map(|fault| self.of_fault(fault)).collect();
        let mut refuse = |what: String, key: String| all.push(Unsupported { what, key, line: None });
        let (cluster, live) = (&plan.cluster, &plan.live);
        let tables =
            [("app", live.apps.len()), ("delivery", live.deliveries.len()), ("registry_outage", live.outages.len())];
        if live.serve.command.is_some() && !self.has(Programs) {
            refuse("`command` of [serve]".to_owned(), "serve.command".to_owned());
        }
        for (table, _) in tables.into_iter().filter(|(_, count)| *count > 0 && !self.has(Programs)) {
            refuse(format!("`[[{table}]]`"), format!("{table}[0]"));
        }
        if let Some(index) = live.apps.iter().position(|app| app.server.is_some() && !self.has(ProcessFaults)) {
            refuse("`server`".to_owned(), format!("app[{index}].server"));
        }
        if !live.schemas.is_empty() && !self.has(ProcessFaults) {
            refuse("`[[schema]]`".to_owned(), "schema[0]".to_owned());
        }
        if plan.expect.protocol_rules == Some(true) && !self.has(BrokerState) {
            refuse("`protocol_rules`".to_owned(), "expect.protocol_rules".to_owned());
        }
        if !plan.branches.is_empty() && !self.has(Branches) {
            refuse("`[[branch]]`".to_owned(), "branch[0]".to_owned());
        }
        let mut levels = cluster.features.iter().flat_map(|features| features.0.keys());
        let needs_levels = levels.any(|name| name != Features::ELIGIBLE_LEADERS || !self.has(BrokerState));
        let keys = [
            (LinkSettings, "bandwidth", cluster.bandwidth.is_some()),
            (MachineBandwidth, "machine_bandwidth", cluster.machine_bandwidth.is_some()),
            (LinkSettings, "rack_latency", cluster.rack_latency.is_some()),
            (Calibration, "calibration", cluster.calibration.is_some()),
            (FuzzClients, "fuzz_clients", cluster.is_fuzzed()),
            (DedicatedControllers, "dedicated_controllers", cluster.dedicated() > 0),
            (KafkaFiles, "log_dirs", cluster.log_dirs.is_some()),
            (DynamicQuorum, "dynamic_quorum", cluster.has_dynamic_quorum()),
            (FeatureLevels, "features", needs_levels),
            (Join, "join_later", cluster.first_brokers() < cluster.brokers),
        ];
        for (_, key, _) in keys.into_iter().filter(|(feature, _, is_set)| *is_set && !self.has(*feature)) {
            refuse(format!("`cluster.{key}`"), format!("cluster.{key}"));
        }
        // The brokers that such a file then runs on decide about its settings.
        let may_be_kafka = self == Capabilities::ANY_DETERMINISTIC;
        for (key, setting) in plan.decisive_unsimulated_settings() {
            if !may_be_kafka && !self.has_setting(setting) {
                refuse(format!("this value of `{}`", setting.name), key);
            }
        }
        if cluster.brokers > self.max_brokers {
            refuse(format!("`brokers` above {}", self.max_brokers), "cluster.brokers".to_owned());
        }
        if cluster.dedicated() > self.max_brokers {
            refuse(
                format!("`dedicated_controllers` above {}", self.max_brokers),
                "cluster.dedicated_controllers".to_owned(),
            );
        }
        for (index, workload) in plan.workloads.iter().enumerate() {
            let what = match workload {
                Workload::Registry(_) if !self.has(RegistryWorkload) => "a registry workload",
                Workload::Group(group) if group.share.is_some() && !self.has(ShareGroups) => "a share group",
                Workload::Group(group) if group.protocol != Protocol::Classic && !self.has(ConsumerProtocol) => {
                    "the consumer group protocol"
                }
                _ if workload.driver().is_some() && !self.has(ClientLibraries) => "`client`",
                _ => continue,
            };
            refuse(what.to_owned(), format!("workload[{index}]"));
        }
        if all.is_empty() { Ok(()) } else { Err(all) }
    }

    /// The first reason for which the world with this name cannot `run` a plan, with its place in the file.
    pub fn refusal(self, world: &str, plan: &Plan) -> Option<(String, String)> {
        let mut of_any_broker = plan.workloads.iter().filter(|workload| workload.share_group().is_none());
        if let Some(client) = of_any_broker.find_map(Workload::driver).filter(|_| !self.has(ClientLibraries)) {
            return Some((
                plan.path.clone(),
                format!(
                    "{client} needs --deterministic for simulated time, or --world processes or kafka:VERSION for real time"
                ),
            ));
        }
        if let Some(why) = crate::capabilities::drivers::driver_refusal(plan, self) {
            return Some((plan.path.clone(), why));
        }
        if let Some(name) = plan.decisive_library_setting() {
            let why = format!(
                "this value of `{name}` is not supported by the built-in client: remove it, or give the workload \
                 client = \"java\" and use --deterministic"
            );
            return Some((plan.path.clone(), why));
        }
        let Unsupported { what, line, key } = self.of_run().admit(plan).err()?.swap_remove(0);
        let place =
            line.filter(|line| *line > 0).map_or_else(|| plan.path.clone(), |line| format!("{}:{line}", plan.path));
        let world = describe_world(world, self.has(Repeatable));
        let is_setting = plan.decisive_unsimulated_settings().iter().any(|(own, _)| *own == key);
        if is_setting || Capabilities::needs_kafka(plan, &key) {
            let command = CommandLine::in_any_world("run").path(plan.path.as_ref()).finish();
            return Some((
                place,
                format!("{what} is not supported on {world}; Apache Kafka has it: {command} {ON_KAFKA}"),
            ));
        }
        let in_simulator = Capabilities::SIMULATOR.admit(plan).err().iter().flatten().all(|one| one.key != key);
        let is_of_processes = key == "process" || plan.live != Default::default();
        let other = match () {
            () if !self.has(Repeatable) && Capabilities::SIMULATED_PROCESSES.admit(plan).is_ok() && in_simulator => {
                "--world sim, or add --deterministic"
            }
            () if in_simulator => "--world sim",
            () if is_of_processes && self != Capabilities::DETERMINISTIC => {
                "--deterministic, or `tribunal serve --scenario`"
            }
            () => "`tribunal serve --scenario`",
        };
        let other = if key == "process" || key == "crash.new_address" { "--deterministic" } else { other };
        // These brokers are in simulated time already; it is the programs that need the flag.
        let unless = if self == Capabilities::SIMULATOR && is_of_processes { " without programs" } else { "" };
        Some((place, format!("{what} is not supported on {world}{unless}: remove it, or use {other}")))
    }

    /// Whether only Apache Kafka has the part of a plan with this [key](Unsupported::key).
    pub fn needs_kafka(plan: &Plan, key: &str) -> bool {
        Capabilities::left_to_kafka(plan).iter().any(|one| one.key == key)
    }

    pub(crate) fn left_to_kafka(plan: &Plan) -> Vec<Unsupported> {
        Capabilities::EVERYTHING.without(&OF_KAFKA).admit(plan).err().unwrap_or_default()
    }

    /// What `run` can do in this world. On real brokers only `serve` runs programs.
    fn of_run(self) -> Capabilities {
        if self.has(ProcessFaults) { self } else { self.without(&[Programs]) }
    }

    /// The same as an error.
    pub fn error(self, world: &str, plan: &Plan) -> Option<ReportError> {
        self.refusal(world, plan).map(|(place, why)| ReportError::Corrupt { path: place.into(), why })
    }

    /// What the world lacks for a fault.
    pub fn of_fault(self, fault: &Fault) -> Option<Unsupported> {
        let (name, line) = (fault.action.name(), Some(fault.line));
        if let Trigger::When(Condition::Observed { event, .. }) = fault.trigger
            && !self.observes(event)
        {
            return Some(Unsupported { what: format!("`{}`", event.name()), key: "when.event".to_owned(), line });
        }
        if matches!(fault.trigger, Trigger::Start(_)) && !self.has(StartFaults) {
            return Some(Unsupported { what: "`during_start`".to_owned(), key: "during_start".to_owned(), line });
        }
        let need = fault.action.needs().into_iter().find(|need| !self.has(need.feature))?;
        let what = need.name.map_or_else(|| format!("`{}`", need.key.unwrap_or(name)), str::to_owned);
        let key = need.key.map_or(name.to_owned(), |key| format!("{name}.{key}"));
        Some(Unsupported { what, key, line })
    }
}
