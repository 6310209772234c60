//! The transactions that a cleaning meets: the records that were aborted, and the markers that are still needed.
//!
//! Kafka's rules (`CleanedTransactionMetadata`), by which a reader never misses an outcome:
//!
//! 1. The records of an aborted transaction go, and replace nothing.
//! 2. A marker stays while the log has a batch of its transaction, even one without records. Recovery would find an open
//!    transaction otherwise, and nobody would end it.
//! 3. After that it stays for `delete.retention.ms`, because a reader may have the records and not the marker.
//! 4. The last marker of a producer that the log still knows stays: recovery has its epochs from there.
//!
//! One rule is ours: no marker goes while a replica is out of sync. That replica may have the records of the transaction.
//! Without their marker it would give them the outcome of the producer's next transaction, or keep them open for ever.

use tribunal_contract::{SortedMap, SortedSet};
use tribunal_records::BatchHeader;

use crate::transactions::AbortedTransaction;

/// The transactions of a log, as far as a cleaning needs them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(super) struct Transactions {
    /// The first offset of each aborted transaction, by producer id and offset of the marker.
    aborted: SortedMap<(i64, i64), i64>,
    /// The producers whose transaction has a batch before the present one, and no marker yet.
    begun: SortedSet<i64>,
    /// The aborted transactions without a batch, by producer id and offset of the marker: their index entries go.
    vanished: SortedSet<(i64, i64)>,
}

impl Transactions {
    /// `aborted` are all aborted transactions of the log. Every transaction that begins below the last stable offset has
    /// an outcome, so no later one concerns the cleaning.
    pub(super) fn new<'a>(aborted: impl Iterator<Item = &'a AbortedTransaction>) -> Transactions {
        let aborted = aborted.map(|one| ((one.producer_id, one.last_offset), one.first_offset)).collect();
        Transactions { aborted, ..Transactions::default() }
    }

    /// Whether the records of a batch were aborted.
    pub(super) fn is_aborted(&self, header: &BatchHeader) -> bool {
        let (id, base) = (header.producer_id, header.base_offset);
        let ended = || self.aborted.range((id, base)..=(id, i64::MAX)).next();
        header.attributes.is_transactional() && ended().is_some_and(|(_, first)| *first <= base)
    }

    /// Notes a batch of records.
    pub(super) fn meet(&mut self, header: &BatchHeader) {
        if header.attributes.is_transactional() {
            self.begun.insert(header.producer_id);
        }
    }

    /// Notes a marker. Returns whether the log has a batch of its transaction.
    pub(super) fn end(&mut self, marker: &BatchHeader) -> bool {
        let had = self.begun.remove(&marker.producer_id);
        let place = (marker.producer_id, marker.base_offset);
        if !had && self.aborted.contains_key(&place) {
            self.vanished.insert(place);
        }
        had
    }

    /// Takes the aborted transactions without a batch that were found since the last call.
    pub(super) fn take_vanished(&mut self) -> SortedSet<(i64, i64)> {
        std::mem::take(&mut self.vanished)
    }

    /// Forgets the transactions that have begun: the bug KAFKA-8351.
    pub(super) fn forget(&mut self) {
        self.begun.clear();
    }
}
