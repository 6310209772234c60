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

mod beliefs;
mod clients;
mod controller;
mod coordinators;
mod parked;
mod quorum;
mod refusals;
mod replicas;
mod single_step;

use tribunal_common::{BrokerConfig, Obs, TopicIdPartition, lanes};
use tribunal_contract::{ConnId, NodeId, SortedMap, SortedSet, Time};
use tribunal_core::{Broker, MetadataImage};
use tribunal_model::{Case, CauseStep, Names, Property, Truth, Violation};
use tribunal_protocol::{ApiKey, Message, RequestBody, Uuid};
use tribunal_quorum::QuorumView;
use tribunal_replica::Replicas;

pub use self::beliefs::BeliefRules;
pub use self::single_step::{PartState, PartStep};
use crate::Oracles;
use crate::open::Open;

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

/// Gives a file of records in a folder that a power loss could shorten.
type UnsyncedSegment<'s> = &'s dyn Fn(&str) -> Option<String>;

/// What the rules may see of a node before or after a step.
pub struct NodeView<'s> {
    at: Time,
    node: NodeId,
    broker: Option<&'s Broker>,
    unsynced_segment: UnsyncedSegment<'s>,
    truth: &'s Truth,
}

impl<'s> NodeView<'s> {
    /// A client has no `broker`.
    pub fn new(
        (at, node): (Time, NodeId),
        broker: Option<&'s Broker>,
        unsynced_segment: UnsyncedSegment<'s>,
        truth: &'s Truth,
    ) -> NodeView<'s> {
        NodeView { at, node, broker, unsynced_segment, truth }
    }
}

/// A broker, or a part of one, before or after a step.
struct State<'s> {
    node: NodeId,
    id: i32,
    config: &'s BrokerConfig,
    /// `None` for a part.
    broker: Option<&'s Broker>,
    replicas: Option<&'s Replicas>,
    quorum: QuorumView,
    image: &'s MetadataImage,
    unsynced_segment: UnsyncedSegment<'s>,
    truth: &'s Truth,
}

impl<'s> State<'s> {
    fn of(&NodeView { node, broker, unsynced_segment, truth, .. }: &NodeView<'s>) -> Option<State<'s>> {
        let broker = broker?;
        let (quorum, image) = (broker.quorum()?.view(), broker.image()?);
        let (config, replicas, broker) = (broker.config(), broker.replicas(), Some(broker));
        Some(State { node, id: config.node_id, config, broker, replicas, quorum, image, unsynced_segment, truth })
    }

    /// `None` if the broker is about to stop.
    fn replicas(&self) -> Option<&'s Replicas> {
        self.replicas.filter(|all| !all.is_offline() && !all.is_closing())
    }

    /// A file of records that is not durable, unless an excuse of this property covers it.
    fn unsynced_segment(&self, folder: &str, property: Property) -> Option<String> {
        (self.unsynced_segment)(folder).filter(|_| !self.truth.excuses(property, Case::Disk(self.node)))
    }
}

/// A request to the quorum or the controller, with the state that it has met.
#[derive(Clone)]
struct Call {
    request: RequestBody,
    quorum: QuorumView,
    image: MetadataImage,
    /// The end of the metadata log, if the request has added to it.
    written: Option<i64>,
}

/// The rules of all nodes of a run.
#[derive(Clone, Default)]
pub struct Rules {
    nodes: u32,
    /// Brokers have one call at a time on a connection.
    calls: SortedMap<ConnId, Call>,
    /// The call that has arrived in this step, and the messages that were sent in it.
    arrived: Option<ConnId>,
    sent: Vec<(ConnId, Message)>,
    beliefs: beliefs::Beliefs,
    clients: clients::Clients,
    controller: controller::Controller,
    coordinators: coordinators::Coordinators,
    parked: parked::Parked,
    quorum: quorum::Quorum,
    refusals: refusals::Refusals,
    replicas: replicas::Replicas,
    /// The replicas that were recovered, truncated or cleaned since they were last examined.
    pub rewritten: SortedSet<(NodeId, TopicIdPartition)>,
    broken: Option<Broken>,
    /// Later violations mostly follow from the first.
    has_reported: bool,
    /// The node and the incarnation of the broker whose step has begun and not ended.
    stepping: Option<(NodeId, Uuid)>,
}

fn violation(at: Time, node: NodeId, names: &Names, (property, partition, text): Broken) -> Violation {
    let place = partition.map_or_else(String::new, |id| format!("{}: ", names.of_partition(id)));
    let (detail, cause) = (format!("{place}{} {text}", names.of_node(node)), vec![CauseStep { at, node, text }]);
    Violation { property, partition, at, node: Some(node), detail, cause, subjects: Vec::new() }
}

fn is_about_metadata(conn: ConnId) -> bool {
    [lanes::QUORUM, lanes::QUORUM_FETCH, lanes::LIFECYCLE, lanes::CONTROL, lanes::FORWARD].contains(&conn.lane)
}

impl Rules {
    /// For the brokers and controllers `1..=nodes`.
    pub fn new(nodes: u32) -> Rules {
        Rules { nodes, ..Rules::default() }
    }

    fn note(&mut self, finding: Finding) {
        if let Err(broken) = finding {
            self.broken.get_or_insert(broken);
        }
    }

