//! The calls that every descriptor has.

use std::hash::Hash;
use std::mem::offset_of;

use libc::{EAGAIN, EBADF, EINVAL, O_CLOEXEC, O_NONBLOCK};

use super::Halt::{self, Fails};
use super::{Buffer, FileId, LONGEST, Reply, Timeout, int, set, total, word};
use crate::linux::Processes;
use crate::linux::objects::{Descriptor, Endpoint, Family, Kind, Peer};

/// The nanoseconds between two attempts to take a lock on a file.
const LOCK_RETRY: u64 = 1_000_000;

impl Processes {
    /// The object of a descriptor, if we know it.
    pub(super) fn object_of(&mut self, fd: i32) -> Option<u64> {
        let held = self.thread().call.as_ref().and_then(|call| call.held);
        held.or_else(|| self.process().descriptors.get(&fd).map(|descriptor| descriptor.object))
    }

    /// Lets a change of an object wake the current call, which concerns no other descriptor.
    pub(super) fn hold(&mut self, id: u64) {
        if self.call().held.replace(id).is_none() {
            self.objects[id].references += 1;
        }
        self.objects[id].waiters.insert(self.current);
    }

    /// The same, unless it is a real file.
    pub(super) fn simulated(&mut self, fd: i32) -> Option<u64> {
        self.object_of(fd).filter(|id| !matches!(self.objects[*id].kind, Kind::File { .. } | Kind::Random))
    }

    /// Lets a real descriptor of the current process stand for an object, whose reference it takes over.
    pub(super) fn bind_descriptor(&mut self, fd: u64, object: u64, flags: i32) -> Reply {
        let descriptor = Descriptor { object, closes_on_exec: flags & O_CLOEXEC != 0 };
        if let Some(replaced) = self.process().descriptors.insert(fd as i32, descriptor) {
            self.release(replaced.object);
        }
        Ok(fd)
    }

    /// Gives an object a descriptor. The flags of all such calls have the values of `O_CLOEXEC` and `O_NONBLOCK`.
    pub(super) fn open_existing(&mut self, object: u64, flags: i32) -> Reply {
        self.objects[object].is_nonblocking |= flags & O_NONBLOCK != 0;
        match self.inject(libc::SYS_eventfd2, [0, (flags & O_CLOEXEC) as u64, 0, 0, 0, 0]) {
            Ok(fd) => self.bind_descriptor(fd, object, flags),
            Err(halt) => {
                self.release(object);
                Err(halt)
            }
        }
    }

    pub(super) fn open_object(&mut self, kind: Kind, flags: i32) -> Reply {
        let object = self.objects.add(kind);
        self.open_existing(object, flags)
    }

    /// Connects two new endpoints.
    pub(super) fn connect_pair(&mut self, ends: [Endpoint; 2]) -> [u64; 2] {
        let ids = ends.map(|endpoint| self.objects.add_endpoint(endpoint));
        for (own, other) in [(ids[0], ids[1]), (ids[1], ids[0])] {
            if let Some(endpoint) = self.objects.endpoint(own) {
                endpoint.peer = Peer::Local(other);
            }
        }
        ids
    }

    /// Opens two connected endpoints, and stores their descriptors.
    pub(super) fn open_pair(&mut self, ends: [Endpoint; 2], to: u64, flags: i32) -> Reply {
        let [first, second] = self.connect_pair(ends).map(|object| self.open_existing(object, flags));
        self.store_bytes(to, [first?, second?].map(|fd| (fd as i32).to_ne_bytes()).as_flattened())
    }

    pub(in crate::linux) fn pipe(&mut self, to: u64, flags: i32) -> Reply {
        let tree = self.thread().tree;
        self.open_pair(
            [false, true].map(|is_writer| Endpoint::new(tree, Family::Pipe { is_writer }, Peer::None)),
            to,
            flags,
        )
    }

    pub(in crate::linux) fn eventfd(&mut self, count: u32, flags: i32) -> Reply {
        self.open_object(Kind::Counter { count: count.into(), is_semaphore: flags & libc::EFD_SEMAPHORE != 0 }, flags)
    }

    pub(in crate::linux) fn close(&mut self, fd: i32) -> Reply {
        self.linger(fd)?;
        let (is_free, reply) = (self.simulated(fd).is_none(), self.pass());
        self.call().is_free = is_free;
        if let Some(closed) = self.process().descriptors.remove(&fd) {
            self.release(closed.object);
        }
        reply
    }

