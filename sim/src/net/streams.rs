//! Byte streams: the TCP connections of real programs. They share the links, and so their faults and queues, with typed messages.
//!
//! The owner of an end writes and reads at any time. Nothing moves until the kernel carries the streams, after which
//! [`Streams::take_news`] names the ends that have changed. `tcp.rs` has the rules by which one connection moves.

mod tcp;

use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};

use self::tcp::{Connection, End, Segment, Surroundings};
use super::link::Links;
use crate::{Fault, NetConfig, Seed};

/// One end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StreamEnd(u64, usize);

impl StreamEnd {
    /// The other end.
    pub fn peer(self) -> StreamEnd {
        StreamEnd(self.0, 1 - self.1)
    }
}

/// What the owner of an end knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamState {
    /// The initiator waits for an answer. The acceptor must give one, with [`Streams::accept`] or [`Streams::reset`].
    Opening,
    /// Both ends can write.
    Open,
    /// The peer writes nothing more.
    Ended,
    /// The peer has refused or reset the connection, or this end's host has forgotten it.
    Reset,
    /// The peer has not answered in time.
    TimedOut,
}

/// The socket options that decide how much TCP holds, when it sends again, and when it gives a connection up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TcpTimeouts {
    /// With `SO_KEEPALIVE`: the idle time before the first probe, the time between probes, and their number.
    pub keep_alive: Option<(Span, Span, u32)>,
    /// `TCP_USER_TIMEOUT`.
    pub user: Option<Span>,
    /// `TCP_SYNCNT`.
    pub syn_retries: Option<u32>,
    /// The bytes that `SO_SNDBUF` lets be on their way.
    pub send_buffer: Option<usize>,
    /// The bytes that `SO_RCVBUF` lets wait for their reader.
    pub receive_buffer: Option<usize>,
    /// `TCP_NOTSENT_LOWAT`.
    pub most_unsent: Option<usize>,
    /// Whether a `close` waits because of `SO_LINGER`. Acknowledgements then put the end into the news.
    pub lingers: bool,
    /// Whether [`NetConfig::retransmit`] applies in place of Linux's timer, which both ends must ask for.
    pub follows_network: bool,
}

/// A node at one of the addresses that it has had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeAddress {
    node: NodeId,
    moves: u32,
}

impl NodeAddress {
    /// The node.
    pub fn node(self) -> NodeId {
        self.node
    }
}

/// The network card of a node.
#[derive(Clone, Copy, Debug, Default)]
struct Card {
    is_off: bool,
    /// The number of times that it has got another address.
    moves: u32,
    loss_percent: u32,
    drops_syns: bool,
}

/// All byte streams of a run.
#[derive(Debug)]
pub struct Streams {
    connections: SortedMap<u64, Box<Connection>>,
    opened: u64,
    cards: SortedMap<NodeId, Card>,
    /// The connections to look at now, and those to look at later.
    changed: SortedSet<u64>,
    due: SortedSet<(u64, u64)>,
    news: SortedSet<StreamEnd>,
    seed: Seed,
}

impl Streams {
    /// A run without connections.
    pub fn new(seed: Seed) -> Streams {
        let (connections, opened, cards, changed, due, news) = Default::default();
        Streams { connections, opened, cards, changed, due, news, seed: seed.fork("streams") }
    }

    /// The present address of a node.
    pub fn address(&self, node: NodeId) -> NodeAddress {
        NodeAddress { node, moves: self.cards.get(&node).map_or(0, |card| card.moves) }
    }

    /// Begins a connection. Its other end is in the news once the first packet has arrived.
    pub fn connect(&mut self, from: NodeId, to: NodeAddress) -> StreamEnd {
        self.opened += 1;
        self.connections
            .insert(self.opened, Box::new(Connection::new(self.address(from), to, self.seed.index(self.opened))));
        self.changed.insert(self.opened);
        StreamEnd(self.opened, 0)
    }

    fn end(&self, StreamEnd(id, side): StreamEnd) -> &End {
        &self.connections[&id].ends[side]
    }

    fn end_mut(&mut self, StreamEnd(id, side): StreamEnd) -> &mut End {
        &mut self.connections.get_mut(&id).expect("a connection lasts until both ends are closed").ends[side]
    }

