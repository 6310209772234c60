//! Shrinking where a run starts programs. It takes seconds, so only large parts are tried, each once.

use tribunal_contract::Span;
use tribunal_language::internal::{Plan, Producer, Workload};
use tribunal_world::run::RunError;

use super::Search;
use super::chunks::{Start, remove_chunks};

/// The limit on the number of runs.
const MAX_RUNS: u64 = 30;
/// The same where only the clients are processes.
const MAX_SIMULATED_RUNS: u64 = 150;

pub(super) fn all(search: &mut Search<'_>) -> Result<(), RunError> {
    search.max_runs = search.max_runs.min(if search.world.starts_brokers() { MAX_RUNS } else { MAX_SIMULATED_RUNS });
    let mut chunk = search.best.faults.len().div_ceil(2);
    while chunk > 0 {
        let faults = search.best.faults.clone();
        remove_chunks(&faults, chunk, Start::Back, |rest| search.change(|plan| plan.faults = rest.to_vec()))?;
        chunk /= 2;
    }
    // A command or a verifier may expect all of the input, and would then fail for another reason.
    let live = &search.best.live;
    if live.serve.command.is_none() && live.apps.iter().all(|app| app.verify.is_none()) {
        input(search)?;
    }
    if search.world.runs_in_real_time() { Ok(()) } else { super::plain::lengths(search) }
}

fn input(search: &mut Search<'_>) -> Result<(), RunError> {
    for index in (0..search.best.workloads.len()).rev() {
        let is_producer = |workload: &&Workload| matches!(workload, Workload::Producer(_));
        let producers = search.best.workloads.iter().filter(is_producer).count();
        if search.best.workloads.get(index).is_some_and(|workload| producers > 1 || !is_producer(&workload)) {
            search.change(|plan| drop(plan.workloads.remove(index)))?;
        }
    }
    let halve_records = |plan: &mut Plan| {
        for workload in &mut plan.workloads {
            if let Workload::Producer(Producer { at: Some(at), .. }) = workload {
                at.truncate(at.len().div_ceil(2));
            }
        }
    };
    while search.change(halve_records)? {}
    let halve = |plan: &mut Plan| {
        plan.duration = Span::from_millis(plan.duration.as_millis() / 2);
        for workload in &mut plan.workloads {
            if let Workload::Producer(producer) = workload {
                producer.lasts =
                    producer.lasts.map(|lasts| lasts.min(plan.duration - producer.start.min(plan.duration)));
            }
        }
    };
    while search.best.duration > Span::from_secs(4) && search.change(halve)? {}
    Ok(())
}
