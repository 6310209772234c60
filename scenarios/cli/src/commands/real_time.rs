//! Moves a hunt in a program to real time, where simulated time cannot serve.

use std::os::unix::process::CommandExt;
use std::process::Command;

use tribunal_hosts::LEAVE_OUT;

use super::args::OutputArgs;
use super::output::note;
use super::{Exit, say_error};

pub(super) fn announce(why: &str) {
    note(format!("note: the hunt takes real time, with faults only at Kafka requests, because {why}"));
}

/// Replaces this process with the same hunt in real time. A process keeps the world that it has chosen at its start.
pub(super) fn hunt_again(failure: &str, output: OutputArgs) -> Exit {
    // The advice is for a command that was given the flag.
    let failure = failure.replace(&format!("; {LEAVE_OUT}"), "");
    announce(&format!("of this in simulated time: {failure}"));
    let mut words = Vec::from_iter(std::env::args_os().skip(1));
    let end_of_flags = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(end_of_flags, "--real-time".into());
    let error = match std::env::current_exe() {
        Ok(tribunal) => Command::new(tribunal).args(words).exec(),
        Err(error) => error,
    };
    say_error(format!("cannot start the hunt again: {error}; give --real-time"), output);
    Exit::Failed
}
