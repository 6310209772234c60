//! An excuse names its records: later ones at the same offsets, earlier losses and other settings stay violations.

use tribunal_common::{ClientObs, Obs};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{Excuse, Excuses, Kept, Promises, Property, RunEvent, UncleanElection};

use crate::common::*;
use crate::excuses::{Run, sent};

const AUDITOR: u32 = 20;
const STRONG: u32 = 9;

/// Broker 1 leads an empty log in epoch 0.
fn start(rule: Excuse, has_truth: bool) -> Run {
    let mut run = Run::new(rule);
    run.0 = tribunal_model::Checks::new(tribunal_model::Invariants::new(tribunal_model::ModelConfig {
        voters: vec![1],
        acks_all: Vec::new(),
        names: names(),
    }));
    (run.0.has_truth, run.0.excuses) = (has_truth, Excuses::new(vec![rule], vec![NodeId(PRODUCER)]));
    run.tell(1, [opens(0), committed(1, 1, 0, &[1]), leads(0, 0)]);
    run
}

fn write(run: &mut Run, producer: u32, (leader, epoch): (u32, i32), offset: i64, value: &'static str) {
    let id = run.1.0;
    run.tell(producer, [sent(id, value)]);
    run.tell(leader, [append(offset, epoch)]);
    run.tell(producer, [Obs::Client(ClientObs::Acknowledged { id, partition: ORDERS, offset })]);
}

/// A broker with an empty log is elected.
fn elect(run: &mut Run, node: u32, epoch: i32, unclean: bool) {
    let state =
        with(committed(i64::from(epoch) + 1, node as i32, epoch, &[node as i32]), |state| state.unclean = unclean);
    run.tell(node, [opens(0), state, leads(epoch, 0), exposes(0)]);
}

/// The number of reported cases after a final read of these values.
fn reported(run: &mut Run, values: &[&str], promises: Promises, property: Property) -> usize {
    run.tell(AUDITOR, values.iter().zip(0..).map(|(value, offset)| polled(offset, value)));
    let promises = Promises { final_polls: true, auditor: Some(NodeId(AUDITOR)), ..promises };
    run.finish(false, Some(&promises));
    let (checks, mut cases) = (&mut run.0, 0);
    for mut one in std::mem::take(&mut checks.found.violations).into_iter().filter(|one| one.property == property) {
        let is_left = checks.excuses.sift_judged(&mut one, checks.invariants.truth(), &mut Vec::new());
        cases += if is_left { one.subjects.len() } else { 0 };
    }
    cases
}

#[test]
fn an_unclean_election_covers_neither_a_later_nor_an_earlier_loss() {
    for has_truth in [true, false] {
        for (unclean, expected) in [([true, true], 0), ([true, false], 1), ([false, true], 2), ([false, false], 3)] {
            let mut run = start(Excuse::UncleanElection, has_truth);
            write(&mut run, STRONG, (1, 0), 0, "a");
            write(&mut run, STRONG, (1, 0), 1, "b");
            elect(&mut run, 2, 1, unclean[0]);
            write(&mut run, STRONG, (2, 1), 0, "c");
            elect(&mut run, 3, 2, unclean[1]);
            assert_eq!(reported(&mut run, &[], Promises::default(), Property::LostWrite), expected, "{unclean:?}");
        }
    }
}

/// Whether this excuse covers the record that such an election loses.
fn covers(rule: Excuse, election: UncleanElection) -> bool {
    let mut run = start(rule, true);
    write(&mut run, STRONG, (1, 0), 0, "a");
    run.0.excuses.note_election(ORDERS, 1, election);
    elect(&mut run, 2, 1, true);
    reported(&mut run, &[], Promises::default(), Property::LostWrite) == 0
}

const FORBIDDEN: UncleanElection =
    UncleanElection { is_of_last_leader: false, had_eligible: false, is_enabled: false, may_be_requested: false };

pub(crate) fn last_known_leader(inside: bool) {
    assert_eq!(covers(Excuse::LastKnownLeader, UncleanElection { is_of_last_leader: inside, ..FORBIDDEN }), inside);
    crate::excuse_rows::saw(Excuse::LastKnownLeader, inside);
}

#[test]
fn an_unclean_election_needs_its_setting_or_a_request() {
    let requested = UncleanElection { may_be_requested: true, ..FORBIDDEN };
    for (election, expected) in [
        (FORBIDDEN, false),
        (requested, true),
        (UncleanElection { is_of_last_leader: true, ..requested }, false),
        (UncleanElection { is_of_last_leader: true, is_enabled: true, ..FORBIDDEN }, true),
    ] {
        assert_eq!(covers(Excuse::UncleanElection, election), expected, "{election:?}");
    }
}

#[test]
fn a_weak_write_does_not_cover_the_next_record_at_its_offset() {
    let mut run = start(Excuse::UnreplicatedWrite, true);
    write(&mut run, PRODUCER, (1, 0), 0, "a");
    elect(&mut run, 2, 1, false);
    write(&mut run, STRONG, (2, 1), 0, "b");
    elect(&mut run, 3, 2, false);
    assert_eq!(reported(&mut run, &[], Promises::default(), Property::LostWrite), 1);
}

#[test]
fn a_polled_leader_may_write_before_its_election_is_seen() {
    for (unclean, expected) in [(true, 0), (false, 1)] {
        let mut run = start(Excuse::UncleanElection, false);
        write(&mut run, STRONG, (1, 0), 0, "a");
        run.tell(STRONG, [sent(1, "b")]);
        run.tell(2, [appended(ORDERS, 0, -1, 0)]);
        run.tell(STRONG, [Obs::Client(ClientObs::Acknowledged { id: 1, partition: ORDERS, offset: 0 })]);
        run.tell(2, [with(committed(2, 2, 1, &[2]), |state| state.unclean = true), leads(1, 1)]);
        elect(&mut run, 3, 2, unclean);
        assert_eq!(reported(&mut run, &[], Promises::default(), Property::LostWrite), expected);
    }
}

