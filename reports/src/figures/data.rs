//! The contents of a run's folder, from which the series are computed.

use std::fs;
use std::path::Path;

use crate::figures::activity::Activity;
use crate::figures::cluster_records::ClusterRecord;
use crate::figures::operations::OperationFile;
use crate::figures::replica_rows::ReplicaRows;
use crate::figures::replicas::Replicas;
use crate::figures::summary::Summary;
use crate::figures::totals::{Frame, Totals, UNAVAILABLE_AFTER_S};
use crate::files::groups::GroupRecord;
use crate::files::lines::read_lines;
use crate::files::run::{FaultRecord, NodeRecord, RUN_FORMAT, Role, RunRecord};
use crate::{GroupEvent, ReportError, RunFolder, VerdictRecord, WaitsRecord};

pub use crate::figures::bins::{Binned, Bins};

/// The contents of a run's folder without the trace, which is read as a stream.
#[derive(Debug)]
pub struct Data {
    /// The verdict.
    pub verdict: VerdictRecord,
    /// The outcome of each property.
    pub properties: Vec<crate::PropertyRecord>,
    /// The timeouts and objectives.
    pub conditions: crate::Conditions,
    /// The processes and phases of the run.
    pub run: RunRecord,
    /// The faults, in the order of time.
    pub faults: Vec<FaultRecord>,
    /// The events of consumer groups other than commits, in the order of time.
    pub groups: Vec<GroupRecord>,
    /// The changes of the cluster, in the order of time. Empty for a folder without `cluster.jsonl`.
    pub(crate) changes: Vec<ClusterRecord>,
    /// The plan's text.
    pub plan: String,
    /// The sums of the workload's operations.
    pub(crate) totals: Totals,
    /// The waits that the run has measured. `None` for a folder without them, such as that of a recording.
    pub(crate) waits: Option<WaitsRecord>,
    /// The rows from which `replicas` is made.
    pub(crate) replica_rows: ReplicaRows,
    /// The activity that a long run has measured in place of storing its trace.
    pub(crate) activity: Option<Activity>,
    /// The state of replicas over time.
    pub replicas: Replicas,
    /// The bins in which all series over time are counted.
    pub bins: Bins,
}

impl Data {
    /// Reads a run's folder. A run that was not recorded has only a verdict, and the rest is empty.
    ///
    /// # Errors
    /// If there is no verdict, or a file is corrupt.
    pub fn read(folder: &RunFolder) -> Result<Data, ReportError> {
        let verdict = folder.read_verdict()?;
        let path = |name: &str| folder.path().join(name);
        let run = if path("run.json").exists() { folder.read_run()? } else { unrecorded(&verdict) };
        let conditions = folder.read_conditions()?;
        let summary = Summary::read(folder)?;
        let is_summed_up = summary.is_some();
        let (bins, mut totals, replica_rows, activity) = match summary {
            Some(Summary { bins, totals, replicas, activity }) => {
                (bins, totals, ReplicaRows::Kept(replicas), Some(activity))
            }
            None => (Bins::of(run.end_s), empty_totals(&run, &conditions), ReplicaRows::File(path("series.csv")), None),
        };
        let groups = read_lines(&path("groups.jsonl"), |kept, record: GroupRecord| {
            if !is_summed_up {
                totals.add_group_record(&record);
            }
            if record.event != GroupEvent::Committed {
                kept.push(record);
            }
        })?;
        let replicas = Replicas::read(&replica_rows, bins, |row, name| {
            if !is_summed_up && row.state.leader {
                let partition = totals.labels.partitions.number(&name.partition);
                totals.writes.tenures(partition).note_leader(row.time_s, name.broker, row.state);
            }
        })?;
        let mut data = Data {
            properties: folder.read_properties()?,
            changes: ClusterRecord::read_all(folder)?,
            faults: folder.read_faults()?,
            plan: text(&path("plan.toml"))?,
            waits: folder.read_waits()?,
            conditions,
            replicas,
            groups,
            totals,
            replica_rows,
            activity,
            bins,
            verdict,
            run,
        };
        if !is_summed_up {
            data.add_operations(&path("operations.csv"))?;
        }
        Ok(data)
    }

    /// Adds the operations of a file to the totals, after the faults and starts of groups by which they count.
    fn add_operations(&mut self, path: &Path) -> Result<(), ReportError> {
        let totals = &mut self.totals;
        for time_s in self.faults.iter().flat_map(|fault| [Some(fault.began_s), fault.ended_s]).flatten() {
            totals.writes.note_fault_time(time_s);
        }
        for (name, time_s) in self.waits.iter().flat_map(|waits| &waits.group_starts_s) {
            let group = totals.labels.groups.number(name);
            totals.reads.note_group_start(group, *time_s);
        }
        let mut file = OperationFile::open(path, &self.run)?;
        while let Some(op) = file.next_of_workload(&mut totals.labels)? {
            totals.add(&op);
        }
        Ok(())
    }

    /// Whether the simulator made the run. Otherwise its brokers were real.
    pub fn is_simulated(&self) -> bool {
        !self.verdict.seed.is_empty() && !self.verdict.notes.iter().any(|note| note.starts_with(crate::REAL_BROKERS))
    }

    /// What has decided the course of the run, such as `seed 0x2`.
    pub(crate) fn origin(&self) -> String {
        if self.is_simulated() { format!("seed {}", self.verdict.seed) } else { "in real time".to_owned() }
    }

    /// The time in seconds within which a send counts as available.
    pub(crate) fn available_within_s(&self) -> f64 {
        self.totals.frame.available_within_s
    }

    /// The role of the client called `name`.
    pub fn role(&self, name: &str) -> Option<Role> {
        self.run.nodes.iter().find(|node| node.name == name).map(|node| node.role)
    }

    /// The brokers.
    pub fn brokers(&self) -> impl Iterator<Item = &NodeRecord> {
        self.run.nodes.iter().filter(|node| node.role == Role::Broker)
    }
}

/// The record of a run that was not recorded, made from its verdict.
fn unrecorded(verdict: &VerdictRecord) -> RunRecord {
    RunRecord {
        format: RUN_FORMAT,
        about: String::new(),
        zero_ns: 0,
        healed_s: None,
        end_s: verdict.simulated_s,
        nodes: Vec::new(),
        read_committed: Vec::new(),
        topics: Vec::new(),
        sometimes: Vec::new(),
        reached: verdict.reached.iter().map(|name| (name.clone(), 1)).collect(),
    }
}

/// The text of a file. Empty if the file does not exist.
fn text(path: &Path) -> Result<String, ReportError> {
    if path.exists() { fs::read_to_string(path).map_err(ReportError::io(path)) } else { Ok(String::new()) }
}

/// Totals for the files of a run, which keep every latency to the microsecond.
fn empty_totals(run: &RunRecord, conditions: &crate::Conditions) -> Totals {
    let clients = run.nodes.iter().filter(|node| matches!(node.role, Role::Consumer | Role::Producer)).count();
    let available_within_s = conditions.available_within_s.unwrap_or(UNAVAILABLE_AFTER_S);
    Totals::new(Frame {
        bins: Bins::of(run.end_s),
        length_s: run.end_s,
        clients,
        is_rounded: false,
        available_within_s,
    })
}
