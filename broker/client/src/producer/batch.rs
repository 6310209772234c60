//! A batch of one partition, from its first record to its delivery.

use bytes::Bytes;
use tribunal_contract::Span;
use tribunal_records::{Batch as Encoded, BatchBuilder, BatchOptions, HEADER_LEN, sent_by, size_of_record};

use crate::producer::sequence::{Sequence, after};
use crate::{ProducerRecord, RecordId};

/// A batch and its records.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Batch {
    content: Content,
    /// The number and timestamp of each record, in order.
    pub(crate) records: Vec<(RecordId, i64)>,
    /// The number of bytes of `buffer.memory` that it uses.
    pub(crate) charge: u64,
    /// The number of times that the delivery timer has fired since its creation.
    pub(crate) age: u8,
    /// The time for which that timer had been running at its creation.
    pub(crate) delay: Span,
    /// The number of failed attempts.
    pub(crate) attempts: u8,
    /// Whether an attempt may have appended it to a log.
    pub(crate) maybe_appended: bool,
    /// Whether no record can be added any more.
    closed: bool,
    /// The sequence number with which it is sent, the first time and again. `None` until an idempotent producer sends
    /// it.
    pub(crate) sequence: Option<Sequence>,
    /// Whether it belongs to a transaction.
    transactional: bool,
    /// The sequence number in its encoded form.
    stamped: Option<Sequence>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Content {
    Open(BatchBuilder),
    Sealed(Bytes),
}

/// The number of bytes of `buffer.memory` that a record uses: its size in a batch, plus a batch header, because it may
/// be the only record.
pub(crate) fn charge(record: &ProducerRecord) -> u64 {
    let size = size_of_record(0, 0, record.key.as_deref(), record.value.as_deref(), &record.headers);
    (size + HEADER_LEN) as u64
}

impl Batch {
    pub(crate) fn new(room: usize, transactional: bool) -> Batch {
        let options = BatchOptions { transactional, ..BatchOptions::default() };
        Batch {
            content: Content::Open(BatchBuilder::with_capacity(options, room)),
            transactional,
            records: Vec::new(),
            charge: 0,
            age: 0,
            delay: Span::ZERO,
            attempts: 0,
            maybe_appended: false,
            closed: false,
            sequence: None,
            stamped: None,
        }
    }

    /// Whether the record fits into this batch. The first record always fits.
    pub(crate) fn takes(&self, record: &ProducerRecord, timestamp: i64, batch_size: u32) -> bool {
        match &self.content {
            Content::Sealed(_) => false,
            Content::Open(_) if self.closed => false,
            Content::Open(builder) => {
                let (key, value) = (record.key.as_deref(), record.value.as_deref());
                builder.is_empty() || builder.size_with(timestamp, key, value, &record.headers) <= batch_size as usize
            }
        }
    }

    /// Adds a record that fits. `charge` is that of the record.
    pub(crate) fn push(&mut self, id: RecordId, record: &ProducerRecord, timestamp: i64, charge: u64) {
        if let Content::Open(builder) = &mut self.content {
            builder.append(timestamp, record.key.as_deref(), record.value.as_deref(), &record.headers);
            self.records.push((id, timestamp));
            self.charge += charge;
        }
    }

    /// The size of the encoded batch, in bytes.
    pub(crate) fn size(&self) -> usize {
        match &self.content {
            Content::Open(builder) => builder.size(),
            Content::Sealed(bytes) => bytes.len(),
        }
    }

    /// Whether the batch is full, so that it need not wait for more records.
    pub(crate) fn is_full(&self, batch_size: u32) -> bool {
        self.closed || matches!(self.content, Content::Sealed(_)) || self.size() >= batch_size as usize
    }

    /// Closes the batch, so that it accepts no further records.
    pub(crate) fn close(&mut self) {
        self.closed = true;
    }

