//! Offsets that are committed with a transaction: they wait until the transaction's marker is in the log (KIP-98).

use tribunal_common::{Ticket, planted};
use tribunal_contract::SortedMap;
use tribunal_protocol::messages::offset_commit_key::OffsetCommitKey;
use tribunal_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use tribunal_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use tribunal_protocol::{ErrorCode, GroupRecord, Str, Uuid};

use crate::group::State;
use crate::groups::{Context, Groups};
use crate::offsets::{Offset, is_too_large};
use crate::out::{Out, Reply, Then, Write};

/// The group, topic and partition of an offset.
pub(crate) type Place = (Str, Str, i32);

/// An offset of an open transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Pending {
    pub(crate) offset: Offset,
    /// Its place among the pending offsets of the log: a later one has a greater number.
    order: u64,
    /// Whether a later offset counts already, so that this one never will.
    superseded: bool,
}

/// The offsets of open transactions, by producer id.
pub(crate) type Open = SortedMap<i64, SortedMap<Place, Pending>>;

impl Groups {
    /// The offsets of open transactions, with their producer id, and their group, topic and partition.
    pub fn open_offsets(&self) -> impl Iterator<Item = (i64, &Place, &Offset)> {
        self.open
            .iter()
            .flat_map(|(producer, offsets)| offsets.iter().map(|(place, pending)| (*producer, place, &pending.offset)))
    }

    /// Serves TxnOffsetCommit. The offsets count once [`Groups::end_transaction`] says so. `refused` says which
    /// partitions there are not.
    pub fn commit_in_transaction(
        &mut self,
        ticket: Ticket,
        request: &TxnOffsetCommitRequest,
        refused: impl Fn(&Str, i32) -> Option<ErrorCode>,
        cx: Context<'_>,
        out: &mut Out,
    ) {
        let id = request.group_id.clone();
        if let Err(error) = self.may_commit_in_transaction(&id, request, cx) {
            return out.reply(ticket, Reply::TransactionalCommit(refuse_all(request, refused, error)));
        }
        let mut offsets = Vec::new();
        let mut topics = Vec::with_capacity(request.topics.len());
        for topic in &request.topics {
            let name = topic.name.clone();
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in &topic.partitions {
                let (index, metadata) = (partition.partition_index, partition.committed_metadata.as_ref());
                let too_large = metadata.is_some_and(|text| is_too_large(text, cx));
                let error = match refused(&name, index) {
                    Some(error) => error,
                    None if too_large => ErrorCode::OffsetMetadataTooLarge,
                    None => {
                        let offset = Offset {
                            offset: partition.committed_offset,
                            leader_epoch: partition.committed_leader_epoch,
                            metadata: metadata.cloned().unwrap_or_default(),
                            committed_ms: cx.now_ms,
                            expires_ms: -1,
                            topic_id: Uuid::ZERO,
                        };
                        offsets.push((name.clone(), index, offset));
                        ErrorCode::None
                    }
                };
                partitions.push(TxnOffsetCommitResponsePartition { partition_index: index, error_code: error.code() });
            }
            topics.push(TxnOffsetCommitResponseTopic { name, partitions });
        }
        let response = TxnOffsetCommitResponse { topics, ..Default::default() };
        if offsets.is_empty() {
            return out.reply(ticket, Reply::TransactionalCommit(response));
        }
        let records = offsets.iter().map(|(topic, partition, offset)| {
            let key = OffsetCommitKey { group: id.clone(), topic: topic.clone(), partition: *partition };
            GroupRecord::Offset(key, Some(offset.to_record()))
        });
        let records = records.collect();
        let producer = (request.producer_id, request.producer_epoch);
        let then = Then::TransactionalCommit { ticket: Some(ticket), group: id, producer, offsets, response };
        out.writes.push(Write { records, then });
    }

    /// A member is checked if the request names one. Unlike other commits, these are taken during a rebalance, and from
    /// requests that name no member.
    fn may_commit_in_transaction(
        &self,
        id: &Str,
        request: &TxnOffsetCommitRequest,
        cx: Context<'_>,
    ) -> Result<(), ErrorCode> {
        let generation = request.generation_id;
        if id.is_empty() {
            return Err(ErrorCode::InvalidGroupId);
        }
        if let Some(group) = self.consumers.get(id) {
            let names_nobody = generation < 0 && request.member_id.is_empty() && request.group_instance_id.is_none();
            let may = if names_nobody { Ok(()) } else { group.may_commit(&request.member_id, generation, false, cx) };
            return may.map_err(|error| match error {
                ErrorCode::StaleMemberEpoch => ErrorCode::IllegalGeneration,
                error => error,
            });
        }
        let Some(group) = self.groups.get(id) else {
            return match generation {
                ..0 => Ok(()),
                _ if self.is_pending(id) => Err(ErrorCode::UnknownMemberId),
                _ => Err(ErrorCode::IllegalGeneration),
            };
        };
        let instance = request.group_instance_id.as_ref();
        let names_nobody = generation < 0 && request.member_id.is_empty() && instance.is_none();
        if names_nobody || generation < 0 && group.state == State::Empty || planted!(cx.bugs, Kip447) {
            return Ok(());
        }
        group.check_member(&request.member_id, instance)?;
        if generation == group.generation { Ok(()) } else { Err(ErrorCode::IllegalGeneration) }
    }

