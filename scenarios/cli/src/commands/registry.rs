//! `tribunal registry`, and the registry of `tribunal serve`.

use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};
use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use tribunal_protocol::messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
use tribunal_protocol::{ErrorCode, ResponseBody};
use tribunal_registry_server::{Access, RegistryConfig, Running, TOPIC};
use tribunal_security::{Connector, variables};
use tribunal_server::admin::{CreateError, NewTopic, call, create_topics};

use super::Exit;
use super::interrupt::Signals;
use super::output::print_line;
use super::security::Security;
use super::serve::{check_reach, fail, start_log};
use super::serve_args::{Advertised, RegistryArgs};

/// The settings of `_schemas`. Registries that write at the same time repair the record that does not count, and compaction
/// must wait for that. The lag counts from the arrival of a record, because one may be on its way for long.
const SETTINGS: &[(&str, &str)] =
    &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "3600000"), ("message.timestamp.type", "LogAppendTime")];

/// The time in which the topic must be there and read.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// The number of replicas of the topic, if there are as many brokers.
const REPLICAS: usize = 3;
/// The DescribeConfigs version, and its number for topics.
const DESCRIBE_CONFIGS: i16 = 4;
const OF_TOPIC: i8 = 2;

/// Starts a registry, and serves until Ctrl-C or SIGTERM.
pub(super) fn registry(args: &RegistryArgs) -> Exit {
    let started = Instant::now();
    if let Err(wrong) = start_log(args.log.as_deref()).and_then(|()| check_reach(args.listen, args.allow_remote)) {
        return fail(Exit::Usage, wrong);
    }
    match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime.block_on(run(args, started)),
        Err(error) => fail(Exit::Failed, format!("cannot start: {error}")),
    }
}

async fn run(args: &RegistryArgs, started: Instant) -> Exit {
    let mut signals = match Signals::new() {
        Ok(signals) => signals,
        Err(error) => return fail(Exit::Failed, format!("cannot listen for Ctrl-C: {error}")),
    };
    let advertised = args.advertised.clone();
    let hosts = advertised.iter().map(|own| own.host.clone()).chain([args.listen.ip().to_string()]).collect();
    let loaded = Connector::from_environment().map(Connector::install);
    let security = match loaded.and_then(|()| Security::load(&args.tls, args.users.as_deref(), hosts)) {
        Ok(security) => security,
        Err(wrong) => return fail(Exit::Usage, wrong),
    };
    let access = Access::new(security.acceptor.clone(), args.allow_remote);
    let ready = tokio::select! {
        ready = start(access, args.listen, advertised, args.bootstrap.clone(), REPLICAS, Duration::ZERO) => ready,
        _ = signals.next() => Err("stopped before it was ready".to_owned()),
    };
    let registry = match ready {
        Ok(registry) => registry,
        Err(error) => return fail(Exit::Failed, error),
    };
    if let Some(folder) = &args.run_folder
        && let Err(why) = join_run(&registry, folder).await
    {
        return fail(Exit::Failed, why);
    }
    let took = started.elapsed().as_secs_f64();
    print_line(format!("ready: in {took:.2} s, schema.registry.url={}{}", registry.url(), security.summary()));
    tokio::select! {
        _ = signals.next() => Exit::AllHeld,
        why = registry.failed() => fail(Exit::Failed, format!("the registry has ended: {why}")),
    }
}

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
) -> Result<Running, String> {
    create(&bootstrap, brokers.min(REPLICAS), patience).await?;
    let advertised = advertised.map(|Advertised { host, port }| match host.contains(':') {
        true => format!("[{host}]:{port}"),
        false => format!("{host}:{port}"),
    });
    let running = Running::start(RegistryConfig { listen, advertised, bootstrap, access }).await;
    let running = running.map_err(|error| format!("the registry cannot listen at {listen}: {error}"))?;
    match tokio::time::timeout(READY_WITHIN, running.ready()).await {
        Ok(ready) => ready.map(|()| running),
        Err(_) => Err(format!("the registry could not read {TOPIC} within {} s", READY_WITHIN.as_secs())),
    }
}

