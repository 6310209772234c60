//! Every excuse has a case that needs it, and a case just outside it that still fails.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_model::{
    Case, ClockUse, Excuse, ExcuseUse, Excuses, Identities, Identity, Kept, ListenerPromise, Listeners, OutboxPromise,
    Outboxes, Pipeline, Promises, Property, RunEvent, Truth, Violation,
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
    expect_among(rule, inside, &truth.excused().all(), property, found);
}

#[track_caller]
fn expect_among(rule: Excuse, inside: bool, uses: &[ExcuseUse], property: Property, found: &[Violation]) {
    let is_used = uses.iter().any(|one| (one.rule, one.property) == (rule, property));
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
            deleted_dead_letter,
            outboxes,
            crate::promises::old_transaction_protocol,
            crate::service::excused_acts,
            crate::incidents::disturbed_client,
            kept_by_an_election,
            crate::named_records::last_known_leader,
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
    elect_after(run, partition, kept, None);
}

fn elect_after(run: &mut Run, partition: TopicIdPartition, kept: i64, of_old_leader: Option<Obs>) {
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
    run.tell(1, of_old_leader);
    run.tell(2, (0..kept).map(|offset| appended(partition, offset, 0, 0)).chain([state(3, 2, 1), leads(1, kept)]));
}

fn acknowledged(id: u64, partition: TopicIdPartition, offset: i64) -> Obs {
    Obs::Client(ClientObs::Acknowledged { id, partition, offset })
}

#[track_caller]
fn finish(mut run: Run, inside: bool, promises: &Promises, property: Property) {
    let promises = &mut promises.clone();
    run.0.excuse_ages(promises, &names());
    run.finish(false, Some(promises));
    Excuses::sift_history(&mut run.0.found.violations, run.0.invariants.truth());
    expect_among(run.2, inside, &run.0.excused(), property, &run.0.found.violations);
}

/// An offset may repeat only if its first record is lost.
fn lost_records(inside: bool) {
    let mut run = run(Excuse::LostRecords);
    let offset = if inside { 2 } else { 1 };
    run.tell(PRODUCER, [sent(0, "a"), acknowledged(0, BILLS, offset)]);
    elect(&mut run, BILLS, 2);
    run.tell(PRODUCER, [sent(1, "b"), acknowledged(1, BILLS, offset)]);
    finish(
        run,
        inside,
        &Promises { ordered: [NodeId(PRODUCER)].into(), ..Promises::default() },
        Property::NonmonotonicSend,
    );
}

/// An epoch may go back only in the log that has lost a batch of that producer, or its decision.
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
        let lost = Obs::TransactionWritten { partition: BILLS, producer: (5, 0), offsets: (3, 3), leader_epoch: 0 };
        run.tell(1, (inside && log == BILLS).then_some(lost));
        // The state is stored before the loss, or only after it.
        elect_after(&mut run, log, 2, (inside && log == PRODUCERS).then(|| moved(1)));
        run.1 += Span::from_secs(1);
        run.tell(2, (2..4).filter(|_| log == BILLS).map(|offset| appended(BILLS, offset, 1, 0)));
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

#[test]
fn a_loss_repeats_only_the_inputs_that_it_has_touched() {
    let second = TopicIdPartition { partition: 1, ..OTHER };
    let pipeline = &Pipeline { name: "g".into(), from: vec![OTHER.topic], to: BILLS.topic, reads_all: true };
    for (log, input, is_earlier, is_covered) in [
        (OTHER, OTHER, false, true),
        (OTHER, second, true, false),
        (BILLS, OTHER, true, true),
        (BILLS, OTHER, false, false),
    ] {
        let mut run = run(Excuse::LostPipelineRecords);
        elect(&mut run, log, 2);
        let sent = Some((input, if is_earlier { Time(0) } else { run.1 + Span::from_secs(1) }));
        let case = Case::PipelineInput { pipeline, sent, is_surplus: true };
        assert_eq!(run.0.invariants.truth().excuses(Property::ExactlyOnce, case), is_covered, "{log:?} {sent:?}");
    }
}

