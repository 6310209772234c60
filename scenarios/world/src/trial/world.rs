//! The trait of everything that can run a plan.

use tribunal_language::Plan;
use tribunal_reports::ReportError;

use super::hunt_scope::HuntScope;
use crate::trial::{How, Trial};

/// An error of a world that starts programs. Its type belongs to the crate of that world.
pub type WorldError = Box<dyn std::error::Error + Send + Sync>;

/// Something that can run a plan.
pub trait World: Sync {
    /// Runs the plan to its end. The result depends only on the plan and on `how`.
    ///
    /// # Errors
    /// If writing into the folder fails.
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError>;

    /// The limits of the scenarios that a hunt draws. `None` for the whole space.
    ///
    /// # Errors
    /// If the driver of the hunted library cannot be installed or started.
    fn hunt_scope(&self) -> Result<Option<HuntScope>, WorldError> {
        Ok(None)
    }

    /// Whether it runs plans with branches.
    fn can_branch(&self) -> bool {
        false
    }

    /// Whether a run takes wall-clock time, so that it does not repeat from its seed.
    fn runs_in_real_time(&self) -> bool {
        false
    }

    /// Whether a run starts other programs, and so takes a second or more. Searches then try few runs.
    fn starts_programs(&self) -> bool {
        self.runs_in_real_time()
    }

    /// Whether those programs include the brokers, so that a run takes tens of seconds.
    fn starts_brokers(&self) -> bool {
        self.runs_in_real_time()
    }
}

/// A world that checks every step of the replicas against the abstract model of replication.
pub struct Refined<'w>(pub &'w dyn World);

impl World for Refined<'_> {
    fn can_branch(&self) -> bool {
        self.0.can_branch()
    }

    fn starts_programs(&self) -> bool {
        self.0.starts_programs()
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, WorldError> {
        self.0.hunt_scope()
    }

    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.0.run(plan, &How { refinement: true, ..*how })
    }
}
