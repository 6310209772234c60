//! Decides what a failed trial is: a known mistake, an excused failure, chance, or a new finding.
//!
//! | for | open |
//! |---|---|
//! | the mistakes that are confirmed or accepted | `known.rs` |
//! | the faults that a failure needs | `shrink.rs` |
//! | the saved scenario, and the text of a finding | `finding.rs`, `portable.rs`, `steps.rs` |

mod finding;
mod known;
mod portable;
mod shrink;
mod steps;

use std::slice::from_ref;
use std::time::{Duration, Instant};

use tribunal_language::Workload;
use tribunal_model::Property::{self, *};
use tribunal_reports::program_hunt::Outcome;

use self::finding::Findings;
use self::known::Known;
use self::shrink::{Shrinker, likeliest_first};
use crate::baseline::flaky;
use crate::excuses::{refusal_excuse, waiting_excuse};
use crate::fault::{Episode, Fault, requests_of};
use crate::generators::{BUSY, Profile};
use crate::mistake::Mistake;
use crate::options::Problem;
use crate::queue::Queue;
use crate::requests::is_fair;
use crate::runner::Runner;
use crate::trial::{Hit, Trial};

/// The number of runs of a failure, with the one that found it.
const RUNS: u32 = 5;
/// A failure that has always reproduced is not repeated beyond this time, nor beyond the budget.
const REPEAT_FOR: Duration = Duration::from_secs(30);
/// The control runs without faults that each repeat adds that has passed.
const CONTROLS_PER_MISS: u32 = 4;
const TOO_MANY: &str = "it fails only with more than two faults at one API, which may exceed its retries or deadlines";

pub(crate) enum Explanation {
    /// The faults that the failure needs, or may need if its mistake is known, with their result and a note.
    Faults(Vec<Fault>, Outcome, String),
    /// The service, or its verifier, takes no more input than the scenario has.
    FurtherInput,
    /// The trial passes with normal starts.
    EarlyStart,
    /// An accepted harm has hidden another, so the faults need a further trial.
    HiddenHarm,
}

pub(crate) struct Failures<'f> {
    runner: &'f Runner<'f>,
    pub(crate) known: Known<'f>,
    findings: Findings<'f>,
}

