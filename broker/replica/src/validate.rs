//! The checks of a producer's records by the leader, in Kafka's order: first of all records of a request, then of those
//! of one partition, and once the partition is known to accept records, of every record (`LogValidator`).

use bytes::Bytes;
use tribunal_common::SaferPath;
use tribunal_contract::{SortedSet, Time};
use tribunal_log::SequenceError;
use tribunal_protocol::messages::ProduceRequest;
use tribunal_protocol::messages::produce_response::BatchIndexAndErrorMessage;
use tribunal_protocol::{ErrorCode, Str};
use tribunal_records::{
    Batch, BatchError, BatchHeader, Compression, Decompression, HEADER_LEN, MAGIC, NO_TIMESTAMP, RecordMark,
    RecordsError, TimestampType, create_time, framed, is_intact,
};

use crate::partition::TopicSettings;

/// The first version in which batches may be compressed with zstd (KIP-110).
const ZSTD_SINCE: i16 = 7;
/// The maximum number of records of a batch whose errors are reported. Kafka reports all, and its answer can be a
/// hundred times as long as the batch.
const MAX_RECORD_ERRORS: usize = 1_000;

/// The reason that records are not appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) error: ErrorCode,
    /// A message in Kafka's words, if the code does not explain enough.
    pub(crate) message: Option<String>,
    /// The records at fault (KIP-467).
    pub(crate) records: Vec<BatchIndexAndErrorMessage>,
    /// Whether the check of the log refused the records. The answer then carries the log start offset.
    pub(crate) by_log: bool,
    /// `None` if Kafka refuses the records too.
    pub(crate) safer: Option<SaferPath>,
}

impl From<ErrorCode> for Refusal {
    fn from(error: ErrorCode) -> Refusal {
        Refusal { error, message: None, records: Vec::new(), by_log: false, safer: None }
    }
}

impl From<SequenceError> for Refusal {
    fn from(error: SequenceError) -> Refusal {
        by_log(match error {
            SequenceError::OldEpoch => ErrorCode::InvalidProducerEpoch,
            SequenceError::OpenTransaction => ErrorCode::InvalidTxnState,
            SequenceError::OutOfOrder => ErrorCode::OutOfOrderSequenceNumber,
        })
    }
}

fn by_log(error: ErrorCode) -> Refusal {
    Refusal { by_log: true, ..error.into() }
}

/// Checks for errors that fail the whole request, whatever its partitions are: bytes that are not a batch, transactional
/// records without a transactional id, and transactional records of several producers.
pub(crate) fn check_request(request: &ProduceRequest) -> Result<(), Refusal> {
    let mut transactional = false;
    let mut producers = SortedSet::new();
    for data in request.topic_data.iter().flat_map(|topic| &topic.partition_data) {
        let Some(records) = &data.records else { continue };
        match framed(records) {
            Ok(Some(size)) => {
                let header = BatchHeader::parse(&records[..size]);
                if let Some(header) = header.ok().filter(|header| header.attributes.is_transactional()) {
                    transactional = true;
                    producers.extend(header.is_idempotent().then_some((header.producer_id, header.producer_epoch)));
                }
            }
            Ok(None) => {}
            Err(error) => return Err(Refusal { message: Some(rubbish(&error)), ..ErrorCode::CorruptMessage.into() }),
        }
    }
    match () {
        () if transactional && request.transactional_id.is_none() => {
            Err(ErrorCode::TransactionalIdAuthorizationFailed.into())
        }
        () if producers.len() > 1 => {
            let message = Some("Transactional records contained more than one producer ID".to_owned());
            Err(Refusal { message, ..ErrorCode::InvalidProducerIdMapping.into() })
        }
        () => Ok(()),
    }
}

fn rubbish(error: &BatchError) -> String {
    match error {
        BatchError::Length(n) => format!("Record size {n} is less than the minimum record overhead (14)"),
        BatchError::Magic(magic) => format!("Invalid magic found in record: {magic}"),
        other => other.to_string(),
    }
}

/// Checks one partition's records before the partition is looked up: there must be exactly one batch, of the current
/// format, in a compression that the request's version knows. Returns that batch alone, without part of another one
/// that may follow.
pub(crate) fn one_batch(records: &Bytes, version: i16) -> Result<Bytes, ErrorCode> {
    /// The position of the format number, and of the lower byte of the attributes.
    const MAGIC_AT: usize = 16;
    const CODEC_AT: usize = 22;
    let size = framed(records).map_err(|_| ErrorCode::CorruptMessage)?.ok_or(ErrorCode::InvalidRecord)?;
    let batch = records.slice(..size);
    if batch[MAGIC_AT] as i8 != MAGIC {
        return Err(ErrorCode::InvalidRecord);
    }
    if version < ZSTD_SINCE && size > CODEC_AT {
        match Compression::from_id(batch[CODEC_AT] & 7) {
            Some(Compression::Zstd) => return Err(ErrorCode::UnsupportedCompressionType),
            Some(_) => {}
            None => return Err(ErrorCode::UnknownServerError),
        }
    }
    match framed(&records[size..]) {
        Ok(None) => Ok(batch),
        Ok(Some(_)) => Err(ErrorCode::InvalidRecord),
        Err(_) => Err(ErrorCode::CorruptMessage),
    }
}

