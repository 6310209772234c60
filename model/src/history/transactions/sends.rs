//! int-nonmonotonic-send, int-send-skip, nonmonotonic-send: the offsets of what a process wrote in its transactions.
//!
//! A producer without transactions is judged in `history/nonmonotonic_send.rs`, if its order is promised. With acks=1, a
//! failover may take its records back and give out their offsets again.
//!
//! A transaction has a gap if another record lies between two of its own. Kafka does not promise that this never happens:
//! transactions of several producers share partitions.

use super::{Analysis, Op, OpKind, PartitionRef, Transaction, Transactions};
use crate::history::cases::Cases;
use crate::{Property, Violation};
use tribunal_contract::Lookup;

pub(super) fn check(analysis: &Analysis, transactions: &Transactions, violations: &mut Vec<Violation>) {
    let mut cases = Cases::new();
    // Acknowledgements of a partition come in the order of its offsets, except where a batch was sent again.
    let mut last = Lookup::default();
    for op in analysis.history.ops().iter().filter(|op| transactions.transactional.contains(&op.node)) {
        let OpKind::Acknowledged { id, partition, offset } = op.kind else { continue };
        let Some(transaction) = writer(transactions, op, partition, offset) else { continue };
        let Some((before, id_before, of)) = last.insert((op.node, partition), (offset, id, transaction)) else {
            continue;
        };
        if id < id_before {
            // Another incarnation of the process numbers its records anew.
            continue;
        }
        let within = of == transaction;
        let property = match offset <= before {
            true if within => Property::IntNonmonotonicSend,
            true => Property::NonmonotonicSend,
            false if within && has_others(transactions, partition, before, offset) => Property::IntSendSkip,
            false => continue,
        };
        cases.add(property, partition, || {
            let (called, node) = (analysis.called(partition), analysis.names.of_node(op.node));
            let at = analysis.names.seconds(op.at);
            let detail = format!("{called}: {node} writes offset {before} and then {offset} at {at} s");
            analysis.violation(property, partition, op.at, detail)
        });
    }
    cases.into(violations);
}

/// The committed transaction whose record an acknowledgement is about. After a loss, another one may have the same offset.
fn writer(transactions: &Transactions, op: &Op, partition: PartitionRef, offset: i64) -> Option<u32> {
    let from = transactions.writes.partition_point(|write| (write.partition, write.offset) < (partition, offset));
    let here = transactions.writes[from..].iter();
    here.take_while(|write| (write.partition, write.offset) == (partition, offset)).map(|write| write.transaction).find(
        |&transaction| {
            let Transaction { node, began, ended, .. } = transactions.all[transaction as usize];
            node == op.node && (began..=ended).contains(&op.at)
        },
    )
}

/// Whether another transaction wrote between two offsets.
fn has_others(transactions: &Transactions, partition: PartitionRef, from: i64, to: i64) -> bool {
    let find = |offset| transactions.writes.binary_search_by_key(&(partition, offset), |at| (at.partition, at.offset));
    match (find(from), find(to)) {
        (Ok(from), Ok(to)) => to > from + 1,
        _ => false,
    }
}
