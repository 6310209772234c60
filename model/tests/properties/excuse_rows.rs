//! Every excuse has a case that needs it, and a case just outside it that still fails.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{
    Case, Excuse, Excuses, Identities, Identity, Kept, ListenerPromise, Listeners, OutboxPromise, Outboxes, Pipeline,
    Promises, Property, RunEvent, Truth, Violation,
};
use tribunal_protocol::Uuid;

use crate::common::*;
use crate::excuses::{self, Run, sent};

thread_local! {
    /// The rows for which a test has seen an excused case (true) or a failing one (false).
    static SEEN: RefCell<BTreeSet<(Excuse, bool)>> = RefCell::default();
}

pub(crate) fn saw(rule: Excuse, is_excused: bool) {
    SEEN.with_borrow_mut(|seen| seen.insert((rule, is_excused)));
}

/// Requires that the row has excused a case and nothing fails if it is `inside`, and otherwise the opposite.
#[track_caller]
pub(crate) fn expect(rule: Excuse, inside: bool, truth: &Truth, property: Property, found: &[Violation]) {
    let is_used = truth.excused().all().iter().any(|one| (one.rule, one.property) == (rule, property));
    let fails = found.iter().any(|one| one.property == property);
    assert_eq!((is_used, fails), (inside, !inside), "{rule:?}: {found:?}");
    saw(rule, inside);
}

#[test]
fn every_row_has_a_case_that_needs_it_and_one_that_still_fails() {
    excuses::ALL.iter().for_each(|test| test());
    for inside in [true, false] {
        let tests = [
            lost_records,
            lost_transactions,
            lost_pipeline_records,
            history,
            polled_deletions,
            unknown_segments,
            crate::libraries::excused_handovers,
            crate::libraries::silent_host,
            fuzzed_topic,
            hidden_timestamp,
            deleted_abort,
            of_other_crates,
            raised_min_insync,
            ages_of_records,
            ages_of_tombstones,
            listeners,
            outboxes,
            crate::promises::old_transaction_protocol,
            crate::service::excused_acts,
        ];
        tests.iter().for_each(|test| test(inside));
        crate::service::excused_bounds(inside);
    }
    let all = Excuse::ALL.iter().flat_map(|rule| [(*rule, true), (*rule, false)]);
    assert_eq!(Vec::from_iter(all.filter(|case| SEEN.with_borrow(|seen| !seen.contains(case)))), []);
}

const PRODUCERS: TopicIdPartition = TopicIdPartition { topic: Uuid(79), partition: 0 };
const OTHER: TopicIdPartition = TopicIdPartition { topic: Uuid(80), partition: 0 };

fn run(rule: Excuse) -> Run {
    let mut run = Run::new(rule);
    run.0.invariants.name_topic(PRODUCERS.topic, "__transaction_state");
    run.0.invariants.name_topic(OTHER.topic, "other");
    run
}

/// Broker 1 commits four records, and then broker 2 is elected uncleanly with the first `kept` of them.
fn elect(run: &mut Run, partition: TopicIdPartition, kept: i64) {
    let state = |offset, leader, epoch| {
        with(committed(offset, leader, epoch, &[leader]), |state| {
            (state.partition, state.unclean) = (partition, epoch > 0)
        })
    };
    let leads = |epoch, end| Obs::LeaderStarted { partition, epoch, end };
    run.tell(
        1,
        [state(2, 1, 0), leads(0, 0)].into_iter().chain((0..4).map(|offset| appended(partition, offset, 0, 0))),
    );
    run.tell(1, [Obs::HighWatermark { partition, value: 4, leader: true }]);
    run.tell(2, (0..kept).map(|offset| appended(partition, offset, 0, 0)).chain([state(3, 2, 1), leads(1, kept)]));
}

fn acknowledged(id: u64, partition: TopicIdPartition, offset: i64) -> Obs {
    Obs::Client(ClientObs::Acknowledged { id, partition, offset })
}

