//! One partition: the logs and roles of its replicas, its state in the committed metadata, and its committed log.

use tribunal_common::{BatchMark, PartitionState, TopicIdPartition};
use tribunal_contract::{NodeId, SortedMap, Time};

use super::committed::{Committed, Holding};
use super::compaction::{Compaction, Wrong};
use super::expiry::Arrival;
use super::log::{Below, empty_digest};
use super::replicas::{Replica, Replicas, Role};

/// A leader that has started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leadership {
    pub(crate) at: Time,
    pub(crate) node: NodeId,
    pub(crate) epoch: i32,
    pub(crate) end: i64,
    /// The offset below which its log was that of the leader before. Above it, that one may have had other records.
    pub(crate) agreed: i64,
    /// The time until which the node took itself for the leader. None if it still does.
    pub(crate) until: Option<Time>,
}

/// A log that was cut.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Cut {
    pub(crate) at: Time,
    pub(crate) node: NodeId,
    pub(crate) end: i64,
}

/// A log start that is higher than every one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Start {
    pub(crate) at: Time,
    pub(crate) node: NodeId,
    pub(crate) start: i64,
}

#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) id: TopicIdPartition,
    pub(crate) removed: bool,
    pub(super) replicas: Replicas,
    /// The offsets of batches that a leader took again, because its log begins above the first ones or their producer expired.
    pub(crate) taken_again: Vec<i64>,
    /// The base offsets and leader epochs of batches that a leader took with any number, because it did not know their producer.
    pub(crate) beginnings: Vec<(i64, i32)>,
    /// For each producer: the highest epoch and sequence number that any replica has appended, and that batch's offset and arrival.
    pub(crate) furthest: SortedMap<i64, ((i16, i32), i64, Arrival)>,
    /// The metadata offset and the state of the partition in the newest committed record, if any.
    pub(crate) state: Option<(i64, PartitionState)>,
    /// The time at which a replica last left the ISR.
    pub(crate) shrunk_at: Time,
    pub(crate) committed: Committed,
    pub(crate) compaction: Compaction,
    /// Leaders below this epoch are no longer checked: an unclean election ended their epochs.
    pub(super) void_below: i32,
    /// Whether an unclean election is committed and its leader has not started yet. Nothing is checked meanwhile.
    pub(super) awaits_unclean_leader: bool,
    pub(super) unclean_elections: u32,
    /// The eligible leader replicas for which the leader does not wait, because its `min.insync.replicas` is stale.
    pub(super) unsafe_eligible: Vec<i32>,
    /// The last leader epoch in which one of them was elected.
    pub(super) unsafe_election: Option<i32>,
    pub(super) lost: Option<super::Lost>,
    /// The offsets at which replaced leaders have shown records that are not in the committed log.
    pub(super) exposed_out_of_office: Vec<core::ops::Range<i64>>,
    pub(crate) leaderships: Vec<Leadership>,
    pub(crate) cuts: Vec<Cut>,
    /// Each rise of the highest log start of any replica.
    pub(crate) starts: Vec<Start>,
    /// The truncations of all replicas: the time, and the offsets that went. `cuts` has only those below what is committed.
    pub(crate) truncations: Vec<(Time, core::ops::Range<i64>)>,
    /// The log starts that an administrator has asked for, each with its time.
    pub(crate) asked_starts: Vec<(Time, i64)>,
    /// The replicas before the reassignment under way, or the present ones, in ascending order.
    pub(crate) settled: Vec<i32>,
    /// The least number of replicas that it has ever had.
    pub(crate) fewest_replicas: usize,
    /// By index of the node: the highest log end that the node has cut or lost.
    former_ends: Vec<i64>,
}

impl Partition {
    /// The highest log start of any replica by `at`.
    pub(crate) fn start_by(&self, at: Time) -> i64 {
        let later = self.starts.partition_point(|start| start.at <= at);
        later.checked_sub(1).map_or(0, |last| self.starts[last].start)
    }

    pub(crate) fn new(id: TopicIdPartition) -> Partition {
        Partition {
            id,
            removed: false,
            replicas: Replicas::default(),
            taken_again: Vec::new(),
            beginnings: Vec::new(),
            furthest: Default::default(),
            state: None,
            shrunk_at: Time(0),
            committed: Committed::default(),
            compaction: Compaction::default(),
            void_below: i32::MIN,
            unsafe_eligible: Vec::new(),
            unsafe_election: None,
            awaits_unclean_leader: false,
            unclean_elections: 0,
            lost: None,
            exposed_out_of_office: Vec::new(),
            leaderships: Vec::new(),
            cuts: Vec::new(),
            starts: Vec::new(),
            truncations: Vec::new(),
            asked_starts: Vec::new(),
            settled: Vec::new(),
            fewest_replicas: usize::MAX,
            former_ends: Vec::new(),
        }
    }

