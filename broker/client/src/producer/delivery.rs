//! The outcomes of records, as the application gets them.

use tribunal_common::TopicIdPartition;
use tribunal_protocol::ErrorCode;

use super::TransactionError;
use crate::RecordId;

/// The outcome of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Delivery {
    /// The number of the record.
    pub id: RecordId,
    /// The position of the record, or the reason that it is not known to be in a log.
    pub result: Result<RecordMetadata, DeliveryError>,
}

/// The position of an acknowledged record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RecordMetadata {
    /// Its partition.
    pub partition: TopicIdPartition,
    /// Its offset. -1 with `acks=0`.
    pub offset: i64,
    /// Its timestamp in milliseconds since the Unix epoch: the broker's if the topic uses LogAppendTime, otherwise the
    /// record's own.
    pub timestamp: i64,
}

/// The reason that a record was not acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeliveryError {
    /// The last error. `RequestTimedOut` if the delivery timeout was reached.
    pub code: ErrorCode,
    /// Whether the record is certainly in no log and never will be: no attempt was made, or every attempt failed with
    /// an error that proves it.
    pub definite: bool,
}

/// The reason that a record was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SendError {
    /// `buffer.memory` is exhausted. Try again after deliveries.
    BufferExhausted,
    /// The partition number is negative or larger than that of any topic.
    InvalidPartition,
    /// The producer is transactional, and no transaction is open, or it must be aborted.
    NoTransaction(TransactionError),
    /// The record alone exceeds `max.request.size`, or all of `buffer.memory`.
    RecordTooLarge,
    /// The client already uses the maximum number of topics.
    TooManyTopics,
}

impl SendError {
    /// The error code of the exception that Kafka's client throws.
    pub fn code(self) -> ErrorCode {
        match self {
            // Kafka's BufferExhaustedException is a TimeoutException.
            SendError::BufferExhausted => ErrorCode::RequestTimedOut,
            SendError::InvalidPartition => ErrorCode::UnknownTopicOrPartition,
            SendError::NoTransaction(TransactionError::Abortable(error) | TransactionError::Fatal(error)) => error,
            SendError::NoTransaction(TransactionError::NotNow) => ErrorCode::InvalidTxnState,
            SendError::RecordTooLarge => ErrorCode::MessageTooLarge,
            SendError::TooManyTopics => ErrorCode::UnknownServerError,
        }
    }
}

impl core::fmt::Display for SendError {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            SendError::BufferExhausted => "buffer memory exhausted",
            SendError::InvalidPartition => "invalid partition number",
            SendError::NoTransaction(error) => return write!(f, "no transaction takes the record: {error}"),
            SendError::RecordTooLarge => "record larger than max.request.size or buffer.memory",
            SendError::TooManyTopics => "too many topics in one client",
        })
    }
}

impl core::error::Error for SendError {}
