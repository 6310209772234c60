//! Small scenarios about one part of the system. Most bugs need one feature and a few records, and a run that has no more costs a
//! fraction of one from the whole space.

mod sequences;

use proptest::prelude::*;
use tribunal_contract::Span;
use tribunal_language::{Acks, Consumer, Group, HuntKind, Rate, RecordKeys, Scenario, Workload};

use super::draws::Draws;
use super::{Shape, TOPICS, faults, requests, shape, whole};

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
    pub(super) fn base(self, draws: &mut Draws) -> Scenario {
        let mut scenario = if self == Focus::Replication && draws.percent(50) {
            draws.sample(whole::unrest())
        } else {
            let (shape, (kinds, count)) = (self.shape(draws), self.faults());
            let kinds = Vec::from_iter((0..4).map(|_| draws.pick(kinds)));
            let genes = prop::collection::vec(faults::gene_of(&shape, kinds), count);
            draws.sample(super::of(shape, genes, Just(None)))
        };
        let cluster = &mut scenario.cluster;
        // Idle fetches would be most of the run.
        cluster.replica_fetch_wait = cluster.replica_fetch_wait.max(Span::from_millis(200));
        if self != Focus::Replication && draws.percent(80) {
            cluster.session_timeout = cluster.session_timeout.min(Span::from_secs(1));
            cluster.heartbeat_interval = Span(cluster.session_timeout.0 / 3);
        }
        self.clients(&mut scenario, draws);
        scenario
    }

    fn shape(self, draws: &mut Draws) -> Shape {
        let mut shape = draws.sample(shape::shape());
        let is_about_cluster = matches!(self, Focus::Operations | Focus::Quorum | Focus::Replication);
        if !is_about_cluster {
            (shape.brokers, shape.later) = ((shape.brokers - shape.later).min(3), 0);
            shape.racks.clear();
        }
        if self == Focus::Quorum {
            (shape.brokers, shape.controllers) = draws.pick(&[(3, 3), (3, 3), (4, 3), (5, 5)]);
            (shape.later, shape.racks) =
                (0, Vec::from_iter(shape.racks.iter().cycle().take(shape.brokers as usize).cloned()));
        }
        shape.topics.truncate(if self == Focus::Groups { 2 } else { 1 });
        let topic = &mut shape.topics[0];
        topic.unclean = matches!(self, Focus::Clients | Focus::Operations | Focus::Replication) && draws.percent(25);
        if is_about_cluster && draws.percent(60)
            || matches!(self, Focus::Compaction | Focus::Outbox | Focus::Registry | Focus::Storage)
        {
            topic.partitions = 1;
        }
        shape
    }

    /// The kinds of faults of brokers, and their number. Groups, transactions and applications draw their own too.
    fn faults(self) -> (&'static [HuntKind], std::ops::Range<usize>) {
        match self {
            Focus::Apis | Focus::Groups | Focus::Pipeline | Focus::Transactions => (
                &[
                    HuntKind::CRASH,
                    HuntKind::ELECT,
                    HuntKind::ISOLATE,
                    HuntKind::PAUSE,
                    HuntKind::POWER_LOSS,
                    HuntKind::RESTARTS,
                    HuntKind::SHUTDOWN,
                    HuntKind::SLOW_LINK,
                ],
                0..3,
            ),
            Focus::Clients => (
                &[
                    HuntKind::CRASH,
                    HuntKind::DELETE_RECORDS,
                    HuntKind::ELECT,
                    HuntKind::ISOLATE,
                    HuntKind::ISOLATE,
                    HuntKind::PAUSE,
                    HuntKind::RECREATE,
                    HuntKind::RESET,
                    HuntKind::SHUTDOWN,
                    HuntKind::SLOW_LINK,
                ],
                1..6,
            ),
            Focus::Compaction => (
                &[
                    HuntKind::CORRUPT,
                    HuntKind::CRASH,
                    HuntKind::DELETE_RECORDS,
                    HuntKind::ELECT,
                    HuntKind::ISOLATE,
                    HuntKind::LOST_DISK,
                    HuntKind::POWER_LOSS,
                    HuntKind::RESTARTS,
                    HuntKind::SHUTDOWN,
                ],
                1..5,
            ),
            Focus::Listener | Focus::Outbox | Focus::Registry => {
                (&[HuntKind::CRASH, HuntKind::ISOLATE, HuntKind::SHUTDOWN], 0..2)
            }
            Focus::Operations => (
                &[
                    HuntKind::ALTER_TOPIC,
                    HuntKind::CRASH,
                    HuntKind::DEATH,
                    HuntKind::DECOMMISSION,
                    HuntKind::ELECT,
                    HuntKind::ISOLATE,
                    HuntKind::JOIN,
                    HuntKind::REASSIGN,
                    HuntKind::REASSIGN,
                    HuntKind::RECREATE,
                    HuntKind::SHUTDOWN,
                    HuntKind::UNREGISTER,
                ],
                2..8,
            ),
            Focus::Quorum => (
                &[
                    HuntKind::CRASH,
                    HuntKind::CUT,
                    HuntKind::ISOLATE,
                    HuntKind::LOST_DISK,
                    HuntKind::PAUSE,
                    HuntKind::POWER_LOSS,
                    HuntKind::RESTART_LOOP,
                    HuntKind::SHUTDOWN,
                    HuntKind::SLOW_LINK,
                    HuntKind::STALL_DISK,
                ],
                3..10,
            ),
            Focus::Replication => (
                &[
                    HuntKind::CRASH,
                    HuntKind::ELECT,
                    HuntKind::ISOLATE,
                    HuntKind::LOST_DISK,
                    HuntKind::PAUSE,
                    HuntKind::POWER_LOSS,
                    HuntKind::SHUTDOWN,
                    HuntKind::SLOW_LINK,
                ],
                3..10,
            ),
            Focus::Storage => (
                &[
                    HuntKind::ALTER_TOPIC,
                    HuntKind::CORRUPT,
                    HuntKind::CRASH,
                    HuntKind::DELETE_RECORDS,
                    HuntKind::DISK,
                    HuntKind::FULL_DISK,
                    HuntKind::ISOLATE,
                    HuntKind::LOST_DISK,
                    HuntKind::POWER_LOSS,
                    HuntKind::RESTART_LOOP,
                    HuntKind::RESTARTS,
                    HuntKind::SHUTDOWN,
                ],
                2..8,
            ),
        }
    }

    fn clients(self, scenario: &mut Scenario, draws: &mut Draws) {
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
            producer.rate = Some(Rate { count: draws.pick(rates), per: Span::from_secs(1) });
            // With few records, only small batches are ever in flight together, and only a long linger fills one.
            producer.batch_size = draws.pick(&[producer.batch_size, 400]);
            producer.linger = draws.pick(&[producer.linger, Span::from_millis(150)]);
            producer.headers = draws.pick(&[0, 0, 2]);
            if self == Focus::Listener {
                producer.record_keys = draws.pick(&[producer.record_keys, RecordKeys::Distinct(5)]);
            }
            if self == Focus::Transactions || self == Focus::Compaction && draws.percent(50) {
                (producer.acks, producer.idempotent) = (Acks::All, Some(true));
                producer.max_in_flight = producer.max_in_flight.min(5);
            }
        }
    }

    /// Calls `add` with further seeds until it has added its part, if this scenario is to have that.
    pub(super) fn add_part(self, part: Focus, scenario: &mut Scenario, add: fn(u64, &mut Scenario), draws: &mut Draws) {
        let percent = match (self, part) {
            _ if self == part => 100,
            (Focus::Compaction, Focus::Transactions) => 60,
            (Focus::Pipeline | Focus::Replication | Focus::Storage, Focus::Transactions) => 20,
            _ => 0,
        };
        if draws.percent(percent) {
            let before = scenario.clone();
            (0..TRIES).find(|_| {
                add(draws.below(u64::MAX), scenario);
                *scenario != before
            });
        }
    }

    /// Adapts a scenario with all its parts to the few records of its run, and adds the faults of this focus.
    pub(super) fn complete(self, scenario: &mut Scenario, draws: &mut Draws) {
        let Scenario { cluster, topics, workloads, .. } = scenario;
        if self == Focus::Storage || draws.percent(30) {
            (cluster.segment_bytes, cluster.retention_check) = (super::SMALL_SEGMENT, Span::from_millis(500));
            cluster.offsets_segment_bytes = cluster.offsets_segment_bytes.min(8_192);
        }
        if self == Focus::Storage {
            (topics[0].retention_bytes, topics[0].retention_ms) =
                draws.pick(&[(None, None), (None, None), (Some(4_096), None), (None, Some(1_000))]);
        }
        if matches!(self, Focus::Operations | Focus::Quorum) {
            // A node that has missed a few records then needs a snapshot.
            cluster.snapshot_every = draws.pick(&[cluster.snapshot_every, 2]);
        }
        let has_small_records = matches!(&workloads[0], Workload::Producer(first) if first.value_size.max <= 100);
        if matches!(self, Focus::Compaction | Focus::Storage | Focus::Transactions)
            && has_small_records
            && draws.percent(50)
        {
            topics[0].segment_bytes = Some(1_024);
        }
        if self == Focus::Compaction && draws.percent(30) {
            // A cleaning then covers a part of the log, and a large batch stops the cleaner.
            cluster.settings.set("log.cleaner.dedupe.buffer.size", draws.pick(&[128, 512]));
        }
        for workload in workloads {
            match workload {
                Workload::Producer(producer) if producer.outbox.is_none() => {
                    producer.transaction_records = if producer.transactional_id.is_some() {
                        producer.transaction_records.min(6)
                    } else {
                        producer.transaction_records
                    };
                    if matches!(self, Focus::Clients | Focus::Transactions) && draws.percent(40) {
                        (producer.request_timeout, producer.delivery_timeout) =
                            (Span::from_millis(600), Span::from_secs(1));
                    }
                }
                Workload::Group(Group { listener: Some(listener), .. }) => {
                    listener.fail_percent = listener.fail_percent.max(draws.pick(&[10, 25]))
                }
                _ => {}
            }
        }
        if requests::coordinated(scenario).1 && draws.percent(20) {
            scenario.cluster.transaction_version = 0;
        }
        if self == Focus::Registry {
            scenario.cluster.cleaner_backoff = Span::from_millis(300);
        }
        sequences::add(self, scenario, draws);
    }
}
