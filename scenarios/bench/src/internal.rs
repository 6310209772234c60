//! The measurements on the working form of a world.
//!
//! This module is for Tribunal's own crates. What it had in `fef26c1a` keeps working, and newer items may change in any
//! release: see `docs/reference/upgrading.md`.

use tribunal_world::internal::World;

pub use crate::check::find_with_checker;
#[cfg(target_os = "linux")]
use crate::io;
pub use crate::worlds::compare_worlds;
pub use crate::zoo::zoo;
use crate::{
    Bench, BenchError, BenchOptions, Figure, check, groups, guards, history, kernel, patterns, registry, runs, scale,
    serve,
};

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
        Bench::Io => Err(BenchError::Failed("`bench io` needs Linux, for its sendfile".to_owned())),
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
