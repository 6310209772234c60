//! Replays the brokers' final metadata logs into the invariants. The committed records have every change of every partition,
//! which polls do not.

use tribunal_common::{METADATA_LOG, Obs, PartitionState, QuorumRole, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Span, Time};
use tribunal_core::{MetadataImage, observation_of};
use tribunal_model::Property::*;
use tribunal_model::{Case, RunEvent, Truth, UncleanElection};
use tribunal_protocol::{DecodeErrorKind, MetadataRecord};
use tribunal_records::Batch;

use super::logs::appended;
use super::{ExternalChecks, Input, PRODUCER_EXPIRATION};

const BATCHES: Input = Input("batch in a metadata log", &[QuorumLogMatching]);
const COMMITTED: Input = Input("final metadata high watermark", &[QuorumMajorityReachedHighWatermark]);
const REPLICAS: Input = Input("voter's final metadata log", &[QuorumConsistentCommittedData]);
const CHANGES: Input =
    Input("change in the metadata log", &[IsrJoinedByActive, IsrWithinReplicas, ReplacedReplicasHeld]);

impl ExternalChecks {
    /// Checks the metadata logs of all brokers, once their processes have ended.
    pub fn see_metadata_logs(&mut self, logs: &SortedMap<NodeId, Vec<Batch>>) {
        self.note(RunEvent::PolledBrokers);
        let is_whole = |log: &Vec<Batch>| log.first().is_none_or(|first| first.header.base_offset == 0);
        let mut invariants = self.invariants();
        for (node, log) in logs.iter().filter(|(_, log)| is_whole(log)) {
            for batch in log {
                self.results
                    .note(&BATCHES, invariants.observe(self.now, *node, &appended(METADATA_LOG, &batch.header)));
            }
        }
        let replayed = self.polls.controller.filter(|leader| leader.high_watermark > 0).and_then(|leader| {
            let (node, epoch, value) = (leader.node, leader.epoch, leader.high_watermark);
            let log = logs.get(&node).filter(|log| !log.is_empty() && logs.values().all(is_whole))?;
            let leads = Obs::QuorumRoleChanged { role: QuorumRole::Leader, epoch, leader: node.0 as i32 };
            let commits = [leads, Obs::QuorumHighWatermark { value }];
            self.results.note(&COMMITTED, commits.iter().try_for_each(|obs| invariants.observe(self.now, node, obs)));
            for (&voter, &value) in self.polls.replicated.iter().filter(|(voter, _)| logs.contains_key(voter)) {
                // A difference also violates quorum-log-matching, and one report is enough.
                _ = invariants.observe(self.now, voter, &Obs::QuorumHighWatermark { value });
                self.results.count(&REPLICAS, 1);
            }
            invariants.finish().into_iter().for_each(|violation| self.results.report(violation));
            self.replay(node, &log[..log.partition_point(|batch| batch.header.base_offset < value)])
        });
        // What was not replayed may have an unclean election.
        if replayed.is_none() {
            self.results.events.note(Time(0), RunEvent::PossibleLoss(None));
        }
        self.note_first_leaders();
        self.compare_leaders();
    }

    /// Only a new leader epoch can take committed records back.
    fn note_first_leaders(&mut self) {
        let (first, later): (Vec<_>, Vec<_>) = self.polls.led.iter().partition(|(_, led)| led.state.leader_epoch == 0);
        let is_internal = |id: &TopicIdPartition| self.names.of_topic(*id).is_none_or(|name| name.starts_with("__"));
        let of_coordinators =
            first.iter().any(|(id, _)| is_internal(id)) && !later.iter().any(|(id, _)| is_internal(id));
        for id in first.into_iter().map(|(id, _)| Some(*id)).chain(of_coordinators.then_some(None)) {
            self.results.events.note(Time(0), RunEvent::NoElection(id));
        }
    }

