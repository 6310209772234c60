//! How long the clients of a run waited, whether or not it has objectives.

use std::collections::VecDeque;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Span, Time};

use super::{BlockedCall, MILLION, Measure, Objectives, PROMPT, Partition, Reader, Worst};

/// The waits of a run's workload. Each is `None` without a sample.
#[derive(Clone, Debug)]
pub struct Waits {
    /// The longest time in which a partition acknowledged nothing while a record waited.
    pub outage: Option<Wait>,
    /// The longest time in which a reader got nothing from a partition although a record had been sent to it.
    pub stall: Option<Wait>,
    /// The p50 and p99 of the time from a send to its outcome.
    pub send: Option<[Span; 2]>,
    /// The share of the sends that were acknowledged within 0.5 s, in parts per million.
    pub availability: Option<u64>,
    /// The most acknowledged records that a reader had yet to poll, of those written since it began.
    pub lag: Option<u64>,
    /// The longest wait of each kind in each partition, if it took more than 3 s.
    pub long: Vec<(WaitKind, Wait)>,
    /// The longest call of an application, if it took more than 0.5 s.
    pub blocked: Option<BlockedCall>,
    /// The clients that could not go on, and had to be replaced.
    pub failed_clients: u64,
    /// The records that had been due for more than 0.5 s when their application stopped without sending them.
    pub unsent: u64,
    /// The sends that took long enough to explain an outage or a missed objective, in the order of their ends.
    pub slow: Vec<SlowSend>,
}

/// A send that was not prompt.
#[derive(Clone, Copy, Debug)]
pub struct SlowSend {
    /// The client.
    pub node: NodeId,
    /// The number of the record within that client.
    pub id: u64,
    /// The partition.
    pub partition: TopicIdPartition,
    /// When its wait began.
    pub since: Time,
    /// When its record entered a batch, or failed without one.
    pub sent: Time,
    /// When it got its outcome.
    pub until: Time,
    /// Its offset. `None` if it was not acknowledged.
    pub offset: Option<i64>,
}

const LONG: Span = Span::from_secs(3);

/// What a client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WaitKind {
    /// An acknowledgement.
    Write,
    /// A record that has been sent.
    Read,
    /// The time between two acknowledgements, whether or not a record waited.
    BetweenWrites,
}

#[derive(Debug, Default)]
pub(super) struct LongWaits(SortedMap<(WaitKind, TopicIdPartition), Wait>);

impl LongWaits {
    #[inline]
    pub(super) fn add(&mut self, kind: WaitKind, partition: TopicIdPartition, since: Time, until: Time) {
        let length = until.since(since.min(until));
        if length > LONG && self.0.get(&(kind, partition)).is_none_or(|known| known.length < length) {
            self.0.insert((kind, partition), Wait { partition, since, length });
        }
    }
}

/// A time in which a partition did not serve a client.
#[derive(Clone, Copy, Debug)]
pub struct Wait {
    /// The partition.
    pub partition: TopicIdPartition,
    /// When the wait began.
    pub since: Time,
    /// How long it took.
    pub length: Span,
}

/// A reader of one partition.
#[derive(Clone, Debug)]
pub(super) struct Reading {
    /// The time of its last poll, or else of its first position.
    last: Time,
    /// The first send after that. It counts even if it fails or is lost, because the reader then waits all the same.
    pub(super) next_send: Option<Time>,
    /// Its furthest position since its last reset.
    position: i64,
    /// The offsets from there on that were acknowledged since it began, in order. The backlog at its start would hide that of a fault.
    unpolled: VecDeque<i64>,
    /// The place of its reader among the lags.
    number: usize,
}

impl Reading {
    fn lower_lag(&mut self, position: i64, lags: &mut [u64]) {
        self.position = self.position.max(position);
        while self.unpolled.pop_front_if(|offset| *offset < position).is_some() {
            lags[self.number] -= 1;
        }
    }
}

impl Partition {
    /// A record of the workload has got this offset. Returns the greatest lag of the partition's readers then.
    pub(super) fn raise_lag(&mut self, offset: i64, lags: &mut [u64]) -> Option<u64> {
        let raised = self.readers.values_mut().filter(|reading| reading.position <= offset).map(|reading| {
            // After a loss, a record takes the place of the lost one.
            if let Err(place) = reading.unpolled.binary_search(&offset) {
                reading.unpolled.insert(place, offset);
                lags[reading.number] += 1;
            }
            lags[reading.number]
        });
        raised.max()
    }
}

