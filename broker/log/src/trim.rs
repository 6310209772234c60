//! Removal of records: from the end (truncation) and from the start (retention).

use tribunal_contract::{Disk, DynDisk, Time};
use tribunal_records::BatchHeader;

use crate::LogError;
use crate::log::Log;
use crate::segment::{Files, Segment};

impl Log {
    /// Removes the records from `offset` on, in whole batches, so the new end offset may be lower than `offset`. Leader
    /// epochs that begin there are removed too, even if no record is. Returns the end offset.
    pub fn truncate_to<D: Disk>(&mut self, offset: i64, disk: &mut D) -> Result<i64, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        if offset >= self.end_offset {
            self.sync.epochs_dirty |= self.epochs.truncate_from_end(offset);
            return Ok(self.end_offset);
        }
        self.give_up_cleaning(disk)?;
        if offset < self.segments[0].base_offset {
            self.truncate_fully_and_start_at(offset, disk)?;
            return Ok(self.end_offset);
        }
        let keep = self.segment_of(offset);
        let cut = self.first_batch(keep, offset, disk)?;
        if let Some((position, header)) = cut.filter(|(_, header)| header.base_offset != offset) {
            // Logs diverge between batches. A batch that contains the offset may have rotted, so that it seems to
            // extend too far.
            let read = disk.read(self.segments[keep].files.log, position, header.total_size());
            tribunal_records::validate(&read.map_err(LogError::disk("read records"))?)?;
            if header.base_offset > offset && !self.follows_a_gap(keep, position, &header, disk)? {
                return Err(LogError::NotContiguous { expected: offset, got: header.base_offset });
            }
        }
        self.changes_from(offset, disk)?;
        let reopened = keep + 1 < self.segments.len();
        while self.segments.len() > keep + 1 {
            if let Some(segment) = self.segments.pop() {
                self.doom(&segment, true, disk)?;
            }
        }
        let active = &mut self.segments[keep];
        // Compaction may have removed what was at the offset.
        let (position, end) =
            cut.map_or((active.size, offset), |(position, header)| (position, header.base_offset.min(offset)));
        let files = active.files;
        // The indexes are valid only for the size that the segment has had.
        let read = reopened.then(|| active.read_indexes(disk));
        active.size = position;
        (active.log_dirty, active.index_dirty, active.was_cut) = (true, true, true);
        if let Some(read) = read {
            *self.indexes = self.wrote("read an index", read)?.unwrap_or_default();
        }
        let done = disk.truncate(files.log, position);
        self.wrote("truncate records", done)?;
        let active = &mut self.segments[keep];
        self.indexes.0.truncate((end - active.base_offset).clamp(0, i64::from(u32::MAX)) as u32);
        let done = active.cut_index_files(&self.indexes, disk);
        self.wrote("truncate an index", done)?;
        let done = self.segments[keep].read_end(&self.indexes, disk);
        // The log ends with its last batch, as it does when it is opened again. What compaction has removed behind that batch is
        // fetched again: the records that had replaced it may be among those that go now.
        let end = self.wrote("read a segment", done)?.map_or(end, |last| last.min(end));
        match reopened {
            true => self.tail.clear(),
            false => self.tail.retain(|t| t.position < position),
        }
        self.end_offset = end;
        self.cleaner.cut_to(end);
        self.start_offset = self.start_offset.min(end);
        self.sync.epochs_dirty |= self.epochs.truncate_from_end(end);
        self.sync.cut_to(end);
        self.cut_producers(disk)?;
        Ok(end)
    }

    /// Whether compaction explains that no batch is before this one of segment `i` at some offset. No checksum covers a base
    /// offset, so one that has rotted is known by reaching into what follows.
    fn follows_a_gap(
        &self,
        i: usize,
        position: u64,
        header: &BatchHeader,
        disk: &mut DynDisk<'_>,
    ) -> Result<bool, LogError> {
        if !self.config.gaps {
            return Ok(false);
        }
        let after = disk.read(self.segments[i].files.log, position + header.total_size() as u64, 8);
        let after = after.map_err(LogError::disk("read records"))?;
        let next = after.first_chunk().map_or(self.segment_end(i), |base| i64::from_be_bytes(*base));
        Ok(header.next_offset() <= next)
    }

    /// Discards the whole log, which then begins at `offset`. For a follower whose log ends before its leader's begins.
    pub fn truncate_fully_and_start_at<D: Disk>(&mut self, offset: i64, disk: &mut D) -> Result<(), LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        self.give_up_cleaning(disk)?;
        self.changes_from(0, disk)?;
        self.disown_deleted(disk)?;
        while let Some(segment) = self.segments.pop() {
            self.doom(&segment, true, disk)?;
        }
        self.begin_anew(offset, disk)
    }

    /// Makes the log an empty one at `offset`. It must have no segment left but an empty one that begins there.
    fn begin_anew(&mut self, offset: i64, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if self.segments.is_empty() {
            let created = Files::create(&self.dir, offset, disk);
            let files = self.wrote("create a segment", created)?;
            self.segments.push(Segment::new(offset, files));
        }
        self.cleaner.cut_to(offset);
        *self.indexes = Default::default();
        self.tail.clear();
        (self.start_offset, self.end_offset) = (offset, offset);
        self.sync.epochs_dirty |= self.epochs.clear();
        self.sync.restart_at(offset);
        self.sync.names_dirty = true;
        self.forget_producers(disk)?;
        Ok(())
    }

    /// Discards all records, and continues at the same end offset. For a follower none of whose
    /// records its leader has any more. Returns whether anything was discarded. The end offset survives a power loss,
    /// unless [`Log::is_swapping`].
    ///
    /// Raising the log start offset would not be enough: the records would stay on disk, and a crash may bring them
    /// back before the log start offset is written.
    ///
    /// The log is known to agree with the leader's below `agreed`. Producers with a later batch are forgotten: the leader may
    /// have another record there, and a batch that is sent again would be acknowledged without being in any log.
    pub fn forget_all<D: Disk>(&mut self, agreed: i64, disk: &mut D) -> Result<bool, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        let end = self.end_offset;
        if self.segments.first().is_none_or(|segment| segment.base_offset >= end) {
            return Ok(false);
        }
        // A later leader would take an epoch that has diverged as a reason to truncate below the end.
        let latest = self.latest_epoch().filter(|_| agreed >= end);
        let mut producers = self.producers.clone();
        // The leader cannot tell any more whether this log has diverged, and it may have a marker where this log has records.
        // A transaction that is really open begins again with its next batch.
        producers.forget_transactions();
        producers.forget_from(agreed);
        self.give_up_cleaning(disk)?;
        self.changes_from(0, disk)?;
        // The segments go as by retention, after which recovery still finds the end offset. This replica may be in sync, and a
        // power loss amid a truncation may leave no segment at all.
        let old = self.segments.partition_point(|segment| segment.base_offset < end);
        for segment in self.segments.drain(..old).collect::<Vec<_>>() {
            self.doom(&segment, false, disk)?;
        }
        self.begin_anew(end, disk)?;
        self.keep_producers(producers, disk)?;
        if let Some(epoch) = latest {
            self.assign_epoch(epoch, end);
        }
        Ok(true)
    }

    /// Raises the log start offset (for DeleteRecords, or to a follower's leader's log start offset). The caller must
    /// not let it pass the high watermark. Returns whether it rose. [`Log::retain`] then frees the space.
    pub fn delete_records_before(&mut self, offset: i64) -> bool {
        let offset = offset.min(self.end_offset);
        if offset <= self.start_offset {
            return false;
        }
        self.start_offset = offset;
        self.epochs.truncate_from_start(offset);
        self.sync.epochs_dirty = true;
        true
    }

    /// Puts the oldest segments out of use that are too old, exceed the size limit, or lie below the log start offset.
    /// All of them must lie completely below `high_watermark`. Returns their number. Their files are removed after the
    /// next sync round.
    ///
    /// Only the snapshot after these segments still knows their producers. While it is not durable, the log start offset
    /// rises but the segments stay. A call after the next sync round counts them again, and removes them.
    pub fn retain<D: Disk>(&mut self, now: Time, high_watermark: i64, disk: &mut D) -> Result<usize, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        let old = self.expired(now, high_watermark);
        let large = self.oversized(high_watermark);
        let below = self.segments.windows(2).take_while(|w| w[1].base_offset <= self.start_offset).count();
        let count = old.max(large).max(below);
        // Next time: until a cleaned segment has its name for good, the segments that it replaces may come back.
        if count == 0 || self.is_swapping() {
            return Ok(0);
        }
        self.give_up_cleaning(disk)?;
        self.changes_from(0, disk)?;
        if count == self.segments.len() {
            self.roll(disk)?;
        }
        let start = self.segments[count].base_offset;
        let is_replaced = |&n: &usize| !self.snapshots.awaits_sync(self.segments[n].base_offset);
        let replaced = (1..=count).rfind(is_replaced).unwrap_or(0);
        let doomed: Vec<_> = self.segments.drain(..replaced).collect();
        for (n, segment) in doomed.iter().enumerate() {
            self.doom(segment, false, disk)?;
            // These records are gone, even if a later step fails.
            self.delete_records_before(doomed.get(n + 1).map_or(start, |next| next.base_offset));
        }
        self.delete_records_before(start);
        self.remove_old_snapshots(disk)?;
        Ok(count)
    }

    /// The number of oldest segments that contain only records older than `retention.ms`.
    fn expired(&self, now: Time, high_watermark: i64) -> usize {
        let Some(limit) = self.config.retention_ms.filter(|_| self.config.delete) else {
            return 0;
        };
        let now = now.as_millis();
        self.count_from_start(high_watermark, |s| s.max_timestamp >= 0 && now.saturating_sub(s.max_timestamp) > limit)
    }

    /// The number of oldest segments that can be removed while the log keeps at least `retention.bytes`.
    fn oversized(&self, high_watermark: i64) -> usize {
        let Some(limit) = self.config.retention_bytes.filter(|_| self.config.delete) else {
            return 0;
        };
        let mut excess = self.size().saturating_sub(limit);
        self.count_from_start(high_watermark, |segment| {
            let goes = segment.size <= excess;
            excess -= if goes { segment.size } else { 0 };
            goes
        })
    }

    fn count_from_start(&self, high_watermark: i64, mut goes: impl FnMut(&Segment) -> bool) -> usize {
        let last = self.segments.len() - 1;
        let allowed =
            |(i, s): &(usize, &Segment)| self.segment_end(*i) <= high_watermark && !(*i == last && s.size == 0);
        self.segments.iter().enumerate().take_while(allowed).take_while(|(_, s)| goes(s)).count()
    }
}
