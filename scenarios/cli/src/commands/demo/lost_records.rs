//! The default demonstration: `acks=1` loses records, and `acks=all` does not.

use std::path::Path;
use std::sync::Arc;

use tribunal_checker::{CheckConfig, Order, SHIPPED, Search, Stopped};
use tribunal_drill::measure::{Measured, measure, record, save};
use tribunal_hunt::shrink::shrink;
use tribunal_language::command::CommandLine;
use tribunal_language::{Plan, Scenario, Source};
use tribunal_reports::own_file::scenario_place;
use tribunal_reports::thousands;
use tribunal_reports::words::{count, duration};
use tribunal_world::run::{RunError, Verdict, World};

use crate::commands::wrong::say_error;
use crate::commands::{Exit, interrupt, print};

const SCENARIO: &str = include_str!("orders.toml");
/// The smallest built-in configuration of the model checker.
const CONFIGURATION: &str = "replica-isr-repeated";
/// Enough to remove the faults that do not matter. A whole search takes seconds more.
const SHRINK_RUNS: u64 = 25;

pub(super) fn show(seed: u64, world: &dyn World, out: &Path) -> Result<Exit, RunError> {
    print(
        "1. Three of Tribunal's brokers run in simulated time. A producer writes with acks=1, and its leader is cut off\n",
    );
    let scenario = saved(SCENARIO, &scenario_place(&out.join("orders.toml")))?;
    let first = record(&scenario, seed, world, out)?;
    print(&format!("   {}\n", loss(&first)));

    print("2. The seed repeats the run, and shrinking finds the fault that matters\n");
    let again = measure(&scenario, seed, world, out)?.run.trace_hash;
    let shrunk = shrink(&Plan::generate(&scenario, seed), &[], SHRINK_RUNS, world)?;
    let Some(shrunk) = shrunk.filter(|_| again == first.run.trace_hash) else {
        say_error("this seed does not give the same loss twice", super::HUMAN);
        return Ok(Exit::NotReproduced);
    };
    let left = Vec::from_iter(shrunk.plan.faults.iter().map(|fault| fault.action.name())).join(", ");
    let (before, after) = (count(shrunk.before.faults, "fault"), shrunk.after.faults);
    print(&format!("   seed {seed:#x} replays identically; {before} shrink to {after}: {left}\n"));

    print("3. The same faults with acks=all\n");
    let text = SCENARIO
        .replacen("\"orders\"", "\"safe-orders\"", 1)
        .replace("goes on acknowledging writes", "acknowledges nothing")
        .replace("acks = 1", "acks = \"all\"");
    let file = scenario_place(&out.join("safe-orders.toml"));
    let safe = record(&saved(text.split("\n[expect]").next().unwrap_or(&text), &file)?, seed, world, out)?;
    let stall = safe.figures.write_outage.as_ref().map_or(0.0, |outage| outage.length_s);
    print(&format!("   {}; sends stall for {}\n", loss(&safe), duration(stall)));

    print("4. The model checker tries every order of events for 2 replicas, a slow follower and a lost connection\n");
    let Some(is_verified) = model_check()? else { return Ok(Exit::Inconclusive) };

    safe.run.report.iter().for_each(|page| print(&format!("\nlatency and availability plots: {}\n", page.display())));
    print(&format!("next: {}\n", CommandLine::new("drill").path(&file).finish()));
    Ok(if is_verified && safe.run.verdict == Verdict::Held { Exit::AllHeld } else { Exit::Violation })
}

fn saved(text: &str, path: &Path) -> Result<Arc<Scenario>, RunError> {
    save(path, text)?;
    Scenario::parse(Source::new(path.to_string_lossy(), text)).map(Arc::new).map_err(RunError::new)
}

fn loss(Measured { figures, .. }: &Measured) -> String {
    let lost = figures.lost.map_or("an unknown number".to_owned(), thousands);
    format!("{lost} of {} acknowledged records are lost", thousands(figures.acknowledged))
}

/// Whether the invariants hold. `None` if the search was interrupted.
fn model_check() -> Result<Option<bool>, RunError> {
    let (file, text) = SHIPPED.iter().find(|(file, _)| file.starts_with(CONFIGURATION)).expect("it is built in");
    let config = CheckConfig::parse(file, text).expect("the demo's own configuration is valid");
    let search = Search { order: Order::Depth, limit: config.limit, time: None };
    let found = Arc::new(tribunal_checker::World::new(config)).search(search);
    if interrupt::has_come() {
        return Ok(None);
    }
    let holds = matches!(found.stopped, Stopped::Exhausted) && found.never.is_empty();
    print(&match holds {
        true => format!("   the replication invariants hold in all {} states\n", thousands(found.unique)),
        false => format!("   it fails: {}\n", CommandLine::new("check").word(CONFIGURATION).finish()),
    });
    Ok(Some(holds))
}
