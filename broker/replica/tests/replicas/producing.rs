//! Produce: what an acknowledgement means.

use bytes::Bytes;
use tribunal_common::{CleanupPolicy, TruncationMode, timers};
use tribunal_protocol::messages::DescribeProducersRequest;
use tribunal_protocol::messages::describe_producers_request::TopicRequest;
use tribunal_protocol::messages::fetch_request::FetchPartition;
use tribunal_protocol::{ErrorCode, Str};
use tribunal_records::{Batch, BatchBuilder, BatchOptions, Compression, create_time};

use super::support::{PARTITION, World, batch_of, produce_request};

fn world(min_isr: i32) -> World {
    World::new(3, min_isr, TruncationMode::Fetch)
}

#[test]
fn acks_all_waits_until_every_in_sync_replica_has_the_record() {
    let mut world = world(2);
    world.held.insert(3);
    let asked = world.produce(1, -1, "a");
    world.run();
    assert_eq!((world.end(2), world.end(3), world.high_watermark(1)), (1, 0, 0));
    assert_eq!(world.produced(asked), None);
    world.held.clear();
    world.run();
    let answer = world.produced(asked).expect("answered");
    assert_eq!((answer.error_code, answer.base_offset, world.high_watermark(1)), (0, 0, 1));
}

#[test]
fn acks_1_is_answered_once_the_leader_has_the_record() {
    let mut world = world(2);
    world.held.extend([2, 3]);
    let asked = world.produce(1, 1, "a");
    assert_eq!(world.produced(asked).map(|answer| (answer.error_code, answer.base_offset)), Some((0, 0)));
    assert_eq!(world.high_watermark(1), 0);
}

#[test]
fn acks_0_is_appended_and_never_answered() {
    let mut world = world(2);
    let asked = world.produce(1, 0, "a");
    world.run();
    assert_eq!(world.produced(asked), None);
    assert_eq!([1, 2, 3].map(|id| world.end(id)), [1, 1, 1]);
}

#[test]
fn below_min_insync_replicas_acks_all_is_refused_and_nothing_is_appended() {
    let mut world = world(2);
    world.elect(1, &[1]);
    let asked = world.produce(1, -1, "a");
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(ErrorCode::NotEnoughReplicas.code()));
    assert_eq!(world.end(1), 0);
}

#[test]
fn below_min_insync_replicas_nothing_new_is_committed() {
    let mut world = world(2);
    world.elect(1, &[1]);
    world.held.extend([2, 3]);
    world.produce(1, 1, "a");
    world.run();
    assert_eq!((world.end(1), world.high_watermark(1)), (1, 0));
}

#[test]
fn an_isr_that_shrinks_below_the_minimum_acknowledges_nothing() {
    let mut world = world(3);
    world.held.insert(3);
    let asked = world.produce(1, -1, "a");
    world.run();
    // The controller removes broker 3 from the ISR. The remaining brokers have the record, but are too few for an
    // acknowledgement.
    world.state.isr = vec![1, 2];
    world.state.partition_epoch += 1;
    world.commit();
    world.run();
    assert_eq!((world.produced(asked), world.high_watermark(1)), (None, 0));
    world.fire(1, timers::PRODUCE_PARKED);
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(ErrorCode::RequestTimedOut.code()));
}

#[test]
fn a_deposed_leader_refuses_waiting_produces() {
    let mut world = world(2);
    world.held.extend([2, 3]);
    let asked = world.produce(1, -1, "a");
    world.held.clear();
    world.elect(2, &[2, 3]);
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(ErrorCode::NotLeaderOrFollower.code()));
}

#[test]
fn a_follower_takes_no_records_from_clients() {
    let mut world = world(2);
    let asked = world.produce(2, 1, "a");
    let answer = world.produced(asked).expect("answered");
    assert_eq!(answer.error_code, ErrorCode::NotLeaderOrFollower.code());
    assert_eq!((answer.current_leader.leader_id, answer.current_leader.leader_epoch), (1, 1));
    assert_eq!(world.end(2), 0);
}

