//! Reads the `.properties` of a broker, a producer or a consumer, and tells them from other programs' files.

use std::path::Path;

use tribunal_common::settings;
use tribunal_language::properties::{self, WrongEscape};
use tribunal_language::settings::{Scope, is_name};

use crate::input::is_in;
use crate::librdkafka;
use crate::model::{Deployment, Entries, Node};
use crate::remarks::Remarks;
use crate::unsupported::Unsupported;

/// Settings that only a broker or controller has.
pub(crate) const OF_NODES: &str = "advertised.host.name advertised.listeners broker.id controller.quorum.voters log.dirs node.id \
    offsets.topic.replication.factor process.roles";

/// How names begin in the files of other programs.
const OTHERS: [(&str, &str); 11] = [
    ("clientPort dataDir tickTime", "ZooKeeper's configuration"),
    ("clusters", "MirrorMaker's configuration"),
    ("connector.class key.converter offset.storage.", "Kafka Connect's configuration"),
    ("kafkastore.", "a schema registry's configuration"),
    ("ksql.", "ksqlDB's configuration"),
    ("confluent.controlcenter.", "Control Center's configuration"),
    ("metric.sampler.class", "Cruise Control's configuration"),
    ("application.id", "a Kafka Streams configuration"),
    ("spring. quarkus. mp.messaging.", "a framework's configuration, whose names are not Kafka's"),
    ("log4j. appender. rootLogger.", "a logging configuration"),
    ("KAFKA_", "an environment file, which is read with the compose file that uses it"),
];

/// Settings of a scenario's producer that Kafka's topics or admin clients have too.
const NOT_ONLY_OF_PRODUCERS: &str = "compression.type retries";

pub(crate) fn entries(path: &str, text: &str, remarks: &mut Remarks) -> Result<Entries, WrongEscape> {
    let parsed = properties::parse(path, text)?;
    let mut entries = Entries::default();
    for properties::Property { line, name, value } in parsed {
        let place = format!("{path}:{line}");
        if entries.get(&name).is_some_and(|earlier| earlier != value) {
            remarks.list("repeated keys, of which the last counts", &place);
        }
        if name.starts_with("{%") || name.starts_with("<%") || name.starts_with("{{") {
            remarks.list("templates whose conditions and loops are not evaluated", path);
        }
        let unquoted = crate::variables::quoted(&value).filter(|inner| inner.len() + 2 == value.len());
        if unquoted.is_some() {
            remarks.list("quotes are removed, although Kafka reads them as part of the value", &place);
        }
        entries.set(&name, unquoted.unwrap_or(&value), &place);
    }
    Ok(entries)
}

fn has(scope: Scope, name: &str) -> bool {
    scope.keys().any(|(known, _)| known == name)
}

/// Whether brokers have this setting and clients do not.
pub(crate) fn is_of_brokers(name: &str) -> bool {
    let shared =
        ["compression.", "config.", "connections.", "metric", "sasl.", "security.", "socket.connection.", "ssl."];
    settings::broker(name).is_some()
        && !has(Scope::Pipeline, name)
        && !shared.iter().any(|start| name.starts_with(start))
}

/// Returns the kind of the file.
pub(crate) fn read(path: &Path, text: &str, deployment: &mut Deployment) -> Result<&'static str, PropertiesError> {
    let shown = path.display().to_string();
    let all = entries(&shown, text, &mut deployment.remarks)?;
    let is_node = all.has_any(OF_NODES);
    let is_other = |starts: &str| starts.split(' ').any(|start| all.0.keys().any(|name| name.starts_with(start)));
    if let Some((_, what)) = OTHERS.iter().find(|(starts, _)| !is_node && is_other(starts)) {
        return Err(Unsupported::new(&shown, what).into());
    }
    let file = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let is_client = all.has_any("bootstrap.servers metadata.broker.list group.id acks");
    let is_named = file.contains("server") || file.contains("broker");
    let is_broker = |name: &String| {
        is_of_brokers(name) || name == "zookeeper.connect" || is_named && settings::broker(name).is_some()
    };
    if is_node || !is_client && all.0.keys().any(is_broker) {
        let node = Node::new(&shown, all);
        let kind = if node.is_broker() { "broker settings" } else { "controller settings" };
        deployment.single_nodes.push(node);
        return Ok(kind);
    }
    let what = if all.0.is_empty() {
        "a file without settings"
    } else {
        "text with no setting of a broker, producer or consumer"
    };
    client(&shown, &file, all, deployment).ok_or_else(|| Unsupported::new(&shown, what).into())
}

