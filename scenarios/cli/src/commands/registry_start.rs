//! Starts a schema registry on a cluster, for `registry` and for `serve --registry`.

use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::Duration;
use std::{fmt, io};

use tribunal_protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_registry_server::{Access, RegistryConfig, Running, TOPIC};
use tribunal_security::variables;
use tribunal_server::admin::{CreateError, NewTopic, call, create_topics};

use super::serve_args::Advertised;
use super::wrong::Cause;

/// The settings of `_schemas`. Registries that write at the same time repair the record that does not count, and compaction
/// must wait for that. The lag counts from the arrival of a record, because one may be on its way for long.
const SETTINGS: &[(&str, &str)] =
    &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "3600000"), ("message.timestamp.type", "LogAppendTime")];

/// The time in which the topic must be there and read.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// The number of replicas of the topic, if there are as many brokers.
pub(super) const REPLICAS: usize = 3;

/// The DescribeConfigs version, and its number for topics.
const DESCRIBE_CONFIGS: i16 = 4;

const OF_TOPIC: i8 = 2;

/// Creates the topic of a registry if it is not there, starts the registry and waits until it answers. The cluster has
/// up to `brokers` brokers. If fewer are registered than the topic should have replicas, waits for the others, for at most
/// `patience`.
pub(super) async fn start(
    access: Access,
    listen: SocketAddr,
    advertised: Option<Advertised>,
    bootstrap: Vec<String>,
    brokers: usize,
    patience: Duration,
) -> Result<Running, RegistryError> {
    create(&bootstrap, brokers.min(REPLICAS), patience).await?;
    let advertised = advertised.map(|Advertised { host, port }| match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    });
    let running = Running::start(RegistryConfig { listen, advertised, bootstrap, access }).await;
    let running = running.map_err(|error| RegistryError::Listen { listen, cause: error.into() })?;
    match tokio::time::timeout(READY_WITHIN, running.ready()).await {
        Ok(ready) => ready.map(|()| running).map_err(|why| RegistryError::NotReady(why.into())),
        Err(_) => Err(RegistryError::TimedOut),
    }
}

/// Creates the topic at the first broker that answers, or checks the one that exists. The error is that of the last broker.
async fn create(bootstrap: &[String], replicas: usize, patience: Duration) -> Result<(), RegistryError> {
    let mut last_error = RegistryError::NoBroker;
    for server in bootstrap {
        let addresses = match server.to_socket_addrs() {
            Ok(addresses) => addresses,
            Err(error) => {
                last_error = RegistryError::Address { server: server.clone(), error };
                continue;
            }
        };
        for address in addresses {
            match create_at(address, replicas, patience).await {
                Ok(()) => return check_policy(address).await,
                Err(error) if is_closed(&error) => last_error = RegistryError::Closed { server: server.clone(), error },
                Err(error) => last_error = RegistryError::Create { server: server.clone(), error },
            }
        }
    }
    Err(last_error)
}

/// Creates the topic at one broker. A cluster that is too small for `replicas` gets as many as it can have.
async fn create_at(broker: SocketAddr, mut replicas: usize, patience: Duration) -> Result<(), CreateError> {
    loop {
        let topic =
            NewTopic { name: TOPIC.to_owned(), partitions: 1, replication: replicas as i16, settings: SETTINGS };
        match create_topics(broker, &[topic], replicas, patience).await {
            Err(CreateError::Refused { too_few_brokers: true, .. }) if replicas > 1 => replicas -= 1,
            result => return result,
        }
    }
}

/// Whether the broker has closed the connection, as it does with a client of another security protocol.
fn is_closed(error: &CreateError) -> bool {
    matches!(error, CreateError::Io(error) if matches!(error.kind(), ConnectionReset | UnexpectedEof))
}

