//! What usual settings tolerate. The expected numbers come from Kafka's documentation and KIP-966, not from a search:
//!
//! * With `acks=all`, a record is on every replica of the ISR, which has at least `min.insync.replicas` members. KIP-966 keeps it
//!   through one unclean shutdown fewer than that. So a loss needs that many, and one more fault if the ISR must shrink first.
//!   A crash is an unclean shutdown too. Once no replica is eligible, the last leader is elected, so only that one must lose power.
//! * With `acks=1` or 0, one failover loses records. Consumers still read only what the ISR holds.
//! * A synced log survives a power loss, but an unclean election needs none.
//! * Without idempotence one retry duplicates a record, and with several requests in flight it can reorder them.
//! * `acks=all` needs `min.insync.replicas` running replicas. Other writes need one.

use tribunal_checker::tolerance::{Acks, Fault, Harm, Limits, Settings, tolerance};

fn settings(replicas: u8, min_insync: u8, change: fn(&mut Settings)) -> Settings {
    let mut settings = Settings::default();
    (settings.replicas, settings.min_insync) = (replicas, min_insync);
    change(&mut settings);
    settings
}

/// The fewest faults for each of `Harm::ALL`, with 0 for never, and the power losses on the way to a lost record.
fn check(settings: Settings, faults: [u8; 5], power_losses: usize) {
    let found = tolerance(settings, &Harm::ALL, Limits::of(&settings)).unwrap();
    assert!(found.answers.iter().all(|answer| !answer.is_cut_short), "{found:#?}");
    let fewest = found.answers.iter().map(|answer| answer.counterexample.as_ref().map_or(0, |way| way.faults));
    assert_eq!(Vec::from_iter(fewest), faults, "{found:#?}");
    let steps = found.answers[0].counterexample.iter().flat_map(|way| &way.steps);
    assert_eq!(steps.filter(|step| matches!(step.action.fault(), Some(Fault::PowerLoss(_)))).count(), power_losses);
}

#[test]
fn one_replica() {
    check(settings(1, 1, |_| ()), [1, 0, 0, 1, 1], 1);
}

#[test]
fn two_replicas_that_must_both_be_in_sync() {
    check(settings(2, 2, |_| ()), [2, 0, 0, 2, 1], 1);
}

#[test]
fn three_replicas_with_kafkas_defaults() {
    check(settings(3, 1, |_| ()), [2, 0, 0, 2, 3], 1);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn three_replicas_of_which_two_must_be_in_sync() {
    check(settings(3, 2, |_| ()), [3, 0, 0, 3, 2], 1);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn unclean_elections() {
    check(settings(3, 1, |own| own.unclean_elections = true), [2, 0, 0, 2, 3], 0);
}

#[test]
fn the_last_replica_standing_loses_records_without_eligible_leaders() {
    let settings = settings(3, 2, |own| own.eligible_leaders = false);
    let found = tolerance(settings, &[Harm::Lost], Limits::of(&settings)).unwrap();
    assert_eq!(found.answers[0].counterexample.as_ref().map(|way| way.faults), Some(2), "{found:#?}");
}

#[test]
fn every_write_is_synced() {
    check(settings(3, 2, |own| own.flushes = true), [0, 0, 0, 0, 2], 0);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn only_the_leader_acknowledges() {
    check(settings(3, 2, |own| (own.acks, own.idempotent) = (Acks::Leader, false)), [1, 1, 1, 3, 3], 0);
}

#[test]
#[ignore = "slow; `.ci/nightly slow_tests` runs it"]
fn no_idempotence_and_one_request_in_flight() {
    check(settings(3, 2, |own| (own.idempotent, own.max_in_flight) = (false, 1)), [3, 1, 0, 3, 2], 1);
}

#[test]
fn a_limit_is_reported() {
    let settings = settings(3, 1, |_| ());
    let mut limits = Limits::of(&settings);
    limits.moves = 5;
    let found = tolerance(settings, &[Harm::Lost], limits).unwrap();
    let answer = &found.answers[0];
    assert!(answer.is_cut_short && answer.needs_faults == 1 && answer.counterexample.is_none(), "{answer:?}");
}