#[track_caller]
fn finish(mut run: Run, inside: bool, promises: &Promises, property: Property) {
    let promises = &mut promises.clone();
    run.0.excuse_ages(promises, &names());
    run.0.finish(run.1, false, Some(promises), &names());
    Excuses::sift_history(&mut run.0.found.violations, run.0.invariants.truth());
    expect(run.2, inside, run.0.invariants.truth(), property, &run.0.found.violations);
}

/// Offsets may repeat from the first lost one on.
fn lost_records(inside: bool) {
    let (mut run, offset) = (run(Excuse::LostRecords), if inside { 2 } else { 1 });
    elect(&mut run, BILLS, 2);
    run.tell(PRODUCER, [sent(0, "a"), acknowledged(0, BILLS, offset), sent(1, "b"), acknowledged(1, BILLS, offset)]);
    finish(
        run,
        inside,
        &Promises { ordered: [NodeId(PRODUCER)].into(), ..Promises::default() },
        Property::NonmonotonicSend,
    );
}

/// An epoch may go back only in the log that has lost records.
fn lost_transactions(inside: bool) {
    let written = |epoch, offset| Obs::TransactionWritten {
        partition: BILLS,
        producer: (5, epoch),
        offsets: (offset, offset),
        leader_epoch: 1,
    };
    let moved = |epoch| Obs::TransactionMoved {
        id: "x".into(),
        producer: (5, epoch),
        state: TransactionState::Initialized,
        partitions: Vec::new(),
    };
    for (rule, log, anomaly) in [
        (Excuse::LostTransactionRecords, BILLS, [written(1, 2), written(0, 3)]),
        (Excuse::LostDecision, PRODUCERS, [moved(1), moved(0)]),
    ] {
        let mut run = run(rule);
        elect(&mut run, if inside { log } else { OTHER }, 2);
        run.tell(2, anomaly);
        finish(run, inside, &Promises::default(), Property::TransactionEpochs);
    }
}

/// An election that loses nothing takes nothing back, and neither does a loss in another topic.
fn lost_pipeline_records(inside: bool) {
    for (log, kept) in if inside { [(BILLS, 3), (PRODUCERS, 3)] } else { [(BILLS, 4), (OTHER, 0)] } {
        let mut run = run(Excuse::LostPipelineRecords);
        elect(&mut run, log, kept);
        run.tell(20, [polled(0, "a")]);
        let pipelines = vec![Pipeline { name: "g".into(), from: vec![ORDERS.topic], to: BILLS.topic, reads_all: true }];
        let promises = Promises { pipelines, final_polls: true, auditor: Some(NodeId(20)), ..Promises::default() };
        finish(run, inside, &promises, Property::ExactlyOnce);
    }
}

/// These rows cover only the partition of their event.
fn history(inside: bool) {
    let id = if inside { ORDERS } else { BILLS };
    for (rule, event, property) in [
        (Excuse::DeletedTopic, RunEvent::DeletedTopic(id.topic), Property::LostWrite),
        (Excuse::RecreatedTopicOrder, RunEvent::RecreatedTopic(id.topic), Property::SendOrder),
        (Excuse::ProgramRecords, RunEvent::ProgramWrites(id), Property::SendOrder),
        (Excuse::ProgramWeakAcks, RunEvent::ProgramWritesWeakly(id), Property::PollSkip),
        (Excuse::ProgramCompaction, RunEvent::ProgramMayCompact(id), Property::PollSkip),
    ] {
        let mut run = run(rule);
        run.0.invariants.note(Time(0), event);
        run.tell(PRODUCER, [sent(0, "a"), sent(1, "b"), acknowledged(1, ORDERS, 1), sent(2, "c")]);
        run.tell(20, [polled(0, "c"), polled(2, "a")]);
        let promises =
            Promises { idempotent: [NodeId(PRODUCER)].into(), auditor: Some(NodeId(20)), ..Promises::default() };
        finish(run, inside, &promises, property);
    }
}

