//! HTTP/1.1 as Docker speaks it. The output of a command takes the connection over, also after status 200, which HTTP libraries refuse.

use httparse::Status;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The connection of a longer request is closed.
const MAX_REQUEST: usize = 64 << 20;
pub(crate) const API_VERSION: &str = "1.44";

pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin {}
impl<T: AsyncRead + AsyncWrite + Unpin> Socket for T {}

pub(crate) struct Connection {
    socket: Box<dyn Socket>,
    unread: Vec<u8>,
}

pub(crate) struct Request {
    pub(crate) method: String,
    /// The parts of its path, without the version.
    pub(crate) path: Vec<String>,
    query: String,
    pub(crate) body: Vec<u8>,
    pub(crate) upgrades: bool,
}

/// A status, and a body that is JSON, a text or nothing.
pub(crate) type Response = (u16, Value);

pub(crate) fn error(status: u16, message: impl AsRef<str>) -> Response {
    (status, json!({ "message": message.as_ref() }))
}

/// Output with the number of its stream, one frame for each line.
pub(crate) fn frames(stream: u8, output: &[u8]) -> Vec<u8> {
    let lines = output.split_inclusive(|byte| *byte == b'\n');
    lines.flat_map(|line| [&[stream, 0, 0, 0], &(line.len() as u32).to_be_bytes(), line].concat()).collect()
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

impl Request {
    pub(crate) fn parameter(&self, name: &str) -> Option<String> {
        let value = self.query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='))?;
        Some(decoded(&value.replace('+', " "))).filter(|value| !value.is_empty())
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.parameter(name).is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"))
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

impl Connection {
    pub(crate) fn new(socket: impl Socket + 'static) -> Connection {
        Connection { socket: Box::new(socket), unread: Vec::new() }
    }

    /// `None` once the client has closed it.
    pub(crate) async fn read_more(&mut self) -> Option<()> {
        self.unread.reserve(8 << 10);
        self.socket
            .read_buf(&mut self.unread)
            .await
            .ok()
            .filter(|read| *read > 0 && self.unread.len() <= MAX_REQUEST)
            .map(drop)
    }

    async fn take(&mut self, length: usize) -> Option<Vec<u8>> {
        while self.unread.len() < length {
            self.read_more().await?;
        }
        Some(self.unread.drain(..length).collect())
    }

    pub(crate) async fn request(&mut self) -> Option<Request> {
        let (mut request, head, length, is_chunked) = loop {
            let mut headers = [httparse::EMPTY_HEADER; 64];
            let mut parsed = httparse::Request::new(&mut headers);
            if let Status::Complete(head) = parsed.parse(&self.unread).ok()? {
                let header = |name| {
                    str::from_utf8(parsed.headers.iter().find(|one| one.name.eq_ignore_ascii_case(name))?.value).ok()
                };
                let (path, query) = parsed.path?.split_once('?').unwrap_or((parsed.path?, ""));
                let path = path
                    .split('/')
                    .skip_while(|part| part.is_empty() || part.starts_with("v1."))
                    .map(decoded)
                    .collect();
                let (method, upgrades) = (parsed.method?.to_owned(), header("upgrade").is_some());
                let length = header("content-length").map_or(Ok(0), str::parse).ok()?;
                break (
                    Request { method, path, query: query.to_owned(), body: Vec::new(), upgrades },
                    head,
                    length,
                    header("transfer-encoding").is_some(),
                );
            }
            self.read_more().await?;
        };
        self.unread.drain(..head);
        request.body = if is_chunked { self.chunks().await } else { self.take(length).await }?;
        Some(request)
    }

    async fn chunks(&mut self) -> Option<Vec<u8>> {
        let mut body = Vec::new();
        loop {
            let Status::Complete((start, length)) = httparse::parse_chunk_size(&self.unread).ok()? else {
                self.read_more().await?;
                continue;
            };
            let end = start + usize::try_from(length).ok().filter(|length| *length <= MAX_REQUEST - body.len())?;
            body.extend(&self.take(end + 2).await?[start..end]);
            if length == 0 {
                return Some(body);
            }
        }
    }

    pub(crate) async fn write(&mut self, bytes: &[u8]) -> Option<()> {
        self.socket.write_all(bytes).await.ok()
    }

    pub(crate) async fn write_head(&mut self, status: u16, headers: &str) -> Option<()> {
        self.write(
            format!("HTTP/1.1 {status} Status\r\nApi-Version: {API_VERSION}\r\nOstype: linux\r\n{headers}\r\n\r\n")
                .as_bytes(),
        )
        .await
    }

    /// No bytes end the body.
    pub(crate) async fn write_chunk(&mut self, bytes: &[u8]) -> Option<()> {
        self.write(&[format!("{:x}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat()).await
    }

    pub(crate) async fn respond(&mut self, request: &Request, (status, body): Response) -> Option<()> {
        let (kind, body) = match body {
            Value::Null => ("text/plain", String::new()),
            Value::String(text) => ("text/plain", text),
            json => ("application/json", format!("{json}\n")),
        };
        self.write_head(status, &format!("Content-Type: {kind}\r\nContent-Length: {}", body.len())).await?;
        self.write(if request.method == "HEAD" { b"" } else { body.as_bytes() }).await
    }
}
