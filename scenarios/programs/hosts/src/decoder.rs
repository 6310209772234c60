//! The network layer of our simulated brokers, for programs. It turns the bytes that reach a broker into messages, and back.
//!
//! The messages use a connection of the kernel that takes no time, so that checks and request faults see them like any other.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use tribunal_common::lanes;
use tribunal_contract::{ConnId, Event, Lane, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{
    Bytes, Frames, Message, ResponseBody, Str, decode_request, encode_response, encode_unsupported_api_versions,
};
use tribunal_security::refuse_sasl;
use tribunal_sim::streams::{StreamEnd, StreamState, Streams};

use crate::Attempt;
use crate::host_machine::{Mail, Order};

/// Whoever keeps track of the programs' connections to our brokers.
pub trait Callers {
    /// A program has opened a connection from this local port.
    fn connected(&self, conn: ConnId, port: &Arc<u16>);
    /// Reports the `client.id` that a connection uses. `None` stands for a null id.
    fn name(&self, conn: ConnId, client_id: Option<&Str>);
    /// The program gets a response.
    fn received(&self, conn: ConnId, response: &ResponseBody);
    /// A broker or a fault has ended the connection. [`Callers::closed`] follows.
    fn disconnected(&self, _: ConnId) {}
    /// The connection is gone, whichever side has ended it.
    fn closed(&self, conn: ConnId);
}

/// What the decoder uses while the programs stand still.
pub(crate) struct Ends<'e> {
    pub(crate) now: Time,
    pub(crate) streams: &'e mut Streams,
    pub(crate) mail: &'e mut Mail,
    pub(crate) requests: &'e dyn Callers,
}

#[derive(Default)]
pub(crate) struct Decoder {
    /// By their ends at the brokers.
    connections: SortedMap<StreamEnd, Box<Connection>>,
    /// The end of each lane in use, by host and broker.
    lanes: SortedMap<(NodeId, NodeId, Lane), StreamEnd>,
    /// The connections that have something to do.
    pub(crate) busy: SortedSet<StreamEnd>,
    attempts: u64,
    /// `connections.max.idle.ms`, and a time before which no connection reaches it.
    pub(crate) max_idle: Option<Span>,
    pub(crate) due: Option<Time>,
    pub(crate) notes: BTreeSet<&'static str>,
}

struct Connection {
    host: NodeId,
    broker: NodeId,
    stage: Stage,
    /// When it last had a request or a response.
    used: Time,
    port: Arc<u16>,
    client_id: Option<Str>,
    frames: Frames,
    owed: VecDeque<Owed>,
    /// The bytes of all responses, and the responses that have not reached the program, each with the position of its end.
    written: u64,
    under_way: VecDeque<(u64, ResponseBody)>,
}

#[derive(Clone, Copy)]
enum Stage {
    Opening,
    Open(ConnId),
    /// The broker has closed it.
    Ended(Option<ConnId>),
}

/// A response that the program waits for.
enum Owed {
    /// The broker's, to the request with this correlation id and version.
    Response(i32, i16),
    /// One that a broker's network layer gives.
    Frame(Bytes),
}

impl Connection {
    fn write(&mut self, end: StreamEnd, frame: &[u8], ends: &mut Ends<'_>) {
        (self.written, self.used) = (self.written + frame.len() as u64, ends.now);
        ends.streams.write(end, frame.to_vec());
    }

    fn write_own_responses(&mut self, end: StreamEnd, ends: &mut Ends<'_>) {
        while let Some(Owed::Frame(frame)) = self.owed.pop_front_if(|owed| matches!(owed, Owed::Frame(_))) {
            self.write(end, &frame, ends);
        }
    }
}

impl Decoder {
    pub(crate) fn accept(&mut self, Attempt { end, from, to, from_port, .. }: Attempt, ends: &mut Ends<'_>) {
        let (client_id, owed, written, under_way) = Default::default();
        let mut connection = Connection {
            host: from,
            broker: to,
            stage: Stage::Opening,
            used: ends.now,
            port: from_port,
            client_id,
            frames: Frames::new(MAX_FRAME),
            owed,
            written,
            under_way,
        };
        ends.streams.watch_peer(end);
        self.open(end, &mut connection, ends);
        self.connections.insert(end, Box::new(connection));
        self.busy.insert(end);
        self.due = self.due.or(self.max_idle.map(|idle| ends.now + idle));
    }

