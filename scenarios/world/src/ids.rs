//! The nodes and the names that are the same in every run.

use tribunal_contract::NodeId;
use tribunal_protocol::Str;

/// The node of the admin, which creates the topics.
pub(crate) const ADMIN: NodeId = NodeId(0);

/// The name of the node that stands for the clients of a user's program.
pub const FOREIGN: &str = "foreign clients";

/// The `client.id` of a workload's client on brokers in other processes. Quotas name the client by it.
pub fn client_id(node: NodeId) -> Str {
    format!("tribunal-node-{}", node.0).into()
}

/// The nodes of the brokers in a cluster with this number of brokers.
pub fn broker_nodes(brokers: u32) -> Vec<NodeId> {
    (1..=brokers).map(NodeId).collect()
}
