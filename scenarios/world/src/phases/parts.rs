//! The parts of a run's state.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_common::{Bug, Obs};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_oracles::Images;
use tribunal_protocol::Str;
use tribunal_reports::RunFolder;

use crate::node::app::{AppSpec, Extras};
use crate::recording::background::Writer;
use crate::recording::operations::Pairing;

/// What a Rust test has added to the run.
#[derive(Default)]
pub(crate) struct TestApps {
    pub(super) apps: Vec<AppSpec>,
    /// How long applications go on after the faults have ended.
    pub(super) settle: Span,
    /// The partitions of topics that applications have made. The auditor reads them too.
    pub(super) made: Rc<RefCell<Vec<(Str, i32)>>>,
    pub(super) has_watches: bool,
}

impl TestApps {
    pub(super) fn of(extras: &Extras) -> TestApps {
        let has_watches = !extras.watches.is_empty();
        TestApps { apps: extras.apps.clone(), settle: extras.settle, made: Rc::default(), has_watches }
    }
}

/// How far the run has come after its faults.
#[derive(Default)]
pub(crate) struct Ending {
    pub(super) healed: Option<Time>,
    pub(super) audited: bool,
    /// When the auditor was last told the ends to read to.
    pub(super) final_ends_at: Option<Time>,
    /// Whether a group has not caught up.
    pub(super) is_stuck: bool,
}

/// The state of the checks that run at a steady interval.
#[derive(Default)]
pub(crate) struct Looks {
    /// The time at which service is judged next. None before the workload begins.
    pub(super) next_look: Option<Time>,
    /// The number of partitions at the last look.
    pub(super) named_partitions: usize,
    /// The numbers of partitions and of deleted topics when simulated processes were last told of the topics.
    pub(super) topics_named_at: (usize, usize),
    pub(super) images: Images,
    /// A hash of the stopped brokers, the leaders and the ISRs, and when it last changed.
    pub(super) leadership: (u64, Time),
}

/// Where the results go.
#[derive(Default)]
pub(crate) struct Output {
    pub(super) folder: Option<RunFolder>,
    /// What takes the parts of a long run with a folder. `None` until the run has turned out to be long.
    pub(super) writer: Option<Writer>,
    /// The operations of the workload, which a long run with a brief folder adds up as it goes. `None` for any other run.
    pub(super) operations: Option<Pairing>,
    /// Whether a part of the record has left memory.
    pub(super) has_spilled: bool,
    /// How the run can be repeated for its trace. `None` if it cannot.
    pub(super) repeat: Option<Repeat>,
    /// The part of its trace that a repeat keeps. `None` in a first run.
    pub(super) window: Option<Window>,
    /// Every observation up to the violations, if a repeat has recorded them. Else empty.
    pub(super) repeated_record: Vec<(Time, NodeId, Obs)>,
    /// Whether the run works out its key figures and findings.
    pub(super) wants_answer: bool,
}

/// What a repeat of a run needs beside the plan.
pub(crate) struct Repeat {
    pub(super) bugs: Vec<Bug>,
    pub(super) extras: Extras,
}

/// The part of a run that a repeat records.
pub(crate) struct Window {
    /// What is recorded before this time is dropped.
    pub(super) from: Time,
    /// The number of observations that were dropped.
    pub(super) dropped: u64,
}
