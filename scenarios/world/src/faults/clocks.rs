//! Moves clocks, and tells the checks how far.

use tribunal_contract::NodeId;
use tribunal_language::{Clock, Plan, Workload};
use tribunal_model::ClockUse;
use tribunal_sim::Fault as KernelFault;

use super::Faults;
use crate::faults::Task;
use crate::faults::actions::Injection;
use crate::kernel::SimKernel;

impl Faults {
    /// Moves clocks and lets them drift, and schedules the end of both.
    pub(super) fn change_clocks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, clock: &Clock) {
        let (jump_nanos, drifts) = (clock.offset.0, clock.drift_ppm != 0);
        for node in self.hit_nodes(kernel, injection, &clock.broker) {
            self.clock_uses.insert(node, use_of(injection.plan, node));
            if jump_nanos != 0 {
                self.move_clock(kernel, node, jump_nanos);
            }
            let undo = Task::SetClock { node, nanos: jump_nanos, drifts };
            match injection.fault.lasts {
                Some(lasts) => self.schedule(kernel, injection.now + lasts, undo),
                None => self.hold(undo),
            }
            if drifts {
                self.drift_clock(kernel, node, clock.drift_ppm);
            }
        }
    }

    pub(super) fn move_clock(&mut self, kernel: &mut SimKernel, node: NodeId, by: i64) {
        let (before, nanos) = (kernel.clock(node), self.clocks.entry(node).or_insert(0));
        *nanos = nanos.saturating_add(by);
        kernel.apply(KernelFault::ClockOffset { node, nanos: *nanos });
        // The new offset also replaces the plan's skew and earlier drift, so the jump is measured.
        let jump = kernel.clock(node).0.wrapping_sub(before.0) as i64;
        self.note_clock(kernel, node, jump, None);
    }

    pub(super) fn drift_clock(&self, kernel: &mut SimKernel, node: NodeId, ppm: i32) {
        if kernel.apply(KernelFault::ClockDrift { node, ppm }) {
            self.note_clock(kernel, node, 0, Some(ppm));
        }
    }

    fn note_clock(&self, kernel: &mut SimKernel, node: NodeId, jump: i64, drift_ppm: Option<i32>) {
        let (now, used_for) = (kernel.now(), self.clock_uses.get(&node).cloned().unwrap_or(ClockUse::Broker));
        kernel.observer_mut().checks.invariants.note_clock(now, node, used_for, jump, drift_ppm);
    }
}

/// The timestamps for which the clock of a node matters.
pub(super) fn use_of(plan: &Plan, node: NodeId) -> ClockUse {
    let Some(index) = node.0.checked_sub(plan.cluster.nodes() + 1) else { return ClockUse::Broker };
    let workloads = plan.workloads.iter().filter(|workload| workload.outbox().is_none());
    match workloads.flat_map(|workload| vec![workload; workload.clients() as usize]).nth(index as usize) {
        Some(Workload::Producer(producer)) => ClockUse::Topic(producer.topic.as_str().into()),
        Some(Workload::Consumer(_)) => ClockUse::Nothing,
        Some(Workload::Group(group)) if group.listener.is_none() => {
            group.to.as_deref().map_or(ClockUse::Nothing, |topic| ClockUse::Topic(topic.into()))
        }
        _ => ClockUse::AnyTopic,
    }
}
