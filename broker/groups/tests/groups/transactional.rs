//! Offsets that are committed with transactions, against a model: of all offsets that count, the last one in the log is
//! the committed one.

use std::collections::BTreeMap;

use crate::common::{Cluster, GROUP, ticket};
use proptest::prelude::*;
use tribunal_common::BrokerConfig;
use tribunal_groups::{Context, Groups, NO_TIMINGS, Out, Reply, Then};
use tribunal_protocol::messages::offset_commit_request::{
    OffsetCommitRequest, OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use tribunal_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use tribunal_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequest, TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use tribunal_protocol::{ErrorCode, GroupRecord};

const PARTITIONS: i32 = 2;

#[derive(Clone, Debug)]
enum Step {
    /// A commit outside of transactions.
    Plain {
        partition: i32,
    },
    /// A commit with the transaction of a producer.
    With {
        producer: i64,
        partition: i32,
    },
    /// A marker.
    End {
        producer: i64,
        commit: bool,
    },
    /// An administrator deletes the group.
    Delete,
    Expire,
    /// Another coordinator reads the log.
    Failover,
}

fn steps() -> impl Strategy<Value = Step> {
    let (partition, producer) = (0..PARTITIONS, 1..=3_i64);
    prop_oneof![
        3 => partition.clone().prop_map(|partition| Step::Plain { partition }),
        6 => (producer.clone(), partition).prop_map(|(producer, partition)| Step::With { producer, partition }),
        4 => (producer, any::<bool>()).prop_map(|(producer, commit)| Step::End { producer, commit }),
        1 => Just(Step::Delete),
        1 => Just(Step::Expire),
        2 => Just(Step::Failover),
    ]
}

/// What is in the log.
#[derive(Clone, Debug)]
enum Logged {
    Records(Option<i64>, Vec<GroupRecord>),
    Marker(i64, bool),
}

struct Story {
    groups: Groups,
    log: Vec<Logged>,
    now_ms: i64,
    /// The committed offsets by partition, with their places in the log.
    counts: BTreeMap<i32, (usize, i64)>,
    /// The offsets of open transactions.
    open: BTreeMap<i64, BTreeMap<i32, (usize, i64)>>,
    replies: Vec<Reply>,
}

impl Story {
    fn new() -> Story {
        let groups = Groups::new("0".into());
        Story {
            groups,
            log: Vec::new(),
            now_ms: 1,
            counts: BTreeMap::new(),
            open: BTreeMap::new(),
            replies: Vec::new(),
        }
    }

    fn step(&mut self, act: impl FnOnce(&mut Groups, Context<'_>, &mut Out)) {
        let cfg = BrokerConfig::new(1, vec![1]).groups;
        let cx = Context {
            now_ms: self.now_ms,
            cfg: &cfg,
            timings: NO_TIMINGS,
            bugs: Default::default(),
            caller: Default::default(),
        };
        let mut out = Out::default();
        act(&mut self.groups, cx, &mut out);
        for write in out.writes {
            let producer = match &write.then {
                Then::TransactionalCommit { producer, .. } => Some(producer.0),
                _ => None,
            };
            self.log.push(Logged::Records(producer, write.records));
            self.groups.appended(&write.then);
            let mut done = Out::default();
            self.groups.committed(write.then, cx, &mut done);
            self.replies.extend(done.replies.into_iter().map(|(_, reply)| reply));
        }
        self.replies.extend(out.replies.into_iter().map(|(_, reply)| reply));
    }

    fn take(&mut self, step: Step) {
        self.now_ms += 1;
        let offset = self.now_ms;
        let place = self.log.len();
        match step {
            Step::Plain { partition } => {
                let one = OffsetCommitRequestPartition {
                    partition_index: partition,
                    committed_offset: offset,
                    ..Default::default()
                };
                let topics =
                    vec![OffsetCommitRequestTopic { name: "t".into(), partitions: vec![one], ..Default::default() }];
                let request = OffsetCommitRequest {
                    group_id: GROUP.into(),
                    generation_id_or_member_epoch: -1,
                    retention_time_ms: -1,
                    topics,
                    ..Default::default()
                };
                self.step(|groups, cx, out| groups.commit(ticket(1), 8, request, |_, _| None, cx, out));
                self.counts.insert(partition, (place, offset));
            }
            Step::With { producer, partition } => {
                let one = TxnOffsetCommitRequestPartition {
                    partition_index: partition,
                    committed_offset: offset,
                    ..Default::default()
                };
                let request = TxnOffsetCommitRequest {
                    group_id: GROUP.into(),
                    producer_id: producer,
                    generation_id: -1,
                    topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions: vec![one] }],
                    ..Default::default()
                };
                self.step(|groups, cx, out| groups.commit_in_transaction(ticket(1), &request, |_, _| None, cx, out));
                self.open.entry(producer).or_default().insert(partition, (place, offset));
            }
            Step::End { producer, commit } => {
                self.log.push(Logged::Marker(producer, commit));
                self.groups.end_transaction(producer, commit);
                for (partition, (place, offset)) in self.open.remove(&producer).unwrap_or_default() {
                    let newer = self.counts.get(&partition).is_none_or(|(counted, _)| *counted < place);
                    if commit && newer {
                        self.counts.insert(partition, (place, offset));
                    }
                }
            }
            Step::Delete => {
                self.step(|groups, _, out| groups.delete(ticket(1), &GROUP.into(), out));
                if !matches!(self.replies.pop(), Some(Reply::Delete(ErrorCode::None))) {
                    return;
                }
                self.counts.clear();
                self.open.clear();
            }
            Step::Expire => {
                self.now_ms += 30 * 24 * 3_600_000;
                self.step(|groups, cx, out| groups.expire(cx, out));
                let open = &self.open;
                self.counts.retain(|partition, _| open.values().any(|offsets| offsets.contains_key(partition)));
            }
            Step::Failover => self.groups = self.replayed(),
        }
    }

    fn replayed(&self) -> Groups {
        let mut groups = Groups::new("1".into());
        for logged in &self.log {
            match logged {
                Logged::Marker(producer, commit) => drop(groups.end_transaction(*producer, *commit)),
                Logged::Records(producer, records) => {
                    for record in records {
                        let (key, value) = record.encode().unwrap();
                        let record = GroupRecord::decode(key, value).unwrap().unwrap();
                        match producer {
                            Some(producer) => groups.replay_in_transaction(*producer, record),
                            None => drop(groups.replay(record)),
                        }
                    }
                }
            }
        }
        groups
    }

    fn check(&mut self) {
        for groups in [self.groups.clone(), self.replayed()] {
            let topics = vec![OffsetFetchRequestTopics {
                name: "t".into(),
                partition_indexes: (0..PARTITIONS).collect(),
                ..Default::default()
            }];
            let request =
                OffsetFetchRequestGroup { group_id: GROUP.into(), topics: Some(topics), ..Default::default() };
            for require_stable in [false, true] {
                let mut out = Out::default();
                groups.fetch(ticket(1), &request, require_stable, &Cluster::default(), &mut out);
                let Some((_, Reply::Fetch(group))) = out.replies.pop() else { panic!("nothing is under way") };
                for partition in &group.topics[0].partitions {
                    let index = partition.partition_index;
                    let open = self.open.values().any(|offsets| offsets.contains_key(&index));
                    let expected = match open && require_stable {
                        true => (ErrorCode::UnstableOffsetCommit.code(), -1),
                        false => (0, self.counts.get(&index).map_or(-1, |(_, offset)| *offset)),
                    };
                    assert_eq!((partition.error_code, partition.committed_offset), expected, "partition {index}");
                }
            }
        }
    }
}