    fn open(&mut self, end: StreamEnd, connection: &mut Connection, ends: &mut Ends<'_>) {
        let Connection { host, broker, .. } = *connection;
        // A lane is used again as late as possible, because a paused node may not have closed its last connection.
        self.attempts += 1;
        let (first, count) = (u64::from(lanes::COUNT), 256 - u64::from(lanes::COUNT));
        let mut lanes = (0..count).map(|step| Lane((first + (self.attempts + step) % count) as u8));
        let Some(lane) = lanes.find(|lane| !self.lanes.contains_key(&(host, broker, *lane))) else {
            self.notes
                .insert("a connection was refused, because a host may have only 240 to one broker in simulated time");
            return self.end(connection, ends);
        };
        self.lanes.insert((host, broker, lane), end);
        ends.mail.orders.entry(host).or_default().push(Order::Connect(broker, lane));
        connection.stage = Stage::Opening;
    }

    /// Ends the broker's side. The lane of an attempt stays taken until the kernel answers.
    fn end(&mut self, connection: &mut Connection, ends: &mut Ends<'_>) {
        connection.stage = Stage::Ended(match connection.stage {
            Stage::Open(conn) => {
                ends.mail.orders.entry(connection.host).or_default().push(Order::Close(conn));
                self.lanes.remove(&(connection.host, connection.broker, conn.lane));
                Some(conn)
            }
            Stage::Opening => None,
            Stage::Ended(conn) => conn,
        });
    }

    /// Takes what the hosts' machines have got from the brokers.
    fn receive(&mut self, host: NodeId, event: Event<Message, ()>, ends: &mut Ends<'_>) {
        let key = match &event {
            Event::Up { conn, .. } | Event::Down { conn, .. } | Event::Msg { conn, .. } => {
                (host, conn.acceptor, conn.lane)
            }
            Event::Refused { peer, lane } => (host, *peer, *lane),
            _ => return,
        };
        let Some(&end) = self.lanes.get(&key) else { return };
        let Some(mut connection) = self.connections.remove(&end) else {
            self.lanes.remove(&key);
            if let Event::Up { conn, .. } = event {
                ends.mail.orders.entry(host).or_default().push(Order::Close(conn));
            }
            return;
        };
        match (event, connection.stage) {
            (Event::Up { conn, .. }, Stage::Opening) => {
                connection.stage = Stage::Open(conn);
                ends.requests.connected(conn, &connection.port);
                ends.streams.accept(end);
            }
            (Event::Refused { .. }, Stage::Opening) => {
                self.lanes.remove(&key);
                self.end(&mut connection, ends);
            }
            (Event::Down { conn, .. }, Stage::Open(own)) if conn == own => self.end(&mut connection, ends),
            (Event::Msg { conn, msg: Message::Response { body, .. }, .. }, Stage::Open(own)) if conn == own => {
                if let Some(Owed::Response(correlation_id, version)) = connection.owed.pop_front()
                    && let Ok(frame) = encode_response(correlation_id, version, &body)
                {
                    connection.write(end, &frame, ends);
                    connection.under_way.push_back((connection.written, body));
                    connection.write_own_responses(end, ends);
                } else {
                    self.end(&mut connection, ends);
                }
            }
            _ => {}
        }
        self.connections.insert(end, connection);
        self.busy.insert(end);
    }

    fn end_all(&mut self, is_chosen: impl Fn(&Connection) -> bool, ends: &mut Ends<'_>) {
        for (end, mut connection) in Vec::from_iter(self.connections.extract_if(.., |_, one| is_chosen(one))) {
            self.end(&mut connection, ends);
            self.connections.insert(end, connection);
            self.busy.insert(end);
        }
    }

