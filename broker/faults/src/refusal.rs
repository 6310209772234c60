//! Injected error responses and throttle times. An error has the place and the other fields that the broker gives it.

use bytes::Bytes;
use tribunal_protocol::messages::*;
use tribunal_protocol::{ApiKey, ErrorCode, RequestBody, ResponseBody, Str};

/// A struct with these fields, and defaults for the others.
macro_rules! with {
    ($($path:ident)::+ { $($field:ident $(: $value:expr)?),* $(,)? }) => {
        $($path)::+ { $($field $(: $value)?,)* ..Default::default() }
    };
}

/// One such struct for each item of a list.
macro_rules! each {
    ($item:pat in $list:expr => $($result:tt)*) => {
        $list.into_iter().map(|$item| with!($($result)*)).collect()
    };
}

macro_rules! refusals {
    (|$version:ident, $error:ident, $code:ident, $message:ident| $($Api:ident($request:pat) => $response:expr,)*) => {
        /// Whether requests of this API can be answered with a chosen error.
        pub const fn can_refuse(api: ApiKey) -> bool {
            matches!(api, $(ApiKey::$Api)|*)
        }

        /// The response that fails a whole request. `None` if [`can_refuse`] is false.
        #[allow(clippy::needless_update, reason = "some structs have no other fields")]
        pub fn refuse(body: &RequestBody, $version: i16, $error: ErrorCode) -> Option<ResponseBody> {
            let ($code, $message) = ($error.code(), || Some(Str::from_static($error.sentence())));
            match body {
                $(RequestBody::$Api($request) => Some(ResponseBody::from($response)),)*
                _ => None,
            }
        }
    };
}