    pub(in crate::linux) fn close_range(&mut self, first: u32, last: u32, flags: u32) -> Reply {
        self.pass()?;
        let (process, is_chosen) = (self.thread().process, |fd: i32| (first..=last).contains(&(fd as u32)));
        if flags & libc::CLOSE_RANGE_CLOEXEC == 0 {
            self.forget_descriptors(process, |fd, _| is_chosen(fd));
        }
        for (fd, descriptor) in &mut self.process().descriptors {
            descriptor.closes_on_exec |= is_chosen(*fd);
        }
        Ok(0)
    }

    /// Passes on a call that returns a copy of a descriptor.
    pub(in crate::linux) fn duplicate(&mut self, fd: i32, closes_on_exec: bool) -> Reply {
        let (copy, process) = (self.pass()?, self.thread().process);
        match self.object_of(fd) {
            _ if copy == fd as u64 => {}
            Some(object) => {
                self.objects[object].references += 1;
                self.bind_descriptor(copy, object, if closes_on_exec { O_CLOEXEC } else { 0 })?;
            }
            None => self.forget_descriptors(process, |replaced, _| replaced as u64 == copy),
        }
        Ok(copy)
    }

    fn set_closes_on_exec(&mut self, fd: i32, closes: bool) -> Reply {
        self.process().descriptors.entry(fd).and_modify(|descriptor| descriptor.closes_on_exec = closes);
        self.pass()
    }

    pub(in crate::linux) fn fcntl(&mut self, fd: i32, command: i32, argument: u64) -> Reply {
        let reply = match (command, self.simulated(fd)) {
            (libc::F_DUPFD | libc::F_DUPFD_CLOEXEC, _) => self.duplicate(fd, command == libc::F_DUPFD_CLOEXEC),
            (libc::F_SETFD, _) => self.set_closes_on_exec(fd, argument as i32 & libc::FD_CLOEXEC != 0),
            (libc::F_SETLKW, None) => self.lock(libc::SYS_fcntl, [fd as u64, libc::F_SETLK as u64, argument]),
            (libc::F_OFD_SETLKW, None) => self.lock(libc::SYS_fcntl, [fd as u64, libc::F_OFD_SETLK as u64, argument]),
            // Linux would name the holder of a lock by its real id.
            (libc::F_GETLK, None) => {
                self.pass().and_then(|_| self.store_bytes(argument + offset_of!(libc::flock, l_pid) as u64, &[0; 4]))
            }
            // Linux would take the argument for a real id.
            (libc::F_SETOWN, _) => Ok(0),
            (libc::F_GETFL, Some(id)) => {
                let access = match self.objects.endpoint(id).map(|endpoint| endpoint.family) {
                    Some(Family::Pipe { is_writer: true }) => libc::O_WRONLY,
                    Some(Family::Pipe { is_writer: false }) => libc::O_RDONLY,
                    _ => libc::O_RDWR,
                };
                Ok((access | if self.objects[id].is_nonblocking { O_NONBLOCK } else { 0 }) as u64)
            }
            (libc::F_SETFL, Some(id)) => {
                self.objects[id].is_nonblocking = argument as i32 & O_NONBLOCK != 0;
                Ok(0)
            }
            (libc::F_GETPIPE_SZ, Some(_)) => Ok(self.endpoint_of(fd)?.1.send_buffer as u64),
            (libc::F_SETPIPE_SZ, Some(id)) => {
                let size = (argument as u32 as usize).next_power_of_two().max(libc::PIPE_BUF);
                let other = if let Peer::Local(peer) = self.endpoint_of(fd)?.1.peer { peer } else { id };
                for end in [id, other] {
                    self.objects.endpoint(end).into_iter().for_each(|endpoint| endpoint.send_buffer = size);
                    self.changed(end);
                }
                Ok(size as u64)
            }
            _ => self.pass(),
        };
        self.free(reply)
    }

    pub(in crate::linux) fn flock(&mut self, fd: u64, operation: u64) -> Reply {
        match operation as i32 & libc::LOCK_NB {
            0 => self.lock(libc::SYS_flock, [fd, operation | libc::LOCK_NB as u64, 0]),
            _ => self.pass(),
        }
    }