/// Creates the topic at the first broker that answers, or checks the one that exists.
async fn create(bootstrap: &[String], replicas: usize, patience: Duration) -> Result<(), String> {
    let mut why = "no broker is named".to_owned();
    for server in bootstrap {
        let addresses: Vec<SocketAddr> = match server.to_socket_addrs() {
            Ok(addresses) => addresses.collect(),
            Err(error) => {
                why = format!("{server}: {error}; say HOST:PORT, such as 127.0.0.1:9092");
                continue;
            }
        };
        for address in addresses {
            // A smaller cluster has fewer replicas.
            for replicas in (1..=replicas).rev() {
                let topic = NewTopic {
                    name: TOPIC.to_owned(),
                    partitions: 1,
                    replication: replicas as i16,
                    settings: SETTINGS,
                };
                match create_topics(address, &[topic], replicas, patience).await {
                    Ok(()) => return check_policy(address).await,
                    Err(error) => {
                        why = format!("{server}: {error}");
                        if let CreateError::Io(error) = &error
                            && matches!(error.kind(), ConnectionReset | UnexpectedEof)
                        {
                            why += &format!("; check that {} is the broker's security.protocol", variables::PROTOCOL);
                        }
                        if !matches!(error, CreateError::Refused { too_few_brokers: true, .. }) {
                            break;
                        }
                    }
                }
            }
        }
    }
    Err(why)
}

/// Refuses a topic whose retention would delete schemas, as Confluent's registry does.
async fn check_policy(broker: SocketAddr) -> Result<(), String> {
    let unknown = |why: &str| format!("{broker}: cannot read cleanup.policy of the topic {TOPIC}: {why}");
    let topic = DescribeConfigsResource {
        resource_type: OF_TOPIC,
        resource_name: TOPIC.into(),
        configuration_keys: Some(vec!["cleanup.policy".into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![topic], ..Default::default() };
    let answer = call(broker, DESCRIBE_CONFIGS, request.into()).await.map_err(|error| unknown(&error.to_string()))?;
    let ResponseBody::DescribeConfigs(answer) = answer else { return Err(unknown("an answer to another request")) };
    let topic = answer.results.first().ok_or_else(|| unknown("the answer is empty"))?;
    match ErrorCode::from_code(topic.error_code) {
        ErrorCode::None => {}
        // The topic was created a moment ago, and this broker has not heard of it yet.
        ErrorCode::UnknownTopicOrPartition => return Ok(()),
        error => return Err(unknown(error.sentence())),
    }
    let policy = topic.configs.iter().find(|config| config.name == "cleanup.policy");
    match policy.and_then(|policy| policy.value.as_ref()).ok_or_else(|| unknown("the answer has none"))?.as_str() {
        "compact" => Ok(()),
        policy => Err(format!(
            "the topic {TOPIC} has cleanup.policy={policy}, so retention would delete schemas: set cleanup.policy=compact, \
             as with `kafka-configs.sh --bootstrap-server {broker} --alter --topic {TOPIC} --add-config cleanup.policy=compact`"
        )),
    }
}

/// Does what a simulated run asks of its registry, and tells it that the registry is ready.
async fn join_run(registry: &Running, folder: &std::path::Path) -> Result<(), String> {
    let orders = tribunal_hosts::RegistryOrders::read(folder).map_err(|error| error.to_string())?;
    for (subject, id, body) in &orders.schemas {
        let response = registry.register(subject, body).await.unwrap_or_default();
        if !serde_json::from_str::<serde_json::Value>(&response).is_ok_and(|json| json["id"] == *id) {
            return Err(format!("the schema of {subject} has not got the id {id}: {response}"));
        }
    }
    orders.outages.iter().for_each(|(nth, lasts)| registry.outages().plan(*nth, *lasts));
    registry.outages().count_in(folder.join(tribunal_hosts::RegistryOrders::COUNT));
    std::fs::write(folder.join("ready"), "").map_err(|error| format!("{}: {error}", folder.display()))
}
