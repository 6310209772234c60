//! The released API, on the released forms of scenarios and plans. It converts and calls [`crate::internal`].

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use proptest::strategy::Strategy;
use tribunal_common::Bug;
use tribunal_language::internal::{self as working, Released};
use tribunal_language::plan::Plan;
use tribunal_language::{Diagnostics, Fault, Scenario, ScenarioFault, Seeds, Source, Workload};
use tribunal_reports::hunt::{HuntRecord, ShrinkRecord};
use tribunal_world::internal::Adapted;
use tribunal_world::run::{RunError, Signature, Violation, World};

use crate::shrink::Size;
use crate::space::whole;
use crate::sweep::SweepOutcome;
use crate::{HuntOptions, HuntReporter, internal};

/// The result of a hunt.
#[derive(Clone, Debug)]
pub struct Hunted {
    /// The record, for keeping and merging.
    pub record: HuntRecord,
    /// The first failure of each signature, in the order of the seeds.
    pub failures: Vec<Failure>,
    /// Seeds whose plan ran twice with different traces.
    pub not_deterministic: Vec<u64>,
    /// The first seed that was not run; none if all were.
    pub go_on_at: Option<u64>,
}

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

impl Failure {
    /// The common identity of failures with the same cause.
    pub fn signature(&self) -> &Signature {
        &self.violation.signature
    }
}

/// Hunts in the given scenarios, or in the whole space and the catalog if none are given. The hunt ends when the seeds
/// or the budget are used up, or when `stop` is set.
///
/// # Errors
/// If a folder cannot be written, or the space draws an invalid scenario.
pub fn hunt(
    files: &[Arc<Scenario>],
    options: &HuntOptions,
    world: &dyn World,
    stop: &AtomicBool,
    reporter: &mut dyn HuntReporter,
) -> Result<Hunted, RunError> {
    let files = Vec::from_iter(files.iter().map(|file| Arc::new(file.to_working())));
    let internal::Hunted { record, failures, not_deterministic, go_on_at, .. } =
        crate::hunter::hunt_with(false, &files, options, &Adapted(world), stop, reporter)?;
    let failures = failures.into_iter().map(|failure| Failure {
        scenario: Arc::new(released_scenario(Arc::unwrap_or_clone(failure.scenario))),
        plan: Arc::new(released_plan(Arc::unwrap_or_clone(failure.plan))),
        violation: failure.violation,
        folder: failure.folder,
    });
    Ok(Hunted { record, failures: failures.collect(), not_deterministic, go_on_at })
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The small plan, including the failure that was found.
    pub plan: Plan,
    /// The failure of the small plan.
    pub violation: Violation,
    /// The size of the original plan.
    pub before: Size,
    /// The size of the small plan.
    pub after: Size,
    /// The number of runs.
    pub runs: u64,
    /// The time that shrinking took.
    pub wall: Duration,
}

/// Shrinks a plan that fails with these bugs planted. None if the plan does not fail.
///
/// # Errors
/// If runs cannot be executed.
pub fn shrink(plan: &Plan, bugs: &[Bug], max_runs: u64, world: &dyn World) -> Result<Option<Shrunk>, RunError> {
    let shrunk = internal::shrink(&plan.to_working(), bugs, max_runs, &Adapted(world))?;
    Ok(shrunk.map(|internal::Shrunk { plan, violation, before, after, runs, wall }| Shrunk {
        plan: released_plan(plan),
        violation,
        before,
        after,
        runs,
        wall,
    }))
}

impl Shrunk {
    /// Saves the plan as a regression in a folder. Returns its path.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn save(&self, folder: &Path) -> std::io::Result<PathBuf> {
        self.to_working().save(folder)
    }

    /// The result as a hunt's record has it.
    pub fn record(&self, path: &Path) -> ShrinkRecord {
        self.to_working().record(path)
    }

    fn to_working(&self) -> internal::Shrunk {
        let Shrunk { before, after, runs, wall, .. } = *self;
        let (plan, violation) = (self.plan.to_working(), self.violation.clone());
        internal::Shrunk { plan, violation, before, after, runs, wall }
    }
}

impl Size {
    /// The size of a plan.
    pub fn of(plan: &Plan) -> Size {
        Size::of_plan(&plan.to_working())
    }
}

/// A request for a sweep.
#[derive(Clone, Debug)]
pub struct SweepRequest {
    /// The scenario with the sweep.
    pub scenario: Scenario,
    /// The seeds; none uses the scenario's own.
    pub seeds: Option<Seeds>,
    /// The number of runs at a time.
    pub jobs: NonZeroUsize,
    /// The folder of the comparison. Run folders are removed once they have been read.
    pub out: PathBuf,
}

impl SweepRequest {
    /// Executes all runs. Calls `done` after each, on the thread of the run.
    ///
    /// # Errors
    /// If the scenario has no sweep, or a folder cannot be written or read.
    pub fn run(&self, world: &dyn World, done: &(dyn Fn() + Sync)) -> Result<SweepOutcome, RunError> {
        self.to_working().run(&Adapted(world), done)
    }

    /// The number of runs.
    ///
    /// # Errors
    /// If the scenario has no sweep, or too many runs.
    pub fn runs(&self) -> Result<u64, RunError> {
        self.to_working().runs()
    }

    fn to_working(&self) -> internal::SweepRequest {
        internal::SweepRequest {
            scenario: self.scenario.to_working(),
            seeds: self.seeds,
            jobs: self.jobs,
            out: self.out.clone(),
        }
    }
}

/// The scenario that a seed draws from the space. The same seed always draws the same one. `name` becomes its name.
pub fn draw(seed: u64, name: &str) -> Scenario {
    released_scenario(whole::draw(seed, name))
}

/// The scenario as it is run. It is parsed from the text of its file, so that lines are known and the run is the one of
/// the file.
///
/// # Errors
/// If the space has drawn an invalid scenario, which is a bug of the space.
pub fn written(scenario: &Scenario, path: &str) -> Result<Scenario, Diagnostics> {
    Scenario::parse(Source::new(path, scenario.to_toml()))
}

/// Scenarios with faults of all kinds.
pub fn scenario() -> impl Strategy<Value = Scenario> {
    whole::scenario().prop_map(released_scenario)
}

/// Scenarios in which a partition's leaders change while its replicas differ in their logs and in what they know.
pub fn unrest() -> impl Strategy<Value = Scenario> {
    whole::unrest().prop_map(released_scenario)
}

/// A drawn scenario without the keys, faults and workloads that its released form lacks.
fn released_scenario(mut drawn: working::Scenario) -> Scenario {
    drawn.faults.retain(|fault| ScenarioFault::from_working(fault).is_ok());
    drawn.workloads.retain(|workload| Workload::from_working(workload).is_ok());
    Scenario::from_working(&drawn).expect("only faults and workloads have newer variants")
}

/// A drawn plan without the keys, faults and workloads that its released form lacks.
fn released_plan(mut drawn: working::Plan) -> Plan {
    drawn.faults.retain(|fault| Fault::from_working(fault).is_ok());
    drawn.workloads.retain(|workload| Workload::from_working(workload).is_ok());
    Plan::from_working(&drawn).expect("only faults and workloads have newer variants")
}
