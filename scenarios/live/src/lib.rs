//! Scenarios on a cluster that real clients connect to: the dock.
//!
//! ```text
//! scenario file ─▶ Script ─▶ Dock ─▶ faults of the server's machines, links and requests
//!                             ▲ │
//!          brokers ─▶ reports ┘ └─▶ Verdict
//! ```
//!
//! The brokers are those of `tribunal serve`, with real sockets and files. Faults strike them as the file says, and the same
//! properties that judge a simulated run judge what the brokers report. The clients are somebody's program, which this
//! crate knows only by what brokers have acknowledged.
//!
//! | for | open |
//! |---|---|
//! | the file, and what a real process cannot do | `script.rs` |
//! | triggers, tasks and the order of things | `dock.rs` |
//! | which faults have struck, and when | `ledger.rs` |
//! | the effect of each action, and its end | `actions.rs`, `links.rs`, `undo.rs` |
//! | request faults, and events at a held request | `requests.rs`, `request_events.rs` |
//! | the user's processes, their input and their output | `service/mod.rs`, `process.rs` |
//! | the search for faults that break a user's program | `hunt/mod.rs` |
//! | Apache Kafka and other brokers in child processes | `real/mod.rs` |
//! | requests of an administrator | `errands.rs` |
//! | restarts for a recording that keeps its end | `rotation.rs` |
//! | properties, triggers and roles, from the brokers' reports | `judge.rs`, `roles.rs` |
//! | damage that Kafka does not promise to survive | `atlas.rs` |
//! | what was seen, against what was expected | `verdict.rs` |
//! | the clients' history and the folder of a recording | `transcript/mod.rs` |
//! | the page, and the same for tests and for Prometheus | `console/mod.rs` |
//!
//! A live run cannot be repeated exactly: only what its brokers did can, from a recording of the server. Its faults are those
//! of the file, and a seed draws the random ones.

mod actions;
mod atlas;
mod console;
mod dock;
mod errands;
mod handle;
pub mod hunt;
mod judge;
mod ledger;
mod links;
mod process;
pub mod real;
mod request_events;
mod requests;
mod roles;
mod rotation;
mod script;
mod service;
mod transcript;
mod undo;
mod verdict;
mod waiting;

pub use console::Console;
pub use dock::Dock;
pub use judge::Judges;
pub use ledger::FAULTS;
pub use process::Reaper;
pub use script::Script;
pub use service::Service;
pub use service::apps::Environment;
pub use transcript::Origin;
pub use verdict::Verdict;