    /// Keeps an offset that is in the log until its transaction ends.
    pub(crate) fn keep(&mut self, producer_id: i64, group: &Str, topic: &Str, partition: i32, offset: Offset) {
        self.pending_count += 1;
        let pending = Pending { offset, order: self.pending_count, superseded: false };
        self.open.entry(producer_id).or_default().insert((group.clone(), topic.clone(), partition), pending);
    }

    /// Ends a producer's transaction, whose marker is in the log: its offsets become committed, or are dropped. Returns
    /// the committed offsets, by group, topic and partition.
    pub fn end_transaction(&mut self, producer_id: i64, commit: bool) -> Vec<(Str, Str, i32, i64)> {
        let ended = self.open.remove(&producer_id).unwrap_or_default();
        let mut counts = Vec::new();
        for (place, pending) in ended {
            if !commit || pending.superseded {
                continue;
            }
            self.supersede(&place, pending.order);
            let (group, topic, partition) = place;
            counts.push((group.clone(), topic.clone(), partition, pending.offset.offset));
            self.store(&group, &[(topic, partition, pending.offset)]);
        }
        counts
    }

    /// Handles a newer committed offset: older offsets of open transactions can no longer become committed.
    fn supersede(&mut self, place: &Place, before: u64) {
        for pending in self.open.values_mut().filter_map(|offsets| offsets.get_mut(place)) {
            pending.superseded |= pending.order < before;
        }
    }

    /// Handles an offset in the log that belongs to no transaction.
    pub(crate) fn supersede_all(&mut self, group: &Str, topic: &Str, partition: i32) {
        if !self.open.is_empty() {
            self.supersede(&(group.clone(), topic.clone(), partition), u64::MAX);
        }
    }

    /// Removes an offset, with those of open transactions.
    pub(crate) fn drop_pending(&mut self, group: &Str, topic: &Str, partition: i32) {
        if self.open.is_empty() {
            return;
        }
        let place = (group.clone(), topic.clone(), partition);
        self.open.retain(|_, offsets| {
            offsets.remove(&place);
            !offsets.is_empty()
        });
    }

    /// Whether an open transaction may change an offset.
    pub(crate) fn is_unstable(&self, group: &Str, topic: &Str, partition: i32) -> bool {
        !self.open.is_empty() && {
            let place = (group.clone(), topic.clone(), partition);
            self.open.values().any(|offsets| offsets.contains_key(&place))
        }
    }

    /// Whether a group has offsets in open transactions. To Kafka it then exists, as an empty group.
    pub(crate) fn is_pending(&self, group: &Str) -> bool {
        self.unstable_of(group).next().is_some()
    }

    /// The topics and partitions of a group that have offsets in open transactions.
    pub(crate) fn unstable_of<'a>(&'a self, group: &'a Str) -> impl Iterator<Item = (Str, i32)> + 'a {
        let places = self.open.values().flat_map(SortedMap::keys);
        places.filter(move |(of, ..)| of == group).map(|(_, topic, partition)| (topic.clone(), *partition))
    }
}

/// The answer to a commit that is refused as a whole. Partitions that do not exist (`missing`) have their own errors.
pub fn refuse_all(
    request: &TxnOffsetCommitRequest,
    missing: impl Fn(&Str, i32) -> Option<ErrorCode>,
    error: ErrorCode,
) -> TxnOffsetCommitResponse {
    let topics = request.topics.iter().map(|topic| {
        let partition = |partition_index| {
            let error_code = missing(&topic.name, partition_index).unwrap_or(error).code();
            TxnOffsetCommitResponsePartition { partition_index, error_code }
        };
        TxnOffsetCommitResponseTopic {
            name: topic.name.clone(),
            partitions: topic.partitions.iter().map(|one| partition(one.partition_index)).collect(),
        }
    });
    TxnOffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

/// The answer if the write was refused. Partitions that were refused before keep their own errors.
pub(crate) fn refused(mut response: TxnOffsetCommitResponse, error: ErrorCode) -> TxnOffsetCommitResponse {
    for partition in response.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        if partition.error_code == 0 {
            partition.error_code = error.code();
        }
    }
    response
}
