//! The records that each new leader lacked.
//!
//! A record is known by its offset and the leader epoch in which it was written. An election names the records of earlier epochs
//! that were still in the log and that its leader lacks. It never names one that is written later at the same offset.

use std::ops::Range;

use tribunal_common::{BatchMark, ClientObs, Obs, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time, prefetch};

use super::{Records, UncleanElection};
use crate::offset_set::OffsetSet;
use crate::packed::{Packed, TimedOffset};
use crate::partition_map::PartitionMap;
use crate::{Excuse, Names, Property, RunEvent, Seen, Truth, Violation};

/// One record of a partition. An offset alone names none, because after a loss it is given to another.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    pub(crate) partition: TopicIdPartition,
    pub(crate) offset: i64,
    pub(crate) origin: Origin,
}

/// What tells a record from others at its offset.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Origin {
    /// It was sent at the first time, and a client knew its offset at the second.
    Seen { sent: Time, known: Time, producer: Option<NodeId> },
    /// It was written in this leader epoch.
    Epoch(i32),
    /// Nothing does, so it stands for any of them.
    Unknown,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Losses {
    weak: SortedSet<NodeId>,
    pub(super) tombstone_lives: SortedMap<String, Span>,
    partitions: PartitionMap<Partition>,
}

#[derive(Clone, Debug, Default)]
struct Partition {
    written: SortedMap<i32, Written>,
    /// What polled brokers have written as leaders before a poll has shown their epoch.
    unplaced: SortedMap<NodeId, Written>,
    /// The epoch of each polled replica's last batch.
    last_epochs: SortedMap<NodeId, i32>,
    elections: Vec<Election>,
    /// By leader epoch: when an unclean election happened, when all replicas were in sync again, and the excuse for it.
    unclean: SortedMap<i32, (Time, Option<Time>, Excuse)>,
    /// By leader epoch: what has permitted such an election, which can give it another excuse or none.
    permits: SortedMap<i32, UncleanElection>,
    weakly_acknowledged: OffsetSet,
    /// The offsets that were compacted elsewhere before a replica had them.
    missed: Vec<(NodeId, Time, Range<i64>)>,
    /// The end of the furthest compaction.
    cleaned: i64,
    /// The offsets that readers were reset to.
    resets: Vec<(Time, i64)>,
}

/// The records of one leader epoch.
#[derive(Clone, Debug)]
struct Written {
    start: i64,
    /// Each new end, with the time at which the first replica reached it.
    ends: Packed<TimedOffset, 2>,
}

#[derive(Clone, Debug)]
struct Election {
    at: Time,
    node: NodeId,
    epoch: i32,
    /// The log end with which the leader began is at least the first and at most the second. They differ only for polled brokers.
    least_end: i64,
    most_end: i64,
    /// The epoch of the leader's last batch, if that is known.
    last_epoch: Option<i32>,
    /// When each producer got its first acknowledgement from this leader or a later one.
    first_acknowledgements: SortedMap<NodeId, Time>,
}

impl Written {
    fn from(start: i64) -> Written {
        Written { start, ends: Packed::new() }
    }

    fn end(&self) -> i64 {
        self.ends.last().map_or(self.start, |end| end.offset)
    }

    fn add(&mut self, at: Time, batch: &BatchMark) {
        if batch.last >= self.end() {
            self.ends.push(TimedOffset { offset: batch.last + 1, at });
        }
    }

    fn time_of(&self, offset: i64) -> Option<Time> {
        let end = self.ends.first_after(|end| end.offset <= offset)?;
        (self.start <= offset).then_some(end.at)
    }
}

impl Election {
    fn lacks_from(&self, end: i64, (epoch, offset): (i32, i64)) -> bool {
        epoch < self.epoch && (offset >= end || self.last_epoch.is_some_and(|last| last < epoch))
    }

    fn text(&self, id: TopicIdPartition, names: &Names) -> String {
        format!(
            "{} leads {} from {} s with log end {}",
            names.of_node(self.node),
            names.of_partition(id),
            names.seconds(self.at),
            self.least_end
        )
    }
}

