//! Consumer groups of the classic and the consumer protocol, and the offsets that they commit.
//!
//! In: requests of members and admin clients, alarms that went off, records read from the log, the outcome of writes.
//! Out, in [`Out`]: answers, records to write, alarms to set, observations. The machine holds the groups of one
//! partition of `__consumer_offsets` in one leader epoch. Its caller appends the records and reports the outcome.
//!
//! | for | open |
//! |---|---|
//! | a group, its members and states | `group.rs`, `members.rs`, `member.rs` |
//! | inputs and outputs | `out.rs`, `groups.rs` |
//! | JoinGroup; the phases of a rebalance | `join.rs`, `rebalance.rs` |
//! | SyncGroup, Heartbeat, LeaveGroup | `sync.rs`, `leave.rs` |
//! | OffsetCommit, OffsetFetch, OffsetDelete, expiry | `offsets.rs`, `expiry.rs` |
//! | TxnOffsetCommit, the offsets of open transactions | `transactional.rs`, `open_offsets.rs` |
//! | DescribeGroups, ListGroups, DeleteGroups | `admin.rs` |
//! | the consumer protocol (KIP-848) | `consumer/mod.rs` |
//! | reading the log | `replay.rs` |
//! | the opaque bytes of consumers | `consumer_protocol.rs` |
//!
//! It does not know where its records are stored or how they are replicated.

mod admin;
mod consumer;
mod consumer_protocol;
mod expiry;
mod fencing;
mod group;
mod groups;
mod join;
mod leave;
mod member;
mod members;
mod offsets;
mod open_offsets;
mod out;
mod rebalance;
mod replay;
mod sync;
mod transactional;
mod weight;

pub use consumer::{
    Classic, ClassicPart, ConsumerGroup, ConsumerMember, Matched, Partitions, Phase, Progress, Topics, refuse_heartbeat,
};
pub use group::{Group, State};
pub use groups::{Context, Groups, NO_TIMINGS, Timing, Timings};
pub use member::Member;
pub use members::Members;
pub use offsets::{Offset, Offsets, refuse_commit};
pub use open_offsets::{GroupOpenOffsets, OpenOffset};
pub use out::{Alarm, Out, Reply, Then, Write};
pub use transactional::refuse_all;
pub use tribunal_common::Ticket;
