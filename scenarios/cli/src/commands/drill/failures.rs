//! The standard failures, as faults of a scenario.

use clap::ValueEnum;
use toml_edit::{Array, InlineTable};
use tribunal_contract::Span;
use tribunal_language::internal::{Acks, Group, Scenario, Seeds, Topic, Workload};

use super::base::Base;
use super::draft::{Draft, seconds, table};
use super::load::{self, producers};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Kind {
    BrokerCrash,
    BrokerIsolated,
    BrokerPause,
    BrokerPowerLoss,
    ZoneLoss,
    ControllerLoss,
    BrokerRollingRestart,
    ConsumerRollingRestart,
    DiskFull,
    DiskStall,
    SlowLink,
}

/// One row of a drill.
pub(super) struct Failure {
    pub(super) kind: Kind,
    /// The name of its scenario and file.
    pub(super) name: String,
    pub(super) title: String,
    pub(super) zone: Option<String>,
    /// Its faults, or why it does not apply.
    pub(super) schedule: Result<Schedule, String>,
    /// The same faults for twice as long. A rolling restart has none.
    pub(super) longer: Option<Schedule>,
}

pub(super) struct Schedule {
    faults: Vec<InlineTable>,
    /// Seconds for which a target is away.
    pub(super) down: u64,
    /// The second at which the last fault ends.
    pub(super) end: u64,
}

/// Seconds that a process is down in a rolling restart, and from one stop to the next. That is no multiple of a usual heartbeat
/// interval, or every stop would be noticed equally soon.
const RESTART: (u64, u64) = (8, 13);
/// A JVM needs this much longer to stop, start and catch up.
const REAL_RESTART: u64 = 30;
/// Seconds of load after the last fault, in which the cluster recovers.
const RECOVERY: u64 = 8;
/// A rolling restart of consumers ends after this many members of each group.
const RESTARTED_MEMBERS: u32 = 5;

pub(super) fn all(base: &Base, has_real_brokers: bool) -> Vec<Failure> {
    let mut all = Vec::new();
    for &kind in Kind::value_variants() {
        let name = kind.to_possible_value().expect("no kind is skipped").get_name().to_owned();
        let is_rolling = matches!(kind, Kind::BrokerRollingRestart | Kind::ConsumerRollingRestart);
        let failure = |name, zone: Option<&str>| Failure {
            kind,
            name,
            title: zone.map_or(title(kind).to_owned(), |zone| format!("zone {zone} loses power")),
            zone: zone.map(str::to_owned),
            schedule: schedule(kind, zone, &base.scenario, has_real_brokers, 1).map_err(str::to_owned),
            longer: schedule(kind, zone, &base.scenario, has_real_brokers, 2).ok().filter(|_| !is_rolling),
        };
        match base.zones() {
            zones if kind == Kind::ZoneLoss && !zones.is_empty() => {
                // A rack's name need not be a valid name of a scenario.
                all.extend((1..).zip(zones).map(|(nth, zone)| failure(format!("{name}-{nth}"), Some(zone))));
            }
            _ => all.push(failure(name, None)),
        }
    }
    all
}

fn title(kind: Kind) -> &'static str {
    match kind {
        Kind::BrokerCrash => "a broker crashes",
        Kind::BrokerIsolated => "a broker is isolated",
        Kind::BrokerPause => "a broker pauses",
        Kind::BrokerPowerLoss => "a broker loses power",
        Kind::ZoneLoss => "a zone loses power",
        Kind::ControllerLoss => "the active controller crashes",
        Kind::BrokerRollingRestart => "rolling restart of brokers",
        Kind::ConsumerRollingRestart => "rolling restart of consumers",
        Kind::DiskFull => "a disk fills",
        Kind::DiskStall => "a disk stalls",
        Kind::SlowLink => "a broker's links take 200 ms",
    }
}

pub(super) fn groups(scenario: &Scenario) -> impl Iterator<Item = (usize, &Group)> {
    scenario.workloads.iter().enumerate().filter_map(|(at, workload)| match workload {
        Workload::Group(group) => Some((at, group)),
        _ => None,
    })
}

/// The leader of the topic that is most likely to suffer.
fn target(kind: Kind, scenario: &Scenario) -> String {
    let waits_for_replicas =
        |topic: &Topic| producers(&scenario.workloads).all(|(_, own)| own.topic != topic.name || own.acks == Acks::All);
    let weakest = scenario.topics.iter().min_by_key(|topic| {
        let is_durable = kind != Kind::BrokerIsolated || topic.replication == 1 || waits_for_replicas(topic);
        (is_durable, topic.replication.saturating_sub(topic.min_insync), topic.replication)
    });
    weakest.map_or("any".to_owned(), |topic| format!("leader:{}/0", topic.name))
}