impl Partition {
    /// The leader epochs in which a record may have been written. It has two only if it was on its way during an election.
    fn epochs_of(&self, record: &Record) -> Vec<i32> {
        let all = self.written.iter().filter_map(|(epoch, own)| Some((*epoch, own.time_of(record.offset)?)));
        match record.origin {
            Origin::Epoch(epoch) => vec![epoch],
            Origin::Unknown => all.map(|(epoch, _)| epoch).collect(),
            Origin::Seen { sent, known, .. } => {
                let fitting = Vec::from_iter(all.filter(|(_, at)| (sent..=known).contains(at)).map(|(epoch, _)| epoch));
                // Polls do not show every append. The record is then no older than the leader at the time of its send.
                let oldest = self.elections.iter().filter(|one| one.at <= sent).map(|one| one.epoch).max();
                let later = self.elections.iter().filter(|one| (sent..=known).contains(&one.at)).map(|one| one.epoch);
                if fitting.is_empty() { later.chain([oldest.unwrap_or(-1)]).collect() } else { fitting }
            }
        }
    }

    /// Whether this leader is the first that lacks the record.
    fn takes(&self, election: &Election, record: (i32, i64)) -> bool {
        let had_lost = |other: &Election| other.epoch < election.epoch && other.lacks_from(other.most_end, record);
        election.lacks_from(election.least_end, record) && !self.elections.iter().any(had_lost)
    }

    fn takes_any(&self, election: &Election) -> bool {
        self.written.iter().any(|(epoch, own)| election.lacks_from(election.least_end, (*epoch, own.end() - 1)))
    }

    /// The elections that `fits` accepts and that name the record.
    fn taker(&self, record: &Record, fits: impl Fn(&Election) -> bool) -> Option<&Election> {
        let epochs = self.epochs_of(record);
        let takes = |one: &Election| epochs.iter().any(|epoch| self.takes(one, (*epoch, record.offset)));
        self.elections.iter().find(|one| fits(one) && takes(one))
    }

    /// The elected replica may fail before it leads, and pass its log on in a later epoch.
    fn unclean_epoch_of(&self, election: &Election) -> Option<i32> {
        let (epoch, _) = self.unclean.range(..=election.epoch).next_back()?;
        self.elections.iter().all(|other| !(*epoch..election.epoch).contains(&other.epoch)).then_some(*epoch)
    }

    fn is_excused_by(&self, rule: Excuse, election: &Election) -> bool {
        self.unclean_epoch_of(election).is_some_and(|epoch| self.is_epoch_excused_by(rule, epoch))
    }

    /// Polls may show an unclean election only in a later epoch than its own.
    fn is_epoch_excused_by(&self, rule: Excuse, epoch: i32) -> bool {
        match (self.unclean[&epoch].2, self.permits.range(..=epoch).next_back()) {
            (Excuse::UncleanElection, Some((_, election))) => election.is_covered_by(rule),
            (own, _) => own == rule,
        }
    }

    fn start_leader(
        &mut self,
        (at, node): (Time, NodeId),
        epoch: i32,
        end: i64,
        truth: Option<&crate::truth::Partition>,
    ) {
        let last_epoch = match truth {
            Some(truth) => truth.replica(node).and_then(|own| own.log.last()).map(|batch| batch.mark.epoch),
            None => self.last_epochs.get(&node).copied().filter(|last| *last < epoch),
        };
        let (mut least_end, most_end) = (end, if truth.is_some() { end } else { i64::MAX });
        if let Some(early) = self.unplaced.remove(&node) {
            least_end = least_end.min(early.start);
            self.last_epochs.insert(node, epoch);
            self.written.insert(epoch, early);
        }
        let first_acknowledgements = SortedMap::new();
        self.elections.push(Election { at, node, epoch, least_end, most_end, last_epoch, first_acknowledgements });
    }

    /// A polled leader has shown that it began with at most this log end.
    fn bound_end(&mut self, node: NodeId, end: i64, is_certain: bool) {
        if let Some(own) = self.elections.last_mut().filter(|own| own.node == node) {
            own.least_end = own.least_end.min(end);
            own.most_end = own.most_end.min(if is_certain { end } else { i64::MAX });
        }
    }
}

impl Losses {
    pub(super) fn new(weak: Vec<NodeId>) -> Losses {
        Losses { weak: weak.into_iter().collect(), ..Losses::default() }
    }

