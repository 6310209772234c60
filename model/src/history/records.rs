//! What one pass over an excerpt tells of its records: their sends, their acknowledgements and their first polls.

use tribunal_common::TransactionOutcome;
use tribunal_contract::{IndexedMap, NodeId, Time};

use super::by_id::ById;
use super::excerpt::Excerpt;
use super::op::{Op, OpKind, PartitionRef};
use super::values::ValueRef;

/// An acknowledged send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Ack {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    pub(super) value: ValueRef,
    pub(super) at: Time,
    pub(super) producer: NodeId,
    /// The number of the record at its producer, and the producer's incarnation.
    pub(super) id: u64,
    pub(super) incarnation: u32,
    /// Time of the send.
    pub(super) sent: Time,
    /// The index of its transaction, if it has one.
    pub(super) transaction: Option<usize>,
    /// Whether any consumer has polled the record.
    pub(super) is_read: bool,
}

/// The first poll of a value at an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Read {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    pub(super) value: ValueRef,
    pub(super) at: Time,
    pub(super) consumer: NodeId,
}

/// All sends of one value.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sends {
    pub(super) count: u32,
    pub(super) producer: NodeId,
    /// Time of the first send.
    pub(super) first: Time,
    /// Time of the first send that definitely failed, if any. A value that was sent only once must then never be
    /// polled.
    pub(super) failed: Option<Time>,
    /// Whether a send of it had a transaction that is not known to be committed.
    pub(super) uncommitted: bool,
    /// Whether the transaction of a send of it is aborted.
    pub(super) aborted: bool,
}

/// An acknowledged send whose transaction is not known to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Uncommitted {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    /// Whether the transaction is aborted. Otherwise its outcome is unknown.
    pub(super) aborted: bool,
}

/// A record that the auditor has polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct FinalRead {
    pub(super) partition: PartitionRef,
    pub(super) offset: i64,
    pub(super) value: ValueRef,
    pub(super) key: ValueRef,
}

/// The records of an excerpt. The lists are sorted, and `is_read` is not yet set in any acknowledgement.
pub(super) struct Records {
    /// The sends of each value, by the place of the value. `None` if nobody has sent it.
    pub(super) sends: Vec<Option<Sends>>,
    /// Those that have an offset, and no transaction or a committed one.
    pub(super) acks: Vec<Ack>,
    /// The successes that a library has reported without an offset, in the order of time.
    pub(super) without_offset: Vec<Ack>,
    pub(super) uncommitted: Vec<Uncommitted>,
    /// The first poll of each value at each offset.
    pub(super) reads: Vec<Read>,
    pub(super) final_reads: Vec<FinalRead>,
    pub(super) has_transactions: bool,
}

impl Records {
    pub(super) fn of(history: &Excerpt<'_>, auditor: Option<NodeId>) -> Records {
        let mut pass = Pass::new(history, auditor);
        for (number, op) in history.numbered_ops() {
            pass.take(number, op);
        }
        pass.apply_outcomes();
        let mut reads = pass.reads.sorted();
        reads.dedup_by_key(|read| (read.partition, read.offset, read.value));
        Records {
            sends: pass.sends,
            acks: pass.acks.sorted(),
            without_offset: pass.without_offset,
            uncommitted: pass.uncommitted.sorted(),
            reads,
            final_reads: pass.final_reads.sorted(),
            has_transactions: !pass.outcomes.is_empty(),
        }
    }
}

/// One send.
#[derive(Clone, Copy)]
struct Sent {
    value: ValueRef,
    transaction: Option<usize>,
    at: Time,
}

/// The state of the pass over the operations.
struct Pass<'a> {
    history: &'a Excerpt<'a>,
    auditor: Option<NodeId>,
    sent: ById<Sent>,
    /// The outcome of each transaction, if it is known.
    outcomes: Vec<Option<TransactionOutcome>>,
    /// The open transaction of each producer.
    open: IndexedMap<NodeId, usize>,
    /// The value and the transaction of each send that has one.
    transactional_sends: Vec<(ValueRef, usize)>,
    /// The acknowledgements of those sends, each after its transaction.
    transactional_acks: Vec<(usize, Ack)>,
    sends: Vec<Option<Sends>>,
    acks: ByPartition<Ack>,
    without_offset: Vec<Ack>,
    uncommitted: ByPartition<Uncommitted>,
    reads: ByPartition<Read>,
    final_reads: ByPartition<FinalRead>,
}

