//! A bound on how often a request may name the same thing.

use std::collections::BTreeMap;

/// The number of times that a request is answered about the same thing. Kafka has no such limit.
const MAX_REPEATS: u8 = 2;

/// Counts what a request names. An answer about a group or a partition may have megabytes, so a small request that names it
/// again and again could exhaust the memory.
#[derive(Debug)]
pub struct Repeats<K>(BTreeMap<K, u8>);

impl<K> Default for Repeats<K> {
    fn default() -> Repeats<K> {
        Repeats(BTreeMap::new())
    }
}

impl<K: Ord> Repeats<K> {
    /// Counts a name. Returns whether it is still answered.
    pub fn admits(&mut self, name: K) -> bool {
        let times = self.0.entry(name).or_default();
        *times = times.saturating_add(1);
        *times <= MAX_REPEATS
    }
}