/// A poll at 5 s shows that a record of the first second is gone.
fn deleted(rule: Excuse, age: u64, bytes: Option<u64>) -> (Run, Promises) {
    let mut run = run(rule);
    run.0.has_truth = false;
    run.tell(PRODUCER, [sent(0, "a"), acknowledged(0, ORDERS, 0)]);
    run.1 = Time::from_millis(5_000);
    run.tell(1, [Obs::LogStart { log: ORDERS, start: 1, emptied: false }]);
    let kept = Kept { age: Some(Span::from_secs(age)), bytes, ..Kept::default() };
    (run, Promises { kept: [(ORDERS.topic, kept)].into(), ..Promises::default() })
}

fn polled_deletions(inside: bool) {
    for (rule, at, event) in [
        (Excuse::AskedDeletion, if inside { 5_000 } else { 5_002 }, RunEvent::AskedDeletion(ORDERS)),
        (Excuse::ProgramSettings, 0, if inside { RunEvent::ProgramRuns } else { RunEvent::PolledBrokers }),
    ] {
        let (mut run, promises) = deleted(rule, 60, None);
        run.0.invariants.note(Time::from_millis(at), event);
        finish(run, inside, &promises, Property::RetainedAsSet);
    }
}

/// A log that is certainly below `retention.bytes` must keep its young records.
fn unknown_segments(inside: bool) {
    let (mut run, promises) = deleted(Excuse::UnknownSegments, 60, Some(if inside { 100 } else { 1 << 20 }));
    run.0.finish(run.1, false, Some(&promises), &names());
    let is_used = run.0.excused().iter().any(|one| one.rule == Excuse::UnknownSegments);
    assert_eq!((is_used, run.0.found.violations.len()), (inside, usize::from(!inside)));
    saw(Excuse::UnknownSegments, inside);
}

#[test]
fn a_record_that_polled_brokers_keep_beyond_its_retention_is_counted() {
    for (seconds, uses) in [(6, 0), (8, 1)] {
        let (mut run, mut promises) = deleted(Excuse::UnknownSegments, 2, None);
        promises.kept.values_mut().for_each(|kept| kept.oldest = kept.age);
        run.tell(PRODUCER, [sent(1, "b"), acknowledged(1, ORDERS, 1)]);
        run.1 = Time::from_millis(seconds * 1_000);
        run.tell(20, [polled(1, "b")]);
        run.0.finish(run.1, false, Some(&promises), &names());
        assert_eq!((run.0.excused().len(), run.0.found.violations.len()), (uses, 0));
    }
}

#[test]
fn polled_brokers_may_delete_by_age_or_by_size() {
    for (age, bytes, violations) in [(5, None, 0), (7, None, 1), (7, Some(100), 0), (7, Some(1 << 20), 1)] {
        let (mut run, promises) = deleted(Excuse::AskedDeletion, age, bytes);
        run.0.finish(run.1, false, Some(&promises), &names());
        assert_eq!(run.0.found.violations.len(), violations, "{age} {bytes:?}");
    }
}

fn hidden_timestamp(inside: bool) {
    for unreadable in if inside { [Some(30), Some(31)] } else { [Some(29), None] } {
        let (run, case) = (run(Excuse::HiddenTimestamp), Case::Lookup { partition: ORDERS, timestamp: 30, unreadable });
        assert_eq!(run.0.invariants.truth().excuses(Property::OffsetLookup, case), inside);
        saw(Excuse::HiddenTimestamp, run.0.excused().iter().any(|one| one.rule == Excuse::HiddenTimestamp));
    }
}

fn deleted_abort(inside: bool) {
    for compacted_start in if inside { [Some(31), Some(32)] } else { [Some(30), None] } {
        let (run, case) =
            (run(Excuse::DeletedAbort), Case::UnindexedAbort { partition: ORDERS, offset: 30, compacted_start });
        assert_eq!(run.0.invariants.truth().excuses(Property::FilesAgree, case), inside);
        saw(Excuse::DeletedAbort, run.0.excused().iter().any(|one| one.rule == Excuse::DeletedAbort));
    }
}

