//! What descriptors refer to. Pipes, sockets, counters, timers and epoll sets exist only here. A program holds a real
//! descriptor in place of each, so that Linux counts the numbers.

use std::collections::VecDeque;
use std::fs::File;
use std::net::SocketAddrV4;
use std::ops::{Index, IndexMut, RangeInclusive};
use std::sync::Arc;

use libc::{POLLERR, POLLHUP, POLLIN, POLLOUT, POLLRDHUP};
use tribunal_contract::{SortedMap, SortedSet};

use super::calls::{FileId, Inotify, IntervalTimer};
use super::checkpoint::Relocation;
use super::outside::Outside;
use super::{Id, Processes};
use crate::{Event, Host, Output, Socket, Tree};

/// The bytes that can wait in one direction of a connection, and in a pipe. Both are Linux's defaults.
pub(super) const SOCKET_BUFFER: usize = 208 << 10;
pub(super) const PIPE_BUFFER: usize = 64 << 10;

#[derive(Clone, Copy)]
pub(super) struct Descriptor {
    pub(super) object: u64,
    pub(super) closes_on_exec: bool,
}

#[derive(Clone)]
pub(super) struct Object {
    pub(super) kind: Kind,
    /// The number of its descriptors in all processes.
    pub(super) references: u32,
    pub(super) is_nonblocking: bool,
    /// The threads and the epoll sets that its changes wake.
    pub(super) waiters: SortedSet<Id>,
    pub(super) watchers: SortedSet<u64>,
}

#[derive(Clone)]
pub(super) enum Kind {
    /// A real file or folder.
    File {
        path: Vec<u8>,
        /// `None` unless it is open for writing.
        written: Option<FileId>,
        /// `None` unless it is on the disk of a host.
        on_disk: Option<FileId>,
        /// Whether it is a regular file with `O_DSYNC` or `O_SYNC`, which no later call can change.
        syncs_writes: bool,
    },
    /// `/dev/urandom`.
    Random,
    Endpoint(Box<Endpoint>),
    /// An `eventfd`.
    Counter {
        count: u64,
        is_semaphore: bool,
    },
    Timer(IntervalTimer),
    /// A pidfd.
    Process {
        id: Id,
        has_ended: bool,
    },
    /// A `signalfd` for this set.
    Signals {
        set: u64,
        is_pending: bool,
    },
    /// By the object and the descriptor under which it was added.
    Epoll(SortedMap<(u64, i32), Interest>),
}

#[derive(Clone)]
pub(super) struct Interest {
    pub(super) events: u32,
    pub(super) data: u64,
    /// Whether its object has changed since it was last reported.
    pub(super) has_edge: bool,
    /// The time of that report.
    pub(super) reported: u64,
}

