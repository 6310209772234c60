//! Each excuse of program hunts applies just inside its limits, and not just outside them.

use tribunal_model::Property::*;
use tribunal_model::program_excuses::{FailedCommand, Held, Reaction, RefusedSend, Work};

fn read(partition: i32) -> Work {
    Work::Read(("t".into(), partition))
}

fn write(partition: i32) -> Work {
    Work::Write(("t".into(), partition))
}

fn steady(work: &Work) -> Vec<(f64, Work)> {
    (10..20).map(|at| (f64::from(at), work.clone())).collect()
}

#[test]
fn long_fault_ends_with_its_fault() {
    let is_excused =
        |ended| FailedCommand { ended, progress: vec![] }.long_fault(10.0, 35.0, &Held::Anything).is_some();
    assert_eq!([9.0, 14.4, 14.6, 44.9, 45.1].map(is_excused), [false, false, true, true, false]);
}

#[test]
fn long_fault_needs_a_waiting_command() {
    let commit = Work::Commit("g".into());
    let (of_write, of_commit) = (Held::Request(vec![write(0)]), Held::Request(vec![commit.clone()]));
    let cases = [
        (&of_write, vec![(9.9, write(0))], true),
        (&of_write, vec![(10.1, write(0))], false),
        (&of_write, steady(&write(1)), true),
        (&of_write, vec![(16.9, read(0))], true),
        (&of_write, vec![(17.1, read(0))], false),
        (&of_write, vec![(19.9, commit.clone())], true),
        (&of_commit, vec![(19.9, commit)], false),
        (&Held::Reads, steady(&read(1)), true),
        (&Held::Reads, vec![(12.9, read(0))], true),
        (&Held::Reads, vec![(13.1, read(0))], false),
        (&Held::Membership, steady(&write(0)), true),
        (&Held::Membership, steady(&read(0)), false),
        (&Held::Anything, steady(&write(0)), true),
        (&Held::Anything, vec![(19.9, write(0))], false),
    ];
    for (held, progress, is_excused) in cases {
        let command = FailedCommand { ended: 20.0, progress };
        assert_eq!(command.long_fault(10.0, 35.0, held).is_some(), is_excused, "{held:?} {command:?}");
    }
}

#[test]
fn lost_member_ends_with_the_session() {
    let is_excused =
        |ended, took, progress| FailedCommand { ended, progress }.lost_member(10.0, took, 45.0, 1.0).is_some();
    assert_eq!([5.9, 6.1].map(|took| is_excused(20.0, took, vec![])), [false, true]);
    assert_eq!([60.9, 61.1].map(|ended| is_excused(ended, 45.0, vec![])), [true, false]);
    assert!(!is_excused(60.0, 45.0, vec![(55.1, read(0))]), "the command has got its records");
}

#[test]
fn refused_send_covers_only_failed_records() {
    let dropped = RefusedSend { violated: vec![AtLeastOnce], failed: Some(2), lost: 2, ..Default::default() };
    let stopped = RefusedSend { has_stopped: true, ..dropped.clone() };
    let reordered = RefusedSend { violated: vec![OrderPerKey], ..Default::default() };
    let cases = [
        (dropped, None),
        (stopped.clone(), Some(Reaction::Stopped)),
        (RefusedSend { violated: vec![AtLeastOnce, FilteredOut], ..stopped.clone() }, None),
        (RefusedSend { lost: 3, ..stopped.clone() }, None),
        (RefusedSend { violated: vec![AtMostOnce], ..stopped }, None),
        (reordered.clone(), Some(Reaction::SentAgain)),
        (RefusedSend { hangs: true, ..reordered }, None),
    ];
    for (refused, reaction) in cases {
        assert_eq!(refused.excused(), reaction, "{refused:?}");
    }
}
