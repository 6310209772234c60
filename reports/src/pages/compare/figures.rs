//! The figures of a run in a comparison.

use std::collections::BTreeMap;

use hdrhistogram::Histogram;
use tribunal_contract::StableSort;

use super::doubts::Doubt;
use super::settings::Settings;
use crate::figures::data::Data;
use crate::figures::series::{Distribution, Series, Window, send_histogram};
use crate::figures::statistics::Mean;
use crate::{KeyFigures, Reading, ReportError, RunFolder};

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
    /// The mean time in seconds from a fault to the next leader's first acknowledgement. `None` without failovers.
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
    /// `None` for a folder without them.
    pub(super) key: Option<KeyFigures>,
    pub(super) doubt: Option<Doubt>,
}

impl Figures {
    /// A figure of sends, which means nothing without any.
    pub(crate) fn if_sent(&self, value: f64) -> Option<f64> {
        (!self.moments.is_empty()).then_some(value)
    }

    /// A figure of latency, which means nothing if every send was refused at once.
    pub(super) fn if_timed(&self, value: f64) -> Option<f64> {
        self.moments.iter().any(|moment| moment.p99_ms.is_some()).then_some(value)
    }
}

/// The sends that were due in a bin.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Moment {
    pub(super) at_s: f64,
    pub(super) sends: u64,
    /// Those that were acknowledged promptly.
    pub(super) prompt: u64,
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

/// Runs shown as one: those of a scenario or of one value of a sweep, or a single run.
#[derive(Debug)]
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
}

impl Group {
    /// A group without runs.
    pub fn new(label: String) -> Group {
        Group {
            label,
            runs: Vec::new(),
            not_run: 0,
            sends: send_histogram(None),
            settings: Settings::default(),
            defaults: String::new(),
        }
    }

    /// A key figure wins over its series, which leave out the waits of blocked sends if the folder has no `waits.json`.
    fn add_run(&mut self, data: &Data, series: &Series, key: Option<KeyFigures>, doubt: Option<Doubt>) {
        if !doubt.as_ref().is_some_and(|doubt| doubt.is_cut_short) {
            // Adding cannot fail: both histograms have the same precision and grow on demand.
            let _ = self.sends.add(send_histogram(Some(data)));
        }
        let of_key = |figure: fn(&KeyFigures) -> Option<f64>| key.as_ref().and_then(figure);
        let [p50_ms, _, p99_ms, max_ms] = series.latency.send.quantiles_ms;
        let p50_ms = of_key(|key| key.send_p50_s).map_or(p50_ms, |seconds| seconds * 1e3);
        let p99_ms = of_key(|key| key.send_p99_s).map_or(p99_ms, |seconds| seconds * 1e3);
        let outage_s = of_key(|key| Some(key.write_outage.as_ref()?.length_s)).unwrap_or(series.availability.longest_s);
        let ops = &data.operations;
        let records = ops.of_kind("send").chain(ops.of_kind("unsent")).count();
        let availability = &series.availability;
        self.defaults.clone_from(&data.conditions.defaults);
        // An empty `sum` is a negative zero.
        let unavailable = availability.windows.iter().map(Window::length_s).fold(0.0, |sum, length| sum + length);
        let failovers = series.recovery.rows.iter().filter_map(|row| row.acknowledged_s);
        let verdict = &data.verdict;
        let broken = verdict.violations.iter().chain(&verdict.expected).chain(&verdict.allowed);
        let mut broken: Vec<String> = broken.map(|violation| violation.property.clone()).collect();
        broken.stable_sort();
        broken.dedup();
        let mut settings = Settings::of(&data.plan);
        if !verdict.bugs.is_empty() {
            settings.set("planted bugs", verdict.bugs.join(", "));
        }
        self.add_settings(settings);
        let prompt = availability.prompt(data).overall;
        let moments = (0..data.bins.count).filter(|bin| prompt.sends[*bin] > 0).map(|bin| Moment {
            at_s: data.bins.middle_s(bin),
            sends: prompt.sends[bin],
            prompt: prompt.ok[bin],
            p99_ms: series.latency.by_bin.iter().find(|own| own.bin == bin).map(|own| own.quantiles_ms[2].max(1e-3)),
        });
        let faults = data.faults.iter().filter(|fault| fault.happened()).map(|fault| Fault {
            kind: fault.kind.clone(),
            title: crate::words::spell_brokers(&fault.title(), &[]),
            from_s: fault.began_s,
            to_s: fault.ended_s.unwrap_or(fault.began_s),
        });
        let (in_all, _) = availability.windows.iter().fold((0.0, f64::NEG_INFINITY), |(sum, until), window| {
            (sum + (window.end_s - window.start_s.max(until)).max(0.0), until.max(window.end_s))
        });
        self.runs.push(Figures {
            // The longest wait may be too short for a window.
            outages_s: outage_s.max(in_all),
            moments: moments.collect(),
            end_s: data.run.end_s,
            faults: faults.collect(),
            seed: verdict.seed.clone(),
            broken,
            available: of_key(|key| key.availability).or(prompt.total()),
            key,
            doubt,
            p50_ms,
            p99_ms,
            max_ms: max_ms.max(p99_ms),
            acknowledged: if records > 0 {
                availability.overall.ok.iter().sum::<u64>() as f64 / records as f64
            } else {
                1.0
            },
            unavailable_s: unavailable / availability.partitions.len().max(1) as f64,
            outage_s,
            delivery_s: (series.latency.delivery.count > 0).then(|| series.latency.delivery.quantiles_ms[3] / 1e3),
            failover_s: Mean::of(failovers).map(|mean| mean.mean),
        });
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
        let Reading { data, series, .. } = Reading::of(folder)?;
        let answer = folder.read_answer()?;
        let doubt = Doubt::of(&data, &answer, folder.path().join(crate::files::waits::FILE).exists());
        self.add_run(&data, &series, answer.figures, doubt);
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
