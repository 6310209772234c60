//! What is known of each send, by its producer and its id.

use tribunal_contract::{NodeId, SortedMap};

/// A map for ids that mostly ascend one by one, so that neither an insertion nor a lookup has to search.
pub(super) struct ById<T>(SortedMap<NodeId, Vec<(u64, T)>>);

impl<T> ById<T> {
    pub(super) fn new() -> ById<T> {
        ById(SortedMap::new())
    }

    /// Adds an entry, or replaces the one of an earlier process of the producer.
    pub(super) fn insert(&mut self, node: NodeId, id: u64, entry: T) {
        let entries = self.0.entry(node).or_default();
        match place(entries, id) {
            Ok(place) => entries[place].1 = entry,
            Err(place) => entries.insert(place, (id, entry)),
        }
    }

    pub(super) fn get(&self, node: NodeId, id: u64) -> Option<&T> {
        let entries = self.0.get(&node)?;
        place(entries, id).ok().map(|place| &entries[place].1)
    }
}

/// The place of `id` in entries that ascend, or the place that it would have.
fn place<T>(entries: &[(u64, T)], id: u64) -> Result<usize, usize> {
    let Some(behind) = entries.last().and_then(|(last, _)| last.checked_sub(id)) else { return Err(entries.len()) };
    // Each id takes at most one place, so this one is no further from the end than its number says.
    let first = (entries.len() - 1).saturating_sub(usize::try_from(behind).unwrap_or(usize::MAX));
    match entries[first].0 == id {
        true => Ok(first),
        false => {
            entries[first..].binary_search_by_key(&id, |(id, _)| *id).map(|at| first + at).map_err(|at| first + at)
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn it_answers_as_a_map_does_whatever_the_order_of_ids(ids in prop::collection::vec((0..2_u32, 0..40_u64), 0..80)) {
            let (mut ours, mut map) = (ById::new(), std::collections::BTreeMap::new());
            for (entry, (node, id)) in ids.into_iter().enumerate() {
                ours.insert(NodeId(node), id, entry);
                map.insert((node, id), entry);
                for id in 0..41 {
                    prop_assert_eq!(ours.get(NodeId(node), id), map.get(&(node, id)));
                }
            }
        }
    }
}
