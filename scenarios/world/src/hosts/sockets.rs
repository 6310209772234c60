//! The sockets of one process, as the commands and events of its machine.

use std::collections::VecDeque;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll};

use tribunal_common::lanes;
use tribunal_contract::{ConnId, Event, Lane, NodeId, SortedMap, Span, Time};
use tribunal_protocol::Message;
use tribunal_sim::Command;

use super::Hub;
use super::connection::Connection;
use crate::node::NodeInput;
use crate::node::packet::Packet;
use crate::outside::simulator::{CONTROL_HOST, Listener, Local, Socket};

/// About the connect timeout of our own simulator.
const CONNECT_TIMEOUT: Span = Span::from_secs(4);

type Opening = Local<io::Result<Box<dyn Socket>>>;

enum Listening {
    No,
    Binding(Local<io::Result<Listener>>),
    Accepting(Listener, Opening),
}

pub(crate) struct Sockets {
    hub: Rc<Hub>,
    node: NodeId,
    listening: Listening,
    /// With the deadline, until the machine is told of a timeout. The next attempt then takes this one over, because turmoil
    /// panics if a long hold releases too many at once.
    opening: Vec<(NodeId, Lane, Option<Time>, Opening)>,
    /// Accepted connections without a request, whose caller is unknown.
    accepted: Vec<Connection>,
    open: SortedMap<ConnId, Connection>,
    closing: Vec<Connection>,
    /// Those of a host without power. Their peers learn of it when it is back.
    silent: Vec<Connection>,
    events: VecDeque<Event<Packet, NodeInput>>,
}

impl Sockets {
    pub(crate) fn new(hub: Rc<Hub>, node: NodeId) -> Sockets {
        let (opening, accepted, open, closing, silent, events) = Default::default();
        Sockets { hub, node, listening: Listening::No, opening, accepted, open, closing, silent, events }
    }

    /// Performs a command of the node's machine on its sockets. Returns whether there is something new to poll.
    pub(crate) fn perform(&mut self, command: Command<Packet>, cx: &mut Context<'_>) -> bool {
        let (hub, node) = (self.hub.clone(), self.node);
        match command {
            Command::Send(conn, Packet(mut message)) => {
                if let (Some(real), Message::Request { version, body }) = (&hub.real, &mut *message) {
                    real.adapt(conn.acceptor, version, body);
                }
                self.open.get_mut(&conn).into_iter().for_each(|connection| connection.send(&message, cx));
                return false;
            }
            Command::Start => {
                self.silent.clear();
                if hub.hosts.get(node.index()).is_some_and(|host| host != CONTROL_HOST) {
                    self.listening = Listening::Binding(hub.simulator.listen());
                }
            }
            Command::Crash => *self = Sockets::new(hub, node),
            Command::PowerLoss => {
                let silent = std::mem::take(&mut self.open).into_values().collect();
                *self = Sockets { silent, ..Sockets::new(hub, node) };
            }
            Command::Connect(peer, lane) => self.connect(peer, lane),
            Command::Close(closed) => {
                self.closing.extend(self.open.remove(&closed));
                self.events.retain(
                    |event| !matches!(event, Event::Msg { conn, .. } | Event::Down { conn, .. } if *conn == closed),
                );
            }
            Command::Reset(peer) => {
                let reset = self.open.extract_if(.., |conn, _| peer_of(*conn, node) == peer);
                self.events.extend(reset.map(|(conn, _)| Event::Down { conn, peer }));
            }
        }
        true
    }

    /// Begins to connect to a peer, or takes over a pending attempt that has timed out. A node without a host refuses.
    fn connect(&mut self, peer: NodeId, lane: Lane) {
        let deadline = Some(self.hub.now() + CONNECT_TIMEOUT);
        let timed_out = self.opening.iter_mut().find(|(to, on, until, _)| (*to, *on, *until) == (peer, lane, None));
        if let Some((_, _, until, _)) = timed_out {
            *until = deadline;
            return;
        }
        let host = if peer == self.node { None } else { self.hub.hosts.get(peer.index()) };
        let Some(host) = host else { return self.events.push_back(Event::Refused { peer, lane }) };
        let opening = match &self.hub.real {
            Some(real) => real.connect_from(self.node, peer),
            None => self.hub.simulator.connect(host.clone()),
        };
        self.opening.push((peer, lane, deadline, opening));
    }

