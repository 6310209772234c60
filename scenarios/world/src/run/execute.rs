//! Executes the runs of a command on several threads, and reports them in the order of the requests.

use std::sync::mpsc::{Receiver, Sender};
use std::time::Instant;

use tribunal_contract::SortedMap;

use super::error::RunError;
use super::gathered::{Flow, Gathered};
use super::jobs::in_parallel;
use super::outcome::Summary;
use super::request::RunRequest;
use super::stages::{Finished, Runner};
use super::turns::{Turn, Turns};
use super::{Reporter, RunOptions};
use crate::trial::cancel::{cancelled_by, is_past_grace, own_grace, with_grace};
use crate::trial::world::World;

/// The index of a request, and the result of its run.
type Indexed = (usize, Result<Finished, RunError>);

/// Executes the runs and reports each in the order of the requests, whatever the number of jobs.
///
/// # Errors
/// If a run's folder cannot be written, or an interruption has ended the runs. Those that there are get reported first.
pub fn execute(
    requests: &[RunRequest],
    options: &RunOptions,
    world: &dyn World,
    reporter: &mut dyn Reporter,
) -> Result<Summary, RunError> {
    let started = Instant::now();
    reporter.started(requests.len() as u64);
    let runner = Runner::new(requests, options, world, reporter);
    let mut gathered = Gathered::new(&runner, reporter);

    // The grace after an interruption belongs to a thread, so the jobs must be given that of the caller.
    let grace = own_grace();
    let may_begin = |_: &usize| !runner.recovery.has_failed_write() && !with_grace(grace, is_past_grace);
    in_parallel(
        options.jobs.get(),
        (0..requests.len()).take_while(may_begin).map_while(|index| runner.turns.begin(index)),
        |turn, results| with_grace(grace, || run_and_send(&runner, turn, results)),
        |results| gather_in_order(results, &mut gathered, &runner.turns),
    );
    gathered.finish(started)
}

/// Runs the request of this turn on a job's thread, and sends the result to the reporting thread.
/// Sends nothing if an earlier run has ended the command.
fn run_and_send(runner: &Runner<'_>, turn: Turn<'_>, results: &Sender<Indexed>) {
    let index = turn.index;
    let Some(result) = cancelled_by(&turn.is_unwanted, || runner.run(index)).transpose() else { return };
    let page_due = match &result {
        Ok(finished) => finished.page_due(),
        // After an interruption, the later runs are reported as far as they have come.
        Err(_) if is_past_grace() => None,
        Err(_) => {
            runner.turns.end_with(index);
            None
        }
    };
    drop(turn);
    // The reporting thread hangs up only after it has ended the command.
    let is_received = results.send((index, result)).is_ok();
    if is_received && let Some(folder) = page_due {
        runner.write_page(&folder);
    }
}

/// Passes the results of the jobs, which arrive in any order, to `gathered` in the order of the requests.
/// Ends the command and returns early when `gathered` wants no more.
fn gather_in_order(results: Receiver<Indexed>, gathered: &mut Gathered<'_>, turns: &Turns) {
    let mut waiting = SortedMap::new();
    let mut next = 0;
    for (index, result) in results {
        waiting.insert(index, result);
        while let Some(result) = waiting.remove(&next) {
            if gathered.take(next, result) == Flow::Stop {
                turns.end_with(next);
                return;
            }
            next += 1;
        }
    }
}
