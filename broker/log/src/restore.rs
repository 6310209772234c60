//! The log start offset after an unclean shutdown.
//!
//! The log-start checkpoint names topics, not topic ids, and may be older than the log: since then the topic may have
//! been deleted and created again, or the log truncated below the entry. The leader-epoch checkpoint is in the log's
//! own folder, and its first entry begins at the log start offset of the last sync. An entry of the log-start
//! checkpoint counts only as far as that file confirms it.

use tribunal_contract::Disk;

use crate::open::read_epochs;
use crate::{EpochEntry, Log, LogError};

/// Where a log begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct LogStart {
    /// The base offset of the first segment.
    pub segment: i64,
    /// The log start offset.
    pub offset: i64,
}

impl LogStart {
    pub(crate) fn lower_to(&mut self, limit: i64) {
        *self = LogStart { segment: self.segment.min(limit), offset: self.offset.min(limit) };
    }
}

impl Log {
    /// Where the log begins now.
    #[inline]
    pub fn start(&self) -> LogStart {
        let offset = self.start_offset;
        LogStart { segment: self.segments.first().map_or(offset, |first| first.base_offset), offset }
    }

    /// Where the log began at its last complete sync round. After a power loss it begins at `segment` or later, and its
    /// folder confirms an entry of the log-start checkpoint up to `offset`.
    #[inline]
    pub fn synced_start(&self) -> LogStart {
        self.sync.start
    }

    /// The text of the epoch checkpoint. A log whose records are all deleted may have no epoch left, and the file must
    /// still confirm its start.
    pub(crate) fn epoch_checkpoint(&self) -> String {
        let mut epochs = self.epochs.clone();
        if epochs.latest().is_none()
            && let Some(last) = self.segments.iter().rfind(|segment| segment.size > 0)
        {
            epochs.assign(last.last_batch.epoch, self.start_offset);
        }
        epochs.encode()
    }

    /// The first entry of the epoch checkpoint in `dir`. `None` if the file is missing or damaged. The caller must read
    /// it before [`Log::open`], which replaces the file.
    pub fn first_epoch_on_disk<D: Disk>(dir: &str, disk: &mut D) -> Result<Option<EpochEntry>, LogError> {
        let disk = &mut disk.erased();
        Ok(read_epochs(dir, disk)?.and_then(|epochs| epochs.entries().first().copied()))
    }

    /// Raises the start offset of a recovered log to `start`, its entry in the log-start checkpoint, as far as `first`
    /// confirms it. `first` is the result of [`Log::first_epoch_on_disk`] before the recovery. Returns whether the log
    /// start offset has risen.
    ///
    /// As in Kafka, a log that ends below `start` is emptied and begins there: all its remaining records were deleted.
    pub fn restore_start<D: Disk>(
        &mut self,
        start: i64,
        first: Option<EpochEntry>,
        disk: &mut D,
    ) -> Result<bool, LogError> {
        let Some(first) = first else { return Ok(false) };
        let start = start.min(first.start_offset);
        if start <= self.start_offset() {
            return Ok(false);
        }
        // A later epoch means that the log was truncated and written again after the checkpoints. An earlier one is usual: the
        // log start may have risen once more, and compaction may have removed the first records of `first`.
        if self.epoch_for_offset(start - 1) > Some(first.epoch) {
            return Ok(false);
        }
        if start <= self.end_offset() {
            return Ok(self.delete_records_before(start));
        }
        self.truncate_fully_and_start_at(start, disk)?;
        self.assign_epoch(first.epoch, start);
        Ok(true)
    }
}
