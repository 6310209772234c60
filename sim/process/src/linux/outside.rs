//! Connections to servers outside the run, such as a test's database.
//!
//! Such a server works in real time. After a program has written to it, the simulated clock stands still until the answer
//! comes, or for a bounded time. While more may come, the clock then follows real time. An answer counts as complete if it ends
//! like one after which the program has sent its next request.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use tribunal_contract::SortedSet;

use super::calls::Halt::{self, Fails};
use super::objects::{Address, Peer, SOCKET_BUFFER};
use super::schedule::Timer;
use super::tracee::await_readable;
use super::{Processes, paths};
use crate::{Disconnect, Socket};

/// The real time for which the clock waits for an answer. It halves each time that none comes, because some protocols have none.
const PATIENCE: Duration = Duration::from_secs(2);
/// The real time for which the clock waits for the rest of an answer.
const LINGER: Duration = Duration::from_millis(1);
/// The time for which the clock then follows real time without any answer, as a multiple of the patience, and after a part of one.
const FOLLOWS_SILENCE: u32 = 30;
const FOLLOWS_PART: Duration = Duration::from_secs(10);
/// The number of bytes by which the end of an answer is known, and the most ends that a connection keeps.
const ENDING: usize = 5;
const ENDINGS: usize = 1_000;
/// The interval at which connections are looked at. While a thread waits for one alone, it passes in real time too.
const INTERVAL: Duration = Duration::from_millis(10);
/// The time that a server has to accept a connection, or to take bytes.
const RESPONDS_WITHIN: Duration = Duration::from_secs(10);
/// The sockets of the system's own services. The C library does without them.
const OF_THE_SYSTEM: [&str; 5] = ["/dev/log", "/run/dbus/", "/run/systemd/", "/var/run/dbus/", "/var/run/nscd/"];

#[derive(Clone)]
pub(super) struct Outside {
    /// A TCP or Unix socket, which never waits in a read.
    stream: Arc<File>,
    /// The real time for which the clock waits when the programs are next idle.
    waits: Option<Duration>,
    patience: Duration,
    /// The time for which the clock still follows real time.
    follows: Duration,
    /// The last bytes since the last request, and those of complete answers.
    ending: Option<Vec<u8>>,
    endings: SortedSet<Vec<u8>>,
}

impl Outside {
    pub(super) fn send(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        self.waits = Some(self.patience);
        self.follows = self.patience * FOLLOWS_SILENCE;
        self.endings.extend(self.ending.take().filter(|_| self.endings.len() < ENDINGS));
        for _ in 0..RESPONDS_WITHIN.as_millis() {
            match self.stream.write(bytes) {
                Ok(written) if written == bytes.len() => return Ok(()),
                Ok(written) => bytes = &bytes[written..],
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::thread::sleep(Duration::from_millis(1)),
                Err(error) => return Err(error),
            }
        }
        Err(ErrorKind::TimedOut.into())
    }

    pub(super) fn shut_down(&mut self) {
        // The call is the same for both kinds of socket. One that has failed is shut already.
        _ = self.stream.try_clone().and_then(|copy| UnixStream::from(OwnedFd::from(copy)).shutdown(Shutdown::Write));
    }
}

