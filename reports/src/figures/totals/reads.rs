//! The positions, commits and deliveries of consumers.
//!
//! A delivery is measured as by the objective `delivery_latency`: each record counts once for each reader, from its due time
//! to the first poll that returns it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_contract::IndexedMap;

use super::lags::{Lags, Reading};
use super::{Frame, Latencies};
use crate::figures::bins::{Binned, Widening};
use crate::figures::lists::grown;
use crate::figures::operations::Operation;

/// What receives each record once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Reader {
    /// The group with this number.
    Group(u32),
    /// The client with this number, which has no group.
    Alone(u32),
}

impl Reader {
    /// The number of its group. `None` for a consumer without one.
    pub(crate) fn group(self) -> Option<u32> {
        match self {
            Reader::Group(group) => Some(group),
            Reader::Alone(_) => None,
        }
    }
}

/// What the consumers have read.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reads {
    pub(crate) places: Vec<Place>,
    pub(crate) deliveries: Vec<Deliveries>,
    #[serde(default)]
    pub(crate) lags: Lags,
    /// The index of each place, by its reader and the number of its partition.
    #[serde(skip)]
    place_indexes: IndexedMap<(Reader, u32), usize>,
    /// The index of each item of `deliveries`, by its reader and the number of its topic.
    #[serde(skip)]
    delivery_indexes: IndexedMap<(Reader, u32), usize>,
    /// The number of each client's group, by the number of the client.
    #[serde(skip)]
    groups: Vec<Option<u32>>,
    /// The time from which deliveries to each group count, by the number of the group.
    #[serde(skip)]
    group_starts_s: Vec<Option<f64>>,
    /// The due times of acknowledged records, by the number of the partition and then by offset. Other offsets have NaN.
    #[serde(skip)]
    due_s: Vec<Vec<f64>>,
    /// The first polls of records that have no acknowledgement yet, by the number of the partition and the offset.
    #[serde(skip)]
    early_polls: BTreeMap<(u32, i64), Vec<FirstPoll>>,
    /// No poll before this time is among `early_polls`.
    #[serde(skip)]
    forgotten_until_s: f64,
}

/// A reader in a partition.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Place {
    pub(crate) reader: Reader,
    pub(crate) partition: u32,
    /// The position at the end of each bin in which it has moved.
    pub(crate) positions: Binned<Position>,
    /// The committed offset at the end of each bin in which it has changed.
    pub(crate) commits: Binned<i64>,
    /// The members that have taken the partition, each with its time in seconds, in the order of time. Revocations do not
    /// count: a partition without a consumer falls behind too, so it stays with its last owner until another takes it.
    #[serde(skip)]
    owners: Vec<(f64, u32)>,
    /// The offset from which records are new to the reader.
    #[serde(skip)]
    first_unread: i64,
}

/// The number of the client that reads a partition, and the next offset that it reads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position(pub(crate) u32, pub(crate) i64);

/// The deliveries of one topic's records to one reader, by the bin in which they were due.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Deliveries {
    pub(crate) reader: Reader,
    pub(crate) topic: u32,
    pub(crate) latencies: Binned<Latencies>,
}

/// The first poll of a record by a reader.
#[derive(Clone, Copy, Debug)]
struct FirstPoll {
    time_s: f64,
    /// The time before a group starts is no latency.
    reader_start_s: f64,
    /// The index in [`Reads::deliveries`].
    deliveries: usize,
}

impl Reads {
    /// Notes the time from which the deliveries to a group count.
    pub(crate) fn note_group_start(&mut self, group: u32, time_s: f64) {
        *grown(&mut self.group_starts_s, group) = Some(time_s);
    }

    /// Notes that a member of a group has taken partitions.
    pub(super) fn assign(&mut self, time_s: f64, group: u32, member: u32, partitions: impl Iterator<Item = u32>) {
        *grown(&mut self.groups, member) = Some(group);
        for partition in partitions {
            self.place(Reader::Group(group), partition).owners.push((time_s, member));
        }
    }

    /// Notes the offset that a group has committed in a bin.
    pub(super) fn commit(&mut self, bin: usize, group: u32, partition: u32, offset: i64) {
        self.place(Reader::Group(group), partition).commits.change_to(bin, offset);
    }

    /// Takes an operation that gives a consumer its position.
    pub(super) fn add_assignment(&mut self, op: &Operation, frame: &Frame) {
        let Some(partition) = op.partition else { return };
        let reader = self.reader_of(op.client);
        let place = self.advance(op, partition, op.offset, frame);
        place.first_unread = match reader {
            Reader::Group(_) => place.first_unread.max(op.offset),
            // A consumer without a group starts afresh with its process.
            Reader::Alone(_) => op.offset.max(0),
        };
    }

