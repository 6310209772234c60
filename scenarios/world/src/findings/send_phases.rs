//! Splits the time of a slow send into phases, from the times of its producer's requests.

use std::ops::Range;

use tribunal_common::{FlushPolicy, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, StableSort, Time};
use tribunal_language::{Action, Producer};
use tribunal_model::SlowSend;
use tribunal_protocol::ApiKey;
use tribunal_sim::Lifecycle;

use super::Facts;
use super::produce_log::{Batch, Request};
use crate::faults::held_writes::holds_appends;

/// The most requests of a partition that an idempotent producer has under way.
const MOST_IN_FLIGHT: usize = 5;

/// What a send waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// The application has the record, because its transaction has not begun.
    Transaction,
    Metadata,
    Buffer,
    Linger,
    /// Earlier requests of its producer are under way.
    Queue,
    /// The partition has no leader, or its leader is down.
    Leader,
    /// The producer has the record and sends nothing, as while it is paused or connects.
    Unsent,
    /// Another request must succeed before the producer can send the record.
    Request(ApiKey),
    Quota,
    Network,
    /// The broker has the request, and waits neither for its disk nor for others.
    Broker(NodeId),
    Coordinator,
    Disk(NodeId),
    Replication,
    /// The request or its response never arrives.
    NoResponse(NodeId),
    Retries,
}

/// Times, each with a phase. Where they overlap, the earlier entry counts.
type Layers = Vec<(Phase, Range<Time>)>;

pub(super) struct Phases {
    pub(super) producer: NodeId,
    pub(super) total: Span,
    /// The longest is first.
    pub(super) all: Vec<(Phase, Span)>,
    /// What has held up the earlier records, if the send has mostly waited behind them.
    pub(super) earlier: Option<Earlier>,
}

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

/// A request as its client has experienced it.
struct Attempt<'r> {
    broker: NodeId,
    request: &'r Request,
    time: Range<Time>,
    /// Its batch for the partition of the slow send.
    batch: Option<&'r Batch>,
}

impl Attempt<'_> {
    fn has_stored(&self, offset: Option<i64>) -> bool {
        let stored = self.batch.and_then(|batch| Some(batch.base_offset?..batch.base_offset? + batch.records));
        stored.zip(offset).is_some_and(|(stored, offset)| stored.contains(&offset))
    }

    fn has_failed(&self) -> bool {
        self.batch.is_some_and(|batch| batch.base_offset.is_none())
    }

    fn throttle(&self) -> (Phase, Range<Time>) {
        (Phase::Quota, self.time.end..self.time.end + self.request.throttle)
    }

    fn at_broker(&self) -> Option<Range<Time>> {
        Some(self.request.arrived?..self.request.responded.unwrap_or(self.time.end).min(self.time.end))
    }
}

impl<'r> Facts<'r> {
    /// The phases of the send that has taken most of a wait, within that wait. `None` if no send has taken half of it.
    pub(super) fn phases(&self, id: TopicIdPartition, wait: Range<Time>) -> Option<Phases> {
        let of_partition = self.measures.waits.as_ref()?.slow.iter().filter(|send| send.partition == id);
        let send = of_partition.min_by_key(|send| {
            (
                std::cmp::Reverse(length(&overlap(&(send.since..send.until), &wait))),
                send.since.0.abs_diff(wait.start.0),
                send.id,
            )
        })?;
        let window = overlap(&(send.since..send.until), &wait);
        if length(&window).times(2) <= length(&wait) {
            return None;
        }
        let attempts = self.attempts(send);
        // Brokers in this process have no proxy that would show a library's requests.
        if attempts.is_empty() && self.producer(send.node).is_none_or(|producer| producer.client.is_some()) {
            return None;
        }
        let own = own_attempts(&attempts, send);
        let to_leader = |one: &&Attempt<'_>| match own.first() {
            Some(first) => one.broker == first.broker,
            None => one.batch.is_some(),
        };
        let others = Vec::from_iter(attempts.iter().filter(to_leader));
        let throttles = Layers::from_iter(others.iter().map(|one| one.throttle()));
        let (standstills, service) = (self.standstills(id, &attempts, send.until), self.service(&attempts));

