//! The offsets that open transactions have written.

use tribunal_contract::{SharedMap, SortedMap, SortedSet};
use tribunal_protocol::Str;

use crate::offsets::Offset;

/// The group, topic and partition of an offset.
pub(crate) type Place = (Str, Str, i32);

/// The open offsets of one group, by topic and partition, and then by producer id.
pub type GroupOpenOffsets = SharedMap<((Str, i32), i64), OpenOffset>;

/// An offset of an open transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct OpenOffset {
    /// What the transaction commits.
    pub offset: Offset,
    /// Its place among the open offsets of the log: a later one has a greater number.
    order: u64,
    /// Whether a later offset counts already, so that this one never will.
    superseded: bool,
}

/// The open offsets of one partition of `__consumer_offsets`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct OpenOffsets {
    /// No group is empty.
    by_group: SharedMap<Str, GroupOpenOffsets>,
    /// Where each producer has offsets. No set is empty.
    by_producer: SortedMap<i64, SortedSet<Place>>,
    /// How many offsets were ever open.
    written: u64,
}

impl OpenOffsets {
    pub(crate) fn by_group(&self) -> &SharedMap<Str, GroupOpenOffsets> {
        &self.by_group
    }

    /// All offsets, ordered by producer id and then by place.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (i64, &Place, &Offset)> {
        let places =
            self.by_producer.iter().flat_map(|(&producer, all)| all.iter().map(move |place| (producer, place)));
        places.map(|(producer, place @ (group, topic, partition))| {
            (producer, place, &self.by_group[group][&((topic.clone(), *partition), producer)].offset)
        })
    }

    /// Keeps an offset that is in the log until its transaction ends.
    pub(crate) fn keep(&mut self, producer: i64, group: &Str, topic: &Str, partition: i32, offset: Offset) {
        self.written += 1;
        let open = OpenOffset { offset, order: self.written, superseded: false };
        self.by_group.get_or_insert_with(group, SharedMap::new).insert(((topic.clone(), partition), producer), open);
        self.by_producer.entry(producer).or_default().insert((group.clone(), topic.clone(), partition));
    }

    /// Ends a producer's transaction. Returns the offsets that count from now on, ascending by place.
    pub(crate) fn end(&mut self, producer: i64, commits: bool) -> Vec<(Place, Offset)> {
        let mut counting = Vec::new();
        for place in self.by_producer.remove(&producer).unwrap_or_default() {
            let Some(open) = self.take(&place, producer) else { continue };
            if commits && !open.superseded {
                self.supersede(&place, open.order);
                counting.push((place, open.offset));
            }
        }
        counting
    }

    /// Handles an offset in the log that belongs to no transaction.
    pub(crate) fn supersede_all(&mut self, group: &Str, topic: &Str, partition: i32) {
        if self.has_group(group) {
            self.supersede(&(group.clone(), topic.clone(), partition), u64::MAX);
        }
    }

    /// Handles a newer committed offset: the open ones whose order is below `before` can no longer become committed.
    fn supersede(&mut self, (group, topic, partition): &Place, before: u64) {
        for producer in Vec::from_iter(self.producers(group, topic, *partition)) {
            let key = ((topic.clone(), *partition), producer);
            if let Some(open) = self.by_group.get_mut(group).and_then(|all| all.get_mut(&key)) {
                open.superseded |= open.order < before;
            }
        }
    }

    /// Removes what any transaction has written for a partition.
    pub(crate) fn remove(&mut self, group: &Str, topic: &Str, partition: i32) {
        for producer in Vec::from_iter(self.producers(group, topic, partition)) {
            let place = (group.clone(), topic.clone(), partition);
            self.take(&place, producer);
            let places = self.by_producer.entry(producer).or_default();
            places.remove(&place);
            if places.is_empty() {
                self.by_producer.remove(&producer);
            }
        }
    }

    /// Takes an offset out of its group.
    fn take(&mut self, (group, topic, partition): &Place, producer: i64) -> Option<OpenOffset> {
        let all = self.by_group.get_mut(group)?;
        let open = all.remove(&((topic.clone(), *partition), producer));
        if all.is_empty() {
            self.by_group.remove(group);
        }
        open
    }

    /// The producers that have an open offset for a partition.
    fn producers(&self, group: &Str, topic: &Str, partition: i32) -> impl Iterator<Item = i64> {
        let first = ((topic.clone(), partition), i64::MIN);
        let from_first = self.by_group.get(group).map(|all| all.iter_from(&first)).into_iter().flatten();
        from_first.take_while(move |((own, _), _)| *own == first.0).map(|((_, producer), _)| *producer)
    }

    /// Whether an open transaction may change an offset.
    pub(crate) fn is_unstable(&self, group: &Str, topic: &Str, partition: i32) -> bool {
        self.producers(group, topic, partition).next().is_some()
    }

    /// Whether a group has open offsets. To Kafka it then exists, as an empty group.
    pub(crate) fn has_group(&self, group: &Str) -> bool {
        self.by_group.contains_key(group)
    }

    /// The topic and the partition of each open offset of a group, ordered by producer id first.
    pub(crate) fn unstable_of(&self, group: &Str) -> impl Iterator<Item = (Str, i32)> + use<> {
        let all = self.by_group.get(group).into_iter().flat_map(SharedMap::keys);
        let by_producer = SortedSet::from_iter(all.map(|(partition, producer)| (*producer, partition.clone())));
        by_producer.into_iter().map(|(_, partition)| partition)
    }
}
