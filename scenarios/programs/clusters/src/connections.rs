//! The connections of our clients to brokers in real time.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tribunal_security::Connector;
use tribunal_world::hosted::{Local, Socket};

/// Connects to a broker. One that is down has no address.
pub(crate) fn connect(address: Option<SocketAddr>, connector: Connector) -> Local<io::Result<Box<dyn Socket>>> {
    Box::pin(async move {
        let Some(address) = address else {
            // The admin connects again at once.
            tokio::time::sleep(TICK).await;
            return Err(io::ErrorKind::ConnectionRefused.into());
        };
        Ok(Box::new(connector.connect(&address.to_string()).await?.into_io()) as Box<dyn Socket>)
    })
}

pub(crate) const TICK: Duration = Duration::from_millis(25);
