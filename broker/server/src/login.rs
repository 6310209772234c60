//! TLS and SASL of an accepted connection, before the core learns of it.

use std::fmt::Display;
use std::io;
use std::sync::atomic::Ordering;

use tokio::net::TcpStream;
use tribunal_protocol::messages::ApiVersionsRequest;
use tribunal_security::{LOGIN_TIMEOUT, Stream, warn_refused};

use crate::conn::Limits;
use crate::core::Core;
use crate::faults::{End, Wire};
use crate::peers::Callers;
use crate::socket::Socket;

/// Performs the handshakes that the listener requires. Brokers and clients are treated alike.
pub(crate) async fn admit(
    core: &Core,
    callers: &Callers,
    tcp: TcpStream,
    limits: Limits,
) -> io::Result<(Socket, Wire)> {
    let (network, me) = (&callers.network, callers.me.0 as i32);
    let mut wire = Wire::accepted(network, me, &tcp);
    if callers.security.is_open() {
        return Ok((Stream::Plain(tcp).into(), wire));
    }
    // Only clients ask. As on an open listener, they leave a broker that is starting, or wait if there is no other.
    let versions = async |request: &ApiVersionsRequest, version| {
        if core.is_starting() && network.has_others.load(Ordering::Relaxed) {
            return None;
        }
        core.started().await;
        core.look(|broker| Some(tribunal_core::api_versions(request, version, limits.unstable, broker.image()?)))
    };
    let handshakes = async {
        // By its first byte a broker has registered its port, so the network knows which partitions apply.
        tcp.peek(&mut [0]).await?;
        wire.lets_read();
        network.opened(network.caller(tcp.peer_addr()?.port(), End::Broker(me)), End::Broker(me)).await;
        callers.security.accept(tcp, versions).await
    };
    // The box keeps the tasks of plaintext connections small.
    let stream = tokio::time::timeout(LOGIN_TIMEOUT.min(limits.idle), Box::pin(handshakes)).await??;
    Ok((stream.into(), wire))
}

/// Logs that the security settings of the client at `host` do not fit.
pub(crate) fn refused(host: &str, why: impl Display) {
    warn_refused(format!("refused a client at {}: {why}", host.trim_start_matches('/')));
}
