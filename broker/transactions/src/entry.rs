//! The entry of a transactional id.

use std::collections::BTreeSet;

use tribunal_protocol::messages::TransactionLogValue;
use tribunal_protocol::messages::transaction_log_value::PartitionsSchema;
use tribunal_protocol::{Str, TransactionRecord};

use crate::state::State;

/// The topic's name and the partition number.
pub type Partition = (Str, i32);

/// The producer id that stands for none.
pub(crate) const NO_ID: i64 = -1;
/// The epoch that stands for none.
pub(crate) const NO_EPOCH: i16 = -1;
/// The last epoch that a producer can get. The one after it is reserved for fencing that producer.
pub(crate) const LAST_EPOCH: i16 = i16::MAX - 1;
/// The first `transaction.version` whose producers get a new epoch with every transaction (KIP-890).
pub(crate) const BUMPS_SINCE: i16 = 2;

/// The state of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The producer id.
    pub producer_id: i64,
    /// The producer id before the last change of state. -1 before the first.
    pub previous_producer_id: i64,
    /// The producer id after the transaction, if the epochs of the present one are exhausted. Otherwise -1.
    pub next_producer_id: i64,
    /// The producer epoch. -1 before the first.
    pub epoch: i16,
    /// The epoch before the last one, if a request that is sent again may still name it. Otherwise -1. The log does not
    /// contain it.
    pub last_epoch: i16,
    /// The maximum time that a transaction may stay open, in milliseconds.
    pub timeout_ms: i32,
    /// The state.
    pub state: State,
    /// The partitions of the transaction.
    pub partitions: BTreeSet<Partition>,
    /// The time at which the transaction began, in milliseconds since the epoch. -1 if none has begun.
    pub started_ms: i64,
    /// The time of the last change, in milliseconds since the epoch.
    pub updated_ms: i64,
    /// The `transaction.version` of the requests that the producer sends.
    pub client_version: i16,
}

impl Entry {
    /// A transactional id whose producer has an id, but no epoch yet.
    pub(crate) fn new(producer_id: i64, timeout_ms: i32, now_ms: i64) -> Entry {
        Entry {
            producer_id,
            previous_producer_id: NO_ID,
            next_producer_id: NO_ID,
            epoch: NO_EPOCH,
            last_epoch: NO_EPOCH,
            timeout_ms,
            state: State::Empty,
            partitions: BTreeSet::new(),
            started_ms: -1,
            updated_ms: now_ms,
            client_version: 0,
        }
    }

    /// The entry after a change to another state.
    pub(crate) fn to(&self, state: State, now_ms: i64) -> Entry {
        Entry { previous_producer_id: self.producer_id, state, updated_ms: now_ms, ..self.clone() }
    }

    /// Whether the producer can get no further epoch.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.epoch >= LAST_EPOCH
    }

    /// The entry after all markers are written.
    pub(crate) fn completed(&self, now_ms: i64) -> Entry {
        let state = match self.state {
            State::PrepareCommit => State::CompleteCommit,
            _ => State::CompleteAbort,
        };
        let mut next = Entry { partitions: BTreeSet::new(), next_producer_id: NO_ID, ..self.to(state, now_ms) };
        if self.next_producer_id != NO_ID {
            next.producer_id = self.next_producer_id;
            next.epoch = 0;
        }
        next
    }

    /// The version of the value in its record, at a level of `transaction.version`. An entry that version 0 cannot
    /// express is written in version 1 at any level: another coordinator must not give out an epoch or id again.
    pub(crate) fn record_version(&self, level: i16) -> i16 {
        i16::from(level > 0 || self.client_version > 0 || self.next_producer_id != NO_ID)
    }

    /// The record of the entry.
    pub fn to_record(&self, id: &Str) -> TransactionRecord {
        let mut topics: Vec<PartitionsSchema> = Vec::new();
        for (topic, partition) in &self.partitions {
            match topics.last_mut().filter(|last| last.topic == *topic) {
                Some(last) => last.partition_ids.push(*partition),
                None => topics.push(PartitionsSchema { topic: topic.clone(), partition_ids: vec![*partition] }),
            }
        }
        let value = TransactionLogValue {
            producer_id: self.producer_id,
            previous_producer_id: self.previous_producer_id,
            next_producer_id: self.next_producer_id,
            producer_epoch: self.epoch,
            transaction_timeout_ms: self.timeout_ms,
            transaction_status: self.state as i8,
            transaction_partitions: (self.state != State::Empty).then_some(topics),
            transaction_last_update_timestamp_ms: self.updated_ms,
            transaction_start_timestamp_ms: self.started_ms,
            client_transaction_version: self.client_version,
            ..Default::default()
        };
        TransactionRecord { id: id.clone(), value: Some(value) }
    }

    /// Decodes a record's value. `None` if its state cannot be in a record.
    pub fn from_record(value: TransactionLogValue) -> Option<Entry> {
        let topics = value.transaction_partitions.unwrap_or_default();
        let partitions = topics.iter().flat_map(|topic| {
            let name = topic.topic.clone();
            topic.partition_ids.iter().map(move |&partition| (name.clone(), partition))
        });
        Some(Entry {
            producer_id: value.producer_id,
            previous_producer_id: value.previous_producer_id,
            next_producer_id: value.next_producer_id,
            epoch: value.producer_epoch,
            last_epoch: NO_EPOCH,
            timeout_ms: value.transaction_timeout_ms,
            state: State::from_number(value.transaction_status)?,
            partitions: partitions.collect(),
            started_ms: value.transaction_start_timestamp_ms,
            updated_ms: value.transaction_last_update_timestamp_ms,
            client_version: value.client_transaction_version,
        })
    }
}
