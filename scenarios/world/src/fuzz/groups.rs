//! Members of both group protocols, and tools that commit, fetch and delete offsets from outside.

use tribunal_protocol::messages::{
    consumer_group_heartbeat_request::*, delete_groups_request::*, heartbeat_request::*, join_group_request::*,
    leave_group_request::*, offset_commit_request::*, offset_delete_request::*, offset_fetch_request::*,
    sync_group_request::*,
};
use tribunal_protocol::{Bytes, ErrorCode as E, RequestBody, ResponseBody, Str};

use super::{Actor, Call, Known, TOPICS, To};

#[derive(Clone, Copy, Default, PartialEq)]
enum Stage {
    #[default]
    Joining,
    Syncing,
    Stable,
}

#[derive(Default)]
pub(super) struct Member {
    group: Str,
    /// `c` for the classic protocol, `n` for the new one, `o` for an outsider.
    kind: char,
    id: Str,
    instance: Option<Str>,
    generation: i32,
    stage: Stage,
    topics: Vec<Str>,
    assignors: Vec<Str>,
    /// The session timeout and the rebalance timeout.
    timeouts: (i32, i32),
    /// The members to assign to, as a leader.
    followers: Vec<Str>,
    owned: Vec<ConsumerGroupHeartbeatRequestTopicPartitions>,
    assigned: Vec<ConsumerGroupHeartbeatRequestTopicPartitions>,
    /// Until then it sends heartbeats, but does not do what they tell it.
    stubborn_until_ms: i64,
}

/// A subscription or an assignment in version 0. An assignment has one partition of each topic.
fn encoded(topics: &[Str], partition: Option<i32>) -> Bytes {
    let mut bytes = [&[0, 0][..], &(topics.len() as i32).to_be_bytes()].concat();
    for topic in topics {
        bytes.extend((topic.len() as i16).to_be_bytes().iter().chain(topic.as_bytes()));
        bytes.extend(partition.into_iter().flat_map(|partition| [1, partition]).flat_map(i32::to_be_bytes));
    }
    bytes.into_iter().chain([0xff; 4]).collect()
}

impl Member {
    pub(super) fn new(known: &mut Known, group: Str, kind: char) -> Member {
        let instance = known.percent(35).then(|| known.pick(&["one", "two", "three"]).into()).filter(|_| kind != 'o');
        let mut member = Member { group, kind, instance, generation: -1, ..Member::default() };
        member.configure(known);
        member
    }

    fn configure(&mut self, known: &mut Known) {
        self.topics = known
            .pick(&[&TOPICS[..1], &TOPICS[..2], &TOPICS[1..], &TOPICS[..]])
            .iter()
            .copied()
            .map(Str::from)
            .collect();
        self.assignors = known
            .pick(&["range", "range", "range sticky", "sticky range", "sticky"])
            .split(' ')
            .map(Str::from)
            .collect();
        self.timeouts = (known.pick(&[400, 700, 2_000]), known.pick(&[200, 600]));
    }

    fn restart(&mut self) {
        (self.id, self.stage, self.owned, self.assigned) = Default::default();
    }

