//! The ground truth, built from observations: every replica's log, the committed metadata, and the quorum.
//!
//! It only mirrors; [`crate::Invariants`] judge it. A broker's id is its node id.

mod cause;
mod changes;
mod committed;
mod compaction;
mod events;
mod expiry;
mod log;
mod losses;
mod memory;
mod metadata;
mod partition;
mod quorum;
mod replicas;
mod run;
mod sequences;

use std::sync::Arc;

use tribunal_common::{METADATA_LOG, PartitionIndex, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, PARTITIONS_FOR_PREFETCH, SortedMap, SortedSet, Time, prefetch};
use tribunal_protocol::Uuid;

use crate::{Entity, ExcuseUses, Names, Property, Violation};

pub(crate) use changes::Version;
pub(crate) use committed::Holding;
pub use events::RunEvent;
pub(crate) use log::Below;
pub(crate) use losses::{Fate, Lost};
pub(crate) use metadata::{Metadata, News};
pub(crate) use partition::{Cut, Leadership, Partition};
pub(crate) use quorum::{Member, Quorum, Snapshot};
pub(crate) use replicas::{Replica, Role};

/// Index of [`METADATA_LOG`] in [`Truth::partitions`].
pub(crate) const QUORUM: usize = 0;

/// A process that ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Crash {
    pub(crate) at: Time,
    pub(crate) power_lost: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Node {
    pub(crate) down: bool,
    pub(crate) crashes: Vec<Crash>,
    /// Whether the committed metadata has registered, and whether it has unfenced, its present incarnation.
    pub(crate) registered: bool,
    pub(crate) unfenced: bool,
    /// Whether the newest committed record about it leaves it fenced, shutting down, or not yet unfenced. Unlike the
    /// two flags above, this one survives the end of the process.
    pub(crate) inactive: bool,
    /// Whether it is shutting down, according to the committed metadata.
    pub(crate) stopping: bool,
    /// The broker epoch of its newest registration; 0 if there is none.
    pub(crate) epoch: i64,
}

/// Ground truth, mirrored from observations. The public methods are the questions that a world may ask.
#[derive(Clone, Debug)]
pub struct Truth {
    /// Shared, like `ids`, among the states of the model checker.
    pub(crate) names: Arc<Names>,
    pub(crate) nodes: Vec<Node>,
    /// The index into `partitions` of each partition.
    ids: Arc<PartitionIndex>,
    pub(crate) partitions: Vec<Partition>,
    pub(crate) changes: changes::Changes,
    /// The producers that use acks=all.
    pub(crate) acks_all: SortedSet<NodeId>,
    pub(crate) metadata: Metadata,
    pub(crate) quorum: Quorum,
    pub(crate) expiry: expiry::Expiry,
    pub(crate) events: SortedMap<RunEvent, events::Period>,
    pub(crate) clocks: crate::excuses::Clocks,
    pub(crate) uses: ExcuseUses,
}

impl Truth {
    pub(crate) fn new(names: Names, voters: Vec<i32>) -> Truth {
        let mut truth = Truth {
            names: Arc::new(names),
            nodes: Vec::new(),
            ids: Arc::default(),
            partitions: Vec::new(),
            changes: Default::default(),
            acks_all: SortedSet::new(),
            metadata: Metadata::default(),
            quorum: Quorum::new(voters),
            expiry: Default::default(),
            events: SortedMap::new(),
            clocks: Default::default(),
            uses: ExcuseUses::default(),
        };
        truth.index(METADATA_LOG);
        truth
    }

    /// The index of a partition that is about to change. A new partition is added.
    #[inline]
    pub(crate) fn index(&mut self, id: TopicIdPartition) -> usize {
        let index = self.index_of(id).unwrap_or_else(|| self.add(id));
        self.changes.note(index);
        index
    }

