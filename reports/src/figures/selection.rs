//! Picks what belongs to a topic or a group, and the worst of too many.

use std::cmp::Reverse;

use tribunal_contract::StableSort;

use crate::Scope;
use crate::figures::operations::{Labels, topic_of};
use crate::words::thousands;

impl Scope {
    /// Whether the writes and replicas of a partition belong to it.
    pub(crate) fn has_partition(&self, partition: &str) -> bool {
        match self {
            Scope::Cluster => true,
            Scope::Topic(topic) => topic_of(partition) == topic,
            Scope::Group(_) => false,
        }
    }

    /// Whether the reads of a partition by a group, or by a consumer without one, belong to it.
    pub(crate) fn includes_reader(&self, group: Option<&str>, partition: &str) -> bool {
        match self {
            Scope::Group(own) => group == Some(own),
            Scope::Cluster | Scope::Topic(_) => self.has_partition(partition),
        }
    }

    /// Its part of some items that are ordered by their partitions.
    pub(crate) fn partitions_of<'i, T>(&self, items: &'i [T], partition: fn(&T) -> &str) -> &'i [T] {
        match self {
            Scope::Cluster => items,
            Scope::Topic(topic) => {
                let first = items.partition_point(|item| topic_of(partition(item)) < topic.as_str());
                let end = items.partition_point(|item| topic_of(partition(item)) <= topic.as_str());
                &items[first..end]
            }
            Scope::Group(_) => &[],
        }
    }

    /// The same scope with the number that a run's labels give its name.
    pub(crate) fn numbered(&self, labels: &Labels) -> NumberedScope {
        let number_in = |names: &[String], name: &String| names.iter().position(|own| own == name).map(|at| at as u32);
        match self {
            Scope::Cluster => NumberedScope::Cluster,
            Scope::Topic(name) => {
                number_in(labels.topics.names(), name).map_or(NumberedScope::Unused, NumberedScope::Topic)
            }
            Scope::Group(name) => {
                number_in(labels.groups.names(), name).map_or(NumberedScope::Unused, NumberedScope::Group)
            }
        }
    }
}

/// A [`Scope`] that compares quickly with the numbers in a run's totals.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NumberedScope {
    Cluster,
    Topic(u32),
    Group(u32),
    /// A topic or a group without any operation.
    Unused,
}

impl NumberedScope {
    /// Whether the operations on a topic belong to it. `group` is that of their reader, and `None` for writes.
    pub(crate) fn has(self, topic: Option<u32>, group: Option<u32>) -> bool {
        match self {
            NumberedScope::Cluster => true,
            NumberedScope::Topic(own) => topic == Some(own),
            NumberedScope::Group(own) => group == Some(own),
            NumberedScope::Unused => false,
        }
    }
}

/// The worst of some items, for a chart or a table that has no room for all.
pub(crate) struct Worst<T> {
    /// The worst one is first. Equals keep their order.
    pub(crate) shown: Vec<T>,
    /// The number of items that there were.
    all: usize,
}

impl<T> Worst<T> {
    /// The `most` items for which `badness` is greatest.
    pub(crate) fn of<B: Ord>(items: impl IntoIterator<Item = T>, most: usize, badness: impl Fn(&T) -> B) -> Worst<T> {
        let mut ranked = Vec::from_iter(items.into_iter().map(|item| (Reverse(badness(&item)), item)));
        ranked.stable_sort_by(|(a, _), (b, _)| a.cmp(b));
        Worst { all: ranked.len(), shown: ranked.into_iter().take(most).map(|(_, item)| item).collect() }
    }

    /// Turns each shown item into something else.
    pub(crate) fn map<U>(self, convert: impl FnMut(T) -> U) -> Worst<U> {
        Worst { shown: self.shown.into_iter().map(convert).collect(), all: self.all }
    }

    /// Says of how many these are the worst, as in `the worst 8 of 20 topics`. Empty if none is left out.
    pub(crate) fn note(&self, plural: &str) -> String {
        worst_of(self.shown.len(), self.all, plural)
    }
}

/// `the worst 8 of 20 topics`. Empty if all are shown.
pub(crate) fn worst_of(shown: usize, all: usize, plural: &str) -> String {
    if shown < all { format!("the worst {shown} of {} {plural}", thousands(all as u64)) } else { String::new() }
}
