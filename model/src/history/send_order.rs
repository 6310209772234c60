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

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedSet, Time};
use tribunal_protocol::Uuid;

use super::analysis::{ALL_OFFSETS, Analysis};
use super::cases::Cases;
use super::records::FinalRead;
use super::value_set::ValueSet;
use super::{Op, OpKind, PackedValue, PartitionRef, Promises, ValueRef};
use crate::excuses::Origin;
use crate::{Case, Excused, Property, RunEvent, Violation};
use tribunal_contract::Lookup;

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

impl Sent {
    /// The only sender of the value, and the ids of its sends.
    fn sender(&self) -> Option<(Source, &[u64])> {
        match self {
            Sent::Once(source, id) => Some((*source, std::slice::from_ref(id))),
            Sent::Again(source, ids) => Some((*source, ids)),
            Sent::Never | Sent::BySeveral => None,
        }
    }
}

/// Where each key of each producer was first found in a topic. It is kept from one part of a history to the next.
#[derive(Default)]
pub(super) struct KeyPlaces(IndexedMap<(Uuid, Source), Lookup<PackedValue, KeyPlace>>);

#[derive(Clone, Copy)]
struct KeyPlace {
    partition: i32,
    offset: i64,
}

/// How far the records of one producer in one partition have come.
struct Progress {
    /// The id of the first record.
    oldest_id: u64,
    /// The lowest id that may follow.
    next_id: u64,
    /// The last record that was in order.
    newest: FinalRead,
}

/// Follows the final reads in the order of their offsets.
struct Order<'a> {
    analysis: &'a Analysis<'a>,
    promises: &'a Promises,
    /// The time of the auditor's last poll.
    at: Time,
    /// The sends that have failed, by producer and id.
    given_up: SortedSet<(NodeId, u64)>,
    /// The values of producers without idempotence whose first place has passed.
    seen: ValueSet<'a>,
    progress: IndexedMap<(PartitionRef, Source), Progress>,
    cases: Cases,
}

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    key_places: &mut KeyPlaces,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let Some(auditor) = promises.auditor else { return };
    let sent = sent(analysis);
    let failed = |op: &Op| if let OpKind::Failed { id, .. } = op.kind { Some((op.node, id)) } else { None };
    let mut order = Order {
        analysis,
        promises,
        at: analysis.history.whole.clients.last_poll(auditor),
        given_up: analysis.history.ops().iter().filter_map(failed).collect(),
        seen: ValueSet::new(analysis.history.values()),
        progress: IndexedMap::new(),
        cases: Cases::new(),
    };
    for read in &analysis.final_reads {
        let Some((source, ids)) = sent[analysis.history.values().place(read.value)].sender() else { continue };
        if read.key != ValueRef::NULL && promises.keyed.contains(&source.0) {
            order.check_key(read, source, key_places);
        }
        if order.is_promised(read, source.0, ids) {
            order.check_order(read, source, ids, excused);
        }
    }
    order.cases.into(violations);
}

