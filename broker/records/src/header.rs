//! The header of 61 bytes before the records, and the checks of a batch.

use crate::{Attributes, Compression, NO_PRODUCER_ID};

/// The number of bytes of a batch before its first record.
pub const HEADER_LEN: usize = 61;

/// The only supported format number.
pub const MAGIC: i8 = 2;

/// The number of bytes that `batch_length` does not count.
pub(crate) const LOG_OVERHEAD: usize = 12;
/// The offset in the batch at which the bytes covered by the CRC begin.
pub(crate) const CRC_FROM: usize = 21;
pub(crate) const LENGTH_AT: usize = 8;
pub(crate) const EPOCH_AT: usize = 12;
/// The smallest value of the length field: a message of format 0.
const MIN_LENGTH: i32 = 14;
pub(crate) const MAGIC_AT: usize = 16;
pub(crate) const CRC_AT: usize = 17;
pub(crate) const ATTRIBUTES_AT: usize = 21;
pub(crate) const LAST_DELTA_AT: usize = 23;
pub(crate) const MAX_TIMESTAMP_AT: usize = 35;
/// The offsets of the producer id, producer epoch and base sequence in the header.
pub(crate) const PRODUCER_AT: usize = 43;

/// The minimum size of a record: length, attributes, timestamp, offset, key length, value length, header count.
pub(crate) const MIN_RECORD_LEN: usize = 7;

/// The header of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BatchHeader {
    /// The offset of the first record (before compaction).
    pub base_offset: i64,
    /// The number of bytes after the length field. At least 49.
    pub batch_length: i32,
    /// The epoch of the leader that appended the batch. -1 before that. Not covered by the CRC.
    pub partition_leader_epoch: i32,
    /// The CRC-32C of the batch from its attributes on.
    pub crc: u32,
    /// The attribute bits.
    pub attributes: Attributes,
    /// The offset of the last record, relative to the first. Compaction keeps it even if it removes that record.
    pub last_offset_delta: i32,
    /// The timestamp that the records' deltas are relative to, in milliseconds. Or the delete horizon.
    pub base_timestamp: i64,
    /// The greatest timestamp in the batch, in milliseconds.
    pub max_timestamp: i64,
    /// The id of the idempotent producer, or -1.
    pub producer_id: i64,
    /// The producer epoch, or -1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or -1.
    pub base_sequence: i32,
    /// The number of records.
    pub records_count: i32,
}

/// The reason that bytes are not a whole, intact batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BatchError {
    /// There are fewer bytes than the batch has according to its header, or fewer than a header.
    Incomplete {
        /// The number of bytes needed.
        need: usize,
        /// The number of bytes there are.
        have: usize,
    },
    /// The length field is too small.
    Length(i32),
    /// The format number is not 2. Kafka 4 has dropped message formats 0 and 1 (KIP-724).
    Magic(i8),
    /// The checksum does not match the bytes.
    Crc {
        /// The checksum in the header.
        stored: u32,
        /// The checksum of the bytes.
        computed: u32,
    },
    /// The base offset is negative, or the last offset is too large.
    Offset {
        /// The offset of the first record.
        base: i64,
        /// The relative offset of the last record.
        delta: i32,
    },
    /// The record count is impossible for these offsets or this size.
    Count(i32),
    /// The codec is unknown.
    UnknownCodec(u8),
}

