//! Reduces a failed trial to the faults that it needs. Every hunt in a program shrinks here, whatever its faults are.

use tribunal_hunt::internal::reduce_fully;

use crate::trial::{Course, Trial};
use crate::{Hunter, Problem};

pub(crate) struct Shrinker<'s, T> {
    hunter: &'s Hunter<'s>,
    scenario_of: &'s dyn Fn(&[T]) -> String,
    /// Whether a trial with these faults is excused, although it fails in the same way.
    pub(crate) is_excused: &'s dyn Fn(&Trial, &[T]) -> bool,
    course: Course<'static>,
    /// The scenarios that have not failed in this way.
    passed: Vec<String>,
    /// The fewest faults that have failed, and their trial.
    pub(crate) faults: Vec<T>,
    pub(crate) trial: Trial,
}

impl<'s, T: Clone> Shrinker<'s, T> {
    pub(crate) fn new(
        hunter: &'s Hunter<'s>,
        faults: Vec<T>,
        trial: Trial,
        scenario_of: &'s dyn Fn(&[T]) -> String,
    ) -> Self {
        Shrinker {
            hunter,
            scenario_of,
            is_excused: &|_, _| false,
            course: Course::Whole,
            passed: Vec::new(),
            faults,
            trial,
        }
    }

    /// Takes these faults if they fail in the same way.
    pub(crate) fn try_faults(&mut self, faults: &[T]) -> Result<bool, Problem> {
        let scenario = (self.scenario_of)(faults);
        if self.passed.contains(&scenario) {
            return Ok(false);
        }
        let tried = match self.hunter.run_course(&scenario, self.course, &|| self.hunter.is_too_late()) {
            // These faults break a check.
            Err(Problem::Usage(_)) => None,
            tried => tried?,
        };
        let is_same = |again: &Trial| {
            again.symptom() == self.trial.symptom()
                && (again.proves_loss() || !self.trial.proves_loss())
                && !(self.is_excused)(again, faults)
        };
        let Some(again) = tried.filter(is_same) else {
            self.passed.push(scenario);
            return Ok(false);
        };
        (self.faults, self.trial) = (faults.to_vec(), again);
        Ok(true)
    }

    /// Takes the first of the guesses that fails, and then removes faults, the last ones first.
    pub(crate) fn shrink(&mut self, guesses: &[Vec<T>]) -> Result<(), Problem> {
        for guess in guesses.iter().filter(|guess| !guess.is_empty()) {
            let is_known = !self.trial.observed.has_started_early && (self.scenario_of)(guess) == self.trial.scenario;
            if is_known || self.try_faults(guess)? {
                break;
            }
        }
        // Not even all faults fail with normal starts.
        if self.trial.observed.has_started_early {
            return Ok(());
        }
        reduce_fully(self.faults.clone(), |rest| {
            Ok(!rest.is_empty() && !self.hunter.is_too_late() && self.try_faults(rest)?)
        })
        .map(drop)
    }

    /// The same with trials that hardly wait for missing records. If those of the result were only late, it begins again.
    pub(crate) fn shrink_quickly(&mut self, guesses: &[Vec<T>]) -> Result<(), Problem> {
        if matches!(self.trial.quickest_course(), Course::Brief) && self.faults.len() > 1 {
            let whole = (self.faults.clone(), self.trial.clone());
            self.course = Course::Brief;
            self.shrink(guesses)?;
            self.course = Course::Whole;
            if self.trial.observed.has_started_early || self.try_faults(&self.faults.clone())? {
                return Ok(());
            }
            (self.faults, self.trial) = whole;
        }
        self.shrink(guesses)
    }
}
