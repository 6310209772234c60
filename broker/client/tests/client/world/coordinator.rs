//! Broker 0 as the coordinator of every transaction, and of a group with one member. It keeps no state.

use tribunal_client::group::encode_assignment;
use tribunal_protocol::messages::api_versions_response::FinalizedFeatureKey;
use tribunal_protocol::messages::find_coordinator_response::Coordinator;
use tribunal_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use tribunal_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use tribunal_protocol::messages::{
    AddOffsetsToTxnResponse, AddPartitionsToTxnResponse, ApiVersionsResponse, EndTxnResponse, FindCoordinatorResponse,
    HeartbeatResponse, JoinGroupResponse, OffsetCommitResponse, OffsetFetchResponse, SyncGroupResponse,
    TxnOffsetCommitResponse,
};
use tribunal_protocol::{RequestBody, ResponseBody};

use super::brokers::{Fault, topic};

/// The answer to a request about a transaction or a group. Only AddOffsetsToTxn, TxnOffsetCommit and Heartbeat can be refused.
pub fn answer(request: &RequestBody, level: i16, fault: Option<Fault>) -> ResponseBody {
    let error_code = if let Some(Fault::Refuse(error)) = fault { error.code() } else { 0 };
    match request {
        RequestBody::ApiVersions(_) => {
            let name = "transaction.version".into();
            let finalized_features = vec![FinalizedFeatureKey { name, max_version_level: level, ..Default::default() }];
            ApiVersionsResponse { finalized_features, ..Default::default() }.into()
        }
        RequestBody::FindCoordinator(request) => {
            let coordinator = Coordinator { key: request.coordinator_keys[0].clone(), ..Default::default() };
            FindCoordinatorResponse { coordinators: vec![coordinator], ..Default::default() }.into()
        }
        RequestBody::AddPartitionsToTxn(_) => AddPartitionsToTxnResponse::default().into(),
        RequestBody::AddOffsetsToTxn(_) => AddOffsetsToTxnResponse { error_code, ..Default::default() }.into(),
        RequestBody::TxnOffsetCommit(_) => {
            let partitions = vec![TxnOffsetCommitResponsePartition { partition_index: 0, error_code }];
            let topics = vec![TxnOffsetCommitResponseTopic { name: topic(), partitions }];
            TxnOffsetCommitResponse { topics, ..Default::default() }.into()
        }
        RequestBody::EndTxn(request) => {
            let producer_id = if level >= 2 { request.producer_id } else { -1 };
            EndTxnResponse { producer_id, producer_epoch: request.producer_epoch + 1, ..Default::default() }.into()
        }
        RequestBody::JoinGroup(_) => {
            let (member_id, leader, protocol_name) = ("member".into(), "another".into(), Some("range".into()));
            JoinGroupResponse { generation_id: 1, member_id, leader, protocol_name, ..Default::default() }.into()
        }
        RequestBody::SyncGroup(_) => {
            SyncGroupResponse { assignment: encode_assignment(&[(topic(), 0)]), ..Default::default() }.into()
        }
        RequestBody::Heartbeat(_) => HeartbeatResponse { error_code, ..Default::default() }.into(),
        RequestBody::OffsetFetch(request) => {
            let partitions = vec![OffsetFetchResponsePartitions { committed_offset: 0, ..Default::default() }];
            let topics = vec![OffsetFetchResponseTopics { name: topic(), partitions, ..Default::default() }];
            let group =
                OffsetFetchResponseGroup { group_id: request.groups[0].group_id.clone(), topics, error_code: 0 };
            OffsetFetchResponse { groups: vec![group], ..Default::default() }.into()
        }
        RequestBody::OffsetCommit(_) => OffsetCommitResponse::default().into(),
        other => panic!("a client does not ask {other:?}"),
    }
}
