//! Polled metadata, offsets and quorum descriptions, as samples for the invariants.

use tribunal_common::{BatchMark, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Time};
use tribunal_model::Property::*;
use tribunal_model::Truth;
use tribunal_protocol::messages::MetadataResponse;
use tribunal_protocol::{Str, Uuid};

use super::{ExternalChecks, Input};
use crate::outside::Facts;

const LEADERS: Input = Input("polled leader", &[MonotonicEpochs, OneLeaderPerEpoch]);
const OFFSETS: Input = Input("polled high watermark", &[MonotonicHighWatermark]);
const STARTS: Input = Input("polled log start", &[HighWatermarkNotBelowStart]);
const ELECTIONS: Input = Input("first high watermark of a new leader", &[LeaderCompleteness]);
const QUORUM: Input = Input("poll of the quorum leader", &[QuorumMonotonicEpoch, QuorumMonotonicHighWatermark]);

/// The offsets that a leader has given in one poll. `None` where it was not asked.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Sample {
    pub(super) high_watermark: i64,
    pub(super) stable: Option<i64>,
    pub(super) start: Option<i64>,
}

/// A partition as the leader of its newest epoch describes it.
pub(super) struct Led {
    pub(super) state: PartitionState,
    /// The first poll of this leader epoch.
    pub(super) since: Time,
    pub(super) offsets: Option<Sample>,
    /// Whether the poll before had the same offsets, so that they belong to one moment.
    pub(super) is_steady: bool,
    /// Offsets that count once the next metadata shows that the epoch has lasted.
    unconfirmed: Option<Sample>,
}

/// The newest quorum leader.
#[derive(Clone, Copy)]
pub(super) struct Controller {
    pub(super) node: NodeId,
    pub(super) epoch: i32,
    pub(super) high_watermark: i64,
    /// The first and the last poll in which it led this epoch.
    pub(super) polled: (Time, Time),
}

#[derive(Default)]
pub(super) struct Polls {
    pub(super) led: SortedMap<TopicIdPartition, Led>,
    pub(super) controller: Option<Controller>,
    /// The end of each replica of the metadata log, as far as it is committed and a leader has seen it fetched.
    pub(super) replicated: SortedMap<NodeId, i64>,
    /// The leader of each epoch of a partition, with its first and its last polled high watermark.
    epochs: SortedMap<TopicIdPartition, SortedMap<i32, (NodeId, i64, i64)>>,
    /// The offset after the highest that a client has reported or a poll has shown.
    pub(super) seen_ends: SortedMap<TopicIdPartition, i64>,
    /// That offset when all replicas were first in sync in a leader epoch. No earlier leader serves a client afterwards.
    pub(super) ends_when_in_sync: SortedMap<(TopicIdPartition, i32), i64>,
    /// The ids that each topic name has had.
    ids: SortedMap<Str, SortedSet<Uuid>>,
}

impl Polls {
    /// The partitions that no broker leads any more, each with its last leader.
    pub(super) fn without_leader(&self) -> impl Iterator<Item = (TopicIdPartition, NodeId)> {
        let unled = self.epochs.iter().filter(|(id, _)| !self.led.contains_key(id));
        unled.filter_map(|(id, epochs)| Some((*id, epochs.values().next_back()?.0)))
    }

    pub(super) fn see_end(&mut self, id: TopicIdPartition, end: i64) -> i64 {
        *self.seen_ends.entry(id).and_modify(|known| *known = end.max(*known)).or_insert(end)
    }
}

impl ExternalChecks {
    /// The polls of a broker begin anew, perhaps with another process.
    pub fn see_restart(&mut self, node: NodeId) {
        self.sampled.on_restart(node);
        self.polls.led.retain(|_, led| led.state.leader != node.0 as i32);
    }

