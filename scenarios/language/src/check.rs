//! Checks a scenario or plan for impossible clusters, unknown names and times that do not fit.

use tribunal_contract::Span;

use super::cluster::{Cluster, MAX_BROKERS, Topic};
use super::expect::Expect;
use super::target::rack_name;
use super::workload::Workload;
use crate::declared::Declared;
use crate::expect::{AtMost, CountedRecords};
use crate::faults::Fault;
use crate::faults::random::RandomFaults;
use crate::syntax::keys::{Clients, Context};
use crate::syntax::limits::{MAX_PARTITIONS, bounds, largest_message, milliseconds, positive};
use crate::syntax::units::After;

mod clients;
mod faults;
mod groups;
mod kafka;
mod listeners;
pub(crate) mod live;
mod location;
mod objectives;
mod outboxes;
mod registry;
mod settings;
pub(crate) mod totals;

/// The checked contents that scenarios and plans share.
#[derive(Clone)]
pub(crate) struct Setup<'s> {
    pub(crate) duration: Span,
    pub(crate) cluster: &'s Cluster,
    pub(crate) topics: &'s [Topic],
    pub(crate) workloads: &'s [Workload],
    pub(crate) faults: Vec<Checked<'s>>,
    pub(crate) expect: &'s Expect,
}

/// A fault, as a scenario or a plan has it.
#[derive(Clone, Copy)]
pub(crate) enum Checked<'s> {
    Once(&'s Fault),
    Random(&'s RandomFaults),
}

impl<'s> Setup<'s> {
    /// What faults and workloads may name.
    pub(crate) fn declared(&self) -> Declared<'s> {
        Declared { cluster: self.cluster, topics: self.topics, workloads: self.workloads }
    }

    fn topic(&self, name: &str) -> Option<&'s Topic> {
        self.topics.iter().find(|topic| topic.name == name)
    }
}

/// The maximum number of partitions of an internal topic, which one request creates. As in Kafka, that may write 10,000 records, settings included.
const MAX_INTERNAL_PARTITIONS: u32 = 9_900;
/// The maximum number of clients of a workload.
const MAX_CLIENTS: u32 = 1_000;

/// Checks everything except the file's name. Mistakes are added to `cx`.
pub(crate) fn setup(cx: &mut Context, setup: &Setup<'_>) {
    positive(cx, "duration", setup.duration);
    cluster(cx, setup.cluster);
    // A mistake in one of these two keys must not cause further messages.
    let mut likely = setup.cluster.clone();
    if !(1..=MAX_BROKERS).contains(&likely.brokers) {
        likely.brokers = MAX_BROKERS;
    }
    // A live cluster serves for as long as it is needed.
    let duration =
        if setup.duration == Span::ZERO || cx.clients == Clients::Real { Span(u64::MAX) } else { setup.duration };
    let setup = &Setup { cluster: &likely, duration, ..setup.clone() };
    for (index, topic) in setup.topics.iter().enumerate() {
        check_topic(cx, setup, index, topic);
    }
    crate::cluster::assignment::check(cx, setup.cluster, setup.topics);
    if setup.workloads.is_empty() && cx.clients == Clients::Workloads && cx.diagnostics.0.is_empty() {
        let message = "there is no [[workload]]: nothing would happen, and nothing could break";
        cx.error(0..0, message, "add one; only `serve`, `drill`, `check` and `hunt -- COMMAND` need none");
    }
    for (index, workload) in setup.workloads.iter().enumerate() {
        let path = format!("workload[{index}]");
        location::check(cx, setup, &path, workload);
        if let Workload::Group(group) = workload {
            groups::check(cx, setup, index, group);
            if let Some(listener) = &group.listener {
                listeners::check(cx, setup, index, group, listener);
            }
            continue;
        }
        if let Workload::Registry(registry) = workload {
            registry::check(cx, setup, index, registry);
            continue;
        }
        for topic in workload.topics() {
            setup.declared().check_topic(cx, &format!("{path}.topic"), topic);
        }
        bounds(cx, &format!("{path}.clients"), workload.clients(), 1..=MAX_CLIENTS);
        match workload {
            Workload::Consumer(consumer) => clients::check_consumer(cx, setup, &path, consumer),
            Workload::Group(_) | Workload::Registry(_) => {}
            Workload::Producer(producer) => clients::check_producer(cx, setup, &path, producer),
        }
        if let Some((producer, outbox)) = workload.outbox() {
            outboxes::check(cx, setup, index, producer, outbox);
        }
    }
    faults::check(cx, setup);
    expect(cx, setup);
    settings::check(cx, setup);
    kafka::check(cx, setup);
    objectives::check(cx, setup);
    totals::check(cx, setup);
}

