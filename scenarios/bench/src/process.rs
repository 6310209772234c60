//! The processes that are measured.

use std::error::Error;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde::Deserialize;

use crate::BenchError;
use crate::error::Resource;
use crate::serve::{PYTHON, checkout};

/// Starts Apicurio Registry, and prints [`Said`].
const ORACLE: &str = "tests/interop/runner/registries.py";

/// Why a child process cannot be measured.
#[derive(Debug, thiserror::Error)]
enum ProcessError {
    #[error("{ORACLE}: {0}")]
    Oracle(serde_json::Error),
    #[error("it said {0:?}")]
    NoAddress(String),
    #[error("it has no output")]
    NoOutput,
    #[error("its memory is unknown")]
    UnknownMemory,
}

fn failed(error: impl Into<Box<dyn Error>>) -> BenchError {
    Resource::Process.failed(error)
}

/// A server. Dropping it ends it in order.
#[derive(Debug)]
pub(super) struct Process {
    process: tribunal_hosts::process::Process,
    /// The process whose memory counts.
    pid: u32,
    /// `host:port`, and a path if the registry's paths do not start at the root.
    pub(super) address: String,
    /// The time from the start to the line that says that it is ready.
    pub(super) ready: Duration,
}

/// What the driver of the other registry prints.
#[derive(Deserialize)]
struct Said {
    pid: u32,
    address: String,
}

impl Process {
    /// A broker of this program.
    pub(super) fn broker() -> Result<Process, BenchError> {
        Process::own(&["serve", "--listen", "127.0.0.1:0"], "bootstrap.servers=")
    }

    /// A registry of this program.
    pub(super) fn registry(broker: &Process) -> Result<Process, BenchError> {
        Process::own(&["registry", "--listen", "127.0.0.1:0", "--bootstrap", &broker.address], "http://")
    }

    /// The registry to compare with.
    pub(super) fn apicurio() -> Result<Process, BenchError> {
        let root = checkout(ORACLE, &[PYTHON, "target/interop/apicurio/app"])?;
        let mut command = Command::new(root.join(PYTHON));
        let (mut server, line) = Process::start(command.arg(root.join(ORACLE)))?;
        let said: Said = serde_json::from_str(&line).map_err(|error| failed(ProcessError::Oracle(error)))?;
        (server.pid, server.address) = (said.pid, said.address);
        Ok(server)
    }

    /// Starts this program. `before` is what its first line says before the address.
    fn own(arguments: &[&str], before: &str) -> Result<Process, BenchError> {
        let me = std::env::current_exe().map_err(failed)?;
        let (mut server, line) = Process::start(Command::new(me).args(arguments))?;
        let (_, address) = line.rsplit_once(before).ok_or_else(|| failed(ProcessError::NoAddress(line.clone())))?;
        server.address = address.trim().to_owned();
        Ok(server)
    }

    fn start(command: &mut Command) -> Result<(Process, String), BenchError> {
        let started = Instant::now();
        let command = command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = tribunal_hosts::process::Process::spawn_in_foreground(command).map_err(failed)?;
        let output = process.take_output().ok_or_else(|| failed(ProcessError::NoOutput))?;
        let mut line = String::new();
        let read = BufReader::new(output).read_line(&mut line);
        let server = Process { pid: process.id(), process, address: String::new(), ready: started.elapsed() };
        read.map(|_| (server, line)).map_err(failed)
    }

    /// The resident memory in MiB.
    pub(super) fn memory(&self) -> Result<f64, BenchError> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid)).map_err(failed)?;
        let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
        let kib: f64 = resident.and_then(|kib| kib.parse().ok()).ok_or_else(|| failed(ProcessError::UnknownMemory))?;
        Ok(kib / 1024.0)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // SIGTERM lets it remove its data.
        self.process.wait(&|| true, Duration::from_secs(60));
    }
}
