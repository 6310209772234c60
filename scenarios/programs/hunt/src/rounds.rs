//! The rounds of a hunt in a program: which trials run together, and how long the hunt goes on.

use std::time::Duration;

use tribunal_contract::SortedSet;
use tribunal_hunt::Search;
use tribunal_reports::program_hunt::{Outcome, estimate};

use crate::choice::{self, Tally};
use crate::earlier::continue_from;
use crate::failures::Failures;
use crate::options::Problem;
use crate::queue::{Draft, Origin, Queue};
use crate::results::settle;
use crate::runner::Runner;
use crate::trial::{Course, Trial};

/// The trials of the first simulated rounds, and the most. Early rounds are short, because their results decide most.
const TRIALS: (usize, usize) = (4, 128);

/// The time that single faults take in the trials that pass. A failure says nothing about the time that other faults need.
#[derive(Default)]
struct Pace {
    seconds: f64,
    faults: f64,
}

impl Pace {
    /// Cheap faults come first, so an earlier trial counts only so much of the next one.
    const OF_EARLIER: f64 = 0.6;

    fn add(&mut self, wall: Duration, faults: usize) {
        self.seconds = Pace::OF_EARLIER * self.seconds + wall.as_secs_f64();
        self.faults = Pace::OF_EARLIER * self.faults + faults as f64;
    }
}

pub(crate) struct Hunter<'h> {
    runner: &'h Runner<'h>,
    queue: Queue<'h>,
    failures: Failures<'h>,
    /// The trials since the single faults are done.
    later_trials: u64,
    /// The number of drawn trials that have a result, and of all trials before this round.
    taken: usize,
    trials_before: usize,
    pace: Pace,
}

impl<'h> Hunter<'h> {
    pub(crate) fn new(runner: &'h Runner<'h>) -> Hunter<'h> {
        let (baseline, mut record) = (runner.baseline, runner.record.lock());
        record.healthy_s = baseline.seconds;
        record.traffic = baseline.traffic();
        record.warnings.clone_from(&baseline.warnings);
        drop(record);
        let (queue, failures) = (Queue::new(runner), Failures::new(runner));
        Hunter { runner, queue, failures, later_trials: 0, taken: 0, trials_before: 0, pace: Pace::default() }
    }

    pub(crate) fn search(&mut self) -> Result<(), Problem> {
        self.report();
        if let Some(earlier) = &self.runner.options.earlier {
            continue_from(earlier, self.runner, &mut self.queue, &mut self.failures)?;
        }
        self.queue.move_requests_to_episodes();
        self.report();
        let jobs = self.jobs();
        tribunal_hunt::search(self, jobs, &mut ())
    }

    /// Records the single faults that were not tried, and the time that they would need. Returns whether there were none, and the
    /// entries of `--accept` that have covered a failure.
    pub(crate) fn finish(mut self, why: &str) -> (bool, SortedSet<String>) {
        let (has_tried_all, untried) = (self.queue.is_empty(), self.queue.leave_out(why));
        let rest_s = self.seconds_for(untried).unwrap_or(0.0);
        self.runner.record.lock().coverage.rest_s = rest_s;
        (has_tried_all, self.failures.known.used_entries)
    }

    /// The time that so many further single faults would take. `None` until a trial has passed.
    fn seconds_for(&self, faults: usize) -> Option<f64> {
        let pace = &self.pace;
        (pace.faults >= 1.0).then(|| faults as f64 * pace.seconds / pace.faults / self.jobs() as f64)
    }

    /// Whether the hunt goes on for its coverage, whatever the time.
    fn awaits_coverage(&self) -> bool {
        self.runner.options.has_default_budget && self.runner.covered_at.get().is_none()
    }

    fn report(&self) {
        let Runner { options, record, covered_at, started, .. } = self.runner;
        let lacking = self.queue.lacking();
        if lacking == 0 {
            covered_at.get_or_init(|| started.elapsed());
        }
        let time_left = self.seconds_for(lacking).filter(|_| self.awaits_coverage());
        let outlook = time_left.map(|seconds| format!("about {} to {} %", estimate(seconds), options.min_coverage));
        record.set_counts(self.queue.singles(), self.queue.combinations.waiting.len(), outlook);
        record.report("");
    }

    /// Trials that share something would disturb each other, so they run at once only if the user says so.
    fn jobs(&self) -> usize {
        let Runner { options, baseline, record, .. } = self.runner;
        // Each job has checkpoints of its own, and must build and start the program for them.
        if options.has_default_jobs && options.has_default_budget && baseline.has_slow_start {
            return 1;
        }
        let shared = baseline.run.shared_file.as_ref().map(|file| format!("writes {file}"));
        let shared = shared.or((!baseline.run.is_repeatable).then(|| "uses a server outside the run".to_owned()));
        let Some(shared) = shared.filter(|_| options.has_default_jobs && options.jobs > 1) else { return options.jobs };
        record.warn(format!(
            "the program {shared}, so one trial runs at a time; give -j if trials cannot disturb each other"
        ));
        1
    }
}

