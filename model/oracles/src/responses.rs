//! Reads responses of any API.

use tribunal_protocol::ResponseBody;

/// The first error code of a response, for the APIs that workloads and replication use.
pub fn error_of(response: &ResponseBody) -> Option<i16> {
    macro_rules! first {
        ($all:expr) => {
            $all.iter().map(|one| one.error_code).find(|code| *code != 0)?
        };
        ($topics:expr, $partitions:ident) => {
            $topics.iter().flat_map(|topic| &topic.$partitions).map(|one| one.error_code).find(|code| *code != 0)?
        };
    }
    use ResponseBody as R;
    let code = match response {
        R::AddOffsetsToTxn(body) => body.error_code,
        R::AllocateProducerIds(body) => body.error_code,
        R::AlterConfigs(body) => first!(body.responses),
        R::AlterPartition(body) if body.error_code != 0 => body.error_code,
        R::AlterPartition(body) => first!(body.topics, partitions),
        R::AlterPartitionReassignments(body) if body.error_code != 0 => body.error_code,
        R::AlterPartitionReassignments(body) => first!(body.responses, partitions),
        R::BrokerHeartbeat(body) => body.error_code,
        R::BrokerRegistration(body) => body.error_code,
        R::ConsumerGroupHeartbeat(body) => body.error_code,
        R::CreatePartitions(body) => first!(body.results),
        R::CreateTopics(body) => first!(body.topics),
        R::DeleteTopics(body) => first!(body.responses),
        R::ElectLeaders(body) if body.error_code != 0 => body.error_code,
        R::ElectLeaders(body) => first!(body.replica_election_results, partition_result),
        R::EndTxn(body) => body.error_code,
        R::Fetch(body) if body.error_code != 0 => body.error_code,
        R::Fetch(body) => first!(body.responses, partitions),
        R::FetchSnapshot(body) => first!(body.topics, partitions),
        R::Heartbeat(body) => body.error_code,
        R::IncrementalAlterConfigs(body) => first!(body.responses),
        R::InitProducerId(body) => body.error_code,
        R::JoinGroup(body) => body.error_code,
        R::ListOffsets(body) => first!(body.topics, partitions),
        R::OffsetCommit(body) => first!(body.topics, partitions),
        R::OffsetForLeaderEpoch(body) => first!(body.topics, partitions),
        R::Produce(body) => first!(body.responses, partition_responses),
        R::SyncGroup(body) => body.error_code,
        R::TxnOffsetCommit(body) => first!(body.topics, partitions),
        R::UnregisterBroker(body) => body.error_code,
        R::Vote(body) => first!(body.topics, partitions),
        R::WriteTxnMarkers(body) => first!(body.markers.first()?.topics, partitions),
        _ => 0,
    };
    (code != 0).then_some(code)
}
