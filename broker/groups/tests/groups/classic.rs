//! The promises of groups, with one scenario each.

use crate::common::*;
use tribunal_common::Obs;
use tribunal_groups::{Alarm, Reply, State};
use tribunal_protocol::messages::join_group_request::{JoinGroupRequest, JoinGroupRequestProtocol};
use tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestTopics;
use tribunal_protocol::{ErrorCode, Str};

#[test]
fn an_assignment_is_committed_before_members_get_it() {
    let mut run = Run::new();
    let (a, b) = run.stable_pair();
    let group = run.group();
    assert_eq!((group.state, group.generation, group.members.len()), (State::Stable, 1, 2));
    let started = run.observed.iter().filter(|obs| matches!(obs, Obs::GenerationStarted { generation: 1, .. }));
    assert_eq!(started.count(), 1);
    assert_eq!(run.heartbeat(&a, 1), 0);
    assert_eq!(run.heartbeat(&b, 0), ErrorCode::IllegalGeneration.code());
    assert_eq!(run.heartbeat(&"stranger".into(), 1), ErrorCode::UnknownMemberId.code());
}

#[test]
fn the_last_assignment_of_a_leader_counts() {
    let mut run = Run::new();
    assert!(run.join(1, 3, "", None).is_none());
    run.ring(Alarm::Join { group: GROUP.into() });
    let Some(Reply::Join(leader)) = run.answer(1) else { panic!("the generation begins") };
    run.holds = true;
    let (first, second): (&[u8], &[u8]) = (b"one partition", b"three partitions");
    assert!(run.sync(1, &leader.member_id, 1, &[(&leader.member_id, first)]).is_none());
    // Its request has timed out. It joins again, and knows of more partitions.
    let Some(Reply::Join(again)) = run.join(2, 3, &leader.member_id, None) else { panic!("the generation goes on") };
    assert_eq!((again.generation_id, again.members.len()), (1, 1));
    assert!(run.sync(2, &leader.member_id, 1, &[(&leader.member_id, second)]).is_none());
    run.answers.clear();
    run.commit_all();
    let Some(Reply::Sync(synced)) = run.answer(2) else { panic!("the assignment is committed") };
    assert_eq!(&*synced.assignment, second);
}

#[test]
fn a_member_must_know_its_id_before_it_joins() {
    let mut run = Run::new();
    let Some(Reply::Join(first)) = run.join(1, 9, "", None) else { panic!("no answer") };
    assert_eq!(first.error_code, ErrorCode::MemberIdRequired.code());
    assert!(run.join(1, 9, &first.member_id, None).is_none(), "it waits for the generation");
    run.ring(Alarm::Join { group: GROUP.into() });
    let Some(Reply::Join(joined)) = run.answer(1) else { panic!("no answer") };
    assert_eq!((joined.error_code, joined.generation_id, joined.leader), (0, 1, first.member_id));
}

#[test]
fn the_others_rebalance_when_a_session_ends() {
    let mut run = Run::new();
    let (a, b) = run.stable_pair();
    run.ring(Alarm::Session { group: GROUP.into(), member: b.clone() });
    assert_eq!(run.group().state, State::PreparingRebalance);
    assert_eq!(run.heartbeat(&a, 1), ErrorCode::RebalanceInProgress.code());
    let Some(Reply::Join(joined)) = run.join(1, 5, &a, None) else { panic!("the last one completes the phase") };
    assert_eq!((joined.generation_id, joined.members.len()), (2, 1));
    assert_eq!(run.heartbeat(&b, 1), ErrorCode::UnknownMemberId.code());
}

#[test]
fn an_older_generation_commits_nothing() {
    let mut run = Run::new();
    let (a, b) = run.stable_pair();
    assert_eq!(run.commit(&a, 1, 10), 0);
    run.leave(&b);
    run.join(1, 5, &a, None);
    assert_eq!(run.commit(&a, 1, 5), ErrorCode::IllegalGeneration.code());
    assert_eq!(run.commit(&b, 1, 5), ErrorCode::UnknownMemberId.code());
    assert_eq!(run.commit(&a, 2, 20), ErrorCode::RebalanceInProgress.code());
    assert_eq!(run.fetch(), 10);
}

#[test]
fn a_fetch_shows_only_committed_offsets() {
    let mut run = Run::new();
    run.holds = true;
    assert!(run.try_commit(1, &Str::new(), -1, 7).is_none());
    let topics = vec![OffsetFetchRequestTopics { name: "t".into(), partition_indexes: vec![0], ..Default::default() }];
    assert!(run.try_fetch(2, Some(topics)).is_none(), "what is written is not replicated yet");
    run.commit_all();
    assert!(matches!(run.answer(1), Some(Reply::Commit(_))));
    let Some(Reply::Fetch(fetched)) = run.answer(2) else { panic!("no answer") };
    assert_eq!(fetched.topics[0].partitions[0].committed_offset, 7);
}

#[test]
fn a_returning_static_member_keeps_its_assignment() {
    let mut run = Run::new();
    run.join(1, 5, "", Some("one"));
    run.ring(Alarm::Join { group: GROUP.into() });
    let Some(Reply::Join(joined)) = run.answer(1) else { panic!("no answer") };
    run.sync(1, &joined.member_id, 1, &[(&joined.member_id, b"mine")]);
    let Some(Reply::Join(again)) = run.join(2, 9, "", Some("one")) else { panic!("no rebalance") };
    assert_eq!((again.error_code, again.generation_id, again.skip_assignment), (0, 1, true));
    assert_ne!(again.member_id, joined.member_id);
    let Some(Reply::Sync(synced)) = run.sync(2, &again.member_id, 1, &[]) else { panic!("no answer") };
    assert_eq!(&*synced.assignment, b"mine");
    assert_eq!(run.heartbeat_of(&joined.member_id, 1, Some("one")), ErrorCode::FencedInstanceId.code());
}

