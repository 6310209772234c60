//! Fetched records that were not polled yet.

use std::collections::VecDeque;

use bytes::Bytes;
use tribunal_contract::SortedSet;
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::fetch_response::AbortedTransaction;
use tribunal_records::{Batch, BatchError, Record, RecordsError, TimestampType, validate};

/// The unpolled part of a fetch of one partition: one batch is decoded, the others are still bytes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Default)]
pub(crate) struct Fetched {
    rest: Bytes,
    /// The records of the decoded batch.
    records: VecDeque<Record>,
    /// The position after the decoded batch.
    end: Option<i64>,
    epoch: i32,
    /// The meaning of the timestamps in the decoded batch.
    timestamp_type: TimestampType,
    /// Whether the position has moved since the fetch.
    progress: bool,
    /// The aborted transactions that the fetch reaches later: first offset and producer id, ascending.
    aborted: VecDeque<(i64, i64)>,
    /// The producers whose present transaction is aborted.
    skipped: SortedSet<i64>,
}

/// The next item of a fetch.
#[derive(Debug)]
pub(crate) enum Next {
    /// A record, and the leader epoch of its batch.
    Record(Record, i32),
    /// The end of the fetch. `progress` says whether the position has moved at all.
    End { progress: bool },
    /// The bytes are not records, or this client cannot read them.
    Bad(ErrorCode),
}

impl Fetched {
    /// Begins with the bytes of a fetch. Records of the aborted transactions are left out.
    pub(crate) fn start(&mut self, bytes: Bytes, aborted: Vec<AbortedTransaction>) {
        self.clear();
        self.rest = bytes;
        if !aborted.is_empty() {
            self.aborted.extend(aborted.iter().map(|one| (one.first_offset, one.producer_id)));
            self.aborted.make_contiguous().sort_unstable();
        }
    }

    /// The meaning of the timestamp of the last record.
    pub(crate) fn timestamp_type(&self) -> TimestampType {
        self.timestamp_type
    }

    pub(crate) fn clear(&mut self) {
        self.rest = Bytes::new();
        self.records.clear();
        self.end = None;
        self.epoch = -1;
        self.progress = false;
        self.aborted.clear();
        self.skipped.clear();
    }

    /// The next record at or after `position`. Moves `position` behind the record, and `epoch` to the epoch of its
    /// batch.
    pub(crate) fn next(&mut self, position: &mut i64, epoch: &mut i32) -> Next {
        loop {
            if let Some(record) = self.records.pop_front() {
                *position = record.offset + 1;
                *epoch = self.epoch;
                self.progress = true;
                self.finish_batch(position, epoch);
                return Next::Record(record, self.epoch);
            }
            self.finish_batch(position, epoch);
            match self.next_batch(*position) {
                Ok(true) => {}
                Ok(false) => {
                    let progress = self.progress;
                    self.clear();
                    return Next::End { progress };
                }
                Err(error) => {
                    self.clear();
                    return Next::Bad(error);
                }
            }
        }
    }

    /// Moves the position behind the batch once its last record is polled. Compaction may have removed records at the
    /// end of the batch, and control records are never polled.
    fn finish_batch(&mut self, position: &mut i64, epoch: &mut i32) {
        if self.records.is_empty()
            && let Some(end) = self.end.take()
            && end > *position
        {
            (*position, *epoch) = (end, self.epoch);
            self.progress = true;
        }
    }

