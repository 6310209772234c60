//! The checks of client libraries, and the limits of their excuses.

use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::libraries::{Handovers, Outage, OutageProgress, Timeouts};
use tribunal_model::{Excuse, ExcuseUses};

use crate::common::{BILLS, ORDERS};
use crate::excuse_rows::saw;

#[track_caller]
fn expect(rule: Excuse, inside: bool, uses: &ExcuseUses, wrong: Option<String>) {
    assert_eq!((uses.all().iter().any(|one| one.rule == rule), wrong.is_some()), (inside, !inside), "{wrong:?}");
    saw(rule, inside);
}

/// Each row covers one handover, and not the next one of the same group.
pub(crate) fn excused_handovers(inside: bool) {
    for rule in [Excuse::CooperativeRebalance, Excuse::RefusedCommit] {
        let (mut handovers, uses) = (Handovers::default(), ExcuseUses::default());
        handovers.revoked((ORDERS, 5), "a", rule == Excuse::CooperativeRebalance, false);
        if rule == Excuse::RefusedCommit {
            handovers.commit_refused("a");
        }
        handovers.revoked((BILLS, 5), "a", false, false);
        handovers.commit_refused("b");
        expect(rule, inside, &uses, handovers.check(("t", if inside { ORDERS } else { BILLS }, 4), "b", &uses));
    }
}

fn outage(since: u64, seconds: u64, is_silent: bool) -> Outage {
    let mut outage = Outage::default();
    (outage.since, outage.lasts, outage.is_silent) = (Time(since), Span::from_secs(seconds), is_silent);
    outage.ends.insert(ORDERS, 5);
    outage
}

/// 18 s.
fn timeouts() -> Timeouts {
    Timeouts::new(Span::from_secs(1), Span::ZERO, Span::ZERO)
}

fn read(outages: [Outage; 2], position: i64, uses: &ExcuseUses) -> Option<String> {
    let mut progress = OutageProgress::default();
    outages.iter().find_map(|outage| {
        progress.follow(outage);
        progress.check_reads("a", ("t", ORDERS, position), timeouts(), uses)
    })
}

pub(crate) fn silent_host(inside: bool) {
    for (seconds, is_silent) in if inside { [(19, true), (108, true)] } else { [(19, false), (109, true)] } {
        let uses = ExcuseUses::default();
        expect(Excuse::SilentHost, inside, &uses, read([0, seconds].map(|at| outage(1, at, is_silent)), 4, &uses));
    }
}

#[test]
fn a_reader_waits_only_for_records_that_it_lacks_during_one_outage() {
    let fails = |since, seconds, position| {
        read([outage(1, 0, false), outage(since, seconds, false)], position, &ExcuseUses::default()).is_some()
    };
    assert_eq!([fails(1, 19, 4), fails(1, 18, 4), fails(2, 19, 4), fails(1, 19, 5)], [true, false, false, false]);
}

#[test]
fn a_group_may_have_two_assignments_after_its_bound() {
    for (is_silent, third) in [(false, 21), (true, 111)] {
        let mut progress = OutageProgress::default();
        let first = (0..120).filter(|second| *second != 50).find(|second| {
            progress.follow(&outage(1, *second, is_silent));
            progress.assigned(NodeId(4));
            progress.check_rebalances("g", timeouts(), &ExcuseUses::default()).is_some()
        });
        assert_eq!(first, Some(third));
    }
}
