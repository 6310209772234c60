//! Executes runs: on several threads, twice on request, with panics caught, and with a folder for those that are worth
//! one.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Instant;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_language::Plan;
use tribunal_model::Property;
use tribunal_reports::{ReportError, ReportOptions, RunFolder, write_report};

use super::cancel::{GRACE, is_interrupted, is_past_grace, own_grace, unless_interrupted, with_grace};
use super::folders::Folders;
use super::hints::hints;
use super::hunt_scope::HuntScope;
use super::jobs::in_parallel;
use super::outcome::{RunOutcome, ScenarioOutcome, Summary, Trial, Verdict, Violation};
use super::panics::caught;
use super::request::{RunRequest, Subject};
use super::severity::Severity;
use super::tally::{Tally, judge};
use super::{How, Reporter, RunOptions, remedies};

/// Something that can run a plan.
pub trait World: Sync {
    /// Runs the plan to its end. The result depends only on the plan and on `how`.
    ///
    /// # Errors
    /// If writing into the folder fails.
    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError>;

    /// The limits of the scenarios that a hunt draws. `None` for the whole space.
    ///
    /// # Errors
    /// If the driver of the hunted library cannot be installed or started.
    fn hunt_scope(&self) -> Result<Option<HuntScope>, String> {
        Ok(None)
    }

    /// Whether it runs plans with branches.
    fn can_branch(&self) -> bool {
        false
    }

    /// Whether a run takes wall-clock time, so that it does not repeat from its seed.
    fn runs_in_real_time(&self) -> bool {
        false
    }

    /// Whether a run starts other programs, and so takes a second or more. Searches then try few runs.
    fn starts_programs(&self) -> bool {
        self.runs_in_real_time()
    }

    /// Whether those programs include the brokers, so that a run takes tens of seconds.
    fn starts_brokers(&self) -> bool {
        self.runs_in_real_time()
    }
}

/// A world that checks every step of the replicas against the abstract model of replication.
pub struct Refined<'w>(pub &'w dyn World);

impl World for Refined<'_> {
    fn can_branch(&self) -> bool {
        self.0.can_branch()
    }

    fn starts_programs(&self) -> bool {
        self.0.starts_programs()
    }

    fn hunt_scope(&self) -> Result<Option<HuntScope>, String> {
        self.0.hunt_scope()
    }

    fn run(&self, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
        self.0.run(plan, &How { refinement: true, ..*how })
    }
}

/// The reason why runs could not be executed or written. It says nothing about the cluster.
#[derive(Debug)]
pub struct RunError(String);

impl RunError {
    /// An error with this text.
    pub fn new(why: String) -> RunError {
        RunError(why)
    }
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for RunError {}

impl From<ReportError> for RunError {
    fn from(error: ReportError) -> RunError {
        RunError(error.to_string())
    }
}

/// The number of violations of a scenario that get a folder. The others are only reported.
const FOLDERS_OF_A_SCENARIO: u64 = 10;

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
    let mut gathered = Gathered::new(requests, &options.out);
    let mut seen = SortedSet::new();
    let wants_worst = reporter.wants_worst() && options.report;
    // A run in real time cannot be repeated once it has turned out to be the worst.
    let records_all = wants_worst && world.runs_in_real_time();
    // Each file has a row in the command's table, which links to a run.
    let row = |request: &'_ RunRequest| if wants_worst { request.subject.path().to_owned() } else { String::new() };
    let is_recorded =
        requests.iter().map(|one| seen.insert((one.subject.scenario(), row(one))) || records_all).collect();
    let is_only_run = |place: &usize| reporter.gets_all_runs() && gathered.scenarios[*place].open == 1;
    let runner = Runner {
        is_only_run: gathered.of_request.iter().map(is_only_run).collect(),
        requests,
        is_recorded,
        wants_worst,
        options,
        world,
        wants_answers: reporter.wants_answers(),
        reports_first: reporter.is_ahead_of_pages(),
        unwritten: OnceLock::new(),
        folders: Mutex::default(),
        places: Folders::new(requests),
    };
    let (stop, grace) = (AtomicBool::new(false), own_grace());
    let may_begin = |_: &usize| !stop.load(Ordering::Relaxed) && !with_grace(grace, is_past_grace);
    let work = |index, outcomes: &Sender<_>| with_grace(grace, || runner.run_and_send(index, outcomes, &stop));
    in_parallel(options.jobs.get(), (0..requests.len()).take_while(may_begin), work, |outcomes| {
        let mut early = SortedMap::new();
        let mut due = 0;
        for (index, outcome) in outcomes {
            early.insert(index, outcome);
            while let Some(outcome) = early.remove(&due) {
                let go_on = gathered.take(due, outcome, &runner, reporter);
                due += 1;
                if !go_on && (options.fail_fast || gathered.error.is_some()) {
                    stop.store(true, Ordering::Relaxed);
                    return;
                }
            }
        }
    });
    let is_incomplete = is_past_grace() && gathered.scenarios.iter().any(|scenario| scenario.open > 0);
    for scenario in gathered.scenarios.iter().filter(|scenario| is_incomplete && scenario.open > 0) {
        if scenario.worst.is_some() {
            let outcome = scenario.tally.so_far();
            reporter.unfinished(&outcome);
            runner.report_worst(scenario, &outcome, reporter);
        }
    }
    if let Some(error) = gathered.error.or(runner.unwritten.into_inner()) {
        return Err(error);
    }
    gathered.summary.wall = started.elapsed();
    reporter.finished(&gathered.summary);
    if is_incomplete { Err(RunError::new("the runs were interrupted".to_owned())) } else { Ok(gathered.summary) }
}

