//! The events that no broker reports, and whether a node was disturbed.

use std::ops::RangeInclusive;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_protocol::Uuid;

use super::Truth;
use crate::{Names, Scene};

const FIRST_NODE: NodeId = NodeId(0);
const LAST_NODE: NodeId = NodeId(u32::MAX);

/// An event that an excuse can need. The world notes it with [`crate::Invariants::note`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RunEvent {
    /// A fault has corrupted the node's disk or made it fail.
    HarmedDisk(NodeId),
    /// A fault has moved the node's clock or changed its speed, by an unknown amount.
    MovedClock(NodeId),
    /// Messages from the first node to the second wait for bandwidth.
    SaturatedLink(NodeId, NodeId),
    /// A topic was deleted, or an earlier topic of its name for which a request could be meant.
    DeletedTopic(Uuid),
    /// A topic was created in place of a deleted one.
    RecreatedTopic(Uuid),
    /// The brokers report nothing themselves, and are polled.
    PolledBrokers,
    /// Polled brokers may have lost committed records of this partition, or of any.
    PossibleLoss(Option<TopicIdPartition>),
    /// Polled brokers were asked to delete the records of a partition up to its high watermark.
    AskedDeletion(TopicIdPartition),
    /// A broker was told to shut down while it was not registered or did not respond.
    EarlyShutdown(NodeId),
    /// A fault has affected a polled broker in a way from which it need not recover.
    LastingFault(NodeId),
    /// The partition has eligible leader replicas only by a `min.insync.replicas` that its leader's metadata lacks.
    StaleMinInsync(TopicIdPartition),
    /// A topic has got more partitions.
    AddedPartitions(Uuid),
    /// A topic gets the records of a file.
    FileTimestamps(Uuid),
    /// A request of `transaction.version` 0 was served in a later transaction, or the run cannot see whether one was.
    OldTransactionProtocol,
    /// A program can send the requests of an administrator.
    ProgramAdministers,
    /// A user's program may have changed the settings of any topic on polled brokers.
    ProgramRuns,
    /// A user's program has written to a partition.
    ProgramWrites(TopicIdPartition),
    /// It has done so without `acks=all`.
    ProgramWritesWeakly(TopicIdPartition),
    /// Its partition is compacted, or has settings that the scenario does not give.
    ProgramMayCompact(TopicIdPartition),
    /// Polled brokers were asked to delete the records of a partition before this offset.
    AskedDeletionBefore(TopicIdPartition, i64),
    /// A polled broker has deleted records of a partition as it was asked.
    AnsweredDeletion(TopicIdPartition),
    /// The deletion of a topic was requested. Until then its history is that of any topic.
    DeletingTopic(Uuid),
    /// A fault makes the node's disk return errors or wrong bytes.
    FailingDisk(NodeId),
    /// The node's disk does neither any more.
    RepairedDisk(NodeId),
    /// An operator's change holds up a polled broker or its client, until the last time at which this is noted.
    HeldUp(NodeId),
    /// The node is a real client library.
    LibraryClient(NodeId),
    /// This partition, or else each partition of the coordinators, has ended the run in its first leader epoch.
    NoElection(Option<TopicIdPartition>),
    /// The host of a broker does not even refuse connections, until the last time at which this is noted.
    SilentHost(NodeId),
    /// A topic gets the records of a file, with this oldest and newest timestamp. Both are in milliseconds of the run's time.
    FileTimestampRange(Uuid, i64, i64),
    /// A program has asked polled brokers to change the settings of a topic, or to delete its records.
    ProgramChanges(Uuid),
    /// A program has sent them a batch for a topic whose timestamps were up to this old.
    ProgramBackdates(Uuid, Span),
    /// The only unclean election of a polled partition has kept the records before this offset.
    KeptBefore(TopicIdPartition, i64),
    /// The node is a workload's producer, in a run with a user's program.
    WorkloadProducer(NodeId),
    /// The records of a polled partition from this offset on were written after its last possible loss.
    KeptFrom(TopicIdPartition, i64),
    /// A partition has the name of a deleted one, which had no record from this offset on.
    ReplacedPartition(TopicIdPartition, i64),
}

