//! The world of a machine that is a client: connections to brokers, timers, the clock.
//!
//! A broker is known by its id. Its address comes from the metadata that the machine asks for anyway. The addresses that
//! the user gave are nodes of their own, with ids that no broker has.

use std::collections::{HashMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, Span, Time, TimerId};
use tribunal_protocol::{ApiKey, Frames, Message, ResponseBody, Str, decode_response, encode_request};
use tribunal_security::{Connector, Stream};

use crate::Timers;

/// The node id of the machine.
const ME: NodeId = NodeId(1 << 26);
/// The node id of the first bootstrap server.
const BOOTSTRAP: u32 = 1 << 25;
/// The largest answer of a broker, in bytes. A fetch may return `fetch.max.bytes` and one batch more.
const MAX_ANSWER: usize = 128 << 20;
/// A connection that is not open after this time has failed.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

/// The API and version of each request without an answer, oldest first.
type Calls = Arc<Mutex<VecDeque<(ApiKey, i16)>>>;

#[derive(Debug)]
struct Connection {
    frames: mpsc::UnboundedSender<Bytes>,
    calls: Calls,
}

/// The world of one client machine. `I` is the machine's type of inputs.
///
/// Call [`ClientHost::next`] for each event, give it to the machine with this as its effects, and end when
/// [`ClientHost::halted`] has a reason. Dropping it closes every connection.
#[derive(Debug)]
pub struct ClientHost<I> {
    name: Str,
    addresses: HashMap<NodeId, String>,
    connections: HashMap<ConnId, Connection>,
    attempts: u32,
    timers: Timers,
    heard: mpsc::UnboundedSender<Event<Message, I>>,
    hear: mpsc::UnboundedReceiver<Event<Message, I>>,
    halted: Option<String>,
    connector: Connector,
    /// The first failure of TLS or SASL. As in Kafka's clients, it is not retried.
    denied: Arc<OnceLock<String>>,
}

impl<I: Send + 'static> ClientHost<I> {
    /// The world of a client with this `client.id`. Returns the nodes through which the machine finds its cluster, one for
    /// each `host:port` of `bootstrap`.
    pub fn new(client_id: &str, bootstrap: Vec<String>) -> (ClientHost<I>, Vec<NodeId>) {
        let (heard, hear) = mpsc::unbounded_channel();
        let nodes: Vec<NodeId> = (BOOTSTRAP..).take(bootstrap.len()).map(NodeId).collect();
        let host = ClientHost {
            name: Str::from(client_id),
            addresses: nodes.iter().copied().zip(bootstrap).collect(),
            connections: HashMap::new(),
            attempts: 0,
            timers: Timers::default(),
            heard,
            hear,
            halted: None,
            connector: Connector::installed(),
            denied: Arc::default(),
        };
        (host, nodes)
    }

    /// Sets the TLS and SASL of new connections. The default is [`Connector::installed`].
    pub fn set_connector(&mut self, connector: Connector) {
        self.connector = connector;
    }

    /// Waits for the next event. It may be dropped: no event is lost.
    pub async fn next(&mut self) -> Event<Message, I> {
        loop {
            if let Some(id) = self.timers.pop(Instant::now()) {
                return Event::Timer(id);
            }
            let due = self.timers.next();
            let event = tokio::select! {
                biased;
                event = self.hear.recv() => event,
                () = until(due) => None,
            };
            if let Some(event) = event.filter(|event| self.is_current(event)) {
                self.learn(&event);
                return event;
            }
        }
    }

    /// The reason for which the machine has ended, if it has.
    pub fn halted(&self) -> Option<&str> {
        self.halted.as_ref().or(self.denied.get()).map(String::as_str)
    }

    /// Takes the brokers' addresses from metadata, and from answers that name a coordinator.
    fn learn(&mut self, event: &Event<Message, I>) {
        let Event::Msg { msg: Message::Response { body, .. }, .. } = event else { return };
        let mut note = |id: i32, host: &str, port: i32| {
            if let Ok(id) = u32::try_from(id) {
                let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
                self.addresses.insert(NodeId(id), format!("{host}:{port}"));
            }
        };
        match body {
            ResponseBody::Metadata(metadata) => {
                metadata.brokers.iter().for_each(|one| note(one.node_id, &one.host, one.port))
            }
            ResponseBody::FindCoordinator(answer) => {
                let found = answer.coordinators.iter().filter(|one| one.error_code == 0);
                found.for_each(|one| note(one.node_id, &one.host, one.port));
            }
            _ => {}
        }
    }

    /// Whether an event belongs to a connection that the machine still has.
    fn is_current(&mut self, event: &Event<Message, I>) -> bool {
        match event {
            Event::Up { conn, .. } | Event::Msg { conn, .. } => self.connections.contains_key(conn),
            Event::Refused { peer, lane } => {
                // The machine has at most one connection to a broker on a lane.
                self.connections.retain(|conn, _| (conn.acceptor, conn.lane) != (*peer, *lane));
                true
            }
            Event::Down { conn, .. } => self.connections.remove(conn).is_some(),
            _ => true,
        }
    }
}

