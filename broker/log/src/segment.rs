//! A segment: its files, and the knowledge of it that must not require a read.

use bytes::Bytes;
use tribunal_contract::{Disk, DiskError, DynDisk, FileId};
use tribunal_records::{BatchHeader, NO_TIMESTAMP};

use crate::index::{Indexes, OFFSET_ENTRY, OffsetEntry, TIME_ENTRY, TimeEntry};
use crate::names::{INDEX, LOG, TIME_INDEX, segment_file};
use crate::scan::{Scan, Step};

/// A segment of the log. All segments except the last are closed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Segment {
    pub(crate) base_offset: i64,
    pub(crate) files: Files,
    /// The size of the records, in bytes.
    pub(crate) size: u64,
    /// The greatest timestamp of the first batch, from which `segment.ms` counts.
    pub(crate) first_timestamp: i64,
    /// The greatest timestamp in the segment.
    pub(crate) max_timestamp: i64,
    /// The last offset of the first batch with that timestamp.
    pub(crate) max_timestamp_offset: i64,
    /// The last batch. All zero if there is none.
    pub(crate) last_batch: LastBatch,
    /// Whether records were written since the last sync was requested.
    pub(crate) log_dirty: bool,
    /// Whether index entries that recovery will trust were written since then.
    pub(crate) index_dirty: bool,
    /// Whether the records' file was truncated. Until the truncation is durable, a power loss may undo it.
    pub(crate) was_cut: bool,
}

/// What tells the last batch of a segment from another one at its place.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct LastBatch {
    pub(crate) epoch: i32,
    pub(crate) crc: u32,
}

/// The open files of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Files {
    pub(crate) log: FileId,
    pub(crate) index: FileId,
    pub(crate) time_index: FileId,
}

impl Files {
    pub(crate) fn create(dir: &str, base_offset: i64, disk: &mut DynDisk<'_>) -> Result<Files, DiskError> {
        let mut create = |kind| disk.create(&segment_file(dir, base_offset, kind));
        Ok(Files { log: create(LOG)?, index: create(INDEX)?, time_index: create(TIME_INDEX)? })
    }

    pub(crate) fn close(self, disk: &mut DynDisk<'_>) {
        disk.close(self.log);
        disk.close(self.index);
        disk.close(self.time_index);
    }

    /// Removes the files named `<base offset>.<kind><suffix>`.
    pub(crate) fn remove(dir: &str, base_offset: i64, suffix: &str, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        for kind in [INDEX, TIME_INDEX, LOG] {
            match disk.remove(&(segment_file(dir, base_offset, kind) + suffix)) {
                Ok(()) | Err(DiskError::NotFound) => {}
                Err(e) => return Err(e),
            }
        }
        Ok(())
    }
}

impl Segment {
    pub(crate) fn new(base_offset: i64, files: Files) -> Segment {
        Segment {
            base_offset,
            files,
            size: 0,
            first_timestamp: NO_TIMESTAMP,
            max_timestamp: NO_TIMESTAMP,
            max_timestamp_offset: -1,
            last_batch: LastBatch::default(),
            log_dirty: false,
            index_dirty: false,
            was_cut: false,
        }
    }

    /// The `offset` relative to the segment. Offsets in a segment are at most `i32::MAX` above its base offset.
    pub(crate) fn relative(&self, offset: i64) -> u32 {
        (offset - self.base_offset).clamp(0, i64::from(i32::MAX)) as u32
    }

    /// Updates the state for a batch that begins at position `size`.
    pub(crate) fn note(&mut self, header: &BatchHeader) {
        if self.size == 0 {
            self.first_timestamp = header.max_timestamp;
        }
        self.note_last(header);
        self.size += header.total_size() as u64;
    }

    fn note_last(&mut self, header: &BatchHeader) {
        if header.max_timestamp > self.max_timestamp {
            self.max_timestamp = header.max_timestamp;
            self.max_timestamp_offset = header.last_offset();
        }
        self.last_batch = LastBatch { epoch: header.partition_leader_epoch, crc: header.crc };
    }

    pub(crate) fn newest(&self) -> TimeEntry {
        TimeEntry { timestamp: self.max_timestamp, relative: self.relative(self.max_timestamp_offset) }
    }

    /// Reads both indexes. `None` if they are not valid.
    pub(crate) fn read_indexes(&self, disk: &mut DynDisk<'_>) -> Result<Option<Indexes>, DiskError> {
        let offsets = read_all(self.files.index, disk)?;
        let times = read_all(self.files.time_index, disk)?;
        Ok(Indexes::decode(&offsets, &times, self.size))
    }

