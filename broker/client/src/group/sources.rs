//! The partitions that a member owns, with their numbers in its consumer.

use tribunal_contract::{Derived, IndexedMap};

use crate::group::TopicPartition;

/// The owned partitions. A partition gets its source, which is its number in the consumer, once its offset is known.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Owned {
    sources: IndexedMap<TopicPartition, Option<u32>>,
    /// The partition of each source.
    partitions: Derived<IndexedMap<u32, TopicPartition>>,
}

impl Owned {
    pub(super) fn is_empty(&self) -> bool {
        self.sources.is_empty()
    }

    pub(super) fn contains(&self, partition: &TopicPartition) -> bool {
        self.sources.contains_key(partition)
    }

    /// All partitions, ascending.
    pub(super) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.sources.keys()
    }

    /// The partitions that have a source, ascending, each with its source.
    pub(super) fn placed(&self) -> impl Iterator<Item = (&TopicPartition, u32)> {
        self.sources.iter().filter_map(|(partition, source)| Some((partition, (*source)?)))
    }

    /// The partitions without a source, ascending.
    pub(super) fn unplaced(&self) -> impl Iterator<Item = &TopicPartition> {
        self.sources.iter().filter(|(_, source)| source.is_none()).map(|(partition, _)| partition)
    }

    /// Whether any partition lacks a source.
    pub(super) fn has_unplaced(&self) -> bool {
        self.partitions.len() < self.sources.len()
    }

    /// Whether this partition is owned and lacks a source.
    pub(super) fn is_unplaced(&self, partition: &TopicPartition) -> bool {
        self.sources.get(partition) == Some(&None)
    }

    pub(super) fn source(&self, partition: &TopicPartition) -> Option<u32> {
        *self.sources.get(partition)?
    }

    pub(super) fn partition_of(&self, source: u32) -> Option<&TopicPartition> {
        self.partitions.get(&source)
    }

    /// Adds a partition that is not owned yet, without a source.
    pub(super) fn add(&mut self, partition: TopicPartition) {
        self.sources.insert(partition, None);
    }

    /// Gives a source to a partition that has none.
    pub(super) fn place(&mut self, partition: TopicPartition, source: u32) {
        self.sources.insert(partition.clone(), Some(source));
        self.partitions.insert(source, partition);
    }

    /// Removes a partition, and returns its source.
    pub(super) fn remove(&mut self, partition: &TopicPartition) -> Option<u32> {
        let source = self.sources.remove(partition)??;
        self.partitions.remove(&source);
        Some(source)
    }

    /// Takes the sources from all partitions, and returns them in the order of the partitions.
    pub(super) fn take_sources(&mut self) -> Vec<u32> {
        self.partitions.clear();
        self.sources.values_mut().filter_map(Option::take).collect()
    }
}