impl Objectives {
    pub(super) fn reader(&self, node: NodeId) -> Reader {
        self.members.get(&node).map_or(Reader::Alone(node), |group| Reader::Group(group.clone()))
    }

    /// Only a reader's first position counts, so that a group's start is no stall but its later rebalances are.
    pub(super) fn begin_reading(&mut self, at: Time, node: NodeId, id: TopicIdPartition, offset: i64, is_reset: bool) {
        let reader = self.reader(node);
        let partition = self.partitions.get_or_default(id);
        let number = *self.numbers.entry(reader).or_insert(self.new_lag.len());
        self.new_lag.resize(self.numbers.len(), 0);
        let group = self.members.get(&node).filter(|group| self.interrupted.contains(group));
        let last = group.and_then(|group| self.formed.get(group)).map_or(at, |fault| *fault);
        let first = Reading { last, next_send: None, position: offset, unpolled: VecDeque::new(), number };
        let reading = partition.readers.entry(number).or_insert(first);
        reading.lower_lag(offset, &mut self.new_lag);
        if is_reset {
            reading.position = offset;
        }
        self.peak_lag.get_or_insert(0);
    }

    /// The reader with this number has polled an offset.
    pub(super) fn end_stall(&mut self, at: Time, reader: usize, id: TopicIdPartition, offset: i64) {
        let partition = self.partitions.get_or_default(id);
        let Some(reading) = partition.readers.get_mut(&reader) else { return };
        reading.lower_lag(offset + 1, &mut self.new_lag);
        let (last, next_send) = (std::mem::replace(&mut reading.last, at), reading.next_send.take());
        if self.stall.is_some_and(|longest| at.since(last) <= longest.length.min(LONG)) {
            return;
        }
        let Some(sent) = next_send.into_iter().chain(partition.sent.get(offset)).min() else { return };
        let since = sent.max(last);
        self.long.add(WaitKind::Read, id, since, at);
        if self.stall.is_none_or(|longest| longest.length < at.since(since)) {
            self.stall = Some(Wait { partition: id, since, length: at.since(since) });
        }
    }

    /// Counts the stalls that last until `end`. Only for a run that is stuck: otherwise what is left unread has been aborted or lost.
    pub fn end_stalls(&mut self, end: Time) {
        let open = self.partitions.iter().flat_map(|(id, partition)| {
            partition.readers.iter().map(move |(reader, reading)| {
                (*reader, id, reading.unpolled.front().map_or(reading.position, |first| *first))
            })
        });
        for (reader, id, offset) in open.collect::<Vec<_>>() {
            self.end_stall(end, reader, id, offset);
        }
    }

    /// Whether a send that takes this long can be most of a wait that a finding explains.
    #[inline]
    pub(super) fn is_slow(&self, took: Span) -> bool {
        let is_time = |measure| matches!(measure, Measure::Latency(_) | Measure::Delivery(_) | Measure::Outage);
        took > PROMPT || self.objectives.iter().any(|one| is_time(one.measure) && took.0 > one.allowed / 2)
    }

    /// When the oldest record without an outcome entered a batch.
    pub fn oldest_send(&self) -> Option<Time> {
        self.sends.values().flat_map(SortedMap::values).map(|open| open.sent).min()
    }

    /// When the last of [`Waits::slow`] got its outcome.
    pub fn last_slow_send(&self) -> Option<Time> {
        self.slow.last().map(|send| send.until)
    }

    /// The waits of a run that ends at `end`. A send without an outcome counts with the time until then.
    pub fn waits(&mut self, end: Time) -> Waits {
        self.complete_all(end);
        let Worst { sample, partition, .. } = self.outage.worst;
        let mut latencies = Vec::from_iter(self.latency.iter().map(|sample| sample.value));
        Waits {
            outage: partition.map(|partition| Wait { partition, since: sample.at, length: Span(sample.value) }),
            stall: self.stall,
            availability: (self.prompt_sends * MILLION).checked_div(self.counted_sends),
            blocked: self.applications.longest_call,
            failed_clients: self.applications.failed_clients,
            unsent: self.applications.unsent,
            slow: self.slow.clone(),
            lag: self.peak_lag,
            long: self.long.0.iter().map(|((kind, _), wait)| (*kind, *wait)).collect(),
            send: (!latencies.is_empty())
                .then(|| [500, 990].map(|rank| Span(Measure::Latency(rank).of_values(&mut latencies)))),
        }
    }
}
