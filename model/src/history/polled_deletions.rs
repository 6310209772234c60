//! retained-as-set on brokers that report nothing: a polled log start has passed a record that retention had to keep.
//!
//! A poll comes after the deletion that it shows, so the record was at most that old.

use tribunal_contract::Span;

use super::Promises;
use super::analysis::Analysis;
use super::cases::Cases;
use crate::excuses::history::{excuse_deletions, excuse_old_record};
use crate::{Case, Excused, Kept, Property, Violation};

/// How far the run's clock, which dates a poll, may be behind the clock of a busy machine.
const CLOCK_RESOLUTION: Span = Span::from_secs(1);
/// More than the headers, the batch and the marker of a record take, in bytes.
const RECORD_OVERHEAD: u64 = 1_024;

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let history = analysis.history;
    if analysis.truth.is_some() {
        return;
    }
    let largest = history.whole.largest_send as u64 + RECORD_OVERHEAD;
    let mut cases = Cases::new();
    for acks in analysis.acks.chunk_by(|a, b| a.partition == b.partition) {
        let (partition, id) = (acks[0].partition, history.partition(acks[0].partition));
        let Some(last_kept) = history.whole.kept_at(promises, id.topic, analysis.end) else { continue };
        let starts = history.whole.polled_starts.get(&id).map_or(&[][..], |starts| starts);
        let called = analysis.called(partition);
        let first_kept = acks.iter().find(|ack| starts.last().is_none_or(|(.., start)| *start <= ack.offset));
        excused.extend(first_kept.and_then(|ack| excuse_old_record(&called, analysis.end.since(ack.at), last_kept)));
        // Polls do not show the size of a log, but it has no more than the largest record at each offset.
        let size = largest.saturating_mul(acks[acks.len() - 1].offset.max(analysis.bound(partition)) as u64 + 1);
        excused.extend(excuse_deletions(&called, size, last_kept));
        for ack in acks {
            let Some(&(at, node, _)) = starts.get(starts.partition_point(|(.., start)| *start <= ack.offset)) else {
                break;
            };
            let kept @ Kept { age, bytes, .. } = history.whole.kept_at(promises, id.topic, at).unwrap_or(last_kept);
            let lived = Span::from_millis(at.since(ack.sent).as_millis());
            // A segment is as old as the newest record that compaction has left in it.
            let is_young = age.is_none_or(|age| lived + CLOCK_RESOLUTION < age) && ack.sent <= at;
            if is_young
                && excuse_deletions(&called, size, kept).is_none()
                && !analysis.is_compacted(partition, ack.offset, at)
            {
                let too_young = age.map(|age| Case::AgeError(Some(id.topic), age - lived - CLOCK_RESOLUTION));
                let mut causes = too_young.into_iter().chain([Case::DeletedRecord(id, ack.offset, ack.sent)]);
                let mut excuse = causes
                    .find_map(|case| analysis.events?.excuse_for(Property::RetainedAsSet, case, ack.sent..=at))
                    .or_else(|| analysis.excuse_reused(Property::RetainedAsSet, partition, ack.offset));
                if let Some(one) = excuse.take_if(|one| !analysis.must_be_named(one)) {
                    excused.push(one);
                    continue;
                }
                let rule = match (age, bytes) {
                    (Some(age), _) => format!("retention.ms keeps it for {age:?}"),
                    (None, Some(bytes)) => format!("the log is smaller than retention.bytes, {bytes}"),
                    (None, None) => "its topic has no retention limit".to_owned(),
                };
                let excuse = excuse.map(|one| one.rule);
                cases.add_missing(analysis, Property::RetainedAsSet, (partition, ack.offset), excuse, || {
                    let who = analysis.names.of_node(node);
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
