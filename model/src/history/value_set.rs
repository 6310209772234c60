//! A set of values by partition, whose lookups need no search.

use tribunal_contract::SortedSet;

use super::op::PartitionRef;
use super::values::{ValueRef, Values};

/// Pairs of a partition and a value. Nearly every value is in one partition only.
pub(super) struct ValueSet<'a> {
    values: &'a Values<'a>,
    /// The first partition of each value, by the place of the value.
    first: Vec<Option<PartitionRef>>,
    others: SortedSet<(PartitionRef, ValueRef)>,
    len: usize,
}

impl<'a> ValueSet<'a> {
    /// An empty set for these values.
    pub(super) fn new(values: &'a Values<'a>) -> ValueSet<'a> {
        ValueSet { values, first: vec![None; values.len() + 1], others: SortedSet::new(), len: 0 }
    }

    /// The set of these pairs.
    pub(super) fn of(values: &'a Values<'a>, pairs: impl Iterator<Item = (PartitionRef, ValueRef)>) -> ValueSet<'a> {
        let mut set = ValueSet::new(values);
        for (partition, value) in pairs {
            set.insert(partition, value);
        }
        set
    }

    /// Adds a pair, and returns whether it is new.
    #[inline]
    pub(super) fn insert(&mut self, partition: PartitionRef, value: ValueRef) -> bool {
        let first = &mut self.first[self.values.place(value)];
        let is_new = match *first {
            Some(known) => known != partition && self.others.insert((partition, value)),
            None => {
                *first = Some(partition);
                true
            }
        };
        self.len += usize::from(is_new);
        is_new
    }

    #[inline]
    pub(super) fn contains(&self, partition: PartitionRef, value: ValueRef) -> bool {
        self.first[self.values.place(value)] == Some(partition) || self.others.contains(&(partition, value))
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }
}
