//! Reads the `KAFKA_*` variables of a compose file, as the images of Apache, Confluent and Bitnami do.

use std::collections::BTreeMap;

use yaml_rust2::parser::Parser;
use yaml_rust2::{Event, Yaml, YamlLoader};

use super::Entries;

/// Tools such as user interfaces have `KAFKA_*` variables too, but none of these.
const OF_NODES: [&str; 6] =
    ["advertised.listeners", "broker.id", "listeners", "node.id", "process.roles", "offsets.topic.replication.factor"];

/// The settings of each service that is a broker or a controller.
pub(super) fn nodes(path: &str, text: &str) -> Result<Vec<Entries>, String> {
    if !is_bounded(text) {
        return Err(format!("{path}: too large or too deeply nested once its aliases are expanded"));
    }
    let documents = YamlLoader::load_from_str(text)
        .map_err(|error| format!("{path}:{}: not YAML; `docker compose config` says why", error.marker().line()))?;
    let services = documents.iter().flat_map(|document| merged(&document["services"]));
    let mut nodes: Vec<Entries> =
        services.map(|(name, service)| settings(&format!("{path}, service {name}"), service)).collect();
    let is_node = |node: &Entries| OF_NODES.iter().any(|name| node.contains_key(*name));
    match nodes.iter().any(is_node) {
        true => nodes.retain(is_node),
        false => nodes.retain(|node| node.keys().any(|name| tribunal_common::settings::broker(name).is_some())),
    }
    if nodes.is_empty() {
        return Err(format!(
            "{path}: no service has a broker's KAFKA_* variables in `environment`; for `env_file`, give the output of `docker compose config`"
        ));
    }
    Ok(nodes)
}

fn settings(place: &str, service: &Yaml) -> Entries {
    let service = merged(service);
    let variables: Vec<(&str, String)> = match service.get("environment") {
        Some(Yaml::Array(list)) => list
            .iter()
            .filter_map(Yaml::as_str)
            .map(|pair| pair.split_once('=').unwrap_or((pair, "$")))
            .map(|(name, value)| (name, value.to_owned()))
            .collect(),
        Some(map) => merged(map).into_iter().map(|(name, value)| (name, scalar(value))).collect(),
        None => Vec::new(),
    };
    let setting = |(variable, value): (&str, String)| {
        let name = variable.strip_prefix("KAFKA_CFG_").or(variable.strip_prefix("KAFKA_"))?.trim().to_lowercase();
        let default = value.strip_prefix("${").and_then(|rest| Some(rest.strip_suffix('}')?.split_once('-')?.1));
        Some((
            name.replace('_', ".").replace("...", "-").replace("..", "_"),
            (default.unwrap_or(&value).trim().to_owned(), format!("{variable} ({place})")),
        ))
    };
    let unread = ["env_file", "extends"].into_iter().filter(|key| service.contains_key(key));
    variables
        .into_iter()
        .filter_map(setting)
        .chain(unread.map(|key| (key.to_owned(), (String::new(), format!("{key} ({place})")))))
        .collect()
}

/// A variable without a value takes it from the shell, which `$` stands for.
fn scalar(value: &Yaml) -> String {
    match value {
        Yaml::String(text) | Yaml::Real(text) => text.clone(),
        Yaml::Integer(number) => number.to_string(),
        Yaml::Boolean(is) => is.to_string(),
        _ => "$".to_owned(),
    }
}

/// The entries of a mapping, with those that it takes from others by `<<`.
fn merged(map: &Yaml) -> BTreeMap<&str, &Yaml> {
    match map {
        Yaml::Array(maps) => maps.iter().rev().flat_map(merged).collect(),
        Yaml::Hash(own) => merged(&map["<<"])
            .into_iter()
            .chain(own.iter().filter_map(|(key, value)| Some((key.as_str().filter(|key| *key != "<<")?, value))))
            .collect(),
        _ => BTreeMap::new(),
    }
}

/// The loader copies what an alias names, so a small file could fill the memory.
fn is_bounded(text: &str) -> bool {
    const NODE: usize = 100;
    let (mut parser, mut open, mut anchors, mut size) = (Parser::new_from_str(text), Vec::new(), BTreeMap::new(), 0);
    while size < 32 << 20 && open.len() < 64 {
        match parser.next_token().map(|(event, _)| event) {
            Ok(Event::Alias(anchor)) => size += anchors.get(&anchor).unwrap_or(&0),
            Ok(Event::Scalar(text, _, anchor, _)) => {
                anchors.insert(anchor, text.len());
                size += text.len();
            }
            Ok(Event::MappingStart(anchor, _) | Event::SequenceStart(anchor, _)) => open.push((anchor, size)),
            Ok(Event::MappingEnd | Event::SequenceEnd) => {
                anchors.extend(open.pop().map(|(anchor, before)| (anchor, size - before)))
            }
            Ok(Event::StreamEnd) | Err(_) => return true,
            Ok(_) => {}
        }
        size += NODE;
    }
    false
}
