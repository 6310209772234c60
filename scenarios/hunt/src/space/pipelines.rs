//! Pipelines in the space: groups that write a record for each record, in one transaction with the offset. Like groups, they
//! are drawn apart from the strategies, by the seed's hash.

use tribunal_contract::Span;
use tribunal_language::{
    Assignor, Commit, Group, Protocol, Scenario, ScenarioFault, SpanRange, Target, Topic, Workload,
};

use super::draws::Draws;

/// The percentage of scenarios with a pipeline.
const PIPELINES: u64 = 10;

/// The name of its group, and the topic that it writes.
const NAME: &str = "mill";
const RESULTS: &str = "results";

/// Adds a pipeline from the first topic to a topic of its own, and faults of its members and of its coordinators, if the seed
/// draws some.
pub(super) fn add(seed: u64, scenario: &mut Scenario) {
    let draws = &mut Draws::new(seed, "pipeline");
    // An unclean election may take back one partition's part of a transaction.
    if !draws.percent(PIPELINES) || scenario.topics.iter().any(|topic| topic.unclean_election) {
        return;
    }
    let main = &scenario.topics[0];
    let from = main.name.clone();
    let results = Topic {
        name: RESULTS.to_owned(),
        partitions: 1 + draws.below(3) as u32,
        replication: main.replication,
        min_insync: main.min_insync,
        ..Topic::default()
    };
    scenario.topics.push(results);
    let millis = Span::from_millis;
    let protocol = draws.pick(&[Protocol::Classic, Protocol::Consumer]);
    let group = Group {
        group: NAME.to_owned(),
        topics: vec![from],
        members: 1 + draws.below(3) as u32,
        protocol,
        assignor: Assignor::Range,
        commit: Commit::Transaction,
        to: Some(RESULTS.to_owned()),
        processing: SpanRange { min: Span::ZERO, max: millis(draws.pick(&[0, 1, 5])) },
        max_poll_records: draws.pick(&[50, 5]),
        session_timeout: millis(draws.pick(&[1_000, 2_000])),
        heartbeat_interval: millis(300),
        max_poll_interval: millis(draws.pick(&[1_500, 4_000])),
        ..Group::default()
    };
    let ids: Vec<String> = (0..group.members).map(|member| group.transactional_id(member)).collect();
    scenario.workloads.push(Workload::Group(group));
    let last = scenario.duration.as_millis().saturating_sub(600).max(1_000);
    for _ in 0..draws.below(5) {
        let at = millis(800 + draws.below(last - 800 + 1));
        let Some(mut fault) = super::groups::fault(scenario, at, draws) else { continue };
        // The group's coordinator has its offsets, and that of a member's transactions their outcomes.
        for target in fault.action.targets_mut() {
            if matches!(target, Target::Coordinator(_)) && draws.percent(50) {
                *target = Target::Coordinator(ids[draws.below(ids.len() as u64) as usize].clone());
            }
        }
        scenario.faults.push(ScenarioFault::Once(fault));
    }
    // A transaction may have no more than one small segment's records, and takes a few writes to slow disks.
    let within = &mut scenario.expect.eventually.group_within;
    *within = Span::from_secs(300).max(*within);
    super::make_right(scenario);
}