#[test]
fn a_static_member_whose_return_outlasts_its_session_gets_another_one() {
    let mut run = Run::new();
    run.join(1, 5, "", Some("one"));
    run.ring(Alarm::Join { group: GROUP.into() });
    let Some(Reply::Join(joined)) = run.answer(1) else { panic!("no answer") };
    run.sync(1, &joined.member_id, 1, &[]);
    run.holds = true;
    assert!(run.join(2, 9, "", Some("one")).is_none());
    let session = Alarm::Session { group: GROUP.into(), member: run.group().members.keys().next().unwrap().clone() };
    run.ring(session.clone());
    run.commit_all();
    run.ring(session);
    assert_eq!(run.group().state, State::Empty);
}

#[test]
fn a_member_that_is_removed_for_its_size_hands_over_its_partitions() {
    let mut run = Run::new();
    let (a, member_id) = run.stable_pair();
    let protocols = vec![JoinGroupRequestProtocol { name: "range".into(), metadata: vec![0; 9 << 20].into() }];
    let request = JoinGroupRequest {
        group_id: GROUP.into(),
        session_timeout_ms: 10_000,
        member_id,
        protocols,
        ..Default::default()
    };
    run.step(|groups, cx, out| groups.join(ticket(2), 5, request, cx, out));
    assert_eq!(run.heartbeat(&a, 1), ErrorCode::RebalanceInProgress.code());
}

#[test]
fn a_refused_assignment_makes_every_member_join_again() {
    let mut run = Run::new();
    let (a, _) = run.stable_pair();
    run.refuses = Some(ErrorCode::CoordinatorNotAvailable);
    // The leader forces a rebalance, in which no other member joins.
    run.join(1, 5, &a, None);
    run.ring(Alarm::Join { group: GROUP.into() });
    let Some(Reply::Join(joined)) = run.answer(1) else { panic!("no answer") };
    let Some(Reply::Sync(synced)) = run.sync(1, &a, joined.generation_id, &[(&a, b"x")]) else { panic!("no answer") };
    assert_eq!(synced.error_code, ErrorCode::CoordinatorNotAvailable.code());
    assert_eq!(run.group().state, State::PreparingRebalance);
}

#[test]
fn a_full_group_accepts_no_more_members() {
    let mut run = Run::new();
    run.cfg.max_size = 2;
    run.stable_pair();
    let Some(Reply::Join(refused)) = run.join(3, 5, "", None) else { panic!("no answer") };
    assert_eq!(refused.error_code, ErrorCode::GroupMaxSizeReached.code());
}

#[test]
fn only_an_empty_group_is_deleted() {
    let mut run = Run::new();
    let (a, b) = run.stable_pair();
    run.commit(&a, 1, 3);
    assert_eq!(run.delete(), ErrorCode::NonEmptyGroup);
    run.leave(&a);
    run.leave(&b);
    assert_eq!(run.group().state, State::Empty);
    assert_eq!(run.delete(), ErrorCode::None);
    assert_eq!((run.fetch(), run.delete()), (-1, ErrorCode::GroupIdNotFound));
    assert!(run.replayed().iter().next().is_none(), "the log has tombstones for all of it");
}

#[test]
fn offsets_of_an_empty_group_expire() {
    let mut run = Run::new();
    run.try_commit(1, &Str::new(), -1, 7);
    run.now_ms += run.cfg.offsets_retention_ms - 1;
    run.expire();
    assert_eq!(run.fetch(), 7);
    run.now_ms += 1;
    run.expire();
    assert_eq!(run.fetch(), -1);
    assert!(run.replayed().iter().next().is_none());
    assert!(matches!(run.observed[..], [.., Obs::OffsetsExpired { members: 0, .. }, Obs::GroupExpired { .. }]));
}

#[test]
fn a_member_with_too_many_protocols_or_too_long_names_is_refused() {
    let mut run = Run::new();
    run.stable_pair();
    let cases = [(200_000, 1, ErrorCode::InconsistentGroupProtocol), (300, 30_000, ErrorCode::GroupMaxSizeReached)];
    for (count, length, expected) in cases {
        let names = (0..count).map(|n| format!("{n:length$}")).chain(["range".to_owned()]);
        let request = JoinGroupRequest {
            group_id: GROUP.into(),
            session_timeout_ms: 10_000,
            protocol_type: "consumer".into(),
            protocols: names.map(|name| JoinGroupRequestProtocol { name: name.into(), ..Default::default() }).collect(),
            ..Default::default()
        };
        run.step(|groups, cx, out| groups.join(ticket(3), 3, request, cx, out));
        assert!(matches!(run.answer(3), Some(Reply::Join(answer)) if answer.error_code == expected.code()));
    }
}

#[test]
fn a_group_holds_no_more_metadata_than_a_log_could_take() {
    let mut run = Run::new();
    run.stable_pair();
    let mut protocols = vec![JoinGroupRequestProtocol { name: "range".into(), metadata: vec![0; 9 << 20].into() }];
    for expected in [ErrorCode::GroupMaxSizeReached, ErrorCode::MemberIdRequired] {
        let request = JoinGroupRequest {
            group_id: GROUP.into(),
            session_timeout_ms: 10_000,
            protocol_type: "consumer".into(),
            protocols: std::mem::take(&mut protocols),
            ..Default::default()
        };
        run.step(|groups, cx, out| groups.join(ticket(3), 9, request, cx, out));
        assert!(matches!(run.answer(3), Some(Reply::Join(answer)) if answer.error_code == expected.code()));
        protocols = vec![JoinGroupRequestProtocol { name: "range".into(), ..Default::default() }];
    }
}
