//! Moves bytes between the sockets of programs and the byte streams of the network.

use std::net::SocketAddrV4;
use std::sync::Arc;

use tribunal_contract::NodeId;
use tribunal_process::{Disconnect, Resumable, Socket};
use tribunal_protocol::ApiKey;
use tribunal_sim::streams::{NodeAddress, StreamEnd, StreamState, Streams};

use crate::hosts::Node;
use crate::{BrokerAccess, Hosts};

/// The position of the client id in a Kafka request, after its length, API key, version and correlation id.
const CLIENT_ID: usize = 12;

/// An attempt to connect.
#[derive(Clone)]
pub struct Attempt {
    /// The end at the target, which must be accepted or reset.
    pub end: StreamEnd,
    /// The node that connects.
    pub from: NodeId,
    /// The node that is asked to accept.
    pub to: NodeId,
    /// The port by which the request log knows the connection. It counts as open while a copy of this exists.
    pub from_port: Arc<u16>,
    /// The TCP port at the target.
    pub to_port: u16,
    /// Whether the program has used a loopback address.
    pub is_to_localhost: bool,
}

/// The socket of a program.
pub(crate) struct Carried {
    end: StreamEnd,
    /// The node to which it has connected. `None` if it was accepted.
    called: Option<NodeId>,
    /// Whether its bytes stay in its send buffer.
    is_blocked: bool,
    /// What it has sent to a broker, while that is too short to have the client id.
    beginning: Option<Vec<u8>>,
    /// A request without a response, in a version that only older brokers serve.
    dropped_version: Option<(ApiKey, i16)>,
}

impl Hosts {
    /// A socket of a node begins to connect.
    pub fn connect(&mut self, socket: Socket, from: (NodeId, Arc<u16>), to: SocketAddrV4, processes: &mut Resumable) {
        let to = self.without_alias(from.0, to);
        let Some(target) = self.route(to) else { return processes.reset(socket) };
        let may_move = self.is_broker_at(to) && self.client_nodes.values().any(|(_, nodes)| nodes.contains(&from.0));
        let end = self.attempt(from, target, to.port());
        self.attempts.entry(end.peer()).and_modify(|attempt| attempt.is_to_localhost = to.ip().is_loopback());
        self.add_socket(
            socket,
            Carried {
                end,
                called: Some(target.node()),
                is_blocked: false,
                dropped_version: None,
                beginning: may_move.then(Vec::new),
            },
            processes,
        );
    }

    pub(crate) fn attempt(
        &mut self,
        (from, from_port): (NodeId, Arc<u16>),
        to: NodeAddress,
        to_port: u16,
    ) -> StreamEnd {
        let end = self.streams.connect(from, to);
        self.attempts.insert(
            end.peer(),
            Attempt { end: end.peer(), from, to: to.node(), from_port, to_port, is_to_localhost: false },
        );
        end
    }

    fn add_socket(&mut self, socket: Socket, carried: Carried, processes: &mut Resumable) {
        self.socket_of.insert(carried.end, socket);
        self.sockets.insert(socket, carried);
        self.serve(socket, processes);
    }

    /// Whether the socket is an end of a connection on the simulated network.
    pub fn carries(&self, socket: Socket) -> bool {
        self.sockets.contains_key(&socket)
    }

    pub(crate) fn called(&self, socket: Socket) -> Option<&Node> {
        self.nodes.get(&self.sockets.get(&socket)?.called?)
    }

    /// Holds back the replies to a socket, or else its requests, until [`Hosts::release`] gets the result.
    pub fn hold(&mut self, socket: Socket, replies: bool) -> Option<StreamEnd> {
        let own = self.sockets.get(&socket)?.end;
        let end = if replies { own } else { own.peer() };
        self.held.insert(end);
        Some(end)
    }

    /// Lets through what [`Hosts::hold`] has held back at this end.
    pub fn release(&mut self, end: StreamEnd, processes: &mut Resumable) {
        self.held.remove(&end);
        if let Some(&socket) = self.socket_of.get(&end) {
            self.serve(socket, processes);
        }
    }

    /// Resets the connection of a socket at both ends, as a proxy between them may.
    pub fn abort(&mut self, socket: Socket, processes: &mut Resumable) {
        let Some(Carried { end, .. }) = self.sockets.remove(&socket) else { return };
        self.socket_of.remove(&end);
        self.attempts.remove(&end.peer());
        self.streams.reset(end);
        processes.reset(socket);
    }

