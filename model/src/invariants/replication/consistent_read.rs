//! Consumers always read the same record at an offset.
//!
//! Every poll of a (partition, offset), by any consumer and at any time, returns the same key, value and timestamp.
//! Offsets that were taken back by an unclean election, or by a loss that was already reported, are exempt: reads
//! before and after may differ there. So are those that the replaced leader went on to commit, until it learned of the election.

use tribunal_contract::{NodeId, Time, prefetch};

use crate::digest;
use crate::invariants::Verdict;
use crate::truth::{Fate, Partition};
use crate::{Property, Truth};

/// The records that were read, by index of the partition.
#[derive(Clone, Debug, Default, Hash)]
pub(in crate::invariants) struct Reads {
    partitions: Vec<Digests>,
}

/// Reads further than this beyond the first kept offset are not checked: the digests are kept in a dense array.
const MAX_OFFSETS: usize = 1 << 26;

/// The digests of so many records stay after every replica has deleted them, because a consumer may have fetched them before.
const KEPT_AFTER_DELETION: i64 = 1 << 16;

/// The digests of the records read from one partition, by offset. Zero means that nobody has read the offset yet.
#[derive(Clone, Debug, Default, Hash)]
struct Digests {
    /// The offset of the first digest.
    base: i64,
    all: Vec<u64>,
}

impl Digests {
    /// The digest of an offset, unless the offset is out of range.
    #[inline]
    fn at(&mut self, offset: i64, partition: &Partition) -> Option<&mut u64> {
        if self.all.len() == self.all.capacity() {
            self.forget_below(partition.deleted_everywhere() - KEPT_AFTER_DELETION);
        }
        let index = usize::try_from(offset.checked_sub(self.base)?).ok().filter(|index| *index < MAX_OFFSETS)?;
        if self.all.len() <= index {
            self.all.resize(index + 1, 0);
        }
        self.all.get_mut(index)
    }

    /// Drops the digests below `offset`, if they are enough to pay for moving the others.
    fn forget_below(&mut self, offset: i64) {
        let Ok(count) = usize::try_from(offset - self.base) else { return };
        if count > self.all.len() / 4 {
            self.all.drain(..count.min(self.all.len()));
            self.base = offset;
        }
    }
}

impl Reads {
    #[inline]
    pub(in crate::invariants) fn prefetch(&self, p: usize) {
        if let Some(last) = self.partitions.get(p).and_then(|digests| digests.all.last()) {
            prefetch(last);
        }
    }

    #[inline]
    #[allow(clippy::too_many_arguments)] // The fields of one observation.
    pub(in crate::invariants) fn check(
        &mut self,
        truth: &Truth,
        p: usize,
        at: Time,
        node: NodeId,
        offset: i64,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
    ) -> Verdict {
        if self.partitions.len() <= p {
            self.partitions.resize_with(p + 1, Digests::default);
        }
        let partition = &truth.partitions[p];
        let Some(known) = self.partitions[p].at(offset, partition) else { return Ok(()) };
        let digest = digest::optional(digest::optional(timestamp as u64, key), value) | 1;
        let first = core::mem::replace(known, digest);
        if first == 0 || first == digest {
            return Ok(());
        }
        if partition.fate(offset) == Fate::TakenBack || partition.was_exposed_out_of_office(offset) {
            return Ok(());
        }
        let (called, reader) = (truth.called(p), truth.names.of_node(node));
        let detail = format!(
            "{called} offset {offset} was read with another content before {reader} read it at {} s",
            truth.names.seconds(at)
        );
        let mut violation = truth.violation(Property::ConsistentRead, p, at, node, detail);
        violation.cause = truth.cause_of_loss(p, offset, at, None);
        violation.subjects.extend(violation.partition.map(|id| crate::Subject::between(id, offset, offset)));
        Err(Box::new(violation))
    }
}
