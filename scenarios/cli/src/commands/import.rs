//! `tribunal new --from`: a scenario from the files that describe a user's cluster.
//!
//! Only checked values of settings with an effect are copied, so no password or address is.

mod compose;
mod describe;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use toml_edit::Value;
use tribunal_common::settings::{self, items, properties};
use tribunal_language::settings::{Scope, is_name};
use tribunal_language::{Scenario, Source, files};

/// Settings by name, each with its value and its place in the input.
type Entries = BTreeMap<String, (String, String)>;

struct Topic {
    partitions: u32,
    replication: u32,
    settings: Entries,
}

/// What the files say.
#[derive(Default)]
struct Found {
    /// The settings of each broker or controller.
    nodes: Vec<Entries>,
    topics: BTreeMap<String, Topic>,
    /// The brokers that hold replicas.
    holders: BTreeSet<u32>,
}

/// The settings that give the shape of the cluster.
const SHAPE: [&str; 3] = ["broker.rack", "controller.quorum.voters", "process.roles"];

/// The text of the scenario, and what the user should know about it.
pub(super) fn scenario(name: &str, paths: &[PathBuf]) -> Result<(String, String), String> {
    let mut found = Found::default();
    for path in paths {
        found.read(&path.display().to_string(), &files::read_settings(path)?)?;
    }
    let mut writer = Writer::default();
    let text = writer.scenario(name, found)?;
    Scenario::parse(Source::new(name, &*text))
        .map_err(|wrong| format!("these settings give no valid scenario, so none is written\n{wrong}"))?;
    let list = |(what, names): (&str, BTreeSet<String>)| format!("{what}: {}\n", Vec::from_iter(names).join(", "));
    Ok((text, writer.remarks.into_iter().map(list).collect()))
}

impl Found {
    fn read(&mut self, path: &str, bytes: &[u8]) -> Result<(), String> {
        let text = String::from_utf8_lossy(bytes);
        if text.lines().any(describe::is_topic) {
            return describe::read(path, &text, self);
        }
        if path.ends_with(".yml") || path.ends_with(".yaml") || text.lines().any(|line| line.starts_with("services:")) {
            return compose::nodes(path, &text).map(|nodes| self.nodes.extend(nodes));
        }
        let entries =
            properties::parse(bytes).map_err(|line| format!("{path}:{line}: \\u needs four hexadecimal digits"))?;
        if entries.iter().all(|entry| settings::broker(&entry.name).is_none()) {
            return Err(format!(
                "{path}: no broker setting is in it; give a server.properties, a compose file or the output of `kafka-topics --describe`"
            ));
        }
        self.nodes.push(
            entries
                .into_iter()
                .map(|entry| (entry.name, (entry.value.trim().to_owned(), format!("{path}:{}", entry.line))))
                .collect(),
        );
        Ok(())
    }
}

fn value<'e>(entries: &'e Entries, name: &str) -> Option<&'e str> {
    entries.get(name).map(|(value, _)| value.as_str())
}

