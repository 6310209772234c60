//! For each comparison: files or answers that are right, and some that are not.

use bytes::Bytes;
use tribunal_common::PartitionState;
use tribunal_contract::Disk;
use tribunal_language::{Scenario, Source};
use tribunal_protocol::Uuid;
use tribunal_protocol::messages::{
    DescribeQuorumResponse, describe_configs_response as configs, describe_log_dirs_response as dirs,
    describe_producers_response as producers, describe_topic_partitions_response as pages,
    list_offsets_response as offsets,
};
use tribunal_records::{BatchBuilder, BatchOptions, ControlType, control_key};
use tribunal_sim::{DiskConfig, NodeDisk, Seed};

use super::*;

const ID: TopicIdPartition = TopicIdPartition { topic: Uuid(1), partition: 0 };
/// The size of every batch here, in bytes.
const SIZE: u32 = 72;

/// A record of producer 7 in a transaction, or the marker that aborts it.
fn batch(offset: i64, time: i64, control: bool) -> Bytes {
    let (base_offset, base_sequence) = (offset, offset as i32);
    let options = BatchOptions {
        base_offset,
        base_sequence,
        control,
        transactional: true,
        producer_id: 7,
        producer_epoch: 2,
        ..Default::default()
    };
    let mut builder = BatchBuilder::new(options);
    builder.append(time, Some(&control_key(ControlType::Abort)), None, &[]);
    builder.build()
}

/// Numbers in Kafka's byte order, each after its length.
fn entry(fields: &[(usize, u32)]) -> Vec<u8> {
    fields.iter().flat_map(|&(length, number)| u64::from(number).to_be_bytes().into_iter().skip(8 - length)).collect()
}

/// Offsets 0 to 3 have the times 30, 10, 40 and 50. Offset 2 aborts, and offset 3 is in a second segment. `changed` replaces files.
fn folder(changed: &[(i64, &str, Vec<u8>)]) -> Folder {
    let files = [
        (0, "log", [batch(0, 30, false), batch(1, 10, false), batch(2, 40, true)].concat()),
        (0, "index", entry(&[(4, 2), (4, 2 * SIZE)])),
        (0, "timeindex", entry(&[(8, 40), (4, 2)])),
        (0, "txnindex", entry(&[(2, 0), (8, 7), (8, 0), (8, 2), (8, 3)])),
        (3, "log", batch(3, 50, false).to_vec()),
    ];
    Folder(
        files
            .iter()
            .chain(changed)
            .map(|(base, kind, bytes)| (format!("{base:020}.{kind}"), bytes.clone().into()))
            .collect(),
    )
}

fn stored() -> Stored {
    Stored::of(&folder(&[])).unwrap().unwrap()
}

fn replica() -> Replica {
    Replica { id: ID, topic: "orders".into(), dir: "orders-0".into(), readable: 1..3, leads: true }
}

#[track_caller]
fn says(finding: Finding, wrong: &str) {
    assert!(finding.as_ref().is_err_and(|said| said.contains(wrong)), "{finding:?} does not say: {wrong}");
}

#[test]
fn an_index_that_differs_from_its_segment_is_named() {
    let judged = |folder: Folder| files::indexes(&folder, &Stored::of(&folder)?.unwrap(), SIZE);
    assert_eq!(judged(folder(&[])), Ok(()));
    for (base, kind, bytes, wrong) in [
        (0, "index", Vec::new(), "0.index that lacks offset 2 at position 144"),
        (0, "index", vec![0; 9], "ends within an entry"),
        (3, "index", entry(&[(4, 1), (4, SIZE)]), "has offset 4 at position 72, where no such batch is"),
        (9, "index", Vec::new(), "9.index without its segment"),
        (0, "timeindex", entry(&[(8, 30), (4, 0)]), "lacks time 40 at offset 2"),
        (3, "timeindex", entry(&[(8, 60), (4, 0)]), "has time 60 at offset 3"),
        (0, "txnindex", Vec::new(), "lacks the transaction of producer 7 that is aborted at offset 2"),
        (3, "txnindex", entry(&[(2, 0), (8, 7), (8, 3), (8, 4), (8, 5)]), "that no marker aborts at offset 4"),
        (3, "log", batch(2, 50, false).to_vec(), "no batch from offset 3 on"),
    ] {
        says(judged(folder(&[(base, kind, bytes)])), wrong);
    }
}

