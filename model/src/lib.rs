//! The properties of a run: invariants on the ground truth, and validations of the history.
//!
//! In: every observation of brokers and clients ([`tribunal_common::Obs`]). Out: [`Violation`]s. A world feeds all
//! observations to [`Invariants`], which judge after each one, and the observations of clients to [`History`], which is
//! judged at the end of the run.
//!
//! | for | open |
//! |---|---|
//! | the one list of properties, each with its sentence | `property.rs` |
//! | an invariant: a file each | `invariants/replication`, `invariants/quorum` |
//! | a validation of what clients saw: a file each | `history` |
//! | how a long history is packed, and judged part by part | `history/store.rs`, `history/parts.rs` |
//! | the ground truth: logs, leaders and commits | `truth` |
//! | every exemption, as a row with its event, scope and source | `excuses/rules.rs`, `excuses/cases.rs` |
//! | the subjects of a violation, with their epochs | `identities.rs` |
//! | consumer groups: owners, commits, what was processed | `groups.rs`, `groups` |
//! | transactions: markers, epochs, isolation | `transactions.rs`, `transactions/ledger.rs` |
//! | applications whose records fail: listeners, and outboxes | `listeners.rs`, `outboxes.rs` |
//! | a user's program: the results of its checks, and its output against its input | `program.rs`, `delivery.rs` |
//! | service during faults, within bounds | `service` |
//! | brokers that are seen only from outside | `invariants/sampled.rs`, `service/polled.rs`, `processes.rs`, `final_logs.rs` |
//! | real client libraries | `libraries` |
//! | the bounds of `at_most` | `at_most.rs` |
//! | the cluster serves again after it was healed, and its clients catch up | `progress.rs`, `recovery` |
//! | the member ids of static members across coordinators | `static_members.rs` |
//! | counts of observations, for `sometimes` | `reached.rs` |
//! | what checks keep for each partition, and for each record | `partition_map.rs`, `packed.rs`, `offset_set.rs` |
//! | conformance to the abstract model of KIP-320 | `refinement.rs` |
//!
//! This crate knows the reports of brokers and clients, and nothing of the world: the same properties judge the
//! simulator, the checker and the server.

pub mod at_most;
mod check;
mod cycle;
pub mod delivery;
mod digest;
mod excuses;
pub mod final_logs;
mod focus;
mod groups;
mod history;
mod identities;
mod invariants;
pub mod libraries;
mod listeners;
mod names;
mod objectives;
mod offset_set;
mod outboxes;
mod packed;
mod partition_map;
pub mod processes;
mod program;
mod progress;
mod property;
mod reached;
pub mod recovery;
mod refinement;
mod service;
pub mod share_groups;
mod static_members;
mod subjects;
mod transactions;
mod truth;
mod violation;

pub use check::{Check, Checks, End, Findings, Finish, Seen};
pub use cycle::CycleStep;
pub use digest::optional as digest_bytes;
pub use excuses::{Basis, Case, Excuse, ExcuseUse, ExcuseUses, Excused, Excuses, NeededExcuses};
pub use excuses::{ClockUse, UncleanElection, holds_up_a_broker, programs as program_excuses};
pub use focus::Focus;
pub use groups::{Deliveries, FUZZED, GroupPromise, Groups};
pub use history::{
    Account, Acknowledgements, Begin, Excerpt, History, Judgement, LostRecords, Op, OpKind, PackedValue, PartitionRef,
    Pipeline, Promises, ReadCounts, RecordCounts, SendCounts, ValueRef, Values, processed,
};
pub use identities::{Identities, Identity};
pub use invariants::{Invariants, ModelConfig, Sampled};
pub use listeners::{ListenerPromise, Listeners};
pub use names::Names;
pub use objectives::{
    AppCall, AppEvent, ApplicationHarm, BlockedCall, Measure, Measured, Objective, Objectives, OtherWait, PROMPT,
    SlowSend, Wait, WaitFigures, WaitKind, WaitLog, Waits,
};
pub use outboxes::{OutboxPromise, Outboxes};
pub use program::ProgramCheck;
pub use progress::Progress;
pub use property::{Property, PropertyKind};
pub use reached::Reached;
pub use refinement::Refinement;
pub use service::{Kept, Limits, PolledCluster, Scene, Service, TopicFacts};
pub use static_members::StaticMembers;
pub use transactions::Transactions;
pub use truth::{RunEvent, Truth};
pub use violation::{CauseStep, Entity, Subject, Violation};
