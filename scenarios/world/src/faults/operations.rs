//! Operations on a running cluster: broker settings, quotas, throttled reassignments, failed log directories, and the election
//! of a named broker.
//!
//! The brokers' settings follow from all active operations, and a later one wins. So the end of one restores what it has replaced.

use std::collections::BTreeMap;

use tribunal_common::PartitionState;
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_language::{
    AlterBroker, Cluster, DiskLoss, Elect, Election, FailLogDir, Partition, Quota, QuotaLimits, Reassign, Target,
    UpgradeFeatures, VoterChange,
};
use tribunal_protocol::Str;
use tribunal_reports::words::{duration, list};
use tribunal_sim::Mode;

use crate::apps::{AdminInput, Resource};
use crate::faults::actions::Injection;
use crate::faults::atlas::Damage;
use crate::faults::{Faults, Task};
use crate::ids::{ADMIN, client_id};
use crate::kernel::SimKernel;
use crate::node::{Node, NodeInput};
use crate::outside::Order;

const MIN_INSYNC: &str = "min.insync.replicas";
const POLL: Span = Span::from_millis(100);
/// The time after which an election counts as failed.
const ELECTS_WITHIN: Span = Span::from_secs(10);

type Values = BTreeMap<String, String>;

/// The operations of a run.
#[derive(Debug)]
pub(crate) struct Operations {
    /// In the order in which they began.
    active: Vec<Operation>,
    /// The settings that the admin was last told to set.
    sent: BTreeMap<Resource, Values>,
    /// The quotas that were last ordered, by `client.id`.
    sent_quotas: BTreeMap<Str, QuotaLimits>,
    /// What became of them, for the verdict.
    pub(crate) notes: Vec<String>,
    /// The cluster's first `min.insync.replicas`. With eligible leader replicas (KIP-966) Kafka refuses to remove that default.
    min_insync: u32,
}

impl Operations {
    pub(super) fn new(cluster: &Cluster) -> Operations {
        let min_insync = cluster.settings.get(MIN_INSYNC).unwrap_or(cluster.offsets_min_insync);
        Operations {
            active: Vec::new(),
            sent: BTreeMap::new(),
            sent_quotas: BTreeMap::new(),
            notes: Vec::new(),
            min_insync,
        }
    }
}

#[derive(Debug, Default)]
struct Operation {
    /// Its index in the plan.
    fault: usize,
    settings: Vec<(Resource, Values)>,
    /// The quotas that it sets, by `client.id`.
    quotas: Vec<(Str, QuotaLimits)>,
    /// The settings that it puts into `server.properties`.
    properties: Vec<(NodeId, Values)>,
    /// The nodes that it holds up. As under any fault, their time bounds count from its end.
    disturbed: Vec<NodeId>,
    kind: Kind,
}

#[derive(Debug, Default, PartialEq)]
enum Kind {
    /// A change of voters or feature levels, which the cluster repeats until Kafka confirms it.
    Change,
    Election {
        partition: Partition,
        leader: i32,
        began: Time,
    },
    FailedLogDir,
    Move {
        partition: Partition,
        replicas: Vec<i32>,
        began: Time,
    },
    /// Settings that outlast healing.
    Permanent,
    #[default]
    Temporary,
}

impl Operation {
    fn of_settings(alter: &AlterBroker, nodes: &[NodeId], lasts: Option<Span>) -> Operation {
        let (mut operation, values) = (Operation::default(), || alter.settings.0.clone());
        match alter.broker {
            _ if alter.at_restart => operation.properties.extend(nodes.iter().map(|node| (*node, values()))),
            Some(_) => operation.settings.extend(nodes.iter().map(|node| (Resource::Broker(*node), values()))),
            None => operation.settings.push((Resource::Cluster, values())),
        }
        if alter.settings.0.keys().any(|name| name.ends_with(".throttled.rate")) {
            operation.disturbed = nodes.to_vec();
        } else if lasts.is_none() {
            operation.kind = Kind::Permanent;
        }
        operation
    }
}

