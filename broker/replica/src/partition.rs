//! One replica of one partition.

use tribunal_common::{CleanupPolicy, DynIo, FlushIntervals, FlushPolicy, TopicIdPartition};
use tribunal_contract::{ConnId, SortedMap, Span};
use tribunal_log::Log;
use tribunal_protocol::Str;
use tribunal_records::Compression;

use crate::guard::Expected;
use crate::leader::Leading;

/// The settings of a topic that its partitions follow.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TopicSettings {
    /// The topic's name.
    pub name: Str,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `max.message.bytes`.
    pub max_message_bytes: u32,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// Whether `flush.messages` is 1. [`crate::Replicas::set_flush_intervals`] takes other values.
    pub flush: FlushPolicy,
    /// `compression.type`. `None` keeps the producer's codec.
    pub compression: Option<Compression>,
    /// Whether `message.timestamp.type` is `LogAppendTime`.
    pub log_append_time: bool,
    /// `segment.bytes`.
    pub segment_bytes: u32,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `retention.ms`, in milliseconds. `None` keeps records of any age.
    pub retention_ms: Option<i64>,
    /// `retention.bytes`. `None` keeps a log of any size.
    pub retention_bytes: Option<u64>,
    /// `cleanup.policy`.
    pub cleanup_policy: CleanupPolicy,
    /// Whether the topic may have been compacted earlier: it has a `cleanup.policy` of its own.
    pub may_have_gaps: bool,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_dirty_ratio_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub min_lag_ms: i64,
    /// `max.compaction.lag.ms`.
    pub max_lag_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
}

/// The role of this broker for a partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Role {
    /// The broker leads the partition.
    Leader(Leading),
    /// The broker follows the partition's leader, or waits for one.
    Follower(Following),
}

/// The state of a follower beside its log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Following {
    /// The next step of this follower.
    pub phase: Phase,
    /// Whether a lookup in this epoch has found the logs to agree. No second lookup follows then: the leader of an
    /// epoch never truncates.
    pub agreed: bool,
}

/// The next step of a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Phase {
    /// Ask the leader for the point of divergence (only with `TruncationMode::Lookup`).
    Lookup,
    /// Fetch.
    Fetch,
    /// Ask for the leader's log start offset, because the fetch offset is out of the leader's range.
    FindStart,
    /// Wait after an error, then continue with a lookup or a fetch.
    Backoff,
    /// Wait until a truncation is durable, or with `flush.messages=1` until appended records are. Then fetch.
    Flush,
}

/// One replica of one partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Partition {
    /// The topic id and number of the partition.
    pub id: TopicIdPartition,
    /// The name of its topic.
    pub topic: Str,
    /// Whether its topic is internal, so that a coordinator's state is in it.
    pub(crate) internal: bool,
    /// The log.
    pub log: Log,
    /// The high watermark: every record below this offset is known to be replicated to the ISR.
    pub high_watermark: i64,
    /// The offset that the log-start checkpoint is known to have durably for this partition, or 0.
    pub(crate) written_start: i64,
    /// Whether a new log start offset counts as soon as it is in memory, as in Kafka.
    pub(crate) writes_start_later: bool,
    /// The broker ids of the assigned replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The committed ISR.
    pub isr: Vec<i32>,
    /// The broker id of the leader. -1 if there is none.
    pub leader: i32,
    /// The leader epoch.
    pub leader_epoch: i32,
    /// The version of the ISR and leader (KIP-497).
    pub partition_epoch: i32,
    /// The role of this broker: leader or follower.
    pub role: Role,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// The policy that decides when writes become durable.
    pub flush: FlushPolicy,
    pub(crate) flush_intervals: FlushIntervals,
    /// The offset from which appends wait for a stalled or slow disk. `None` while the disk is well.
    pub(crate) held_from: Option<i64>,
    /// The time since the last sync began, as the flush scheduler counts it.
    pub(crate) since_sync: Span,
    /// The connections of follower fetches that are parked until the log grows.
    pub(crate) append_watchers: Vec<ConnId>,
    /// The connections of followers whose sessions have this partition.
    pub(crate) sessions: Vec<ConnId>,
    /// The connections of produces and consumer fetches that are parked until the high watermark or the flushed offset
    /// moves.
    pub(crate) commit_watchers: Vec<ConnId>,
    /// Whether the last check of retention has met a swap of the cleaner.
    pub(crate) retention_waits: bool,
    /// The transactions that have not begun here and whose producers have sent records, by producer id.
    pub(crate) guards: SortedMap<i64, Expected>,
}

impl Partition {
    /// The last stable offset. Consumers with `isolation.level=read_committed` read below it (KIP-98). It is not below the
    /// log start, even if the beginning of an open transaction is deleted.
    pub fn last_stable_offset(&self) -> i64 {
        self.log.last_stable_offset(self.high_watermark).max(self.log.start_offset().min(self.high_watermark))
    }

    /// Notes that records could not be read. The cause may be rot, so the next recovery reads the whole log.
    pub(crate) fn unreadable(&mut self, io: &mut DynIo<'_>) {
        // If the point stays because the disk fails, the next process meets the rot again.
        let _ = self.log.drop_recovery_point(io.disk);
    }

    /// The state as leader, if this broker leads.
    pub fn leading(&self) -> Option<&Leading> {
        match &self.role {
            Role::Leader(leading) => Some(leading),
            Role::Follower(_) => None,
        }
    }

    /// The state as follower, if this broker follows.
    pub(crate) fn following_mut(&mut self) -> Option<&mut Following> {
        match &mut self.role {
            Role::Leader(_) => None,
            Role::Follower(following) => Some(following),
        }
    }

    /// Whether this follower's log was found to agree with the leader's in this epoch.
    pub(crate) fn has_agreed(&self) -> bool {
        matches!(&self.role, Role::Follower(following) if following.agreed)
    }

    /// `min.insync.replicas`, but at most the number of replicas.
    pub fn effective_min_isr(&self) -> usize {
        (self.min_insync_replicas.max(1) as usize).min(self.replicas.len().max(1))
    }

    /// Whether a follower's log is durable enough for a fetch.
    pub(crate) fn may_fetch(&self) -> bool {
        let end = self.log.end_offset();
        // The fetch would report records, and the leader would ask again and again to discard them.
        let is_being_emptied = self.log.start().segment == end && self.log.synced_start().segment < end;
        self.own_end() == end && self.log.unsynced_cut().is_none() && !is_being_emptied
    }

    /// The offset up to which this replica's own log counts: the log end offset, or the flushed offset once
    /// `flush.messages` is reached. Appends that wait for a stalled or slow disk do not count.
    pub fn own_end(&self) -> i64 {
        let (flushed, end) = (self.log.flushed_offset(), self.log.end_offset());
        if self.has_reached_flush_messages() {
            return flushed;
        }
        self.held_from.map_or(end, |from| from.max(flushed).min(end))
    }
}
