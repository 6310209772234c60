//! What becomes of the messages of applications with an outbox.
//!
//! The application tells what it has accepted, reported and kept. What it has sent, and what Kafka has acknowledged, is taken
//! from its producers, so an application cannot claim a delivery.

use std::collections::BTreeMap;

use bytes::Bytes;
use tribunal_common::{ClientObs, OutboxObs};
use tribunal_contract::{NodeId, SortedMap, Span, Time};

use crate::excuses::clients::Resend;
use crate::{Excused, Names, Property, Truth, Violation};
use tribunal_contract::Lookup;

/// The times in the table are whole milliseconds.
const ROUNDING: Span = Span::from_millis(1);
/// The most bytes of a value that a sentence shows.
const SHOWN: usize = 24;

/// The promise of an application with an outbox.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OutboxPromise {
    /// Whether each message is written to the table together with a business row, and sent only from there.
    pub is_transactional: bool,
    /// The least wait before each attempt after the first. There are no more attempts than these.
    pub waits: Vec<Span>,
    /// Whether attempts and waits are promised. With several pollers, a failure after the end of a lease is not noted.
    pub counts_attempts: bool,
    /// Whether later messages with the key of one that has failed for good stay in the table.
    pub stops_key: bool,
    /// The time after a send for which nobody else sends the message, unless its outcome is known.
    pub exclusive: Span,
}

/// The judge of the outboxes of a run, by their processes. Without outboxes it costs nothing.
#[derive(Clone, Debug, Default)]
pub struct Outboxes(BTreeMap<NodeId, Outbox>);

#[derive(Clone, Debug)]
struct Outbox {
    promise: OutboxPromise,
    messages: Lookup<Bytes, Message>,
    /// The value of the last accepted message of each key.
    last: Lookup<Bytes, Bytes>,
    /// The sends without an outcome, by producer and id: the value, and the life in which it was sent.
    open: Lookup<(NodeId, u64), (Bytes, usize)>,
    /// The life in which each producer was opened. A send that fails before it has a partition is reported only then, which
    /// may be in a later life.
    born: SortedMap<NodeId, usize>,
    /// The times at which the database was opened. What the application knew and had not written is gone then, so each begins
    /// another life.
    lives: Vec<Time>,
    /// When the message of the last business row that was found was accepted, or that of an earlier row.
    booked_at: Time,
    /// The time at which the application had nothing more to do.
    drained: Option<Time>,
    /// The ends of the pauses of its process.
    resumed: Vec<Time>,
    /// How far faults have moved its clock.
    clock_error: Span,
    /// The excused cases, each with its event as a predicate to the application's name.
    excused: Vec<Excused>,
    /// The first case of each property that breaks on the way, without the application's name.
    broken: SortedMap<Property, (Time, String)>,
}

#[derive(Clone, Debug, Default)]
struct Message {
    accepted_at: Option<Time>,
    is_booked: bool,
    is_acknowledged: bool,
    is_reported: bool,
    /// Whether it has failed for good, if the table has it at the end.
    left: Option<bool>,
    /// The value of the message that was accepted before it with the same key.
    follows: Option<Bytes>,
    /// The times at which it was sent.
    sends: Vec<Time>,
    /// The last send, while its outcome is open: its time, producer and id.
    flying: Option<(Time, NodeId, u64)>,
    failures: usize,
    /// The life of the last failure, the number of failures in that life, and the time of the last.
    failed: (usize, usize, Time),
    /// When it was accepted, sent or failed last. Of a message that only its business row tells of, a time before that row.
    heard_at: Option<Time>,
}

impl Outboxes {
    /// The judge of the applications on these nodes.
    pub fn new(promises: impl IntoIterator<Item = (NodeId, OutboxPromise)>) -> Outboxes {
        Outboxes(promises.into_iter().map(|(node, promise)| (node, Outbox::new(promise))).collect())
    }

    /// Takes in an observation of the process `node`, or of its client `speaker`.
    #[inline]
    pub fn observe(&mut self, at: Time, node: NodeId, speaker: NodeId, obs: &ClientObs) {
        if let Some(outbox) = self.0.get_mut(&node) {
            outbox.observe(at, speaker, obs);
        }
    }

    /// Notes that the clock of a process jumps or drifts by an unknown amount. Leases and back-offs are times of that clock, so
    /// their anomalies are excused from now on.
    pub fn on_clock_fault(&mut self, node: NodeId) {
        if let Some(outbox) = self.0.get_mut(&node) {
            outbox.clock_error = Span(u64::MAX);
        }
    }

