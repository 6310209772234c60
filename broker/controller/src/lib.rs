//! The metadata image and the controller: registration, fencing, topics, partition leader election.
//!
//! In: requests of brokers and administrators, and the committed records of the quorum. Out: records for the metadata
//! log, and answers once those records are committed (KIP-631). Every node holds a [`MetadataImage`] of the committed
//! records. The leader of the quorum also runs a [`Controller`], which decides by appending records. Its image also
//! contains the records that are appended but not yet committed.
//!
//! | for | open |
//! |---|---|
//! | the one place that decides a partition's replicas, ISR, ELR and leader | `partition_change.rs` |
//! | changes of the ISR on request of a leader | `controller/isr.rs` |
//! | registration, heartbeats, fencing | `controller/registration.rs`, `controller/heartbeat.rs` |
//! | changes of partitions when a broker leaves or returns | `controller/brokers.rs` |
//! | topics: creation, deletion, placement | `controller/create_topics.rs`, `placement.rs` |
//! | settings of topics, brokers and groups | `config_sources.rs`, `controller/alter_configs.rs`, `topic_config.rs`, `group_config.rs` |
//! | elections, reassignments | `controller/elections.rs`, `controller/reassignments.rs` |
//! | the metadata image, and how records and snapshots change it | `image.rs`, `replay.rs`, `snapshot.rs` |
//!
//! It does not know how its records are replicated, and knows nothing of the contents of partition logs.

mod broker;
mod config_sources;
mod controller;
mod features;
mod group_config;
mod image;
mod partition;
mod partition_change;
mod placement;
mod reassignment;
mod refusal;
mod replay;
mod snapshot;
mod topic_config;
mod topic_id;
mod topic_name;

pub use broker::{BrokerRegistration, Endpoint, SupportedFeature};
pub use config_sources::Source;
pub(crate) use controller::MAX_BROKER_ID;
pub use controller::{Controller, MetadataWriter};
pub(crate) use features::ELIGIBLE_LEADER_REPLICAS_VERSION;
pub use features::{METADATA_VERSION, SUPPORTED_FEATURES, TRANSACTION_VERSION};
pub use group_config::GroupConfig;
pub use image::{ConfigResource, MetadataImage, TopicImage};
pub use partition::{LeaderRecoveryState, NO_LEADER, PartitionRegistration, partition_state};
pub use partition_change::{Election, PartitionChange};
pub use refusal::not_controller;
pub use replay::{Change, ReplayError};
pub use topic_config::{InvalidConfig, TimestampType, TopicConfig};
pub use topic_name::invalid_topic_name;
