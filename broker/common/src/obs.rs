//! The observations that brokers and clients report. They feed the invariants, the history, `sometimes` properties and
//! coverage. A world that does not judge drops them at no cost.

mod client;
mod values;

use tribunal_protocol::{Str, Uuid};

pub use self::client::{ClientKind, ClientObs, TransactionOutcome};
pub use self::values::{
    BatchMark, GroupMember, METADATA_LOG, PartitionState, QuorumRole, Reassignment, Sequence, TopicIdPartition,
    TransactionState,
};
use crate::ObsKind;

/// An observation. The world knows which node reported it, and when.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Obs {
    /// A log was opened at a start. The batches that earlier incarnations wrote below `kept` are unchanged. Batches
    /// from `kept` on were scanned, and are reported as [`Obs::Appended`].
    LogOpened {
        /// The log.
        log: TopicIdPartition,
        /// The log start offset.
        start: i64,
        /// The offset at which the scan began.
        kept: i64,
    },
    /// A batch was appended to a log. It is in the page cache, and not necessarily durable.
    Appended {
        /// The log.
        log: TopicIdPartition,
        /// The batch.
        batch: BatchMark,
        /// Its numbers. `None` if its producer is not idempotent.
        sequence: Option<Sequence>,
    },
    /// A leader was sent a batch that is already in its log, and answers with its offsets (KIP-98).
    DuplicateBatch {
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the batch's first record in the log.
        base: i64,
    },
    /// A log was truncated.
    Truncated {
        /// The log.
        log: TopicIdPartition,
        /// The log end offset after the truncation.
        end: i64,
    },
    /// A log has lost records that the broker knows of: a recovery has removed invalid batches, a power loss has
    /// removed records below the high watermark, or a truncation went below the high watermark.
    RecordsLost {
        /// The log.
        log: TopicIdPartition,
        /// The first lost offset, which is now the log end offset.
        from: i64,
        /// The number of records that are certainly lost. There may have been more.
        records: i64,
        /// The number of bytes that were removed. 0 if they were already missing.
        bytes: u64,
        /// The place of the loss, and its reason.
        why: Str,
    },
    /// A log start offset has risen: old segments or records were deleted, or a snapshot replaced the beginning of the
    /// log.
    LogStart {
        /// The log.
        log: TopicIdPartition,
        /// The log start offset.
        start: i64,
        /// Whether the log was emptied and begins anew at `start`.
        emptied: bool,
    },
    /// A folder that is no replica of this broker was found, and is kept under another name.
    FolderSetAside {
        /// The folder's name now.
        folder: Str,
        /// The log start offset of the folder's log.
        start: i64,
        /// The offset after its last batch, according to the headers of its batches.
        end: i64,
        /// The size of its segments, in bytes.
        bytes: u64,
    },
    /// A log was deleted, because its topic was deleted or the partition was reassigned.
    LogDeleted {
        /// The log.
        log: TopicIdPartition,
    },
    /// The cleaner has written a batch that stays, as it was or with fewer records. It counts once
    /// [`Obs::LogCleaned`] says so.
    BatchCleaned {
        /// Which log.
        log: TopicIdPartition,
        /// Which batch.
        batch: BatchMark,
        /// Whether it is the first one of its cleaning. What earlier cleanings have written and not put in place is void.
        first: bool,
    },
    /// The batches that the cleaner has written replace part of a log from this step on.
    LogCleaned {
        /// Which log.
        log: TopicIdPartition,
        /// The first offset of that part.
        from: i64,
        /// The offset after it.
        to: i64,
    },
    /// A log has begun a new segment.
    SegmentRolled {
        /// The log.
        log: TopicIdPartition,
    },
    /// The broker does not start, because of the contents of its disk.
    StartRefused {
        /// The file, the error in it, and a remedy.
        why: Str,
    },
    /// The broker has taken its log directory offline, because an operation failed or the contents are invalid.
    LogDirOffline {
        /// The operation, and its error.
        why: Str,
    },

    /// This broker has become leader of a partition.
    LeaderStarted {
        /// The partition.
        partition: TopicIdPartition,
        /// The leader epoch.
        epoch: i32,
        /// The log end offset at that time.
        end: i64,
    },
    /// This broker has become follower of a leader, or of none.
    FollowerStarted {
        /// The partition.
        partition: TopicIdPartition,
        /// The leader epoch.
        epoch: i32,
        /// The leader. -1 if there is none.
        leader: i32,
    },
    /// A replica's high watermark has changed.
    HighWatermark {
        /// The partition.
        partition: TopicIdPartition,
        /// The high watermark.
        value: i64,
        /// Whether this broker leads the partition.
        leader: bool,
    },
    /// A follower has truncated its log to agree with the leader's.
    FollowerTruncated {
        /// The partition.
        partition: TopicIdPartition,
        /// The log end offset after the truncation.
        end: i64,
    },
    /// A leader has asked the controller for another ISR.
    IsrProposed {
        /// The partition.
        partition: TopicIdPartition,
        /// The number of members of the proposed ISR.
        size: u32,
        /// Whether the proposal shrinks the ISR.
        shrink: bool,
    },
    /// A produce was refused, or answered with an error, because too few replicas are in sync.
    NotEnoughReplicas {
        /// The partition.
        partition: TopicIdPartition,
    },

    /// This broker has applied a committed state of a partition.
    PartitionCommitted {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The partition's state.
        state: PartitionState,
    },
    /// A reassignment has begun or ended, according to the committed metadata log.
    Reassigned {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The partition.
        partition: TopicIdPartition,
        /// The step of the reassignment.
        step: Reassignment,
    },
    /// A topic was deleted, according to the committed metadata log.
    TopicRemoved {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The topic id.
        topic: Uuid,
    },
    /// A broker was registered, according to the committed metadata log.
    BrokerRegistered {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The broker id.
        broker: i32,
        /// The broker epoch.
        epoch: i64,
    },
    /// A broker was fenced, according to the committed metadata log.
    BrokerFenced {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The broker id.
        broker: i32,
    },
    /// A broker was unfenced, according to the committed metadata log.
    BrokerUnfenced {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The broker id.
        broker: i32,
    },
    /// A broker was unregistered, according to the committed metadata log.
    BrokerUnregistered {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The broker id.
        broker: i32,
    },
    /// A broker is in controlled shutdown, according to the committed metadata log.
    ControlledShutdown {
        /// The offset of the record in the metadata log.
        offset: i64,
        /// The broker id.
        broker: i32,
    },
    /// This node's controller has become active: the node leads the quorum and has applied every committed record.
    ControllerActive {
        /// The quorum epoch.
        epoch: i32,
    },

    /// A quorum member has changed its role or epoch.
    QuorumRoleChanged {
        /// The new role.
        role: QuorumRole,
        /// The quorum epoch.
        epoch: i32,
        /// The leader of the epoch. -1 if it is unknown.
        leader: i32,
    },
    /// A quorum member has granted a vote.
    VoteGranted {
        /// The quorum epoch.
        epoch: i32,
        /// The candidate.
        candidate: i32,
        /// Whether it was a pre-vote, which is no promise.
        pre_vote: bool,
    },
    /// A quorum member's high watermark has changed.
    QuorumHighWatermark {
        /// The high watermark.
        value: i64,
    },
    /// A snapshot of the metadata log is on disk.
    SnapshotTaken {
        /// The offset after the last record that it covers.
        end: i64,
        /// The epoch of the last record that it covers.
        epoch: i32,
        /// The CRC-32C of its contents.
        crc: u32,
    },
    /// A snapshot was fetched from the leader and has replaced the log.
    SnapshotInstalled {
        /// The offset after the last record that it covers.
        end: i64,
        /// The epoch of the last record that it covers.
        epoch: i32,
        /// The CRC-32C of its contents.
        crc: u32,
    },

    /// A broker has loaded a partition of `__consumer_offsets` and coordinates its groups.
    CoordinatorLoaded {
        /// The partition of the internal topic.
        partition: TopicIdPartition,
        /// The leader epoch in which it coordinates.
        epoch: i32,
        /// The number of groups of the partition.
        groups: u32,
        /// The static members of its groups of the classic protocol, as group id and member id.
        static_members: Vec<(Str, Str)>,
    },
    /// A broker no longer coordinates the groups of a partition of `__consumer_offsets`.
    CoordinatorUnloaded {
        /// The partition of the internal topic.
        partition: TopicIdPartition,
        /// The leader epoch in which it coordinated.
        epoch: i32,
    },
    /// A generation of a group has its assignment, and its record is committed.
    GenerationStarted {
        /// The group id.
        group: Str,
        /// The generation, which grows with every rebalance.
        generation: i32,
        /// The members with the partitions that they own, by member id. Empty after the last member has left.
        members: Vec<GroupMember>,
        /// The log end offset of the coordinator's partition after the record.
        end: i64,
    },
    /// A committed offset is in its coordinator's log and below the high watermark.
    OffsetCommitted {
        /// The group id.
        group: Str,
        /// The topic's name.
        topic: Str,
        /// The partition number.
        partition: i32,
        /// The committed offset, which is the next one to read.
        offset: i64,
        /// The generation that committed it. -1 if the client is not a member.
        generation: i32,
        /// The member id. Empty if the client is not a member.
        member: Str,
        /// The log end offset of the coordinator's partition after the record.
        end: i64,
    },
    /// An offset that a group commits in a transaction is in its coordinator's log and below the high watermark. It counts
    /// once the transaction is committed.
    TransactionalOffset {
        /// The group id.
        group: Str,
        /// The topic's name.
        topic: Str,
        /// The partition number.
        partition: i32,
        /// The offset, which is the next one to read.
        offset: i64,
        /// The producer id of the transaction.
        producer_id: i64,
    },
    /// A transaction has changed its state, and the coordinator's record of that is committed. A new coordinator reports
    /// again what it finds in its log.
    TransactionMoved {
        /// The transactional id.
        id: Str,
        /// The producer id and epoch in the record. Since `transaction.version` 2 the decision to end a transaction has the
        /// epoch of its markers, which follows that of its records.
        producer: (i64, i16),
        /// The new state.
        state: TransactionState,
        /// The topic names and partition numbers of the transaction.
        partitions: Vec<(Str, i32)>,
    },
    /// A leader has appended records of a transaction.
    TransactionWritten {
        /// The partition.
        partition: TopicIdPartition,
        /// The producer id and epoch.
        producer: (i64, i16),
        /// The offsets of the first and the last record.
        offsets: (i64, i64),
        /// The leader epoch.
        leader_epoch: i32,
    },
    /// A leader has appended the marker that ends a transaction.
    TransactionMarked {
        /// The partition.
        partition: TopicIdPartition,
        /// The producer id and epoch of the marker.
        producer: (i64, i16),
        /// The leader epoch of the coordinator's partition.
        coordinator_epoch: i32,
        /// Whether the transaction is committed.
        committed: bool,
        /// The offset of the marker.
        offset: i64,
        /// The leader epoch.
        leader_epoch: i32,
    },

    /// An observation of a client.
    Client(ClientObs),
    /// A leader has deleted records on an administrator's request (KIP-107).
    RecordsDeleted {
        /// The partition.
        partition: TopicIdPartition,
        /// The first offset to be kept, according to the request.
        before: i64,
        /// The log start offset now.
        start: i64,
    },
    /// A leader acknowledges DeleteRecords: its ISR has the log start offset on disk (KIP-107).
    DeletionAcknowledged {
        /// The partition.
        partition: TopicIdPartition,
        /// The leader epoch.
        epoch: i32,
        /// The low watermark of the answer.
        start: i64,
    },
    /// A coordinator could not load a part of its internal topic, or the cleaner a part of a compacted log.
    RecordsUnread {
        /// The partition.
        log: TopicIdPartition,
        /// The offset at which the part begins.
        from: i64,
        /// What is wrong with it, and what the broker does.
        why: Str,
    },
    /// A coordinator removes committed offsets because their time is over (KIP-211). The removal is not committed yet.
    OffsetsExpired {
        /// The group id.
        group: Str,
        /// The name of the offsets' topic.
        topic: Str,
        /// The number of members that the group has.
        members: u32,
    },
    /// A coordinator removes a group that has neither members nor offsets. The removal is not committed yet.
    GroupExpired {
        /// The group id.
        group: Str,
    },
    /// The coordinator of a group of the classic protocol waits for its members to join again. With KIP-848 there is no such
    /// phase: a new generation begins at once.
    RebalanceStarted {
        /// The group id.
        group: Str,
        /// The generation that ends.
        generation: i32,
    },
    /// After an unclean shutdown, a log was read only from its recovery point on.
    RecoveredFromPoint {
        /// The log.
        log: TopicIdPartition,
        /// The recovery point.
        offset: i64,
    },
}

