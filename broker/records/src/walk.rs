//! Reading the records of a batch one after the other, under any compression, without keeping them.

use std::io::{self, BufRead};
use std::ops::ControlFlow;

use crate::codec::decompressed;
use crate::varint::{self, BadVarint};
use crate::{BatchHeader, Compression, RecordsError, TimestampType};

/// The maximum number of bytes of a decompressed batch. Kafka has no such limit, but without one a megabyte could keep
/// the broker busy for minutes. A batch of Kafka's default maximum size stays below it even if it was compressed a
/// hundredfold.
pub const MAX_DECOMPRESSED: u64 = 256 << 20;

/// The position and timestamp of a record in a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordMark {
    /// The offset, relative to the first of the batch.
    pub offset_delta: i32,
    /// The timestamp in milliseconds since the Unix epoch. It is the append time of the batch if there is one.
    pub timestamp: i64,
    /// Whether it has a key. An empty key is a key.
    pub has_key: bool,
}

/// Calls `each` for the records of the batch with this header until `each` stops the walk. `body` contains the bytes
/// after the header, as they are in the batch. Only records that are read are checked. The codec's window bounds the
/// memory.
///
/// # Errors
/// [`RecordsError::Codec`] if the codec fails, [`RecordsError::TooLarge`] beyond [`MAX_DECOMPRESSED`], and the others
/// if a record is malformed or bytes follow the last one.
pub fn walk(
    header: &BatchHeader,
    body: &[u8],
    each: impl FnMut(RecordMark) -> ControlFlow<()>,
) -> Result<(), RecordsError> {
    walk_within(header, body, u64::MAX, each).0
}

/// The work that the compressed batches of one request have caused, in decompressed bytes or their equivalent.
#[derive(Debug, Default)]
pub struct Decompression {
    spent: u64,
}

impl Decompression {
    /// The maximum number of records and headers in a compressed batch. A header may have only two bytes.
    pub(crate) const MAX_ITEMS: u64 = MAX_DECOMPRESSED / ITEM_COST;

    /// Whether further compressed batches must wait for another request.
    pub fn is_exhausted(&self) -> bool {
        self.spent >= MAX_DECOMPRESSED
    }

    /// As [`walk`], and counts the work if the batch is compressed.
    ///
    /// # Errors
    /// As [`walk`], and [`RecordsError::TooLarge`] beyond `Decompression::MAX_ITEMS`.
    pub fn walk(
        &mut self,
        header: &BatchHeader,
        body: &[u8],
        each: impl FnMut(RecordMark) -> ControlFlow<()>,
    ) -> Result<(), RecordsError> {
        let (result, cost) = walk_within(header, body, Self::MAX_ITEMS, each);
        self.spent += cost;
        result
    }
}

/// The number of bytes that a record or header counts as.
const ITEM_COST: u64 = 64;
/// What a codec may have decompressed ahead of a malformed record: LZ4's largest block.
const READ_AHEAD: u64 = 4 << 20;

/// Also returns the cost. Neither that nor `max_items` applies to an uncompressed batch, whose size bounds the work.
fn walk_within(
    header: &BatchHeader,
    body: &[u8],
    max_items: u64,
    each: impl FnMut(RecordMark) -> ControlFlow<()>,
) -> (Result<(), RecordsError>, u64) {
    let stream = match header.attributes.compression() {
        Ok(Compression::None) => {
            return (walk_plain(header, &mut Input { stream: body, read: 0, items_left: u64::MAX }, each), 0);
        }
        Ok(codec) => decompressed(codec, body).map_err(unreadable),
        Err(id) => Err(RecordsError::UnknownCodec(id)),
    };
    let mut input = match stream {
        Ok(stream) => Input { stream, read: 0, items_left: max_items },
        Err(error) => return (Err(error), 0),
    };
    let result = walk_plain(header, &mut input, each);
    let cost = input.read.max((max_items - input.items_left) * ITEM_COST);
    (result, cost + if result.is_err() { READ_AHEAD } else { 0 })
}

fn walk_plain<R: BufRead>(
    header: &BatchHeader,
    input: &mut Input<R>,
    mut each: impl FnMut(RecordMark) -> ControlFlow<()>,
) -> Result<(), RecordsError> {
    let append_time =
        (header.attributes.timestamp_type() == TimestampType::LogAppendTime).then_some(header.max_timestamp);
    for _ in 0..header.records_count {
        let mark = input.record(header.base_timestamp, append_time)?;
        if each(mark).is_break() {
            return Ok(());
        }
    }
    match input.stream.fill_buf().map_err(unreadable)?.len() {
        0 => Ok(()),
        more => Err(RecordsError::Trailing(more)),
    }
}

/// The decompressed records, and the progress of reading them.
struct Input<R> {
    stream: R,
    read: u64,
    /// The number of records and headers that may still follow.
    items_left: u64,
}

impl<R: BufRead> Input<R> {
    #[inline(always)]
    fn record(&mut self, base_timestamp: i64, append_time: Option<i64>) -> Result<RecordMark, RecordsError> {
        let length = self.varint()?;
        let start = self.read;
        self.byte()?; // Record attributes: none are defined.
        let timestamp_delta = varint::read(|| self.byte())?;
        let offset_delta = self.varint()?;
        let has_key = self.bytes()?;
        self.bytes()?;
        let headers = self.varint()?;
        if headers < 0 {
            return Err(RecordsError::Malformed);
        }
        self.items_left = self.items_left.checked_sub(1 + headers as u64).ok_or(RecordsError::TooLarge)?;
        for _ in 0..headers {
            if !self.bytes()? {
                return Err(RecordsError::Malformed);
            }
            self.bytes()?;
        }
        if i64::try_from(self.read - start) != Ok(i64::from(length)) {
            return Err(RecordsError::Malformed);
        }
        // Java's arithmetic wraps.
        let timestamp = append_time.unwrap_or(base_timestamp.wrapping_add(timestamp_delta));
        Ok(RecordMark { offset_delta, timestamp, has_key })
    }

    /// Skips a length and that many bytes. Returns false for null, which Kafka reads from any negative length.
    #[inline(always)]
    fn bytes(&mut self) -> Result<bool, RecordsError> {
        let length = self.varint()?;
        let Ok(mut left) = usize::try_from(length) else { return Ok(false) };
        while left > 0 {
            let have = self.stream.fill_buf().map_err(unreadable)?.len().min(left);
            if have == 0 {
                return Err(RecordsError::Truncated);
            }
            self.stream.consume(have);
            self.read += have as u64;
            left -= have;
        }
        Ok(true)
    }

    #[inline(always)]
    fn varint(&mut self) -> Result<i32, RecordsError> {
        let value = varint::read(|| self.byte())?;
        i32::try_from(value).map_err(|_| RecordsError::Malformed)
    }

    #[inline(always)]
    fn byte(&mut self) -> Result<u8, RecordsError> {
        let &byte = self.stream.fill_buf().map_err(unreadable)?.first().ok_or(RecordsError::Truncated)?;
        self.stream.consume(1);
        self.read += 1;
        Ok(byte)
    }
}

fn unreadable(error: io::Error) -> RecordsError {
    match error.kind() {
        io::ErrorKind::FileTooLarge => RecordsError::TooLarge,
        _ => RecordsError::Codec,
    }
}

impl From<BadVarint> for RecordsError {
    fn from(_: BadVarint) -> RecordsError {
        RecordsError::Malformed
    }
}
