//! What a scenario asks for and its runs have not tried. Runs with such a gap are inconclusive unless one of them fails.

use std::collections::BTreeMap;

use tribunal_language::{Plan, Scenario, ScenarioFault};

/// A part of a scenario that a run must exercise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    /// The faults of a line. Where several are written on it, `nth` counts them from 0.
    Fault { line: u32, nth: usize },
    /// An outage of the schema registry, by the number of its first request.
    Outage(u32),
    /// An objective, by its place among all.
    Objective(usize),
    /// A bound or an event of `[expect]`, by its name.
    Expectation(&'static str),
    /// The writing of records.
    Records,
}

/// The gaps of a run, or of all runs of a scenario, each with a sentence. Only a run that predicts Kafka has any.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Untested(pub(crate) BTreeMap<Part, String>);

impl Untested {
    /// The gaps of all runs of one scenario. A fault is tested if it happens in any run, but every run needs a record.
    pub fn of_all<'r>(runs: impl IntoIterator<Item = &'r Untested>) -> Untested {
        let mut runs = runs.into_iter();
        let mut all = runs.next().cloned().unwrap_or_default();
        for run in runs {
            all.0.retain(|part, _| *part == Part::Records || run.0.contains_key(part));
            if let Some(why) = run.0.get(&Part::Records) {
                all.0.entry(Part::Records).or_insert_with(|| why.clone());
            }
        }
        all
    }

    /// Adds the scenario's `random` tables from which this plan has no fault.
    pub fn add_undrawn(&mut self, scenario: &Scenario, plan: &Plan) {
        for fault in scenario.faults.iter().filter(|_| plan.cluster.predicts_kafka()) {
            let ScenarioFault::Random(random) = fault else { continue };
            if plan.faults.iter().all(|drawn| drawn.line != random.line) {
                let why = format!(
                    "`random` at line {} has drawn no fault; give it more time or a shorter `mean_interval`",
                    random.line
                );
                self.0.insert(Part::Fault { line: random.line, nth: 0 }, why);
            }
        }
    }

    /// Adds the plan's registry outages that so many requests have not reached.
    pub fn add_outages(&mut self, plan: &Plan, requests: u32) {
        let unreached = plan.live.outages.iter().filter(|outage| outage.nth > requests);
        for outage in unreached.filter(|_| plan.cluster.predicts_kafka()) {
            let why = format!("the registry outage at request {} did not happen: there were {requests}", outage.nth);
            self.0.insert(Part::Outage(outage.nth), why);
        }
    }

    /// Adds a part of `[expect]` that the plan's run could not check.
    pub fn add_expectation(&mut self, plan: &Plan, name: &'static str, why: String) {
        if plan.cluster.predicts_kafka() {
            self.0.insert(Part::Expectation(name), why);
        }
    }

    /// Why the runs give no answer, in a line. `None` if they have tried everything.
    pub fn reason(&self) -> Option<String> {
        let gaps = Vec::from_iter(self.0.values().map(String::as_str));
        (!gaps.is_empty()).then(|| format!("the scenario was not tested: {}", gaps.join("; ")))
    }
}