/// Checks a name that is also the name of a folder.
pub(crate) fn name(cx: &mut Context, path: &str, name: &str) {
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-' || c == '_' || c == '.';
    if cx.has(path) && (name.is_empty() || name.starts_with('.') || !name.chars().all(plain) || name.len() > 100) {
        let label = "lower case letters, digits and dashes: it names the folder of the runs";
        cx.error_at(path, format!("`{name}` is not a name"), label);
    }
}

fn cluster(cx: &mut Context, cluster: &Cluster) {
    if !bounds(cx, "cluster.brokers", cluster.brokers, 1..=MAX_BROKERS) {
        return;
    }
    let controllers = cluster.controllers;
    racks(cx, cluster);
    cluster.deployment.iter().for_each(|known| known.check(cx, cluster));
    let first = cluster.first_brokers();
    if first == 0 {
        cx.error_at(
            "cluster.join_later",
            "every broker joins later, so none is there at the start",
            format!("there are {} in all", cluster.brokers),
        );
    } else if controllers > first {
        let label = format!("there {}; `dedicated_controllers` adds voters that are no brokers", brokers_text(first));
        cx.error_at("cluster.controllers", format!("{controllers} controllers are more than there are brokers"), label);
    } else if !(1..=crate::cluster::topology::MAX_VOTERS).contains(&cluster.voters()) {
        let key = if cluster.dedicated() > 0 { "cluster.dedicated_controllers" } else { "cluster.controllers" };
        let label = format!("it needs 1 to {}", crate::cluster::topology::MAX_VOTERS);
        cx.error_at(key, format!("the controller quorum has {} voters", cluster.voters()), label);
    }
    bounds(cx, "cluster.offsets_partitions", cluster.offsets_partitions, 1..=MAX_INTERNAL_PARTITIONS);
    segment(cx, "cluster.offsets_segment_bytes", cluster.offsets_segment_bytes);
    for (key, span) in [
        ("session_timeout", cluster.session_timeout),
        ("heartbeat_interval", cluster.heartbeat_interval),
        ("replica_lag", cluster.replica_lag),
        ("replica_fetch_wait", cluster.replica_fetch_wait),
        ("election_timeout", cluster.election_timeout),
        ("fetch_timeout", cluster.fetch_timeout),
        ("request_timeout", cluster.request_timeout),
        ("retention_check", cluster.retention_check),
        ("offsets_retention", cluster.offsets_retention),
    ] {
        milliseconds(cx, &format!("cluster.{key}"), span);
    }
    if let After::Span(span) = cluster.leader_rebalance
        && span > Span::ZERO
    {
        milliseconds(cx, "cluster.leader_rebalance", span);
    }
    positive(cx, "cluster.latency", cluster.latency.max);
    if cluster.heartbeat_interval >= cluster.session_timeout && cluster.session_timeout > Span::ZERO {
        let label = format!("not below the session timeout, {:?}", cluster.session_timeout);
        cx.error_at("cluster.heartbeat_interval", "every broker would be fenced between two heartbeats", label);
    }
    if cluster.bandwidth == Some(0) {
        cx.error_at("cluster.bandwidth", "a bandwidth of zero", "leave it out for no limit");
    }
    if cluster.disk_throughput == Some(0) {
        cx.error_at("cluster.disk_throughput", "a disk throughput of zero", "leave it out for no limit");
    }
    segment(cx, "cluster.segment_bytes", cluster.segment_bytes);
}

