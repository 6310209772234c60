//! Connections between Tribunal and a simulated process, past the network: for the proxy and the polls of a broker, and for test helpers.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tribunal_contract::{NodeId, SortedMap};
use tribunal_process::{Disconnect, Resumable, Socket};

use crate::Hosts;
use crate::programs::{Programs, programs};

/// The state of each [`Stream`].
#[derive(Default)]
pub(crate) struct Streams {
    open: SortedMap<Socket, State>,
    /// The nodes whose bytes stay in their send buffers.
    blocked: Vec<NodeId>,
}

struct State {
    /// The node of the process.
    node: NodeId,
    unread: VecDeque<u8>,
    has_closed: bool,
    reader: Option<Waker>,
}

impl Streams {
    /// A socket has new bytes, or with `rest` its last ones.
    pub(crate) fn sent(&mut self, socket: Socket, rest: Option<Vec<u8>>) {
        let Some(state) = self.open.get_mut(&socket) else { return };
        state.has_closed |= rest.is_some();
        state.unread.extend(rest.unwrap_or_default());
        state.reader.take().into_iter().for_each(Waker::wake);
    }

    /// Takes up a change of the faults.
    pub(crate) fn review(&mut self, hosts: &Hosts, processes: &mut Resumable) {
        let full =
            hosts.faulty_nodes().into_iter().filter(|node| hosts.faults_of(*node).any(|fault| fault.full_send_buffer));
        let before = std::mem::replace(&mut self.blocked, full.collect());
        for (socket, state) in &mut self.open {
            let is_blocked = self.blocked.contains(&state.node);
            if is_blocked != before.contains(&state.node) {
                processes.set_send_buffer_full(*socket, is_blocked);
                state.reader.take().into_iter().for_each(Waker::wake);
            }
        }
    }
}

/// Our end of a connection with a simulated process. Dropping it closes the connection.
pub struct Stream(Socket);

impl Stream {
    pub(crate) fn new(socket: Socket, node: NodeId) -> Stream {
        let programs = programs();
        let streams = &mut *programs.streams.borrow_mut();
        streams.open.insert(socket, State { node, unread: VecDeque::new(), has_closed: false, reader: None });
        if streams.blocked.contains(&node) {
            programs.change(|processes| processes.set_send_buffer_full(socket, true));
        }
        Stream(socket)
    }

    /// Connects to the process of a node, if it listens at this port.
    pub fn connect(node: NodeId, port: u16) -> Option<Stream> {
        Some(Stream::new(programs().change(|processes| processes.connect_to(port))?, node))
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        if let Some(programs) =
            Programs::current().filter(|all| all.streams.borrow_mut().open.remove(&self.0).is_some())
        {
            programs.change(|processes| processes.disconnected(self.0, Disconnect::ByPeer));
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let programs = programs();
        let Streams { open, blocked } = &mut *programs.streams.borrow_mut();
        let state = open.get_mut(&self.0).expect("it stays until it is dropped");
        if state.unread.is_empty() && !blocked.contains(&state.node) {
            state.unread = programs.processes.borrow_mut().take_sent(self.0).into();
            // The process may be waiting for space.
            programs.have_news.update(|have| have || !state.unread.is_empty());
        }
        if state.unread.is_empty() && !state.has_closed {
            state.reader = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let first = state.unread.as_slices().0;
        let length = first.len().min(buffer.remaining());
        buffer.put_slice(&first[..length]);
        state.unread.drain(..length);
        Poll::Ready(Ok(()))
    }
}

/// A write never waits, because the proxy gives a broker one request at a time, and a client only what it has asked for.
impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        programs().change(|processes| processes.receive(self.0, bytes));
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