impl Processes {
    pub(super) fn connect_outside(&mut self, id: u64, address: &Address) -> Result<Outside, Halt> {
        let (name, stream) = match address {
            Address::Inet(address) => {
                let stream = TcpStream::connect_timeout(&(*address).into(), RESPONDS_WITHIN);
                let prepared = |stream: TcpStream| {
                    stream.set_nodelay(true).and(stream.set_nonblocking(true)).map(|()| stream.into())
                };
                (address.to_string(), stream.and_then(prepared))
            }
            Address::Unix(path) if path.starts_with(&[0]) => return Err(Fails(libc::ECONNREFUSED)),
            Address::Unix(path) if OF_THE_SYSTEM.iter().any(|known| path.starts_with(known.as_bytes())) => {
                return Err(Fails(libc::ENOENT));
            }
            Address::Unix(path) => {
                let real = self.real_path(path)?.unwrap_or_else(|| path.clone());
                let stream = UnixStream::connect(self.seen_from_here(libc::AT_FDCWD as u64, &real));
                let prepared = |stream: UnixStream| stream.set_nonblocking(true).map(|()| OwnedFd::from(stream));
                (paths::path(path).display().to_string(), stream.and_then(prepared))
            }
        };
        let stream = stream.map_err(|error| Fails(error.raw_os_error().unwrap_or(libc::ETIMEDOUT)))?;
        let name = name.escape_debug();
        self.has_used_outside = true;
        self.notes.insert(format!(
            "the run depended on the server at {name}, which is outside the simulation, so it may not repeat"
        ));
        if self.objects.outside.is_empty() {
            self.scheduler.timers.insert((self.now + INTERVAL.as_nanos() as u64, Timer::Outside));
        }
        self.objects.outside.insert(id);
        // Some servers speak first.
        Ok(Outside {
            stream: Arc::new(stream.into()),
            waits: Some(PATIENCE),
            patience: PATIENCE,
            follows: Duration::ZERO,
            ending: None,
            endings: SortedSet::new(),
        })
    }

    /// Takes what a server has sent, within so much real time. Returns whether there was something.
    fn read_outside(&mut self, id: u64, within: Duration) -> bool {
        let Some(endpoint) = self.objects.endpoint(id).filter(|endpoint| endpoint.received.len() < SOCKET_BUFFER)
        else {
            return false;
        };
        let Peer::Outside(outside) = &mut endpoint.peer else { return false };
        await_readable(&[outside.stream.as_fd()], within);
        let mut bytes = vec![0; SOCKET_BUFFER];
        match outside.stream.read(&mut bytes) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                outside.patience =
                    if within == outside.patience { (within / 2).max(2 * LINGER) } else { outside.patience };
                return false;
            }
            Ok(length @ 1..) => {
                (outside.waits, outside.patience) = (Some(LINGER), PATIENCE);
                let ending = outside.ending.insert(bytes[length.saturating_sub(ENDING)..length].to_vec());
                outside.follows = if outside.endings.contains(ending) { Duration::ZERO } else { FOLLOWS_PART };
                self.receive(Socket(id), &bytes[..length]);
            }
            _ => self.disconnected(Socket(id), Disconnect::ByPeer),
        }
        true
    }

    /// Waits for the answers that are due, now that no thread can run. Returns whether one has come.
    pub(super) fn await_outside(&mut self) -> bool {
        let mut has_come = false;
        for id in self.objects.outside.clone() {
            let peer = self.objects.endpoint(id).map(|endpoint| &mut endpoint.peer);
            if let Some(Peer::Outside(Outside { waits, .. })) = peer
                && let Some(within) = waits.take()
            {
                has_come |= self.read_outside(id, within);
            }
        }
        has_come
    }

    /// Notes that the call of the current thread is over. Otherwise its next sleep would pass in real time too.
    pub(super) fn stop_awaiting_outside(&mut self) {
        for id in self.objects.outside.clone() {
            self.objects[id].waiters.remove(&self.current);
        }
    }

    pub(super) fn look_outside(&mut self) {
        let mut interval = Some(INTERVAL);
        for id in self.objects.outside.clone() {
            let waits = |thread: &super::Id| self.threads.get(*thread).is_some_and(|thread| thread.waits.is_some());
            let (mut is_awaited, is_polled) =
                (self.objects[id].waiters.iter().any(waits), !self.objects[id].watchers.is_empty());
            if let Some(Peer::Outside(outside)) = self.objects.endpoint(id).map(|endpoint| &mut endpoint.peer) {
                is_awaited |= is_polled && !outside.follows.is_zero();
                outside.follows = outside.follows.saturating_sub(INTERVAL);
            }
            self.read_outside(id, interval.take_if(|_| is_awaited).unwrap_or_default());
        }
        self.scheduler.timers.retain(|(_, timer)| *timer != Timer::Outside);
        if !self.objects.outside.is_empty() {
            self.scheduler.timers.insert((self.now + INTERVAL.as_nanos() as u64, Timer::Outside));
        }
    }
}
