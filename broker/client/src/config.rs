//! Kafka's client settings, under Kafka's names.

use tribunal_common::lanes;
use tribunal_contract::{Lane, NodeId, Span, Time};
use tribunal_protocol::Str;

use crate::{Partitioner, SeekTo};

/// The condition for the acknowledgement of a produce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Acks {
    /// Every in-sync replica has the records (`acks=all`).
    All,
    /// The leader has the records (`acks=1`).
    Leader,
    /// The request was sent (`acks=0`). There is no answer, and the offset is unknown.
    None,
}

impl Acks {
    /// The value in a Produce request.
    pub const fn code(self) -> i16 {
        match self {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        }
    }
}

/// The settings that producer and consumer share.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NetConfig {
    /// `bootstrap.servers`: the brokers to ask before any metadata is known. Broker ids are node ids of the world.
    pub bootstrap: Vec<NodeId>,
    /// `request.timeout.ms`: a connection without an answer for this time is closed.
    pub request_timeout: Span,
    /// `reconnect.backoff.ms`.
    pub reconnect_backoff: Span,
    /// `reconnect.backoff.max.ms`.
    pub reconnect_backoff_max: Span,
    /// `retry.backoff.ms`.
    pub retry_backoff: Span,
    /// `retry.backoff.max.ms`.
    pub retry_backoff_max: Span,
    /// `metadata.max.age.ms`.
    pub metadata_max_age: Span,
    /// Whether all brokers are asked for metadata in turn when errors go on and answers bring no news. It is on by default, and
    /// Kafka's clients have no such setting.
    pub asks_all_brokers: bool,
    /// `allow.auto.create.topics`. For a producer, it also decides whether the broker may create a topic that the
    /// producer sends to.
    pub allow_auto_create: bool,
}

impl NetConfig {
    /// Kafka 4.1's defaults.
    pub fn new(bootstrap: Vec<NodeId>) -> NetConfig {
        NetConfig {
            bootstrap,
            request_timeout: Span::from_secs(30),
            reconnect_backoff: Span::from_millis(50),
            reconnect_backoff_max: Span::from_secs(1),
            retry_backoff: Span::from_millis(100),
            retry_backoff_max: Span::from_secs(1),
            metadata_max_age: Span::from_secs(300),
            asks_all_brokers: true,
            allow_auto_create: true,
        }
    }
}

/// The settings of a producer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProducerConfig {
    /// The settings for connections and metadata.
    pub net: NetConfig,
    /// The lane of its connections. Two clients in one machine need different lanes.
    pub lane: Lane,
    /// `acks`.
    pub acks: Acks,
    /// `enable.idempotence`: whether leaders recognize batches that are sent again (KIP-98). It requires `acks=all`,
    /// retries, and at most 5 requests in flight.
    pub idempotent: bool,
    /// `transactional.id`: records are sent in transactions, and earlier producers with this id are fenced. It requires
    /// idempotence.
    pub transactional_id: Option<Str>,
    /// `transaction.timeout.ms`: the time after which the coordinator aborts an open transaction.
    pub transaction_timeout: Span,
    /// `partitioner.class`, for records that name no partition.
    pub partitioner: Partitioner,
    /// `batch.size` in bytes. A larger record gets a batch of its own.
    pub batch_size: u32,
    /// `linger.ms`: the time that a batch which is not full waits for more records.
    pub linger: Span,
    /// `max.request.size` in bytes. It limits both a record and a request.
    pub max_request_size: u32,
    /// `buffer.memory` in bytes, for records that are not delivered yet.
    pub buffer_memory: u64,
    /// `max.in.flight.requests.per.connection`. Only 1 keeps the order of records when batches are retried.
    pub max_in_flight: u8,
    /// `retries`. Above [`crate::limits::MAX_ATTEMPTS`] the producer retries until the delivery timeout.
    pub retries: u32,
    /// `delivery.timeout.ms`: the upper bound from a batch's creation to its delivery or failure.
    pub delivery_timeout: Span,
    /// `max.block.ms`: the time that a record waits for its topic's metadata, or for `buffer.memory`.
    pub max_block: Span,
    /// Whether a refused sequence number begins a new epoch at once, as in Java, which can duplicate a batch. Otherwise the
    /// producer first looks for a newer leader.
    pub renumbers_at_once: bool,
}

