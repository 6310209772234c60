//! Service during faults: what a cluster owes to whoever is alive and connected, within bounds that follow from
//! its timeouts.
//!
//! The [`Scene`] says who runs and who reaches whom. It is the world's knowledge, not what a broker says of itself. A
//! bound begins anew whenever a fault touches one of the nodes that a promise needs, so a promise is judged only where
//! nothing excuses the cluster. [`Service::look`] is called at a steady interval, [`Service::observe`] with everything
//! that brokers and clients report.

mod agenda;
mod brokers;
mod clients;
mod copies;
mod deletions;
mod leaders;
mod log_starts;
mod polled;
mod racks;
mod replicas;
mod retention;
mod stops;
mod timeouts;

use std::collections::BTreeSet;

use smallvec::SmallVec;
use tribunal_common::{ClientObs, Obs, QuorumRole, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Span, Time};
use tribunal_protocol::{Str, Uuid};

use crate::truth::QUORUM;
use crate::{Case, CauseStep, Property, Truth, Violation};
use brokers::Brokers;
use clients::Clients;
use copies::{Commit, Copies};
use deletions::Deletions;
use leaders::Elections;
use log_starts::LogStarts;
pub use polled::PolledCluster;
use racks::Racks;
use replicas::Followers;
pub use retention::Kept;
use stops::Stops;
use timeouts::Timeouts;

/// The state of nodes and links, which only the world knows.
pub trait Scene {
    /// The time since which nothing has disturbed these nodes and the links between them. `None` if something does now.
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time>;
    /// The time since which nothing that `from` sends reaches `to`. `None` if messages arrive.
    fn silent_since(&self, from: NodeId, to: NodeId) -> Option<Time>;
    /// Whether a fault may have made the node's disk return an error or wrong bytes, at `since` or later.
    fn has_failed_since(&self, node: NodeId, since: Time) -> bool;
    /// The time at which the node was last told to stop, if it was.
    fn told_at(&self, node: NodeId) -> Option<Time>;
    /// The high watermark up to which the node serves a partition, if it has one.
    fn high_watermark(&self, node: NodeId, partition: TopicIdPartition) -> Option<i64>;
    /// The `min.insync.replicas` that the node has for a partition, if it has the partition. It counts for internal topics,
    /// which no scenario sets.
    fn min_insync(&self, node: NodeId, partition: TopicIdPartition) -> Option<i32>;
    /// The segments of a replica on the node's disk: the base offset and the size of each in bytes, in order.
    fn segments(&self, node: NodeId, partition: TopicIdPartition) -> Vec<(i64, u64)>;
    /// The partition of `__transaction_state` that has a transactional id, if the node runs and knows the topic.
    fn transaction_log(&self, node: NodeId, id: &Str) -> Option<TopicIdPartition>;
    /// The process in which a client runs. An application has several clients.
    fn process_of(&self, client: NodeId) -> NodeId {
        client
    }
}

/// The bounds, each counted from the time at which the last excuse ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The interval of [`Service::look`].
    pub look: Span,
    /// A record is acknowledged, or its producer told of a failure.
    pub acknowledge: Span,
    /// Voters that reach each other have a leader.
    pub elect: Span,
    /// A broker that the controller does not hear leads nothing.
    pub fence: Span,
    /// A high watermark reaches what every in-sync replica holds.
    pub high_watermark: Span,
    /// A follower that can catch up is in the ISR.
    pub in_sync: Span,
    /// A leader removes a follower that has joined the ISR and does not reach the end of the log.
    pub lag: Span,
    /// A log start that has moved is durable.
    pub log_start: Span,
    /// Whether an acknowledged DeleteRecords promises a durable log start. Kafka's does not.
    pub has_durable_deletions: bool,
    /// A quorum leader that hears no majority resigns.
    pub resign: Span,
    /// Old segments are deleted once they may be.
    pub retention: Span,
    /// The controller and a broker have recovered from a disturbance. A broker that is fenced later is fenced for no
    /// reason.
    pub settle: Span,
    /// The quorum has recovered from a disturbance. A leader that is replaced later is replaced for no reason.
    pub settle_quorum: Span,
    /// A follower has recovered from a disturbance. If it leaves the ISR later, it leaves for no reason.
    pub settle_replica: Span,
    /// A broker that the controller hears is unfenced.
    pub unfence: Span,
}

