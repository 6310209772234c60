//! The space of scenarios: proptest strategies for clusters, topics, settings, workloads and faults.
//!
//! Every scenario of the space has a right answer: replication must survive everything in it. The fault atlas makes
//! sure of that during the run. Where a producer does not wait for all in-sync replicas, or a topic allows unclean
//! elections, losses are allowed. Every scenario also leaves out some kinds of faults completely (swarm testing, Groce
//! 2012), so that the others occur more often.

mod client_incidents;
mod clients;
mod commit_steps;
mod compaction;
mod deletions;
pub(crate) mod draws;
mod episodes;
mod expect;
mod faults;
pub(crate) mod focus;
pub(crate) mod groups;
pub(crate) mod handovers;
mod incidents;
pub(crate) mod lasting;
mod libraries;
pub(crate) mod limits;
mod listeners;
mod lookups;
mod newer_kafka;
mod outboxes;
mod pipelines;
pub(crate) mod reactions;
mod recovery_points;
mod registries;
mod requests;
pub(crate) mod roles;
mod settings;
mod shape;
mod static_members;
pub(crate) mod themes;
mod topologies;
mod transactions;
mod tuning;
mod unrest;
pub(crate) mod whole;
mod zombies;

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_language::{
    Action, Cluster, Fault, FaultKind, HuntSpace, RandomFaults, SCHEMAS, Scenario, ScenarioFault, Seeds, Target, Topic,
    Trigger, Workload, millis,
};

use clients::workloads;
use expect::expect;

pub(super) use faults::{Gene, gene};
pub use roles::roles;
pub use shape::Shape;
pub use whole::{draw, scenario, written};

/// The names of topics in the space. Most scenarios have only the first.
const TOPICS: [&str; 2] = ["orders", "payments"];

/// A segment size, in bytes, with which a run fills many segments.
const SMALL_SEGMENT: u64 = 4_096;

/// The times of the first fault, when clients already have something to lose, and of the last, when the run still goes
/// on.
const FIRST_FAULT: Span = Span::from_millis(800);
const LAST_FAULT: Span = Span::from_secs(9);

/// Scenarios of a shape with these faults.
fn of(
    shape: Shape,
    genes: impl Strategy<Value = Vec<Gene>>,
    storm: impl Strategy<Value = Option<RandomFaults>>,
) -> impl Strategy<Value = Scenario> {
    let clients = shape.topics.iter().map(|topic| workloads(&topic.name)).collect::<Vec<_>>();
    // Small enough that producers with large records meet it.
    let limit = prop::option::weighted(0.1, Just(HuntSpace::SMALL_BATCH_LIMIT));
    let parts = (settings::cluster(&shape), clients, retention(), limit, genes, storm);
    parts.prop_map(move |(mut cluster, workloads, (retention_bytes, retention_ms), limit, genes, storm)| {
        if retention_bytes.is_some() || retention_ms.is_some() {
            // With Kafka's interval, no records would become old enough within the run.
            cluster.retention_check = Span::from_millis(500);
            cluster.segment_bytes = SMALL_SEGMENT;
        }
        let topics = shape.topics.iter().map(|topic| Topic {
            name: topic.name.clone(),
            partitions: topic.partitions,
            replication: topic.replication,
            min_insync: topic.min_insync,
            unclean_election: topic.unclean,
            retention_bytes: retention_bytes.filter(|_| topic.name == TOPICS[0]),
            retention_ms: retention_ms.filter(|_| topic.name == TOPICS[0]),
            max_message_bytes: limit.filter(|_| topic.name == TOPICS[0]),
            ..Topic::default()
        });
        let mut scenario = without_faults(cluster, topics.collect(), workloads.into_iter().flatten().collect());
        lay_out(&mut scenario, genes, storm);
        scenario
    })
}

/// A scenario that gets its faults and its duration from [`lay_out`].
fn without_faults(cluster: Cluster, topics: Vec<Topic>, workloads: Vec<Workload>) -> Scenario {
    expect::accept_excuses(Scenario {
        path: String::new(),
        name: "generated".to_owned(),
        about: "drawn from the space of scenarios".to_owned(),
        seeds: Seeds { start: 0, end: 1 },
        duration: Span::ZERO,
        cluster,
        expect: expect(),
        topics,
        workloads,
        faults: Vec::new(),
        budget: None,
        sweep: None,
        live: Default::default(),
    })
}

/// `retention.bytes` and `retention.ms` of the first topic.
fn retention() -> impl Strategy<Value = (Option<u64>, Option<u64>)> {
    let bytes = prop::sample::select(vec![2 * SMALL_SEGMENT, 6 * SMALL_SEGMENT]);
    let millis = prop::sample::select(vec![500u64, 2_000]);
    (prop::option::weighted(0.1, bytes), prop::option::weighted(0.1, millis))
}

