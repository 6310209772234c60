//! Runs: requests, results, and their judgement by what the scenario expects.
//!
//! [`execute()`] executes requests on as many threads as there are jobs, each by the stages of `stages.rs`. A [`World`] runs
//! one plan; it knows neither other runs nor what is expected. [`Tally`] judges a scenario over all its seeds.

mod error;
mod execute;
mod folders;
mod gathered;
mod hints;
mod jobs;
pub(crate) mod outcome;
mod panics;
mod recovery;
mod remedies;
pub(crate) mod request;
mod seeds;
pub(crate) mod severity;
mod stages;
pub(crate) mod symptoms;
pub(crate) mod tally;
mod turns;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

use tribunal_common::Bug;
use tribunal_contract::Span;
use tribunal_language::text;
use tribunal_reports::{Answer, Finding};

pub use self::error::RunError;
pub use self::execute::execute;
pub use self::jobs::in_parallel;
pub use self::outcome::{Fate, RunOutcome, ScenarioOutcome, Summary, Verdict};
pub use self::recovery::run_caught;
pub use self::request::{RunRequest, Subject};
pub use self::seeds::seeds;
pub use self::severity::Severity;
pub use self::symptoms::{failed_check, first_words};
pub use self::tally::Tally;
pub use crate::trial::cancel::{
    GRACE, cancellable, cancellation, interrupt, is_cancelled, is_interrupted, unless_interrupted, with_grace,
};
pub use crate::trial::hunt_scope::{HuntScope, HuntedLibrary, SingleFault};
pub use crate::trial::marks::{Mark, MarkClass, Marks};
pub use crate::trial::monitor::{guard_memory, memory_of_machine, show_progress};
pub use crate::trial::untested::Untested;
pub use crate::trial::world::{Refined, World, WorldError};
pub use crate::trial::{AckLatency, EndsAt, How, Signature, Struck, Trial, Violation, counts, judge};

/// How runs are executed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunOptions {
    /// The number of runs at a time.
    pub jobs: NonZeroUsize,
    /// The bugs planted in every broker.
    pub bugs: Vec<Bug>,
    /// The folder of run folders: `<out>/<scenario>/<seed>/`.
    pub out: PathBuf,
    /// Whether to run each plan twice and compare the trace hashes.
    pub check_determinism: bool,
    /// Whether to check each step of the replicas against the abstract model of replication.
    pub check_refinement: bool,
    /// Whether the first violation ends the execution.
    pub fail_fast: bool,
    /// Whether runs with a folder get a report.
    pub report: bool,
    /// Whether a long run also writes its trace, history, observations, operations and series.
    pub all_files: bool,
    /// The early end of every run, counted from the workload's zero.
    pub until: Option<Span>,
}

impl RunOptions {
    /// Runs one at a time, each once and to its end, without bugs; folders go below `out`, without reports.
    pub fn quiet(out: PathBuf) -> RunOptions {
        RunOptions {
            jobs: NonZeroUsize::MIN,
            bugs: Vec::new(),
            out,
            check_determinism: false,
            check_refinement: false,
            fail_fast: false,
            report: false,
            all_files: false,
            until: None,
        }
    }
}

/// Shows the progress of runs to people or programs.
pub trait Reporter {
    /// Called once before the first run, with the number of runs.
    fn started(&mut self, runs: u64);
    /// Called after each run, in the order of the requests.
    fn run(&mut self, run: &RunOutcome);
    /// Whether it shows key figures, findings and remedies, which cost time.
    fn wants_answers(&self) -> bool {
        false
    }
    /// Whether it takes a run before the run's page is written, which is slow and may fail.
    fn is_ahead_of_pages(&self) -> bool {
        false
    }
    /// Whether it gets all runs of each scenario, so that the verdict of an only run is that of its scenario.
    fn gets_all_runs(&self) -> bool {
        false
    }
    /// Whether the worst run of each scenario must have a report, which may take one more run.
    fn wants_worst(&self) -> bool {
        false
    }
    /// Called after a scenario of several runs, with the seed and the report that [`Reporter::wants_worst`] has asked for.
    fn worst(&mut self, _scenario: &ScenarioOutcome, _seed: u64, _report: &Path) {}
    /// Called in place of [`Reporter::scenario`] if an interruption has left only some of the scenario's runs.
    fn unfinished(&mut self, _scenario: &ScenarioOutcome) {}
    /// Called after the last run of a scenario.
    fn scenario(&mut self, scenario: &ScenarioOutcome);
    /// Called after the last run.
    fn finished(&mut self, summary: &Summary);
}

/// The number of findings of a run that a terminal shows with their steps.
const FULL_FINDINGS: usize = 3;

/// The findings of a run as lines for a terminal. `path` is the scenario's file. A world that gives no answer has only violations.
pub fn findings_text(answer: &Answer, violations: &[Violation], path: &str) -> String {
    let mut lines = Vec::new();
    if answer.findings.is_empty() {
        lines.extend(violations.iter().flat_map(|violation| violation_lines(violation, path)));
    }
    for (nth, finding) in answer.findings.iter().enumerate() {
        // An empty line follows each finding that is shown in full.
        if (1..=FULL_FINDINGS).contains(&nth) {
            lines.push(String::new());
        }
        if nth < FULL_FINDINGS {
            lines.extend(finding.lines(path));
        } else {
            lines.push(format!("  also: {} ({})", finding.harm, finding.properties.join(", ")));
        }
    }
    lines.iter().map(|line| text::message(line) + "\n").collect()
}

/// The lines of a violation that has no finding. `path` is the scenario's file.
fn violation_lines(violation: &Violation, path: &str) -> Vec<String> {
    let mut lines = Finding::of_violation(violation.name(), &violation.detail, &violation.chain).lines(path);
    if violation.chain.is_empty() && !violation.cause.is_empty() {
        lines.push(format!("  {}", violation.cause));
    }
    lines.extend(violation.line.map(|line| format!("  at {path}:{line}")));
    lines
}

/// A reporter that keeps what it receives.
#[derive(Clone, Debug, Default)]
pub struct Kept {
    /// The runs, in the order of the requests.
    pub runs: Vec<RunOutcome>,
    /// The scenarios.
    pub scenarios: Vec<ScenarioOutcome>,
}

impl Kept {
    /// The runs that failed, as text with the commands that repeat them; empty if none failed.
    pub fn failures(&self) -> String {
        let failed = self.runs.iter().filter(|run| run.verdict != Verdict::Held);
        failed
            .map(|run| {
                let found =
                    run.violations.iter().map(|v| format!("  {}: {}\n", v.property.name(), text::message(&v.detail)));
                let found: String = found.collect();
                format!("{} seed {:#x}\n{found}  replay: {}\n", run.scenario, run.seed, run.replay_command())
            })
            .collect()
    }
}

impl Reporter for Kept {
    fn started(&mut self, _: u64) {}

    fn run(&mut self, run: &RunOutcome) {
        self.runs.push(run.clone());
    }

    fn scenario(&mut self, scenario: &ScenarioOutcome) {
        self.scenarios.push(scenario.clone());
    }

    fn finished(&mut self, _: &Summary) {}
}
