//! Requests of an administrator, such as the creation of topics before the brokers count as ready.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::Instant;
use tribunal_host::Versions;
use tribunal_protocol::messages::ApiVersionsRequest;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig, CreateTopicsRequest};
use tribunal_protocol::{ErrorCode, Frames, RequestBody, ResponseBody, Str, decode_response, encode_request};
use tribunal_security::Connector;

/// The CreateTopics version.
const VERSION: i16 = 7;
/// The maximum size of an answer, in bytes.
const MAX_ANSWER: usize = tribunal_protocol::frame::MAX_FRAME;
/// The time that the controller has for the request, in milliseconds.
const TIMEOUT_MS: i32 = 10_000;
/// The time between two attempts, while brokers are missing.
const PAUSE: Duration = Duration::from_millis(100);

/// A topic to create: `NAME[:PARTITIONS[:REPLICATION]]`. A missing number means the broker's default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    /// The topic's name.
    pub name: String,
    /// The number of partitions. -1 for the broker's default.
    pub partitions: i32,
    /// The replication factor. -1 for the broker's default.
    pub replication: i16,
    /// The topic's own settings, by Kafka's names.
    pub settings: &'static [(&'static str, &'static str)],
}

impl std::str::FromStr for NewTopic {
    type Err = String;

    fn from_str(text: &str) -> Result<NewTopic, String> {
        let mut parts = text.split(':');
        let name = parts.next().filter(|name| !name.is_empty()).ok_or("a topic needs a name, as in orders:3:3")?;
        let mut number = |what: &str| match parts.next() {
            None => Ok(-1),
            Some(part) => match part.parse::<i16>() {
                Ok(number) if number > 0 => Ok(number),
                _ => Err(format!(
                    "`{part}` is not a number of {what}: write NAME:PARTITIONS:REPLICATION, as in orders:3:3"
                )),
            },
        };
        let (partitions, replication) = (number("partitions")?, number("replicas")?);
        if parts.next().is_some() {
            return Err("too many colons: NAME:PARTITIONS:REPLICATION, as in orders:3:3".into());
        }
        Ok(NewTopic { name: name.into(), partitions: i32::from(partitions), replication, settings: &[] })
    }
}

/// The reason that a topic was not created.
#[derive(Debug)]
pub enum CreateError {
    /// The broker could not be reached, or its answer makes no sense.
    Io(io::Error),
    /// The broker refuses.
    Refused {
        /// The topic's name.
        topic: String,
        /// The broker's reason.
        why: String,
        /// Whether more brokers would help.
        too_few_brokers: bool,
    },
}

impl fmt::Display for CreateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CreateError::Io(error) => write!(f, "cannot create topics: {error}"),
            CreateError::Refused { topic, why, .. } => write!(f, "cannot create the topic {topic}: {why}"),
        }
    }
}

impl std::error::Error for CreateError {}

impl From<io::Error> for CreateError {
    fn from(error: io::Error) -> CreateError {
        CreateError::Io(error)
    }
}

/// Creates topics, as a client would. Existing topics stay unchanged. The cluster has `brokers` brokers, which may not
/// all be registered yet. If fewer are registered than a topic needs, waits for the others, for at most `within`.
///
/// # Errors
/// If the broker cannot be reached, or refuses a topic.
pub async fn create_topics(
    broker: SocketAddr,
    topics: &[NewTopic],
    brokers: usize,
    within: Duration,
) -> Result<(), CreateError> {
    let topics: Vec<CreatableTopic> = topics.iter().map(CreatableTopic::from).collect();
    create(broker, &topics, brokers, within).await
}

/// Like [`create_topics`], for topics with any settings.
///
/// # Errors
/// If the broker cannot be reached, or refuses a topic.
pub async fn create(
    broker: SocketAddr,
    topics: &[CreatableTopic],
    brokers: usize,
    within: Duration,
) -> Result<(), CreateError> {
    let deadline = Instant::now() + within;
    let possible = topics.iter().all(|topic| {
        usize::try_from(topic.replication_factor).is_ok_and(|n| n <= brokers) || topic.replication_factor < 0
    });
    loop {
        match create_now(broker, topics).await {
            Err(CreateError::Refused { too_few_brokers: true, .. }) if possible && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
            }
            Err(CreateError::Io(error)) if error.kind() == io::ErrorKind::ResourceBusy && Instant::now() < deadline => {
                tokio::time::sleep(PAUSE).await;
            }
            done => return done,
        }
    }
}

