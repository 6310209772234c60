//! The errors that a hunt injects: what Apache Kafka returns, by API and version.
//!
//! Each row's comment names its source in Kafka's repository, as of release 4.1.1. "Listed" means the
//! possible error codes in the documentation of the API's response class in `org.apache.kafka.common.requests`.
//!
//! An error is here only if a passing condition explains it and leaves no trace, such as a leader that has moved away and back.
//! Errors that imply a new state, such as ILLEGAL_GENERATION and FENCED_LEADER_EPOCH, come from an event that really changes
//! it. REPLICA_NOT_AVAILABLE is missing because brokers since 2.6 do not return it to a consumer.

use std::ops::RangeInclusive;

use tribunal_protocol::ErrorCode;
use tribunal_service::run::observed::Request;

use super::effect::Effect::{Burst, Error, ErrorAfter, Outlasting, Refused};
use super::effect::{Effect, FORCES_ABORT, Scope};

/// What a request must be like for Kafka to return the error.
#[derive(Clone, Copy)]
enum When {
    Always,
    AcksAll,
    AcksOne,
    AsksForLatest,
    HasLeaderEpoch,
    /// A member that is lost while it joins holds up its group for a session, whatever the program does.
    IsNoMember,
    NamesTopics,
    NoTransactionalId,
    /// It asks for stable offsets (KIP-447).
    RequiresStable,
    TransactionalId,
}

use When::*;

