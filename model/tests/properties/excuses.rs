//! Each excuse needs its event, and a violation just outside it stays one.

use tribunal_common::{ClientObs, GroupMember, Obs, TopicIdPartition, TransactionState};
use tribunal_contract::{ConnId, Lane, NodeId, Time};
use tribunal_model::{
    Checks, Entity, Excuse, Excuses, GroupPromise, Groups, History, Invariants, ModelConfig, Promises, Property,
    Subject, Violation,
};
use tribunal_protocol::Message;
use tribunal_protocol::messages::{
    end_txn_request::EndTxnRequest, join_group_request::JoinGroupRequest, join_group_response::JoinGroupResponse,
};

use crate::common::*;
use crate::excuse_rows::saw;

const CONN: ConnId = ConnId { initiator: NodeId(PRODUCER), acceptor: NodeId(1), lane: Lane(0), attempt: 0 };

/// The tests of this file, for the guard in `excuse_rows.rs`.
pub(crate) const ALL: &[fn()] = &[
    a_dead_letter_may_lack_only_a_value_that_was_too_large,
    an_unreplicated_write_is_one_of_a_weak_producer_that_the_new_leader_lacks,
    an_unclean_election_covers_what_its_leader_lacks_until_all_are_in_sync,
    a_tombstone_is_missed_only_by_a_later_leader_that_did_not_have_it,
    a_late_request_covers_the_transactions_that_it_disturbs,
    a_static_member_may_be_fenced_only_after_its_group_has_loaded_another_id,
    a_skipped_assignment_covers_unassigned_partitions_of_its_generation,
    a_committed_offset_goes_back_only_as_far_as_its_excuse,
    an_unconfirmed_commit_covers_only_the_records_of_its_transaction,
    a_skip_is_covered_only_by_the_excuse_for_its_cause,
    a_recreated_topic_may_duplicate_only_until_its_first_acknowledgement,
    a_producer_is_forgotten_only_by_a_log_that_began_after_its_batch,
    offsets_of_real_brokers_go_back_only_after_a_lost_write,
    a_second_member_id_supersedes_only_if_a_replaced_coordinator_gives_it,
];

pub(crate) struct Run(pub(crate) Checks<History, History>, pub(crate) Time, pub(crate) Excuse);

impl Drop for Run {
    fn drop(&mut self) {
        if self.0.found.excused.iter().chain(&self.0.groups.excused(&names())).any(|one| one.rule == self.2) {
            saw(self.2, true);
        }
    }
}

impl Run {
    pub(crate) fn finish(&mut self, is_complete: bool, promises: Option<&Promises>) {
        self.0.finish(tribunal_model::Finish { at: self.1, is_complete, promises, names: &names(), prober: None });
    }

    /// Broker 1 leads with offsets 0 to 3, of which broker 2 has two.
    pub(crate) fn new(rule: Excuse) -> Run {
        let mut checks =
            Checks::new(Invariants::new(ModelConfig { voters: vec![1], acks_all: Vec::new(), names: names() }));
        checks.excuses = Excuses::new(vec![rule], vec![NodeId(PRODUCER)]);
        checks.groups = Groups::new(vec![GroupPromise {
            group: "g".into(),
            topics: vec!["orders".into()],
            at_least_once: false,
            at_most_once: false,
        }]);
        let mut run = Run(checks, Time(0), rule);
        run.tell(
            1,
            [
                opens(0),
                committed(1, 1, 0, &[1, 2, 3]),
                leads(0, 0),
                append(0, 0),
                append(1, 0),
                append(2, 0),
                append(3, 0),
            ],
        );
        run.tell(2, [opens(0), follows(0, 1), append(0, 0), append(1, 0)]);
        run
    }

    pub(crate) fn tell(&mut self, node: u32, all: impl IntoIterator<Item = Obs>) {
        for obs in all {
            self.1.0 += 1_000_000;
            self.0.observe(self.1, (NodeId(node), NodeId(node)), &obs, Some(NodeId(20)));
        }
    }

