//! The state of a cluster at one time.

use serde::Serialize;

use super::lanes::{Kind, Lane, Span};
use super::partitions::{Detail, Partition, Sample};
use super::{Cluster, Millis, millis};
use crate::figures::cluster_records::Committed;
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::reading::read_trace;
use crate::figures::replica_rows::ReplicaState;
use crate::words::count;
use crate::{ReportError, RunFolder};

/// The nodes and replicas of a run at one time. What was not observed is `None`.
#[derive(Debug, Serialize)]
pub struct ClusterState {
    time_s: f64,
    nodes: Vec<NodeState>,
    partitions: Vec<PartitionState>,
}

#[derive(Debug, Serialize)]
struct NodeState {
    name: String,
    states: Vec<String>,
}

#[derive(Debug, Serialize)]
struct PartitionState {
    name: String,
    committed: Option<Committed>,
    replicas: Vec<ReplicaRow>,
}

/// The figures of a replica that is down are its last ones.
#[derive(Debug, Serialize)]
struct ReplicaRow {
    broker: u32,
    role: Option<String>,
    epoch: Option<i64>,
    log_end: Option<i64>,
    high_watermark: Option<i64>,
    isr: Option<String>,
    remark: Option<String>,
}

impl ClusterState {
    /// The state at a time in seconds, or at the end of the run if that is earlier.
    ///
    /// # Errors
    /// If a file of the folder cannot be read.
    pub fn at(folder: &RunFolder, time_s: f64) -> Result<ClusterState, ReportError> {
        let mut data = Data::read(folder)?;
        let (_, excerpts) = read_trace(folder, &mut data)?.unzip();
        let at = millis(data.run.end_s.min(time_s));
        let cluster = Cluster::read(&data, excerpts.as_ref(), &Detail { times: vec![at], ..Detail::default() })?;
        let nodes = cluster.lanes.iter().map(|lane| NodeState { name: lane.name.clone(), states: states(lane, at) });
        Ok(ClusterState {
            time_s: at as f64 / 1e3,
            nodes: nodes.filter(|node| !node.states.is_empty()).collect(),
            partitions: cluster.partitions.iter().map(|partition| cluster.partition_at(partition, at)).collect(),
        })
    }

    /// The time in seconds since the workload's zero.
    pub fn time_s(&self) -> f64 {
        self.time_s
    }

    /// The lines for a terminal, which may still contain any text of a user.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("the cluster at {:.3} s", self.time_s)];
        let width = self.nodes.iter().map(|node| node.name.chars().count()).max().unwrap_or(0);
        lines.extend(self.nodes.iter().map(|node| format!("  {:width$}  {}", node.name, node.states.join("; "))));
        let (internal, own): (Vec<_>, Vec<_>) = self.partitions.iter().partition(|one| is_internal(&one.name));
        own.into_iter().for_each(|partition| lines.extend(partition.lines()));
        if !internal.is_empty() {
            let partitions = count(internal.len() as u64, "partition");
            lines.push(format!("  internal topics: {partitions}, which --message-format json lists"));
        }
        lines
    }
}

/// The states of a node at a time, in words. That of its process comes first, and is `up` if the process was observed and is
/// neither down nor paused. Its faults and its role as controller follow.
fn states(lane: &Lane, at: Millis) -> Vec<String> {
    let current = lane.spans.iter().filter(|span| span.covers(at));
    let (of_process, others): (Vec<&Span>, Vec<&Span>) =
        current.partition(|span| matches!(span.kind, Kind::Down | Kind::Paused));
    let mut states = Vec::new();
    if lane.is_observed && of_process.is_empty() {
        states.push("up".to_owned());
    }
    states.extend(of_process.into_iter().chain(others).map(describe));
    states
}

/// A span in words, such as `cut off from broker 1 since 2.500 s`.
fn describe(span: &Span) -> String {
    if span.kind == Kind::Controller {
        return span.label.clone();
    }
    let state = format!("{} {}", span.label, span.detail);
    format!("{} since {:.3} s", state.trim_end(), span.from as f64 / 1e3)
}

impl Cluster {
    /// A partition at a time, with a row for each broker that is assigned to it or is known to hold its log.
    fn partition_at(&self, partition: &Partition, at: Millis) -> PartitionState {
        let committed = partition.committed.iter().rfind(|(since, _)| *since <= at).map(|(_, state)| state);
        let samples_of = |broker: u32| samples_of_current_log(partition, broker, at);
        let observed_brokers = Vec::from_iter(partition.replicas.iter().map(|replica| replica.broker));
        let samples = observed_brokers.iter().copied().flat_map(samples_of);
        let watermarks = samples.map(|sample| sample.state.high_watermark);
        // Unless the offsets of two replicas compare, no offset counts as committed.
        let highest_watermark = if self.is_exact { watermarks.max().unwrap_or(0) } else { 0 };
        let assigned = committed.iter().flat_map(|state| &state.replicas).map(|id| *id as u32);
        let mut brokers: tribunal_contract::SortedSet<u32> = assigned.collect();
        // Only Tribunal's brokers report that they delete a log. For others, the assignment is more reliable if there is one.
        if self.is_exact || committed.is_none() {
            brokers.extend(observed_brokers.into_iter().filter(|broker| !samples_of(*broker).is_empty()));
        }
        let row = |broker| self.replica_at(at, broker, samples_of(broker).last(), committed, highest_watermark);
        PartitionState {
            name: partition.name.clone(),
            committed: committed.cloned(),
            replicas: brokers.into_iter().map(row).collect(),
        }
    }

