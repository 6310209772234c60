//! What the objectives keep of each record: a few bytes, and only what a measure of the run needs.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, Time};
use tribunal_protocol::{Str, Uuid};

use super::Reader;
use crate::packed::{Packed, Row, TimedOffset};
use crate::{Focus, Names};

/// A value of a measure, and the time at which it began to build up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sample {
    pub(super) at: Time,
    pub(super) value: u64,
}

impl Row<2> for Sample {
    fn to_numbers(self) -> [i64; 2] {
        [self.at.0 as i64, self.value as i64]
    }

    fn from_numbers([at, value]: [i64; 2]) -> Sample {
        Sample { at: Time(at as u64), value: value as u64 }
    }
}

/// Where a sample was taken.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// `None` for a sample that is about all topics of its reader.
    topic: Option<Uuid>,
    pub(super) partition: Option<TopicIdPartition>,
    /// `None` for a sample of writes.
    pub(super) reader: Option<Reader>,
}

impl Source {
    /// The writes to a partition.
    #[inline]
    pub(super) fn of_partition(id: TopicIdPartition) -> Source {
        Source { topic: Some(id.topic), partition: Some(id), reader: None }
    }

    /// A reader in one partition.
    pub(super) fn of_reading(reader: Reader, id: TopicIdPartition) -> Source {
        Source { reader: Some(reader), ..Source::of_partition(id) }
    }

    /// A reader in one topic, or in all its topics.
    pub(super) fn of_reader(reader: Reader, topic: Option<Uuid>) -> Source {
        Source { topic, partition: None, reader: Some(reader) }
    }

    /// A group in all its topics.
    pub(super) fn of_group(group: &Str) -> Source {
        Source::of_reader(Reader::Group(group.clone()), None)
    }
}

/// The worst case of a measure.
#[derive(Clone, Debug)]
pub(super) struct Worst {
    pub(super) sample: Sample,
    pub(super) source: Source,
}

/// The samples of one measure, apart for each topic and reader.
#[derive(Clone, Debug)]
pub(super) struct Samples {
    keeps_all: bool,
    streams: SortedMap<Option<Uuid>, SortedMap<Option<Reader>, Stream>>,
}

/// The samples of one topic and one reader.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    /// `None` if no objective limits the measure, so that only its sums and its worst case are of interest.
    all: Option<Packed<Sample, 2>>,
    count: u64,
    sum: u64,
    worst: Option<Worst>,
}

/// The samples of a measure that belong to one [`Focus`].
pub(super) struct Selection<'s>(Vec<&'s Stream>);

impl Samples {
    /// No samples yet. Unless it `keeps_all`, it remembers only their sums and the worst ones.
    pub(super) fn new(keeps_all: bool) -> Samples {
        Samples { keeps_all, streams: SortedMap::new() }
    }

    /// Adds a sample. The first one with the greatest value is the worst.
    #[inline]
    pub(super) fn add(&mut self, at: Time, value: u64, source: Source) {
        let stream = self.stream(&source);
        stream.keep(Sample { at, value });
        stream.offer_as_worst(Sample { at, value }, source);
    }

    /// The stream of a source, which is added if it is new.
    #[inline]
    pub(super) fn stream(&mut self, source: &Source) -> &mut Stream {
        let empty = || Stream { all: self.keeps_all.then(Packed::new), count: 0, sum: 0, worst: None };
        self.streams.entry(source.topic).or_default().entry(source.reader.clone()).or_insert_with(empty)
    }

    /// The samples of a topic, of a group, or of the whole cluster.
    pub(super) fn select(&self, focus: &Focus, names: &Names) -> Selection<'_> {
        let of_topics = match &focus.topic {
            Some(topic) => Vec::from_iter(names.ids_of(topic).filter_map(|id| self.streams.get(&Some(id)))),
            None => Vec::from_iter(self.streams.values()),
        };
        let mut selected = Vec::new();
        for (reader, stream) in of_topics.into_iter().flatten() {
            if focus.has_group(reader.as_ref().and_then(Reader::group)) {
                selected.push(stream);
            }
        }
        Selection(selected)
    }
}

