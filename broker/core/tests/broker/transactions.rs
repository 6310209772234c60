//! Transactions end in one way, whichever broker fails.

use tribunal_protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnRequest, AddPartitionsToTxnTopic};
use tribunal_protocol::messages::describe_transactions_response::TransactionState;
use tribunal_protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic};
use tribunal_protocol::messages::offset_fetch_request::{
    OffsetFetchRequest, OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use tribunal_protocol::messages::{
    AddOffsetsToTxnRequest, DescribeTransactionsRequest, EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest,
    ListTransactionsRequest,
};
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Sampler, Str, Uuid, versions};
use tribunal_records::{BatchBuilder, BatchOptions, Batches, ControlType};

use super::support::Cluster;

const ID: Str = Str::from_static("tx");
const GROUP: Str = Str::from_static("payments");
const TRANSACTION: i8 = 1;

/// A producer's id and epoch.
type Producer = (i64, i16);

fn cluster() -> Cluster {
    let mut cluster = Cluster::new(3, |cfg| {
        cfg.groups.topic_partitions = 2;
        cfg.transactions.topic_partitions = 2;
    });
    cluster.create_topic(1, "orders", 3);
    cluster.until(|cluster| cluster.metadata(1, Some("orders")).topics[0].partitions[0].leader_id > 0);
    cluster
}

/// The coordinator of a key according to a broker, or its error.
fn found(cluster: &mut Cluster, at: u32, key: Str, key_type: i8) -> Result<u32, ErrorCode> {
    let request = FindCoordinatorRequest { coordinator_keys: vec![key], key_type, ..Default::default() };
    let ResponseBody::FindCoordinator(response) = cluster.ask(at, 4, request.into()) else { panic!() };
    match ErrorCode::from_code(response.coordinators[0].error_code) {
        ErrorCode::None => Ok(response.coordinators[0].node_id as u32),
        error => Err(error),
    }
}

fn coordinator(cluster: &mut Cluster, at: u32, key: Str, key_type: i8) -> u32 {
    cluster.until(|cluster| found(cluster, at, key.clone(), key_type).is_ok());
    found(cluster, at, key, key_type).unwrap()
}

fn init(cluster: &mut Cluster, at: u32) -> Result<Producer, ErrorCode> {
    let request = InitProducerIdRequest {
        transactional_id: Some(ID),
        transaction_timeout_ms: 20_000,
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    };
    let ResponseBody::InitProducerId(response) = cluster.ask(at, 5, request.into()) else { panic!() };
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::None => Ok((response.producer_id, response.producer_epoch)),
        error => Err(error),
    }
}

fn producer(cluster: &mut Cluster, at: u32) -> Producer {
    let got = std::cell::Cell::new((-1, -1));
    cluster.until(|cluster| init(cluster, at).map(|producer| got.set(producer)).is_ok());
    got.get()
}

fn add(cluster: &mut Cluster, at: u32, producer: Producer) -> ErrorCode {
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: ID,
        v3_and_below_producer_id: producer.0,
        v3_and_below_producer_epoch: producer.1,
        v3_and_below_topics: vec![AddPartitionsToTxnTopic { name: "orders".into(), partitions: vec![0] }],
        ..Default::default()
    };
    let ResponseBody::AddPartitionsToTxn(response) = cluster.ask(at, 3, request.into()) else { panic!() };
    let topic = &response.results_by_topic_v3_and_below[0];
    ErrorCode::from_code(topic.results_by_partition[0].partition_error_code)
}

fn end(cluster: &mut Cluster, at: u32, producer: Producer, committed: bool) -> ErrorCode {
    let request =
        EndTxnRequest { transactional_id: ID, producer_id: producer.0, producer_epoch: producer.1, committed };
    let ResponseBody::EndTxn(response) = cluster.ask(at, 4, request.into()) else { panic!() };
    ErrorCode::from_code(response.error_code)
}

