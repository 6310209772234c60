//! Checks that keep the pages of other sites away from a local server.
//!
//! Such a page can make a browser send requests to this machine. It cannot forge `Origin`. If it points its own name at
//! this machine (DNS rebinding), that name is in `Host`.

use std::net::IpAddr;

use hyper::HeaderMap;
use hyper::header::{HOST, ORIGIN};

/// Splits `host[:port]`. An IPv6 address loses its brackets.
pub fn split_port(authority: &str) -> (&str, Option<u16>) {
    let split = authority.rsplit_once(':').and_then(|(name, port)| Some((name, Some(port.parse().ok()?))));
    let (name, port) = split.unwrap_or((authority, None));
    (name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name), port)
}

/// Whether a host name or address always means this machine.
pub fn is_local(name: &str) -> bool {
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// Whether a request comes from a page of another site. `scheme` is the server's: `http` or `https`.
pub fn is_cross_origin(headers: &HeaderMap, scheme: &str) -> bool {
    let host = headers.get(HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    headers.get(ORIGIN).is_some_and(|origin| *origin != format!("{scheme}://{host}"))
}
