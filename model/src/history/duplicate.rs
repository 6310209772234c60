//! duplicate: one value is at two offsets of a partition.
//!
//! Only idempotent producers have this promise. A retry of any other producer may write a record twice; such duplicates
//! are counted, not reported. A value that was sent n times may be at n offsets. One that a leader took again, because
//! retention had deleted the first one and this leader never had it, breaks no promise either. Nor does one that was sent before
//! its producer got the first acknowledgement from a topic that was recreated: the new leader knows no sequence numbers.

use super::analysis::Analysis;
use super::cases::Cases;
use super::nonmonotonic_send::{known, source};
use super::{Promises, ValueRef};
use crate::excuses::history::Append;
use crate::{Excused, Property, Violation};

/// Returns the number of duplicates that break no promise, because their producers are not idempotent.
pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) -> u64 {
    let mut cases = Cases::new();
    let mut counted = 0;
    let known = known(analysis, promises);
    for same in analysis.places.chunk_by(|a, b| (a.0, a.1) == (b.0, b.1)) {
        let (partition, value, _) = same[0];
        let Some(sends) = analysis.sends(value) else { continue };
        if value == ValueRef::NULL || same.len() <= sends.count as usize {
            continue;
        }
        if !promises.idempotent.contains(&sends.producer) {
            counted += 1;
            continue;
        }
        let copy = |offset| analysis.record_at(partition, offset, value);
        let is_older = analysis.excuses.is_some_and(|all| all.precede_elections(same.iter().map(|one| copy(one.2))));
        let excuse = |offset| analysis.excuse_naming(Property::Duplicate, &copy(offset)).filter(|_| !is_older);
        let left = Vec::from_iter(same.iter().map(|one| one.2).filter(|offset| excuse(*offset).is_none()));
        if left.len() <= sends.count as usize {
            excused.extend(same.iter().find_map(|one| excuse(one.2)));
            continue;
        }
        let (first, again) = (left[0], left[left.len() - 1]);
        let offsets = same.iter().map(|(.., offset)| *offset);
        let acks = offsets
            .clone()
            .flat_map(|offset| analysis.acks_in(partition, offset..offset + 1))
            .filter(|ack| ack.value == value);
        let times = acks.filter_map(|ack| Some((ack.sent, *known.get(&source(ack))?)));
        let append = Append {
            offset: again,
            is_taken_again: analysis.was_taken_again(partition, again),
            is_in_new_topic: promises.renewed.contains(&analysis.history.partition(partition).topic),
            sent_and_known: times.max_by_key(|(sent, known)| sent.since(*known)),
        };
        if let Some(one) = append.excuse(Property::Duplicate, || analysis.called(partition)) {
            excused.push(one);
            continue;
        }
        cases.add_of_producer(analysis, Property::Duplicate, (partition, sends.producer), [first, again], || {
            let reads = offsets.filter_map(|offset| analysis.read_of(partition, offset, value));
            let at = reads.map(|read| read.at).max().unwrap_or_default();
            let (called, shown) = (analysis.called(partition), analysis.shown(value));
            let detail = format!("{called} holds {shown} of an idempotent producer at offsets {first} and {again}");
            let cause = [first, again].into_iter().filter_map(|offset| analysis.commit_of(partition, offset)).collect();
            Violation { cause, ..analysis.violation(Property::Duplicate, partition, at, detail) }
        });
    }
    cases.into(violations);
    counted
}
