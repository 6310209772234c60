//! The requests of admin clients.

use tribunal_common::Ticket;
use tribunal_protocol::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use tribunal_protocol::messages::group_metadata_key::GroupMetadataKey;
use tribunal_protocol::messages::list_groups_response::ListedGroup;
use tribunal_protocol::messages::offset_commit_key::OffsetCommitKey;
use tribunal_protocol::messages::offset_delete_request::OffsetDeleteRequest;
use tribunal_protocol::messages::offset_delete_response::{
    OffsetDeleteResponse, OffsetDeleteResponsePartition, OffsetDeleteResponseTopic,
};
use tribunal_protocol::messages::{JoinGroupResponse, LeaveGroupResponse, SyncGroupResponse};
use tribunal_protocol::{ErrorCode, GroupRecord, Str};

use crate::consumer::refuse_heartbeat;
use crate::group::{Group, State};
use crate::groups::Groups;
use crate::offsets::refused_offset;
use crate::out::{Out, Reply, Then, Write};

/// The first version of DescribeGroups that reports an unknown group as an error (KIP-1043).
const GROUP_ID_NOT_FOUND_SINCE: i16 = 6;
/// The approximate size of the largest batch of tombstones, in bytes. The log refuses batches above
/// `max.message.bytes`, whose default is twice as large.
const TOMBSTONES_BYTES: usize = 512 << 10;
/// The size of a tombstone beside its group id and topic name, in bytes.
const TOMBSTONE_OVERHEAD: usize = 24;

impl Groups {
    /// The description of a group with its members, for DescribeGroups.
    pub fn describe(&self, id: &Str, version: i16) -> DescribedGroup {
        let Some(group) = self.groups.get(id).filter(|_| !self.consumers.contains_key(id)) else {
            let not_found = version >= GROUP_ID_NOT_FOUND_SINCE;
            let error = if not_found { ErrorCode::GroupIdNotFound } else { ErrorCode::None };
            return DescribedGroup {
                group_id: id.clone(),
                error_code: error.code(),
                error_message: not_found.then(|| {
                    Str::from(match self.consumers.contains_key(id) {
                        true => format!("Group {id} is not a classic group."),
                        false => format!("Group {id} not found."),
                    })
                }),
                group_state: Str::from_static("Dead"),
                ..DescribedGroup::default()
            };
        };
        let assigned = group.state == State::Stable;
        let members = group.members.values().map(|member| DescribedGroupMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            member_metadata: match &group.protocol {
                Some(protocol) if assigned => member.metadata(protocol),
                _ => Default::default(),
            },
            // During a rebalance, members still have what they were assigned before.
            member_assignment: member.assignment.clone(),
        });
        DescribedGroup {
            group_id: id.clone(),
            group_state: Str::from_static(group.state.name()),
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            protocol_data: if assigned { group.protocol.clone().unwrap_or_default() } else { Str::new() },
            members: members.collect(),
            ..DescribedGroup::default()
        }
    }

    /// The groups in one of these states, or all groups if `states` is empty.
    pub fn list(&self, states: &[Str]) -> Vec<ListedGroup> {
        let wanted = |group: &Group| is_wanted(states, group.state.name());
        let classic = self.groups.iter().filter(|(id, group)| !self.consumers.contains_key(*id) && wanted(group));
        let listed = classic.map(|(id, group)| ListedGroup {
            group_id: id.clone(),
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            group_state: Str::from_static(group.state.name()),
            group_type: Str::from_static("classic"),
        });
        listed.chain(self.list_consumer_groups(states)).collect()
    }

    /// Serves the part of DeleteGroups that concerns one group.
    pub fn delete(&mut self, ticket: Ticket, id: &Str, out: &mut Out) {
        let id = id.clone();
        let (group, consumers) = (self.groups.get(&id), self.consumers.get(&id));
        if group.is_none() && consumers.is_none() {
            return out.reply(ticket, Reply::Delete(ErrorCode::GroupIdNotFound));
        }
        let is_used = group.is_some_and(|group| group.state != State::Empty || !group.pending.is_empty());
        if is_used || consumers.is_some_and(|group| !group.members.is_empty()) {
            return out.reply(ticket, Reply::Delete(ErrorCode::NonEmptyGroup));
        }
        let offsets: Vec<(Str, i32)> = group
            .into_iter()
            .flat_map(|group| &group.offsets)
            .flat_map(|(topic, partitions)| partitions.keys().map(|partition| (topic.clone(), *partition)))
            .collect();
        let unstable: Vec<(Str, i32)> =
            self.open.unstable_of(&id).filter(|place| offsets.binary_search(place).is_err()).collect();
        let offsets = [offsets, unstable].concat();
        let of_group = match consumers {
            Some(group) => group.tombstones(&id),
            None => vec![GroupRecord::Group(GroupMetadataKey { group: id.clone() }, None)],
        };
        let reply = Some((ticket, Reply::Delete(ErrorCode::None)));
        remove(&id, &offsets, Some(of_group), reply, out);
    }

    /// Serves OffsetDelete. `missing` returns the error for each partition that does not exist.
    pub fn delete_offsets(
        &mut self,
        ticket: Ticket,
        request: &OffsetDeleteRequest,
        missing: impl Fn(&Str, i32) -> Option<ErrorCode>,
        out: &mut Out,
    ) {
        let id = request.group_id.clone();
        let refuse = |error: ErrorCode, out: &mut Out| {
            let response = OffsetDeleteResponse { error_code: error.code(), ..OffsetDeleteResponse::default() };
            out.reply(ticket, Reply::OffsetDelete(response));
        };
        if id.is_empty() {
            return refuse(ErrorCode::InvalidGroupId, out);
        }
        let (group, consumers) = (self.groups.get(&id), self.consumers.get(&id));
        if group.is_none() && consumers.is_none() {
            return refuse(ErrorCode::GroupIdNotFound, out);
        }
        if group.is_some_and(|group| group.state != State::Empty && !group.of_consumers()) {
            return refuse(ErrorCode::NonEmptyGroup, out);
        }
        let of_classic = group.filter(|group| !group.members.is_empty()).map(Group::subscribes_to);
        let of_consumers = consumers.map(|group| group.subscribes_to());
        let mut offsets = Vec::new();
        let topics = request.topics.iter().map(|topic| {
            let name = topic.name.clone();
            let in_use = of_classic.as_ref().is_some_and(|reads| reads(&name))
                || of_consumers.as_ref().is_some_and(|reads| reads(&name));
            let partitions = topic.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let known = group.and_then(|group| group.offsets.get(&name));
                let known = known.is_some_and(|partitions| partitions.contains_key(&index))
                    || self.open.is_unstable(&id, &name, index);
                if known && !in_use {
                    offsets.push((name.clone(), index));
                }
                let error = missing(&name, index).unwrap_or(match in_use {
                    true => ErrorCode::GroupSubscribedToTopic,
                    false => ErrorCode::None,
                });
                OffsetDeleteResponsePartition { partition_index: index, error_code: error.code() }
            });
            let partitions = partitions.collect();
            OffsetDeleteResponseTopic { name, partitions }
        });
        let reply = Reply::OffsetDelete(OffsetDeleteResponse { topics: topics.collect(), ..Default::default() });
        if offsets.is_empty() {
            return out.reply(ticket, reply);
        }
        offsets.sort_unstable();
        offsets.dedup();
        remove(&id, &offsets, None, Some((ticket, reply)), out);
    }
}

