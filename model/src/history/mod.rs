//! The history of a run: the operations of all clients, and the validations that judge them at the end.
//!
//! The definitions are Jepsen's (tests/kafka.clj). Offsets give the order of versions, so no search is needed: every
//! validation folds or scans sorted lists. Workloads make values unique in a run, so a value identifies its record. If
//! a value was sent twice all the same, its offsets tell the records apart.
//!
//! A history may have a hundred million operations, so it is kept packed, and only a small part of it is unpacked at a time.
//!
//! | for | open |
//! |---|---|
//! | how operations are kept | `store.rs`, `packed.rs`, `templates.rs`, `homes.rs` |
//! | which operations can be judged apart from the others | `parts.rs`, `seams.rs` |
//! | the order of the validations, and the sum of their results | `judge.rs` |
//! | what a validation is given | `excerpt.rs`, `analysis.rs`, `records.rs` |

mod aborted_read;
mod accounts;
mod analysis;
mod by_id;
mod cases;
mod clients;
mod compacted;
mod counts;
mod deleted_early;
mod deleted_key;
mod deleted_topics;
mod duplicate;
mod exactly_once;
mod excerpt;
mod homes;
mod inconsistent_offsets;
mod judge;
mod lost_write;
mod named_records;
mod nonmonotonic_poll;
mod nonmonotonic_send;
mod offset_lookup;
mod op;
mod packed;
mod parts;
mod poll_skip;
mod polled_deletions;
mod polls;
mod records;
mod retentions;
mod seams;
mod send_order;
mod store;
mod templates;
#[cfg(test)]
mod tests;
mod timestamps;
mod transactions;
mod unseen;
mod value_set;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::Uuid;

use crate::{CycleStep, Excuses, Kept, Names, Property, Truth, Violation};
pub use accounts::{Account, ReadCounts};
use clients::Clients;
pub use counts::{LostRecords, RecordCounts, SendCounts};
pub use exactly_once::{Pipeline, processed};
pub use excerpt::Excerpt;
use judge::Judge;
pub use lost_write::Acknowledgements;
pub use offset_lookup::Begin;
pub use op::{Op, OpKind, PartitionRef};
use packed::Entry;
use parts::Parts;
use store::Store;
pub use templates::PackedValue;
use templates::Templates;
pub use values::{ValueRef, Values};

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
    store: Store,
    templates: Templates,
    clients: Clients,
    operations: u64,
    /// The time of the last operation.
    end: Time,
    /// The most bytes that the key and the value of a send have together.
    largest_send: usize,
    has_sends_without_acks: bool,
    /// The operations since the last call of [`History::take_new`]. `None` before its first call.
    new: Option<Vec<Op<PackedValue>>>,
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
        self.clients.note_stop(node, self.operations);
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

    /// [Prefetches](tribunal_contract::prefetch) what an operation on a partition needs.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        self.store.prefetch(id);
    }

    /// Adds an observation that client `node` reported at `at`.
    pub fn record(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        let Some(kind) = self.pack(obs) else { return };
        let entry = Entry { number: self.operations, op: Op { at, node, kind } };
        self.store.add(&entry);
        self.clients.observe(&entry);
        self.has_sends_without_acks |= matches!(kind, OpKind::Acknowledged { offset: ..0, .. });
        self.operations += 1;
        self.end = at;
        if let Some(new) = &mut self.new {
            new.push(entry.op);
        }
    }

    /// The operation that an observation reports. `None` for one that is no part of the history.
    #[inline]
    fn pack(&mut self, obs: &ClientObs) -> Option<OpKind<PackedValue>> {
        Some(match obs {
            ClientObs::Send { id, partition, key, value } => {
                let size = key.iter().chain(value).map(|bytes| bytes.len()).sum();
                self.largest_send = self.largest_send.max(size);
                OpKind::Send {
                    id: *id,
                    partition: self.store.place(*partition),
                    key: self.templates.pack(key.as_deref()),
                    value: self.templates.pack(value.as_deref()),
                }
            }
            ClientObs::Acknowledged { id, partition, offset } => {
                OpKind::Acknowledged { id: *id, partition: self.store.place(*partition), offset: *offset }
            }
            ClientObs::Failed { id, error, definite } => OpKind::Failed { id: *id, error: *error, definite: *definite },
            ClientObs::Retried { partition, error } => {
                OpKind::Retried { partition: self.store.place(*partition), error: *error }
            }
            ClientObs::Assigned { partition, offset } => {
                OpKind::Assigned { partition: self.store.place(*partition), offset: *offset }
            }
            ClientObs::Reset { partition, offset, truncated } => {
                OpKind::Reset { partition: self.store.place(*partition), offset: *offset, truncated: *truncated }
            }
            ClientObs::Polled { partition, offset, timestamp, key, value } => OpKind::Polled {
                partition: self.store.place(*partition),
                offset: *offset,
                timestamp: *timestamp,
                key: self.templates.pack(key.as_deref()),
                value: self.templates.pack(value.as_deref()),
            },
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
            | ClientObs::Schema(_) => return None,
        })
    }

    /// The number of operations.
    pub fn operations(&self) -> u64 {
        self.operations
    }

    /// All operations at once, which takes about 150 bytes for each. The partitions keep their indices.
    pub fn unpack(&self) -> Excerpt<'_> {
        let partitions = Vec::from_iter((0..self.store.partitions.len() as u32).map(PartitionRef));
        Excerpt::new(self, &partitions, &self.store.entries())
    }

    /// The operations since the last call, in the order of time. The first call returns all so far.
    pub fn take_new(&mut self) -> Vec<Op<PackedValue>> {
        self.new.replace(Vec::new()).unwrap_or_else(|| {
            let entries = self.store.entries();
            excerpt::order_of(&entries).map(|index| entries[index].op).collect()
        })
    }

    /// Whether a client has reported a record as sent without knowing its offset, as one with `acks=0` does.
    pub fn has_sends_without_acks(&self) -> bool {
        self.has_sends_without_acks
    }

    /// Whether any client but `prober` has sent a record.
    pub fn has_send(&self, prober: NodeId) -> bool {
        self.clients.has_send(prober)
    }

    /// Whether any client but `prober` has had a record acknowledged. That of a transaction counts if it has committed.
    pub fn has_acknowledgement(&self, prober: NodeId) -> bool {
        self.clients.has_acknowledgement(prober)
    }

    /// The partition with this index.
    pub fn partition(&self, place: PartitionRef) -> TopicIdPartition {
        self.store.partition(place).id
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
        Judge::new(promises, names, evidence).counting_sends(prober).judge(&Parts::of(self, promises, names))
    }
}
