//! Runs a command whose results later runs take from the cache. It is simulated too, so that every cache gives the same runs.

use tribunal_contract::Time;
use tribunal_process::{BEFORE_RUNS, Event, Processes, Resumable, Tree};

use crate::Launch;

/// Runs the only command of a simulation until it succeeds, or until `is_done` says so by what it has printed. The inner error has
/// its output. `date` is in nanoseconds since the Unix epoch.
///
/// # Errors
/// If it cannot be simulated.
pub fn run_alone(
    processes: &mut Resumable,
    launch: &Launch,
    date: u64,
    mut is_done: impl FnMut(&Processes, Tree, &[u8]) -> bool,
) -> Result<Result<Tree, String>, String> {
    let tree = launch
        .spawn(processes)
        .map_err(|error| format!("cannot run {}: {error}", launch.command.get_program().display()))?;
    processes.set_clock(tree, date);
    let (mut due, mut printed) = (Some(Time(0)), Vec::new());
    while let Some(now) = due.filter(|due| due.0 < BEFORE_RUNS.0) {
        due = processes.run(now).map_err(|why| why.to_string())?;
        let before = printed.len();
        for event in processes.take_events() {
            match event {
                Event::Printed(.., bytes) => printed.extend(bytes),
                Event::Exited(_, status) if status.success() => return Ok(Ok(tree)),
                Event::Exited(..) => due = None,
                _ => {}
            }
        }
        if is_done(processes.direct(), tree, &printed[before..]) {
            return Ok(Ok(tree));
        }
    }
    Ok(Err(String::from_utf8_lossy(&printed).into_owned()))
}
