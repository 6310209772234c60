//! Runs one seed of a scenario for its key figures.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use tribunal_language::{Plan, Scenario};
use tribunal_reports::{KeyFigures, ReportError, RunFolder, TopicFigures, own_file};
use tribunal_world::run::{
    How, Kept, RunError, RunOptions, RunOutcome, RunRequest, Subject, World, execute, run_caught,
};

/// A run with its figures.
pub struct Measured {
    /// Its verdict and violations.
    pub run: RunOutcome,
    /// Empty if the run ended early.
    pub figures: KeyFigures,
    /// The figures of each topic.
    pub topics: BTreeMap<String, TopicFigures>,
}

/// Writes a run folder below `out` only for real brokers, whose run cannot be repeated.
pub fn measure(scenario: &Arc<Scenario>, seed: u64, world: &dyn World, out: &Path) -> Result<Measured, RunError> {
    if world.runs_in_real_time() {
        return record(scenario, seed, world, out);
    }
    let plan = Plan::generate(scenario, seed);
    let mut trial = run_caught(world, &plan, &How { answer: true, ..How::default() })?;
    let answer = std::mem::take(&mut trial.answer);
    Ok(Measured {
        run: RunOutcome::of(&plan, trial, &[]),
        figures: answer.figures.unwrap_or_default(),
        topics: answer.topics,
    })
}

/// Writes a run folder with its report below `out`.
pub fn record(scenario: &Arc<Scenario>, seed: u64, world: &dyn World, out: &Path) -> Result<Measured, RunError> {
    let request = RunRequest { subject: Subject::Seed(scenario.clone(), seed), recorded: None, required: false };
    let mut kept = Kept::default();
    execute(&[request], &RunOptions { report: true, ..RunOptions::quiet(out.to_owned()) }, world, &mut kept)?;
    let folder = kept.runs[0].folder.clone().unwrap_or_else(|| RunFolder::path_of(out, &scenario.name, seed));
    let answer = RunFolder::open(&folder)?.read_answer()?;
    Ok(Measured { run: kept.runs.remove(0), figures: answer.figures.unwrap_or_default(), topics: answer.topics })
}

/// Writes a generated scenario, as [`own_file::write_scenario`] does.
pub fn save(path: &Path, text: &str) -> Result<(), RunError> {
    Ok(own_file::write_scenario(path, text).map_err(|source| ReportError::Io { path: path.to_owned(), source })?)
}
