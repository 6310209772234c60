//! Explains planted bugs: the properties that they break, and the scenarios that find them.

use tribunal_common::Bug;
use tribunal_model::Property;
use tribunal_model::Property as P;

/// The properties that a bug is known to break, with the most telling one first, and the scenario of the catalog that
/// shows it. Each was seen in runs of that scenario, or in a counterexample of the checker. A bug that only the checker
/// plants has a checker configuration instead of the scenario.
pub(super) fn known(bug: Bug) -> (&'static [Property], &'static str) {
    match bug {
        Bug::Kip101 => (
            &[P::StrongIsr, P::LostWrite, P::InconsistentOffsets, P::LeaderCompleteness, P::Unseen],
            "fast-failovers-lose-nothing-by-lookup-truncation",
        ),
        Bug::Kip279 => (
            &[P::LogMatching, P::LogContiguous, P::LostWrite, P::Unseen, P::InconsistentOffsets, P::StrongIsr],
            "slow-followers-do-not-diverge-in-quick-elections",
        ),
        Bug::Kip320Isr => {
            (&[P::StrongIsr, P::LostWrite, P::Unseen, P::InconsistentOffsets], "stale-followers-stay-out-of-isr")
        }
        Bug::Kip320Truncation => (
            &[P::LeaderCompleteness, P::ElrHoldsHighWatermark, P::LostWrite, P::Unseen, P::InconsistentOffsets],
            "late-leader-does-not-guide-truncation",
        ),
        Bug::Kip360 => (&[P::Duplicate], "retried-batches-are-appended-once"),
        Bug::LostProducers => (&[P::Duplicate], "retried-batches-are-appended-once"),
        Bug::Kip447 => (&[P::LateCommitsRefused], "late-commit-of-a-zombie-is-refused"),
        Bug::Kafka8500 => (&[P::OneOwnerPerGeneration], "second-instance-fences-the-first"),
        Bug::Kafka17306 => (&[P::GroupStuck], "compacted-members-survive-failovers"),
        Bug::Kip848 => (&[P::OneOwnerPerGeneration], "partition-changes-hands-after-revocation"),
        Bug::Kafka9801 => (&[P::GroupStuck], "static-member-returns-amid-rebalance"),
        Bug::Kafka10284 => (&[P::StaticMemberKept], "static-members-survive-coordinator-failover"),
        Bug::Kafka13636 => (&[P::CommittedOffsetsKept], "offsets-outlive-a-long-rebalance"),
        Bug::Kip497 => (&[P::StrongIsr, P::ValidHighWatermark], "fast-failovers-lose-nothing-by-lookup-truncation"),
        Bug::Kip841 => (&[P::IsrJoinedByActive], "fenced-broker-stays-out-of-isr"),
        Bug::Kip903 => (&[P::StrongIsr, P::ValidHighWatermark], "old-fetch-does-not-readmit-wiped-broker"),
        Bug::Kip966 => (&[P::ElrHoldsHighWatermark], "survivable-faults-lose-nothing"),
        Bug::Kip996 => (&[P::AtMost], "returning-voter-does-not-depose-leader"),
        Bug::Kafka4529 => {
            (&[P::PollSkip, P::IntPollSkip, P::Unseen, P::LostWrite], "compaction-amid-failures-keeps-newest-records")
        }
        Bug::Kafka5231 => (&[P::LostWrite, P::AbortedRead], "paused-producer-is-fenced"),
        Bug::Kafka8351 => (&[P::CompactionKeepsMarkers], "compaction-keeps-outcomes-of-transactions"),
        Bug::Kafka9144 => (&[P::TransactionEpochs], "replaced-coordinator-ends-no-transaction"),
        Bug::EarlyOffsets => {
            (&[P::TransactionalOffsets, P::ExactlyOnce], "pipeline-processes-each-record-exactly-once")
        }
        Bug::Redpanda5090 => (
            &[P::TransactionMarkers, P::TransactionAtomicity, P::TransactionEpochs],
            "coordinator-loss-amid-a-commit-keeps-its-outcome",
        ),
        Bug::Kafka5376 => (&[P::TransactionIsolation, P::AbortedRead], "transactions-amid-failures-are-atomic"),
        Bug::EarlyRetention => (&[P::RetainedAsSet], "retention-amid-failures-deletes-only-old-records"),
        Bug::RacklessSnapshot => (&[P::QuorumStateMachineSafety], "returning-broker-catches-up-by-a-snapshot"),
        Bug::LostTimeout => (&[P::TransactionTimesOut], "abandoned-transaction-times-out"),
        Bug::Redpanda6018 => (&[P::LostWrite], "committed-transaction-outlives-its-coordinator"),
        Bug::Kafka7164 => {
            (&[P::LogMatching, P::LeaderCompleteness, P::StrongIsr], "killed-leader-truncates-unreplicated-records")
        }
        Bug::Kafka9491 => (&[P::HighWatermarkNotBelowStart], "follower-behind-retention-starts-over"),
        Bug::Kafka10706 => (&[P::NoProgress], "empty-epoch-does-not-block-followers"),
        Bug::Kafka10778 => (&[P::NoProgress], "failed-disk-moves-its-leaders"),
        Bug::Kafka13141 => (
            &[P::StrongIsr, P::ValidHighWatermark, P::NoProgress, P::LeaderCompleteness, P::LostWrite],
            "fast-failovers-lose-nothing-by-fetch-truncation",
        ),
        Bug::Kafka13194 => (&[P::CompactionBelowHighWatermark], "compaction-amid-failures-keeps-newest-records"),
        Bug::Kafka15583 => (
            &[P::ElrHoldsHighWatermark, P::MinInsyncHeld, P::LeaderCompleteness],
            "writes-below-min-insync-are-refused",
        ),
        Bug::BareLetter => (&[P::DeadLetterIntact], "failed-records-become-dead-letters"),
        Bug::DualWrite => (&[P::MessageKept], "outbox-survives-crashes-of-its-application"),
        Bug::UpdateBeforeSend => (&[P::MessageKept, P::KeyOrder], "outbox-survives-crashes-of-its-application"),
        Bug::OvertakingMessage => (&[P::KeyOrder], "pollers-share-one-outbox"),
        Bug::SwallowedDelivery => (&[P::MessageKept, P::KeyOrder], "failed-messages-are-stored-and-sent-again"),
        Bug::TwoPollers => (&[P::OneSender], "pollers-share-one-outbox"),
        Bug::BlockingBackoff => (&[P::GroupStuck], "long-waits-keep-a-listener-in-its-group"),
        Bug::DroppedPoll | Bug::EarlyCommit => (&[P::GroupMissed], "failed-records-become-dead-letters"),
        Bug::EarlyRetry => (&[P::RetryDelayed], "retry-topics-delay-no-other-record"),
        Bug::EndlessRetry => {
            (&[P::RetryDelayed, P::AttemptsBounded, P::DeadLetterIntact], "retry-topics-delay-no-other-record")
        }
        Bug::ExtraAttempt => (&[P::RetryDelayed, P::AttemptsBounded], "failed-records-become-dead-letters"),
        Bug::NoBackoff => (&[P::RetryDelayed], "failed-records-become-dead-letters"),
        Bug::ForgottenKeys => (&[P::KeyOrder], "dead-letters-keep-the-order-of-keys"),
        Bug::KeylessLetter => (&[P::DeadLetterIntact], "failed-records-become-dead-letters"),
        Bug::SwallowedFailure => (&[P::GroupMissed], "unwritten-dead-letters-hold-their-records"),
        Bug::RegistryEarlyAnswer => {
            (&[P::SchemaIdsKept, P::SchemasKept, P::SchemaVersionsKept], "registries-share-one-topic")
        }
        Bug::RegistryIdTwice => (&[P::SchemaIdsKept], "registries-share-one-topic"),
        Bug::RegistryLatestOnly => (&[P::SchemasCompatible], "registries-share-one-topic"),
        Bug::RegistryStaleCache => (&[P::RegistriesAgree], "registries-share-one-topic"),
        Bug::RegistryStaleLeader => {
            (&[P::SchemaVersionsKept, P::SchemasKept, P::SchemaIdsKept], "replaced-registry-leader-changes-no-answer")
        }
        Bug::RegistryStaleStart => (&[P::SchemasKept], "registries-share-one-topic"),
        Bug::RegistryVersionReused => (&[P::SchemaVersionsKept], "registries-share-one-topic"),
        Bug::VotePersistence => (
            &[
                P::QuorumVoteSafety,
                P::QuorumElectionSafety,
                P::QuorumSingleLeader,
                P::QuorumLogMatching,
                P::QuorumLeaderCompleteness,
                P::QuorumStateMachineSafety,
            ],
            "voter-keeps-its-vote-across-power-loss",
        ),
        Bug::StaleEligibleLeader => (&[P::ElrHoldsHighWatermark], "min-insync-change"),
    }
}

