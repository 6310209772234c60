//! Makes the machine of a node at each start of its process.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_common::{Bug, Obs};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Span, Time};
use tribunal_core::Broker;
use tribunal_language::Plan;
use tribunal_patterns::{ListenerNode, NodeConfig};
use tribunal_protocol::{Message, Str};

use crate::apps::outbox::OutboxApp;
use crate::apps::{AdminApp, ConsumerApp, MemberApp, Placement, ProducerApp, RegistryApp, RegistryAppConfig};
use crate::build::{self, Client, ClientConfig};
use crate::capabilities::Feature;
use crate::faults::Upgrades;
use crate::ids::ADMIN;
use crate::kernel::{Attachment, Processes, RealCluster};
use crate::node::Node;
use crate::node::app::{App, Extras};
use crate::node::stand_in::{Duty, Part, TopicIds};
use crate::outside::Order;

/// What the machines of a run are made of. Their nodes are numbered in this order: the admin, brokers, dedicated controllers,
/// clients, the prober, the auditor, the applications of a test, and those with an outbox.
pub(super) struct Machines {
    pub(super) plan: Plan,
    pub(super) schemas: Vec<crate::apps::topic_schemas::LoadedSchema>,
    pub(super) bugs: Vec<Bug>,
    pub(super) clients: Vec<Client>,
    pub(super) extras: Extras,
    pub(super) is_embedded: bool,
    pub(super) real: Option<Rc<dyn RealCluster>>,
    pub(super) processes: Option<Rc<dyn Processes>>,
    pub(super) attachment: Option<Rc<dyn Attachment>>,
    pub(super) outboxes: Vec<Rc<OutboxApp>>,
    pub(super) upgrades: Upgrades,
    pub(super) crashed: crate::faults::Crashed,
    /// The partitions of topics that applications have made.
    pub(super) made: Rc<RefCell<Vec<(Str, i32)>>>,
    pub(super) topics: TopicIds,
}

impl Machines {
    /// The machine of a node that has started so often before.
    pub(super) fn make(&self, node: NodeId, incarnation: u32) -> Node {
        let plan = &self.plan;
        let Some(client) = node.0.checked_sub(plan.cluster.nodes() + 1) else {
            return match node {
                ADMIN
                    if let Some(facts) = self.real.as_ref().map(|real| real.facts().borrow())
                        && facts.is_prepared =>
                {
                    let mut config = build::admin_config(plan);
                    let placement = Placement::of(plan, &build::broker_settings(plan), &mut config.topics);
                    Node::Admin(AdminApp::after_creation(config, facts.topics.clone()).placing(placement))
                }
                ADMIN => {
                    let mut config = build::admin_config(plan);
                    let control = self.attachment.as_ref().and_then(|attached| attached.process_control());
                    let placement = Placement::of(plan, &build::broker_settings(plan), &mut config.topics);
                    config.topics.extend(control.iter().flat_map(|control| control.topics()));
                    Node::Admin(AdminApp::new(config).placing(placement))
                }
                _ if let Some(real) = &self.real => Node::App(App::machine(Representative(node, real.clone()), 0)),
                _ => self.broker(node, incarnation),
            };
        };
        let is_guest = |all: &&Rc<dyn Processes>| all.facts().borrow().guests.values().any(|guest| *guest == node);
        if let Some(processes) = self.processes.as_ref().filter(is_guest) {
            return Node::App(processes.guest(node));
        }
        match (client as usize).checked_sub(self.clients.len()) {
            None => self.client(&self.clients[client as usize], node, incarnation),
            Some(0) => Node::Producer(Box::new(ProducerApp::new(build::prober(plan)))),
            Some(1) => {
                let mut audit = build::auditor(plan);
                audit.partitions.extend(self.made.borrow().iter().cloned());
                Node::Consumer(Box::new(ConsumerApp::new(audit)))
            }
            Some(place) => Node::App(match (place - 2).checked_sub(self.extras.apps.len()) {
                None => (self.extras.apps[place - 2].make)(incarnation),
                Some(last) if last == self.outboxes.len() => App::machine(crate::fuzz::Fuzzer::new(plan), incarnation),
                Some(outbox) => App::function(self.outboxes[outbox].clone().process()),
            }),
        }
    }

