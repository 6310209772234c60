//! The records of a batch.

use bytes::Bytes;

use crate::varint;
use crate::{BatchHeader, Compression, TimestampType};

/// A record. Key, value and headers share the allocation of the batch, so copy what is kept for long.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Record {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp in milliseconds since the Unix epoch. It is the append time of the batch if there is one.
    pub timestamp: i64,
    /// The key. `None` is null, which differs from an empty key.
    pub key: Option<Bytes>,
    /// The value. `None` is a tombstone.
    pub value: Option<Bytes>,
    /// The headers in the order of sending. Keys may repeat (KIP-82).
    pub headers: Vec<Header>,
}

/// A record header.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Header {
    /// The key. Kafka demands UTF-8, but brokers do not check it.
    pub key: Bytes,
    /// The value, which may be null.
    pub value: Option<Bytes>,
}

impl Header {
    /// A header with a text key.
    pub fn new(key: &str, value: Option<Bytes>) -> Header {
        Header { key: Bytes::copy_from_slice(key.as_bytes()), value }
    }

    /// The key as text. `None` if it is not UTF-8.
    pub fn key_str(&self) -> Option<&str> {
        core::str::from_utf8(&self.key).ok()
    }
}

/// The reason that the records of a batch cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum RecordsError {
    /// They are compressed. Decompress [`Batch::body`](crate::Batch::body), and use [`Records::from_body`].
    Compressed(Compression),
    /// They are compressed with an unknown codec.
    UnknownCodec(u8),
    /// The bytes end within a record.
    Truncated,
    /// A length, count or number is malformed.
    Malformed,
    /// An offset is outside the batch, or not above the previous one.
    Offset(i32),
    /// There are bytes after the last record.
    Trailing(usize),
    /// The codec cannot decompress them.
    Codec,
    /// They exceed [`MAX_DECOMPRESSED`](crate::MAX_DECOMPRESSED) bytes.
    TooLarge,
}

/// A record that borrows the bytes of its batch. Its headers are checked and not unpacked, so it takes no memory: a
/// [`Header`] of 64 bytes may come from two.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordView<'a> {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp, as in [`Record`].
    pub timestamp: i64,
    /// The key. `None` is null.
    pub key: Option<&'a [u8]>,
    /// The value. `None` is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The number of headers.
    pub(crate) header_count: usize,
    /// The keys and values of the headers, each with its length.
    pub(crate) headers: &'a [u8],
}

/// Iterates over the records of one batch, in order. Ends after an error.
#[derive(Clone, Debug)]
pub struct Records {
    body: Bytes,
    cursor: Cursor,
}

/// The place of the next record in the body of a batch.
#[derive(Clone, Copy, Debug)]
struct Cursor {
    at: usize,
    left: i32,
    base_offset: i64,
    last_offset_delta: i32,
    base_timestamp: i64,
    /// The timestamp of every record, if the leader has set it.
    append_time: Option<i64>,
    /// The smallest relative offset that the next record may have.
    next_delta: i64,
}

impl Records {
    /// The records of the batch with this header. `body` contains the bytes after the header, decompressed. The caller
    /// decompresses and must limit the size.
    pub fn from_body(header: &BatchHeader, body: Bytes) -> Records {
        let cursor = Cursor {
            at: 0,
            left: header.records_count,
            base_offset: header.base_offset,
            last_offset_delta: header.last_offset_delta,
            base_timestamp: header.base_timestamp,
            append_time: match header.attributes.timestamp_type() {
                TimestampType::LogAppendTime => Some(header.max_timestamp),
                TimestampType::CreateTime => None,
            },
            next_delta: 0,
        };
        Records { body, cursor }
    }

    /// The records that are left, without taking them. A broker reads those of clients in this way.
    pub fn views(&self) -> impl Iterator<Item = Result<RecordView<'_>, RecordsError>> + Clone {
        let mut cursor = self.cursor;
        core::iter::from_fn(move || cursor.next(&self.body))
    }
}

