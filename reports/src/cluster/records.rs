//! `cluster.jsonl`: the changes of a cluster that neither `series.csv` nor the trace has.

use serde::{Deserialize, Serialize};

use crate::{JsonLines, ReportError, RunFolder};

const FILE: &str = "cluster.jsonl";

/// A line of `cluster.jsonl`. Lines are in the order of time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterRecord {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    #[serde(flatten)]
    pub change: ClusterChange,
}

/// What has changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ClusterChange {
    /// A node has become the active controller.
    Controller { node: String, epoch: i32 },
    /// The plan's fault with this index has cut links of a node. A cut that `flaps` heals and returns until the fault ends.
    Cut { fault: u32, node: String, cannot_send_to: Vec<String>, cannot_receive_from: Vec<String>, flaps: bool },
    /// The controller has committed a state of a partition.
    Partition {
        partition: String,
        #[serde(flatten)]
        state: Committed,
    },
    /// The process of an app's instance, such as `billing/0`, has a new state.
    Process { instance: String, state: ProcessState },
}

/// A partition as the controller has committed it. Brokers are known by their ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committed {
    pub leader: Option<i32>,
    pub epoch: i32,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Vec<i32>,
}

/// The state of an app's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProcessState {
    Down,
    Paused,
    Running,
    /// It has got SIGTERM, and has not ended yet.
    Stopping,
}

impl ClusterRecord {
    /// A change at a time.
    pub fn new(time_s: f64, change: ClusterChange) -> ClusterRecord {
        ClusterRecord { time_s, change }
    }

    /// Writes the file.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write_all(all: &[ClusterRecord], folder: &RunFolder) -> Result<(), ReportError> {
        let mut lines = JsonLines::create(&folder.path().join(FILE))?;
        all.iter().try_for_each(|record| lines.push(record))?;
        lines.finish()
    }

    /// Reads `cluster.jsonl`. Empty for a folder without it.
    pub(super) fn read_all(folder: &RunFolder) -> Result<Vec<ClusterRecord>, ReportError> {
        crate::data::lines(&folder.path().join(FILE), Vec::push)
    }
}
