//! Real brokers for the runs of `tribunal-world`, and users' programs as their clients.
//!
//! Phases, faults, checks and the verdict are those of every run. This crate supplies the brokers, in threads or in child
//! processes, and what `tribunal serve` puts around a run.
//!
//! | for | open |
//! |---|---|
//! | a scenario file as `serve` reads it | `scenario.rs` |
//! | a run that serves a program, and its result | `serve/mod.rs`, `verdict.rs` |
//! | our brokers in threads | `in_process/mod.rs` |
//! | Apache Kafka and other brokers in child processes | `real/mod.rs` |
//! | a run on simulated hosts, and our brokers as machines of the kernel | `deterministic.rs`, `on_kernel/mod.rs` |
//! | stacks, log lines and known library bugs in its findings; tickets | `deterministic/explanation.rs`, `deterministic/known_bugs.rs`, `ticket.rs` |
//! | real client libraries as workloads | `drivers/mod.rs` |
//! | downloads of brokers and libraries | `cache.rs`, `releases.rs` |
//! | the user's processes, their input and their output | `service/mod.rs`, `process.rs` |
//! | set-up, verifiers, and why a record is missing | `service/fixture.rs`, `service/verify.rs`, `service/diagnosis.rs` |
//! | the assertion or exception in a program's output | `excerpt.rs` |
//! | the search for faults that break a user's program | `hunt/mod.rs` |
//! | saved findings whose faults do not happen | `regression.rs` |
//! | the history of a program's clients, live and from a recording | `transcript/mod.rs` |
//! | the page, and the same for tests and for Prometheus | `console/mod.rs` |
//!
//! A run on real brokers cannot be repeated exactly: only what its brokers did can, from a recording of the server. Its faults are those
//! of the file, and a seed draws the random ones.

mod cache;
mod compat;
mod console;
mod deterministic;
mod drivers;
mod excerpt;
pub mod hunt;
mod in_process;
mod on_kernel;
mod process;
pub mod real;
mod regression;
mod relay;
mod releases;
mod scenario;
mod serve;
mod service;
mod ticket;
mod transcript;
mod verdict;

pub use compat::{Dock, Judges, Script};
pub use console::Console;
pub use deterministic::{DeterministicWorld, ImageFolder};
pub use drivers::library_has_refused;
pub use in_process::Reports;
pub use process::{Process, Reaper};
pub use regression::{Variations, WithRegressions};
pub use releases::Version;
pub use scenario::LiveScenario;
pub use serve::{Conclusion, FAULTS, LiveRun, Output, Program};
pub use service::Service;
pub use service::apps::Environment;
pub use service::fixture::Fixture;
pub use service::verify::Settled;
pub use ticket::ticket;
pub use transcript::{Origin, ReplayChecks};
#[doc(hidden)]
pub use tribunal_hosts::RegistryOrders;
use tribunal_hosts::clock;
pub use verdict::Verdict;

/// A time of a file as one of the clock.
fn duration(span: tribunal_contract::Span) -> std::time::Duration {
    std::time::Duration::from_nanos(span.as_nanos())
}