/// Facts about the topics of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicFacts {
    /// `min.insync.replicas`.
    pub min_insync: u32,
    /// The records that retention must keep; none if those of the topic are not judged.
    pub kept: Option<Kept>,
}

type Topics = IndexedMap<Uuid, TopicFacts>;

/// Judges the service of a running cluster.
#[derive(Clone, Debug)]
pub struct Service {
    limits: Limits,
    topics: Topics,
    brokers: Brokers,
    clients: Clients,
    copies: Copies,
    deletions: Deletions,
    elections: Elections,
    followers: Followers,
    log_starts: LogStarts,
    racks: Racks,
    retention: retention::Retention,
    stops: Stops,
    timeouts: Timeouts,
    broken: SortedSet<(Property, Option<TopicIdPartition>)>,
    excused: SortedSet<(Property, Option<TopicIdPartition>)>,
    /// What the bounds of replication and of the quorum get in addition.
    allowance: Span,
}

/// The input of a look: the time, the truth, the world, and the controller.
struct Look<'l, S> {
    now: Time,
    truth: &'l Truth,
    scene: &'l S,
    /// The active controller, and the time since which it and a majority of the voters have been undisturbed.
    controller: Option<(NodeId, Time)>,
    /// Whether the look leaves out the excuses of time bounds, to find the cases that need them.
    is_strict: bool,
}

impl Service {
    /// The state before the run. Topics are named with [`Service::set_topic`] once they have ids.
    pub fn new(limits: Limits) -> Service {
        Service {
            limits,
            topics: Topics::new(),
            brokers: Brokers::default(),
            clients: Clients::default(),
            copies: Copies::default(),
            deletions: Deletions::default(),
            elections: Elections::default(),
            followers: Followers::default(),
            log_starts: LogStarts::default(),
            racks: Racks::default(),
            retention: retention::Retention::default(),
            stops: Stops::default(),
            timeouts: Timeouts::default(),
            broken: SortedSet::new(),
            excused: SortedSet::new(),
            allowance: Span::ZERO,
        }
    }

    /// Tells the facts of a topic. Other topics are internal: their `min.insync.replicas` is what the leader says.
    pub fn set_topic(&mut self, topic: Uuid, facts: TopicFacts) {
        if self.topics.get(&topic) != Some(&facts) {
            self.topics.insert(topic, facts);
            self.retention.visit_all();
        }
    }

    /// A topic was deleted, and created again with the id `new`.
    pub fn renew_topic(&mut self, old: Uuid, new: Uuid) {
        if let Some(facts) = self.topics.get(&old) {
            self.set_topic(new, facts.clone());
        }
    }

    /// Tells the rack of each broker. Without racks, placement is not judged.
    pub fn set_racks(&mut self, racks: impl IntoIterator<Item = (NodeId, String)>) {
        self.racks.of = racks.into_iter().collect();
    }

    /// Tells whether an administrator or the controller's timer may elect preferred replicas. At first they may.
    pub fn set_preferred_elections(&mut self, may: bool) {
        self.elections.never_preferred = !may;
    }

    /// Tells whether leaders hold the high watermark while the ISR is below `min.insync.replicas`. At first they do.
    pub fn set_strict_min_insync(&mut self, is_strict: bool) {
        self.copies.is_only_for_acks_all = !is_strict;
    }

    /// Sets the longest retry backoff of any producer.
    pub fn set_retry_backoff(&mut self, backoff: Span) {
        self.clients.backoff = backoff;
    }

