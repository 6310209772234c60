//! The charts of a comparison.

use tribunal_contract::{SortedSet, StableSort};

use super::figures::{Fault, Moment};
use super::metrics::{Metric, Unit};
use super::{Comparison, Figures, Group};
use crate::figures::bins::Bins;
use crate::pages::charts::{Area, Axis, Draw, Layer, PALETTE, Panel, Scene, axis, distributions, log_axis};
use crate::range_and_median;

/// The number of groups that a chart can tell apart by colour. It leaves out further ones, and says so.
const COLOURS: usize = PALETTE.len();
/// Those that the first groups do not have.
const FAULT_COLOURS: [u8; 4] = [7, 4, 6, 3];
/// Faults of different runs are the same if their times differ by less than this, in seconds.
const SAME_TIME_S: f64 = 0.25;
/// The points of the tail of latency.
const TAIL: [(&str, f64); 6] =
    [("p50", 0.5), ("p90", 0.9), ("p95", 0.95), ("p99", 0.99), ("p99.9", 0.999), ("max", 1.0)];

/// The charts that are not of one figure.
pub(super) const OF_ALL_GROUPS: [&str; 4] = ["overlay", "availability", "tail", "distributions"];
/// Values of a knob that are further apart than this factor get a logarithmic axis.
const WIDE: f64 = 30.0;

/// All that is drawn.
pub(super) struct Charts {
    pub(super) panels: Vec<Panel>,
    pub(super) scene: Scene,
    /// Whether some runs have faults that are not drawn, because others lack them.
    pub(super) has_other_faults: bool,
}

impl Comparison {
    pub(super) fn charts(&self) -> Charts {
        let named = self.groups.iter().take(COLOURS).map(|group| (self.name_of(group), group.distribution()));
        let mut panels = vec![
            self.latency_over_time(),
            self.availability_over_time(),
            self.tail(),
            distributions("distributions", "Latency of sends, empirical distribution", &Vec::from_iter(named)),
        ];
        if self.groups.len() > COLOURS {
            panels
                .iter_mut()
                .for_each(|panel| panel.note = format!("the first {COLOURS} of {} lines", self.groups.len()));
        }
        // The table says already that nothing was lost.
        let metrics =
            self.all_metrics().into_iter().filter(|metric| metric.unit != Unit::Records || self.occurs(metric));
        panels.extend(metrics.map(|metric| self.by_group(metric)));
        panels.retain(|panel| !panel.is_empty());
        let (faults, has_other_faults) = self.common_faults();
        let bands = faults.iter().map(|fault| (&fault.kind[..], fault.title.clone(), fault.from_s, fault.to_s));
        let subject = format!("{} · {} · {}", self.title, self.seeds(), self.scope);
        Charts { panels, scene: Scene { subject, ..Scene::of_faults(bands, &FAULT_COLOURS) }, has_other_faults }
    }

    fn latency_over_time(&self) -> Panel {
        let p99_ms = |moments: &[&Moment]| moments.iter().filter_map(|one| one.p99_ms).reduce(f64::max);
        let panel = self.over_time("overlay", "Latency of sends, p99, by when they were due", p99_ms);
        let spread = panel.areas.iter().flat_map(|area| &area.points).flat_map(|&[_, low, high]| [low, high]);
        Panel { y: log_axis("latency (ms)", spread), ..panel }
    }

    fn availability_over_time(&self) -> Panel {
        let percentage = |moments: &[&Moment]| {
            let (available, sends) = moments.iter().fold((0, 0), |(a, b), one| (a + one.available, b + one.sends));
            (sends > 0).then(|| 100.0 * available as f64 / sends as f64)
        };
        let runs = self.groups.iter().flat_map(|group| &group.runs);
        let times = SortedSet::from_iter(runs.map(|run| format!("{} s", run.available_within_s)));
        let title = format!("Availability: sends acknowledged within {}", Vec::from_iter(times).join(" or "));
        Panel { y: axis("availability (%)", 0.0, 108.0), ..self.over_time("availability", &title, percentage) }
    }

    fn layer(&self, nth: usize, points: Vec<(f64, f64)>) -> Layer {
        Layer { name: self.name_of(&self.groups[nth]), colour: nth as u8, draw: Draw::Line, points }
    }