    fn send(&mut self, end: StreamEnd, segment: Segment) {
        if self.end(end).can_send() {
            self.end_mut(end).push(segment);
            self.changed.insert(end.0);
        }
    }

    /// Whether an attempt to connect has arrived at this end since the last call. It arrives again if its answer is lost.
    pub fn take_attempt(&mut self, end: StreamEnd) -> bool {
        std::mem::take(&mut self.end_mut(end).has_attempt)
    }

    /// Answers an attempt to connect.
    pub fn accept(&mut self, end: StreamEnd) {
        if self.end(end).state == StreamState::Opening {
            self.end_mut(end).state = StreamState::Open;
            self.send(end, Segment::SynAck);
        }
    }

    /// Sends bytes, whether or not there is [space](Streams::has_space).
    pub fn write(&mut self, end: StreamEnd, bytes: Vec<u8>) {
        if !bytes.is_empty() {
            self.send(end, Segment::Data(bytes));
        }
    }

    /// Takes the bytes that have arrived.
    pub fn read(&mut self, end: StreamEnd) -> Vec<u8> {
        if !self.has_space(end.peer()) && !self.end(end).inbox.is_empty() {
            self.news.insert(end.peer());
        }
        if self.end_mut(end.peer()).window_closed_at.take().is_some() && self.end(end.peer()).timeouts.lingers {
            self.news.insert(end.peer());
        }
        std::mem::take(&mut self.end_mut(end).inbox)
    }

    /// Tells the peer that nothing more follows. The end can still read.
    pub fn shut_down(&mut self, end: StreamEnd) {
        self.send(end, Segment::Fin);
    }

    /// Gives an end up. What it has written still arrives. It must not be used afterwards.
    pub fn close(&mut self, end: StreamEnd) {
        let is_orderly = self.end(end).inbox.is_empty() && self.end(end).state != StreamState::Opening;
        self.release(end, if is_orderly { Segment::Fin } else { Segment::Reset });
    }

    /// The same with a reset, which also refuses an attempt to connect.
    pub fn reset(&mut self, end: StreamEnd) {
        self.release(end, Segment::Reset);
    }

    fn release(&mut self, end: StreamEnd, last: Segment) {
        self.send(end, last);
        self.end_mut(end).has_owner = false;
        if self.end(end).is_stalled {
            self.changed.insert(end.0);
        }
        if !self.has_peer(end) {
            let due = self.connections.remove(&end.0).and_then(|connection| connection.due);
            due.into_iter().for_each(|at| _ = self.due.remove(&(at, end.0)));
        } else if self.end(end.peer()).watches_peer {
            self.news.insert(end.peer());
        }
    }

    /// The state of an end. It stays open until its bytes are read.
    pub fn state(&self, end: StreamEnd) -> StreamState {
        if self.end(end).inbox.is_empty() { self.end(end).state } else { StreamState::Open }
    }

    /// Whether the peer's window lets an end write.
    pub fn has_space(&self, end: StreamEnd) -> bool {
        self.end(end).has_space(self.end(end.peer()))
    }

    /// Whether the peer has acknowledged all that an end has sent.
    pub fn is_acknowledged(&self, end: StreamEnd) -> bool {
        self.end(end).is_acknowledged()
    }

    /// Whether a connection that both owners still have waits for the retransmission timer after a cut.
    pub fn is_backing_off(&self) -> bool {
        self.connections.values().any(|connection| connection.is_backing_off())
    }

    /// The node of an end.
    pub fn node(&self, end: StreamEnd) -> NodeId {
        self.end(end).address.node
    }

    /// Lets an end use the links of another node from now on.
    pub fn set_node(&mut self, end: StreamEnd, node: NodeId) {
        self.end_mut(end).address = self.address(node);
    }

    /// Sets the options of an end.
    pub fn set_timeouts(&mut self, end: StreamEnd, timeouts: TcpTimeouts) {
        if std::mem::replace(&mut self.end_mut(end).timeouts, timeouts) != timeouts {
            self.changed.insert(end.0);
        }
    }

    /// Also puts an end into the news when [`Streams::delivered`] or [`Streams::has_peer`] changes. No program could know
    /// those, but checks need them.
    pub fn watch_peer(&mut self, end: StreamEnd) {
        self.end_mut(end).watches_peer = true;
    }

