//! A group of the consumer protocol. Its state results from its records alone.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use tribunal_contract::{Derived, SharedMap, SortedSet};
use tribunal_protocol::{GroupRecord, Str, Uuid};

use crate::consumer::index::MemberIndex;
use crate::consumer::member::{ConsumerMember, Partitions};

/// The state of a group of the consumer protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Phase {
    /// It has no members.
    Empty,
    /// Its partitions must be assigned anew.
    Assigning,
    /// Some members do not own yet what they shall own.
    Reconciling,
    /// Every member owns what it shall own.
    Stable,
}

impl Phase {
    /// Kafka's name of the state.
    pub const fn name(self) -> &'static str {
        match self {
            Phase::Empty => "Empty",
            Phase::Assigning => "Assigning",
            Phase::Reconciling => "Reconciling",
            Phase::Stable => "Stable",
        }
    }
}

/// The topics that match a regular expression.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Matched {
    /// The names of the topics.
    pub topics: BTreeSet<Str>,
    /// The offset of the metadata log at which Kafka looked them up. 0 from this broker, which looks again after a
    /// failover.
    pub version: i64,
    /// The time of the lookup, in milliseconds since the epoch.
    pub at_ms: i64,
}

/// The state of a group that is in no record. A new coordinator begins without it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Memory {
    /// The version of the cluster's topics for which the subscriptions were last looked up. 0 if they never were.
    pub(crate) topics: u64,
    /// The members of the classic protocol that were told to join again, and whose time for that runs.
    pub(crate) called: SortedSet<Str>,
}

/// A group of the consumer protocol (KIP-848). Its members may use either protocol.
///
/// Members and assignments are shared between versions of the group, so that a copy costs little.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerGroup {
    /// The group epoch. It grows with every change of the members, their subscriptions or the topics.
    pub epoch: i32,
    /// The hash of the subscribed topics (KIP-1101).
    pub metadata_hash: i64,
    /// The group epoch for which the target assignment was computed. -1 if there is none.
    pub target_epoch: i32,
    /// The members by member id.
    pub members: SharedMap<Str, Arc<ConsumerMember>>,
    /// The target assignment, by member id.
    pub target: SharedMap<Str, Arc<Partitions>>,
    /// The regular expressions of the members.
    pub patterns: SharedMap<Str, Arc<Matched>>,
    /// Whether the log has a record of the group's topics, which Kafka wrote before 4.1.
    pub(crate) has_old_metadata: bool,
    pub(crate) memory: Memory,
    pub(crate) index: Derived<MemberIndex>,
}

impl Default for ConsumerGroup {
    fn default() -> ConsumerGroup {
        ConsumerGroup {
            epoch: 0,
            metadata_hash: 0,
            target_epoch: -1,
            members: SharedMap::new(),
            target: SharedMap::new(),
            patterns: SharedMap::new(),
            has_old_metadata: false,
            memory: Memory::default(),
            index: Derived::default(),
        }
    }
}

impl ConsumerGroup {
    /// The group's state.
    pub fn phase(&self) -> Phase {
        if self.members.is_empty() {
            Phase::Empty
        } else if self.epoch > self.target_epoch {
            Phase::Assigning
        } else if self.members.values().any(|member| !member.is_reconciled_to(self.target_epoch)) {
            Phase::Reconciling
        } else {
            Phase::Stable
        }
    }

    /// The group without what only its present coordinator knows.
    pub fn durable(&self) -> ConsumerGroup {
        ConsumerGroup { memory: Memory::default(), ..self.clone() }
    }

    /// The member id of a static member.
    pub(crate) fn by_instance(&self, instance: &Str) -> Option<&Str> {
        self.index.by_instance(instance)
    }

    /// Whether any member may own a partition at present.
    pub(crate) fn is_held(&self, topic: Uuid, partition: i32) -> bool {
        self.index.held.count(&(topic, partition)) > 0
    }

