//! The lags of readers, in each topic and over all their topics, with their peaks.

use tribunal_contract::{IndexedMap, Time};
use tribunal_protocol::Uuid;

use super::Reader;
use super::samples::{Samples, Source};

/// The readers of a run, numbered in the order of their first positions, with their lags.
#[derive(Debug, Default)]
pub(super) struct Lags {
    readers: Vec<Reader>,
    numbers: IndexedMap<Reader, usize>,
    gauges: Vec<Gauge>,
    /// The index of each gauge, by the number of its reader and its topic. Without a topic it adds up all topics.
    gauge_indexes: IndexedMap<(usize, Option<Uuid>), usize>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Gauge {
    records: u64,
    peak: u64,
}

/// The two lags to which a reader's records in one partition count: that in the topic, and that over all topics.
#[derive(Clone, Copy, Debug)]
pub(super) struct LagHandle([usize; 2]);

impl Lags {
    /// The number of a reader, which is added if it is new.
    pub(super) fn number(&mut self, reader: Reader) -> usize {
        let number = *self.numbers.entry(reader.clone()).or_insert(self.readers.len());
        if number == self.readers.len() {
            self.readers.push(reader);
        }
        number
    }

    /// The number of a reader. `None` if it has had no position.
    #[inline]
    pub(super) fn known_number(&self, reader: &Reader) -> Option<usize> {
        self.numbers.get(reader).copied()
    }

    pub(super) fn reader(&self, number: usize) -> &Reader {
        &self.readers[number]
    }

    /// The handle for the partitions of a topic that the reader with this number reads.
    pub(super) fn handle(&mut self, reader: usize, topic: Uuid) -> LagHandle {
        LagHandle([None, Some(topic)].map(|topic| {
            let index = *self.gauge_indexes.entry((reader, topic)).or_insert(self.gauges.len());
            self.gauges.resize(self.gauge_indexes.len(), Gauge::default());
            index
        }))
    }

    /// Counts one more record that the reader has yet to poll.
    #[inline]
    pub(super) fn raise(&mut self, handle: LagHandle) {
        for index in handle.0 {
            let gauge = &mut self.gauges[index];
            gauge.records += 1;
            gauge.peak = gauge.peak.max(gauge.records);
        }
    }

    /// Takes back a record that [`Lags::raise`] has counted.
    #[inline]
    pub(super) fn lower(&mut self, handle: LagHandle) {
        for index in handle.0 {
            self.gauges[index].records -= 1;
        }
    }

    /// A sample for the peak of each lag. The samples have no times.
    pub(super) fn peaks(&self) -> Samples {
        let mut peaks = Samples::new(false);
        for (&(reader, topic), &index) in self.gauge_indexes.iter() {
            peaks.add(Time(0), self.gauges[index].peak, Source::of_reader(self.readers[reader].clone(), topic));
        }
        peaks
    }
}
