//! Requests for runs.

use std::sync::Arc;

use tribunal_contract::SortedMap;
use tribunal_language::{Expect, Plan, Scenario};

/// A request to run a plan.
#[derive(Clone, Debug)]
pub struct RunRequest {
    /// The plan to run.
    pub subject: Subject,
    /// For a replay: the trace hash that it must have.
    pub recorded: Option<u64>,
    /// Whether the requests include all the scenario's own seeds. Then the runs together must show what the scenario
    /// asks for.
    pub required: bool,
}

/// The plan to run. A scenario's plan is made when it is needed, so that thousands of plans need not be kept in memory.
#[derive(Clone, Debug)]
pub enum Subject {
    /// A plan, and the path of its file.
    Plan(Arc<Plan>, String),
    /// A scenario with a seed.
    Seed(Arc<Scenario>, u64),
}

impl Subject {
    /// The plan.
    pub fn plan(&self) -> Arc<Plan> {
        match self {
            Subject::Plan(plan, _) => plan.clone(),
            Subject::Seed(scenario, seed) => Arc::new(Plan::generate(scenario, *seed)),
        }
    }

    /// The scenario's name.
    pub fn scenario(&self) -> &str {
        match self {
            Subject::Plan(plan, _) => &plan.scenario,
            Subject::Seed(scenario, _) => &scenario.name,
        }
    }

    /// The path of its file.
    pub fn path(&self) -> &str {
        match self {
            Subject::Plan(_, path) => path,
            Subject::Seed(scenario, _) => &scenario.path,
        }
    }

    /// Its expectations.
    pub fn expect(&self) -> &Expect {
        match self {
            Subject::Plan(plan, _) => &plan.expect,
            Subject::Seed(scenario, _) => &scenario.expect,
        }
    }
}

/// For each request, the index of its scenario. Scenarios count from 0, in the order of their first requests.
/// Scenarios of the same name in two files are different ones.
pub(super) fn scenario_indexes(requests: &[RunRequest]) -> Vec<usize> {
    let mut known = SortedMap::new();
    let mut indexes = Vec::new();
    for RunRequest { subject, .. } in requests {
        let next = known.len();
        indexes.push(*known.entry((subject.path(), subject.scenario())).or_insert(next));
    }
    indexes
}
