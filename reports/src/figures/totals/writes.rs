//! The sums of sends, and of the waits that the key figures count like a send.

use serde::{Deserialize, Serialize};
use tribunal_contract::IndexedMap;

use super::{Frame, Latencies, Tenures};
use crate::figures::bins::{Binned, Widening};
use crate::figures::lists::grown;
use crate::figures::operations::{Kind, Operation, Outcome};

/// A partition is unavailable if it acknowledges nothing for this long, in seconds, while a record waits for it. So is a
/// send that takes longer, unless its scenario gives another time.
pub const UNAVAILABLE_AFTER_S: f64 = 0.5;

/// The sums of all writes. Each counts in the bin in which it was due.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Writes {
    /// By the number of the partition.
    pub(crate) partitions: Vec<PartitionWrites>,
    pub(crate) streams: Vec<Stream>,
    /// The sends between the beginnings and ends of faults, in the order of time.
    periods: Vec<Period>,
    /// The index of each stream, by the numbers of its client and its topic.
    #[serde(skip)]
    stream_indexes: IndexedMap<(u32, u32), usize>,
    /// The times at which faults have begun or ended, ascending.
    #[serde(skip)]
    fault_times_s: Vec<f64>,
}

/// The writes to one partition.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct PartitionWrites {
    pub(crate) counts: Binned<SendCounts>,
    pub(crate) tenures: Tenures,
}

/// The writes of one client to one topic.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Stream {
    pub(crate) client: u32,
    pub(crate) topic: u32,
    pub(crate) counts: Binned<SendCounts>,
    pub(crate) latencies: Binned<Latencies>,
}

/// The outcomes of some sends. A record that was never sent and a slow commit count as one failed send each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u64; 3]", into = "[u64; 3]")]
pub struct SendCounts {
    /// The number of sends.
    pub sends: u64,
    /// The number of those that were acknowledged, at any later time.
    pub acknowledged: u64,
    /// The number of those that were acknowledged in time to count as available.
    pub available: u64,
}

impl From<[u64; 3]> for SendCounts {
    fn from([sends, acknowledged, available]: [u64; 3]) -> SendCounts {
        SendCounts { sends, acknowledged, available }
    }
}

impl From<SendCounts> for [u64; 3] {
    fn from(counts: SendCounts) -> [u64; 3] {
        [counts.sends, counts.acknowledged, counts.available]
    }
}

impl SendCounts {
    /// Adds other sends.
    pub(crate) fn add(&mut self, other: &SendCounts) {
        self.sends += other.sends;
        self.acknowledged += other.acknowledged;
        self.available += other.available;
    }
}

/// Sends whose due times no beginning or end of a fault separates.
#[derive(Debug, Serialize, Deserialize)]
struct Period {
    /// The due time of one of them.
    due_s: f64,
    sends: FaultedSends,
}

/// What has become of the sends that were due in some time.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct FaultedSends {
    pub(crate) failed: usize,
    pub(crate) unknown: usize,
    /// The largest latency in milliseconds. 0 without a send that has one.
    pub(crate) slowest_ms: f64,
}

impl Writes {
    /// Notes that a fault begins or ends. That must come before the sends that are due later.
    pub(crate) fn note_fault_time(&mut self, time_s: f64) {
        if let Err(index) = self.fault_times_s.binary_search_by(|known| known.total_cmp(&time_s)) {
            self.fault_times_s.insert(index, time_s);
        }
    }

    /// The leaders of the partition with this number. Their states must come before the sends that end later.
    pub(crate) fn tenures(&mut self, partition: u32) -> &mut Tenures {
        &mut grown(&mut self.partitions, partition).tenures
    }

