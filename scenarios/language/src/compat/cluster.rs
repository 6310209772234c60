//! The released forms of `[cluster]` and `[[topic]]`.

use tribunal_common::{CleanupPolicy, FlushPolicy, RarePath, TruncationMode};
use tribunal_contract::Span;

use super::convert::{Released, Unreleased, fields};
use crate::{After, SpanRange};

/// The cluster: the number of brokers, their settings, their network and their disks.
///
/// Timeouts are shorter than Kafka's, so that a run of 30 simulated seconds sees several failovers. Their ratios are
/// Kafka's.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Cluster {
    /// The number of brokers. Their ids are `1..=brokers`.
    pub brokers: u32,
    /// The number of voters in the controller quorum: brokers `1..=controllers`.
    pub controllers: u32,
    /// The number of brokers, the last ones, that start only when they join.
    pub join_later: u32,
    /// `broker.rack` of each broker, in the order of their ids; empty if they have no racks.
    pub racks: Vec<String>,
    /// How a follower finds the offset at which its log diverges from the leader's.
    pub truncation: TruncationMode,
    /// The default flush policy of topics.
    pub flush: FlushPolicy,
    /// The default segment size of topics, in bytes.
    pub segment_bytes: u64,
    /// The number of metadata records between two snapshots; 0 takes none.
    pub snapshot_every: u32,
    /// `broker.session.timeout.ms`.
    pub session_timeout: Span,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval: Span,
    /// `replica.lag.time.max.ms`.
    pub replica_lag: Span,
    /// `replica.fetch.wait.max.ms`.
    pub replica_fetch_wait: Span,
    /// The number of partitions at one leader from which a follower uses a fetch session there (KIP-227).
    pub fetch_sessions_from: u32,
    /// The same for consumers and members of groups.
    pub consumer_sessions_from: u32,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout: Span,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout: Span,
    /// `controller.quorum.request.timeout.ms`, and the timeout of calls to the controller.
    pub request_timeout: Span,
    /// `leader.imbalance.check.interval.seconds`.
    pub leader_rebalance: After,
    /// `log.retention.check.interval.ms`.
    pub retention_check: Span,
    /// `offsets.topic.num.partitions`.
    pub offsets_partitions: u32,
    /// `min.insync.replicas` of `__consumer_offsets`.
    pub offsets_min_insync: u32,
    /// `offsets.topic.segment.bytes`.
    pub offsets_segment_bytes: u64,
    /// `offsets.retention.minutes`.
    pub offsets_retention: Span,
    /// `group.initial.rebalance.delay.ms`.
    pub rebalance_delay: Span,
    /// The level of the feature `transaction.version`, in clusters with transactions.
    pub transaction_version: u32,
    /// `transaction.partition.verification.enable`.
    pub verify_transactions: bool,
    /// `log.cleaner.backoff.ms`.
    pub cleaner_backoff: Span,
    /// The latency of a message from one node to another.
    pub latency: SpanRange,
    /// The bandwidth from one node to another, in bytes a second; none is unlimited.
    pub bandwidth: Option<u64>,
    /// The duration of a sync of the disk.
    pub sync_latency: SpanRange,
    /// How much slower than `latency` a link may be for the whole run, at most, in percent.
    pub link_spread: u32,
    /// The throughput of a disk's syncs, in bytes a second; none is unlimited.
    pub disk_throughput: Option<u64>,
    /// How far a broker's clock may be off, in either direction.
    pub clock_skew: Span,
    /// Whether to leave out faults after which no replica would have all acknowledged records.
    pub fault_atlas: bool,
    /// The rare paths that brokers and clients sometimes take.
    pub rare_paths: Vec<RarePath>,
}

fields! { Cluster:
    brokers, controllers, join_later, racks, truncation, flush, segment_bytes, snapshot_every, session_timeout,
    heartbeat_interval, replica_lag, replica_fetch_wait, fetch_sessions_from, consumer_sessions_from,
    election_timeout, fetch_timeout, request_timeout, leader_rebalance, retention_check, offsets_partitions,
    offsets_min_insync, offsets_segment_bytes, offsets_retention, rebalance_delay, transaction_version,
    verify_transactions, cleaner_backoff, latency, bandwidth, sync_latency, link_spread, disk_throughput, clock_skew,
    fault_atlas, rare_paths
}

impl Cluster {
    /// The ids of the brokers on a rack, ascending.
    pub fn on_rack<'a>(&'a self, rack: &'a str) -> impl Iterator<Item = u32> + 'a {
        self.broker_ids().zip(&self.racks).filter(move |(_, name)| *name == rack).map(|(id, _)| id)
    }

    /// The number of brokers at the start.
    pub fn first_brokers(&self) -> u32 {
        self.to_working().first_brokers()
    }

    /// The ids of the brokers, ascending.
    pub fn broker_ids(&self) -> impl Iterator<Item = u32> + use<> {
        self.to_working().broker_ids()
    }

    /// The ids of the brokers that join later, ascending.
    pub fn later_ids(&self) -> impl Iterator<Item = u32> + use<> {
        self.to_working().later_ids()
    }

    /// The ids of the voters of the controller quorum, ascending.
    pub fn controller_ids(&self) -> impl Iterator<Item = u32> + use<> {
        self.to_working().controller_ids()
    }
}

/// A topic, created before the workload begins.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Topic {
    /// The name.
    pub name: String,
    /// The number of partitions.
    pub partitions: u32,
    /// The number of replicas of each partition.
    pub replication: u32,
    /// `min.insync.replicas`.
    pub min_insync: u32,
    /// `unclean.leader.election.enable`.
    pub unclean_election: bool,
    /// Whether leaders stamp records with their own time (`message.timestamp.type=LogAppendTime`).
    pub log_append_time: bool,
    /// The flush policy; none uses the cluster's.
    pub flush: Option<FlushPolicy>,
    /// `segment.bytes`; none uses the cluster's.
    pub segment_bytes: Option<u64>,
    /// `retention.ms`; none is unlimited.
    pub retention_ms: Option<u64>,
    /// `retention.bytes`; none is unlimited.
    pub retention_bytes: Option<u64>,
    /// `max.message.bytes`, the largest batch that leaders accept; none is Kafka's 1 MiB.
    pub max_message_bytes: Option<u64>,
    /// `segment.ms`; none is Kafka's 7 days.
    pub segment_ms: Option<u64>,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `min.cleanable.dirty.ratio`, in percent; none is Kafka's 50.
    pub min_dirty_percent: Option<u32>,
    /// `min.compaction.lag.ms`; none is 0.
    pub min_compaction_lag_ms: Option<u64>,
    /// `max.compaction.lag.ms`; none is without limit.
    pub max_compaction_lag_ms: Option<u64>,
    /// `delete.retention.ms`; none is Kafka's 24 hours.
    pub delete_retention_ms: Option<u64>,
}

fields! { Topic:
    name, partitions, replication, min_insync, unclean_election, log_append_time, flush, segment_bytes, retention_ms,
    retention_bytes, max_message_bytes, segment_ms, cleanup, min_dirty_percent, min_compaction_lag_ms,
    max_compaction_lag_ms, delete_retention_ms
}

impl Topic {
    /// How long a tombstone stays after the first cleaning that met it; none if the topic is not compacted.
    pub fn tombstones_live(&self) -> Option<Span> {
        self.to_working().tombstones_live()
    }
}
