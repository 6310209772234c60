//! Every excuse has a case that needs it, and a case just outside it that still fails.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tribunal_common::{ClientObs, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{NodeId, Time};
use tribunal_model::{
    Case, Excuse, Excuses, Identities, Identity, Kept, Pipeline, Promises, Property, RunEvent, Truth, Violation,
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
            fuzzed_topic,
            of_other_crates,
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
    let kept = Kept { age: Some(tribunal_contract::Span::from_secs(age)), bytes, ..Kept::default() };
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

#[test]
fn polled_brokers_may_delete_by_age_or_by_size() {
    for (age, bytes, violations) in [(5, None, 0), (7, None, 1), (7, Some(100), 0), (7, Some(1 << 20), 1)] {
        let (mut run, promises) = deleted(Excuse::AskedDeletion, age, bytes);
        run.0.finish(run.1, false, Some(&promises), &names());
        assert_eq!(run.0.found.violations.len(), violations, "{age} {bytes:?}");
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

/// The checks of these rows need a broker or a cluster, so the cases are given as those checks report them.
fn of_other_crates(inside: bool) {
    let (node, id, isr) = if inside { (NodeId(1), ORDERS, [1, 4]) } else { (NodeId(2), BILLS, [1, 2]) };
    for (rule, event, property, case) in [
        (Excuse::HarmedDisk, RunEvent::HarmedDisk(NodeId(1)), Property::FilesAgree, Case::Disk(node)),
        (Excuse::MovedClock, RunEvent::MovedClock(NodeId(1)), Property::MembershipSpec, Case::Timer(node)),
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
