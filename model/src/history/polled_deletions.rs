//! retained-as-set on brokers that report nothing: a polled log start has passed a record that retention had to keep.
//!
//! A poll comes after the deletion that it shows, so the record was at most that old.

use tribunal_contract::Span;

use super::analysis::{Analysis, Cases};
use super::{OpKind, Promises};
use crate::{Kept, Property, Violation};

/// How far the run's clock, which dates a poll, may be behind the clock of a busy machine.
const CLOCK_RESOLUTION: Span = Span::from_secs(1);
/// More than the headers, the batch and the marker of a record take, in bytes.
const RECORD_OVERHEAD: u64 = 1_024;

pub(super) fn check(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let history = analysis.history;
    if history.polled_starts.is_empty() {
        return;
    }
    let length = |value| history.values().get(value).map_or(0, |bytes| bytes.len() as u64);
    let sizes = history.ops().iter().filter_map(|op| match op.kind {
        OpKind::Send { key, value, .. } => Some(length(key) + length(value) + RECORD_OVERHEAD),
        _ => None,
    });
    let (largest, mut cases) = (sizes.max().unwrap_or(0), Cases::new());
    for acks in analysis.acks.chunk_by(|a, b| a.partition == b.partition) {
        let (partition, id) = (acks[0].partition, history.partition(acks[0].partition));
        let Some((starts, &Kept { age, bytes, .. })) = history.polled_starts.get(&id).zip(promises.kept.get(&id.topic))
        else {
            continue;
        };
        // Polls do not show the size of a log, but it has no more than the largest record at each offset.
        let end = acks[acks.len() - 1].offset.max(analysis.bound(partition)) + 1;
        let rule = match (age, bytes) {
            (_, Some(bytes)) if largest.saturating_mul(end as u64) >= bytes => continue,
            (Some(age), _) => format!("retention.ms keeps it for {age:?}"),
            (None, Some(bytes)) => format!("the log is smaller than retention.bytes, {bytes}"),
            (None, None) => continue,
        };
        for ack in acks {
            let Some(&(at, node, _)) = starts.get(starts.partition_point(|(.., start)| *start <= ack.offset)) else {
                break;
            };
            let lived = Span::from_millis(at.since(ack.sent).as_millis());
            // A segment is as old as the newest record that compaction has left in it.
            let is_young = age.is_none_or(|age| lived + CLOCK_RESOLUTION < age) && ack.sent <= at;
            if is_young
                && !analysis.is_compacted(partition, ack.offset, at)
                && !analysis.was_taken_back(partition, ack.offset)
            {
                cases.add_of(analysis, Property::RetainedAsSet, partition, [ack.offset; 2], || {
                    let (called, who) = (analysis.called(partition), analysis.names.of_node(node));
                    let detail = format!(
                        "{called} offset {} is deleted by {who} within {lived:?} after it was sent, and {rule}",
                        ack.offset
                    );
                    Violation { node: Some(node), ..analysis.violation(Property::RetainedAsSet, partition, at, detail) }
                });
            }
        }
    }
    cases.into(violations);
}
