//! Committed offsets.

use tribunal_common::{Obs, SaferPath, Ticket, planted};
use tribunal_contract::SharedMap;
use tribunal_protocol::messages::offset_commit_key::OffsetCommitKey;
use tribunal_protocol::messages::offset_commit_request::OffsetCommitRequest;
use tribunal_protocol::messages::offset_commit_response::{
    OffsetCommitResponse, OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use tribunal_protocol::messages::offset_commit_value::OffsetCommitValue;
use tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use tribunal_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use tribunal_protocol::{ErrorCode, GroupRecord, Str, Uuid};

use crate::consumer::Topics;
use crate::group::{Group, State};
use crate::groups::{Context, Groups};
use crate::out::{Out, Reply, Then, Write};
use crate::rebalance::heard_of;

/// The first version of OffsetCommit that reports an unknown group as such.
const GROUP_ID_NOT_FOUND_SINCE: i16 = 9;

/// The first version of OffsetCommit for members of the consumer protocol.
const MEMBER_EPOCH_SINCE: i16 = 9;

/// The committed offsets of a group, by topic and partition.
pub type Offsets = SharedMap<Str, SharedMap<i32, Offset>>;

/// A committed offset.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Offset {
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the last record read. -1 if it is unknown.
    pub leader_epoch: i32,
    /// The metadata that the client stores with the offset.
    pub metadata: Str,
    /// The time of the commit, in milliseconds since the epoch.
    pub committed_ms: i64,
    /// The time of its expiry, in milliseconds since the epoch. -1 to follow the broker's setting.
    pub expires_ms: i64,
    /// The topic id. Zero if the client does not know it.
    pub topic_id: Uuid,
}

impl Offset {
    pub(crate) fn from_record(value: OffsetCommitValue) -> Offset {
        Offset {
            offset: value.offset,
            leader_epoch: value.leader_epoch,
            metadata: value.metadata.clone(),
            committed_ms: value.commit_timestamp,
            expires_ms: value.expire_timestamp,
            topic_id: value.topic_id,
        }
    }

    pub(crate) fn to_record(&self) -> OffsetCommitValue {
        OffsetCommitValue {
            offset: self.offset,
            leader_epoch: self.leader_epoch,
            metadata: self.metadata.clone(),
            commit_timestamp: self.committed_ms,
            expire_timestamp: self.expires_ms,
            topic_id: self.topic_id,
        }
    }
}

