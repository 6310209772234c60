//! Kafka frames on one TCP stream.

use std::collections::VecDeque;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tribunal_contract::{ConnId, Lane, NodeId};
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{
    ApiKey, DecodeErrorKind, Frames, Message, RequestBody, Str, decode_request, decode_response, encode_request,
    encode_response, encode_unsupported_api_versions,
};

use crate::outside::simulator::Socket;

/// Our nodes put their connection's id into the client id, so that the trace knows it by one name at both ends.
const PREFIX: &str = "tribunal-node-";

pub(crate) struct Connection {
    socket: Box<dyn Socket>,
    inbound: bool,
    pub(crate) client_id: Option<Str>,
    frames: Frames,
    unsent: VecDeque<Bytes>,
    /// The correlation id, API and version of each request that awaits its response.
    calls: VecDeque<(i32, ApiKey, i16)>,
    is_broken: bool,
}

impl Connection {
    /// A connection that this node has opened as `conn`, or else accepted.
    pub(crate) fn new(socket: Box<dyn Socket>, conn: Option<ConnId>) -> Connection {
        let name = |conn: ConnId| format!("{PREFIX}{}-{}-{}", conn.initiator.0, conn.lane.0, conn.attempt);
        Connection {
            socket,
            inbound: conn.is_none(),
            client_id: conn.map(name).map(Str::from),
            frames: Frames::new(MAX_FRAME),
            unsent: VecDeque::new(),
            calls: VecDeque::new(),
            is_broken: false,
        }
    }

    /// The id that the caller has given the connection. `None` for a foreign client.
    pub(crate) fn named(&self, acceptor: NodeId) -> Option<ConnId> {
        let mut parts = self.client_id.as_ref()?.strip_prefix(PREFIX)?.split('-').map(|part| part.parse::<u32>().ok());
        let (initiator, lane) = (NodeId(parts.next()??), Lane(parts.next()??.try_into().ok()?));
        Some(ConnId { initiator, acceptor, lane, attempt: parts.next()?? })
    }

    pub(crate) fn send(&mut self, message: &Message, cx: &mut Context<'_>) {
        let frame = match message {
            Message::Request { version, body } => {
                self.expect_response(0, *version, body);
                encode_request(0, self.client_id.as_ref(), *version, body)
            }
            Message::Response { version, body } => {
                let (correlation_id, ..) = self.calls.pop_front().expect("a response follows a request");
                encode_response(correlation_id, *version, body)
            }
        };
        self.unsent.push_back(frame.unwrap_or_else(|error| panic!("a message cannot be encoded: {error}")));
        self.flush(cx);
    }

    fn expect_response(&mut self, correlation_id: i32, version: i16, body: &RequestBody) {
        if body.has_response() {
            self.calls.push_back((correlation_id, body.api_key(), version));
        }
    }

    /// Writes what the stream takes. Returns whether nothing is left.
    pub(crate) fn flush(&mut self, cx: &mut Context<'_>) -> bool {
        while let Some(frame) = self.unsent.front_mut() {
            let Poll::Ready(written) = Pin::new(&mut self.socket).poll_write(cx, frame) else { return false };
            // madsim sends nothing before a flush.
            let failed = written.is_err() || matches!(Pin::new(&mut self.socket).poll_flush(cx), Poll::Ready(Err(_)));
            frame.advance(written.unwrap_or(0));
            if failed {
                self.is_broken = true;
                self.unsent.clear();
                cx.waker().wake_by_ref();
            } else if frame.is_empty() {
                self.unsent.pop_front();
            }
        }
        true
    }

    /// The next message, or `None` once the connection is over.
    pub(crate) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Message>> {
        loop {
            self.flush(cx);
            match self.frames.next_frame() {
                Err(_) => return Poll::Ready(None),
                Ok(Some(frame)) if !self.inbound => return Poll::Ready(self.response(frame)),
                Ok(Some(frame)) => match decode_request(frame).map_err(|error| error.kind) {
                    Ok((header, body)) => {
                        let version = header.request_api_version;
                        self.expect_response(header.correlation_id, version, &body);
                        self.client_id = header.client_id;
                        return Poll::Ready(Some(Message::Request { version, body }));
                    }
                    Err(DecodeErrorKind::UnsupportedRequest { api_key, correlation_id, .. })
                        if api_key == ApiKey::ApiVersions as i16 && self.calls.is_empty() =>
                    {
                        self.unsent.extend(encode_unsupported_api_versions(correlation_id));
                    }
                    Err(_) => return Poll::Ready(None),
                },
                Ok(None) => {
                    let mut space = [MaybeUninit::uninit(); 8192];
                    let mut buffer = ReadBuf::uninit(&mut space);
                    match Pin::new(&mut self.socket).poll_read(cx, &mut buffer) {
                        Poll::Pending if !self.is_broken => return Poll::Pending,
                        _ if buffer.filled().is_empty() => return Poll::Ready(None),
                        _ => self.frames.received().extend_from_slice(buffer.filled()),
                    }
                }
            }
        }
    }

    fn response(&mut self, frame: Bytes) -> Option<Message> {
        let (_, api, version) = self.calls.pop_front()?;
        let (_, body) = decode_response(frame, api, version).ok()?;
        Some(Message::Response { version, body })
    }
}
