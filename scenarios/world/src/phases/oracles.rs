//! The specifications' part in a run: their regular look at each broker, and the fuzzer that exercises them.

use tribunal_common::METADATA_LOG;
use tribunal_contract::{NodeId, SortedSet};
use tribunal_model::FUZZED;
use tribunal_sim::Step;

use super::Run;
use crate::examination::examine;
use crate::kernel::observer::with_view;

impl Run<'_> {
    pub(super) fn fuzzer(&self) -> Option<NodeId> {
        self.faults.apps.last().filter(|(name, _)| name == FUZZED).map(|(_, node)| *node)
    }

    /// Later batches, or the next recovery, may hide what was left wrong.
    pub(super) fn examine_rewritten(&mut self) {
        let Some(rules) = &mut self.kernel.observer_mut().rules else { return };
        let mut replicas = std::mem::take(&mut rules.rewritten);
        replicas.retain(|(node, id)| {
            self.kernel.observer().checks.invariants.truth().log_end(*id, *node) > 0 && *id != METADATA_LOG
        });
        let brokers = Vec::from_iter(SortedSet::from_iter(replicas.iter().map(|(node, _)| *node)));
        if !brokers.is_empty() {
            for violation in examine(&mut self.kernel, self.plan, &brokers, Some(&replicas), &self.names) {
                self.kernel.observer_mut().found(violation);
            }
        }
    }

    pub(super) fn consult_oracles(&mut self) {
        // The faults of an embedding test are unknown, so no broker is known to be calm.
        let is_embedded = self.embedded().is_some();
        let Some(mut oracles) = self.kernel.observer_mut().checks.oracles.take_if(|_| !is_embedded) else { return };
        let (kernel, observer, at) = (&self.kernel, self.kernel.observer(), self.kernel.now());
        for &node in &self.faults.brokers {
            let Some((machine, since)) = kernel.machine(node).zip(kernel.calm_since(&[node])) else { continue };
            let step = Step {
                at,
                clock: kernel.clock(node),
                node,
                machine,
                disk: kernel.disk(node),
                is_harmed: kernel.is_harmed(node),
            };
            with_view(step, observer.checks.invariants.truth(), observer.skew, |view| {
                oracles.look(view, at.since(since))
            });
        }
        let observer = self.kernel.observer_mut();
        std::iter::from_fn(|| oracles.take()).for_each(|violation| observer.found(violation));
        observer.checks.oracles = Some(oracles);
    }
}
