//! The brokers of a run, wherever they run.
//!
//! Faults of machines and links go to the kernel, which passes them on to real brokers. Everything else goes through this module.

use std::rc::Rc;

use tribunal_common::{TopicIdPartition, lanes};
use tribunal_contract::{NodeId, Time};
use tribunal_core::{Broker, BrokerInput};
use tribunal_protocol::{Message, RequestBody, Uuid};

use crate::capabilities::Capabilities;
use crate::ids::ADMIN;
use crate::kernel::gate::deliver_alone;
use crate::kernel::{Attachment, RealCluster, SimKernel};
use crate::node::{Node, NodeInput};
use crate::outside::Order;

/// What phases and faults ask of the brokers.
pub(crate) trait Cluster {
    fn capabilities(&self) -> Capabilities;
    /// The active controller.
    fn controller(&self, kernel: &SimKernel, brokers: &[NodeId]) -> Option<NodeId>;
    /// Whether a broker runs under its newest registration.
    fn is_registered(&self, kernel: &SimKernel, broker: NodeId) -> bool;
    /// A number that grows with each registration of a broker. -1 before the first.
    fn broker_epoch(&self, kernel: &SimKernel, broker: NodeId) -> i64;
    fn topic_id(&self, kernel: &SimKernel, name: &str) -> Option<Uuid>;
    /// Whether the cluster is known to have lost a topic that nobody has deleted. `brokers` are those that should run.
    fn has_forgotten(&self, kernel: &SimKernel, brokers: &[NodeId], topic: (&str, Uuid)) -> bool;
    /// The log start offset of a partition, and the end of its committed records.
    fn committed(&self, kernel: &SimKernel, id: TopicIdPartition) -> (i64, i64);
    /// The offset that a reader of a partition must reach: the high watermark of its leader at a time from `since` on, once it
    /// covers the whole log. A record that was acknowledged with acks=1 may be committed only later, and groups owe it too.
    ///
    /// A partition that is `overdue` commits nothing more. Its high watermark must only cover what earlier leaders may
    /// have committed, which a newly elected leader does not know at first (KIP-207).
    fn final_end(&self, kernel: &SimKernel, id: TopicIdPartition, overdue: bool, since: Time) -> Option<i64>;
}

/// The brokers of a kernel's run.
pub(crate) fn of(kernel: &SimKernel) -> &dyn Cluster {
    match &kernel.observer().outside.real {
        Some(real) => real,
        None => &Simulated,
    }
}

/// Begins the controlled shutdown of a broker.
pub(crate) fn shut_down(kernel: &mut SimKernel, broker: NodeId) {
    match &kernel.observer().outside.real {
        Some(real) => real.perform(Order::ShutDown(broker)),
        None => kernel.input(broker, NodeInput::Broker(BrokerInput::Shutdown)),
    }
}

/// Tells a broker whether its appends wait for its stalled or slow disk.
pub(crate) fn hold_writes(kernel: &mut SimKernel, broker: NodeId, holds: bool) {
    let input = if holds { BrokerInput::HoldWrites } else { BrokerInput::ReleaseWrites };
    match &kernel.observer().outside.real {
        Some(real) => real.perform(Order::HoldWrites(broker, holds)),
        None => kernel.input(broker, NodeInput::Broker(input)),
    }
}

/// Sends a request to a broker, and ignores the response.
pub(crate) fn send(kernel: &mut SimKernel, broker: NodeId, version: i16, body: RequestBody) {
    match &kernel.observer().outside.real {
        Some(real) => real.perform(Order::Send(broker, version, Box::new(body))),
        None => deliver_alone(kernel, (ADMIN, broker, lanes::CLIENT), Message::Request { version, body }),
    }
}

/// Brokers that are machines of the kernel.
struct Simulated;

fn machine(kernel: &SimKernel, node: NodeId) -> Option<&Broker> {
    if let Node::Broker(broker) = kernel.machine(node)? { Some(broker) } else { None }
}

fn leader(kernel: &SimKernel, id: TopicIdPartition) -> Option<NodeId> {
    kernel.observer().known.partitions.get(&id)?.leader.try_into().ok().map(NodeId)
}

impl Cluster for Simulated {
    fn capabilities(&self) -> Capabilities {
        Capabilities::SIMULATOR
    }

