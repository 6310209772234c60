//! Recovery after an unclean shutdown: every batch from the recovery point on is read, a torn tail is truncated, indexes
//! and epochs are rebuilt.

use tribunal_common::{SaferPath, SaferPaths};
use tribunal_contract::{Disk, DiskError, DynDisk};
use tribunal_records::{BatchHeader, validate};

use crate::index::Indexes;
use crate::loss::{Loss, Unsound, claimed_end};
use crate::names::{LOG, segment_file};
use crate::recovery_point::Point;
use crate::scan::{Scan, Step};
use crate::segment::{Files, Segment};
use crate::transactions::Aborted;
use crate::{Checkpoints, EpochCache, LogConfig, RecoveryReport};

/// A log during its recovery.
pub(crate) struct Recovery<'a> {
    pub(crate) dir: &'a str,
    pub(crate) config: LogConfig,
    /// The offset up to which a hole between segments is the work of Kafka's cleaner.
    pub(crate) holes_to: i64,
    /// Whether such a hole was found.
    pub(crate) has_holes: bool,
    pub(crate) segments: Vec<Segment>,
    pub(crate) epochs: EpochCache,
    /// Whether the epoch checkpoint is missing or damaged. Every batch carries its epoch, so all batches are read.
    pub(crate) epochs_lost: bool,
    pub(crate) report: RecoveryReport,
    pub(crate) safer: SaferPaths,
    /// The recovery point in the file, confirmed or not. 0 if there is none.
    pub(crate) claimed_point: i64,
}

/// Where the scan begins.
#[derive(Default)]
pub(crate) struct Start {
    /// The index of the first segment to scan. The number of segments if none must be scanned.
    pub(crate) first: usize,
    /// The recovery point, if the folder is as it says.
    pub(crate) point: Option<i64>,
    /// The transactions that were aborted below that point.
    pub(crate) aborted: Aborted,
}

