//! Appending to the log.

use bytes::Bytes;
use tribunal_contract::{Disk, DiskError, DynDisk, Time};
use tribunal_records::{
    Append, Batch, BatchError, BatchHeader, BatchHeaders, NO_TIMESTAMP, TimestampType, assign, validate,
};

use crate::log::{TAIL_BATCHES, TailBatch};
use crate::segment::{Files, Segment};
use crate::{Log, LogError};

/// The result of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AppendInfo {
    /// The offset of the first record.
    pub first_offset: i64,
    /// The offset of the last record.
    pub last_offset: i64,
    /// The greatest timestamp, in milliseconds. -1 if no record has one.
    pub max_timestamp: i64,
    /// The append time that the leader stamped the batches with, in milliseconds. -1 if the topic does not use
    /// LogAppendTime.
    pub append_time: i64,
    /// The number of batches.
    pub batches: u32,
    /// The number of bytes.
    pub bytes: usize,
    /// The CRC-32C of the last batch in the log. A stamped append time changes it.
    pub crc: u32,
}

impl AppendInfo {
    fn new(first_offset: i64) -> AppendInfo {
        AppendInfo {
            first_offset,
            last_offset: first_offset - 1,
            max_timestamp: NO_TIMESTAMP,
            append_time: NO_TIMESTAMP,
            batches: 0,
            bytes: 0,
            crc: 0,
        }
    }

    fn add(&mut self, header: &BatchHeader) {
        self.last_offset = header.last_offset();
        self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
        self.batches += 1;
        self.bytes += header.total_size();
        self.crc = header.crc;
    }
}

