//! A counterexample in words: its events, and what the cluster made of them.

use std::rc::Rc;

use tribunal_common::{METADATA_LOG, Obs, QuorumRole, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_core::Broker;
use tribunal_model::{Names, Truth, Violation};
use tribunal_protocol::Message;
use tribunal_sim::Machines;
use tribunal_sim::trace::Trace;

use super::cluster::Cluster;
use super::config::Config;
use super::events::{Event, Move, Target};
use super::machines::{ADMINISTRATOR, Input, Packet, Process};
use crate::beliefs::Beliefs;
use crate::world::display::{of_replica, of_voter};

/// What a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeRole {
    /// A broker or a controller.
    Server {
        /// Whether it votes.
        is_controller: bool,
    },
    /// A member of the group.
    Consumer,
    /// A producer, or the administrator.
    Producer,
}

/// A step of a story.
#[derive(Clone, Debug)]
pub struct StoryStep {
    /// The step in words.
    pub text: String,
    /// If the search has chosen it: its time, its event and its node.
    pub event: Option<(Time, Event, Option<NodeId>)>,
    /// Each node after it, in words.
    pub states: Vec<String>,
}

/// A path that was followed with notes.
#[derive(Clone, Debug)]
pub struct Story {
    /// The property that breaks, if one does.
    pub violation: Option<Violation>,
    /// The steps after the cluster has come up.
    pub steps: Vec<StoryStep>,
    /// The beliefs that are wrong at the end, each after the number of the step since which it is.
    pub beliefs: Vec<(usize, String)>,
    /// The name and the role of each node.
    pub nodes: Vec<(String, NodeRole)>,
    /// The number of brokers.
    pub brokers: u32,
    /// All observations.
    pub observations: Vec<(Time, NodeId, Obs)>,
    /// The position of the observation that has broken the property, if one has.
    pub broken_at: Option<u64>,
    /// The names of nodes and topics.
    pub names: Names,
    /// From the time at which the cluster was up to the end.
    pub times: std::ops::Range<Time>,
    /// The kernel's trace.
    pub trace: Option<Trace>,
    /// Its hash.
    pub trace_hash: u64,
}

impl Story {
    /// Follows `start` and then `path`.
    ///
    /// # Errors
    ///
    /// If a move does not fit the configuration.
    pub fn of(config: &Config, path: &[Move]) -> Result<Story, String> {
        if let Some((index, mistake)) = path.iter().enumerate().find_map(|(at, one)| Some((at, config.mistake(*one)?)))
        {
            return Err(format!("event {}: {mistake}", index + 1));
        }
        // Which steps are worth telling depends on the partition of the violation.
        let partition = Story::about(config, path, None).violation.and_then(|violation| violation.partition);
        Ok(Story::about(config, path, partition))
    }

    /// A line for each replica, voter and client after the last step.
    pub fn last_state(&self) -> String {
        let states = self.nodes.iter().zip(self.steps.last().into_iter().flat_map(|step| &step.states));
        states.flat_map(|((name, _), state)| state.lines().map(move |line| format!("{name}  {line}\n"))).collect()
    }

    fn about(config: &Config, path: &[Move], partition: Option<TopicIdPartition>) -> Story {
        let mut cluster = Cluster::new(Rc::new(config.clone()), Some(Notes { partition, ..Notes::default() }));
        let zero = cluster.kernel.now();
        if !cluster.is_over() {
            cluster.kernel.observer_mut().notes.iter_mut().for_each(|notes| notes.forget_steps());
            cluster.follow(&[&config.start[..], path].concat());
        }
        if !cluster.is_over() {
            cluster.settle();
        }
        let (violation, mut notes) =
            (cluster.violation(), cluster.kernel.observer_mut().notes.take().unwrap_or_default());
        if cluster.kernel.stop().is_none() {
            notes.add("the cluster has settled".to_owned(), None, cluster.kernel.machines(), cluster.truth());
        }
        Story {
            beliefs: notes.beliefs.concerning(violation.as_ref()),
            violation,
            steps: notes.steps,
            nodes: (0..cluster.kernel.machines().nodes() as u32).map(|node| describe(config, NodeId(node))).collect(),
            brokers: config.brokers,
            observations: notes.observations,
            broken_at: notes.broken_at,
            names: cluster.truth().names().clone(),
            times: zero..cluster.kernel.now(),
            trace: cluster.kernel.trace().cloned(),
            trace_hash: cluster.kernel.trace_hash(),
        }
    }
}

/// The name and the role of a node.
pub(super) fn describe(config: &Config, node: NodeId) -> (String, NodeRole) {
    let server = NodeRole::Server { is_controller: config.nodes_of(Target::Controller).contains(&node) };
    match node.0.checked_sub(config.servers() + 1).map(|number| config.clients[number as usize]) {
        Some(role) => (
            format!("{} {}", role.name(), node.0),
            if role.is_member() { NodeRole::Consumer } else { NodeRole::Producer },
        ),
        None if node == ADMINISTRATOR => ("administrator".to_owned(), NodeRole::Producer),
        None if node.0 > config.brokers => (format!("controller {}", node.0), server),
        None => (format!("b{}", node.0), server),
    }
}

