//! Faults that matter only in a certain order, which independent draws rarely have.

use proptest::prelude::*;
use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::{
    Action, Condition, Corrupt, Corruption, Crash, Direction, DiskErrorKind, DiskFault, DiskOperation, Fault, HuntKind,
    Partition, Reassign, Registries, RequestFault, RestartLoop, Scenario, ScenarioFault, StallDisk, Stop, Target,
    Trigger,
};
use tribunal_protocol::ApiKey;

use super::Focus::{self, *};
use crate::space::commit_steps::stop;
use crate::space::draws::Draws;
use crate::space::unrest::isolate;
use crate::space::{Shape, TOPICS, make_right, reactions, requests};

/// Each fault with its trigger, and the milliseconds after that.
type Sequence = Vec<(Trigger, u64, Fault)>;
type Draw = fn(&mut Scenario, &mut Draws) -> Sequence;

/// Each sequence with its focuses, and the percentage of their scenarios that have it.
const SEQUENCES: [(Draw, &[Focus], u64); 15] = [
    (of_clients, &[Clients, Groups, Listener, Pipeline, Transactions], 80),
    (slow_start, &[Clients, Groups, Pipeline, Transactions], 15),
    (between_brokers, &[Apis, Operations, Quorum, Replication, Transactions], 50),
    (cancelled_reassignment, &[Operations], 35),
    (missed_operations, &[Operations, Quorum], 35),
    (short_leaderships, &[Quorum], 50),
    (request_outlives_process, &[Replication], 30),
    (stale_leader, &[Operations, Replication], 25),
    (too_few_replicas, &[Apis, Groups, Pipeline, Replication, Transactions], 15),
    (diverging_leader, &[Apis, Clients, Compaction, Storage, Transactions], 15),
    (recoveries, &[Apis, Compaction, Storage, Transactions], 30),
    (failed_recovery, &[Quorum, Storage], 20),
    (rotten_segment, &[Compaction], 30),
    (reloaded_registries, &[Registry], 60),
    (errors_between_brokers, &[Operations, Pipeline, Quorum, Replication, Transactions], 35),
];

pub(super) fn add(focus: Focus, scenario: &mut Scenario, draws: &mut Draws) {
    for (draw, focuses, percent) in SEQUENCES {
        if focuses.contains(&focus) && draws.percent(percent) {
            for (trigger, after, untimed) in draw(scenario, draws) {
                scenario.faults.push(ScenarioFault::Once(Fault {
                    trigger,
                    after: Span::from_millis(after),
                    ..untimed
                }));
            }
        }
    }
    let duration = scenario.duration;
    make_right(scenario);
    scenario.duration = scenario.duration.max(duration);
}

/// A quarter of these times are zero, because some requests are sent only at the start.
fn early(draws: &mut Draws) -> Trigger {
    Trigger::At(Span::from_millis(draws.below(4_000).saturating_sub(1_000)))
}

fn when(event: ObsKind, count: u32) -> Trigger {
    Trigger::When(Condition::Observed { event, of: None, count })
}

fn first_partition() -> Partition {
    Partition { topic: TOPICS[0].to_owned(), index: 0 }
}

fn of_clients(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    Vec::from_iter((0..=draws.below(4)).filter_map(|_| {
        let untimed = if draws.percent(70) {
            requests::of_clients(scenario, draws)
        } else {
            reactions::of_client(scenario, None, draws)?
        };
        Some((early(draws), 0, untimed))
    }))
}

fn between_brokers(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    Vec::from_iter((0..=draws.below(3)).map(|_| (early(draws), 0, requests::of_brokers(scenario, draws))))
}

/// A correct broker only tries again, so many errors fit into one run. Each waits for its request, which other faults may cause.
fn errors_between_brokers(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    let all = (0..12).map(|_| (early(draws), 0, requests::of_brokers(scenario, draws)));
    all.filter(|(.., untimed)| matches!(&untimed.action, Action::Request(request) if request.error.is_some())).collect()
}

