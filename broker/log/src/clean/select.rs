//! Chooses the part of a log to be cleaned, if it is worth the work.

use tribunal_contract::{Disk, DynDisk, Time};

use crate::{Log, LogError};

/// The dirty part of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Dirt {
    /// The offset after the last segment that may be cleaned.
    pub(crate) bound: i64,
    /// Bytes of the dirty segments, of all bytes that a cleaning would read, in millionths.
    pub ratio_ppm: u32,
    /// Whether `max.compaction.lag.ms` has passed for the oldest dirty record.
    pub overdue: bool,
}

impl Log {
    /// Whether there is any closed segment that was not cleaned, cleanable yet or not.
    pub fn has_dirty_segments(&self) -> bool {
        let active = self.segments.last().map_or(0, |segment| segment.base_offset);
        self.config.compact && !self.cleaner.stuck && self.first_dirty() < active
    }

    /// The part that may be cleaned now: whole closed segments below `bound`, the high watermark or lower, whose records
    /// are older than `min.compaction.lag.ms`. None if there is nothing.
    pub fn dirt(&self, bound: i64, now: Time) -> Option<Dirt> {
        if !self.has_dirty_segments() {
            return None;
        }
        let first = self.segment_of(self.first_dirty());
        // A segment that a power loss may take leaves a hole, which recovery must be able to tell from compaction.
        let bound = bound.min(self.flushed_offset());
        let now = now.as_millis();
        let lag = self.config.min_compaction_lag_ms;
        let closed = self.segments.len() - 1;
        let cleanable = |&i: &usize| {
            let young = lag > 0 && self.segments[i].max_timestamp > now.saturating_sub(lag);
            self.segment_end(i) <= bound && !young
        };
        let last = (first..closed).take_while(cleanable).last()?;
        let dirty = &self.segments[first..=last];
        let dirty_bytes: u64 = dirty.iter().map(|segment| segment.size).sum();
        let all = dirty_bytes + self.segments[..first].iter().map(|segment| segment.size).sum::<u64>();
        if all == 0 {
            return None;
        }
        let oldest = dirty.iter().map(|segment| segment.first_timestamp).filter(|first| *first > 0).min();
        let overdue = oldest.is_some_and(|first| first < now.saturating_sub(self.config.max_compaction_lag_ms));
        Some(Dirt { bound: self.segment_end(last), ratio_ppm: (dirty_bytes * 1_000_000 / all) as u32, overdue })
    }

    /// The segments, from the first one at or after `from`, that fit one segment: by bytes, by the size of its indexes
    /// and by the range of its offsets. None of them begins at or after `to`.
    pub(super) fn group(&self, from: i64, to: i64, disk: &mut DynDisk<'_>) -> Result<(usize, usize), LogError> {
        let first = self.segments.partition_point(|segment| segment.base_offset < from);
        let mut total = self.sizes(first, disk)?;
        let mut last = first;
        while last + 2 < self.segments.len() && self.segments[last + 1].base_offset < to {
            let next = self.sizes(last + 1, disk)?;
            let grown = [total[0] + next[0], total[1] + next[1], total[2] + next[2]];
            let range = self.segment_end(last + 1) - 1 - self.segments[first].base_offset;
            if grown[0] > u64::from(self.config.segment_bytes)
                || grown[1].max(grown[2]) > u64::from(self.config.segment_index_bytes)
                || range > i64::from(i32::MAX)
            {
                break;
            }
            (total, last) = (grown, last + 1);
        }
        Ok((first, last))
    }

    /// Bytes of a segment's records and of its two indexes.
    fn sizes(&self, i: usize, disk: &mut DynDisk<'_>) -> Result<[u64; 3], LogError> {
        let segment = &self.segments[i];
        let mut len = |file| disk.len(file).map_err(LogError::disk("read an index"));
        Ok([segment.size, len(segment.files.index)?, len(segment.files.time_index)?])
    }
}
