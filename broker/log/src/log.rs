//! The log of one partition replica.

use std::collections::VecDeque;

use tribunal_common::SaferPaths;
use tribunal_contract::{Derived, Disk, DiskError, prefetch};

use crate::clean::Cleaner;
use crate::index::Indexes;
use crate::producers::{Producers, Snapshots};
use crate::recovery_point::PointState;
use crate::segment::{Files, Segment};
use crate::sync::SyncState;
use crate::transactions::Aborted;
use crate::{EpochCache, LogConfig, LogError, names};

/// A partition's log: its segments with their indexes, its leader-epoch cache, and the state of its durability.
///
/// It always has a segment, and the last one is active. Its offsets run from [`Log::start_offset`] to
/// [`Log::end_offset`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Log {
    pub(crate) dir: String,
    pub(crate) config: LogConfig,
    pub(crate) segments: Vec<Segment>,
    pub(crate) start_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) epochs: EpochCache,
    pub(crate) producers: Producers,
    pub(crate) snapshots: Snapshots,
    pub(crate) aborted: Aborted,
    pub(crate) sync: SyncState,
    pub(crate) failed: bool,
    pub(crate) cleaner: Cleaner,
    pub(crate) point: PointState,
    pub(crate) safer: SaferPaths,
    /// The indexes of the active segment.
    pub(crate) indexes: Derived<Indexes>,
    /// The last batches of the active segment, so that reads near the end need no search and no header.
    pub(crate) tail: Derived<VecDeque<TailBatch>>,
}

/// The position of one of the last batches in the active segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TailBatch {
    pub(crate) base_offset: i64,
    pub(crate) last_offset: i64,
    pub(crate) position: u64,
    pub(crate) size: u64,
}

/// The number of batches in the tail. A follower or a tailing consumer normally lags behind by less.
pub(crate) const TAIL_BATCHES: usize = 64;

impl Log {
    /// Creates an empty log in `dir` that begins at `start_offset`. Returns `Err(Exists)` if there already is one.
    pub fn create<D: Disk>(dir: &str, config: LogConfig, start_offset: i64, disk: &mut D) -> Result<Log, LogError> {
        let disk = &mut disk.erased();
        let names = disk.list(dir).map_err(LogError::disk("list the log folder"))?;
        if names.iter().any(|name| matches!(names::classify(name), names::Entry::Log(_))) {
            return Err(LogError::Exists);
        }
        let files = Files::create(dir, start_offset, disk).map_err(LogError::disk("create a segment"))?;
        Ok(Log {
            dir: dir.to_owned(),
            config,
            segments: vec![Segment::new(start_offset, files)],
            start_offset,
            end_offset: start_offset,
            epochs: EpochCache::default(),
            producers: Producers::default(),
            snapshots: Snapshots::of(&names, 0),
            aborted: Aborted::default(),
            sync: SyncState::new(start_offset),
            failed: false,
            cleaner: Cleaner::default(),
            point: PointState::default(),
            safer: SaferPaths::default(),
            indexes: Derived::default(),
            tail: Derived::default(),
        })
    }

    /// [Prefetches](prefetch) the start and end offsets, and what the last stable offset follows from.
    #[inline]
    pub fn prefetch_offsets(&self) {
        prefetch(&self.start_offset);
        prefetch(&self.end_offset);
        prefetch(&self.producers);
    }

    /// [Prefetches](prefetch) what an append, or a read near the end, needs beside the log itself.
    #[inline]
    pub fn prefetch_end(&self) {
        if let Some(segment) = self.segments.last() {
            prefetch(segment);
        }
        if let Some(epoch) = self.epochs.entries().last() {
            prefetch(epoch);
        }
        if let Some(batch) = self.tail.back() {
            prefetch(batch);
        }
        if let Some(entry) = self.indexes.offsets.last() {
            prefetch(entry);
        }
        if let Some((_, producer)) = self.producers.iter().next() {
            prefetch(producer);
        }
    }

    /// The paths that were safer than Kafka's, until the caller reports them.
    pub fn safer_paths(&mut self) -> &mut SaferPaths {
        &mut self.safer
    }

    /// The folder of the log.
    pub fn dir(&self) -> &str {
        &self.dir
    }

    /// The configuration.
    pub fn config(&self) -> &LogConfig {
        &self.config
    }

    /// Sets the configuration for the following appends.
    pub fn set_config(&mut self, config: LogConfig) {
        self.config = config;
    }

    /// The log start offset: the first offset that may be read.
    pub fn start_offset(&self) -> i64 {
        self.start_offset
    }

    /// The log end offset: the offset of the next record.
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// The size of the records in all segments, in bytes.
    pub fn size(&self) -> u64 {
        self.segments.iter().map(|s| s.size).sum()
    }

    /// The base offsets of the segments, oldest first.
    pub fn segment_base_offsets(&self) -> impl Iterator<Item = i64> {
        self.segments.iter().map(|s| s.base_offset)
    }

    /// Whether a write or sync has failed. Nothing is written any more then.
    pub fn is_failed(&self) -> bool {
        self.failed
    }

    /// The leader epochs.
    pub fn epochs(&self) -> &EpochCache {
        &self.epochs
    }

    /// The latest leader epoch. `None` if the log never had one.
    pub fn latest_epoch(&self) -> Option<i32> {
        self.epochs.latest().map(|e| e.epoch)
    }

    /// The end offset of `epoch` in this log: see [`EpochCache::end_offset_for`].
    pub fn end_offset_for_epoch(&self, epoch: i32) -> Option<(i32, i64)> {
        self.epochs.end_offset_for(epoch, self.end_offset)
    }

    /// The leader epoch of the record at `offset`.
    pub fn epoch_for_offset(&self, offset: i64) -> Option<i32> {
        self.epochs.epoch_for_offset(offset)
    }

    /// Notes that a leader of `epoch` begins at `start_offset`, before it writes a record.
    pub fn assign_epoch(&mut self, epoch: i32, start_offset: i64) {
        if self.epochs.assign(epoch, start_offset) {
            self.sync.epochs_dirty = true;
        }
    }

    /// Closes the files without syncing them: see [`Log::prepare_close`]. The caller must ignore the completions of a
    /// sync round in flight.
    pub fn close<D: Disk>(self, disk: &mut D) {
        let disk = &mut disk.erased();
        self.segments.iter().for_each(|s| s.files.close(disk));
        self.close_cleaned(disk);
        self.sync.close(disk);
        self.snapshots.close(disk);
        self.aborted.close(disk);
    }

    pub(crate) fn active(&mut self) -> &mut Segment {
        self.segments.last_mut().expect("a log has a segment")
    }

    /// The index of the segment that contains `offset`, or would contain it.
    pub(crate) fn segment_of(&self, offset: i64) -> usize {
        self.segments.partition_point(|s| s.base_offset <= offset).saturating_sub(1)
    }

    /// The offset after the last record of a segment.
    pub(crate) fn segment_end(&self, i: usize) -> i64 {
        self.segments.get(i + 1).map_or(self.end_offset, |next| next.base_offset)
    }

    /// Returns an error if the log has failed.
    pub(crate) fn check(&self) -> Result<(), LogError> {
        if self.failed { Err(LogError::Failed) } else { Ok(()) }
    }

    /// Marks the log as failed if a change did not succeed.
    pub(crate) fn wrote<T>(&mut self, doing: &'static str, result: Result<T, DiskError>) -> Result<T, LogError> {
        result.map_err(|error| {
            self.failed = true;
            LogError::Disk { doing, error }
        })
    }
}
