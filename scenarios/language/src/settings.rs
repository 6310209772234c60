//! Settings by Kafka's names: `settings`, `settings_file` and `defaults = "kafka"`.
//!
//! A setting that has a key becomes that key, so checks and plans know only one form. A key wins over `settings`, which wins over
//! `settings_file`, which wins over `defaults`. Other settings of brokers and topics stay by name, because real brokers have them
//! all. Values of addresses, folders, security and plugins are dropped, so no secret reaches a plan.

mod brokers;
mod client_files;
mod defaults;
mod error;
mod file;
pub(crate) mod libraries;
pub(crate) mod names;
mod topics;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use self::names::Meaning;
use crate::syntax::key_by_name;
use crate::syntax::keys::Context;
use crate::syntax::setting_table::Configurable;
use crate::{Cluster, Expect, Live, Protocol, Topic, Workload};

pub use self::error::SettingError;
pub use self::names::{Scope, is_name, of_topics};
pub use crate::syntax::setting_table::{Overrides, Settings};

/// The time after which a broker or client gives up a first attempt to connect.
pub const CONNECT_TIMEOUT: &str = "socket.connection.setup.timeout.ms";
/// The upper limit of that time.
pub const LONGEST_CONNECT_TIMEOUT: &str = "socket.connection.setup.timeout.max.ms";
const MIN_INSYNC: &str = "min.insync.replicas";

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
    predicts_kafka: bool,
    /// Whether the file has any setting by Kafka's name.
    has_settings: bool,
    /// Whether the table that is being resolved names a client, whose library may have settings of its own.
    has_client: bool,
    ignored: BTreeSet<String>,
    /// The paths of the keys and settings that have Kafka's default because the file leaves them out.
    assumed: BTreeSet<String>,
    files: file::Files,
}

