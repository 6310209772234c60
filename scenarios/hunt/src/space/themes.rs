//! Faults that replace those of a small drawn scenario, in worlds that start programs.
//!
//! A hunt there has hundreds of runs and not millions, so it cannot wait for these combinations to come up by chance.

use tribunal_contract::Span;
use tribunal_language::{
    AlterTopic, Cluster, Commit, Crash, Fault, Partition, Pause, Power, Rate, RequestFault, Scenario, ScenarioFault,
    Shutdown, SpanRange, Target, Trigger, Workload,
};
use tribunal_protocol::{ApiKey, ErrorCode};
use tribunal_world::capabilities::Feature;
use tribunal_world::run::HuntScope;

use super::draws::Draws;
use super::{episodes, libraries, limits, requests};

/// The seconds of a long stop, which outlast the bound of progress: for a host that refuses connections, and for a silent one.
const LONG_STOP: u64 = 40;
const LONG_SILENCE: u64 = 135;
/// Those of an offline partition, in which a group also has the time to show several needless rebalances.
const OFFLINE: u64 = 100;
/// Records come due faster than these links carry them, so several requests are in flight.
const SLOW_LINKS: SpanRange = SpanRange { min: Span::from_millis(8), max: Span::from_millis(16) };

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Theme {
    /// Members join and leave while records arrive, and nothing fails.
    CleanRebalances,
    /// One of three brokers stays away for longer than any timeout.
    LongStop,
    /// The same without replicas, so that one partition has no leader while the others must go on.
    OfflinePartition,
    /// The only broker restarts, so that clients lose every connection.
    OneBroker,
    /// Requests of one client fail: its first ones, or a share of all.
    Requests,
}

/// Adapts a newly drawn scenario to a world that starts programs.
pub(crate) fn adapt(scenario: &mut Scenario, theme: Option<Theme>, scope: &HuntScope, draws: &mut Draws) {
    scope.library.iter().for_each(|library| libraries::assign(scenario, library, draws));
    let is_long = matches!(theme, Some(Theme::LongStop | Theme::OfflinePartition));
    if let Some(theme) = theme {
        scenario.faults.clear();
        super::make_right(scenario);
        limits::resize(scenario, if is_long { 3 } else { 1 });
        match theme {
            Theme::CleanRebalances => clean_rebalances(scenario, scope, draws),
            Theme::LongStop | Theme::OfflinePartition => long_stop(scenario, theme == Theme::LongStop, scope, draws),
            Theme::OneBroker => restarts(scenario, draws),
            Theme::Requests => failing_requests(scenario, draws),
        }
    }
    match scope.library {
        _ if !scope.capabilities.has(Feature::ProcessFaults) => {}
        None if !scope.capabilities.has(Feature::BrokerState) => episodes::extend(scenario, draws, scope),
        Some(_) if !is_long && theme != Some(Theme::CleanRebalances) && draws.percent(35) => {
            libraries::add_process_fault(scenario, draws)
        }
        _ => {}
    }
}

/// Adds a fault at so many milliseconds.
pub(super) fn add(scenario: &mut Scenario, millis: u64, untimed: Fault) {
    let trigger = Trigger::At(Span::from_millis(millis));
    scenario.faults.push(ScenarioFault::Once(Fault { trigger, ..untimed }));
}

/// The workload at which faults aim: the library's, or else a group, or else the first producer.
fn subject(scenario: &Scenario) -> Workload {
    let group = scenario.workloads.iter().find(|workload| matches!(workload, Workload::Group(_)));
    libraries::suspect(scenario).or(group).unwrap_or(&scenario.workloads[0]).clone()
}

fn stop(broker: Target, lasts: Span, is_clean: bool) -> Fault {
    match is_clean {
        true => Fault::new(Shutdown { broker }).lasting(lasts),
        false => Fault::new(Crash { broker, ..Crash::default() }).lasting(lasts),
    }
}

