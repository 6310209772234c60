//! A group of the consumer protocol as records, and back.

use std::collections::BTreeSet;

use bytes::Bytes;
use tribunal_protocol::messages::consumer_group_current_member_assignment_value::CurrentTopicPartitions;
use tribunal_protocol::messages::consumer_group_member_metadata_value::{ClassicMemberMetadata, ClassicProtocol};
use tribunal_protocol::messages::consumer_group_target_assignment_member_value::TargetTopicPartitions;
use tribunal_protocol::messages::{
    ConsumerGroupCurrentMemberAssignmentKey, ConsumerGroupCurrentMemberAssignmentValue, ConsumerGroupMemberMetadataKey,
    ConsumerGroupMemberMetadataValue, ConsumerGroupMetadataKey, ConsumerGroupMetadataValue,
    ConsumerGroupPartitionMetadataKey, ConsumerGroupRegularExpressionKey, ConsumerGroupRegularExpressionValue,
    ConsumerGroupTargetAssignmentMemberKey, ConsumerGroupTargetAssignmentMemberValue,
    ConsumerGroupTargetAssignmentMetadataKey, ConsumerGroupTargetAssignmentMetadataValue,
};
use tribunal_protocol::{GroupRecord, Str, Uuid};

use crate::consumer::group::{ConsumerGroup, Matched};
use crate::consumer::member::{ClassicPart, ConsumerMember, Partitions, Progress};

/// The partitions of a list of topics.
pub(crate) fn partitions<'a>(topics: impl Iterator<Item = (Uuid, &'a Vec<i32>)>) -> Partitions {
    let mut all = Partitions::new();
    for (topic, partitions) in topics.filter(|(_, partitions)| !partitions.is_empty()) {
        all.entry(topic).or_default().extend(partitions);
    }
    all
}

fn list(partitions: &BTreeSet<i32>) -> Vec<i32> {
    partitions.iter().copied().collect()
}

fn current(partitions: &Partitions) -> Vec<CurrentTopicPartitions> {
    let topic = |(&topic_id, of): (&Uuid, &BTreeSet<i32>)| CurrentTopicPartitions { topic_id, partitions: list(of) };
    partitions.iter().map(topic).collect()
}

impl Progress {
    const fn code(self) -> i8 {
        match self {
            Progress::Stable => 0,
            Progress::Revoking => 1,
            Progress::Waiting => 2,
            Progress::Unknown => 127,
        }
    }

    const fn from_code(code: i8) -> Progress {
        match code {
            0 => Progress::Stable,
            1 => Progress::Revoking,
            2 => Progress::Waiting,
            _ => Progress::Unknown,
        }
    }
}

impl ConsumerMember {
    /// Takes over what the member has said about itself.
    pub(crate) fn describe_from(&mut self, value: &ConsumerGroupMemberMetadataValue) {
        self.instance = value.instance_id.clone();
        self.rack = value.rack_id.clone();
        self.client_id = value.client_id.clone();
        self.client_host = value.client_host.clone();
        self.topics = value.subscribed_topic_names.iter().cloned().collect();
        self.pattern = value.subscribed_topic_regex.clone();
        self.rebalance_timeout_ms = value.rebalance_timeout_ms;
        self.assignor = value.server_assignor.clone();
        self.classic = value.classic_member_metadata.as_ref().map(|classic| ClassicPart {
            session_timeout_ms: classic.session_timeout_ms,
            protocols: classic
                .supported_protocols
                .iter()
                .map(|protocol| (protocol.name.clone(), Bytes::copy_from_slice(&protocol.metadata)))
                .collect(),
        });
    }

    /// Takes over the member's epoch and partitions.
    pub(crate) fn place_from(&mut self, value: &ConsumerGroupCurrentMemberAssignmentValue) {
        let read =
            |topics: &[CurrentTopicPartitions]| partitions(topics.iter().map(|of| (of.topic_id, &of.partitions)));
        self.epoch = value.member_epoch;
        self.previous_epoch = value.previous_member_epoch;
        self.progress = Progress::from_code(value.state);
        self.assigned = read(&value.assigned_partitions);
        self.revoking = read(&value.partitions_pending_revocation);
    }

