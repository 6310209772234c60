//! Leaves out damage after which no replica would have a record that was acknowledged.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;

use crate::judge::Judge;

/// The number of changes of a partition after which a damaged broker's place in the ISR is a new one: the controller removes
/// it, and the leader adds it.
const CHANGES: i32 = 2;

/// The damage so far.
#[derive(Debug, Default)]
pub(crate) struct Atlas {
    /// The partition epochs at which a broker has lost records.
    damaged: SortedMap<(i32, TopicIdPartition), i32>,
}

impl Atlas {
    /// Whether a broker's disk may lose records: another broker that runs has to hold each of its partitions whole.
    pub(crate) fn allows(&self, judge: &Judge, broker: i32) -> bool {
        let is_whole = |other: i32, partition: TopicIdPartition, epoch: i32| {
            let damaged = self.damaged.get(&(other, partition));
            other != broker && judge.up.contains(&other) && damaged.is_none_or(|at| epoch >= at + CHANGES)
        };
        let mut held = judge.partitions.values().filter(|state| state.replicas.contains(&broker));
        held.all(|state| state.isr.iter().any(|&other| is_whole(other, state.partition, state.partition_epoch)))
    }

    /// Notes that a broker's disk loses records.
    pub(crate) fn strike(&mut self, judge: &Judge, broker: i32) {
        for state in judge.partitions.values().filter(|state| state.replicas.contains(&broker)) {
            self.damaged.insert((broker, state.partition), state.partition_epoch);
        }
    }
}