    /// Learns how far faults have moved the clock of a process.
    pub(crate) fn follow_clock(&mut self, at: Time, node: NodeId, truth: &Truth) {
        if let Some(outbox) = self.0.get_mut(&node) {
            outbox.clock_error = outbox.clock_error.max(truth.timer_error(node, Time(0), at));
        }
    }

    /// Notes that a process stands still until this time. A lease may end meanwhile, and a producer that was waiting for
    /// metadata still sends afterwards what it was given before.
    pub fn on_pause(&mut self, node: NodeId, until: Time) {
        if let Some(outbox) = self.0.get_mut(&node) {
            outbox.resumed.push(until);
        }
    }

    /// Whether an application has nothing more to send or report.
    pub fn is_drained(&self, node: NodeId) -> bool {
        self.0.get(&node).is_none_or(|outbox| outbox.drained.is_some())
    }

    /// The cases that excuses have covered.
    pub(crate) fn excused(&self, names: &Names) -> impl Iterator<Item = Excused> {
        let all = self.0.iter().flat_map(|(node, outbox)| outbox.excused.iter().map(move |one| (*node, one)));
        all.map(|(node, one)| Excused { event: format!("{} {}", names.of_node(node), one.event), ..*one })
    }

    /// Judges what became of the messages. There is at most one violation for each property and application.
    pub fn finish(&self, names: &Names) -> Vec<Violation> {
        let mut violations = Vec::new();
        for (&node, outbox) in &self.0 {
            let lost = outbox.drained.and_then(|at| Some((Property::MessageKept, outbox.lost(at)?)));
            violations.extend(outbox.broken.clone().into_iter().chain(lost).map(|(property, (at, what))| {
                let detail = format!("{} {what}", names.of_node(node));
                Violation {
                    property,
                    partition: None,
                    at,
                    node: Some(node),
                    detail,
                    cause: Vec::new(),
                    subjects: Vec::new(),
                }
            }));
        }
        violations
    }
}

impl Outbox {
    fn new(promise: OutboxPromise) -> Outbox {
        let (messages, last, open, born, lives, resumed, excused, broken) = Default::default();
        Outbox {
            promise,
            messages,
            last,
            open,
            born,
            lives,
            booked_at: Time(0),
            drained: None,
            resumed,
            clock_error: Span::ZERO,
            excused,
            broken,
        }
    }

    fn message(&mut self, value: &Bytes) -> &mut Message {
        self.messages.entry(value.clone()).or_default()
    }

    fn observe(&mut self, at: Time, producer: NodeId, obs: &ClientObs) {
        match obs {
            ClientObs::Send { id, value: Some(value), .. } => {
                self.message(value).sends.push(at);
                for (property, what) in self.wrongs_of_a_send(at, value) {
                    if let Some(excused) = self.excuse(property, at, value) {
                        self.excused.push(excused);
                        continue;
                    }
                    self.broken.entry(property).or_insert((at, format!("sends {} {what}", shown(value))));
                }
                let life = self.born.get(&producer).copied().unwrap_or(self.lives.len());
                self.open.insert((producer, *id), (value.clone(), life));
                let message = self.message(value);
                message.flying = Some((at, producer, *id));
                message.heard_at = Some(at);
            }
            ClientObs::Acknowledged { id, .. } | ClientObs::Failed { id, .. } => {
                let Some((value, life)) = self.open.remove(&(producer, *id)) else { return };
                let message = self.message(&value);
                message.flying.take_if(|(_, by, number)| (*by, *number) == (producer, *id));
                if matches!(obs, ClientObs::Acknowledged { .. }) {
                    message.is_acknowledged = true;
                    return;
                }
                (message.failures, message.heard_at) = (message.failures + 1, Some(at));
                let before = if message.failed.0 == life { message.failed.1 } else { 0 };
                message.failed = (life, before + 1, at);
            }
            ClientObs::Opened(_) => drop(self.born.insert(producer, self.lives.len())),
            ClientObs::Outbox(OutboxObs::Opened) => self.lives.push(at),
            ClientObs::Outbox(OutboxObs::Accepted { key, value }) => {
                let follows = key.as_ref().and_then(|key| self.last.insert(key.clone(), value.clone()));
                let message = self.message(value);
                (message.accepted_at, message.follows, message.heard_at) = (Some(at), follows, Some(at));
            }
            ClientObs::Outbox(OutboxObs::Reported(value)) => self.message(value).is_reported = true,
            ClientObs::Outbox(OutboxObs::Booked(value)) => {
                let message = self.messages.entry(value.clone()).or_default();
                message.is_booked = true;
                self.booked_at = message.accepted_at.unwrap_or(self.booked_at);
                message.heard_at.get_or_insert(self.booked_at);
            }
            ClientObs::Outbox(OutboxObs::Left { value, has_failed }) => self.message(value).left = Some(*has_failed),
            ClientObs::Outbox(OutboxObs::Drained) => self.drained = Some(at),
            _ => {}
        }
    }

