//! Request faults without I/O, for the simulator, the server and the proxy.
//!
//! | for | open |
//! |---|---|
//! | which requests a fault affects, and how | `rule.rs` |
//! | the groups, topics and partitions of a request | `selectors.rs` |
//! | injected errors and throttle times | `refusal.rs`, `partial.rs` |

mod partial;
mod refusal;
mod rule;
mod selectors;

pub use partial::{can_refuse_part, merge};
pub use refusal::{can_refuse, can_throttle, refuse, throttle};
pub use rule::{Effect, Instead, Names, Request, Rule, Verdict};
pub use selectors::{Session, names_groups, names_partitions, names_whole_topics, subjects};
