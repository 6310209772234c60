//! Service objectives: limits on what the clients of a workload experience.

mod applications;
mod lags;
mod log;
mod results;
mod samples;
mod waits;

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, Time, prefetch};
use tribunal_protocol::Str;

use self::applications::Applications;
pub use self::applications::{AppCall, AppEvent, ApplicationHarm, BlockedCall};
use self::lags::Lags;
pub use self::log::{OtherWait, WaitLog};
use self::samples::{FirstPoll, Sample, Samples, SendTimes, Source};
use self::waits::{LongWaits, Reading};
pub use self::waits::{SlowSend, Wait, WaitFigures, WaitKind, Waits};
use crate::packed::Packed;
use crate::partition_map::PartitionMap;
use crate::{Focus, Names, Property, Violation};

/// A shorter wait is no outage. Unless the scenario gives another time, a send that takes longer counts as unavailable: producers
/// retry for minutes, so nearly every send succeeds in the end.
pub const PROMPT: Span = Span::from_millis(500);
const MILLION: u64 = 1_000_000;

/// What an objective limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    /// The nanoseconds from a send to its outcome, at this rank in parts per thousand.
    Latency(u16),
    /// The same until each reader first polls the record.
    Delivery(u16),
    /// The sends that are acknowledged promptly, in parts per million.
    Availability,
    /// The nanoseconds in which a partition acknowledges nothing while a record waits.
    Outage,
    /// The nanoseconds in which a reader gets nothing from a partition although a record has been sent to it.
    Stall,
    /// The records that a reader is behind.
    Lag,
    /// The nanoseconds in which a group's partition is between two owners.
    Rebalance,
}

/// A limit on a measure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Objective {
    /// The measure.
    pub measure: Measure,
    /// The least availability, or the most of any other measure.
    pub allowed: u64,
    /// The topic or the group that it limits.
    pub focus: Focus,
}

impl Objective {
    /// Its name in messages, such as `p99 latency of topic orders`.
    pub fn name(&self) -> String {
        self.measure.name() + &self.focus.suffix()
    }
}

/// An objective after a run.
#[derive(Clone, Debug)]
pub struct Measured {
    /// The objective.
    pub objective: Objective,
    /// The number of samples. Without any, `value` means nothing.
    pub cases: u64,
    /// The measure over the whole run.
    pub value: u64,
    /// The measure in each slice of the run.
    pub series: Vec<(Time, u64)>,
    /// When its worst value began to build up.
    pub onset: Time,
    /// The longest outage of its topic, or for a measure of reads the longest stall of its topic or group.
    pub longest_wait: Option<Wait>,
    /// The miss, if it is one.
    pub violation: Option<Violation>,
}

impl Measure {
    /// The property that a miss violates.
    pub fn property(self) -> Property {
        match self {
            Measure::Latency(_) | Measure::Delivery(_) => Property::LatencyObjective,
            Measure::Availability => Property::AvailabilityObjective,
            Measure::Outage => Property::OutageObjective,
            Measure::Lag | Measure::Stall => Property::LagObjective,
            Measure::Rebalance => Property::RebalanceObjective,
        }
    }

    /// Whether it measures what readers get, and not what becomes of sends.
    pub fn is_of_readers(self) -> bool {
        match self {
            Measure::Delivery(_) | Measure::Lag | Measure::Rebalance | Measure::Stall => true,
            Measure::Availability | Measure::Latency(_) | Measure::Outage => false,
        }
    }

    /// Its name in messages.
    pub fn name(self) -> String {
        let rank = |rank: u16| if rank == 1_000 { "max".to_owned() } else { format!("p{}", f64::from(rank) / 10.0) };
        match self {
            Measure::Latency(of) => format!("{} latency", rank(of)),
            Measure::Delivery(of) => format!("{} delivery latency", rank(of)),
            Measure::Availability => "availability".to_owned(),
            Measure::Outage => "longest outage".to_owned(),
            Measure::Stall => "consumer stall".to_owned(),
            Measure::Lag => "consumer lag".to_owned(),
            Measure::Rebalance => "rebalance time".to_owned(),
        }
    }