async fn until(at: Option<Instant>) {
    match at {
        Some(at) => tokio::time::sleep_until(at).await,
        None => std::future::pending().await,
    }
}

/// Observations are dropped.
impl<I: Send + 'static, O> Effects<Message, O> for ClientHost<I> {
    fn send(&mut self, conn: ConnId, msg: Message) {
        let Some(connection) = self.connections.get(&conn) else { return };
        let Message::Request { version, body } = msg else { return };
        match encode_request(0, Some(&self.name), version, &body) {
            Ok(frame) => {
                connection.calls.lock().expect("no holder panics").push_back((body.api_key(), version));
                // The reader notices that the connection is lost.
                let _ = connection.frames.send(frame);
            }
            Err(error) => self.halted = Some(format!("a request cannot be encoded: {error}")),
        }
    }

    fn close(&mut self, conn: ConnId) {
        // Its writer ends once everything is sent, and closes the socket.
        self.connections.remove(&conn);
    }

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.attempts += 1;
        let conn = ConnId { initiator: ME, acceptor: peer, lane, attempt: self.attempts };
        let (frames, outbox) = mpsc::unbounded_channel();
        let calls = Calls::default();
        self.connections.insert(conn, Connection { frames, calls: calls.clone() });
        let (address, security) = (self.addresses.get(&peer).cloned(), (self.connector.clone(), self.denied.clone()));
        tokio::spawn(connection(conn, address, security, outbox, calls, self.heard.clone()));
    }

    fn set_timer(&mut self, id: TimerId, min: Span, _: Span) {
        self.timers.set(id, Instant::now() + Duration::from_nanos(min.as_nanos()));
    }

    fn cancel_timer(&mut self, id: TimerId) {
        self.timers.cancel(id);
    }

    fn observe(&mut self, _: O) {}

    fn choose(&mut self, n: u32) -> u32 {
        rand::random_range(0..n)
    }

    fn halt(&mut self, reason: &'static str) {
        self.halted = Some(reason.to_owned());
    }
}

/// Opens a connection, and carries frames until either end closes it.
async fn connection<I>(
    conn: ConnId,
    address: Option<String>,
    (connector, denied): (Connector, Arc<OnceLock<String>>),
    outbox: mpsc::UnboundedReceiver<Bytes>,
    calls: Calls,
    heard: mpsc::UnboundedSender<Event<Message, I>>,
) {
    let peer = conn.acceptor;
    let deny = |why: String| drop(denied.set(format!("{}: {why}", address.as_deref().unwrap_or_default())));
    let opened = match &address {
        Some(address) => tokio::time::timeout(CONNECT_WITHIN, connector.connect(address)).await.ok(),
        None => None,
    };
    if let Some(Err(error)) = &opened
        && error.kind() == io::ErrorKind::PermissionDenied
    {
        deny(error.to_string());
    }
    let Some(Ok(stream)) = opened else {
        let _ = heard.send(Event::Refused { peer, lane: conn.lane });
        return;
    };
    let _ = heard.send(Event::Up { conn, peer, inbound: false });
    let failure = match stream {
        Stream::Plain(tcp) => carry(conn, tcp.into_split(), outbox, calls, &heard).await,
        Stream::Tls(tls) => carry(conn, tokio::io::split(tls), outbox, calls, &heard).await,
    };
    // In TLS 1.3 a client learns only by its first read that its certificate was refused.
    if let Some(error) = failure.filter(tribunal_security::is_certificate_refused) {
        deny(format!("TLS failed ({error}): check the client's certificate"));
    }
    let _ = heard.send(Event::Down { conn, peer });
}

/// Carries frames until either end closes the connection. Returns the error of a failed read.
async fn carry<I>(
    conn: ConnId,
    (mut reads, mut writes): (impl AsyncRead + Unpin, impl AsyncWrite + Unpin),
    mut outbox: mpsc::UnboundedReceiver<Bytes>,
    calls: Calls,
    heard: &mpsc::UnboundedSender<Event<Message, I>>,
) -> Option<io::Error> {
    let (peer, mut failure) = (conn.acceptor, None);
    let mut frames = Frames::new(MAX_ANSWER);
    let reading = async {
        while let Ok(1..) = reads.read_buf(frames.received()).await.map_err(|error| failure = Some(error)) {
            loop {
                let frame = match frames.next_frame() {
                    Ok(Some(frame)) => frame,
                    Ok(None) => break,
                    Err(_) => return,
                };
                let Some((api, version)) = calls.lock().expect("no holder panics").pop_front() else { return };
                let Ok((_, body)) = decode_response(frame, api, version) else { return };
                let msg = Message::Response { version, body };
                if heard.send(Event::Msg { conn, peer, msg }).is_err() {
                    return;
                }
            }
        }
    };
    let writing = async {
        while let Some(frame) = outbox.recv().await {
            if writes.write_all(&frame).await.is_err() || writes.flush().await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = reading => {}
        () = writing => {}
    }
    failure
}

/// The present time of this machine.
pub fn wall_clock() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Time(since.as_nanos() as u64)
}