impl Faults {
    pub(super) fn alter_broker(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, alter: &AlterBroker) {
        let nodes = match &alter.broker {
            Some(target) => self.present_nodes(kernel, injection, target),
            None => self.brokers.clone(),
        };
        self.log.done_to(&nodes);
        let operation = Operation::of_settings(alter, &nodes, injection.fault.lasts);
        self.begin_operation(kernel, Operation { fault: injection.index, ..operation }, injection.fault.lasts);
    }

    /// Fails a log directory of each broker that the atlas does not spare.
    pub(super) fn fail_log_dir(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, fail: &FailLogDir) {
        let fault = injection.index;
        let damage = if fail.disk == DiskLoss::Kept { Damage::Unclean } else { Damage::Lost };
        let mut disturbed = self.present_nodes(kernel, injection, &fail.broker);
        disturbed.retain(|node| self.may_damage(kernel, *node, damage));
        for node in &disturbed {
            order(kernel, Order::FailLogDir(*node, fault, fail.clone()));
        }
        let loses_data = damage == Damage::Lost && !disturbed.is_empty();
        if loses_data && let Some(checks) = &kernel.observer().outside.external {
            checks.borrow_mut().see_disk_loss();
        }
        let operation = Operation { fault, disturbed, kind: Kind::FailedLogDir, ..Operation::default() };
        self.begin_operation(kernel, operation, injection.fault.lasts);
    }

    pub(super) fn upgrade_features(
        &mut self,
        kernel: &mut SimKernel,
        injection: &Injection<'_>,
        upgrade: &UpgradeFeatures,
    ) {
        self.log.done_to(&self.brokers);
        order(kernel, Order::UpgradeFeatures(upgrade.levels.clone()));
        let operation = Operation { fault: injection.index, kind: Kind::Change, ..Operation::default() };
        self.begin_operation(kernel, operation, None);
    }

    pub(super) fn set_quota(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, quota: &Quota) {
        let disturbed = match &quota.of {
            Some(clients) => self.hit_nodes(kernel, injection, clients),
            None => Vec::new(),
        };
        let workload_ids = disturbed.iter().copied().map(client_id);
        let client_ids = workload_ids.chain(quota.client_id.as_deref().map(Str::from));
        let quotas = client_ids.map(|id| (id, quota.limits().collect())).collect();
        let operation = Operation { fault: injection.index, quotas, disturbed, ..Operation::default() };
        self.begin_operation(kernel, operation, injection.fault.lasts);
    }

    pub(super) fn change_voters(
        &mut self,
        kernel: &mut SimKernel,
        injection: &Injection<'_>,
        target: &Target,
        change: VoterChange,
    ) {
        for node in self.present_nodes(kernel, injection, target) {
            self.change_voter(kernel, node, change, injection.fault.lasts);
        }
        // Until the change is committed, the controllers may count different majorities.
        let disturbed = self.voters.clone();
        let operation = Operation { fault: injection.index, disturbed, kind: Kind::Change, ..Operation::default() };
        self.begin_operation(kernel, operation, None);
    }

    pub(super) fn request_election(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, elect: &Elect) {
        let new_leaders = elect.broker.as_ref().map(|target| self.present_nodes(kernel, injection, target));
        self.elect(kernel, injection.index, elect, new_leaders);
    }

    fn change_voter(&mut self, kernel: &mut SimKernel, node: NodeId, change: VoterChange, down: Option<Span>) {
        let is_replaced = change == VoterChange::Replace;
        let may = self.atlas.may_change_voter(kernel, node, change)
            && (!is_replaced || self.atlas.allows(kernel, node, Damage::Lost));
        if !self.noted(node, may) {
            return;
        }
        if is_replaced {
            kernel.apply(tribunal_sim::Fault::Crash { node });
            self.lose_disk(kernel, node, DiskLoss::Wiped, false);
            self.keep_down(kernel, node, kernel.now() + down.unwrap_or_default());
        }
        order(kernel, Order::ChangeVoter(node, change));
    }

