//! The scenario language: TOML files that say what the cluster is, what clients do, which faults happen, and what is
//! expected.
//!
//! The input is the text of a file, from the disk or built in. The output is a typed and checked value
//! ([`Scenario::parse`]), or all mistakes at once, each with its place and the nearest known name. With a seed, a
//! scenario gives a [`Plan`]: the run as a value, with nothing left to draw. Every key is defined once, in
//! its table's type; [`reference()`] lists them all.
//!
//! | for | open |
//! |---|---|
//! | the keys of tables, with meaning, default and unit | `cluster.rs`, `assignment.rs`, `workload/producer.rs`, `workload/consumer.rs`, `group.rs`, `expect.rs`, `units.rs` |
//! | applications whose records fail | `listener.rs`, `recovery.rs`, `workload/outbox.rs`, `retries.rs` |
//! | faults: actions, triggers, targets | `action.rs`, `disk_action.rs`, `network_action.rs`, `member_action.rs`, `request_action.rs`, `trigger.rs`, `target.rs`, `lengths.rs` |
//! | the tables of live clusters | `live_tables.rs` |
//! | reading and writing keys | `keys.rs`, `key_by_name.rs` |
//! | settings by Kafka's names; service objectives | `settings.rs`, `settings/names.rs`, `objectives.rs` |
//! | the defaults of a client's file; the settings that a world must have or refuse | `settings/client_files.rs`, `settings/unsimulated.rs` |
//! | the behaviour of each release of Kafka | `releases.rs` |
//! | Java's properties files | `properties.rs` |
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
mod behaviour;
pub mod build;
mod calibration;
pub(crate) mod check;
mod cluster;
pub mod command;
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
mod kafka_action;
mod key_by_name;
pub(crate) mod keys;
mod lengths;
mod listener;
mod live_tables;
mod member_action;
mod names;
pub mod nearest;
mod network_action;
mod objectives;
pub mod plan;
mod process_action;
pub mod properties;
mod random;
mod records;
mod recovery;
mod reference;
mod registry;
mod releases;
mod request_action;
mod retries;
mod scenario;
mod service_action;
pub mod settings;
mod share_group;
mod source;
mod sweep;
mod target;
mod targets;
mod template;
pub mod text;
mod timing;
mod topic_action;
mod topology;
mod trigger;
pub(crate) mod units;
mod workload;

pub use action::{
    Action, Clock, Crash, Elect, Election, Pause, Power, RestartLoop, RollingRestart, Shutdown, SlowCpu, Stop,
};
pub use api::{Api, KafkaApi};
pub use assignment::Assignment;
pub use behaviour::{Behaviour, Defaults};
pub use calibration::Calibration;
pub use cluster::{Cluster, MAX_BROKERS, Topic};
pub use deployment::{Aspect, Deployment};
pub use diagnostic::{Diagnostic, DiagnosticRecord, Diagnostics};
pub use disk_action::{
    Corrupt, Corruption, DiskErrorKind, DiskFault, DiskLoss, DiskOperation, FullDisk, SlowDisk, StallDisk,
};
pub use expect::{AllowOn, AtMost, CountedError, CountedRecords, Eventually, Expect, Milestone};
pub use fault::{Fault, ScenarioFault};
pub use features::Features;
pub use filter::Filter;
pub use group::{Assignor, Commit, Group, Protocol};
pub use images::{Containers, FILL_IN, Image, ImageKind};
pub use kafka_action::{AlterBroker, Controller, FailLogDir, KafkaAction, Quota, QuotaLimits, VoterChange};
pub use listener::{Failures, Listener};
pub use live_tables::{
    App, Delivery, Guarantee, Identity, Live, RegistryOutage, Serve, Server, TopicSchema, variable_name,
};
pub use member_action::{Decommission, Join, Reassign, Unregister};
pub use names::parse_bug;
pub use network_action::{Cut, Direction, Reset, Shape, SlowLink};
pub use objectives::{Objectives, Percentiles, Share};
pub use plan::{Branch, Plan};
pub use process_action::ProcessFault;
pub use random::{FaultKind, RandomFaults};
pub use records::{Columns, FileRecord, MAX_RECORDS, StartDate, checksum, parse_records};
pub use recovery::{ErrorHandler, Recovery, RetryTopics};
pub use reference::{faults, reference};
pub use registry::{Registries, SCHEMAS};
pub use releases::{Release, ReleaseChange};
pub use request_action::{RequestEvent, RequestFault};
pub use retries::Retries;
pub use scenario::{Places, Scenario, is_world_name};
pub use service_action::{
    Circumstance, ExtraInstance, Input, InputKind, PlaceCall, PlaceEvent, PlaceFault, ServiceAction,
};
pub use settings::libraries::Unwritten;
pub use share_group::Sharing;
pub use source::{Position, Source};
pub use sweep::{Sweep, SweepPoint};
pub use target::{ClientKind, Partition, Target, parse_partition};
pub use template::template;
pub use timing::Timing;
pub use topic_action::{AlterTopic, Before, DeleteRecords, RecreateTopic};
pub use topology::MAX_VOTERS;
pub use tribunal_model::Property;
pub use tribunal_records::Compression;
pub use trigger::{Condition, Trigger};
pub use units::{After, Offset, Rate, Seeds, SizeRange, SpanRange, parse_seed, parse_seeds, parse_size, parse_span};
pub use workload::{
    Acks, Client, Consumer, From, Isolation, Library, Outbox, Partitioner, Partitions, Producer, RecordKeys,
    Serializer, Store, Workload,
};

pub(crate) use scenario::{parse_file, resolve_producer};