/// Turns settings and defaults into keys.
pub(crate) fn resolve(
    cx: &mut Context,
    cluster: &mut Cluster,
    topics: &mut [Topic],
    workloads: &mut [Workload],
    expect: &mut Expect,
    live: &Live,
) {
    crate::cluster::assignment::complete(cx, cluster, topics);
    cluster.complete_purpose(cx);
    cluster.complete_release(cx);
    let is_kafka = cluster.has_kafka_timeouts();
    let ignored = BTreeSet::from_iter(cluster.ignored_settings.drain(..));
    let mut resolver = Resolver {
        cx,
        is_kafka,
        predicts_kafka: cluster.predicts_kafka(),
        has_settings: false,
        has_client: false,
        ignored,
        assumed: BTreeSet::new(),
        files: file::Files::new(),
    };
    let of_brokers = resolver.brokers(cluster, workloads, live);
    resolver.topics(topics, cluster, &of_brokers);
    for (index, workload) in workloads.iter_mut().enumerate() {
        let path = format!("workload[{index}]");
        resolver.has_client = resolver.cx.has(&format!("{path}.client"));
        let (scope, has_file) = (workload.scope(), workload.has_settings_file());
        let has_partitioner = resolver.cx.has(&format!("{path}.partitioner"));
        match workload {
            Workload::Producer(producer) => {
                let own = producer.transaction_timeout;
                resolver.table(&path, scope, producer);
                if producer.transactional_id.is_none() {
                    producer.transaction_timeout = own;
                }
            }
            Workload::Consumer(consumer) => resolver.table(&path, scope, consumer),
            Workload::Group(group) => {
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
        if has_file {
            resolver.complete_client_file(&path, workload, cluster);
        }
        if let Workload::Producer(producer) = workload
            && !has_partitioner
        {
            // The records of a file are read later, and that step must know that the key is not written.
            resolver.cx.spans.remove(&format!("{path}.partitioner"));
            if producer.file.is_none() {
                producer.stick_without_keys();
            }
        }
    }
    resolver.leave_sessions_to_groups(cluster, workloads);
    if is_kafka || resolver.has_settings {
        defaults::allow_for_timeouts(resolver.cx, cluster, workloads, &mut expect.eventually);
    }
    if !is_kafka {
        libraries::note_unwritten_bounds(resolver.cx, expect);
    }
    if cluster.leaves_defaults_to_libraries() {
        libraries::note_unwritten(resolver.cx, &resolver.assumed, workloads);
    }
    cluster.ignored_settings = Vec::from_iter(resolver.ignored);
}

/// Caps a key for `min.insync.replicas` at the number of replicas, as Kafka does. Brokers get the given value.
fn cap_min_insync(key: &mut u32, is_own: bool, replicas: u32, given: Option<Given>, settings: &mut Settings) {
    let replicas = replicas.max(1);
    if !is_own {
        *key = replicas.min(*key);
    }
    if let Some(given) =
        given.filter(|given| *key == replicas && given.value.parse().is_ok_and(|least: u32| least > replicas))
    {
        settings.set(MIN_INSYNC, given.value);
    }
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
    fn table(&mut self, path: &str, scope: Scope, table: &mut impl Configurable) {
        let all = self.given(path, scope, table);
        self.apply(path, scope, table, all);
    }

    fn meaning(&self, scope: Scope, name: &str, value: &str) -> Result<Meaning, SettingError> {
        Ok(match scope.meaning(name, value)? {
            meaning if matches!(scope, Scope::Broker | Scope::Topic) => meaning,
            Meaning::Key("partitioner", _) if !self.predicts_kafka => Meaning::Ignored,
            Meaning::Ignored if libraries::is_kept(name, value, false) => Meaning::Unsimulated,
            // A file often has the settings of producers and consumers together.
            Meaning::Unknown
                if self.has_client && !names::is_of_clients(name) && libraries::is_kept(name, value, true) =>
            {
                Meaning::Unsimulated
            }
            meaning => meaning,
        })
    }

    fn default(&self, value: &str) -> Given {
        Given { value: value.to_owned(), range: self.cx.span("cluster.defaults"), origin: None }
    }

    /// The valid settings of a table that have an effect in any world.
    fn given(&mut self, path: &str, scope: Scope, table: &mut impl Configurable) -> Givens {
        let (settings, file) = table.settings();
        let mut all = self.read_file(path, file.take(), scope).unwrap_or_else(|why| {
            self.cx.error_at(&format!("{path}.settings_file"), "cannot read the settings", why.to_string());
            Givens::new()
        });
        for (name, value) in std::mem::take(&mut settings.0) {
            let given = Given { value, range: self.cx.span(&format!("{path}.settings.{name}")), origin: None };
            all.insert(name, given);
        }
        self.has_settings |= !all.is_empty();
        all.retain(|name, given| {
            match self.meaning(scope, name, &given.value) {
                Err(why) => self.refuse(name, given, why),
                // A suggestion costs far more than reading a name.
                Ok(Meaning::Unknown) if self.cx.is_full() => {}
                Ok(Meaning::Unknown) => self.cx.error(
                    given.range.clone(),
                    format!("unknown setting `{name}`"),
                    scope.unknown(name).to_string(),
                ),
                Ok(Meaning::Ignored) => drop(self.ignored.insert(name.clone())),
                Ok(_) => return true,
            }
            false
        });
        all
    }

    fn refuse(&mut self, name: &str, given: &Given, why: impl std::fmt::Display) {
        let origin = given.origin.as_ref().map_or(String::new(), |origin| format!(" in {origin}"));
        self.cx.error(given.range.clone(), format!("a wrong value of `{name}`{origin}"), why.to_string());
    }

    fn apply(&mut self, path: &str, scope: Scope, table: &mut impl Configurable, mut all: Givens) {
        for (name, value) in defaults::of(scope).filter(|_| self.is_kafka) {
            if all.contains_key(name) {
                continue;
            }
            all.insert(name.to_owned(), self.default(value));
            let place = match scope.key(name) {
                Some(key) => format!("{path}.{key}"),
                None => format!("{path}.settings.{name}"),
            };
            if !self.cx.has(&place) {
                self.assumed.insert(place);
            }
        }
        let mut passed = Settings::default();
        for (name, given) in all {
            match self.meaning(scope, &name, &given.value) {
                Ok(Meaning::Key(key, text)) if !self.cx.has(&format!("{path}.{key}")) => {
                    self.cx.spans.insert(format!("{path}.{key}"), given.range.clone());
                    key_by_name::set(table, key, &text).unwrap_or_else(|why| self.refuse(&name, &given, why));
                }
                Ok(Meaning::Inexact(key, text)) => {
                    let (at, mut changed) = (format!("{path}.{key}"), table.clone());
                    if let Some(text) = &text {
                        key_by_name::set(&mut changed, key, text).unwrap_or_else(|why| self.refuse(&name, &given, why));
                    }
                    // A plan has both, so the setting stays as long as the key agrees with it.
                    if !self.cx.has(&at) || text.is_some() && changed == *table {
                        *table = changed;
                        self.cx.spans.entry(at).or_insert(given.range);
                        passed.set(&name, if given.value.starts_with('-') { "-1" } else { &given.value });
                    }
                }
                Ok(Meaning::Passed | Meaning::Unsimulated) => {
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
