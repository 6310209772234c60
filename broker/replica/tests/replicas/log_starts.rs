//! DeleteRecords is answered once the ISR has the log start offset on disk, and that offset survives a crash (KIP-107).

use tribunal_common::{Obs, TruncationMode, timers};
use tribunal_protocol::{ErrorCode, ResponseBody};

use super::support::World;

const CHECKPOINT: &str = "log-start-offset-checkpoint";

/// Brokers with one partition of ten records in a single segment. Broker 1 leads.
fn filled(brokers: i32, min_isr: i32) -> World {
    let mut world = World::new(brokers, min_isr, TruncationMode::Fetch);
    for id in 1..=brokers {
        world.with(id, |replicas, _| replicas.all_opened());
    }
    for n in 0..10 {
        world.produce(1, -1, &n.to_string());
        settle(&mut world);
    }
    assert_eq!(world.high_watermark(1), 10);
    world
}

/// The same, with log start offset 6 on the leader.
fn deleted(brokers: i32) -> World {
    let mut world = filled(brokers, 1);
    world.delete_before(1, 6);
    world
}

fn settle(world: &mut World) {
    world.run();
    for _ in 0..2 {
        (1..=world.brokers()).for_each(|id| world.sync(id));
        world.end_waits();
        // A process that died has left calls unanswered.
        for id in 1..=world.brokers() {
            world.fire(id, timers::FETCHER_CALL);
            world.fire(id, timers::FETCHER_BACKOFF);
        }
        world.run();
    }
}

/// The error and the low watermark of a DeleteRecords, if it is answered.
fn answer(world: &World, asked: u32) -> Option<(ErrorCode, i64)> {
    let ResponseBody::DeleteRecords(response) = world.answers.get(&asked)? else { panic!("another answer") };
    let result = &response.topics[0].partitions[0];
    Some((ErrorCode::from_code(result.error_code), result.low_watermark))
}

fn start(world: &World, id: i32) -> i64 {
    world.replica(id).log.start_offset()
}

#[test]
fn deleted_records_stay_deleted_after_a_crash() {
    let mut world = deleted(1);
    world.sync(1);
    world.restart(1);
    assert_eq!((start(&world, 1), world.end(1), world.high_watermark(1)), (6, 10, 10));
    // The observations report the log start after all scanned batches.
    let moved = world.broker(1).fx.observed.iter().rposition(|obs| matches!(obs, Obs::LogStart { start: 6, .. }));
    let scanned = world.broker(1).fx.observed.iter().rposition(|obs| matches!(obs, Obs::Appended { .. }));
    assert!(moved > scanned && scanned.is_some());
    // The records also stay deleted after a second crash.
    world.restart(1);
    assert_eq!(start(&world, 1), 6);
}

#[test]
fn a_follower_keeps_its_log_start_through_a_crash() {
    let mut world = deleted(2);
    world.produce(1, -1, "tells the follower");
    settle(&mut world);
    assert_eq!(start(&world, 2), 6);
    world.sync(2);
    world.held.insert(1);
    world.restart(2);
    assert_eq!((start(&world, 2), world.end(2)), (6, 11));
}

#[test]
fn a_deletion_of_nothing_is_answered_at_once_and_writes_nothing() {
    let mut world = filled(2, 1);
    let asked = world.delete_before(1, 0);
    assert_eq!(answer(&world, asked), Some((ErrorCode::None, 0)));
    assert!(!world.paths(1).iter().any(|path| path.starts_with(CHECKPOINT)));
}

#[test]
fn an_acknowledged_deletion_survives_a_power_loss_of_every_replica() {
    for (seed, slow, offset) in (0..24).map(|n| (n as u64, 1 + n % 3, [6, 10][n as usize % 2])) {
        let mut world = filled(3, 2);
        // The syncs of an earlier deletion are under way, and do not cover the later one.
        world.delete_before(1, 3);
        world.end_waits();
        let asked = world.delete_before(1, offset);
        for step in 0.. {
            (1..=3).filter(|id| *id != slow).for_each(|id| world.sync(id));
            world.end_waits();
            world.end_waits();
            if answer(&world, asked).is_some() {
                break;
            }
            assert!(world.sync_one(slow), "nothing is left to wait for after {step} syncs");
        }
        assert_eq!(answer(&world, asked), Some((ErrorCode::None, offset)));
        for id in 1..=3 {
            world.lose_power(id, seed);
            assert_eq!(start(&world, id), offset, "broker {id}, seed {seed}");
        }
    }
}

