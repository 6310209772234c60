//! Continues a hunt from its record: `--continue`.
//!
//! Earlier findings are tried first. Earlier passes count only as long as nothing shows that the program has changed.

use std::path::Path;
use std::slice::from_ref;

use tribunal_host::lock;
use tribunal_reports::program_hunt::{Attempt, Finding, Outcome, ProgramHunt};
use tribunal_sim::stable_hash;

use crate::schedule::Schedule;
use crate::singles::Single;
use crate::targets::{Injection, described};
use crate::trial::Trial;
use crate::{Hunter, Options, Problem};

const EARLIER: &str = "in an earlier hunt";

impl Options {
    /// A hash of the scenario, and of the files that are arguments of its commands.
    pub(crate) fn program_hash(&self) -> String {
        let of_file = self.template.scenario.live().commands().into_iter().flat_map(|(_, words)| words).map(Path::new);
        let files = of_file.chain(self.command.iter().map(Path::new)).filter(|path| path.is_file());
        let files = Vec::from_iter(files.map(|path| stable_hash(&std::fs::read(path).ok())));
        let world = self.serve_flags.iter().skip_while(|flag| !flag.starts_with("--world")).take(2);
        let bugs = self.serve_flags.windows(2).filter(|flag| flag[0] == "--bug").flatten();
        // Seeds may differ from night to night.
        let scenario = self.template.without_secrets(&self.template.text()).0;
        let scenario = Vec::from_iter(scenario.lines().filter(|line| !line.starts_with("seeds ")));
        format!(
            "{:016x}",
            stable_hash(&(scenario, files, Vec::from_iter(world.chain(bugs)), self.is_simulated(), self.all_faults))
        )
    }

    /// Checks that a record is of this program and this part.
    ///
    /// # Errors
    /// What differs.
    #[doc(hidden)]
    pub fn can_continue(&self, earlier: &ProgramHunt) -> Result<(), String> {
        let (subject, (part, parts)) = (self.subject(), self.part);
        match () {
            () if earlier.subject != subject => {
                Err(format!("the record is of `{}`, not of `{subject}`", earlier.subject))
            }
            () if earlier.missing().is_some() && !earlier.parts.contains(&self.part) => {
                Err(format!("the record does not cover the part hash:{part}/{parts}"))
            }
            () => Ok(()),
        }
    }
}

/// The single fault that a record describes, with its place. Runs differ in their number of requests, so the nearest one is taken.
fn find(singles: &[Single], entry: &(String, String)) -> Option<(usize, Injection)> {
    let nth: u32 = entry.0.split(' ').find_map(|word| word.parse().ok())?;
    let moved = singles.iter().map(|one| Injection { nth, ..one.injection.clone() }).enumerate();
    let same = moved.filter(|(_, one)| entry.0.starts_with(&one.selector.api) && described(from_ref(one))[0] == *entry);
    same.min_by_key(|(place, _)| singles[*place].injection.nth.abs_diff(nth))
}

