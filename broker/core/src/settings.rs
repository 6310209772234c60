//! The settings in answers to DescribeConfigs, with Kafka's names and types.

use tribunal_common::{BrokerConfig, FlushPolicy};
use tribunal_controller::TopicConfig;

/// The types of settings, in Kafka's numbers.
const BOOLEAN: i8 = 1;
const STRING: i8 = 2;
pub(crate) const INT: i8 = 3;
const LONG: i8 = 5;
const DOUBLE: i8 = 6;
const LIST: i8 = 7;

/// A setting of a broker.
pub(crate) struct Setting {
    pub(crate) name: &'static str,
    pub(crate) kind: i8,
    pub(crate) value: fn(&BrokerConfig) -> String,
}

/// The settings of a broker that have an effect here, by name.
pub(crate) const BROKER_SETTINGS: &[Setting] = &[
    Setting { name: "auto.create.topics.enable", kind: BOOLEAN, value: |c| c.topic.auto_create.to_string() },
    Setting {
        name: "broker.heartbeat.interval.ms",
        kind: INT,
        value: |c| c.heartbeat_interval.as_millis().to_string(),
    },
    Setting { name: "broker.id", kind: INT, value: |c| c.node_id.to_string() },
    Setting { name: "broker.session.timeout.ms", kind: INT, value: |c| c.session_timeout.as_millis().to_string() },
    Setting {
        name: "controller.quorum.election.timeout.ms",
        kind: INT,
        value: |c| c.election_timeout.as_millis().to_string(),
    },
    Setting {
        name: "controller.quorum.fetch.timeout.ms",
        kind: INT,
        value: |c| c.quorum_fetch_timeout.as_millis().to_string(),
    },
    Setting { name: "default.replication.factor", kind: INT, value: |c| c.topic.replication_factor.to_string() },
    Setting {
        name: "group.consumer.assignors",
        kind: LIST,
        value: |c| c.groups.consumer.assignors.iter().map(|it| it.name()).collect::<Vec<_>>().join(","),
    },
    Setting {
        name: "group.consumer.heartbeat.interval.ms",
        kind: INT,
        value: |c| c.groups.consumer.heartbeat_interval_ms.to_string(),
    },
    Setting { name: "group.consumer.max.size", kind: INT, value: |c| c.groups.consumer.max_size.to_string() },
    Setting {
        name: "group.consumer.session.timeout.ms",
        kind: INT,
        value: |c| c.groups.consumer.session_timeout_ms.to_string(),
    },
    Setting {
        name: "group.initial.rebalance.delay.ms",
        kind: INT,
        value: |c| c.groups.initial_rebalance_delay_ms.to_string(),
    },
    Setting { name: "group.max.session.timeout.ms", kind: INT, value: |c| c.groups.max_session_timeout_ms.to_string() },
    Setting { name: "group.max.size", kind: INT, value: |c| c.groups.max_size.to_string() },
    Setting { name: "group.min.session.timeout.ms", kind: INT, value: |c| c.groups.min_session_timeout_ms.to_string() },
    Setting { name: "log.cleaner.backoff.ms", kind: LONG, value: |c| c.cleaner.backoff.as_millis().to_string() },
    Setting {
        name: "log.cleaner.dedupe.buffer.size",
        kind: LONG,
        value: |c| c.cleaner.dedupe_buffer_bytes.to_string(),
    },
    Setting { name: "log.cleaner.delete.retention.ms", kind: LONG, value: |c| of_topic(c, "delete.retention.ms") },
    Setting { name: "log.cleaner.max.compaction.lag.ms", kind: LONG, value: |c| of_topic(c, "max.compaction.lag.ms") },
    Setting {
        name: "log.cleaner.min.cleanable.ratio",
        kind: DOUBLE,
        value: |c| of_topic(c, "min.cleanable.dirty.ratio"),
    },
    Setting { name: "log.cleaner.min.compaction.lag.ms", kind: LONG, value: |c| of_topic(c, "min.compaction.lag.ms") },
    Setting { name: "log.cleanup.policy", kind: LIST, value: |c| c.log.cleanup_policy.text().to_owned() },
    Setting { name: "log.dirs", kind: STRING, value: |c| c.log_dir.to_string() },
    Setting {
        name: "log.flush.interval.messages",
        kind: LONG,
        value: |c| match c.log.flush {
            FlushPolicy::EveryWrite => "1".to_owned(),
            FlushPolicy::OperatingSystem => i64::MAX.to_string(),
        },
    },
    Setting { name: "log.index.interval.bytes", kind: INT, value: |c| c.log.index_interval_bytes.to_string() },
    Setting {
        name: "log.message.timestamp.after.max.ms",
        kind: LONG,
        value: |c| c.log.timestamp_after_max_ms.to_string(),
    },
    Setting {
        name: "log.message.timestamp.before.max.ms",
        kind: LONG,
        value: |c| c.log.timestamp_before_max_ms.to_string(),
    },
    Setting { name: "log.retention.bytes", kind: LONG, value: |c| or_none(c.log.retention_bytes) },
    Setting { name: "log.retention.ms", kind: LONG, value: |c| or_none(c.log.retention_ms) },
    Setting { name: "log.roll.ms", kind: LONG, value: |c| c.log.segment_ms.to_string() },
    Setting { name: "log.segment.bytes", kind: INT, value: |c| c.log.segment_bytes.to_string() },
    Setting { name: "log.segment.delete.delay.ms", kind: LONG, value: |c| c.file_delete_delay.as_millis().to_string() },
    Setting { name: "message.max.bytes", kind: INT, value: |c| c.log.max_message_bytes.to_string() },
    Setting { name: "min.insync.replicas", kind: INT, value: |c| c.topic.min_insync_replicas.to_string() },
    Setting { name: "node.id", kind: INT, value: |c| c.node_id.to_string() },
    Setting { name: "num.partitions", kind: INT, value: |c| c.topic.num_partitions.to_string() },
    Setting { name: "offset.metadata.max.bytes", kind: INT, value: |c| c.groups.offset_metadata_max_bytes.to_string() },
    Setting {
        name: "offsets.retention.minutes",
        kind: INT,
        value: |c| (c.groups.offsets_retention_ms / 60_000).to_string(),
    },
    Setting { name: "offsets.topic.num.partitions", kind: INT, value: |c| c.groups.topic_partitions.to_string() },
    Setting {
        name: "producer.id.expiration.ms",
        kind: INT,
        value: |c| c.producer_id_expiration.as_millis().to_string(),
    },
    Setting { name: "replica.fetch.max.bytes", kind: INT, value: |c| c.replica_fetch_bytes.to_string() },
    Setting { name: "replica.fetch.wait.max.ms", kind: INT, value: |c| c.replica_fetch_wait.as_millis().to_string() },
    Setting { name: "replica.lag.time.max.ms", kind: LONG, value: |c| c.replica_lag.as_millis().to_string() },
    Setting { name: "transaction.max.timeout.ms", kind: INT, value: |c| c.transactions.max_timeout_ms.to_string() },
    Setting {
        name: "transaction.partition.verification.enable",
        kind: BOOLEAN,
        value: |c| c.transactions.verify.to_string(),
    },
    Setting {
        name: "transactional.id.expiration.ms",
        kind: INT,
        value: |c| c.transactions.id_expiration_ms.to_string(),
    },
    Setting {
        name: "unclean.leader.election.enable",
        kind: BOOLEAN,
        value: |c| c.topic.unclean_leader_election.to_string(),
    },
];

