//! The stand-in's own requests to the brokers of a container.

use std::cell::RefCell;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tribunal_contract::{NodeId, SortedSet};
use tribunal_hosts::{Environment, caller, clock, local_address_of};
use tribunal_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use tribunal_protocol::messages::describe_configs_request::DescribeConfigsResource;
use tribunal_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use tribunal_protocol::messages::metadata_response::MetadataResponseTopic;
use tribunal_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteGroupsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    IncrementalAlterConfigsRequest, ListGroupsRequest, MetadataRequest,
};
use tribunal_protocol::{ErrorCode, RequestBody, ResponseBody, Str};

use crate::run::Run;

const POLL: Duration = Duration::from_millis(100);
const WITHIN: Duration = Duration::from_secs(50);
/// The protocol's numbers for the kind of a resource, and for the source of a setting.
const TOPIC: i8 = 2;
const SET_FOR_TOPIC: i8 = 1;

/// Why the brokers have not made a change. The texts of topics are those of Kafka's tools.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AdminError {
    #[error("the topics of an earlier broker are not gone after {WITHIN:?}; close that broker's clients")]
    NotDeleted,
    #[error("{}", .0.sentence())]
    Refused(ErrorCode),
    #[error("Topic '{0}' already exists.")]
    TopicExists(String),
    #[error("Topic '{0}' does not exist as expected.")]
    UnknownTopic(String),
    #[error("Topic '{topic}' has at least {count} partitions already.")]
    HasPartitions { topic: String, count: i32 },
}

pub(crate) enum Admin<'e> {
    /// The run's brokers. The run is `None` for a cluster without faults and checks.
    OfRun(Option<&'e dyn Run>, &'e Environment),
    /// The process of a container, at this port.
    Own(u16),
}

/// The addresses of the run's brokers.
pub(crate) fn bootstrap(environment: &Environment) -> Vec<SocketAddr> {
    let given = environment.iter().find(|(name, _)| *name == "KAFKA_BOOTSTRAP_SERVERS");
    let address = |(id, address): (u32, &str)| match clock::is_simulated() {
        true => Some(local_address_of(NodeId(id)).into()),
        false => Some((Ipv4Addr::LOCALHOST, address.rsplit(':').next()?.parse().ok()?).into()),
    };
    (1..).zip(given.into_iter().flat_map(|(_, all)| all.split(','))).filter_map(address).collect()
}

