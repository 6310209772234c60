//! Commits that take effect after their member has given them up.
//!
//! A request may wait at the coordinator behind another one, on a connection that the member has lost. OffsetCommit has no
//! sequence number, so within the member's generation it then replaces the newer offsets that came by the next connection.

use std::ops::Range;
use tribunal_contract::{SortedMap, SortedSet};

use super::TopicPartition;

/// The abandoned commits of a group.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Abandoned(SortedMap<TopicPartition, Commits>);

#[derive(Clone, Debug, Default, Hash)]
struct Commits {
    offsets: SortedSet<i64>,
    /// The offset that was written last.
    written: i64,
    /// The offsets that abandoned commits have taken back.
    rewinds: Vec<Range<i64>>,
}

impl Abandoned {
    pub(super) fn note(&mut self, partition: TopicPartition, offset: i64) {
        self.0.entry(partition).or_default().offsets.insert(offset);
    }

    /// A coordinator has written a commit.
    pub(super) fn written(&mut self, partition: &TopicPartition, offset: i64) {
        let Some(commits) = self.0.get_mut(partition) else { return };
        let before = std::mem::replace(&mut commits.written, offset);
        if offset < before && commits.offsets.contains(&offset) {
            commits.rewinds.push(offset..before);
        }
    }

    /// The offsets of a partition that were committed, and then taken back by an abandoned commit.
    pub(super) fn rewinds(&self, partition: &TopicPartition) -> &[Range<i64>] {
        self.0.get(partition).map_or(&[], |commits| &commits.rewinds)
    }
}
