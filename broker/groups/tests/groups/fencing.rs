//! FENCED_INSTANCE_ID ends a client for good, so a coordinator that was deposed must not answer with it.

use crate::common::{GROUP, Run, ticket};
use tribunal_groups::{Alarm, Context, Groups, Out, Reply};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::sync_group_request::SyncGroupRequest;
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};

/// A group in generation 1, whose member has the instance id "one".
fn with_a_static_member() -> Run {
    let mut run = Run::new();
    run.join(1, 5, "", Some("one"));
    run.ring(Alarm::Join { group: GROUP.into() });
    run
}

/// Requires that the request of client 2 is fenced by a coordinator that can commit, and by no other.
fn is_fenced_only_after_a_commit(ask: impl Fn(&mut Groups, Context<'_>, &mut Out)) {
    for refuses in [Some(ErrorCode::NotCoordinator), None] {
        let mut run = with_a_static_member();
        run.refuses = refuses;
        run.step(&ask);
        let code = match run.answer(2) {
            Some(Reply::Sync(response)) => response.error_code,
            Some(Reply::Commit(response)) => response.topics[0].partitions[0].error_code,
            Some(Reply::TransactionalCommit(response)) => response.topics[0].partitions[0].error_code,
            other => panic!("the answer is {other:?}"),
        };
        assert_eq!(ErrorCode::from_code(code), refuses.unwrap_or(ErrorCode::FencedInstanceId));
    }
}

#[test]
fn only_a_coordinator_that_can_commit_fences_a_member() {
    let mut run = with_a_static_member();
    run.refuses = Some(ErrorCode::NotCoordinator);
    assert_eq!(run.heartbeat_of(&"later".into(), 1, Some("one")), ErrorCode::NotCoordinator.code());

    (run.refuses, run.holds) = (None, true);
    assert_eq!(run.join(2, 5, "later", Some("one")), None);
    run.commit_all();
    let Some(Reply::Join(refused)) = run.answer(2) else { panic!("no answer") };
    assert_eq!(refused.error_code, ErrorCode::FencedInstanceId.code());
    assert!(run.replayed().iter().all(|(id, _)| id.as_str() == GROUP), "the record makes no group");
}

#[test]
fn a_deposed_coordinator_fences_no_sync_group() {
    let request = SyncGroupRequest {
        group_id: GROUP.into(),
        generation_id: 1,
        member_id: "later".into(),
        group_instance_id: Some("one".into()),
        ..Default::default()
    };
    is_fenced_only_after_a_commit(|groups, _, out| groups.sync(ticket(2), request.clone(), out));
}

#[test]
fn a_deposed_coordinator_fences_no_commit() {
    let partitions = vec![OffsetCommitRequestPartition::default()];
    let request = OffsetCommitRequest {
        group_id: GROUP.into(),
        generation_id_or_member_epoch: 1,
        member_id: "later".into(),
        group_instance_id: Some("one".into()),
        topics: vec![OffsetCommitRequestTopic { name: "t".into(), partitions, ..Default::default() }],
        ..Default::default()
    };
    is_fenced_only_after_a_commit(|groups, cx, out| groups.commit(ticket(2), 8, request.clone(), |_, _| None, cx, out));
}

#[test]
fn a_deposed_coordinator_fences_no_commit_in_a_transaction() {
    let partitions = vec![TxnOffsetCommitRequestPartition::default()];
    let request = TxnOffsetCommitRequest {
        group_id: GROUP.into(),
        producer_id: 1,
        generation_id: 1,
        member_id: "later".into(),
        group_instance_id: Some("one".into()),
        topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions }],
        ..Default::default()
    };
    is_fenced_only_after_a_commit(|groups, cx, out| {
        groups.commit_in_transaction(ticket(2), &request, |_, _| None, cx, out)
    });
}
