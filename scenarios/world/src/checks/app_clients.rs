//! The clients of applications that are async functions. Each is judged like a process of its own, because properties
//! speak of one producer or one consumer, and such an application may have several.

use tribunal_common::ClientKind;
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_model::{Names, Promises};

/// Their node ids begin here, beyond those of processes.
const FIRST: u32 = 1 << 24;

/// The clients of a run, in the order in which they have reported first.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppClients {
    /// By application and number, those of processes that are alive.
    alive: SortedMap<(NodeId, u32), NodeId>,
    all: Vec<AppClient>,
    /// The time at which the process of a client has ended.
    pub(crate) ends: SortedMap<NodeId, Time>,
}

#[derive(Clone, Debug)]
struct AppClient {
    app: NodeId,
    name: String,
    kind: Option<ClientKind>,
}

impl AppClients {
    /// The clients that read, each with its group.
    pub(crate) fn readers(&self) -> impl Iterator<Item = (NodeId, Option<String>)> {
        (FIRST..).zip(&self.all).filter_map(|(node, client)| match &client.kind {
            Some(ClientKind::Member { group, .. }) => Some((NodeId(node), Some(group.to_string()))),
            Some(ClientKind::Reader { .. }) => Some((NodeId(node), None)),
            _ => None,
        })
    }

    /// The node id by which a client of an application is judged.
    pub(crate) fn node(&mut self, app: NodeId, client: u32) -> NodeId {
        let next = NodeId(FIRST + self.all.len() as u32);
        let node = *self.alive.entry((app, client)).or_insert(next);
        if node == next {
            self.all.push(AppClient { app, name: String::new(), kind: None });
        }
        node
    }

    /// Notes what a client promises. Returns its name: `payments producer 0`.
    pub(crate) fn opened(&mut self, node: NodeId, client: u32, kind: &ClientKind, names: &Names) -> String {
        let Some(known) = self.all.get_mut((node.0 - FIRST) as usize) else { return String::new() };
        let called = match kind {
            ClientKind::Admin => "admin",
            ClientKind::Connection => "connection",
            ClientKind::Member { .. } | ClientKind::Reader { .. } => "consumer",
            ClientKind::Producer { .. } => "producer",
        };
        known.name = format!("{} {called} {client}", names.of_node(known.app));
        known.kind = Some(kind.clone());
        known.name.clone()
    }

    /// Forgets the clients of an application whose process has ended. Returns their node ids.
    pub(crate) fn ended(&mut self, at: Time, app: NodeId) -> Vec<NodeId> {
        let ended: Vec<NodeId> = self.alive.extract_if(.., |(of, _), _| *of == app).map(|(_, node)| node).collect();
        self.ends.extend(ended.iter().map(|node| (*node, at)));
        ended
    }

    /// The process of a client, or the node itself if it is a process.
    pub(crate) fn process(&self, node: NodeId) -> NodeId {
        let client = node.0.checked_sub(FIRST).and_then(|place| self.all.get(place as usize));
        client.map_or(node, |client| client.app)
    }

    /// Adds the names of the clients.
    pub(crate) fn name(&self, names: &mut Names) {
        for (node, client) in (FIRST..).zip(&self.all) {
            names.node(NodeId(node), &client.name);
        }
    }

    /// Adds what the clients may rely on.
    pub(crate) fn promise(&self, promises: &mut Promises) {
        for (node, client) in (FIRST..).zip(&self.all) {
            let node = NodeId(node);
            match client.kind {
                Some(ClientKind::Producer { idempotent, ordered, .. }) => {
                    promises.idempotent.extend(idempotent.then_some(node));
                    promises.ordered.extend(ordered.then_some(node));
                }
                Some(ClientKind::Member { committed, earliest, .. } | ClientKind::Reader { committed, earliest }) => {
                    promises.read_committed.extend(committed.then_some(node));
                    promises.to_earliest.extend(earliest.then_some(node));
                }
                Some(ClientKind::Admin | ClientKind::Connection) | None => {}
            }
        }
    }
}
