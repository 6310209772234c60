//! A group of the consumer protocol. Its state results from its records alone.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use tribunal_contract::SortedSet;
use tribunal_protocol::{GroupRecord, Str, Uuid};

/// Partitions by topic id.
pub type Partitions = BTreeMap<Uuid, BTreeSet<i32>>;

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

/// How far a member has come on its way to its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Progress {
    /// It owns what it shall own in its epoch.
    #[default]
    Stable,
    /// It has to revoke partitions, and to say so.
    Revoking,
    /// It waits for partitions that other members have not revoked yet.
    Waiting,
    /// A state that a newer broker has written. The member must join again.
    Unknown,
}

/// A member of a group of the consumer protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ConsumerMember {
    /// The `group.instance.id` of a static member. `None` for a dynamic member.
    pub instance: Option<Str>,
    /// `client.rack`.
    pub rack: Option<Str>,
    /// The client id.
    pub client_id: Str,
    /// The host of the client.
    pub client_host: Str,
    /// The topics that it subscribes to by name.
    pub topics: BTreeSet<Str>,
    /// The regular expression of the topics that it subscribes to. Empty or `None` if there is none.
    pub pattern: Option<Str>,
    /// The time within which it must revoke partitions, in milliseconds.
    pub rebalance_timeout_ms: i32,
    /// The assignor that it prefers. `None` if it has no preference.
    pub assignor: Option<Str>,
    /// The state of a member of the classic protocol. `None` for a member of the consumer protocol.
    pub classic: Option<ClassicPart>,
    /// The member epoch: 0 while it joins, -2 while a static member is away.
    pub epoch: i32,
    /// The epoch before this one, which the member uses if it has missed the last answer.
    pub previous_epoch: i32,
    /// How far it has come.
    pub progress: Progress,
    /// The partitions that it may own.
    pub assigned: Partitions,
    /// The partitions that it has to revoke, and may still own.
    pub revoking: Partitions,
}

/// The part of a member that only the classic protocol has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct ClassicPart {
    /// `session.timeout.ms`.
    pub session_timeout_ms: i32,
    /// The protocols by preference, each with the member's metadata for it.
    pub protocols: Vec<(Str, Bytes)>,
}

impl ConsumerMember {
    /// The regular expression that it subscribes to, if there is one.
    pub(crate) fn pattern(&self) -> Option<&Str> {
        self.pattern.as_ref().filter(|pattern| !pattern.is_empty())
    }

    /// Whether the member may own a partition at present.
    pub fn holds(&self, topic: Uuid, partition: i32) -> bool {
        let has = |partitions: &Partitions| partitions.get(&topic).is_some_and(|topic| topic.contains(&partition));
        has(&self.assigned) || has(&self.revoking)
    }

    /// Whether it owns what it shall own in this epoch.
    pub(crate) fn is_reconciled_to(&self, epoch: i32) -> bool {
        self.progress == Progress::Stable && self.epoch == epoch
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
    pub members: BTreeMap<Str, Arc<ConsumerMember>>,
    /// The target assignment, by member id.
    pub target: BTreeMap<Str, Arc<Partitions>>,
    /// The regular expressions of the members.
    pub patterns: BTreeMap<Str, Arc<Matched>>,
    /// Whether the log has a record of the group's topics, which Kafka wrote before 4.1.
    pub(crate) has_old_metadata: bool,
    pub(crate) memory: Memory,
}

impl Default for ConsumerGroup {
    fn default() -> ConsumerGroup {
        ConsumerGroup {
            epoch: 0,
            metadata_hash: 0,
            target_epoch: -1,
            members: BTreeMap::new(),
            target: BTreeMap::new(),
            patterns: BTreeMap::new(),
            has_old_metadata: false,
            memory: Memory::default(),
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
        self.members.iter().find(|(_, member)| member.instance.as_ref() == Some(instance)).map(|(id, _)| id)
    }

    /// Whether any member may own a partition at present.
    pub(crate) fn is_held(&self, topic: Uuid, partition: i32) -> bool {
        self.members.values().any(|member| member.holds(topic, partition))
    }

    /// Tells whether a member subscribes to a topic. The subscriptions are collected once.
    pub(crate) fn subscribes_to(&self) -> impl Fn(&Str) -> bool {
        let topics = LazyCell::new(|| self.subscribed());
        move |topic| topics.contains(topic)
    }

    /// The names of all topics that members subscribe to.
    pub fn subscribed(&self) -> BTreeSet<&Str> {
        let by_name = self.members.values().flat_map(|member| &member.topics);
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
            GroupRecord::ConsumerMember(key, Some(value)) => self.member_mut(&key.member).describe_from(value),
            GroupRecord::ConsumerMember(key, None) => return self.members.remove(&key.member).is_some(),
            GroupRecord::TargetEpoch(_, Some(value)) => self.target_epoch = value.assignment_epoch,
            GroupRecord::TargetEpoch(_, None) => self.target_epoch = -1,
            GroupRecord::TargetAssignment(key, Some(value)) => {
                let partitions = value.topic_partitions.iter().map(|topic| (topic.topic_id, &topic.partitions));
                self.target.insert(key.member.clone(), Arc::new(super::records::partitions(partitions)));
            }
            GroupRecord::TargetAssignment(key, None) => return self.target.remove(&key.member).is_some(),
            GroupRecord::CurrentAssignment(key, Some(value)) => self.member_mut(&key.member).place_from(value),
            GroupRecord::CurrentAssignment(key, None) => {
                let Some(member) = self.members.get_mut(&key.member) else { return false };
                let member = Arc::make_mut(member);
                (member.epoch, member.previous_epoch, member.progress) = (-1, -1, Progress::Stable);
                (member.assigned, member.revoking) = Default::default();
            }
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

    fn member_mut(&mut self, id: &Str) -> &mut ConsumerMember {
        if !self.members.contains_key(id) {
            self.members.insert(id.clone(), Arc::default());
        }
        Arc::make_mut(self.members.entry(id.clone()).or_default())
    }
}
