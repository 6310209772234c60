//! send-order: a partition holds the records of one producer in another order than that of sending, or the records of one
//! key are in two partitions.
//!
//! Only producers that are idempotent, or have one request in flight, have this promise. The auditor's polls tell the
//! order: it reads what is in the log at the end. The values of a producer in a partition must be a subsequence of what it
//! sent, so values may repeat. A value that two producers sent tells nothing, and a producer that restarts counts as
//! another one, since it has another producer id. Without idempotence a record may be in the log again behind later ones;
//! then only the first place of a value counts, and nothing where compaction or deletion may have removed that one. A batch that a
//! leader took again, because its log begins above the first one, does not count either, nor does a record that a producer
//! without idempotence has given up: its request may still be on its way.

use tribunal_contract::{NodeId, SortedMap, SortedSet, StableSort, Time};
use tribunal_protocol::Uuid;

use super::analysis::Analysis;
use super::cases::Cases;
use super::{Op, OpKind, PartitionRef, Promises, ValueRef};
use crate::excuses::Origin;
use crate::{Case, Excused, Property, RunEvent, Violation};

/// A producer and its incarnation.
type Source = (NodeId, u32);

/// Who has sent a value.
#[derive(Clone)]
enum Sent {
    Never,
    /// The sender, and the number of its send. Most values are sent once, and need no list.
    Once(Source, u64),
    Again(Source, Vec<u64>),
    BySeveral,
}

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let Some(auditor) = promises.auditor else { return };
    let (polled, at) = final_log(analysis, auditor);
    let sent = sent(analysis);
    let failed = |op: &Op| if let OpKind::Failed { id, .. } = op.kind { Some((op.node, id)) } else { None };
    let given_up: SortedSet<(NodeId, u64)> = analysis.history.ops().iter().filter_map(failed).collect();
    let mut cases = Cases::new();
    let mut next: SortedMap<(PartitionRef, Source), (u64, i64, ValueRef)> = SortedMap::new();
    let mut oldest: SortedMap<(PartitionRef, Source), u64> = SortedMap::new();
    let mut seen: SortedSet<(PartitionRef, ValueRef)> = SortedSet::new();
    let mut keys: SortedMap<(Uuid, ValueRef, Source), (PartitionRef, i64)> = SortedMap::new();
    for (partition, offset, value, key) in polled {
        let (source, ids) = match &sent[analysis.history.values().place(value)] {
            Sent::Once(source, id) => (source, std::slice::from_ref(id)),
            Sent::Again(source, ids) => (source, &ids[..]),
            Sent::Never | Sent::BySeveral => continue,
        };
        let producer = source.0;
        let topic = analysis.history.partition(partition).topic;
        if promises.keyed.contains(&producer)
            && key != ValueRef::NULL
            && !may_have_moved(analysis, (partition, offset, value))
        {
            let (first, there) = *keys.entry((topic, key, *source)).or_insert((partition, offset));
            if first != partition {
                cases.add(analysis, Property::SendOrder, partition, || {
                    let (called, other, key) =
                        (analysis.called(partition), analysis.called(first), analysis.shown(key));
                    let who = analysis.names.of_node(producer);
                    let detail = format!(
                        "records of {who} with key {key} are in {other} (offset {there}) and {called} (offset {offset})"
                    );
                    analysis.violation(Property::SendOrder, partition, at, detail)
                });
            }
        }
        let idempotent = promises.idempotent.contains(&producer);
        if idempotent && analysis.was_taken_again(partition, offset)
            || analysis.history.unordered_producers.contains(&producer)
        {
            continue;
        }
        let is_compacted = promises.compacted.contains_key(&analysis.history.partition(partition).topic);
        let mut is_first = || {
            ids.len() == 1
                && !is_compacted
                && !given_up.contains(&(producer, ids[0]))
                && seen.insert((partition, value))
        };
        if !(idempotent || promises.ordered.contains(&producer) && is_first()) {
            continue;
        }
        // What was sent before the producer's first record that is left may have had its first place below the log start.
        let oldest = *oldest.entry((partition, *source)).or_insert(ids[0]);
        if !idempotent && ids[0] < oldest && analysis.is_below_start(partition, 0) {
            continue;
        }
        let newest = next.entry((partition, *source)).or_insert((0, offset, value));
        if let Some(id) = ids.get(ids.partition_point(|id| *id < newest.0)) {
            *newest = (id + 1, offset, value);
        } else if let Some(one) = excuse(analysis, *source, partition, [(offset, value), (newest.1, newest.2)]) {
            excused.push(one);
        } else {
            cases.add_of_producer(analysis, Property::SendOrder, (partition, producer), [newest.1, offset], || {
                let (called, producer) = (analysis.called(partition), analysis.names.of_node(producer));
                let (shown, before) = (analysis.shown(value), analysis.shown(newest.2));
                let detail = format!(
                    "{called} holds {shown} of {producer} at offset {offset}, behind {before} at offset {}, which it sent later",
                    newest.1
                );
                let cause = [newest.1, offset].into_iter().filter_map(|offset| analysis.commit_of(partition, offset));
                let violation = analysis.violation(Property::SendOrder, partition, at, detail);
                Violation { cause: cause.collect(), ..violation }
            });
        }
    }
    cases.into(violations);
}

