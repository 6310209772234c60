//! served-in-time: what a producer sends to a partition that can be written to is acknowledged, or refused, within a bound.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tribunal_common::{ClientKind, ClientObs, TopicIdPartition};
use tribunal_contract::{NodeId, Span, Time};
use tribunal_protocol::Uuid;

use super::{Limits, Look, Scene, TopicFacts, violation};
use crate::truth::QUORUM;
use crate::{Property, Violation};

/// The records of one producer whose outcome is open.
#[derive(Clone, Debug, Default)]
struct Open {
    /// The number of the first record in `records`.
    first: u64,
    /// The partition of each record; none if its outcome is known.
    records: VecDeque<Option<TopicIdPartition>>,
    /// For each partition: the number of open records, and the time since which none got an outcome.
    partitions: BTreeMap<TopicIdPartition, (u32, Time)>,
}

impl Open {
    fn send(&mut self, at: Time, id: u64, partition: TopicIdPartition) {
        if id != self.first + self.records.len() as u64 {
            // A producer that restarts numbers its records anew.
            *self = Open { first: id, ..Open::default() };
        }
        self.records.push_back((partition.partition >= 0).then_some(partition));
        if partition.partition >= 0 {
            self.partitions.entry(partition).or_insert((0, at)).0 += 1;
        }
    }

    fn end(&mut self, at: Time, id: u64) {
        let place = id.checked_sub(self.first).and_then(|place| self.records.get_mut(place as usize));
        let Some(partition) = place.and_then(Option::take) else { return };
        while self.records.front().is_some_and(Option::is_none) {
            self.records.pop_front();
            self.first += 1;
        }
        let Some((open, since)) = self.partitions.get_mut(&partition) else { return };
        (*open, *since) = (*open - 1, at);
        if *open == 0 {
            self.partitions.remove(&partition);
        }
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Clients {
    open: BTreeMap<NodeId, Open>,
    transactional: BTreeSet<NodeId>,
    /// The time after which a producer of an application sends again what was lost. The bound allows for the scenario's own
    /// producers already.
    resends_after: BTreeMap<NodeId, Span>,
}

impl Clients {
    #[inline]
    pub(super) fn observe(&mut self, at: Time, node: NodeId, obs: &ClientObs) {
        match *obs {
            ClientObs::Send { .. } if !self.transactional.is_empty() && self.transactional.contains(&node) => {}
            ClientObs::Send { id, partition, .. } => self.open.entry(node).or_default().send(at, id, partition),
            // A transaction needs its coordinator too, whose replicas are not looked at.
            ClientObs::TransactionBegun { .. } => {
                self.transactional.insert(node);
                self.open.remove(&node);
            }
            ClientObs::Opened(ClientKind::Producer { resends_after, .. }) => {
                self.resends_after.insert(node, resends_after);
            }
            ClientObs::Acknowledged { id, .. } | ClientObs::Failed { id, .. } => {
                if let Some(open) = self.open.get_mut(&node) {
                    open.end(at, id);
                    // What was sent to a topic that has been recreated since is acknowledged by its successor.
                    if let ClientObs::Acknowledged { partition, .. } = obs
                        && let Some((_, since)) = open.partitions.get_mut(partition)
                    {
                        *since = at;
                    }
                }
            }
            _ => {}
        }
    }

    /// Forgets a client that has ended.
    pub(super) fn ended(&mut self, node: NodeId) {
        self.open.remove(&node);
    }

    pub(super) fn look<S: Scene>(
        &mut self,
        look: &Look<'_, S>,
        limits: &Limits,
        topics: &BTreeMap<Uuid, TopicFacts>,
        found: &mut Vec<Violation>,
    ) {
        for partition in &look.truth.partitions[QUORUM + 1..] {
            let waits = |open: &Open| {
                let (_, since) = open.partitions.get(&partition.id)?;
                (look.now.since(*since) > limits.acknowledge).then_some(*since)
            };
            // A record may be lost several times, as the bound assumes of all producers.
            let bound = |node: &NodeId| {
                limits.acknowledge + self.resends_after.get(node).map_or(Span::ZERO, |after| after.times(5))
            };
            for (&producer, since) in self.open.iter().filter_map(|(node, open)| Some((node, waits(open)?))) {
                let Some((_, state)) = partition.state.as_ref().filter(|_| !partition.removed) else { continue };
                let leader = u32::try_from(state.leader).ok().map(NodeId);
                let names = &look.truth.names;
                let (called, who) = (names.of_partition(partition.id), names.of_node(producer));
                let Some(led) = partition.reigns.last().filter(|reign| Some(reign.node) == leader) else {
                    // Whoever is in the ISR or eligible can lead at once.
                    let able =
                        leader.into_iter().chain(state.isr.iter().chain(&state.elr).map(|&id| NodeId(id as u32)));
                    let calm = able.filter_map(|node| Some((look.calm_with_controller([node, producer])?, node))).min();
                    let Some((calm, node)) = calm.filter(|_| !partition.awaits_unclean_leader) else { continue };
                    let lasts = look.now.since(calm.max(since));
                    if lasts > limits.acknowledge + limits.unfence {
                        let able = names.of_node(node);
                        let detail = format!(
                            "{called}: {who} has had nothing acknowledged for {lasts:?}, because nobody leads, and nothing has \
                             disturbed {able}, which could"
                        );
                        found.push(violation(Property::ServedInTime, Some(partition.id), look.now, producer, detail));
                    }
                    continue;
                };
                let min_insync = look.min_insync(topics, led.node, partition.id);
                if state.isr.len() < min_insync.min(state.replicas.len()) {
                    continue;
                }
                let nodes = state.isr.iter().map(|&id| NodeId(id as u32)).chain([led.node, producer]);
                let Some(calm) = look.calm_with_controller(nodes) else { continue };
                // Until then the records may have waited for a replica that was disturbed.
                let lasts = look.now.since(calm.max(since).max(led.at).max(partition.shrunk_at));
                if lasts <= bound(&producer) {
                    continue;
                }
                let (leader, isr) = (names.of_node(led.node), names.of_brokers(&state.isr));
                let detail = format!(
                    "{called}: {who} has had nothing acknowledged for {lasts:?}, and nothing has disturbed it, the leader \
                     {leader} and the ISR ({isr})"
                );
                found.push(violation(Property::ServedInTime, Some(partition.id), look.now, producer, detail));
            }
        }
    }
}
