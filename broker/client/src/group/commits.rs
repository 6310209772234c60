//! The member's commits: OffsetCommit.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{Effects, NodeId, SortedMap};
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::offset_commit_response::OffsetCommitResponse;
use tribunal_protocol::{ErrorCode, Str};

use crate::group::{AUTO_COMMIT, GroupConsumer, GroupEvent, TopicPartition};
use crate::io::DynClientIo;
use crate::versions;

/// The number of a commit within its member, from 0. It wraps around.
pub type CommitId = u32;

/// The next offset of each partition, with the leader epoch of the last record before it.
pub(super) type Offsets = SortedMap<TopicPartition, (i64, i32)>;

/// Commits that were requested together, or while another one was in flight.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Batch {
    generation: i32,
    /// How often the member had lost its place when the commit was sent.
    losses: u32,
    offsets: Offsets,
    ids: Vec<CommitId>,
}

/// The commits of a member. At most one request is in flight, so that an older offset follows a newer one only if its
/// connection was lost.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Commits {
    next: CommitId,
    waiting: Option<Batch>,
    in_flight: bool,
    /// Whether the auto commit is due.
    pub(super) auto_due: bool,
    /// The offsets of the last auto commit, so that no offset is committed twice.
    auto_last: Offsets,
}

impl Commits {
    pub(super) fn add(&mut self, offsets: impl IntoIterator<Item = (TopicPartition, (i64, i32))>) -> CommitId {
        let id = self.next_id();
        let batch = self.waiting.get_or_insert_default();
        batch.offsets.extend(offsets);
        batch.ids.push(id);
        id
    }

    pub(super) fn next_id(&mut self) -> CommitId {
        let id = self.next;
        self.next = id.wrapping_add(1);
        id
    }

    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_none() && !self.in_flight
    }

    pub(super) fn are_waiting(&self) -> bool {
        self.waiting.is_some() && !self.in_flight
    }
}

impl GroupConsumer {
    /// A number that rises whenever a position is lost or set. While it stays, no position has moved back.
    pub fn position_changes(&self) -> u64 {
        *self.consumer.position_changes
    }

    /// The id that the next commit gets. It also shows when an automatic commit has begun.
    pub fn next_commit_id(&self) -> CommitId {
        self.commits.next
    }

    /// The next offsets to be polled of the partitions whose position is known.
    pub(super) fn positions(&self) -> Offsets {
        let place =
            |(partition, source): (&TopicPartition, u32)| Some((partition.clone(), self.consumer.place(source)?));
        self.owned.placed().filter_map(place).chain(self.revoked_at.clone()).collect()
    }

    /// Commits the positions that have moved, if `enable.auto.commit` is on.
    pub(super) fn auto_commit(&mut self) {
        if self.config.auto_commit.is_none() {
            return;
        }
        let mut positions = self.positions();
        positions.retain(|partition, position| self.commits.auto_last.get(partition) != Some(position));
        if !positions.is_empty() {
            self.commits.auto_last.extend(positions.iter().map(|(partition, position)| (partition.clone(), *position)));
            self.commits.add(positions);
        }
    }

    /// Handles the end of the auto commit's interval.
    pub(super) fn auto_commit_due(&mut self, io: &mut DynClientIo<'_>) {
        self.commits.auto_due = false;
        self.auto_commit();
        self.set_auto_commit(io);
    }

    pub(super) fn set_auto_commit(&mut self, io: &mut DynClientIo<'_>) {
        if let Some(interval) = self.config.auto_commit {
            io.fx.set_timer(AUTO_COMMIT, interval, interval);
        }
    }

    /// Forgets the committed offsets of revoked partitions, because another owner may commit smaller ones.
    pub(super) fn forget_commits(&mut self, partitions: &[TopicPartition]) {
        for partition in partitions {
            self.commits.auto_last.remove(partition);
        }
    }

    pub(super) fn send_commit(&mut self, node: NodeId, io: &mut DynClientIo<'_>) {
        let Some(mut batch) = self.commits.waiting.take() else { return };
        if self.generation < 0 {
            return self.commit_done(&batch, Err(ErrorCode::UnknownMemberId), io);
        }
        if batch.offsets.is_empty() {
            return self.commit_done(&batch, Ok(()), io);
        }
        (batch.generation, batch.losses) = (self.generation, self.losses);
        let mut topics: Vec<OffsetCommitRequestTopic> = Vec::new();
        for ((topic, partition), (offset, epoch)) in &batch.offsets {
            let partition = OffsetCommitRequestPartition {
                partition_index: *partition,
                committed_offset: *offset,
                committed_leader_epoch: *epoch,
                committed_metadata: Some(Str::new()),
            };
            match topics.last_mut().filter(|last| last.name == *topic) {
                Some(last) => last.partitions.push(partition),
                None => topics.push(OffsetCommitRequestTopic {
                    name: topic.clone(),
                    partitions: vec![partition],
                    ..OffsetCommitRequestTopic::default()
                }),
            }
        }
        let request = OffsetCommitRequest {
            group_id: self.config.group.clone(),
            generation_id_or_member_epoch: self.generation,
            member_id: self.member.clone(),
            group_instance_id: self.config.instance.clone(),
            topics,
            ..OffsetCommitRequest::default()
        };
        self.commits.in_flight = true;
        let call = super::GroupCall::Commit(batch);
        self.links.send(io.fx, node, versions::OFFSET_COMMIT, request.into(), call);
    }