impl ProducerConfig {
    /// Whether the producer numbers its batches. As in Kafka, settings that do not permit idempotence turn it off.
    pub fn is_idempotent(&self) -> bool {
        self.idempotent && self.acks == Acks::All && (1..=5).contains(&self.max_in_flight) && self.retries > 0
    }

    /// Kafka 4.1's defaults.
    pub fn new(bootstrap: Vec<NodeId>) -> ProducerConfig {
        ProducerConfig {
            net: NetConfig::new(bootstrap),
            lane: lanes::CLIENT,
            acks: Acks::All,
            idempotent: true,
            transactional_id: None,
            transaction_timeout: Span::from_secs(60),
            partitioner: Partitioner::KeyHash,
            batch_size: 16_384,
            linger: Span::from_millis(5),
            max_request_size: 1 << 20,
            buffer_memory: 32 << 20,
            max_in_flight: 5,
            retries: i32::MAX as u32,
            delivery_timeout: Span::from_secs(120),
            max_block: Span::from_secs(60),
            renumbers_at_once: false,
        }
    }
}

/// The position of a partition that has none, or whose position is outside the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum OffsetReset {
    /// The log start offset.
    Earliest,
    /// The high watermark.
    Latest,
    /// The first record that is at most this old, or the high watermark if there is none (KIP-1106).
    ByDuration(Span),
    /// No position: the partition fails and stays failed until a seek.
    None,
}

impl OffsetReset {
    /// The position at time `now`. `None` if there is none.
    pub(crate) fn place(self, now: Time) -> Option<SeekTo> {
        match self {
            OffsetReset::Earliest => Some(SeekTo::Beginning),
            OffsetReset::Latest => Some(SeekTo::End),
            OffsetReset::ByDuration(age) => Some(SeekTo::Time(now.as_millis() - age.as_millis() as i64)),
            OffsetReset::None => None,
        }
    }
}

/// `isolation.level`: the records of transactions that a consumer reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Default)]
pub enum Isolation {
    /// All records below the high watermark.
    #[default]
    ReadUncommitted,
    /// Only records below the last stable offset, without those of aborted transactions.
    ReadCommitted,
}

impl Isolation {
    /// The value in Fetch and ListOffsets requests.
    pub const fn code(self) -> i8 {
        self as i8
    }
}

/// The settings of a consumer.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ConsumerConfig {
    /// The settings for connections and metadata.
    pub net: NetConfig,
    /// The lane for metadata and offset lookups.
    pub lane: Lane,
    /// The lane for fetches. It is separate because brokers park fetches.
    pub fetch_lane: Lane,
    /// `auto.offset.reset`.
    pub offset_reset: OffsetReset,
    /// `isolation.level`.
    pub isolation: Isolation,
    /// `fetch.max.wait.ms`.
    pub max_wait: Span,
    /// `fetch.min.bytes`.
    pub min_bytes: i32,
    /// `fetch.max.bytes`.
    pub max_bytes: i32,
    /// `max.partition.fetch.bytes`.
    pub max_partition_bytes: i32,
    /// The number of partitions at one broker from which fetches belong to a session (KIP-227). 0 for always, as in Java.
    pub sessions_from: u32,
}

impl ConsumerConfig {
    /// Kafka 4.1's defaults.
    pub fn new(bootstrap: Vec<NodeId>) -> ConsumerConfig {
        ConsumerConfig {
            net: NetConfig { allow_auto_create: false, ..NetConfig::new(bootstrap) },
            lane: lanes::CLIENT,
            fetch_lane: lanes::CLIENT_FETCH,
            offset_reset: OffsetReset::Latest,
            isolation: Isolation::ReadUncommitted,
            max_wait: Span::from_millis(500),
            min_bytes: 1,
            max_bytes: 50 << 20,
            max_partition_bytes: 1 << 20,
            sessions_from: 16,
        }
    }
}
