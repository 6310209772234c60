//! Sockets: their addresses and connections. There is IPv4 and there are Unix sockets, as on a machine without IPv6.

use std::net::{Ipv4Addr, SocketAddrV4};

use libc::{AF_INET, AF_UNIX, EINVAL, ENOTCONN};
use tribunal_contract::Span;

use super::Halt::{self, Fails};
use super::options::CREDENTIALS;
use super::{Buffer, Reply, int};
use crate::linux::Processes;
use crate::linux::objects::{Address, Endpoint, Family, Kind, Peer};
use crate::linux::schedule::Timer;
use crate::{Event, Socket};

const FIRST_PORT: u32 = 32_768;
const PORTS: u32 = 28_000;

impl Address {
    /// Whether it is a path, or an address of `localhost`.
    pub(in crate::linux) fn is_local(&self) -> bool {
        !matches!(self, Address::Inet(address) if !address.ip().is_loopback() && !address.ip().is_unspecified())
    }

    fn encode(&self) -> Vec<u8> {
        match self {
            Address::Inet(address) => {
                [&(AF_INET as u16).to_ne_bytes()[..], &address.port().to_be_bytes(), &address.ip().octets(), &[0; 8]]
                    .concat()
            }
            Address::Unix(name) => {
                let end = name.first().filter(|first| **first != 0).map(|_| 0);
                (AF_UNIX as u16).to_ne_bytes().into_iter().chain(name.iter().copied()).chain(end).collect()
            }
        }
    }
}

impl Endpoint {
    /// The address of a socket that has none.
    pub(super) fn unnamed(&self) -> Address {
        match self.family {
            Family::Inet => Address::Inet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0)),
            _ => Address::Unix(Vec::new()),
        }
    }

    /// Whether it may be bound to an address whose port another socket has.
    fn can_share(&self, address: &Address, other: &Endpoint) -> bool {
        let (Address::Inet(own), Some(Address::Inet(taken))) = (address, &other.local) else { return false };
        let both = |name| [self, other].iter().all(|one| one.number(libc::SOL_SOCKET, name).is_some());
        own != taken && !own.ip().is_unspecified() && !taken.ip().is_unspecified()
            || both(libc::SO_REUSEPORT)
            || both(libc::SO_REUSEADDR) && self.datagrams.is_some()
    }
}

