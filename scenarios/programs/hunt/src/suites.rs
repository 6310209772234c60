//! Hunts in a suite test by test. Each trial is then short, and a finding runs only its test.

use std::collections::VecDeque;
use std::slice::from_ref;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant, SystemTime};
use tribunal_contract::SortedSet;

use tribunal_contract::StableSort;
use tribunal_reports::program_hunt::ProgramHunt;
use tribunal_reports::words::count;

use crate::hunt::{Turn, hunt, keep_log};
use crate::options::{Options, Problem, Progress};
use crate::record::shortfall;
use crate::test_runners::{Runner, Test};
use crate::trial::{Course, Starts, Trial, scenario};

const WHOLE_SUITE: &str = "the whole suite";
/// The most tests that the summary names for one reason.
const NAMED: usize = 5;
/// Without a budget, a test is put last if its runs without faults take longer than this.
const DEFAULT_PATIENCE: Duration = Duration::from_secs(300);
/// It must also take this multiple of the time of the slowest earlier test, or of the listing.
const SLOWER_THAN_OTHERS: u32 = 4;

/// A run of this command without faults.
fn plain_run(options: &Options, command: Vec<String>, is_cancelled: &dyn Fn() -> bool) -> Option<Trial> {
    let limit = options.timeout.or(options.template.timeout()).unwrap_or(Duration::from_secs(3600));
    let options = options.with_command(command);
    Trial::run(&options, &Starts::default(), &scenario(&options, &[], limit), Course::Logged, is_cancelled).ok()?
}

/// Hunts until the budget ends or `interrupted` is set. Returns the record, and the problem that has ended it early.
pub fn hunt_program(
    options: &Options,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    let (mut record, problem) =
        by_test(options, interrupted, progress).unwrap_or_else(|| hunt(options, None, interrupted, progress));
    record.findings.stable_sort_by_key(|found| (!found.is_silent_loss(), found.property.is_none()));
    (record, problem)
}

/// `None` if the command is to be hunted as a whole.
fn by_test(
    options: &Options,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> Option<(ProgramHunt, Option<Problem>)> {
    let live = options.template.scenario.live();
    // The checks and the faults of a scenario are written for its whole command.
    let is_plain = !live.has_checks() && options.template.scenario.plan.faults.is_empty();
    let runner =
        Runner::of(live.serve.command.as_ref().filter(|_| options.by_test && is_plain && options.is_simulated())?)?;
    let mut record = ProgramHunt::new(tribunal_language::build::id(), options.subject(), options.part);
    record.program_hash = options.program_hash();
    let (turn, waiting, silent, put_last, set_aside) = Default::default();
    let mut suite = Suite {
        options,
        interrupted,
        progress,
        runner,
        record,
        started: Instant::now(),
        turn,
        waiting,
        silent,
        put_last,
        set_aside,
    };
    suite.list();
    let all = suite.waiting.len();
    let problem = suite.hunt_in_each().err();
    (suite.silent.len() < all).then(|| suite.finish(problem))
}

struct Suite<'s> {
    options: &'s Options,
    interrupted: &'s AtomicBool,
    progress: Progress<'s>,
    runner: Runner,
    record: ProgramHunt,
    started: Instant,
    turn: Turn,
    waiting: VecDeque<Test>,
    /// The names of the tests that pass without a request.
    silent: Vec<String>,
    /// The names of the tests that were too slow for their turn.
    put_last: SortedSet<String>,
    /// The number of tests that cannot be hunted. A warning has the reason for each.
    set_aside: usize,
}

