//! The state of the producers of a log, which results from its batches (KIP-98).
//!
//! A leader calls [`Producers::check`] before it appends a batch with a producer id: the batch is new and in sequence,
//! it is one of the last five of its producer, or it is refused. Leaders and followers then apply the batch with
//! [`Producers::append`]. The state survives a restart as a snapshot at each segment's base offset, in Kafka's format,
//! and by the later batches (`rebuild.rs`).

mod entry;
mod rebuild;
mod snapshot;

use std::collections::VecDeque;

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_records::{Batch, BatchHeader, ControlType};

use crate::transactions::Ended;

pub use entry::{Duplicate, ProducerEntry, SequenceError};
pub(crate) use rebuild::Snapshots;
pub use snapshot::{SnapshotError, decode_snapshot, encode_snapshot};

/// The producers of one log, by producer id.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub struct Producers {
    entries: SortedMap<i64, ProducerEntry>,
    /// The open transactions, by first offset and producer id.
    open: SortedSet<(i64, i64)>,
    /// The ended transactions whose marker may not be committed yet, oldest first: first offset, and offset of the
    /// marker.
    ended: VecDeque<(i64, i64)>,
}

impl Producers {
    /// Whether no producer is known.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// The number of known producers.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// The state of a producer, if it is known.
    pub fn get(&self, producer_id: i64) -> Option<&ProducerEntry> {
        self.entries.get(&producer_id)
    }

    /// All producers, ordered by id.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = (i64, &ProducerEntry)> {
        self.entries.iter().map(|(&id, entry)| (id, entry))
    }

    /// Checks whether a leader may append a client's batch. Returns `Some` if the batch is already in the log.
    ///
    /// # Errors
    /// If the producer's epoch is old, or sequence numbers are missing between its last batch and this one.
    pub fn check(&self, header: &BatchHeader) -> Result<Option<Duplicate>, SequenceError> {
        let Some(entry) = self.entries.get(&header.producer_id).filter(|_| header.is_idempotent()) else {
            // Kafka accepts any first sequence number, because the producer's records may have expired (KIP-360).
            return Ok(None);
        };
        match entry.duplicate_of(header) {
            Some(duplicate) => Ok(Some(duplicate)),
            None => entry.check(header).map(|()| None),
        }
    }

    /// Whether a batch of the log is one of the last five of its producer, or its last marker: compaction keeps what
    /// recovery reads from there.
    pub(crate) fn remembers(&self, header: &BatchHeader) -> bool {
        let entry = self.entries.get(&header.producer_id).filter(|_| header.is_idempotent());
        entry.is_some_and(|entry| match header.attributes.is_control() {
            true => entry.last_marker.is_none_or(|last| last == header.base_offset),
            false => entry.batches.iter().any(|batch| batch.last_offset == header.last_offset()),
        })
    }

    /// Applies a batch of the log. Returns the transaction that it ends, if any.
    pub(crate) fn append(&mut self, batch: &Batch) -> Option<Ended> {
        let header = &batch.header;
        if !header.is_idempotent() {
            return None;
        }
        let id = header.producer_id;
        if !header.attributes.is_control() {
            let entry = self.entries.entry(id).or_default();
            entry.append(header);
            self.open.extend(entry.first_offset_of_transaction.map(|first| (first, id)));
            return None;
        }
        let marker = Marker::of(batch)?;
        let entry = self.entries.entry(id).or_default();
        let first = entry.first_offset_of_transaction;
        entry.end_transaction(header, marker.coordinator_epoch);
        let first_offset = first?;
        self.open.remove(&(first_offset, id));
        self.ended.push_back((first_offset, header.base_offset));
        let aborted = marker.kind == ControlType::Abort;
        let last_offset = header.base_offset;
        let last_stable_offset = self.first_open().unwrap_or(last_offset + 1);
        Some(Ended { producer_id: id, first_offset, last_offset, last_stable_offset, aborted })
    }

    /// The offset at which the oldest open transaction begins. `None` if none is open.
    pub(crate) fn first_open(&self) -> Option<i64> {
        self.open.first().map(|&(first, _)| first)
    }

    /// The offset at which the oldest transaction without a committed outcome begins, if the records below
    /// `high_watermark` are committed.
    pub(crate) fn first_unstable(&self, high_watermark: i64) -> Option<i64> {
        let uncommitted = self.ended.iter().rev().take_while(|&&(_, marker)| marker >= high_watermark);
        uncommitted.map(|&(first, _)| first).chain(self.first_open()).min()
    }

    /// Forgets the ended transactions whose marker is committed.
    pub(crate) fn forget_ended(&mut self, high_watermark: i64) {
        while self.ended.pop_front_if(|(_, marker)| *marker < high_watermark).is_some() {}
    }

    /// Notes that Kafka would have read all entries from a snapshot at this point.
    pub(crate) fn note_read_from_snapshot(&mut self) {
        self.entries.values_mut().for_each(|entry| *entry.last_offset_in_snapshot = entry.last_offset().unwrap_or(-1));
    }

    /// Forgets the transactions, and keeps the producers.
    pub(crate) fn forget_transactions(&mut self) {
        self.entries.values_mut().for_each(|entry| entry.first_offset_of_transaction = None);
        self.open.clear();
        self.ended.clear();
    }

    /// Forgets the producers that have a batch at or above this offset.
    pub(crate) fn forget_from(&mut self, offset: i64) {
        self.entries.retain(|_, entry| entry.last_offset().is_none_or(|last| last < offset));
    }

    /// Removes producers whose last batch is older than `max_age_ms` at `now_ms`, unless they have an open transaction.
    pub(crate) fn expire(&mut self, now_ms: i64, max_age_ms: i64) {
        self.entries.retain(|_, entry| {
            entry.first_offset_of_transaction.is_some() || now_ms.saturating_sub(entry.last_timestamp) < max_age_ms
        });
    }

    pub(crate) fn clear(&mut self) {
        *self = Producers::default();
    }
}

/// The contents of a transaction marker.
struct Marker {
    kind: ControlType,
    coordinator_epoch: i32,
}

impl Marker {
    /// `None` if compaction has removed the marker, or if the control batch does not end a transaction.
    fn of(batch: &Batch) -> Option<Marker> {
        let record = batch.records().ok()?.next()?.ok()?;
        let kind = ControlType::from_key(&record.key?)?;
        // The value is a version (2 bytes) and the coordinator epoch (4 bytes).
        let coordinator_epoch = record.value?.get(2..6)?.try_into().ok().map(i32::from_be_bytes)?;
        matches!(kind, ControlType::Abort | ControlType::Commit).then_some(Marker { kind, coordinator_epoch })
    }
}