    /// Takes a lock on a file with a call that does not wait, because its holder needs turns to release it.
    fn lock(&mut self, number: i64, [fd, operation, range]: [u64; 3]) -> Reply {
        match self.inject(number, [fd, operation, range, 0, 0, 0]) {
            Err(Fails(EAGAIN | libc::EACCES)) => {
                (self.call().is_restartable, self.call().deadline) = (true, None);
                self.wait_for(Timeout::Nanos(Some(LOCK_RETRY)))
            }
            reply => reply,
        }
    }

    pub(in crate::linux) fn ioctl(&mut self, fd: i32, request: u32, argument: u64) -> Reply {
        let is = |known: libc::Ioctl| request == known as u32;
        let reply = match self.simulated(fd) {
            _ if is(libc::FIOCLEX) || is(libc::FIONCLEX) => self.set_closes_on_exec(fd, is(libc::FIOCLEX)),
            None => self.pass(),
            Some(id) if is(libc::FIONBIO) => {
                self.objects[id].is_nonblocking = int(&self.load(argument, 4)?, 0) != 0;
                Ok(0)
            }
            Some(id) if is(libc::FIONREAD) => {
                let endpoint = self.objects.endpoint(id).ok_or(Fails(libc::ENOTTY))?;
                let datagram = endpoint.datagrams.iter().flatten().next();
                let waiting = datagram.map_or(endpoint.received.len(), |(_, bytes)| bytes.len());
                self.store_bytes(argument, &(waiting as i32).to_ne_bytes())
            }
            Some(_) => self.describe_interface(request.into(), argument),
        };
        self.free(reply)
    }

    /// The requests about network interfaces. The only one is the loopback.
    fn describe_interface(&mut self, request: u64, argument: u64) -> Reply {
        let mut answer = [0; size_of::<libc::ifreq>()];
        set(&mut answer, 0, "lo");
        let value: &[u8] = match request {
            libc::SIOCGIFADDR | libc::SIOCGIFCONF => &[libc::AF_INET as u8, 0, 0, 0, 127, 0, 0, 1],
            libc::SIOCGIFNETMASK => &[libc::AF_INET as u8, 0, 0, 0, 255],
            libc::SIOCGIFFLAGS => &(libc::IFF_UP | libc::IFF_LOOPBACK | libc::IFF_RUNNING).to_ne_bytes(),
            libc::SIOCGIFINDEX | libc::SIOCGIFNAME => &1_i32.to_ne_bytes(),
            libc::SIOCGIFMTU => &65_536_i32.to_ne_bytes(),
            libc::SIOCGIFBRDADDR | libc::SIOCGIFHWADDR => &[],
            _ => return Err(Fails(libc::ENOTTY)),
        };
        let is_known = match request {
            libc::SIOCGIFCONF => true,
            libc::SIOCGIFNAME => int(&self.load(argument + libc::IFNAMSIZ as u64, 4)?, 0) == 1,
            _ => self.load(argument, 3)? == b"lo\0",
        };
        is_known.then_some(()).ok_or(Fails(libc::ENODEV))?;
        set(&mut answer, libc::IFNAMSIZ, value);
        if request != libc::SIOCGIFCONF {
            return self.store_bytes(argument, &answer);
        }
        let list = self.load(argument, 16)?;
        self.scatter(&[(word(&list, 8), if word(&list, 8) == 0 { 0 } else { int(&list, 0) as u64 })], &answer)?;
        self.store_bytes(argument, &(answer.len() as i32).to_ne_bytes())
    }

    /// Passes on a call that only real files support. Programs then copy with `read` and `write`.
    pub(in crate::linux) fn pass_for_files(&mut self, fds: &[u64], error: i32) -> Reply {
        match fds.iter().any(|fd| self.simulated(*fd as i32).is_some()) {
            true => self.free(Err(Fails(error))),
            false => self.pass(),
        }
    }

    /// Lets the current call wait for a change of an object, unless it must not wait.
    pub(super) fn wait_on(&mut self, id: u64, flags: i32, timeout: Timeout) -> Reply {
        if self.objects[id].is_nonblocking || flags & libc::MSG_DONTWAIT != 0 {
            return Err(Fails(EAGAIN));
        }
        // A socket's timeout makes a signal end the call even with `SA_RESTART` (signal(7)).
        self.call().is_restartable = matches!(timeout, Timeout::Nanos(None));
        self.hold(id);
        self.wait_for(timeout).and(Err(Fails(EAGAIN)))
    }

