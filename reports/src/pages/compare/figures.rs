//! The figures of a run in a comparison.

use std::borrow::Cow;
use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use tribunal_contract::StableSort;

use super::doubts::Doubt;
use super::settings::Settings;
use crate::figures::data::Data;
use crate::figures::operations::Kind;
use crate::figures::series::{Distribution, Sums, Window};
use crate::figures::statistics::Mean;
use crate::figures::totals::Latencies;
use crate::pages::charts::View;
use crate::{FaultRecord, KeyFigures, Reading, ReportError, RunFolder, Scope};

/// The figures of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Figures {
    /// The seed.
    pub seed: String,
    /// The properties that did not hold, expected or not.
    pub broken: Vec<String>,
    /// The median latency of sends, in milliseconds.
    pub p50_ms: f64,
    /// The 0.99 quantile of that latency, in milliseconds.
    pub p99_ms: f64,
    /// The largest latency, in milliseconds.
    pub max_ms: f64,
    /// The share of sends that were acknowledged, from 0 to 1.
    pub acknowledged: f64,
    /// The time that a partition was unavailable, in seconds, as the mean over partitions.
    pub unavailable_s: f64,
    /// The mean time in seconds from a fault to the next leader. `None` without failovers.
    pub failover_s: Option<f64>,
    /// The longest wait of a partition for any acknowledgement.
    pub outage_s: f64,
    /// The longest time from a send until a consumer had the record.
    pub delivery_s: Option<f64>,
    /// The time in which any partition had an outage, in seconds.
    pub(super) outages_s: f64,
    /// The bins in which something was sent.
    pub(super) moments: Vec<Moment>,
    pub(super) end_s: f64,
    pub(super) faults: Vec<Fault>,
    /// The share of sends that were acknowledged promptly.
    pub(super) available: Option<f64>,
    /// The time within which a send has counted as available.
    pub(super) available_within_s: f64,
    /// `None` for a folder without them.
    pub(super) key: Option<KeyFigures>,
    pub(super) doubt: Option<Doubt>,
}

impl Figures {
    /// The figures of the cluster, a topic or a group in one run. `key` are its key figures. One of those wins over its series,
    /// which leave out the waits of blocked sends if the folder has no `waits.json`.
    fn of(View { data, series, sums }: View<'_>, key: Option<KeyFigures>, doubt: Option<Doubt>) -> Figures {
        let key_figure = |figure: fn(&KeyFigures) -> Option<f64>| key.as_ref().and_then(figure);
        let (availability, scope) = (&series.availability, &sums.scope);
        let [series_p50_ms, _, series_p99_ms, series_max_ms] = sums.latency.send.whole.quantiles_ms;
        let p50_ms = key_figure(|key| key.send_p50_s).map_or(series_p50_ms, |seconds| seconds * 1e3);
        let p99_ms = key_figure(|key| key.send_p99_s).map_or(series_p99_ms, |seconds| seconds * 1e3);
        let outage_s = key_figure(|key| Some(key.write_outage.as_ref()?.length_s));
        let outage_s = outage_s.unwrap_or_else(|| availability.longest_s(scope));
        let windows =
            Vec::from_iter(availability.windows.iter().filter(|window| scope.has_partition(&window.partition)));
        // An empty `sum` is a negative zero.
        let all_windows_s = windows.iter().fold(0.0, |sum, window| sum + window.length_s());
        let partitions = scope.partitions_of(&availability.partitions, |share| &share.name).len();
        let deliveries = &sums.latency.delivery.whole;
        let [.., slowest_delivery_ms] = deliveries.quantiles_ms;
        Figures {
            seed: data.verdict.seed.clone(),
            broken: if *scope == Scope::Cluster { violated_properties(data) } else { Vec::new() },
            p50_ms,
            p99_ms,
            max_ms: series_max_ms.max(p99_ms),
            acknowledged: acknowledged_share(sums),
            unavailable_s: all_windows_s / partitions.max(1) as f64,
            failover_s: series.recovery.failover_s(scope),
            outage_s,
            delivery_s: (deliveries.count > 0).then_some(slowest_delivery_ms / 1e3),
            // The longest wait may be too short for a window.
            outages_s: outage_s.max(covered_s(&windows)),
            moments: moments(data, sums),
            end_s: data.run.end_s,
            faults: data.faults.iter().filter(|fault| fault.happened()).map(Fault::of).collect(),
            available: key_figure(|key| key.availability).or(sums.sends.availability()),
            available_within_s: data.available_within_s(),
            key,
            doubt,
        }
    }