impl RunEvent {
    pub(crate) fn text(self, names: &Names) -> String {
        let topic = |topic| names.of_topic(TopicIdPartition { topic, partition: 0 }).unwrap_or("a topic");
        let (node, partition) = (|id| names.of_node(id), |id| names.of_partition(id));
        match self {
            RunEvent::HarmedDisk(id) | RunEvent::FailingDisk(id) => {
                format!("a fault has harmed the disk of {}", node(id))
            }
            RunEvent::MovedClock(id) => format!("a fault has moved the clock of {}", node(id)),
            RunEvent::SaturatedLink(from, to) => format!("the link from {} to {} was saturated", node(from), node(to)),
            RunEvent::DeletedTopic(id) | RunEvent::DeletingTopic(id) => format!("{} was deleted", topic(id)),
            RunEvent::RecreatedTopic(id) => format!("{} was deleted and created again", topic(id)),
            RunEvent::PolledBrokers => "the brokers were seen only through polls".to_owned(),
            RunEvent::ReplacedPartition(id, _) => format!("{} was deleted and created again", topic(id.topic)),
            RunEvent::KeptBefore(id, _) | RunEvent::KeptFrom(id, _) | RunEvent::PossibleLoss(Some(id)) => {
                format!("{} had an unclean election", partition(id))
            }
            RunEvent::PossibleLoss(None) => "a disk has lost data, or the metadata log could not be read".to_owned(),
            RunEvent::AskedDeletion(id) | RunEvent::AskedDeletionBefore(id, _) | RunEvent::AnsweredDeletion(id) => {
                format!("DeleteRecords was sent for {}", partition(id))
            }
            RunEvent::EarlyShutdown(id) => {
                format!("{} was told to shut down while it was not registered or did not respond", node(id))
            }
            RunEvent::LastingFault(id) => format!("{} need not recover from a fault", node(id)),
            RunEvent::StaleMinInsync(id) => {
                format!("the leader of {} lacked a raised min.insync.replicas", partition(id))
            }
            RunEvent::AddedPartitions(id) => format!("{} has got more partitions", topic(id)),
            RunEvent::FileTimestamps(id) | RunEvent::FileTimestampRange(id, ..) => {
                format!("the records of {} come from a file", topic(id))
            }
            RunEvent::OldTransactionProtocol => {
                "a late request of transaction.version 0 may have ended a transaction".to_owned()
            }
            RunEvent::ProgramAdministers => "a program could send the requests of an administrator".to_owned(),
            RunEvent::ProgramRuns => "a program may have changed the settings of any topic".to_owned(),
            RunEvent::ProgramChanges(id) => format!("the program has changed {} as an administrator", topic(id)),
            RunEvent::ProgramBackdates(id, age) => {
                format!("the program has written timestamps to {} that were up to {age:?} old", topic(id))
            }
            RunEvent::ProgramWrites(id) => format!("the program has written to {}", partition(id)),
            RunEvent::ProgramWritesWeakly(id) => format!("{} has records without acks=all", partition(id)),
            RunEvent::ProgramMayCompact(id) => format!("{} may be compacted", partition(id)),
            RunEvent::RepairedDisk(id) => format!("the disk of {} works again", node(id)),
            RunEvent::HeldUp(id) => format!("an operator's change has held up {}", node(id)),
            RunEvent::WorkloadProducer(id) => format!("{} belongs to a workload", node(id)),
            RunEvent::LibraryClient(id) => format!("{} is a client library", node(id)),
            RunEvent::NoElection(id) => format!("{} had no election", id.map_or("the coordinators".into(), partition)),
            RunEvent::SilentHost(id) => format!("the host of {} did not even refuse connections", node(id)),
        }
    }
}

/// The first and the last time at which an event was noted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub(crate) first: Time,
    pub(crate) last: Time,
}

