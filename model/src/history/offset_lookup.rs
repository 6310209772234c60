//! offset-lookup: a consumer begins at another offset than the one that it asked for (KIP-79, KIP-207, KIP-734).
//!
//! | it begins | it must not |
//! |---|---|
//! | at the earliest offset | leave out a record that is in the log |
//! | at the latest | begin beyond what is committed, or below what was committed before it asked |
//! | at a time | leave out a record of that time or later, or begin at an earlier one |
//! | at the greatest timestamp | begin at an older record than one that was committed before it asked |
//! | at one of these three, and reads committed records | begin behind a record of a transaction that is still open |
//! | again, after an unclean election has truncated the log | go back below the point at which the logs diverge (KIP-320) |
//!
//! A leader that was replaced and does not know it yet answers from an older log. So only what every node knew that took
//! itself for the leader counts as committed before.

use std::cell::LazyCell;
use std::ops::Range;

use tribunal_contract::{SortedSet, Time};

use super::analysis::Analysis;
use super::cases::Cases;
use super::records::ByPartition;
use super::{Op, OpKind, PartitionRef, Promises};
use crate::excuses::history::excuse_first_position;
use crate::{Case, Excused, Property, Violation};
use tribunal_contract::Lookup;

/// The position at which a consumer without committed offsets begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begin {
    /// The log start.
    Earliest,
    /// The end of what is committed.
    Latest,
    /// The record with the greatest timestamp, or the end if that record is not committed yet.
    MaxTimestamp,
    /// Any offset up to the last stable one.
    Stable,
    /// The first record with this timestamp or a later one, in milliseconds since the Unix epoch.
    Time(i64),
}

/// A polled record: its partition, offset and timestamp, and whether compaction may remove it as an aborted one.
type Polled = (PartitionRef, i64, i64, bool);

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    if promises.begins.is_empty() {
        return;
    }
    let records = LazyCell::new(|| polled(analysis, promises));
    let last_sends = LazyCell::new(|| last_sends(analysis));
    let mut cases = Cases::new();
    let (mut begun, mut numbers) = (SortedSet::new(), SortedSet::new());
    for Op { at, node, kind } in analysis.history.ops().iter().copied() {
        if let OpKind::Reset { partition, offset, truncated: true } = kind
            && let Some(diverged) = analysis.divergence(partition, at).filter(|diverged| offset < *diverged)
        {
            cases.add(Property::OffsetLookup, partition, || {
                let (called, who) = (analysis.called(partition), analysis.names.of_node(node));
                let detail = format!(
                    "{called}: {who} goes back to {offset} after a truncation, and the logs diverge at {diverged}"
                );
                Violation { node: Some(node), ..analysis.violation(Property::OffsetLookup, partition, at, detail) }
            });
        }
        let OpKind::Assigned { partition, offset } = kind else { continue };
        let Some(&(asked, begin)) = promises.begins.get(&node).filter(|_| begun.insert((node, partition))) else {
            continue;
        };
        let id = analysis.history.partition(partition);
        // A consumer that has read the deleted topic needs no lookup to find the beginning of the new one.
        let starts_over = !numbers.insert((node, id.partition)) && begin == Begin::Earliest;
        let is_renewed = promises.renewed.contains(&id.topic);
        let (Some(start), Some(known), Some(committed)) = (
            analysis.log_start_by(partition, at),
            analysis.known_to_leaders(partition, asked, at),
            analysis.committed_by(partition, at),
        ) else {
            continue;
        };
        // Those that compaction may have removed before the consumer asked do not count.
        let there = |from: i64, to: i64| {
            let place = |offset| records.partition_point(|record| (record.0, record.1) < (partition, offset));
            let found = &records[place(from)..place(to.max(from))];
            let kept = found.iter().filter(move |record| !record.3 && !analysis.is_compacted(partition, record.1, at));
            kept.map(|&(partition, offset, timestamp, _)| (partition, offset, timestamp))
        };
        let first = || there(offset, known.min(offset + 1)).next();
        let wrong = match begin {
            Begin::Earliest => there(start, offset).next().map(|(_, left, _)| format!("leaves out offset {left}")),
            Begin::Latest if offset > committed && !analysis.was_committed_end(partition, offset, at) => {
                Some(format!("{committed} is the end of what is committed"))
            }
            Begin::Latest if offset < known => Some(format!("{known} was committed before it asked")),
            Begin::Latest => None,
            Begin::Stable => first_open(analysis, &last_sends, partition, start..offset, at)
                .map(|open| format!("the transaction of offset {open} is open")),
            Begin::MaxTimestamp => {
                let newest = there(start, known).max_by_key(|&(_, offset, timestamp)| (timestamp, -offset));
                newest.zip(first()).filter(|(newest, first)| first.2 < newest.2).map(|(newest, first)| {
                    format!(
                        "the record there is of time {}, and that at offset {} of time {}",
                        first.2, newest.1, newest.2
                    )
                })
            }
            Begin::Time(time) => {
                // What was committed before it asked is found by its timestamp. If nothing is, the consumer asks for the end,
                // and what was written in between is left out.
                let left = there(start, offset.min(known)).find(|(_, _, timestamp)| *timestamp >= time);
                let early = first().filter(|(_, _, timestamp)| offset > start && *timestamp < time);
                left.map(|(_, left, timestamp)| format!("leaves out offset {left} of time {timestamp}"))
                    .or_else(|| early.map(|(_, _, timestamp)| format!("the record there is of time {timestamp}")))
            }
        };
        let Some(wrong) = wrong else { continue };
        let by_loss = || analysis.excuse(Property::OffsetLookup, Case::Records(id, offset.max(committed)), at);
        if let Some(one) = excuse_first_position(&analysis.called(partition), is_renewed, starts_over).or_else(by_loss)
        {
            excused.push(one);
            continue;
        }
        if begin == Begin::Stable
            && analysis
                .truth
                .is_some_and(|truth| truth.excuses_during(Property::OffsetLookup, Case::StableOffset, at..=at))
        {
            continue;
        }
        cases.add_of(analysis, Property::OffsetLookup, partition, [offset; 2], || {
            let place = match begin {
                Begin::Earliest => "the earliest offset".to_owned(),
                Begin::Latest => "the latest offset".to_owned(),
                Begin::MaxTimestamp => "the greatest timestamp".to_owned(),
                Begin::Stable => "a stable offset".to_owned(),
                Begin::Time(time) => format!("the first offset of time {time}"),
            };
            let (called, who) = (analysis.called(partition), analysis.names.of_node(node));
            let detail = format!("{called}: {who} asks for {place} and begins at {offset}: {wrong}");
            Violation { node: Some(node), ..analysis.violation(Property::OffsetLookup, partition, at, detail) }
        });
    }
    cases.into(violations);
}

