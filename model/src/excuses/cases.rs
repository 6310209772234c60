//! Decides whether a standing excuse covers an anomaly that a check has found.

use std::ops::RangeInclusive;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_protocol::{Str, Uuid};

use super::clients::CONNECTS;
use super::history::DECIDED_EARLY;
use super::{Excuse, Excused};
use crate::truth::Lost;
use crate::{Entity, FUZZED, Pipeline, Property, RunEvent, Truth};

/// What an anomaly depends on. The check says this much, and the rows decide the rest.
#[derive(Clone, Copy, Debug)]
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
    /// A timer of a node that is wrong by this much.
    TimerError(NodeId, Span),
    /// An age that is wrong by this much. It is that of a record of this topic, or else counts from a broker's timestamp.
    AgeError(Option<Uuid>, Span),
    /// A record that polls show as deleted: its partition, its offset and the time at which it was sent.
    DeletedRecord(TopicIdPartition, i64, Time),
    /// The dead letter at this offset, which a listener had to read when it got its partitions.
    DeadLetter(TopicIdPartition, i64),
    /// The number of outputs for one input of a pipeline.
    PipelineInput {
        /// The pipeline.
        pipeline: &'a Pipeline,
        /// The input's partition and the time of its first send, if its value tells.
        sent: Option<(TopicIdPartition, Time)>,
        /// Whether there are too many outputs.
        is_surplus: bool,
    },
    /// A record of this topic that retention keeps too long, by this much.
    LateDeletion(Uuid, Span),
    /// The settings that the scenario gives this topic.
    SettingsOf(Uuid),
    /// A record that consumers have read from polled brokers, by its offset.
    PolledRecord(TopicIdPartition, i64),
    /// A record whose offset may have been given twice.
    ReusedOffset(TopicIdPartition, i64),
    /// A workload's own records in a partition, with an anomaly at this time. No program can harm them.
    HistoryOfWorkload(TopicIdPartition, Time),
    /// A record that was sent before its producer's first acknowledgement from this topic.
    FirstRecordsOf(Uuid),
    /// The same as [`Case::PipelineInput`], for the input at this offset.
    PipelineRecord {
        /// The pipeline.
        pipeline: &'a Pipeline,
        /// The input's partition and offset.
        place: (TopicIdPartition, i64),
        /// The time of its send.
        sent: Time,
        /// Whether there are too many outputs.
        is_surplus: bool,
    },
    /// A state of a transactional id, with the time at which it was stored and the end of the coordinator's log then.
    StoredState(&'a Str, Time, i64),
    /// The records that a listener's anomaly is about.
    ListenerRecords(&'a [(TopicIdPartition, i64)]),
    /// A record of a program's history, which may be one of an earlier topic with the same name.
    RecordByTopicName(TopicIdPartition, i64),
}

/// The observed event that makes a row apply.
enum Cause {
    Noted(RunEvent),
    Loss(TopicIdPartition, Lost),
    Fuzzed(TopicIdPartition),
    RefusedSequence(NodeId),
    UnreadableBatch(TopicIdPartition),
    Zombie(NodeId),
    Clocks(Span),
    DeletedLetter(TopicIdPartition, i64),
}

/// Our producer doubles its backoff up to the greatest before it numbers its batches anew, which takes less than so many of those.
const BACKOFFS_TO_RENUMBER: u64 = 4;

/// The time of an anomaly that a check finds as it happens, or cannot date. Every event that is known so far may explain it.
const ANY_TIME: RangeInclusive<Time> = Time(0)..=Time(u64::MAX);

/// What a fault can take from a disk for good, although the disk works again and its files are whole.
const LOST_WITH_A_DISK: [Property; 3] =
    [Property::DeletedAsAsked, Property::ProducerSpec, Property::QuorumMajorityReachedHighWatermark];

/// How much earlier than a response the look may be that dates it.
const LOOK_RESOLUTION: Span = Span::from_secs(1);

impl Truth {
    /// Whether an excuse covers this anomaly, or this case that the check cannot decide. If so, its use is counted.
    #[cold]
    pub fn excuses(&self, property: Property, case: Case<'_>) -> bool {
        self.excuses_during(property, case, ANY_TIME)
    }

    /// The same for an anomaly that came about in this interval. Neither a later event explains it, nor one whose effect had ended.
    #[cold]
    pub fn excuses_during(&self, property: Property, case: Case<'_>, time: RangeInclusive<Time>) -> bool {
        let Some((rule, cause)) = self.row_for(property, case, &time) else { return false };
        self.uses.count(rule, property, || self.describe(cause));
        true
    }

    /// The same, without counting.
    pub(crate) fn would_excuse(&self, property: Property, case: Case<'_>) -> bool {
        self.row_for(property, case, &ANY_TIME).is_some()
    }

    /// The excuse for an anomaly in this interval, which the caller counts.
    pub(crate) fn excuse_for(&self, property: Property, case: Case<'_>, time: RangeInclusive<Time>) -> Option<Excused> {
        let (rule, cause) = self.row_for(property, case, &time)?;
        Some(rule.applies(property, self.describe(cause)))
    }

    /// The greatest [`Case::AgeError`] that moved clocks explain at this time.
    pub fn age_error(&self, topic: Option<Uuid>, at: Time) -> Span {
        if self.noted().any(|(since, event)| since <= at && matches!(event, RunEvent::MovedClock(_))) {
            return Span(u64::MAX);
        }
        let name = topic.map(|topic| self.names.of_topic(TopicIdPartition { topic, partition: 0 }).unwrap_or_default());
        self.clocks.age_error(name, at)
    }

    /// The greatest [`Case::TimerError`] that the node's clock explains in this interval.
    pub fn timer_error(&self, node: NodeId, since: Time, until: Time) -> Span {
        match self.events.get(&RunEvent::MovedClock(node)) {
            Some(period) if period.first <= until => Span(u64::MAX),
            _ => self.clocks.timer_error(node, since, until),
        }
    }

    fn row_for(&self, property: Property, case: Case<'_>, time: &RangeInclusive<Time>) -> Option<(Excuse, Cause)> {
        let mut rules = Excuse::ALL.iter().filter(|rule| rule.properties().contains(&property));
        rules.find_map(|&rule| Some((rule, self.cause(rule, property, case, time)?)))
    }

    fn cause(&self, rule: Excuse, property: Property, case: Case<'_>, time: &RangeInclusive<Time>) -> Option<Cause> {
        let (since, until) = (*time.start(), *time.end());
        let noted = |event| self.events.get(&event)?.explains(event, time).then_some(Cause::Noted(event));
        let any =
            |fits: &dyn Fn(RunEvent) -> bool| self.events.keys().copied().filter(|one| fits(*one)).find_map(noted);
        let loss = |fits: &dyn Fn(TopicIdPartition, Lost) -> bool| {
            let mut earlier = self.losses().filter(|(_, lost)| lost.since <= until);
            earlier.find(|(id, lost)| fits(*id, *lost)).map(|(id, lost)| Cause::Loss(id, lost))
        };
        let loss_in = |id: TopicIdPartition, fits: &dyn Fn(Lost) -> bool| {
            let lost = self.partition(id)?.lost()?;
            (lost.since <= until && fits(lost)).then_some(Cause::Loss(id, lost))
        };
        let clocks = |error: Span, most: Span| (Span::ZERO < most && error <= most).then_some(Cause::Clocks(most));
        match (rule, case) {
            (Excuse::LostRecords, Case::Records(own, last)) => loss_in(own, &|lost| lost.from <= last),
            (Excuse::LostRecords, Case::ReusedOffset(own, offset)) => {
                loss_in(own, &|lost| (lost.from..lost.to).contains(&offset))
            }
            (Excuse::LostTransactionRecords, Case::TransactionsIn(own)) => loss_in(own, &|_| true),
            (Excuse::LostDecision, Case::DecisionOf(name)) => loss(&|id, _| self.may_store_transaction(id, name)),
            (Excuse::LostDecision, Case::StoredState(name, at, end)) => {
                loss(&|id, lost| self.may_store_transaction(id, Some(name)) && at <= lost.until && lost.from < end)
            }
            (Excuse::LostPipelineRecords, Case::Pipeline(pipeline)) => {
                self.cause(rule, property, Case::PipelineInput { pipeline, sent: None, is_surplus: true }, time)
            }
            (Excuse::LostPipelineRecords, Case::PipelineInput { pipeline, sent, is_surplus }) => loss(&|id, lost| {
                let is_input = pipeline.from.contains(&id.topic) && sent.is_none_or(|(own, _)| own == id);
                is_input || self.has_lost_results(pipeline, (id, lost), sent.map(|(_, at)| at), is_surplus)
            }),
            // A group may read the kept inputs again, and skip new ones below the position that it had.
            (Excuse::LostPipelineRecords, Case::PipelineRecord { pipeline, place, sent, is_surplus }) => {
                loss(&|id, lost| {
                    id == place.0 && place.1 < lost.to
                        || self.has_lost_results(pipeline, (id, lost), Some(sent), is_surplus)
                })
            }
            (Excuse::LostListenerRecords, Case::ListenerRecords(own)) => own.iter().find_map(|&(id, offset)| {
                self.cause(Excuse::LostRecords, property, Case::ReusedOffset(id, offset), time)
                    .or_else(|| self.cause(Excuse::PossibleLoss, property, Case::PolledRecord(id, offset), &ANY_TIME))
            }),
            (Excuse::AddedPartitions, Case::Listener(own)) => {
                own.iter().find_map(|id| noted(RunEvent::AddedPartitions(id.topic)))
            }
            (Excuse::DeletedDeadLetter, Case::DeadLetter(id, offset)) => {
                (offset < self.partition(id)?.start_by(until)).then_some(Cause::DeletedLetter(id, offset))
            }
            (Excuse::OldTransactionProtocol, Case::StableOffset) => noted(RunEvent::OldTransactionProtocol),
            (Excuse::FileTimestamps, Case::AgesIn(topic)) => noted(RunEvent::FileTimestamps(topic)),
            (Excuse::FileTimestamps, Case::AgeError(Some(topic), error) | Case::LateDeletion(topic, error)) => {
                any(&|event| match event {
                    RunEvent::FileTimestamps(own) => own == topic,
                    RunEvent::FileTimestampRange(own, oldest, newest) if own == topic => {
                        let is_late = matches!(case, Case::LateDeletion(..));
                        let distance = if is_late { newest } else { since.as_millis().saturating_sub(oldest) };
                        (error - self.age_error(Some(topic), until)).as_millis() as i64 <= distance
                    }
                    _ => false,
                })
            }
            (Excuse::ProgramAdministration, Case::Administration) => noted(RunEvent::ProgramAdministers),
            (Excuse::ZombieReplica, Case::Zombie(node)) => Some(Cause::Zombie(node)),
            (Excuse::LastingFault, Case::BoundOf(nodes)) => {
                nodes.iter().find_map(|id| noted(RunEvent::LastingFault(*id)).or_else(|| noted(RunEvent::HeldUp(*id))))
            }
            (Excuse::HarmedDisk, Case::Disk(node)) => noted(RunEvent::HarmedDisk(node))
                .filter(|_| LOST_WITH_A_DISK.contains(&property) || !self.is_disk_repaired(node)),
            (Excuse::MovedClock, Case::TimerError(node, error)) => clocks(error, self.timer_error(node, since, until)),
            (Excuse::MovedClock, Case::AgeError(topic, error)) => clocks(error, self.age_error(topic, until)),
            (Excuse::MovedClock, Case::LateDeletion(topic, error)) => clocks(error, self.age_error(Some(topic), until)),
            (Excuse::MovedClock, Case::Timer(node)) => clocks(Span::ZERO, self.timer_error(node, since, until)),
            (Excuse::MovedClock, Case::AgesIn(topic)) => clocks(Span::ZERO, self.age_error(Some(topic), until)),
            (Excuse::MovedClock, Case::Timestamps) => clocks(Span::ZERO, self.age_error(None, until)),
            (Excuse::SilentHost, Case::LateAcknowledgement { producer, excess, .. }) => {
                noted(RunEvent::LibraryClient(producer)).filter(|_| excess <= CONNECTS)?;
                any(&|event| matches!(event, RunEvent::SilentHost(_)))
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
            (Excuse::DeletedTopic, Case::History(id, at) | Case::HistoryOfWorkload(id, at)) => {
                let is_earlier = self.events.get(&RunEvent::DeletingTopic(id.topic)).is_some_and(|one| at < one.first);
                noted(RunEvent::DeletedTopic(id.topic)).filter(|_| !is_earlier || !DECIDED_EARLY.contains(&property))
            }
            (Excuse::DeletedTopic, Case::RecordByTopicName(id, offset)) => {
                any(&|event| matches!(event, RunEvent::ReplacedPartition(own, end) if own == id && offset < end))
            }
            (Excuse::RecreatedTopicOrder, Case::FirstRecordsOf(topic)) => noted(RunEvent::RecreatedTopic(topic)),
            (Excuse::ProgramRecords, Case::History(id, _)) => noted(RunEvent::ProgramWrites(id)),
            (Excuse::ProgramWeakAcks, Case::History(id, _)) => noted(RunEvent::ProgramWritesWeakly(id)),
            (Excuse::ProgramCompaction, Case::History(id, _)) => noted(RunEvent::ProgramMayCompact(id)),
            (Excuse::ProgramSettings, Case::History(id, at)) => {
                self.cause(rule, property, Case::SettingsOf(id.topic), &(at..=at))
            }
            (
                Excuse::ProgramSettings,
                Case::DeletedRecord(TopicIdPartition { topic, .. }, ..) | Case::SettingsOf(topic),
            ) => noted(RunEvent::ProgramChanges(topic)).or_else(|| noted(RunEvent::ProgramRuns)),
            (Excuse::ProgramSettings, Case::AgeError(Some(topic), error)) => any(&|event| {
                let left = error - self.age_error(Some(topic), until);
                matches!(event, RunEvent::ProgramBackdates(own, age) if own == topic && left <= age)
            }),
            (Excuse::ProgramSettings, Case::TopicSettings) => noted(RunEvent::ProgramRuns),
            (Excuse::AskedDeletion, Case::DeletedRecord(id, offset, sent)) => any(&|event| match event {
                RunEvent::AskedDeletionBefore(own, end) => own == id && offset < end,
                RunEvent::AskedDeletion(own) => own == id && self.deletion_answered(id).is_none_or(|at| sent <= at),
                _ => false,
            }),
            (Excuse::AskedDeletion, Case::History(id, at)) => {
                let asked = RunEvent::AskedDeletion(id);
                (self.events.get(&asked)?.first <= at && self.deletion_answered(id).is_none())
                    .then_some(Cause::Noted(asked))
            }
            (Excuse::PossibleLoss, Case::PolledRecord(id, offset)) => {
                let is_kept = |event| matches!(event, RunEvent::KeptBefore(own, end) if own == id && offset < end);
                let is_later = |event| matches!(event, RunEvent::KeptFrom(own, start) if own == id && start <= offset);
                // A record that was kept can have lost its marker.
                let needs_marker = matches!(property, Property::TransactionAtomicity | Property::TransactionIsolation);
                let is_earlier =
                    !needs_marker && noted(RunEvent::PossibleLoss(None)).is_none() && any(&is_kept).is_some();
                let is_safe = is_earlier || any(&is_later).is_some();
                self.cause(rule, property, Case::Polled(Some(id)), time).filter(|_| !is_safe)
            }
            (Excuse::PossibleLoss, Case::Polled(own)) => any(&|event| match (event, own) {
                (RunEvent::PossibleLoss(None), _) => noted(RunEvent::NoElection(own)).is_none(),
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

    /// Whether a loss in this partition has touched the output, the offsets or the transactions for an input that was `sent` then.
    fn has_lost_results(
        &self,
        pipeline: &Pipeline,
        (id, lost): (TopicIdPartition, Lost),
        sent: Option<Time>,
        is_surplus: bool,
    ) -> bool {
        let has_results = pipeline.to == id.topic || self.may_store(id, &Entity::Group(pipeline.name.as_str().into()));
        // A lost marker holds back all later results, but only earlier inputs can be processed again.
        let is_touched = !is_surplus || sent.is_none_or(|at| at <= lost.until);
        has_results && is_touched || self.may_store_transaction(id, None)
    }

    /// A time by which the last DeleteRecords for the partition's high watermark had its response.
    fn deletion_answered(&self, id: TopicIdPartition) -> Option<Time> {
        let answered = self.events.get(&RunEvent::AnsweredDeletion(id))?.last + LOOK_RESOLUTION;
        (self.events.get(&RunEvent::AskedDeletion(id))?.last <= answered).then_some(answered)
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
            Cause::Loss(id, Lost { since, from, .. }) => format!(
                "{} has lost committed records from offset {from}, first at {} s",
                names.of_partition(id),
                names.seconds(since)
            ),
            Cause::Clocks(error) => super::clocks::text(error),
            Cause::DeletedLetter(id, offset) => {
                format!("the dead letter at offset {offset} of {} was deleted", names.of_partition(id))
            }
            Cause::Zombie(node) => format!("the old process of {} runs on", names.of_node(node)),
            Cause::UnreadableBatch(id) => format!("{} stores a batch that clients cannot read", names.of_partition(id)),
            Cause::Fuzzed(id) => format!("{} belongs to the API fuzzer", names.of_partition(id)),
            Cause::RefusedSequence(node) => {
                format!("a leader has refused a sequence number of {}", names.of_node(node))
            }
        }
    }
}
