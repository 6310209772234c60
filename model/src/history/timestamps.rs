//! The lives of tombstones, which brokers measure by clocks that faults may have moved.

use tribunal_contract::Span;

use super::{Evidence, History, Promises};
use crate::{Case, Names, Property, Truth, Violation};

impl History {
    /// Shortens the promised lives by as much as the clocks in `events` have moved, and counts the anomalies that disappear.
    /// Many validations ask whether a tombstone may be gone, so the history is checked with both lives.
    pub(crate) fn excuse_ages(&self, promises: &mut Promises, names: &Names, events: &Truth, has_truth: bool) {
        if self.operations == 0 {
            return;
        }
        let end = self.end;
        let strict = promises.clone();
        for (topic, lives) in &mut promises.compacted {
            *lives = *lives - events.age_error(Some(*topic), end);
        }
        if *promises == strict {
            return;
        }
        let evidence = Evidence { truth: has_truth.then_some(events), events: Some(events), excuses: None };
        let anomalies = |promises: &Promises| self.judge_and_count(promises, names, evidence, None).violations;
        let all = anomalies(&strict);
        let left = if all.is_empty() { Vec::new() } else { anomalies(promises) };
        let cases = |one: &Violation| one.subjects.len().max(1);
        for one in &all {
            let same = left.iter().filter(|other| (other.property, other.partition) == (one.property, one.partition));
            let (remaining, topic) = (same.map(cases).sum(), one.partition.map(|id| id.topic));
            // A poll that skipped a tombstone before any clock had moved stays a violation.
            let is_skip = matches!(one.property, Property::IntPollSkip | Property::PollSkip);
            if is_skip && remaining == 0 && events.age_error(topic, one.at) == Span::ZERO {
                promises.compacted.extend(topic.and_then(|topic| strict.compacted.get_key_value(&topic)));
                continue;
            }
            for _ in remaining..cases(one) {
                events.excuses_during(one.property, topic.map_or(Case::Timestamps, Case::AgesIn), end..=end);
            }
        }
    }
}