    /// A value in the unit in which it is shown. Times round up, so that a miss never looks like its limit.
    pub fn shown(self, value: u64) -> (f64, &'static str) {
        match self {
            Measure::Latency(_) | Measure::Delivery(_) => (value.div_ceil(1_000) as f64 / 1e3, "ms"),
            Measure::Availability => (value as f64 / 1e4, "%"),
            Measure::Outage | Measure::Rebalance | Measure::Stall => (value.div_ceil(MILLION) as f64 / 1e3, "s"),
            Measure::Lag => (value as f64, "records"),
        }
    }

    fn of(self, samples: &[Sample]) -> u64 {
        self.of_values(&mut Vec::from_iter(samples.iter().map(|sample| sample.value)))
    }

    /// The measure over the values of some samples, which it may reorder. 0 without any.
    fn of_values(self, values: &mut [u64]) -> u64 {
        match self {
            _ if values.is_empty() => 0,
            Measure::Latency(rank) | Measure::Delivery(rank) => {
                *values.select_nth_unstable((values.len() * usize::from(rank)).div_ceil(1_000).max(1) - 1).1
            }
            Measure::Availability => values.iter().sum::<u64>() * MILLION / values.len() as u64,
            Measure::Outage | Measure::Lag | Measure::Rebalance | Measure::Stall => {
                values.iter().copied().max().unwrap_or(0)
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Reader {
    Group(Str),
    Alone(NodeId),
}

impl Reader {
    fn group(&self) -> Option<&str> {
        match self {
            Reader::Group(group) => Some(group),
            Reader::Alone(_) => None,
        }
    }
}

#[derive(Debug, Default)]
struct Partition {
    /// The number of sends without an outcome.
    waiting: u64,
    /// Since when a send has gone without any acknowledgement.
    silent_since: Option<Time>,
    /// The time of the last acknowledgement.
    acknowledged: Time,
    end: i64,
    /// The records that were sent with `acks=0`, and that the high watermark has not passed yet.
    without_offset: i64,
    /// The furthest position of each reader. Empty unless an objective limits the delivery latency.
    positions: SortedMap<Reader, i64>,
    /// By the number of the reader.
    readers: SortedMap<usize, Reading>,
    sent: SendTimes,
    /// The records that were due before readers waited for them, such as those behind an earlier transaction.
    due: SendTimes,
    /// Empty unless an objective limits the delivery latency.
    polled: Packed<FirstPoll, 4>,
}

/// A send without an outcome.
#[derive(Clone, Copy, Debug)]
struct OpenSend {
    /// When its record entered a batch.
    sent: Time,
    partition: TopicIdPartition,
}

/// A wait of an application for a record to be written.
#[derive(Clone, Copy, Debug)]
struct Write {
    partition: TopicIdPartition,
    since: Time,
    took: Span,
    is_acknowledged: bool,
}

impl Write {
    fn is_available(self, within: Span) -> bool {
        self.is_acknowledged && self.took <= within
    }
}

/// Measures a run from what its clients report.
#[derive(Debug)]
pub struct Objectives {
    objectives: Vec<Objective>,
    /// A send that takes longer counts as unavailable.
    available_within: Span,
    applications: Applications,
    /// Whether an objective limits the delivery latency.
    needs_polls: bool,
    /// By client, and by the number of the record within it.
    sends: IndexedMap<NodeId, SortedMap<u64, OpenSend>>,
    partitions: PartitionMap<Partition>,
    members: IndexedMap<NodeId, Str>,
    /// The groups whose first join is still no part of delivery latency.
    forming: Vec<Str>,
    /// When each of the others got its first assignment, or met the first fault.
    formed: SortedMap<Str, Time>,
    /// The groups that met a fault first. Their stalls count from it.
    interrupted: Vec<Str>,
    /// By group and partition: the last owner, and since when it has not been one.
    owners: SortedMap<Owned, (NodeId, Option<Time>)>,
    latency: Samples,
    /// A sample is 1 for an available send, and 0 for any other. The worst case has the nanoseconds of the slowest of those.
    available: Samples,
    outage: Samples,
    rebalance: Samples,
    stall: Samples,
    long: LongWaits,
    log: WaitLog,
    slow: Vec<SlowSend>,
    lags: Lags,
}

type Owned = (Str, (Str, i32));

impl Objectives {
    /// Starts to measure. A send counts as available if it is acknowledged within `available_within`.
    pub fn new(objectives: Vec<Objective>, available_within: Span) -> Objectives {
        let limits = |measure| objectives.iter().any(|objective| objective.measure == measure);
        let needs_polls = objectives.iter().any(|objective| matches!(objective.measure, Measure::Delivery(_)));
        Objectives {
            needs_polls,
            available_within,
            stall: Samples::new(limits(Measure::Stall)),
            available: Samples::new(limits(Measure::Availability)),
            outage: Samples::new(limits(Measure::Outage)),
            lags: Lags::new(limits(Measure::Lag)),
            rebalance: Samples::new(limits(Measure::Rebalance)),
            objectives,
            // Every run reports percentiles of its latency.
            latency: Samples::new(true),
            applications: Applications::default(),
            sends: IndexedMap::new(),
            partitions: PartitionMap::default(),
            members: IndexedMap::new(),
            forming: Vec::new(),
            formed: SortedMap::new(),
            interrupted: Vec::new(),
            owners: SortedMap::new(),
            long: LongWaits::default(),
            log: WaitLog::default(),
            slow: Vec::new(),
        }
    }

    /// Measures deliveries to this group from its first assignment on, unless a fault comes first. A running group would not
    /// wait for `group.initial.rebalance.delay.ms`.
    pub fn await_group(&mut self, group: Str) {
        self.forming.push(group);
    }

    /// A fault begins, which may be what a group waits for from now on.
    pub fn on_fault(&mut self, at: Time) {
        self.applications.first_fault.get_or_insert(at);
        self.interrupted.extend(self.forming.iter().cloned());
        self.formed.extend(self.forming.drain(..).map(|group| (group, at)));
    }

    /// [Prefetches](prefetch) what is known of a partition.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition) {
        let Some(partition) = self.partitions.get(id) else { return };
        prefetch(partition);
        if let Some(reading) = partition.readers.values().next() {
            prefetch(reading);
        }
    }

    /// Takes an observation of a broker or of a workload's client.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let client = match obs {
            Obs::HighWatermark { partition, value, leader: true } => return self.grown(at, *partition, *value),
            Obs::Client(client) => client,
            _ => return,
        };
        match client {
            ClientObs::Send { id, partition, .. } => {
                self.sends.entry(node).or_default().insert(*id, OpenSend { sent: at, partition: *partition });
                let awaited = self.awaited_since((node, *id), at).min(self.unplaced_since(node).unwrap_or(at));
                let partition = self.partitions.get_or_default(*partition);
                partition.waiting += 1;
                // A send that is read off a request is reported late.
                partition.silent_since.get_or_insert(at.max(partition.acknowledged));
                partition.readers.values_mut().for_each(|reading| _ = reading.next_send.get_or_insert(awaited));
            }
            ClientObs::Acknowledged { id, partition, offset } => {
                self.complete(at, (node, *id), Some(*offset));
                let own = self.partitions.get_or_default(*partition);
                match *offset {
                    ..0 => own.without_offset += 1,
                    offset => own.raise_lag(at, offset, &mut self.lags),
                }
                self.grown(at, *partition, offset + 1);
            }
            ClientObs::Failed { id, .. } => self.fail(at, (node, *id)),
            ClientObs::Assigned { partition, offset } | ClientObs::Reset { partition, offset, .. } => {
                self.begin_reading(at, node, *partition, *offset, matches!(client, ClientObs::Reset { .. }));
                self.advance(node, *partition, *offset);
            }
            ClientObs::Polled { partition, offset, .. } => {
                if let Some(number) = self.lags.known_number(&self.reader(node)) {
                    self.end_stall(at, number, *partition, *offset);
                }
                if self.advance(node, *partition, offset + 1) {
                    let formed = self.members.get(&node).and_then(|group| self.formed.get(group));
                    let measured_from = formed.copied().unwrap_or(Time(0));
                    let reader = self.lags.number(self.reader(node));
                    let poll = FirstPoll { offset: *offset, at, measured_from, reader };
                    self.partitions.get_or_default(*partition).polled.push(poll);
                }
            }
            ClientObs::PartitionsAssigned { group, partitions, .. } => {
                self.members.insert(node, group.clone());
                self.formed.extend(self.forming.extract_if(.., |one| one == group).map(|group| (group, at)));
                for partition in partitions {
                    let since = self
                        .owners
                        .insert((group.clone(), partition.clone()), (node, None))
                        .and_then(|(_, since)| since)
                        .unwrap_or(at);
                    self.rebalance.add(since, at.since(since).0, Source::of_group(group));
                }
            }
            ClientObs::PartitionsRevoked { group, partitions, .. }
            | ClientObs::PartitionsLost { group, partitions, .. } => {
                for partition in partitions {
                    let owner =
                        self.owners.get_mut(&(group.clone(), partition.clone())).filter(|(owner, _)| *owner == node);
                    owner.into_iter().for_each(|(_, since)| _ = since.get_or_insert(at));
                }
            }
            _ => {}
        }
    }

    /// A client has stopped: it owns nothing, and its sends have failed.
    pub fn on_stop(&mut self, at: Time, node: NodeId) {
        self.owners.values_mut().filter(|(owner, _)| *owner == node).for_each(|(_, since)| _ = since.get_or_insert(at));
        for (id, OpenSend { sent, .. }) in self.sends.get(&node).cloned().unwrap_or_default() {
            self.log.abandoned.insert((node, id, sent), at);
            self.complete(at, (node, id), None);
        }
        self.end_application(at, node);
        for partition in self.partitions.values_mut() {
            partition.silent_since.take_if(|_| partition.waiting == 0);
            partition.positions.remove(&Reader::Alone(node));
        }
    }

    /// Measures a send that has got its outcome: an offset, or none if it has failed.
    #[inline]
    fn complete(&mut self, at: Time, send: (NodeId, u64), offset: Option<i64>) {
        if let Some(write) = self.end_send(at, send, offset) {
            self.add_availability(write);
        }
    }

    /// Measures everything about an ended send but its availability. `None` if the send was not open.
    fn end_send(&mut self, at: Time, send: (NodeId, u64), offset: Option<i64>) -> Option<Write> {
        let OpenSend { sent, partition: id } = self.sends.get_mut(&send.0)?.remove(&send.1)?;
        let awaited = self.awaited_since(send, sent);
        let since = self.waited_since(at, send, (sent, id));
        if since < sent {
            self.log.due.insert((send.0, send.1, sent), since);
        }
        let write = Write { partition: id, since, took: at.since(since), is_acknowledged: offset.is_some() };
        self.add_latency(write);
        if self.is_slow(at.since(since)) {
            self.slow.push(SlowSend { node: send.0, id: send.1, partition: id, since, sent, until: at, offset });
        }
        let partition = self.partitions.get_or_default(id);
        partition.waiting -= 1;
        // A record that the client refuses has no partition.
        if let Some(since) = partition.silent_since.filter(|since| *since < at && id.partition >= 0) {
            self.outage.add(since, at.since(since).0, Source::of_partition(id));
            self.long.add(WaitKind::Write, id, since, at);
            self.log.add_outage(id, since, at);
        }
        if let Some(offset) = offset {
            if !partition.sent.is_empty() {
                self.long.add(WaitKind::BetweenWrites, id, partition.acknowledged, at);
            }
            partition.silent_since = (partition.waiting > 0).then_some(at);
            partition.acknowledged = at;
            partition.sent.insert(offset, awaited);
            if since < awaited {
                partition.due.insert(offset, since);
            }
        }
        Some(write)
    }

    #[inline]
    fn add_latency(&mut self, write: Write) {
        // A quick refusal must not improve a percentile.
        if write.is_acknowledged || write.took > PROMPT {
            self.latency.add(write.since, write.took.0, Source::of_partition(write.partition));
        }
    }

    #[inline]
    fn add_availability(&mut self, write: Write) {
        let source = Source::of_partition(write.partition);
        let is_available = write.is_available(self.available_within);
        let stream = self.available.stream(&source);
        stream.keep(Sample { at: write.since, value: is_available.into() });
        if !is_available {
            stream.offer_as_worst(Sample { at: write.since, value: write.took.0 }, source);
        }
    }

    /// Ends every send and every wait of an application, as if they had failed at the end of the run.
    fn complete_all(&mut self, end: Time) {
        let open = self.sends.iter().flat_map(|(node, sends)| sends.keys().map(|id| (*node, *id)));
        for send in Vec::from_iter(open) {
            // A send that could still be acknowledged in time is neither available nor unavailable.
            if let Some(write) = self.end_send(end, send, None).filter(|write| write.took > self.available_within) {
                self.add_availability(write);
            }
        }
        self.end_applications(end);
    }

    fn grown(&mut self, at: Time, id: TopicIdPartition, end: i64) {
        let partition = self.partitions.get_or_default(id);
        if end <= partition.end {
            return;
        }
        let numbered = partition.without_offset.min(end - partition.end);
        partition.without_offset -= numbered;
        for offset in end - numbered..end {
            partition.raise_lag(at, offset, &mut self.lags);
        }
        partition.end = end;
    }

    /// Returns whether the reader has not been this far before. Only an objective for the delivery latency needs that.
    #[inline]
    fn advance(&mut self, node: NodeId, id: TopicIdPartition, to: i64) -> bool {
        if !self.needs_polls {
            return false;
        }
        let reader = self.reader(node);
        let positions = &mut self.partitions.get_or_default(id).positions;
        let is_further = positions.get(&reader).copied() < Some(to);
        if is_further {
            positions.insert(reader, to);
        }
        is_further
    }

    /// The results. Whatever still waits counts with the time until `end`.
    pub fn finish(mut self, end: Time, names: &Names) -> Vec<Measured> {
        self.complete_all(end);
        for ((group, _), (_, since)) in &self.owners {
            if let Some(since) = *since {
                self.rebalance.add(since, end.since(since).0, Source::of_group(group));
            }
        }
        let delivery = self.deliveries();
        let measured = |objective: &Objective| {
            let samples = match objective.measure {
                Measure::Latency(_) => &self.latency,
                Measure::Delivery(_) => &delivery,
                Measure::Availability => &self.available,
                Measure::Stall => &self.stall,
                Measure::Outage => &self.outage,
                Measure::Lag => self.lags.samples(),
                Measure::Rebalance => &self.rebalance,
            };
            let waits = if objective.measure.is_of_readers() { &self.stall } else { &self.outage };
            let longest_wait = waits::longest(waits, &objective.focus, names);
            objective.measured(&samples.select(&objective.focus, names), longest_wait, names)
        };
        self.objectives.iter().map(measured).collect()
    }

    /// The time from the send of each record to its first poll by each reader.
    fn deliveries(&self) -> Samples {
        let mut deliveries = Samples::new(true);
        for (id, partition) in self.partitions.iter() {
            for poll in partition.polled.iter() {
                let Some(due) = partition.due.get(poll.offset).or_else(|| partition.sent.get(poll.offset)) else {
                    continue;
                };
                let since = due.max(poll.measured_from);
                let source = Source::of_reading(self.lags.reader(poll.reader).clone(), id);
                deliveries.add(since, poll.at.since(since).0, source);
            }
        }
        deliveries
    }
}
