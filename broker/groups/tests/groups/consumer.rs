//! Groups of the consumer protocol, with members of both protocols.

use crate::common::members::{Consumer, Old, Requests, run, settle};
use crate::common::{GROUP, Run, ticket};
use tribunal_common::MigrationPolicy;
use tribunal_contract::Caller;
use tribunal_groups::{Alarm, Context, NO_TIMINGS, Phase, Reply, State};
use tribunal_protocol::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use tribunal_protocol::{ErrorCode, Str};

#[test]
fn a_second_member_gets_its_share_only_after_the_first_has_revoked_it() {
    let mut run = run(&[("t", 4)]);
    let (mut a, mut b) = (Consumer::new(1), Consumer::new(2));
    assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::None);
    assert_eq!((a.epoch, a.owned.len()), (1, 4));
    assert_eq!(run.beat(&mut b, &["t"]), ErrorCode::None);
    assert_eq!((b.epoch, b.owned.len()), (2, 0));
    assert_eq!(run.consumers().phase(), Phase::Reconciling);

    // The first one is told what to keep. It is still in its epoch until it says that it has revoked the rest.
    assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::None);
    assert_eq!((a.epoch, a.owned.len()), (1, 2));
    run.beat(&mut b, &["t"]);
    assert_eq!(b.owned.len(), 0, "nobody has acknowledged the revocation");
    run.beat(&mut a, &["t"]);
    assert_eq!(a.epoch, 2);
    run.beat(&mut b, &["t"]);
    assert_eq!((b.epoch, b.owned.len()), (2, 2));
    assert!(a.owned.is_disjoint(&b.owned));
    assert_eq!(run.consumers().phase(), Phase::Stable);
}

#[test]
fn a_late_copy_of_a_join_revokes_nothing() {
    let mut run = run(&[("t", 2)]);
    let (mut a, mut b) = (Consumer::new(1), Consumer::new(2));
    let join = a.request(&["t"], None);
    run.beat(&mut a, &["t"]);
    run.beat(&mut b, &["t"]);
    assert_eq!(run.send(1, join).unwrap().member_epoch, 1);
    run.beat(&mut b, &["t"]);
    assert_eq!((a.owned.len(), b.owned.len()), (2, 0));
    (0..2).for_each(|_| assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::None));
    run.beat(&mut b, &["t"]);
    assert_eq!((a.owned.len(), b.owned.len()), (1, 1));
}

#[test]
fn a_member_that_does_not_revoke_in_time_is_put_out() {
    let mut run = run(&[("t", 2)]);
    let (mut a, mut b) = (Consumer::new(1), Consumer::new(2));
    run.beat(&mut a, &["t"]);
    run.beat(&mut b, &["t"]);
    run.beat(&mut a, &["t"]);
    run.ring(Alarm::Rebalance { group: GROUP.into(), member: a.id.clone() });
    run.beat(&mut b, &["t"]);
    assert_eq!(b.owned.len(), 2);
    assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::UnknownMemberId);
    assert_eq!((a.epoch, run.beat(&mut a, &["t"])), (0, ErrorCode::None), "it joins again");
}

#[test]
fn stale_and_forged_epochs_are_fenced_and_a_lost_answer_is_repeated() {
    let mut run = run(&[("t", 2)]);
    let mut a = Consumer::new(1);
    let first = a.request(&["t"], None);
    run.beat(&mut a, &["t"]);
    // The client has missed the answer to its first request.
    let repeated = run.send(1, first).unwrap();
    assert_eq!((repeated.error_code, repeated.member_epoch), (0, 1));
    assert_eq!(repeated.assignment.map(|it| it.topic_partitions[0].partitions.len()), Some(2));
    let forged = ConsumerGroupHeartbeatRequest { member_epoch: 7, ..a.request(&["t"], None) };
    assert_eq!(run.send(1, forged).unwrap().error_code, ErrorCode::FencedMemberEpoch.code());
    assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::None, "the member itself goes on");

    let epochs = [(a.epoch, ErrorCode::None), (a.epoch - 1, ErrorCode::StaleMemberEpoch)];
    for (epoch, expected) in epochs {
        let request = OffsetFetchRequestGroup {
            group_id: GROUP.into(),
            member_id: Some(a.id.clone()),
            member_epoch: epoch,
            topics: None,
        };
        let cluster = run.cluster.clone();
        run.step(|groups, _, out| groups.fetch(ticket(7), &request, false, &cluster, out));
        let Some(Reply::Fetch(fetched)) = run.answer(7) else { panic!() };
        assert_eq!(fetched.error_code, expected.code());
    }
    assert_eq!(run.commit(&a.id, a.epoch, 5), ErrorCode::UnsupportedVersion.code(), "version 8 knows no member epochs");
    assert_eq!(run.commit(&"stranger".into(), a.epoch, 5), ErrorCode::UnknownMemberId.code());
}