fn schedule_of(singles: &[Single], entries: &[(String, String)]) -> Option<Schedule> {
    entries.first()?;
    entries.iter().map(|entry| Some(find(singles, entry)?.1)).collect()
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

impl Hunter<'_> {
    pub(crate) fn continue_from(&self, earlier: &ProgramHunt) -> Result<(), Problem> {
        let has_same_scenario = earlier.program_hash == lock(self.state).record.program_hash;
        let mut change = match () {
            () if !has_same_scenario => {
                Some("the record is of another scenario, or a file in a command has changed".to_owned())
            }
            // An earlier release has recorded no files.
            () if earlier.program_files.is_empty() => None,
            () => self
                .files
                .continue_from(&earlier.program_files)
                .map(|file| format!("{file} has changed since the earlier hunt")),
        };
        let is_same = change.is_none();
        if earlier.tribunal != tribunal_language::build::id() {
            change = Some(format!("the record is of tribunal {}, another build", earlier.tribunal));
        }
        for found in earlier.findings.iter().filter(|found| self.more.accepted.entry(&found.signature).is_none()) {
            let (signature, mut has_failed) = (&found.signature, self.retry(found)?);
            if has_failed != Some(true)
                && has_same_scenario
                && let Some(fails) = self.fails_as_saved(found)
            {
                lock(self.state).record.findings.extend(fails.then(|| found.clone()));
                has_failed = Some(fails);
            }
            let is_sure = has_failed.is_some() && found.reproduced.0 == found.reproduced.1;
            if has_failed == Some(true) {
                continue;
            } else if is_sure || !is_same && !self.is_interrupted() {
                change = Some(format!("the earlier finding `{signature}` did not occur again"));
                continue;
            }
            let record = &mut lock(self.state).record;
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
                    self.take_passes(earlier)
                )
            }
        };
        lock(self.state).record.warnings.push(warning);
        Ok(())
    }

    /// Whether the faults of a finding still make the program fail. `None` if a trial does not tell.
    fn retry(&self, found: &Finding) -> Result<Option<bool>, Problem> {
        let schedule = schedule_of(&lock(self.state).queue.singles.waiting, &found.faults);
        let Some(schedule) = schedule else { return Ok(None) };
        let Some(trial) = self.trial(&schedule, &|| self.is_stopped())? else { return Ok(None) };
        if trial.injected(&schedule) != schedule {
            return Ok(None);
        } else if trial.failure().is_none() || self.refusal_excuse(&schedule[0], &trial).is_some() {
            return Ok(Some(false));
        }
        let result = self.attempt_of(schedule.clone(), trial)?;
        let (has_failed, state) = (result.outcome == Outcome::Failed, &mut *lock(self.state));
        match find(&state.queue.singles.waiting, &found.faults[0]).filter(|_| schedule.len() == 1) {
            Some((place, single)) => {
                state.queue.singles.waiting.remove(place);
                state.settle(&single, result);
            }
            None => state.record.attempts.push(result),
        }
        Ok(has_failed.then_some(true))
    }

    /// Whether the saved scenario of a service's finding still fails. It may have more input than the user's.
    fn fails_as_saved(&self, found: &Finding) -> Option<bool> {
        let path = Path::new(&found.scenario);
        if self.options.has_command() || path.parent() != Some(&self.options.regressions) {
            return None;
        }
        // `retry` has decided about a refused send, which always has the user's input and may be excused.
        let schedule = schedule_of(&lock(self.state).queue.singles.waiting, &found.faults).unwrap_or_default();
        let scenario = load(path).filter(|_| !schedule.iter().any(|one| one.fault.is_refusal()));
        let trial = scenario.and_then(|scenario| self.run(&scenario, &|| self.is_stopped()).ok()?);
        // A pass tells only if the faults have happened.
        let tells = |trial: &Trial| {
            trial.failure().is_some()
                || trial.observed.is_repeatable && trial.observed.fault_times.iter().all(Option::is_some)
        };
        trial.filter(tells).map(|trial| trial.failure().is_some())
    }

    /// Takes over the faults and combinations that have passed. Returns the number of single faults among them.
    fn take_passes(&self, earlier: &ProgramHunt) -> usize {
        let state = &mut *lock(self.state);
        let (all, before) = (state.queue.singles.waiting.clone(), state.record.coverage.possible());
        (state.record.dense_trials, state.record.dense_faults) = (earlier.dense_trials, earlier.dense_faults);
        for passed in earlier.attempts.iter().filter(|one| one.outcome == Outcome::Passed) {
            let note = if passed.note.is_empty() { EARLIER } else { &passed.note };
            let passed = Attempt { note: note.to_owned(), ..passed.clone() };
            if let Some(fault) = state.episodes.take_described(&passed.faults) {
                state.settle_fault(&fault, passed);
            } else if let [entry] = &passed.faults[..] {
                let Some((place, _)) = find(&state.queue.singles.waiting, entry) else { continue };
                let single = state.queue.singles.waiting.remove(place).injection;
                state.queue.survived.extend((passed.note == EARLIER).then(|| single.clone()));
                // A tolerated refusal has left its note as a warning.
                state.record.warnings.extend(earlier.warnings.iter().find(|one| **one == passed.note).cloned());
                state.settle(&single, passed);
            } else if schedule_of(&all, &passed.faults).is_some_and(|schedule| state.queue.known.insert(schedule)) {
                state.record.attempts.push(passed);
            }
        }
        state.record.coverage.possible() - before
    }
}
