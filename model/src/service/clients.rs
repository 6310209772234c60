//! served-in-time: what a producer sends to a partition that can be written to is acknowledged within a bound, unless the
//! record itself is invalid.

use std::collections::VecDeque;

use tribunal_common::{ClientKind, ClientObs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::ErrorCode;

use super::{Limits, Look, Scene, Topics, ending, rounded, violation};
use crate::partition_map::PartitionMap;
use crate::truth::{Partition, QUORUM};
use crate::{Case, Names, Property, Truth, Violation};

/// The records of one producer whose outcome is open.
#[derive(Clone, Debug, Default)]
struct Open {
    /// The number of the first record in `records`.
    first: u64,
    /// None for a record whose outcome is known.
    records: VecDeque<Option<Record>>,
    /// The sum of their sizes.
    bytes: u64,
    partitions: PartitionMap<Waiting>,
    /// The number of partitions with open records.
    waiting_partitions: u64,
}

/// A record without an outcome.
#[derive(Clone, Copy, Debug)]
struct Record {
    partition: TopicIdPartition,
    bytes: u64,
    sent: Time,
}

/// The open records of one producer for one partition.
#[derive(Clone, Copy, Debug, Default)]
struct Waiting {
    records: u32,
    /// The time since which none has got an outcome. It means nothing without records.
    since: Time,
}

/// A producer that has had no outcome from a partition for longer than the bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct LongWait {
    /// The index of the partition in the truth.
    partition: usize,
    producer: NodeId,
    since: Time,
}

impl Open {
    fn send(&mut self, at: Time, id: u64, partition: TopicIdPartition, bytes: u64) {
        if id != self.first + self.records.len() as u64 {
            // A producer that restarts numbers its records anew.
            *self = Open { first: id, ..Open::default() };
        }
        if partition.partition < 0 {
            self.records.push_back(None);
            return;
        }
        self.records.push_back(Some(Record { partition, bytes, sent: at }));
        self.bytes += bytes;
        let waiting = self.partitions.get_or_default(partition);
        if waiting.records == 0 {
            waiting.since = at;
            self.waiting_partitions += 1;
        }
        waiting.records += 1;
    }

    /// Whether the records can fill a buffer of this size, so that those of any partition wait for all others. A batch may be
    /// half empty, and each partition has one that is still open.
    fn may_fill(&self, buffer: Option<[u64; 2]>) -> bool {
        buffer.is_some_and(|[memory, batch]| 2 * self.bytes + self.waiting_partitions * batch >= memory)
    }

    /// Notes the outcome of a record. Returns its partition, if the record was open.
    fn end(&mut self, at: Time, id: u64) -> Option<TopicIdPartition> {
        // The records before `first` have ended, and so has one whose slot is empty.
        let index = id.checked_sub(self.first)?;
        let slot = self.records.get_mut(index as usize)?;
        let Record { partition, bytes, .. } = slot.take()?;
        self.bytes -= bytes;
        while self.records.front().is_some_and(Option::is_none) {
            self.records.pop_front();
            self.first += 1;
        }
        let waiting = self.partitions.get_mut(partition)?;
        waiting.records -= 1;
        waiting.since = at;
        if waiting.records == 0 {
            self.waiting_partitions -= 1;
        }
        Some(partition)
    }

    /// Whether a record has been open for longer than `bound`. Otherwise no partition has kept the producer waiting that long.
    fn has_old_record(&self, now: Time, bound: Span) -> bool {
        self.waiting_partitions > 0
            && self.records.iter().flatten().next().is_some_and(|oldest| now.since(oldest.sent) > bound)
    }
}

/// The errors that blame a record, which the best cluster refuses.
const INVALID: [ErrorCode; 4] =
    [ErrorCode::InvalidRecord, ErrorCode::InvalidTimestamp, ErrorCode::MessageTooLarge, ErrorCode::RecordListTooLarge];

/// Records of one producer for one partition that have failed in a row.
#[derive(Clone, Copy, Debug)]
struct Failures {
    first: Time,
    last: Time,
    error: i16,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    open: IndexedMap<NodeId, Open>,
    /// The failures since the last acknowledgement, and since the partition can be written to.
    failures: SortedMap<(TopicIdPartition, NodeId), Failures>,
    transactional: SortedSet<NodeId>,
    /// The time after which a producer of an application sends again what was lost. The bound allows for the scenario's own
    /// producers already.
    resends_after: SortedMap<NodeId, Span>,
    /// When a leader last refused a sequence number of each producer.
    refused: SortedMap<NodeId, Time>,
    pub(super) backoff: Span,
    /// The least `buffer.memory` and the greatest `batch.size` of the client libraries. `None` without one.
    pub(super) buffer: Option<[u64; 2]>,
}

