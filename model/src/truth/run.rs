//! A run: consecutive batches of one leader epoch, at eight bytes each. The mirror of a log is a list of runs.

use std::ops::Deref;

use tribunal_common::BatchMark;

use crate::digest::mix;

/// A run ends at a multiple of so many offsets, so that equal logs have equal runs wherever they begin.
const RUN_OFFSETS: i64 = 64;
/// A run with fewer batches goes on beyond such a multiple.
const FEWEST_BATCHES: usize = 16;

/// What a batch adds to the digest of its log. The digest is a sum, so that of an earlier offset follows by subtraction.
#[inline]
fn digest_of(mark: BatchMark) -> u64 {
    let place = mix(mix(0, mark.base as u64), mark.last as u64);
    mix(mix(place, u64::from(mark.epoch as u32) << 32 | u64::from(mark.crc)), 0)
}

/// A batch within a run. It begins where the one before it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Batch {
    /// Its last offset, minus the base offset of the run.
    last: i32,
    crc: u32,
}

/// Batches without a gap between them. `B` owns, shares or borrows them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run<B> {
    pub(super) base: i64,
    /// The offset after the last batch.
    pub(super) end: i64,
    /// The digest of the whole log below `end`.
    pub(super) digest: u64,
    epoch: i32,
    pub(super) batches: B,
}

impl<B: Deref<Target = [Batch]>> Run<B> {
    /// A copy or a view of this run, with its batches in the container `C`.
    #[inline]
    pub(super) fn convert<'a, C: From<&'a [Batch]>>(&'a self) -> Run<C> {
        Run { base: self.base, end: self.end, digest: self.digest, epoch: self.epoch, batches: C::from(&self.batches) }
    }

    #[inline]
    pub(super) fn mark(&self, index: usize) -> BatchMark {
        let last_offset = |batch: Batch| self.base + i64::from(batch.last);
        let base = if index == 0 { self.base } else { last_offset(self.batches[index - 1]) + 1 };
        let batch = self.batches[index];
        BatchMark { base, last: last_offset(batch), epoch: self.epoch, crc: batch.crc }
    }

    /// The number of batches that end below `offset`. Most lookups are near the end, so the search begins there.
    #[inline]
    pub(super) fn count_below(&self, offset: i64) -> usize {
        let last_below = self.batches.iter().rposition(|batch| self.base + i64::from(batch.last) < offset);
        last_below.map_or(0, |index| index + 1)
    }

    /// The digest of the log through the batch with this index.
    #[inline]
    pub(super) fn digest_through(&self, index: usize) -> u64 {
        let later = index + 1..self.batches.len();
        later.fold(self.digest, |digest, later| digest.wrapping_sub(digest_of(self.mark(later))))
    }

    /// The leader epoch of the run, if it has a record at this offset.
    #[inline]
    pub(super) fn epoch_at(&self, offset: i64) -> Option<i32> {
        (self.base..self.end).contains(&offset).then_some(self.epoch)
    }
}

impl Run<Vec<Batch>> {
    /// A run without batches, in a log that has this digest below `base`.
    pub(super) const fn empty(base: i64, digest: u64) -> Self {
        Run { base, end: base, digest, epoch: -1, batches: Vec::new() }
    }

    /// Whether the next batch of the log may join this run.
    #[inline]
    pub(super) fn takes(&self, mark: BatchMark) -> bool {
        let follows = mark.base == self.end && mark.epoch == self.epoch;
        let fits = i32::try_from(mark.last - self.base).is_ok();
        let reaches_multiple = || self.mark(self.batches.len() - 1).base / RUN_OFFSETS != mark.base / RUN_OFFSETS;
        let is_complete = self.batches.len() >= FEWEST_BATCHES && reaches_multiple();
        self.batches.is_empty() || follows && fits && !is_complete
    }

    /// Adds a batch that the run [takes](Run::takes).
    #[inline]
    pub(super) fn push(&mut self, mark: BatchMark) {
        if self.batches.is_empty() {
            self.base = mark.base;
            self.epoch = mark.epoch;
        }
        // The offsets within one batch differ by 32 bits at most.
        self.batches.push(Batch { last: (mark.last - self.base) as i32, crc: mark.crc });
        self.end = mark.last + 1;
        self.digest = self.digest.wrapping_add(digest_of(mark));
    }

    /// Removes the last batch, which must exist.
    pub(super) fn pop(&mut self) {
        let mark = self.mark(self.batches.len() - 1);
        self.batches.pop();
        self.end = mark.base;
        self.digest = self.digest.wrapping_sub(digest_of(mark));
    }
}
