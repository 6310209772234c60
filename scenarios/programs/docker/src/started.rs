//! A process of a container, with what it prints and the calls of Kafka's tools that it waits for.

use std::fs::File;
use std::io::{self, Read, Write};
use std::process::{ChildStdin, Stdio};

use tempfile::NamedTempFile;
use tribunal_hosts::process::{Process, Watchdog};
use tribunal_hosts::{Launch, clock};
use tribunal_process::Output;

/// A shell calls a tool by printing this byte to standard error, and then its words, each followed by [`WORD_END`]. The reply on
/// its standard input is the tool's output, and then this byte with the exit code.
const CALL: u8 = 1;
const WORD_END: u8 = 2;
const CALL_END: u8 = 3;

/// The shell's side of that. Descriptors 8 and 9 are its first standard input and error, whatever a script redirects.
pub(crate) const CALL_TOOL: &str = r#"call_tool() {
local line; { printf '\1'; printf '%s\2' "$@"; printf '\3'; } >&9
while IFS= read -r -u 8 line && [[ $line != $'\1'* ]]; do printf '%s\n' "$line"; done; return "${line#?}"; }"#;

pub(crate) struct Started {
    pub(crate) process: Process,
    /// In real time: the files with its two streams, its input, and what ends it if Tribunal is killed.
    real: Option<([File; 2], Option<ChildStdin>, Watchdog)>,
    /// The calls that it has begun to print.
    calls: Vec<u8>,
    calls_tools: bool,
}

impl Started {
    /// Output goes to files, because a daemon would keep a pipe open.
    pub(crate) fn new(mut launch: Launch) -> io::Result<Started> {
        let (calls, calls_tools) = (Vec::new(), launch.keeps_input);
        if clock::is_simulated() {
            return Ok(Started { process: Process::start(&mut launch)?, real: None, calls, calls_tools });
        }
        let (output, error) = (NamedTempFile::new()?, NamedTempFile::new()?);
        launch.command.stdout(output.as_file().try_clone()?).stderr(error.as_file().try_clone()?);
        launch.command.stdin(if calls_tools { Stdio::piped() } else { Stdio::null() });
        let mut process = Process::start(&mut launch)?;
        let real = ([output.reopen()?, error.reopen()?], process.take_input(), Watchdog::of_process(&process)?);
        Ok(Started { process, real: Some(real), calls, calls_tools })
    }

    /// What it has printed since the last look, without the calls.
    pub(crate) fn take(&mut self, output: Output) -> Vec<u8> {
        let mut bytes = self.process.simulated().map(|own| own.take_printed(output)).unwrap_or_default();
        self.real.iter_mut().for_each(|(files, ..)| _ = files[output as usize].read_to_end(&mut bytes));
        if self.calls_tools && output == Output::Error {
            bytes.retain(|byte| {
                let is_of_call = *byte == CALL || self.calls.last().is_some_and(|last| *last != CALL_END);
                self.calls.extend(is_of_call.then_some(*byte));
                !is_of_call
            });
        }
        bytes
    }

    /// The words of the call that it waits for.
    pub(crate) fn take_call(&mut self) -> Option<Vec<String>> {
        let end = self.calls.iter().position(|byte| *byte == CALL_END)?;
        let call = Vec::from_iter(self.calls.drain(..=end));
        Some(String::from_utf8_lossy(&call[1..end]).split_terminator(WORD_END as char).map(str::to_owned).collect())
    }

    pub(crate) fn reply(&mut self, output: &str, code: i32) {
        let reply =
            String::from_iter(output.lines().flat_map(|line| [line, "\n"])) + &format!("{}{code}\n", CALL as char);
        self.process.simulated().iter().for_each(|own| own.write_input(reply.as_bytes()));
        // A script that has ended needs no reply.
        self.real.iter_mut().flat_map(|real| &mut real.1).for_each(|input| _ = input.write_all(reply.as_bytes()));
    }
}

/// The exit code of a shell for a command that it has not found.
pub(crate) const NOT_FOUND: i32 = 127;