    /// A program has closed a socket, with these bytes still in its send buffer.
    pub fn close(&mut self, socket: Socket, rest: Vec<u8>, processes: &mut Resumable) {
        self.send(socket, rest);
        let Some(Carried { end, .. }) = self.sockets.remove(&socket) else { return };
        self.socket_of.remove(&end);
        self.attempts.remove(&end.peer());
        if processes.has_aborted(socket) { self.streams.reset(end) } else { self.streams.close(end) }
    }

    /// A sentence for each request in a version that Kafka 4 has dropped, at which a broker has closed the connection.
    pub fn refused_versions(&self) -> impl Iterator<Item = String> {
        self.refused.iter().map(|(api, version)| {
        format!(
            "the brokers close the connection at {} version {version}, which Kafka 4 has dropped: upgrade the client, or \
                 raise its setting for Kafka's version",
            api.name()
        )
    })
    }

    fn send(&mut self, socket: Socket, mut bytes: Vec<u8>) {
        // Some clients send the length of a request by itself.
        if let [0, _, _, _, 0, key, 0, ..] | [0, key, 0, _, _, _, _, _, 0, ..] = bytes[..]
            && self.called(socket).is_some_and(|node| node.is_broker)
        {
            self.last_request = ApiKey::try_from(i16::from(key)).ok();
        }
        if self.called(socket).is_some_and(|node| node.is_broker)
            && let Some(dropped) = dropped_version(&bytes)
        {
            self.sockets.entry(socket).and_modify(|carried| carried.dropped_version = Some(dropped));
        }
        let Some(Carried { end, beginning, .. }) = self.sockets.get_mut(&socket) else { return };
        if let Some(known) = beginning {
            known.append(&mut bytes);
            let Some(id) = client_id(known) else { return };
            if let Some((node, _)) =
                self.client_nodes.get(&id).filter(|(_, from)| from.contains(&self.streams.node(*end)))
            {
                self.streams.set_node(*end, *node);
            }
            bytes = beginning.take().unwrap_or_default();
        }
        if let Some(named) = software(&bytes)
            && self.nodes.get(&self.streams.node(*end)).is_none_or(|node| !node.is_broker)
        {
            self.software.insert(named);
        }
        self.streams.write(*end, bytes);
    }

    /// Moves what can move between a socket and its end of a stream.
    pub fn serve(&mut self, socket: Socket, processes: &mut Resumable) {
        let Some(&Carried { end, is_blocked: was_blocked, called, .. }) = self.sockets.get(&socket) else { return };
        let (Some(state), node) = (processes.watch_socket(socket), self.streams.node(end)) else { return };
        match self.access(node, called) {
            BrokerAccess::Held => return,
            BrokerAccess::Open => {}
            BrokerAccess::Refused => return self.abort(socket, processes),
        }
        let is_broker = self.nodes.get(&node).is_some_and(|one| one.is_broker);
        self.streams.set_timeouts(end, if is_broker { self.with_keep_alive(state.timeouts) } else { state.timeouts });
        let is_blocked = self.faults_of(node).any(|fault| fault.full_send_buffer);
        if is_blocked != was_blocked {
            self.sockets.entry(socket).and_modify(|carried| carried.is_blocked = is_blocked);
            processes.set_send_buffer_full(socket, is_blocked);
        }
        if matches!(self.streams.state(end), StreamState::Ended | StreamState::Open) {
            self.attempts.remove(&end.peer());
            processes.connected(socket);
            if !is_blocked && self.streams.has_space(end) {
                self.send(socket, processes.take_sent(socket));
                if state.is_shut {
                    self.streams.shut_down(end);
                }
                if state.timeouts.lingers && self.streams.is_acknowledged(end) {
                    processes.disconnected(socket, Disconnect::ByPeer);
                    return self.close(socket, Vec::new(), processes);
                }
            }
        }
        if self.held.contains(&end) {
            return;
        }
        if let Some(bytes) = state.can_receive.then(|| self.streams.read(end)).filter(|bytes| !bytes.is_empty()) {
            // The proxy does this for each frame that a broker gets.
            let host = self.nodes.get(&node).filter(|one| !one.is_broker).and_then(|one| one.host);
            host.into_iter().for_each(|host| processes.occupy(host));
            processes.receive(socket, &bytes);
            self.sockets
                .entry(socket)
                .and_modify(|carried| self.serves_dropped |= carried.dropped_version.take().is_some());
        }
        if !self.serves_dropped && matches!(self.streams.state(end), StreamState::Ended | StreamState::Reset) {
            self.refused.extend(self.sockets[&socket].dropped_version);
        }
        match self.streams.state(end) {
            StreamState::Ended => return processes.end_receiving(socket),
            StreamState::Reset => processes.reset(socket),
            StreamState::TimedOut => processes.disconnected(socket, Disconnect::TimedOut),
            _ => return,
        }
        self.close(socket, Vec::new(), processes);
    }

