//! What an application hands to its client library, and what it gets back.

use tribunal_common::TopicIdPartition;
use tribunal_model::digest_bytes;
use tribunal_protocol::Bytes;
use tribunal_records::Header;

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
    #[inline]
    pub fn new(
        key: &Option<Bytes>,
        value: &Option<Bytes>,
        headers: Option<&[Header]>,
        timestamp: Option<i64>,
    ) -> Content {
        let add = |state, one: &Header| digest_bytes(digest_bytes(state, Some(one.key.as_ref())), one.value.as_deref());
        let headers = headers.map(|headers| headers.iter().fold(0, add) as u32);
        let (key, value) = (digest_bytes(0, key.as_deref()) as u32, digest_bytes(0, value.as_deref()) as u32);
        Content { key, value, headers, timestamp }
    }
}
