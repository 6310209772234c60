//! `tribunal bench`: measures the figures of the README. Each is the median of several rounds, and may have a goal.
//!
//! The crate takes what to measure ([`Bench`]) and the number of rounds. It reports each [`Figure`] as soon as it is
//! measured.
//!
//! | for | open |
//! |---|---|
//! | the kernel in comparison with turmoil and madsim | `kernel.rs`, `references.rs` |
//! | the standard scenario, and idle brokers | `runs.rs`, `instructions.rs`, `standard.toml`, `idle.toml` |
//! | the standard scenario in turmoil and madsim | `worlds.rs` |
//! | the cost of an event in large clusters | `scale.rs` |
//! | whole commands for large scenarios, beside another build, and their growth | `../scale/compare_builds.py`, `../scale/growth.py` |
//! | consumer groups: rebalances, memory, the start of a coordinator | `groups.rs`, `rebalance.toml` |
//! | the judge of histories with transactions | `history.rs` |
//! | the checker | `check.rs` |
//! | which comparisons of epochs the checker exercises | `guards.rs` |
//! | real brokers in comparison with Apache Kafka's, with a recording, and their starts | `serve.rs` |
//! | the schema registry in comparison with Apicurio's | `registry.rs` |
//! | outboxes, retry topics, and applications as async functions | `patterns.rs`, `patterns/functions.rs` |
//! | sequential I/O and zero copy | `io.rs` |
//! | the time in which hunts find each planted bug | `zoo.rs` |
//! | what they share: running a scenario, memory, errors | `scenarios.rs`, `memory.rs`, `error.rs` |
//!
//! The crate knows what is measured. It does not know how a figure is shown.
//!
//! Idle brokers spend their time on heartbeats and metadata fetches. A start with many partitions spends it on opening files,
//! and a start after a kill on reading each log that has no recovery point. Shrinking is slow if a failure needs many records,
//! because each candidate runs from the start.

mod check;
mod error;
mod figure;
mod first_commands;
mod groups;
mod guards;
mod history;
mod instructions;
#[cfg(target_os = "linux")]
mod io;
mod kernel;
mod long;
mod memory;
mod pages;
mod patterns;
mod process;
mod references;
mod registry;
mod runs;
mod scale;
mod scenarios;
mod serve;
mod worlds;
mod zoo;

use std::num::NonZeroUsize;

use tribunal_common::Bug;
use tribunal_world::run::World;

pub use check::find_with_checker;
pub use error::{BenchError, Failure, Resource, WrongResult};
pub use figure::{Figure, Goal};
pub use first_commands::measure as measure_first_commands;
pub use long::measure as measure_long_runs;
pub use pages::measure_pages;
pub use worlds::compare_worlds;
pub use zoo::{Find, Zoo, ZooFigure, zoo};

/// The available measurements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bench {
    /// The model checker.
    Check,
    /// Real brokers under a scenario, and with a recording.
    Dock,
    /// Consumer groups.
    Groups,
    /// The guards that the checker's configurations exercise.
    Guards,
    /// The judge of histories.
    History,
    /// Sequential I/O and zero copy on this machine.
    Io,
    /// The messages of the kernel, in comparison with other simulators.
    Kernel,
    /// Outboxes, retry topics, and applications as async functions.
    Patterns,
    /// The cost of an event over brokers, partitions and groups.
    Scale,
    /// The standard scenario.
    Scenario,
    /// Idle brokers.
    Idle,
    /// Brokers behind real sockets, in comparison with Apache Kafka's.
    Serve,
    /// The part of that in which a leader is killed.
    Failover,
    /// Starts and shutdowns of real brokers.
    Start,
    /// The schema registry, in comparison with Apicurio's.
    Registry,
}

/// The options of a measurement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BenchOptions<'b> {
    /// The number of measurements of each figure, of which the median counts.
    pub rounds: NonZeroUsize,
    /// Whether to compare the kernel with the simulators of `sim/reference`, which cargo builds, and the schema registry with
    /// the one that `tests/interop` installs.
    pub references: bool,
    /// The bugs that the checker looks for, without any other measurement. Empty: all bugs, and all other measurements.
    pub bugs: &'b [Bug],
}

/// Measures, and calls `tell` with each figure when it is ready.
///
/// # Errors
/// If a reference cannot be built or run, or if a measured run does not hold: the speed of a wrong run is no figure.
pub fn measure(
    bench: Bench,
    options: BenchOptions<'_>,
    world: &dyn World,
    tell: &mut dyn FnMut(&Figure),
) -> Result<(), BenchError> {
    let rounds = options.rounds.get();
    match bench {
        Bench::Check => check::measure(rounds, options.bugs, tell),
        Bench::Dock => serve::ours(serve::DOCK_DRIVER, rounds, tell),
        Bench::Groups => groups::measure(rounds, world, tell),
        Bench::Guards => guards::measure(tell),
        Bench::History => history::measure(rounds, tell),
        #[cfg(target_os = "linux")]
        Bench::Io => io::measure(rounds, tell),
        #[cfg(not(target_os = "linux"))]
        Bench::Io => Err(Failure::NeedsLinux.into()),
        Bench::Kernel => kernel::measure(rounds, options.references, tell),
        Bench::Patterns => patterns::measure(rounds, tell),
        Bench::Scale => scale::measure(rounds, world, tell),
        Bench::Scenario => runs::standard(rounds, world, tell),
        Bench::Idle => {
            kernel::idle(rounds, tell);
            runs::idle(rounds, world, tell)
        }
        Bench::Serve => serve::side_by_side(&[], tell),
        Bench::Failover => serve::side_by_side(&["failover".to_owned()], tell),
        Bench::Start => serve::ours(serve::START_DRIVER, rounds, tell),
        Bench::Registry => registry::measure(rounds, options.references, tell),
    }
}
