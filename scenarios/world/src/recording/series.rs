//! The state of replicas, partitions and processes over time, for `series.csv` and `cluster.jsonl`.

use std::collections::BTreeMap;

use tribunal_common::{METADATA_LOG, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, StableSort, Time};
use tribunal_explain::evidence::Happened;
use tribunal_language::{Action, Plan};
use tribunal_model::Names;
use tribunal_reports::cluster::{ClusterChange, ClusterRecord, Committed, ProcessState};
use tribunal_reports::{ReportError, RunFolder, SeriesRow, Table};

use super::records::{seconds, topic_and_partition};

/// What is collected while a run is recorded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Series {
    replicas: SortedMap<(TopicIdPartition, NodeId), Replica>,
    rows: Vec<(Time, TopicIdPartition, NodeId, Point)>,
    /// The time within which the growth of a log is one row.
    pub(crate) step: Span,
    /// With a step, the place of each replica's last row.
    last: SortedMap<(TopicIdPartition, NodeId), usize>,
    committed: SortedMap<TopicIdPartition, Vec<(Time, PartitionState)>>,
    /// The active controllers, by their epochs.
    controllers: SortedMap<i32, (Time, NodeId)>,
    /// By the names of the apps' instances.
    processes: SortedMap<String, Vec<(Time, ProcessState)>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Replica {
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
    pub(crate) fn observe(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        partitions: &BTreeMap<TopicIdPartition, PartitionState>,
    ) {
        let id = match *obs {
            Obs::Appended { log, .. }
            | Obs::LogOpened { log, .. }
            | Obs::LogStart { log, emptied: true, .. }
            | Obs::Truncated { log, .. } => log,
            Obs::LogDeleted { log } if self.replicas.contains_key(&(log, node)) => log,
            Obs::FollowerStarted { partition, .. }
            | Obs::HighWatermark { partition, .. }
            | Obs::LeaderStarted { partition, .. } => partition,
            Obs::PartitionCommitted { ref state, .. } => {
                if let Some(newest) = partitions.get(&state.partition) {
                    let known = self.committed.entry(state.partition).or_default();
                    if known.last().is_none_or(|(_, last)| last != newest) {
                        known.push((at, newest.clone()));
                    }
                }
                if !self.replicas.get(&(state.partition, node)).is_some_and(|replica| replica.point.leader) {
                    return;
                }
                state.partition
            }
            Obs::ControllerActive { epoch } => {
                self.controllers.entry(epoch).or_insert((at, node));
                return;
            }
            _ => return,
        };
        if id == METADATA_LOG {
            return;
        }
        let replica = self.replicas.entry((id, node)).or_default();
        let before = *replica;
        replica.observe(obs);
        let point = &mut replica.point;
        point.isr = partitions.get(&id).filter(|_| point.leader).map(|state| state.isr.len() as u32);
        // After a restart a row confirms the state, even if that is the same as before.
        let starts = before.is_opening || matches!(obs, Obs::FollowerStarted { .. } | Obs::LeaderStarted { .. });
        if replica.is_opening || *point == before.point && !starts {
            return;
        }
        if self.step.0 > 0 {
            let last = self.last.entry((id, node)).or_insert(usize::MAX);
            let grows = !starts && matches!(obs, Obs::Appended { .. } | Obs::HighWatermark { .. });
            match self.rows.get_mut(*last).filter(|row| grows && at < row.0 + self.step) {
                Some(row) => return row.3 = *point,
                None => *last = if grows { self.rows.len() } else { usize::MAX },
            }
        }
        self.rows.push((at, id, node, *point));
    }

    /// Notes that a process has ended. Kafka's brokers do not report that they open a log again.
    pub(crate) fn observe_stop(&mut self, node: NodeId) {
        let own =
            self.replicas.iter_mut().filter(|((_, broker), replica)| *broker == node && !replica.reports_as_follower);
        own.for_each(|(_, replica)| replica.forget_role());
    }

    /// Notes the state of an app's instance, if that is new.
    pub(crate) fn observe_process(&mut self, at: Time, instance: &str, state: ProcessState) {
        let known = self.processes.entry(instance.to_owned()).or_default();
        if known.last().is_none_or(|(_, last)| *last != state) {
            known.push((at, state));
        }
    }

    /// Writes the rows since [`Series::clear`].
    pub(crate) fn write(&self, rows: &mut Table<SeriesRow>, names: &Names, zero: Time) -> Result<(), ReportError> {
        for (at, id, node, point) in &self.rows {
            let (topic, partition) = topic_and_partition(names, *id);
            rows.push(&SeriesRow {
                time_s: seconds(*at, zero),
                topic,
                partition,
                broker: node.0,
                leader: point.leader,
                leader_epoch: point.epoch.unwrap_or(-1),
                log_end_offset: if point.is_deleted { -1 } else { point.end },
                high_watermark: point.high_watermark.unwrap_or(-1),
                isr_size: point.isr,
            })?;
        }
        Ok(())
    }

    /// Drops the rows so far.
    pub(crate) fn clear(&mut self) {
        self.rows.clear();
        self.last.clear();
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
