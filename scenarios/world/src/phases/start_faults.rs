//! The faults of the brokers' first start. They end before the topics are created.

use tribunal_language::Trigger;

use super::{Run, STEP};

impl Run<'_> {
    /// Performs the faults with `during_start`, and waits for their ends.
    pub(super) async fn disturb_start(&mut self) {
        let (began, mut last) = (self.kernel.now(), None);
        for (index, fault) in self.plan.faults.iter().enumerate() {
            if let Trigger::Start(at) = fault.trigger {
                self.faults.plan_fault(&mut self.kernel, began + at + fault.after, index, None);
                last = last.max(Some(began + at + fault.after));
            }
        }
        let Some(last) = last else { return };
        // An early end counts from the workload's zero, which is not known yet.
        let until = self.until.take();
        while (self.kernel.now() <= last || self.faults.log.happened.iter().any(|fault| fault.pending_tasks > 0))
            && self.kernel.stop().is_none()
            && self.limit.is_none()
        {
            self.run_to(self.kernel.now() + STEP).await;
        }
        self.until = self.until.or(until);
    }
}
