//! The safety phase of a cluster in a user's simulation, whose test brings the clients and the faults.

use std::rc::Rc;

use tribunal_sim::Fault;

use super::{Run, STEP};
use crate::hosts::Hub;

impl Run<'_> {
    pub(super) fn embedded(&self) -> Option<Rc<Hub>> {
        self.hub.clone().filter(|hub| hub.is_embedded)
    }

    /// Runs until the test asks for the final checks and the plan's own workloads and faults are over. Then ends the test's clients.
    pub(super) async fn serve_guests(&mut self, hub: &Hub) {
        hub.add_guest(&mut self.kernel, crate::ids::FOREIGN.to_owned());
        let is_idle = self.plan.workloads.is_empty() && self.plan.faults.is_empty();
        let end = if is_idle { self.zero } else { self.zero + self.plan.duration };
        while (!hub.is_ending.get() || self.kernel.now() < end) && self.kernel.stop().is_none() {
            self.kernel.observer().requests.borrow_mut().add_clients(hub.guests.borrow().iter().map(|(_, node)| *node));
            self.resolve_conditions();
            self.run_to(self.kernel.now() + STEP).await;
        }
        for (name, node) in hub.guests.borrow().iter().cloned() {
            self.kernel.apply(Fault::Crash { node });
            self.names.node(node, &name);
            self.faults.apps.push((name, node));
        }
    }
}