/// The explanation of a bug: its source, what it breaks, and how to see it.
pub(super) fn text(bug: Bug) -> String {
    let (breaks, scenario) = known(bug);
    let breaks: Vec<&str> = breaks.iter().map(|property| property.name()).collect();
    if bug.is_checker_only() {
        let (about, breaks, id) = (bug.about(), breaks.join(", "), bug.id());
        return format!(
            "With it, {about}.\nOnly the model checker plants it.\nBreaks: {breaks}\nNext: tribunal check {scenario} --bug {id}\n"
        );
    }
    let source = match bug.id().strip_prefix("KAFKA-") {
        Some(_) => format!("Reported as https://issues.apache.org/jira/browse/{}\n", bug.id()),
        None if bug.id().starts_with("KIP-") => {
            let number: String = bug.id()[4..].chars().take_while(char::is_ascii_digit).collect();
            format!("Fixed by KIP-{number}\n")
        }
        None => String::new(),
    };
    format!(
        "With it, {}.\n{source}Breaks: {}\nNext: tribunal run {scenario} --bug {} --seeds 0..100\n",
        bug.about(),
        breaks.join(", "),
        bug.id()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_language::files::catalog;

    #[test]
    fn every_bug_names_a_scenario_and_a_property() {
        for bug in Bug::of_scenarios() {
            let (breaks, scenario) = known(bug);
            assert!(!breaks.is_empty());
            assert!(
                catalog().any(|source| source.name() == format!("scenarios/catalog/{scenario}.toml")),
                "{scenario}"
            );
        }
    }
}
