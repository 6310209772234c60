//! The end of applications with an outbox: once the cluster is healed, they must send or report what they have.

use tribunal_contract::{NodeId, Span};
use tribunal_sim::Fault;

use super::Run;

impl Run<'_> {
    /// The time that they have. The lease of a process that has died must end first.
    pub(super) fn outboxes_within(&self) -> Span {
        let leases = self.outboxes.iter().map(|(_, app)| app.poller.lease);
        leases.max().map_or(Span::ZERO, |lease| lease + self.plan.expect.eventually.group_within)
    }

    /// Ends their requests, and starts those that are down. One that is not done in time is a violation, and is ended.
    pub(super) fn drain_outboxes(&mut self) {
        let within = self.outboxes_within();
        self.outboxes.iter().for_each(|(_, app)| app.is_closed.set(true));
        for node in self.undrained().collect::<Vec<_>>() {
            let Some(violation) = self.recovery().check_outbox(node, within) else {
                self.kernel.apply(Fault::Restart { node });
                continue;
            };
            self.kernel.apply(Fault::Crash { node });
            self.outboxes.retain(|(other, _)| *other != node);
            self.extra.push(violation);
        }
    }

    /// Those that are waited for.
    pub(super) fn undrained(&self) -> impl Iterator<Item = NodeId> {
        self.outboxes
            .iter()
            .map(|(node, _)| *node)
            .filter(|node| !self.kernel.observer().checks.outboxes.is_drained(*node))
    }
}
