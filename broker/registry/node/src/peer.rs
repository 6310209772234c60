//! A registry among others: they elect a leader by the group protocol, and pass changes on to it.
//!
//! The world carries a change to [`Peer::leader`], and brings the answer back. If there is no leader or the change
//! certainly has not reached it, the world gives the change to this registry, where Confluent's would refuse it.

use std::collections::VecDeque;

use tribunal_client::{Elected, Election, ElectionConfig};
use tribunal_common::{Bugs, DynFx, Fx, lanes, timers};
use tribunal_contract::{Effects, Event, NodeId, Span, Time, TimerId};
use tribunal_protocol::{Message, Str};
use tribunal_registry::{Answer, Refusal};

use crate::{Input, Registry, Remark, Served};

/// The group of the registries of a cluster.
pub const GROUP: &str = "tribunal-registry";
/// The longest time for which answers of the leader wait while none of them is read back.
const READ_WITHIN: Span = Span::from_secs(5);
const READ_TIMER: TimerId = TimerId { class: timers::REGISTRY_MARKER, index: 2 };

/// An answer on its way from the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Relayed {
    /// The answer.
    pub answer: Answer,
    /// The leader's [`Registry::position`] when it answered.
    pub position: i64,
}

impl Relayed {
    /// The text between registries: position, status and body, with spaces between them.
    pub fn encode(&self) -> String {
        format!("{} {} {}", self.position, self.answer.status, self.answer.body)
    }

    /// Reads that text. `None` for any other.
    pub fn decode(text: &str) -> Option<Relayed> {
        let mut parts = text.splitn(3, ' ');
        let position = parts.next()?.parse().ok()?;
        let status = parts.next()?.parse().ok().filter(|status| (200..600).contains(status))?;
        Some(Relayed { answer: Answer { status, body: parts.next()?.to_owned() }, position })
    }
}

/// A registry that takes part in the election.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Peer {
    registry: Registry,
    election: Election,
    /// Whether the registry has ever been ready. One that still loads must not be elected.
    is_candidate: bool,
    relayed: VecDeque<(u64, Relayed)>,
}

impl Peer {
    /// A registry that others reach at `address`. As leader it is replaced after a silence of `session_timeout`.
    pub fn new(bootstrap: Vec<NodeId>, address: Str, session_timeout: Span, bugs: Bugs) -> Peer {
        let registry = Registry::new(bootstrap.clone(), bugs);
        // The registry's producer and consumer have the other lanes of clients.
        let lane = lanes::CLIENT_PRODUCER;
        let election = Election::new(ElectionConfig { bootstrap, lane, group: GROUP.into(), address, session_timeout });
        Peer { registry, election, is_candidate: false, relayed: VecDeque::new() }
    }

    /// The registry.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }

    /// The registry that changes are passed on to. `None` if this one leads or knows no leader.
    pub fn leader(&self) -> Option<&Elected> {
        self.election.elected().filter(|elected| elected.member != *self.member())
    }

    /// The member id. A change that was passed on to another id must be refused: the address has a new owner.
    /// Two clusters may give the same id, so a world with several clusters needs an address that no other process has had.
    pub fn member(&self) -> &Str {
        self.election.member()
    }

    /// The next answer. `None` until more events have arrived.
    pub fn next_served(&mut self) -> Option<Served> {
        self.registry.next_served()
    }

    /// The next remark. `None` if there is none.
    pub fn next_remark(&mut self) -> Option<Remark> {
        self.registry.next_remark()
    }

    /// Serves the leader's answer under this ticket, once this registry has read what it tells of.
    pub fn relay<F: Fx>(&mut self, ticket: u64, relayed: Relayed, fx: &mut F) {
        let fx = &mut fx.erased();
        if self.relayed.is_empty() {
            fx.set_timer(READ_TIMER, READ_WITHIN, READ_WITHIN);
        }
        self.relayed.push_back((ticket, relayed));
        self.serve_relayed(fx);
    }

    /// Handles one event. A request is decided here.
    pub fn handle<F: Fx>(&mut self, now: Time, event: Event<Message, Input>, fx: &mut F) {
        let fx = &mut fx.erased();
        self.is_candidate |= self.registry.is_ready();
        self.election.learn(&event);
        let event = if self.is_candidate { self.election.handle(event, fx) } else { Some(event) };
        let follows = self.leader().is_some();
        self.registry.takes_over |= follows;
        self.registry.leads = !follows && self.election.elected().is_some();
        match event {
            Some(Event::Timer(READ_TIMER)) => {
                let late =
                    self.relayed.drain(..).map(|(ticket, _)| Served { ticket, answer: Refusal::timeout().into() });
                self.registry.served.extend(late);
            }
            Some(event) => self.registry.handle(now, event, fx),
            None => {}
        }
        self.serve_relayed(fx);
    }

    fn serve_relayed(&mut self, fx: &mut DynFx<'_>) {
        let position = self.registry.position();
        while let Some((ticket, relayed)) = self.relayed.pop_front_if(|(_, relayed)| relayed.position <= position) {
            self.registry.served.push_back(Served { ticket, answer: relayed.answer });
            match self.relayed.is_empty() {
                true => fx.cancel_timer(READ_TIMER),
                false => fx.set_timer(READ_TIMER, READ_WITHIN, READ_WITHIN),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_text_of_a_registry_is_an_answer() {
        for body in ["", r#"{"message":"two words"}"#] {
            let relayed = Relayed { answer: Answer { status: 409, body: body.into() }, position: 7 };
            assert_eq!(Relayed::decode(&relayed.encode()), Some(relayed));
        }
        for text in ["", "7", "7 200", "7 9 {}", "<html> 200 OK"] {
            assert_eq!(Relayed::decode(text), None, "{text}");
        }
    }
}