    fn excuses(&self, property: Property, subjects: Vec<Subject>) -> bool {
        let mut violation = Violation {
            property,
            partition: Some(ORDERS),
            at: Time(self.1.0 + 1),
            node: None,
            detail: String::new(),
            cause: Vec::new(),
            subjects,
        };
        let is_excused = !self.0.excuses.sift(&mut violation, self.0.invariants.truth(), &mut Vec::new());
        saw(self.2, is_excused);
        is_excused
    }

    /// The last violation of a property.
    fn failure(&self, property: Property) -> Option<&Violation> {
        self.0.found.violations.iter().rfind(|one| one.property == property).inspect(|_| saw(self.2, false))
    }

    pub(crate) fn excused_offsets(&self, property: Property) -> Vec<i64> {
        (0..12).filter(|offset| self.excuses(property, vec![Subject::between(ORDERS, *offset, *offset)])).collect()
    }

    fn joins(&mut self, member: &str, skip_assignment: bool) {
        self.joins_on(CONN, member, skip_assignment);
    }

    fn joins_on(&mut self, conn: ConnId, member: &str, skip_assignment: bool) {
        self.0.excuses.sent(
            self.1,
            conn,
            &Message::request(
                9,
                JoinGroupRequest { group_id: "g".into(), group_instance_id: Some("i".into()), ..Default::default() },
            ),
        );
        self.0.excuses.sent(
            self.1,
            conn,
            &Message::response(
                9,
                JoinGroupResponse { member_id: member.into(), generation_id: 1, skip_assignment, ..Default::default() },
            ),
        );
    }
}

fn acknowledged(offset: i64) -> Obs {
    Obs::Client(ClientObs::Acknowledged { id: offset as u64, partition: ORDERS, offset })
}

fn fetched(offset: i64) -> Obs {
    Obs::Client(ClientObs::OffsetFetched {
        group: "g".into(),
        generation: 2,
        topic: "orders".into(),
        partition: 0,
        offset,
    })
}

#[test]
fn an_unreplicated_write_is_one_of_a_weak_producer_that_the_new_leader_lacks() {
    let mut run = Run::new(Excuse::UnreplicatedWrite);
    run.tell(PRODUCER, [1, 2].map(acknowledged));
    run.tell(9, [acknowledged(3)]);
    assert!(run.excused_offsets(Property::LostWrite).is_empty());
    run.tell(2, [committed(2, 2, 1, &[2]), leads(1, 2)]);
    assert_eq!(run.excused_offsets(Property::LostWrite), [2]);
    assert!(run.excused_offsets(Property::Duplicate).is_empty());
    assert!(!run.excuses(Property::LostWrite, [2, 1].map(|offset| Subject::between(ORDERS, offset, offset)).to_vec()));
}

#[test]
fn an_unclean_election_covers_what_its_leader_lacks_until_all_are_in_sync() {
    for (unclean, offsets) in [(false, &[][..]), (true, &[2, 3])] {
        let mut run = Run::new(Excuse::UncleanElection);
        run.tell(
            2,
            [
                with(committed(2, 2, 1, &[2]), |state| state.unclean = unclean),
                leads(1, 2),
                append(2, 1),
                append(3, 1),
                append(4, 1),
            ],
        );
        assert_eq!(
            (&run.excused_offsets(Property::LostWrite)[..], run.excuses(Property::LogMatching, Vec::new())),
            (offsets, unclean)
        );
        run.tell(2, [committed(3, 2, 1, &[1, 2, 3])]);
        assert!(!run.excuses(Property::LogMatching, Vec::new()));
    }
}

#[test]
fn a_tombstone_is_missed_only_by_a_later_leader_that_did_not_have_it() {
    let mut run = Run::new(Excuse::MissedTombstone);
    run.tell(1, [Obs::LogCleaned { log: ORDERS, from: 0, to: 3 }]);
    assert!(run.excused_offsets(Property::DeletedKeyReturns).is_empty());
    run.tell(2, [leads(1, 2)]);
    assert_eq!(run.excused_offsets(Property::DeletedKeyReturns), [2]);
}

