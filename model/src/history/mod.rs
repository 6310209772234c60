//! The history of a run: the operations of all clients, and the validations that judge them at the end.
//!
//! The definitions are Jepsen's (tests/kafka.clj). Offsets give the order of versions, so no search is needed: every
//! validation folds or scans sorted lists. Workloads make values unique in a run, so a value identifies its record. If
//! a value was sent twice all the same, its offsets tell the records apart.

mod aborted_read;
mod accounts;
mod analysis;
mod by_id;
mod cases;
mod compacted;
mod counts;
mod deleted_early;
mod deleted_key;
mod deleted_topics;
mod duplicate;
mod exactly_once;
mod inconsistent_offsets;
mod lost_write;
mod named_records;
mod nonmonotonic_poll;
mod nonmonotonic_send;
mod offset_lookup;
mod poll_skip;
mod polled_deletions;
mod polls;
mod retentions;
mod send_order;
mod timestamps;
mod transactions;
mod unseen;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tribunal_common::{ClientObs, TopicIdPartition, TransactionOutcome};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::Uuid;

use crate::{CycleStep, Excuses, Kept, Names, Property, Truth, Violation};
pub use accounts::Account;
use analysis::Analysis;
pub use counts::{LostRecords, SendCounts};
pub use exactly_once::{Pipeline, processed};
pub use lost_write::Acknowledgements;
pub use offset_lookup::Begin;
pub use values::{ValueRef, Values};

/// Index of a partition in a [`History`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PartitionRef(u32);

/// One operation of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Op {
    /// Time at which the client reported it. All records of one poll have the same time.
    pub at: Time,
    /// The client.
    pub node: NodeId,
    /// The operation.
    pub kind: OpKind,
}

/// [`ClientObs`] in compact form: partitions, keys and values are indices into the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)] // The fields are those of `ClientObs`.
pub enum OpKind {
    Acknowledged { id: u64, partition: PartitionRef, offset: i64 },
    Assigned { partition: PartitionRef, offset: i64 },
    Failed { id: u64, error: i16, definite: bool },
    Polled { partition: PartitionRef, offset: i64, timestamp: i64, key: ValueRef, value: ValueRef },
    Reset { partition: PartitionRef, offset: i64, truncated: bool },
    Retried { partition: PartitionRef, error: i16 },
    Send { id: u64, partition: PartitionRef, key: ValueRef, value: ValueRef },
    TransactionBegun { number: u64 },
    TransactionEnded { number: u64, outcome: TransactionOutcome },
}

/// The promises to the clients of this run that do not hold in every run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Promises {
    /// The idempotent producers: each record they send is in the log at most once. Duplicates of other producers are
    /// only counted.
    pub idempotent: BTreeSet<NodeId>,
    /// The producers whose order is promised: with acks=all, and idempotent or with one request in flight.
    pub ordered: BTreeSet<NodeId>,
    /// The producers that choose the partition by the key.
    pub keyed: BTreeSet<NodeId>,
    /// The topics that were deleted and created again under load. Their leaders begin without any producer's sequence
    /// numbers.
    pub renewed: BTreeSet<Uuid>,
    /// The time at which each consumer without a group asks for its first position, and that position.
    pub begins: BTreeMap<NodeId, (Time, Begin)>,
    /// The consumers that go to the earliest offset when their position is out of range.
    pub to_earliest: BTreeSet<NodeId>,
    /// The records of each topic that retention must keep.
    pub kept: BTreeMap<Uuid, Kept>,
    /// The times of the deletions that `retention.bytes` does not justify, of topics that have `retention.ms` too.
    pub by_age: BTreeSet<(TopicIdPartition, Time)>,
    /// Whether consumers polled to the end of every partition after everything else was done.
    pub final_polls: bool,
    /// The time at which those polls were told the ends, if a client could still write afterwards. A listener does when a
    /// record fails again. Nobody has to read what is acknowledged later.
    pub final_ends_at: Option<Time>,
    /// The consumer that read every partition from beginning to end after everything else was done, if the run has one.
    /// A record that it did not see is no longer in the log, even if another consumer saw it before.
    pub auditor: Option<NodeId>,
    /// The consumers with `isolation.level=read_committed`.
    pub read_committed: BTreeSet<NodeId>,
    /// Whether to look for cycles of dependencies between transactions.
    pub cycles: bool,
    /// The clients to account for, each with its group, if it has one.
    pub readers: BTreeMap<NodeId, Option<String>>,
    /// Those of them that belong to a program, which may go to any offset on purpose.
    pub seeking: BTreeSet<NodeId>,
    /// The applications that write a record for each record that they read.
    pub pipelines: Vec<Pipeline>,
    /// The compacted topics, each with the time for which a tombstone is in the log at least.
    pub compacted: BTreeMap<Uuid, Span>,
}

