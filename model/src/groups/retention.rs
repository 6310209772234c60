//! How old the committed offsets of a group can be at most, from what its members report.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, Time};
use tribunal_protocol::Str;

use super::TopicPartition;

/// The judge of `offsets.retention.minutes`. A member commits only what it was assigned, so a commit is no older than that.
#[derive(Clone, Debug, Hash)]
pub(super) struct Retention {
    /// The least time for which a coordinator keeps an offset.
    pub(super) least: Span,
    /// How far faults may have moved clocks apart.
    pub(super) clock_shift: Span,
    /// By group and partition: the times before which its first and its newest commit cannot have been sent.
    committed_after: IndexedMap<(Str, TopicPartition), (Time, Time)>,
    /// By group: when each coordinator reported its last commit. One that was replaced may do so after its successor.
    written: IndexedMap<Str, SortedMap<NodeId, Time>>,
    /// When each broker last became the coordinator of any groups.
    loaded: SortedMap<NodeId, Time>,
    /// By member and partition: the generation and time of its last assignment.
    assigned: IndexedMap<(NodeId, TopicPartition), (i32, Time)>,
}

impl Retention {
    pub(super) fn new(least: Span) -> Retention {
        let (committed_after, written, loaded, assigned) = Default::default();
        Retention { least, clock_shift: Span::ZERO, committed_after, written, loaded, assigned }
    }

    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        match obs {
            Obs::CoordinatorLoaded { .. } => drop(self.loaded.insert(node, at)),
            Obs::OffsetCommitted { group, .. } => drop(self.written.entry(group.clone()).or_default().insert(node, at)),
            Obs::Client(ClientObs::PartitionsAssigned { group, generation, partitions, .. }) => {
                for partition in partitions {
                    self.committed_after.entry((group.clone(), partition.clone())).or_insert((at, at));
                    self.assigned.insert((node, partition.clone()), (*generation, at));
                }
            }
            Obs::Client(ClientObs::OffsetCommitted { group, generation, topic, partition, .. }) => {
                let key = (node, (topic.clone(), *partition));
                if let Some(&(_, assigned)) = self.assigned.get(&key).filter(|(since, _)| since <= generation) {
                    self.committed_after
                        .entry((group.clone(), key.1))
                        .and_modify(|(_, newest)| *newest = assigned.max(*newest));
                }
            }
            _ => {}
        }
    }

    /// The time after which all offsets of the topic were committed, if it is too recent for `node` to let any of them
    /// expire `at`.
    pub(super) fn too_early(&self, at: Time, node: NodeId, group: &Str, topic: &Str) -> Option<Time> {
        let of_topic = self.committed_after.iter().filter(|((of, (name, _)), _)| of == group && name == topic);
        // A coordinator that was replaced without knowing it has only older commits.
        let is_outdated = |(other, when): (&NodeId, &Time)| *other != node && self.loaded.get(&node) < Some(when);
        let is_replaced = self.written.get(group).into_iter().flatten().any(is_outdated);
        let known = of_topic.map(|(_, &(first, newest))| if is_replaced { first } else { newest });
        known.min().filter(|oldest| at.since(*oldest) < self.least)
    }
}
