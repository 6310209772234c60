//! TLS and SASL for real connections, on tokio.
//!
//! In: a TCP connection. Out: a [`Stream`] that is encrypted and authenticated as configured. State machines get only
//! the requests that follow, so no credential reaches a trace or a recording.
//!
//! | for | open |
//! |---|---|
//! | the server's side; the client's side | `acceptor.rs`, `connector.rs` |
//! | certificates; the generated ones | `tls.rs`, `test_ca.rs` |
//! | names and passwords | `users.rs` |
//! | PLAIN and SCRAM; their Kafka requests | `sasl.rs`, `frames.rs` |
//!
//! It does not authorize: every authenticated caller may do everything.

mod acceptor;
mod connector;
mod frames;
mod sasl;
mod test_ca;
mod tls;
mod users;

pub use acceptor::{Acceptor, LOGIN_TIMEOUT, UNEXPECTED_TLS, warn_refused};
pub use connector::{Connector, variables};
pub use frames::{advertise_sasl, refuse_sasl};
pub use rustls::Connection as TlsSession;
pub use sasl::Mechanism;
pub use test_ca::TestCa;
pub use tls::{ClientTls, Identity, Io, ServerTls, Stream, is_certificate_refused};
pub use users::{Credentials, Users};

/// A failure that another attempt with the same settings would repeat.
fn denied(why: impl Into<String>) -> std::io::Error {
    std::io::Error::new(std::io::ErrorKind::PermissionDenied, why.into())
}

/// Reads a file of certificates, keys or users.
fn read_file(path: &std::path::Path) -> Result<String, String> {
    let text = tribunal_text::read_at_most(path, 1).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => format!("{}: {error}, or convert a key store to PEM", path.display()),
        _ => format!("cannot read {}: {error}", path.display()),
    })?;
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}
