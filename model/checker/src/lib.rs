//! Explores every interleaving of small configurations of the broker's machines.
//!
//! A configuration (`checks`, `config.rs`) has a few real machines (voters; or replicas of brokers and a controller)
//! and a budget for each kind of fault and event. The result says that all properties hold in every state, or gives the
//! shortest path to a state in which one does not. The kernel samples long runs; the checker explores short ones
//! without a gap. stateright explores the states. The properties are those of `tribunal_model` and `tribunal_oracles`,
//! as in every other world.
//!
//! | for | open |
//! |---|---|
//! | the machines | `parts/mod.rs` |
//! | a node's step, which is computed once | `node.rs`, `remembered.rs` |
//! | the world: possible actions and their effects | `world/possible.rs`, `world/action.rs` |
//! | progress of a state after its faults have ended | `world/progress.rs` |
//! | questions about nodes, in the checker and in the kernel | `cluster.rs` |
//! | the protocol rules, for one step of a part | `rules.rs` |
//! | configurations, and their variants | `config.rs`, `configuration.rs`, `config/cluster.rs` |
//! | whole brokers, with larger steps | `brokers/mod.rs` |
//! | the wrong beliefs in a counterexample | `beliefs.rs` |
//! | operations in a fixed order | `config/operations.rs`, `world/operations.rs` |
//! | searches and their results | `search.rs`, `estimate.rs`, `explore.rs` |
//! | the fewest faults that harm a user's topic | `tolerance/mod.rs` |
//! | counterexamples as steps for another world | `script.rs` |

mod beliefs;
pub mod brokers;
pub mod cluster;
pub mod config;
pub mod configuration;
mod disk;
pub mod estimate;
mod explore;
mod hash;
mod judge;
pub mod kip320;
pub mod node;
pub mod parts;
mod remembered;
pub mod rules;
pub mod script;
pub mod search;
pub mod tolerance;
pub mod world;

pub use config::{CheckConfig, ConfigError, SHIPPED, shipped};
pub use estimate::Estimate;
pub use explore::explore;
pub use judge::Truth;
pub use remembered::Steps;
pub use script::Step;
pub use search::{Found, Order, Search, Stopped};
pub use world::{Action, State, World};
