//! A client's knowledge of topics, partitions and their leaders.
//!
//! Topics and partitions get dense numbers ("slots") in the order in which they are first seen, and keep them. So
//! everything else, timers included, is an array indexed by slot. A topic also has a slot of its own, for the time
//! before its partitions are known.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, SortedSet};
use tribunal_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tribunal_protocol::messages::metadata_response::{
    MetadataResponse, MetadataResponsePartition, MetadataResponseTopic,
};
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::TopicPattern;
use crate::limits::{MAX_PARTITIONS, MAX_TOPICS};

/// A topic that the client uses.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Topic {
    pub(crate) name: Str,
    /// The topic id. Zero until the topic is known.
    pub(crate) id: Uuid,
    /// The topic's error in the last answer.
    pub(crate) error: ErrorCode,
    /// The number of partitions. 0 until it is known.
    pub(crate) count: u32,
    /// The slot of the topic itself.
    pub(crate) own_slot: u32,
    /// The slots by partition number. There may be more than `count`, because a topic may be recreated with fewer
    /// partitions.
    partitions: Vec<u32>,
}

/// A partition, or a topic's own slot. A topic's own slot has partition -1 and never a leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Slot {
    pub(crate) topic: u32,
    pub(crate) partition: i32,
    pub(crate) leader: Option<NodeId>,
    /// The leader epoch. -1 if it is not known.
    pub(crate) epoch: i32,
}

/// A search among all topics of the cluster. The topics that it finds come into use.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Search {
    pub(crate) pattern: TopicPattern,
    /// Whether internal topics may match.
    pub(crate) internal: bool,
    /// The matching topics of the last answer.
    pub(crate) found: SortedSet<Str>,
}

/// The metadata cache. Its leader epochs never go back within one topic id (KIP-320): a broker that lags behind may
/// answer with an older leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Metadata {
    /// The brokers of the last answer, ascending.
    pub(crate) brokers: Vec<NodeId>,
    pub(crate) search: Option<Box<Search>>,
    topics: Vec<Topic>,
    by_name: IndexedMap<Str, u32>,
    slots: Vec<Slot>,
}

impl Metadata {
    /// The number of a topic, and whether it is new. `None` if there are too many topics.
    pub(crate) fn topic_or_new(&mut self, name: &Str) -> Option<(u32, bool)> {
        if let Some(&topic) = self.by_name.get(name) {
            return Some((topic, false));
        }
        if self.topics.len() == MAX_TOPICS {
            return None;
        }
        let number = self.topics.len() as u32;
        // The name is kept for the client's lifetime, so it must not share the memory of a frame.
        let name = name.clone();
        self.by_name.insert(name.clone(), number);
        let own_slot = self.new_slot(number, -1);
        self.topics.push(Topic {
            name,
            id: Uuid::ZERO,
            error: ErrorCode::None,
            count: 0,
            own_slot,
            partitions: Vec::new(),
        });
        Some((number, true))
    }

    pub(crate) fn topic(&self, number: u32) -> &Topic {
        &self.topics[number as usize]
    }

    pub(crate) fn slot(&self, slot: u32) -> &Slot {
        &self.slots[slot as usize]
    }

    pub(crate) fn slots(&self) -> &[Slot] {
        &self.slots
    }

    /// The slot of a partition, if the topic has that partition.
    pub(crate) fn slot_of(&self, topic: &Topic, partition: i32) -> Option<u32> {
        let index = u32::try_from(partition).ok().filter(|&index| index < topic.count)?;
        topic.partitions.get(index as usize).copied()
    }

    /// The slot of a partition. It is created if necessary, even before the topic is known to have the partition.
    pub(crate) fn slot_or_new(&mut self, topic: u32, partition: i32) -> u32 {
        let known = self.topics[topic as usize].partitions.len() as i32;
        for missing in known..=partition {
            let slot = self.new_slot(topic, missing);
            self.topics[topic as usize].partitions.push(slot);
        }
        self.topics[topic as usize].partitions[partition as usize]
    }

    /// The id of a topic. Zero until it is known.
    pub(crate) fn id_of(&self, name: &Str) -> Uuid {
        self.topics.iter().find(|topic| topic.name == *name).map_or(Uuid::ZERO, |topic| topic.id)
    }

    pub(crate) fn id_partition(&self, slot: u32) -> TopicIdPartition {
        let slot = self.slot(slot);
        TopicIdPartition { topic: self.topic(slot.topic).id, partition: slot.partition }
    }

