//! Reads the output of `kafka-topics --describe` and `kafka-configs --describe`, and the JSON of reassignments.

use tribunal_common::settings::items;
use tribunal_language::settings::Scope;

use crate::durability;
use crate::model::{Deployment, Entries, Node, Topic};
use crate::unsupported::Unsupported;
use crate::yaml::Yaml;

/// What a heading of `kafka-configs` is about.
#[derive(Clone, Copy)]
enum Entity<'t> {
    Topic(&'t str),
    Broker(u32),
    AllBrokers,
    Other,
}

pub(crate) fn is_output(text: &str) -> bool {
    text.lines().any(|line| topic_name(line).is_some() || heading(line).is_some())
}

fn topic_name(line: &str) -> Option<&str> {
    field(line, "Topic:").filter(|_| line.trim_start().starts_with("Topic:") && line.contains("Partition"))
}

/// The word after a label. Old releases put no space between them, and pasted text has spaces for tabs.
fn field<'l>(line: &'l str, label: &str) -> Option<&'l str> {
    line.split_once(label)?.1.split_whitespace().next()
}

/// The entity of a line such as `Dynamic configs for topic a are:`, and the settings that old releases append.
fn heading(line: &str) -> Option<(Entity<'_>, &str)> {
    let starts = ["All c", "Dynamic c", "Default c", "Quota c", "SCRAM credential c", "C"];
    let rest = starts.iter().find_map(|start| line.trim_start().strip_prefix(start)?.strip_prefix("onfig"))?;
    let (entity, settings) = rest.trim_start_matches('s').strip_prefix(" for ")?.rsplit_once(" are")?;
    let (kind, name) = entity.split_once([' ', ':'])?;
    let entity = match (kind.trim_end_matches('s'), name.trim_matches([' ', '\''])) {
        ("topic", name) => Entity::Topic(name),
        ("broker", id) => id.parse().map_or(Entity::AllBrokers, Entity::Broker),
        ("default", "broker" | "brokers") => Entity::AllBrokers,
        _ => Entity::Other,
    };
    Some((entity, settings.trim_start_matches(':')))
}

/// Settings that are separated by commas, which values may have too: `cleanup.policy=compact,delete`.
fn listed(list: &str, place: &str) -> Entries {
    let (mut settings, mut last) = (Entries::default(), "");
    for part in items(list).flat_map(str::split_whitespace).take_while(|part| !part.starts_with("MarkedForDeletion")) {
        match part.split_once('=') {
            Some((name, value)) => {
                settings.set(name, value, place);
                last = name;
            }
            None => settings.0.get_mut(last).into_iter().for_each(|entry| entry.value.extend([",", part])),
        }
    }
    settings
}

/// Adds the topics and settings in the output of Kafka's tools to the deployment. Returns the commands that it is from.
pub(crate) fn read(path: &str, text: &str, deployment: &mut Deployment) -> Result<&'static str, Unsupported> {
    let mut topics = Vec::new();
    let mut entities = Vec::new();
    let mut is_under_unknown_heading = false;
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty()) {
        let place = format!("{path}:{number}");
        if let Some(name) = topic_name(line)
            && line.contains("PartitionCount:")
        {
            topics.push(topic_of_summary(name, line, &place));
        } else if let Some(name) = topic_name(line)
            && let Some(index) = number_after(line, "Partition:")
        {
            let replicas = partition(&format!("{name}/{index}"), line, deployment);
            if replicas.is_empty() {
                deployment.remarks.list("lines that are not read", place);
            } else {
                topics.push(with_list(name, index, replicas));
            }
        } else if let Some((entity, list)) = heading(line) {
            entities.push((entity, listed(list, &place)));
            is_under_unknown_heading = false;
        } else if !is_under_unknown_heading
            && let Some((_, settings)) = entities.last_mut()
            && let Some((name, rest)) = line.split_once('=')
        {
            let value = rest.split_once("sensitive=").map_or(rest, |(value, _)| value).trim();
            if value != "null" {
                settings.set(name, value, &place);
            }
        } else {
            // Settings under an unknown heading do not belong to the entity above it.
            is_under_unknown_heading |= line.trim_end().ends_with(':');
            deployment.remarks.list("lines that are not read", place);
        }
    }
    if topics.is_empty() && entities.iter().all(|(entity, _)| matches!(entity, Entity::Other)) {
        return Err(Unsupported::new(path, "output of Kafka's tools that describes no topic or broker"));
    }
    let commands = if topics.is_empty() {
        "kafka-configs --describe"
    } else if entities.is_empty() {
        "kafka-topics --describe"
    } else {
        "kafka-topics and kafka-configs --describe"
    };
    deployment.topics.extend(topics);
    for (entity, settings) in entities {
        add(entity, settings, deployment);
    }
    Ok(commands)
}