/// A socket, or one end of a pipe.
#[derive(Clone)]
pub(super) struct Endpoint {
    pub(super) tree: Tree,
    pub(super) family: Family,
    pub(super) peer: Peer,
    pub(super) local: Option<Address>,
    pub(super) remote: Option<Address>,
    pub(super) received: VecDeque<u8>,
    /// The objects that were sent with those bytes, each group with the place of its first byte.
    pub(super) passed: VecDeque<(usize, Vec<u64>)>,
    /// `None` unless it is a datagram socket. Each has its sender.
    pub(super) datagrams: Option<VecDeque<(Option<Address>, Vec<u8>)>>,
    /// `None` unless it listens. The connections that are not accepted yet.
    pub(super) backlog: Option<VecDeque<u64>>,
    /// Whether nothing follows what it has received.
    pub(super) has_ended: bool,
    /// Whether it has shut down its sending side.
    pub(super) is_shut: bool,
    /// Whether it is a `SOCK_SEQPACKET`. Each message then begins at an entry of `passed`.
    pub(super) keeps_messages: bool,
    /// Whether its peer has closed, which TCP learns only from the reset that its next write gets.
    pub(super) takes_a_last_write: bool,
    /// Whether the caller carries it as a TCP connection, and so learns of more than its bytes.
    pub(super) is_watched: bool,
    /// The error that its next call reports, or 0.
    pub(super) error: i32,
    pub(super) send_buffer: usize,
    /// The bytes that `TCP_CORK` or `MSG_MORE` holds back, and the time at which they leave anyway.
    pub(super) corked: Option<(Vec<u8>, u64)>,
    /// Whether a `close` waits for the acknowledgement of its bytes.
    pub(super) lingers: bool,
    /// The listener whose `TCP_DEFER_ACCEPT` keeps it from being accepted, and the time at which that ends without any bytes.
    pub(super) deferred: Option<(u64, u64)>,
    /// When `TCP_USER_TIMEOUT` ends its connection to a peer on the same host that does not read.
    pub(super) gives_up_at: Option<u64>,
    /// The values of `setsockopt`, by level and name.
    pub(super) options: SortedMap<(i32, i32), Vec<u8>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Family {
    Pipe {
        is_writer: bool,
    },
    Unix,
    Inet,
    /// It only lists the network interfaces.
    Netlink,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Address {
    Inet(SocketAddrV4),
    Unix(Vec<u8>),
}

/// What tells a bound socket from others.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Name {
    Port(u16),
    /// The file of a Unix socket, by whichever path it is reached.
    File(FileId),
    Abstract(Vec<u8>),
}

/// Whether a socket is for datagrams, its name, and the host of its port.
pub(super) type Binding = (bool, Name, Option<Host>);

#[derive(Clone)]
pub(super) enum Peer {
    /// It is not connected.
    None,
    Connecting,
    /// Another endpoint of the run.
    Local(u64),
    /// The caller carries the connection, and has not taken these bytes yet.
    Remote(Vec<u8>),
    Outside(Outside),
    /// The caller writes or reads the standard streams of a command.
    Input,
    Output(Output),
    /// It has closed.
    Gone,
}

impl Endpoint {
    pub(super) fn new(tree: Tree, family: Family, peer: Peer) -> Endpoint {
        Endpoint {
            tree,
            family,
            peer,
            local: None,
            remote: None,
            received: VecDeque::new(),
            passed: VecDeque::new(),
            datagrams: None,
            backlog: None,
            has_ended: false,
            is_shut: false,
            keeps_messages: false,
            takes_a_last_write: false,
            is_watched: false,
            error: 0,
            corked: None,
            lingers: false,
            deferred: None,
            gives_up_at: None,
            send_buffer: if matches!(family, Family::Pipe { .. }) { PIPE_BUFFER } else { SOCKET_BUFFER },
            options: SortedMap::new(),
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Objects {
    all: SortedMap<u64, Object>,
    pub(super) last: u64,
    /// The sockets that have an address. Several share a port with `SO_REUSEPORT`, or on different addresses.
    pub(super) bound: SortedMap<Binding, Vec<u64>>,
    /// The files whose descriptors were sent to another process, each with its offset and flags.
    pub(super) sent_files: SortedMap<u64, (Arc<File>, u64, i32)>,
    /// The process of each `signalfd`.
    pub(super) signal_readers: SortedMap<u64, Id>,
    /// The carried connections that have closed with a reset, until the caller has asked.
    pub(super) aborted: SortedSet<u64>,
    /// The number of ports that the run has chosen.
    pub(super) ports: u32,
    /// The connections to servers outside the run.
    pub(super) outside: SortedSet<u64>,
    /// The open ends of FIFOs, by the file and by whether they write.
    pub(super) fifos: SortedMap<(FileId, bool), u64>,
    pub(super) inotify: SortedMap<u64, Inotify>,
}

impl Objects {
    /// Adds an object with one reference.
    pub(super) fn add(&mut self, kind: Kind) -> u64 {
        let (waiters, watchers) = Default::default();
        self.last += 1;
        self.all.insert(self.last, Object { kind, references: 1, is_nonblocking: false, waiters, watchers });
        self.last
    }

    /// Whether Linux has state for them beyond open files.
    pub(super) fn have_real_state(&self) -> bool {
        self.sent_files.len() + self.outside.len() + self.fifos.len() + self.inotify.len() > 0
    }

    /// Copies of the objects with these numbers. `None` if another program could reach one, or Linux has state for it.
    pub(super) fn unshared(&self, ids: RangeInclusive<u64>) -> Option<Vec<(u64, Object)>> {
        let with_keys = self.sent_files.keys().chain(self.signal_readers.keys()).chain(self.inotify.keys());
        let mut listed = with_keys.chain(self.bound.values().flatten()).chain(&self.outside).chain(self.fifos.values());
        let is_shared = listed.any(|id| ids.contains(id));
        (!is_shared).then(|| self.all.range(ids).map(|(id, object)| (*id, object.clone())).collect())
    }

    /// Removes objects without any effect on others.
    pub(super) fn forget(&mut self, ids: RangeInclusive<u64>) {
        self.all.retain(|id, _| !ids.contains(id));
    }

    pub(super) fn insert(&mut self, id: u64, object: Object) {
        self.all.insert(id, object);
    }

    pub(super) fn relocate(&mut self, to: &Relocation) {
        let moved = std::mem::take(&mut self.bound).into_iter().map(|(mut binding, sockets)| {
            if let Name::File(file) = &mut binding.1 {
                to.change_file(file);
            }
            (binding, sockets)
        });
        self.bound = moved.collect();
        for object in self.all.values_mut() {
            if let Kind::File { written, on_disk, .. } = &mut object.kind {
                written.iter_mut().chain(on_disk).for_each(|file| to.change_file(file));
            }
        }
    }

    pub(super) fn add_endpoint(&mut self, endpoint: Endpoint) -> u64 {
        self.add(Kind::Endpoint(Box::new(endpoint)))
    }

    pub(super) fn get(&mut self, id: u64) -> Option<&mut Object> {
        self.all.get_mut(&id)
    }

    pub(super) fn endpoint(&mut self, id: u64) -> Option<&mut Endpoint> {
        if let Kind::Endpoint(endpoint) = &mut self.get(id)?.kind { Some(endpoint) } else { None }
    }

    pub(super) fn has_open(&self, file: FileId) -> bool {
        self.all.values().any(|object| matches!(object.kind, Kind::File { on_disk, .. } if on_disk == Some(file)))
    }

    /// The place of the first connection in a backlog that `accept` can return.
    pub(super) fn acceptable(&self, backlog: &VecDeque<u64>) -> Option<usize> {
        backlog.iter().position(|id| matches!(&self[*id].kind, Kind::Endpoint(one) if one.deferred.is_none()))
    }

    /// The bytes that an endpoint can send without waiting.
    pub(super) fn space(&self, endpoint: &Endpoint) -> usize {
        let waiting = match &endpoint.peer {
            Peer::Local(peer) if let Kind::Endpoint(peer) = &self[*peer].kind => {
                return endpoint.capacity_to(peer).saturating_sub(peer.received.len());
            }
            Peer::Remote(sent) => sent.len(),
            _ => 0,
        };
        endpoint.send_buffer.saturating_sub(waiting)
    }

    /// What `poll` reports for an object.
    pub(super) fn readiness(&self, id: u64) -> i16 {
        let when = |holds: bool, events: i16| if holds { events } else { 0 };
        let endpoint = match &self[id].kind {
            Kind::File { .. } | Kind::Random => return POLLIN | POLLOUT,
            Kind::Counter { count, .. } => return when(*count > 0, POLLIN) | when(*count < u64::MAX - 1, POLLOUT),
            Kind::Signals { is_pending, .. } => return when(*is_pending, POLLIN),
            Kind::Process { has_ended, .. } => return when(*has_ended, POLLIN),
            Kind::Timer(timer) => return when(timer.expirations > 0, POLLIN),
            Kind::Epoll(all) => return when(all.iter().any(|((object, _), one)| self.due(*object, one) != 0), POLLIN),
            Kind::Endpoint(endpoint) => endpoint,
        };
        let (has_bytes, is_gone) = (!endpoint.received.is_empty(), matches!(endpoint.peer, Peer::Gone));
        // A pipe is writable only if it has space for an atomic write.
        let has_space = self.space(endpoint) >= if endpoint.family == Family::Inet { 1 } else { libc::PIPE_BUF };
        match (endpoint.family, &endpoint.peer) {
            _ if let Some(backlog) = &endpoint.backlog => when(self.acceptable(backlog).is_some(), POLLIN),
            _ if let Some(datagrams) = &endpoint.datagrams => {
                when(!datagrams.is_empty(), POLLIN) | when(endpoint.error != 0, POLLERR) | POLLOUT
            }
            (Family::Pipe { is_writer: true }, _) => when(has_space, POLLOUT) | when(is_gone, POLLERR),
            (Family::Pipe { is_writer: false }, _) => when(has_bytes, POLLIN) | when(endpoint.has_ended, POLLHUP),
            (_, Peer::Connecting) => 0,
            (_, Peer::None) => POLLOUT | POLLHUP,
            (family, _) => {
                let is_over = endpoint.has_ended && endpoint.is_shut || is_gone && family == Family::Unix;
                when(
                    has_bytes && (family == Family::Unix || endpoint.received.len() >= endpoint.low_water_mark()),
                    POLLIN,
                ) | when(endpoint.has_ended, POLLIN | POLLRDHUP)
                    | when(has_space, POLLOUT)
                    | when(is_over, POLLHUP)
                    | when(endpoint.error != 0, POLLERR | POLLHUP)
            }
        }
    }

    /// The events that an epoll set reports for an object now.
    pub(super) fn due(&self, object: u64, interest: &Interest) -> u32 {
        let is_quiet = interest.events == 0 || interest.events & libc::EPOLLET as u32 != 0 && !interest.has_edge;
        if is_quiet { 0 } else { self.readiness(object) as u32 & interest.events }
    }
}

impl Index<u64> for Objects {
    type Output = Object;

    fn index(&self, id: u64) -> &Object {
        &self.all[&id]
    }
}

impl IndexMut<u64> for Objects {
    fn index_mut(&mut self, id: u64) -> &mut Object {
        self.get(id).expect("a descriptor keeps its object")
    }
}

impl Processes {
    /// Wakes all that wait for an object.
    pub(super) fn changed(&mut self, id: u64) {
        let Some(object) = self.objects.get(id) else { return };
        let (waiters, watchers) = (std::mem::take(&mut object.waiters), object.watchers.clone());
        if let Kind::Endpoint(one) = &mut object.kind
            && let Some((listener, _)) =
                one.deferred.take_if(|(_, until)| *until <= self.now || one.has_ended || !one.received.is_empty())
        {
            self.changed(listener);
        }
        for thread in waiters {
            self.wake(thread);
        }
        for watcher in watchers {
            let mut is_watched = false;
            if let Some(Kind::Epoll(interests)) = self.objects.get(watcher).map(|epoll| &mut epoll.kind) {
                for (_, interest) in interests.range_mut((id, i32::MIN)..=(id, i32::MAX)) {
                    interest.has_edge = true;
                    is_watched = true;
                }
            }
            if is_watched {
                self.changed(watcher);
            } else {
                self.objects[id].watchers.remove(&watcher);
            }
        }
    }

    /// Removes the chosen descriptors of a process from our table.
    pub(super) fn forget_descriptors(&mut self, process: Id, chosen: impl Fn(i32, &Descriptor) -> bool) {
        let Some(process) = self.processes.get_mut(&process) else { return };
        let closed = Vec::from_iter(process.descriptors.extract_if(.., |fd, descriptor| chosen(*fd, descriptor)));
        for (_, descriptor) in closed {
            self.release(descriptor.object);
        }
    }

    /// Drops a reference, and with the last one the object.
    pub(super) fn release(&mut self, id: u64) {
        self.objects[id].references -= 1;
        if self.objects[id].references > 0 {
            return;
        }
        self.end_sending(id, true);
        self.objects.signal_readers.remove(&id);
        self.objects.sent_files.remove(&id);
        let Some(Object { kind, waiters, watchers, .. }) = self.objects.all.remove(&id) else { return };
        for thread in waiters {
            self.wake(thread);
        }
        for watcher in watchers {
            if let Some(Kind::Epoll(interests)) = self.objects.get(watcher).map(|epoll| &mut epoll.kind) {
                interests.retain(|(object, _), _| *object != id);
            }
        }
        if let Kind::File { on_disk: Some(file), .. } = kind {
            self.free_if_unused(file);
        } else if let Kind::Endpoint(endpoint) = kind {
            self.objects.bound.retain(|_, sockets| {
                sockets.retain(|socket| *socket != id);
                !sockets.is_empty()
            });
            self.objects.outside.remove(&id);
            self.objects.fifos.retain(|_, end| *end != id);
            self.objects.inotify.remove(&id);
            for unreceived in endpoint.passed.into_iter().flat_map(|(_, objects)| objects) {
                self.release(unreceived);
            }
            for unaccepted in endpoint.backlog.unwrap_or_default() {
                self.release(unaccepted);
            }
        }
    }

    /// Tells the peer of an endpoint that nothing more comes. If it `closes`, the peer cannot send either.
    pub(super) fn end_sending(&mut self, id: u64, closes: bool) {
        self.uncork(id);
        let Some(endpoint) = self.objects.endpoint(id) else { return };
        endpoint.is_shut = true;
        let aborts = endpoint.linger() == Some(0) || !endpoint.received.is_empty();
        match &mut endpoint.peer {
            &mut Peer::Local(other) => {
                if let Some(peer) = self.objects.endpoint(other) {
                    peer.has_ended = true;
                    peer.peer = if closes { Peer::Gone } else { Peer::Local(id) };
                    if closes && peer.family == Family::Inet {
                        (peer.error, peer.takes_a_last_write) = (if aborts { libc::ECONNRESET } else { 0 }, !aborts);
                    }
                }
                self.changed(other);
            }
            Peer::Remote(_) if !closes && endpoint.is_watched => self.events.push(Event::Sent(Socket(id))),
            Peer::Connecting | Peer::Remote(_) => {
                let resets = endpoint.is_watched && aborts;
                // A broker closes a connection when its client has stopped sending.
                endpoint.has_ended = true;
                let sent = if let Peer::Remote(sent) = std::mem::replace(&mut endpoint.peer, Peer::Gone) {
                    sent
                } else {
                    Vec::new()
                };
                self.objects.aborted.extend(resets.then_some(id));
                self.announce(Event::Closed(Socket(id), sent));
            }
            Peer::Outside(outside) => outside.shut_down(),
            _ => {}
        }
        self.changed(id);
    }
}