impl Obs {
    /// The kind of the observation.
    pub fn kind(&self) -> ObsKind {
        match self {
            Obs::LogOpened { .. } => ObsKind::LogOpened,
            Obs::Appended { .. } => ObsKind::Appended,
            Obs::Truncated { .. } => ObsKind::LogTruncated,
            Obs::LogStart { .. } => ObsKind::LogStartMoved,
            Obs::FolderSetAside { .. } => ObsKind::FolderSetAside,
            Obs::DeletionAcknowledged { .. } => ObsKind::DeletionAcknowledged,
            Obs::RecordsDeleted { .. } => ObsKind::RecordsDeleted,
            Obs::RecordsLost { .. } => ObsKind::RecordsLost,
            Obs::GroupExpired { .. } => ObsKind::GroupExpired,
            Obs::OffsetsExpired { .. } => ObsKind::OffsetsExpired,
            Obs::RebalanceStarted { .. } => ObsKind::RebalanceStarted,
            Obs::RecordsUnread { .. } => ObsKind::RecordsUnread,
            Obs::LogDeleted { .. } => ObsKind::LogDeleted,
            Obs::BatchCleaned { .. } => ObsKind::BatchCleaned,
            Obs::LogCleaned { .. } => ObsKind::LogCleaned,
            Obs::RecoveredFromPoint { .. } => ObsKind::RecoveredFromPoint,
            Obs::SegmentRolled { .. } => ObsKind::SegmentRolled,
            Obs::StartRefused { .. } => ObsKind::StartRefused,
            Obs::LogDirOffline { .. } => ObsKind::LogDirOffline,
            Obs::LeaderStarted { .. } => ObsKind::LeaderElected,
            Obs::FollowerStarted { .. } => ObsKind::FollowerStarted,
            Obs::HighWatermark { .. } => ObsKind::HighWatermarkAdvanced,
            Obs::FollowerTruncated { .. } => ObsKind::FollowerTruncated,
            Obs::IsrProposed { shrink: true, .. } => ObsKind::IsrShrunk,
            Obs::IsrProposed { shrink: false, .. } => ObsKind::IsrExpanded,
            Obs::NotEnoughReplicas { .. } => ObsKind::NotEnoughReplicas,
            Obs::DuplicateBatch { .. } => ObsKind::DuplicateBatch,
            Obs::PartitionCommitted { state, .. } if state.unclean => ObsKind::UncleanLeaderElected,
            Obs::PartitionCommitted { .. } => ObsKind::PartitionCommitted,
            Obs::Reassigned { step: Reassignment::Cancelled, .. } => ObsKind::ReassignmentCancelled,
            Obs::Reassigned { step: Reassignment::Completed, .. } => ObsKind::ReassignmentCompleted,
            Obs::Reassigned { step: Reassignment::Started, .. } => ObsKind::ReassignmentStarted,
            Obs::TopicRemoved { .. } => ObsKind::TopicRemoved,
            Obs::BrokerRegistered { .. } => ObsKind::BrokerRegistered,
            Obs::BrokerFenced { .. } => ObsKind::BrokerFenced,
            Obs::BrokerUnfenced { .. } => ObsKind::BrokerUnfenced,
            Obs::BrokerUnregistered { .. } => ObsKind::BrokerUnregistered,
            Obs::ControlledShutdown { .. } => ObsKind::ControlledShutdown,
            Obs::ControllerActive { .. } => ObsKind::ControllerActive,
            Obs::QuorumRoleChanged { role: QuorumRole::Leader, .. } => ObsKind::QuorumLeaderElected,
            Obs::QuorumRoleChanged { role: QuorumRole::Resigned, .. } => ObsKind::QuorumLeaderResigned,
            Obs::QuorumRoleChanged { .. } => ObsKind::QuorumRoleChanged,
            Obs::VoteGranted { pre_vote: true, .. } => ObsKind::PreVoteGranted,
            Obs::VoteGranted { pre_vote: false, .. } => ObsKind::VoteGranted,
            Obs::QuorumHighWatermark { .. } => ObsKind::QuorumHighWatermarkAdvanced,
            Obs::SnapshotTaken { .. } => ObsKind::SnapshotTaken,
            Obs::SnapshotInstalled { .. } => ObsKind::SnapshotInstalled,
            Obs::CoordinatorLoaded { .. } => ObsKind::CoordinatorLoaded,
            Obs::CoordinatorUnloaded { .. } => ObsKind::CoordinatorUnloaded,
            Obs::GenerationStarted { .. } => ObsKind::GenerationStarted,
            Obs::OffsetCommitted { .. } => ObsKind::OffsetCommitted,
            Obs::TransactionalOffset { .. } => ObsKind::TransactionalOffset,
            Obs::TransactionMoved { state: TransactionState::Initialized, .. } => ObsKind::ProducerInitialized,
            Obs::TransactionMoved { state: TransactionState::Open, .. } => ObsKind::TransactionOpened,
            Obs::TransactionMoved { state: TransactionState::Complete, .. } => ObsKind::TransactionCompleted,
            Obs::TransactionMoved { .. } => ObsKind::TransactionDecided,
            Obs::TransactionWritten { .. } => ObsKind::TransactionWritten,
            Obs::TransactionMarked { .. } => ObsKind::TransactionMarked,
            Obs::Client(client) => client.kind(),
        }
    }

    /// The name of its kind, which `sometimes` properties and triggers use.
    pub fn name(&self) -> &'static str {
        self.kind().name()
    }
}