/// Gives the faults their times, one after the other, and makes the run long enough for them.
fn lay_out(scenario: &mut Scenario, genes: Vec<Gene>, storm: Option<RandomFaults>) {
    let mut at = FIRST_FAULT;
    scenario.faults = genes
        .into_iter()
        .map(|gene| {
            at = (at + gene.gap).min(LAST_FAULT);
            ScenarioFault::Once(gene.on_the_clock(at))
        })
        .chain(storm.map(ScenarioFault::Random))
        .collect();
    make_right(scenario);
}

/// Lets no topic be recreated under a group, whose commits would be those of the old one, or under transactions, which are
/// judged only on topics that stay. Schemas are not deleted under their registries. Topics that pipelines, listeners and
/// registries write get no limit for records, because those writers cannot go on without a record that is refused.
fn keep_topics(scenario: &mut Scenario) {
    let needs_topics = |workload: &Workload| match workload {
        Workload::Consumer(_) => false,
        Workload::Group(_) | Workload::Registry(_) => true,
        Workload::Producer(producer) => producer.transactional_id.is_some(),
    };
    if scenario.workloads.iter().any(needs_topics) {
        let takes_topic = |fault: &ScenarioFault| match fault {
            ScenarioFault::Once(Fault { action: Action::RecreateTopic(_), .. }) => true,
            ScenarioFault::Once(Fault { action: Action::DeleteRecords(what), .. }) => what.partition.topic == SCHEMAS,
            ScenarioFault::Once(Fault { action: Action::AlterTopic(what), .. }) => {
                what.max_message_bytes.is_some() && !TOPICS.contains(&what.topic.as_str())
            }
            _ => false,
        };
        scenario.faults.retain(|fault| !takes_topic(fault));
    }
}

/// Removes what would leave the scenario without a right answer, or would make the file invalid; and adapts the
/// duration.
pub(super) fn make_right(scenario: &mut Scenario) {
    keep_topics(scenario);
    listeners::allow_time(scenario);
    outboxes::allow_time(scenario);
    // A second cut at a time would mostly repeat the first. Random faults make cuts of their own.
    let mut cuts: Vec<(Span, Span)> = scenario.faults.iter().filter_map(storm_of_cuts).collect();
    let (first, brokers, voters) =
        (scenario.cluster.first_brokers(), scenario.cluster.brokers, scenario.cluster.controllers);
    // A broker that leaves must be one that the cluster can spare. Only one may leave, and only a broker of the start.
    let spared = scenario.topics.iter().all(|topic| first > topic.replication);
    let mut left = false;
    scenario.faults.retain(|fault| {
        let ScenarioFault::Once(fault) = fault else { return true };
        match &fault.action {
            _ if fault.outlasts_healing() => {
                let may = !left;
                left = true;
                may
            }
            // Voters are not replaced (KIP-853 is not supported).
            Action::Decommission(what) => {
                let may = !left && spared && matches!(what.broker, Target::Broker(id) if id > voters && id <= first);
                left |= may;
                may
            }
            Action::Join(_) => brokers > first,
            Action::Partition(_) => {
                let Trigger::At(at) = fault.trigger else { return true };
                let begin = at + fault.after;
                let end = fault.lasts.map_or(Span(u64::MAX), |lasts| begin + lasts);
                let free = cuts.iter().all(|&(from, until)| end <= from || until <= begin);
                if free {
                    cuts.push((begin, end));
                }
                free
            }
            _ => true,
        }
    });
    if left {
        keep_partitions(scenario);
    }
    let ends = scenario.faults.iter().map(|fault| match fault {
        ScenarioFault::Once(fault @ Fault { trigger: Trigger::At(at), .. }) => {
            *at + fault.after + lasting::length(fault)
        }
        ScenarioFault::Once(_) => Span::ZERO,
        ScenarioFault::Random(storm) => storm.until.unwrap_or_default(),
    });
    let last = ends.max().unwrap_or(Span::ZERO);
    let mut duration = Span::from_millis(last.as_millis() + 1_500).max(Span::from_secs(4));
    // A neighbour may have lost the faults that came after the start of the last member.
    if let Some(start) = groups::last_start(scenario).filter(|start| *start >= duration) {
        duration = start + Span::from_millis(1_500);
    }
    set_duration(scenario, duration);
}

/// Sets the length of the run, and lets producers send throughout.
fn set_duration(scenario: &mut Scenario, duration: Span) {
    scenario.duration = duration;
    for workload in &mut scenario.workloads {
        if let Workload::Producer(producer) = workload {
            producer.lasts = Some(scenario.duration - producer.start);
        }
    }
}