/// What is noted for a story.
#[derive(Clone, Default)]
pub(super) struct Notes {
    steps: Vec<StoryStep>,
    beliefs: Beliefs,
    observations: Vec<(Time, NodeId, Obs)>,
    broken_at: Option<u64>,
    /// The observations before the present step.
    told: usize,
    /// The partition of the violation, if it has one. Of the others only new leaders are told.
    partition: Option<TopicIdPartition>,
    /// The offset of the newest committed metadata record. Every node reports each.
    committed: i64,
    leaders: SortedMap<TopicIdPartition, i32>,
    /// The message of the present step and its sender, or what else has caused the step.
    cause: (String, Option<NodeId>),
}

impl Cluster {
    pub(super) fn note_event(&mut self, event: Event, node: Option<NodeId>) {
        let Some(mut notes) = self.kernel.observer_mut().notes.take() else { return };
        let text = event.of(node.map(|node| self.truth().names().of_node(node)).as_deref());
        notes.add(text, Some((self.kernel.now(), event, node)), self.kernel.machines(), self.truth());
        self.kernel.observer_mut().notes = Some(notes);
    }
}

impl Notes {
    fn forget_steps(&mut self) {
        (self.steps, self.beliefs) = Default::default();
    }

    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs, is_broken: bool) {
        self.broken_at = self.broken_at.or(is_broken.then_some(self.observations.len() as u64));
        self.observations.push((at, node, obs.clone()));
    }

    pub(super) fn begin_step(&mut self, event: &tribunal_contract::Event<Packet, Input>) {
        use tribunal_contract::Event::*;
        self.cause = match event {
            Msg { peer, msg, .. } => {
                let kind = if matches!(*msg.0, Message::Request { .. }) { "request" } else { "response" };
                (format!("handles the {} {kind} of", msg.0.api_key().name()), Some(*peer))
            }
            Down { peer, .. } | Refused { peer, .. } => ("loses its connection to".to_owned(), Some(*peer)),
            Up { peer, .. } => ("gets a connection to".to_owned(), Some(*peer)),
            Input(_) => ("does its next work".to_owned(), None),
            Start => ("starts".to_owned(), None),
            Synced { .. } => ("completes a sync".to_owned(), None),
            Timer(id) => (format!("handles a timer: {}", crate::world::timer(id.class)), None),
        };
    }

    /// Tells what a step has changed. The step itself is told if it `is_decisive`, or if it makes a belief wrong.
    pub(super) fn end_step(&mut self, node: NodeId, machines: Machines<'_, Process>, truth: &Truth, is_decisive: bool) {
        let (names, mut own, mut records) = (truth.names(), Vec::new(), Vec::new());
        for index in std::mem::replace(&mut self.told, self.observations.len())..self.observations.len() {
            let obs = self.observations[index].2.clone();
            own.extend(
                of_node(&obs, names).filter(
                    |_| !matches!(obs, Obs::Truncated { log, .. } if self.partition.is_some_and(|id| id != log)),
                ),
            );
            records.extend(self.of_controller(&obs, names).map(|text| format!("the controller {text}")));
        }
        let mut beliefs = self.beliefs.clone();
        let is_new = beliefs
            .follow(self.steps.len() + 1, believers(machines), truth)
            .iter()
            .any(|id| self.partition == Some(*id));
        if is_decisive || is_new && own.is_empty() && records.is_empty() {
            let peer = self.cause.1.map_or_else(String::new, |peer| format!(" {}", names.of_node(peer)));
            own.insert(0, format!("{}{peer}", self.cause.0));
        }
        records.extend((!own.is_empty()).then(|| format!("{} {}", names.of_node(node), own.join(", and "))));
        if records.is_empty() || self.steps.last().is_some_and(|last| !is_decisive && last.text == records.join("; ")) {
            self.beliefs.follow(self.steps.len(), believers(machines), truth);
        } else {
            self.add(records.join("; "), None, machines, truth);
        }
    }

    /// What the controller does with a committed metadata record, when the first node reports it.
    fn of_controller(&mut self, obs: &Obs, names: &Names) -> Option<String> {
        let (offset, text) = match obs {
            Obs::BrokerFenced { offset, broker } => (offset, Some(format!("fences {}", names.of_broker(*broker)))),
            Obs::BrokerRegistered { offset, broker, .. } => {
                (offset, Some(format!("registers {}", names.of_broker(*broker))))
            }
            Obs::BrokerUnfenced { offset, broker } => (offset, Some(format!("unfences {}", names.of_broker(*broker)))),
            Obs::PartitionCommitted { offset, state } if *offset > self.committed => {
                let has_moved =
                    self.leaders.insert(state.partition, state.leader).is_some_and(|old| old != state.leader);
                let (partition, leader) = (names.of_partition(state.partition), names.of_broker(state.leader));
                let (isr, epoch) = (names.of_brokers(&state.isr), state.leader_epoch);
                let text = match has_moved {
                    true if state.leader < 0 => format!("leaves {partition} without a leader"),
                    true if state.unclean => {
                        format!("makes {leader} leader of {partition} in epoch {epoch}, by an unclean election")
                    }
                    true => format!("makes {leader} leader of {partition} in epoch {epoch}"),
                    false => format!("sets the ISR of {partition} to {isr}"),
                };
                let is_told = self.partition.map_or(has_moved, |id| id == state.partition);
                (offset, (is_told && names.of_topic(state.partition).is_some()).then_some(text))
            }
            Obs::TopicRemoved { offset, .. } => (offset, Some("deletes the topic".to_owned())),
            _ => return None,
        };
        let is_new = *offset > self.committed;
        self.committed = self.committed.max(*offset);
        text.filter(|_| is_new)
    }

    fn add(
        &mut self,
        text: String,
        event: Option<(Time, Event, Option<NodeId>)>,
        machines: Machines<'_, Process>,
        truth: &Truth,
    ) {
        let states = (0..machines.nodes() as u32).map(|node| state(machines.get(NodeId(node)), self.partition));
        self.steps.push(StoryStep { text, event, states: states.collect() });
        self.beliefs.follow(self.steps.len(), believers(machines), truth);
    }
}