impl Suite<'_> {
    fn is_over(&self) -> bool {
        // Without a budget of the user's, every test gets its faults.
        let limit = self.options.budget.filter(|_| !self.options.has_default_budget);
        self.interrupted.load(Ordering::Relaxed) || limit.is_some_and(|limit| self.started.elapsed() >= limit)
    }

    fn is_cut_by_finding(&self) -> bool {
        self.options.fail_fast && !self.record.findings.is_empty()
    }

    fn warn(&mut self, warning: String) {
        self.record.warnings.push(warning);
        (self.progress)(&self.record, 0, "");
    }

    fn list(&mut self) {
        (self.progress)(&self.record, 0, "listing the tests");
        let run = self.runner.listing().and_then(|command| plain_run(self.options, command, &|| self.is_over()));
        self.turn.slowest_start = self.started.elapsed();
        self.waiting = self.runner.tests(run.as_ref().map_or("", |run| &run.log)).into();
        run.iter().for_each(|run| self.runner.find_files(self.waiting.make_contiguous(), &run.observed.files));
        // Node runs the tests to list them, and those that fail are set aside later.
        if let Some(run) =
            run.filter(|run| run.failure().is_some() && !self.waiting.is_empty() && !self.runner.lists_by_running())
        {
            let log = keep_log(self.options, "listing", &run.log);
            self.set_aside += 1;
            self.record.failing_tests.push("the listing of the tests".to_owned());
            self.warn(format!(
                "the runner could not load all tests, and those that it has not listed get no faults; {log}"
            ));
        }
    }

    fn hunt_in_each(&mut self) -> Result<(), Problem> {
        let mut silent_in_a_row = 0;
        while !self.waiting.is_empty() && !self.is_over() && !self.is_cut_by_finding() {
            // Most suites have long stretches of tests without Kafka, which growing groups get through in few runs.
            let group = Vec::from_iter(self.waiting.iter().take(silent_in_a_row).cloned());
            let is_silent = |run: Trial| run.failure().is_none() && !run.observed.has_traffic();
            if group.len() > 1
                && plain_run(self.options, self.runner.only(&group), &|| self.is_over()).is_some_and(is_silent)
            {
                self.silent.extend(self.waiting.drain(..group.len()).map(|test| test.name));
                silent_in_a_row += group.len();
                continue;
            }
            let (test, began) = (self.waiting[0].clone(), SystemTime::now());
            self.turn.patience = self.patience();
            let (own, problem) =
                self.hunt_in(&self.options.with_command(self.runner.only(from_ref(&test))), &test.name);
            if std::mem::take(&mut self.turn.is_slow) {
                self.put_first_last();
                continue;
            }
            let (failure, is_unhunted) = (self.turn.failure.take(), own.traffic.is_empty());
            if is_unhunted && failure.is_none() && self.is_over() {
                break;
            }
            self.waiting.pop_front();
            match (problem, failure) {
                (Some(Problem::NoTraffic(_)), None) => {
                    self.silent.push(test.name);
                    silent_in_a_row = if group.len() > 1 { 1 } else { silent_in_a_row + 1 };
                    continue;
                }
                (Some(Problem::NoTraffic(_) | Problem::Unhealthy(_)), Some(why)) if is_unhunted => {
                    let (name, others) = self.runner.without_failed(&test, began).unzip();
                    others.into_iter().for_each(|others| self.waiting.push_front(others));
                    let name = name.unwrap_or(test.name);
                    self.put_aside(&name, &format!("it fails without faults: {why}"));
                    self.record.failing_tests.push(name);
                }
                (Some(Problem::Unhealthy(why)), _) => {
                    self.record = std::mem::take(&mut self.record).with_test(&test.name, own);
                    self.put_aside(&test.name, why.lines().next().unwrap_or_default());
                }
                (problem, _) => {
                    let has_no_fault = problem.is_none() && !own.has_injected();
                    self.record = std::mem::take(&mut self.record).with_test(&test.name, own);
                    if has_no_fault && !self.interrupted.load(Ordering::Relaxed) {
                        self.warn(format!("{} got no faults, because {}", test.name, self.turn.why_no_fault));
                    }
                    problem.map_or(Ok(()), Err)?;
                }
            }
            silent_in_a_row = 0;
        }
        self.hunt_in_whole()
    }

    /// What is left of the budget.
    fn time_left(&self) -> Option<Duration> {
        self.options.budget.map(|budget| budget.saturating_sub(self.started.elapsed()))
    }

    /// The first waiting test's part of that.
    fn share(&self) -> Option<Duration> {
        Some(self.time_left()? / self.waiting.len().max(1) as u32)
    }

    /// The time after which the first waiting test is put last, if it has not passed without faults. `None` if that would help no
    /// other test.
    fn patience(&self) -> Option<Duration> {
        let is_new = |test: &Test| !self.put_last.contains(&test.name);
        if !is_new(&self.waiting[0]) || !self.waiting.iter().skip(1).any(is_new) {
            return None;
        }
        let share = self.share().filter(|_| !self.options.has_default_budget).unwrap_or(DEFAULT_PATIENCE);
        Some(share.max(self.turn.slowest_start * SLOWER_THAN_OTHERS))
    }

    fn put_first_last(&mut self) {
        let (name, patience) = (self.waiting[0].name.clone(), self.turn.patience.unwrap_or_default());
        self.warn(format!("{name} is put last, because it takes over {:.0} s without faults", patience.as_secs_f64()));
        self.put_last.insert(name);
        self.waiting.rotate_left(1);
        // Every test may need that long, as with a slow framework.
        self.turn.slowest_start = self.turn.slowest_start.max(patience / 2);
    }

    fn put_aside(&mut self, name: &str, why: &str) {
        self.set_aside += 1;
        self.warn(format!("{name} is set aside, because {why}"));
    }

    /// A test that fails alone may need what an earlier one leaves.
    fn hunt_in_whole(&mut self) -> Result<(), Problem> {
        if self.set_aside == 0 || self.is_over() || self.is_cut_by_finding() {
            return Ok(());
        }
        self.turn.patience = None;
        let (whole, problem) = self.hunt_in(self.options, WHOLE_SUITE);
        if whole.traffic.is_empty() {
            return Ok(());
        }
        self.record = std::mem::take(&mut self.record).with_test(WHOLE_SUITE, whole);
        self.set_aside = 0;
        self.record.failing_tests.clear();
        if let Some(problem) = problem {
            return Err(problem);
        }
        self.warn(format!("the tests that are set aside pass in {WHOLE_SUITE}, and have got their faults there"));
        Ok(())
    }

    fn hunt_in(&mut self, options: &Options, name: &str) -> (ProgramHunt, Option<Problem>) {
        self.turn.share = self.share();
        let options = Options { budget: self.time_left(), ..options.clone() };
        name.clone_into(&mut self.turn.name);
        let (record, progress) = (&self.record, self.progress);
        let of_test = |own: &ProgramHunt, waiting, activity: &str| {
            progress(&record.clone().with_test(name, own.clone()), waiting, activity)
        };

        hunt(&options, Some(&mut self.turn), self.interrupted, &of_test)
    }

    fn finish(mut self, mut problem: Option<Problem>) -> (ProgramHunt, Option<Problem>) {
        let Suite { options, .. } = self;
        if !self.silent.is_empty() {
            let tests = count(self.silent.len() as u64, "test");
            self.warn(format!(
                "{tests} got no faults, because each was skipped or sent no request to Kafka: {}",
                some_of(self.silent.iter())
            ));
        }
        let why = match () {
            () if self.interrupted.load(Ordering::Relaxed) => "the hunt was interrupted",
            () if problem.is_some() => "the hunt could not go on",
            () if self.is_cut_by_finding() => "--fail-fast has ended the hunt",
            () => "the budget was used up; raise --budget, or select them in the command",
        };
        let not_hunted = (!self.waiting.is_empty()).then(|| {
            let names = some_of(self.waiting.iter().map(|test| &test.name));
            format!("{} got no faults ({names}), because {why}", count(self.waiting.len() as u64, "test"))
        });
        let record = &mut self.record;
        record.warnings.extend(not_hunted.clone());
        if problem.is_none() && record.findings.is_empty() {
            let none = (!record.has_injected()).then_some(match record.traffic.is_empty() && self.set_aside > 0 {
                true => "no test that uses Kafka passes without faults. Make one pass on a healthy cluster first; --create makes \
                         the topics that it needs",
                false => "no fault was tested, for the reasons in the warnings",
            });
            problem = not_hunted
                .filter(|_| options.min_coverage > 0 || !record.has_injected())
                .or(none.map(String::from))
                .or(shortfall(record, options.min_coverage))
                .or((self.set_aside > 0).then(|| "a test is set aside, for the reason in its warning".to_owned()))
                .map(Problem::Unhealthy);
        }
        if problem.is_none() && self.waiting.is_empty() && self.set_aside == 0 {
            record.warnings.extend(options.accepted.absent(&self.turn.accepted));
        }
        (record.problem, record.wall_s) =
            (problem.as_ref().map(|why| options.template.hide(why.text())), self.started.elapsed().as_secs_f64());
        (self.record, problem)
    }
}

fn some_of<'n>(names: impl ExactSizeIterator<Item = &'n String>) -> String {
    let more = names.len().checked_sub(NAMED).filter(|more| *more > 0).map(|more| format!("and {more} more"));
    Vec::from_iter(names.take(NAMED).cloned().chain(more)).join(", ")
}
