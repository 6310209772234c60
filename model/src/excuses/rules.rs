//! The excuses: anomalies that Kafka itself shows after a certain event.

use crate::Property::{self, *};

macro_rules! excuses {
    ($($variant:ident = $name:literal, $standing:literal, $event:literal, $covers:literal, $source:literal, [$($property:ident),*];)*) => {
        /// A named rule from an observed event to the anomalies that it explains.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum Excuse { $(#[doc = $event] $variant),* }

        impl Excuse {
            /// All of them.
            pub const ALL: &[Excuse] = &[$(Excuse::$variant),*];

            /// Its name in scenarios and verdicts.
            pub fn name(self) -> &'static str { match self { $(Excuse::$variant => $name),* } }

            /// Whether it applies to every run. The others need `excuse` in `[expect]`.
            pub fn is_standing(self) -> bool { match self { $(Excuse::$variant => $standing),* } }

            /// The event that it needs, what it covers, and where Kafka documents the behaviour.
            pub fn texts(self) -> [&'static str; 3] { match self { $(Excuse::$variant => [$event, $covers, $source]),* } }

            /// The properties that it can excuse.
            pub fn properties(self) -> &'static [Property] { match self { $(Excuse::$variant => &[$($property),*]),* } }
        }
    };
}

excuses! {
    UnreplicatedWrite = "unreplicated-write", false,
        "A new leader lacks a record that was acknowledged with acks=1.",
        "That record.", "the producer setting acks",
        [InconsistentOffsets, LostWrite, Unseen];
    UncleanElection = "unclean-election", false,
        "A replica outside the ISR is elected.",
        "The records that it lacks, and its partition's replicas until all are in sync again.",
        "unclean.leader.election.enable",
        [ConsistentRead, Duplicate, ElrHoldsHighWatermark, GroupRepeated, InconsistentOffsets, LeaderCompleteness, LogMatching,
            LostWrite, NoCommittedRecordLost, NonmonotonicPoll, PollSkip, SendOrder, StrongIsr, Unseen];
    LateRequest = "late-request", false,
        "A request or marker of the old transaction protocol arrives after its producer has opened another transaction.",
        "That producer's records and offsets, from the request's own transaction to the one after the one that it hits.",
        "KAFKA-17754, KIP-890",
        [AbortedRead, ExactlyOnce, GroupMissed, IntPollSkip, LostWrite, PollSkip, TransactionAtomicity, TransactionIsolation,
            TransactionalOffsets, Unseen];
    MissedTombstone = "missed-tombstone", false,
        "A log is compacted beyond the end of another replica, which later leads.",
        "The tombstones between that end and the end of the compaction.", "delete.retention.ms",
        [DeletedKeyReturns];
    SupersededMemberId = "superseded-member-id", false,
        "A coordinator has an older id of a static member than its predecessor gave out, or serves a JoinGroup that the member had given up.",
        "The fencing of a member of that classic group.", "KIP-345",
        [StaticMemberFenced];
    SkippedAssignment = "skipped-assignment", false,
        "A static leader returns without a rebalance.",
        "The partitions that the group's last generation leaves out.", "KIP-814",
        [GroupStuck];
    OversizedDeadLetter = "oversized-dead-letter", false,
        "A broker refuses a dead letter for its size.",
        "That record's value, if the dead letter has everything else and the value's size.",
        "max.message.bytes", [DeadLetterIntact];
    AbandonedCommit = "abandoned-commit", true,
        "A commit that its member had given up is written after a newer one.",
        "The offsets between the two, for that group.", "OffsetCommit has no sequence number",
        [CommittedOffsetsKept, GroupRepeated];
    PositionReset = "position-reset", true,
        "A member's offset is out of range, or its log has been truncated.",
        "That group and partition, back to the new position.", "auto.offset.reset, KIP-320",
        [CommittedOffsetsKept, GroupRepeated];
    ExpiredOffsets = "expired-offsets", true,
        "A group's offsets of a topic expire.",
        "That group and topic.", "offsets.retention.minutes, KIP-211",
        [CommittedOffsetsKept, GroupRepeated];
    UnconfirmedCommit = "unconfirmed-commit", true,
        "A member does not learn that its transaction has committed.",
        "The records of that transaction. exactly-once checks their output.", "KafkaProducer.commitTransaction",
        [GroupSkipped];
    ForgottenProducer = "forgotten-producer", true,
        "A batch is retried at a leader whose log no longer has its producer, or after producer.id.expiration.ms.",
        "That batch.", "KIP-360",
        [Duplicate];
    RecreatedTopic = "recreated-topic", true,
        "A topic is deleted and created again.",
        "The records that a producer sent before its first acknowledgement from the new topic.", "KIP-360",
        [Duplicate];
    TruncatedLog = "truncated-log", true,
        "On real brokers, whose logs are not observed, lost-write is violated.",
        "The order of that partition, and the output of pipelines.", "KIP-320",
        [ExactlyOnce, InconsistentOffsets, IntNonmonotonicSend, NonmonotonicPoll, NonmonotonicSend, PollSkip];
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
    pub(crate) fn applies(self, property: Property, event: String) -> Excused {
        Excused { rule: self, property, event }
    }
}