    fn classic(&mut self, known: &mut Known) -> (i16, RequestBody) {
        let (group_id, member_id, group_instance_id, generation_id) =
            (self.group.clone(), self.id.clone(), self.instance.clone(), self.generation + i32::from(known.off()));
        if known.errs() && known.percent(30) {
            let member_id = if known.percent(30) { Str::new() } else { member_id };
            return (
                5,
                LeaveGroupRequest {
                    group_id,
                    members: vec![MemberIdentity { member_id, group_instance_id, ..Default::default() }],
                    ..Default::default()
                }
                .into(),
            );
        }
        let stage = if known.now_ms < self.stubborn_until_ms { Stage::Stable } else { self.stage };
        match if known.errs() { known.pick(&[Stage::Joining, Stage::Syncing, Stage::Stable]) } else { stage } {
            Stage::Joining => {
                let protocols = self
                    .assignors
                    .iter()
                    .map(|name| JoinGroupRequestProtocol { name: name.clone(), metadata: encoded(&self.topics, None) })
                    .collect();
                let version = known.pick(&[9, 9, 5, if self.instance.is_some() { 7 } else { 3 }]);
                let session_timeout_ms = if known.errs() { known.pick(&[0, i32::MAX]) } else { self.timeouts.0 };
                let protocol_type = if known.errs() && known.percent(20) { "connect" } else { "consumer" }.into();
                (
                    version,
                    JoinGroupRequest {
                        group_id,
                        member_id,
                        group_instance_id,
                        session_timeout_ms,
                        rebalance_timeout_ms: self.timeouts.1,
                        protocol_type,
                        protocols,
                        ..Default::default()
                    }
                    .into(),
                )
            }
            Stage::Syncing => {
                let first = known.pick(&[0, 1]);
                let assignments = self
                    .followers
                    .iter()
                    .zip([first, 1 - first])
                    .map(|(id, partition)| SyncGroupRequestAssignment {
                        member_id: id.clone(),
                        assignment: encoded(&[TOPICS[0].into()], Some(partition)),
                    })
                    .collect();
                let is_named = known.errs();
                let (protocol_type, protocol_name) =
                    (is_named.then(|| "consumer".into()), is_named.then(|| "sticky".into()));
                (
                    4 + i16::from(is_named),
                    SyncGroupRequest {
                        group_id,
                        member_id,
                        group_instance_id,
                        generation_id,
                        assignments,
                        protocol_type,
                        protocol_name,
                    }
                    .into(),
                )
            }
            Stage::Stable => (4, HeartbeatRequest { group_id, member_id, group_instance_id, generation_id }.into()),
        }
    }

    fn heartbeat(&mut self, known: &mut Known) -> (i16, RequestBody) {
        if self.id.is_empty() {
            self.id = format!("member-{}", known.next()).into();
        }
        if known.now_ms >= self.stubborn_until_ms && known.percent(60) {
            self.owned.clone_from(&self.assigned);
        }
        let joins = self.stage == Stage::Joining;
        let member_epoch = if joins {
            0
        } else if known.errs() && known.percent(40) {
            known.pick(&[-1, -2])
        } else {
            self.generation + i32::from(known.off())
        };
        let is_full = joins || known.percent(25);
        let request = ConsumerGroupHeartbeatRequest {
            group_id: self.group.clone(),
            member_id: self.id.clone(),
            member_epoch,
            instance_id: self.instance.clone(),
            rack_id: None,
            rebalance_timeout_ms: if is_full { self.timeouts.1 } else { -1 },
            subscribed_topic_names: is_full.then(|| self.topics.clone()),
            subscribed_topic_regex: known.errs().then(|| known.pick(&["", "tribunal-fuzz-[ac]"]).into()),
            server_assignor: known.errs().then(|| known.pick(&["range", "uniform", "none"]).into()),
            topic_partitions: (is_full || known.percent(60)).then(|| self.owned.clone()),
        };
        (1, request.into())
    }

