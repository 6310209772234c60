//! Configuration files: what to check, and within which budgets.

mod choices;
pub(crate) mod cluster;
pub(crate) mod file;
mod keys;
mod operations;
mod topic;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;
use tribunal_common::{BrokerConfig, Bug, Bugs, Guard, ObsKind, timers};
use tribunal_contract::NodeId;
use tribunal_model::Property;

use crate::judge::Truth;
use crate::node::{Kind, Rules};
use crate::world::{Budget, Budgets, UNLIMITED, World};

pub use choices::{Clients, Machines, Replication, Syncs, Until};
use cluster::{Cluster, Uses};
use file::Source;
pub use keys::KEYS;
use operations::StartStep;
pub use operations::{Brokers, Operation};

/// A configuration.
#[derive(Clone, Debug)]
pub struct CheckConfig {
    /// The file name without its extension.
    pub name: String,
    /// The comment at the top of the file: what the configuration checks.
    pub promise: String,
    /// The machines.
    pub machines: Machines,
    /// The number of voters or brokers, 1 to 7.
    pub nodes: u8,
    /// See [`Clients`].
    pub clients: Clients,
    /// See [`Syncs`].
    pub syncs: Syncs,
    /// See [`Replication`].
    pub replication: Replication,
    /// Where paths end; none lets them go on until the budgets are spent.
    pub until: Option<Until>,
    /// How often each limited event may happen.
    pub budgets: Budgets,
    /// The timers that are not limited.
    free: Vec<Budget>,
    /// Bit `n`: timers of class `n` may fire, and are part of the state.
    classes: u64,
    pub(crate) cluster: Cluster,
    pub(crate) start: Vec<StartStep>,
    /// Those of `start`, and then those of `sequence`.
    pub(crate) operations: Vec<Operation>,
    /// The number of distinct states; none if no search has been exhaustive yet.
    pub states: Option<u64>,
    /// The default number of generated states after which a search gives up.
    pub limit: u64,
    /// Observations that an exhaustive search must see at least once.
    pub sometimes: Vec<ObsKind>,
    /// One state in this many is healed, and must make progress.
    pub liveness_every: u64,
    /// Whether the configuration is too large for every run of CI.
    pub nightly: bool,
    /// The planted bugs.
    pub bugs: Vec<Bug>,
    /// The guard that is switched off in every machine.
    pub without: Option<Guard>,
    /// Whether the invariants see the observations.
    pub(crate) is_judged: bool,
}

/// An error in a configuration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigError {
    /// The file name.
    pub file: String,
    /// The range of bytes with the error.
    pub range: Range<usize>,
    /// The line of the range, from 1.
    pub line: usize,
    /// The error in a sentence.
    pub message: String,
    /// The words that are allowed there; empty if there is no such list.
    pub known: Vec<String>,
}

impl fmt::Display for ConfigError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: line {}: {}", self.file, self.line, self.message)?;
        if self.known.is_empty() { Ok(()) } else { write!(f, "; known: {}", self.known.join(", ")) }
    }
}

