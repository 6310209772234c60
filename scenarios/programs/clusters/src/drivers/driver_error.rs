//! The errors of a driver itself, as opposed to those that its library reports.

use std::io;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use tribunal_hosts::process::ScratchError;
use tribunal_language::Client;

use super::install_error::InstallError;
use super::protocol::VERSION;

/// Why a workload cannot run on a client library. It can be cloned, because a command tries each installation only once.
#[derive(Clone, Debug, thiserror::Error)]
pub enum DriverError {
    /// The library cannot be installed.
    #[error("{client} {error}")]
    NotInstalled {
        /// The library or command, as the scenario names it.
        client: Client,
        /// The underlying error.
        error: Arc<InstallError>,
    },
    /// There is no folder for the log of the driver's first start.
    #[error(transparent)]
    Scratch(Arc<ScratchError>),
    /// The driver does not start, even without a workload.
    #[error("the driver `{client}` {problem}")]
    FirstStart {
        /// The library or command, as the scenario names it.
        client: Client,
        /// What the driver has done wrong.
        problem: Arc<DriverProblem>,
    },
    /// The driver of one workload has gone wrong.
    #[error("the driver `{client}` of {workload} {problem}")]
    OfWorkload {
        /// The library or command, as the scenario names it.
        client: Client,
        /// The name of the workload.
        workload: String,
        /// What the driver has done wrong.
        problem: Arc<DriverProblem>,
    },
    /// The plan asks for what the driver cannot do, as this refusal says.
    #[error("{0}")]
    Refused(String),
}

/// What a driver has done wrong. Each message continues a sentence that begins with the driver's name.
#[derive(Debug, thiserror::Error)]
pub enum DriverProblem {
    /// Its process does not start.
    #[error("cannot be run ({0}): check its command")]
    NotRun(io::Error),
    /// It has not said hello.
    #[error("wrote no first line within {limit:?}: it must flush each line")]
    Silent {
        /// The time that it had.
        limit: Duration,
    },
    /// Its hello names a version that we do not speak.
    #[error("has another version of the protocol than {VERSION}")]
    OtherProtocol,
    /// A line of its output cannot be parsed.
    #[error("wrote `{start}` as line {number}, which is no message ({:.200}): logs belong on standard error, see docs/reference/driver-protocol.md", error.to_string())]
    NoMessage {
        /// The start of the line.
        start: String,
        /// The number of the line, from 1.
        number: u64,
        /// The underlying error.
        error: serde_json::Error,
    },
    /// Its output has ended.
    #[error("has ended")]
    Ended,
    /// A message is about a partition that the cluster lacks.
    #[error("names {topic:.80}/{partition}, which does not exist")]
    UnknownPartition {
        /// The name of the topic.
        topic: String,
        /// The index of the partition.
        partition: i32,
    },
    /// It responds to this request twice, or has never got it.
    #[error("responds to id {0}, which awaits no response: respond once to each request")]
    UnexpectedResponse(u64),
    /// Its library lacks a feature, as this text of the driver says.
    #[error("refuses the workload: {0:.500}; change the workload or its `client`")]
    RefusesWorkload(String),
    /// No request of its library has reached the run.
    #[error("never connected to a broker: it must use the `bootstrap.servers` and `client.id` that it gets")]
    NeverConnected,
    /// Its library keeps failing with this text.
    #[error("cannot open this version of its library, even without a fault: {0:.300}")]
    CannotOpen(String),
    /// Another problem, with what the process has left behind.
    #[error("{problem}{}{quote}", in_parentheses(*status))]
    WithLastOutput {
        /// That problem.
        problem: Box<DriverProblem>,
        /// How the process has ended, if it has.
        status: Option<ExitStatus>,
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
}

/// Writes an exit status as a remark, and nothing for a process that still runs.
fn in_parentheses(status: Option<ExitStatus>) -> String {
    status.map(|status| format!(" ({status})")).unwrap_or_default()
}