    /// The record of what the member has said about itself.
    pub(crate) fn description(&self, group: &Str, member: &Str) -> GroupRecord {
        let key = ConsumerGroupMemberMetadataKey { group: group.clone(), member: member.clone() };
        let classic = self.classic.as_ref().map(|classic| ClassicMemberMetadata {
            session_timeout_ms: classic.session_timeout_ms,
            supported_protocols: classic
                .protocols
                .iter()
                .map(|(name, metadata)| ClassicProtocol { name: name.clone(), metadata: metadata.clone() })
                .collect(),
        });
        let value = ConsumerGroupMemberMetadataValue {
            instance_id: self.instance.clone(),
            rack_id: self.rack.clone(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            subscribed_topic_names: self.topics.iter().cloned().collect(),
            subscribed_topic_regex: self.pattern.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms,
            server_assignor: self.assignor.clone(),
            classic_member_metadata: classic,
        };
        GroupRecord::ConsumerMember(key, Some(value))
    }

    /// The record of the member's epoch and partitions.
    pub(crate) fn place(&self, group: &Str, member: &Str) -> GroupRecord {
        let key = ConsumerGroupCurrentMemberAssignmentKey { group: group.clone(), member: member.clone() };
        let value = ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: self.epoch,
            previous_member_epoch: self.previous_epoch,
            state: self.progress.code(),
            assigned_partitions: current(&self.assigned),
            partitions_pending_revocation: current(&self.revoking),
        };
        GroupRecord::CurrentAssignment(key, Some(value))
    }
}

pub(crate) fn epoch(group: &Str, epoch: i32, metadata_hash: i64) -> GroupRecord {
    let value = ConsumerGroupMetadataValue { epoch, metadata_hash };
    GroupRecord::ConsumerGroup(ConsumerGroupMetadataKey { group: group.clone() }, Some(value))
}

pub(crate) fn target_epoch(group: &Str, assignment_epoch: i32) -> GroupRecord {
    let value = ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch };
    GroupRecord::TargetEpoch(ConsumerGroupTargetAssignmentMetadataKey { group: group.clone() }, Some(value))
}

pub(crate) fn target(group: &Str, member: &Str, partitions: &Partitions) -> GroupRecord {
    let key = ConsumerGroupTargetAssignmentMemberKey { group: group.clone(), member: member.clone() };
    let topics =
        partitions.iter().map(|(&topic_id, of)| TargetTopicPartitions { topic_id, partitions: list(of) }).collect();
    GroupRecord::TargetAssignment(key, Some(ConsumerGroupTargetAssignmentMemberValue { topic_partitions: topics }))
}

pub(crate) fn pattern(group: &Str, pattern: &Str, matched: Option<&Matched>) -> GroupRecord {
    let key = ConsumerGroupRegularExpressionKey { group: group.clone(), regular_expression: pattern.clone() };
    let value = matched.map(|matched| ConsumerGroupRegularExpressionValue {
        topics: matched.topics.iter().cloned().collect(),
        version: matched.version,
        timestamp: matched.at_ms,
    });
    GroupRecord::RegularExpression(key, value)
}

/// The tombstone of the topics that Kafka wrote before 4.1.
pub(crate) fn no_old_metadata(group: &Str) -> GroupRecord {
    GroupRecord::PartitionMetadata(ConsumerGroupPartitionMetadataKey { group: group.clone() }, None)
}

/// The tombstones of a member: of its place, of its target and of its description. Their order matters to Kafka.
pub(crate) fn without_member(group: &Str, member: &Str) -> [GroupRecord; 3] {
    let (group, member) = (group.clone(), member.clone());
    let place = ConsumerGroupCurrentMemberAssignmentKey { group: group.clone(), member: member.clone() };
    let target = ConsumerGroupTargetAssignmentMemberKey { group: group.clone(), member: member.clone() };
    [
        GroupRecord::CurrentAssignment(place, None),
        GroupRecord::TargetAssignment(target, None),
        GroupRecord::ConsumerMember(ConsumerGroupMemberMetadataKey { group, member }, None),
    ]
}

impl ConsumerGroup {
    /// The tombstones of everything that the log has of the group, without its offsets. Kafka checks at each one that
    /// what depends on it is gone, so their order is Kafka's.
    pub(crate) fn tombstones(&self, group: &Str) -> Vec<GroupRecord> {
        let (mut records, mut targets, mut members) = (Vec::new(), Vec::new(), Vec::new());
        for member in self.members.keys() {
            let [place, target, description] = without_member(group, member);
            records.push(place);
            targets.push(target);
            members.push(description);
        }
        records.extend(targets);
        records.push(GroupRecord::TargetEpoch(ConsumerGroupTargetAssignmentMetadataKey { group: group.clone() }, None));
        records.extend(members);
        records.extend(self.patterns.keys().map(|text| pattern(group, text, None)));
        if self.has_old_metadata {
            records.push(no_old_metadata(group));
        }
        records.push(GroupRecord::ConsumerGroup(ConsumerGroupMetadataKey { group: group.clone() }, None));
        records
    }
}
