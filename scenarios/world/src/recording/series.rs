//! The state of replicas, partitions and processes over time, for `series.csv` and `cluster.jsonl`.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_common::{METADATA_LOG, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{IndexedMap, NodeId, SortedMap, Span, StableSort, Time, prefetch};
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, Plan};
use tribunal_model::Names;
use tribunal_reports::cluster::{ClusterChange, ClusterRecord, Committed, ProcessState};
use tribunal_reports::{ReplicaState, ReportError, RunFolder, SeriesRow, Table};

use super::records::{seconds, set_topic};

/// What is collected while a run is recorded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    partitions: IndexedMap<TopicIdPartition, Partition>,
    /// The replicas by their numbers. The parts of a long run share the list.
    pub(crate) replicas: Arc<Vec<ReplicaId>>,
    /// The changes since [`Series::take_changes`], in the order of time.
    pub(crate) changes: Vec<ReplicaChange>,
    /// The time within which the growth of a log is one change.
    pub(crate) step: Span,
    /// With a step, the index of each replica's last change if that is mere growth, by the number of the replica.
    last_growth: SortedMap<u32, usize>,
    committed: SortedMap<TopicIdPartition, Vec<(Time, PartitionState)>>,
    /// The active controllers, by their epochs.
    controllers: SortedMap<i32, (Time, NodeId)>,
    /// By the names of the apps' instances.
    processes: SortedMap<String, Vec<(Time, ProcessState)>>,
}

/// The partition and the broker of a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaId {
    pub(crate) partition: TopicIdPartition,
    pub(crate) broker: NodeId,
}

/// The state of a replica from some time on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReplicaChange {
    pub(crate) at: Time,
    /// The number of the replica.
    pub(crate) replica: u32,
    pub(crate) state: ReplicaState,
}

#[derive(Clone, Debug, Default)]
struct Partition {
    /// The size of the ISR that the controller has committed, if it has.
    isr: Option<u32>,
    replicas: Vec<(NodeId, Replica)>,
}

impl Partition {
    fn replica(&self, broker: NodeId) -> Option<&Replica> {
        self.replicas.iter().find(|(own, _)| *own == broker).map(|(_, replica)| replica)
    }
}

#[derive(Clone, Copy, Debug, Default)]
struct Replica {
    number: u32,
    point: Point,
    /// Whether its broker reports the high watermark of a follower. Kafka's can be asked only as leaders.
    reports_as_follower: bool,
    /// Whether its log is being read from the disk. The offsets on the way are no states of the replica.
    is_opening: bool,
}

/// The state of a replica at a moment. `None` was not observed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Point {
    leader: bool,
    epoch: Option<i32>,
    end: i64,
    high_watermark: Option<i64>,
    isr: Option<u32>,
    is_deleted: bool,
}

impl Point {
    /// The point as reports have it, with -1 for what is not known.
    fn state(&self) -> ReplicaState {
        ReplicaState {
            leader: self.leader,
            epoch: self.epoch.unwrap_or(-1),
            log_end: if self.is_deleted { -1 } else { self.end },
            high_watermark: self.high_watermark.unwrap_or(-1),
            isr_size: self.isr,
        }
    }
}

impl Replica {
    /// A process that starts again knows no role yet.
    fn forget_role(&mut self) {
        (self.point.leader, self.point.epoch, self.point.high_watermark) = (false, None, None);
    }

    fn observe(&mut self, obs: &Obs) {
        let point = &mut self.point;
        point.is_deleted = false;
        match *obs {
            Obs::Appended { batch, .. } => point.end = batch.last + 1,
            Obs::Truncated { end, .. } | Obs::LogStart { start: end, .. } => point.end = end,
            Obs::LogOpened { kept, .. } => {
                (point.end, self.is_opening) = (kept, true);
                self.forget_role();
            }
            Obs::LogDeleted { .. } => {
                (*point, self.is_opening) = (Point { is_deleted: true, ..Point::default() }, false)
            }
            Obs::LeaderStarted { epoch, .. } | Obs::FollowerStarted { epoch, .. } => {
                let leads = matches!(obs, Obs::LeaderStarted { .. });
                point.high_watermark.take_if(|_| !(self.reports_as_follower || leads && point.leader));
                (point.leader, point.epoch) = (leads, Some(epoch));
            }
            Obs::HighWatermark { value, leader, .. } => {
                point.high_watermark = (point.leader || !leader || self.reports_as_follower).then_some(value);
                // A broker reports the high watermark of each log that it has opened.
                (self.reports_as_follower, self.is_opening) = (self.reports_as_follower || !leader, false);
            }
            _ => {}
        }
    }
}

