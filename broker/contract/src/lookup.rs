//! A hash table for state whose order never matters.

use std::hash::BuildHasherDefault;

use rustc_hash::FxHasher;

/// A hash table without a random seed. Its order is arbitrary, so no result may depend on the order of an iteration.
pub type Lookup<K, V> = hashbrown::HashMap<K, V, BuildHasherDefault<FxHasher>>;