impl Admin<'_> {
    pub(crate) fn own_port(&self) -> Option<u16> {
        if let Admin::Own(port) = self { Some(*port) } else { None }
    }

    /// The responses of all brokers that give one.
    async fn ask_all(&self, version: i16, body: impl Into<RequestBody>) -> Vec<ResponseBody> {
        let (body, mut responses) = (body.into(), Vec::new());
        match *self {
            Admin::OfRun(Some(run), _) => {
                for broker in run.brokers().await {
                    responses.extend(run.request(broker, version, body.clone()).await);
                }
            }
            Admin::OfRun(None, environment) => {
                for broker in bootstrap(environment) {
                    responses.extend(caller::request(broker, version, body.clone()).await);
                }
            }
            Admin::Own(port) => responses.extend(caller::request_at(port, version, body).await),
        }
        responses
    }

    /// The topics that each broker knows.
    pub(crate) async fn topics(&self) -> Vec<Vec<MetadataResponseTopic>> {
        let responses = self.ask_all(9, MetadataRequest { topics: None, ..Default::default() }).await;
        let known = responses
            .into_iter()
            .filter_map(|one| if let ResponseBody::Metadata(all) = one { Some(all.topics) } else { None });
        known.map(|all| all.into_iter().filter(|topic| !topic.is_internal).collect()).collect()
    }

    pub(crate) async fn names(&self) -> Vec<Vec<Str>> {
        self.topics().await.into_iter().map(|all| all.into_iter().filter_map(|topic| topic.name).collect()).collect()
    }

    /// Deletes the topics that `is_meant`, and waits until no broker knows them.
    pub(crate) async fn delete(&self, is_meant: impl Fn(&Str) -> bool) -> Result<(), AdminError> {
        const API_VERSION: i16 = 5;
        let began = clock::now();
        while clock::since(began) < WITHIN {
            let known = self.names().await;
            let left = SortedSet::from_iter(known.concat().into_iter().filter(&is_meant));
            let has_any_answered = !known.is_empty();
            if left.is_empty() && has_any_answered {
                return Ok(());
            }
            self.ask_all(
                API_VERSION,
                DeleteTopicsRequest {
                    topic_names: left.into_iter().collect(),
                    timeout_ms: 5_000,
                    ..Default::default()
                },
            )
            .await;
            clock::sleep(POLL).await;
        }
        Err(AdminError::NotDeleted)
    }

    /// Removes what earlier clients have left. `own_topics` are those that the run had at the first call.
    pub(crate) async fn empty(&self, own_topics: &RefCell<Option<Vec<Str>>>) -> Result<(), AdminError> {
        let known = self.names().await.concat();
        let own = own_topics.borrow_mut().get_or_insert(known).clone();
        self.delete(|topic| !own.contains(topic)).await?;
        let lists = self.ask_all(3, ListGroupsRequest::default()).await;
        let groups = lists
            .into_iter()
            .filter_map(|one| if let ResponseBody::ListGroups(all) = one { Some(all.groups) } else { None });
        let groups_names = Vec::from_iter(groups.flatten().map(|group| group.group_id));
        if !groups_names.is_empty() {
            self.ask_all(2, DeleteGroupsRequest { groups_names }).await;
        }
        Ok(())
    }

    /// Repeats a request until its effect shows, or it gets an error that a repetition does not cure.
    async fn bring_about(
        &self,
        (version, request): (i16, RequestBody),
        is_done: impl AsyncFn() -> bool,
    ) -> Result<(), AdminError> {
        let began = clock::now();
        let mut error = ErrorCode::RequestTimedOut;
        let mut is_accepted = false;
        while clock::since(began) < WITHIN && (is_accepted || error.is_retriable()) {
            if !is_accepted {
                // Every broker gets the request, so the later ones may refuse what the first has done.
                for response in self.ask_all(version, request.clone()).await {
                    error = last_error(&response);
                    is_accepted |= matches!(error, ErrorCode::None | ErrorCode::TopicAlreadyExists);
                }
            }
            clock::sleep(POLL).await;
            // A simulated broker gives only those responses that it has at once.
            if is_done().await {
                return Ok(());
            }
        }
        Err(AdminError::Refused(if is_accepted { ErrorCode::RequestTimedOut } else { error }))
    }

    /// Whether all brokers know a topic with at least so many partitions.
    async fn has_partitions(&self, name: &str, least: i32) -> bool {
        let is_meant =
            |one: &MetadataResponseTopic| one.name.as_deref() == Some(name) && one.partitions.len() as i32 >= least;
        let known = self.topics().await;
        !known.is_empty() && known.iter().all(|all| all.iter().any(is_meant))
    }

    pub(crate) async fn create(&self, topic: CreatableTopic) -> Result<(), AdminError> {
        let name = topic.name.clone();
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 5_000, ..Default::default() };
        self.bring_about((7, request.into()), async || self.has_partitions(&name, 0).await).await
    }

    pub(crate) async fn add_partitions(&self, name: &str, count: i32) -> Result<(), AdminError> {
        if self.has_partitions(name, count).await {
            return Err(AdminError::HasPartitions { topic: name.to_owned(), count });
        }
        let topics = vec![CreatePartitionsTopic { name: name.into(), count, assignments: None }];
        let request = CreatePartitionsRequest { topics, timeout_ms: 5_000, ..Default::default() };
        self.bring_about((3, request.into()), async || self.has_partitions(name, count).await).await
    }

    /// A setting without a value is deleted.
    pub(crate) async fn change_settings(&self, name: &str, changes: &[CreatableTopicConfig]) -> Result<(), AdminError> {
        let configs = Vec::from_iter(changes.iter().cloned().map(|CreatableTopicConfig { name, value }| {
            AlterableConfig { name, config_operation: value.is_none().into(), value }
        }));
        let resources = vec![AlterConfigsResource { resource_type: TOPIC, resource_name: name.into(), configs }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let is_done = async || {
            let now = self.settings(name).await;
            let value = |name: &Str| now.iter().find(|(own, _)| own == name).map(|(_, value)| value);
            changes.iter().all(|change| value(&change.name) == change.value.as_ref())
        };
        self.bring_about((1, request.into()), is_done).await
    }

    /// A topic's own settings, each with its value.
    pub(crate) async fn settings(&self, name: &str) -> Vec<(Str, Str)> {
        let topic =
            DescribeConfigsResource { resource_type: TOPIC, resource_name: name.into(), configuration_keys: None };
        let request = DescribeConfigsRequest { resources: vec![topic], ..Default::default() };
        let Some(ResponseBody::DescribeConfigs(all)) = self.ask_all(4, request).await.pop() else { return Vec::new() };
        let own = all.results.into_iter().flat_map(|one| one.configs).filter(|one| one.config_source == SET_FOR_TOPIC);
        own.map(|one| (one.name, one.value.unwrap_or_default())).collect()
    }
}

/// The last error that a response has, or [`ErrorCode::None`].
fn last_error(response: &ResponseBody) -> ErrorCode {
    let mut last = ErrorCode::None;
    response.for_each_error(&mut |code| {
        let error = ErrorCode::from_code(code);
        if error != ErrorCode::None {
            last = error;
        }
    });
    last
}
