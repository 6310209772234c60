//! Moves a hunt in a program to real time, where simulated time cannot serve.

use tribunal_hosts::LEAVE_OUT;

use super::hunt_args::HuntArgs;
use super::output::note;
use super::worlds;

/// Says that the hunt takes real time, and why.
pub(super) fn announce(why: &str) {
    note(format!("note: the hunt takes real time, with faults only at Kafka requests, because {why}"));
}

/// Changes the arguments of a hunt to those of `--real-time`, after its program has had this failure in simulated time.
pub(super) fn switch_to(args: &mut HuntArgs, failure: &str) {
    // The advice is for a command that was given the flag.
    let failure = failure.replace(&format!("; {LEAVE_OUT}"), "");
    announce(&format!("of this in simulated time: {failure}"));
    args.program.real_time = true;
    args.program.may_take_real_time = false;
    args.world.deterministic = false;
    worlds::leave_deterministic();
}
