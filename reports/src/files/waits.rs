//! `waits.json`: what the key figures of a run rest on, and its operations do not show.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::Outage;

pub(crate) const FILE: &str = "waits.json";

/// The waits that a run has measured while it went on. Times are seconds since the workload's zero.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct WaitsRecord {
    /// The longest outage, and all of at least 0.5 s. Those of one partition may overlap.
    pub outages: Vec<Outage>,
    /// The time from which the deliveries to each of these groups count.
    pub group_starts_s: BTreeMap<String, f64>,
}
