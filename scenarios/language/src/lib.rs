//! The scenario language: TOML files that say what the cluster is, what clients do, which faults happen, and what is
//! expected.
//!
//! The input is the text of a file, from the disk or built in. The output is a typed and checked value
//! ([`Scenario::parse`]), or all mistakes at once, each with its place and the nearest known name. With a seed, a
//! scenario gives a [`Plan`](plan::Plan): the run as a value, with nothing left to draw. Every key is defined once, in
//! its table's type; [`reference()`] lists them all.
//!
//! | for | open |
//! |---|---|
//! | the keys of tables, with meaning, default and unit | `cluster.rs`, `assignment.rs`, `workload/producer.rs`, `workload/consumer.rs`, `group.rs`, `expect.rs`, `units.rs` |
//! | applications whose records fail | `listener.rs`, `recovery.rs`, `workload/outbox.rs`, `retries.rs` |
//! | faults: actions, triggers, targets | `action.rs`, `disk_action.rs`, `network_action.rs`, `member_action.rs`, `request_action.rs`, `trigger.rs`, `target.rs` |
//! | the tables of live clusters | `live_tables.rs` |
//! | reading and writing keys | `keys.rs`, `key_by_name.rs` |
//! | the types that our crates work on, and their released forms | `internal.rs`, `compat/mod.rs` |
//! | settings by Kafka's names; service objectives | `settings.rs`, `settings/names.rs`, `objectives.rs` |
//! | checks, and the form of their messages | `check.rs`, `check/faults.rs`, `diagnostic.rs` |
//! | users' text in logs and terminals | `text.rs` |
//! | generating plans from scenarios; plans as files | `plan/generate.rs`, `plan/file.rs` |
//! | the built-in catalog, regressions and sweeps | `files.rs` |
//!
//! The crate knows the names of properties, bugs and rare paths. It knows no world that could run a plan, only whether a
//! file is meant for the simulated one or for a cluster that real clients connect to ([`Scenario::parse_live`]).

mod action;
mod api;
mod assignment;
pub mod build;
mod calibration;
pub(crate) mod check;
mod cluster;
pub mod command;
mod compat;
mod deployment;
mod diagnostic;
mod disk_action;
mod expect;
mod fault;
mod features;
pub mod files;
mod filter;
mod group;
mod images;
#[doc(hidden)]
pub mod internal;
mod kafka_action;
mod key_by_name;
pub(crate) mod keys;
mod listener;
mod live_tables;
mod member_action;
mod names;
pub mod nearest;
mod network_action;
mod objectives;
pub mod plan;
mod process_action;
mod random;
mod records;
mod recovery;
mod reference;
mod registry;
mod request_action;
mod retries;
mod scenario;
mod service_action;
#[doc(hidden)]
pub mod settings;
mod share_group;
mod source;
mod sweep;
mod target;
mod targets;
mod template;
#[doc(hidden)]
pub mod text;
mod timing;
mod topic_action;
mod topology;
mod trigger;
pub(crate) mod units;
mod workload;

pub use action::{Election, Power, Stop};
pub use cluster::MAX_BROKERS;
#[doc(hidden)]
pub use compat::annex;
pub use compat::{
    ACTIONS, Action, AlterTopic, AtMost, Clock, Cluster, Condition, Consumer, Corrupt, Crash, Cut, Decommission,
    DiskFault, Elect, Expect, Fault, FaultKind, FullDisk, Group, Join, Pause, Places, Producer, RandomFaults, Reassign,
    RequestFault, Reset, RestartLoop, RollingRestart, Scenario, ScenarioFault, Shutdown, SlowCpu, SlowDisk, SlowLink,
    StallDisk, Target, Topic, Trigger, Unregister, Workload, live, parse_target,
};
pub use diagnostic::{Diagnostic, DiagnosticRecord, Diagnostics};
pub use disk_action::{Corruption, DiskErrorKind, DiskLoss, DiskOperation};
pub use expect::{AllowOn, Eventually, Milestone};
pub use group::{Assignor, Commit, Protocol};
pub use listener::{Failures, Listener};
pub use names::{OBSERVATIONS, Observation, parse_bug};
pub use network_action::{Direction, Shape};
pub use records::{FileRecord, MAX_RECORDS, checksum, parse_records};
pub use recovery::{ErrorHandler, Recovery, RetryTopics};
pub use reference::{faults, reference};
pub use registry::{Registries, SCHEMAS};
pub use retries::Retries;
pub use source::{Position, Source};
pub use sweep::{Sweep, SweepPoint};
pub use target::{ClientKind, Partition, parse_partition};
pub use template::template;
pub use topic_action::{Before, DeleteRecords, RecreateTopic};
pub use tribunal_common::ObsKind as ObservationName;
pub use tribunal_model::Property;
pub use tribunal_model::Property as PropertyName;
pub use units::{
    After, Offset, Rate, Seeds, SizeRange, SpanRange, parse_rate, parse_seed, parse_seeds, parse_size, parse_span,
    parse_span_range,
};
pub use workload::{Acks, From, Isolation, Outbox, Partitioner, Partitions, RecordKeys, Serializer, Store};

pub(crate) use scenario::{parse_file, resolve_producer};
