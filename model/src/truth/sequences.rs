//! The sequence numbers of idempotent producers in one replica's log, in which a gap shows.

use tribunal_common::Sequence;
use tribunal_contract::SortedMap;

use crate::packed::{Packed, Row};

/// The newest number of a producer: its epoch and the sequence number of its last record.
type Newest = (i16, i32);

/// A numbered batch, and the newest number of its producer before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Numbered {
    base: i64,
    producer: i64,
    before: Option<Newest>,
}

/// Stands for the epoch of a producer that a log did not know. It is below every epoch.
const NO_EPOCH: i64 = i16::MIN as i64 - 1;

impl Row<4> for Numbered {
    fn to_numbers(self) -> [i64; 4] {
        let (epoch, last) = self.before.map_or((NO_EPOCH, 0), |(epoch, last)| (epoch.into(), last.into()));
        [self.base, self.producer, epoch, last]
    }

    fn from_numbers([base, producer, epoch, last]: [i64; 4]) -> Numbered {
        Numbered { base, producer, before: (epoch != NO_EPOCH).then_some((epoch as i16, last as i32)) }
    }
}

/// The sequence numbers of a log.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Sequences {
    newest: SortedMap<i64, Newest>,
    /// The newest batches, so that a truncation can be followed.
    batches: Packed<Numbered, 4>,
    /// The number of `batches` that are older than the newest [`KEPT`] have been. They count as forgotten.
    expired: usize,
    /// The offset up to which batches were forgotten that `batches` no longer has.
    forgotten: i64,
    /// The offset at which the log began anew. Its replica knows no producer from below it.
    pub(crate) began: i64,
    /// The newest batch of each producer that the log had before it began anew.
    dropped: SortedMap<i64, Newest>,
}

/// The number of batches that are kept. Truncations are seldom longer.
const KEPT: usize = 4_096;

/// The number of expired batches that are freed at once.
const FREED_AT_ONCE: usize = KEPT / 2;

impl Sequences {
    pub(super) const fn new() -> Sequences {
        Sequences {
            newest: SortedMap::new(),
            batches: Packed::new(),
            expired: 0,
            forgotten: 0,
            began: 0,
            dropped: SortedMap::new(),
        }
    }

    /// Appends a batch at offset `base`. Returns the sequence number that should have followed, if it is another one. A
    /// producer that the log does not know begins with any number.
    pub(crate) fn append(&mut self, base: i64, batch: &Sequence) -> Option<i32> {
        let last = (batch.epoch, batch.last);
        let before = self.newest.insert(batch.producer, last);
        self.batches.push(Numbered { base, producer: batch.producer, before });
        if self.batches.len() - self.expired > KEPT {
            self.expire_oldest();
        }
        let due = match before? {
            (epoch, last) if epoch == batch.epoch => last.checked_add(1).unwrap_or(0),
            _ => 0,
        };
        (due != batch.first).then_some(due)
    }

    /// Forgets the oldest batch that is still kept.
    fn expire_oldest(&mut self) {
        self.expired += 1;
        if self.expired == FREED_AT_ONCE {
            self.forgotten = self.forgotten_below();
            self.batches = self.batches.iter_from(self.expired).collect();
            self.expired = 0;
        }
    }

    /// The offset below which a truncation cannot be followed.
    fn forgotten_below(&self) -> i64 {
        let last_expired = self.expired.checked_sub(1).and_then(|index| self.batches.get(index));
        last_expired.map_or(self.forgotten, |batch| batch.base + 1)
    }

    /// The index in `batches` of the first kept batch that begins at `offset` or later.
    fn first_from(&self, offset: i64) -> usize {
        self.batches.partition_point(|batch| batch.base < offset).max(self.expired)
    }

    /// Whether the batch at `base` was the first of its producer that this log knew.
    pub(crate) fn began_at(&self, base: i64, producer: i64) -> bool {
        let mut at_base = self.batches.iter_from(self.first_from(base)).take_while(|batch| batch.base == base);
        at_base.any(|batch| batch.producer == producer && batch.before.is_none())
    }

    /// Whether the log had this batch before it began anew.
    pub(crate) fn had(&self, batch: &Sequence) -> bool {
        self.dropped.get(&batch.producer).is_some_and(|newest| (batch.epoch, batch.last) <= *newest)
    }