    #[inline]
    pub(crate) fn replica(&self, node: NodeId) -> Option<&Replica> {
        self.replicas.get(node)
    }

    #[inline]
    pub(crate) fn replica_mut(&mut self, node: NodeId) -> &mut Replica {
        self.replicas.get_mut(node)
    }

    pub(crate) fn replicas(&self) -> impl Iterator<Item = (NodeId, &Replica)> {
        self.replicas.iter()
    }

    /// The number of replicas whose logs reach `end` now, which must be positive.
    #[inline]
    pub(crate) fn count_reaching(&self, end: i64) -> usize {
        self.replicas.touched().iter().filter(|replica| replica.log.end() >= end).count()
    }

    /// The offset below which every replica has deleted its records.
    pub(crate) fn deleted_everywhere(&self) -> i64 {
        let logs = self.replicas.touched().iter().map(|replica| &replica.log);
        logs.filter(|log| log.end() > 0).map(|log| log.start()).min().unwrap_or(0)
    }

    pub(crate) fn isr(&self) -> &[i32] {
        self.state.as_ref().map_or(&[], |(_, state)| &state.isr)
    }

    pub(crate) fn elr(&self) -> &[i32] {
        self.state.as_ref().map_or(&[], |(_, state)| &state.elr)
    }

    /// How `node`'s log compares with the committed log below `offset`.
    #[inline]
    pub(crate) fn holding(&self, node: NodeId, offset: i64) -> Holding {
        match self.replica(node) {
            Some(replica) => self.committed.held_by(&replica.log, offset),
            None if offset <= 0 => Holding::All,
            None => Holding::Short,
        }
    }

    pub(crate) fn log_end(&self, node: NodeId) -> i64 {
        self.replica(node).map_or(0, |replica| replica.log.end())
    }

    /// The highest log end that `node` has ever had.
    pub(crate) fn longest(&self, node: NodeId) -> i64 {
        self.log_end(node).max(self.former_ends.get(node.index()).copied().unwrap_or(0))
    }

    /// Notes the end of a log that may become shorter now.
    fn remember_end(&mut self, node: NodeId) {
        self.former_ends.resize(self.former_ends.len().max(node.index() + 1), 0);
        self.former_ends[node.index()] = self.longest(node);
    }

    /// Whether `node`'s log below `offset` has the contents `committed`. The caller looks those up once for many nodes.
    #[inline]
    pub(crate) fn equals(&self, node: NodeId, offset: i64, committed: Below) -> bool {
        self.replica(node).is_some_and(|replica| replica.log.below(offset) == committed)
    }

    /// `node`, leading `epoch`, has exposed everything below `end`.
    #[inline]
    pub(crate) fn expose(&mut self, node: NodeId, end: i64, epoch: i32, at: Time) {
        let before = self.committed.end();
        let Some(leader) = self.replicas.get(node) else { return };
        self.committed.expose(&leader.log, end, epoch, node, at);
        // After an unclean election a log may start beyond what is committed, so `begin_at` had nothing to compare it with.
        if self.committed.has_void() || leader.log.base() > before {
            for replica in self.replicas.touched_mut().iter_mut().filter(|replica| replica.log.start() > before) {
                replica.log.forget_what_differed(|offset| self.committed.seed_at(offset));
            }
        }
    }

    fn seed_at(&self, offset: i64) -> u64 {
        self.committed.seed_at(offset).unwrap_or_else(|| empty_digest(offset))
    }

    /// `node` appended a batch. A batch that overlaps older ones replaces them, so that mirroring can continue.
    #[inline]
    pub(crate) fn append(&mut self, node: NodeId, mark: BatchMark) {
        let log = &mut self.replica_mut(node).log;
        let end = log.end();
        if mark.base < end {
            if log.is_empty() {
                // A log may begin within the first batch that it receives.
                self.restart(node, mark.base);
            } else {
                log.truncate(mark.base);
                self.replica_mut(node).sequences.truncate(mark.base);
            }
        }
        self.push(node, mark);
    }

    /// Adds a batch at the end of `node`'s log.
    #[inline]
    fn push(&mut self, node: NodeId, mark: BatchMark) {
        let completes_run = self.replica_mut(node).log.append(mark);
        if completes_run {
            self.share_last_run(node);
        }
    }

