//! The broker as one state machine: connections, request routing, and its parts composed.
//!
//! ```text
//! Event ─▶ Broker::step ─▶ Net ─▶ routing ─┬▶ Quorum      metadata log, election
//!                                          ├▶ Controller  if the quorum is led from here
//!                                          ├▶ Replicas    partition logs, leaders and followers
//!                                          ├▶ Coordinator, TransactionCoordinator   if their partitions are led from here
//!                                          └▶ Lifecycle   this broker's registration and heartbeats
//!          after every event: committed metadata ─▶ image ─▶ Replicas
//! ```
//!
//! In: events of the contract. Out: effects of the contract. The parts do not know each other. Records that the quorum
//! has committed are published to the image and from there to the replicas. Every part that calls the controller is
//! told who leads the quorum.
//!
//! | for | open |
//! |---|---|
//! | the part that serves a request, an answer or a timer | `broker.rs` |
//! | committed metadata on its way to the replicas | `publish.rs` |
//! | registration, heartbeats, controlled shutdown | `lifecycle.rs` |
//! | Metadata, ApiVersions; the answers to administrators | `api.rs`, `describe.rs`, `settings.rs` |
//! | requests forwarded to the active controller | `forward.rs` |
//! | Metadata that waits for a new topic, as Redpanda's does | `new_topics.rs` |
//! | transactions: the coordinator's markers; its confirmation before an append | `transactions.rs`, `verify.rs` |
//!
//! It does not know the world that runs it.

mod api;
mod broker;
mod describe;
mod forward;
mod lead;
mod lifecycle;
mod new_topics;
mod parts;
mod producer_ids;
mod publish;
mod settings;
mod transactions;
mod verify;

pub use api::{api_versions, find_coordinator, metadata, serves_clients};
pub use broker::{Broker, BrokerInput};
pub use forward::{offsets_topic, transactions_topic};
pub use new_topics::CREATE_TOPIC_TIMEOUT;
pub use publish::{Unpublished, observation_of, observe_change, set_strays_aside};
pub use transactions::TransactionParts;
pub use tribunal_common::{BrokerConfig, Bug, Bugs, FlushPolicy, Obs, TruncationMode};
pub use tribunal_controller::MetadataImage;
/// The partition of `__consumer_offsets` that a group belongs to.
pub use tribunal_coordinator::partition_of;
pub use verify::{Verifier, Verifying};
