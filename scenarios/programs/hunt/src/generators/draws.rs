//! The random choices of one dense trial.

use std::hash::Hash;
use std::ops::Range;

use tribunal_sim::{Seed, stable_hash};

pub(crate) struct Draws {
    seed: Seed,
    count: u64,
}

impl Draws {
    pub(crate) fn new(seed: impl Hash) -> Draws {
        Draws { seed: Seed(stable_hash(&seed)), count: 0 }
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.count += 1;
        self.seed.below(self.count, end.max(1))
    }

    pub(crate) fn percent(&mut self, chance: u64) -> bool {
        self.below(100) < chance
    }

    pub(crate) fn pick<'a, T>(&mut self, all: &'a [T]) -> Option<&'a T> {
        all.get(self.below(all.len() as u64) as usize)
    }

    /// Each doubling within the range is equally likely.
    pub(crate) fn logarithmic(&mut self, range: Range<u64>) -> u64 {
        let least = range.start << self.below((range.end / range.start).ilog2().into());
        least + self.below(least)
    }
}