    /// A broker has listed all topics.
    pub fn see_metadata(&mut self, node: NodeId, metadata: &MetadataResponse) {
        let (me, now) = (node.0 as i32, self.now);
        if metadata.brokers.iter().any(|broker| broker.node_id == me) {
            self.bounds.broker(node).responded = now;
        }
        let mut before: SortedMap<_, _> = self.polls.led.extract_if(.., |_, led| led.state.leader == me).collect();
        for topic in metadata.topics.iter().filter(|topic| topic.error_code == 0) {
            let ids = self.polls.ids.entry(topic.name.clone().unwrap_or_default()).or_default();
            ids.insert(topic.topic_id);
            // ListOffsets names no topic id, so a broker may still respond for the deleted topic.
            let is_recreated = ids.len() > 1;
            for said in topic.partitions.iter().filter(|said| said.leader_epoch >= 0) {
                let id = TopicIdPartition { topic: topic.topic_id, partition: said.partition_index };
                let (epoch, leader) = (said.leader_epoch, said.leader_id.try_into().ok().map(NodeId));
                self.results.note(&LEADERS, self.sampled.leader((now, node), id, epoch, leader));
                let has_successor = self.polls.led.get(&id).is_some_and(|led| led.state.leader_epoch > epoch);
                if leader != Some(node) || has_successor {
                    continue;
                }
                let last = before.remove(&id);
                let joined = |last: &Led| said.isr_nodes.iter().filter(|id| !last.state.isr.contains(id)).count();
                self.count_rejoins(last.as_ref().or(self.polls.led.get(&id)).map_or(0, joined));
                let last = last.filter(|last| last.state.leader_epoch == epoch);
                let offsets = last.as_ref().and_then(|last| last.unconfirmed);
                if let Some(Sample { high_watermark, start, .. }) = offsets.filter(|_| !is_recreated) {
                    let verdict = self.sampled.offsets((now, node), id, epoch, high_watermark, start);
                    match start {
                        Some(_) => self.results.note(&STARTS, verdict.clone()),
                        None => self.results.count(&STARTS, 0),
                    }
                    self.results.note(&OFFSETS, verdict);
                    let epochs = self.polls.epochs.entry(id).or_default();
                    epochs.entry(epoch).or_insert((node, high_watermark, 0)).2 = high_watermark;
                    let end = self.polls.see_end(id, high_watermark);
                    if said.isr_nodes.len() == said.replica_nodes.len() {
                        self.polls.ends_when_in_sync.entry((id, epoch)).or_insert(end);
                    }
                }
                let version = |last: &Led| {
                    let is_same = last.state.isr == said.isr_nodes && last.state.replicas == said.replica_nodes;
                    last.state.partition_epoch + i32::from(!is_same)
                };
                let state = PartitionState {
                    partition: id,
                    replicas: said.replica_nodes.clone(),
                    isr: said.isr_nodes.clone(),
                    elr: Vec::new(),
                    leader: me,
                    leader_epoch: epoch,
                    partition_epoch: last.as_ref().map_or(0, version),
                    unclean: false,
                };
                let (since, is_steady) = last.map_or((now, false), |last| (last.since, last.offsets == offsets));
                self.polls.led.insert(id, Led { state, since, offsets, is_steady, unconfirmed: None });
            }
        }
    }