impl Clients {
    #[inline]
    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        match *obs {
            ClientObs::Send { id, partition, ref value, .. } => {
                let bytes = value.as_ref().map_or(0, |value| value.len() as u64);
                self.open.entry(node).or_default().send(at, id, partition, bytes);
            }
            ClientObs::Retried { error, .. } if error == ErrorCode::OutOfOrderSequenceNumber.code() => {
                self.refused.insert(node, at);
            }
            ClientObs::TransactionBegun { .. } => {
                self.transactional.insert(node);
            }
            ClientObs::Opened(ClientKind::Producer { resends_after, .. }) => {
                self.resends_after.insert(node, resends_after);
            }
            ClientObs::Acknowledged { id, partition, .. } => {
                if let Some(open) = self.open.get_mut(&node) {
                    open.end(at, id);
                    // What was sent to a topic that has been recreated since is acknowledged by its successor.
                    if let Some(waiting) = open.partitions.get_mut(partition) {
                        waiting.since = at;
                    }
                }
                if !self.failures.is_empty() {
                    self.failures.remove(&(partition, node));
                }
            }
            ClientObs::Failed { id, error, .. } => {
                let is_full =
                    self.open.get(&node).is_some_and(|open| open.waiting_partitions > 1 && open.may_fill(self.buffer));
                let partition = self.open.get_mut(&node).and_then(|open| open.end(at, id));
                // The records of a transaction fail when it is aborted, which the application may want.
                let counts =
                    !INVALID.contains(&ErrorCode::from_code(error)) && !self.transactional.contains(&node) && !is_full;
                if let Some(partition) = partition.filter(|_| counts) {
                    let failures =
                        self.failures.entry((partition, node)).or_insert(Failures { first: at, last: at, error });
                    (failures.last, failures.error) = (at, error);
                }
            }
            _ => {}
        }
    }

    /// Forgets a client that has ended.
    pub(super) fn ended(&mut self, node: NodeId) {
        self.open.remove(&node);
    }

    /// The waits for an outcome that have lasted longer than `bound`, ordered by partition and producer.
    fn long_waits(&self, now: Time, bound: Span, truth: &Truth) -> Vec<LongWait> {
        let mut waits = Vec::new();
        for (&producer, open) in self.open.iter().filter(|(_, open)| open.has_old_record(now, bound)) {
            for (id, &Waiting { records, since }) in open.partitions.iter() {
                if records > 0
                    && now.since(since) > bound
                    && let Some(partition) = truth.index_of(id).filter(|index| *index != QUORUM)
                {
                    waits.push(LongWait { partition, producer, since });
                }
            }
        }
        waits.sort_unstable();
        waits
    }

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &Topics,
        found: &mut Vec<Violation>,
    ) {
        // A record may be lost several times, as the bound assumes of all producers.
        let is_late = |producer: NodeId, lasts: Span| {
            let bound =
                limits.acknowledge + self.resends_after.get(&producer).map_or(Span::ZERO, |after| after.times(5));
            let was_refused = self.refused.get(&producer).is_some_and(|at| look.now.since(*at) <= lasts + limits.look);
            let case =
                Case::LateAcknowledgement { producer, was_refused, excess: lasts - bound, backoff: self.backoff };
            lasts > bound && !look.excuses_wait(Property::ServedInTime, case, lasts, true)
        };
        let names = &look.truth.names;
        let mut blame = |partition: &Partition, producer: NodeId, lasts: Span, why: String| {
            let (called, who) = (names.of_partition(partition.id), names.of_node(producer));
            let detail = format!("{called}: {who} has had nothing acknowledged for {:?}, {why}", rounded(lasts));
            let late = violation(Property::ServedInTime, Some(partition.id), look.now, producer, detail);
            found.push(ending(late, Time(look.now.0 - lasts.0), "still waits for an acknowledgement"));
        };
        let mut all_writable_since = SortedMap::new();
        for LongWait { partition, producer, mut since } in self.long_waits(look.now, limits.acknowledge, look.truth) {
            let partition = &look.truth.partitions[partition];
            if self.transactional.contains(&producer) || self.open[&producer].may_fill(self.buffer) {
                let ready = all_writable_since.entry(producer).or_insert_with(|| all_writable(look, topics, producer));
                let Some(ready) = *ready else { continue };
                since = since.max(ready);
            }
            if let Some(calm) = writable(look, topics, partition, producer) {
                let lasts = look.now.since(calm.max(since));
                if is_late(producer, lasts) {
                    let who = needed_nodes(partition, names);
                    blame(partition, producer, lasts, format!("and no fault has affected {who}"));
                }
            } else if let Some((calm, able)) = could_lead(look, partition, producer) {
                let lasts = look.now.since(calm.max(since));
                if lasts > limits.acknowledge + limits.unfence {
                    let able = names.of_node(able);
                    let why = format!("because nobody leads, and no fault has affected {able}, which could");
                    blame(partition, producer, lasts, why);
                }
            }
        }
        self.failures.retain(|&(id, producer), &mut Failures { first, last, error }| {
            let Some(partition) = look.truth.partition(id) else { return false };
            if writable(look, topics, partition, producer).is_none_or(|calm| calm > first) {
                return false;
            }
            if is_late(producer, last.since(first)) {
                let (error, who) = (crate::libraries::error_name(error), needed_nodes(partition, names));
                let why = format!("its records fail with {error}, and no fault has affected {who}");
                blame(partition, producer, last.since(first), why);
            }
            true
        });
    }
}

