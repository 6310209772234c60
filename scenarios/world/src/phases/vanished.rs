//! Topics that no longer exist, although nobody has deleted them. No final read can show the loss of their records.

use tribunal_common::TopicIdPartition;
use tribunal_contract::SortedMap;
use tribunal_model::{LostRecords, Promises, Property, Violation};
use tribunal_protocol::Uuid;
use tribunal_reports::words::count;

use super::Run;
use crate::cluster;

/// The vanished topics of a run, and their acknowledged records.
#[derive(Default)]
pub(super) struct Vanished {
    pub(super) topics: SortedMap<Uuid, String>,
    pub(super) records: SortedMap<TopicIdPartition, LostRecords>,
}

impl Run<'_> {
    /// Adds a violation for each partition that has vanished with records, and for each topic that has without any.
    pub(super) fn find_vanished(&mut self, promises: &Promises) -> Vanished {
        if self.is_cut_short() || self.ending.audited && self.attachment().is_none() {
            return Vanished::default();
        }
        let (observer, now) = (self.kernel.observer(), self.kernel.now());
        let brokers =
            Vec::from_iter(self.faults.brokers.iter().copied().filter(|node| !self.faults.buried.contains(node)));
        let known = observer.known.partitions.keys().map(|id| id.topic).chain(self.faults.ids.values().copied());
        let named =
            known.filter_map(|topic| Some((self.names.of_topic(TopicIdPartition { topic, partition: 0 })?, topic)));
        let gone = named.filter(|topic| {
            !topic.0.starts_with("__") && cluster::of(&self.kernel).has_forgotten(&self.kernel, &brokers, *topic)
        });
        let topics = SortedMap::from_iter(gone.map(|(name, id)| (id, name.to_owned())));
        if topics.is_empty() {
            return Vanished::default();
        }
        let records = observer
            .checks
            .history
            .records_of_vanished(promises, &self.names, self.nodes.prober, |id| topics.contains_key(&id.topic));
        for (&topic, name) in &topics {
            let what = format!("topic {name} no longer exists, although nobody has deleted it");
            let mut own = records.iter().filter(|(id, _)| id.topic == topic).peekable();
            if own.peek().is_none() {
                self.extra.push(Violation::new(
                    Property::NoProgress,
                    Some(TopicIdPartition { topic, partition: 0 }),
                    now,
                    what.clone(),
                ));
            }
            for (id, lost) in own {
                let detail = format!(
                    "{what}; {} had {}",
                    self.names.of_partition(*id),
                    count(lost.count, "acknowledged record")
                );
                self.extra.push(Violation::new(Property::LostWrite, Some(*id), now, detail));
            }
        }
        Vanished { topics, records }
    }
}
