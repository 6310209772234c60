//! Numbers that a seed draws apart from the strategies.

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};

/// The numbers of one seed for one purpose, one after the other.
#[derive(Clone, Debug)]
pub(crate) struct Draws {
    seed: u64,
    purpose: &'static str,
    drawn: u64,
}

impl Draws {
    pub(crate) fn new(seed: u64, purpose: &'static str) -> Draws {
        Draws { seed, purpose, drawn: 0 }
    }

    /// Numbers for another purpose, which leave the later ones of this purpose as they are.
    pub(crate) fn fork(&self, purpose: &'static str) -> Draws {
        Draws::new(self.clone().below(u64::MAX), purpose)
    }

    /// A number below `n`, which is not 0.
    pub(crate) fn below(&mut self, n: u64) -> u64 {
        self.drawn += 1;
        tribunal_sim::stable_hash(&(self.seed, self.drawn, self.purpose)) % n
    }

    /// True in so many of 100 cases.
    pub(crate) fn percent(&mut self, chance: u64) -> bool {
        self.below(100) < chance
    }

    pub(crate) fn one_of<'a, T>(&mut self, of: &'a [T]) -> Option<&'a T> {
        of.get(self.below(of.len().max(1) as u64) as usize)
    }

    /// A value of a strategy that rejects none.
    pub(crate) fn sample<S: Strategy>(&mut self, strategy: S) -> S::Value {
        let words =
            [0, 1, 2, 3].map(|n| tribunal_sim::stable_hash(&(self.seed, self.drawn + n, self.purpose)).to_le_bytes());
        self.drawn += 4;
        let rng = TestRng::from_seed(RngAlgorithm::ChaCha, words.as_flattened());
        let tree = strategy.new_tree(&mut TestRunner::new_with_rng(Config::default(), rng));
        tree.unwrap_or_else(|reason| unreachable!("the space rejects nothing: {reason}")).current()
    }

    /// One of these, which are not none.
    pub(crate) fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len() as u64) as usize]
    }
}
