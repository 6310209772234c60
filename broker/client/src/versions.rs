//! The versions that a client uses: the newest of Kafka 4.1.
//!
//! On real sockets, `tribunal-host` lowers each to what the broker has.

/// The Metadata version with topic ids and an error for the whole response (KIP-1102).
pub const METADATA: i16 = 13;
/// The Produce version with topic ids (KIP-516).
pub const PRODUCE: i16 = 13;
/// The newest Produce version that does not add partitions to a transaction (KIP-890).
pub const PRODUCE_IN_ANNOUNCED: i16 = 11;
/// The ApiVersions version whose answer has features at level 0 (KAFKA-17011).
pub const API_VERSIONS: i16 = 4;
/// The AddPartitionsToTxn version of clients.
pub const ADD_PARTITIONS_TO_TXN: i16 = 3;
/// The newest AddOffsetsToTxn version.
pub const ADD_OFFSETS_TO_TXN: i16 = 4;
/// The newest TxnOffsetCommit version that does not add the group's partition to the transaction.
pub const TXN_OFFSET_COMMIT: i16 = 4;
/// The TxnOffsetCommit version that does.
pub const TXN_OFFSET_COMMIT_ADDS: i16 = 5;
/// The newest EndTxn version that keeps the producer epoch.
pub const END_TXN: i16 = 4;
/// The EndTxn version that gives the producer its next epoch.
pub const END_TXN_BUMPS: i16 = 5;
/// The InitProducerId version with the error codes of KIP-890.
pub const INIT_PRODUCER_ID: i16 = 5;
/// The Fetch version with topic ids, and with the leader's endpoint in errors (KIP-951).
pub const FETCH: i16 = 18;
/// The ListOffsets version with leader epochs and a timeout.
pub const LIST_OFFSETS: i16 = 10;
/// The OffsetForLeaderEpoch version with the current leader epoch (KIP-320).
pub const OFFSET_FOR_LEADER_EPOCH: i16 = 4;
/// The FindCoordinator version for several groups at once (KIP-699).
pub const FIND_COORDINATOR: i16 = 6;
/// The JoinGroup version whose clients can be told to keep the assignment (KIP-814).
pub const JOIN_GROUP: i16 = 9;
/// The SyncGroup version with the protocol (KIP-559).
pub const SYNC_GROUP: i16 = 5;
/// The Heartbeat version of members that may be static (KIP-345).
pub const HEARTBEAT: i16 = 4;
/// The LeaveGroup version with a reason (KIP-800).
pub const LEAVE_GROUP: i16 = 5;
/// The ConsumerGroupHeartbeat version whose clients choose their member ids (KIP-1082).
pub const CONSUMER_GROUP_HEARTBEAT: i16 = 1;
/// The newest stable OffsetCommit version, with topic names.
pub const OFFSET_COMMIT: i16 = 9;
/// The newest stable OffsetFetch version, with topic names.
pub const OFFSET_FETCH: i16 = 9;
