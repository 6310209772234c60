//! The promises of a partition's log, on a disk that loses what it may.

mod common;
mod compacted_transactions;
mod compaction;
mod epochs;
mod folders;
mod format;
mod indexes;
mod model;
mod producers;
mod recovery;
mod recovery_point;
mod syncing;
mod transactions;
mod trimming;
