//! replicas-spread: the replicas of a new partition are on as many racks as there are, so that it survives the loss of one (KIP-36).

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};

use super::{ending, violation};
use crate::{Property, Truth, Violation};

#[derive(Clone, Debug, Default)]
pub(super) struct Racks {
    /// The rack of each broker. Empty if placement is not judged.
    pub(super) of: SortedMap<NodeId, String>,
    /// Brokers that lag report a creation again, when other racks may have come.
    placed: SortedSet<TopicIdPartition>,
    /// Since the last look.
    crowded: Vec<Violation>,
}

impl Racks {
    pub(super) fn committed(&mut self, at: Time, node: NodeId, state: &PartitionState, truth: &Truth) {
        if self.of.is_empty() || !self.placed.insert(state.partition) || state.partition_epoch != 0 {
            return;
        }
        let racks = |counts: &dyn Fn(NodeId) -> bool| {
            self.of.iter().filter(|(broker, _)| counts(**broker)).map(|(_, rack)| rack).collect::<SortedSet<_>>().len()
        };
        let there = racks(&|broker| truth.node(broker).is_some_and(|broker| broker.unfenced && !broker.inactive));
        let used = racks(&|broker| state.replicas.contains(&(broker.0 as i32)));
        if used < there.min(state.replicas.len()) {
            let replicas = truth.names.of_brokers(&state.replicas);
            let detail = format!("its replicas {replicas} are on {used} of {there} racks");
            let crowded = violation(Property::ReplicasSpread, Some(state.partition), at, node, detail);
            self.crowded.push(ending(crowded, at, format!("learns of the replicas {replicas}")));
        }
    }

    /// The violations since the last look. Only now do their topics have names.
    pub(super) fn look(&mut self, truth: &Truth) -> impl Iterator<Item = Violation> {
        self.crowded.drain(..).filter_map(|one| {
            Some(Violation { detail: format!("{}: {}", truth.names.of_partition(one.partition?), one.detail), ..one })
        })
    }
}
