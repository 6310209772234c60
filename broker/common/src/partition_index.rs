//! A number for each partition, which is found without a search.

use std::ops::Deref;

use tribunal_contract::{Derived, Lookup, SortedMap};
use tribunal_protocol::Uuid;

use crate::TopicIdPartition;

/// So few partitions are searched faster than they are looked up in tables.
const FEW: usize = 8;
/// Higher partition numbers are searched for. A client may name any number, and a table that reaches it would fill the memory.
const TABLE_LIMIT: usize = 1 << 19;
/// The entry of a table for a partition that has no index.
const NO_INDEX: u32 = u32::MAX;

/// A map from partitions to their indexes in a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct PartitionIndex {
    sorted: SortedMap<TopicIdPartition, u32>,
    /// For each topic, the indexes by partition number. Empty until `sorted` has more than [`FEW`] entries.
    tables: Derived<Lookup<Uuid, Vec<u32>>>,
}

/// The place of a partition in the table of its topic. `None` if its number is negative or too high for that.
#[inline]
fn table_place(id: &TopicIdPartition) -> Option<usize> {
    usize::try_from(id.partition).ok().filter(|place| *place < TABLE_LIMIT)
}

impl PartitionIndex {
    /// The index of a partition.
    #[inline]
    pub fn get(&self, id: &TopicIdPartition) -> Option<&u32> {
        if self.tables.is_empty() { self.sorted.get(id) } else { self.get_from_table(id) }
    }

    #[inline]
    fn get_from_table(&self, id: &TopicIdPartition) -> Option<&u32> {
        let Some(place) = table_place(id) else { return self.sorted.get(id) };
        let index = self.tables.get(&id.topic)?.get(place)?;
        (*index != NO_INDEX).then_some(index)
    }

    /// Sets the index of a partition.
    pub fn insert(&mut self, id: TopicIdPartition, index: u32) {
        self.sorted.insert(id, index);
        if !self.tables.is_empty() {
            note(&mut self.tables, &id, index);
        } else if self.sorted.len() > FEW {
            for (id, index) in &self.sorted {
                note(&mut self.tables, id, *index);
            }
        }
    }

    /// Removes a partition, and returns its index.
    pub fn remove(&mut self, id: &TopicIdPartition) -> Option<u32> {
        let index = self.sorted.remove(id)?;
        if self.of_topic(id.topic).next().is_none() {
            self.tables.remove(&id.topic);
        } else if !self.tables.is_empty() {
            note(&mut self.tables, id, NO_INDEX);
        }
        Some(index)
    }

    /// The indexes of a topic's partitions, ordered by partition number.
    pub fn of_topic(&self, topic: Uuid) -> impl Iterator<Item = u32> {
        let [first, last] = [i32::MIN, i32::MAX].map(|partition| TopicIdPartition { topic, partition });
        self.sorted.range(first..=last).map(|(_, index)| *index)
    }
}

/// Writes the index of a partition into the table of its topic, if its number has a place there.
fn note(tables: &mut Lookup<Uuid, Vec<u32>>, id: &TopicIdPartition, index: u32) {
    let Some(place) = table_place(id) else { return };
    let table = tables.entry(id.topic).or_default();
    table.resize(table.len().max(place + 1), NO_INDEX);
    table[place] = index;
}

impl Deref for PartitionIndex {
    type Target = SortedMap<TopicIdPartition, u32>;

    fn deref(&self) -> &Self::Target {
        &self.sorted
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn partition() -> impl Strategy<Value = TopicIdPartition> {
        let number = prop::sample::select(&[-1, 0, 1, 2, 3, 7, i32::MAX][..]);
        (0..3_u128, number).prop_map(|(topic, partition)| TopicIdPartition { topic: Uuid(topic), partition })
    }

    proptest! {
        #[test]
        fn the_index_answers_as_a_map_does(steps in prop::collection::vec((partition(), any::<bool>(), partition()), 0..120)) {
            let (mut ours, mut plain) = (PartitionIndex::default(), std::collections::BTreeMap::new());
            for (index, (changed, is_added, asked)) in (0..).zip(steps) {
                if is_added {
                    ours.insert(changed, index);
                    plain.insert(changed, index);
                } else {
                    prop_assert_eq!(ours.remove(&changed), plain.remove(&changed));
                }
                prop_assert_eq!(ours.get(&asked), plain.get(&asked));
                prop_assert!(plain.iter().all(|(id, index)| ours.get(id) == Some(index)));
            }
        }
    }
}
