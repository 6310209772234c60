//! A client's connections on one lane: at most one to each broker, each with many requests in flight.
//!
//! Kafka answers the requests of a connection in order. So answers are matched first in, first out, without correlation
//! ids.

use std::collections::VecDeque;
use std::ops::ControlFlow;

use tribunal_common::{DynFx, lanes, timers};
use tribunal_contract::{ConnId, Effects, Event, IndexedMap, Lane, NodeId, Span, TimerId};
use tribunal_protocol::{Message, RequestBody, ResponseBody};

use crate::{NetConfig, backoff};

/// All connections of one lane. `C` is the state that the client keeps for a request until it is answered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Links<C> {
    lane: Lane,
    request_timeout: Span,
    backoff: Span,
    backoff_max: Span,
    links: IndexedMap<NodeId, Link<C>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Link<C> {
    stage: Stage,
    /// The number of failed attempts to connect in a row.
    failures: u8,
    /// Whether a quota of the broker holds back new requests (KIP-219).
    is_throttled: bool,
    calls: VecDeque<Call<C>>,
}

/// A request in flight.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Call<C> {
    what: C,
    /// The maximum time until its answer, counted from when it is the oldest request.
    timeout: Span,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    Closed,
    Connecting,
    Up(ConnId),
    BackingOff,
}

/// The time until a request could be sent, the shortest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Readiness {
    /// Now, behind `calls` other requests.
    Up { calls: usize },
    /// Once the connection that is being opened is up, or a throttle is over.
    Connecting,
    /// After a new connection was opened.
    Closed,
    /// After the backoff of a failed connection attempt.
    BackingOff,
}

/// The meaning of an event for the client.
#[derive(Debug)]
pub(crate) enum Heard<C> {
    /// A broker has answered this request.
    Answered(NodeId, C, ResponseBody),
    /// No connection to a broker could be opened.
    Refused(NodeId),
    /// The connection to a broker was lost, or was closed because no answer came in time. These requests were in flight
    /// on it, oldest first.
    Lost(NodeId, VecDeque<C>),
    /// The event means nothing to the client.
    Nothing,
}

impl<C> Links<C> {
    pub(crate) fn new(lane: Lane, config: &NetConfig) -> Links<C> {
        Links {
            lane,
            request_timeout: config.request_timeout,
            backoff: config.reconnect_backoff,
            backoff_max: config.reconnect_backoff_max,
            links: IndexedMap::new(),
        }
    }

    /// Handles an event of the lane's connections or of their timers. Returns any other event.
    pub(crate) fn hear<I>(
        &mut self,
        event: Event<Message, I>,
        fx: &mut DynFx<'_>,
    ) -> ControlFlow<Heard<C>, Event<Message, I>> {
        ControlFlow::Break(match event {
            Event::Up { conn, peer, inbound: false } if self.owns(conn, peer) => {
                self.up(fx, conn, peer);
                Heard::Nothing
            }
            Event::Refused { peer, lane } if lane == self.lane => {
                self.refused(fx, peer);
                Heard::Refused(peer)
            }
            Event::Down { conn, peer } if self.owns(conn, peer) => {
                self.down(fx, conn, peer).map_or(Heard::Nothing, |lost| Heard::Lost(peer, lost))
            }
            Event::Msg { conn, peer, msg } if self.owns(conn, peer) => match msg {
                Message::Response { body, .. } => {
                    let throttle = Span::from_millis(body.throttle_time_ms().max(0) as u64);
                    self.answered(fx, conn, peer, throttle)
                        .map_or(Heard::Nothing, |call| Heard::Answered(peer, call, body))
                }
                Message::Request { .. } => Heard::Nothing,
            },
            Event::Timer(id) if self.owns_timer(id) => self.timer_fired(fx, id),
            other => return ControlFlow::Continue(other),
        })
    }

    fn owns(&self, conn: ConnId, peer: NodeId) -> bool {
        conn.lane == self.lane && conn.acceptor == peer
    }

