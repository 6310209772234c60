//! Why a measurement gives no figure.

use std::error::Error;
use std::fmt;
use std::path::PathBuf;
use std::process::ExitStatus;

use tribunal_reports::ReportError;

/// Why a measurement failed.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// The tool failed, or something that it needs.
    #[error(transparent)]
    Failed(#[from] Failure),
    /// A measured run did not hold.
    #[error(transparent)]
    Violated(#[from] WrongResult),
}

impl From<ReportError> for BenchError {
    fn from(error: ReportError) -> BenchError {
        Failure::Report(error).into()
    }
}

/// A failure of the tool, or of something that it needs.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// A resource has returned an error.
    #[error("{0}: {1}")]
    Of(Resource, Box<dyn Error>),
    /// A program has ended with this status.
    #[error("{0} failed, {1}")]
    Exited(Resource, ExitStatus),
    /// A program has printed something other than its figures.
    #[error("{program} printed {output:?}: {source}")]
    Output {
        /// The program's name.
        program: String,
        /// What it printed.
        output: String,
        /// Why that cannot be read.
        source: serde_json::Error,
    },
    /// The folder of a run cannot be written or read.
    #[error(transparent)]
    Report(ReportError),
    /// The measured part of Tribunal has returned an error, which names its own cause.
    #[error("{0}")]
    Measured(Box<dyn Error>),
    /// The checker has no configuration of this name.
    #[error("no configuration {0}")]
    NoConfiguration(&'static str),
    /// No configuration of the checker notices that these guards are missing.
    #[error("no configuration exercises {}: add one", .0.join(", "))]
    UnexercisedGuards(Vec<String>),
    /// The simulators to compare with are in no folder above the current one.
    #[error("sim/reference is not here: run this in a checkout, or with --no-references")]
    NoReferences,
    /// This driver is in no folder above the current one.
    #[error("{0} is not here: run this in a checkout")]
    NoCheckout(String),
    /// A driver needs this path of the checkout.
    #[error("{0} is not installed: run tests/interop/install.sh first")]
    NotInstalled(String),
    /// The measurement of I/O was asked for on another system.
    #[error("`bench io` needs Linux, for its sendfile")]
    NeedsLinux,
}

/// Something that a measurement uses, and that can fail.
#[derive(Clone, Debug)]
pub enum Resource {
    /// An application that is measured.
    Application,
    /// The alias of cargo that runs another simulator.
    Cargo(&'static str),
    /// The working directory.
    CurrentFolder,
    /// The commands behind the figure of this name.
    Figure(String),
    /// A file, a folder or a driver.
    File(PathBuf),
    /// The files and sockets that measure I/O.
    Io,
    /// The path of the running executable.
    OwnPath,
    /// A broker or registry in a child process.
    Process,
    /// The schema registry's interface, or its topic.
    Registry,
}

impl Resource {
    /// The failure of a measurement to which this resource has returned `error`.
    pub(crate) fn failed(self, error: impl Into<Box<dyn Error>>) -> BenchError {
        Failure::Of(self, error.into()).into()
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Application => f.write_str("an application of the bench"),
            Resource::Cargo(alias) => write!(f, "cargo {alias}"),
            Resource::CurrentFolder => f.write_str("the current folder"),
            Resource::Figure(name) => f.write_str(name),
            Resource::File(path) => path.display().fmt(f),
            Resource::Io => f.write_str("a file or socket of the bench"),
            Resource::OwnPath => f.write_str("this program's path"),
            Resource::Process => f.write_str("a process of the bench"),
            Resource::Registry => f.write_str("the registry"),
        }
    }
}

/// A measured run with a wrong result, whose speed therefore says nothing.
#[derive(Debug, thiserror::Error)]
pub enum WrongResult {
    /// A run of a scenario has violated a property.
    #[error(
        "{scenario} seed {seed:#x} does not hold, so its speed says nothing: {property}: {detail}\nreplay: {replay}"
    )]
    Run {
        /// The scenario's name.
        scenario: String,
        /// The run's seed.
        seed: u64,
        /// The name of the violated property.
        property: String,
        /// What the check said.
        detail: String,
        /// The command that repeats the run.
        replay: String,
    },
    /// The model checker has found a violation, which the text describes.
    #[error("{0}")]
    Counterexample(String),
    /// A generated history was judged otherwise than it was built to be.
    #[error("the history breaks {found:?}, not {expected:?}")]
    History {
        /// The first violated property.
        found: Option<tribunal_model::Property>,
        /// The property that the history was built to violate.
        expected: Option<tribunal_model::Property>,
    },
}
