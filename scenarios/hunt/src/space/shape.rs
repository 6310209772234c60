//! The size of a cluster and its topics, on which everything else in a scenario depends.

use proptest::prelude::*;
use tribunal_common::FlushPolicy;
use tribunal_language::{HuntSpace, Scenario, TopicShape};

use super::TOPICS;

/// The parts of a scenario on which all others depend.
#[derive(Clone, Debug)]
pub struct Shape {
    /// The number of brokers, including those that join later.
    pub(crate) brokers: u32,
    /// The number of brokers that join later, which are the last ones.
    pub(crate) later: u32,
    pub(crate) controllers: u32,
    /// The topics, one or two.
    pub(crate) topics: Vec<TopicShape>,
    pub(crate) flush: FlushPolicy,
    /// The rack of each broker; empty without racks.
    pub(crate) racks: Vec<String>,
}

impl Shape {
    /// What a fault can aim at. Only one that waits for a condition has a subject.
    pub(crate) fn space(&self, has_subject: bool) -> HuntSpace {
        HuntSpace { brokers: self.brokers, topics: self.topics.clone(), racks: self.racks.clone(), has_subject }
    }

    /// The shape of an existing scenario.
    pub(crate) fn of(scenario: &Scenario) -> Shape {
        let topics = scenario.topics.iter().map(|topic| TopicShape {
            name: topic.name.clone(),
            partitions: topic.partitions,
            replication: topic.replication,
            min_insync: topic.min_insync,
            unclean: topic.unclean_election,
        });
        Shape {
            // Some faults need two. `limits.rs` drops those that name a broker which the cluster lacks.
            brokers: scenario.cluster.brokers.max(2),
            later: scenario.cluster.join_later,
            controllers: scenario.cluster.controllers,
            topics: topics.collect(),
            flush: scenario.cluster.flush,
            racks: scenario.cluster.racks.clone(),
        }
    }
}

pub(super) fn shape() -> impl Strategy<Value = Shape> {
    let brokers = prop_oneof![6 => Just(3u32), 1 => Just(2), 1 => Just(4), 2 => Just(5)];
    let flush = prop_oneof![3 => Just(FlushPolicy::OperatingSystem), 2 => Just(FlushPolicy::EveryWrite)];
    let later = prop::bool::weighted(0.25).prop_map(u32::from);
    let racks = prop::option::weighted(0.25, 2..=3u32);
    let parts =
        (brokers, later, prop::bool::weighted(0.7), flush, topic(), prop::option::weighted(0.25, topic()), racks);
    parts.prop_map(|(first, later, quorum, flush, topic, second, racks)| {
        let topics = std::iter::once(topic).chain(second).zip(TOPICS);
        let topics = topics.map(|((three, partitions, two_in_sync, unclean), name)| {
            let replication = if three { first.min(3) } else { 2 };
            let min_insync = if two_in_sync && replication == 3 { 2 } else { 1 };
            TopicShape { name: name.to_owned(), partitions, replication, min_insync, unclean }
        });
        let controllers = if quorum && first >= 3 { 3 } else { 1 };
        let rack = |racks: u32| (0..first + later).map(move |broker| format!("r{}", broker % racks + 1));
        let racks = racks.into_iter().flat_map(rack).collect();
        Shape { brokers: first + later, later, controllers, topics: topics.collect(), flush, racks }
    })
}

/// A topic: whether it has three replicas, its number of partitions, whether it needs two in-sync replicas, and whether
/// it allows unclean elections.
pub(super) fn topic() -> impl Strategy<Value = (bool, u32, bool, bool)> {
    (prop::bool::weighted(0.8), 1..=3u32, any::<bool>(), prop::bool::weighted(0.05))
}
