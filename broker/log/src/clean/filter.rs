//! Which records of a batch stay.

use bytes::Bytes;
use tribunal_common::{SaferPath, SaferPaths};
use tribunal_records::{Batch, BatchHeader, HEADER_LEN, RecordView, Records};

use crate::LogError;
use crate::clean::CleanBy;
use crate::clean::keys::Keys;
use crate::clean::transactions::Transactions;

/// Decides which records stay.
pub(super) struct Filter<'a> {
    pub(super) keys: &'a Keys,
    pub(super) transactions: &'a mut Transactions,
    pub(super) by: &'a CleanBy,
    /// Records from here on stay: the map does not know what follows them.
    pub(super) below: i64,
    pub(super) safer: SaferPaths,
}

/// The place of a batch, as far as it matters for the decision.
pub(super) struct Place {
    /// The last batch of its group.
    pub(super) ends_group: bool,
    /// The first batch of its leader epoch.
    pub(super) begins_epoch: bool,
    /// One of the last batches of a producer, or its last marker: recovery needs the sequence numbers and epochs.
    pub(super) tells_producer: bool,
}

impl Place {
    /// Whether the batch stays even if it has no records.
    fn is_needed(&self) -> bool {
        self.ends_group || self.begins_epoch || self.tells_producer
    }
}

impl Filter<'_> {
    /// The batch as it stays, if it does, and whether that is how it was.
    ///
    /// # Errors
    /// [`LogError::Uncleanable`] if its records cannot be read.
    pub(super) fn kept(
        &mut self,
        header: BatchHeader,
        bytes: Bytes,
        place: Place,
    ) -> Result<(Option<Bytes>, bool), LogError> {
        let batch = Batch { header, bytes };
        if header.base_offset >= self.below {
            return Ok((Some(batch.bytes), true));
        }
        if header.attributes.is_control() {
            return self.kept_marker(batch, &place);
        }
        self.transactions.meet(&header);
        let records = match self.transactions.is_aborted(&header) {
            true => None,
            false => Some(read(&batch)?),
        };
        // A small batch may have millions of records, so a byte is all that is kept of each.
        let all = records.iter().flat_map(|records| records.views().flatten());
        let stays: Vec<bool> = all.clone().map(|record| self.stays(&header, &record)).collect();
        let records = all.zip(&stays).filter_map(|(record, stays)| stays.then_some(record));
        let after = stays.iter().filter(|stays| **stays).count();
        let before = header.records_count.max(0) as usize;
        if after == 0 {
            let needed = place.is_needed();
            let same = before == 0 && needed && batch.bytes.len() == HEADER_LEN;
            return Ok((needed.then(|| batch.emptied()), same));
        }
        let horizon = match header.delete_horizon() {
            None if records.clone().any(|record| record.value.is_none()) => Some(self.new_horizon()),
            known => known,
        };
        if after == before && horizon == header.delete_horizon() {
            return Ok((Some(batch.bytes), true));
        }
        Ok((Some(batch.with_views(records, horizon)), false))
    }

    /// A marker stays whole or goes. Its time runs once no batch of its transaction is left.
    fn kept_marker(&mut self, marker: Batch, place: &Place) -> Result<(Option<Bytes>, bool), LogError> {
        let has_batches = self.transactions.end(&marker.header);
        if has_batches || place.is_needed() {
            return Ok((Some(marker.bytes), true));
        }
        match marker.header.delete_horizon() {
            Some(horizon) if self.by.now.as_millis() >= horizon && !self.by.keeps_markers => Ok((None, false)),
            Some(horizon) => {
                self.safer.add_if(SaferPath::MarkerKept, self.by.now.as_millis() >= horizon);
                Ok((Some(marker.bytes), true))
            }
            None => {
                let records = read(&marker)?;
                // Kafka leaves headers of markers.
                let stays = records.views().next().is_some();
                Ok((stays.then(|| marker.with_views(records.views().flatten(), Some(self.new_horizon()))), false))
            }
        }
    }

    /// The delete horizon of a batch that gets one now.
    fn new_horizon(&self) -> i64 {
        self.by.now.as_millis().saturating_add(self.by.delete_retention_ms)
    }

    /// Kafka's rule: a record stays if the dirty part has no newer one of its key, and a tombstone only until the delete
    /// horizon of its batch (KIP-534). A record without key goes: it can only be from before the topic was compacted.
    fn stays(&self, header: &BatchHeader, record: &RecordView<'_>) -> bool {
        if record.offset >= self.below {
            return true;
        }
        let Some(key) = record.key else { return false };
        let newest = self.keys.newest(key).is_none_or(|newest| record.offset >= newest);
        let lives = || header.delete_horizon().is_none_or(|horizon| self.by.now.as_millis() < horizon);
        newest && (record.value.is_some() || lives())
    }
}

/// The records of a batch, all of which can be read.
fn read(batch: &Batch) -> Result<Records, LogError> {
    let unreadable = |_| LogError::Uncleanable { offset: batch.header.base_offset };
    let records = batch.decompressed_records().map_err(unreadable)?;
    records.views().try_for_each(|record| record.map(drop)).map_err(unreadable)?;
    Ok(records)
}
