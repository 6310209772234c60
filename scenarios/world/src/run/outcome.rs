//! The results of runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use tribunal_common::{Bug, ObsKind};
use tribunal_contract::{NodeId, Span};
use tribunal_language::Plan;
use tribunal_language::command::CommandLine;
use tribunal_model::Property;
use tribunal_reports::causal::ChainStep;
use tribunal_reports::{Answer, CycleRecord, PropertyRecord, VerdictRecord, ViolationRecord};

use super::marks::Marks;
use super::untested::Untested;

/// A property that did not hold in a run.
#[derive(Clone, Debug, PartialEq)]
pub struct Violation {
    /// The property.
    pub property: Property,
    /// The topic of the partition on which it was violated, if it concerns a partition.
    pub topic: Option<String>,
    /// The violation in a sentence with partitions, offsets and simulated seconds.
    pub detail: String,
    /// The cause in a line; may be empty.
    pub cause: String,
    /// The scenario line of the fault that led to it, from 1, if known.
    pub line: Option<u32>,
    /// When it was found, in nanoseconds since the workload's zero; negative in the warm-up.
    pub at: i64,
    /// The trace event at which it was found, if the run was recorded and it was found at an event.
    pub event: Option<u64>,
    /// The causal chain, step by step, if the run was recorded.
    pub chain: Vec<ChainStep>,
    /// The cycle of transactions, if the violation is one.
    pub cycle: Vec<CycleRecord>,
    /// The identity of the failure, without names and numbers.
    pub signature: Signature,
}

/// The common identity of failures with the same cause.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Signature {
    /// The property.
    pub property: Property,
    /// The last operations on the log of the node that showed the violation, without names and numbers. Empty if the
    /// run was not recorded.
    pub tuple: Vec<String>,
}

impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.property.name())?;
        match &self.tuple[..] {
            [] => Ok(()),
            tuple => write!(f, ": {}", tuple.join(" → ")),
        }
    }
}

/// The result of one run of a plan.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Trial {
    /// All violations, including those that the plan expects.
    pub violations: Vec<Violation>,
    /// The simulated time from the start to the end.
    pub simulated: Span,
    /// The number of operations of clients.
    pub operations: u64,
    /// The number of faults that happened.
    pub faults: u64,
    /// The number of steps of machines: the cost of the run, equal on every machine.
    pub events: u64,
    /// When each of the plan's faults began, and the nodes that it targeted.
    pub struck: Vec<Struck>,
    /// The trace hash.
    pub trace_hash: u64,
    /// The kinds of observations that occurred.
    pub reached: BTreeSet<ObsKind>,
    /// The limit that ended the run without an answer, if any.
    pub limit: Option<String>,
    /// What it has not tried of its plan. Other seeds may have.
    pub untested: Untested,
    /// Facts that break no property but are worth knowing, a sentence each.
    pub notes: Vec<String>,
    /// The marks of behaviour, if they were asked for.
    pub marks: Marks,
    /// The acknowledgement latency, if marks were asked for and records were acknowledged.
    pub acks: Option<AckLatency>,
    /// What became of each property, if marks were asked for.
    pub outcomes: Vec<PropertyRecord>,
    /// The cases that excuses have covered.
    pub excused: Vec<tribunal_reports::ExcuseRecord>,
    /// What the cluster did, if marks were asked for.
    pub activities: crate::Activities,
    /// The key figures and findings. They may be empty unless the run has a folder or [`How::answer`](super::How::answer) is set.
    pub answer: Answer,
}

/// A fault that happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Struck {
    /// Its index in the plan.
    pub fault: usize,
    /// When it began, counted from the workload's zero.
    pub at: Span,
    /// The nodes that each of [`Action::targets`](tribunal_language::Action::targets) resolved to.
    pub meant: Vec<Vec<NodeId>>,
    /// Whether the fault atlas left out all of it.
    pub is_left_out: bool,
}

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

/// The time from a record's send to its acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AckLatency {
    /// The median.
    pub median: Span,
    /// The maximum.
    pub max: Span,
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
        let [violations, expected, allowed] = super::tally::judge(&plan.expect, trial.violations);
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

impl Violation {
    /// A violation found at time `at`, in a run that was not recorded.
    pub fn new(property: Property, detail: String, at: i64) -> Violation {
        Violation {
            property,
            topic: None,
            detail,
            cause: String::new(),
            line: None,
            at,
            event: None,
            chain: Vec::new(),
            cycle: Vec::new(),
            signature: Signature { property, tuple: Vec::new() },
        }
    }

    /// The name of the violated property.
    pub fn name(&self) -> &'static str {
        self.property.name()
    }

    /// The violation in the form of `verdict.json`.
    pub fn record(&self) -> ViolationRecord {
        ViolationRecord {
            property: self.name().to_owned(),
            detail: self.detail.clone(),
            cause: self.cause.clone(),
            line: self.line,
            time_s: self.at as f64 / 1e9,
            event: self.event,
            chain: self.chain.clone(),
            cycle: self.cycle.clone(),
            signature: self.signature.to_string(),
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
