//! The search for faults that break a user's program.
//!
//! ```text
//!              ┌─▶ targets, faults ─▶ queue, singles ──────┐                  ┌─▶ batches ──────────┐
//! baseline ────┤                                           ├─▶ rounds, trial ─┤                     ├─▶ shrink ─▶ confirm
//!              └─▶ episodes/{places, operations, dense} ───┘                  └─▶ episodes/results ─┘
//! ```
//!
//! A command has fixed input, and takes the upper way. A service gets further input, and takes the lower one. In real time a
//! program is slow and not deterministic, so it gets only faults at Kafka requests, and no dense trials. `excuses.rs` collects the
//! evidence for the few failures that are no findings. `library.rs` gives client libraries the same request faults. The API is for
//! Tribunal's own crates.
#![doc(hidden)]

mod accepted;
mod baseline;
mod batches;
mod below;
mod confirm;
mod coverage;
mod draws;
mod earlier;
mod episodes;
mod errors;
mod excuses;
mod explain;
mod faults;
pub(crate) mod library;
mod portable;
mod program_files;
mod queue;
mod rounds;
mod schedule;
mod send_errors;
mod shrink;
mod singles;
mod starts;
mod suited;
mod suites;
mod targets;
mod template;
mod test_runners;
mod trial;
mod trial_scenario;
mod worker;

use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tribunal_contract::{SortedMap, SortedSet, StableSort};
use tribunal_host::lock;
use tribunal_language::internal::Circumstance;
use tribunal_reports::program_hunt::{Attempt, Outcome, ProgramHunt};

pub use self::accepted::Accepted;
use self::baseline::{Baseline, flaky};
use self::confirm::{Blame, Cause, cause, signature};
use self::coverage::attempt;
use self::episodes::EpisodeQueue;
use self::faults::Scope;
pub use self::library::add_single_faults;
use self::program_files::ProgramFiles;
use self::queue::Queue;
use self::targets::{Injection, described};
pub use self::template::{ClusterFlags, Simulated, Template};
use self::trial::{Course, Trial};
use crate::schedule::{Schedule, is_fair};
use crate::shrink::Shrinker;

/// Two runs without faults, a refused send, and a few episodes.
const FEW_RUNS: f64 = 4.5;
/// The time past the budget after which even the trials that confirm a failure are cancelled.
const CONFIRMS_WITHIN: Duration = Duration::from_secs(90);
/// The same in simulated time if the user has set no budget. A finding with many faults is of little use.
const CONFIRMS_BY_DEFAULT_WITHIN: Duration = Duration::from_secs(300);
/// The time past its deadline that a trial with many faults has for its checks and tear-down. A cancelled one has no results.
const ENDS_WITHIN: Duration = Duration::from_secs(20);
/// A simulated hunt of a slow command raises the default budget as far as this.
const LONGEST_DEFAULT_BUDGET: Duration = Duration::from_secs(900);
/// A command or a test gets this multiple of the time of its two runs without faults, as far as the budget allows.
const LEAST_SEARCH: u32 = 5;
const TOO_MANY: &str = "it fails only with more than two faults at one API, which may exceed its retries or deadlines";
const SLOW: &str = "slow: a client or the program waited out a timeout";

/// What to hunt, and how.
#[derive(Clone, Debug)]
pub struct Options {
    /// The `tribunal` executable.
    pub tribunal: PathBuf,
    /// The cluster.
    pub template: Template,
    /// The flags of `serve` that a scenario cannot hold.
    pub serve_flags: Vec<String>,
    /// The program and its arguments. Empty for a service without test code.
    pub command: Vec<OsString>,
    /// The time after which the search ends. A failure is still confirmed.
    pub budget: Option<Duration>,
    /// The time after which a trial counts as hung. `None` derives it.
    pub timeout: Option<Duration>,
    /// The longest delay of a response.
    pub max_delay: Duration,
    /// The seeds of random schedules.
    pub seeds: Range<u64>,
    /// This part from 1, and the number of parts.
    pub part: (u64, u64),
    /// The number of trials at a time.
    pub jobs: usize,
    /// Whether the first finding ends the hunt.
    pub fail_fast: bool,
    /// Whether failures are shrunk.
    pub shrink: bool,
    /// Whether permanent errors and faults of admin requests are injected too.
    pub all_faults: bool,
    /// The client ids whose requests are no targets.
    pub skipped_clients: Vec<String>,
    /// The folder for the scenarios of findings.
    pub regressions: PathBuf,
}

