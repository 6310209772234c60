//! `shares.jsonl`: the deliveries to the members of share groups.

use serde::{Deserialize, Serialize};

pub(crate) const FILE: &str = "shares.jsonl";

/// A record that a broker has given to a member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShareDelivery {
    /// Seconds since the workload's zero.
    pub time_s: f64,
    /// The id of the share group.
    pub group: String,
    /// The name of the member that got the record.
    pub member: String,
    /// The name of the record's partition.
    pub partition: String,
    /// The record's offset in that partition.
    pub offset: i64,
    /// Its number among the record's deliveries, and the count that the broker gave it. A new leader may count from an earlier one.
    pub attempt: u32,
    /// The delivery count that the broker reported. A new leader may count on from an earlier value.
    pub delivery_count: i16,
    /// The time since the record reached its leader.
    pub latency_ms: Option<f64>,
}