fn clean_rebalances(scenario: &mut Scenario, scope: &HuntScope, draws: &mut Draws) {
    let commits_itself = scope.library.as_ref().is_none_or(|library| library.supports("auto-commit"));
    scenario.cluster.latency = draws.pick(&[SLOW_LINKS, SpanRange { max: Span::from_millis(80), ..SLOW_LINKS }]);
    for workload in &mut scenario.workloads {
        match workload {
            Workload::Group(own) => {
                (own.fixed, own.instances, own.start_apart) = (false, None, Span::from_millis(1_500));
                if own.to.is_none() {
                    own.members = 2;
                    own.commit = if commits_itself && draws.percent(75) { Commit::Auto } else { own.commit };
                }
                own.members = own.members.min(2);
                // A slow member has fetched records left when a rebalance begins.
                if draws.percent(60) {
                    (own.max_poll_records, own.processing) = (2, SpanRange::exactly(Span::from_millis(30)));
                }
            }
            Workload::Producer(own) => own.rate = Some(Rate { count: 40, per: Span::from_secs(1) }),
            _ => {}
        }
    }
    let (Workload::Group(group), at) = (subject(scenario), 3_000 + draws.below(1_000)) else { return };
    let member = Target::Member(group.group, draws.below(group.members.into()) as u32);
    add(scenario, at, stop(member, Span::from_millis(draws.pick(&[1_000, 2_000])), true));
    if draws.percent(25) {
        let (topic, partitions) = (scenario.topics[0].name.clone(), Some(scenario.topics[0].partitions + 1));
        add(scenario, draws.below(at), Fault::new(AlterTopic { topic, partitions, ..AlterTopic::default() }));
    }
}

fn long_stop(scenario: &mut Scenario, has_replicas: bool, scope: &HuntScope, draws: &mut Draws) {
    let subject = subject(scenario);
    // Idle requests and records would be most of the run's cost.
    let (cluster, usual) = (&mut scenario.cluster, Cluster::default());
    (cluster.session_timeout, cluster.heartbeat_interval) = (usual.session_timeout, usual.heartbeat_interval);
    (cluster.replica_lag, cluster.replica_fetch_wait) = (usual.replica_lag, usual.replica_fetch_wait);
    (cluster.request_timeout, cluster.offsets_min_insync) = (usual.request_timeout, usual.offsets_min_insync);
    for workload in &mut scenario.workloads {
        if let Workload::Producer(own) = workload {
            own.rate = Some(Rate { count: 2, per: Span::from_secs(1) });
        }
    }
    let mut coordinated = match &subject {
        Workload::Group(own) => {
            [own.group.clone()].into_iter().chain(own.to.as_ref().map(|_| own.transactional_id(0))).collect()
        }
        Workload::Producer(own) => own.transactional_ids(),
        _ => Vec::new(),
    };
    if !has_replicas {
        // A cluster that has just started may place all partitions on one broker.
        scenario.cluster.timing = None;
        let topic = &mut scenario.topics[0];
        (topic.partitions, topic.replication, topic.min_insync) = (3, 1, 1);
        coordinated.clear();
    }
    let leader = Target::Leader(Partition { topic: scenario.topics[0].name.clone(), index: 0 });
    let broker = draws.one_of(&coordinated).cloned().filter(|_| draws.percent(75)).map_or(leader, Target::Coordinator);
    // Waiting is cheap only while our brokers run on the kernel.
    let (is_silent, silence) =
        (scope.capabilities.has(Feature::BrokerState) && draws.percent(12), Span::from_secs(LONG_SILENCE));
    let untimed = match draws.percent(50) {
        is_clean if !is_silent => {
            stop(broker, Span::from_secs(if has_replicas { LONG_STOP } else { OFFLINE }), is_clean)
        }
        true => Fault::new(Pause { broker }).lasting(silence),
        false => Fault::new(Crash { broker, power: Power::Lost, ..Crash::default() }).lasting(silence),
    };
    let at = 2_000 + draws.below(1_500);
    add(scenario, at, untimed);
    // A client that starts meanwhile finds the stopped broker among its bootstrap servers.
    if draws.percent(if !has_replicas { 80 } else { 25 }) {
        add(scenario, at + 4_000, stop(libraries::target(&subject), Span::from_secs(1), true));
    }
}