    /// Lets `carry` move the streams, and hands on what has arrived. Returns whether a program has got something.
    pub fn exchange(&mut self, processes: &mut Resumable, carry: &mut dyn FnMut(&mut Streams)) -> bool {
        let mut has_served = false;
        loop {
            carry(&mut self.streams);
            let news = self.streams.take_news();
            if news.is_empty() {
                return has_served;
            }
            for end in news {
                if let Some(&socket) = self.socket_of.get(&end) {
                    self.serve(socket, processes);
                    has_served = true;
                } else if let Some(waker) = self.wakers.get(&end) {
                    waker.wake_by_ref();
                } else if let Some(attempt) =
                    self.attempts.get(&end).filter(|_| self.streams.take_attempt(end)).cloned()
                {
                    self.answer(attempt, processes);
                    has_served = true;
                } else {
                    self.news.insert(end);
                }
            }
        }
    }

    fn answer(&mut self, attempt: Attempt, processes: &mut Resumable) {
        let (end, node) = (attempt.end, &self.nodes[&attempt.to]);
        if node.is_broker {
            return self.arrived.push(attempt);
        }
        let caller = node.host.zip(self.socket_of.get(&end.peer()));
        let Some(socket) = caller.and_then(|(host, caller)| processes.accept_on(host, *caller)) else {
            return self.streams.reset(end);
        };
        self.streams.accept(end);
        self.add_socket(
            socket,
            Carried { end, called: None, is_blocked: false, dropped_version: None, beginning: None },
            processes,
        );
    }

    /// The attempts that have reached a broker since the last call, and the changed ends of those that no task has.
    pub(crate) fn take_arrivals(&mut self) -> (Vec<Attempt>, impl Iterator<Item = StreamEnd> + use<>) {
        (std::mem::take(&mut self.arrived), std::mem::take(&mut self.news).into_iter())
    }
}

/// The client id of the request that these bytes begin. It is empty if they are no request, and `None` if more must follow.
fn client_id(bytes: &[u8]) -> Option<String> {
    // No request is as long as another first byte would say.
    if *bytes.first()? != 0 {
        return Some(String::new());
    }
    let (length, rest) = bytes.get(CLIENT_ID..)?.split_first_chunk()?;
    Some(String::from_utf8_lossy(rest.get(..usize::try_from(i16::from_be_bytes(*length)).unwrap_or(0))?).into_owned())
}

/// The API and the version of the request that these bytes are, if Kafka 4 serves only later versions.
fn dropped_version(bytes: &[u8]) -> Option<(ApiKey, i16)> {
    let (length, rest @ &[0, key, 0, version, ..]) = bytes.split_first_chunk()? else { return None };
    let api = ApiKey::try_from(i16::from(key)).ok().filter(|_| u32::from_be_bytes(*length) as usize <= rest.len())?;
    (i16::from(version) < api.versions().min).then_some((api, version.into()))
}

/// The name and the version of a client library, if these bytes are an ApiVersions request that has them.
fn software(bytes: &[u8]) -> Option<(String, String)> {
    let [0, 0, _, _, 0, 18, 0, 3..=9, ..] = bytes else { return None };
    // The header ends with the number of its tags, and each short string begins with its length plus 1.
    let mut rest = bytes.get(CLIENT_ID + 2 + client_id(bytes)?.len() + 1..)?;
    let mut text = || {
        let length = usize::from(*rest.split_off_first()?).checked_sub(1)?;
        String::from_utf8(rest.split_off(..length)?.to_vec()).ok()
    };
    text().zip(text())
}
