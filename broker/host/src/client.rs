//! The world of a machine that is a client: connections to brokers, timers, the clock.
//!
//! A broker is known by its id. Its address comes from the metadata that the machine asks for anyway. The addresses that
//! the user gave are nodes of their own, with ids that no broker has.

mod connection;
mod versions;

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::sync::mpsc;
use tokio::time::Instant;
use tribunal_contract::{ConnId, Effects, Event, Lane, NodeId, Span, Time, TimerId};
use tribunal_protocol::{Message, RequestBody, ResponseBody, Str};
use tribunal_security::Connector;

use self::connection::{Connection, PATIENCE};
pub use self::versions::Versions;
use crate::Timers;

/// The node id of the machine.
const ME: NodeId = NodeId(1 << 26);
/// The node id of the first bootstrap server.
const BOOTSTRAP: u32 = 1 << 25;

/// The world of one client machine. `I` is the machine's type of inputs.
///
/// Call [`ClientHost::next`] for each event, give it to the machine with this as its effects, and end when
/// [`ClientHost::halted`] has a reason. Dropping it closes every connection.
#[derive(Debug)]
pub struct ClientHost<I> {
    name: Str,
    addresses: HashMap<NodeId, String>,
    connections: HashMap<ConnId, mpsc::UnboundedSender<(i16, RequestBody)>>,
    /// The connections that have carried a request without a response, until their tasks have ended.
    unconfirmed: HashSet<ConnId>,
    attempts: u32,
    timers: Timers,
    heard: mpsc::UnboundedSender<Event<Message, I>>,
    hear: mpsc::UnboundedReceiver<Event<Message, I>>,
    halted: Option<String>,
    connector: Connector,
    /// The first failure of TLS, SASL or API versions. As in Kafka's clients, it is not retried.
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
            unconfirmed: HashSet::new(),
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

    /// Closes every connection, and waits up to 10 s until the brokers have handled what was sent with `acks=0`.
    pub async fn shut_down(mut self) {
        self.connections.clear();
        let confirmed = async {
            while !self.unconfirmed.is_empty()
                && let Some(event) = self.hear.recv().await
            {
                self.is_current(&event);
            }
        };
        let _ = tokio::time::timeout(PATIENCE, confirmed).await;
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
            Event::Down { conn, .. } => {
                self.unconfirmed.remove(conn);
                self.connections.remove(conn).is_some()
            }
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
        if let RequestBody::Produce(produce) = &body {
            self.unconfirmed.extend((produce.acks == 0).then_some(conn));
        }
        // The machine learns of a lost connection by an event.
        let _ = connection.send((version, body));
    }

    fn close(&mut self, conn: ConnId) {
        // Its writer ends once everything is sent, and closes the socket.
        self.connections.remove(&conn);
    }

    fn connect(&mut self, peer: NodeId, lane: Lane) {
        self.attempts += 1;
        let conn = ConnId { initiator: ME, acceptor: peer, lane, attempt: self.attempts };
        let (requests, outbox) = mpsc::unbounded_channel();
        self.connections.insert(conn, requests);
        let connection = Connection {
            conn,
            client_id: self.name.clone(),
            address: self.addresses.get(&peer).cloned(),
            heard: self.heard.clone(),
            fatal: self.denied.clone(),
        };
        tokio::spawn(connection.run(self.connector.clone(), outbox));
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

/// The present time of this machine.
pub fn wall_clock() -> Time {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Time(since.as_nanos() as u64)
}
