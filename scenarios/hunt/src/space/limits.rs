//! Limits a drawn scenario to what a world that starts programs can run, and makes it cheap.

use tribunal_contract::Span;
use tribunal_language::{
    Action, Assignor, Family, Fault, Plan, Protocol, Rate, Scenario, ScenarioFault, Trigger, Workload,
};
use tribunal_world::capabilities::{Capabilities, Feature};
use tribunal_world::run::HuntScope;

use super::{libraries, whole};

/// The records of a producer in one run, and in one second.
const MOST_RECORDS: u64 = 400;
const MOST_PER_SECOND: u64 = 50;
/// The faults of a run in real time. Shrinking can afford few runs there.
const MOST_IN_REAL_TIME: usize = 4;
/// The time that a run goes on after its last fault has ended.
const AFTERWARDS: Span = Span::from_millis(1_500);

pub(crate) fn apply(scenario: &mut Scenario, scope: &HuntScope) {
    let can = scope.capabilities;
    // Random faults are drawn now, so that each can be refused.
    let mut faults = Plan::generate(scenario, tribunal_sim::stable_hash(&scenario.name)).faults;
    scenario.faults.clear();
    scenario.expect.protocol_rules = None;
    cluster(scenario, can);
    workloads(scenario, can);
    faults.retain(|fault| scope.library.is_none() || libraries::is_fair(&fault.action, scenario));
    // Kafka needs an operator to recover from these.
    faults.retain(|fault| {
        !can.has(Feature::KafkaRequests) || !matches!(fault.action, Action::Corrupt(_) | Action::Unregister(_))
    });
    let least = scenario.duration;
    let outlast = |scenario: &mut Scenario, faults: &[Fault]| {
        super::set_duration(scenario, faults.iter().map(end).fold(least, Span::max));
    };
    outlast(scenario, &faults);
    let most = if can.has(Feature::Repeatable) { usize::MAX } else { MOST_IN_REAL_TIME };
    let all = Scenario { faults: faults.iter().cloned().map(ScenarioFault::Once).collect(), ..scenario.clone() };
    let are_all_admitted = is_admitted(&all, can);
    faults.retain(|fault| {
        scenario.faults.push(ScenarioFault::Once(fault.clone()));
        let is_kept = scenario.faults.len() <= most && (are_all_admitted || is_admitted(scenario, can));
        scenario.faults.pop_if(|_| !is_kept);
        is_kept
    });
    outlast(scenario, &faults);
    let interval = Span(scenario.duration.0 / MOST_RECORDS).max(Span::from_millis(1_000 / MOST_PER_SECOND));
    for workload in &mut scenario.workloads {
        if let Workload::Producer(own) = workload
            && own.rate.is_some_and(|rate| rate.interval() < interval)
        {
            own.rate = Some(Rate { count: (1_000 / interval.as_millis()).max(1) as u32, per: Span::from_secs(1) });
        }
    }
}

fn is_admitted(scenario: &Scenario, can: Capabilities) -> bool {
    whole::written(scenario, "").is_ok_and(|read| can.refusal("", &Plan::generate(&read, 0)).is_none())
}

fn end(fault: &Fault) -> Span {
    let takes_node_away =
        matches!(fault.action, Action::Partition(_) | Action::Process(_)) || fault.action.family() == Family::Process;
    let lasts = if takes_node_away { fault.lasts.unwrap_or_default() } else { Span::ZERO };
    let Trigger::At(at) = fault.trigger else { return Span::ZERO };
    Span::from_millis((at + fault.after + lasts + AFTERWARDS).as_millis())
}