    /// The excuse for an anomaly of this send.
    fn excuse(&self, property: Property, at: Time, value: &Bytes) -> Option<Excused> {
        let (promise, message) = (&self.promise, self.messages.get(value)?);
        let (_, failures, failed) = message.failed;
        let due = match property {
            Property::OneSender => message.flying.map(|(since, ..)| since + promise.exclusive),
            _ => failures.checked_sub(1).and_then(|retry| promise.waits.get(retry)).map(|wait| failed + *wait),
        };
        let resend = Resend {
            sends: &message.sends,
            early_by: due.map(|due| due.since(at) - ROUNDING),
            lease: promise.exclusive - ROUNDING,
            clock_error: self.clock_error,
            resumed: &self.resumed,
            has_several_pollers: !promise.counts_attempts,
        };
        resend.excuse(property)
    }

    /// The promises that a send of this message breaks, each with the end of its sentence.
    fn wrongs_of_a_send(&self, at: Time, value: &Bytes) -> Vec<(Property, String)> {
        let (promise, mut wrongs) = (&self.promise, Vec::new());
        let Some(message) = self.messages.get(value) else { return wrongs };
        if let Some((since, ..)) = message.flying.filter(|(since, ..)| at.since(*since) + ROUNDING < promise.exclusive)
        {
            wrongs.push((
                Property::OneSender,
                format!("again, {:?} after a send that has no outcome yet", at.since(since)),
            ));
        }
        let is_done =
            |before: &Message| before.is_acknowledged || !promise.stops_key && before.failures > promise.waits.len();
        if let Some(before) = message.follows.as_ref().filter(|_| promise.is_transactional)
            && !self.messages.get(before).is_some_and(is_done)
        {
            wrongs.push((Property::KeyOrder, format!("while {} with the same key is not delivered", shown(before))));
        }
        let (life, failures, last) = message.failed;
        if life == self.lives.len() && failures > 0 {
            let waited = at.since(last);
            match promise.waits.get(failures - 1) {
                None => wrongs
                    .push((Property::AttemptsBounded, format!("again, after all {failures} attempts have failed"))),
                Some(wait) if waited + ROUNDING < *wait => {
                    wrongs.push((
                        Property::RetryDelayed,
                        format!("{waited:?} after it failed, and should wait for {wait:?}"),
                    ));
                }
                Some(_) => {}
            }
        }
        wrongs
    }

    /// The sentence about the messages that are not where they should be at `end`, if there are any. Its time is that at which
    /// the first was lost: its last failure, or else the next life of the application.
    fn lost(&self, end: Time) -> Option<(Time, String)> {
        let wrong = |message: &Message| {
            let is_owed = message.accepted_at.is_some() || message.is_booked;
            match message.left {
                None if is_owed && !message.is_acknowledged => {
                    let has = if message.accepted_at.is_some() { "has accepted" } else { "has the business row of" };
                    Some((has, "which is neither acknowledged nor in the table"))
                }
                Some(true) if !message.is_reported => Some(("has given up", "and has told nobody")),
                _ if self.promise.is_transactional && !message.is_booked && (is_owed || !message.sends.is_empty()) => {
                    Some(("has no business row of", "which it has accepted or sent"))
                }
                _ => None,
            }
        };
        let lost_at = |message: &Message| match message.heard_at.unwrap_or(end) {
            at if message.failures > 0 && message.flying.is_none() => at,
            at => self.lives.iter().copied().find(|life| *life > at).unwrap_or(end),
        };
        let cases =
            self.messages.iter().filter_map(|(value, message)| Some((lost_at(message), value, wrong(message)?)));
        let (at, value, (has, why)) = cases.clone().min()?;
        let more = match cases.count() {
            1 => String::new(),
            all => format!(" ({all} such)"),
        };
        Some((at, format!("{has} {}, {why}{more}", shown(value))))
    }
}

/// The beginning of a value, without its padding.
fn shown(value: &[u8]) -> String {
    format!("\"{}\"", value[..value.len().min(SHOWN)].escape_ascii().to_string().trim_end_matches('.'))
}
