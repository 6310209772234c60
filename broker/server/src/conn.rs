//! The task of one connection: it reads and writes frames.

use std::io;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use tokio::io::Interest;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tribunal_contract::{ConnId, Event, Lane, NodeId};
use tribunal_protocol::{
    DecodeError, DecodeErrorKind, Frames, Message, decode_request_with, decode_response,
    encode_unsupported_api_versions,
};
use tribunal_security::{UNEXPECTED_TLS, refuse_sasl, warn_refused};

use crate::budget::{Budget, Share};
use crate::core::Core;
use crate::faults::{End, Wire};
use crate::inject::Connection;
use crate::link::{Call, Link};
use crate::login::{admit, refused};
use crate::peers::{Callers, lane_of};
use crate::socket::Socket;

/// The maximum number of bytes that are read ahead of the request being served, unless a single frame is larger.
const READ_AHEAD: usize = 64 << 10;
/// The size of a connection's first reads, in bytes. It is small because many connections never send much.
const FIRST_READ: usize = 4 << 10;

/// The limits of every connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    /// `socket.request.max.bytes`, in bytes. A longer frame closes its connection.
    pub(crate) max_frame: usize,
    /// `connections.max.idle.ms`. A connection is closed when no bytes have moved on it for this time.
    pub(crate) idle: Duration,
    /// `unstable.api.versions.enable`. Without it a version that may still change closes its connection.
    pub(crate) unstable: bool,
}