fn described(cluster: &mut Cluster, at: u32) -> TransactionState {
    let request = DescribeTransactionsRequest { transactional_ids: vec![ID] };
    let ResponseBody::DescribeTransactions(mut response) = cluster.ask(at, 0, request.into()) else { panic!() };
    response.transaction_states.remove(0)
}

fn is(cluster: &mut Cluster, at: u32, state: &str) -> bool {
    *described(cluster, at).transaction_state == *state
}

/// The markers in the partition: whether committed, the producer, and the coordinator's epoch.
fn markers(cluster: &mut Cluster) -> Vec<(bool, Producer, i32)> {
    let topic = cluster.metadata(1, Some("orders")).topics.remove(0);
    let leader = topic.partitions[0].leader_id as u32;
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id: topic.topic_id, partitions, ..Default::default() }];
    let request = FetchRequest { max_bytes: 1 << 20, session_epoch: -1, topics, ..Default::default() };
    let ResponseBody::Fetch(response) = cluster.ask(leader, 16, request.into()) else { panic!() };
    let records = response.responses[0].partitions[0].records.clone().unwrap_or_default();
    let batches = Batches::new(records).map(Result::unwrap).filter(|batch| batch.header.attributes.is_control());
    batches
        .map(|batch| {
            assert!(batch.header.attributes.is_transactional());
            let record = batch.records().unwrap().next().unwrap().unwrap();
            let commit = ControlType::from_key(&record.key.unwrap()).unwrap() == ControlType::Commit;
            let epoch = i32::from_be_bytes(record.value.unwrap()[2..6].try_into().unwrap());
            (commit, (batch.header.producer_id, batch.header.producer_epoch), epoch)
        })
        .collect()
}

#[test]
fn the_first_find_coordinator_creates_the_topic_of_transactions() {
    let mut cluster = cluster();
    assert_eq!(found(&mut cluster, 1, ID, TRANSACTION), Err(ErrorCode::CoordinatorNotAvailable));
    let first = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let topic = cluster.metadata(1, Some("__transaction_state")).topics.remove(0);
    assert_eq!((topic.is_internal, topic.partitions.len()), (true, 2));
    assert_eq!(init(&mut cluster, first % 3 + 1), Err(ErrorCode::NotCoordinator));
}

#[test]
fn a_transaction_is_committed_with_a_marker_in_its_partition_and_the_next_one_aborted() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, at);
    assert_eq!(producer.1, 0);
    assert_eq!(add(&mut cluster, at, producer), ErrorCode::None);
    let open = described(&mut cluster, at);
    assert_eq!(
        (&*open.transaction_state, &*open.topics[0].topic, open.topics[0].partitions[0]),
        ("Ongoing", "orders", 0)
    );
    assert_eq!(end(&mut cluster, at, producer, true), ErrorCode::None);
    cluster.until(|cluster| is(cluster, at, "CompleteCommit"));
    assert_eq!(add(&mut cluster, at, producer), ErrorCode::None);
    assert_eq!(end(&mut cluster, at, producer, false), ErrorCode::None);
    cluster.until(|cluster| is(cluster, at, "CompleteAbort"));
    cluster.until(|cluster| markers(cluster).len() == 2);
    let written: Vec<(bool, Producer)> =
        markers(&mut cluster).into_iter().map(|(commit, by, _)| (commit, by)).collect();
    assert_eq!(written, [(true, producer), (false, producer)]);
    let request = ListTransactionsRequest { transactional_id_pattern: Some("t.".into()), ..Default::default() };
    let request = ListTransactionsRequest { duration_filter: -1, ..request };
    let ResponseBody::ListTransactions(listed) = cluster.ask(at, 2, request.into()) else { panic!() };
    assert_eq!(listed.transaction_states[0].transactional_id, ID);
}

