//! Who runs and who reaches whom, as the check of service asks it.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_model::Scene;
use tribunal_protocol::Str;

use crate::kernel::SimKernel;
use crate::node::Node;

/// The kernel's knowledge of nodes and links.
pub(crate) struct World<'k>(pub(crate) &'k SimKernel);

impl Scene for World<'_> {
    fn calm_since(&self, nodes: &[NodeId]) -> Option<Time> {
        let clients = &self.0.observer().clients;
        if nodes.iter().all(|node| clients.process(*node) == *node) {
            return self.0.free_of_faults_since(nodes);
        }
        let mut nodes: Vec<NodeId> = nodes.iter().map(|node| clients.process(*node)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        self.0.free_of_faults_since(&nodes)
    }

    fn process_of(&self, client: NodeId) -> NodeId {
        self.0.observer().clients.process(client)
    }

    fn silent_since(&self, from: NodeId, to: NodeId) -> Option<Time> {
        self.0.silent_since(from, to)
    }

    fn has_failed_since(&self, node: NodeId, since: Time) -> bool {
        self.0.has_failed_since(node, since)
    }

    fn told_at(&self, node: NodeId) -> Option<Time> {
        self.0.commanded_at(node)
    }

    fn high_watermark(&self, node: NodeId, partition: TopicIdPartition) -> Option<i64> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        // A log directory stays offline after its fault has ended. no-needless-stop asks whether it had a reason.
        Some(broker.replicas().filter(|replicas| !replicas.is_offline())?.get(partition)?.high_watermark)
    }

    fn min_insync(&self, node: NodeId, partition: TopicIdPartition) -> Option<i32> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        Some(broker.replicas()?.get(partition)?.min_insync_replicas)
    }

    fn segments(&self, node: NodeId, partition: TopicIdPartition) -> Vec<(i64, u64)> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return Vec::new() };
        let Some(replica) = broker.replicas().and_then(|replicas| replicas.get(partition)) else { return Vec::new() };
        let disk = self.0.disk(node);
        let segment = |path: &str| {
            let name = path.strip_prefix(replica.log.dir())?.strip_prefix('/')?;
            Some((name.strip_suffix(".log")?.parse().ok()?, disk.lengths(path)?.0))
        };
        disk.paths_in(replica.log.dir()).filter_map(segment).collect()
    }

    fn transaction_log(&self, node: NodeId, id: &Str) -> Option<TopicIdPartition> {
        let Some(Node::Broker(broker)) = self.0.machine(node) else { return None };
        let topic = broker.image()?.topic_id(&Str::from_static("__transaction_state"))?;
        let partition = tribunal_core::partition_of(id, broker.config().transactions.topic_partitions);
        Some(TopicIdPartition { topic, partition })
    }
}
