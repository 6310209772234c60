//! The commands of a scenario: their variables, and a run to their end.

use std::collections::BTreeMap;
use std::io;
use std::io::Write;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use tempfile::NamedTempFile;
use tribunal_hosts::excerpt::{excerpt_of, quoted};
use tribunal_hosts::process::Process;
use tribunal_hosts::secrets::with_secrets;
use tribunal_hosts::{Launch, Role, clock};
use tribunal_process::Output;

/// The most bytes that a command may print.
const MAX_OUTPUT: u64 = 256 << 20;

/// The time between two looks at the size of its output. A simulated command also wakes its task when it ends.
const POLL: Duration = Duration::from_millis(5);
const SIMULATED_POLL: Duration = Duration::from_millis(250);

/// The name of a time limit that no key sets.
pub(crate) const FIXED: &str = "its fixed limit";

/// A command with our variables and its own. `${NAME}` stands for one of ours, and `${secret:NAME}` for an inherited one.
pub(crate) fn command(words: &[String], own: &BTreeMap<String, String>, ours: &Environment) -> Command {
    let expand = |text: &String| {
        with_secrets(
            &ours.iter().fold(text.clone(), |text, (name, value)| text.replace(&format!("${{{name}}}"), value)),
        )
    };
    let mut command = Command::new(expand(&words[0]));
    command.args(words[1..].iter().map(expand)).stdin(Stdio::null()).envs(ours.clone());
    command.envs(own.iter().map(|(name, value)| (name, expand(value))));
    command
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

/// Runs a command to its end. `key` names it in an error. Output goes to files, because a daemon would keep a pipe open.
pub(crate) async fn run(
    key: &str,
    mut command: Command,
    prints: Prints,
    (limit, set_by): (Duration, &str),
) -> Result<Finished, String> {
    let program = command.get_program().display().to_string();
    let ran = async {
        let (data, messages, started) = (NamedTempFile::new()?, NamedTempFile::new()?, clock::now());
        let output = if prints == Prints::Data { &data } else { &messages };
        command.stdout(output.as_file().try_clone()?).stderr(messages.as_file().try_clone()?);
        let mut process = Process::start(&mut Launch::new(Role::Check(key.to_owned()), command))?;
        let why = loop {
            if let Some(simulated) = process.simulated() {
                output.as_file().write_all(&simulated.take_printed(Output::Standard))?;
                messages.as_file().write_all(&simulated.take_printed(Output::Error))?;
            }
            if data.as_file().metadata()?.len() + messages.as_file().metadata()?.len() > MAX_OUTPUT {
                break format!("prints more than {} MiB", MAX_OUTPUT >> 20);
            } else if let Some(status) = process.status() {
                let (excerpt, data) = (excerpt_of(messages.path())?, std::fs::read(&data)?);
                return io::Result::Ok(Ok(Finished { status, excerpt, data, _process: process }));
            } else if clock::since(started) > limit {
                break format!("did not end within {limit:?} ({set_by})");
            }
            match process.simulated() {
                Some(simulated) => _ = clock::timeout(SIMULATED_POLL, simulated.exited()).await,
                None => clock::sleep(POLL).await,
            }
        };
        Ok(Err(format!("{key} {why}; check that command{}", quoted(&excerpt_of(messages.path())?))))
    };
    ran.await.map_err(|error| format!("cannot run {program} for {key}: {error}; check that command, and PATH"))?
}

impl Finished {
    /// An error unless it has succeeded.
    pub(crate) fn successful(self, key: &str) -> Result<Finished, String> {
        match self.status.success() {
            true => Ok(self),
            false => Err(format!("{key} has failed ({}); check that command{}", self.status, quoted(&self.excerpt))),
        }
    }
}

/// The variables that tell a program where the cluster is.
pub type Environment = Vec<(&'static str, String)>;
