//! The first records of a transaction, which its coordinator must confirm (KIP-890).

use std::collections::BTreeMap;

use tribunal_common::{Answer, TruncationMode};
use tribunal_contract::{ConnId, Lane, NodeId};
use tribunal_protocol::messages::produce_request::{PartitionProduceData, ProduceRequest, TopicProduceData};
use tribunal_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest,
};
use tribunal_protocol::{ErrorCode, ResponseBody, Str};
use tribunal_records::{BatchBuilder, BatchOptions};
use tribunal_replica::Guarded;

use super::support::{PARTITION, World};

const PRODUCER: i64 = 7;
const VERSION: i16 = 13;

fn world() -> World {
    World::new(1, 1, TruncationMode::Fetch)
}

fn client(attempt: u32) -> ConnId {
    ConnId { initiator: NodeId(98), acceptor: NodeId(1), lane: Lane(8), attempt }
}

/// One record of each of these producers, given by id, epoch and sequence number.
fn request(batches: &[(i64, i16, i32)]) -> ProduceRequest {
    let data = batches.iter().zip(0..).map(|(&(producer_id, producer_epoch, base_sequence), index)| {
        let options =
            BatchOptions { transactional: true, producer_id, producer_epoch, base_sequence, ..Default::default() };
        let mut builder = BatchBuilder::new(options);
        builder.append(0, None, Some(b"paid"), &[]);
        PartitionProduceData { index, records: Some(builder.build()) }
    });
    let topic = TopicProduceData { topic_id: PARTITION.topic, partition_data: data.collect(), ..Default::default() };
    ProduceRequest { transactional_id: Some("tx".into()), acks: -1, timeout_ms: 1_000, topic_data: vec![topic] }
}

/// Sets the guard for a batch, as before the question to the coordinator.
fn guard(world: &mut World, epoch: i16, sequence: i32, bumps: bool) -> Option<Guarded> {
    let mut request = request(&[(PRODUCER, epoch, sequence)]);
    let (_, guarded) = world.with(1, |replicas, _| replicas.guard_produce(VERSION, &mut request, bumps))?;
    guarded.first().copied()
}

/// Whether the guard lets the transaction begin, once its coordinator has confirmed it.
fn confirm(world: &mut World, guarded: Guarded, epoch: i16, bumps: bool) -> ErrorCode {
    let producer = tribunal_replica::Beginner { id: PRODUCER, epoch, bumps };
    world.with(1, |replicas, _| replicas.confirm(guarded, producer).err().unwrap_or(ErrorCode::None))
}

fn produce(world: &mut World, batches: &[(i64, i16, i32)]) -> ErrorCode {
    let request = request(batches);
    let answer = world.with(1, |replicas, io| replicas.produce(client(1), VERSION, request, &BTreeMap::new(), io));
    let Answer::Now(ResponseBody::Produce(response)) = answer else { panic!("{answer:?}") };
    ErrorCode::from_code(response.responses[0].partition_responses[0].error_code)
}

/// Ends the producer's transaction.
fn mark(world: &mut World, producer_epoch: i16) {
    assert_eq!(write_marker(world, producer_epoch, false), ErrorCode::None);
}

fn write_marker(world: &mut World, producer_epoch: i16, ends_epoch: bool) -> ErrorCode {
    let marker = WritableTxnMarker {
        producer_id: PRODUCER,
        producer_epoch,
        transaction_result: true,
        topics: vec![WritableTxnMarkerTopic { name: Str::from_static("orders"), partition_indexes: vec![0] }],
        coordinator_epoch: 1,
        ends_epoch,
    };
    let request = WriteTxnMarkersRequest { markers: vec![marker] };
    let (answer, _) = world.with(1, |replicas, io| replicas.write_txn_markers(client(2), request, |_, _| None, io));
    let Answer::Now(ResponseBody::WriteTxnMarkers(response)) = answer else { panic!("{answer:?}") };
    ErrorCode::from_code(response.markers[0].topics[0].partitions[0].error_code)
}

#[test]
fn a_marker_may_be_repeated_until_the_next_transaction_has_records() {
    let mut world = world();
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 0)]), ErrorCode::None);
    assert_eq!([1, 1].map(|epoch| write_marker(&mut world, epoch, true)), [ErrorCode::None; 2]);
    assert_eq!(produce(&mut world, &[(PRODUCER, 1, 0)]), ErrorCode::None);
    assert_eq!(
        [1, 2].map(|epoch| write_marker(&mut world, epoch, true)),
        [ErrorCode::InvalidProducerEpoch, ErrorCode::None]
    );
}

#[test]
fn a_later_batch_does_not_overtake_the_first_one() {
    let mut world = world();
    // The coordinator is not there when it is asked about the first batch, and it is when it is asked about the second.
    guard(&mut world, 0, 5, false).expect("guarded");
    let second = guard(&mut world, 0, 6, false).expect("guarded");
    assert_eq!(confirm(&mut world, second, 0, false), ErrorCode::None);
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 6)]), ErrorCode::OutOfOrderSequenceNumber);
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 5)]), ErrorCode::None);
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 6)]), ErrorCode::None);
    assert_eq!(guard(&mut world, 0, 7, false), None, "the transaction has begun");
}