        let mut layers = self.before_queue(send);
        layers.extend(
            self.under(send.node, |action| matches!(action, Action::Pause(_))).map(|time| (Phase::Unsent, time)),
        );
        layers.extend(throttles.iter().cloned());
        layers.extend(own.iter().flat_map(|one| self.way(one, &service)));
        layers.extend(standstills.iter().cloned());
        layers.extend(own.first().map(|first| (Phase::Retries, first.time.start..send.until)));
        let linger = self.producer(send.node).map_or(Span::ZERO, |producer| producer.linger);
        layers.push((Phase::Linger, send.sent..send.sent + linger));
        layers.extend(others.iter().map(|one| (Phase::Queue, one.time.clone())));
        let prerequisites = self.events.produces.prerequisites.of_client(send.node, self.end);
        layers.extend(prerequisites.map(|(api, time)| (Phase::Request(api), time)));
        layers.push((Phase::Unsent, window.clone()));
        let pieces = flatten(&layers, &window);
        let all = totals(&pieces);

        let (longest, _) = *all.first()?;
        let mut times = pieces.iter().filter(|(phase, _)| *phase == longest).map(|(_, time)| time);
        let first = times.next()?;
        let behind = first.start..times.next_back().unwrap_or(first).end;
        let earlier = match longest {
            Phase::Queue => self.earlier(send, &others, &[throttles, standstills].concat(), behind, &service),
            // All partitions share the buffer.
            Phase::Buffer => {
                let of_topic = self.partitions.keys().filter(|own| own.topic == id.topic);
                let mut standstills = Layers::from_iter(attempts.iter().map(Attempt::throttle));
                standstills.extend(of_topic.flat_map(|id| self.standstills(*id, &attempts, send.until)));
                self.earlier(send, &Vec::from_iter(&attempts), &standstills, behind, &service)
            }
            _ => None,
        };
        Some(Phases { producer: send.node, total: length(&window), all, earlier })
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
        let leaderless = self.without_leader(id).map(|time| (Phase::Leader, time));
        leaderless.chain(retries(attempts, id, end).map(|time| (Phase::Retries, time))).collect()
    }

    /// What has held up the records before a send, while it waited `behind` them in a queue or for the buffer.
    fn earlier(
        &self,
        send: &SlowSend,
        busy: &[&Attempt<'_>],
        standstills: &Layers,
        behind: Range<Time>,
        service: &SortedMap<NodeId, Layers>,
    ) -> Option<Earlier> {
        let busy = Vec::from_iter(busy.iter().filter(|one| !overlap(&one.time, &behind).is_empty()));
        let ways = busy.iter().flat_map(|one| self.way(one, service));
        let mut ways = Layers::from_iter(ways.map(|(phase, time)| (phase, overlap(&time, &behind))));
        // Requests overlap, so each counts with its own time. A standstill counts once for each that it could hold up.
        let most = self
            .producer(send.node)
            .map_or(MOST_IN_FLIGHT, |producer| producer.max_in_flight as usize)
            .min(MOST_IN_FLIGHT);
        let standstills = flatten(standstills, &behind);
        (0..most).for_each(|_| ways.extend(standstills.iter().cloned()));
        let served = Vec::from_iter(busy.iter().filter(|one| one.request.is_answered && !one.has_failed()));
        let round_trip = (served.len() > 2 * most)
            .then(|| Span(served.iter().map(|one| length(&one.time).0).sum::<u64>() / served.len() as u64));
        let (phase, _) = *totals(&ways).first().filter(|(_, time)| time.times(4) > length(&behind))?;
        Some(Earlier { phase, round_trip })
    }

    /// The requests of a send's producer that can have held it up, in the order in which they began.
    fn attempts(&self, send: &SlowSend) -> Vec<Attempt<'r>> {
        let producer = self.producer(send.node);
        let timeout = producer.map_or(Producer::default().request_timeout, |producer| producer.request_timeout);
        let attempts = self.events.produces.of_client(send.node).filter_map(|(broker, request)| {
            let start = request.sent.or(request.arrived)?;
            let end = request.ended.unwrap_or(self.end);
            let time = start..if request.is_answered { end } else { end.min(start + timeout) };
            Some(Attempt { broker, request, time, batch: request.batch(send.partition) })
        });
        let mut attempts = Vec::from_iter(attempts.filter(|one| one.time.start <= send.until));
        attempts.stable_sort_by_key(|one| one.time.start);
        // A library's requests are seen only near the broker. The way there is taken to be as long as the way back.
        if producer.is_some_and(|producer| producer.client.is_some()) {
            let last = attempts.iter().rfind(|one| one.has_stored(send.offset));
            let unseen = last.map_or(Span::ZERO, |last| send.until.since(last.time.end.min(send.until)));
            for one in &mut attempts {
                one.time = Time(one.time.start.0.saturating_sub(unseen.0))..one.time.end + unseen;
            }
        }
        // A failure before the send may still make its partition back off.
        let last_before = attempts
            .iter()
            .rposition(|one| (one.batch.is_some() || send.partition.partition < 0) && one.time.end < send.since);
        let mut place = 0;
        attempts.retain(|one| {
            place += 1;
            send.since <= one.time.end + one.request.throttle || Some(place - 1) == last_before
        });
        attempts
    }

    /// The phases of one request. `service` is what each broker was waiting for.
    fn way(&self, one: &Attempt<'_>, service: &SortedMap<NodeId, Layers>) -> Layers {
        let broker = one.broker;
        let is_slow = |action: &Action| matches!(action, Action::Pause(_) | Action::SlowCpu(_));
        let mut layers = Layers::from_iter(self.down(broker).map(|time| (Phase::NoResponse(broker), time)));
        layers.extend(self.under(broker, is_slow).map(|time| (Phase::Broker(broker), time)));
        if let Some((time, pieces)) = one.at_broker().zip(service.get(&broker)) {
            let first = pieces.partition_point(|(_, piece)| piece.end <= time.start);
            let during = pieces[first..].iter().take_while(|(_, piece)| piece.start < time.end);
            layers.extend(during.map(|(phase, piece)| (*phase, overlap(piece, &time))));
        }
        layers
            .push((if one.request.is_answered { Phase::Network } else { Phase::NoResponse(broker) }, one.time.clone()));
        flatten(&layers, &one.time)
    }

    /// What each broker has waited for while it served these requests, in the order of time. It serves one at a time, so a request
    /// also waits for whatever those before it wait for.
    fn service(&self, attempts: &[Attempt<'_>]) -> SortedMap<NodeId, Layers> {
        let mut all = SortedMap::<NodeId, Layers>::new();
        for (one, time) in attempts.iter().filter_map(|one| Some((one, one.at_broker()?))) {
            let pieces = all.entry(one.broker).or_default();
            let time = pieces.last().map_or(time.start, |(_, last)| last.end.max(time.start))..time.end;
            pieces.extend(flatten(&self.served(one, &time), &time));
        }
        all
    }

    /// What a broker has waited for while it served one request.
    fn served(&self, one: &Attempt<'_>, time: &Range<Time>) -> Layers {
        let (request, mut layers) = (one.request, Layers::new());
        if request.is_transactional && self.has_truth {
            layers.push((Phase::Coordinator, time.start..request.appended.unwrap_or(time.end)));
        }
        let has_followers =
            |batch: &Batch| self.state(batch.partition, time.start).is_none_or(|state| state.isr.len() > 1);
        let replicates = request.acks == -1 && one.batch.is_none_or(has_followers);
        for batch in request.batches.iter().filter(|batch| self.flushes(batch.partition)) {
            let disk = Phase::Disk(one.broker);
            if self.has_truth {
                let synced = batch.syncs.iter().find(|(_, end)| batch.base_offset.is_none_or(|base| base < *end));
                layers.push((disk, time.start..synced.map_or(time.end, |(at, _)| *at)));
            } else if replicates {
                // Kafka does not show its syncs. It syncs before followers can fetch.
                let is_slow = |action: &Action| action.delays_disk();
                layers.extend(self.under(one.broker, is_slow).map(|time| (disk, time)));
            } else {
                layers.push((disk, time.clone()));
            }
        }
        let held = self.under(one.broker, |action| holds_appends(self.plan, action));
        layers.extend(held.map(|time| (Phase::Disk(one.broker), time)));
        layers.push((if replicates { Phase::Replication } else { Phase::Broker(one.broker) }, time.clone()));
        layers
    }

    /// Whether each write to a partition waits for a sync.
    pub(super) fn flushes(&self, id: TopicIdPartition) -> bool {
        self.topic(id).is_some_and(|topic| topic.flush.unwrap_or(self.plan.cluster.flush) == FlushPolicy::EveryWrite)
    }

    /// The times in which a node has a fault of some kind.
    fn under(&self, node: NodeId, is_meant: impl Fn(&Action) -> bool) -> impl Iterator<Item = Range<Time>> {
        let own = self
            .faults
            .iter()
            .filter(move |fault| fault.nodes.contains(&node) && is_meant(&self.plan.faults[fault.fault].action));
        own.map(|fault| fault.began..fault.ended.unwrap_or(self.end))
    }

    /// The times in which a node's process does not run.
    fn down(&self, node: NodeId) -> impl Iterator<Item = Range<Time>> {
        let changes = Vec::from_iter(self.events.lifecycles.iter().filter(|(_, own, _)| *own == node));
        let ends = Vec::from_iter(changes.iter().skip(1).map(|(at, ..)| *at).chain([self.end]));
        let stops = changes.into_iter().zip(ends).filter(|((.., change), _)| !matches!(change, Lifecycle::Started(_)));
        stops.map(|((at, ..), end)| *at..end)
    }

    /// The times in which a partition has no leader, or one that is down.
    fn without_leader(&self, id: TopicIdPartition) -> impl Iterator<Item = Range<Time>> {
        let mut terms = vec![(Time(0), self.state(id, Time(0)).map_or(0, |state| state.leader))];
        terms.extend(self.events.changes(id).map(|(at, [_, state])| (at, state.leader)));
        let ends = Vec::from_iter(terms.iter().skip(1).map(|(at, _)| *at).chain([self.end]));
        terms.into_iter().zip(ends).flat_map(|((start, leader), end)| match u32::try_from(leader) {
            Ok(leader) => Vec::from_iter(self.down(NodeId(leader)).map(|time| overlap(&time, &(start..end)))),
            Err(_) => Vec::from_iter(std::iter::once(start..end)),
        })
    }
}

