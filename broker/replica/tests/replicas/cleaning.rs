//! The cleaner's timer: when a replica compacts its log, and how far.

use tribunal_common::{CleanupPolicy, TruncationMode, timers};
use tribunal_records::{BatchBuilder, BatchOptions, Batches};

use super::fetching::wanted;
use super::support::World;

/// Two replicas of a compacted topic with a segment for each record.
fn world() -> World {
    let mut world = World::new(2, 1, TruncationMode::Fetch);
    world.set(|topic| {
        (topic.cleanup_policy, topic.segment_ms, topic.min_dirty_ratio_ppm) = (CleanupPolicy::Compact, 1, 0)
    });
    world
}

/// Writes records with one key.
fn overwrite(world: &mut World, records: usize) {
    for _ in 0..records {
        let mut batch = BatchBuilder::new(BatchOptions::default());
        batch.append(10 * world.end(1), Some(b"key"), Some(b"value"), &[]);
        world.produce_bytes(1, 1, batch.build());
        world.run();
    }
}

fn clean(world: &mut World) {
    for _ in 0..50 {
        world.sync(1);
        world.fire(1, timers::CLEANER);
    }
}

/// The offsets of the records that a consumer gets from the leader.
fn offsets(world: &mut World) -> Vec<i64> {
    let (mut found, mut next) = (Vec::new(), 0);
    while next < world.high_watermark(1) {
        let records = world.fetch(1, -1, wanted(next, -1, -1)).records.unwrap();
        assert!(!records.is_empty(), "nothing at {next}");
        for batch in Batches::new(records).map(Result::unwrap) {
            found.extend(batch.records().unwrap().map(|record| record.unwrap().offset));
            next = batch.header.next_offset();
        }
    }
    found
}

#[test]
fn the_cleaner_follows_the_high_watermark_and_rests_when_nothing_is_dirty() {
    let mut world = world();
    overwrite(&mut world, 4);
    world.held.insert(2);
    overwrite(&mut world, 3);
    clean(&mut world);
    assert_eq!(offsets(&mut world), [3]);
    world.held.clear();
    world.run();
    clean(&mut world);
    assert_eq!(offsets(&mut world), [5, 6], "the active segment replaces nothing");
    assert!(!world.is_set(1, timers::CLEANER));
}

#[test]
fn a_follower_takes_the_gaps_of_a_topic_that_is_no_longer_compacted() {
    let mut world = world();
    world.held.insert(2);
    world.elect(1, &[1]);
    overwrite(&mut world, 6);
    clean(&mut world);
    world.set_cleanup(1, CleanupPolicy::Delete);
    assert_eq!(offsets(&mut world), [4, 5]);
    world.held.clear();
    world.commit();
    world.run();
    world.end_waits();
    assert_eq!(world.end(2), 6);
}

#[test]
fn the_cleaner_keeps_its_timer_while_it_waits_for_a_sync() {
    let mut world = world();
    for _ in 0..4 {
        overwrite(&mut world, 1);
        world.sync(1);
    }
    (0..50).for_each(|_| world.fire(1, timers::CLEANER));
    assert!(
        world.replica(1).log.is_cleaning() && world.replica(1).log.is_syncing() && world.is_set(1, timers::CLEANER)
    );
}
