//! served-in-time: what a producer sends to a partition that can be written to is acknowledged within a bound, unless the
//! record itself is invalid.

use std::collections::VecDeque;

use tribunal_common::{ClientKind, ClientObs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::{ErrorCode, Uuid};

use super::{Limits, Look, Scene, TopicFacts, ending, rounded, violation};
use crate::truth::{Partition, QUORUM};
use crate::{Case, Property, Violation};

/// The records of one producer whose outcome is open.
#[derive(Clone, Debug, Default)]
struct Open {
    /// The number of the first record in `records`.
    first: u64,
    /// The partition and the size of each record; none if its outcome is known.
    records: VecDeque<Option<(TopicIdPartition, u64)>>,
    /// The sum of those sizes.
    bytes: u64,
    /// For each partition: the number of open records, and the time since which none got an outcome.
    partitions: SortedMap<TopicIdPartition, (u32, Time)>,
}

impl Open {
    fn send(&mut self, at: Time, id: u64, partition: TopicIdPartition, bytes: u64) {
        if id != self.first + self.records.len() as u64 {
            // A producer that restarts numbers its records anew.
            *self = Open { first: id, ..Open::default() };
        }
        self.records.push_back((partition.partition >= 0).then_some((partition, bytes)));
        if partition.partition >= 0 {
            self.bytes += bytes;
            self.partitions.entry(partition).or_insert((0, at)).0 += 1;
        }
    }

    /// Whether the records can fill a buffer of this size, so that those of any partition wait for all others. A batch may be
    /// half empty, and each partition has one that is still open.
    fn may_fill(&self, buffer: Option<[u64; 2]>) -> bool {
        buffer.is_some_and(|[memory, batch]| 2 * self.bytes + self.partitions.len() as u64 * batch >= memory)
    }

    /// Notes the outcome of a record. Returns its partition, if the record was open.
    fn end(&mut self, at: Time, id: u64) -> Option<TopicIdPartition> {
        let (partition, bytes) = self.records.get_mut(id.checked_sub(self.first)? as usize)?.take()?;
        self.bytes -= bytes;
        while self.records.front().is_some_and(Option::is_none) {
            self.records.pop_front();
            self.first += 1;
        }
        let (open, since) = self.partitions.get_mut(&partition)?;
        (*open, *since) = (*open - 1, at);
        if *open == 0 {
            self.partitions.remove(&partition);
        }
        Some(partition)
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
    open: SortedMap<NodeId, Open>,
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
                    if let Some((_, since)) = open.partitions.get_mut(&partition) {
                        *since = at;
                    }
                }
                if !self.failures.is_empty() {
                    self.failures.remove(&(partition, node));
                }
            }
            ClientObs::Failed { id, error, .. } => {
                let is_full =
                    self.open.get(&node).is_some_and(|open| open.partitions.len() > 1 && open.may_fill(self.buffer));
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

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &SortedMap<Uuid, TopicFacts>,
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
        for partition in &look.truth.partitions[QUORUM + 1..] {
            let waits = |open: &Open| {
                let (_, since) = open.partitions.get(&partition.id)?;
                (look.now.since(*since) > limits.acknowledge).then_some(*since)
            };
            for (&producer, since) in self.open.iter().filter_map(|(node, open)| Some((node, waits(open)?))) {
                let ready = if self.transactional.contains(&producer) || self.open[&producer].may_fill(self.buffer) {
                    all_writable(look, topics, producer)
                } else {
                    Some(since)
                };
                let Some(since) = ready.map(|ready| ready.max(since)) else { continue };
                if let Some((calm, who)) = writable(look, topics, partition, producer) {
                    let lasts = look.now.since(calm.max(since));
                    if is_late(producer, lasts) {
                        blame(partition, producer, lasts, format!("and no fault has affected {who}"));
                    }
                } else if let Some((calm, able)) = could_lead(look, partition, producer) {
                    let lasts = look.now.since(calm.max(since));
                    if lasts > limits.acknowledge + limits.unfence {
                        let able = names.of_node(able);
                        blame(
                            partition,
                            producer,
                            lasts,
                            format!("because nobody leads, and no fault has affected {able}, which could"),
                        );
                    }
                }
            }
        }
        self.failures.retain(|&(id, producer), &mut Failures { first, last, error }| {
            let Some(partition) = look.truth.partition(id) else { return false };
            let Some((_, who)) = writable(look, topics, partition, producer).filter(|(calm, _)| *calm <= first) else {
                return false;
            };
            if is_late(producer, last.since(first)) {
                blame(
                    partition,
                    producer,
                    last.since(first),
                    format!(
                        "its records fail with {}, and no fault has affected {who}",
                        crate::libraries::error_name(error)
                    ),
                );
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

/// The time since which a producer can write to a partition, and the nodes that it needs, as a phrase. `None` if it cannot now.
fn writable<S: Scene>(
    look: &Look<'_, S>,
    topics: &SortedMap<Uuid, TopicFacts>,
    partition: &Partition,
    producer: NodeId,
) -> Option<(Time, String)> {
    let (_, state) = partition.state.as_ref().filter(|_| !partition.removed)?;
    let (leader, elected) = leader(partition)?;
    if state.isr.len() < look.min_insync(topics, leader, partition.id).min(state.replicas.len()) {
        return None;
    }
    let calm = look.calm_with_controller(state.isr.iter().map(|&id| NodeId(id as u32)).chain([leader, producer]))?;
    let names = &look.truth.names;
    let who = format!("it, the leader {} and the ISR ({})", names.of_node(leader), names.of_brokers(&state.isr));
    // Until the ISR shrank, records may have waited for a replica that was disturbed.
    Some((calm.max(elected).max(partition.shrunk_at), who))
}

/// The time since which every partition can be written to. A record of a transaction waits for its coordinator, and for the
/// markers of the transaction before.
fn all_writable<S: Scene>(look: &Look<'_, S>, topics: &SortedMap<Uuid, TopicFacts>, producer: NodeId) -> Option<Time> {
    let all = || look.truth.partitions[QUORUM + 1..].iter().filter(|partition| !partition.removed);
    let among_leaders = look.calm_with_controller(all().filter_map(|partition| Some(leader(partition)?.0)))?;
    all().try_fold(among_leaders, |since, partition| Some(since.max(writable(look, topics, partition, producer)?.0)))
}

/// A replica that could lead a partition without a leader, and the time since which it could.
fn could_lead<S: Scene>(look: &Look<'_, S>, partition: &Partition, producer: NodeId) -> Option<(Time, NodeId)> {
    let waits = !partition.removed && !partition.awaits_unclean_leader() && leader(partition).is_none();
    let (_, state) = partition.state.as_ref().filter(|_| waits)?;
    // Whoever is in the ISR or eligible can lead at once.
    let able = state.isr.iter().chain(&state.elr).map(|&id| NodeId(id as u32));
    able.filter_map(|node| Some((look.calm_with_controller([node, producer])?, node))).min()
}
