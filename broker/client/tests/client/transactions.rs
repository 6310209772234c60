//! The transactional producer against a scripted coordinator.

use tribunal_client::{GroupMetadata, ProducerConfig, TransactionError, TransactionEvent};
use tribunal_contract::NodeId;
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody};

use crate::world::{Brokers, Fault, ProducerClient, World, send_all};

/// A producer at this `transaction.version` whose first transaction is open.
fn begun(level: i16) -> (World, ProducerClient) {
    let mut world = World::new(Brokers::new(2, 2, 1), 1);
    world.brokers.transaction_version = level;
    let config = ProducerConfig { transactional_id: Some("shop".into()), ..ProducerConfig::new(world.brokers.nodes()) };
    let mut client = ProducerClient::new(config);
    client.producer.init_transactions(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Ready]);
    client.producer.begin_transaction(&mut world.io()).unwrap();
    (world, client)
}

fn events(world: &mut World, client: &mut ProducerClient) -> Vec<TransactionEvent> {
    world.run(client, 5_000);
    std::iter::from_fn(|| client.producer.next_transaction_event()).collect()
}

fn offset(world: &mut World, client: &mut ProducerClient, group: &str, next: i64) -> Result<(), TransactionError> {
    let group = GroupMetadata { group: group.into(), generation: 1, member: "member".into(), instance: None };
    client.producer.send_offsets(group, &[(("t".into(), 0), next, -1)], &mut world.io())
}

#[test]
fn offsets_that_are_added_while_others_are_in_flight_are_sent_too() {
    let (mut world, mut client) = begun(2);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    world.run(&mut client, 100);
    offset(&mut world, &mut client, "billing", 2).unwrap();
    offset(&mut world, &mut client, "billing", 3).unwrap();
    client.producer.commit_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Committed]);
    let sent = world.requests.iter().filter_map(|(.., body)| match body {
        RequestBody::TxnOffsetCommit(request) => Some(request.topics[0].partitions[0].committed_offset),
        _ => None,
    });
    assert_eq!(sent.collect::<Vec<_>>(), [1, 2, 3]);
}

#[test]
fn offsets_of_a_second_group_are_refused() {
    let (mut world, mut client) = begun(2);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    assert_eq!(offset(&mut world, &mut client, "audit", 2), Err(TransactionError::NotNow));
}

#[test]
fn offsets_that_are_refused_during_an_abort_do_not_end_the_producer() {
    let (mut world, mut client) = begun(2);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    world.run(&mut client, 100);
    world.brokers.script.push_back(Fault::Refuse(ErrorCode::IllegalGeneration));
    offset(&mut world, &mut client, "billing", 2).unwrap();
    client.producer.abort_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Aborted]);
    assert_eq!(world.count(ApiKey::TxnOffsetCommit), 2);
}

#[test]
fn an_abort_of_unsent_records_does_not_turn_the_next_commit_into_an_abort() {
    let (mut world, mut client) = begun(0);
    world.down.insert(NodeId(0));
    world.reset(NodeId(0));
    world.run(&mut client, 10);
    send_all(&mut world, &mut client, 1, &["a"]);
    world.run(&mut client, 2_000);
    client.producer.abort_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Aborted]);
    assert_eq!(world.count(ApiKey::AddPartitionsToTxn), 0);
    world.down.clear();
    client.producer.begin_transaction(&mut world.io()).unwrap();
    offset(&mut world, &mut client, "billing", 1).unwrap();
    client.producer.commit_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Committed]);
}

#[test]
fn a_transaction_that_its_coordinator_has_refused_is_aborted_without_end_txn() {
    let (mut world, mut client) = begun(0);
    // The abort asks once more.
    world.brokers.script.extend([Fault::Refuse(ErrorCode::GroupAuthorizationFailed); 2]);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    let refused = TransactionError::Abortable(ErrorCode::GroupAuthorizationFailed);
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Failed(refused)]);
    assert_eq!(client.producer.commit_transaction(&mut world.io()), Err(refused));
    client.producer.abort_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Aborted]);
    assert_eq!((world.count(ApiKey::AddOffsetsToTxn), world.count(ApiKey::EndTxn)), (2, 0));
}

#[test]
fn a_transaction_that_has_only_offsets_is_ended_at_its_coordinator() {
    for level in [0, 2] {
        let (mut world, mut client) = begun(level);
        offset(&mut world, &mut client, "billing", 1).unwrap();
        client.producer.commit_transaction(&mut world.io()).unwrap();
        assert_eq!(
            (events(&mut world, &mut client), world.count(ApiKey::EndTxn)),
            (vec![TransactionEvent::Committed], 1)
        );
    }
}

#[test]
fn a_transaction_whose_records_never_left_is_aborted_at_the_coordinator_that_knows_it() {
    let (mut world, mut client) = begun(0);
    world.down.insert(NodeId(1));
    world.reset(NodeId(1));
    send_all(&mut world, &mut client, 1, &["a"]);
    world.run(&mut client, 2_000);
    client.producer.abort_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Aborted]);
    assert_eq!([ApiKey::AddPartitionsToTxn, ApiKey::Produce, ApiKey::EndTxn].map(|api| world.count(api)), [1, 0, 1]);
}

#[test]
fn offsets_of_a_deleted_topic_fail_the_commit_and_let_the_abort_end() {
    let (mut world, mut client) = begun(2);
    world.brokers.script.extend([Fault::Refuse(ErrorCode::UnknownTopicOrPartition); 100]);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    client.producer.commit_transaction(&mut world.io()).unwrap();
    let deleted = TransactionError::Abortable(ErrorCode::UnknownTopicOrPartition);
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Failed(deleted)]);
    client.producer.abort_transaction(&mut world.io()).unwrap();
    assert_eq!(events(&mut world, &mut client), [TransactionEvent::Aborted]);
}

#[test]
fn every_broker_is_asked_about_a_coordinator_that_stays_busy() {
    let (mut world, mut client) = begun(2);
    offset(&mut world, &mut client, "billing", 0).unwrap();
    send_all(&mut world, &mut client, 0, &["a"]);
    world.run(&mut client, 500);
    world.requests.clear();
    world.brokers.script.extend([Fault::Refuse(ErrorCode::ConcurrentTransactions); 100]);
    offset(&mut world, &mut client, "billing", 1).unwrap();
    world.run(&mut client, 9_000);
    let searches = world.requests.iter().filter(|(.., body)| body.api_key() == ApiKey::FindCoordinator);
    assert_eq!(searches.map(|(_, node, _)| node.0).collect::<Vec<_>>(), [0, 1]);
}

#[test]
fn a_leader_that_gets_no_transaction_confirmed_is_doubted() {
    for error in [ErrorCode::ConcurrentTransactions, ErrorCode::NotEnoughReplicas] {
        let (mut world, mut client) = begun(2);
        send_all(&mut world, &mut client, 0, &["a"]);
        world.run(&mut client, 500);
        world.requests.clear();
        world.brokers.script.push_back(Fault::Refuse(error));
        send_all(&mut world, &mut client, 1, &["b"]);
        world.run(&mut client, 500);
        assert_eq!(world.count(ApiKey::Metadata), 1, "{error:?}");
    }
}
