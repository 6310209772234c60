//! The mirror of one replica's log: its batches, and the digest of all batches below any offset.
//!
//! Two logs are equal below an offset if their digests there are equal, which takes one lookup. A log that begins later
//! than others is seeded with the digest of the committed log at its start.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use tribunal_common::BatchMark;

use super::run::{Batch, Run};

/// The mirror drops the batches below its log start once they are more than so many, and more than half of all.
const MOST_DELETED: usize = 1_024;

/// The digest of a log that has nothing below its first offset, which is `base`.
pub(crate) const fn empty_digest(base: i64) -> u64 {
    base as u64
}

/// A batch and the digest of the log through it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    pub(crate) mark: BatchMark,
    pub(crate) digest: u64,
}

/// The contents of a log below an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Below {
    /// The batches below the offset have this digest.
    Digest(u64),
    /// The contents are not known: the log begins later, and the records below were deleted.
    Deleted,
    /// Some records are missing: the log ends earlier.
    Missing,
}

#[derive(Clone, Debug)]
pub(crate) struct Log {
    /// The run with the last batch. It is empty only if the log is.
    newest: Run<Vec<Batch>>,
    /// First offset that may be read.
    start: i64,
    /// The offset at which the batches begin, and the digest of the log below it.
    base: i64,
    seed: u64,
    /// The complete runs. Logs that have the same run share its batches.
    older: Vec<Run<Arc<[Batch]>>>,
}

impl Default for Log {
    fn default() -> Log {
        Log::new()
    }
}

/// The digest stands for the batches.
impl Hash for Log {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.start, self.base, self.seed, self.newest.digest).hash(hasher);
    }
}

impl Log {
    pub(super) const fn new() -> Log {
        let seed = empty_digest(0);
        Log { newest: Run::empty(0, seed), start: 0, base: 0, seed, older: Vec::new() }
    }

    /// The log end offset.
    #[inline]
    pub(crate) fn end(&self) -> i64 {
        self.newest.end
    }

    pub(crate) fn start(&self) -> i64 {
        self.start
    }

    pub(crate) fn base(&self) -> i64 {
        self.base
    }

    pub(crate) fn seed(&self) -> u64 {
        self.seed
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.newest.batches.is_empty()
    }

    #[inline]
    pub(crate) fn last(&self) -> Option<Entry> {
        let index = self.newest.batches.len().checked_sub(1)?;
        Some(Entry { mark: self.newest.mark(index), digest: self.newest.digest })
    }

    /// The run with this number. The newest one has the highest.
    #[inline]
    fn run(&self, number: usize) -> Run<&[Batch]> {
        self.older.get(number).map_or_else(|| self.newest.convert(), Run::convert)
    }

    /// The number of the first run that reaches `offset`, or else that of the newest run.
    #[inline]
    fn run_reaching(&self, offset: i64) -> usize {
        if offset >= self.newest.base { self.older.len() } else { self.older.partition_point(|run| run.end <= offset) }
    }

    /// The batches that do not end below `offset`.
    #[inline]
    fn marks_reaching(&self, offset: i64) -> impl Iterator<Item = BatchMark> {
        (self.run_reaching(offset)..self.older.len() + 1).flat_map(move |number| {
            let run = self.run(number);
            (run.count_below(offset)..run.batches.len()).map(move |index| run.mark(index))
        })
    }

    /// The batches that begin at `offset` or later.
    #[inline]
    pub(crate) fn marks_from(&self, offset: i64) -> impl Iterator<Item = BatchMark> {
        self.marks_reaching(offset).skip_while(move |mark| mark.base < offset)
    }

    /// The number of batches that end below `offset`.
    fn count_below(&self, offset: i64) -> usize {
        let number = self.run_reaching(offset);
        let in_earlier_runs: usize = self.older[..number].iter().map(|run| run.batches.len()).sum();
        in_earlier_runs + self.run(number).count_below(offset)
    }

    /// Empties the log. It continues at `base`, and `seed` is the digest of everything below.
    pub(crate) fn restart(&mut self, base: i64, seed: u64) {
        *self = Log { newest: Run::empty(base, seed), start: base, base, seed, older: Vec::new() };
    }

    /// Adds a batch. Returns whether that has completed a run, which the caller may then [share](Log::share_last_run).
    #[inline]
    pub(crate) fn append(&mut self, mark: BatchMark) -> bool {
        let completes_run = !self.newest.takes(mark);
        if completes_run {
            self.older.push(self.newest.convert());
            self.newest.batches.clear();
        }
        self.newest.push(mark);
        completes_run
    }

    /// The batches of the last complete run of `other`, if this log has an equal run.
    pub(super) fn equal_run(&self, other: &Log) -> Option<SharedRun> {
        let wanted = other.older.last()?;
        let own = self.older.get(self.run_reaching(wanted.base))?;
        (own.batches == wanted.batches).then(|| SharedRun(own.batches.clone()))
    }

    /// Frees the last complete run, for which [`Log::equal_run`] has found a copy in another log.
    pub(super) fn share_last_run(&mut self, copy: SharedRun) {
        if let Some(run) = self.older.last_mut() {
            run.batches = copy.0;
        }
    }

