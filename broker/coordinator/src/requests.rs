//! Routes requests to the shards of their groups.

use tribunal_common::{Answer, BrokerConfig, DynIo, Fx, Io, Repeats, erase};
use tribunal_contract::{ConnId, Disk, Effects};
use tribunal_groups::{Groups, Out, Reply, Ticket, refuse_heartbeat};
use tribunal_protocol::messages::consumer_group_describe_response::{
    ConsumerGroupDescribeResponse, ConsumerGroupDescribeResponseGroup,
};
use tribunal_protocol::messages::delete_groups_response::DeletableGroupResult;
use tribunal_protocol::messages::describe_groups_response::{DescribeGroupsResponse, DescribedGroup};
use tribunal_protocol::messages::list_groups_response::{ListGroupsResponse, ListedGroup};
use tribunal_protocol::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use tribunal_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use tribunal_protocol::messages::{
    ConsumerGroupDescribeRequest, DeleteGroupsRequest, DescribeGroupsRequest, HeartbeatResponse, JoinGroupResponse,
    LeaveGroupResponse, ListGroupsRequest, OffsetCommitRequest, OffsetDeleteResponse, SyncGroupResponse,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};
use tribunal_replica::Replicas;

use crate::gather::{GROUPS_SINCE, Gather, Parts, TOPIC_IDS_SINCE};
use crate::groups::{Coordinator, Known, context, steps};
use crate::tenant::Tenant;

/// The first version of SyncGroup that names the protocol.
const SYNC_PROTOCOL_SINCE: i16 = 5;
/// The first version of OffsetCommit that names topics by id.
const COMMIT_TOPIC_IDS_SINCE: i16 = 10;
/// The permitted operations on a group without authorization, as bits of Kafka's operations: read, delete, describe,
/// and describe and alter its settings.
const OPERATIONS: i32 = 1 << 3 | 1 << 6 | 1 << 8 | 1 << 10 | 1 << 11;

impl Coordinator {
    /// Serves a request about groups. The caller must pass no other request.
    pub fn on_request<D: Disk, F: Fx>(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        replicas: &mut Replicas,
        io: &mut Io<'_, D, F>,
    ) -> Answer {
        erase!(io);
        match body {
            RequestBody::DescribeGroups(request) => Answer::Now(self.describe(request, version, replicas).into()),
            RequestBody::ConsumerGroupDescribe(request) => {
                Answer::Now(self.describe_consumer_groups(&request, replicas, io).into())
            }
            RequestBody::ListGroups(request) => Answer::Now(self.list(&request).into()),
            RequestBody::DeleteGroups(request) => self.delete(conn, version, request, replicas, io),
            RequestBody::OffsetFetch(request) => self.fetch(conn, version, request, replicas, io),
            // These versions must name the protocol (KIP-559).
            RequestBody::SyncGroup(request)
                if version >= SYNC_PROTOCOL_SINCE
                    && (request.protocol_type.is_none() || request.protocol_name.is_none()) =>
            {
                let error_code = ErrorCode::InconsistentGroupProtocol.code();
                Answer::Now(SyncGroupResponse { error_code, ..Default::default() }.into())
            }
            body => self.of_one_group(conn, version, body, replicas, io),
        }
    }

