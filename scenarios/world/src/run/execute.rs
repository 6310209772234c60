//! Executes the runs of a command on several threads, and reports them in the order of the requests.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender};
use std::time::Instant;

use tribunal_contract::SortedMap;

use super::error::RunError;
use super::gathered::{Flow, Gathered};
use super::jobs::in_parallel;
use super::outcome::Summary;
use super::request::RunRequest;
use super::stages::{Finished, Runner};
use super::{Reporter, RunOptions};
use crate::trial::cancel::{is_past_grace, own_grace, with_grace};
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

    let stop = AtomicBool::new(false);
    // The grace after an interruption belongs to a thread, so the jobs must be given that of the caller.
    let grace = own_grace();
    let may_begin = |_: &usize| !stop.load(Ordering::Relaxed) && !with_grace(grace, is_past_grace);
    in_parallel(
        options.jobs.get(),
        (0..requests.len()).take_while(may_begin),
        |index, results| with_grace(grace, || run_and_send(&runner, index, results, &stop)),
        |results| gather_in_order(results, &mut gathered, &stop),
    );
    gathered.finish(started)
}

/// Runs the request with this index on a job's thread, and sends the result to the reporting thread.
/// Sets `stop` if no further run may begin.
fn run_and_send(runner: &Runner<'_>, index: usize, results: &Sender<Indexed>, stop: &AtomicBool) {
    let result = runner.run(index);
    let (ends_command, page_due) = match &result {
        Ok(finished) => (runner.options.fail_fast && finished.outcome.verdict.is_failure(), finished.page_due()),
        Err(_) => (true, None),
    };
    let is_received = results.send((index, result)).is_ok();
    // Every earlier request has begun already, and no later one would be reported.
    if ends_command || !is_received {
        stop.store(true, Ordering::Relaxed);
    }
    if let Some(folder) = page_due {
        runner.write_page(&folder);
    }
    if runner.recovery.has_failed_write() {
        stop.store(true, Ordering::Relaxed);
    }
}

/// Passes the results of the jobs, which arrive in any order, to `gathered` in the order of the requests.
/// Sets `stop` and returns early when `gathered` wants no more.
fn gather_in_order(results: Receiver<Indexed>, gathered: &mut Gathered<'_>, stop: &AtomicBool) {
    let mut waiting = SortedMap::new();
    let mut next = 0;
    for (index, result) in results {
        waiting.insert(index, result);
        while let Some(result) = waiting.remove(&next) {
            if gathered.take(next, result) == Flow::Stop {
                stop.store(true, Ordering::Relaxed);
                return;
            }
            next += 1;
        }
    }
}
