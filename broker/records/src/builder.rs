//! Building of a batch in one buffer, record by record.

use bytes::{BufMut, Bytes, BytesMut};

use crate::header::{CRC_AT, CRC_FROM, HEADER_LEN, LOG_OVERHEAD, MAGIC, crc32c};
use crate::{
    Attributes, Compression, Header, NO_LEADER_EPOCH, NO_PRODUCER_EPOCH, NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP,
    RecordView, TimestampType, varint,
};

/// The fields of a batch other than its records. The default is a plain batch as a producer sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BatchOptions {
    /// The offset of the first record.
    pub base_offset: i64,
    /// The epoch of the leader that appends it, or -1.
    pub partition_leader_epoch: i32,
    /// Whether the batch belongs to a transaction.
    pub transactional: bool,
    /// Whether it contains control records.
    pub control: bool,
    /// The append time in milliseconds, if the broker stamps the batch.
    pub append_time: Option<i64>,
    /// The id of the idempotent producer, or -1.
    pub producer_id: i64,
    /// The producer epoch, or -1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or -1.
    pub base_sequence: i32,
}

impl Default for BatchOptions {
    fn default() -> BatchOptions {
        BatchOptions {
            base_offset: 0,
            partition_leader_epoch: NO_LEADER_EPOCH,
            transactional: false,
            control: false,
            append_time: None,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: NO_PRODUCER_EPOCH,
            base_sequence: NO_SEQUENCE,
        }
    }
}

/// A batch under construction. Records are written directly into the buffer that becomes the batch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BatchBuilder {
    options: BatchOptions,
    buf: BytesMut,
    count: i32,
    last_offset_delta: i32,
    base_timestamp: i64,
    /// Whether the base timestamp is not the first record's.
    base_is_set: bool,
    max_timestamp: i64,
}

impl BatchBuilder {
    /// An empty batch.
    pub fn new(options: BatchOptions) -> BatchBuilder {
        BatchBuilder::with_capacity(options, 256)
    }

    /// An empty batch whose buffer has room for `bytes` bytes before it must grow.
    pub fn with_capacity(options: BatchOptions, bytes: usize) -> BatchBuilder {
        let mut buf = BytesMut::with_capacity(bytes.max(HEADER_LEN));
        buf.put_bytes(0, HEADER_LEN);
        BatchBuilder {
            options,
            buf,
            count: 0,
            last_offset_delta: -1,
            base_timestamp: NO_TIMESTAMP,
            base_is_set: false,
            max_timestamp: NO_TIMESTAMP,
        }
    }

    /// Adds a record at the next offset. `timestamp` is in milliseconds.
    pub fn append(&mut self, timestamp: i64, key: Option<&[u8]>, value: Option<&[u8]>, headers: &[Header]) {
        self.append_delta(self.last_offset_delta + 1, timestamp, key, value, headers);
    }

    /// Adds a record at `offset`, which may leave a gap, as compaction does.
    ///
    /// # Panics
    /// If `offset` is not above that of the last record, or is too far from the base offset.
    pub fn append_at(
        &mut self,
        offset: i64,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
    ) {
        self.append_delta(self.delta_of(offset), timestamp, key, value, headers);
    }

    /// Adds a record of another batch at its offset. Panics as [`BatchBuilder::append_at`].
    pub(crate) fn append_view(&mut self, record: &RecordView<'_>) {
        let headers = (record.header_count, record.headers.len());
        self.begin_record(self.delta_of(record.offset), record.timestamp, record.key, record.value, headers);
        self.buf.put_slice(record.headers);
    }

    fn delta_of(&self, offset: i64) -> i32 {
        let delta = i32::try_from(offset - self.options.base_offset).expect("offset fits the batch");
        assert!(delta > self.last_offset_delta, "offsets grow");
        delta
    }

    fn append_delta(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[Header],
    ) {
        self.begin_record(offset_delta, timestamp, key, value, count_and_size(headers));
        for header in headers {
            put_slice(&mut self.buf, Some(&header.key));
            put_slice(&mut self.buf, header.value.as_deref());
        }
    }

    /// Writes a record up to its headers, which the caller writes. `headers` is their number and their size in bytes.
    #[inline]
    fn begin_record(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: (usize, usize),
    ) {
        if self.count == 0 && !self.base_is_set {
            self.base_timestamp = timestamp;
        }
        let timestamp_delta = timestamp.wrapping_sub(self.base_timestamp);
        let body = record_body_size(offset_delta, timestamp_delta, key, value, headers);
        self.buf.reserve(varint::size(body as i64) + body);
        varint::write(&mut self.buf, body as i64);
        self.buf.put_u8(0);
        varint::write(&mut self.buf, timestamp_delta);
        varint::write(&mut self.buf, i64::from(offset_delta));
        put_slice(&mut self.buf, key);
        put_slice(&mut self.buf, value);
        varint::write(&mut self.buf, headers.0 as i64);
        self.count += 1;
        self.last_offset_delta = offset_delta;
        self.max_timestamp = if self.count == 1 { timestamp } else { self.max_timestamp.max(timestamp) };
    }

