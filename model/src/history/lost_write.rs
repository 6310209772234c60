//! lost-write: an acknowledged value below the highest one read is never polled.
//!
//! If any consumer polled a later value of the partition, some consumer must have polled this one. A record sent with
//! acks=0 has no known offset, so only the auditor can miss it, in a run that predicts Kafka. Records that retention deleted are not lost.
//!
//! Jepsen cannot know whether a polled record is still in the log. A run with an auditor can: the auditor reads every
//! partition from beginning to end last. An acknowledged value that it does not see is lost, even if it was polled
//! before.

use super::analysis::Analysis;
use super::by_id::ById;
use super::cases::Cases;
use super::records::Ack;
use super::{OpKind, PartitionRef, Promises, ValueRef};
use crate::{CauseStep, Excuse, Excused, Names, Truth};
use crate::{Property, Subject, Violation};
use std::collections::BTreeMap;
use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};

/// Returns whether any record is lost, with or without an excuse.
pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) -> bool {
    let (mut cases, before) = (Cases::new(), violations.len() + excused.len());
    for ack in analysis.acks.iter().filter(|ack| is_lost(analysis, promises, ack)) {
        if let Some(one) = analysis.excuse_naming(Property::LostWrite, &analysis.record_of(ack)) {
            excused.push(one);
            continue;
        }
        let bound = analysis.bound(ack.partition);
        cases.add_of_producer(analysis, Property::LostWrite, (ack.partition, ack.producer), [ack.offset; 2], || {
            let (absent, cause) = analysis.loss(ack);
            let gone = absent.unwrap_or_else(|| match promises.auditor {
                Some(_) => "not in the log at the end".to_owned(),
                None => format!("never polled though offset {bound} was"),
            });
            lost_write(analysis.names, analysis.history.partition(ack.partition), (ack.offset, ack.at), &gone, cause)
        });
    }
    for ack in analysis.without_offset.iter().filter(|ack| is_lost(analysis, promises, ack)) {
        cases.add(Property::LostWrite, ack.partition, || {
            let (called, shown, at) =
                (analysis.called(ack.partition), analysis.shown(ack.value), analysis.names.seconds(ack.at));
            let detail = format!(
                "{called} lacks {shown} at the end, which was reported as delivered at {at} s without an offset"
            );
            analysis.violation(Property::LostWrite, ack.partition, ack.at, detail)
        });
    }
    cases.into(violations);
    if analysis.is_strict() {
        check_sends_without_acks(analysis, promises, violations);
    }
    violations.len() + excused.len() > before
}

/// A record that a producer with `acks=0` has reported as sent.
pub(super) struct SentWithoutAcks {
    pub(super) producer: NodeId,
    pub(super) partition: PartitionRef,
    /// `None` if the history lacks its send.
    value: Option<ValueRef>,
    at: Time,
}

impl SentWithoutAcks {
    /// Whether the auditor has not found the record, in a log from which nothing was deleted. False without an auditor.
    pub(super) fn is_lost(&self, analysis: &Analysis, promises: &Promises) -> bool {
        let (Some(audited), Some(value)) = (&analysis.audited, self.value) else { return false };
        !audited.contains(self.partition, value) && is_whole(analysis, promises, self.partition)
    }
}

/// All records that producers with `acks=0` have reported as sent.
pub(super) fn sent_without_acks(analysis: &Analysis) -> Vec<SentWithoutAcks> {
    let (history, mut values, mut all) = (analysis.history, ById::default(), Vec::new());
    if !history.whole.has_sends_without_acks() {
        return all;
    }
    for op in history.ops() {
        match op.kind {
            OpKind::Send { id, value, .. } => _ = values.insert((op.node, id), value),
            OpKind::Acknowledged { id, partition, offset: ..0 }
                if !history.whole.waiting_producers.contains(&op.node) =>
            {
                let value = values.get(&(op.node, id)).copied();
                all.push(SentWithoutAcks { producer: op.node, partition, value, at: op.at });
            }
            _ => {}
        }
    }
    all
}

/// Adds a violation for each partition that lacks records which were sent with `acks=0`. The final reads
/// cover only the scenario's own topics, which are those in `promises.kept`.
fn check_sends_without_acks(analysis: &Analysis, promises: &Promises, violations: &mut Vec<Violation>) {
    let mut lost = BTreeMap::<PartitionRef, Vec<Time>>::new();
    for send in sent_without_acks(analysis) {
        let is_audited = promises.kept.contains_key(&analysis.history.partition(send.partition).topic);
        if is_audited && promises.covers(send.at) && send.is_lost(analysis, promises) {
            lost.entry(send.partition).or_default().push(send.at);
        }
    }
    for (partition, times) in lost {
        let (called, first) = (analysis.called(partition), analysis.names.seconds(times[0]));
        let records = crate::groups::records(times.len() as u64);
        let detail = format!("{called} lacks {records} with acks=0 at the end, the first one sent at {first} s");
        // Cases are counted by their subjects, and these records have no offsets to tell them apart.
        let case = Subject { excuse: Some(Excuse::UnreplicatedWrite), ..Subject::default() };
        let violation = analysis.violation(Property::LostWrite, partition, times[0], detail);
        violations.push(Violation { subjects: vec![case; times.len()], ..violation });
    }
}

