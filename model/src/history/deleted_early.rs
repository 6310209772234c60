//! retained-as-set, as the history sees it: an acknowledged record was deleted before it had the age of `retention.ms`,
//! and neither its partition's size nor an administrator explains it.

use tribunal_contract::Span;

use super::Promises;
use super::analysis::Analysis;
use super::cases::Cases;
use crate::{Case, CauseStep, Excused, Kept, Property, Violation};

pub(super) fn check(
    analysis: &Analysis,
    promises: &Promises,
    violations: &mut Vec<Violation>,
    excused: &mut Vec<Excused>,
) {
    let mut cases = Cases::new();
    for ack in &analysis.acks {
        let id = analysis.history.partition(ack.partition);
        let Some((at, node, start)) = analysis.deletion_of(ack.partition, ack.offset) else { continue };
        let Some(Kept { age: Some(age), bytes, .. }) = analysis.history.whole.kept_at(promises, id.topic, at) else {
            continue;
        };
        if bytes.is_some() && !promises.by_age.contains(&(id, at)) {
            continue;
        }
        let lived = at.since(ack.sent);
        // The record in its place may be older, because a producer has sent it again.
        if lived >= age || analysis.was_replaced(ack.partition, ack.offset, ack.sent, at) {
            continue;
        }
        // A segment is as old as the newest record that compaction has left in it.
        if analysis.is_compacted(ack.partition, ack.offset, at) {
            continue;
        }
        // After a loss, the record may have got an offset that an earlier leader or its follower has deleted.
        let is_of_another_log = |_: &Excused| at < ack.at || analysis.leader_at(ack.partition, at) != Some(node);
        let reused = analysis.excuse(Property::RetainedAsSet, Case::ReusedOffset(id, ack.offset), at.max(ack.at));
        let too_young = Case::AgeError(Some(id.topic), age - lived);
        let by_age = || analysis.truth?.excuse_for(Property::RetainedAsSet, too_young, ack.sent..=at);
        let mut excuse = reused.filter(is_of_another_log).or_else(by_age);
        if let Some(one) = excuse.take_if(|one| !analysis.must_be_named(one)) {
            excused.push(one);
            continue;
        }
        let (record, excuse) = ((ack.partition, ack.offset), excuse.map(|one| one.rule));
        cases.add_missing(analysis, Property::RetainedAsSet, record, excuse, || {
            let (called, who) = (analysis.called(ack.partition), analysis.names.of_node(node));
            let lived = Span::from_millis(lived.as_millis());
            let detail = format!(
                "{called} offset {} is deleted by {who} {lived:?} after it was sent, and retention.ms is {age:?}",
                ack.offset
            );
            let sent = CauseStep { at: ack.sent, node: ack.producer, text: "sends the record".to_owned() };
            let cut = CauseStep { at, node, text: format!("deletes the records before offset {start} by retention") };
            let violation = analysis.violation(Property::RetainedAsSet, ack.partition, at, detail);
            Violation { node: Some(node), cause: vec![sent, cut], ..violation }
        });
    }
    cases.into(violations);
}
