//! The cluster at any moment of a run. The lanes and the cursor of the page, and `replay --until`, show it.
//!
//! Times are whole milliseconds since the workload's zero. The state at a time is the one at the end of that millisecond, so
//! it includes every step that a finding shows with that time.
//!
//! | for | open |
//! |---|---|
//! | `cluster.jsonl` | `../cluster_records.rs` |
//! | when a node was down, paused, cut off or the controller | `lanes.rs` |
//! | roles and offsets of replicas | `partitions.rs` |
//! | the state at one time, as text and JSON | `state.rs`; `assets/page/cluster.js` does the same in the page |

mod lanes;
mod partitions;
mod state;

use serde::Serialize;

use crate::ReportError;
use crate::figures::data::Data;
use crate::figures::excerpts::Excerpts;

pub(crate) use crate::figures::cluster::lanes::Lane;
pub(crate) use crate::figures::cluster::partitions::{Detail, Partition};
pub use crate::figures::cluster::state::ClusterState;
pub use crate::figures::cluster_records::{ClusterChange, ClusterRecord, Committed, ProcessState};

pub(crate) type Millis = i64;

/// The millisecond of a time in seconds.
pub(crate) fn millis(time_s: f64) -> Millis {
    (crate::Step::cut_time(time_s) * 1e3).round() as Millis
}

/// The nodes and partitions of a run over time.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Cluster {
    pub(crate) end: Millis,
    /// Whether every change of a replica was seen when it happened. Only then do the offsets of two replicas compare.
    is_exact: bool,
    pub(crate) lanes: Vec<Lane>,
    pub(crate) partitions: Vec<Partition>,
}

impl Cluster {
    /// `excerpts` are those of the trace, if the run has one.
    pub(crate) fn read(data: &Data, excerpts: Option<&Excerpts>, detail: &Detail) -> Result<Cluster, ReportError> {
        let lanes = lanes::read(data, &data.changes, excerpts);
        let (partitions, has_follower_watermarks) = partitions::read(data, &data.changes, detail)?;
        let is_exact = data.is_simulated() && has_follower_watermarks;
        Ok(Cluster { end: millis(data.run.end_s), is_exact, lanes, partitions })
    }
}
