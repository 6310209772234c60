//! unseen: an acknowledged value is not polled by the end, after final polls.
//!
//! Every lost write is also unseen. A value that is unseen but not lost lies at the end of a partition, above
//! the highest value read. Judged only if consumers polled to the end. Records that retention deleted do not count.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;

use super::Promises;
use super::analysis::Analysis;
use super::cases::Cases;
use crate::{Excused, Property, Violation};

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let mut cases = Cases::new();
    for ack in &analysis.acks {
        if !promises.covers(ack.at) || ack.is_read || analysis.is_record_deleted(ack) {
            continue;
        }
        if let Some(one) = analysis.excuse_naming(Property::Unseen, &analysis.record_of(ack)) {
            excused.push(one);
            continue;
        }
        cases.add_of_producer(analysis, Property::Unseen, (ack.partition, ack.producer), [ack.offset; 2], || {
            let (called, at) = (analysis.called(ack.partition), analysis.names.seconds(ack.at));
            let producer = analysis.names.of_node(ack.producer);
            let (absent, cause) = analysis.loss(ack);
            let gone = absent.as_deref().unwrap_or("never polled by the end");
            let detail = format!("{called} offset {}, acknowledged to {producer} at {at} s, {gone}", ack.offset);
            let mut violation = analysis.violation(Property::Unseen, ack.partition, ack.at, detail);
            violation.cause = cause;
            violation
        });
    }
    cases.into(violations);
}

/// The number of acknowledged records, by partition, that were deleted before any client read them.
pub(super) fn deleted_unread(analysis: &Analysis) -> BTreeMap<TopicIdPartition, u64> {
    let mut unread = BTreeMap::new();
    for ack in &analysis.acks {
        if analysis.is_record_below_start(ack) && !ack.is_read {
            *unread.entry(analysis.history.partition(ack.partition)).or_default() += 1;
        }
    }
    unread
}