#[test]
fn a_decision_is_carried_out_by_the_next_coordinator_once_the_partition_has_a_leader() {
    let mut cluster = cluster();
    let first = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, first);
    assert_eq!(add(&mut cluster, first, producer), ErrorCode::None);
    // The coordinator and perhaps the leader are gone at once after the decision.
    let conn = cluster.connect(first);
    let (producer_id, producer_epoch) = producer;
    let request = EndTxnRequest { transactional_id: ID, producer_id, producer_epoch, committed: true };
    cluster.send(conn, 4, request.into());
    cluster.kill(first);
    let other = first % 3 + 1;
    cluster.until(|cluster| found(cluster, other, ID, TRANSACTION).is_ok_and(|now| now != first));
    let second = found(&mut cluster, other, ID, TRANSACTION).unwrap();
    cluster.until(|cluster| is(cluster, second, "CompleteCommit") || is(cluster, second, "Ongoing"));
    if is(&mut cluster, second, "Ongoing") {
        // The decision was lost with the coordinator, and the producer asks again.
        cluster.until(|cluster| end(cluster, second, producer, true) == ErrorCode::None);
        cluster.until(|cluster| is(cluster, second, "CompleteCommit"));
    }
    cluster.start(first);
    cluster.until(|cluster| !cluster.metadata(second, Some("orders")).topics.is_empty());
    let written = markers(&mut cluster);
    assert!(!written.is_empty() && written.iter().all(|(commit, by, _)| *commit && *by == producer), "{written:?}");
    assert!(written.is_sorted_by_key(|(.., epoch)| *epoch), "a coordinator that was replaced wrote: {written:?}");
    cluster.until(|cluster| end(cluster, second, producer, true) == ErrorCode::None);
}

#[test]
fn a_transaction_that_nobody_ends_is_aborted_after_its_timeout() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, at);
    assert_eq!(add(&mut cluster, at, producer), ErrorCode::None);
    cluster.until(|cluster| is(cluster, at, "CompleteAbort"));
    assert_eq!(end(&mut cluster, at, producer, true), ErrorCode::ProducerFenced);
    let written = markers(&mut cluster);
    assert_eq!((written[0].0, written[0].1), (false, (producer.0, producer.1 + 1)));
}

#[test]
fn offsets_of_a_transaction_count_once_it_is_committed() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let groups = coordinator(&mut cluster, 1, GROUP, 0);
    let producer = producer(&mut cluster, at);
    cluster.until(|cluster| committed(cluster, groups, false) == Ok(-1));
    for (offset, commit, counts) in [(5, false, -1), (6, true, 6), (7, false, 6)] {
        let (producer_id, producer_epoch) = producer;
        let request = AddOffsetsToTxnRequest { transactional_id: ID, producer_id, producer_epoch, group_id: GROUP };
        cluster.until(|cluster| {
            let ResponseBody::AddOffsetsToTxn(added) = cluster.ask(at, 3, request.clone().into()) else { panic!() };
            added.error_code == 0
        });
        let before = committed(&mut cluster, groups, false);
        let partitions = vec![TxnOffsetCommitRequestPartition { committed_offset: offset, ..Default::default() }];
        let request = TxnOffsetCommitRequest {
            transactional_id: ID,
            group_id: GROUP,
            producer_id,
            producer_epoch,
            generation_id: -1,
            topics: vec![TxnOffsetCommitRequestTopic { name: "orders".into(), partitions }],
            ..Default::default()
        };
        let ResponseBody::TxnOffsetCommit(kept) = cluster.ask(groups, 3, request.into()) else { panic!() };
        assert_eq!(kept.topics[0].partitions[0].error_code, 0);
        assert_eq!(committed(&mut cluster, groups, false), before, "the transaction is open");
        assert_eq!(committed(&mut cluster, groups, true), Err(ErrorCode::UnstableOffsetCommit));
        assert_eq!(end(&mut cluster, at, producer, commit), ErrorCode::None);
        cluster.until(|cluster| committed(cluster, groups, true).is_ok());
        assert_eq!(committed(&mut cluster, groups, true), Ok(counts));
    }
    cluster.kill(groups);
    let other = groups % 3 + 1;
    cluster.until(|cluster| found(cluster, other, GROUP, 0).is_ok_and(|now| now != groups));
    let next = found(&mut cluster, other, GROUP, 0).unwrap();
    cluster.until(|cluster| committed(cluster, next, true) == Ok(6));
}

