//! The state of one connection that the core and the connection's task share.

use std::cell::{OnceCell, RefCell};
use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::time::Instant;

use bytes::{Buf, Bytes};
use tokio::sync::Notify;
use tribunal_contract::Caller;
use tribunal_protocol::{ApiKey, Message, ResponseBody, Str, encode_request, encode_response};

use crate::Traffic;
use crate::faults::{Entry, Instead, merge, throttle};
use crate::recording::Vault;
use crate::socket::Socket;

/// The maximum number of bytes of unwritten answers. Beyond it, no further request of the connection is served. So a
/// slow reader delays only itself, and costs at most this and one more answer.
const MAX_UNWRITTEN: usize = 1 << 20;
/// The maximum number of pieces in one write.
const MAX_PIECES: usize = 64;

/// The data to be written to a connection, and the requests on it without an answer.
pub(crate) struct Link {
    state: RefCell<State>,
    /// Notified when the connection's task has something to do.
    pub(crate) wake: Notify,
    /// The client id with which this broker identifies itself to the peer in requests.
    client_id: Str,
    /// The client id and the host of the peer, once it has said who it is.
    caller: OnceCell<(Str, String)>,
}

#[derive(Default)]
struct State {
    out: VecDeque<Bytes>,
    unwritten: usize,
    /// For an inbound connection, the requests being served. For an outbound one, the requests not answered yet.
    calls: VecDeque<Call>,
    next_correlation: i32,
    /// What takes the place of the answer to the request being served.
    instead: Option<Instead>,
    /// Whether a request is held back. Others wait behind it.
    held: bool,
    /// Whether responses are held back.
    muted: bool,
    /// The place of the request being served in the request log.
    logged: Option<Entry>,
    /// The payloads for the stand-ins in answers. `None` if there are no stand-ins, or the peer is a broker.
    vault: Option<Arc<Vault>>,
    /// Who counts the answer to the request being served, and when the request was taken up.
    timed: Option<(Arc<Traffic>, Instant)>,
    closed: bool,
}

/// A request without an answer.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    pub(crate) correlation_id: i32,
    pub(crate) api: ApiKey,
    pub(crate) version: i16,
}

impl Link {
    /// A connection that has sent and received nothing yet.
    pub(crate) fn new(client_id: Str) -> Link {
        Link { state: RefCell::default(), wake: Notify::new(), client_id, caller: OnceCell::new() }
    }

    /// Notes who is at the other end of an accepted connection. Only the first call counts.
    pub(crate) fn introduce(&self, client_id: Option<&Str>, host: String) {
        self.caller.get_or_init(|| (client_id.cloned().unwrap_or_default(), host));
    }

    /// Lets answers have the payloads of records in the place of their stand-ins.
    pub(crate) fn reveal_from(&self, vault: &Arc<Vault>) {
        self.state.borrow_mut().vault.get_or_insert_with(|| vault.clone());
    }

