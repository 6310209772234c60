//! The changes of settings and topology that might prevent a failure's harm. Only a rerun shows whether they do.

use toml_edit::{Array, InlineTable};
use tribunal_common::FlushPolicy;
use tribunal_contract::Span;
use tribunal_language::internal::{Acks, Protocol, Scenario, Topic, Workload};
use tribunal_reports::words::list;

use super::base::Base;
use super::draft::{Draft, set, table};
use super::failures::{Kind, groups, request_timeout};
use super::findings::offsets_replication;
use super::load::producers;
use super::runs::Harm;

pub(super) struct Change {
    /// The change in Kafka's words.
    pub(super) text: String,
    edits: Vec<(Place, InlineTable)>,
}

/// A table of a scenario.
#[derive(Clone, Copy)]
enum Place {
    Cluster,
    Topic(usize),
    Workload(usize),
}

impl Change {
    /// `None` if there is nothing to change.
    fn new(text: impl Into<String>, places: impl IntoIterator<Item = Place>, keys: InlineTable) -> Option<Change> {
        let edits: Vec<_> = places.into_iter().map(|place| (place, keys.clone())).collect();
        (!edits.is_empty()).then(|| Change { text: text.into(), edits })
    }

    fn of_cluster(applies: bool, text: &str, keys: InlineTable) -> Option<Change> {
        Change::new(text, applies.then_some(Place::Cluster), keys)
    }

    fn of_topics(
        scenario: &Scenario,
        applies: impl Fn(&Topic) -> bool,
        text: &str,
        keys: InlineTable,
    ) -> Option<Change> {
        let topics = scenario.topics.iter().enumerate().filter(|(_, topic)| applies(topic));
        let (places, names): (Vec<_>, Vec<_>) = topics.map(|(at, topic)| (Place::Topic(at), &topic.name)).unzip();
        Change::new(format!("{text} for {}", list(names)), places, keys)
    }

    pub(super) fn apply(&self, draft: &mut Draft) {
        for (place, keys) in &self.edits {
            let table = match *place {
                Place::Cluster => &mut draft.cluster,
                Place::Topic(at) => &mut draft.topics[at],
                Place::Workload(at) => &mut draft.workloads[at],
            };
            set(table, keys.clone());
        }
    }
}

/// The candidates, the most likely and least costly first.
pub(super) fn candidates(base: &Base, kind: Kind, harm: Harm, stops: bool) -> Vec<Change> {
    let scenario = &base.scenario;
    let all = match harm {
        Harm::Unknown => Vec::new(),
        Harm::Loss => [acks(scenario)].into_iter().chain(redundancy(base, kind)).chain(durability(scenario)).collect(),
        _ if stops => redundancy(base, kind).into_iter().chain(timeouts(scenario, kind)).collect(),
        _ => timeouts(scenario, kind),
    };
    all.into_iter().flatten().collect()
}

fn acks(scenario: &Scenario) -> Option<Change> {
    let weak = producers(&scenario.workloads).filter(|(_, producer)| producer.acks != Acks::All);
    Change::new("acks=all", weak.map(|(at, _)| Place::Workload(at)), table! { "acks" => "all" })
}

fn durability(scenario: &Scenario) -> [Option<Change>; 3] {
    let is_unflushed = |topic: &Topic| topic.flush.unwrap_or(scenario.cluster.flush) != FlushPolicy::EveryWrite;
    let clean = table! { "unclean_election" => false };
    [
        Change::of_topics(scenario, |topic| topic.unclean_election, "unclean.leader.election.enable=false", clean),
        Change::of_topics(
            scenario,
            |topic| topic.min_insync < 2,
            "min.insync.replicas=2",
            table! { "min_insync" => 2 },
        ),
        Change::of_topics(scenario, is_unflushed, "flush.messages=1", table! { "flush" => "every-write" }),
    ]
}

