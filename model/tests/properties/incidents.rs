//! When a library is to blame for a replaced client or a blocked call.

use tribunal_contract::{Span, Time};
use tribunal_model::libraries::{FaultImpact, GivenUp, Incident, LibraryError, Mistake};
use tribunal_model::{AppCall, Excuse, ExcuseUses, Property};
use tribunal_protocol::ErrorCode;

fn at(seconds: u64) -> Time {
    Time(0) + Span::from_secs(seconds)
}

fn fault(began: u64, ended: u64) -> FaultImpact {
    FaultImpact {
        began: at(began),
        ended: at(ended),
        loses_requests: true,
        refuses: false,
        moves_clock: false,
        stops_clients: false,
    }
}

/// The incident ends at 100 s, and a request times out after 2 s.
fn blamed(incident: &Incident, faults: &[FaultImpact]) -> Option<Property> {
    incident
        .check(at(100), "producer 0", Span::from_secs(2), faults, &ExcuseUses::default())
        .map(|(property, _)| property)
}

#[test]
fn a_replacement_needs_a_cause_since_the_last_success() {
    let replaced = |text: &str, is_fatal, was_refused| Incident::Replaced {
        error: LibraryError { text: text.to_owned(), code: None, is_fatal },
        since_success: Span::from_secs(10),
        got_error: was_refused,
        was_refused,
        mistake: None,
    };
    let (unknown, fatal, needless) =
        (replaced("connection reset", false, false), replaced("closed", true, false), Some(Property::NoNeedlessStop));
    assert_eq!(blamed(&unknown, &[fault(80, 84)]), None);
    assert_eq!(blamed(&unknown, &[fault(80, 83), fault(101, 102)]), needless);
    assert_eq!(blamed(&replaced("AssertionError()", false, false), &[fault(95, 99)]), needless);
    assert_eq!(blamed(&fatal, &[fault(95, 99)]), needless);
    assert_eq!(blamed(&fatal, &[FaultImpact { refuses: true, ..fault(95, 99) }]), None);
    assert_eq!(blamed(&replaced("fenced", true, true), &[]), None);
}

#[test]
fn an_error_that_a_library_has_caused_excuses_nothing() {
    let (mistake, took) = (Mistake::EndWithoutTransaction, Span::from_secs(10));
    for was_refused in [false, true] {
        let error = LibraryError { text: String::new(), code: Some(ErrorCode::InvalidTxnState), is_fatal: false };
        let replaced =
            Incident::Replaced { error, since_success: took, got_error: true, was_refused, mistake: Some(mistake) };
        let failed = GivenUp::AfterMistake { call: None, mistake, text: String::new(), took, was_refused };
        for incident in [replaced, Incident::GaveUp(failed)] {
            assert_eq!(blamed(&incident, &[fault(95, 99)]).is_none(), was_refused, "{incident:?}");
        }
    }
}

#[test]
fn a_member_that_can_reach_its_coordinator_must_leave() {
    let stayed = |got_error| Incident::Stayed { since_renewed: Span::from_secs(3), got_error };
    let own_stop = FaultImpact { stops_clients: true, ..fault(99, 100) };
    assert_eq!(blamed(&stayed(false), &[fault(10, 20), own_stop]), Some(Property::ServedInTime));
    assert_eq!([blamed(&stayed(true), &[]), blamed(&stayed(false), &[fault(98, 98)])], [None, None]);
}

#[test]
fn a_call_may_block_as_long_as_its_causes_explain() {
    let blocked = |took, quiet| Incident::Blocked {
        call: AppCall::CommitTransaction,
        took: Span::from_secs(took),
        quiet: Span::from_secs(quiet),
        own_waits: Span::ZERO,
    };
    let late = Some(Property::ServedInTime);
    assert_eq!([15, 16].map(|took| blamed(&blocked(took, took), &[])), [None, late]);
    assert_eq!([40, 41].map(|quiet| blamed(&blocked(60, quiet), &[])), [None, late]);
    assert_eq!(blamed(&blocked(21, 21), &[fault(79, 79)]), None);
    assert_eq!(blamed(&blocked(21, 21), &[FaultImpact { loses_requests: false, ..fault(79, 79) }]), late);
    assert_eq!(blamed(&blocked(21, 21), &[fault(10, 20), fault(101, 200)]), late);
}

