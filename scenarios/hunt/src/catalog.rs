//! The scenarios of the catalog in a hunt: each gets about the same time.
//!
//! One run may cost three hundred times as much as another. With the same number of seeds for each, the long scenarios took
//! nearly half of a hunt.

use std::sync::{Arc, OnceLock};

use tribunal_language::{Plan, Scenario, Workload, files};
use tribunal_sim::stable_hash;

use crate::shrink::Size;

/// The cost of a run without clients. The unit is a record that is written and read.
const EMPTY_RUN: u64 = 400;
/// The cost of a record that a group reads and commits.
const RECORD_OF_A_GROUP: u64 = 2;
/// The cost of a second of schema registries, whose records no plan lists.
const SECOND_OF_REGISTRIES: u64 = 100;

/// The built-in scenarios, each after the sum of the weights up to its own.
#[derive(Default)]
pub(super) struct Catalog(OnceLock<Vec<(u64, Arc<Scenario>)>>);

impl Catalog {
    fn all(&self) -> &[(u64, Arc<Scenario>)] {
        self.0.get_or_init(|| {
            let mut sum = 0;
            Vec::from_iter(files::catalog().map(|source| {
                let scenario = Scenario::parse(source).expect("tests parse every built-in scenario");
                sum += u64::from(u32::MAX).div_ceil(cost(&scenario));
                (sum, Arc::new(scenario))
            }))
        })
    }

    /// The scenario of a seed.
    pub(super) fn of(&self, seed: u64) -> Arc<Scenario> {
        let all = self.all();
        let drawn = stable_hash(&(seed, "catalog")) % all[all.len() - 1].0;
        all[all.partition_point(|(sum, _)| *sum <= drawn)].1.clone()
    }
}

/// A rough cost of a run. It comes from the plan, because measured times would make hunts differ between machines.
fn cost(scenario: &Scenario) -> u64 {
    let plan = Plan::generate(scenario, 0);
    let has_group = plan.workloads.iter().any(|workload| matches!(workload, Workload::Group(_)));
    let has_registry = plan.workloads.iter().any(|workload| matches!(workload, Workload::Registry(_)));
    let records = Size::of_plan(&plan).operations * if has_group { RECORD_OF_A_GROUP } else { 1 };
    EMPTY_RUN + records + u64::from(has_registry) * SECOND_OF_REGISTRIES * plan.duration.as_millis() / 1_000
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn every_scenario_is_drawn_and_gets_about_the_same_time() {
        let (catalog, mut runs) = (Catalog::default(), BTreeMap::new());
        for scenario in (0..200_000).map(|seed| catalog.of(seed)) {
            *runs.entry(scenario.name.clone()).or_insert(0) += 1;
        }
        let times: Vec<u64> = catalog.all().iter().map(|(_, scenario)| runs[&scenario.name] * cost(scenario)).collect();
        assert!(*times.iter().max().unwrap() < 2 * times.iter().min().unwrap(), "{times:?}");
    }
}