#[test]
fn requests_are_refused_with_kafkas_errors() {
    let mut run = run(&[("t", 2)]);
    run.cfg.consumer.max_size = 1;
    let a = Consumer::new(1);
    let right = a.request(&["t"], None);
    let refused = |run: &mut Run, request| ErrorCode::from_code(run.send(9, request).unwrap().error_code);
    let wrong = [
        ConsumerGroupHeartbeatRequest { group_id: Str::new(), ..right.clone() },
        ConsumerGroupHeartbeatRequest { member_id: Str::new(), ..right.clone() },
        ConsumerGroupHeartbeatRequest { rebalance_timeout_ms: -1, ..right.clone() },
        ConsumerGroupHeartbeatRequest { topic_partitions: None, ..right.clone() },
        ConsumerGroupHeartbeatRequest { subscribed_topic_names: None, subscribed_topic_regex: None, ..right.clone() },
        ConsumerGroupHeartbeatRequest { member_epoch: -2, ..right.clone() },
        ConsumerGroupHeartbeatRequest { member_epoch: -3, ..right.clone() },
        ConsumerGroupHeartbeatRequest { instance_id: Some(" ".into()), ..right.clone() },
    ];
    for request in wrong {
        assert_eq!(refused(&mut run, request.clone()), ErrorCode::InvalidRequest, "{request:?}");
    }
    let assignor = ConsumerGroupHeartbeatRequest { server_assignor: Some("mine".into()), ..right.clone() };
    assert_eq!(refused(&mut run, assignor), ErrorCode::UnsupportedAssignor);
    assert_eq!(refused(&mut run, a.request(&[], Some("a("))), ErrorCode::InvalidRegularExpression);
    assert!(run.log.is_empty(), "nothing was written");
    let later = ConsumerGroupHeartbeatRequest { member_epoch: 3, ..right.clone() };
    assert_eq!(refused(&mut run, later.clone()), ErrorCode::GroupIdNotFound);
    assert_eq!(refused(&mut run, right), ErrorCode::None);
    assert_eq!(refused(&mut run, Consumer::new(2).request(&["t"], None)), ErrorCode::GroupMaxSizeReached);
    run.cfg.consumer.enabled = false;
    assert_eq!(refused(&mut run, later), ErrorCode::UnsupportedVersion);
}

#[test]
fn a_regular_expression_follows_the_topics_of_the_cluster() {
    let mut run = run(&[("orders-eu", 2), ("bills", 1)]);
    let mut a = Consumer::new(1);
    let beat = |run: &mut Run, a: &mut Consumer, pattern| {
        let response = run.send(1, a.request(&[], Some(pattern))).unwrap();
        a.hear(&response);
        a.owned.len()
    };
    assert_eq!(beat(&mut run, &mut a, "orders-.*"), 2);
    run.cluster.set("orders-us", 3);
    assert_eq!(beat(&mut run, &mut a, "orders-.*"), 5);
    run.cluster.set("orders-us", 4);
    assert_eq!(beat(&mut run, &mut a, "orders-.*"), 6);
    run.cluster.delete("orders-eu");
    beat(&mut run, &mut a, "orders-.*");
    assert_eq!(beat(&mut run, &mut a, "orders-.*"), 4);
    beat(&mut run, &mut a, "bills");
    assert_eq!(beat(&mut run, &mut a, "bills"), 1);
    assert_eq!(run.consumers().patterns.len(), 1, "the first expression is forgotten");
}

