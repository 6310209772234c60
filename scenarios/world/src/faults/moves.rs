//! Reassignments that were requested and may still be under way. Until one is over, its old and its new replicas all
//! count as replicas of the partition.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Time};
use tribunal_protocol::Str;

use crate::build::ADMIN;
use crate::faults::SimKernel;
use crate::node::Node;

/// A requested reassignment.
#[derive(Debug)]
struct Move {
    id: TopicIdPartition,
    topic: Str,
    /// The new replicas; none cancels the reassignment under way.
    to: Option<Vec<i32>>,
    asked: Time,
}

/// The reassignments that may still be under way.
#[derive(Debug, Default)]
pub(crate) struct Moves(Vec<Move>);

impl Moves {
    /// Notes that the admin is asked for a reassignment.
    pub(crate) fn begin(&mut self, kernel: &SimKernel, id: TopicIdPartition, topic: Str, to: Option<&[i32]>) {
        self.0.push(Move { id, topic, to: to.map(<[i32]>::to_vec), asked: kernel.now() });
    }

    /// Removes the reassignments that are over: the admin has a response, and no replicas are being added or removed.
    pub(crate) fn settle(&mut self, kernel: &SimKernel) {
        self.0.retain(|asked| {
            let waits = match kernel.machine(ADMIN) {
                // A request made at this very moment may not have reached the admin yet.
                Some(Node::Admin(admin)) => {
                    kernel.now() == asked.asked
                        || admin.reassigns(&asked.topic, asked.id.partition, asked.to.as_deref())
                }
                _ => true,
            };
            let replicas = kernel.judge().partitions.get(&asked.id).map_or(&[][..], |state| &state.replicas);
            let is_between = asked
                .to
                .as_ref()
                .is_some_and(|to| to.len() < replicas.len() && to.iter().all(|replica| replicas.contains(replica)));
            waits || is_between
        });
    }

    /// Every broker that holds the partition, or may hold it soon.
    pub(crate) fn replicas(&self, kernel: &SimKernel, id: TopicIdPartition) -> Vec<NodeId> {
        let held = kernel.judge().partitions.get(&id).map_or(&[][..], |state| &state.replicas);
        let mut nodes: Vec<NodeId> =
            held.iter().chain(self.targets(id).flatten()).map(|&replica| NodeId(replica as u32)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// The requested replicas of a partition, for each reassignment.
    pub(crate) fn targets(&self, id: TopicIdPartition) -> impl Iterator<Item = &[i32]> {
        self.0.iter().filter(move |asked| asked.id == id).filter_map(|asked| asked.to.as_deref())
    }

    /// Whether a cancellation of this partition's reassignment is under way.
    pub(crate) fn is_taken_back(&self, id: TopicIdPartition) -> bool {
        self.0.iter().any(|asked| asked.id == id && asked.to.is_none())
    }
}
