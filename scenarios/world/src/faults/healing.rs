//! Ends all faults before the liveness phase.

use tribunal_contract::NodeId;
use tribunal_language::{Action, Plan};
use tribunal_sim::{Fault as KernelFault, Mode};

use crate::faults::Faults;
use crate::kernel::SimKernel;

impl Faults {
    /// Ends every fault. Brokers that stay down by the plan do not restart.
    pub(crate) fn heal(&mut self, plan: &Plan, kernel: &mut SimKernel) {
        self.log.heal(plan, kernel.now());
        self.end_operations(kernel);
        for (token, task) in Vec::from_iter(self.tasks.iter_mut().map(Option::take).enumerate()) {
            if let Some((_, super::Task::SetClock { node, nanos, .. })) = task.filter(|_| !self.held.contains(&token)) {
                self.move_clock(kernel, node, nanos.saturating_neg());
            }
        }
        self.restore(kernel);
        self.correct_clocks(plan, kernel);
    }

    /// Corrects the clocks that a limit on timestamps would keep from writing for ever. Other clocks stay wrong.
    fn correct_clocks(&mut self, plan: &Plan, kernel: &mut SimKernel) {
        let Some(limit) = crate::build::tightest_timestamp_limit(plan) else { return };
        // Two clocks may be wrong in opposite directions.
        let is_far = |(_, nanos): &(NodeId, i64)| nanos.unsigned_abs() / 1_000_000 > limit / 2;
        for (node, nanos) in Vec::from_iter(self.clocks.iter().map(|(node, nanos)| (*node, *nanos)).filter(is_far)) {
            self.move_clock(kernel, node, nanos.saturating_neg());
        }
    }

    /// Puts every link and machine back in order.
    pub(crate) fn restore(&mut self, kernel: &mut SimKernel) {
        self.release(kernel, None);
        kernel.observer().process_control().iter().for_each(|processes| processes.end_fault(None));
        kernel.end_packet_loss();
        self.cuts.clear();
        // The loops below restore only the links of brokers.
        if kernel.observer().process_control().is_some() {
            let of_links = self.effects.iter().filter(|(_, fault)| fault.nodes()[1].is_some());
            Vec::from_iter(of_links.map(|(token, _)| *token)).into_iter().for_each(|token| self.lift(kernel, token));
        }
        self.effects.clear();
        self.release_writes(kernel, None);
        self.stops.clear();
        self.failed_disks.values_mut().for_each(|state| *state = super::disk_faults::DiskState::Repaired);
        self.buried.extract_if(.., |node| self.returned.contains(node)).for_each(|node| self.atlas.rise(node));
        kernel.apply(KernelFault::HealAll);
        let apps: Vec<NodeId> = self.apps.iter().map(|(_, node)| *node).collect();
        let clients: Vec<NodeId> =
            self.producers.iter().chain(&self.consumers).copied().chain(self.members()).chain(apps.clone()).collect();
        for (i, &from) in self.brokers.clone().iter().enumerate() {
            for &to in self.brokers[i + 1..].iter().chain(&clients) {
                kernel.apply(KernelFault::LinkLatency { from, to, both: true, latency: None });
                kernel.apply(KernelFault::LinkBandwidth { from, to, both: true, bytes_per_second: None });
            }
        }
        // A fault's subject may be a client.
        for &node in self.brokers.iter().chain(&clients) {
            kernel.apply(KernelFault::Resume { node });
            kernel.apply(KernelFault::SlowCpu { node, nanos: 0 });
            self.drift_clock(kernel, node, 0);
        }
        let driven = kernel.observer().process_control().and(kernel.observer().outside.attachment.as_ref());
        let drivers = driven.map(|attached| attached.facts().borrow().driven.clone()).unwrap_or_default();
        for node in self.brokers.iter().copied().chain(apps).chain(drivers) {
            kernel.apply(KernelFault::DiskHeal { node });
            kernel.apply(KernelFault::SyncLatency { node, percent: 100 });
            kernel.apply(KernelFault::DiskStall { node, stalled: false });
            kernel.apply(KernelFault::DiskCapacity { node, bytes: None });
        }
        for &node in self.producers.iter().filter(|node| !self.buried.contains(node)) {
            if kernel.mode(node) == Mode::Down {
                self.restart_client(kernel, node);
            }
        }
        self.revive_all(kernel);
    }

    /// Lets brokers that stay down by the plan return, if a deleted topic cannot be made again without them, or a topic cannot
    /// grow. A broker that was still shutting down when the topic was deleted is such a one, and so is an unregistered one.
    pub(crate) fn raise_for_topics(&mut self, plan: &Plan) {
        let lacks = |action: &Action| match action {
            Action::AlterTopic(what) => what.partitions.is_some() && !self.has_brokers_for(plan, &what.topic),
            Action::RecreateTopic(what) => !self.has_brokers_for(plan, &what.topic),
            _ => false,
        };
        if plan.faults.iter().any(|fault| lacks(&fault.action)) {
            for node in self.buried.extract_if(.., |node| self.brokers.contains(node)) {
                self.atlas.rise(node);
                self.returned.insert(node);
            }
        }
    }

    /// Starts every node that has stopped since, as an operator would. That includes a node that stays down by the
    /// plan, if a partition has no other replica.
    pub(crate) fn revive_all(&mut self, kernel: &mut SimKernel) {
        let needed = |node: &NodeId| self.atlas.is_missed(kernel, *node);
        let missed: Vec<NodeId> = self.buried.iter().copied().filter(needed).collect();
        for node in missed {
            self.buried.retain(|buried| *buried != node);
            self.returned.insert(node);
            self.atlas.rise(node);
        }
        let members: Vec<NodeId> = self.members().collect();
        for node in self.brokers.iter().copied().chain(members).collect::<Vec<_>>() {
            let comes = !self.buried.contains(&node) && !self.absent.contains(&node);
            if comes && matches!(kernel.mode(node), Mode::Down | Mode::Off) {
                kernel.apply(KernelFault::Restart { node });
            }
        }
    }
}
