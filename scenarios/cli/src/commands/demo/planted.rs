//! `tribunal demo --planted-bug`: a hunt finds a historical Kafka bug.

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use tribunal_common::Bug;
use tribunal_hunt::shrink::{MAX_RUNS, shrink};
use tribunal_hunt::{HuntOptions, HuntReporter, hunt};
use tribunal_language::Seeds;
use tribunal_language::command::CommandLine;
use tribunal_reports::ReportError;
use tribunal_reports::hunt::{FailureRecord, HuntRecord};
use tribunal_world::run::{How, RunError, World, run_caught};

use crate::commands::args::HUMAN;
use crate::commands::wrong::say_error;
use crate::commands::{Exit, hunt_text, interrupt, print};

/// The planted bug of the demonstration: a follower truncates to its own high watermark, as in Kafka before 0.11.
const BUG: Bug = Bug::Kip101;

/// Plants a bug, hunts it, shrinks the find, replays it, and explains what happened.
pub(super) fn show(
    first_seed: u64,
    jobs: Option<NonZeroUsize>,
    world: &dyn World,
    out: PathBuf,
) -> Result<Exit, RunError> {
    let started = Instant::now();
    print(&format!("1. Every broker gets a historical Kafka bug, {}: {}\n", BUG.id(), BUG.about()));
    print("2. A hunt that is not told about it generates clusters, workloads and faults until a property fails\n");
    let options = HuntOptions {
        seeds: Seeds { start: first_seed, end: first_seed.saturating_add(10_000) },
        part: (1, 1),
        budget: None,
        jobs: jobs.unwrap_or(NonZeroUsize::MIN),
        bugs: vec![BUG],
        never: Vec::new(),
        out: out.clone(),
        fail_fast: true,
        check_determinism: false,
    };
    let hunted = hunt(&[], &options, world, &interrupt::INTERRUPTED, &mut Tell)?;
    print(&indented(&hunt_text::summary(&hunted.record, None)));
    if interrupt::has_come() {
        return Ok(Exit::Inconclusive);
    }
    let Some(failure) = hunted.failures.first() else {
        say_error("the hunt found nothing in 10,000 seeds", HUMAN);
        return Ok(Exit::NotReproduced);
    };
    print("3. The plan is shrunk: everything that is not needed to fail in the same way is removed\n");
    let Some(shrunk) = shrink(&failure.plan, &options.bugs, MAX_RUNS, world)? else {
        say_error("the run does not fail again", HUMAN);
        return Ok(Exit::NotReproduced);
    };
    let saved = shrunk.save_with_notes(&out, &shrunk.replacements(&failure.plan));
    let path = saved.map_err(|source| ReportError::Io { path: out.to_path_buf(), source })?;
    print(&indented(&hunt_text::shrunk(&shrunk.record(&path))));
    print("4. The shrunk plan runs twice more, with the same trace each time\n");
    let mut hashes = Vec::new();
    for _ in 0..2 {
        hashes.push(run_caught(world, &shrunk.plan, &How { bugs: &options.bugs, ..How::default() })?.trace_hash);
    }
    let recorded = shrunk.plan.found.as_ref().map(|found| found.trace_hash);
    let identical = hashes.iter().all(|hash| Some(*hash) == recorded);
    let said = if identical { "identical" } else { "not reproduced" };
    print(&format!(
        "   {said}: {}\n",
        hashes.iter().map(|hash| format!("{hash:#018x}")).collect::<Vec<_>>().join(", ")
    ));
    print("5. The steps that led to the violation, from the trace's happens-before graph\n");
    print(&indented(&crate::commands::shrink::findings(&shrunk, &options.bugs, world)));
    let folder = failure.folder.as_deref().unwrap_or(&out);
    print(&format!("\n{:.1} s. The run that the hunt found: {}\n", started.elapsed().as_secs_f64(), folder.display()));
    print(&format!("next: {}\n", CommandLine::new("replay").path(&path).finish()));
    let plan: Arc<_> = Arc::new(shrunk.plan);
    let without = run_caught(world, &plan, &How::default())?;
    let [violations, ..] = tribunal_world::run::judge(&plan.expect, without.violations);
    print(if violations.is_empty() { "Without the bug the same plan passes.\n" } else { "" });
    Ok(if identical && violations.is_empty() { Exit::AllHeld } else { Exit::NotReproduced })
}

fn indented(text: &str) -> String {
    text.lines().map(|line| format!("   {line}\n")).collect()
}

/// Prints what the hunt finds.
struct Tell;

impl HuntReporter for Tell {
    fn round(&mut self, _: &HuntRecord, _: u64, _: Option<u64>) {}
    fn failure(&mut self, failure: &FailureRecord) {
        print(&indented(&hunt_text::failure(failure)));
    }
}
