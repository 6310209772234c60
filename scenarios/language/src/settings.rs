//! Settings by Kafka's names: `settings`, `settings_file` and `defaults = "kafka"`.
//!
//! A setting that has a key becomes that key, so checks and plans know only one form. A key wins over `settings`, which wins over
//! `settings_file`, which wins over `defaults`. Values of settings without an effect are dropped, so no secret reaches a plan.

mod defaults;
mod file;
mod names;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::str::FromStr;

use toml::Spanned;
use toml::de::DeValue;
use tribunal_contract::Span;

use self::names::Meaning;
pub use self::names::{Scope, is_name};
use crate::internal::{Cluster, Commit, Consumer, Expect, Group, Producer, Protocol, Topic, Workload};
use crate::key_by_name;
use crate::keys::{Context, Keys, Value, Visitor, wrong_type};
use crate::units::{quote, read_str, word_value};

/// The bytes of an inline name, and of a value with an effect. Both are copied: to nested names, and to other tables.
const MAX_LENGTH: usize = 1 << 10;

/// Values by Kafka's names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Settings(pub BTreeMap<String, String>);

impl Settings {
    /// The value of a setting.
    pub fn get<T: FromStr>(&self, name: &str) -> Option<T> {
        self.0.get(name)?.parse().ok()
    }

    /// The value of a setting in milliseconds.
    pub fn span(&self, name: &str) -> Option<Span> {
        self.get(name).map(Span::from_millis)
    }

    /// Sets a value.
    pub fn set(&mut self, name: &str, value: impl ToString) {
        self.0.insert(name.to_owned(), value.to_string());
    }

    /// The inline table, unless it is empty.
    pub fn to_toml(&self) -> Option<String> {
        self.0.write()
    }

    /// TOML reads a name with dots but without quotes as nested tables.
    fn collect(&mut self, cx: &mut Context, path: &str, name: &str, value: &Spanned<DeValue<'_>>) {
        if name.len() > MAX_LENGTH {
            return cx.error(value.span(), "the name of this setting is too long", "it may have 1 KiB");
        }
        cx.spans.insert(format!("{path}{name}"), value.span());
        let text = match value.get_ref() {
            DeValue::Table(table) => {
                return table
                    .iter()
                    .for_each(|(key, value)| self.collect(cx, path, &format!("{name}.{}", key.get_ref()), value));
            }
            DeValue::String(text) => text.to_string(),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::Boolean(is) => is.to_string(),
            _ => return wrong_type(cx, value, "a text, a number, true or false").unwrap_or(()),
        };
        self.set(&name[1..], text);
    }
}

impl Value for Settings {
    const FORM: &'static str = "a table such as { \"linger.ms\" = 20 }";

    fn read(cx: &mut Context, path: &str, value: &Spanned<DeValue<'_>>) -> Option<Settings> {
        if !value.get_ref().is_table() {
            return wrong_type(cx, value, Self::FORM);
        }
        let mut settings = Settings::default();
        settings.collect(cx, path, "", value);
        Some(settings)
    }

    fn write(&self) -> Option<String> {
        self.to_toml()
    }
}

/// A table that takes settings by Kafka's names.
pub(crate) trait Configurable: Keys {
    /// Its fields `settings` and `settings_file`.
    fn settings(&mut self) -> (&mut Settings, &mut Option<String>);

    /// Shows these two keys to the visitor.
    fn settings_keys<V: Visitor>(&mut self, v: &mut V) {
        let (settings, file) = self.settings();
        v.key("settings", "A table of settings by Kafka's names. The other keys win over it.", settings);
        v.key(
            "settings_file",
            "A .properties file of such settings, relative to this file. `settings` wins over it.",
            file,
        );
    }
}

macro_rules! configurable {
    ($($type:ident),*) => {$(
        impl Configurable for $type {
            fn settings(&mut self) -> (&mut Settings, &mut Option<String>) {
                (&mut self.settings, &mut self.settings_file)
            }
        }
    )*};
}

configurable!(Cluster, Consumer, Group, Producer, Topic);

/// A setting with its place.
#[derive(Clone)]
struct Given {
    value: String,
    range: Range<usize>,
    /// The file and line, unless it is inline.
    origin: Option<String>,
}

type Givens = BTreeMap<String, Given>;

struct Resolver<'c> {
    cx: &'c mut Context,
    is_kafka: bool,
    /// Whether the file has any setting by Kafka's name.
    has_settings: bool,
    ignored: BTreeSet<String>,
    files: file::Files,
}

