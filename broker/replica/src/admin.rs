//! DescribeLogDirs and AlterReplicaLogDirs: administrators' requests about the log directory.

use tribunal_common::{Fx, Io};
use tribunal_contract::{Disk, SortedMap, SortedSet};
use tribunal_protocol::messages::AlterReplicaLogDirsRequest;
use tribunal_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsResponse,
};
use tribunal_protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use tribunal_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use tribunal_protocol::{ErrorCode, Str};

use crate::replicas::Replicas;

impl Replicas {
    /// Serves AlterReplicaLogDirs (KIP-113). With one log directory, a replica is already at the only valid target.
    pub fn alter_log_dirs(&self, request: &AlterReplicaLogDirsRequest, log_dir: &Str) -> AlterReplicaLogDirsResponse {
        let hosted: SortedSet<_> = self.iter().map(|replica| (&replica.topic, replica.id.partition)).collect();
        let mut errors: SortedMap<&Str, SortedMap<i32, ErrorCode>> = SortedMap::new();
        for (dir, topic) in request.dirs.iter().flat_map(|dir| dir.topics.iter().map(move |topic| (dir, topic))) {
            for &partition in &topic.partitions {
                let error = match () {
                    () if dir.path != *log_dir => ErrorCode::LogDirNotFound,
                    () if self.is_offline() => ErrorCode::KafkaStorageError,
                    () if hosted.contains(&(&topic.name, partition)) => ErrorCode::None,
                    () => ErrorCode::ReplicaNotAvailable,
                };
                errors.entry(&topic.name).or_default().insert(partition, error);
            }
        }
        let result = |(partition_index, error): (i32, ErrorCode)| AlterReplicaLogDirPartitionResult {
            partition_index,
            error_code: error.code(),
        };
        let results = errors.into_iter().map(|(name, errors)| AlterReplicaLogDirTopicResult {
            topic_name: name.clone(),
            partitions: errors.into_iter().map(result).collect(),
        });
        AlterReplicaLogDirsResponse { results: results.collect(), ..Default::default() }
    }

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
        let mut topics: SortedMap<Str, Vec<DescribeLogDirsPartition>> = SortedMap::new();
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
