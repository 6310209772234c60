//! Adds up the finished runs of a command by scenario, and tells the reporter of them.

use std::path::PathBuf;
use std::time::Instant;

use tribunal_reports::{ReportError, RunFolder};

use super::Reporter;
use super::error::RunError;
use super::hints::hints;
use super::outcome::{RunOutcome, ScenarioOutcome, Summary, Verdict};
use super::request::{RunRequest, scenario_indexes};
use super::severity::Severity;
use super::stages::{Finished, Runner};
use super::tally::Tally;
use crate::trial::cancel::is_past_grace;

/// Whether a command goes on with its runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Flow {
    Continue,
    Stop,
}

/// The results that have been reported so far.
pub(super) struct Gathered<'r> {
    runner: &'r Runner<'r>,
    reporter: &'r mut dyn Reporter,
    summary: Summary,
    /// The scenarios in the order of the requests.
    scenarios: Vec<ScenarioRuns>,
    /// For each request, the index of its scenario.
    scenario_of: Vec<usize>,
    /// The error that has ended the runs.
    error: Option<RunError>,
    /// Whether the link `latest` points at a failed run. Then no later run replaces it.
    latest_has_failed: bool,
}

/// The runs of one scenario so far.
struct ScenarioRuns {
    tally: Tally,
    /// The number of its requests that are not done.
    open: usize,
    /// The first of its worst runs.
    worst: Option<Worst>,
}

struct Worst {
    severity: Severity,
    request: usize,
    seed: u64,
    report: Option<PathBuf>,
}

impl<'r> Gathered<'r> {
    /// No results yet for the requests of this runner.
    pub(super) fn new(runner: &'r Runner<'r>, reporter: &'r mut dyn Reporter) -> Gathered<'r> {
        let scenario_of = scenario_indexes(runner.requests);
        let mut scenarios = Vec::new();
        for (request, &scenario) in runner.requests.iter().zip(&scenario_of) {
            let is_new = scenario == scenarios.len();
            if is_new {
                scenarios.push(ScenarioRuns::of(request));
            }
            scenarios[scenario].open += 1;
        }
        let summary = Summary { requested: runner.requests.len() as u64, ..Summary::default() };
        Gathered { runner, reporter, summary, scenarios, scenario_of, error: None, latest_has_failed: false }
    }

    /// Reports the result of the request with this index, and its scenario if that was its last run.
    /// Says to stop after an error, and after a failed run if the command fails fast.
    pub(super) fn take(&mut self, index: usize, result: Result<Finished, RunError>) -> Flow {
        let finished = match result {
            Ok(finished) => finished,
            // The interruption has come before the cluster was up.
            Err(_) if is_past_grace() => return Flow::Continue,
            Err(error) => {
                self.error = Some(error);
                return Flow::Stop;
            }
        };
        let run = &finished.outcome;
        if let Err(error) = self.link_latest(run) {
            self.error = Some(error.into());
        }
        self.summary.count(run.verdict);
        self.reporter.run(run);
        let scenario = &mut self.scenarios[self.scenario_of[index]];
        scenario.add(index, &finished);
        if scenario.open == 0 {
            self.report_scenario(index);
        }
        let fails_fast = self.runner.options.fail_fast && run.verdict.is_failure();
        if fails_fast || self.error.is_some() { Flow::Stop } else { Flow::Continue }
    }

    /// Ends the report, and returns the summary of a command that began at `started`.
    /// It is an error if a run or a write has failed, or if an interruption has left a scenario unfinished.
    pub(super) fn finish(mut self, started: Instant) -> Result<Summary, RunError> {
        let is_interrupted = is_past_grace() && self.scenarios.iter().any(|scenario| scenario.open > 0);
        if is_interrupted {
            self.report_unfinished_scenarios();
        }
        if let Some(error) = self.error {
            return Err(error);
        }
        if let Some(error) = self.runner.recovery.take_failed_write() {
            return Err(error.into());
        }
        self.summary.wall = started.elapsed();
        self.reporter.finished(&self.summary);
        if is_interrupted { Err(RunError::Interrupted) } else { Ok(self.summary) }
    }

    /// Points the link `latest` at this run's folder, unless it points at a failed run already.
    /// So it ends at the first failure, or else at the last run with a folder.
    fn link_latest(&mut self, run: &RunOutcome) -> Result<(), ReportError> {
        let Some(folder) = &run.folder else { return Ok(()) };
        if self.latest_has_failed {
            return Ok(());
        }
        self.latest_has_failed = run.verdict.is_failure();
        let out = &self.runner.options.out;
        RunFolder::open(folder)?.link_latest(out)?;
        if let Some(report) = &run.report {
            let latest = out.join("latest");
            self.summary.report = Some(if latest.is_symlink() { latest.join("report.html") } else { report.clone() });
        }
        Ok(())
    }

    /// Judges and reports the scenario whose last request has this index.
    fn report_scenario(&mut self, last_request: usize) {
        let scenario = self.scenario_of[last_request];
        let mut outcome = self.scenarios[scenario].tally.clone().finish();
        if !outcome.never_shown.is_empty() {
            outcome.hints = hints(&self.runner.requests[last_request].subject.plan(), &outcome.never_shown);
        }
        self.reporter.scenario(&outcome);
        self.report_worst(scenario, &outcome);
        self.summary.scenarios.push(outcome);
    }

    /// Reports the scenarios of which an interruption has left only some runs.
    fn report_unfinished_scenarios(&mut self) {
        for scenario in 0..self.scenarios.len() {
            let runs = &self.scenarios[scenario];
            let has_begun = runs.worst.is_some();
            if has_begun && runs.open > 0 {
                let outcome = runs.tally.so_far();
                self.reporter.unfinished(&outcome);
                self.report_worst(scenario, &outcome);
            }
        }
    }

    /// Tells the reporter, if it wants to know, of the worst of a scenario's several runs. One without a page is repeated.
    fn report_worst(&mut self, scenario: usize, outcome: &ScenarioOutcome) {
        let Some(worst) = &self.scenarios[scenario].worst else { return };
        if !self.runner.wants_worst || outcome.runs <= 1 {
            return;
        }
        let page = worst.report.clone().or_else(|| self.runner.repeat_for_page(worst.request));
        if let Some(page) = page {
            self.reporter.worst(outcome, worst.seed, &page);
        }
    }
}

impl ScenarioRuns {
    /// No runs yet of the scenario of this request.
    fn of(request: &RunRequest) -> ScenarioRuns {
        let subject = &request.subject;
        let tally = Tally::of(subject.scenario(), subject.path(), subject.expect(), request.required);
        ScenarioRuns { tally, open: 0, worst: None }
    }

    /// Adds the run of the request with this index, and remembers it if it is the scenario's worst so far.
    fn add(&mut self, request: usize, finished: &Finished) {
        let run = &finished.outcome;
        self.tally.add(run);
        if !finished.is_cut_short {
            self.open -= 1;
        }
        let severity = Severity::of(run);
        // A run that was interrupted is no worse for that.
        let has_result = !finished.is_cut_short || run.verdict != Verdict::Inconclusive;
        let is_worst = self.worst.as_ref().is_none_or(|worst| has_result && severity > worst.severity);
        if is_worst {
            self.worst = Some(Worst { severity, request, seed: run.seed, report: run.report.clone() });
        }
    }
}