    /// Collects the events of every socket.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) {
        self.accept(cx);
        self.identify(cx);
        self.finish_connects(cx);
        self.receive(cx);
        self.closing.retain_mut(|connection| !connection.flush(cx));
    }

    /// Tells the machine of each attempt to connect that has succeeded, failed or timed out. One that has timed out stays
    /// while it is pending, without a deadline, and the machine hears no more of it.
    fn finish_connects(&mut self, cx: &mut Context<'_>) {
        let Sockets { hub, node, opening, open, events, .. } = self;
        opening.retain_mut(|&mut (peer, lane, ref mut deadline, ref mut opening)| {
            let polled = opening.as_mut().poll(cx);
            let is_pending = polled.is_pending();
            match (polled, *deadline) {
                (_, None) => {}
                (Poll::Pending, Some(deadline)) if hub.now() < deadline => {}
                (Poll::Ready(Ok(socket)), _) => {
                    let conn = ConnId { initiator: *node, acceptor: peer, lane, attempt: hub.attempt() };
                    let mut connection = Connection::new(socket, Some(conn));
                    connection.client_id =
                        hub.real.as_ref().and_then(|real| real.client_id(*node)).or(connection.client_id);
                    open.insert(conn, connection);
                    events.push_back(Event::Up { conn, peer, inbound: false });
                }
                _ => {
                    *deadline = None;
                    events.push_back(Event::Refused { peer, lane });
                }
            }
            is_pending
        });
    }

    /// Queues the messages that have arrived on open connections, and drops the connections that their peers have closed.
    fn receive(&mut self, cx: &mut Context<'_>) {
        let Sockets { node, open, events, .. } = self;
        open.retain(|&conn, connection| {
            let peer = peer_of(conn, *node);
            while let Poll::Ready(message) = connection.poll_next(cx) {
                let Some(message) = message else {
                    events.push_back(Event::Down { conn, peer });
                    return false;
                };
                events.push_back(Event::Msg { conn, peer, msg: Packet(Box::new(message)) });
            }
            true
        });
    }

    /// Finishes binding the port, and accepts the connections that wait at it. An error ends the listening.
    fn accept(&mut self, cx: &mut Context<'_>) {
        if let Listening::Binding(binding) = &mut self.listening
            && let Poll::Ready(bound) = binding.as_mut().poll(cx)
        {
            let listener = bound.expect("a node's host runs nothing else");
            let next = listener();
            self.listening = Listening::Accepting(listener, next);
        }
        while let Listening::Accepting(listener, next) = &mut self.listening
            && let Poll::Ready(accepted) = next.as_mut().poll(cx)
        {
            *next = listener();
            match accepted {
                Ok(socket) => self.accepted.push(Connection::new(socket, None)),
                Err(_) => self.listening = Listening::No,
            }
        }
    }

    /// Opens the accepted connections whose first request has come.
    fn identify(&mut self, cx: &mut Context<'_>) {
        for mut connection in std::mem::take(&mut self.accepted) {
            match connection.poll_next(cx) {
                Poll::Pending => self.accepted.push(connection),
                Poll::Ready(None) => {}
                Poll::Ready(Some(message)) => {
                    let Some(conn) = connection.named(self.node).or_else(|| self.foreign()) else { continue };
                    let (peer, msg) = (conn.initiator, Packet(Box::new(message)));
                    self.events.extend([Event::Up { conn, peer, inbound: true }, Event::Msg { conn, peer, msg }]);
                    self.open.insert(conn, connection);
                }
            }
        }
    }

    /// The id of a foreign client's connection. All such clients are one node, with a lane for each connection. When none is
    /// free the oldest connection goes, which a partition has probably left behind.
    fn foreign(&mut self) -> Option<ConnId> {
        let initiator = self.hub.guests.borrow().first()?.1;
        let taken = || self.open.keys().filter(|conn| conn.initiator == initiator);
        let is_free = |lane: &Lane| !lanes::is_of_brokers(*lane) && taken().all(|conn| conn.lane != *lane);
        let lane = match (0..=u8::MAX).map(Lane).find(is_free) {
            Some(lane) => lane,
            None => {
                let conn = *taken().min_by_key(|conn| conn.attempt)?;
                self.open.remove(&conn);
                self.events.push_back(Event::Down { conn, peer: initiator });
                conn.lane
            }
        };
        Some(ConnId { initiator, acceptor: self.node, lane, attempt: self.hub.attempt() })
    }

    pub(crate) fn next_event(&mut self) -> Option<Event<Packet, NodeInput>> {
        self.events.pop_front()
    }

    /// The time at which the next attempt to connect times out.
    pub(crate) fn deadline(&self) -> Option<Time> {
        self.opening.iter().filter_map(|(_, _, deadline, _)| *deadline).min()
    }
}

fn peer_of(conn: ConnId, node: NodeId) -> NodeId {
    if conn.initiator == node { conn.acceptor } else { conn.initiator }
}
