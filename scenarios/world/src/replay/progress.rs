//! Checks in the kernel whether a cluster makes progress from the state at the end of a counterexample of the checker.
//! Faults end, stopped nodes start, and everything under way happens in turn; when nothing else is left, the next timer
//! fires. The checker's own order comes first, because another order may make progress.

use tribunal_checker::Step;
use tribunal_checker::cluster::{Cluster, Next, Progress};
use tribunal_checker::parts::PartInput;
use tribunal_contract::NodeId;
use tribunal_model::Violation;
use tribunal_sim::Fault;

use super::errors::StepError;
use crate::replay::script::Stage;

impl Stage {
    /// Returns the broken promise if nothing is committed within the bound. A run that ends with another violation
    /// breaks no promise of this kind. The steps of `schedule` come first, as long as they are possible; then the
    /// kernel chooses.
    pub(crate) fn goes_on(&mut self, schedule: &[Step]) -> Option<Violation> {
        self.heal();
        let mut progress = Progress::default();
        let mut schedule = schedule.iter();
        for _ in 0..Progress::BOUND {
            if self.kernel.stop().is_some() {
                return None;
            }
            let next = progress.next(self);
            if next == Next::Committed {
                return None;
            }
            if let Some(step) = schedule.next() {
                match self.goes_on_by(step, &mut progress) {
                    Ok(()) => continue,
                    // The kernel's state differs from the checker's, so the rest of the schedule does not apply.
                    Err(_) => schedule = [].iter(),
                }
            }
            if let Next::Write(node) = next {
                self.input(node, Progress::record(&self.config));
                progress.wrote(node, self);
                // A single replica commits at once, and may have nothing left to do.
                continue;
            }
            if !self.step_without_faults() {
                break;
            }
        }
        Some(Progress::broken(self.kernel.now()))
    }

    fn goes_on_by(&mut self, step: &Step, progress: &mut Progress) -> Result<(), StepError> {
        let began = self.kernel.now();
        self.perform(step)?;
        self.note(step, began);
        if let Step::Append { node, .. } | Step::Produce { node, .. } = step {
            progress.wrote(NodeId(*node), self);
        }
        Ok(())
    }

    fn heal(&mut self) {
        let nodes: Vec<NodeId> = self.members().chain(self.config.controller()).collect();
        for (at, from) in nodes.iter().enumerate() {
            for to in &nodes[at + 1..] {
                let began = self.kernel.now();
                self.kernel.apply(Fault::Heal { from: *from, to: *to, both: true });
                self.note(&Step::Heal { a: from.0, b: to.0 }, began);
            }
        }
        self.settle();
    }

    /// Performs the next step of a cluster without faults. Timers come last. Returns false if nothing can happen.
    fn step_without_faults(&mut self) -> bool {
        let members: Vec<NodeId> = self.members().collect();
        let happened = members.iter().any(|node| self.returns(*node))
            || self.kernel.happen_next()
            || members.iter().any(|node| self.is_told(*node))
            || members.iter().any(|node| self.is_heard_of(*node))
            || self.passes_time();
        self.settle();
        happened
    }

    fn returns(&mut self, node: NodeId) -> bool {
        let began = self.kernel.now();
        let returned = self.part(node).is_none() && self.may_start(node) && self.start(node).is_ok();
        if returned {
            self.note(&Step::Start { node: node.0 }, began);
        }
        returned
    }

    fn is_told(&mut self, node: NodeId) -> bool {
        if self.config.controller().is_none() || self.part(node).is_none() {
            return false;
        }
        let Some(batch) = self.next_metadata(node) else { return false };
        self.input(node, PartInput::Metadata(batch));
        true
    }

    fn is_heard_of(&mut self, node: NodeId) -> bool {
        self.may_be_unfenced(node) && self.perform(&Step::Heartbeat { node: node.0 }).is_ok()
    }

    /// Fires the next timer of those that may fire and that make a difference.
    fn passes_time(&mut self) -> bool {
        let next = self.kernel.next_timer(|_, id| self.config.fires(id.class) && self.is_of_use(id));
        next.is_some_and(|(node, id)| self.kernel.fire(node, id))
    }
}
