//! Who may use the registry: TLS, basic authentication, and the guard against the pages of other sites.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, HOST};
use axum::serve::Listener;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tribunal_http::guard::{is_cross_origin, is_local, split_port};
use tribunal_registry::Refusal;
use tribunal_security::{Acceptor, Io, LOGIN_TIMEOUT, warn_refused};

/// What a registry requires of its callers.
#[derive(Clone, Debug, Default)]
pub struct Access {
    pub(crate) security: Acceptor,
    pub(crate) any_host: bool,
    /// The `host:port` at which other registries reach it.
    pub(crate) advertised: String,
}

impl Access {
    /// Requires the TLS and the users of `security`. With `any_host`, a registry on a loopback address serves requests
    /// for every host name.
    pub fn new(security: Acceptor, any_host: bool) -> Access {
        // A browser refuses a certificate for another name, so TLS prevents DNS rebinding.
        Access { any_host: any_host || security.tls.is_some(), security, advertised: String::new() }
    }

    pub(crate) fn scheme(&self) -> &'static str {
        if self.security.tls.is_some() { "https" } else { "http" }
    }

    pub(super) fn check(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let text = |name| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        // Any port is accepted, because a tunnel has its own. An IP address cannot be rebound.
        let is_own = |name: &str| {
            is_local(name)
                || name.parse::<IpAddr>().is_ok()
                || name.eq_ignore_ascii_case(split_port(&self.advertised).0)
        };
        if !self.any_host && text(HOST).is_some_and(|host| !is_own(split_port(host).0)) {
            return Err(Refusal::http(
                403,
                "the registry serves localhost only; --allow-remote permits other host names",
            ));
        }
        if is_cross_origin(headers, self.scheme()) {
            return Err(Refusal::http(403, "another site's page may not use the registry"));
        }
        if self
            .security
            .users
            .as_ref()
            .is_some_and(|users| !users.accepts_basic(text(AUTHORIZATION).unwrap_or_default()))
        {
            warn_refused(
                "the registry refused a request without a valid user and password: set basic.auth.user.info".into(),
            );
            return Err(Refusal::http(401, "Unauthorized"));
        }
        Ok(())
    }
}

type Accepted = (Box<dyn Io>, SocketAddr);

/// A listener whose handshakes do not wait for each other.
pub(super) struct Handshakes {
    pub(super) listener: TcpListener,
    pub(super) access: Arc<Access>,
    pub(super) pending: JoinSet<Option<Accepted>>,
}

impl Listener for Handshakes {
    type Io = Box<dyn Io>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> Accepted {
        loop {
            tokio::select! {
                (tcp, from) = Listener::accept(&mut self.listener) => {
                    self.pending.spawn(handshake(self.access.clone(), tcp, from));
                }
                Some(done) = self.pending.join_next() => if let Ok(Some(accepted)) = done {
                    return accepted;
                },
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

async fn handshake(access: Arc<Access>, tcp: TcpStream, from: SocketAddr) -> Option<Accepted> {
    // If this fails, only latency suffers.
    let _ = tcp.set_nodelay(true);
    let stream = access.security.encrypt(tcp, "use an https:// URL");
    let stream = match access.security.tls {
        Some(_) => tokio::time::timeout(LOGIN_TIMEOUT, stream).await.ok()?,
        None => stream.await,
    };
    if let Some(why) = stream.as_ref().err().filter(|error| error.kind() == io::ErrorKind::PermissionDenied) {
        warn_refused(format!("the registry refused a client at {}: {why}", from.ip()));
    }
    Some((stream.ok()?.into_io(), from))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_hosts_and_pages_are_refused() {
        for (host, origin, any_host, allowed) in [
            ("localhost:8081", None, false, true),
            ("[::1]:18081", Some("http://[::1]:18081"), false, true),
            ("own.example:8081", None, false, true),
            ("other.example:8081", Some("http://other.example:8081"), false, false),
            ("other.example:8081", None, true, true),
            ("localhost:8081", Some("http://other.example"), true, false),
            ("localhost:8081", Some("null"), false, false),
        ] {
            let access = Access { any_host, advertised: "own.example:8081".into(), ..Access::default() };
            let headers = [("host", host)].into_iter().chain(origin.map(|origin| ("origin", origin)));
            let headers = headers.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
            assert_eq!(access.check(&headers).is_ok(), allowed, "{host} {origin:?}");
        }
    }
}
