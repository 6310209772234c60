//! Histories of one record in a share group. Locks last 10 s, and a record has three attempts.

use tribunal_contract::{Span, Time};
use tribunal_model::Property::{self, *};
use tribunal_model::share_groups::Acknowledgement::{self, *};
use tribunal_model::share_groups::{Delivery, Load, SharePartition};

const LIMIT: i16 = 3;

#[derive(Clone, Copy)]
enum Event {
    /// A member, the delivery count and the leader's epoch.
    Gets(&'static str, i16, i32),
    Asks(Acknowledgement),
    Confirmed(Acknowledgement),
    Disconnects,
    LostResponse,
    Waits(u64),
}

use Event::*;

fn delivery(member: &str, count: i16, leader_epoch: i32, at: Time) -> Delivery {
    let (load, lock) = (Load { at: Time(0), leader_epoch }, Span::from_secs(10));
    Delivery { member: member.into(), name: member.into(), load, asked: at, at, lock, count }
}

/// Member `a` gets the record from the leader of epoch 1. The events follow, a second apart.
fn after(events: &[Event]) -> (SharePartition, Option<Property>) {
    let (mut own, mut at, mut found) = (SharePartition::default(), Time(0), None);
    for event in [Gets("a", 1, 1)].iter().chain(events) {
        at += Span::from_secs(if let Waits(seconds) = event { *seconds } else { 1 });
        match *event {
            Gets(member, count, epoch) => found = found.or(own.deliver(0, delivery(member, count, epoch, at), LIMIT)),
            Asks(kind) => _ = own.acknowledge(0, &"a".into(), kind),
            Confirmed(kind) => {
                let delivery = own.acknowledge(0, &"a".into(), kind).unwrap();
                own.confirm(0, delivery, kind, at);
            }
            Disconnects => own.end_session("a".into(), at),
            LostResponse => own.lose_response(at),
            Waits(_) => {}
        }
    }
    (own, found.map(|(property, _)| property))
}

#[test]
fn a_locked_record_reaches_no_second_member() {
    assert_eq!(after(&[Waits(8), Gets("b", 2, 1)]).1, Some(OneOwnerPerGeneration));
    for end in [Waits(9), Asks(Release), Disconnects] {
        assert_eq!(after(&[end, Gets("b", 2, 1)]).1, None);
    }
    assert_eq!(after(&[Gets("b", 1, 2)]).1, None, "a new leader knows no locks");
}

#[test]
fn a_confirmed_record_does_not_return() {
    for kind in [Accept, Reject] {
        let found = [0, 1, 2].map(|epoch| after(&[Confirmed(kind), Gets("b", 1, epoch)]).1);
        assert_eq!(found, [None, Some(GroupRepeated), Some(GroupRepeated)], "only a replaced leader may not know");
        assert_eq!(after(&[Asks(kind), Gets("b", 2, 1)]).1, None);
    }
}

#[test]
fn attempts_are_counted_and_bounded() {
    let found = [1, 2, 3, 4].map(|count| after(&[Confirmed(Release), Gets("a", count, 2)]).1);
    assert_eq!(found, [Some(AttemptsBounded), None, None, Some(AttemptsBounded)]);
}

#[test]
fn a_record_with_attempts_left_must_come() {
    let is_owed = |events: &[Event]| after(events).0.is_owed((0, Time(0)), LIMIT);
    assert!(is_owed(&[]) && is_owed(&[Confirmed(Release), LostResponse]));
    assert!(!is_owed(&[Asks(Accept)]) && !is_owed(&[Gets("a", 3, 1)]) && !is_owed(&[LostResponse; 2]));
    let (mut own, _) = after(&[Confirmed(Release)]);
    assert_eq!(own.check_owed(0, LIMIT), None, "a group that gets nothing is stuck");
    own.deliver(2, delivery("a", 1, 1, Time(0)), LIMIT);
    assert!(own.is_owed((1, Time(0)), LIMIT));
    assert_eq!([0, 1].map(|offset| own.check_owed(offset, LIMIT).unwrap().0), [GroupMissed; 2]);
}

#[test]
fn a_record_stays_locked_only_if_its_member_has_closed_and_another_got_nothing() {
    use tribunal_contract::{Span, Time};
    use tribunal_model::share_groups::{Delivery, Load, SharePartition};
    let at = |seconds| Time(0) + Span::from_secs(seconds);
    let delivery = |member: &str, seconds| Delivery {
        member: member.into(),
        name: member.into(),
        load: Load::default(),
        asked: at(seconds),
        at: at(seconds),
        lock: Span::from_secs(30),
        count: 1,
    };
    for (closer, empty_fetch, is_locked) in [("a", 10, true), ("a", 3, false), ("b", 10, false)] {
        let mut partition = SharePartition::default();
        partition.deliver(0, delivery("a", 1), 5);
        partition.close(closer.into(), at(2));
        partition.fetch_nothing(at(empty_fetch), Load::default());
        assert_eq!(partition.stayed_locked(0, &delivery("c", 31)).is_some(), is_locked);
        assert!(partition.check_aborted(0..1, at(0)..at(2)).is_some());
        assert!(partition.check_aborted(0..1, at(2)..at(9)).or(partition.check_aborted(1..2, at(0)..at(2))).is_none());
    }
}