/// Turns settings and defaults into keys.
pub(crate) fn resolve(
    cx: &mut Context,
    cluster: &mut Cluster,
    topics: &mut [Topic],
    workloads: &mut [Workload],
    expect: &mut Expect,
) {
    let is_kafka = cluster.defaults == Some(Defaults::Kafka);
    let ignored = BTreeSet::from_iter(cluster.ignored_settings.drain(..));
    let mut resolver = Resolver { cx, is_kafka, has_settings: false, ignored, files: file::Files::new() };
    let is_own = resolver.cx.has("cluster.offsets_min_insync");
    let of_brokers = resolver.table("cluster", Scope::Broker, cluster, Givens::new());
    // Kafka caps min.insync.replicas at the number of replicas.
    if !is_own {
        let replicas = cluster.broker_settings().get("offsets.topic.replication.factor");
        cluster.offsets_min_insync =
            cluster.offsets_min_insync.min(replicas.unwrap_or(cluster.first_brokers().min(3)).max(1));
    }
    for (index, topic) in topics.iter_mut().enumerate() {
        let path = format!("topic[{index}]");
        let is_own = resolver.cx.has(&format!("{path}.min_insync"));
        resolver.table(&path, Scope::Topic, topic, inherited(&of_brokers, names::of_topics));
        if !is_own {
            topic.min_insync = topic.min_insync.min(topic.replication.max(1));
        }
    }
    for (index, workload) in workloads.iter_mut().enumerate() {
        let path = format!("workload[{index}]");
        match workload {
            Workload::Producer(producer) => {
                let own = producer.transaction_timeout;
                resolver.table(&path, Scope::Producer, producer, Givens::new());
                if producer.transactional_id.is_none() {
                    producer.transaction_timeout = own;
                }
            }
            Workload::Consumer(consumer) => drop(resolver.table(&path, Scope::Consumer, consumer, Givens::new())),
            Workload::Group(group) => {
                let scope = if group.commit == Commit::Transaction { Scope::Pipeline } else { Scope::Group };
                let given = resolver.given(&path, scope, group);
                let named = given.get("group.protocol").filter(|_| !resolver.cx.has(&format!("{path}.protocol")));
                let is_new = named
                    .map_or(group.protocol == Protocol::Consumer, |given| given.value.eq_ignore_ascii_case("consumer"));
                let mut all = inherited(&of_brokers, |name, value| names::of_members(name, value).filter(|_| is_new));
                if is_new && is_kafka {
                    all.entry("heartbeat.interval.ms".to_owned()).or_insert(resolver.default("5000"));
                }
                all.extend(given);
                let own = group.commit_interval;
                resolver.apply(&path, scope, group, all);
                if group.listener.is_some() {
                    group.commit_interval = own;
                }
            }
            Workload::Registry(_) => {}
        }
    }
    if is_kafka || resolver.has_settings {
        defaults::allow_for_timeouts(resolver.cx, cluster, workloads, &mut expect.eventually);
    }
    cluster.ignored_settings = Vec::from_iter(resolver.ignored);
}

/// The broker settings that are defaults of another table. Alphabetical order lets `.ms` win over `.minutes` and `.hours`, as in Kafka.
fn inherited(of_brokers: &Givens, rename: impl Fn(&str, &str) -> Option<(String, String)>) -> Givens {
    of_brokers
        .iter()
        .filter_map(|(name, given)| {
            rename(name, &given.value).map(|(name, value)| (name, Given { value, ..given.clone() }))
        })
        .collect()
}

impl Resolver<'_> {
    fn table(&mut self, path: &str, scope: Scope, table: &mut impl Configurable, mut all: Givens) -> Givens {
        all.extend(self.given(path, scope, table));
        self.apply(path, scope, table, all.clone());
        all
    }

    fn default(&self, value: &str) -> Given {
        Given { value: value.to_owned(), range: self.cx.span("cluster.defaults"), origin: None }
    }

    /// The valid settings of a table that have an effect.
    fn given(&mut self, path: &str, scope: Scope, table: &mut impl Configurable) -> Givens {
        let (settings, file) = table.settings();
        let mut all = self.read_file(path, file.take(), scope).unwrap_or_else(|why| {
            self.cx.error_at(&format!("{path}.settings_file"), "cannot read the settings", why);
            Givens::new()
        });
        for (name, value) in std::mem::take(&mut settings.0) {
            let given = Given { value, range: self.cx.span(&format!("{path}.settings.{name}")), origin: None };
            all.insert(name, given);
        }
        self.has_settings |= !all.is_empty();
        all.retain(|name, given| {
            match scope.meaning(name, &given.value) {
                Err(why) => self.refuse(name, given, why),
                // A suggestion costs far more than reading a name.
                Ok(Meaning::Unknown) if self.cx.is_full() => {}
                Ok(Meaning::Unknown) => {
                    self.cx.error(given.range.clone(), format!("unknown setting `{name}`"), scope.suggestion(name))
                }
                Ok(Meaning::Ignored) => drop(self.ignored.insert(name.clone())),
                Ok(_) => return true,
            }
            false
        });
        all
    }

    fn refuse(&mut self, name: &str, given: &Given, why: String) {
        let origin = given.origin.as_ref().map_or(String::new(), |origin| format!(" in {origin}"));
        self.cx.error(given.range.clone(), format!("a wrong value of `{name}`{origin}"), why);
    }

    fn apply(&mut self, path: &str, scope: Scope, table: &mut impl Configurable, mut all: Givens) {
        for (name, value) in defaults::of(scope).filter(|_| self.is_kafka) {
            all.entry(name.to_owned()).or_insert_with(|| self.default(value));
        }
        let mut passed = Settings::default();
        for (name, given) in all {
            match scope.meaning(&name, &given.value) {
                Ok(Meaning::Key(key, text)) if !self.cx.has(&format!("{path}.{key}")) => {
                    self.cx.spans.insert(format!("{path}.{key}"), given.range.clone());
                    key_by_name::set(table, key, &text).unwrap_or_else(|why| self.refuse(&name, &given, why));
                }
                Ok(Meaning::Passed) => {
                    self.cx.spans.insert(format!("{path}.settings.{name}"), given.range);
                    passed.set(&name, given.value);
                }
                Ok(_) => {}
                Err(why) => self.refuse(&name, &given, why),
            }
        }
        *table.settings().0 = passed;
    }
}

/// The timeouts that apply where a file gives none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Defaults {
    /// Shortened, so that a brief run sees several failovers.
    #[default]
    Short,
    /// Those of Apache Kafka 4.1 and its Java clients.
    Kafka,
}

word_value! {
    Defaults, "\"short\" or \"kafka\"", { "short" => Defaults::Short, "kafka" => Defaults::Kafka };
}
