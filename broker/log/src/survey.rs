//! The contents of a folder, read without opening it as a log.

use tribunal_contract::{Disk, DiskError};

use crate::LogConfig;
use crate::loss::claimed_end;
use crate::names::{self, Entry, LOG, segment_file};

/// The records in a partition's folder, as its segments' names and batch headers say. No checksum was checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub struct Survey {
    /// The first offset.
    pub start: i64,
    /// The offset after the last batch.
    pub end: i64,
    /// The number of bytes of all segments.
    pub bytes: u64,
}

impl Survey {
    /// Looks into `dir`. Nothing is changed. A folder without segments has an empty survey.
    pub fn of<D: Disk>(dir: &str, disk: &mut D) -> Result<Survey, DiskError> {
        let disk = &mut disk.erased();
        let mut bases: Vec<i64> = Vec::new();
        for name in disk.list(dir)? {
            if let Entry::Log(base) = names::classify(&name) {
                bases.push(base);
            }
        }
        bases.sort_unstable();
        let start = bases.first().copied().unwrap_or(0);
        let mut survey = Survey { start, end: start, bytes: 0 };
        for (i, &base) in bases.iter().enumerate() {
            let log = disk.open(&segment_file(dir, base, LOG))?;
            let size = disk.len(log);
            if let (Ok(size), true) = (&size, i + 1 == bases.len()) {
                let config = LogConfig { gaps: true, ..LogConfig::default() };
                survey.end = claimed_end(log, (0, *size), base, config, disk)?;
            }
            disk.close(log);
            survey.bytes += size?;
        }
        Ok(survey)
    }
}
