//! The settings of Kafka that can decide a step of a finding.

use tribunal_contract::Span;

/// A setting that can decide a step, in the order in which its remedies are tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Setting {
    InFlight,
    BatchSize,
    BufferMemory,
    Linger,
    RetryBackoff,
    Acks,
    Unclean,
    MinInsync,
    OffsetsMinInsync,
    Replication,
    Flush,
    /// The number of a group's members. Kafka has no name for it, so it has that of the scenario's key.
    Members,
    GroupSession,
    BrokerSession,
    RequestTimeout,
    ReplicaLag,
}

impl Setting {
    /// Each setting with Kafka's name, in the order of the variants.
    pub(crate) const NAMES: [(Setting, &str); 16] = [
        (Setting::InFlight, "max.in.flight.requests.per.connection"),
        (Setting::BatchSize, "batch.size"),
        (Setting::BufferMemory, "buffer.memory"),
        (Setting::Linger, "linger.ms"),
        (Setting::RetryBackoff, "retry.backoff.ms"),
        (Setting::Acks, "acks"),
        (Setting::Unclean, "unclean.leader.election.enable"),
        (Setting::MinInsync, "min.insync.replicas"),
        (Setting::OffsetsMinInsync, "__consumer_offsets:min.insync.replicas"),
        (Setting::Replication, "replication.factor"),
        (Setting::Flush, "flush.messages"),
        (Setting::Members, "members"),
        (Setting::GroupSession, "session.timeout.ms"),
        (Setting::BrokerSession, "broker.session.timeout.ms"),
        (Setting::RequestTimeout, "request.timeout.ms"),
        (Setting::ReplicaLag, "replica.lag.time.max.ms"),
    ];

    pub(crate) fn name(self) -> &'static str {
        Setting::NAMES[self as usize].1
    }

    /// The setting with a value in milliseconds, such as `linger.ms=5`.
    pub(crate) fn millis(self, value: Span) -> String {
        format!("{}={}", self.name(), value.as_millis())
    }
}