impl Promises {
    /// Whether the final polls owe a record that was acknowledged at this time.
    fn covers(&self, acknowledged: Time) -> bool {
        self.final_ends_at.is_none_or(|at| acknowledged <= at)
    }
}

/// The result of all validations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Judgement {
    /// One violation for each broken property and partition. Its sentence gives the number of cases.
    pub violations: Vec<Violation>,
    /// The cycle behind each violation that is one. A property has at most one.
    pub cycles: BTreeMap<Property, Vec<CycleStep>>,
    /// Number of values at two offsets that break no promise, because their producers are not idempotent.
    pub duplicates: u64,
    /// The anomalies that Kafka permits in any configuration.
    pub excused: Vec<crate::Excused>,
    /// What each of the `readers` has got.
    pub accounts: Vec<Account>,
    /// Number of acknowledged records, by partition, that were deleted before any client read them. This breaks no
    /// promise, but hardly any user wants it. Counted only if consumers polled to the end.
    pub deleted_unread: BTreeMap<TopicIdPartition, u64>,
    /// The result of [`History::count_sends`], if [`crate::Finish::prober`] has asked for it.
    pub sends: Option<SendCounts>,
}

/// What is known of a run besides its history.
#[derive(Clone, Copy, Default)]
pub(crate) struct Evidence<'a> {
    /// The logs and roles of all brokers, if they report them.
    pub(crate) truth: Option<&'a Truth>,
    /// The events that the world has noted.
    pub(crate) events: Option<&'a Truth>,
    pub(crate) excuses: Option<&'a Excuses>,
}

/// The operations of all clients, in the order of time.
#[derive(Clone, Debug, Default)]
pub struct History {
    ops: Vec<Op>,
    partitions: Vec<TopicIdPartition>,
    places: SortedMap<TopicIdPartition, PartitionRef>,
    recent: Option<(TopicIdPartition, PartitionRef)>,
    values: Values,
    /// By partition: the offset of its first poll, and the keys and values that were polled from there on, up to the first gap.
    polled: Vec<(i64, Vec<(ValueRef, ValueRef)>)>,
    /// The log starts that brokers have reported, for a run without ground truth.
    log_starts: SortedMap<TopicIdPartition, i64>,
    /// Each rise of those: its time, its broker and the new log start.
    polled_starts: SortedMap<TopicIdPartition, Vec<(Time, NodeId, i64)>>,
    /// Each change of a broker's own log start, in the same form. After a loss it may be below an earlier one.
    moved_starts: SortedMap<TopicIdPartition, Vec<(Time, NodeId, i64)>>,
    /// The limits of retention over time, for the topics whose settings change.
    retentions: SortedMap<Uuid, Vec<(Time, Kept)>>,
    /// The records that a leader has appended again after their producer expired, in such a run.
    taken_again: SortedSet<(TopicIdPartition, i64)>,
    /// The producers that wait for the brokers, so that a success without an offset is a promise too.
    waiting_producers: SortedSet<NodeId>,
    /// The producers whose library promises no order, even with idempotence.
    unordered_producers: SortedSet<NodeId>,
    /// Each process that has ended, with the number of operations before that.
    stops: SortedSet<(NodeId, usize)>,
}

impl History {
    /// An empty history.
    pub fn new() -> History {
        History::default()
    }

    /// Notes that a producer has `acks` above 0. Only a library that may report a success without an offset needs this.
    pub fn note_waiting_producer(&mut self, node: NodeId) {
        self.waiting_producers.insert(node);
    }

    /// Notes that the library of a producer promises no order.
    pub fn note_unordered_producer(&mut self, node: NodeId) {
        self.unordered_producers.insert(node);
    }

    pub(crate) fn note_stop(&mut self, node: NodeId) {
        self.stops.insert((node, self.ops.len()));
    }