    /// A chart of a figure over time, which `value` computes from a run's moments in one bin. Each group has its median as a
    /// line, and its range as an area. Both have a gap where no run has a value. The caller sets the vertical axis.
    fn over_time(&self, id: &str, title: &str, value: fn(&[&Moment]) -> Option<f64>) -> Panel {
        let runs = || self.groups.iter().flat_map(|group| &group.runs);
        let end_s = runs().filter_map(|run| run.moments.last()).map(|last| last.at_s).fold(0.0, f64::max);
        // No run has wider bins than the longest, so each of these gets a value from each run that has sent something.
        let width_s = Bins::of(runs().map(|run| run.end_s).fold(0.0, f64::max)).width_s * 2.0;
        let bins = Bins { width_s, count: (end_s / width_s) as usize + 1 };
        let of_run = |run: &Figures| {
            let mut by_bin = vec![Vec::new(); bins.count];
            run.moments.iter().for_each(|moment| by_bin[bins.of_time(moment.at_s)].push(moment));
            Vec::from_iter(by_bin.iter().map(|moments| value(moments)))
        };
        let (mut layers, mut areas) = (Vec::new(), Vec::new());
        for (nth, group) in self.groups.iter().enumerate().take(COLOURS) {
            let values = Vec::from_iter(group.runs.iter().map(of_run));
            let mut medians = Vec::new();
            let mut ranges = Vec::new();
            for bin in 0..bins.count {
                let at_s = bins.middle_s(bin);
                let values_in_bin = values.iter().filter_map(|run| run.get(bin).copied().flatten());
                // NaN breaks the line and the area.
                let [low, median, high] = range_and_median(values_in_bin).unwrap_or([f64::NAN; 3]);
                medians.push((at_s, median));
                ranges.push([at_s, low, high]);
            }
            let layer = self.layer(nth, medians);
            for stretch in ranges.split(|[_, low, _]| low.is_nan()).filter(|stretch| !stretch.is_empty()) {
                areas.push(Area { layer: layer.name.clone(), colour: layer.colour, points: stretch.to_vec() });
            }
            layers.push(layer);
        }
        let has_seeds = self.groups.iter().any(|group| group.runs.len() > 1);
        let title = if has_seeds { format!("{title}; median and range of {}", self.seeds()) } else { title.to_owned() };
        let x = axis("time (s)", 0.0, bins.start_s(bins.count));
        Panel { timed: true, areas, ..Panel::of_layers(id, &title, x, axis("", 0.0, 1.0), layers) }
    }

    /// The chart of each group's latency at the percentiles of [`TAIL`]. A percentile is drawn only if there are enough sends for
    /// it to differ from the maximum.
    fn tail(&self) -> Panel {
        let points = |group: &Group| {
            let sends = group.sends.len() as f64;
            let mut points = Vec::new();
            for (position, (_, quantile)) in (1..).zip(TAIL) {
                let is_maximum = quantile == 1.0;
                // The product may round to a little less than 1.
                let has_slower_send = sends * (1.0 - quantile) > 0.999;
                if sends > 0.0 && (is_maximum || has_slower_send) {
                    let latency_ms = group.sends.value_at_quantile(quantile) as f64 / 1e3;
                    points.push((f64::from(position), latency_ms));
                }
            }
            points
        };
        let groups = self.groups.iter().enumerate().take(COLOURS);
        let layers = Vec::from_iter(groups.map(|(nth, group)| self.layer(nth, points(group))));
        let y = log_axis("latency (ms)", layers.iter().flat_map(|layer| &layer.points).map(|(_, ms)| *ms));
        let x = named_axis("percentile", TAIL.map(|(name, _)| name.to_owned()).into());
        Panel::of_layers("tail", "Latency of sends, over all seeds", x, y, layers)
    }

