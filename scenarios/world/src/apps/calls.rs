//! What an application hands to its client library, and what it gets back.
//!
//! Observations are the library's own account, so they cannot show that it has changed or dropped something. Calls are not part
//! of the trace: an application lists those of a step, and the checks read the list after it.

use tribunal_client::{ConsumerRecord, Delivery, DynClientIo, Producer, ProducerRecord};
use tribunal_common::TopicIdPartition;
use tribunal_protocol::Bytes;
use tribunal_records::Header;
use tribunal_sim::stable_hash;

/// A call of the library, or its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs)]
pub enum ClientCall {
    /// The application has replaced its client.
    Opened,
    /// The library has accepted a record.
    Sent {
        id: u64,
        partition: Option<i32>,
        content: Content,
    },
    /// It has reported the outcome of one, with its partition and offset if it is written.
    Delivered {
        id: u64,
        place: Option<(TopicIdPartition, i64)>,
        timestamp: Option<i64>,
    },
    Polled {
        partition: TopicIdPartition,
        offset: i64,
        content: Content,
    },
    Seek {
        partition: TopicIdPartition,
        offset: i64,
    },
    /// It has reported success for a commit that must reach this offset.
    Committed {
        partition: TopicIdPartition,
        offset: i64,
    },
    /// A poll has returned nothing while it was fetching from this offset.
    Position {
        partition: TopicIdPartition,
        offset: i64,
    },
    /// A coordinator has accepted its heartbeat.
    Heartbeat,
}

/// Hashes of the parts of a record, so that no record is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Content {
    pub(crate) key: u32,
    pub(crate) value: u32,
    pub(crate) headers: Option<u32>,
    pub(crate) timestamp: Option<i64>,
}

impl Content {
    /// The headers and the timestamp may be unknown.
    pub fn new(
        key: &Option<Bytes>,
        value: &Option<Bytes>,
        headers: Option<&[Header]>,
        timestamp: Option<i64>,
    ) -> Content {
        let headers = headers.map(|headers| stable_hash(&headers) as u32);
        Content { key: stable_hash(key) as u32, value: stable_hash(value) as u32, headers, timestamp }
    }
}

impl ClientCall {
    pub(super) fn polled(record: &ConsumerRecord) -> ClientCall {
        let content = Content::new(&record.key, &record.value, Some(&record.headers), Some(record.timestamp));
        ClientCall::Polled { partition: record.partition, offset: record.offset, content }
    }

    pub(super) fn delivered(delivery: Delivery) -> ClientCall {
        let (place, timestamp) = delivery.result.ok().map(|at| ((at.partition, at.offset), at.timestamp)).unzip();
        ClientCall::Delivered { id: delivery.id.0, place, timestamp }
    }
}

/// Sends a record. Returns whether the producer has accepted it.
pub(super) fn send(
    producer: &mut Producer,
    record: ProducerRecord,
    calls: &mut Vec<ClientCall>,
    io: &mut DynClientIo<'_>,
) -> bool {
    let content = Content::new(&record.key, &record.value, Some(&record.headers), record.timestamp);
    let partition = record.partition;
    producer.send(record, io).map(|id| calls.push(ClientCall::Sent { id: id.0, partition, content })).is_ok()
}