proptest! {
    #[test]
    fn the_last_offset_that_counts_is_the_committed_one_before_and_after_a_failover(
        steps in prop::collection::vec(steps(), 1..60),
    ) {
        let mut story = Story::new();
        for step in steps {
            story.take(step);
            story.check();
        }
    }
}

#[test]
fn a_member_of_another_generation_commits_nothing_with_its_transaction() {
    let mut run = crate::common::Run::new();
    let (first, _) = run.stable_pair();
    let mut commit = |member: &str, generation| {
        let one = TxnOffsetCommitRequestPartition { committed_offset: 7, ..Default::default() };
        let request = TxnOffsetCommitRequest {
            group_id: GROUP.into(),
            producer_id: 1,
            member_id: member.into(),
            generation_id: generation,
            topics: vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions: vec![one] }],
            ..Default::default()
        };
        run.step(|groups, cx, out| groups.commit_in_transaction(ticket(50), &request, |_, _| None, cx, out));
        let Some(Reply::TransactionalCommit(response)) = run.answer(50) else { panic!("an answer") };
        ErrorCode::from_code(response.topics[0].partitions[0].error_code)
    };
    assert_eq!(commit(&first, 0), ErrorCode::IllegalGeneration);
    assert_eq!(commit("a stranger", 1), ErrorCode::UnknownMemberId);
    assert_eq!(commit("", -1), ErrorCode::None, "versions below 3 name no member");
    assert_eq!(commit(&first, 1), ErrorCode::None);
}

#[test]
fn a_group_with_only_pending_offsets_refuses_a_stranger_as_an_unknown_member() {
    let stranger = |story: &mut Story| {
        let topics = vec![TxnOffsetCommitRequestTopic { name: "t".into(), partitions: vec![Default::default()] }];
        let request = TxnOffsetCommitRequest {
            group_id: GROUP.into(),
            member_id: "a stranger".into(),
            generation_id: 3,
            topics,
            ..Default::default()
        };
        story.step(|groups, cx, out| groups.commit_in_transaction(ticket(1), &request, |_, _| None, cx, out));
        let Some(Reply::TransactionalCommit(response)) = story.replies.pop() else { panic!("an answer") };
        ErrorCode::from_code(response.topics[0].partitions[0].error_code)
    };
    let mut story = Story::new();
    assert_eq!(stranger(&mut story), ErrorCode::IllegalGeneration, "there is no group yet");
    story.take(Step::With { producer: 1, partition: 0 });
    assert_eq!(stranger(&mut story), ErrorCode::UnknownMemberId);
}