fn cluster(scenario: &mut Scenario, can: Capabilities) {
    let has_own_brokers = can.has(Feature::BrokerState);
    // Each process of a broker costs as much as the rest of the run.
    let most = can.max_brokers().min(if has_own_brokers { u32::MAX } else { 4 });
    if scenario.cluster.brokers > most {
        resize(scenario, most.min(3));
    }
    let cluster = &mut scenario.cluster;
    (cluster.fuzz_clients, cluster.machine_bandwidth) = (None, None);
    if has_own_brokers {
        return;
    }
    let usual = tribunal_language::Cluster::default();
    (cluster.dedicated_controllers, cluster.controller_racks) = (None, None);
    cluster.controllers = if cluster.first_brokers() < 3 || cluster.controllers == 1 { 1 } else { 3 };
    if cluster.brokers == 1 && can.has(Feature::DedicatedControllers) && !can.has(Feature::AllSettings) {
        (cluster.controllers, cluster.dedicated_controllers) = (0, Some(1));
    }
    // Only our broker on the kernel has these.
    (cluster.rare_paths, cluster.truncation) = (usual.rare_paths, usual.truncation);
    (cluster.snapshot_every, cluster.fetch_sessions_from) = (usual.snapshot_every, usual.fetch_sessions_from);
    (cluster.offsets_retention, cluster.offsets_segment_bytes) = (usual.offsets_retention, usual.offsets_segment_bytes);
    cluster.link_spread = usual.link_spread;
    cluster.settings.0.remove("log.cleaner.dedupe.buffer.size");
    // Kafka relies on this delay. Without it, the flush after a roll meets a deleted segment, and the broker exits (KAFKA-6624).
    cluster.settings.0.remove("log.segment.delete.delay.ms");
    if !can.has(Feature::Repeatable) {
        // A busy machine would exceed shorter timeouts.
        (cluster.session_timeout, cluster.heartbeat_interval) = (usual.session_timeout, usual.heartbeat_interval);
        (cluster.election_timeout, cluster.fetch_timeout) = (usual.election_timeout, usual.fetch_timeout);
        (cluster.replica_lag, cluster.request_timeout) = (usual.replica_lag, usual.request_timeout);
        (cluster.clock_skew, cluster.sync_latency, cluster.disk_throughput) = (Span::ZERO, usual.sync_latency, None);
    }
}

/// Gives the cluster so many brokers, at most three. Faults that name another one become invalid.
pub(super) fn resize(Scenario { cluster, topics, .. }: &mut Scenario, brokers: u32) {
    (cluster.brokers, cluster.join_later, cluster.controllers) = (brokers, 0, if brokers < 3 { 1 } else { 3 });
    (cluster.racks, cluster.rack_latency) = (Vec::new(), None);
    (cluster.dedicated_controllers, cluster.controller_racks) = (None, None);
    cluster.offsets_min_insync = cluster.offsets_min_insync.min(brokers);
    cluster.settings.0.retain(|name, _| !name.ends_with(".replication.factor") && !name.ends_with(".min.isr"));
    for topic in topics {
        (topic.replication, topic.min_insync) = (topic.replication.min(brokers), topic.min_insync.min(brokers));
    }
}

fn workloads(scenario: &mut Scenario, can: Capabilities) {
    // These test our own applications.
    scenario.workloads.retain(|workload| !is_application(workload));
    scenario.topics.retain(|topic| {
        scenario.workloads.iter().any(|workload| {
            workload.topics().contains(&topic.name)
                || matches!(workload, Workload::Group(own) if own.to.as_ref() == Some(&topic.name))
        })
    });
    for workload in &mut scenario.workloads {
        if let Workload::Group(own) = workload
            && own.protocol != Protocol::Classic
            && !can.has(Feature::ConsumerProtocol)
        {
            (own.protocol, own.assignor) = (Protocol::Classic, Assignor::Range);
        }
    }
    if !can.has(Feature::Repeatable) {
        let within = &mut scenario.expect.eventually.group_within;
        *within = super::expect::GROUP_WITHIN.min(*within);
    }
}

fn is_application(workload: &Workload) -> bool {
    match workload {
        Workload::Consumer(_) => false,
        Workload::Group(own) => own.listener.is_some(),
        Workload::Producer(own) => own.outbox.is_some(),
        Workload::Registry(_) => true,
    }
}
