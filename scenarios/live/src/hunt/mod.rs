//! The search for faults that break a user's program.
//!
//! ```text
//! baseline ─▶ targets ─▶ faults ─▶ queue ─▶ template ─▶ trial ─▶ confirm ─▶ explain
//!                ▲                                        │
//!                └────────── requests of a recovery ◀─────┘
//! ```
//!
//! A program is slow and not deterministic, so a fault is addressed by the request that it hits, never by time.

mod baseline;
mod confirm;
mod explain;
mod faults;
mod observed;
mod queue;
mod targets;
mod template;
mod trial;

use std::ffi::OsString;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tribunal_host::lock;
use tribunal_reports::program_hunt::{Attempt, Outcome, ProgramHunt};

use self::baseline::{Baseline, flaky};
use self::confirm::signature;
use self::faults::Scope;
pub use self::observed::{Ending, Observed};
use self::queue::{Queue, Schedule};
use self::targets::{Injection, described};
pub use self::template::{ClusterFlags, Template};
use self::trial::Trial;
pub(crate) use self::trial::{quoted, tail};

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
        if words.is_empty() { self.template.scenario.plan.scenario.clone() } else { words.join(" ") }
    }
}

/// Why a hunt cannot go on. None of these is a finding.
#[derive(Clone, Debug)]
pub enum Problem {
    /// The program cannot be started, or a flag is wrong.
    Usage(String),
    /// The program sends no request.
    NoTraffic(String),
    /// The program fails, hangs or is flaky without faults, or no fault could be tried.
    Unhealthy(String),
    /// Tribunal has failed.
    Tool(String),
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
}

struct State {
    record: ProgramHunt,
    queue: Queue,
    problem: Option<Problem>,
}

/// Hunts until the budget or the schedules are used up, or `interrupted` is set.
pub fn hunt(options: &Options, interrupted: &AtomicBool, progress: Progress<'_>) -> (ProgramHunt, Option<Problem>) {
    let started = Instant::now();
    let queue = Queue {
        scope: Scope { apps: !options.template.scenario.live().apps.is_empty(), all: options.all_faults },
        part: options.part,
        seeds: options.seeds.clone(),
        max_delay: options.max_delay,
        skipped_clients: options.skipped_clients.clone(),
        ..Queue::default()
    };
    let record = ProgramHunt::new(tribunal_language::build::id(), options.subject(), options.part);
    progress(&record, 0, "running without faults");
    let state = Mutex::new(State { record, queue, problem: None });
    let is_interrupted = || interrupted.load(Ordering::Relaxed);
    match Baseline::measure(options, &is_interrupted) {
        Ok(Some(baseline)) => Hunter { options, baseline, started, interrupted, progress, state: &state }.search(),
        Ok(None) => {}
        Err(problem) => lock(&state).problem = Some(problem),
    }
    let State { record, queue, problem } = &mut *lock(&state);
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
    queue.pair();
    queue.waiting.sort_by_key(|(rank, _)| *rank);
    let slow = queue.too_slow.iter().map(|schedule| (schedule, "longer than --max-delay"));
    for (schedule, note) in queue.waiting.iter().map(|(_, schedule)| (schedule, why)).chain(slow) {
        let (faults, note) = (described(schedule), note.to_owned());
        record.attempts.push(Attempt { faults, outcome: Outcome::LeftOut, note, program_s: 0.0, overhead_s: 0.0 });
    }
    let is_empty_part = options.part.1 > 1 && record.attempts.is_empty() && !is_interrupted();
    if record.count(Outcome::Passed) + record.count(Outcome::Failed) == 0 && !is_empty_part {
        let why = if queue.waiting.is_empty() && !is_interrupted() { "no request could be hit" } else { why };
        problem
            .get_or_insert(Problem::Unhealthy(format!("no fault was tested: {why}; check --budget and --skip-client")));
    }
    if let Some(Problem::Usage(why) | Problem::NoTraffic(why) | Problem::Unhealthy(why) | Problem::Tool(why)) = problem
    {
        record.problem = Some(why.clone());
    }
    record.wall_s = started.elapsed().as_secs_f64();
    (std::mem::take(record), problem.take())
}

