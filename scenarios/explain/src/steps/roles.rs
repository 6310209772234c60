//! Nodes as the subject of a step, with their roles.

use tribunal_contract::{NodeId, SortedSet, Time};
use tribunal_language::Target;
use tribunal_reports::words::list;

use crate::evidence::Happened;
use crate::finished_run::FinishedRun;
use crate::scope::Scope;

impl FinishedRun<'_> {
    /// The names of nodes as a list in a sentence. Several brokers are named together, as in `brokers 1 and 2`.
    pub(super) fn nodes(&self, nodes: &[NodeId]) -> String {
        if nodes.is_empty() {
            return "no process".to_owned();
        }
        let (brokers, others): (Vec<NodeId>, Vec<NodeId>) = nodes.iter().partition(|node| self.is_broker(**node));
        let name = |node: &NodeId| self.names.of_node(*node);
        // An app may have a node of its own beside those of its instances, which alone are named then.
        let has_instances = |app: &String| others.iter().any(|node| name(node).starts_with(&format!("{app}/")));
        let names = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(name).filter(|name| !has_instances(name)));
        if brokers.len() < 2 {
            return list(names(nodes));
        }
        let brokers = format!("brokers {}", list(SortedSet::from_iter(brokers.iter().map(|node| node.0))));
        list([brokers].into_iter().chain(names(&others)))
    }

    /// Nodes as the subject of a sentence. One node is followed by the roles that it had just before `at`, and several by their
    /// rack if they share one. The targets of a fault say whether a node is a coordinator.
    pub(super) fn with_role_at(
        &self,
        nodes: &[NodeId],
        at: Time,
        fault: Option<&Happened>,
        scope: &Scope<'_>,
    ) -> String {
        let who = self.nodes(nodes);
        let [node] = *nodes else {
            return match self.common_rack(nodes) {
                Some(rack) => format!("{who} in rack {rack}"),
                None => who,
            };
        };
        let mut roles = Vec::from_iter(fault.and_then(|fault| self.coordinator_role(node, fault)));
        roles.extend(self.replica_role(node, at, scope));
        if self.events.controller(at) == Some(node) {
            roles.push("the active controller".to_owned());
        }
        if roles.is_empty() { who } else { format!("{who}, {},", list(roles)) }
    }

    /// The words for nodes that are just the racks at which a fault aims, such as `rack c`. `None` for any other nodes, and so for
    /// a rack of which the fault has spared a part.
    pub(super) fn whole_racks(&self, nodes: &[NodeId], fault: &Happened) -> Option<String> {
        let mut racks = Vec::new();
        let mut servers_in_racks = Vec::<NodeId>::new();
        for (target, meant) in self.action(fault).targets().into_iter().zip(&fault.meant) {
            if let Target::Rack(rack) = target
                && !meant.is_empty()
                && meant.iter().all(|node| nodes.contains(node))
            {
                racks.push(rack);
                servers_in_racks.extend(meant);
            }
        }
        // The clients in a rack are hit with it.
        let mut servers = nodes.iter().filter(|node| node.0 <= self.plan.cluster.nodes());
        if !servers.all(|node| servers_in_racks.contains(node)) {
            return None;
        }
        match racks[..] {
            [] => None,
            [only] => Some(format!("rack {only}")),
            _ => Some(format!("racks {}", list(racks))),
        }
    }

    fn common_rack(&self, nodes: &[NodeId]) -> Option<&str> {
        let rack = self.plan.cluster.rack_of(nodes.first()?.0)?;
        nodes.iter().all(|node| self.plan.cluster.rack_of(node.0) == Some(rack)).then_some(rack)
    }

    /// The words for a node that a fault has aimed at as a coordinator.
    fn coordinator_role(&self, node: NodeId, fault: &Happened) -> Option<String> {
        let mut targets = self.action(fault).targets().into_iter().zip(&fault.meant);
        targets.find_map(|(target, meant)| match target {
            Target::Coordinator(name) if meant.contains(&node) => Some(format!("the coordinator of {name}")),
            _ => None,
        })
    }

    /// The words for a node's role in the scope's partition just before `at`. `None` if it has no replica.
    fn replica_role(&self, node: NodeId, at: Time, scope: &Scope<'_>) -> Option<String> {
        let state = self.state(scope.partition?, at)?;
        let id = node.0 as i32;
        if !state.replicas.contains(&id) {
            return None;
        }
        let role = if state.leader == id {
            "the leader"
        } else if self.events.acts_as_leader(node, state.partition, at) {
            "the replaced leader"
        } else {
            "a follower"
        };
        Some(format!("{role} of {}", self.place(state.partition)))
    }
}
