//! `groups.jsonl`: what happened to consumer groups.

use serde::{Deserialize, Serialize};

/// A line of `groups.jsonl`. Lines are in the order of time.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupRecord {
    /// The time in simulated seconds since the workload's zero.
    pub time_s: f64,
    /// The group's id.
    pub group: String,
    /// The generation. -1 for a commit of a client that is no member.
    pub generation: i32,
    /// The event.
    pub event: GroupEvent,
    /// The member's process, or the coordinator of a generation that started.
    pub node: String,
    /// The number of members of a generation that started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<u32>,
    /// The partitions: `orders/0`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub partitions: Vec<String>,
    /// The committed offset, which is the next one to read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub offset: Option<i64>,
}

/// An event of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupEvent {
    /// A member takes partitions.
    Assigned,
    /// An offset is committed.
    Committed,
    /// A member has learned that its partitions may have other owners.
    Lost,
    /// A member gives up partitions in a rebalance.
    Revoked,
    /// A generation has its assignment.
    Started,
    /// A member's process ends.
    Stopped,
}
