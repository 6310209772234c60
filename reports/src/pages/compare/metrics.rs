//! The figures by which groups of runs are compared, as medians and ranges.

use std::collections::BTreeMap;

use tribunal_contract::StableSort;

use super::{Comparison, Figures, Group, Paired};
use crate::range_and_median;
use crate::thousands;
use crate::words::percent;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Unit {
    Milliseconds,
    Percent,
    Records,
    Seconds,
}

pub(super) struct Metric {
    /// The name of its chart.
    pub(super) id: &'static str,
    /// Its name in CSV and JSON.
    pub(super) column: &'static str,
    pub(super) name: &'static str,
    pub(super) title: &'static str,
    pub(super) unit: Unit,
    of: fn(&Figures) -> Option<f64>,
}

/// In the order of the CSV columns, which scripts may read by position.
pub(super) static METRICS: [Metric; 17] = [
    Metric {
        id: "p50",
        column: "p50_ms",
        name: "send p50",
        title: "Latency of sends, p50",
        unit: Unit::Milliseconds,
        of: |run| run.if_timed(run.p50_ms),
    },
    Metric {
        id: "p99",
        column: "p99_ms",
        name: "send p99",
        title: "Latency of sends, p99",
        unit: Unit::Milliseconds,
        of: |run| run.if_timed(run.p99_ms),
    },
    Metric {
        id: "max",
        column: "max_ms",
        name: "send max",
        title: "Latency of sends, max",
        unit: Unit::Milliseconds,
        of: |run| run.if_timed(run.max_ms),
    },
    Metric {
        id: "acknowledged",
        column: "acknowledged_percent",
        name: "acknowledged",
        title: "Sends that were acknowledged in the end",
        unit: Unit::Percent,
        of: |run| run.if_sent(run.acknowledged * 100.0),
    },
    Metric {
        id: "unavailable",
        column: "unavailable_s",
        name: "mean time in outages",
        title: "Time in outages, mean over partitions",
        unit: Unit::Seconds,
        of: |run| run.if_sent(run.unavailable_s),
    },
    Metric {
        id: "failover",
        column: "failover_s",
        name: "failover",
        title: "Failover: from the fault to the next leader, mean over partitions",
        unit: Unit::Seconds,
        of: |run| run.failover_s,
    },
    Metric {
        id: "outage",
        column: "outage_s",
        name: "longest outage",
        title: "Longest outage of a partition",
        unit: Unit::Seconds,
        of: |run| run.if_sent(run.outage_s),
    },
    Metric {
        id: "delivery",
        column: "slowest_delivery_s",
        name: "slowest delivery",
        title: "Slowest delivery to a group or consumer",
        unit: Unit::Seconds,
        of: |run| run.delivery_s,
    },
    Metric {
        id: "lost",
        column: "lost",
        name: "lost",
        title: "Acknowledged records that were lost",
        unit: Unit::Records,
        of: |run| Some(run.key.as_ref()?.lost? as f64),
    },
    Metric {
        id: "duplicated",
        column: "duplicated",
        name: "duplicated",
        title: "Records that were written more than once",
        unit: Unit::Records,
        of: |run| Some(run.key.as_ref()?.duplicated? as f64),
    },
    Metric {
        id: "available",
        column: "availability_percent",
        name: "availability",
        title: "Availability",
        unit: Unit::Percent,
        of: |run| Some(run.available? * 100.0),
    },
    Metric {
        id: "stall",
        column: "consumer_stall_s",
        name: "consumer stall",
        title: "Longest consumer stall",
        unit: Unit::Seconds,
        of: |run| Some(run.key.as_ref()?.consumer_stall.as_ref()?.length_s),
    },
    Metric {
        id: "peak-lag",
        column: "peak_lag",
        name: "peak lag",
        title: "Peak lag of a group or consumer",
        unit: Unit::Records,
        of: |run| Some(run.key.as_ref()?.peak_lag? as f64),
    },
    Metric {
        id: "redelivered",
        column: "redelivered",
        name: "redelivered",
        title: "Records that a group or consumer polled again",
        unit: Unit::Records,
        of: |run| Some(run.key.as_ref()?.observed_redelivered()? as f64),
    },
    Metric {
        id: "skipped",
        column: "skipped",
        name: "skipped",
        title: "Records that a group or consumer never processed",
        unit: Unit::Records,
        of: |run| Some(run.key.as_ref()?.skipped? as f64),
    },
    Metric {
        id: "reordered",
        column: "reordered",
        name: "reordered",
        title: "Records that are behind a later one of their producer",
        unit: Unit::Records,
        of: |run| {
            run.key.as_ref().filter(|key| key.lost.is_some() || key.reordered > 0).map(|key| key.reordered as f64)
        },
    },
    Metric {
        id: "outages",
        column: "outages_in_all_s",
        name: "outages in all",
        title: "Time in which any partition had an outage",
        unit: Unit::Seconds,
        of: |run| run.if_sent(run.outages_s),
    },
];

