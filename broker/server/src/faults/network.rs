//! The links between brokers, and between clients and brokers.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tokio::sync::watch;
use tribunal_contract::SortedMap;
use tribunal_host::lock;

use super::{RequestFault, RequestLog};
use crate::Traffic;

/// The number of client ids that are remembered.
const REMEMBERED: usize = 1 << 16;

/// An end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum End {
    /// The broker with this id.
    Broker(i32),
    /// All clients.
    Clients,
    /// The clients that give one `client.id`, by a hash of it. See [`End::client`].
    Client(u64),
}

impl End {
    /// The clients with this `client.id`. A connection is theirs if its first request says so.
    pub fn client(id: &[u8]) -> End {
        End::Client(twox_hash::XxHash3_64::oneshot(id))
    }
}

/// How slow a direction is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slowness {
    /// The shortest and the longest time that a message takes longer.
    pub latency: (Duration, Duration),
    /// The bandwidth of each connection, in bytes a second. `None` is unlimited.
    pub bandwidth: Option<u64>,
}

/// The state of all links. Connections take it as a snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct Links {
    /// The number of faults that cut each direction.
    cuts: SortedMap<(End, End), u32>,
    /// The directions that are slow.
    slow: SortedMap<(End, End), Slowness>,
    /// The number of resets of the connections between two ends, the smaller one first.
    resets: SortedMap<(End, End), u64>,
    /// The faults of requests.
    pub(crate) requests: Vec<Arc<RequestFault>>,
}

impl Links {
    /// Whether data passes from one end to another.
    pub(crate) fn passes(&self, from: End, to: End) -> bool {
        !self.cuts.contains_key(&(from, to))
    }

    /// How slow a direction is, if it is.
    pub(crate) fn slowness(&self, from: End, to: End) -> Option<Slowness> {
        self.slow.get(&(from, to)).copied()
    }

    /// How often the connections between two ends were reset.
    pub(crate) fn resets(&self, a: End, b: End) -> u64 {
        self.resets.get(&(a.min(b), a.max(b))).copied().unwrap_or(0)
    }
}

/// The network of the brokers of this process, and its faults.
#[derive(Debug)]
pub struct Network {
    links: watch::Sender<Arc<Links>>,
    /// The local ports of connections that brokers have opened. An accepted connection is a broker's if its remote port
    /// is one of them, which is known before its first byte has arrived. Each comes with the broker that was called, because
    /// the system may give a client the same port for a connection to another one.
    dialled: Mutex<HashMap<(u16, End), i32>>,
    /// Whether a client that reaches a starting broker may find another one that serves.
    pub(crate) has_others: AtomicBool,
    /// The clients that have sent a request, up to [`REMEMBERED`].
    clients: Mutex<HashSet<End>>,
    /// The requests of clients, once somebody has asked for them.
    pub(crate) traffic: OnceLock<Arc<Traffic>>,
    pub(super) log: OnceLock<Arc<RequestLog>>,
}

impl Default for Network {
    fn default() -> Network {
        Network {
            links: watch::Sender::new(Arc::default()),
            dialled: Mutex::default(),
            clients: Mutex::default(),
            has_others: AtomicBool::default(),
            traffic: OnceLock::new(),
            log: OnceLock::new(),
        }
    }
}

impl Network {
    /// The requests of clients since the first call. Before it nothing is counted.
    pub fn traffic(&self) -> &Traffic {
        self.traffic.get_or_init(Arc::default)
    }

    /// The log of requests, which begins with the first call.
    pub fn log(&self) -> &Arc<RequestLog> {
        self.log.get_or_init(Arc::default)
    }

    /// Whether it is certain that no client with this `client.id` has sent a request.
    pub fn never_heard(&self, id: &str) -> bool {
        let clients = lock(&self.clients);
        clients.len() < REMEMBERED && !clients.contains(&End::client(id.as_bytes()))
    }

    pub(crate) fn hears(&self, client: End) {
        let mut clients = lock(&self.clients);
        if clients.len() < REMEMBERED {
            clients.insert(client);
        }
    }

    /// Waits until a fault of requests is removed.
    pub(crate) async fn accepted(&self, fault: &Arc<RequestFault>) {
        // The sender is `self`, so it lives.
        let _ = self.watch().wait_for(|links| !links.requests.iter().any(|other| Arc::ptr_eq(other, fault))).await;
    }

