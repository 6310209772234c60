//! The Produce requests around a slow send, and what each of them has waited for.

use std::ops::Range;

use tribunal_contract::{NodeId, SortedMap, Span, StableSort, Time};
use tribunal_language::{Action, Producer};
use tribunal_model::SlowSend;
use tribunal_sim::Lifecycle;

use super::layers::{Layers, Phase, flatten, overlap};
use crate::evidence::produce_log::{Batch, Request};
use crate::finished_run::FinishedRun;

/// A request as its client has experienced it.
pub(super) struct Attempt<'r> {
    pub(super) broker: NodeId,
    pub(super) request: &'r Request,
    /// From its sending until its response or its timeout.
    pub(super) time: Range<Time>,
    /// Its batch for the partition of the slow send.
    pub(super) batch: Option<&'r Batch>,
}

/// What each broker has waited for while it served a producer's requests, in the order of time.
pub(super) type BrokerWaits = SortedMap<NodeId, Layers>;

impl Attempt<'_> {
    /// Whether the broker has stored its batch, and that batch has the record with this offset.
    fn has_stored(&self, offset: Option<i64>) -> bool {
        let (Some(batch), Some(offset)) = (self.batch, offset) else { return false };
        batch.base_offset.is_some_and(|base| (base..base + batch.records).contains(&offset))
    }

    pub(super) fn has_failed(&self) -> bool {
        self.batch.is_some_and(|batch| batch.base_offset.is_none())
    }

    /// The time after its response in which a quota holds the client back.
    pub(super) fn throttle(&self) -> (Phase, Range<Time>) {
        (Phase::Quota, self.time.end..self.time.end + self.request.throttle)
    }

    /// The time in which the broker has had it. `None` if it never arrived.
    fn at_broker(&self) -> Option<Range<Time>> {
        Some(self.request.arrived?..self.request.responded.unwrap_or(self.time.end).min(self.time.end))
    }
}

impl<'r> FinishedRun<'r> {
    /// The requests of a send's producer that can have held it up, in the order in which they began.
    pub(super) fn attempts(&self, send: &SlowSend) -> Vec<Attempt<'r>> {
        let producer = self.producer(send.node);
        let timeout = producer.map_or(Producer::default().request_timeout, |producer| producer.request_timeout);
        let mut attempts = Vec::new();
        for (broker, request) in self.events.produces.of_client(send.node) {
            let Some(start) = request.sent.or(request.arrived).filter(|start| *start <= send.until) else { continue };
            let ended = request.ended.unwrap_or(self.end);
            let end = if request.is_answered { ended } else { ended.min(start + timeout) };
            attempts.push(Attempt { broker, request, time: start..end, batch: request.batch(send.partition) });
        }
        attempts.stable_sort_by_key(|attempt| attempt.time.start);
        let is_library = producer.is_some_and(|producer| producer.client.is_some());
        if is_library {
            add_unseen_network_time(&mut attempts, send);
        }
        without_earlier_attempts(attempts, send)
    }

    /// The phases of one request, in the order of time. Whatever time no broker accounts for was spent on the network.
    pub(super) fn phases_of_attempt(&self, attempt: &Attempt<'_>, broker_waits: &BrokerWaits) -> Layers {
        let broker = attempt.broker;
        let slows_process = |action: &Action| matches!(action, Action::Pause(_) | Action::SlowCpu(_));
        let mut layers = Layers::from_iter(self.times_down(broker).map(|time| (Phase::NoResponse(broker), time)));
        layers.extend(self.times_under_fault(broker, slows_process).map(|time| (Phase::Broker(broker), time)));
        if let Some(at_broker) = attempt.at_broker()
            && let Some(waits) = broker_waits.get(&broker)
        {
            let first = waits.partition_point(|(_, wait)| wait.end <= at_broker.start);
            let during = waits[first..].iter().take_while(|(_, wait)| wait.start < at_broker.end);
            layers.extend(during.map(|(phase, wait)| (*phase, overlap(wait, &at_broker))));
        }
        let remaining = if attempt.request.is_answered { Phase::Network } else { Phase::NoResponse(broker) };
        layers.push((remaining, attempt.time.clone()));
        flatten(&layers, &attempt.time)
    }

    /// What each broker has waited for while it served these requests. It serves one at a time, so a request also waits for
    /// whatever those before it wait for.
    pub(super) fn broker_waits(&self, attempts: &[Attempt<'_>]) -> BrokerWaits {
        let mut all = BrokerWaits::new();
        for attempt in attempts {
            let Some(at_broker) = attempt.at_broker() else { continue };
            let waits = all.entry(attempt.broker).or_default();
            let turn_begins = waits.last().map_or(at_broker.start, |(_, last)| last.end.max(at_broker.start));
            let turn = turn_begins..at_broker.end;
            waits.extend(flatten(&self.waits_in_turn(attempt, &turn), &turn));
        }
        all
    }

    /// What a broker has waited for in the `turn` in which it served one request: the coordinator, its disk, and then followers.
    fn waits_in_turn(&self, attempt: &Attempt<'_>, turn: &Range<Time>) -> Layers {
        let Attempt { broker, request, .. } = *attempt;
        let mut layers = Layers::new();
        if request.is_transactional && self.has_truth {
            layers.push((Phase::Coordinator, turn.start..request.appended.unwrap_or(turn.end)));
        }
        let has_followers =
            |batch: &Batch| self.state(batch.partition, turn.start).is_none_or(|state| state.isr.len() > 1);
        let awaits_followers = request.acks == -1 && attempt.batch.is_none_or(has_followers);

        let flushed_batches = request.batches.iter().filter(|batch| self.flushes(batch.partition));
        let syncs = flushed_batches.flat_map(|batch| self.times_of_sync(broker, batch, turn, awaits_followers));
        let held_appends = self.times_under_fault(broker, |action| self.holds_appends(action));
        layers.extend(syncs.chain(held_appends).map(|time| (Phase::Disk(broker), time)));

        let remaining = if awaits_followers { Phase::Replication } else { Phase::Broker(broker) };
        layers.push((remaining, turn.clone()));
        layers
    }

    /// The times in which a broker has waited for the sync of a batch whose topic flushes every write.
    fn times_of_sync(
        &self,
        broker: NodeId,
        batch: &Batch,
        turn: &Range<Time>,
        awaits_followers: bool,
    ) -> Vec<Range<Time>> {
        let until = if self.has_truth {
            let covering = batch.syncs.iter().find(|(_, flushed)| batch.base_offset.is_none_or(|base| base < *flushed));
            covering.map_or(turn.end, |(at, _)| *at)
        } else if awaits_followers {
            // Kafka does not show its syncs, so only the time of a disk fault counts. It syncs before followers can fetch.
            return self.times_under_fault(broker, Action::delays_disk).collect();
        } else {
            turn.end
        };
        Vec::from_iter(std::iter::once(turn.start..until))
    }

    /// The times in which a node has a fault whose action passes a test.
    pub(super) fn times_under_fault(
        &self,
        node: NodeId,
        test: impl Fn(&Action) -> bool,
    ) -> impl Iterator<Item = Range<Time>> {
        let faults = self.faults.iter().filter(move |fault| fault.nodes.contains(&node) && test(self.action(fault)));
        faults.map(|fault| fault.began..fault.ended.unwrap_or(self.end))
    }

    /// The times in which a node's process does not run.
    pub(super) fn times_down(&self, node: NodeId) -> impl Iterator<Item = Range<Time>> {
        let changes = Vec::from_iter(self.events.lifecycles.iter().filter(|(_, own, _)| *own == node));
        let ends = Vec::from_iter(changes.iter().skip(1).map(|(at, ..)| *at).chain([self.end]));
        let stops = changes.into_iter().zip(ends).filter(|((.., change), _)| !matches!(change, Lifecycle::Started(_)));
        stops.map(|((at, ..), end)| *at..end)
    }
}

