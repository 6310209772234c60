//! The observations of clients. The history consists of them.

use bytes::Bytes;
use tribunal_contract::Span;
use tribunal_protocol::Str;

use super::TopicIdPartition;
use crate::{ObsKind, OutboxObs, SchemaObs};

/// What a client of an application promises, by its settings.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClientKind {
    /// An administrator.
    Admin,
    /// A connection that carries bytes.
    Connection,
    /// A member of a group.
    Member {
        /// The group id.
        group: Str,
        /// Whether it reads committed records only.
        committed: bool,
        /// Whether it goes to the earliest offset when it has none, or its own is out of range.
        earliest: bool,
    },
    /// A producer.
    Producer {
        /// Whether leaders recognize batches that it sends again.
        idempotent: bool,
        /// Whether the records of a partition are in the order in which it sent them.
        ordered: bool,
        /// The longest time until it sends a record again that was lost: `request.timeout.ms`, `retry.backoff.ms` and
        /// `linger.ms` together.
        resends_after: Span,
    },
    /// A consumer without a group.
    Reader {
        /// Whether it reads committed records only.
        committed: bool,
        /// Whether it goes to the earliest offset when it has none, or its own is out of range.
        earliest: bool,
    },
}

/// An observation of a client, for the history.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClientObs {
    /// The application has passed a record to the producer.
    Send {
        /// The number of the record within this client, from 0.
        id: u64,
        /// The chosen partition, with the topic id that it was chosen from. The partition is -1 if none was chosen.
        partition: TopicIdPartition,
        /// The key.
        key: Option<Bytes>,
        /// The value, which workloads make unique within the run.
        value: Option<Bytes>,
    },
    /// The delivery callback reported success.
    Acknowledged {
        /// The record.
        id: u64,
        /// The partition of the record.
        partition: TopicIdPartition,
        /// The offset of the record. -1 with `acks=0`, for which it is unknown.
        offset: i64,
    },
    /// The delivery callback reported failure.
    Failed {
        /// The record.
        id: u64,
        /// Kafka's error code.
        error: i16,
        /// Whether the record is certainly in no log and never will be. False if that is unknown.
        definite: bool,
    },
    /// A request has failed, and its batch will be sent again.
    Retried {
        /// The partition of the batch.
        partition: TopicIdPartition,
        /// Kafka's error code. 0 if the connection was lost.
        error: i16,
    },
    /// A consumer begins to read a partition.
    Assigned {
        /// The partition.
        partition: TopicIdPartition,
        /// The next offset to read.
        offset: i64,
    },
    /// A consumer's position was reset, because it was out of range or the consumer's log diverged from the leader's.
    Reset {
        /// The partition.
        partition: TopicIdPartition,
        /// The next offset to read.
        offset: i64,
        /// Whether records that it had read were truncated (KIP-320).
        truncated: bool,
    },
    /// A poll has returned a record. The records of one poll are reported one after the other.
    Polled {
        /// The partition.
        partition: TopicIdPartition,
        /// The offset.
        offset: i64,
        /// The timestamp, in milliseconds since the epoch.
        timestamp: i64,
        /// The key.
        key: Option<Bytes>,
        /// The value.
        value: Option<Bytes>,
    },
    /// A member of a group was assigned partitions, which begin at their committed offsets. The list may be empty.
    PartitionsAssigned {
        /// The group id.
        group: Str,
        /// The member id.
        member: Str,
        /// The generation.
        generation: i32,
        /// The topic names and partition numbers.
        partitions: Vec<(Str, i32)>,
    },
    /// A member has revoked partitions, because the group rebalances or the member leaves.
    PartitionsRevoked {
        /// The group id.
        group: Str,
        /// The member id.
        member: Str,
        /// The generation in which it owned them.
        generation: i32,
        /// The topic names and partition numbers.
        partitions: Vec<(Str, i32)>,
    },
    /// A member has learned that it is no longer in its generation. Its partitions may have other owners.
    PartitionsLost {
        /// The group id.
        group: Str,
        /// The member id.
        member: Str,
        /// The generation in which it owned them.
        generation: i32,
        /// The topic names and partition numbers.
        partitions: Vec<(Str, i32)>,
    },
    /// A member got the answer that its commit is written.
    OffsetCommitted {
        /// The group id.
        group: Str,
        /// The generation of the member.
        generation: i32,
        /// The topic's name.
        topic: Str,
        /// The partition number.
        partition: i32,
        /// The committed offset, which is the next one to read.
        offset: i64,
    },
    /// A member got the committed offset of a partition that it now owns.
    OffsetFetched {
        /// The group id.
        group: Str,
        /// The generation of the member.
        generation: i32,
        /// The topic's name.
        topic: Str,
        /// The partition number.
        partition: i32,
        /// The next offset to read. -1 if none is committed.
        offset: i64,
    },
    /// A producer has begun a transaction. The records that it sends until the end belong to it.
    TransactionBegun {
        /// The number of the transaction within this producer, from 0.
        number: u64,
    },
    /// A producer knows the outcome of its transaction. Without this report, the outcome is unknown.
    TransactionEnded {
        /// The number of the transaction within this producer.
        number: u64,
        /// The outcome.
        outcome: TransactionOutcome,
    },
    /// A listener of a group could not process a record, and another topic has acknowledged it: a retry topic, or that of
    /// dead letters.
    GivenUp {
        /// The group id.
        group: Str,
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the record.
        offset: i64,
        /// The leader epoch of the record's batch.
        leader_epoch: i32,
        /// The partition that has it now.
        to: TopicIdPartition,
        /// The offset there. -1 if it is not known.
        to_offset: i64,
    },
    /// An application written as an async function has opened a client, which is judged like a process of its own.
    Opened(ClientKind),
    /// An application of a group has processed a record.
    Processed {
        /// The group id.
        group: Str,
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the record.
        offset: i64,
        /// The leader epoch of the record's batch.
        leader_epoch: i32,
    },
    /// A schema registry has answered.
    Schema(SchemaObs),
    /// The handler of a listener has failed at a record.
    AttemptFailed {
        /// The group id.
        group: Str,
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the record.
        offset: i64,
    },
    /// The record that was polled last has headers. Only the client that reads everything at the end of a run tells them.
    Headers {
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the record.
        offset: i64,
        /// The keys and values, in order.
        headers: Vec<(Bytes, Option<Bytes>)>,
    },
    /// An application has done something with its outbox.
    Outbox(OutboxObs),
    /// A member has lost or closed the connection of a commit that has no answer. The coordinator may still write it.
    CommitAbandoned {
        /// The group's id.
        group: Str,
        /// The topic's name.
        topic: Str,
        /// The partition's number.
        partition: i32,
        /// The next offset to be processed.
        offset: i64,
    },
}

