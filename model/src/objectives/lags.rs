//! The lags of readers, in each topic and over all their topics, with their peaks.

use tribunal_contract::{IndexedMap, Time};
use tribunal_protocol::Uuid;

use super::Reader;
use super::samples::{Samples, Source};

/// The readers of a run, numbered in the order of their first positions, with their lags.
#[derive(Debug)]
pub(super) struct Lags {
    readers: Vec<Reader>,
    numbers: IndexedMap<Reader, usize>,
    gauges: Vec<Gauge>,
    /// The index of each gauge, by the number of its reader and its topic. Without a topic it adds up all topics.
    gauge_indexes: IndexedMap<(usize, Option<Uuid>), usize>,
    /// Whether an objective limits the lag, and so needs `samples`.
    is_sampled: bool,
    samples: Samples,
}

#[derive(Debug)]
struct Gauge {
    source: Source,
    records: u64,
    peak: u64,
}

/// The two lags to which a reader's records in one partition count: that in the topic, and that over all topics.
#[derive(Clone, Copy, Debug)]
pub(super) struct LagHandle([usize; 2]);

impl Lags {
    /// No readers yet. Unless it `is_sampled`, it remembers only the peaks.
    pub(super) fn new(is_sampled: bool) -> Lags {
        Lags {
            readers: Vec::new(),
            numbers: IndexedMap::new(),
            gauges: Vec::new(),
            gauge_indexes: IndexedMap::new(),
            is_sampled,
            samples: Samples::new(is_sampled),
        }
    }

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
            if index == self.gauges.len() {
                let source = Source::of_reader(self.readers[reader].clone(), topic);
                self.gauges.push(Gauge { source, records: 0, peak: 0 });
            }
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

    /// Keeps the present values of both lags for an objective. A peak is always among them if this follows each [`Lags::raise`].
    #[inline]
    pub(super) fn sample(&mut self, at: Time, handle: LagHandle) {
        if !self.is_sampled {
            return;
        }
        for index in handle.0 {
            let gauge = &self.gauges[index];
            self.samples.add(at, gauge.records, gauge.source.clone());
        }
    }

    /// What [`Lags::sample`] has kept.
    pub(super) fn samples(&self) -> &Samples {
        &self.samples
    }

    /// A sample for the peak of each lag. The samples have no times.
    pub(super) fn peaks(&self) -> Samples {
        let mut peaks = Samples::new(false);
        for gauge in &self.gauges {
            peaks.add(Time(0), gauge.peak, gauge.source.clone());
        }
        peaks
    }
}