    pub(in crate::linux) fn read(&mut self, fd: i32, buffers: &[Buffer]) -> Reply {
        let Some(id) = self.simulated(fd) else { return self.read_file(fd, buffers) };
        let value = match &mut self.objects[id].kind {
            Kind::Endpoint(_) => return self.recv(fd, buffers, 0, (0, 0)),
            &mut Kind::Signals { set, .. } => return self.read_signal(id, set, buffers),
            _ if total(buffers) < 8 => return Err(Fails(EINVAL)),
            Kind::Counter { count, is_semaphore } => {
                let taken = if *is_semaphore { (*count).min(1) } else { *count };
                *count -= taken;
                taken
            }
            Kind::Timer(timer) => std::mem::take(&mut timer.expirations),
            _ => return Err(Fails(EINVAL)),
        };
        // Kafka's sender of transaction markers wakes its own event loop again and again while it may not reconnect.
        if value > 0 && self.is_sealed() {
            self.thread().idle_calls += 1;
        }
        if value == 0 { self.wait_on(id, 0, Timeout::Nanos(None)) } else { self.scatter(buffers, &value.to_ne_bytes()) }
    }

    pub(in crate::linux) fn write(&mut self, fd: i32, buffers: &[Buffer]) -> Reply {
        if let (2, &[(address, length)]) = (fd, buffers)
            && self.announces_java_option(address, length)
        {
            return self.free(Ok(length));
        }
        let Some(id) = self.simulated(fd) else { return self.write_file(fd, buffers, None) };
        if self.objects.endpoint(id).is_some() {
            return self.send(fd, buffers, 0, (0, 0));
        }
        let added = self.gather(buffers, 0, 8)?;
        let (Kind::Counter { count, .. }, 8) = (&mut self.objects[id].kind, added.len()) else {
            return Err(Fails(EINVAL));
        };
        *count = count.saturating_add(word(&added, 0));
        self.changed(id);
        Ok(8)
    }

    /// Lets `call` read or write a real file, and notes its name and its data for the log. Returns the length, and the file
    /// if it is open for writing.
    fn transfer(
        &mut self,
        fd: i32,
        buffers: &[Buffer],
        call: impl FnOnce(&mut Processes) -> Reply,
    ) -> Result<(u64, Option<FileId>), Halt> {
        let (path, written) = match self.object_of(fd).map(|id| &self.objects[id].kind) {
            Some(Kind::File { path, written, .. }) => (path.clone(), *written),
            _ => (Vec::new(), None),
        };
        let length = if self.simulated(fd).is_some() { self.free(Err(Fails(libc::ESPIPE))) } else { call(self) }?;
        self.call().subject = path;
        self.note_transferred(buffers, length);
        // The beginning of the data tells most leaks apart, and costs little.
        self.gather(buffers, 0, length.min(4_096) as usize)?;
        Ok((length, written))
    }

    pub(in crate::linux) fn read_file(&mut self, fd: i32, buffers: &[Buffer]) -> Reply {
        if self.object_of(fd).is_some_and(|id| matches!(self.objects[id].kind, Kind::Random)) {
            let bytes = self.process().random.bytes(total(buffers).min(LONGEST));
            let stored = self.scatter(buffers, &bytes);
            return self.free(stored);
        }
        self.attempt_read(fd)?;
        self.transfer(fd, buffers, Processes::pass).map(|(length, _)| length)
    }

    pub(super) fn pass_write(
        &mut self,
        fd: i32,
        buffers: &[Buffer],
        call: impl FnOnce(&mut Processes) -> Reply,
    ) -> Reply {
        let ((length, written), now) = (self.transfer(fd, buffers, call)?, self.wall_clock());
        if let Some(file) = written {
            self.files.inodes.set_modified(file, now);
        }
        Ok(length)
    }

    /// The object of a descriptor that must be a socket or a pipe.
    pub(super) fn endpoint_of(&mut self, fd: i32) -> Result<(u64, &mut Endpoint), Halt> {
        let id = self.object_of(fd).ok_or(Fails(EBADF))?;
        Ok((id, self.objects.endpoint(id).ok_or(Fails(libc::ENOTSOCK))?))
    }

    /// Adds bytes that leave the programs to the digest.
    pub(super) fn note_sent(&mut self, bytes: &[u8]) {
        (self.now, bytes).hash(&mut self.digest);
    }
}