impl Groups {
    /// Serves OffsetCommit. Topics are given by name and id in every version. `refused` contains the partitions that do
    /// not exist.
    pub fn commit(
        &mut self,
        ticket: Ticket,
        version: i16,
        request: OffsetCommitRequest,
        refused: impl Fn(&Str, i32) -> Option<ErrorCode>,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let id = request.group_id.clone();
        if let Err(error) = self.may_commit(&id, version, &request, cx) {
            return out.reply(ticket, Reply::Commit(refuse_commit(&request, refused, error)));
        }
        if let Some(group) = self.groups.get(&id)
            && matches!(group.state, State::Stable | State::PreparingRebalance)
            && let Some(member) = group.members.get(&request.member_id)
        {
            heard_of(&id, member, out);
        }
        let expires_ms = match request.retention_time_ms {
            -1 => -1,
            retention => cx.now_ms.saturating_add(retention),
        };
        let mut offsets = Vec::new();
        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let name = topic.name.clone();
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let metadata = partition.committed_metadata.as_ref();
                let index = partition.partition_index;
                let error = match refused(&name, index) {
                    Some(error) => error,
                    None if metadata.is_some_and(|text| is_too_large(text, cx)) => ErrorCode::OffsetMetadataTooLarge,
                    None => {
                        let offset = Offset {
                            offset: partition.committed_offset,
                            leader_epoch: partition.committed_leader_epoch,
                            metadata: metadata.cloned().unwrap_or_default(),
                            committed_ms: cx.now_ms,
                            expires_ms,
                            topic_id: topic.topic_id,
                        };
                        offsets.push((name.clone(), index, offset));
                        ErrorCode::None
                    }
                };
                partitions.push(answer(index, error));
            }
            topics.push(OffsetCommitResponseTopic { name, topic_id: topic.topic_id, partitions });
        }
        let response = OffsetCommitResponse { topics, ..Default::default() };
        if offsets.is_empty() {
            return out.reply(ticket, Reply::Commit(response));
        }
        let records = offsets.iter().map(|(topic, partition, offset)| {
            let key = OffsetCommitKey { group: id.clone(), topic: topic.clone(), partition: *partition };
            GroupRecord::Offset(key, Some(offset.to_record()))
        });
        let records = records.collect();
        let generation = request.generation_id_or_member_epoch;
        let known = self.consumers.get(&id).filter(|group| group.is_current(&request.member_id, generation));
        let mut replaced = Vec::new();
        if !cx.bugs.takes(SaferPath::FetchDuringCommit) {
            let stored = |topic: &Str, partition: &i32| self.groups.get(&id)?.offsets.get(topic)?.get(partition);
            replaced.extend(offsets.iter().map(|(topic, partition, _)| stored(topic, partition).cloned()));
        }
        let then = Then::Commit {
            ticket: Some(ticket),
            group: id,
            generation: known.map_or(generation, |group| group.target_epoch),
            member: request.member_id.clone(),
            offsets,
            replaced,
            response,
        };
        out.writes.push(Write { records, then });
    }

    fn may_commit(
        &self,
        id: &Str,
        version: i16,
        request: &OffsetCommitRequest,
        cx: Context<'_>,
    ) -> Result<(), ErrorCode> {
        let generation = request.generation_id_or_member_epoch;
        if let Some(group) = self.consumers.get(id) {
            let is_old = version < MEMBER_EPOCH_SINCE;
            return group.may_commit(&request.member_id, generation, is_old, cx);
        }
        let Some(group) = self.groups.get(id) else {
            // A client that is not a member may commit for an unknown group, which is then created.
            return match generation {
                ..0 => Ok(()),
                _ if self.open.has_group(id) => Err(ErrorCode::UnknownMemberId),
                _ if version >= GROUP_ID_NOT_FOUND_SINCE => Err(ErrorCode::GroupIdNotFound),
                _ => Err(ErrorCode::IllegalGeneration),
            };
        };
        let instance = request.group_instance_id.as_ref();
        if generation < 0 && group.state == State::Empty {
            return Ok(());
        }
        if planted!(cx.bugs, Kip447) {
            return Ok(());
        }
        if generation < 0 && request.member_id.is_empty() && instance.is_none() {
            return Err(ErrorCode::UnknownMemberId);
        }
        group.check_member(&request.member_id, instance)?;
        if generation != group.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        if group.state == State::CompletingRebalance {
            return Err(ErrorCode::RebalanceInProgress);
        }
        Ok(())
    }

    pub(crate) fn store(&mut self, id: &Str, offsets: &[(Str, i32, Offset)]) {
        let group = self.groups.get_or_insert_with(id, || {
            let now_ms = offsets.first().map_or(0, |(.., offset)| offset.committed_ms);
            Group::new(now_ms)
        });
        for of_topic in offsets.chunk_by(|(one, ..), (next, ..)| one == next) {
            let stored = group.offsets.get_or_insert_with(&of_topic[0].0, SharedMap::new);
            for (_, partition, offset) in of_topic {
                stored.insert(*partition, offset.clone());
            }
        }
    }

    pub(crate) fn unstore(&mut self, id: &Str, offsets: &[(Str, i32)], whole: bool) {
        for (topic, partition) in offsets {
            self.open.remove(id, topic, *partition);
        }
        if whole && self.consumers.get(id).is_some_and(|group| group.members.is_empty()) {
            self.consumers.remove(id);
        }
        let Some(group) = self.groups.get_mut(id) else { return };
        for (topic, partition) in offsets {
            if let Some(partitions) = group.offsets.get_mut(topic) {
                partitions.remove(partition);
                if partitions.is_empty() {
                    group.offsets.remove(topic);
                }
            }
        }
        if whole && group.members.is_empty() && group.pending.is_empty() {
            self.groups.remove(id);
        }
    }

    pub(crate) fn commit_done(
        &mut self,
        ticket: Option<Ticket>,
        (group, generation, member): (Str, i32, Str),
        offsets: Vec<(Str, i32, Offset)>,
        response: OffsetCommitResponse,
        out: &mut Out,
    ) {
        for (topic, partition, offset) in offsets {
            let (group, member) = (group.clone(), member.clone());
            out.observed.push(Obs::OffsetCommitted {
                group,
                topic,
                partition,
                offset: offset.offset,
                generation,
                member,
                // The coordinator sets this to its log end offset.
                end: -1,
            });
        }
        if let Some(ticket) = ticket {
            out.reply(ticket, Reply::Commit(response));
        }
    }

    /// Serves the part of OffsetFetch that concerns one group. Topics are given by name in every version. The answer
    /// contains only committed offsets: if writes are in flight, it waits for them.
    ///
    /// Where `require_stable` is set, an offset that an open transaction may change is an error (KIP-447). Kafka waits for
    /// writes only then, and otherwise answers with the offsets of before.
    pub fn fetch(
        &self,
        ticket: Ticket,
        request: &OffsetFetchRequestGroup,
        require_stable: bool,
        known_topics: &dyn Topics,
        out: &mut Out,
    ) {
        if let Some(known) = self.consumers.get(&request.group_id)
            && let Err(error) = known.may_fetch(request.member_id.as_ref(), request.member_epoch)
        {
            let (group_id, error_code) = (request.group_id.clone(), error.code());
            let refused = OffsetFetchResponseGroup { group_id, topics: Vec::new(), error_code };
            return out.reply(ticket, Reply::Fetch(refused));
        }
        let unstable = |topic: &Str, index| require_stable && self.open.is_unstable(&request.group_id, topic, index);
        // Offsets of a deleted topic say nothing about its successor of the same name.
        let is_current = |topic: &Str, offset: &Offset| {
            let now = known_topics.find(topic);
            offset.topic_id == Uuid::ZERO || now.is_none_or(|(id, _)| id == offset.topic_id)
        };
        let group = self.groups.get(&request.group_id);
        let offsets = group.map(|group| &group.offsets);
        let topics = match &request.topics {
            Some(topics) => topics
                .iter()
                .map(|topic| {
                    let found = offsets.and_then(|offsets| offsets.get(&topic.name));
                    let partitions = topic.partition_indexes.iter().map(|&index| {
                        let offset = found.and_then(|partitions| partitions.get(&index));
                        match unstable(&topic.name, index) {
                            true => refused_offset(index, ErrorCode::UnstableOffsetCommit),
                            false => fetched(index, offset.filter(|offset| is_current(&topic.name, offset))),
                        }
                    });
                    OffsetFetchResponseTopics {
                        name: topic.name.clone(),
                        topic_id: topic.topic_id,
                        partitions: partitions.collect(),
                    }
                })
                .collect(),
            None => offsets.map(|offsets| all(offsets, is_current, unstable)).unwrap_or_default(),
        };
        let reply =
            Reply::Fetch(OffsetFetchResponseGroup { group_id: request.group_id.clone(), topics, error_code: 0 });
        if self.uncommitted == 0 {
            return out.reply(ticket, reply);
        }
        out.writes.push(Write { records: Vec::new(), then: Then::Reply { ticket, reply } });
    }
}

