//! The tools of the images for Kafka that create, change and list topics, or wait for a broker.

use std::time::Duration;

use tribunal_hosts::clock;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use tribunal_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::admin::{Admin, AdminError};
use crate::container::Container;
use crate::engine::Engine;
use crate::started::NOT_FOUND;

pub(crate) const TOOLS: [&str; 5] = ["cub", "kafka-broker-api-versions", "kafka-configs", "kafka-topics", "rpk"];
const READY_WITHIN: Duration = Duration::from_secs(20);

/// The functions by which a shell calls them. A call that the stand-in lacks ends the whole script.
pub(crate) fn functions() -> String {
    let function = |name| {
        format!(
            r#"{name}() {{ call_tool {name} "$@" && return; local code=$?; ((code != {NOT_FOUND})) || command_not_found_handle "{name} $*"; return $code; }}; {name}.sh() {{ {name} "$@"; }}"#
        )
    };
    TOOLS.map(function).join("\n")
}

#[derive(Clone, Copy, PartialEq)]
enum Verb {
    Alter,
    Create,
    Delete,
    Describe,
    List,
    Wait,
}

#[derive(Default)]
struct Call {
    verb: Option<Verb>,
    brokers: String,
    names: Vec<String>,
    topic: CreatableTopic,
    /// Whether the tool is `kafka-configs`.
    is_of_settings: bool,
    /// Whether a topic that exists already, or no longer, is no error.
    is_lenient: bool,
}

/// `None` for a use that the stand-in lacks.
fn parse(words: &[String]) -> Option<Call> {
    let mut call = Call::default();
    (call.topic.num_partitions, call.topic.replication_factor) = (-1, -1);
    let (tool, rest) = words.split_first()?;
    let mut rest = rest.iter().flat_map(|word| word.splitn(if word.starts_with("--") { 2 } else { 1 }, '='));
    call.verb = ["cub", "kafka-broker-api-versions"].contains(&tool.as_str()).then_some(Verb::Wait);
    call.is_of_settings = tool == "kafka-configs";
    while let Some(word) = rest.next() {
        match word {
            "--bootstrap-server" | "--brokers" | "--zookeeper" | "-X" | "-b" => call.brokers = rest.next()?.to_owned(),
            _ if call.verb == Some(Verb::Wait) => {}
            "--config" | "--topic-config" | "-c" => {
                let (name, value) = rest.next()?.split_once('=')?;
                call.topic.configs.push(CreatableTopicConfig { name: name.into(), value: Some(value.into()) });
            }
            "--add-config" => {
                // A value in brackets is a list.
                let pairs = regex_lite::Regex::new(r"([^,=\s]+)=(?:\[([^\]]*)\]|([^,]*))").ok()?;
                call.topic.configs.extend(pairs.captures_iter(rest.next()?).map(|pair| CreatableTopicConfig {
                    name: pair[1].into(),
                    value: pair.get(2).or(pair.get(3)).map(|value| value.as_str().into()),
                }));
            }
            "--alter" => call.verb = Some(Verb::Alter),
            "--delete-config" => call
                .topic
                .configs
                .extend(rest.next()?.split(',').map(|name| CreatableTopicConfig { name: name.into(), value: None })),
            "--entity-type" => (rest.next()? == "topics").then_some(())?,
            "--exclude-internal" => {}
            "--if-exists" | "--if-not-exists" => call.is_lenient = true,
            "--partitions" | "-p" => call.topic.num_partitions = rest.next()?.parse().ok()?,
            "--replicas" | "--replication-factor" | "-r" => {
                call.topic.replication_factor = rest.next()?.parse().ok()?
            }
            "--entity-name" | "--topic" => call.names.push(rest.next()?.to_owned()),
            _ if tool == "rpk" && call.verb.is_some() && !word.starts_with('-') => call.names.push(word.to_owned()),
            "topic" => {}
            "cluster" => call.verb = ["health", "info"].contains(&rest.next()?).then_some(Verb::Wait).map(Some)?,
            "--create" | "create" => call.verb = Some(Verb::Create),
            "--delete" | "delete" => call.verb = Some(Verb::Delete),
            "--describe" => call.verb = Some(Verb::Describe),
            "--list" | "list" => call.verb = Some(Verb::List),
            _ => return None,
        }
    }
    call.verb.map(|_| call)
}

