//! `cluster.jsonl`: the changes of a cluster that neither `series.csv` nor the trace has.

use serde::{Deserialize, Serialize};

use crate::files::lines::read_lines;
use crate::{JsonLines, ReportError, RunFolder};

const FILE: &str = "cluster.jsonl";

/// A line of `cluster.jsonl`. Lines are in the order of time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterRecord {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The event, whose fields are part of the line's own JSON object.
    #[serde(flatten)]
    pub change: ClusterChange,
}

/// What has changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum ClusterChange {
    /// A node has become the active controller.
    Controller {
        /// The name of the new active controller.
        node: String,
        /// The leader epoch of the metadata quorum.
        epoch: i32,
    },
    /// The plan's fault with this index has cut links of a node. A cut that `flaps` heals and returns until the fault ends.
    Cut {
        /// The fault's index in the plan.
        fault: u32,
        /// The name of the node whose links are cut.
        node: String,
        /// The nodes that no longer get its messages.
        cannot_send_to: Vec<String>,
        /// The nodes whose messages no longer reach it.
        cannot_receive_from: Vec<String>,
        /// Whether the cut heals and returns until the fault ends.
        flaps: bool,
    },
    /// An operator has asked for a new `min.insync.replicas` of a topic.
    Minimum {
        /// The topic's name.
        topic: String,
        /// The new value.
        min_insync: u32,
    },
    /// The controller has committed a state of a partition.
    Partition {
        /// The partition's name, made of its topic and number.
        partition: String,
        /// Its leader and replicas after the change.
        #[serde(flatten)]
        state: Committed,
    },
    /// The process of an app's instance, such as `billing/0`, has a new state.
    Process {
        /// The app's name and the instance's number, such as `billing/0`.
        instance: String,
        /// The state that the process has entered.
        state: ProcessState,
    },
}

/// A partition as the controller has committed it. Brokers are known by their ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Committed {
    /// The partition leader. `None` while the partition is offline.
    pub leader: Option<i32>,
    /// The leader epoch.
    pub epoch: i32,
    /// The brokers to which the partition is assigned.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Vec<i32>,
}

/// The state of an app's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProcessState {
    /// The instance has no process.
    Down,
    /// The process exists, but is suspended.
    Paused,
    /// The process has started, and is neither paused nor stopping.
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
    pub(crate) fn read_all(folder: &RunFolder) -> Result<Vec<ClusterRecord>, ReportError> {
        read_lines(&folder.path().join(FILE), Vec::push)
    }
}