    /// Encodes the batch with its sequence number. No record can be added afterwards.
    pub(crate) fn seal(&mut self) -> Bytes {
        match std::mem::replace(&mut self.content, Content::Sealed(Bytes::new())) {
            Content::Open(mut builder) => {
                if let Some(Sequence { producer, first }) = self.sequence {
                    builder.set_producer(producer.id, producer.epoch, first);
                }
                self.content = Content::Sealed(builder.build());
            }
            Content::Sealed(bytes) => {
                self.content = Content::Sealed(match self.sequence {
                    Some(Sequence { producer, first }) if self.stamped != self.sequence => {
                        sent_by(bytes, producer.id, producer.epoch, first)
                    }
                    _ => bytes,
                });
            }
        }
        self.stamped = self.sequence;
        match &self.content {
            Content::Sealed(bytes) => bytes.clone(),
            Content::Open(_) => Bytes::new(),
        }
    }

    /// Splits the batch into two with half of the records each, in order. `None` if there is only one record.
    pub(crate) fn split(&mut self) -> Option<[Batch; 2]> {
        if self.records.len() < 2 {
            return None;
        }
        let bytes = self.seal();
        let records = Encoded::validated(bytes).ok()?.records().ok()?;
        let half = self.records.len() / 2;
        let mut halves = [0, 1].map(|_| Batch {
            age: self.age,
            delay: self.delay,
            attempts: self.attempts,
            maybe_appended: self.maybe_appended,
            ..Batch::new(self.size() / 2 + HEADER_LEN, self.transactional)
        });
        for (index, (record, &(id, timestamp))) in records.flatten().zip(&self.records).enumerate() {
            let half = &mut halves[usize::from(index >= half)];
            let Content::Open(builder) = &mut half.content else { continue };
            builder.append(timestamp, record.key.as_deref(), record.value.as_deref(), &record.headers);
            half.records.push((id, timestamp));
        }
        halves[0].charge = self.charge / 2;
        halves[1].charge = self.charge - halves[0].charge;
        halves[0].sequence = self.sequence;
        halves[1].sequence = self.sequence.map(|s| Sequence { first: after(s.first, half), ..s });
        for half in &mut halves {
            half.seal();
        }
        Some(halves)
    }

    /// The number of the first record, by which the batches of a partition are ordered.
    pub(crate) fn first(&self) -> Option<RecordId> {
        self.records.first().map(|&(id, _)| id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_protocol::Str;

    fn record(n: u8) -> ProducerRecord {
        ProducerRecord::new(Str::from_static("t"), Bytes::from(vec![n; 10])).with_key(Bytes::from(vec![n]))
    }

    fn batch(count: u8) -> Batch {
        let mut batch = Batch::new(0, false);
        for n in 0..count {
            batch.push(RecordId(n.into()), &record(n), i64::from(n) * 10, charge(&record(n)));
        }
        batch
    }

    #[test]
    fn halves_hold_every_record_once_and_in_order() {
        let mut whole = batch(5);
        let charge = whole.charge;
        let [mut a, mut b] = whole.split().expect("five records can be split");
        assert_eq!(a.charge + b.charge, charge);
        let ids: Vec<u64> = a.records.iter().chain(&b.records).map(|(id, _)| id.0).collect();
        assert_eq!(ids, [0, 1, 2, 3, 4]);
        let values = |batch: &mut Batch| -> Vec<(i64, u8)> {
            let encoded = Encoded::validated(batch.seal()).unwrap();
            encoded.records().unwrap().map(|r| r.unwrap()).map(|r| (r.timestamp, r.value.unwrap()[0])).collect()
        };
        assert_eq!(values(&mut a), [(0, 0), (10, 1)]);
        assert_eq!(values(&mut b), [(20, 2), (30, 3), (40, 4)]);
    }

    #[test]
    fn one_record_is_not_split() {
        assert!(batch(1).split().is_none());
    }

    #[test]
    fn a_batch_accepts_one_record_of_any_size() {
        assert!(Batch::new(0, false).takes(&record(0), 0, 1));
        let batch = batch(2);
        let next = size_of_record(2, -10, record(0).key.as_deref(), record(0).value.as_deref(), &[]);
        assert!(batch.takes(&record(0), 0, (batch.size() + next) as u32));
        assert!(!batch.takes(&record(0), 0, (batch.size() + next - 1) as u32));
    }

    #[test]
    fn a_sealed_batch_accepts_nothing_and_keeps_its_bytes() {
        let mut batch = batch(2);
        let bytes = batch.seal();
        assert!(!batch.takes(&record(0), 0, 1 << 20));
        assert_eq!(batch.seal(), bytes);
    }
}
