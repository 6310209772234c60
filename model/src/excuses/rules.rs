//! Every exemption from a property. `model/tests/properties/excuse_rows.rs` requires two tests of each row.

use crate::Property::{self, *};

/// Why an excuse exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Basis {
    /// Kafka shows the anomaly too.
    Kafka,
    /// Our broker or client differs from Kafka, as the manual says.
    Difference,
    /// The check cannot tell right from wrong after the event.
    Limit,
}

impl Basis {
    /// Its name in the manual.
    pub fn text(self) -> &'static str {
        match self {
            Basis::Kafka => "Kafka's behaviour",
            Basis::Difference => "a difference from Kafka",
            Basis::Limit => "a limit of the check",
        }
    }
}

macro_rules! excuses {
    ($($variant:ident = $name:literal, $standing:literal, $basis:ident, $event:literal, $covers:literal, $source:literal, [$($property:ident),*];)*) => {
        /// A named rule from an observed event to the anomalies that it explains.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Excuse { $(#[doc = $event] $variant),* }

        impl Excuse {
            /// All of them.
            pub const ALL: &[Excuse] = &[$(Excuse::$variant),*];

            /// Its name in scenarios and verdicts.
            pub fn name(self) -> &'static str { match self { $(Excuse::$variant => $name),* } }

            /// Whether it applies to every run. The others need `excuse` in `[expect]`.
            pub fn is_standing(self) -> bool { match self { $(Excuse::$variant => $standing),* } }

            /// The kind of its source.
            pub fn basis(self) -> Basis { match self { $(Excuse::$variant => Basis::$basis),* } }

            /// The event that it needs, what it covers, and its source.
            pub fn texts(self) -> [&'static str; 3] { match self { $(Excuse::$variant => [$event, $covers, $source]),* } }

            /// The properties that it can excuse.
            pub fn properties(self) -> &'static [Property] { match self { $(Excuse::$variant => &[$($property),*]),* } }
        }
    };
}

excuses! {
    UnreplicatedWrite = "unreplicated-write", false, Kafka,
        "A new leader lacks a record that was acknowledged with acks=1, or a log lacks one that was sent with acks=0.",
        "That record.", "the producer setting acks",
        [InconsistentOffsets, LostWrite, Unseen];
    UncleanElection = "unclean-election", false, Kafka,
        "A replica outside the ISR is elected, while its topic allows unclean elections or at an operator's request.",
        "The records of earlier leaders that it is the first to lack, and the order and copies of those that were on their way. No later record at their offsets. If it lacks any, the state of its partition's replicas until all are in sync again.",
        "unclean.leader.election.enable",
        [ConsistentRead, Duplicate, ElrHoldsHighWatermark, GroupRepeated, InconsistentOffsets, LeaderCompleteness, LogMatching,
            LostWrite, NoCommittedRecordLost, NonmonotonicPoll, PollSkip, SendOrder, StrongIsr, Unseen];
    RaisedMinInsync = "raised-min-insync", false, Kafka,
        "A leader whose metadata lacks a raised min.insync.replicas shrinks its ISR below it, so the removed replicas stay eligible.",
        "The records that those replicas lack. If one of them is elected, the same as after an unclean election.",
        "KIP-966; scenarios/kafka-bugs/raised-min-insync.toml",
        [ConsistentRead, Duplicate, ElrHoldsHighWatermark, GroupRepeated, InconsistentOffsets, LeaderCompleteness, LogMatching,
            LostWrite, NoCommittedRecordLost, NonmonotonicPoll, PollSkip, SendOrder, StrongIsr, Unseen];
    LateRequest = "late-request", false, Kafka,
        "A request or marker of the old transaction protocol arrives after its producer has opened another transaction.",
        "That producer's records and offsets, from the request's own transaction to the one after the one that it hits.",
        "KAFKA-17754, KIP-890",
        [AbortedRead, ExactlyOnce, GroupMissed, IntPollSkip, LostWrite, PollSkip, TransactionAtomicity, TransactionIsolation,
            TransactionalOffsets, Unseen];
    MissedTombstone = "missed-tombstone", false, Kafka,
        "A log is compacted beyond the end of another replica, which later leads.",
        "The tombstones between that end and the end of the compaction, if they were older than delete.retention.ms.", "delete.retention.ms",
        [DeletedKeyReturns];
    SupersededMemberId = "superseded-member-id", false, Kafka,
        "A coordinator has an older id of a static member than its predecessor gave out, or serves a JoinGroup that the member had given up.",
        "The fencing of that member.", "KIP-345",
        [StaticMemberFenced];
    SkippedAssignment = "skipped-assignment", false, Kafka,
        "A static leader returns without a rebalance.",
        "The partitions that the group's last generation leaves out.", "KIP-814",
        [GroupStuck];
    OversizedDeadLetter = "oversized-dead-letter", false, Kafka,
        "A broker refuses a dead letter for its size.",
        "That record's value, if the dead letter has everything else and the value's size.",
        "max.message.bytes", [DeadLetterIntact];
    AbandonedCommit = "abandoned-commit", true, Kafka,
        "A commit that its member had given up is written after a newer one.",
        "The offsets between the two, for that group.", "OffsetCommit has no sequence number",
        [CommittedOffsetsKept, GroupRepeated];
    PositionReset = "position-reset", true, Kafka,
        "A member's offset is out of range, or its log has been truncated.",
        "That group and partition, back to the new position.", "auto.offset.reset, KIP-320",
        [CommittedOffsetsKept, GroupRepeated];
    ExpiredOffsets = "expired-offsets", true, Kafka,
        "A group's offsets of a topic expire.",
        "That group and topic, until a member has fetched its offset and committed again. Each record may be processed once more.", "offsets.retention.minutes, KIP-211",
        [CommittedOffsetsKept, GroupRepeated];
    UnconfirmedCommit = "unconfirmed-commit", true, Kafka,
        "A member does not learn that its transaction has committed.",
        "The records of that transaction. exactly-once checks their output.", "KafkaProducer.commitTransaction",
        [GroupSkipped];
    ForgottenProducer = "forgotten-producer", true, Kafka,
        "A batch is retried at a leader whose log no longer has its producer, or after producer.id.expiration.ms.",
        "That batch.", "KIP-360",
        [Duplicate, NonmonotonicSend];
    RecreatedTopic = "recreated-topic", true, Kafka,
        "A topic is deleted and created again.",
        "The records that a producer sent before its first acknowledgement from the new topic, and a consumer's first position in it.",
        "KIP-360; ListOffsets names no topic id",
        [Duplicate, NonmonotonicSend, OffsetLookup];
    TruncatedLog = "truncated-log", true, Kafka,
        "With brokers in child processes, whose logs are not observed, lost-write is violated or an unclean leader lacks records.",
        "The offsets that were acknowledged for the lost records, and the timestamps and the deletion of the records at those offsets.", "KIP-320",
        [InconsistentOffsets, IntNonmonotonicSend, NonmonotonicSend, RetainedAsSet];
    LostRecords = "lost-records", true, Kafka,
        "A partition loses committed records, and gives their offsets to others.",
        "The offsets that were acknowledged for the lost records, the deletion of those offsets by a replica that still had them, and reads of the transactions that have lost a batch. From the first lost offset on, first positions and the high watermarks of replicas. lost-write reports the loss itself.", "unclean.leader.election.enable",
        [CompactionBelowHighWatermark, IntNonmonotonicSend, NonmonotonicSend, OffsetLookup, RetainedAsSet, TransactionIsolation,
            ValidHighWatermark];
    LostTransactionRecords = "lost-transaction-records", true, Kafka,
        "A partition loses committed markers or records of transactions.",
        "The transactions of their producers in that partition, up to the second marker after the loss. A hanging one is covered only in __consumer_offsets.", "KIP-98, KIP-664",
        [HangingTransaction, LastStableOffset, TransactionAtomicity, TransactionEpochs, TransactionMarkers];
    LostDecision = "lost-decision", true, Kafka,
        "A partition of __transaction_state loses committed records.",
        "The outcomes and epochs of the producers whose states it has lost, up to the last producer epoch in those states.", "transaction.state.log.min.isr",
        [HangingTransaction, TransactionAtomicity, TransactionEpochs];
    LostPipelineRecords = "lost-pipeline-records", true, Kafka,
        "A pipeline's input, its output, its group's offsets or __transaction_state loses committed records.",
        "For an input partition, the outputs of its records below the end of the loss. For the output or the offsets, repeated outputs of earlier inputs, and missing ones, which a lost marker can hold back. For __transaction_state, the whole output.", "KIP-98",
        [ExactlyOnce];
    LostListenerRecords = "lost-listener-records", true, Limit,
        "A partition that a listener reads or writes loses committed records, or with brokers in child processes may have lost some.",
        "The attempts, the dead letters and the order of the records at the lost offsets.", "the check knows a record by its offset",
        [AttemptsBounded, DeadLetterIntact, KeyOrder, RetryDelayed];
    AddedPartitions = "added-partitions", true, Kafka,
        "A topic that a listener reads or writes gets more partitions.",
        "The order of that listener's keys, from then on.", "CreatePartitions moves keys",
        [KeyOrder];
    OldTransactionProtocol = "old-transaction-protocol", true, Kafka,
        "With transaction.version 0, a request or marker is served in a later transaction, which it can end early. In real time that is not observed, and the version is enough.",
        "A first position of a read_committed consumer behind a record of an open transaction, from then on.", "KAFKA-17754",
        [OffsetLookup];
    DeletedTopic = "deleted-topic", true, Kafka,
        "A topic is deleted.",
        "The history of its records. Without a program, what clients saw before the deletion is still checked. A program's requests may name no topic id, so for a program it also covers the offsets that it had in a later topic with its name. With brokers in child processes, those are not known, and it covers all.",
        "DeleteTopics",
        [AbortedRead, AttemptsBounded, DeadLetterIntact, DeletedKeyReturns, Duplicate, ExactlyOnce, FracturedRead, G0, G0Process,
            G0Realtime, G1c, G1cProcess, G1cRealtime, G2Item, GSingle, GroupMissed, GroupRepeated, GroupSkipped, InconsistentOffsets,
            IntNonmonotonicPoll, IntNonmonotonicSend, IntPollSkip, IntSendSkip, KeyOrder, LostWrite, MessageKept, NonmonotonicPoll,
            NonmonotonicSend, OffsetLookup, OneSender, PollSkip, PrecommittedRead, ReaderSkipped, RetainedAsSet, RetryDelayed,
            SendOrder, Unseen];
    RecreatedTopicOrder = "recreated-topic-order", true, Kafka,
        "A topic is deleted and created again, so that its leaders accept any first sequence number.",
        "The order of the records that a producer sent before its first acknowledgement from the new topic.", "KIP-360",
        [SendOrder];
    SaturatedLink = "saturated-link", true, Kafka,
        "A message waits 250 ms or more for bandwidth.",
        "The time bounds that need both ends of that link. They begin anew when it is no longer saturated.",
        "heartbeats share the network with replication",
        [FollowerRejoins, HighWatermarkAdvances, IsolatedLeaderEnds, MajorityElects, NoNeedlessElection, NoNeedlessShrink,
            ServedInTime, StalledFollowerLeaves, TransactionTimesOut];
    EarlyShutdown = "early-shutdown", true, Kafka,
        "A broker in a child process is told to shut down while it is not registered or does not respond.",
        "The duration of that shutdown: Kafka finishes its start first.", "initial.broker.registration.timeout.ms",
        [NoProgress];
    ProgramWeakAcks = "program-weak-acks", true, Kafka,
        "A partition of a user's program has records that were written without acks=all.",
        "The offsets of that partition, which a failover may give to other records. A workload's own records are still checked for duplicates.", "the producer setting acks",
        [Duplicate, InconsistentOffsets, IntPollSkip, PollSkip];
    RefusedCommit = "refused-commit", true, Kafka,
        "A coordinator refuses a commit or a heartbeat of a client library that gives up a partition, or the commit's version is too new to read.",
        "The records that the partition's next owner repeats.", "enable.auto.commit promises at-least-once processing",
        [GroupRepeated];
    CooperativeRebalance = "cooperative-rebalance", true, Kafka,
        "A client library gives up a partition in a cooperative rebalance.",
        "The records that the partition's next owner repeats.", "KIP-429: a member reads on after its automatic commit",
        [GroupRepeated];
    SilentHost = "silent-host", true, Kafka,
        "The host of a stopped broker does not even refuse connections.",
        "90 s more for a client library to go on with the other brokers, if the host was silent during its wait.", "socket.connection.setup.timeout.max.ms",
        [ServedInTime];
    HiddenTimestamp = "hidden-timestamp", true, Kafka,
        "The files of a leader have a record that is deleted or uncommitted, or a batch that compaction has emptied.",
        "Its response to ListOffsets for MAX_TIMESTAMP, if that record has the greatest timestamp. In child processes also that for a time, if the first segment that reaches the time has no other record for it.",
        "Kafka searches only the first segment whose greatest timestamp is high enough",
        [OffsetLookup];
    DeletedAbort = "deleted-abort", true, Kafka,
        "With brokers in child processes, the log start offset of a compacted partition passes an abort marker.",
        "The entry of that marker in transaction indexes.", "Kafka's cleaner copies only the entries from the log start offset on",
        [FilesAgree];
    RenumberedBatches = "renumbered-batches", true, Difference,
        "A leader refuses a sequence number of a waiting producer.",
        "Four more retry backoffs of that producer, each of at least 1 s.",
        "Tribunal's producer looks for a newer leader before it numbers its batches anew",
        [ServedInTime];
    EarlyReassignment = "early-reassignment", true, Difference,
        "A broker in a child process completes a reassignment when the added replicas are in sync.",
        "The replicas that the partition had before, and that are out of sync.", "Tribunal's controller also waits for those",
        [ReplacedReplicasHeld];
    HarmedDisk = "harmed-disk", true, Limit,
        "A fault corrupts a broker's disk or makes it fail.",
        "The log starts, remembered producers and metadata log of that broker, from then on. Its files and storage errors only until the fault ends, unless the fault has left wrong bytes.", "the disk may hold anything",
        [CompactionSpec, CoordinatorReloads, DeletedAsAsked, ErrorHasCause, FilesAgree, ProducerSpec,
            QuorumMajorityReachedHighWatermark];
    MovedClock = "moved-clock", true, Limit,
        "A fault moves a clock.",
        "From then on, errors no greater than the distance that clocks have moved: in the timeouts, leases and retries of that node, and in the ages of the records that it writes. A broker's clock also counts for the expiry of all records, offsets, producers and transactions. In a run that predicts Kafka, it covers records that are deleted too early only if the scenario names it.",
        "a timestamp does not say whose clock has set it",
        [AnswersAgree, AttemptsBounded, CommittedOffsetsKept, CompactionSpec, DeletedKeyReturns, ErrorHasCause, FracturedRead,
            IntPollSkip, LostWrite, MembershipSpec, OffsetLookup, OffsetsSpec, OneSender, PollSkip, ProducerSpec, ReaderSkipped,
            RetainedAsSet, RetryDelayed, TransactionSpec, Unseen];
    FileTimestamps = "file-timestamps", true, Limit,
        "A producer sends the records of a file to a topic that keeps their timestamps.",
        "When retention.ms deletes the records of that topic: earlier by as much as the oldest timestamp lies before a record's send, and later by as much as the newest lies after the start.", "the check takes a record's age from the time of its send",
        [RetainedAsSet];
    PausedPoller = "paused-poller", true, Limit,
        "The process of an outbox is paused.",
        "Overlapping sends of which one closely follows the pause.", "a lease can end during a pause",
        [OneSender];
    SeveralPollers = "several-pollers", true, Limit,
        "An outbox has several pollers, and the lease on a message may have ended between two of its sends.",
        "The number and the delays of that message's later retries.", "a poller whose lease has ended does not store its failure",
        [AttemptsBounded, RetryDelayed];
    ZombieReplica = "zombie-replica", true, Limit,
        "The old process of a broker runs on beside the new one.",
        "That broker's copy of a committed record.", "the logs of a zombie are not observed",
        [MinInsyncHeld];
    LastingFault = "lasting-fault", true, Limit,
        "On Apache Kafka in simulated time, a fault corrupts a broker's files or unregisters it, a quota throttles a client, or an operator changes a broker's timeouts, listeners, security, request size limit or leader balancing, or limits it to fewer than 1,000 connections.",
        "The time bounds that need that node. They begin anew when the setting is restored, the last throttle is over, or the unregistered broker restarts. Corruption lasts for the rest of the run.",
        "Kafka repairs no segment and registers only at its start; the bounds follow from the scenario's first settings",
        [FollowerRejoins, HighWatermarkAdvances, MajorityElects, NoNeedlessElection, NoNeedlessShrink, NoProgress, ServedInTime,
            StalledFollowerLeaves];
    FuzzedTopic = "fuzzed-topic", true, Limit,
        "The API fuzzer writes to a topic of its own.",
        "The producers that this topic's partitions remember. producer-spec checks them.", "old timestamps expire a producer early",
        [AnswersAgree, SequencesContiguous];
    PolledBound = "polled-bound", true, Limit,
        "Brokers in child processes miss a time bound of replication or of the quorum.",
        "15 s more, and three times each timeout that was set outside the scenario.", "polls are late on a busy machine",
        [FollowerRejoins, HighWatermarkAdvances, MajorityElects, NoNeedlessShrink, StalledFollowerLeaves];
    PossibleLoss = "possible-loss", true, Limit,
        "Brokers in child processes have an unclean election, lose a disk without the fault atlas, or leave a metadata log that cannot be read.",
        "That election, and the records of its partition from before all replicas were in sync again. In the other cases the same for every partition that has had an election. A changed read is not covered before the loss of a disk, nor among the records that a partition's only unclean election has kept.", "polls do not show which records were lost",
        [ConsistentRead, LastStableOffset, LateCommitsRefused, LeaderCompleteness, TransactionAtomicity, TransactionEpochs,
            TransactionIsolation, TransactionalOffsets];
    AskedDeletion = "asked-deletion", true, Limit,
        "Brokers in child processes are sent DeleteRecords.",
        "Later deletions in that partition below the requested offset. If the request is for the high watermark, those of records that were sent before its response.", "polls do not show why a log start has moved",
        [RetainedAsSet];
    UnknownSegments = "unknown-segments", true, Limit,
        "With brokers in child processes, a log may have reached retention.bytes, or still has a record that is older than retention.ms.",
        "Late deletions in that partition, and in the first case early ones.", "polls show neither the size of a log nor its segments",
        [RetainedAsSet];
    ProgramSettings = "program-settings", true, Limit,
        "A user's program asks brokers in child processes to change settings or to delete records, or writes old timestamps.",
        "Early deletions and large batches in that topic, from then on; in all topics after a change of a broker's settings. Old timestamps cover only their age, rounded up to a power of two.", "the program can change topic settings and choose timestamps",
        [FilesAgree, RetainedAsSet];
    ProgramAdministration = "program-administration", true, Limit,
        "An application opens an admin client or a raw connection, or a user's program asks brokers in child processes for an election or for certain replicas.",
        "Elections of preferred leaders, and the racks of new partitions, from then on.", "the program can ask for both",
        [NoNeedlessElection, ReplicasSpread];
    ProgramCompaction = "program-compaction", true, Limit,
        "A partition of a user's program is compacted, or is not in the scenario.",
        "The gaps in that partition.", "requests do not show what compaction has removed",
        [IntPollSkip, PollSkip];
    ProgramRecords = "program-records", true, Limit,
        "A user's program writes to a partition.",
        "The anomalies of that partition that a program can cause itself. A workload's own records are still checked.", "requests do not show what a program intends",
        [AttemptsBounded, DeadLetterIntact, ExactlyOnce, FracturedRead, G0, G0Process, G0Realtime, G1c, G1cProcess, G1cRealtime,
            G2Item, GSingle, GroupMissed, GroupRepeated, GroupSkipped, IntNonmonotonicSend, IntSendSkip, KeyOrder, MessageKept,
            NonmonotonicSend, OffsetLookup, OneSender, PrecommittedRead, ReaderSkipped, RetryDelayed, SendOrder, Unseen];
    DeletedDeadLetter = "deleted-dead-letter", true, Kafka,
        "The last dead letter of a key is deleted, and the key's partition was assigned anew after that letter.",
        "The order of that key, from then on.", "a listener learns the failed keys from its dead-letter topic",
        [KeyOrder];
    DisturbedClient = "disturbed-client", true, Kafka,
        "A client library meets a fault, or an error of a broker that it has not caused itself.",
        "The part of a blocked call from the fault until the cluster has recovered and lost requests have timed out. The loss of its partitions, and a failure of the client before its next success; a fatal one, or a send, poll or commit that fails early, only after an error that cannot be retried. A share group's record that stays locked while a broker is disturbed. A member that closes without leaving its group while it may not reach its coordinator. The key figures still count both.",
        "request.timeout.ms, retries",
        [NoNeedlessStop, ServedInTime];
    LastKnownLeader = "last-known-leader", false, Kafka,
        "No replica is in the ISR or eligible, and the last known leader is elected after an unclean shutdown.",
        "The same as after an unclean election.", "KIP-966; eligible.leader.replicas.version",
        [ConsistentRead, Duplicate, ElrHoldsHighWatermark, GroupRepeated, InconsistentOffsets, LeaderCompleteness, LogMatching,
            LostWrite, NoCommittedRecordLost, NonmonotonicPoll, PollSkip, SendOrder, StrongIsr, Unseen];
    DeletedUnread = "deleted-unread", false, Kafka,
        "Retention, DeleteRecords or the deletion of their topic removes records before a reader has got them.",
        "Those records, for that reader.", "retention.ms, retention.bytes",
        [GroupSkipped, ReaderSkipped];
    ResetToEnd = "reset-to-end", false, Kafka,
        "A reader that has begun earlier has no valid offset for a partition, and goes on at a later one.",
        "The records that it goes past.", "auto.offset.reset=latest",
        [GroupSkipped, ReaderSkipped];
    CommitBeforeProcessing = "commit-before-processing", false, Kafka,
        "A member commits records, and ends before it has processed them.",
        "Those records, for that group.", "at-most-once delivery",
        [GroupSkipped];
}

/// A case that an excuse has covered.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Excused {
    /// The excuse.
    pub rule: Excuse,
    /// The property that would be violated.
    pub property: Property,
    /// What was observed.
    pub event: String,
}

impl Excuse {
    /// The rows for a reader that never gets a record. Only a run that predicts Kafka needs them.
    pub const OF_SKIPS: [Excuse; 3] = [Excuse::DeletedUnread, Excuse::ResetToEnd, Excuse::CommitBeforeProcessing];

    /// Whether `excuse` in `[expect]` may name it.
    pub fn can_be_named(self) -> bool {
        !self.is_standing() || self == Excuse::MovedClock
    }

    pub(super) fn applies(self, property: Property, event: String) -> Excused {
        Excused { rule: self, property, event }
    }
}
