//! The effects of compaction on a partition.
//!
//! The mirror of a log keeps the batches as they were appended: compaction loses nothing that counts. What a replica
//! appends from a compacted log, or finds in its own at a start, is mapped back to those batches. So logs remain
//! comparable, however far each of them is compacted.

use tribunal_common::BatchMark;
use tribunal_contract::{NodeId, SortedMap, SortedSet};

use super::log::Log;

/// The batches that compaction has removed or rewritten, on whichever replica.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Compaction {
    /// Base offsets of batches that were removed.
    gone: SortedSet<i64>,
    /// Batches that were rewritten with fewer records: base offset and checksum.
    rewritten: SortedSet<(i64, u32)>,
    /// The batches that each node's cleaner has written and not put in place.
    written: SortedMap<NodeId, Vec<BatchMark>>,
}

/// The reason why a batch cannot be what compaction left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wrong {
    /// Nothing was compacted there: this offset is missing.
    Missing(i64),
    /// The batch is none that was ever appended.
    Other,
}

impl Compaction {
    /// Whether anything was ever compacted.
    pub(crate) fn is_any(&self) -> bool {
        !self.gone.is_empty() || !self.rewritten.is_empty()
    }

    /// `node`'s cleaner has written a batch, which may be the `first` of its cleaning.
    pub(crate) fn write(&mut self, node: NodeId, mark: BatchMark, first: bool) {
        let written = self.written.entry(node).or_default();
        if first {
            written.clear();
        }
        written.push(mark);
    }

    /// `node`'s process has ended amid a cleaning, or without one.
    pub(crate) fn give_up(&mut self, node: NodeId) {
        self.written.remove(&node);
    }

    /// What `node`'s cleaner has written takes the place of the part of `log` from `from` to `to`. Returns the first of
    /// the new batches that is none of those that were there, if any.
    pub(crate) fn replace(&mut self, node: NodeId, log: &Log, from: i64, to: i64) -> Option<BatchMark> {
        let written = self.written.remove(&node).unwrap_or_default();
        // The mirror may have dropped batches below the log start.
        let from = from.max(log.base());
        let mut kept = written.into_iter().filter(|mark| (from..to).contains(&mark.base)).peekable();
        for was in log.marks_from(from).take_while(|was| was.base < to) {
            match kept.next_if(|mark| mark.base <= was.base) {
                Some(now) if (now.base, now.last, now.epoch) == (was.base, was.last, was.epoch) => {
                    if now.crc != was.crc {
                        self.rewritten.insert((now.base, now.crc));
                    }
                }
                Some(other) => return Some(other),
                None => {
                    self.gone.insert(was.base);
                }
            }
        }
        kept.next()
    }

    /// The batches that a log had before compaction, from its end `end` through `batch`, which it has appended now.
    /// `reference` is the committed log.
    pub(crate) fn original(&self, reference: &Log, end: i64, batch: &BatchMark) -> Result<Vec<BatchMark>, Wrong> {
        let mut marks = Vec::new();
        for was in reference.marks_from(end) {
            if was.base < batch.base {
                if !self.gone.contains(&was.base) {
                    return Err(Wrong::Missing(was.base));
                }
                marks.push(was);
                continue;
            }
            let same = (was.base, was.last, was.epoch) == (batch.base, batch.last, batch.epoch);
            if !same || was.crc != batch.crc && !self.rewritten.contains(&(batch.base, batch.crc)) {
                return Err(Wrong::Other);
            }
            marks.push(was);
            return Ok(marks);
        }
        match marks.is_empty() && batch.base == end {
            true => Err(Wrong::Other),
            // Above what is committed nothing is ever compacted.
            false => Err(Wrong::Missing(marks.last().map_or(end, |last| last.last + 1))),
        }
    }

    /// Whether a cleaner has removed the batch with this base offset.
    pub(crate) fn is_gone(&self, base: i64) -> bool {
        self.gone.contains(&base)
    }

    /// Whether a batch is a rewritten one.
    pub(crate) fn is_rewritten(&self, batch: &BatchMark) -> bool {
        self.rewritten.contains(&(batch.base, batch.crc))
    }
}
