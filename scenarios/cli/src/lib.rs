//! A Kafka-compatible cluster on trial: the `tribunal` command line, and trials from `#[test]`.
//!
//! In a test, a scenario runs the real brokers and clients on a simulated network, disk and clock, and every property
//! is judged on every seed. A failure names its seed, what happened, and the line that repeats it. The test also fails
//! if no run reaches the observations of `sometimes`:
//!
//! ```
//! use tribunal::testing::Trials;
//!
//! let scenario = r#"
//!     name = "orders-survive-a-crash"
//!     seeds = "0..2"
//!     duration = "4s"
//!
//!     [cluster]
//!     brokers = 3
//!
//!     [[topic]]
//!     name = "orders"
//!     replication = 3
//!     min_insync = 2
//!
//!     [[workload]]
//!     kind = "producer"
//!     topic = "orders"
//!     acks = "all"
//!     rate = "50/s"
//!     for = "3s"
//!
//!     [[fault]]
//!     at = "1s"
//!     crash = { broker = "leader:orders/0" }
//!     restart_after = "1s"
//!
//!     [expect]
//!     sometimes = ["leader-elected"]
//! "#;
//! Trials::of_text(scenario).run();
//! ```
//!
//! The crate takes a command line or the calls of a test. It gives text or JSON lines, an exit code and run folders, or
//! a panic.
//!
//! | for | open |
//! |---|---|
//! | from the words of a command line to the function of its command | `commands/mod.rs`, `commands/spellings.rs`, `commands/implied_flags.rs` |
//! | the commands, their arguments and their help | `commands/command.rs`, `commands/args.rs`, `commands/hunt_args.rs`, `commands/serve_args.rs` |
//! | which world a command runs in | `commands/world_choice.rs`, `commands/worlds.rs` |
//! | `serve` from its flags to its verdict | `commands/serve.rs`, `commands/cluster_config.rs`, `commands/serving.rs`, `commands/serve_verdict.rs` |
//! | a hunt in a program, and the process of a trial | `commands/hunt_program.rs`, `commands/program_hunt_options.rs`, `commands/trial_orders.rs` |
//! | Ctrl-C | `commands/signal_handler.rs`, `commands/interrupt.rs` |
//! | `tribunal explain` | `commands/explain` |
//! | tests of README and the manual against the command line | `commands/guide.rs` |
//! | the generator of `docs/reference` | `commands/reference.rs` |
//! | paths and seeds turned into runs | `commands/select.rs` |
//! | a command | the file of its name in `commands` |
//! | terminal output, JSON lines, exit codes | `commands/output.rs`, `commands/terminal.rs`, `commands/json.rs`, `exit.rs` |
//! | how an error is printed, and its exit code | `commands/wrong.rs` |
//!
//! The crate decides nothing about a run. The crates below it do, one for each floor: `tribunal_language` (scenario
//! files and plans), `tribunal_world` (runs), `tribunal_hunt` (hunts, shrinking, sweeps), `tribunal_bench`. This crate
//! exports everything that tests need of them.

/// The Rust examples of the manual, which run as tests.
#[cfg(doctest)]
mod pages {
    #[doc = include_str!("../../../docs/local-brokers.md")]
    struct Testing;
    #[doc = include_str!("../../../docs/own-protocols.md")]
    struct Invariants;
}

mod allocator;
pub mod commands;
mod exit;

/// The id of this build, as `--version` prints it: `VERSION+COMMIT.DIGEST`.
pub const BUILD: &str = env!("TRIBUNAL_BUILD");

/// Plans of runs, and counterexamples of the model checker.
pub mod plan {
    pub use tribunal_language::plan::*;
    pub use tribunal_world::Script;
}

pub use allocator::ExitOnFailure;
pub use tribunal_bench as bench;
pub use tribunal_hunt::{self as hunt, shrink, sweep};
pub use tribunal_language::{self as language, files};
#[doc(inline)]
pub use tribunal_testing as testing;
pub use tribunal_world::{self as world, apps, run};