#[test]
fn only_one_intact_batch_is_appended() {
    let mut world = world(2);
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(1, None, Some(b"a"), &[]);
    let batch = builder.build();
    let mut damaged = batch.to_vec();
    *damaged.last_mut().expect("bytes") ^= 1;
    let cases = [
        (Bytes::new(), ErrorCode::InvalidRecord),
        (damaged.into(), ErrorCode::CorruptMessage),
        // Kafka's reader sees no whole batch in it.
        (batch.slice(..batch.len() - 1), ErrorCode::InvalidRecord),
        ([&batch[..], &batch[..]].concat().into(), ErrorCode::InvalidRecord),
    ];
    for (bytes, error) in cases {
        let asked = world.produce_bytes(1, 1, bytes);
        assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(error.code()));
        assert_eq!(world.end(1), 0);
    }
}

fn of_one(timestamp: i64) -> Bytes {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(timestamp, None, Some(b"a"), &[]);
    builder.build()
}

#[test]
fn a_partial_second_batch_is_dropped() {
    let mut world = world(1);
    let batch = of_one(1);
    let asked = world.produce_bytes(1, 1, [&batch[..], b"rubbish"].concat().into());
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(0));
    assert_eq!(world.replica(1).log.size(), batch.len() as u64);
}

#[test]
fn a_record_from_the_future_is_refused_by_its_index() {
    let mut world = world(1);
    let far = 1_000_000 + 3_600_000 + 1;
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(1, None, Some(b"a"), &[]);
    builder.append(far, None, Some(b"b"), &[]);
    for batch in [builder.build()].into_iter().flat_map(|plain| {
        let packed = Batch::validated(plain.clone()).unwrap().compressed(Compression::Zstd).bytes;
        [plain, packed]
    }) {
        let asked = world.produce_bytes(1, 1, batch);
        let answer = world.produced(asked).expect("answered");
        assert_eq!((answer.error_code, answer.log_start_offset), (ErrorCode::InvalidTimestamp.code(), 0));
        let places: Vec<i32> = answer.record_errors.iter().map(|error| error.batch_index).collect();
        assert_eq!(places, [1]);
        assert!(answer.error_message.is_some());
        assert_eq!(world.end(1), 0);
    }
    let asked = world.produce_bytes(1, 1, of_one(far - 1));
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(0));
}

#[test]
fn the_greatest_timestamp_comes_from_the_records() {
    let mut world = world(1);
    let asked = world.produce_bytes(1, 1, create_time(of_one(5), 777));
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(0));
    let right = of_one(5);
    let mut expected = right.to_vec();
    expected[12..16].copy_from_slice(&1i32.to_be_bytes());
    let fetched = world.fetch(
        1,
        2,
        FetchPartition { partition_max_bytes: 1 << 20, current_leader_epoch: 1, ..Default::default() },
    );
    assert_eq!(fetched.records.as_deref(), Some(&expected[..]));
}

#[test]
fn records_that_cannot_be_decompressed_are_refused() {
    let mut world = world(1);
    for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
        let good = Batch::validated(of_one(1)).unwrap().compressed(codec);
        let asked = world.produce_bytes(1, 1, good.bytes.clone());
        assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(0), "{codec:?}");
        let end = world.end(1);
        // The records are uncompressed, but the attributes say that they are compressed.
        let mut bad = of_one(1).to_vec();
        bad[22] = codec as u8;
        let crc = crc_fast::crc32_iscsi(&bad[21..]);
        bad[17..21].copy_from_slice(&crc.to_be_bytes());
        let asked = world.produce_bytes(1, 1, bad.into());
        let error = ErrorCode::UnknownServerError.code();
        assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(error), "{codec:?}");
        assert_eq!(world.end(1), end);
    }
}

#[test]
fn a_compacted_topic_refuses_records_without_key() {
    let mut world = world(1);
    world.set_cleanup(1, CleanupPolicy::Compact);
    let mut builder = BatchBuilder::new(BatchOptions::default());
    builder.append(1, Some(b""), Some(b"a"), &[]);
    builder.append(1, None, Some(b"b"), &[]);
    let asked = world.produce_bytes(1, 1, builder.build());
    let answer = world.produced(asked).expect("answered");
    assert_eq!((answer.error_code, answer.log_start_offset), (ErrorCode::InvalidRecord.code(), 0));
    let fault = "Compacted topic cannot accept message without key in topic partition orders-0";
    let told =
        answer.record_errors.iter().map(|record| (record.batch_index, record.batch_index_error_message.as_deref()));
    assert_eq!(told.collect::<Vec<_>>(), [(1, Some(fault))]);
    let message = format!(
        "One or more records have been rejected due to 1 record errors in total, and only showing the first three \
         errors at most: [RecordError(batchIndex=1, message='{fault}')]"
    );
    assert_eq!(answer.error_message.as_deref(), Some(message.as_str()));
    assert_eq!(world.end(1), 0);
    let mut keyed = BatchBuilder::new(BatchOptions::default());
    keyed.append(1, Some(b""), None, &[]);
    let asked = world.produce_bytes(1, 1, keyed.build());
    assert_eq!(world.produced(asked).map(|answer| answer.error_code), Some(0));
}