impl From<&NewTopic> for CreatableTopic {
    fn from(topic: &NewTopic) -> CreatableTopic {
        let setting = |&(name, value)| CreatableTopicConfig {
            name: Str::from_static(name),
            value: Some(Str::from_static(value)),
        };
        CreatableTopic {
            name: Str::from(topic.name.as_str()),
            num_partitions: topic.partitions,
            replication_factor: topic.replication,
            configs: topic.settings.iter().map(setting).collect(),
            ..Default::default()
        }
    }
}

async fn create_now(broker: SocketAddr, topics: &[CreatableTopic]) -> Result<(), CreateError> {
    if topics.is_empty() {
        return Ok(());
    }
    let request = CreateTopicsRequest { topics: topics.to_vec(), timeout_ms: TIMEOUT_MS, ..Default::default() };
    let ResponseBody::CreateTopics(answer) = call(broker, VERSION, request.into()).await? else {
        return Err(invalid("an answer to another request".into()).into());
    };
    for topic in answer.topics {
        match ErrorCode::from_code(topic.error_code) {
            ErrorCode::None | ErrorCode::TopicAlreadyExists => {}
            // The quorum is electing a controller.
            error @ (ErrorCode::NotController | ErrorCode::RequestTimedOut) => {
                return Err(io::Error::new(io::ErrorKind::ResourceBusy, error.sentence()).into());
            }
            error => {
                let too_few_brokers = error == ErrorCode::InvalidReplicationFactor;
                let why = topic.error_message.map_or_else(|| error.sentence().to_owned(), String::from);
                return Err(CreateError::Refused { topic: topic.name.into(), why, too_few_brokers });
            }
        }
    }
    Ok(())
}

/// Sends one request to a broker, as a client would. TLS and SASL are those of [`Connector::installed`].
///
/// # Errors
/// If the broker cannot be reached, or its answer makes no sense.
pub async fn call(broker: SocketAddr, version: i16, request: RequestBody) -> io::Result<ResponseBody> {
    call_as("tribunal", broker, version, request).await
}

/// Like [`call`], with this `client.id`.
///
/// # Errors
/// If the broker cannot be reached, or its response makes no sense.
pub async fn call_as(
    client: &'static str,
    broker: SocketAddr,
    version: i16,
    request: RequestBody,
) -> io::Result<ResponseBody> {
    let client = Str::from_static(client);
    let mut stream = Connector::installed().connect(&broker.to_string()).await?.into_io();
    let versions = Versions::of(&exchange(&mut stream, &client, 0, ApiVersionsRequest::default().into()).await?);
    let version = versions.map_or(Ok(version), |versions| versions.choose(request.api_key(), version));
    exchange(&mut stream, &client, version.map_err(invalid)?, request).await
}

async fn exchange(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    client: &Str,
    version: i16,
    request: RequestBody,
) -> io::Result<ResponseBody> {
    let frame = encode_request(0, Some(client), version, &request).map_err(|error| invalid(error.to_string()))?;
    stream.write_all(&frame).await?;
    stream.flush().await?;
    let mut frames = Frames::new(MAX_ANSWER);
    let answer = loop {
        if let Some(answer) = frames.next_frame().map_err(|error| invalid(error.to_string()))? {
            break answer;
        }
        if stream.read_buf(frames.received()).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    };
    let answer = decode_response(answer, request.api_key(), version).map_err(|error| invalid(error.to_string()))?;
    Ok(answer.1)
}

fn invalid(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_of_a_topic_are_optional() {
        let topic = |name: &str, partitions, replication| {
            Ok(NewTopic { name: name.into(), partitions, replication, settings: &[] })
        };
        assert_eq!("orders:3:2".parse(), topic("orders", 3, 2));
        assert_eq!("orders:3".parse(), topic("orders", 3, -1));
        assert_eq!("orders".parse(), topic("orders", -1, -1));
        for wrong in ["", ":3:3", "orders:0", "orders:x:3", "orders:3:3:3", "orders:-1", "orders:3:99999"] {
            assert!(wrong.parse::<NewTopic>().is_err(), "{wrong}");
        }
    }
}
