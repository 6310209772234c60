//! How long the clients of a run waited, whether or not it has objectives.

use std::collections::VecDeque;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Span, Time};

use super::lags::{LagHandle, Lags};
use super::samples::{Samples, Source};
use super::{ApplicationHarm, MILLION, Measure, Objectives, PROMPT, Partition, Reader};
use crate::{Focus, Names};

/// The figures of the waits in a cluster, a topic or a group. Each is `None` without a sample.
#[derive(Clone, Copy, Debug)]
pub struct WaitFigures {
    /// The longest time in which a partition acknowledged nothing while a record waited.
    pub outage: Option<Wait>,
    /// The longest time in which a reader got nothing from a partition although a record had been sent to it.
    pub stall: Option<Wait>,
    /// The p50 and p99 of the time from a send to its outcome.
    pub send: Option<[Span; 2]>,
    /// The sends that count as available or as unavailable.
    pub sends: u64,
    /// Those of them that were acknowledged in time.
    pub available_sends: u64,
    /// The most acknowledged records that a reader had yet to poll, of those written since it began.
    pub lag: Option<u64>,
    /// What the applications have suffered outside their sends.
    pub applications: ApplicationHarm,
}

impl WaitFigures {
    /// The share of the sends that were acknowledged in time, in parts per million.
    pub fn availability(&self) -> Option<u64> {
        (self.available_sends * MILLION).checked_div(self.sends)
    }
}

/// The waits of a run's workload. Each is `None` without a sample.
#[derive(Clone, Debug)]
pub struct Waits {
    /// The longest time in which a partition acknowledged nothing while a record waited.
    pub outage: Option<Wait>,
    /// The longest time in which a reader got nothing from a partition although a record had been sent to it.
    pub stall: Option<Wait>,
    /// The longest wait of each kind in each partition, if it took more than 3 s.
    pub long: Vec<(WaitKind, Wait)>,
    /// The longest call of an application, if it took more than 0.5 s.
    pub blocked: Option<super::BlockedCall>,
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
    lags: LagHandle,
    /// Its longest stall so far.
    longest_stall: Option<Span>,
}

impl Reading {
    fn lower_lag(&mut self, position: i64, lags: &mut Lags) {
        self.position = self.position.max(position);
        while self.unpolled.pop_front_if(|offset| *offset < position).is_some() {
            lags.lower(self.lags);
        }
    }

    /// Whether a stall of this length can change a figure or explain a finding.
    fn is_notable(&self, stall: Span) -> bool {
        self.longest_stall.is_none_or(|longest| stall > longest.min(PROMPT))
    }
}

impl Partition {
    /// A record of the workload has got this offset.
    pub(super) fn raise_lag(&mut self, at: Time, offset: i64, lags: &mut Lags) {
        for reading in self.readers.values_mut() {
            match reading.unpolled.binary_search(&offset) {
                // The reader has polled the record before its acknowledgement arrived.
                _ if offset < reading.position => {}
                // The offset has had another record, which is lost with all that followed it. Nobody will poll those.
                Ok(place) => reading.unpolled.drain(place + 1..).for_each(|_| lags.lower(reading.lags)),
                Err(place) => {
                    reading.unpolled.insert(place, offset);
                    lags.raise(reading.lags);
                }
            }
            lags.sample(at, reading.lags);
        }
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
        let number = self.lags.number(reader);
        let lags = self.lags.handle(number, id.topic);
        let group = self.members.get(&node).filter(|group| self.interrupted.contains(group));
        let last = group.and_then(|group| self.formed.get(group)).map_or(at, |fault| *fault);
        let mut unpolled = VecDeque::new();
        // A group that a fault has kept from joining is behind by all that was written meanwhile.
        if group.is_some() && !partition.readers.contains_key(&number) {
            unpolled.extend((offset..partition.end).filter(|offset| partition.sent.get(*offset).is_some()));
            unpolled.iter().for_each(|_| self.lags.raise(lags));
            self.lags.sample(at, lags);
        }
        let first = Reading { last, next_send: None, position: offset, unpolled, lags, longest_stall: None };
        let reading = partition.readers.entry(number).or_insert(first);
        reading.lower_lag(offset, &mut self.lags);
        if is_reset {
            reading.position = offset;
        }
    }

    /// The reader with this number has polled an offset.
    pub(super) fn end_stall(&mut self, at: Time, reader: usize, id: TopicIdPartition, offset: i64) {
        let partition = self.partitions.get_or_default(id);
        let Some(reading) = partition.readers.get_mut(&reader) else { return };
        reading.lower_lag(offset + 1, &mut self.lags);
        let (last, next_send) = (std::mem::replace(&mut reading.last, at), reading.next_send.take());
        if !reading.is_notable(at.since(last)) {
            return;
        }
        let Some(sent) = next_send.into_iter().chain(partition.sent.get(offset)).min() else { return };
        let since = sent.max(last);
        let stall = at.since(since);
        if reading.is_notable(stall) {
            reading.longest_stall = reading.longest_stall.max(Some(stall));
            self.long.add(WaitKind::Read, id, since, at);
            self.stall.add(since, stall.0, Source::of_reading(self.lags.reader(reader).clone(), id));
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
        took > PROMPT.min(self.available_within)
            || self.objectives.iter().any(|one| is_time(one.measure) && took.0 > one.allowed / 2)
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
    pub fn waits(&mut self, end: Time, names: &Names) -> Waits {
        self.complete_all(end);
        let cluster = Focus::default();
        Waits {
            outage: longest(&self.outage, &cluster, names),
            stall: longest(&self.stall, &cluster, names),
            blocked: self.harm_to_applications(&cluster, names).blocked,
            slow: self.slow.clone(),
            long: self.long.0.iter().map(|((kind, _), wait)| (*kind, *wait)).collect(),
        }
    }

    /// A function that gives the figures of any topic or group. [`Objectives::waits`] must have ended the open sends.
    pub fn figures(&self, names: &Names) -> impl Fn(&Focus) -> WaitFigures {
        let peak_lags = self.lags.peaks();
        move |focus| {
            let mut latencies = Vec::from_iter(self.latency.select(focus, names).iter().map(|sample| sample.value));
            let available = self.available.select(focus, names);
            WaitFigures {
                outage: longest(&self.outage, focus, names),
                stall: longest(&self.stall, focus, names),
                send: (!latencies.is_empty())
                    .then(|| [500, 990].map(|rank| Span(Measure::Latency(rank).of_values(&mut latencies)))),
                sends: available.count(),
                available_sends: available.sum(),
                lag: peak_lags.select(focus, names).worst().map(|worst| worst.sample.value),
                applications: self.harm_to_applications(focus, names),
            }
        }
    }
}

/// The longest of the waits of a topic, a group or the cluster.
pub(super) fn longest(waits: &Samples, focus: &Focus, names: &Names) -> Option<Wait> {
    let selection = waits.select(focus, names);
    let worst = selection.worst()?;
    Some(Wait { partition: worst.source.partition?, since: worst.sample.at, length: Span(worst.sample.value) })
}