/// Runs a plan. A panic becomes a violation and never ends the tool.
///
/// # Errors
/// If writing into the folder fails, or an interruption ends the run: no caller may take a part of a run for the whole.
pub fn run_caught(world: &dyn World, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    match (!is_past_grace()).then(|| run_even_in_part(world, plan, how)) {
        Some(Ok(trial)) if !is_cut_short(&trial) => Ok(trial),
        Some(Err(error)) if !is_past_grace() => Err(error),
        _ => Err(ReportError::Io {
            path: format!("{} seed {:#x}", plan.scenario, plan.seed).into(),
            source: std::io::Error::new(std::io::ErrorKind::Interrupted, "the run was interrupted"),
        }),
    }
}

/// Runs a plan, and turns a panic into a violation. After an interruption, the trial covers only a part of the run.
fn run_even_in_part(world: &dyn World, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    caught(|| world.run(plan, how)).unwrap_or_else(|said| Ok(panicked(said)))
}

/// Whether an interruption has ended a run early.
fn is_cut_short(trial: &Trial) -> bool {
    trial.limit.is_some() && is_past_grace()
}

fn write_verdict(folder: &RunFolder, plan: &Plan, outcome: &RunOutcome) -> Result<(), ReportError> {
    folder.write_text("plan.toml", &plan.to_toml()).and(folder.write_verdict(&outcome.record()))
}

fn is_out_of_space(error: &ReportError) -> bool {
    use std::io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error, ReportError::Io { source, .. } if matches!(source.kind(), FileTooLarge | QuotaExceeded | StorageFull))
}

fn panicked(said: String) -> Trial {
    Trial { violations: vec![Violation::new(Property::Panic, said, 0)], ..Trial::default() }
}

/// The results that have been reported so far.
struct Gathered<'r> {
    summary: Summary,
    /// The scenarios in the order of the requests. Two files may have scenarios of the same name.
    scenarios: Vec<Gathering>,
    /// For each request, the index of its scenario.
    of_request: Vec<usize>,
    error: Option<RunError>,
    requests: &'r [RunRequest],
    /// The folder of the link `latest`.
    out: &'r Path,
    /// Whether `latest` points at a violation. Then no later run replaces it.
    latest_is_violation: bool,
}

struct Gathering {
    tally: Tally,
    /// The number of its requests that are not done.
    open: usize,
    /// The first of its worst runs so far.
    worst: Option<Worst>,
}

struct Worst {
    severity: Severity,
    request: usize,
    seed: u64,
    report: Option<PathBuf>,
}

