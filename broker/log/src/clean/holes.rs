//! Holes between segments: the work of Kafka's cleaner, or lost records.
//!
//! Our cleaner keeps the end of each segment, and Kafka's does not. The files of a segment that Kafka has shortened look
//! like those of one that recovery has cut at a rotten batch, if a power loss brings the later segments back. So our cleaner
//! marks a log that has no hole, before the cleaner checkpoint first moves. Recovery accepts no hole in a marked log. Kafka
//! ignores the mark.

use tribunal_contract::{Disk, DiskError, DynDisk};

use crate::names::CONTIGUOUS;
use crate::{Checkpoints, Log, LogError};

/// What is known about holes between a log's segments.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Holes {
    /// The log has none, and no mark yet.
    #[default]
    Unmarked,
    /// The log has none, and its folder says so.
    Marked,
    /// Kafka's cleaner has left some.
    Inherited,
}

impl Holes {
    /// What the names in a log's folder say.
    pub(crate) fn of(names: &[String]) -> Holes {
        if names.iter().any(|name| name == CONTIGUOUS) { Holes::Marked } else { Holes::Unmarked }
    }

    /// The offset up to which recovery accepts holes. A clean shutdown loses nothing, so a hole in a marked log then means
    /// that Kafka has had the folder meanwhile.
    pub(crate) fn accepted_to(self, checkpoints: Checkpoints) -> i64 {
        if self == Holes::Marked && !checkpoints.clean { 0 } else { checkpoints.cleaned }
    }

    /// The state after recovery has accepted a hole. A mark is no longer true, and is removed.
    pub(crate) fn inherit(self, dir: &str, disk: &mut DynDisk<'_>) -> Result<Holes, DiskError> {
        if self == Holes::Marked {
            disk.remove(&format!("{dir}/{CONTIGUOUS}"))?;
        }
        Ok(Holes::Inherited)
    }
}

impl Log {
    /// Marks the log if it has no hole and no mark. The next sync makes the mark durable.
    pub(super) fn mark_contiguous(&mut self, disk: &mut DynDisk<'_>) -> Result<(), LogError> {
        if self.cleaner.holes == Holes::Unmarked {
            let created = disk.create(&format!("{}/{CONTIGUOUS}", self.dir));
            let mark = self.wrote("mark the segments as contiguous", created)?;
            disk.close(mark);
            self.cleaner.holes = Holes::Marked;
            self.sync.names_dirty = true;
        }
        Ok(())
    }
}
