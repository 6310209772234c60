//! The newest batches of one producer in one partition, as any leader has written them.

use std::collections::VecDeque;

use tribunal_contract::Time;

/// The batches of a producer that are kept. Nothing is predicted about older ones.
const KEPT: usize = 512;
/// Nearly all questions are about one of the last so many batches.
const RECENT: usize = 5;

/// A batch in a log.
#[derive(Clone, Copy)]
pub(super) struct Written {
    pub(super) base: i64,
    pub(super) leader_epoch: i32,
    pub(super) at: Time,
    /// The producer's epoch.
    pub(super) epoch: i16,
    /// The first and the last sequence number. They mean nothing in a marker.
    pub(super) sequence: (i32, i32),
    /// For a marker, whether it commits. An enum of both kinds would make a batch a quarter larger.
    pub(super) marker: Option<bool>,
}

/// Batches in the order of base offset and leader epoch. The ground truth says which of them a broker has.
#[derive(Clone, Default)]
pub(super) struct Batches(VecDeque<Written>);

impl Batches {
    /// Notes a batch, unless another replica has reported it.
    pub(super) fn add(&mut self, batch: Written) {
        let key = |one: &Written| (one.base, one.leader_epoch);
        let end = self.prefix_len(|one| key(one) <= key(&batch));
        if end > 0 && key(&self.0[end - 1]) == key(&batch) {
            return;
        }
        if !self.is_full() {
            self.0.insert(end, batch);
        } else if end > 0 {
            // The oldest goes first, so that the queue never outgrows the limit.
            self.0.pop_front();
            self.0.insert(end - 1, batch);
        }
    }

    /// Whether older batches may have been dropped for lack of room.
    pub(super) fn is_full(&self) -> bool {
        self.0.len() == KEPT
    }

    /// The batches whose base offset is `from` or more, and less than `below`.
    pub(super) fn between(&self, from: i64, below: i64) -> impl DoubleEndedIterator<Item = &Written> {
        let end = self.prefix_len(|one| one.base < below);
        let start = if from > 0 { self.prefix_len(|one| one.base < from) } else { 0 };
        self.0.range(start.min(end)..end)
    }

    /// Forgets the batches that begin below a log start offset, except the last one, which may reach beyond it.
    pub(super) fn forget_below(&mut self, start: i64) {
        let earlier = self.prefix_len(|one| one.base < start);
        self.0.drain(..earlier.saturating_sub(1));
        self.0.shrink_to(2 * self.0.len());
    }

    /// The number of leading batches for which `is_early` holds.
    fn prefix_len(&self, is_early: impl Fn(&Written) -> bool) -> usize {
        match self.0.iter().rev().take(RECENT).position(&is_early) {
            Some(later) => self.0.len() - later,
            None => self.0.partition_point(is_early),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batches(bases: impl Iterator<Item = i64>) -> Batches {
        let mut batches = Batches::default();
        for base in bases {
            batches.add(Written { base, leader_epoch: 0, at: Time(0), epoch: 0, sequence: (0, 0), marker: None });
        }
        batches
    }

    #[test]
    fn the_newest_batches_are_kept_once_and_in_order() {
        let newest = KEPT as i64 + 10;
        let kept = batches((0..=newest).filter(|base| *base != 100).chain([newest, 100, 100, 3]));
        assert!(kept.between(0, i64::MAX).map(|one| one.base).eq(11..=newest));
    }

    #[test]
    fn the_batch_around_a_log_start_is_kept() {
        let mut kept = batches([0, 10, 20, 30].into_iter());
        kept.forget_below(25);
        assert!(kept.between(0, i64::MAX).map(|one| one.base).eq([20, 30]));
    }
}