impl Recovery<'_> {
    /// Decides where the scan begins. `names` are the files of the folder, and `whole` says which segments had indexes.
    pub(crate) fn start(
        &mut self,
        Checkpoints { clean, cleaned, .. }: Checkpoints,
        names: &[String],
        whole: &[bool],
        disk: &mut DynDisk<'_>,
    ) -> Result<Start, DiskError> {
        if self.epochs_lost && self.segments.iter().any(|segment| segment.size > 0) {
            return Ok(Start::default());
        }
        // The snapshot of the producers at a point below the cleaner checkpoint is stale.
        let point = Point::read(self.dir, names, disk)?.filter(|point| point.offset >= cleaned);
        self.claimed_point = point.map_or(0, |point| point.offset);
        let at = point.and_then(|point| self.segments.iter().position(|segment| segment.base_offset == point.offset));
        let at = at.unwrap_or(0);
        let first = self.first_unusable(if clean { self.segments.len() } else { at }, whole, disk)?;
        let confirmed = match point {
            Some(point) if 0 < at && at <= first => self.confirm(point, at, names, disk)?.zip(Some(point.offset)),
            _ => None,
        };
        match confirmed {
            Some((aborted, point)) if clean || self.complete_epochs(at, disk)? => {
                self.report.from_point = !clean;
                Ok(Start { first, point: Some(point), aborted })
            }
            _ if clean => Ok(Start { first, ..Start::default() }),
            _ => Ok(Start::default()),
        }
    }

    /// The aborted transactions of the first `count` segments, if these are as the point says.
    fn confirm(
        &self,
        point: Point,
        count: usize,
        names: &[String],
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<Aborted>, DiskError> {
        let segments = &self.segments[..count];
        let Some(aborted) = Aborted::read(self.dir, names, segments, disk)? else { return Ok(None) };
        let found = Point::of(self.dir, point.offset, segments, aborted.below(point.offset), disk)?;
        Ok((found == point).then_some(aborted))
    }

    /// Adds the epochs of the batches before the checkpoint's first one: the checkpoint begins at the log start offset,
    /// which a crash may have taken back. Returns whether the epochs then fit the first `count` segments.
    fn complete_epochs(&mut self, count: usize, disk: &mut DynDisk<'_>) -> Result<bool, DiskError> {
        let known = self.epochs.entries().first().map_or(i32::MAX, |entry| entry.epoch);
        let mut epochs = EpochCache::default();
        for segment in &self.segments[..count] {
            let mut scan = Scan::new(segment.files.log, 0, segment.size);
            let mut expected = segment.base_offset;
            while epochs.latest().is_none_or(|latest| latest.epoch < known) {
                match scan.next(disk)? {
                    Step::Batch { header, bytes, .. }
                        if self.config.follows(expected, header.base_offset) && validate(&bytes).is_ok() =>
                    {
                        epochs.assign(header.partition_leader_epoch, header.base_offset);
                        expected = header.next_offset();
                    }
                    Step::End => break,
                    Step::Batch { .. } | Step::Broken(_) => return Ok(false),
                }
            }
        }
        for entry in self.epochs.entries() {
            epochs.assign(entry.epoch, entry.start_offset);
        }
        let last = self.segments[count - 1].last_batch.epoch;
        let fits = epochs.epoch_for_offset(self.segments[count].base_offset - 1) == Some(last);
        if fits {
            self.epochs = epochs;
        }
        Ok(fits)
    }

    /// The index of the first segment before `first` whose files are not usable without a scan, or else `first`.
    fn first_unusable(&mut self, first: usize, whole: &[bool], disk: &mut DynDisk<'_>) -> Result<usize, DiskError> {
        let nexts: Vec<_> = self.segments.iter().skip(1).map(|s| Some(s.base_offset)).chain([None]).collect();
        for (i, segment) in self.segments.iter_mut().enumerate().take(first) {
            let indexes = if whole[i] { segment.read_indexes(disk)? } else { None };
            let end = match indexes {
                Some(indexes) => segment.read_end(&indexes, disk)?,
                None => None,
            };
            let meets = |end| nexts[i].is_none_or(|next| self.config.meets(end, next, self.holes_to));
            if !end.is_some_and(meets) {
                return Ok(i);
            }
            self.has_holes |= end < nexts[i];
        }
        Ok(first)
    }

    /// Scans all segments from `first` on. Returns the log end offset and the indexes of the last segment.
    pub(crate) fn scan_from(
        &mut self,
        first: usize,
        disk: &mut DynDisk<'_>,
        on_batch: &mut impl FnMut(&BatchHeader),
    ) -> Result<(i64, Indexes), DiskError> {
        let Some(from) = self.segments.get(first) else {
            return self.end_of_trusted(disk);
        };
        let mut expected = from.base_offset;
        self.report.scanned_from = expected;
        self.epochs.truncate_from_end(expected);
        let mut indexes = Indexes::default();
        let mut i = first;
        while i < self.segments.len() {
            let base = self.segments[i].base_offset;
            if i > first && base < expected && self.config.gaps {
                // Compaction has put this segment's records into the one before, and a power loss brought it back.
                let replaced = self.segments.remove(i);
                self.drop_segment(&replaced, disk)?;
                continue;
            }
            if i > first && !self.config.meets(expected, base, self.holes_to) {
                self.safer.add_if(SaferPath::SegmentGap, expected < base);
                let why = Unsound::Place { expected, found: base };
                self.report.loss = Some(Loss::new(expected, base, 0, why));
                self.remove_from(i, disk)?;
                break;
            }
            self.has_holes |= expected < base;
            expected = expected.max(base);
            let closed = i + 1 < self.segments.len();
            let intact;
            (expected, indexes, intact) = self.scan_segment(i, closed, expected, disk, on_batch)?;
            if !intact {
                self.remove_from(i + 1, disk)?;
            }
            i += 1;
        }
        Ok((expected, indexes))
    }

    /// Reads one segment, truncates it at the first batch that is not sound, and corrects its indexes. Returns the next
    /// offset, the indexes, and whether the whole segment was sound.
    fn scan_segment(
        &mut self,
        i: usize,
        closed: bool,
        mut expected: i64,
        disk: &mut DynDisk<'_>,
        on_batch: &mut impl FnMut(&BatchHeader),
    ) -> Result<(i64, Indexes, bool), DiskError> {
        let on_disk = self.segments[i].read_indexes(disk)?;
        let (scanned, later) = self.segments.split_at_mut(i + 1);
        let segment = &mut scanned[i];
        let size = segment.size;
        *segment = Segment::new(segment.base_offset, segment.files);
        let mut indexes = Indexes::default();
        let mut scan = Scan::new(segment.files.log, 0, size);
        let unsound = loop {
            let (position, header, bytes) = match scan.next(disk)? {
                Step::Batch { position, header, bytes } => (position, header, bytes),
                Step::End => break None,
                Step::Broken(error) => break Some(Unsound::Batch(error)),
            };
            if !self.config.follows(expected, header.base_offset)
                || header.last_offset() - segment.base_offset > i64::from(i32::MAX)
            {
                break Some(Unsound::Place { expected, found: header.base_offset });
            }
            // No checksum covers a base offset, and compaction leaves gaps. But if the batch would fit exactly between its
            // neighbours without the gap, its offset has rotted.
            if header.base_offset > expected {
                let after = disk.read(segment.files.log, position + bytes.len() as u64, 8)?;
                let next = after.first_chunk().map(|base| i64::from_be_bytes(*base));
                // A power loss may bring back segments that were merged into this one.
                let ends_merged = || later.iter().any(|later| later.base_offset == header.next_offset());
                let next = next.or_else(|| later.first().filter(|_| !ends_merged()).map(|next| next.base_offset));
                if next == Some(expected + i64::from(header.last_offset_delta) + 1) {
                    break Some(Unsound::Place { expected, found: header.base_offset });
                }
            }
            // After a power loss, a segment of an older history may exist again although a truncation had removed it.
            if position == 0 && self.epochs.latest().is_some_and(|l| l.epoch > header.partition_leader_epoch) {
                break Some(Unsound::OlderEpoch(header.partition_leader_epoch));
            }
            if let Err(error) = validate(&bytes) {
                break Some(Unsound::Batch(error));
            }
            segment.note(&header);
            let relative = segment.relative(header.last_offset());
            indexes.add(relative, position as u32, segment.newest(), self.config.index_interval_bytes);
            self.epochs.assign(header.partition_leader_epoch, header.base_offset);
            expected = header.next_offset();
            on_batch(&header);
        };
        let intact = segment.size == size;
        if let Some(why) = unsound {
            let bytes = size - segment.size;
            let mut loss = Loss { bytes, ..Loss::new(expected, segment.base_offset, segment.size, why) };
            loss.until = claimed_end(segment.files.log, (segment.size, size), expected, self.config, disk)?;
            self.report.loss = Some(loss);
            self.report.truncated_bytes += bytes;
            disk.truncate(segment.files.log, segment.size)?;
        }
        if closed && intact {
            indexes.add_time(segment.newest());
        }
        if on_disk.as_ref() != Some(&indexes) {
            segment.write_indexes(&indexes, disk)?;
            self.report.rebuilt_indexes += 1;
        }
        segment.index_dirty = true;
        Ok((expected, indexes, intact))
    }

    /// Removes segment `i` and all later ones. They follow a hole or belong to another history.
    fn remove_from(&mut self, i: usize, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        while self.segments.len() > i {
            if let Some(segment) = self.segments.pop() {
                self.report.truncated_bytes += segment.size;
                if let Some(loss) = &mut self.report.loss {
                    let base = segment.base_offset;
                    let until = claimed_end(segment.files.log, (0, segment.size), base, self.config, disk)?;
                    loss.until = loss.until.max(until);
                    loss.bytes += segment.size;
                    loss.removed += 1;
                    loss.last_segment = loss.last_segment.max(base);
                }
                self.drop_segment(&segment, disk)?;
            }
        }
        Ok(())
    }

    fn drop_segment(&self, segment: &Segment, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        segment.files.close(disk);
        // The records are removed first: a later start removes indexes without records.
        disk.remove(&segment_file(self.dir, segment.base_offset, LOG))?;
        Files::remove(self.dir, segment.base_offset, "", disk)
    }

    /// The log end offset and the indexes of a log that needs no scan.
    fn end_of_trusted(&mut self, disk: &mut DynDisk<'_>) -> Result<(i64, Indexes), DiskError> {
        let Some(last) = self.segments.last() else {
            return Ok((0, Indexes::default()));
        };
        let indexes = last.read_indexes(disk)?.unwrap_or_default();
        let from = indexes.offsets.last().map_or(0, |e| u64::from(e.position));
        let mut scan = Scan::new(last.files.log, from, last.size);
        let mut end = last.base_offset;
        while let Step::Batch { header, .. } = scan.next(disk)? {
            end = header.next_offset();
        }
        self.report.scanned_from = end;
        Ok((end, indexes))
    }
}