    /// Sets the throttle of a reassignment as `kafka-reassign-partitions` does, in place of an earlier one of its partition.
    pub(super) fn throttle(&mut self, kernel: &mut SimKernel, fault: usize, reassign: &Reassign) {
        let (partition, replicas) =
            (reassign.partition.clone(), Vec::from_iter(reassign.replicas.iter().map(|id| *id as i32)));
        let is_replaced =
            |one: &mut Operation| matches!(&one.kind, Kind::Move { partition: own, .. } if *own == partition);
        let began = match self.operations.active.extract_if(.., is_replaced).next().map(|one| one.kind) {
            Some(Kind::Move { replicas: same, began, .. }) if same == replicas => began,
            _ => kernel.now(),
        };
        let Some((rate, state)) = reassign.throttle.zip(self.state(kernel, &partition)) else {
            return self.send_settings(kernel);
        };
        let added = Vec::from_iter(replicas.iter().copied().filter(|id| !state.isr.contains(id)));
        let (mut rates, mut lists) = (Values::new(), Values::new());
        for (side, ids) in
            [("leader", &state.replicas), ("follower", &added)].into_iter().filter(|(_, ids)| !ids.is_empty())
        {
            let pairs = Vec::from_iter(ids.iter().map(|id| format!("{}:{id}", partition.index)));
            rates.insert(format!("{side}.replication.throttled.rate"), rate.to_string());
            lists.insert(format!("{side}.replication.throttled.replicas"), pairs.join(","));
        }
        let disturbed =
            Vec::from_iter(SortedSet::from_iter(state.replicas.iter().chain(&added).map(|id| NodeId(*id as u32))));
        let mut settings = Vec::from_iter(disturbed.iter().map(|node| (Resource::Broker(*node), rates.clone())));
        settings.push((Resource::Topic(partition.topic.as_str().into()), lists));
        let kind = Kind::Move { partition, replicas, began };
        self.begin_operation(kernel, Operation { fault, settings, disturbed, kind, ..Operation::default() }, None);
    }

    /// Asks for an election. Kafka cannot elect a named broker, so the first replica among `named` becomes the preferred one.
    pub(super) fn elect(&mut self, kernel: &mut SimKernel, fault: usize, elect: &Elect, named: Option<Vec<NodeId>>) {
        let (topic, partition) = (Str::from(elect.partition.topic.as_str()), elect.partition.index as i32);
        if let Some((named, target)) = named.zip(elect.broker.as_ref()) {
            let mut replicas = self.state(kernel, &elect.partition).map_or(Vec::new(), |state| state.replicas.clone());
            let is_moving = self.partition(&elect.partition).is_some_and(|id| self.atlas.is_moving(kernel, id));
            let Some(place) = replicas.iter().position(|id| named.contains(&NodeId(*id as u32))).filter(|_| !is_moving)
            else {
                let why = if is_moving {
                    "a reassignment is under way".to_owned()
                } else {
                    format!("the replicas are {}", list(replicas))
                };
                return self.operations.notes.push(format!("{target} was not elected for {}: {why}", elect.partition));
            };
            replicas[..=place].rotate_right(1);
            self.log.done_to(&[NodeId(replicas[0] as u32)]);
            let kind = Kind::Election { partition: elect.partition.clone(), leader: replicas[0], began: kernel.now() };
            kernel.input(
                ADMIN,
                NodeInput::Admin(AdminInput::Reassign { topic: topic.clone(), partition, replicas: Some(replicas) }),
            );
            self.begin_operation(kernel, Operation { fault, kind, ..Operation::default() }, Some(ELECTS_WITHIN));
        }
        kernel.input(
            ADMIN,
            NodeInput::Admin(AdminInput::Elect { topic, partition, unclean: elect.kind == Election::Unclean }),
        );
    }

