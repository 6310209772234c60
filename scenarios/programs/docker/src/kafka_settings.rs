//! What the variables of a Kafka container say of its broker and its cluster.

use std::collections::BTreeMap;

use tribunal_common::settings;
use tribunal_contract::Span;
use tribunal_hosts::Programs;
use tribunal_language::ImageKind;
use tribunal_language::settings::Scope;

use crate::container::{Container, Kind, variables};
use crate::redpanda;
use crate::run::Run;

/// The beginnings of the settings with which every Testcontainers module makes a single broker work.
pub(crate) const OF_ONE_BROKER: [&str; 5] = [
    "controller.",
    "log.flush.interval.messages",
    "offsets.topic.",
    "share.coordinator.state.",
    "transaction.state.log.",
];

pub(crate) fn is_redpanda(container: &Container) -> bool {
    container.kind() == Kind::Known(ImageKind::Redpanda)
}

/// The container's variables that name a setting of Kafka, by that name.
pub(crate) fn named_settings(container: &Container) -> BTreeMap<String, String> {
    let name = |variable: &str| {
        Some(variable.strip_prefix("KAFKA_")?.trim_start_matches("CFG_").to_lowercase().replace('_', "."))
    };
    variables(&container.config).into_iter().filter_map(|(variable, value)| Some((name(&variable)?, value))).collect()
}

/// The listeners other than the controller's, each with whether it has TLS or SASL, and its port.
pub(crate) fn listeners(settings: &BTreeMap<String, String>) -> Vec<(&str, bool, u16)> {
    let list = |name: &str| settings.get(name).into_iter().flat_map(|all| all.split(',')).map(str::trim);
    let given = if settings.contains_key("listeners") { list("listeners") } else { list("advertised.listeners") };
    let all = given.filter_map(|listener| {
        let (name, address) = listener.split_once("://")?;
        let mapped = list("listener.security.protocol.map").find_map(|pair| pair.strip_prefix(name)?.strip_prefix(':'));
        let is_secured = ["SASL", "SSL"].iter().any(|start| mapped.unwrap_or(name).to_uppercase().starts_with(start));
        Some((name, is_secured, address.rsplit(':').next()?.parse().ok()?))
    });
    all.filter(|(name, ..)| list("controller.listener.names").all(|other| other != *name)).collect()
}

/// Whether our brokers use a setting. `None` if it is unknown, or has Kafka's default.
pub(crate) fn takes_effect(name: &str, value: &str) -> Option<bool> {
    let is_set = settings::broker(name)?.default != Some(value) || name.ends_with("replication.factor");
    is_set.then(|| Scope::Broker.uses(name, value) == Ok(true))
}

/// Those of the settings that the run's brokers do not have. `None` if the run must end, to begin again with them.
pub(crate) async fn lacking_settings_or_restart(
    run: Option<&dyn Run>,
    mut lacking: Vec<String>,
    is_first: bool,
) -> Option<Vec<String>> {
    let given = match run {
        Some(run) => run.given_settings().await,
        None => Vec::new(),
    };
    lacking.retain(|setting| !given.contains(setting));
    // The delay is short by default, and a new start would gain nothing.
    let delay = match run {
        Some(run) => run.rebalance_delay().await,
        None => Span::ZERO,
    };
    lacking.retain(|setting| setting != "group.initial.rebalance.delay.ms=0" || delay >= Span::from_millis(1_000));
    let is_open = |setting: &&String| given.iter().all(|own| own.split('=').next() != setting.split('=').next());
    let new = Vec::from_iter(lacking.iter().filter(is_open).cloned());
    let Some(programs) = Programs::current().filter(|_| !new.is_empty() && is_first) else { return Some(lacking) };
    // The next start goes on from here, and so does not build the program again.
    programs.processes.borrow_mut().save_start();
    programs.wanted_settings.replace(new);
    None
}

/// The broker settings that differ from Kafka's defaults, as `NAME=VALUE`: those that the brokers have, and the others.
pub(crate) fn broker_settings(container: &Container) -> [Vec<String>; 2] {
    if is_redpanda(container) {
        return [redpanda::broker_settings(container), Vec::new()];
    }
    let mut all = [Vec::new(), Vec::new()];
    for (name, value) in named_settings(container) {
        let is_own = !settings::is_of_deployment(&name) && !OF_ONE_BROKER.iter().any(|start| name.starts_with(start));
        if let Some(is_used) = takes_effect(&name, &value).filter(|_| is_own) {
            all[usize::from(!is_used)].push(if is_used { format!("{name}={value}") } else { name });
        }
    }
    all
}

/// What the containers of one cluster have in common, and the number of its brokers if that tells it.
pub(crate) fn cluster_of(container: &Container) -> Option<(String, usize)> {
    let own = named_settings(container);
    let shared = ["controller.quorum.voters", "controller.quorum.bootstrap.servers", "zookeeper.connect"]
        .iter()
        .find_map(|name| own.get(*name))?;
    let is_voter = own.get("process.roles").is_some_and(|roles| roles.contains("controller"));
    let size = if is_voter { shared.split(',').count() } else { 1 };
    let is_local = ["127.0.0.1", "localhost"].iter().any(|name| shared.contains(name));
    (size > 1 || !is_local && !is_voter).then(|| (shared.clone(), size))
}

pub(crate) fn node_id(container: &Container) -> Option<u32> {
    let own = named_settings(container);
    own.get("node.id").or(own.get("broker.id"))?.parse().ok()
}

/// The ids of the brokers of a container's cluster, which has so many.
pub(crate) fn node_ids(container: &Container, brokers: usize) -> Vec<u32> {
    let voters = cluster_of(container).unwrap_or_default().0;
    let given = match brokers {
        1 => Vec::from_iter(node_id(container)),
        _ => voters.split(',').filter_map(|voter| voter.trim().split_once('@')?.0.parse().ok()).collect(),
    };
    if given.len() == brokers { given } else { (1..).take(brokers).collect() }
}
