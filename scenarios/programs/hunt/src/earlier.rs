//! Continues a hunt from its record: `--continue`.
//!
//! Earlier findings are tried first. Earlier passes count only as long as nothing shows that the program has changed.

use std::path::Path;

use tribunal_reports::program_hunt::{Attempt, ConfirmedFailure, Outcome, ProgramHunt};

use crate::failures::{Explanation, Failures};
use crate::fault::{Episode, Fault, attempt, requests_of};
use crate::options::Problem;
use crate::queue::Queue;
use crate::requests::{AT_USUAL_TIME, Injection};
use crate::runner::Runner;
use crate::trial::{Course, Trial};

const EARLIER: &str = "in an earlier hunt";

/// The waiting fault that a record describes. Runs differ in their number of requests, so one at the nearest request is moved there.
fn find(queue: &Queue<'_>, entry: &(String, String)) -> Option<Fault> {
    // A finding names the request that a fault with a time has met, and so do the records of earlier releases.
    let plain = |place: &str| place.trim_start_matches(AT_USUAL_TIME).to_owned();
    let (request, is_same) =
        (plain(&entry.0), |one: &Fault| (plain(&one.place), &one.what) == (plain(&entry.0), &entry.1));
    let nth = request.split(' ').find_map(|word| word.parse().ok());
    let moved = queue.waiting.iter().filter(|one| one.is_fixed() && one.what == entry.1).filter_map(|one| {
        let (own, nth) = (one.request.as_ref().filter(|own| request.starts_with(&own.selector.api))?, nth?);
        Some((
            own.nth.abs_diff(nth),
            Fault { id: one.id, ..queue.profile.fixed(Injection { nth, ..own.clone() }, one.rank) },
        ))
    });
    let nearest = moved.filter(|(_, one)| is_same(one)).min_by_key(|(distance, _)| *distance);
    let same = queue.waiting.iter().find(|one| (one.request.is_none() || !one.is_fixed()) && is_same(one));
    same.cloned().or(nearest.map(|(_, one)| one))
}

/// The same for several, if all have fixed input.
fn find_fixed(queue: &Queue<'_>, entries: &[(String, String)]) -> Option<Vec<Fault>> {
    entries.first()?;
    entries.iter().map(|entry| find(queue, entry).filter(Fault::is_fixed)).collect()
}

/// The text of a saved finding for a trial, which runs in another folder.
fn load(path: &Path) -> Option<String> {
    let mut document: toml_edit::DocumentMut = std::fs::read_to_string(path).ok()?.parse().ok()?;
    for index in 0.. {
        let Some(workload) = document.get("workload").and_then(|all| all.get(index)) else { break };
        if let Some(file) = workload.get("file").and_then(|file| file.as_str()) {
            let file = std::path::absolute(path.with_file_name("").join(file)).ok()?;
            document["workload"][index]["file"] = toml_edit::value(file.display().to_string());
        }
    }
    Some(document.to_string())
}

pub(crate) fn continue_from(
    earlier: &ProgramHunt,
    runner: &Runner<'_>,
    queue: &mut Queue<'_>,
    failures: &mut Failures<'_>,
) -> Result<(), Problem> {
    let has_same_scenario = earlier.program_hash == runner.record.lock().program_hash;
    let mut change = match () {
        () if !has_same_scenario => {
            Some("the record is of another scenario, or a file in a command has changed".to_owned())
        }
        // An earlier release has recorded no files.
        () if earlier.program_files.is_empty() => None,
        () => runner
            .files
            .continue_from(&earlier.program_files)
            .map(|file| format!("{file} has changed since the earlier hunt")),
    };
    let is_same = change.is_none();
    if earlier.tribunal != tribunal_language::build::id() {
        change = Some(format!("the record is of tribunal {}, another build", earlier.tribunal));
    }
    for found in earlier.findings.iter().filter(|found| runner.options.accepted.entry(&found.signature).is_none()) {
        let (signature, mut has_failed) = (&found.signature, retry(found, runner, queue, failures)?);
        if has_failed != Some(true)
            && has_same_scenario
            && let Some(fails) = fails_as_saved(found, runner, queue)
        {
            runner.record.lock().findings.extend(fails.then(|| found.clone()));
            has_failed = Some(fails);
        }
        let is_sure = has_failed.is_some() && found.reproduced.0 == found.reproduced.1;
        if has_failed == Some(true) {
            continue;
        } else if is_sure || !is_same && !runner.is_interrupted() {
            change = Some(format!("the earlier finding `{signature}` did not occur again"));
            continue;
        }
        let record = &mut runner.record.lock();
        record.warnings.push(format!(
                "`{signature}` is kept from the earlier hunt, because no trial has shown that it is fixed; remove the record if it is"
            ));
        record.findings.push(found.clone());
    }
    let warning = match change {
        Some(change) => format!("{change}, so all faults are tried again"),
        None => {
            format!(
                "{} single faults have passed {EARLIER}, and are not tried again; remove the record if the program's environment variables have changed",
                take_passes(earlier, runner, queue)
            )
        }
    };
    runner.record.lock().warnings.push(warning);
    Ok(())
}

