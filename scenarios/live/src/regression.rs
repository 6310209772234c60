//! A saved finding of a hunt tests nothing unless its faults happen, so a run without one of them is inconclusive.

use std::borrow::Borrow;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use tribunal_language::internal::{Action, Plan};
use tribunal_reports::{Answer, ReportError};
use tribunal_world::internal::{How, HuntScope, Trial, World};

use crate::DeterministicWorld;

/// How a saved finding begins, in every release.
pub(crate) const HEADING: &str = "# Found by tribunal";

/// Why a run says nothing, if its file is a saved finding. `has_happened` takes the index of a fault.
pub(crate) fn untested(plan: &Plan, registry_requests: u32, has_happened: impl Fn(usize) -> bool) -> Option<String> {
    let mut missed = plan.faults.iter().enumerate().filter(|(index, fault)| {
        matches!(fault.action, Action::Request(_) | Action::Process { .. } | Action::Clock(_)) && !has_happened(*index)
    });
    let outage = plan.live.outages.iter().find(|outage| outage.nth > registry_requests);
    let fault = match missed.next() {
        Some((_, fault)) => format!("the fault of line {}", fault.line),
        None => format!("the registry outage at request {}", outage?.nth),
    };
    is_saved_finding(Path::new(&plan.path))
        .then(|| format!("{fault} did not happen, so the saved finding was not tested; lower its `nth`, or hunt again"))
}

fn is_saved_finding(path: &Path) -> bool {
    let mut start = [0; HEADING.len()];
    // Opening a pipe again would block.
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok()
        && start == HEADING.as_bytes()
}

/// The world of `--deterministic`, with that rule.
#[doc(hidden)]
pub struct WithRegressions<W>(pub W);

fn checked(plan: &Plan, mut trial: Trial) -> Trial {
    let has_happened = |index| trial.struck.iter().any(|struck| struck.fault == index);
    trial.limit = trial.limit.clone().or_else(|| untested(plan, 0, has_happened));
    trial
}

impl<W: Borrow<DeterministicWorld> + Sync> World for WithRegressions<W> {
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.0.borrow().run(plan, how).map(|trial| checked(plan, trial))
    }

    fn answer(&self, plan: &Plan, how: &How<'_>) -> Result<(Trial, Answer), ReportError> {
        self.0.borrow().answer(plan, how).map(|(trial, answer)| (checked(plan, trial), answer))
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, String> {
        self.0.borrow().hunt_scope()
    }

    fn starts_brokers(&self) -> bool {
        self.0.borrow().starts_brokers()
    }

    fn starts_programs(&self) -> bool {
        self.0.borrow().starts_programs()
    }
}