impl Options {
    fn subject(&self) -> String {
        let words: Vec<_> = self.command.iter().map(|word| word.to_string_lossy()).collect();
        if words.is_empty() {
            self.template.scenario.plan.scenario.clone()
        } else {
            self.template.hide(&words.join(" "))
        }
    }
}

/// The options that came after [`Options`] was released.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct MoreOptions {
    /// Whether the hunt ends after the single faults.
    pub single_faults: bool,
    /// Whether a service gets no faults but those at its Kafka requests.
    pub requests_only: bool,
    /// The percentage of single faults that a hunt without findings must inject to have a verdict.
    pub min_coverage: u8,
    /// The causes that are no findings.
    pub accepted: Accepted,
    /// The record of the hunt that this one continues.
    pub earlier: Option<ProgramHunt>,
    /// The signatures of the findings that other shards have saved so far. Such a failure is not shrunk and saved again.
    pub found_elsewhere: std::sync::Arc<Mutex<std::collections::BTreeSet<String>>>,
    /// Whether the user has left the number of jobs open.
    pub has_default_jobs: bool,
    /// The same for the budget.
    pub has_default_budget: bool,
    /// Whether a suite is hunted test by test, if its runner allows that.
    pub by_test: bool,
}

/// Why a hunt cannot go on. None of these is a finding.
#[derive(Clone, Debug)]
pub enum Problem {
    /// The program cannot be started, or a flag is wrong.
    Usage(String),
    /// The program sends no request.
    NoTraffic(String),
    /// The program fails, hangs or is flaky without faults, or too few faults could be tried.
    Unhealthy(String),
    /// Tribunal has failed.
    Tool(String),
}

impl Problem {
    fn text(&self) -> &str {
        let (Problem::Usage(why) | Problem::NoTraffic(why) | Problem::Unhealthy(why) | Problem::Tool(why)) = self;
        why
    }
}

impl From<std::io::Error> for Problem {
    fn from(error: std::io::Error) -> Problem {
        Problem::Tool(format!("cannot run a trial in {}: {error}", std::env::temp_dir().display()))
    }
}

/// Gets the record whenever a trial begins or ends, with the number of schedules that wait and the present activity.
pub type Progress<'p> = &'p (dyn Fn(&ProgramHunt, usize, &str) + Sync);

struct Hunter<'h> {
    options: &'h Options,
    baseline: Baseline,
    started: Instant,
    interrupted: &'h AtomicBool,
    progress: Progress<'h>,
    state: &'h Mutex<State>,
    more: &'h MoreOptions,
    files: &'h ProgramFiles,
    starts: &'h starts::Starts,
}

/// A trial, or `None` if it was cancelled.
type Tried = Result<Option<Trial>, Problem>;

#[derive(Default)]
struct State {
    record: ProgramHunt,
    queue: Queue,
    episodes: EpisodeQueue,
    problem: Option<Problem>,
    /// What the program has needed of this shell for its last finding.
    surroundings: Option<portable::Surroundings>,
    /// The signature of each confirmed cause.
    causes: SortedMap<Cause, String>,
    /// The accepted causes that have occurred.
    accepted: SortedSet<String>,
    /// The entries of `--accept` that have covered them.
    accepted_entries: SortedSet<String>,
    /// The number of single faults at requests.
    possible: usize,
    /// The number of drawn trials that have a result.
    taken: usize,
    /// The number of all trials before this round.
    trials_before: usize,
    /// The number of faults and combinations that have passed in this round, and are not yet in the record.
    passed_in_round: usize,
    /// The seconds and the number of the trials with fixed input.
    fixed_trials: (f64, u32),
    /// What each kind of trial has cost so far.
    costs: rounds::Costs,
    /// The time of the runs that have saved and explained findings.
    saving: Duration,
}

/// Hunts until the budget ends or `interrupted` is set. Returns the record, and the problem that has ended it early.
pub fn hunt_with(
    options: &Options,
    more: &MoreOptions,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    suites::hunt(options, more, interrupted, progress)
        .unwrap_or_else(|| hunt_command(options, more, None, interrupted, progress))
}

