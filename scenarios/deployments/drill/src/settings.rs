//! The settings that a table states, in whichever form, and their sound values.

use std::collections::BTreeMap;
use std::path::Path;

use toml_edit::{InlineTable, Value};
use tribunal_common::settings;
use tribunal_explain::remedy::Place;
use tribunal_language::settings::{Scope, Settings};
use tribunal_language::{Commit, Scenario, Workload, parse_size, parse_span, properties};

use crate::base::Base;
use crate::draft::{Draft, inner};
use crate::setting_names::{
    BROKER_SESSION, MIN_INSYNC, OFFSETS_REPLICAS, TRANSACTION_MIN_INSYNC, TRANSACTION_REPLICAS, ZOOKEEPER_SESSION,
};

/// The sound cluster shares these, because they give the size of the cluster or say what the application wants to read.
const SHARED: &str = "auto.offset.reset cleanup.policy enable.auto.commit isolation.level log.cleanup.policy num.partitions \
    offsets.topic.num.partitions partitioner.class partitioner.ignore.keys transaction.state.log.num.partitions transactional.id";
/// These change together with the number of brokers.
const OF_REPLICAS: [&str; 4] =
    ["default.replication.factor", OFFSETS_REPLICAS, TRANSACTION_REPLICAS, TRANSACTION_MIN_INSYNC];

/// The defaults of Kafka 4.1's Java clients. A setting that is not listed is reset by removing it.
const OF_CLIENTS: &str = "acks=all auto.commit.interval.ms=5000 batch.size=16384 buffer.memory=33554432 compression.type=none \
    delivery.timeout.ms=120000 enable.idempotence=true fetch.max.bytes=52428800 fetch.max.wait.ms=500 fetch.min.bytes=1 \
    group.protocol=classic heartbeat.interval.ms=3000 linger.ms=5 max.block.ms=60000 max.in.flight.requests.per.connection=5 \
    max.partition.fetch.bytes=1048576 max.poll.interval.ms=300000 max.poll.records=500 max.request.size=1048576 \
    metadata.max.age.ms=300000 reconnect.backoff.max.ms=1000 reconnect.backoff.ms=50 request.timeout.ms=30000 \
    retries=2147483647 retry.backoff.max.ms=1000 retry.backoff.ms=100 session.timeout.ms=45000 \
    socket.connection.setup.timeout.max.ms=30000 socket.connection.setup.timeout.ms=10000 transaction.timeout.ms=60000";

/// A value that is not the sound one, in all tables of a kind that state it.
#[derive(Clone)]
pub(crate) struct Stated {
    pub(crate) places: Vec<Place>,
    pub(crate) is_of_producers: bool,
    /// Kafka's name.
    pub(crate) name: String,
    pub(crate) value: String,
    /// None if the setting is sound when it is left out.
    pub(crate) sound: Option<&'static str>,
}

/// Each setting whose text is not that of its sound value.
pub(crate) fn unsound(base: &Base, has_real_brokers: bool) -> Vec<Stated> {
    let (scenario, mut all) = (&base.scenario, Vec::<Stated>::new());
    let topics = (0..scenario.topics.len()).map(Place::Topic);
    for place in [Place::Cluster].into_iter().chain(topics).chain((0..scenario.workloads.len()).map(Place::Workload)) {
        let (Some((scope, passed)), table) = (resolved(scenario, place), base.draft.table(place)) else { continue };
        let mut values = by_name(table, scope, passed);
        values.retain(|name, value| has_real_brokers || scope.uses(name, value) == Ok(true));
        // Of two names for one key, the later is the usual one.
        for (key, name) in BTreeMap::from_iter(keys(scope).map(|(name, key)| (key, name))) {
            values.extend(table.get(key).map(|value| (name.to_owned(), in_kafkas_form(name, value))));
        }
        if place == Place::Cluster {
            values.entry(MIN_INSYNC.to_owned()).or_insert("1".to_owned());
        }
        values.retain(|name, _| !SHARED.split(' ').chain(OF_REPLICAS).any(|kept| kept == name));
        for (name, value) in values {
            let (sound, is_of_producers) = (sound_value(base, scope, &name), scope == Scope::Producer);
            let is_same = |known: &&mut Stated| {
                (&known.name, &known.value) == (&name, &value)
                    && std::mem::discriminant(&known.places[0]) == std::mem::discriminant(&place)
            };
            match all.iter_mut().find(is_same) {
                Some(known) => {
                    known.places.push(place);
                    known.is_of_producers |= is_of_producers;
                }
                None if sound.is_some_and(|sound| sound.eq_ignore_ascii_case(&value)) => {}
                None => all.push(Stated { places: vec![place], is_of_producers, name, value, sound }),
            }
        }
    }
    all
}

fn sound_value(base: &Base, scope: Scope, name: &str) -> Option<&'static str> {
    match scope {
        _ if name == MIN_INSYNC => Some("2"),
        _ if name == BROKER_SESSION && base.has_zookeeper() => Some("18000"),
        Scope::Broker => settings::broker(name)?.default,
        Scope::Topic => settings::topic(name)?.default,
        _ => OF_CLIENTS.split(' ').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=')),
    }
}

