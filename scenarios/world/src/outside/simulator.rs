//! The clock and the network that carry a run in place of the kernel's: another simulator's, or the real ones.

use std::io;
use std::pin::Pin;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

/// The port at which brokers listen.
pub const PORT: u16 = 9092;

/// The host of the run's phases, and of the clients that create topics and do the final reads.
pub const CONTROL_HOST: &str = "tribunal";

/// A future that stays on its thread.
pub type Local<T> = Pin<Box<dyn Future<Output = T>>>;

/// Accepts the next connection. Dropping it frees the port.
pub type Listener = Box<dyn Fn() -> Local<io::Result<Box<dyn Socket>>>>;

/// A TCP stream.
pub trait Socket: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Socket for T {}

/// The clock and network of a simulator, as its current host sees them.
pub trait Simulator {
    /// Its name.
    fn name(&self) -> &'static str;
    /// The time since the simulation began.
    fn now(&self) -> Duration;
    /// Waits.
    fn sleep(&self, duration: Duration) -> Local<()>;
    /// Listens at [`PORT`].
    fn listen(&self) -> Local<io::Result<Listener>>;
    /// Connects to [`PORT`] of a host.
    fn connect(&self, host: String) -> Local<io::Result<Box<dyn Socket>>>;
    /// Cuts or heals one direction of a link.
    fn set_cut(&self, from: &str, to: &str, cut: bool);
    /// Whether a cut drops bytes for good, so that the link's streams must be reset when it heals.
    fn loses_bytes(&self) -> bool;
}
