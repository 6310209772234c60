//! The broker: its configuration, its connections, and its parts.

use std::sync::Arc;

use tribunal_common::{BrokerConfig, DynFx, Io, Member, Net, Obs};
use tribunal_contract::{Disk, DynDisk, Effects, Event, Machine, Time};
use tribunal_controller::MetadataImage;
use tribunal_coordinator::{Coordinator, TransactionCoordinator};
use tribunal_protocol::Message;
use tribunal_quorum::Quorum;
use tribunal_replica::Replicas;

use crate::parts::Parts;

/// A command from outside the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum BrokerInput {
    /// Close the logs and end the process without moving leaders. For the last brokers of a cluster that stops, when no
    /// quorum is left.
    Close,
    /// The disk is stalled or slow. Appends wait for it from now on, as Kafka's threads do in `write`.
    HoldWrites,
    /// The disk is well again, and the page cache takes appends at once.
    ReleaseWrites,
    /// Controlled shutdown: move leaders away, close the logs, end the process.
    Shutdown,
}

/// A Kafka broker, which is also a controller if it is a voter (combined mode).
///
/// Pass events to [`Machine::step`]. The first event of an incarnation must be `Event::Start`, which reads the disk. If
/// the disk cannot be read, or belongs to another node, the broker halts.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Broker {
    cfg: Arc<BrokerConfig>,
    net: Net,
    parts: Option<Box<Parts>>,
}

impl Broker {
    /// A broker that has not started.
    pub fn new(cfg: BrokerConfig) -> Broker {
        let net = Net::new(cfg.node());
        Broker { cfg: Arc::new(cfg), net, parts: None }
    }

    /// The broker's configuration.
    pub fn config(&self) -> &BrokerConfig {
        &self.cfg
    }

    /// The quorum member. `None` before the start.
    pub fn quorum(&self) -> Option<&Quorum> {
        self.parts.as_ref().map(|parts| &parts.quorum)
    }

    /// The partition replicas. `None` before the start.
    pub fn replicas(&self) -> Option<&Replicas> {
        self.parts.as_ref().map(|parts| &parts.replicas)
    }

    /// The group coordinator. `None` before the start.
    pub fn coordinator(&self) -> Option<&Coordinator> {
        self.parts.as_ref().map(|parts| &parts.coordinator)
    }

    /// The transaction coordinator. `None` before the start.
    pub fn transaction_coordinator(&self) -> Option<&TransactionCoordinator> {
        self.parts.as_ref().map(|parts| &parts.transactions)
    }

    /// The metadata image, which has the committed records applied so far. `None` before the start.
    pub fn image(&self) -> Option<&MetadataImage> {
        self.parts.as_ref().map(|parts| &parts.image)
    }

    /// Whether this broker's controller is active.
    pub fn is_active_controller(&self) -> bool {
        self.parts.as_ref().is_some_and(|parts| parts.controller.is_some())
    }
}

impl Machine for Broker {
    type Msg = Message;
    type Input = BrokerInput;
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(
        &mut self,
        now: Time,
        event: Event<Message, BrokerInput>,
        disk: &mut D,
        fx: &mut F,
    ) {
        self.handle(now, event, &mut disk.erased(), &mut fx.erased());
    }
}

impl Broker {
    fn handle(&mut self, now: Time, event: Event<Message, BrokerInput>, disk: &mut DynDisk<'_>, fx: &mut DynFx<'_>) {
        let Broker { cfg, net, parts } = self;
        let mut io = Io { cfg, now, disk: &mut disk.erased(), fx: &mut fx.erased(), net };
        match parts {
            _ if matches!(event, Event::Start) => match Parts::open(&mut io) {
                Ok(opened) => *parts = Some(Box::new(opened)),
                Err(reason) => io.fx.halt(reason),
            },
            Some(parts) => parts.handle(event, &mut io),
            None => {}
        }
    }
}
