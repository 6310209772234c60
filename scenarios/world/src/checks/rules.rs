//! `protocol_rules`: what a single step of a broker or client may do.
//!
//! A broken rule does harm only after further faults at the right moments, which a search may never draw. So it is reported at
//! once, under the property that the rule protects.

/// Ends a check with this property, partition and predicate unless the condition holds.
macro_rules! require {
    ($holds:expr, $property:ident, $partition:expr, $($predicate:tt)+) => {
        match $holds {
            true => {}
            false => return Err((tribunal_model::Property::$property, $partition.into(), format!($($predicate)+))),
        }
    };
}

mod clients;
mod controller;
mod quorum;
mod replicas;

use tribunal_common::{Obs, TopicIdPartition, lanes};
use tribunal_contract::{ConnId, Event, NodeId, SortedMap, SortedSet};
use tribunal_core::{Broker, MetadataImage};
use tribunal_model::{CauseStep, Property, Truth, Violation};
use tribunal_protocol::{ApiKey, Message, RequestBody};
use tribunal_quorum::QuorumView;
use tribunal_sim::{NodeDisk, Step};

use crate::node::{Node, NodeInput, Packet};

/// The requests whose success promises something durable.
const WRITES: &[ApiKey] = {
    use ApiKey::*;
    &[
        AllocateProducerIds,
        AlterConfigs,
        AlterPartition,
        AlterPartitionReassignments,
        BrokerHeartbeat,
        BrokerRegistration,
        CreatePartitions,
        CreateTopics,
        DeleteTopics,
        ElectLeaders,
        IncrementalAlterConfigs,
        UnregisterBroker,
        Vote,
    ]
};

/// The error has the predicate of a sentence whose subject is the node.
type Finding = Result<(), Broken>;
type Broken = (Property, Option<TopicIdPartition>, String);

/// A broker before or after a step.
struct State<'s> {
    node: NodeId,
    id: i32,
    broker: &'s Broker,
    quorum: QuorumView,
    image: &'s MetadataImage,
    /// `None` once a fault has damaged it.
    disk: Option<&'s NodeDisk>,
    truth: &'s Truth,
}

impl<'s> State<'s> {
    fn of(step: &Step<'s, Node>, truth: &'s Truth) -> Option<State<'s>> {
        let Node::Broker(broker) = step.machine else { return None };
        let (quorum, image, disk) = (broker.quorum()?.view(), broker.image()?, (!step.is_harmed).then_some(step.disk));
        Some(State { node: step.node, id: broker.config().node_id, broker, quorum, image, disk, truth })
    }

    /// A file of records in this folder that a power loss could shorten.
    fn unsynced_segment(&self, folder: &str) -> Option<&str> {
        let disk = self.disk?;
        disk.paths_in(folder)
            .find(|path| path.ends_with(".log") && disk.lengths(path).is_some_and(|(all, safe)| safe < all))
    }
}

/// A request to the quorum or the controller, with the state that it has met.
struct Call {
    request: RequestBody,
    quorum: QuorumView,
    image: MetadataImage,
    /// The end of the metadata log, if the request has added to it.
    written: Option<i64>,
}

#[derive(Default)]
pub(crate) struct Rules {
    nodes: u32,
    /// Brokers have one call at a time on a connection.
    calls: SortedMap<ConnId, Call>,
    /// The call that has arrived in this step, and the messages that were sent in it.
    arrived: Option<ConnId>,
    sent: Vec<(ConnId, Message)>,
    clients: clients::Clients,
    controller: controller::Controller,
    quorum: quorum::Quorum,
    replicas: replicas::Replicas,
    /// The replicas that were recovered, truncated or cleaned since they were last examined.
    pub(crate) rewritten: SortedSet<(NodeId, TopicIdPartition)>,
    broken: Option<Broken>,
    /// Later violations mostly follow from the first.
    has_reported: bool,
}

fn is_about_metadata(conn: ConnId) -> bool {
    [lanes::QUORUM, lanes::QUORUM_FETCH, lanes::LIFECYCLE, lanes::CONTROL, lanes::FORWARD].contains(&conn.lane)
}

impl Rules {
    /// For the brokers and controllers `1..=nodes`.
    pub(crate) fn new(nodes: u32) -> Rules {
        Rules { nodes, ..Rules::default() }
    }

    fn note(&mut self, finding: Finding) {
        if let Err(broken) = finding {
            self.broken.get_or_insert(broken);
        }
    }

