//! aborted-read (G1a): a poll returns a value of a send that definitely failed.
//!
//! A consumer of committed records must not read a value of an aborted transaction either, though it is in the log.
//!
//! A failure that leaves open whether the record was written proves nothing.

use super::analysis::Analysis;
use super::cases::Cases;
use super::{OpKind, Promises};
use crate::{Property, Violation};

pub(super) fn check(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let mut cases = Cases::new();
    if analysis.has_transactions {
        let readers = analysis.history.ops().iter().filter(|op| promises.read_committed.contains(&op.node));
        for op in readers {
            let OpKind::Polled { partition, offset, value, .. } = op.kind else { continue };
            if !analysis.is_aborted(partition, offset, value) {
                continue;
            }
            cases.add_of(analysis, Property::AbortedRead, partition, [offset; 2], || {
                let (called, shown) = (analysis.called(partition), analysis.shown(value));
                let (consumer, at) = (analysis.names.of_node(op.node), analysis.names.seconds(op.at));
                let detail = format!(
                    "{called} offset {offset}: {consumer} polls {shown} at {at} s, whose transaction was aborted"
                );
                analysis.violation(Property::AbortedRead, partition, op.at, detail)
            });
        }
    }
    for read in &analysis.reads {
        let Some(failed) = analysis.sends(read.value).and_then(|sends| sends.failed) else { continue };
        if !analysis.identifies(read.value) {
            continue;
        }
        cases.add(Property::AbortedRead, read.partition, || {
            let (called, shown) = (analysis.called(read.partition), analysis.shown(read.value));
            let (consumer, at) = (analysis.names.of_node(read.consumer), analysis.names.seconds(read.at));
            let failed = analysis.names.seconds(failed);
            let detail = format!(
                "{called} offset {}: {consumer} polls {shown} at {at} s, whose send definitely failed at {failed} s",
                read.offset
            );
            analysis.violation(Property::AbortedRead, read.partition, read.at, detail)
        });
    }
    cases.into(violations);
}