    /// Removes all batches that reach `end` or beyond.
    pub(crate) fn truncate(&mut self, end: i64) {
        while !self.is_empty() && self.end() > end {
            self.newest.pop();
            if self.newest.batches.is_empty() {
                self.newest = self.older.pop().map_or(Run::empty(self.base, self.seed), |run| run.convert());
            }
        }
    }

    /// Moves the log start. The batches below it are dropped only once there are many.
    pub(crate) fn start_at(&mut self, start: i64) {
        self.start = start;
        let deleted = self.count_below(start);
        if deleted <= MOST_DELETED || deleted <= self.count_below(i64::MAX) / 2 {
            return;
        }
        if let Some(last_deleted) = self.last_before(|run, index| run.mark(index).last < start) {
            self.drop_deleted(last_deleted.mark.last + 1, last_deleted.digest);
        }
    }

    /// Drops the batches below the log start. The others follow the offset `base`, below which the log has the digest `seed`.
    fn drop_deleted(&mut self, base: i64, seed: u64) {
        let mut kept = Log { newest: Run::empty(base, seed), start: self.start, base, seed, older: Vec::new() };
        for mark in self.marks_reaching(self.start) {
            if kept.append(mark)
                && let Some(copy) = self.equal_run(&kept)
            {
                kept.share_last_run(copy);
            }
        }
        *self = kept;
    }

    /// Compares the log only from its start on from now on. Deleted records no longer matter, even if they differed
    /// from the committed ones. `committed_below` returns the digest of the committed log below an offset.
    pub(crate) fn forget_what_differed(&mut self, committed_below: impl Fn(i64) -> Option<u64>) {
        let base = self.marks_reaching(self.start).next().map_or(self.end(), |mark| mark.base);
        let (Below::Digest(own), Some(seed)) = (self.below(base), committed_below(base)) else { return };
        if own != seed {
            self.drop_deleted(base, seed);
        }
    }

    /// The contents of the log below `offset`. A batch that contains `offset` counts as a whole.
    #[inline]
    pub(crate) fn below(&self, offset: i64) -> Below {
        if offset > self.end() {
            return Below::Missing;
        }
        if offset <= self.base {
            return if offset == self.base { Below::Digest(self.seed) } else { Below::Deleted };
        }
        if offset == self.end() {
            return Below::Digest(self.newest.digest);
        }
        let run = self.run(self.run_reaching(offset - 1));
        Below::Digest(run.digest_through(run.count_below(offset - 1)))
    }

    /// The run and the index of the batch that contains `offset`.
    #[inline]
    fn place_of(&self, offset: i64) -> Option<(Run<&[Batch]>, usize)> {
        let run = self.run(self.run_reaching(offset));
        (run.base..run.end).contains(&offset).then(|| (run, run.count_below(offset)))
    }

    /// The batch that contains `offset`, with the digest of the log through it.
    #[inline]
    pub(crate) fn batch_at(&self, offset: i64) -> Option<Entry> {
        let (run, index) = self.place_of(offset)?;
        Some(Entry { mark: run.mark(index), digest: run.digest_through(index) })
    }

    /// The batch that contains `offset`.
    #[inline]
    pub(crate) fn mark_at(&self, offset: i64) -> Option<BatchMark> {
        let (run, index) = self.place_of(offset)?;
        Some(run.mark(index))
    }

    /// The leader epoch of the batch that contains `offset`.
    #[inline]
    pub(crate) fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.run(self.run_reaching(offset)).epoch_at(offset)
    }

    /// The last batch that `is_before` accepts, given its run and its index there. Those that it accepts must precede all others.
    fn last_before(&self, is_before: impl Fn(Run<&[Batch]>, usize) -> bool) -> Option<Entry> {
        let accepts_first = |run: Run<&[Batch]>| !run.batches.is_empty() && is_before(run, 0);
        let number = match accepts_first(self.newest.convert()) {
            true => self.older.len(),
            false => self.older.partition_point(|run| accepts_first(run.convert())).checked_sub(1)?,
        };
        let run = self.run(number);
        let index = (0..run.batches.len()).rfind(|index| is_before(run, *index))?;
        Some(Entry { mark: run.mark(index), digest: run.digest_through(index) })
    }

    /// The offset below which this log and `other` are known to be equal.
    pub(crate) fn common_end(&self, other: &Log) -> i64 {
        let last_equal = self.last_before(|run, index| match other.below(run.mark(index).last + 1) {
            Below::Digest(digest) => digest == run.digest_through(index),
            Below::Deleted => true,
            Below::Missing => false,
        });
        last_equal.map_or(self.base, |entry| entry.mark.last + 1)
    }
}