#[test]
fn a_producer_with_an_epoch_for_each_transaction_begins_at_0() {
    let mut world = world();
    guard(&mut world, 3, 1, true).expect("guarded");
    assert_eq!(produce(&mut world, &[(PRODUCER, 3, 1)]), ErrorCode::OutOfOrderSequenceNumber);
    guard(&mut world, 3, 0, true).expect("guarded");
    assert_eq!(produce(&mut world, &[(PRODUCER, 3, 0)]), ErrorCode::None);
}

#[test]
fn a_marker_ends_the_transaction_whose_confirmation_is_on_its_way() {
    let mut world = world();
    let guarded = guard(&mut world, 0, 0, false).expect("guarded");
    mark(&mut world, 0);
    assert_eq!(confirm(&mut world, guarded, 0, false), ErrorCode::InvalidTxnState);
    let late = guard(&mut world, 0, 0, false).expect("guarded");
    mark(&mut world, 1);
    assert_eq!(confirm(&mut world, late, 0, false), ErrorCode::InvalidProducerEpoch);
}

#[test]
fn the_guard_of_the_next_transaction_does_not_confirm_the_last_one() {
    let mut world = world();
    let last = guard(&mut world, 0, 0, false).expect("guarded");
    mark(&mut world, 0);
    let next = guard(&mut world, 0, 1, false).expect("guarded");
    assert_eq!(
        [last, next].map(|one| confirm(&mut world, one, 0, false)),
        [ErrorCode::InvalidTxnState, ErrorCode::None]
    );
}

#[test]
fn the_refusal_of_a_fenced_epoch_leaves_the_guard_of_the_newest_one() {
    let mut world = world();
    let [fenced, newest] = [0, 1].map(|epoch| guard(&mut world, epoch, 0, true).expect("guarded"));
    let producer = tribunal_replica::Beginner { id: PRODUCER, epoch: 0, bumps: true };
    world.with(1, |replicas, _| replicas.lift_guard(fenced, producer));
    assert_eq!(confirm(&mut world, newest, 1, true), ErrorCode::None);
}

#[test]
fn the_last_stable_offset_is_not_below_the_log_start() {
    let mut world = world();
    assert_eq!([0, 1, 2].map(|sequence| produce(&mut world, &[(PRODUCER, 0, sequence)])), [ErrorCode::None; 3]);
    assert_eq!(world.replica(1).last_stable_offset(), 0);
    world.delete_before(1, 2);
    assert_eq!(world.replica(1).last_stable_offset(), 2);
}

#[test]
fn a_marker_leaves_the_next_transaction_of_its_epoch_alone() {
    let mut world = world();
    guard(&mut world, 0, 0, true).expect("guarded");
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 0)]), ErrorCode::None);
    // The producer knows its next epoch before the marker, which has the same one, is written.
    let next = guard(&mut world, 1, 0, true).expect("guarded");
    mark(&mut world, 1);
    assert_eq!(confirm(&mut world, next, 1, true), ErrorCode::None);
    assert_eq!(produce(&mut world, &[(PRODUCER, 1, 0)]), ErrorCode::None);
}

#[test]
fn a_leader_of_another_epoch_cannot_know_whether_the_transaction_has_ended() {
    let mut world = world();
    let guarded = guard(&mut world, 0, 0, true).expect("guarded");
    world.elect(1, &[1]);
    assert_eq!(confirm(&mut world, guarded, 0, true), ErrorCode::NotLeaderOrFollower);
}

#[test]
fn transactional_records_of_several_producers_are_refused() {
    let mut world = world();
    assert_eq!(produce(&mut world, &[(PRODUCER, 0, 0), (8, 0, 0)]), ErrorCode::InvalidProducerIdMapping);
    assert_eq!(world.end(1), 0);
}

#[test]
fn a_partition_that_nobody_asked_about_is_not_confirmed() {
    let (mut world, request) = (world(), request(&[(PRODUCER, 0, 0)]));
    let mut others =
        |asked| world.with(1, |replicas, _| replicas.guard_others(VERSION, &request, true, &asked)).unwrap().1;
    assert_eq!(others([PARTITION].into()), []);
    assert_eq!(others([].into()).len(), 1);
}

#[test]
fn a_batch_that_another_one_replaces_does_not_hide_the_producer() {
    let mut request = request(&[(PRODUCER + 1, 0, 0), (PRODUCER, 0, 0)]);
    request.topic_data[0].partition_data[1].index = 0;
    let (producer, guarded) =
        world().with(1, |replicas, _| replicas.guard_produce(VERSION, &mut request, false)).unwrap();
    assert_eq!((producer.id, guarded.len()), (PRODUCER, 1));
}
