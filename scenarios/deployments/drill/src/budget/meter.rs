//! Counts the sends of each topic in the runs of a budget.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tribunal_contract::Span;
use tribunal_world::run::{Fate, RunError};

use super::rates::put_in_proportion;
use crate::draft::Draft;
use crate::failures::{Failure, Kind};
use crate::measure::{Measured, measure};
use crate::runner::Runner;
use crate::schedule::Schedule;

/// The seconds of the two runs without a failure. Only their difference counts, which leaves out the start of the clients.
pub(super) const QUIET_RUNS: [u64; 2] = [10, 130];

/// The unavailable sends by which two runs may differ only because their target returns at another moment.
const SENDS_BY_CHANCE: f64 = 3.0;

/// Why a budget lacks a figure.
pub(super) enum Unmeasured {
    /// The drill cannot go on.
    Error(RunError),
    /// A run has no result, for this reason.
    NoResult(String),
}

impl From<RunError> for Unmeasured {
    fn from(error: RunError) -> Unmeasured {
        Unmeasured::Error(error)
    }
}

/// Separates the errors that end a drill from the reason why a run has no result.
pub(super) fn unless_failed<T>(result: Result<T, Unmeasured>) -> Result<Result<T, String>, RunError> {
    match result {
        Ok(value) => Ok(Ok(value)),
        Err(Unmeasured::NoResult(why)) => Ok(Err(why)),
        Err(Unmeasured::Error(error)) => Err(error),
    }
}

/// The sends of one topic in one run.
#[derive(Clone, Copy)]
pub(super) struct Sends {
    all: u64,
    unavailable: u64,
    /// The length of the run.
    seconds: u64,
}

/// What the sends of a topic do without a failure.
#[derive(Clone, Copy)]
pub(super) struct Quiet {
    /// Those of the shorter quiet run, which has the start of the clients.
    first: Sends,
    sends_per_second: f64,
    unavailable_per_second: f64,
}

impl Quiet {
    /// The steady state between a shorter run and a longer one. `None` if the topic has no sends in it.
    fn between(shorter: Sends, longer: Sends) -> Option<Quiet> {
        let per_second =
            |less: u64, more: u64| more.saturating_sub(less) as f64 / (longer.seconds - shorter.seconds) as f64;
        let quiet = Quiet {
            first: shorter,
            sends_per_second: per_second(shorter.all, longer.all),
            unavailable_per_second: per_second(shorter.unavailable, longer.unavailable),
        };
        (longer.all > shorter.all).then_some(quiet)
    }

    /// The share of the sends that are unavailable, from 0 to 1.
    pub(super) fn unavailable_share(self) -> f64 {
        (self.unavailable_per_second / self.sends_per_second).min(1.0)
    }

    /// The unavailable time that a failure has added to a run, in seconds of the topic's traffic.
    pub(super) fn added_s(self, run: Sends) -> f64 {
        let further_seconds = run.seconds.saturating_sub(self.first.seconds) as f64;
        let anyway = self.first.unavailable as f64 + self.unavailable_per_second * further_seconds;
        (run.unavailable as f64 - anyway).max(0.0) / self.sends_per_second
    }

    /// The unavailable time that a longer failure has added beyond a shorter one, in a topic with so many partitions. It is 0 if
    /// chance explains the difference, because a failure of hours would multiply that.
    pub(super) fn growth_s(self, shorter: Sends, longer: Sends, partitions: u32) -> f64 {
        let growth_s = self.added_s(longer) - self.added_s(shorter);
        let of_stopped_partition_s = longer.seconds.saturating_sub(shorter.seconds) as f64 / f64::from(partitions);
        // At a very low rate, even a stop costs only a few sends.
        let by_chance_s = (SENDS_BY_CHANCE / self.sends_per_second).min(of_stopped_partition_s / 2.0);
        if growth_s > by_chance_s { growth_s } else { 0.0 }
    }
}

