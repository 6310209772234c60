//! A hash table for keys that come and go with each record.

/// A hash table without a random seed. Its order is arbitrary, so no result may depend on the order of an iteration.
pub(crate) type Lookup<K, V> = hashbrown::HashMap<K, V, rustc_hash::FxBuildHasher>;