/// Checks a batch against its partition: base offset 0, not too large, intact, with complete records whose timestamps
/// are within the allowed range. Returns the batch to append: in the topic's codec, and with the greatest timestamp of its
/// records in the header.
pub(crate) fn check_batch(
    batch: Bytes,
    partition: i32,
    settings: &TopicSettings,
    now: Time,
    work: &mut Decompression,
) -> Result<Bytes, Refusal> {
    if batch[..8] != [0; 8] {
        return Err(by_log(ErrorCode::InvalidRecord));
    }
    if batch.len() > settings.max_message_bytes as usize {
        return Err(ErrorCode::MessageTooLarge.into());
    }
    if !is_intact(&batch) {
        return Err(ErrorCode::CorruptMessage.into());
    }
    let header = BatchHeader::parse(&batch).map_err(|_| by_log(ErrorCode::InvalidRecord))?;
    if header.attributes.compression().is_err() {
        return Err(by_log(ErrorCode::UnknownServerError));
    }
    header.check_produced().map_err(|_| by_log(ErrorCode::InvalidRecord))?;
    if work.is_exhausted() && header.attributes.compression() != Ok(Compression::None) {
        // The batch itself may be sound, so the error is one that producers retry.
        let message = Some("The request decompresses to more than 256 MiB. Send this batch again.".to_owned());
        return Err(Refusal { message, ..ErrorCode::RequestTimedOut.into() });
    }
    let newest = check_records(&header, &batch[HEADER_LEN..], partition, settings, now, work)?;
    let batch = match settings.compression.filter(|codec| header.attributes.compression() != Ok(*codec)) {
        Some(codec) => recompress(&Batch { header, bytes: batch }, codec, settings.max_message_bytes)?,
        None => batch,
    };
    let as_it_is = header.attributes.timestamp_type() == TimestampType::CreateTime && header.max_timestamp == newest;
    Ok(if as_it_is || settings.log_append_time { batch } else { create_time(batch, newest) })
}

/// As in Kafka, `max.message.bytes` counts again for the batch in its new codec.
fn recompress(batch: &Batch, codec: Compression, max_bytes: u32) -> Result<Bytes, Refusal> {
    let bytes = batch.recompressed(codec).map_err(|_| by_log(ErrorCode::UnknownServerError))?.bytes;
    if bytes.len() > max_bytes as usize { Err(ErrorCode::MessageTooLarge.into()) } else { Ok(bytes) }
}

/// Checks every record. Returns the greatest timestamp.
fn check_records(
    header: &BatchHeader,
    body: &[u8],
    partition: i32,
    settings: &TopicSettings,
    now: Time,
    work: &mut Decompression,
) -> Result<i64, Refusal> {
    let now = now.as_millis();
    let oldest = now.wrapping_sub(settings.timestamp_before_max_ms);
    let newest = now.wrapping_add(settings.timestamp_after_max_ms);
    let stamped = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
    let (mut index, mut greatest, mut in_order) = (0, NO_TIMESTAMP, true);
    let compacts = settings.cleanup_policy.compacts();
    let mut refused = Vec::new();
    let (mut faults, mut only_keys) = (0, true);
    let walked = work.walk(header, body, |RecordMark { offset_delta, timestamp, has_key }| {
        in_order &= offset_delta == index;
        let behind = now.wrapping_sub(timestamp);
        // Without a key, compaction could not tell which record this one replaces.
        let lacks_key = compacts && !has_key;
        let has_time = !settings.log_append_time && timestamp != NO_TIMESTAMP;
        let far = behind > settings.timestamp_before_max_ms || behind.wrapping_neg() > settings.timestamp_after_max_ms;
        if lacks_key || if has_time { far } else { stamped } {
            faults += 1;
            only_keys &= lacks_key;
            if refused.len() < MAX_RECORD_ERRORS {
                let fault = if lacks_key {
                    let topic = &settings.name;
                    format!("Compacted topic cannot accept message without key in topic partition {topic}-{partition}")
                } else if has_time {
                    format!(
                        "Timestamp {timestamp} of message with offset {offset_delta} is out of range. The timestamp \
                         should be within [{oldest}, {newest}]"
                    )
                } else {
                    "Producer should not set timestamp type to LogAppendTime.".to_owned()
                };
                let message = Some(Str::from(fault));
                refused.push(BatchIndexAndErrorMessage { batch_index: index, batch_index_error_message: message });
            }
        }
        greatest = greatest.max(timestamp);
        index += 1;
        core::ops::ControlFlow::Continue(())
    });
    walked.map_err(|error| match error {
        // Kafka has no error code for the exceptions of its codecs.
        RecordsError::Codec | RecordsError::UnknownCodec(_) => by_log(ErrorCode::UnknownServerError),
        RecordsError::TooLarge => ErrorCode::MessageTooLarge.into(),
        _ => by_log(ErrorCode::InvalidRecord),
    })?;
    if !refused.is_empty() && only_keys {
        let shown = refused.iter().take(3).map(|record| {
            let fault = record.batch_index_error_message.as_ref().map_or("", |text| text.as_str());
            format!("RecordError(batchIndex={}, message='{fault}')", record.batch_index)
        });
        let message = format!(
            "One or more records have been rejected due to {faults} record errors in total, and only showing the first \
             three errors at most: [{}]",
            shown.collect::<Vec<_>>().join(", ")
        );
        return Err(Refusal { message: Some(message), records: refused, ..by_log(ErrorCode::InvalidRecord) });
    }
    if !refused.is_empty() {
        let message = "One or more records have been rejected due to invalid timestamp".to_owned();
        return Err(Refusal { message: Some(message), records: refused, ..by_log(ErrorCode::InvalidTimestamp) });
    }
    // Kafka appends uncompressed records that are out of order, and renumbers compressed ones. Here they are refused.
    if in_order {
        Ok(greatest)
    } else {
        Err(Refusal { safer: Some(SaferPath::ContradictoryOffsets), ..by_log(ErrorCode::InvalidRecord) })
    }
}