impl Stated {
    /// Gives it the sound value. `scenario` is the user's.
    pub(crate) fn reset(&self, draft: &mut Draft, scenario: &Scenario) {
        for place in &self.places {
            let (Some((scope, passed)), table) = (resolved(scenario, *place), draft.table_mut(*place)) else {
                continue;
            };
            // A setting cannot be removed from a file, so the table takes the file's settings.
            let mut values = by_name(table, scope, passed);
            values.remove(&self.name);
            if let Place::Workload(at) = *place
                && table.contains_key("settings_file")
            {
                // An assignor of the brokers would not fit once the protocol is reset.
                let defaults = scenario.workloads[at].defaults_of_file(&scenario.cluster);
                for (name, value) in defaults.into_iter().filter(|(name, _)| *name != "group.remote.assignor") {
                    values.entry(name.to_owned()).or_insert(value.to_owned());
                }
            }
            table.remove("settings_file");
            table.insert("settings", InlineTable::from_iter(values).into());
            keys(scope).filter(|(name, _)| *name == self.name).for_each(|(_, key)| _ = table.remove(key));
            // Stated idempotence conflicts with other settings, whereas its default yields to them.
            if let Some(sound) = self.sound.filter(|_| self.name != "enable.idempotence") {
                inner(table, "settings").insert(&self.name, sound.into());
            }
        }
    }

    /// The name by which the user sets it.
    pub(crate) fn shown_name(&self, base: &Base) -> &str {
        if self.name == BROKER_SESSION && base.has_zookeeper() { ZOOKEEPER_SESSION } else { &self.name }
    }

    /// Whether workloads state it. Brokers have some settings of the same name.
    pub(crate) fn is_of_clients(&self) -> bool {
        matches!(self.places[0], Place::Workload(_))
    }

    pub(crate) fn is_above_sound(&self) -> bool {
        self.value.parse::<u64>().ok() > self.sound.and_then(|sound| sound.parse().ok())
    }
}

/// Syncs every write of every topic, whatever its settings say.
pub(crate) fn flush_every_write(draft: &mut Draft) {
    for table in draft.topics.iter_mut().chain([&mut draft.cluster]) {
        table.insert("flush", "every-write".into());
        if let Some(settings) = table.get_mut("settings").and_then(|settings| settings.as_inline_table_mut()) {
            settings.retain(|name, _| !matches!(name, "flush.messages" | "log.flush.interval.messages"));
        }
    }
}

/// The kind of a table, and the settings that it passes on by name.
fn resolved(scenario: &Scenario, place: Place) -> Option<(Scope, &Settings)> {
    Some(match place {
        Place::Cluster => (Scope::Broker, &scenario.cluster.settings),
        Place::Topic(at) => (Scope::Topic, &scenario.topics[at].settings),
        Place::Workload(at) => match &scenario.workloads[at] {
            Workload::Consumer(own) => (Scope::Consumer, &own.settings),
            Workload::Group(own) if own.commit == Commit::Transaction => (Scope::Pipeline, &own.settings),
            Workload::Group(own) => (Scope::Group, &own.settings),
            Workload::Producer(own) => (Scope::Producer, &own.settings),
            Workload::Registry(_) => return None,
        },
    })
}

/// Each name with its key. The cluster's key for `min.insync.replicas` applies only to `__consumer_offsets`.
fn keys(scope: Scope) -> impl Iterator<Item = (&'static str, &'static str)> {
    scope.keys().filter_map(|(name, key)| Some((name, key.filter(|key| *key != "offsets_min_insync")?)))
}

/// What `settings` and `settings_file` state. Only values with an effect are taken, so no secret is.
fn by_name(table: &InlineTable, scope: Scope, passed: &Settings) -> BTreeMap<String, String> {
    let file = table.get("settings_file").and_then(|path| path.as_str());
    let entries = file.and_then(|path| properties::read(Path::new(path)).ok()).unwrap_or_default();
    let mut all = BTreeMap::from_iter(entries.into_iter().map(|entry| (entry.name, entry.value)));
    // TOML reads a name with dots but without quotes as nested tables.
    let mut open = Vec::from_iter(table.get("settings").map(|settings| (Vec::new(), settings)));
    while let Some((path, value)) = open.pop() {
        match value.as_inline_table() {
            Some(nested) => open.extend(nested.iter().map(|(key, value)| ([&path[..], &[key]].concat(), value))),
            None => _ = all.insert(path.join("."), text(value)),
        }
    }
    all.retain(|name, value| scope.uses(name, value) == Ok(true) || passed.0.contains_key(name));
    all
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.value().clone(),
        Value::Integer(number) => number.value().to_string(),
        other => other.clone().decorated("", "").to_string(),
    }
}

/// The value of a key, in the unit of Kafka's setting.
fn in_kafkas_form(name: &str, value: &Value) -> String {
    let text = text(value);
    let span = |unit: u64| parse_span(&text).ok().map(|span| span.as_millis() / unit);
    let number = match name.rsplit('.').next() {
        Some("ms") => span(1),
        Some("seconds") => span(1_000),
        Some("minutes") => span(60_000),
        Some("bytes" | "size") => parse_size(&text).ok(),
        Some("messages") => Some(if text == "never" { i64::MAX as u64 } else { 1 }),
        _ => None,
    };
    number.map_or(text, |number| number.to_string())
}