impl Search for Hunter<'_> {
    type Draft = Draft;
    type Ran = Result<Trial, Problem>;
    type Error = Problem;
    type Reporter = ();

    fn is_over(&self) -> bool {
        self.runner.is_over() || !self.runner.has_time_for_a_run()
    }

    fn draw(&mut self) -> Vec<Draft> {
        let Runner { options, record, .. } = self.runner;
        let size = if options.is_simulated() { (self.taken / 2).clamp(TRIALS.0, TRIALS.1) } else { options.jobs };
        self.trials_before = record.lock().trials;

        let are_singles_done = self.queue.is_empty();
        if are_singles_done && options.single_faults {
            return Vec::new();
        }
        let next_trial = if are_singles_done { choice::after_singles } else { choice::among_singles };
        let lacking = self.runner.covered_at.get().is_none().then(|| self.queue.lacking());
        let mut tally = Tally { dense: record.lock().dense_trials, later: self.later_trials, lacking };
        let mut drafts = Vec::new();
        // A round ends where the hunt may end.
        while drafts.len() < size
            && tally.lacking != Some(0)
            && let Some(draft) = next_trial(&mut self.queue, tally)
        {
            tally.add(&draft, are_singles_done);
            drafts.push(draft);
        }
        self.later_trials = tally.later;
        drafts
    }

    fn run(&self, draft: &Draft, is_void: &(dyn Fn() -> bool + Sync)) -> Option<Self::Ran> {
        let (runner, first) = (self.runner, &draft.episodes[0].faults);
        let more = if first.len() + draft.episodes.len() > 2 { ", and more" } else { "" };
        runner.record.report(&format!("{} at {}{more}", first[0].what, first[0].place));
        let tried = if draft.is_fixed() {
            runner.run(&draft.episodes, Course::Whole, &|| runner.is_over() || is_void())
        } else {
            let (is_last, is_late) = (|| runner.is_over(), || runner.is_past(runner.grace() * 3 / 4));
            runner.run(&draft.episodes, Course::EpisodesUntil([&is_last, &is_late]), &|| {
                runner.is_past(runner.grace()) || is_void()
            })
        };
        if let Ok(Some(trial)) = &tried
            && trial.failure().is_none()
        {
            runner.record.count_passed(match draft.origin {
                Origin::Combination => 1,
                Origin::Dense => 0,
                Origin::Opening | Origin::Singles => trial.hits().len(),
            });
        }
        tried.transpose()
    }

    /// A failure changes the order of the other faults.
    fn ends_round(&self, ran: &Self::Ran) -> bool {
        self.runner.options.is_simulated() && !ran.as_ref().is_ok_and(|trial| trial.failure().is_none())
    }

    fn take(&mut self, round: Vec<(Draft, Option<Self::Ran>)>, (): &mut ()) -> Result<(), Problem> {
        let (runner, mut ran) = (self.runner, Vec::new());
        for (draft, trial) in round {
            match trial {
                Some(trial) => ran.push((draft, trial)),
                None => self.queue.put_back(&draft),
            }
        }
        // How many void trials have run depends on the number of jobs.
        (runner.record.lock().trials, self.taken) = (self.trials_before + ran.len(), self.taken + ran.len());
        let mut result = Ok(());
        for (draft, trial) in ran {
            runner.record.lock().dense_trials += u64::from(draft.origin == Origin::Dense);
            if result.is_ok() && (!runner.options.fail_fast || runner.record.lock().findings.is_empty()) {
                let count = || runner.record.lock().count(Outcome::Passed);
                let (before, passed) =
                    (count(), trial.as_ref().ok().filter(|trial| trial.failure().is_none()).map(|trial| trial.wall));
                result = settle(runner, &mut self.queue, &mut self.failures, &draft, trial);
                // The opening trial has few faults for its time.
                if let Some(wall) = passed.filter(|_| draft.origin != Origin::Opening) {
                    self.pace.add(wall, count() - before);
                }
            }
            if draft.origin != Origin::Combination {
                self.queue.put_back(&draft);
            }
            self.report();
        }
        result
    }
}
