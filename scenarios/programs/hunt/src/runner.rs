//! Runs the trials of one hunt, and knows how much time is left for them.

use std::sync::Mutex;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tribunal_service::run::observed::Observed;

use tribunal_host::lock;

use crate::baseline::Baseline;
use crate::excuses::{SLOW_RECOVERY, has_recovered};
use crate::fault::Episode;
use crate::options::Options;
use crate::program_files::ProgramFiles;
use crate::record::Record;
use crate::trial::{Course, Starts, Trial, Tried, scenario};

/// The time past the budget after which even the trials that confirm a failure are cancelled.
const CONFIRMS_WITHIN: Duration = Duration::from_secs(90);
/// The same in simulated time if the user has set no budget. A finding with many faults is of little use.
const CONFIRMS_BY_DEFAULT_WITHIN: Duration = Duration::from_secs(300);
/// The time past its deadline that a trial with many faults has for its checks and tear-down. A cancelled one has no results.
const ENDS_WITHIN: Duration = Duration::from_secs(20);

pub(crate) struct Runner<'r> {
    pub(crate) options: &'r Options,
    pub(crate) baseline: &'r Baseline,
    pub(crate) record: &'r Record<'r>,
    pub(crate) files: &'r ProgramFiles,
    pub(crate) starts: &'r Starts,
    pub(crate) started: Instant,
    pub(crate) interrupted: &'r AtomicBool,
    /// The time of the runs that have saved and explained findings.
    pub(crate) saving: Mutex<Duration>,
    /// The time at which the hunt has reached its coverage, or has run out of single faults.
    pub(crate) covered_at: OnceLock<Duration>,
}

impl Runner<'_> {
    pub(crate) fn scenario(&self, episodes: &[Episode]) -> String {
        scenario(self.options, episodes, self.baseline.timeout(episodes, self.options.is_simulated()))
    }

    pub(crate) fn run(&self, episodes: &[Episode], course: Course<'_>, is_cancelled: &dyn Fn() -> bool) -> Tried {
        let tried = self.run_file(&self.scenario(episodes), course, is_cancelled)?;
        let Some(mut trial) = tried else { return Ok(None) };
        trial.episodes = episodes.to_vec();
        trial.meaning = self.baseline.records.as_ref().and_then(|healthy| healthy.meaning_of(&trial));
        self.remove_generated_names(&mut trial.observed);
        Ok(Some(trial))
    }

    /// The call of a silent loss is part of its cause, which must be the same with every seed.
    fn remove_generated_names(&self, run: &mut Observed) {
        let call = run.diagnosis.records.as_ref().and_then(|records| records.given_up_at.as_ref());
        let stable = call.map(|call| self.baseline.names.without_generated_topics(run, call));
        if let Some(records) = &mut run.diagnosis.records {
            records.given_up_at = stable;
        }
    }

    /// A trial that examines a failure, even past the budget.
    pub(crate) fn run_again(&self, episodes: &[Episode]) -> Tried {
        self.run(episodes, Course::Whole, &|| self.is_too_late())
    }

    pub(crate) fn run_file(&self, scenario: &str, course: Course<'_>, is_cancelled: &dyn Fn() -> bool) -> Tried {
        if is_cancelled() {
            return Ok(None);
        }
        let Some(mut trial) = Trial::run(self.options, self.starts, scenario, course, is_cancelled)? else {
            return Ok(None);
        };
        // An episode has waited that long in its run, so its late records are later still.
        if has_recovered(&trial.observed) && !self.options.template.scenario.has_chosen_within() {
            trial.observed.violations.clear();
            self.record.warn(SLOW_RECOVERY.to_owned());
        }
        self.files.add_read(&trial);
        self.record.lock().trials += 1;
        Ok(Some(trial))
    }

    /// An accepted cause can be recognised only in a shrunk failure.
    pub(crate) fn shrinks(&self) -> bool {
        self.options.shrink || !self.options.accepted.is_empty()
    }

    pub(crate) fn is_slow(&self, trial: &Trial) -> bool {
        !self.options.is_simulated() && trial.is_fixed() && trial.observed.seconds > 2.0 * self.baseline.seconds + 10.0
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        self.interrupted.load(Ordering::Relaxed)
    }

    /// Whether something else than the budget ends the hunt.
    pub(crate) fn is_stopped(&self) -> bool {
        self.is_interrupted() || self.options.fail_fast && !self.record.lock().findings.is_empty()
    }

    /// The budget, which by default lasts until the coverage is reached. `None` while no end is in sight.
    fn planned_end(&self) -> Option<Duration> {
        let budget = self.options.budget?;
        if self.options.has_default_budget { Some(budget.max(*self.covered_at.get()?)) } else { Some(budget) }
    }

    /// The time after which the search ends. Saving a finding takes several runs, and must leave time to find a second bug.
    fn budget(&self) -> Option<Duration> {
        let saving = (*lock(&self.saving)).min(CONFIRMS_WITHIN / 3);
        self.planned_end().map(|budget| budget + saving.min(budget / 2))
    }

    /// The time past the budget in which a trial may finish its episode.
    pub(crate) fn grace(&self) -> Duration {
        let budget = self.options.budget.unwrap_or_default();
        if self.options.is_simulated() { ENDS_WITHIN.min(budget / 4) } else { ENDS_WITHIN }
    }

    /// Whether the hunt is stopped, or has exceeded its budget by `grace`.
    pub(crate) fn is_past(&self, grace: Duration) -> bool {
        self.is_stopped() || self.budget().is_some_and(|budget| self.started.elapsed() >= budget + grace)
    }

    pub(crate) fn is_over(&self) -> bool {
        self.is_past(Duration::ZERO)
    }

    /// The first trial is always tried, because it may be quicker than the slowest run without faults.
    pub(crate) fn has_time_for_a_run(&self) -> bool {
        let seconds = if self.options.is_simulated() { 0.0 } else { self.baseline.seconds };
        let end = self.started.elapsed() + Duration::from_secs_f64(seconds);
        self.budget().is_none_or(|budget| end < budget) || self.record.lock().trials == 0
    }

    pub(crate) fn confirms_until(&self) -> Option<Instant> {
        let is_patient = self.options.has_default_budget && self.options.is_simulated();
        let within = if is_patient { CONFIRMS_BY_DEFAULT_WITHIN } else { CONFIRMS_WITHIN };
        self.started.checked_add(self.planned_end()?.saturating_add(within))
    }

    /// Whether not even a failure may be confirmed any more.
    pub(crate) fn is_too_late(&self) -> bool {
        self.is_interrupted() || self.confirms_until().is_some_and(|end| Instant::now() >= end)
    }
}
