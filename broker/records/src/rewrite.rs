//! Rewriting a batch with fewer records, as compaction does.
//!
//! The records that stay keep their offsets, timestamps, leader epoch and producer. The base offset and the last offset
//! stay too, so a batch still covers the offsets that it covered. A batch that loses all its records either goes, or
//! stays as a header alone. With a delete horizon (KIP-534) the base timestamp is the horizon, and the records' deltas
//! count from it.

use std::io::Read;

use bytes::{Bytes, BytesMut};

use crate::codec::decompressed;
use crate::header::{ATTRIBUTES_AT, CRC_AT, CRC_FROM, LAST_DELTA_AT, crc32c};
use crate::{
    Batch, BatchBuilder, BatchHeader, BatchOptions, Compression, HEADER_LEN, NO_TIMESTAMP, Record, RecordView, Records,
    RecordsError, TimestampType,
};

impl Batch {
    /// The records, decompressed.
    ///
    /// # Errors
    /// [`RecordsError::Codec`] or [`RecordsError::TooLarge`] if the codec cannot read them. A malformed record is an
    /// error of the iterator.
    pub fn decompressed_records(&self) -> Result<Records, RecordsError> {
        Ok(Records::from_body(&self.header, self.plain_body()?))
    }

    pub(crate) fn plain_body(&self) -> Result<Bytes, RecordsError> {
        match self.header.attributes.compression() {
            Ok(Compression::None) => Ok(self.body()),
            Err(id) => Err(RecordsError::UnknownCodec(id)),
            Ok(codec) => {
                let mut plain = Vec::new();
                let body = self.body();
                let read = decompressed(codec, &body).and_then(|mut stream| stream.read_to_end(&mut plain));
                read.map_err(|error| match error.kind() {
                    std::io::ErrorKind::FileTooLarge => RecordsError::TooLarge,
                    _ => RecordsError::Codec,
                })?;
                Ok(Bytes::from(plain))
            }
        }
    }

    /// This batch with `records` only, which are some of its own, at least one. `horizon` is the delete horizon in
    /// milliseconds; without one the batch has none. The records are compressed as they were.
    pub fn with_views<'a>(&self, records: impl Iterator<Item = RecordView<'a>>, horizon: Option<i64>) -> Bytes {
        self.rebuilt(horizon, |builder| records.for_each(|record| builder.append_view(&record)))
    }

    /// As [`Batch::with_views`], for records whose contents may have been changed.
    pub fn with_records(&self, records: &[Record], horizon: Option<i64>) -> Bytes {
        self.rebuilt(horizon, |builder| {
            for record in records {
                let (key, value) = (record.key.as_deref(), record.value.as_deref());
                builder.append_at(record.offset, record.timestamp, key, value, &record.headers);
            }
        })
    }

    fn rebuilt(&self, horizon: Option<i64>, fill: impl FnOnce(&mut BatchBuilder)) -> Bytes {
        let header = &self.header;
        let stamped = header.attributes.timestamp_type() == TimestampType::LogAppendTime;
        let mut builder = BatchBuilder::with_capacity(
            BatchOptions {
                base_offset: header.base_offset,
                partition_leader_epoch: header.partition_leader_epoch,
                transactional: header.attributes.is_transactional(),
                control: header.attributes.is_control(),
                append_time: stamped.then_some(header.max_timestamp),
                producer_id: header.producer_id,
                producer_epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
            },
            self.bytes.len(),
        );
        if let Some(horizon) = horizon {
            builder.count_from(horizon);
        }
        fill(&mut builder);
        let mut bytes = BytesMut::from(builder.build());
        stamp(&mut bytes, header, horizon.is_some());
        let batch = Batch::validated(bytes.freeze()).expect("a batch that was built is one");
        match header.attributes.compression() {
            Ok(codec) => batch.compressed(codec).bytes,
            Err(_) => batch.bytes,
        }
    }

    /// The header of this batch alone: no record, the same offsets, producer, epoch and greatest timestamp.
    pub fn emptied(&self) -> Bytes {
        let header = &self.header;
        let mut bytes = BytesMut::from(&self.bytes[..HEADER_LEN]);
        let attributes = header.attributes.with_compression(Compression::None).with_delete_horizon(false);
        bytes[8..12].copy_from_slice(&((HEADER_LEN - 12) as i32).to_be_bytes());
        bytes[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
        bytes[27..35].copy_from_slice(&NO_TIMESTAMP.to_be_bytes());
        bytes[57..61].copy_from_slice(&0i32.to_be_bytes());
        sum(&mut bytes);
        bytes.freeze()
    }
}