refusals! { |version, error, error_code, message|
    AddOffsetsToTxn(_) => with!(AddOffsetsToTxnResponse { error_code }),
    AddPartitionsToTxn(r) => {
        use add_partitions_to_txn_response::*;
        let topics = |topics: &[add_partitions_to_txn_request::AddPartitionsToTxnTopic]| {
            each!(t in topics => AddPartitionsToTxnTopicResult {
                name: t.name.clone(),
                results_by_partition: each!(&partition_index in &t.partitions => AddPartitionsToTxnPartitionResult {
                    partition_index, partition_error_code: error_code,
                }),
            })
        };
        with!(AddPartitionsToTxnResponse {
            results_by_transaction: each!(t in &r.transactions => AddPartitionsToTxnResult {
                transactional_id: t.transactional_id.clone(), topic_results: topics(&t.topics),
            }),
            results_by_topic_v3_and_below: topics(&r.v3_and_below_topics),
        })
    },
    AllocateProducerIds(_) => with!(AllocateProducerIdsResponse { error_code }),
    AlterConfigs(r) => with!(AlterConfigsResponse {
        responses: each!(c in &r.resources => alter_configs_response::AlterConfigsResourceResponse {
            resource_type: c.resource_type, resource_name: c.resource_name.clone(), error_code, error_message: message(),
        }),
    }),
    AlterPartition(r) => match is_controller_error(error) {
        true => with!(AlterPartitionResponse { error_code }),
        false => with!(AlterPartitionResponse {
            topics: each!(t in &r.topics => alter_partition_response::TopicData {
                topic_id: t.topic_id,
                partitions: each!(p in &t.partitions => alter_partition_response::PartitionData {
                    partition_index: p.partition_index, error_code,
                }),
            }),
        }),
    },
    AlterPartitionReassignments(r) => with!(AlterPartitionReassignmentsResponse {
        error_code,
        error_message: message(),
        responses: each!(t in &r.topics => alter_partition_reassignments_response::ReassignableTopicResponse {
            name: t.name.clone(),
            partitions: each!(p in &t.partitions => alter_partition_reassignments_response::ReassignablePartitionResponse {
                partition_index: p.partition_index, error_code, error_message: message(),
            }),
        }),
    }),
    BeginQuorumEpoch(_) => with!(BeginQuorumEpochResponse { error_code }),
    BrokerHeartbeat(_) => with!(BrokerHeartbeatResponse { error_code }),
    BrokerRegistration(_) => with!(BrokerRegistrationResponse { error_code }),
    ConsumerGroupDescribe(r) => with!(ConsumerGroupDescribeResponse {
        groups: each!(id in &r.group_ids => consumer_group_describe_response::ConsumerGroupDescribeResponseGroup {
            group_id: id.clone(), error_code,
        }),
    }),
    ConsumerGroupHeartbeat(_) => with!(ConsumerGroupHeartbeatResponse { error_code, error_message: message() }),
    CreatePartitions(r) => with!(CreatePartitionsResponse {
        results: each!(t in &r.topics => create_partitions_response::CreatePartitionsTopicResult {
            name: t.name.clone(), error_code, error_message: message(),
        }),
    }),
    CreateTopics(r) => with!(CreateTopicsResponse {
        topics: each!(t in &r.topics => create_topics_response::CreatableTopicResult {
            name: t.name.clone(), error_code, error_message: message(),
        }),
    }),
    DeleteGroups(r) => with!(DeleteGroupsResponse {
        results: each!(id in &r.groups_names => delete_groups_response::DeletableGroupResult {
            group_id: id.clone(), error_code,
        }),
    }),
    DeleteRecords(r) => with!(DeleteRecordsResponse {
        topics: each!(t in &r.topics => delete_records_response::DeleteRecordsTopicResult {
            name: t.name.clone(),
            partitions: each!(p in &t.partitions => delete_records_response::DeleteRecordsPartitionResult {
                partition_index: p.partition_index, low_watermark: -1, error_code,
            }),
        }),
    }),
    DeleteTopics(r) => {
        let by_name = r.topic_names.iter().map(|name| (Some(name.clone()), Default::default()));
        let topics = by_name.chain(r.topics.iter().map(|t| (t.name.clone(), t.topic_id)));
        with!(DeleteTopicsResponse {
            responses: each!((name, topic_id) in topics => delete_topics_response::DeletableTopicResult {
                name, topic_id, error_code, error_message: message(),
            }),
        })
    },
    DescribeCluster(_) => with!(DescribeClusterResponse { error_code, error_message: message() }),
    DescribeConfigs(r) => with!(DescribeConfigsResponse {
        results: each!(c in &r.resources => describe_configs_response::DescribeConfigsResult {
            resource_type: c.resource_type, resource_name: c.resource_name.clone(), error_code, error_message: message(),
        }),
    }),
    DescribeGroups(r) => with!(DescribeGroupsResponse {
        groups: each!(id in &r.groups => describe_groups_response::DescribedGroup { group_id: id.clone(), error_code }),
    }),
    DescribeProducers(r) => with!(DescribeProducersResponse {
        topics: each!(t in &r.topics => describe_producers_response::TopicResponse {
            name: t.name.clone(),
            partitions: each!(&partition_index in &t.partition_indexes => describe_producers_response::PartitionResponse {
                partition_index, error_code,
            }),
        }),
    }),
    DescribeTopicPartitions(r) => with!(DescribeTopicPartitionsResponse {
        topics: each!(t in &r.topics => describe_topic_partitions_response::DescribeTopicPartitionsResponseTopic {
            name: Some(t.name.clone()), error_code,
        }),
    }),
    DescribeTransactions(r) => with!(DescribeTransactionsResponse {
        transaction_states: each!(id in &r.transactional_ids => describe_transactions_response::TransactionState {
            transactional_id: id.clone(), error_code,
        }),
    }),
    ElectLeaders(r) => with!(ElectLeadersResponse {
        error_code: if version == 0 { 0 } else { error_code },
        replica_election_results: each!(t in r.topic_partitions.iter().flatten() => elect_leaders_response::ReplicaElectionResult {
            topic: t.topic.clone(),
            partition_result: each!(&partition_id in &t.partitions => elect_leaders_response::PartitionResult {
                partition_id, error_code, error_message: message(),
            }),
        }),
    }),
    EndQuorumEpoch(_) => with!(EndQuorumEpochResponse { error_code }),
    EndTxn(_) => with!(EndTxnResponse { error_code }),
    Fetch(r) => match version {
        7.. if is_session_error(error) || r.topics.is_empty() => with!(FetchResponse { error_code }),
        _ => with!(FetchResponse {
            // A request for a new session gets none.
            session_id: if r.session_epoch > 0 { r.session_id } else { 0 },
            responses: each!(t in &r.topics => fetch_response::FetchableTopicResponse {
                topic: t.topic.clone(),
                topic_id: t.topic_id,
                partitions: each!(p in &t.partitions => fetch_response::PartitionData {
                    partition_index: p.partition,
                    error_code,
                    high_watermark: -1,
                    aborted_transactions: is_topic_error(error).then(Vec::new),
                    // librdkafka cannot parse null records.
                    records: Some(Bytes::new()),
                }),
            }),
        }),
    },
    FetchSnapshot(_) => with!(FetchSnapshotResponse { error_code }),
    FindCoordinator(r) => match version {
        ..4 => with!(FindCoordinatorResponse { node_id: -1, port: -1, error_code, error_message: message() }),
        _ => with!(FindCoordinatorResponse {
            coordinators: each!(key in &r.coordinator_keys => find_coordinator_response::Coordinator {
                key: key.clone(), node_id: -1, port: -1, error_code, error_message: message(),
            }),
        }),
    },
    Heartbeat(_) => with!(HeartbeatResponse { error_code }),
    IncrementalAlterConfigs(r) => with!(IncrementalAlterConfigsResponse {
        responses: each!(c in &r.resources => incremental_alter_configs_response::AlterConfigsResourceResponse {
            resource_type: c.resource_type, resource_name: c.resource_name.clone(), error_code, error_message: message(),
        }),
    }),
    InitProducerId(_) => with!(InitProducerIdResponse { producer_id: -1, producer_epoch: -1, error_code }),
    JoinGroup(r) => with!(JoinGroupResponse { member_id: r.member_id.clone(), error_code }),
    LeaveGroup(r) => match error {
        ErrorCode::FencedInstanceId | ErrorCode::UnknownMemberId if !r.members.is_empty() => with!(LeaveGroupResponse {
            members: each!(m in &r.members => leave_group_response::MemberResponse {
                member_id: m.member_id.clone(), group_instance_id: m.group_instance_id.clone(), error_code,
            }),
        }),
        _ => with!(LeaveGroupResponse { error_code }),
    },
    ListGroups(_) => with!(ListGroupsResponse { error_code }),
    ListOffsets(r) => with!(ListOffsetsResponse {
        topics: each!(t in &r.topics => list_offsets_response::ListOffsetsTopicResponse {
            name: t.name.clone(),
            partitions: each!(p in &t.partitions => list_offsets_response::ListOffsetsPartitionResponse {
                partition_index: p.partition_index, error_code,
            }),
        }),
    }),
    ListPartitionReassignments(_) => with!(ListPartitionReassignmentsResponse { error_code, error_message: message() }),
    ListTransactions(_) => with!(ListTransactionsResponse { error_code }),
    // Only for `merge_metadata`, because the brokers are not known here.
    Metadata(r) => with!(MetadataResponse {
        error_code,
        topics: each!(t in r.topics.iter().flatten() => metadata_response::MetadataResponseTopic {
            name: t.name.clone(), topic_id: t.topic_id, error_code,
        }),
    }),
    OffsetCommit(r) => with!(OffsetCommitResponse {
        topics: each!(t in &r.topics => offset_commit_response::OffsetCommitResponseTopic {
            name: t.name.clone(),
            topic_id: t.topic_id,
            partitions: each!(p in &t.partitions => offset_commit_response::OffsetCommitResponsePartition {
                partition_index: p.partition_index, error_code,
            }),
        }),
    }),
    OffsetDelete(r) => match is_topic_error(error) || error == ErrorCode::GroupSubscribedToTopic {
        true => with!(OffsetDeleteResponse {
            topics: each!(t in &r.topics => offset_delete_response::OffsetDeleteResponseTopic {
                name: t.name.clone(),
                partitions: each!(p in &t.partitions => offset_delete_response::OffsetDeleteResponsePartition {
                    partition_index: p.partition_index, error_code,
                }),
            }),
        }),
        false => with!(OffsetDeleteResponse { error_code }),
    },
    OffsetFetch(r) => offset_fetch(r, version, error),
    OffsetForLeaderEpoch(r) => with!(OffsetForLeaderEpochResponse {
        topics: each!(t in &r.topics => offset_for_leader_epoch_response::OffsetForLeaderTopicResult {
            topic: t.topic.clone(),
            partitions: each!(p in &t.partitions => offset_for_leader_epoch_response::EpochEndOffset {
                partition: p.partition, error_code,
            }),
        }),
    }),
    Produce(r) => with!(ProduceResponse {
        responses: each!(t in &r.topic_data => produce_response::TopicProduceResponse {
            name: t.name.clone(),
            topic_id: t.topic_id,
            partition_responses: each!(p in &t.partition_data => produce_response::PartitionProduceResponse {
                index: p.index, base_offset: -1, error_code,
            }),
        }),
    }),
    SyncGroup(_) => with!(SyncGroupResponse { error_code }),
    TxnOffsetCommit(r) => with!(TxnOffsetCommitResponse {
        topics: each!(t in &r.topics => txn_offset_commit_response::TxnOffsetCommitResponseTopic {
            name: t.name.clone(),
            partitions: each!(p in &t.partitions => txn_offset_commit_response::TxnOffsetCommitResponsePartition {
                partition_index: p.partition_index, error_code,
            }),
        }),
    }),
    Vote(_) => with!(VoteResponse { error_code }),
    WriteTxnMarkers(r) => with!(WriteTxnMarkersResponse {
        markers: each!(m in &r.markers => write_txn_markers_response::WritableTxnMarkerResult {
            producer_id: m.producer_id,
            topics: each!(t in &m.topics => write_txn_markers_response::WritableTxnMarkerTopicResult {
                name: t.name.clone(),
                partitions: each!(&partition_index in &t.partition_indexes => write_txn_markers_response::WritableTxnMarkerPartitionResult {
                    partition_index, error_code,
                }),
            }),
        }),
    }),
}

