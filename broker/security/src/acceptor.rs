//! The server's side of a new connection.

use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use tokio::net::TcpStream;
use tribunal_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};
use tribunal_protocol::{ErrorCode, RequestBody, decode_request, encode_response, encode_unsupported_api_versions};

use crate::frames::{Body, Request, receive, send, with_length};
use crate::sasl::Login;
use crate::{Connector, Io, Mechanism, ServerTls, Stream, Users, advertise_sasl, denied, refuse_sasl};

/// The time that a connection has for TLS and SASL.
pub const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);
/// The warning about a TLS client of a plaintext listener.
pub const UNEXPECTED_TLS: &str =
    "it uses TLS, and this listener does not: start with --tls, or turn TLS off in the client";
/// The first byte of a TLS connection.
const TLS_HANDSHAKE: u8 = 0x16;

/// What a listener requires of its callers. The default requires nothing.
#[derive(Clone, Debug, Default)]
pub struct Acceptor {
    /// `None` for plaintext.
    pub tls: Option<ServerTls>,
    /// `None` if no password is required.
    pub users: Option<Arc<Users>>,
    /// `sasl.enabled.mechanisms`. Empty for all.
    pub mechanisms: Vec<Mechanism>,
}

impl Acceptor {
    /// Whether it requires nothing.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.users.is_none()
    }

    /// The `security.protocol` of its clients.
    pub fn protocol(&self) -> &'static str {
        match (&self.users, &self.tls) {
            (None, None) => "PLAINTEXT",
            (None, Some(_)) => "SSL",
            (Some(_), None) => "SASL_PLAINTEXT",
            (Some(_), Some(_)) => "SASL_SSL",
        }
    }

    /// The enabled mechanisms. There is at least one.
    pub fn offered(&self) -> &[Mechanism] {
        if self.mechanisms.is_empty() { Mechanism::ALL } else { &self.mechanisms }
    }

    /// How the server connects to itself and its peers: with its certificate, first user and first mechanism.
    pub fn connector(&self) -> Connector {
        let sasl = self.users.as_ref().map(|users| (self.offered()[0], users.first().clone()));
        Connector { tls: self.tls.as_ref().map(|tls| tls.peer().clone()), sasl }
    }

    /// Performs the TLS handshake, if one is required. `remedy` tells a plaintext client what to change.
    ///
    /// # Errors
    /// `PermissionDenied` if the caller's settings do not fit. Other kinds are failures of the network.
    pub async fn encrypt(&self, tcp: TcpStream, remedy: &str) -> io::Result<Stream> {
        let mut first = [0];
        if tcp.peek(&mut first).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match (&self.tls, first == [TLS_HANDSHAKE]) {
            (None, false) => Ok(Stream::Plain(tcp)),
            (None, true) => Err(denied(UNEXPECTED_TLS)),
            (Some(_), false) => Err(denied(format!("it does not use TLS: {remedy}"))),
            (Some(tls), true) => tls.accept(tcp).await,
        }
    }

    /// Performs TLS and SASL with a Kafka client. Until then only ApiVersions gets a response, from `versions`.
    ///
    /// # Errors
    /// As for [`Acceptor::encrypt`]. No error quotes what the caller has sent.
    pub async fn accept(
        &self,
        tcp: TcpStream,
        versions: impl AsyncFn(&ApiVersionsRequest, i16) -> Option<ApiVersionsResponse>,
    ) -> io::Result<Stream> {
        let remedy = format!("set security.protocol={} in the client", self.protocol());
        let mut stream = self.encrypt(tcp, &remedy).await?;
        let Some(users) = &self.users else { return Ok(stream) };
        let io = stream.io();
        loop {
            let frame = receive(io).await?;
            if let Some(request) = Request::decode(&frame)
                && let Body::Handshake(name) = &request.body
            {
                let mechanism = self.agree(io, &request, name).await?;
                log_in(io, Login::Started(mechanism, users), request.version == 0).await?;
                return Ok(stream);
            }
            if let Some(refusal) = refuse_sasl(&frame) {
                send(io, &refusal).await?;
            }
            let response = match decode_request(frame).map_err(|error| error.unsupported_api_versions()) {
                Ok((header, RequestBody::ApiVersions(request))) => {
                    let version = header.request_api_version;
                    let mut response = versions(&request, version).await.ok_or(io::ErrorKind::NotConnected)?;
                    advertise_sasl(&mut response);
                    encode_response(header.correlation_id, version, &response.into())
                }
                Err(Some(correlation_id)) => encode_unsupported_api_versions(correlation_id),
                _ => return Err(denied(format!("it sent a request before authenticating: {remedy}"))),
            };
            send(io, &response.map_err(io::Error::other)?).await?;
        }
    }

    /// Responds to the handshake.
    async fn agree(&self, io: &mut dyn Io, request: &Request, name: &str) -> io::Result<Mechanism> {
        let mechanism = self.offered().iter().copied().find(|offered| offered.name() == name);
        let result = mechanism.map(|_| "").ok_or((ErrorCode::UnsupportedSaslMechanism, ""));
        send(io, &request.respond(result, self.offered())?).await?;
        mechanism.ok_or_else(|| {
            let names: Vec<_> = self.offered().iter().map(|offered| offered.name()).collect();
            denied(format!("its SASL mechanism is not enabled: set sasl.mechanism to {}", names.join(" or ")))
        })
    }
}

/// Exchanges tokens until the client is accepted. After a handshake of version 0 they are `bare`, without requests.
async fn log_in(io: &mut dyn Io, mut login: Login<'_>, bare: bool) -> io::Result<()> {
    const FAILED: (ErrorCode, &str) =
        (ErrorCode::SaslAuthenticationFailed, "Authentication failed: Invalid username or password");
    while !matches!(login, Login::Accepted) {
        let frame = receive(io).await?;
        let request = Request::decode(&frame).filter(|_| !bare);
        let next = match &request {
            Some(Request { body: Body::Authenticate(token), .. }) => login.step(token),
            None if bare => login.step(&frame),
            _ => return Err(denied("it sent another request in the place of SaslAuthenticate")),
        };
        match (request, next.as_ref().map(|(_, reply)| reply.as_str())) {
            (Some(request), reply) => send(io, &request.respond(reply.ok_or(FAILED), &[])?).await?,
            (None, Some(reply)) => send(io, &with_length(reply.as_bytes())).await?,
            (None, None) => {}
        }
        (login, _) = next.ok_or_else(|| denied("its user name or password is wrong: use one from --sasl-users"))?;
    }
    Ok(())
}

/// Logs a warning about a refused connection. Clients retry, so a line appears at most once in 10 s.
pub fn warn_refused(line: String) {
    const MAX_LINES: usize = 64;
    static RECENT: Mutex<Vec<(Instant, String)>> = Mutex::new(Vec::new());
    let mut recent = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|(at, _)| at.elapsed() < Duration::from_secs(10));
    if recent.len() < MAX_LINES && recent.iter().all(|(_, known)| *known != line) {
        tracing::warn!("{line}");
        recent.push((Instant::now(), line));
    }
}
