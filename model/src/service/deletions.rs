//! deleted-as-asked, through elections: the ISR has the log start that a leader acknowledges, and so has every later
//! leader until an unclean election (KIP-107).

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, Time};

use super::{Look, Scene, ending, violation};
use crate::{Property, Truth, Violation};

/// The deletions that leaders have acknowledged.
#[derive(Clone, Debug, Default)]
pub(super) struct Deletions {
    /// The last low watermark of each partition, and the leader epoch in which it was acknowledged.
    promised: SortedMap<TopicIdPartition, (i64, i32)>,
    /// What is a violation unless a fault has harmed that node's disk, which only the next look can tell.
    suspected: Vec<Violation>,
}

impl Deletions {
    /// The leader of `epoch` acknowledges the log start `start`. Returns the replicas that must have it on disk.
    pub(super) fn acknowledged(
        &mut self,
        at: Time,
        id: TopicIdPartition,
        (start, epoch): (i64, i32),
        truth: &Truth,
    ) -> Vec<NodeId> {
        let Some(state) = truth.state(id).filter(|state| state.leader_epoch == epoch) else { return Vec::new() };
        let promised = self.promised.entry(id).or_insert((start, epoch));
        if start >= promised.0 || !is_in_office(id, promised.1, truth) {
            *promised = (start, epoch);
        }
        let members = state.isr.iter().map(|&broker| NodeId(broker as u32));
        members.filter(|&member| self.has(at, (member, "is in the ISR"), id, start, truth)).collect()
    }

    /// `node` begins to lead in `epoch`.
    pub(super) fn leads(&mut self, at: Time, node: NodeId, id: TopicIdPartition, epoch: i32, truth: &Truth) {
        let Some(&(start, since)) = self.promised.get(&id).filter(|(_, since)| *since < epoch) else { return };
        // The followers of a leader that has lost the log start cannot learn it.
        if !is_in_office(id, since, truth) || !self.has(at, (node, "leads"), id, start, truth) {
            self.promised.remove(&id);
        }
    }

    /// Whether the node's log begins at `start` or later. If not, the node is suspected.
    fn has(&mut self, at: Time, (node, role): (NodeId, &str), id: TopicIdPartition, start: i64, truth: &Truth) -> bool {
        let partition = truth.partition(id).filter(|partition| !partition.removed);
        let Some(own) = partition.and_then(|one| one.replica(node)).map(|one| one.log.start()) else { return false };
        if own < start {
            let (called, who) = (truth.names.of_partition(id), truth.names.of_node(node));
            let detail =
                format!("{called}: {who} {role} with log start {own}, and the deletion before {start} is acknowledged");
            let undone = violation(Property::DeletedAsAsked, Some(id), at, node, detail);
            self.suspected.push(ending(undone, at, format!("{role} with log start {own}")));
        }
        own >= start
    }

    pub(super) fn look<S: Scene>(&mut self, look: &Look<'_, S>, found: &mut Vec<Violation>) {
        found.extend(self.suspected.drain(..).filter(|one| one.node.is_none_or(|node| !look.excuses_disk(node))));
    }
}

fn is_in_office(id: TopicIdPartition, epoch: i32, truth: &Truth) -> bool {
    truth.partition(id).is_some_and(|partition| partition.is_in_office(epoch))
}
