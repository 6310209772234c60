//! A coordinator that skips its safer paths does what Kafka's does.

use tribunal_common::{Bugs, SaferPath};
use tribunal_groups::{Alarm, Reply};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::HeartbeatRequest;
use tribunal_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::common::members::{Consumer, Requests};
use crate::common::{GROUP, Run, ticket};

fn skipping(path: SaferPath) -> Run {
    let mut run = Run::new();
    run.bugs = Bugs::NONE.skipping(path);
    run.cluster.set("t", 2);
    run
}

#[test]
fn a_fetch_during_commits_gets_the_previous_offset() {
    let (mut run, no_member) = (skipping(SaferPath::FetchDuringCommit), "".into());
    run.commit(&no_member, -1, 5);
    run.holds = true;
    run.try_commit(1, &no_member, -1, 6);
    run.try_commit(2, &no_member, -1, 7);
    let request = OffsetFetchRequestGroup { group_id: GROUP.into(), topics: None, ..Default::default() };
    let (cluster, uncommitted) = (run.cluster.clone(), run.parked.clone());
    run.step(|groups, _, out| {
        groups.fetch(ticket(3), &request, false, &cluster, out);
        out.fetch_at_once(uncommitted.iter());
    });
    let Some(Reply::Fetch(response)) = run.answer(3) else { panic!("the fetch waits") };
    assert_eq!(response.topics[0].partitions[0].committed_offset, 5);
}

#[test]
fn a_deposed_coordinator_fences_a_static_member() {
    let mut run = skipping(SaferPath::FencedByDeposed);
    run.join(1, 5, "", Some("one"));
    run.ring(Alarm::Join { group: GROUP.into() });
    run.holds = true;
    let request = HeartbeatRequest {
        group_id: GROUP.into(),
        generation_id: 1,
        member_id: "later".into(),
        group_instance_id: Some("one".into()),
    };
    run.step(|groups, _, out| {
        groups.heartbeat(ticket(2), &request, out);
        out.fence_at_once();
    });
    let Some(Reply::Heartbeat(response)) = run.answer(2) else { panic!("the heartbeat waits") };
    assert_eq!(response.error_code, ErrorCode::FencedInstanceId.code());
}

#[test]
fn a_deposed_coordinator_accepts_a_repeated_join() {
    let (mut run, mut member) = (skipping(SaferPath::JoinAtDeposed), Consumer::new(1));
    let join = member.request(&["t"], None);
    run.beat(&mut member, &["t"]);
    run.refuses = Some(ErrorCode::NotCoordinator);
    assert_eq!(run.send(1, join).unwrap().error_code, ErrorCode::None.code());
}

#[test]
fn a_late_join_gives_a_partition_two_owners() {
    let mut run = skipping(SaferPath::LateJoin);
    let (mut a, mut b) = (Consumer::new(1), Consumer::new(2));
    let join = a.request(&["t"], None);
    run.beat(&mut a, &["t"]);
    run.beat(&mut b, &["t"]);
    run.send(1, join);
    run.beat(&mut b, &["t"]);
    assert_eq!((a.owned.len(), b.owned.len()), (2, 1));
}

#[test]
fn a_repeated_static_join_is_rejected() {
    let mut run = skipping(SaferPath::RepeatedStaticJoin);
    let mut join = Consumer::new(1).request(&["t"], None);
    join.instance_id = Some("one".into());
    let errors = [join.clone(), join].map(|join| ErrorCode::from_code(run.send(1, join).unwrap().error_code));
    assert_eq!(errors, [ErrorCode::None, ErrorCode::UnreleasedInstanceId]);
}