impl Period {
    /// Whether an event of this period was in effect at some time of an interval.
    pub(crate) fn explains(self, event: RunEvent, time: &RangeInclusive<Time>) -> bool {
        let ends = matches!(event, RunEvent::HeldUp(_) | RunEvent::SilentHost(_));
        self.first <= *time.end() && (!ends || *time.start() <= self.last)
    }
}

impl Truth {
    pub(crate) fn note(&mut self, at: Time, event: RunEvent) {
        let period = self.events.entry(event).or_insert(Period { first: at, last: at });
        *period = Period { first: period.first.min(at), last: period.last.max(at) };
        if let RunEvent::FailingDisk(node) = event {
            self.events.remove(&RunEvent::RepairedDisk(node));
        }
        if let RunEvent::StaleMinInsync(id) = event {
            let p = self.index(id);
            self.partitions[p].mark_eligible_as_unsafe();
        }
    }

    /// The events that the world has noted, each with its first time.
    pub fn noted(&self) -> impl Iterator<Item = (Time, RunEvent)> {
        self.events.iter().map(|(event, period)| (period.first, *event))
    }

    /// Whether a disk that a fault has harmed returns neither errors nor wrong bytes now.
    pub fn is_disk_repaired(&self, node: NodeId) -> bool {
        self.events.contains_key(&RunEvent::RepairedDisk(node))
    }

    /// The nodes that `lasting-fault` covers `now`.
    pub(crate) fn lasting_faults(&self, now: Time) -> impl Iterator<Item = NodeId> {
        self.lasting_until().filter(move |(_, end)| now < *end).map(|(node, _)| node)
    }

    /// The noted events of one kind, which `kind` makes from a node.
    fn events_of_nodes(&self, kind: fn(NodeId) -> RunEvent) -> impl Iterator<Item = (&RunEvent, &Period)> {
        self.events.range(kind(FIRST_NODE)..=kind(LAST_NODE))
    }

    /// Each node that `lasting-fault` has covered, and until when.
    fn lasting_until(&self) -> impl Iterator<Item = (NodeId, Time)> {
        let events = self.events_of_nodes(RunEvent::LastingFault).chain(self.events_of_nodes(RunEvent::HeldUp));
        events.filter_map(|(event, period)| match *event {
            RunEvent::LastingFault(node) => Some((node, Time(u64::MAX))),
            RunEvent::HeldUp(node) => Some((node, period.last)),
            _ => None,
        })
    }

    /// The time since which neither a fault nor a saturated link has disturbed these nodes. `None` if one does `now`.
    pub(crate) fn undisturbed_since(&self, scene: &impl Scene, nodes: &[NodeId], now: Time) -> Option<Time> {
        let of_faults = scene.calm_since(nodes)?;
        if self.events.is_empty() {
            return Some(of_faults);
        }
        let lasting = self.lasting_until().filter(|(node, _)| nodes.contains(node)).map(|(_, end)| end);
        let is_among = |process| nodes.iter().any(|node| scene.process_of(*node) == process);
        let senders = nodes.iter().map(|node| scene.process_of(*node));
        let own = senders.flat_map(|from| self.saturations_from(from, from)).filter(|(_, to, _)| is_among(*to));
        own.map(|(.., end)| end).chain(lasting).try_fold(of_faults, |since, end| (end <= now).then(|| since.max(end)))
    }

    /// Each link that has been saturated, and until when.
    pub(crate) fn saturations(&self) -> impl Iterator<Item = (NodeId, NodeId, Time)> {
        self.saturations_from(FIRST_NODE, LAST_NODE)
    }

    /// Each saturated link whose sender is between `first` and `last`, and until when it was saturated.
    fn saturations_from(&self, first: NodeId, last: NodeId) -> impl Iterator<Item = (NodeId, NodeId, Time)> {
        let links = RunEvent::SaturatedLink(first, FIRST_NODE)..=RunEvent::SaturatedLink(last, LAST_NODE);
        self.events.range(links).filter_map(|(event, period)| match *event {
            RunEvent::SaturatedLink(from, to) => Some((from, to, period.last)),
            _ => None,
        })
    }
}
