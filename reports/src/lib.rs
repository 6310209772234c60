//! A run's folder, and the reports made from it.
//!
//! ```text
//! trace, history, replicas ─▶ data ─▶ series ─▶ charts ─▶ page
//!                                        └────▶ CSV
//! ```
//!
//! The crate reads the files of a run in `<out>/<scenario>/<seed>/`: `verdict.json`, `plan.toml`, `run.json`,
//! `cluster.jsonl`, `faults.jsonl`, `groups.jsonl`, `history.jsonl`, `observations.jsonl`, `output.jsonl`, `trace.bin`, `series.csv` and
//! `operations.csv`. `<out>/latest` points at the newest run. The crate writes `report.html`, pictures, CSV files, and
//! the formats of other tools.
//!
//! | for | open |
//! |---|---|
//! | reading and writing the files | `folder.rs`, `run.rs`, `verdict.rs`, `data.rs` |
//! | the path of a harmed record | `record_path.rs`, `page/sequence.rs` |
//! | key figures and findings | `answer.rs`, `client_errors.rs`, `figures.rs`, `page/answer.rs`, `reruns.rs`, `waits.rs` |
//! | availability, latency, lag, recovery over time | `series/availability.rs`, `series/latency.rs`, `series/lag.rs`, `series/recovery.rs` |
//! | owners, rebalances and lag of consumer groups | `groups.rs`, `series/groups.rs`, `charts/groups.rs` |
//! | the contents of charts, and their drawing | `charts/panels.rs`, `charts/draw.rs` |
//! | the page of a run, its diagram and timeline | `page/run.rs`, `page/spacetime.rs`, `page/timeline.rs` |
//! | the cluster at any moment: lanes, the cursor, `replay --until` | `cluster/mod.rs`, `page/cursor.rs` |
//! | the output of programs | `output.rs`, `page/output.rs` |
//! | the steps of the model checker's counterexamples | `steps.rs`, `page/steps.rs` |
//! | masking secrets; references in place of passwords | `secrets.rs`, `secrets/scenario.rs` |
//! | writing a file whole, and not over a user's | `whole_file.rs`, `own_file.rs` |
//! | the causes of a violation | `causal/graph.rs`, `causal/story.rs`, `page/cycle.rs` |
//! | several runs side by side; the record of a hunt | `compare/mod.rs`, `hunt.rs` |
//! | the table of a whole command; JUnit and GitHub | `overview.rs`, `page/overview.rs`, `cases.rs` |
//! | Perfetto, ShiViz, Jepsen, JSON lines | `export` |
//!
//! The crate knows the formats of the files. It does not know how a run works.

mod answer;
pub mod cases;
pub mod causal;
pub mod charts;
mod client_errors;
pub mod cluster;
pub mod compare;
mod conditions;
pub mod data;
mod error;
mod excuses;
mod export;
mod fault_coverage;
mod figures;
mod folder;
mod groups;
pub mod hunt;
mod lines;
pub mod machine;
mod observations;
pub mod operations;
mod output;
pub mod overview;
pub mod own_file;
pub mod page;
pub mod program_hunt;
mod properties;
mod record_path;
pub mod replicas;
mod report;
mod reruns;
mod run;
pub mod secrets;
pub mod series;
mod shares;
pub mod steps;
pub mod stored;
mod subjects;
mod tables;
mod text;
mod verdict;
mod waits;
pub mod whole_file;
pub mod words;

pub use answer::{Answer, Finding, NodePlacement, Stack, Step, TopicFigures};
pub use client_errors::ClientError;
pub use conditions::{Conditions, ObjectiveRecord, ReaderRecord};
pub use error::ReportError;
pub use excuses::ExcuseRecord;
pub use export::{Format, export};
pub use figures::range_and_median;
pub use figures::{BlockedCall, KeyFigures, Outage, SeedFigures};
pub use folder::RunFolder;
pub use groups::{GroupEvent, GroupRecord};
pub use lines::JsonLines;
pub use observations::ObservationRecord;
pub use output::{LogLevel, OutputLine};
pub use page::{hunt_file, write_hunt_page};
pub use properties::{Outcome, PropertyRecord};
pub use record_path::{PathRow, PathStep, RecordPath};
pub use report::{Reading, ReportOptions, write_report};
pub use reruns::Reruns;
pub use run::{FaultRecord, NodeRecord, RUN_FORMAT, Role, RunRecord, TopicRecord};
pub use shares::ShareDelivery;
pub use subjects::SubjectRecord;
pub use tables::{OperationRow, SeriesRow, Table};
pub use verdict::{CycleRecord, FORMAT, VerdictRecord, ViolationRecord};
pub use waits::WaitsRecord;
pub use words::thousands;

/// Begins the note of a verdict that names the real brokers on which its plan ran.
pub const REAL_BROKERS: &str = "real brokers: ";
