//! Faults that change a setting of a node or a link for some time.
//!
//! A setting follows from all faults that are active on it: the strongest holds. So the end of one leaves the others in effect.

use tribunal_contract::{NodeId, Span, Time};
use tribunal_sim::{Fault, Repeat};

use crate::faults::{Faults, Task};
use crate::kernel::SimKernel;

/// The active faults, each with the token of the task that ends it.
pub(crate) type Effects = Vec<(usize, Fault)>;

/// The fault that restores what this one sets, and how severe this one is.
fn opposite(fault: Fault) -> (Fault, u64) {
    let scarcity = |amount: Option<u64>| u64::MAX - amount.unwrap_or(u64::MAX);
    match fault {
        Fault::DiskCapacity { node, bytes } => (Fault::DiskCapacity { node, bytes: None }, scarcity(bytes)),
        Fault::DiskStall { node, .. } => (Fault::DiskStall { node, stalled: false }, 0),
        Fault::LinkBandwidth { from, to, both, bytes_per_second } => {
            (Fault::LinkBandwidth { from, to, both, bytes_per_second: None }, scarcity(bytes_per_second))
        }
        Fault::LinkLatency { from, to, both, latency } => {
            let mean = latency.map_or(0, |latency| (latency.min + latency.tail).as_nanos());
            (Fault::LinkLatency { from, to, both, latency: None }, mean)
        }
        Fault::Pause { node } => (Fault::Resume { node }, 0),
        Fault::SlowCpu { node, nanos } => (Fault::SlowCpu { node, nanos: 0 }, nanos),
        Fault::SyncLatency { node, percent } => (Fault::SyncLatency { node, percent: 100 }, percent.into()),
        _ => unreachable!("{fault:?} changes no setting"),
    }
}

/// What a fault sets. Those of links set both directions.
fn setting(fault: Fault) -> (&'static str, [Option<NodeId>; 2]) {
    let [a, b] = fault.nodes();
    (fault.label(), [a.min(b), a.max(b)])
}

impl Faults {
    /// Applies these faults until the given time.
    pub(crate) fn impose(&mut self, kernel: &mut SimKernel, faults: impl IntoIterator<Item = Fault>, until: Time) {
        let token = self.tasks.len();
        for fault in faults {
            self.effects.push((token, fault));
            kernel.apply(self.strongest(fault).unwrap_or(fault));
        }
        self.schedule(kernel, until, Task::Lift(token));
    }

    /// Errors of different operations add up. One without a length lasts until the cluster is healed.
    pub(super) fn impose_disk_error(&mut self, kernel: &mut SimKernel, fault: Fault, lasts: Option<Span>) {
        let token = lasts.map_or(usize::MAX, |_| self.tasks.len());
        self.effects.push((token, fault));
        kernel.apply(fault);
        if let Some(until) = lasts.map(|lasts| kernel.now() + lasts) {
            self.schedule(kernel, until, Task::Lift(token));
        }
    }

    fn end_disk_error(&mut self, kernel: &mut SimKernel, node: NodeId) {
        kernel.apply(Fault::DiskHeal { node });
        let goes_on = |fault: &Fault| matches!(fault, Fault::DiskFail { node: own, repeat: Repeat::UntilHealed, .. } if *own == node);
        let others = Vec::from_iter(self.effects.iter().map(|(_, fault)| *fault).filter(goes_on));
        others.iter().for_each(|fault| _ = kernel.apply(*fault));
        if others.is_empty() {
            self.on_disk_repaired(kernel, node);
        }
    }

    /// Ends the faults of one call of [`Faults::impose`].
    pub(crate) fn lift(&mut self, kernel: &mut SimKernel, token: usize) {
        self.release_writes(kernel, Some(token));
        for (_, ended) in Vec::from_iter(self.effects.extract_if(.., |(of, _)| *of == token)) {
            if let Fault::DiskFail { node, .. } = ended {
                self.end_disk_error(kernel, node);
                continue;
            }
            let (restored, severity) = opposite(ended);
            match self.strongest(ended) {
                Some(other) if opposite(other).1 < severity => _ = kernel.apply(other),
                Some(_) => {}
                None => {
                    kernel.apply(restored);
                    if let Fault::DiskCapacity { node, .. } = ended {
                        self.on_disk_repaired(kernel, node);
                    }
                }
            }
        }
    }

    fn strongest(&self, like: Fault) -> Option<Fault> {
        let same = self.effects.iter().map(|(_, fault)| *fault).filter(|fault| setting(*fault) == setting(like));
        same.max_by_key(|fault| opposite(*fault).1)
    }
}
