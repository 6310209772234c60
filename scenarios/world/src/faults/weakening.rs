//! What happens instead of damage that the atlas does not allow: the broker is just as unavailable, and keeps its data.

use tribunal_contract::{NodeId, Span};
use tribunal_explain::evidence::Weakening;
use tribunal_language::Plan;
use tribunal_sim::{Fault as KernelFault, Mode};

use crate::capabilities::Feature;
use crate::cluster;
use crate::faults::Faults;
use crate::faults::atlas::Damage;
use crate::kernel::SimKernel;

impl Faults {
    /// Takes a broker down with all its data. A host that `loses_power` goes silent, whereas another one refuses connections.
    pub(crate) fn stop_unharmed(
        &mut self,
        plan: &Plan,
        kernel: &mut SimKernel,
        node: NodeId,
        loses_power: bool,
        restart: Option<Span>,
    ) {
        if matches!(kernel.mode(node), Mode::Running | Mode::Paused)
            && !self.atlas.allows(kernel, node, Damage::Unclean)
        {
            return self.pause_until_restart(plan, kernel, node, restart);
        }
        self.log.weaken(node, Weakening::KeptData);
        // After a failed sync the atlas counts on the next power loss to empty the page cache.
        if loses_power && !kernel.is_harmed(node) && cluster::of(kernel).capabilities().has(Feature::BrokerState) {
            kernel.power_off_keeping_data(node);
        } else {
            kernel.apply(KernelFault::Crash { node });
        }
        match restart {
            Some(down) => self.keep_down(kernel, node, kernel.now() + down),
            None => self.keep_down_until_healed(node),
        }
    }

    /// Pauses a broker for as long as it was to be down.
    pub(crate) fn pause_until_restart(
        &mut self,
        plan: &Plan,
        kernel: &mut SimKernel,
        node: NodeId,
        restart: Option<Span>,
    ) {
        match restart {
            Some(down) => self.pause_instead(kernel, node, down),
            None => {
                self.returned.insert(node);
                self.pause_instead(kernel, node, plan.duration);
            }
        }
    }

    pub(crate) fn pause_instead(&mut self, kernel: &mut SimKernel, node: NodeId, lasts: Span) {
        self.log.weaken(node, Weakening::Paused);
        self.impose(kernel, [KernelFault::Pause { node }], kernel.now() + lasts);
    }

    /// For a stopped broker that was never to return, and without which records could not be read.
    pub(crate) fn keep_down_until_healed(&mut self, node: NodeId) {
        if !self.buried.contains(&node) {
            self.buried.push(node);
            self.returned.insert(node);
        }
    }
}
