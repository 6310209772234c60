//! Faults of a running cluster: what a scenario, a test or a person breaks around the brokers.
//!
//! The brokers do not know of any of it. Each fault stands where the real one would:
//!
//! | for | open |
//! |---|---|
//! | a broker's machine: its process, processor, clock and disk | `Host` of `tribunal_host` |
//! | links between brokers, and between clients and brokers | `network.rs`, `wire.rs` |
//! | requests of clients that are refused, delayed, throttled or cut off | `requests.rs`, and the crate `tribunal-faults` |
//! | the requests that clients have sent | `log.rs` |
//!
//! A cluster without faults pays little: each event loads an atomic, and a connection that waits for its socket also waits
//! for changes of the network.

mod log;
mod network;
mod requests;
mod wire;

pub use log::{Details, Entry, INTERNAL_CLIENT, Logged, Payload, RequestLog};
pub use network::{End, Network, Slowness};
pub use requests::{Held, Hold, RequestFault, Strike};
pub use tribunal_faults::{
    Effect, Names, can_refuse, can_refuse_part, can_throttle, names_groups, names_partitions, names_whole_topics,
};
pub use tribunal_host::{DiskOperation, Host};

pub(crate) use tribunal_faults::{Instead, Verdict, merge, throttle};
pub(crate) use wire::{Hit, Wire};