#[test]
fn files_and_handles_that_should_be_gone_are_named() {
    let mut disk = NodeDisk::new(Seed(0), DiskConfig::default());
    let file = disk.create("orders-0/0.log.cut0").unwrap();
    assert_eq!(disk::leftovers(&disk, &[replica()]), Ok(()));
    disk.close(file);
    says(disk::leftovers(&disk, &[replica()]), "has left orders-0/0.log.cut0 behind");
    assert_eq!(disk::leftovers(&disk, &[]), Ok(()), "the broker has not opened that log yet");
    let file = disk.open("orders-0/0.log.cut0").unwrap();
    disk.remove("orders-0").unwrap();
    says(disk::leftovers(&disk, &[replica()]), "keeps removed files open: 1");
    disk.close(file);
    for n in 0..4 {
        assert_eq!(disk::leftovers(&disk, &[replica()]), Ok(()));
        disk.create(&format!("{n}.checkpoint")).unwrap();
    }
    says(disk::leftovers(&disk, &[replica()]), "keeps 4 snapshots");
}

#[test]
fn a_lookup_finds_neither_deleted_nor_uncommitted_records() {
    let judged = |readable: std::ops::Range<usize>| {
        answers::lookups(&replica(), &stored(), &mut |_, request| {
            let RequestBody::ListOffsets(request) = request else { return None };
            let time = u64::try_from(request.topics[0].partitions[0].timestamp).unwrap_or(50);
            let offset =
                readable.clone().find(|&offset| [30, 10, 40, 50][offset] >= time).map_or(-1, |offset| offset as i64);
            let partitions = vec![offsets::ListOffsetsPartitionResponse { offset, ..Default::default() }];
            let topics = vec![offsets::ListOffsetsTopicResponse { partitions, ..Default::default() }];
            Some(offsets::ListOffsetsResponse { topics, ..Default::default() }.into())
        })
    };
    assert_eq!(judged(1..3), Ok(()));
    says(judged(0..3), "for timestamp 10 with offset 0, and its log says offset 1");
    says(judged(1..4), "for timestamp 50 with offset 3, and its log says offset -1");
}

#[test]
fn a_deleted_record_that_is_given_as_the_newest_needs_an_excuse() {
    let emptied = Replica { readable: 4..4, ..replica() };
    let finding = answers::lookups(&emptied, &stored(), &mut |_, request| {
        let RequestBody::ListOffsets(request) = request else { return None };
        let offset = if request.topics[0].partitions[0].timestamp == answers::MAX_TIMESTAMP { 3 } else { -1 };
        let partitions = vec![offsets::ListOffsetsPartitionResponse { offset, ..Default::default() }];
        let topics = vec![offsets::ListOffsetsTopicResponse { partitions, ..Default::default() }];
        Some(offsets::ListOffsetsResponse { topics, ..Default::default() }.into())
    });
    says(finding, "for MAX_TIMESTAMP with offset 3, and its log says offset -1");
    let case = |start| answers::lookup_case(&emptied, &stored(), &(start..4), answers::MAX_TIMESTAMP);
    assert!(matches!(case(4), Case::Lookup { timestamp: 50, unreadable: Some(50), .. }));
    assert!(matches!(case(3), Case::Lookup { timestamp: 50, unreadable: None, .. }));
}

#[test]
fn a_log_start_inside_a_batch_hides_only_the_deleted_records() {
    let mut builder = BatchBuilder::new(BatchOptions::default());
    for time in [10, 30, 20] {
        builder.append(time, None, None, &[]);
    }
    let stored = Stored::of(&Folder([(format!("{:020}.log", 0), builder.build())].into())).unwrap().unwrap();
    let is_hidden = |(start, asked)| {
        matches!(
            answers::lookup_case(&replica(), &stored, &(start..3), asked),
            Case::Lookup { unreadable: Some(_), .. }
        )
    };
    let lookups = [(1, answers::MAX_TIMESTAMP), (2, answers::MAX_TIMESTAMP), (2, 20), (2, 21)];
    assert_eq!(lookups.map(is_hidden), [false, true, false, true]);
}

#[test]
fn a_topic_outside_the_plan_is_compacted_only_if_its_broker_says_so() {
    use tribunal_protocol::messages::describe_configs_response::*;
    let is_compacted = |policy: Option<&str>| {
        descriptions::is_compacted(&"other".into(), &mut |_, _| {
            let (name, value) = ("cleanup.policy".into(), Some(policy?.into()));
            let configs = vec![DescribeConfigsResourceResult { name, value, ..Default::default() }];
            let results = vec![DescribeConfigsResult { configs, ..Default::default() }];
            Some(DescribeConfigsResponse { results, ..Default::default() }.into())
        })
    };
    assert_eq!([Some("compact,delete"), Some("delete"), None].map(is_compacted), [true, false, false]);
}