impl Series {
    /// Takes an observation of a node. `partitions` are the states that the controller has committed, including this one's.
    pub(crate) fn observe(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        let id = match *obs {
            // These two are nearly all, and they change no ISR.
            Obs::Appended { log: id, .. } | Obs::HighWatermark { partition: id, .. } => {
                return self.observe_replica(at, node, id, obs);
            }
            Obs::LogOpened { log, .. } | Obs::LogStart { log, emptied: true, .. } | Obs::Truncated { log, .. } => log,
            Obs::LogDeleted { log } if self.replica(log, node).is_some() => log,
            Obs::FollowerStarted { partition, .. } | Obs::LeaderStarted { partition, .. } => partition,
            Obs::PartitionCommitted { ref state, .. } => state.partition,
            Obs::ControllerActive { epoch } => {
                self.controllers.entry(epoch).or_insert((at, node));
                return;
            }
            _ => return,
        };
        let newest = partitions.get(&id);
        self.partitions.entry(id).or_default().isr = newest.map(|state| state.isr.len() as u32);
        if let Obs::PartitionCommitted { .. } = obs {
            if let Some(newest) = newest {
                self.note_committed(at, newest);
            }
            let is_of_leader = self.replica(id, node).is_some_and(|replica| replica.point.leader);
            if !is_of_leader {
                return;
            }
        }
        self.observe_replica(at, node, id, obs);
    }

    /// [Prefetches](prefetch) the replicas of a partition.
    #[inline]
    pub(crate) fn prefetch(&self, id: TopicIdPartition) {
        if let Some(partition) = self.partitions.get(&id) {
            prefetch(partition.replicas.as_slice());
        }
    }

    fn replica(&self, partition: TopicIdPartition, broker: NodeId) -> Option<&Replica> {
        self.partitions.get(&partition)?.replica(broker)
    }

    /// Notes the state of a partition that the controller has committed, if that is new.
    fn note_committed(&mut self, at: Time, newest: &PartitionState) {
        let known = self.committed.entry(newest.partition).or_default();
        if known.last().is_none_or(|(_, last)| last != newest) {
            known.push((at, newest.clone()));
        }
    }

    /// Applies an observation to a broker's replica of a partition, and notes the replica's state if that is new.
    fn observe_replica(&mut self, at: Time, broker: NodeId, id: TopicIdPartition, obs: &Obs) {
        if id == METADATA_LOG {
            return;
        }
        let partition = self.partitions.entry(id).or_default();
        let index = partition.replicas.iter().position(|(own, _)| *own == broker).unwrap_or_else(|| {
            partition.replicas.push((broker, Replica { number: self.replicas.len() as u32, ..Replica::default() }));
            Arc::make_mut(&mut self.replicas).push(ReplicaId { partition: id, broker });
            partition.replicas.len() - 1
        });
        let (_, replica) = &mut partition.replicas[index];
        let before = *replica;
        replica.observe(obs);
        replica.point.isr = if replica.point.leader { partition.isr } else { None };
        // After a restart a change confirms the state, even if that is the same as before.
        let starts = before.is_opening || matches!(obs, Obs::FollowerStarted { .. } | Obs::LeaderStarted { .. });
        let is_unchanged = replica.point == before.point && !starts;
        if replica.is_opening || is_unchanged {
            return;
        }
        let change = ReplicaChange { at, replica: replica.number, state: replica.point.state() };
        if self.step == Span::ZERO {
            self.changes.push(change);
        } else {
            let is_growth = !starts && matches!(obs, Obs::Appended { .. } | Obs::HighWatermark { .. });
            self.push_by_step(change, is_growth);
        }
    }

    /// Adds a change. Growth replaces the state of the replica's last growth if that began less than a step ago.
    fn push_by_step(&mut self, change: ReplicaChange, is_growth: bool) {
        if !is_growth {
            self.last_growth.remove(&change.replica);
        } else if let Some(&index) = self.last_growth.get(&change.replica)
            && change.at < self.changes[index].at + self.step
        {
            self.changes[index].state = change.state;
            return;
        } else {
            self.last_growth.insert(change.replica, self.changes.len());
        }
        self.changes.push(change);
    }

    /// Notes that a process has ended. Kafka's brokers do not report that they open a log again.
    pub(crate) fn observe_stop(&mut self, node: NodeId) {
        for (broker, replica) in self.partitions.values_mut().flat_map(|partition| &mut partition.replicas) {
            if *broker == node && !replica.reports_as_follower {
                replica.forget_role();
            }
        }
    }

