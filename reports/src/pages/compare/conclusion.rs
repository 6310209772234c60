//! What a comparison shows, in sentences.
//!
//! Seeds are paired: a figure differs beyond chance if the paired t-test says so at 1 %, which suits a dozen figures that are
//! compared at once. It also does if the 95 % confidence intervals of its two means do not overlap, which needs no common seeds.
//! The sentence gives the difference of the medians, because the table has those.

use super::metrics::{Metric, Unit};
use super::{Comparison, Group, Mean};
use crate::Scope;
use crate::words::{count, list};

/// The greatest probability with which chance may explain a paired difference that counts.
const CERTAIN: f64 = 0.01;
/// A smaller share of a figure is not worth a sentence, however certain it is.
const LEAST_SHARE: f64 = 0.02;
/// The least share of a figure that is worth a sentence where single runs are compared.
const LEAST_SHARE_OF_ONE_RUN: f64 = 0.1;
/// The number of topics and consumer groups that get a sentence.
const MOST_PARTS: usize = 6;
/// What is said of the changes that are not beyond chance, although all seeds agree.
const IN_EACH_SEED: &str = "which goes the same way at each seed but is too small or too uneven to count";

impl Comparison {
    /// What the comparison shows, and then what it shows of each topic and consumer group in which something differs.
    pub fn conclusions(&self) -> Vec<String> {
        let mut sentences = self.own_conclusions();
        let differing = Vec::from_iter(self.parts().into_iter().filter(Comparison::has_difference));
        if !differing.is_empty() {
            sentences.iter_mut().for_each(|sentence| sentence.insert_str(0, &format!("{}: ", self.scope)));
        }
        for part in differing.iter().take(MOST_PARTS) {
            sentences.extend(part.own_conclusions().into_iter().map(|sentence| format!("{}: {sentence}", part.scope)));
        }
        if differing.len() > MOST_PARTS {
            let others = differing[MOST_PARTS..].iter().map(|part| &part.scope);
            sentences.push(format!("figures also differ in {}.", list(others)));
        }
        sentences
    }

    /// What its own figures show. For a sweep, that is which of them respond to its knob.
    pub(super) fn own_conclusions(&self) -> Vec<String> {
        if self.is_sweep() { Vec::from_iter(self.responses()) } else { self.against_first() }
    }

    /// Whether it is conclusive, and any of its figures differs beyond chance.
    fn has_difference(&self) -> bool {
        self.is_conclusive() && self.all_metrics().into_iter().any(|metric| self.responds(metric))
    }

    /// A sentence for each group after the first, which it is compared with.
    pub(super) fn against_first(&self) -> Vec<String> {
        let Some((first, others)) = self.groups.split_first() else { return Vec::new() };
        let sentence =
            |group: &Group| format!("{} against {}: {}.", self.name_of(group), first.label, self.result(first, group));
        let both_lack_the_part =
            |group: &Group| self.scope != Scope::Cluster && first.runs.is_empty() && group.runs.is_empty();
        others.iter().filter(|group| !both_lack_the_part(group)).map(sentence).collect()
    }