#[test]
fn a_producer_is_known_by_its_last_batch_unless_it_may_have_expired() {
    let judged = |producer_id, last_sequence, current_txn_start_offset, recent| {
        let state = producers::ProducerState {
            producer_id,
            producer_epoch: 2,
            last_sequence,
            current_txn_start_offset,
            ..Default::default()
        };
        let partitions = vec![producers::PartitionResponse { active_producers: vec![state], ..Default::default() }];
        let topics = vec![producers::TopicResponse { partitions, ..Default::default() }];
        let answer = producers::DescribeProducersResponse { topics, ..Default::default() };
        answers::producers(&replica(), &stored(), Some(recent), &mut |_, _| Some(answer.clone().into()))
    };
    assert_eq!([judged(7, 3, 3, 0), judged(8, 3, 3, 51)], [Ok(()), Ok(())]);
    says(judged(8, 3, 3, 50), "does not know producer 7");
    says(judged(7, 1, 3, 0), "with epoch 2, sequence 1 and an open transaction;");
    says(judged(7, 3, -1, 0), "with epoch 2, sequence 3 and no open transaction;");
}

#[test]
fn a_replica_has_the_size_of_its_segments() {
    let judged = |batches: u32| {
        let partitions =
            vec![dirs::DescribeLogDirsPartition { partition_size: (batches * SIZE).into(), ..Default::default() }];
        let topics = vec![dirs::DescribeLogDirsTopic { partitions, ..Default::default() }];
        let results = vec![dirs::DescribeLogDirsResult { topics, ..Default::default() }];
        let answer = dirs::DescribeLogDirsResponse { results, ..Default::default() };
        answers::size(&replica(), &stored(), &mut |_, _| Some(answer.clone().into()))
    };
    assert_eq!(judged(4), Ok(()));
    says(judged(3), "with 216 bytes and a lag of 0, and its segments have 288 bytes");
}

#[test]
fn a_partition_is_described_once_and_as_it_was_committed() {
    let [replicas, isr, elr] = Default::default();
    let state = PartitionState {
        partition: ID,
        replicas,
        isr,
        elr,
        leader: 1,
        leader_epoch: -1,
        partition_epoch: 0,
        unclean: false,
    };
    let judged = |leaders: &[i32]| {
        let partition =
            |&leader_id| pages::DescribeTopicPartitionsResponsePartition { leader_id, ..Default::default() };
        let partitions = leaders.iter().map(partition).collect();
        let topics =
            vec![pages::DescribeTopicPartitionsResponseTopic { topic_id: ID.topic, partitions, ..Default::default() }];
        let answer = pages::DescribeTopicPartitionsResponse { topics, ..Default::default() };
        descriptions::partitions(&[(ID, Some(state.clone()))].into(), &mut |_, _| Some(answer.clone().into()))
    };
    assert_eq!(judged(&[1]), Ok(()));
    says(judged(&[2]), "with leader 2 in epoch -1, replicas [] and ISR [], and not with leader 1");
    says(judged(&[1, 1]), "once too often");
    says(judged(&[]), "leaves 1 of 1 partitions out");
}

#[test]
fn settings_and_voters_are_those_of_the_plan() {
    let text = r#"
        name = "altered"
        cluster = { defaults = "short", fault_atlas = true }
        topic = [{ name = "orders", retention_ms = 5000 }]
        workload = [{ kind = "producer", topic = "orders" }]
        fault = [{ at = "1s", alter_topic = { topic = "orders", retention_ms = 7000 } }]
    "#;
    let plan = Plan::generate(
        &Scenario::parse(Source::new("altered.toml", text)).unwrap_or_else(|wrong| panic!("{wrong}")),
        0,
    );
    let after = |altered: Option<&std::collections::BTreeMap<_, _>>, retention: &str, config_type, own: &str| {
        let all = [
            ("min.insync.replicas", "1"),
            ("unclean.leader.election.enable", "false"),
            ("flush.messages", "9223372036854775807"),
            ("node.id", "1"),
            ("retention.ms", retention),
        ];
        let configs = all.map(|(name, value)| configs::DescribeConfigsResourceResult {
            name: name.into(),
            value: Some(value.into()),
            config_type,
            config_source: if name == own { 1 } else { 5 },
            ..Default::default()
        });
        let results = vec![configs::DescribeConfigsResult { configs: configs.into(), ..Default::default() }];
        let answer = configs::DescribeConfigsResponse { results, ..Default::default() };
        descriptions::settings(settings::of_topics(&plan, altered), altered.is_some(), NodeId(1), &mut |_, _| {
            Some(answer.clone().into())
        })
    };
    let altered = std::collections::BTreeMap::from([(("orders".into(), "retention.ms".into()), "7000".into())]);
    assert_eq!(after(Some(&altered), "7000", 2, ""), Ok(()));
    says(after(Some(&altered), "5000", 2, ""), "as 5000, and it was set to 7000");
    says(after(Some(&altered), "7000", 2, "node.id"), "node.id as a setting of orders, and nobody has set it");
    let judged = |retention, config_type| after(None, retention, config_type, "");
    assert_eq!([judged("5000", 2), judged("7000", 2)], [Ok(()), Ok(())]);
    says(judged("6000", 2), "retention.ms of orders as 6000, and it was set to 5000");
    says(judged("5000", 5), "as false, which is not of its type 5");
    says(
        descriptions::quorum(plan.cluster.controller_ids(), NodeId(1), &mut |_, _| {
            Some(DescribeQuorumResponse::default().into())
        }),
        "and voters []",
    );
}

