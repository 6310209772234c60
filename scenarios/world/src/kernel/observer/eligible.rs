//! The replicas that a cluster must still be able to elect although they are out of the ISR (KIP-966).
//!
//! They left an ISR that has been too small to commit anything since, and have not stopped since. The controller
//! remembers them in its own list. The atlas does not ask for that list: a cluster that forgets one of them must not be
//! spared the damage that shows it.

use std::collections::BTreeMap;

use tribunal_common::{PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet};

/// The replicas of all partitions that left an ISR.
#[derive(Debug, Default)]
pub(crate) struct Eligible {
    /// Those that have run since: the greatest size of the ISR since then.
    outside: SortedMap<TopicIdPartition, SortedMap<i32, usize>>,
    /// Those that have stopped, and have not joined the ISR since.
    stopped: SortedSet<(TopicIdPartition, i32)>,
    /// The brokers that have stopped, and have not registered since. A request from before may still add them to an ISR.
    unregistered: SortedSet<i32>,
    /// The newest broker epoch of each broker.
    epochs: SortedMap<i32, i64>,
}

impl Eligible {
    /// Notes that a partition's committed state has changed.
    pub(crate) fn committed(&mut self, before: &PartitionState, now: &PartitionState) {
        let (id, size) = (now.partition, now.isr.len());
        for member in now.isr.iter().filter(|id| !before.isr.contains(id) && !self.unregistered.contains(id)) {
            self.stopped.remove(&(id, *member));
        }
        let outside = self.outside.entry(id).or_default();
        // What nobody has reported may have been an ISR of any size. After an unclean election only its leader counts.
        if now.unclean || now.partition_epoch != before.partition_epoch + 1 {
            outside.clear();
            return;
        }
        // A partition may have been created after the stop.
        let has_run = |member: &&i32| !self.stopped.contains(&(id, **member)) && !self.unregistered.contains(member);
        let left = before.isr.iter().filter(has_run);
        outside.extend(left.map(|member| (*member, 0)));
        outside.retain(|replica, _| now.replicas.contains(replica) && !now.isr.contains(replica));
        outside.values_mut().for_each(|largest| *largest = size.max(*largest));
    }

    /// Notes a registration, which brokers that lag behind report again.
    pub(crate) fn registered(&mut self, broker: i32, epoch: i64) {
        if self.epochs.get(&broker) < Some(&epoch) {
            self.epochs.insert(broker, epoch);
            self.unregistered.remove(&broker);
        }
    }

    /// Notes the record at `offset` that unregisters a broker. As in Kafka, that ends its eligibility although it still runs. A
    /// broker epoch is the offset of a registration, so a report of a broker that lags behind is known by it.
    pub(crate) fn unregistered(
        &mut self,
        broker: i32,
        offset: i64,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        if self.epochs.get(&broker) < Some(&offset) {
            self.stopped(NodeId(broker as u32), partitions);
        }
    }

    /// Notes that a process has ended.
    pub(crate) fn stopped(&mut self, node: NodeId, partitions: &BTreeMap<TopicIdPartition, PartitionState>) {
        let broker = node.0 as i32;
        self.unregistered.insert(broker);
        for id in partitions.values().filter(|state| state.replicas.contains(&broker)).map(|state| state.partition) {
            self.stopped.insert((id, broker));
            self.outside.entry(id).or_default().remove(&broker);
        }
    }

    /// The replicas of a partition that the cluster can still elect if `min_insync` replicas in sync are needed to commit.
    pub(crate) fn of(&self, id: TopicIdPartition, min_insync: usize) -> impl Iterator<Item = NodeId> + '_ {
        let outside = self.outside.get(&id).into_iter().flatten();
        outside.filter(move |(_, largest)| **largest < min_insync).map(|(broker, _)| NodeId(*broker as u32))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::Uuid;

    use super::*;

    const ID: TopicIdPartition = TopicIdPartition { topic: Uuid(7), partition: 0 };

    /// A cluster whose partition has these ISRs, one after the other. The last one is the present one.
    fn after(isrs: &[&[i32]], stops: Option<i32>) -> Vec<u32> {
        with(isrs, stops, true)
    }

    /// The same, where the broker that stops may not register again.
    fn with(isrs: &[&[i32]], stops: Option<i32>, registers: bool) -> Vec<u32> {
        let state = |(epoch, isr): (usize, &&[i32])| PartitionState {
            partition: ID,
            replicas: vec![1, 2, 3],
            isr: isr.to_vec(),
            elr: Vec::new(),
            leader: isr.first().copied().unwrap_or(-1),
            leader_epoch: 0,
            partition_epoch: epoch as i32,
            unclean: false,
        };
        let states: Vec<PartitionState> = isrs.iter().enumerate().map(state).collect();
        let mut eligible = Eligible::default();
        for (n, pair) in states.windows(2).enumerate() {
            eligible.committed(&pair[0], &pair[1]);
            if let Some(broker) = stops.filter(|_| n == 0) {
                eligible.stopped(NodeId(broker as u32), &BTreeMap::from([(ID, pair[1].clone())]));
                if registers {
                    eligible.registered(broker, 7);
                }
            }
        }
        eligible.of(ID, 2).map(|node| node.0).collect()
    }

    #[test]
    fn a_replica_stays_eligible_while_nothing_can_be_committed() {
        assert_eq!(after(&[&[1, 2, 3], &[1, 2]], None), [0_u32; 0]);
        assert_eq!(after(&[&[1, 2, 3], &[1, 2], &[1]], None), [2]);
        assert_eq!(after(&[&[1, 2, 3], &[1, 2], &[1], &[]], None), [1, 2]);
        assert_eq!(after(&[&[1, 2], &[1], &[1, 3], &[1]], None), [3]);
    }

    #[test]
    fn a_replica_that_has_stopped_is_eligible_only_after_it_was_in_sync_again() {
        assert_eq!(after(&[&[1, 2], &[1]], Some(2)), [0_u32; 0]);
        assert_eq!(after(&[&[1, 2, 3], &[1, 2], &[1]], Some(2)), [0_u32; 0]);
        assert_eq!(after(&[&[1, 2], &[1], &[1, 2], &[1]], Some(2)), [2]);
        assert_eq!(with(&[&[1, 2], &[1], &[1, 2], &[1]], Some(2), false), [0_u32; 0], "its old process was added");
    }
}
