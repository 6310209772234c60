//! min-insync-held: a leader commits a record only once `min.insync.replicas` replicas have had it (KIP-966).
//!
//! Kafka before 3.7 advances the high watermark with a smaller ISR too (KAFKA-15583), but then answers `acks=all` with
//! NOT_ENOUGH_REPLICAS_AFTER_APPEND. There the promise holds for the records that are acknowledged with `acks=all`.
//!
//! The logs are counted, and the setting is that of the scenario. No ISR is asked, so a leader and a controller that agree on
//! a wrong one do not hide each other.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};

use super::{ending, violation};
use crate::partition_map::PartitionMap;
use crate::truth::Partition;
use crate::{Case, Property, Truth, Violation};

/// Records that must have reached `min.insync.replicas` replicas by now.
#[derive(Clone, Copy, Debug)]
pub(super) struct Commit {
    pub(super) at: Time,
    /// The leader that exposes them, or the producer that gets their acknowledgement.
    pub(super) node: NodeId,
    pub(super) partition: TopicIdPartition,
    /// The offset after the last of them.
    pub(super) end: i64,
    pub(super) min_insync: u32,
}

/// The `min.insync.replicas` of a partition at its last commit.
#[derive(Clone, Copy, Debug)]
struct Setting {
    min_insync: u32,
    /// The highest log end when the setting was last raised. Earlier records needed fewer copies.
    end_when_raised: i64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Copies {
    /// Whether leaders may advance the high watermark with fewer replicas, as those of Kafka before 3.7 do.
    pub(super) is_only_for_acks_all: bool,
    /// The brokers whose old machine fetches too. Nobody sees its logs.
    pub(super) doubled: SortedSet<NodeId>,
    /// The first commit of each partition that too few replicas had.
    pub(super) scarce: SortedMap<TopicIdPartition, Violation>,
    settings: PartitionMap<Setting>,
}

impl Copies {
    /// A leader has advanced its high watermark.
    #[inline]
    pub(super) fn exposed(&mut self, commit: Commit, truth: &Truth) {
        let Some(partition) = truth.partition(commit.partition) else { return };
        let needed = self.needed_copies(commit, partition);
        if !self.is_only_for_acks_all
            && let Some(holders) = self.too_few_holders(commit, needed, partition, truth)
        {
            let what = format!("commits offset {}, which has reached only {holders}", commit.end - 1);
            self.report(commit, what, truth);
        }
    }

    /// A producer with `acks=all` has got an acknowledgement.
    pub(super) fn acknowledged(&mut self, commit: Commit, truth: &Truth) {
        let Some(partition) = truth.partition(commit.partition).filter(|known| !known.removed) else { return };
        let needed = self.needed_copies(commit, partition);
        if let Some(holders) = self.too_few_holders(commit, needed, partition, truth) {
            let offset = commit.end - 1;
            let what = format!("gets offset {offset} acknowledged with acks=all, which has reached only {holders}");
            self.report(commit, what, truth);
        }
    }

    /// Notes the `min.insync.replicas` under which a commit was made. Returns the number of replicas that must have had its last record, or 0 if that is not judged.
    #[inline]
    fn needed_copies(&mut self, commit: Commit, partition: &Partition) -> usize {
        let min_insync = commit.min_insync;
        let setting = self.settings.get_or_insert_with(partition.id, || Setting { min_insync, end_when_raised: 0 });
        if setting.min_insync < min_insync {
            setting.end_when_raised = partition.replicas().map(|(node, _)| partition.longest(node)).fold(0, i64::max);
        }
        setting.min_insync = min_insync;
        let was_written_under_lower_setting = commit.end <= setting.end_when_raised;
        if was_written_under_lower_setting || min_insync <= 1 {
            return 0;
        }
        // A leader may not know yet that a reassignment has added replicas, so the fewest that it has ever had count.
        partition.fewest_replicas.min(min_insync as usize)
    }

    /// The names of the replicas that have had the last record of a commit, if they are fewer than `needed` and nothing excuses
    /// that. `None` also for a partition that has been reported.
    #[inline]
    fn too_few_holders(&self, commit: Commit, needed: usize, partition: &Partition, truth: &Truth) -> Option<String> {
        if partition.count_reaching(commit.end) >= needed || self.scarce.contains_key(&partition.id) {
            return None;
        }
        // A replica may have lost the records while the fetch that reports them was on its way.
        let nodes = partition.replicas().map(|(node, _)| node);
        let (holders, others): (Vec<_>, Vec<_>) = nodes.partition(|node| partition.longest(*node) >= commit.end);
        if holders.len() >= needed {
            return None;
        }
        let zombies = Vec::from_iter(others.into_iter().filter(|node| self.doubled.contains(node)));
        let is_excused = |zombie: &NodeId| truth.excuses(Property::MinInsyncHeld, Case::Zombie(*zombie));
        if holders.len() + zombies.len() >= needed && zombies.iter().any(is_excused) {
            return None;
        }
        Some(truth.names.of_brokers(&Vec::from_iter(holders.iter().map(|node| node.0 as i32))))
    }

    /// Keeps the violation of a commit. `what` is a predicate to the name of its node.
    fn report(&mut self, Commit { at, node, partition, min_insync, .. }: Commit, what: String, truth: &Truth) {
        let (called, who) = (truth.names.of_partition(partition), truth.names.of_node(node));
        let detail = format!("{called}: {who} {what}, and min.insync.replicas is {min_insync}");
        let scarce = violation(Property::MinInsyncHeld, Some(partition), at, node, detail);
        self.scarce.insert(partition, ending(scarce, at, what));
    }
}
