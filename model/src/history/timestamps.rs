//! The ages of records and tombstones, where timestamps do not say when they were sent.

use tribunal_contract::Span;

use super::{History, Promises};
use crate::{Case, Names, Property, Truth, Violation};

impl History {
    /// Removes the promised ages that an event in `events` excuses, and counts the anomalies that disappear with them.
    /// Many validations ask whether a record may be gone, so the history is checked with and without those ages.
    pub(crate) fn excuse_ages(&self, promises: &mut Promises, names: &Names, events: &Truth, has_truth: bool) {
        let is_excused = |case| events.would_excuse(Property::RetainedAsSet, case);
        let strict = promises.clone();
        if is_excused(Case::Timestamps) {
            promises.compacted.values_mut().for_each(|lives| *lives = Span::ZERO);
        }
        for (_, kept) in promises.kept.iter_mut().filter(|(topic, _)| is_excused(Case::AgesIn(**topic))) {
            kept.age = kept.age.map(|_| Span::ZERO);
        }
        if *promises == strict {
            return;
        }
        let anomalies = |promises| self.judge(promises, names, has_truth.then_some(events)).violations;
        let all = anomalies(&strict);
        let left = if all.is_empty() { Vec::new() } else { anomalies(promises) };
        let cases = |one: &Violation| one.subjects.len().max(1);
        for one in &all {
            let same = left.iter().filter(|other| (other.property, other.partition) == (one.property, one.partition));
            for _ in same.map(cases).sum()..cases(one) {
                events.excuses(one.property, one.partition.map_or(Case::Timestamps, |id| Case::AgesIn(id.topic)));
            }
        }
    }
}