/// Adds no partitions to a topic whose first partition is moved, in a cluster that loses a broker. The move may never end, and as
/// in Kafka new partitions would need as many brokers as that partition has replicas meanwhile.
fn keep_partitions(scenario: &mut Scenario) {
    let moved = scenario.faults.iter().filter_map(|fault| match fault {
        ScenarioFault::Once(Fault { action: Action::Reassign(what), .. }) => Some(&what.partition),
        _ => None,
    });
    let moved: Vec<String> = moved.filter(|of| of.index == 0).map(|of| of.topic.clone()).collect();
    scenario.faults.retain(|fault| {
        let ScenarioFault::Once(Fault { action: Action::AlterTopic(what), .. }) = fault else { return true };
        what.partitions.is_none() || !moved.contains(&what.topic)
    });
}

/// The period in which random faults may cut the network; none for other faults.
fn storm_of_cuts(fault: &ScenarioFault) -> Option<(Span, Span)> {
    let ScenarioFault::Random(storm) = fault else { return None };
    let cuts = storm.kinds.iter().any(|kind| [FaultKind::FLAP, FaultKind::PARTITION].contains(kind));
    cuts.then_some((storm.from, Span(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use tribunal_language::Source;

    use super::whole::{draw, scenario, unrest, written};
    use super::*;
    use tribunal_common::ObsKind;
    use tribunal_language::{Condition, Plan};

    proptest! {
        #[test]
        fn every_scenario_of_the_space_is_a_valid_file(scenario in prop_oneof![scenario(), unrest()]) {
            let read = written(&scenario, "generated.toml").unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
            prop_assert_eq!(read.to_toml(), scenario.to_toml());
        }
    }

    #[test]
    fn drawn_groups_are_valid_files() {
        let is_group = |workload: &Workload| matches!(workload, Workload::Group(_));
        let drawn: Vec<Scenario> = (0..200).map(|seed| draw(seed, "drawn")).collect();
        let with: Vec<&Scenario> = drawn.iter().filter(|scenario| scenario.workloads.iter().any(is_group)).collect();
        assert!((60..130).contains(&with.len()), "{} of 200", with.len());
        for scenario in with {
            let read =
                written(scenario, "drawn.toml").unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
            assert_eq!(read.workloads.last(), scenario.workloads.last());
            let mut plan = Plan::generate(&read, 1);
            plan.workloads.retain(|workload| !is_group(workload));
            groups::drop_orphans(&mut plan);
            let source = Source::new("plan.toml", plan.to_toml());
            Plan::parse(source).unwrap_or_else(|wrong| panic!("{wrong}\n{}", plan.to_toml()));
        }
    }

    #[test]
    fn drawn_clusters_with_the_old_protocol_of_transactions_are_valid_files() {
        let drawn = (0..500).map(|seed| draw(seed, "drawn"));
        let old: Vec<Scenario> = drawn.filter(|scenario| scenario.cluster.transaction_version == 0).collect();
        assert!((5..50).contains(&old.len()), "{} of 500", old.len());
        for scenario in old {
            written(&scenario, "drawn.toml").unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
        }
    }

    #[test]
    fn drawn_faults_strike_at_steps_of_commits() {
        let waits_for_a_decision = |fault: &ScenarioFault| {
            let ScenarioFault::Once(Fault { trigger: Trigger::When(condition), .. }) = fault else { return false };
            matches!(condition, Condition::Observed { event: ObsKind::TransactionDecided, .. })
        };
        let drawn = (0..500).map(|seed| draw(seed, "drawn"));
        let with: Vec<Scenario> = drawn.filter(|scenario| scenario.faults.iter().any(waits_for_a_decision)).collect();
        assert!((30..110).contains(&with.len()), "{} of 500", with.len());
    }

    #[test]
    #[ignore = "long; `.ci/run` runs it"]
    fn whatever_is_drawn_together_is_a_valid_file() {
        for scenario in (0..3_000).map(|seed| draw(seed, "drawn")) {
            written(&scenario, "drawn.toml").unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
        }
    }

    #[test]
    fn a_scenario_that_has_lost_its_faults_is_a_valid_file() {
        for mut scenario in (0..300).map(|seed| draw(seed, "drawn")) {
            scenario.faults.clear();
            make_right(&mut scenario);
            written(&scenario, "drawn.toml").unwrap_or_else(|wrong| panic!("{wrong}\n{}", scenario.to_toml()));
        }
    }

    #[test]
    fn a_seed_draws_one_scenario() {
        assert_eq!(draw(7, "a"), draw(7, "a"));
        assert_ne!(draw(7, "a"), draw(8, "a"));
    }
}
