//! Repeats a long run for the files that its folder leaves out.

use std::path::Path;

use tribunal_contract::Span;
use tribunal_language::parse_seed;
use tribunal_reports::{ReportError, RunFolder};
use tribunal_world::KernelWorld;
use tribunal_world::run::{How, run_caught};

use super::select;
use super::wrong::Wrong;

/// The reason that a long run's files could not be made again.
#[derive(Debug, thiserror::Error)]
pub(super) enum RepeatError {
    #[error(transparent)]
    Files(#[from] ReportError),
    #[error(
        "{0}: this folder of a long run has no trace or history, and this build does not repeat the run exactly; \
         use the build that made it, or export the new run that `tribunal replay {0} --all-files` makes"
    )]
    OtherRun(String),
}

/// Why a stored run was not repeated.
pub(super) enum Unrepeated {
    /// Its plan or its verdict is wrong.
    Wrong(Wrong),
    Failed(RepeatError),
}

impl From<ReportError> for Unrepeated {
    fn from(error: ReportError) -> Unrepeated {
        Unrepeated::Failed(error.into())
    }
}

/// Repeats the run of a brief folder with all files into the empty folder `scratch`, which also gets the run's verdict.
pub(super) fn repeat(brief: &RunFolder, scratch: &Path) -> Result<RunFolder, Unrepeated> {
    let (request, bugs) = select::replay(brief.path(), None).map_err(Unrepeated::Wrong)?;
    let plan = request.subject.plan();
    let folder = RunFolder::create(scratch)?;
    let verdict = brief.read_verdict()?;
    // A run that `--until` or a limit has ended is repeated up to the same time.
    let until = brief.read_answer()?.cut_short_s.map(|end_s| Span((end_s * 1e9).round() as u64));
    let trial = run_caught(&KernelWorld, &plan, &How { bugs: &bugs, folder: Some(&folder), until, ..How::default() })?;
    if parse_seed(&verdict.trace_hash).ok() != Some(trial.trace_hash) {
        return Err(Unrepeated::Failed(RepeatError::OtherRun(brief.path().display().to_string())));
    }
    folder.write_text("plan.toml", &plan.to_toml())?;
    folder.write_verdict(&verdict)?;
    Ok(folder)
}