fn redundancy(base: &Base, kind: Kind) -> Vec<Option<Change>> {
    let (scenario, cluster, mut zones) = (&base.scenario, &base.scenario.cluster, base.zones());
    let is_dedicated = cluster.dedicated() > 0;
    let is_spread = zones.len() >= 3 && cluster.racks.starts_with(&[0, 1, 2].map(|at| zones[at].to_owned()));
    let brokers = cluster.brokers.max(3) as usize;
    let racks = |zones: &[&str]| Array::from_iter(zones.iter().copied().cycle().take(brokers));
    let voters = if is_dedicated { "dedicated_controllers" } else { "controllers" };
    let more = table! { "brokers" => 3, voters => i64::from(cluster.voters().max(3)), "internal_replication" => 3, "racks" => racks(&zones) };
    zones.extend(["added-1", "added-2", "added-3"].into_iter().take(3usize.saturating_sub(zones.len())));
    let internal = offsets_replication(scenario);
    let two = |key| table! { key => 2 };
    vec![
        Change::of_cluster(
            cluster.brokers < 3,
            if is_dedicated {
                "3 brokers that share the internal topics, and 3 controllers"
            } else {
                "3 brokers that share the quorum and the internal topics"
            },
            more,
        ),
        Change::of_cluster(
            kind == Kind::ZoneLoss && is_dedicated && !cluster.racks_that_hold_the_quorum().is_empty(),
            "controllers spread over 3 zones",
            table! { voters => i64::from(cluster.dedicated().max(3) | 1), "controller_racks" => Array::from_iter(zones[..3].iter().copied()) },
        ),
        Change::of_cluster(
            kind == Kind::ZoneLoss && !is_spread,
            &format!("brokers{} spread over {} zones", if is_dedicated { "" } else { " and controllers" }, zones.len()),
            table! { "racks" => racks(&zones) },
        ),
        Change::of_topics(
            scenario,
            |topic| topic.replication < 3,
            "replication factor 3",
            table! { "replication" => 3 },
        ),
        Change::of_topics(scenario, |topic| topic.min_insync > 2, "min.insync.replicas=2", two("min_insync")),
        Change::of_cluster(cluster.voters() < 3, "3 controllers", table! { voters => 3 }),
        Change::of_cluster(
            internal < 3,
            "replication factor 3 for the internal topics",
            table! { "internal_replication" => 3 },
        ),
        Change::of_cluster(
            cluster.offsets_min_insync > 2,
            "min.insync.replicas=2 for __consumer_offsets",
            two("offsets_min_insync"),
        ),
    ]
}

fn timeouts(scenario: &Scenario, kind: Kind) -> Vec<Option<Change>> {
    let session = Change::of_cluster(
        scenario.cluster.session_timeout > Span::from_secs(4),
        "broker.session.timeout.ms=4000 (heartbeats every 1 s)",
        table! { "session_timeout" => "4s", "heartbeat_interval" => "1s" },
    );
    let clients = || {
        let all = scenario.workloads.iter().enumerate().filter(|(_, one)| !matches!(one, Workload::Registry(_)));
        all.map(|(at, _)| Place::Workload(at))
    };
    let request = Change::new("request.timeout.ms=10000 in clients", clients(), table! { "request_timeout" => "10s" })
        .filter(|_| request_timeout(scenario) > Span::from_secs(10));
    match kind {
        Kind::BrokerCrash | Kind::ControllerLoss | Kind::DiskFull | Kind::DiskStall => vec![session],
        Kind::BrokerPause | Kind::BrokerPowerLoss | Kind::ZoneLoss => vec![request, session],
        Kind::BrokerIsolated => {
            let age = table! { "metadata_max_age" => "5s" };
            vec![Change::new("metadata.max.age.ms=5000 in clients", clients(), age), request]
        }
        Kind::ConsumerRollingRestart => {
            let classic = groups(scenario).filter(|(_, group)| group.protocol == Protocol::Classic);
            let slow = classic.filter(|(_, group)| group.heartbeat_interval > Span::from_secs(1));
            let places = slow.map(|(at, _)| Place::Workload(at));
            vec![Change::new("heartbeat.interval.ms=1000", places, table! { "heartbeat_interval" => "1s" })]
        }
        Kind::BrokerRollingRestart | Kind::SlowLink => Vec::new(),
    }
}
