//! Which settings a client library gets: those that the file has, and those without which a workload cannot be checked.
//!
//! For the others it keeps its own defaults, so a plan leaves their keys out too. Bounds need some value, and take Kafka's.

use std::collections::BTreeSet;

use tribunal_contract::Span;

use super::names::is_connect_timeout;
use super::{Scope, defaults};
use crate::syntax::key_by_name;
use crate::syntax::keys::{Context, Keys};
use crate::syntax::setting_table::{CLIENT_RACK, Settings};
use crate::{Client, Commit, Expect, Protocol, Unwritten, Workload};

/// The settings that say what a workload promises. A library always gets them.
const OF_PROMISES: [&str; 9] = [
    "acks",
    "auto.offset.reset",
    "enable.auto.commit",
    "enable.idempotence",
    "group.instance.id",
    "group.protocol",
    "group.remote.assignor",
    "isolation.level",
    "transactional.id",
];

/// How the names of settings begin that libraries have and our client lacks.
const OF_LIBRARIES: &str = "allow.auto. check.crcs client.dns. compression. connections. default.api. enable.metrics. \
    exclude.internal. metadata.max.idle. metadata.recovery. receive.buffer. send.buffer. socket.";
/// Parts of the names of addresses, files, plugins and secrets.
const OF_DEPLOYMENT: &str =
    "auth broker.list class credential host key location pass path plugin pwd sasl secret server ssl token url user";

/// Whether a client setting that the simulator lacks stays in the plan for a library. With `any_name` it may be one of the
/// library's own.
pub(super) fn is_kept(name: &str, value: &str, any_name: bool) -> bool {
    let is_plain = |text: &str| {
        text.len() <= 64 && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "._-,".contains(c))
    };
    let is_own = any_name && (name.contains('.') || name == "debug");
    (is_own || OF_LIBRARIES.split(' ').any(|start| name.starts_with(start)))
        && is_plain(name)
        && is_plain(value)
        && !OF_DEPLOYMENT.split(' ').any(|part| name.contains(part))
}

/// Notes what a file lacks, once its settings have become keys. The `assumed` paths have got Kafka's default since.
pub(super) fn note_unwritten(cx: &Context, assumed: &BTreeSet<String>, workloads: &mut [Workload]) {
    for (index, workload) in workloads.iter_mut().enumerate() {
        workload.leave_to_library(|key| {
            let path = format!("workload[{index}].{key}");
            assumed.contains(&path) || !cx.has(&path)
        });
        let is_assumed = |name: &&str| assumed.contains(&format!("workload[{index}].settings.{name}"));
        let names = Vec::from_iter(workload.scope().passed().filter(is_assumed));
        if let Some((_, unwritten)) = workload.settings_and_unwritten() {
            unwritten.settings = names;
        }
    }
}

/// Notes the bounds that a file lacks. With the short timeouts, they do not allow for those of a library yet.
pub(super) fn note_unwritten_bounds(cx: &Context, expect: &mut Expect) {
    let bounds = ["consume_within", "group_within"].into_iter();
    expect.unwritten.keys = bounds.filter(|key| !cx.has(&format!("expect.eventually.{key}"))).collect();
}

impl Workload {
    /// The kind of table whose settings it takes.
    pub(crate) fn scope(&self) -> Scope {
        match self {
            Workload::Consumer(_) | Workload::Registry(_) => Scope::Consumer,
            Workload::Group(group) if group.commit == Commit::Transaction => Scope::Pipeline,
            Workload::Group(_) => Scope::Group,
            Workload::Producer(_) => Scope::Producer,
        }
    }

    /// Its settings that our client lacks. The simulated network applies the timeouts of connecting in its place.
    pub fn settings_of_library(&self) -> Settings {
        let mut settings = self.client_settings();
        let is_lacking = |name: &str, value: &str| name != CLIENT_RACK && self.scope().uses(name, value) == Ok(false);
        settings.0.retain(|name, value| is_connect_timeout(name) || is_lacking(name, value));
        settings
    }

