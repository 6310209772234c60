//! How old the committed offsets of a group can be at most, from what its members report.

use std::collections::BTreeMap;

use tribunal_common::ClientObs;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_protocol::Str;

use super::TopicPartition;

/// The judge of `offsets.retention.minutes`. A member commits only what it was assigned, so a commit is no older than that.
#[derive(Clone, Debug, Hash)]
pub(super) struct Retention {
    /// The least time for which a coordinator keeps an offset.
    pub(super) least: Span,
    /// By group and partition: a time before which its newest commit cannot have been sent.
    committed_after: BTreeMap<(Str, TopicPartition), Time>,
    /// By member and partition: the generation and time of its last assignment.
    assigned: BTreeMap<(NodeId, TopicPartition), (i32, Time)>,
}

impl Retention {
    pub(super) fn new(least: Span) -> Retention {
        Retention { least, committed_after: BTreeMap::new(), assigned: BTreeMap::new() }
    }

    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        match obs {
            ClientObs::PartitionsAssigned { group, generation, partitions, .. } => {
                for partition in partitions {
                    self.committed_after.entry((group.clone(), partition.clone())).or_insert(at);
                    self.assigned.insert((node, partition.clone()), (*generation, at));
                }
            }
            ClientObs::OffsetCommitted { group, generation, topic, partition, .. } => {
                let key = (node, (topic.clone(), *partition));
                if let Some(&(_, assigned)) = self.assigned.get(&key).filter(|(since, _)| since <= generation) {
                    self.committed_after
                        .entry((group.clone(), key.1))
                        .and_modify(|after| *after = assigned.max(*after));
                }
            }
            _ => {}
        }
    }

    /// The time after which all offsets of the topic were committed, if it is too recent for any of them to expire `at`.
    pub(super) fn too_early(&self, at: Time, group: &Str, topic: &Str) -> Option<Time> {
        let of_topic = self.committed_after.iter().filter(|((of, (name, _)), _)| of == group && name == topic);
        of_topic.map(|(_, after)| *after).min().filter(|oldest| at.since(*oldest) < self.least)
    }
}