    fn owns_timer(&self, id: TimerId) -> bool {
        matches!(id.class, timers::CLIENT_BACKOFF | timers::CLIENT_REQUEST)
            && id.index % lanes::COUNT == u32::from(self.lane.0)
    }

    pub(crate) fn readiness(&self, peer: NodeId) -> Readiness {
        match self.links.get(&peer) {
            None => Readiness::Closed,
            Some(link) => match link.stage {
                Stage::Up(_) if link.is_throttled => Readiness::Connecting,
                Stage::Up(_) => Readiness::Up { calls: link.calls.len() },
                Stage::Connecting => Readiness::Connecting,
                Stage::Closed => Readiness::Closed,
                Stage::BackingOff => Readiness::BackingOff,
            },
        }
    }

    /// Whether a request can be sent now with fewer than `max` others before it. Opens a connection if there is none.
    pub(crate) fn ready(&mut self, fx: &mut DynFx<'_>, peer: NodeId, max: usize) -> bool {
        match self.readiness(peer) {
            Readiness::Up { calls } => calls < max,
            Readiness::Closed => {
                self.connect(fx, peer);
                false
            }
            Readiness::Connecting | Readiness::BackingOff => false,
        }
    }

    fn connect(&mut self, fx: &mut DynFx<'_>, peer: NodeId) {
        let new = Link { stage: Stage::Closed, failures: 0, is_throttled: false, calls: VecDeque::new() };
        self.links.entry(peer).or_insert(new).stage = Stage::Connecting;
        fx.connect(peer, self.lane);
    }

    /// Sends a request on a connection that is up. `call` is returned with its answer or its loss.
    pub(crate) fn send(&mut self, fx: &mut DynFx<'_>, peer: NodeId, version: i16, body: RequestBody, call: C) {
        self.send_within(fx, peer, version, body, call, self.request_timeout);
    }

    /// Like [`Links::send`], for a request whose answer may take longer than `request.timeout.ms` because the broker
    /// parks it.
    pub(crate) fn send_within(
        &mut self,
        fx: &mut DynFx<'_>,
        peer: NodeId,
        version: i16,
        body: RequestBody,
        call: C,
        timeout: Span,
    ) {
        let timer = self.timer(timers::CLIENT_REQUEST, peer);
        let Some((conn, link)) = self.up_mut(peer) else { return };
        fx.send(conn, Message::Request { version, body });
        link.calls.push_back(Call { what: call, timeout });
        if link.calls.len() == 1 {
            fx.set_timer(timer, timeout, timeout);
        }
    }

    /// Sends a request that gets no answer by protocol.
    pub(crate) fn send_unanswered(&mut self, fx: &mut DynFx<'_>, peer: NodeId, version: i16, body: RequestBody) {
        if let Some((conn, _)) = self.up_mut(peer) {
            fx.send(conn, Message::Request { version, body });
        }
    }

    fn up(&mut self, fx: &mut DynFx<'_>, conn: ConnId, peer: NodeId) {
        match self.links.get_mut(&peer) {
            Some(link) if link.stage == Stage::Connecting => {
                link.stage = Stage::Up(conn);
                link.failures = 0;
            }
            _ => fx.close(conn),
        }
    }

    fn refused(&mut self, fx: &mut DynFx<'_>, peer: NodeId) {
        if self.links.get(&peer).is_some_and(|link| link.stage == Stage::Connecting) {
            self.back_off(fx, peer);
        }
    }

    /// The requests that were in flight on a lost connection, oldest first. `None` if the connection is not in use.
    fn down(&mut self, fx: &mut DynFx<'_>, conn: ConnId, peer: NodeId) -> Option<VecDeque<C>> {
        let link = self.links.get_mut(&peer)?;
        if link.stage != Stage::Up(conn) {
            return None;
        }
        let lost = std::mem::take(&mut link.calls);
        if !lost.is_empty() {
            fx.cancel_timer(self.timer(timers::CLIENT_REQUEST, peer));
        }
        self.back_off(fx, peer);
        Some(without_timeouts(lost))
    }

