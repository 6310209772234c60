//! Decides whether a standing excuse covers an anomaly that a check has found.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_protocol::{Str, Uuid};

use super::Excuse;
use crate::truth::Lost;
use crate::{Entity, FUZZED, Pipeline, Property, RunEvent, Truth};

/// What an anomaly depends on. The check says this much, and the rows decide the rest.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Case<'a> {
    /// The records of a partition up to this offset.
    Records(TopicIdPartition, i64),
    /// The transactions that a partition's log knows.
    TransactionsIn(TopicIdPartition),
    /// What the coordinator has stored for a transactional id, or for one that the check cannot name.
    DecisionOf(Option<&'a Str>),
    /// The input, output, offsets and transactions of a pipeline.
    Pipeline(&'a Pipeline),
    /// The contents of a node's disk.
    Disk(NodeId),
    /// A timer of a node.
    Timer(NodeId),
    /// Timestamps, which any node's clock may have set.
    Timestamps,
    /// The ages of a topic's records.
    AgesIn(Uuid),
    /// The partitions that a listener has read and written.
    Listener(&'a [TopicIdPartition]),
    /// The last stable offset, as the producers' reports of their transactions give it.
    StableOffset,
    /// A change that an administrator can ask for.
    Administration,
    /// The log of this broker's zombie.
    Zombie(NodeId),
    /// A time bound that needs these nodes.
    BoundOf(&'a [NodeId]),
    /// The producers that a partition remembers.
    ProducersIn(TopicIdPartition),
    /// A time bound that holds only if the time of saturated links is not counted.
    BoundWithSaturation,
    /// A time bound that holds only with the allowance for polled brokers.
    BoundWithAllowance,
    /// An acknowledgement that is late by `excess`.
    LateAcknowledgement {
        /// The producer.
        producer: NodeId,
        /// Whether a leader has refused one of its sequence numbers during the wait.
        was_refused: bool,
        /// The time beyond the bound.
        excess: Span,
        /// The producer's longest retry backoff.
        backoff: Span,
    },
    /// The whole history of a partition, with an anomaly at this time.
    History(TopicIdPartition, Time),
    /// What polls and final files show of a partition, or of the coordinators' partitions.
    Polled(Option<TopicIdPartition>),
    /// The settings that the scenario gives a topic.
    TopicSettings,
    /// The duration of a broker's shutdown.
    Shutdown(NodeId),
    /// An abort marker that a real broker's transaction index lacks.
    UnindexedAbort {
        /// The partition.
        partition: TopicIdPartition,
        /// The offset of the marker.
        offset: i64,
        /// The log start offset, if the partition is compacted.
        compacted_start: Option<i64>,
    },
    /// A leader's response to ListOffsets.
    Lookup {
        /// The partition.
        partition: TopicIdPartition,
        /// The time that was asked for.
        timestamp: i64,
        /// The greatest timestamp of the stored batches that clients cannot read.
        unreadable: Option<i64>,
    },
    /// A reassignment that is complete.
    Reassignment {
        /// The replicas that it has added.
        added: &'a [i32],
        /// The ISR after it.
        isr: &'a [i32],
    },
}

/// The observed event that makes a row apply.
enum Cause {
    Noted(RunEvent),
    Loss(TopicIdPartition, Lost),
    Fuzzed(TopicIdPartition),
    RefusedSequence(NodeId),
    UnreadableBatch(TopicIdPartition),
    Zombie(NodeId),
}

/// Our producer doubles its backoff up to the greatest before it numbers its batches anew, which takes less than so many of those.
const BACKOFFS_TO_RENUMBER: u64 = 4;

impl Truth {
    /// Whether an excuse covers this anomaly, or this case that the check cannot decide. If so, its use is counted.
    #[cold]
    pub fn excuses(&self, property: Property, case: Case<'_>) -> bool {
        let Some((rule, cause)) = self.row_for(property, case) else { return false };
        self.uses.count(rule, property, || self.describe(cause));
        true
    }

    /// The same, without counting.
    pub(crate) fn would_excuse(&self, property: Property, case: Case<'_>) -> bool {
        self.row_for(property, case).is_some()
    }

    fn row_for(&self, property: Property, case: Case<'_>) -> Option<(Excuse, Cause)> {
        let mut rules = Excuse::ALL.iter().filter(|rule| rule.properties().contains(&property));
        rules.find_map(|&rule| Some((rule, self.cause(rule, case)?)))
    }

    fn cause(&self, rule: Excuse, case: Case<'_>) -> Option<Cause> {
        let noted = |event| self.events.contains_key(&event).then_some(Cause::Noted(event));
        let any =
            |fits: &dyn Fn(RunEvent) -> bool| self.events.keys().copied().find(|one| fits(*one)).map(Cause::Noted);
        let loss = |fits: &dyn Fn(TopicIdPartition, Lost) -> bool| {
            self.losses().find(|(id, lost)| fits(*id, *lost)).map(|(id, lost)| Cause::Loss(id, lost))
        };
        match (rule, case) {
            (Excuse::LostRecords, Case::Records(own, last)) => loss(&|id, lost| id == own && lost.from <= last),
            (Excuse::LostTransactionRecords, Case::TransactionsIn(own)) => loss(&|id, _| id == own),
            (Excuse::LostDecision, Case::DecisionOf(name)) => loss(&|id, _| self.may_store_transaction(id, name)),
            (Excuse::LostPipelineRecords, Case::Pipeline(pipeline)) => loss(&|id, _| {
                pipeline.from.contains(&id.topic)
                    || pipeline.to == id.topic
                    || self.may_store(id, &Entity::Group(pipeline.name.as_str().into()))
                    || self.may_store_transaction(id, None)
            }),
            (Excuse::LostListenerRecords, Case::Listener(own)) => loss(&|id, _| own.contains(&id))
                .or_else(|| own.iter().find_map(|id| self.cause(Excuse::PossibleLoss, Case::Polled(Some(*id))))),
            (Excuse::AddedPartitions, Case::Listener(own)) => {
                own.iter().find_map(|id| noted(RunEvent::AddedPartitions(id.topic)))
            }
            (Excuse::OldTransactionProtocol, Case::StableOffset) => noted(RunEvent::OldTransactionProtocol),
            (Excuse::FileTimestamps, Case::AgesIn(topic)) => noted(RunEvent::FileTimestamps(topic)),
            (Excuse::ProgramAdministration, Case::Administration) => noted(RunEvent::ProgramAdministers),
            (Excuse::ZombieReplica, Case::Zombie(node)) => Some(Cause::Zombie(node)),
            (Excuse::LastingFault, Case::BoundOf(nodes)) => {
                nodes.iter().find_map(|id| noted(RunEvent::LastingFault(*id)))
            }
            (Excuse::HarmedDisk, Case::Disk(node)) => noted(RunEvent::HarmedDisk(node)),
            (Excuse::MovedClock, Case::Timer(node)) => noted(RunEvent::MovedClock(node)),
            (Excuse::MovedClock, Case::AgesIn(_) | Case::Timestamps) => {
                any(&|event| matches!(event, RunEvent::MovedClock(_)))
            }
            (Excuse::FuzzedTopic, Case::ProducersIn(id)) => {
                self.names.of_topic(id)?.starts_with(FUZZED).then_some(Cause::Fuzzed(id))
            }
            (Excuse::SaturatedLink, Case::BoundWithSaturation) => {
                let (from, to, _) = self.saturations().max_by_key(|(.., end)| *end)?;
                noted(RunEvent::SaturatedLink(from, to))
            }
            (Excuse::PolledBound, Case::BoundWithAllowance) => noted(RunEvent::PolledBrokers),
            (Excuse::RenumberedBatches, Case::LateAcknowledgement { producer, was_refused, excess, backoff }) => {
                (was_refused && excess <= backoff.times(BACKOFFS_TO_RENUMBER))
                    .then_some(Cause::RefusedSequence(producer))
            }
            (Excuse::DeletedTopic, Case::History(id, _)) => noted(RunEvent::DeletedTopic(id.topic)),
            (Excuse::RecreatedTopicOrder, Case::History(id, _)) => noted(RunEvent::RecreatedTopic(id.topic)),
            (Excuse::ProgramRecords, Case::History(id, _)) => noted(RunEvent::ProgramWrites(id)),
            (Excuse::ProgramWeakAcks, Case::History(id, _)) => noted(RunEvent::ProgramWritesWeakly(id)),
            (Excuse::ProgramCompaction, Case::History(id, _)) => noted(RunEvent::ProgramMayCompact(id)),
            (Excuse::ProgramSettings, Case::History(..) | Case::TopicSettings) => noted(RunEvent::ProgramRuns),
            (Excuse::AskedDeletion, Case::History(id, at)) => {
                let asked = RunEvent::AskedDeletion(id);
                (self.events.get(&asked)?.first <= at).then_some(Cause::Noted(asked))
            }
            (Excuse::PossibleLoss, Case::Polled(own)) => any(&|event| match (event, own) {
                (RunEvent::PossibleLoss(None), _) => true,
                (RunEvent::PossibleLoss(Some(id)), Some(own)) => id == own,
                (RunEvent::PossibleLoss(Some(id)), None) => {
                    self.names.of_topic(id).is_none_or(|name| name.starts_with("__"))
                }
                _ => false,
            }),
            (Excuse::HiddenTimestamp, Case::Lookup { partition, timestamp, unreadable }) => {
                (timestamp <= unreadable?).then_some(Cause::UnreadableBatch(partition))
            }
            (Excuse::DeletedAbort, Case::UnindexedAbort { partition, offset, compacted_start }) => {
                (offset < compacted_start?).then_some(Cause::UnreadableBatch(partition))
            }
            (Excuse::EarlyShutdown, Case::Shutdown(node)) => noted(RunEvent::EarlyShutdown(node)),
            (Excuse::EarlyReassignment, Case::Reassignment { added, isr }) => {
                noted(RunEvent::PolledBrokers).filter(|_| added.iter().all(|id| isr.contains(id)))
            }
            _ => None,
        }
    }

    /// Not every world knows the names of internal topics, so a topic without a name may be one.
    fn may_store(&self, id: TopicIdPartition, entity: &Entity) -> bool {
        self.log_of(entity).map_or_else(|| self.names.of_topic(id).is_none(), |log| log == id)
    }

    fn may_store_transaction(&self, id: TopicIdPartition, name: Option<&Str>) -> bool {
        match name {
            Some(name) => self.may_store(id, &Entity::Transaction(name.clone())),
            None => self.names.of_topic(id).is_none_or(|topic| topic == "__transaction_state"),
        }
    }

    fn describe(&self, cause: Cause) -> String {
        let names = &self.names;
        match cause {
            Cause::Noted(event) => event.text(names),
            Cause::Loss(id, Lost { since, from }) => format!(
                "{} has lost committed records from offset {from}, first at {} s",
                names.of_partition(id),
                names.seconds(since)
            ),
            Cause::Zombie(node) => format!("the old process of {} runs on", names.of_node(node)),
            Cause::UnreadableBatch(id) => format!("{} stores a batch that clients cannot read", names.of_partition(id)),
            Cause::Fuzzed(id) => format!("{} belongs to the API fuzzer", names.of_partition(id)),
            Cause::RefusedSequence(node) => {
                format!("a leader has refused a sequence number of {}", names.of_node(node))
            }
        }
    }
}