impl std::error::Error for ConfigError {}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(untagged)]
enum Allowed {
    Times(u8),
    Word(Unlimited),
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Unlimited {
    Free,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    machines: Machines,
    nodes: Spanned<u8>,
    #[serde(default)]
    clients: Option<Spanned<Clients>>,
    #[serde(default)]
    syncs: Option<Spanned<Syncs>>,
    #[serde(default)]
    replication: Option<Spanned<Replication>>,
    #[serde(default)]
    until: Option<Spanned<Until>>,
    #[serde(default)]
    nightly: bool,
    #[serde(default)]
    without: Option<Spanned<String>>,
    #[serde(default)]
    start: Vec<Spanned<StartStep>>,
    #[serde(default)]
    sequence: Vec<Spanned<Operation>>,
    #[serde(default)]
    budgets: BTreeMap<Spanned<String>, Spanned<Allowed>>,
    cluster: Option<Spanned<Cluster>>,
    expect: Expect,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Expect {
    states: Option<u64>,
    limit: u64,
    #[serde(default)]
    sometimes: Vec<Spanned<String>>,
    #[serde(default)]
    liveness_every: u64,
}

/// The allowed number of nodes. A pair of nodes must fit into a bit of a word, and larger configurations cannot be
/// exhausted.
const NODES: std::ops::RangeInclusive<u8> = 1..=7;

/// A state counts its operations in a byte, which also numbers their records.
const MOST_OPERATIONS: usize = 100;

/// The budget that timers of a class use; none if such timers never fire.
fn budget_of(class: u8) -> Option<Budget> {
    Some(match class {
        timers::QUORUM_ELECTION => Budget::Elections,
        timers::QUORUM_FETCH => Budget::FetchTimeouts,
        timers::QUORUM_CHECK => Budget::Checks,
        timers::QUORUM_BACKOFF | timers::FETCHER_BACKOFF | timers::ALTER_PARTITION => Budget::Backoffs,
        timers::CLIENT_BACKOFF | timers::CLIENT_METADATA | timers::PRODUCER_BATCH | timers::PRODUCER_ID => {
            Budget::ClientBackoffs
        }
        timers::COORDINATOR_LOAD | timers::TRANSACTION_LOAD => Budget::Loads,
        timers::TRANSACTION_MARKERS => Budget::Markers,
        timers::TRANSACTION_EARLY => Budget::Early,
        timers::TRANSACTION_TIMEOUT => Budget::Overruns,
        timers::GROUP_MEMBER => Budget::Beats,
        timers::GROUP_REBALANCE => Budget::Phases,
        timers::GROUP_SESSION => Budget::Sessions,
        timers::QUORUM_CALL | timers::FETCHER_CALL | timers::TRANSACTION_CHECK => Budget::Calls,
        timers::QUORUM_PARKED | timers::FETCH_PARKED => Budget::Polls,
        timers::SESSION => Budget::Fences,
        timers::REPLICA_LAG => Budget::Lags,
        _ => return None,
    })
}

/// The classes of timers that use these budgets, one bit each.
fn classes_of(budgets: &[Budget]) -> u64 {
    let classes = (0..64).filter(|class| budget_of(*class).is_some_and(|budget| budgets.contains(&budget)));
    classes.fold(0, |bits, class| bits | 1 << class)
}

impl CheckConfig {
    /// Parses a configuration. `name` is the file name.
    pub fn parse(name: &str, text: &str) -> Result<CheckConfig, ConfigError> {
        let source = Source { name, text };
        let (config, places) = CheckConfig::read(source)?;
        if !config.start.is_empty()
            && let (_, Some(index)) = World::new(config.clone()).start_actions()
        {
            let message = format!("this is not possible after the steps before it: {}", config.operations[index]);
            return Err(source.error(places[index].clone(), message));
        }
        Ok(config)
    }

    /// Parses without running the steps of `start`. Also returns their places in the file.
    pub(crate) fn read(source: Source<'_>) -> Result<(CheckConfig, Vec<Range<usize>>), ConfigError> {
        let file: File = source.read()?;
        let nodes = source.count("nodes", &file.nodes)?;
        if let Some(cluster) = &file.cluster
            && let Some(key) = cluster.get_ref().key_of_whole_brokers()
        {
            return Err(source.error(cluster.span(), format!("`{key}` needs machines = \"brokers\"")));
        }
        let (mut budgets, mut free, mut named) = (Budgets::default(), Vec::new(), Vec::new());
        for (key, value) in &file.budgets {
            let budget = source.one_of("budget", key, Budget::ALL, Budget::key)?;
            named.push(budget);
            match value.get_ref() {
                Allowed::Times(times) => budgets[budget as usize] = *times,
                Allowed::Word(Unlimited::Free) if (0..64).any(|class| budget_of(class) == Some(budget)) => {
                    free.push(budget);
                }
                Allowed::Word(Unlimited::Free) => {
                    let message = format!("only timers can be free, not `{}`", key.get_ref());
                    return Err(source.error(value.span(), message));
                }
            }
        }
        let needs_syncs = budgets[Budget::PowerLosses as usize] > 0 || budgets[Budget::FailedSyncs as usize] > 0;
        let syncs = file.syncs.as_ref().map_or(Syncs::default(), |syncs| *syncs.get_ref());
        if let Some(wrong) = file.syncs.filter(|syncs| *syncs.get_ref() == Syncs::Eager && needs_syncs) {
            let message = "syncs = \"eager\" hides what power_losses and failed_syncs are about".to_owned();
            return Err(source.error(wrong.span(), message));
        }
        if let Some(until) = file.until.as_ref().filter(|_| file.machines != Machines::Quorum) {
            return Err(source.error(until.span(), "only voters elect a leader among themselves".to_owned()));
        }
        if let Some(clients) = file.clients.as_ref().filter(|_| file.machines != Machines::Replicas) {
            return Err(source.error(clients.span(), "only replicas have clients".to_owned()));
        }
        if let Some(replication) = file.replication.as_ref().filter(|_| file.machines != Machines::Replicas) {
            return Err(source.error(replication.span(), "only replicas replicate".to_owned()));
        }
        let start = file.start.iter().map(|one| (one.span(), one.get_ref().operation, one.get_ref().mistake(nodes)));
        let sequence = file.sequence.iter().map(|one| (one.span(), *one.get_ref(), one.get_ref().mistake(nodes)));
        let has_clients = file.clients.as_ref().is_some_and(|clients| *clients.get_ref() != Clients::None);
        let mut operations = Vec::new();
        for (span, operation, mut mistake) in start.chain(sequence) {
            if file.machines != Machines::Replicas || has_clients {
                mistake = Some("`start` and `sequence` need machines = \"replicas\" without clients".to_owned());
            } else if operations.len() == MOST_OPERATIONS {
                mistake = Some(format!("at most {MOST_OPERATIONS} operations are possible"));
            }
            if let Some(mistake) = mistake {
                return Err(source.error(span, mistake));
            }
            named.extend(matches!(operation, Operation::Fence(_)).then_some(Budget::Fences));
            operations.push(operation);
        }
        // Progress after a stop needs the end of the stopped broker's session, also if no session ends during the search.
        let has_stops = needs_syncs || budgets[Budget::Crashes as usize] > 0;
        if file.expect.liveness_every > 0 && file.machines == Machines::Replicas && has_stops {
            named.push(Budget::Fences);
        }
        if !named.contains(&Budget::Returns) {
            budgets[Budget::Returns as usize] = UNLIMITED;
        }
        let guard = |name| source.one_of("guard", name, Guard::ALL, Guard::name);
        let config = CheckConfig {
            name: source.stem(),
            promise: source.promise(),
            machines: file.machines,
            clients: file.clients.map_or(Clients::None, Spanned::into_inner),
            nodes,
            syncs,
            replication: file.replication.map_or(Replication::Any, Spanned::into_inner),
            until: file.until.map(Spanned::into_inner),
            budgets,
            free,
            classes: classes_of(&named),
            cluster: file.cluster.map(Spanned::into_inner).unwrap_or_default(),
            start: file.start.iter().map(|step| *step.get_ref()).collect(),
            operations,
            states: file.expect.states,
            limit: file.expect.limit,
            sometimes: source.observations(&file.expect.sometimes)?,
            liveness_every: file.expect.liveness_every,
            nightly: file.nightly,
            bugs: Vec::new(),
            without: file.without.as_ref().map(guard).transpose()?,
            is_judged: true,
        };
        Ok((config, file.start.iter().map(Spanned::span).collect()))
    }

    /// The steps before the search.
    pub fn start_in_words(&self) -> impl Iterator<Item = String> {
        self.start.iter().map(|step| match step.delayed.ids() {
            [] => step.operation.to_string(),
            delayed => format!("{}; nothing reaches {delayed:?}", step.operation),
        })
    }

    /// Whether any bug is planted.
    pub(crate) fn has_bugs(&self) -> bool {
        !self.bugs.is_empty()
    }

    /// Plants these bugs in every machine, in addition to those that it has.
    pub fn with_bugs(mut self, bugs: &[Bug]) -> CheckConfig {
        self.bugs.extend(bugs);
        self
    }

    /// Switches a guard off in every machine.
    pub fn without(mut self, guard: Guard) -> CheckConfig {
        self.without = Some(guard);
        self
    }

    /// The node of the controller, which follows those of the brokers.
    pub fn controller(&self) -> Option<NodeId> {
        (self.machines == Machines::Replicas).then(|| NodeId(self.nodes.into()))
    }

    /// The budget that timers of this class use; none if they are not limited.
    pub(crate) fn timer_budget(&self, class: u8) -> Option<Budget> {
        budget_of(class).filter(|budget| !self.free.contains(budget))
    }

    /// Whether timers of this class may fire.
    pub fn fires(&self, class: u8) -> bool {
        self.classes >> class & 1 == 1
    }

    /// The ids of the voters; empty if the machines are replicas.
    pub fn voters(&self) -> Vec<i32> {
        match self.machines {
            Machines::Quorum => (0..i32::from(self.nodes)).collect(),
            Machines::Replicas => Vec::new(),
        }
    }

    /// The nodes of the clients, which follow the controller's.
    pub fn client_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = u32::from(self.nodes) + 1;
        (first..first + self.clients.kinds().len() as u32).map(NodeId)
    }

    /// The judge before the first event.
    pub fn truth(&self) -> Truth {
        let acks_all = if self.clients.produce() { self.client_nodes().collect() } else { Vec::new() };
        Truth::new(self.voters(), acks_all, self.clients.are_members())
    }

    pub(crate) fn uses(&self) -> Uses {
        Uses {
            whole_brokers: false,
            can_combine: false,
            groups: self.clients.are_members(),
            transactions: self.clients == Clients::TransactionalProducer,
            loses_unsynced: [Budget::FailedSyncs, Budget::PowerLosses]
                .iter()
                .any(|budget| self.budgets[*budget as usize] > 0),
        }
    }

    /// The best known of the invariants that its machines can break.
    pub fn main_invariants(&self) -> Vec<Property> {
        use Property::*;
        let of_machines: &[Property] = match self.machines {
            Machines::Quorum => &[QuorumElectionSafety, QuorumLeaderCompleteness, QuorumLogMatching],
            Machines::Replicas => &[NoCommittedRecordLost, LogMatching, LeaderCompleteness],
        };
        let of_clients = match self.clients {
            Clients::None => None,
            Clients::ClassicMembers | Clients::ConsumerMembers => Some(OneOwnerPerGeneration),
            Clients::Producer => Some(SequencesContiguous),
            Clients::TransactionalProducer => Some(TransactionAtomicity),
        };
        of_machines.iter().copied().chain(of_clients).collect()
    }

    /// `min.insync.replicas` of the topic.
    pub fn min_insync(&self) -> i32 {
        self.cluster.min_insync()
    }

    /// The behaviour of the nodes.
    pub fn rules(&self) -> Rules {
        let nodes = i32::from(self.nodes);
        let (kind, voters) = match self.machines {
            Machines::Quorum => (Kind::Voter, (0..nodes).collect()),
            Machines::Replicas => (Kind::Replica, vec![nodes]),
        };
        let mut machines: Vec<_> = (0..nodes).map(|id| (kind, self.broker(id, &voters))).collect();
        if self.machines == Machines::Replicas {
            machines.push((Kind::Controller, self.broker(nodes, &voters)));
        }
        machines.extend((nodes + 1..).zip(self.clients.kinds()).map(|(id, kind)| (*kind, self.broker(id, &voters))));
        Rules { machines, classes: self.classes, eager_syncs: self.syncs == Syncs::Eager }
    }

    fn broker(&self, id: i32, voters: &[i32]) -> BrokerConfig {
        let mut cfg = BrokerConfig::new(id, voters.to_vec());
        cfg.bugs = self.bugs.iter().copied().fold(Bugs::NONE, Bugs::with);
        cfg.bugs = self.without.map_or(cfg.bugs, |guard| cfg.bugs.without(guard));
        self.cluster.apply(&mut cfg);
        if !self.clients.topics().is_empty() {
            // The internal topics have the settings of all topics here, and their batches are larger.
            cfg.log.segment_bytes = cfg.log.segment_bytes.max(cfg.groups.topic_segment_bytes);
        }
        cfg
    }
}

/// The names and texts of files in `checks`.
macro_rules! shipped_files {
    ($($name:literal),* $(,)?) => {
        &[$((concat!($name, ".toml"), include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/checks/", $name, ".toml")))),*]
    };
}
pub(crate) use shipped_files;

/// The configurations of parts that ship with the tool: file name and text.
pub const SHIPPED: &[(&str, &str)] = shipped_files![
    "quorum-3",
    "quorum-3-rivals",
    "quorum-3-snapshot",
    "quorum-3-reset",
    "quorum-3-check",
    "quorum-3-power-loss",
    "quorum-3-lost-vote",
    "quorum-2-epochs",
    "replica",
    "replica-lookup",
    "replica-lookup-elections",
    "replica-isr-overtaken",
    "replica-isr-repeated",
    "replica-isr-restarted",
    "replica-reset",
    "replica-power-loss",
    "replica-failed-sync",
    "replica-alternating-leaders",
    "replica-late-leader",
    "replica-late-follower",
    "reassignment",
    "reassignment-new-epoch",
    "replica-3-lag",
    "replica-unclean",
    "min-insync-change",
    "delete-records",
    "producer",
    "group-classic",
    "group-848",
    "transaction",
    "controller",
    "quorum-3-cut",
    "quorum-3-power-loss-record",
    "quorum-5",
    "replica-isr",
    "replica-power-loss-fenced",
    "replica-3-power-loss",
];

/// Parses the configurations that ship with the tool. A test makes sure that this succeeds.
pub fn shipped() -> Result<Vec<CheckConfig>, ConfigError> {
    SHIPPED.iter().map(|(name, text)| CheckConfig::parse(name, text)).collect()
}
