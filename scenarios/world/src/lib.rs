//! The simulated world: runs a plan on the kernel, with real brokers and clients, and judges it by the properties.
//!
//! It takes a [`Plan`](tribunal_language::plan::Plan) and [`How`] to run it, and returns a [`Trial`](run::Trial): the violations, the trace hash and, on request,
//! a run folder. A run has four phases:
//!
//! 1. *Warm-up*: the cluster starts, topics are created and every replica gets in sync. Then the workload's clock is at
//!    zero.
//! 2. *Safety*: clients work, and faults happen as planned.
//! 3. *Liveness*: everything is healed except what the plan says stays broken, and every partition must serve again within
//!    a bound.
//! 4. *Final reads*: once all producers know the outcome of their records, an auditor reads every partition from the
//!    beginning. Then the files and the answers of the brokers are examined.
//!
//! | for | open |
//! |---|---|
//! | the phases of a run | `phases.rs`, `phases/liveness.rs`, `phases/verdict.rs` |
//! | the machines of a plan | `build.rs`, `build/clients.rs`, `node.rs`, `apps/mod.rs` |
//! | applications of tests, and somebody else's client as a workload | `app.rs`, `stand_in.rs` |
//! | the effects of actions, and their targets | `faults/actions.rs`, `faults/disk_faults.rs`, `faults/membership.rs`, `faults/cuts.rs`, `faults/targets.rs` |
//! | the schedule of faults: triggers, tasks, healing | `faults.rs`, `faults/triggers.rs`, `faults/healing.rs` |
//! | broker settings, quotas, throttles and log directories on Kafka | `faults/operations.rs`, `apps/admin/configs.rs` |
//! | the damage that Kafka does not promise to survive | `faults/atlas.rs`, `faults/eligible.rs` |
//! | passing observations to the properties | `checks/observer.rs` |
//! | what applications hand to their clients, and get back | `apps/calls.rs`, `checks/feed.rs`, `phases/catch_up.rs` |
//! | the coverage that guides hunts | `checks/coverage.rs`, `checks/activities.rs` |
//! | the files and the answers of brokers at the end | `checks/examination.rs` |
//! | clients that fuzz every API | `fuzz/mod.rs` |
//! | runs of many seeds, verdicts, `must` and `sometimes` | `run/execute.rs`, `run/outcome.rs`, `run/tally.rs` |
//! | key figures, findings, their steps and remedies | `phases/answer.rs`, `findings/mod.rs` |
//! | runs inside turmoil and madsim | `hosted/mod.rs` |
//! | what a world can do; the brokers of any world | `capabilities.rs`, `cluster.rs` |
//! | runs on real brokers, such as Apache Kafka's | `external/mod.rs`, `phases/real.rs` |
//! | runs whose clients are a user's program | `phases/served.rs`, `checks/reported.rs` |
//! | the API of our own crates, and its released form | `internal.rs`, `compat/mod.rs` |
//! | request faults | `requests/mod.rs` |
//! | the files of a long run | `recording/spool.rs`, `phases/long.rs` |
//! | replays of the checker's counterexamples | `replay/counterexample.rs`, `replay/script.rs` |
//!
//! The world knows one run at a time. It knows neither which seeds are worth running nor what is shown to people.

mod app;
pub mod apps;
mod build;
#[doc(hidden)]
pub mod capabilities;
mod checks;
mod cluster;
mod compat;
#[doc(hidden)]
pub mod external;
mod faults;
mod findings;
mod fuzz;
pub mod hosted;
#[doc(hidden)]
pub mod internal;
mod node;
mod phases;
mod recording;
mod replay;
#[doc(hidden)]
pub mod requests;
pub mod run;
mod stand_in;

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

pub use app::{App, AppSpec, Extras, Watch, WatchSpec};
#[doc(hidden)]
pub use compat::real;
pub use compat::{StandIn, broker_config, creatable_topic, producers};
#[doc(hidden)]
pub use compat::{apply_settings, broker_settings, conditions, consumer_sessions};
pub use faults::cuts::shaped;
pub use faults::triggers::{Fired, Scene, Triggers};
pub use node::{Node, NodeInput, Packet, Report, digest_of};
/// The released names of [`ObservationLog`] and [`RunDetails`].
pub use recording::observation_log::{ObservationLog as Footage, RunDetails as Filmed};
pub use recording::observation_log::{ObservationLog, RunDetails, tell};
pub use replay::counterexample::Script;
pub use replay::script::{Followed, follow, follow_into};
pub use stand_in::{Duty, Part};
use tribunal_language::internal::Plan;
use tribunal_reports::{Answer, ReportError};

use crate::internal::{How, Trial, World};

/// Runs plans on the kernel.
#[derive(Clone, Copy, Debug, Default)]
pub struct KernelWorld;

impl World for KernelWorld {
    fn can_branch(&self) -> bool {
        true
    }

    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.trial_with(plan, how, &Extras::default())
    }

    fn answer(&self, plan: &Plan, how: &How<'_>) -> Result<(Trial, Answer), ReportError> {
        self.answer_with(plan, how, &Extras::default())
    }
}

impl KernelWorld {
    /// Runs a plan with the extras of a test.
    ///
    /// # Errors
    /// If writing into the folder fails.
    #[doc(hidden)]
    pub fn trial_with(&self, plan: &Plan, how: &How<'_>, extras: &Extras) -> Result<Trial, ReportError> {
        run_plan(plan, how, extras, how.folder.map(|_| Rc::default()).as_ref())
    }

    /// The same, with the run's answer.
    #[doc(hidden)]
    pub fn answer_with(&self, plan: &Plan, how: &How<'_>, extras: &Extras) -> Result<(Trial, Answer), ReportError> {
        let answer = Rc::default();
        Ok((run_plan(plan, how, extras, Some(&answer))?, answer.take()))
    }
}

fn run_plan(
    plan: &Plan,
    how: &How<'_>,
    extras: &Extras,
    answer: Option<&Rc<Cell<Answer>>>,
) -> Result<Trial, ReportError> {
    if plan.workloads.iter().any(|workload| workload.driver().is_some())
        || !capabilities::Capabilities::left_to_kafka(plan).is_empty()
    {
        capabilities::Capabilities::SIMULATOR.error("sim", plan).map_or(Ok(()), Err)?;
    }
    let mut run = phases::Run::new(plan, how, extras, None);
    answer.into_iter().for_each(|cell| run.answer_into(cell));
    let is_explainable = run.output.is_explainable.clone();
    let mut trial = complete(run.finish(&mut |_| Ok(how.folder.cloned())))?;
    if let Some(folder) = how.folder.filter(|_| is_explainable.get() && !trial.violations.is_empty()) {
        let (again, explained) = KernelWorld.answer_with(plan, &How { folder: None, explain: true, ..*how }, extras)?;
        if again.trace_hash == trial.trace_hash {
            trial.violations = again.violations;
            folder.write_answer(&explained)?;
            answer.into_iter().for_each(|cell| cell.set(explained.clone()));
        }
    }
    Ok(trial)
}

/// Runs phases on the kernel alone, where they never wait.
fn complete<T>(phases: impl Future<Output = T>) -> T {
    match pin!(phases).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("the phases wait only for an external network"),
    }
}

/// The nodes of the brokers in a cluster with this number of brokers.
pub fn broker_nodes(brokers: u32) -> Vec<tribunal_contract::NodeId> {
    (1..=brokers).map(tribunal_contract::NodeId).collect()
}