fn restarts(scenario: &mut Scenario, draws: &mut Draws) {
    let mut at = 0;
    for _ in 0..draws.pick(&[1, 1, 2]) {
        let (up, down) = (500 + draws.below(3_000), draws.pick(&[100, 2_500, 8_000, 25_000]));
        add(scenario, at + up, stop(Target::Broker(1), Span::from_millis(down), draws.percent(50)));
        at += up + down + scenario.cluster.session_timeout.as_millis();
    }
    super::set_duration(scenario, scenario.duration.max(Span::from_millis(at + 3_000)));
}

fn failing_requests(scenario: &mut Scenario, draws: &mut Draws) {
    use ApiKey::*;
    let subject = subject(scenario);
    let (apis, has_transactions): (&[_], _) = match &subject {
        Workload::Group(own) if own.to.is_some() => {
            (&[AddOffsetsToTxn, EndTxn, EndTxn, Fetch, OffsetFetch, Produce, Produce, Produce, TxnOffsetCommit], true)
        }
        Workload::Group(own) if own.protocol == tribunal_language::Protocol::Consumer => (
            &[ConsumerGroupHeartbeat, ConsumerGroupHeartbeat, Fetch, FindCoordinator, OffsetCommit, OffsetFetch],
            false,
        ),
        Workload::Group(_) => {
            (&[Fetch, FindCoordinator, Heartbeat, JoinGroup, ListOffsets, OffsetCommit, OffsetFetch, SyncGroup], false)
        }
        Workload::Producer(own) if own.transactional_id.is_some() => {
            (&[AddPartitionsToTxn, EndTxn, EndTxn, InitProducerId, Produce, Produce, Produce], true)
        }
        Workload::Producer(_) => (&[Produce], false),
        _ => (&[Fetch, Fetch, ListOffsets, Metadata], false),
    };
    scenario.cluster.latency = SLOW_LINKS;
    super::set_duration(scenario, scenario.duration.max(Span::from_secs(6)));
    if let Workload::Producer(own) = &mut scenario.workloads[0] {
        // Bursts fill the requests in flight, and leave time to a library that sends each record on its own.
        let burst = draws.pick(&[3, 8]);
        let due = (0..8).flat_map(|turn| (0..burst).map(move |nth| Span::from_millis(400 + turn * 450 + nth * 6)));
        (own.at, own.linger) = ((own.clients == 1).then_some(due.collect()), Span::ZERO);
    }
    let client_id = Some(libraries::target(&subject).to_string().trim_start_matches("client ").to_owned());
    for _ in 0..draws.pick(&[1, 2, 2]) {
        let (api, nth) = (draws.pick(apis), draws.pick(&[1, 1, 2, 3]));
        let is_frequent =
            ![FindCoordinator, InitProducerId, JoinGroup, ListOffsets, OffsetFetch, SyncGroup].contains(&api);
        let mut request = RequestFault { api: api.into(), client_id: client_id.clone(), ..RequestFault::default() };
        // It matters where in a transaction or a rebalance a fault lands.
        match draws.percent(if subject.driver().is_some() { 25 } else { 100 }) {
            _ if !is_frequent => {}
            true => (request.percent, request.times) = (Some(draws.pick(&[20, 35])), 20),
            false => request.nth = nth,
        }
        let request = match draws.below(if subject.driver().is_some() { 6 } else { 2 }) {
            0 => RequestFault { late: Some(Span::from_millis(200 + draws.below(800))), ..request },
            // No client retries this, so the transaction must abort.
            2 | 3 if api == Produce && has_transactions => {
                RequestFault { error: Some(ErrorCode::UnknownServerError), applied: draws.percent(50), ..request }
            }
            _ => requests::with_effect(request, draws),
        };
        add(scenario, 0, Fault::new(request));
    }
}
