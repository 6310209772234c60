//! Splits the time of a slow send into phases, from the times of its producer's requests.

use std::cmp::Reverse;
use std::ops::Range;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::Action;
use tribunal_model::SlowSend;

use super::attempts::{Attempt, BrokerWaits, own_attempts};
use super::layers::{Layers, Phase, flatten, length, overlap, totals};
use crate::finished_run::FinishedRun;

/// The most requests of a partition that an idempotent producer has under way.
const MOST_IN_FLIGHT: usize = 5;

/// Where a slow send has spent its time.
pub(super) struct Phases {
    pub(super) producer: NodeId,
    pub(super) total: Span,
    /// The longest is first.
    pub(super) all: Vec<(Phase, Span)>,
    /// What has held up the earlier records, if the send has mostly waited behind them.
    pub(super) earlier: Option<Earlier>,
}

/// What has held up the records before a slow send.
pub(super) struct Earlier {
    /// Their longest phase.
    pub(super) phase: Phase,
    /// The mean time of a request, if the send has waited for more of them than can be under way at once.
    pub(super) round_trip: Option<Span>,
}

impl Phases {
    pub(super) fn longest(&self) -> Phase {
        self.all[0].0
    }

    /// The longest phase, or else that of the earlier records behind which the send has waited.
    pub(super) fn bottleneck(&self) -> Phase {
        self.earlier.as_ref().map_or(self.longest(), |earlier| earlier.phase)
    }
}

/// A slow send with the requests of its producer.
struct Traffic<'t> {
    send: &'t SlowSend,
    /// All requests that can have held it up.
    attempts: &'t [Attempt<'t>],
    /// Those that have carried its record.
    own: Vec<&'t Attempt<'t>>,
    /// Those to the leader of its partition.
    to_leader: Vec<&'t Attempt<'t>>,
    broker_waits: BrokerWaits,
}

