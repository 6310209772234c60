//! The votes of the quorum and the generations of classic groups, as their requests and responses show them.

use tribunal_client::group::decode_assignment;
use tribunal_common::{GroupMember, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_model::Groups;
use tribunal_model::Property::*;
use tribunal_protocol::messages::{OffsetCommitRequest, SyncGroupRequest, VoteRequest, VoteResponse};
use tribunal_protocol::{RequestBody, ResponseBody, Str};

use super::{ExternalChecks, Input};

const VOTES: Input = Input("vote", &[QuorumVoteSafety]);
const QUORUM_LEADERS: Input = Input("named quorum leader", &[QuorumElectionSafety, QuorumSingleLeader]);
const GENERATIONS: Input = Input("assignment of a classic group", &[OneOwnerPerGeneration]);
const COMMITS: Input = Input("commit of a classic group", &[LateCommitsRefused]);

pub(super) struct Frames {
    groups: Groups,
    /// The classic groups whose assignments are those of consumers.
    of_consumers: SortedSet<Str>,
    /// Counts requests and generations. It stands for the order in the coordinator's log, which has a generation before the
    /// response to its SyncGroup, and a commit after its request.
    position: i64,
    /// The end of the longest throttle that a response has asked for.
    throttled_until: Time,
}

impl Default for Frames {
    fn default() -> Frames {
        Frames { groups: Groups::of_strangers(), of_consumers: SortedSet::new(), position: 0, throttled_until: Time(0) }
    }
}

impl ExternalChecks {
    /// The number of a request that is about to reach its broker, for [`ExternalChecks::see_exchange`].
    pub fn number_request(&mut self) -> i64 {
        self.frames.position += 1;
        self.frames.position
    }

    /// A broker has responded to the request with this number.
    pub fn see_exchange(&mut self, broker: NodeId, number: i64, request: &RequestBody, response: &ResponseBody) {
        self.traffic.see(broker, request, response);
        let throttle = Span::from_millis(response.throttle_time_ms().try_into().unwrap_or(0));
        self.frames.throttled_until = self.frames.throttled_until.max(self.now + throttle);
        let is_ok = || {
            let mut is_ok = true;
            response.for_each_error(&mut |_| is_ok = false);
            is_ok
        };
        match (request, response) {
            (RequestBody::Vote(request), ResponseBody::Vote(response)) if is_ok() => {
                self.see_vote(broker, request, response)
            }
            (RequestBody::BeginQuorumEpoch(request), ResponseBody::BeginQuorumEpoch(response)) => {
                for one in request.topics.iter().flat_map(|topic| &topic.partitions) {
                    self.see_quorum_leader(NodeId(one.leader_id as u32), one.leader_epoch, one.leader_id);
                }
                for one in response.topics.iter().flat_map(|topic| &topic.partitions).filter(|_| is_ok()) {
                    self.see_quorum_leader(broker, one.leader_epoch, one.leader_id);
                }
            }
            (RequestBody::JoinGroup(join), _) if is_ok() && join.protocol_type == *"consumer" => {
                self.frames.of_consumers.insert(join.group_id.clone());
            }
            // Only the group's leader sends assignments.
            (RequestBody::SyncGroup(sync), _) if is_ok() && !sync.assignments.is_empty() => self.see_sync(broker, sync),
            (RequestBody::OffsetCommit(commit), _) if is_ok() => self.see_commit(broker, number, commit),
            (RequestBody::DeleteRecords(request), _) if is_ok() => {
                for asked in &request.topics {
                    let Some(topic) = self.names.id_of(&asked.name) else { continue };
                    let ids =
                        asked.partitions.iter().map(|one| TopicIdPartition { topic, partition: one.partition_index });
                    self.results.deletions.extend(ids.map(|id| (self.now, id)));
                }
            }
            _ => {}
        }
    }

    /// Whether a client still waits because of a quota.
    pub(crate) fn is_throttling(&self) -> bool {
        self.now < self.frames.throttled_until
    }

    pub(super) fn see_quorum_leader(&mut self, node: NodeId, epoch: i32, leader: i32) {
        // These need no more than a quorum and a proxy, and a run may have no vote and no group.
        [VOTES, GENERATIONS, COMMITS].iter().for_each(|input| self.results.count(input, 0));
        if self.is_controller(leader) {
            self.results.note(&QUORUM_LEADERS, self.sampled.quorum_leader((self.now, node), epoch, leader));
        }
    }

    fn see_vote(&mut self, voter: NodeId, request: &VoteRequest, response: &VoteResponse) {
        let asked = request.topics.iter().flat_map(|topic| &topic.partitions);
        for (asked, said) in asked.zip(response.topics.iter().flat_map(|topic| &topic.partitions)) {
            self.see_quorum_leader(voter, said.leader_epoch, said.leader_id);
            if asked.pre_vote || !self.is_controller(asked.replica_id) {
                continue;
            }
            for node in [NodeId(asked.replica_id as u32)].into_iter().chain(said.vote_granted.then_some(voter)) {
                self.results.note(&VOTES, self.sampled.vote((self.now, node), asked.replica_epoch, asked.replica_id));
            }
        }
    }

    fn see_sync(&mut self, broker: NodeId, sync: &SyncGroupRequest) {
        let members = sync.assignments.iter().map(|one| GroupMember {
            id: one.member_id.clone(),
            instance: None,
            owned: decode_assignment(&one.assignment).unwrap_or_default(),
        });
        if self.frames.of_consumers.contains(&sync.group_id) {
            let (group, generation, end) = (sync.group_id.clone(), sync.generation_id, self.number_request());
            let obs = Obs::GenerationStarted { group, generation, members: members.collect(), end };
            self.results.note(&GENERATIONS, self.frames.groups.observe(self.now, broker, &obs, None, &self.names));
            self.generations.push((broker, obs));
        }
    }

    fn see_commit(&mut self, broker: NodeId, number: i64, commit: &OffsetCommitRequest) {
        if !self.frames.of_consumers.contains(&commit.group_id) {
            return;
        }
        let first = commit.topics.iter().find_map(|topic| Some((topic, topic.partitions.first()?)));
        let Some((topic, one)) = first else { return };
        let by_id = self.names.of_topic(TopicIdPartition { topic: topic.topic_id, partition: one.partition_index });
        let obs = Obs::OffsetCommitted {
            group: commit.group_id.clone(),
            topic: by_id.map_or_else(|| topic.name.clone(), Str::from),
            partition: one.partition_index,
            offset: one.committed_offset,
            generation: commit.generation_id_or_member_epoch,
            member: commit.member_id.clone(),
            end: number,
        };
        self.results.note(&COMMITS, self.frames.groups.observe(self.now, broker, &obs, None, &self.names));
    }
}