fn fuzzed_topic(inside: bool) {
    let mut run = run(Excuse::FuzzedTopic);
    run.0.invariants.name_topic(ORDERS.topic, if inside { "tribunal-fuzz-0" } else { "tribunal" });
    for (offset, number) in [(4, 0), (5, 7)] {
        let Obs::Appended { log, batch, .. } = append(offset, 0) else { unreachable!() };
        let sequence = Some(tribunal_common::Sequence { producer: 5, epoch: 0, first: number, last: number });
        run.tell(1, [Obs::Appended { log, batch, sequence }]);
    }
    finish(run, inside, &Promises::default(), Property::SequencesContiguous);
}

fn ages_of_records(inside: bool) {
    let (mut run, promises) = deleted(Excuse::FileTimestamps, 60, None);
    run.0.invariants.note(Time(0), RunEvent::FileTimestamps(if inside { ORDERS } else { BILLS }.topic));
    finish(run, inside, &promises, Property::RetainedAsSet);
}

/// After a clock fault a young tombstone may be gone, but not the last value of a key.
fn ages_of_tombstones(inside: bool) {
    for (value, is_moved) in if inside { vec![(None, true)] } else { vec![(None, false), (Some("a".into()), true)] } {
        let mut run = run(Excuse::MovedClock);
        run.0.has_truth = false;
        if is_moved {
            run.0.invariants.note(Time(0), RunEvent::MovedClock(NodeId(1)));
        }
        let send = ClientObs::Send { id: 0, partition: ORDERS, key: Some("gone".into()), value };
        run.tell(PRODUCER, [Obs::Client(send), acknowledged(0, ORDERS, 1)]);
        run.tell(20, [polled(0, "b"), polled(2, "c")]);
        let compacted = [(ORDERS.topic, Span::from_secs(60))].into();
        finish(
            run,
            inside,
            &Promises { compacted, auditor: Some(NodeId(20)), ..Promises::default() },
            Property::LostWrite,
        );
    }
}

/// A listener processes a record after a dead letter with its key. Only events of its own topics excuse that.
fn listeners(inside: bool) {
    let id = if inside { BILLS } else { OTHER };
    for (rule, event) in [
        (Excuse::LostListenerRecords, None),
        (Excuse::LostListenerRecords, Some(RunEvent::PossibleLoss(Some(id)))),
        (Excuse::AddedPartitions, Some(RunEvent::AddedPartitions(id.topic))),
    ] {
        let (mut run, group, partition) = (run(rule), || "g".into(), ORDERS);
        run.0.listeners = Listeners::new(vec![ListenerPromise {
            group: group(),
            in_order: true,
            waits: Vec::new(),
            in_topics: false,
        }]);
        match event {
            Some(event) => run.0.invariants.note(Time(0), event),
            None => elect(&mut run, id, 2),
        }
        let given_up =
            ClientObs::GivenUp { group: group(), partition, offset: 0, leader_epoch: 0, to: BILLS, to_offset: 3 };
        let processed = ClientObs::Processed { group: group(), partition, offset: 1, leader_epoch: 0 };
        run.tell(11, [given_up, processed].map(Obs::Client));
        let read = |offset| ClientObs::Polled { partition, offset, timestamp: 0, key: Some("k".into()), value: None };
        run.tell(20, [0, 1].map(read).map(Obs::Client));
        finish(run, inside, &Promises::default(), Property::KeyOrder);
    }
}