    /// Moves what has come from either side.
    pub(crate) fn advance(&mut self, ends: &mut Ends<'_>) {
        for (host, event) in std::mem::take(&mut ends.mail.events) {
            match event {
                Some(event) => self.receive(host, event, ends),
                None => {
                    self.end_all(|one| one.host == host, ends);
                    self.lanes.retain(|(own, ..), _| *own != host);
                }
            }
        }
        let now = ends.now;
        if let Some(idle) = self.max_idle.filter(|_| self.due.is_some_and(|due| due <= now)) {
            self.end_all(|one| one.used + idle <= now, ends);
            self.due = self.connections.values().map(|one| one.used + idle).filter(|due| *due > now).min();
        }
        for end in std::mem::take(&mut self.busy) {
            let Some(mut connection) = self.connections.remove(&end) else { continue };
            if self.advance_one(end, &mut connection, ends) {
                self.connections.insert(end, connection);
            }
        }
    }

    /// Returns whether the connection still exists.
    fn advance_one(&mut self, end: StreamEnd, connection: &mut Connection, ends: &mut Ends<'_>) -> bool {
        let (host, is_abandoned, stage) =
            (ends.streams.node(end.peer()), !ends.streams.has_peer(end), connection.stage);
        match stage {
            // It has moved to the node of its client id.
            Stage::Open(conn) if host != connection.host => {
                self.end(connection, ends);
                ends.requests.closed(conn);
                connection.host = host;
                self.open(end, connection, ends);
            }
            Stage::Open(conn) if self.read_requests((end, conn), connection, ends).is_none() => {
                self.end(connection, ends)
            }
            _ => {}
        }
        let state = ends.streams.state(end);
        if !matches!(state, StreamState::Open | StreamState::Opening) {
            self.end(connection, ends);
        }
        let has_ended = matches!(connection.stage, Stage::Ended(_));
        if let Stage::Open(conn) | Stage::Ended(Some(conn)) = connection.stage {
            while let Some((_, body)) =
                connection.under_way.pop_front_if(|(until, _)| *until <= ends.streams.delivered(end))
            {
                ends.requests.received(conn, &body);
            }
            if is_abandoned || has_ended && (state != StreamState::Open || connection.under_way.is_empty()) {
                connection.under_way.clear();
                // A program may have seen a reset, and closed its end, before this look.
                if !is_abandoned || state == StreamState::Reset {
                    ends.requests.disconnected(conn);
                }
                ends.requests.closed(conn);
            }
        }
        let is_over = has_ended && connection.under_way.is_empty();
        if is_over {
            ends.streams.close(end);
        } else if has_ended {
            ends.streams.shut_down(end);
        }
        !is_over
    }

    /// Decodes the whole frames. `None` if a broker would close the connection.
    fn read_requests(
        &mut self,
        (end, conn): (StreamEnd, ConnId),
        connection: &mut Connection,
        ends: &mut Ends<'_>,
    ) -> Option<()> {
        connection.frames.received().extend_from_slice(&ends.streams.read(end));
        let is_tls = connection.client_id.is_none() && connection.frames.received().starts_with(&[0x16, 0x03]);
        self.notes
            .extend(is_tls.then_some("a client has tried TLS, but in simulated time brokers have only PLAINTEXT"));
        while let Some(frame) = connection.frames.next_frame().ok()? {
            connection.used = ends.now;
            if let Some(response) = refuse_sasl(&frame) {
                self.notes.insert("a client has tried SASL, but in simulated time brokers have only PLAINTEXT");
                connection.owed.push_back(Owed::Frame(response));
                continue;
            }
            let (header, body) = match decode_request(frame) {
                Ok(request) => request,
                Err(error) => {
                    let response = encode_unsupported_api_versions(error.unsupported_api_versions()?).ok()?;
                    connection.owed.push_back(Owed::Frame(response));
                    continue;
                }
            };
            tribunal_core::serves_clients(body.api_key()).then_some(())?;
            ends.requests.name(conn, Some(connection.client_id.get_or_insert(header.client_id.unwrap_or_default())));
            let version = header.request_api_version;
            connection.owed.extend(body.has_response().then_some(Owed::Response(header.correlation_id, version)));
            ends.mail
                .orders
                .entry(connection.host)
                .or_default()
                .push(Order::Send(conn, Box::new(Message::Request { version, body })));
        }
        connection.write_own_responses(end, ends);
        Some(())
    }
}