/// With a `turn`, the command is one test of a suite, and the suite judges the coverage.
fn hunt_command(
    options: &Options,
    more: &MoreOptions,
    turn: Option<&mut suites::Turn>,
    interrupted: &AtomicBool,
    progress: Progress<'_>,
) -> (ProgramHunt, Option<Problem>) {
    let started = Instant::now();
    let queue = Queue {
        scope: Scope {
            apps: !options.template.scenario.live().apps.is_empty(),
            refusals: options.template.scenario.live().has_checks(),
            all: options.all_faults,
            is_simulated: options.is_simulated(),
        },
        part: options.part,
        seeds: options.seeds.clone(),
        max_delay: options.max_delay,
        skipped_clients: options.skipped_clients.clone(),
        checked_topics: options.checked_topics(),
        ..Queue::default()
    };
    let mut record = ProgramHunt::new(tribunal_language::build::id(), options.subject(), options.part);
    record.program_hash = options.program_hash();
    progress(&record, 0, "running without faults");
    let state = Mutex::new(State { record, queue, ..State::default() });
    let is_interrupted = || interrupted.load(Ordering::Relaxed);
    let files = &ProgramFiles::of(options);
    let starts = &if options.is_simulated() { starts::Starts::shared() } else { starts::Starts::default() };
    let may_grow = more.has_default_budget && options.is_simulated() && options.has_command();
    let limit = if may_grow { Some(LONGEST_DEFAULT_BUDGET) } else { options.budget };
    match Baseline::measure(&Options { budget: limit, ..options.clone() }, files, starts, &is_interrupted) {
        Ok(Some(baseline)) => {
            let time = turn.as_ref().map_or(options.budget.zip(limit), |turn| turn.time);
            let options = &Options {
                budget: time.map(|(share, most)| share.max(started.elapsed() * LEAST_SEARCH).min(most)),
                ..options.clone()
            };
            Hunter { options, baseline, started, interrupted, progress, state: &state, more, files, starts }
                .search(more.earlier.as_ref())
        }
        Ok(None) => {}
        Err(problem) => lock(&state).problem = Some(problem),
    }
    let state = &mut *lock(&state);
    let State { record, problem, .. } = state;
    record.program_files = files.hashes();
    if matches!(problem, Some(Problem::Unhealthy(_))) {
        // The program has turned out to be flaky, which also explains a failure that did not always reproduce.
        record.findings.retain(|found| found.reproduced.0 == found.reproduced.1);
    }
    let why = match () {
        () if is_interrupted() => "the hunt was interrupted",
        () if problem.is_some() => "the hunt could not go on",
        () if options.fail_fast && !record.findings.is_empty() => "--fail-fast",
        () => "the budget was used up",
    };
    let is_stopped_early = is_interrupted() || options.fail_fast && !record.findings.is_empty();
    let has_tried_all = state.queue.singles.waiting.is_empty() && state.episodes.waiting.is_empty();
    let (tried, untried) = (
        state.record.coverage.possible(),
        state.queue.singles.waiting.len() + state.episodes.waiting.iter().filter(|one| one.is_single()).count(),
    );
    state.leave_out(why, options.jobs);
    if options.is_simulated() {
        // The seconds of simulated trials say little about the time that they take.
        state.record.coverage.rest_s = started.elapsed().as_secs_f64() * untried as f64 / tried.max(1) as f64;
    }
    let State { record, problem, accepted_entries, .. } = state;
    if let Some(turn) = turn {
        turn.accepted.append(accepted_entries);
        return (std::mem::take(record), problem.take());
    }
    let is_empty_part = options.part.1 > 1 && record.attempts.is_empty() && !is_interrupted();
    if !record.has_injected() && !is_empty_part {
        let why = if has_tried_all && !is_interrupted() { "no request could be hit" } else { why };
        problem
            .get_or_insert(Problem::Unhealthy(format!("no fault was tested: {why}; check --budget and --skip-client")));
    }
    // A part, or a hunt that has ended early, has had no chance to meet every cause.
    if problem.is_none() && options.part.1 == 1 && !is_stopped_early {
        record.warnings.extend(more.accepted.absent(accepted_entries));
    }
    if problem.is_none() && record.findings.is_empty() {
        *problem = coverage::shortfall(record, more.min_coverage).map(Problem::Unhealthy);
    }
    record.problem = problem.as_ref().map(|why| options.template.hide(why.text()));
    // A night on which the program does not even start must not erase the results of earlier ones.
    if let Some(earlier) = more.earlier.clone().filter(|_| record.traffic.is_empty()) {
        (record.attempts, record.coverage) = (earlier.attempts, earlier.coverage);
        (record.findings, record.program_hash) = (earlier.findings, earlier.program_hash);
        (record.tribunal, record.program_files) = (earlier.tribunal, earlier.program_files);
        progress(record, 0, "");
    }
    record.wall_s = started.elapsed().as_secs_f64();
    (std::mem::take(record), problem.take())
}