/// A reassignment of a few records is over at once, unless a new replica is away.
fn cancelled_reassignment(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    let brokers = scenario.cluster.brokers;
    let replicas =
        draws.sample(prop::sample::subsequence(Vec::from_iter(1..=brokers), 2..=brokers as usize).prop_shuffle());
    let (at, away) = (early(draws), Target::Broker(draws.pick(&replicas)));
    let reassign =
        |replicas, cancel| Fault::new(Reassign { partition: first_partition(), replicas, cancel, throttle: None });
    vec![
        (at.clone(), 0, stop(away, Span::from_secs(2), draws)),
        (at, 0, reassign(replicas, false)),
        (when(ObsKind::ReassignmentStarted, 1), draws.pick(&[0, 100, 1_200]), reassign(Vec::new(), true)),
    ]
}

/// A broker learns of several changes at once, often from a snapshot.
fn missed_operations(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    scenario.cluster.snapshot_every = draws.pick(&[1, 2, 100]);
    let (at, broker, lasts) = (early(draws), Target::Follower(first_partition()), Span::from_secs(3));
    let away = if draws.percent(70) { isolate(broker, Direction::Both, lasts) } else { stop(broker, lasts, draws) };
    let kinds = [
        HuntKind::ALTER_TOPIC,
        HuntKind::ALTER_TOPIC,
        HuntKind::DELETE_RECORDS,
        HuntKind::ELECT,
        HuntKind::REASSIGN,
        HuntKind::RECREATE,
    ];
    let operations = (1..5).map(|n| {
        let kind = draws.pick(&kinds);
        (at.clone(), 400 * n, draws.sample(kind.faults(&Shape::of(scenario).space(false))))
    });
    Vec::from_iter([(at.clone(), 0, away)].into_iter().chain(operations))
}

/// Quorum leaders that are lost before their first commit leave logs that differ in epochs.
fn short_leaderships(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    scenario.duration = scenario.duration.max(Span::from_secs(9));
    let mut faults = vec![(early(draws), 0, isolate(Target::Controller, Direction::Both, Span::from_secs(3)))];
    for count in 1..=3 {
        let lasts = Span::from_millis(draws.pick(&[700, 2_000, 3_500]));
        let untimed = if draws.percent(50) {
            isolate(Target::Subject, Direction::Both, lasts)
        } else {
            stop(Target::Subject, lasts, draws)
        };
        faults.push((when(ObsKind::QuorumLeaderElected, count), draws.pick(&[0, 0, 3, 100]), untimed));
    }
    faults
}

/// Requests by or about a broker arrive after it has restarted.
fn request_outlives_process(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let (at, millis) = (early(draws), Span::from_millis);
    let api = draws.pick(&[
        ApiKey::AlterPartition,
        ApiKey::AlterPartition,
        ApiKey::BrokerHeartbeat,
        ApiKey::BrokerRegistration,
    ]);
    let request = RequestFault {
        api: api.into(),
        times: 6,
        from: Some(Target::All),
        late: Some(millis(draws.pick(&[900, 2_000]))),
        ..RequestFault::default()
    };
    let request = if draws.percent(50) { RequestFault { delay: request.late, late: None, ..request } } else { request };
    let restarts = RestartLoop {
        broker: Target::Follower(first_partition()),
        times: 3,
        up: millis(700),
        down: millis(20),
        stop: Stop::Clean,
    };
    vec![(at.clone(), 0, Fault::new(request)), (at, 0, Fault::new(restarts))]
}

/// Leaders and coordinators keep their roles, but their writes time out and are then refused.
fn too_few_replicas(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    let cluster = &mut scenario.cluster;
    (cluster.controllers, cluster.offsets_min_insync) = (1, cluster.first_brokers().min(2));
    let (at, lasts) = (early(draws), Span::from_millis(draws.pick(&[1_200, 3_000])));
    Vec::from_iter((2..=cluster.first_brokers()).map(|id| (at.clone(), 0, stop(Target::Broker(id), lasts, draws))))
}

