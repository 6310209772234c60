//! Who may use the console.
//!
//! A page of another site can make a browser send requests to a port on this machine. So a request must name this console as
//! its host, which a foreign page cannot change, and must come from the console's own page if it comes from one. Where other
//! machines can reach the console, every request also needs its token.

use std::net::SocketAddr;

use axum::http::header::{AUTHORIZATION, HOST};
use axum::http::{HeaderMap, Uri};
use tribunal_http::guard::{is_cross_origin, is_local, split_port};

/// The rules of one console.
#[derive(Clone, Debug)]
pub(crate) struct Guard {
    port: u16,
    /// The token, if other machines can reach the console.
    pub(crate) token: Option<String>,
}

impl Guard {
    /// The rules for a console at this address.
    pub(crate) fn new(address: SocketAddr) -> Guard {
        let token = (!address.ip().is_loopback()).then(|| format!("{:032x}", rand::random::<u128>()));
        Guard { port: address.port(), token }
    }

    /// Checks a request.
    ///
    /// # Errors
    /// If it may not be served, with the reason.
    pub(crate) fn check(&self, headers: &HeaderMap, uri: &Uri) -> Result<(), &'static str> {
        let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let (name, port) = split_port(text(HOST).unwrap_or_default());
        if self.token.is_none() && !(is_local(name) && port.unwrap_or(80) == self.port) {
            return Err("the console answers to localhost only");
        }
        if is_cross_origin(headers, "http") {
            return Err("another site's page may not use the console");
        }
        let Some(token) = &self.token else { return Ok(()) };
        let given = text(AUTHORIZATION).and_then(|value| value.strip_prefix("Bearer "));
        let in_query = || uri.query()?.split('&').find_map(|part| part.strip_prefix("token="));
        match given.or_else(in_query) {
            Some(given) if given == token => Ok(()),
            _ => Err("the console's token is missing or wrong; `serve` has printed it"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(guard: &Guard, headers: &[(&'static str, &str)], uri: &str) -> bool {
        let headers = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        guard.check(&headers, &uri.parse().unwrap()).is_ok()
    }

    #[test]
    fn foreign_hosts_and_pages_are_refused() {
        let guard = Guard::new("127.0.0.1:9644".parse().unwrap());
        for (headers, allowed) in [
            (&[("host", "127.0.0.1:9644")][..], true),
            (&[("host", "localhost:9644"), ("origin", "http://localhost:9644")], true),
            (&[("host", "[::1]:9644")], true),
            (&[("host", "localhost:9644"), ("origin", "http://evil.example")], false),
            (&[("host", "localhost:9644"), ("origin", "null")], false),
            (&[("host", "localhost:9644"), ("origin", "http://localhost:8080")], false),
            (&[("host", "evil.example:9644")], false),
            (&[("host", "localhost")], false),
            (&[], false),
        ] {
            assert_eq!(check(&guard, headers, "/state"), allowed, "{headers:?}");
        }
    }

    #[test]
    fn other_machines_need_the_token() {
        let guard = Guard::new("10.0.0.7:9644".parse().unwrap());
        let token = guard.token.clone().unwrap();
        let host = ("host", "broker.example:9644");
        assert!(!check(&guard, &[host], "/state"));
        assert!(!check(&guard, &[host, ("authorization", "Bearer 0")], "/state"));
        assert!(check(&guard, &[host, ("authorization", &format!("Bearer {token}"))], "/state"));
        assert!(check(&guard, &[host], &format!("/?token={token}")));
    }
}
