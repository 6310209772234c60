//! Why a hunt or a sweep cannot go on, other than through one of its runs.

use std::path::PathBuf;

use tribunal_language::Diagnostics;
use tribunal_world::run::RunError;

/// Why a seed of a hunt has no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SeedError {
    #[error("the hunt has ended during its run")]
    Unfinished,
    #[error("seed {seed:#x} drew no valid scenario:\n{mistakes}")]
    InvalidScenario { seed: u64, mistakes: Diagnostics },
}

/// Why a sweep cannot be run.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SweepError {
    #[error("{scenario}: there is no [sweep]")]
    NoSweep { scenario: String },
    #[error("{runs} runs are more than the limit of {limit}: narrow --seeds")]
    TooManyRuns { runs: u64, limit: u64 },
    #[error("{0}")]
    InvalidPoint(Diagnostics),
    #[error("a run was not reported")]
    UnreportedRun,
    #[error("{}: {source}", path.display())]
    FolderStays { path: PathBuf, source: std::io::Error },
}

impl From<SeedError> for RunError {
    fn from(error: SeedError) -> RunError {
        RunError::OfCaller(error.into())
    }
}

impl From<SweepError> for RunError {
    fn from(error: SweepError) -> RunError {
        RunError::OfCaller(error.into())
    }
}
