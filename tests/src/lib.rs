//! Acceptance tests: from scenario files to verdicts.
//!
//! The tests use the built-in catalog and the crates as their users do. This crate has only tests of several crates
//! together; each crate has tests of its own. Slower checks are in `.ci/run` and `.ci/nightly`.
//!
//! | for | open |
//! |---|---|
//! | the steps of a commit, and determinism | `tests/acceptance/commit_steps.rs`, `tests/acceptance/determinism.rs` |
//! | a test with an application and properties of its own | `tests/acceptance/own_application.rs` |
//! | the manual's fragments of Rust, and the names that its text shows | `tests/acceptance/manual.rs` |
//! | one test body for simulator and real brokers | `src/round_trip.rs`, `tests/acceptance/round_trip.rs` |
//! | two schema registries at a time | `tests/acceptance/registry.rs` |
//! | somebody else's client in the kernel | `barnabas/README.md` |
//! | foreign judges | `interop/README.md` |
//! | names of files in ARCHITECTURE and the crates' front pages | `tests/acceptance/map.rs` |

pub mod real;
pub mod round_trip;

use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::Arc;

use tribunal::files;
use tribunal::language::Scenario;
use tribunal::world::KernelWorld;
use tribunal::world::run::{Kept, RunOptions, RunRequest, Subject, execute};
use tribunal_common::Bug;

/// Every scenario of the catalog.
///
/// # Panics
/// If one of them has mistakes.
fn catalog() -> Vec<Arc<Scenario>> {
    let parse = |source| Scenario::parse(source).unwrap_or_else(|wrong| panic!("{wrong}"));
    files::catalog().map(|source| Arc::new(parse(source))).collect()
}

/// The scenario of the catalog with this name.
///
/// # Panics
/// If there is none.
pub fn scenario(name: &str) -> Arc<Scenario> {
    catalog().into_iter().find(|scenario| scenario.name == name).unwrap_or_else(|| panic!("no scenario {name}"))
}

/// Runs the scenarios at these seeds to their end, even after a violation. Run folders go below `out`.
///
/// # Panics
/// If a folder cannot be written.
pub fn run(scenarios: &[Arc<Scenario>], seeds: std::ops::Range<u64>, bugs: &[Bug], out: &Path) -> Kept {
    let requests: Vec<RunRequest> = scenarios
        .iter()
        .flat_map(|scenario| seeds.clone().map(move |seed| Subject::Seed(scenario.clone(), seed)))
        .map(|subject| RunRequest { subject, recorded: None, required: false })
        .collect();
    let jobs = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
    let options = RunOptions { jobs, bugs: bugs.to_vec(), ..RunOptions::quiet(out.to_owned()) };
    let mut runs = Kept::default();
    execute(&requests, &options, &KernelWorld, &mut runs).unwrap_or_else(|error| panic!("{error}"));
    runs
}
