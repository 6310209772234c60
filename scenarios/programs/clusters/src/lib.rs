//! Brokers outside the kernel, the drivers of client libraries, and the worlds that run plans with them.
//!
//! A run in real time cannot be repeated exactly: only what our brokers did can, from a recording. The API is for Tribunal's own crates.
//!
//! | for | open |
//! |---|---|
//! | our brokers in threads | `in_process/mod.rs` |
//! | Apache Kafka and other brokers in child processes | `processes/mod.rs` |
//! | a run that serves a program on either, in real time | `serve.rs` |
//! | the connections of our clients to either | `connections.rs` |
//! | a run on simulated hosts, and our brokers as machines of the kernel | `deterministic.rs`, `on_kernel/mod.rs` |
//! | stacks, log lines and known library bugs in its findings; tickets | `deterministic/explanation.rs`, `deterministic/known_bugs.rs`, `ticket.rs` |
//! | real client libraries as workloads | `drivers/mod.rs` |
//! | the releases of Kafka and of libraries | `releases.rs` |

mod connections;
pub mod deterministic;
pub mod drivers;
mod in_process;
mod on_kernel;
pub mod processes;
pub mod releases;
pub mod serve;
pub mod ticket;
