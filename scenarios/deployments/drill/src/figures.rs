//! Every key figure of a run, and when it is clearly worse than that of another run.

use tribunal_explain::Harm;
use tribunal_reports::thousands;
use tribunal_reports::words::duration;

use crate::run::{Run, longest_wait};

/// A figure is clearly worse above this multiple, plus a margin.
const FACTOR: f64 = 2.0;
/// The seconds by which a heartbeat or an election lengthens a wait by chance.
const WAIT_MARGIN: f64 = 3.0;
const LATENCY_MARGIN: f64 = 0.5;
/// Kafka's `auto.commit.interval.ms`, in seconds.
const COMMIT_INTERVAL: f64 = 5.0;

pub(crate) struct Figure {
    pub(crate) name: &'static str,
    /// Its name in JSON.
    pub(crate) key: &'static str,
    pub(crate) unit: Unit,
    /// What a worse value means.
    pub(crate) harm: Harm,
    pub(crate) of: fn(&Run) -> Option<f64>,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Unit {
    Count,
    /// Records that accumulate while clients wait.
    Backlog,
    /// Seconds of a percentile of sends.
    Latency,
    /// Seconds in which writes wait.
    Outage,
    /// Seconds in which consumers wait.
    Stall,
    /// Seconds in which any client waits.
    Call,
}

const fn figure(name: &'static str, key: &'static str, unit: Unit, harm: Harm, of: fn(&Run) -> Option<f64>) -> Figure {
    Figure { name, key, unit, harm, of }
}

pub(crate) const FIGURES: &[Figure] = &[
    figure("lost", "lost", Unit::Count, Harm::Lost, |run| Some(run.figures().lost? as f64)),
    figure("vanished topics", "vanished_topics", Unit::Count, Harm::Lost, |run| {
        Some(run.figures().vanished_topics.len() as f64)
    }),
    figure("duplicated", "duplicated", Unit::Count, Harm::Duplicated, |run| Some(run.figures().duplicated? as f64)),
    figure("skipped", "skipped", Unit::Count, Harm::Skipped, |run| Some(run.figures().skipped? as f64)),
    figure("lost commits", "lost_commits", Unit::Count, Harm::CommitLost, |run| Some(run.committed_repeats? as f64)),
    figure("redelivered", "redelivered", Unit::Backlog, Harm::Redelivery, |run| Some(run.figures().redelivered as f64)),
    figure("failed", "failed", Unit::Count, Harm::FailedSends, |run| Some(run.figures().failed as f64)),
    figure("unsent", "unsent", Unit::Backlog, Harm::FailedSends, |run| Some(run.figures().unsent as f64)),
    figure("replaced clients", "replaced_clients", Unit::Count, Harm::ReplacedClients, |run| {
        Some(run.figures().replaced_clients as f64)
    }),
    figure("write outage", "write_outage_s", Unit::Outage, Harm::LongWait, |run| {
        Some(run.figures().write_outage.as_ref()?.length_s)
    }),
    figure("consumer stall", "consumer_stall_s", Unit::Stall, Harm::LongWait, |run| {
        Some(run.figures().consumer_stall.as_ref()?.length_s)
    }),
    figure("send p99", "send_p99_s", Unit::Latency, Harm::LongWait, |run| run.figures().send_p99_s),
    figure("send p50", "send_p50_s", Unit::Latency, Harm::LongWait, |run| run.figures().send_p50_s),
    figure("blocked call", "blocked_call_s", Unit::Call, Harm::LongWait, |run| {
        Some(run.figures().blocked_call.as_ref()?.length_s)
    }),
    figure("peak lag", "peak_lag", Unit::Backlog, Harm::LongWait, |run| Some(run.figures().peak_lag? as f64)),
];

impl Figure {
    pub(crate) fn is_count(&self) -> bool {
        matches!(self.unit, Unit::Count | Unit::Backlog)
    }

    pub(crate) fn text(&self, value: f64) -> String {
        if self.is_count() { thousands(value as u64) } else { duration(value) }
    }

    pub(crate) fn value(&self, run: &Run) -> f64 {
        (self.of)(run).unwrap_or(0.0)
    }

    /// The value above which another run is clearly worse than this one. Whether a wait reaches a percentile, a call or a
    /// commit is chance, so those figures may be as bad as this run's waits allow.
    pub(crate) fn limit(&self, run: &Run) -> f64 {
        let (own, figures) = (self.value(run), &run.measured.figures);
        let outage = figures.write_outage.as_ref().map_or(0.0, |outage| outage.length_s);
        match self.unit {
            Unit::Count => own * FACTOR,
            Unit::Backlog => (own * FACTOR).max(run.rate * (longest_wait(figures) + COMMIT_INTERVAL + WAIT_MARGIN)),
            Unit::Latency => own.max(outage) * FACTOR + LATENCY_MARGIN,
            Unit::Outage => own * FACTOR + WAIT_MARGIN,
            Unit::Stall | Unit::Call => own.max(longest_wait(figures)) * FACTOR + WAIT_MARGIN,
        }
    }
}
