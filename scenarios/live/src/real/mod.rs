//! Brokers in child processes, behind a proxy: `--world processes`, `kafka:VERSION` and `adapter:FILE`.
//!
//! | for | open |
//! |---|---|
//! | runs of plans, and repeats of failures | `world.rs` |
//! | a user's command on such a cluster | `program.rs` |
//! | how each kind of broker starts | `brokers.rs`, `kafka.rs`, `jvm.rs`, `adapter.rs`, `settings.rs` |
//! | processes and their faults | `cluster.rs`, `node.rs` |
//! | faults of links and requests | `proxy.rs`, `links.rs` |
//! | observations, from polls and from frames | `monitor.rs`, `frames.rs` |
//! | lost tails, and the comparison of replicas | `logs.rs` |
//! | the final requests to running brokers | `examination.rs` |
//! | the time that the proxy adds | `overhead.rs` |

mod adapter;
mod brokers;
mod cluster;
mod examination;
mod frames;
mod jvm;
mod kafka;
mod links;
mod logs;
mod monitor;
mod node;
mod overhead;
mod program;
mod proxy;
mod settings;
mod world;

pub use self::brokers::{Brokers, ChildConfig};
pub use self::overhead::proxy_overhead;
pub use self::program::{Ready, Served, Session};
pub use self::world::RealWorld;

/// Names the file of an I/O error.
fn at(path: &std::path::Path) -> impl Fn(std::io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}
