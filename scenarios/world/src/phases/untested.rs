//! Finds what a run has not tried of its plan.

use tribunal_common::ObsKind;
use tribunal_explain::cautions;
use tribunal_language::{Expect, Workload};
use tribunal_model::{Measure, Measured, Property};
use tribunal_reports::KeyFigures;

use super::{Run, named_properties};
use crate::faults::deviations::Absent;
use crate::plans::producers;
use crate::trial::untested::{Part, Untested};

impl Run<'_> {
    /// What the plan asks for and this run has not tried. `absent` are the faults that did not happen, and `unchecked_bounds`
    /// has a sentence for each bound of `at_most` without a figure.
    pub(super) fn untested(
        &self,
        absent: Vec<Absent>,
        objectives: &[Measured],
        unchecked_bounds: Vec<String>,
        figures: Option<&KeyFigures>,
    ) -> Untested {
        let mut untested = Untested::default();
        if !self.plan.cluster.predicts_kafka() || self.is_cut_short() {
            return untested;
        }
        self.add_absent_faults(&mut untested, absent);
        let has_acknowledgement = self.kernel.observer().checks.history.has_acknowledgement(self.nodes.prober);
        if self.needs_records() && !has_acknowledgement {
            untested.0.insert(Part::Records, "a run had no acknowledged record".to_owned());
        }
        self.add_unmeasured_objectives(&mut untested, objectives);
        self.add_properties_that_programs_lack(&mut untested);
        if let Some(why) = unchecked_bounds.into_iter().next() {
            untested.add_expectation(self.plan, Property::AtMost.name(), why);
        }
        if let Some(why) = figures.and_then(|figures| self.doubt_of_reader_objectives(figures)) {
            untested.add_expectation(self.plan, "the objectives of readers", why);
        }
        untested
    }

    /// Adds the written faults that did not happen. Those that a test has added while it ran do not count.
    fn add_absent_faults(&self, untested: &mut Untested, absent: Vec<Absent>) {
        for Absent { fault, why } in absent.into_iter().chain(self.faults_of_unknown_clients()) {
            if self.served.has_added(fault) {
                continue;
            }
            let line = self.plan.faults[fault].line;
            let earlier_on_line = self.plan.faults[..fault].iter().filter(|earlier| earlier.line == line).count();
            untested.0.insert(Part::Fault { line, nth: earlier_on_line }, why);
        }
    }

    fn add_unmeasured_objectives(&self, untested: &mut Untested, objectives: &[Measured]) {
        for (index, measured) in objectives.iter().enumerate() {
            // A group that never rebalances has met that objective.
            if measured.objective.measure != Measure::Rebalance
                && let Some(why) = without_samples(measured)
            {
                untested.0.insert(Part::Objective(index), why);
            }
        }
    }

    fn add_properties_that_programs_lack(&self, untested: &mut Untested) {
        let Some(serving) = self.serving() else { return };
        for property in named_properties(&self.plan.expect) {
            if !serving.checks(property) {
                let why = format!("`{property}` is not checked for a program's clients; add a [[workload]]");
                untested.add_expectation(self.plan, property.name(), why);
            }
        }
    }

    /// Why Java's consumer may miss an objective that the built-in one has met.
    fn doubt_of_reader_objectives(&self, figures: &KeyFigures) -> Option<String> {
        let limits_readers =
            self.plan.expect.objectives.all().iter().any(|objective| objective.measure.is_of_readers());
        if !limits_readers {
            return None;
        }
        cautions::of_network_stall(self.plan, figures).or_else(|| cautions::of_long_commit(self.plan, figures))
    }

    /// Whether the run shows nothing unless a record is acknowledged.
    fn needs_records(&self) -> bool {
        let (plan, history) = (self.plan, &self.kernel.observer().checks.history);
        // A test that adds faults while it runs has its own assertions about them.
        if expects_refusals(&plan.expect) || self.served.has_added_faults() || self.served.is_partial {
            return false;
        }
        let aborts_everything = producers(plan).all(|producer| producer.abort_percent == 100);
        let has_aborted = self.kernel.observer().tallies.reached.count(ObsKind::TransactionAborted) > 0;
        if producers(plan).next().is_some() && aborts_everything && has_aborted {
            return false;
        }
        if producers(plan).next().is_some() || history.has_send(self.nodes.prober) {
            return true;
        }
        // Without a writer, a run is about something else: a program that reads or administers, or what `[expect]` names.
        let has_program = self.serving().is_some() || self.embedded().is_some() || !self.faults.apps.is_empty();
        let has_registry = plan.workloads.iter().any(|workload| matches!(workload, Workload::Registry(_)));
        !has_program && !has_registry && !self.test.has_watches && !has_own_goal(&plan.expect)
    }
}

/// The note on an objective for which the run has no sample.
pub(super) fn without_samples(measured: &Measured) -> Option<String> {
    let name = measured.objective.name();
    (measured.cases == 0).then(|| format!("the objective for {name} had nothing to measure"))
}

/// Whether the scenario says that its writes are to fail.
fn expects_refusals(expect: &Expect) -> bool {
    let is_refusal = |kind: &ObsKind| matches!(kind, ObsKind::RecordFailed | ObsKind::TransactionAborted);
    let bounds_acknowledgements = expect.at_most.iter().any(|bound| bound.event == Some(ObsKind::RecordAcknowledged));
    expect.sometimes.iter().any(is_refusal) || bounds_acknowledgements
}

fn has_own_goal(expect: &Expect) -> bool {
    !(expect.sometimes.is_empty()
        && expect.must.is_empty()
        && expect.at_most.is_empty()
        && expect.objectives.all().iter().all(|objective| objective.measure != Measure::Rebalance))
}
