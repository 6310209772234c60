//! Follower: handling of the leader's answers to Fetch.

use bytes::Bytes;
use tribunal_common::{DynIo, guard, lanes};
use tribunal_contract::NodeId;
use tribunal_log::LogError;
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::FetchResponse;
use tribunal_protocol::messages::fetch_response::PartitionData;

use crate::Quorum;
use crate::append::LOG_FAILED;
use crate::role::Role;
use crate::snapshots::SnapshotId;
use crate::wire::{self, LogEnd};

const CUT_BELOW_HW: &str = "the leader asks to truncate the metadata log below the high watermark";

impl Quorum {
    pub(crate) fn on_fetch_response(&mut self, peer: NodeId, body: &FetchResponse, io: &mut DynIo<'_>) {
        let answer = wire::fetch_response(body).filter(|_| body.error_code == ErrorCode::None.code());
        let Some(answer) = answer else { return self.back_off(peer, lanes::QUORUM_FETCH, io) };
        let leader = answer.current_leader.leader_id;
        if !self.is_from_leader(peer, leader, answer.current_leader.leader_epoch, answer.error_code, io) {
            return;
        }
        if !self.take_in(answer, io) {
            return self.back_off(peer, lanes::QUORUM_FETCH, io);
        }
        self.heard_leader(io);
    }

    /// Whether an answer to a fetch is a successful one from the leader that this node follows. Learns epoch and leader
    /// from any answer, and begins the peer's backoff if the answer is of no use.
    pub(crate) fn is_from_leader(
        &mut self,
        peer: NodeId,
        leader: i32,
        epoch: i32,
        error: i16,
        io: &mut DynIo<'_>,
    ) -> bool {
        let before = self.election;
        if epoch < before.epoch && error == ErrorCode::None.code() && guard!(io.cfg.bugs, OldQuorumAnswer) {
            // The request was made in an earlier epoch.
            return false;
        }
        self.learn(epoch, (leader >= 0).then_some(leader), io);
        let ours = epoch == self.election.epoch && self.election.leader == Some(peer.0 as i32);
        if ours && error == ErrorCode::None.code() {
            if let Role::Prospective(_) = self.role {
                // The leader is alive after all.
                self.follow(epoch, leader, io);
            }
            return matches!(self.role, Role::Follower(_));
        }
        if error != ErrorCode::None.code() || self.election == before {
            self.back_off(peer, lanes::QUORUM_FETCH, io);
        }
        false
    }

    /// Notes an answer of the leader: the fetch timeout begins anew.
    pub(crate) fn heard_leader(&mut self, io: &mut DynIo<'_>) {
        if let Role::Follower(following) = &mut self.role {
            following.heard = true;
            Self::set_fetch_timer(io);
        }
    }

    /// Takes over the contents of the leader's answer. Returns false if they make no sense.
    fn take_in(&mut self, answer: &PartitionData, io: &mut DynIo<'_>) -> bool {
        let diverging = &answer.diverging_epoch;
        let snapshot = &answer.snapshot_id;
        if diverging.epoch >= 0 {
            return self.cut(LogEnd { epoch: diverging.epoch, offset: diverging.end_offset }, io);
        }
        if snapshot.epoch >= 0 || snapshot.end_offset >= 0 {
            return self.begin_snapshot(SnapshotId { end: snapshot.end_offset, epoch: snapshot.epoch }, io);
        }
        let records = answer.records.as_ref().filter(|records| !records.is_empty());
        if let Some(records) = records
            && !self.append_fetched(records.clone(), io)
        {
            return false;
        }
        if let Role::Follower(following) = &mut self.role {
            following.leader_hw = following.leader_hw.max(answer.high_watermark);
        }
        self.log_flushed(io);
        true
    }

    /// Appends what the leader sent; the next fetch, which acknowledges it, waits until it is durable.
    fn append_fetched(&mut self, records: Bytes, io: &mut DynIo<'_>) -> bool {
        match self.log.append_as_follower(records, io) {
            Ok(()) => {}
            Err(LogError::Disk { .. } | LogError::Failed) => {
                self.fail(LOG_FAILED, io);
                return false;
            }
            Err(_) => return false,
        }
        let synced = self.log.sync(io);
        self.check(synced, LOG_FAILED, io).is_some()
    }

    /// Truncates the log at the point where it diverges from the leader's.
    fn cut(&mut self, at: LogEnd, io: &mut DynIo<'_>) -> bool {
        let cut = self.log.truncate_to_divergence(at, self.hw, io);
        let cut = self.check(cut, LOG_FAILED, io);
        if cut == Some(false) {
            // The leader lacks committed records (KAFKA-12460): a majority has lost its disks. A node that continued
            // would lose them too.
            self.fail(CUT_BELOW_HW, io);
        }
        let synced = self.log.sync(io);
        self.check(synced, LOG_FAILED, io).is_some() && !self.failed
    }
}