/// Whether a controller gives this error for a request as a whole.
fn is_controller_error(error: ErrorCode) -> bool {
    use ErrorCode::*;
    matches!(
        error,
        ClusterAuthorizationFailed | NotController | RequestTimedOut | StaleBrokerEpoch | UnknownServerError
    )
}

/// Clients expect some errors at each partition, and the others at the group. Version 1 has only the former place.
#[allow(clippy::needless_update, reason = "some structs have no other fields")]
fn offset_fetch(request: &OffsetFetchRequest, version: i16, error: ErrorCode) -> OffsetFetchResponse {
    use offset_fetch_response::*;
    let error_code = error.code();
    let per_partition = version < 2 || is_topic_error(error) || error == ErrorCode::UnstableOffsetCommit;
    let group = |group: &offset_fetch_request::OffsetFetchRequestGroup| match &group.topics {
        Some(topics) if per_partition => with!(OffsetFetchResponseGroup {
            group_id: group.group_id.clone(),
            topics: each!(t in topics => OffsetFetchResponseTopics {
                name: t.name.clone(),
                topic_id: t.topic_id,
                partitions: each!(&partition_index in &t.partition_indexes => OffsetFetchResponsePartitions {
                    partition_index, committed_offset: -1, metadata: Some(Str::new()), error_code,
                }),
            }),
        }),
        _ => with!(OffsetFetchResponseGroup { group_id: group.group_id.clone(), error_code }),
    };
    match &request.topics {
        _ if version >= 8 => with!(OffsetFetchResponse { groups: request.groups.iter().map(group).collect() }),
        Some(topics) if per_partition => with!(OffsetFetchResponse {
            topics: each!(t in topics => OffsetFetchResponseTopic {
                name: t.name.clone(),
                partitions: each!(&partition_index in &t.partition_indexes => OffsetFetchResponsePartition {
                    partition_index, committed_offset: -1, metadata: Some(Str::new()), error_code,
                }),
            }),
        }),
        _ => with!(OffsetFetchResponse { error_code }),
    }
}

