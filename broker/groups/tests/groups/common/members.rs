//! Clients of both protocols in groups of the consumer protocol.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_groups::{Alarm, ConsumerGroup, Groups, Reply};
use tribunal_protocol::messages::consumer_group_heartbeat_request::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatRequestTopicPartitions,
};
use tribunal_protocol::messages::consumer_group_heartbeat_response::ConsumerGroupHeartbeatResponse;
use tribunal_protocol::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use tribunal_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use tribunal_protocol::messages::{HeartbeatRequest, SyncGroupRequest};
use tribunal_protocol::{Bytes, ErrorCode, GroupRecord, Str, Uuid};

use super::{GROUP, Run, ticket};

pub type Owned = BTreeSet<(Uuid, i32)>;

/// A client of the consumer protocol.
#[derive(Clone, Debug, Default)]
pub struct Consumer {
    pub number: u32,
    pub id: Str,
    pub epoch: i32,
    pub instance: Option<Str>,
    pub owned: Owned,
}

impl Consumer {
    pub fn new(number: u32) -> Consumer {
        Consumer { number, id: Str::from(format!("c{number}")), ..Consumer::default() }
    }

    pub fn request(&self, topics: &[&str], pattern: Option<&str>) -> ConsumerGroupHeartbeatRequest {
        let mut owned: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
        self.owned.iter().for_each(|(topic, partition)| owned.entry(*topic).or_default().push(*partition));
        let owned = owned
            .into_iter()
            .map(|(topic_id, partitions)| ConsumerGroupHeartbeatRequestTopicPartitions { topic_id, partitions });
        ConsumerGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            instance_id: self.instance.clone(),
            rebalance_timeout_ms: 60_000,
            subscribed_topic_names: Some(topics.iter().copied().map(Str::from).collect()),
            subscribed_topic_regex: Some(Str::from(pattern.unwrap_or_default())),
            topic_partitions: Some(owned.collect()),
            ..Default::default()
        }
    }

    /// Takes over an answer: it revokes and takes partitions at once.
    pub fn hear(&mut self, response: &ConsumerGroupHeartbeatResponse) {
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {
                self.epoch = response.member_epoch;
                if let Some(assignment) = &response.assignment {
                    let topics = assignment.topic_partitions.iter();
                    let all = topics.flat_map(|topic| topic.partitions.iter().map(|at| (topic.topic_id, *at)));
                    self.owned = all.collect();
                }
            }
            ErrorCode::FencedMemberEpoch | ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound => {
                (self.epoch, self.owned) = (0, Owned::new());
            }
            _ => {}
        }
    }
}

pub trait Requests {
    fn send(&mut self, client: u32, request: ConsumerGroupHeartbeatRequest) -> Option<ConsumerGroupHeartbeatResponse>;
    fn beat(&mut self, consumer: &mut Consumer, topics: &[&str]) -> ErrorCode;
    fn consumers(&self) -> &ConsumerGroup;
    fn again(&self, compacted: bool) -> Groups;
}

impl Requests for Run {
    fn send(&mut self, client: u32, request: ConsumerGroupHeartbeatRequest) -> Option<ConsumerGroupHeartbeatResponse> {
        let cluster = self.cluster.clone();
        self.step(|groups, cx, out| groups.consumer_heartbeat(ticket(client), 1, &request, &cluster, cx, out));
        match self.answer(client)? {
            Reply::ConsumerHeartbeat(response) => Some(response),
            other => panic!("{other:?}"),
        }
    }

    fn beat(&mut self, consumer: &mut Consumer, topics: &[&str]) -> ErrorCode {
        let response = self.send(consumer.number, consumer.request(topics, None)).expect("it is answered");
        consumer.hear(&response);
        ErrorCode::from_code(response.error_code)
    }

    fn consumers(&self) -> &ConsumerGroup {
        self.groups.consumer_group(&GROUP.into()).expect("it uses the consumer protocol")
    }