#[test]
fn no_stored_batch_exceeds_the_limit_of_its_topic() {
    assert_eq!(files::sizes(&stored(), Some(SIZE.into())), Ok(()));
    says(files::sizes(&stored(), Some(71)), "a batch of 72 bytes at offset 0, and max.message.bytes is 71");
}

/// A broker that knows no producer and finds no record by time.
struct Forgetful {
    folder: Folder,
    responds: bool,
    appends: bool,
}

impl running::RunningReplica for Forgetful {
    fn files(&mut self) -> Option<SortedMap<String, Bytes>> {
        Some(self.folder.0.clone())
    }

    fn ask(&mut self, _: i16, body: RequestBody) -> Option<ResponseBody> {
        let RequestBody::ListOffsets(request) = body else {
            return self.responds.then(|| producers::DescribeProducersResponse::default().into());
        };
        let offset = if request.topics[0].partitions[0].timestamp == -1 { 9 } else { 0 };
        let partitions = vec![offsets::ListOffsetsPartitionResponse { offset, ..Default::default() }];
        let topics = vec![offsets::ListOffsetsTopicResponse { partitions, ..Default::default() }];
        self.responds.then(|| offsets::ListOffsetsResponse { topics, ..Default::default() }.into())
    }

    fn wait(&mut self) {
        self.folder.0.extend(self.appends.then(|| (format!("{:020}.log", 4), batch(4, 60, false))));
    }
}

#[test]
fn a_running_broker_is_blamed_only_while_its_files_stay_the_same() {
    let violated = |changed: &[_], responds, appends| {
        let broker = &mut Forgetful { folder: folder(changed), responds, appends };
        crate::checks::external::tests::violated(|checks| checks.examine(NodeId(1), (&"t".into(), ID), broker))
    };
    assert_eq!([violated(&[], false, false), violated(&[], true, true)].concat(), []);
    assert_eq!(violated(&[], true, false), [Property::AnswersAgree, Property::OffsetLookup]);
    assert_eq!(violated(&[(0, "txnindex", Vec::new())], false, false), [Property::FilesAgree]);
}

/// A leader that has deleted the records of its first segment, up to time 40, and finds no record for times up to the given one.
struct AfterDeletion(i64);

impl running::RunningReplica for AfterDeletion {
    fn files(&mut self) -> Option<SortedMap<String, Bytes>> {
        Some(folder(&[]).0)
    }

    fn ask(&mut self, _: i16, body: RequestBody) -> Option<ResponseBody> {
        let RequestBody::ListOffsets(request) = body else { return None };
        let offset = match request.topics[0].partitions[0].timestamp {
            -2 => 3,
            -1 => 4,
            time if (0..=self.0).contains(&time) || time > 50 => -1,
            _ => 3,
        };
        let partitions = vec![offsets::ListOffsetsPartitionResponse { offset, ..Default::default() }];
        let topics = vec![offsets::ListOffsetsTopicResponse { partitions, ..Default::default() }];
        Some(offsets::ListOffsetsResponse { topics, ..Default::default() }.into())
    }

    fn wait(&mut self) {}
}

#[test]
fn a_deleted_record_excuses_only_the_lookups_up_to_its_time() {
    let violated = |time| {
        crate::checks::external::tests::violated(|checks| {
            checks.examine(NodeId(1), (&"t".into(), ID), &mut AfterDeletion(time))
        })
    };
    assert_eq!([violated(40), violated(50)], [vec![], vec![Property::OffsetLookup]]);
}
