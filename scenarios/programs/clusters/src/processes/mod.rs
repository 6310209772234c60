//! Brokers in child processes, behind a proxy: `--world processes`, `kafka:VERSION` and `adapter:FILE`.
//!
//! | for | open |
//! |---|---|
//! | runs of plans, and repeats of failures | `world.rs` |
//! | a user's program and the console on such a cluster | `served.rs`, `views.rs` |
//! | how each kind of broker starts | `brokers.rs`, `kafka.rs`, `jvm.rs`, `adapter.rs`, `settings.rs` |
//! | processes and their faults | `cluster.rs`, `node.rs` |
//! | faults of links and requests | `proxy.rs`, `links.rs` |
//! | observations, from polls and from frames | `monitor.rs`, `frames.rs` |
//! | coverage and uncaught exceptions, from Kafka's log lines | `log_lines.rs` |
//! | lost tails, and the comparison of replicas | `logs.rs` |
//! | the final requests to running brokers | `examination.rs` |
//! | brokers on simulated hosts: their files, their ports and the saved JVM | `on_hosts.rs`, `host_ports.rs`, `warm_jvm.rs` |
//! | why brokers cannot be chosen, installed, started or used | `error.rs` |
//! | the time that the proxy adds | `overhead.rs` |

mod adapter;
mod brokers;
mod changes;
mod cluster;
mod error;
mod examination;
mod frames;
mod host_ports;
mod jvm;
mod kafka;
mod kept_runs;
mod links;
pub(crate) mod log_dirs;
mod log_lines;
mod logs;
mod monitor;
mod node;
mod on_hosts;
mod overhead;
mod proxy;
mod served;
mod settings;
mod share_messages;
mod shares;
mod views;
mod warm_jvm;
mod world;

pub use self::adapter::{AdapterError, TemplateError};
pub use self::brokers::{Brokers, ChildConfig};
pub(crate) use self::cluster::Cluster;
pub use self::error::{ChoiceError, ClusterError, KafkaError, StartError};
pub(crate) use self::frames::produce_results;
pub(crate) use self::host_ports::local_ports;
pub use self::jvm::JvmError;
pub(crate) use self::kept_runs::KeptRuns;
pub use self::overhead::{OverheadError, proxy_overhead};
pub use self::served::Access;
pub use self::warm_jvm::JavaToolError;
pub(crate) use self::warm_jvm::SPIN_LIMIT;
pub use self::world::RealWorld;
pub(crate) use self::world::set_library_signatures;
