//! Connections of bytes, for Kafka clients that somebody else wrote.
//!
//! In the simulator messages travel as values. So this end decodes each request that the client has written, and encodes each
//! answer for it to read: the wire codec is in the loop, with every version that the client speaks.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{Error, ErrorKind, Result};
use std::rc::Rc;

use bytes::{Buf, BytesMut};
use tribunal_client::ClientIo;
use tribunal_common::{ClientKind, Fx, lanes};
use tribunal_contract::{ConnId, Event, NodeId, SortedMap};
use tribunal_protocol::frame::MAX_FRAME;
use tribunal_protocol::{
    DecodeErrorKind, Frames, Message, ResponseBody, decode_request, encode_response, encode_unsupported_api_versions,
};

use crate::Context;
use crate::clients::Client;
use crate::context::Port;
use crate::reply::{Answer, reply};

/// A connection to a broker that carries Kafka's protocol as bytes. Dropping it closes the connection.
#[derive(Debug)]
pub struct Stream(Port<Core>);

impl Stream {
    pub(crate) async fn connect(context: &Context, address: &str) -> Result<Stream> {
        let Some(node) = context.addresses().borrow().get(address).copied() else {
            let known: Vec<String> = context.addresses().borrow().keys().cloned().collect();
            let why = format!("no broker has the address {address}; known are {}", known.join(", "));
            return Err(Error::new(ErrorKind::NotFound, why));
        };
        let core = Core {
            node,
            stage: Stage::New,
            connecting: None,
            written: Frames::new(MAX_FRAME),
            calls: VecDeque::new(),
            answers: BytesMut::new(),
            reading: None,
            addresses: context.addresses().clone(),
        };
        let stream = Stream(context.open(core, ClientKind::Connection));
        let (answer, connected) = reply();
        stream.0.call(|core| core.connecting = Some(answer));
        connected.await?;
        Ok(stream)
    }

    /// Reads some bytes, at least one. Returns 0 once the connection is closed.
    ///
    /// # Errors
    /// None at present: a connection that is lost ends.
    pub async fn read(&self, buffer: &mut [u8]) -> Result<usize> {
        loop {
            let wait = {
                let core = &mut *self.0.core.borrow_mut();
                if !core.answers.is_empty() || buffer.is_empty() {
                    let len = buffer.len().min(core.answers.len());
                    core.answers.copy_to_slice(&mut buffer[..len]);
                    return Ok(len);
                }
                if matches!(core.stage, Stage::Closed) {
                    return Ok(0);
                }
                let (answer, there) = reply();
                core.reading = Some(answer);
                there
            };
            wait.await;
        }
    }

    /// Writes bytes. They need not be whole requests.
    ///
    /// # Errors
    /// If the connection is closed, or the bytes are no request of Kafka's protocol.
    pub async fn write_all(&self, data: &[u8]) -> Result<()> {
        if matches!(self.0.core.borrow().stage, Stage::Closed) {
            return Err(ErrorKind::BrokenPipe.into());
        }
        self.0.call(|core| core.written.received().extend_from_slice(data));
        Ok(())
    }
}

/// The addresses of brokers, as a client gets them from metadata.
pub(crate) type Addresses = Rc<RefCell<SortedMap<String, NodeId>>>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    New,
    Connecting,
    Up(ConnId),
    Closed,
}

#[derive(Debug)]
pub(crate) struct Core {
    node: NodeId,
    stage: Stage,
    connecting: Option<Answer<Result<()>>>,
    /// What the client has written and is no whole request yet.
    written: Frames,
    /// The correlation ids of the requests without an answer, oldest first.
    calls: VecDeque<i32>,
    /// What the client has not read yet.
    answers: BytesMut,
    reading: Option<Answer<()>>,
    addresses: Addresses,
}

impl Core {
    /// Sends the requests that are whole.
    fn pump<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        let Stage::Up(conn) = self.stage else { return };
        loop {
            let frame = match self.written.next_frame() {
                Ok(Some(frame)) => frame,
                Ok(None) => return,
                Err(_) => return self.hang_up(conn, io),
            };
            match decode_request(frame) {
                Ok((header, body)) => {
                    if body.has_response() {
                        self.calls.push_back(header.correlation_id);
                    }
                    io.fx.send(conn, Message::Request { version: header.request_api_version, body });
                }
                // A broker closes the connection for anything else that it does not serve.
                Err(error) => match error.kind {
                    DecodeErrorKind::UnsupportedRequest { api_key: 18, correlation_id, .. }
                        if self.calls.is_empty() =>
                    {
                        if let Ok(answer) = encode_unsupported_api_versions(correlation_id) {
                            self.answers.extend_from_slice(&answer);
                            self.wake();
                        }
                    }
                    _ => return self.hang_up(conn, io),
                },
            }
        }
    }

    fn answered(&mut self, version: i16, body: &ResponseBody) {
        if let ResponseBody::Metadata(metadata) = body {
            let mut addresses = self.addresses.borrow_mut();
            for broker in &metadata.brokers {
                addresses.insert(format!("{}:{}", broker.host, broker.port), NodeId(broker.node_id as u32));
            }
        }
        let Some(correlation_id) = self.calls.pop_front() else { return };
        match encode_response(correlation_id, version, body) {
            Ok(frame) => self.answers.extend_from_slice(&frame),
            Err(error) => panic!("a broker's answer cannot be encoded: {error}"),
        }
        self.wake();
    }

    fn hang_up<F: Fx>(&mut self, conn: ConnId, io: &mut ClientIo<'_, F>) {
        io.fx.close(conn);
        self.closed();
    }

    fn closed(&mut self) {
        self.stage = Stage::Closed;
        if let Some(answer) = self.connecting.take() {
            answer.give(Err(ErrorKind::ConnectionRefused.into()));
        }
        self.wake();
    }

    fn wake(&mut self) {
        if let Some(answer) = self.reading.take() {
            answer.give(());
        }
    }
}

impl crate::clients::Core for Core {
    fn client(core: Rc<RefCell<Core>>) -> Client {
        Client::Stream(core)
    }

    fn handle<F: Fx>(&mut self, event: Event<Message, ()>, io: &mut ClientIo<'_, F>) {
        match event {
            Event::Up { conn, .. } if self.stage == Stage::Connecting => {
                self.stage = Stage::Up(conn);
                if let Some(answer) = self.connecting.take() {
                    answer.give(Ok(()));
                }
                self.pump(io);
            }
            Event::Msg { msg: Message::Response { version, body }, .. } => self.answered(version, &body),
            Event::Refused { .. } | Event::Down { .. } => self.closed(),
            _ => {}
        }
    }

    fn work<F: Fx>(&mut self, io: &mut ClientIo<'_, F>) {
        if self.stage == Stage::New {
            self.stage = Stage::Connecting;
            io.fx.connect(self.node, lanes::CLIENT);
        }
        self.pump(io);
    }

    fn close<F: Fx>(&mut self, _: &mut ClientIo<'_, F>) {
        self.stage = Stage::Closed;
    }

    fn is_closed(&self) -> bool {
        // The client may still read what has arrived; the handle has the rest.
        self.stage == Stage::Closed
    }
}
