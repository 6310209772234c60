//! Offsets of a group that are committed with a transaction (KIP-447).

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{Effects, SortedMap};
use tribunal_protocol::Str;
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

use crate::io::DynClientIo;
use crate::producer::transaction::{TransactionError, Transactor};

/// The member on whose behalf offsets are committed. A coordinator refuses the offsets of a member that is no longer in
/// its generation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct GroupMetadata {
    /// The group id.
    pub group: Str,
    /// The generation.
    pub generation: i32,
    /// The member id.
    pub member: Str,
    /// The `group.instance.id` of a static member.
    pub instance: Option<Str>,
}

/// The progress of the offsets of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Step {
    /// The transaction's coordinator does not know the group yet.
    Add,
    /// AddOffsetsToTxn has no answer yet, so the coordinator may know the group.
    Adding,
    /// The group's coordinator must be told the offsets.
    Commit,
    /// TxnOffsetCommit has no answer yet, and has all the offsets.
    Committing,
    /// The group's coordinator has the offsets.
    Done,
}

/// The offsets of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Offsets {
    pub(crate) group: GroupMetadata,
    /// The next offset of each partition, with the leader epoch of the last record before it.
    pub(crate) next: SortedMap<(Str, i32), (i64, i32)>,
    pub(crate) step: Step,
}

impl Offsets {
    /// The offsets as part of a request.
    pub(crate) fn topics(&self) -> Vec<TxnOffsetCommitRequestTopic> {
        let mut topics: Vec<TxnOffsetCommitRequestTopic> = Vec::new();
        for ((topic, index), (offset, epoch)) in &self.next {
            let partition = TxnOffsetCommitRequestPartition {
                partition_index: *index,
                committed_offset: *offset,
                committed_leader_epoch: *epoch,
                committed_metadata: Some(Str::new()),
            };
            match topics.last_mut().filter(|last| last.name == *topic) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(TxnOffsetCommitRequestTopic { name: topic.clone(), partitions: vec![partition] }),
            }
        }
        topics
    }

    /// Reports the offsets as committed.
    pub(crate) fn observe(self, io: &mut DynClientIo<'_>) {
        for ((topic, partition), (offset, _)) in self.next {
            io.fx.observe(Obs::Client(ClientObs::OffsetCommitted {
                group: self.group.group.clone(),
                generation: self.group.generation,
                topic,
                partition,
                offset,
            }));
        }
    }
}

impl Transactor {
    /// Adds offsets to the transaction. A transaction has offsets of one group.
    pub(super) fn add_offsets(
        &mut self,
        group: GroupMetadata,
        offsets: &[((Str, i32), i64, i32)],
    ) -> Result<(), TransactionError> {
        if self.offsets.as_ref().is_some_and(|known| known.group.group != group.group) {
            return Err(TransactionError::NotNow);
        }
        let implicit = self.is_implicit();
        let known = self.offsets.take();
        let is_known = known.as_ref().is_some_and(|known| !matches!(known.step, Step::Add | Step::Adding));
        let mut next = known.map(|known| known.next).unwrap_or_default();
        next.extend(offsets.iter().map(|(partition, offset, epoch)| (partition.clone(), (*offset, *epoch))));
        let step = if implicit || is_known { Step::Commit } else { Step::Add };
        self.offsets = Some(Offsets { group, next, step });
        Ok(())
    }

    /// Drops the offsets of a transaction that is being aborted, unless the coordinator may have heard of the group.
    pub(super) fn drop_offsets(&mut self) {
        if self.offsets.as_ref().is_some_and(|offsets| offsets.step != Step::Adding) {
            self.offsets = None;
        }
    }
}
