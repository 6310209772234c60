//! The kinds of observations by name, from which scenarios, hunts and the checker choose.

crate::named! {
    /// A kind of observation.
    pub enum ObsKind
    /// The name in scenarios, in lower case with dashes.
    by name {
        Appended = "appended", "a replica has appended a batch to its log";
        AttemptFailed = "attempt-failed", "the handler of a listener has failed at a record";
        BatchCleaned = "batch-cleaned", "the cleaner has written a batch that stays";
        BrokerFenced = "broker-fenced", "the controller has fenced a broker";
        BrokerRegistered = "broker-registered", "a broker has registered with the controller";
        BrokerUnfenced = "broker-unfenced", "the controller has unfenced a broker";
        BrokerUnregistered = "broker-unregistered", "the controller has unregistered a broker";
        ClientOpened = "client-opened", "an application has opened a client";
        CommitAbandoned = "commit-abandoned", "a group's member has lost the connection of a commit, which may still be written";
        CommitAnswered = "commit-answered", "a group's member was told that its commit is written";
        CommitFetched = "commit-fetched", "a group's member was told the committed offset of a partition that it now owns";
        ConsumerAssigned = "consumer-assigned", "a consumer was assigned its partitions";
        ControlledShutdown = "controlled-shutdown", "the controller has allowed a broker to shut down";
        ControllerActive = "controller-active", "a quorum leader has loaded the metadata and is the active controller";
        CoordinatorLoaded = "coordinator-loaded", "a broker has read the state of a partition's groups and coordinates them";
        CoordinatorUnloaded = "coordinator-unloaded", "a broker has stopped coordinating the groups of a partition";
        DeletionAcknowledged = "deletion-acknowledged", "a leader has acknowledged DeleteRecords, because its ISR has the new log start on disk";
        DuplicateBatch = "duplicate-batch", "a leader was sent a batch that is in its log already";
        FolderSetAside = "folder-set-aside", "a folder of a log directory belongs to no replica of the broker and was renamed";
        FollowerStarted = "follower-started", "a broker follows the leader of a partition, or none";
        FollowerTruncated = "follower-truncated", "a follower has truncated its log to agree with the leader's";
        GenerationStarted = "generation-started", "a group has a new generation with its assignment";
        GroupExpired = "group-expired", "a coordinator removes a group that has neither members nor offsets";
        HeadersRead = "headers-read", "the final reads have met a record with headers";
        HighWatermarkAdvanced = "high-watermark-advanced", "a replica's high watermark has advanced";
        IsrExpanded = "isr-expanded", "a leader asks for a replica to join the in-sync replicas";
        IsrShrunk = "isr-shrunk", "a replica leaves the in-sync replicas: a leader asks for it, or the controller decides it";
        LeaderElected = "leader-elected", "a broker has become the leader of a partition";
        LogCleaned = "log-cleaned", "part of a log was compacted";
        LogDeleted = "log-deleted", "a replica's log was deleted";
        LogDirOffline = "log-dir-offline", "a log directory has failed and is offline";
        LogOpened = "log-opened", "a log was opened at a start";
        LogStartMoved = "log-start-moved", "a log start offset has moved up: old records were deleted, or a snapshot replaced them";
        LogTruncated = "log-truncated", "a log was truncated";
        MessageAccepted = "message-accepted", "an application with an outbox has told its caller that a message will be sent";
        MessageFound = "message-found", "at the end, an application with an outbox finds a message or its business row in its database";
        MessageReported = "message-reported", "an application with an outbox has notified of a message whose last attempt has failed";
        NotEnoughReplicas = "not-enough-replicas", "a write was refused for lack of in-sync replicas";
        OffsetCommitted = "offset-committed", "a group has committed an offset";
        OffsetReset = "offset-reset", "a consumer has lost its position and starts over";
        OffsetsExpired = "offsets-expired", "a coordinator removes committed offsets of a group because their time is over";
        OutboxDrained = "outbox-drained", "after the faults, an application with an outbox has nothing more to send or report";
        OutboxOpened = "outbox-opened", "an application with an outbox has opened its database";
        PartitionCommitted = "partition-committed", "the controller has changed the state of a partition";
        PartitionsAssigned = "partitions-assigned", "a group's member has an assignment";
        PartitionsLost = "partitions-lost", "a group's member has learned that its partitions may have other owners";
        PartitionsRevoked = "partitions-revoked", "a group's member has given up partitions in a rebalance";
        PreVoteGranted = "pre-vote-granted", "a quorum member would vote for a prospective candidate";
        ProduceRetried = "produce-retried", "a producer sends a batch again";
        ProducerInitialized = "producer-initialized", "a transaction coordinator has given a producer its epoch, and fenced earlier ones";
        QuorumHighWatermarkAdvanced = "quorum-high-watermark-advanced", "the metadata log's high watermark has advanced";
        QuorumLeaderElected = "quorum-leader-elected", "the quorum has a new leader";
        QuorumLeaderResigned = "quorum-leader-resigned", "a quorum leader has stepped down";
        QuorumRoleChanged = "quorum-role-changed", "a quorum member has changed its role";
        ReassignmentCancelled = "reassignment-cancelled", "a reassignment was cancelled, and the partition keeps its replicas";
        ReassignmentCompleted = "reassignment-completed", "a reassignment is complete, and the other replicas are removed";
        ReassignmentStarted = "reassignment-started", "a reassignment of a partition has begun";
        RebalanceStarted = "rebalance-started", "a coordinator waits for the members of a classic group to join again";
        RecordAcknowledged = "record-acknowledged", "a record was acknowledged to its producer";
        RecordFailed = "record-failed", "a producer has given up on a record";
        RecordGivenUp = "record-given-up", "a listener has failed at a record, and a retry topic or that of dead letters has it";
        RecordPolled = "record-polled", "a consumer was given records";
        RecordProcessed = "record-processed", "an application of a group has processed a record";
        RecordSent = "record-sent", "an application gave a record to its producer";
        RecordsDeleted = "records-deleted", "a leader has deleted records because an administrator asked for it";
        RecordsLost = "records-lost", "a log has lost records: a recovery has cut them off, or a truncation went below the high watermark";
        RecordsUnread = "records-unread", "a coordinator could not load records of its internal topic, or the cleaner those of a compacted log";
        RecoveredFromPoint = "recovered-from-point", "after an unclean shutdown, a log was read only from its recovery point on";
        SchemaChangePassedOn = "schema-change-passed-on", "a schema registry has passed a change on to its leader, and has the response";
        SchemaDeleted = "schema-deleted", "a schema registry has responded that versions of a subject are deleted";
        SchemaRead = "schema-read", "a schema registry has responded to a request for a schema";
        SchemaRegistered = "schema-registered", "a schema registry has responded that a schema is registered";
        SegmentRolled = "segment-rolled", "a log has begun a new segment";
        SnapshotInstalled = "snapshot-installed", "a node has loaded a metadata snapshot from another";
        SnapshotTaken = "snapshot-taken", "a node has written a metadata snapshot";
        StartRefused = "start-refused", "a broker does not start because of the contents of its disk";
        TopicRemoved = "topic-removed", "a topic was deleted";
        TransactionAborted = "transaction-aborted", "a producer knows that its transaction is aborted";
        TransactionBegun = "transaction-begun", "a producer has begun a transaction";
        TransactionCommitted = "transaction-committed", "a producer was told that its transaction is committed";
        TransactionCompleted = "transaction-completed", "every partition of a transaction has its marker, and the coordinator has written that";
        TransactionDecided = "transaction-decided", "a coordinator has written that a transaction commits or aborts";
        TransactionMarked = "transaction-marked", "a leader has written the marker that ends a transaction";
        TransactionOpened = "transaction-opened", "a coordinator has written that a transaction is open, or has another partition";
        TransactionWritten = "transaction-written", "a leader has written records of a transaction";
        TransactionalOffset = "transactional-offset", "a group has committed an offset in a transaction, which decides whether it counts";
        UncleanLeaderElected = "unclean-leader-elected", "a replica that may lack records was elected";
        VoteGranted = "vote-granted", "a quorum member has voted for a candidate";
    }
}

impl ObsKind {
    /// The kind of an observation.
    pub fn of(obs: &crate::Obs) -> ObsKind {
        obs.kind()
    }

    /// The kind with this name.
    pub fn from_name(name: &str) -> Option<ObsKind> {
        ObsKind::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// The index in [`ObsKind::ALL`].
    pub fn index(self) -> usize {
        self as usize
    }
}

impl crate::Obs {
    /// The name of every kind of observation.
    pub const NAMES: &'static [&'static str] = &{
        let (mut names, mut index) = ([""; ObsKind::ALL.len()], 0);
        while index < names.len() {
            names[index] = ObsKind::ALL[index].name();
            index += 1;
        }
        names
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_found_and_unknown_ones_are_not() {
        for (index, kind) in ObsKind::ALL.iter().enumerate() {
            assert_eq!((ObsKind::from_name(kind.name()), kind.index()), (Some(*kind), index));
        }
        assert_eq!(ObsKind::from_name("leader-elected-twice"), None);
    }

    #[test]
    fn kinds_are_in_the_order_of_their_names() {
        assert!(ObsKind::ALL.is_sorted_by_key(|kind| kind.name()));
    }
}
