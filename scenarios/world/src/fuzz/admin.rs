//! The actor that keeps the metadata fresh, makes the fuzzer's topics, and sends admin requests.

use tribunal_protocol::messages::{
    consumer_group_describe_request::*, create_partitions_request::*, create_topics_request::*,
    delete_records_request::*, delete_topics_request::*, describe_groups_request::*, describe_transactions_request::*,
    list_groups_request::*, list_transactions_request::*, metadata_request::*,
};
use tribunal_protocol::{ApiKey, Reader, RequestBody, ResponseBody, Str, versions};

use super::{Actor, Call, IDS, Known, TOPICS, To};

/// The APIs whose requests are decoded from random bytes. They change nothing, or name what does not exist.
const SAMPLED: &[ApiKey] = {
    use ApiKey::*;
    &[
        AddOffsetsToTxn,
        AlterConfigs,
        AlterPartitionReassignments,
        ApiVersions,
        ConsumerGroupDescribe,
        CreatePartitions,
        CreateTopics,
        DeleteGroups,
        DeleteRecords,
        DescribeCluster,
        DescribeConfigs,
        DescribeGroups,
        DescribeLogDirs,
        DescribeProducers,
        DescribeQuorum,
        DescribeTopicPartitions,
        DescribeTransactions,
        EndTxn,
        FindCoordinator,
        Heartbeat,
        IncrementalAlterConfigs,
        ListGroups,
        ListOffsets,
        ListPartitionReassignments,
        ListTransactions,
        OffsetDelete,
        OffsetFetch,
        OffsetForLeaderEpoch,
        SyncGroup,
    ]
};

#[derive(Default)]
pub(super) struct Admin {
    is_informed: bool,
}

impl Actor for Admin {
    fn ask(&mut self, known: &mut Known) -> Call {
        self.is_informed = !self.is_informed;
        if self.is_informed {
            return (
                To::Any,
                12,
                MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() }.into(),
            );
        }
        if let Some(missing) = TOPICS.into_iter().position(|name| !known.topics.contains_key(name)) {
            return (
                To::Any,
                7,
                CreateTopicsRequest {
                    topics: (missing..TOPICS.len()).map(|index| topic(known, index)).collect(),
                    timeout_ms: 1_000,
                    ..Default::default()
                }
                .into(),
            );
        }
        let (id, all, passing) = (Str::from(known.pick(&IDS)), IDS.map(Str::from).to_vec(), Str::from(TOPICS[2]));
        match known.below(40) {
            0 if known.percent(30) => (
                To::Any,
                5,
                DeleteTopicsRequest { topic_names: vec![passing], timeout_ms: 1_000, ..Default::default() }.into(),
            ),
            1 | 2 => (
                To::Any,
                3,
                CreatePartitionsRequest {
                    topics: vec![CreatePartitionsTopic {
                        name: passing,
                        count: known.pick(&[2, 3, 4]),
                        assignments: None,
                    }],
                    timeout_ms: 1_000,
                    ..Default::default()
                }
                .into(),
            ),
            3 => {
                let partitions =
                    vec![DeleteRecordsPartition { partition_index: 1, offset: known.below(60) as i64 - 1 }];
                (
                    To::Leader(TOPICS[0].into(), 1),
                    2,
                    DeleteRecordsRequest {
                        topics: vec![DeleteRecordsTopic { name: TOPICS[0].into(), partitions }],
                        timeout_ms: 200,
                    }
                    .into(),
                )
            }
            4 | 5 => {
                (To::Group(id), known.pick(&[5, 6]), DescribeGroupsRequest { groups: all, ..Default::default() }.into())
            }
            6 | 7 => (To::Group(id), 1, ConsumerGroupDescribeRequest { group_ids: all, ..Default::default() }.into()),
            8 | 9 => (To::Group(id), 5, ListGroupsRequest::default().into()),
            10 | 11 => (To::Transaction(id), 0, DescribeTransactionsRequest { transactional_ids: all }.into()),
            12 | 13 => (To::Transaction(id), 1, ListTransactionsRequest::default().into()),
            14..26 => {
                let (version, body) = super::configs::request(known);
                (To::Any, version, body)
            }
            _ => {
                let api = known.pick(SAMPLED);
                let version = known.pick(&Vec::from_iter(versions(api).iter()));
                let decoded = (0..10).find_map(|_| {
                    let bytes = (0..64).map(|_| known.pick(&[0, 0, 0, 1, 1, 2, 2, 3])).collect();
                    RequestBody::decode(api, version, &mut Reader::new(bytes)).ok()
                });
                let Some(mut body) = decoded else { return self.ask(known) };
                match &mut body {
                    RequestBody::AlterConfigs(request) => request.validate_only = true,
                    RequestBody::CreateTopics(request) => request.validate_only = true,
                    RequestBody::IncrementalAlterConfigs(request) => request.validate_only = true,
                    _ => {}
                }
                (To::Any, version, body)
            }
        }
    }

    fn hear(&mut self, known: &mut Known, response: &ResponseBody) {
        if let ResponseBody::Metadata(response) = response {
            known.topics =
                response.topics.iter().filter_map(|topic| Some((topic.name.clone()?, topic.clone()))).collect();
        }
    }
}

fn topic(known: &mut Known, index: usize) -> CreatableTopic {
    let mut configs = vec![
        ("internal.segment.bytes", known.pick(&["1024", "4096"])),
        ("compression.type", known.pick(&["producer", "producer", "producer", "snappy", "uncompressed"])),
    ];
    if index == 1 {
        configs.extend([
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", known.pick(&["0.01", "0.3"])),
            ("min.compaction.lag.ms", known.pick(&["0", "0", "400"])),
            ("delete.retention.ms", known.pick(&["300", "1500", "60000"])),
        ]);
    }
    let configs = configs
        .into_iter()
        .map(|(name, value)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) })
        .collect();
    CreatableTopic {
        name: TOPICS[index].into(),
        num_partitions: if index == 0 { 2 } else { 1 },
        replication_factor: known.brokers.min(3) as i16,
        configs,
        ..Default::default()
    }
}