    /// A node reports something.
    pub fn observe(&mut self, node: NodeId, obs: &Obs) {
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
        self.beliefs.observe(obs);
        self.quorum.observe(node, obs);
        self.refusals.observe(obs);
        self.replicas.observe(obs);
        self.parked.observe(obs);
    }

    /// The process of a node has ended.
    pub fn on_stop(&mut self, node: NodeId) {
        if let Some((_, process)) = self.stepping.take_if(|(own, _)| *own == node) {
            self.beliefs.on_unseen_step(node);
            self.controller.on_unseen_step(process);
        }
        self.calls.retain(|conn, _| conn.acceptor != node);
        self.clients.on_stop(node);
        self.quorum.on_stop(node);
        self.refusals.on_stop(node);
        self.replicas.on_stop(node);
    }

    /// The step that has begun is that of this process of a broker.
    pub fn broker_steps(&mut self, node: NodeId, incarnation: Uuid) {
        self.stepping = Some((node, incarnation));
    }

    /// A step begins.
    pub fn begin_step(&mut self) {
        // A step that a crash has ended, or one of a zombie, is not checked.
        self.sent.clear();
        self.arrived = None;
        self.beliefs.begin_step();
        self.quorum.begin_step();
        self.refusals.begin_step();
        self.replicas.begin_step();
        self.parked.begin_step();
    }

    /// A consumer is about to get a message.
    pub fn consumer_receives(&mut self, node: NodeId, message: &Message, names: &Names) {
        if let Message::Response { body, .. } = message {
            self.clients.response(node, body, names);
        }
    }

    /// A broker is about to get a message.
    pub fn broker_receives(&mut self, view: &NodeView<'_>, conn: ConnId, message: &Message) {
        if lanes::is_of_brokers(conn.lane)
            && let Some(state) = State::of(view)
        {
            self.receive(&state, conn, message);
        }
    }

    fn receive(&mut self, state: &State<'_>, conn: ConnId, message: &Message) {
        self.beliefs.receive(state.image, conn, message);
        if let Message::Response { body, .. } = message
            && [lanes::CONTROL, lanes::TRANSACTION_CHECK].contains(&conn.lane)
        {
            self.refusals.receive(state, conn, body);
        }
        if !is_about_metadata(conn) {
            return;
        }
        if self.is_of_quorum(conn) {
            self.quorum.receive(state, conn, message);
        }
        let Message::Request { body, .. } = message else { return };
        if WRITES.contains(&body.api_key()) {
            let call = Call { request: body.clone(), quorum: state.quorum, image: state.image.clone(), written: None };
            self.calls.insert(conn, call);
            self.arrived = Some(conn);
        }
    }

    /// The fuzzer and zombies use these lanes too.
    fn is_of_quorum(&self, conn: ConnId) -> bool {
        conn.initiator.0 <= self.nodes && [lanes::QUORUM, lanes::QUORUM_FETCH].contains(&conn.lane)
    }

    /// A node sends a message.
    pub fn sent(&mut self, conn: ConnId, message: &Message) {
        let finding = match message {
            _ if WRITES.contains(&message.api_key()) => return self.sent.push((conn, message.clone())),
            _ if self.is_of_quorum(conn) => self.quorum.fetch_message(conn, message),
            Message::Request { body, .. } if conn.initiator.0 > self.nodes => {
                self.clients.request(conn.initiator, body)
            }
            _ => return self.refusals.sent(conn, message),
        };
        self.note(finding);
    }

    /// Returns the first violation of the run, after the step that shows it. `oracles` knows the requests without a response.
    pub fn stepped(&mut self, view: &NodeView<'_>, oracles: Option<&Oracles>) -> Option<Violation> {
        self.stepping = None;
        if let Some(state) = State::of(view) {
            let open =
                oracles.and_then(|oracles| oracles.processes.get(view.node.index())).map(|process| &process.open);
            let finding =
                self.check_broker(&state).and_then(|()| open.map_or(Ok(()), |open| self.check_waits(&state, open)));
            self.note(finding);
        }
        self.report(view.at, view.node, view.truth.names())
    }

    fn report(&mut self, at: Time, node: NodeId, names: &Names) -> Option<Violation> {
        let broken = self.broken.take().filter(|_| !self.has_reported)?;
        self.has_reported = true;
        Some(violation(at, node, names, broken))
    }

    /// No request waits once its outcome is certain.
    fn check_waits(&mut self, state: &State<'_>, open: &Open) -> Finding {
        let is_own = |conn: ConnId| conn.acceptor == state.node && conn.initiator.0 <= self.nodes && open.has(conn);
        for (_, call) in self.calls.iter().filter(|(conn, _)| is_own(**conn) && state.replicas().is_some()) {
            let (api, own) = (call.request.api_key(), &state.quorum);
            if api != ApiKey::Vote && call.written.and(call.quorum.epoch_start).is_some() {
                let leads = own.role == tribunal_common::QuorumRole::Leader && own.epoch == call.quorum.epoch;
                controller::check_wait(api, leads, own.log_end - 1 - state.image.offset())?;
            }
        }
        self.parked.stepped(state, open.serving(), |node| node.0 <= self.nodes || self.clients.is_followed(node))?;
        self.coordinators.stepped(state, open.serving())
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
        self.beliefs.stepped(state)?;
        self.replicas.stepped(state)?;
        self.refusals.stepped(state)
    }
}