    /// The client at the other end of an accepted connection.
    pub(crate) fn caller(&self) -> Caller<'_> {
        self.caller.get().map(|(name, host)| Caller { name, host }).unwrap_or_default()
    }

    /// Encodes a message and queues it. If its version cannot carry the message, the connection is closed: this is a
    /// bug of the broker, and the peer would wait for ever.
    pub(crate) fn send(&self, msg: Message) {
        let mut state = self.state.borrow_mut();
        let api = msg.api_key();
        let encoded = match msg {
            Message::Request { version, body } => {
                let correlation_id = state.next_correlation;
                state.next_correlation = correlation_id.wrapping_add(1);
                state.calls.push_back(Call { correlation_id, api, version });
                encode_request(correlation_id, Some(&self.client_id), version, &body)
            }
            Message::Response { version, mut body } => {
                let Some(call) = state.calls.pop_front() else { return };
                crate::log_dirs::advertise(&mut body);
                match state.instead.take() {
                    None => {}
                    Some(Instead::Answer(other)) => body = *other,
                    Some(Instead::Merge(errors)) => merge(&mut body, *errors),
                    Some(Instead::Throttle(millis)) => throttle(&mut body, millis),
                    Some(Instead::Close) => {
                        state.closed = true;
                        return self.wake.notify_one();
                    }
                }
                if let Some(Err(error)) = state.vault.as_ref().map(|vault| vault.reveal(&mut body)) {
                    tracing::error!("cannot read the payloads of records from their temporary file: {error}");
                    state.closed = true;
                    return self.wake.notify_one();
                }
                if let Some((traffic, asked)) = state.timed.take() {
                    traffic.note(&body, asked, Instant::now());
                }
                if let Some(entry) = state.logged.take() {
                    entry.responded(&body);
                }
                if let ResponseBody::ApiVersions(versions) = &mut body {
                    tribunal_security::advertise_sasl(versions);
                }
                encode_response(call.correlation_id, version, &body)
            }
        };
        match encoded {
            Ok(frame) => state.push(frame),
            Err(error) => {
                tracing::error!("cannot encode {}: {error}", api.name());
                state.closed = true;
            }
        }
        self.wake.notify_one();
    }

    /// Queues a frame that is not the answer to a served request.
    pub(crate) fn send_frame(&self, frame: Bytes) {
        self.state.borrow_mut().push(frame);
    }

    /// Closes the connection once everything queued is written.
    pub(crate) fn close(&self) {
        self.state.borrow_mut().closed = true;
        self.wake.notify_one();
    }

    /// Closes the connection, and drops what is queued.
    pub(crate) fn abort(&self) {
        *self.state.borrow_mut() = State::default();
        self.close();
    }

    /// Whether this side has closed it.
    pub(crate) fn is_closed(&self) -> bool {
        self.state.borrow().closed
    }

    /// Whether no data waits to be written.
    pub(crate) fn is_empty(&self) -> bool {
        self.state.borrow().out.is_empty()
    }

    /// Whether the next request may be served. As in Kafka, one request is served at a time, so that answers are in
    /// order, and a client that sends without reading blocks only itself.
    pub(crate) fn accepts_request(&self) -> bool {
        let state = self.state.borrow();
        !state.closed && !state.held && state.calls.is_empty() && state.unwritten < MAX_UNWRITTEN
    }

    /// Replaces the answer to the request that will be served next.
    pub(crate) fn replace_answer(&self, instead: Instead) {
        self.state.borrow_mut().instead = Some(instead);
    }

    /// Holds back a request, and with it all later ones, or lets it go.
    pub(crate) fn hold(&self, held: bool) {
        self.state.borrow_mut().held = held;
        self.wake.notify_one();
    }

    /// Holds back responses, or lets them go.
    pub(crate) fn mute(&self, muted: bool) {
        self.state.borrow_mut().muted = muted;
        self.wake.notify_one();
    }

    pub(crate) fn is_muted(&self) -> bool {
        self.state.borrow().muted
    }

    /// Notes where the next response is logged.
    pub(crate) fn log_response(&self, entry: Option<Entry>) {
        self.state.borrow_mut().logged = entry;
    }

    /// Notes that a request is being served and will be answered. `traffic` counts the answer.
    pub(crate) fn serving(&self, call: Call, traffic: Option<&Arc<Traffic>>) {
        let mut state = self.state.borrow_mut();
        state.calls.push_back(call);
        state.timed = traffic.map(|traffic| (traffic.clone(), Instant::now()));
    }

    /// Takes the oldest request without an answer.
    pub(crate) fn answered(&self) -> Option<Call> {
        self.state.borrow_mut().calls.pop_front()
    }

    /// Writes as much as the socket accepts, up to `most` bytes. Returns the number of bytes.
    pub(crate) fn flush(&self, socket: &mut Socket, most: usize) -> io::Result<usize> {
        let mut state = self.state.borrow_mut();
        let mut written = 0;
        while !state.out.is_empty() && written < most {
            let mut pieces = [IoSlice::new(&[]); MAX_PIECES];
            let count = state.out.len().min(MAX_PIECES);
            let mut left = most - written;
            for (piece, bytes) in pieces.iter_mut().zip(&state.out) {
                *piece = IoSlice::new(&bytes[..bytes.len().min(left)]);
                left -= piece.len();
            }
            match socket.try_write(&pieces[..count]) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(n) => {
                    written += n;
                    state.advance(n);
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        Ok(written)
    }
}

impl State {
    fn push(&mut self, frame: Bytes) {
        self.unwritten += frame.len();
        self.out.push_back(frame);
    }

    fn advance(&mut self, mut n: usize) {
        self.unwritten -= n;
        while let Some(front) = self.out.front_mut() {
            if front.len() > n {
                return front.advance(n);
            }
            n -= front.len();
            self.out.pop_front();
        }
    }
}
