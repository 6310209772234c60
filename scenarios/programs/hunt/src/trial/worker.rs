//! The child `tribunal serve` that runs a trial. One that holds checkpoints stays for further trials.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, Command, Stdio};

use tempfile::TempDir;
use tribunal_hosts::process::{Process, Watchdog, scratch};

use super::order::TrialOrder;
use crate::options::{Options, Problem};

/// The file with the result of the trial.
pub(super) const OBSERVED: &str = "observed.json";
/// The file with the output of the program.
pub(super) const OUTPUT: &str = "output";
/// The file with the standard error of `serve`.
pub(super) const LOG: &str = "log";
/// The file that makes the present episode the last.
pub(super) const LAST_EPISODE: &str = "last-episode";
/// The file that gives the present episode up.
pub(super) const ABANDON: &str = "abandon";
const ORDER: &str = "order.json";
const SCENARIO: &str = "scenario.toml";

/// The process of a trial, and its temporary folder.
pub(super) struct Worker {
    pub(super) serve: Process,
    /// The pipe for its orders. `None` if it ends after its trial.
    input: Option<ChildStdin>,
    _end: Option<Watchdog>,
    folder: (TempDir, Watchdog),
}

impl Worker {
    /// Starts a process on its first trial. It stays for further ones if the order has it share its start.
    pub(super) fn start(options: &Options, scenario: &str, order: &TrialOrder) -> Result<Worker, Problem> {
        let folder = scratch().map_err(|error| Problem::Tool(error.to_string()))?;
        let path = folder.0.path();
        fs::write(path.join(SCENARIO), scenario)?;
        let line = order_line(order, path)?;
        // A program in real time inherits standard input, so only a worker that stays gets a pipe.
        let (orders, input) = if order.shares_start {
            (PathBuf::from(TrialOrder::STANDARD_INPUT), Stdio::piped())
        } else {
            fs::write(path.join(ORDER), &line)?;
            (path.join(ORDER), Stdio::null())
        };
        let mut serve = Process::spawn(serve_command(options, path, &orders)?.stdin(input))?;
        // A trial in real time notices the death of its hunt itself.
        let _end = options.is_simulated().then(|| Watchdog::of_process(&serve)).transpose()?;
        let mut input = serve.take_input();
        if let Some(input) = &mut input {
            // The write fails only if the process has ended, and its log says better why.
            _ = input.write_all(line.as_bytes());
        }
        Ok(Worker { serve, input, _end, folder })
    }

    /// Has a worker that has finished a trial begin another.
    pub(super) fn begin(mut self, scenario: &str, order: &TrialOrder) -> io::Result<Worker> {
        // Most trials leave neither of these.
        _ = fs::remove_file(self.path(LAST_EPISODE));
        _ = fs::remove_file(self.path(ABANDON));
        fs::remove_file(self.path(OBSERVED))?;
        fs::write(self.path(OUTPUT), "")?;
        fs::write(self.path(LOG), "")?;
        fs::write(self.path(SCENARIO), scenario)?;
        let line = order_line(order, self.folder.0.path())?;
        self.input.as_mut().ok_or(io::ErrorKind::BrokenPipe)?.write_all(line.as_bytes())?;
        Ok(self)
    }

    pub(super) fn stays(&self) -> bool {
        self.input.is_some()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.0.path().join(name)
    }
}

/// An order as its line of JSON, with the files of the worker that has this folder.
fn order_line(order: &TrialOrder, folder: &Path) -> io::Result<String> {
    let mut order = order.clone();
    order.result = folder.join(OBSERVED);
    order.terms.last_episode_file = Some(folder.join(LAST_EPISODE));
    order.terms.abandon_file = Some(folder.join(ABANDON));
    Ok(serde_json::to_string(&order)? + "\n")
}

/// The command of a worker that has its scenario, its output and its temporary files in `folder`.
fn serve_command(options: &Options, folder: &Path, orders: &Path) -> io::Result<Command> {
    let mut serve = Command::new(&options.tribunal);
    serve.arg("serve").args(&options.serve_flags);
    serve.arg("--scenario").arg(folder.join(SCENARIO)).arg("--orders").arg(orders);
    // The scenario of a simulated trial has the command.
    if !options.is_simulated() {
        serve.arg("--").args(&options.command);
    }
    // A killed program cannot remove its temporary files.
    serve.env("TMPDIR", folder);
    // The files are emptied for the next trial while the worker has them open.
    let appended = |name| File::options().create(true).append(true).open(folder.join(name));
    serve.stdout(appended(OUTPUT)?).stderr(appended(LOG)?);
    Ok(serve)
}