impl<'r> Gathered<'r> {
    fn new(requests: &'r [RunRequest], out: &'r Path) -> Gathered<'r> {
        let mut places: SortedMap<(&str, &str), usize> = SortedMap::new();
        let mut scenarios: Vec<Gathering> = Vec::new();
        let mut of_request = Vec::new();
        for RunRequest { subject, required, .. } in requests {
            let place = *places.entry((subject.path(), subject.scenario())).or_insert_with(|| {
                let tally = Tally::of(subject.scenario(), subject.path(), subject.expect(), *required);
                scenarios.push(Gathering { tally, open: 0, worst: None });
                scenarios.len() - 1
            });
            scenarios[place].open += 1;
            of_request.push(place);
        }
        let summary = Summary { requested: requests.len() as u64, ..Summary::default() };
        Gathered { summary, scenarios, of_request, error: None, requests, out, latest_is_violation: false }
    }

    /// Points `latest` at the first violation, or without one at the last run with a folder, in the order of the
    /// requests.
    fn link_latest(&mut self, run: &RunOutcome) -> Result<(), ReportError> {
        let Some(folder) = run.folder.as_ref().filter(|_| !self.latest_is_violation) else { return Ok(()) };
        self.latest_is_violation = !matches!(run.verdict, Verdict::Held | Verdict::Inconclusive);
        RunFolder::open(folder)?.link_latest(self.out)?;
        if run.report.is_some() {
            let latest = self.out.join("latest");
            self.summary.report =
                if latest.is_symlink() { Some(latest.join("report.html")) } else { run.report.clone() };
        }
        Ok(())
    }

    /// Takes the outcome of a request and reports it. Returns false after a violation or an error.
    fn take(
        &mut self,
        index: usize,
        outcome: Result<Finished, RunError>,
        runner: &Runner<'_>,
        reporter: &mut dyn Reporter,
    ) -> bool {
        let Finished { run, is_cut_short, folder: _claimed } = match outcome {
            Ok(run) => run,
            // The interruption has come before the cluster was up.
            Err(_) if is_past_grace() => return true,
            Err(error) => {
                self.error = Some(error);
                return false;
            }
        };
        self.error = self.link_latest(&run).err().map(RunError::from);
        let gathering = &mut self.scenarios[self.of_request[index]];
        gathering.tally.add(&run);
        gathering.open -= usize::from(!is_cut_short);
        let severity = Severity::of(&run);
        // A run that was interrupted is no worse for that.
        let has_result = !is_cut_short || run.verdict != Verdict::Inconclusive;
        if gathering.worst.as_ref().is_none_or(|worst| has_result && severity > worst.severity) {
            gathering.worst = Some(Worst { severity, request: index, seed: run.seed, report: run.report.clone() });
        }
        self.summary.count(run.verdict);
        reporter.run(&run);
        if gathering.open == 0 {
            let mut outcome = gathering.tally.clone().finish();
            if !outcome.never_shown.is_empty() {
                outcome.hints = hints(&self.requests[index].subject.plan(), &outcome.never_shown);
            }
            reporter.scenario(&outcome);
            runner.report_worst(gathering, &outcome, reporter);
            self.summary.scenarios.push(outcome);
        }
        self.error.is_none() && matches!(run.verdict, Verdict::Held | Verdict::Inconclusive)
    }
}

/// A run that has ended. No other command writes into its folder while this exists.
struct Finished {
    run: RunOutcome,
    /// Whether an interruption has ended it early.
    is_cut_short: bool,
    folder: Option<RunFolder>,
}

/// Executes single runs.
struct Runner<'r> {
    requests: &'r [RunRequest],
    /// For each request, whether it gets a folder whatever its result.
    is_recorded: Vec<bool>,
    /// For each request, whether its scenario has no other run.
    is_only_run: Vec<bool>,
    wants_worst: bool,
    options: &'r RunOptions,
    world: &'r dyn World,
    wants_answers: bool,
    /// Whether a run is reported before its page is written.
    reports_first: bool,
    /// The first file that could not be written. It ends the command once the runs under way are reported.
    unwritten: OnceLock<RunError>,
    /// The number of folders of each scenario.
    folders: Mutex<SortedMap<&'r str, u64>>,
    places: Folders,
}

impl<'r> Runner<'r> {
    /// Executes a request, sends its outcome, and then writes a page that is still due. Sets `stop` if no further run may begin.
    fn run_and_send(&self, index: usize, outcomes: &Sender<(usize, Result<Finished, RunError>)>, stop: &AtomicBool) {
        let outcome = self.one(index);
        // Every earlier request has begun already, and no later one would be reported.
        let goes_on = outcome.as_ref().is_ok_and(|Finished { run, .. }| {
            !self.options.fail_fast || matches!(run.verdict, Verdict::Held | Verdict::Inconclusive)
        });
        let folder = outcome.as_ref().ok().and_then(|finished| finished.folder.clone());
        let is_received = outcomes.send((index, outcome)).is_ok();
        if !is_received || !goes_on {
            stop.store(true, Ordering::Relaxed);
        }
        if let Some(folder) = folder.filter(|_| self.options.report && self.reports_first) {
            self.written(write_report(&folder, ReportOptions::default()));
        }
        if self.unwritten.get().is_some() {
            stop.store(true, Ordering::Relaxed);
        }
    }

