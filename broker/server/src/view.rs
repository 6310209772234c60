//! What a broker knows at one moment, for people and for faults that are aimed at a role.

use std::collections::BTreeMap;

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_core::Broker;
use tribunal_protocol::Uuid;

/// What one broker knows at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// The broker's id.
    pub broker: i32,
    /// The epoch of the quorum, if this broker is the active controller.
    pub controller_epoch: Option<i32>,
    /// How far it has applied the metadata log. Of two views, the one that is further knows better.
    pub metadata_offset: i64,
    /// The ids of the brokers that are registered and not fenced.
    pub unfenced: Vec<i32>,
    /// The topics by name.
    pub topics: BTreeMap<String, TopicView>,
    /// The replicas on this broker.
    pub replicas: Vec<ReplicaView>,
    /// The groups that this broker coordinates.
    pub groups: Vec<GroupView>,
    /// The transactional ids that this broker coordinates.
    pub transactions: Vec<TransactionView>,
}

/// A topic according to the committed metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicView {
    /// The topic id.
    pub id: Uuid,
    /// The partitions by number.
    pub partitions: Vec<PartitionView>,
}

/// A partition according to the committed metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionView {
    /// The partition number.
    pub index: i32,
    /// The leader. -1 if there is none.
    pub leader: i32,
    /// The leader epoch.
    pub leader_epoch: i32,
    /// The assigned replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
}

/// A replica on the broker itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaView {
    /// The topic's name.
    pub topic: String,
    /// The partition number.
    pub partition: i32,
    /// Whether the broker leads it.
    pub leads: bool,
    /// The log start offset.
    pub start: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The log end offset.
    pub end: i64,
    /// The size of the log, in bytes.
    pub bytes: u64,
}

/// A group on its coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// The group id.
    pub group: String,
    /// Kafka's name of its state.
    pub state: String,
    /// The members: member id and client id.
    pub members: Vec<(String, String)>,
    /// The topics that they subscribe to.
    pub topics: Vec<String>,
    /// The committed offsets, by topic and partition.
    pub offsets: Vec<(String, i32, i64)>,
}

/// A transactional id on its coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionView {
    /// The transactional id.
    pub id: String,
    /// Kafka's name of its state.
    pub state: &'static str,
    /// The producer id and epoch.
    pub producer: (i64, i16),
    /// The partitions of its transaction, such as `orders/0`.
    pub partitions: Vec<String>,
}

impl View {
    /// What this broker knows now.
    pub fn of(broker: &Broker) -> View {
        let mut view = View { broker: broker.config().node_id, ..View::default() };
        if broker.is_active_controller() {
            view.controller_epoch = broker.quorum().map(|quorum| quorum.epoch());
        }
        if let Some(image) = broker.image() {
            view.metadata_offset = image.offset();
            view.unfenced = image.brokers().filter(|broker| !broker.fenced).map(|broker| broker.id).collect();
            for topic in image.topics() {
                let partitions = topic.partitions.iter().map(|(&index, partition)| PartitionView {
                    index,
                    leader: partition.leader,
                    leader_epoch: partition.leader_epoch,
                    replicas: partition.replicas.clone(),
                    isr: partition.isr.clone(),
                });
                let found = TopicView { id: topic.id, partitions: partitions.collect() };
                view.topics.insert(topic.name.to_string(), found);
            }
        }
        for partition in broker.replicas().into_iter().flat_map(|replicas| replicas.iter()) {
            view.replicas.push(ReplicaView {
                topic: partition.topic.to_string(),
                partition: partition.id.partition,
                leads: partition.leading().is_some(),
                start: partition.log.start_offset(),
                high_watermark: partition.high_watermark,
                end: partition.log.end_offset(),
                bytes: partition.log.size(),
            });
        }
        view.groups = groups(broker);
        view.transactions = transactions(broker);
        view
    }

    /// The partition with this topic name and number.
    pub fn partition(&self, topic: &str, index: i32) -> Option<(TopicIdPartition, &PartitionView)> {
        let topic = self.topics.get(topic)?;
        let partition = topic.partitions.iter().find(|partition| partition.index == index)?;
        Some((TopicIdPartition { topic: topic.id, partition: index }, partition))
    }
}

/// The groups that a broker coordinates, by name.
fn groups(broker: &Broker) -> Vec<GroupView> {
    let Some(coordinator) = broker.coordinator() else { return Vec::new() };
    let mut found: SortedMap<String, GroupView> = SortedMap::new();
    for partition in 0..broker.config().groups.topic_partitions {
        let Some(groups) = coordinator.groups(partition) else { continue };
        for (id, group) in groups.iter() {
            let offsets = group.offsets.iter().flat_map(|(topic, partitions)| {
                partitions.iter().map(move |(&partition, offset)| (topic.to_string(), partition, offset.offset))
            });
            let members = group.members.values().map(|member| (member.id.to_string(), member.client_id.to_string()));
            let view = GroupView {
                group: id.to_string(),
                state: group.state.name().to_owned(),
                members: members.collect(),
                topics: group.subscribed().iter().flatten().map(ToString::to_string).collect(),
                offsets: offsets.collect(),
            };
            found.insert(id.to_string(), view);
        }
        // The offsets of these groups are among those above.
        for (id, group) in groups.consumer_groups() {
            let offsets = found.remove(&**id).map(|group| group.offsets).unwrap_or_default();
            let members = group.members.iter().map(|(id, member)| (id.to_string(), member.client_id.to_string()));
            let state = group.phase().name().to_owned();
            let topics = group.subscribed().iter().map(ToString::to_string).collect();
            let view = GroupView { group: id.to_string(), state, members: members.collect(), topics, offsets };
            found.insert(id.to_string(), view);
        }
    }
    found.into_values().collect()
}

/// The transactional ids that a broker coordinates.
fn transactions(broker: &Broker) -> Vec<TransactionView> {
    let shards = 0..broker.config().transactions.topic_partitions;
    let all = shards.filter_map(|shard| broker.transaction_coordinator()?.state(shard)).flat_map(|shard| shard.iter());
    let views = all.map(|(id, transaction)| TransactionView {
        id: id.to_string(),
        state: transaction.entry.state.name(),
        producer: (transaction.entry.producer_id, transaction.entry.epoch),
        partitions: transaction.entry.partitions.iter().map(|(topic, index)| format!("{topic}/{index}")).collect(),
    });
    views.collect()
}