    fn controller(&self, kernel: &SimKernel, brokers: &[NodeId]) -> Option<NodeId> {
        let active = brokers.iter().filter(|node| machine(kernel, **node).is_some_and(Broker::is_active_controller));
        // Two brokers may both believe to be the active controller; the one with the newer epoch is.
        active.copied().max_by_key(|node| Some(machine(kernel, *node)?.quorum()?.epoch()))
    }

    fn is_registered(&self, kernel: &SimKernel, broker: NodeId) -> bool {
        let replicas = machine(kernel, broker).and_then(Broker::replicas);
        replicas.is_some_and(|replicas| replicas.broker_epoch() == self.broker_epoch(kernel, broker))
    }

    fn broker_epoch(&self, kernel: &SimKernel, broker: NodeId) -> i64 {
        let known =
            kernel.machines().iter().filter_map(|(node, _)| machine(kernel, node)?.image()?.broker(broker.0 as i32));
        known.map(|registration| registration.epoch).max().unwrap_or(-1)
    }

    fn topic_id(&self, kernel: &SimKernel, name: &str) -> Option<Uuid> {
        crate::kernel::images::newest(kernel)?.topic_id(&name.into())
    }

    fn has_forgotten(&self, kernel: &SimKernel, brokers: &[NodeId], (name, id): (&str, Uuid)) -> bool {
        let lacks = |node: &NodeId| {
            machine(kernel, *node).and_then(Broker::image).is_none_or(|image| image.topic_id(&name.into()) != Some(id))
        };
        // After a restart, an image lacks topics until the metadata log is read up to a running broker's registration.
        let is_current = |node: &NodeId| self.broker_epoch(kernel, *node) >= 0 && self.is_registered(kernel, *node);
        !kernel.observer().known.gone.contains(&id)
            && brokers.iter().all(lacks)
            && self.controller(kernel, brokers).is_some()
            && brokers.iter().any(is_current)
    }

    fn committed(&self, kernel: &SimKernel, id: TopicIdPartition) -> (i64, i64) {
        let truth = kernel.observer().checks.invariants.truth();
        (truth.log_start(id), truth.committed_end(id))
    }

    fn final_end(&self, kernel: &SimKernel, id: TopicIdPartition, overdue: bool, _: Time) -> Option<i64> {
        let partition = machine(kernel, leader(kernel, id)?)?.replicas()?.get(id)?;
        let epoch_start = partition.leading()?.epoch_start;
        let end = if overdue { epoch_start } else { partition.log.end_offset() };
        (partition.high_watermark >= end).then_some(partition.high_watermark)
    }
}

/// Brokers in threads or in child processes.
impl Cluster for Rc<dyn RealCluster> {
    fn capabilities(&self) -> Capabilities {
        Attachment::capabilities(&**self)
    }

    fn controller(&self, _: &SimKernel, _: &[NodeId]) -> Option<NodeId> {
        self.facts().borrow().controller.map(|(_, node)| node)
    }

    fn is_registered(&self, _: &SimKernel, broker: NodeId) -> bool {
        self.facts().borrow().serving.contains(&broker)
    }

    fn broker_epoch(&self, _: &SimKernel, broker: NodeId) -> i64 {
        self.facts().borrow().epochs.get(&broker).copied().unwrap_or(-1)
    }

    fn topic_id(&self, _: &SimKernel, name: &str) -> Option<Uuid> {
        self.facts().borrow().topics.get(name).copied()
    }

    fn has_forgotten(&self, _: &SimKernel, brokers: &[NodeId], (name, id): (&str, Uuid)) -> bool {
        let facts = self.facts().borrow();
        let mut lists = brokers.iter().filter_map(|node| facts.listed.get(node)).peekable();
        !facts.deleted.contains(name) && lists.peek().is_some() && lists.all(|listed| !listed.contains(&id))
    }

    fn committed(&self, kernel: &SimKernel, id: TopicIdPartition) -> (i64, i64) {
        let polled = self.facts().borrow().offsets.get(&id).map(|offsets| (offsets.start, offsets.high_watermark));
        polled.unwrap_or_else(|| Simulated.committed(kernel, id))
    }

    fn final_end(&self, kernel: &SimKernel, id: TopicIdPartition, overdue: bool, since: Time) -> Option<i64> {
        let facts = &mut *self.facts().borrow_mut();
        facts.wants_offsets = true;
        let offsets = leader(kernel, id).and(facts.offsets.get(&id))?;
        let is_recent = kernel.clock(ADMIN).since(offsets.asked) <= kernel.now().since(since);
        (is_recent && (overdue || offsets.high_watermark >= offsets.end)).then_some(offsets.high_watermark)
    }
}
