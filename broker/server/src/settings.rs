//! The settings of brokers behind real sockets, by Kafka's names.

#[cfg(test)]
mod tests;
mod warnings;

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use tribunal_common::settings::{self, Support};
use tribunal_contract::Span;
use tribunal_core::{BrokerConfig, CREATE_TOPIC_TIMEOUT};
use tribunal_protocol::{Str, Uuid};

pub(crate) use self::warnings::warn_of_ignored;
use crate::ClusterConfig;

/// Kafka's defaults, except for the quorum's first wait: a cluster on one machine need not wait a second to learn that
/// there is no leader yet.
pub(crate) fn defaults() -> BrokerConfig {
    let mut cfg = BrokerConfig::new(0, Vec::new());
    cfg.election_timeout = Span::from_millis(100);
    // Kafka's default for new clusters.
    cfg.transactions.version = 2;
    cfg
}

/// Sets the defaults that depend on the number of brokers: topics get up to three replicas unless they say otherwise,
/// and stay writable while one of them is down.
pub fn cluster_defaults(config: &mut ClusterConfig) {
    let brokers = config.members.len() + config.elsewhere.len();
    let topic = &mut config.settings.topic;
    topic.replication_factor = brokers.min(3) as i16;
    config.settings.groups.topic_replication_factor = brokers.min(3) as i16;
    config.settings.transactions.topic_replication_factor = brokers.min(3) as i16;
    config.settings.transactions.topic_min_isr = brokers.min(2) as i32;
}

/// The cluster id of brokers that know each other only by the same list. It is the same in all their processes.
pub fn cluster_id_of(peers: &BTreeMap<i32, String>) -> Str {
    let half = |salt: u8| {
        let mut hasher = DefaultHasher::new();
        (salt, peers).hash(&mut hasher);
        u128::from(hasher.finish())
    };
    // It never begins with a dash: the first six bits are zero, which is an A.
    Str::from(Uuid((half(0) >> 6) << 64 | half(1)).to_string())
}

/// Names outside Kafka 4.1's table that are no typos: settings of plugins, of single listeners, and of Kafka 3. One that ends
/// with a dot is a prefix. They have no effect.
const FOREIGN: &str = "\
    allow.everyone.if.no.acl.found auto.include.jmx.reporter broker.id.generation.enable config.providers \
    config.providers. confluent. control.plane.listener.name controlled.shutdown.max.retries \
    controlled.shutdown.retry.backoff.ms delegation.token.master.key inter.broker.protocol.version \
    leader.imbalance.per.broker.percentage listener.name. log.message.downconversion.enable log.message.format.version \
    log.message.timestamp.difference.max.ms metrics.context. metrics.jmx. offsets.commit.required.acks password.encoder. \
    reserved.broker.max.id rlmm.config. rsm.config. super.users zookeeper.";

/// Settings that share a field. The last name of a family takes precedence, in whatever order they are
/// given.
const FAMILIES: &[&[&str]] = &[
    &["log.retention.hours", "log.retention.minutes", "log.retention.ms"],
    &["log.roll.hours", "log.roll.ms"],
    &["leader.imbalance.check.interval.seconds", "auto.leader.rebalance.enable"],
];

/// The names of all settings.
pub fn names() -> impl Iterator<Item = &'static str> {
    settings::BROKER.iter().map(|known| known.name)
}

/// Whether a setting is accepted without an effect.
pub fn is_ignored(name: &str) -> bool {
    let is_it = |known: &str| name == known || known.ends_with('.') && name.starts_with(known);
    settings::broker(name).map_or_else(|| FOREIGN.split(' ').any(is_it), settings::Setting::is_ignored)
}

/// Whether a value may hold a secret, and so must not be kept.
pub fn may_be_secret(name: &str, value: &str) -> bool {
    is_ignored(name) && settings::broker(name).is_none_or(|known| known.may_be_secret(value))
}

