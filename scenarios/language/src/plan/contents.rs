//! The contents of a plan.

use tribunal_contract::Span;

use super::Found;
use crate::{Action, Cluster, Expect, Fault, Live, Offset, RequestFault, Topic, Workload};

/// A run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The version of tribunal that made it.
    pub tribunal: String,
    /// The scenario's name.
    pub scenario: String,
    /// The promise of the scenario in a sentence or two; may be empty.
    pub about: String,
    /// The path of the scenario file, as reports show it.
    pub path: String,
    /// The seed of everything that the world draws: latencies, torn writes, targets.
    pub seed: u64,
    /// The times from which it draws from other seeds, in order.
    pub branches: Vec<Branch>,
    /// The length of the safety phase.
    pub duration: Span,
    /// The cluster.
    pub cluster: Cluster,
    /// The offset of each broker's clock at the start, in the order of their ids.
    pub clock_offsets: Vec<Offset>,
    /// The topics, with every setting explicit.
    pub topics: Vec<Topic>,
    /// The workloads.
    pub workloads: Vec<Workload>,
    /// The faults.
    pub faults: Vec<Fault>,
    /// The lines of the scenario on which several faults are written. Those of any other line were drawn from one table.
    pub shared_lines: Vec<u32>,
    /// The expectations.
    pub expect: Expect,
    /// In a regression: the failure that was found.
    pub found: Option<Found>,
    /// The tables that only a live cluster has.
    pub live: Live,
}

/// Another continuation of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Branch {
    /// The time after the workload's zero until which the run is the same.
    pub at: Span,
    /// The seed of the choices from then on.
    pub seed: u64,
}

impl Plan {
    /// The number of replicas of its topics.
    pub fn replicas(&self) -> u64 {
        self.topics.iter().map(|topic| u64::from(topic.partitions) * u64::from(topic.replication)).sum()
    }

    /// The text of the key `about`.
    pub fn description(&self) -> &str {
        &self.about
    }

    /// The request faults in the order of the file, each with its line.
    pub fn request_faults(&self) -> impl Iterator<Item = (u32, &RequestFault)> {
        self.faults.iter().filter_map(|fault| match &fault.action {
            Action::Request(request) => Some((fault.line, request)),
            _ => None,
        })
    }
}