    /// Takes a send, or a wait that counts like one.
    pub(super) fn add(&mut self, op: &Operation, frame: &Frame) {
        let took_s = op.took_s();
        let bin = frame.bins.of_time(op.invoked_s);
        let is_acknowledged = op.kind == Kind::Send && op.outcome == Outcome::Ok;
        // A quick refusal has no latency, because it must not improve a percentile.
        let latency_ms = (is_acknowledged || took_s > UNAVAILABLE_AFTER_S).then_some(took_s * 1e3);
        if op.kind == Kind::Send {
            self.add_to_period(op, latency_ms);
        }
        let stream = self.stream_of(op);
        if let Some(latency_ms) = latency_ms {
            stream.latencies.entry(bin).add(latency_ms, frame);
        }
        let is_late = took_s > frame.available_within_s;
        // A send without an outcome may still be acknowledged in time. Any other wait counts only if it is too long.
        let is_decided = is_late || (op.kind == Kind::Send && op.is_answered);
        if !is_decided {
            return;
        }
        let is_available = is_acknowledged && !is_late;
        let counts = SendCounts { sends: 1, acknowledged: is_acknowledged.into(), available: is_available.into() };
        stream.counts.entry(bin).add(&counts);
        if let Some(number) = op.partition {
            let partition = grown(&mut self.partitions, number);
            partition.counts.entry(bin).add(&counts);
            if is_acknowledged {
                partition.tenures.note_acknowledgement(op.ended_s, op.offset);
            }
        }
    }

    /// The stream of an operation's client and topic, which is added if it is new.
    fn stream_of(&mut self, op: &Operation) -> &mut Stream {
        let index = *self.stream_indexes.entry((op.client, op.topic)).or_insert(self.streams.len());
        if index == self.streams.len() {
            let (counts, latencies) = Default::default();
            self.streams.push(Stream { client: op.client, topic: op.topic, counts, latencies });
        }
        &mut self.streams[index]
    }

    /// Counts a send in the period of its due time.
    fn add_to_period(&mut self, send: &Operation, latency_ms: Option<f64>) {
        let index = self.period_of(send.invoked_s);
        let sends = &mut self.periods[index].sends;
        match send.outcome {
            Outcome::Fail => sends.failed += 1,
            Outcome::Info => sends.unknown += 1,
            Outcome::Ok => {}
        }
        sends.slowest_ms = sends.slowest_ms.max(latency_ms.unwrap_or(0.0));
    }

    /// The index of the period of a due time, which is added if it is new. The very moment at which a fault begins or ends is
    /// a period of its own, because it belongs to that fault and to the one that ends or begins there.
    fn period_of(&mut self, due_s: f64) -> usize {
        let times_s = &self.fault_times_s;
        let next = times_s.partition_point(|time_s| *time_s < due_s);
        let until_s = times_s.get(next).copied().unwrap_or(f64::INFINITY);
        let since_s = times_s[..next].last().copied().unwrap_or(f64::NEG_INFINITY);
        let is_at_fault_time = due_s == until_s;
        let is_earlier =
            |period: &Period| if is_at_fault_time { period.due_s < due_s } else { period.due_s <= since_s };
        let is_same = |period: &Period| if is_at_fault_time { period.due_s == due_s } else { period.due_s < until_s };
        let index = self.periods.partition_point(is_earlier);
        if !self.periods.get(index).is_some_and(is_same) {
            self.periods.insert(index, Period { due_s, sends: FaultedSends::default() });
        }
        index
    }

    /// The sends that were due from the beginning of a fault to its end, both included.
    pub(crate) fn during_fault(&self, began_s: f64, ended_s: f64) -> FaultedSends {
        let mut sum = FaultedSends::default();
        for Period { sends, .. } in self.periods.iter().filter(|period| (began_s..=ended_s).contains(&period.due_s)) {
            sum.failed += sends.failed;
            sum.unknown += sends.unknown;
            sum.slowest_ms = sum.slowest_ms.max(sends.slowest_ms);
        }
        sum
    }

    pub(super) fn widen(&mut self, widening: Widening) {
        for partition in &mut self.partitions {
            partition.counts.widen(widening, SendCounts::add);
        }
        for stream in &mut self.streams {
            stream.counts.widen(widening, SendCounts::add);
            stream.latencies.widen(widening, Latencies::merge);
        }
    }
}
