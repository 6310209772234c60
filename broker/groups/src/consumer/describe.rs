//! Descriptions of groups of the consumer protocol, for admin clients.

use tribunal_protocol::messages::consumer_group_describe_response::{
    ConsumerGroupDescribeResponseAssignment, ConsumerGroupDescribeResponseGroup, ConsumerGroupDescribeResponseMember,
    ConsumerGroupDescribeResponseTopicPartitions,
};
use tribunal_protocol::messages::list_groups_response::ListedGroup;
use tribunal_protocol::{ErrorCode, Str};

use crate::admin::is_wanted;
use crate::consumer::group::ConsumerGroup;
use crate::consumer::member::{ConsumerMember, Partitions};
use crate::consumer::topics::Topics;
use crate::consumer_protocol;
use crate::groups::{Context, Groups};

impl Groups {
    /// The description of a group of the consumer protocol, for ConsumerGroupDescribe.
    pub fn describe_consumer_group(
        &self,
        id: &Str,
        topics: &dyn Topics,
        cx: Context<'_>,
    ) -> ConsumerGroupDescribeResponseGroup {
        let Some(group) = self.consumers.get(id) else {
            return ConsumerGroupDescribeResponseGroup {
                error_code: ErrorCode::GroupIdNotFound.code(),
                error_message: Some(Str::from(match self.groups.contains_key(id) {
                    true => format!("Group {id} is not a consumer group."),
                    false => format!("Group {id} not found."),
                })),
                group_id: id.clone(),
                ..Default::default()
            };
        };
        let members = group.members.iter().map(|(id, member)| describe(group, id, member, topics));
        ConsumerGroupDescribeResponseGroup {
            group_id: id.clone(),
            group_state: Str::from_static(group.phase().name()),
            group_epoch: group.epoch,
            assignment_epoch: group.target_epoch,
            assignor_name: Str::from_static(group.assignor(cx.cfg).name()),
            members: members.collect(),
            ..Default::default()
        }
    }

    /// The groups of the consumer protocol in one of these states, or all if `states` is empty.
    pub(crate) fn list_consumer_groups<'a>(&'a self, states: &'a [Str]) -> impl Iterator<Item = ListedGroup> + 'a {
        let groups = self.consumers.iter().filter(move |(_, group)| is_wanted(states, group.phase().name()));
        groups.map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: Str::from_static(consumer_protocol::TYPE),
            group_state: Str::from_static(group.phase().name()),
            group_type: Str::from_static("consumer"),
        })
    }
}

fn describe(
    group: &ConsumerGroup,
    id: &Str,
    member: &ConsumerMember,
    topics: &dyn Topics,
) -> ConsumerGroupDescribeResponseMember {
    ConsumerGroupDescribeResponseMember {
        member_id: id.clone(),
        instance_id: member.instance.clone(),
        rack_id: member.rack.clone(),
        member_epoch: member.epoch,
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        subscribed_topic_names: member.topics.iter().cloned().collect(),
        subscribed_topic_regex: Some(member.pattern.clone().unwrap_or_default()),
        assignment: assignment(&member.assigned, topics),
        target_assignment: group.target.get(id).map(|target| assignment(target, topics)).unwrap_or_default(),
        member_type: i8::from(member.classic.is_none()),
    }
}

fn assignment(partitions: &Partitions, topics: &dyn Topics) -> ConsumerGroupDescribeResponseAssignment {
    let named = partitions.iter().filter_map(|(&topic_id, of)| {
        Some(ConsumerGroupDescribeResponseTopicPartitions {
            topic_id,
            topic_name: topics.name(topic_id)?.clone(),
            partitions: of.iter().copied().collect(),
        })
    });
    ConsumerGroupDescribeResponseAssignment { topic_partitions: named.collect() }
}