/// The first of these offsets whose transaction is still open at `at`: it is committed with a record that is sent later.
fn first_open(
    analysis: &Analysis,
    last_sends: &Lookup<usize, Time>,
    partition: PartitionRef,
    offsets: Range<i64>,
    at: Time,
) -> Option<i64> {
    let is_open = |transaction: usize| last_sends.get(&transaction).is_some_and(|last| *last > at);
    let mut open = analysis.acks_in(partition, offsets).iter().filter(|ack| ack.transaction.is_some_and(is_open));
    open.find(|ack| !analysis.may_be_left_out(partition, ack.offset, ack.value)).map(|ack| ack.offset)
}

/// When each committed transaction has sent its last record.
fn last_sends(analysis: &Analysis) -> Lookup<usize, Time> {
    let mut last_sends = Lookup::default();
    for ack in &analysis.acks {
        if let Some(transaction) = ack.transaction
            && !analysis.may_be_left_out(ack.partition, ack.offset, ack.value)
        {
            let last = last_sends.entry(transaction).or_insert(ack.sent);
            *last = ack.sent.max(*last);
        }
    }
    last_sends
}

/// What clients have polled, in order.
fn polled(analysis: &Analysis, promises: &Promises) -> Vec<Polled> {
    let is_compacted = |partition| promises.compacted.contains_key(&analysis.history.partition(partition).topic);
    let mut records = ByPartition::new(analysis.history);
    for op in analysis.history.ops() {
        if let OpKind::Polled { partition, offset, timestamp, value, .. } = op.kind {
            let may_be_removed = analysis.may_be_left_out(partition, offset, value) && is_compacted(partition);
            records.push(partition, (partition, offset, timestamp, may_be_removed));
        }
    }
    let mut records = records.sorted();
    records.dedup();
    records
}
