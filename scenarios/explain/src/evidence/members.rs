//! The members that coordinators have removed because their time was over, and the process behind each member id.

use tribunal_contract::{IndexedMap, NodeId, Span, Time};
use tribunal_protocol::Str;

/// A member that its coordinator has removed without being asked to.
#[derive(Clone, Debug)]
pub struct Removal {
    /// When the coordinator removed it.
    pub at: Time,
    /// The group id.
    pub group: Str,
    /// The member id.
    pub member: Str,
    /// The timeout that had expired.
    pub timeout: Timeout,
}

/// A timeout after which a coordinator removes a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeout {
    /// The `session.timeout.ms` with which the member has joined.
    ClassicSession(Span),
    /// The brokers' `group.consumer.session.timeout.ms`.
    ConsumerSession,
    /// The time in which a member must do its part of a rebalance.
    Rebalance,
}

/// What is known of the members of all groups.
#[derive(Default)]
pub struct Members {
    /// The removals in the order of time. Only simulated brokers show them.
    pub removals: Vec<Removal>,
    nodes: IndexedMap<Str, NodeId>,
}

impl Members {
    /// Notes that a member id belongs to the client on a node.
    pub fn identify(&mut self, member: &Str, node: NodeId) {
        if !member.is_empty() && !self.nodes.contains_key(member) {
            self.nodes.insert(member.clone(), node);
        }
    }

    /// The node of the client that had a member id.
    pub(crate) fn node(&self, member: &Str) -> Option<NodeId> {
        self.nodes.get(member).copied()
    }
}
