//! What a scenario gains on brokers that are simulated processes.
//!
//! Starting and checking a cluster costs as much as many faults, so further episodes follow the drawn faults. In an episode a
//! broker is hindered, an operator changes something, and a broker stops while that is under way. Each part may be missing.

use tribunal_contract::Span;
use tribunal_language::{
    Action, AlterBroker, ClientKind, Clock, Family, Fault, HuntKind, Offset, Partition, ProcessFault, Rate,
    RequestFault, Scenario, ScenarioFault, SpanRange, Symptom, Target, Topic, Workload,
};
use tribunal_protocol::ApiKey;
use tribunal_world::capabilities::Feature;
use tribunal_world::run::HuntScope;

use super::draws::Draws;
use super::incidents::{self, Choices};
use super::themes::add;
use super::{Shape, requests};

/// The milliseconds of a run after which no episode begins, and those between two episodes.
const LAST_EPISODE: u64 = 45_000;
const RECOVERY: u64 = 2_000;
/// The records of a producer in one second. Each takes a broker milliseconds of real time.
const MOST_PER_SECOND: u32 = 4;

/// Parts of the names of Kafka's threads. The empty one is any thread.
const THREADS: [&str; 9] = [
    "",
    "-metadat",
    "-raft-io",
    "ReplicaFetcher",
    "broker-",
    "data-plane",
    "data-plane",
    "kafka-scheduler",
    "quorum-control",
];

/// Values at the ends of their ranges, and those with which a short run takes paths that a long one would.
const AT_THE_START: Choices = &[
    ("compression.type", &["gzip"]),
    ("log.flush.offset.checkpoint.interval.ms", &["1000"]),
    ("log.index.size.max.bytes", &["1024"]),
    ("log.roll.ms", &["3000"]),
    ("max.incremental.fetch.session.cache.slots", &["0", "8"]),
    ("metadata.log.max.record.bytes.between.snapshots", &["2048"]),
    ("num.network.threads", &["2"]),
    ("num.recovery.threads.per.data.dir", &["1", "4"]),
    ("num.replica.fetchers", &["2"]),
];

/// What an operator may change on running brokers. Kafka lets a number of threads at most double or halve.
const DYNAMIC: Choices = &[
    ("background.threads", &["6", "10"]),
    ("log.cleaner.backoff.ms", &["300", "2000"]),
    ("log.cleaner.threads", &["1", "2"]),
    ("log.index.interval.bytes", &["0", "4096"]),
    ("log.roll.ms", &["2000", "600000"]),
    ("num.io.threads", &["4", "8"]),
    ("num.network.threads", &["1", "2"]),
    ("num.replica.fetchers", &["1", "2"]),
];

#[derive(Clone, Copy)]
enum Part {
    Of(HuntKind),
    DelayedThread,
    LostPackets,
    /// A few requests fail.
    Requests,
    Settings,
    /// A share of the requests that write is late, so that some meet a later transaction or leader.
    LateWrites(ApiKey),
    /// The followers of a partition get no responses.
    StalledFollowers,
}

use Part::*;

const HINDRANCES: [Part; 16] = [
    DelayedThread,
    DelayedThread,
    LateWrites(ApiKey::AlterPartition),
    LateWrites(ApiKey::Produce),
    LostPackets,
    Of(HuntKind::CUT),
    Of(HuntKind::ISOLATE),
    Of(HuntKind::ISOLATE),
    Of(HuntKind::PAUSE),
    Of(HuntKind::SHUTDOWN),
    Of(HuntKind::SLOW_DISK),
    Of(HuntKind::SLOW_LINK),
    Of(HuntKind::STALL_DISK),
    Requests,
    StalledFollowers,
    StalledFollowers,
];
const CHANGES: [Part; 11] = [
    Of(HuntKind::ALTER_TOPIC),
    Of(HuntKind::DELETE_RECORDS),
    Of(HuntKind::ELECT),
    Of(HuntKind::REASSIGN),
    Of(HuntKind::REASSIGN),
    Of(HuntKind::RECREATE),
    Of(HuntKind::RECREATE),
    Of(HuntKind::RESET),
    Requests,
    Settings,
    Settings,
];
const STOPS: [Part; 9] = [
    Of(HuntKind::CRASH),
    Of(HuntKind::DISK),
    Of(HuntKind::FULL_DISK),
    Of(HuntKind::LOST_DISK),
    Of(HuntKind::POWER_LOSS),
    Of(HuntKind::POWER_LOSS),
    Of(HuntKind::POWER_LOSS),
    Of(HuntKind::SHUTDOWN),
    Of(HuntKind::SHUTDOWN),
];

