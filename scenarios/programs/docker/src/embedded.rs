//! Gives the run's brokers the settings of a Kafka broker that the program starts in its own JVM, whose clients they get.

use std::cell::RefCell;
use std::time::Duration;

use tribunal_hosts::{BrokerAccess, Environment, Programs, caller, clock};
use tribunal_protocol::ResponseBody;
use tribunal_protocol::messages::describe_configs_request::DescribeConfigsResource;
use tribunal_protocol::messages::{DescribeConfigsRequest, MetadataRequest};

use crate::admin::Admin;
use crate::kafka_settings::{lacking_settings_or_restart, takes_effect};
use crate::run::Run;

/// The type of a broker's settings, and the source of those that it has started with.
const OF_BROKER: i8 = 4;
const STATIC: i8 = 4;
/// The beginnings of the settings that clients notice. Kafka's test kit sets others, to start and stop quickly.
const NOTICED: [&str; 10] = [
    "auto.create.",
    "compression.",
    "delete.topic.",
    "group.",
    "log.cleanup.",
    "log.message.",
    "log.retention.",
    "message.max.",
    "num.partitions",
    "transaction.max.",
];
/// The number of times that a broker is asked while it starts, and the time between them.
const TRIES: (usize, Duration) = (200, Duration::from_millis(50));

/// Empties the run's brokers for each embedded cluster. It ends only if the run must begin again with the first one's settings.
pub async fn follow_embedded_clusters(run: Option<&dyn Run>, environment: &Environment) {
    let Some((programs, run)) = Programs::current().zip(run) else { return std::future::pending().await };
    let (mut cluster, own_topics) = (programs.embedded_cluster.subscribe(), RefCell::new(None));
    let set_access = |access| programs.change(|all| programs.hosts.borrow_mut().set_broker_access(access, all));
    while cluster.changed().await.is_ok() {
        set_access(BrokerAccess::Held);
        // The first call of `empty` below notes the run's own topics.
        let is_first = own_topics.borrow().is_none();
        match settings_of(&programs).await {
            Some(settings) => {
                let Some(lacking) = lacking_settings_or_restart(Some(run), settings, is_first).await else { return };
                lacking.iter().for_each(|one| {
                    run.note(format!("an embedded Kafka broker has {one}, which needs --config {one}"))
                });
            }
            None => run.note("an embedded Kafka broker has not told its settings; give them with --config".to_owned()),
        }
        if let Err(error) = Admin::OfRun(Some(run), environment).empty(&own_topics).await {
            run.note(error.to_string());
        }
        set_access(BrokerAccess::Open);
    }
    std::future::pending().await
}

/// A controller opens its port before the brokers do, and does not answer.
async fn settings_of(programs: &Programs) -> Option<Vec<String>> {
    for _ in 0..TRIES.0 {
        if let Some(settings) = ask(programs.embedded_port.get()).await {
            return Some(settings);
        }
        clock::sleep(TRIES.1).await;
    }
    None
}

async fn ask(port: u16) -> Option<Vec<String>> {
    let request = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
    let ResponseBody::Metadata(cluster) = caller::request_at(port, 4, request.into()).await? else { return None };
    let broker = cluster.brokers.first()?;
    let resource_name = broker.node_id.to_string().into();
    let resources = vec![DescribeConfigsResource { resource_type: OF_BROKER, resource_name, configuration_keys: None }];
    let request = DescribeConfigsRequest { resources, ..Default::default() };
    let response = caller::request_at(u16::try_from(broker.port).ok()?, 1, request.into()).await?;
    let ResponseBody::DescribeConfigs(response) = response else { return None };
    let all = response.results.first().filter(|result| result.error_code == 0)?.configs.iter();
    let own = all.filter(|one| one.config_source == STATIC && NOTICED.iter().any(|start| one.name.starts_with(start)));
    let used = own
        .filter_map(|one| Some((&one.name, one.value.as_ref()?)))
        .filter(|(name, value)| takes_effect(name, value) == Some(true));
    Some(used.map(|(name, value)| format!("{name}={value}")).collect())
}
