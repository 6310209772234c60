//! Single HTTP requests on tokio, for clients of a schema registry and for webhooks.
//!
//! In: a method, a path and a body. Out: a status and a body. Each request has a connection of its own, and limits of time and
//! size. There is no TLS. The crate does not know what a request means.

use std::time::Duration;

use http_body_util::{BodyExt, Full, Limited};
use hyper::Request;
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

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
}

impl Endpoint {
    /// An endpoint by its URL: `http://HOST:PORT`, and a path if it has one. `None` for any other text.
    pub fn new(url: &str, media_type: &'static str) -> Option<Endpoint> {
        let rest = url.strip_prefix("http://")?;
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let port = if host.rsplit(':').next().is_some_and(|port| port.parse::<u16>().is_ok()) { "" } else { ":80" };
        let endpoint = Endpoint { address: format!("{host}{port}"), prefix: path.to_owned(), media_type };
        (!host.is_empty() && !host.contains('@')).then_some(endpoint)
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
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        let path = format!("{}{path}", self.prefix);
        let request = Request::builder()
            .method(method)
            .uri(if path.is_empty() { "/" } else { &path })
            .header("host", &self.address)
            .header("accept", self.media_type)
            .header("content-type", self.media_type)
            .body(Full::new(Bytes::from(body)))?;
        // It ends when the sender is dropped.
        tokio::spawn(connection);
        let answer = sender.send_request(request).await?;
        let status = answer.status().as_u16();
        let body = Limited::new(answer.into_body(), MAX_ANSWER).collect().await?;
        Ok((status, String::from_utf8_lossy(&body.to_bytes()).into_owned()))
    }
}
