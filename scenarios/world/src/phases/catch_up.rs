//! Keeps a healed cluster running until the workloads' own clients have caught up, and tells the check where each one is.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{IndexedMap, NodeId, Time};
use tribunal_language::{Consumer, From, Group, Isolation, Partitions, Workload};
use tribunal_model::recovery::{Behind, Standstill};
use tribunal_oracles::Images;

use super::{Run, STEP};
use crate::node::Node;
use crate::{build, cluster};

impl Run<'_> {
    /// Waits until every client has caught up with these ends, which the auditor has read, and reports one that stands still.
    pub(super) async fn await_clients(&mut self, ends: &[(TopicIdPartition, i64)], limit: Time) {
        let mut standstill = Standstill::new(self.plan.expect.eventually.consume_within, limit);
        let ends = IndexedMap::from_iter(ends.iter().copied());
        while let Some(behind) = self.first_behind(&ends) {
            if let Some(violation) = standstill.check(behind, self.recovery()) {
                return self.extra.push(violation);
            }
            let now = self.kernel.now();
            self.run_to(self.until.map_or(now + STEP, |until| (now + STEP).min(self.zero + until))).await;
            if self.kernel.stop().is_some() || self.is_cut_short() {
                return;
            }
            self.faults.revive_all(&mut self.kernel);
        }
    }

    fn first_behind(&self, ends: &IndexedMap<TopicIdPartition, i64>) -> Option<Behind> {
        let (mut consumers, mut groups) = (self.nodes.consumers.iter(), self.nodes.groups.iter());
        let reader = self.plan.workloads.iter().find_map(|workload| match workload {
            Workload::Consumer(own) => {
                consumers.by_ref().take(own.clients as usize).find_map(|node| self.consumer_behind(*node, own, ends))
            }
            Workload::Group(own) => {
                // Of the members that share an instance id, only one can have a session.
                let (members, ids) = (&groups.next()?.1, own.instances.unwrap_or(own.members).max(1) as usize);
                (0..ids).find_map(|id| {
                    members
                        .iter()
                        .skip(id)
                        .step_by(ids)
                        .map(|node| self.member_behind(*node, own))
                        .reduce(Option::and)?
                })
            }
            Workload::Producer(_) | Workload::Registry(_) => None,
        });
        reader.or_else(|| self.nodes.producers.iter().find_map(|node| self.producer_behind(*node))).or_else(|| {
            self.kernel.observer().rules.as_ref()?;
            self.faults.brokers.iter().find_map(|node| self.broker_behind(*node))
        })
    }

    fn broker_behind(&self, node: NodeId) -> Option<Behind> {
        let (Node::Broker(broker), newest) = (self.kernel.machine(node)?, self.newest_image()?) else { return None };
        Images::behind(node, broker.image()?, newest, self.plan.expect.eventually.in_sync_within?, &self.names)
    }

    fn consumer_behind(
        &self,
        node: NodeId,
        own: &Consumer,
        ends: &IndexedMap<TopicIdPartition, i64>,
    ) -> Option<Behind> {
        let (observer, machine) = (self.kernel.observer(), self.kernel.machine(node)?);
        let topic = self.plan.topics.iter().find(|topic| topic.name == own.topic)?;
        // The auditor has not waited for the transactions of a test's applications or of a user's program.
        let has_other_writers = !self.test.apps.is_empty() || self.serving().is_some() || self.embedded().is_some();
        if own.isolation == Isolation::ReadCommitted && has_other_writers && !build::has_transactions(self.plan) {
            return None;
        }
        let numbers = match &own.partitions {
            Partitions::All => (0..topic.partitions).collect(),
            Partitions::These(these) => these.clone(),
        };
        numbers.into_iter().enumerate().find_map(|(index, number)| {
            let id = TopicIdPartition { topic: *self.faults.ids.get(own.topic.as_str())?, partition: number as i32 };
            let reading =
                |node| observer.calls.client(node).and_then(|one| one.reads.get(&id)).copied().unwrap_or_default();
            let end = reading(self.nodes.auditor).next?.min(*ends.get(&id)?);
            let reading = reading(node);
            // The library's position counts only where it may rightly have passed the last record.
            let may_skip = reading.next.is_none() && own.from != From::Earliest
                || reading.was_reset
                || topic.cleanup.compacts()
                || cluster::of(&self.kernel).committed(&self.kernel, id).0 > 0;
            let position = if let Node::Consumer(app) = machine { app.position(index) } else { reading.position };
            let (skipped_to, timeout) = (position.filter(|_| may_skip), own.request_timeout.times(2));
            self.recovery().consumer_behind(node, (id, end), reading.next, skipped_to, timeout)
        })
    }

    fn member_behind(&self, node: NodeId, group: &Group) -> Option<Behind> {
        let is_checked = match self.kernel.machine(node)? {
            Node::Listener(listener) => listener.failed().is_none(),
            Node::Member(member) => member.failed().is_none(),
            // The heartbeats of a test's own client are not seen.
            _ => self.attachment().is_some(),
        };
        let last = self.kernel.observer().calls.client(node).and_then(|client| client.last_heartbeat);
        let timeout = group.request_timeout.times(2) + self.plan.expect.eventually.group_within;
        self.recovery()
            .member_behind(node, last.map(|last| last + group.session_timeout), timeout)
            .filter(|_| is_checked)
    }

    /// A driven producer reports that itself.
    fn producer_behind(&self, node: NodeId) -> Option<Behind> {
        let Node::Producer(_) = self.kernel.machine(node)? else { return None };
        let pending = self.kernel.observer().calls.client(node)?.pending.len() as u64;
        self.recovery().producer_behind(node, pending)
    }
}
