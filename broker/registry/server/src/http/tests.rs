use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tribunal_registry::Answer;

use super::bodies::{ALLOWANCE, Bodies, MAX_BODY};
use super::{Asked, Gate, Standing};

const SCHEMA: &str = r#"{"schema":"\"int\""}"#;
const CHUNKED: &str = "Transfer-Encoding: chunked";

/// Serves a registry that agrees to every request.
async fn start(bodies: Arc<Bodies>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let (requests, mut inbox) = mpsc::channel::<Asked>(1);
    let (_, standing) = watch::channel(Standing::new());
    tokio::spawn(super::serve_through(
        listener,
        Gate { access: Arc::default(), requests, bodies, outages: Default::default(), standing },
    ));
    tokio::spawn(async move {
        while let Some((_, answer)) = inbox.recv().await {
            let _ = answer.send(Answer { status: 200, body: "{}".into() });
        }
    });
    address
}

/// Sends a registration, or the beginning of one.
async fn post(address: SocketAddr, headers: &str, body: &str) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = format!("POST /subjects/x/versions HTTP/1.1\r\nHost: localhost\r\n{headers}\r\n\r\n{body}");
    stream.write_all(request.as_bytes()).await.unwrap();
    stream
}

async fn status(stream: &mut TcpStream) -> u16 {
    let mut line = *b"HTTP/1.1 000";
    stream.read_exact(&mut line).await.unwrap();
    String::from_utf8_lossy(&line[9..]).parse().unwrap()
}

fn padded(length: usize) -> String {
    format!("{SCHEMA}{}", " ".repeat(length - SCHEMA.len()))
}

/// Sends a whole body of this length. Returns the status.
async fn register(address: SocketAddr, length: usize) -> u16 {
    status(&mut post(address, &format!("Content-Length: {length}"), &padded(length)).await).await
}

/// Sends one chunk of this length, and does not end the body.
async fn stall(address: SocketAddr, length: usize) -> TcpStream {
    post(address, CHUNKED, &format!("{length:x}\r\n{}", padded(length))).await
}

async fn until_free(bodies: &Bodies, bytes: usize) {
    while bodies.memory.available_permits() != bytes {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn stalled_uploads_block_no_other_request() {
    let bodies = Arc::new(Bodies::default());
    let (address, free) = (start(bodies.clone()).await, bodies.memory.available_permits());
    let stalled = [stall(address, ALLOWANCE + 1).await, stall(address, ALLOWANCE + 1).await];
    until_free(&bodies, free - 2).await;
    assert_eq!(register(address, 1 << 20).await, 200);
    for mut stream in stalled {
        stream.write_all(b"\r\n0\r\n\r\n").await.unwrap();
        assert_eq!(status(&mut stream).await, 200);
    }
    assert_eq!(bodies.memory.available_permits(), free);
}

#[tokio::test]
async fn full_memory_refuses_only_large_bodies() {
    let bodies = Arc::new(Bodies { memory: Semaphore::new(100), ..Bodies::default() });
    let address = start(bodies.clone()).await;
    let stalled = stall(address, ALLOWANCE + 100).await;
    until_free(&bodies, 0).await;
    assert_eq!(register(address, ALLOWANCE).await, 200);
    assert_eq!(register(address, ALLOWANCE + 1).await, 503);
    drop(stalled);
    until_free(&bodies, 100).await;
    assert_eq!(register(address, ALLOWANCE + 100).await, 200);
}

#[tokio::test]
async fn a_stalled_upload_times_out() {
    let address = start(Arc::new(Bodies { timeout: Duration::from_millis(10), ..Bodies::default() })).await;
    assert_eq!(status(&mut stall(address, 100).await).await, 408);
}

#[tokio::test]
async fn too_large_bodies_are_refused() {
    let address = start(Arc::default()).await;
    let announced = format!("Content-Length: {}", MAX_BODY + 1);
    assert_eq!(status(&mut post(address, &announced, "").await).await, 413);
    assert_eq!(status(&mut stall(address, MAX_BODY + 1).await).await, 413);
}

#[tokio::test]
async fn broken_chunks_are_a_bad_request() {
    let address = start(Arc::default()).await;
    assert_eq!(status(&mut post(address, CHUNKED, "no length\r\n").await).await, 400);
}

#[tokio::test]
async fn wrong_content_types_are_refused() {
    let address = start(Arc::default()).await;
    for (kind, wanted) in [("text/plain", 415), ("application/xml", 415), ("Application/JSON; charset=utf-8", 200)] {
        let headers = format!("Content-Type: {kind}\r\nContent-Length: {}", SCHEMA.len());
        assert_eq!(status(&mut post(address, &headers, SCHEMA).await).await, wanted, "{kind}");
    }
}