    fn of_one_group(
        &mut self,
        conn: ConnId,
        version: i16,
        body: RequestBody,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Answer {
        let Some(group) = group_of(&body) else { return Answer::Close };
        let admitted = self.serving(group, replicas).and_then(|partition| {
            self.admit((partition, group), (version, &body), io.cfg.groups.max_bytes as usize).map(|()| partition)
        });
        let is_classic_join = matches!(body, RequestBody::JoinGroup(_)) && invalid(&body, io.cfg).is_none();
        let admitted = admitted.and_then(|partition| match is_classic_join {
            true => self.make_classic(partition, group, replicas, io).map(|()| partition),
            false => Ok(partition),
        });
        let partition = match admitted {
            Ok(partition) => partition,
            Err(error) => {
                let error = invalid(&body, io.cfg).unwrap_or(error);
                return refused(body, version, error, replicas).map_or(Answer::Close, Answer::Now);
            }
        };
        let Some(shard) = self.shards.get_mut(&partition) else { return Answer::Close };
        let ticket = Ticket { conn, part: 0 };
        let (mut cx, mut out) = (context(io, &self.shared.timings), Out::default());
        cx.caller = io.fx.caller(conn);
        let (groups, topics) = (&mut shard.state, &Known(replicas));
        // Members of both protocols may share a group.
        let is_shared = groups.is_shared(group);
        match body {
            RequestBody::ConsumerGroupHeartbeat(request) => {
                groups.consumer_heartbeat(ticket, version, &request, topics, cx, &mut out);
            }
            RequestBody::JoinGroup(request) if is_shared => {
                groups.join_shared(ticket, version, &request, topics, cx, &mut out);
            }
            RequestBody::SyncGroup(request) if is_shared => groups.sync_shared(ticket, &request, topics, &mut out),
            RequestBody::Heartbeat(request) if is_shared => groups.heartbeat_shared(ticket, &request, &mut out),
            RequestBody::LeaveGroup(request) if is_shared => {
                groups.leave_shared(ticket, version, request, topics, cx, &mut out);
            }
            RequestBody::JoinGroup(request) => groups.join(ticket, version, *request, cx, &mut out),
            RequestBody::SyncGroup(request) => {
                groups.sync(ticket, *request, &mut out);
                shard.note_assignment(&out, io);
            }
            RequestBody::Heartbeat(request) => groups.heartbeat(ticket, &request, &mut out),
            RequestBody::LeaveGroup(request) => groups.leave(ticket, version, request, cx, &mut out),
            RequestBody::OffsetDelete(request) => {
                groups.delete_offsets(ticket, &request, missing(replicas, false), &mut out);
            }
            RequestBody::OffsetCommit(mut request) => {
                name_topics(&mut request, version, replicas);
                let by_id = version >= COMMIT_TOPIC_IDS_SINCE;
                groups.commit(ticket, version, request, missing(replicas, by_id), cx, &mut out);
            }
            RequestBody::TxnOffsetCommit(request) => {
                groups.commit_in_transaction(ticket, &request, missing(replicas, false), cx, &mut out);
            }
            _ => return Answer::Close,
        }
        self.perform(partition, steps(out, io.now.as_millis(), io.cfg.bugs), replicas, io);
        Answer::Later
    }

    /// Ends an empty group of the consumer protocol before a member of the classic protocol joins. If the log refuses the
    /// tombstones, the member must not join: both groups would exist under one id.
    fn make_classic(
        &mut self,
        partition: i32,
        group: &Str,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Result<(), ErrorCode> {
        let shard = self.shards.get_mut(&partition).ok_or(ErrorCode::NotCoordinator)?;
        if !shard.state.is_empty_consumer_group(group) {
            return Ok(());
        }
        let mut out = Out::default();
        shard.state.end_empty_consumer_group(group, &Known(replicas), context(io, &self.shared.timings), &mut out);
        self.perform(partition, steps(out, io.now.as_millis(), io.cfg.bugs), replicas, io);
        match self.shards.get(&partition) {
            Some(shard) if !shard.state.is_empty_consumer_group(group) => Ok(()),
            _ => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    fn describe(&self, request: DescribeGroupsRequest, version: i16, replicas: &Replicas) -> DescribeGroupsResponse {
        let mut repeats = Repeats::default();
        let groups = request.groups.iter().filter(|id| repeats.admits(*id)).map(|id| {
            let mut described = match self.serving(id, replicas) {
                Ok(partition) => self.shards[&partition].state.describe(id, version),
                Err(error) => {
                    DescribedGroup { group_id: id.clone(), error_code: error.code(), ..DescribedGroup::default() }
                }
            };
            if request.include_authorized_operations && described.error_code == 0 {
                described.authorized_operations = OPERATIONS;
            }
            described
        });
        DescribeGroupsResponse { groups: groups.collect(), ..Default::default() }
    }

    fn describe_consumer_groups<D: Disk, F: Fx>(
        &self,
        request: &ConsumerGroupDescribeRequest,
        replicas: &Replicas,
        io: &Io<'_, D, F>,
    ) -> ConsumerGroupDescribeResponse {
        let mut repeats = Repeats::default();
        let groups = request.group_ids.iter().filter(|id| repeats.admits(*id)).map(|id| {
            let refuse = |error: ErrorCode| ConsumerGroupDescribeResponseGroup {
                group_id: id.clone(),
                error_code: error.code(),
                ..ConsumerGroupDescribeResponseGroup::default()
            };
            if !io.cfg.groups.consumer.enabled {
                return refuse(ErrorCode::UnsupportedVersion);
            }
            if id.is_empty() {
                return refuse(ErrorCode::InvalidGroupId);
            }
            let mut described = match self.serving(id, replicas) {
                Ok(partition) => self.shards[&partition].state.describe_consumer_group(
                    id,
                    &Known(replicas),
                    context(io, &self.shared.timings),
                ),
                Err(error) => refuse(error),
            };
            if request.include_authorized_operations && described.error_code == 0 {
                described.authorized_operations = OPERATIONS;
            }
            described
        });
        ConsumerGroupDescribeResponse { groups: groups.collect(), ..Default::default() }
    }

    fn list(&self, request: &ListGroupsRequest) -> ListGroupsResponse {
        if self.shards.values().any(|shard| shard.ready() == Err(ErrorCode::CoordinatorLoadInProgress)) {
            let error_code = ErrorCode::CoordinatorLoadInProgress.code();
            return ListGroupsResponse { error_code, ..Default::default() };
        }
        let types = &request.types_filter;
        let wanted = |group: &ListedGroup| {
            types.is_empty() || types.iter().any(|kind| kind.eq_ignore_ascii_case(&group.group_type))
        };
        let shards = self.shards.values().filter(|shard| shard.ready().is_ok());
        let groups = shards.flat_map(|shard| shard.state.list(&request.states_filter)).filter(wanted);
        ListGroupsResponse { groups: groups.collect(), ..Default::default() }
    }

    fn delete(
        &mut self,
        conn: ConnId,
        version: i16,
        request: DeleteGroupsRequest,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Answer {
        let mut names = request.groups_names;
        names.sort();
        names.dedup();
        let results = names.iter().map(|group| DeletableGroupResult { group_id: group.clone(), error_code: 0 });
        let parts = Parts::Delete(results.collect());
        self.shared.gathers.insert(conn, Gather { version, missing: names.len(), parts });
        for (part, group) in names.iter().enumerate() {
            let ticket = Ticket { conn, part: part as u32 };
            match self.serving(group, replicas) {
                Err(error) => Groups::deliver(&mut self.shared, ticket, Reply::Delete(error), replicas, io),
                Ok(partition) => {
                    let mut out = Out::default();
                    if let Some(shard) = self.shards.get_mut(&partition) {
                        shard.state.delete(ticket, group, &mut out);
                    }
                    self.perform(partition, steps(out, io.now.as_millis(), io.cfg.bugs), replicas, io);
                }
            }
        }
        self.finish_gather(conn, replicas, io);
        Answer::Later
    }

    fn fetch(
        &mut self,
        conn: ConnId,
        version: i16,
        request: OffsetFetchRequest,
        replicas: &mut Replicas,
        io: &mut DynIo<'_>,
    ) -> Answer {
        let require_stable = request.require_stable;
        let mut groups = match version {
            GROUPS_SINCE.. => request.groups,
            _ => vec![one_group(request)],
        };
        let mut repeats = Repeats::default();
        groups.retain(|group| repeats.admits(group.group_id.clone()));
        let refused = groups.iter_mut().map(|group| (unknown_topics(group, version, replicas), Default::default()));
        let parts = Parts::Fetch(refused.collect());
        groups.iter_mut().for_each(limit_repeats);
        self.shared.gathers.insert(conn, Gather { version, missing: groups.len(), parts });
        for (part, group) in groups.iter().enumerate() {
            let ticket = Ticket { conn, part: part as u32 };
            match self.serving(&group.group_id, replicas) {
                Err(error) => Groups::deliver(
                    &mut self.shared,
                    ticket,
                    Reply::Fetch(fetch_refused(group, version, error)),
                    replicas,
                    io,
                ),
                Ok(partition) => {
                    let mut out = Out::default();
                    if let Some(shard) = self.shards.get_mut(&partition) {
                        shard.state.fetch(ticket, group, require_stable, &Known(replicas), &mut out);
                        if !require_stable && !out.writes.is_empty() {
                            shard.fetch_during_write(group, &mut out, io);
                        }
                    }
                    self.perform(partition, steps(out, io.now.as_millis(), io.cfg.bugs), replicas, io);
                }
            }
        }
        self.finish_gather(conn, replicas, io);
        Answer::Later
    }
}

fn group_of(body: &RequestBody) -> Option<&Str> {
    Some(match body {
        RequestBody::ConsumerGroupHeartbeat(request) => &request.group_id,
        RequestBody::JoinGroup(request) => &request.group_id,
        RequestBody::SyncGroup(request) => &request.group_id,
        RequestBody::Heartbeat(request) => &request.group_id,
        RequestBody::LeaveGroup(request) => &request.group_id,
        RequestBody::OffsetCommit(request) => &request.group_id,
        RequestBody::OffsetDelete(request) => &request.group_id,
        RequestBody::TxnOffsetCommit(request) => &request.group_id,
        _ => return None,
    })
}

/// The error of a request that no coordinator would accept. Kafka checks this before it looks for the group.
fn invalid(body: &RequestBody, cfg: &BrokerConfig) -> Option<ErrorCode> {
    let sessions = cfg.groups.min_session_timeout_ms..=cfg.groups.max_session_timeout_ms;
    match body {
        // For a client of old versions, offsets may belong to the group without a name.
        RequestBody::OffsetCommit(_) | RequestBody::ConsumerGroupHeartbeat(_) => None,
        body if group_of(body).is_some_and(|group| group.is_empty()) => Some(ErrorCode::InvalidGroupId),
        RequestBody::JoinGroup(request) if !sessions.contains(&request.session_timeout_ms) => {
            Some(ErrorCode::InvalidSessionTimeout)
        }
        _ => None,
    }
}

/// The error for each partition that does not exist. Topics that are given by an unknown id have no name.
fn missing(replicas: &Replicas, by_id: bool) -> impl Fn(&Str, i32) -> Option<ErrorCode> {
    move |topic, partition| match () {
        () if by_id && topic.is_empty() => Some(ErrorCode::UnknownTopicId),
        () if (0..replicas.partition_count(topic)).contains(&partition) => None,
        () => Some(ErrorCode::UnknownTopicOrPartition),
    }
}

/// The answer of a broker that does not coordinate the group. Every broker knows which partitions do not exist.
pub fn refused(body: RequestBody, version: i16, error: ErrorCode, replicas: &Replicas) -> Option<ResponseBody> {
    let error_code = error.code();
    Some(match body {
        RequestBody::JoinGroup(request) => {
            JoinGroupResponse { error_code, member_id: request.member_id, ..Default::default() }.into()
        }
        RequestBody::ConsumerGroupHeartbeat(_) => {
            refuse_heartbeat(error, Some(Str::from_static(error.sentence()))).into()
        }
        RequestBody::SyncGroup(_) => SyncGroupResponse { error_code, ..Default::default() }.into(),
        // Clients may not expect this error. The member's session begins anew once the group is loaded.
        RequestBody::Heartbeat(_) if error == ErrorCode::CoordinatorLoadInProgress => {
            HeartbeatResponse::default().into()
        }
        RequestBody::Heartbeat(_) => HeartbeatResponse { error_code, ..Default::default() }.into(),
        RequestBody::LeaveGroup(_) => LeaveGroupResponse { error_code, ..Default::default() }.into(),
        RequestBody::TxnOffsetCommit(request) => {
            // Versions below 2 do not know that a coordinator may be loading.
            let error = match error {
                ErrorCode::CoordinatorLoadInProgress if version < 2 => ErrorCode::CoordinatorNotAvailable,
                error => error,
            };
            tribunal_groups::refuse_all(&request, missing(replicas, false), error).into()
        }
        RequestBody::OffsetDelete(_) => OffsetDeleteResponse { error_code, ..Default::default() }.into(),
        RequestBody::OffsetCommit(mut request) => {
            name_topics(&mut request, version, replicas);
            let missing = missing(replicas, version >= COMMIT_TOPIC_IDS_SINCE);
            tribunal_groups::refuse_commit(&request, missing, error).into()
        }
        _ => return None,
    })
}

/// Adds the names of topics that are given by id, and the ids of those that are given by name. Unknown topics get none.
fn name_topics(request: &mut OffsetCommitRequest, version: i16, replicas: &Replicas) {
    for topic in &mut request.topics {
        match version {
            COMMIT_TOPIC_IDS_SINCE.. => topic.name = replicas.topic_name(topic.topic_id).cloned().unwrap_or_default(),
            _ => topic.topic_id = replicas.topic_id(&topic.name).unwrap_or_default(),
        }
    }
}

/// A request of a version below 8, as a request about one group.
fn one_group(request: OffsetFetchRequest) -> OffsetFetchRequestGroup {
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..Default::default()
        });
        topics.collect()
    });
    OffsetFetchRequestGroup { group_id: request.group_id, topics, ..Default::default() }
}

/// Adds the names of a request's topics, which are given by id, and removes unknown topics. Returns the answer for
/// those.
fn unknown_topics(
    group: &mut OffsetFetchRequestGroup,
    version: i16,
    replicas: &Replicas,
) -> Vec<OffsetFetchResponseTopics> {
    let mut unknown = Vec::new();
    let Some(topics) = group.topics.as_mut().filter(|_| version >= TOPIC_IDS_SINCE) else { return unknown };
    topics.retain_mut(|topic| match replicas.topic_name(topic.topic_id) {
        Some(name) => {
            topic.name = name.clone();
            true
        }
        None => {
            unknown.push(refused_topic(topic, ErrorCode::UnknownTopicId));
            false
        }
    });
    unknown
}

fn limit_repeats(group: &mut OffsetFetchRequestGroup) {
    let mut repeats = Repeats::default();
    for OffsetFetchRequestTopics { name, partition_indexes, .. } in group.topics.iter_mut().flatten() {
        partition_indexes.retain(|index| repeats.admits((*index, name.clone())));
    }
}

fn refused_topic(topic: &OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = topic.partition_indexes.iter().map(|&partition_index| OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        metadata: Some(Str::new()),
        error_code: error.code(),
        ..Default::default()
    });
    OffsetFetchResponseTopics { name: topic.name.clone(), topic_id: topic.topic_id, partitions: partitions.collect() }
}

/// The part of the answer for a group that this broker does not coordinate. Version 1 has only an error for each
/// partition.
fn fetch_refused(group: &OffsetFetchRequestGroup, version: i16, error: ErrorCode) -> OffsetFetchResponseGroup {
    let topics = match version {
        ..2 => group.topics.iter().flatten().map(|topic| refused_topic(topic, error)).collect(),
        _ => Vec::new(),
    };
    OffsetFetchResponseGroup { group_id: group.group_id.clone(), topics, error_code: error.code() }
}