impl Order<'_> {
    /// Adds a case if the producer's first record with this key is in another partition.
    fn check_key(&mut self, read: &FinalRead, source: Source, key_places: &mut KeyPlaces) {
        let analysis = self.analysis;
        let FinalRead { partition, offset, value, key } = *read;
        if may_have_moved(analysis, (partition, offset, value)) {
            return;
        }
        let id = analysis.history.partition(partition);
        let places = key_places.0.entry((id.topic, source)).or_default();
        let here = KeyPlace { partition: id.partition, offset };
        let first = *places.entry(analysis.history.values().packed(key)).or_insert(here);
        if first.partition == here.partition {
            return;
        }
        self.cases.add(Property::SendOrder, partition, || {
            let other = analysis.names.of_partition(TopicIdPartition { partition: first.partition, ..id });
            let detail = format!(
                "records of {} with key {} are in {other} (offset {}) and {} (offset {offset})",
                analysis.names.of_node(source.0),
                analysis.shown(key),
                first.offset,
                analysis.called(partition)
            );
            analysis.violation(Property::SendOrder, partition, self.at, detail)
        });
    }

    /// Whether this copy of a record must be in the order of its producer's sends. `ids` are those of the sends of its value.
    fn is_promised(&mut self, read: &FinalRead, producer: NodeId, ids: &[u64]) -> bool {
        let history = self.analysis.history;
        if history.whole.unordered_producers.contains(&producer) {
            return false;
        }
        if self.promises.idempotent.contains(&producer) {
            return !self.analysis.was_taken_again(read.partition, read.offset);
        }
        let [id] = *ids else { return false };
        let is_compacted = self.promises.compacted.contains_key(&history.partition(read.partition).topic);
        if !self.promises.ordered.contains(&producer) || is_compacted || self.given_up.contains(&(producer, id)) {
            return false;
        }
        // Only the first place of the value counts.
        self.seen.insert(read.partition, read.value)
    }

    /// Adds a case or an excuse if every send of the record's value precedes that of the producer's record before it in the log.
    fn check_order(&mut self, read: &FinalRead, source: Source, ids: &[u64], excused: &mut Vec<Excused>) {
        let analysis = self.analysis;
        let first = Progress { oldest_id: ids[0], next_id: 0, newest: *read };
        let progress = self.progress.entry((read.partition, source)).or_insert(first);
        // What was sent before the producer's first record that is left may have had its first place below the log start.
        // A window does not know that record, and leaves the decision to the whole partition.
        let may_be_second_copy = ids[0] < progress.oldest_id
            && !self.promises.idempotent.contains(&source.0)
            && analysis.is_below_start(read.partition, 0);
        if may_be_second_copy && !analysis.history.is_window {
            return;
        }
        if let Some(id) = ids.get(ids.partition_point(|id| *id < progress.next_id)) {
            progress.next_id = id + 1;
            progress.newest = *read;
            return;
        }
        let newest = progress.newest;
        match excuse(analysis, source, read.partition, [(read.offset, read.value), (newest.offset, newest.value)]) {
            Some(one) => excused.push(one),
            None => self.add_overtaken(read, &newest, source.0),
        }
    }

    /// Adds the case that `late` is behind `early` in the log, although it was sent first.
    fn add_overtaken(&mut self, late: &FinalRead, early: &FinalRead, producer: NodeId) {
        let analysis = self.analysis;
        let partition = late.partition;
        let offsets = [early.offset, late.offset];
        self.cases.add_of_producer(analysis, Property::SendOrder, (partition, producer), offsets, || {
            let detail = format!(
                "{} holds {} of {} at offset {}, behind {} at offset {}, which it sent later",
                analysis.called(partition),
                analysis.shown(late.value),
                analysis.names.of_node(producer),
                late.offset,
                analysis.shown(early.value),
                early.offset
            );
            let cause = offsets.into_iter().filter_map(|offset| analysis.commit_of(partition, offset)).collect();
            Violation { cause, ..analysis.violation(Property::SendOrder, partition, self.at, detail) }
        });
    }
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
        let own = analysis.acks_in(partition, ALL_OFFSETS).iter().filter(|ack| ack.producer == source.0);
        let first = own.filter(|ack| ack.incarnation >= source.1).map(|ack| ack.at).min();
        first.is_none_or(|first| sent <= first).then_some(excuse)
    };
    [late, early].iter().find_map(|record| analysis.excuse_naming(Property::SendOrder, record)).or_else(in_new_topic)
}

/// The partition of each record whose first copy is behind one that their producer has sent later, whatever it was promised.
pub(super) fn overtaken(analysis: &Analysis, promises: &Promises, prober: NodeId) -> Vec<PartitionRef> {
    let log = match promises.auditor {
        Some(_) => Vec::from_iter(analysis.final_reads.iter().map(|read| (read.partition, read.offset, read.value))),
        None => {
            // Without the final reads, nothing tells which of two records at one offset is left. After a loss, new records can also
            // lie between the lost ones, at the offsets of their transaction markers.
            let twice = analysis.known.windows(2).filter(|pair| (pair[0].0, pair[0].1) == (pair[1].0, pair[1].1));
            let lost = analysis.acks.iter().filter(|ack| analysis.is_lacked_by_later_leader(ack));
            let unclear = SortedSet::from_iter(twice.map(|pair| pair[0].0).chain(lost.map(|ack| ack.partition)));
            Vec::from_iter(analysis.known.iter().copied().filter(|one| !unclear.contains(&one.0)))
        }
    };
    let (mut sent, mut newest, mut overtaken) = (sent(analysis), IndexedMap::new(), Vec::new());
    for (partition, _, value) in log {
        let known = std::mem::replace(&mut sent[analysis.history.values().place(value)], Sent::Never);
        let Sent::Once(source, id) = known else { continue };
        let newest = newest.entry((partition, source)).or_insert(id);
        let is_first_copy = || {
            let first = analysis.places.partition_point(|one| (one.0, one.1) < (partition, value));
            !analysis.is_deleted(partition, analysis.places[first].2)
        };
        if id < *newest && source.0 != prober && is_first_copy() {
            overtaken.push(partition);
        }
        *newest = id.max(*newest);
    }
    overtaken
}

/// The senders by the place of each value. The null value has none.
fn sent(analysis: &Analysis) -> Vec<Sent> {
    let values = analysis.history.values();
    let mut sent = vec![Sent::Never; values.len() + 1];
    for (number, op) in analysis.history.numbered_ops() {
        let OpKind::Send { id, value, .. } = op.kind else { continue };
        let source = (op.node, analysis.history.whole.clients.restarts(op.node, number));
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
