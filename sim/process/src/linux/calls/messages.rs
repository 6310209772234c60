//! Sending and receiving on sockets and pipes.

use std::fs::File;
use std::mem::offset_of;
use std::os::unix::fs::FileExt;

use libc::{EBADF, ENOTCONN, MSG_PEEK, msghdr};
use tribunal_contract::Time;

use super::Halt::{self, Fails};
use super::options::SEGMENT;
use super::{Buffer, Reply, Signal, int, total, word};
use crate::linux::Processes;
use crate::linux::objects::{Address, Endpoint, Family, Kind, Peer, SOCKET_BUFFER};
use crate::linux::schedule::Timer;
use crate::{Event, Socket};

/// The `sockaddr_nl` of Linux itself, which every netlink socket has too.
pub(super) const NETLINK_ADDRESS: [u8; 12] = [libc::AF_NETLINK as u8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
/// The datagrams that a socket keeps. Further ones are lost.
const DATAGRAMS: usize = 256;
/// The nanoseconds for which a socket holds back a partial segment (tcp(7)).
const CORK: u64 = 200_000_000;

impl Processes {
    pub(in crate::linux) fn send(&mut self, fd: i32, buffers: &[Buffer], flags: i32, to: Buffer) -> Reply {
        let (id, endpoint) = self.endpoint_of(fd)?;
        let (tree, family, timeout) = (endpoint.tree, endpoint.family, endpoint.timeout(libc::SO_SNDTIMEO));
        match (std::mem::take(&mut endpoint.error), &endpoint.peer) {
            _ if family == (Family::Pipe { is_writer: false }) => return Err(Fails(EBADF)),
            (0, _) if endpoint.datagrams.is_some() => return self.send_datagram(id, buffers, to),
            (0, Peer::None) => return Err(Fails(ENOTCONN)),
            (0, Peer::Connecting) => return self.wait_on(id, flags, timeout),
            (0, _) if !endpoint.is_shut && std::mem::take(&mut endpoint.takes_a_last_write) => {
                return Ok(total(buffers) as u64);
            }
            (0, peer) if endpoint.is_shut || matches!(peer, Peer::Gone) => {
                if flags & libc::MSG_NOSIGNAL == 0 {
                    self.signal_thread(self.current, Signal::from_outside(libc::SIGPIPE));
                }
                return Err(Fails(libc::EPIPE));
            }
            (0, _) => {}
            (error, _) => return Err(Fails(error)),
        }
        let (length, mut written) = (total(buffers), self.call().progress as usize);
        while written < length {
            let Kind::Endpoint(endpoint) = &self.objects[id].kind else { break };
            let (space, is_atomic) = (
                self.objects.space(endpoint),
                family != Family::Inet && length <= libc::PIPE_BUF || endpoint.keeps_messages,
            );
            if endpoint.keeps_messages && length > endpoint.send_buffer {
                return Err(Fails(libc::EMSGSIZE));
            }
            if space == 0 || is_atomic && space < length {
                self.call().progress = written as u64;
                return match self.wait_on(id, flags, timeout) {
                    Err(Fails(_)) if written > 0 => Ok(written as u64),
                    reply => reply,
                };
            }
            let bytes = self.gather(buffers, written as u64, space)?;
            written += bytes.len();
            self.thread().idle_calls = 0;
            match &mut self.endpoint_of(fd)?.1.peer {
                &mut Peer::Local(peer) => {
                    self.hand_over_descriptors(peer);
                    self.send_or_cork(id, bytes, flags);
                }
                &mut Peer::Output(output) => {
                    self.call().has_printed = true;
                    self.announce(Event::Printed(tree, output, Time(self.now), bytes));
                }
                Peer::Remote(_) => self.count_effect().map(|()| self.send_or_cork(id, bytes, flags))?,
                Peer::Outside(outside) => outside.send(&bytes).map_err(|_| Fails(libc::ECONNRESET))?,
                _ => return Err(Fails(EBADF)),
            }
        }
        Ok(written as u64)
    }

    /// Sends bytes, except for a last partial segment that `TCP_CORK` or `MSG_MORE` holds back.
    fn send_or_cork(&mut self, id: u64, mut bytes: Vec<u8>, flags: i32) {
        let Some(endpoint) = self.objects.endpoint(id) else { return };
        let mut until = self.now + CORK;
        if let Some((earlier, at)) = endpoint.corked.take() {
            self.scheduler.timers.remove(&(at, Timer::Object(id)));
            bytes.splice(..0, earlier);
            until = if bytes.len() < SEGMENT { at } else { until };
        }
        let corks = flags & libc::MSG_MORE != 0 || endpoint.number(libc::SOL_TCP, libc::TCP_CORK).is_some();
        if corks && endpoint.family == Family::Inet && !bytes.len().is_multiple_of(SEGMENT) {
            endpoint.corked = Some((bytes.split_off(bytes.len() - bytes.len() % SEGMENT), until));
            self.scheduler.timers.insert((until, Timer::Object(id)));
        }
        self.send_to_peer(id, &bytes);
    }

    /// Sends what a socket holds back.
    pub(in crate::linux) fn uncork(&mut self, id: u64) {
        if let Some((bytes, at)) = self.objects.endpoint(id).and_then(|endpoint| endpoint.corked.take()) {
            self.scheduler.timers.remove(&(at, Timer::Object(id)));
            self.send_to_peer(id, &bytes);
        }
    }

    fn send_to_peer(&mut self, id: u64, bytes: &[u8]) {
        match self.objects.endpoint(id).filter(|_| !bytes.is_empty()).map(|endpoint| &mut endpoint.peer) {
            Some(&mut Peer::Local(peer)) => {
                self.receive(Socket(peer), bytes);
                self.watch_window(id, false);
            }
            Some(Peer::Remote(sent)) => {
                sent.extend(bytes);
                self.note_sent(bytes);
                self.announce(Event::Sent(Socket(id)));
            }
            _ => {}
        }
    }

    /// `offset` is the address of the position, or 0 for that of the descriptor.
    pub(in crate::linux) fn sendfile(&mut self, to: u64, from: u64, offset: u64, count: u64) -> Reply {
        // The call has two descriptors, so the one that it has waited for must not stand for both.
        self.call().held.take().into_iter().for_each(|socket| self.release(socket));
        let space = match (self.simulated(from as i32), self.simulated(to as i32).map(|id| &self.objects[id].kind)) {
            (None, Some(Kind::Endpoint(endpoint))) => self.objects.space(endpoint),
            _ => return self.copy_between_files((to, 0), (from, offset), count),
        };
        let position = match offset {
            0 => self.offset_and_flags(from as i32).ok_or(Fails(EBADF))?.0,
            _ => word(&self.load(offset, 8)?, 0),
        };
        if space > 0 {
            self.attempt_read(from as i32)?;
        }
        let mut bytes = vec![0; space.max(1).min(count as usize)];
        let length = File::open(self.seen_from_here(from, &[]))?.read_at(&mut bytes, position)?;
        bytes.truncate(length);
        self.call().staged = Some(bytes);
        let sent = self.send(to as i32, &[(0, length as u64)], 0, (0, 0))?;
        match offset {
            0 => self.inject(libc::SYS_lseek, [from, position + sent, 0, 0, 0, 0])?,
            _ => self.store(offset, &[position + sent])?,
        };
        self.call().is_free = false;
        Ok(sent)
    }

    fn send_datagram(&mut self, id: u64, buffers: &[Buffer], to: Buffer) -> Reply {
        let (bytes, source) = (self.gather(buffers, 0, SOCKET_BUFFER)?, self.source_address(id)?);
        let length = bytes.len() as u64;
        let Some(endpoint) = self.objects.endpoint(id) else { return Err(Fails(EBADF)) };
        let (family, remote) = (endpoint.family, endpoint.remote.clone());
        let paired = if let Peer::Local(peer) = endpoint.peer { Some(peer) } else { None };
        let to = if to.0 == 0 || family == Family::Netlink { remote } else { self.load_address(to)? };
        let bound = to.as_ref().and_then(|to| self.bound_at(true, to)).map(|(_, socket)| socket);
        let (receiver, datagrams) = match (paired.or(bound), &to) {
            (Some(receiver), _) => (receiver, vec![(source, bytes)]),
            _ if family == Family::Netlink => {
                (id, list_interfaces(&bytes).into_iter().map(|one| (None, one)).collect())
            }
            (_, Some(Address::Inet(server))) if server.port() == 53 => {
                (id, Vec::from_iter(self.resolve(&bytes).map(|answer| (to, answer))))
            }
            (_, Some(Address::Inet(server))) => {
                self.notes.insert(format!("UDP datagrams to {server}, which is outside the run, were dropped"));
                if let Some(endpoint) =
                    self.objects.endpoint(id).filter(|own| own.remote.is_some() && server.ip().is_loopback())
                {
                    endpoint.error = libc::ECONNREFUSED;
                    self.changed(id);
                }
                return Ok(length);
            }
            (_, Some(Address::Unix(_))) => return Err(Fails(libc::ENOENT)),
            (_, None) => return Err(Fails(libc::EDESTADDRREQ)),
        };
        let queue = self.objects.endpoint(receiver).and_then(|receiver| receiver.datagrams.as_mut());
        if let Some(queue) = queue
            && queue.len() < DATAGRAMS
        {
            queue.extend(datagrams);
        }
        self.changed(receiver);
        Ok(length)
    }

    pub(in crate::linux) fn recv(&mut self, fd: i32, buffers: &[Buffer], flags: i32, from: (u64, u64)) -> Reply {
        let endpoint = self.endpoint_of(fd)?.1;
        if flags & (libc::MSG_WAITALL | MSG_PEEK) != libc::MSG_WAITALL
            || endpoint.keeps_messages
            || endpoint.datagrams.is_some()
        {
            return self.receive_some(fd, buffers, flags, from);
        }
        loop {
            let (received, mut skipped) = (self.call().progress, self.call().progress);
            let rest = Vec::from_iter(buffers.iter().map(|&(address, length)| {
                let start = skipped.min(length);
                skipped -= start;
                (address + start, length - start)
            }));
            if total(&rest) == 0 || !self.call().passed.is_empty() {
                return Ok(received);
            }
            match self.receive_some(fd, &rest, flags & !libc::MSG_WAITALL, from) {
                Ok(more @ 1..) => self.call().progress += more,
                Ok(0) | Err(Fails(_)) if received > 0 => return Ok(received),
                reply => return reply,
            }
        }
    }

    fn receive_some(&mut self, fd: i32, buffers: &[Buffer], flags: i32, from: (u64, u64)) -> Reply {
        let (id, endpoint) = self.endpoint_of(fd)?;
        let (timeout, family, peeks) = (endpoint.timeout(libc::SO_RCVTIMEO), endpoint.family, flags & MSG_PEEK != 0);
        if let Some(datagrams) = &mut endpoint.datagrams {
            let Some((source, bytes)) = (if peeks { datagrams.front().cloned() } else { datagrams.pop_front() }) else {
                return match std::mem::take(&mut endpoint.error) {
                    0 => self.wait_on(id, flags, timeout),
                    error => Err(Fails(error)),
                };
            };
            match family {
                Family::Netlink => self.store_with_length(from, &NETLINK_ADDRESS)?,
                _ => self.store_address(from, source.as_ref())?,
            };
            let stored = self.scatter(buffers, &bytes)?;
            self.call().is_truncated = stored < bytes.len() as u64;
            return Ok(if flags & libc::MSG_TRUNC != 0 { bytes.len() as u64 } else { stored });
        }
        let wanted = total(buffers);
        let skipped = endpoint.peek_offset().filter(|_| peeks && !endpoint.keeps_messages).unwrap_or(0);
        let least = skipped
            + wanted.min(match () {
                () if endpoint.keeps_messages => 1,
                () if flags & libc::MSG_WAITALL != 0 => endpoint.receive_buffer(),
                () => endpoint.low_water_mark(),
            });
        match &endpoint.peer {
            _ if family == (Family::Pipe { is_writer: true }) => return Err(Fails(EBADF)),
            // A FIFO that has had no writer yet.
            Peer::None if matches!(family, Family::Pipe { .. }) => return Ok(0),
            Peer::None => return Err(Fails(ENOTCONN)),
            _ if endpoint.received.is_empty() && endpoint.error != 0 => {
                return Err(Fails(std::mem::take(&mut endpoint.error)));
            }
            _ if endpoint.received.len() < least && !endpoint.has_ended => {
                // A call that may wait no longer takes what there is.
                let (has_bytes, reply) = (endpoint.received.len() > skipped, self.wait_on(id, flags, timeout));
                if !has_bytes || reply != Err(Fails(libc::EAGAIN)) {
                    return reply;
                }
            }
            _ => {}
        }
        let endpoint = self.endpoint_of(fd)?.1;
        // One call receives at most one group of descriptors.
        let waiting = endpoint.received.len();
        let whole = endpoint.passed.get(1).map_or(waiting, |(place, _)| *place);
        let length = if endpoint.keeps_messages { whole } else { whole.saturating_sub(skipped).min(wanted) };
        let bytes = endpoint.received.make_contiguous()[skipped.min(whole)..][..length].to_vec();
        endpoint.move_peek_offset(length, peeks);
        let passed = if peeks { Vec::new() } else { endpoint.consume(length) };
        // Only a writer that may have found no space is told, because each change wakes an edge-triggered epoll.
        if let Peer::Local(peer) = endpoint.peer {
            let is_told = |writer: &Endpoint| {
                writer.keeps_messages || writer.lingers || self.objects.space(writer) < length + libc::PIPE_BUF
            };
            if matches!(&self.objects[peer].kind, Kind::Endpoint(writer) if is_told(writer)) {
                self.changed(peer);
            }
            self.watch_window(peer, !peeks);
        } else if endpoint.is_watched && (endpoint.received.len() + 1..=waiting).contains(&endpoint.receive_buffer()) {
            self.events.push(Event::Sent(Socket(id)));
        }
        (self.call().passed, self.call().is_truncated) = (passed, length > wanted);
        let thread = self.thread();
        thread.idle_calls = if length > 0 { 0 } else { thread.idle_calls + 1 };
        self.store_address(from, None)?;
        self.scatter(buffers, &bytes)
    }

    /// Reads a `struct msghdr`, and its buffers.
    fn message(&mut self, address: u64) -> Result<(Vec<u8>, Vec<Buffer>), Halt> {
        let header = self.load(address, size_of::<msghdr>() as u64)?;
        let buffers =
            self.buffers(word(&header, offset_of!(msghdr, msg_iov)), word(&header, offset_of!(msghdr, msg_iovlen)))?;
        Ok((header, buffers))
    }

    pub(in crate::linux) fn sendmsg(&mut self, fd: i32, address: u64, flags: i32) -> Reply {
        let (header, buffers) = self.message(address)?;
        let control = control_of(&header);
        if control.1 > 0 && self.endpoint_of(fd)?.1.family == Family::Unix && !self.call().has_waited {
            self.take_descriptors(fd, control)?;
        }
        self.send(fd, &buffers, flags, (word(&header, 0), int(&header, offset_of!(msghdr, msg_namelen)) as u64))
    }

    pub(in crate::linux) fn recvmsg(&mut self, fd: i32, address: u64, flags: i32) -> Reply {
        let ((header, buffers), field) = (self.message(address)?, |offset: usize| address + offset as u64);
        let length = self.recv(fd, &buffers, flags, (word(&header, 0), field(offset_of!(msghdr, msg_namelen))))?;
        let used = self.give_descriptors(control_of(&header), flags)?;
        self.store(field(offset_of!(msghdr, msg_controllen)), &[used])?;
        let flags = if self.call().passed.is_empty() { 0 } else { libc::MSG_CTRUNC }
            | if self.call().is_truncated { libc::MSG_TRUNC } else { 0 };
        self.store_bytes(field(offset_of!(msghdr, msg_flags)), &flags.to_ne_bytes())?;
        Ok(length)
    }

    /// Sends or receives only the first message of a `struct mmsghdr` array. Programs ask again for the others.
    pub(in crate::linux) fn first_message(
        &mut self,
        address: u64,
        transfer: impl FnOnce(&mut Processes) -> Reply,
    ) -> Reply {
        let length = transfer(self)? as u32;
        self.store_bytes(address + size_of::<msghdr>() as u64, &length.to_ne_bytes()).map(|_| 1)
    }
}

/// The space for the control messages of a `struct msghdr`.
fn control_of(header: &[u8]) -> Buffer {
    (word(header, offset_of!(msghdr, msg_control)), word(header, offset_of!(msghdr, msg_controllen)))
}

/// The answer to a netlink request for links or addresses: the loopback interface, and the end of the list.
fn list_interfaces(request: &[u8]) -> Vec<Vec<u8>> {
    let Some(header) = request.get(..16) else { return Vec::new() };
    let message = |kind: u16, fixed: &[u8], attributes: &[(u16, &[u8; 4])]| {
        let attributes = attributes
            .iter()
            .flat_map(|(kind, value)| [&8_u16.to_ne_bytes()[..], &kind.to_ne_bytes(), *value].concat());
        let body = Vec::from_iter(fixed.iter().copied().chain(attributes));
        let (length, flags) = ((16 + body.len() as u32).to_ne_bytes(), (libc::NLM_F_MULTI as u16).to_ne_bytes());
        // The sequence number of the request, and the port of its socket.
        [&length[..], &kind.to_ne_bytes(), &flags, &header[8..12], &[0; 4], &body].concat()
    };
    let (index, up) = (1_u32.to_ne_bytes(), (libc::IFF_UP | libc::IFF_LOOPBACK | libc::IFF_RUNNING).to_ne_bytes());
    let (name, address) = (b"lo\0\0", &[127, 0, 0, 1]);
    let entry = match int(header, 4) as u16 {
        libc::RTM_GETLINK => {
            let link = [&[0, 0][..], &libc::ARPHRD_LOOPBACK.to_ne_bytes(), &index, &up, &[0; 4]].concat();
            Some(message(libc::RTM_NEWLINK, &link, &[(libc::IFLA_IFNAME, name)]))
        }
        libc::RTM_GETADDR => {
            let fixed = [[libc::AF_INET as u8, 8, 0, libc::RT_SCOPE_HOST], index].concat();
            let attributes = [(libc::IFA_ADDRESS, address), (libc::IFA_LOCAL, address), (libc::IFA_LABEL, name)];
            Some(message(libc::RTM_NEWADDR, &fixed, &attributes))
        }
        _ => None,
    };
    entry.into_iter().chain([message(libc::NLMSG_DONE as u16, &[0; 4], &[])]).collect()
}
