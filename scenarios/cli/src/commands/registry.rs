//! `tribunal registry`, and the registry of `tribunal serve`.

use std::net::{SocketAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use tribunal_registry_server::{Running, TOPIC};
use tribunal_server::admin::{CreateError, NewTopic, create_topics};

use super::serve::{Signals, check_reach, fail, start_log};
use super::serve_args::{Advertised, RegistryArgs};
use super::{Exit, print};

/// The settings of `_schemas`. Registries that write at the same time repair the record that does not count, and compaction
/// must wait for that. The lag counts from the arrival of a record, because one may be on its way for long.
const SETTINGS: &[(&str, &str)] =
    &[("cleanup.policy", "compact"), ("min.compaction.lag.ms", "3600000"), ("message.timestamp.type", "LogAppendTime")];

/// The time in which the topic must be there and read.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// The number of replicas of the topic, if there are as many brokers.
const REPLICAS: usize = 3;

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
    let ready = tokio::select! {
        ready = start(args.listen, advertised, args.bootstrap.clone(), REPLICAS, Duration::ZERO) => ready,
        _ = signals.next() => Err("stopped before it was ready".to_owned()),
    };
    let registry = match ready {
        Ok(registry) => registry,
        Err(error) => return fail(Exit::Failed, error),
    };
    let took = started.elapsed().as_secs_f64();
    print(&format!("ready: in {took:.2} s, schema.registry.url=http://{}\n", registry.address()));
    tokio::select! {
        _ = signals.next() => Exit::AllHeld,
        why = registry.failed() => fail(Exit::Failed, format!("the registry has ended: {why}")),
    }
}

/// Creates the topic of a registry if it is not there, starts the registry and waits until it answers. The cluster has
/// up to `brokers` brokers. If fewer are registered than the topic should have replicas, waits for the others, for at most
/// `patience`.
pub(super) async fn start(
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
    let running = Running::start(listen, advertised, bootstrap).await;
    let running = running.map_err(|error| format!("the registry cannot listen at {listen}: {error}"))?;
    match tokio::time::timeout(READY_WITHIN, running.ready()).await {
        Ok(ready) => ready.map(|()| running),
        Err(_) => Err(format!("the registry could not read {TOPIC} within {} s", READY_WITHIN.as_secs())),
    }
}

/// Creates the topic at the first broker that answers.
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
                    Ok(()) => return Ok(()),
                    Err(error) => {
                        why = format!("{server}: {error}");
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