    /// Tells whether a member subscribes to a topic. The subscriptions are collected once.
    pub(crate) fn subscribes_to(&self) -> impl Fn(&Str) -> bool {
        let topics = LazyCell::new(|| self.subscribed());
        move |topic| topics.contains(topic)
    }

    /// The names of all topics that members subscribe to.
    pub fn subscribed(&self) -> BTreeSet<&Str> {
        let by_name = self.index.topics.counts().keys();
        by_name.chain(self.patterns.values().flat_map(|matched| &matched.topics)).collect()
    }

    /// Applies a record of the group. Returns false if it removes what is not there: compaction may have removed the
    /// earlier records, so that is no error (KAFKA-17306).
    pub(crate) fn apply(&mut self, record: &GroupRecord) -> bool {
        match record {
            GroupRecord::ConsumerGroup(_, Some(value)) => {
                (self.epoch, self.metadata_hash) = (value.epoch, value.metadata_hash);
            }
            GroupRecord::ConsumerGroup(_, None) => *self = ConsumerGroup::default(),
            GroupRecord::PartitionMetadata(_, value) => self.has_old_metadata = value.is_some(),
            GroupRecord::ConsumerMember(key, Some(value)) => {
                self.describe(&key.member, |member| member.describe_from(value))
            }
            GroupRecord::ConsumerMember(key, None) => return self.remove_member(&key.member),
            GroupRecord::TargetEpoch(_, Some(value)) => self.target_epoch = value.assignment_epoch,
            GroupRecord::TargetEpoch(_, None) => self.target_epoch = -1,
            GroupRecord::TargetAssignment(key, Some(value)) => {
                let partitions = value.topic_partitions.iter().map(|topic| (topic.topic_id, &topic.partitions));
                self.target.insert(key.member.clone(), Arc::new(super::records::partitions(partitions)));
            }
            GroupRecord::TargetAssignment(key, None) => return self.target.remove(&key.member).is_some(),
            GroupRecord::CurrentAssignment(key, Some(value)) => {
                self.place(&key.member, |member| member.place_from(value))
            }
            GroupRecord::CurrentAssignment(key, None) if !self.members.contains_key(&key.member) => return false,
            GroupRecord::CurrentAssignment(key, None) => self.place(&key.member, ConsumerMember::unplace),
            GroupRecord::RegularExpression(key, Some(value)) => {
                let topics = value.topics.iter().cloned().collect();
                let matched = Matched { topics, version: value.version, at_ms: value.timestamp };
                self.patterns.insert(key.regular_expression.clone(), Arc::new(matched));
            }
            GroupRecord::RegularExpression(key, None) => {
                return self.patterns.remove(&key.regular_expression).is_some();
            }
            GroupRecord::Offset(..) | GroupRecord::Group(..) => {}
        }
        true
    }

    /// Lets `change` alter what a member has said about itself. A member that is not there is added.
    fn describe(&mut self, id: &Str, change: impl FnOnce(&mut ConsumerMember)) {
        let (member, index) = self.member_mut(id);
        index.count_description(id, member, -1);
        change(member);
        index.count_description(id, member, 1);
    }

    /// Lets `change` alter the epoch and the partitions of a member. A member that is not there is added.
    fn place(&mut self, id: &Str, change: impl FnOnce(&mut ConsumerMember)) {
        let (member, index) = self.member_mut(id);
        index.count_partitions(member, -1);
        change(member);
        index.count_partitions(member, 1);
    }

    /// A member, which is added if it is not there, and the index that must follow its change.
    fn member_mut(&mut self, id: &Str) -> (&mut ConsumerMember, &mut MemberIndex) {
        let member = self.members.get_or_insert_with(id, || {
            let new = ConsumerMember::default();
            self.index.count_description(id, &new, 1);
            Arc::new(new)
        });
        (Arc::make_mut(member), &mut self.index)
    }

    /// Returns whether the member was there.
    fn remove_member(&mut self, id: &Str) -> bool {
        let Some(member) = self.members.remove(id) else { return false };
        self.index.count_description(id, &member, -1);
        self.index.count_partitions(&member, -1);
        true
    }
}
