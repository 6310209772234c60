//! Gives each client of a plan its node.

use std::collections::BTreeSet;

use tribunal_client::Isolation;
use tribunal_contract::NodeId;
use tribunal_language::{Acks, Plan, Registries, Workload};
use tribunal_model::Names;
use tribunal_protocol::Str;

use crate::build::{self, ClientConfig};
use crate::kernel::observer::reported::ACKS_ALL;

/// The nodes of a run's clients, by what they do.
pub(crate) struct ClientNodes {
    pub(crate) producers: Vec<NodeId>,
    pub(crate) idempotent: BTreeSet<NodeId>,
    /// The consumers with `isolation.level=read_committed`.
    pub(crate) read_committed: BTreeSet<NodeId>,
    pub(crate) consumers: Vec<NodeId>,
    /// The members of each group, in the order of the workloads.
    pub(crate) groups: Vec<(String, Vec<NodeId>)>,
    pub(crate) registries: Vec<NodeId>,
    pub(crate) prober: NodeId,
    pub(crate) auditor: NodeId,
    /// The clients that write with `acks=all`.
    pub(crate) acks_all: Vec<NodeId>,
}

impl ClientNodes {
    /// Numbers the clients after the brokers, and adds their names.
    pub(super) fn new(plan: &Plan, clients: &[build::Client], names: &mut Names) -> ClientNodes {
        let first_client = plan.cluster.nodes() + 1;
        let (mut producers, mut consumers, mut acks_all) = (Vec::new(), Vec::new(), Vec::new());
        let mut groups: Vec<(String, Vec<NodeId>)> = plan
            .workloads
            .iter()
            .filter_map(|workload| match workload {
                Workload::Group(group) => Some((group.group.clone(), Vec::new())),
                _ => None,
            })
            .collect();
        let mut idempotent = BTreeSet::new();
        let mut acks = plan.workloads.iter().flat_map(|workload| match workload {
            Workload::Producer(producer) if producer.outbox.is_none() => vec![producer.acks; producer.clients as usize],
            _ => Vec::new(),
        });
        let mut registries = Vec::new();
        for (n, client) in clients.iter().enumerate() {
            let node = NodeId(first_client + n as u32);
            names.node(node, &client.name);
            match &client.config {
                ClientConfig::Producer(config) => {
                    producers.push(node);
                    if config.client.is_idempotent() {
                        idempotent.insert(node);
                    }
                    if acks.next() == Some(Acks::All) {
                        acks_all.push(node);
                    }
                }
                ClientConfig::Consumer(_) => consumers.push(node),
                ClientConfig::Registry(_) => {
                    registries.push(node);
                    acks_all.push(node);
                }
                ClientConfig::Listener(config, _) => join(&mut groups, &config.member.group, node),
                ClientConfig::Member(member) => join(&mut groups, &member.client.group, node),
            }
        }
        if !registries.is_empty() {
            // Faults strike registries as members of a group of this name.
            groups.push((Registries::NAME.to_owned(), registries.clone()));
        }
        let prober = NodeId(first_client + clients.len() as u32);
        let auditor = NodeId(prober.0 + 1);
        names.node(prober, "prober");
        names.node(auditor, "auditor");
        acks_all.extend([prober, ACKS_ALL]);
        let read_committed = read_committed(plan, clients, first_client, auditor);
        ClientNodes { producers, idempotent, read_committed, consumers, groups, registries, prober, auditor, acks_all }
    }
}

/// Adds a member to its group.
fn join(groups: &mut [(String, Vec<NodeId>)], group: &Str, node: NodeId) {
    let group = groups.iter_mut().find(|(name, _)| **name == **group);
    group.into_iter().for_each(|(_, members)| members.push(node));
}

/// The clients that read committed records only. The auditor does so in runs whose workloads have transactions.
fn read_committed(plan: &Plan, clients: &[build::Client], first: u32, auditor: NodeId) -> BTreeSet<NodeId> {
    let is_committed = |client: &build::Client| match &client.config {
        ClientConfig::Consumer(config) => config.client.isolation == Isolation::ReadCommitted,
        ClientConfig::Listener(config, _) => config.member.consumer.isolation == Isolation::ReadCommitted,
        ClientConfig::Member(config) => config.client.consumer.isolation == Isolation::ReadCommitted,
        ClientConfig::Producer(_) | ClientConfig::Registry(_) => false,
    };
    let readers = (first..).zip(clients).filter(|(_, client)| is_committed(client)).map(|(id, _)| NodeId(id));
    readers.chain(build::has_transactions(plan).then_some(auditor)).collect()
}
