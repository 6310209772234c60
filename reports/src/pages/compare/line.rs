//! The result of a sweep: one figure as a line over the values of the knob.

use tribunal_contract::StableSort;

use super::conclusion::{clause, violations};
use super::metrics::{Metric, Unit};
use super::{Comparison, Group};
use crate::figures::series::UNAVAILABLE_AFTER_S;
use crate::words::list;

const BARS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
/// A sentence about more values names only the first, the last and the extremes.
const NAMED_VALUES: usize = 8;
/// The units of durations in a scenario, in seconds.
const DURATIONS: [(&str, f64); 6] = [("ns", 1e-9), ("us", 1e-6), ("ms", 1e-3), ("s", 1.0), ("m", 60.0), ("h", 3600.0)];

impl Comparison {
    pub(super) fn is_sweep(&self) -> bool {
        !self.knob.is_empty()
    }

    /// Whether a figure differs between the first value and another, or between its extremes.
    pub(super) fn responds(&self, metric: &Metric) -> bool {
        let groups = Vec::from_iter(self.groups.iter().filter(|group| group.is_conclusive()));
        let extremes = extremes(groups.iter().map(|group| metric.median(group)));
        let mut pairs = (1..groups.len()).map(|other| [0, other]).chain(extremes);
        pairs.any(|[one, other]| clause(metric, groups[one], groups[other]).is_some())
    }

    /// The figure that a sweep opens with: the first in the table that responds to the knob. Harmed records come first there.
    pub(super) fn leading(&self) -> Option<&'static Metric> {
        // Without a failure, the longest wait is only the slowest send.
        let matters = |metric: &&Metric| match metric.unit {
            Unit::Records => self.occurs(metric),
            Unit::Seconds => self.groups.iter().any(|group| metric.median(group) >= Some(UNAVAILABLE_AFTER_S)),
            Unit::Milliseconds | Unit::Percent => true,
        };
        let all = if self.is_sweep() { self.metrics(true) } else { Vec::new() };
        let all = || all.iter().copied();
        let responding = || all().filter(|metric| self.responds(metric));
        responding().find(matters).or_else(|| responding().next()).or_else(|| all().find(matters))
    }

    /// In the order of the chart's axis.
    fn groups_by_value(&self) -> Vec<&Group> {
        let Some((numbers, _)) = self.numbers() else { return self.groups.iter().collect() };
        let mut all = Vec::from_iter(numbers.into_iter().zip(&self.groups));
        all.stable_sort_by(|a, b| a.0.total_cmp(&b.0));
        all.into_iter().map(|(_, group)| group).collect()
    }

    /// The medians of the leading figure over the values. `None` if this is no sweep, or no run has a figure.
    pub fn line(&self) -> Option<String> {
        let metric = self.leading()?;
        let groups = self.groups_by_value();
        let medians = Vec::from_iter(groups.iter().map(|group| metric.median(group)));
        let ends = [[0, medians.len() - 1], extremes(medians.iter().copied())?].concat();
        let named = groups.into_iter().enumerate().filter(|(at, _)| medians.len() <= NAMED_VALUES || ends.contains(at));
        let point = |(at, group): (usize, &Group)| match medians[at] {
            Some(median) => format!("{} → {}", group.label, metric.shown(median)),
            None if group.cut_short() > 0 => format!("{} → cut short", group.label),
            None => format!("{} → not observed", group.label),
        };
        Some(format!("{} by {}: {}", metric.name, self.knob, Vec::from_iter(named.map(point)).join(" · ")))
    }

    /// A bar for the median at each swept value, from zero. A dot stands for a value without one.
    pub fn bars(&self) -> String {
        let Some(metric) = self.leading() else { return String::new() };
        let medians = || self.groups_by_value().into_iter().map(|group| metric.median(group));
        let most = medians().flatten().fold(f64::MIN_POSITIVE, f64::max);
        let bar = |median: f64| BARS[(median / most * (BARS.len() - 1) as f64).round() as usize];
        medians().map(|median| median.map_or('·', bar)).collect()
    }

    /// Which figures respond to the knob. `None` without two values whose runs are conclusive.
    pub(super) fn responses(&self) -> Option<String> {
        let groups = Vec::from_iter(self.groups.iter().filter(|group| group.is_conclusive()));
        if groups.len() < 2 {
            return None;
        }
        let responding = self.all_metrics().into_iter().filter(|metric| self.responds(metric));
        let mut names = Vec::from_iter(responding.map(|metric| metric.name));
        if groups.iter().any(|group| !violations(groups[0], group).is_empty()) {
            names.push("violations");
        }
        let has_seeds = groups.iter().all(|group| group.runs.len() > 1);
        let sentence = match (names.len(), has_seeds) {
            (0, true) => "nothing differs beyond chance".to_owned(),
            (0, false) => "no figure differs by a tenth; one seed says little about others".to_owned(),
            (_, true) => format!("figures that differ beyond chance: {}", names.join(", ")),
            (_, false) => format!("figures that differ: {}; with one seed that may be chance", names.join(", ")),
        };
        if groups.len() == self.groups.len() {
            Some(format!("{sentence}."))
        } else {
            Some(format!("among {}: {sentence}.", list(groups.iter().map(|group| &group.label))))
        }
    }

    /// The groups' labels as numbers with their common unit. Durations in different units become seconds. `None` unless the
    /// labels are at least two numbers that all differ.
    pub(super) fn numbers(&self) -> Option<(Vec<f64>, &str)> {
        let quantities: Vec<(f64, &str)> =
            self.groups.iter().map(|group| number_and_unit(&group.label)).collect::<Option<_>>()?;
        let (_, first_unit) = *quantities.first()?;
        let (numbers, unit): (Vec<f64>, &str) = if quantities.iter().all(|(_, unit)| *unit == first_unit) {
            (quantities.iter().map(|(number, _)| *number).collect(), first_unit)
        } else {
            (quantities.iter().map(|&(number, unit)| in_seconds(number, unit)).collect::<Option<_>>()?, "s")
        };
        let all_differ = numbers.iter().enumerate().all(|(index, number)| !numbers[..index].contains(number));
        // A label such as `3, 2` has the values of two keys, and no unit.
        let is_real_unit = !unit.contains([',', '.', ' ']);
        (all_differ && numbers.len() > 1 && is_real_unit).then_some((numbers, unit))
    }
}

/// Splits a label such as `250ms` into its number and the rest. `None` if it begins with no number.
fn number_and_unit(label: &str) -> Option<(f64, &str)> {
    let number_end = label.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(label.len());
    let (number, unit) = label.split_at(number_end);
    Some((number.parse().ok()?, unit))
}

/// A duration in seconds. `None` if the unit is not one of time.
fn in_seconds(number: f64, unit: &str) -> Option<f64> {
    let (_, unit_s) = DURATIONS.iter().find(|(name, _)| *name == unit)?;
    Some(number * unit_s)
}

/// The places of the least and the greatest value.
fn extremes(values: impl Iterator<Item = Option<f64>>) -> Option<[usize; 2]> {
    let known = Vec::from_iter(values.enumerate().filter_map(|(at, value)| Some((at, value?))));
    let order = |a: &&(usize, f64), b: &&(usize, f64)| a.1.total_cmp(&b.1);
    Some([known.iter().min_by(order)?.0, known.iter().max_by(order)?.0])
}