#[test]
fn a_lost_write_does_not_excuse_the_order_of_earlier_records() {
    let mut run = run(Excuse::TruncatedLog);
    run.0.has_truth = false;
    for (id, value, offset) in [(0, "a", 1), (1, "b", 0), (2, "lost", 2)] {
        run.tell(PRODUCER, [sent(id, value), acknowledged(id, ORDERS, offset)]);
    }
    run.tell(20, [polled(0, "b"), polled(1, "a"), polled(2, "c")]);
    let promises = Promises { ordered: [NodeId(PRODUCER)].into(), ..Promises::default() };
    finish(run, false, &promises, Property::NonmonotonicSend);
}

fn kept_by_an_election(inside: bool) {
    let mut run = run(Excuse::PossibleLoss);
    for event in [RunEvent::PossibleLoss(Some(ORDERS)), RunEvent::KeptBefore(ORDERS, 5)] {
        run.0.invariants.note(Time(0), event);
    }
    let case = Case::PolledRecord(ORDERS, if inside { 5 } else { 4 });
    assert_eq!(run.0.invariants.truth().excuses(Property::ConsistentRead, case), inside);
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
        (Excuse::ProgramSettings, 0, RunEvent::ProgramChanges(if inside { ORDERS } else { BILLS }.topic)),
        (Excuse::ProgramSettings, if inside { 5_000 } else { 5_002 }, RunEvent::ProgramChanges(ORDERS.topic)),
        (
            Excuse::ProgramSettings,
            0,
            RunEvent::ProgramBackdates(ORDERS.topic, Span::from_secs(if inside { 56 } else { 53 })),
        ),
        (
            Excuse::FileTimestamps,
            0,
            RunEvent::FileTimestampRange(ORDERS.topic, if inside { -56_000 } else { -52_000 }, 0),
        ),
    ] {
        let (mut run, promises) = deleted(rule, 60, None);
        run.0.invariants.note(Time::from_millis(at), event);
        finish(run, inside, &promises, Property::RetainedAsSet);
    }
}

/// A log that is certainly below `retention.bytes` must keep its young records.
fn unknown_segments(inside: bool) {
    let (mut run, promises) = deleted(Excuse::UnknownSegments, 60, Some(if inside { 100 } else { 1 << 20 }));
    run.finish(false, Some(&promises));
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
        run.finish(false, Some(&promises));
        assert_eq!((run.0.excused().len(), run.0.found.violations.len()), (uses, 0));
    }
}

#[test]
fn polled_brokers_may_delete_by_age_or_by_size() {
    for (age, bytes, violations) in [(5, None, 0), (7, None, 1), (7, Some(100), 0), (7, Some(1 << 20), 1)] {
        let (mut run, promises) = deleted(Excuse::AskedDeletion, age, bytes);
        run.finish(false, Some(&promises));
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
            None => elect(&mut run, BILLS, 2),
        }
        // The election has lost offsets 2 and 3.
        let to_offset = if inside { 3 } else { 4 };
        let given_up =
            ClientObs::GivenUp { group: group(), partition, offset: 0, leader_epoch: 0, to: BILLS, to_offset };
        let processed = ClientObs::Processed { group: group(), partition, offset: 1, leader_epoch: 0 };
        run.tell(11, [given_up, processed].map(Obs::Client));
        let read = |offset| ClientObs::Polled { partition, offset, timestamp: 0, key: Some("k".into()), value: None };
        run.tell(20, [0, 1].map(read).map(Obs::Client));
        finish(run, inside, &Promises::default(), Property::KeyOrder);
    }
}

/// The next owner of a partition cannot know of a dead letter below the log start offset.
fn deleted_dead_letter(inside: bool) {
    let (mut run, group, partition) = (run(Excuse::DeletedDeadLetter), || "g".into(), ORDERS);
    run.0.listeners =
        Listeners::new(vec![ListenerPromise { group: group(), in_order: true, waits: Vec::new(), in_topics: false }]);
    elect(&mut run, BILLS, 4);
    let given_up =
        ClientObs::GivenUp { group: group(), partition, offset: 0, leader_epoch: 0, to: BILLS, to_offset: 2 };
    run.tell(11, [Obs::Client(given_up)]);
    run.tell(2, [Obs::LogStart { log: BILLS, start: if inside { 3 } else { 2 }, emptied: false }]);
    let partitions = vec![("orders".into(), 0)];
    let assigned = ClientObs::PartitionsAssigned { group: group(), member: "m".into(), generation: 1, partitions };
    run.tell(
        12,
        [assigned, ClientObs::Processed { group: group(), partition, offset: 1, leader_epoch: 0 }].map(Obs::Client),
    );
    let read = |offset| ClientObs::Polled { partition, offset, timestamp: 0, key: Some("k".into()), value: None };
    run.tell(20, [0, 1].map(read).map(Obs::Client));
    finish(run, inside, &Promises::default(), Property::KeyOrder);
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
            _ => {
                run.tell(PRODUCER, [Obs::Client(ClientObs::Failed { id: 0, error: 7, definite: false })]);
                run.1 += if inside { exclusive } else { Span::ZERO };
            }
        }
        run.tell(PRODUCER, [sent(1, "a")]);
        run.finish(false, None);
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

