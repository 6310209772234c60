//! What only newer releases of Apache Kafka have: share groups, a dynamic quorum and feature levels.

use tribunal_contract::Span;
use tribunal_language::{
    Action, AddController, Api, Crash, DiskLoss, Fault, FaultKind, Features, Group, Isolation, KafkaApi, Pause, Power,
    RemoveController, ReplaceController, RequestFault, Scenario, ScenarioFault, Sharing, SpanRange, Stop, Target,
    UpgradeFeatures, Workload,
};
use tribunal_protocol::ErrorCode;
use tribunal_world::capabilities::Feature;
use tribunal_world::run::HuntScope;

use super::draws::Draws;
use super::themes::add;

const GROUP: &str = "queue";

/// Adds them to a scenario whose other faults are under way at these milliseconds.
pub(super) fn extend(scenario: &mut Scenario, times: &[u64], scope: &HuntScope, draws: &mut Draws) {
    let has = |feature| scope.capabilities.has(feature) && !times.is_empty();
    // The members use the Java client, so a hunt in one library has none.
    if has(Feature::ShareGroups) && scope.library.is_none() && draws.percent(40) {
        add_share_group(scenario, draws);
        times.iter().for_each(|at| add(scenario, *at, share_fault(draws)));
    }
    if has(Feature::DynamicQuorum) && scenario.cluster.first_brokers() >= 3 && draws.percent(35) {
        (scenario.cluster.dynamic_quorum, scenario.cluster.controllers) = (Some(true), 3);
        times.iter().for_each(|at| change_voters(scenario, *at, draws));
    }
    // In an upgrade, Kafka rightly refuses the new levels while an old broker runs.
    if has(Feature::FeatureLevels) && !scope.is_upgrade && draws.percent(25) {
        upgrade_features(scenario, draws.pick(times), has(Feature::ConsumerProtocol), has(Feature::ShareGroups));
    }
}

fn add_share_group(scenario: &mut Scenario, draws: &mut Draws) {
    let share = Sharing {
        release_percent: draws.pick(&[0, 20, 50]),
        reject_percent: draws.pick(&[0, 10]),
        lock_duration: Some(Span::from_secs(draws.pick(&[1, 2, 4]))),
        commit_sync: draws.percent(60),
    };
    let mut group = Workload::Group(Group {
        group: GROUP.to_owned(),
        topics: vec![scenario.workloads[0].topic().to_owned()],
        members: 2,
        isolation: draws.percent(50).then_some(Isolation::ReadCommitted),
        max_poll_records: draws.pick(&[1, 5, 20]),
        processing: SpanRange { min: Span::ZERO, max: Span::from_millis(draws.pick(&[0, 20, 100])) },
        ..Group::sharing(share)
    });
    group.leave_to_library(|key| !["heartbeat_interval", "max_poll_records", "session_timeout"].contains(&key));
    scenario.workloads.push(group);
    // A request that a fault has stranded takes the library's 30 s, and so does Kafka's next attempt to initialise a partition.
    let within = &mut scenario.expect.eventually.group_within;
    *within = Span::from_secs(90).max(*within);
    // Each such attempt is one write. If it rolls a segment on a slow disk, a short timeout would fail every one of them.
    scenario.cluster.settings.set("offsets.commit.timeout.ms", 5_000);
    if draws.percent(50) {
        scenario.cluster.settings.set("share.coordinator.snapshot.update.records.per.snapshot", 5);
    }
}

fn share_fault(draws: &mut Draws) -> Fault {
    use ErrorCode::*;
    use KafkaApi::*;
    let (broker, lasts) =
        (Target::Member(GROUP.to_owned(), draws.below(2) as u32), Span::from_millis(draws.pick(&[300, 1_500, 5_000])));
    let api = draws.pick(&[
        ReadShareGroupState,
        ShareAcknowledge,
        ShareFetch,
        ShareGroupHeartbeat,
        WriteShareGroupState,
        WriteShareGroupState,
    ]);
    let request = RequestFault { api: Api::OfKafka(api), times: draws.pick(&[1, 3, 12]), ..RequestFault::default() };
    let error = match api {
        ShareAcknowledge | ShareFetch => NotLeaderOrFollower,
        _ => draws.pick(&[CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator]),
    };
    match draws.below(8) {
        0 => Fault::new(Pause { broker }).lasting(lasts),
        1 => Fault::new(Crash { broker, ..Crash::default() }).lasting(lasts),
        2 | 3 => Fault::new(RequestFault { close: true, applied: draws.percent(60), ..request }),
        4 => Fault::new(RequestFault { delay: Some(lasts), applied: draws.percent(50), times: 2, ..request }),
        5 => Fault::new(RequestFault { late: Some(lasts), ..request }),
        _ => Fault::new(RequestFault { error: Some(error), ..request }),
    }
}

fn change_voters(scenario: &mut Scenario, at: u64, draws: &mut Draws) {
    let (target, later) = (draws.pick(&[&Target::Controller, &Target::Standby]).clone(), draws.pick(&[50, 700, 2_000]));
    match draws.below(3) {
        0 => add(scenario, at, Fault::new(ReplaceController { controller: target }).lasting(Span::from_millis(later))),
        1 => {
            add(scenario, at, Fault::new(RemoveController { controller: target }));
            add(scenario, at + later, Fault::new(AddController { controller: Target::Voters }));
        }
        _ => {}
    }
}

/// The cluster begins with the metadata of an older release, as after an upgrade of its software.
fn upgrade_features(scenario: &mut Scenario, at: u64, has_group_version: bool, has_eligible_replicas: bool) {
    /// The levels of Kafka 3.3 and 3.9.
    const OLDEST: (i16, i16) = (7, 21);
    /// That of Kafka 4.0.
    const WITH_ELIGIBLE_REPLICAS: i16 = 25;
    const ELIGIBLE: &str = "eligible.leader.replicas.version";
    let levels = |all: &[(&str, Option<i16>, bool)]| {
        Features(
            all.iter().filter(|(.., is_used)| *is_used).map(|(name, level, _)| (name.to_string(), *level)).collect(),
        )
    };
    let loses_data = |action: &Action| match action {
        Action::Crash(what) => what.power == Power::Lost || what.disk != DiskLoss::Kept,
        Action::RestartLoop(what) => what.stop == Stop::PowerLoss,
        Action::RollingRestart(what) => what.stop == Stop::PowerLoss,
        _ => false,
    };
    // Without eligible leader replicas, Kafka is known to lose records with the disk of its last in-sync replica (KIP-966).
    let keeps_eligible = has_eligible_replicas
        && scenario.faults.iter().any(|fault| match fault {
            ScenarioFault::Once(one) => loses_data(&one.action),
            ScenarioFault::Random(storm) => storm
                .kinds
                .iter()
                .any(|kind| [FaultKind::OLD_DISK, FaultKind::POWER_LOSS, FaultKind::WIPED_DISK].contains(kind)),
        });
    let first = match () {
        () if keeps_eligible => WITH_ELIGIBLE_REPLICAS,
        () if has_group_version || scenario.cluster.has_dynamic_quorum() => OLDEST.1,
        () => OLDEST.0,
    };
    scenario.cluster.features = Some(levels(&[
        (Features::METADATA, Some(first), true),
        (ELIGIBLE, Some(1), keeps_eligible),
        ("group.version", Some(1), has_group_version),
    ]));
    let latest = levels(&[(Features::METADATA, None, true), (ELIGIBLE, None, has_eligible_replicas)]);
    add(scenario, at, Fault::new(UpgradeFeatures { levels: latest }));
}