/// Checks one setting by itself.
///
/// # Errors
/// If it is unknown or its value is wrong. The reason does not repeat the value.
pub fn check(name: &str, value: &str) -> Result<(), WrongSetting> {
    apply(&mut defaults(), name, value)
}

fn apply(cfg: &mut BrokerConfig, name: &str, value: &str) -> Result<(), WrongSetting> {
    // Kafka's table lacks this setting of Redpanda.
    if name == CREATE_TOPIC_TIMEOUT {
        value.parse::<u32>().map_err(|_| WrongSetting::Value("Value must be a number of milliseconds".to_owned()))?;
        cfg.give(name, value);
        return Ok(());
    }
    let known = match settings::broker(name) {
        Some(known) if !matches!(known.support, Support::Flag(..)) => known,
        None if is_ignored(name) => return Ok(()),
        _ => return Err(WrongSetting::Unknown(name.to_owned())),
    };
    known.check(value).map_err(WrongSetting::Value)?;
    if let Support::Field(_, set) = known.support {
        set(cfg, value).map_err(|why| WrongSetting::Value(why.to_owned()))?;
    }
    cfg.given.retain(|(given, _)| *given != name);
    if !may_be_secret(name, value) {
        cfg.given.push((Str::from_static(known.name), Str::from(value)));
    }
    let family = FAMILIES.iter().flat_map(|family| family.iter().skip_while(|member| **member != name).skip(1));
    match family.filter_map(|stronger| Some((*stronger, cfg.given(stronger)?.to_owned()))).last() {
        Some((stronger, value)) => apply(cfg, stronger, &value),
        None => Ok(()),
    }
}

/// Applies settings of the form `NAME=VALUE`. If a name is given twice, the last value counts.
///
/// # Errors
/// If a setting is wrong, with the permitted values.
pub fn set_all<S: AsRef<str>>(config: &mut ClusterConfig, settings: &[S]) -> Result<(), WrongSetting> {
    let mut parsed = Vec::new();
    for setting in settings.iter().map(AsRef::as_ref) {
        let (name, value) = setting.split_once('=').ok_or_else(|| {
            WrongSetting::Value(format!("`{setting}` is not of the form NAME=VALUE, such as message.max.bytes=5242880"))
        })?;
        parsed.push((name.trim(), value.trim()));
    }
    for (name, value) in parsed {
        apply(&mut config.settings, name, value).map_err(|wrong| match wrong {
            WrongSetting::Value(why) => WrongSetting::Value(format!("`{value}` is not a value for {name}: {why}")),
            unknown => unknown,
        })?;
        match name {
            "connections.max.idle.ms" => {
                // A negative time means no limit, and so does one that no timer can hold.
                let nanos = value.parse::<u64>().ok().and_then(|millis| millis.checked_mul(1_000_000));
                config.max_idle = nanos.map_or(Duration::MAX, Duration::from_nanos);
            }
            "socket.request.max.bytes" => config.max_frame = value.parse().unwrap_or(config.max_frame),
            _ => {}
        }
    }
    let (wait, lag) = (config.settings.replica_fetch_wait, config.settings.replica_lag);
    if wait > lag {
        let why = format!(
            "replica.fetch.wait.max.ms ({}) must not be above replica.lag.time.max.ms ({}): \
             followers would leave the ISR while they wait",
            wait.as_millis(),
            lag.as_millis()
        );
        return Err(WrongSetting::Value(why));
    }
    Ok(())
}

/// The reason that settings were not applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WrongSetting {
    /// There is no setting of this name.
    Unknown(String),
    /// The setting does not permit the value. The text says what it permits.
    Value(String),
}

/// Applies one `NAME=VALUE`.
///
/// # Errors
/// Those of [`set_all`], as a sentence.
pub fn set(config: &mut ClusterConfig, setting: &str) -> Result<(), String> {
    set_all(config, &[setting]).map_err(|wrong| match wrong {
        WrongSetting::Unknown(name) => format!("there is no setting `{name}`"),
        WrongSetting::Value(why) => why,
    })
}
