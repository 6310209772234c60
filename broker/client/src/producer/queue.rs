//! The batches of one partition that are not in flight.

use std::collections::VecDeque;

use tribunal_contract::{Span, Time};
use tribunal_protocol::Uuid;

use crate::ProducerRecord;
use crate::producer::Placed;
use crate::producer::batch::{self, Batch};
use crate::producer::sequence::Sequences;

/// The number of bytes by which the variable-length parts of a record may exceed the estimate in its charge.
const ROOM: usize = 16;

/// The batches of a partition in the order of sending. Only the last one may still accept records.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Queue {
    pub(crate) batches: VecDeque<Batch>,
    pub(crate) gate: Gate,
    /// The number of batches in flight.
    pub(crate) in_flight: u16,
    /// Whether the partition is in the producer's list of those with a batch to send.
    pub(crate) listed: bool,
    /// When the delivery timer was set. `None` if it is not.
    pub(crate) ticked: Option<Time>,
    /// The time after that at which the expiry timer fires.
    pub(crate) expires_after: Span,
    /// The sequence numbers, if the producer is idempotent.
    pub(crate) sequences: Sequences,
    /// The id of the topic whose log the sequence numbers count in. Zero before the first one.
    pub(crate) topic: Uuid,
}

/// Whether the first batch may be sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) enum Gate {
    /// There is no batch.
    #[default]
    Empty,
    /// It waits for more records, until the timer fires.
    Lingering,
    /// It failed and waits for its retry, until the timer fires.
    BackingOff,
    /// It may be sent.
    Open,
}

impl Queue {
    /// Whether the last batch takes a record.
    pub(super) fn has_room(&self, record: &ProducerRecord, placed: Placed) -> bool {
        self.batches.back().is_some_and(|last| last.takes(record, placed.timestamp, placed.room))
    }

    /// Adds a record at the end. `charge` is the number of bytes of the buffer that it uses. The last parameter is for a new
    /// batch: the time for which the delivery timer has been running, and whether batches belong to transactions.
    pub(super) fn push(
        &mut self,
        record: &ProducerRecord,
        placed: Placed,
        charge: u64,
        (delay, transactional): (Span, bool),
    ) {
        if !self.has_room(record, placed) {
            if let Some(last) = self.batches.back_mut() {
                last.close();
            }
            // The capacity fits this record, because batches have a single record when records are rare.
            let mut batch = Batch::new(batch::charge(record) as usize + ROOM, transactional);
            batch.delay = delay;
            self.batches.push_back(batch);
        }
        if let Some(last) = self.batches.back_mut() {
            last.push(placed.id, record, placed.timestamp, charge);
        }
    }

    /// Puts a batch back, at the position that the order of its records requires.
    pub(crate) fn put_back(&mut self, batch: Batch) {
        let at = self.batches.iter().position(|other| other.first() > batch.first());
        self.batches.insert(at.unwrap_or(self.batches.len()), batch);
    }

    /// Whether the first batch need not wait for more records.
    pub(crate) fn is_due(&self, batch_size: u32) -> bool {
        self.batches.len() > 1 || self.batches.front().is_some_and(|batch| batch.is_full(batch_size))
    }

    /// Whether no waiting batch was sent before.
    pub(crate) fn is_clear(&self) -> bool {
        self.batches.iter().all(|batch| batch.sequence.is_none())
    }

    /// Whether there is no batch, neither here nor in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.batches.is_empty() && self.in_flight == 0
    }
}
