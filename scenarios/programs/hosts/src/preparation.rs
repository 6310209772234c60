//! Runs a command whose results later runs take from the cache. It is simulated too, so that every cache gives the same runs.

use std::io;
use std::path::PathBuf;

use tribunal_contract::Time;
use tribunal_process::{BEFORE_RUNS, Event, Processes, Resumable, Tree, Unsupported};

use crate::Launch;

/// Why a command that prepares files has not finished.
#[derive(Debug, thiserror::Error)]
pub enum PreparationError {
    /// The command cannot be started.
    #[error("cannot run {program}: {error}")]
    NotStarted {
        /// The name or path of the executable.
        program: PathBuf,
        /// The underlying error.
        error: io::Error,
    },
    /// The command does what cannot be simulated.
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    /// The command has ended with an error, or has not ended in time.
    #[error("{printed}")]
    Failed {
        /// All that it has printed.
        printed: String,
    },
}

/// Runs the only command of a simulation until it succeeds, or until `is_done` says so, which gets its newest output.
/// `date` is the time of its wall clock, in nanoseconds since the Unix epoch.
pub fn run_alone(
    processes: &mut Resumable,
    launch: &Launch,
    date: u64,
    mut is_done: impl FnMut(&Processes, Tree, &[u8]) -> bool,
) -> Result<Tree, PreparationError> {
    let not_started = |error| PreparationError::NotStarted { program: launch.command.get_program().into(), error };
    let tree = launch.spawn(processes).map_err(not_started)?;
    processes.set_clock(tree, date);
    let mut next_wake_up = Some(Time(0));
    let mut printed = Vec::new();
    while let Some(now) = next_wake_up
        && now.0 < BEFORE_RUNS.0
    {
        next_wake_up = processes.run(now)?;
        let printed_before = printed.len();
        for event in processes.take_events() {
            match event {
                Event::Printed(.., bytes) => printed.extend(bytes),
                Event::Exited(_, status) if status.success() => return Ok(tree),
                Event::Exited(..) => next_wake_up = None,
                _ => {}
            }
        }
        if is_done(processes.direct(), tree, &printed[printed_before..]) {
            return Ok(tree);
        }
    }
    Err(PreparationError::Failed { printed: String::from_utf8_lossy(&printed).into_owned() })
}