const SECOND: i64 = 1_000_000_000;

/// The record is deleted at 5 s, which is 54 s too early even with the resolution of polls.
#[test]
fn a_clock_explains_only_later_deletions_of_its_own_records_by_its_size() {
    let topic = |name: &str| ClockUse::Topic(name.into());
    for (millis, used_for, seconds, inside) in [
        (4_000, ClockUse::Broker, 55, true),
        (0, topic("orders"), -55, true),
        (4_000, ClockUse::Broker, 53, false),
        (6_000, ClockUse::Broker, 55, false),
        (0, topic("bills"), -55, false),
        (0, ClockUse::Nothing, -55, false),
    ] {
        let (mut run, promises) = deleted(Excuse::MovedClock, 60, None);
        run.0.invariants.note_clock(Time::from_millis(millis), NodeId(1), used_for, seconds * SECOND, None);
        finish(run, inside, &promises, Property::RetainedAsSet);
    }
}

#[test]
fn a_timer_is_wrong_only_by_what_its_clock_did_while_it_ran() {
    let (mut run, second) = (run(Excuse::MovedClock), |n: u64| Time::from_millis(n * 1_000));
    for (at, jump, drift) in [(10, 3 * SECOND, None), (20, 0, Some(-100_000)), (30, 0, Some(0))] {
        run.0.invariants.note_clock(second(at), NodeId(1), ClockUse::Broker, jump, drift);
    }
    let truth = run.0.invariants.truth();
    let errors = [(0, 9), (9, 11), (11, 19), (15, 25), (15, 90), (31, 90)]
        .map(|(since, until)| truth.timer_error(NodeId(1), second(since), second(until)).as_millis());
    assert_eq!(errors, [0, 3_000, 0, 500, 1_000, 0]);
    assert_eq!(truth.timer_error(NodeId(2), second(0), second(90)), Span::ZERO);
}

#[test]
fn delete_records_covers_only_what_it_has_asked_for() {
    let minute = Some(Span::from_secs(60));
    for (end, age, inside) in [(1, minute, true), (0, minute, false), (1, None, true), (0, None, false)] {
        let (mut run, mut promises) = deleted(Excuse::AskedDeletion, 60, None);
        promises.kept.values_mut().for_each(|kept| kept.age = age);
        run.0.invariants.note(Time(0), RunEvent::AskedDeletionBefore(ORDERS, end));
        finish(run, inside, &promises, Property::RetainedAsSet);
    }
    let mut run = run(Excuse::AskedDeletion);
    run.0.invariants.note(Time(0), RunEvent::AskedDeletion(ORDERS));
    run.0.invariants.note(Time::from_millis(2_000), RunEvent::AnsweredDeletion(ORDERS));
    let cases = [2_000, 4_000].map(|sent| Case::DeletedRecord(ORDERS, 9, Time::from_millis(sent)));
    assert_eq!(cases.map(|case| run.0.invariants.truth().excuses(Property::RetainedAsSet, case)), [true, false]);
}

#[test]
fn a_deletion_does_not_cover_a_duplicate_that_was_read_before_it() {
    for is_read_before in [true, false] {
        let mut run = run(Excuse::DeletedTopic);
        run.tell(PRODUCER, [sent(0, "a")]);
        run.tell(20, [polled(0, "a"), polled(1, "a")]);
        run.0.invariants.note(Time(run.1.0 + u64::from(is_read_before)), RunEvent::DeletingTopic(ORDERS.topic));
        run.0.invariants.note(run.1, RunEvent::DeletedTopic(ORDERS.topic));
        let promises = Promises { idempotent: [NodeId(PRODUCER)].into(), ..Promises::default() };
        run.finish(false, Some(&promises));
        Excuses::sift_history(&mut run.0.found.violations, run.0.invariants.truth());
        assert_eq!(run.0.found.violations.iter().any(|one| one.property == Property::Duplicate), is_read_before);
    }
}