    /// Notes one of [`Truth::taken_again`]. Only a run without ground truth needs this.
    pub fn note_taken_again(&mut self, partition: TopicIdPartition, offset: i64) {
        self.taken_again.insert((partition, offset));
    }

    /// Notes that the records below `start` were deleted on purpose. Only a run without ground truth needs this.
    pub(crate) fn note_log_start(&mut self, partition: TopicIdPartition, start: i64) {
        let known = self.log_starts.entry(partition).or_default();
        *known = start.max(*known);
    }

    /// A poll of `node` has shown this log start.
    pub(crate) fn note_polled_start(&mut self, at: Time, node: NodeId, partition: TopicIdPartition, start: i64) {
        let moved = self.moved_starts.entry(partition).or_default();
        if moved.iter().rfind(|(_, own, _)| *own == node).is_none_or(|(.., last)| *last != start) {
            moved.push((at, node, start));
        }
        if start > self.log_starts.get(&partition).copied().unwrap_or(0) {
            self.polled_starts.entry(partition).or_default().push((at, node, start));
            self.note_log_start(partition, start);
        }
    }

    /// Adds an observation that client `node` reported at `at`.
    pub fn record(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        let kind = match obs {
            ClientObs::Send { id, partition, key, value } => OpKind::Send {
                id: *id,
                partition: self.place(*partition),
                key: self.values.add(key.as_ref()),
                value: self.values.add(value.as_ref()),
            },
            ClientObs::Acknowledged { id, partition, offset } => {
                OpKind::Acknowledged { id: *id, partition: self.place(*partition), offset: *offset }
            }
            ClientObs::Failed { id, error, definite } => OpKind::Failed { id: *id, error: *error, definite: *definite },
            ClientObs::Retried { partition, error } => {
                OpKind::Retried { partition: self.place(*partition), error: *error }
            }
            ClientObs::Assigned { partition, offset } => {
                OpKind::Assigned { partition: self.place(*partition), offset: *offset }
            }
            ClientObs::Reset { partition, offset, truncated } => {
                OpKind::Reset { partition: self.place(*partition), offset: *offset, truncated: *truncated }
            }
            ClientObs::Polled { partition, offset, timestamp, key, value } => {
                let partition = self.place(*partition);
                let (key, value) = self.polled(partition, *offset, key.as_ref(), value.as_ref());
                OpKind::Polled { partition, offset: *offset, timestamp: *timestamp, key, value }
            }
            ClientObs::TransactionBegun { number } => OpKind::TransactionBegun { number: *number },
            ClientObs::TransactionEnded { number, outcome } => {
                OpKind::TransactionEnded { number: *number, outcome: *outcome }
            }
            // The reports of group members are judged separately.
            ClientObs::PartitionsAssigned { .. }
            | ClientObs::PartitionsRevoked { .. }
            | ClientObs::PartitionsLost { .. }
            | ClientObs::OffsetCommitted { .. }
            | ClientObs::CommitAbandoned { .. }
            | ClientObs::OffsetFetched { .. }
            | ClientObs::Opened(_)
            | ClientObs::Processed { .. }
            | ClientObs::AttemptFailed { .. }
            | ClientObs::GivenUp { .. }
            | ClientObs::Headers { .. }
            // So are those of applications that use an outbox or a schema registry.
            | ClientObs::Outbox(_)
            | ClientObs::Schema(_) => return,
        };
        self.ops.push(Op { at, node, kind });
    }

    /// The key and value of a poll. Most records are polled several times, and are then compared and not hashed again.
    fn polled(
        &mut self,
        partition: PartitionRef,
        offset: i64,
        key: Option<&Bytes>,
        value: Option<&Bytes>,
    ) -> (ValueRef, ValueRef) {
        let (first, seen) = &mut self.polled[partition.0 as usize];
        if seen.is_empty() {
            *first = offset;
        }
        let at = usize::try_from(offset.wrapping_sub(*first)).unwrap_or(usize::MAX);
        match seen.get(at) {
            Some(&known) if self.values.get(known.1) == value && self.values.get(known.0) == key => known,
            _ => {
                let added = (self.values.add(key), self.values.add(value));
                seen.extend((at == seen.len()).then_some(added));
                added
            }
        }
    }

