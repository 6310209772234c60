//! Small scenarios about one part of the system. Most bugs need one feature and a few records, and a run that has no more costs a
//! fraction of one from the whole space.

use proptest::prelude::*;
use tribunal_common::ObsKind;
use tribunal_contract::Span;
use tribunal_language::internal::{
    Acks, Action, Condition, Consumer, Corrupt, Corruption, Direction, DiskErrorKind, DiskFault, DiskOperation, Fault,
    Group, Partition, Rate, Reassign, RecordKeys, Scenario, ScenarioFault, Target, Trigger, Workload,
};

use super::actions::Kind;
use super::dice::Dice;
use super::unrest::isolate;
use super::{Shape, TOPICS, faults, reactions, requests, shape, whole};

/// The seeds that are tried until one draws a part. The rarest part is drawn by one in twenty.
const TRIES: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Focus {
    Apis,
    Clients,
    Compaction,
    Groups,
    Listener,
    Operations,
    Outbox,
    Pipeline,
    Quorum,
    Registry,
    Replication,
    Storage,
    Transactions,
}

impl Focus {
    /// The cluster, a topic, its plain clients, and faults of brokers.
    pub(super) fn base(self, dice: &mut Dice) -> Scenario {
        let mut scenario = if self == Focus::Replication && dice.percent(50) {
            dice.sample(whole::unrest())
        } else {
            let (shape, (kinds, count)) = (self.shape(dice), self.faults());
            let kinds = Vec::from_iter((0..4).map(|_| dice.pick(kinds)));
            let genes = prop::collection::vec(faults::gene_of(&shape, kinds), count);
            dice.sample(super::of(shape, genes, Just(None)))
        };
        let cluster = &mut scenario.cluster;
        // Idle fetches would be most of the run.
        cluster.replica_fetch_wait = cluster.replica_fetch_wait.max(Span::from_millis(200));
        if self != Focus::Replication && dice.percent(80) {
            cluster.session_timeout = cluster.session_timeout.min(Span::from_secs(1));
            cluster.heartbeat_interval = Span(cluster.session_timeout.0 / 3);
        }
        self.clients(&mut scenario, dice);
        scenario
    }

    fn shape(self, dice: &mut Dice) -> Shape {
        let mut shape = dice.sample(shape::shape());
        let is_about_cluster = matches!(self, Focus::Operations | Focus::Quorum | Focus::Replication);
        if !is_about_cluster {
            (shape.brokers, shape.later) = ((shape.brokers - shape.later).min(3), 0);
            shape.racks.clear();
        }
        if self == Focus::Quorum {
            (shape.brokers, shape.controllers) = dice.pick(&[(3, 3), (3, 3), (4, 3), (5, 5)]);
            (shape.later, shape.racks) =
                (0, Vec::from_iter(shape.racks.iter().cycle().take(shape.brokers as usize).cloned()));
        }
        shape.topics.truncate(if self == Focus::Groups { 2 } else { 1 });
        let topic = &mut shape.topics[0];
        topic.unclean = matches!(self, Focus::Clients | Focus::Operations | Focus::Replication) && dice.percent(25);
        if is_about_cluster && dice.percent(60)
            || matches!(self, Focus::Compaction | Focus::Outbox | Focus::Registry | Focus::Storage)
        {
            topic.partitions = 1;
        }
        shape
    }

    /// The kinds of faults of brokers, and their number. Groups, transactions and applications draw their own too.
    fn faults(self) -> (&'static [Kind], std::ops::Range<usize>) {
        use Kind::*;
        match self {
            Focus::Apis | Focus::Groups | Focus::Pipeline | Focus::Transactions => {
                (&[Crash, Elect, Isolate, Pause, PowerLoss, Restarts, Shutdown, SlowLink], 0..3)
            }
            Focus::Clients => {
                (&[Crash, DeleteRecords, Elect, Isolate, Isolate, Pause, Recreate, Reset, Shutdown, SlowLink], 1..6)
            }
            Focus::Compaction => {
                (&[Corrupt, Crash, DeleteRecords, Elect, Isolate, LostDisk, PowerLoss, Restarts, Shutdown], 1..5)
            }
            Focus::Listener | Focus::Outbox | Focus::Registry => (&[Crash, Isolate, Shutdown], 0..2),
            Focus::Operations => (
                &[
                    AlterTopic,
                    Crash,
                    Death,
                    Decommission,
                    Elect,
                    Isolate,
                    Join,
                    Reassign,
                    Reassign,
                    Recreate,
                    Shutdown,
                    Unregister,
                ],
                2..8,
            ),
            Focus::Quorum => {
                (&[Crash, Cut, Isolate, LostDisk, Pause, PowerLoss, RestartLoop, Shutdown, SlowLink, StallDisk], 3..10)
            }
            Focus::Replication => (&[Crash, Elect, Isolate, LostDisk, Pause, PowerLoss, Shutdown, SlowLink], 3..10),
            Focus::Storage => (
                &[
                    AlterTopic,
                    Corrupt,
                    Crash,
                    DeleteRecords,
                    Disk,
                    FullDisk,
                    Isolate,
                    LostDisk,
                    PowerLoss,
                    RestartLoop,
                    Restarts,
                    Shutdown,
                ],
                2..8,
            ),
        }
    }