/// The partition, offset, value and key of each record that the auditor has polled, and the time of its last poll.
fn final_log(analysis: &Analysis, auditor: NodeId) -> (Vec<(PartitionRef, i64, ValueRef, ValueRef)>, Time) {
    let (mut polled, mut at) = (Vec::new(), Time(0));
    for op in analysis.history.ops().iter().filter(|op| op.node == auditor) {
        if let OpKind::Polled { partition, offset, key, value, .. } = op.kind {
            polled.push((partition, offset, value, key));
            at = op.at;
        }
    }
    polled.stable_sort();
    (polled, at)
}

/// Keys move when a topic gets more partitions, but not those of the records that were written before.
fn may_have_moved(analysis: &Analysis, (partition, offset, value): (PartitionRef, i64, ValueRef)) -> bool {
    let event = RunEvent::AddedPartitions(analysis.history.partition(partition).topic);
    let added = analysis.events.and_then(|events| events.events.get(&event));
    added.is_some_and(|added| analysis.ack_of(partition, offset, value).is_none_or(|ack| added.first <= ack.at))
}

/// The excuse for a pair of records, of which the first is behind the second although it was sent earlier.
fn excuse(analysis: &Analysis, source: Source, partition: PartitionRef, pair: [(i64, ValueRef); 2]) -> Option<Excused> {
    let [late, early] = pair.map(|(offset, value)| analysis.record_at(partition, offset, value));
    let in_new_topic = || {
        let Origin::Seen { sent, .. } = late.origin else { return None };
        let case = Case::FirstRecordsOf(late.partition.topic);
        let excuse = analysis.events?.excuse_for(Property::SendOrder, case, Time(0)..=Time(u64::MAX))?;
        let own = analysis.acks.iter().filter(|ack| (ack.partition, ack.producer) == (partition, source.0));
        let first = own.filter(|ack| ack.incarnation >= source.1).map(|ack| ack.at).min();
        first.is_none_or(|first| sent <= first).then_some(excuse)
    };
    [late, early].iter().find_map(|record| analysis.excuse_naming(Property::SendOrder, record)).or_else(in_new_topic)
}

/// The records whose first copy is behind one that their producer has sent later, whatever it was promised.
pub(super) fn count_overtaken(analysis: &Analysis, promises: &Promises, prober: NodeId) -> u64 {
    let log = match promises.auditor {
        Some(auditor) => Vec::from_iter(final_log(analysis, auditor).0.into_iter().map(|one| (one.0, one.1, one.2))),
        None => {
            // Without the final reads, nothing tells which of two records at one offset is left. After a loss, new records can also
            // lie between the lost ones, at the offsets of their transaction markers.
            let twice = analysis.known.windows(2).filter(|pair| (pair[0].0, pair[0].1) == (pair[1].0, pair[1].1));
            let lost = analysis.acks.iter().filter(|ack| analysis.is_lacked_by_later_leader(ack));
            let unclear = SortedSet::from_iter(twice.map(|pair| pair[0].0).chain(lost.map(|ack| ack.partition)));
            Vec::from_iter(analysis.known.iter().copied().filter(|one| !unclear.contains(&one.0)))
        }
    };
    let (mut sent, mut newest, mut overtaken) = (sent(analysis), SortedMap::new(), 0);
    for (partition, _, value) in log {
        let known = std::mem::replace(&mut sent[analysis.history.values().place(value)], Sent::Never);
        let Sent::Once(source, id) = known else { continue };
        let newest = newest.entry((partition, source)).or_insert(id);
        let is_first_copy = || {
            let first = analysis.places.partition_point(|one| (one.0, one.1) < (partition, value));
            !analysis.is_deleted(partition, analysis.places[first].2)
        };
        overtaken += u64::from(id < *newest && source.0 != prober && is_first_copy());
        *newest = id.max(*newest);
    }
    overtaken
}

/// The senders by the place of each value. The null value has none.
fn sent(analysis: &Analysis) -> Vec<Sent> {
    let values = analysis.history.values();
    let mut sent = vec![Sent::Never; values.len() + 1];
    let mut lives: SortedMap<NodeId, (u64, usize, u32)> = SortedMap::new();
    for (index, op) in analysis.history.ops().iter().enumerate() {
        let OpKind::Send { id, value, .. } = op.kind else { continue };
        let (last, next, incarnation) = lives.entry(op.node).or_insert((id, index, 0));
        let has_stopped = analysis.history.stops.range((op.node, *next)..=(op.node, index)).next().is_some();
        *incarnation += u32::from(id < *last || has_stopped);
        (*last, *next) = (id, index + 1);
        let source = (op.node, *incarnation);
        let known = &mut sent[values.place(value)];
        match known {
            Sent::Never => *known = Sent::Once(source, id),
            Sent::Once(sender, first) if *sender == source => *known = Sent::Again(source, vec![*first, id]),
            Sent::Again(sender, ids) if *sender == source => ids.push(id),
            _ => *known = Sent::BySeveral,
        }
    }
    sent[values.place(ValueRef::NULL)] = Sent::Never;
    sent
}
