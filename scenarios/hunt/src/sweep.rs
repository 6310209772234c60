//! Sweeps: runs of a scenario at each value of a knob, over seeds.

pub(crate) mod request;

use tribunal_reports::compare::Comparison;
use tribunal_world::run::Summary;

pub use self::request::SweepRequest;

/// The result of a sweep.
#[derive(Debug)]
pub struct SweepOutcome {
    /// The figures of the runs, by value.
    pub comparison: Comparison,
    /// The number of runs of each verdict.
    pub summary: Summary,
    /// The runs that failed: value, seed and violation.
    pub violated: Vec<(String, u64, String)>,
    /// The notes of the runs. Of those that differ only in their figures, a point keeps the first.
    pub notes: Vec<String>,
}
