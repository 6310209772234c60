//! Leads the clients of a Kafka broker that a test starts in its own JVM, such as `@EmbeddedKafka`, to the run's brokers.
//!
//! That broker starts as usual, and stays without clients. Kafka's threads are known by their names, of which Linux keeps 15 bytes.

use std::net::SocketAddrV4;

use tribunal_contract::SortedMap;

use super::Processes;
use super::objects::Address;
use crate::EMBEDDED_KAFKA;

const ACCEPTOR: &str = "data-plane-kafk";
/// The threads with which brokers and controllers connect to each other, in lower case and without their numbers.
const OF_BROKERS: [&str; 10] = [
    "addpartitionsto",
    "broker--",
    "brokertocontrol",
    "controller--",
    "kafka--raft",
    "nodetocontrolle",
    "raft-",
    "replicafetcher",
    "txnmarkersender",
    "zk-broker-",
];

#[derive(Clone, Default)]
pub(super) struct EmbeddedKafka {
    /// The listening socket at each port.
    listeners: SortedMap<u16, u64>,
    /// The number of clusters that the program has started one after another.
    clusters: u16,
    has_clients: bool,
    last: Option<(u16, u16)>,
}

impl Processes {
    /// The number of the last embedded cluster, from 1, and the port that one of its brokers or controllers has opened last.
    pub fn embedded_kafka(&self) -> Option<(u16, u16)> {
        self.routes.embedded.last
    }

    /// The current thread begins to wait for events of this object.
    pub(super) fn see_watched(&mut self, object: u64) -> Option<()> {
        (self.thread().name == ACCEPTOR && !self.is_sealed() && !self.settings.brokers.is_empty()).then_some(())?;
        let Address::Inet(own) = self.objects.endpoint(object).filter(|one| one.backlog.is_some())?.local.clone()?
        else {
            return None;
        };
        let embedded = &mut self.routes.embedded;
        embedded.listeners.retain(|_, id| self.objects.endpoint(*id).is_some_and(|one| one.backlog.is_some()));
        if embedded.listeners.is_empty() {
            (embedded.clusters, embedded.has_clients) = (embedded.clusters + 1, false);
        }
        self.notes.insert(match embedded.has_clients {
            true => "the program has started an embedded Kafka broker beside one that has clients; the later one got no faults".to_owned(),
            false => {
                embedded.listeners.insert(own.port(), object);
                embedded.last = Some((embedded.clusters, own.port()));
                "the clients of the program's embedded Kafka broker reach the run's brokers".to_owned()
            }
        });
        Some(())
    }

    /// Whether the current thread belongs to an embedded broker.
    pub(super) fn is_of_embedded_broker(&mut self) -> bool {
        let name = self.thread().name.to_lowercase().replace(|one: char| one.is_ascii_digit(), "");
        !self.is_sealed() && OF_BROKERS.iter().any(|start| name.starts_with(start))
    }

    /// The address that stands for the embedded broker at this one.
    pub(super) fn embedded_at(&mut self, to: SocketAddrV4) -> Option<SocketAddrV4> {
        let listener = *self.routes.embedded.listeners.get(&to.port()).filter(|_| Address::Inet(to).is_local())?;
        self.objects.endpoint(listener).filter(|one| one.backlog.is_some())?;
        self.routes.embedded.has_clients = true;
        self.settings.brokers.extend((!self.settings.brokers.contains(&to)).then_some(to));
        Some(SocketAddrV4::new(EMBEDDED_KAFKA, to.port()))
    }
}