    pub(super) fn on_commit(&mut self, batch: Batch, response: &OffsetCommitResponse, io: &mut DynClientIo<'_>) {
        self.commits.in_flight = false;
        let errors = response.topics.iter().flat_map(|topic| &topic.partitions).map(|partition| partition.error_code);
        let error = errors.map(ErrorCode::from_code).find(|error| error.is_error()).unwrap_or(ErrorCode::None);
        match error {
            ErrorCode::None => {
                self.failures = 0;
                self.commit_done(&batch, Ok(()), io);
            }
            // With the next heartbeat's answer the member has its new epoch.
            ErrorCode::CoordinatorLoadInProgress | ErrorCode::StaleMemberEpoch => self.commit_again(batch, io),
            ErrorCode::CoordinatorNotAvailable | ErrorCode::NotCoordinator | ErrorCode::RequestTimedOut => {
                self.forget_coordinator();
                self.commit_again(batch, io);
            }
            ErrorCode::RebalanceInProgress => {
                self.rejoin = true;
                self.commit_done(&batch, Err(error), io);
            }
            ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration => {
                let is_current = self.counts(&batch);
                self.commit_done(&batch, Err(error), io);
                if is_current {
                    self.lose_generation(error, io);
                }
            }
            ErrorCode::FencedInstanceId | ErrorCode::GroupAuthorizationFailed => {
                self.commit_done(&batch, Err(error), io);
                self.fail(error, io);
            }
            error => self.commit_done(&batch, Err(error), io),
        }
    }

    /// Whether the member still has the place in the group in which it sent the commit. With the consumer protocol its
    /// epoch may grow meanwhile.
    fn counts(&self, batch: &Batch) -> bool {
        match self.is_reconciled() {
            true => self.generation >= 0 && batch.losses == self.losses,
            false => batch.generation == self.generation,
        }
    }

    /// Handles the loss of a commit's connection.
    pub(super) fn commit_lost(&mut self, batch: Batch, io: &mut DynClientIo<'_>) {
        for ((topic, partition), (offset, _)) in batch.offsets.clone() {
            let group = self.config.group.clone();
            io.fx.observe(Obs::Client(ClientObs::CommitAbandoned { group, topic, partition, offset }));
        }
        self.commit_again(batch, io);
    }

    /// Retries a commit, if the member is still in the generation in which the commit was requested.
    fn commit_again(&mut self, batch: Batch, io: &mut DynClientIo<'_>) {
        self.commits.in_flight = false;
        if !self.counts(&batch) {
            return self.commit_done(&batch, Err(ErrorCode::IllegalGeneration), io);
        }
        let newer = self.commits.waiting.take().unwrap_or_default();
        let mut batch = batch;
        batch.offsets.extend(newer.offsets);
        batch.ids.extend(newer.ids);
        self.commits.waiting = Some(batch);
        self.rest(io);
    }

    /// Fails the commits that wait to be sent.
    pub(super) fn drop_commits(&mut self, error: ErrorCode, io: &mut DynClientIo<'_>) {
        if let Some(batch) = self.commits.waiting.take() {
            self.commit_done(&batch, Err(error), io);
        }
    }

    fn commit_done(&mut self, batch: &Batch, result: Result<(), ErrorCode>, io: &mut DynClientIo<'_>) {
        match result {
            Ok(()) => {
                for ((topic, partition), (offset, _)) in &batch.offsets {
                    io.fx.observe(Obs::Client(ClientObs::OffsetCommitted {
                        group: self.config.group.clone(),
                        generation: batch.generation,
                        topic: topic.clone(),
                        partition: *partition,
                        offset: *offset,
                    }));
                }
            }
            // The next auto commit must include these positions again.
            Err(_) => {
                for partition in batch.offsets.keys() {
                    self.commits.auto_last.remove(partition);
                }
            }
        }
        self.events.extend(batch.ids.iter().map(|&id| GroupEvent::Committed(id, result)));
    }
}