impl BatchHeader {
    /// Decodes the header at the start of `bytes`. Checks the fields that others depend on (length, format) and that
    /// the offsets do not overflow. [`validate`] checks the others.
    #[inline]
    pub fn parse(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
        let Some(h) = bytes.first_chunk::<HEADER_LEN>() else {
            return Err(BatchError::Incomplete { need: HEADER_LEN, have: bytes.len() });
        };
        let magic = h[MAGIC_AT] as i8;
        if magic != MAGIC {
            return Err(BatchError::Magic(magic));
        }
        let header = BatchHeader {
            base_offset: i64::from_be_bytes(field(h, 0)),
            batch_length: i32::from_be_bytes(field(h, LENGTH_AT)),
            partition_leader_epoch: i32::from_be_bytes(field(h, EPOCH_AT)),
            crc: u32::from_be_bytes(field(h, CRC_AT)),
            attributes: Attributes(i16::from_be_bytes(field(h, ATTRIBUTES_AT))),
            last_offset_delta: i32::from_be_bytes(field(h, 23)),
            base_timestamp: i64::from_be_bytes(field(h, 27)),
            max_timestamp: i64::from_be_bytes(field(h, MAX_TIMESTAMP_AT)),
            producer_id: i64::from_be_bytes(field(h, PRODUCER_AT)),
            producer_epoch: i16::from_be_bytes(field(h, 51)),
            base_sequence: i32::from_be_bytes(field(h, 53)),
            records_count: i32::from_be_bytes(field(h, 57)),
        };
        if header.batch_length < (HEADER_LEN - LOG_OVERHEAD) as i32 {
            return Err(BatchError::Length(header.batch_length));
        }
        let delta = i64::from(header.last_offset_delta);
        // The last offset is below the maximum, so that the next offset exists too.
        if header.base_offset < 0 || delta < 0 || header.base_offset.checked_add(delta).is_none_or(|o| o == i64::MAX) {
            return Err(BatchError::Offset { base: header.base_offset, delta: header.last_offset_delta });
        }
        Ok(header)
    }

    /// The size of the whole batch in bytes, header included.
    pub const fn total_size(&self) -> usize {
        LOG_OVERHEAD + self.batch_length as usize
    }

    /// The offset of the last record.
    pub const fn last_offset(&self) -> i64 {
        self.base_offset + self.last_offset_delta as i64
    }

    /// The offset after the last record.
    pub const fn next_offset(&self) -> i64 {
        self.last_offset() + 1
    }

    /// The sequence number of the last record. Sequence numbers wrap from `i32::MAX` to 0 (KIP-98). -1 if there is
    /// none.
    pub const fn last_sequence(&self) -> i32 {
        if self.base_sequence < 0 {
            return self.base_sequence;
        }
        ((self.base_sequence as i64 + self.last_offset_delta as i64) % (1 << 31)) as i32
    }

    /// Whether the batch has a producer id, so that its sequence numbers identify duplicates.
    pub const fn is_idempotent(&self) -> bool {
        self.producer_id > NO_PRODUCER_ID
    }

    /// Checks the rules for batches of producers, which do not apply to batches of replicas: offsets are dense and
    /// begin at zero, there is at least one record, no control batch, and a producer id comes with sequence numbers.
    /// The timestamp attributes are not checked, because the leader overwrites them.
    pub fn check_produced(&self) -> Result<(), ProduceError> {
        if self.records_count <= 0 || self.records_count - 1 != self.last_offset_delta {
            return Err(ProduceError::Count);
        }
        if self.attributes.is_control() {
            return Err(ProduceError::Control);
        }
        if self.is_idempotent() && (self.producer_epoch < 0 || self.base_sequence < 0) {
            return Err(ProduceError::Sequence);
        }
        if self.attributes.is_transactional() && !self.is_idempotent() {
            return Err(ProduceError::NoProducerId);
        }
        Ok(())
    }
}

/// The size in bytes of the batch at the start of `bytes`, header included. `None` if the batch is incomplete. The only
/// checks are those that tell a batch from other bytes: the length is possible for some format, and the format number
/// exists or existed. Bytes that are too few for any batch count as incomplete.
///
/// # Errors
/// [`BatchError::Length`] or [`BatchError::Magic`].
pub fn framed(bytes: &[u8]) -> Result<Option<usize>, BatchError> {
    let Some(length) = bytes.get(LENGTH_AT..LOG_OVERHEAD) else { return Ok(None) };
    let length = i32::from_be_bytes(length.try_into().expect("four bytes"));
    if length < MIN_LENGTH {
        return Err(BatchError::Length(length));
    }
    let Some(&magic) = bytes.get(MAGIC_AT) else { return Ok(None) };
    if !(0..=MAGIC).contains(&(magic as i8)) {
        return Err(BatchError::Magic(magic as i8));
    }
    let size = LOG_OVERHEAD + length as usize;
    Ok((size <= bytes.len()).then_some(size))
}