    /// A figure of sends, which means nothing without any.
    pub(crate) fn if_sent(&self, value: f64) -> Option<f64> {
        (!self.moments.is_empty()).then_some(value)
    }

    /// A figure of latency, which means nothing if every send was refused at once.
    pub(super) fn if_timed(&self, value: f64) -> Option<f64> {
        self.moments.iter().any(|moment| moment.p99_ms.is_some()).then_some(value)
    }
}

/// The properties that a run has violated, whether that was expected or allowed or not, in alphabetical order.
fn violated_properties(data: &Data) -> Vec<String> {
    let verdict = &data.verdict;
    let violations = verdict.violations.iter().chain(&verdict.expected).chain(&verdict.allowed);
    let mut properties = Vec::from_iter(violations.map(|violation| violation.property.clone()));
    properties.stable_sort();
    properties.dedup();
    properties
}

/// The share of the due records that were acknowledged, from 0 to 1. It is 1 if none were due.
fn acknowledged_share(sums: &Sums) -> f64 {
    let of_due_records = sums.rate.totals.iter().filter(|((kind, _), _)| matches!(kind, Kind::Send | Kind::Unsent));
    let due: u64 = of_due_records.map(|(_, records)| records).sum();
    let acknowledged = sums.sends.sum().acknowledged;
    if due > 0 { acknowledged as f64 / due as f64 } else { 1.0 }
}

/// The time that at least one of the windows covers, in seconds. They must be ordered by their beginnings.
fn covered_s(windows: &[&Window]) -> f64 {
    let mut total_s = 0.0;
    let mut counted_until_s = f64::NEG_INFINITY;
    for window in windows {
        total_s += (window.end_s - window.start_s.max(counted_until_s)).max(0.0);
        counted_until_s = counted_until_s.max(window.end_s);
    }
    total_s
}

/// A moment for each bin with sends.
fn moments(data: &Data, sums: &Sums) -> Vec<Moment> {
    /// A logarithmic axis cannot show a latency of zero.
    const LEAST_MS: f64 = 1e-3;
    let mut moments = Vec::new();
    for (bin, counts) in sums.sends.counts.iter() {
        let latencies = sums.latency.send.by_bin.iter().find(|latencies| latencies.bin == bin);
        let p99_ms = latencies.map(|latencies| latencies.quantiles_ms).map(|[_, _, p99_ms, _]| p99_ms.max(LEAST_MS));
        moments.push(Moment {
            at_s: data.bins.middle_s(bin),
            sends: counts.sends,
            available: counts.available,
            p99_ms,
        });
    }
    moments
}

/// The sends that were due in a bin.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Moment {
    pub(super) at_s: f64,
    pub(super) sends: u64,
    /// Those that were acknowledged promptly.
    pub(super) available: u64,
    /// `None` if all were refused at once.
    pub(super) p99_ms: Option<f64>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Fault {
    pub(super) kind: String,
    pub(super) title: String,
    pub(super) from_s: f64,
    pub(super) to_s: f64,
}

impl Fault {
    fn of(record: &FaultRecord) -> Fault {
        Fault {
            kind: record.kind.clone(),
            title: record.name.clone().unwrap_or_else(|| crate::words::spell_brokers(&record.written_title(), &[])),
            from_s: record.began_s,
            to_s: record.ended_s.unwrap_or(record.began_s),
        }
    }
}