/// The offset that a group has committed for the topic's partition.
fn committed(cluster: &mut Cluster, at: u32, require_stable: bool) -> Result<i64, ErrorCode> {
    let topics =
        vec![OffsetFetchRequestTopics { name: "orders".into(), topic_id: Uuid::ZERO, partition_indexes: vec![0] }];
    let groups = vec![OffsetFetchRequestGroup { group_id: GROUP, topics: Some(topics), ..Default::default() }];
    let request = OffsetFetchRequest { groups, require_stable, ..Default::default() };
    let ResponseBody::OffsetFetch(response) = cluster.ask(at, 9, request.into()) else { panic!() };
    let group = &response.groups[0];
    let of_partition = group.topics.first().map_or(0, |topic| topic.partitions[0].error_code);
    match ErrorCode::from_code(if group.error_code == 0 { of_partition } else { group.error_code }) {
        ErrorCode::None => Ok(group.topics[0].partitions[0].committed_offset),
        error => Err(error),
    }
}

/// Sends a record of the producer's transaction to the partition's leader.
fn produce(cluster: &mut Cluster, version: i16, producer: Producer, sequence: i32) -> ErrorCode {
    let topic = cluster.metadata(1, Some("orders")).topics.remove(0);
    let options = BatchOptions {
        transactional: true,
        producer_id: producer.0,
        producer_epoch: producer.1,
        base_sequence: sequence,
        ..Default::default()
    };
    let mut builder = BatchBuilder::new(options);
    builder.append(0, None, Some(b"paid"), &[]);
    let by_id = version >= 13;
    let data = TopicProduceData {
        name: if by_id { Str::new() } else { "orders".into() },
        topic_id: if by_id { topic.topic_id } else { Uuid::ZERO },
        partition_data: vec![PartitionProduceData { index: 0, records: Some(builder.build()) }],
    };
    let request = ProduceRequest { transactional_id: Some(ID), acks: -1, timeout_ms: 2_000, topic_data: vec![data] };
    let leader = topic.partitions[0].leader_id as u32;
    let ResponseBody::Produce(response) = cluster.ask(leader, version, request.into()) else { panic!() };
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
}

#[test]
fn records_are_refused_unless_their_transaction_is_open_and_has_the_partition() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, at);
    assert_eq!(produce(&mut cluster, 11, producer, 0), ErrorCode::TransactionAbortable);
    assert_eq!(produce(&mut cluster, 10, producer, 0), ErrorCode::InvalidTxnState);
    assert_eq!(add(&mut cluster, at, producer), ErrorCode::None);
    assert_eq!(produce(&mut cluster, 11, (producer.0, producer.1 + 1), 0), ErrorCode::InvalidProducerEpoch);
    assert_eq!(produce(&mut cluster, 11, producer, 0), ErrorCode::None);
    assert_eq!(end(&mut cluster, at, producer, false), ErrorCode::None);
    cluster.until(|cluster| is(cluster, at, "CompleteAbort"));
    // This record was on its way when the transaction ended.
    assert_eq!(produce(&mut cluster, 11, producer, 1), ErrorCode::TransactionAbortable);
}

#[test]
fn the_first_records_of_a_transaction_wait_for_no_timer() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let (producer, before) = (producer(&mut cluster, at), cluster.now);
    assert_eq!((produce(&mut cluster, 13, producer, 0), cluster.now), (ErrorCode::None, before));
}

#[test]
fn a_leader_adds_its_partition_to_the_transaction_of_a_newer_producer() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, at);
    assert_eq!(produce(&mut cluster, 13, producer, 0), ErrorCode::None);
    assert!(is(&mut cluster, at, "Ongoing"));
    let request =
        EndTxnRequest { transactional_id: ID, producer_id: producer.0, producer_epoch: producer.1, committed: true };
    let ResponseBody::EndTxn(ended) = cluster.ask(at, 5, request.into()) else { panic!() };
    assert_eq!((ended.error_code, ended.producer_id, ended.producer_epoch), (0, producer.0, producer.1 + 1));
    cluster.until(|cluster| is(cluster, at, "CompleteCommit"));
    assert_eq!(produce(&mut cluster, 13, producer, 1), ErrorCode::InvalidProducerEpoch);
}

