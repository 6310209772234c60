//! Released requests for runs, and the functions that execute and judge them.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_common::Bug;
use tribunal_language::internal::Released;
use tribunal_language::plan::Plan;
use tribunal_language::{Expect, Scenario};
use tribunal_model::Property;
use tribunal_reports::ReportError;

use super::{Adapted, Trial, World};
use crate::hosted::{Hosts, Simulator, Slot};
use crate::internal::{self, How, RunError, RunOptions, RunOutcome, Summary, Tally, Violation};
use crate::run::Reporter;
use crate::{Extras, KernelWorld};

/// A request to run a plan.
#[derive(Clone, Debug)]
pub struct RunRequest {
    /// The plan to run.
    pub subject: Subject,
    /// For a replay: the trace hash that it must have.
    pub recorded: Option<u64>,
    /// Whether the requests include all the scenario's own seeds. Then the runs together must show what the scenario
    /// asks for.
    pub required: bool,
}

/// The plan to run. A scenario's plan is made when it is needed, so that thousands of plans need not be kept in memory.
#[derive(Clone, Debug)]
pub enum Subject {
    /// A plan, and the path of its file.
    Plan(Arc<Plan>, String),
    /// A scenario with a seed.
    Seed(Arc<Scenario>, u64),
}

impl Subject {
    /// The plan.
    pub fn plan(&self) -> Arc<Plan> {
        match self {
            Subject::Plan(plan, _) => plan.clone(),
            Subject::Seed(scenario, seed) => Arc::new(Plan::generate(scenario, *seed)),
        }
    }

    /// The scenario's name.
    pub fn scenario(&self) -> &str {
        match self {
            Subject::Plan(plan, _) => &plan.scenario,
            Subject::Seed(scenario, _) => &scenario.name,
        }
    }

    /// The path of its file.
    pub fn path(&self) -> &str {
        match self {
            Subject::Plan(_, path) => path,
            Subject::Seed(scenario, _) => &scenario.path,
        }
    }

    /// Its expectations.
    pub fn expect(&self) -> &Expect {
        match self {
            Subject::Plan(plan, _) => &plan.expect,
            Subject::Seed(scenario, _) => &scenario.expect,
        }
    }
}

/// Executes the runs and reports each in the order of the requests, whatever the number of jobs.
///
/// # Errors
/// If a run's folder cannot be written.
pub fn execute(
    requests: &[RunRequest],
    options: &RunOptions,
    world: &dyn World,
    reporter: &mut dyn Reporter,
) -> Result<Summary, RunError> {
    // Thousands of seeds share a scenario.
    let mut scenarios = BTreeMap::new();
    let requests = requests.iter().map(|RunRequest { subject, recorded, required }| {
        let subject = match subject {
            Subject::Plan(plan, path) => internal::Subject::Plan(Arc::new(plan.to_working()), path.clone()),
            Subject::Seed(scenario, seed) => {
                let shared = scenarios.entry(Arc::as_ptr(scenario)).or_insert_with(|| Arc::new(scenario.to_working()));
                internal::Subject::Seed(shared.clone(), *seed)
            }
        };
        internal::RunRequest { subject, recorded: *recorded, required: *required }
    });
    internal::execute(&Vec::from_iter(requests), options, &Adapted(world), reporter)
}

/// Runs a plan. A panic becomes a violation and never ends the tool.
///
/// # Errors
/// If writing into the folder fails.
pub fn run_caught(world: &dyn World, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    internal::run_caught(&Adapted(world), &plan.to_working(), how).map(Trial::from)
}

/// Sorts violations by what the scenario says: those that fail the run, those it expects, and those it allows.
///
/// An invariant or a lack of progress fails the run unless the scenario expects or allows it. An anomaly of the history
/// fails the run if the scenario names it in `never`.
pub fn judge(expect: &Expect, found: Vec<Violation>) -> [Vec<Violation>; 3] {
    internal::judge(&expect.to_working(), found)
}

/// Whether a violation of this property fails the run. `topic` is the topic of its partition, if it has one.
pub fn counts(expect: &Expect, property: Property, topic: Option<&str>) -> bool {
    internal::counts(&expect.to_working(), property, topic)
}

impl Tally {
    /// A tally without runs. `required` says whether the runs will include all the scenario's own seeds.
    pub fn new(scenario: &str, path: &str, expect: &Expect, required: bool) -> Tally {
        Tally::of(scenario, path, &expect.to_working(), required)
    }
}

impl RunOutcome {
    /// The outcome of a trial by itself, without a folder or another run to compare with.
    #[doc(hidden)]
    pub fn new(plan: &Plan, trial: Trial, bugs: &[Bug]) -> RunOutcome {
        RunOutcome::of(&plan.to_working(), trial.into(), bugs)
    }
}

impl KernelWorld {
    /// Runs a plan with the extras of a test.
    ///
    /// # Errors
    /// If writing into the folder fails.
    pub fn run_with(&self, plan: &Plan, how: &How<'_>, extras: &Extras) -> Result<Trial, ReportError> {
        self.trial_with(&plan.to_working(), how, extras).map(Trial::from)
    }
}

impl Hosts {
    /// The hosts that run a plan.
    ///
    /// # Errors
    /// If the plan is [`unsupported`](super::unsupported), or the folder cannot be written.
    pub fn of_plan(
        simulator: &'static dyn Simulator,
        plan: &Plan,
        how: &How<'_>,
    ) -> Result<(Hosts, Slot<Result<Trial, ReportError>>), ReportError> {
        Hosts::running(simulator, &plan.to_working(), how)
    }
}