    #[cold]
    fn add(&mut self, id: TopicIdPartition) -> usize {
        let index = self.partitions.len();
        self.partitions.push(Partition::new(id));
        Arc::make_mut(&mut self.ids).insert(id, index as u32);
        index
    }

    /// The index of a partition, if it is known.
    #[inline]
    pub(crate) fn index_of(&self, id: TopicIdPartition) -> Option<usize> {
        Some(*self.ids.get(&id)? as usize)
    }

    #[inline]
    fn get(&self, id: TopicIdPartition) -> Option<&Partition> {
        self.partitions.get(self.index_of(id)?)
    }

    /// Whether there are so many partitions that it pays to [prefetch] what the checks keep of one.
    #[inline]
    pub fn is_large(&self) -> bool {
        self.partitions.len() >= PARTITIONS_FOR_PREFETCH
    }

    /// [Prefetches](prefetch) a partition and its replica on `node`.
    #[inline]
    pub fn prefetch(&self, id: TopicIdPartition, node: NodeId) {
        let Some(partition) = self.get(id) else { return };
        prefetch(partition);
        prefetch(partition.isr());
        if let Some(replica) = partition.replica(node) {
            prefetch(replica);
        }
    }

    pub(crate) fn node(&self, node: NodeId) -> Option<&Node> {
        self.nodes.get(node.index())
    }

    pub(crate) fn node_mut(&mut self, node: NodeId) -> &mut Node {
        if self.nodes.len() <= node.index() {
            self.nodes.resize_with(node.index() + 1, Node::default);
        }
        &mut self.nodes[node.index()]
    }

    /// Whether properties may be checked on `node`'s replica. They are not checked while the node is down or still
    /// scans its log, nor after a restart until the controller has unfenced the broker: only then does the controller
    /// know of a loss.
    #[inline]
    pub(crate) fn answers(&self, partition: usize, node: NodeId) -> bool {
        if self.partitions[partition].replica(node).is_some_and(|replica| replica.settling) {
            return false;
        }
        match self.nodes.get(node.index()) {
            None => true,
            Some(node) if node.down => false,
            Some(node) => node.crashes.is_empty() || !self.metadata.registers() || node.unfenced,
        }
    }

    pub(crate) fn crash(&mut self, at: Time, node: NodeId, power_lost: bool) {
        let state = self.node_mut(node);
        (state.down, state.registered, state.unfenced) = (true, false, false);
        state.crashes.push(Crash { at, power_lost });
        for (index, partition) in self.partitions.iter_mut().enumerate().filter(|(_, p)| p.replica(node).is_some()) {
            self.changes.note(index);
            partition.resigns(node, at);
            let replica = partition.replica_mut(node);
            (replica.settling, replica.role, replica.high_watermark) = (true, Role::Unknown, -1);
            if power_lost {
                let end = replica.log.end();
                replica.end_before_power_loss =
                    Some(replica.end_before_power_loss.map_or(end, |before| before.max(end)));
            }
        }
        self.quorum.crash(node);
    }

    pub(crate) fn violation(&self, property: Property, p: usize, at: Time, node: NodeId, detail: String) -> Violation {
        let partition = Some(self.partitions[p].id);
        Violation { property, partition, at, node: Some(node), detail, cause: Vec::new(), subjects: Vec::new() }
    }

    pub(crate) fn called(&self, partition: usize) -> String {
        self.names.of_partition(self.partitions[partition].id)
    }

    /// The names of nodes, partitions and times.
    pub fn names(&self) -> &Names {
        &self.names
    }

