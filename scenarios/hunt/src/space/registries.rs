//! Schema registries in the space. Like groups, they are drawn apart from the strategies, by the seed's hash.

use tribunal_common::{CleanupPolicy, ObsKind};
use tribunal_contract::Span;
use tribunal_language::{
    Condition, Crash, Cut, Fault, Pause, Rate, Registries, SCHEMAS, Scenario, ScenarioFault, Target, Topic, Trigger,
    Workload,
};

use super::draws::Draws;

/// The percentage of scenarios with registries.
const REGISTRIES: u64 = 5;

/// Adds registries, their topic and faults of them, if the seed draws some.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "registry");
    if !draws.percent(REGISTRIES) {
        return;
    }
    let replication = scenario.cluster.first_brokers().min(3);
    let compacts_early = draws.percent(50);
    scenario.topics.push(Topic {
        name: SCHEMAS.to_owned(),
        partitions: 1,
        replication,
        min_insync: replication.min(2),
        cleanup: CleanupPolicy::Compact,
        segment_bytes: compacts_early.then_some(4_096),
        // Registries that write at the same time repair their records within this time after their arrival.
        min_compaction_lag_ms: Some(3_000),
        log_append_time: true,
        ..Topic::default()
    });
    let registries = 1 + draws.below(3) as u32;
    let rate = Rate { count: draws.pick(&[50, 200]), per: Span::from_secs(1) };
    let subjects = draws.pick(&[1, 3]);
    scenario.workloads.push(Workload::Registry(Registries { registries, rate, subjects, ..Registries::default() }));
    let last = scenario.duration.as_millis().saturating_sub(600).max(1_000);
    for _ in 0..draws.below(4) {
        let trigger = match draws.percent(50) {
            true => {
                let count = 1 + draws.below(60) as u32;
                Trigger::When(Condition::Observed { event: ObsKind::SchemaRegistered, of: None, count })
            }
            false => Trigger::At(Span::from_millis(800 + draws.below(last - 800 + 1))),
        };
        let broker = match draws.percent(25) {
            true => Target::Members(Registries::NAME.to_owned()),
            false => Target::Member(Registries::NAME.to_owned(), draws.below(u64::from(registries)) as u32),
        };
        let lasts = Span::from_millis(draws.pick(&[50, 700, 2_500]));
        let untimed = match draws.below(3) {
            0 => Fault::new(Crash { broker, ..Crash::default() }).lasting(lasts),
            1 => Fault::new(Pause { broker }).lasting(lasts),
            _ => Fault::new(Cut { isolate: Some(broker), ..Cut::default() }).lasting(lasts),
        };
        scenario.faults.push(ScenarioFault::Once(Fault { trigger, ..untimed }));
    }
    super::make_right(scenario);
}