/// The figures that come first on a page, and the only ones on a terminal.
const KEY: [&str; 12] = [
    "lost",
    "duplicated",
    "reordered",
    "skipped",
    "redelivered",
    "outage",
    "failover",
    "p50",
    "p99",
    "stall",
    "peak-lag",
    "available",
];
/// Those of them that come first only if some run has such records.
const RARE: [&str; 4] = ["duplicated", "reordered", "skipped", "redelivered"];

impl Metric {
    /// Its value in a run. One that a limit has cut short has no figures, as in `tribunal run`.
    pub(super) fn value(&self, run: &Figures) -> Option<f64> {
        (self.of)(run).filter(|_| run.key.is_some() || !run.is_cut_short())
    }

    /// Its values in the runs that reached their end. A harm counts in the others too: it has happened, whatever would have followed.
    pub(super) fn values(&self, group: &Group) -> impl Iterator<Item = f64> {
        group.runs.iter().filter_map(move |run| self.counted_value(run))
    }

    /// Its value in a run. A run that was cut short has one only if that shows harm.
    fn counted_value(&self, run: &Figures) -> Option<f64> {
        self.value(run).filter(|value| !run.is_cut_short() || self.counts_harm() && *value > 0.0)
    }

    /// Its values at the seeds that both groups have. `None` if they have no value at a common seed.
    pub(super) fn paired(&self, before: &Group, after: &Group) -> Option<Paired> {
        let by_seed = |group: &Group| -> BTreeMap<String, f64> {
            group.runs.iter().filter_map(|run| Some((run.seed.clone(), self.counted_value(run)?))).collect()
        };
        let later = by_seed(after);
        Paired::of(by_seed(before).into_iter().filter_map(|(seed, value)| Some((value, *later.get(&seed)?))))
    }

    pub(super) fn range_and_median(&self, group: &Group) -> Option<[f64; 3]> {
        range_and_median(self.values(group))
    }

    pub(super) fn median(&self, group: &Group) -> Option<f64> {
        self.range_and_median(group).map(|[_, median, _]| median)
    }

    /// Whether it counts the records that something has happened to.
    pub(super) fn counts_harm(&self) -> bool {
        self.id == "lost" || RARE.contains(&self.id)
    }

    /// A value with three significant digits, and the unit that suits it.
    fn parts(&self, value: f64) -> (String, &'static str) {
        let (value, unit) = match self.unit {
            Unit::Records => return (thousands(value.round() as u64), ""),
            Unit::Percent => {
                let number = percent(value / 100.0).replace('%', "");
                return (if number.len() < 3 { number + ".0" } else { number }, "%");
            }
            Unit::Milliseconds if value >= 999.5 => (value / 1e3, " s"),
            Unit::Milliseconds => (value, " ms"),
            Unit::Seconds if value > 0.0 && value < 0.9995 => (value * 1e3, " ms"),
            Unit::Seconds => (value, " s"),
        };
        (three_digits(value), unit)
    }

    pub(super) fn shown(&self, value: f64) -> String {
        let (number, unit) = self.parts(value);
        number + unit
    }

    /// A value as a table shows it, so that a reader who subtracts two cells gets the difference of the sentence.
    pub(super) fn rounded(&self, value: f64) -> f64 {
        let (number, unit) = self.parts(value);
        let scale = match (self.unit, unit) {
            (Unit::Milliseconds, " s") => 1e3,
            (Unit::Seconds, " ms") => 1e-3,
            _ => 1.0,
        };
        number.replace(',', "").parse().map_or(value, |number: f64| number * scale)
    }

