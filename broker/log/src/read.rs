//! Reading whole batches.

use bytes::Bytes;
use tribunal_contract::{Disk, DynDisk, FileId};
use tribunal_records::{BatchError, BatchHeader, BatchHeaders, HEADER_LEN};

use crate::scan::{Scan, Step};
use crate::{Log, LogError};

/// A range of whole batches in the file of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Slice {
    /// The file with the segment's records.
    pub file: FileId,
    /// The position at which the first batch begins.
    pub position: u64,
    /// The number of bytes.
    pub len: usize,
}

/// The parameters of a read.
#[derive(Clone, Copy)]
struct Want {
    from: i64,
    max_bytes: usize,
    up_to: i64,
    min_one: bool,
}

impl Log {
    /// Reads whole batches, beginning with the one that contains `from`: as many as fit into `max_bytes` and lie
    /// completely below `up_to`. If `min_one`, the first batch is returned even if it is larger. Empty if there is
    /// none.
    ///
    /// The bytes are slices of the disk's own memory if the disk provides them. One read never crosses segments.
    pub fn read<D: Disk>(
        &self,
        from: i64,
        max_bytes: usize,
        up_to: i64,
        min_one: bool,
        disk: &mut D,
    ) -> Result<Bytes, LogError> {
        let disk = &mut disk.erased();
        match self.find(Want { from, max_bytes, up_to, min_one }, disk)? {
            None => Ok(Bytes::new()),
            Some((_, Some(bytes))) => Ok(bytes),
            Some((slice, None)) => {
                disk.read(slice.file, slice.position, slice.len).map_err(LogError::disk("read records"))
            }
        }
    }

    /// The range that [`Log::read`] would read, for worlds that send files without copying them.
    pub fn locate<D: Disk>(
        &self,
        from: i64,
        max_bytes: usize,
        up_to: i64,
        min_one: bool,
        disk: &mut D,
    ) -> Result<Option<Slice>, LogError> {
        let disk = &mut disk.erased();
        Ok(self.find(Want { from, max_bytes, up_to, min_one }, disk)?.map(|(slice, _)| slice))
    }

    /// The range of a read, and its bytes if finding it required reading them.
    fn find(&self, want: Want, disk: &mut DynDisk<'_>) -> Result<Option<(Slice, Option<Bytes>)>, LogError> {
        if want.from < self.start_offset || want.from > self.end_offset {
            let (start, end) = (self.start_offset, self.end_offset);
            return Err(LogError::OffsetOutOfRange { offset: want.from, start, end });
        }
        if want.from >= self.end_offset.min(want.up_to) {
            return Ok(None);
        }
        if self.tail.front().is_some_and(|t| t.base_offset <= want.from) {
            return Ok(self.find_in_tail(want).map(|slice| (slice, None)));
        }
        // Compaction may have removed every record at or after `from` in its segment. The next segment then continues.
        for i in self.segment_of(want.from)..self.segments.len() {
            if let Some(found) = self.find_in_segment(i, want, disk)? {
                return Ok((found.0.len > 0).then_some((found.0, Some(found.1))));
            }
        }
        // The log ends after `from`, so some batch must contain or follow it. Its offset fields, which no checksum
        // covers, have rotted.
        Err(BatchError::Offset { base: want.from, delta: 0 }.into())
    }

    /// Finds the range within the remembered tail, without reading.
    fn find_in_tail(&self, want: Want) -> Option<Slice> {
        // Most reads are of the last batches.
        let first = self.tail.iter().rposition(|batch| batch.last_offset < want.from).map_or(0, |last| last + 1);
        let position = self.tail.get(first)?.position;
        let mut len = 0;
        for batch in self.tail.range(first..) {
            let grown = len + batch.size as usize;
            if batch.last_offset >= want.up_to || (grown > want.max_bytes && !(len == 0 && want.min_one)) {
                break;
            }
            len = grown;
        }
        let file = self.segments.last()?.files.log;
        (len > 0).then_some(Slice { file, position, len })
    }

    /// Finds the range in one segment. `None` if no batch of the segment ends at or after `from`. The range is empty if
    /// such a batch exists but may not be read.
    fn find_in_segment(
        &self,
        i: usize,
        want: Want,
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<(Slice, Bytes)>, LogError> {
        let segment = &self.segments[i];
        let Some((position, header)) = self.first_batch(i, want.from, disk)? else {
            return Ok(None);
        };
        let empty = (Slice { file: segment.files.log, position, len: 0 }, Bytes::new());
        let first = header.total_size();
        if header.last_offset() >= self.end_offset {
            // By its base offset, which no checksum covers, the batch lies beyond the end of the log.
            let delta = (header.last_offset() - header.base_offset) as i32;
            return Err(BatchError::Offset { base: header.base_offset, delta }.into());
        }
        if header.last_offset() >= want.up_to || (first > want.max_bytes && !want.min_one) {
            return Ok(Some(empty));
        }
        let file = segment.files.log;
        let len = want.max_bytes.max(first).min((segment.size - position) as usize);
        let bytes = disk.read(file, position, len).map_err(LogError::disk("read records"))?;
        let mut headers = BatchHeaders::new(&bytes);
        let mut end = 0;
        while let Some(item) = headers.next() {
            let (_, header) = item?;
            if header.last_offset() >= want.up_to {
                break;
            }
            end = headers.position();
        }
        Ok(Some((Slice { file, position, len: end }, bytes.slice(..end))))
    }

    /// The position and header of the first batch of segment `i` that ends at or after `offset`.
    pub(crate) fn first_batch(
        &self,
        i: usize,
        offset: i64,
        disk: &mut DynDisk<'_>,
    ) -> Result<Option<(u64, BatchHeader)>, LogError> {
        let segment = &self.segments[i];
        let mut start = u64::from(self.indexes.floor(segment.relative(offset)));
        if i + 1 < self.segments.len() {
            start = segment.floor_on_disk(offset, disk).map_err(LogError::disk("read an index"))?;
            // If the index of a closed segment has rotted, the segment is searched from its start.
            if start > 0 && !self.header_at(i, start, disk).is_ok_and(|h| h.base_offset <= offset) {
                start = 0;
            }
        }
        let mut scan = Scan::new(segment.files.log, start, segment.size);
        loop {
            match scan.next(disk).map_err(LogError::disk("read records"))? {
                Step::Batch { position, header, .. } if header.last_offset() >= offset => {
                    return Ok(Some((position, header)));
                }
                Step::Batch { .. } => {}
                Step::End => return Ok(None),
                Step::Broken(error) => return Err(error.into()),
            }
        }
    }

    fn header_at(&self, i: usize, position: u64, disk: &mut DynDisk<'_>) -> Result<BatchHeader, LogError> {
        let bytes =
            disk.read(self.segments[i].files.log, position, HEADER_LEN).map_err(LogError::disk("read records"))?;
        Ok(BatchHeader::parse(&bytes)?)
    }
}