/// The type of a topic's setting.
pub(crate) fn kind_of(name: &str) -> i8 {
    match name {
        "cleanup.policy" => LIST,
        "compression.type" | "message.timestamp.type" => STRING,
        "min.cleanable.dirty.ratio" => DOUBLE,
        "max.message.bytes" | "min.insync.replicas" | "segment.bytes" => INT,
        "unclean.leader.election.enable" => BOOLEAN,
        _ => LONG,
    }
}

/// The broker's setting that a topic's setting overrides.
pub(crate) fn synonym(name: &'static str) -> &'static str {
    match name {
        "cleanup.policy" => "log.cleanup.policy",
        "delete.retention.ms" => "log.cleaner.delete.retention.ms",
        "flush.messages" => "log.flush.interval.messages",
        "max.compaction.lag.ms" => "log.cleaner.max.compaction.lag.ms",
        "min.cleanable.dirty.ratio" => "log.cleaner.min.cleanable.ratio",
        "min.compaction.lag.ms" => "log.cleaner.min.compaction.lag.ms",
        "max.message.bytes" => "message.max.bytes",
        "message.timestamp.after.max.ms" => "log.message.timestamp.after.max.ms",
        "message.timestamp.before.max.ms" => "log.message.timestamp.before.max.ms",
        "message.timestamp.type" => "log.message.timestamp.type",
        "retention.bytes" => "log.retention.bytes",
        "retention.ms" => "log.retention.ms",
        "segment.bytes" => "log.segment.bytes",
        "segment.ms" => "log.roll.ms",
        same => same,
    }
}

/// Whether Kafka expresses the default of a broker's setting by another setting, in hours. This setting then has no
/// default.
pub(crate) fn is_told_in_hours(name: &str) -> bool {
    matches!(name, "log.retention.ms" | "log.roll.ms")
}

/// Kafka's own default of a topic's setting, as text.
pub(crate) fn kafka_default(name: &str) -> Option<String> {
    let defaults = TopicConfig::defaults(&BrokerConfig::new(0, Vec::new()));
    defaults.entries().find(|(other, _)| *other == name).map(|(_, value)| value)
}

/// The default of a topic's setting on this broker, as text.
fn of_topic(cfg: &BrokerConfig, name: &str) -> String {
    TopicConfig::defaults(cfg).entries().find(|(other, _)| *other == name).map_or_else(String::new, |(_, value)| value)
}

fn or_none<T: ToString>(limit: Option<T>) -> String {
    limit.map_or("-1".to_owned(), |limit| limit.to_string())
}