    fn broker(&self, node: NodeId, incarnation: u32) -> Node {
        let plan = &self.plan;
        let mut cfg = build::broker_config(&plan.cluster, plan.seed, &self.bugs, node.0, incarnation);
        build::apply_settings(plan, &mut cfg);
        (cfg.groups.consumer.session_timeout_ms, cfg.groups.consumer.heartbeat_interval_ms) =
            build::consumer_sessions(plan);
        // Without transactions the feature stays at level 0, which needs no metadata record. Applications may have some.
        let has_transactions = build::has_transactions(plan)
            || !self.extras.apps.is_empty()
            || self.is_embedded
            || plan.cluster.is_fuzzed();
        cfg.transactions.version = if has_transactions { plan.cluster.transaction_version as i16 } else { 0 };
        self.processes.iter().for_each(|processes| processes.configure(&mut cfg));
        let upgrade = self.upgrades.borrow().get(&node).copied().unwrap_or_default();
        cfg.truncation = upgrade.truncation.unwrap_or(cfg.truncation);
        cfg.directory.0 += u128::from(upgrade.new_disks);
        cfg.set_dedicated_controller(node.0 > plan.cluster.brokers);
        Node::Broker(Broker::new(cfg))
    }

    fn client(&self, client: &Client, node: NodeId, incarnation: u32) -> Node {
        let bugs = build::planted(&self.bugs);
        let rack = client
            .rack
            .clone()
            .filter(|_| self.attachment.as_ref().is_some_and(|to| to.capabilities().has(Feature::AllSettings)));
        match &client.config {
            config if let Some(driven) = self.driven(config, node, incarnation) => driven,
            ClientConfig::Producer(_) if let Some(crashed) = self.crashed.borrow_mut().remove(&node) => {
                Node::Producer(crashed)
            }
            ClientConfig::Producer(config) => {
                self.stand_in(|| Part::Producer(Box::new(config.clone())), incarnation).unwrap_or_else(|| {
                    Node::Producer(Box::new(ProducerApp::new(config.clone()).with_schema(&self.schemas)))
                })
            }
            ClientConfig::Consumer(config) => {
                Node::Consumer(Box::new(ConsumerApp::new(config.clone()).with_rack(rack)))
            }
            ClientConfig::Registry(config) => {
                let start_after = if incarnation > 0 { Span::ZERO } else { config.start_after };
                let config = RegistryAppConfig { start_after, bugs, ..config.clone() };
                Node::Registry(Box::new(RegistryApp::new(node, config)), incarnation)
            }
            ClientConfig::Listener(config, rule) => {
                let mut config = NodeConfig::clone(config);
                config.listener.bugs = bugs;
                if incarnation > 0 {
                    config.start_after = Span::ZERO;
                }
                let mut listener = Box::new(ListenerNode::new(config, rule.clone()).with_rack(rack));
                if self.plan.cluster.is_settled() {
                    listener.stall_as_java();
                }
                Node::Listener(listener)
            }
            ClientConfig::Member(config) => {
                let mut config = config.clone();
                if incarnation > 0 {
                    config.start_after = Span::ZERO;
                    config.client.protocol = config.restarts_with;
                }
                let stand_in = self.stand_in(|| Part::Member(Box::new(config.clone())), incarnation);
                stand_in.unwrap_or_else(|| {
                    let mut member = Box::new(MemberApp::new(config).with_rack(rack));
                    if self.plan.cluster.is_settled() {
                        member.stall_as_java();
                    }
                    Node::Member(member)
                })
            }
        }
    }

    fn driven(&self, config: &ClientConfig, node: NodeId, incarnation: u32) -> Option<Node> {
        let attached = self.attachment.as_ref()?;
        let part = match config {
            ClientConfig::Member(config) => Part::Member(Box::new(config.clone())),
            ClientConfig::Producer(config) => Part::Producer(Box::new(config.clone())),
            _ => return attached.drive(node, incarnation, None).map(Node::App),
        };
        let duty = Rc::new(Duty::new(part, incarnation, self.topics.clone()));
        Some(Node::StandIn(attached.drive(node, incarnation, Some(duty.clone()))?, duty))
    }

    fn stand_in(&self, part: impl FnOnce() -> Part, incarnation: u32) -> Option<Node> {
        let stand_in = self.extras.stand_in.as_ref()?;
        let duty = Rc::new(Duty::new(part(), incarnation, self.topics.clone()));
        Some(Node::StandIn(App::function(stand_in.process(&self.plan, duty.clone())?), duty))
    }
}

/// The machine of a broker's node.
pub(crate) struct Representative(pub(crate) NodeId, pub(crate) Rc<dyn RealCluster>);

impl std::fmt::Debug for Representative {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the process of broker {}", self.0.0)
    }
}

impl Machine for Representative {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, _: Time, event: Event<Message, ()>, _: &mut D, _: &mut F) {
        if let Event::Start = event {
            self.1.perform(Order::Start(self.0));
        }
    }
}