impl Log {
    /// Appends one or more batches as the leader of `leader_epoch`. Gives them offsets, the epoch and, if the topic
    /// uses LogAppendTime, the append time. The batches must have been validated: their checksums are not checked
    /// again.
    pub fn append_as_leader<D: Disk>(
        &mut self,
        batches: Bytes,
        leader_epoch: i32,
        now: Time,
        disk: &mut D,
    ) -> Result<AppendInfo, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        if batches.len() as u64 > u64::from(self.config.segment_bytes) {
            return Err(LogError::BatchListTooLarge { size: batches.len(), max: self.config.segment_bytes });
        }
        let append_time = (self.config.timestamp_type == TimestampType::LogAppendTime).then(|| now.as_millis());
        let mut info = AppendInfo::new(self.end_offset);
        let max = self.config.max_message_bytes;
        let mut too_large = None;
        let batches = assign(batches, Append { base_offset: self.end_offset, leader_epoch, append_time }, |header| {
            if header.total_size() > max as usize {
                too_large = Some(header.total_size());
            }
            info.add(header);
        })?;
        if let Some(size) = too_large {
            return Err(LogError::RecordTooLarge { size, max });
        }
        info.append_time = append_time.unwrap_or(NO_TIMESTAMP);
        self.write(&batches, &info, disk)?;
        Ok(info)
    }

    /// Appends the leader's batches as a follower, with their offsets and epochs unchanged. They must begin at the log
    /// end and have valid checksums. An incomplete batch at the end, which fetches often have, is dropped. `on_batch`
    /// is called for every batch once it is in the log.
    pub fn append_as_follower<D: Disk>(
        &mut self,
        mut batches: Bytes,
        disk: &mut D,
        mut on_batch: impl FnMut(&BatchHeader),
    ) -> Result<AppendInfo, LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        let mut info = AppendInfo::new(self.end_offset);
        let mut expected = self.end_offset;
        while info.bytes < batches.len() {
            let header = match validate(&batches[info.bytes..]) {
                Ok(header) => header,
                Err(BatchError::Incomplete { .. }) if info.batches > 0 => break,
                Err(error) => return Err(error.into()),
            };
            if !self.config.follows(expected, header.base_offset) {
                return Err(LogError::NotContiguous { expected, got: header.base_offset });
            }
            if info.batches == 0 {
                info.first_offset = header.base_offset;
            }
            info.add(&header);
            expected = header.next_offset();
        }
        if info.batches == 0 {
            return Ok(info);
        }
        batches.truncate(info.bytes);
        self.write(&batches, &info, disk)?;
        BatchHeaders::new(&batches).flatten().for_each(|(_, header)| on_batch(&header));
        Ok(info)
    }

    /// Writes checked batches, and updates the indexes and epochs.
    fn write(&mut self, batches: &Bytes, info: &AppendInfo, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if self.must_roll(info) {
            self.roll(disk)?;
        }
        if self.active().was_cut && self.unsynced_cut().is_some() {
            self.begin_apart(disk)?;
        }
        let active = self.active();
        active.log_dirty = true;
        let file = active.files.log;
        let written = disk.append(file, batches.clone());
        self.wrote("append records", written)?;
        for (at, header) in BatchHeaders::new(batches).flatten() {
            if header.is_idempotent() {
                let bytes = batches.slice(at..at + header.total_size());
                if let Some(ended) = self.producers.append(&Batch { header, bytes }) {
                    self.note_end(ended, disk)?;
                }
            }
            let noted = self.note(&header, disk);
            self.wrote("append an index entry", noted)?;
        }
        Ok(())
    }

    /// Updates the state for a batch that was written at the end of the active segment.
    fn note(&mut self, header: &BatchHeader, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        let segment = self.segments.last_mut().expect("a log has a segment");
        let position = segment.size;
        segment.note(header);
        let interval = self.config.index_interval_bytes;
        let relative = segment.relative(header.last_offset());
        let added = self.indexes.add(relative, position as u32, segment.newest(), interval);
        if let Some(entry) = added.offset {
            disk.append(segment.files.index, Bytes::copy_from_slice(&entry.encode()))?;
        }
        if let Some(entry) = added.time {
            disk.append(segment.files.time_index, Bytes::copy_from_slice(&entry.encode()))?;
        }
        if self.tail.len() == TAIL_BATCHES {
            self.tail.pop_front();
        }
        self.tail.push_back(TailBatch {
            base_offset: header.base_offset,
            last_offset: header.last_offset(),
            position,
            size: header.total_size() as u64,
        });
        if self.epochs.assign(header.partition_leader_epoch, header.base_offset) {
            self.sync.epochs_dirty = true;
        }
        self.end_offset = header.next_offset();
        Ok(())
    }

    /// Kafka's `LogSegment.shouldRoll`, except that a segment whose records have no timestamps does not age.
    fn must_roll(&self, info: &AppendInfo) -> bool {
        let config = &self.config;
        let active = self.segments.last().expect("a log has a segment");
        if active.size == 0 {
            // A new segment here would have the same name, unless offsets were skipped.
            return info.last_offset - active.base_offset > i64::from(i32::MAX) && self.end_offset > active.base_offset;
        }
        // The age comes from the records' timestamps if they have any. Replicas then roll at the same records.
        let age = match active.first_timestamp {
            first if first >= 0 && info.max_timestamp >= 0 => info.max_timestamp.saturating_sub(first),
            _ => 0,
        };
        let offsets_full = (self.indexes.offsets.len() as u64 + 1) * 8 > u64::from(config.segment_index_bytes);
        // One entry is reserved for the last timestamp, which is added when the segment is closed.
        let times_full = (self.indexes.times.len() as u64 + 2) * 12 > u64::from(config.segment_index_bytes);
        active.size + info.bytes as u64 > u64::from(config.segment_bytes)
            || age > config.max_segment_ms()
            || offsets_full
            || times_full
            || info.last_offset - active.base_offset > i64::from(i32::MAX)
    }

    /// Closes the active segment and begins a new one at the log end offset. Does nothing if the active one is empty.
    pub fn roll<D: Disk>(&mut self, disk: &mut D) -> Result<(), LogError> {
        let disk = &mut disk.erased();
        self.check()?;
        if self.segments.last().is_some_and(|s| s.size == 0 && s.base_offset == self.end_offset) {
            return Ok(());
        }
        let ended = self.add_last_time_entry(disk);
        self.wrote("close a segment", ended)?;
        let files = Files::create(&self.dir, self.end_offset, disk);
        let files = self.wrote("create a segment", files)?;
        self.segments.push(Segment::new(self.end_offset, files));
        self.sync.names_dirty = true;
        *self.indexes = Default::default();
        self.tail.clear();
        self.take_snapshot(disk)
    }

    /// Begins another file after an unsynced truncation. If a truncated file were written again, a power loss could
    /// leave the truncated batches with later ones behind them: whole batches, without a gap between offsets, but a
    /// history that never existed.
    fn begin_apart(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if self.active().size > 0 {
            return self.roll(disk);
        }
        if let Some(segment) = self.segments.pop() {
            self.doom(&segment, true, disk)?;
            let files = Files::create(&self.dir, segment.base_offset, disk);
            let files = self.wrote("create a segment", files)?;
            self.segments.push(Segment::new(segment.base_offset, files));
            *self.indexes = Default::default();
            self.tail.clear();
        }
        Ok(())
    }

    /// Completes the active segment's indexes, so that they can be trusted without a scan.
    pub(crate) fn add_last_time_entry(&mut self, disk: &mut DynDisk<'_>) -> Result<(), DiskError> {
        let segment = self.segments.last_mut().expect("a log has a segment");
        segment.index_dirty = true;
        match self.indexes.add_time(segment.newest()) {
            Some(entry) => disk.append(segment.files.time_index, Bytes::copy_from_slice(&entry.encode())).map(|_| ()),
            None => Ok(()),
        }
    }
}
