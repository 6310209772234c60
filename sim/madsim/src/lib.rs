//! A replicated Kafka cluster, with groups and transactions, inside your own madsim simulation.
//!
//! `Cluster::start` adds the brokers as nodes, to which madsim's clogs, kills, restarts and pauses apply. `Cluster::check` ends
//! the test with Tribunal's invariants and history checks. Build with `RUSTFLAGS="--cfg madsim"`.
//!
//! | for | open |
//! |---|---|
//! | the cluster in a test | `cluster.rs` |
//! | madsim's clock and network; `cargo madsim` | `world.rs`, `main.rs` |
//! | a service that loses an order, and its fix | `example/src/lib.rs` |

// As a dependency, the crate stops a build without the cfg. In a build of its own workspace it is merely empty.
#[cfg(not(madsim))]
const _: () = assert!(
    option_env!("CARGO_PRIMARY_PACKAGE").is_some(),
    "tribunal-madsim needs madsim's simulator: build with RUSTFLAGS=\"--cfg madsim\""
);

#[cfg(madsim)]
mod cluster;
#[cfg(madsim)]
mod world;

#[cfg(madsim)]
pub use {
    cluster::Cluster,
    tribunal_app as app,
    tribunal_app::{Acks, GroupConfig, Isolation, NewTopic, ProducerConfig, ProducerRecord, Record},
    tribunal_world::hosted::{Admin, Builder, Checked, Client, Consumer, Failure, Kafka, Producer, Reader},
    world::Madsim,
};
