//! Drives the checks of real brokers that need no internals, and takes their results.

use tribunal_contract::{NodeId, SortedSet, Span};
use tribunal_explain::evidence::Happened;
use tribunal_language::Action;
use tribunal_model::{RunEvent, holds_up_a_broker};
use tribunal_reports::words::list;

use super::{Run, STEP};
use crate::checks::service::LOOK;

impl Run<'_> {
    /// Checks the bounds that are due.
    pub(super) fn look_externally(&mut self) {
        self.disturbed_processes().into_iter().for_each(|node| self.kernel.disturb(node));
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
        if self.serving().is_some() && !checks.borrow().sees_programs() {
            checks.borrow_mut().note(RunEvent::ProgramRuns);
        }
        let now = self.kernel.now();
        let mut events = Vec::from_iter(self.silent_hosts().into_iter().map(|event| (now, event)));
        for (fault, action) in self.faults_of_simulated_kafka() {
            for &node in fault.nodes.iter().filter(|node| self.holds_up(fault, **node)) {
                let event = if let Action::Corrupt(_) = action { RunEvent::LastingFault } else { RunEvent::HeldUp };
                events.extend([now, now + LOOK].map(|at| (at, event(node))));
            }
        }
        events.into_iter().for_each(|(at, event)| checks.borrow_mut().results.events.note(at, event));
        checks.borrow_mut().look(self.kernel.now(), &self.names, &|nodes| self.kernel.calm_since(nodes));
    }

    /// Checks the bounds while the run waits for a broker that shuts down. A fault may have suspended that bound until just now,
    /// and the broker would be killed if nothing began it again.
    pub(super) fn follow_shutdowns(&mut self) {
        let observer = self.kernel.observer();
        if observer.open
            && observer.outside.external.as_ref().is_some_and(|checks| checks.borrow().has_stopping_broker())
        {
            self.look_externally();
        }
    }

    /// The simulated processes that faults still disturb, although the kernel does not know of it.
    pub(super) fn disturbed_processes(&self) -> Vec<NodeId> {
        let Some(control) = self.kernel.observer().process_control() else { return Vec::new() };
        let lasts = |fault: &&Happened| match &self.whole_plan().faults[fault.fault].action {
            // Kafka measures the lag of followers and the quorum's timeouts by the wall clock. After a jump back they stand still.
            Action::Clock(clock) if self.real().is_some() => {
                self.kernel.now().since(fault.began) <= Span(clock.offset.0.min(0).unsigned_abs()) + LOOK
            }
            // Kafka closes the connections of the threads that it removes.
            Action::AlterBroker(alter) => {
                let changed = fault.ended.unwrap_or(fault.began);
                alter.settings.0.keys().any(|name| name.ends_with("num.network.threads"))
                    && self.kernel.now().since(changed) <= LOOK
            }
            _ => false,
        };
        let of_faults = self.faults.log.happened.iter().filter(lasts).flat_map(|fault| fault.nodes.clone());
        of_faults.chain(control.faulty_nodes()).collect()
    }

    fn faults_of_simulated_kafka(&self) -> impl Iterator<Item = (&Happened, &Action)> {
        let is_simulated = self.real().is_some() && self.kernel.observer().process_control().is_some();
        let all = self.faults.log.happened.iter().filter(move |_| is_simulated);
        all.map(|one| (one, &self.whole_plan().faults[one.fault].action))
    }

    /// Whether a fault still keeps one of its nodes from its time bounds on Apache Kafka.
    pub(super) fn holds_up(&self, fault: &Happened, node: NodeId) -> bool {
        let external = self.kernel.observer().outside.external.as_ref();
        match &self.whole_plan().faults[fault.fault].action {
            // Kafka repairs no corrupt segment, and registers only when it starts.
            Action::Corrupt(_) => fault.hit_nothing.is_none(),
            Action::Unregister(_) => {
                external.is_none_or(|checks| !checks.borrow().has_registered_since(node, fault.began))
            }
            Action::AlterBroker(alter) => {
                (fault.ended.is_none() || alter.at_restart)
                    && alter.settings.0.iter().any(|(name, value)| holds_up_a_broker(name, value))
            }
            // A throttle outlasts the quota that has caused it.
            Action::Quota(_) => external.is_some_and(|checks| checks.borrow().is_throttling()),
            _ => false,
        }
    }

    /// A note for each fault after which the time bounds of its brokers could not fail the run.
    pub(super) fn notes_on_bounds(&self) -> Vec<String> {
        let notes = self.faults_of_simulated_kafka().filter_map(|(fault, action)| {
            let held = fault.nodes.iter().filter(|node| self.holds_up(fault, **node));
            let brokers = Vec::from_iter(held.map(|node| self.names.of_node(*node)));
            (!brokers.is_empty()).then(|| {
                let (name, brokers) = (action.name(), list(brokers));
                format!("after `{name}`, the time bounds of replication and elections were not checked for {brokers}")
            })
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
        let of_history = results.events.truth().noted().filter(|(_, event)| {
            matches!(
                event,
                RunEvent::KeptBefore(..)
                    | RunEvent::KeptFrom(..)
                    | RunEvent::NoElection(_)
                    | RunEvent::PossibleLoss(_)
                    | RunEvent::ProgramBackdates(..)
                    | RunEvent::ProgramChanges(_)
                    | RunEvent::ProgramRuns
            )
        });
        of_history.for_each(|(at, event)| observer.checks.invariants.note(at, event));
        results
            .deletions
            .drain(..)
            .for_each(|(at, id)| observer.checks.invariants.note(at, RunEvent::AnsweredDeletion(id)));
        results.taken_again.drain(..).for_each(|(id, offset)| observer.checks.history.note_taken_again(id, offset));
        for (id, epoch, mut election) in results.elections.drain(..) {
            election.may_be_requested = observer.may_have_requested_election(id);
            observer.checks.excuses.note_election(id, epoch, election);
        }
        results.violations.drain(..).for_each(|violation| observer.found(violation));
        for (epoch, lost) in results.losses.drain(..) {
            observer.without_excused(epoch, lost).into_iter().for_each(|lost| observer.fail(lost, u64::MAX));
        }
    }
}
