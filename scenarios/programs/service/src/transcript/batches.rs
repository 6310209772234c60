//! What clients did, batch by batch, and the two histories that are made of it.
//!
//! A history with every record costs several times what the brokers' own work does. Most runs do not need it: where every
//! batch is polled as it was sent, and no two overlap, a record can break a validation only if its batch does.

use std::ops::Range;

use tribunal_common::{ClientObs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_model::History;
use tribunal_protocol::Bytes;
use tribunal_records::{Batch, BatchHeader, Record};

/// Something that a client did or learned. `send` counts the sends of all clients.
pub(super) enum BatchOp {
    Sent {
        partition: TopicIdPartition,
        contents: usize,
    },
    /// The base offset is -1 for `acks=0`.
    Acknowledged {
        send: usize,
        partition: TopicIdPartition,
        base: i64,
    },
    Failed {
        send: usize,
        error: i16,
    },
    /// The consumer takes the records from offset `from` on.
    Polled {
        partition: TopicIdPartition,
        contents: usize,
        base: i64,
        from: i64,
    },
    Other(ClientObs),
}

/// The batches of a run without their offsets and leader epochs, each kept once.
#[derive(Default)]
pub(super) struct Contents {
    all: Vec<Batch>,
    by_checksum: SortedMap<(u32, i32), usize>,
}

impl Contents {
    /// The number of a batch. Two batches with one number have the same records.
    pub(super) fn add(&mut self, batch: Batch) -> usize {
        let header = BatchHeader { base_offset: 0, partition_leader_epoch: -1, ..batch.header };
        let known = *self.by_checksum.entry((header.crc, header.batch_length)).or_insert(self.all.len());
        if self.all.get(known).is_some_and(|known| known.header == header && known.body() == batch.body()) {
            return known;
        }
        self.all.push(Batch { header, ..batch });
        self.all.len() - 1
    }

    /// The records up to the first malformed one, with offsets from 0.
    fn records(&self, number: usize) -> impl Iterator<Item = Record> + use<> {
        self.all[number].decompressed_records().into_iter().flatten().map_while(Result::ok)
    }

    /// The number of offsets that the batch takes.
    fn span(&self, number: usize) -> i64 {
        self.all[number].header.next_offset()
    }

    /// Whether each of these offsets has a record.
    fn is_dense(&self, number: usize) -> bool {
        let records = self.all[number].decompressed_records();
        records.is_ok_and(|records| records.views().flatten().count() as i64 == self.span(number))
    }
}

/// The operations of all clients, in the order of time.
#[derive(Default)]
pub(super) struct BatchHistory {
    pub(super) all: Vec<(Time, NodeId, BatchOp)>,
    pub(super) contents: Contents,
}

impl BatchHistory {
    /// Calls `each` with every record that an operation polls.
    pub(super) fn polled(&self, op: &BatchOp, mut each: impl FnMut(ClientObs)) {
        let &BatchOp::Polled { partition, contents, base, from } = op else { return };
        for Record { offset, timestamp, key, value, .. } in self.contents.records(contents) {
            if base + offset >= from {
                each(ClientObs::Polled { partition, offset: base + offset, timestamp, key, value });
            }
        }
    }

    /// The history with every record.
    pub(super) fn by_record(&self) -> History {
        let mut history = History::new();
        let mut ids = Vec::new();
        self.all
            .iter()
            .for_each(|(at, node, op)| self.each_record(op, &mut ids, |obs, _| history.record(*at, *node, &obs)));
        history
    }

    /// The operations on single records that make up one on a batch, a send with its timestamp.
    /// `ids` has those of the records of each earlier send.
    pub(super) fn each_record(
        &self,
        op: &BatchOp,
        ids: &mut Vec<Range<u64>>,
        mut each: impl FnMut(ClientObs, Option<i64>),
    ) {
        let mut record = |obs| each(obs, None);
        match *op {
            BatchOp::Sent { partition, contents } => {
                let first = ids.last().map_or(0, |last| last.end);
                let mut id = first;
                for Record { key, value, timestamp, .. } in self.contents.records(contents) {
                    each(ClientObs::Send { id, partition, key, value }, Some(timestamp));
                    id += 1;
                }
                ids.push(first..id);
            }
            BatchOp::Acknowledged { send, partition, base } => {
                for (id, offset) in ids[send].clone().zip(base..) {
                    record(ClientObs::Acknowledged { id, partition, offset: if base < 0 { -1 } else { offset } });
                }
            }
            // No failure is definite, because the program may send the same value again.
            BatchOp::Failed { send, error } => {
                ids[send].clone().for_each(|id| record(ClientObs::Failed { id, error, definite: false }));
            }
            BatchOp::Polled { .. } => self.polled(op, record),
            BatchOp::Other(ref obs) => record(obs.clone()),
        }
    }

    /// A history in which each batch is one record at its base offset. `None` if batches cannot stand for their records: two
    /// overlap, or one was polled that nobody sent in that form, as after a compaction.
    pub(super) fn by_batch(&self) -> Option<History> {
        let mut history = History::new();
        let (mut sends, mut polled) = (Vec::new(), SortedSet::new());
        let mut places = SortedSet::new();
        let value = |contents: usize| Some(Bytes::copy_from_slice(&contents.to_le_bytes()));
        for (at, node, op) in &self.all {
            let obs = match *op {
                BatchOp::Sent { partition, contents } => {
                    sends.push(contents);
                    ClientObs::Send { id: sends.len() as u64 - 1, partition, key: None, value: value(contents) }
                }
                BatchOp::Acknowledged { send, partition, base } => {
                    places.extend((base >= 0).then_some((partition, base, sends[send])));
                    ClientObs::Acknowledged { id: send as u64, partition, offset: base }
                }
                BatchOp::Failed { send, error } => ClientObs::Failed { id: send as u64, error, definite: false },
                BatchOp::Polled { partition, contents, base, .. } => {
                    polled.insert(contents);
                    places.insert((partition, base, contents));
                    ClientObs::Polled { partition, offset: base, timestamp: 0, key: None, value: value(contents) }
                }
                BatchOp::Other(ref obs) => obs.clone(),
            };
            history.record(*at, *node, &obs);
        }
        let sent: SortedSet<usize> = sends.into_iter().collect();
        let mut neighbours = places.iter().zip(places.iter().skip(1));
        let are_apart = neighbours.all(|((partition, base, contents), (other, next, _))| {
            partition != other || next - base >= self.contents.span(*contents)
        });
        let are_as_sent = || polled.iter().all(|contents| sent.contains(contents) && self.contents.is_dense(*contents));
        (are_apart && are_as_sent()).then_some(history)
    }
}

/// Finds the batches that a retry has stored twice. Only a fetch shows the copy whose send has failed.
#[derive(Default)]
pub(super) struct Copies {
    /// The partition and contents of each send.
    sends: Vec<(TopicIdPartition, usize)>,
    failed: SortedSet<(TopicIdPartition, usize)>,
    bases: SortedMap<(TopicIdPartition, usize), SortedSet<i64>>,
}

impl Copies {
    pub(super) fn see(&mut self, op: &BatchOp) {
        match *op {
            BatchOp::Sent { partition, contents } => self.sends.push((partition, contents)),
            BatchOp::Failed { send, .. } => _ = self.failed.insert(self.sends[send]),
            BatchOp::Acknowledged { send, base: base @ 0.., .. } => {
                _ = self.bases.entry(self.sends[send]).or_default().insert(base)
            }
            BatchOp::Polled { partition, contents, base, .. } => {
                _ = self.bases.entry((partition, contents)).or_default().insert(base)
            }
            _ => {}
        }
    }

    /// The number of surplus records.
    pub(super) fn count(&self, contents: &Contents) -> u64 {
        let surplus = self
            .failed
            .iter()
            .filter_map(|batch| Some((self.bases.get(batch)?.len() as u64 - 1) * contents.span(batch.1) as u64));
        surplus.sum()
    }
}
