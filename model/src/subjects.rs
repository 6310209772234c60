//! What each property examines, so that a verdict can tell one that held from one that had nothing to check.

use tribunal_common::ObsKind;

use crate::{Property, Reached};

impl Property {
    /// The kind of observation that the property is checked on, and how many of them a run has. The count is 0 if the run
    /// lacks something else that the check needs, such as a transaction.
    pub fn cases(self, seen: &Reached) -> (ObsKind, u64) {
        let (subject, needs) = self.subject();
        (subject, if needs.is_none_or(|kind| seen.count(kind) > 0) { seen.count(subject) } else { 0 })
    }

    fn subject(self) -> (ObsKind, Option<ObsKind>) {
        use {ObsKind as O, Property as P};
        let subject = match self {
            P::AbortedRead => O::RecordPolled,
            P::AnswersAgree | P::FilesAgree | P::NoNeedlessStop | P::Panic => O::LogOpened,
            P::AtMost | P::OwnProperty | P::HighWatermarkNotBelowStart | P::LogContiguous | P::RefinesKip320 => {
                O::Appended
            }
            P::AttemptsBounded | P::RetryDelayed => O::AttemptFailed,
            P::CommittedOffsetsKept => return (O::CommitFetched, Some(O::CommitAnswered)),
            P::CompactionBelowHighWatermark | P::CompactionKeepsOffsets | P::DeletedKeyReturns => O::LogCleaned,
            P::CompactionKeepsMarkers => return (O::LogCleaned, Some(O::TransactionMarked)),
            P::ConsistentRead
            | P::InconsistentOffsets
            | P::IntNonmonotonicPoll
            | P::IntPollSkip
            | P::NonmonotonicPoll
            | P::PollSkip => O::RecordPolled,
            P::DeadLetterIntact => O::RecordGivenUp,
            P::DeletedAsAsked => O::RecordsDeleted,
            P::Duplicate
            | P::KeyOrder
            | P::LostWrite
            | P::NoCommittedRecordLost
            | P::NonmonotonicSend
            | P::NoProgress
            | P::SendOrder
            | P::SequencesContiguous
            | P::Unseen => O::RecordAcknowledged,
            P::ElrHoldsHighWatermark => return (O::HighWatermarkAdvanced, Some(O::IsrShrunk)),
            P::ExactlyOnce | P::GroupMissed | P::GroupRepeated | P::GroupSkipped => O::RecordProcessed,
            P::FollowerRejoins | P::StalledFollowerLeaves => O::IsrShrunk,
            P::FracturedRead | P::PrecommittedRead => return (O::TransactionBegun, Some(O::TransactionalOffset)),
            P::G0
            | P::G0Process
            | P::G0Realtime
            | P::G1c
            | P::G1cProcess
            | P::G1cRealtime
            | P::G2Item
            | P::GSingle
            | P::IntNonmonotonicSend
            | P::IntSendSkip => O::TransactionBegun,
            P::GroupStuck | P::OneOwnerPerGeneration | P::StaticMemberFenced | P::StaticMemberKept => {
                O::GenerationStarted
            }
            P::HangingTransaction | P::TransactionTimesOut => O::TransactionOpened,
            P::HighWatermarkAdvances
            | P::HighWatermarkWithinLog
            | P::LogMatching
            | P::MinInsyncHeld
            | P::MonotonicHighWatermark
            | P::StrongIsr
            | P::ValidHighWatermark => O::HighWatermarkAdvanced,
            P::IsolatedLeaderEnds => O::BrokerFenced,
            P::IsrJoinedByActive => O::IsrExpanded,
            P::IsrWithinReplicas
            | P::MonotonicEpochs
            | P::NoNeedlessElection
            | P::NoNeedlessShrink
            | P::QuorumStateMachineSafety
            | P::ReplicasSpread => O::PartitionCommitted,
            P::LastStableOffset | P::TransactionAtomicity => O::TransactionMarked,
            P::LateCommitsRefused => O::OffsetCommitted,
            P::LeaderCompleteness | P::OneLeaderPerEpoch => O::LeaderElected,
            P::MajorityElects | P::QuorumElectionSafety | P::QuorumLeaderCompleteness => O::QuorumLeaderElected,
            P::MessageKept | P::OneSender | P::OutboxStuck => O::MessageAccepted,
            P::OffsetLookup => O::ConsumerAssigned,
            P::QuorumConsistentCommittedData
            | P::QuorumLogMatching
            | P::QuorumMajorityReachedHighWatermark
            | P::QuorumMonotonicHighWatermark => O::QuorumHighWatermarkAdvanced,
            P::QuorumMonotonicEpoch | P::QuorumSingleLeader => O::QuorumRoleChanged,
            P::QuorumSnapshotAtLogStart => O::SnapshotTaken,
            P::QuorumVoteSafety => O::VoteGranted,
            P::RegistriesAgree
            | P::RegistryStuck
            | P::SchemaIdsKept
            | P::SchemaVersionsKept
            | P::SchemasCompatible
            | P::SchemasKept => O::SchemaRegistered,
            P::ReplacedReplicasHeld => O::ReassignmentCompleted,
            P::RetainedAsSet => O::LogStartMoved,
            P::AvailabilityObjective | P::LatencyObjective | P::OutageObjective | P::ServedInTime => O::RecordSent,
            P::FetchSpec | P::ReaderSkipped | P::LagObjective => O::RecordPolled,
            P::CompactionSpec => O::LogCleaned,
            P::CoordinatorReloads => O::CoordinatorLoaded,
            P::ErrorHasCause => O::ProduceRetried,
            P::MembershipSpec => O::GenerationStarted,
            P::OffsetsSpec => O::OffsetCommitted,
            P::ProducerSpec => O::RecordAcknowledged,
            P::TransactionSpec => O::TransactionOpened,
            P::RebalanceObjective => O::PartitionsAssigned,
            P::TransactionEpochs => O::TransactionWritten,
            P::TransactionIsolation => return (O::RecordPolled, Some(O::TransactionWritten)),
            P::TransactionMarkers => O::TransactionCompleted,
            P::TransactionalOffsets => return (O::CommitFetched, Some(O::TransactionalOffset)),
            // The checks of a program count their own cases, which are its input records.
            P::AtLeastOnce
            | P::AtMostOnce
            | P::DeliveryChecked
            | P::Expect
            | P::FilteredOut
            | P::LastValue
            | P::OrderPerKey
            | P::Program
            | P::SilentLoss
            | P::Verify => O::RecordSent,
        };
        (subject, None)
    }
}