impl BatchHeader {
    /// The time after which compaction may remove the batch's tombstones, in milliseconds; none if it is not set.
    pub fn delete_horizon(&self) -> Option<i64> {
        self.attributes.has_delete_horizon().then_some(self.base_timestamp)
    }
}

/// Gives a batch the last offset of the one that it replaces.
fn stamp(bytes: &mut [u8], of: &BatchHeader, horizon: bool) {
    bytes[LAST_DELTA_AT..LAST_DELTA_AT + 4].copy_from_slice(&of.last_offset_delta.to_be_bytes());
    let attributes = i16::from_be_bytes([bytes[ATTRIBUTES_AT], bytes[ATTRIBUTES_AT + 1]]);
    let attributes = crate::Attributes(attributes).with_delete_horizon(horizon);
    bytes[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    sum(bytes);
}

fn sum(bytes: &mut [u8]) {
    let crc = crc32c(&bytes[CRC_FROM..]);
    bytes[CRC_AT..CRC_FROM].copy_from_slice(&crc.to_be_bytes());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::{Append, Header, assign, validate};

    fn batch(codec: Compression, stamped: bool, keys: &[u8]) -> Batch {
        let options = BatchOptions {
            base_offset: 40,
            partition_leader_epoch: 3,
            producer_id: 9,
            producer_epoch: 1,
            base_sequence: 5,
            append_time: stamped.then_some(7_777),
            ..BatchOptions::default()
        };
        let mut builder = BatchBuilder::new(options);
        for (n, key) in keys.iter().enumerate() {
            let value = (key % 3 != 0).then_some([*key; 9]);
            let headers = vec![Header::new("of", value.map(|_| Bytes::from(vec![*key]))); usize::from(key % 4)];
            builder.append(1_000 + n as i64, Some(&[*key]), value.as_ref().map(|v| &v[..]), &headers);
        }
        Batch::validated(builder.build()).unwrap().compressed(codec)
    }

    fn all(batch: &Batch) -> Vec<Record> {
        batch.decompressed_records().unwrap().map(Result::unwrap).collect()
    }

    proptest! {
        #[test]
        fn what_stays_keeps_offsets_timestamps_and_producer(
            codec in 0u8..5, stamped: bool, keys in proptest::collection::vec(any::<u8>(), 1..40), kept: u64, horizon: Option<u32>,
        ) {
            let before = batch(Compression::from_id(codec).unwrap(), stamped, &keys);
            let mut records = all(&before);
            records.retain(|record| kept >> (record.offset % 64) & 1 == 1);
            prop_assume!(!records.is_empty());
            let horizon = horizon.map(i64::from);
            let after = Batch::validated(before.with_records(&records, horizon)).unwrap();
            let read = before.decompressed_records().unwrap();
            let views = read.views().flatten().filter(|record| kept >> (record.offset % 64) & 1 == 1);
            prop_assert_eq!(&before.with_views(views, horizon), &after.bytes);
            prop_assert_eq!(all(&after), records);
            prop_assert_eq!(after.header.delete_horizon(), horizon);
            let (a, b) = (&after.header, &before.header);
            prop_assert_eq!((a.base_offset, a.last_offset(), a.partition_leader_epoch), (b.base_offset, b.last_offset(), 3));
            prop_assert_eq!((a.producer_id, a.producer_epoch, a.base_sequence), (9, 1, 5));
            prop_assert_eq!(a.last_sequence(), b.last_sequence());
            prop_assert_eq!(a.attributes.compression(), b.attributes.compression());
            prop_assert_eq!(a.attributes.timestamp_type(), b.attributes.timestamp_type());
        }
    }

    #[test]
    fn an_emptied_batch_covers_its_offsets_and_has_no_record() {
        for codec in [Compression::None, Compression::Zstd] {
            let before = batch(codec, false, &[1, 2, 3]);
            let after = Batch::validated(before.emptied()).unwrap();
            assert_eq!(all(&after), []);
            assert_eq!((after.header.base_offset, after.header.last_offset(), after.bytes.len()), (40, 42, HEADER_LEN));
            assert_eq!((after.header.producer_id, after.header.last_sequence()), (9, 7));
            assert_eq!(after.header.max_timestamp, 1_002);
        }
    }

    #[test]
    fn a_rewritten_batch_may_be_appended_by_nobody_but_its_own_log() {
        // A leader numbers what it appends from a batch's base on: the gaps stay gaps.
        let before = batch(Compression::None, false, &[1, 2, 3]);
        let records = vec![all(&before).remove(2)];
        let bytes = before.with_records(&records, None);
        assert!(validate(&bytes).unwrap().check_produced().is_err());
        let appended = assign(bytes, Append { base_offset: 0, leader_epoch: 4, append_time: None }, |_| {}).unwrap();
        assert_eq!(validate(&appended).unwrap().next_offset(), 3);
    }
}
