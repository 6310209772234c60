//! Who a target means at this moment.

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_core::partition_of;
use tribunal_language::internal::{Partition, Target};
use tribunal_protocol::Str;

use crate::judge::Judge;

impl Judge {
    /// The brokers that a target means now. Clients are none of them. `subject` is the broker at which a trigger came
    /// true, and `chance` decides where any broker is right.
    pub(crate) fn resolve(&self, target: &Target, subject: Option<i32>, chance: u64) -> Vec<i32> {
        let pick = |from: Vec<i32>| match from.len() {
            0 => Vec::new(),
            n => vec![from[(chance % n as u64) as usize]],
        };
        let followers = |partition: &Partition| {
            let state = self.partition(partition);
            state.map_or(Vec::new(), |state| state.replicas.iter().copied().filter(|id| *id != state.leader).collect())
        };
        match target {
            Target::All => self.brokers.clone(),
            Target::Any => pick(self.up.iter().copied().collect()),
            Target::Broker(id) => vec![*id as i32],
            Target::App(_) | Target::Client(..) | Target::Clients | Target::Member(..) | Target::Members(_) => {
                Vec::new()
            }
            Target::Controller => self.controller.map(|(_, id)| id).into_iter().collect(),
            Target::Coordinator(group) => self.coordinator(group).into_iter().collect(),
            Target::Follower(partition) => pick(followers(partition)),
            Target::Followers(partition) => followers(partition),
            Target::Isr(partition) => self.partition(partition).map_or(Vec::new(), |state| state.isr.clone()),
            Target::Leader(partition) => {
                self.partition(partition).map(|state| state.leader).filter(|id| *id >= 0).into_iter().collect()
            }
            Target::Rack(rack) => {
                let on_rack = self.brokers.iter().zip(&self.racks).filter(|(_, name)| *name == rack);
                on_rack.map(|(id, _)| *id).collect()
            }
            Target::Subject => subject.into_iter().collect(),
        }
    }

    /// The id of a partition, if its topic exists.
    pub(crate) fn partition_id(&self, partition: &Partition) -> Option<TopicIdPartition> {
        Some(TopicIdPartition { topic: *self.topics.get(&partition.topic)?, partition: partition.index as i32 })
    }

    /// The committed state of a partition.
    pub(crate) fn partition(&self, partition: &Partition) -> Option<&PartitionState> {
        self.partitions.get(&self.partition_id(partition)?)
    }

    fn coordinator(&self, group: &str) -> Option<i32> {
        let group = Str::from(group);
        if let Some(id) = self.transaction_coordinators.get(&group) {
            return Some(*id);
        }
        self.coordinators.get(&partition_of(&group, self.offsets_partitions)).map(|(_, id)| *id)
    }
}