    /// Cuts a direction. What is on its way arrives when the last cut has ended, as with TCP.
    pub fn cut(&self, from: End, to: End) {
        self.change(|links| *links.cuts.entry((from, to)).or_insert(0) += 1);
    }

    /// Ends one cut of a direction.
    pub fn uncut(&self, from: End, to: End) {
        self.change(|links| {
            if let Some(count) = links.cuts.get_mut(&(from, to)) {
                *count -= 1;
                if *count == 0 {
                    links.cuts.remove(&(from, to));
                }
            }
        });
    }

    /// Makes a direction slow. `None` ends the fault.
    pub fn slow(&self, from: End, to: End, slowness: Option<Slowness>) {
        self.change(|links| match slowness {
            Some(slowness) => {
                links.slow.insert((from, to), slowness);
            }
            None => {
                links.slow.remove(&(from, to));
            }
        });
    }

    /// Resets the open connections between two ends.
    pub fn reset(&self, a: End, b: End) {
        self.change(|links| *links.resets.entry((a.min(b), a.max(b))).or_insert(0) += 1);
    }

    /// Adds a fault of requests.
    pub fn refuse(&self, fault: Arc<RequestFault>) {
        self.change(|links| links.requests.push(fault));
    }

    /// Removes a fault of requests.
    pub fn accept(&self, fault: &Arc<RequestFault>) {
        self.change(|links| links.requests.retain(|other| !Arc::ptr_eq(other, fault)));
    }

    /// Ends every fault.
    pub fn heal(&self) {
        // Open connections remember how often they were reset.
        self.change(|links| *links = Links { resets: std::mem::take(&mut links.resets), ..Links::default() });
    }

    fn change(&self, change: impl FnOnce(&mut Links)) {
        self.links.send_modify(|links| change(Arc::make_mut(links)));
    }

    /// The state of the links, now and later.
    pub(crate) fn watch(&self) -> watch::Receiver<Arc<Links>> {
        self.links.subscribe()
    }

    /// Waits until a connection between two brokers can be opened, which needs both directions.
    pub(crate) async fn opened(&self, a: End, b: End) {
        // The sender is `self`, so it lives.
        let _ = self.watch().wait_for(|links| links.passes(a, b) && links.passes(b, a)).await;
    }

    /// Notes that a broker has opened a connection from this local port.
    pub(crate) fn dialled(&self, port: u16, to: End, broker: i32) {
        lock(&self.dialled).insert((port, to), broker);
    }

    /// Notes that the connection from this local port has ended.
    pub(crate) fn hung_up(&self, port: u16, to: End) {
        lock(&self.dialled).remove(&(port, to));
    }

    /// The end that has opened the connection from this port.
    pub(crate) fn caller(&self, port: u16, to: End) -> End {
        lock(&self.dialled).get(&(port, to)).map_or(End::Clients, |&broker| End::Broker(broker))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_passes_once_every_cut_has_ended() {
        let network = Network::default();
        let (one, two) = (End::Broker(1), End::Broker(2));
        network.cut(one, two);
        network.cut(one, two);
        network.uncut(one, two);
        assert!(!network.watch().borrow().passes(one, two));
        assert!(network.watch().borrow().passes(two, one));
        network.uncut(one, two);
        assert!(network.watch().borrow().passes(one, two));
        network.uncut(one, two);
        assert!(network.watch().borrow().passes(one, two), "an end without a cut changes nothing");
    }

    #[test]
    fn a_client_with_the_port_of_a_broker_is_a_client() {
        let (network, one, two) = (Network::default(), End::Broker(1), End::Broker(2));
        network.dialled(40_000, one, 3);
        assert_eq!([network.caller(40_000, one), network.caller(40_000, two)], [End::Broker(3), End::Clients]);
    }

    #[test]
    fn healing_does_not_undo_resets() {
        let network = Network::default();
        let (one, clients) = (End::Broker(1), End::Clients);
        network.reset(clients, one);
        network.slow(one, clients, Some(Slowness { latency: (Duration::ZERO, Duration::ZERO), bandwidth: None }));
        network.heal();
        let links = network.watch().borrow().clone();
        assert_eq!((links.resets(one, clients), links.slowness(one, clients)), (1, None));
    }
}
