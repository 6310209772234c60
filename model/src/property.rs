//! The one list of what must hold: names, kinds and sentences, for every world and for the scenario language.

use core::fmt;

/// When a property is judged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PropertyKind {
    /// After every observation, on ground truth.
    Invariant,
    /// At the end of a run, on what clients saw.
    Validation,
    /// Within a bound after faults have ended.
    Liveness,
    /// During faults: within a bound, wherever the nodes that it needs are undisturbed.
    Service,
    /// On a user's program. Its scenario's `[[delivery]]` and `[[app]]` tables say which of these are checked.
    Program,
}

tribunal_common::named! {
    /// Something that must hold. The name is that of the violation, as in `never = ["lost-write"]`.
    pub enum Property
    /// The name, in kebab-case.
    by name
    /// When it is judged.
    in kind: PropertyKind {
        Invariant {
            CompactionSpec = "compaction-spec", "A cleaning removes only replaced, aborted or expired records, and changes none.";
            CoordinatorReloads = "coordinator-reloads", "A coordinator follows its partition's leadership, and its log holds its state.";
            ErrorHasCause = "error-has-cause", "An error about leadership, replication or storage is true of the broker that sends it.";
            FetchSpec = "fetch-spec", "Fetch, its sessions and ListOffsets serve exactly what the log and the isolation level allow.";
            MembershipSpec = "membership-spec", "A group responds as specified, and every eviction and rebalance has a cause.";
            OffsetsSpec = "offsets-spec", "Offsets are committed, returned and removed as specified.";
            ProducerSpec = "producer-spec", "A batch is appended, deduplicated or refused according to its producer's earlier ones.";
            TransactionSpec = "transaction-spec", "A transaction coordinator responds, times out and forgets as specified.";
            CommittedOffsetsKept = "committed-offsets-kept", "The new owner of a partition never gets an offset older than one whose commit was acknowledged in an earlier generation, unless a commit that lost its connection was written after it. Offsets expire only after their retention, and while no member reads their topic (KIP-211). A client commits what its application has asked for.";
            CompactionBelowHighWatermark = "compaction-below-high-watermark", "Compaction touches no record at or above the high watermark.";
            CompactionKeepsMarkers = "compaction-keeps-markers", "Compaction removes the marker of a transaction only after every batch of the transaction (KAFKA-8351).";
            CompactionKeepsOffsets = "compaction-keeps-offsets", "Records that compaction keeps have their old offsets, leader epochs and order.";
            ConsistentRead = "consistent-read", "The record that consumers read at an offset never changes.";
            DeletedAsAsked = "deleted-as-asked", "DeleteRecords moves a leader's log start to the requested offset and never beyond the high watermark, and a log start never goes back while its broker runs, nor at a restart once the broker has had the time to write it. An acknowledged one survives every crash and every clean election (KIP-107).";
            ElrHoldsHighWatermark = "elr-holds-high-watermark", "Every eligible leader replica holds everything below the true high watermark (KIP-966).";
            HighWatermarkNotBelowStart = "high-watermark-not-below-log-start", "A replica's high watermark is never below its log start offset.";
            HighWatermarkWithinLog = "high-watermark-within-log", "A replica's high watermark never exceeds its log end offset.";
            IsrJoinedByActive = "isr-joined-by-active", "A broker joins an ISR only while it is unfenced and not shutting down (KIP-841).";
            IsrWithinReplicas = "isr-within-replicas", "ISR and ELR are disjoint sets of assigned replicas, and the leader is in the ISR.";
            LateCommitsRefused = "late-commits-refused", "A commit of an older generation is never written after a newer generation of its group has begun.";
            LastStableOffset = "last-stable-offset", "A leader's last stable offset follows its high watermark up to the first open transaction and no further, and compaction stays below that transaction (KIP-98).";
            LeaderCompleteness = "leader-completeness", "A leader's log holds everything that leaders of earlier epochs exposed below their high watermarks.";
            LogContiguous = "log-contiguous", "Batches are appended at the log end, in epochs that never go back.";
            LogMatching = "log-matching", "Any two replicas hold the same records below both their high watermarks.";
            MonotonicEpochs = "monotonic-epochs", "Leader epoch and partition epoch of a partition never go back.";
            MonotonicHighWatermark = "monotonic-high-watermark", "A leader's high watermark never goes back within its epoch.";
            NoCommittedRecordLost = "no-committed-record-lost", "A record below an exposed high watermark, or acknowledged with acks=all, is never lost.";
            OneLeaderPerEpoch = "one-leader-per-epoch", "A partition has at most one leader in an epoch.";
            OneOwnerPerGeneration = "one-owner-per-generation", "In a generation of a group, the coordinator assigns a partition to at most one member, and at most one member takes it. In a share group, a leader gives a locked record to no second member.";
            OwnProperty = "own-property", "A property that a test defines holds.";
            Panic = "panic", "No broker or client panics.";
            RegistriesAgree = "registries-agree", "After the cluster is healed, every schema registry has the versions that its topic says.";
            QuorumElectionSafety = "quorum-election-safety", "At most one node becomes quorum leader in an epoch.";
            QuorumLeaderCompleteness = "quorum-leader-completeness", "A quorum leader's log holds everything committed in earlier epochs.";
            QuorumLogMatching = "quorum-log-matching", "Metadata logs that agree on epoch and offset of a batch agree on everything before it.";
            QuorumMajorityReachedHighWatermark = "quorum-majority-reached-high-watermark", "A majority of voters holds everything below the quorum leader's high watermark.";
            QuorumMonotonicEpoch = "quorum-monotonic-epoch", "A quorum member's epoch never goes back, not even across a restart.";
            QuorumMonotonicHighWatermark = "quorum-monotonic-high-watermark", "The metadata high watermark never goes back, neither in a running member nor from one leader to the next.";
            QuorumSingleLeader = "quorum-single-leader", "All members that know a quorum leader of an epoch know the same one.";
            QuorumSnapshotAtLogStart = "quorum-snapshot-at-log-start", "A metadata log begins where a snapshot of committed records ends.";
            QuorumStateMachineSafety = "quorum-state-machine-safety", "Every node applies the same metadata record at an offset, snapshots of one end are equal, and a snapshot loses nothing of the metadata.";
            QuorumVoteSafety = "quorum-vote-safety", "A voter votes for at most one candidate in an epoch, even across a restart.";
            ReplacedReplicasHeld = "replaced-replicas-held", "A reassignment removes replicas only when every replica that stays is in sync, and one of them holds every committed record (KIP-455).";
            RefinesKip320 = "refines-kip-320", "Each step of a partition's replicas is one that the abstract model of KIP-320 allows (checked with --check-refinement).";
            SchemaIdsKept = "schema-ids-kept", "An id of a schema registry never stands for two schemas, and equal schemas have one id.";
            SchemaVersionsKept = "schema-versions-kept", "The versions of a subject grow by one, and none is given to another schema, not even after a soft delete. Only a permanent delete frees its number.";
            SchemasCompatible = "schemas-compatible", "A schema registry registers no schema that the subject's compatibility level refuses.";
            SchemasKept = "schemas-kept", "An id that a schema registry has returned is known to that registry, to every one that starts later, and to the topic at the end.";
            SequencesContiguous = "sequences-contiguous", "In every log, the sequence numbers of an idempotent producer are consecutive, and each further epoch begins with 0. After `producer.id.expiration.ms` a producer may go on with any number.";
            StaticMemberKept = "static-member-kept", "A new coordinator knows a static member by the member id under which it was last assigned partitions, or by a newer one (KIP-345).";
            StrongIsr = "strong-isr", "Every in-sync replica holds everything below any presumed leader's high watermark.";
            TransactionAtomicity = "transaction-atomicity", "Every partition of a transaction gets the marker that the coordinator has decided on and its producer was told, and no marker ends another transaction (KIP-890).";
            TransactionEpochs = "transaction-epochs", "The epochs of a producer and of its transaction coordinator never go back, and a fenced producer writes to no partition.";
            TransactionIsolation = "transaction-isolation", "A consumer with isolation.level=read_committed gets no record of an open or aborted transaction.";
            TransactionMarkers = "transaction-markers", "A transaction is complete only once each of its partitions has its marker.";
            TransactionalOffsets = "transactional-offsets", "A member never gets an offset that only an open or aborted transaction has committed (KIP-98).";
            ValidHighWatermark = "valid-high-watermark", "A leader's high watermark is at most the log end offset of every in-sync replica the controller knows.";
        }
        Validation {
            AbortedRead = "aborted-read", "A poll returns a value of a send that definitely failed (G1a).";
            AttemptsBounded = "attempts-bounded", "While a listener keeps a partition, and through retry topics, it tries a record at most once more than its `retries`. So does the only poller of an outbox while its process lives. In a share group, the delivery count of a record rises after each confirmed release and stays within the limit.";
            DeadLetterIntact = "dead-letter-intact", "A record that a listener writes to a retry topic or to that of dead letters keeps its key, value and headers, and says where it was first: topic, partition, offset and timestamp.";
            DeletedKeyReturns = "deleted-key-returns", "A key of a compacted topic ends with a value that an acknowledged tombstone has deleted. Kafka does this if a replica is away for longer than `delete.retention.ms`, and then leads.";
            Duplicate = "duplicate", "One value is at two offsets of a partition, though its producer is idempotent.";
            ExactlyOnce = "exactly-once", "The output of an exactly-once pipeline has exactly one record for each record of its input.";
            FracturedRead = "fractured-read", "A transaction reads one record of another transaction, and misses a record of the same transaction in another partition.";
            G0 = "g0", "Transactions write in a cycle: each writes before another in some partition (G0). Kafka allows it.";
            G0Process = "g0-process", "Writes contradict the order of a process's transactions (G0-process).";
            G0Realtime = "g0-realtime", "Writes contradict real time: a transaction writes before one that had ended (G0-realtime).";
            G1c = "g1c", "Transactions depend on each other in a cycle of writes and reads (G1c).";
            G1cProcess = "g1c-process", "Reads and writes contradict the order of a process's transactions (G1c-process).";
            G1cRealtime = "g1c-realtime", "Reads and writes contradict real time (G1c-realtime).";
            G2Item = "g2-item", "Transactions depend on each other in a cycle in which several miss a write of the next (G2-item).";
            GSingle = "g-single", "Transactions depend on each other in a cycle in which one misses a write of the next (G-single).";
            GroupMissed = "group-missed", "A group that commits after processing skips an acknowledged record. Or a share group stops getting a record that is neither accepted nor rejected and has attempts left.";
            GroupRepeated = "group-repeated", "A group that commits before processing processes a record more than once. Or a client library with automatic commits does so at a clean rebalance. Or a share group gets a record again after its acceptance or rejection was confirmed.";
            ReaderSkipped = "reader-skipped", "A consumer without a group never gets an acknowledged record. Records from before the position at which it has asked to begin count only if the scenario names this property.";
            GroupSkipped = "group-skipped", "A group never processes an acknowledged record, for a reason that Kafka allows: expired offsets, retention, a commit before processing. Records from before its start at the latest offset count only if the scenario names this property.";
            InconsistentOffsets = "inconsistent-offsets", "One offset of a partition holds two values, or a consumer gets a record with another key, timestamp or headers than were sent or read before.";
            IntNonmonotonicPoll = "int-nonmonotonic-poll", "Within one poll, offsets of a partition go back or repeat.";
            IntNonmonotonicSend = "int-nonmonotonic-send", "Within one transaction, offsets of a partition's sends go back or repeat.";
            IntPollSkip = "int-poll-skip", "Within one poll, a record known to exist is skipped.";
            IntSendSkip = "int-send-skip", "Within one transaction, another transaction writes between two sends. Kafka allows it.";
            KeyOrder = "key-order", "With `in_order`, no record is processed after an earlier one with its key has become a dead letter. A transactional outbox sends no message before the one before it with its key is acknowledged or given up.";
            LostWrite = "lost-write", "A producer was told that a record is written, but the log no longer has it.";
            MessageKept = "message-kept", "A message that an application with an outbox has accepted is acknowledged or in its table, where one that has failed for good is reported. A transactional outbox has a message if and only if it has the business row.";
            NonmonotonicPoll = "nonmonotonic-poll", "From one poll or seek of a consumer to its next poll, offsets go back or repeat.";
            NonmonotonicSend = "nonmonotonic-send", "From one transaction of a producer to the next, or from one record to the next if its order is guaranteed, offsets go back or repeat.";
            OffsetLookup = "offset-lookup", "A consumer begins at the offset that its reset policy names: the log start, the log end, or the first record from a time on (KIP-79, KIP-207). After a truncation it goes back to where the logs diverge (KIP-320). At the end, leaders answer lookups by time as their files say.";
            OneSender = "one-sender", "No poller of an outbox sends a message while another one may still be delivering it, except right after a pause of their process.";
            PollSkip = "poll-skip", "From one poll or seek of a consumer to its next poll, a record known to exist is skipped.";
            PrecommittedRead = "precommitted-read", "A transaction polls a record that it has sent itself.";
            QuorumConsistentCommittedData = "quorum-consistent-committed-data", "At the end, all metadata logs are equal below their high watermarks.";
            RetryDelayed = "retry-delayed", "A listener tries a record again no earlier than its back-off says, in its partition or in a retry topic. So does the only poller of an outbox.";
            SendOrder = "send-order", "Records that a producer sends to a partition, or with one key, are in its log in the order of sending, if the producer is idempotent or has one request in flight.";
            Unseen = "unseen", "No consumer ever gets an acknowledged record, not even in the final reads.";
        }
        Service {
            FollowerRejoins = "follower-rejoins", "A follower that can reach its leader and the controller rejoins the ISR within a bound.";
            HighWatermarkAdvances = "high-watermark-advances", "A leader's high watermark reaches the last record that the whole ISR holds, within a bound.";
            IsolatedLeaderEnds = "isolated-leader-ends", "A quorum leader without contact to a majority resigns, and a partition leader without contact to the controller is replaced, within a bound.";
            MajorityElects = "majority-elects", "A majority of voters that can reach each other has a leader within a bound. A voter that has lost its metadata log counts once it has fetched it again.";
            MinInsyncHeld = "min-insync-held", "A leader commits a record of a scenario's topic only once the logs of `min.insync.replicas` replicas have reached it, whatever the ISR says (KIP-966). Without `strict_min_insync`, this holds for the records that are acknowledged with `acks=all`.";
            NoNeedlessElection = "no-needless-election", "No leader is replaced, and no broker is fenced, while it can reach the controller and a majority of the voters. The preferred replica may take over only if the scenario has such elections.";
            NoNeedlessShrink = "no-needless-shrink", "No replica leaves the ISR while nothing keeps it from its leader and the controller, unless it appends and the leader appends faster.";
            NoNeedlessStop = "no-needless-stop", "A broker stops, refuses to start or takes its log directory offline only on command, if its disk has failed since the process started, or after corruption or a failed sync. A client library must be replaced only after an error that it has not caused and that Kafka does not let it retry, or after a call that a fault has left without an outcome. It fails no send, poll or commit after a retriable error before its timeouts or retries are used up, and loses its partitions only for a cause.";
            ReplicasSpread = "replicas-spread", "The controller places the replicas of a new partition on as many racks as it can (KIP-36).";
            RetainedAsSet = "retained-as-set", "Retention deletes only records that `retention.ms` or `retention.bytes` lets go, and deletes them within a bound.";
            ServedInTime = "served-in-time", "A producer that sends valid records to a partition with enough in-sync replicas has one acknowledged within a bound. With transactions, or a client library whose buffer may be full, every other partition must be writable too. While a broker is stopped, a client library goes on reading and ending transactions with the others. Its calls return within a bound after the last fault or error, and a member that is not static leaves its group when it closes. The records of a share group's member are released when it closes.";
            StalledFollowerLeaves = "stalled-follower-leaves", "A follower that lacks records and fetches none leaves the ISR within a bound, while its leader can reach the controller.";
            TransactionTimesOut = "transaction-times-out", "A coordinator that can write ends a transaction within a bound after its `transaction.timeout.ms` (KIP-98).";
        }
        Liveness {
            AnswersAgree = "answers-agree", "At the end, brokers describe producers and sizes as their files have them, and partitions, settings and the quorum as they are.";
            AtMost = "at-most", "Nothing happens more often than the scenario says (`at_most`).";
            AvailabilityObjective = "availability-objective", "Enough sends are acknowledged promptly (`availability`).";
            LagObjective = "lag-objective", "No group or consumer falls further behind than `consumer_lag`.";
            LatencyObjective = "latency-objective", "Percentiles stay within `latency` and `delivery_latency`.";
            OutageObjective = "outage-objective", "No partition keeps its producers waiting for longer than `longest_outage`.";
            RebalanceObjective = "rebalance-objective", "No partition is between two owners for longer than `rebalance_time`.";
            FilesAgree = "files-agree", "At the end, the indexes of offsets, times and aborted transactions on an unharmed disk agree with the batches, no batch exceeds `max.message.bytes`, and no file or handle is left behind.";
            HangingTransaction = "hanging-transaction", "After the cluster is healed, a transaction stays open that no coordinator knows, so the last stable offset no longer advances.";
            GroupStuck = "group-stuck", "After the cluster is healed, a group does not read its partitions to their ends within the bound (`group_within`).";
            StaticMemberFenced = "static-member-fenced", "A static member is told that it is replaced (FENCED_INSTANCE_ID) and ends, although no other process has its instance id.";
            OutboxStuck = "outbox-stuck", "After the cluster is healed, an outbox does not send or report its messages within the bound (`group_within` and a lease).";
            RegistryStuck = "registry-stuck", "After the cluster is healed, a schema registry does not read its topic to the end within the bound (`group_within`).";
            NoProgress = "no-progress", "After the cluster is healed, a partition does not serve, a replica is not in sync, or a client of a workload does not catch up, within the bound. Or a broker in a child process does not finish its shutdown.";
        }
        Program {
            AtLeastOnce = "at-least-once", "Every input is in the output or in the dead letters.";
            AtMostOnce = "at-most-once", "No input arrives more often than it was sent.";
            DeliveryChecked = "delivery-checked", "A delivery has input, and if it has output, some of that matches the input.";
            Expect = "expect", "A run of `serve` shows everything that its scenario requires.";
            FilteredOut = "filtered-out", "The output has no record that the filter excludes.";
            LastValue = "last-value", "The output ends with the last input of each key, and has nothing of a deleted key.";
            OrderPerKey = "order-per-key", "The records of one key first arrive in order, and in one partition.";
            Program = "program", "The command succeeds in time, and the apps start and do not keep failing.";
            SilentLoss = "silent-loss", "A command loses no acknowledged record, hides no failed send from its caller, and commits no record whose write has failed.";
            Verify = "verify", "An app's verifier accepts the result.";
        }
    }
}

