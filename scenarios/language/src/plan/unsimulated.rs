//! Which of the settings that the simulator lacks can change the result of a run that predicts Kafka.
//!
//! Most cannot: threads, metrics, security, and the details of features that need Kafka anyway. A few can, with some
//! values and in some plans. A world that lacks one of those refuses the plan.

use std::collections::BTreeSet;

use tribunal_common::settings::{self, Setting, items};
use tribunal_contract::Span;

use crate::settings::Scope;
use crate::settings::names::{CLIENT_IGNORED, is_connect_timeout};
use crate::syntax::setting_table::{CLIENT_RACK, Settings};
use crate::{Action, Commit, Plan, Protocol, Scenario, Topic, Workload};

/// How the names begin of settings that can change a result, but whose values no world takes.
const ALWAYS_NOTED: [&str; 5] =
    ["authorizer.", "interceptor.", "partitioner.", "remote.log.storage.system.enable", "zookeeper.session."];
/// The connections that a broker or client may hold to one broker, such as for metadata, records and a coordinator.
const CONNECTIONS_PER_NODE: u32 = 4;
/// An index of this size is full only after 32 MiB of records.
const AMPLE_INDEX_BYTES: f64 = 65_536.0;
/// A shorter delay of a failover is less than the difference between two seeds.
const NOTICEABLE_MS: f64 = 1_000.0;
const MIB: f64 = 1_048_576.0;

impl Scenario {
    /// Whether it has a setting for which the simulator may refuse one of its plans.
    pub fn has_unsimulated_settings(&self) -> bool {
        let has_any =
            |scope: Scope, given: &Settings| given.0.iter().any(|(name, value)| scope.uses(name, value) == Ok(false));
        let of_brokers = has_any(Scope::Broker, &self.cluster.settings);
        let of_topics = self.topics.iter().any(|topic| has_any(Scope::Topic, &topic.settings));
        let of_clients = self.workloads.iter().any(|workload| has_any(workload.scope(), &workload.client_settings()));
        self.cluster.predicts_kafka() && (of_brokers || of_topics || of_clients)
    }
}

impl Plan {
    /// The sorted names of the given settings without an effect. `has` says whether the brokers have one that the simulator lacks.
    pub fn settings_without_effect(&self, has: impl Fn(&Setting) -> bool) -> Vec<String> {
        let brokers_have = |scope: Scope, name: &str| scope.known(name).is_some_and(&has);
        let mut names = BTreeSet::from_iter(self.cluster.ignored_settings.iter().cloned());
        let of_topics = self.topics.iter().map(|topic| (Scope::Topic, &topic.settings));
        for (scope, settings) in of_topics.chain([(Scope::Broker, &self.cluster.settings)]) {
            for (name, value) in &settings.0 {
                let is_left_out = scope == Scope::Broker && !self.cluster.applies(name);
                let is_unsimulated = is_left_out || scope.uses(name, value) == Ok(false);
                if is_unsimulated && !brokers_have(scope, name) {
                    names.insert(name.clone());
                }
            }
        }
        // A client's rack matters only to brokers that select a replica for it to fetch from.
        let selects_replicas = brokers_have(Scope::Broker, "replica.selector.class");
        if !selects_replicas && self.workloads.iter().any(|workload| workload.rack().is_some()) {
            names.insert(CLIENT_RACK.to_owned());
        }
        // Without a driver no client library runs, so of its settings only a timeout for connecting can apply.
        let is_applied = |name: &str| is_connect_timeout(name) && self.cluster.applies(name);
        for workload in self.workloads.iter().filter(|workload| workload.driver().is_none()) {
            names.extend(workload.settings_of_library().0.into_keys().filter(|name| !is_applied(name)));
        }
        names.into_iter().collect()
    }

    /// The settings of brokers and topics that the simulator lacks and that can change this plan's result. Each comes with its
    /// path in the file.
    pub fn decisive_unsimulated_settings(&self) -> Vec<(String, &'static Setting)> {
        let mut decisive = Vec::new();
        if !self.cluster.predicts_kafka() {
            return decisive;
        }
        for (name, value) in &self.cluster.settings.0 {
            let Some(setting) = settings::broker(name) else { continue };
            if self.is_decisive(setting, value, &self.topics) == Some(true) {
                decisive.push((format!("cluster.settings.{name}"), setting));
            }
        }
        for (index, topic) in self.topics.iter().enumerate() {
            for (name, value) in &topic.settings.0 {
                let Some(setting) = settings::topic(name) else { continue };
                if self.is_decisive(setting, value, std::slice::from_ref(topic)) == Some(true) {
                    decisive.push((format!("topic[{index}].settings.{name}"), setting));
                }
            }
        }
        decisive
    }