impl FinishedRun<'_> {
    /// The phases of the send that has taken most of a wait, within that wait. `None` if no send has taken half of it.
    pub(super) fn phases(&self, id: TopicIdPartition, wait: Range<Time>) -> Option<Phases> {
        let send = self.dominant_send(id, &wait)?;
        let attempts = self.attempts(send);
        // Brokers in this process have no proxy that would show a library's requests.
        if attempts.is_empty() && self.producer(send.node).is_none_or(|producer| producer.client.is_some()) {
            return None;
        }
        let traffic = self.traffic(send, &attempts);
        let window = overlap(&(send.since..send.until), &wait);
        let pieces = flatten(&self.layers_of_send(&traffic, &window), &window);
        let all = totals(&pieces);

        let (longest, _) = *all.first()?;
        let (_, first_piece) = pieces.iter().find(|(phase, _)| *phase == longest)?;
        let (_, last_piece) = pieces.iter().rfind(|(phase, _)| *phase == longest)?;
        let earlier = self.earlier_records(&traffic, longest, first_piece.start..last_piece.end);
        Some(Phases { producer: send.node, total: length(&window), all, earlier })
    }

    /// The slow send to a partition that has most time in common with a wait, if that is more than half of the wait.
    fn dominant_send(&self, id: TopicIdPartition, wait: &Range<Time>) -> Option<&SlowSend> {
        let time_within = |send: &SlowSend| length(&overlap(&(send.since..send.until), wait));
        let sends = self.measures.waits.as_ref()?.slow.iter().filter(|send| send.partition == id);
        let send =
            sends.min_by_key(|send| (Reverse(time_within(send)), send.since.0.abs_diff(wait.start.0), send.id))?;
        (time_within(send).times(2) > length(wait)).then_some(send)
    }

    fn traffic<'t>(&self, send: &'t SlowSend, attempts: &'t [Attempt<'t>]) -> Traffic<'t> {
        let own = own_attempts(attempts, send);
        let goes_to_leader = |attempt: &&Attempt<'_>| match own.first() {
            Some(first) => attempt.broker == first.broker,
            None => attempt.batch.is_some(),
        };
        let to_leader = attempts.iter().filter(goes_to_leader).collect();
        Traffic { send, attempts, own, to_leader, broker_waits: self.broker_waits(attempts) }
    }

    /// Everything that a send can have waited for within `window`. Where two layers overlap, the earlier one is the better reason.
    fn layers_of_send(&self, traffic: &Traffic<'_>, window: &Range<Time>) -> Layers {
        let Traffic { send, attempts, own, to_leader, broker_waits } = traffic;
        let pauses = self.times_under_fault(send.node, |action| matches!(action, Action::Pause(_)));
        let linger = self.producer(send.node).map_or(Span::ZERO, |producer| producer.linger);
        let other_requests = self.events.produces.prerequisites.of_client(send.node, self.end);

        let mut layers = self.before_queue(send);
        layers.extend(pauses.map(|time| (Phase::Unsent, time)));
        layers.extend(to_leader.iter().map(|attempt| attempt.throttle()));
        layers.extend(own.iter().flat_map(|attempt| self.phases_of_attempt(attempt, broker_waits)));
        layers.extend(self.standstills(send.partition, attempts, send.until));
        layers.extend(own.first().map(|first| (Phase::Retries, first.time.start..send.until)));
        layers.push((Phase::Linger, send.sent..send.sent + linger));
        layers.extend(to_leader.iter().map(|attempt| (Phase::Queue, attempt.time.clone())));
        layers.extend(other_requests.map(|(api, time)| (Phase::Request(api), time)));
        layers.push((Phase::Unsent, window.clone()));
        layers
    }

    /// The phases before a record enters a batch.
    fn before_queue(&self, send: &SlowSend) -> Layers {
        let blocked = self.events.produces.blocked.get(&(send.node, send.id)).map(|blocked| {
            let phase = if blocked.lacked_memory { Phase::Buffer } else { Phase::Metadata };
            (phase, Time(blocked.until.0.saturating_sub(blocked.waited.0))..blocked.until)
        });
        let is_transactional = self.producer(send.node).is_none_or(|producer| producer.transactional_id.is_some());
        let earlier = if is_transactional { Phase::Transaction } else { Phase::Metadata };
        blocked.into_iter().chain([(earlier, send.since..send.sent)]).collect()
    }

    /// The times in which no request for a partition can succeed.
    fn standstills(&self, id: TopicIdPartition, attempts: &[Attempt<'_>], end: Time) -> Layers {
        let leaderless = self.times_without_leader(id).into_iter().map(|time| (Phase::Leader, time));
        leaderless.chain(times_of_retries(attempts, id, end).into_iter().map(|time| (Phase::Retries, time))).collect()
    }

    /// What has held up the records before a send, if its `longest` phase was to wait `behind` them in a queue or for the buffer.
    fn earlier_records(&self, traffic: &Traffic<'_>, longest: Phase, behind: Range<Time>) -> Option<Earlier> {
        let Traffic { send, attempts, .. } = *traffic;
        let (requests, partitions) = match longest {
            Phase::Queue => (traffic.to_leader.clone(), vec![send.partition]),
            // All partitions share the buffer.
            Phase::Buffer => {
                let of_topic = self.partitions.keys().filter(|id| id.topic == send.partition.topic);
                (attempts.iter().collect(), of_topic.copied().collect())
            }
            _ => return None,
        };
        let mut standstills = Layers::from_iter(requests.iter().map(|attempt| attempt.throttle()));
        standstills.extend(partitions.into_iter().flat_map(|id| self.standstills(id, attempts, send.until)));
        let under_way =
            Vec::from_iter(requests.into_iter().filter(|attempt| !overlap(&attempt.time, &behind).is_empty()));
        self.bottleneck_of_requests(traffic, &under_way, &flatten(&standstills, &behind), behind)
    }

    /// The phase in which the requests that were `under_way` have spent most of the time that a send waited `behind` them. `None`
    /// if no phase has a quarter of that time.
    fn bottleneck_of_requests(
        &self,
        traffic: &Traffic<'_>,
        under_way: &[&Attempt<'_>],
        standstills: &Layers,
        behind: Range<Time>,
    ) -> Option<Earlier> {
        let producer = self.producer(traffic.send.node);
        let in_flight = producer.map_or(MOST_IN_FLIGHT, |producer| MOST_IN_FLIGHT.min(producer.max_in_flight as usize));
        // Requests overlap, so each counts with its own time. A standstill counts once for each that it could hold up.
        let phases = under_way.iter().flat_map(|attempt| self.phases_of_attempt(attempt, &traffic.broker_waits));
        let mut times = Layers::from_iter(phases.map(|(phase, time)| (phase, overlap(&time, &behind))));
        for _ in 0..in_flight {
            times.extend_from_slice(standstills);
        }
        let longest_first = totals(&times);
        let (phase, time) = *longest_first.first()?;
        if time.times(4) <= length(&behind) {
            return None;
        }
        Some(Earlier { phase, round_trip: mean_round_trip(under_way, in_flight) })
    }

    /// The times in which a partition has no leader, or one that is down.
    fn times_without_leader(&self, id: TopicIdPartition) -> Vec<Range<Time>> {
        let first_leader = self.state(id, Time(0)).map_or(0, |state| state.leader);
        let mut terms = vec![(Time(0), first_leader)];
        terms.extend(self.events.changes(id).map(|(at, [_, state])| (at, state.leader)));
        let mut times = Vec::new();
        for (index, &(start, leader)) in terms.iter().enumerate() {
            let term = start..terms.get(index + 1).map_or(self.end, |(next, _)| *next);
            if leader < 0 {
                times.push(term);
            } else {
                times.extend(self.times_down(NodeId(leader as u32)).map(|down| overlap(&down, &term)));
            }
        }
        times
    }
}

/// The mean time of the requests that have succeeded, if they are more than two rounds of `in_flight` requests.
fn mean_round_trip(attempts: &[&Attempt<'_>], in_flight: usize) -> Option<Span> {
    let served = Vec::from_iter(attempts.iter().filter(|attempt| attempt.request.is_answered && !attempt.has_failed()));
    if served.len() <= 2 * in_flight {
        return None;
    }
    let total: u64 = served.iter().map(|attempt| length(&attempt.time).0).sum();
    Some(Span(total / served.len() as u64))
}

/// The times from each failed request for a partition until the next one that succeeds, or else until `end`.
fn times_of_retries(attempts: &[Attempt<'_>], id: TopicIdPartition, end: Time) -> Vec<Range<Time>> {
    let mut times = Vec::new();
    let mut next_success = end;
    for attempt in attempts.iter().rev() {
        let Some(batch) = attempt.request.batch(id) else { continue };
        if batch.base_offset.is_some() {
            next_success = attempt.time.start;
        } else {
            times.push(attempt.time.end..next_success);
        }
    }
    times
}