/// An outbox sends a message twice at once, or again after its last attempt.
fn outboxes(inside: bool) {
    for rule in [Excuse::MovedClock, Excuse::PausedPoller, Excuse::SeveralPollers] {
        let (mut run, counts_attempts) = (run(rule), rule != Excuse::SeveralPollers);
        let (waits, exclusive) = (Vec::new(), Span::from_secs(1));
        let promise = OutboxPromise { is_transactional: false, waits, counts_attempts, stops_key: false, exclusive };
        run.0.outboxes = Outboxes::new([(NodeId(PRODUCER), promise)]);
        run.tell(PRODUCER, [sent(0, "a")]);
        match rule {
            Excuse::MovedClock => run.0.outboxes.on_clock_fault(NodeId(if inside { PRODUCER } else { 1 })),
            Excuse::PausedPoller => {
                run.0.outboxes.on_pause(NodeId(PRODUCER), if inside { run.1 } else { run.1 + exclusive })
            }
            _ => run
                .tell(PRODUCER, inside.then_some(Obs::Client(ClientObs::Failed { id: 0, error: 7, definite: false }))),
        }
        run.tell(PRODUCER, [sent(1, "a")]);
        run.0.finish(run.1, false, None, &names());
        let is_used = run.0.excused().iter().any(|one| one.rule == rule);
        assert_eq!((is_used, run.0.found.violations.is_empty()), (inside, inside), "{rule:?}");
        saw(rule, inside);
    }
}

/// The leader commits without broker 2, which is then elected. Only a replica that was eligible at the event is covered.
fn raised_min_insync(inside: bool) {
    let mut run = run(Excuse::RaisedMinInsync);
    let shrunk = |offset, isr: &[i32], elr| with(committed(offset, 1, 0, isr), |state| state.elr = vec![elr]);
    run.tell(1, [if inside { shrunk(2, &[1], 2) } else { shrunk(2, &[1, 2], 3) }]);
    run.0.invariants.note(run.1, RunEvent::StaleMinInsync(ORDERS));
    run.tell(1, [shrunk(3, &[1], 2), exposes(4)]);
    let mut found = run.0.found.violations.pop().unwrap();
    assert_eq!(found.property, Property::ElrHoldsHighWatermark);
    assert_eq!(run.0.excuses.sift(&mut found, run.0.invariants.truth(), &mut Vec::new()), !inside);
    run.tell(2, [committed(4, 2, 1, &[2]), leads(1, 2)]);
    assert_eq!(run.excused_offsets(Property::LostWrite), if inside { vec![2, 3] } else { vec![] });
}

/// The scopes of rows whose checks read real brokers. `scenarios/world/src/checks/external/tests` runs those checks.
fn of_other_crates(inside: bool) {
    let (node, id, isr) = if inside { (NodeId(1), ORDERS, [1, 4]) } else { (NodeId(2), BILLS, [1, 2]) };
    for (rule, event, property, case) in [
        (Excuse::EarlyShutdown, RunEvent::EarlyShutdown(NodeId(1)), Property::NoProgress, Case::Shutdown(node)),
        (Excuse::PossibleLoss, RunEvent::PossibleLoss(Some(ORDERS)), Property::ConsistentRead, Case::Polled(Some(id))),
        (
            Excuse::EarlyReassignment,
            RunEvent::PolledBrokers,
            Property::ReplacedReplicasHeld,
            Case::Reassignment { added: &[4], isr: &isr },
        ),
    ] {
        let mut run = run(rule);
        assert!(!run.0.invariants.truth().excuses(property, case), "{rule:?} needs its event");
        run.0.invariants.note(Time(0), event);
        assert!(!run.0.invariants.truth().excuses(Property::LostWrite, case));
        assert_eq!(run.0.invariants.truth().excuses(property, case), inside, "{rule:?}");
        saw(rule, run.0.excused().iter().any(|one| one.rule == rule));
    }
}

#[test]
fn two_records_at_one_offset_differ_by_their_leader_epoch() {
    let mut run = run(Excuse::LostRecords);
    elect(&mut run, BILLS, 2);
    let epoch = |offset, at| {
        let subjects = vec![tribunal_model::Subject::between(BILLS, offset, offset)];
        let (property, detail, cause) = (Property::LostWrite, String::new(), Vec::new());
        let violation = Violation { property, partition: Some(BILLS), at, node: None, detail, cause, subjects };
        match Identities::default().of(&violation, run.0.invariants.truth())[..] {
            [Identity::Records { leader_epoch, .. }] => leader_epoch,
            _ => None,
        }
    };
    assert_eq!([epoch(2, Time(run.1.0 - 1)), epoch(2, run.1), epoch(1, run.1)], [0, 1, 0].map(Some));
}