    /// Writes both indexes anew.
    pub(crate) fn write_indexes(&mut self, indexes: &Indexes, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        for (file, bytes) in
            [(self.files.index, indexes.encode_offsets()), (self.files.time_index, indexes.encode_times())]
        {
            disk.truncate(file, 0)?;
            if !bytes.is_empty() {
                disk.append(file, bytes)?;
            }
        }
        self.index_dirty = true;
        Ok(())
    }

    /// Truncates the index files to the entries that `indexes` still has.
    pub(crate) fn cut_index_files(&mut self, indexes: &Indexes, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        disk.truncate(self.files.index, (indexes.offsets.len() * OFFSET_ENTRY) as u64)?;
        disk.truncate(self.files.time_index, (indexes.times.len() * TIME_ENTRY) as u64)?;
        self.index_dirty = true;
        Ok(())
    }

    /// The position from which to search for `offset`, from the index on disk. For closed segments.
    pub(crate) fn floor_on_disk(&self, offset: i64, disk: &mut DynDisk<'_>) -> Result<u64, DiskError> {
        let relative = self.relative(offset);
        let entry = floor(self.files.index, OFFSET_ENTRY, disk, |bytes| {
            OffsetEntry::decode(bytes).is_some_and(|e| e.relative <= relative)
        })?;
        let position = entry.as_deref().and_then(OffsetEntry::decode).map_or(0, |e| u64::from(e.position));
        Ok(if position < self.size { position } else { 0 })
    }

    /// The last time entry at or below `timestamp`, from the index on disk. For closed segments.
    pub(crate) fn time_floor_on_disk(
        &self,
        timestamp: i64,
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<TimeEntry>, DiskError> {
        let entry = floor(self.files.time_index, TIME_ENTRY, disk, |bytes| {
            TimeEntry::decode(bytes).is_some_and(|e| e.timestamp <= timestamp)
        })?;
        Ok(entry.as_deref().and_then(TimeEntry::decode))
    }

    /// Sets the timestamps from the time index and from the batches after the last index entry. Returns the offset
    /// after the last record. `None` if those bytes are not batches, or if the last index entry does not point to a
    /// batch.
    pub(crate) fn read_end(&mut self, indexes: &Indexes, disk: &mut DynDisk<'_>) -> Result<Option<i64>, DiskError> {
        (self.first_timestamp, self.max_timestamp, self.max_timestamp_offset) = (NO_TIMESTAMP, NO_TIMESTAMP, -1);
        self.last_batch = LastBatch::default();
        if let Step::Batch { header, .. } = Scan::new(self.files.log, 0, self.size).next(disk)? {
            self.first_timestamp = header.max_timestamp;
        }
        if let Some(last) = indexes.times.last() {
            self.max_timestamp = last.timestamp;
            self.max_timestamp_offset = self.base_offset + i64::from(last.relative);
        }
        let last = indexes.offsets.last().copied().unwrap_or(OffsetEntry { relative: 0, position: 0 });
        let mut scan = Scan::new(self.files.log, u64::from(last.position), self.size);
        let (mut first, mut end) = (true, self.base_offset);
        loop {
            match scan.next(disk)? {
                Step::Batch { header, .. } => {
                    let at_entry = first && last.position > 0;
                    if at_entry && header.last_offset() != self.base_offset + i64::from(last.relative) {
                        return Ok(None);
                    }
                    first = false;
                    end = header.next_offset();
                    self.note_last(&header);
                }
                Step::End => return Ok(Some(end)),
                Step::Broken(_) => return Ok(None),
            }
        }
    }
}

fn read_all(file: FileId, disk: &mut DynDisk<'_>) -> Result<Bytes, DiskError> {
    let len = disk.len(file)?;
    disk.read(file, 0, len as usize)
}

/// Binary search in a file of entries of fixed size. Returns the last entry that is `low`, if the first one is.
fn floor(
    file: FileId,
    entry: usize,
    disk: &mut DynDisk<'_>,
    low: impl Fn(&[u8]) -> bool,
) -> Result<Option<Bytes>, DiskError> {
    let (mut from, mut to) = (0, disk.len(file)? / entry as u64);
    let mut best = None;
    while from < to {
        let middle = from.midpoint(to);
        let bytes = disk.read(file, middle * entry as u64, entry)?;
        if low(&bytes) {
            best = Some(bytes);
            from = middle + 1;
        } else {
            to = middle;
        }
    }
    Ok(best)
}
