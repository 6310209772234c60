//! The order of steps that have the same instant.
//!
//! A fault at a time comes before what the nodes do in its instant. A fault that an event triggers has the instant of that event,
//! and comes after it.

use tribunal_contract::{Span, StableSort, Time};
use tribunal_language::Trigger;
use tribunal_sim::Lifecycle;

use super::candidate::{Candidate, insert_before_reactions};
use crate::evidence::Happened;
use crate::finished_run::FinishedRun;

impl FinishedRun<'_> {
    /// The steps in the order of their events, each with the time that sorts it. That is its own time, or the next nanosecond for a
    /// triggered fault and for what follows from it.
    pub(super) fn in_order(&self, steps: Vec<Candidate>) -> Vec<(Time, Candidate)> {
        let mut ordered = Vec::new();
        for step in steps {
            let follows_trigger = (step.is_fault || step.follows_fault) && self.has_triggered_fault(step.at);
            let delay = if follows_trigger { Span(1) } else { Span::ZERO };
            ordered.push((step.at + delay, step));
        }
        ordered.stable_sort_by_key(|(at, _)| *at);
        ordered
    }

    /// Whether a fault begins at this time, in the instant of the event that has triggered it.
    fn has_triggered_fault(&self, at: Time) -> bool {
        let is_triggered = |fault: &Happened| {
            let planned = &self.plan.faults[fault.fault];
            matches!(planned.trigger, Trigger::When(_)) && planned.after == Span::ZERO
        };
        self.faults.iter().any(|fault| fault.began == at && is_triggered(fault))
    }

    /// Inserts the step at which processes run again. It precedes the faults of its instant if a start has preceded the stops there.
    pub(super) fn insert_return(&self, steps: &mut Vec<Candidate>, step: Candidate) {
        let first_change = self.events.lifecycles.iter().find(|(at, ..)| *at == step.at);
        if matches!(first_change, Some((.., Lifecycle::Started(_)))) {
            let earlier = steps.partition_point(|known| known.at < step.at);
            steps.insert(earlier, step);
        } else {
            insert_before_reactions(steps, step.following_fault());
        }
    }
}
