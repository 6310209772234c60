//! Carries the messages of the kernel's nodes over the TCP of another simulator, or of the real network.

mod connection;
mod host;
mod hub;
mod sockets;

pub(crate) use self::host::Host;
pub(crate) use self::hub::Hub;
