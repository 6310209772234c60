//! The zoo: how long hunts take to find each planted bug without being told about it.

use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use tribunal_common::Bug;
use tribunal_contract::StableSort;
use tribunal_hunt::shrink::{MAX_RUNS, Size, shrink};
use tribunal_hunt::{HuntOptions, HuntReporter, hunt};
use tribunal_language::Seeds;
use tribunal_reports::hunt::{FailureRecord, HuntRecord};
use tribunal_world::run::{RunError, World};

use super::BenchError;
use crate::error::Failure;

/// The result of hunting for a bug.
#[derive(Clone, Debug)]
pub struct ZooFigure {
    /// The bug.
    pub bug: Bug,
    /// The number of hunts.
    pub hunts: usize,
    /// The finds of the hunts that found it.
    pub finds: Vec<Find>,
}

/// A hunt that found its bug.
#[derive(Clone, Debug)]
pub struct Find {
    /// The scenario that failed.
    pub scenario: String,
    /// The signature of the failure.
    pub signature: String,
    /// The number of seeds that it took.
    pub seeds: u64,
    /// The processor time that it took, in seconds.
    pub cpu_s: f64,
    /// The size of the failing plan.
    pub before: Size,
    /// The size of the shrunk plan.
    pub after: Size,
    /// The time that shrinking took, in seconds.
    pub shrink_s: f64,
}

/// The greatest number of seeds of a hunt. A hunt that needs more has found nothing.
const MOST_SEEDS: u64 = 20_000;
/// The time limit of a hunt. On an otherwise idle machine, a hunt with one job uses about as much processor time.
const MOST_TIME: Duration = Duration::from_secs(300);
/// The distance between the first seeds of two hunts.
const APART: u64 = 1 << 32;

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
    let mut zoo = Zoo::default();
    for &bug in bugs {
        let mut figure = ZooFigure { bug, hunts: hunts.get(), finds: Vec::new() };
        for nth in 0..hunts.get() as u64 {
            let find = one(bug, nth, world).map_err(|error| Failure::Measured(error.into()))?;
            figure.finds.extend(find);
        }
        tell(&figure);
        zoo.0.push(figure);
    }
    Ok(zoo)
}

/// A failure that the hunt has found, and that the shrinker cannot repeat.
#[derive(Debug, thiserror::Error)]
#[error("{}: seed {seed:#x} does not fail again", bug.id())]
struct NotRepeated {
    bug: Bug,
    seed: u64,
}

fn one(bug: Bug, nth: u64, world: &dyn World) -> Result<Option<Find>, RunError> {
    let start = nth * APART;
    let options = HuntOptions {
        seeds: Seeds { start, end: start + MOST_SEEDS },
        part: (1, 1),
        budget: Some(MOST_TIME),
        jobs: NonZeroUsize::MIN,
        bugs: vec![bug],
        never: Vec::new(),
        out: Path::new("target/tribunal/zoo").join(bug.id()),
        fail_fast: true,
        check_determinism: false,
    };
    let hunted = hunt(&[], &options, world, &AtomicBool::new(false), &mut Quiet)?;
    let Some(first) = hunted.failures.first() else { return Ok(None) };
    let Some(shrunk) = shrink(&first.plan, &options.bugs, MAX_RUNS, world)? else {
        return Err(RunError::OfCaller(NotRepeated { bug, seed: first.plan.seed }.into()));
    };
    Ok(Some(Find {
        scenario: first.plan.scenario.clone(),
        signature: first.signature().to_string(),
        seeds: hunted.record.runs_done(),
        cpu_s: hunted.record.shards.values().map(|shard| shard.cpu_s).sum(),
        before: shrunk.before,
        after: shrunk.after,
        shrink_s: shrunk.wall.as_secs_f64(),
    }))
}

impl Find {
    /// Whether shrinking reached its goal: at most 3 faults and 10 operations, within a minute.
    pub fn is_small(&self) -> bool {
        self.after.faults <= 3 && self.after.operations <= 10 && self.shrink_s <= 60.0
    }
}

impl ZooFigure {
    /// The medians over all hunts of seeds and processor seconds. Hunts that found nothing count as the slowest. None
    /// if half of them found nothing.
    pub fn medians(&self) -> Option<(u64, f64)> {
        let mut seeds: Vec<u64> = self.finds.iter().map(|find| find.seeds).collect();
        let mut cpu: Vec<f64> = self.finds.iter().map(|find| find.cpu_s).collect();
        seeds.sort_unstable();
        cpu.stable_sort_by(f64::total_cmp);
        let middle = self.hunts.saturating_sub(1) / 2;
        Some((*seeds.get(middle)?, *cpu.get(middle)?))
    }
}

/// The results of hunting for many bugs.
#[derive(Clone, Debug, Default)]
pub struct Zoo(Vec<ZooFigure>);

impl Zoo {
    /// The number of bugs that at least half of the hunts found, and the number of bugs.
    pub fn found(&self) -> (usize, usize) {
        (self.0.iter().filter(|figure| figure.medians().is_some()).count(), self.0.len())
    }

    /// Processor seconds: the median of the bugs' medians, and the greatest of them. None if there are none.
    pub fn cpu_s(&self) -> Option<(f64, f64)> {
        let mut all: Vec<f64> = self.0.iter().filter_map(|figure| Some(figure.medians()?.1)).collect();
        all.stable_sort_by(f64::total_cmp);
        Some((*all.get(all.len().saturating_sub(1) / 2)?, *all.last()?))
    }

    /// The number of finds that became small, and the number of finds.
    pub fn small(&self) -> (usize, usize) {
        let finds = || self.0.iter().flat_map(|figure| &figure.finds);
        (finds().filter(|find| find.is_small()).count(), finds().count())
    }
}

/// A reporter that prints nothing.
struct Quiet;

impl HuntReporter for Quiet {
    fn round(&mut self, _: &HuntRecord, _: u64, _: Option<u64>) {}
    fn failure(&mut self, _: &FailureRecord) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(seeds: u64, faults: u64, operations: u64) -> Find {
        let size = Size { faults, operations, brokers: 3 };
        let (scenario, signature) = ("a".to_owned(), "lost-write".to_owned());
        Find { scenario, signature, seeds, cpu_s: seeds as f64, before: size, after: size, shrink_s: 1.0 }
    }

    #[test]
    fn a_hunt_without_a_find_counts_as_slowest() {
        let figure = |finds: Vec<Find>| ZooFigure { bug: Bug::Kip101, hunts: 3, finds };
        assert_eq!(figure(vec![find(9, 1, 1), find(2, 1, 1), find(4, 1, 1)]).medians(), Some((4, 4.0)));
        assert_eq!(figure(vec![find(9, 1, 1), find(2, 1, 1)]).medians(), Some((9, 9.0)));
        assert_eq!(figure(vec![find(2, 1, 1)]).medians(), None);
    }

    #[test]
    fn the_zoo_reports_finds_times_and_sizes() {
        let figure = |finds: Vec<Find>| ZooFigure { bug: Bug::Kip101, hunts: 1, finds };
        let zoo = Zoo(vec![figure(vec![find(1, 3, 10)]), figure(vec![find(5, 4, 10)]), figure(Vec::new())]);
        assert_eq!((zoo.found(), zoo.cpu_s(), zoo.small()), ((2, 3), Some((1.0, 5.0)), (1, 2)));
    }
}
