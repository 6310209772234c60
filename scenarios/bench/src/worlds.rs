//! The standard scenario in several simulators.

use std::time::Instant;

use tribunal_language::Plan;
use tribunal_world::run::World;

use crate::scenarios::{STANDARD, parse, run};
use crate::{BenchError, Figure};

/// Runs one seed a round in each world in turn, and reports the times, also relative to the first world.
///
/// # Errors
/// If a run does not hold.
pub fn compare_worlds(
    rounds: usize,
    worlds: &[(&str, &dyn World)],
    tell: &mut dyn FnMut(&Figure),
) -> Result<(), BenchError> {
    let scenario = parse(STANDARD);
    let mut times = vec![Vec::new(); worlds.len()];
    for seed in 0..rounds as u64 {
        let plan = Plan::generate(&scenario, seed);
        for ((_, world), times) in worlds.iter().zip(&mut times) {
            let start = Instant::now();
            run(*world, &plan, None)?;
            times.push(start.elapsed().as_secs_f64() * 1e3);
        }
    }
    for (place, ((name, _), own)) in worlds.iter().zip(&times).enumerate() {
        tell(&Figure::new(format!("standard scenario in {name}"), "ms/seed", own.clone(), None));
        if place > 0 {
            let ratios = own.iter().zip(&times[0]).map(|(own, first)| own / first).collect();
            tell(&Figure::new(format!("{name} relative to {}", worlds[0].0), "times", ratios, None));
        }
    }
    Ok(())
}
