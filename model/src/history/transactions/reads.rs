//! precommitted-read and fractured-read.
//!
//! A transaction that polls its own send reads a record that is not committed. A fractured read takes one record of a
//! transaction, and stops in another partition before a record of the same transaction.

use super::{Access, Analysis, PartitionRef, Transactions};
use crate::history::cases::Cases;
use crate::{Property, Violation};
use tribunal_contract::Lookup;

/// A partition in which a reader has stopped before a record of a writer.
#[derive(Clone, Copy)]
struct Stop {
    partition: PartitionRef,
    /// The highest offset that the reader has read there.
    reached: i64,
    /// The writer's next offset.
    missed: i64,
}

pub(super) fn check(analysis: &Analysis, transactions: &Transactions, violations: &mut Vec<Violation>) {
    let mut cases = Cases::new();
    let mut fractures = Fractures::new(transactions);
    let place = |access: &Access| (access.partition, access.offset);
    let mut writes = transactions.writes.iter().peekable();
    for read in &transactions.reads {
        while writes.next_if(|write| place(write) < place(read)).is_some() {}
        let Some(write) = writes.peek().filter(|write| place(write) == place(read)) else { continue };
        if write.transaction == read.transaction {
            cases.add(Property::PrecommittedRead, read.partition, || precommitted(analysis, transactions, read));
        } else if let Some(stop) = fractures.first_stop(read, write.transaction) {
            let tell = || fractured(analysis, transactions, read, write.transaction, stop);
            cases.add(Property::FracturedRead, stop.partition, tell);
        }
    }
    cases.into(violations);
}

/// Finds where readers have stopped before the records of writers.
struct Fractures {
    writes: ByTransaction,
    reads: ByTransaction,
    /// The first two stops of each reader and writer that were asked for. At most one of them is in the partition of a read.
    stops: Lookup<(u32, u32), [Option<Stop>; 2]>,
}

impl Fractures {
    fn new(transactions: &Transactions) -> Fractures {
        let count = transactions.all.len();
        Fractures {
            writes: ByTransaction::new(count, &transactions.writes),
            reads: ByTransaction::new(count, &transactions.reads),
            stops: Lookup::default(),
        }
    }

    /// The first partition other than that of `read` in which its transaction has stopped before a record of `writer`.
    fn first_stop(&mut self, read: &Access, writer: u32) -> Option<Stop> {
        let reads = self.reads.of(read.transaction);
        let writes = self.writes.of(writer);
        if is_in_one_partition(reads) || is_in_one_partition(writes) {
            return None;
        }
        let first_two = self.stops.entry((read.transaction, writer)).or_insert_with(|| {
            let mut stops = stops(reads, writes);
            [stops.next(), stops.next()]
        });
        first_two.iter().flatten().find(|stop| stop.partition != read.partition).copied()
    }
}

/// `accesses` are sorted by partition.
fn is_in_one_partition(accesses: &[Access]) -> bool {
    accesses.first().map(|first| first.partition) == accesses.last().map(|last| last.partition)
}

/// Each partition in which `reads` end before one of `writes`. Both are sorted by partition and offset.
fn stops(reads: &[Access], writes: &[Access]) -> impl Iterator<Item = Stop> {
    writes.chunk_by(|a, b| a.partition == b.partition).filter_map(|writes| {
        let partition = writes[0].partition;
        let up_to_partition = &reads[..reads.partition_point(|read| read.partition <= partition)];
        let reached = up_to_partition.last().filter(|read| read.partition == partition)?.offset;
        let missed = writes.iter().find(|write| write.offset > reached)?.offset;
        Some(Stop { partition, reached, missed })
    })
}

/// Accesses by transaction, partition and offset.
struct ByTransaction {
    accesses: Vec<Access>,
    /// The index of the first access of each transaction, and then the number of all.
    starts: Vec<usize>,
}

impl ByTransaction {
    /// Regroups accesses that are sorted by partition and offset, with a counting sort.
    fn new(transactions: usize, by_partition: &[Access]) -> ByTransaction {
        let mut starts = vec![0; transactions + 1];
        for access in by_partition {
            starts[access.transaction as usize + 1] += 1;
        }
        for transaction in 0..transactions {
            starts[transaction + 1] += starts[transaction];
        }
        let mut accesses = by_partition.to_vec();
        let mut free = starts.clone();
        for access in by_partition {
            let index = &mut free[access.transaction as usize];
            accesses[*index] = *access;
            *index += 1;
        }
        ByTransaction { accesses, starts }
    }

    fn of(&self, transaction: u32) -> &[Access] {
        &self.accesses[self.starts[transaction as usize]..self.starts[transaction as usize + 1]]
    }
}

fn precommitted(analysis: &Analysis, transactions: &Transactions, read: &Access) -> Violation {
    let reader = transactions.called(read.transaction, analysis);
    let detail = format!("{} offset {}: {reader} polls its own send", analysis.called(read.partition), read.offset);
    let at = transactions.all[read.transaction as usize].ended;
    analysis.violation(Property::PrecommittedRead, read.partition, at, detail)
}

fn fractured(analysis: &Analysis, transactions: &Transactions, read: &Access, writer: u32, stop: Stop) -> Violation {
    let detail = format!(
        "{} reads {} offset {} of {}, and {} only to offset {}, before offset {} of the same transaction",
        transactions.called(read.transaction, analysis),
        analysis.called(read.partition),
        read.offset,
        transactions.called(writer, analysis),
        analysis.called(stop.partition),
        stop.reached,
        stop.missed
    );
    let at = transactions.all[read.transaction as usize].ended;
    analysis.violation(Property::FracturedRead, stop.partition, at, detail)
}
