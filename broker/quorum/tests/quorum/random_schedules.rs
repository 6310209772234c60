//! Thousands of random schedules of deliveries, syncs, timers, resets, partitions, crashes and power losses. The
//! invariants hold after every event. Once all faults have ended, the quorum makes progress.

use crate::world::{Draws, World};
use proptest::prelude::*;
use tribunal_common::{Bug, Bugs};

fn run(voters: usize, observers: usize, steps: usize, seed: u64, schedule: Vec<u16>) -> World {
    let mut world = World::new(voters, observers, Bugs::NONE, Draws::new(schedule, seed));
    world.start_all();
    for _ in 0..steps {
        world.wild_step(true);
    }
    world.recover();
    world
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_500, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_in_any_schedule_and_the_quorum_recovers(
        voters in 1_usize..6,
        observers in 0_usize..2,
        steps in 50_usize..600,
        seed: u64,
        schedule in proptest::collection::vec(any::<u16>(), 0..300),
    ) {
        run(voters, observers, steps, seed, schedule);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 500, failure_persistence: None, ..ProptestConfig::default() })]

    /// The voter with the bad disks loses them at any time, also while it fetches what it has lost.
    #[test]
    fn a_voter_that_loses_its_disk_again_and_again_costs_nothing(
        steps in 50_usize..900,
        seed: u64,
        bad in 0_usize..3,
        schedule in proptest::collection::vec(any::<u16>(), 0..300),
    ) {
        let mut world = World::new(3, 0, Bugs::NONE, Draws::new(schedule, seed));
        world.doubt_disks();
        world.start_all();
        for _ in 0..steps {
            match world.draws.one_in(80) {
                true => world.wipe(bad),
                false => world.wild_step(true),
            }
        }
        world.recover();
    }
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn long_schedules_reach_every_tested_event() {
    let mut reached = std::collections::BTreeMap::new();
    for seed in 0..300 {
        let world = run(3, 1, 2_500, seed * 7_919 + 1, Vec::new());
        for (name, count) in world.truth.reached {
            *reached.entry(name).or_insert(0) += count;
        }
    }
    for name in [
        "appended",
        "log-start-moved",
        "log-truncated",
        "pre-vote-granted",
        "quorum-high-watermark-advanced",
        "quorum-leader-elected",
        "quorum-leader-resigned",
        "snapshot-installed",
        "snapshot-taken",
        "vote-granted",
    ] {
        assert!(reached.get(name).is_some_and(|n| *n > 20), "{name} hardly ever happened: {reached:?}");
    }
}

#[test]
#[ignore = "long; `.ci/run` runs it"]
fn an_unsynced_vote_elects_two_leaders_in_one_epoch() {
    let bugs = Bugs::NONE.with(Bug::VotePersistence);
    let hunt = |seed: u64| {
        std::panic::catch_unwind(|| {
            let mut world = World::new(3, 0, bugs, Draws::new(Vec::new(), seed * 6_151 + 1));
            world.truth.votes_are_durable = false;
            world.start_all();
            for _ in 0..4_000 {
                world.wild_step(true);
            }
        })
    };
    let why = |panic: Box<dyn std::any::Any + Send>| {
        panic.downcast_ref::<String>().cloned().unwrap_or_else(|| "no message".into())
    };
    let mut first_failures = (0..4_000).filter_map(|seed| hunt(seed).err()).map(why).take(5);
    assert!(first_failures.any(|why| why.contains("ElectionSafety")), "the planted bug was not found");
}
