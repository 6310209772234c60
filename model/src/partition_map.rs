//! A value for each partition, which is found without a search.

use tribunal_common::{PartitionIndex, TopicIdPartition};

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
        self.values.get(*self.index.get(&id)? as usize)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: TopicIdPartition) -> Option<&mut V> {
        self.values.get_mut(*self.index.get(&id)? as usize)
    }

    /// The value of a partition. `make` gives it one if it has none.
    #[inline]
    pub(crate) fn get_or_insert_with(&mut self, id: TopicIdPartition, make: impl FnOnce() -> V) -> &mut V {
        match self.index.get(&id) {
            Some(&index) => &mut self.values[index as usize],
            None => self.add(id, make()),
        }
    }

    #[cold]
    fn add(&mut self, id: TopicIdPartition, value: V) -> &mut V {
        self.index.insert(id, self.values.len() as u32);
        self.values.push_mut(value)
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
        self.index.iter().map(|(id, index)| (*id, &self.values[*index as usize]))
    }

    /// The values, in the order in which they were added.
    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.values.iter_mut()
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocol::Uuid;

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