impl Engine {
    /// Returns the exit code and the output.
    pub(crate) async fn run_kafka_tool(&self, container: &Container, words: &[String]) -> (i32, String) {
        let Some(call) = parse(words) else { return (NOT_FOUND, String::new()) };
        let (admin, began) = (self.brokers_named(container, &call.brokers), clock::now());
        while admin.topics().await.is_empty() {
            if clock::since(began) > READY_WITHIN {
                return (1, "Error: no broker responds".to_owned());
            }
            clock::sleep(READY_WITHIN / 100).await;
        }
        run(&admin, call)
            .await
            .map_or_else(|why| (1, format!("Error while executing topic command : {why}")), |said| (0, said))
    }
}

/// Performs a call of one of Kafka's tools, and returns what that tool would print.
async fn run(admin: &Admin<'_>, call: Call) -> Result<String, AdminError> {
    // Each broker tells the topics that it knows, and the last one's list stands for all.
    let known = admin.topics().await.pop().unwrap_or_default();
    // The brokers have just answered, which is all that a health check waits for.
    if call.verb == Some(Verb::Wait) {
        return Ok("Healthy: true".to_owned());
    }
    let mut printed = String::new();
    // Every verb but `List` refuses a named topic that is missing. For `Describe`, that is all that `change_topic` does.
    if call.verb != Some(Verb::List) {
        for name in &call.names {
            let exists = known.iter().any(|topic| topic.name.as_deref() == Some(name));
            printed += &change_topic(admin, &call, name, exists).await?;
        }
    }
    for topic in &known {
        let Some(name) = topic.name.as_deref() else { continue };
        if !call.names.is_empty() && !call.names.iter().any(|wanted| wanted == name) {
            continue;
        }
        if call.verb == Some(Verb::List) {
            printed += &format!("{name}\n");
        } else if call.verb == Some(Verb::Describe) {
            let settings = admin.settings(name).await;
            let settings = Vec::from_iter(settings.iter().map(|(name, value)| format!("{name}={value}")));
            printed += &if call.is_of_settings {
                describe_settings(name, &settings)
            } else {
                describe_topic(name, topic, &settings)
            };
        }
    }
    Ok(printed)
}

/// Creates, alters or deletes one topic, as the call says, and returns what the tool would print. A topic that is to be created
/// must not exist, and any other must. A lenient call skips a topic that breaks that rule.
async fn change_topic(admin: &Admin<'_>, call: &Call, name: &str, exists: bool) -> Result<String, AdminError> {
    let must_exist = call.verb != Some(Verb::Create);
    if exists != must_exist {
        if call.is_lenient {
            return Ok(String::new());
        }
        return Err(if exists {
            AdminError::TopicExists(name.to_owned())
        } else {
            AdminError::UnknownTopic(name.to_owned())
        });
    }
    match call.verb {
        Some(Verb::Create) => {
            admin.create(CreatableTopic { name: name.into(), ..call.topic.clone() }).await?;
            return Ok(format!("Created topic {name}.\n"));
        }
        Some(Verb::Alter) if call.is_of_settings => {
            admin.change_settings(name, &call.topic.configs).await?;
            return Ok(format!("Completed updating config for topic {name}.\n"));
        }
        Some(Verb::Alter) => admin.add_partitions(name, call.topic.num_partitions).await?,
        Some(Verb::Delete) => admin.delete(|topic| **topic == *name).await?,
        Some(Verb::Describe | Verb::List | Verb::Wait) | None => {}
    }
    Ok(String::new())
}

/// What `kafka-configs --describe` prints for a topic whose settings are these, each as `NAME=VALUE`.
fn describe_settings(name: &str, settings: &[String]) -> String {
    let mut text = format!("Dynamic configs for topic {name} are:\n");
    text.extend(settings.iter().map(|setting| format!("  {setting} sensitive=false\n")));
    text
}

/// What `kafka-topics --describe` prints for a topic: one line for the topic, and one for each partition.
fn describe_topic(name: &str, topic: &MetadataResponseTopic, settings: &[String]) -> String {
    let list = |ids: &[i32]| Vec::from_iter(ids.iter().map(i32::to_string)).join(",");
    let count = topic.partitions.len();
    let replicas = topic.partitions.first().map_or(0, |first| first.replica_nodes.len());
    let settings = settings.join(",");
    let mut text =
        format!("Topic: {name}\tPartitionCount: {count}\tReplicationFactor: {replicas}\tConfigs: {settings}\n");
    for partition in &topic.partitions {
        text += &format!(
            "\tTopic: {name}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\n",
            partition.partition_index,
            partition.leader_id,
            list(&partition.replica_nodes),
            list(&partition.isr_nodes)
        );
    }
    text
}
