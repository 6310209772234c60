//! Offsets that are committed with a transaction: they wait until the transaction's marker is in the log (KIP-98).

use tribunal_common::{Ticket, planted};
use tribunal_contract::SharedMap;
use tribunal_protocol::messages::offset_commit_key::OffsetCommitKey;
use tribunal_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequest;
use tribunal_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponse, TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use tribunal_protocol::{ErrorCode, GroupRecord, Str, Uuid};

use crate::group::State;
use crate::groups::{Context, Groups};
use crate::offsets::{Offset, is_too_large};
use crate::open_offsets::{GroupOpenOffsets, Place};
use crate::out::{Out, Reply, Then, Write};

impl Groups {
    /// The offsets of open transactions, with their producer id, and their group, topic and partition.
    pub fn open_offsets(&self) -> impl Iterator<Item = (i64, &Place, &Offset)> {
        self.open.iter()
    }

    /// The offsets of open transactions by group, as a map that a check can keep a copy of.
    pub fn open_offsets_by_group(&self) -> &SharedMap<Str, GroupOpenOffsets> {
        self.open.by_group()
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
                _ if self.open.has_group(id) => Err(ErrorCode::UnknownMemberId),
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

    /// Ends a producer's transaction, whose marker is in the log: its offsets become committed, or are dropped. Returns
    /// the committed offsets, by group, topic and partition.
    pub fn end_transaction(&mut self, producer_id: i64, commit: bool) -> Vec<(Str, Str, i32, i64)> {
        let mut counts = Vec::new();
        for ((group, topic, partition), offset) in self.open.end(producer_id, commit) {
            counts.push((group.clone(), topic.clone(), partition, offset.offset));
            self.store(&group, &[(topic, partition, offset)]);
        }
        counts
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
