//! A run's folder, and the reports made from it.
//!
//! ```text
//! files                       figures           pages
//! trace, history, replicas ─▶ data ─▶ series ─▶ charts ─▶ page
//!                                        └────▶ CSV
//! ```
//!
//! Each of the three folders uses only those to its left. `words.rs` and `text.rs` serve them all.
//!
//! The crate reads the files of a run in `<out>/<scenario>/<seed>/`: `verdict.json`, `plan.toml`, `run.json`,
//! `cluster.jsonl`, `faults.jsonl`, `groups.jsonl`, `history.jsonl`, `observations.jsonl`, `output.jsonl`, `trace.bin`, `series.csv` and
//! `operations.csv`. `<out>/latest` points at the newest run. The crate writes `report.html`, pictures, CSV files, and
//! the formats of other tools.
//!
//! | for | open |
//! |---|---|
//! | reading and writing the files | `files/folder.rs`, `files/run.rs`, `files/verdict.rs`, `figures/data.rs` |
//! | what a long run stores in place of its large files | `figures/summary.rs` |
//! | the sums of operations, replicas and the trace, from a running simulation or from files | `figures/totals/mod.rs`, `figures/replica_rows.rs`, `figures/activity.rs`, `figures/excerpts.rs` |
//! | the figures of one topic or group, and the worst of many | `files/scope.rs`, `figures/selection.rs`, `figures/series/ranking.rs`, `pages/page/scoped.rs` |
//! | the path of a harmed record | `files/record_path.rs`, `pages/page/sequence.rs` |
//! | key figures and findings | `files/answer.rs`, `files/client_errors.rs`, `files/key_figures.rs`, `pages/page/answer.rs`, `files/reruns.rs`, `files/waits.rs` |
//! | availability, latency, lag, recovery over time | `figures/series/availability.rs`, `figures/series/latency.rs`, `figures/series/lag.rs`, `figures/series/recovery.rs`, `figures/series/health.rs` |
//! | owners, rebalances and lag of consumer groups | `files/groups.rs`, `figures/series/groups.rs`, `pages/charts/groups.rs` |
//! | the contents of charts, and their drawing | `pages/charts/mod.rs`; `pages/excerpt.rs` saves those of one topic |
//! | the page of a run, its diagram and timeline | `pages/page/run.rs`, `pages/page/spacetime.rs`, `pages/page/timeline.rs` |
//! | the cluster at any moment: lanes, the cursor, `replay --until` | `figures/cluster/mod.rs`, `pages/page/cursor.rs` |
//! | the output of programs | `files/output.rs`, `pages/page/output.rs` |
//! | the steps of the model checker's counterexamples | `files/steps.rs`, `pages/page/steps.rs` |
//! | masking secrets; references in place of passwords | `files/secrets.rs`, `files/secrets/scenario.rs` |
//! | writing a file whole, and not over a user's | `files/whole_file.rs`, `files/own_file.rs` |
//! | the causes of a violation | `figures/causal/graph.rs`, `figures/causal/story.rs`, `pages/page/cycle.rs` |
//! | several runs side by side; the record of a hunt | `pages/compare/mod.rs`, `files/hunt.rs` |
//! | the table of a whole command; JUnit and GitHub | `pages/overview.rs`, `pages/page/overview.rs`, `pages/cases.rs` |
//! | Perfetto, ShiViz, Jepsen, JSON lines | `pages/export` |
//!
//! The crate knows the formats of the files. It does not know how a run works.

mod figures;
mod files;
mod pages;
mod text;
pub mod words;

pub use figures::reading::Reading;
pub use figures::replica_rows::ReplicaState;
pub use figures::summary::{FaultTimes, Outline, ReplicaHandle, Summarizer};
pub use figures::{causal, cluster, data, operations, replicas, series};
pub use files::answer::{Answer, Finding, NodePlacement, Stack, Step, TopicFigures};
pub use files::client_errors::ClientError;
pub use files::conditions::{Conditions, ObjectiveRecord, ReaderRecord};
pub use files::error::ReportError;
pub use files::excuses::ExcuseRecord;
pub use files::export_format::Format;
pub use files::folder::RunFolder;
pub use files::groups::{GroupEvent, GroupRecord};
pub use files::key_figures::{BlockedCall, GroupFigures, KeyFigures, Outage};
pub use files::lines::JsonLines;
pub use files::observations::ObservationRecord;
pub use files::output::{LogLevel, OutputLine};
pub use files::properties::{Outcome, PropertyRecord};
pub use files::record_path::{PathRow, PathStep, RecordPath};
pub use files::reruns::Reruns;
pub use files::run::{FaultRecord, NodeRecord, RUN_FORMAT, Role, RunRecord, TopicRecord, TurnRecord};
pub use files::scope::Scope;
pub use files::seed_figures::{SeedFigures, range_and_median};
pub use files::shares::ShareDelivery;
pub use files::subjects::SubjectRecord;
pub use files::tables::{OperationRow, SeriesRow, Table};
pub use files::trace::TraceFile;
pub use files::verdict::{CycleRecord, FORMAT, VerdictRecord, ViolationRecord};
pub use files::waits::WaitsRecord;
pub use files::{hunt, own_file, program_hunt, secrets, steps, stored, whole_file};
pub use pages::excerpt::{Excerpt, ExcerptError, SavedCharts};
pub use pages::export::export;
pub use pages::page::{hunt_file, write_hunt_page};
pub use pages::report::write_report;
pub use pages::report_options::ReportOptions;
pub use pages::{budget, cases, charts, compare, machine, overview, page};
pub use words::{REAL_BROKERS, thousands};
