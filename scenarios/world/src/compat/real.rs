//! The released name of [`crate::external`], and its released entries.

use std::rc::Rc;

use tribunal_language::internal::Plan;
use tribunal_reports::{Answer, ReportError};

pub use crate::external::*;
use crate::internal::{How, Trial};

/// Runs a plan on a real cluster. With a user's program, that decides when the run begins and ends.
///
/// # Errors
/// If the folder cannot be written.
pub async fn run(
    cluster: Rc<dyn RealCluster>,
    program: Option<Rc<dyn Program>>,
    plan: &Plan,
    how: &How<'_>,
) -> Result<Trial, ReportError> {
    answer(cluster, program, plan, how, false).await.map(|(trial, _)| trial)
}

/// The same, with the run's key figures and findings if it has a folder or somebody `wants_answer`.
///
/// # Errors
/// If the folder cannot be written.
pub async fn answer(
    cluster: Rc<dyn RealCluster>,
    program: Option<Rc<dyn Program>>,
    plan: &Plan,
    how: &How<'_>,
    wants_answer: bool,
) -> Result<(Trial, Answer), ReportError> {
    run_phases(Attached::Real(cluster), program, plan, how, wants_answer).await
}

/// Runs a plan with simulated processes. With a user's program, that decides when the run begins and ends.
///
/// # Errors
/// If the folder cannot be written.
pub fn simulate(
    processes: Rc<dyn Processes>,
    program: Option<Rc<dyn Program>>,
    plan: &Plan,
    how: &How<'_>,
    wants_answer: bool,
) -> Result<(Trial, Answer), ReportError> {
    crate::complete(simulate_in_turns(processes, program, plan, how, wants_answer))
}

/// The same as the main task of a loop that gives the processes their turns.
#[doc(hidden)]
pub async fn simulate_in_turns(
    processes: Rc<dyn Processes>,
    program: Option<Rc<dyn Program>>,
    plan: &Plan,
    how: &How<'_>,
    wants_answer: bool,
) -> Result<(Trial, Answer), ReportError> {
    run_phases(Attached::OnKernel(processes), program, plan, how, wants_answer).await
}

impl SeenError {
    /// The released name of [`SeenError::of_replacement`].
    pub fn of_fatal_send() -> SeenError {
        SeenError::of_replacement()
    }
}
