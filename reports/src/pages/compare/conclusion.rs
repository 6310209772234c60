//! What a comparison shows, in sentences.
//!
//! A figure differs beyond chance if the 95 % confidence intervals of its two means do not overlap. That is stricter than a test
//! at 5 %, which suits a dozen figures that are compared at once. The sentence gives the difference of the medians, because the table has those.

use super::metrics::{Metric, Unit};
use super::{Comparison, Group, Mean};
use crate::words::{count, list};

/// A smaller share of a figure is not worth a sentence, however certain it is.
const LEAST_SHARE: f64 = 0.02;
/// The same where single runs are compared.
const LEAST_SHARE_OF_ONE_RUN: f64 = 0.1;

impl Comparison {
    /// What the comparison shows. For a sweep, that is which figures respond to its knob.
    pub fn conclusions(&self) -> Vec<String> {
        if self.is_sweep() { Vec::from_iter(self.responses()) } else { self.against_first() }
    }

    /// A sentence for each group after the first, which it is compared with.
    pub(super) fn against_first(&self) -> Vec<String> {
        let Some((first, others)) = self.groups.split_first() else { return Vec::new() };
        let metrics = self.metrics(true);
        let sentence = |group: &Group| {
            let has_seeds = first.runs.len() > 1 && group.runs.len() > 1;
            let clauses = metrics.iter().filter_map(|metric| clause(metric, first, group));
            let clauses = Vec::from_iter(violations(first, group).into_iter().chain(clauses));
            let clauses = clauses.join(", ");
            let result = match (clauses.is_empty(), has_seeds) {
                _ if !first.is_conclusive() || !group.is_conclusive() => "inconclusive".to_owned(),
                (true, true) => "nothing differs beyond chance".to_owned(),
                (false, true) => format!("{clauses}, and nothing else differs beyond chance"),
                (true, false) => "no key figure differs by a tenth; one seed says little about others".to_owned(),
                (false, false) => format!("{clauses}; with one seed that may be chance"),
            };
            format!("{} against {}: {result}.", self.name_of(group), first.label)
        };
        others.iter().map(sentence).collect()
    }

    /// A group's name where nothing else says what its label means.
    pub(super) fn name_of(&self, group: &Group) -> String {
        if self.knob.is_empty() { group.label.clone() } else { format!("{} = {}", self.knob, group.label) }
    }

    /// The number of runs of the groups, in words.
    pub(super) fn seeds(&self) -> String {
        let mut counts = Vec::from_iter(self.groups.iter().map(|group| group.runs.len() as u64));
        counts.dedup();
        list(counts.into_iter().map(|runs| count(runs, "seed")))
    }
}

/// The properties that only one of two groups violates, a clause for each group that has such.
pub(super) fn violations(first: &Group, group: &Group) -> Vec<String> {
    let only = |(own, other): (&Group, &Group)| {
        let shared = other.broken();
        let names = Vec::from_iter(own.broken().into_keys().filter(|name| !shared.contains_key(name)));
        (!names.is_empty()).then(|| format!("only {} violates {}", own.label, list(names)))
    };
    [(group, first), (first, group)].into_iter().filter_map(only).collect()
}

/// How a figure differs between two groups, if it does.
pub(super) fn clause(metric: &Metric, first: &Group, group: &Group) -> Option<String> {
    let has_seeds = first.runs.len() > 1 && group.runs.len() > 1;
    let (before, after) = match (Mean::of(metric.values(first)), Mean::of(metric.values(group))) {
        (Some(before), Some(after)) => (before, after),
        (None, None) => return None,
        (before, _) => {
            let only = if before.is_some() { first } else { group };
            return Some(format!("{} is observed only with {}", metric.name, only.label));
        }
    };
    let change = after.mean - before.mean;
    let size = |mean: f64| if metric.unit == Unit::Percent { 100.0 - mean } else { mean };
    let least = size(before.mean).max(size(after.mean)) * if has_seeds { LEAST_SHARE } else { LEAST_SHARE_OF_ONE_RUN };
    let is_certain = before.half.zip(after.half).map_or(!has_seeds, |(a, b)| change.abs() > a + b);
    if is_certain && change.abs() > least {
        let shown = metric.rounded(metric.median(group)?) - metric.rounded(metric.median(first)?);
        // A few seeds can move the mean and leave the median where it was.
        let is_in_table = shown * change.signum() > least / 2.0;
        return Some(if is_in_table { metric.change(shown) } else { format!("{} on average", metric.change(change)) });
    }
    // A loss in a few seeds says more than the mean of all.
    let harmed = [group, first].map(|own| metric.values(own).filter(|value| *value > 0.0).count());
    (metric.counts_harm() && (harmed[0] == 0) != (harmed[1] == 0)).then(|| {
        let (runs, others) = (count(group.runs.len() as u64, "run"), first.runs.len());
        format!("records are {} in {} of {runs} instead of {} of {others}", metric.name, harmed[0], harmed[1])
    })
}
