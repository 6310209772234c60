//! Faults of a running cluster: what a scenario, a test or a person breaks around the brokers.
//!
//! The brokers do not know of any of it. Each fault stands where the real one would:
//!
//! | for | open |
//! |---|---|
//! | a broker's machine: its process, processor, clock and disk | `Host` of `tribunal_host` |
//! | links between brokers, and between clients and brokers | `network.rs`, `wire.rs` |
//! | requests of clients that are refused, delayed, throttled or cut off | `requests.rs`, `selectors.rs`, `refusal.rs`, `partial.rs` |
//! | the requests that clients have sent | `log.rs` |
//!
//! A cluster without faults pays little: each event loads an atomic, and a connection that waits for its socket also waits
//! for changes of the network.

mod log;
mod network;
mod partial;
mod refusal;
mod requests;
mod selectors;
mod wire;

pub use log::{INTERNAL_CLIENT, Logged, Names, RequestLog};
pub use network::{End, Network, Slowness};
pub use partial::can_refuse_part;
pub use refusal::{can_refuse, can_throttle};
pub use requests::{Effect, Held, Hold, RequestFault, Strike};
pub use selectors::{names_groups, names_partitions, names_whole_topics};
pub use tribunal_host::{DiskOperation, Host};

pub(crate) use log::Entry;
pub(crate) use partial::merge;
pub(crate) use refusal::throttle;
pub(crate) use requests::{Instead, Verdict};
pub(crate) use wire::{Hit, Wire};