/// A call blocks from 70 s on. A fault does not explain the wait before it.
pub(crate) fn disturbed_client(inside: bool) {
    let (took, uses) = (Span::from_secs(30), ExcuseUses::default());
    let blocked = Incident::Blocked { call: AppCall::Commit, took, quiet: took, own_waits: Span::ZERO };
    let wrong = blocked.check(at(100), "member 0", took, &[fault(if inside { 85 } else { 86 }, 99)], &uses);
    assert_eq!((wrong.is_none(), uses.all().len()), (inside, usize::from(inside)));
    crate::excuse_rows::saw(Excuse::DisturbedClient, inside);
}

fn given_up(call: Option<AppCall>, error: ErrorCode, waited: u64, was_refused: bool) -> Incident {
    let [waited, limit, retries_take] = [waited, 5, if call.is_some() { 1 } else { 5 }].map(Span::from_secs);
    Incident::GaveUp(GivenUp::Retriable { call, error, text: String::new(), waited, limit, retries_take, was_refused })
}

#[test]
fn lost_requests_may_use_up_the_retries_of_a_call() {
    let failed = |call, waited, faults: &[FaultImpact]| {
        blamed(&given_up(Some(call), ErrorCode::NotCoordinator, waited, false), faults).is_some()
    };
    assert!(failed(AppCall::Commit, 2, &[]) && failed(AppCall::Poll, 0, &[]));
    assert_eq!([0, 2].map(|waited| failed(AppCall::Commit, waited, &[fault(97, 97)])), [true, false]);
    assert_eq!([100, 97].map(|began| failed(AppCall::Poll, 0, &[fault(began, 100)])), [true, false]);
}

#[test]
fn a_failed_poll_needs_a_cause() {
    let failed = |has_cause| {
        let since_cause = Span::from_secs(15);
        Incident::GaveUp(GivenUp::WithoutError { call: AppCall::Poll, text: String::new(), since_cause, has_cause })
    };
    assert_eq!(blamed(&failed(false), &[fault(10, 20)]), Some(Property::NoNeedlessStop));
    assert_eq!([blamed(&failed(true), &[]), blamed(&failed(false), &[fault(90, 90)])], [None, None]);
}

#[test]
fn no_fault_explains_partitions_lost_over_a_stale_commit() {
    let is_blamed = |has_cause, follows_stale_commit, faults: &[FaultImpact]| {
        let lost = GivenUp::Partitions { since_confirmed: Span::from_secs(15), has_cause, follows_stale_commit };
        blamed(&Incident::GaveUp(lost), faults).is_some()
    };
    assert_eq!([false, true].map(|has_cause| is_blamed(has_cause, false, &[])), [true, false]);
    assert_eq!([true, false].map(|is_stale| is_blamed(false, is_stale, &[fault(90, 95)])), [true, false]);
}

#[test]
fn a_send_may_fail_with_a_retriable_error_only_at_its_limits() {
    use ErrorCode::{KafkaStorageError, MessageTooLarge};
    let gave_up = |error, waited, was_refused| given_up(None, error, waited, was_refused);
    assert_eq!(blamed(&gave_up(KafkaStorageError, 4, false), &[fault(97, 97)]), Some(Property::NoNeedlessStop));
    for right in
        [gave_up(KafkaStorageError, 5, false), gave_up(KafkaStorageError, 0, true), gave_up(MessageTooLarge, 0, false)]
    {
        assert_eq!(blamed(&right, &[]), None, "{right:?}");
    }
    assert_eq!(
        blamed(&gave_up(KafkaStorageError, 0, false), &[FaultImpact { moves_clock: true, ..fault(99, 99) }]),
        None
    );
}

#[test]
fn only_a_disturbed_broker_may_keep_the_records_of_a_closed_member() {
    let locked = Incident::Locked { since_close: Span::from_secs(30), detail: String::new() };
    assert_eq!(
        blamed(&locked, &[fault(10, 20), FaultImpact { stops_clients: true, ..fault(70, 75) }]),
        Some(Property::ServedInTime)
    );
    assert_eq!(blamed(&locked, &[fault(70, 75)]), None);
}
