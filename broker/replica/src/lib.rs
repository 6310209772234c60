//! Partition replicas: leader, follower, ISR, high watermark, truncation.
//!
//! In: the committed metadata ([`Replicas::apply`]), Produce, Fetch, ListOffsets and OffsetForLeaderEpoch, answers of
//! leaders, completed syncs. Out: answers, fetches from the leaders of the partitions that this broker follows, and
//! proposals of ISR changes to the controller (KIP-497).
//!
//! | for | open |
//! |---|---|
//! | the function that serves a request or an answer | `events.rs` |
//! | Produce, and the condition for its answer | `produce.rs`, `waiting.rs` |
//! | the rules for a producer's records | `validate.rs` |
//! | transactions that must be confirmed first | `guard.rs` |
//! | Fetch, fetch sessions | `fetch.rs`, `parked_fetch.rs`, `sessions.rs` |
//! | the high watermark, and the replicas in sync | `leader.rs`, `isr.rs` |
//! | a follower's fetches and truncations | `fetcher.rs`, `follower.rs`, `lookup.rs` |
//! | creating, leading, following and deleting partitions | `metadata.rs` |
//! | a coordinator's access to its partition | `coordinator_log.rs` |
//! | DeleteRecords, and the condition for its answer | `deletion.rs` |
//! | parked requests, as checks see them | `parked_view.rs` |
//! | DescribeProducers | `producers.rs` |
//! | `flush.messages` and `flush.ms`; appends that wait for a stalled or slow disk | `flush.rs` |
//! | compaction | `cleaning.rs` |
//! | hints that a replica's memory is needed soon | `prefetch.rs` |
//! | folders, checkpoints, clean shutdown | `folders.rs`, `checkpoints.rs`, `log_starts.rs` |
//!
//! It does not know how metadata is replicated, and knows of other brokers only what the metadata says.

mod admin;
mod by_conn;
mod checkpoints;
mod cleaning;
mod coordinator_log;
mod deletion;
mod events;
mod expiry;
mod fetch;
mod fetcher;
mod fetcher_session;
mod flush;
mod folders;
mod follower;
mod follower_sessions;
mod guard;
mod isr;
mod leader;
mod log_starts;
mod lookup;
mod markers;
mod merge;
mod metadata;
mod offsets;
mod parked_fetch;
mod parked_view;
mod partition;
mod prefetch;
mod produce;
mod producers;
mod replicas;
mod safer;
mod sessions;
mod validate;
mod waiting;

pub use coordinator_log::{Notices, OFFSETS_TOPIC, TRANSACTIONS_TOPIC, is_internal};
pub use guard::{Beginner, Guard, Guarded};
pub use markers::WrittenMarker;
pub use parked_view::{Awaited, ParkedPart};
pub use partition::{Partition, Role, TopicSettings};
pub use replicas::{BrokerLiveness, Replicas};

/// The observation that a batch is in a log.
pub(crate) fn appended(
    log: tribunal_common::TopicIdPartition,
    header: &tribunal_records::BatchHeader,
) -> tribunal_common::Obs {
    tribunal_common::Obs::Appended { log, batch: mark(header), sequence: sequence(header) }
}

/// The numbers of a batch. `None` if its producer is not idempotent.
pub(crate) fn sequence(header: &tribunal_records::BatchHeader) -> Option<tribunal_common::Sequence> {
    (header.base_sequence >= 0).then(|| tribunal_common::Sequence {
        producer: header.producer_id,
        epoch: header.producer_epoch,
        first: header.base_sequence,
        last: ((i64::from(header.base_sequence) + i64::from(header.last_offset_delta)) % (1 << 31)) as i32,
    })
}

/// The identity of a batch, for observers that compare logs.
pub(crate) fn mark(header: &tribunal_records::BatchHeader) -> tribunal_common::BatchMark {
    tribunal_common::BatchMark {
        base: header.base_offset,
        last: header.last_offset(),
        epoch: header.partition_leader_epoch,
        crc: header.crc,
    }
}
