//! The clock and the connections of a run on real brokers.

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tribunal_security::{Connector, Io};
use tribunal_world::hosted::{Local, Socket};

/// The time since the Unix epoch. It never goes back.
pub(crate) fn now() -> Duration {
    static ORIGIN: LazyLock<(Instant, Duration)> =
        LazyLock::new(|| (Instant::now(), Duration::from_nanos(tribunal_host::wall_clock().0)));
    ORIGIN.1 + ORIGIN.0.elapsed()
}

/// A plain connection to a port of a broker, which may be a simulated process.
pub(super) async fn open(address: SocketAddr) -> Option<Box<dyn Io>> {
    if crate::clock::is_simulated() {
        return Some(Box::new(super::host_ports::connect(address)?));
    }
    let stream = tokio::net::TcpStream::connect(address).await.ok()?;
    stream.set_nodelay(true).ok()?;
    Some(Box::new(stream))
}

/// Connects to a broker. One that is down has no address.
pub(crate) fn connect(address: Option<SocketAddr>, connector: Connector) -> Local<io::Result<Box<dyn Socket>>> {
    Box::pin(async move {
        let Some(address) = address else {
            // The admin connects again at once.
            tokio::time::sleep(super::cluster::TICK).await;
            return Err(io::ErrorKind::ConnectionRefused.into());
        };
        Ok(Box::new(connector.connect(&address.to_string()).await?.into_io()) as Box<dyn Socket>)
    })
}
