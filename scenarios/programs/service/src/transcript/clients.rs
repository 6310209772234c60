//! The nodes of a transcript beside the brokers. Frames tell only client ids, so all clients with one id are one process.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_common::{ClientObs, GroupMember};
use tribunal_contract::NodeId;
use tribunal_protocol::Str;
use tribunal_reports::Role;

/// A member id, and a partition of that member.
type Owned = (Str, (Str, i32));

/// The clients, their producers and readers, and the members of groups.
#[derive(Default)]
pub(crate) struct Clients {
    /// The node id after those of the brokers.
    first: u32,
    names: Vec<String>,
    nodes: BTreeMap<String, NodeId>,
    /// The number of names that [`Clients::newcomers`] has told.
    told: usize,
    /// The role of each client. These are the nodes that the trace knows.
    pub(super) roles: BTreeMap<NodeId, Role>,
    /// The partitions of each group's members.
    owned: BTreeMap<Str, BTreeSet<Owned>>,
    /// The node of each member id.
    members: BTreeMap<Str, NodeId>,
}

impl Clients {
    pub(super) fn of(brokers: &[i32]) -> Clients {
        Clients { first: brokers.iter().max().map_or(0, |last| *last as u32 + 1), ..Clients::default() }
    }

    fn node(&mut self, name: String) -> NodeId {
        *self.nodes.entry(name).or_insert_with_key(|name| {
            self.names.push(name.clone());
            NodeId(self.first + self.names.len() as u32 - 1)
        })
    }

    /// The client with a client id. It counts as an administrator until it writes or reads.
    pub(super) fn client(&mut self, id: &str) -> NodeId {
        let node = self.node(if id.is_empty() { "a client without an id" } else { id }.to_owned());
        self.roles.entry(node).or_insert(Role::Admin);
        node
    }

    /// A part of a client that is judged on its own, such as one of its idempotent producers.
    pub(super) fn part(&mut self, client: NodeId, what: &str) -> NodeId {
        self.node(format!("{} {what}", self.names[(client.0 - self.first) as usize]))
    }

    /// The nodes that have got a name since the last call.
    pub(crate) fn newcomers(&mut self) -> impl Iterator<Item = (NodeId, &String)> {
        let from = std::mem::replace(&mut self.told, self.names.len());
        (self.first + from as u32..).map(NodeId).zip(&self.names[from..])
    }

    /// What the members of a group give up and get with a generation.
    pub(super) fn generation(
        &mut self,
        group: &Str,
        generation: i32,
        members: &[GroupMember],
    ) -> Vec<(NodeId, ClientObs)> {
        let owned = members.iter().flat_map(|member| member.owned.iter().map(|own| (member.id.clone(), own.clone())));
        let owned: BTreeSet<_> = owned.collect();
        let before = self.owned.insert(group.clone(), owned.clone()).unwrap_or_default();
        let mut changes = Vec::new();
        for change in before.difference(&owned).chain(owned.difference(&before)) {
            let (group, member, partitions) = (group.clone(), change.0.clone(), vec![change.1.clone()]);
            let node = self.member(&member);
            changes.push(match owned.contains(change) {
                true => (node, ClientObs::PartitionsAssigned { group, member, generation, partitions }),
                false => (node, ClientObs::PartitionsRevoked { group, member, generation, partitions }),
            });
        }
        changes
    }

    /// Members are numbered as they appear, because their ids are too long for a chart.
    fn member(&mut self, id: &Str) -> NodeId {
        let node = self.members.get(id).copied();
        let node = node.unwrap_or_else(|| self.node(format!("member {}", self.members.len())));
        *self.members.entry(id.clone()).or_insert(node)
    }
}