    /// Whether a value can change the result, if it applies to these topics. `None` for a setting that never can, or that the
    /// simulator has.
    fn is_decisive(&self, setting: &Setting, value: &str, topics: &[Topic]) -> Option<bool> {
        // A value that is no number is neither above nor below any limit.
        let number = |text: &str| text.trim().parse::<f64>().unwrap_or(f64::NAN);
        let (given, default) = (number(value), number(setting.default.unwrap_or_default()));
        let is_off = value.eq_ignore_ascii_case("false");
        let has_faults = !self.faults.is_empty();
        let compacts = || topics.iter().any(|topic| topic.cleanup.compacts());
        Some(match setting.name {
            "add.partitions.to.txn.retry.backoff.max.ms" | "add.partitions.to.txn.retry.backoff.ms" => {
                given > default && self.workloads.iter().any(is_transactional)
            }
            "connections.max.idle.ms" => self.is_shorter_than_failover(given),
            "controller.quorum.append.linger.ms" | "controller.quorum.election.backoff.max.ms" => {
                has_faults && given > default + NOTICEABLE_MS
            }
            "controller.socket.timeout.ms"
            | "initial.broker.registration.timeout.ms"
            | "server.max.startup.time.ms" => has_faults && self.is_shorter_than_failover(given),
            "delete.topic.enable" => is_off && self.has_action(|action| matches!(action, Action::RecreateTopic(_))),
            "file.delete.delay.ms" => {
                given != default && self.has_action(|action| matches!(action, Action::FullDisk(_)))
            }
            "group.coordinator.append.linger.ms" => {
                given > default && self.workloads.iter().any(|workload| matches!(workload, Workload::Group(_)))
            }
            "group.coordinator.rebalance.protocols" => {
                let needs_it =
                    |one: &Workload| matches!(one, Workload::Group(own) if own.protocol != Protocol::Classic);
                self.workloads.iter().any(needs_it) && !items(value).any(|name| name.eq_ignore_ascii_case("consumer"))
            }
            "log.cleaner.enable" => is_off && compacts(),
            "log.cleaner.io.max.bytes.per.second" => given < MIB && compacts(),
            "log.cleaner.threads" => given == 0.0 && compacts(),
            "log.index.size.max.bytes" | "segment.index.bytes" => given < AMPLE_INDEX_BYTES,
            "log.roll.jitter.hours" => self.is_roll_within_jitter(given * 3_600_000.0, topics),
            "log.roll.jitter.ms" | "segment.jitter.ms" => self.is_roll_within_jitter(given, topics),
            "max.connection.creation.rate" | "max.connections" => {
                given < f64::from(CONNECTIONS_PER_NODE) * f64::from(self.connecting_nodes())
            }
            "max.connections.per.ip" => given < f64::from(CONNECTIONS_PER_NODE),
            "replica.socket.receive.buffer.bytes" | "socket.receive.buffer.bytes" | "socket.send.buffer.bytes" => {
                given != default && self.is_slowed_by_socket_buffer(given)
            }
            "replica.selector.class" => self.workloads.iter().any(|workload| workload.rack().is_some()),
            "socket.request.max.bytes" => self.workloads.iter().any(|workload| match workload {
                Workload::Producer(own) => {
                    // A producer fills no request beyond 1 MiB, unless a single record is larger.
                    let fullest_request = MIB.min(own.max_request_size as f64);
                    given < fullest_request.max(own.value_size.max as f64)
                }
                Workload::Consumer(_) | Workload::Group(_) | Workload::Registry(_) => false,
            }),
            _ => return None,
        })
    }

