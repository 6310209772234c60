//! The configuration of a broker as bytes. A new setting has to be added here, or nothing compiles.

use bytes::{Bytes, BytesMut};
use tribunal_common::{
    Bug, Bugs, CleanerDefaults, CleanupPolicy, ConsumerGroupDefaults, FlushPolicy, GroupDefaults, Guard, LogDefaults,
    MigrationPolicy, ServerAssignor, TopicDefaults, TransactionDefaults, TruncationMode,
};
use tribunal_core::BrokerConfig;

use super::fields::{Field, choices, structures};

structures! {
    BrokerConfig {
        node_id, cluster_id, voters, may_have_lost_disk, advertised, rack, log_dir, directory, incarnation,
        election_timeout, quorum_fetch_timeout, quorum_fetch_wait, retry_backoff, request_timeout, snapshot_every,
        heartbeat_interval, session_timeout, replica_lag, replica_fetch_wait, replica_fetch_backoff,
        replica_fetch_bytes, fetch_sessions_from, checkpoint_interval, log_start_interval, file_delete_delay, retention_interval,
        producer_id_expiration, rebalance_interval, truncation, topic, log, cleaner, groups, transactions,
        unstable_versions, bugs
    }
    CleanerDefaults {
        min_dirty_ratio_ppm, min_lag_ms, max_lag_ms, delete_retention_ms, backoff, dedupe_buffer_bytes, step_bytes
    }
    ConsumerGroupDefaults {
        enabled, session_timeout_ms, heartbeat_interval_ms, min_session_timeout_ms, max_session_timeout_ms,
        min_heartbeat_interval_ms, max_heartbeat_interval_ms, max_size, assignors, migration
    }
    GroupDefaults {
        topic_partitions, topic_replication_factor, topic_segment_bytes, initial_rebalance_delay_ms, max_bytes,
        min_session_timeout_ms, max_session_timeout_ms, max_size, offset_metadata_max_bytes, commit_timeout,
        offsets_retention_ms, offsets_retention_check, consumer
    }
    LogDefaults {
        segment_bytes, segment_ms, index_interval_bytes, retention_ms, retention_bytes, max_message_bytes, flush,
        timestamp_before_max_ms, timestamp_after_max_ms, cleanup_policy
    }
    TopicDefaults { num_partitions, replication_factor, min_insync_replicas, unclean_leader_election, auto_create }
    TransactionDefaults {
        topic_partitions, topic_replication_factor, topic_min_isr, topic_segment_bytes, max_timeout_ms,
        id_expiration_ms, expiration_interval, abort_interval, verify, version
    }
}

choices! {
    CleanupPolicy { Keep, Delete, Compact, CompactDelete, DeleteCompact }
    FlushPolicy { OperatingSystem, EveryWrite }
    MigrationPolicy { Bidirectional, Upgrade, Downgrade, Disabled }
    ServerAssignor { Uniform, Range }
    TruncationMode { Fetch, Lookup }
}

/// The planted bugs and the guards that are off, by name.
impl Field for Bugs {
    fn put(&self, out: &mut BytesMut) {
        let planted = Bug::ALL.iter().filter(|bug| self.has(**bug)).map(|bug| bug.id().to_owned());
        let off = Guard::ALL.iter().filter(|guard| !self.keeps(**guard)).map(|guard| guard.name().to_owned());
        (planted.collect::<Vec<_>>(), off.collect::<Vec<_>>()).put(out);
    }

    fn take(from: &mut Bytes) -> Option<Bugs> {
        let (planted, off) = <(Vec<String>, Vec<String>)>::take(from)?;
        let mut bugs = Bugs::NONE;
        for id in &planted {
            bugs = bugs.with(Bug::from_id(id)?);
        }
        for name in &off {
            bugs = bugs.without(*Guard::ALL.iter().find(|guard| guard.name() == name)?);
        }
        Some(bugs)
    }
}

#[cfg(test)]
mod tests {
    use tribunal_contract::Span;
    use tribunal_protocol::Str;

    use super::*;

    #[test]
    fn a_configuration_comes_back_as_it_was() {
        let mut config = BrokerConfig::new(2, vec![1, 2, 3]);
        config.rack = Some(Str::from_static("a"));
        config.log.retention_ms = None;
        config.log.cleanup_policy = CleanupPolicy::CompactDelete;
        config.groups.consumer.assignors = vec![ServerAssignor::Range];
        config.replica_lag = Span(u64::MAX);
        let bugs = Bugs::NONE.with(Bug::Kip101);
        if bugs.has(Bug::Kip101) {
            // Only builds with planted bugs have any.
            config.bugs = bugs;
        }
        let mut out = BytesMut::new();
        config.put(&mut out);
        assert_eq!(BrokerConfig::take(&mut out.freeze()), Some(config));
    }
}
