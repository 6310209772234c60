//! An end of a byte stream for Tribunal's own tasks, such as the proxy of a broker.

use std::cell::RefCell;
use std::io::{self, Cursor, ErrorKind};
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tribunal_contract::NodeId;
use tribunal_sim::streams::{StreamEnd, StreamState, TcpTimeouts};

use crate::Hosts;

thread_local! {
    /// Sockets of real time must be `Send`, so a connection cannot hold its hosts.
    static CURRENT: RefCell<Weak<RefCell<Hosts>>> = const { RefCell::new(Weak::new()) };
}

fn with<T>(act: impl FnOnce(&mut Hosts) -> T) -> io::Result<T> {
    let hosts = CURRENT.with_borrow(Weak::upgrade).ok_or(ErrorKind::NotConnected)?;
    Ok(act(&mut hosts.borrow_mut()))
}

impl Hosts {
    /// Makes these the hosts of this thread's connections.
    pub fn install(self) -> Rc<RefCell<Hosts>> {
        let hosts = Rc::new(RefCell::new(self));
        CURRENT.set(Rc::downgrade(&hosts));
        hosts
    }

    /// Whether a connection of this thread's hosts still waits for TCP's retransmission timer, although its cut has healed.
    pub fn are_backing_off() -> bool {
        with(|hosts| hosts.streams.is_backing_off()).unwrap_or(false)
    }
}

/// Dropping it closes the connection, or refuses the attempt to make it.
pub struct Connection {
    end: StreamEnd,
    unread: Cursor<Vec<u8>>,
}

impl Connection {
    /// Takes an end over.
    pub fn at(end: StreamEnd) -> Connection {
        _ = with(|hosts| hosts.wakers.insert(end, Waker::noop().clone()));
        Connection { end, unread: Cursor::default() }
    }

    /// Accepts the connection attempt that has arrived at this end.
    pub fn accept(&self) {
        let options = TcpTimeouts { follows_network: true, ..TcpTimeouts::default() };
        _ = with(|hosts| {
            hosts.streams.accept(self.end);
            hosts.streams.set_timeouts(self.end, options);
        });
    }

    /// Connects a node to a port of a broker.
    ///
    /// # Errors
    /// If the attempt is refused or gets no answer.
    pub async fn open(from: NodeId, broker: NodeId, port: u16) -> io::Result<Connection> {
        let own =
            Connection::at(with(|hosts| hosts.attempt((from, Arc::new(0)), hosts.streams.address(broker), port))?);
        std::future::poll_fn(|cx| own.poll_while(StreamState::Opening, cx)).await?;
        with(|hosts| hosts.streams.set_timeouts(own.end, hosts.with_keep_alive(Default::default())))?;
        Ok(own)
    }

    fn poll_while(&self, waiting: StreamState, cx: &Context<'_>) -> Poll<io::Result<()>> {
        with(|hosts| match hosts.streams.state(self.end) {
            state if state == waiting => {
                hosts.wakers.entry(self.end).and_modify(|waker| waker.clone_from(cx.waker()));
                Poll::Pending
            }
            StreamState::Ended | StreamState::Open => Poll::Ready(Ok(())),
            StreamState::TimedOut => Poll::Ready(Err(ErrorKind::TimedOut.into())),
            _ => Poll::Ready(Err(ErrorKind::ConnectionReset.into())),
        })?
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // A panic may have left the hosts borrowed.
        if !std::thread::panicking() {
            _ = with(|hosts| {
                hosts.wakers.remove(&self.end);
                hosts.attempts.remove(&self.end.peer());
                hosts.streams.close(self.end);
            });
        }
    }
}

impl AsyncRead for Connection {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.position() == self.unread.get_ref().len() as u64 {
            self.unread = Cursor::new(with(|hosts| hosts.streams.read(self.end))?);
        }
        match self.unread.get_ref().is_empty() {
            true => self.poll_while(StreamState::Open, cx),
            false => Pin::new(&mut self.unread).poll_read(cx, buffer),
        }
    }
}

/// A write never waits, because Kafka's protocol limits what is under way.
impl AsyncWrite for Connection {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Poll::Ready(with(|hosts| hosts.streams.write(self.end, bytes.to_vec())).map(|()| bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(with(|hosts| hosts.streams.shut_down(self.end)))
    }
}