#[test]
fn a_static_member_returns_to_its_partitions_and_its_place_is_guarded() {
    let mut run = run(&[("t", 4)]);
    let mut a = Consumer { instance: Some("i".into()), ..Consumer::new(1) };
    let mut b = Consumer::new(2);
    run.beat(&mut a, &["t"]);
    for _ in 0..3 {
        run.beat(&mut b, &["t"]);
        run.beat(&mut a, &["t"]);
    }
    run.beat(&mut b, &["t"]);
    let had = a.owned.clone();
    let mut again = Consumer { instance: Some("i".into()), ..Consumer::new(3) };
    assert_eq!(run.beat(&mut again, &["t"]), ErrorCode::UnreleasedInstanceId);

    let away = ConsumerGroupHeartbeatRequest { member_epoch: -2, ..a.request(&["t"], None) };
    assert_eq!(run.send(1, away).unwrap().member_epoch, -2);
    run.beat(&mut b, &["t"]);
    assert_eq!(b.owned.len(), 2, "its partitions wait for it");
    assert_eq!(run.beat(&mut again, &["t"]), ErrorCode::None);
    assert_eq!(again.owned, had);
    assert_eq!(run.beat(&mut a, &["t"]), ErrorCode::FencedInstanceId);
}

#[test]
fn a_group_is_upgraded_member_by_member_and_back() {
    let mut run = run(&[("t", 6)]);
    let mut old = vec![Old::new(1), Old::new(2)];
    settle(&mut run, &mut old, &mut [], &["t"]);
    assert_eq!(old.iter().map(|client| client.owned.len()).collect::<Vec<_>>(), [3, 3]);
    assert!(run.groups.consumer_group(&GROUP.into()).is_none());

    let mut new = vec![Consumer::new(3)];
    settle(&mut run, &mut old, &mut new, &["t"]);
    assert_eq!(old.iter().map(|client| client.owned.len()).collect::<Vec<_>>(), [2, 2]);
    assert_eq!(new[0].owned.len(), 2);
    assert_eq!(run.consumers().phase(), Phase::Stable);
    let described = run.groups.describe_consumer_group(
        &GROUP.into(),
        &run.cluster,
        Context {
            now_ms: 0,
            cfg: &run.cfg,
            timings: NO_TIMINGS,
            bugs: tribunal_common::Bugs::NONE,
            caller: Default::default(),
        },
    );
    assert_eq!(described.members.iter().filter(|member| member.member_type == 0).count(), 2);

    // The last member of the consumer protocol leaves, and the others have a group of the classic protocol again.
    let leaves = ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new[0].request(&["t"], None) };
    assert_eq!(run.send(3, leaves).unwrap().member_epoch, -1);
    assert!(run.groups.consumer_group(&GROUP.into()).is_none());
    settle(&mut run, &mut old, &mut [], &["t"]);
    assert_eq!(run.group().state, State::Stable);
    assert_eq!(old.iter().map(|client| client.owned.len()).sum::<usize>(), 6);
}

#[test]
fn a_static_member_that_upgrades_its_group_gets_the_partitions_that_nobody_owned() {
    let mut run = run(&[("t", 2)]);
    settle(&mut run, &mut [Old { instance: Some("i".into()), ..Old::new(1) }], &mut [], &["t"]);
    run.cluster.set("t", 4);
    let mut new = Consumer { instance: Some("i".into()), ..Consumer::new(2) };
    settle(&mut run, &mut [], std::slice::from_mut(&mut new), &["t"]);
    assert_eq!(new.owned.len(), 4);
}