    /// Tells of a client library's `buffer.memory` and `batch.size`. Its sends count from before their wait for that buffer.
    pub fn add_library_buffer(&mut self, memory: u64, batch: u64) {
        let [least, greatest] = self.clients.buffer.unwrap_or([memory, batch]);
        self.clients.buffer = Some([least.min(memory), greatest.max(batch)]);
    }

    /// Sets the time that the excuse `polled-bound` adds.
    pub fn set_allowance(&mut self, allowance: Span) {
        self.allowance = allowance;
    }

    /// Tells the `transaction.timeout.ms` of a transactional id. The timeouts of other ids are not judged.
    pub fn set_transaction_timeout(&mut self, id: Str, timeout: Span) {
        self.timeouts.asked.insert(id, timeout);
    }

    /// Takes in an observation that `node` reported at `at`, after the truth has.
    #[inline]
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, truth: &Truth) {
        self.log_starts.observe(at, node, obs);
        match obs {
            Obs::Client(client) => {
                self.clients.observe(at, node, client);
                if self.copies.is_only_for_acks_all {
                    self.check_acknowledgement(at, node, client, truth);
                }
            }
            Obs::HighWatermark { partition, value, leader: true } => {
                if let Some(topic) = self.topics.get(&partition.topic) {
                    let commit = Commit { at, node, partition: *partition, end: *value, min_insync: topic.min_insync };
                    self.copies.exposed(commit, truth);
                }
            }
            Obs::PartitionCommitted { state, .. } => {
                self.elections.committed(at, state);
                self.racks.committed(at, node, state, truth);
                self.followers.committed(at, state);
            }
            Obs::BrokerFenced { offset, broker } => self.elections.fenced(at, *offset, *broker),
            Obs::BrokerUnregistered { broker, .. } | Obs::ControlledShutdown { broker, .. } => {
                self.elections.unsettled(at, *broker);
                self.followers.sent_away(at, *broker);
            }
            Obs::LogStart { log, start, emptied: false } => self.retention.begins(at, node, *log, *start, truth),
            Obs::Truncated { log, .. }
            | Obs::LogStart { log, emptied: true, .. }
            | Obs::LogDeleted { log }
            | Obs::LogCleaned { log, .. } => self.retention.truncated(node, *log),
            Obs::RecordsDeleted { partition, start, .. } => self.retention.asked(*partition, *start),
            Obs::DeletionAcknowledged { partition, epoch, start } if self.limits.has_durable_deletions => {
                for member in self.deletions.acknowledged(at, *partition, (*start, *epoch), truth) {
                    self.log_starts.written(member, *partition, *start);
                }
            }
            Obs::LeaderStarted { partition, epoch, .. } => self.deletions.leads(at, node, *partition, *epoch, truth),
            Obs::TransactionMoved { id, state, .. } => self.timeouts.moved(at, node, id, *state),
            Obs::LogDirOffline { why } => self.stops.offline(at, node, why),
            Obs::StartRefused { why } => self.stops.refused(at, node, why),
            _ => {}
        }
    }

    /// Counts the copies of a record, if this is its acknowledgement to a producer with `acks=all`.
    fn check_acknowledgement(&mut self, at: Time, node: NodeId, obs: &ClientObs, truth: &Truth) {
        let ClientObs::Acknowledged { partition, offset, .. } = *obs else { return };
        let Some(topic) = self.topics.get(&partition.topic) else { return };
        if truth.acks_all.contains(&node) {
            let commit = Commit { at, node, partition, end: offset + 1, min_insync: topic.min_insync };
            self.copies.acknowledged(commit, truth);
        }
    }

    /// A client has ended, with the records whose outcome it does not know.
    pub fn on_client_ended(&mut self, node: NodeId) {
        self.clients.ended(node);
    }

    /// The process of a broker has started.
    pub fn on_start(&mut self, at: Time, node: NodeId) {
        self.stops.started(at, node);
    }

    /// The process of a broker has ended itself.
    pub fn on_halt(&mut self, at: Time, node: NodeId, reason: &'static str) {
        self.stops.halted(at, node, reason);
    }

    /// A stopped broker has got a disk without its metadata log, or with an old one.
    pub fn on_metadata_lost(&mut self, node: NodeId) {
        self.elections.forgetful.insert(node);
    }

    /// The old machine of a broker runs on beside the new one, and reports nothing.
    pub fn on_zombie(&mut self, node: NodeId) {
        self.copies.doubled.insert(node);
    }

    /// Whether a leader of the partition has committed records that fewer than `min.insync.replicas` replicas had.
    pub fn has_too_few_copies(&self, partition: TopicIdPartition) -> bool {
        self.copies.scarce.contains_key(&partition)
    }

    /// The times at which leaders have deleted although less than `retention.bytes` stayed, so that only the age of the
    /// records can justify them. They belong into [`Promises::by_age`](crate::Promises::by_age).
    pub fn deleted_by_age(&self) -> &BTreeSet<(TopicIdPartition, Time)> {
        &self.retention.by_age
    }

    /// Judges what is due at `now`. Each promise is reported once per partition.
    pub fn look(&mut self, now: Time, truth: &Truth, scene: &impl Scene) -> Vec<Violation> {
        let lasting = Vec::from_iter(truth.lasting_faults(now));
        let needs_excuse = match () {
            () if !lasting.is_empty() => Some(Case::BoundOf(&lasting)),
            () if self.allowance > Span::ZERO => Some(Case::BoundWithAllowance),
            () if truth.saturations().any(|(.., end)| now < end + self.limits.settle_replica) => {
                Some(Case::BoundWithSaturation)
            }
            () => None,
        };
        // A look changes the state, so the strict one gets a copy.
        let strict = needs_excuse.map(|case| (case, self.clone().overdue(Look::new(now, truth, scene, true))));
        let found = self.overdue(Look::new(now, truth, scene, false));
        for (case, late) in strict.iter().flat_map(|(case, all)| all.iter().map(move |late| (*case, late))) {
            let key = (late.property, late.partition);
            if !self.broken.contains(&key) && self.excused.insert(key) {
                truth.excuses(late.property, case);
            }
        }
        found
    }

    fn overdue<S: Scene>(&mut self, look: Look<'_, S>) -> Vec<Violation> {
        let mut limits = self.limits;
        if !look.is_strict {
            for limit in
                [&mut limits.elect, &mut limits.high_watermark, &mut limits.in_sync, &mut limits.settle_replica]
            {
                *limit = *limit + self.allowance;
            }
        }
        let mut found: Vec<Violation> = self.copies.scarce.values().cloned().collect();
        found.extend(self.racks.look(look.truth).filter(|one| !look.excuses(one.property, Case::Administration)));
        self.stops.look(&look, &mut found);
        self.elections.look(&look, &limits, &mut found);
        found.extend(self.brokers.look(&look, &limits));
        self.followers.look(&look, &limits, &self.topics, &mut found);
        self.clients.look(&look, &limits, &self.topics, &mut found);
        self.retention.look(&look, &limits, &self.topics, &mut found);
        self.deletions.look(&look, &mut found);
        self.log_starts.look(&look, &limits, &mut found);
        self.timeouts.look(&look, &limits, &mut found);
        found.retain(|violation| self.broken.insert((violation.property, violation.partition)));
        found
    }
}

