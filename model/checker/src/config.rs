//! Configuration files: what to check, and within which budgets.

mod bugs;
mod choices;
mod keys;
mod operations;
mod topic;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use serde::Deserialize;
use toml::Spanned;
use tribunal_common::{BrokerConfig, Bug, Bugs, CheckerBug, FlushPolicy, Guard, ObsKind, TruncationMode, timers};
use tribunal_contract::{NodeId, Span};
use tribunal_model::{GroupPromise, Groups, Invariants, ModelConfig, Property, Transactions};
use tribunal_protocol::Str;

use crate::judge::Truth;
use crate::node::{Kind, Rules};
use crate::parts::{GROUP, TOPIC};
use crate::world::{Budget, Budgets, UNLIMITED, World};

pub use bugs::PlantedBug;
pub use choices::{Clients, Machines, Replication, Syncs, Until};
#[doc(hidden)]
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
    cluster: Cluster,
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
    /// The planted bugs that scenarios can have too. [`CheckConfig::planted`] has all.
    pub bugs: Vec<Bug>,
    checker_bugs: Vec<CheckerBug>,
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

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Truncation {
    #[default]
    Fetch,
    Lookup,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Cluster {
    min_insync: Option<i32>,
    /// The feature level `transaction.version`: 0 is the protocol before KIP-890, 2 that of Kafka 4.
    transaction_version: Option<i16>,
    truncation: Truncation,
    flush_every_write: bool,
    unclean_election: bool,
    /// Whether the controller keeps no eligible leader replicas (KIP-966). Only the search for a user's topic sets it.
    #[serde(skip)]
    lacks_eligible_leaders: bool,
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
    budgets: BTreeMap<Spanned<String>, Spanned<Allowed>>,
    #[serde(default)]
    cluster: Cluster,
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
        let error = |range: Range<usize>, message: String, known: Vec<String>| {
            let line = text[..range.start.min(text.len())].matches('\n').count() + 1;
            ConfigError { file: name.to_owned(), range, line, message, known }
        };
        let file: File = toml::from_str(text).map_err(|wrong| {
            let (message, known) = known_words(wrong.message());
            error(wrong.span().unwrap_or(0..0), message, known)
        })?;
        let nodes = *file.nodes.get_ref();
        if !NODES.contains(&nodes) {
            let message = format!("nodes = {nodes}: {} to {} are possible", NODES.start(), NODES.end());
            return Err(error(file.nodes.span(), message, Vec::new()));
        }
        let (mut budgets, mut free, mut named) = (Budgets::default(), Vec::new(), Vec::new());
        for (key, value) in &file.budgets {
            let Some(budget) = Budget::ALL.iter().copied().find(|budget| budget.key() == key.get_ref()) else {
                let known = Budget::ALL.iter().map(|budget| budget.key().to_owned()).collect();
                return Err(error(key.span(), format!("unknown budget `{}`", key.get_ref()), known));
            };
            named.push(budget);
            match value.get_ref() {
                Allowed::Times(times) => budgets[budget as usize] = *times,
                Allowed::Word(Unlimited::Free) if (0..64).any(|class| budget_of(class) == Some(budget)) => {
                    free.push(budget);
                }
                Allowed::Word(Unlimited::Free) => {
                    let message = format!("only timers can be free, not `{}`", key.get_ref());
                    return Err(error(value.span(), message, Vec::new()));
                }
            }
        }
        let needs_syncs = budgets[Budget::PowerLosses as usize] > 0 || budgets[Budget::FailedSyncs as usize] > 0;
        let syncs = file.syncs.as_ref().map_or(Syncs::default(), |syncs| *syncs.get_ref());
        if let Some(wrong) = file.syncs.filter(|syncs| *syncs.get_ref() == Syncs::Eager && needs_syncs) {
            let message = "syncs = \"eager\" hides what power_losses and failed_syncs are about".to_owned();
            return Err(error(wrong.span(), message, Vec::new()));
        }
        if let Some(until) = file.until.as_ref().filter(|_| file.machines != Machines::Quorum) {
            return Err(error(until.span(), "only voters elect a leader among themselves".to_owned(), Vec::new()));
        }
        if let Some(clients) = file.clients.as_ref().filter(|_| file.machines != Machines::Replicas) {
            return Err(error(clients.span(), "only replicas have clients".to_owned(), Vec::new()));
        }
        if let Some(replication) = file.replication.as_ref().filter(|_| file.machines != Machines::Replicas) {
            return Err(error(replication.span(), "only replicas replicate".to_owned(), Vec::new()));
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
                return Err(error(span, mistake, Vec::new()));
            }
            named.extend(matches!(operation, Operation::Fence(_)).then_some(Budget::Fences));
            operations.push(operation);
        }
        if !named.contains(&Budget::Returns) {
            budgets[Budget::Returns as usize] = UNLIMITED;
        }
        let sometimes = |name: &Spanned<String>| {
            ObsKind::from_name(name.get_ref()).ok_or_else(|| {
                let known = ObsKind::ALL.iter().map(|kind| kind.name().to_owned()).collect();
                error(name.span(), format!("`{}` is no observation: see `list observations`", name.get_ref()), known)
            })
        };
        let guard = |name: &Spanned<String>| {
            Guard::ALL.iter().copied().find(|guard| guard.name() == name.get_ref()).ok_or_else(|| {
                let known = Guard::ALL.iter().map(|guard| guard.name().to_owned()).collect();
                error(name.span(), format!("unknown guard `{}`", name.get_ref()), known)
            })
        };
        let config = CheckConfig {
            name: std::path::Path::new(name).file_stem().unwrap_or_default().to_string_lossy().into_owned(),
            promise: promise(text),
            machines: file.machines,
            clients: file.clients.map_or(Clients::None, Spanned::into_inner),
            nodes,
            syncs,
            replication: file.replication.map_or(Replication::Any, Spanned::into_inner),
            until: file.until.map(Spanned::into_inner),
            budgets,
            free,
            classes: classes_of(&named),
            cluster: file.cluster,
            start: file.start.iter().map(|step| *step.get_ref()).collect(),
            operations,
            states: file.expect.states,
            limit: file.expect.limit,
            sometimes: file.expect.sometimes.iter().map(sometimes).collect::<Result<_, _>>()?,
            liveness_every: file.expect.liveness_every,
            nightly: file.nightly,
            bugs: Vec::new(),
            checker_bugs: Vec::new(),
            without: file.without.as_ref().map(guard).transpose()?,
            is_judged: true,
        };
        if !config.start.is_empty()
            && let (_, Some(index)) = World::new(config.clone()).start_actions()
        {
            let message = format!("this is not possible after the steps before it: {}", config.operations[index]);
            return Err(error(file.start[index].span(), message, Vec::new()));
        }
        Ok(config)
    }

    /// The same configuration with these bugs planted too.
    pub fn with_planted(mut self, bugs: &[PlantedBug]) -> CheckConfig {
        for bug in bugs {
            match *bug {
                PlantedBug::Checker(bug) => self.checker_bugs.push(bug),
                PlantedBug::Scenario(bug) => self.bugs.push(bug),
            }
        }
        self
    }

    /// The planted bugs.
    pub fn planted(&self) -> impl Iterator<Item = PlantedBug> {
        let own = self.checker_bugs.iter().copied().map(PlantedBug::Checker);
        self.bugs.iter().copied().map(PlantedBug::Scenario).chain(own)
    }

    /// The steps before the search.
    pub fn start_in_words(&self) -> impl Iterator<Item = String> {
        self.start.iter().map(|step| match step.delayed.ids() {
            [] => step.operation.to_string(),
            delayed => format!("{}; nothing reaches {delayed:?}", step.operation),
        })
    }

    /// Whether any bug is planted.
    pub fn has_bugs(&self) -> bool {
        self.planted().next().is_some()
    }

    /// The same configuration with bugs planted in every machine.
    pub fn with_bugs(mut self, bugs: &[Bug]) -> CheckConfig {
        self.bugs = bugs.to_vec();
        self
    }

    /// The same configuration with a guard switched off in every machine.
    pub fn without(mut self, guard: Guard) -> CheckConfig {
        self.without = Some(guard);
        self
    }

    /// The node of the controller, which follows those of the brokers.
    pub fn controller(&self) -> Option<NodeId> {
        (self.machines == Machines::Replicas).then(|| NodeId(self.nodes.into()))
    }

    /// The budget that timers of this class use; none if they are not limited.
    pub fn timer_budget(&self, class: u8) -> Option<Budget> {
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
        let invariants = Invariants::new(ModelConfig { voters: self.voters(), acks_all, ..ModelConfig::default() });
        let promise = || GroupPromise {
            group: Str::from_static(GROUP),
            topics: vec![Str::from_static(TOPIC)],
            at_least_once: false,
            at_most_once: false,
        };
        let promises = if self.clients.are_members() { vec![promise()] } else { Vec::new() };
        Truth { invariants, groups: Groups::new(promises), transactions: Transactions::default() }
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
        self.cluster.min_insync.unwrap_or(1)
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
        cfg.bugs = self.planted().fold(Bugs::NONE, |bugs, bug| bug.add_to(bugs));
        cfg.bugs = self.without.map_or(cfg.bugs, |guard| cfg.bugs.without(guard));
        // The rebalance timer would only add states. `ElectPreferred` starts the same elections.
        cfg.rebalance_interval = Span::ZERO;
        cfg.topic.min_insync_replicas = self.min_insync();
        cfg.topic.unclean_leader_election = self.cluster.unclean_election;
        cfg.transactions.version = self.cluster.transaction_version.unwrap_or(0);
        cfg.groups.initial_rebalance_delay_ms = 0;
        cfg.truncation = match self.cluster.truncation {
            Truncation::Fetch => TruncationMode::Fetch,
            Truncation::Lookup => TruncationMode::Lookup,
        };
        if self.cluster.lacks_eligible_leaders {
            cfg.start_without_eligible_leaders();
        }
        if self.cluster.flush_every_write {
            cfg.log.flush = FlushPolicy::EveryWrite;
        }
        cfg
    }
}

/// Splits serde's message into the error and the list of allowed words.
fn known_words(message: &str) -> (String, Vec<String>) {
    let Some((wrong, right)) = message.split_once(", expected ") else { return (message.to_owned(), Vec::new()) };
    (wrong.to_owned(), right.split('`').skip(1).step_by(2).map(str::to_owned).collect())
}

/// The comment at the top of a file, as prose.
fn promise(text: &str) -> String {
    let lines = text.lines().take_while(|line| line.starts_with('#'));
    lines.map(|line| line.trim_start_matches('#').trim()).collect::<Vec<_>>().join("\n").trim().to_owned()
}

macro_rules! shipped {
    ($($name:literal),* $(,)?) => {
        /// The configurations that ship with the tool: file name and text.
        pub const SHIPPED: &[(&str, &str)] = &[$((concat!($name, ".toml"), include_str!(concat!("../checks/", $name, ".toml")))),*];
    };
}

shipped![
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
