//! Real files, timers and connections for machines of the contract, on tokio.
//!
//! Every real world is made of these: the broker's server, the schema registry's, and applications'. In: calls of the
//! contract's `Disk` and `Effects`. Out: the same on files and sockets, and events.
//!
//! | for | open |
//! |---|---|
//! | real files; the thread that syncs them | `disk.rs`, `sync.rs` |
//! | which files are open; the limit of open files | `descriptors.rs`, `file_limit.rs` |
//! | faults of the machine: its disk, clock and processor | `host.rs` |
//! | many timers in one queue | `timers.rs` |
//! | the world of a machine that is a client: connections to brokers, timers, a clock | `client.rs` |
//!
//! It knows no broker and no application, and makes no decision that the contract leaves to machines.

#[cfg(not(unix))]
compile_error!("Tribunal needs Linux or macOS. On Windows, build and run it in WSL 2.");

mod client;
mod descriptors;
mod disk;
mod file_limit;
mod host;
mod sync;
mod timers;

pub use client::{ClientHost, Versions, wall_clock};
pub use disk::Files;
pub use file_limit::{raise_file_limit, restore_file_limit, with_advice};
pub use host::{DiskOperation, Host, lock};
pub use sync::{Synced, Syncer};
pub use timers::Timers;