#[test]
fn a_late_request_covers_the_transactions_that_it_disturbs() {
    for (version, arrives_in, offsets) in [(3, 2, &[1, 2, 3][..]), (3, 1, &[]), (5, 2, &[])] {
        let (mut run, producer) = (Run::new(Excuse::LateRequest), (5, 0));
        let end = Message::request(version, EndTxnRequest { producer_id: 5, ..Default::default() });
        let moved = |state| Obs::TransactionMoved { id: "x".into(), producer, state, partitions: Vec::new() };
        for number in 0..6 {
            run.tell(1, [moved(TransactionState::Open)]);
            if number == 1 {
                run.0.excuses.sent(run.1, CONN, &end);
            }
            if number == arrives_in {
                run.0.excuses.arrived(run.1, CONN, &end);
            }
            let written = |producer, offset| Obs::TransactionWritten {
                partition: ORDERS,
                producer,
                offsets: (offset, offset),
                leader_epoch: 0,
            };
            run.tell(1, [written(producer, number), written((6, 0), number + 6), moved(TransactionState::Complete)]);
        }
        assert_eq!(run.excused_offsets(Property::AbortedRead), offsets);
    }
}

#[test]
fn a_static_member_may_be_fenced_only_after_its_group_has_loaded_another_id() {
    let mut run = Run::new(Excuse::SupersededMemberId);
    run.joins("i-2", false);
    for (id, excused) in [("i-2", [false, false]), ("i-1", [true, false])] {
        run.tell(
            2,
            [Obs::CoordinatorLoaded {
                partition: BILLS,
                epoch: 1,
                groups: 1,
                static_members: vec![("g".into(), id.into())],
            }],
        );
        assert_eq!(
            ["g", "h"]
                .map(|group| run.excuses(Property::StaticMemberFenced, vec![Subject::of(Entity::Group(group.into()))])),
            excused
        );
    }
}

#[test]
fn a_skipped_assignment_covers_unassigned_partitions_of_its_generation() {
    for (skips, generation, excused) in [(true, 1, [false, true]), (false, 1, [false; 2]), (true, 2, [false; 2])] {
        let mut run = Run::new(Excuse::SkippedAssignment);
        run.joins("i-1", skips);
        run.tell(
            1,
            [Obs::GenerationStarted {
                group: "g".into(),
                generation,
                members: vec![GroupMember { id: "i-1".into(), instance: None, owned: vec![("orders".into(), 0)] }],
                end: 1,
            }],
        );
        assert_eq!(
            [0, 1].map(|partition| run.excuses(
                Property::GroupStuck,
                vec![Subject::read_by(&"g".into(), TopicIdPartition { partition, ..ORDERS }, 0)]
            )),
            excused
        );
    }
}

#[test]
fn a_committed_offset_goes_back_only_as_far_as_its_excuse() {
    let written = |offset| Obs::OffsetCommitted {
        group: "g".into(),
        topic: "orders".into(),
        partition: 0,
        offset,
        generation: 1,
        member: "m".into(),
        end: 1,
    };
    let abandoned = vec![
        Obs::Client(ClientObs::CommitAbandoned { group: "g".into(), topic: "orders".into(), partition: 0, offset: 2 }),
        written(4),
        written(2),
    ];
    let reset = vec![Obs::Client(ClientObs::Reset { partition: ORDERS, offset: 2, truncated: true })];
    let expired = |topic: &str| vec![Obs::OffsetsExpired { group: "g".into(), topic: topic.into(), members: 0 }];
    for (rule, inside, outside) in [
        (Excuse::AbandonedCommit, (abandoned.clone(), 2), (abandoned, 1)),
        (Excuse::PositionReset, (reset.clone(), 2), (reset, 1)),
        (Excuse::ExpiredOffsets, (expired("orders"), -1), (expired("bills"), -1)),
    ] {
        let results = [inside, outside].map(|(events, offset)| {
            let mut run = Run::new(rule);
            let assigned = ClientObs::PartitionsAssigned {
                group: "g".into(),
                member: "m".into(),
                generation: 1,
                partitions: vec![("orders".into(), 0)],
            };
            let answered = ClientObs::OffsetCommitted {
                group: "g".into(),
                generation: 1,
                topic: "orders".into(),
                partition: 0,
                offset: 4,
            };
            run.tell(9, [assigned, answered].map(Obs::Client).into_iter().chain(events).chain([fetched(offset)]));
            (
                run.0.groups.excused(&names()).pop().map(|one| one.rule),
                run.failure(Property::CommittedOffsetsKept).map(|one| one.property),
            )
        });
        assert_eq!(results, [(Some(rule), None), (None, Some(Property::CommittedOffsetsKept))]);
    }
}

