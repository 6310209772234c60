//! Tribunal's own requests to a broker, which pass no proxy and meet no request fault.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tribunal_contract::NodeId;
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{Bytes, Frames, RequestBody, ResponseBody, decode_response, encode_request};
use tribunal_security::Io;
use tribunal_server::admin::call_as;
use tribunal_server::faults::INTERNAL_CLIENT;

use crate::supervisor::UNDISTURBED;
use crate::{Stream, broker_at, clock};

/// The brokers themselves listen from here on, at ten ports each.
const OWN_PORTS: u16 = 31_000;

/// A connection with one request at a time.
pub struct Caller(Box<dyn Io>, Frames);

impl Caller {
    /// Connects to a broker. `None` if that fails.
    pub async fn connect(address: SocketAddr) -> Option<Caller> {
        Some(Caller(open(address).await?, Frames::new(MAX_FRAME)))
    }

    /// Sends a request as the internal client and awaits its response. `None` if the connection or the codec fails.
    pub async fn call(&mut self, version: i16, body: RequestBody) -> Option<ResponseBody> {
        self.0.write_all(&encode_request(0, Some(&INTERNAL_CLIENT.into()), version, &body).ok()?).await.ok()?;
        Some(decode_response(read(&mut self.0, &mut self.1).await?, body.api_key(), version).ok()?.1)
    }

    /// The same for an encoded request. Neither frame has its length.
    pub async fn exchange(&mut self, frame: &[u8]) -> Option<Bytes> {
        write(&mut self.0, frame).await?;
        read(&mut self.0, &mut self.1).await
    }
}

/// Sends a request that no request fault applies to. `None` if the broker does not respond within two seconds.
pub async fn request(broker: SocketAddr, version: i16, body: RequestBody) -> Option<ResponseBody> {
    let call = async {
        match clock::is_simulated() {
            true => Caller::connect(broker).await?.call(version, body).await,
            false => call_as(INTERNAL_CLIENT, broker, version, body).await.ok(),
        }
    };
    clock::timeout(Duration::from_secs(2), call).await?
}

/// Sends one request to a broker that a program of the run has at a port of `localhost`.
pub async fn request_at(port: u16, version: i16, body: RequestBody) -> Option<ResponseBody> {
    if !clock::is_simulated() {
        return request(([127, 0, 0, 1], port).into(), version, body).await;
    }
    let mut caller = Caller(Box::new(Stream::connect(UNDISTURBED, port)?), Frames::new(MAX_FRAME));
    clock::timeout(Duration::from_secs(2), caller.call(version, body)).await?
}

/// A plain connection to a port of a broker, which may be a simulated process.
pub async fn open(address: SocketAddr) -> Option<Box<dyn Io>> {
    if crate::clock::is_simulated() {
        return Some(Box::new(connect(address)?));
    }
    let stream = tokio::net::TcpStream::connect(address).await.ok()?;
    stream.set_nodelay(true).ok()?;
    Some(Box::new(stream))
}

/// Connects to a broker past the proxy, by its own address or by the one for clients.
pub(crate) fn connect(address: SocketAddr) -> Option<Stream> {
    let SocketAddr::V4(address) = address else { return None };
    let own = if address.port() < OWN_PORTS { first_own_port(broker_at(address)) } else { address.port() };
    Stream::connect(NodeId(u32::from(own - OWN_PORTS) / 10), own)
}

/// The next frame without its length, or `None` once the connection is over.
pub async fn read(from: &mut (impl AsyncRead + Unpin), frames: &mut Frames) -> Option<Bytes> {
    loop {
        if let Some(frame) = frames.next_frame().ok()? {
            return Some(frame);
        }
        frames.received().reserve(16 << 10);
        from.read_buf(frames.received()).await.ok().filter(|read| *read > 0)?;
    }
}

/// Writes a frame after its four-byte length, and flushes. `None` if the connection fails.
pub async fn write(to: &mut (impl AsyncWrite + Unpin), frame: &[u8]) -> Option<()> {
    to.write_all(&[&(frame.len() as u32).to_be_bytes(), frame].concat()).await.ok()?;
    to.flush().await.ok()
}

/// The port at which a simulated broker itself listens for clients. Its other listeners follow.
pub fn first_own_port(node: NodeId) -> u16 {
    OWN_PORTS + 10 * node.0 as u16
}
