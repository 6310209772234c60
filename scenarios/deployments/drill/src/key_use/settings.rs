//! Which settings by Kafka's names `check` names beside its verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use tribunal_common::settings;
use tribunal_language::properties;
use tribunal_language::settings::{Scope, Settings, of_topics};
use tribunal_language::{Commit, Scenario, Source, Workload};

use super::table::{CHECK_FLUSHES, CHECK_LACKS, ROWS};
use super::written::{self, Table};
use super::{Notes, asks_for_nothing};

/// The settings without a key that the check uses.
const USED: &str =
    "offsets.topic.replication.factor transaction.state.log.min.isr transaction.state.log.replication.factor";
/// How the names of timeouts, sizes, formats and labels end. They cannot matter, like the keys of those kinds.
const CANNOT_MATTER: &str = ".bytes .ms .seconds .secs .size buffer.memory client.id compression.codec compression.type \
    group.id .num.partitions partitioner.ignore.keys serializer .threads .threads.per.data.dir";
/// How the names end of those among them that delete something, or limit a group.
const MAY_MATTER: &str = "expiration.ms .max.size retention.bytes retention.ms";
/// These sync a log after some records or some time.
const FLUSHES: &str =
    "flush.messages flush.ms log.flush.interval.messages log.flush.interval.ms log.flush.scheduler.interval.ms";

/// The notes on settings follow those on keys.
const FLUSH_ROW: usize = ROWS.len();
const LACKS_ROW: usize = ROWS.len() + 1;

pub(super) fn name_for_check(notes: &mut Notes, source: &Source, scenario: &Scenario, tables: &[Table]) {
    let folder = Path::new(source.name()).parent().unwrap_or(Path::new(""));
    let ignored = BTreeSet::from_iter(scenario.cluster.ignored_settings.iter().map(String::as_str));
    // Hundreds of topics may name one file, or repeat one setting.
    let (mut files, mut judged) = (BTreeMap::new(), BTreeSet::new());
    for table in tables {
        let Some((scope, kept)) = parsed(scenario, table) else { continue };
        let mut all = match table.keys.get("settings_file").and_then(|path| path.as_str()) {
            Some(path) => files.entry(path).or_insert_with(|| read(&folder.join(path))).clone(),
            None => BTreeMap::new(),
        };
        all.extend(table.keys.get("settings").map(written::by_dotted_name).unwrap_or_default());
        for (name, value) in all {
            let is_overridden = key(scope, &name).is_some_and(|key| table.keys.contains_key(key));
            // Any other line of a file may be part of a secret.
            let is_known =
                || kept.0.contains_key(&name) || ignored.contains(&*name) || scope.uses(&name, &value) == Ok(true);
            if (!is_overridden || kept.0.contains_key(&name))
                && judged.insert((name.clone(), scope, value.clone()))
                && is_known()
            {
                name_setting(notes, (table.owner_of_keys(), scope), name, &value);
            }
        }
    }
    let judged = BTreeSet::from_iter(judged.iter().map(|(name, ..)| name.as_str()));
    let stated = scenario.cluster.deployment.iter().flat_map(|known| known.not_simulated.iter().flatten());
    let without_value = ignored.difference(&judged).copied().chain(stated.map(String::as_str));
    for name in without_value.filter(|name| name.contains(' ') || may_matter(name)) {
        notes.add(LACKS_ROW, CHECK_LACKS, name.to_owned());
    }
}

fn name_setting(notes: &mut Notes, (table, scope): (&str, Scope), name: String, value: &str) {
    let of_topics = of_topics(&name, value).filter(|_| scope == Scope::Broker);
    if is_default(scope, &name, value)
        || of_topics.as_ref().is_some_and(|(name, value)| is_default(Scope::Topic, name, value))
    {
        return;
    }
    if FLUSHES.split(' ').any(|known| known == name) {
        let syncs_every_write = name.ends_with(".messages") && value == "1";
        if !syncs_every_write {
            notes.add(FLUSH_ROW, CHECK_FLUSHES, name);
        }
        return;
    }
    let own = key(scope, &name).map(|key| (table, key, value));
    let inherited = of_topics.as_ref().and_then(|(name, value)| Some(("topic", key(Scope::Topic, name)?, &**value)));
    match own.or(inherited) {
        Some((_, key, value)) if asks_for_nothing(notes.command, key, &value.to_lowercase()) => {}
        Some((table, key, _)) => {
            if let Some((row, reason)) = notes.of_key(table, key) {
                notes.add(row, reason, name);
            }
        }
        None if USED.split(' ').any(|used| used == name) || !may_matter(&name) => {}
        None => notes.add(LACKS_ROW, CHECK_LACKS, name),
    }
}

/// The kind of a table that takes settings, and those that parsing has kept by name.
fn parsed<'s>(scenario: &'s Scenario, table: &Table) -> Option<(Scope, &'s Settings)> {
    Some(match table.owner_of_keys() {
        "cluster" => (Scope::Broker, &scenario.cluster.settings),
        "topic" => (Scope::Topic, &scenario.topics.get(table.index)?.settings),
        "consumer" | "group" | "producer" => match scenario.workloads.get(table.index)? {
            Workload::Consumer(own) => (Scope::Consumer, &own.settings),
            Workload::Group(own) if own.commit == Commit::Transaction => (Scope::Pipeline, &own.settings),
            Workload::Group(own) => (Scope::Group, &own.settings),
            Workload::Producer(own) => (Scope::Producer, &own.settings),
            Workload::Registry(_) => return None,
        },
        _ => return None,
    })
}

/// Parsing the scenario has reported a file that cannot be read.
fn read(path: &Path) -> BTreeMap<String, String> {
    let entries = properties::read(path);
    entries.into_iter().flatten().map(|entry| (entry.name, entry.value)).collect()
}

/// The key that a setting becomes in its own table.
fn key(scope: Scope, name: &str) -> Option<&'static str> {
    scope.keys().find(|(known, _)| *known == name)?.1
}

fn is_default(scope: Scope, name: &str, value: &str) -> bool {
    let known = match scope {
        Scope::Broker => settings::broker(name),
        Scope::Topic => settings::topic(name),
        Scope::Producer | Scope::Consumer | Scope::Group | Scope::Pipeline => None,
    };
    known.and_then(|known| known.default).is_some_and(|default| default.eq_ignore_ascii_case(value.trim()))
}

/// Whether a setting without a key could change the answer of the check.
fn may_matter(name: &str) -> bool {
    let ends_like = |ends: &str| ends.split(' ').any(|end| name.ends_with(end));
    ends_like(MAY_MATTER) || ends_like(FLUSHES) || !ends_like(CANNOT_MATTER)
}