/// The outcome of a transaction, as its producer knows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TransactionOutcome {
    /// The coordinator has answered that it is committed.
    Committed,
    /// The coordinator has answered that it is aborted, or the producer has written nothing.
    Aborted,
}

impl ClientObs {
    pub(super) fn kind(&self) -> ObsKind {
        match self {
            ClientObs::Send { .. } => ObsKind::RecordSent,
            ClientObs::Acknowledged { .. } => ObsKind::RecordAcknowledged,
            ClientObs::Failed { .. } => ObsKind::RecordFailed,
            ClientObs::Retried { .. } => ObsKind::ProduceRetried,
            ClientObs::Assigned { .. } => ObsKind::ConsumerAssigned,
            ClientObs::Reset { .. } => ObsKind::OffsetReset,
            ClientObs::Polled { .. } => ObsKind::RecordPolled,
            ClientObs::PartitionsAssigned { .. } => ObsKind::PartitionsAssigned,
            ClientObs::PartitionsRevoked { .. } => ObsKind::PartitionsRevoked,
            ClientObs::PartitionsLost { .. } => ObsKind::PartitionsLost,
            ClientObs::OffsetCommitted { .. } => ObsKind::CommitAnswered,
            ClientObs::OffsetFetched { .. } => ObsKind::CommitFetched,
            ClientObs::AttemptFailed { .. } => ObsKind::AttemptFailed,
            ClientObs::CommitAbandoned { .. } => ObsKind::CommitAbandoned,
            ClientObs::GivenUp { .. } => ObsKind::RecordGivenUp,
            ClientObs::Headers { .. } => ObsKind::HeadersRead,
            ClientObs::Outbox(OutboxObs::Opened) => ObsKind::OutboxOpened,
            ClientObs::Outbox(OutboxObs::Accepted { .. }) => ObsKind::MessageAccepted,
            ClientObs::Outbox(OutboxObs::Reported(_)) => ObsKind::MessageReported,
            ClientObs::Outbox(OutboxObs::Booked(_) | OutboxObs::Left { .. }) => ObsKind::MessageFound,
            ClientObs::Outbox(OutboxObs::Drained) => ObsKind::OutboxDrained,
            ClientObs::Opened(_) => ObsKind::ClientOpened,
            ClientObs::Processed { .. } => ObsKind::RecordProcessed,
            ClientObs::Schema(SchemaObs::Registered { .. }) => ObsKind::SchemaRegistered,
            ClientObs::Schema(SchemaObs::PassedOn) => ObsKind::SchemaChangePassedOn,
            ClientObs::Schema(SchemaObs::Deleted { .. }) => ObsKind::SchemaDeleted,
            ClientObs::Schema(_) => ObsKind::SchemaRead,
            ClientObs::TransactionBegun { .. } => ObsKind::TransactionBegun,
            ClientObs::TransactionEnded { outcome: TransactionOutcome::Committed, .. } => ObsKind::TransactionCommitted,
            ClientObs::TransactionEnded { outcome: TransactionOutcome::Aborted, .. } => ObsKind::TransactionAborted,
        }
    }
}