/// Extends a newly drawn scenario. [`super::limits::apply`] then removes what the world refuses, and lets the run outlast its faults.
pub(crate) fn extend(scenario: &mut Scenario, draws: &mut Draws, scope: &HuntScope) {
    prepare(scenario, draws, scope);
    // A run has only some kinds of faults, so that a frequent failure does not hide the others in every run.
    let [mut hindrances, changes, stops] = [(&HINDRANCES[..], 4), (&CHANGES, 3), (&STOPS, 2)]
        .map(|(all, count)| Vec::from_iter((0..count).map(|_| draws.pick(all))));
    if requests::coordinated(scenario).1 && draws.percent(60) {
        hindrances.extend([LateWrites(draws.pick(&[ApiKey::EndTxn, ApiKey::WriteTxnMarkers])); 2]);
    }
    let (shape, mut at) = (Shape::of(scenario), scenario.duration.as_millis());
    if scope.is_upgrade {
        add(scenario, draws.below(LAST_EPISODE / 2), draws.sample(HuntKind::RESTARTS.faults(&shape.space(false))));
    }
    let mut times = Vec::new();
    while at < LAST_EPISODE {
        // Faults interact only if they meet in one partition, and mostly on one broker.
        let partition = draws.sample(shape.space(false).partition());
        let (leader, follower) = (Target::Leader(partition.clone()), Target::Follower(partition.clone()));
        let any = draws.sample(shape.space(false).broker());
        let broker = draws.pick(&[&leader, &leader, &follower, &Target::Controller, &any]);
        let lasts = draws.pick(&[600, 1_500, 3_000, 5_000, 8_000]);
        let changed = at + lasts / 2 + draws.below(lasts / 2);
        times.push(changed);
        let stopped = changed + draws.pick(&[0, 20, 100, 600]);
        let parts = [(&hindrances, at, 100), (&hindrances, at, 50), (&changes, changed, 90), (&stops, stopped, 60)];
        for (parts, time, percent) in parts {
            let span = Span::from_millis((at + lasts).saturating_sub(time) + 600);
            let drawn = draws.pick(parts).draw(scenario, &shape, &partition, span, draws);
            let Some(mut untimed) = drawn.filter(|_| draws.percent(percent)) else { continue };
            if !matches!(untimed.action, Action::Request(_))
                && let [target] = &mut untimed.action.targets_mut()[..]
                && draws.percent(80)
            {
                target.clone_from(broker);
            }
            add(scenario, time, untimed);
        }
        at += lasts + RECOVERY;
    }
    super::keep_topics(scenario);
    super::newer_kafka::extend(scenario, &times, scope, &mut draws.fork("newer Kafka"));
}

fn prepare(scenario: &mut Scenario, draws: &mut Draws, scope: &HuntScope) {
    // Later episodes need every broker.
    scenario.faults.retain(|fault| !matches!(fault, ScenarioFault::Once(fault) if fault.outlasts_healing()));
    for workload in &mut scenario.workloads {
        let slow = Rate { count: MOST_PER_SECOND, per: Span::from_secs(1) };
        if let Workload::Producer(own) = workload {
            (own.at, own.rate) = (None, own.rate.filter(|rate| rate.interval() > slow.interval()).or(Some(slow)));
            if own.transactional_id.is_some() {
                // At this rate a longer transaction would time out.
                (own.transaction_records, own.abort_percent) = (draws.pick(&[2, 4]), 40);
                own.transaction_timeout = own.transaction_timeout.max(Span::from_secs(2));
            }
        }
    }
    vary_timestamps(scenario, draws);
    let Scenario { cluster, topics, .. } = scenario;
    // Otherwise the fault atlas spares brokers nearly every loss of data, and an ISR shrinks in few episodes.
    if cluster.first_brokers() >= 3 && draws.percent(75) {
        topics.iter_mut().for_each(|topic| (topic.replication, topic.min_insync) = (3, 2));
        (cluster.offsets_min_insync, cluster.replica_lag) = (2, cluster.replica_lag.min(Span::from_millis(1_500)));
    }
    // Idle fetches would be most of the run.
    cluster.replica_fetch_wait = Span::from_millis(500).min(Span(cluster.replica_lag.0 / 2));
    cluster.request_timeout = cluster.request_timeout.max(Span::from_secs(1));
    if scope.capabilities.has(Feature::KafkaFiles) {
        incidents::draw(&mut cluster.settings, AT_THE_START, draws);
    }
}