    /// The groups that another coordinator reads from the log. Compaction leaves the last record of each key.
    fn again(&self, compacted: bool) -> Groups {
        let encoded: Vec<_> = self.log.iter().map(|record| record.encode().expect("well formed")).collect();
        let mut groups = Groups::new(Str::from(format!("{}", self.epoch)));
        for (at, (key, value)) in encoded.iter().enumerate() {
            if !compacted || encoded[at + 1..].iter().all(|(later, _)| later != key) {
                groups.replay(GroupRecord::decode(key.clone(), value.clone()).expect("read").expect("known"));
            }
        }
        groups
    }
}

pub fn run(topics: &[(&str, i32)]) -> Run {
    let mut run = Run::new();
    topics.iter().for_each(|(name, partitions)| run.cluster.set(name, *partitions));
    run
}

/// The bytes of a subscription in version 1.
pub fn subscription(topics: &[&str], owned: &[(Str, i32)]) -> Bytes {
    let mut bytes = vec![0, 1];
    bytes.extend((topics.len() as i32).to_be_bytes());
    for topic in topics {
        bytes.extend((topic.len() as i16).to_be_bytes());
        bytes.extend(topic.as_bytes());
    }
    bytes.extend((-1i32).to_be_bytes());
    bytes.extend(assignment(owned));
    bytes.into()
}

pub fn assignment(owned: &[(Str, i32)]) -> Vec<u8> {
    let mut bytes = (owned.len() as i32).to_be_bytes().to_vec();
    for (topic, partition) in owned {
        bytes.extend((topic.len() as i16).to_be_bytes());
        bytes.extend(topic.as_bytes());
        bytes.extend(1i32.to_be_bytes());
        bytes.extend(partition.to_be_bytes());
    }
    bytes
}

/// A client of the classic protocol with a cooperative assignor. Alone it leads and takes everything.
#[derive(Clone, Debug, Default)]
pub struct Old {
    pub number: u32,
    pub instance: Option<Str>,
    pub id: Str,
    pub generation: i32,
    pub owned: Vec<(Str, i32)>,
    pub joins: bool,
    pub syncs: bool,
    pub waits: bool,
    pub members: Vec<Str>,
}

impl Old {
    pub fn new(number: u32) -> Old {
        Old { number, joins: true, generation: -1, ..Old::default() }
    }

    /// Takes the next step.
    pub fn go_on(&mut self, run: &mut Run, topics: &[&str]) {
        let cluster = run.cluster.clone();
        let answered = run.answer(self.number);
        if self.waits && answered.is_none() {
            return;
        }
        self.waits = false;
        if let Some(reply) = answered {
            return self.hear(reply);
        }
        let (to, shared) = (ticket(self.number), run.groups.is_shared(&GROUP.into()));
        if self.joins {
            let metadata = subscription(topics, &self.owned);
            let request = JoinGroupRequest {
                group_id: GROUP.into(),
                session_timeout_ms: 10_000,
                rebalance_timeout_ms: 60_000,
                member_id: self.id.clone(),
                group_instance_id: self.instance.clone(),
                protocol_type: "consumer".into(),
                protocols: vec![JoinGroupRequestProtocol { name: "mine".into(), metadata }],
                ..Default::default()
            };
            run.step(|groups, cx, out| match shared {
                true => groups.join_shared(to, 9, &request, &cluster, cx, out),
                false => {
                    groups.end_empty_consumer_group(&GROUP.into(), &cluster, cx, out);
                    groups.join(to, 9, request, cx, out);
                }
            });
        } else if self.syncs {
            let all = cluster.topics.iter().filter(|(name, _)| topics.contains(&&***name));
            let all = all.flat_map(|(name, (_, count))| (0..*count).map(|at| (name.clone(), at)));
            let all: Vec<(Str, i32)> = all.collect();
            let part = |at: usize| {
                let mine: Vec<_> = all.iter().skip(at).step_by(self.members.len()).cloned().collect();
                Bytes::from([vec![0, 1], assignment(&mine), (-1i32).to_be_bytes().to_vec()].concat())
            };
            let assignments = self.members.iter().enumerate();
            let request = SyncGroupRequest {
                group_id: GROUP.into(),
                generation_id: self.generation,
                member_id: self.id.clone(),
                assignments: assignments
                    .map(|(at, id)| SyncGroupRequestAssignment { member_id: id.clone(), assignment: part(at) })
                    .collect(),
                ..Default::default()
            };
            run.step(|groups, _, out| match shared {
                true => groups.sync_shared(to, &request, &cluster, out),
                false => groups.sync(to, request, out),
            });
        } else {
            let request = HeartbeatRequest {
                group_id: GROUP.into(),
                generation_id: self.generation,
                member_id: self.id.clone(),
                ..Default::default()
            };
            run.step(|groups, _, out| match shared {
                true => groups.heartbeat_shared(to, &request, out),
                false => groups.heartbeat(to, &request, out),
            });
        }
        match run.answer(self.number) {
            Some(reply) => self.hear(reply),
            None => self.waits = true,
        }
    }