/// Refuses a topic whose retention would delete schemas, as Confluent's registry does.
async fn check_policy(broker: SocketAddr) -> Result<(), RegistryError> {
    match read_policy(broker).await {
        Ok(Some(policy)) if policy != "compact" => Err(RegistryError::NotCompacted { broker, policy }),
        Ok(_) => Ok(()),
        Err(error) => Err(RegistryError::UnknownPolicy { broker, error }),
    }
}

/// The topic's `cleanup.policy`. `None` if the topic was created a moment ago, and this broker has not heard of it yet.
async fn read_policy(broker: SocketAddr) -> Result<Option<String>, PolicyError> {
    let topic = DescribeConfigsResource {
        resource_type: OF_TOPIC,
        resource_name: TOPIC.into(),
        configuration_keys: Some(vec!["cleanup.policy".into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![topic], ..Default::default() };
    let response = call(broker, DESCRIBE_CONFIGS, request.into()).await.map_err(PolicyError::Io)?;
    let ResponseBody::DescribeConfigs(response) = response else { return Err(PolicyError::OtherResponse) };
    let topic = response.results.first().ok_or(PolicyError::NoTopic)?;
    match ErrorCode::from_code(topic.error_code) {
        ErrorCode::None => {}
        ErrorCode::UnknownTopicOrPartition => return Ok(None),
        error => return Err(PolicyError::Refused(error)),
    }
    let setting = topic.configs.iter().find(|config| config.name == "cleanup.policy");
    let policy = setting.and_then(|setting| setting.value.as_ref()).ok_or(PolicyError::NoValue)?;
    Ok(Some(policy.as_str().to_owned()))
}

/// Why a registry does not start, or does not go on.
#[derive(Debug)]
pub(super) enum RegistryError {
    Address { server: String, error: io::Error },
    Closed { server: String, error: CreateError },
    Create { server: String, error: CreateError },
    Ended(Cause),
    Listen { listen: SocketAddr, cause: Cause },
    NoBroker,
    NotCompacted { broker: SocketAddr, policy: String },
    NotReady(Cause),
    TimedOut,
    UnknownPolicy { broker: SocketAddr, error: PolicyError },
}

impl fmt::Display for RegistryError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address { server, error } => write!(f, "{server}: {error}; say HOST:PORT, such as 127.0.0.1:9092"),
            Self::Closed { server, error } => {
                write!(f, "{server}: {error}; check that {} is the broker's security.protocol", variables::PROTOCOL)
            }
            Self::Create { server, error } => write!(f, "{server}: {error}"),
            Self::Ended(cause) => write!(f, "the registry has ended: {cause}"),
            Self::Listen { listen, cause } => write!(f, "the registry cannot listen at {listen}: {cause}"),
            Self::NoBroker => write!(f, "no broker is named"),
            Self::NotCompacted { broker, policy } => write!(
                f,
                "the topic {TOPIC} has cleanup.policy={policy}, so retention would delete schemas: set cleanup.policy=compact, \
                 as with `kafka-configs.sh --bootstrap-server {broker} --alter --topic {TOPIC} --add-config cleanup.policy=compact`"
            ),
            Self::NotReady(cause) => write!(f, "{cause}"),
            Self::TimedOut => write!(f, "the registry could not read {TOPIC} within {} s", READY_WITHIN.as_secs()),
            Self::UnknownPolicy { broker, error } => {
                write!(f, "{broker}: cannot read cleanup.policy of the topic {TOPIC}: {error}")
            }
        }
    }
}

impl std::error::Error for RegistryError {}

/// Why a broker does not tell the topic's `cleanup.policy`.
#[derive(Debug)]
pub(super) enum PolicyError {
    Io(io::Error),
    NoTopic,
    NoValue,
    OtherResponse,
    Refused(ErrorCode),
}

impl fmt::Display for PolicyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => write!(f, "{error}"),
            Self::NoTopic => write!(f, "the answer is empty"),
            Self::NoValue => write!(f, "the answer has none"),
            Self::OtherResponse => write!(f, "an answer to another request"),
            Self::Refused(code) => write!(f, "{}", code.sentence()),
        }
    }
}

impl std::error::Error for PolicyError {}