    /// Executes one run and judges it.
    fn one(&self, index: usize) -> Result<Finished, RunError> {
        let started = Instant::now();
        let request = &self.requests[index];
        let plan = &*request.subject.plan();
        // The first run of a scenario always has a folder. Other runs are executed without one, and again with one if
        // they are worth it, because most are not and writing is slow.
        let mut folder = match self.is_recorded[index].then(|| self.folder(request, plan)) {
            Some(Err(error)) if is_out_of_space(&error) => self.written(Err(error)),
            other => other.transpose()?,
        };
        let mut trial = match self.trial(plan, folder.as_ref(), self.wants_answers) {
            // The same plan gives the same verdict without files.
            Err(error) if is_out_of_space(&error) && folder.is_some() && !self.world.runs_in_real_time() => {
                self.give_up(&mut folder, error);
                self.trial(plan, None, self.wants_answers)?
            }
            other => other?,
        };
        let (mut hashes, mut was_cut_short) = (Vec::new(), is_cut_short(&trial));
        if self.options.check_determinism && !was_cut_short {
            let again = self.trial(plan, None, false)?;
            was_cut_short = is_cut_short(&again);
            hashes.push(again.trace_hash);
            trial.limit = trial.limit.or(again.limit);
            // The second run knows where it has left the first.
            let more = Vec::from_iter(again.notes.into_iter().filter(|note| !trial.notes.contains(note)));
            trial.notes.extend(more.into_iter().filter(|_| again.trace_hash != trial.trace_hash));
        }
        let [violations, ..] = judge(&plan.expect, trial.violations.clone());
        if folder.is_none()
            && !violations.is_empty()
            && !was_cut_short
            && self.unwritten.get().is_none()
            && self.may_have_a_folder(request.subject.scenario())
            // A recorded run knows more about what led to a violation.
            && let Some(recorded) = self.record(request, plan, &mut folder)
        {
            hashes.push(recorded.trace_hash);
            if recorded.limit.is_none() {
                (trial.violations, trial.answer) = (recorded.violations, recorded.answer);
            }
            trial.limit = trial.limit.or(recorded.limit);
            let more = Vec::from_iter(recorded.notes.into_iter().filter(|note| !trial.notes.contains(note)));
            trial.notes.extend(more.into_iter().filter(|_| recorded.trace_hash != trial.trace_hash));
        }
        if let Some(folder) = folder.as_ref().filter(|_| trial.answer.figures.is_some() && self.wants_remedy(&trial)) {
            unless_interrupted(remedies::add(&mut trial, plan, &self.options.bugs, self.world))?;
            self.written(folder.write_answer(&trial.answer));
        }
        // A run that reaches a limit ends at no fixed event.
        let differs = |hash: &u64| *hash != trial.trace_hash && trial.limit.is_none();
        let other_hash = hashes.into_iter().find(differs);
        let recorded = request.recorded.filter(differs);
        let outcome = RunOutcome::of(plan, trial, &self.options.bugs);
        let mut outcome = RunOutcome {
            path: match (request.subject.path(), &folder) {
                // Only the folder has a plan that was made from the command line.
                ("", Some(folder)) => folder.path().display().to_string(),
                (path, _) => path.to_owned(),
            },
            verdict: match () {
                () if other_hash.is_some() => Verdict::NotDeterministic,
                () if recorded.is_some() => Verdict::NotReproduced,
                () => outcome.verdict,
            },
            wall: started.elapsed(),
            other_hash: other_hash.or(recorded),
            of_seed: matches!(request.subject, Subject::Seed(..)),
            identical: request.recorded == Some(outcome.trace_hash),
            folder: folder.as_ref().map(|folder| folder.path().to_owned()),
            ..outcome
        };
        if let Subject::Seed(scenario, _) = &request.subject {
            outcome.untested.add_undrawn(scenario, plan);
        }
        if self.is_only_run[index] {
            outcome.judge_as_only_run();
        }
        if let Some(Err(error)) = folder.as_ref().map(|own| write_verdict(own, plan, &outcome)) {
            self.give_up(&mut folder, error);
            outcome.folder = None;
        }
        outcome.report = folder.as_ref().filter(|_| self.options.report).and_then(|folder| match self.reports_first {
            true => Some(folder.path().join("report.html")),
            false => self.written(write_report(folder, ReportOptions::default())),
        });
        Ok(Finished { run: outcome, is_cut_short: was_cut_short, folder })
    }

