//! The promises of committed offsets, with one scenario each.

use crate::common::*;
use tribunal_groups::{Reply, Then};
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::offset_delete_request::{
    OffsetDeleteRequest, OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use tribunal_protocol::{ErrorCode, GroupRecord, Str, Uuid};

/// Commits an offset for each of these partitions of a topic, as a client that is no member.
fn commit(run: &mut Run, topic: &str, partitions: i32, metadata: &str) -> Vec<ErrorCode> {
    let of = |partition_index| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: 7,
        committed_metadata: Some(metadata.into()),
        ..Default::default()
    };
    let topics = vec![OffsetCommitRequestTopic {
        name: topic.into(),
        topic_id: run.cluster.topics.get(&Str::from(topic)).map(|(id, _)| *id).unwrap_or_default(),
        partitions: (0..partitions).map(of).collect(),
    }];
    let request =
        OffsetCommitRequest { group_id: GROUP.into(), generation_id_or_member_epoch: -1, topics, ..Default::default() };
    run.step(|groups, cx, out| groups.commit(ticket(60), 9, request, |_, _| None, cx, out));
    let Some(Reply::Commit(response)) = run.answer(60) else { panic!("nothing is under way") };
    response.topics[0].partitions.iter().map(|of| ErrorCode::from_code(of.error_code)).collect()
}

/// The topics for which the group has offsets.
fn topics(run: &mut Run) -> Vec<Str> {
    let Some(Reply::Fetch(group)) = run.try_fetch(61, None) else { panic!("nothing is under way") };
    group.topics.into_iter().map(|topic| topic.name).collect()
}

fn delete_topic(run: &mut Run, name: &str) -> (Str, Uuid) {
    let (id, _) = run.cluster.topics[&Str::from(name)];
    run.cluster.delete(name);
    (name.into(), id)
}

#[test]
fn a_topic_that_is_made_again_begins_without_offsets() {
    let mut run = Run::new();
    for topic in ["a", "b"] {
        run.cluster.set(topic, 2);
        commit(&mut run, topic, 2, "");
    }
    let gone = delete_topic(&mut run, "a");
    run.step(|groups, _, out| groups.topics_deleted(&[gone], out));
    assert_eq!(topics(&mut run), ["b"]);
    assert!(run.replayed().get(&GROUP.into()).is_some_and(|group| !group.offsets.contains_key("a")));
}

#[test]
fn a_coordinator_that_missed_the_deletion_does_not_confuse_two_topics_of_one_name() {
    let mut run = Run::new();
    run.cluster.set("a", 1);
    commit(&mut run, "a", 1, "");
    delete_topic(&mut run, "a");
    assert_eq!(topics(&mut run), ["a"], "nobody else has this offset");
    run.cluster.set("a", 1);
    assert_eq!(topics(&mut run), [""; 0]);
    commit(&mut run, "a", 1, "");
    assert_eq!(topics(&mut run), ["a"]);
}

#[test]
fn metadata_is_measured_in_characters_as_in_java() {
    let mut run = Run::new();
    run.cfg.offset_metadata_max_bytes = 4;
    assert_eq!(commit(&mut run, "a", 1, "äöü€"), [ErrorCode::None]);
    assert_eq!(commit(&mut run, "a", 1, "abcde"), [ErrorCode::OffsetMetadataTooLarge]);
    assert_eq!(commit(&mut run, "a", 1, "🦀🦀🦀"), [ErrorCode::OffsetMetadataTooLarge]);
}

#[test]
fn an_administrator_also_deletes_offsets_of_open_transactions() {
    let mut run = Run::new();
    commit(&mut run, "a", 1, "");
    let partitions = vec![TxnOffsetCommitRequestPartition { committed_offset: 9, ..Default::default() }];
    let request = TxnOffsetCommitRequest {
        group_id: GROUP.into(),
        producer_id: 1,
        generation_id: -1,
        topics: vec![TxnOffsetCommitRequestTopic { name: "b".into(), partitions }],
        ..Default::default()
    };
    run.step(|groups, cx, out| groups.commit_in_transaction(ticket(62), &request, |_, _| None, cx, out));
    let topics = vec![OffsetDeleteRequestTopic {
        name: "b".into(),
        partitions: vec![OffsetDeleteRequestPartition { partition_index: 0 }],
    }];
    let request = OffsetDeleteRequest { group_id: GROUP.into(), topics };
    run.step(|groups, _, out| groups.delete_offsets(ticket(63), &request, |_, _| None, out));
    assert!(matches!(run.answer(63), Some(Reply::OffsetDelete(response)) if response.error_code == 0));
    assert!(run.groups.end_transaction(1, true).is_empty(), "the transaction's offset is gone");
}

#[test]
fn a_group_with_many_offsets_is_removed_in_batches_that_a_log_takes() {
    let mut run = Run::new();
    let topic = "t".repeat(200);
    commit(&mut run, &topic, 5_000, "");
    run.holds = true;
    run.step(|groups, _, out| groups.delete(ticket(64), &GROUP.into(), out));
    assert!(run.parked.len() > 1 && run.answer(64).is_none(), "the answer waits for the last batch");
    let removed = run.parked.iter().map(|then| match then {
        Then::Remove { offsets, whole, .. } => (offsets.len(), *whole),
        other => panic!("{other:?}"),
    });
    let removed: Vec<_> = removed.collect();
    let (count, wholes) = (removed.iter().map(|of| of.0).sum::<usize>(), removed.iter().filter(|of| of.1).count());
    assert_eq!((count, wholes, removed.last().map(|of| of.1)), (5_000, 1, Some(true)));
    let size = |record: &GroupRecord| record.encode().map_or(0, |(key, _)| key.len() + 20);
    let mut tombstones = run.log[5_000..].iter().map(size);
    for (count, _) in removed {
        assert!(tombstones.by_ref().take(count).sum::<usize>() < 1 << 20);
    }
    run.commit_all();
    assert!(matches!(run.answer(64), Some(Reply::Delete(ErrorCode::None))));
    assert!(run.groups.get(&GROUP.into()).is_none() && run.replayed().iter().next().is_none());
}

#[test]
fn a_group_whose_offsets_are_all_deleted_ends_with_the_next_search_for_expired_ones() {
    let mut run = Run::new();
    run.cluster.set("a", 1);
    commit(&mut run, "a", 1, "");
    let gone = delete_topic(&mut run, "a");
    run.step(|groups, _, out| groups.topics_deleted(&[gone], out));
    assert!(run.groups.get(&GROUP.into()).is_some());
    run.expire();
    assert!(run.groups.get(&GROUP.into()).is_none());
}

#[test]
fn a_fetch_that_waits_too_long_sends_its_client_to_look_for_the_coordinator() {
    let mut run = Run::new();
    run.holds = true;
    assert!(run.try_commit(1, &Str::new(), -1, 7).is_none());
    assert!(run.try_fetch(2, None).is_none());
    let late = run.parked[1].too_late(ErrorCode::CoordinatorNotAvailable);
    let Some((_, Reply::Fetch(group))) = late else { panic!("{late:?}") };
    assert_eq!(group.error_code, ErrorCode::NotCoordinator.code());
}