fn check_topic(cx: &mut Context, setup: &Setup<'_>, index: usize, topic: &Topic) {
    let path = format!("topic[{index}]");
    let at = |key: &str| format!("{path}.{key}");
    let plain = |c: char| c.is_ascii_alphanumeric() || ['-', '_', '.'].contains(&c);
    let legal = topic.name.chars().all(plain) && ![".", ".."].contains(&topic.name.as_str()) && topic.name.len() <= 249;
    if cx.has(&at("name")) && (topic.name.is_empty() || !legal) {
        let label = "letters, digits, `.`, `_` and `-`, at most 249";
        cx.error_at(&at("name"), format!("`{}` is not a topic name", topic.name), label);
    } else if topic.name.starts_with("__") {
        cx.error_at(&at("name"), format!("`{}` is the name of an internal topic", topic.name), "choose another");
    } else if !topic.name.is_empty() && setup.topics[..index].iter().any(|other| other.name == topic.name) {
        cx.error_at(&at("name"), format!("two topics are called `{}`", topic.name), "this is the second");
    }
    bounds(cx, &at("partitions"), topic.partitions, 1..=MAX_PARTITIONS);
    let brokers = match setup.cluster.first_brokers() {
        // This mistake has its own message.
        0 => setup.cluster.brokers,
        first => first,
    };
    if topic.replication > brokers {
        let label = format!("there {}", brokers_text(brokers));
        cx.error_at(&at("replication"), format!("{} replicas need as many brokers", topic.replication), label);
    } else if bounds(cx, &at("replication"), topic.replication, 1..=MAX_BROKERS) && topic.min_insync > topic.replication
    {
        let message = format!("min_insync {} can never be met", topic.min_insync);
        cx.error_at(&at("min_insync"), message, format!("there are {} replicas", topic.replication));
    }
    bounds(cx, &at("min_insync"), topic.min_insync, 1..=MAX_BROKERS);
    largest_message(cx, &at("max_message_bytes"), topic.max_message_bytes);
    if let Some(percent) = topic.min_dirty_percent {
        bounds(cx, &at("min_dirty_percent"), percent, 0..=100);
    }
    let (least, most) = (topic.min_compaction_lag_ms.unwrap_or(0), topic.max_compaction_lag_ms.unwrap_or(u64::MAX));
    if least > most {
        let message = format!("min_compaction_lag_ms {least} is above max_compaction_lag_ms");
        cx.error_at(&at("min_compaction_lag_ms"), message, format!("at most {most}"));
    }
    if let Some(bytes) = topic.segment_bytes {
        segment(cx, &at("segment_bytes"), bytes);
    }
}

/// Requires a valid name and a node for every rack.
fn racks(cx: &mut Context, cluster: &Cluster) {
    let of_controllers = cluster.controller_racks.as_deref().unwrap_or_default();
    for (key, racks, nodes, count) in [
        ("racks", &cluster.racks[..], "brokers", cluster.brokers),
        ("broker_rack", cluster.broker_rack.as_deref().unwrap_or_default(), "brokers", cluster.brokers),
        ("controller_racks", of_controllers, "dedicated_controllers", cluster.dedicated()),
    ] {
        for (index, rack) in racks.iter().enumerate().filter(|(_, rack)| !rack_name(rack)) {
            let (path, label) = (format!("cluster.{key}[{index}]"), "letters, digits, dashes, dots and underscores");
            // A repeated list has more names than the file.
            if !racks[..index].contains(rack) {
                cx.error_at(&path, format!("`{rack}` is no name of a rack"), label);
            }
        }
        if racks.len() > count as usize {
            let message = format!("{} racks for {count} {}", racks.len(), nodes.replace('_', " "));
            cx.error_at(&format!("cluster.{key}"), message, format!("name fewer, or raise `{nodes}`"));
        }
    }
}

