//! Which runs continue from the checkpoints of earlier ones.

use std::cell::{Cell, RefCell};

use tribunal_hosts::Programs;
use tribunal_language::{Plan, Workload};
use tribunal_process::{EarlierRuns, NO_IMAGES, Processes, Resumable};
use tribunal_world::run::{EndsAt, How, Trial};

use super::{DeterministicWorld, has_program};

thread_local! {
    /// Only the thread that has made a checkpoint can control its processes.
    static EARLIER: RefCell<EarlierRuns> = RefCell::default();
    /// Those of the trials of a service.
    static STARTS: RefCell<EarlierRuns> = RefCell::default();
    static SKIPPED_PERCENT: Cell<u64> = const { Cell::new(0) };
}

impl DeterministicWorld {
    /// The share of the brokers' work that checkpoints have replaced in this thread's last series of variations, in percent.
    pub fn skipped_percent() -> u64 {
        SKIPPED_PERCENT.get()
    }

    /// A `setup` changes what lies outside the run, and so outside a checkpoint.
    pub(super) fn shares_start(&self, plan: &Plan) -> bool {
        self.options.shares_starts
            && (!self.options.is_probe || self.options.explains)
            && plan.live.serve.setup.is_none()
    }

    /// A run that looks for one property is a variation of a plan that has violated it. Any other run frees the checkpoints of those.
    pub(super) fn following_earlier_runs(&self, processes: Processes, plan: &Plan, how: &How<'_>) -> Resumable {
        if self.shares_start(plan) && plan.live.is_only_command() {
            return Resumable::of_command(processes, STARTS.take(), !self.options.runs_beside_others);
        } else if self.shares_start(plan) {
            return Resumable::of_service(processes, STARTS.take());
        }
        let is_in_jvm = |workload: &Workload| workload.driver().is_none() || workload.share_group().is_some();
        let has_only_jvms = self.brokers().is_some_and(|brokers| !brokers.are_ours() && !brokers.is_adapter())
            && !has_program(plan)
            && plan.workloads.iter().all(is_in_jvm);
        let is_variation = matches!(how.ends_at, EndsAt::Property(_)) && how.folder.is_none();
        let follows = has_only_jvms && is_variation && std::env::var_os(NO_IMAGES).is_none();
        Resumable::new(processes, follows.then_some(EARLIER.take()))
    }

    /// Keeps the checkpoints of a service's start, whatever has become of the run. Returns whether it must be made again without them.
    pub(super) fn keep_starts(&self, plan: &Plan, programs: &Programs) -> bool {
        let processes = &mut *programs.processes.borrow_mut();
        self.shares_start(plan).then(|| STARTS.set(processes.finish(false))).is_some() && processes.has_differed()
    }
}

/// Adds a run that has ended to the earlier ones.
pub(super) fn keep(programs: &Programs, how: &How<'_>, trial: &Trial) {
    let has_failed = trial.violations.iter().any(|one| how.ends_at == EndsAt::Property(one.property));
    let all = programs.processes.borrow_mut().finish(has_failed);
    if let EndsAt::Property(_) = how.ends_at {
        SKIPPED_PERCENT.set(all.skipped_percent());
    }
    EARLIER.set(all);
}
