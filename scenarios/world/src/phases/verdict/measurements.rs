//! The key figures and the objectives of a run, and the violations that they show.

use std::mem::take;

use tribunal_explain::evidence::Measures;
use tribunal_model::{Excuse, Measured, Property, Violation, WaitLog};
use tribunal_reports::KeyFigures;

use super::violations::Checked;
use crate::phases::Run;
use crate::phases::untested::without_samples;

/// What was measured in a run.
pub(super) struct Measurements {
    /// `None` if nobody wants them. Those of a run that has ended early cover only a part of it.
    pub(super) figures: Option<KeyFigures>,
    /// What findings quote.
    pub(super) measures: Measures,
    /// The scenario's objectives, met or missed.
    pub(super) objectives: Vec<Measured>,
    pub(super) waits: Option<WaitLog>,
    /// A sentence for each bound of `at_most` for which the run has no figure.
    pub(super) unchecked_bounds: Vec<String>,
    /// How the scenario can accept the run's failure, if Kafka documents that.
    pub(super) acceptance: Option<String>,
}

impl Measurements {
    /// The notes on bounds and objectives that had nothing to measure.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        self.unchecked_bounds.iter().cloned().chain(self.objectives.iter().filter_map(without_samples))
    }
}

impl Run<'_> {
    /// Works out the key figures and the objectives. Merges the repeated violations of `checked`, and appends one for each
    /// bound or objective that is missed.
    pub(super) fn measure(&mut self, checked: &mut Checked) -> Measurements {
        let mut measures = self.count_cases(&checked.violations);
        let acceptance =
            if self.plan.cluster.predicts_kafka() { self.accepting_key(&checked.violations) } else { None };
        Violation::count(&mut checked.violations, &mut checked.seen_at);

        let (sends, vanished) = (checked.sends.take(), take(&mut checked.vanished));
        let figures = self.key_figures(&checked.promises, sends, &checked.readers, vanished, &mut measures);
        let unchecked_bounds = self.check_bounds(figures.as_ref(), &measures, &mut checked.violations);

        let (objectives, waits) = self.finish_objectives();
        measures.missed = objectives.iter().filter(|objective| objective.violation.is_some()).cloned().collect();
        checked.violations.extend(objectives.iter().filter_map(|objective| objective.violation.clone()));
        Measurements { figures, measures, objectives, waits, unchecked_bounds, acceptance }
    }

    /// The figures, unless the run has ended early and they cover only a part of it.
    pub(super) fn of_whole_run<'f>(&self, figures: Option<&'f KeyFigures>) -> Option<&'f KeyFigures> {
        if self.is_cut_short() { None } else { figures }
    }

    /// Counts the cases of each property in each partition, and the records that retention has deleted too early.
    fn count_cases(&self, violations: &[Violation]) -> Measures {
        let mut measures = Measures::default();
        for violation in violations {
            let records = violation.subjects.len() as u64;
            *measures.cases.entry((violation.property, violation.partition)).or_default() += records.max(1);
            if violation.property == Property::RetainedAsSet {
                *measures.deleted_early.entry(violation.partition).or_default() += records;
            }
        }
        if self.plan.cluster.predicts_kafka() {
            // A moved clock excuses the brokers, but their user has lost the records all the same.
            let excused = self.kernel.observer().checks.found.excused.iter();
            let by_clock =
                excused.filter(|case| case.rule == Excuse::MovedClock && case.property == Property::RetainedAsSet);
            *measures.deleted_early.entry(None).or_default() += by_clock.count() as u64;
        }
        measures
    }

    /// Appends a violation for each figure that the scenario forbids, and for each bound of `at_most` that is exceeded.
    /// Returns a sentence for each bound for which the run has no figure.
    fn check_bounds(
        &mut self,
        figures: Option<&KeyFigures>,
        measures: &Measures,
        violations: &mut Vec<Violation>,
    ) -> Vec<String> {
        let figures = self.of_whole_run(figures);
        let unchecked_bounds = self.kernel.observer_mut().tallies.counts.note_figures(figures);
        if let Some(figures) = figures
            && self.plan.cluster.predicts_kafka()
        {
            violations.extend(self.forbidden_figures(figures, violations));
        }
        let counts = &self.kernel.observer().tallies.counts;
        violations.extend(counts.exceeded(self.kernel.now(), &measures.losses, &self.names));
        unchecked_bounds
    }

    /// Returns the measured objectives, and the log of the clients' waits. A run that has ended early has only the log.
    fn finish_objectives(&mut self) -> (Vec<Measured>, Option<WaitLog>) {
        let now = self.kernel.now();
        let Some(mut objectives) = self.kernel.observer_mut().checks.objectives.take() else {
            return (Vec::new(), None);
        };
        let waits = objectives.take_log(now);
        let measured = if self.is_cut_short() { Vec::new() } else { objectives.finish(now, &self.names) };
        (measured, Some(waits))
    }
}
