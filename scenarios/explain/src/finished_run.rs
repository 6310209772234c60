//! The input of an explanation, and lookups in it.

use tribunal_common::{FlushPolicy, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_language::{Action, Assignment, Group, Plan, Producer, Topic, Workload};
use tribunal_model::{LostRecords, Measured, Names, Violation, Wait};
use tribunal_reports::words::spell_brokers;
use tribunal_sim::Saturation;

use crate::evidence::{Events, Happened, LibraryEvidence, LibraryMessages, Measures};

/// What is known of a run that has ended. It is plain data, which any world can fill in.
pub struct FinishedRun<'r> {
    /// The plan that has run.
    pub plan: &'r Plan,
    /// The names of its nodes and topics.
    pub names: &'r Names,
    /// The time at which the workload began.
    pub zero: Time,
    /// The time at which the run ended.
    pub end: Time,
    /// The few events that every run keeps.
    pub events: &'r Events,
    /// The times in which a link or a machine has used all its bandwidth.
    pub saturations: &'r [Saturation],
    /// Every observation, if the run was recorded whole, and else none.
    pub record: &'r [(Time, NodeId, Obs)],
    /// The faults that happened, in the order of time.
    pub faults: &'r [Happened],
    /// The last state of each partition.
    pub partitions: &'r std::collections::BTreeMap<TopicIdPartition, PartitionState>,
    /// Each producer's node, with its workload.
    pub producers: &'r [(NodeId, &'r Producer)],
    /// The name of each group, with the nodes of its members.
    pub members: &'r [(String, Vec<NodeId>)],
    /// The `transaction.timeout.ms` of each group's members, by the group's name.
    pub transaction_timeouts: &'r SortedMap<&'r str, Span>,
    /// Whether any client writes in transactions.
    pub has_transactions: bool,
    /// Whether the brokers report their logs and decisions, which real ones do not.
    pub has_truth: bool,
    /// Where the reports of client libraries differ from their requests.
    pub libraries: &'r LibraryEvidence,
    /// The messages of the libraries' own errors.
    pub errors: &'r LibraryMessages,
    /// The figures that findings quote.
    pub measures: &'r Measures,
}