    /// Lets `node`'s log use another log's copy of its last complete run, if there is one.
    fn share_last_run(&mut self, node: NodeId) {
        let Some(own) = self.replica(node) else { return };
        let others = self.replicas().filter(|(other, _)| *other != node).map(|(_, replica)| &replica.log);
        let copy = std::iter::once(&self.committed.log).chain(others).find_map(|log| log.equal_run(&own.log));
        if let Some(copy) = copy {
            self.replica_mut(node).log.share_last_run(copy);
        }
    }

    /// `node` appended a batch of a compacted log. Mirrors the batches that were there before compaction. Returns false,
    /// and mirrors nothing, if the batch follows and is none of those: it is mirrored as any other.
    ///
    /// # Errors
    /// The first offset that is missing before the batch and was not compacted.
    pub(crate) fn append_compacted(&mut self, node: NodeId, mark: &BatchMark) -> Result<bool, i64> {
        let log = &self.replica_mut(node).log;
        // An empty mirror begins with its first batch, which may be a rewritten one too.
        if log.is_empty() && mark.base < log.end() {
            self.restart(node, mark.base);
        }
        let log = &self.replica_mut(node).log;
        let (end, whole) = (log.end(), mark.base == log.end() && !self.compaction.is_rewritten(mark));
        if whole || mark.base < end || mark.base < self.committed.log.base() {
            return Ok(false);
        }
        match self.compaction.original(&self.committed.log, end.max(self.committed.log.base()), mark) {
            Ok(marks) => {
                if end < self.committed.log.base() {
                    self.restart(node, self.committed.log.base());
                }
                marks.into_iter().for_each(|mark| self.push(node, mark));
                Ok(true)
            }
            // The log is from before an unclean election. What was compacted of its records is forgotten.
            Err(Wrong::Missing(offset))
                if self.committed.is_void(offset) && mark.epoch < self.committed.epoch().max(self.void_below) =>
            {
                Ok(false)
            }
            // A leader that does not know of an unclean election goes on compacting, above what counts as committed.
            Err(Wrong::Missing(_)) if mark.epoch < self.void_below && self.compaction.is_gone(end) => Ok(false),
            Err(Wrong::Missing(offset)) => Err(offset),
            Err(Wrong::Other) => Ok(false),
        }
    }

    /// `node`'s log ends at `end`.
    pub(crate) fn truncate(&mut self, node: NodeId, end: i64) {
        self.remember_end(node);
        let replica = self.replica_mut(node);
        replica.sequences.truncate(end);
        let log = &mut replica.log;
        log.truncate(end);
        let (start, mirrored) = (log.start(), log.end());
        if end < mirrored {
            self.restart(node, end);
        } else if mirrored < end && self.compaction.is_any() && self.committed.has_void() {
            // The log is cut in a gap of compaction, which `append_compacted` could not fill after an unclean election.
            self.restart(node, end);
            self.replica_mut(node).log.start_at(start);
        }
    }

    /// `node`'s log begins at `start` from now on.
    ///
    /// A follower may return after its leader deleted the records at which their logs diverge. It then truncates its
    /// log to the leader's log start and keeps its own records below until its next fetch tells it that start (as in
    /// Kafka). By then nobody can read them.
    pub(crate) fn begin_at(&mut self, node: NodeId, start: i64) {
        let log = &mut self.replicas.get_mut(node).log;
        log.start_at(start);
        log.forget_what_differed(|offset| self.committed.seed_at(offset));
    }

    /// `node` leads from now on, with a log that ends at `end`.
    pub(crate) fn begin_leadership(&mut self, at: Time, node: NodeId, epoch: i32, end: i64) {
        let logs = self.leaderships.last().and_then(|last| self.replica(node).zip(self.replica(last.node)));
        let agreed = logs.map_or(end, |(own, other)| own.log.common_end(&other.log).min(end));
        self.leaderships.push(Leadership { at, node, epoch, end, agreed, until: None });
    }

    /// `node` does not take itself for the leader any more, if it did.
    pub(crate) fn resigns(&mut self, node: NodeId, at: Time) {
        if let Some(leadership) = self.leaderships.iter_mut().rfind(|leadership| leadership.node == node) {
            leadership.until.get_or_insert(at);
        }
    }

