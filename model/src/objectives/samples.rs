//! What the objectives keep of each record: a few bytes, and only what a measure of the run needs.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, Time};

use super::Reader;
use crate::packed::{Packed, Row, TimedOffset};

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

/// The worst case of a measure.
#[derive(Clone, Debug, Default)]
pub(super) struct Worst {
    pub(super) sample: Sample,
    pub(super) partition: Option<TopicIdPartition>,
    pub(super) reader: Option<Reader>,
}

/// The samples of one measure.
#[derive(Clone, Debug)]
pub(super) struct Samples {
    /// `None` if no objective limits the measure, so that only its worst case is of interest.
    all: Option<Packed<Sample, 2>>,
    pub(super) worst: Worst,
}

impl Samples {
    /// No samples yet. Unless it `keeps_all`, it remembers only the worst one.
    pub(super) fn new(keeps_all: bool) -> Samples {
        Samples { all: keeps_all.then(Packed::new), worst: Worst::default() }
    }

    /// Adds a sample. The first one with the greatest value is the worst.
    #[inline]
    pub(super) fn add(&mut self, at: Time, value: u64, partition: Option<TopicIdPartition>, reader: Option<&Reader>) {
        let sample = Sample { at, value };
        self.keep(sample);
        if value > self.worst.sample.value {
            self.worst = Worst { sample, partition, reader: reader.cloned() };
        }
    }

    /// Adds a sample, and leaves the worst case as it is.
    #[inline]
    pub(super) fn keep(&mut self, sample: Sample) {
        if let Some(all) = &mut self.all {
            all.push(sample);
        }
    }

    /// The kept samples, in the order in which they were added.
    pub(super) fn iter(&self) -> impl Iterator<Item = Sample> {
        self.all.iter().flat_map(Packed::iter)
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
}

impl Row<3> for FirstPoll {
    fn to_numbers(self) -> [i64; 3] {
        [self.offset, self.at.0 as i64, self.measured_from.0 as i64]
    }

    fn from_numbers([offset, at, measured_from]: [i64; 3]) -> FirstPoll {
        FirstPoll { offset, at: Time(at as u64), measured_from: Time(measured_from as u64) }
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
