//! The timer classes of brokers and clients. Each says what its firing means, and what its index is.

/// Quorum: an election in progress (candidate, prospective) or expected (unattached, voted) has taken too long.
pub const QUORUM_ELECTION: u8 = 0;
/// Quorum follower: nothing was heard from the leader for `quorum.fetch.timeout`. Start a pre-vote.
pub const QUORUM_FETCH: u8 = 1;
/// Quorum leader: a majority has not fetched for 1.5 times the fetch timeout. Resign (KIP-996 check-quorum).
pub const QUORUM_CHECK: u8 = 2;
/// Quorum: the backoff after a failed call to a peer is over. Index: [`crate::lanes::index`].
pub const QUORUM_BACKOFF: u8 = 3;
/// Quorum leader: the wait of a parked fetch of the metadata log is over. Index: [`crate::lanes::index`].
pub const QUORUM_PARKED: u8 = 4;
/// Quorum: a call was not answered in time. Index: [`crate::lanes::index`].
pub const QUORUM_CALL: u8 = 5;
/// Broker: the next heartbeat, or the next attempt to register, is due.
pub const HEARTBEAT: u8 = 8;
/// Broker: a heartbeat or registration was not answered in time.
pub const LIFECYCLE_CALL: u8 = 9;
/// Controller: a broker sent no heartbeat for the session timeout. Fence it. Index: broker id.
pub const SESSION: u8 = 10;
/// Controller: the search for partitions whose preferred leader does not lead is due.
pub const REBALANCE: u8 = 11;
/// Broker: the log-start checkpoint is due. Set when retention has moved a log start offset, unless it is set already.
pub const LOG_STARTS: u8 = 12;
/// Leader: the timeout of a parked DeleteRecords is over. Index: [`crate::lanes::index`].
pub const DELETION_PARKED: u8 = 14;
/// Leaders of partitions: the search for followers that have not caught up for `replica.lag.time.max` is due.
pub const REPLICA_LAG: u8 = 16;
/// Leader: the wait of a parked fetch of a consumer or follower is over. Index: [`crate::lanes::index`].
pub const FETCH_PARKED: u8 = 17;
/// Leader: the timeout of a parked produce is over. Index: [`crate::lanes::index`].
pub const PRODUCE_PARKED: u8 = 18;
/// Follower: the backoff before the next fetch from a leader is over. Index: broker id.
pub const FETCHER_BACKOFF: u8 = 19;
/// Follower: the leader has not answered a fetch or lookup in time. Index: twice the broker id, plus 1 for a lookup.
pub const FETCHER_CALL: u8 = 20;
/// Leader: AlterPartition has failed or was not answered. Try again.
pub const ALTER_PARTITION: u8 = 21;
/// Broker: the high-watermark checkpoint is due.
pub const CHECKPOINT: u8 = 22;
/// Broker: the next step of the cleaner is due.
pub const CLEANER: u8 = 13;
/// Broker: the search for old segments (index 0), silent producers (1) or logs to flush (2) is due.
pub const RETENTION: u8 = 23;
/// Broker: a forwarded request was not answered in time.
pub const FORWARD_CALL: u8 = 24;
/// Broker: the delay until the removal of a deleted partition's folder is over. Index: a number of this incarnation.
pub const FOLDER_DELETE: u8 = 25;
/// Group coordinator: a member's session has expired. Index: an alarm of this incarnation.
pub const GROUP_SESSION: u8 = 26;
/// Group coordinator: the time of a phase of a rebalance is over. Index: an alarm of this incarnation.
pub const GROUP_REBALANCE: u8 = 27;
/// Coordinator: the next part of a partition's log is due. Index: the partition of the internal topic.
pub const COORDINATOR_LOAD: u8 = 28;
/// Coordinator: uncommitted writes have waited for `offsets.commit.timeout`. Index: partition.
pub const COORDINATOR_WRITE: u8 = 29;
/// Group coordinator: the search for expired offsets is due.
pub const OFFSET_EXPIRY: u8 = 30;
/// Client: the metadata is old, or the backoff after a failed request for it is over. Index: lane.
pub const CLIENT_METADATA: u8 = 32;
/// Client: the backoff after a failed connection is over. Index: broker id.
pub const CLIENT_BACKOFF: u8 = 33;
/// Client: a request was not answered in time. Index: [`crate::lanes::index`].
pub const CLIENT_REQUEST: u8 = 34;
/// Producer: a batch has lingered, or its retry backoff is over. Index: dense partition index of the client.
pub const PRODUCER_BATCH: u8 = 35;
/// Producer: a quarter of the delivery timeout of a partition's batches, or of `max.block.ms`, has passed. Index: dense
/// partition index.
pub const PRODUCER_DELIVERY: u8 = 36;
/// Consumer: the backoff after an error or an empty answer is over. Index: broker id.
pub const CONSUMER_FETCH: u8 = 37;
/// Group member: a heartbeat (index 0), the retry of a request (1) or an auto commit (2) is due, or the application has
/// not polled for `max.poll.interval.ms` (3).
pub const GROUP_MEMBER: u8 = 38;
/// Producer: the backoff before the next request for a producer id is over. Index: lane.
pub const PRODUCER_ID: u8 = 46;
/// Producer: `max.block.ms` has passed for the first record that waits in a send. Index: lane.
pub const PRODUCER_BLOCK: u8 = 45;
/// Producer: a batch reaches its delivery timeout between two [`PRODUCER_DELIVERY`] timers. Index: dense partition index.
pub const PRODUCER_EXPIRY: u8 = 47;
/// Workload: the next record of an open-loop workload is due.
pub const WORKLOAD: u8 = 48;
/// Transaction coordinator: a transaction has been open for its timeout. Index: number of the alarm in this
/// incarnation.
pub const TRANSACTION_TIMEOUT: u8 = 50;
/// Transaction coordinator: continue to read a partition's log. Index: partition of `__transaction_state`.
pub const TRANSACTION_LOAD: u8 = 51;
/// Transaction coordinator: uncommitted writes have waited too long. Index: partition of `__transaction_state`.
pub const TRANSACTION_WRITE: u8 = 52;
/// Transaction coordinator: look for expired transactional ids.
pub const TRANSACTION_EXPIRY: u8 = 53;
/// Leader: a transaction coordinator has not answered the question about producers' transactions. Index: broker id.
pub const TRANSACTION_CHECK: u8 = 55;
/// Leader: coordinators that were changing transactions may be asked about them again. Index: number of tries.
pub const TRANSACTION_EARLY: u8 = 57;
/// Transaction coordinator: a leader has not answered WriteTxnMarkers, or may be called again. Index: broker id + 1; or 0
/// for partitions without a leader.
pub const TRANSACTION_MARKERS: u8 = 54;
/// Schema registry: write the marker of the log end again, after the last attempt failed (index 0), or repair what another
/// registry has written at the same time (1).
pub const REGISTRY_MARKER: u8 = 56;
/// Application: a sleep is over. Index: the number of the sleep among those under way.
pub const APPLICATION: u8 = 57;