/// A leader takes records that nobody fetches, truncates them as a follower, and leads again.
fn diverging_leader(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    let (leader, lasts) =
        (Target::Leader(first_partition()), scenario.cluster.session_timeout + Span::from_millis(600));
    scenario.duration = scenario.duration.max(Span::from_secs(6));
    vec![
        (early(draws), 0, isolate(leader.clone(), Direction::Both, lasts)),
        (when(ObsKind::FollowerTruncated, 1), draws.pick(&[0, 300]), stop(leader, Span::from_millis(700), draws)),
    ]
}

fn recoveries(scenario: &mut Scenario, draws: &mut Draws) -> Sequence {
    // With less, the fault atlas spares the data.
    let (cluster, topic) = (&mut scenario.cluster, &mut scenario.topics[0]);
    (cluster.offsets_min_insync, topic.min_insync) =
        (cluster.first_brokers().min(2), topic.min_insync.max(topic.replication.min(2)));
    let (up, stop) = (
        cluster.session_timeout + Span::from_millis(500),
        draws.pick(&[Stop::PowerLoss, Stop::PowerLoss, Stop::Kill, Stop::Clean]),
    );
    scenario.duration = scenario.duration.max(Span::from_secs(6));
    vec![(
        early(draws),
        500,
        Fault::new(RestartLoop { broker: Target::Any, times: 3, up, down: Span::from_millis(20), stop }),
    )]
}

/// A leader's metadata lags, because its disk stalls, while its ISR changes and responses are lost.
fn stale_leader(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let (expanded, millis) = (|| when(ObsKind::IsrExpanded, 1), Span::from_millis);
    let lost = RequestFault {
        api: ApiKey::AlterPartition.into(),
        from: Some(Target::All),
        close: true,
        applied: true,
        times: 3,
        ..RequestFault::default()
    };
    vec![
        (early(draws), 0, stop(Target::Follower(first_partition()), millis(50), draws)),
        (
            expanded(),
            0,
            Fault::new(StallDisk { broker: Target::Subject, writes: None }).lasting(millis(draws.pick(&[700, 2_000]))),
        ),
        (expanded(), 0, Fault::new(lost)),
        (expanded(), draws.pick(&[20, 200]), stop(Target::Follower(first_partition()), millis(700), draws)),
    ]
}

/// A client waits for what it needs to begin, often beyond its timeouts.
fn slow_start(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let api = draws.pick(&[
        ApiKey::Metadata,
        ApiKey::Metadata,
        ApiKey::InitProducerId,
        ApiKey::ListOffsets,
        ApiKey::OffsetFetch,
    ]);
    let (error, times) = (Some(draws.pick(requests::retriable(api))), draws.pick(&[8, 20]));
    vec![(
        Trigger::At(Span::ZERO),
        0,
        Fault::new(RequestFault { api: api.into(), error, times, ..RequestFault::default() }),
    )]
}

fn failed_recovery(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let (at, broker) = (early(draws), Target::Broker(1 + draws.below(2) as u32));
    let fail = draws.pick(&[DiskOperation::Open, DiskOperation::Read, DiskOperation::Truncate]);
    vec![
        (at.clone(), 0, stop(broker.clone(), Span::from_millis(700), draws)),
        (at, 600, Fault::new(DiskFault { broker, fail, error: DiskErrorKind::Io, once: true })),
    ]
}

fn rotten_segment(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let rot = Fault::new(Corrupt { broker: Target::Subject, how: Corruption::Rot });
    vec![(when(ObsKind::SegmentRolled, 1 + draws.below(9) as u32), 0, rot)]
}

/// The later restart comes after `min.compaction.lag.ms`, so the registries read a compacted topic.
fn reloaded_registries(_: &mut Scenario, draws: &mut Draws) -> Sequence {
    let what = Crash { broker: Target::Members(Registries::NAME.to_owned()), ..Crash::default() };
    vec![(early(draws), draws.pick(&[1_000, 4_500]), Fault::new(what).lasting(Span::from_millis(50)))]
}