/// Whether an acknowledged record is missing, although nothing has deleted it.
pub(super) fn is_lost(analysis: &Analysis, promises: &Promises, ack: &Ack) -> bool {
    let is_missing = match &analysis.audited {
        Some(audited) if analysis.identifies(ack.value) && promises.covers(ack.at) => {
            !audited.contains(ack.partition, ack.value)
        }
        _ => (0..=analysis.bound(ack.partition)).contains(&ack.offset) && !ack.is_read,
    };
    if ack.offset < 0 {
        return is_missing && is_whole(analysis, promises, ack.partition);
    }
    is_missing && !analysis.is_record_deleted(ack)
}

/// Without an offset, a loss shows only in a log from which nothing was deleted.
pub(super) fn is_whole(analysis: &Analysis, promises: &Promises, partition: PartitionRef) -> bool {
    !analysis.is_below_start(partition, 0)
        && !promises.compacted.contains_key(&analysis.history.partition(partition).topic)
}

/// `gone` says how it is known that the record is lost.
fn lost_write(
    names: &Names,
    id: TopicIdPartition,
    (offset, at): (i64, Time),
    gone: &str,
    cause: Vec<CauseStep>,
) -> Violation {
    let detail = format!("{} offset {offset}, acknowledged at {} s, {gone}", names.of_partition(id), names.seconds(at));
    Violation {
        property: Property::LostWrite,
        partition: Some(id),
        at,
        node: None,
        detail,
        cause,
        subjects: Vec::new(),
    }
}

/// Where nobody reads everything at the end, the last leader's log takes the place of the final polls.
///
/// The acknowledged records of each leader epoch. A log loses its end first, so the last one decides whether any is lost.
#[derive(Clone, Debug, Default)]
pub struct Acknowledgements(BTreeMap<(TopicIdPartition, i32), OfEpoch>);

#[derive(Clone, Debug, Default)]
struct OfEpoch {
    /// The last offset, with its time.
    last: (i64, Time),
    /// The end of each run of offsets, by its first.
    runs: BTreeMap<i64, i64>,
}

impl Acknowledgements {
    /// Notes that `leader` has acknowledged the record at `offset`, with any `acks`.
    pub fn note(&mut self, at: Time, leader: NodeId, id: TopicIdPartition, offset: i64, truth: &Truth) {
        if let Some(batch) = truth.partition(id).and_then(|partition| partition.replica(leader)?.log.batch_at(offset)) {
            let OfEpoch { last, runs } = self.0.entry((id, batch.mark.epoch)).or_default();
            *last = (offset, at).max(*last);
            match runs.range_mut(..=batch.mark.base).next_back().filter(|(_, end)| **end >= batch.mark.base) {
                Some((_, end)) => *end = (*end).max(offset + 1),
                None => _ = runs.insert(batch.mark.base, offset + 1),
            }
        }
    }

    /// Each leader epoch whose last acknowledged record the newest leader lacks, with its violation. Deleted records do not count.
    pub fn lost_by_epoch(&self, truth: &Truth) -> Vec<(i32, Violation)> {
        let lost = self.0.iter().filter_map(|(&(id, epoch), &OfEpoch { last: (offset, at), ref runs })| {
            let partition = truth.partition(id).filter(|partition| !partition.removed)?;
            let newest = partition
                .leaderships
                .iter()
                .filter(|leadership| leadership.epoch > epoch)
                .max_by_key(|leadership| leadership.epoch)?;
            let there = partition.replica(newest.node).and_then(|replica| replica.log.batch_at(offset));
            (newest.end <= offset || there.is_some_and(|batch| batch.mark.epoch != epoch)).then(|| {
                let cause = truth.loss(id, offset, at).map(|loss| loss.cause).unwrap_or_default();
                let kept = partition
                    .leaderships
                    .iter()
                    .filter(|leadership| leadership.epoch > epoch)
                    .fold(offset, |kept, leadership| kept.min(leadership.end));
                let gone = runs.iter().flat_map(|(first, end)| kept.max(*first)..*end);
                let subjects = gone.map(|offset| crate::Subject::between(id, offset, offset)).collect();
                let lost = lost_write(truth.names(), id, (offset, at), &format!("absent after epoch {epoch}"), cause);
                (epoch, Violation { subjects, ..lost })
            })
        });
        lost.collect()
    }
}