/// Whether these bytes, exactly one batch, match the checksum in their header.
pub fn is_intact(batch: &[u8]) -> bool {
    batch.len() >= HEADER_LEN && crc32c(&batch[CRC_FROM..]).to_be_bytes() == batch[CRC_AT..CRC_FROM]
}

/// Checks the batch at the start of `bytes`, which may have more bytes after it: structure, sizes, counts and CRC-32C.
/// The checksum covers the records, but they are not decoded.
pub fn validate(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
    let header = BatchHeader::parse(bytes)?;
    let size = header.total_size();
    let Some(batch) = bytes.get(..size) else {
        return Err(BatchError::Incomplete { need: size, have: bytes.len() });
    };
    let codec = header.attributes.compression().map_err(BatchError::UnknownCodec)?;
    // Compaction may have removed some or all records, but never adds any.
    let count = i64::from(header.records_count);
    let fits = codec != Compression::None || count as usize <= (size - HEADER_LEN) / MIN_RECORD_LEN;
    if count < 0 || count > i64::from(header.last_offset_delta) + 1 || !fits {
        return Err(BatchError::Count(header.records_count));
    }
    let computed = crc32c(&batch[CRC_FROM..]);
    if computed != header.crc {
        return Err(BatchError::Crc { stored: header.crc, computed });
    }
    Ok(header)
}

/// The reason that a producer may not send a well-formed batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ProduceError {
    /// The offsets are not dense, or there is no record.
    Count,
    /// It is a control batch, which only brokers write.
    Control,
    /// It has a producer id without an epoch or sequence number.
    Sequence,
    /// It is transactional and has no producer id.
    NoProducerId,
}

pub(crate) fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// Once it is inlined, the compiler knows its bounds, also where it optimises for size.
#[inline(always)]
fn field<const N: usize>(header: &[u8; HEADER_LEN], at: usize) -> [u8; N] {
    *header[at..].first_chunk().expect("each field lies within the header")
}

impl core::fmt::Display for BatchError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            BatchError::Incomplete { need, have } => write!(f, "batch cut short: {have} of {need} bytes"),
            BatchError::Length(n) => write!(f, "batch length {n} is below 49"),
            BatchError::Magic(n) => write!(f, "batch format {n}, only 2 is supported"),
            BatchError::Crc { stored, computed } => write!(f, "checksum is {computed:08x}, header says {stored:08x}"),
            BatchError::Offset { base, delta } => write!(f, "impossible offsets {base} + {delta}"),
            BatchError::Count(n) => write!(f, "impossible record count {n}"),
            BatchError::UnknownCodec(n) => write!(f, "unknown compression codec {n}"),
        }
    }
}

impl core::error::Error for BatchError {}

impl core::fmt::Display for ProduceError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            ProduceError::Count => "record count does not match the offsets",
            ProduceError::Control => "control batch from a producer",
            ProduceError::Sequence => "producer id without epoch or sequence number",
            ProduceError::NoProducerId => "transactional batch without a producer id",
        })
    }
}

impl core::error::Error for ProduceError {}
/// Whether a batch belongs to a transaction, without reading the rest of its header.
pub fn is_transactional(batch: &[u8]) -> bool {
    let attributes = batch.get(ATTRIBUTES_AT..ATTRIBUTES_AT + 2);
    attributes.is_some_and(|bytes| Attributes(i16::from_be_bytes([bytes[0], bytes[1]])).is_transactional())
}