#[test]
fn requests_of_any_content_leave_a_coordinator_that_serves_others() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let producer = producer(&mut cluster, at);
    let apis = [
        ApiKey::InitProducerId,
        ApiKey::AddPartitionsToTxn,
        ApiKey::AddOffsetsToTxn,
        ApiKey::EndTxn,
        ApiKey::TxnOffsetCommit,
        ApiKey::WriteTxnMarkers,
        ApiKey::DescribeTransactions,
        ApiKey::ListTransactions,
    ];
    let g = &mut Sampler::new(7);
    for _ in 0..50 {
        for api in apis {
            for version in versions(api).iter() {
                let body = RequestBody::sample(api, version, g);
                let conn = cluster.connect(at);
                cluster.send(conn, version, body);
            }
        }
        cluster.pass_a_timer();
    }
    assert_eq!(cluster.halted(at), None);
    cluster.until(|cluster| add(cluster, at, producer) == ErrorCode::None);
}

#[test]
fn a_pattern_that_would_take_seconds_to_match_is_refused() {
    let mut cluster = cluster();
    let id = Str::from("x".repeat(32_000));
    let at = coordinator(&mut cluster, 1, id.clone(), TRANSACTION);
    let request = InitProducerIdRequest {
        transactional_id: Some(id),
        transaction_timeout_ms: 20_000,
        producer_id: -1,
        producer_epoch: -1,
        ..Default::default()
    };
    cluster.until(|cluster| {
        matches!(cluster.ask(at, 5, request.clone().into()), ResponseBody::InitProducerId(got) if got.error_code == 0)
    });
    for (pattern, error, count) in
        [("(?:.*x){4000}y", ErrorCode::InvalidRegularExpression, 0), ("x+", ErrorCode::None, 1)]
    {
        let transactional_id_pattern = Some(Str::from_static(pattern));
        let request = ListTransactionsRequest { transactional_id_pattern, duration_filter: -1, ..Default::default() };
        let ResponseBody::ListTransactions(listed) = cluster.ask(at, 2, request.into()) else { panic!() };
        assert_eq!((listed.error_code, listed.transaction_states.len()), (error.code(), count));
    }
}

#[test]
fn offsets_join_a_transaction_before_their_topic_exists() {
    let mut cluster = cluster();
    let at = coordinator(&mut cluster, 1, ID, TRANSACTION);
    let (producer_id, producer_epoch) = producer(&mut cluster, at);
    let group_id = Str::from_static("a");
    assert_eq!(tribunal_core::partition_of(&group_id, 2), 1);
    let request =
        AddOffsetsToTxnRequest { transactional_id: ID, producer_id, producer_epoch, group_id: group_id.clone() };
    let ResponseBody::AddOffsetsToTxn(added) = cluster.ask(at, 3, request.into()) else { panic!() };
    assert_eq!(added.error_code, 0);
    let groups = coordinator(&mut cluster, 1, group_id.clone(), 0);
    let topics = vec![TxnOffsetCommitRequestTopic { name: "orders".into(), partitions: vec![Default::default()] }];
    let request = TxnOffsetCommitRequest {
        transactional_id: ID,
        group_id,
        producer_id,
        producer_epoch,
        topics,
        ..Default::default()
    };
    cluster.until(|cluster| {
        let ResponseBody::TxnOffsetCommit(kept) = cluster.ask(groups, 3, request.clone().into()) else { panic!() };
        let error = ErrorCode::from_code(kept.topics[0].partitions[0].error_code);
        assert_ne!(error, ErrorCode::InvalidTxnState);
        error == ErrorCode::None
    });
}