    fn clients(self, scenario: &mut Scenario, dice: &mut Dice) {
        let rates: &[u32] = match self {
            Focus::Apis | Focus::Outbox | Focus::Quorum | Focus::Registry => &[1],
            Focus::Groups | Focus::Operations | Focus::Pipeline => &[3, 6, 15],
            Focus::Replication | Focus::Transactions => &[5, 10, 25],
            Focus::Clients | Focus::Compaction | Focus::Listener | Focus::Storage => &[12, 25, 40],
        };
        let is_read = matches!(
            self,
            Focus::Clients | Focus::Compaction | Focus::Replication | Focus::Storage | Focus::Transactions
        );
        scenario.workloads.retain(|workload| is_read || !matches!(workload, Workload::Consumer(_)));
        if matches!(self, Focus::Clients | Focus::Transactions) && scenario.workloads.len() == 1 {
            scenario
                .workloads
                .push(Workload::Consumer(Consumer { topic: TOPICS[0].to_owned(), ..Consumer::default() }));
        }
        for workload in &mut scenario.workloads {
            let Workload::Producer(producer) = workload else { continue };
            producer.rate = Some(Rate { count: dice.pick(rates), per: Span::from_secs(1) });
            // With few records, only small batches are ever in flight together, and only a long linger fills one.
            producer.batch_size = dice.pick(&[producer.batch_size, 400]);
            producer.linger = dice.pick(&[producer.linger, Span::from_millis(150)]);
            producer.headers = dice.pick(&[0, 0, 2]);
            if self == Focus::Listener {
                producer.record_keys = dice.pick(&[producer.record_keys, RecordKeys::Distinct(5)]);
            }
            if self == Focus::Transactions || self == Focus::Compaction && dice.percent(50) {
                (producer.acks, producer.idempotent) = (Acks::All, Some(true));
                producer.max_in_flight = producer.max_in_flight.min(5);
            }
        }
    }

    /// Calls `add` with further seeds until it has added its part, if this scenario is to have that.
    pub(super) fn add_part(self, part: Focus, scenario: &mut Scenario, add: fn(u64, &mut Scenario), dice: &mut Dice) {
        let percent = match (self, part) {
            _ if self == part => 100,
            (Focus::Compaction, Focus::Transactions) => 60,
            (Focus::Pipeline | Focus::Replication | Focus::Storage, Focus::Transactions) => 20,
            _ => 0,
        };
        if dice.percent(percent) {
            let before = scenario.clone();
            (0..TRIES).find(|_| {
                add(dice.below(u64::MAX), scenario);
                *scenario != before
            });
        }
    }

