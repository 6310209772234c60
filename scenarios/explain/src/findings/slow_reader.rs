//! Decides whether a reader has fallen behind because it is slower than its producers.
//!
//! A reader is slow if its backlog grows while nothing keeps it waiting. Either of two things shows that:
//!
//! 1. A member spends nearly all of the time on processing.
//! 2. The backlog grows while no fault is active, and no partition stalls.

use std::ops::Range;

use tribunal_contract::{NodeId, Span, StableSort, Time};
use tribunal_language::Group;
use tribunal_model::{Measure, Property};
use tribunal_protocol::Uuid;

use crate::evidence::Happened;
use crate::evidence::pace::{Curve, ReaderPace};
use crate::finished_run::FinishedRun;
use crate::scope::{AFTERMATH, Scope, SlowReader};
use crate::steps::{length, overlap};

/// A shorter time says nothing about a rate.
const SHORTEST_S: f64 = 1.0;
/// The number of times at which a backlog is looked at.
const SAMPLES: u64 = 200;
/// A backlog begins to grow when it exceeds this share of its peak for the last time.
const ONSET_SHARE: f64 = 0.05;
/// Rates are measured outside the faults if that leaves this share of the time.
const LEAST_CALM_SHARE: f64 = 0.2;
/// A member that processes for this share of the time has none to spare. Polls and commits take the rest.
const BUSY_SHARE: f64 = 0.9;
/// A fault counts if it causes this share of the backlog, or lowers the reader's rate by this share.
const NOTABLE_SHARE: f64 = 0.1;
/// A reader that keeps up is still a batch behind now and then. That is less than the records of this many seconds.
const BATCH_S: f64 = 0.5;
/// A slow reader explains a lag or a wait if its backlog accounts for this share of it.
const EXPLAINING_SHARE: f64 = 0.5;

/// A group or a consumer, with what was written for it.
struct Reader<'r> {
    name: String,
    group: Option<&'r Group>,
    topics: Vec<Uuid>,
    written: Vec<&'r Curve>,
    clients: Vec<(NodeId, &'r ReaderPace)>,
}

/// The records per second that a reader has read, and that were written for it.
#[derive(Clone, Copy)]
struct Rates {
    read_rate: f64,
    write_rate: f64,
    /// The length of the time over which they were measured.
    seconds: f64,
}

impl Rates {
    /// Whether the difference of the two rates is more than a batch, and a notable part of a backlog of so many records.
    fn explain_backlog(self, backlog: f64) -> bool {
        let unread = (self.write_rate - self.read_rate) * self.seconds;
        let batch = self.write_rate * BATCH_S;
        self.read_rate > 0.0 && unread >= batch && unread >= NOTABLE_SHARE * backlog
    }
}

impl Reader<'_> {
    /// Its rates over some times. `None` if those are too short to say.
    fn rates(&self, times: &[Range<Time>]) -> Option<Rates> {
        let seconds = total(times, length_s);
        let read_rate = total(times, |time| self.read(time)) / seconds;
        let write_rate = total(times, |time| self.written(time)) / seconds;
        (seconds >= SHORTEST_S).then_some(Rates { read_rate, write_rate, seconds })
    }

    fn written(&self, time: &Range<Time>) -> f64 {
        self.written.iter().map(|curve| curve.during(time)).sum()
    }

    fn read(&self, time: &Range<Time>) -> f64 {
        self.clients.iter().map(|(_, pace)| pace.records.during(time)).sum()
    }

    /// The records by which it falls behind during a time.
    fn deficit(&self, time: &Range<Time>) -> f64 {
        self.written(time) - self.read(time)
    }

    /// The time in which its backlog grows to the greatest one between its first poll and `until`.
    fn growth(&self, until: Time) -> Option<Range<Time>> {
        let first_poll = self.clients.iter().filter_map(|(_, pace)| pace.records.beginning()).min()?;
        let interval = Span(until.0.checked_sub(first_poll.0)? / SAMPLES);
        let times = (0..=SAMPLES).map(|index| first_poll + interval.times(index));
        let backlogs = Vec::from_iter(times.map(|at| (at, self.deficit(&(first_poll..at)))));
        let &(peak_at, peak) = backlogs.iter().max_by(|(_, one), (_, other)| one.total_cmp(other))?;
        let until_peak = backlogs.iter().take_while(|(at, _)| *at <= peak_at);
        let least = until_peak.clone().map(|(_, backlog)| *backlog).fold(peak, f64::min);
        let (onset, _) = until_peak.filter(|(_, backlog)| *backlog <= least + ONSET_SHARE * (peak - least)).last()?;
        Some(*onset..peak_at)
    }

    /// The members that spend nearly all of these times on processing.
    fn busy_members(&self, times: &[Range<Time>]) -> Vec<NodeId> {
        let Some(group) = self.group else { return Vec::new() };
        let is_busy = |pace: &ReaderPace| {
            let measured_s = total(times, |time| pace.busy.during(time)) / 1e9;
            // A member that takes longer is paused, or waits for a commit.
            let most_s = total(times, |time| pace.records.during(time)) * group.processing.max.as_secs_f64();
            measured_s.min(most_s) >= BUSY_SHARE * total(times, length_s)
        };
        self.clients.iter().filter(|(_, pace)| is_busy(pace)).map(|(node, _)| *node).collect()
    }
}

