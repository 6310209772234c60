//! The administrator of an application.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;

use tribunal_client::{ClientIo, NetConfig, NoAnswer, RequestId};
use tribunal_common::{ClientKind, Fx, lanes};
use tribunal_contract::{Event, SortedMap, Span};
use tribunal_protocol::messages::create_partitions_request::{CreatePartitionsRequest, CreatePartitionsTopic};
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use tribunal_protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use tribunal_protocol::messages::metadata_request::{MetadataRequest, MetadataRequestTopic};
use tribunal_protocol::{ErrorCode, Message, RequestBody, ResponseBody, Str};

use crate::clients::Client;
use crate::context::Port;
use crate::reply::{Answer, reply};
use crate::{AdminError, Context};

/// The versions of the requests.
const CREATE_PARTITIONS: i16 = 3;
const CREATE_TOPICS: i16 = 7;
const DELETE_TOPICS: i16 = 6;
const METADATA: i16 = 12;
/// `default.api.timeout.ms`: a call is tried again for this time.
const TIMEOUT: Span = Span::from_secs(60);
/// `retry.backoff.ms`, between two attempts.
const BACKOFF: Span = Span::from_millis(100);
/// The time that the controller may take, in milliseconds.
const CONTROLLER_TIMEOUT: i32 = 30_000;

/// Creates, changes, deletes and describes topics, and sends any other request. A clone is the same administrator.
#[derive(Clone, Debug)]
pub struct Admin(Rc<Port<Core>>);

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NewTopic {
    /// The name.
    pub name: Str,
    /// The number of partitions. `None` for the brokers' `num.partitions`.
    pub partitions: Option<i32>,
    /// The replication factor. `None` for the brokers' `default.replication.factor`.
    pub replication: Option<i16>,
    /// Settings of the topic by their names, such as `retention.ms`.
    pub configs: Vec<(Str, Str)>,
}

impl NewTopic {
    /// A topic with the brokers' defaults.
    pub fn new(name: impl Into<Str>) -> NewTopic {
        NewTopic { name: name.into(), partitions: None, replication: None, configs: Vec::new() }
    }
}

impl Admin {
    pub(crate) fn new(context: &Context, net: &NetConfig) -> Admin {
        let core = Core {
            admin: tribunal_client::Admin::new(net, lanes::CLIENT),
            calls: VecDeque::new(),
            waiting: SortedMap::new(),
            closing: false,
        };
        Admin(Rc::new(context.open(core, ClientKind::Admin)))
    }

    /// Creates a topic. While the cluster is not ready for it, this tries again for a minute. Brokers learn of the topic a
    /// moment later; producers and consumers wait for that by themselves.
    ///
    /// # Errors
    /// If the cluster refuses, for example because the topic exists (`TOPIC_ALREADY_EXISTS`), or does not answer.
    pub async fn create_topic(&self, topic: NewTopic) -> Result<(), AdminError> {
        let value =
            |(name, value): &(Str, Str)| CreatableTopicConfig { name: name.clone(), value: Some(value.clone()) };
        let topic = CreatableTopic {
            name: topic.name,
            num_partitions: topic.partitions.unwrap_or(-1),
            replication_factor: topic.replication.unwrap_or(-1),
            configs: topic.configs.iter().map(value).collect(),
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: CONTROLLER_TIMEOUT, ..Default::default() };
        self.change(CREATE_TOPICS, request.into(), Some(ErrorCode::TopicAlreadyExists), |answer| match answer {
            ResponseBody::CreateTopics(answer) => {
                answer.topics.into_iter().next().map(|topic| (topic.error_code, topic.error_message))
            }
            _ => None,
        })
        .await
    }

    /// Deletes a topic.
    ///
    /// # Errors
    /// If the cluster refuses, for example because there is no such topic, or does not answer.
    pub async fn delete_topic(&self, name: impl Into<Str>) -> Result<(), AdminError> {
        let topics = vec![DeleteTopicState { name: Some(name.into()), ..Default::default() }];
        let request = DeleteTopicsRequest { topics, timeout_ms: CONTROLLER_TIMEOUT, ..Default::default() };
        self.change(DELETE_TOPICS, request.into(), Some(ErrorCode::UnknownTopicOrPartition), |answer| match answer {
            ResponseBody::DeleteTopics(answer) => {
                answer.responses.into_iter().next().map(|topic| (topic.error_code, topic.error_message))
            }
            _ => None,
        })
        .await
    }

    /// Gives a topic more partitions: this many in all.
    ///
    /// # Errors
    /// If the cluster refuses, for example because the topic has as many, or does not answer.
    pub async fn create_partitions(&self, topic: impl Into<Str>, count: i32) -> Result<(), AdminError> {
        let topics = vec![CreatePartitionsTopic { name: topic.into(), count, assignments: None }];
        let request = CreatePartitionsRequest { topics, timeout_ms: CONTROLLER_TIMEOUT, validate_only: false };
        self.change(CREATE_PARTITIONS, request.into(), None, |answer| match answer {
            ResponseBody::CreatePartitions(answer) => {
                answer.results.into_iter().next().map(|topic| (topic.error_code, topic.error_message))
            }
            _ => None,
        })
        .await
    }

