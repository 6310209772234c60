//! The released functions, which take a world of the released trait.

use std::num::NonZeroUsize;

use tribunal_common::Bug;
use tribunal_world::internal::Adapted;
use tribunal_world::run::World;

use crate::{Bench, BenchError, BenchOptions, Figure, Zoo, ZooFigure, internal};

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
    internal::measure(bench, options, &Adapted(world), tell)
}

/// Hunts for each bug several times with other seeds, and reports the results.
///
/// # Errors
/// If runs cannot be executed or written.
pub fn zoo(
    bugs: &[Bug],
    hunts: NonZeroUsize,
    world: &dyn World,
    tell: &mut dyn FnMut(&ZooFigure),
) -> Result<Zoo, BenchError> {
    internal::zoo(bugs, hunts, &Adapted(world), tell)
}

/// Runs one seed a round in each world in turn, and reports the times, also relative to the first world.
///
/// # Errors
/// If a run does not hold.
pub fn compare_worlds(
    rounds: usize,
    worlds: &[(&str, &dyn World)],
    tell: &mut dyn FnMut(&Figure),
) -> Result<(), BenchError> {
    let adapted = Vec::from_iter(worlds.iter().map(|(name, world)| (*name, Adapted(*world))));
    internal::compare_worlds(rounds, &Vec::from_iter(adapted.iter().map(|(name, world)| (*name, world as _))), tell)
}