    /// Decodes the next batch. Returns false if no complete batch is left: a fetch may end within a batch.
    fn next_batch(&mut self, position: i64) -> Result<bool, ErrorCode> {
        let header = match validate(&self.rest) {
            Ok(header) => header,
            Err(BatchError::Incomplete { .. }) => return Ok(false),
            Err(BatchError::UnknownCodec(_)) => return Err(ErrorCode::UnsupportedCompressionType),
            Err(_) => return Err(ErrorCode::CorruptMessage),
        };
        let bytes = self.rest.split_to(header.total_size());
        self.end = Some(header.next_offset());
        self.epoch = header.partition_leader_epoch;
        self.timestamp_type = header.attributes.timestamp_type();
        while let Some((_, producer)) = self.aborted.pop_front_if(|(first, _)| *first <= header.last_offset()) {
            self.skipped.insert(producer);
        }
        if header.attributes.is_control() {
            self.skipped.remove(&header.producer_id);
            return Ok(true);
        }
        let is_aborted = header.attributes.is_transactional() && self.skipped.contains(&header.producer_id);
        if header.next_offset() <= position || is_aborted {
            return Ok(true);
        }
        let records = Batch { header, bytes }.decompressed_records().map_err(|error| match error {
            RecordsError::UnknownCodec(_) => ErrorCode::UnsupportedCompressionType,
            _ => ErrorCode::CorruptMessage,
        })?;
        for record in records {
            let record = record.map_err(|_| ErrorCode::CorruptMessage)?;
            // The first batch of a fetch may begin before the position.
            if record.offset >= position {
                self.records.push_back(record);
            }
        }
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_records::{BatchBuilder, BatchOptions};

    fn batch(base_offset: i64, epoch: i32, offsets: &[i64]) -> Bytes {
        let options = BatchOptions { base_offset, partition_leader_epoch: epoch, ..BatchOptions::default() };
        let mut builder = BatchBuilder::new(options);
        for &offset in offsets {
            builder.append_at(offset, 0, None, Some(&offset.to_be_bytes()), &[]);
        }
        builder.build()
    }

    fn drain(fetched: &mut Fetched, mut position: i64) -> (Vec<i64>, i64, i32, Next) {
        let (mut offsets, mut epoch) = (Vec::new(), -1);
        loop {
            match fetched.next(&mut position, &mut epoch) {
                Next::Record(record, _) => offsets.push(record.offset),
                end => return (offsets, position, epoch, end),
            }
        }
    }

    #[test]
    fn reading_begins_at_a_position_within_a_batch() {
        let mut fetched = Fetched::default();
        fetched.start([batch(10, 3, &[10, 11, 12]), batch(13, 4, &[13, 15])].concat().into(), Vec::new());
        let (offsets, position, epoch, end) = drain(&mut fetched, 11);
        assert_eq!((offsets, position, epoch), (vec![11, 12, 13, 15], 16, 4));
        assert!(matches!(end, Next::End { progress: true }));
    }

    #[test]
    fn an_incomplete_last_batch_waits_for_the_next_fetch() {
        let mut fetched = Fetched::default();
        let whole: Bytes = [batch(0, 1, &[0]), batch(1, 1, &[1])].concat().into();
        fetched.start(whole.slice(..whole.len() - 1), Vec::new());
        let (offsets, position, ..) = drain(&mut fetched, 0);
        assert_eq!((offsets, position), (vec![0], 1));
    }

    #[test]
    fn control_records_are_skipped_and_count_as_progress() {
        let options = BatchOptions { base_offset: 5, partition_leader_epoch: 2, control: true, ..Default::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(0, Some(&[0, 0, 0, 1]), Some(&[0; 6]), &[]);
        let mut fetched = Fetched::default();
        fetched.start(builder.build(), Vec::new());
        let (offsets, position, epoch, end) = drain(&mut fetched, 5);
        assert_eq!((offsets, position, epoch), (vec![], 6, 2));
        assert!(matches!(end, Next::End { progress: true }));
    }

    #[test]
    fn a_damaged_batch_is_an_error_without_records() {
        let mut bytes = batch(0, 1, &[0, 1]).to_vec();
        let last = bytes.len() - 1;
        bytes[last - 3] ^= 1;
        let mut fetched = Fetched::default();
        fetched.start(bytes.into(), Vec::new());
        let (offsets, position, _, end) = drain(&mut fetched, 0);
        assert_eq!((offsets, position), (vec![], 0));
        assert!(matches!(end, Next::Bad(ErrorCode::CorruptMessage)));
    }

    #[test]
    fn a_fetch_without_new_records_is_no_progress() {
        let mut fetched = Fetched::default();
        fetched.start(batch(0, 1, &[0, 1]), Vec::new());
        let (offsets, position, _, end) = drain(&mut fetched, 7);
        assert_eq!((offsets, position), (vec![], 7));
        assert!(matches!(end, Next::End { progress: false }));
    }

    #[test]
    fn records_of_aborted_transactions_are_skipped_until_their_marker() {
        let of = |base_offset, producer_id, control| {
            let options = BatchOptions {
                base_offset,
                producer_id,
                producer_epoch: 0,
                control,
                transactional: true,
                ..Default::default()
            };
            let mut builder = BatchBuilder::new(options);
            builder.append(0, Some(&[0, 0, 0, 0]), Some(&[0; 6]), &[]);
            builder.build()
        };
        // Producer 7 aborts its first transaction and commits its second. Producer 8 commits.
        let batches =
            [of(0, 7, false), of(1, 8, false), of(2, 7, true), of(3, 7, false), of(4, 8, true), of(5, 7, true)];
        let mut fetched = Fetched::default();
        let aborted = AbortedTransaction { producer_id: 7, first_offset: 0 };
        fetched.start(batches.concat().into(), vec![aborted]);
        let (offsets, position, ..) = drain(&mut fetched, 0);
        assert_eq!((offsets, position), (vec![1, 3], 6));
    }
}
