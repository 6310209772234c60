//! DescribeLogDirs: what replicas tell administrators of their logs.

use std::collections::BTreeMap;

use tribunal_common::{Fx, Io};
use tribunal_contract::Disk;
use tribunal_protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use tribunal_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use tribunal_protocol::{ErrorCode, Str};

use crate::replicas::Replicas;

impl Replicas {
    /// Serves DescribeLogDirs (KIP-113). A broker has one log directory. The broker cannot know the size of its volume,
    /// so the answer does not say it.
    pub fn describe_log_dirs<D: Disk, F: Fx>(
        &self,
        request: DescribeLogDirsRequest,
        io: &mut Io<'_, D, F>,
    ) -> DescribeLogDirsResponse {
        let log_dir = io.cfg.log_dir.clone();
        if self.is_offline() {
            let error_code = ErrorCode::KafkaStorageError.code();
            let results = vec![DescribeLogDirsResult { error_code, log_dir, ..Default::default() }];
            return DescribeLogDirsResponse { results, ..Default::default() };
        }
        let asked = |topic: &Str, partition: i32| match &request.topics {
            None => true,
            Some(topics) => topics.iter().any(|asked| asked.topic == *topic && asked.partitions.contains(&partition)),
        };
        let mut topics: BTreeMap<Str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
        for replica in self.iter().filter(|replica| asked(&replica.topic, replica.id.partition)) {
            topics.entry(replica.topic.clone()).or_default().push(DescribeLogDirsPartition {
                partition_index: replica.id.partition,
                partition_size: replica.log.size() as i64,
                offset_lag: (replica.high_watermark - replica.log.end_offset()).max(0),
                is_future_key: false,
            });
        }
        let topics = topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic { name, partitions });
        let result = DescribeLogDirsResult { log_dir, topics: topics.collect(), ..Default::default() };
        DescribeLogDirsResponse { results: vec![result], ..Default::default() }
    }
}