fn believers(machines: Machines<'_, Process>) -> impl Iterator<Item = crate::beliefs::Believer<'_>> {
    machines.iter().filter_map(|(node, process)| process.as_broker().map(|own| (node, own.replicas(), own.quorum())))
}

/// With `only`, the replicas of other partitions are left out.
fn state(process: Option<&Process>, only: Option<TopicIdPartition>) -> String {
    match process {
        None => "down".to_owned(),
        Some(Process::Administrator(_)) => String::new(),
        Some(Process::Client(client)) => {
            client.awaited().map_or("has nothing to do".to_owned(), |what| format!("still {what}"))
        }
        Some(Process::Broker(broker)) => {
            let is_of_quorum = only == Some(METADATA_LOG);
            let voter = broker.quorum().filter(|_| broker.config().is_voter() || is_of_quorum).map(of_voter);
            let replicas = broker.replicas().into_iter().flat_map(|all| all.iter());
            let replicas =
                replicas.filter(|one| only.is_none_or(|only| only == one.id)).map(|one| of_replica(one, true));
            let coordinated = only.is_none().then(|| of_coordinators(broker)).into_iter().flatten();
            Vec::from_iter(voter.into_iter().chain(replicas).chain(coordinated)).join("\n")
        }
    }
}

/// The groups and transactions that a broker coordinates. Each internal topic has one partition.
fn of_coordinators(broker: &Broker) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(groups) = broker.coordinator().and_then(|all| all.state(0)) {
        // A group of the consumer protocol keeps its offsets in an empty classic one.
        let classic = groups.iter().filter(|(id, _)| groups.consumer_group(id).is_none());
        lines.extend(classic.map(|(id, group)| {
            format!(
                "group {id}: {} in generation {} · members: {}",
                group.state.name(),
                group.generation,
                group.members.len()
            )
        }));
        let of_consumers = groups.consumer_groups();
        lines.extend(
            of_consumers
                .map(|(id, group)| format!("group {id}: epoch {} · members: {}", group.epoch, group.members.len())),
        );
    }
    for (id, one) in
        broker.transaction_coordinator().and_then(|all| all.state(0)).into_iter().flat_map(|all| all.iter())
    {
        lines.push(format!("transactional id {id}: {} in producer epoch {}", one.entry.state.name(), one.entry.epoch));
    }
    lines
}

fn of_node(obs: &Obs, names: &Names) -> Option<String> {
    Some(match obs {
        Obs::CoordinatorLoaded { partition, .. } => format!("has loaded {}", names.of_partition(*partition)),
        Obs::GenerationStarted { generation, .. } => format!("begins generation {generation} of the group"),
        Obs::QuorumRoleChanged { role: QuorumRole::Leader, epoch, .. } => format!("leads the quorum in epoch {epoch}"),
        Obs::RecordsDeleted { partition, start, .. } => {
            format!("deletes {} below offset {start}", names.of_partition(*partition))
        }
        Obs::TransactionMoved { id, state: TransactionState::Aborting, .. } => {
            format!("decides to abort the transaction of {id}")
        }
        Obs::TransactionMoved { id, state: TransactionState::Committing, .. } => {
            format!("decides to commit the transaction of {id}")
        }
        Obs::Truncated { log, end } => format!("truncates {} to offset {end}", names.of_partition(*log)),
        _ => return None,
    })
}