    pub(super) fn note_election(&mut self, id: TopicIdPartition, epoch: i32, election: UncleanElection) {
        let permits = &mut self.partitions.get_or_default(id).permits;
        permits.retain(|other, _| *other < epoch);
        permits.insert(epoch, election);
    }

    pub(super) fn last_known_leaders(&self) -> Vec<TopicIdPartition> {
        let all = self.partitions.iter().flat_map(|(id, known)| known.permits.values().map(move |one| (id, *one)));
        all.filter(|(_, one)| one.is_of_last_known_leader()).map(|(id, _)| id).collect()
    }

    #[inline]
    pub(super) fn prefetch(&self, id: TopicIdPartition) {
        let Some(partition) = self.partitions.get(id) else { return };
        prefetch(&partition.unclean);
        if let Some(newest) = partition.written.values().next_back() {
            prefetch(newest);
        }
    }

    pub(super) fn observe(&mut self, &Seen { at, node, obs, truth, .. }: &Seen<'_>) {
        match obs {
            Obs::Appended { log, batch, .. } => {
                let known = self.partitions.get_or_default(*log);
                if batch.epoch < 0 {
                    return known.unplaced.entry(node).or_insert(Written::from(batch.base)).add(at, batch);
                }
                known.written.entry(batch.epoch).or_insert_with(|| Written::from(batch.base)).add(at, batch);
                if truth.index_of(*log).is_none() {
                    known.last_epochs.insert(node, batch.epoch);
                    if known.elections.last().is_some_and(|last| last.epoch == batch.epoch) {
                        // The response to a retry may have an offset of the leader before.
                        known.bound_end(node, batch.base, false);
                    }
                }
            }
            &Obs::LeaderStarted { partition, epoch, end } => {
                let known = self.partitions.get_or_default(partition);
                known.start_leader((at, node), epoch, end, truth.partition(partition));
            }
            // Kafka gives no high watermark below the log end with which a leader began (KIP-207).
            &Obs::HighWatermark { partition, value, leader: true } if truth.partition(partition).is_none() => {
                self.partitions.get_or_default(partition).bound_end(node, value, true)
            }
            Obs::PartitionCommitted { state, .. } => {
                let unclean = &mut self.partitions.get_or_default(state.partition).unclean;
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
                let known = self.partitions.get_or_default(*log);
                known.cleaned = known.cleaned.max(*to);
                known.missed.extend(replicas.filter(|(.., offsets)| !offsets.is_empty()));
            }
            // A power loss can take a replica back behind what others have compacted.
            Obs::FollowerStarted { partition, .. } | Obs::FollowerTruncated { partition, .. } => {
                let known = self.partitions.get_or_default(*partition);
                known.unplaced.remove(&node);
                known.missed.extend(
                    Some((node, at, truth.log_end(*partition, node)..known.cleaned))
                        .filter(|(.., offsets)| !offsets.is_empty()),
                );
            }
            Obs::Client(ClientObs::Acknowledged { partition, offset, .. }) => {
                let known = self.partitions.get_or_default(*partition);
                if self.weak.contains(&node) {
                    known.weakly_acknowledged.insert(*offset);
                }
                if !known.unclean.is_empty() {
                    known.elections.iter_mut().for_each(|one| _ = one.first_acknowledgements.entry(node).or_insert(at));
                }
            }
            Obs::Client(ClientObs::Reset { partition, offset, .. }) => {
                self.partitions.get_or_default(*partition).resets.push((at, *offset))
            }
            _ => {}
        }
    }

    /// The election that has lost a record which was acknowledged with `acks=1`.
    pub(super) fn unreplicated(&self, record: &Record, names: &Names) -> Option<String> {
        let known = self.partitions.get(record.partition)?;
        let is_weak = known.weakly_acknowledged.contains(record.offset)
            && !matches!(record.origin, Origin::Seen { producer: Some(own), .. } if !self.weak.contains(&own));
        Some(known.taker(record, |_| is_weak)?.text(record.partition, names))
    }