    /// A remedy takes reruns, so it is sought only for a reporter that shows it.
    fn wants_remedy(&self, trial: &Trial) -> bool {
        self.wants_answers && !trial.answer.findings.is_empty()
    }

    /// Tells the reporter of a scenario's worst run, which is repeated if it has no report.
    fn report_worst(&self, scenario: &Gathering, outcome: &ScenarioOutcome, reporter: &mut dyn Reporter) {
        let Some(worst) = scenario.worst.as_ref().filter(|_| self.wants_worst && outcome.runs > 1) else { return };
        if let Some(report) = worst.report.clone().or_else(|| self.repeat(&self.requests[worst.request])) {
            reporter.worst(outcome, worst.seed, &report);
        }
    }

    /// Runs a request again for its report, and returns the path of that.
    fn repeat(&self, request: &RunRequest) -> Option<PathBuf> {
        let (started, plan, mut folder) = (Instant::now(), &*request.subject.plan(), None);
        let mut trial = self.record(request, plan, &mut folder)?;
        let folder = folder?;
        if self.wants_remedy(&trial) {
            let added = unless_interrupted(remedies::add(&mut trial, plan, &self.options.bugs, self.world));
            self.written(added.and_then(|_| folder.write_answer(&trial.answer)))?;
        }
        let outcome = RunOutcome {
            path: request.subject.path().to_owned(),
            wall: started.elapsed(),
            of_seed: matches!(request.subject, Subject::Seed(..)),
            folder: Some(folder.path().to_owned()),
            ..RunOutcome::of(plan, trial, &self.options.bugs)
        };
        self.written(
            write_verdict(&folder, plan, &outcome).and_then(|()| write_report(&folder, ReportOptions::default())),
        )
    }

    /// Runs a plan again, into a new `folder`. An interruption leaves it some time, and else no folder.
    fn record(&self, request: &RunRequest, plan: &Plan, folder: &mut Option<RunFolder>) -> Option<Trial> {
        with_grace(own_grace().max(GRACE), || {
            let made = folder.insert(self.written((!is_past_grace()).then(|| self.folder(request, plan))?)?);
            match self.trial(plan, Some(made), self.wants_answers) {
                Ok(recorded) if !is_cut_short(&recorded) => return Some(recorded),
                Err(error) if !is_interrupted() => self.give_up(folder, error),
                _ => folder.take().into_iter().for_each(RunFolder::discard),
            }
            None
        })
    }

    /// Keeps an error for the end of the command.
    fn written<T>(&self, result: Result<T, ReportError>) -> Option<T> {
        result.map_err(|error| self.unwritten.set(error.into())).ok()
    }

    /// Removes a folder that cannot be completed.
    fn give_up(&self, folder: &mut Option<RunFolder>, error: ReportError) {
        self.written::<()>(Err(error));
        folder.take().into_iter().for_each(RunFolder::discard);
    }

    fn trial(&self, plan: &Plan, folder: Option<&RunFolder>, wants_answer: bool) -> Result<Trial, ReportError> {
        let refinement = self.options.check_refinement;
        let until = self.options.until;
        let how = How { bugs: &self.options.bugs, folder, refinement, until, answer: wants_answer, ..How::default() };
        run_even_in_part(self.world, plan, &how)
    }

    fn folder(&self, request: &RunRequest, plan: &Plan) -> Result<RunFolder, ReportError> {
        self.places.create(&self.options.out, &request.subject, plan)
    }

    fn may_have_a_folder(&self, scenario: &'r str) -> bool {
        let mut folders = self.folders.lock().unwrap_or_else(PoisonError::into_inner);
        let given = folders.entry(scenario).or_default();
        *given += 1;
        *given <= FOLDERS_OF_A_SCENARIO
    }
}
