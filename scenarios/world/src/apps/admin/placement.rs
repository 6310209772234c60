//! Gives topics the replica lists of `[cluster.assignment]`.
//!
//! Kafka creates no topic whose lists differ in length. Such a topic starts with the first replicas of each list, and a
//! reassignment adds the others.

use tribunal_common::BrokerConfig;
use tribunal_contract::SortedMap;
use tribunal_language::{Assignment, Plan};
use tribunal_protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use tribunal_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use tribunal_protocol::{RequestBody, Str};

use super::REASSIGNMENTS_VERSION;

/// The partitions of one request, each of which takes a metadata record.
const MAX_PARTITIONS: usize = 5_000;

/// What the admin needs beside the topics of its configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Placement {
    /// The internal topics with lists. Brokers create the others when a client needs them.
    pub(super) internal: Vec<CreatableTopic>,
    /// The lists of the topics in which they differ in length.
    pub(super) uneven: SortedMap<Str, Vec<Vec<i32>>>,
}

impl Placement {
    /// Adds the plan's lists to the requests for its topics. `brokers` are the settings that shape the internal topics.
    pub(crate) fn of(plan: &Plan, brokers: &BrokerConfig, topics: &mut [CreatableTopic]) -> Placement {
        let mut placement = Placement::default();
        if plan.cluster.assignment.is_none() {
            return placement;
        }
        for (request, topic) in topics.iter_mut().zip(&plan.topics) {
            plan.cluster.replicas_that_fit(topic).into_iter().for_each(|lists| placement.assign(request, lists));
        }
        for (name, mut request) in [
            (Assignment::OFFSETS, tribunal_core::offsets_topic(brokers)),
            (Assignment::TRANSACTIONS, tribunal_core::transactions_topic(brokers)),
        ] {
            let exist = |lists: &&[Vec<u32>]| lists.iter().flatten().all(|id| *id <= plan.cluster.first_brokers());
            if let Some(lists) = plan.cluster.replicas_of(name).filter(exist) {
                placement.assign(&mut request, lists);
                placement.internal.push(request);
            }
        }
        placement
    }

    fn assign(&mut self, topic: &mut CreatableTopic, lists: &[Vec<u32>]) {
        let lists = Vec::from_iter(lists.iter().map(|list| Vec::from_iter(list.iter().map(|id| *id as i32))));
        let shortest = lists.iter().map(Vec::len).min().unwrap_or(0);
        let first = (0..).zip(&lists).map(|(partition_index, list)| CreatableReplicaAssignment {
            partition_index,
            broker_ids: list[..shortest].to_vec(),
        });
        (topic.assignments, topic.num_partitions, topic.replication_factor) = (first.collect(), -1, -1);
        if lists.iter().any(|list| list.len() > shortest) {
            self.uneven.insert(topic.name.clone(), lists);
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.internal.is_empty() && self.uneven.is_empty()
    }

    /// The requests that complete the lists of a new topic.
    pub(super) fn reassignments(&self, topic: &Str) -> Vec<(i16, RequestBody)> {
        let lists = (0..).zip(self.uneven.get(topic).into_iter().flatten());
        let all =
            Vec::from_iter(lists.map(|(partition_index, list)| ReassignablePartition {
                partition_index,
                replicas: Some(list.clone()),
            }));
        let request = |partitions: &[ReassignablePartition]| AlterPartitionReassignmentsRequest {
            timeout_ms: 10_000,
            allow_replication_factor_change: true,
            topics: vec![ReassignableTopic { name: topic.clone(), partitions: partitions.to_vec() }],
        };
        all.chunks(MAX_PARTITIONS).map(|partitions| (REASSIGNMENTS_VERSION, request(partitions).into())).collect()
    }

    /// Whether a partition with this many replicas has all of its list.
    pub(super) fn is_complete(&self, topic: &Str, partition: i32, replicas: usize) -> bool {
        self.uneven.get(topic).and_then(|lists| lists.get(partition as usize)).is_none_or(|list| list.len() == replicas)
    }
}
