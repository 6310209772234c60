//! The child `tribunal serve` that runs a trial. A simulated one stays for further trials, because it holds the checkpoints.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::PathBuf;
use std::process::{ChildStdin, Command, Stdio};

use tempfile::TempDir;
use tribunal_hosts::process::{Process, Watchdog, scratch};
use tribunal_service::diagnosis::DeliveryHarm;
use tribunal_service::run::episodes::{abandon_file, accepted_file, brief_file, stop_file};
use tribunal_service::run::observed::NextTrial;

use crate::options::{Options, Problem};

pub(crate) const OBSERVED: &str = "observed.json";
pub(crate) const OUTPUT: &str = "output";
pub(crate) const LOG: &str = "log";
const SCENARIO: &str = "scenario.toml";

pub(crate) struct Worker {
    pub(crate) serve: Process,
    /// `None` if it ends after its trial.
    input: Option<ChildStdin>,
    _end: Option<Watchdog>,
    folder: (TempDir, Watchdog),
}

/// What a worker needs for a trial.
#[derive(Clone, Copy)]
pub(crate) struct Order<'o> {
    pub(crate) scenario: &'o str,
    pub(crate) is_brief: bool,
    pub(crate) has_early_starts: bool,
    pub(crate) accepted: &'o [DeliveryHarm],
}

impl Order<'_> {
    fn write_to(self, folder: &TempDir) -> io::Result<()> {
        let brief = brief_file(folder.path(), std::process::id());
        match self.is_brief {
            true => fs::write(brief, "")?,
            false => _ = fs::remove_file(brief),
        }
        fs::write(accepted_file(folder.path(), std::process::id()), serde_json::to_vec(self.accepted)?)?;
        fs::write(folder.path().join(SCENARIO), self.scenario)
    }
}

impl Worker {
    pub(crate) fn start(
        options: &Options,
        add_flags: impl FnOnce(&mut Command),
        order: Order<'_>,
    ) -> Result<Worker, Problem> {
        let folder = scratch().map_err(|error| Problem::Tool(error.to_string()))?;
        order.write_to(&folder.0)?;
        let path = |name| folder.0.path().join(name);
        let mut serve = Command::new(&options.tribunal);
        serve
            .arg("serve")
            .args(&options.serve_flags)
            .arg("--scenario")
            .arg(path(SCENARIO))
            .arg("--observed")
            .arg(path(OBSERVED));
        serve.args(order.has_early_starts.then_some("--early-starts")).stdin(Stdio::null());
        add_flags(&mut serve);
        // A killed program cannot remove its temporary files.
        serve.arg("--").args(options.command.iter().filter(|_| !options.is_simulated())).env("TMPDIR", folder.0.path());
        // The files are emptied for the next trial while the worker has them open.
        let appended = |name| File::options().create(true).append(true).open(path(name));
        let mut serve = Process::spawn(serve.stdout(appended(OUTPUT)?).stderr(appended(LOG)?))?;
        // A trial in real time notices the death of its hunt itself.
        let _end = options.is_simulated().then(|| Watchdog::of_process(&serve)).transpose()?;
        Ok(Worker { input: serve.take_input(), serve, _end, folder })
    }

    /// Has a worker that has finished a trial begin another.
    pub(crate) fn begin(mut self, order: Order<'_>) -> io::Result<Worker> {
        self.limit_files().into_iter().for_each(|file| _ = fs::remove_file(file));
        fs::remove_file(self.path(OBSERVED))?;
        [OUTPUT, LOG].into_iter().try_for_each(|name| fs::write(self.path(name), ""))?;
        order.write_to(&self.folder.0)?;
        let line = serde_json::to_string(&NextTrial { has_early_starts: order.has_early_starts })?;
        writeln!(self.input.as_mut().ok_or(io::ErrorKind::BrokenPipe)?, "{line}")?;
        Ok(self)
    }

    pub(crate) fn stays(&self) -> bool {
        self.input.is_some()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.0.path().join(name)
    }

    /// The files that make the present episode the last, and that give it up.
    pub(crate) fn limit_files(&self) -> [PathBuf; 2] {
        [stop_file, abandon_file].map(|file| file(self.folder.0.path(), self.serve.id()))
    }
}
