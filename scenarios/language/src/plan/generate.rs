//! Generates a plan from a scenario and a seed.

use crate::faults::random_draw::RandomTables;
use crate::stream::Stream;
use crate::{Offset, Plan, Scenario, ScenarioFault, Timing, Workload};

impl Plan {
    /// The plan of a scenario for a seed. The same scenario and seed give the same plan on every machine.
    pub fn generate(scenario: &Scenario, seed: u64) -> Plan {
        let mut cluster = scenario.cluster.clone();
        // A plan must equal the one that is read from its file.
        cluster.timing.take_if(|timing| *timing == Timing::Settled);
        let mut clocks = Stream::new(seed, "clocks", 0);
        let skew = cluster.clock_skew.0 as i64;
        let clock_offsets =
            cluster.broker_ids().map(|_| Offset(clocks.below(2 * skew as u64 + 1) as i64 - skew)).collect();
        let mut topics = scenario.topics.clone();
        for topic in &mut topics {
            topic.flush = topic.flush.or(Some(cluster.flush));
            topic.segment_bytes = topic.segment_bytes.or(Some(cluster.segment_bytes));
        }
        let mut random_tables =
            RandomTables::new(&scenario.cluster, &scenario.topics, &scenario.faults, scenario.duration);
        let mut faults = Vec::new();
        for (index, fault) in scenario.faults.iter().enumerate() {
            match fault {
                ScenarioFault::Once(fault) => faults.push(fault.clone()),
                ScenarioFault::Random(random) => {
                    faults.extend(random_tables.draw(Stream::new(seed, "faults", index as u64), random));
                }
            }
        }
        Plan {
            tribunal: crate::build::id().to_owned(),
            scenario: scenario.name.clone(),
            about: scenario.about.clone(),
            path: scenario.path.clone(),
            seed,
            branches: Vec::new(),
            shared_lines: shared_lines(scenario),
            duration: scenario.duration,
            cluster,
            clock_offsets,
            topics,
            workloads: scenario.workloads.iter().cloned().map(Workload::with_assumed_timeouts).collect(),
            faults,
            expect: scenario.expect.for_libraries(&scenario.workloads),
            found: None,
            live: scenario.live.clone(),
        }
    }
}

fn shared_lines(scenario: &Scenario) -> Vec<u32> {
    let lines = Vec::from_iter(scenario.faults.iter().map(|fault| match fault {
        ScenarioFault::Once(fault) => (fault.line, true),
        ScenarioFault::Random(random) => (random.line, false),
    }));
    let shared = lines
        .chunk_by(|a, b| a.0 == b.0)
        .filter(|same| same.len() > 1 && same.iter().all(|(_, is_written)| *is_written));
    shared.map(|same| same[0].0).filter(|line| *line > 0).collect()
}
