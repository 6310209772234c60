//! The state of one producer, and the rules for its next batch.

use std::collections::VecDeque;

use tribunal_contract::Derived;
use tribunal_records::{BatchHeader, NO_PRODUCER_EPOCH, NO_TIMESTAMP};

/// The number of batches of a producer that a leader remembers. A client may have that many requests in flight to one
/// partition (`max.in.flight.requests.per.connection`).
pub(super) const REMEMBERED: usize = 5;

/// The state of one producer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProducerEntry {
    /// The epoch of the last batch or marker. -1 if there was none.
    pub epoch: i16,
    /// The epoch of the transaction coordinator that wrote the last marker. -1 if there was none.
    pub coordinator_epoch: i32,
    /// The timestamp of the last batch or marker, in milliseconds. -1 if it has none.
    pub last_timestamp: i64,
    /// The offset at which the open transaction begins. `None` if no transaction is open.
    pub first_offset_of_transaction: Option<i64>,
    /// The last batches of this epoch, oldest first. At most five.
    pub(super) batches: VecDeque<WrittenBatch>,
    /// The offset of the last marker. `None` if there was none, or if the entry is from a snapshot, which does not have it.
    pub(super) last_marker: Derived<Option<i64>>,
    pub(super) last_offset_in_snapshot: Derived<i64>,
}

/// A batch that is in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct WrittenBatch {
    pub(super) last_sequence: i32,
    pub(super) last_offset: i64,
    /// The last offset minus the first.
    pub(super) offset_delta: i32,
    /// The greatest timestamp, in milliseconds.
    pub(super) timestamp: i64,
}

/// The position of a batch that a producer has sent again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Duplicate {
    /// The offset of the first record.
    pub first_offset: i64,
    /// The offset of the last record.
    pub last_offset: i64,
    /// The greatest timestamp of the batch in the log, in milliseconds.
    pub timestamp: i64,
}

/// The reason that a batch may not follow the earlier ones of its producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SequenceError {
    /// A newer instance of the producer has written (`INVALID_PRODUCER_EPOCH`).
    OldEpoch,
    /// The producer has an open transaction, and the batch does not belong to it (`INVALID_TXN_STATE`).
    OpenTransaction,
    /// Sequence numbers are missing or repeated (`OUT_OF_ORDER_SEQUENCE_NUMBER`).
    OutOfOrder,
}

impl WrittenBatch {
    /// Whether the offsets are possible for a batch.
    pub(super) fn is_sound(&self) -> bool {
        (0..=self.last_offset).contains(&i64::from(self.offset_delta))
    }
}

impl Default for ProducerEntry {
    fn default() -> ProducerEntry {
        ProducerEntry {
            epoch: NO_PRODUCER_EPOCH,
            coordinator_epoch: -1,
            last_timestamp: NO_TIMESTAMP,
            first_offset_of_transaction: None,
            batches: VecDeque::new(),
            last_marker: Derived(None),
            last_offset_in_snapshot: Derived(-1),
        }
    }
}

impl ProducerEntry {
    /// The sequence number of the last record in this epoch. `None` if the epoch has no records.
    pub fn last_sequence(&self) -> Option<i32> {
        self.batches.back().map(|batch| batch.last_sequence)
    }

    /// The offset of the last record in this epoch. `None` if the epoch has no records.
    pub fn last_offset(&self) -> Option<i64> {
        self.batches.back().map(|batch| batch.last_offset)
    }

    /// The last offset when this entry was recovered or read from a snapshot, or -1. Kafka would know no batch before that one.
    pub fn last_offset_in_snapshot(&self) -> i64 {
        *self.last_offset_in_snapshot
    }

    /// The batch among the last five that equals this one, if any.
    pub(super) fn duplicate_of(&self, header: &BatchHeader) -> Option<Duplicate> {
        let same = |batch: &&WrittenBatch| {
            batch.last_sequence == header.last_sequence() && batch.offset_delta == header.last_offset_delta
        };
        let batch = self.batches.iter().find(same).filter(|_| header.producer_epoch == self.epoch)?;
        Some(Duplicate {
            first_offset: batch.last_offset - i64::from(batch.offset_delta),
            last_offset: batch.last_offset,
            timestamp: batch.timestamp,
        })
    }

    /// The checks of Kafka's `ProducerAppendInfo.checkProducerEpoch` and `checkSequence`.
    pub(super) fn check(&self, header: &BatchHeader) -> Result<(), SequenceError> {
        if header.producer_epoch < self.epoch {
            return Err(SequenceError::OldEpoch);
        }
        let first = header.base_sequence;
        let expected = match self.last_sequence() {
            _ if self.epoch == NO_PRODUCER_EPOCH => return Ok(()),
            Some(last) if header.producer_epoch == self.epoch => last.checked_add(1).unwrap_or(0),
            // A new epoch begins at sequence number zero, and so does one that has only markers.
            _ => 0,
        };
        if first != expected {
            return Err(SequenceError::OutOfOrder);
        }
        match self.first_offset_of_transaction.is_some() && !header.attributes.is_transactional() {
            true => Err(SequenceError::OpenTransaction),
            false => Ok(()),
        }
    }

    /// Applies a data batch.
    pub(super) fn append(&mut self, header: &BatchHeader) {
        self.begin_epoch(header.producer_epoch);
        if self.batches.len() == REMEMBERED {
            self.batches.pop_front();
        }
        self.batches.push_back(WrittenBatch {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp: header.max_timestamp,
        });
        self.last_timestamp = header.max_timestamp;
        if header.attributes.is_transactional() && self.first_offset_of_transaction.is_none() {
            self.first_offset_of_transaction = Some(header.base_offset);
        }
    }

    /// Applies a marker.
    pub(super) fn end_transaction(&mut self, header: &BatchHeader, coordinator_epoch: i32) {
        self.begin_epoch(header.producer_epoch);
        self.coordinator_epoch = coordinator_epoch;
        self.first_offset_of_transaction = None;
        self.last_timestamp = header.max_timestamp;
        self.last_marker = Derived(Some(header.base_offset));
    }

    fn begin_epoch(&mut self, epoch: i16) {
        if epoch != self.epoch {
            self.epoch = epoch;
            self.batches.clear();
        }
    }
}
