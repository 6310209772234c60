//! Follower: fetching a snapshot piece by piece, and replacing the log with it.

use tribunal_common::{DynIo, Obs, guard, lanes, syncs};
use tribunal_contract::{Disk, DiskError, Effects, FileId, NodeId, SyncOp};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::FetchSnapshotResponse;
use tribunal_protocol::messages::fetch_snapshot_response::PartitionSnapshot;

use crate::append::{LOG_FAILED, SNAPSHOT_FAILED};
use crate::snapshots::{FETCHED_CONTENT, FETCHED_NAME, SnapshotId, Snapshots, is_whole};
use crate::{FOLDER, Quorum, wire};

const REPLACES_COMMITTED: &str = "the leader's snapshot ends below the high watermark";

/// A snapshot that is being fetched from the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Fetching {
    pub(crate) id: SnapshotId,
    /// The epoch in which the fetch began. Another leader's snapshot of the same id may have other bytes.
    epoch: i32,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    /// The first `position` bytes have been received.
    Receiving { file: FileId, position: i64 },
    /// All bytes have been received and are being synced.
    Content { file: FileId },
    /// The file has its final name, which is being synced.
    Name,
}

impl Fetching {
    /// A snapshot whose installation a crash may have interrupted: its file exists, but its name may not be durable.
    pub(crate) fn named(id: SnapshotId) -> Fetching {
        Fetching { id, epoch: 0, state: State::Name }
    }

    /// The position of the next piece, if more has to be fetched in this epoch.
    pub(crate) fn next_position(&self, epoch: i32) -> Option<i64> {
        match self.state {
            State::Receiving { position, .. } if self.epoch == epoch => Some(position),
            _ => None,
        }
    }

    /// Whether all bytes have been received, so that only the disk is waited for.
    pub(crate) fn is_here(&self) -> bool {
        !matches!(self.state, State::Receiving { .. })
    }
}

impl Quorum {
    /// Begins to fetch a snapshot, as the leader's answer demands. Returns false if the demand makes no sense.
    pub(crate) fn begin_snapshot(&mut self, id: SnapshotId, io: &mut DynIo<'_>) -> bool {
        if id.end < 0 || id.epoch < 0 || id.log_end() <= self.log.end() {
            return false;
        }
        if id.end < self.hw {
            self.fail(REPLACES_COMMITTED, io);
            return false;
        }
        if self.snapshots.fetching.is_some_and(|f| f.is_here()) {
            return true;
        }
        self.drop_fetching(io);
        let created = io.disk.create(&id.partial_path());
        let Some(file) = self.check(created, SNAPSHOT_FAILED, io) else { return false };
        let state = State::Receiving { file, position: 0 };
        self.snapshots.fetching = Some(Fetching { id, epoch: self.election.epoch, state });
        true
    }

    /// Gives up an incomplete snapshot.
    pub(crate) fn drop_fetching(&mut self, io: &mut DynIo<'_>) {
        if let Some(Fetching { id, state: State::Receiving { file, .. }, .. }) = self.snapshots.fetching {
            self.snapshots.fetching = None;
            io.disk.close(file);
            let removed = io.disk.remove(&id.partial_path());
            self.check(removed, SNAPSHOT_FAILED, io);
        }
    }

    pub(crate) fn on_snapshot_response(&mut self, peer: NodeId, body: &FetchSnapshotResponse, io: &mut DynIo<'_>) {
        let answer = wire::snapshot_response(body).filter(|_| body.error_code == ErrorCode::None.code());
        let Some(answer) = answer else { return self.back_off(peer, lanes::QUORUM_FETCH, io) };
        let gone = answer.error_code == ErrorCode::SnapshotNotFound.code()
            || answer.error_code == ErrorCode::PositionOutOfRange.code();
        let error = if gone { ErrorCode::None.code() } else { answer.error_code };
        let leader = &answer.current_leader;
        if !self.is_from_leader(peer, leader.leader_id, leader.leader_epoch, error, io) {
            return;
        }
        if gone {
            // The leader has a later snapshot. The answer to the next fetch names it.
            self.drop_fetching(io);
        } else if !self.take_piece(answer, io) {
            self.drop_fetching(io);
            return self.back_off(peer, lanes::QUORUM_FETCH, io);
        }
        self.heard_leader(io);
    }

    /// Appends a piece. Returns false if it does not continue the received bytes.
    fn take_piece(&mut self, piece: &PartitionSnapshot, io: &mut DynIo<'_>) -> bool {
        let Some(Fetching { id, epoch, state: State::Receiving { file, position } }) = self.snapshots.fetching else {
            return false;
        };
        let same = piece.snapshot_id.end_offset == id.end && piece.snapshot_id.epoch == id.epoch;
        let end = position + piece.unaligned_records.len() as i64;
        let is_old = epoch != self.election.epoch && guard!(io.cfg.bugs, SnapshotOfOldEpoch);
        if !same || is_old || piece.position != position || end == position || end > piece.size {
            return false;
        }
        // The bytes are copied: the piece is a slice of a network frame, and the file may live much longer than the
        // frame.
        let appended = io.disk.append(file, bytes::Bytes::copy_from_slice(&piece.unaligned_records));
        if self.check(appended, SNAPSHOT_FAILED, io).is_none() {
            return false;
        }
        let state = if end == piece.size {
            let content = io.disk.read(file, 0, end as usize);
            let Some(content) = self.check(content, SNAPSHOT_FAILED, io) else { return false };
            if !is_whole(&content) {
                return false;
            }
            io.disk.sync(file, SyncOp { class: syncs::SNAPSHOT, index: FETCHED_CONTENT });
            State::Content { file }
        } else {
            State::Receiving { file, position: end }
        };
        self.snapshots.fetching = Some(Fetching { id, epoch, state });
        true
    }

    /// Handles a completed sync of the fetched snapshot.
    pub(crate) fn snapshot_fetched(
        &mut self,
        result: Result<(), DiskError>,
        io: &mut DynIo<'_>,
    ) -> Result<(), DiskError> {
        result?;
        let Some(fetching) = self.snapshots.fetching else { return Ok(()) };
        match fetching.state {
            State::Receiving { .. } => {}
            State::Content { file } => {
                io.disk.close(file);
                io.disk.rename(&fetching.id.partial_path(), &fetching.id.path())?;
                self.snapshots.fetching = Some(Fetching { state: State::Name, ..fetching });
                io.disk.sync_dir(FOLDER, SyncOp { class: syncs::SNAPSHOT, index: FETCHED_NAME });
            }
            State::Name => {
                self.snapshots.fetching = None;
                self.install(fetching.id, io)?;
            }
        }
        Ok(())
    }

    /// Replaces the log with a durable snapshot, unless the log has caught up with it in the meantime.
    fn install(&mut self, id: SnapshotId, io: &mut DynIo<'_>) -> Result<(), DiskError> {
        if id.log_end() <= self.log.end() || id.end < self.hw {
            return io.disk.remove(&id.path());
        }
        let crc = crc_fast::crc32_iscsi(&Snapshots::read(id, io.disk)?);
        let restarted = self.log.restart_after(id, io).and_then(|()| self.log.sync(io));
        if self.check(restarted, LOG_FAILED, io).is_none() {
            return Ok(());
        }
        self.snapshots.keep(id, io.disk)?;
        self.snapshots.remove_before(id.end, io.disk)?;
        let SnapshotId { end, epoch } = id;
        io.fx.observe(Obs::SnapshotInstalled { end, epoch, crc });
        self.advance_hw(end, io);
        Ok(())
    }
}
