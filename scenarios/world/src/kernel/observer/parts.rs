//! The parts of the observer's state.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_common::Obs;
use tribunal_contract::{ConnId, NodeId, SortedMap, Time};
use tribunal_explain::evidence::{Events, Removal};
use tribunal_language::Expect;
use tribunal_model::{Identities, Reached, Violation};
use tribunal_protocol::Str;

use crate::apps::client_errors::ClientErrors;
use crate::checks::bounds::Counts;
use crate::checks::coverage::Coverage;
use crate::checks::safer::SaferNotes;
use crate::kernel::observer::reported::Reported;
use crate::kernel::{Attachment, Processes, RealCluster};
use crate::recording::explain::{Landmarks, LostFiles, Refusals};
use crate::recording::series::Series;
use crate::trial::EndsAt;

/// How often things have happened.
#[derive(Default)]
pub(crate) struct Tallies {
    /// Counts from the workload's zero, because the warm-up says nothing about the scenario.
    pub(crate) reached: Reached,
    pub(crate) warm_up: Reached,
    pub(crate) counts: Counts,
    pub(crate) errors: ClientErrors,
    pub(crate) safer: SaferNotes,
    /// The number of observations so far.
    pub(crate) observed: u64,
    pub(crate) operations: u64,
}

/// What is kept for reports, explanations and hunts.
pub(crate) struct Records {
    pub(crate) series: Option<Series>,
    /// Every observation, if the run is recorded.
    pub(crate) record: Option<Vec<(Time, NodeId, Obs)>>,
    /// The observations of groups, which a long run with a brief folder keeps in place of `record`.
    pub(crate) of_groups: Option<Vec<(Time, NodeId, Obs)>>,
    /// `None` unless somebody wants the run's findings.
    pub(crate) events: Option<Events>,
    /// `None` except during the step of a group's timer.
    pub(crate) due_removals: Option<DueRemovals>,
    /// `None` unless somebody wants the causal chains or the signatures of violations.
    pub(crate) landmarks: Option<Landmarks>,
    pub(crate) identities: Identities,
    pub(crate) refusals: Refusals,
    pub(crate) lost_files: LostFiles,
    pub(crate) coverage: Option<Coverage>,
}

/// The removals of members that the timer of the present step may make.
pub(crate) struct DueRemovals {
    /// The partition of `__consumer_offsets` that has their group.
    pub(super) partition: i32,
    pub(super) removals: Vec<Removal>,
}

/// Whatever takes part in the run without being a machine of the kernel.
#[derive(Default)]
pub(crate) struct Outside {
    /// `None` unless the clients are a user's program.
    pub(crate) reported: Option<Box<Reported>>,
    /// The checks of real brokers that need no internals.
    pub(crate) external: Option<Rc<RefCell<crate::checks::external::ExternalChecks>>>,
    /// The brokers, if they are real.
    pub(crate) real: Option<Rc<dyn RealCluster>>,
    pub(crate) processes: Option<Rc<dyn Processes>>,
    /// Whichever of those two the run has.
    pub(crate) attachment: Option<Rc<dyn Attachment>>,
    /// The `client.id` of each open connection of a simulated process.
    pub(crate) callers: SortedMap<ConnId, Str>,
}

/// The violations so far, and whether they end the run.
pub(crate) struct Failures {
    pub(crate) violations: Vec<Violation>,
    /// For each violation, the number of the observation that showed it, from 0. `u64::MAX` if none did.
    pub(crate) seen_at: Vec<u64>,
    pub(crate) ends_at: EndsAt,
    /// The violations that the scenario expects or allows.
    pub(crate) expect: Expect,
    pub(crate) ended: bool,
}
