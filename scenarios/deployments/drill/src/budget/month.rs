//! Runs the failures of a budget, and adds up the month of each topic.

use std::cmp::Reverse;

use tribunal_contract::StableSort;
use tribunal_language::{Budget, MONTH};
use tribunal_reports::budget::{BudgetFailure, ErrorBudget, FailureCost, Month, Spread, Standing, TopicBudget};
use tribunal_reports::words::list;
use tribunal_world::run::RunError;

use super::assumptions::assumptions;
use super::cost::{Case, Cost};
use super::meter::{Meter, QUIET_RUNS, Quiet, unless_failed};
use super::targets::{Expected, Targets, expected};
use crate::drill::Drill;
use crate::load::is_reserved;
use crate::runner::Runner;

/// The fractional part of the golden ratio. Its multiples spread evenly from 0 to 1, however few there are.
const PHASE_STEP: f64 = 0.618_033_988_749_895;

/// What the runs of a budget have shown.
struct Measurements<'m> {
    /// For each seed, what each topic does without a failure. It is empty if such a run has no result.
    quiet: Vec<Vec<Option<Quiet>>>,
    /// The failures that are counted, each with the costs of its runs.
    counted: Vec<(&'m Expected, Vec<Cost>)>,
    /// Why the others are not, a sentence each.
    gaps: Vec<String>,
}

/// The error budget of a drill. `None` if its scenario has none.
pub(crate) fn of_month(runner: &Runner<'_>) -> Result<Option<ErrorBudget>, RunError> {
    let drill = runner.drill;
    let Some(budget) = &drill.base.budget else { return Ok(None) };
    let expected = expected(drill, budget);
    let measured = Measurements::take(&Meter::new(runner), &expected)?;

    let mut gaps = measured.gaps.clone();
    if measured.failing_seconds() > MONTH.as_secs_f64() {
        gaps.push("the failures together last longer than a month, so they would overlap".to_owned());
    }
    let names = drill.base.all_topics.iter().map(|topic| &topic.name);
    let mut topics = Vec::from_iter(names.map(|name| measured.topic(drill, budget, name, gaps.is_empty())));
    topics.stable_sort_by_key(|topic| Reverse((topic.result, unavailable_micros(topic))));

    let silent =
        Vec::from_iter(topics.iter().filter(|topic| topic.month.is_none() && topic.result == Standing::Inconclusive));
    if !silent.is_empty() && !measured.quiet.is_empty() {
        gaps.push(format!("the runs have too few sends of {}", list(silent.iter().map(|topic| &topic.topic))));
    }
    Ok(Some(ErrorBudget {
        scenario: drill.name().to_owned(),
        seeds: runner.options.seeds.to_string(),
        month_s: MONTH.as_secs_f64(),
        available_within_s: drill.base.scenario.expect.objectives.available_within().as_secs_f64(),
        failures: expected.iter().map(|failure| measured.failure(failure)).collect(),
        topics,
        gaps,
        assumptions: assumptions(drill, &measured.counted),
    }))
}

impl Drill {
    /// The least number of runs that the error budget adds for each seed; a long failure needs more. It is 0 only without a budget.
    pub fn budget_runs(&self) -> usize {
        let Some(budget) = &self.base.budget else { return 0 };
        let targets = expected(self, budget).into_iter().filter_map(|failure| failure.targets.ok());
        QUIET_RUNS.len() + targets.map(|targets| targets.of_seed(0).count()).sum::<usize>()
    }
}

fn unavailable_micros(topic: &TopicBudget) -> Option<u64> {
    topic.month.as_ref().map(|month| (month.unavailable_s.mean * 1e6) as u64)
}