    /// The request that an answer on this connection belongs to.
    fn answered(&mut self, fx: &mut DynFx<'_>, conn: ConnId, peer: NodeId, throttle: Span) -> Option<C> {
        let timer = self.timer(timers::CLIENT_REQUEST, peer);
        let (open, link) = self.up_mut(peer)?;
        if open != conn {
            return None;
        }
        let call = link.calls.pop_front()?;
        if throttle > Span::ZERO {
            link.is_throttled = true;
            fx.set_timer(TimerId { class: timers::CLIENT_BACKOFF, ..timer }, throttle, throttle);
        }
        match link.calls.front() {
            None => fx.cancel_timer(timer),
            // A throttling broker reads the next request only afterwards.
            Some(next) => fx.set_timer(timer, next.timeout + throttle, next.timeout + throttle),
        }
        Some(call.what)
    }

    fn timer_fired(&mut self, fx: &mut DynFx<'_>, id: TimerId) -> Heard<C> {
        let peer = NodeId(id.index / lanes::COUNT);
        let Some(link) = self.links.get_mut(&peer) else { return Heard::Nothing };
        match (id.class, link.stage) {
            (timers::CLIENT_BACKOFF, Stage::BackingOff) => {
                link.stage = Stage::Closed;
                Heard::Nothing
            }
            (timers::CLIENT_BACKOFF, Stage::Up(_)) => {
                link.is_throttled = false;
                Heard::Nothing
            }
            (timers::CLIENT_REQUEST, Stage::Up(conn)) if !link.calls.is_empty() => {
                let lost = std::mem::take(&mut link.calls);
                fx.close(conn);
                self.back_off(fx, peer);
                Heard::Lost(peer, without_timeouts(lost))
            }
            _ => Heard::Nothing,
        }
    }

    /// Closes a connection whose peer is silent or violates the protocol. Returns the requests that were in flight on it.
    pub(crate) fn abandon(&mut self, fx: &mut DynFx<'_>, peer: NodeId) -> VecDeque<C> {
        let Some((conn, link)) = self.up_mut(peer) else { return VecDeque::new() };
        let lost = std::mem::take(&mut link.calls);
        fx.close(conn);
        fx.cancel_timer(self.timer(timers::CLIENT_REQUEST, peer));
        self.back_off(fx, peer);
        without_timeouts(lost)
    }

    /// Whether any connection is up.
    pub(crate) fn has_connection(&self) -> bool {
        self.links.values().any(|link| matches!(link.stage, Stage::Up(_)))
    }

    /// The brokers of all connections, ascending.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        self.links.keys().copied().collect()
    }

    /// All requests in flight, ordered by broker.
    pub(crate) fn calls_mut(&mut self) -> impl Iterator<Item = &mut C> {
        self.links.values_mut().flat_map(|link| link.calls.iter_mut().map(|call| &mut call.what))
    }

    fn back_off(&mut self, fx: &mut DynFx<'_>, peer: NodeId) {
        let id = self.timer(timers::CLIENT_BACKOFF, peer);
        let Some(link) = self.links.get_mut(&peer) else { return };
        (link.stage, link.is_throttled) = (Stage::BackingOff, false);
        link.failures = backoff::bump(link.failures, self.backoff, self.backoff_max);
        let (min, max) = backoff::range(self.backoff, self.backoff_max, link.failures);
        fx.set_timer(id, min, max);
    }

    fn up_mut(&mut self, peer: NodeId) -> Option<(ConnId, &mut Link<C>)> {
        let link = self.links.get_mut(&peer)?;
        match link.stage {
            Stage::Up(conn) => Some((conn, link)),
            _ => None,
        }
    }

    fn timer(&self, class: u8, peer: NodeId) -> TimerId {
        TimerId { class, index: lanes::index(peer, self.lane) }
    }
}

fn without_timeouts<C>(calls: VecDeque<Call<C>>) -> VecDeque<C> {
    calls.into_iter().map(|call| call.what).collect()
}