    pub(crate) fn observe(&mut self, node: NodeId, obs: &Obs) {
        match obs {
            Obs::Client(obs) => {
                let finding = self.clients.observe(node, obs);
                return self.note(finding);
            }
            Obs::LogOpened { log, .. }
            | Obs::Truncated { log, .. }
            | Obs::LogCleaned { log, .. }
            | Obs::LogStart { log, .. } => {
                self.rewritten.insert((node, *log));
            }
            _ => {}
        }
        self.quorum.observe(node, obs);
        self.replicas.observe(obs);
    }

    pub(crate) fn on_stop(&mut self, node: NodeId) {
        self.calls.retain(|conn, _| conn.acceptor != node);
        self.clients.on_stop(node);
        self.quorum.on_stop(node);
        self.replicas.on_stop(node);
    }

    pub(crate) fn begin_step(&mut self, step: &Step<'_, Node>, event: &Event<Packet, NodeInput>, truth: &Truth) {
        // A step that a crash has ended, or one of a zombie, is not checked.
        self.sent.clear();
        self.arrived = None;
        self.quorum.begin_step();
        self.replicas.begin_step();
        let Event::Msg { conn, msg: Packet(message), .. } = event else { return };
        let (conn, message) = (*conn, &**message);
        match (message, step.machine) {
            (Message::Response { body, .. }, Node::Consumer(_) | Node::Member(_)) => {
                self.clients.response(step.node, body, truth.names())
            }
            (_, Node::Broker(_))
                if is_about_metadata(conn)
                    && let Some(state) = State::of(step, truth) =>
            {
                if self.is_of_quorum(conn) {
                    self.quorum.receive(&state, conn, message);
                }
                let Message::Request { body, .. } = message else { return };
                if WRITES.contains(&body.api_key()) {
                    let call =
                        Call { request: body.clone(), quorum: state.quorum, image: state.image.clone(), written: None };
                    self.calls.insert(conn, call);
                    self.arrived = Some(conn);
                }
            }
            _ => {}
        }
    }

    /// The fuzzer and zombies use these lanes too.
    fn is_of_quorum(&self, conn: ConnId) -> bool {
        conn.initiator.0 <= self.nodes && [lanes::QUORUM, lanes::QUORUM_FETCH].contains(&conn.lane)
    }

    pub(crate) fn sent(&mut self, conn: ConnId, message: &Message) {
        let finding = match message {
            _ if WRITES.contains(&message.api_key()) => return self.sent.push((conn, message.clone())),
            _ if self.is_of_quorum(conn) => self.quorum.fetch_message(conn, message),
            Message::Request { body, .. } if conn.initiator.0 > self.nodes => {
                self.clients.request(conn.initiator, body)
            }
            _ => return,
        };
        self.note(finding);
    }

    /// Returns the first violation of the run, after the step that shows it.
    pub(crate) fn stepped(&mut self, step: &Step<'_, Node>, truth: &Truth) -> Option<Violation> {
        if let Some(state) = State::of(step, truth) {
            let finding = self.check_broker(&state);
            self.note(finding);
        }
        let (property, partition, text) = self.broken.take().filter(|_| !self.has_reported)?;
        self.has_reported = true;
        let (at, node, names) = (step.at, step.node, truth.names());
        let place = partition.map_or_else(String::new, |id| format!("{}: ", names.of_partition(id)));
        let (detail, cause) = (format!("{place}{} {text}", names.of_node(node)), vec![CauseStep { at, node, text }]);
        Some(Violation { property, partition, at, node: Some(node), detail, cause, subjects: Vec::new() })
    }

    fn check_broker(&mut self, state: &State<'_>) -> Finding {
        if let Some(call) = self.arrived.take().and_then(|conn| self.calls.get_mut(&conn)) {
            call.written = Some(state.quorum.log_end).filter(|end| *end > call.quorum.log_end);
        }
        self.quorum.stepped(state)?;
        self.controller.stepped(state)?;
        for (conn, message) in &self.sent {
            match message {
                Message::Request { body, .. } => quorum::check_request(state, body)?,
                Message::Response { body, .. } => {
                    let Some(call) = self.calls.remove(conn) else { continue };
                    self.quorum.check_response(state, &call, body)?;
                    self.controller.check_response(state, &call, body)?;
                }
            }
        }
        self.replicas.stepped(state)
    }
}