    /// Returns `None` at the first record that our codec or our image cannot take, such as one of a later release.
    fn replay(&mut self, node: NodeId, committed: &[Batch]) -> Option<()> {
        let (mut invariants, mut image) = (self.invariants(), MetadataImage::default());
        let (defaults, mut last_leaders) = (crate::build::broker_settings(&self.plan), SortedMap::new());
        for batch in committed.iter().filter(|batch| !batch.header.attributes.is_control()) {
            for record in batch.decompressed_records().ok()? {
                let record = record.ok()?;
                let decoded = match MetadataRecord::decode(record.value?) {
                    Ok((decoded, _)) => decoded,
                    // ACLs, quotas and the like change no leader and no ISR.
                    Err(error) if matches!(error.kind, DecodeErrorKind::UnknownRecord { .. }) => continue,
                    Err(_) => return None,
                };
                self.note_expiration(&decoded);
                let adding = adding_replicas(&image, &decoded);
                let (mut changes, epoch) = (Vec::new(), batch.header.partition_leader_epoch);
                if image.apply(record.offset, epoch, &decoded, &mut |change| changes.push(change)).is_err() {
                    let state = refused_state(decoded, invariants.truth())?;
                    let obs = Obs::PartitionCommitted { offset: record.offset, state };
                    self.results.note(&CHANGES, invariants.observe(self.now, node, &obs));
                    return None;
                }
                for obs in changes.into_iter().filter_map(|change| observation_of(&image, record.offset, change)) {
                    if let Obs::PartitionCommitted { state, .. } = &obs
                        && state.leader >= 0
                    {
                        let (id, before) = (state.partition, invariants.truth().state(state.partition));
                        let election = UncleanElection {
                            is_of_last_leader: last_leaders.insert(id, state.leader) == Some(state.leader),
                            had_eligible: before.is_some_and(|before| !before.elr.is_empty()),
                            is_enabled: image
                                .topic_config(&image.topic(id.topic)?.name, &defaults)
                                .unclean_leader_election,
                            // The log does not show requests, so the run adds them.
                            may_be_requested: false,
                        };
                        self.results.elections.extend(state.unclean.then_some((id, state.leader_epoch, election)));
                    }
                    let mut verdict = invariants.observe(self.now, node, &obs);
                    if let Obs::PartitionCommitted { state, .. } = &obs {
                        if state.unclean {
                            // The log has no times of the run's clock.
                            self.results.events.note(Time(0), RunEvent::PossibleLoss(Some(state.partition)));
                            self.unclean_epochs.entry(state.partition).or_default().insert(state.leader_epoch);
                        }
                        // A cancellation removes the replicas that were being added.
                        let added = &Vec::from_iter(adding.iter().copied().filter(|id| state.replicas.contains(id)));
                        if let Err(early) = &verdict
                            && self
                                .results
                                .events
                                .truth()
                                .excuses(early.property, Case::Reassignment { added, isr: &state.isr })
                        {
                            invariants.forget(early);
                            verdict = Ok(());
                        }
                    }
                    self.results.note(&CHANGES, verdict);
                }
            }
        }
        Some(())
    }

    /// A user's program may shorten the expiration while the brokers run.
    fn note_expiration(&mut self, record: &MetadataRecord) {
        if let MetadataRecord::Config(config) = record
            && config.name == *PRODUCER_EXPIRATION
            && let Some(millis) = config.value.as_ref().and_then(|value| value.parse::<u32>().ok())
        {
            self.producer_expiration = self.producer_expiration.min(Span::from_millis(millis.into()));
        }
    }
}

/// The replicas that a reassignment is adding to the partition that a record changes.
fn adding_replicas(image: &MetadataImage, record: &MetadataRecord) -> Vec<i32> {
    let MetadataRecord::PartitionChange(change) = record else { return Vec::new() };
    let id = TopicIdPartition { topic: change.topic_id, partition: change.partition_id };
    image.partition(id).map_or(Vec::new(), |partition| partition.adding_replicas.clone())
}

/// The state after a record that the image refuses, as it does every one that violates `isr-within-replicas`.
fn refused_state(record: MetadataRecord, truth: &Truth) -> Option<PartitionState> {
    match record {
        MetadataRecord::Partition(new) => Some(PartitionState {
            partition: TopicIdPartition { topic: new.topic_id, partition: new.partition_id },
            replicas: new.replicas,
            isr: new.isr,
            elr: new.eligible_leader_replicas.unwrap_or_default(),
            leader: new.leader,
            leader_epoch: new.leader_epoch,
            partition_epoch: new.partition_epoch,
            unclean: false,
        }),
        MetadataRecord::PartitionChange(change) => {
            let old = truth.state(TopicIdPartition { topic: change.topic_id, partition: change.partition_id })?.clone();
            let elects = change.leader >= -1;
            Some(PartitionState {
                replicas: change.replicas.unwrap_or(old.replicas),
                isr: change.isr.unwrap_or(old.isr),
                elr: change.eligible_leader_replicas.unwrap_or(old.elr),
                leader: if elects { change.leader } else { old.leader },
                leader_epoch: old.leader_epoch.checked_add(elects.into())?,
                partition_epoch: old.partition_epoch.checked_add(1)?,
                ..old
            })
        }
        _ => None,
    }
}