impl Hunter<'_> {
    fn search(mut self, earlier: Option<&ProgramHunt>) {
        {
            let (state, classes) = (&mut *lock(self.state), &self.baseline.classes);
            state.record.healthy_s = self.baseline.seconds;
            state.record.traffic =
                classes.iter().map(|class| (class.selector.to_string(), class.occurrences.len())).collect();
            state.record.warnings.clone_from(&self.baseline.warnings);
            let budget = self.options.budget.filter(|_| !self.options.is_simulated());
            state.queue.singles.is_short_of_time =
                budget.is_some_and(|all| all.as_secs_f64() < FEW_RUNS * self.baseline.seconds);
            // A request does not tell which app will send it, and in real time it is unknown which apps are clients.
            let is_client = |app: &str| !self.options.is_simulated() || self.baseline.run.survey.clients.contains(app);
            let stops = [Circumstance::Pause, Circumstance::Restart].into_iter();
            state.queue.never = stops.filter(|what| self.options.rules_out(*what, is_client)).collect();
            self.list_faults(state, true);
            state.queue.learn(classes, &[]);
            state.possible = state.queue.singles.waiting.len() + state.queue.too_slow.len();
        }
        self.report("");
        if let Some(Err(problem)) = earlier.map(|earlier| self.continue_from(earlier)) {
            lock(self.state).problem = Some(problem);
        }
        self.move_requests_to_episodes(&mut lock(self.state));
        self.report("");
        let jobs = self.jobs();
        if let Err(problem) = tribunal_hunt::internal::search(&mut self, jobs, &mut ()) {
            lock(self.state).problem.get_or_insert(problem);
        }
    }

    /// Trials that share something would disturb each other, so they run at once only if the user says so.
    fn jobs(&self) -> usize {
        let run = &self.baseline.run;
        let shared = run
            .shared_file
            .as_ref()
            .map(|file| format!("writes {file}"))
            .or((!run.is_repeatable).then(|| "uses a server outside the run".to_owned()));
        let Some(shared) = shared.filter(|_| self.more.has_default_jobs && self.options.jobs > 1) else {
            return self.options.jobs;
        };
        lock(self.state).record.warnings.push(format!(
            "the program {shared}, so one trial runs at a time; give -j if trials cannot disturb each other"
        ));
        1
    }

    /// Whether not even a failure may be confirmed any more.
    fn is_too_late(&self) -> bool {
        self.is_interrupted() || self.confirms_until().is_some_and(|end| Instant::now() >= end)
    }

    fn confirms_until(&self) -> Option<Instant> {
        let is_patient = self.more.has_default_budget && self.options.is_simulated();
        let within = if is_patient { CONFIRMS_BY_DEFAULT_WITHIN } else { CONFIRMS_WITHIN };
        self.started.checked_add(self.options.budget?.saturating_add(within))
    }

    fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    /// Whether something else than the budget ends the hunt.
    fn is_stopped(&self) -> bool {
        let state = lock(self.state);
        self.is_interrupted()
            || state.problem.is_some()
            || (self.options.fail_fast && !state.record.findings.is_empty())
    }

    /// The time after which the search ends. Saving a finding takes several runs, and must leave time to find a second bug.
    fn budget(&self) -> Option<Duration> {
        let saving = lock(self.state).saving.min(CONFIRMS_WITHIN / 3);
        self.options.budget.map(|budget| budget + saving.min(budget / 2))
    }

    fn ends_within(&self, budget: Duration) -> Duration {
        if self.options.is_simulated() { ENDS_WITHIN.min(budget / 4) } else { ENDS_WITHIN }
    }

    /// Whether the hunt is stopped, or has exceeded its budget by `grace`.
    fn is_past(&self, grace: Duration) -> bool {
        self.is_stopped() || self.budget().is_some_and(|budget| self.started.elapsed() >= budget + grace)
    }

    fn is_over(&self) -> bool {
        self.is_past(Duration::ZERO)
    }

    /// The first trial is always tried, because it may be quicker than the slowest run without faults.
    fn has_time_for_a_run(&self) -> bool {
        let seconds = if self.options.is_simulated() { 0.0 } else { self.baseline.seconds };
        let end = self.started.elapsed() + Duration::from_secs_f64(seconds);
        self.budget().is_none_or(|budget| end < budget) || lock(self.state).record.trials == 0
    }

    fn is_slow(&self, trial: &Trial) -> bool {
        !self.options.is_simulated() && trial.observed.seconds > 2.0 * self.baseline.seconds + 10.0
    }

    fn report(&self, activity: &str) {
        let state = &mut *lock(self.state);
        let (settled, passed) = (state.record.attempts.len(), state.passed_in_round);
        let singles =
            (state.possible + state.episodes.listed).saturating_sub(state.record.coverage.possible() + passed);
        // The progress is the number of attempts.
        state.record.attempts.resize(settled + passed, attempt(&[], Outcome::Passed, ""));
        (self.progress)(&state.record, singles + state.queue.waiting.len(), activity);
        state.record.attempts.truncate(settled);
    }

    fn report_trial(&self, first: &Injection, faults: usize) {
        let (request, fault) = described(std::slice::from_ref(first)).remove(0);
        self.report(&format!("{fault} at {request}{}", if faults > 1 { ", and more" } else { "" }));
    }

    fn trial(&self, schedule: &[Injection], is_cancelled: &dyn Fn() -> bool) -> Tried {
        self.run(&self.scenario(schedule), is_cancelled)
    }

    fn scenario(&self, schedule: &[Injection]) -> String {
        self.options.scenario(schedule, self.baseline.timeout(schedule))
    }

    fn run(&self, scenario: &str, is_cancelled: &dyn Fn() -> bool) -> Tried {
        self.run_course(scenario, Course::Whole, is_cancelled)
    }

    fn run_course(&self, scenario: &str, course: Course<'_>, is_cancelled: &dyn Fn() -> bool) -> Tried {
        if is_cancelled() {
            return Ok(None);
        }
        Ok(Trial::run(self.options, self.starts, scenario, course, is_cancelled)?
            .map(|trial| self.excuse_recovery(trial))
            .inspect(|trial| {
                self.files.add_read(trial);
                let State { record, fixed_trials: (seconds, count), .. } = &mut *lock(self.state);
                record.trials += 1;
                *seconds += trial.wall.as_secs_f64();
                *count += 1;
            }))
    }

    fn settle_combination(&self, schedule: &[Injection], trial: Tried, is_dense: bool) -> Result<(), Problem> {
        let Some(trial) = trial? else { return Ok(()) };
        let injected = trial.injected(schedule);
        lock(self.state).record.dense_faults += if is_dense { injected.len() as u64 } else { 0 };
        let result = match trial.failure().is_some() {
            true if injected.is_empty() => return Err(flaky(&trial)),
            true => {
                let _saved = self.announce(&trial);
                self.attempt_of(injected, trial)?
            }
            false if is_dense => {
                self.learn_requests(&injected, &trial);
                return Ok(());
            }
            false if injected != schedule => {
                trial.timed(attempt(schedule, Outcome::NotInjected, "a request did not come in this run"))
            }
            false => trial.timed(attempt(schedule, Outcome::Passed, if self.is_slow(&trial) { SLOW } else { "" })),
        };
        lock(self.state).record.attempts.push(result);
        Ok(())
    }

    /// The faults that a failed trial with fixed input needs, with their result. The likeliest of `injected` is first.
    fn attempt_of(&self, injected: Schedule, trial: Trial) -> Result<Attempt, Problem> {
        // A fault does not count the requests that an earlier one has hit.
        let in_order = |faults: &[Injection]| {
            let mut faults = faults.to_vec();
            faults.stable_sort_by_key(|one| one.nth);
            faults
        };
        let scenario_of = |faults: &[Injection]| self.scenario(&in_order(faults));
        let was_excused = self.waiting_excuse(&trial, &injected).is_some();
        let is_excused =
            |again: &Trial, faults: &[Injection]| !was_excused && self.waiting_excuse(again, faults).is_some();
        let guess = injected.iter().find(|one| was_excused && one.fault.is_long()).unwrap_or(&injected[0]).clone();
        let mut shrinker = Shrinker::new(self, injected, trial, &scenario_of);
        shrinker.is_excused = &is_excused;
        if shrinker.faults.len() > 1 && (self.shrinks() || was_excused || !is_fair(&shrinker.faults)) {
            self.report("shrinking a failure");
            shrinker.shrink(&[vec![guess]])?;
        }
        let (schedule, trial) = (in_order(&shrinker.faults), shrinker.trial);
        let timed = trial.timed(attempt(&schedule, Outcome::Failed, ""));
        let (outcome, note) = match self.waiting_excuse(&trial, &schedule) {
            Some(excuse) if trial.failed_set_up.is_some() => (Outcome::NotInjected, excuse),
            Some(excuse) => (Outcome::Waiting, excuse),
            None if !is_fair(&schedule) && trial.observed.violations.is_empty() => {
                lock(self.state).queue.overloads += 1;
                (Outcome::Unconfirmed, format!("{TOO_MANY}: {}", trial.failure().unwrap_or_default().1))
            }
            None => self.investigate(&schedule, trial)?,
        };
        if let [single] = &schedule[..]
            && outcome != Outcome::Unconfirmed
        {
            let state = &mut *lock(self.state);
            state.queue.postpone(single);
            state.episodes.postponed.insert((single.fault.family(), None));
        }
        Ok(Attempt { outcome, note, ..timed })
    }

    /// The note for a failure whose cause is accepted or confirmed. The first of an accepted cause becomes a warning.
    fn known_cause(&self, trial: &Trial, schedule: &[Injection]) -> Option<String> {
        let kind = &trial.symptom();
        let signature = signature(kind, schedule);
        self.known(trial, &signature, self.more.accepted.entry(&signature), &[cause(kind, schedule)])
    }

    /// The same, given the entry of `--accept` that covers it and the causes that would explain it.
    fn known(&self, trial: &Trial, signature: &str, entry: Option<(&str, &str)>, causes: &[Cause]) -> Option<String> {
        let (why, state) = (trial.failure().unwrap_or_default().1, &mut *lock(self.state));
        let Some((entry, reason)) = entry else {
            return causes
                .iter()
                .find_map(|cause| state.causes.get(cause))
                .or(lock(&self.more.found_elsewhere).get(signature))
                .map(|signature| format!("duplicate: {signature}"));
        };
        if state.accepted.insert(signature.to_owned()) {
            state.record.warnings.push(format!("accepted `{signature}` ({reason}): {why}"));
        }
        state.accepted_entries.insert(entry.to_owned());
        Some(format!("accepted: {signature}"))
    }

    /// Decides whether a failed trial is a finding, a duplicate or chance.
    fn investigate(&self, schedule: &[Injection], mut trial: Trial) -> Result<(Outcome, String), Problem> {
        self.report("confirming a failure");
        let kind = trial.symptom();
        if let Some(note) = self.known_cause(&trial, schedule) {
            return Ok((Outcome::Failed, note));
        }
        // What a service does with a refused record does not depend on timing, so repeats would only use up the budget.
        let is_certain = trial.observed.is_repeatable || trial.proves_loss() && schedule[0].fault.is_refusal();
        let (failed, runs) = if is_certain { (1, 1) } else { self.repeat(&trial, schedule)? };
        if 2 * failed <= runs && !trial.proves_loss() {
            return Ok((
                Outcome::Unconfirmed,
                format!("reproduced {failed} of {runs}: {}", trial.failure().unwrap_or_default().1),
            ));
        }
        let mut scenario = self.scenario(schedule);
        if trial.observed.is_repeatable && trial.scenario != scenario {
            // Even a fault that met no request may have changed the order of events.
            trial = self.fails(&scenario, schedule, &kind)?.flatten().unwrap_or(trial);
            scenario.clone_from(&trial.scenario);
        }
        Ok((
            Outcome::Failed,
            self.add_finding(Blame::of_requests(schedule, &trial), &scenario, &trial, (failed, runs))?,
        ))
    }
}