/// The batches of a complete run, which another log may use in place of its own copy.
pub(super) struct SharedRun(Arc<[Batch]>);

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(base: i64, last: i64, epoch: i32, crc: u32) -> BatchMark {
        BatchMark { base, last, epoch, crc }
    }

    fn log(marks: &[BatchMark]) -> Log {
        let mut log = Log::default();
        for mark in marks {
            log.append(*mark);
        }
        log
    }

    fn steps(n: i64) -> Vec<BatchMark> {
        (0..n).map(|i| mark(i * 2, i * 2 + 1, 1, i as u32)).collect()
    }

    #[test]
    fn equal_batches_make_equal_digests_and_others_do_not() {
        let a = log(&steps(20));
        let mut other = steps(20);
        other[13].crc = 99;
        let b = log(&other);
        for offset in 0..=40 {
            assert_eq!(a.below(offset) == b.below(offset), offset <= 26, "{offset}");
        }
        assert_eq!(a.common_end(&b), 26);
        assert_eq!(a.below(41), Below::Missing);
    }

    #[test]
    fn a_batch_appended_in_another_epoch_is_another_batch() {
        let (a, b) = (log(&[mark(0, 4, 1, 7)]), log(&[mark(0, 4, 2, 7)]));
        assert_ne!(a.below(5), b.below(5));
        assert_ne!(a.below(5), log(&[mark(0, 3, 1, 7), mark(4, 4, 1, 7)]).below(5));
    }

    #[test]
    fn truncation_cuts_whole_batches() {
        let mut a = log(&steps(5));
        a.truncate(7);
        assert_eq!(a.end(), 6);
        a.truncate(0);
        assert_eq!((a.end(), a.is_empty()), (0, true));
    }

    #[test]
    fn a_log_that_begins_later_matches_if_seeded_where_it_begins() {
        let a = log(&steps(10));
        let Below::Digest(seed) = a.below(8) else { panic!("aligned") };
        let mut b = Log::default();
        b.restart(8, seed);
        assert_eq!(b.below(3), Below::Deleted);
        steps(10)[4..].iter().for_each(|mark| _ = b.append(*mark));
        assert_eq!(a.below(20), b.below(20));
        assert_eq!(a.common_end(&b), 20);
    }

    #[test]
    fn what_differed_below_the_log_start_does_not_count_and_what_differs_above_does() {
        let committed = log(&steps(10));
        let committed_below = |offset| match committed.below(offset) {
            Below::Digest(digest) => Some(digest),
            Below::Deleted | Below::Missing => None,
        };
        let mut other = steps(10);
        other[3].epoch = 0;
        let mut stale = log(&other);
        stale.start_at(6);
        stale.forget_what_differed(committed_below);
        assert_ne!(stale.below(20), committed.below(20), "the batch at 6 is still there");
        // In the middle of the next batch, of which a part can be read.
        stale.start_at(9);
        stale.forget_what_differed(committed_below);
        assert_eq!(stale.below(20), committed.below(20));
        assert_eq!((stale.start(), stale.base(), stale.end()), (9, 8, 20));
        other[7].crc += 1;
        let mut wrong = log(&other);
        wrong.start_at(8);
        wrong.forget_what_differed(committed_below);
        assert_ne!(wrong.below(20), committed.below(20));
    }

    /// Batches of one to three records, with a new epoch and a gap now and then.
    fn irregular(count: i64) -> Vec<BatchMark> {
        let base = |n: i64| 2 * n - n % 2 + 5 * (n / 90);
        (0..count).map(|n| mark(base(n), base(n) + 2 * (n % 2), (n / 70) as i32, n as u32)).collect()
    }

    #[test]
    fn every_batch_of_many_runs_is_found() {
        let marks = irregular(200);
        let whole = log(&marks);
        assert_eq!(Vec::from_iter(whole.marks_from(0)), marks);
        for offset in -1..=whole.end() {
            let expected = marks.iter().copied().find(|mark| (mark.base..=mark.last).contains(&offset));
            assert_eq!(whole.mark_at(offset), expected, "{offset}");
            assert_eq!(whole.epoch_at(offset), expected.map(|mark| mark.epoch), "{offset}");
        }
    }

    #[test]
    fn a_truncated_log_equals_a_shorter_one() {
        let marks = irregular(200);
        let whole = log(&marks);
        for kept in 0..marks.len() {
            let (shorter, mut cut) = (log(&marks[..kept]), whole.clone());
            cut.truncate(marks[kept].last);
            assert_eq!((cut.end(), cut.last()), (shorter.end(), shorter.last()), "{kept}");
            assert_eq!(whole.below(shorter.end()), shorter.below(shorter.end()), "{kept}");
            assert_eq!(whole.common_end(&shorter), shorter.end(), "{kept}");
        }
    }

    #[test]
    fn logs_that_begin_elsewhere_have_equal_runs() {
        let marks = steps(200);
        assert!(log(&marks).equal_run(&log(&marks[37..])).is_some());
    }

    #[test]
    fn a_moved_log_start_keeps_digests() {
        let whole = log(&steps(4_000));
        let mut cut = whole.clone();
        cut.start_at(6_000);
        assert_eq!((cut.start(), cut.marks_from(0).count()), (6_000, 1_000));
        assert_eq!(cut.below(7_000), whole.below(7_000));
        assert_eq!(cut.batch_at(7_001).map(|e| e.mark.base), Some(7_000));
    }
}