    /// The end of what every node had committed, or had from earlier leaders, that may have answered a client as leader
    /// between `asked` and `at`. What was committed after `asked` does not count.
    pub(crate) fn known_to_leaders(&self, asked: Time, at: Time) -> i64 {
        let answers =
            |leadership: &&Leadership| leadership.at <= at && leadership.until.is_none_or(|until| until >= asked);
        // A leader that was replaced and does not know it yet lacks what its successors have committed. They commit the first
        // records in the moment in which they start, which may be before a leader with late metadata starts.
        let replaced = |leadership: &Leadership| {
            self.leaderships.iter().find(|next| next.epoch > leadership.epoch).map_or(asked, |next| next.at.min(asked))
        };
        let all = self.leaderships.iter().filter(answers).map(replaced);
        all.min().map_or(0, |until| self.committed.end_before_time(until))
    }

    /// `node` has reported a log start.
    pub(crate) fn note_start(&mut self, at: Time, node: NodeId, start: i64) {
        if self.starts.last().map_or(0, |last| last.start) < start {
            self.starts.push(Start { at, node, start });
        }
    }

    /// Whether `node`'s log now begins below its former log start, and agrees with the committed log from that former
    /// start to `offset`. A crash may bring deleted records back; they go once the leader tells the replica the log
    /// start.
    pub(crate) fn holds_from_former_start(&self, node: NodeId, offset: i64) -> bool {
        self.replica(node).is_some_and(|replica| {
            let began_at = replica.began_at;
            if began_at <= replica.log.start() || replica.log.mark_at(began_at).is_none() {
                return false;
            }
            let mut log = replica.log.clone();
            log.start_at(began_at);
            log.forget_what_differed(|offset| self.committed.seed_at(offset));
            self.committed.held_by(&log, offset) != Holding::Other
        })
    }

    /// `node`'s log is empty and begins at `start`.
    pub(crate) fn restart(&mut self, node: NodeId, start: i64) {
        self.remember_end(node);
        let seed = self.seed_at(start);
        let replica = self.replica_mut(node);
        replica.log.restart(start, seed);
        replica.sequences.restart(start);
    }

    /// `node`'s log is deleted. A replica that was removed from the assignment must delete its log, and has no role any
    /// more.
    pub(crate) fn delete(&mut self, node: NodeId) {
        self.restart(node, 0);
        let replica = self.replica_mut(node);
        replica.began_at = 0;
        if replica.released.is_some() {
            let log = std::mem::take(&mut replica.log);
            *replica = Replica { log, ..Replica::default() };
        }
    }

    /// The committed metadata has changed the assignment from `before`. Returns whether a reassignment is complete: it
    /// has removed replicas, and was not cancelled.
    pub(crate) fn reassigned(&mut self, before: &[i32], after: &PartitionState) -> bool {
        let sorted = |replicas: &[i32]| {
            let mut replicas = replicas.to_vec();
            replicas.sort_unstable();
            replicas
        };
        if self.settled.is_empty() {
            self.settled = sorted(before);
        }
        let removes = before.iter().any(|id| !after.replicas.contains(id));
        let now = sorted(&after.replicas);
        let completes = removes && now != self.settled;
        // A reassignment that only adds replicas is complete when all are in sync. The next cancellation returns to them.
        if completes || now.iter().all(|id| after.isr.contains(id)) {
            self.settled = now;
        }
        for id in before.iter().filter(|id| !after.replicas.contains(id)) {
            self.replica_mut(NodeId(*id as u32)).released = Some(after.leader_epoch);
        }
        completes
    }

    /// `node` has opened its log. The records below `kept` are unchanged, and the node will report the rest.
    pub(crate) fn open(&mut self, node: NodeId, start: i64, kept: i64) {
        self.remember_end(node);
        self.compaction.give_up(node);
        // What compaction has removed below the mirror's base is unknown, so the first batch says where such a log begins.
        let is_dense = !self.compaction.is_any();
        let replica = self.replica_mut(node);
        let began_at = replica.began_at.max(replica.log.start());
        replica.sequences.truncate(kept.max(start));
        let log = &mut replica.log;
        log.truncate(kept.max(start));
        // A power loss may have undone the truncation or the emptying of a log, or left none of its segments.
        if log.end() < kept || log.end() < start || (start < kept || is_dense) && kept.max(start) < log.base() {
            self.restart(node, kept.max(start));
        }
        let replica = self.replica_mut(node);
        replica.log.start_at(start);
        replica.began_at = began_at;
    }

    /// The epoch in which `node` reports itself as leader, if it does.
    pub(crate) fn leads(&self, node: NodeId) -> Option<i32> {
        match self.replica(node)?.role {
            Role::Leader { epoch } => Some(epoch),
            Role::Follower | Role::Unknown => None,
        }
    }
}