    pub fn hear(&mut self, reply: Reply) {
        let error = match reply {
            Reply::Join(response) => {
                if response.error_code == 0 || response.error_code == ErrorCode::MemberIdRequired.code() {
                    self.id = response.member_id.clone();
                }
                if response.error_code == 0 {
                    (self.joins, self.syncs, self.generation) = (false, true, response.generation_id);
                    self.members = response.members.into_iter().map(|member| member.member_id).collect();
                }
                response.error_code
            }
            Reply::Sync(response) => {
                (self.syncs, self.joins) = (false, response.error_code != 0);
                if response.error_code == 0 {
                    let now = read(&response.assignment);
                    // A cooperative member that revokes joins again.
                    self.joins = self.owned.iter().any(|partition| !now.contains(partition));
                    self.owned = now;
                }
                response.error_code
            }
            Reply::Heartbeat(response) => {
                self.joins = response.error_code != 0;
                response.error_code
            }
            other => panic!("{other:?}"),
        };
        if [ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration].contains(&ErrorCode::from_code(error)) {
            let id = std::mem::take(&mut self.id);
            *self = Old::new(self.number);
            if error == ErrorCode::IllegalGeneration.code() {
                self.id = id;
            }
        }
    }
}

pub fn read(assignment: &[u8]) -> Vec<(Str, i32)> {
    let int = |at: usize| i32::from_be_bytes(assignment[at..at + 4].try_into().unwrap());
    let (mut all, mut at) = (Vec::new(), 6);
    if assignment.is_empty() {
        return all;
    }
    for _ in 0..int(2) {
        let length = usize::from(u16::from_be_bytes(assignment[at..at + 2].try_into().unwrap()));
        let name = Str::from(std::str::from_utf8(&assignment[at + 2..at + 2 + length]).unwrap());
        at += 2 + length;
        let count = int(at) as usize;
        all.extend((0..count).map(|n| (name.clone(), int(at + 4 + 4 * n))));
        at += 4 + 4 * count;
    }
    all
}

/// Lets everybody act until nothing changes any more.
pub fn settle(run: &mut Run, old: &mut [Old], new: &mut [Consumer], topics: &[&str]) {
    for _ in 0..12 {
        for client in &mut *old {
            client.go_on(run, topics);
        }
        for client in &mut *new {
            // As in Kafka, the place of a member that has missed several answers, or has died, is kept for its session.
            let blocks = match run.beat(client, topics) {
                ErrorCode::FencedMemberEpoch => Some(client.id.clone()),
                ErrorCode::UnreleasedInstanceId => {
                    let mut members = run.consumers().members.iter();
                    members.find(|(_, member)| member.instance == client.instance).map(|(id, _)| id.clone())
                }
                _ => None,
            };
            if let Some(member) = blocks {
                run.ring(Alarm::Session { group: GROUP.into(), member });
            }
        }
        if let Some(alarm) = run.alarms.keys().find(|alarm| matches!(alarm, Alarm::Join { .. })).cloned()
            && old.iter().all(|client| client.waits)
        {
            run.ring(alarm);
        }
    }
}