fn voters(truth: &Truth) -> impl Iterator<Item = NodeId> + '_ {
    truth.quorum.voters.iter().map(|&voter| NodeId(voter as u32))
}

impl<'l, S: Scene> Look<'l, S> {
    fn new(now: Time, truth: &'l Truth, scene: &'l S, is_strict: bool) -> Self {
        let look = Look { now, truth, scene, controller: None, is_strict };
        Look { controller: look.active_controller(), ..look }
    }

    /// The active controller, and the time since which it could commit: it leads the quorum, and nothing has disturbed it
    /// and a majority of the voters.
    fn active_controller(&self) -> Option<(NodeId, Time)> {
        let (_, node) = self.truth.quorum.newest_leader()?;
        let leads = self.truth.quorum.get(node).is_some_and(|member| member.role == QuorumRole::Leader);
        let elected = self.truth.partitions[QUORUM].leaderships.last().filter(|_| leads)?;
        Some((node, self.calm_majority(node, voters(self.truth))?.max(elected.at)))
    }

    /// The time since which nothing has disturbed these nodes and their links. `None` if something does now.
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time> {
        if self.is_strict {
            self.scene.calm_since(nodes)
        } else {
            self.truth.undisturbed_since(self.scene, nodes, self.now)
        }
    }

    /// The time since which nothing has disturbed `node` and a majority of the voters, with it. Only the voters in `among` count.
    fn calm_majority(&self, node: NodeId, among: impl Iterator<Item = NodeId>) -> Option<Time> {
        let mut calm: SmallVec<[Time; 8]> = among.filter_map(|voter| self.calm_since(&[node, voter])).collect();
        calm.sort_unstable();
        calm.get(self.truth.quorum.majority() - 1).copied()
    }