#[test]
fn every_replica_describes_producers() {
    let mut world = world(2);
    let options = BatchOptions { producer_id: 7, producer_epoch: 0, base_sequence: 0, ..Default::default() };
    let mut builder = BatchBuilder::new(options);
    builder.append(1, None, Some(b"a"), &[]);
    world.produce_bytes(1, -1, builder.build());
    world.run();
    let topic = TopicRequest { name: Str::from("orders"), partition_indexes: vec![0] };
    let request = DescribeProducersRequest { topics: vec![topic] };
    for id in [1, 2, 3] {
        let described = world.with(id, |replicas, _| replicas.describe_producers(&request));
        let partition = &described.topics[0].partitions[0];
        let producers: Vec<i64> = partition.active_producers.iter().map(|producer| producer.producer_id).collect();
        assert_eq!((partition.error_code, producers), (0, vec![7]), "broker {id}");
    }
}

/// KIP-110.
#[test]
fn an_old_request_may_have_every_codec_but_zstd() {
    use tribunal_records::Compression::{Gzip, Lz4, None, Snappy, Zstd};
    let mut world = World::new(1, 1, TruncationMode::Fetch);
    for (version, codec) in
        [6, 7].into_iter().flat_map(|version| [None, Gzip, Snappy, Lz4, Zstd].map(|codec| (version, codec)))
    {
        let batch = tribunal_records::Batch::validated(batch_of("a")).unwrap().compressed(codec);
        let mut request = produce_request(PARTITION, 1, batch.bytes);
        (request.topic_data[0].name, request.topic_data[0].topic_id) = ("orders".into(), Default::default());
        let asked = world.ask(1, version, request.into());
        let error = if (version, codec) == (6, Zstd) { ErrorCode::UnsupportedCompressionType } else { ErrorCode::None };
        assert_eq!(world.produced(asked).unwrap().error_code, error.code(), "{codec:?} in version {version}");
    }
}

#[test]
fn a_topic_with_a_compression_type_has_every_batch_in_that_codec() {
    use Compression::{Gzip, Lz4, None, Snappy, Zstd};
    const CODECS: [Compression; 5] = [None, Gzip, Snappy, Lz4, Zstd];
    let value = "a".repeat(2_000);
    let plain = Batch::validated(batch_of(&value)).unwrap();
    for (sent, kept) in CODECS.into_iter().flat_map(|sent| CODECS.map(|kept| (sent, kept))) {
        let mut world = World::new(1, 1, TruncationMode::Fetch);
        world.set(|settings| settings.compression = Some(kept));
        world.produce_bytes(1, 1, plain.compressed(sent).bytes);
        let stored = Batch::validated(world.contents(1, "orders-0/00000000000000000000.log").into()).unwrap();
        assert_eq!(stored.header.attributes.compression(), Ok(kept));
        let record = stored.decompressed_records().unwrap().next().unwrap().unwrap();
        assert_eq!(record.value.unwrap(), value, "{sent:?} as {kept:?}");
    }
}

#[test]
fn a_batch_that_is_too_large_in_the_codec_of_its_topic_is_refused() {
    let mut world = World::new(1, 1, TruncationMode::Fetch);
    world.set(|settings| (settings.compression, settings.max_message_bytes) = (Some(Compression::None), 1_000));
    let small = Batch::validated(batch_of(&"a".repeat(2_000))).unwrap().compressed(Compression::Gzip);
    let asked = world.produce_bytes(1, 1, small.bytes);
    assert_eq!((world.produced(asked).unwrap().error_code, world.end(1)), (ErrorCode::MessageTooLarge.code(), 0));
}