/// At this low rate, every batch would have one record of the present time.
fn vary_timestamps(scenario: &mut Scenario, draws: &mut Draws) {
    const DAY: Span = Span::from_secs(86_400);
    let keeps_all = |topic: &Topic| topic.retention_ms.is_none() && !topic.cleanup.compacts();
    let may_be_old = scenario.topics.iter().all(keeps_all) && !requests::coordinated(scenario).1;
    let Workload::Producer(own) = &mut scenario.workloads[0] else { return };
    if own.transactional_id.is_none() && draws.percent(50) {
        own.linger = Span::from_millis(600);
        own.delivery_timeout = own.delivery_timeout + own.linger;
    }
    match draws.below(5) {
        // Old records are sent again, beyond the default retention. A producer expires by the timestamps of its records.
        0 if may_be_old => {
            own.timestamp_lag = Some(SpanRange { min: DAY.times(8), max: DAY.times(9) });
            scenario.cluster.settings.set("producer.id.expiration.ms", DAY.times(10).as_millis());
        }
        // The producer's clock is ahead, so the greatest timestamp is not that of the last record.
        1 => {
            own.timestamp_lag = Some(SpanRange { min: Span::ZERO, max: Span::from_secs(3) });
            let (broker, offset) = (Target::Client(ClientKind::Producer, 0), Offset(Span::from_secs(60).0 as i64));
            add(scenario, 0, Fault::new(Clock { broker, offset, drift_ppm: 0 }));
        }
        _ => {}
    }
}

impl Part {
    fn draw(
        self,
        scenario: &Scenario,
        shape: &Shape,
        partition: &Partition,
        lasts: Span,
        draws: &mut Draws,
    ) -> Option<Fault> {
        let process = ProcessFault { of: Target::Any, ..ProcessFault::default() };
        Some(match self {
            Of(kind)
                if shape.brokers == 1
                    && [HuntKind::CUT, HuntKind::REASSIGN, HuntKind::RESET, HuntKind::SLOW_LINK].contains(&kind) =>
            {
                return None;
            }
            StalledFollowers if shape.brokers == 1 => return None,
            Of(kind) => {
                // The faults of an episode have times and no conditions.
                let has_subject = false;
                with_length(draws.sample(kind.faults(&shape.space(has_subject))), lasts)
            }
            DelayedThread => {
                let delayed_thread = Some(draws.pick(&THREADS).to_owned());
                Fault::new(ProcessFault { delayed_thread, ..process }).lasting(lasts)
            }
            LostPackets => Fault::new(ProcessFault { packet_loss: 20, ..process }).lasting(lasts),
            Requests => requests::any(scenario, draws),
            LateWrites(api) => {
                let late = Some(Span::from_millis(200 + draws.below(1_500)));
                Fault::new(RequestFault {
                    api: api.into(),
                    late,
                    percent: Some(50),
                    times: 6,
                    ..RequestFault::default()
                })
            }
            StalledFollowers => {
                let (topic, from) = (Some(partition.topic.clone()), Some(Target::Followers(partition.clone())));
                let fetches = RequestFault { api: ApiKey::Fetch.into(), topic, from, ..RequestFault::default() };
                Fault::new(RequestFault { delay: Some(lasts), times: shape.brokers * 2, ..fetches })
            }
            Settings => {
                let ((name, values), mut alter) = (draws.pick(DYNAMIC), AlterBroker::default());
                alter.settings.set(name, draws.pick(values));
                Fault::new(alter)
            }
        })
    }
}

/// Gives a fault the length of its episode, if it is a shutdown or holds up a process, a disk or a link.
fn with_length(fault: Fault, length: Span) -> Fault {
    let is_hindrance =
        matches!(fault.action.symptom(), Symptom::Hang | Symptom::Slowness) && fault.action.family() != Family::Host;
    let takes_length = is_hindrance || matches!(fault.action, Action::Shutdown(_));
    if takes_length && fault.lasts.is_some() { fault.lasting(length) } else { fault }
}
