//! The events and messages of real brokers as a trace.
//!
//! Each broker numbers its connections on its own, and a trace needs one id for both ends. An accepted connection of a
//! broker counts as the newest one of its lane that has carried a request. Clients are not recorded, so their ends of messages
//! have the times of the brokers' ends.

use tribunal_common::lanes;
use tribunal_contract::{ConnId, Event, NodeId, SortedMap, Time};
use tribunal_core::BrokerInput;
use tribunal_protocol::Message;
use tribunal_sim::trace::{Trace, TraceEvent, TraceKind};

use super::clients::Clients;

#[derive(Default)]
pub(super) struct Wires {
    pub(super) trace: Trace,
    pub(super) now: Time,
    /// The number of events so far.
    events: u64,
    /// The number of connections so far.
    opened: u32,
    starts: SortedMap<NodeId, u32>,
    /// The trace's id of each broker's connections.
    ids: SortedMap<(NodeId, ConnId), ConnId>,
    /// The connections that brokers have opened and no broker has accepted yet, and whether each has carried a request.
    dialled: SortedMap<ConnId, bool>,
}

impl Wires {
    pub(super) fn push(&mut self, node: NodeId, kind: TraceKind) {
        self.trace.events.push(TraceEvent { at: self.now, seq: self.events, node, kind });
        self.events += u64::from(kind.is_event());
    }

    /// The client of a connection. `None` for one between brokers.
    pub(super) fn client(&self, conn: ConnId) -> Option<NodeId> {
        self.ids.get(&(conn.acceptor, conn)).filter(|_| conn.lane == lanes::CLIENT).map(|id| id.initiator)
    }

    pub(super) fn heard(
        &mut self,
        broker: NodeId,
        event: &Event<Message, BrokerInput>,
        caller: &str,
        clients: &mut Clients,
    ) {
        let kind = match *event {
            Event::Start => {
                let starts = self.starts.entry(broker).or_default();
                TraceKind::Started { incarnation: std::mem::replace(starts, *starts + 1) }
            }
            Event::Timer(id) => TraceKind::Timer { id },
            Event::Input(_) => TraceKind::Input,
            Event::Refused { peer, lane } => TraceKind::Refused { peer, lane },
            Event::Synced { op, result } => TraceKind::Synced { op, ok: result.is_ok() },
            Event::Up { conn, inbound, .. } => {
                self.opened += 1;
                let mut id = ConnId { attempt: self.opened, ..conn };
                if !inbound {
                    self.dialled.insert(id, false);
                } else if conn.lane == lanes::CLIENT {
                    id.initiator = clients.client(caller);
                } else {
                    let newest = self.dialled.range(ConnId { attempt: 0, ..conn }..id).rfind(|(_, used)| **used);
                    id = newest.map_or(id, |(dialled, _)| *dialled);
                    self.dialled.remove(&id);
                }
                self.ids.insert((broker, conn), id);
                TraceKind::Up { conn: id, inbound }
            }
            Event::Down { conn, .. } => {
                let Some(conn) = self.ids.remove(&(broker, conn)) else { return };
                TraceKind::Down { conn }
            }
            Event::Msg { conn, ref msg, .. } => {
                let Some((sent, delivered)) = self.ends(broker, conn, msg) else { return };
                if let Some(client) = self.client(conn) {
                    self.push(client, sent);
                }
                delivered
            }
        };
        self.push(broker, kind);
    }

    pub(super) fn sent(&mut self, broker: NodeId, conn: ConnId, msg: &Message) {
        let Some((sent, delivered)) = self.ends(broker, conn, msg) else { return };
        self.push(broker, sent);
        if let Some(client) = self.client(conn) {
            self.push(client, delivered);
        }
    }

    /// The sending and the delivery of a message. `None` if its connection is gone.
    fn ends(&mut self, broker: NodeId, conn: ConnId, msg: &Message) -> Option<(TraceKind, TraceKind)> {
        let conn = *self.ids.get(&(broker, conn))?;
        self.dialled.entry(conn).and_modify(|used| *used = true);
        let (label, bytes) = (self.trace.label(msg.api_key().name()), msg.wire_size() as u32);
        let digest = tribunal_world::digest_of(msg);
        Some((TraceKind::Sent { conn, label, bytes }, TraceKind::Delivered { conn, label, digest }))
    }
}
