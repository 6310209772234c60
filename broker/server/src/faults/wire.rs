//! One connection's view of the network.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rand::RngExt;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::Instant;
use tribunal_faults::Session;
use tribunal_host::lock;
use tribunal_protocol::{DecodeError, Frames, RequestBody, Str, Uuid};

use super::network::{End, Links, Network, Slowness};
use super::{Entry, INTERNAL_CLIENT, Logged, Names, RequestFault, Verdict};

/// A fault that applies to a request.
pub(crate) struct Hit {
    pub(crate) verdict: Verdict,
    pub(crate) fault: Arc<RequestFault>,
    pub(crate) request: Logged,
}

/// The faults of one connection.
///
/// Both directions between two brokers end at a connection of this process, so each side only withholds what it
/// receives. The other side of a client's connection is out of reach. So answers are withheld and paced where they are written,
/// and their latency is added to that of the requests.
pub(crate) struct Wire {
    me: End,
    peer: End,
    /// The port of the peer, while it is not known whether the peer is a broker.
    unknown: Option<u16>,
    network: Arc<Network>,
    /// The single client at the other side, once its first request has named it. The faults of all clients apply too.
    client: Option<End>,
    changes: watch::Receiver<Arc<Links>>,
    links: Arc<Links>,
    /// The number of resets before this connection.
    resets: u64,
    /// The frames that are still on their way, with the times at which they arrive.
    held: VecDeque<(Instant, Bytes)>,
    /// The size of these frames, in bytes.
    held_bytes: usize,
    /// The time until which the last write to a client takes up its bandwidth.
    busy: Option<Instant>,
    session: Session,
    /// The port of an accepted peer. The request log sees the end of the connection by it.
    port: Arc<u16>,
}

/// The maximum number of bytes on their way, unless a single frame is larger. Beyond it nothing more is read, as on a link
/// whose window is full.
const WINDOW: usize = 1 << 20;
/// The number of writes a second to a client whose bandwidth is limited.
const PACE: u64 = 20;

impl Wire {
    /// A connection that `me` has accepted.
    pub(crate) fn accepted(network: &Arc<Network>, me: i32, stream: &TcpStream) -> Wire {
        let port = stream.peer_addr().map_or(0, |address| address.port());
        Wire::new(network, me, End::Clients, Some(port))
    }

    /// A connection that `me` has opened to another broker.
    pub(crate) fn dialled(network: &Arc<Network>, me: i32, peer: i32) -> Wire {
        Wire::new(network, me, End::Broker(peer), None)
    }

    fn new(network: &Arc<Network>, me: i32, peer: End, unknown: Option<u16>) -> Wire {
        let mut changes = network.watch();
        let links = changes.borrow_and_update().clone();
        let me = End::Broker(me);
        let resets = links.resets(me, peer);
        Wire {
            me,
            peer,
            unknown,
            client: None,
            changes,
            links,
            resets,
            held: VecDeque::new(),
            held_bytes: 0,
            network: network.clone(),
            busy: None,
            session: Session::default(),
            port: Arc::new(unknown.unwrap_or(0)),
        }
    }

    /// Takes note of changes of the network.
    fn refresh(&mut self) {
        if self.changes.has_changed().unwrap_or(false) {
            self.links = self.changes.borrow_and_update().clone();
        }
    }

    /// Takes note of changes of the network. Returns false if the connection was reset.
    pub(crate) fn is_whole(&mut self) -> bool {
        self.refresh();
        self.unknown.is_some() || self.peers().map(|peer| self.links.resets(self.me, peer)).sum::<u64>() == self.resets
    }

    /// The ends that the other side counts as, the narrower one first.
    fn peers(&self) -> impl Iterator<Item = End> {
        self.client.into_iter().chain([self.peer])
    }

    /// Learns the `client.id` from the bytes of the first request, before that request is served.
    fn identify(&mut self, received: &[u8]) {
        /// The length of the frame, the API, its version and the correlation id come first.
        const CLIENT_ID: usize = 12;
        let Some((len, rest)) = received.get(CLIENT_ID..).and_then(<[u8]>::split_first_chunk) else { return };
        // A null id counts as an empty one.
        let Some(id) = rest.get(..usize::try_from(i16::from_be_bytes(*len)).unwrap_or(0)) else { return };
        let client = End::client(id);
        self.resets += self.links.resets(self.me, client);
        self.client = Some(client);
        self.network.hears(client);
    }

    /// Whether the requests of a single client are held back. Its first one is read before it is known whose it is.
    fn is_client_cut(&self) -> bool {
        self.client.is_some_and(|client| !self.links.passes(client, self.me))
    }

    /// Whether the bytes that are there may be read. Learns who the peer is from the first of them: a broker has said by then
    /// that it calls.
    pub(crate) fn lets_read(&mut self) -> bool {
        // A cut may have come first.
        self.refresh();
        if let Some(port) = self.unknown.take() {
            self.peer = self.network.caller(port, self.me);
            self.resets = self.links.resets(self.me, self.peer);
        }
        self.receives()
    }

    /// Whether data may be read. While the peer is unknown, only its arrival is awaited.
    pub(crate) fn receives(&self) -> bool {
        self.unknown.is_some()
            || (self.held_bytes < WINDOW && self.peers().all(|peer| self.links.passes(peer, self.me)))
    }

