//! Measures the checker: its speed over the real machines, the memory of a state, and the search for each planted bug.

use std::sync::Arc;

use tribunal_checker::config::Machines;
use tribunal_checker::{CheckConfig, Found, Order, Search, Stopped, World, shipped};
use tribunal_common::Bug;
use tribunal_contract::StableSort;

use super::{BenchError, Figure, Goal};
use crate::error::{Failure, WrongResult};

/// The configuration that is measured.
const SPEED: &str = "replica";
/// The number of generated states after which the search for a bug in a configuration is given up: daily, and nightly.
const LOOKED_FOR: (u64, u64) = (1_000_000, 4_000_000);

/// Measures speed and memory, then looks for every planted bug in every configuration whose machines contain it. With
/// `bugs`, only looks for these.
pub(super) fn measure(rounds: usize, bugs: &[Bug], tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    if !bugs.is_empty() {
        return find_with_checker(bugs, tell);
    }
    let configs = shipped().map_err(|wrong| Failure::Measured(wrong.into()))?;
    let speed = configs.iter().find(|config| config.name == SPEED);
    let speed = speed.ok_or(Failure::NoConfiguration(SPEED))?;
    // Liveness checks would measure something else.
    let mut speed = speed.clone();
    speed.liveness_every = 0;
    let name = format!("checker, {SPEED}, depth first");
    // Memory is measured first, because later rounds would reuse memory that the allocator kept.
    memory_of(&speed, &name, tell)?;
    let (mut wall, mut core) = (Vec::new(), Vec::new());
    for _ in 0..rounds {
        let before = processor();
        let found = finished(&Arc::new(World::new(speed.clone())))?;
        let took = found.took.as_secs_f64();
        wall.push(found.generated as f64 / took);
        core.push(found.generated as f64 / before.zip(processor()).map_or(took, |(from, to)| to - from));
    }
    tell(&Figure::new(name.clone(), "generated states/s of one core", core, Some(Goal::AtLeast(300_000.0))));
    tell(&Figure::new(name, "generated states/wall s", wall, None));
    find_with_checker(Bug::ALL, tell)
}

/// Looks for each bug in every configuration whose machines contain it.
///
/// # Errors
/// If a built-in configuration is invalid.
pub fn find_with_checker(bugs: &[Bug], tell: &mut dyn FnMut(&Figure)) -> Result<(), BenchError> {
    let configs = shipped().map_err(|wrong| Failure::Measured(wrong.into()))?;
    bugs.iter().for_each(|bug| zoo(*bug, &configs, tell));
    Ok(())
}

/// Searches the configurations, the smallest first, for a bug. Reports the states and the seconds of the search that
/// found it.
fn zoo(bug: Bug, configs: &[CheckConfig], tell: &mut dyn FnMut(&Figure)) {
    let machines = match bug {
        Bug::Kip996 | Bug::VotePersistence => Machines::Quorum,
        _ => Machines::Replicas,
    };
    let mut able: Vec<&CheckConfig> = configs.iter().filter(|config| config.machines == machines).collect();
    able.stable_sort_by_key(|config| config.states);
    let mut seconds = 0.0;
    for config in &able {
        let world = Arc::new(World::new((*config).clone().with_bugs(&[bug])));
        let limit = if config.nightly { LOOKED_FOR.1 } else { LOOKED_FOR.0 };
        let found = world.search(Search { order: Order::Breadth, limit, time: None });
        seconds += found.took.as_secs_f64();
        if let Stopped::Violation { violation, path } = &found.stopped {
            let name = format!("{} in {}: {}, {} events", bug.id(), config.name, violation.property, path.len());
            tell(&Figure::new(name.clone(), "distinct states", vec![found.unique as f64], None));
            tell(&Figure::new(name, "s", vec![found.took.as_secs_f64()], None));
            return;
        }
    }
    let name = format!("{}: not found in {} configurations", bug.id(), able.len());
    tell(&Figure::new(name, "s", vec![seconds], None));
}

/// Searches a configuration exhaustively and reports the memory of a state: the increase of the process's peak memory
/// by the search. The part that does not grow with the number of states is reported separately.
fn memory_of(config: &CheckConfig, name: &str, tell: &mut dyn FnMut(&Figure)) -> Result<Found, BenchError> {
    let world = Arc::new(World::new(config.clone()));
    let before = memory("VmRSS:");
    let found = finished(&world)?;
    if let (Some(before), Some(peak)) = (before, memory("VmHWM:")) {
        let mut say = |unit, value, goal| tell(&Figure::new(name.to_owned(), unit, vec![value], goal));
        let bytes = (peak - before) * 1024.0 / found.unique as f64;
        say("bytes/distinct state: set, stack, remembered steps", bytes, Some(Goal::AtMost(32.0)));
        say("MiB of the process before the first state", before / 1024.0, None);
        say("remembered steps", found.steps as f64, None);
    }
    Ok(found)
}

/// The processor time of this process so far, in seconds. It includes the search's own thread. None where the system
/// does not report it.
fn processor() -> Option<f64> {
    /// `USER_HZ`, which is 100 on every architecture of Linux today.
    const TICKS: f64 = 100.0;
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The name of the process comes before these fields. It may contain anything, but is in parentheses.
    let mut fields = stat.rsplit_once(')')?.1.split_ascii_whitespace().skip(11);
    let mut ticks = || fields.next()?.parse::<f64>().ok();
    Some((ticks()? + ticks()?) / TICKS)
}

/// Searches a world exhaustively, depth first.
fn finished(world: &Arc<World>) -> Result<Found, BenchError> {
    let found = world.search(Search { order: Order::Depth, limit: world.config.limit, time: None });
    match &found.stopped {
        Stopped::Violation { violation, .. } => Err(WrongResult::Counterexample(violation.detail.clone()).into()),
        Stopped::Exhausted | Stopped::Limit => Ok(found),
    }
}

/// A value of the system's status of this process, in KiB; none where the system does not report it.
fn memory(line: &str) -> Option<f64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let value = status.lines().find_map(|text| text.strip_prefix(line))?;
    value.trim().strip_suffix("kB")?.trim().parse().ok()
}
