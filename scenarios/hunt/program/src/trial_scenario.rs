//! What the user's scenario allows a trial to do.

use std::time::Duration;

use toml_edit::{DocumentMut, table, value};
use tribunal_contract::SortedSet;
use tribunal_language::internal::{Circumstance, Workload};
use tribunal_service::copies::replaceable;

use crate::Options;
use crate::targets::Injection;

/// The `[cluster]` keys that decide how long a failover takes.
const QUICK_FAILOVER: [(&str, &str); 3] =
    [("session_timeout", "1s"), ("heartbeat_interval", "100ms"), ("fetch_timeout", "1s")];

/// The keys whose defaults are shorter than Kafka's, with Kafka's values and the beginning of their settings' names.
const KAFKA_TIMEOUTS: [(&str, &str, &str); 4] = [
    ("session_timeout", "9s", "broker."),
    ("heartbeat_interval", "2s", "broker."),
    ("replica_lag", "30s", "replica."),
    ("rebalance_delay", "3s", "group.initial."),
];

impl Options {
    pub(crate) fn is_simulated(&self) -> bool {
        self.template.simulated.is_some()
    }

    /// Whether the program has a command, on the command line or in its scenario.
    pub(crate) fn has_command(&self) -> bool {
        !self.command.is_empty() || self.template.scenario.live().serve.command.is_some()
    }

    /// A simulated trial waits for Kafka's own timeouts, unless something that the user wrote may depend on others.
    pub(crate) fn with_kafka_timeouts(&self, text: &str) -> DocumentMut {
        let (mut document, given) =
            (text.parse::<DocumentMut>().expect("the template has written it as TOML"), &self.template.scenario);
        let is_set = |(key, _, setting): &(&str, &str, &str)| {
            given.sets(&format!("cluster.{key}"))
                || given.live().serve.config.iter().flatten().any(|own| own.starts_with(setting))
        };
        let has_own = ["defaults", "settings", "settings_file"].iter().any(|key| given.sets(&format!("cluster.{key}")));
        if given.plan.faults.is_empty() && !has_own && !KAFKA_TIMEOUTS.iter().any(is_set) {
            KAFKA_TIMEOUTS.iter().for_each(|(key, time, _)| document["cluster"].or_insert(table())[key] = value(*time));
        }
        document
    }

    /// The scenario of a trial. In real time its failovers are quick, unless something that the user wrote may depend on the
    /// timeouts.
    pub(crate) fn scenario(&self, schedule: &[Injection], timeout: Duration) -> String {
        let (text, given) = (self.template.with(schedule, timeout), &self.template.scenario);
        if self.is_simulated() {
            let mut document = self.with_kafka_timeouts(&text);
            for index in 0..given.live().apps.len() {
                document["app"][index]["expire_sessions"].or_insert(value(false));
            }
            return document.to_string();
        }
        let mut settings = given.live().serve.config.iter().flatten();
        let mut keys = QUICK_FAILOVER.iter().map(|(key, _)| *key).chain(["election_timeout", "settings"]);
        if !given.plan.faults.is_empty()
            || self.serve_flags.iter().any(|flag| flag.starts_with("--world"))
            || settings.any(|setting| setting.starts_with("broker.") || setting.starts_with("controller."))
            || keys.any(|key| given.sets(&format!("cluster.{key}")))
        {
            return text;
        }
        let mut document: DocumentMut = text.parse().expect("the template has written it as TOML");
        for (key, time) in QUICK_FAILOVER {
            document["cluster"].or_insert(table())[key] = value(time);
        }
        document.to_string()
    }

    /// Whether the program is a service whose input can be continued.
    pub(crate) fn can_feed(&self) -> bool {
        let (scenario, workloads) = (&self.template.scenario, &self.template.scenario.plan.workloads);
        let can_continue = |workload: &Workload| match workload {
            Workload::Producer(of) => {
                of.file.is_none() || replaceable(&scenario.live().deliveries, &of.topic).is_some()
            }
            _ => false,
        };
        !self.has_command()
            && scenario.plan.faults.is_empty()
            && !scenario.serving.probes
            && (!workloads.is_empty() || scenario.live().deliveries.iter().any(|one| one.from_command.is_some()))
            && workloads.iter().all(can_continue)
    }

    /// Whether `skip_faults` of an app that `is_meant` names this.
    pub(crate) fn rules_out(&self, what: Circumstance, is_meant: impl Fn(&str) -> bool) -> bool {
        self.template
            .scenario
            .live()
            .apps
            .iter()
            .any(|app| is_meant(&app.name) && app.never.iter().flatten().any(|one| *one == what))
    }

    /// The topics that the deliveries compare.
    pub(crate) fn checked_topics(&self) -> SortedSet<String> {
        let deliveries = self.template.scenario.live().deliveries.iter();
        deliveries.flat_map(|one| [&one.from, &one.to].into_iter().chain(&one.dead_letters)).cloned().collect()
    }

    /// Whether the check between two episodes sees all that the final check sees of the service.
    pub(crate) fn checks_each_episode(&self) -> bool {
        let live = self.template.scenario.live();
        !live.deliveries.is_empty() && live.apps.iter().all(|app| app.verify.is_none())
    }
}