/// The reason that a connection ends.
#[derive(Debug)]
enum Ended {
    /// The peer closed it, or the network failed.
    Io(io::Error),
    /// The peer sent bytes that are not a valid frame.
    Decode(DecodeError),
    /// The peer sent a valid frame that is not allowed at this point.
    Protocol(&'static str),
    /// No bytes moved for too long.
    Idle,
    /// A fault of the network.
    Reset,
}

impl From<io::Error> for Ended {
    fn from(error: io::Error) -> Ended {
        Ended::Io(error)
    }
}

impl From<DecodeError> for Ended {
    fn from(error: DecodeError) -> Ended {
        Ended::Decode(error)
    }
}

/// Serves a connection that a client or a peer has opened, until the connection ends.
pub(crate) async fn serve_inbound(core: Rc<Core>, callers: Rc<Callers>, stream: TcpStream, limits: Limits) {
    let link = Rc::new(Link::new(callers.client_id(Lane(0))));
    // As Kafka writes an address without a name.
    let host = stream.peer_addr().map(|address| format!("/{}", address.ip().to_canonical())).unwrap_or_default();
    let (mut socket, mut wire) = match admit(&core, &callers, stream, limits).await {
        Ok(admitted) => admitted,
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return refused(&host, error),
        Err(error) => return tracing::debug!("a connection ended during its handshake: {error}"),
    };
    let mut inbound = Inbound {
        core: &core,
        callers: &callers,
        link: &link,
        host,
        conn: None,
        early: None,
        late: None,
        unstable: limits.unstable,
    };
    let share = callers.unfinished.share();
    let ended = run(&core, &link, &mut socket, limits, share, &mut wire, &mut inbound).await;
    let conn = inbound.conn;
    if let Err(ended) = ended {
        match ended {
            Ended::Io(error) => tracing::trace!("connection ended: {error}"),
            Ended::Idle => tracing::debug!("an idle connection is closed"),
            Ended::Reset => tracing::debug!("a connection is reset by a fault"),
            // The first bytes of a TLS handshake, read as a length.
            Ended::Decode(DecodeError { kind: DecodeErrorKind::FrameTooLarge { len }, .. }) if len >> 16 == 0x1603 => {
                refused(&inbound.host, UNEXPECTED_TLS)
            }
            Ended::Decode(error) => tracing::debug!("a connection is closed: {error}"),
            Ended::Protocol(why) => tracing::debug!("a connection is closed: {why}"),
        }
    }
    if let Some(late) = inbound.late {
        drop(socket);
        let _ = late.await;
    }
    if let Some(conn) = conn {
        core.down(conn, conn.initiator);
        callers.gone(conn);
    }
}

/// Connects to a peer and carries the calls of one lane, until the connection ends.
pub(crate) async fn serve_outbound(core: Rc<Core>, callers: Rc<Callers>, peer: NodeId, lane: Lane, timeout: Duration) {
    let (me, them) = (callers.me.0 as i32, peer.0 as i32);
    let connected = match callers.address(peer) {
        Some(address) => {
            let connecting = async {
                callers.network.opened(End::Broker(me), End::Broker(them)).await;
                TcpStream::connect(address).await
            };
            tokio::time::timeout(timeout, connecting).await
        }
        None => Ok(Err(io::ErrorKind::AddrNotAvailable.into())),
    };
    let stream = match connected {
        Ok(Ok(stream)) => stream,
        Ok(Err(error)) => {
            tracing::trace!(?peer, "cannot connect: {error}");
            return core.step(Event::Refused { peer, lane });
        }
        Err(_) => return core.step(Event::Refused { peer, lane }),
    };
    let port = stream.local_addr().map_or(0, |address| address.port());
    callers.network.dialled(port, End::Broker(them), me);
    let (connector, address) = (callers.security.connector(), callers.address(peer).unwrap_or_default());
    let secured = tokio::time::timeout(timeout, connector.secure(stream, address)).await;
    let mut socket = match secured.unwrap_or_else(|late| Err(late.into())) {
        Ok(stream) => Socket::from(stream),
        Err(error) => {
            if error.kind() == io::ErrorKind::PermissionDenied {
                warn_refused(format!("cannot connect to broker {them} at {address}: {error}"));
            }
            callers.network.hung_up(port, End::Broker(them));
            return core.step(Event::Refused { peer, lane });
        }
    };
    let conn = callers.outgoing(peer, lane);
    let link = Rc::new(Link::new(callers.client_id(lane)));
    core.up(conn, peer, false, link.clone());
    let mut outbound = Outbound { core: &core, link: &link, conn };
    // The size of a peer's answers is bounded by the requests, and a lane may be quiet for any time.
    let limits = Limits { max_frame: i32::MAX as usize, idle: Duration::MAX, unstable: false };
    let answers = Budget::new(usize::MAX);
    let mut wire = Wire::dialled(&callers.network, me, them);
    if let Err(Ended::Decode(error)) =
        run(&core, &link, &mut socket, limits, answers.share(), &mut wire, &mut outbound).await
    {
        tracing::warn!(?peer, "cannot read a broker's answer: {error}");
    }
    callers.network.hung_up(port, End::Broker(them));
    core.down(conn, peer);
}

/// The handling of a connection's frames.
trait Handler {
    /// Whether the next frame may be handled now.
    fn accepts(&self) -> bool;
    /// A frame that was put off. It comes before all others.
    fn put_off(&mut self) -> Option<Bytes> {
        None
    }
    /// Handles a frame.
    fn frame(&mut self, frame: Bytes, wire: &mut Wire) -> Result<(), Ended>;
}

struct Inbound<'a> {
    core: &'a Rc<Core>,
    callers: &'a Callers,
    link: &'a Rc<Link>,
    /// The address that the peer calls from.
    host: String,
    /// The connection's id. `None` before the first request, which tells who the peer is.
    conn: Option<ConnId>,
    /// The first request of a client, while it waits for the broker to start.
    early: Option<Bytes>,
    /// The task that delivers a request after the connection has ended.
    late: Option<tokio::task::JoinHandle<()>>,
    /// Whether versions that may still change are served.
    unstable: bool,
}

