//! The requests to the coordinator, and the handling of lost ones.

use std::collections::VecDeque;

use bytes::Bytes;
use tribunal_contract::{NodeId, Span};
use tribunal_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use tribunal_protocol::messages::leave_group_request::MemberIdentity;
use tribunal_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use tribunal_protocol::messages::{
    FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest,
};
use tribunal_protocol::{ResponseBody, Str};

use crate::group::commits::Batch;
use crate::group::coordinator::Coordinator;
use crate::group::membership::Stage;
use crate::group::wire::Subscription;
use crate::group::{Assignor, GroupConsumer, TopicPartition};
use crate::io::DynClientIo;
use crate::versions;

/// The time beyond the rebalance timeout that the answer to a JoinGroup or SyncGroup may take. It is that of Kafka's
/// client.
const JOIN_GRACE: Span = Span::from_secs(5);
/// The maximum number of requests in flight to the coordinator.
pub(super) const MAX_CALLS: usize = 5;

/// The state of a request to the coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum GroupCall {
    Find,
    Join,
    Sync { generation: i32 },
    Heartbeat { generation: i32 },
    ConsumerHeartbeat { generation: i32 },
    Leave,
    Commit(Batch),
    Offsets { generation: i32, partitions: Vec<TopicPartition> },
}

impl GroupConsumer {
    pub(super) fn find_coordinator(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        let request = FindCoordinatorRequest {
            key_type: 0,
            coordinator_keys: vec![self.config.group.clone()],
            ..FindCoordinatorRequest::default()
        };
        self.links.send(io.fx, node, versions::FIND_COORDINATOR, request.into(), GroupCall::Find);
    }

    /// The maximum time that a request which is parked during a rebalance may take.
    fn rebalance_limit(&self) -> Span {
        (self.config.max_poll_interval + JOIN_GRACE).max(self.config.consumer.net.request_timeout)
    }

    pub(super) fn send_join(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        // Both kinds of assignors may be mixed. The user data of a sticky assignor contains the partitions that an
        // eager member has owned.
        let owned: Vec<TopicPartition> = self.owned.partitions().cloned().collect();
        let protocols = self.config.assignors.iter().map(|&assignor| {
            let owned_before = if assignor == Assignor::Sticky { &self.given_up } else { &owned };
            let subscription = Subscription {
                topics: self.topics.iter().cloned().collect(),
                user_data: assignor.user_data(owned_before, self.last_generation),
                owned: owned.clone(),
                generation: self.last_generation,
                rack: None,
            };
            JoinGroupRequestProtocol { name: Str::from_static(assignor.name()), metadata: subscription.encode() }
        });
        let request = JoinGroupRequest {
            group_id: self.config.group.clone(),
            session_timeout_ms: millis(self.config.session_timeout),
            rebalance_timeout_ms: millis(self.config.max_poll_interval),
            member_id: self.member.clone(),
            group_instance_id: self.config.instance.clone(),
            protocol_type: Str::from_static("consumer"),
            protocols: protocols.collect(),
            reason: None,
        };
        let limit = self.rebalance_limit();
        self.links.send_within(io.fx, node, versions::JOIN_GROUP, request.into(), GroupCall::Join, limit);
    }

    pub(super) fn send_sync(
        &mut self,
        node: NodeId,
        protocol: &Str,
        assignments: Vec<(Str, Bytes)>,
        io: &mut DynClientIo<'_>,
    ) {
        let assignments =
            assignments.into_iter().map(|(member_id, assignment)| SyncGroupRequestAssignment { member_id, assignment });
        let request = SyncGroupRequest {
            group_id: self.config.group.clone(),
            generation_id: self.generation,
            member_id: self.member.clone(),
            group_instance_id: self.config.instance.clone(),
            protocol_type: Some(Str::from_static("consumer")),
            protocol_name: Some(protocol.clone()),
            assignments: assignments.collect(),
        };
        let (limit, call) = (self.rebalance_limit(), GroupCall::Sync { generation: self.generation });
        self.links.send_within(io.fx, node, versions::SYNC_GROUP, request.into(), call, limit);
    }

