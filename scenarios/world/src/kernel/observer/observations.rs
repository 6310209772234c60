//! The way of one observation through the checks, the tallies, the triggers and the records.

use tribunal_common::{ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, Time};
use tribunal_protocol::Uuid;

use super::Observer;
use super::triggers::Scene;
use crate::apps::client_errors::SeenError;
use crate::checks::coverage::Known;

impl Observer {
    /// For the send of a producer that has no metadata yet, and so names no topic: the same send with the producer's topic.
    /// `None` for every other observation.
    #[inline]
    pub(super) fn send_with_topic(&self, node: NodeId, obs: &Obs) -> Option<Obs> {
        let Obs::Client(ClientObs::Send { id, partition, key, value }) = obs else { return None };
        if *partition != (TopicIdPartition { topic: Uuid::ZERO, partition: -1 }) {
            return None;
        }
        let partition = TopicIdPartition { topic: *self.producer_topics.get(&node)?, partition: -1 };
        Some(Obs::Client(ClientObs::Send { id: *id, partition, key: key.clone(), value: value.clone() }))
    }

    /// Lets every check see an observation, and records the violations that it shows. `speaker` is the client that has made
    /// it, which is `node` unless that is an application with several clients.
    #[inline]
    pub(super) fn pass_to_checks(&mut self, at: Time, node: NodeId, speaker: NodeId, obs: &Obs) {
        if let Obs::PartitionCommitted { state, .. } = obs {
            self.note_election(state);
        }
        self.checks.observe(at, (node, speaker), obs, self.auditor);
        let is_of_plan = self.auditor.is_some_and(|last| node <= last);
        if is_of_plan {
            self.calls.observe(node, obs);
        }
        self.rules.iter_mut().for_each(|rules| rules.observe(speaker, obs));
        self.beliefs.observe(obs);
        if let Some(external) = &self.outside.external
            && !self.checks.has_truth
        {
            external.borrow_mut().see_observation(at, speaker, obs);
            external.borrow_mut().see_client(at, speaker, obs, &self.checks.transactions);
        }
        if !self.checks.found.violations.is_empty() {
            std::mem::take(&mut self.checks.found.violations).into_iter().for_each(|violation| self.broken(violation));
        }
    }

    /// Notes the partitions to look at when the present event is over: those whose last stable offset may have moved, and
    /// those that have got a leader while their topic has no name.
    #[inline]
    pub(super) fn plan_checks_after_event(&mut self, obs: &Obs) {
        if let Obs::HighWatermark { partition, leader: true, .. }
        | Obs::LeaderStarted { partition, .. }
        | Obs::TransactionMarked { partition, .. } = obs
            && self.checks.transactions.knows(*partition)
        {
            self.unsettled.push(*partition);
        }
        if let Obs::LeaderStarted { partition, .. } = obs
            && self.checks.invariants.truth().names().of_topic(*partition).is_none()
        {
            self.unnamed.push(*partition);
        }
    }

    /// Counts an observation, also as an operation if it is one, and keeps a copy if the run is recorded.
    #[inline]
    pub(super) fn keep(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let number = self.tallies.observed;
        if let Some(landmarks) = &mut self.records.landmarks
            && (landmarks.wants(obs) || self.failures.seen_at.last() == Some(&number))
        {
            landmarks.keep(number, (at, node, obs.clone()));
        }
        self.tallies.observed += 1;
        if let Some(record) = &mut self.records.record {
            record.push((at, node, obs.clone()));
        } else if let Some(of_groups) = &mut self.records.of_groups
            && crate::recording::group_records::is_of_group(obs)
        {
            of_groups.push((at, node, obs.clone()));
        }
        let is_operation = matches!(obs, Obs::Client(ClientObs::Send { .. } | ClientObs::Polled { .. }));
        self.tallies.operations += u64::from(self.checks.has_history && is_operation);
    }

    /// Notes a failed send, a partition that has fallen below `min.insync.replicas`, and an acknowledged DeleteRecords.
    /// `before` is the earlier state of the partition that the observation changes, if it changes one.
    #[inline]
    pub(super) fn note_special_kinds(&mut self, at: Time, node: NodeId, obs: &Obs, before: Option<&PartitionState>) {
        match obs {
            Obs::Client(ClientObs::Failed { error, .. }) if self.counts_errors(node) => {
                self.note_error(at, SeenError::of_send(*error))
            }
            // Only a partition whose ISR is too small has eligible leader replicas.
            Obs::PartitionCommitted { state, .. } if before.is_some() && state.leader >= 0 && !state.elr.is_empty() => {
                self.below_min_insync.push(state.partition)
            }
            Obs::DeletionAcknowledged { .. } => self.tallies.safer.last_deletion = Some(at),
            _ => {}
        }
    }

    /// Counts an observation by its kind, and shows it to the coverage and to the triggers of faults. In the warm-up it is
    /// only counted, and apart. `before` is the earlier state of the partition that it changes, and `is_repeated` says that
    /// it tells of a group's generation that is known already.
    #[inline]
    pub(super) fn count_and_trigger(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        before: Option<&PartitionState>,
        is_repeated: bool,
    ) {
        // The broker's report of the acknowledgement has counted.
        if matches!(obs, Obs::Client(ClientObs::Acknowledged { .. })) && self.hears_real_brokers() {
            return;
        }
        if !self.open {
            self.tallies.warm_up.note(obs);
            return;
        }
        if !is_repeated {
            self.count(at, obs);
        }
        self.note_shrink(at, obs, before);
        let partitions = &self.known.partitions;
        if let Some(coverage) = &mut self.records.coverage {
            coverage.observe(at, node, obs, &Known { before, partitions, truth: self.checks.invariants.truth() });
        }
        self.triggers.observe(node, obs, Scene { partitions, before });
    }

    /// Passes an observation to the events that findings quote, unless it repeats one, and to the series that reports draw.
    /// `before` is the earlier state of the partition that it changes.
    #[inline]
    pub(super) fn pass_to_records(
        &mut self,
        at: Time,
        node: NodeId,
        obs: &Obs,
        before: Option<&PartitionState>,
        is_repeated: bool,
    ) {
        if let Some(events) = &mut self.records.events
            && !is_repeated
        {
            self.records.identities.observe(at, obs);
            events.observe(at, node, obs, before);
        }
        if let Some(series) = &mut self.records.series {
            series.observe(at, node, obs, &self.known.partitions);
        }
    }
}