/// Whether the faults of a finding still make the program fail. `None` if a trial does not tell.
fn retry(
    found: &ConfirmedFailure,
    runner: &Runner<'_>,
    queue: &mut Queue<'_>,
    failures: &mut Failures<'_>,
) -> Result<Option<bool>, Problem> {
    let Some(faults) = find_fixed(queue, &found.faults) else { return Ok(None) };
    let Some(trial) = runner.run(&[Episode::fixed(faults.clone())], Course::Whole, &|| runner.is_stopped())? else {
        return Ok(None);
    };
    if trial.hits().len() < faults.len() {
        return Ok(None);
    } else if trial.failure().is_none() {
        return Ok(Some(false));
    }
    let Explanation::Faults(blamed, outcome, note) = failures.explain(queue, &trial, 1, &trial.hits())? else {
        return Ok(None);
    };
    match &blamed[..] {
        [one] if queue.is_open(one) => queue.settle(one, trial.timed(one.attempt(outcome, &note))),
        _ => runner.record.lock().attempts.push(trial.timed(attempt(&blamed, outcome, &note))),
    }
    Ok(matches!(outcome, Outcome::Failed | Outcome::Passed).then_some(outcome == Outcome::Failed))
}

/// Whether the saved scenario of a service's finding still fails. It may have more input than the user's.
fn fails_as_saved(found: &ConfirmedFailure, runner: &Runner<'_>, queue: &Queue<'_>) -> Option<bool> {
    let path = Path::new(&found.scenario);
    // `retry` has decided about a refused send, which always has the user's input and may be excused.
    let is_refusal =
        queue.all.iter().any(|one| one.is_refusal() && found.faults.iter().any(|(_, what)| *what == one.what));
    if runner.options.has_command() || path.parent() != Some(&runner.options.regressions) || is_refusal {
        return None;
    }
    let trial = runner.run_file(&load(path)?, Course::Whole, &|| runner.is_stopped()).ok()?;
    // A pass tells only if the faults have happened.
    let tells = |trial: &Trial| {
        trial.failure().is_some()
            || trial.observed.is_repeatable && trial.observed.fault_times.iter().all(Option::is_some)
    };
    trial.filter(tells).map(|trial| trial.failure().is_some())
}

/// Takes over the faults and combinations that have passed. Returns the number of single faults among them.
fn take_passes(earlier: &ProgramHunt, runner: &Runner<'_>, queue: &mut Queue<'_>) -> usize {
    let (record, mut singles) = (runner.record, Vec::new());
    let before = record.lock().coverage.possible();
    record.lock().dense_trials = earlier.dense_trials;
    record.lock().dense_faults = earlier.dense_faults;
    for passed in earlier.attempts.iter().filter(|one| one.outcome == Outcome::Passed) {
        let note = if passed.note.is_empty() { EARLIER } else { &passed.note };
        let passed = Attempt { note: note.to_owned(), ..passed.clone() };
        if passed.faults.len() == 1 {
            singles.push(passed);
        } else if find_fixed(queue, &passed.faults)
            .is_some_and(|all| queue.combinations.known.insert(requests_of(&all)))
        {
            record.lock().attempts.push(passed);
        }
    }
    for passed in singles {
        let Some(fault) = find(queue, &passed.faults[0]) else { continue };
        // A tolerated refusal has left its note as a warning.
        earlier.warnings.iter().filter(|one| **one == passed.note).for_each(|note| record.warn(note.clone()));
        queue.settle(&fault, passed);
    }
    record.lock().coverage.possible() - before
}