impl Out {
    /// Answers a waiting OffsetFetch at once, with the offsets from before the `uncommitted` writes, as Kafka does without
    /// `require_stable`. The writes are given oldest first.
    pub fn fetch_at_once<'a>(&mut self, uncommitted: impl DoubleEndedIterator<Item = &'a Then>) {
        let is_fetch = |write: &mut Write| matches!(write.then, Then::Reply { reply: Reply::Fetch(_), .. });
        let Some(Write { then: Then::Reply { ticket, reply: Reply::Fetch(mut response) }, .. }) =
            self.writes.pop_if(is_fetch)
        else {
            return;
        };
        for then in uncommitted.rev() {
            undo_commit(&mut response, then);
        }
        self.reply(ticket, Reply::Fetch(response));
    }
}

/// Puts back the offsets that a write replaces, if it is a commit of the response's group.
fn undo_commit(response: &mut OffsetFetchResponseGroup, then: &Then) {
    let Then::Commit { group, offsets, replaced, .. } = then else { return };
    if *group != response.group_id {
        return;
    }
    for ((name, index, _), previous) in offsets.iter().zip(replaced) {
        let topics = response.topics.iter_mut().filter(|topic| topic.name == *name);
        for told in topics.flat_map(|topic| &mut topic.partitions).filter(|told| told.partition_index == *index) {
            *told = fetched(*index, previous.as_ref());
        }
    }
}

