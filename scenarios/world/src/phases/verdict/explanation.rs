//! Gives the violations of a run their causal chains, and the run its answer.

use tribunal_contract::{SortedMap, SortedSet, Time};
use tribunal_explain::subjects::{excuse_records, subject_record};
use tribunal_explain::{Harm, LOSSES, is_told_from_record};
use tribunal_model::PropertyKind;
use tribunal_reports::{Answer, ReportError};

use super::Judged;
use crate::capabilities::Feature;
use crate::kernel::recorded;
use crate::phases::Run;
use crate::recording::explain::{Case, Observations, told_by_its_life};
use crate::trial::counts;

impl Run<'_> {
    /// Adds a causal chain to each violation that the checks have found: from the trace if that is in memory, and else from the
    /// landmarks. A long run is repeated only for the violations that its landmarks do not explain.
    pub(super) fn add_causal_chains(&mut self, judged: &mut Judged) -> Result<(), ReportError> {
        self.attribute_to_processes(&mut judged.checked.violations);
        // A causal chain needs the brokers' own events.
        if judged.of_cluster == 0 || !self.can().has(Feature::BrokerState) {
            return Ok(());
        }
        if self.kernel.trace().is_some() && !self.output.has_spilled {
            recorded::observations(&self.kernel, &self.names, self.zero).explain(judged.cases());
            return Ok(());
        }
        self.explain_by_landmarks(judged.cases());
        if self.limit.is_none() && self.output.repeat.is_some() {
            self.explain_by_repeat(judged)?;
        }
        Ok(())
    }

    fn explain_by_landmarks(&self, cases: Vec<Case<'_>>) {
        let records = &self.kernel.observer().records;
        let Some(landmarks) = &records.landmarks else { return };
        let trace = landmarks.merged_with(self.kernel.landmarks());
        let observations = Observations::of_landmarks(&trace, landmarks, &self.names, self.zero);
        observations.with_unobserved(&records.lost_files, &records.refusals).explain(cases);
    }

    /// Records the time before the violations that need a recording, if there are any, and explains the violations of that time again.
    fn explain_by_repeat(&mut self, judged: &mut Judged) -> Result<(), ReportError> {
        let times = self.times_to_record(judged);
        let Some(window) = self.window_for(&times) else { return Ok(()) };
        let Some(mut again) = self.repeat(&window) else { return Ok(()) };
        let dropped = again.output.window.as_ref().map_or(0, |window| window.dropped);
        let mut cases = judged.cases();
        cases.retain(|case| window.contains(&case.violation.at));
        let own = &self.kernel.observer().records;
        let recording = recorded::observations(&again.kernel, &self.names, self.zero).after_the_first(dropped);
        recording.with_unobserved(&own.lost_files, &own.refusals).explain(cases);
        if dropped == 0 {
            self.output.repeated_record = again.kernel.observer_mut().records.record.take().unwrap_or_default();
        }
        if let Some(folder) = &self.output.folder
            && let Some(mut trace) = again.kernel.take_trace()
        {
            // The page draws the messages before the first violation.
            let first_violation = times.into_iter().fold(*window.end(), Time::min);
            trace.events.truncate(trace.events.partition_point(|event| event.at <= first_violation));
            folder.write_violation_window(&trace)?;
        }
        Ok(())
    }

    /// For each property that fails the run and whose finding needs a recording, the time of its first such violation.
    fn times_to_record(&self, judged: &mut Judged) -> Vec<Time> {
        let lossy_partitions = SortedSet::from_iter(judged.measurements.measures.losses.keys().copied());
        let mut first_times = SortedMap::new();
        for case in judged.cases() {
            let property = case.violation.property;
            let is_failure = counts(&self.plan.expect, property, case.told.topic.as_deref());
            let has_loss = case.violation.partition.is_some_and(|id| lossy_partitions.contains(&id));
            if is_failure && needs_recording(&case, has_loss) {
                first_times.entry(property).or_insert(case.violation.at);
            }
        }
        first_times.into_values().collect()
    }

    /// Replaces each client of an application by the application's process, because the trace knows only processes.
    fn attribute_to_processes(&self, violations: &mut [tribunal_model::Violation]) {
        let clients = &self.kernel.observer().clients;
        for violation in violations {
            violation.node = violation.node.map(|node| clients.process(node));
            for step in &mut violation.cause {
                step.node = clients.process(step.node);
            }
        }
    }

    /// The key figures and the findings of the run, with its clients' errors, its excuses and the records that each violation
    /// concerns. `None` if nobody wants them.
    pub(super) fn explain(&self, judged: &mut Judged, has_folder: bool) -> Option<Answer> {
        let Judged { checked, measurements, told, .. } = judged;
        let figures = measurements.figures.take();
        let mut answer = self.answer(figures, &mut measurements.measures, (&checked.violations, told), has_folder)?;
        if let Some(first) = answer.findings.first_mut() {
            first.acceptance = measurements.acceptance.take();
        }
        let observer = self.kernel.observer();
        answer.errors = observer.tallies.errors.records(&self.library_messages());
        answer.excused = excuse_records(observer.checks.excused());
        for violation in &checked.violations {
            let identities = observer.records.identities.of(violation, observer.checks.invariants.truth());
            answer.subjects.push(subject_record(violation, identities, &self.names));
        }
        // The answer of a failure is stored again later, with its causes and remedies.
        if has_folder || !told.is_empty() {
            answer.nodes = self.nodes();
        }
        Some(answer)
    }
}

impl Judged {
    /// The violations that the checks have found, to be explained.
    fn cases(&mut self) -> Vec<Case<'_>> {
        Case::all(&self.checked.violations[..self.of_cluster], &self.checked.seen_at, &mut self.told)
    }
}

/// Whether the finding of a violation tells single messages or observations, which are no landmarks.
/// `has_loss` says that its partition has lost acknowledged records.
fn needs_recording(case: &Case<'_>, has_loss: bool) -> bool {
    let property = case.violation.property;
    let follows_from_loss = has_loss && (LOSSES.contains(&property) || property.kind() == PropertyKind::Validation);
    if follows_from_loss || Harm::of_property(property) == Harm::Objective {
        return false;
    }
    case.seen_at.is_some() || told_by_its_life(case.violation).is_some() || is_told_from_record(property)
}
