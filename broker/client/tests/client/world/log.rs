//! The log of a partition as the test keeps it.

use bytes::Bytes;
use tribunal_records::{Append, Batch, BatchBuilder, BatchHeader, BatchOptions, assign};

/// A partition with its leader and its only log.
#[derive(Clone, Debug)]
pub struct Partition {
    pub leader: i32,
    pub epoch: i32,
    /// The earlier leaders with their epochs, oldest first, for brokers that lag behind.
    pub history: Vec<(i32, i32)>,
    pub start: i64,
    batches: Vec<Batch>,
}

/// The reason that a batch of an idempotent producer is not appended.
pub struct OutOfOrder;

impl Partition {
    pub fn new(leader: i32) -> Partition {
        Partition { leader, epoch: 0, history: vec![(leader, 0)], start: 0, batches: Vec::new() }
    }

    pub fn end(&self) -> i64 {
        self.batches.last().map_or(self.start, |batch| batch.header.next_offset())
    }

    /// Makes another broker leader.
    pub fn elect(&mut self, leader: i32) {
        self.leader = leader;
        self.epoch += 1;
        self.history.push((leader, self.epoch));
    }

    /// Appends a producer's batch, unless it is already in the log (KIP-98). Returns its base offset.
    pub fn append_once(&mut self, bytes: Bytes) -> Result<i64, OutOfOrder> {
        let header = BatchHeader::parse(&bytes).expect("a batch");
        if !header.is_idempotent() {
            return Ok(self.append(bytes));
        }
        let of_producer = self.batches.iter().rev().map(|batch| batch.header);
        let earlier: Vec<_> = of_producer.filter(|batch| batch.producer_id == header.producer_id).take(5).collect();
        let newest = earlier.first();
        let same = |batch: &&BatchHeader| {
            batch.producer_epoch == header.producer_epoch
                && batch.base_sequence == header.base_sequence
                && batch.last_offset_delta == header.last_offset_delta
        };
        if let Some(same) = earlier.iter().find(same) {
            return Ok(same.base_offset);
        }
        let expected = match newest {
            None => header.base_sequence,
            Some(batch) if batch.producer_epoch == header.producer_epoch => batch.last_sequence() + 1,
            Some(batch) if batch.producer_epoch < header.producer_epoch => 0,
            Some(_) => return Err(OutOfOrder),
        };
        if header.base_sequence == expected { Ok(self.append(bytes)) } else { Err(OutOfOrder) }
    }

    /// Appends a producer's batch. Returns its base offset.
    pub fn append(&mut self, bytes: Bytes) -> i64 {
        let base_offset = self.end();
        let to = Append { base_offset, leader_epoch: self.epoch, append_time: None };
        let bytes = assign(bytes, to, |header| assert_eq!(header.check_produced(), Ok(()))).expect("whole batches");
        self.batches.push(Batch::validated(bytes).expect("one intact batch"));
        base_offset
    }

    /// Appends one batch with these values.
    pub fn append_values(&mut self, values: &[&str]) {
        let mut builder = BatchBuilder::new(BatchOptions::default());
        for value in values {
            builder.append(1_000, None, Some(value.as_bytes()), &[]);
        }
        self.append(builder.build());
    }

    /// Truncates the log by whole batches, so that it ends at or before `end`.
    pub fn truncate(&mut self, end: i64) {
        self.batches.retain(|batch| batch.header.next_offset() <= end);
    }

    /// Deletes the first batches, as retention does.
    pub fn delete_below(&mut self, start: i64) {
        self.batches.retain(|batch| batch.header.base_offset >= start);
        self.start = self.batches.first().map_or(start, |batch| batch.header.base_offset);
    }

    /// Reads whole batches, beginning with the one that contains `offset`, as many as fit, and a part of the next.
    pub fn read(&self, offset: i64, max: usize) -> Bytes {
        let mut out = Vec::new();
        for batch in self.batches.iter().filter(|batch| batch.header.next_offset() > offset) {
            if !out.is_empty() && out.len() + batch.bytes.len() > max {
                out.extend_from_slice(&batch.bytes[..batch.bytes.len().min(max.saturating_sub(out.len()))]);
                break;
            }
            out.extend_from_slice(&batch.bytes);
        }
        out.into()
    }

    /// The value at each offset.
    pub fn values(&self) -> Vec<(i64, Bytes)> {
        let records = |batch: &Batch| batch.records().expect("uncompressed");
        let record = |r: Result<tribunal_records::Record, _>| {
            let r = r.expect("well-formed");
            (r.offset, r.value.expect("a value"))
        };
        self.batches.iter().flat_map(records).map(record).collect()
    }

    /// The largest epoch not above `epoch`, and its end offset (KIP-101).
    pub fn epoch_end(&self, epoch: i32) -> (i32, i64) {
        if epoch >= self.epoch {
            return (self.epoch, self.end());
        }
        let next = self.batches.iter().find(|batch| batch.header.partition_leader_epoch > epoch);
        let end = next.map_or(self.end(), |batch| batch.header.base_offset);
        let own = self.batches.iter().rev().map(|batch| batch.header.partition_leader_epoch).find(|&own| own <= epoch);
        // As in Kafka's leader epoch cache, an epoch below the first one ends at the start of that first epoch.
        (own.unwrap_or(epoch), end)
    }

    pub fn epoch_at(&self, offset: i64) -> i32 {
        let holder = self.batches.iter().find(|batch| batch.header.next_offset() > offset);
        holder.map_or(self.epoch, |batch| batch.header.partition_leader_epoch)
    }
}