fn all(
    offsets: &Offsets,
    is_current: impl Fn(&Str, &Offset) -> bool,
    unstable: impl Fn(&Str, i32) -> bool,
) -> Vec<OffsetFetchResponseTopics> {
    let topic = |(name, partitions): (&Str, &SharedMap<i32, Offset>)| OffsetFetchResponseTopics {
        name: name.clone(),
        topic_id: Uuid::ZERO,
        partitions: partitions
            .iter()
            .filter(|(_, offset)| is_current(name, offset))
            .map(|(&index, offset)| match unstable(name, index) {
                true => refused_offset(index, ErrorCode::UnstableOffsetCommit),
                false => fetched(index, Some(offset)),
            })
            .collect(),
    };
    offsets.iter().map(topic).filter(|topic| !topic.partitions.is_empty()).collect()
}

/// Whether a client's text is longer than `offset.metadata.max.bytes`, which Kafka counts in characters of UTF-16.
pub(crate) fn is_too_large(metadata: &Str, cx: Context<'_>) -> bool {
    let limit = cx.cfg.offset_metadata_max_bytes as usize;
    metadata.len() > limit && metadata.encode_utf16().count() > limit
}

pub(crate) fn refused_offset(index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions { error_code: error.code(), ..fetched(index, None) }
}

fn fetched(partition_index: i32, offset: Option<&Offset>) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: offset.map_or(-1, |offset| offset.offset),
        committed_leader_epoch: offset.map_or(-1, |offset| offset.leader_epoch),
        metadata: Some(offset.map(|offset| offset.metadata.clone()).unwrap_or_default()),
        error_code: 0,
    }
}

fn answer(partition_index: i32, error: ErrorCode) -> OffsetCommitResponsePartition {
    OffsetCommitResponsePartition { partition_index, error_code: error.code() }
}

/// The answer to a commit that is refused as a whole. Partitions that do not exist (`missing`) have their own errors.
pub fn refuse_commit(
    request: &OffsetCommitRequest,
    missing: impl Fn(&Str, i32) -> Option<ErrorCode>,
    error: ErrorCode,
) -> OffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        let error = |index| missing(&topic.name, index).unwrap_or(error);
        let partitions = topic.partitions.iter().map(|partition| partition.partition_index);
        OffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions: partitions.map(|index| answer(index, error(index))).collect(),
        }
    });
    OffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

/// The answer to a commit that was not written. Partitions that were already refused keep their own errors.
pub(crate) fn commit_refused(mut response: OffsetCommitResponse, error: ErrorCode) -> OffsetCommitResponse {
    for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if partition.error_code == 0 {
            partition.error_code = error.code();
        }
    }
    response
}
