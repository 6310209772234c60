//! The recovery point: the base offset of the segment at which recovery begins after an unclean shutdown.
//!
//! Kafka believes its `recovery-point-offset-checkpoint`, so a number that is too high hides torn batches. Our point is
//! in the log's own folder, with a fingerprint of what it vouches for. If the folder is not as the fingerprint says,
//! recovery reads the whole log. So the file needs no sync, and it may be lost, old or rotten.
//!
//! The fingerprint does not cover the inside of a segment. Three rules do:
//!
//! 1. A truncation below the point removes the file, and the sync of the truncation covers that. A follower waits for
//!    this sync before it fetches the same batches again, and a leader writes batches of another epoch.
//! 2. A broker that meets a rotten batch removes the file, so that the next start finds the batch.
//! 3. After a failed sync, pages that count as clean are not on the medium. A mark in the folder keeps later
//!    incarnations from vouching for them. Linux reports a failure that no process has seen to the next sync.

use bytes::{BufMut, Bytes};
use tribunal_contract::{Disk, DiskError, DynDisk};

use crate::names::{RECOVERY_POINT, SNAPSHOT, SYNC_FAILED, segment_file};
use crate::replace::read_file;
use crate::segment::Segment;
use crate::transactions::AbortedTransaction;
use crate::{Log, LogError, text};

/// Fewer bytes than this, or than half a segment, are read so quickly that they get no point.
const LEAST_BYTES: u64 = 512 << 10;

/// The contents of the file: Kafka's format of checkpoints, with the one entry `<offset> <fingerprint>`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Point {
    pub(crate) offset: i64,
    fingerprint: u32,
}

/// What an open log knows of its point.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PointState {
    /// The offset in the file. `None` if there is no file.
    written: Option<i64>,
    /// The offset below which a failed sync may have lost pages. `None` if the folder has no mark.
    doubted_below: Option<i64>,
}

impl Point {
    /// Reads the point in `dir`. `None` if the file is missing or damaged.
    pub(crate) fn read(dir: &str, names: &[String], disk: &mut DynDisk<'_>) -> Result<Option<Point>, DiskError> {
        if !names.iter().any(|name| name == RECOVERY_POINT) {
            return Ok(None);
        }
        let bytes = read_file(&format!("{dir}/{RECOVERY_POINT}"), disk)?.unwrap_or_default();
        let mut point = None;
        let read = text::read_checkpoint(&bytes, |line| {
            let (offset, fingerprint) = line.split_once(' ')?;
            point = Some(Point { offset: offset.parse().ok()?, fingerprint: fingerprint.parse().ok()? });
            Some(())
        });
        Ok(point.filter(|_| read.is_ok()))
    }

    /// The point at `offset`, after these segments and their aborted transactions.
    pub(crate) fn of(
        dir: &str,
        offset: i64,
        segments: &[Segment],
        aborted: &[AbortedTransaction],
        disk: &mut DynDisk<'_>,
    ) -> Result<Point, DiskError> {
        let mut facts = Vec::new();
        facts.put_i64(offset);
        for segment in segments {
            facts.put_i64(segment.base_offset);
            facts.put_u64(segment.size);
            facts.put_i64(segment.max_timestamp);
            facts.put_i32(segment.last_batch.epoch);
            facts.put_u32(segment.last_batch.crc);
        }
        aborted.iter().for_each(|entry| entry.encode(&mut facts));
        facts.put(read_file(&segment_file(dir, offset, SNAPSHOT), disk)?.unwrap_or_default());
        Ok(Point { offset, fingerprint: crc_fast::crc32_iscsi(&facts) })
    }
}

impl Log {
    /// The offset at which recovery would begin after an unclean shutdown. `None` if it would read the whole log.
    pub fn recovery_point(&self) -> Option<i64> {
        self.point.written
    }

    /// Moves the recovery point to the last segment before which everything is durable and below `high_watermark`. It
    /// touches the disk only if the point moves.
    pub fn move_recovery_point<D: Disk>(&mut self, high_watermark: i64, disk: &mut D) -> Result<(), LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        // A round that covers a record of a segment began after the segment did. So it also covers the indexes of the
        // segment before, the snapshot between them, and their names.
        let at = self.segment_of(high_watermark.min(self.flushed_offset() - 1));
        let (before, offset) = (&self.segments[..at], self.segments[at].base_offset);
        if at == 0 || self.point.written >= Some(offset) || self.is_cleaning() || self.sync.rewritten {
            return Ok(());
        }
        let least = LEAST_BYTES.min(u64::from(self.config.segment_bytes) / 2);
        let is_small = before.iter().map(|segment| segment.size).sum::<u64>() < least;
        let is_doubted = self.point.doubted_below > Some(before[0].base_offset);
        if is_small || is_doubted || self.snapshots.is_stale(offset) {
            return Ok(());
        }
        if self.point.doubted_below.take().is_some() {
            let removed = self.remove_small(SYNC_FAILED, disk);
            self.wrote("remove the mark of a failed sync", removed)?;
        }
        let written = self.write_point(at, disk);
        self.wrote("write the recovery point", written)
    }

    fn write_point(&mut self, at: usize, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        let offset = self.segments[at].base_offset;
        let point = Point::of(&self.dir, offset, &self.segments[..at], self.aborted.below(offset), disk)?;
        let file = disk.create(&format!("{}/{RECOVERY_POINT}", self.dir))?;
        self.point.written = Some(offset);
        let written = disk.append(file, Bytes::from(format!("0\n1\n{offset} {}\n", point.fingerprint)));
        disk.close(file);
        written.map(|_| ())
    }

    /// Lets the next recovery read the whole log, because a batch may have rotted. It works in a log that has failed too.
    pub fn drop_recovery_point<D: Disk>(&mut self, disk: &mut D) -> Result<(), DiskError> {
        let disk = &mut disk.erased();
        if self.point.written.take().is_none() {
            return Ok(());
        }
        self.sync.names_dirty = true;
        self.remove_small(RECOVERY_POINT, disk)
    }

    /// Removes the point if it vouches for `offset`, because the records from there on are about to change.
    pub(crate) fn changes_from(&mut self, offset: i64, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if self.point.written <= Some(offset) {
            return Ok(());
        }
        let dropped = self.drop_recovery_point(disk);
        self.wrote("remove the recovery point", dropped)
    }

    /// Takes over the point that opening the log has accepted. Any other one is removed: the log may grow into its
    /// fingerprint again.
    pub(crate) fn adopt_point(
        &mut self,
        accepted: Option<i64>,
        names: &[String],
        disk: &mut DynDisk<'_>,
    ) -> Result<(), LogError> {
        let has = |wanted: &str| names.iter().any(|name| name == wanted);
        self.point.doubted_below = has(SYNC_FAILED).then_some(self.end_offset);
        self.point.written = accepted.or(has(RECOVERY_POINT).then_some(i64::MAX));
        self.changes_from(accepted.unwrap_or(0), disk)
    }

    /// Leaves the mark of a failed sync. The mark needs no sync: it matters only as long as the page cache lives.
    pub(crate) fn mark_failed_sync(&self, disk: &mut DynDisk<'_>) {
        // The log fails anyway, and reports the error of the sync.
        if let Ok(mark) = disk.create(&format!("{}/{SYNC_FAILED}", self.dir)) {
            disk.close(mark);
        }
    }

    fn remove_small(&self, name: &str, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        match disk.remove(&format!("{}/{name}", self.dir)) {
            Err(DiskError::NotFound | DiskError::NotAFile) => Ok(()),
            removed => removed,
        }
    }
}