    /// The number of an end's bytes that have reached the peer's owner.
    pub fn delivered(&self, end: StreamEnd) -> u64 {
        self.end(end).delivered
    }

    /// Whether the other end has an owner that has not closed it.
    pub fn has_peer(&self, end: StreamEnd) -> bool {
        self.end(end.peer()).has_owner
    }

    /// The ends that have changed since the last call.
    pub fn take_news(&mut self) -> Vec<StreamEnd> {
        let news = std::mem::take(&mut self.news).into_iter();
        news.filter(|end| self.connections.contains_key(&end.0) && self.end(*end).has_owner).collect()
    }

    /// Whether something waits to be carried or taken now.
    pub fn is_waiting(&self) -> bool {
        !self.changed.is_empty() || !self.news.is_empty()
    }

    /// When the streams must be carried next, unless something happens before.
    pub fn due(&self) -> Option<Time> {
        self.due.first().map(|(at, _)| Time(*at))
    }

    /// Takes up a fault that the kernel has performed.
    pub fn apply(&mut self, fault: Fault) {
        match fault {
            Fault::PowerLoss { node } => self.set_power(node, false),
            Fault::Restart { node } => self.set_power(node, true),
            Fault::Reset { a, b, .. } if a != b => self.forget(|ends| ends == [a, b] || ends == [b, a]),
            Fault::HalfOpen { node, peer } if node != peer => self.forget(|ends| ends == [node, peer]),
            Fault::Heal { .. } | Fault::HealAll => self.changed.extend(self.connections.keys().copied()),
            _ => {}
        }
    }

    /// A host that loses power forgets its connections without notice, and answers nothing until it is on again.
    pub fn set_power(&mut self, node: NodeId, is_on: bool) {
        if std::mem::replace(&mut self.cards.entry(node).or_default().is_off, !is_on) == is_on {
            self.forget(|[own, _]| own == node && !is_on);
            self.changed.extend(self.connections.keys().copied());
        }
    }

    /// Replaces what a cut holds back of a node's bytes by a reset. Linux does that when a process ends with unread bytes.
    pub fn discard_held(&mut self, node: NodeId) {
        for (&id, connection) in &mut self.connections {
            for (side, end) in
                connection.ends.iter_mut().enumerate().filter(|(_, end)| end.address.node == node && end.is_held())
            {
                end.fail(StreamState::Reset);
                end.push(Segment::Reset);
                self.changed.insert(id);
                self.news.insert(StreamEnd(id, side));
            }
        }
    }

    /// Gives a node another address. Nothing answers at its earlier ones.
    pub fn change_address(&mut self, node: NodeId) {
        self.cards.entry(node).or_default().moves += 1;
    }

    /// Sets the share of a node's packets that are lost, and whether all its attempts to connect are.
    pub fn set_losses(&mut self, node: NodeId, percent: u32, drops_syns: bool) {
        let card = self.cards.entry(node).or_default();
        (card.loss_percent, card.drops_syns) = (percent, drops_syns);
    }

    /// Resets the ends that are chosen by their own node and that of their peer.
    fn forget(&mut self, is_chosen: impl Fn([NodeId; 2]) -> bool) {
        for (&id, connection) in &mut self.connections {
            for side in 0..2 {
                if is_chosen([side, 1 - side].map(|side| connection.ends[side].address.node)) {
                    connection.ends[side].fail(StreamState::Reset);
                    self.changed.insert(id);
                    self.news.insert(StreamEnd(id, side));
                }
            }
        }
    }

    pub(super) fn carry(&mut self, now: u64, links: &mut Links, config: &NetConfig) {
        while let Some(&(_, id)) = self.due.first().filter(|(at, _)| *at <= now) {
            self.due.pop_first();
            self.changed.insert(id);
        }
        let mut around = Surroundings { now, links, config, cards: &self.cards };
        for id in std::mem::take(&mut self.changed) {
            let Some(connection) = self.connections.get_mut(&id) else { continue };
            connection.due.into_iter().for_each(|at| _ = self.due.remove(&(at, id)));
            let has_news = connection.advance(&mut around);
            self.news.extend((0..2).filter(|side| has_news[*side]).map(|side| StreamEnd(id, side)));
            self.due.extend(connection.due.map(|at| (at, id)));
        }
    }
}