    /// Whether no leader was elected between the send of a record and the time when a client knew its offset.
    pub(super) fn had_one_leader(&self, record: &Record) -> bool {
        // Polled brokers show an election later than clients feel it.
        const SEEN_WITHIN: Span = Span::from_secs(2);
        let (Origin::Seen { sent, known, .. }, Some(own)) = (record.origin, self.partitions.get(record.partition))
        else {
            return false;
        };
        own.elections.iter().all(|one| !(sent..=known + SEEN_WITHIN).contains(&one.at))
    }

    /// The election of this rule, or else any election outside the ISR, that has lost the record.
    pub(super) fn unclean(&self, rule: Option<Excuse>, record: &Record, names: &Names) -> Option<String> {
        let known = self.partitions.get(record.partition)?;
        let fits = |one: &Election| {
            known.unclean_epoch_of(one).is_some() && rule.is_none_or(|rule| known.is_excused_by(rule, one))
        };
        Some(known.taker(record, fits)?.text(record.partition, names))
    }

    /// The election during which a record was on its way. A leader that lacks a producer's last batches refuses its next ones, or
    /// accepts any, and the producer numbers them anew.
    pub(super) fn unclean_in_flight(&self, rule: Excuse, record: &Record, names: &Names) -> Option<String> {
        let Origin::Seen { sent, known: seen, producer: Some(producer) } = record.origin else { return None };
        let known = self.partitions.get(record.partition)?;
        let covers = |one: &&Election| {
            let first = one.first_acknowledgements.get(&producer);
            known.is_excused_by(rule, one)
                && one.at <= seen
                && first.is_none_or(|first| sent <= *first)
                && known.takes_any(one)
        };
        Some(known.elections.iter().find(covers)?.text(record.partition, names))
    }

    /// The election after which a group has processed a record again. A member that was beyond the new end reads the records
    /// that the leader has kept again, from where it is reset to. A later election may also bring lost records back.
    pub(super) fn unclean_repeat(&self, rule: Excuse, (id, offset, _): Records, names: &Names) -> Option<String> {
        let known = self.partitions.get(id)?;
        let is_own = |one: &Election| known.is_excused_by(rule, one);
        let rereads = |one: &&Election| {
            let is_reset = known.resets.iter().any(|(at, to)| *at >= one.at && *to <= offset);
            is_own(one) && offset < one.most_end && is_reset && known.takes_any(one)
        };
        let taker = |epoch| known.taker(&Record { partition: id, offset, origin: Origin::Epoch(epoch) }, is_own);
        let epochs = known.epochs_of(&Record { partition: id, offset, origin: Origin::Unknown });
        let of_all = || epochs.into_iter().map(taker).collect::<Option<Vec<_>>>()?.pop();
        Some(known.elections.iter().find(rereads).or_else(of_all)?.text(id, names))
    }

    /// The election after which the replicas of a partition still differ at this time.
    pub(super) fn diverged(&self, rule: Excuse, id: TopicIdPartition, at: Time, names: &Names) -> Option<String> {
        let known = self.partitions.get(id)?;
        let (epoch, (since, ..)) = known.unclean.iter().find(|(epoch, (since, until, _))| {
            let leader = known.elections.iter().filter(|one| one.epoch >= **epoch).min_by_key(|one| one.epoch);
            known.is_epoch_excused_by(rule, **epoch)
                && *since <= at
                && until.is_none_or(|until| at <= until)
                && leader.is_none_or(|leader| known.takes_any(leader))
        })?;
        Some(format!(
            "{} gets the leader of epoch {epoch} from outside its ISR at {} s",
            names.of_partition(id),
            names.seconds(*since)
        ))
    }

    pub(super) fn compacted_away(&self, (id, offset, _): Records, truth: &Truth) -> Option<String> {
        let (known, names) = (self.partitions.get(id)?, truth.names());
        let written = known.written.values().filter_map(|own| own.time_of(offset)).min();
        let life = names.of_topic(id).and_then(|name| self.tombstone_lives.get(name));
        let may_be_removed = |at: Time| {
            written.zip(life).is_none_or(|(written, life)| *life - at.since(written) <= truth.age_error(None, at))
        };
        let (node, at, offsets) = known.missed.iter().find(|(node, at, offsets)| {
            offsets.contains(&offset)
                && may_be_removed(*at)
                && known.elections.iter().any(|one| one.node == *node && one.at >= *at)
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