    /// Makes timestamps count from `base_timestamp` (milliseconds) instead of the first record's.
    pub(crate) fn count_from(&mut self, base_timestamp: i64) {
        (self.base_timestamp, self.base_is_set) = (base_timestamp, true);
    }

    /// The size of the batch so far in bytes, header included.
    pub fn size(&self) -> usize {
        self.buf.len()
    }

    /// The size of the batch in bytes after adding this record, for comparison with a limit.
    pub fn size_with(&self, timestamp: i64, key: Option<&[u8]>, value: Option<&[u8]>, headers: &[Header]) -> usize {
        let base = if self.count == 0 { timestamp } else { self.base_timestamp };
        let delta = timestamp.wrapping_sub(base);
        self.size() + size_of_record(self.last_offset_delta + 1, delta, key, value, headers)
    }

    /// The number of records.
    pub fn count(&self) -> i32 {
        self.count
    }

    /// Whether it has no records.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The options of this batch.
    pub fn options(&self) -> &BatchOptions {
        &self.options
    }

    /// Sets the producer's fields. A producer knows its id, and numbers the batch, only when it sends it.
    pub fn set_producer(&mut self, producer_id: i64, producer_epoch: i16, base_sequence: i32) {
        (self.options.producer_id, self.options.producer_epoch, self.options.base_sequence) =
            (producer_id, producer_epoch, base_sequence);
    }

    /// The finished batch.
    ///
    /// # Panics
    /// If there is no record. Only compaction makes empty batches.
    pub fn build(mut self) -> Bytes {
        assert!(self.count > 0, "a batch has records");
        let o = &self.options;
        let meaning = if o.append_time.is_some() { TimestampType::LogAppendTime } else { TimestampType::CreateTime };
        let attributes = Attributes::default()
            .with_compression(Compression::None)
            .with_timestamp_type(meaning)
            .with_transactional(o.transactional)
            .with_control(o.control);
        let batch_length = i32::try_from(self.buf.len() - LOG_OVERHEAD).expect("a batch is below 2 GiB");
        let mut head = &mut self.buf[..HEADER_LEN];
        head.put_i64(o.base_offset);
        head.put_i32(batch_length);
        head.put_i32(o.partition_leader_epoch);
        head.put_i8(MAGIC);
        head.put_u32(0);
        head.put_i16(attributes.0);
        head.put_i32(self.last_offset_delta);
        head.put_i64(self.base_timestamp);
        head.put_i64(o.append_time.unwrap_or(self.max_timestamp));
        head.put_i64(o.producer_id);
        head.put_i16(o.producer_epoch);
        head.put_i32(o.base_sequence);
        head.put_i32(self.count);
        let crc = crc32c(&self.buf[CRC_FROM..]);
        self.buf[CRC_AT..CRC_FROM].copy_from_slice(&crc.to_be_bytes());
        self.buf.freeze()
    }
}

/// The size of a record in a batch in bytes, length prefix included. Deltas are relative to the batch's first record.
pub fn size_of_record(
    offset_delta: i32,
    timestamp_delta: i64,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: &[Header],
) -> usize {
    let body = record_body_size(offset_delta, timestamp_delta, key, value, count_and_size(headers));
    varint::size(body as i64) + body
}

/// The number of headers, and their size in bytes.
fn count_and_size(headers: &[Header]) -> (usize, usize) {
    (headers.len(), headers.iter().map(|h| slice_size(Some(&h.key)) + slice_size(h.value.as_deref())).sum())
}

fn record_body_size(
    offset_delta: i32,
    timestamp_delta: i64,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    (header_count, headers_size): (usize, usize),
) -> usize {
    1 + varint::size(timestamp_delta)
        + varint::size(i64::from(offset_delta))
        + slice_size(key)
        + slice_size(value)
        + varint::size(header_count as i64)
        + headers_size
}

fn slice_size(bytes: Option<&[u8]>) -> usize {
    bytes.map_or(1, |b| varint::size(b.len() as i64) + b.len())
}

fn put_slice(buf: &mut BytesMut, bytes: Option<&[u8]>) {
    match bytes {
        None => varint::write(buf, -1),
        Some(b) => {
            varint::write(buf, b.len() as i64);
            buf.put_slice(b);
        }
    }
}
