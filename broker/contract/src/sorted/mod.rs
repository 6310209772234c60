//! A map and a set that behave like `BTreeMap` and `BTreeSet`, and compile to far less code.
//!
//! Entries are in one sorted vector, which is split into chunks as it grows. Order, hashes and `Debug` equal those of the standard types.
//! [`IndexedMap`] adds lookups in constant time, and [`SharedMap`] cheap copies. Public signatures keep the standard types.

#![expect(missing_docs, reason = "each method does what its namesake in the standard library does")]

mod indexed;
mod iter;
mod map;
mod set;
mod shared;
mod sort;
#[cfg(test)]
mod tests;

pub use indexed::IndexedMap;
pub use map::SortedMap;
pub use set::SortedSet;
pub use shared::{Change, SharedCounts, SharedIter, SharedMap};
pub use sort::StableSort;