impl Handler for Inbound<'_> {
    fn accepts(&self) -> bool {
        self.link.accepts_request()
    }

    fn put_off(&mut self) -> Option<Bytes> {
        self.early.take()
    }

    fn frame(&mut self, frame: Bytes, wire: &mut Wire) -> Result<(), Ended> {
        if let Some(response) = refuse_sasl(&frame) {
            if self.callers.security.users.is_none() {
                let remedy = format!(
                    "start with --sasl-users FILE, or set security.protocol={}",
                    self.callers.security.protocol()
                );
                refused(&self.host, format_args!("it uses SASL, and this listener does not: {remedy} in the client"));
            }
            self.link.send_frame(response);
            return Ok(());
        }
        let first = (self.conn.is_none() && frame.len() <= FIRST_READ).then(|| frame.clone());
        if let Some(response) = self.core.look(|broker| crate::log_dirs::respond(&frame, broker)) {
            self.link.send_frame(response);
            return Ok(());
        }
        let (header, mut body) = match decode_request_with(frame, self.unstable) {
            Ok(request) => request,
            Err(error) => {
                let correlation_id = error.unsupported_api_versions().ok_or(error)?;
                let answer = encode_unsupported_api_versions(correlation_id);
                self.link.send_frame(answer.map_err(|_| Ended::Protocol("no answer to an unknown version"))?);
                return Ok(());
            }
        };
        let conn = match self.conn {
            Some(conn) => conn,
            None => {
                let conn = self.callers.incoming(header.client_id.as_ref());
                self.conn = Some(conn);
                self.link.introduce(header.client_id.as_ref(), self.host.clone());
                self.core.up(conn, conn.initiator, true, self.link.clone());
                conn
            }
        };
        let (api, version) = (body.api_key(), header.request_api_version);
        if lane_of(conn).is_none() && !tribunal_core::serves_clients(api) {
            return Err(Ended::Protocol("a request that only brokers may send"));
        }
        // While the broker starts, its metadata may be old or empty, and a client would be told that its topics do not
        // exist. It turns to another broker, or waits if there is none.
        if lane_of(conn).is_none() && self.core.is_starting() {
            let first = first.filter(|_| !self.callers.network.has_others.load(Ordering::Relaxed));
            self.early = Some(first.ok_or(Ended::Protocol("a client connected before this broker serves"))?);
            self.wait_for_start();
            return Ok(());
        }
        if let Some(vault) = self.callers.vault.as_ref().filter(|_| lane_of(conn).is_none()) {
            self.link.reveal_from(vault);
            vault.hide(&mut body).inspect_err(|error| {
                tracing::error!("cannot write the payloads of records to their temporary file: {error}");
            })?;
        }
        crate::settings::warn_of_ignored(&body);
        // A produce with `acks=0` gets no answer.
        let answered = body.has_response();
        if answered {
            let traffic = self.callers.network.traffic.get().filter(|_| lane_of(conn).is_none());
            self.link.serving(Call { correlation_id: header.correlation_id, api, version }, traffic);
        }
        let verdict = match lane_of(conn) {
            None => {
                let name = |id| self.core.look(|broker| Some(broker.image()?.topic(id)?.name.clone()));
                let (entry, hit) = wire.decide(header.client_id.as_ref(), version, &body, &name);
                self.link.log_response(entry);
                hit
            }
            Some(_) => None,
        };
        let msg = Message::Request { version, body };
        match verdict {
            None => self.core.step(Event::Msg { conn, peer: conn.initiator, msg }),
            Some(hit) => {
                let (core, link, network) = (self.core.clone(), self.link.clone(), self.callers.network.clone());
                self.late = Connection { core, link, network, conn }.inject(hit, answered, msg);
            }
        }
        Ok(())
    }
}

impl Inbound<'_> {
    /// Holds the connection until the broker serves. A broker that was killed must first outlast its old session, and
    /// kafka-python gives up on a broker that accepts connections and closes them.
    fn wait_for_start(&self) {
        let session = self.core.look(|broker| broker.config().session_timeout);
        let (started, link) = (self.core.started(), self.link.clone());
        link.hold(true);
        tokio::task::spawn_local(async move {
            // After that time the connection is closed.
            let _ = tokio::time::timeout(2 * Duration::from_nanos(session.as_nanos()), started).await;
            link.hold(false);
        });
    }
}

struct Outbound<'a> {
    core: &'a Core,
    link: &'a Link,
    conn: ConnId,
}

