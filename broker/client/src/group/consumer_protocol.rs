//! The consumer protocol (KIP-848): the broker assigns the partitions, and the member follows with its heartbeats.
//!
//! The member revokes first what is no longer in its assignment. Only then does a heartbeat without these partitions
//! tell the coordinator that others may have them.

use tribunal_contract::{Effects, NodeId, SortedMap, Span};
use tribunal_protocol::messages::consumer_group_heartbeat_request::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatRequestTopicPartitions,
};
use tribunal_protocol::messages::consumer_group_heartbeat_response::{
    ConsumerGroupHeartbeatResponse, ConsumerGroupHeartbeatResponseAssignment,
};
use tribunal_protocol::{ErrorCode, Str, Uuid};

use crate::group::membership::{Given, Stage};
use crate::group::requests::{GroupCall, millis};
use crate::group::{GroupConsumer, TopicPartition};
use crate::io::DynClientIo;
use crate::versions;

/// The member epoch of a member that leaves.
const LEAVES: i32 = -1;
/// The member epoch of a static member that leaves, but will return.
const AWAY: i32 = -2;

/// The state of the consumer protocol beside what both protocols share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Assigned {
    /// The last assignment, by topic id. It waits until the names of its topics are known.
    topics: Option<SortedMap<Uuid, Vec<i32>>>,
    /// Whether the next heartbeat says everything, because the coordinator may not know it.
    full: bool,
}

