//! What nodes send and report, and how the machine inside a node sees that.

use tribunal_common::{Obs, lanes};
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, Span, TimerId};
use tribunal_protocol::{ApiKey, Message};
use tribunal_sim::{Digest, Wire, stable_hash};

/// A message between nodes. It is boxed because it is large and is moved often on its way.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Packet(pub Box<Message>);

/// An observation of a node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Report {
    /// The observation.
    pub obs: Obs,
    /// The client that reports it, if the node is an application with clients of its own.
    pub client: Option<u32>,
}

/// What a trace keeps of a message: its API, its version, and whether it is an answer.
#[inline]
pub fn digest_of(message: &Message) -> u64 {
    let is_answer = matches!(message, Message::Response { .. });
    (message.api_key() as u64) << 32 | (message.version() as u64 & 0xffff) << 1 | u64::from(is_answer)
}

impl Wire for Packet {
    fn wire_size(&self) -> usize {
        self.0.wire_size()
    }

    fn digest(&self) -> u64 {
        digest_of(&self.0)
    }

    fn label(&self) -> &'static str {
        match &*self.0 {
            Message::Request { body, .. } => body.api_key().name(),
            Message::Response { body, .. } => body.api_key().name(),
        }
    }
}

impl Digest for Report {
    fn digest(&self) -> u64 {
        match self.client {
            None => stable_hash(&self.obs),
            Some(client) => stable_hash(&(client, &self.obs)),
        }
    }
}

/// The effects of a node, as seen by the machine inside it. A zombie has limits; with a type of its own for them, the whole
/// broker would be compiled once more.
pub(crate) struct Inner<'a, F>(pub(crate) &'a mut F, pub(crate) Option<&'a Limits>);

impl<F: Effects<Packet, Report>> Effects<Message, Obs> for Inner<'_, F> {
    #[inline]
    fn send(&mut self, conn: ConnId, msg: Message) {
        // With the slot taken first, the message is copied only once.
        let msg = Box::write(Box::new_uninit(), msg);
        if self.1.is_none_or(|limits| limits.may_send(conn, &msg)) {
            self.0.send(conn, Packet(msg));
        }
    }
    #[inline]
    fn close(&mut self, conn: ConnId) {
        if self.1.is_none_or(|limits| limits.has(conn)) {
            self.0.close(conn);
        }
    }
    #[inline]
    fn connect(&mut self, peer: NodeId, lane: Lane) {
        if self.1.is_none_or(|limits| limits.may_connect(lane)) {
            self.0.connect(peer, lane);
        }
    }
    #[inline]
    fn set_timer(&mut self, id: TimerId, min: Span, max: Span) {
        self.0.set_timer(id, min, max);
    }
    #[inline]
    fn cancel_timer(&mut self, id: TimerId) {
        self.0.cancel_timer(id);
    }
    #[inline]
    fn observe(&mut self, observation: Obs) {
        if self.1.is_none() {
            self.0.observe(Report { obs: observation, client: None });
        }
    }
    #[inline]
    fn choose(&mut self, n: u32) -> u32 {
        self.0.choose(n)
    }
    fn caller(&self, conn: ConnId) -> tribunal_contract::Caller<'_> {
        self.0.caller(conn)
    }
    #[inline]
    fn rare(&mut self, site: u8) -> bool {
        self.0.rare(site)
    }
    fn mark(&mut self, site: u8) {
        self.0.mark(site);
    }
    fn halt(&mut self, reason: &'static str) {
        self.0.halt(reason);
    }
}

/// Calls `step` with the event as the machine inside the node sees it, unless it is an input of another kind of node. If the event
/// were returned, its message would be copied twice more.
#[inline(always)]
pub(crate) fn translate<C, I>(
    event: Event<Packet, C>,
    input: impl FnOnce(C) -> Option<I>,
    step: impl FnOnce(Event<Message, I>),
) {
    step(match event {
        Event::Start => Event::Start,
        Event::Timer(id) => Event::Timer(id),
        Event::Up { conn, peer, inbound } => Event::Up { conn, peer, inbound },
        Event::Refused { peer, lane } => Event::Refused { peer, lane },
        Event::Down { conn, peer } => Event::Down { conn, peer },
        Event::Msg { conn, peer, msg } => Event::Msg { conn, peer, msg: *msg.0 },
        Event::Synced { op, result } => Event::Synced { op, result },
        Event::Input(command) => match input(command) {
            Some(input) => Event::Input(input),
            None => return,
        },
    });
}

/// What a zombie cannot do.
#[derive(Debug)]
pub struct Limits {
    /// The broker whose old machine it is.
    pub(crate) was: NodeId,
    pub(crate) is_voter: bool,
}

impl Limits {
    pub(crate) fn has(&self, conn: ConnId) -> bool {
        conn.initiator != self.was && conn.acceptor != self.was
    }

    pub(crate) fn may_send(&self, conn: ConnId, message: &Message) -> bool {
        self.has(conn) && message.api_key() != ApiKey::BrokerRegistration
    }

    pub(crate) fn may_connect(&self, lane: Lane) -> bool {
        !self.is_voter || ![lanes::QUORUM, lanes::QUORUM_FETCH].contains(&lane)
    }
}
