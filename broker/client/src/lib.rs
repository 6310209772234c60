//! Producer and consumer, as state machines of the contract.
//!
//! Both are libraries for a machine, not machines themselves. In: an application owns a [`Producer`] or a [`Consumer`],
//! calls it, and first passes every event to its `handle`, which returns events of others. Out: requests, and the
//! results of the event ([`Producer::next_delivery`], [`Consumer::poll`]). No decision reads a clock. Every wait is a
//! timer of a class of [`tribunal_common::timers`].
//!
//! | for | open |
//! |---|---|
//! | `send`, deliveries, retries | `producer.rs`, `producer/sender.rs`, `producer/answers.rs`, `producer/verdict.rs`, `producer/delivery.rs` |
//! | transactions | `producer/transaction.rs` |
//! | `poll`, offsets, resets | `consumer.rs`, `consumer/assigned.rs`, `consumer/answers.rs` |
//! | leaders of partitions, and the times to ask for them | `metadata.rs`, `refresh.rs` |
//! | connections and requests in flight | `links.rs` |
//! | a group's member: join, assign, commit, leave | `group.rs`, `group/membership.rs`, `group/assignor.rs`, `group/commits.rs` |
//! | the partitions that a member owns | `group/owned.rs`, `group/sources.rs` |
//! | a member of the consumer protocol (KIP-848) | `group/consumer_protocol.rs` |
//! | subscriptions by names and by pattern | `group/subscribe.rs`, `pattern.rs` |
//! | one leader among several processes, by a group | `election.rs` |
//! | an administrator's requests | `admin.rs` |
//! | settings under Kafka's names | `config.rs` |
//!
//! Two clients may share a machine if their lanes differ and they are one producer and one consumer: the timers of a
//! producer's batches and of a consumer's fetches are distinguished by class alone.
//!
//! It does not know what a broker is beyond its protocol. Not here yet: fetching from followers.

mod admin;
mod backoff;
mod config;
mod consumer;
mod election;
pub mod group;
mod io;
pub mod limits;
mod links;
mod metadata;
mod partitioner;
mod pattern;
mod producer;
mod record;
mod refresh;
mod serialize;
mod timestamp_lag;
pub mod versions;

pub use admin::{Admin, NoAnswer, RequestId};
pub use config::{Acks, ConsumerConfig, Isolation, NetConfig, OffsetReset, ProducerConfig};
pub use consumer::{Consumer, ConsumerRecord, SeekTo};
pub use election::{Elected, Election, ElectionConfig};
pub use io::ClientIo;
pub use io::DynClientIo;
pub use partitioner::{Partitioner, partition_for_key};
pub use pattern::{PatternError, TopicPattern};
pub use producer::transaction::verdict::is_fatal_for_producer;
pub use producer::{
    Delivery, DeliveryError, GroupMetadata, Producer, RecordMetadata, SendError, Sender, TransactionError,
    TransactionEvent, Unblocked,
};
pub use record::{ProducerRecord, RecordId, TypedRecord};
pub use serialize::{BytesSerde, Deserializer, Double, Float, Int, Json, Long, SerdeError, Serializer, Short, Text};
pub use timestamp_lag::TimestampLag;
pub use tribunal_common::timers;
pub use tribunal_protocol::Message;