#[derive(Default)]
struct Writer {
    remarks: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Writer {
    fn remark(&mut self, what: &'static str, name: &str) {
        self.remarks.entry(what).or_default().insert(name.escape_debug().to_string());
    }

    fn scenario(&mut self, name: &str, mut found: Found) -> Result<String, String> {
        let mut text = format!(
            "name = \"{name}\"\nabout = \"A leader crashes under this cluster's settings.\"\nduration = \"60s\"\n"
        );
        let (cluster, brokers) = self.cluster(&mut found)?;
        text += &cluster;
        for (name, _) in found.topics.extract_if(.., |name, _| name.starts_with("__")) {
            self.remark("ignored internal topics", &name);
        }
        for (name, Topic { partitions, replication, settings }) in &found.topics {
            text += &format!(
                "\n[[topic]]\nname = {}\npartitions = {partitions}\nreplication = {replication}\n",
                Value::from(name)
            );
            text += &self.settings("topic", Scope::Topic, settings)?;
        }
        let topic = found.topics.keys().min_by_key(|name| name.starts_with('_')).map_or("orders", String::as_str);
        if found.topics.is_empty() {
            text += "\n# An example: replace it with your topics.\n[[topic]]\nname = \"orders\"\n";
            for (key, default, example) in
                [("partitions", "num.partitions", 3), ("replication", "default.replication.factor", brokers.min(3))]
            {
                if found.nodes.iter().all(|node| !node.contains_key(default)) {
                    text += &format!("{key} = {example}\n");
                }
            }
        }
        Ok(text + &include_str!("import/workload.toml").replace("TOPIC", topic))
    }

    /// The table `[cluster]`, and the number of brokers.
    fn cluster(&mut self, found: &mut Found) -> Result<(String, usize), String> {
        let is_broker = |node: &&Entries| value(node, "process.roles") != Some("controller");
        found.nodes.sort_by_key(|node| !is_broker(&node));
        let mut all = Entries::new();
        for (topic, prefix) in
            [("__consumer_offsets", "offsets.topic"), ("__transaction_state", "transaction.state.log")]
        {
            let Some(internal) = found.topics.remove(topic) else { continue };
            for (name, number) in
                [("num.partitions", internal.partitions), ("replication.factor", internal.replication)]
            {
                all.insert(format!("{prefix}.{name}"), (number.to_string(), topic.to_owned()));
            }
        }
        for (name, entry) in found.nodes.iter().flatten() {
            if all.entry(name.clone()).or_insert_with(|| entry.clone()).0 != entry.0
                && Scope::Broker.uses(name, &entry.0) == Ok(true)
            {
                self.remark("the files disagree, so the first value is used", name);
            }
        }
        let voters = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"]
            .iter()
            .find_map(|name| Some(items(value(&all, name)?).count()));
        let factors = all
            .iter()
            .filter(|(name, _)| name.ends_with("replication.factor") && settings::broker(name).is_some())
            .filter_map(|(_, entry)| entry.0.parse().ok());
        let counts = [1, found.nodes.iter().filter(is_broker).count(), found.holders.len(), voters.unwrap_or(0)];
        let brokers = factors
            .chain(found.topics.values().map(|topic| topic.replication as usize))
            .chain(counts)
            .max()
            .unwrap_or(1);
        let mut text =
            format!("\n[cluster]\ndefaults = \"kafka\"\nbrokers = {brokers} # The fewest that the files imply.\n");
        if let Some(voters) = voters.filter(|voters| *voters > 0) {
            text += &format!("controllers = {} # They run on the first brokers.\n", (voters - 1) | 1);
        }
        let is_plain =
            |rack: &&str| !rack.is_empty() && rack.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        let racks: Vec<_> = found
            .nodes
            .iter()
            .filter(is_broker)
            .filter_map(|node| value(node, "broker.rack"))
            .filter(is_plain)
            .collect();
        if racks.len() == brokers {
            text += &format!("racks = {racks:?}\n");
        } else if all.contains_key("broker.rack") {
            self.remark("ignored, because it is not known for every broker", "broker.rack");
        }
        all.retain(|name, _| !SHAPE.contains(&name.as_str()));
        Ok((text + &self.settings("cluster", Scope::Broker, &all)?, brokers))
    }

    fn settings(&mut self, table: &str, scope: Scope, entries: &Entries) -> Result<String, String> {
        let mut lines = String::new();
        for (name, (value, place)) in entries {
            match scope.uses(name, value) {
                Ok(false) => self.remark("ignored", if is_name(name) { name } else { place }),
                _ if value.contains('$') => self.remark("ignored, because a variable gives the value", name),
                Ok(true) => {
                    let value = value
                        .parse::<i64>()
                        .map(Value::from)
                        .or(value.parse::<bool>().map(Value::from))
                        .unwrap_or(value.into());
                    lines += &format!("\"{name}\" = {value}\n");
                }
                Err(why) => return Err(format!("{place}: a wrong value of {name}: {why}")),
            }
        }
        Ok(if lines.is_empty() { lines } else { format!("\n[{table}.settings]\n{lines}") })
    }
}
