//! Orders the runs of a scenario from the best to the worst.

use std::time::Duration;

use tribunal_reports::Outage;

use super::outcome::{RunOutcome, Verdict};

/// How bad a run is. Each field counts more than all later ones, and a figure that the run lacks counts least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Severity {
    /// The verdict.
    pub verdict: Verdict,
    /// The acknowledged records that are lost.
    pub lost: u64,
    /// The records that readers have skipped.
    pub skipped: u64,
    /// The surplus copies of records.
    pub duplicated: u64,
    /// The longest write outage.
    pub outage: Option<Duration>,
    /// The longest consumer stall.
    pub stall: Option<Duration>,
}

impl Severity {
    /// The severity of a run.
    pub fn of(run: &RunOutcome) -> Severity {
        let figures = run.answer.figures.as_ref();
        let length = |wait: &Option<Outage>| Duration::try_from_secs_f64(wait.as_ref()?.length_s).ok();
        Severity {
            verdict: run.verdict,
            lost: figures.and_then(|own| own.lost).unwrap_or(0),
            skipped: figures.and_then(|own| own.skipped).unwrap_or(0),
            duplicated: figures.and_then(|own| own.duplicated).unwrap_or(0),
            outage: figures.and_then(|own| length(&own.write_outage)),
            stall: figures.and_then(|own| length(&own.consumer_stall)),
        }
    }
}