    fn offsets(&mut self, known: &mut Known) -> (i16, RequestBody) {
        let (group_id, generation) = (self.group.clone(), self.generation + i32::from(known.off()));
        let (name, partition_index) =
            if known.percent(10) { (TOPICS[2].into(), known.pick(&[0, 3])) } else { known.partition() };
        match known.below(20) {
            0 if self.kind == 'o' => (2, DeleteGroupsRequest { groups_names: vec![group_id] }.into()),
            1 => (
                0,
                OffsetDeleteRequest {
                    group_id,
                    topics: vec![OffsetDeleteRequestTopic {
                        name,
                        partitions: vec![OffsetDeleteRequestPartition { partition_index }],
                    }],
                }
                .into(),
            ),
            2..10 => {
                let (version, retention_time_ms) =
                    if self.instance.is_none() && known.errs() { (4, 300) } else { (known.pick(&[9, 9, 9, 8]), -1) };

                let committed_metadata =
                    Some("m".repeat(if known.errs() { known.pick(&[4_096, 4_097]) } else { known.below(3) }).into());
                let partitions = vec![OffsetCommitRequestPartition {
                    partition_index,
                    committed_offset: known.next() * 7 % 10_007,
                    committed_leader_epoch: if version < 6 { -1 } else { known.pick(&[-1, 0, 3]) },
                    committed_metadata,
                }];
                let topics = vec![OffsetCommitRequestTopic { name, partitions, ..Default::default() }];
                (
                    version,
                    OffsetCommitRequest {
                        group_id,
                        generation_id_or_member_epoch: generation,
                        member_id: self.id.clone(),
                        group_instance_id: self.instance.clone(),
                        retention_time_ms,
                        topics,
                    }
                    .into(),
                )
            }
            _ => {
                let topics = known.percent(70).then(|| {
                    vec![OffsetFetchRequestTopics { name, partition_indexes: vec![0, 1], ..Default::default() }]
                });
                let (member_id, member_epoch) =
                    if self.kind == 'n' { (Some(self.id.clone()), generation) } else { (None, -1) };
                (
                    9,
                    OffsetFetchRequest {
                        groups: vec![OffsetFetchRequestGroup { group_id, member_id, member_epoch, topics }],
                        require_stable: known.percent(60),
                        ..Default::default()
                    }
                    .into(),
                )
            }
        }
    }
}

impl Actor for Member {
    fn ask(&mut self, known: &mut Known) -> Call {
        match known.errs().then(|| known.below(4)) {
            Some(0) => self.restart(),
            Some(1) => self.stubborn_until_ms = known.now_ms + known.pick(&[100, 1_500]),
            Some(_) => self.configure(known),
            None => {}
        }
        let (version, body) = match self.kind {
            'c' if known.percent(75) => self.classic(known),
            'n' if known.percent(75) => self.heartbeat(known),
            _ => self.offsets(known),
        };
        (To::Group(self.group.clone()), version, body)
    }

    fn hear(&mut self, known: &mut Known, response: &ResponseBody) {
        let error = match response {
            ResponseBody::JoinGroup(response) => {
                if matches!(E::from_code(response.error_code), E::None | E::MemberIdRequired) {
                    self.id = response.member_id.clone();
                }
                if response.error_code == 0 {
                    (self.generation, self.stage) = (response.generation_id, Stage::Syncing);
                    self.followers = response.members.iter().map(|one| one.member_id.clone()).collect();
                }
                response.error_code
            }
            ResponseBody::SyncGroup(response) => {
                self.stage = Stage::Stable;
                response.error_code
            }
            ResponseBody::Heartbeat(response) => response.error_code,
            // It acts as if the response were lost.
            ResponseBody::ConsumerGroupHeartbeat(_) if known.errs() => return,
            ResponseBody::ConsumerGroupHeartbeat(response) if response.error_code == 0 => {
                (self.generation, self.stage) = (response.member_epoch, Stage::Stable);
                if let Some(all) = &response.assignment {
                    self.assigned = all
                        .topic_partitions
                        .iter()
                        .map(|one| ConsumerGroupHeartbeatRequestTopicPartitions {
                            topic_id: one.topic_id,
                            partitions: one.partitions.clone(),
                        })
                        .collect();
                }
                if response.member_epoch < 0 {
                    self.restart();
                }
                0
            }
            ResponseBody::ConsumerGroupHeartbeat(response) => response.error_code,
            _ => return,
        };
        match E::from_code(error) {
            E::None => known.member = (self.group.clone(), self.id.clone(), self.generation),
            E::RebalanceInProgress | E::IllegalGeneration => self.stage = Stage::Joining,
            E::UnknownMemberId | E::GroupIdNotFound => self.restart(),
            E::FencedInstanceId | E::FencedMemberEpoch if known.percent(20) => self.restart(),
            E::InconsistentGroupProtocol => self.configure(known),
            _ => {}
        }
    }
}
