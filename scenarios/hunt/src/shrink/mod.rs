//! Shrinking: the smallest plan that still fails in the same way.
//!
//! A candidate is the best plan so far with a part removed or simplified. It replaces the best plan if it breaks the
//! property that broke first, with the same signature, whatever else it breaks. With a bug planted the property is
//! enough, if the candidate holds without the bug.
//!
//! 0. A large run first loses the partitions, the load and the time that the failure does not need, in a few big steps.
//! 1. The parts of the plan are made independent of each other, so that a fault strikes the same nodes at the same time
//!    whatever else is removed.
//! 2. Delta debugging (Zeller 2002) removes faults and records until nothing more can be removed. Attempts to remove much
//!    have several seeds.
//! 3. If the plan is not small then, leaders are named too, and shrinking starts again from a few of its faults.
//! 4. The rest is simplified last.
//!
//! The cluster, the topics and the client settings of a user's scenario stay as they are: its regression is about them.
//!
//! The number of runs and of steps in them are the only bounds, so a plan shrinks to the same plan on every machine.

mod afresh;
mod bulk;
pub(crate) mod chunks;
mod ddmin;
pub(crate) mod explanation;
mod fault_subsets;
mod few_partitions;
mod merge;
mod named;
mod overlaps;
mod passes;
mod plain;
mod real;
mod record_subsets;
mod reruns;
mod seeds;
pub(crate) mod shrunk;

use std::ops::ControlFlow;
use std::time::{Duration, Instant};

use tribunal_common::Bug;
use tribunal_contract::{SortedSet, Span};
use tribunal_language::{Plan, Source, Topic, Workload};
use tribunal_model::{Property, PropertyKind};
use tribunal_sim::stable_hash;
use tribunal_world::run::{
    EndsAt, How, RunError, Signature, Trial, Violation, World, cancellable, failed_check, judge, run_caught,
    unless_interrupted,
};

pub use self::chunks::{Start, reduce, reduce_fully};
pub use self::shrunk::{Aim, Shrunk, shrink, shrink_failure, shrink_while};
use crate::explained;
use crate::space::groups::drop_orphans;

/// The default limit on the number of runs of a shrinking.
pub const MAX_RUNS: u64 = 12_000;

/// The limit on the steps of machines in all runs of a shrinking. It limits the cost in the same way on every machine.
const MOST_EVENTS: u64 = 32_000_000;
/// The number of further steps once the plan is small, because simplifying it is worth less.
const MOST_EVENTS_ONCE_SMALL: u64 = 3_000_000;
/// The real time after which a candidate with simulated programs is given up, because one of them computes without end.
const ENDLESS: Duration = Duration::from_secs(120);
/// A run with more steps of machines, or with more partitions, is large.
const LARGE_RUN: u64 = 100_000;
const MANY_PARTITIONS: u32 = 50;

/// How much later than the best plan a candidate may break an invariant.
const PATIENCE: Span = Span::from_secs(1);
/// The number of seeds of an attempt to remove much: at first, and when the plan is not small after that.
const SEEDS: [u64; 2] = [6, 24];
/// A plan with more faults than this is not small.
const FEW_FAULTS: usize = 3;
/// A plan with more records than this is not small.
const FEW_RECORDS: u64 = 10;

/// The size of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// The number of faults.
    pub faults: u64,
    /// The number of records that producers send.
    pub operations: u64,
    /// The number of brokers.
    pub brokers: u64,
}

/// A search for a smaller plan.
struct Search<'s> {
    world: &'s dyn World,
    bugs: &'s [Bug],
    /// Whether each failing candidate must have the same signature, and is run without the planted bugs. A planted bug is nearly
    /// always the cause, so the first search checks only its result.
    is_strict: bool,
    /// The topics that every candidate must have, beside the cluster of the original plan. `None` if the settings may change.
    kept_topics: Option<Vec<Topic>>,
    progress: &'s dyn Fn(u64, Size) -> ControlFlow<()>,
    /// The size of the plan that was taken last.
    size: Size,
    signature: Signature,
    /// The original plan.
    whole: &'s Plan,
    /// The number of seeds of an attempt to remove much.
    seeds: u64,
    /// Whether giving all messages and syncs the same duration has been tried. It is tried once.
    is_steady: bool,
    best: Plan,
    /// The violation of the best plan.
    violation: Violation,
    /// Whether that violation has the causal chain of a recorded run, and not only the short one of a trial.
    is_explained: bool,
    /// The number of steps of machines in the run of the best plan.
    best_events: u64,
    runs: u64,
    max_runs: u64,
    /// The number of steps of machines in all runs so far.
    events: u64,
    /// The limit on `events`.
    most_events: u64,
    /// The hashes of rejected candidates.
    refused: SortedSet<u64>,
}

/// A plan that fails in the right way, with what its run has shown.
struct Failing {
    plan: Plan,
    violation: Violation,
    /// The number of steps of machines in its run.
    events: u64,
}

/// The state of a search while it works on a plan with other topics.
struct SetAside {
    best: Failing,
    kept_topics: Option<Vec<Topic>>,
    /// The runs that the work on the other plan must leave.
    reserved_runs: u64,
}