impl GroupConsumer {
    /// Sends a heartbeat. It joins the group if the member is in no epoch.
    pub(super) fn send_consumer_heartbeat(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        let joins = self.generation < 0;
        if self.member.is_empty() {
            // Clients choose their member ids, and keep them until they end (KIP-1082).
            let part = |io: &mut DynClientIo<'_>| u128::from(io.fx.choose(u32::MAX));
            let id = (0..4).fold(0, |id, _| id << 32 | part(io));
            self.member = Str::from(Uuid(id).to_string());
        }
        // Partitions that are being revoked are still owned, so nothing is said about them.
        let settled = joins || self.stage == Stage::Stable;
        let full = settled && (std::mem::take(&mut self.assigned.full) || joins);
        let owned = settled.then(|| self.owned_by_id());
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.config.group.clone(),
            member_id: self.member.clone(),
            member_epoch: self.generation.max(0),
            instance_id: self.config.instance.clone(),
            rebalance_timeout_ms: if full { millis(self.config.max_poll_interval) } else { -1 },
            subscribed_topic_names: full.then(|| self.subscribed_names()),
            subscribed_topic_regex: self.subscribed_regex().filter(|_| full),
            server_assignor: self.config.server_assignor.filter(|_| full).map(|it| Str::from_static(it.name())),
            topic_partitions: owned,
            ..ConsumerGroupHeartbeatRequest::default()
        };
        let call = GroupCall::ConsumerHeartbeat { generation: self.generation };
        self.links.send(io.fx, node, versions::CONSUMER_GROUP_HEARTBEAT, request.into(), call);
        self.heartbeat_out = true;
        self.heartbeat_due = false;
    }

    /// The owned partitions, and those of an assignment that waits. The coordinator would take their absence for a revocation,
    /// and give them to another member just as this one takes them.
    fn owned_by_id(&self) -> Vec<ConsumerGroupHeartbeatRequestTopicPartitions> {
        let mut topics = self.assigned.topics.clone().unwrap_or_default();
        for (name, partition) in self.owned.partitions().chain(self.given.iter().flat_map(|Given(given)| given)) {
            topics.entry(self.consumer.topic_id(name)).or_default().push(*partition);
        }
        let topics = topics.into_iter().map(|(topic_id, mut partitions)| {
            partitions.sort_unstable();
            partitions.dedup();
            ConsumerGroupHeartbeatRequestTopicPartitions { topic_id, partitions }
        });
        topics.collect()
    }

    /// Tells the coordinator that the member leaves.
    pub(super) fn send_consumer_leave(&mut self, node: NodeId, member: Str, io: &mut DynClientIo<'_>) {
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.config.group.clone(),
            member_id: member,
            member_epoch: if self.config.instance.is_some() { AWAY } else { LEAVES },
            instance_id: self.config.instance.clone(),
            ..ConsumerGroupHeartbeatRequest::default()
        };
        self.links.send(io.fx, node, versions::CONSUMER_GROUP_HEARTBEAT, request.into(), GroupCall::Leave);
    }

    pub(super) fn on_consumer_heartbeat(
        &mut self,
        generation: i32,
        response: ConsumerGroupHeartbeatResponse,
        io: &mut DynClientIo<'_>,
    ) {
        self.heartbeat_out = false;
        if generation != self.generation || matches!(self.stage, Stage::Leaving | Stage::Ended) {
            return;
        }
        if self.stage == Stage::Joining {
            self.stage = Stage::Join;
        }
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                (self.failures, self.unconfirmed) = (0, false);
                if self.stage == Stage::Join {
                    self.stage = Stage::Stable;
                }
                self.generation = response.member_epoch;
                // An acknowledgement may have become due in the meantime.
                let due = self.heartbeat_due;
                self.set_heartbeat(Span::from_millis(response.heartbeat_interval_ms.max(1) as u64), io);
                self.heartbeat_due = due;
                if let Some(assignment) = response.assignment {
                    self.assigned.topics = Some(by_id(assignment));
                    self.name_assignment();
                }
            }
            ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator => {
                self.forget_coordinator();
                self.consumer_heartbeat_lost(io);
            }
            // Its former process still has the instance id, until its session ends.
            ErrorCode::CoordinatorLoadInProgress | ErrorCode::UnreleasedInstanceId => self.consumer_heartbeat_lost(io),
            error @ (ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId) => {
                self.lose_generation(error, io);
                self.rest(io);
            }
            // The group has lost its last member of this protocol, and is one of the classic protocol again, or is deleted.
            ErrorCode::GroupIdNotFound if self.generation > 0 => {
                self.lose_generation(ErrorCode::UnknownMemberId, io);
                self.rest(io);
            }
            error => self.fail(error, io),
        }
    }

    /// Handles a heartbeat that has failed. Its answer may have had an assignment, so the next one asks for it.
    pub(super) fn consumer_heartbeat_lost(&mut self, io: &mut DynClientIo<'_>) {
        self.heartbeat_out = false;
        self.heartbeat_due = true;
        self.assigned.full = true;
        if self.stage == Stage::Joining {
            self.stage = Stage::Join;
        }
        self.rest(io);
    }

    /// Tells the coordinator at once what the member owns and subscribes to.
    pub(super) fn acknowledge(&mut self) {
        self.heartbeat_due = true;
        self.assigned.full = true;
    }

    pub(super) fn forget_assignment(&mut self) {
        self.assigned.topics = None;
    }

    /// Gives an assignment to the application, once the names of its topics are known.
    pub(super) fn name_assignment(&mut self) {
        let Some(topics) = &self.assigned.topics else { return };
        let names: SortedMap<Uuid, &Str> =
            self.topics.iter().map(|name| (self.consumer.topic_id(name), name)).collect();
        if topics.keys().any(|id| !names.contains_key(id)) {
            // A topic may be newer than the member's metadata, or deleted. Either will be known soon.
            return self.consumer.want_metadata();
        }
        let named = topics.iter().flat_map(|(id, partitions)| partitions.iter().map(|at| (names[id].clone(), *at)));
        let mut named: Vec<TopicPartition> = named.collect();
        named.sort_unstable();
        self.assigned.topics = None;
        self.given = Some(Given(named));
    }
}

fn by_id(assignment: ConsumerGroupHeartbeatResponseAssignment) -> SortedMap<Uuid, Vec<i32>> {
    assignment.topic_partitions.into_iter().map(|topic| (topic.topic_id, topic.partitions)).collect()
}
