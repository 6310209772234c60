//! The leaders and coordinators of a cluster, as its brokers have reported them or polls have shown them.

use std::collections::BTreeMap;

use tribunal_common::{Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, SortedSet};
use tribunal_protocol::{Str, Uuid};

use crate::kernel::observer::eligible::Eligible;

#[derive(Default)]
pub(crate) struct KnownCluster {
    /// The newest committed state of each partition that any broker has applied.
    pub(crate) partitions: BTreeMap<TopicIdPartition, PartitionState>,
    /// The replicas out of the ISR that can still be elected.
    pub(crate) eligible: Eligible,
    /// The nodes that any committed state has named as a replica. Clients are never among them.
    holders: SortedSet<i32>,
    /// The topics that were deleted.
    pub(crate) gone: SortedSet<Uuid>,
    /// The coordinator of each partition of `__consumer_offsets`, with the leader epoch.
    pub(super) coordinators: SortedMap<i32, (i32, NodeId)>,
    /// The coordinator of each transactional id, as the last one to report about it.
    pub(super) transaction_coordinators: IndexedMap<Str, NodeId>,
    /// The generation that each group has reported last.
    generations: SortedMap<Str, i32>,
}

impl KnownCluster {
    /// Takes an observation. Returns the state of a partition that it replaces.
    #[inline]
    pub(super) fn observe(&mut self, node: NodeId, obs: &Obs) -> Option<PartitionState> {
        if let Obs::TransactionMoved { id, .. } = obs {
            self.transaction_coordinators.insert(id.clone(), node);
        }
        if let Obs::CoordinatorLoaded { partition, epoch, .. } = obs {
            let known = self.coordinators.entry(partition.partition).or_insert((*epoch, node));
            if known.0 <= *epoch {
                *known = (*epoch, node);
            }
        }
        match obs {
            Obs::PartitionCommitted { state, .. } => self.committed(state),
            Obs::BrokerRegistered { broker, epoch, .. } => {
                self.eligible.registered(*broker, *epoch);
                None
            }
            Obs::BrokerUnregistered { broker, offset } => {
                self.eligible.unregistered(*broker, *offset, &self.partitions);
                None
            }
            Obs::TopicRemoved { topic, .. } => {
                if self.gone.insert(*topic) {
                    self.partitions.retain(|id, _| id.topic != *topic);
                }
                None
            }
            _ => None,
        }
    }

    /// A generation is reported again when a static member gets another id. For `at_most` it has begun only once.
    #[inline]
    pub(super) fn repeats_generation(&mut self, obs: &Obs) -> bool {
        let Obs::GenerationStarted { group, generation, .. } = obs else { return false };
        self.generations.insert(group.clone(), *generation) == Some(*generation)
    }

    /// Takes the committed state of a partition. Returns the state that it replaces, if it is newer.
    fn committed(&mut self, state: &PartitionState) -> Option<PartitionState> {
        // A broker that lags behind reports what was true before the deletion.
        if self.gone.contains(&state.partition.topic) {
            return None;
        }
        if self.partitions.get(&state.partition).is_some_and(|known| known.partition_epoch >= state.partition_epoch) {
            return None;
        }
        self.holders.extend(&state.replicas);
        let before = self.partitions.insert(state.partition, state.clone())?;
        self.eligible.committed(&before, state);
        Some(before)
    }

    /// Whether a node is a replica of some partition.
    pub(super) fn has_replicas(&self, node: NodeId) -> bool {
        let id = node.0 as i32;
        self.holders.contains(&id) && self.partitions.values().any(|state| state.replicas.contains(&id))
    }

    /// Notes that the process of a node has ended.
    pub(super) fn stopped(&mut self, node: NodeId) {
        let partitions = if self.has_replicas(node) { &self.partitions } else { &BTreeMap::new() };
        self.eligible.stopped(node, partitions);
    }
}
