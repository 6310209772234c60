//! The client's side of a new connection to a broker.

use std::io;
use std::sync::{PoisonError, RwLock};

use bytes::BytesMut;
use tokio::net::TcpStream;
use tribunal_protocol::messages::{
    RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use tribunal_protocol::{EncodeError, Reader};

use crate::frames::{AUTHENTICATE, HANDSHAKE, encode, receive, send};
use crate::sasl::{Attempt, nonce};
use crate::tls::explain_to_client;
use crate::{ClientTls, Credentials, Io, Mechanism, Stream, Users, denied};

/// The environment variables that configure clients.
pub mod variables {
    /// `security.protocol`.
    pub const PROTOCOL: &str = "TRIBUNAL_SECURITY_PROTOCOL";
    /// A PEM file of CAs to trust.
    pub const CA: &str = "TRIBUNAL_TLS_CA";
    /// The PEM file of the client's certificate chain.
    pub const CERT: &str = "TRIBUNAL_TLS_CERT";
    /// The PEM file of the client's key.
    pub const KEY: &str = "TRIBUNAL_TLS_KEY";
    /// `sasl.mechanism`.
    pub const MECHANISM: &str = "TRIBUNAL_SASL_MECHANISM";
    /// The user name.
    pub(crate) const USERNAME: &str = "TRIBUNAL_SASL_USERNAME";
    /// The password.
    pub const PASSWORD: &str = "TRIBUNAL_SASL_PASSWORD";
    /// A file of users. Its first one logs in if no user name is set.
    pub const USERS: &str = "TRIBUNAL_SASL_USERS";

    pub(crate) fn get(name: &str) -> Option<String> {
        std::env::var(name).ok().filter(|value| !value.is_empty())
    }
}

/// The version of both SASL requests.
const VERSION: i16 = 1;

static INSTALLED: RwLock<Connector> = RwLock::new(Connector { tls: None, sasl: None });

/// How a client connects to brokers. The default is PLAINTEXT.
#[derive(Clone, Debug, Default)]
pub struct Connector {
    pub(crate) tls: Option<ClientTls>,
    pub(crate) sasl: Option<(Mechanism, Credentials)>,
}

impl Connector {
    /// Turns TLS on.
    pub fn with_tls(self, tls: ClientTls) -> Connector {
        Connector { tls: Some(tls), ..self }
    }

    /// Turns SASL on.
    pub fn with_sasl(self, mechanism: Mechanism, user: Credentials) -> Connector {
        Connector { sasl: Some((mechanism, user)), ..self }
    }

    /// The settings in [`variables`].
    ///
    /// # Errors
    /// The variable or file that is missing or invalid.
    pub fn from_environment() -> Result<Connector, String> {
        use variables::{MECHANISM, PASSWORD, PROTOCOL, USERNAME, USERS, get};
        let (tls, sasl) = match get(PROTOCOL).map(|name| name.to_uppercase()).as_deref() {
            None | Some("PLAINTEXT") => (false, false),
            Some("SSL") => (true, false),
            Some("SASL_PLAINTEXT") => (false, true),
            Some("SASL_SSL") => (true, true),
            Some(_) => return Err(format!("set {PROTOCOL} to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")),
        };
        let connector = Connector { tls: tls.then(ClientTls::from_environment).transpose()?, sasl: None };
        if !sasl {
            return Ok(connector);
        }
        let mechanism = get(MECHANISM).unwrap_or_default().parse().map_err(|why| format!("set {MECHANISM}: {why}"))?;
        let user = match (get(USERNAME), get(PASSWORD), get(USERS)) {
            (Some(name), Some(password), _) => Credentials::new(name, password),
            (None, None, Some(file)) => Users::read(file.as_ref())?.first().clone(),
            _ => return Err(format!("SASL needs both {USERNAME} and {PASSWORD}")),
        };
        Ok(connector.with_sasl(mechanism, user))
    }

    /// Makes this the connector of the clients in this process that are given none, such as those of a server.
    pub fn install(self) {
        *INSTALLED.write().unwrap_or_else(PoisonError::into_inner) = self;
    }

    /// The connector of [`Connector::install`], or the default.
    pub fn installed() -> Connector {
        INSTALLED.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Connects to `host:port`, and performs TLS and SASL. The caller limits the time.
    ///
    /// # Errors
    /// `PermissionDenied` if a certificate or the credentials are refused. Other kinds are failures of the network.
    pub async fn connect(&self, address: &str) -> io::Result<Stream> {
        let tcp = TcpStream::connect(address).await.map_err(|error| match error.kind() {
            io::ErrorKind::PermissionDenied => io::Error::new(io::ErrorKind::ConnectionRefused, error),
            _ => error,
        })?;
        self.secure(tcp, address).await
    }

    /// Like [`Connector::connect`], on an open connection.
    ///
    /// # Errors
    /// The same.
    pub async fn secure(&self, tcp: TcpStream, address: &str) -> io::Result<Stream> {
        // Without this option small requests could wait for TCP acknowledgements. If it fails, only latency suffers.
        let _ = tcp.set_nodelay(true);
        let mut stream = match &self.tls {
            Some(tls) => tls.connect(tcp, address).await?,
            None => Stream::Plain(tcp),
        };
        if let Some((mechanism, user)) = &self.sasl {
            let attempt = Attempt { mechanism: *mechanism, user, nonce: nonce() };
            log_in(stream.io(), attempt).await.map_err(explain_to_client)?;
        }
        Ok(stream)
    }
}

async fn log_in(io: &mut dyn Io, attempt: Attempt<'_>) -> io::Result<()> {
    let name = attempt.mechanism.name();
    let request = SaslHandshakeRequest { mechanism: name.into() };
    let mut response = call(io, HANDSHAKE, |out| request.encode(VERSION, out)).await?;
    let response = SaslHandshakeResponse::decode(VERSION, &mut response).map_err(io::Error::other)?;
    if response.error_code != 0 {
        return Err(denied(match &response.mechanisms[..] {
            [] => "the broker does not use SASL: check the security protocol".to_owned(),
            offered => format!("the broker does not offer {name}: use one of {offered:?}"),
        }));
    }
    let challenge = exchange(io, attempt.first()).await?;
    if attempt.mechanism != Mechanism::Plain {
        let (proof, expected) =
            attempt.prove(&challenge).ok_or_else(|| denied("the broker's SCRAM challenge is invalid"))?;
        if exchange(io, proof).await?.split(',').next() != Some(&expected) {
            return Err(denied("the broker's SCRAM signature is invalid"));
        }
    }
    Ok(())
}

async fn exchange(io: &mut dyn Io, token: String) -> io::Result<String> {
    let request = SaslAuthenticateRequest { auth_bytes: token.into() };
    let mut response = call(io, AUTHENTICATE, |out| request.encode(VERSION, out)).await?;
    let response = SaslAuthenticateResponse::decode(VERSION, &mut response).map_err(io::Error::other)?;
    match response.error_code {
        0 => Ok(String::from_utf8_lossy(&response.auth_bytes).into_owned()),
        _ => Err(denied("SASL authentication failed: check the user name and the password")),
    }
}

/// Sends a request. Returns the body of the response.
async fn call(
    io: &mut dyn Io,
    key: i16,
    body: impl FnOnce(&mut BytesMut) -> Result<(), EncodeError>,
) -> io::Result<Reader> {
    let header = RequestHeader { request_api_key: key, request_api_version: VERSION, ..Default::default() };
    send(io, &encode(|out| header.encode(1, out).and_then(|()| body(out)))?).await?;
    let mut reader = Reader::new(receive(io).await?);
    ResponseHeader::decode(0, &mut reader).map_err(io::Error::other)?;
    Ok(reader)
}