/// Lengthens a library's requests, which are seen only near the broker. The way there is taken to be as long as the way back.
fn add_unseen_network_time(attempts: &mut [Attempt<'_>], send: &SlowSend) {
    let last = attempts.iter().rfind(|attempt| attempt.has_stored(send.offset));
    let way_back = last.map_or(Span::ZERO, |last| send.until.since(last.time.end.min(send.until)));
    for attempt in attempts {
        attempt.time = Time(attempt.time.start.0.saturating_sub(way_back.0))..attempt.time.end + way_back;
    }
}

/// Leaves out the requests that were over before a send began, except for the last one to its partition. If that one has failed,
/// the partition may still back off.
fn without_earlier_attempts<'r>(attempts: Vec<Attempt<'r>>, send: &SlowSend) -> Vec<Attempt<'r>> {
    let has_no_partition = send.partition.partition < 0;
    let last_before = attempts
        .iter()
        .rposition(|attempt| (attempt.batch.is_some() || has_no_partition) && attempt.time.end < send.since);
    let lasts_into_send = |attempt: &Attempt<'_>| send.since <= attempt.time.end + attempt.request.throttle;
    let kept =
        attempts.into_iter().enumerate().filter(|(index, one)| lasts_into_send(one) || Some(*index) == last_before);
    kept.map(|(_, attempt)| attempt).collect()
}

/// The requests that have carried a send's record. Retries of a batch have the same checksum.
pub(super) fn own_attempts<'a, 'r>(attempts: &'a [Attempt<'r>], send: &SlowSend) -> Vec<&'a Attempt<'r>> {
    let crc = |attempt: &Attempt<'_>| attempt.batch.map(|batch| batch.crc);
    let later = || attempts.iter().filter(|attempt| attempt.batch.is_some() && send.sent <= attempt.time.end);
    let carrier = if send.offset.is_some() {
        later().rfind(|attempt| attempt.has_stored(send.offset))
    } else {
        // The send has failed. The batches of earlier records may be under way too, but those that are stored are not its own.
        let is_never_stored = |batch| later().filter(|other| crc(other) == batch).all(Attempt::has_failed);
        later().find(|attempt| send.sent <= attempt.time.start && is_never_stored(crc(attempt)))
    };
    let Some(carrier) = carrier else { return Vec::new() };
    later().filter(|attempt| crc(attempt) == crc(carrier)).collect()
}
