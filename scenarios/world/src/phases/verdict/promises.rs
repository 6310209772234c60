//! What the clients and the topics of a run promise, by which its history is judged.

use std::collections::BTreeMap;

use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Acks, Consumer, From, Group, Isolation, Partitioner, Plan, Topic, Workload};
use tribunal_model::{Begin, Pipeline, Promises, Property};
use tribunal_protocol::{Str, Uuid};

use crate::checks::service;
use crate::phases::Run;
use crate::plans::producers;

/// The cycles of dependencies between transactions. They are searched only if the scenario names one.
const CYCLES: [Property; 8] = [
    Property::G0,
    Property::G0Process,
    Property::G0Realtime,
    Property::G1c,
    Property::G1cProcess,
    Property::G1cRealtime,
    Property::GSingle,
    Property::G2Item,
];

impl Run<'_> {
    /// The promises of the plan's workloads and topics, and of the clients that applications and programs have opened.
    /// Also gives those clients their names.
    pub(super) fn promises(&mut self) -> Promises {
        let mut promises = self.promises_of_plan();
        self.exempt_unordered_producers(&mut promises);
        if self.checks_readers() {
            self.add_readers_of_plan(&mut promises);
            self.add_readers_of_programs(&mut promises);
        }
        let observer = self.kernel.observer();
        observer.clients.promise(&mut promises);
        if let Some(reported) = &observer.outside.reported {
            reported.clients.promise(&mut promises);
        }
        observer.clients.name(&mut self.names);
        let topics = service::topics(self.plan, &self.faults.ids);
        promises.kept = topics.into_iter().filter_map(|(id, facts)| Some((id, facts.kept?))).collect();
        promises
    }

    /// The promises that follow from the plan, and from how far the final reads have come.
    fn promises_of_plan(&self) -> Promises {
        let mut promises = Promises {
            final_polls: self.ending.audited,
            final_ends_at: self.ending.final_ends_at,
            auditor: self.ending.audited.then_some(self.nodes.auditor),
            idempotent: self.nodes.idempotent.clone(),
            renewed: self.faults.renewed.clone(),
            compacted: compacted(self.plan, &self.faults.ids),
            read_committed: self.nodes.read_committed.clone(),
            cycles: CYCLES.iter().any(|property| self.plan.expect.names(*property)),
            pipelines: pipelines(self.plan, &self.faults.ids, self.ending.is_stuck),
            ..Promises::default()
        };
        self.add_order_of_producers(&mut promises);
        self.add_beginnings_of_readers(&mut promises);
        promises
    }

    /// Adds the producers that may rely on the order of their records, and those that partition by key.
    fn add_order_of_producers(&self, promises: &mut Promises) {
        // Nodes are numbered in the order of the workloads. A producer with an outbox runs as an application.
        let mut nodes = self.nodes.producers.iter();
        for producer in producers(self.plan).filter(|producer| producer.outbox.is_none()) {
            let retries_keep_order = producer.is_idempotent() || producer.max_in_flight == 1;
            let is_ordered = producer.acks == Acks::All && producer.transactional_id.is_none() && retries_keep_order;
            for &node in nodes.by_ref().take(producer.clients as usize) {
                if is_ordered {
                    promises.ordered.insert(node);
                }
                if producer.partitioner == Partitioner::Key {
                    promises.keyed.insert(node);
                }
            }
        }
    }

    /// Adds where each consumer begins, and which readers go to the earliest offset when theirs is out of range.
    fn add_beginnings_of_readers(&self, promises: &mut Promises) {
        // Nodes are numbered in the order of the workloads.
        let mut nodes = self.nodes.consumers.iter();
        for workload in &self.plan.workloads {
            match workload {
                Workload::Consumer(consumer) => {
                    for &node in nodes.by_ref().take(consumer.clients as usize) {
                        if matches!(consumer.from, From::Earliest | From::MaxTimestamp) {
                            promises.to_earliest.insert(node);
                        }
                        promises.begins.insert(node, self.beginning(node, consumer));
                    }
                }
                Workload::Group(Group { group, from: From::Earliest, .. }) => {
                    let same_group = self.nodes.groups.iter().filter(|(name, _)| name == group);
                    promises.to_earliest.extend(same_group.flat_map(|(_, members)| members));
                }
                Workload::Group(_) | Workload::Producer(_) | Workload::Registry(_) => {}
            }
        }
        promises.to_earliest.extend(promises.auditor);
    }

    /// The time at which the consumer on this node asks for its first offset, and the place in the log that it must get.
    fn beginning(&self, node: NodeId, consumer: &Consumer) -> (Time, Begin) {
        let asked = self.zero + consumer.start;
        let begin = match consumer.from {
            From::Earliest => Begin::Earliest,
            // The end of what a reader of committed records may read is the last stable offset.
            _ if consumer.isolation == Isolation::ReadCommitted => Begin::Stable,
            From::Latest => Begin::Latest,
            From::MaxTimestamp => Begin::MaxTimestamp,
            From::ByDuration(age) => {
                let clock_ahead = self.kernel.clock(node).since(self.kernel.now());
                Begin::Time((asked + clock_ahead).as_millis() - age.as_millis() as i64)
            }
        };
        (asked, begin)
    }

    /// Takes back the promise of order for the producers whose client library makes none.
    fn exempt_unordered_producers(&mut self, promises: &mut Promises) {
        let Some(attachment) = self.attachment() else { return };
        for node in &attachment.facts().borrow().unordered {
            promises.ordered.remove(node);
            self.kernel.observer_mut().checks.history.note_unordered_producer(*node);
        }
    }

    /// Whether anybody asks which records the readers have skipped or read twice.
    fn checks_readers(&self) -> bool {
        self.output.wants_answer
            || self.plan.cluster.predicts_kafka()
            || self.plan.expect.names(Property::ReaderSkipped)
    }

    /// Adds the plan's consumers, and the members of its groups except share groups.
    fn add_readers_of_plan(&self, promises: &mut Promises) {
        promises.readers.extend(self.nodes.consumers.iter().map(|node| (*node, None)));
        for (group, members) in &self.nodes.groups {
            let mut share_groups = self.plan.workloads.iter().filter_map(Workload::share_group);
            let is_share_group = share_groups.any(|(shared, _)| shared.group == *group);
            if !is_share_group {
                promises.readers.extend(members.iter().map(|node| (*node, Some(group.clone()))));
            }
        }
    }

    /// Adds the readers of programs and applications. Unlike those of the plan, they may seek.
    fn add_readers_of_programs(&mut self, promises: &mut Promises) {
        let mut readers = std::mem::take(&mut self.served.results.readers);
        for (node, group) in self.kernel.observer().clients.readers() {
            readers.entry(node).or_insert(group);
        }
        promises.seeking.extend(readers.keys().filter(|node| !promises.readers.contains_key(node)));
        promises.readers.extend(readers);
    }
}

