//! The records that each new leader lacked.

use std::ops::Range;

use tribunal_common::{ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};

use super::Records;
use crate::{Excuse, Names, Property, RunEvent, Seen, Truth, Violation};

#[derive(Debug, Default)]
pub(super) struct Losses {
    weak: Vec<NodeId>,
    partitions: SortedMap<TopicIdPartition, Partition>,
}

#[derive(Debug, Default)]
struct Partition {
    /// The offsets that were written in each leader epoch.
    written: SortedMap<i32, Range<i64>>,
    elections: Vec<Election>,
    /// By leader epoch: when an unclean election happened, when all replicas were in sync again, and the excuse for it.
    unclean: SortedMap<i32, (Time, Option<Time>, Excuse)>,
    weakly_acknowledged: SortedSet<i64>,
    /// The offsets that were compacted elsewhere before a replica had them.
    missed: Vec<(NodeId, Time, Range<i64>)>,
    /// The end of the furthest compaction.
    cleaned: i64,
    /// The offsets that readers were reset to.
    resets: Vec<(Time, i64)>,
}

#[derive(Debug)]
struct Election {
    at: Time,
    node: NodeId,
    epoch: i32,
    end: i64,
    /// The epoch of the leader's last batch, if it has one.
    last_epoch: Option<i32>,
}

impl Partition {
    /// The offsets of earlier epochs that a leader did not have.
    fn lacked(&self, election: &Election) -> impl Iterator<Item = Range<i64>> {
        self.written
            .range(..election.epoch)
            .map(|(epoch, all)| {
                if election.last_epoch.is_some_and(|last| last < *epoch) {
                    all.clone()
                } else {
                    election.end.max(all.start)..all.end
                }
            })
            .filter(|lost| !lost.is_empty())
    }

    /// The elected replica may fail before it leads, and pass its log on in a later epoch.
    fn is_unclean(&self, election: &Election, rule: Excuse) -> bool {
        self.unclean.range(..=election.epoch).next_back().is_some_and(|(epoch, (.., own))| {
            *own == rule && self.elections.iter().all(|other| !(*epoch..election.epoch).contains(&other.epoch))
        })
    }
}

impl Election {
    fn text(&self, id: TopicIdPartition, names: &Names) -> String {
        format!(
            "{} leads {} from {} s with log end {}",
            names.of_node(self.node),
            names.of_partition(id),
            names.seconds(self.at),
            self.end
        )
    }
}

impl Losses {
    pub(super) fn new(weak: Vec<NodeId>) -> Losses {
        Losses { weak, ..Losses::default() }
    }

    pub(super) fn observe(&mut self, &Seen { at, node, obs, truth, .. }: &Seen<'_>) {
        match obs {
            Obs::Appended { log, batch, .. } => {
                let all = self
                    .partitions
                    .entry(*log)
                    .or_default()
                    .written
                    .entry(batch.epoch)
                    .or_insert(batch.base..batch.base);
                all.end = all.end.max(batch.last + 1);
            }
            &Obs::LeaderStarted { partition, epoch, end } => {
                let last_epoch =
                    truth.partition(partition).and_then(|known| Some(known.replica(node)?.log.last()?.mark.epoch));
                self.partitions.entry(partition).or_default().elections.push(Election {
                    at,
                    node,
                    epoch,
                    end,
                    last_epoch,
                });
            }
            Obs::PartitionCommitted { state, .. } => {
                let unclean = &mut self.partitions.entry(state.partition).or_default().unclean;
                if state.unclean {
                    unclean.entry(state.leader_epoch).or_insert((at, None, Excuse::UncleanElection));
                } else if !unclean.contains_key(&state.leader_epoch)
                    && truth
                        .partition(state.partition)
                        .is_some_and(|known| known.is_unsafe_election(state.leader_epoch))
                {
                    unclean.insert(state.leader_epoch, (at, None, Excuse::RaisedMinInsync));
                } else if state.isr.len() == state.replicas.len() {
                    unclean.range_mut(..=state.leader_epoch).for_each(|(_, (_, until, _))| _ = until.get_or_insert(at));
                }
            }
            Obs::LogCleaned { log, to, .. } => {
                let replicas = truth.partition(*log).into_iter().flat_map(|known| {
                    known.replicas().filter_map(|(other, replica)| {
                        Some((other, at, replica.log.common_end(&known.replica(node)?.log)..*to))
                    })
                });
                let known = self.partitions.entry(*log).or_default();
                known.cleaned = known.cleaned.max(*to);
                known.missed.extend(replicas.filter(|(.., offsets)| !offsets.is_empty()));
            }
            // A power loss can take a replica back behind what others have compacted.
            Obs::FollowerStarted { partition, .. } | Obs::FollowerTruncated { partition, .. } => {
                let known = self.partitions.entry(*partition).or_default();
                known.missed.extend(
                    Some((node, at, truth.log_end(*partition, node)..known.cleaned))
                        .filter(|(.., offsets)| !offsets.is_empty()),
                );
            }
            Obs::Client(ClientObs::Acknowledged { partition, offset, .. }) if self.weak.contains(&node) => {
                _ = self.partitions.entry(*partition).or_default().weakly_acknowledged.insert(*offset)
            }
            Obs::Client(ClientObs::Reset { partition, offset, .. }) => {
                self.partitions.entry(*partition).or_default().resets.push((at, *offset))
            }
            _ => {}
        }
    }

