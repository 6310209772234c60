//! A shard: one partition of the internal topic in one leader epoch.

use std::collections::VecDeque;

use tribunal_common::{Bugs, TopicIdPartition, planted};
use tribunal_protocol::ErrorCode;
use tribunal_records::Batches;

use crate::tenant::{At, Tenant};

/// The phase of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Phase {
    /// It reads the log from this offset on.
    Loading(i64),
    /// It has read the whole log, and waits for the high watermark: until then, the records could still be truncated.
    Catching,
    /// It serves requests.
    Serving,
    /// It could not read the log. Another broker may be able to.
    Failed,
    /// A read from this offset has failed, and is tried again later.
    Unread(i64),
}

/// A write that is not committed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Parked<T: Tenant> {
    /// The high watermark that commits it.
    pub(crate) required: i64,
    pub(crate) then: T::Then,
    /// How often the write timer may still fire before the request of this write gets an error.
    pub(crate) periods_left: u64,
}

/// One partition of the internal topic in one leader epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Shard<T: Tenant> {
    pub(crate) id: TopicIdPartition,
    pub(crate) epoch: i32,
    pub(crate) phase: Phase,
    pub(crate) state: T,
    /// The uncommitted writes, in the order of their offsets.
    pub(crate) parked: VecDeque<Parked<T>>,
    /// The log end offset at the beginning of the leader epoch, and after later writes the end of the last one.
    pub(crate) end: i64,
}

impl<T: Tenant> Shard<T> {
    pub(crate) fn new(id: TopicIdPartition, epoch: i32, start: i64, end: i64) -> Shard<T> {
        Shard { id, epoch, phase: Phase::Loading(start), state: T::begin(id, epoch), parked: VecDeque::new(), end }
    }

    pub(crate) fn at(&self) -> At {
        At { partition: self.id.partition, epoch: self.epoch }
    }

    /// Applies the batches of the log. Returns the offset at which to continue, and the number of skipped records.
    /// Records of unknown types, and those that cannot be decoded, are skipped. A rotten batch counts as one.
    ///
    /// # Errors
    /// If a batch is malformed.
    pub(crate) fn replay(
        &mut self,
        batches: tribunal_protocol::Bytes,
        from: i64,
        bugs: Bugs,
    ) -> Result<(i64, u32), ErrorCode> {
        let (mut next, mut unknown) = (from, 0);
        let mut rest = &batches[..];
        for batch in Batches::new(batches.clone()) {
            let batch = batch.map_err(|_| ErrorCode::CorruptMessage)?;
            let header = batch.header;
            let is_rotten = tribunal_records::validate(rest).is_err();
            rest = &rest[header.total_size()..];
            next = header.next_offset();
            if is_rotten {
                unknown += 1;
                continue;
            }
            // Kafka compresses them with `offsets.topic.compression.codec`.
            for record in batch.decompressed_records().map_err(|_| ErrorCode::CorruptMessage)? {
                let record = record.map_err(|_| ErrorCode::CorruptMessage)?;
                if header.attributes.is_control() {
                    self.state.replay_control(&header, record.key);
                    continue;
                }
                match record.key.and_then(|key| self.state.replay(&header, key, record.value)) {
                    None => unknown += 1,
                    Some(false) if planted!(bugs, Kafka17306) => return Err(ErrorCode::CorruptMessage),
                    Some(_) => {}
                }
            }
        }
        Ok((next, unknown))
    }

    /// Whether the shard serves. The error is the answer if it does not.
    pub(crate) fn ready(&self) -> Result<(), ErrorCode> {
        match self.phase {
            Phase::Serving => Ok(()),
            Phase::Loading(_) | Phase::Catching => Err(ErrorCode::CoordinatorLoadInProgress),
            Phase::Failed | Phase::Unread(_) => Err(ErrorCode::NotCoordinator),
        }
    }
}