impl<'m> Measurements<'m> {
    fn take(meter: &Meter<'_>, expected: &'m [Expected]) -> Result<Measurements<'m>, RunError> {
        let mut measured = Measurements { quiet: Vec::new(), counted: Vec::new(), gaps: Vec::new() };
        let seeds = Vec::from_iter(meter.runner.options.seeds.iter());
        let quiet = meter.runner.each(&seeds, |_, seed| unless_failed(meter.quiet(*seed)))?;
        match quiet.into_iter().collect() {
            Ok(quiet) => measured.quiet = quiet,
            Err(why) => {
                measured.gaps.push(format!("no failure is counted, because a run without one has no result: {why}"));
                return Ok(measured);
            }
        }
        for failure in expected {
            let costs = match &failure.targets {
                Ok(targets) => measured.costs(meter, targets)?.map_err(|why| format!("a run has no result: {why}")),
                Err(why) => Err(why.to_string()),
            };
            match costs {
                Ok(costs) => measured.counted.push((failure, costs)),
                Err(why) => measured.gaps.push(format!("{} is not counted, because {why}", failure.name)),
            }
        }
        Ok(measured)
    }

    /// The cost of a failure with each seed and target, or why one of these runs has no result.
    fn costs(&self, meter: &Meter<'_>, targets: &Targets) -> Result<Result<Vec<Cost>, String>, RunError> {
        let mut cases = Vec::new();
        for (index, (seed, quiet)) in meter.runner.options.seeds.iter().zip(&self.quiet).enumerate() {
            for failure in targets.of_seed(index) {
                let phase = (0.5 + cases.len() as f64 * PHASE_STEP).fract();
                cases.push(Case { failure, lasts: targets.lasts, phase, seed, quiet });
            }
        }
        let costs = meter.runner.each(&cases, |_, case| unless_failed(case.cost(meter)))?;
        Ok(costs.into_iter().collect())
    }

    /// The seconds of a month in which a counted failure lasts.
    fn failing_seconds(&self) -> f64 {
        let seconds = |failure: &Expected| Some(failure.per_month * failure.targets.as_ref().ok()?.lasts.as_secs_f64());
        self.counted.iter().filter_map(|(failure, _)| seconds(failure)).sum()
    }

    fn failure(&self, failure: &Expected) -> BudgetFailure {
        let is_counted = self.counted.iter().any(|(counted, _)| counted.kind == failure.kind);
        let targets = failure.targets.as_ref().ok().filter(|_| is_counted);
        BudgetFailure {
            failure: failure.name.to_owned(),
            per_month: failure.per_month,
            lasts_s: targets.map(|targets| targets.lasts.as_secs_f64()),
            hits: targets.map(|targets| targets.words.clone()),
        }
    }

    /// The month of one of the user's topics. `is_complete` says that every failure is counted.
    fn topic(&self, drill: &Drill, budget: &Budget, name: &String, is_complete: bool) -> TopicBudget {
        let scenario = &drill.present.scenario;
        let objective = budget.objective_of(name).map(|parts_per_million| parts_per_million.0 as f64 / 1e6);
        let measured_on = drill.base.stand_ins.get(name);
        let index = scenario.topics.iter().position(|topic| topic.name == *measured_on.unwrap_or(name));
        let costs = index.and_then(|index| self.costs_of_topic(index));
        let month = costs.map(|costs| Month::of(costs, MONTH.as_secs_f64(), objective));

        // A topic for retries or dead letters may rightly have no sends, and then only an objective of its own asks for some.
        let may_be_silent = is_reserved(&scenario.workloads, name) && budget.named_topics().all(|named| named != name);
        let objective = objective.filter(|_| month.is_some() || !may_be_silent);
        let result = match &month {
            Some(month) => month.standing(objective, is_complete),
            None if objective.is_some() => Standing::Inconclusive,
            None => Standing::NoObjective,
        };
        TopicBudget { topic: name.clone(), measured_on: measured_on.cloned(), objective, result, month }
    }

    /// What each failure costs the topic with this index in the runs. `None` if a seed has no sends of it.
    fn costs_of_topic(&self, index: usize) -> Option<Vec<FailureCost>> {
        let quiet_shares: Option<Vec<f64>> =
            self.quiet.iter().map(|topics| Some(topics[index]?.unavailable_share())).collect();
        let quiet_share = Spread::of(&quiet_shares?)?;
        let mut all = Vec::new();
        for (failure, costs) in &self.counted {
            let each_s = Spread::of(&Vec::from_iter(costs.iter().map(|cost| cost.of_topics_s[index])))?;
            all.push(FailureCost::of_failure(failure.name, each_s, failure.per_month));
        }
        all.push(FailureCost::without_failure(quiet_share.times(MONTH.as_secs_f64())));
        Some(all)
    }
}
