//! `stall_disk` and `slow_disk`, which also hold up the appends of a broker, as they do on Kafka.

use tribunal_contract::{NodeId, Time};
use tribunal_language::{Plan, SlowDisk, StallDisk};
use tribunal_sim::Fault;

use crate::cluster;
use crate::faults::Faults;
use crate::faults::actions::Injection;
use crate::faults::served::change_host;
use crate::kernel::SimKernel;
use crate::outside::HostChange;

impl Faults {
    pub(super) fn stall_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, stall: &StallDisk) {
        for node in self.hit_nodes(kernel, injection, &stall.broker) {
            self.stall_disk(injection.plan, kernel, node, stall, injection.end());
        }
    }

    pub(super) fn slow_disks(&mut self, kernel: &mut SimKernel, injection: &Injection<'_>, slow: &SlowDisk) {
        for node in self.hit_nodes(kernel, injection, &slow.broker) {
            self.slow_disk(injection.plan, kernel, node, slow, injection.end());
        }
    }

    /// Stalls a node's syncs until a time, and its other writes too where that happens on Kafka.
    fn stall_disk(&mut self, plan: &Plan, kernel: &mut SimKernel, node: NodeId, what: &StallDisk, until: Time) {
        let stalled_syncs = Fault::DiskStall { node, stalled: true };
        if what.writes == Some(false) {
            return self.impose(kernel, [stalled_syncs], until);
        }
        // The host of a real program holds up writes by itself, for as long as its syncs stall.
        let is_left_to_host = change_host(kernel, node, HostChange::StalledWrites);
        if is_left_to_host {
            self.impose(kernel, [stalled_syncs], until);
        } else if plan.cluster.predicts_kafka() && self.is_active_controller(kernel, node) {
            // Kafka's active controller appends a record twice a second, so it blocks at once. Its own broker learns of no
            // successor, and is fenced.
            self.impose(kernel, [stalled_syncs, Fault::Pause { node }], until);
        } else if self.is_broker_like_kafka(plan, node) {
            self.impose_with_appends(kernel, node, stalled_syncs, until);
        } else if what.writes == Some(true) {
            // A machine has one thread, so it stands still while a write waits.
            self.impose(kernel, [stalled_syncs, Fault::Pause { node }], until);
        } else {
            self.impose(kernel, [stalled_syncs], until);
        }
    }

    /// Slows a node's syncs until a time. Kafka's appends wait for a slow disk too, so those of a broker that predicts it do.
    fn slow_disk(&mut self, plan: &Plan, kernel: &mut SimKernel, node: NodeId, what: &SlowDisk, until: Time) {
        let slow_syncs = Fault::SyncLatency { node, percent: what.factor.saturating_mul(100) };
        let slows_appends = what.factor > 1 && self.is_broker_like_kafka(plan, node);
        if !slows_appends {
            return self.impose(kernel, [slow_syncs], until);
        }
        // The host of a real broker slows its writes by itself, for as long as its syncs are slow.
        let is_left_to_host = change_host(kernel, node, HostChange::SlowWrites);
        if is_left_to_host {
            self.impose(kernel, [slow_syncs], until);
        } else {
            self.impose_with_appends(kernel, node, slow_syncs, until);
        }
    }

    fn is_active_controller(&self, kernel: &SimKernel, node: NodeId) -> bool {
        cluster::of(kernel).controller(kernel, &self.brokers) == Some(node)
    }

    fn is_broker_like_kafka(&self, plan: &Plan, node: NodeId) -> bool {
        plan.cluster.predicts_kafka() && self.brokers.contains(&node)
    }

    fn impose_with_appends(&mut self, kernel: &mut SimKernel, broker: NodeId, fault: Fault, until: Time) {
        // The effects get the token of the next task.
        self.held_writes.push((self.tasks.len(), broker));
        self.impose(kernel, [fault], until);
        self.tell_of_disk(kernel, broker);
    }

    /// Lets appends go on that the effects with this token have held, or with `None` all of them.
    pub(super) fn release_writes(&mut self, kernel: &mut SimKernel, token: Option<usize>) {
        let ended = self.held_writes.extract_if(.., |(own, _)| token.is_none_or(|token| token == *own));
        for (_, broker) in Vec::from_iter(ended) {
            self.tell_of_disk(kernel, broker);
        }
    }

    /// Whether a fault holds up a broker's appends.
    pub(super) fn holds_writes_of(&self, broker: NodeId) -> bool {
        self.held_writes.iter().any(|(_, held)| *held == broker)
    }

    /// Tells a broker's process whether its appends wait.
    pub(super) fn tell_of_disk(&self, kernel: &mut SimKernel, broker: NodeId) {
        cluster::hold_writes(kernel, broker, self.holds_writes_of(broker));
    }
}