    pub(super) fn send_heartbeat(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        let request = HeartbeatRequest {
            group_id: self.config.group.clone(),
            generation_id: self.generation,
            member_id: self.member.clone(),
            group_instance_id: self.config.instance.clone(),
        };
        let call = GroupCall::Heartbeat { generation: self.generation };
        self.links.send(io.fx, node, versions::HEARTBEAT, request.into(), call);
        self.heartbeat_out = true;
        self.set_heartbeat(self.config.heartbeat_interval, io);
    }

    pub(super) fn send_leave(&mut self, node: NodeId, member: Str, io: &mut DynClientIo<'_>) {
        let reason = if self.closing { "the consumer is being closed" } else { "max.poll.interval.ms is exceeded" };
        let member =
            MemberIdentity { member_id: member, group_instance_id: None, reason: Some(Str::from_static(reason)) };
        let request = LeaveGroupRequest {
            group_id: self.config.group.clone(),
            members: vec![member],
            ..LeaveGroupRequest::default()
        };
        self.links.send(io.fx, node, versions::LEAVE_GROUP, request.into(), GroupCall::Leave);
    }

    /// Handles an answer of the coordinator, or of a broker that was asked for it.
    pub(super) fn answered(&mut self, node: NodeId, call: GroupCall, body: ResponseBody, io: &mut DynClientIo<'_>) {
        match (call, body) {
            (GroupCall::Find, ResponseBody::FindCoordinator(response)) => self.coordinator_found(&response, io),
            (GroupCall::Join, ResponseBody::JoinGroup(response)) => self.on_join(*response, io),
            (GroupCall::Sync { generation }, ResponseBody::SyncGroup(response)) => {
                self.on_sync(generation, &response, io);
            }
            (GroupCall::Heartbeat { generation }, ResponseBody::Heartbeat(response)) => {
                self.on_heartbeat(generation, &response, io);
            }
            (GroupCall::ConsumerHeartbeat { generation }, ResponseBody::ConsumerGroupHeartbeat(response)) => {
                self.on_consumer_heartbeat(generation, response, io);
            }
            (GroupCall::Leave, ResponseBody::LeaveGroup(_) | ResponseBody::ConsumerGroupHeartbeat(_)) => self.on_left(),
            (GroupCall::Commit(batch), ResponseBody::OffsetCommit(response)) => self.on_commit(batch, &response, io),
            (GroupCall::Offsets { generation, partitions }, ResponseBody::OffsetFetch(response)) => {
                self.on_offsets(generation, partitions, &response, io);
            }
            (call, _) => {
                let mut lost = self.links.abandon(io.fx, node);
                lost.push_front(call);
                self.unreachable(node, lost, io);
            }
        }
    }

    /// Handles the loss of the connection to a broker, with these requests in flight, or the failure to open it.
    pub(super) fn unreachable(&mut self, node: NodeId, calls: VecDeque<GroupCall>, io: &mut DynClientIo<'_>) {
        let (Coordinator::Chosen(asked) | Coordinator::Asked(asked) | Coordinator::Known(asked)) = self.coordinator
        else {
            return self.lost(calls, io);
        };
        if asked == node {
            self.forget_coordinator();
            self.consumer.want_metadata();
        }
        self.lost(calls, io);
    }

    fn lost(&mut self, calls: VecDeque<GroupCall>, io: &mut DynClientIo<'_>) {
        for call in calls {
            match call {
                GroupCall::Find => self.rest(io),
                GroupCall::Join | GroupCall::Sync { .. } => {
                    if matches!(self.stage, Stage::Joining | Stage::Syncing { .. }) {
                        self.stage = Stage::Join;
                    }
                    self.rest(io);
                }
                GroupCall::Heartbeat { .. } => {
                    self.heartbeat_out = false;
                    self.heartbeat_due = true;
                }
                GroupCall::ConsumerHeartbeat { .. } => self.consumer_heartbeat_lost(io),
                GroupCall::Leave => self.on_left(),
                GroupCall::Commit(batch) => self.commit_lost(batch, io),
                GroupCall::Offsets { .. } => self.placing = false,
            }
        }
    }
}

pub(super) fn millis(span: Span) -> i32 {
    i32::try_from(span.as_millis()).unwrap_or(i32::MAX)
}
