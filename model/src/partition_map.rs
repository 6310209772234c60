//! A value for each partition, which is found without a search.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, SortedMap};
use tribunal_protocol::Uuid;

/// Higher partition numbers are searched for. A client may name any number, and a table that reaches it would fill the memory.
const TABLE_LIMIT: usize = 1 << 19;
/// The entry of a table for a partition that has no index.
const NO_INDEX: u32 = u32::MAX;

/// Numbers partitions from 0, in the order in which they are added.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartitionIndex {
    sorted: SortedMap<TopicIdPartition, u32>,
    /// The same indexes in a table for each topic, by partition number.
    tables: IndexedMap<Uuid, Vec<u32>>,
}

/// The place of a partition in the table of its topic. `None` if its number is negative or too high for that.
#[inline]
fn table_place(id: TopicIdPartition) -> Option<usize> {
    usize::try_from(id.partition).ok().filter(|place| *place < TABLE_LIMIT)
}

impl PartitionIndex {
    #[inline]
    pub(crate) fn get(&self, id: TopicIdPartition) -> Option<usize> {
        let index = match table_place(id) {
            Some(place) => *self.tables.get(&id.topic)?.get(place)?,
            None => *self.sorted.get(&id)?,
        };
        (index != NO_INDEX).then_some(index as usize)
    }

    /// Gives the next index to a partition that has none, and returns it.
    #[cold]
    pub(crate) fn add(&mut self, id: TopicIdPartition) -> usize {
        let index = self.sorted.len();
        self.sorted.insert(id, index as u32);
        if let Some(place) = table_place(id) {
            let table = self.tables.entry(id.topic).or_default();
            table.resize(table.len().max(place + 1), NO_INDEX);
            table[place] = index as u32;
        }
        index
    }

    /// Each partition with its index, ordered by topic id and partition number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (TopicIdPartition, usize)> {
        self.sorted.iter().map(|(id, index)| (*id, *index as usize))
    }

    /// The indexes of a topic's partitions, ordered by partition number.
    pub(crate) fn of_topic(&self, topic: Uuid) -> impl Iterator<Item = usize> {
        let [first, last] = [i32::MIN, i32::MAX].map(|partition| TopicIdPartition { topic, partition });
        self.sorted.range(first..=last).map(|(_, index)| *index as usize)
    }
}

/// A map from partitions to values. Nothing is ever removed.
#[derive(Clone, Debug)]
pub(crate) struct PartitionMap<V> {
    index: PartitionIndex,
    values: Vec<V>,
}

impl<V> Default for PartitionMap<V> {
    fn default() -> Self {
        PartitionMap { index: PartitionIndex::default(), values: Vec::new() }
    }
}

impl<V> PartitionMap<V> {
    #[inline]
    pub(crate) fn get(&self, id: TopicIdPartition) -> Option<&V> {
        self.values.get(self.index.get(id)?)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: TopicIdPartition) -> Option<&mut V> {
        self.values.get_mut(self.index.get(id)?)
    }

    /// The value of a partition. `make` gives it one if it has none.
    #[inline]
    pub(crate) fn get_or_insert_with(&mut self, id: TopicIdPartition, make: impl FnOnce() -> V) -> &mut V {
        let index = self.index.get(id).unwrap_or_else(|| {
            self.values.push(make());
            self.index.add(id)
        });
        &mut self.values[index]
    }

    /// The value of a partition, which is the default at first.
    #[inline]
    pub(crate) fn get_or_default(&mut self, id: TopicIdPartition) -> &mut V
    where
        V: Default,
    {
        self.get_or_insert_with(id, V::default)
    }

    /// Each partition with its value, ordered by topic id and partition number.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (TopicIdPartition, &V)> {
        self.index.iter().map(|(id, index)| (id, &self.values[index]))
    }

    /// The values, in the order in which they were added.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.values.iter_mut()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_partition_number_is_a_key() {
        let id = |partition| TopicIdPartition { topic: Uuid(7), partition };
        let mut map = PartitionMap::default();
        for partition in [5, i32::MAX, -1, 0, 5] {
            *map.get_or_default(id(partition)) += 1;
        }
        let all = Vec::from_iter(map.iter().map(|(id, count)| (id.partition, *count)));
        assert_eq!(all, [(-1, 1), (0, 1), (5, 2), (i32::MAX, 1)]);
        assert!([-2, 3, 6].iter().all(|partition| map.get(id(*partition)).is_none()));
    }
}
