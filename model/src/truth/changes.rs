//! Which partitions have changed since some moment, so that periodic checks can leave the others alone.

use smallvec::SmallVec;

/// The partitions in a block. A block without a change is skipped as a whole.
const BLOCK: usize = 64;

/// A moment in the order of all changes. The default precedes them all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version(u64);

/// The last change of each partition, by its index in the truth.
#[derive(Clone, Debug, Default)]
pub(crate) struct Changes {
    now: Version,
    /// The last change that concerns every partition.
    of_all: Version,
    of_partitions: SmallVec<[Version; 4]>,
    /// The last change of any partition in each block.
    of_blocks: SmallVec<[Version; 1]>,
}

impl Changes {
    /// Notes that a partition changes, or that the next one is added.
    #[inline]
    pub(super) fn note(&mut self, partition: usize) {
        self.now.0 += 1;
        if partition >= self.of_partitions.len() {
            self.of_partitions.resize(partition + 1, Version::default());
            self.of_blocks.resize(partition / BLOCK + 1, Version::default());
        }
        self.of_partitions[partition] = self.now;
        self.of_blocks[partition / BLOCK] = self.now;
    }

    /// Notes a change that may concern any partition.
    pub(crate) fn note_all(&mut self) {
        self.now.0 += 1;
        self.of_all = self.now;
    }

    pub(crate) fn now(&self) -> Version {
        self.now
    }

    /// The partitions that have changed after this moment, in ascending order.
    pub(crate) fn since(&self, seen: Version) -> Vec<usize> {
        if self.of_all > seen {
            return (0..self.of_partitions.len()).collect();
        }
        let mut changed = Vec::new();
        for (block, versions) in self.of_partitions.chunks(BLOCK).enumerate() {
            if self.of_blocks[block] > seen {
                let newer = (block * BLOCK..).zip(versions).filter(|(_, version)| **version > seen);
                changed.extend(newer.map(|(partition, _)| partition));
            }
        }
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_later_changes_are_listed() {
        let mut changes = Changes::default();
        (0..200).for_each(|partition| changes.note(partition));
        let seen = changes.now();
        assert!(changes.since(seen).is_empty());
        [199, 3, 64, 3].into_iter().for_each(|partition| changes.note(partition));
        assert_eq!(changes.since(seen), [3, 64, 199]);
        changes.note_all();
        assert_eq!(changes.since(seen).len(), 200);
    }
}
