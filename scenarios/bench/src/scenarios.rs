//! What the measurements of scenarios share: the standard scenario, and a run that must hold.

use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Scenario, Source};
use tribunal_reports::RunFolder;
use tribunal_world::run::{How, Trial, World, judge};

use crate::BenchError;
use crate::error::WrongResult;

pub(crate) const STANDARD: (&str, &str) = ("scenarios/bench/standard.toml", include_str!("../standard.toml"));

/// The folder of the recorded run.
pub(crate) const OUT: &str = "target/tribunal/bench";

pub(crate) fn parse((path, text): (&str, &str)) -> Scenario {
    Scenario::parse(Source::new(path, text)).unwrap_or_else(|wrong| panic!("a scenario of the bench:\n{wrong}"))
}

/// Executes a run, which must hold.
pub(crate) fn run(world: &dyn World, plan: &Plan, folder: Option<&RunFolder>) -> Result<Trial, BenchError> {
    let mut trial = world.run(plan, &How { folder, ..How::default() })?;
    let [violations, ..] = judge(&plan.expect, std::mem::take(&mut trial.violations));
    let Some(violation) = violations.first() else { return Ok(trial) };
    let replay = CommandLine::new("replay").word(&plan.path).option("--seed", &format!("{:#x}", plan.seed)).finish();
    Err(BenchError::Violated(WrongResult::Run {
        scenario: plan.scenario.to_string(),
        seed: plan.seed,
        property: violation.property.name().to_string(),
        detail: violation.detail.clone(),
        replay,
    }))
}
