//! A replicated Kafka cluster, with groups and transactions, inside your own [`turmoil`] simulation.
//!
//! [`Cluster::start`] adds the brokers as hosts, to which turmoil's partitions, holds, crashes and bounces apply.
//! [`Cluster::check`] ends the test with Tribunal's invariants and history checks.
//!
//! | for | open |
//! |---|---|
//! | the cluster in a test | `cluster.rs` |
//! | turmoil's clock and network; `--world turmoil` | `world.rs` |
//! | a service that loses an order, and its fix | `example/src/lib.rs` |

#[cfg(doctest)]
#[doc = include_str!("../../../docs/reference/turmoil-and-madsim.md")]
struct Manual;

mod cluster;
mod world;

pub use cluster::{Cluster, simulation};
pub use tribunal_app as app;
pub use tribunal_app::{Acks, GroupConfig, Isolation, NewTopic, ProducerConfig, ProducerRecord, Record};
pub use tribunal_world::hosted::{Admin, Builder, Checked, Client, Consumer, Failure, Kafka, Producer, Reader};
pub use tribunal_world::run::seeds;
pub use world::Turmoil;
