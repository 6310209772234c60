//! The scenarios of the catalog in a hunt: each gets about the same time.
//!
//! One run may cost three hundred times as much as another. With the same number of seeds for each, the long scenarios took
//! nearly half of a hunt.

use std::sync::Arc;

use tribunal_language::files;
use tribunal_language::internal::{Diagnostics, Plan, Scenario, Workload};
use tribunal_sim::stable_hash;

use crate::shrink::Size;

/// One seed in this many runs a scenario of the catalog, which has what the space lacks.
const ONE_IN: u64 = 5;

/// The cost of a run without clients. The unit is a record that is written and read.
const EMPTY_RUN: u64 = 400;
/// The cost of a record that a group reads and commits.
const RECORD_OF_A_GROUP: u64 = 2;
/// The cost of a second of schema registries, whose records no plan lists.
const SECOND_OF_REGISTRIES: u64 = 100;

/// The built-in scenarios, each after the sum of the weights up to its own.
#[derive(Default)]
pub(super) struct Catalog(Vec<(u64, Arc<Scenario>)>);

impl Catalog {
    pub(super) fn built_in() -> Result<Catalog, Diagnostics> {
        let (mut catalog, mut sum) = (Catalog::default(), 0);
        for source in files::catalog() {
            let scenario = Scenario::parse(source)?;
            sum += u64::from(u32::MAX).div_ceil(cost(&scenario));
            catalog.0.push((sum, Arc::new(scenario)));
        }
        Ok(catalog)
    }

    /// The scenario of a seed, if it runs one of these.
    pub(super) fn of(&self, seed: u64) -> Option<&Arc<Scenario>> {
        let drawn = stable_hash(&(seed, "catalog"));
        let (all, _) = self.0.last().filter(|_| drawn.is_multiple_of(ONE_IN))?;
        Some(&self.0[self.0.partition_point(|(sum, _)| *sum <= drawn / ONE_IN % all)].1)
    }

    pub(super) fn has(&self, scenario: &Arc<Scenario>) -> bool {
        self.0.iter().any(|(_, own)| Arc::ptr_eq(own, scenario))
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
        let (catalog, mut runs) = (Catalog::built_in().unwrap(), BTreeMap::new());
        for scenario in (0..1_000_000).filter_map(|seed| catalog.of(seed)) {
            *runs.entry(&scenario.name).or_insert(0) += 1;
        }
        assert!((195_000..205_000).contains(&runs.values().sum::<u64>()));
        let times: Vec<u64> = catalog.0.iter().map(|(_, scenario)| runs[&scenario.name] * cost(scenario)).collect();
        assert!(*times.iter().max().unwrap() < 2 * times.iter().min().unwrap(), "{times:?}");
    }
}