/// Runs the user's cluster for a budget. Its results have an item for each topic of the drill's scenario, in their order.
pub(super) struct Meter<'m> {
    pub(super) runner: &'m Runner<'m>,
    /// The user's cluster with the load of the budget.
    draft: Draft,
    /// The number of runs that have started.
    started: AtomicUsize,
}

impl<'m> Meter<'m> {
    pub(super) fn new(runner: &'m Runner<'m>) -> Meter<'m> {
        let mut draft = runner.drill.present.draft.clone();
        put_in_proportion(&mut draft, &runner.drill.base);
        draft.remove_objectives();
        Meter { runner, draft, started: AtomicUsize::new(0) }
    }

    /// What each topic does without a failure. An item is `None` if its topic has no sends.
    pub(super) fn quiet(&self, seed: u64) -> Result<Vec<Option<Quiet>>, Unmeasured> {
        let drill = self.runner.drill;
        let run = |seconds: u64| {
            let schedule = Schedule::quiet(&drill.present.scenario, drill.pace, seconds);
            let measured = self.run(schedule.draft(&self.draft), "no-failure", seed)?;
            Ok::<_, Unmeasured>(self.sends(&measured, &schedule))
        };
        let (shorter, longer) = (run(QUIET_RUNS[0])?, run(QUIET_RUNS[1])?);
        Ok(shorter.into_iter().zip(longer).map(|(shorter, longer)| Quiet::between(shorter, longer)).collect())
    }

    /// The sends of each topic in a run with a failure. `lasts` and `phase` are as for [`Failure::occurrence`].
    pub(super) fn failure(
        &self,
        failure: &Failure,
        lasts: Span,
        phase: f64,
        seed: u64,
    ) -> Result<Vec<Sends>, Unmeasured> {
        let drill = self.runner.drill;
        let scenario = &drill.present.scenario;
        let schedule = failure.occurrence(scenario, drill.pace, lasts, phase);
        let schedule = schedule.map_err(|why| Unmeasured::NoResult(why.to_string()))?;
        let mut draft = schedule.draft(&self.draft);
        failure.prepare_target(&mut draft, scenario);
        failure.add_probes(&mut draft, scenario);

        let measured = self.run(draft, &failure.name, seed)?;
        if measured.run.fates.values().all(|fate| *fate != Fate::Struck) {
            return Err(Unmeasured::NoResult("the fault was not injected".to_owned()));
        }
        if failure.kind == Kind::BrokerRollingRestart
            && let Some(why) = measured.run.untested.reason()
        {
            return Err(Unmeasured::NoResult(why));
        }
        Ok(self.sends(&measured, &schedule))
    }

    /// Runs a draft to its end.
    fn run(&self, mut draft: Draft, name: &str, seed: u64) -> Result<Measured, Unmeasured> {
        let options = self.runner.options;
        let number = self.started.fetch_add(1, Ordering::Relaxed) + 1;
        self.runner.begin(format!("error budget (run {number}, {name})"));
        // A run in real time has a folder, which must not replace that of another run.
        draft.head.insert("name", format!("budget-{name}-{number}").into());
        let scenario = draft.parse(&self.runner.drill.base.scenario.path).map_err(RunError::new)?;
        let measured = measure(&Arc::new(scenario), seed, options.world, options.out)?;
        if measured.figures.lost.is_none() {
            let violation =
                measured.run.violations.first().map(|found| format!("it violated {}", found.property.name()));
            let why = measured.run.limit.clone().or(violation);
            return Err(Unmeasured::NoResult(why.unwrap_or_else(|| "it did not finish its final reads".to_owned())));
        }
        Ok(measured)
    }

    fn sends(&self, measured: &Measured, schedule: &Schedule) -> Vec<Sends> {
        let topics = self.runner.drill.present.scenario.topics.iter();
        let all = topics.map(|topic| {
            let figures = measured.figures.topics.get(&topic.name);
            let (all, unavailable) = figures.map_or((0, 0), |own| (own.sends, own.unavailable_sends));
            Sends { all, unavailable, seconds: schedule.duration() }
        });
        all.collect()
    }
}
