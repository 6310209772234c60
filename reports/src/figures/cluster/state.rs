//! The state of a cluster at one time.

use serde::Serialize;

use super::lanes::{Kind, Lane, Span};
use super::partitions::{Detail, Partition, Sample};
use super::records::Committed;
use super::{Cluster, Millis, millis};
use crate::figures::data::Data;
use crate::figures::operations::is_internal;
use crate::figures::replicas::ReplicaState;
use crate::files::stored;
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
        let (data, path) = (Data::read(folder)?, folder.path().join("trace.bin"));
        let trace =
            if stored::exists(&path) { stored::read(&path).map_err(ReportError::io(&path))? } else { Vec::new() };
        let at = millis(data.run.end_s.min(time_s));
        let cluster = Cluster::read(folder, &data, &trace, &Detail { times: vec![at], main_partition: None })?;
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

fn states(lane: &Lane, at: Millis) -> Vec<String> {
    let (mut spans, faults): (Vec<_>, Vec<_>) = lane
        .spans
        .iter()
        .filter(|span| span.covers(at))
        .partition(|span| matches!(span.kind, Kind::Down | Kind::Paused));
    let is_up = lane.is_observed && spans.is_empty();
    spans.extend(faults);
    let text = |span: &&Span| match span.kind {
        Kind::Controller => span.label.clone(),
        _ => format!("{} since {:.3} s", [&*span.label, &span.detail].join(" ").trim_end(), span.from as f64 / 1e3),
    };
    is_up.then(|| "up".to_owned()).into_iter().chain(spans.iter().map(text)).collect()
}

impl Cluster {
    fn partition_at(&self, partition: &Partition, at: Millis) -> PartitionState {
        let committed = partition.committed.iter().rfind(|(since, _)| *since <= at).map(|(_, state)| state);
        let so_far = |broker: u32| {
            let replica = partition.replicas.iter().find(|replica| replica.broker == broker);
            let samples = replica.map_or(&[][..], |replica| &replica.samples);
            // A deleted log has no end, and what it had before no longer counts.
            let known = &samples[..samples.partition_point(|sample| sample.at <= at)];
            known.rsplit(|sample| sample.state.log_end < 0).next().unwrap_or(known)
        };
        let holders = partition.replicas.iter().map(|replica| replica.broker);
        let watermarks = holders.clone().flat_map(so_far).map(|sample| sample.state.high_watermark);
        let highest = watermarks.max().filter(|_| self.is_exact).unwrap_or(0);
        // Only Tribunal's brokers report that they delete a log.
        let holders = holders.filter(|broker| !so_far(*broker).is_empty() && (self.is_exact || committed.is_none()));
        let assigned = committed.iter().flat_map(|state| &state.replicas).map(|id| *id as u32);
        let brokers: tribunal_contract::SortedSet<u32> = holders.chain(assigned).collect();
        let row = |broker| self.replica_at(at, broker, so_far(broker).last(), committed, highest);
        PartitionState {
            name: partition.name.clone(),
            committed: committed.cloned(),
            replicas: brokers.into_iter().map(row).collect(),
        }
    }

    /// `highest` is the highest high watermark of the partition so far.
    fn replica_at(
        &self,
        at: Millis,
        broker: u32,
        last: Option<&Sample>,
        committed: Option<&Committed>,
        highest: i64,
    ) -> ReplicaRow {
        let spans = self.lanes.iter().filter(|lane| lane.broker == Some(broker)).flat_map(|lane| &lane.spans);
        let stop = spans.rev().find(|span| span.kind == Kind::Down && span.from <= at);
        let down = stop.filter(|stop| stop.covers(at));
        // A process that has started again has reported nothing yet.
        let state = last.filter(|last| down.is_some() || stop.is_none_or(|stop| stop.from < last.at));
        let (state, id) = (state.map(|sample| sample.state), broker as i32);
        // On Kafka a fetch shows a follower before a poll shows its epoch.
        let has_role = |state: &ReplicaState| state.epoch >= 0 || state.high_watermark < 0;
        let role = down.map(|down| down.label.as_str()).or(state.filter(has_role).map(|state| match committed {
            _ if !state.leader => "follower",
            Some(newest) if newest.leader != Some(id) && newest.epoch > state.epoch => "replaced leader",
            _ => "leader",
        }));
        let isr = match committed {
            Some(newest) if newest.isr.contains(&id) => Some("in".to_owned()),
            Some(newest) if newest.elr.contains(&id) => Some("out (ELR)".to_owned()),
            Some(_) => Some("out".to_owned()),
            None => state.and_then(|state| state.isr_size).map(|size| count(size.into(), "replica")),
        };
        let can_lead = committed.is_some_and(|newest| newest.isr.contains(&id) || newest.elr.contains(&id));
        let known = |value: Option<i64>| value.filter(|value| *value >= 0);
        let log_end = known(state.map(|state| state.log_end));
        let remark = log_end.filter(|end| can_lead && *end < highest).map(|end| match highest - 1 {
            last if last == end => format!("lacks committed offset {end}"),
            last => format!("lacks committed offsets {end} to {last}"),
        });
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

impl PartitionState {
    fn lines(&self) -> Vec<String> {
        let decided = self.committed.as_ref().map_or(String::new(), |state| match state.leader {
            Some(leader) => format!(": the controller names broker {leader} as leader in epoch {}", state.epoch),
            None => format!(": the controller names no leader in epoch {}", state.epoch),
        });
        let mut rows = vec![["replica", "role", "epoch", "log end", "high watermark", "ISR", ""].map(str::to_owned)];
        rows.extend(self.replicas.iter().map(|row| {
            let [epoch, end, watermark] =
                [row.epoch, row.log_end, row.high_watermark].map(|n| n.map(|n| n.to_string()).unwrap_or_default());
            let [role, isr, remark] = [&row.role, &row.isr, &row.remark].map(|text| text.clone().unwrap_or_default());
            [format!("broker {}", row.broker), role, epoch, end, watermark, isr, remark]
        }));
        let [a, b, c, d, e, f] = std::array::from_fn(|n| rows.iter().map(|row| row[n].len()).max().unwrap_or(0));
        let rows = rows.iter().map(|[replica, role, epoch, end, watermark, isr, remark]| {
            let line =
                format!("    {replica:a$}  {role:b$}  {epoch:>c$}  {end:>d$}  {watermark:>e$}  {isr:f$}  {remark}");
            line.trim_end().to_owned()
        });
        [format!("  {}{decided}", self.name)].into_iter().chain(rows).collect()
    }
}