    /// Adapts a scenario with all its parts to the few records of its run, and adds the faults of this focus.
    pub(super) fn complete(self, scenario: &mut Scenario, dice: &mut Dice) {
        let Scenario { cluster, topics, workloads, .. } = scenario;
        if self == Focus::Storage || dice.percent(30) {
            (cluster.segment_bytes, cluster.retention_check) = (super::SMALL_SEGMENT, Span::from_millis(500));
            cluster.offsets_segment_bytes = cluster.offsets_segment_bytes.min(8_192);
        }
        if self == Focus::Storage {
            (topics[0].retention_bytes, topics[0].retention_ms) =
                dice.pick(&[(None, None), (None, None), (Some(4_096), None), (None, Some(1_000))]);
        }
        if matches!(self, Focus::Operations | Focus::Quorum) {
            // A node that has missed a few records then needs a snapshot.
            cluster.snapshot_every = dice.pick(&[cluster.snapshot_every, 2]);
        }
        let has_small_records = matches!(&workloads[0], Workload::Producer(first) if first.value_size.max <= 100);
        if matches!(self, Focus::Compaction | Focus::Storage | Focus::Transactions)
            && has_small_records
            && dice.percent(50)
        {
            topics[0].segment_bytes = Some(1_024);
        }
        if self == Focus::Compaction && dice.percent(30) {
            // A cleaning then covers a part of the log, and a large batch stops the cleaner.
            cluster.settings.set("log.cleaner.dedupe.buffer.size", dice.pick(&[128, 512]));
        }
        for workload in workloads {
            match workload {
                Workload::Producer(producer) if producer.outbox.is_none() => {
                    producer.transaction_records = if producer.transactional_id.is_some() {
                        producer.transaction_records.min(6)
                    } else {
                        producer.transaction_records
                    };
                    if matches!(self, Focus::Clients | Focus::Transactions) && dice.percent(40) {
                        (producer.request_timeout, producer.delivery_timeout) =
                            (Span::from_millis(600), Span::from_secs(1));
                    }
                }
                Workload::Group(Group { listener: Some(listener), .. }) => {
                    listener.fail_percent = listener.fail_percent.max(dice.pick(&[10, 25]))
                }
                _ => {}
            }
        }
        if requests::coordinated(scenario).1 && dice.percent(20) {
            scenario.cluster.transaction_version = 0;
        }
        let mut faults = Vec::new();
        // A quarter begin with the run, because some requests are sent only then.
        let early = |dice: &mut Dice| Trigger::At(Span::from_millis(dice.below(4_000).saturating_sub(1_000)));
        if matches!(self, Focus::Clients | Focus::Groups | Focus::Pipeline | Focus::Transactions) {
            for _ in 0..dice.below(4) {
                let action = if dice.percent(70) {
                    Some(requests::any(scenario, dice))
                } else {
                    reactions::of_client(scenario, None, dice)
                };
                faults.extend(action.map(|action| (early(dice), Span::ZERO, action)));
            }
        }
        if matches!(self, Focus::Operations | Focus::Quorum | Focus::Replication) {
            faults.extend((0..dice.below(3)).map(|_| (early(dice), Span::ZERO, requests::of_brokers(scenario, dice))));
        }
        if self == Focus::Operations && dice.percent(40) {
            // A reassignment of a few records is over at once, unless a new replica is away.
            let (partition, brokers) = (Partition { topic: TOPICS[0].to_owned(), index: 0 }, scenario.cluster.brokers);
            let replicas = dice
                .sample(prop::sample::subsequence(Vec::from_iter(1..=brokers), 2..=brokers as usize).prop_shuffle());
            let (at, away) = (early(dice), Target::Broker(dice.pick(&replicas)));
            let started =
                Trigger::When(Condition::Observed { event: ObsKind::ReassignmentStarted, of: None, count: 1 });
            let cancel =
                Action::Reassign(Reassign { partition: partition.clone(), replicas: Vec::new(), cancel: true });
            faults.push((at.clone(), Span::ZERO, super::commit_steps::stop(away, Span::from_secs(2), dice)));
            faults.push((at, Span::ZERO, Action::Reassign(Reassign { partition, replicas, cancel: false })));
            faults.push((started, Span::from_millis(dice.pick(&[0, 100, 1_200])), cancel));
        }
        let when = |event, count| Trigger::When(Condition::Observed { event, of: None, count });
        if self == Focus::Compaction && dice.percent(30) {
            let rot = Action::Corrupt(Corrupt { broker: Target::Subject, how: Corruption::Rot });
            faults.push((when(ObsKind::SegmentRolled, 1 + dice.below(9) as u32), Span::ZERO, rot));
        }
        if self == Focus::Quorum && dice.percent(50) {
            // Leaders that are lost before their first commit leave logs that differ in epochs.
            faults.push((early(dice), Span::ZERO, isolate(Target::Controller, Direction::Both, Span::from_secs(3))));
            for count in 1..=3 {
                let lasts = Span::from_millis(dice.pick(&[700, 2_000, 3_500]));
                let action = if dice.percent(50) {
                    isolate(Target::Subject, Direction::Both, lasts)
                } else {
                    super::commit_steps::stop(Target::Subject, lasts, dice)
                };
                faults.push((
                    when(ObsKind::QuorumLeaderElected, count),
                    Span::from_millis(dice.pick(&[0, 0, 3, 100])),
                    action,
                ));
            }
            scenario.duration = scenario.duration.max(Span::from_secs(9));
        }
        if matches!(self, Focus::Quorum | Focus::Storage) && dice.percent(20) {
            // The disk fails while its broker recovers.
            let (at, broker) = (early(dice), Target::Broker(1 + dice.below(2) as u32));
            let fail = dice.pick(&[DiskOperation::Open, DiskOperation::Read, DiskOperation::Truncate]);
            faults.push((
                at.clone(),
                Span::ZERO,
                super::commit_steps::stop(broker.clone(), Span::from_millis(700), dice),
            ));
            faults.push((
                at,
                Span::from_millis(600),
                Action::Disk(DiskFault { broker, fail, error: DiskErrorKind::Io, once: true }),
            ));
        }
        let duration = scenario.duration;
        scenario.faults.extend(
            faults
                .into_iter()
                .map(|(trigger, after, action)| ScenarioFault::Once(Fault { trigger, after, action, line: 0 })),
        );
        super::make_right(scenario);
        scenario.duration = scenario.duration.max(duration);
    }
}
