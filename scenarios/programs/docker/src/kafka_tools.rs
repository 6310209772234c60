//! The tools of the images for Kafka that create, change and list topics, or wait for a broker.

use std::time::Duration;

use tribunal_hosts::clock;
use tribunal_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};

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

async fn run(admin: &Admin<'_>, call: Call) -> Result<String, AdminError> {
    let mut known = admin.topics().await.pop().unwrap_or_default();
    let exists = |name: &str| known.iter().any(|topic| topic.name.as_deref() == Some(name));
    let is_creation = call.verb == Some(Verb::Create);
    let mut said = String::new();
    for name in call.names.iter().filter(|_| !matches!(call.verb, Some(Verb::List | Verb::Wait))) {
        match call.verb {
            _ if exists(name) == is_creation && call.is_lenient => {}
            _ if exists(name) && is_creation => return Err(AdminError::TopicExists(name.clone())),
            _ if !exists(name) && !is_creation => return Err(AdminError::UnknownTopic(name.clone())),
            Some(Verb::Create) => {
                admin.create(CreatableTopic { name: name.as_str().into(), ..call.topic.clone() }).await?;
                said += &format!("Created topic {name}.\n");
            }
            Some(Verb::Alter) if call.is_of_settings => {
                admin.change_settings(name, &call.topic.configs).await?;
                said += &format!("Completed updating config for topic {name}.\n");
            }
            Some(Verb::Alter) => admin.add_partitions(name, call.topic.num_partitions).await?,
            Some(Verb::Delete) => admin.delete(|topic| **topic == **name).await?,
            _ => {}
        }
    }
    known.retain(|topic| call.names.is_empty() || call.names.iter().any(|name| topic.name.as_deref() == Some(name)));
    for (topic, name) in known.iter().filter_map(|topic| Some((topic, topic.name.as_ref()?))) {
        let settings = if call.verb == Some(Verb::Describe) { admin.settings(name).await } else { Vec::new() };
        let settings = Vec::from_iter(settings.iter().map(|(name, value)| format!("{name}={value}")));
        if call.verb == Some(Verb::List) {
            said += &format!("{name}\n");
        } else if call.verb == Some(Verb::Describe) && call.is_of_settings {
            said += &format!("Dynamic configs for topic {name} are:\n");
            said.extend(settings.iter().map(|setting| format!("  {setting} sensitive=false\n")));
        } else if call.verb == Some(Verb::Describe) {
            let list = |ids: &[i32]| Vec::from_iter(ids.iter().map(i32::to_string)).join(",");
            let replicas = topic.partitions.first().map_or(0, |first| first.replica_nodes.len());
            let (count, settings) = (topic.partitions.len(), settings.join(","));
            said += &format!(
                "Topic: {name}\tPartitionCount: {count}\tReplicationFactor: {replicas}\tConfigs: {settings}\n"
            );
            said.extend(topic.partitions.iter().map(|one| {
                format!(
                    "\tTopic: {name}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\n",
                    one.partition_index,
                    one.leader_id,
                    list(&one.replica_nodes),
                    list(&one.isr_nodes)
                )
            }));
        }
    }
    Ok(if call.verb == Some(Verb::Wait) { "Healthy: true".to_owned() } else { said })
}
