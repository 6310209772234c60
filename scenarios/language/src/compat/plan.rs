//! The released form of a plan.

use std::path::Path;

use tribunal_contract::Span;

use super::annex::pack;
use super::annexed_keys::Tables;
use super::convert::{Released, Unreleased};
use super::lost_keys;
use crate::files::{self, LoadError};
use crate::plan::Found;
use crate::{Cluster, Diagnostics, Expect, Fault, Offset, Scenario, Source, Topic, Workload, internal};

/// A run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The version of tribunal that made it.
    pub tribunal: String,
    /// The scenario's name.
    pub scenario: String,
    /// The promise of the scenario in a sentence or two; may be empty. Keys without a field follow it, so show
    /// [`Plan::description`].
    pub about: String,
    /// The path of the scenario file, as reports show it.
    pub path: String,
    /// The seed of everything that the world draws: latencies, torn writes, targets.
    pub seed: u64,
    /// The length of the safety phase.
    pub duration: Span,
    /// The cluster.
    pub cluster: Cluster,
    /// The offset of each broker's clock at the start, in the order of their ids.
    pub clock_offsets: Vec<Offset>,
    /// The topics, with every setting explicit.
    pub topics: Vec<Topic>,
    /// The workloads.
    pub workloads: Vec<Workload>,
    /// The faults.
    pub faults: Vec<Fault>,
    /// The expectations.
    pub expect: Expect,
    /// In a regression: the failure that was found.
    pub found: Option<Found>,
}

impl Released for Plan {
    type Working = internal::Plan;

    fn to_working(&self) -> internal::Plan {
        let mut plan = internal::Plan {
            about: self.description().to_owned(),
            tribunal: self.tribunal.to_working(),
            scenario: self.scenario.to_working(),
            path: self.path.to_working(),
            seed: self.seed.to_working(),
            duration: self.duration.to_working(),
            cluster: self.cluster.to_working(),
            clock_offsets: self.clock_offsets.to_working(),
            topics: self.topics.to_working(),
            workloads: self.workloads.to_working(),
            faults: self.faults.to_working(),
            expect: self.expect.to_working(),
            found: self.found.to_working(),
            branches: Vec::new(),
            shared_lines: Vec::new(),
            live: internal::Live::default(),
        };
        Tables::of_plan(&mut plan).set(&self.annexed());
        plan
    }

    fn from_working(working: &internal::Plan) -> Result<Plan, Unreleased> {
        let mut plan = Plan {
            about: String::new(),
            tribunal: Released::from_working(&working.tribunal)?,
            scenario: Released::from_working(&working.scenario)?,
            path: Released::from_working(&working.path)?,
            seed: Released::from_working(&working.seed)?,
            duration: Released::from_working(&working.duration)?,
            cluster: Released::from_working(&working.cluster)?,
            clock_offsets: Released::from_working(&working.clock_offsets)?,
            topics: Released::from_working(&working.topics)?,
            workloads: Released::from_working(&working.workloads)?,
            faults: Released::from_working(&working.faults)?,
            expect: Released::from_working(&working.expect)?,
            found: Released::from_working(&working.found)?,
        };
        let texts = Tables::of_plan(&mut working.clone()).texts();
        plan.about = pack(&working.about, &texts, &plan.workloads, plan.faults.iter().map(Some));
        Ok(plan)
    }
}

impl Plan {
    /// The plan of a scenario for a seed. The same scenario and seed give the same plan on every machine.
    pub fn generate(scenario: &Scenario, seed: u64) -> Plan {
        Plan::from_working(&internal::Plan::generate(&scenario.to_working(), seed))
            .expect("released kinds draw released faults")
    }

    /// The plan as a file. Parsing the file gives the same plan.
    pub fn to_toml(&self) -> String {
        self.to_working().to_toml()
    }

    /// Parses a plan, and checks it as strictly as a scenario.
    pub fn parse(source: Source) -> Result<Plan, Diagnostics> {
        lost_keys::convert_file(&internal::Plan::parse(source.clone())?, internal::Plan::to_toml, &source)
    }

    /// Reads a plan file.
    pub fn load(path: &Path) -> Result<Plan, LoadError> {
        Ok(Plan::parse(files::load(path)?)?)
    }

    /// The keys of a working plan that its released form, this plan, does not have.
    #[doc(hidden)]
    pub fn lost_keys(&self, working: &internal::Plan) -> Vec<String> {
        lost_keys::of(self, working, internal::Plan::to_toml)
    }
}