    /// Removes the batches at `end` and above.
    pub(crate) fn truncate(&mut self, end: i64) {
        if end < self.forgotten_below() {
            *self = Sequences { forgotten: end, began: self.began.min(end), ..Sequences::default() };
            return;
        }
        for last in self.batches.split_off(self.first_from(end)).into_iter().rev() {
            match last.before {
                Some(before) => self.newest.insert(last.producer, before),
                None => self.newest.remove(&last.producer),
            };
        }
    }

    /// Begins anew with a log that has nothing below `base`.
    pub(crate) fn restart(&mut self, base: i64) {
        let mut dropped = std::mem::take(&mut self.dropped);
        dropped.append(&mut self.newest);
        // A log that begins at 0 gets every batch again, and must recognize them.
        dropped.retain(|_, _| base > 0);
        *self = Sequences { forgotten: base, began: base, dropped, ..Sequences::default() };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(producer: i64, epoch: i16, first: i32, last: i32) -> Sequence {
        Sequence { producer, epoch, first, last }
    }

    #[test]
    fn numbers_follow_each_other_in_an_epoch_and_begin_with_0() {
        let mut log = Sequences::default();
        assert_eq!(log.append(0, &batch(7, 0, 0, 2)), None);
        assert_eq!(log.append(3, &batch(8, 0, 1, 1)), None, "its earlier records may have been deleted");
        assert_eq!(log.append(4, &batch(7, 0, 3, 3)), None);
        assert_eq!(log.append(5, &batch(7, 0, 5, 5)), Some(4));
        assert_eq!(log.append(6, &batch(7, 1, 6, 6)), Some(0));
        assert_eq!(log.append(7, &batch(7, 2, 0, i32::MAX)), None);
        assert_eq!(log.append(8, &batch(7, 2, 0, 0)), None);
    }

    #[test]
    fn a_log_that_begins_later_takes_any_number_and_says_so() {
        let mut log = Sequences::default();
        log.append(0, &batch(7, 0, 0, 0));
        log.restart(2);
        assert_eq!(log.append(2, &batch(7, 0, 1, 1)), None);
        assert_eq!(log.append(3, &batch(7, 0, 2, 2)), None);
        assert!(log.began_at(2, 7));
        assert!(!log.began_at(3, 7) && !log.began_at(2, 8) && !log.began_at(0, 7));
    }

    #[test]
    fn what_is_truncated_does_not_count() {
        let mut log = Sequences::default();
        log.append(0, &batch(7, 0, 0, 2));
        log.append(3, &batch(7, 0, 3, 9));
        log.append(10, &batch(8, 0, 0, 0));
        log.truncate(3);
        assert_eq!(log.append(3, &batch(7, 0, 3, 3)), None);
        assert_eq!(log.append(4, &batch(8, 0, 5, 5)), None, "the log does not know it any more");
    }

    #[test]
    fn a_long_log_has_not_begun_anew() {
        let mut log = Sequences::default();
        for n in 0..2 * KEPT as i32 {
            log.append(n.into(), &batch(7, 0, n, n));
        }
        assert_eq!(log.began, 0);
        log.truncate(5);
        assert_eq!(log.began, 0);
        log.restart(9);
        assert_eq!(log.began, 9);
    }

    #[test]
    fn a_truncation_is_followed_through_the_kept_batches() {
        let count = 2 * KEPT as i32 + 5;
        let mut log = Sequences::default();
        (0..count).for_each(|n| _ = log.append(n.into(), &batch(7, 0, n, n)));
        let oldest_kept = count - KEPT as i32;
        for (end, due) in [(oldest_kept, Some(oldest_kept)), (oldest_kept - 1, None)] {
            let mut cut = log.clone();
            cut.truncate(end.into());
            assert_eq!(cut.append(end.into(), &batch(7, 0, 0, 0)), due);
        }
    }

    #[test]
    fn a_log_that_begins_anew_knows_no_producer() {
        let mut log = Sequences::default();
        assert_eq!(log.append(50, &batch(7, 0, 12, 12)), None);
        assert_eq!(log.append(51, &batch(7, 0, 14, 14)), Some(13));
        log.restart(60);
        assert_eq!(log.append(60, &batch(7, 0, 90, 90)), None);
    }
}
