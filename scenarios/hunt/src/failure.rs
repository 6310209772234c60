//! Failures that a hunt finds: their explanation, their signature and their folder.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use tribunal_common::Bug;
use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Scenario};
use tribunal_reports::RunFolder;
use tribunal_reports::hunt::{FailureRecord, FirstFailure};
use tribunal_world::run::{
    EndsAt, How, Reporter, RunError, RunOptions, RunOutcome, RunRequest, ScenarioOutcome, Signature, Subject, Summary,
    Violation, World, execute, judge, run_caught,
};

/// A run of a hunt that failed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The scenario.
    pub scenario: Arc<Scenario>,
    /// The run as a plan.
    pub plan: Arc<Plan>,
    /// The first violation, explained.
    pub violation: Violation,
    /// The run's folder, if it was written.
    pub folder: Option<PathBuf>,
}

/// Runs a plan. Returns the violation that ends the run, or the first one if none does, explained; and the trace hash.
/// None if no property broke.
pub(crate) fn explained(
    plan: &Plan,
    bugs: &[Bug],
    ends_at: EndsAt,
    world: &dyn World,
) -> Result<(Option<Violation>, u64), RunError> {
    let how = How { bugs, explain: true, ends_at, ..How::default() };
    let trial = run_caught(world, plan, &how)?;
    let [violations, ..] = judge(&plan.expect, trial.violations);
    let is_asked = |violation: &Violation| match ends_at {
        EndsAt::None | EndsAt::First => true,
        EndsAt::Property(only) => violation.property == only,
    };
    Ok((violations.into_iter().find(is_asked), trial.trace_hash))
}

impl Failure {
    /// The common identity of failures with the same cause.
    pub fn signature(&self) -> &Signature {
        &self.violation.signature
    }

    /// Writes the run's folder, including the scenario.
    pub(super) fn write(&mut self, bugs: &[Bug], out: &Path, report: bool, world: &dyn World) -> Result<(), RunError> {
        let (folder, _lock) = run_into_folder(&self.plan, bugs, out, report, world)?;
        folder.write_text("scenario.toml", &self.scenario.to_toml())?;
        self.folder = Some(folder.path().to_owned());
        Ok(())
    }

    /// The failure as a hunt's record has it. For a branch, the hunt's seed is not the plan's.
    pub(super) fn record(&self, seed: u64, bugs: &[Bug]) -> FailureRecord {
        let seed = format!("{seed:#x}");
        let folder = self.folder.as_ref().map(|folder| folder.display().to_string()).unwrap_or_default();
        let replay = CommandLine::new("replay");
        let replay = match self.folder {
            Some(_) => replay.word(&folder),
            None => replay.word(&self.plan.path).option("--seed", &seed).bugs(bugs),
        };
        FailureRecord {
            signature: self.signature().to_string(),
            property: self.violation.property.name().to_owned(),
            tuple: self.signature().tuple.clone(),
            seeds: [seed.clone()].into(),
            first: FirstFailure {
                seed,
                detail: self.violation.detail.clone(),
                chain: self.violation.chain.clone(),
                replay: replay.finish(),
                folder,
                shrunk: None,
            },
        }
    }
}

/// Runs a plan, and writes its folder below `out`. Other hunts leave the folder alone until the second result is dropped.
pub(crate) fn run_into_folder(
    plan: &Arc<Plan>,
    bugs: &[Bug],
    out: &Path,
    report: bool,
    world: &dyn World,
) -> Result<(RunFolder, Option<std::fs::File>), RunError> {
    let path = RunFolder::path_of(out, &plan.scenario, plan.seed);
    let lock = RunFolder::wait_for(path.parent().unwrap_or(out))?;
    // The request names the plan in this folder, so an earlier one there would count as its input, and be kept.
    RunFolder::create(&path)?;
    let name = path.join("plan.toml").display().to_string();
    let request = RunRequest { subject: Subject::Plan(plan.clone(), name), recorded: None, required: false };
    let options = RunOptions { bugs: bugs.to_vec(), report, ..RunOptions::quiet(out.to_owned()) };
    execute(&[request], &options, world, &mut IntoFolder)?;
    Ok((RunFolder::open(&path)?, lock))
}

/// Asks for findings and remedies, which a hunt reads from the folder.
struct IntoFolder;

impl Reporter for IntoFolder {
    fn started(&mut self, _: u64) {}
    fn run(&mut self, _: &RunOutcome) {}
    fn scenario(&mut self, _: &ScenarioOutcome) {}
    fn finished(&mut self, _: &Summary) {}

    fn wants_answers(&self) -> bool {
        true
    }
}
