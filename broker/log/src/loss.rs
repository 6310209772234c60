//! The records that a recovery has removed, for a report to the operator.

use core::fmt;

use tribunal_contract::{DiskError, DynDisk, FileId};
use tribunal_records::BatchError;

use crate::LogConfig;
use crate::names::{LOG, segment_file};
use crate::scan::{Scan, Step};

/// The part of a log that a recovery has removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Loss {
    /// The log end offset after the recovery: the first offset that is lost.
    pub from: i64,
    /// An offset at or above `from`. The log had records up to here, and perhaps beyond.
    pub until: i64,
    /// The number of bytes that were removed.
    pub bytes: u64,
    /// The base offset of the segment in which the first unsound batch was found.
    pub segment: i64,
    /// The position of that batch in the segment, in bytes.
    pub position: u64,
    /// The error at that position.
    pub why: Unsound,
    /// The number of segments that were removed whole.
    pub removed: u32,
    /// The base offset of the last segment that was removed whole, or of `segment` if there is none.
    pub last_segment: i64,
}

/// The reason that a recovery does not keep a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Unsound {
    /// The bytes are not a complete batch with the right checksum.
    Batch(BatchError),
    /// The batch is valid but does not begin at the expected offset.
    Place {
        /// The log end offset so far.
        expected: i64,
        /// The base offset of the batch.
        found: i64,
    },
    /// The batch has an older leader epoch than the batches before it.
    OlderEpoch(i32),
}

impl Loss {
    /// The loss of segment `segment` from `position` on, where the log now ends at `from`.
    pub(crate) fn new(from: i64, segment: i64, position: u64, why: Unsound) -> Loss {
        Loss { from, until: from, bytes: 0, segment, position, why, removed: 0, last_segment: segment }
    }

    /// The place and the reason in words, with the segments that were removed. `dir` is the log's folder.
    pub fn describe(&self, dir: &str) -> String {
        let (place, position, why) = (segment_file(dir, self.segment, LOG), self.position, self.why);
        let last = self.last_segment;
        match self.removed {
            0 => format!("{place}, byte {position}: {why}"),
            1 => format!("{place}, byte {position}: {why}; one segment was removed, with base offset {last}"),
            n => {
                format!("{place}, byte {position}: {why}; {n} segments were removed, the last with base offset {last}")
            }
        }
    }

    /// The number of records that are lost for certain. There may have been more.
    pub fn records(&self) -> i64 {
        self.until - self.from
    }
}

/// The offset after the last batch that a segment's file seems to contain from `position` on, if its batches follow
/// each other from `expected` on. Their contents are not checked.
pub(crate) fn claimed_end(
    file: FileId,
    (position, size): (u64, u64),
    mut expected: i64,
    config: LogConfig,
    disk: &mut DynDisk<'_>,
) -> Result<i64, DiskError> {
    let mut scan = Scan::new(file, position, size);
    while let Step::Batch { header, .. } = scan.next(disk)? {
        if !config.follows(expected, header.base_offset) {
            break;
        }
        expected = header.next_offset();
    }
    Ok(expected)
}

impl fmt::Display for Unsound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unsound::Batch(error) => error.fmt(f),
            Unsound::Place { expected, found } => write!(f, "offset {found} where {expected} should be"),
            Unsound::OlderEpoch(epoch) => write!(f, "a batch of the older leader epoch {epoch}"),
        }
    }
}
