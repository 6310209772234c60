//! What several modules ask of a plan.

use tribunal_language::{Plan, Producer, Workload};

/// The workloads that produce records, in the order of the plan.
pub(crate) fn producers(plan: &Plan) -> impl Iterator<Item = &Producer> {
    plan.workloads.iter().filter_map(|workload| match workload {
        Workload::Producer(producer) => Some(producer),
        Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => None,
    })
}