#[test]
fn a_refused_upgrade_leaves_no_pending_member_to_wait_for() {
    let mut run = run(&[("t", 2)]);
    settle(&mut run, &mut [Old::new(1)], &mut [], &["t"]);
    let member = run.group().members.keys().next().unwrap().clone();
    assert!(run.join(7, 5, "", None).is_some(), "it gets an id, and never returns");
    run.refuses = Some(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(run.beat(&mut Consumer::new(2), &["t"]), ErrorCode::CoordinatorNotAvailable);
    run.refuses = None;
    assert!(run.join(1, 5, &member, None).is_some(), "the rebalance ends at once");
}

#[test]
fn a_new_member_is_not_evicted_while_it_waits_again_after_a_refused_upgrade() {
    let mut run = run(&[("t", 2)]);
    settle(&mut run, &mut [Old::new(1)], &mut [], &["t"]);
    let (first, mut new) = (run.group().members.keys().next().unwrap().clone(), Old::new(3));
    let mut joins = |run: &mut Run| {
        (0..3).for_each(|_| new.go_on(run, &["t"]));
        run.group().members.values().find(|one| one.id != first && one.is_joining()).unwrap().id.clone()
    };
    let member = joins(&mut run);
    run.refuses = Some(ErrorCode::CoordinatorNotAvailable);
    assert_eq!(run.beat(&mut Consumer::new(2), &["t"]), ErrorCode::CoordinatorNotAvailable);
    run.refuses = None;
    assert_eq!(joins(&mut run), member);
    run.ring(Alarm::Session { group: GROUP.into(), member: member.clone() });
    assert!(run.group().members.contains_key(&member));
}

#[test]
fn the_migration_policy_keeps_a_group_where_it_is() {
    let mut run = run(&[("t", 2)]);
    run.cfg.consumer.migration = MigrationPolicy::Disabled;
    let mut old = vec![Old::new(1)];
    settle(&mut run, &mut old, &mut [], &["t"]);
    let mut new = Consumer::new(2);
    assert_eq!(run.beat(&mut new, &["t"]), ErrorCode::GroupIdNotFound);
    run.cfg.consumer.migration = MigrationPolicy::Upgrade;
    assert_eq!(run.beat(&mut new, &["t"]), ErrorCode::None);
    settle(&mut run, &mut old, std::slice::from_mut(&mut new), &["t"]);
    let leaves = ConsumerGroupHeartbeatRequest { member_epoch: -1, ..new.request(&["t"], None) };
    run.send(2, leaves);
    settle(&mut run, &mut old, &mut [], &["t"]);
    assert_eq!((run.consumers().members.len(), old[0].owned.len()), (1, 2), "the group does not go back");
}

#[test]
fn descriptions_name_the_clients_and_their_hosts_also_after_a_failover() {
    let mut run = run(&[("t", 2)]);
    run.caller = Caller { name: "billing", host: "/10.0.0.7" };
    run.beat(&mut Consumer::new(1), &["t"]);
    let cx = Context {
        now_ms: 0,
        cfg: &run.cfg,
        timings: NO_TIMINGS,
        bugs: tribunal_common::Bugs::NONE,
        caller: Caller::default(),
    };
    for groups in [&run.groups, &run.again(true)] {
        let described = groups.describe_consumer_group(&GROUP.into(), &run.cluster, cx);
        let member = &described.members[0];
        assert_eq!((&*member.client_id, &*member.client_host), ("billing", "/10.0.0.7"));
    }

    let mut run = Run::new();
    run.caller = Caller { name: "audit", host: "/10.0.0.8" };
    run.join(1, 3, "", None);
    let described = run.groups.describe(&GROUP.into(), 5);
    let member = &described.members[0];
    assert_eq!((&*member.client_id, &*member.client_host), ("audit", "/10.0.0.8"));
    assert!(member.member_id.starts_with("audit-"), "{}", member.member_id);
}

#[test]
fn an_offset_with_its_own_retention_stays_while_the_group_reads_its_topic() {
    let mut run = run(&[("t", 1)]);
    let partitions = vec![OffsetCommitRequestPartition { committed_offset: 7, ..Default::default() }];
    let request = OffsetCommitRequest {
        group_id: GROUP.into(),
        generation_id_or_member_epoch: -1,
        retention_time_ms: 1_000,
        topics: vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    run.step(|groups, cx, out| groups.commit(ticket(9), 2, request, |_, _| None, cx, out));
    let mut member = Consumer::new(1);
    assert_eq!(run.beat(&mut member, &["t"]), ErrorCode::None);
    run.now_ms += 2_000;
    run.expire();
    assert_eq!(run.fetch(), 7);
    assert_eq!(run.beat(&mut member, &["other"]), ErrorCode::None);
    run.expire();
    assert_eq!(run.fetch(), -1);
}