    /// The row of a broker's replica at a time. `last_sample` is the replica's last one until then, `committed` is the
    /// controller's view of the partition, and `highest_watermark` is the partition's highest high watermark so far.
    fn replica_at(
        &self,
        at: Millis,
        broker: u32,
        last_sample: Option<&Sample>,
        committed: Option<&Committed>,
        highest_watermark: i64,
    ) -> ReplicaRow {
        let id = broker as i32;
        let spans = self.lanes.iter().filter(|lane| lane.broker == Some(broker)).flat_map(|lane| &lane.spans);
        let last_downtime = spans.rev().find(|span| span.kind == Kind::Down && span.from <= at);
        let current_downtime = last_downtime.filter(|downtime| downtime.covers(at));
        // A process that has started again has reported nothing yet, so a sample from before its stop does not count.
        let predates_restart = |sample: &Sample| {
            current_downtime.is_none() && last_downtime.is_some_and(|downtime| sample.at <= downtime.from)
        };
        let state = last_sample.filter(|sample| !predates_restart(sample)).map(|sample| sample.state);
        let role = match current_downtime {
            Some(downtime) => Some(downtime.label.as_str()),
            None => state.and_then(|state| role_name(state, id, committed)),
        };
        let isr = match committed {
            Some(newest) if newest.isr.contains(&id) => Some("in".to_owned()),
            Some(newest) if newest.elr.contains(&id) => Some("out (ELR)".to_owned()),
            Some(_) => Some("out".to_owned()),
            None => state.and_then(|state| state.isr_size).map(|size| count(size.into(), "replica")),
        };
        let known = |value: Option<i64>| value.filter(|value| *value >= 0);
        let log_end = known(state.map(|state| state.log_end));
        // Only a replica that may be elected must have all committed offsets.
        let can_lead = committed.is_some_and(|newest| newest.isr.contains(&id) || newest.elr.contains(&id));
        let remark = if can_lead { log_end.and_then(|end| lacking_offsets(end, highest_watermark)) } else { None };
        ReplicaRow {
            broker,
            role: role.map(str::to_owned),
            epoch: known(state.map(|state| state.epoch.into())),
            log_end,
            high_watermark: known(state.map(|state| state.high_watermark)),
            isr,
            remark,
        }
    }
}

/// The samples of a broker's replica up to a time, since its log was last deleted. Empty if the broker has no log then.
fn samples_of_current_log(partition: &Partition, broker: u32, at: Millis) -> &[Sample] {
    let Some(replica) = partition.replicas.iter().find(|replica| replica.broker == broker) else { return &[] };
    let so_far = &replica.samples[..replica.samples.partition_point(|sample| sample.at <= at)];
    // A deleted log has no end.
    match so_far.iter().rposition(|sample| sample.state.log_end < 0) {
        Some(deletion) => &so_far[deletion + 1..],
        None => so_far,
    }
}

/// The role of a replica on a running broker. `None` if it is not known yet.
fn role_name(state: ReplicaState, broker: i32, committed: Option<&Committed>) -> Option<&'static str> {
    // On Kafka a fetch shows a follower before a poll shows its epoch.
    let has_role = state.epoch >= 0 || state.high_watermark < 0;
    if !has_role {
        return None;
    }
    if !state.leader {
        return Some("follower");
    }
    let is_replaced = committed.is_some_and(|newest| newest.leader != Some(broker) && newest.epoch > state.epoch);
    Some(if is_replaced { "replaced leader" } else { "leader" })
}

/// Names the committed offsets that a log lacks. `None` if it reaches the high watermark.
fn lacking_offsets(log_end: i64, high_watermark: i64) -> Option<String> {
    if log_end >= high_watermark {
        return None;
    }
    let last_committed = high_watermark - 1;
    if last_committed == log_end {
        Some(format!("lacks committed offset {log_end}"))
    } else {
        Some(format!("lacks committed offsets {log_end} to {last_committed}"))
    }
}

impl PartitionState {
    /// The partition for a terminal: a heading with the controller's view, and a table of the replicas.
    fn lines(&self) -> Vec<String> {
        let controller_view = self.committed.as_ref().map_or(String::new(), |state| match state.leader {
            Some(leader) => format!(": the controller names broker {leader} as leader in epoch {}", state.epoch),
            None => format!(": the controller names no leader in epoch {}", state.epoch),
        });
        let mut rows = vec![["replica", "role", "epoch", "log end", "high watermark", "ISR", ""].map(str::to_owned)];
        rows.extend(self.replicas.iter().map(ReplicaRow::cells));
        let width = |column: usize| rows.iter().map(|row| row[column].len()).max().unwrap_or(0);
        let widths: [usize; 6] = std::array::from_fn(width);
        let mut lines = vec![format!("  {}{controller_view}", self.name)];
        for [replica, role, epoch, end, watermark, isr, remark] in &rows {
            let names = format!("{replica:0$}  {role:1$}", widths[0], widths[1]);
            let numbers = format!("{epoch:>0$}  {end:>1$}  {watermark:>2$}", widths[2], widths[3], widths[4]);
            let line = format!("    {names}  {numbers}  {isr:0$}  {remark}", widths[5]);
            lines.push(line.trim_end().to_owned());
        }
        lines
    }
}

impl ReplicaRow {
    /// Its cells in the table of replicas. What is unknown is empty.
    fn cells(&self) -> [String; 7] {
        let number = |value: Option<i64>| value.map(|value| value.to_string()).unwrap_or_default();
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        [
            format!("broker {}", self.broker),
            text(&self.role),
            number(self.epoch),
            number(self.log_end),
            number(self.high_watermark),
            text(&self.isr),
            text(&self.remark),
        ]
    }
}