    /// Lets a library keep its own defaults for the chosen keys, as long as they have ours.
    pub fn leave_to_library(&mut self, is_chosen: impl Fn(&str) -> bool) {
        let keys = self.scope().keys().filter(|(name, _)| !OF_PROMISES.contains(name)).filter_map(|(_, key)| key);
        let mut keys = Vec::from_iter(keys.filter(|key| is_chosen(key)));
        // Libraries refuse a short timeout beside a longer default that must stay below it.
        let mut needs = |written, is_short: bool, other| {
            if is_short && !keys.contains(&written) {
                keys.retain(|key| *key != other);
            }
        };
        let minute = Span::from_secs(60);
        let unwritten = match self {
            Workload::Consumer(own) => &mut own.unwritten,
            Workload::Group(own) => {
                needs("max_poll_interval", own.max_poll_interval < Span::from_secs(45), "session_timeout");
                needs("session_timeout", own.session_timeout < Span::from_secs(6), "heartbeat_interval");
                let delivery = own.settings.span("delivery.timeout.ms").unwrap_or(minute);
                needs("settings", delivery < Span::from_secs(31), "request_timeout");
                // Under the consumer protocol these belong to the brokers.
                for key in ["assignor", "heartbeat_interval", "session_timeout"] {
                    needs("protocol", own.protocol != Protocol::Classic, key);
                }
                &mut own.unwritten
            }
            Workload::Producer(own) => {
                needs("delivery_timeout", own.delivery_timeout < Span::from_secs(30) + own.linger, "request_timeout");
                &mut own.unwritten
            }
            Workload::Registry(_) => return,
        };
        unwritten.keys = keys;
    }

    /// The keys for which its library keeps its own defaults. A user's driver expects every setting.
    pub(crate) fn keys_left_to_library(&self) -> Vec<&'static str> {
        match self {
            _ if !matches!(self.driver(), Some(Client::Library(..) | Client::Local(..))) => Vec::new(),
            Workload::Consumer(own) => unchanged(own, &own.unwritten, self.scope()),
            Workload::Group(own) => unchanged(own, &own.unwritten, self.scope()),
            Workload::Producer(own) => unchanged(own, &own.unwritten, self.scope()),
            Workload::Registry(_) => Vec::new(),
        }
    }

    /// Whether its library keeps its own default for a setting of Kafka's Java client.
    pub fn is_left_to_library(&self, name: &str) -> bool {
        matches!(self.driver(), Some(Client::Library(..) | Client::Local(..)))
            && !OF_PROMISES.contains(&name)
            && match self.scope().key(name) {
                Some(key) => self.keys_left_to_library().contains(&key),
                None => !self.client_settings().0.contains_key(name),
            }
    }

    /// Its settings by Kafka's names, and what its file lacks.
    fn settings_and_unwritten(&mut self) -> Option<(&mut Settings, &mut Unwritten)> {
        match self {
            Workload::Consumer(own) => Some((&mut own.settings, &mut own.unwritten)),
            Workload::Group(own) => Some((&mut own.settings, &mut own.unwritten)),
            Workload::Producer(own) => Some((&mut own.settings, &mut own.unwritten)),
            Workload::Registry(_) => None,
        }
    }

    fn remove_settings_left_to_library(&mut self) {
        let has_library = matches!(self.driver(), Some(Client::Library(..) | Client::Local(..)));
        if has_library && let Some((settings, unwritten)) = self.settings_and_unwritten() {
            settings.0.retain(|name, _| !unwritten.settings.contains(&name.as_str()));
        }
    }

    /// This workload with Kafka's timeouts where its library has its own.
    pub(crate) fn with_assumed_timeouts(mut self) -> Workload {
        let (mut keys, scope) = (self.keys_left_to_library(), self.scope());
        if matches!(&self, Workload::Producer(own) if own.transactional_id.is_none()) {
            keys.retain(|key| *key != "transaction_timeout");
        }
        self.remove_settings_left_to_library();
        match &mut self {
            _ if keys.is_empty() => {}
            Workload::Consumer(own) => assume(own, &keys, scope),
            Workload::Group(own) => assume(own, &keys, scope),
            Workload::Producer(own) => assume(own, &keys, scope),
            Workload::Registry(_) => {}
        }
        self
    }
}