fn client(shown: &str, file: &str, mut all: Entries, deployment: &mut Deployment) -> Option<&'static str> {
    let is_librdkafka = librdkafka::is_recognised(&all);
    librdkafka::translate(&mut all, &mut deployment.remarks);
    let of_producers = |name: &str| {
        has(Scope::Producer, name) && !has(Scope::Group, name)
            || name.ends_with(".serializer")
            || is_in(librdkafka::OF_PRODUCERS, name)
    };
    let of_consumers = |name: &str| {
        has(Scope::Group, name) && !has(Scope::Producer, name)
            || name.ends_with(".deserializer")
            || name == "group.id"
            || is_in(librdkafka::OF_CONSUMERS, name)
    };
    let any = |test: &dyn Fn(&str) -> bool| all.0.keys().any(|name| test(name));
    let is_client =
        all.has_any("bootstrap.servers metadata.broker.list security.protocol") || any(&|name| has(Scope::Group, name));
    let is_consumer = any(&of_consumers);
    let is_producer = any(&|name| of_producers(name) && !is_in(NOT_ONLY_OF_PRODUCERS, name))
        || is_client && !is_consumer && all.has_any("compression.type");
    let named = (file.contains("producer"), file.contains("consumer"));
    let kinds = match (is_producer, is_consumer) {
        (false, false) if !(is_client || named.0 && any(&of_producers)) => return None,
        (false, false) => named,
        // A client ignores the other kind's settings, which are often copied along.
        (true, true) if named.0 != named.1 => named,
        kinds => kinds,
    };
    let without =
        |test: &dyn Fn(&str) -> bool| Entries(all.0.clone().into_iter().filter(|(name, _)| !test(name)).collect());
    let (mut producer, mut consumer) =
        (kinds.0.then(|| without(&of_consumers)), kinds.1.then(|| without(&of_producers)));
    if is_librdkafka {
        let remarks = &mut deployment.remarks;
        remarks.list("taken for librdkafka's, because Java's clients lack some of their settings", shown);
        producer.iter_mut().for_each(|own| librdkafka::complete_producer(own, remarks));
        consumer.iter_mut().for_each(|own| librdkafka::complete_consumer(own, remarks));
    }
    deployment.producers.extend(producer);
    deployment.consumers.extend(consumer);
    for (name, entry) in &all.0 {
        let kind = match kinds {
            (true, false) if of_consumers(name) => "producer",
            (false, true) if of_producers(name) => "consumer",
            _ => continue,
        };
        let is_known = has(Scope::Producer, name) || is_name(name) || librdkafka::is_own_name(name);
        let shown = if is_known { name } else { &entry.place };
        deployment.remarks.list(format!("left out, because a scenario's {kind} has no such setting"), shown);
    }
    Some(match kinds {
        (true, true) => "producer and consumer settings",
        (true, false) => "producer settings",
        (false, true) => "consumer settings",
        (false, false) => {
            crate::durability::merge(&mut deployment.all_clients, &all, Scope::Group, &mut deployment.remarks);
            "settings of all clients"
        }
    })
}

/// Why a properties file is not taken.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PropertiesError {
    #[error(transparent)]
    Escape(#[from] WrongEscape),
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
}
