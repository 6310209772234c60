//! Service objectives: limits on what the clients of a workload experience.

mod applications;
mod log;
mod waits;

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_protocol::Str;

use self::applications::Applications;
pub use self::applications::{AppCall, AppEvent, BlockedCall};
pub use self::log::{OtherWait, WaitLog};
use self::waits::{LongWaits, Reading};
pub use self::waits::{SlowSend, Wait, WaitKind, Waits};
use crate::{Entity, Names, Property, Subject, Violation};

/// A send that takes longer counts as unavailable. Producers retry for minutes, so nearly every send succeeds in the end.
const PROMPT: Span = Span::from_millis(500);
const MILLION: u64 = 1_000_000;
/// The most points of a measure over time.
const POINTS: u64 = 160;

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
    /// The records that a reader is behind.
    Lag,
    /// The nanoseconds in which a group's partition is between two owners.
    Rebalance,
}

/// A limit on a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Objective {
    /// The measure.
    pub measure: Measure,
    /// The least availability, or the most of any other measure.
    pub allowed: u64,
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
            Measure::Lag => Property::LagObjective,
            Measure::Rebalance => Property::RebalanceObjective,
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
            Measure::Lag => "consumer lag".to_owned(),
            Measure::Rebalance => "rebalance time".to_owned(),
        }
    }

    /// A value in the unit in which it is shown. Times round up, so that a miss never looks like its limit.
    pub fn shown(self, value: u64) -> (f64, &'static str) {
        match self {
            Measure::Latency(_) | Measure::Delivery(_) => (value.div_ceil(1_000) as f64 / 1e3, "ms"),
            Measure::Availability => (value as f64 / 1e4, "%"),
            Measure::Outage | Measure::Rebalance => (value.div_ceil(MILLION) as f64 / 1e3, "s"),
            Measure::Lag => (value as f64, "records"),
        }
    }

    fn of(self, samples: &[(Time, u64)]) -> u64 {
        let mut values: Vec<u64> = samples.iter().map(|(_, value)| *value).collect();
        match self {
            _ if values.is_empty() => 0,
            Measure::Latency(rank) | Measure::Delivery(rank) => {
                *values.select_nth_unstable((samples.len() * usize::from(rank)).div_ceil(1_000).max(1) - 1).1
            }
            Measure::Availability => values.iter().sum::<u64>() * MILLION / values.len() as u64,
            Measure::Outage | Measure::Lag | Measure::Rebalance => values.into_iter().max().unwrap_or(0),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reader {
    Group(Str),
    Alone(NodeId),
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
    /// The furthest position of each reader.
    positions: SortedMap<Reader, i64>,
    readers: SortedMap<Reader, Reading>,
    sent: SortedMap<i64, Time>,
    /// The records that were due before readers waited for them, such as those behind an earlier transaction.
    due: SortedMap<i64, Time>,
    /// The first poll of each offset by each reader, and the time from which that reader is measured.
    polled: Vec<(i64, Time, Time)>,
}

#[derive(Clone, Debug, Default)]
struct Samples {
    all: Vec<(Time, u64)>,
    /// The greatest value, with its partition and its reader.
    worst: (u64, Option<TopicIdPartition>, Option<Reader>),
}

impl Samples {
    fn add(&mut self, at: Time, value: u64, partition: Option<TopicIdPartition>, reader: Option<&Reader>) {
        self.all.push((at, value));
        if value > self.worst.0 {
            self.worst = (value, partition, reader.cloned());
        }
    }
}

/// Measures a run from what its clients report.
#[derive(Debug, Default)]
pub struct Objectives {
    objectives: Vec<Objective>,
    applications: Applications,
    sends: SortedMap<(NodeId, u64), (Time, TopicIdPartition)>,
    partitions: SortedMap<TopicIdPartition, Partition>,
    members: SortedMap<NodeId, Str>,
    /// The groups whose first join is still no part of delivery latency.
    forming: Vec<Str>,
    /// When each of the others got its first assignment, or met the first fault.
    formed: SortedMap<Str, Time>,
    /// The groups that met a fault first. Their stalls count from it.
    interrupted: Vec<Str>,
    behind: SortedMap<Reader, u64>,
    /// By group and partition: the last owner, and since when it has not been one.
    owners: SortedMap<Owned, (NodeId, Option<Time>)>,
    latency: Samples,
    prompt: Samples,
    outage: Samples,
    lag: Samples,
    rebalance: Samples,
    stall: Option<Wait>,
    long: LongWaits,
    log: WaitLog,
    slow: Vec<SlowSend>,
    /// Like `behind`, with only the workload's records that were acknowledged since a reader began.
    new_lag: Vec<u64>,
    /// The place of each reader in `new_lag`.
    numbers: SortedMap<Reader, usize>,
    peak_lag: Option<u64>,
}

type Owned = (Str, (Str, i32));

impl Objectives {
    /// Starts to measure.
    pub fn new(objectives: Vec<Objective>) -> Objectives {
        Objectives { objectives, ..Objectives::default() }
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

    /// Takes an observation of a broker or of a workload's client.
    pub fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let client = match obs {
            Obs::HighWatermark { partition, value, leader: true } => return self.grown(at, *partition, *value),
            Obs::Client(client) => client,
            _ => return,
        };
        match client {
            ClientObs::Send { id, partition, .. } => {
                self.sends.insert((node, *id), (at, *partition));
                let awaited = self.awaited_since((node, *id), at).min(self.unplaced_since(node).unwrap_or(at));
                let partition = self.partitions.entry(*partition).or_default();
                partition.waiting += 1;
                // A send that is read off a request is reported late.
                partition.silent_since.get_or_insert(at.max(partition.acknowledged));
                partition.readers.values_mut().for_each(|reading| _ = reading.next_send.get_or_insert(awaited));
            }
            ClientObs::Acknowledged { id, partition, offset } => {
                self.complete(at, (node, *id), Some(*offset));
                let own = self.partitions.entry(*partition).or_default();
                match *offset {
                    ..0 => own.without_offset += 1,
                    offset => self.peak_lag = self.peak_lag.max(own.raise_lag(offset, &mut self.new_lag)),
                }
                self.grown(at, *partition, offset + 1);
            }
            ClientObs::Failed { id, .. } => self.fail(at, (node, *id)),
            ClientObs::Assigned { partition, offset } | ClientObs::Reset { partition, offset, .. } => {
                self.begin_reading(at, node, *partition, *offset, matches!(client, ClientObs::Reset { .. }));
                self.advance(node, *partition, *offset);
            }
            ClientObs::Polled { partition, offset, .. } => {
                self.end_stall(at, self.reader(node), *partition, *offset);
                if self.advance(node, *partition, offset + 1) {
                    let from =
                        self.members.get(&node).and_then(|group| self.formed.get(group)).map_or(Time(0), |at| *at);
                    self.partitions.entry(*partition).or_default().polled.push((*offset, at, from));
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
                    self.rebalance.add(since, at.since(since).0, None, Some(&Reader::Group(group.clone())));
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
        while let Some((&send, &(sent, _))) = self.sends.range((node, 0)..=(node, u64::MAX)).next() {
            self.log.abandoned.insert((node, send.1, sent), at);
            self.complete(at, send, None);
        }
        self.end_application(at, node);
        for partition in self.partitions.values_mut() {
            partition.silent_since.take_if(|_| partition.waiting == 0);
            partition.positions.remove(&Reader::Alone(node));
        }
    }

    fn complete(&mut self, at: Time, send: (NodeId, u64), offset: Option<i64>) {
        let Some((sent, id)) = self.sends.remove(&send) else { return };
        let awaited = self.awaited_since(send, sent);
        let since = self.waited_since(at, send, (sent, id));
        if since < sent {
            self.log.due.insert((send.0, send.1, sent), since);
        }
        self.add_write(id, since, at, offset.is_some());
        if self.is_slow(at.since(since)) {
            self.slow.push(SlowSend { node: send.0, id: send.1, partition: id, since, sent, until: at, offset });
        }
        let partition = self.partitions.entry(id).or_default();
        partition.waiting -= 1;
        // A record that the client refuses has no partition.
        if let Some(since) = partition.silent_since.filter(|since| *since < at && id.partition >= 0) {
            self.outage.add(since, at.since(since).0, Some(id), None);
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
    }

    #[inline]
    fn add_write(&mut self, id: TopicIdPartition, since: Time, until: Time, is_acknowledged: bool) {
        let took = until.since(since);
        // A quick refusal must not improve a percentile.
        if is_acknowledged || took > PROMPT {
            self.latency.add(since, took.0, Some(id), None);
        }
        let is_prompt = is_acknowledged && took <= PROMPT;
        self.prompt.all.push((since, is_prompt.into()));
        if !is_prompt && took.0 >= self.prompt.worst.0 {
            self.prompt.worst = (took.0, Some(id), None);
        }
    }

    fn complete_all(&mut self, end: Time) {
        while let Some(&send) = self.sends.keys().next() {
            self.complete(end, send, None);
            // A send that could still be acknowledged promptly is neither available nor unavailable.
            self.prompt.all.pop_if(|(since, _)| end.since(*since) <= PROMPT);
        }
        self.end_applications(end);
    }

    fn grown(&mut self, at: Time, id: TopicIdPartition, end: i64) {
        let partition = self.partitions.entry(id).or_default();
        if end <= partition.end {
            return;
        }
        let numbered = partition.without_offset.min(end - partition.end);
        partition.without_offset -= numbered;
        for offset in end - numbered..end {
            self.peak_lag = self.peak_lag.max(partition.raise_lag(offset, &mut self.new_lag));
        }
        for (reader, position) in &partition.positions {
            let behind = self.behind.entry(reader.clone()).or_default();
            *behind += (end - partition.end.max(*position)).max(0) as u64;
            self.lag.add(at, *behind, None, Some(reader));
        }
        partition.end = end;
    }

    /// Returns whether the reader has not been this far before. Only objectives need that.
    #[inline]
    fn advance(&mut self, node: NodeId, id: TopicIdPartition, to: i64) -> bool {
        if self.objectives.is_empty() {
            return false;
        }
        let reader = self.reader(node);
        let partition = self.partitions.entry(id).or_default();
        let before = partition.positions.get(&reader).copied();
        if before >= Some(to) {
            return false;
        }
        let left = |position: i64| (partition.end - position).max(0) as u64;
        let behind = self.behind.entry(reader.clone()).or_default();
        *behind = *behind + left(to) - before.map_or(0, left);
        partition.positions.insert(reader, to);
        true
    }

    /// The results. Whatever still waits counts with the time until `end`.
    pub fn finish(mut self, end: Time, names: &Names) -> Vec<Measured> {
        self.complete_all(end);
        for ((group, _), (_, since)) in &self.owners {
            since.iter().for_each(|since| {
                self.rebalance.add(*since, end.since(*since).0, None, Some(&Reader::Group(group.clone())))
            });
        }
        let mut delivery = Samples::default();
        for (id, partition) in &self.partitions {
            let due = |offset: &i64| partition.due.get(offset).or(partition.sent.get(offset)).copied();
            for (sent, polled) in
                partition.polled.iter().filter_map(|(offset, at, from)| Some((due(offset)?.max(*from), at)))
            {
                delivery.add(sent, polled.since(sent).0, Some(*id), None);
            }
        }
        let measured = |objective: &Objective| {
            let samples = match objective.measure {
                Measure::Latency(_) => &mut self.latency,
                Measure::Delivery(_) => &mut delivery,
                Measure::Availability => &mut self.prompt,
                Measure::Outage => &mut self.outage,
                Measure::Lag => &mut self.lag,
                Measure::Rebalance => &mut self.rebalance,
            };
            objective.measured(samples, names)
        };
        self.objectives.iter().map(measured).collect()
    }
}

impl Objective {
    fn measured(self, Samples { all, worst: (_, partition, reader) }: &mut Samples, names: &Names) -> Measured {
        all.sort_unstable();
        let Objective { measure, allowed } = self;
        let (value, is_least) = (measure.of(all), measure == Measure::Availability);
        let width = all.first().zip(all.last()).map_or(0, |(first, last)| last.0.since(first.0).0 / POINTS) + 1;
        let series =
            all.chunk_by(|a, b| a.0.0 / width == b.0.0 / width).map(|slice| (slice[0].0, measure.of(slice))).collect();
        let longest_miss =
            || all.chunk_by(|a, b| a.1 == b.1).max_by_key(|same| (same[0].1 == 0, same.len())).map(|same| &same[0]);
        let worst = if is_least { longest_miss() } else { all.iter().max_by_key(|sample| sample.1) };
        let violation =
            worst.filter(|_| if is_least { value < allowed } else { value > allowed }).map(|&(at, worst)| {
                let whose = match (&*reader, *partition) {
                    (Some(Reader::Group(group)), _) => format!(" in group {group}"),
                    (Some(Reader::Alone(node)), _) => format!(" for {}", names.of_node(*node)),
                    (None, Some(id)) if id.partition >= 0 => format!(" on {}", names.of_partition(id)),
                    (None, id) => {
                        id.and_then(|id| names.of_topic(id)).map_or(String::new(), |topic| format!(" on {topic}"))
                    }
                };
                let ((value, unit), (allowed, _), bound) =
                    (measure.shown(value), measure.shown(allowed), if is_least { "at least" } else { "at most" });
                let detail = format!(
                    "{}: measured {value} {unit}, allowed {bound} {allowed} {unit}; worst at {} s{whose}",
                    measure.name(),
                    names.seconds(at)
                );
                // The fault that causes a wait may come after its start.
                let waited = match measure {
                    Measure::Availability => PROMPT,
                    Measure::Lag => Span::ZERO,
                    _ => Span(worst),
                };
                Violation {
                    property: measure.property(),
                    partition: *partition,
                    at: at + waited,
                    node: None,
                    detail,
                    cause: Vec::new(),
                    subjects: if let Some(Reader::Group(group)) = reader {
                        vec![Subject::of(Entity::Group(group.clone()))]
                    } else {
                        Vec::new()
                    },
                }
            });
        let onset = worst.and_then(|worst| match measure {
            Measure::Lag => all.iter().rfind(|sample| sample.0 < worst.0 && sample.1 <= worst.1 / 20).or(all.first()),
            _ => Some(worst),
        });
        let onset = onset.map_or(Time(0), |sample| sample.0);
        Measured { objective: self, cases: all.len() as u64, value, series, onset, violation }
    }
}
