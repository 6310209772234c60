//! The log of `__cluster_metadata-0`. Every change to it is reported as an observation.

use bytes::Bytes;
use tribunal_common::{BatchMark, DynIo, METADATA_LOG, Obs, syncs};
use tribunal_contract::{DiskError, DynDisk, Effects, SyncOp};
use tribunal_log::{Checkpoints, Log, LogConfig, LogError};
use tribunal_protocol::Str;
use tribunal_records::{BatchHeader, validate};

use crate::FOLDER;
use crate::snapshots::SnapshotId;
use crate::wire::LogEnd;

/// `metadata.log.segment.bytes`. A snapshot also closes a segment, so that the segments which it covers can be removed.
const SEGMENT_BYTES: u32 = 1 << 30;
/// The largest batch that a leader appends (Kafka's `KafkaRaftClient.MAX_BATCH_SIZE_BYTES`).
pub(crate) const MAX_BATCH_BYTES: u32 = 8 << 20;

const SYNC: SyncOp = SyncOp { class: syncs::METADATA_LOG, index: 0 };

/// The metadata log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct MetadataLog {
    log: Log,
    /// The epoch of the last record before the log start, which the snapshot there names. 0 if there is none.
    before_start: i32,
}

fn mark(header: &BatchHeader) -> BatchMark {
    BatchMark {
        base: header.base_offset,
        last: header.last_offset(),
        epoch: header.partition_leader_epoch,
        crc: header.crc,
    }
}

impl MetadataLog {
    /// Recovers the log, or creates an empty one. Every batch is read again: the log is short, because snapshots bound
    /// it, and the quorum's promises rest on it. The returned batches are reported later by [`MetadataLog::opened`],
    /// once the snapshots have determined the log start, because the first segment may begin before it.
    pub(crate) fn open(io: &mut DynIo<'_>) -> Result<(MetadataLog, Vec<BatchMark>), LogError> {
        let config = LogConfig {
            segment_bytes: SEGMENT_BYTES,
            max_message_bytes: MAX_BATCH_BYTES,
            index_interval_bytes: io.cfg.log.index_interval_bytes,
            retention_ms: None,
            retention_bytes: None,
            ..LogConfig::default()
        };
        let mut found = Vec::new();
        let (mut log, report) = Log::open(FOLDER, config, Checkpoints::default(), io.disk, |h| found.push(mark(h)))?;
        log.safer_paths().report(io.fx);
        if let Some(loss) = report.loss {
            let (from, records, bytes) = (loss.from, loss.records(), loss.bytes);
            let why = Str::from(loss.describe(FOLDER));
            io.fx.observe(Obs::RecordsLost { log: METADATA_LOG, from, records, bytes, why });
        }
        Ok((MetadataLog { log, before_start: 0 }, found))
    }

    /// Reports the batches that recovery found at and after the log start.
    pub(crate) fn opened(&self, found: Vec<BatchMark>, io: &mut DynIo<'_>) {
        let start = self.start();
        io.fx.observe(Obs::LogOpened { log: METADATA_LOG, start, kept: start });
        for batch in found.into_iter().filter(|batch| batch.last >= start) {
            io.fx.observe(Obs::Appended { log: METADATA_LOG, batch, sequence: None });
        }
    }

    /// The log start offset.
    pub(crate) fn start(&self) -> i64 {
        self.log.start_offset()
    }

    /// The log end offset, and the epoch of the last record.
    pub(crate) fn end(&self) -> LogEnd {
        LogEnd { epoch: self.log.latest_epoch().unwrap_or(self.before_start), offset: self.log.end_offset() }
    }

    /// The flushed offset: no record below it can be lost.
    pub(crate) fn flushed(&self) -> i64 {
        self.log.flushed_offset()
    }

    /// Whether every change to the log is durable.
    pub(crate) fn is_durable(&self) -> bool {
        !self.log.is_syncing() && !self.log.unsynced()
    }

    /// The largest epoch of this log that is not above `epoch`, and its end offset.
    pub(crate) fn end_of_epoch(&self, epoch: i32) -> LogEnd {
        match self.log.end_offset_for_epoch(epoch) {
            // The epoch is below all epochs in the log. Only the snapshot at the log start remains of such epochs.
            Some((found, offset)) if found == epoch && offset == self.start() => {
                LogEnd { epoch: self.before_start.min(epoch), offset }
            }
            Some((epoch, offset)) => LogEnd { epoch, offset },
            None => self.end(),
        }
    }

    /// Appends one batch as leader. Returns the offset of its last record.
    pub(crate) fn append_as_leader(&mut self, batch: Bytes, epoch: i32, io: &mut DynIo<'_>) -> Result<i64, LogError> {
        let crc = BatchHeader::parse(&batch)?.crc;
        let info = self.log.append_as_leader(batch, epoch, io.now, io.disk)?;
        let batch = BatchMark { base: info.first_offset, last: info.last_offset, epoch, crc };
        io.fx.observe(Obs::Appended { log: METADATA_LOG, batch, sequence: None });
        Ok(info.last_offset)
    }

