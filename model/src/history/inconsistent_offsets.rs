//! inconsistent-offsets: one offset of a partition holds two values, or a record of a compacted topic changes its timestamp.
//!
//! The evidence is the acknowledgements and polls of all clients together.

use tribunal_contract::Time;

use super::analysis::Analysis;
use super::cases::Cases;
use super::{OpKind, Promises};
use crate::{Excused, Property, Violation};
use tribunal_contract::Lookup;

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let mut cases = Cases::new();
    for same in analysis.known.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)).filter(|same| same.len() > 1) {
        let (partition, offset, _) = same[0];
        let excuse = |value| {
            analysis.excuse_naming(Property::InconsistentOffsets, &analysis.record_at(partition, offset, value))
        };
        let left = Vec::from_iter(same.iter().map(|one| one.2).filter(|value| excuse(*value).is_none()));
        excused.extend(same.iter().filter_map(|one| excuse(one.2)).take(same.len() - 1));
        for pair in left.windows(2) {
            cases.add_of(analysis, Property::InconsistentOffsets, partition, [offset; 2], || {
                let (called, a, b) = (analysis.called(partition), analysis.shown(pair[0]), analysis.shown(pair[1]));
                let at = told_at(analysis, partition, offset);
                let detail = format!("{called} offset {offset} holds {a} and {b}");
                analysis.violation(Property::InconsistentOffsets, partition, at, detail)
            });
        }
    }
    if analysis.has_compacted_partition() {
        timestamps(analysis, promises, &mut cases, excused);
    }
    cases.into(violations);
}

/// Only the cleaner writes a record anew. After a loss the same value may be appended at the same offset again, at a later time.
fn timestamps(analysis: &Analysis, promises: &Promises, cases: &mut Cases, excused: &mut Vec<Excused>) {
    let mut first = Lookup::default();
    for op in analysis.history.ops() {
        let OpKind::Polled { partition, offset, timestamp, value, .. } = op.kind else { continue };
        if !promises.compacted.contains_key(&analysis.history.partition(partition).topic) {
            continue;
        }
        let before = *first.entry((partition, offset, value)).or_insert(timestamp);
        if before == timestamp || analysis.lost(partition).is_some_and(|lost| (lost.from..lost.to).contains(&offset)) {
            continue;
        }
        if let Some(one) = analysis.excuse_reused(Property::InconsistentOffsets, partition, offset) {
            excused.push(one);
        } else {
            cases.add(Property::InconsistentOffsets, partition, || {
                let called = analysis.called(partition);
                let detail = format!("{called} offset {offset} has the timestamp {before} and later {timestamp}");
                analysis.violation(Property::InconsistentOffsets, partition, op.at, detail)
            });
        }
    }
}

/// Time of the last acknowledgement or first poll that told of this offset.
fn told_at(analysis: &Analysis, partition: super::PartitionRef, offset: i64) -> Time {
    let acks = analysis.acks_in(partition, offset..offset + 1).iter().map(|ack| ack.at);
    let reads = analysis.reads_in(partition, offset..offset + 1).iter().map(|read| read.at);
    acks.chain(reads).max().unwrap_or_default()
}
