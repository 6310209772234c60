//! Reads the output of `kafka-topics --describe` and `kafka-configs --describe`.

use tribunal_common::settings::items;
use tribunal_contract::SortedMap;

use crate::model::{Deployment, Entries, Node, Topic};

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

/// Returns the kind of the file.
pub(crate) fn read(path: &str, text: &str, deployment: &mut Deployment) -> Result<&'static str, String> {
    // What the lines of partitions show, for topics whose first line is missing.
    let mut shapes: SortedMap<&str, (u32, u32)> = SortedMap::new();
    let (mut topics, mut entities, mut is_skipping) = (Vec::new(), Vec::new(), false);
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.trim().is_empty()) {
        let place = format!("{path}:{number}");
        let count = |label| field(line, label).and_then(|count| count.trim_end_matches(',').parse::<u32>().ok());
        if let Some(name) = topic_name(line).filter(|_| line.contains("PartitionCount:")) {
            let settings = listed(line.split_once("Configs:").unwrap_or_default().1, &place);
            topics.push(Topic {
                name: name.to_owned(),
                partitions: count("PartitionCount:"),
                replication: count("ReplicationFactor:"),
                settings,
            });
        } else if let Some((name, index)) = topic_name(line).zip(count("Partition:")) {
            let shape = shapes.entry(name).or_default();
            *shape = (shape.0.max(index.saturating_add(1)), shape.1.max(partition(name, line, deployment)));
        } else if let Some((entity, list)) = heading(line) {
            entities.push((entity, listed(list, &place)));
            is_skipping = false;
        } else if let Some(((_, settings), (name, rest))) = entities.last_mut().zip(line.split_once('='))
            && !is_skipping
        {
            let value = rest.split_once("sensitive=").map_or(rest, |(value, _)| value).trim();
            if value != "null" {
                settings.set(name, value, &place);
            }
        } else {
            // Settings under an unknown heading do not belong to the entity above it.
            is_skipping |= line.trim_end().ends_with(':');
            deployment.remarks.list("lines that are not read", place);
        }
    }
    let kind = match (topics.is_empty() && shapes.is_empty(), entities.is_empty()) {
        (true, _) if entities.iter().all(|(entity, _)| matches!(entity, Entity::Other)) => {
            return Err(crate::refusal(path, "output of Kafka's tools that describes no topic or broker"));
        }
        (true, _) => "kafka-configs --describe",
        (false, true) => "kafka-topics --describe",
        (false, false) => "kafka-topics and kafka-configs --describe",
    };
    for topic in topics.iter().filter(|topic| topic.partitions.and(topic.replication).is_some()) {
        shapes.remove(topic.name.as_str());
    }
    for (name, (partitions, replication)) in shapes {
        deployment
            .remarks
            .list("known only from lines of single partitions, so partitions or settings may be missing", name);
        topics.push(Topic {
            name: name.to_owned(),
            partitions: Some(partitions),
            replication: Some(replication),
            ..Topic::default()
        });
    }
    deployment.topics.extend(topics);
    entities.into_iter().for_each(|(entity, settings)| add(entity, settings, deployment));
    Ok(kind)
}

/// Notes the brokers and the state of a partition. Returns its number of replicas.
fn partition(topic: &str, line: &str, deployment: &mut Deployment) -> u32 {
    let ids = |label| {
        let words =
            line.split_once(label).unwrap_or_default().1.split([',', ' ', '\t']).filter(|word| !word.is_empty());
        Vec::from_iter(words.map_while(|id| id.parse::<u32>().ok()))
    };
    let replicas = ids("Replicas:");
    if line.contains("Isr:") && ids("Isr:").len() < replicas.len() {
        deployment.remarks.list("topics with replicas out of sync, which start in sync in the scenario", topic);
    }
    deployment.remarks.say("replicas are spread evenly over brokers and racks; the described assignment is not kept");
    deployment.remarks.list(crate::settings::NOT_SIMULATED, "the assignment of replicas");
    deployment.broker_ids.extend(&replicas);
    replicas.len() as u32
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
            deployment.reported.entry(id).or_default().extend(settings);
        }
        Entity::AllBrokers => deployment.reported_defaults.extend(settings),
        Entity::Other => {
            deployment.remarks.say("quotas and other settings of users, clients, groups and loggers are not read")
        }
    }
}
