//! Record batches of format 2 (magic 2), the only format of records on the wire and on disk.
//!
//! In: the bytes of one batch or of several. Out: their headers, their records, or the reason that they are not valid.
//! For most of the broker a batch is opaque [`Bytes`](bytes::Bytes). [`BatchHeader`] reads the fields that routing
//! needs, [`assign`] stamps offsets and the leader epoch, and [`Batches`] iterates over batches. Only clients and
//! checkers read single records, with [`BatchBuilder`] and [`Records`].
//!
//! | for | open |
//! |---|---|
//! | the header of 61 bytes, and the checks of a batch | `header.rs`, `attributes.rs` |
//! | the fields that a leader writes into a batch | `assign.rs` |
//! | making a batch, reading its records | `builder.rs`, `records.rs` |
//! | a batch with fewer records, as compaction leaves it | `rewrite.rs` |
//! | compression, as a stream that is never completely in memory | `codec.rs`, `walk.rs`, `xerial.rs` |
//!
//! All decoding is bounded: hostile bytes are errors, and no count is trusted before the bytes that it requires have
//! been seen. This crate knows no files and no connections.

mod assign;
mod attributes;
mod batches;
mod builder;
mod codec;
mod control;
mod header;
mod murmur2;
mod records;
mod rewrite;
pub mod varint;
mod walk;
mod xerial;

pub use assign::{Append, assign, create_time, sent_by};
pub use attributes::{Attributes, Compression, TimestampType};
pub use batches::{Batch, BatchHeaders, Batches};
pub use builder::{BatchBuilder, BatchOptions, size_of_record};
pub use control::{ControlType, control_key};
pub use header::{
    BatchError, BatchHeader, HEADER_LEN, MAGIC, ProduceError, framed, is_intact, is_transactional, validate,
};
pub use murmur2::{murmur2, to_positive};
pub use records::{Header, Record, RecordView, Records, RecordsError};
pub use walk::{Decompression, MAX_DECOMPRESSED, RecordMark, walk};

/// The producer id of a batch that is not idempotent.
pub(crate) const NO_PRODUCER_ID: i64 = -1;
/// The producer epoch that stands for none.
pub const NO_PRODUCER_EPOCH: i16 = -1;
/// The sequence number that stands for none.
pub const NO_SEQUENCE: i32 = -1;
/// The leader epoch of a batch that no leader has appended yet.
pub(crate) const NO_LEADER_EPOCH: i32 = -1;
/// The timestamp that stands for none.
pub const NO_TIMESTAMP: i64 = -1;