fn expect(cx: &mut Context, setup: &Setup<'_>) {
    let expect = setup.expect;
    let lists = [("never", &expect.never), ("must", &expect.must), ("allow", &expect.allow)];
    for (list, (key, names)) in lists.iter().enumerate() {
        for (index, name) in names.iter().enumerate() {
            let path = format!("expect.{key}[{index}]");
            if names[..index].contains(name) {
                cx.error_at(&path, format!("`{}` twice", name.name()), "");
            }
            for (other, others) in &lists[..list] {
                if others.contains(name) {
                    let message = format!("`{}` cannot be in both `{other}` and `{key}`", name.name());
                    cx.error_at(&path, message, "this is the second");
                }
            }
        }
    }
    for (index, on) in expect.allow_on.iter().enumerate() {
        let path = format!("expect.allow_on[{index}]");
        setup.declared().check_topic(cx, &format!("{path}.topic"), &on.topic);
        if expect.allow_on[..index].iter().any(|other| other.topic == on.topic) {
            cx.error_at(&format!("{path}.topic"), format!("topic `{}` twice", on.topic), "");
        }
        if on.properties.is_empty() {
            cx.error_at(&format!("{path}.properties"), "nothing is allowed", "name a property, or leave this out");
        }
        for (n, name) in on.properties.iter().enumerate() {
            for (other, others) in &lists[1..] {
                if others.contains(name) {
                    let message = format!("`{}` is in `{other}` already, which means every topic", name.name());
                    cx.error_at(&format!("{path}.properties[{n}]"), message, "");
                }
            }
        }
    }
    for (index, bound) in expect.at_most.iter().enumerate() {
        let path = format!("expect.at_most[{index}]");
        let [event, request, error, records] =
            ["event", "request", "error", "records"].map(|key| cx.has(&format!("{path}.{key}")));
        if [event, request || error, records].into_iter().filter(|has| *has).count() != 1 {
            cx.error_at(
                &path,
                "a bound counts one of `event`, `request`, `error` and `records`",
                "only `error` and `request` go together",
            );
        }
        check_counted_part(cx, setup, &path, bound);
        if records && bound.from.or(bound.until).is_some() {
            cx.error_at(&path, "`records` are counted over the whole run", "leave out `from` and `until`");
        }
        if bound.until.is_some_and(|until| until <= bound.from.unwrap_or_default()) {
            cx.error_at(&format!("{path}.until"), "nothing is counted", "`until` must be later than `from`");
        }
    }
    positive(cx, "expect.eventually.produce_within", expect.eventually.produce_within);
    positive(cx, "expect.eventually.consume_within", expect.eventually.consume_within);
}

/// Checks the keys `topic` and `group` of a bound of `at_most`.
fn check_counted_part(cx: &mut Context, setup: &Setup<'_>, path: &str, bound: &AtMost) {
    let is_of_readers = matches!(bound.records, Some(CountedRecords::Redelivered | CountedRecords::Skipped));
    if bound.topic.is_some() && bound.group.is_some() {
        cx.error_at(path, "a bound has either `topic` or `group`", "remove one");
    } else if bound.topic.is_some() && bound.records.is_none() {
        cx.error_at(&format!("{path}.topic"), "`topic` goes only with `records`", "remove this");
    } else if bound.group.is_some() && !is_of_readers {
        let label = "a group has only \"redelivered\" and \"skipped\" records";
        cx.error_at(&format!("{path}.group"), "nothing is counted", label);
    } else {
        objectives::are_known(cx, setup, path, bound.topic.as_deref(), bound.group.as_deref());
    }
}

fn segment(cx: &mut Context, path: &str, bytes: u64) {
    if !(1_024..=1 << 30).contains(&bytes) {
        cx.error_at(path, format!("segments of {bytes} bytes"), "must be from 1KiB to 1GiB");
    }
}

fn brokers_text(count: u32) -> String {
    if count == 1 { "is 1 broker".to_owned() } else { format!("are {count} brokers") }
}