impl Cursor {
    #[inline]
    fn next<'a>(&mut self, body: &'a [u8]) -> Option<Result<RecordView<'a>, RecordsError>> {
        let rest = body.len() - self.at;
        if self.left <= 0 {
            self.at = body.len();
            return (rest > 0).then_some(Err(RecordsError::Trailing(rest)));
        }
        self.left -= 1;
        let item = if rest == 0 { Err(RecordsError::Truncated) } else { self.decode(body) };
        if item.is_err() {
            self.left = 0;
            self.at = body.len();
        }
        Some(item)
    }

    #[inline]
    fn decode<'a>(&mut self, bytes: &'a [u8]) -> Result<RecordView<'a>, RecordsError> {
        let mut at = self.at;
        let length = varint::read_i32(bytes, &mut at)?;
        let length = usize::try_from(length).map_err(|_| RecordsError::Malformed)?;
        if length > bytes.len() - at {
            return Err(RecordsError::Truncated);
        }
        let end = at + length;
        // The code below must not read beyond the end of the record.
        let bytes = &bytes[..end];
        if at == end {
            return Err(RecordsError::Malformed);
        }
        at += 1; // Record attributes: none are defined.
        let timestamp_delta = varint::read_i64(bytes, &mut at)?;
        let offset_delta = varint::read_i32(bytes, &mut at)?;
        if i64::from(offset_delta) < self.next_delta || offset_delta > self.last_offset_delta {
            return Err(RecordsError::Offset(offset_delta));
        }
        let key = slice(bytes, &mut at)?;
        let value = slice(bytes, &mut at)?;
        let header_count = usize::try_from(varint::read_i32(bytes, &mut at)?).map_err(|_| RecordsError::Malformed)?;
        let headers = &bytes[at..];
        // A header takes at least two bytes.
        if header_count > headers.len() / 2 {
            return Err(RecordsError::Malformed);
        }
        for _ in 0..header_count {
            header(bytes, &mut at)?;
        }
        if at != end {
            return Err(RecordsError::Malformed);
        }
        self.at = end;
        self.next_delta = i64::from(offset_delta) + 1;
        Ok(RecordView {
            offset: self.base_offset + i64::from(offset_delta),
            // Java's arithmetic wraps.
            timestamp: self.append_time.unwrap_or(self.base_timestamp.wrapping_add(timestamp_delta)),
            key,
            value,
            header_count,
            headers,
        })
    }
}

/// Reads the key and the value of a header.
fn header<'a>(bytes: &'a [u8], at: &mut usize) -> Result<(&'a [u8], Option<&'a [u8]>), RecordsError> {
    Ok((slice(bytes, at)?.ok_or(RecordsError::Malformed)?, slice(bytes, at)?))
}

/// Reads a length and that many bytes. Any negative length means null, which is always written as -1.
#[inline]
fn slice<'a>(bytes: &'a [u8], at: &mut usize) -> Result<Option<&'a [u8]>, RecordsError> {
    let Ok(length) = usize::try_from(varint::read_i32(bytes, at)?) else { return Ok(None) };
    let slice = bytes[*at..].get(..length).ok_or(RecordsError::Truncated)?;
    *at += length;
    Ok(Some(slice))
}

impl Iterator for Records {
    type Item = Result<Record, RecordsError>;

    fn next(&mut self) -> Option<Self::Item> {
        let share = |part: &[u8]| self.body.slice_ref(part);
        Some(self.cursor.next(&self.body)?.and_then(|view| {
            let (mut headers, mut at) = (Vec::with_capacity(view.header_count), 0);
            for _ in 0..view.header_count {
                let (key, value) = header(view.headers, &mut at)?;
                headers.push(Header { key: share(key), value: value.map(share) });
            }
            let (key, value) = (view.key.map(share), view.value.map(share));
            Ok(Record { offset: view.offset, timestamp: view.timestamp, key, value, headers })
        }))
    }
}

impl core::fmt::Display for RecordsError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            RecordsError::Compressed(codec) => write!(f, "records are compressed with {codec:?}"),
            RecordsError::UnknownCodec(id) => write!(f, "unknown compression codec {id}"),
            RecordsError::Truncated => f.write_str("records cut short"),
            RecordsError::Malformed => f.write_str("malformed record"),
            RecordsError::Offset(delta) => write!(f, "impossible relative offset {delta}"),
            RecordsError::Trailing(n) => write!(f, "{n} bytes after the last record"),
            RecordsError::Codec => f.write_str("the records cannot be decompressed"),
            RecordsError::TooLarge => write!(f, "more than {} bytes of records", crate::MAX_DECOMPRESSED),
        }
    }
}

impl core::error::Error for RecordsError {}
