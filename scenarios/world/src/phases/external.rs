//! Drives the checks of real brokers that need no internals, and takes their results.

use super::{Run, STEP};

impl Run<'_> {
    /// Checks the bounds that are due.
    pub(super) fn look_externally(&mut self) {
        let Some(checks) = self.kernel.judge().external.clone() else { return };
        if let (observer, Some(real)) = (self.kernel.judge(), self.real())
            && observer.checks.has_truth
        {
            checks.borrow_mut().see_truth(
                observer.checks.invariants.truth(),
                observer.partitions.values(),
                &real.facts().borrow(),
            );
        }
        checks.borrow_mut().look(self.kernel.now(), &self.names, &|nodes| self.kernel.calm_since(nodes));
    }

    /// Keeps a healed cluster running until its followers have rejoined and its shutdowns have ended, or their bounds are over.
    pub(super) async fn await_bounds(&mut self) {
        let Some(checks) = self.kernel.judge().external.clone() else { return };
        let began = self.kernel.now();
        while self.kernel.stop().is_none()
            && self.healed.is_some()
            && !self.is_cut_short()
            && self.kernel.now().since(began) < checks.borrow().undecided_for()
        {
            self.run_to(self.kernel.now() + STEP).await;
        }
    }

    pub(super) fn take_external_results(&mut self) {
        let Some((checks, real)) = self.kernel.judge().external.clone().zip(self.real()) else { return };
        let (results, observer) = (&mut checks.borrow_mut().results, self.kernel.judge_mut());
        real.facts().borrow_mut().checked.extend(results.checked.clone());
        results.taken_again.drain(..).for_each(|(id, offset)| observer.checks.history.note_taken_again(id, offset));
        results.violations.drain(..).for_each(|violation| observer.found(violation));
    }
}
