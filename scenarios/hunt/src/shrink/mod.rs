//! Shrinking: the smallest plan that still fails in the same way.
//!
//! A candidate is the best plan so far with a part removed or simplified. It replaces the best plan if it breaks the
//! property that broke first, with the same signature, whatever else it breaks. With a bug planted the property is
//! enough, if the candidate holds without the bug.
//!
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
pub(crate) mod chunks;
mod ddmin;
pub(crate) mod explanation;
mod fault_subsets;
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
use tribunal_language::{Plan, Source, Workload};
use tribunal_model::{Property, PropertyKind};
use tribunal_sim::stable_hash;
use tribunal_world::run::{
    EndsAt, How, RunError, Signature, Trial, Violation, World, cancellable, failed_check, judge, run_caught,
    unless_interrupted,
};

pub use self::chunks::{Start, reduce, reduce_fully};
pub use self::shrunk::{Shrunk, headline_failure, shrink, shrink_failure, shrink_while};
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
/// The additional cost of recording a run, as a multiple of the run.
const RECORDING: u64 = 4;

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
    /// Whether each failing candidate is explained, and run without the planted bugs. A planted bug is nearly always the cause,
    /// so the first search checks only its result.
    is_strict: bool,
    keeps_settings: bool,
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
    runs: u64,
    max_runs: u64,
    /// The number of steps of machines in all runs so far.
    events: u64,
    /// The limit on `events`.
    most_events: u64,
    /// The hashes of rejected candidates.
    refused: SortedSet<u64>,
}

impl Search<'_> {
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
        self.events += trial.events;
        Ok(trial)
    }

    /// Takes the candidate if it is a new valid plan that fails in the same way. Returns whether it was taken.
    fn attempt(&mut self, candidate: Plan) -> Result<bool, RunError> {
        if (self.progress)(self.runs, self.size).is_break() {
            self.max_runs = 0;
        }
        let changes_settings = || candidate.cluster != self.whole.cluster || candidate.topics != self.whole.topics;
        if self.is_over() || candidate == self.best || self.keeps_settings && changes_settings() {
            return Ok(false);
        }
        let text = candidate.to_toml();
        let hash = stable_hash(&text);
        // Not every change gives a valid plan, and the parser knows which do.
        if self.refused.contains(&hash) || Plan::parse(Source::new("candidate.toml", text)).is_err() {
            return Ok(false);
        }
        let Some(violation) = unless_interrupted(self.fails(&candidate))?.flatten() else {
            self.refused.insert(hash);
            return Ok(false);
        };
        self.size = Size::of_plan(&candidate);
        let was_small = self.is_small();
        (self.best, self.violation) = (candidate, violation);
        if !was_small && self.is_small() {
            self.most_events = self.events + MOST_EVENTS_ONCE_SMALL;
        }
        Ok(true)
    }

    /// The violation of a plan that fails in the same way, otherwise none.
    fn fails(&mut self, plan: &Plan) -> Result<Option<Violation>, RunError> {
        // The causal chain is found out only for candidates that break the same property, because most do not and it
        // needs a recorded run.
        let how = How { bugs: self.bugs, ends_at: self.ends_at(), until: self.horizon(plan), ..How::default() };
        let trial = match self.run(plan, &how) {
            // A driver may crash in a candidate.
            Err(_) if plan.workloads.iter().any(|workload| workload.driver().is_some()) => return Ok(None),
            trial => trial?,
        };
        let [violations, ..] = judge(&plan.expect, trial.violations);
        // What the end of a shortened run shows, the whole run may not.
        let is_early = |at: i64| how.until.is_none_or(|until| at < until.0 as i64);
        let broken = violations.into_iter().find(|one| one.property == self.signature.property && is_early(one.at));
        if !self.is_strict || broken.is_none() {
            return Ok(broken);
        }
        if !self.holds_without_bugs(plan)? {
            return Ok(None);
        }
        if self.world.starts_brokers() {
            return Ok(broken.filter(|violation| self.is_same(violation)));
        }
        self.events += RECORDING * trial.events;
        let (violation, _) = explained(plan, self.bugs, self.ends_at(), self.world)?;
        Ok(violation.filter(|violation| self.is_same(violation)))
    }

    /// When to give up on a candidate. An invariant that breaks is seen at once, so recovery and the final reads add little.
    fn horizon(&self, plan: &Plan) -> Option<Span> {
        let is_prompt = self.signature.property.kind() == PropertyKind::Invariant && !self.world.starts_programs();
        is_prompt.then(|| plan.duration.max(Span(self.violation.at.max(0) as u64)) + PATIENCE)
    }

    /// Gives the best plan's violation its event and its causal chain.
    fn explain(&mut self) -> Result<(), RunError> {
        if !self.is_strict
            && self.violation.chain.is_empty()
            && let (Some(violation), _) = explained(&self.best, self.bugs, self.ends_at(), self.world)?
        {
            self.violation = violation;
        }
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