#[test]
fn a_later_duplicate_at_lost_offsets_is_reported() {
    let mut run = start(Excuse::UncleanElection, true);
    ["a", "b", "c"].into_iter().zip(0..).for_each(|(value, offset)| write(&mut run, STRONG, (1, 0), offset, value));
    elect(&mut run, 2, 1, true);
    write(&mut run, STRONG, (2, 1), 0, "d");
    write(&mut run, STRONG, (2, 1), 1, "e");
    run.tell(2, [append(2, 1)]);
    let promises = Promises { idempotent: [NodeId(STRONG)].into(), ..Promises::default() };
    assert_eq!(reported(&mut run, &["d", "e", "e"], promises, Property::Duplicate), 1);
}

#[test]
fn an_election_does_not_cover_a_duplicate_that_was_read_before_it() {
    for (seconds_later, expected) in [(0, 0), (3, 1)] {
        let mut run = start(Excuse::UncleanElection, true);
        write(&mut run, STRONG, (1, 0), 0, "a");
        run.tell(1, [append(1, 0)]);
        run.tell(21, [polled(0, "a"), polled(1, "a")]);
        run.1 += Span::from_secs(seconds_later);
        elect(&mut run, 2, 1, true);
        let promises = Promises { idempotent: [NodeId(STRONG)].into(), ..Promises::default() };
        assert_eq!(reported(&mut run, &[], promises, Property::Duplicate), expected);
    }
}

#[test]
fn an_earlier_log_start_does_not_delete_a_later_record() {
    for (is_deleted_again, expected) in [(false, 1), (true, 0)] {
        let mut run = start(Excuse::UncleanElection, false);
        let deletion = |start| [Obs::LogStart { log: ORDERS, start, emptied: false }];
        write(&mut run, STRONG, (1, 0), 0, "a");
        run.tell(1, deletion(1));
        elect(&mut run, 2, 1, true);
        write(&mut run, STRONG, (2, 1), 0, "b");
        run.tell(if is_deleted_again { 2 } else { 1 }, deletion(1));
        assert_eq!(reported(&mut run, &[], Promises::default(), Property::LostWrite), expected);
    }
}

#[test]
fn a_deletion_is_judged_by_the_retention_at_its_time() {
    for (lowered_at, expected) in [(Time(0), 0), (Time(0) + Span::from_secs(9), 1)] {
        let mut run = start(Excuse::LostRecords, true);
        let kept = |millis| Kept { age: Some(Span::from_millis(millis)), ..Kept::default() };
        run.0.history.note_retention(Time(0), ORDERS.topic, kept(8_000));
        run.0.history.note_retention(lowered_at, ORDERS.topic, kept(0));
        write(&mut run, STRONG, (1, 0), 0, "a");
        run.tell(1, [exposes(1), Obs::LogStart { log: ORDERS, start: 1, emptied: false }]);
        let promises = Promises { kept: [(ORDERS.topic, kept(0))].into(), ..Promises::default() };
        assert_eq!(reported(&mut run, &[], promises, Property::RetainedAsSet), expected);
    }
}

#[test]
fn a_recreated_topic_keeps_the_order_after_its_first_acknowledgement() {
    let mut run = start(Excuse::RecreatedTopicOrder, true);
    run.0.invariants.note(Time(0), RunEvent::RecreatedTopic(ORDERS.topic));
    ["a", "b", "c"].into_iter().zip(0..).for_each(|(value, offset)| write(&mut run, STRONG, (1, 0), offset, value));
    let promises = Promises { idempotent: [NodeId(STRONG)].into(), ..Promises::default() };
    assert_eq!(reported(&mut run, &["a", "c", "b"], promises, Property::SendOrder), 1);
}

#[test]
fn figures_count_overtaken_records_and_failed_sends_in_the_log() {
    let mut run = start(Excuse::LostRecords, true);
    let failed = |id| Obs::Client(ClientObs::Failed { id, error: 7, definite: false });
    run.tell(STRONG, [sent(0, "a"), sent(1, "b"), sent(2, "c"), sent(3, "d"), failed(2), failed(3)]);
    run.tell(AUDITOR, ["c", "a", "b", "a"].iter().zip(0..).map(|(value, offset)| polled(offset, value)));
    let promises = Promises { auditor: Some(NodeId(AUDITOR)), ..Promises::default() };
    let counts = run.0.history.count_sends(&promises, &names(), None, NodeId(AUDITOR - 1)).total();
    assert_eq!((counts.reordered, counts.failed, counts.failed_but_written, counts.duplicated), (2, 2, 1, 1));
}

#[test]
fn a_record_between_lost_ones_has_overtaken_none() {
    let mut run = start(Excuse::UncleanElection, true);
    write(&mut run, STRONG, (1, 0), 0, "a");
    run.tell(1, [append(1, 0)]);
    write(&mut run, STRONG, (1, 0), 2, "b");
    run.1 += Span::from_secs(1);
    elect(&mut run, 2, 1, true);
    run.tell(2, [append(0, 1)]);
    write(&mut run, STRONG, (2, 1), 1, "c");
    let truth = Some(run.0.invariants.truth());
    let counts = run.0.history.count_sends(&Promises::default(), &names(), truth, NodeId(AUDITOR)).total();
    assert_eq!((counts.lost, counts.reordered), (2, 0));
}
