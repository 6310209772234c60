//! After the healing, the workloads' own clients must work again. The prober and the auditor are new, so they cannot show that.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::internal::{Consumer, From, Group, Isolation, Partitions, Workload};
use tribunal_model::{Property, Violation};
use tribunal_reports::words::count;

use super::{Run, STEP};
use crate::build;
use crate::node::Node;

/// A client, or with `protocol_rules` a broker, that has not caught up.
#[derive(PartialEq)]
struct Behind {
    node: NodeId,
    partition: Option<TopicIdPartition>,
    /// The predicate of a sentence. It changes while the client makes progress.
    state: String,
    /// How long the client may wait for a request from before the healing.
    timeout: Span,
}

impl Run<'_> {
    /// Waits until every client has caught up with these ends, which the auditor has read, and reports one that stands still.
    pub(super) async fn await_clients(&mut self, ends: &[(TopicIdPartition, i64)], limit: Time) {
        let (mut last, mut since) = (None, self.kernel.now());
        while let Some(behind) = self.first_behind(ends) {
            let now = self.kernel.now();
            if last.as_ref() != Some(&behind) {
                since = now;
            }
            let within = self.plan.expect.eventually.consume_within + behind.timeout;
            if now >= since.min(limit) + within {
                let (name, waited) = (self.names.of_node(behind.node), now.since(self.ending.healed.unwrap_or(since)));
                let detail =
                    format!("{name} {}, {:.1} s after the cluster was healed", behind.state, waited.as_secs_f64());
                let (property, partition, node) = (Property::NoProgress, behind.partition, Some(behind.node));
                return self.extra.push(Violation {
                    property,
                    partition,
                    at: now,
                    node,
                    detail,
                    cause: Vec::new(),
                    subjects: Vec::new(),
                });
            }
            last = Some(behind);
            self.run_to(self.until.map_or(now + STEP, |until| (now + STEP).min(self.zero + until))).await;
            if self.kernel.stop().is_some() || self.is_cut_short() {
                return;
            }
            self.faults.revive_all(&mut self.kernel);
        }
    }

    fn first_behind(&self, ends: &[(TopicIdPartition, i64)]) -> Option<Behind> {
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

    /// A cluster serves without one of its brokers, and the bounds of the ISR cover only the scenario's topics.
    fn broker_behind(&self, node: NodeId) -> Option<Behind> {
        let (Node::Broker(broker), newest) = (self.kernel.machine(node)?, self.newest_image()?) else { return None };
        let (id, applied) = (node.0 as i32, broker.image()?.offset());
        let (partition, state) = if applied < newest.offset() {
            (None, format!("has applied the metadata only to offset {applied}"))
        } else if !newest.broker(id)?.is_active() {
            (None, "is fenced or shutting down".to_owned())
        } else {
            let mut own = newest.partitions().filter(|(_, known)| known.has_leader() && known.replicas.contains(&id));
            let (partition, _) = own.find(|(_, known)| !known.isr.contains(&id))?;
            (Some(partition), format!("is not in the ISR of {}", self.names.of_partition(partition)))
        };
        Some(Behind { node, partition, state, timeout: self.plan.expect.eventually.in_sync_within? })
    }

    fn consumer_behind(&self, node: NodeId, own: &Consumer, ends: &[(TopicIdPartition, i64)]) -> Option<Behind> {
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
            let end = ends.iter().find(|(of, _)| *of == id)?.1.min(reading(self.nodes.auditor).next?);
            let reading = reading(node);
            // The library's position counts only where it may rightly have passed the last record.
            let may_skip = reading.next.is_none() && own.from != From::Earliest
                || reading.was_reset
                || topic.cleanup.compacts()
                || observer.cluster.committed(&self.kernel, id).0 > 0;
            let position = if let Node::Consumer(app) = machine { app.position(index) } else { reading.position };
            (reading.next.max(position.filter(|_| may_skip)) < Some(end)).then(|| {
                let place = self.names.of_partition(id);
                let state = match reading.next {
                    Some(next) => format!("has read {place} only to offset {next} of {end}"),
                    None => format!("has read nothing of {place}"),
                };
                Behind { node, partition: Some(id), state, timeout: own.request_timeout.times(2) }
            })
        })
    }

    /// The other members take over the partitions of one that never rejoins, so its group catches up without it.
    fn member_behind(&self, node: NodeId, group: &Group) -> Option<Behind> {
        let is_checked = match self.kernel.machine(node)? {
            Node::Listener(listener) => listener.failed().is_none(),
            Node::Member(member) => member.failed().is_none(),
            // The heartbeats of a test's own client are not seen.
            _ => self.attachment().is_some(),
        };
        let last = self.kernel.observer().calls.client(node).and_then(|client| client.last_heartbeat);
        (is_checked && last.is_none_or(|last| last + group.session_timeout < self.kernel.now())).then(|| Behind {
            node,
            partition: None,
            state: "has no session with its coordinator".to_owned(),
            timeout: group.request_timeout.times(2) + self.plan.expect.eventually.group_within,
        })
    }

    /// A driven producer reports that itself.
    fn producer_behind(&self, node: NodeId) -> Option<Behind> {
        let Node::Producer(_) = self.kernel.machine(node)? else { return None };
        let pending = self.kernel.observer().calls.client(node)?.pending.len() as u64;
        (pending > 0).then(|| Behind {
            node,
            partition: None,
            state: format!("has no outcome for {}", count(pending, "send")),
            timeout: Span::ZERO,
        })
    }
}