    /// Takes the state of brokers that report their internals, in place of polls. Only the bounds need it: the run's own
    /// invariants see every step.
    pub(crate) fn see_truth<'s>(
        &mut self,
        truth: &Truth,
        partitions: impl Iterator<Item = &'s PartitionState>,
        facts: &Facts,
    ) {
        let (now, mut before) = (self.now, std::mem::take(&mut self.polls.led));
        for node in &facts.serving {
            let broker = self.bounds.broker(*node);
            (broker.responded, broker.described_quorum) = (now, now);
        }
        if let Some((epoch, node)) = facts.controller {
            let since = self.polls.controller.filter(|known| known.epoch == epoch).map_or(now, |known| known.polled.0);
            self.polls.controller = Some(Controller { node, epoch, high_watermark: 0, polled: (since, now) });
        }
        for state in partitions.filter(|state| truth.leads(state.partition, NodeId(state.leader as u32))) {
            let (id, last) = (state.partition, before.remove(&state.partition));
            let joined = |last: &Led| state.isr.iter().filter(|id| !last.state.isr.contains(id)).count();
            self.count_rejoins(last.as_ref().map_or(0, joined));
            for follower in state.replicas.iter().filter(|id| **id != state.leader).map(|id| NodeId(*id as u32)) {
                self.see_fetch(follower, id, truth.log_end(id, follower));
            }
            let since =
                last.filter(|last| last.state.leader_epoch == state.leader_epoch).map_or(now, |last| last.since);
            let offsets = truth.high_watermark(id, NodeId(state.leader as u32)).map(|high_watermark| Sample {
                high_watermark,
                stable: None,
                start: None,
            });
            self.polls
                .led
                .insert(id, Led { state: state.clone(), since, offsets, is_steady: false, unconfirmed: None });
        }
    }

    /// The log start offset that a partition's leader has last given.
    pub(crate) fn log_start(&self, id: TopicIdPartition) -> Option<i64> {
        self.polls.led.get(&id)?.offsets?.start
    }

    /// A leader has given its high watermark, and then the last stable offset and the log start if it was asked.
    pub fn see_offsets(
        &mut self,
        node: NodeId,
        id: TopicIdPartition,
        high_watermark: i64,
        stable: Option<i64>,
        start: Option<i64>,
    ) {
        if let Some(led) = self.polls.led.get_mut(&id).filter(|led| led.state.leader == node.0 as i32) {
            led.unconfirmed = Some(Sample { high_watermark, stable, start });
        }
    }

    /// A leader gives no high watermark below the log end with which it began (KIP-207). So one below its predecessor's shows
    /// a shorter log. Only the metadata log says whether the election was unclean.
    pub(super) fn compare_leaders(&mut self) {
        self.results.count(&ELECTIONS, 0);
        for (&partition, epochs) in self.polls.epochs.iter() {
            for ((&old, &(before, _, value)), (&new, &(node, first, _))) in epochs.iter().zip(epochs.iter().skip(1)) {
                let (mut invariants, end) = (self.invariants(), first.min(value));
                let append = |base, end: i64| {
                    let batch = BatchMark { base, last: end - 1, epoch: old, crc: 0 };
                    (base < end).then_some(Obs::Appended { log: partition, batch, sequence: None })
                };
                let steps = [
                    (before, Some(Obs::LeaderStarted { partition, epoch: old, end: 0 })),
                    (before, append(0, end)),
                    (before, append(end, value)),
                    (before, Some(Obs::HighWatermark { partition, value, leader: true })),
                    (node, Some(Obs::LogOpened { log: partition, start: 0, kept: 0 })),
                    (node, append(0, end)),
                    (node, Some(Obs::LeaderStarted { partition, epoch: new, end })),
                ];
                let mut steps = steps.into_iter().filter_map(|(node, obs)| Some((node, obs?)));
                let mut verdict = steps.try_for_each(|(node, obs)| invariants.observe(self.now, node, &obs)).err();
                let unclean = self.unclean_epochs.get(&partition).filter(|_| !self.may_have_lost_anywhere());
                let is_clean = unclean.is_some_and(|all| all.range(old + 1..=new).next().is_none());
                if let Some(violation) = verdict.take_if(|one| is_clean && one.property == LeaderCompleteness) {
                    self.results.report_unexcused(*violation);
                }
                self.results.note(&ELECTIONS, verdict.map_or(Ok(()), Err));
            }
        }
    }

    /// A quorum leader says that a voter has fetched the committed records below `end`.
    pub fn see_voter(&mut self, voter: NodeId, end: i64) {
        self.polls.replicated.insert(voter, end);
    }

    /// A voter has responded to DescribeQuorum, with its epoch and high watermark if it leads.
    pub fn see_quorum(&mut self, node: NodeId, leads: Option<(i32, i64)>) {
        self.bounds.broker(node).described_quorum = self.now;
        let Some((epoch, high_watermark)) = leads else { return };
        self.see_quorum_leader(node, epoch, node.0 as i32);
        self.results.note(&QUORUM, self.sampled.quorum((self.now, node), epoch, high_watermark));
        let known = self.polls.controller;
        if known.is_none_or(|known| known.epoch <= epoch) {
            let since = known.filter(|known| known.epoch == epoch).map_or(self.now, |known| known.polled.0);
            self.polls.controller = Some(Controller { node, epoch, high_watermark, polled: (since, self.now) });
        }
    }
}
