//! Which records of a partition a group has processed, and how often.

use tribunal_contract::SortedMap;

use crate::offset_set::OffsetSet;

/// The processed records of one partition. After a loss an offset has several records, which their leader epochs tell apart.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Processed {
    by_epoch: SortedMap<i32, OffsetSet>,
    /// How often each record was processed, by offset and leader epoch, if that was more than once.
    repeats: SortedMap<(i64, i32), u32>,
}

impl Processed {
    /// Notes that a record was processed, and returns whether that was the first time.
    #[inline]
    pub(super) fn add(&mut self, offset: i64, leader_epoch: i32) -> bool {
        let is_first = self.by_epoch.entry(leader_epoch).or_default().insert(offset);
        if !is_first {
            *self.repeats.entry((offset, leader_epoch)).or_insert(1) += 1;
        }
        is_first
    }

    /// Those of `offsets` at which no record was processed.
    pub(super) fn lacking(&self, offsets: &OffsetSet) -> OffsetSet {
        self.by_epoch.values().fold(offsets.clone(), |left, processed| left.without(processed))
    }

    /// The records that were processed more than once, by ascending offset.
    pub(super) fn repeats(&self) -> impl Iterator<Item = Repeat> {
        self.repeats.iter().map(|(&(offset, _), &times)| Repeat { offset, times })
    }
}

/// A record that was processed more than once.
#[derive(Clone, Copy)]
pub(super) struct Repeat {
    pub(super) offset: i64,
    pub(super) times: u32,
}
