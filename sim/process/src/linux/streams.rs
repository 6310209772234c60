//! The caller's side of standard input and of remote connections.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::Processes;
use super::objects::{Address, Name, Peer};
use crate::{Disconnect, Host, Socket, SocketState, Tree};

impl Processes {
    /// Adds bytes to the standard input of a tree.
    pub fn write_input(&mut self, tree: Tree, bytes: &[u8]) {
        self.receive(Socket(self.trees[tree.0].input), bytes);
    }

    /// Ends the standard input of a tree.
    pub fn close_input(&mut self, tree: Tree) {
        self.disconnected(Socket(self.trees[tree.0].input), Disconnect::ByPeer);
    }

    /// The socket of a program that listens at a port.
    fn listener(&mut self, host: Option<Host>, at: SocketAddrV4) -> Option<u64> {
        let bound = self.receiver(self.objects.bound.get(&(false, Name::Port(at.port()), host))?, &Address::Inet(at));
        self.objects.endpoint(bound)?.backlog.as_ref().map(|_| bound)
    }

    /// Whether a program listens at a port.
    pub fn is_listening(&mut self, port: u16) -> bool {
        self.listener(None, SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)).is_some()
    }

    /// Connects the caller to the program that listens at a port.
    pub fn connect_to(&mut self, port: u16) -> Option<Socket> {
        let address = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let listener =
            self.listener(None, address).or_else(|| self.listener(*self.routes.listened.get(&port)?, address))?;
        let [own, source] =
            [port, self.next_port()].map(|port| Address::Inet(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port)));
        self.add_to_backlog(listener, (own, Some(source)), Peer::Remote(Vec::new())).map(Socket)
    }

    /// Completes the attempt of a socket to connect.
    pub fn connected(&mut self, Socket(id): Socket) {
        if let Some(endpoint) = self.objects.endpoint(id)
            && matches!(endpoint.peer, Peer::Connecting)
        {
            endpoint.peer = Peer::Remote(Vec::new());
            self.changed(id);
        }
    }

    /// Ends a connection, or the attempt to make it. What the socket has received can still be read.
    pub fn disconnected(&mut self, Socket(id): Socket, why: Disconnect) {
        if let Some(endpoint) = self.objects.endpoint(id) {
            endpoint.error = match (why, &endpoint.peer) {
                (Disconnect::TimedOut, _) => libc::ETIMEDOUT,
                (Disconnect::ByPeer, Peer::Connecting) => libc::ECONNREFUSED,
                (Disconnect::ByPeer, _) => 0,
            };
            (endpoint.peer, endpoint.has_ended) = (Peer::Gone, true);
            self.changed(id);
        }
    }

    /// Gives a socket bytes from its peer.
    pub fn receive(&mut self, Socket(id): Socket, bytes: &[u8]) {
        if let Some(endpoint) = self.objects.endpoint(id) {
            endpoint.received.extend(bytes);
            self.changed(id);
        }
    }

    /// Empties the send buffer of a socket.
    pub fn take_sent(&mut self, Socket(id): Socket) -> Vec<u8> {
        let Some(endpoint) = self.objects.endpoint(id) else { return Vec::new() };
        let Peer::Remote(sent) = &mut endpoint.peer else { return Vec::new() };
        let sent = std::mem::take(sent);
        if sent.len() >= endpoint.send_buffer {
            self.changed(id);
        }
        sent
    }

    /// Leaves only a few bytes of space in the send buffer of a socket, so that a write is cut short, or restores its size.
    pub fn set_send_buffer_full(&mut self, Socket(id): Socket, is_full: bool) {
        if let Some(endpoint) = self.objects.endpoint(id) {
            endpoint.send_buffer = if is_full { 16 } else { endpoint.usual_send_buffer() };
            self.changed(id);
        }
    }
}

/// For a caller that carries connections as TCP does.
impl Processes {
    /// Gives the attempt of a socket to the program that listens for it on a host. Returns the accepted socket.
    pub fn accept_on(&mut self, host: Host, Socket(caller): Socket) -> Option<Socket> {
        let caller = self.objects.endpoint(caller)?;
        let (Address::Inet(mut source), Address::Inet(own)) = caller.local.clone().zip(caller.remote.clone())? else {
            return None;
        };
        // Servers may admit only `localhost`, so a connection to that name also comes from it.
        let from = self.trees[caller.tree.0].host.filter(|_| !Address::Inet(own).is_local());
        source.set_ip(*from.and_then(|from| self.routes.of_hosts.get(&from)).unwrap_or(&Ipv4Addr::LOCALHOST));
        let listener = self.listener(Some(host), own)?;
        self.add_to_backlog(listener, (Address::Inet(own), Some(Address::Inet(source))), Peer::Remote(Vec::new()))
            .map(Socket)
    }

    /// The state of a socket, unless it is closed. From now on [`Event::Sent`](crate::Event::Sent) also announces changes of that.
    pub fn watch_socket(&mut self, Socket(id): Socket) -> Option<SocketState> {
        let endpoint = self.objects.endpoint(id)?;
        endpoint.is_watched = true;
        Some(SocketState {
            timeouts: endpoint.tcp_options(),
            is_shut: endpoint.is_shut,
            can_receive: endpoint.received.len() < endpoint.receive_buffer(),
        })
    }

    /// Whether a watched socket that has just closed had unread bytes or an `SO_LINGER` of 0, at which Linux sends a reset.
    pub fn has_aborted(&mut self, Socket(id): Socket) -> bool {
        self.objects.aborted.remove(&id)
    }

    /// The peer of a socket sends nothing more. The socket still can.
    pub fn end_receiving(&mut self, Socket(id): Socket) {
        if self.objects.endpoint(id).is_some_and(|endpoint| !std::mem::replace(&mut endpoint.has_ended, true)) {
            self.changed(id);
        }
    }

    /// The peer has reset the connection of a socket, or has refused it.
    pub fn reset(&mut self, socket: Socket) {
        let is_open =
            self.objects.endpoint(socket.0).is_some_and(|one| matches!(one.peer, Peer::Remote(_)) && !one.has_ended);
        self.disconnected(socket, Disconnect::ByPeer);
        if let Some(endpoint) = self.objects.endpoint(socket.0).filter(|_| is_open) {
            endpoint.error = libc::ECONNRESET;
        }
    }
}
