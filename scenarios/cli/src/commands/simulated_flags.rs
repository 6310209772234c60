//! What becomes of the flags of `serve` and `hunt` in simulated time.

use std::ffi::OsString;
use std::fmt;

use tribunal_program_hunt::Simulated;

use super::wrong::Wrong;

/// Whether simulated brokers can be reached as `--listen` asks. They always have 127.0.0.1:9092 and the ports after it.
pub(super) fn can_listen(at: std::net::SocketAddr) -> bool {
    at.ip() == std::net::Ipv4Addr::LOCALHOST && [0, 9092].contains(&at.port())
}

/// What a scenario gets from the flags of a program.
pub(super) fn of_flags(command: &[OsString], bootstrap_env: &[String]) -> Result<Simulated, Wrong> {
    let words = command.iter().map(|word| word.to_str().map(str::to_owned)).collect::<Option<_>>();
    let simulated = Simulated {
        command: words.ok_or_else(|| Wrong::usage(SimulationError::CommandNotUtf8))?,
        bootstrap_env: bootstrap_env.to_vec(),
        ..Simulated::default()
    };
    Ok(simulated)
}

pub(super) const OTHER_REGISTRY: &str = "--registry at another port than 8081";

pub(super) fn can_be_registry(address: std::net::SocketAddr) -> bool {
    matches!(address.port(), 0 | 8081)
}

/// Why a program cannot run in simulated time.
#[derive(Debug)]
pub(super) enum SimulationError {
    CommandNotUtf8,
    NoProgram,
}

impl fmt::Display for SimulationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CommandNotUtf8 => write!(f, "a plan is UTF-8, and the command is not: put it in a script"),
            Self::NoProgram => write!(
                f,
                "in simulated time only the run's own programs can reach the brokers: add `-- COMMAND`, or an [[app]] to the \
                 scenario"
            ),
        }
    }
}

impl std::error::Error for SimulationError {}