    /// The bandwidth towards a client, in bytes a second.
    fn bandwidth(&self) -> Option<u64> {
        let slowness = self.peers().find_map(|peer| self.links.slowness(self.me, peer));
        slowness.filter(|_| self.peer == End::Clients)?.bandwidth
    }

    /// The number of bytes that may be written now.
    pub(crate) fn sends(&mut self) -> usize {
        let bandwidth = self.bandwidth();
        self.busy.take_if(|until| bandwidth.is_none() || *until <= Instant::now());
        let is_cut = self.peer == End::Clients && !self.peers().all(|peer| self.links.passes(self.me, peer));
        if is_cut || self.busy.is_some() {
            0
        } else {
            bandwidth.map_or(usize::MAX, |bytes| (bytes / PACE).max(1) as usize)
        }
    }

    /// Notes that so many bytes were written.
    pub(crate) fn sent(&mut self, bytes: usize) {
        let takes = |bandwidth: u64| Duration::from_secs_f64(bytes as f64 / bandwidth.max(1) as f64);
        self.busy = self.bandwidth().map(|bandwidth| Instant::now() + takes(bandwidth));
    }

    /// Takes in the frames that the socket has. While the link is slow, each arrives after its own latency.
    pub(crate) fn take_in(&mut self, frames: &mut Frames) -> Result<(), DecodeError> {
        if self.client.is_none() && self.peer == End::Clients {
            self.identify(frames.received());
        }
        let there = self.peers().find_map(|peer| self.links.slowness(peer, self.me));
        let back =
            self.peers().find_map(|peer| self.links.slowness(self.me, peer)).filter(|_| self.peer == End::Clients);
        if there.or(back).is_none() {
            // The fault has ended, so its frames arrive.
            self.held.iter_mut().for_each(|(due, _)| *due = Instant::now());
            return Ok(());
        }
        while let Some(frame) = frames.next_frame()? {
            let due = Instant::now() + there.map_or(Duration::ZERO, latency) + back.map_or(Duration::ZERO, latency);
            // Messages of a connection arrive in order, and queue for its bandwidth.
            let due = self.held.back().map_or(due, |(last, _)| due.max(*last));
            let bandwidth = there.and_then(|slowness| slowness.bandwidth);
            let takes = bandwidth.map_or(0.0, |bytes| frame.len() as f64 / bytes.max(1) as f64);
            self.held_bytes += frame.len();
            self.held.push_back((due + Duration::from_secs_f64(takes), frame));
        }
        Ok(())
    }

    /// The next frame that has arrived.
    pub(crate) fn next_frame(&mut self, frames: &mut Frames) -> Result<Option<Bytes>, DecodeError> {
        if self.is_client_cut() {
            return Ok(None);
        }
        if self.held.is_empty() {
            return frames.next_frame();
        }
        let arrived = self.held.pop_front_if(|(due, _)| *due <= Instant::now()).map(|(_, frame)| frame);
        self.held_bytes -= arrived.as_ref().map_or(0, Bytes::len);
        Ok(arrived)
    }

    /// Logs a client's request, and finds the fault that applies to it. `name` gives the names of topics.
    pub(crate) fn decide(
        &mut self,
        client_id: Option<&Str>,
        version: i16,
        body: &RequestBody,
        name: &dyn Fn(Uuid) -> Option<Str>,
    ) -> (Option<Entry>, Option<Hit>) {
        if let RequestBody::Fetch(fetch) = body {
            self.session.note(fetch);
        }
        let (log, client) = (self.network.log.get(), client_id.map_or("", Str::as_str));
        let mut faults = self.links.requests.iter().filter(|fault| fault.api == body.api_key()).peekable();
        if (log.is_none_or(|log| log.is_full()) && faults.peek().is_none()) || client == INTERNAL_CLIENT {
            return (None, None);
        }
        let (sent, in_full) = (body, self.session.in_full(body));
        let body = in_full.as_ref().unwrap_or(body);
        let logged = || Logged::of(&self.port, client, body, name);
        let entry = log.and_then(|log| log.add(logged()));
        if let (Some(entry), End::Broker(me)) = (&entry, self.me) {
            entry.requested(me, sent);
            entry.detail(version, body);
        }
        let hit = faults.find_map(|fault| {
            let names = log.map(|log| lock(&log.names));
            let verdict = fault.decide(client, version, body, name, names.as_deref().unwrap_or(&Names::default()))?;
            Some(Hit { verdict, fault: fault.clone(), request: logged() })
        });
        entry.iter().filter(|_| hit.is_some()).for_each(Entry::injected);
        (entry, hit)
    }

    /// Waits until the network changes, more may be written or, if one is awaited, a message arrives.
    pub(crate) async fn changed(&mut self, awaits: bool) {
        let due = self.held.front().map(|(due, _)| *due).filter(|_| awaits && !self.is_client_cut());
        let arrives = async {
            match due.into_iter().chain(self.busy).min() {
                Some(due) => tokio::time::sleep_until(due).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            changed = self.changes.changed() => match changed {
                Ok(()) => self.links = self.changes.borrow().clone(),
                // The cluster has ended, so nothing changes any more.
                Err(_) => std::future::pending().await,
            },
            () = arrives => {}
        }
    }
}

/// A latency for one message.
fn latency(Slowness { latency: (min, max), .. }: Slowness) -> Duration {
    if min < max { rand::rng().random_range(min..=max) } else { min }
}