/// The groups that write a record for each that they read. What a stuck group has not written yet is not lost.
fn pipelines(plan: &Plan, ids: &BTreeMap<Str, Uuid>, is_stuck: bool) -> Vec<Pipeline> {
    let pipeline = |workload: &Workload| match workload {
        Workload::Group(group) => {
            let to = group.to.as_ref()?;
            let from = group.topics.iter().filter_map(|topic| ids.get(topic.as_str()).copied()).collect();
            let reads_all = group.from == From::Earliest && !is_stuck;
            Some(Pipeline { name: group.group.clone(), from, reads_all, to: *ids.get(to.as_str())? })
        }
        _ => None,
    };
    plan.workloads.iter().filter_map(pipeline).collect()
}

/// The compacted topics, with the time for which a tombstone stays at least. Brokers judge it by their own clocks.
fn compacted(plan: &Plan, ids: &BTreeMap<Str, Uuid>) -> BTreeMap<Uuid, Span> {
    let skew = 2 * plan.cluster.clock_skew.as_nanos();
    let lives = |topic: &Topic| {
        let lives = topic.tombstones_live()?.as_nanos();
        let sure = lives.saturating_sub(skew);
        Some((*ids.get(topic.name.as_str())?, Span::from_nanos(sure)))
    };
    plan.topics.iter().filter_map(lives).collect()
}