    /// Notes the state of an app's instance, if that is new.
    pub(crate) fn observe_process(&mut self, at: Time, instance: &str, state: ProcessState) {
        let known = self.processes.entry(instance.to_owned()).or_default();
        if known.last().is_none_or(|(_, last)| *last != state) {
            known.push((at, state));
        }
    }

    /// Takes the changes of replicas so far.
    pub(crate) fn take_changes(&mut self) -> Vec<ReplicaChange> {
        self.last_growth.clear();
        let next = Vec::with_capacity(self.changes.len() + self.changes.len() / 8);
        std::mem::replace(&mut self.changes, next)
    }

    /// Writes `cluster.jsonl`, with the changes of [`cuts`] among its own.
    pub(crate) fn write_changes(
        &self,
        folder: &RunFolder,
        mut all: Vec<(Time, ClusterChange)>,
        names: &Names,
        zero: Time,
    ) -> Result<(), ReportError> {
        for (at, state) in self.committed.values().flatten() {
            let mut committed = Committed::default();
            (committed.leader, committed.epoch) = ((state.leader >= 0).then_some(state.leader), state.leader_epoch);
            (committed.replicas, committed.isr, committed.elr) =
                (state.replicas.clone(), state.isr.clone(), state.elr.clone());
            all.push((
                *at,
                ClusterChange::Partition { partition: names.of_partition(state.partition), state: committed },
            ));
        }
        for (&epoch, &(at, node)) in &self.controllers {
            all.push((at, ClusterChange::Controller { node: names.of_node(node), epoch }));
        }
        for (instance, states) in &self.processes {
            all.extend(
                states.iter().map(|&(at, state)| (at, ClusterChange::Process { instance: instance.clone(), state })),
            );
        }
        all.stable_sort_by_key(|(at, _)| *at);
        let records = all.into_iter().map(|(at, change)| ClusterRecord::new(seconds(at, zero), change));
        ClusterRecord::write_all(&Vec::from_iter(records), folder)
    }
}

/// Writes changes of replicas as rows of `series.csv`. `replicas` are all so far, by their numbers.
pub(crate) fn write_rows(
    table: &mut Table<SeriesRow>,
    changes: &[ReplicaChange],
    replicas: &[ReplicaId],
    names: &Names,
    zero: Time,
) -> Result<(), ReportError> {
    let mut topic = String::new();
    for &ReplicaChange { at, replica, state } in changes {
        let ReplicaId { partition, broker } = replicas[replica as usize];
        set_topic(&mut topic, names, partition);
        let row = SeriesRow {
            time_s: seconds(at, zero),
            topic,
            partition: partition.partition as u32,
            broker: broker.0,
            leader: state.leader,
            leader_epoch: state.epoch,
            log_end_offset: state.log_end,
            high_watermark: state.high_watermark,
            isr_size: state.isr_size,
        };
        table.push(&row)?;
        // Using the text again saves an allocation for each row.
        topic = row.topic;
    }
    Ok(())
}

/// The links that network partitions have cut, for each node that they struck.
pub(crate) fn cuts(plan: &Plan, faults: &[Happened], names: &Names) -> Vec<(Time, ClusterChange)> {
    let mut all = Vec::new();
    for fault in faults {
        let Action::Partition(what) = &plan.faults[fault.fault].action else { continue };
        for node in &fault.nodes {
            let to = fault.links.iter().filter(|(from, _)| from == node).map(|(_, to)| names.of_node(*to));
            let from = fault.links.iter().filter(|(_, to)| to == node).map(|(from, _)| names.of_node(*from));
            let cut = ClusterChange::Cut {
                fault: fault.fault as u32,
                node: names.of_node(*node),
                cannot_send_to: to.collect(),
                cannot_receive_from: from.collect(),
                flaps: what.flap.is_some(),
            };
            all.push((fault.began, cut));
        }
    }
    all
}

/// The changes of `min.insync.replicas` that faults have made.
pub(crate) fn new_minimums(plan: &Plan, faults: &[Happened]) -> Vec<(Time, ClusterChange)> {
    let mut all = Vec::new();
    for fault in faults {
        if let Action::AlterTopic(alter) = &plan.faults[fault.fault].action
            && let Some(min_insync) = alter.min_insync
        {
            all.push((fault.began, ClusterChange::Minimum { topic: alter.topic.clone(), min_insync }));
        }
    }
    all
}