impl<'r> FinishedRun<'r> {
    /// What the plan has a fault do.
    pub(crate) fn action(&self, fault: &Happened) -> &'r Action {
        &self.plan.faults[fault.fault].action
    }

    /// The line of a fault in the scenario, if it has one.
    pub(crate) fn line(&self, fault: &Happened) -> Option<u32> {
        Some(self.plan.faults[fault.fault].line).filter(|line| *line > 0)
    }

    /// Whether an action holds up a broker's appends, even those that need no sync.
    pub(crate) fn holds_appends(&self, action: &Action) -> bool {
        let concerns_writes = match action {
            Action::StallDisk(stall) => stall.writes != Some(false),
            _ => action.delays_disk(),
        };
        concerns_writes && self.plan.cluster.predicts_kafka()
    }

    /// The partition of a violation with its lost records, if it has lost any.
    pub(crate) fn loss(&self, violation: &Violation) -> Option<(TopicIdPartition, &'r LostRecords)> {
        let id = violation.partition?;
        Some((id, self.measures.losses.get(&id)?))
    }

    /// The missed objective that a violation stands for, if it stands for one.
    pub(crate) fn missed(&self, violation: &Violation) -> Option<&'r Measured> {
        self.measures.missed.iter().find(|missed| missed.violation.as_ref() == Some(violation))
    }

    /// The longest time in which a partition acknowledged no write.
    pub(crate) fn longest_outage(&self) -> Option<Wait> {
        self.measures.waits.as_ref()?.outage
    }

    /// The longest time in which a record waited for its consumer.
    pub(crate) fn longest_stall(&self) -> Option<Wait> {
        self.measures.waits.as_ref()?.stall
    }

    /// The state of a partition just before `at`.
    pub(crate) fn state(&self, id: TopicIdPartition, at: Time) -> Option<&'r PartitionState> {
        match self.events.changes(id).find(|(changed, _)| *changed >= at) {
            Some((_, [before, _])) => Some(before),
            None => self.partitions.get(&id),
        }
    }

    /// Whether a broker has a replica of a partition just before `at`, or the partition's state is unknown.
    pub(crate) fn may_have_replica(&self, node: NodeId, id: TopicIdPartition, at: Time) -> bool {
        self.state(id, at).is_none_or(|state| state.replicas.contains(&(node.0 as i32)))
    }

    /// The plan's topic of a partition. Internal topics have none.
    pub(crate) fn topic(&self, id: TopicIdPartition) -> Option<&'r Topic> {
        self.plan.topics.iter().find(|topic| self.names.of_topic(id) == Some(&topic.name))
    }

    /// Whether each write to a partition waits for a sync.
    pub(crate) fn flushes(&self, id: TopicIdPartition) -> bool {
        self.topic(id).is_some_and(|topic| topic.flush.unwrap_or(self.plan.cluster.flush) == FlushPolicy::EveryWrite)
    }

    /// The `min.insync.replicas` of a partition at a time. A fault may have changed it.
    pub(crate) fn min_insync(&self, id: TopicIdPartition, at: Time) -> Option<u32> {
        if self.names.of_topic(id) == Some(Assignment::OFFSETS) {
            return Some(self.plan.cluster.offsets_min_insync);
        }
        let topic = self.topic(id)?;
        let altered = self.faults.iter().rev().find_map(|fault| match self.action(fault) {
            Action::AlterTopic(alter) if fault.began <= at && alter.topic == topic.name => alter.min_insync,
            _ => None,
        });
        Some(altered.unwrap_or(topic.min_insync))
    }

    /// Whether a partition is the one of `__consumer_offsets` that stores a group's offsets.
    pub(crate) fn stores_offsets_of(&self, id: TopicIdPartition, group: Option<&Group>) -> bool {
        let count = self.plan.cluster.offsets_partitions as i32;
        self.names.of_topic(id) == Some(Assignment::OFFSETS)
            && group.is_some_and(|group| tribunal_core::partition_of(&group.group, count) == id.partition)
    }

    pub(crate) fn producer(&self, node: NodeId) -> Option<&'r Producer> {
        self.producers.iter().find(|(own, _)| *own == node).map(|(_, producer)| *producer)
    }

    /// The groups among the plan's workloads.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &'r Group> + use<'r> {
        self.plan.workloads.iter().filter_map(|workload| match workload {
            Workload::Group(group) => Some(group),
            _ => None,
        })
    }

    pub(crate) fn group_named(&self, name: &str) -> Option<&'r Group> {
        self.groups().find(|group| group.group == name)
    }

    /// The name of the group of which a node is a member.
    pub(crate) fn membership(&self, node: NodeId) -> Option<&'r str> {
        self.members.iter().find(|(_, members)| members.contains(&node)).map(|(name, _)| name.as_str())
    }

    pub(crate) fn is_broker(&self, node: NodeId) -> bool {
        (1..=self.plan.cluster.brokers).contains(&node.0)
    }

    /// The name of a partition, or that of its topic if a record never got a partition.
    pub(crate) fn place(&self, id: TopicIdPartition) -> String {
        if id.partition < 0 {
            self.names.of_topic(id).unwrap_or("a topic").to_owned()
        } else {
            self.names.of_partition(id)
        }
    }

    /// The time that lies so many seconds after the workload's zero.
    pub(crate) fn time(&self, seconds: f64) -> Time {
        Time(self.zero.0.saturating_add_signed((seconds * 1e9).round() as i64))
    }

    /// The inverse of [`FinishedRun::time`].
    pub(crate) fn seconds(&self, at: Time) -> f64 {
        if at >= self.zero { at.since(self.zero).as_secs_f64() } else { -self.zero.since(at).as_secs_f64() }
    }

    /// A text with `broker 3` in place of `b3`, unless a topic or a group has that name.
    pub(crate) fn spelled(&self, text: &str) -> String {
        let topics = self.plan.topics.iter().map(|topic| topic.name.as_str());
        let groups = self.members.iter().map(|(group, _)| group.as_str());
        spell_brokers(text, &Vec::from_iter(topics.chain(groups)))
    }
}

pub(crate) fn just_before(at: Time) -> Time {
    Time(at.0.saturating_sub(1))
}