impl Search<'_> {
    fn best_so_far(&self) -> Failing {
        Failing { plan: self.best.clone(), violation: self.violation.clone(), events: self.best_events }
    }

    /// Makes a plan the best one.
    fn go_on_from(&mut self, failing: Failing) {
        self.size = Size::of_plan(&failing.plan);
        self.best = failing.plan;
        self.violation = failing.violation;
        self.best_events = failing.events;
        self.is_explained = false;
    }

    /// Lets the search work on plans with these topics until [`Search::resume`], with half of the runs that are left.
    fn set_aside(&mut self, topics: Vec<Topic>) -> SetAside {
        let reserved_runs = self.max_runs.saturating_sub(self.runs) / 2;
        self.max_runs -= reserved_runs;
        SetAside { best: self.best_so_far(), kept_topics: self.kept_topics.replace(topics), reserved_runs }
    }

    /// Returns to the plan that was set aside, with a new limit on its steps.
    fn resume(&mut self, aside: SetAside) {
        // A limit of no runs means that the caller has ended the search.
        if self.max_runs > 0 {
            self.max_runs += aside.reserved_runs;
        }
        self.most_events = self.events + MOST_EVENTS;
        self.kept_topics = aside.kept_topics;
        self.go_on_from(aside.best);
    }

    /// Whether a run of the best plan costs so much that big steps come first.
    fn is_large(&self) -> bool {
        let partitions: u32 = self.best.topics.iter().map(|topic| topic.partitions).sum();
        self.best_events > LARGE_RUN || partitions > MANY_PARTITIONS
    }

    /// Whether a candidate has other settings than those that it must keep.
    fn changes_kept_settings(&self, candidate: &Plan) -> bool {
        let Some(topics) = &self.kept_topics else { return false };
        candidate.cluster != self.whole.cluster || candidate.topics != *topics
    }

    /// Whether a violation has the same cause. With bugs planted, [`Search::holds_without_bugs`] has already shown that
    /// they are the cause, so the same property is enough, whatever the signature.
    fn is_same(&self, violation: &Violation) -> bool {
        // With real brokers, most signatures depend on the faults, which shrinking removes.
        let names_cause = violation.property == Property::OwnProperty
            || violation.property.is_of_program()
            || (violation.property == Property::NoNeedlessStop || !self.world.starts_brokers())
                && !self.world.runs_in_real_time();
        match self.bugs {
            [] if !self.world.starts_programs() || names_cause => violation.signature == self.signature,
            [] if self.world.starts_brokers() && failed_check(violation) != failed_check(&self.violation) => false,
            _ => violation.property == self.signature.property,
        }
    }

    /// A run of a candidate ends when the property breaks that broke first originally, whatever else breaks before.
    fn ends_at(&self) -> EndsAt {
        EndsAt::Property(self.signature.property)
    }

    /// Whether the best plan is small enough for people to understand.
    fn is_small(&self) -> bool {
        self.rank().0 == 0
    }

    fn has_few_faults(&self) -> bool {
        self.best.faults.len() <= FEW_FAULTS
    }

    fn rank(&self) -> (u64, u64) {
        Search::rank_of(&self.best)
    }

    /// The distance of a plan from a small one, and its size. A fault counts like ten records, because it is as hard to
    /// understand.
    fn rank_of(plan: &Plan) -> (u64, u64) {
        let Size { faults, operations, .. } = Size::of_plan(plan);
        let missed = u64::from(faults > FEW_FAULTS as u64) + u64::from(operations > FEW_RECORDS);
        (missed, faults * 10 + operations)
    }

    /// Whether the number of runs or their cost has reached its limit.
    fn is_over(&self) -> bool {
        self.runs >= self.max_runs || self.events >= self.most_events
    }

    /// Runs a plan and counts the run.
    fn run(&mut self, plan: &Plan, how: &How<'_>) -> Result<Trial, RunError> {
        let (began, run) = (Instant::now(), || run_caught(self.world, plan, how));
        let trial = match self.world.starts_programs() && !self.world.starts_brokers() {
            true => cancellable(&|| began.elapsed() > ENDLESS, run).transpose(),
            false => run().map(Some),
        };
        let trial = unless_interrupted(trial)?.flatten().unwrap_or_default();
        self.runs += 1;
        self.events += cost(plan, &trial);
        Ok(trial)
    }

    /// Takes the candidate if it is a new valid plan that fails in the same way. Returns whether it was taken.
    fn attempt(&mut self, candidate: Plan) -> Result<bool, RunError> {
        if (self.progress)(self.runs, self.size).is_break() {
            self.max_runs = 0;
        }
        if self.is_over() || candidate == self.best || self.changes_kept_settings(&candidate) {
            return Ok(false);
        }
        let text = candidate.to_toml();
        let hash = stable_hash(&text);
        // Not every change gives a valid plan, and the parser knows which do.
        if self.refused.contains(&hash) || Plan::parse(Source::new("candidate.toml", text)).is_err() {
            return Ok(false);
        }
        let Some(failing) = unless_interrupted(self.fails(candidate))?.flatten() else {
            self.refused.insert(hash);
            return Ok(false);
        };
        let was_small = self.is_small();
        self.go_on_from(failing);
        if !was_small && self.is_small() {
            self.most_events = self.events + MOST_EVENTS_ONCE_SMALL;
        }
        Ok(true)
    }

    /// Runs a candidate, without recording it. `None` unless it fails in the same way.
    fn fails(&mut self, plan: Plan) -> Result<Option<Failing>, RunError> {
        let until = self.horizon(&plan);
        let signatures = !self.world.starts_programs();
        let how = How { bugs: self.bugs, signatures, ends_at: self.ends_at(), until, ..How::default() };
        let trial = match self.run(&plan, &how) {
            // A driver may crash in a candidate.
            Err(_) if plan.workloads.iter().any(|workload| workload.driver().is_some()) => return Ok(None),
            trial => trial?,
        };
        let [violations, ..] = judge(&plan.expect, trial.violations);
        // What the end of a shortened run shows, the whole run may not.
        let is_early = |at: i64| until.is_none_or(|until| at < until.0 as i64);
        let broken = violations.into_iter().find(|one| one.property == self.signature.property && is_early(one.at));
        let Some(broken) = broken else { return Ok(None) };
        let violation = if self.is_strict { self.with_same_cause(&plan, broken)? } else { Some(broken) };
        Ok(violation.map(|violation| Failing { plan, violation, events: trial.events }))
    }

    /// The violation of a candidate that has `broken` the right property. `None` if it has another cause.
    fn with_same_cause(&mut self, plan: &Plan, broken: Violation) -> Result<Option<Violation>, RunError> {
        if !self.holds_without_bugs(plan)? {
            return Ok(None);
        }
        // The signature of a failure in a user's program comes from a recording.
        let needs_recording = self.world.starts_programs() && !self.world.starts_brokers();
        let violation =
            if needs_recording { explained(plan, self.bugs, self.ends_at(), self.world)?.0 } else { Some(broken) };
        Ok(violation.filter(|violation| self.is_same(violation)))
    }

    /// When to give up on a candidate. An invariant that breaks is seen at once, so recovery and the final reads add little.
    fn horizon(&self, plan: &Plan) -> Option<Span> {
        let is_prompt = self.signature.property.kind() == PropertyKind::Invariant && !self.world.starts_programs();
        is_prompt.then(|| plan.duration.max(Span(self.violation.at.max(0) as u64)) + PATIENCE)
    }

    /// Gives the best plan's violation its whole causal chain. One of a world that starts programs has all that it can get.
    fn explain(&mut self) -> Result<(), RunError> {
        if self.is_explained || self.world.starts_programs() {
            return Ok(());
        }
        if let (Some(violation), _) = explained(&self.best, self.bugs, self.ends_at(), self.world)? {
            self.violation = violation;
        }
        self.is_explained = true;
        Ok(())
    }

    /// Runs the best plan up to its failure, to find out when things happened.
    fn again(&mut self) -> Result<Trial, RunError> {
        let how = How { bugs: self.bugs, ends_at: self.ends_at(), ..How::default() };
        let best = self.best.clone();
        self.run(&best, &how)
    }

    /// Whether the candidate holds without the planted bugs, so that they are the cause. True if no bugs are planted.
    fn holds_without_bugs(&mut self, candidate: &Plan) -> Result<bool, RunError> {
        if self.bugs.is_empty() {
            return Ok(true);
        }
        let trial = self.run(candidate, &How::default())?;
        let [violations, ..] = judge(&candidate.expect, trial.violations);
        Ok(violations.is_empty())
    }

    /// Tries a change of the best plan.
    fn change(&mut self, change: impl FnOnce(&mut Plan)) -> Result<bool, RunError> {
        let mut candidate = self.best.clone();
        change(&mut candidate);
        drop_orphans(&mut candidate);
        candidate.branches.retain(|branch| branch.at <= candidate.duration);
        self.attempt(candidate)
    }
}

impl Size {
    /// The size of a plan.
    pub(crate) fn of_plan(plan: &Plan) -> Size {
        let operations = plan.workloads.iter().map(|workload| match workload {
            Workload::Producer(producer) => passes::due(producer).map(|times| times.len() as u64).sum(),
            Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => 0,
        });
        Size {
            faults: plan.faults.len() as u64,
            operations: operations.sum(),
            brokers: u64::from(plan.cluster.brokers),
        }
    }
}

/// The cost of a run, in steps of machines. One step can start or read all replicas of a broker, so a run of a large cluster costs
/// more than its own steps say.
fn cost(plan: &Plan, trial: &Trial) -> u64 {
    /// The number of usual steps that cost as much as starting and examining one replica.
    const STEPS_OF_A_REPLICA: u64 = 30;

    let replicas: u64 =
        plan.topics.iter().map(|topic| u64::from(topic.partitions) * u64::from(topic.replication)).sum();
    trial.events.max(replicas * STEPS_OF_A_REPLICA)
}