    /// The number of partitions of a topic. `None` if the broker that is asked knows no such topic.
    ///
    /// # Errors
    /// If the cluster refuses, or does not answer.
    pub async fn partitions(&self, topic: impl Into<Str>) -> Result<Option<i32>, AdminError> {
        let topics = vec![MetadataRequestTopic { name: Some(topic.into()), ..Default::default() }];
        let request: RequestBody = MetadataRequest { topics: Some(topics), ..Default::default() }.into();
        let asking = async {
            loop {
                let asked = self.request(METADATA, request.clone()).await;
                let (code, count) = match asked {
                    Ok(ResponseBody::Metadata(answer)) => match answer.topics.first() {
                        Some(topic) => (ErrorCode::from_code(topic.error_code), topic.partitions.len() as i32),
                        None => return Err(AdminError::Malformed),
                    },
                    Ok(_) => return Err(AdminError::Malformed),
                    Err(_) => (ErrorCode::RequestTimedOut, 0),
                };
                match code {
                    ErrorCode::None => return Ok(Some(count)),
                    ErrorCode::UnknownTopicOrPartition => return Ok(None),
                    code if code.is_retriable() => self.0.context.sleep(BACKOFF).await,
                    code => return Err(AdminError::Refused { code, message: None }),
                }
            }
        };
        self.0.context.timeout(TIMEOUT, asking).await.unwrap_or(Err(AdminError::NoAnswer(NoAnswer::Unreachable)))
    }

    /// Sends any request to a broker of the cluster, once. Brokers forward what is for the controller.
    ///
    /// # Errors
    /// If no broker answers. The answer's own errors are in the answer.
    pub async fn request(&self, version: i16, body: impl Into<RequestBody>) -> Result<ResponseBody, NoAnswer> {
        let (answer, answered) = reply();
        let body = body.into();
        self.0.call(|core| core.calls.push_back((version, body, answer)));
        answered.await
    }

    /// Sends a request that changes something, until it has an answer that repeating would not change. After a lost answer,
    /// `done` means that the earlier attempt took effect.
    async fn change(
        &self,
        version: i16,
        body: RequestBody,
        done: Option<ErrorCode>,
        read: impl Fn(ResponseBody) -> Option<(i16, Option<Str>)>,
    ) -> Result<(), AdminError> {
        let mut last = AdminError::NoAnswer(NoAnswer::Unreachable);
        let trying = async {
            let mut lost = false;
            loop {
                match self.request(version, body.clone()).await {
                    Ok(answer) => {
                        let Some((code, message)) = read(answer) else { return Err(AdminError::Malformed) };
                        let code = ErrorCode::from_code(code);
                        if !code.is_error() || lost && Some(code) == done {
                            return Ok(());
                        }
                        let refused = AdminError::Refused { code, message };
                        if !code.is_retriable() || Some(code) == done {
                            return Err(refused);
                        }
                        last = refused;
                    }
                    Err(error) => {
                        lost |= error == NoAnswer::Lost;
                        last = AdminError::NoAnswer(error);
                    }
                }
                self.0.context.sleep(BACKOFF).await;
            }
        };
        match self.0.context.timeout(TIMEOUT, trying).await {
            Some(result) => result,
            None => Err(last),
        }
    }
}

type Asked = (i16, RequestBody, Answer<Result<ResponseBody, NoAnswer>>);

#[derive(Debug)]
pub(crate) struct Core {
    admin: tribunal_client::Admin,
    calls: VecDeque<Asked>,
    waiting: SortedMap<RequestId, Answer<Result<ResponseBody, NoAnswer>>>,
    closing: bool,
}

impl Core {
    fn settle(&mut self) {
        while let Some((id, result)) = self.admin.next_answer() {
            if let Some(answer) = self.waiting.remove(&id) {
                answer.give(result);
            }
        }
    }
}

impl crate::clients::Core for Core {
    fn client(core: Rc<RefCell<Core>>) -> Client {
        Client::Admin(core)
    }

    fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        let _ = self.admin.handle(event, io);
        self.settle();
    }

    fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        if let Some((version, body, answer)) = self.calls.pop_front() {
            let id = self.admin.request(version, body, io);
            self.waiting.insert(id, answer);
        }
        self.settle();
    }

    fn close<F: Fx>(&mut self, _: &mut ClientIo<'_, F>) {
        self.closing = true;
    }

    fn is_closed(&self) -> bool {
        self.closing && self.waiting.is_empty()
    }
}
