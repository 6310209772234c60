//! The search for faults that break a user's program.
//!
//! ```text
//! baseline ─▶ generators ─▶ queue ─▶ trial ─▶ results ─▶ known mistake? ─ no ─▶ shrink ─▶ finding
//!                             ▲                  │             │ yes
//!                             └──────────────────┴─────────────┘
//! ```
//!
//! A trial has episodes, each with one fault or many. A service gets further input in each. A command is a single episode without
//! further input, and takes the same way. In real time a program gets only faults at Kafka requests, and no dense trials.
//!
//! | for | open |
//! |---|---|
//! | a hunt from its start to its summary, and test by test | `hunt.rs`, `suites.rs` |
//! | what it is asked to do | `options.rs`, `template.rs` |
//! | the runs without faults | `baseline.rs`, `generated_names.rs` |
//! | a fault, and an episode | `fault.rs` |
//! | which faults there are | `generators/mod.rs`, `requests/mod.rs` |
//! | which come next | `rounds.rs`, `choice.rs`, `queue/mod.rs` |
//! | running a trial, and the time limits | `runner.rs`, `trial/mod.rs` |
//! | what a trial's process is told | `trial/order.rs` |
//! | the result of each fault | `results.rs`, `excuses.rs`, `healthy_records.rs`, `meaning.rs` |
//! | from a failed trial to a finding | `failures/mod.rs`, `mistake.rs` |
//! | `--accept` and `--continue` | `accepted.rs`, `accepted_by_fault.rs`, `earlier.rs` |
//! | the request faults of client libraries | `library.rs` |
//!
//! The API is for Tribunal's own crates.

mod accepted;
mod accepted_by_fault;
mod baseline;
mod choice;
mod earlier;
mod excuses;
mod failures;
mod fault;
mod generated_names;
mod generators;
mod healthy_records;
mod hunt;
mod library;
mod meaning;
mod mistake;
mod options;
mod program_files;
mod queue;
mod record;
mod requests;
mod results;
mod rounds;
mod runner;
mod suites;
mod template;
mod test_runners;
mod trial;

pub use self::accepted::{AcceptError, Accepted};
pub use self::library::add_single_faults;
pub use self::options::{Options, OtherHunt, Problem, Progress};
pub use self::suites::hunt_program;
pub use self::template::{ClusterFlags, Simulated, Template};
pub use self::trial::TrialOrder;
