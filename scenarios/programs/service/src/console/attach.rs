//! `POST /attach`: a test helper uses this cluster instead of starting its own.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tribunal_hosts::LEAVE_OUT;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_protocol::messages::delete_topics_request::{DeleteTopicState, DeleteTopicsRequest};
use tribunal_protocol::{ErrorCode, Str};
use tribunal_server::admin::{CreateError, NewTopic, call, create};
use tribunal_world::external::Control;

use crate::run::context::Context;

pub(crate) const WITHIN: Duration = Duration::from_secs(15);

/// Why a test cannot use the running cluster in place of one of its own.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AttachError {
    #[error("cannot read the request, which may have up to 1 MiB: {0}")]
    UnreadableRequest(Box<dyn Error + Send + Sync>),
    #[error("send the flags of `serve` as a JSON array of strings")]
    NoFlags,
    #[error("a simulated test can get its topics, but cannot inject faults, wait or look at the cluster; {LEAVE_OUT}")]
    OnlyTopicsWhenSimulated,
    #[error("{0}")]
    InvalidTopic(String),
    #[error("the test needs `{flag} {value}`: give that flag to `tribunal hunt` too")]
    UnmetFlag { flag: String, value: String },
    #[error("no broker runs")]
    NoBroker,
    #[error("the broker does not respond")]
    NoResponse,
    #[error(transparent)]
    Connection(io::Error),
    #[error("{}", .0.sentence())]
    NotDeleted(ErrorCode),
    #[error("{0}")]
    NotCreated(CreateError),
    #[error("cannot create the topic {topic}: {}", code.sentence())]
    CreationRefused { topic: Str, code: ErrorCode },
    #[error("cannot create the topic {topic} within {limit:?}; check that enough brokers run for its replicas")]
    CreationTimedOut { topic: Str, limit: Duration },
}

impl Context {
    /// The topics that the test's `serve` flags name, each with whether no earlier test has used it.
    ///
    /// # Errors
    /// If the flags ask for a cluster that this one is not.
    pub(crate) fn topics_to_attach(
        &self,
        run: &Control<'_, '_>,
        words: &[String],
    ) -> Result<Vec<(CreatableTopic, bool)>, AttachError> {
        let (mut words, mut topics) = (words.iter().map(String::as_str).peekable(), Vec::new());
        let brokers = run.plan().cluster.brokers as usize;
        while let Some(word) = words.next() {
            let next = || (word, words.next_if(|next| !next.starts_with("--")).unwrap_or_default());
            let (flag, value) = word.split_once('=').unwrap_or_else(next);
            let is_met = match flag {
                "--create" => {
                    let topic: NewTopic = value.parse().map_err(AttachError::InvalidTopic)?;
                    topics.push((CreatableTopic::from(&topic), self.attached.borrow_mut().insert(topic.name)));
                    true
                }
                "--brokers" => value.parse().is_ok_and(|wanted: usize| wanted <= brokers),
                "--config" if value.split('=').next().is_some_and(tribunal_server::settings::is_ignored) => true,
                "--config" => self.scenario.live().serve.config.iter().flatten().any(|setting| setting == value),
                "--registry" => self.scenario.live().serve.registry == Some(true),
                _ => {
                    self.say(run, &format!("a test has attached, so its flag {flag} is not applied"));
                    true
                }
            };
            if !is_met {
                return Err(AttachError::UnmetFlag { flag: flag.to_owned(), value: value.to_owned() });
            }
        }
        Ok(topics)
    }

    /// Creates those topics. One that an earlier test has used is emptied.
    ///
    /// # Errors
    /// Those of [`Context::topics_to_attach`].
    pub(super) fn attach(
        &self,
        run: &Control<'_, '_>,
        words: &[String],
    ) -> Result<impl Future<Output = Result<(), AttachError>> + use<>, AttachError> {
        let (topics, running) = (self.topics_to_attach(run, words)?, self.running());
        let brokers = run.plan().cluster.brokers as usize;
        Ok(async move {
            for (topic, is_first_use) in topics {
                if is_first_use {
                    let broker = *running.first().ok_or(AttachError::NoBroker)?;
                    renew(broker, &topic, false, brokers).await?;
                } else {
                    empty_used_topic(&running, &topic, brokers).await?;
                }
            }
            Ok(())
        })
    }
}

pub(crate) fn deletion(topic: &CreatableTopic) -> DeleteTopicsRequest {
    let topics = vec![DeleteTopicState { name: Some(topic.name.clone()), ..Default::default() }];
    DeleteTopicsRequest { topics, timeout_ms: 10_000, ..Default::default() }
}

/// Creates a topic. With `deletes`, it first deletes the topic of that name which an earlier test has left.
async fn renew(broker: SocketAddr, topic: &CreatableTopic, deletes: bool, brokers: usize) -> Result<(), AttachError> {
    if deletes {
        delete(broker, topic).await?;
    }
    create(broker, std::slice::from_ref(topic), brokers, WITHIN).await.map_err(AttachError::NotCreated)
}

/// Deletes a topic, if it exists.
async fn delete(broker: SocketAddr, topic: &CreatableTopic) -> Result<(), AttachError> {
    let in_time = tokio::time::timeout(WITHIN, call(broker, 6, deletion(topic).into())).await;
    let response = in_time.map_err(|_| AttachError::NoResponse)?.map_err(AttachError::Connection)?;
    let mut last_error = None;
    response.for_each_error(&mut |code| last_error = Some(ErrorCode::from_code(code)));
    match last_error {
        None | Some(ErrorCode::UnknownTopicOrPartition) => Ok(()),
        Some(code) => Err(AttachError::NotDeleted(code)),
    }
}

/// Deletes a topic that an earlier test has used, and creates it again. That test's faults may have left leaders and controllers
/// moving, so the running brokers are asked in turn until one succeeds or [`WITHIN`] has passed.
async fn empty_used_topic(running: &[SocketAddr], topic: &CreatableTopic, brokers: usize) -> Result<(), AttachError> {
    let until = Instant::now() + WITHIN;
    for broker in running.iter().cycle() {
        match renew(*broker, topic, true, brokers).await {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() >= until => return Err(error),
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
    Err(AttachError::NoBroker)
}
