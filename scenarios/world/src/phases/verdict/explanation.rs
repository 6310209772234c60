//! Gives the violations of a run their causal chains, and the run its answer.

use tribunal_explain::subjects::{excuse_records, subject_record};
use tribunal_reports::{Answer, thousands};

use super::Judged;
use crate::capabilities::Feature;
use crate::kernel::recorded;
use crate::phases::Run;
use crate::recording::spool::MAX_EXPLAINED;

impl Run<'_> {
    /// Adds a causal chain to each violation that the checks have found, if the trace is still in memory.
    /// Otherwise asks for a second run that keeps its trace, or notes that the run is too long for one.
    pub(super) fn add_causal_chains(&self, judged: &mut Judged) {
        self.attribute_to_processes(&mut judged.checked.violations);
        // A causal chain needs the brokers' own events.
        if !self.can().has(Feature::BrokerState) {
            return;
        }
        if !self.output.has_spilled {
            let found = &judged.checked.violations[..judged.of_cluster];
            let told = &mut judged.told[..judged.of_cluster];
            recorded::observations(&self.kernel, &self.names, self.zero).explain(found, &judged.checked.seen_at, told);
        } else if self.size() <= MAX_EXPLAINED {
            self.output.needs_second_run.set(self.limit.is_none());
        } else if !judged.told.is_empty() {
            let most = thousands(MAX_EXPLAINED);
            judged.notes.push(format!("a run of over {most} events gets no causal chain: shorten it"));
        }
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