/// Whether a request that names these states, or none, asks for groups in `state`.
pub(crate) fn is_wanted(states: &[Str], state: &str) -> bool {
    states.is_empty() || states.iter().any(|wanted| wanted.trim().eq_ignore_ascii_case(state))
}

/// Removes offsets of a group, in as many batches as they need. With `whole`, the group itself is removed after them, by
/// these records. The answer waits for the last batch.
pub(crate) fn remove(
    id: &Str,
    offsets: &[(Str, i32)],
    whole: Option<Vec<GroupRecord>>,
    reply: Option<(Ticket, Reply)>,
    out: &mut Out,
) {
    let longest = offsets.iter().map(|(topic, _)| topic.len()).max().unwrap_or(0);
    let at_once = (TOMBSTONES_BYTES / (id.len() + longest + TOMBSTONE_OVERHEAD)).max(1);
    let mut batches = offsets.chunks(at_once).peekable();
    let (mut whole, mut reply) = (whole, reply);
    loop {
        let offsets = batches.next().unwrap_or_default();
        let tombstone = |(topic, partition): &(Str, i32)| {
            let key = OffsetCommitKey { group: id.clone(), topic: topic.clone(), partition: *partition };
            GroupRecord::Offset(key, None)
        };
        let mut records: Vec<GroupRecord> = offsets.iter().map(tombstone).collect();
        let is_last = batches.peek().is_none();
        let of_group = whole.take_if(|_| is_last);
        let then = Then::Remove {
            reply: reply.take_if(|_| is_last),
            group: id.clone(),
            offsets: offsets.to_vec(),
            whole: of_group.is_some(),
        };
        records.extend(of_group.into_iter().flatten());
        out.writes.push(Write { records, then });
        if is_last {
            return;
        }
    }
}

/// The answer after the records could not be written.
pub(crate) fn not_written(reply: Reply, error: ErrorCode) -> Reply {
    match reply {
        Reply::OffsetDelete(_) => {
            Reply::OffsetDelete(OffsetDeleteResponse { error_code: error.code(), ..OffsetDeleteResponse::default() })
        }
        Reply::Delete(_) => Reply::Delete(error),
        Reply::Fetch(mut group) => {
            // Consumers before Kafka 3.9 do not retry after the other error.
            let error = if error == ErrorCode::CoordinatorNotAvailable { ErrorCode::NotCoordinator } else { error };
            group.error_code = error.code();
            for topic in &mut group.topics {
                let refused = topic.partitions.iter().map(|of| refused_offset(of.partition_index, error));
                topic.partitions = refused.collect();
            }
            Reply::Fetch(group)
        }
        Reply::Join(response) => Reply::Join(JoinGroupResponse {
            error_code: error.code(),
            member_id: response.member_id,
            ..Default::default()
        }),
        Reply::Sync(_) => Reply::Sync(SyncGroupResponse { error_code: error.code(), ..Default::default() }),
        Reply::Leave(_) => Reply::Leave(LeaveGroupResponse { error_code: error.code(), ..Default::default() }),
        Reply::ConsumerHeartbeat(_) => {
            Reply::ConsumerHeartbeat(refuse_heartbeat(error, Some(Str::from_static(error.sentence()))))
        }
        Reply::Heartbeat(mut response) => {
            response.error_code = error.code();
            Reply::Heartbeat(response)
        }
        Reply::Commit(mut response) => {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.error_code = error.code());
            Reply::Commit(response)
        }
        Reply::TransactionalCommit(mut response) => {
            let partitions = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
            partitions.for_each(|partition| partition.error_code = error.code());
            Reply::TransactionalCommit(response)
        }
    }
}