#[test]
fn a_deletion_times_out_for_a_follower_but_not_for_the_leaders_disk() {
    for (brokers, expected) in [(1, (ErrorCode::None, 6)), (2, (ErrorCode::RequestTimedOut, 0))] {
        let mut world = filled(brokers, 1);
        let asked = world.delete_before(1, 6);
        world.fire(1, timers::DELETION_PARKED);
        assert_eq!(answer(&world, asked), None);
        world.sync(1);
        assert_eq!(answer(&world, asked), Some(expected));
    }
}

#[test]
fn a_deletion_is_acknowledged_by_a_shrunk_isr_only_if_that_is_large_enough() {
    for (min_isr, expected) in [(1, Some((ErrorCode::None, 6))), (2, None)] {
        let mut world = filled(2, min_isr);
        world.held.insert(2);
        let asked = world.delete_before(1, 6);
        world.sync(1);
        world.elect(1, &[1]);
        assert_eq!(answer(&world, asked), expected);
        assert_eq!(world.is_set(1, timers::DELETION_PARKED), expected.is_none());
    }
}

#[test]
fn a_deposed_leader_refuses_the_deletion_that_waits() {
    let mut world = filled(2, 1);
    let asked = world.delete_before(1, 6);
    world.elect(2, &[1, 2]);
    assert_eq!(answer(&world, asked), Some((ErrorCode::NotLeaderOrFollower, -1)));
}

#[test]
fn a_follower_joins_the_isr_only_with_the_log_start_on_disk() {
    for is_new_epoch in [false, true] {
        let mut world = filled(2, 1);
        world.held.insert(2);
        world.elect(1, &[1]);
        world.delete_before(1, 6);
        world.sync(1);
        if is_new_epoch {
            world.elect(1, &[1]);
        }
        world.held.clear();
        world.commit();
        (0..3).for_each(|_| world.end_waits());
        assert_eq!((start(&world, 2), world.proposals.len()), (6, 0));
        settle(&mut world);
        assert_eq!(world.proposals.len(), 1);
    }
}

#[test]
fn a_shutdown_writes_the_log_start_that_moved_while_the_file_was_replaced() {
    let mut world = deleted(1);
    world.delete_before(1, 8);
    world.with(1, |replicas, io| replicas.close(io));
    world.sync(1);
    assert!(world.broker(1).replicas.is_closed());
    world.lose_power(1, 0);
    assert_eq!(start(&world, 1), 8);
}

#[test]
fn a_log_that_is_truncated_to_its_start_keeps_it() {
    let mut world = filled(2, 1);
    world.delete_before(1, 10);
    settle(&mut world);
    world.held.insert(2);
    world.produce(1, 1, "is truncated");
    world.held.clear();
    world.elect(2, &[2]);
    world.run();
    world.sync(1);
    assert_eq!(world.replica(1).log.latest_epoch(), None);
    world.restart(1);
    assert_eq!((start(&world, 1), world.end(1)), (10, 10));
}

#[test]
fn a_recreated_topic_ignores_the_old_log_start() {
    let mut world = deleted(2);
    world.sync(1);
    // The partition leaves broker 1 and returns, with an empty log.
    world.state.replicas = vec![2];
    world.elect(2, &[2]);
    settle(&mut world);
    world.state.replicas = vec![1, 2];
    world.held.insert(2);
    world.elect(1, &[1]);
    for n in 0..9 {
        world.produce(1, 1, &n.to_string());
    }
    world.sync(1);
    world.restart(1);
    assert_eq!((start(&world, 1), world.end(1)), (0, 9));
}

#[test]
fn a_log_truncated_below_its_start_begins_at_the_truncation() {
    let mut world = deleted(2);
    world.produce(1, -1, "tells the follower");
    settle(&mut world);
    world.sync(2);
    // Broker 1 loses its disk, still leads, and writes three records of its own.
    world.restart_wiped(1);
    world.elect(1, &[1]);
    for n in 0..3 {
        world.produce(1, 1, &n.to_string());
    }
    settle(&mut world);
    for n in 0..9 {
        world.produce(1, 1, &n.to_string());
        settle(&mut world);
    }
    assert_eq!((world.log(2), start(&world, 2)), (world.log(1), 0));
    world.held.insert(1);
    world.restart(2);
    assert_eq!((start(&world, 2), world.end(2)), (0, 12));
}

#[test]
fn a_log_without_its_remaining_records_keeps_its_start() {
    let mut world = deleted(1);
    world.sync(1);
    let segment = world.paths(1).into_iter().find(|path| path.ends_with(".log")).expect("a segment");
    world.edit(1, &segment, |bytes| bytes.truncate(bytes.len() / 2));
    world.restart(1);
    assert_eq!((start(&world, 1), world.end(1)), (6, 6));
    world.produce(1, -1, "goes on");
    assert_eq!(world.end(1), 7);
}