impl<'a> Pass<'a> {
    fn new(history: &'a Excerpt<'a>, auditor: Option<NodeId>) -> Pass<'a> {
        let values = history.values().len();
        Pass {
            history,
            auditor,
            sent: ById::default(),
            outcomes: Vec::new(),
            open: IndexedMap::new(),
            transactional_sends: Vec::new(),
            transactional_acks: Vec::new(),
            sends: vec![None; values + 1],
            acks: ByPartition::new(history),
            without_offset: Vec::new(),
            uncommitted: ByPartition::new(history),
            reads: ByPartition::new(history),
            final_reads: ByPartition::new(history),
        }
    }

    /// Takes the operation that has this number in the whole history.
    #[inline]
    fn take(&mut self, number: u64, op: &Op) {
        let Op { at, node, kind } = *op;
        match kind {
            OpKind::Send { id, value, .. } => self.send(op, id, value),
            OpKind::Acknowledged { id, partition, offset } => {
                let Some(Sent { value, transaction, at: sent }) = self.answered(node, id) else { return };
                let incarnation = self.history.whole.clients.renumberings(node, number);
                let producer = node;
                let is_read = false;
                self.add_ack(Ack {
                    partition,
                    offset,
                    value,
                    at,
                    producer,
                    id,
                    incarnation,
                    sent,
                    transaction,
                    is_read,
                });
            }
            OpKind::Failed { id, definite: true, .. } => {
                if let Some(sent) = self.answered(node, id)
                    && let Some(sends) = self.sends_of(sent.value)
                {
                    sends.failed.get_or_insert(at);
                }
            }
            OpKind::Polled { partition, offset, key, value, .. } => {
                self.reads.push(partition, Read { partition, offset, value, at, consumer: node });
                if self.auditor == Some(node) {
                    self.final_reads.push(partition, FinalRead { partition, offset, value, key });
                }
            }
            OpKind::TransactionBegun { .. } => {
                self.open.insert(node, self.outcomes.len());
                self.outcomes.push(None);
            }
            OpKind::TransactionEnded { outcome, .. } => {
                if let Some(transaction) = self.open.remove(&node) {
                    self.outcomes[transaction] = Some(outcome);
                }
            }
            OpKind::Assigned { .. } | OpKind::Failed { .. } | OpKind::Reset { .. } | OpKind::Retried { .. } => {}
        }
    }

    fn send(&mut self, op: &Op, id: u64, value: ValueRef) {
        let transaction = self.open.get(&op.node).copied();
        self.sent.insert((op.node, id), Sent { value, transaction, at: op.at });
        if let Some(transaction) = transaction {
            self.transactional_sends.push((value, transaction));
        }
        let none =
            Sends { count: 0, producer: op.node, first: op.at, failed: None, uncommitted: false, aborted: false };
        self.sends_of(value).get_or_insert(none).count += 1;
    }

    /// The send that an outcome is about. Unless a second outcome may follow it is forgotten, which keeps the table small.
    fn answered(&mut self, node: NodeId, id: u64) -> Option<Sent> {
        if self.history.whole.store.has_strays() {
            return self.sent.get(&(node, id)).copied();
        }
        self.sent.remove(&(node, id))
    }

    fn sends_of(&mut self, value: ValueRef) -> &mut Option<Sends> {
        &mut self.sends[self.history.values().place(value)]
    }

    fn add_ack(&mut self, ack: Ack) {
        if ack.offset < 0 {
            if self.history.whole.waiting_producers.contains(&ack.producer) {
                self.without_offset.push(ack);
            }
        } else if let Some(transaction) = ack.transaction {
            self.transactional_acks.push((transaction, ack));
        } else {
            self.acks.push(ack.partition, ack);
        }
    }

    /// Sorts out the sends and acknowledgements of transactions, whose outcomes are known only after the pass.
    fn apply_outcomes(&mut self) {
        let is_committed = |transaction: usize| self.outcomes[transaction] == Some(TransactionOutcome::Committed);
        let is_aborted = |transaction: usize| self.outcomes[transaction] == Some(TransactionOutcome::Aborted);
        for (value, transaction) in std::mem::take(&mut self.transactional_sends) {
            if let Some(sends) = &mut self.sends[self.history.values().place(value)] {
                sends.uncommitted |= !is_committed(transaction);
                sends.aborted |= is_aborted(transaction);
            }
        }
        self.without_offset.retain(|ack| ack.transaction.is_none_or(is_committed));
        for (transaction, ack) in std::mem::take(&mut self.transactional_acks) {
            let Ack { partition, offset, .. } = ack;
            if is_committed(transaction) {
                self.acks.push(partition, ack);
            } else {
                self.uncommitted.push(partition, Uncommitted { partition, offset, aborted: is_aborted(transaction) });
            }
        }
    }
}

/// A list for each partition of an excerpt. The items of one partition come in a few ascending runs, so they are quick to sort.
pub(super) struct ByPartition<T>(Vec<Vec<T>>);

impl<T: Ord> ByPartition<T> {
    pub(super) fn new(history: &Excerpt<'_>) -> ByPartition<T> {
        ByPartition(history.partitions.iter().map(|_| Vec::new()).collect())
    }

    #[inline]
    pub(super) fn push(&mut self, partition: PartitionRef, item: T) {
        self.0[partition.index()].push(item);
    }

    /// All items as one list, by partition and then in their own order.
    pub(super) fn sorted(mut self) -> Vec<T> {
        self.0.iter_mut().for_each(|list| list.sort());
        let mut lists = self.0.into_iter();
        let mut all = lists.next().unwrap_or_default();
        lists.for_each(|list| all.extend(list));
        all
    }
}
