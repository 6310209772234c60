//! Definitions that the parts of a broker share: lanes, timer classes, observations, planted bugs, limits.
//!
//! The parts (quorum, controller, replica) are separate state machines. In: each call of a part gets an [`Io`] with the
//! time, the disk, the effects, and the connection table [`Net`]. Out: an [`Answer`], effects, and observations
//! ([`Obs`]). So no part knows how the others are composed.
//!
//! | for | open |
//! |---|---|
//! | calls between brokers, and answers in order | `net.rs`, `lanes.rs` |
//! | an event of a machine that consists of parts | `member.rs` |
//! | every timer: when it is set, and what its firing means | `timers.rs` |
//! | the observations for properties and reports | `obs.rs`, `obs/client.rs`, `obs_kind.rs` |
//! | Kafka's historical bugs by name | `bugs.rs` |
//! | comparisons of epochs that a measurement switches off | `guards.rs` |
//! | rare paths that a hunt switches on | `rare.rs` |
//! | paths on which the broker is safer than Kafka | `safer.rs` |
//! | the place of each partition in a list | `partition_index.rs` |
//! | how often a request may name the same thing | `repeats.rs` |
//! | a broker's settings under Kafka's names | `config.rs`, `settings/table.rs` |
//!
//! It does not know the parts of the broker.

mod bugs;
mod config;
mod flush;
mod guards;
mod io;
pub mod lanes;
mod member;
mod named;
mod net;
mod obs;
mod obs_kind;
mod outbox_obs;
mod partition_index;
mod rare;
mod repeats;
mod safer;
mod schema_obs;
pub mod settings;
pub mod syncs;
mod ticket;
pub mod timers;

pub use bugs::{Bug, Bugs};
pub use config::{
    BrokerConfig, CleanerDefaults, CleanupPolicy, ConsumerGroupDefaults, FlushPolicy, GroupDefaults, LogDefaults,
    MigrationPolicy, ServerAssignor, TopicDefaults, TransactionDefaults, TruncationMode,
};
pub use flush::FlushIntervals;
pub use guards::Guard;
pub use io::{DynFx, DynIo};
pub use io::{Fx, Io};
pub use member::Member;
pub use net::{Answer, CallFailed, Local, Net, Received};
pub use obs::{
    BatchMark, ClientKind, ClientObs, GroupMember, METADATA_LOG, Obs, PartitionState, QuorumRole, Reassignment,
    Sequence, TopicIdPartition, TransactionOutcome, TransactionState,
};
pub use obs_kind::ObsKind;
pub use outbox_obs::OutboxObs;
pub use partition_index::PartitionIndex;
pub use rare::RarePath;
pub use repeats::Repeats;
pub use safer::{SaferPath, SaferPaths};
pub use schema_obs::SchemaObs;
pub use ticket::Ticket;
