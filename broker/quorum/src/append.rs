//! The controller's use of the log: it appends records, reads committed ones, and takes snapshots.

use bytes::Bytes;
use tribunal_common::{DynIo, Fx, Io, Obs, erase};
use tribunal_contract::{Disk, Effects};
use tribunal_records::{BatchBuilder, BatchOptions};

use crate::role::Role;
use crate::snapshots::{SnapshotId, Snapshots};
use crate::{Quorum, QuorumRole};

pub(crate) const LOG_FAILED: &str = "the metadata log cannot be written";
pub(crate) const SNAPSHOT_FAILED: &str = "a metadata snapshot cannot be written";

/// The next committed data to apply.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Committed {
    /// Whole batches below the high watermark. The first one contains the requested offset. Control batches are
    /// included.
    Records(Bytes),
    /// The requested offset is below the log start. This snapshot replaces everything below `end`.
    Snapshot {
        /// The offset after the last record that the snapshot covers.
        end: i64,
        /// The epoch of the last record that the snapshot covers.
        epoch: i32,
        /// The batches of the snapshot, control batches included. Their offsets have no meaning.
        content: Bytes,
    },
    /// Everything committed has been read.
    Nothing,
}

impl Quorum {
    /// Appends records (key, value) as one batch. Returns the offset of the last record, which is committed once
    /// [`Quorum::high_watermark`] has passed it in the same epoch. Returns `None` if this node does not lead, if there
    /// is no record, or if the records are too large for one batch (8 MiB).
    pub fn append<D: Disk, F: Fx>(&mut self, records: &[(Option<Bytes>, Bytes)], io: &mut Io<'_, D, F>) -> Option<i64> {
        erase!(io);
        if self.role() != QuorumRole::Leader || records.is_empty() || self.failed {
            return None;
        }
        let now = io.now.as_millis();
        let mut batch = BatchBuilder::new(BatchOptions::default());
        for (key, value) in records {
            if batch.size_with(now, key.as_deref(), Some(value), &[]) > crate::metadata_log::MAX_BATCH_BYTES as usize {
                return None;
            }
            batch.append(now, key.as_deref(), Some(value), &[]);
        }
        let last = self.append_batch(batch.build(), io);
        self.drive(io);
        last
    }

    /// Appends a batch as leader. Followers may get it before it is durable here. This node's own copy counts only once
    /// it is durable.
    pub(crate) fn append_batch(&mut self, batch: Bytes, io: &mut DynIo<'_>) -> Option<i64> {
        let appended = self.log.append_as_leader(batch, self.election.epoch, io);
        let last = self.check(appended, LOG_FAILED, io)?;
        let synced = self.log.sync(io);
        self.check(synced, LOG_FAILED, io)?;
        self.log_flushed(io);
        self.answer_parked(io);
        Some(last)
    }

    /// Updates the high watermark after the flushed offset may have moved.
    pub(crate) fn log_flushed(&mut self, io: &mut DynIo<'_>) {
        let flushed = self.log.flushed();
        match &mut self.role {
            Role::Leader(leading) => {
                if let Some(me) = Self::voter(io.cfg, io.cfg.node_id) {
                    leading.voter_at(me, flushed);
                }
                self.advance_leader_hw(io);
            }
            Role::Follower(following) => {
                let told = following.leader_hw;
                self.advance_hw(told.min(flushed), io);
                self.lost_disk &= told <= 0 || self.hw < told;
            }
            Role::Candidate(_) | Role::Prospective(_) | Role::Resigned(_) | Role::Unattached => {}
        }
    }

    /// Raises the high watermark, which never goes back. Returns whether it moved.
    pub(crate) fn advance_hw(&mut self, to: i64, io: &mut DynIo<'_>) -> bool {
        if to <= self.hw {
            return false;
        }
        self.hw = to;
        io.fx.observe(Obs::QuorumHighWatermark { value: to });
        true
    }

    /// The next committed data after everything below `from`: about `max_bytes` bytes, but at least one batch.
    pub fn read_committed<D: Disk, F: Fx>(&mut self, from: i64, max_bytes: usize, io: &mut Io<'_, D, F>) -> Committed {
        erase!(io);
        if from >= self.hw || self.failed {
            return Committed::Nothing;
        }
        if from < self.log.start() {
            let Some(SnapshotId { end, epoch }) = self.snapshots.latest() else { return Committed::Nothing };
            let content = Snapshots::read(SnapshotId { end, epoch }, io.disk);
            return match self.check(content, "a metadata snapshot cannot be read", io) {
                Some(content) => Committed::Snapshot { end, epoch, content },
                None => Committed::Nothing,
            };
        }
        let read = self.log.read(from, max_bytes, self.hw, io.disk);
        match self.check(read, "the metadata log cannot be read", io) {
            Some(batches) if !batches.is_empty() => Committed::Records(batches),
            _ => Committed::Nothing,
        }
    }

    /// Writes a snapshot that covers everything below `end`. `epoch` is the epoch of the last record below `end`, and
    /// `records` are the values of metadata records that make up the state. Once the snapshot is durable, the log
    /// begins after the previous snapshot.
    ///
    /// Does nothing if another snapshot is being written, if one that ends as late exists, or if `end` is not
    /// committed.
    pub fn take_snapshot<D: Disk, F: Fx>(&mut self, end: i64, epoch: i32, records: &[Bytes], io: &mut Io<'_, D, F>) {
        erase!(io);
        let id = SnapshotId { end, epoch };
        let late = self.snapshots.latest().is_some_and(|latest| latest.end >= end);
        if self.failed || late || self.snapshots.is_taking() || end > self.hw || end <= self.log.start() {
            return;
        }
        if self.log.epoch_at(end - 1) != epoch {
            return;
        }
        let timestamp = self.log.timestamp_at(end - 1, io.disk).unwrap_or(-1);
        let started = self.snapshots.take(id, records, timestamp, io);
        self.check(started, SNAPSHOT_FAILED, io);
    }

    /// A snapshot of this node is durable, so the log may drop the records that the previous snapshot covers.
    pub(crate) fn snapshot_taken(&mut self, id: SnapshotId, io: &mut DynIo<'_>) {
        if id.end < self.log.start() {
            // The leader has sent a later snapshot in the meantime.
            let removed = io.disk.remove(&id.path());
            self.check(removed, SNAPSHOT_FAILED, io);
            return;
        }
        let kept = self.snapshots.keep(id, io.disk);
        let Some(start) = self.check(kept, SNAPSHOT_FAILED, io) else { return };
        if let Some(start) = start {
            self.log.start_after(start, io);
        }
        let cleaned = self.log.roll_and_remove(self.hw, io).and_then(|()| self.log.sync(io));
        self.check(cleaned, LOG_FAILED, io);
    }
}
