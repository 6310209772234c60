//! Single HTTP requests on tokio, for clients of a schema registry and for webhooks.
//!
//! In: a method, a path and a body. Out: a status and a body. Each request has a connection of its own, and limits of time and
//! size. The crate does not know what a request means.

pub mod guard;

use std::sync::OnceLock;
use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use tokio::net::TcpStream;
use tribunal_security::Io;
pub use tribunal_security::{ClientTls, Credentials, Identity};

/// A request fails if its connection or its answer takes longer.
const PATIENCE: Duration = Duration::from_secs(30);
/// The largest answer, in bytes. A schema has up to 1 MiB, and its escaped text may be longer.
const MAX_ANSWER: usize = 16 << 20;

/// A server, and the path at which its interface begins.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Endpoint {
    /// `host:port`.
    address: String,
    /// Empty, or begins with a slash.
    prefix: String,
    /// The media type of requests and answers.
    media_type: &'static str,
    is_https: bool,
    /// `None` for the settings in the environment.
    tls: Option<ClientTls>,
    user: Option<Credentials>,
}

impl Endpoint {
    /// An endpoint by its URL: `http[s]://[USER:PASSWORD@]HOST[:PORT][/PATH]`. `None` for any other text.
    pub fn new(url: &str, media_type: &'static str) -> Option<Endpoint> {
        let (scheme @ ("http" | "https"), rest) = url.split_once("://")? else { return None };
        let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (user, host) = authority.rsplit_once('@').map_or((None, authority), |(user, host)| (Some(user), host));
        let user = user.map(|user| {
            let (name, password) = user.split_once(':').unwrap_or((user, ""));
            let [name, password] = [name, password].map(|text| percent_decode_str(text).decode_utf8_lossy());
            Credentials::new(name, password)
        });
        let (is_https, (name, port)) = (scheme == "https", guard::split_port(host));
        // A slash in a password would make its beginning a part of the address, which errors show.
        if host.is_empty() || (name.contains(':') && !host.starts_with('[') && path.contains('@')) {
            return None;
        }
        let address =
            if port.is_some() { host.to_owned() } else { format!("{host}:{}", if is_https { 443 } else { 80 }) };
        Some(Endpoint { address, prefix: path.to_owned(), media_type, is_https, tls: None, user })
    }

    /// Uses these settings for an `https` URL, in the place of [`ClientTls::from_environment`].
    pub fn with_tls(self, tls: ClientTls) -> Endpoint {
        Endpoint { tls: Some(tls), ..self }
    }

    /// Uses basic authentication.
    pub fn with_basic_auth(self, user: Credentials) -> Endpoint {
        Endpoint { user: Some(user), ..self }
    }

    /// Sends a request to a path below the endpoint's. Returns the status and the body of the answer.
    ///
    /// # Errors
    /// The address and the reason, if there is no connection within 30 s, no answer within 30 s more, or the answer has more
    /// than 16 MiB.
    pub async fn ask(&self, method: &str, path: &str, body: String) -> Result<(u16, String), String> {
        self.ask_on(self.connect(PATIENCE).await?, method, path, body).await
    }

    /// Opens a connection, for a caller that must know whether its request may have arrived.
    ///
    /// # Errors
    /// The address and the reason, if the server does not accept in time.
    pub async fn connect(&self, within: Duration) -> Result<TcpStream, String> {
        let stream = tokio::time::timeout(within, TcpStream::connect(&self.address)).await;
        stream.unwrap_or_else(|late| Err(late.into())).map_err(|error| format!("{}: {error}", self.address))
    }

    /// Like [`Endpoint::ask`], on a connection of [`Endpoint::connect`].
    ///
    /// # Errors
    /// The address and the reason, if there is no answer within 30 s or it has more than 16 MiB.
    pub async fn ask_on(
        &self,
        stream: TcpStream,
        method: &str,
        path: &str,
        body: String,
    ) -> Result<(u16, String), String> {
        let answer = tokio::time::timeout(PATIENCE, self.send(stream, method, path, body)).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {} s", PATIENCE.as_secs()).into()));
        answer.map_err(|error| format!("{}: {error}", self.address))
    }

    async fn send(
        &self,
        stream: TcpStream,
        method: &str,
        path: &str,
        body: String,
    ) -> Result<(u16, String), Box<dyn std::error::Error + Send + Sync>> {
        let stream: Box<dyn Io> = match &self.tls {
            _ if !self.is_https => Box::new(stream),
            Some(tls) => tls.connect(stream, &self.address).await?.into_io(),
            None => default_tls()?.connect(stream, &self.address).await?.into_io(),
        };
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let path = format!("{}{path}", self.prefix);
        let mut request = Request::builder()
            .method(method)
            .uri(if path.is_empty() { "/" } else { &path })
            .header("host", &self.address)
            .header("accept", self.media_type)
            .header("content-type", self.media_type)
            .body(Full::new(Bytes::from(body)))?;
        if let Some(user) = &self.user {
            request.headers_mut().insert("authorization", user.basic().parse()?);
        }
        // It ends when the sender is dropped.
        tokio::spawn(connection);
        let answer = sender.send_request(request).await?;
        let status = answer.status().as_u16();
        let body = Limited::new(answer.into_body(), MAX_ANSWER).collect().await?;
        Ok((status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
    }
}

/// The TLS settings in the environment. They are kept, because the system's CAs are many files.
fn default_tls() -> Result<&'static ClientTls, String> {
    static LOADED: OnceLock<ClientTls> = OnceLock::new();
    LOADED.get().map_or_else(|| ClientTls::from_environment().map(|tls| LOADED.get_or_init(|| tls)), Ok)
}

/// A URL for an error message, without anything that could be a password.
pub fn redacted(url: &str) -> String {
    url.rsplit_once('@').map_or_else(|| url.to_owned(), |(_, rest)| format!("…@{rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_of_a_url_is_decoded_and_never_shown() {
        let endpoint = Endpoint::new("https://app:secret%2F@[::1]/hook", "").unwrap();
        assert_eq!((&*endpoint.address, &*endpoint.prefix), ("[::1]:443", "/hook"));
        assert_eq!(endpoint.user, Some(Credentials::new("app", "secret/")));
        assert!(!format!("{endpoint:?}").contains("secret"));
        let unescaped = "https://app:secret/1@localhost";
        assert_eq!((Endpoint::new(unescaped, ""), &*redacted(unescaped)), (None, "…@localhost"));
    }
}
