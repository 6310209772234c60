//! Registries and candidates whose brokers do not answer.

mod election;
mod waiting;

use std::collections::BTreeMap;

use tribunal_common::Obs;
use tribunal_contract::{ConnId, Effects, Lane, NodeId, Span, Time, TimerId};
use tribunal_protocol::Message;

/// A world that has timers, and only notes the connections that a machine asks for.
#[derive(Default)]
struct World {
    now: Span,
    timers: BTreeMap<TimerId, Span>,
    connects: Vec<(NodeId, Lane)>,
    choices: u32,
}

impl World {
    fn time(&self) -> Time {
        Time(self.now.as_nanos())
    }

    /// Lets time pass to the next timer, if that is due by `end`.
    fn next_timer(&mut self, end: Span) -> Option<TimerId> {
        let (&id, &at) = self.timers.iter().filter(|(_, at)| **at <= end).min_by_key(|(_, at)| **at)?;
        self.timers.remove(&id);
        self.now = at;
        Some(id)
    }
}

impl Effects<Message, Obs> for World {
    fn send(&mut self, _: ConnId, _: Message) {}

    fn close(&mut self, _: ConnId) {}

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.connects.push((peer, lane));
    }

    fn set_timer(&mut self, id: TimerId, min: Span, _: Span) {
        self.timers.insert(id, self.now + min);
    }

    fn cancel_timer(&mut self, id: TimerId) {
        self.timers.remove(&id);
    }

    fn observe(&mut self, _: Obs) {}

    fn choose(&mut self, n: u32) -> u32 {
        self.choices += 1;
        self.choices % n.max(1)
    }

    fn halt(&mut self, reason: &'static str) {
        panic!("{reason}");
    }
}