    /// Whether an excuse covers an anomaly. A strict look repeats another one, so it counts nothing.
    fn excuses(&self, property: Property, case: Case<'_>) -> bool {
        if self.is_strict { self.truth.would_excuse(property, case) } else { self.truth.excuses(property, case) }
    }

    /// The same for an anomaly that has lasted this long. It is counted only if it `is_new`.
    fn excuses_wait(&self, property: Property, case: Case<'_>, lasts: Span, is_new: bool) -> bool {
        let time = Time(self.now.0.saturating_sub(lasts.0))..=self.now;
        match is_new && !self.is_strict {
            true => self.truth.excuses_during(property, case, time),
            false => self.truth.excuse_for(property, case, time).is_some(),
        }
    }

    /// Whether a fault of the node's disk excuses a log start that goes back.
    fn excuses_disk(&self, node: NodeId) -> bool {
        self.excuses(Property::DeletedAsAsked, Case::Disk(node))
    }

    /// The `min.insync.replicas` of a partition that `leader` leads.
    fn min_insync(&self, topics: &Topics, leader: NodeId, partition: TopicIdPartition) -> usize {
        match topics.get(&partition.topic) {
            Some(topic) => {
                (topic.min_insync as usize).max(self.scene.min_insync(leader, partition).unwrap_or(1) as usize)
            }
            None => self.scene.min_insync(leader, partition).map_or(1, |least| least as usize),
        }
    }

    /// The time since which nothing has disturbed these nodes and the controller. `None` if something does now.
    fn calm_with_controller(&self, nodes: impl IntoIterator<Item = NodeId>) -> Option<Time> {
        let (controller, since) = self.controller?;
        let mut all: SmallVec<[NodeId; 8]> = nodes.into_iter().chain([controller]).collect();
        all.sort_unstable();
        all.dedup();
        Some(self.calm_since(&all)?.max(since))
    }
}

fn violation(
    property: Property,
    partition: Option<TopicIdPartition>,
    at: Time,
    node: NodeId,
    detail: String,
) -> Violation {
    Violation { property, partition, at, node: Some(node), detail, cause: Vec::new(), subjects: Vec::new() }
}

/// Gives a violation the step with which its chain ends: the wrong act of its node, or the start of what the node omits. A look
/// judges that later, so the trace does not show it. `text` is a predicate to the node's name.
fn ending(violation: Violation, at: Time, text: impl Into<String>) -> Violation {
    let cause = violation.node.map(|node| CauseStep { at, node, text: text.into() }).into_iter().collect();
    Violation { cause, ..violation }
}

/// A duration as a sentence shows it.
fn rounded(span: Span) -> Span {
    Span::from_millis(span.as_millis())
}
