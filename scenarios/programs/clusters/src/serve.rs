//! Starts a run that serves a user's program in real time.

use std::rc::Rc;

use tribunal_common::Bug;
use tribunal_service::broker_reports::Reports;
use tribunal_service::real_time::{LiveRun, LiveRunError, StartedCluster};
use tribunal_service::run::context::Output;
use tribunal_service::scenario::LiveScenario;

use crate::in_process::InProcess;
use crate::processes::{Access, Brokers};

/// Takes brokers of this process that serve the scenario's topics, and report to `reports`. `bugs` are planted in them.
///
/// # Errors
/// If no thread can be started.
pub fn in_process(
    cluster: tribunal_server::Cluster,
    reports: Reports,
    scenario: &LiveScenario,
    bugs: &[Bug],
    output: Output,
) -> Result<LiveRun, LiveRunError> {
    let start = |scenario: &LiveScenario| Ok(InProcess::new(cluster, reports, scenario) as Rc<dyn StartedCluster>);
    LiveRun::start(scenario.clone(), bugs.to_vec(), output, start).map(LiveRun::detached)
}

/// Starts brokers in child processes.
///
/// # Errors
/// If no thread can be started.
pub fn in_children(
    brokers: &Brokers,
    access: Access,
    scenario: &LiveScenario,
    bugs: &[Bug],
    output: Output,
) -> Result<LiveRun, LiveRunError> {
    let (brokers, planted) = (brokers.clone(), bugs.to_vec());
    LiveRun::start(scenario.clone(), bugs.to_vec(), output, move |scenario| brokers.serve(scenario, &planted, access))
}