    /// Appends the leader's records. An error other than a disk failure means that nothing was appended.
    pub(crate) fn append_as_follower(&mut self, batches: Bytes, io: &mut DynIo<'_>) -> Result<(), LogError> {
        let fx = &mut *io.fx;
        let observe = |h: &BatchHeader| fx.observe(Obs::Appended { log: METADATA_LOG, batch: mark(h), sequence: None });
        self.log.append_as_follower(batches, io.disk, observe)?;
        Ok(())
    }

    /// Truncates the log at the point where it diverges from a log whose epoch `other.epoch` ends at `other.offset`
    /// (KIP-595). `floor` is the high watermark. Returns `Ok(false)` instead if the truncation would go below it
    /// (KAFKA-12460).
    pub(crate) fn truncate_to_divergence(
        &mut self,
        other: LogEnd,
        floor: i64,
        io: &mut DynIo<'_>,
    ) -> Result<bool, LogError> {
        let own = self.end_of_epoch(other.epoch);
        let at = if own.epoch == other.epoch { own.offset.min(other.offset) } else { own.offset };
        if at < floor || at < self.start() {
            return Ok(false);
        }
        if at < self.log.end_offset() {
            let end = self.log.truncate_to(at, io.disk)?;
            io.fx.observe(Obs::Truncated { log: METADATA_LOG, end });
        }
        Ok(true)
    }

    /// Discards the whole log, which then begins after the snapshot.
    pub(crate) fn restart_after(&mut self, snapshot: SnapshotId, io: &mut DynIo<'_>) -> Result<(), LogError> {
        self.log.truncate_fully_and_start_at(snapshot.end, io.disk)?;
        self.before_start = snapshot.epoch;
        io.fx.observe(Obs::LogStart { log: METADATA_LOG, start: snapshot.end, emptied: true });
        Ok(())
    }

    /// Moves the log start to the end of the snapshot, which lies in the log or at its start. Returns whether the log
    /// start moved.
    pub(crate) fn begin_after(&mut self, snapshot: SnapshotId) -> bool {
        self.before_start = snapshot.epoch;
        self.log.delete_records_before(snapshot.end)
    }

    /// Moves the log start like [`MetadataLog::begin_after`], and reports it.
    pub(crate) fn start_after(&mut self, snapshot: SnapshotId, io: &mut DynIo<'_>) {
        if self.begin_after(snapshot) {
            io.fx.observe(Obs::LogStart { log: METADATA_LOG, start: snapshot.end, emptied: false });
        }
    }

    /// Closes the current segment, and removes the segments that lie wholly below the log start.
    pub(crate) fn roll_and_remove(&mut self, high_watermark: i64, io: &mut DynIo<'_>) -> Result<(), LogError> {
        self.log.roll(io.disk)?;
        self.log.retain(io.now, high_watermark, io.disk)?;
        Ok(())
    }

    /// Reads whole batches below `up_to`, beginning with the one that contains `from`. Returns at least one if there is
    /// any.
    pub(crate) fn read(
        &self,
        from: i64,
        max_bytes: usize,
        up_to: i64,
        disk: &mut DynDisk<'_>,
    ) -> Result<Bytes, LogError> {
        self.log.read(from, max_bytes, up_to, true, disk)
    }

    /// The largest timestamp of the batch that contains `offset`, in milliseconds. -1 if there is none.
    pub(crate) fn timestamp_at(&self, offset: i64, disk: &mut DynDisk<'_>) -> Result<i64, LogError> {
        if offset < self.start() || offset >= self.log.end_offset() {
            return Ok(-1);
        }
        let batch = self.log.read(offset, 1, i64::MAX, true, disk)?;
        Ok(validate(&batch).map_or(-1, |header| header.max_timestamp))
    }

    /// The epoch of the record at `offset`, which must be below the log end.
    pub(crate) fn epoch_at(&self, offset: i64) -> i32 {
        if offset < self.start() {
            return self.before_start;
        }
        self.log.epoch_for_offset(offset).unwrap_or(self.before_start)
    }

    /// Begins to sync what is not durable yet. If a sync round is in flight, another one follows it.
    pub(crate) fn sync(&mut self, io: &mut DynIo<'_>) -> Result<(), LogError> {
        if !self.log.is_syncing() && self.log.unsynced() {
            self.log.start_sync(SYNC, io.disk)?;
        }
        Ok(())
    }

    /// Handles a completed sync.
    pub(crate) fn synced(
        &mut self,
        op: SyncOp,
        result: Result<(), DiskError>,
        io: &mut DynIo<'_>,
    ) -> Result<(), LogError> {
        if self.log.synced(op, result, io.disk)?.is_some() {
            self.sync(io)?;
        }
        Ok(())
    }
}