/// Runs shown as one: those of a scenario or of one value of a sweep, or a single run.
#[derive(Clone, Debug)]
pub struct Group {
    /// The name of the group.
    pub label: String,
    /// Its runs.
    pub runs: Vec<Figures>,
    /// The runs that were asked for and never began.
    pub(super) not_run: usize,
    pub(super) sends: Histogram<u64>,
    pub(super) settings: Settings,
    /// Where the timeouts of its runs come from.
    pub(super) defaults: String,
    /// The same runs with the figures of one topic or consumer group. These have no settings.
    pub(super) parts: BTreeMap<Scope, Group>,
}

impl Group {
    /// A group without runs.
    pub fn new(label: String) -> Group {
        Group {
            label,
            runs: Vec::new(),
            not_run: 0,
            sends: Latencies::default().histogram(),
            settings: Settings::default(),
            defaults: String::new(),
            parts: BTreeMap::new(),
        }
    }

    /// Adds the figures and the latencies of a run. The latencies of a run that was cut short are left out.
    fn add_run(&mut self, view: View<'_>, whole_run: Option<&KeyFigures>, doubt: Option<Doubt>) {
        let is_cut_short = doubt.as_ref().is_some_and(|doubt| doubt.is_cut_short);
        if !is_cut_short {
            // Adding cannot fail: both histograms have the same precision and grow on demand.
            let _ = self.sends.add(&view.sums.latency.send.histogram);
        }
        self.defaults.clone_from(&view.data.conditions.defaults);
        let key = whole_run.and_then(|figures| figures.of(view.scope())).map(Cow::into_owned);
        self.runs.push(Figures::of(view, key, doubt));
    }

    /// The runs with the figures of a topic or a consumer group, which are added if they are new.
    fn part(&mut self, scope: &Scope) -> &mut Group {
        self.parts.entry(scope.clone()).or_insert_with(|| Group::new(self.label.clone()))
    }

    /// Takes the settings of runs that are about to be added.
    fn add_settings(&mut self, settings: Settings) {
        if self.runs.is_empty() { self.settings = settings } else { self.settings.merge(settings) }
    }

    /// Adds the run of a folder, with its key figures.
    ///
    /// # Errors
    /// If the run cannot be read.
    pub fn add_folder(&mut self, folder: &RunFolder) -> Result<(), ReportError> {
        let Reading { data, series, .. } = Reading::without_trace(folder)?;
        let answer = folder.read_answer()?;
        let doubt = Doubt::of(&data, &answer, data.waits.is_some());
        let mut settings = Settings::of(&data.plan);
        if !data.verdict.bugs.is_empty() {
            settings.set("planted bugs", data.verdict.bugs.join(", "));
        }
        self.add_settings(settings);
        let (data, series) = (&data, &series);
        for scope in &series.parts {
            let view = View { data, series, sums: &series.sums_of(data, scope) };
            self.part(scope).add_run(view, answer.figures.as_ref(), doubt.clone());
        }
        self.add_run(View { data, series, sums: &series.whole }, answer.figures.as_ref(), doubt);
        Ok(())
    }

    /// Notes that the group should have this many runs.
    pub fn expect_runs(&mut self, runs: usize) {
        self.not_run = runs.saturating_sub(self.runs.len());
    }

    /// Adds the runs of another group.
    pub fn merge(&mut self, other: Group) {
        let _ = self.sends.add(&other.sends);
        if !other.runs.is_empty() {
            self.defaults = other.defaults;
            self.add_settings(other.settings);
        }
        self.not_run += other.not_run;
        self.runs.extend(other.runs);
        for (scope, part) in other.parts {
            self.part(&scope).merge(part);
        }
    }

    /// The latency of sends over all runs that reached their end.
    pub fn distribution(&self) -> Distribution {
        Distribution::of(&self.sends)
    }

    /// The mean of a figure over the runs.
    pub fn mean(&self, figure: impl Fn(&Figures) -> Option<f64>) -> Option<Mean> {
        Mean::of(self.runs.iter().filter_map(figure))
    }

    /// The properties that did not hold, each with the number of such runs.
    pub fn broken(&self) -> BTreeMap<&str, usize> {
        let mut all = BTreeMap::new();
        for property in self.runs.iter().flat_map(|run| &run.broken) {
            *all.entry(property.as_str()).or_default() += 1;
        }
        all
    }
}
