//! Feeds the checks of a group with automatic commits: it commits no record early, and repeats none at a clean rebalance.
//!
//! Such a group promises only at-least-once processing, so a rebalance is clean only in a run without other faults.

use tribunal_client::group::Assignor;
use tribunal_common::TopicIdPartition;
use tribunal_language::{Action, RollingRestart, Stop};
use tribunal_model::Property;
use tribunal_model::libraries::AutoCommits;
use tribunal_world::external::Work;

use super::Driver;

impl Driver {
    /// Shows a poll or a commit to the check of automatic commits, and reports the member's first early commit.
    pub(super) fn check_auto_commit(
        &self,
        id: TopicIdPartition,
        show: impl FnOnce(&mut AutoCommits) -> Option<String>,
    ) {
        if !matches!(&self.driven.work, Work::Member(own) if own.client.auto_commit.is_some()) {
            return;
        }
        let wrong = show(&mut self.wire.borrow_mut().auto_commits);
        let is_first = !self.wire.borrow().violated.contains(&Property::CommittedOffsetsKept);
        if let Some(wrong) = wrong.filter(|_| is_first) {
            let detail = format!("the library of {} {wrong}", self.driven.name);
            self.report(Property::CommittedOffsetsKept, Some(id), detail);
        }
    }

    /// The library has revoked a partition, from which the application has had all records before `next`.
    pub(super) fn hand_over(&self, id: TopicIdPartition, next: i64) {
        let Work::Member(own) = &self.driven.work else { return };
        let is_clean = |action: &Action| match action {
            Action::AlterTopic(alter) => alter.partitions.is_some(),
            Action::RollingRestart(RollingRestart { of: Some(of), stop: Stop::Clean, .. }) => of.is_client(),
            Action::Shutdown(what) => what.broker.is_client(),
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