    /// The first setting of a built-in client that only client libraries have, and that can change this plan's result.
    pub fn decisive_library_setting(&self) -> Option<&'static str> {
        const API_TIMEOUT: &str = "default.api.timeout.ms";
        const MAX_IDLE: &str = "connections.max.idle.ms";
        let built_in = self.workloads.iter().filter(|one| self.cluster.predicts_kafka() && one.driver().is_none());
        for workload in built_in {
            let given = workload.client_settings();
            let is_short = |name| given.get(name).is_some_and(|millis| self.is_shorter_than_failover(millis));
            let awaits_commits = matches!(workload, Workload::Group(own) if own.commit != Commit::Auto);
            if awaits_commits && !self.faults.is_empty() && is_short(API_TIMEOUT) {
                return Some(API_TIMEOUT);
            }
            if !self.faults.is_empty() && is_short(MAX_IDLE) {
                return Some(MAX_IDLE);
            }
            let buffer = match workload {
                Workload::Producer(_) => "send.buffer.bytes",
                _ => "receive.buffer.bytes",
            };
            if given.get(buffer).is_some_and(|bytes| self.is_slowed_by_socket_buffer(bytes)) {
                return Some(buffer);
            }
        }
        None
    }

    /// Those of [`Plan::settings_without_effect`] that a user must know of.
    pub fn settings_to_note(&self, has: impl Fn(&Setting) -> bool) -> Vec<String> {
        let mut names = self.settings_without_effect(has);
        names.retain(|name| !self.cluster.predicts_kafka() || self.may_matter(name));
        names
    }

    /// Whether a setting without an effect needs a note: it may change the result, but the run is not refused for it.
    fn may_matter(&self, name: &str) -> bool {
        if ALWAYS_NOTED.iter().any(|start| name.starts_with(start)) {
            return true;
        }
        if settings::is_of_deployment(name) {
            return false;
        }
        if let Some((known, value)) = Scope::Broker.known(name).zip(self.cluster.settings.0.get(name)) {
            // The plan does not say what a user's program does.
            let has_programs = !self.live.commands().is_empty();
            let is_changed = known.default != Some(value);
            return match self.is_decisive(known, value, &self.topics) {
                Some(true) => true,
                Some(false) => has_programs && is_changed,
                None => false,
            };
        }
        // A run is refused for a topic's setting that can change its result.
        if self.topics.iter().any(|topic| topic.settings.0.contains_key(name)) {
            return false;
        }
        // What remains is a client's setting, a name that Kafka does not have, or a value that a run cannot take.
        !CLIENT_IGNORED.split(' ').any(|start| name.starts_with(start))
    }

    fn has_action(&self, is_meant: impl Fn(&Action) -> bool) -> bool {
        self.faults.iter().any(|fault| is_meant(&fault.action))
    }

    /// Whether a timeout ends before a dead broker is replaced. A negative one never ends.
    fn is_shorter_than_failover(&self, millis: f64) -> bool {
        let failover: Span = self.cluster.session_timeout + self.cluster.heartbeat_interval;
        (0.0..failover.as_millis() as f64).contains(&millis)
    }

    /// Whether the producers write more than a socket buffer holds in one round trip of the slowest link. TCP carries no more than
    /// that. A negative size leaves the choice to the operating system.
    fn is_slowed_by_socket_buffer(&self, buffer_bytes: f64) -> bool {
        let mut slowest = self.cluster.latency.max;
        for fault in &self.faults {
            if let Action::SlowLink(what) = &fault.action {
                slowest = slowest.max(what.latency.max);
            }
        }
        let round_trip_seconds = 2.0 * slowest.as_secs_f64();
        let written_per_second: f64 = self.workloads.iter().filter_map(value_bytes_per_second).sum();
        (0.0..written_per_second * round_trip_seconds).contains(&buffer_bytes)
    }

    /// Whether a jitter moves the time at which a segment of these topics rolls during the run.
    fn is_roll_within_jitter(&self, jitter_ms: f64, topics: &[Topic]) -> bool {
        let mut limits = topics.iter().filter_map(|topic| topic.segment_ms);
        jitter_ms > 0.0 && limits.any(|millis| millis <= self.duration.as_millis())
    }

    /// The brokers, controllers and clients.
    fn connecting_nodes(&self) -> u32 {
        let clients = self.workloads.iter().map(|workload| match workload {
            Workload::Consumer(own) => own.clients,
            Workload::Group(own) => own.members,
            Workload::Producer(own) => own.clients,
            Workload::Registry(own) => own.registries,
        });
        clients.fold(self.cluster.nodes(), u32::saturating_add)
    }
}

/// The mean load of a producer that has a rate.
fn value_bytes_per_second(workload: &Workload) -> Option<f64> {
    let Workload::Producer(producer) = workload else { return None };
    let rate = producer.rate?;
    let mean_size = f64::midpoint(producer.value_size.min.into(), producer.value_size.max.into());
    Some(mean_size * f64::from(rate.count) / rate.per.as_secs_f64())
}

fn is_transactional(workload: &Workload) -> bool {
    match workload {
        Workload::Group(own) => own.commit == Commit::Transaction,
        Workload::Producer(own) => own.transactional_id.is_some(),
        Workload::Consumer(_) | Workload::Registry(_) => false,
    }
}
