//! The transactions of the history, and the anomalies that Jepsen's Kafka workload and Adya's thesis name.
//!
//! A producer's transaction consists of the records that its process polled since the transaction before, and of those
//! that it sent. Every other send and every other poll is a transaction of its own. Offsets order the versions, so all
//! dependencies are found by sorting:
//!
//! | edge | from | to |
//! |---|---|---|
//! | ww | the writer of an offset | the writer of the next one in the partition |
//! | wr | the writer of an offset | each reader of it |
//! | rw | a reader whose highest offset in a partition this is | the writer of the next one |
//! | process | a transaction | the next one of the process |
//! | realtime | a transaction | each one that began after its end |

mod cycles;
mod graph;
mod reads;
mod sends;

use std::collections::BTreeMap;

use tribunal_common::TransactionOutcome;
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Time};

use super::analysis::Analysis;
use super::records::ByPartition;
use super::{Op, OpKind, PartitionRef, Promises};
use crate::{CycleStep, Property, Violation};
use tribunal_contract::Lookup;

/// An offset that a transaction has written or read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Access {
    partition: PartitionRef,
    offset: i64,
    transaction: u32,
}

/// A transaction. `outcome` is none if the process never learned it.
#[derive(Clone, Copy, Debug)]
struct Transaction {
    node: NodeId,
    began: Time,
    /// The last time at which the transaction was active.
    ended: Time,
    outcome: Option<TransactionOutcome>,
}

/// The transactions whose effects are known to be committed.
#[derive(Debug, Default)]
struct Transactions {
    all: Vec<Transaction>,
    /// The processes that have transactions of several operations.
    transactional: SortedSet<NodeId>,
    /// Sorted by partition and offset.
    writes: Vec<Access>,
    /// Sorted by partition and offset.
    reads: Vec<Access>,
}

/// The open transaction of a process, and the sends whose offset it does not know yet.
#[derive(Debug, Default)]
struct Process {
    /// Whether the process has transactions of several operations.
    is_transactional: bool,
    open: Option<u32>,
    /// The transaction of each record, by its id.
    sent: Lookup<u64, u32>,
}

/// Returns the cycles behind the violations that it adds.
pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
) -> BTreeMap<Property, Vec<CycleStep>> {
    if !analysis.has_transactions {
        return BTreeMap::new();
    }
    let transactions = Transactions::new(analysis, promises);
    sends::check(analysis, &transactions, violations);
    reads::check(analysis, &transactions, violations);
    if promises.cycles { cycles::check(analysis, &transactions, violations) } else { BTreeMap::new() }
}

impl Transactions {
    fn new(analysis: &Analysis, promises: &Promises) -> Transactions {
        let mut this = Transactions::default();
        let mut processes: IndexedMap<NodeId, Process> = IndexedMap::new();
        for op in analysis.history.ops() {
            if matches!(op.kind, OpKind::TransactionBegun { .. }) {
                processes.entry(op.node).or_default().is_transactional = true;
                this.transactional.insert(op.node);
            }
        }
        for op in analysis.history.ops() {
            this.take(*op, processes.entry(op.node).or_default());
        }
        this.writes = sorted(analysis, std::mem::take(&mut this.writes));
        this.reads = sorted(analysis, std::mem::take(&mut this.reads));
        this.reads.dedup();
        this.keep_committed(promises);
        this
    }

    fn take(&mut self, Op { at, node, kind }: Op, process: &mut Process) {
        match kind {
            OpKind::Send { id, .. } => {
                let transaction = self.current(process, node, at);
                process.sent.insert(id, transaction);
                if !process.is_transactional {
                    process.open = None;
                }
            }
            OpKind::Acknowledged { id, partition, offset } if offset >= 0 => {
                let Some(transaction) = process.sent.remove(&id) else { return };
                self.writes.push(Access { partition, offset, transaction });
                self.all[transaction as usize].ended = at;
            }
            OpKind::Polled { partition, offset, .. } => {
                // The records of one poll have the same time.
                if !process.is_transactional && process.open.is_some_and(|open| self.all[open as usize].ended != at) {
                    process.open = None;
                }
                let transaction = self.current(process, node, at);
                self.reads.push(Access { partition, offset, transaction });
                self.all[transaction as usize].ended = at;
            }
            OpKind::TransactionBegun { .. } => {
                let transaction = self.current(process, node, at);
                self.all[transaction as usize].outcome = None;
            }
            OpKind::TransactionEnded { outcome, .. } => {
                if let Some(transaction) = process.open.take() {
                    let known = &mut self.all[transaction as usize];
                    (known.outcome, known.ended) = (Some(outcome), at);
                }
            }
            _ => {}
        }
    }

    /// The open transaction of a process. Begins one if there is none.
    fn current(&mut self, process: &mut Process, node: NodeId, at: Time) -> u32 {
        *process.open.get_or_insert_with(|| {
            let outcome = (!process.is_transactional).then_some(TransactionOutcome::Committed);
            self.all.push(Transaction { node, began: at, ended: at, outcome });
            self.all.len() as u32 - 1
        })
    }

    /// Leaves out what transactions wrote that were aborted. One of unknown outcome is committed if a reader of committed
    /// records has seen it.
    fn keep_committed(&mut self, promises: &Promises) {
        let mut reads = self.reads.iter().peekable();
        for write in &self.writes {
            while reads.next_if(|read| (read.partition, read.offset) < (write.partition, write.offset)).is_some() {}
            let mut here =
                reads.clone().take_while(|read| (read.partition, read.offset) == (write.partition, write.offset));
            if self.all[write.transaction as usize].outcome.is_none()
                && here.any(|read| promises.read_committed.contains(&self.all[read.transaction as usize].node))
            {
                self.all[write.transaction as usize].outcome = Some(TransactionOutcome::Committed);
            }
        }
        let all = &self.all;
        let committed =
            |access: &Access| all[access.transaction as usize].outcome == Some(TransactionOutcome::Committed);
        self.writes.retain(committed);
        self.reads.retain(committed);
    }

    /// The transaction as the subject of a sentence.
    fn called(&self, transaction: u32, analysis: &Analysis) -> String {
        let Transaction { node, began, .. } = self.all[transaction as usize];
        format!("the transaction of {} at {} s", analysis.names.of_node(node), analysis.names.seconds(began))
    }
}

/// Sorts accesses that are in the order of time.
fn sorted(analysis: &Analysis, accesses: Vec<Access>) -> Vec<Access> {
    let mut by_partition = ByPartition::new(analysis.history);
    accesses.into_iter().for_each(|access| by_partition.push(access.partition, access));
    by_partition.sorted()
}