/// Whether a broker finds this error before it looks at a partition or a group.
fn is_topic_error(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::TopicAuthorizationFailed | ErrorCode::UnknownTopicId | ErrorCode::UnknownTopicOrPartition
    )
}

/// Whether the error is about a fetch session as a whole (KIP-227).
pub(super) fn is_session_error(error: ErrorCode) -> bool {
    use ErrorCode::{FetchSessionIdNotFound, FetchSessionTopicIdError, InvalidFetchSessionEpoch};
    matches!(error, FetchSessionIdNotFound | FetchSessionTopicIdError | InvalidFetchSessionEpoch)
}

/// Fails the topics that the request named, or else all of the broker's. Brokers, controller and cluster id stay.
pub(super) fn merge_metadata(response: &mut MetadataResponse, errors: MetadataResponse) {
    response.topics = match errors.topics.is_empty() {
        true => each!(t in &response.topics => metadata_response::MetadataResponseTopic {
            name: t.name.clone(), error_code: errors.error_code,
        }),
        false => errors.topics,
    };
}

macro_rules! throttled {
    ($($api:ident)*) => {
        /// Whether answers of this API can ask a client to be quiet.
        pub const fn can_throttle(api: ApiKey) -> bool {
            matches!(api, $(ApiKey::$api)|*)
        }

        /// Asks the client to be quiet for a time in milliseconds.
        pub fn throttle(body: &mut ResponseBody, millis: i32) {
            match body {
                $(ResponseBody::$api(response) => response.throttle_time_ms = millis,)*
                _ => {}
            }
        }
    };
}

throttled! {
    AddOffsetsToTxn AddPartitionsToTxn ConsumerGroupHeartbeat CreateTopics DeleteRecords DeleteTopics EndTxn Fetch
    FindCoordinator Heartbeat InitProducerId JoinGroup LeaveGroup ListOffsets Metadata OffsetCommit OffsetFetch Produce
    SyncGroup TxnOffsetCommit
}
