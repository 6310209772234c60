//! precommitted-read and fractured-read.
//!
//! A transaction that polls its own send reads a record that is not committed. A fractured read takes one record of a
//! transaction, and stops in another partition before a record of the same transaction.

use super::{Access, Analysis, Transactions};
use crate::history::cases::Cases;
use crate::{Property, Violation};

pub(super) fn check(analysis: &Analysis, transactions: &Transactions, violations: &mut Vec<Violation>) {
    let mut cases = Cases::new();
    let Transactions { writes, reads, all, .. } = transactions;
    let place = |access: &Access| (access.partition, access.offset);
    // What each transaction wrote, and the highest offset that each read in a partition.
    let mut by_writer: Vec<_> = writes.iter().map(|write| (write.transaction, write.partition, write.offset)).collect();
    by_writer.sort_unstable();
    let mut highest: Vec<_> = reads.iter().map(|read| (read.transaction, read.partition, read.offset)).collect();
    highest.sort_unstable();
    let mut next = 0;
    for read in reads {
        while writes.get(next).is_some_and(|write| place(write) < place(read)) {
            next += 1;
        }
        let Some(write) = writes.get(next).filter(|write| place(write) == place(read)) else { continue };
        let at = all[read.transaction as usize].ended;
        if write.transaction == read.transaction {
            cases.add(analysis, Property::PrecommittedRead, read.partition, || {
                let called = transactions.called(read.transaction, analysis);
                let offset = format!("{} offset {}", analysis.called(read.partition), read.offset);
                let detail = format!("{offset}: {called} polls its own send");
                analysis.violation(Property::PrecommittedRead, read.partition, at, detail)
            });
            continue;
        }
        let first = by_writer.partition_point(|other| other.0 < write.transaction);
        for (_, partition, offset) in by_writer[first..].iter().take_while(|other| other.0 == write.transaction) {
            if *partition == read.partition {
                continue;
            }
            let after = highest.partition_point(|other| (other.0, other.1) <= (read.transaction, *partition));
            let reached = after.checked_sub(1).map(|last| highest[last]);
            let stopped = reached.filter(|last| (last.0, last.1) == (read.transaction, *partition) && last.2 < *offset);
            if let Some((_, _, reached)) = stopped {
                cases.add(analysis, Property::FracturedRead, *partition, || {
                    let (reader, writer) = (
                        transactions.called(read.transaction, analysis),
                        transactions.called(write.transaction, analysis),
                    );
                    let (there, here) = (analysis.called(read.partition), analysis.called(*partition));
                    let detail = format!(
                        "{reader} reads {there} offset {} of {writer}, and {here} only to offset {reached}, before \
                         offset {offset} of the same transaction",
                        read.offset
                    );
                    analysis.violation(Property::FracturedRead, *partition, at, detail)
                });
                break;
            }
        }
    }
    cases.into(violations);
}
