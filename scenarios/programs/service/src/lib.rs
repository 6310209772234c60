//! A user's programs as the clients of a run, in real or simulated time: their start, their input, and the checks of their output.
//!
//! Phases, faults of brokers and the verdict are those of every run. This crate starts no broker. The API is for Tribunal's own crates.
//!
//! | for | open |
//! |---|---|
//! | a scenario file with programs | `scenario.rs`, `app_faults.rs` |
//! | what they need of the brokers | `cluster.rs`, `broker_reports.rs` |
//! | a program from its start to its end | `program.rs`, `ending.rs` |
//! | the run around it, on each clock | `real_time.rs`, `simulated_time.rs` |
//! | its processes, their input and their faults | `run/mod.rs`, `copies.rs` |
//! | set-up and other commands beside it | `fixture.rs`, `commands.rs` |
//! | deliveries, verifiers, and why a record is missing | `checks/mod.rs`, `checks/verify.rs`, `checks/evidence.rs`, `diagnosis.rs` |
//! | programs that hang or never connect | `waiting.rs`, `unconnected.rs` |
//! | the records of a command, and whose its clients are | `checks/command/mod.rs`, `client_use.rs` |
//! | the verdict and the folder | `verdict.rs`, `conclusion.rs` |
//! | saved findings, and their variations | `regression.rs`, `regression/targets.rs` |
//! | what the stand-in for Docker gets of a run | `docker_run.rs` |
//! | the path of a harmed record | `path/mod.rs` |
//! | the remedies of a failed run | `remedies.rs` |
//! | the history of a program's clients, live and from a recording | `transcript/mod.rs` |
//! | the batches of a Fetch response that a consumer sees | `visible_batches.rs` |
//! | the page, and the same for tests and for Prometheus | `console/mod.rs` |

pub mod app_faults;
pub mod broker_reports;
pub mod checks;
pub mod client_use;
pub mod cluster;
pub mod commands;
pub mod conclusion;
pub mod console;
pub mod copies;
pub mod diagnosis;
mod docker_run;
pub mod ending;
pub mod fixture;
pub mod path;
pub mod program;
pub mod real_time;
pub mod regression;
pub mod remedies;
pub mod run;
pub mod scenario;
pub mod simulated_time;
pub mod terms;
pub mod transcript;
pub mod unconnected;
pub mod verdict;
mod visible_batches;
pub mod waiting;