#[test]
fn an_unconfirmed_commit_covers_only_the_records_of_its_transaction() {
    let mut run = Run::new(Excuse::UnconfirmedCommit);
    run.tell(PRODUCER, [0, 1].map(acknowledged));
    run.tell(9, [fetched(1), polled(1, "b"), Obs::Client(ClientObs::TransactionBegun { number: 0 })]);
    run.tell(20, [polled(0, "a"), polled(1, "b")]);
    run.0.groups.awaited([(ORDERS, 2)]);
    run.finish(true, None);
    assert_eq!(Vec::from_iter(run.0.found.excused.iter().map(|one| one.rule)), [Excuse::UnconfirmedCommit]);
    assert!(run.failure(Property::GroupSkipped).unwrap().detail.contains("never processed 1 record"));
}

#[test]
fn a_skip_is_covered_only_by_the_excuse_for_its_cause() {
    for rule in Excuse::OF_SKIPS {
        for cause in Excuse::OF_SKIPS {
            let subject = Subject { excuse: Some(cause), ..Subject::between(ORDERS, 0, 0) };
            assert_eq!(Run::new(rule).excuses(Property::GroupSkipped, vec![subject]), rule == cause);
        }
    }
}

pub(crate) fn sent(id: u64, value: &'static str) -> Obs {
    Obs::Client(ClientObs::Send { id, partition: ORDERS, key: None, value: Some(value.into()) })
}

/// How many cases of a property are excused, and whether it is violated.
fn outcome(mut run: Run, promises: &Promises, property: Property) -> (usize, bool) {
    run.finish(false, Some(promises));
    (run.0.found.excused.iter().filter(|one| one.property == property).count(), run.failure(property).is_some())
}

#[test]
fn a_recreated_topic_may_duplicate_only_until_its_first_acknowledgement() {
    let promises =
        Promises { idempotent: [NodeId(PRODUCER)].into(), renewed: [ORDERS.topic].into(), ..Promises::default() };
    for (again, expected) in [("a", (1, false)), ("b", (0, true))] {
        let mut run = Run::new(Excuse::RecreatedTopic);
        run.tell(PRODUCER, [sent(0, "a"), acknowledged(0), sent(1, "b"), acknowledged(1)]);
        run.tell(9, [polled(0, "a"), polled(1, "b"), polled(2, again)]);
        assert_eq!(outcome(run, &promises, Property::Duplicate), expected);
    }
}

