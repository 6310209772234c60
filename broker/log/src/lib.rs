//! The partition log, in Kafka's own on-disk format, over the contract's [`Disk`](tribunal_contract::Disk).
//!
//! In: batches to append, offsets to read or truncate to, completed syncs. Out: batches, offsets, and files. Every call
//! of a [`Log`] takes the disk and returns at once. Nothing that it writes is durable until a sync round has completed.
//! [`Log::start_sync`] begins a round, the caller passes its completions to [`Log::synced`], and everything below
//! [`Log::flushed_offset`] survives a power loss.
//!
//! | for | open |
//! |---|---|
//! | appending, rolling segments | `append.rs` |
//! | reading, lookup by time | `read.rs`, `lookup.rs` |
//! | truncation and retention | `trim.rs` |
//! | compaction | `clean/mod.rs` |
//! | the leader epochs and their offsets | `epochs.rs` |
//! | durability | `sync.rs` |
//! | open and aborted transactions | `transactions.rs` |
//! | the state of producers, and its snapshots | `producers.rs`, `producers/` |
//! | start after a clean and an unclean shutdown | `open.rs`, `recover.rs`, `recovery_point.rs`, `restore.rs` |
//! | the small files beside the logs | `checkpoint.rs`, `clean_shutdown.rs`, `partition_metadata.rs` |
//!
//! The caller owns the small files ([`OffsetCheckpoint`], the clean-shutdown marker).
//! After any failed write or sync the log has failed for good ([`Log::is_failed`]) and refuses changes,
//! because the contents of the file are unknown (KAFKA-10778). The caller takes the directory offline.
//!
//! It does not know leaders, followers or high watermarks.

mod append;
mod checkpoint;
mod clean;
mod clean_shutdown;
mod config;
mod epochs;
mod error;
mod folder;
mod index;
mod log;
mod lookup;
mod loss;
mod names;
mod open;
mod partition_metadata;
mod producers;
mod read;
mod recover;
mod recovery_point;
mod replace;
mod restore;
mod scan;
mod segment;
mod survey;
mod sync;
mod text;
mod transactions;
mod trim;

pub use append::AppendInfo;
pub use checkpoint::{
    CLEANER_CHECKPOINT, LOG_START_CHECKPOINT, OffsetCheckpoint, RECOVERY_POINT_CHECKPOINT, REPLICATION_CHECKPOINT,
};
pub use clean::{CleanBy, Cleaned, Dirt};
pub use clean_shutdown::{CLEAN_SHUTDOWN_FILE, CleanShutdown};
pub use config::LogConfig;
pub use epochs::{EpochCache, EpochEntry};
pub use error::{LogError, Refusal};
pub use folder::{DELETED_FOLDER, STRAY_FOLDER, folder_out_of_use, parse_partition_folder, partition_folder};
pub use log::Log;
pub use lookup::TimestampOffset;
pub use loss::{Loss, Unsound};
pub use names::RECOVERY_POINT;
pub use open::{Checkpoints, RecoveryReport};
pub use partition_metadata::{PARTITION_METADATA, PartitionMetadata};
pub use producers::{
    Duplicate, ProducerEntry, Producers, SequenceError, SnapshotError, decode_snapshot, encode_snapshot,
};
pub use read::Slice;
pub use replace::Replace;
pub use restore::LogStart;
pub use survey::Survey;
pub use transactions::AbortedTransaction;
