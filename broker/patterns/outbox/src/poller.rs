//! The polling service: which message is sent now, and which one waits for another.

use std::collections::VecDeque;

use bytes::Bytes;
use rusqlite::Connection;
use tribunal_common::{Bugs, planted};
use tribunal_contract::{SortedMap, Span, Time};
use tribunal_protocol::Str;

use crate::{Lease, Outbox, Outcome, Retries, Stored};

/// The settings of a poller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PollerConfig {
    /// The name of the instance. It is not empty, and differs from that of every other one.
    pub instance: String,
    /// The most messages that are claimed at a time.
    pub batch: usize,
    /// The time for which claimed messages belong to this instance.
    pub lease: Span,
    /// The longest time until a producer says what became of a message (`delivery.timeout.ms`). A message is not sent if its
    /// lease could end before.
    pub delivery_timeout: Span,
    /// The attempts.
    pub retries: Retries,
    /// The planted bugs.
    pub bugs: Bugs,
}

/// What a turn of the poller asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Turn {
    /// The messages to send now, in this order. Each outcome goes to [`Poller::delivered`].
    pub send: Vec<Stored>,
    /// Messages whose last attempt has failed. They come again at each turn until [`Outbox::note`] is called: so a process
    /// that dies forgets none.
    pub failed: Vec<Stored>,
}

/// Sends the messages of a table, one at a time for each topic and key.
///
/// At each turn it settles what is known, and claims more. It keeps no state that the table does not have.
#[derive(Debug)]
pub struct Poller {
    config: PollerConfig,
    /// The messages with a producer, each with its topic and key.
    sent: SortedMap<i64, Option<Key>>,
    /// The messages that wait for one with the same topic and key.
    waiting: SortedMap<Key, VecDeque<Stored>>,
    /// What became of messages since the last turn.
    settled: Vec<(i64, Outcome)>,
    /// The end of the lease of all claimed messages.
    until: Time,
}

type Key = (Str, Bytes);

/// The most failed messages that a turn reports.
const REPORTED: u32 = 100;

impl Poller {
    /// A poller without messages.
    ///
    /// # Panics
    /// If the lease is not longer than a delivery may take: nothing would ever be sent. If the instance has no name.
    pub fn new(config: PollerConfig) -> Poller {
        assert!(config.lease > config.delivery_timeout, "a lease must be longer than the delivery timeout");
        assert!(!config.instance.is_empty(), "an instance must have a name");
        Poller { config, sent: SortedMap::new(), waiting: SortedMap::new(), settled: Vec::new(), until: Time(0) }
    }

    /// Writes what became of messages into the table, and claims others once all are settled.
    ///
    /// # Errors
    /// If the database refuses. Nothing is lost; call it again.
    pub fn turn(&mut self, db: &mut Connection, now: Time) -> rusqlite::Result<Turn> {
        let mut outbox = Outbox::of(db);
        let PollerConfig { instance, batch, lease, retries, bugs, .. } = &self.config;
        if !self.settled.is_empty() {
            outbox.settle(instance, &self.settled, retries, now)?;
            self.settled.clear();
        }
        let mut turn = Turn { send: Vec::new(), failed: outbox.failed(REPORTED)? };
        if !self.sent.is_empty() {
            return Ok(turn);
        }
        let lasts = if planted!(bugs, TwoPollers) { Span::ZERO } else { *lease };
        let claimed = outbox.claim(Lease { owner: instance, lasts }, *batch, now)?;
        if planted!(bugs, UpdateBeforeSend) {
            let sent: Vec<_> = claimed.iter().map(|message| (message.id, Outcome::Sent)).collect();
            outbox.settle(instance, &sent, retries, now)?;
        }
        self.until = now + *lease;
        for message in claimed {
            let key = message.record.key.clone().map(|key| (message.record.topic.clone(), key));
            if let Some(key) = &key {
                if let Some(waiting) = self.waiting.get_mut(key) {
                    waiting.push_back(message);
                    continue;
                }
                self.waiting.insert(key.clone(), VecDeque::new());
            }
            self.sent.insert(message.id, key);
            turn.send.push(message);
        }
        Ok(turn)
    }

    /// Takes the outcome of a message: an error is the reason why it was not acknowledged. Returns the message to send next,
    /// if one has waited for it.
    pub fn delivered(&mut self, id: i64, result: Result<(), String>, now: Time) -> Option<Stored> {
        let key = self.sent.remove(&id)?;
        let result = if planted!(self.config.bugs, SwallowedDelivery) { Ok(()) } else { result };
        let is_over = self.is_late(now) || result.is_err() && !planted!(self.config.bugs, OvertakingMessage);
        self.settled.push((id, result.map_or_else(Outcome::Failed, |()| Outcome::Sent)));
        let key = key?;
        let waiting = self.waiting.get_mut(&key)?;
        if is_over {
            let returned = self.waiting.remove(&key)?;
            self.settled.extend(returned.into_iter().map(|message| (message.id, Outcome::Returned)));
            return None;
        }
        let Some(next) = waiting.pop_front() else {
            self.waiting.remove(&key);
            return None;
        };
        self.sent.insert(next.id, Some(key));
        Some(next)
    }

    /// Whether the lease could end before the delivery of a message that is sent now. A slow disk can make that true of the
    /// messages of a [`Turn`], which then go to [`Poller::give_back`].
    pub fn is_late(&self, now: Time) -> bool {
        now + self.config.delivery_timeout >= self.until
    }

    /// Gives up the messages of the last turn, of which none was sent. The next turn frees them.
    pub fn give_back(&mut self) {
        let waiting = std::mem::take(&mut self.waiting).into_values().flatten().map(|message| message.id);
        self.settled
            .extend(std::mem::take(&mut self.sent).into_keys().chain(waiting).map(|id| (id, Outcome::Returned)));
    }

    /// Whether a message is with a producer, or an outcome is not in the table.
    pub fn is_busy(&self) -> bool {
        !self.sent.is_empty() || !self.settled.is_empty()
    }
}