/// The longest that a client waits for a response.
pub(super) fn request_timeout(scenario: &Scenario) -> Span {
    let timeouts = scenario.workloads.iter().map(|workload| match workload {
        Workload::Producer(producer) => producer.request_timeout,
        Workload::Consumer(consumer) => consumer.request_timeout,
        Workload::Group(group) => group.request_timeout,
        Workload::Registry(_) => Span::ZERO,
    });
    timeouts.max().unwrap_or_default()
}

fn schedule(
    kind: Kind,
    zone: Option<&str>,
    scenario: &Scenario,
    has_real_brokers: bool,
    times: u64,
) -> Result<Schedule, &'static str> {
    let (cluster, broker) = (&scenario.cluster, target(kind, scenario));
    let whole = |span: Span| span.as_millis().div_ceil(1_000) * times;
    // A JVM needs time to warm up.
    let start = load::start(scenario) + if has_real_brokers { 12 } else { 4 };
    // A fault outlasts the timeouts that could end its outage, so that an outage which lasts as long has another cause.
    let failover = whole(cluster.session_timeout.times(2) + cluster.fetch_timeout + cluster.election_timeout.times(4));
    // A broker that closes no connection also costs its clients and leaders a timeout.
    let silence = failover + whole(request_timeout(scenario).max(cluster.replica_lag));
    let once = |action: &str, keys: InlineTable, length: &str, down: u64| Schedule {
        faults: vec![table! { "at" => seconds(start), action => keys, length => seconds(down) }],
        down,
        end: start + down,
    };
    let power_loss =
        |target: String| once("crash", table! { "broker" => target, "power" => "lost" }, "restart_after", silence);
    Ok(match kind {
        Kind::BrokerIsolated | Kind::SlowLink if cluster.brokers == 1 => return Err("the cluster has one broker"),
        Kind::BrokerCrash => once("crash", table! { "broker" => broker }, "restart_after", failover),
        Kind::BrokerIsolated => once("partition", table! { "isolate" => broker }, "heal_after", silence),
        Kind::BrokerPause => once("pause", table! { "broker" => broker }, "for", silence),
        Kind::BrokerPowerLoss => power_loss(broker),
        Kind::ZoneLoss => power_loss(format!("rack:{}", zone.ok_or("the brokers have no racks (broker.rack)")?)),
        Kind::ControllerLoss => once("crash", table! { "broker" => "controller" }, "restart_after", failover),
        Kind::BrokerRollingRestart => {
            let (down, every) = (RESTART.0, RESTART.1 + if has_real_brokers { REAL_RESTART } else { 0 });
            let keys = table! { "every" => seconds(every), "down" => seconds(down) };
            let faults = vec![table! { "at" => seconds(start), "rolling_restart" => keys }];
            Schedule { faults, down, end: start + every * u64::from(cluster.brokers - 1) + down }
        }
        Kind::ConsumerRollingRestart => restart_members(scenario, start).ok_or("no consumer is in a group")?,
        Kind::DiskFull => once("full_disk", table! { "broker" => broker, "free" => 0 }, "for", failover),
        Kind::DiskStall => once("stall_disk", table! { "broker" => broker }, "for", silence),
        Kind::SlowLink => {
            let keys = table! { "between" => Array::from_iter([&broker, "all"]), "latency" => "200ms" };
            once("slow_link", keys, "for", failover)
        }
    })
}

fn restart_members(scenario: &Scenario, start: u64) -> Option<Schedule> {
    let ((down, every), mut faults, mut end) = (RESTART, Vec::new(), None);
    for (_, group) in groups(scenario) {
        let (of, count) = (format!("members:{}", group.group), group.members.min(RESTARTED_MEMBERS));
        let keys =
            table! { "of" => of, "count" => i64::from(count), "every" => seconds(every), "down" => seconds(down) };
        faults.push(table! { "at" => seconds(start), "rolling_restart" => keys });
        end = end.max(Some(start + every * u64::from(count - 1) + down));
    }
    Some(Schedule { faults, down, end: end? })
}

impl Failure {
    /// The failure's scenario file.
    pub(super) fn draft(&self, schedule: &Schedule, base: &Base, seeds: Seeds) -> Draft {
        let head = table! {
            "name" => &self.name,
            "about" => format!("Drill of {}: {}.", base.name, self.title),
            "seeds" => seeds.to_string(),
            "duration" => seconds(schedule.end + RECOVERY),
        };
        Draft { head, faults: schedule.faults.clone(), ..base.draft.clone() }
    }
}
