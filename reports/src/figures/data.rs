//! The contents of a run's folder, from which the series are computed.

use std::collections::HashMap;
use std::fs;
use std::path::Path;

use crate::figures::operations::Operations;
use crate::figures::replicas::Replicas;
use crate::files::groups::GroupRecord;
use crate::files::lines::read_lines;
use crate::files::run::{FaultRecord, NodeRecord, RUN_FORMAT, Role, RunRecord};
use crate::{GroupEvent, ReportError, RunFolder, VerdictRecord};

pub use crate::figures::bins::Bins;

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
    /// The events of consumer groups, in the order of time.
    pub groups: Vec<GroupRecord>,
    /// The plan's text.
    pub plan: String,
    /// The operations of clients.
    pub operations: Operations,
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
        let bins = Bins::of(run.end_s);
        Ok(Data {
            properties: folder.read_properties()?,
            conditions: folder.read_conditions()?,
            faults: read_lines(&path("faults.jsonl"), Vec::push)?,
            groups: groups(&path("groups.jsonl"), bins)?,
            plan: text(&path("plan.toml"))?,
            operations: Operations::read(&path("operations.csv"), &run)?,
            replicas: Replicas::read(&path("series.csv"), bins)?,
            bins,
            verdict,
            run,
        })
    }

    /// Whether the simulator made the run. Otherwise its brokers were real.
    pub fn is_simulated(&self) -> bool {
        !self.verdict.seed.is_empty() && !self.verdict.notes.iter().any(|note| note.starts_with(crate::REAL_BROKERS))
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

/// Reads the events of groups. Of a partition's commits in one bin, only the last is kept.
fn groups(path: &Path, bins: Bins) -> Result<Vec<GroupRecord>, ReportError> {
    // The index among the kept records of the last commit, by group and partitions.
    let mut last_commits: HashMap<(String, Vec<String>), usize> = HashMap::new();
    read_lines(path, |kept: &mut Vec<GroupRecord>, record| {
        if record.event == GroupEvent::Committed {
            let key = (record.group.clone(), record.partitions.clone());
            if let Some(&index) = last_commits.get(&key)
                && bins.of_time(kept[index].time_s) == bins.of_time(record.time_s)
            {
                kept[index] = record;
                return;
            }
            last_commits.insert(key, kept.len());
        }
        kept.push(record);
    })
}
