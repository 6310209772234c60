//! Reruns of a failure that go on with other seeds from some time. They show when it became inevitable.

use serde::{Deserialize, Serialize};

/// The reruns from one time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reruns {
    /// Until this many seconds after the workload's zero they equal the failing run.
    pub time_s: f64,
    /// The number of reruns of each kind.
    pub runs: u32,
    /// How many have failed in the same way, with the rest of the plan as written.
    pub failed: u32,
    /// How many have, when all faults and the workloads' sends ended at that time.
    pub failed_if_healed: u32,
}
