//! The orderly shutdown: logs, then checkpoints, then the marker that says that it was one.

use tribunal_common::{DynIo, Fx, Io, erase};
use tribunal_contract::{Disk, SortedSet};
use tribunal_log::{
    CLEAN_SHUTDOWN_FILE, LOG_START_CHECKPOINT, OffsetCheckpoint, RECOVERY_POINT_CHECKPOINT, REPLICATION_CHECKPOINT,
};

use super::{HIGH_WATERMARKS, LOG_STARTS, MARKER, RECOVERY_POINTS};
use crate::replicas::{Replicas, start_sync};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Closing {
    /// The logs with these dense indexes are still being synced.
    Logs(SortedSet<u32>),
    /// The checkpoints are being written.
    Checkpoints,
    /// The marker is being written.
    Marker,
    /// Everything is on disk.
    Closed,
}

impl Replicas {
    /// Begins an orderly shutdown: syncs everything, then writes the marker. From now on no request is served.
    pub fn close<D: Disk, F: Fx>(&mut self, io: &mut Io<'_, D, F>) {
        erase!(io);
        if self.offline || self.checkpoints.closing.is_some() {
            return;
        }
        let mut waiting = SortedSet::new();
        for at in 0..self.partitions.len() as u32 {
            let Some(partition) = self.partitions[at as usize].as_mut() else { continue };
            if let Err(error) = partition.log.prepare_close(io.disk).and_then(|()| start_sync(partition, at, io)) {
                return self.fail(&error, io);
            }
            if partition.log.is_syncing() {
                waiting.insert(at);
            }
        }
        self.checkpoints.closing = Some(Closing::Logs(waiting));
        self.close_on(io);
    }

    /// Whether the orderly shutdown is complete: every log is on disk, and so is the marker if there is one to leave.
    pub fn is_closed(&self) -> bool {
        self.checkpoints.closing == Some(Closing::Closed)
    }

    /// Whether an orderly shutdown has begun.
    pub fn is_closing(&self) -> bool {
        self.checkpoints.closing.is_some()
    }

    /// Continues the shutdown after a log's sync round has ended, or after the log was removed.
    pub(crate) fn close_log(&mut self, at: u32, io: &mut DynIo<'_>) {
        let Some(Closing::Logs(waiting)) = &mut self.checkpoints.closing else { return };
        if let Some(partition) = self.partitions[at as usize].as_mut() {
            if let Err(error) = start_sync(partition, at, io) {
                return self.fail(&error, io);
            }
            // With `flush.messages=1` the next round may have begun already, and what it covers no longer counts as
            // unsynced. The shutdown waits for it too.
            if partition.log.is_syncing() {
                return;
            }
        }
        waiting.remove(&at);
        self.close_on(io);
    }

    pub(super) fn close_on(&mut self, io: &mut DynIo<'_>) {
        match &self.checkpoints.closing {
            // That file may have to be written once more.
            Some(Closing::Logs(_)) if self.checkpoints.replacing.contains_key(&LOG_STARTS) => {}
            Some(Closing::Logs(waiting)) if waiting.is_empty() && !self.checkpoints.all_opened => {
                self.checkpoints.closing = Some(Closing::Checkpoints);
                self.close_on(io);
            }
            Some(Closing::Logs(waiting)) if waiting.is_empty() => {
                let (mut recovery, mut cleaned) = (OffsetCheckpoint::default(), false);
                for partition in self.partitions.iter().flatten() {
                    recovery.set(&partition.topic, partition.id.partition, partition.log.flushed_offset());
                    cleaned |= self.checkpoints.note_cleaned(partition);
                    let high_watermark = partition.high_watermark;
                    self.checkpoints.high_watermarks.set(&partition.topic, partition.id.partition, high_watermark);
                }
                let starts = self.log_starts();
                self.checkpoints.closing = Some(Closing::Checkpoints);
                let contents = self.checkpoints.high_watermarks.encode();
                self.checkpoints.replace(RECOVERY_POINTS, RECOVERY_POINT_CHECKPOINT, recovery.encode(), io);
                if cleaned {
                    self.write_cleaned(io);
                }
                if starts != self.checkpoints.starts {
                    self.checkpoints.replace(LOG_STARTS, LOG_START_CHECKPOINT, starts.encode(), io);
                    self.checkpoints.starts = starts;
                }
                if !self.checkpoints.replacing.contains_key(&HIGH_WATERMARKS) {
                    self.checkpoints.replace(HIGH_WATERMARKS, REPLICATION_CHECKPOINT, contents, io);
                }
                self.check_checkpoints(io);
            }
            Some(Closing::Checkpoints) if self.checkpoints.replacing.is_empty() => {
                self.checkpoints.closing = Some(Closing::Marker);
                if let Some(marker) = self.checkpoints.next_marker(self.broker_epoch) {
                    self.checkpoints.replace(MARKER, CLEAN_SHUTDOWN_FILE, marker.encode(), io);
                    self.check_checkpoints(io);
                }
                self.close_on(io);
            }
            Some(Closing::Marker) if self.checkpoints.replacing.is_empty() && self.checkpoints.failed.is_none() => {
                self.checkpoints.closing = Some(Closing::Closed);
            }
            _ => {}
        }
    }
}