    /// A clause that says by how much it has grown or fallen.
    pub(super) fn change(&self, by: f64) -> String {
        let (name, word) = (self.name, |more: &'static str, less: &'static str| if by > 0.0 { more } else { less });
        let points = format!("{:.4}", by.abs());
        let points = points.trim_end_matches('0').trim_end_matches('.');
        let records =
            if by.abs() < 9.95 && by.fract() != 0.0 { format!("{:.1}", by.abs()) } else { self.shown(by.abs()) };
        match self.unit {
            Unit::Records if self.counts_harm() && by.abs() == 1.0 => {
                format!("1 {} record is {name}", word("more", "fewer"))
            }
            Unit::Records if self.counts_harm() => format!("{records} {} records are {name}", word("more", "fewer")),
            Unit::Records => format!("{name} is {records} records {}", word("higher", "lower")),
            Unit::Percent => format!("{name} is {points} points {}", word("higher", "lower")),
            _ => format!("{name} is {} {}", self.shown(by.abs()), word("longer", "shorter")),
        }
    }

    fn cell(&self, group: &Group) -> String {
        let Some(values) = self.range_and_median(group) else { return "–".to_owned() };
        let [least, (median, unit), most] = values.map(|value| self.parts(value));
        let text = match (&least, &most) {
            _ if least == most => median + unit,
            ((least, low), (most, high)) if low == high => format!("{median}{unit} ({least}–{most})"),
            ((least, low), (most, high)) => format!("{median}{unit} ({least}{low}–{most}{high})"),
        };
        match (self.values(group).count(), group.requested()) {
            (known, all) if known < all => format!("{text} in {known} of {all}"),
            _ => text,
        }
    }
}

fn three_digits(value: f64) -> String {
    let digits = match value {
        0.0 | 99.95.. => 0,
        9.995.. => 1,
        0.9995.. => 2,
        _ => 3,
    };
    format!("{value:.digits$}")
}

impl Group {
    /// The name of each figure in CSV and JSON, with its least value, its median and its greatest.
    pub fn ranges(&self) -> impl Iterator<Item = (&'static str, [f64; 3])> {
        METRICS.iter().filter_map(|metric| Some((metric.column, metric.range_and_median(self)?)))
    }
}

impl Comparison {
    /// The figures that some run has: the key figures, or the others.
    pub(super) fn metrics(&self, key: bool) -> Vec<&'static Metric> {
        let is_known = |metric: &&Metric| self.groups.iter().any(|group| metric.range_and_median(group).is_some());
        let is_key = |metric: &Metric| KEY.contains(&metric.id) && (!RARE.contains(&metric.id) || self.occurs(metric));
        let mut all = Vec::from_iter(METRICS.iter().filter(|metric| is_key(metric) == key).filter(is_known));
        all.stable_sort_by_key(|metric| KEY.iter().position(|id| *id == metric.id));
        all
    }

    /// All figures that some run has, the key figures first.
    pub(super) fn all_metrics(&self) -> Vec<&'static Metric> {
        [self.metrics(true), self.metrics(false)].concat()
    }

    /// Whether some run has more than 0 of it.
    pub(super) fn occurs(&self, metric: &Metric) -> bool {
        self.groups.iter().flat_map(|group| &group.runs).any(|run| metric.value(run) > Some(0.0))
    }

    pub(super) fn first_column(&self) -> &str {
        if self.knob.is_empty() { "run" } else { &self.knob }
    }

    /// A header, and for each group the median and range of the key figures or of the others.
    pub fn rows(&self, key: bool) -> Vec<Vec<String>> {
        let metrics = self.metrics(key);
        let has_broken = key && self.groups.iter().any(|group| !group.broken().is_empty());
        let has_cut = key && self.groups.iter().any(|group| group.cut_short() > 0);
        let header = [self.first_column()]
            .into_iter()
            .chain(metrics.iter().map(|metric| metric.name))
            .chain(has_cut.then_some("cut short"))
            .chain(has_broken.then_some("violated"));
        let rows = self.groups.iter().map(|group| {
            let broken = || {
                Vec::from_iter(group.broken().iter().map(|(property, runs)| format!("{property} ×{runs}"))).join(", ")
            };
            [group.label.clone()]
                .into_iter()
                .chain(metrics.iter().map(|metric| metric.cell(group)))
                .chain(has_cut.then(|| format!("{} of {}", group.cut_short(), group.requested())))
                .chain(has_broken.then(broken))
                .collect()
        });
        [header.map(str::to_owned).collect()].into_iter().chain(rows).collect()
    }
}