    pub(super) fn unreplicated(&self, (id, offset, _): Records, names: &Names) -> Option<String> {
        let known = self.partitions.get(&id).filter(|known| known.weakly_acknowledged.contains(&offset))?;
        Some(known.elections.iter().find(|one| known.lacked(one).any(|lost| lost.contains(&offset)))?.text(id, names))
    }

    pub(super) fn unclean(
        &self,
        rule: Excuse,
        (id, first, last): Records,
        property: Property,
        names: &Names,
    ) -> Option<String> {
        let known = self.partitions.get(&id)?;
        let covers = |one: &&Election| {
            // A member that was beyond the new end reads again from where it is reset to.
            let reset = known
                .resets
                .iter()
                .filter(|(at, _)| *at >= one.at && property == Property::GroupRepeated)
                .map(|(_, to)| *to)
                .min();
            known.is_unclean(one, rule)
                && known.lacked(one).any(|lost| first < lost.end && last >= lost.start.min(reset.unwrap_or(i64::MAX)))
        };
        Some(known.elections.iter().find(covers)?.text(id, names))
    }

    pub(super) fn diverged(&self, rule: Excuse, id: TopicIdPartition, at: Time, names: &Names) -> Option<String> {
        let (epoch, (since, ..)) =
            self.partitions.get(&id)?.unclean.iter().find(|(_, (since, until, own))| {
                *own == rule && *since <= at && until.is_none_or(|until| at <= until)
            })?;
        Some(format!(
            "{} gets the leader of epoch {epoch} from outside its ISR at {} s",
            names.of_partition(id),
            names.seconds(*since)
        ))
    }

    pub(super) fn compacted_away(&self, (id, offset, _): Records, names: &Names) -> Option<String> {
        let known = self.partitions.get(&id)?;
        let (node, at, offsets) = known.missed.iter().find(|(node, at, offsets)| {
            offsets.contains(&offset) && known.elections.iter().any(|one| one.node == *node && one.at >= *at)
        })?;
        Some(format!(
            "{} is compacted to offset {} at {} s, when {} has it to {}",
            names.of_partition(id),
            offsets.end,
            names.seconds(*at),
            names.of_node(*node),
            offsets.start
        ))
    }
}

/// The event that lets an eligible leader replica lack committed records.
pub(super) fn unsafely_eligible(violation: &Violation, truth: &Truth) -> Option<String> {
    let id = violation.partition.filter(|_| violation.property == Property::ElrHoldsHighWatermark)?;
    truth.partition(id)?.is_unsafely_eligible(violation.node?).then(|| RunEvent::StaleMinInsync(id).text(truth.names()))
}
