//! The scenario language: TOML files that say what the cluster is, what clients do, which faults happen, and what is
//! expected.
//!
//! The input is the text of a file, from the disk or built in. The output is a typed and checked value
//! ([`Scenario::parse`]), or all mistakes at once, each with its place and the nearest known name. With a seed, a
//! scenario gives a [`Plan`]: the run as a value, with nothing left to draw. Every key is defined once, in
//! its table's type; [`reference()`] lists them all.
//!
//! Each row uses only those above it.
//!
//! | for | open |
//! |---|---|
//! | reading and writing keys; units; the form of messages | `syntax/keys.rs`, `syntax/units.rs`, `syntax/diagnostic.rs` |
//! | targets; Java's properties files; users' text in logs and terminals | `target.rs`, `properties.rs`, `text.rs` |
//! | `[cluster]` and `[[topic]]`; the behaviour of each release of Kafka | `cluster.rs`, `cluster/assignment.rs`, `cluster/releases.rs` |
//! | `[[workload]]` | `workload.rs`, `workload/producer.rs`, `workload/consumer.rs`, `workload/group.rs`, `workload/listener.rs`, `workload/location.rs` |
//! | `[expect]`; the tables of live clusters | `expect.rs`, `expect/objectives.rs`, `live.rs` |
//! | settings by Kafka's names, and the defaults of a client's file | `settings.rs`, `settings/names.rs`, `settings/client_files.rs` |
//! | `[[fault]]`: a file for each type, and the list of them | `faults.rs`, `faults/fault_type.rs`, `faults/types/mod.rs` |
//! | checks of a whole file | `check.rs`, `declared.rs` |
//! | `[budget]`, which only a drill reads | `budget.rs`, `budget/frequency.rs` |
//! | scenarios; the built-in catalog, regressions and sweeps | `scenario.rs`, `files.rs` |
//! | generating plans; plans as files; the settings that a world must have | `plan/generate.rs`, `plan/file.rs`, `plan/unsimulated.rs` |
//!
//! The crate knows the names of properties, bugs and rare paths. It knows no world that could run a plan, only whether a
//! file is meant for the simulated one or for a cluster that real clients connect to ([`Scenario::parse_live`]).

mod api;
mod budget;
pub mod build;
mod check;
mod cluster;
pub mod command;
mod declared;
mod expect;
mod faults;
mod feature;
pub mod files;
mod live;
mod names;
pub mod nearest;
pub mod plan;
pub mod properties;
mod reference;
mod scenario;
pub mod settings;
mod stream;
mod sweep;
mod syntax;
mod target;
mod template;
pub mod text;
mod workload;

pub use api::{Api, KafkaApi};
pub use budget::frequency::{Frequency, MONTH};
pub use budget::{BUDGET_FAILURES, Budget, Occurrence};
pub use cluster::assignment::Assignment;
pub use cluster::behaviour::{Behaviour, Defaults};
pub use cluster::calibration::Calibration;
pub use cluster::deployment::{Aspect, Deployment};
pub use cluster::features::Features;
pub use cluster::guesses::{Choice, Guess, Overlay, Possibility, PossibleDeployment, possible_deployments};
pub use cluster::releases::{Release, ReleaseChange};
pub use cluster::timing::Timing;
pub use cluster::topology::MAX_VOTERS;
pub use cluster::{Cluster, MAX_BROKERS, Topic};
pub use expect::objectives::{Limits, Objectives, PartLimits, Percentiles, Share};
pub use expect::{AllowOn, AtMost, CountedError, CountedRecords, Eventually, Expect, Milestone};
pub use faults::random::{FaultKind, RandomFaults};
pub use faults::trigger::{Condition, Trigger};
pub use faults::types::*;
pub use faults::{
    Family, Fault, HuntKind, HuntSpace, Length, Need, Profile, ScenarioFault, Scene, Symptom, TopicShape, millis,
};
pub use feature::Feature;
pub use live::VariableNameError;
pub use live::circumstance::Circumstance;
pub use live::filter::Filter;
pub use live::images::ContainersError;
pub use live::images::{Containers, FILL_IN, Image, ImageKind};
pub use live::{App, Delivery, Guarantee, Identity, Live, RegistryOutage, Serve, Server, TopicSchema, variable_name};
pub use names::BugError;
pub use names::parse_bug;
pub use plan::UnfitScenario;
pub use plan::{Branch, Plan};
pub use reference::{faults, reference};
pub use scenario::{Places, Scenario, is_world_name};
pub use sweep::{Sweep, SweepPoint};
pub use syntax::diagnostic::{Diagnostic, DiagnosticRecord, Diagnostics};
pub use syntax::key_by_name::InvalidValue;
pub use syntax::setting_table::Unwritten;
pub use syntax::source::{Position, Source};
pub use syntax::units::{
    After, Offset, Rate, Seeds, SizeRange, SpanRange, parse_seed, parse_seeds, parse_size, parse_span,
};
pub use syntax::units::{DecimalError, SeedError, SeedsError, SizeError, SpanError};
pub use target::PartitionError;
pub use target::{ClientKind, Partition, Target, parse_partition};
pub use template::template;
pub use tribunal_model::Property;
pub use tribunal_records::Compression;
pub use workload::ClientError;
pub use workload::group::{Assignor, Commit, Group, Protocol};
pub use workload::listener::{Failures, Listener};
pub use workload::records::{Columns, FileRecord, MAX_RECORDS, StartDate, checksum, parse_records};
pub use workload::recovery::{ErrorHandler, Recovery, RetryTopics};
pub use workload::registry::{Registries, SCHEMAS};
pub use workload::retries::Retries;
pub use workload::share_group::Sharing;
pub use workload::{
    Acks, Client, Consumer, From, Isolation, Library, Outbox, Partitioner, Partitions, Producer, RecordKeys,
    Serializer, Store, Workload, Zones,
};

pub(crate) use scenario::{parse_file, resolve_producer};
