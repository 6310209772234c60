//! Feeds the check that a group with automatic commits repeats no record at a clean rebalance.
//!
//! Such a group promises only at-least-once processing, so a rebalance is clean only in a run without other faults.

use tribunal_client::group::Assignor;
use tribunal_common::TopicIdPartition;
use tribunal_language::internal::{Action, RollingRestart, Stop};
use tribunal_model::Property;
use tribunal_world::real::Work;

use super::Driver;

impl Driver {
    /// The library has revoked a partition, from which the application has had all records before `next`.
    pub(super) fn hand_over(&self, id: TopicIdPartition, next: i64) {
        let Work::Member(own) = &self.driven.work else { return };
        let is_clean = |action: &Action| match action {
            Action::AlterTopic(alter) => alter.partitions.is_some(),
            Action::RollingRestart(RollingRestart { of: Some(of), stop: Stop::Clean, .. }) => of.is_client(),
            Action::Shutdown { what, .. } => what.broker.is_client(),
            _ => false,
        };
        if own.client.auto_commit.is_some() && self.cluster().plan().faults.iter().all(|fault| is_clean(&fault.action))
        {
            let is_cooperative = own.client.assignors == [Assignor::CooperativeSticky];
            let was_refused = self.wire.borrow().may_lack_commit();
            self.shared.handovers.borrow_mut().revoked((id, next), &self.driven.name, is_cooperative, was_refused);
        }
    }

    /// A poll has the first record of a partition since its assignment.
    pub(super) fn take_over(&self, id: TopicIdPartition, topic: &str, offset: i64) {
        let (cluster, handovers) = (self.cluster(), &mut self.shared.handovers.borrow_mut());
        let wrong = handovers.check((topic, id, offset), &self.driven.name, &cluster.facts().borrow().excused);
        wrong.into_iter().for_each(|detail| self.report(Property::GroupRepeated, Some(id), detail));
    }
}
