//! Load by HTTP: eight clients, each with one request at a time.

use std::error::Error;
use std::thread;
use std::time::{Duration, Instant};

use http_body_util::BodyExt;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};

use super::{BenchError, Process, RegistryError, failed};

pub(super) const CLIENTS: usize = 8;
/// The duration of a load.
pub(super) const LASTS: Duration = Duration::from_secs(3);

type Failure = Box<dyn Error + Send + Sync>;

/// Sends requests for a while: method, path and body, by the client and the number of its request. Returns the time that
/// each took, ascending.
pub(super) fn load(
    registry: &Process,
    request: impl Fn(usize, usize) -> (&'static str, String, String) + Sync,
) -> Result<Vec<Duration>, BenchError> {
    let until = Instant::now() + LASTS;
    let client = |client: usize| {
        let mut connection = Connection::open(registry)?;
        let mut times = Vec::new();
        while Instant::now() < until {
            let (method, path, body) = request(client, times.len());
            let asked = Instant::now();
            connection.ask(method, &path, body)?;
            times.push(asked.elapsed());
        }
        Ok(times)
    };
    let times: Result<Vec<Vec<Duration>>, Failure> = thread::scope(|scope| {
        let clients: Vec<_> = (0..CLIENTS).map(|number| scope.spawn(move || client(number))).collect();
        clients.into_iter().map(|client| client.join().expect("a client does not panic")).collect()
    });
    let mut times = times.map_err(failed)?.concat();
    times.sort_unstable();
    if times.is_empty() { Err(failed(RegistryError::NoResponse)) } else { Ok(times) }
}

/// Sends one request, whose answer must be a good one.
pub(super) fn ask(registry: &Process, method: &str, path: &str, body: &str) -> Result<(), Failure> {
    Connection::open(registry)?.ask(method, path, body.to_owned())
}

/// A connection that stays open, so that the times of requests do not include its setup.
struct Connection {
    sender: SendRequest<String>,
    runtime: Runtime,
    /// The path before that of every request. It is empty, or begins with a slash.
    prefix: String,
}

impl Connection {
    fn open(registry: &Process) -> Result<Connection, Failure> {
        let (address, prefix) = registry.address.split_at(registry.address.find('/').unwrap_or(registry.address.len()));
        let runtime = Builder::new_current_thread().enable_io().build()?;
        let stream = runtime.block_on(TcpStream::connect(address))?;
        stream.set_nodelay(true)?;
        let (sender, connection) = runtime.block_on(http1::handshake(TokioIo::new(stream)))?;
        runtime.spawn(connection);
        Ok(Connection { sender, runtime, prefix: prefix.trim_end_matches('/').to_owned() })
    }

    /// Sends a request, whose answer must be a good one.
    fn ask(&mut self, method: &str, path: &str, body: String) -> Result<(), Failure> {
        let mut head =
            Request::builder().method(method).uri(format!("{}{path}", self.prefix)).header(HOST, "localhost");
        if !body.is_empty() {
            head = head.header(CONTENT_TYPE, "application/json");
        }
        let request = head.body(body)?;
        self.runtime.block_on(async {
            self.sender.ready().await?;
            let answer = self.sender.send_request(request).await?;
            let status = answer.status();
            let body = answer.into_body().collect().await?.to_bytes();
            if status != StatusCode::OK {
                return Err(format!("{status} {}", String::from_utf8_lossy(&body)).into());
            }
            Ok(())
        })
    }
}
