//! The answers to administrators about cluster and topics, from the metadata image.

use tribunal_common::BrokerConfig;
use tribunal_controller::{MetadataImage, TopicImage, invalid_topic_name};
use tribunal_protocol::messages::DescribeAclsResponse;
use tribunal_protocol::messages::describe_cluster_request::DescribeClusterRequest;
use tribunal_protocol::messages::describe_cluster_response::{DescribeClusterBroker, DescribeClusterResponse};
use tribunal_protocol::messages::describe_producers_response::DescribeProducersResponse;
use tribunal_protocol::messages::describe_topic_partitions_request::{DescribeTopicPartitionsRequest, TopicRequest};
use tribunal_protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponse, DescribeTopicPartitionsResponsePartition,
    DescribeTopicPartitionsResponseTopic,
};
use tribunal_protocol::{ErrorCode, Str};

use crate::api::{CLUSTER_OPERATIONS, TOPIC_OPERATIONS};

/// The first version of DescribeCluster that reports fenced brokers.
const FENCED_SINCE: i16 = 2;
/// `max.request.partition.size.limit`: the maximum number of partitions in an answer to DescribeTopicPartitions.
const MAX_PARTITIONS: usize = 2_000;
/// The endpoint type of brokers in DescribeCluster.
const BROKERS: i8 = 1;
/// The endpoint type of controllers in DescribeCluster.
const CONTROLLERS: i8 = 2;

/// Adds the errors of topics to the answer to DescribeProducers (KIP-664).
pub(crate) fn producers(image: &MetadataImage, mut response: DescribeProducersResponse) -> DescribeProducersResponse {
    for topic in &mut response.topics {
        let (error, message) = match invalid_topic_name(&topic.name) {
            Some(why) => (ErrorCode::InvalidTopicException, why),
            None if image.topic_id(&topic.name).is_none() => {
                (ErrorCode::UnknownTopicOrPartition, "This server does not host this topic-partition.".to_owned())
            }
            None => continue,
        };
        for partition in &mut topic.partitions {
            partition.error_code = error.code();
            partition.error_message = Some(Str::from(message.as_str()));
        }
    }
    response
}

/// Answers DescribeAcls (KIP-140) as Kafka does without an authorizer. Tools that copy topics ask, and go on.
pub(crate) fn acls() -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(Str::from_static("No Authorizer is configured on the broker")),
        ..Default::default()
    }
}

/// Answers DescribeCluster (KIP-700).
pub(crate) fn cluster(
    image: &MetadataImage,
    controller: Option<i32>,
    version: i16,
    request: &DescribeClusterRequest,
    cfg: &BrokerConfig,
) -> DescribeClusterResponse {
    if request.endpoint_type != BROKERS {
        let (error, why) = match request.endpoint_type {
            CONTROLLERS => (
                ErrorCode::MismatchedEndpointType,
                "The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER"
                    .into(),
            ),
            unknown => (ErrorCode::UnsupportedEndpointType, format!("Unsupported endpoint type {unknown}")),
        };
        return DescribeClusterResponse {
            error_code: error.code(),
            error_message: Some(Str::from(why)),
            ..Default::default()
        };
    }
    let shown =
        image.brokers().filter(|broker| !broker.fenced || version >= FENCED_SINCE && request.include_fenced_brokers);
    let brokers = shown.filter_map(|broker| {
        let endpoint = broker.endpoints.first()?;
        Some(DescribeClusterBroker {
            broker_id: broker.id,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: broker.rack.clone(),
            is_fenced: version >= FENCED_SINCE && broker.fenced,
        })
    });
    DescribeClusterResponse {
        error_message: None,
        cluster_id: cfg.cluster_id.clone(),
        controller_id: crate::api::controller_for_clients(image, controller, cfg),
        brokers: brokers.collect(),
        cluster_authorized_operations: match request.include_cluster_authorized_operations {
            true => CLUSTER_OPERATIONS,
            false => i32::MIN,
        },
        ..Default::default()
    }
}

/// Answers DescribeTopicPartitions (KIP-966): the topics by name, beginning at the cursor, until there are enough
/// partitions.
pub(crate) fn topic_partitions(
    image: &MetadataImage,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    if !is_cursor_valid(&request) {
        let refused = |topic: TopicRequest| DescribeTopicPartitionsResponseTopic {
            error_code: ErrorCode::InvalidRequest.code(),
            name: Some(topic.name),
            ..Default::default()
        };
        let topics = request.topics.into_iter().map(refused).collect();
        return DescribeTopicPartitionsResponse { topics, ..Default::default() };
    }
    let cursor = request.cursor.map_or((Str::new(), 0), |cursor| (cursor.topic_name, cursor.partition_index));
    let mut names: Vec<Str> = match request.topics.is_empty() {
        true => image.topics().map(|topic| topic.name.clone()).collect(),
        false => request.topics.into_iter().map(|topic| topic.name).collect(),
    };
    names.sort();
    names.dedup();
    let mut left = usize::try_from(request.response_partition_limit).unwrap_or(0).clamp(1, MAX_PARTITIONS);
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names.into_iter().filter(|name| *name >= cursor.0) {
        let first = if name == cursor.0 { cursor.1 } else { 0 };
        if left == 0 {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: 0 });
            break;
        }
        let Some(topic) = image.topic_by_name(&name) else {
            let error = match invalid_topic_name(&name) {
                Some(_) => ErrorCode::InvalidTopicException,
                None => ErrorCode::UnknownTopicOrPartition,
            };
            response.topics.push(DescribeTopicPartitionsResponseTopic {
                error_code: error.code(),
                name: Some(name),
                topic_authorized_operations: TOPIC_OPERATIONS,
                ..Default::default()
            });
            continue;
        };
        let partitions = described_partitions(image, topic, first, left);
        left -= partitions.len();
        let next = partitions.last().map_or(first, |last| last.partition_index + 1);
        let more = topic.partitions.range(next..).next().is_some();
        response.topics.push(DescribeTopicPartitionsResponseTopic {
            name: Some(name.clone()),
            topic_id: topic.id,
            partitions,
            topic_authorized_operations: TOPIC_OPERATIONS,
            ..Default::default()
        });
        if more {
            response.next_cursor = Some(Cursor { topic_name: name, partition_index: next });
            break;
        }
    }
    response
}

/// Whether the cursor names one of the requested topics, and a valid partition number.
fn is_cursor_valid(request: &DescribeTopicPartitionsRequest) -> bool {
    let Some(cursor) = &request.cursor else { return true };
    let asked = request.topics.is_empty() || request.topics.iter().any(|topic| topic.name == cursor.topic_name);
    asked && cursor.partition_index >= 0
}

fn described_partitions(
    image: &MetadataImage,
    topic: &TopicImage,
    first: i32,
    limit: usize,
) -> Vec<DescribeTopicPartitionsResponsePartition> {
    let wanted = topic.partitions.range(first..).take(limit);
    let described = wanted.map(|(&index, partition)| DescribeTopicPartitionsResponsePartition {
        error_code: crate::api::leader_error(partition.leader),
        partition_index: index,
        leader_id: partition.leader,
        leader_epoch: partition.leader_epoch,
        replica_nodes: partition.replicas.clone(),
        isr_nodes: partition.isr.clone(),
        eligible_leader_replicas: Some(partition.elr.clone()),
        last_known_elr: Some(partition.last_known_elr.clone()),
        offline_replicas: crate::api::offline(image, &partition.replicas),
    });
    described.collect()
}
