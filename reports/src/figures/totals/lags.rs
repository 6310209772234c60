//! The lag of readers as the key figure `peak lag` counts it: the acknowledged records that a reader has yet to poll, of those
//! written since it began. It is followed record by record, so each bin has its true peak.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use tribunal_contract::IndexedMap;

use super::Reader;
use crate::figures::bins::{Binned, Bins, Widening};
use crate::figures::lists::grown;

/// The lags of all readers.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Lags {
    /// The lag of each reader in each topic, and in all its topics together.
    pub(crate) sums: Vec<LagSum>,
    /// By the index of a reader's place in a partition. `None` until the reader has a position there.
    backlogs: Vec<Option<Backlog>>,
    /// By the number of the partition.
    partitions: Vec<PartitionReaders>,
    /// The index of each item of `sums`.
    #[serde(skip)]
    sum_indexes: IndexedMap<(Reader, Option<u32>), usize>,
}

/// The lag of a reader over several partitions.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct LagSum {
    pub(crate) reader: Reader,
    /// The number of the topic. `None` for all topics.
    pub(crate) topic: Option<u32>,
    pub(crate) gauge: Gauge,
}

/// What a reader has yet to poll of one partition.
#[derive(Debug, Serialize, Deserialize)]
struct Backlog {
    gauge: Gauge,
    /// The indexes of the two sums that include it.
    #[serde(skip)]
    sums: [usize; 2],
    /// The reader's furthest position.
    #[serde(skip)]
    position: i64,
    /// The acknowledged offsets from there on, ascending.
    #[serde(skip)]
    unpolled: VecDeque<i64>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct PartitionReaders {
    acknowledgements: Acknowledgements,
    /// The indexes of the places in this partition that have a backlog.
    #[serde(skip)]
    places: Vec<usize>,
}

/// What the acknowledgements of a partition say about its records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Acknowledgements {
    #[default]
    Missing,
    WithOffsets,
    /// At least one had no offset, as with `acks=0`.
    WithoutOffsets,
}

/// A number of records over time: its peak and its last value in each bin in which it has changed.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Gauge {
    bins: Binned<(u64, u64)>,
    #[serde(skip)]
    now: u64,
    #[serde(skip)]
    newest_bin: usize,
}

impl Gauge {
    fn set(&mut self, bin: usize, records: u64) {
        // The files of earlier releases have some polls behind later sends.
        self.newest_bin = self.newest_bin.max(bin);
        let (peak, last) = self.bins.entry(self.newest_bin);
        *peak = records.max(self.now).max(*peak);
        *last = records;
        self.now = records;
    }

    /// The highest value in each of the `bins`. `None` before the first value.
    pub(crate) fn peaks(&self, bins: Bins) -> Vec<Option<u64>> {
        let mut peaks = Vec::from_iter(self.bins.carried(bins).map(|values| values.map(|(_, last)| *last)));
        for (bin, (peak, _)) in self.bins.iter().take_while(|(bin, _)| *bin < bins.count) {
            peaks[bin] = Some(*peak);
        }
        peaks
    }

    fn widen(&mut self, widening: Widening) {
        self.bins.widen(widening, |(peak, last), (later_peak, later_last)| {
            *peak = (*peak).max(*later_peak);
            *last = *later_last;
        });
    }
}

impl Backlog {
    /// Sets its own gauge to the number of its records, and changes those of its two `sums` by as much.
    fn publish(&mut self, bin: usize, sums: &mut [LagSum]) {
        let (before, records) = (self.gauge.now, self.unpolled.len() as u64);
        self.gauge.set(bin, records);
        for index in self.sums {
            let sum = &mut sums[index].gauge;
            sum.set(bin, sum.now + records - before);
        }
    }
}

/// A reader in a partition, by the numbers of both.
#[derive(Clone, Copy)]
pub(super) struct Reading {
    /// The index of its place.
    pub(super) place: usize,
    pub(super) reader: Reader,
    pub(super) topic: u32,
    pub(super) partition: u32,
}