impl Expect {
    /// The same, with default bounds that allow for the timeouts that libraries keep.
    pub(crate) fn for_libraries(&self, workloads: &[Workload]) -> Expect {
        let keys = Vec::from_iter(workloads.iter().flat_map(Workload::keys_left_to_library));
        let time = |key, seconds| Span::from_secs(if keys.contains(&key) { seconds } else { 0 });
        let of_readers = time("request_timeout", 60) + time("transaction_timeout", 60);
        let mut expect = self.clone();
        for (key, within, more) in [
            ("consume_within", &mut expect.eventually.consume_within, of_readers),
            ("group_within", &mut expect.eventually.group_within, of_readers + time("session_timeout", 90)),
        ] {
            if self.unwritten.keys.contains(&key) {
                *within = (*within + more).min(crate::syntax::units::LONGEST);
            }
        }
        expect
    }
}

fn assume(table: &mut impl Keys, keys: &[&str], scope: Scope) {
    defaults::assume(table, scope, |key| keys.contains(&key));
}

/// The unwritten keys to which no remedy or hunt has given a value since.
fn unchanged<T: Keys + Clone + Default>(
    table: &T,
    Unwritten { keys, .. }: &Unwritten,
    scope: Scope,
) -> Vec<&'static str> {
    let mut assumed = T::default();
    assume(&mut assumed, keys, scope);
    let [own, ours, assumed] = [table.clone(), T::default(), assumed].map(|mut one| key_by_name::get(&mut one, keys));
    keys.iter().copied().filter(|key| [ours.get(*key), assumed.get(*key)].contains(&own.get(*key))).collect()
}

#[cfg(test)]
mod tests {
    use crate::{Plan, Scenario, Source, Workload};

    fn plan(defaults: &str, keys: &str) -> Plan {
        let text = format!(
            "name = 'a'\ncluster.defaults = '{defaults}'\ntopic = [{{ name = 'a' }}]\n[[workload]]\nkind = 'producer'\ntopic = 'a'\n{keys}"
        );
        let mut scenario = Scenario::parse(Source::new("a.toml", text)).unwrap();
        Workload::use_client(&mut scenario.workloads, &"sarama".parse().unwrap());
        let plan = Plan::generate(&scenario, 0);
        let read = Plan::parse(Source::new("plan.toml", plan.to_toml())).unwrap();
        assert_eq!((&read.workloads, &read.expect), (&plan.workloads, &plan.expect));
        read
    }

    #[test]
    fn a_library_gets_what_is_written_even_if_that_is_our_default() {
        let names = ["acks", "buffer.memory", "linger.ms", "request.timeout.ms", "retries"];
        let given = |keys| {
            Vec::from_iter(names.into_iter().filter(|name| !plan("short", keys).workloads[0].is_left_to_library(name)))
        };
        assert_eq!(given(""), ["acks"]);
        assert_eq!(given("linger = '5ms'\nsettings = { 'buffer.memory' = 9999999 }"), names[..3]);
        assert_eq!(given("delivery_timeout = '5s'"), ["acks", "request.timeout.ms"]);
    }

    #[test]
    fn a_library_keeps_its_own_defaults_in_place_of_those_of_java() {
        let names = ["delivery.timeout.ms", "max.block.ms", "metadata.max.age.ms", "request.timeout.ms"];
        let given = |keys| {
            let plan = plan("kafka", keys);
            Vec::from_iter(names.into_iter().filter(|name| !plan.workloads[0].is_left_to_library(name)))
        };
        assert_eq!(given(""), [""; 0]);
        let as_in_java = "delivery_timeout = '120s'\nsettings = { 'max.block.ms' = 60000 }";
        assert_eq!(given(as_in_java), names[..2]);
    }

    #[test]
    fn settings_of_libraries_stay_in_the_plan_and_secrets_do_not() {
        let settings = "'send.buffer.bytes' = 4096, 'enable.gapless.guarantee' = true, 'ssl.key.password' = 'abc'";
        let plan = plan("short", &format!("client = 'librdkafka'\nsettings = {{ {settings} }}"));
        let Workload::Producer(producer) = &plan.workloads[0] else { unreachable!() };
        assert_eq!(Vec::from_iter(producer.settings.0.keys()), ["enable.gapless.guarantee", "send.buffer.bytes"]);
        assert_eq!(plan.settings_without_effect(|_| false), ["ssl.key.password"]);
    }
}