#[test]
fn a_loss_does_not_cover_earlier_acknowledgements() {
    let mut run = run(Excuse::LostRecords);
    run.tell(PRODUCER, [sent(0, "a"), acknowledged(0, BILLS, 2), sent(1, "b"), acknowledged(1, BILLS, 2)]);
    elect(&mut run, BILLS, 2);
    let promises = Promises { ordered: [NodeId(PRODUCER)].into(), ..Promises::default() };
    finish(run, false, &promises, Property::NonmonotonicSend);
}

#[test]
fn a_silent_host_and_a_setting_count_only_while_they_last() {
    let (mut run, broker) = (run(Excuse::SilentHost), NodeId(1));
    for event in [RunEvent::SilentHost(broker), RunEvent::HeldUp(broker), RunEvent::LibraryClient(NodeId(PRODUCER))] {
        [10, 20].into_iter().for_each(|at| run.0.invariants.note(Time(at), event));
    }
    let late = |producer, seconds| Case::LateAcknowledgement {
        producer: NodeId(producer),
        was_refused: false,
        excess: Span::from_secs(seconds),
        backoff: Span::ZERO,
    };
    let covered = |case: Case<'_>| {
        [(0, 9), (15, 30), (21, 30)].map(|(from, to)| {
            run.0.invariants.truth().excuses_during(Property::ServedInTime, case, Time(from)..=Time(to))
        })
    };
    assert_eq!([covered(late(PRODUCER, 90)), covered(Case::BoundOf(&[broker]))], [[false, true, false]; 2]);
    assert_eq!([covered(late(PRODUCER, 91)), covered(late(PRODUCER + 1, 1))], [[false; 3]; 2]);
}

#[test]
fn only_some_settings_hold_up_a_broker() {
    for (name, value, holds_up) in [
        ("log.cleaner.backoff.ms", "2000", false),
        ("num.replica.fetchers", "2", false),
        ("max.connections", "100000", false),
        ("max.connections", "2", true),
        ("replica.lag.time.max.ms", "1", true),
    ] {
        assert_eq!(tribunal_model::holds_up_a_broker(name, value), holds_up, "{name}={value}");
    }
}

#[test]
fn the_files_of_a_repaired_disk_are_checked_again() {
    let (mut run, node) = (run(Excuse::HarmedDisk), NodeId(1));
    let covered =
        [RunEvent::HarmedDisk(node), RunEvent::RepairedDisk(node), RunEvent::FailingDisk(node)].map(|event| {
            run.0.invariants.note(Time(0), event);
            [Property::FilesAgree, Property::DeletedAsAsked]
                .map(|one| run.0.invariants.truth().excuses(one, Case::Disk(node)))
        });
    assert_eq!(covered, [[true, true], [false, true], [true, true]]);
}

#[test]
fn a_partition_without_an_election_has_lost_nothing() {
    let mut run = run(Excuse::PossibleLoss);
    run.0.invariants.note(Time(0), RunEvent::PossibleLoss(None));
    run.0.invariants.note(Time(0), RunEvent::NoElection(Some(ORDERS)));
    let covers = |id| run.0.invariants.truth().excuses(Property::ConsistentRead, Case::Polled(Some(id)));
    assert_eq!([ORDERS, BILLS].map(covers), [false, true]);
}

#[test]
fn records_after_a_possible_loss_or_a_deleted_topic_are_not_excused() {
    let mut run = run(Excuse::PossibleLoss);
    for event in
        [RunEvent::PossibleLoss(Some(ORDERS)), RunEvent::KeptFrom(ORDERS, 5), RunEvent::ReplacedPartition(BILLS, 5)]
    {
        run.0.invariants.note(Time(0), event);
    }
    for (offset, is_covered) in [(4, true), (5, false)] {
        for (property, case) in [
            (Property::TransactionIsolation, Case::PolledRecord(ORDERS, offset)),
            (Property::KeyOrder, Case::ListenerRecords(&[(ORDERS, offset)])),
            (Property::Duplicate, Case::RecordByTopicName(BILLS, offset)),
        ] {
            assert_eq!(run.0.invariants.truth().excuses(property, case), is_covered, "{case:?}");
        }
    }
}
