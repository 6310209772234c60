//! The simulated world: runs a plan on the kernel, with real brokers and clients, and judges it by the properties.
//!
//! It takes a [`Plan`] and [`How`] to run it, and returns a [`Trial`]: the violations, the trace hash and, on request,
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
//! | the effects of actions, and their targets | `faults/actions.rs`, `faults/disk_faults.rs`, `faults/held_writes.rs`, `faults/membership.rs`, `faults/cuts.rs`, `faults/targets.rs` |
//! | the schedule of faults: triggers, tasks, healing | `faults.rs`, `faults/triggers.rs`, `faults/healing.rs` |
//! | broker settings, quotas, throttles and log directories on Kafka | `faults/operations.rs`, `apps/admin/configs.rs` |
//! | the damage that Kafka does not promise to survive | `faults/atlas.rs`, `faults/eligible.rs` |
//! | passing observations to the properties | `checks/observer.rs` |
//! | what applications hand to their clients, and get back | `apps/calls.rs`, `checks/feed.rs`, `phases/catch_up.rs` |
//! | the coverage that guides hunts | `checks/coverage.rs`, `checks/activities.rs` |
//! | the files and the answers of brokers at the end | `checks/examination.rs` |
//! | clients that fuzz every API | `fuzz/mod.rs` |
//! | runs of many seeds, verdicts, `must` and `sometimes` | `run/execute.rs`, `run/jobs.rs`, `run/outcome.rs`, `run/tally.rs` |
//! | faults that did not happen, and runs without records | `faults/deviations.rs`, `phases/untested.rs`, `run/untested.rs` |
//! | key figures, and the findings and remedies from `tribunal-explain` | `phases/key_figures.rs`, `phases/answer.rs`, `run/remedies.rs` |
//! | runs inside turmoil and madsim | `hosted/mod.rs` |
//! | what a world can do; the brokers of any world | `capabilities.rs`, `cluster.rs` |
//! | runs on real brokers, such as Apache Kafka's | `external/mod.rs`, `phases/real.rs` |
//! | runs whose clients are a user's program | `phases/served.rs`, `checks/reported.rs` |
//! | request faults | `requests/mod.rs` |
//! | the files of a long run | `recording/spool.rs`, `phases/long.rs` |
//! | replays of the checker's counterexamples | `replay/counterexample.rs`, `replay/script.rs` |
//!
//! The world knows one run at a time. It knows neither which seeds are worth running nor what is shown to people.

mod app;
pub mod apps;
mod build;
pub mod capabilities;
mod checks;
mod cluster;
pub mod external;
mod faults;
mod fuzz;
pub mod hosted;
mod node;
mod phases;
mod recording;
mod replay;
pub mod requests;
pub mod run;
mod stand_in;

use std::pin::pin;
use std::task::{Context, Poll, Waker};

pub use app::{App, AppSpec, Extras, Watch, WatchSpec};
pub use build::{apply_settings, broker_config, broker_settings, conditions, consumer_sessions, producers};
pub use checks::activities::{Activities, Activity, Occurrence};
pub use faults::triggers::{Fired, Scene};
pub use node::{Node, NodeInput, Packet, Report, digest_of};
pub use recording::broker_log::{LogLine, LogSource, LoggedBroker, broker_log};
pub use recording::observation_log::{ObservationLog, RunDetails, tell};
pub use replay::counterexample::Script;
pub use replay::errors::{FollowError, ScriptError, StepError};
pub use replay::script::{Followed, follow, follow_into};
pub use stand_in::{Duty, Part, StandIn};
use tribunal_language::Plan;
use tribunal_reports::ReportError;

use crate::capabilities::Capabilities;
use crate::run::{How, Trial, World};

/// Runs plans on the kernel.
#[derive(Clone, Copy, Debug, Default)]
pub struct KernelWorld;

impl World for KernelWorld {
    fn can_branch(&self) -> bool {
        true
    }

    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        KernelWithExtras(&Extras::default()).run(plan, how)
    }
}

/// Runs plans on the kernel, with the applications and properties that a test adds.
#[derive(Clone, Copy, Debug)]
pub struct KernelWithExtras<'e>(pub &'e Extras);

impl World for KernelWithExtras<'_> {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        refuse_what_needs_processes(plan)?;
        let run = phases::Run::new(plan, how, self.0, None);
        // `finish` consumes the run, and sets this cell if the trace was too long to stay in memory.
        let needs_second_run = run.output.needs_second_run.clone();
        let mut trial = complete(run.finish(&mut |_| Ok(how.folder.cloned())))?;
        if let Some(folder) = how.folder
            && needs_second_run.get()
            && !trial.violations.is_empty()
        {
            // Without a folder, a run keeps its whole trace in memory, and so finds the causal chains.
            let again = self.run(plan, &How { folder: None, explain: true, answer: true, ..*how })?;
            if again.trace_hash == trial.trace_hash {
                (trial.violations, trial.answer) = (again.violations, again.answer);
                folder.write_answer(&trial.answer)?;
            }
        }
        Ok(trial)
    }
}

/// Refuses a plan with a client library, or with a feature that only Apache Kafka has.
/// The kernel would otherwise run the plan without them, and its verdict would mislead.
fn refuse_what_needs_processes(plan: &Plan) -> Result<(), ReportError> {
    let has_library = plan.workloads.iter().any(|workload| workload.driver().is_some());
    let needs_kafka = !Capabilities::left_to_kafka(plan).is_empty();
    if (has_library || needs_kafka)
        && let Some(refusal) = Capabilities::SIMULATOR.error("sim", plan)
    {
        return Err(refusal);
    }
    Ok(())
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