impl Handler for Outbound<'_> {
    fn accepts(&self) -> bool {
        !self.link.is_closed()
    }

    fn frame(&mut self, frame: Bytes, _: &mut Wire) -> Result<(), Ended> {
        let Some(Call { correlation_id, api, version }) = self.link.answered() else {
            return Err(Ended::Protocol("an answer without a request"));
        };
        let (header, body) = decode_response(frame, api, version)?;
        if header.correlation_id != correlation_id {
            return Err(Ended::Protocol("an answer to another request"));
        }
        let msg = Message::Response { version, body };
        self.core.step(Event::Msg { conn: self.conn, peer: self.conn.acceptor, msg });
        Ok(())
    }
}

/// Reads and writes until the connection ends. `Ok` means that this side has closed it.
async fn run(
    core: &Core,
    link: &Link,
    socket: &mut Socket,
    limits: Limits,
    mut share: Share<'_>,
    wire: &mut Wire,
    handler: &mut impl Handler,
) -> Result<(), Ended> {
    let mut frames = Frames::new(limits.max_frame);
    socket.take_buffered(frames.received())?;
    let mut chunk = FIRST_READ;
    let mut moved = Instant::now();
    let idle = tokio::time::sleep(limits.idle.min(Duration::from_secs(1 << 30)));
    tokio::pin!(idle);
    loop {
        if !wire.is_whole() {
            // The peer gets a reset and not an orderly end. If that cannot be arranged, it notices anyway.
            let _ = socket.tcp.set_zero_linger();
            return Err(Ended::Reset);
        }
        wire.take_in(&mut frames)?;
        let mut whole_waits = false;
        loop {
            if !handler.accepts() {
                whole_waits = true;
                break;
            }
            if let Some(frame) = handler.put_off() {
                handler.frame(frame, wire)?;
                continue;
            }
            match wire.next_frame(&mut frames)? {
                Some(frame) => handler.frame(frame, wire)?,
                None => break,
            }
        }
        if !share.hold(frames.received().len().saturating_sub(READ_AHEAD)) {
            return Err(Ended::Protocol("too many incomplete requests at once"));
        }
        if !link.is_empty() && !core.end_turn() {
            return Ok(());
        }
        let sends = if link.is_muted() { 0 } else { wire.sends() };
        let sent = link.flush(socket, sends)?;
        let is_flushed = socket.flush()?;
        if sent > 0 {
            wire.sent(sent);
            share.moves(sent);
            moved = Instant::now();
            if whole_waits && handler.accepts() {
                continue;
            }
        }
        if link.is_closed() && link.is_empty() && is_flushed {
            socket.notify_close();
            return Ok(());
        }
        // While a request is served, only a limited amount is read ahead.
        let reads = !link.is_closed() && (!whole_waits || frames.received().len() < READ_AHEAD) && wire.receives();
        let interest = match (reads, !is_flushed || (sends > 0 && !link.is_empty())) {
            (true, true) => Some(Interest::READABLE | Interest::WRITABLE),
            (true, false) => Some(Interest::READABLE),
            (false, true) => Some(Interest::WRITABLE),
            (false, false) => None,
        };
        tokio::select! {
            ready = socket.tcp.ready(interest.unwrap_or(Interest::ERROR)), if interest.is_some() => {
                if ready?.is_readable() && reads && wire.lets_read() {
                    let received = read(socket, &mut frames, &mut chunk)?;
                    if received > 0 {
                        share.moves(received);
                        moved = Instant::now();
                    }
                }
            }
            () = link.wake.notified() => {}
            () = wire.changed(!whole_waits) => {}
            () = &mut idle => {
                let until = moved + limits.idle;
                if until <= Instant::now() {
                    socket.notify_close();
                    return Err(Ended::Idle);
                }
                idle.as_mut().reset(until);
            }
        }
    }
}

/// Reads once, in pieces that grow with the traffic. Returns the number of bytes read.
fn read(socket: &mut Socket, frames: &mut Frames, chunk: &mut usize) -> io::Result<usize> {
    let received = frames.received();
    received.reserve(*chunk);
    match socket.try_read(received) {
        Ok(0) => Err(io::ErrorKind::UnexpectedEof.into()),
        Ok(n) => {
            if n >= *chunk {
                *chunk = (*chunk * 4).min(1 << 20);
            }
            Ok(n)
        }
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
        Err(error) => Err(error),
    }
}
