//! Checks that a group with automatic commits repeats no record at a clean rebalance.
//!
//! A library commits what was processed before it gives up a partition. Any fault but the clean stop of a member may prevent
//! that, and so may a coordinator that refuses the commit.

use std::collections::BTreeMap;

use tribunal_client::group::Assignor;
use tribunal_common::TopicIdPartition;
use tribunal_language::internal::{Action, RollingRestart, Stop};
use tribunal_model::Property;
use tribunal_reports::words::count;
use tribunal_world::real::Work;

use super::Driver;

/// For each partition that a member has given up: the offset after the last record that it has polled, and its name.
#[derive(Debug, Default)]
pub(super) struct Handovers(BTreeMap<TopicIdPartition, (i64, String)>);

impl Handovers {
    /// A commit has failed, so the next owners may begin earlier.
    pub(super) fn excuse(&mut self) {
        self.0.clear();
    }
}

impl Driver {
    /// The library has revoked a partition, from which the application has had all records before `next`.
    pub(super) fn hand_over(&self, id: TopicIdPartition, next: i64) {
        let Work::Member(own) = &self.driven.work else { return };
        // A cooperative member of the Java client reads on after its commit, while the group rebalances.
        let is_promised = own.client.auto_commit.is_some() && own.client.assignors != [Assignor::CooperativeSticky];
        let is_clean = |action: &Action| match action {
            Action::AlterTopic(alter) => alter.partitions.is_some(),
            Action::RollingRestart(RollingRestart { of: Some(of), stop: Stop::Clean, .. }) => of.is_client(),
            Action::Shutdown { what, .. } => what.broker.is_client(),
            _ => false,
        };
        if is_promised
            && !self.wire.borrow().may_lack_commit()
            && self.cluster().plan().faults.iter().all(|fault| is_clean(&fault.action))
        {
            self.shared.handovers.borrow_mut().0.insert(id, (next, self.driven.name.clone()));
        }
    }

    /// A poll has the first record of a partition since its assignment.
    pub(super) fn take_over(&self, id: TopicIdPartition, topic: &str, offset: i64) {
        let earlier = self.shared.handovers.borrow_mut().0.remove(&id);
        let Some((next, owner)) = earlier.filter(|(next, _)| offset < *next) else { return };
        let (records, name) = (count((next - offset) as u64, "record"), &self.driven.name);
        let detail = format!(
            "a clean rebalance repeats {records} of {topic}/{}: {owner} gave it up at offset {next} without committing that, \
             and {name} begins at {offset}",
            id.partition
        );
        self.report(Property::GroupRepeated, Some(id), detail);
    }
}