impl<'r> FinishedRun<'r> {
    /// The slow reader that explains most of a lag, of a late delivery or of a group that does not catch up.
    pub(super) fn slow_reader(&self, scope: &Scope<'r>) -> Option<SlowReader<'r>> {
        let violation = scope.violation;
        if violation.property == Property::GroupStuck {
            return self.slow_stuck_group(scope.group?, violation.at);
        }
        let missed = self.missed(violation)?;
        match missed.objective.measure {
            Measure::Lag => self.slow_reader_behind_lag(scope, missed.value),
            Measure::Delivery(_) | Measure::Stall => {
                self.slow_reader_behind_wait(violation.partition?.topic, missed.onset..violation.at)
            }
            Measure::Availability | Measure::Latency(_) | Measure::Outage | Measure::Rebalance => None,
        }
    }

    /// A group that has not caught up by `until`, if that is because its members are busy.
    fn slow_stuck_group(&self, group: &'r Group, until: Time) -> Option<SlowReader<'r>> {
        // Such a member loses its partitions again and again, which has steps of its own.
        let has_member_that_polls_too_late = self.first_overrun(Some(group)).is_some();
        if has_member_that_polls_too_late {
            return None;
        }
        self.if_slow(self.group_reader(group), until).filter(|slow| !slow.busy_members.is_empty())
    }

    /// The slow reader whose backlog is most of a lag of so many records.
    fn slow_reader_behind_lag(&self, scope: &Scope<'r>, lag: u64) -> Option<SlowReader<'r>> {
        // The violation has its group as its subject. For a consumer without a group it has none.
        let is_of_group = !scope.violation.subjects.is_empty();
        let readers = if is_of_group { vec![self.group_reader(scope.group?)] } else { self.readers_without_group() };
        self.slowest(readers, scope.violation.at).filter(|slow| slow.backlog >= EXPLAINING_SHARE * lag as f64)
    }

    /// The slow reader of a topic that needs most of a record's `wait` to work through its backlog.
    fn slow_reader_behind_wait(&self, topic: Uuid, wait: Range<Time>) -> Option<SlowReader<'r>> {
        let mut readers = self.readers_without_group();
        readers.extend(self.groups().map(|group| self.group_reader(group)));
        readers.retain(|reader| reader.topics.contains(&topic));
        let slow = self.slowest(readers, wait.end)?;
        let catching_up_s = slow.backlog / slow.read_rate;
        (catching_up_s >= EXPLAINING_SHARE * length_s(&wait)).then_some(slow)
    }

    /// Among the readers that are slow until a time, the one with the greatest backlog.
    fn slowest(&self, readers: Vec<Reader<'r>>, until: Time) -> Option<SlowReader<'r>> {
        let slow = readers.into_iter().filter_map(|reader| self.if_slow(reader, until));
        slow.max_by(|one, other| one.backlog.total_cmp(&other.backlog))
    }

    fn group_reader(&self, group: &'r Group) -> Reader<'r> {
        let topics = group.topics.iter().filter_map(|topic| self.names.id_of(topic)).collect();
        let members = self.members.iter().filter(|(name, _)| *name == group.group).flat_map(|(_, nodes)| nodes);
        self.reader(format!("group {}", group.group), Some(group), topics, members.copied().collect())
    }

    /// The consumers without a group that read a whole topic. Writes are not counted for single partitions.
    fn readers_without_group(&self) -> Vec<Reader<'r>> {
        let mut readers = Vec::new();
        for (node, pace) in self.events.work.pace.readers.iter() {
            let Some(first) = pace.partitions.iter().next() else { continue };
            if self.topic(*first).is_some_and(|topic| pace.partitions.len() >= topic.partitions as usize) {
                readers.push(self.reader(self.names.of_node(*node), None, vec![first.topic], vec![*node]));
            }
        }
        readers
    }

    fn reader(&self, name: String, group: Option<&'r Group>, topics: Vec<Uuid>, nodes: Vec<NodeId>) -> Reader<'r> {
        let pace = &self.events.work.pace;
        let written = topics.iter().filter_map(|topic| pace.written.get(topic)).collect();
        let clients = nodes.into_iter().filter_map(|node| Some((node, pace.readers.get(&node)?))).collect();
        Reader { name, group, topics, written, clients }
    }

    /// The figures of a reader, if it is slow until a time: it falls behind its producers, and either its members are busy or
    /// nothing else holds it up.
    fn if_slow(&self, reader: Reader<'r>, until: Time) -> Option<SlowReader<'r>> {
        let time_of_growth = reader.growth(until)?;
        let calm_times = self.without_faults(&time_of_growth, reader.group);
        let has_calm_times = total(&calm_times, length_s) >= LEAST_CALM_SHARE * length_s(&time_of_growth);
        let measured_times = if has_calm_times { calm_times } else { vec![time_of_growth.clone()] };
        let rates = reader.rates(&measured_times)?;
        let backlog = reader.deficit(&time_of_growth);
        if !rates.explain_backlog(backlog) {
            return None;
        }
        let busy_members = reader.busy_members(&measured_times);
        // Aborted records are written and never read, so with transactions the rates differ for any reader.
        let has_other_reason = !has_calm_times || self.has_transactions || self.stalls_during(&reader, &time_of_growth);
        if busy_members.is_empty() && has_other_reason {
            return None;
        }
        let Rates { read_rate, write_rate, .. } = rates;
        let slowing = self.faults.iter().filter(|fault| self.slows_down(fault, &reader, &time_of_growth, read_rate));
        let slowing_faults = slowing.map(|fault| fault.fault).collect();
        let Reader { name, group, .. } = reader;
        Some(SlowReader {
            name,
            group,
            growth: time_of_growth,
            backlog,
            read_rate,
            write_rate,
            busy_members,
            slowing_faults,
        })
    }

    /// The parts of a time in which no fault has an effect.
    fn without_faults(&self, time: &Range<Time>, group: Option<&Group>) -> Vec<Range<Time>> {
        let happened = self.faults.iter().filter(|fault| !fault.is_left_out());
        let mut effects = Vec::from_iter(happened.map(|fault| self.time_of_effect(fault, group)));
        effects.stable_sort_by_key(|effect| effect.start);
        let mut calm = Vec::new();
        let mut since = time.start;
        for effect in effects {
            calm.push(since..effect.start.min(time.end));
            since = since.max(effect.end);
        }
        calm.push(since..time.end);
        calm.retain(|part| !part.is_empty());
        calm
    }

    /// Whether the run's longest stall is in a reader's topic, and takes most of the time in which its backlog grows. Such a stall
    /// may outlast its fault by minutes.
    fn stalls_during(&self, reader: &Reader<'_>, growth: &Range<Time>) -> bool {
        let Some(stall) = self.longest_stall().filter(|stall| reader.topics.contains(&stall.partition.topic)) else {
            return false;
        };
        let stalled_s = length_s(&overlap(&(stall.since..stall.since + stall.length), growth));
        2.0 * stalled_s >= length_s(growth)
    }

    /// Whether a fault has held a slow reader up for a while, or has brought its rate down to `read_rate`.
    fn slows_down(&self, fault: &Happened, reader: &Reader<'_>, growth: &Range<Time>, read_rate: f64) -> bool {
        let effect = overlap(&self.time_of_effect(fault, reader.group), growth);
        let shortfall = read_rate * length_s(&effect) - reader.read(&effect);
        // If the reader has kept half its rate until another fault began, the shortfall is due to that one.
        let is_next =
            |other: &&Happened| effect.contains(&other.began) && length_s(&(effect.start..other.began)) >= SHORTEST_S;
        let until_next = self.faults.iter().find(is_next).map(|next| effect.start..next.began);
        let is_due_to_next = until_next.is_some_and(|time| 2.0 * reader.read(&time) >= read_rate * length_s(&time));
        if shortfall > NOTABLE_SHARE * reader.deficit(growth) && !is_due_to_next {
            return true;
        }
        let is_at_onset = fault.began <= growth.start + AFTERMATH;
        let hits_reader = reader.clients.iter().any(|(node, _)| fault.nodes.contains(node));
        let before = Time(fault.began.0.saturating_sub(AFTERMATH.0))..fault.began;
        let was_faster = reader.read(&before) > (1.0 + NOTABLE_SHARE) * read_rate * length_s(&before);
        is_at_onset && (hits_reader || was_faster)
    }
}

/// The sum of an amount over some times.
fn total(times: &[Range<Time>], amount: impl Fn(&Range<Time>) -> f64) -> f64 {
    times.iter().map(amount).sum()
}

fn length_s(time: &Range<Time>) -> f64 {
    length(time).as_secs_f64()
}
