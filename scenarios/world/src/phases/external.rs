//! Drives the checks of real brokers that need no internals, and takes their results.

use tribunal_contract::{NodeId, SortedSet, Span};
use tribunal_language::internal::Action;
use tribunal_model::RunEvent;
use tribunal_reports::words::list;

use super::{Run, STEP};
use crate::checks::service::LOOK;
use crate::faults::fault_log::Happened;

impl Run<'_> {
    /// Checks the bounds that are due.
    pub(super) fn look_externally(&mut self) {
        let Some(checks) = self.kernel.observer().outside.external.clone() else { return };
        if let (observer, Some(real)) = (self.kernel.observer(), self.real())
            && observer.checks.has_truth
        {
            checks.borrow_mut().see_truth(
                observer.checks.invariants.truth(),
                observer.known.partitions.values(),
                &real.facts().borrow(),
            );
        }
        if self.serving().is_some() {
            checks.borrow_mut().note(RunEvent::ProgramRuns);
        }
        for node in self.lasting_faults().flat_map(|(fault, _)| &fault.nodes) {
            checks.borrow_mut().note(RunEvent::LastingFault(*node));
        }
        checks.borrow_mut().look(self.kernel.now(), &self.names, &|nodes| self.kernel.calm_since(nodes));
    }

    /// The simulated processes that faults still disturb, although the kernel does not know of it.
    pub(super) fn disturbed_processes(&self) -> Vec<NodeId> {
        let Some(control) = self.kernel.observer().process_control() else { return Vec::new() };
        let lasts = |fault: &&Happened| match &self.whole_plan().faults[fault.fault].action {
            // Kafka measures the lag of followers and the quorum's timeouts by the wall clock. After a jump back they stand still.
            Action::Clock(clock) if self.real().is_some() => {
                self.kernel.now().since(fault.began) <= Span(clock.offset.0.min(0).unsigned_abs()) + LOOK
            }
            _ => false,
        };
        let of_faults = self.faults.log.happened.iter().filter(lasts).flat_map(|fault| fault.nodes.clone());
        of_faults.chain(control.faulty_nodes()).collect()
    }

    /// The faults from which simulated brokers of another implementation need not recover.
    fn lasting_faults(&self) -> impl Iterator<Item = (&Happened, &Action)> {
        let is_simulated = self.real().is_some() && self.kernel.observer().process_control().is_some();
        let all = self.faults.log.happened.iter().filter(move |one| is_simulated && !one.nodes.is_empty());
        all.map(|one| (one, &self.whole_plan().faults[one.fault].action))
            .filter(|(_, action)| disturbs_for_good(action))
    }

    /// A note for each fault after which the time bounds of its brokers could not fail the run.
    pub(super) fn notes_on_bounds(&self) -> Vec<String> {
        let notes = self.lasting_faults().map(|(fault, action)| {
            let brokers = list(fault.nodes.iter().map(|node| self.names.of_node(*node)));
            format!(
                "after `{}`, the time bounds of replication and elections were not checked for {brokers}",
                action.name()
            )
        });
        SortedSet::from_iter(notes).into_iter().collect()
    }

    /// Keeps a healed cluster running until its followers have rejoined and its shutdowns have ended, or their bounds are over.
    pub(super) async fn await_bounds(&mut self) {
        let Some(checks) = self.kernel.observer().outside.external.clone() else { return };
        let began = self.kernel.now();
        while self.kernel.stop().is_none()
            && self.ending.healed.is_some()
            && !self.is_cut_short()
            && self.kernel.now().since(began) < checks.borrow().undecided_for()
        {
            self.run_to(self.kernel.now() + STEP).await;
        }
    }

    pub(super) fn take_external_results(&mut self) {
        let Some((checks, real)) = self.kernel.observer().outside.external.clone().zip(self.real()) else { return };
        let (results, observer) = (&mut checks.borrow_mut().results, self.kernel.observer_mut());
        real.facts().borrow_mut().checked.extend(results.checked.clone());
        real.facts().borrow_mut().notes.append(&mut results.notes);
        observer.checks.invariants.truth().excused().take_from(results.events.truth().excused());
        let losses = results.events.truth().noted().filter(|(_, event)| matches!(event, RunEvent::PossibleLoss(_)));
        losses.for_each(|(at, event)| observer.checks.invariants.note(at, event));
        results.taken_again.drain(..).for_each(|(id, offset)| observer.checks.history.note_taken_again(id, offset));
        results.violations.drain(..).for_each(|violation| observer.found(violation));
    }
}

/// Kafka repairs no corrupt segment, and registers only when it starts. An operator's change may slow it as much as they like.
fn disturbs_for_good(action: &Action) -> bool {
    matches!(action, Action::Corrupt(_) | Action::Kafka { .. } | Action::Unregister(_))
}