    /// The partitions of a topic that have a leader, ascending.
    pub(crate) fn available<'a>(&'a self, topic: &'a Topic) -> impl Iterator<Item = i32> + 'a {
        let count = topic.count as usize;
        topic.partitions[..count]
            .iter()
            .map(|&slot| self.slot(slot))
            .filter(|slot| slot.leader.is_some())
            .map(|slot| slot.partition)
    }

    /// Takes over the leader that an error answer names (KIP-951). Returns whether it is new.
    pub(crate) fn hint(&mut self, slot: u32, leader: i32, epoch: i32) -> bool {
        let slot = &mut self.slots[slot as usize];
        if leader < 0 || epoch <= slot.epoch {
            return false;
        }
        slot.leader = Some(NodeId(leader as u32));
        slot.epoch = epoch;
        true
    }

    /// The request for all topics in use, or during a search for all that exist.
    pub(crate) fn request(&self, allow_auto_create: bool) -> MetadataRequest {
        let topic = |topic: &Topic| MetadataRequestTopic { topic_id: Uuid::ZERO, name: Some(topic.name.clone()) };
        MetadataRequest {
            topics: self.search.is_none().then(|| self.topics.iter().map(topic).collect()),
            allow_auto_topic_creation: allow_auto_create,
            ..MetadataRequest::default()
        }
    }

    /// A number that grows with each new partition and each new leader epoch.
    pub(crate) fn progress(&self) -> i64 {
        self.slots.iter().map(|slot| i64::from(slot.epoch) + 1).sum()
    }

    /// Takes over an answer.
    pub(crate) fn update(&mut self, response: &MetadataResponse) {
        self.brokers.clear();
        self.brokers.extend(response.brokers.iter().filter(|b| b.node_id >= 0).map(|b| NodeId(b.node_id as u32)));
        self.brokers.sort_unstable();
        self.brokers.dedup();
        // A broker that knows no other one may have read only the beginning of the metadata log.
        if !self.brokers.is_empty() {
            self.update_search(response);
        }
        for topic in &response.topics {
            let number = topic.name.as_ref().and_then(|name| self.by_name.get(name));
            if let Some(&number) = number {
                self.update_topic(number, topic);
            }
        }
    }

    fn update_search(&mut self, response: &MetadataResponse) {
        let Some(mut search) = self.search.take() else { return };
        let regex = search.pattern.compile();
        search.found.clear();
        for topic in &response.topics {
            if let Some(name) = &topic.name
                && (search.internal || !topic.is_internal)
                && regex.is_match(name)
                && self.topic_or_new(name).is_some()
            {
                search.found.insert(name.clone());
            }
        }
        self.search = Some(search);
    }

    fn update_topic(&mut self, number: u32, answer: &MetadataResponseTopic) {
        let error = ErrorCode::from_code(answer.error_code);
        let topic = &mut self.topics[number as usize];
        topic.error = error;
        if error.is_error() {
            // The broker may only lag behind, so the known state stays.
            return;
        }
        if topic.id != answer.topic_id {
            // The topic was deleted and created again, so its leader epochs begin anew.
            topic.id = answer.topic_id;
            topic.count = 0;
            for &slot in &topic.partitions {
                let slot = &mut self.slots[slot as usize];
                (slot.leader, slot.epoch) = (None, -1);
            }
        }
        for partition in &answer.partitions {
            self.update_partition(number, partition);
        }
        let topic = &mut self.topics[number as usize];
        // A gap in the partition numbers makes a partition without a leader. The count follows from the largest number
        // in the answer.
        let count = answer.partitions.iter().map(|p| p.partition_index).max().map_or(0, |last| last + 1);
        let count = count.clamp(0, MAX_PARTITIONS) as usize;
        topic.count = topic.count.max(count.min(topic.partitions.len()) as u32);
    }

    fn update_partition(&mut self, topic: u32, answer: &MetadataResponsePartition) {
        if !(0..MAX_PARTITIONS).contains(&answer.partition_index) {
            return;
        }
        let slot = self.slot_or_new(topic, answer.partition_index);
        let slot = &mut self.slots[slot as usize];
        if answer.leader_epoch < slot.epoch {
            return;
        }
        slot.epoch = answer.leader_epoch;
        slot.leader = u32::try_from(answer.leader_id).ok().map(NodeId);
    }

    fn new_slot(&mut self, topic: u32, partition: i32) -> u32 {
        let slot = self.slots.len() as u32;
        self.slots.push(Slot { topic, partition, leader: None, epoch: -1 });
        slot
    }
}
