//! The settings of `[cluster]`, and those of `serve` that override them.

use super::{Given, Givens, MIN_INSYNC, Resolver, Scope, cap_min_insync, names};
use crate::settings::names::{BROKER_PREDICTED, is_connect_timeout};
use crate::syntax::keys::Clients;
use crate::syntax::setting_table::Overrides;
use crate::{Cluster, Live, Protocol, Workload};

impl Overrides {
    /// All that override `[cluster]`, with those of `[serve]`. A later one wins.
    pub fn with(&self, live: &Live) -> Vec<String> {
        self.file.iter().chain(live.serve.config.iter().flatten()).chain(&self.flags).cloned().collect()
    }
}

impl Resolver<'_> {
    /// Resolves `[cluster]`. Returns the settings that other tables may inherit.
    pub(super) fn brokers(&mut self, cluster: &mut Cluster, workloads: &[Workload], live: &Live) -> Givens {
        let mut all = self.given("cluster", Scope::Broker, cluster);
        // A plan has the results of these steps.
        if !self.cx.plan {
            self.add_overrides(&mut all, cluster, live);
            // The simulated clocks know nothing of the timestamps in a file, or of an application's.
            let has_file = workloads.iter().any(|one| matches!(one, Workload::Producer(one) if one.file.is_some()));
            if self.is_kafka && !has_file && self.cx.clients != Clients::Applications {
                all.entry("log.message.timestamp.after.max.ms".to_owned()).or_insert(self.default("3600000"));
            }
            if cluster.has_all_kafka_defaults() && !has_file {
                all.entry("log.retention.hours".to_owned()).or_insert(self.default("168"));
            }
        }
        if all.get("auto.leader.rebalance.enable").is_some_and(|given| given.value.eq_ignore_ascii_case("true")) {
            all.entry("leader.imbalance.check.interval.seconds".to_owned()).or_insert(self.default("300"));
        }
        let is_own = self.cx.has("cluster.offsets_min_insync");
        self.apply("cluster", Scope::Broker, cluster, all.clone());
        let replicas = cluster.broker_settings().get("offsets.topic.replication.factor");
        let replicas = replicas.unwrap_or(cluster.first_brokers().min(3));
        cap_min_insync(
            &mut cluster.offsets_min_insync,
            is_own,
            replicas,
            all.get(MIN_INSYNC).cloned(),
            &mut cluster.settings,
        );
        // Unless the setting has stayed, the cluster's key says it all.
        all.retain(|name, _| name != "log.flush.interval.messages" || cluster.settings.0.contains_key(name));
        all
    }

    /// Adds the overrides that the plan must know: its checks depend on the settings of topics, and a new cluster is formatted with
    /// its features. `serve` checks all overrides, and gives them to the brokers.
    fn add_overrides(&mut self, all: &mut Givens, cluster: &Cluster, live: &Live) {
        for setting in self.cx.overrides.with(live) {
            let Some((name, value)) = setting.split_once('=').map(|(name, value)| (name.trim(), value.trim())) else {
                continue;
            };
            if !(names::is_topic_default(name) || name == "transaction.version")
                || Scope::Broker.uses(name, value) != Ok(true)
            {
                continue;
            }
            let value = match (name, value.parse::<u32>()) {
                // `serve` warns of a factor that needs more brokers.
                ("default.replication.factor", Ok(replicas)) => {
                    replicas.min(cluster.first_brokers().max(1)).to_string()
                }
                // Brokers take smaller segments than the key.
                ("log.segment.bytes", Ok(bytes)) => bytes.max(1 << 10).to_string(),
                _ => value.to_owned(),
            };
            if let Some(key) = Scope::Broker.key(name) {
                self.cx.spans.remove(&format!("cluster.{key}"));
            }
            all.insert(
                name.to_owned(),
                Given {
                    value,
                    range: self.cx.span("serve.config"),
                    origin: Some("the broker settings of `serve`".to_owned()),
                },
            );
        }
    }

    /// Groups with the consumer protocol decide the brokers' session timeout and heartbeat interval, by keys that inherit them.
    pub(super) fn leave_sessions_to_groups(&mut self, cluster: &mut Cluster, workloads: &[Workload]) {
        let groups = workloads.iter().filter_map(|workload| match workload {
            Workload::Group(group) if group.protocol != Protocol::Classic => Some(group),
            _ => None,
        });
        for (name, decided) in [
            ("group.consumer.heartbeat.interval.ms", groups.clone().map(|group| group.heartbeat_interval).min()),
            ("group.consumer.session.timeout.ms", groups.map(|group| group.session_timeout).max()),
        ] {
            if let Some((decided, given)) = decided.zip(cluster.settings.span(name)) {
                cluster.settings.0.remove(name);
                self.ignored.extend((decided != given).then(|| name.to_owned()));
            }
        }
    }
}

impl Cluster {
    /// Whether its runs apply a broker setting that the simulator has.
    pub fn applies(&self, name: &str) -> bool {
        let needs_prediction = is_connect_timeout(name) || BROKER_PREDICTED.split(' ').any(|known| known == name);
        self.predicts_kafka() || !needs_prediction
    }
}
