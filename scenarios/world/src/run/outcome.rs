//! The results of runs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use tribunal_common::{Bug, ObsKind};
use tribunal_contract::Span;
use tribunal_language::Plan;
use tribunal_language::command::CommandLine;
use tribunal_model::Property;
use tribunal_reports::{Answer, VerdictRecord};

use crate::trial::untested::Untested;
use crate::trial::{Trial, Violation};

/// What became of the faults of one line of a scenario. Of several, the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// Its trigger did not come true.
    NotDue,
    /// The fault atlas left it out.
    LeftOut,
    /// It happened.
    Struck,
}

/// The judgement of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// Every property held, except those that the scenario expects or allows to break.
    Held,
    /// A limit ended the run without an answer.
    Inconclusive,
    /// A property did not hold.
    Violated,
    /// A replay had another trace hash than the original run.
    NotReproduced,
    /// Two runs of the same plan had different trace hashes.
    NotDeterministic,
}

/// A run and its judgement.
#[derive(Clone, Debug, PartialEq)]
pub struct RunOutcome {
    /// The scenario's name.
    pub scenario: String,
    /// The path of its file: a scenario or a plan.
    pub path: String,
    /// The path of the scenario file, to which line numbers refer.
    pub scenario_path: String,
    /// The seed.
    pub seed: u64,
    /// The judgement.
    pub verdict: Verdict,
    /// Violations that fail the run.
    pub violations: Vec<Violation>,
    /// Violations that the scenario expects.
    pub expected: Vec<Violation>,
    /// Violations that the scenario allows or does not ask about.
    pub allowed: Vec<Violation>,
    /// The simulated time.
    pub simulated: Span,
    /// The real time that it took.
    pub wall: Duration,
    /// The number of operations of clients.
    pub operations: u64,
    /// The number of faults that happened.
    pub faults: u64,
    /// The trace hash.
    pub trace_hash: u64,
    /// The other trace hash, for [`Verdict::NotDeterministic`] and [`Verdict::NotReproduced`].
    pub other_hash: Option<u64>,
    /// What became of the plan's faults, by their line in the scenario.
    pub fates: BTreeMap<u32, Fate>,
    /// The kinds of observations that occurred.
    pub reached: BTreeSet<ObsKind>,
    /// The limit that ended the run, for [`Verdict::Inconclusive`].
    pub limit: Option<String>,
    /// What it has not tried of its plan. Other seeds may have.
    pub untested: Untested,
    /// Facts that break no property but are worth knowing, a sentence each.
    pub notes: Vec<String>,
    /// The planted bugs.
    pub bugs: Vec<Bug>,
    /// Whether the file is a scenario, so that repeating the run needs the seed.
    pub of_seed: bool,
    /// Whether this was a replay that had the original trace hash.
    pub identical: bool,
    /// The run's folder, if written.
    pub folder: Option<PathBuf>,
    /// The run's report, if written.
    pub report: Option<PathBuf>,
    /// The key figures, findings and remedies, if the reporter wants them.
    pub answer: Answer,
}

impl RunOutcome {
    /// The outcome of a trial by itself, without a folder or another run to compare with.
    pub fn of(plan: &Plan, trial: Trial, bugs: &[Bug]) -> RunOutcome {
        let [violations, expected, allowed] = crate::trial::judge(&plan.expect, trial.violations);
        let verdict = if !violations.is_empty() {
            Verdict::Violated
        } else if trial.limit.is_some() {
            Verdict::Inconclusive
        } else {
            Verdict::Held
        };
        RunOutcome {
            scenario: plan.scenario.clone(),
            path: plan.path.clone(),
            scenario_path: plan.path.clone(),
            seed: plan.seed,
            verdict,
            violations,
            expected,
            allowed,
            simulated: trial.simulated,
            wall: Duration::ZERO,
            operations: trial.operations,
            faults: trial.faults,
            trace_hash: trial.trace_hash,
            other_hash: None,
            fates: super::tally::fates(plan, &trial.struck),
            reached: trial.reached,
            limit: trial.limit,
            untested: trial.untested,
            notes: trial.notes,
            bugs: bugs.to_vec(),
            of_seed: true,
            identical: false,
            folder: None,
            report: None,
            answer: trial.answer,
        }
    }

    /// Judges it as the only run of its scenario: it is inconclusive if it has held without trying everything.
    pub fn judge_as_only_run(&mut self) {
        if let Some(why) = self.untested.reason().filter(|_| self.verdict == Verdict::Held) {
            (self.verdict, self.limit) = (Verdict::Inconclusive, Some(why));
        }
    }

    /// The command that repeats the run.
    pub fn replay_command(&self) -> String {
        let line = CommandLine::new("replay").word(&self.path);
        let line = if self.of_seed { line.option("--seed", &format!("{:#x}", self.seed)) } else { line };
        line.bugs(&self.bugs).finish()
    }