impl Processes {
    /// Reads a `struct sockaddr`. `None` for `AF_UNSPEC`.
    pub(super) fn load_address(&mut self, (address, length): Buffer) -> Result<Option<Address>, Halt> {
        let bytes = self.load(address, u64::from(length as u32).min(128))?;
        let (family, rest) = bytes.split_first_chunk().ok_or(Fails(EINVAL))?;
        Ok(Some(match (u16::from_ne_bytes(*family).into(), rest) {
            (libc::AF_UNSPEC, _) => return Ok(None),
            (AF_INET, &[high, low, a, b, c, d, ..]) => {
                Address::Inet(SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), u16::from_be_bytes([high, low])))
            }
            (AF_UNIX, [0, ..]) => Address::Unix(rest.to_vec()),
            (AF_UNIX, _) => Address::Unix(rest.iter().copied().take_while(|byte| *byte != 0).collect()),
            _ => return Err(Fails(libc::EAFNOSUPPORT)),
        }))
    }

    /// Stores a value at the first address, and its length at the second, which has the length of the space before.
    pub(super) fn store_with_length(&mut self, (to, length): (u64, u64), value: &[u8]) -> Reply {
        if to == 0 {
            return Ok(0);
        }
        let space = int(&self.load(length, 4)?, 0).max(0);
        self.scatter(&[(to, space as u64)], value)?;
        self.store_bytes(length, &(value.len() as i32).to_ne_bytes())
    }

    pub(super) fn store_address(&mut self, to: (u64, u64), address: Option<&Address>) -> Reply {
        self.store_with_length(to, &address.map(Address::encode).unwrap_or_default())
    }

    fn new_socket(&mut self, family: Family, kind: i32) -> Result<Endpoint, Halt> {
        let datagrams = match kind & 0xf {
            libc::SOCK_STREAM | libc::SOCK_SEQPACKET => None,
            libc::SOCK_DGRAM => Some(Default::default()),
            _ => return Err(Fails(libc::EPERM)),
        };
        let keeps_messages = kind & 0xf == libc::SOCK_SEQPACKET;
        let mut endpoint =
            Endpoint { datagrams, keeps_messages, ..Endpoint::new(self.thread().tree, family, Peer::None) };
        // Until it connects, it has the credentials that its peer will get.
        if family == Family::Unix {
            let (user, group) = self.visible_ids();
            endpoint
                .options
                .insert(CREDENTIALS, [self.thread().process as u32, user, group].map(u32::to_ne_bytes).concat());
        }
        Ok(endpoint)
    }

    pub(in crate::linux) fn socket(&mut self, family: i32, kind: i32) -> Reply {
        let endpoint = match family {
            AF_INET => self.new_socket(Family::Inet, kind)?,
            AF_UNIX => self.new_socket(Family::Unix, kind)?,
            libc::AF_NETLINK => self.new_socket(Family::Netlink, libc::SOCK_DGRAM)?,
            _ => return self.free(Err(Fails(libc::EAFNOSUPPORT))),
        };
        self.open_object(Kind::Endpoint(Box::new(endpoint)), kind)
    }

    pub(in crate::linux) fn socketpair(&mut self, kind: i32, to: u64) -> Reply {
        let ends = [self.new_socket(Family::Unix, kind)?, self.new_socket(Family::Unix, kind)?];
        self.open_pair(ends, to, kind)
    }

    pub(in crate::linux) fn next_port(&mut self) -> u16 {
        self.objects.ports += 1;
        (FIRST_PORT + self.objects.ports % PORTS) as u16
    }

    /// Gives a socket an address. Port 0 stands for the next free one.
    fn take_address(&mut self, id: u64, mut address: Address) -> Reply {
        let is_datagram = self.objects.endpoint(id).is_some_and(|endpoint| endpoint.datagrams.is_some());
        if let Address::Inet(any) = address.clone()
            && any.port() == 0
        {
            for _ in 0..PORTS {
                address = Address::Inet(SocketAddrV4::new(*any.ip(), self.next_port()));
                let key = self.binding(is_datagram, &address);
                if !self.objects.bound.contains_key(&key) {
                    break;
                }
            }
        }
        let key = self.binding(is_datagram, &address);
        let shares = |other: &u64| matches!((&self.objects[id].kind, &self.objects[*other].kind), (Kind::Endpoint(own), Kind::Endpoint(other)) if own.can_share(&address, other));
        if !self.objects.bound.get(&key).into_iter().flatten().all(shares) {
            return Err(Fails(libc::EADDRINUSE));
        }
        self.objects.bound.entry(key).or_default().push(id);
        if let Some(endpoint) = self.objects.endpoint(id) {
            endpoint.local = Some(address);
        }
        Ok(0)
    }

    /// Gives an IPv4 socket a port, unless it has one. Returns its address as a peer sees it.
    pub(super) fn source_address(&mut self, id: u64) -> Result<Option<Address>, Halt> {
        if self.objects.endpoint(id).is_some_and(|endpoint| endpoint.family == Family::Inet && endpoint.local.is_none())
        {
            self.take_address(id, Address::Inet(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)))?;
        }
        Ok(self.objects.endpoint(id).and_then(|endpoint| endpoint.local.clone()).map(|address| match address {
            Address::Inet(any) if any.ip().is_unspecified() => {
                Address::Inet(SocketAddrV4::new(Ipv4Addr::LOCALHOST, any.port()))
            }
            address => address,
        }))
    }

    pub(in crate::linux) fn bind(&mut self, fd: i32, address: Buffer) -> Reply {
        let (id, endpoint) = self.endpoint_of(fd)?;
        match (endpoint.family, endpoint.local.is_some()) {
            (Family::Netlink, _) => return Ok(0),
            (_, true) => return Err(Fails(EINVAL)),
            _ => {}
        }
        let address = match self.load_address(address)?.ok_or(Fails(EINVAL))? {
            Address::Unix(name) if name.is_empty() => Address::Unix(format!("\0{:05x}", self.next_port()).into_bytes()),
            Address::Inet(asked) => Address::Inet(self.bound_through_alias(asked)),
            given => given,
        };
        if let Address::Unix(path) = &address
            && path.first().is_some_and(|first| *first != 0)
        {
            // Programs look for the file, change its mode and remove it.
            let real = self.real_path(path)?.unwrap_or_else(|| path.clone());
            let (name, mode) = (self.page.put(0, &real), u64::from(libc::S_IFSOCK | 0o777));
            let made = self.inject(libc::SYS_mknodat, [libc::AT_FDCWD as u64, name, mode, 0, 0, 0]);
            made.map_err(|halt| if halt == Fails(libc::EEXIST) { Fails(libc::EADDRINUSE) } else { halt })?;
            let new = self.seen_from_here(libc::AT_FDCWD as u64, &real);
            self.files.inodes.note_new_at(&new);
            let (_, name, _) = self.binding(false, &address);
            self.objects.bound.retain(|(_, known, _), _| *known != name);
        }
        self.take_address(id, address)
    }

    pub(in crate::linux) fn listen(&mut self, fd: i32) -> Reply {
        let (id, endpoint) = self.endpoint_of(fd)?;
        endpoint.backlog.get_or_insert_default();
        if let (Some(Address::Inet(own)), host) = (self.source_address(id)?, self.host_of_ports()) {
            self.routes.listened.insert(own.port(), host);
        }
        Ok(0)
    }

    pub(in crate::linux) fn accept(&mut self, fd: i32, address: (u64, u64), flags: i32) -> Reply {
        let (id, listener) = self.endpoint_of(fd)?;
        let timeout = listener.timeout(libc::SO_RCVTIMEO);
        let Kind::Endpoint(listener) = &self.objects[id].kind else { return Err(Fails(EINVAL)) };
        let place = self.objects.acceptable(listener.backlog.as_ref().ok_or(Fails(EINVAL))?);
        let Some(accepted) = place.and_then(|place| self.objects.endpoint(id)?.backlog.as_mut()?.remove(place)) else {
            return self.wait_on(id, 0, timeout);
        };
        let peer =
            self.objects.endpoint(accepted).map(|endpoint| endpoint.remote.clone().unwrap_or(endpoint.unnamed()));
        let fd = self.open_existing(accepted, flags)?;
        self.store_address(address, peer.as_ref()).map(|_| fd)
    }

    pub(in crate::linux) fn connect(&mut self, fd: i32, address: Buffer) -> Reply {
        let (mut address, has_waited) = (self.load_address(address)?, self.call().has_waited);
        if let Some(Address::Inet(to)) = &mut address {
            // Linux takes 0.0.0.0 for this host.
            if to.ip().is_unspecified() {
                to.set_ip(std::net::Ipv4Addr::LOCALHOST);
            }
            *to = self.without_alias(*to);
        }
        let carried = if let Some(Address::Inet(to)) = address { self.carried_to(to) } else { None };
        let (id, endpoint) = self.endpoint_of(fd)?;
        let (tree, timeout) = (endpoint.tree, endpoint.timeout(libc::SO_SNDTIMEO));
        if endpoint.datagrams.is_some() && endpoint.family != Family::Unix {
            endpoint.remote = address;
            return self.source_address(id).map(|_| 0);
        }
        let is_new = matches!(endpoint.peer, Peer::None);
        match (std::mem::take(&mut endpoint.error), &endpoint.peer, address) {
            (0, Peer::Connecting, _) => {}
            (0, Peer::None, Some(Address::Inet(address))) if let Some(to) = carried => {
                self.source_address(id)?;
                let endpoint = self.endpoint_of(fd)?.1;
                (endpoint.peer, endpoint.remote) = (Peer::Connecting, Some(Address::Inet(address)));
                self.see_connection(to);
                self.announce(Event::Connecting(tree, Socket(id), to));
            }
            (0, Peer::None, Some(address)) => {
                let is_in_progress =
                    matches!(address, Address::Inet(_)) && self.objects[id].is_nonblocking && !self.is_sealed();
                return self.connect_at_once(id, address).and(if is_in_progress {
                    Err(Fails(libc::EINPROGRESS))
                } else {
                    Ok(0)
                });
            }
            (0, Peer::None, None) => return Err(Fails(EINVAL)),
            (0, ..) => return if has_waited { Ok(0) } else { Err(Fails(libc::EISCONN)) },
            (error, ..) => return Err(Fails(error)),
        }
        match self.wait_on(id, 0, timeout) {
            Err(Fails(libc::EAGAIN)) => {
                Err(Fails(if is_new || has_waited { libc::EINPROGRESS } else { libc::EALREADY }))
            }
            reply => reply,
        }
    }

    /// Connects to a program of the run, or else to a server outside it.
    /// The TCP address that a `connect` with these registers is for.
    pub(in crate::linux) fn server_of_call(&mut self, entry: &crate::linux::x86_64::Registers) -> Option<SocketAddrV4> {
        let [fd, address, length, ..] = entry.arguments();
        self.endpoint_of(fd as i32).ok().filter(|(_, endpoint)| endpoint.datagrams.is_none())?;
        if let Ok(Some(Address::Inet(to))) = self.load_address((address, length)) { Some(to) } else { None }
    }

    fn connect_at_once(&mut self, id: u64, address: Address) -> Reply {
        let source = self.source_address(id)?;
        let is_datagram = self.objects.endpoint(id).is_some_and(|endpoint| endpoint.datagrams.is_some());
        let peer = match self.bound_at(is_datagram, &address).map(|(_, socket)| socket) {
            Some(_) if is_datagram => Peer::None,
            Some(bound) => {
                let accepted = self.add_to_backlog(bound, (address.clone(), source), Peer::Local(id));
                let accepted = accepted.ok_or(Fails(libc::ECONNREFUSED))?;
                for (from, to) in [(id, accepted), (bound, id)] {
                    let credentials =
                        self.objects.endpoint(from).and_then(|one| one.options.get(&CREDENTIALS).cloned());
                    if let Some((endpoint, credentials)) = self.objects.endpoint(to).zip(credentials) {
                        endpoint.options.insert(CREDENTIALS, credentials);
                    }
                }
                Peer::Local(accepted)
            }
            None if is_datagram => return Err(Fails(libc::ENOENT)),
            None if self.was_listened_at(&address) => return Err(Fails(libc::ECONNREFUSED)),
            None => Peer::Outside(self.connect_outside(id, &address)?),
        };
        if let Some(endpoint) = self.objects.endpoint(id) {
            endpoint.peer = peer;
            endpoint.remote = Some(address);
        }
        self.changed(id);
        Ok(0)
    }

    /// Gives a socket a connection to accept, with its own address and that of its peer. `None` if the socket does not listen.
    pub(in crate::linux) fn add_to_backlog(
        &mut self,
        listener: u64,
        (own, remote): (Address, Option<Address>),
        peer: Peer,
    ) -> Option<u64> {
        let &mut Endpoint { tree, family, keeps_messages, send_buffer, ref options, .. } =
            self.objects.endpoint(listener).filter(|one| one.backlog.is_some())?;
        let mut accepted = Endpoint { local: Some(own), remote, keeps_messages, ..Endpoint::new(tree, family, peer) };
        if family == Family::Inet {
            (accepted.options, accepted.send_buffer) = (options.clone(), send_buffer);
        }
        let deferral = accepted.number(libc::SOL_TCP, libc::TCP_DEFER_ACCEPT);
        accepted.options.remove(&(libc::SOL_TCP, libc::TCP_DEFER_ACCEPT));
        let until = deferral.map(|seconds| self.now + Span::from_secs(seconds.into()).0);
        accepted.deferred = until.map(|until| (listener, until));
        let accepted = self.objects.add_endpoint(accepted);
        self.scheduler.timers.extend(until.map(|until| (until, Timer::Connection(accepted))));
        self.objects.endpoint(listener)?.backlog.as_mut()?.push_back(accepted);
        self.changed(listener);
        Some(accepted)
    }

    pub(in crate::linux) fn shutdown(&mut self, fd: i32, how: i32) -> Reply {
        let (id, endpoint) = self.endpoint_of(fd)?;
        if endpoint.backlog.is_none() && matches!(endpoint.peer, Peer::None) {
            return Err(Fails(ENOTCONN));
        }
        endpoint.has_ended |= how != libc::SHUT_WR;
        // That is how a thread ends another one's `accept`.
        for unaccepted in endpoint.backlog.take().unwrap_or_default() {
            self.release(unaccepted);
        }
        if how != libc::SHUT_RD {
            self.end_sending(id, false);
        }
        self.changed(id);
        Ok(0)
    }

    pub(in crate::linux) fn socket_name(&mut self, fd: i32, to: (u64, u64), of_peer: bool) -> Reply {
        let endpoint = self.endpoint_of(fd)?.1;
        let address = match (endpoint.family, &endpoint.peer) {
            (Family::Pipe { .. }, _) => return Err(Fails(libc::ENOTSOCK)),
            (Family::Netlink, _) => return self.store_with_length(to, &super::messages::NETLINK_ADDRESS),
            _ if !of_peer => &endpoint.local,
            (_, Peer::Connecting) => return Err(Fails(ENOTCONN)),
            (_, Peer::None) if endpoint.remote.is_none() => return Err(Fails(ENOTCONN)),
            _ => &endpoint.remote,
        };
        let address = address.clone().unwrap_or(endpoint.unnamed());
        let address = if of_peer { address } else { self.as_bound(address) };
        self.store_address(to, Some(&address))
    }
}
