//! What brokers know and hold at the moment: the ISR, metadata logs, registrations.

use tribunal_common::TopicIdPartition;
use tribunal_contract::NodeId;

use crate::cluster;
use crate::kernel::SimKernel;
use crate::node::Node;

/// Whether the logs show that a leader has committed records without the copies that it has promised.
pub(super) fn lacks_copies(kernel: &SimKernel, id: TopicIdPartition) -> bool {
    kernel.observer().checks.service.as_ref().is_some_and(|service| service.has_too_few_copies(id))
}

/// The members of the ISR in the newest committed state.
pub(super) fn in_sync(kernel: &SimKernel, id: TopicIdPartition) -> impl Iterator<Item = NodeId> {
    kernel
        .observer()
        .known
        .partitions
        .get(&id)
        .into_iter()
        .flat_map(|state| &state.isr)
        .map(|&member| NodeId(member as u32))
}

/// Whether the leader's own ISR lacks `member`, or the change that the leader has asked for.
pub(super) fn is_being_removed(kernel: &SimKernel, id: TopicIdPartition, member: NodeId) -> bool {
    let leader = kernel.observer().known.partitions.get(&id).and_then(|state| u32::try_from(state.leader).ok());
    let Some(Node::Broker(broker)) = leader.and_then(|leader| kernel.machine(NodeId(leader))) else { return false };
    let Some(partition) = broker.replicas().and_then(|replicas| replicas.get(id)) else { return false };
    let (member, asked) = (member.0 as i32, partition.leading().and_then(|leading| leading.pending.as_ref()));
    !partition.isr.contains(&member) || asked.is_some_and(|pending| pending.members.iter().all(|(id, _)| *id != member))
}

/// The part of the metadata log that a running voter has.
pub(super) struct Known {
    /// The end of the records that are on disk.
    pub(super) flushed: i64,
    /// The end of what it knows to be committed.
    pub(super) committed: i64,
    /// The epoch whose leader it knows.
    pub(super) follows: Option<i32>,
}

pub(super) fn known(kernel: &SimKernel, voter: NodeId) -> Option<Known> {
    let Some(Node::Broker(broker)) = kernel.machine(voter) else { return None };
    let view = broker.quorum()?.view();
    let follows = view.leader.map(|_| view.epoch);
    Some(Known { flushed: view.flushed, committed: view.high_watermark, follows })
}

/// Whether `node` runs under its newest registration.
pub(super) fn is_registered(kernel: &SimKernel, node: NodeId) -> bool {
    cluster::of(kernel).is_registered(kernel, node)
}

/// The newest broker epoch of `node` that any broker knows.
pub(super) fn broker_epoch(kernel: &SimKernel, node: NodeId) -> i64 {
    cluster::of(kernel).broker_epoch(kernel, node)
}