    /// Every known partition except the metadata log, in order.
    pub fn partitions(&self) -> impl Iterator<Item = TopicIdPartition> + '_ {
        let is_followed = |index: usize| index != QUORUM && !self.partitions[index].removed;
        self.ids.iter().filter(move |(_, index)| is_followed(**index as usize)).map(|(id, _)| *id)
    }

    /// Whether a partition's topic is deleted or unknown. Its replicas are not followed then.
    pub fn is_removed(&self, partition: TopicIdPartition) -> bool {
        self.get(partition).is_none_or(|known| known.removed)
    }

    /// A replica's log end offset, or 0 if the replica is not known.
    pub fn log_end(&self, partition: TopicIdPartition, node: NodeId) -> i64 {
        self.get(partition).map_or(0, |p| p.log_end(node))
    }

    /// A replica's high watermark as last reported, or none if it has reported none since it started.
    pub fn high_watermark(&self, partition: TopicIdPartition, node: NodeId) -> Option<i64> {
        let value = self.get(partition)?.replica(node)?.high_watermark;
        (value >= 0).then_some(value)
    }

    /// The committed end: the highest high watermark that a leader has exposed.
    pub fn committed_end(&self, partition: TopicIdPartition) -> i64 {
        self.get(partition).map_or(0, |p| p.committed.end())
    }

    /// Whether some partition has lost committed records.
    pub fn has_lost_committed(&self) -> bool {
        self.partitions[QUORUM + 1..].iter().any(|known| !known.removed && known.committed.has_void())
    }

    /// The number of offsets that a partition had committed, and that a later leader lacked.
    pub fn lost_offsets(&self, partition: TopicIdPartition) -> u64 {
        self.get(partition)
            .map_or(0, |known| known.committed.void.iter().map(|lost| (lost.end - lost.start) as u64).sum())
    }

    /// Whether the node's log has all committed records, and not others at their offsets.
    pub fn holds_committed(&self, partition: TopicIdPartition, node: NodeId) -> bool {
        self.get(partition).is_none_or(|known| known.holding(node, known.committed.end()) == Holding::All)
    }

    /// The state of a partition in the committed metadata, if any.
    pub fn state(&self, partition: TopicIdPartition) -> Option<&PartitionState> {
        self.get(partition)?.state.as_ref().map(|(_, state)| state)
    }

    /// The epoch and the node of the newest quorum leader, if any.
    pub fn quorum_leader(&self) -> Option<(i32, NodeId)> {
        self.quorum.newest_leader()
    }

    /// The log start of a partition: the highest log start of its replicas. Records below are deleted, not lost.
    pub fn log_start(&self, partition: TopicIdPartition) -> i64 {
        let replicas = self.get(partition).map_or(&[][..], |known| known.replicas.touched());
        replicas.iter().map(|replica| replica.log.start()).max().unwrap_or(0)
    }

    /// The offset below which nobody owes the records of a partition. A crash may bring deleted records back, so earlier log
    /// starts count too, up to the first offset that a loss may have given to another record.
    pub(crate) fn deleted_below(&self, partition: TopicIdPartition) -> i64 {
        let highest = self.get(partition).and_then(|p| {
            let lost = p.committed.void.iter().map(|void| void.start);
            Some(lost.fold(p.starts.last()?.start, i64::min))
        });
        self.log_start(partition).max(highest.unwrap_or(0))
    }

    /// Whether `node`'s log has the batch that was appended at `base` in this leader epoch.
    pub fn has_batch(&self, partition: TopicIdPartition, node: NodeId, base: i64, epoch: i32) -> bool {
        let batch = self.get(partition).and_then(|p| p.replica(node)?.log.mark_at(base));
        batch.is_some_and(|batch| (batch.base, batch.epoch) == (base, epoch))
    }

    /// The leader epoch of the record at this offset of `node`'s log.
    pub fn epoch_at(&self, partition: TopicIdPartition, node: NodeId, offset: i64) -> Option<i32> {
        self.get(partition)?.replica(node)?.log.epoch_at(offset)
    }

    /// The base offset of the batch that holds an offset in a replica's log.
    pub fn base_at(&self, partition: TopicIdPartition, node: NodeId, offset: i64) -> Option<i64> {
        Some(self.get(partition)?.replica(node)?.log.mark_at(offset)?.base)
    }

    /// A replica's log start offset, and the highest one that it had before its log was last opened.
    pub fn log_starts(&self, partition: TopicIdPartition, node: NodeId) -> Option<(i64, i64)> {
        self.get(partition)?.replica(node).map(|replica| (replica.log.start(), replica.began_at))
    }

    /// Whether the process of `node` that had this broker epoch still runs. An unknown epoch is -1.
    pub fn still_runs(&self, node: NodeId, broker_epoch: i64) -> bool {
        self.node(node).is_none_or(|known| known.crashes.is_empty() || known.registered && known.epoch == broker_epoch)
    }

    /// The candidate for which a voter has voted in a quorum epoch, if it has.
    pub fn vote(&self, voter: NodeId, epoch: i32) -> Option<i32> {
        self.quorum.get(voter)?.votes.get(&epoch).copied()
    }

    /// The same, unless the voter has since lost the disk with that vote.
    pub fn stored_vote(&self, voter: NodeId, epoch: i32) -> Option<i32> {
        self.vote(voter, epoch).filter(|_| self.quorum.get(voter).is_some_and(|own| epoch > own.votes_lost_until))
    }

    /// The offsets of batches that a leader has appended again, because it had rightly forgotten their producer.
    pub fn taken_again(&self, partition: TopicIdPartition) -> &[i64] {
        self.get(partition).map_or(&[], |p| &p.taken_again)
    }

    /// Whether a producer has written no records to a partition for `producer.id.expiration.ms`.
    pub(crate) fn may_have_forgotten(&self, partition: TopicIdPartition, producer: i64, at: Time) -> bool {
        let last = self.get(partition).and_then(|known| known.furthest.get(&producer));
        self.expiry.limit.is_some()
            && last.is_none_or(|(.., last)| self.expiry.may_expire(*last, expiry::Arrival::new_at(at)))
    }

    /// The cases that [`Truth::excuses`] has excused.
    pub fn excused(&self) -> &ExcuseUses {
        &self.uses
    }

    /// The internal partition that stores a group or a transactional id, if its topic has a name.
    pub(crate) fn log_of(&self, entity: &Entity) -> Option<TopicIdPartition> {
        let topic = self.names.id_of(entity.topic())?;
        Some(TopicIdPartition { topic, partition: entity.partition(self.topic_partitions(topic).count() as i32) })
    }

    /// The newest leader of a partition that has started, and its epoch.
    pub(crate) fn newest_leader(&self, partition: TopicIdPartition) -> Option<(NodeId, i32)> {
        self.get(partition)?
            .leaderships
            .iter()
            .map(|leadership| (leadership.node, leadership.epoch))
            .max_by_key(|(_, epoch)| *epoch)
    }

    /// The partitions that `node` reports itself as leader of, although `successor` has led them in a later epoch.
    pub(crate) fn led_unaware_of(&self, node: NodeId, successor: NodeId) -> impl Iterator<Item = TopicIdPartition> {
        let has_followed =
            move |p: &Partition, epoch| p.leaderships.iter().any(|next| next.node == successor && next.epoch > epoch);
        self.partitions[QUORUM + 1..]
            .iter()
            .filter(move |p| p.leads(node).is_some_and(|epoch| has_followed(p, epoch)))
            .map(|p| p.id)
    }

    /// Whether `node` reports itself as leader of a partition.
    pub fn leads(&self, partition: TopicIdPartition, node: NodeId) -> bool {
        self.get(partition).is_some_and(|p| p.leads(node).is_some())
    }

    #[inline]
    pub(crate) fn partition(&self, partition: TopicIdPartition) -> Option<&Partition> {
        self.get(partition)
    }

    pub(crate) fn topic_partitions(&self, topic: Uuid) -> impl Iterator<Item = usize> {
        self.ids.of_topic(topic).map(|index| index as usize)
    }
}
