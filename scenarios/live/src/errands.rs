//! Requests of an administrator, which faults such as elections and reassignments are.

use std::net::SocketAddr;
use std::time::Duration;

use tribunal_language::internal::{AlterTopic, Elect, Election, Partition, Reassign};
use tribunal_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use tribunal_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use tribunal_protocol::messages::delete_topics_request::DeleteTopicState;
use tribunal_protocol::messages::elect_leaders_request::TopicPartitions;
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::{
    AlterPartitionReassignmentsRequest, CreatePartitionsRequest, DeleteRecordsRequest, DeleteTopicsRequest,
    ElectLeadersRequest, IncrementalAlterConfigsRequest, UnregisterBrokerRequest,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};
use tribunal_server::admin::{call, create};

/// The time that the controller has for a request, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;
/// The time in which an errand must succeed, because leaders and controllers may be moving.
const WITHIN: Duration = Duration::from_secs(15);
/// The time between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// Kafka's number for the resource that is a topic.
const TOPIC: i8 = 2;

/// Something that an administrator asks for.
#[derive(Clone, Debug)]
pub(crate) enum Errand {
    /// One request. Any broker passes it on, except that a leader deletes records itself.
    Ask(RequestBody),
    /// A topic is deleted and made again.
    Recreate(CreatableTopic),
}

impl Errand {
    pub(crate) fn elect(elect: &Elect) -> Errand {
        let Partition { topic, index } = &elect.partition;
        let partitions = TopicPartitions { topic: Str::from(topic.as_str()), partitions: vec![*index as i32] };
        let election_type = i8::from(elect.kind == Election::Unclean);
        let topic_partitions = Some(vec![partitions]);
        Errand::Ask(ElectLeadersRequest { election_type, topic_partitions, timeout_ms: TIMEOUT_MS }.into())
    }

    pub(crate) fn reassign(reassign: &Reassign) -> Errand {
        let Partition { topic, index } = &reassign.partition;
        let replicas = (!reassign.cancel).then(|| reassign.replicas.iter().map(|id| *id as i32).collect());
        let partition = ReassignablePartition { partition_index: *index as i32, replicas };
        let topic = ReassignableTopic { name: Str::from(topic.as_str()), partitions: vec![partition] };
        let request =
            AlterPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics: vec![topic], ..Default::default() };
        Errand::Ask(request.into())
    }

    pub(crate) fn unregister(broker_id: i32) -> Errand {
        Errand::Ask(UnregisterBrokerRequest { broker_id }.into())
    }

    pub(crate) fn delete_records(partition: &Partition, offset: i64) -> Errand {
        let deleted = DeleteRecordsPartition { partition_index: partition.index as i32, offset };
        let topic = DeleteRecordsTopic { name: Str::from(partition.topic.as_str()), partitions: vec![deleted] };
        Errand::Ask(DeleteRecordsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS }.into())
    }

    /// The errands for new settings and more partitions of a topic.
    pub(crate) fn alter(alter: &AlterTopic, min_insync: Option<u32>) -> Vec<Errand> {
        let name = Str::from(alter.topic.as_str());
        let mut errands = Vec::new();
        if let Some(count) = alter.partitions {
            let topic = CreatePartitionsTopic { name: name.clone(), count: count as i32, assignments: None };
            let request = CreatePartitionsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, ..Default::default() };
            errands.push(Errand::Ask(request.into()));
        }
        let settings = [
            ("min.insync.replicas", min_insync.map(u64::from)),
            ("retention.ms", alter.retention_ms),
            ("retention.bytes", alter.retention_bytes),
            ("max.message.bytes", alter.max_message_bytes),
        ];
        let configs = settings.into_iter().filter_map(|(name, value)| {
            let value = Some(Str::from(value?.to_string()));
            Some(AlterableConfig { name: Str::from_static(name), config_operation: 0, value })
        });
        let configs: Vec<AlterableConfig> = configs.collect();
        if !configs.is_empty() {
            let resource = AlterConfigsResource { resource_type: TOPIC, resource_name: name, configs };
            let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
            errands.push(Errand::Ask(request.into()));
        }
        errands
    }

    /// Asks one broker after another until the errand is done.
    ///
    /// # Errors
    /// If no broker does it in time, with the last reason.
    pub(crate) async fn run(self, brokers: Vec<SocketAddr>) -> Result<(), String> {
        let mut last = "no broker runs".to_owned();
        let attempts = async {
            loop {
                for broker in &brokers {
                    match self.attempt(*broker, brokers.len()).await {
                        Ok(()) => return,
                        Err(why) => last = why,
                    }
                }
                tokio::time::sleep(PAUSE).await;
            }
        };
        let done = tokio::time::timeout(WITHIN, attempts).await;
        done.map_err(|_| last)
    }

    async fn attempt(&self, broker: SocketAddr, brokers: usize) -> Result<(), String> {
        match self {
            Errand::Ask(request) => ask(broker, request.clone()).await,
            Errand::Recreate(topic) => {
                let named = DeleteTopicState { name: Some(topic.name.clone()), ..Default::default() };
                let request = DeleteTopicsRequest { topics: vec![named], timeout_ms: TIMEOUT_MS, ..Default::default() };
                ask(broker, request.into()).await?;
                let topics = std::slice::from_ref(topic);
                create(broker, topics, brokers, WITHIN).await.map_err(|error| error.to_string())
            }
        }
    }
}

async fn ask(broker: SocketAddr, request: RequestBody) -> Result<(), String> {
    let version = request.api_key().versions().max;
    let deletes = matches!(request, RequestBody::DeleteTopics(_));
    let answer = call(broker, version, request).await.map_err(|error| error.to_string())?;
    match errors(&answer).into_iter().map(ErrorCode::from_code).find(|error| !is_done(*error, deletes)) {
        None => Ok(()),
        Some(error) => Err(error.sentence().to_owned()),
    }
}

/// Whether an answer means that nothing is left to do: the wanted leader leads already, or a topic that was to be deleted is
/// gone.
fn is_done(error: ErrorCode, deletes: bool) -> bool {
    match error {
        ErrorCode::None | ErrorCode::ElectionNotNeeded => true,
        ErrorCode::UnknownTopicOrPartition => deletes,
        _ => false,
    }
}

/// The error codes of an answer, other than 0.
fn errors(answer: &ResponseBody) -> Vec<i16> {
    let mut codes = Vec::new();
    answer.for_each_error(&mut |code| codes.push(code));
    codes
}
