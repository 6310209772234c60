//! Puts every simulated process on a host, and every host on the kernel's network.
//!
//! A Kafka broker, the driver of a client library, an app and a database are all hosts, so a fault of a link, a disk or the power
//! has one implementation for them. The API is for Tribunal's own crates.
//!
//! | for | open |
//! |---|---|
//! | hosts, their names and their faults | `hosts.rs` |
//! | from the sockets of programs to byte streams | `sockets.rs` |
//! | an end of a stream for Tribunal's own tasks | `connection.rs` |
//! | how PostgreSQL, MariaDB and Redis start | `servers.rs` |
//! | a command that prepares files for later runs | `preparation.rs` |
#![doc(hidden)]

mod connection;
mod hosts;
mod preparation;
mod servers;
mod sockets;

pub use connection::Connection;
pub use hosts::Hosts;
pub use preparation::run_alone;
pub use servers::InstalledServer;
pub use sockets::Attempt;
