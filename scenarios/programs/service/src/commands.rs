//! Runs the commands of a scenario to their end.

use std::io::{self, Write};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use tempfile::NamedTempFile;
use tribunal_hosts::excerpt::{excerpt_of, quoted};
use tribunal_hosts::process::Process;
use tribunal_hosts::{Launch, Role, clock};
use tribunal_process::Output;

/// The most bytes that a command may print.
const MAX_OUTPUT: u64 = 256 << 20;

/// The time between two looks at the size of its output. A simulated command also wakes its task when it ends.
const POLL: Duration = Duration::from_millis(5);
const SIMULATED_POLL: Duration = Duration::from_millis(250);

/// The name of a time limit that no key sets.
pub(crate) const FIXED: &str = "its fixed limit";

/// Why a command of the scenario, such as a query or a verifier, has given no result.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// It cannot be started, or its output cannot be kept.
    #[error("cannot run {program} for {key}: {error}; check that command, and PATH")]
    NotStarted {
        /// The name or path of the executable.
        program: String,
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// The underlying error.
        error: io::Error,
    },
    /// It was killed for the size of its output.
    #[error("{key} prints more than {} MiB; check that command{quote}", MAX_OUTPUT >> 20)]
    TooMuchOutput {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// It was killed at its time limit.
    #[error("{key} did not end within {limit:?} ({set_by}); check that command{quote}")]
    TimedOut {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// The time that it had.
        limit: Duration,
        /// What sets that time, such as a key of the scenario.
        set_by: &'static str,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// It has ended with an error.
    #[error("{key} has failed ({status}); check that command{quote}")]
    Failed {
        /// Where the scenario gives the command, such as "`verify` of app shop".
        key: String,
        /// How the process has ended.
        status: ExitStatus,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
}

/// A command that has ended. Dropping this kills what it has left running.
pub(crate) struct Finished {
    pub(crate) status: ExitStatus,
    /// The part of its messages that tells of a failure.
    pub(crate) excerpt: String,
    /// Its standard output, if that is data.
    pub(crate) data: Vec<u8>,
    _process: Process,
}

/// What a command's standard output is.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Prints {
    Data,
    Messages,
}

/// Runs a command to its end. `key` names it in an error, and `set_by` says there what has set its time `limit`.
pub(crate) async fn run(
    key: &str,
    command: Command,
    prints: Prints,
    (limit, set_by): (Duration, &'static str),
) -> Result<Finished, CommandError> {
    let program = command.get_program().display().to_string();
    let ran = run_within(key, command, prints, limit).await;
    let key = key.to_owned();
    match ran {
        Ok(Ran::Finished(finished)) => Ok(finished),
        Ok(Ran::TooMuchOutput { quote }) => Err(CommandError::TooMuchOutput { key, quote }),
        Ok(Ran::TimedOut { quote }) => Err(CommandError::TimedOut { key, limit, set_by, quote }),
        Err(error) => Err(CommandError::NotStarted { program, key, error }),
    }
}

/// How a command that was started has ended. One that was killed leaves a quote of its messages.
enum Ran {
    Finished(Finished),
    TooMuchOutput { quote: String },
    TimedOut { quote: String },
}

/// Starts a command and waits until it ends, prints too much or exceeds `limit`. Its output goes to files, because a daemon
/// that it starts would keep a pipe open.
async fn run_within(key: &str, mut command: Command, prints: Prints, limit: Duration) -> io::Result<Ran> {
    let data = NamedTempFile::new()?;
    let messages = NamedTempFile::new()?;
    let started = clock::now();
    let output = if prints == Prints::Data { &data } else { &messages };
    command.stdout(output.as_file().try_clone()?).stderr(messages.as_file().try_clone()?);
    let mut process = Process::start(&mut Launch::new(Role::Check(key.to_owned()), command))?;
    loop {
        // A simulated process does not write to the files itself.
        if let Some(simulated) = process.simulated() {
            output.as_file().write_all(&simulated.take_printed(Output::Standard))?;
            messages.as_file().write_all(&simulated.take_printed(Output::Error))?;
        }
        let printed_bytes = data.as_file().metadata()?.len() + messages.as_file().metadata()?.len();
        if printed_bytes > MAX_OUTPUT {
            return Ok(Ran::TooMuchOutput { quote: quoted(&excerpt_of(messages.path())?) });
        }
        if let Some(status) = process.status() {
            let excerpt = excerpt_of(messages.path())?;
            return Ok(Ran::Finished(Finished { status, excerpt, data: std::fs::read(&data)?, _process: process }));
        }
        if clock::since(started) > limit {
            return Ok(Ran::TimedOut { quote: quoted(&excerpt_of(messages.path())?) });
        }
        match process.simulated() {
            Some(simulated) => _ = clock::timeout(SIMULATED_POLL, simulated.exited()).await,
            None => clock::sleep(POLL).await,
        }
    }
}

impl Finished {
    /// Turns an exit status other than 0 into an error, in which `key` names the command.
    pub(crate) fn successful(self, key: &str) -> Result<Finished, CommandError> {
        if self.status.success() {
            return Ok(self);
        }
        Err(CommandError::Failed { key: key.to_owned(), status: self.status, quote: quoted(&self.excerpt) })
    }
}