/// The topic of a line such as `Topic: a PartitionCount: 3 ReplicationFactor: 2 Configs: …`.
fn topic_of_summary(name: &str, line: &str, place: &str) -> Topic {
    let configs = line.split_once("Configs:").map_or("", |(_, configs)| configs);
    Topic {
        name: name.to_owned(),
        partitions: number_after(line, "PartitionCount:"),
        replication: number_after(line, "ReplicationFactor:"),
        settings: listed(configs, place),
        ..Topic::default()
    }
}

fn number_after(line: &str, label: &str) -> Option<u32> {
    field(line, label)?.trim_end_matches(',').parse().ok()
}

fn with_list(topic: &str, index: u32, list: Vec<u32>) -> Topic {
    Topic { name: topic.to_owned(), lists: [(index, list)].into(), ..Topic::default() }
}

/// Notes the brokers and the state of a partition. Returns its replicas.
fn partition(name: &str, line: &str, deployment: &mut Deployment) -> Vec<u32> {
    let ids = |label| {
        let words =
            line.split_once(label).unwrap_or_default().1.split([',', ' ', '\t']).filter(|word| !word.is_empty());
        Vec::from_iter(words.map_while(|id| id.parse::<u32>().ok()))
    };
    let (mut replicas, remarks) = (ids("Replicas:"), &mut deployment.remarks);
    deployment.broker_ids.extend(&replicas);
    // Confluent's observers are listed among the replicas, but acks=all does not wait for them.
    let observers = ids("Observers:");
    if !observers.is_empty() {
        replicas.retain(|id| !observers.contains(id));
        remarks.list(crate::settings::NOT_SIMULATED, "observers");
    }
    let without = |others: Vec<u32>| Vec::from_iter(replicas.iter().copied().filter(|id| !others.contains(id)));
    let (before, after, in_sync) = (without(ids("Adding Replicas:")), without(ids("Removing Replicas:")), ids("Isr:"));
    if matches!(field(line, "Leader:"), Some("none" | "-1")) {
        remarks.risk("these partitions are offline now, although the scenario starts them with a leader", name);
    } else if line.contains("Isr:") && before.iter().any(|id| !in_sync.contains(id)) {
        remarks.risk(
            "these partitions have replicas that are out of sync or offline now, so they tolerate fewer faults than in \
             the scenario",
            name,
        );
    }
    if before != after {
        remarks.list(
            "partitions that are being reassigned get their new replicas, or their old ones if those are fewer",
            name,
        );
    }
    if after.is_empty() || (1..after.len()).contains(&before.len()) { before } else { after }
}

/// Returns whether the document is a plan or a current assignment of `kafka-reassign-partitions`.
pub(crate) fn read_reassignment(
    path: &str,
    document: &Yaml,
    deployment: &mut Deployment,
) -> Result<bool, IncompleteAssignment> {
    let partitions = document["partitions"].items();
    if !partitions.iter().any(|one| one.has_any("topic") && one.has_any("partition") && one.has_any("replicas")) {
        return Ok(false);
    }
    for (one, number) in partitions.iter().zip(1..) {
        let list: Option<Vec<u32>> = one["replicas"].items().iter().map(Yaml::number).collect();
        match (one["topic"].text(), one["partition"].number(), list.filter(|list| !list.is_empty())) {
            (Some(topic), Some(index), Some(list)) => deployment.topics.push(with_list(topic, index, list)),
            _ => {
                return Err(IncompleteAssignment { path: path.to_owned(), item: number });
            }
        }
    }
    Ok(true)
}

fn add(entity: Entity<'_>, settings: Entries, deployment: &mut Deployment) {
    match entity {
        Entity::Topic(name) => deployment.topics.push(Topic { name: name.to_owned(), settings, ..Topic::default() }),
        Entity::Broker(id) => {
            // Only `--all` shows these.
            if settings.has_any("process.roles broker.rack zookeeper.connect controller.quorum.voters") {
                let mut node = Node::new(&format!("broker-{id}"), settings.clone());
                node.settings.set("node.id", &id.to_string(), &node.name);
                let is_broker = node.is_broker();
                deployment.single_nodes.push(node);
                if !is_broker {
                    return;
                }
            }
            deployment.broker_ids.insert(id);
            durability::merge(
                deployment.reported.entry(id).or_default(),
                &settings,
                Scope::Broker,
                &mut deployment.remarks,
            );
        }
        Entity::AllBrokers => {
            durability::merge(&mut deployment.reported_defaults, &settings, Scope::Broker, &mut deployment.remarks)
        }
        Entity::Other => {
            deployment.remarks.say("quotas and other settings of users, clients, groups and loggers are not read")
        }
    }
}

/// An item of a reassignment file lacks a field.
#[derive(Debug, thiserror::Error)]
#[error("{path}: item {item} of `partitions` needs a `topic`, a `partition` and broker ids as `replicas`")]
pub(crate) struct IncompleteAssignment {
    path: String,
    /// Its number, from 1.
    item: usize,
}
