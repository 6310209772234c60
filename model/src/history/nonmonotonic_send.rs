//! nonmonotonic-send, outside of transactions: the offsets that a producer is told go back or repeat.
//!
//! Judged for producers whose order is promised: with acks=all, and idempotent or with one request in flight.
//! Two records of
//! one transaction make an int-nonmonotonic-send. The acknowledgements of transactions, in their order, are judged in
//! `transactions/sends.rs`.
//!
//! The leader of a topic that was recreated knows no producer, and accepts any first sequence number from it (KIP-360).
//! Records that were sent before it acknowledged the first one are therefore in any order, and only later ones are judged.
//! As for `duplicate` and `send-order`, a batch does not count if a leader took it again because its log begins above the first one.

use tribunal_contract::{NodeId, SortedMap, Time};

use super::analysis::Analysis;
use super::cases::Cases;
use super::records::Ack;
use super::{PartitionRef, Promises};
use crate::excuses::history::Append;
use crate::{Case, Excused, Property, Violation};

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let known = known(analysis, promises);
    let excuse_of = |ack: &Ack| {
        let known = known.get(&source(ack));
        let append = Append {
            offset: ack.offset,
            is_taken_again: analysis.was_taken_again(ack.partition, ack.offset),
            is_in_new_topic: known.is_some(),
            sent_and_known: known.map(|known| (ack.sent, *known)),
        };
        append
            .excuse(Property::NonmonotonicSend, || analysis.called(ack.partition))
            .or_else(|| analysis.excuse_gone(Property::NonmonotonicSend, ack))
    };
    let goes_back =
        |before: &Ack, ack: &Ack| before.offset >= ack.offset && source(before) == source(ack) && before.id != ack.id;
    let is_ordered = |ack: &&Ack| promises.ordered.contains(&ack.producer);
    let mut acks: Vec<&Ack> = analysis.acks.iter().filter(is_ordered).collect();
    acks.sort_by_key(|ack| (ack.partition, ack.producer, ack.incarnation, ack.id));
    let mut anomalies = acks.windows(2).filter(|pair| goes_back(pair[0], pair[1])).peekable();
    if anomalies.peek().is_none() {
        return;
    }
    excused.extend(anomalies.filter_map(|pair| excuse_of(pair[0]).or_else(|| excuse_of(pair[1]))));
    acks.retain(|ack| excuse_of(ack).is_none());
    let mut cases = Cases::new();
    for pair in acks.windows(2).filter(|pair| goes_back(pair[0], pair[1])) {
        let (before, ack) = (pair[0], pair[1]);
        let property = match ack.transaction.is_some() && ack.transaction == before.transaction {
            true => Property::IntNonmonotonicSend,
            false => Property::NonmonotonicSend,
        };
        let (case, at) =
            (Case::Records(analysis.history.partition(ack.partition), before.offset), ack.at.max(before.at));
        let is_lost = |_: &Excused| analysis.was_replaced(ack.partition, before.offset, before.sent, at);
        if let Some(one) = analysis.excuse(property, case, at).filter(is_lost) {
            excused.push(one);
            continue;
        }
        cases.add_of(analysis, property, ack.partition, [ack.offset, before.offset], || {
            let detail = format!(
                "{}: {} sends {} and then {}, which are acknowledged at offsets {} and {}",
                analysis.called(ack.partition),
                analysis.names.of_node(ack.producer),
                analysis.shown(before.value),
                analysis.shown(ack.value),
                before.offset,
                ack.offset
            );
            let violation = analysis.violation(property, ack.partition, ack.at, detail);
            Violation { node: Some(ack.producer), ..violation }
        });
    }
    cases.into(violations);
}

/// A partition, a producer and its incarnation.
pub(super) type Source = (PartitionRef, NodeId, u32);

pub(super) fn source(ack: &Ack) -> Source {
    (ack.partition, ack.producer, ack.incarnation)
}

/// The time of the first acknowledgement from each partition of the topics that were recreated.
pub(super) fn known(analysis: &Analysis, promises: &Promises) -> SortedMap<Source, Time> {
    let mut known = SortedMap::new();
    if promises.renewed.is_empty() {
        return known;
    }
    for ack in &analysis.acks {
        if promises.renewed.contains(&analysis.history.partition(ack.partition).topic) {
            let first = known.entry(source(ack)).or_insert(ack.at);
            *first = ack.at.min(*first);
        }
    }
    known
}