#[test]
fn a_producer_is_forgotten_only_by_a_log_that_began_after_its_batch() {
    let numbered = |offset, epoch| {
        let Obs::Appended { log, batch, .. } = append(offset, epoch) else { unreachable!() };
        Obs::Appended {
            log,
            batch,
            sequence: Some(tribunal_common::Sequence { producer: 5, epoch: 0, first: 0, last: 0 }),
        }
    };
    for (start, expected) in [(5, (1, false)), (4, (0, true))] {
        let mut run = Run::new(Excuse::ForgottenProducer);
        run.tell(1, [numbered(4, 0)]);
        run.tell(
            2,
            [Obs::LogStart { log: ORDERS, start, emptied: true }]
                .into_iter()
                .chain((start == 4).then(|| numbered(4, 0)))
                .chain([leads(1, 5), numbered(5, 1)]),
        );
        run.tell(PRODUCER, [sent(5, "a"), acknowledged(5)]);
        run.tell(9, [polled(4, "a"), polled(5, "a")]);
        assert_eq!(
            outcome(
                run,
                &Promises { idempotent: [NodeId(PRODUCER)].into(), ..Promises::default() },
                Property::Duplicate
            ),
            expected
        );
    }
}

#[test]
fn offsets_of_real_brokers_go_back_only_after_a_lost_write() {
    for (last, expected) in [("c", (1, false)), ("a", (0, true))] {
        let mut run = Run::new(Excuse::TruncatedLog);
        run.0.has_truth = false;
        run.tell(
            PRODUCER,
            [
                sent(1, "a"),
                acknowledged(1),
                sent(2, "b"),
                Obs::Client(ClientObs::Acknowledged { id: 2, partition: ORDERS, offset: 0 }),
            ],
        );
        run.tell(9, [polled(0, "b"), polled(1, last)]);
        assert_eq!(
            outcome(
                run,
                &Promises { ordered: [NodeId(PRODUCER)].into(), ..Promises::default() },
                Property::NonmonotonicSend
            ),
            expected
        );
    }
}

#[test]
fn a_second_member_id_supersedes_only_if_a_replaced_coordinator_gives_it() {
    for (givers, excused) in [([1, 2], false), ([2, 2], false), ([2, 1], true)] {
        let mut run = Run::new(Excuse::SupersededMemberId);
        for node in [1, 2] {
            run.tell(
                node,
                [Obs::CoordinatorLoaded {
                    partition: BILLS,
                    epoch: node as i32,
                    groups: 0,
                    static_members: Vec::new(),
                }],
            );
        }
        for (node, id) in givers.into_iter().zip(["i-1", "i-2"]) {
            run.joins_on(ConnId { acceptor: NodeId(node), ..CONN }, id, false);
        }
        assert_eq!(run.excuses(Property::StaticMemberFenced, vec![Subject::of(Entity::Group("g".into()))]), excused);
    }
}

/// The check of dead letters names a record only if the letter lacks nothing but the value.
#[test]
fn a_dead_letter_may_lack_only_a_value_that_was_too_large() {
    let run = Run::new(Excuse::OversizedDeadLetter);
    assert!(run.excuses(Property::DeadLetterIntact, vec![Subject::between(ORDERS, 1, 1)]));
    assert!(!run.excuses(Property::DeadLetterIntact, vec![Subject::default()]));
}

#[test]
fn a_polled_coordinator_may_fence_only_an_unstored_id_of_its_predecessor() {
    use tribunal_protocol::messages::{HeartbeatResponse, SyncGroupResponse};
    for (fencer, is_stored, excused) in [(2, false, true), (1, false, false), (2, true, false)] {
        let mut run = Run::new(Excuse::SupersededMemberId);
        let mut send =
            |node, message| run.0.excuses.sent_with_polls(run.1, ConnId { acceptor: NodeId(node), ..CONN }, &message);
        let join = JoinGroupRequest { group_id: "g".into(), group_instance_id: Some("i".into()), ..Default::default() };
        send(1, Message::request(9, join));
        send(1, Message::response(9, JoinGroupResponse { member_id: "i-2".into(), ..Default::default() }));
        if is_stored {
            send(1, Message::response(5, SyncGroupResponse::default()));
        }
        let error_code = tribunal_protocol::ErrorCode::FencedInstanceId.code();
        send(fencer, Message::response(4, HeartbeatResponse { error_code, ..Default::default() }));
        assert_eq!(run.excuses(Property::StaticMemberFenced, vec![Subject::of(Entity::Group("g".into()))]), excused);
    }
}