impl Stream {
    /// Adds a sample, and leaves the worst case as it is.
    #[inline]
    pub(super) fn keep(&mut self, sample: Sample) {
        self.count += 1;
        self.sum = self.sum.saturating_add(sample.value);
        if let Some(all) = &mut self.all {
            all.push(sample);
        }
    }

    /// Makes a sample the worst case, unless an earlier one is at least as great.
    #[inline]
    pub(super) fn offer_as_worst(&mut self, sample: Sample, source: Source) {
        if self.worst.as_ref().is_none_or(|worst| worst.sample.value < sample.value) {
            self.worst = Some(Worst { sample, source });
        }
    }
}

impl Selection<'_> {
    /// The kept samples, in no particular order.
    pub(super) fn iter(&self) -> impl Iterator<Item = Sample> {
        self.0.iter().filter_map(|stream| stream.all.as_ref()).flat_map(Packed::iter)
    }

    /// The number of samples, whether or not they are kept.
    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(|stream| stream.count).sum()
    }

    /// The sum of their values.
    pub(super) fn sum(&self) -> u64 {
        self.0.iter().fold(0, |sum, stream| sum.saturating_add(stream.sum))
    }

    /// The greatest worst case, and among equals the earliest.
    pub(super) fn worst(&self) -> Option<&Worst> {
        let all = self.0.iter().filter_map(|stream| stream.worst.as_ref());
        all.min_by_key(|worst| (std::cmp::Reverse(worst.sample.value), worst.sample.at))
    }
}

/// The time at which each record of a partition was sent, by offset.
#[derive(Debug, Default)]
pub(super) struct SendTimes {
    ascending: Packed<TimedOffset, 2>,
    /// The records that were acknowledged after one with the same or a higher offset. They take precedence.
    late: SortedMap<i64, Time>,
}

impl SendTimes {
    pub(super) fn is_empty(&self) -> bool {
        self.ascending.is_empty()
    }

    /// Sets the time of an offset, in place of any earlier one.
    #[inline]
    pub(super) fn insert(&mut self, offset: i64, at: Time) {
        if self.ascending.last().is_none_or(|last| last.offset < offset) {
            self.ascending.push(TimedOffset { offset, at });
        } else {
            self.late.insert(offset, at);
        }
    }

    pub(super) fn get(&self, offset: i64) -> Option<Time> {
        if let Some(at) = self.late.get(&offset) {
            return Some(*at);
        }
        // A reader that keeps up asks for the last record, or for one that is not acknowledged yet.
        let last = self.ascending.last()?;
        let next =
            if last.offset <= offset { last } else { self.ascending.first_after(|sent| sent.offset < offset)? };
        (next.offset == offset).then_some(next.at)
    }
}

/// A reader's first poll of an offset.
#[derive(Clone, Copy, Debug)]
pub(super) struct FirstPoll {
    pub(super) offset: i64,
    pub(super) at: Time,
    /// The time from which that reader is measured.
    pub(super) measured_from: Time,
    /// The number of that reader.
    pub(super) reader: usize,
}

impl Row<4> for FirstPoll {
    fn to_numbers(self) -> [i64; 4] {
        [self.offset, self.at.0 as i64, self.measured_from.0 as i64, self.reader as i64]
    }

    fn from_numbers([offset, at, measured_from, reader]: [i64; 4]) -> FirstPoll {
        FirstPoll { offset, at: Time(at as u64), measured_from: Time(measured_from as u64), reader: reader as usize }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_time_of_an_offset_counts_in_any_order() {
        let mut times = SendTimes::default();
        for (offset, at) in [(0, 10), (3, 11), (2, 12), (3, 13), (5, 14)] {
            times.insert(offset, Time(at));
        }
        let found = Vec::from_iter((0..7).map(|offset| times.get(offset).map(|at| at.0)));
        assert_eq!(found, [Some(10), None, Some(12), Some(13), None, Some(14), None]);
    }
}