    /// The chart of a figure by group: every run, and the median with the range. In a sweep a line joins the medians.
    fn by_group(&self, metric: &Metric) -> Panel {
        let (mut runs, mut medians, mut intervals) = (Vec::new(), Vec::new(), Vec::new());
        let (axis_of_groups, places) = self.axis_of_groups();
        let beside = if self.is_sweep() { 0.0 } else { 0.08 };
        for (x, group) in places {
            runs.extend(metric.values(group).map(|value| (x + beside, value)));
            let [least, median, most] = metric.range_and_median(group).unwrap_or([f64::NAN; 3]);
            medians.push((x, median));
            if least < most {
                intervals.extend([(x, least), (x, most), (x, f64::NAN)]);
            }
        }
        let values = || runs.iter().map(|(_, value)| *value);
        let y = match metric.unit {
            Unit::Milliseconds => log_axis("latency (ms)", values()),
            Unit::Percent => axis("%", (values().fold(100.0, f64::min) - 2.0).max(0.0).floor(), 100.0),
            Unit::Records => Axis { is_whole: true, ..axis("records", 0.0, values().fold(0.0, f64::max) * 1.1) },
            Unit::Seconds => axis("s", 0.0, values().fold(0.0, f64::max) * 1.1),
        };
        let layer = |name: &str, colour, draw, points| Layer { name: name.to_owned(), colour, draw, points };
        let mut layers = vec![layer("a run", 5, Draw::Crosses, runs)];
        layers.extend((!intervals.is_empty()).then(|| layer("range", 5, Draw::Line, intervals)));
        if self.is_sweep() {
            layers.push(layer("median", 0, Draw::Line, medians));
        } else {
            medians.retain(|(_, median)| median.is_finite());
            layers.push(layer("median", 0, Draw::Circles, medians));
        }
        Panel::of_layers(metric.id, metric.title, axis_of_groups, y, layers)
    }

    /// The axis of the groups, and each at its place, from the left. Numbers keep their distances, so that a line has its true shape.
    fn axis_of_groups(&self) -> (Axis, Vec<(f64, &Group)>) {
        let numbers_of_sweep = if self.is_sweep() { self.numbers() } else { None };
        let Some((numbers, unit)) = numbers_of_sweep else {
            let names = self.groups.iter().map(|group| group.label.clone()).collect();
            return (named_axis(self.first_column(), names), (1..).map(f64::from).zip(&self.groups).collect());
        };
        let mut places = Vec::from_iter(numbers.into_iter().zip(&self.groups));
        places.stable_sort_by(|a, b| a.0.total_cmp(&b.0));
        let (least, most) = (places[0].0, places[places.len() - 1].0);
        let label = if unit.is_empty() { self.knob.clone() } else { format!("{} ({unit})", self.knob) };
        let margin = (most - least) * 0.05;
        let is_wide = least > 0.0 && most > least * WIDE;
        if is_wide {
            (log_axis(&label, [least, most].into_iter()), places)
        } else {
            (axis(&label, least - margin, most + margin), places)
        }
    }

    /// The faults that all runs of some group have at the same time, and whether there are others.
    fn common_faults(&self) -> (Vec<Fault>, bool) {
        let is_same = |a: &Fault, b: &Fault| a.kind == b.kind && (a.from_s - b.from_s).abs() < SAME_TIME_S;
        let mut common: Vec<Fault> = Vec::new();
        for group in &self.groups {
            for fault in group.runs.first().into_iter().flat_map(|run| &run.faults) {
                let is_drawn =
                    common.iter().any(|own| is_same(own, fault) && (own.to_s - fault.to_s).abs() < SAME_TIME_S);
                if !is_drawn && group.runs.iter().all(|run| run.faults.iter().any(|own| is_same(own, fault))) {
                    common.push(fault.clone());
                }
            }
        }
        let all = || self.groups.iter().flat_map(|group| &group.runs).flat_map(|run| &run.faults);
        for fault in &mut common {
            if all().any(|other| is_same(other, fault) && other.title != fault.title) {
                fault.title = fault.kind.clone();
            }
        }
        common.stable_sort_by(|a, b| a.from_s.total_cmp(&b.from_s));
        let has_others = all().any(|fault| !common.iter().any(|own| is_same(own, fault)));
        (common, has_others)
    }
}

fn named_axis(label: &str, names: Vec<String>) -> Axis {
    let unnamed = axis(label, 0.5, names.len() as f64 + 0.5);
    Axis { names, ..unnamed }
}