/// The requests that have carried a send's record.
fn own_attempts<'a, 'r>(attempts: &'a [Attempt<'r>], send: &SlowSend) -> Vec<&'a Attempt<'r>> {
    let queued = send.sent;
    let crc = |one: &Attempt<'_>| one.batch.map(|batch| batch.crc);
    let later = || attempts.iter().filter(|one| one.batch.is_some() && queued <= one.time.end);
    let known = match send.offset {
        Some(_) => later().rfind(|one| one.has_stored(send.offset)),
        // The batches of earlier records may be under way too, but those that are stored are not its own.
        None => later()
            .find(|one| queued <= one.time.start && later().all(|other| crc(other) != crc(one) || other.has_failed())),
    };
    Vec::from_iter(later().filter(|one| known.is_some_and(|known| crc(known) == crc(one))))
}

/// The times from a failed request for a partition until the next one that succeeds.
fn retries<'a>(attempts: &'a [Attempt<'_>], id: TopicIdPartition, end: Time) -> impl Iterator<Item = Range<Time>> + 'a {
    let mut next_success = end;
    attempts.iter().rev().filter_map(move |one| {
        let has_failed = one.request.batch(id)?.base_offset.is_none();
        if !has_failed {
            next_success = one.time.start;
        }
        has_failed.then_some(one.time.end..next_success)
    })
}

/// The parts of `window` that the layers cover, in the order of time and without overlap.
fn flatten(layers: &[(Phase, Range<Time>)], window: &Range<Time>) -> Layers {
    let times = layers.iter().map(|(_, time)| overlap(time, window)).enumerate().filter(|(_, time)| !time.is_empty());
    let mut edges = Vec::from_iter(times.flat_map(|(place, time)| [(time.start, place), (time.end, place)]));
    edges.sort_unstable();
    let (mut active, mut pieces) = (std::collections::BTreeSet::new(), Layers::new());
    for pair in edges.windows(2) {
        let [(at, place), (next, _)] = *pair else { continue };
        if !active.remove(&place) {
            active.insert(place);
        }
        pieces.extend(active.first().filter(|_| at < next).map(|first| (layers[*first].0, at..next)));
    }
    pieces
}

/// The time of each phase, the longest first.
fn totals(pieces: &[(Phase, Range<Time>)]) -> Vec<(Phase, Span)> {
    let mut totals = SortedMap::<Phase, u64>::new();
    pieces.iter().for_each(|(phase, time)| *totals.entry(*phase).or_default() += length(time).0);
    let mut totals =
        Vec::from_iter(totals.into_iter().filter(|(_, time)| *time > 0).map(|(phase, time)| (phase, Span(time))));
    totals.stable_sort_by_key(|(_, time)| std::cmp::Reverse(*time));
    totals
}

fn overlap(a: &Range<Time>, b: &Range<Time>) -> Range<Time> {
    a.start.max(b.start)..a.end.min(b.end)
}

fn length(time: &Range<Time>) -> Span {
    time.end.since(time.start.min(time.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_instant_has_the_phase_of_the_first_layer() {
        let layers = [(Phase::Quota, 4, 6), (Phase::Network, 0, 5), (Phase::Retries, 9, 3), (Phase::Queue, 0, 20)];
        let pieces = flatten(&layers.map(|(phase, from, to)| (phase, Time(from)..Time(to))), &(Time(1)..Time(10)));
        assert_eq!(totals(&pieces), [(Phase::Queue, Span(4)), (Phase::Network, Span(3)), (Phase::Quota, Span(2))]);
    }
}
