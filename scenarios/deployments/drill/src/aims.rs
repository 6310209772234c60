//! The partitions at which failures aim.

use std::collections::BTreeMap;

use tribunal_common::FlushPolicy;
use tribunal_contract::StableSort;
use tribunal_language::{Acks, Aspect, Scenario, Topic};
use tribunal_reports::Outage;
use tribunal_reports::words::count;

use crate::causes::Cause;
use crate::load::weak_acks;
use crate::placement::Placement;

/// The weakest of the partitions to which the failure of a broker does the same.
pub(crate) struct Aim<'s> {
    pub(crate) topic: &'s Topic,
    index: u32,
    pub(crate) replicas: u32,
    /// Whether all its replicas may be on ephemeral storage.
    is_ephemeral: bool,
    /// None if the controller places it.
    placement: Option<Placement<'s>>,
}

/// A partition, by its index in the runs.
#[derive(Clone, PartialEq)]
pub(crate) struct Partition {
    pub(crate) topic: String,
    pub(crate) index: u32,
}

impl Partition {
    /// The partition as a fault's target names it.
    pub(crate) fn in_scenario(&self) -> tribunal_language::Partition {
        tribunal_language::Partition { topic: self.topic.clone(), index: self.index }
    }

    pub(crate) fn is(&self, outage: &Outage) -> bool {
        outage.topic == self.topic && outage.partition == self.index as i32
    }
}

/// The settings of a topic that decide what a failure does to a partition with so many replicas.
fn durability(
    scenario: &Scenario,
    topic: &Topic,
    replicas: u32,
) -> (u32, u32, bool, Option<FlushPolicy>, Option<Acks>) {
    (replicas, topic.min_insync.min(replicas), topic.unclean_election, topic.flush, weak_acks(scenario, &topic.name))
}

/// Whether failures do the same to both topics.
pub(crate) fn is_same_kind(scenario: &Scenario, a: &Topic, b: &Topic) -> bool {
    durability(scenario, a, a.replication) == durability(scenario, b, b.replication)
}

/// One partition of each kind, the one with the fewest spare replicas first.
pub(crate) fn all(scenario: &Scenario) -> Vec<Aim<'_>> {
    let mut kinds: Vec<Aim<'_>> = Vec::new();
    let kind = |aim: &Aim<'_>| (durability(scenario, aim.topic, aim.replicas), aim.is_ephemeral);
    for aim in scenario.topics.iter().flat_map(|topic| of_topic(scenario, topic)) {
        match kinds.iter_mut().find(|known| kind(known) == kind(&aim)) {
            Some(known) if aim.placement.is_some() && aim.placement < known.placement => *known = aim,
            Some(_) => {}
            None => kinds.push(aim),
        }
    }
    kinds.stable_sort_by_key(|aim| (aim.replicas.saturating_sub(aim.topic.min_insync), aim.replicas));
    kinds
}

/// One partition for each placement.
fn of_topic<'s>(Scenario { cluster, .. }: &'s Scenario, topic: &'s Topic) -> Vec<Aim<'s>> {
    let ephemeral = cluster.ephemeral_brokers();
    let Some(lists) = cluster.replicas_of(&topic.name) else {
        let is_ephemeral = ephemeral.len() >= topic.replication as usize;
        return vec![Aim { topic, index: 0, replicas: topic.replication, is_ephemeral, placement: None }];
    };
    let mut first = BTreeMap::new();
    (0..).zip(lists).for_each(|(index, list)| _ = first.entry(Placement::of(cluster, list)).or_insert((index, list)));
    let aims = first.into_iter().map(|(placement, (index, list))| {
        let is_ephemeral = list.iter().all(|id| ephemeral.contains(id));
        Aim { topic, index, replicas: list.len() as u32, is_ephemeral, placement: Some(placement) }
    });
    aims.collect()
}

impl Aim<'_> {
    pub(crate) fn partition(&self) -> Partition {
        Partition { topic: self.topic.name.clone(), index: self.index }
    }

    /// Whether every broker leads a partition of its kind.
    pub(crate) fn is_everywhere(&self, scenario: &Scenario) -> bool {
        self.placement.is_none() && self.topic.partitions >= scenario.cluster.brokers
    }

    /// Its topic in a title. The name of an example would mean nothing to the user.
    pub(crate) fn called(&self, scenario: &Scenario) -> String {
        match scenario.cluster.deployment.iter().any(|known| known.assumed.contains(&Aspect::Topics)) {
            _ if self.replicas < self.topic.replication => {
                format!("{} ({})", self.topic.name, count(self.replicas.into(), "replica"))
            }
            true if self.replicas > 1 => "a replicated topic".to_owned(),
            true => "a topic".to_owned(),
            false => self.topic.name.clone(),
        }
    }

    /// The losses that its settings allow, each of which needs its own sequence of faults.
    pub(crate) fn losses(&self, scenario: &Scenario) -> impl Iterator<Item = Cause> + use<> {
        let (topic, is_replicated) = (self.topic, self.replicas > 1);
        let all = [
            (Cause::OneReplica, !is_replicated),
            (Cause::WeakAcks, is_replicated && weak_acks(scenario, &topic.name).is_some()),
            (Cause::UncleanElections, is_replicated && topic.unclean_election),
            (Cause::MinInsyncOne, is_replicated && topic.min_insync == 1),
            (Cause::EphemeralStorage, self.is_ephemeral),
        ];
        all.into_iter().filter_map(|(cause, is_allowed)| is_allowed.then_some(cause))
    }
}
