//! The released traits that take a plan.

use std::fmt::Debug;
use std::rc::Rc;

use tribunal_app::Application;
use tribunal_language::internal::{self as working, Released};
use tribunal_language::plan::Plan;
use tribunal_reports::{Answer, ReportError, RunFolder};

use super::Trial;
use crate::Duty;
use crate::internal::{self, How};

/// Something that can run a plan.
pub trait World: Sync {
    /// Runs the plan to its end. The result depends only on the plan and on `how`.
    ///
    /// # Errors
    /// If writing into the folder fails.
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError>;

    /// This world, if it runs working plans. They then reach it with all their keys.
    #[doc(hidden)]
    fn as_working(&self) -> Option<&dyn internal::World> {
        None
    }

    /// Whether its brokers are real processes. A run then takes wall-clock time, and another process may get another result.
    fn is_real(&self) -> bool {
        false
    }
}

impl<W: internal::World> World for W {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        internal::World::run(self, &plan.to_working(), how).map(Trial::from)
    }

    fn as_working(&self) -> Option<&dyn internal::World> {
        Some(self)
    }

    fn is_real(&self) -> bool {
        self.runs_in_real_time()
    }
}

/// A world of the released trait as one that runs working plans.
pub struct Adapted<'w>(pub &'w dyn World);

impl internal::World for Adapted<'_> {
    fn can_branch(&self) -> bool {
        self.0.as_working().is_some_and(internal::World::can_branch)
    }

    fn hunt_scope(&self) -> Result<Option<internal::HuntScope>, String> {
        let real = internal::HuntScope {
            capabilities: crate::capabilities::Capabilities::CHILD_PROCESSES,
            library: None,
            is_upgrade: false,
        };
        self.0.as_working().map_or(Ok(self.0.is_real().then_some(real)), internal::World::hunt_scope)
    }

    fn starts_programs(&self) -> bool {
        self.0.as_working().map_or(self.0.is_real(), internal::World::starts_programs)
    }

    fn run(&self, plan: &working::Plan, how: &How<'_>) -> Result<internal::Trial, ReportError> {
        if let Some(world) = self.0.as_working() {
            return world.run(plan, how);
        }
        // Hunts draw newer keys and faults too, and an error would end them.
        let released = match Plan::from_working(plan) {
            Ok(released) => released,
            Err(newer) => return Ok(internal::Trial { limit: Some(newer.to_string()), ..Default::default() }),
        };
        let mut trial = internal::Trial::from(self.0.run(&released, how)?);
        let lost = released.lost_keys(plan);
        trial.notes.extend((!lost.is_empty()).then(|| format!("keys that this world ignores: {}", lost.join(", "))));
        Ok(trial)
    }

    fn answer(&self, plan: &working::Plan, how: &How<'_>) -> Result<(internal::Trial, Answer), ReportError> {
        match self.0.as_working() {
            Some(world) => world.answer(plan, how),
            None => {
                let trial = internal::World::run(self, plan, how)?;
                Ok((trial, how.folder.map(RunFolder::read_answer).transpose()?.unwrap_or_default()))
            }
        }
    }

    fn runs_in_real_time(&self) -> bool {
        self.0.is_real()
    }
}

/// A world that checks every step of the replicas against the abstract model of replication.
pub struct Refined<'w>(pub &'w dyn World);

impl internal::World for Refined<'_> {
    fn run(&self, plan: &working::Plan, how: &How<'_>) -> Result<internal::Trial, ReportError> {
        internal::World::run(&internal::Refined(&Adapted(self.0)), plan, how)
    }

    fn answer(&self, plan: &working::Plan, how: &How<'_>) -> Result<(internal::Trial, Answer), ReportError> {
        internal::Refined(&Adapted(self.0)).answer(plan, how)
    }
}

/// Makes the processes that stand in.
pub trait StandIn: Debug + Send + Sync {
    /// A process that performs this duty. None leaves it to our own machine. It is asked at each start of the process.
    fn process(&self, plan: &Plan, duty: Rc<Duty>) -> Option<Application>;
}

impl dyn StandIn {
    /// [`StandIn::process`] for a working plan.
    pub(crate) fn start(&self, plan: &working::Plan, duty: Rc<Duty>) -> Option<Application> {
        self.process(&Plan::from_working(plan).expect("programs pass a stand-in together with a released plan"), duty)
    }
}