impl<'f> Failures<'f> {
    pub(crate) fn new(runner: &'f Runner<'f>) -> Failures<'f> {
        Failures { runner, known: Known::new(runner), findings: Findings::new(runner) }
    }

    /// `reached` is the number of episodes that have begun, and `suspects` are the injected faults of those that no check has cleared.
    pub(crate) fn explain(
        &mut self,
        queue: &mut Queue<'_>,
        failed: &Trial,
        reached: usize,
        suspects: &[Hit<'_>],
    ) -> Result<Explanation, Problem> {
        let (runner @ Runner { options, baseline, record, .. }, suspects) =
            (self.runner, likeliest_first(suspects, failed));
        let faults = Vec::from_iter(suspects.iter().map(|hit| hit.fault.clone()));
        if let [one] = &faults[..]
            && let Some(note) = refusal_excuse(options, baseline, one, failed)
        {
            record.warn(note.clone());
            return Ok(Explanation::Faults(faults, Outcome::Passed, note));
        }
        // Each of several faults gets a trial of its own, because an excuse covers only the fault that it is about.
        if let Some((outcome, note)) = self.excuse(failed) {
            return Ok(Explanation::Faults(faults, outcome, note));
        }
        let known = match faults.len() {
            1 => self.known.with_faults(queue, &faults, failed),
            _ => Mistake::of_records(options, failed).and_then(|mistake| self.known.note(&mistake, failed)),
        };
        if std::mem::take(&mut self.known.has_hidden_harm) {
            return Ok(Explanation::HiddenHarm);
        } else if let Some(note) = known {
            let is_likely = faults.len() == 1 || failed.observed.diagnosis.harmed_at.is_some();
            faults.first().filter(|_| is_likely).into_iter().for_each(|likeliest| queue.postpone(likeliest));
            return Ok(Explanation::Faults(faults, Outcome::Failed, note));
        }
        let _saved = self.findings.announce(failed);
        record.report("shrinking a failure");
        let mut shrinker = Shrinker::new(runner, queue.profile, failed, reached, &suspects);
        shrinker.shrink(runner.shrinks() || failed.is_fixed() && !is_fair(&requests_of(&faults)))?;
        if shrinker.trial.observed.has_started_early && !runner.is_too_late() {
            return Ok(Explanation::EarlyStart);
        }
        let blamed = shrinker.faults();
        let (outcome, note) = match self.judge(queue, shrinker)? {
            Some(_) if std::mem::take(&mut self.known.has_hidden_harm) => return Ok(Explanation::HiddenHarm),
            Some(result) => result,
            None => return Ok(Explanation::FurtherInput),
        };
        match &blamed[..] {
            _ if matches!(outcome, Outcome::Passed | Outcome::Unconfirmed) => {}
            [one] => queue.postpone(one),
            [.., last] => queue.pool.faults.retain(|one| (&one.subject, one.class) != (&last.subject, last.class)),
            [] => {}
        }
        Ok(Explanation::Faults(blamed, outcome, note))
    }

    /// The result of a failure that is no finding, with a note.
    fn excuse(&self, failed: &Trial) -> Option<(Outcome, String)> {
        let Runner { options, baseline, record, .. } = self.runner;
        if let Some(excuse) = waiting_excuse(options, baseline, failed) {
            return Some((Outcome::Waiting, excuse));
        }
        let line = failed.why_no_finding()?;
        record.warn(line.to_owned());
        Some((Outcome::Passed, line.to_owned()))
    }

    /// The result of a shrunk failure, with a note. `None` if further input alone explains it, and the service need not take that.
    fn judge(
        &mut self,
        queue: &mut Queue<'_>,
        mut shrinker: Shrinker<'_>,
    ) -> Result<Option<(Outcome, String)>, Problem> {
        let runner @ Runner { options, record, .. } = self.runner;
        let (faults, trial) = (shrinker.faults(), &shrinker.trial);
        if let Some(excused) = self.excuse(trial) {
            return Ok(Some(excused));
        }
        if trial.is_fixed() && !is_fair(&requests_of(&faults)) && trial.observed.violations.is_empty() {
            queue.combinations.overloads += 1;
            let note = format!("{TOO_MANY}: {}", trial.failure().unwrap_or_default().1);
            return Ok(Some((Outcome::Unconfirmed, note)));
        }
        if let Some(note) = self.known.with_faults(queue, &faults, trial) {
            return Ok(Some((Outcome::Failed, note)));
        }
        record.report("confirming a failure");
        shrinker.simplify(&queue.survived_input)?;
        let (faults, trial) = (shrinker.faults(), shrinker.finish()?);
        if faults.iter().all(Fault::is_input)
            && !self.must_take_more_input(&trial)
            && !self.takes_slow_input(queue.profile)?
        {
            return Ok(None);
        }
        // What a service does with a refused record does not depend on timing, so repeats would only use up the budget.
        let is_certain = trial.observed.is_repeatable || trial.proves_loss() && faults.iter().any(Fault::is_refusal);
        let (failures, runs) = if is_certain { (1, 1) } else { self.repeat(&trial)? };
        if 2 * failures <= runs && !trial.proves_loss() {
            let note = format!("reproduced {failures} of {runs}: {}", trial.failure().unwrap_or_default().1);
            return Ok(Some((Outcome::Unconfirmed, note)));
        }
        let mistake = Mistake::of(options, &trial, &faults);
        if let Some(note) = self.known.with_faults(queue, &faults, &trial) {
            return Ok(Some((Outcome::Failed, note)));
        } else if let Some(note) = self.known.by_trying_named_faults(queue, &mistake, &trial)? {
            return Ok(Some((Outcome::Failed, note)));
        }
        let began = Instant::now();
        self.findings.add(&mistake, &faults, &trial, (failures, runs))?;
        *tribunal_host::lock(&runner.saving) += began.elapsed();
        Ok(Some((Outcome::Failed, self.known.confirm(mistake))))
    }

    /// Whether a failure with more input and no fault is the service's. A verifier or a job may expect just the scenario's input,
    /// and a service may reject copies of a file's records.
    fn must_take_more_input(&self, failed: &Trial) -> bool {
        let mut workloads = self.runner.options.template.scenario.plan.workloads.iter();
        let is_of_delivery = |(name, _): &(String, String)| {
            matches!(Property::of_program(name), Some(AtLeastOnce | AtMostOnce | FilteredOut | LastValue | OrderPerKey))
        };
        failed.observed.is_repeatable
            && failed.observed.exits.is_empty()
            && failed.observed.violations.first().is_some_and(is_of_delivery)
            && !workloads.any(|one| matches!(one, Workload::Producer(of) if of.file.is_some()))
    }

    /// Without time for that trial, the failure stands.
    fn takes_slow_input(&self, profile: Profile<'_>) -> Result<bool, Problem> {
        let control = Episode::of(profile.only(("burst", 0), "slow input", profile.input(0, BUSY, 1, 500)));
        Ok(self.runner.run_again(from_ref(&control))?.is_none_or(|trial| trial.failure().is_none()))
    }

    /// Returns the number of runs that failed, and the number of runs. Ctrl-C leaves them as they are.
    ///
    /// # Errors
    /// If the program also fails without faults.
    fn repeat(&self, first: &Trial) -> Result<(u32, u32), Problem> {
        let runner @ Runner { options, baseline, .. } = self.runner;
        let (started, mut failed, mut runs) = (Instant::now(), 1, 1);
        while runs < RUNS && 2 * (runs - failed) < RUNS {
            let Some(trial) = runner.run_again(&first.episodes)? else { break };
            let is_excused = trial.why_no_finding().is_some() || waiting_excuse(options, baseline, &trial).is_some();
            let is_same = trial.symptom() == first.symptom() && !is_excused;
            (failed, runs) = (failed + u32::from(is_same), runs + 1);
            if failed == runs && (started.elapsed() + trial.wall > REPEAT_FOR || runner.is_over()) {
                break;
            }
        }
        let misses = if 2 * failed > runs { runs - failed } else { 0 };
        for _ in 0..=misses * CONTROLS_PER_MISS {
            if let Some(control) = runner.run_again(&[])?.filter(|trial| trial.failure().is_some()) {
                return Err(flaky(&control));
            }
        }
        Ok((failed, runs))
    }
}
