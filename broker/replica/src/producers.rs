//! DescribeProducers: the producers that a replica knows (KIP-664). Administrators find hanging transactions with it, and ask
//! followers too.

use tribunal_common::{Repeats, TopicIdPartition};
use tribunal_protocol::ErrorCode;
use tribunal_protocol::messages::DescribeProducersRequest;
use tribunal_protocol::messages::describe_producers_response::{
    DescribeProducersResponse, PartitionResponse, ProducerState, TopicResponse,
};

use crate::replicas::Replicas;

impl Replicas {
    /// Answers DescribeProducers.
    pub fn describe_producers(&self, request: &DescribeProducersRequest) -> DescribeProducersResponse {
        let mut repeats = Repeats::default();
        let topics = request.topics.iter().map(|topic| {
            let id = self.topic_id(&topic.name);
            let describe = |partition_index: i32| match self.active_producers(id, partition_index) {
                Ok(active_producers) => PartitionResponse { partition_index, active_producers, ..Default::default() },
                Err(error) => PartitionResponse { partition_index, error_code: error.code(), ..Default::default() },
            };
            let indexes = topic.partition_indexes.iter().filter(|&&index| repeats.admits((index, &topic.name)));
            let partitions = indexes.map(|&index| describe(index)).collect();
            TopicResponse { name: topic.name.clone(), partitions }
        });
        DescribeProducersResponse { topics: topics.collect(), ..Default::default() }
    }

    fn active_producers(
        &self,
        topic: Option<tribunal_protocol::Uuid>,
        index: i32,
    ) -> Result<Vec<ProducerState>, ErrorCode> {
        let not_here = self.not_here(topic, index, ErrorCode::UnknownTopicOrPartition);
        let partition =
            topic.and_then(|topic| self.get(TopicIdPartition { topic, partition: index })).ok_or(not_here)?;
        let producers = partition.log.producers().iter().map(|(producer_id, known)| ProducerState {
            producer_id,
            producer_epoch: i32::from(known.epoch),
            last_sequence: known.last_sequence().unwrap_or(-1),
            last_timestamp: known.last_timestamp,
            coordinator_epoch: known.coordinator_epoch,
            current_txn_start_offset: known.first_offset_of_transaction.unwrap_or(-1),
        });
        Ok(producers.collect())
    }
}