impl Hunter<'_> {
    fn search(&self) {
        {
            let (state, classes) = (&mut *lock(self.state), &self.baseline.classes);
            state.record.healthy_s = self.baseline.seconds;
            state.record.traffic =
                classes.iter().map(|class| (class.selector.to_string(), class.occurrences.len())).collect();
            state.queue.learn(classes, &[]);
        }
        let work = || {
            while !self.is_over() {
                let Some(schedule) = lock(self.state).queue.next() else { return };
                if let Err(problem) = self.attempt(schedule) {
                    lock(self.state).problem.get_or_insert(problem);
                }
            }
        };
        std::thread::scope(|scope| (0..self.options.jobs).for_each(|_| drop(scope.spawn(work))));
    }

    fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    fn is_over(&self) -> bool {
        let state = lock(self.state);
        self.is_interrupted()
            || self.options.budget.is_some_and(|budget| self.started.elapsed() >= budget)
            || state.problem.is_some()
            || (self.options.fail_fast && !state.record.findings.is_empty())
    }

    fn report(&self, activity: &str) {
        let state = lock(self.state);
        (self.progress)(&state.record, state.queue.waiting.len(), activity);
    }

    fn trial(&self, schedule: &[Injection], is_cancelled: &dyn Fn() -> bool) -> Result<Option<Trial>, Problem> {
        if is_cancelled() {
            return Ok(None);
        }
        Trial::run(self.options, &self.options.template.with(schedule, self.baseline.timeout), is_cancelled)
    }

    fn attempt(&self, schedule: Schedule) -> Result<(), Problem> {
        let faults = described(&schedule);
        self.report(&format!("{} at {}", faults[0].1, faults[0].0));
        let Some(trial) = self.trial(&schedule, &|| self.is_over())? else {
            lock(self.state).queue.waiting.push((0, schedule));
            return Ok(());
        };
        let (injected, program_s) = (trial.injected(&schedule), trial.observed.seconds);
        let overhead_s = trial.wall.as_secs_f64() - program_s;
        let is_slow = program_s > 2.0 * self.baseline.seconds + 10.0;
        let (outcome, note) = match (trial.failure(), trial.waited(self.baseline.longest_join)) {
            (Some(_), _) if injected.is_empty() => return Err(flaky(&trial)),
            (_, Some(excuse)) => (Outcome::Waiting, excuse),
            (Some(_), None) => self.investigate(injected, trial)?,
            (None, _) if injected != schedule => (Outcome::NotInjected, "the request did not come in this run".into()),
            (None, _) if is_slow => (Outcome::Passed, "slow: a client or the program waited out a timeout".into()),
            (None, _) => {
                if let [single] = &schedule[..] {
                    let queue = &mut lock(self.state).queue;
                    queue.survived.push(single.clone());
                    queue.learn(&self.baseline.names.classes(&trial.observed), &schedule);
                }
                (Outcome::Passed, String::new())
            }
        };
        if let [single] = &schedule[..]
            && (is_slow || matches!(outcome, Outcome::Failed | Outcome::Waiting))
        {
            lock(self.state).queue.postpone(single);
        }
        lock(self.state).record.attempts.push(Attempt { faults, outcome, note, program_s, overhead_s });
        self.report("");
        Ok(())
    }

    /// Decides whether a failed trial is a finding, a duplicate or chance.
    fn investigate(&self, schedule: Schedule, trial: Trial) -> Result<(Outcome, String), Problem> {
        self.report("confirming a failure");
        let kind = trial.failure().unwrap_or_default().0.to_owned();
        let (schedule, trial) = self.shrink(schedule, trial, &kind)?;
        let signature = signature(&kind, &schedule);
        let is_known = |state: &State| state.record.findings.iter().any(|found| found.signature == signature);
        if is_known(&lock(self.state)) {
            return Ok((Outcome::Failed, format!("duplicate: {signature}")));
        }
        let (failed, runs) = self.repeat(&schedule, &kind)?;
        if 2 * failed <= runs {
            return Ok((
                Outcome::Unconfirmed,
                format!("reproduced {failed} of {runs}: {}", trial.failure().unwrap_or_default().1),
            ));
        }
        let mut state = lock(self.state);
        // Another job may have confirmed it meanwhile.
        if !is_known(&state) {
            state.record.findings.push(self.finding(&schedule, &trial, (failed, runs))?);
        }
        Ok((Outcome::Failed, signature))
    }
}
