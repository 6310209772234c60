//! A walk over the batches of a segment's file.

use bytes::Bytes;
use tribunal_contract::{Disk, DiskError, DynDisk, FileId};
use tribunal_records::{BatchError, BatchHeader, HEADER_LEN};

/// The number of bytes to read at a time: large enough that the number of calls does not matter, and small enough to
/// hold for every scan.
const CHUNK: u64 = 256 << 10;

/// Reads the batches of a file, one after the other, from a position on.
pub(crate) struct Scan {
    file: FileId,
    /// The position of the next batch.
    pub(crate) position: u64,
    /// The length of the file.
    size: u64,
    chunk: Bytes,
    chunk_at: u64,
}

/// The next item in the file.
pub(crate) enum Step {
    /// A complete batch. Its checksum was not checked.
    Batch { position: u64, header: BatchHeader, bytes: Bytes },
    /// The end of the file.
    End,
    /// Bytes that are not a complete batch.
    Broken(BatchError),
}

impl Scan {
    pub(crate) fn new(file: FileId, position: u64, size: u64) -> Scan {
        Scan { file, position, size, chunk: Bytes::new(), chunk_at: position }
    }

    pub(crate) fn next(&mut self, disk: &mut DynDisk<'_>) -> Result<Step, DiskError> {
        let rest = self.size.saturating_sub(self.position);
        if rest == 0 {
            return Ok(Step::End);
        }
        let head = self.bytes(HEADER_LEN as u64, rest, disk)?;
        let header = match BatchHeader::parse(&head) {
            Ok(header) => header,
            Err(error) => return Ok(Step::Broken(error)),
        };
        let size = header.total_size();
        let incomplete = |have: u64| Step::Broken(BatchError::Incomplete { need: size, have: have as usize });
        if size as u64 > rest {
            return Ok(incomplete(rest));
        }
        let bytes = self.bytes(size as u64, rest, disk)?;
        if bytes.len() < size {
            return Ok(incomplete(bytes.len() as u64));
        }
        let position = self.position;
        self.position += size as u64;
        Ok(Step::Batch { position, header, bytes: bytes.slice(..size) })
    }

    /// Reads at least `need` bytes at the position, if the file has that many.
    fn bytes(&mut self, need: u64, rest: u64, disk: &mut DynDisk<'_>) -> Result<Bytes, DiskError> {
        let at = (self.position - self.chunk_at) as usize;
        if self.chunk.len() < at + need as usize {
            self.chunk = disk.read(self.file, self.position, need.max(CHUNK).min(rest) as usize)?;
            self.chunk_at = self.position;
            return Ok(self.chunk.clone());
        }
        Ok(self.chunk.slice(at..))
    }
}
