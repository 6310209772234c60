//! The moments up to which the trials of a hunt are the same, and at which a run therefore makes a checkpoint.

use tribunal_hosts::Programs;
use tribunal_language::{Plan, Trigger};

/// Whether no fault can come before the input. A command runs beside the apps, and has no such moment.
fn starts_undisturbed(plan: &Plan) -> bool {
    let is_of_episode = |trigger: &Trigger| matches!(trigger, Trigger::Episode(_));
    plan.live.serve.command.is_none()
        && plan.live.outages.is_empty()
        && plan.faults.iter().all(|fault| is_of_episode(&fault.trigger))
}

/// The brokers and the servers are ready, and no app has started.
pub(crate) fn after_servers(plan: &Plan, programs: &Programs) {
    let processes = &mut *programs.processes.borrow_mut();
    processes.save_start();
    // Its checkpoints are at its first requests.
    if plan.live.is_only_command() {
        return;
    }
    if !starts_undisturbed(plan) {
        processes.stop_saving();
    }
    if plan.live.serve.command.is_some() {
        processes.direct();
    }
}

/// The apps are ready too, and the input begins.
pub(crate) fn before_input(plan: &Plan) {
    let Some(programs) = Programs::current().filter(|_| !plan.live.is_only_command()) else { return };
    let processes = &mut *programs.processes.borrow_mut();
    if starts_undisturbed(plan) {
        processes.save_start();
    }
    processes.direct();
    processes.stop_saving();
}
