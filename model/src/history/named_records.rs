//! Tells the excuses which record an anomaly is about.

use std::ops::Range;

use tribunal_contract::{SortedMap, Time};

use super::analysis::Analysis;
use super::records::Ack;
use super::{PartitionRef, Promises, ValueRef, lost_write};
use crate::excuses::history::excuse_truncated;
use crate::excuses::{Origin, Record};
use crate::{Excuse, Excused, Excuses, Property};

impl Analysis<'_> {
    pub(super) fn record_of(&self, ack: &Ack) -> Record {
        let origin = Origin::Seen { sent: ack.sent, known: ack.at, producer: Some(ack.producer) };
        Record { partition: self.history.partition(ack.partition), offset: ack.offset, origin }
    }

    pub(super) fn ack_of(&self, partition: PartitionRef, offset: i64, value: ValueRef) -> Option<&Ack> {
        let key = (partition, offset, value);
        self.acks.binary_search_by_key(&key, |ack| (ack.partition, ack.offset, ack.value)).ok().map(|at| &self.acks[at])
    }

    /// The record with this value that a client has seen at this offset.
    pub(super) fn record_at(&self, partition: PartitionRef, offset: i64, value: ValueRef) -> Record {
        if let Some(ack) = self.ack_of(partition, offset, value) {
            return self.record_of(ack);
        }
        let origin = self.read_of(partition, offset, value).map_or(Origin::Unknown, |read| Origin::Seen {
            sent: self.sends(value).map_or(Time(0), |sends| sends.first),
            known: read.at,
            producer: self.sends(value).filter(|sends| sends.count == 1).map(|sends| sends.producer),
        });
        Record { partition: self.history.partition(partition), offset, origin }
    }

    /// The values that clients have seen at an offset.
    pub(super) fn values_at(&self, partition: PartitionRef, offset: i64) -> impl Iterator<Item = ValueRef> {
        let first = self.known.partition_point(|one| (one.0, one.1) < (partition, offset));
        self.known[first..].iter().take_while(move |one| (one.0, one.1) == (partition, offset)).map(|one| one.2)
    }

    /// The excuse that the scenario accepts and that names this record.
    pub(super) fn excuse_naming(&self, property: Property, record: &Record) -> Option<Excused> {
        self.excuses?.naming(property, record, self.names)
    }

    /// Whether a missing record fails the run unless the scenario names its excuse.
    pub(super) fn is_strict(&self) -> bool {
        self.excuses.is_some_and(Excuses::is_strict)
    }

    /// Whether the scenario must name this standing excuse for a record that is deleted too early.
    pub(super) fn must_be_named(&self, excused: &Excused) -> bool {
        self.is_strict() && excused.rule == Excuse::MovedClock
    }

    /// Without ground truth, only `lost-write` shows which offsets a partition has lost.
    pub(super) fn find_lost_offsets(&mut self, promises: &Promises) {
        let mut lost: SortedMap<PartitionRef, Range<i64>> = SortedMap::new();
        for ack in self.acks.iter().filter(|ack| lost_write::is_lost(self, promises, ack)) {
            // The truncation may also have removed records without an acknowledgement, back to the last one that is kept.
            let offsets = lost.entry(ack.partition).or_insert_with(|| {
                let earlier = self.acks_in(ack.partition, 0..ack.offset).iter().filter(|other| other.at < ack.at);
                let kept = earlier.map(|other| other.offset).max();
                kept.map_or(0, |last| last + 1)..ack.offset
            });
            offsets.end = ack.offset + 1;
        }
        self.lost_offsets = lost;
    }

    /// `truncated-log` for a record that is gone, after which its offset may be given again.
    pub(super) fn excuse_gone(&self, property: Property, ack: &Ack) -> Option<Excused> {
        let is_replaced = || self.values_at(ack.partition, ack.offset).any(|other| other != ack.value);
        let follows_loss = self.lost_offsets.get(&ack.partition).is_some_and(|lost| lost.start <= ack.offset);
        let is_gone = follows_loss && (!ack.is_read || is_replaced());
        self.excuse_truncation(property, &self.record_of(ack), is_gone)
    }

    /// The same for any record at an offset that may have been given twice.
    pub(super) fn excuse_reused(&self, property: Property, partition: PartitionRef, offset: i64) -> Option<Excused> {
        let record = Record { partition: self.history.partition(partition), offset, origin: Origin::Unknown };
        let is_lost = self.lost_offsets.get(&partition).is_some_and(|lost| lost.contains(&offset));
        self.excuse_truncation(property, &record, is_lost)
    }

    fn excuse_truncation(&self, property: Property, record: &Record, is_lost: bool) -> Option<Excused> {
        self.truth.is_none().then(|| excuse_truncated(property, record, is_lost, self.excuses, self.names))?
    }
}