/// The leader of a partition, if the committed metadata names one that has begun to lead, and the time at which it has.
fn leader(partition: &Partition) -> Option<(NodeId, Time)> {
    let (_, state) = partition.state.as_ref()?;
    let led = partition.leaderships.last().filter(|leadership| leadership.node.0 as i32 == state.leader)?;
    Some((led.node, led.at))
}

/// The nodes that a producer needs to write to a partition, as a phrase in which "it" is the producer.
fn needed_nodes(partition: &Partition, names: &Names) -> String {
    let leader = leader(partition).map_or(-1, |(leader, _)| leader.0 as i32);
    format!("it, the leader {} and the ISR ({})", names.of_broker(leader), names.of_brokers(partition.isr()))
}

/// The time since which a producer can write to a partition. `None` if it cannot now.
fn writable<S: Scene>(look: &Look<'_, S>, topics: &Topics, partition: &Partition, producer: NodeId) -> Option<Time> {
    let (_, state) = partition.state.as_ref().filter(|_| !partition.removed)?;
    let (leader, elected) = leader(partition)?;
    if state.isr.len() < look.min_insync(topics, leader, partition.id).min(state.replicas.len()) {
        return None;
    }
    let calm = look.calm_with_controller(state.isr.iter().map(|&id| NodeId(id as u32)).chain([leader, producer]))?;
    // Until the ISR shrank, records may have waited for a replica that was disturbed.
    Some(calm.max(elected).max(partition.shrunk_at))
}

/// The time since which every partition can be written to. A record of a transaction waits for its coordinator, and for the
/// markers of the transaction before.
fn all_writable<S: Scene>(look: &Look<'_, S>, topics: &Topics, producer: NodeId) -> Option<Time> {
    let all = || look.truth.partitions[QUORUM + 1..].iter().filter(|partition| !partition.removed);
    let among_leaders = look.calm_with_controller(all().filter_map(|partition| Some(leader(partition)?.0)))?;
    all().try_fold(among_leaders, |since, partition| Some(since.max(writable(look, topics, partition, producer)?)))
}

/// A replica that could lead a partition without a leader, and the time since which it could.
fn could_lead<S: Scene>(look: &Look<'_, S>, partition: &Partition, producer: NodeId) -> Option<(Time, NodeId)> {
    let waits = !partition.removed && !partition.awaits_unclean_leader() && leader(partition).is_none();
    let (_, state) = partition.state.as_ref().filter(|_| waits)?;
    // Whoever is in the ISR or eligible can lead at once.
    let able = state.isr.iter().chain(&state.elr).map(|&id| NodeId(id as u32));
    able.filter_map(|node| Some((look.calm_with_controller([node, producer])?, node))).min()
}
