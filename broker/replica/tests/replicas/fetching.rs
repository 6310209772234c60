//! Fetch: the answers to followers and consumers.

use tribunal_common::{TruncationMode, timers};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::fetch_request::FetchPartition;

use super::support::World;

fn world() -> World {
    World::new(3, 2, TruncationMode::Fetch)
}

pub(super) fn wanted(offset: i64, leader_epoch: i32, last_epoch: i32) -> FetchPartition {
    FetchPartition {
        fetch_offset: offset,
        current_leader_epoch: leader_epoch,
        last_fetched_epoch: last_epoch,
        partition_max_bytes: 1 << 20,
        ..Default::default()
    }
}

#[test]
fn consumers_read_to_the_high_watermark_and_followers_to_the_end() {
    let mut world = world();
    world.produce(1, -1, "a");
    world.run();
    world.held.extend([2, 3]);
    world.produce(1, 1, "b");
    let consumer = world.fetch(1, -1, wanted(0, 1, -1));
    let follower = world.fetch(1, 2, wanted(0, 1, -1));
    assert_eq!((consumer.high_watermark, follower.high_watermark), (1, 1));
    let bytes = |records: &Option<bytes::Bytes>| records.as_ref().map_or(0, |records| records.len());
    assert!(bytes(&consumer.records) > 0);
    assert_eq!(bytes(&follower.records), 2 * bytes(&consumer.records));
}

#[test]
fn a_new_high_watermark_does_not_end_a_followers_wait() {
    let mut world = world();
    world.produce(1, -1, "a");
    world.run();
    assert_eq!([1, 2, 3].map(|id| world.high_watermark(id)), [1, 0, 0]);
    world.produce(1, -1, "b");
    world.run();
    assert_eq!([1, 2, 3].map(|id| world.high_watermark(id)), [2, 1, 1]);
    world.end_waits();
    assert_eq!([1, 2, 3].map(|id| world.high_watermark(id)), [2, 2, 2]);
}

#[test]
fn a_fetch_in_another_epoch_is_refused_and_ignored() {
    let mut world = world();
    world.held.extend([2, 3]);
    world.produce(1, 1, "a");
    let stale = world.fetch(1, 2, wanted(1, 0, 1));
    assert_eq!(stale.error_code, ErrorCode::FencedLeaderEpoch.code());
    assert_eq!((stale.current_leader.leader_id, stale.current_leader.leader_epoch), (1, 1));
    let early = world.fetch(1, 2, wanted(1, 2, 1));
    assert_eq!(early.error_code, ErrorCode::UnknownLeaderEpoch.code());
    world.fetch(1, 3, wanted(1, 0, 1));
    assert_eq!(world.high_watermark(1), 0);
    // The same two fetches in the leader's epoch let the high watermark advance.
    world.fetch(1, 2, wanted(1, 1, 1));
    world.fetch(1, 3, wanted(1, 1, 1));
    assert_eq!(world.high_watermark(1), 1);
}

#[test]
fn a_diverging_fetch_gets_the_divergence_and_does_not_count() {
    let mut world = world();
    world.produce(1, -1, "a");
    world.run();
    world.elect(2, &[1, 2, 3]);
    world.run();
    world.held.extend([1, 3]);
    world.produce(2, 1, "b");
    // A follower's log has two records of epoch 1 where the leader's has one.
    let told = world.fetch(2, 3, wanted(2, 2, 1));
    assert_eq!((told.diverging_epoch.epoch, told.diverging_epoch.end_offset), (1, 1));
    assert!(told.records.is_none_or(|records| records.is_empty()));
    world.fetch(2, 1, wanted(2, 2, 1));
    assert_eq!(world.high_watermark(2), 1);
}

#[test]
fn offsets_outside_the_log_are_out_of_range() {
    let mut world = world();
    world.produce(1, -1, "a");
    world.run();
    for offset in [-1, 3] {
        let told = world.fetch(1, -1, wanted(offset, 1, -1));
        assert_eq!(told.error_code, ErrorCode::OffsetOutOfRange.code(), "{offset}");
    }
}

#[test]
fn a_broker_without_a_replica_cannot_fetch_as_follower() {
    let mut world = world();
    let told = world.fetch(1, 8, wanted(0, 1, -1));
    assert_eq!(told.error_code, ErrorCode::NotLeaderOrFollower.code());
}

/// Kafka sends no null there, and not every client reads one.
#[test]
fn a_refused_partition_has_empty_records() {
    let refused = world().fetch(1, -1, wanted(7, 1, -1));
    assert_eq!((refused.error_code, refused.records), (ErrorCode::OffsetOutOfRange.code(), Some(bytes::Bytes::new())));
}

#[test]
fn a_followers_timeout_begins_after_the_wait_that_it_allows() {
    let mut world = world();
    let allowed = world.with(2, |_, io| io.cfg.replica_fetch_wait + io.cfg.request_timeout);
    let calls = world.broker(2).fx.timers.iter().filter(|(timer, _)| timer.class == timers::FETCHER_CALL);
    assert_eq!(calls.map(|(_, after)| *after).collect::<Vec<_>>(), [allowed]);
}

#[test]
fn a_log_directory_is_described_with_the_size_of_each_replica() {
    let mut world = world();
    world.produce(1, -1, "a");
    world.run();
    let size = world.fetch(1, -1, wanted(0, 1, -1)).records.unwrap().len() as i64;
    let all = tribunal_protocol::messages::DescribeLogDirsRequest { topics: None };
    let described = world.with(1, |replicas, io| replicas.describe_log_dirs(all, io));
    let partition = &described.results[0].topics[0].partitions[0];
    assert_eq!((partition.partition_size, partition.offset_lag), (size, 0));
}