    fn state<'k>(&self, kernel: &'k SimKernel, partition: &Partition) -> Option<&'k PartitionState> {
        kernel.observer().known.partitions.get(&self.partition(partition)?)
    }

    fn begin_operation(&mut self, kernel: &mut SimKernel, operation: Operation, lasts: Option<Span>) {
        if operation.kind != Kind::Permanent {
            let until = lasts.map(|lasts| kernel.now() + lasts);
            self.schedule(kernel, kernel.now(), Task::PollOperation { fault: operation.fault, until });
        }
        self.operations.active.push(operation);
        self.send_settings(kernel);
    }

    /// Ends an operation if it is complete or its time is over.
    pub(super) fn poll_operation(&mut self, kernel: &mut SimKernel, fault: usize, until: Option<Time>) {
        let Some(operation) = self.operations.active.iter().find(|one| one.fault == fault) else { return };
        operation.disturbed.iter().for_each(|node| kernel.disturb(*node));
        let now = kernel.now();
        if self.is_complete(kernel, &operation.kind) || until.is_some_and(|until| until <= now) {
            return self.end_operation(kernel, fault);
        }
        self.schedule(kernel, until.into_iter().fold(now + POLL, Time::min), Task::PollOperation { fault, until });
    }

    fn is_complete(&self, kernel: &SimKernel, kind: &Kind) -> bool {
        match kind {
            Kind::Election { partition, leader, .. } => {
                self.state(kernel, partition).is_some_and(|state| state.leader == *leader)
            }
            Kind::Move { partition, replicas, .. } => self
                .state(kernel, partition)
                .is_some_and(|state| state.replicas == *replicas && replicas.iter().all(|id| state.isr.contains(id))),
            Kind::Change => {
                kernel.observer().outside.real.iter().all(|real| real.facts().borrow().pending_changes == 0)
            }
            Kind::FailedLogDir | Kind::Permanent | Kind::Temporary => false,
        }
    }

    pub(super) fn end_operation(&mut self, kernel: &mut SimKernel, fault: usize) {
        let Some(operation) = self.operations.active.extract_if(.., |one| one.fault == fault).next() else { return };
        self.operations.notes.extend(self.result(kernel, &operation.kind));
        for &node in operation.disturbed.iter().filter(|_| operation.kind == Kind::FailedLogDir) {
            order(kernel, Order::RepairLogDir(node, fault));
            // A directory stays offline until the broker restarts.
            if matches!(kernel.mode(node), Mode::Running | Mode::Paused) {
                self.shut_down(kernel, node);
            }
            self.keep_down(kernel, node, kernel.now());
        }
        self.send_settings(kernel);
    }

    /// The note on an operation that ends now.
    fn result(&self, kernel: &SimKernel, kind: &Kind) -> Option<String> {
        let since = |began: &Time| duration(kernel.now().since(*began).as_secs_f64());
        Some(match (kind, self.is_complete(kernel, kind)) {
            (Kind::Election { partition, leader, began }, true) if *began == kernel.now() => {
                format!("broker {leader} led {partition} already")
            }
            (Kind::Election { partition, leader, began }, true) => {
                format!("broker {leader} led {partition} within {} of the request", since(began))
            }
            (Kind::Election { partition, leader, began }, false) => {
                let isr = &self.state(kernel, partition)?.isr;
                format!(
                    "broker {leader} was not elected for {partition} within {}; the ISR was then {isr:?}",
                    since(began)
                )
            }
            (Kind::Move { partition, began, .. }, true) => {
                format!("the throttled reassignment of {partition} took {}", since(began))
            }
            (Kind::Move { partition, began, .. }, false) => format!(
                "the throttled reassignment of {partition} was not complete after {}, when the faults and its throttle ended",
                since(began)
            ),
            (Kind::Change | Kind::FailedLogDir | Kind::Permanent | Kind::Temporary, _) => return None,
        })
    }

    /// Ends all operations but the permanent changes of settings.
    pub(super) fn end_operations(&mut self, kernel: &mut SimKernel) {
        if let Some(Node::Admin(admin)) = kernel.machine(ADMIN) {
            self.operations.notes.extend(admin.unconfirmed());
        }
        while let Some(operation) = self.operations.active.iter().find(|one| one.kind != Kind::Permanent) {
            self.end_operation(kernel, operation.fault);
        }
    }

    /// Brings the clients' quotas to those of the active operations.
    fn send_quotas(&mut self, kernel: &mut SimKernel) {
        let Operations { active, sent_quotas, .. } = &mut self.operations;
        let mut wanted = BTreeMap::from_iter(sent_quotas.keys().map(|client| (client.clone(), QuotaLimits::new())));
        for (client, limits) in active.iter().flat_map(|one| &one.quotas) {
            wanted.entry(client.clone()).or_default().extend(limits);
        }
        for (client, limits) in &wanted {
            if sent_quotas.get(client) != Some(limits) {
                order(kernel, Order::SetQuotas(client.clone(), limits.clone()));
            }
        }
        *sent_quotas = wanted;
    }

    /// Brings the brokers' settings to those of the active operations.
    fn send_settings(&mut self, kernel: &mut SimKernel) {
        self.send_quotas(kernel);
        let Operations { active, sent, min_insync, .. } = &mut self.operations;
        let mut wanted = BTreeMap::from_iter(sent.keys().map(|resource| (resource.clone(), Values::new())));
        if sent.get(&Resource::Cluster).is_some_and(|values| values.contains_key(MIN_INSYNC)) {
            wanted.insert(Resource::Cluster, Values::from([(MIN_INSYNC.to_owned(), min_insync.to_string())]));
        }
        for (resource, values) in active.iter().flat_map(|one| &one.settings) {
            for (name, value) in values {
                let own = wanted.entry(resource.clone()).or_default().entry(name.clone()).or_default();
                // A topic lists the throttled replicas of all its reassignments.
                let is_list = matches!(resource, Resource::Topic(_)) && !own.is_empty();
                *own = if is_list { format!("{own},{value}") } else { value.clone() };
            }
        }
        for (resource, values) in wanted {
            let before = sent.insert(resource.clone(), values.clone()).unwrap_or_default();
            let changed = SortedSet::from_iter(
                before.keys().chain(values.keys()).filter(|name| before.get(*name) != values.get(*name)),
            );
            if !changed.is_empty() {
                let values = changed
                    .into_iter()
                    .map(|name| (name.as_str().into(), values.get(name).cloned().map(Str::from)))
                    .collect();
                kernel.input(ADMIN, NodeInput::Admin(AdminInput::AlterSettings { resource, values }));
            }
        }
        let Some(real) = &kernel.observer().outside.real else { return };
        let properties = &mut real.facts().borrow_mut().properties;
        properties.clear();
        for (node, values) in active.iter().flat_map(|one| &one.properties) {
            properties.entry(*node).or_default().extend(values.clone());
        }
    }
}

/// The changes that the brokers have refused. The run then shows nothing about them.
pub(crate) fn refused_changes(kernel: &SimKernel) -> Option<String> {
    let Node::Admin(admin) = kernel.machine(ADMIN)? else { return None };
    let of_cluster =
        kernel.observer().outside.real.iter().flat_map(|real| real.facts().borrow().refused_changes.clone());
    SortedSet::from_iter(of_cluster.chain(admin.refused_changes.clone())).into_iter().reduce(|a, b| format!("{a}; {b}"))
}

fn order(kernel: &SimKernel, order: Order) {
    if let Some(real) = &kernel.observer().outside.real {
        real.perform(order);
    }
}