impl Property {
    /// The properties of the cluster and its workloads. Only these may be named in `[expect]`.
    pub const OF_CLUSTER: &[Property] = Property::ALL.split_at(Property::FIRST_OF_PROGRAM).0;
    /// The properties of a user's program.
    pub const OF_PROGRAM: &[Property] = Property::ALL.split_at(Property::FIRST_OF_PROGRAM).1;
    const FIRST_OF_PROGRAM: usize = Property::AtLeastOnce as usize;

    /// The property of that name. Jepsen's `g1a` is [`Property::AbortedRead`].
    pub fn from_name(name: &str) -> Option<Property> {
        if name.eq_ignore_ascii_case("g1a") {
            return Some(Property::AbortedRead);
        }
        Property::ALL.iter().copied().find(|property| property.name() == name)
    }

    /// Whether every run checks it, even if the scenario's `never` does not name it. Without that key, a scenario names
    /// most other validations too, and all of service.
    pub fn always_on(self) -> bool {
        let always = [
            Property::AttemptsBounded,
            Property::DeadLetterIntact,
            Property::Duplicate,
            Property::ExactlyOnce,
            Property::GroupMissed,
            Property::GroupRepeated,
            Property::GroupSkipped,
            Property::KeyOrder,
            Property::MessageKept,
            Property::OneSender,
            Property::QuorumConsistentCommittedData,
            Property::ReaderSkipped,
            Property::RetryDelayed,
        ];
        match self.kind() {
            PropertyKind::Invariant | PropertyKind::Liveness | PropertyKind::Program => true,
            PropertyKind::Service | PropertyKind::Validation => always.contains(&self),
        }
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_kebab_case_unique_and_found_again() {
        for property in Property::ALL {
            let name = property.name();
            assert!(name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-'), "{name}");
            assert_eq!(Property::from_name(name), Some(*property));
            assert!(property.about().ends_with('.'), "{name}");
        }
        assert_eq!(Property::from_name("G1a"), Some(Property::AbortedRead));
        assert_eq!(Property::from_name("lost-writes"), None);
    }

    #[test]
    fn the_lists_divide_properties_by_kind() {
        assert!(Property::OF_CLUSTER.iter().all(|one| !one.is_of_program() && one.enabled_by().is_none()));
        assert!(Property::OF_PROGRAM.iter().all(|one| one.is_of_program() && one.enabled_by().is_some()));
    }
}