    /// The run in the form of `verdict.json`.
    pub fn record(&self) -> VerdictRecord {
        let violations = |all: &[Violation]| all.iter().map(Violation::record).collect();
        VerdictRecord {
            format: tribunal_reports::FORMAT,
            tribunal: tribunal_language::build::id().to_owned(),
            scenario: self.scenario.clone(),
            path: self.path.clone(),
            seed: format!("{:#x}", self.seed),
            verdict: self.verdict.name().to_owned(),
            violations: violations(&self.violations),
            expected: violations(&self.expected),
            allowed: violations(&self.allowed),
            simulated_s: self.simulated.as_secs_f64(),
            wall_s: self.wall.as_secs_f64(),
            operations: self.operations,
            faults: self.faults,
            trace_hash: format!("{:#018x}", self.trace_hash),
            other_hash: self.other_hash.map(|hash| format!("{hash:#018x}")),
            limit: self.limit.clone(),
            notes: self.notes.clone(),
            reached: self.reached.iter().map(|kind| kind.name().to_owned()).collect(),
            bugs: self.bugs.iter().map(|bug| bug.id().to_owned()).collect(),
            replay: self.replay_command(),
            folder: self.folder.as_ref().map(|path| path.display().to_string()),
        }
    }
}

impl Verdict {
    /// Whether the run has shown that something is wrong. An inconclusive run has not.
    pub fn is_failure(self) -> bool {
        match self {
            Verdict::Held | Verdict::Inconclusive => false,
            Verdict::Violated | Verdict::NotReproduced | Verdict::NotDeterministic => true,
        }
    }

    /// The verdict's name in files.
    pub fn name(self) -> &'static str {
        match self {
            Verdict::Held => "held",
            Verdict::Inconclusive => "inconclusive",
            Verdict::Violated => "violated",
            Verdict::NotReproduced => "not-reproduced",
            Verdict::NotDeterministic => "not-deterministic",
        }
    }
}

/// The judgement of a scenario over all its runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScenarioOutcome {
    /// The scenario's name.
    pub scenario: String,
    /// The path of the scenario file.
    pub path: String,
    /// The number of runs.
    pub runs: u64,
    /// The number of runs with violations.
    pub violated: u64,
    /// Properties of `must` that no run violated.
    pub never_shown: Vec<Property>,
    /// The settings that may keep them from being violated, a sentence each. For too few runs to decide, what they did not show.
    pub hints: Vec<String>,
    /// Observations of `sometimes` that no run reached.
    pub never_reached: Vec<ObsKind>,
    /// The lines of the faults that struck in no run.
    pub idle: Vec<(u32, Fate)>,
    /// Why the scenario is inconclusive although no run has failed.
    pub untested: Option<String>,
    /// Expected violations, with the number of runs that showed each.
    pub expected: Vec<(Property, u64)>,
    /// The simulated time of all runs together.
    pub simulated: Span,
    /// The real time of all runs together.
    pub wall: Duration,
    /// The number of operations of all runs.
    pub operations: u64,
    /// The number of faults of all runs.
    pub faults: u64,
    /// A hash of the trace hashes of all runs, in the order of their seeds.
    pub trace_hash: u64,
}

impl ScenarioOutcome {
    /// Whether the runs showed everything that the scenario requires.
    pub fn is_whole(&self) -> bool {
        self.never_shown.is_empty() && self.never_reached.is_empty()
    }
}

/// The judgement of all runs together.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Summary {
    /// The number of requested runs.
    pub requested: u64,
    /// The number of runs of each verdict, in the order of [`Verdict`].
    pub held: u64,
    /// Runs that a limit ended.
    pub inconclusive: u64,
    /// Runs with violations.
    pub violated: u64,
    /// Replays with another trace hash.
    pub not_reproduced: u64,
    /// Runs that were not deterministic.
    pub not_deterministic: u64,
    /// The scenarios.
    pub scenarios: Vec<ScenarioOutcome>,
    /// The real time that all runs took.
    pub wall: Duration,
    /// The report to open first: that of the first violation, or else of the last run that has one.
    pub report: Option<PathBuf>,
}

impl Summary {
    /// The number of executed runs. It is smaller than `requested` if a violation ended the execution.
    pub fn done(&self) -> u64 {
        self.held + self.inconclusive + self.violated + self.not_reproduced + self.not_deterministic
    }

    /// Counts a run by its verdict.
    pub fn count(&mut self, verdict: Verdict) {
        *match verdict {
            Verdict::Held => &mut self.held,
            Verdict::Inconclusive => &mut self.inconclusive,
            Verdict::Violated => &mut self.violated,
            Verdict::NotReproduced => &mut self.not_reproduced,
            Verdict::NotDeterministic => &mut self.not_deterministic,
        } += 1;
    }
}