/// The API, its versions, the kind of request, the error, and its rank. Low ranks are tried first.
type Row = (&'static str, RangeInclusive<i16>, When, Effect, u32);

const LAST: i16 = i16::MAX;
const ANY: RangeInclusive<i16> = 0..=LAST;
const CONCURRENT: Effect = Error(ErrorCode::ConcurrentTransactions);
const LOADING: Effect = Error(ErrorCode::CoordinatorLoadInProgress);
const MOVED: Effect = Error(ErrorCode::NotCoordinator);
const NOT_LEADER: Effect = Error(ErrorCode::NotLeaderOrFollower);
const TIMED_OUT: Effect = ErrorAfter(ErrorCode::RequestTimedOut);
const UNAVAILABLE: Effect = Error(ErrorCode::CoordinatorNotAvailable);

/// A correct program survives these.
const TRANSIENT: &[Row] = &[
    // Listed.
    ("Produce", ANY, Always, NOT_LEADER, 8),
    ("Produce", 0..=12, Always, Error(ErrorCode::UnknownTopicOrPartition), 77),
    ("Produce", 13..=LAST, Always, Error(ErrorCode::UnknownTopicId), 77),
    ("Produce", ANY, AcksAll, Burst(ErrorCode::NotEnoughReplicas), 12),
    ("Produce", ANY, AcksAll, Error(ErrorCode::NotEnoughReplicas), 41),
    ("Produce", ANY, AcksAll, ErrorAfter(ErrorCode::NotEnoughReplicasAfterAppend), 43),
    // DelayedProduce.scala: the followers are late, or the leader changes while it waits for them.
    ("Produce", ANY, AcksAll, TIMED_OUT, 21),
    ("Produce", ANY, AcksAll, ErrorAfter(ErrorCode::NotLeaderOrFollower), 22),
    // `ReplicaManager.handleProduceAppend`, while the previous transaction completes. Older versions get NOT_ENOUGH_REPLICAS.
    ("Produce", 12..=LAST, TransactionalId, CONCURRENT, 38),
    // ProduceResponse.json.
    ("Produce", 4..=LAST, Always, Error(ErrorCode::KafkaStorageError), 64),
    // An unexpected exception in `ReplicaManager.appendToLocalLog`. Clients do not retry, so the transaction must abort.
    ("Produce", 3..=LAST, TransactionalId, Error(FORCES_ABORT), 2),
    ("Produce", 3..=LAST, TransactionalId, ErrorAfter(FORCES_ABORT), 2),
    // Listed. The versions are those of FetchRequest.json and FetchResponse.json.
    ("Fetch", ANY, Always, NOT_LEADER, 16),
    ("Fetch", 0..=12, Always, Error(ErrorCode::UnknownTopicOrPartition), 51),
    ("Fetch", 13..=LAST, Always, Error(ErrorCode::UnknownTopicId), 51),
    ("Fetch", 6..=LAST, Always, Error(ErrorCode::KafkaStorageError), 62),
    ("Fetch", 9..=LAST, HasLeaderEpoch, Error(ErrorCode::UnknownLeaderEpoch), 72),
    // Listed. `Partition.fetchOffsetForTimestamp` always knows the earliest offset.
    ("ListOffsets", ANY, Always, NOT_LEADER, 37),
    ("ListOffsets", 1..=4, AsksForLatest, Error(ErrorCode::LeaderNotAvailable), 78),
    ("ListOffsets", 5..=LAST, AsksForLatest, Error(ErrorCode::OffsetNotAvailable), 78),
    // Listed. CoordinatorOperationExceptionHelper.java reports a write that timed out as COORDINATOR_NOT_AVAILABLE.
    ("OffsetCommit", ANY, Always, MOVED, 14),
    ("OffsetCommit", ANY, Always, Burst(ErrorCode::CoordinatorLoadInProgress), 27),
    ("OffsetCommit", ANY, Always, LOADING, 39),
    ("OffsetCommit", ANY, Always, ErrorAfter(ErrorCode::CoordinatorNotAvailable), 55),
    ("OffsetCommit", ANY, Always, UNAVAILABLE, 64),
    // The same. KafkaApis.scala hides a loading coordinator from versions 0 and 1 (KAFKA-7296).
    ("TxnOffsetCommit", ANY, Always, MOVED, 14),
    ("TxnOffsetCommit", 2..=LAST, Always, Burst(ErrorCode::CoordinatorLoadInProgress), 27),
    ("TxnOffsetCommit", 2..=LAST, Always, LOADING, 39),
    ("TxnOffsetCommit", ANY, Always, ErrorAfter(ErrorCode::CoordinatorNotAvailable), 55),
    ("TxnOffsetCommit", ANY, Always, UNAVAILABLE, 64),
    // Listed.
    ("AddOffsetsToTxn", ANY, Always, MOVED, 46),
    ("AddOffsetsToTxn", ANY, Always, LOADING, 71),
    ("AddOffsetsToTxn", ANY, Always, UNAVAILABLE, 96),
    ("AddPartitionsToTxn", ANY, Always, MOVED, 46),
    ("AddPartitionsToTxn", ANY, Always, LOADING, 71),
    ("AddPartitionsToTxn", ANY, Always, UNAVAILABLE, 96),
    ("ConsumerGroupHeartbeat", ANY, Always, MOVED, 44),
    ("ConsumerGroupHeartbeat", ANY, Always, LOADING, 69),
    ("ConsumerGroupHeartbeat", ANY, Always, UNAVAILABLE, 94),
    ("EndTxn", ANY, Always, MOVED, 24),
    ("EndTxn", ANY, Always, LOADING, 49),
    ("EndTxn", ANY, Always, UNAVAILABLE, 74),
    ("FindCoordinator", ANY, Always, UNAVAILABLE, 47),
    ("Heartbeat", ANY, Always, MOVED, 56),
    ("Heartbeat", ANY, Always, UNAVAILABLE, 98),
    ("InitProducerId", ANY, TransactionalId, MOVED, 40),
    ("InitProducerId", ANY, TransactionalId, LOADING, 65),
    ("InitProducerId", ANY, TransactionalId, UNAVAILABLE, 90),
    ("OffsetFetch", ANY, Always, LOADING, 32),
    // OffsetMetadataManager.java, while a transaction with offsets completes.
    ("OffsetFetch", 7..=LAST, RequiresStable, Error(ErrorCode::UnstableOffsetCommit), 33),
    // TransactionCoordinator.scala, while an earlier change of the transaction is being written.
    ("AddOffsetsToTxn", ANY, Always, CONCURRENT, 38),
    ("AddPartitionsToTxn", ANY, Always, CONCURRENT, 38),
    ("EndTxn", ANY, Always, CONCURRENT, 70),
    ("InitProducerId", ANY, TransactionalId, CONCURRENT, 70),
    // RPCProducerIdManager.java, while it waits for a block of ids.
    ("InitProducerId", ANY, NoTransactionalId, LOADING, 50),
    // GroupCoordinatorService.java and CoordinatorRuntime.java.
    ("JoinGroup", ANY, IsNoMember, MOVED, 44),
    ("JoinGroup", ANY, IsNoMember, LOADING, 69),
    ("JoinGroup", ANY, IsNoMember, UNAVAILABLE, 94),
    ("SyncGroup", ANY, Always, MOVED, 56),
];

/// A service may stop at these, but must not drop the record in silence. Java's producer splits a batch that is too large, and
/// retries its parts, so INVALID_RECORD comes first. Both are listed.
const REFUSALS: &[Row] = &[
    ("Produce", 8..=LAST, Always, Refused(ErrorCode::InvalidRecord), 3),
    ("Produce", ANY, Always, Refused(ErrorCode::MessageTooLarge), 4),
];

/// The sends that are refused for good in a command whose records are counted.
const REFUSALS_OF_COMMANDS: &[Row] = &[
    ("Produce", 8..=LAST, Always, Refused(ErrorCode::InvalidRecord), 3),
    ("Produce", 0..=7, Always, Refused(ErrorCode::MessageTooLarge), 3),
];
const OUTLASTING: &[Row] = &[
    ("Produce", ANY, AcksAll, Outlasting(ErrorCode::NotEnoughReplicas), 24),
    ("Produce", ANY, AcksOne, Outlasting(ErrorCode::NotLeaderOrFollower), 24),
];

/// Some clients do not retry these, so they need `--all-faults`.
const UNRETRIED: &[Row] = &[
    // Listed.
    ("Fetch", ANY, Always, Error(ErrorCode::TopicAuthorizationFailed), 40),
    ("OffsetCommit", ANY, Always, Error(ErrorCode::GroupAuthorizationFailed), 40),
    ("Produce", ANY, Always, Error(ErrorCode::MessageTooLarge), 12),
    ("Produce", ANY, Always, Error(ErrorCode::TopicAuthorizationFailed), 40),
    // Listed. librdkafka does not ask again, and its partitions stall.
    ("OffsetFetch", ANY, Always, MOVED, 57),
    ("OffsetFetch", ANY, Always, UNAVAILABLE, 82),
    // Listed, from a broker that does not know a new topic yet. Only ZooKeeper mode gave LEADER_NOT_AVAILABLE to a whole topic.
    ("Metadata", ANY, NamesTopics, Error(ErrorCode::UnknownTopicOrPartition), 49),
    // Listed.
    ("CreateTopics", ANY, Always, TIMED_OUT, 35),
    ("DeleteGroups", ANY, Always, ErrorAfter(ErrorCode::CoordinatorNotAvailable), 35),
    ("DeleteRecords", ANY, Always, TIMED_OUT, 35),
    ("DeleteTopics", ANY, Always, TIMED_OUT, 35),
    // ForwardingManager.scala, if the controller does not respond.
    ("AlterConfigs", ANY, Always, TIMED_OUT, 35),
    ("CreatePartitions", ANY, Always, TIMED_OUT, 35),
    ("IncrementalAlterConfigs", ANY, Always, TIMED_OUT, 35),
];

/// The errors that Kafka can return to this request, each with its rank.
pub(crate) fn returned_to(request: &Request, scope: Scope) -> Vec<(u32, Effect)> {
    let holds = |when: When| match when {
        _ if request.acks == Some(0) => false,
        Always => true,
        AcksAll => request.acks == Some(-1),
        AcksOne => request.acks == Some(1),
        AsksForLatest => request.asks_for_latest,
        HasLeaderEpoch => request.has_leader_epoch,
        IsNoMember => !request.is_member,
        NamesTopics => !request.topics.is_empty(),
        NoTransactionalId => request.groups.is_empty(),
        RequiresStable => request.requires_stable,
        TransactionalId => !request.groups.is_empty(),
    };
    // Without idempotence a retry can be overtaken.
    let may_reorder = |fault| fault == NOT_LEADER && request.api == "Produce" && !request.idempotent;
    let rows = TRANSIENT
        .iter()
        .chain(UNRETRIED.iter().filter(|_| scope.all))
        .chain(REFUSALS.iter().filter(|_| scope.refusals))
        .chain(REFUSALS_OF_COMMANDS.iter().filter(|_| scope.counts_records))
        .chain(OUTLASTING.iter().filter(|_| scope.counts_records && scope.is_simulated));
    rows.filter(|(api, versions, when, ..)| *api == request.api && versions.contains(&request.version) && holds(*when))
        .map(|&(.., fault, rank)| (if may_reorder(fault) { 1 } else { rank }, fault))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_depend_on_version_and_contents() {
        let errors = |api: &str, version, has_leader_epoch, groups| {
            let request = Request { api: api.into(), version, has_leader_epoch, groups, ..Request::default() };
            Vec::from_iter(returned_to(&request, Scope::default()).into_iter().map(|(_, fault)| fault))
        };
        assert_eq!(errors("Fetch", 5, false, vec![]), [NOT_LEADER, Error(ErrorCode::UnknownTopicOrPartition)]);
        assert_eq!(
            errors("Fetch", 13, false, vec![]),
            [NOT_LEADER, Error(ErrorCode::UnknownTopicId), Error(ErrorCode::KafkaStorageError)]
        );
        assert_eq!(errors("ConsumerGroupHeartbeat", 1, false, vec![]), [MOVED, LOADING, UNAVAILABLE]);
        assert_eq!(
            [11, 12].map(|version| errors("Produce", version, false, vec!["t".into()]).contains(&CONCURRENT)),
            [false, true]
        );
        assert!(errors("Fetch", 11, true, vec![]).contains(&Error(ErrorCode::UnknownLeaderEpoch)));
        assert!(!errors("TxnOffsetCommit", 1, false, vec![]).contains(&LOADING));
        assert!(errors("Produce", 7, false, vec!["t".into()]).contains(&Error(ErrorCode::UnknownServerError)));
        assert!(!errors("Produce", 7, false, vec![]).contains(&Error(ErrorCode::UnknownServerError)));
    }

    #[test]
    fn errors_depend_on_the_clients_settings() {
        let has =
            |request: Request, fault| returned_to(&request, Scope::default()).iter().any(|(_, one)| *one == fault);
        let produce = |acks| Request { api: "Produce".into(), acks: Some(acks), ..Request::default() };
        assert_eq!([1, -1].map(|acks| has(produce(acks), ErrorAfter(ErrorCode::NotLeaderOrFollower))), [false, true]);
        let metadata = Request { api: "Metadata".into(), topics: vec!["t".into()], ..Request::default() };
        assert_eq!(
            returned_to(&metadata, Scope { all: true, ..Scope::default() }),
            [(49, Error(ErrorCode::UnknownTopicOrPartition))]
        );
        let fetch =
            |requires_stable| Request { api: "OffsetFetch".into(), version: 7, requires_stable, ..Request::default() };
        assert_eq!(
            [false, true].map(|requires| has(fetch(requires), Error(ErrorCode::UnstableOffsetCommit))),
            [false, true]
        );
    }
}