    fn place(&mut self, id: TopicIdPartition) -> PartitionRef {
        match self.recent {
            Some((recent, place)) if recent == id => place,
            _ => {
                let place = *self.places.entry(id).or_insert_with(|| {
                    self.partitions.push(id);
                    self.polled.push((0, Vec::new()));
                    PartitionRef(self.partitions.len() as u32 - 1)
                });
                self.recent = Some((id, place));
                place
            }
        }
    }

    /// All operations, in the order of time.
    pub fn ops(&self) -> &[Op] {
        &self.ops
    }

    /// Whether a client has reported a record as sent without knowing its offset, as one with `acks=0` does.
    pub fn has_sends_without_acks(&self) -> bool {
        self.ops.iter().any(|op| matches!(op.kind, OpKind::Acknowledged { offset: ..0, .. }))
    }

    /// Whether any client but `prober` has sent a record.
    pub fn has_send(&self, prober: NodeId) -> bool {
        self.ops.iter().any(|op| op.node != prober && matches!(op.kind, OpKind::Send { .. }))
    }

    /// Whether any client but `prober` has had a record acknowledged. That of a transaction counts if it has committed.
    pub fn has_acknowledgement(&self, prober: NodeId) -> bool {
        // Whether the open transaction of each producer has an acknowledged record.
        let mut open = SortedMap::new();
        for op in self.ops.iter().filter(|op| op.node != prober) {
            match op.kind {
                OpKind::TransactionBegun { .. } => _ = open.insert(op.node, false),
                OpKind::Acknowledged { .. } => match open.get_mut(&op.node) {
                    Some(has_record) => *has_record = true,
                    None => return true,
                },
                OpKind::TransactionEnded { outcome, .. } => {
                    let has_record = open.remove(&op.node) == Some(true);
                    if has_record && outcome == TransactionOutcome::Committed {
                        return true;
                    }
                }
                _ => {}
            }
        }
        false
    }

    /// The partition with this index.
    pub fn partition(&self, place: PartitionRef) -> TopicIdPartition {
        self.partitions[place.0 as usize]
    }

    /// Keys and values.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Judges the whole history. With `truth`, records that retention deleted do not count as lost, and violations
    /// explain how records were lost.
    pub fn judge(&self, promises: &Promises, names: &Names, truth: Option<&Truth>) -> Judgement {
        self.judge_and_count(promises, names, Evidence { truth, events: truth, excuses: None }, None)
    }

    /// Judges the whole history by `evidence`. With a `prober` it also counts the sends of every other client, from the same analysis.
    pub(crate) fn judge_and_count(
        &self,
        promises: &Promises,
        names: &Names,
        evidence: Evidence<'_>,
        prober: Option<NodeId>,
    ) -> Judgement {
        let mut analysis = Analysis::new(self, names, evidence, &promises.compacted);
        if evidence.truth.is_none() {
            analysis.find_lost_offsets(promises);
        }
        let mut judgement = Judgement::default();
        let (violations, excused) = (&mut judgement.violations, &mut judgement.excused);
        inconsistent_offsets::check(&analysis, promises, violations, excused);
        judgement.duplicates = duplicate::check(&analysis, promises, violations, excused);
        send_order::check(&analysis, promises, violations, excused);
        nonmonotonic_send::check(&analysis, promises, violations, excused);
        offset_lookup::check(&analysis, promises, violations, excused);
        deleted_early::check(&analysis, promises, violations, excused);
        polled_deletions::check(&analysis, promises, violations, excused);
        aborted_read::check(&analysis, promises, violations);
        let has_loss = lost_write::check(&analysis, promises, violations, excused);
        if promises.final_polls {
            unseen::check(&analysis, promises, violations, excused);
            deleted_key::check(&analysis, promises, violations);
            judgement.deleted_unread = unseen::deleted_unread(&analysis);
        }
        judgement.accounts = accounts::of(&analysis, promises, violations);
        let steps = polls::steps(&analysis, promises);
        poll_skip::check(&analysis, &steps, violations, excused);
        nonmonotonic_poll::check(&analysis, &steps, violations, excused);
        judgement.cycles = transactions::check(&analysis, promises, violations);
        if promises.final_polls {
            exactly_once::check(&analysis, promises, violations);
        }
        judgement.sends = prober.map(|prober| self.count(&analysis, promises, prober, has_loss));
        judgement
    }
}
