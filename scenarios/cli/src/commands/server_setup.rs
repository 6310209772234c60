//! What `serve` and `registry` both do before they listen.

use std::fmt;
use std::io::{self, IsTerminal};
use std::net::SocketAddr;

use tokio::runtime::Runtime;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::filter::ParseError;
use tracing_subscriber::fmt::format::debug_fn;

use super::interrupt::Signals;
use super::output::one_line;

/// Refuses an address that other machines can reach, unless that is allowed.
pub(super) fn check_reach(listen: SocketAddr, allow_remote: bool) -> Result<(), SetupError> {
    if listen.ip().is_loopback() || allow_remote {
        return Ok(());
    }
    Err(SetupError::Reachable(listen))
}

/// Sends the log to standard error. Without a `filter`, `RUST_LOG` decides, and else warnings and errors are logged.
pub(super) fn start_log(filter: Option<&str>) -> Result<(), SetupError> {
    let filter = match filter {
        Some(filter) => {
            EnvFilter::try_new(filter).map_err(|error| SetupError::LogFilter { filter: filter.to_owned(), error })?
        }
        None => EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("warn")),
    };
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    // Clients choose their ids and the names of their groups.
    let fields = debug_fn(|line, field, value| match (field.name(), one_line(format_args!("{value:?}"))) {
        ("message", text) => write!(line, "{text}"),
        (name, text) => write!(line, "{name}={text}"),
    });
    log.fmt_fields(fields.delimited(" ")).with_ansi(std::io::stderr().is_terminal()).with_target(false).init();
    Ok(())
}

/// The runtime of a server, which has one thread.
pub(super) fn runtime() -> Result<Runtime, SetupError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(SetupError::Runtime)
}

/// Begins to listen for Ctrl-C and SIGTERM. It needs a runtime.
pub(super) fn signals() -> Result<Signals, SetupError> {
    Signals::new().map_err(SetupError::Signals)
}

/// Why a server does not get ready.
#[derive(Debug)]
pub(super) enum SetupError {
    Interrupted,
    LogFilter { filter: String, error: ParseError },
    Reachable(SocketAddr),
    Runtime(io::Error),
    Signals(io::Error),
}

impl fmt::Display for SetupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Interrupted => write!(f, "stopped before it was ready"),
            Self::LogFilter { filter, error } => write!(f, "--log {filter}: {error}"),
            Self::Reachable(listen) => write!(
                f,
                "{listen} can be reached by other machines, and by default nothing is encrypted or asks who they are: say \
                 --allow-remote if that is meant"
            ),
            Self::Runtime(error) => write!(f, "cannot start: {error}"),
            Self::Signals(error) => write!(f, "cannot listen for Ctrl-C: {error}"),
        }
    }
}

impl std::error::Error for SetupError {}
