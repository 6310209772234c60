//! The promises of a listener, whose process dies at any moment between the record, its next topic and the commit.

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_patterns::{BackOff, DeadLetters, Recovery, RetryTopics};

use crate::world::{Fate, World};

/// The records of each partition: key and fate.
fn records() -> impl Strategy<Value = Vec<Vec<(u8, Fate)>>> {
    let fate = prop_oneof![
        6 => Just(Fate::Works),
        2 => (1u32..4).prop_map(Fate::WorksAfter),
        1 => Just(Fate::Fails),
        1 => Just(Fate::Fatal),
    ];
    prop::collection::vec(prop::collection::vec((0u8..4, fate), 0..12), 1..3)
}

/// Chance, a number for each decision of the world.
fn chance() -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(any::<u8>(), 0..200)
}

fn back_off() -> BackOff {
    BackOff::fixed(Span::from_secs(1), 2)
}

fn dead_letter() -> Recovery {
    Recovery::DeadLetter(DeadLetters::new(i32::MAX))
}

fn in_order(replay: bool) -> Recovery {
    Recovery::InOrder { dead_letters: DeadLetters::new(i32::MAX), replay }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// `World` checks at each commit that every record below the offset is processed or in another topic.
    #[test]
    fn no_record_is_skipped_by_a_crash(records in records(), chance in chance(), recovery in 0..4) {
        let recovery = match recovery {
            0 => dead_letter(),
            1 => in_order(false),
            2 => in_order(true),
            _ => Recovery::RetryTopics(RetryTopics::new(back_off())),
        };
        let mut world = World::new(&records, recovery, back_off());
        world.run(chance);
        world.assert_all_are_dealt_with();
    }

    #[test]
    fn a_record_without_a_crash_is_tried_as_often_as_the_back_off_says(records in records()) {
        let mut world = World::new(&records, dead_letter(), back_off());
        world.run(Vec::new());
        for (source, fates) in records.iter().enumerate() {
            for (offset, (_, fate)) in fates.iter().enumerate() {
                let expected = match fate {
                    Fate::Works => 1,
                    Fate::WorksAfter(failures) => 3.min(failures + 1),
                    Fate::Fails => 3,
                    Fate::Fatal => 1,
                };
                prop_assert_eq!(world.attempts(source as i32, offset as i64), expected);
            }
        }
        prop_assert!(world.is_in_order_of_offsets());
    }

    #[test]
    fn what_follows_a_dead_letter_becomes_one(records in records(), chance in chance()) {
        let mut world = World::new(&records, in_order(false), back_off());
        world.run(chance);
        world.assert_all_are_dealt_with();
        prop_assert_eq!(world.overtaken(), None);
    }

    /// The failures have passed when the dead letters are replayed, so every key ends in its order.
    #[test]
    fn a_replay_in_order_ends_with_every_record_processed(records in records(), chance in chance()) {
        let mut world = World::new(&records, in_order(false), back_off());
        world.run(chance);
        world.mend();
        world.restart(in_order(true));
        world.run(Vec::new());
        world.assert_all_are_processed();
        prop_assert_eq!(world.overtaken(), None);
    }
}

/// The process dies after it has written a dead letter and before it could commit. Its successor begins at an old offset, and
/// gets the records before the dead letter a second time.
#[test]
fn a_record_from_before_a_dead_letter_does_not_follow_it() {
    let records = [vec![(1, Fate::Works), (1, Fate::Fails), (1, Fate::Works)]];
    let mut world = World::new(&records, in_order(false), back_off());
    world.run(Vec::new());
    world.committed.clear();
    world.restart(in_order(false));
    world.run(Vec::new());
    let letters = world.logs[&("orders-dlt".into(), 0)].len();
    assert_eq!((world.attempts(0, 0), world.attempts(0, 1), letters), (2, 3, 2));
}

#[test]
fn a_failing_record_pauses_its_partition_only() {
    let records = [vec![(0, Fate::Fails), (1, Fate::Works)], vec![(2, Fate::Works), (3, Fate::Works)]];
    let mut world = World::new(&records, dead_letter(), back_off());
    world.run(Vec::new());
    let order: Vec<_> = world.handled.iter().map(|(partition, offset)| (*partition, *offset)).collect();
    assert_eq!(order, [(0, 0), (1, 0), (1, 1), (0, 0), (0, 0), (0, 1)]);
}

#[test]
fn a_record_that_is_too_large_for_a_dead_letter_leaves_its_value_behind() {
    let mut world = World::new(&[vec![(0, Fate::Fails), (1, Fate::Works)]], dead_letter(), back_off());
    world.refuses_values = true;
    world.run(Vec::new());
    let letter = &world.logs[&("orders-dlt".into(), 0)][0];
    assert_eq!(letter.value, None);
    let size = letter.headers.iter().find(|header| header.key == tribunal_patterns::OMITTED).unwrap();
    assert_eq!(size.value.as_deref(), Some(&2i64.to_be_bytes()[..]));
    assert_eq!(world.committed[&("orders".into(), 0)], 2);
}