    /// How `group` differs from `first`, in words.
    fn result(&self, first: &Group, group: &Group) -> String {
        if !first.is_conclusive() || !group.is_conclusive() {
            return "inconclusive".to_owned();
        }
        if first.runs.is_empty() != group.runs.is_empty() {
            return format!("only {} has it", if first.runs.is_empty() { &group.label } else { &first.label });
        }
        let mut certain = violations(first, group);
        let mut in_each_seed = Vec::new();
        for metric in self.all_metrics() {
            match clause(metric, first, group) {
                Some(clause) => certain.push(clause),
                None => in_each_seed.extend(unanimous_change(metric, first, group)),
            }
        }
        let (certain, in_each_seed) = (certain.join(", "), in_each_seed.join(", "));
        let has_seeds = first.runs.len() > 1 && group.runs.len() > 1;
        match (certain.is_empty(), in_each_seed.is_empty()) {
            (true, _) if !has_seeds => "no figure differs by a tenth; one seed says little about others".to_owned(),
            (false, _) if !has_seeds => format!("{certain}; with one seed that may be chance"),
            (true, true) => "nothing differs beyond chance".to_owned(),
            (false, true) => format!("{certain}, and nothing else differs beyond chance"),
            (true, false) => format!("{in_each_seed}, {IN_EACH_SEED}"),
            (false, false) => format!("{certain}; also {in_each_seed}, {IN_EACH_SEED}"),
        }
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

/// How a figure of `group` differs from that of `first`, in words. `None` if the difference is small or may be chance.
pub(super) fn clause(metric: &Metric, first: &Group, group: &Group) -> Option<String> {
    let only_with = |observed: &Group| format!("{} is observed only with {}", metric.name, observed.label);
    let (before, after) = match (Mean::of(metric.values(first)), Mean::of(metric.values(group))) {
        (Some(before), Some(after)) => (before, after),
        (Some(_), None) => return Some(only_with(first)),
        (None, Some(_)) => return Some(only_with(group)),
        (None, None) => return None,
    };
    let has_seeds = first.runs.len() > 1 && group.runs.len() > 1;
    let change_of_mean = after.mean - before.mean;
    // A percentage is near 100, so its change is measured against what it lacks to 100.
    let size = |mean: f64| if metric.unit == Unit::Percent { 100.0 - mean } else { mean };
    let least_share = if has_seeds { LEAST_SHARE } else { LEAST_SHARE_OF_ONE_RUN };
    let least_change = size(before.mean).max(size(after.mean)) * least_share;
    let is_certain_in_pairs = metric.paired(first, group).is_some_and(|paired| paired.chance() < CERTAIN);
    let is_certain = match (before.half, after.half) {
        _ if is_certain_in_pairs => true,
        (Some(half_before), Some(half_after)) => change_of_mean.abs() > half_before + half_after,
        // Single runs have no confidence intervals, so only the size of their change counts.
        _ => !has_seeds,
    };
    if is_certain && change_of_mean.abs() > least_change {
        let change_of_median = metric.rounded(metric.median(group)?) - metric.rounded(metric.median(first)?);
        // A few seeds can move the mean and leave the median where it was.
        let median_agrees = change_of_median * change_of_mean.signum() > least_change / 2.0;
        if median_agrees {
            return Some(metric.change(change_of_median));
        }
        return Some(format!("{} on average", metric.change(change_of_mean)));
    }
    harm_in_one_group(metric, first, group)
}

/// The mean change of a figure in words, if every common seed moves it in that direction and the table's digits can show it.
fn unanimous_change(metric: &Metric, first: &Group, group: &Group) -> Option<String> {
    let paired = metric.paired(first, group)?;
    let is_visible = metric.rounded(paired.change().abs()) > 0.0
        && metric.rounded(paired.mean_before()) != metric.rounded(paired.mean_after());
    (paired.is_unanimous() && is_visible).then(|| format!("{} on average", metric.change(paired.change())))
}

/// A clause if the figure counts harmed records, and only one of two groups has any. A loss in a few seeds says more than the
/// mean of all.
fn harm_in_one_group(metric: &Metric, first: &Group, group: &Group) -> Option<String> {
    let harmed_runs = |of: &Group| metric.values(of).filter(|value| *value > 0.0).count();
    let (harmed, harmed_in_first) = (harmed_runs(group), harmed_runs(first));
    let is_only_one_harmed = (harmed > 0) != (harmed_in_first > 0);
    if !metric.counts_harm() || !is_only_one_harmed {
        return None;
    }
    let runs = count(group.runs.len() as u64, "run");
    let runs_of_first = first.runs.len();
    Some(format!("records are {} in {harmed} of {runs} instead of {harmed_in_first} of {runs_of_first}", metric.name))
}