    /// Takes a poll. Its new records are delivered now if their due times are known, or else with their acknowledgements.
    pub(super) fn add_poll(&mut self, op: &Operation, frame: &Frame) {
        let Some(partition) = op.partition else { return };
        let reader = self.reader_of(op.client);
        let end_offset = op.offset.max(0) + i64::from(op.records);
        let place = self.advance(op, partition, end_offset, frame);
        let new_offsets = place.first_unread.max(op.offset)..end_offset;
        place.first_unread = place.first_unread.max(end_offset);

        let poll = self.first_poll(op, reader);
        for offset in new_offsets {
            let due_s = self.due_s.get(partition as usize).and_then(|by_offset| by_offset.get(offset as usize));
            match due_s.copied().filter(|due_s| !due_s.is_nan()) {
                Some(due_s) => self.deliver(due_s, poll, frame),
                None => self.early_polls.entry((partition, offset)).or_default().push(poll),
            }
        }
    }

    /// Takes an acknowledged send, and delivers its record to the readers that have polled it already.
    pub(super) fn add_acknowledged(&mut self, send: &Operation, frame: &Frame) {
        let Some(partition) = send.partition else { return };
        self.lags.add_record(frame.bins.of_time(send.ended_s), partition, send.offset);
        let Ok(offset) = usize::try_from(send.offset) else { return };
        let by_offset = grown(&mut self.due_s, partition);
        if by_offset.len() <= offset {
            by_offset.resize(offset + 1, f64::NAN);
        }
        by_offset[offset] = send.invoked_s;
        for poll in self.early_polls.remove(&(partition, send.offset)).unwrap_or_default() {
            self.deliver(send.invoked_s, poll, frame);
        }
    }

    /// Forgets the polls before a time whose records have no acknowledgement. Every earlier send must have its outcome.
    pub(crate) fn forget_polls_before(&mut self, time_s: f64) {
        if time_s > self.forgotten_until_s {
            self.forgotten_until_s = time_s;
            self.early_polls.retain(|_, polls| polls.iter().any(|poll| poll.time_s >= time_s));
        }
    }

    /// The group of a client, or the client itself if it has none.
    pub(super) fn reader_of(&self, client: u32) -> Reader {
        let group = self.groups.get(client as usize).copied().flatten();
        group.map_or(Reader::Alone(client), Reader::Group)
    }

    /// Moves the reader of an operation to the position `next` in a partition. Returns its place there.
    fn advance(&mut self, op: &Operation, partition: u32, next: i64, frame: &Frame) -> &mut Place {
        let reader = self.reader_of(op.client);
        let index = self.place_index(reader, partition);
        self.lags.advance(
            frame.bins.of_time(op.ended_s),
            Reading { place: index, reader, topic: op.topic, partition },
            next,
        );
        self.places[index].move_to(op, next, frame);
        &mut self.places[index]
    }

    /// The place of a reader in a partition, which is added if it is new.
    fn place(&mut self, reader: Reader, partition: u32) -> &mut Place {
        let index = self.place_index(reader, partition);
        &mut self.places[index]
    }

    fn place_index(&mut self, reader: Reader, partition: u32) -> usize {
        let index = *self.place_indexes.entry((reader, partition)).or_insert(self.places.len());
        if index == self.places.len() {
            let (positions, commits) = Default::default();
            self.places.push(Place { reader, partition, positions, commits, owners: Vec::new(), first_unread: 0 });
        }
        index
    }

    /// What the deliveries of a reader's poll have in common.
    fn first_poll(&mut self, op: &Operation, reader: Reader) -> FirstPoll {
        let index = *self.delivery_indexes.entry((reader, op.topic)).or_insert(self.deliveries.len());
        if index == self.deliveries.len() {
            self.deliveries.push(Deliveries { reader, topic: op.topic, latencies: Binned::default() });
        }
        let start_s = match reader {
            Reader::Group(group) => self.group_starts_s.get(group as usize).copied().flatten(),
            Reader::Alone(_) => None,
        };
        FirstPoll { time_s: op.ended_s, reader_start_s: start_s.unwrap_or(f64::NEG_INFINITY), deliveries: index }
    }

    /// Counts the delivery of a record that was due at `due_s`.
    fn deliver(&mut self, due_s: f64, poll: FirstPoll, frame: &Frame) {
        let time_s = due_s.max(poll.reader_start_s);
        let latency_ms = (poll.time_s - time_s).max(0.0) * 1e3;
        self.deliveries[poll.deliveries].latencies.entry(frame.bins.of_time(time_s)).add(latency_ms, frame);
    }

    pub(super) fn widen(&mut self, widening: Widening) {
        for place in &mut self.places {
            place.positions.widen(widening, Position::clone_from);
            place.commits.widen(widening, i64::clone_from);
        }
        self.lags.widen(widening);
        for deliveries in &mut self.deliveries {
            deliveries.latencies.widen(widening, Latencies::merge);
        }
    }
}

impl Place {
    /// Moves the position to `next`, unless the operation has no offset or another member has taken the partition.
    fn move_to(&mut self, op: &Operation, next: i64, frame: &Frame) {
        let owners_so_far = &self.owners[..self.owners.partition_point(|(since_s, _)| *since_s <= op.ended_s)];
        let is_taken_by_another = owners_so_far.last().is_some_and(|(_, owner)| *owner != op.client);
        if op.offset >= 0 && !is_taken_by_another {
            *self.positions.entry(frame.bins.of_time(op.ended_s)) = Position(op.client, next);
        }
    }
}
