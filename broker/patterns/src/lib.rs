//! What an application does with a record that it cannot process.
//!
//! Topics, headers and times are those of Spring for Apache Kafka, so that its applications and ours can read each other's
//! dead letters.
//!
//! | pattern | promise | open |
//! |---|---|---|
//! | wait and try again, then write a dead letter | every record is processed or a dead letter before its offset is committed; records of a partition stay in order until one is given up | `listener.rs`, `dead_letters.rs` |
//! | the same, in order for each key | what follows a dead letter with the same key becomes a dead letter too, until the dead letters are replayed | `parked.rs` |
//! | retry topics | a failed record delays no other one, which may overtake it | `retry_topics.rs` |
//!
//! [`Listener`] decides and does nothing itself: records and outcomes go in, [`Action`]s come out. [`ListenerNode`]
//! performs them with a group member and a producer, as a machine of the contract. A process may die at any time: then a
//! record may be processed twice and there may be two dead letters for it, but no record is skipped.
//!
//! It does not know what a handler does, nor where a record comes from beyond its topic and offset.

mod backoff;
mod dead_letters;
mod failure;
mod headers;
mod listener;
mod node;
mod parked;
mod received;
mod retry_topics;

pub use backoff::BackOff;
pub use dead_letters::{DeadLetters, replay};
pub use failure::{Classifier, Failure};
pub use headers::{Names, OMITTED, Origin, names};
pub use listener::{Action, Hold, Listener, ListenerConfig, PublishError, Recovery};
pub use node::{Attempt, Handler, ListenerNode, NodeConfig};
pub use received::Received;
pub use retry_topics::{Hop, RetryTopics, Suffixes, attempt};
pub use tribunal_common::Bugs;

/// A topic's name and a partition number.
pub type TopicPartition = (tribunal_protocol::Str, i32);