impl Lags {
    /// Notes that a reader has reached a position in a bin.
    pub(super) fn advance(&mut self, bin: usize, reading: Reading, position: i64) {
        if grown(&mut self.backlogs, reading.place as u32).is_none() {
            self.begin(bin, reading);
        }
        let Some(backlog) = &mut self.backlogs[reading.place] else { return };
        backlog.position = backlog.position.max(position);
        let polled = backlog.unpolled.partition_point(|offset| *offset < position);
        if polled == 0 {
            return;
        }
        backlog.unpolled.drain(..polled);
        backlog.publish(bin, &mut self.sums);
    }

    /// Gives a reader an empty backlog in a partition.
    fn begin(&mut self, bin: usize, Reading { place, reader, topic, partition }: Reading) {
        let sums = [None, Some(topic)].map(|topic| {
            let index = *self.sum_indexes.entry((reader, topic)).or_insert(self.sums.len());
            if index == self.sums.len() {
                self.sums.push(LagSum { reader, topic, gauge: Gauge::default() });
                self.sums[index].gauge.set(bin, 0);
            }
            index
        });
        let mut gauge = Gauge::default();
        gauge.set(bin, 0);
        self.backlogs[place] = Some(Backlog { gauge, sums, position: 0, unpolled: VecDeque::new() });
        grown(&mut self.partitions, partition).places.push(place);
    }

    /// Notes that a record was acknowledged in a bin. `offset` is -1 with `acks=0`.
    pub(super) fn add_record(&mut self, bin: usize, partition: u32, offset: i64) {
        let readers = grown(&mut self.partitions, partition);
        if offset < 0 || readers.acknowledgements == Acknowledgements::WithoutOffsets {
            readers.acknowledgements = Acknowledgements::WithoutOffsets;
            return;
        }
        readers.acknowledgements = Acknowledgements::WithOffsets;
        for &place in &readers.places {
            let Some(backlog) = self.backlogs[place].as_mut().filter(|own| own.position <= offset) else { continue };
            match backlog.unpolled.binary_search(&offset) {
                // The offset has had another record, which is lost with all that followed it. Nobody will poll those.
                Ok(index) => backlog.unpolled.truncate(index + 1),
                Err(index) => backlog.unpolled.insert(index, offset),
            }
            backlog.publish(bin, &mut self.sums);
        }
    }

    /// The lag at the place with this index. `None` if the acknowledgements of its partition do not show it.
    pub(crate) fn of_place(&self, place: usize, partition: u32) -> Option<&Gauge> {
        let readers = self.partitions.get(partition as usize)?;
        let backlog = self.backlogs.get(place)?.as_ref()?;
        (readers.acknowledgements == Acknowledgements::WithOffsets).then_some(&backlog.gauge)
    }

    pub(super) fn widen(&mut self, widening: Widening) {
        self.sums.iter_mut().for_each(|sum| sum.gauge.widen(widening));
        self.backlogs.iter_mut().flatten().for_each(|backlog| backlog.gauge.widen(widening));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backlog_that_ends_within_its_bin_keeps_its_peak() {
        let mut lags = Lags::default();
        let reading =
            |partition: u32| Reading { place: partition as usize, reader: Reader::Group(0), topic: 0, partition };
        lags.advance(1, reading(0), 0);
        lags.advance(1, reading(1), 0);
        (0..30).for_each(|offset| lags.add_record(2, 0, offset));
        lags.advance(2, reading(0), 28);
        (0..5).for_each(|offset| lags.add_record(2, 1, offset));
        let bins = Bins { width_s: 1.0, count: 4 };
        assert_eq!(lags.sums[0].gauge.peaks(bins), [None, Some(0), Some(30), Some(7)]);
        assert_eq!(lags.of_place(1, 1).unwrap().peaks(bins), [None, Some(0), Some(5), Some(5)]);
        lags.add_record(3, 1, 1);
        assert_eq!(lags.sums[0].gauge.now, 4, "three records are lost, and one is replaced");
    }
}
