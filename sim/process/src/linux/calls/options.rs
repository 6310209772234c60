//! Socket options. Each one acts as on Linux, is a hint without an effect here, gets a note in the run, or fails as an unknown one.

use std::ops::RangeInclusive;

use libc::*;
use tribunal_contract::Span;
use tribunal_sim::streams::TcpTimeouts;

use super::Halt::{self, Fails};
use super::{Buffer, Reply, Timeout, int, word};
use crate::linux::Processes;
use crate::linux::objects::{Endpoint, Family, Kind, Peer, SOCKET_BUFFER};
use crate::linux::schedule::Timer;
use crate::{Disconnect, Event, Socket};

pub(super) const CREDENTIALS: (i32, i32) = (SOL_SOCKET, SO_PEERCRED);
/// The bytes of a full segment on Ethernet.
pub(super) const SEGMENT: usize = 1_448;
/// `wmem_max` and `rmem_max`.
const LARGEST_BUFFER: u32 = 4 << 20;

/// The values that an option takes.
enum Value {
    /// Any number, which reads back as 0 or 1.
    Flag,
    /// A number in this range, and the one that a new socket has.
    Number(RangeInclusive<i32>, i32),
    /// A size, which Linux doubles for its own overhead, and the least result.
    Size(i32),
    /// A structure of so many bytes.
    Structure(usize),
    /// Bytes that are only kept.
    Unchecked,
    ReadOnly,
}

/// What an option does in the simulation.
#[derive(PartialEq, Eq)]
enum Treatment {
    Acts,
    /// It only tunes packets, or concerns something that never happens here.
    Hint,
    /// A program could notice that it has no effect, so the run gets a note.
    Missing,
}

macro_rules! options {
    ($($level:ident: $($name:ident)+ => $value:expr, $treatment:ident;)*) => {
        fn known(option: (i32, i32)) -> Option<(&'static str, Value, Treatment)> {
            use Value::*;
            match option {
                $($(($level, $name) => Some((stringify!($name), $value, Treatment::$treatment)),)+)*
                _ => None,
            }
        }
    };
}

const ANY: RangeInclusive<i32> = i32::MIN..=i32::MAX;

options! {
    SOL_SOCKET: SO_KEEPALIVE SO_REUSEADDR SO_REUSEPORT => Flag, Acts;
    SOL_SOCKET: SO_LINGER => Structure(size_of::<linger>()), Acts;
    SOL_SOCKET: SO_RCVTIMEO SO_SNDTIMEO => Structure(size_of::<timeval>()), Acts;
    SOL_SOCKET: SO_RCVBUF => Size(2_304), Acts;
    SOL_SOCKET: SO_SNDBUF => Size(4_608), Acts;
    SOL_SOCKET: SO_RCVLOWAT => Number(ANY, 1), Acts;
    SOL_SOCKET: SO_ACCEPTCONN SO_DOMAIN SO_ERROR SO_PEERCRED SO_PROTOCOL SO_SNDLOWAT SO_TYPE => ReadOnly, Acts;
    SOL_SOCKET: SO_BROADCAST SO_DONTROUTE SO_OOBINLINE => Flag, Hint;
    SOL_SOCKET: SO_BUSY_POLL SO_MARK SO_PRIORITY => Number(ANY, 0), Hint;
    SOL_SOCKET: SO_PASSCRED SO_TIMESTAMP SO_TIMESTAMPNS => Flag, Missing;
    SOL_SOCKET: SO_PEEK_OFF => Number(ANY, -1), Acts;
    SOL_SOCKET: SO_BINDTODEVICE => Unchecked, Missing;
    SOL_TCP: TCP_CORK => Flag, Acts;
    SOL_TCP: TCP_KEEPCNT => Number(1..=127, 9), Acts;
    SOL_TCP: TCP_KEEPIDLE => Number(1..=32_767, 7_200), Acts;
    SOL_TCP: TCP_KEEPINTVL => Number(1..=32_767, 75), Acts;
    SOL_TCP: TCP_SYNCNT => Number(1..=127, 6), Acts;
    SOL_TCP: TCP_USER_TIMEOUT => Number(0..=i32::MAX, 0), Acts;
    SOL_TCP: TCP_DEFER_ACCEPT TCP_NOTSENT_LOWAT => Number(ANY, 0), Acts;
    SOL_TCP: TCP_INFO => ReadOnly, Acts;
    SOL_TCP: TCP_NODELAY => Flag, Hint;
    SOL_TCP: TCP_FASTOPEN => Number(0..=i32::MAX, 0), Hint;
    SOL_TCP: TCP_MAXSEG => Number(0..=32_767, 536), Hint;
    SOL_TCP: TCP_QUICKACK => Number(ANY, 1), Hint;
    SOL_TCP: TCP_CONGESTION => Unchecked, Hint;
    SOL_TCP: TCP_WINDOW_CLAMP => Number(ANY, 0), Missing;
    SOL_TCP: TCP_LINGER2 => Number(ANY, 60), Missing;
    SOL_IP: IP_TTL => Number(-1..=255, 64), Hint;
    SOL_IP: IP_BIND_ADDRESS_NO_PORT IP_FREEBIND IP_MTU_DISCOVER IP_MULTICAST_ALL IP_OPTIONS IP_RECVERR IP_TOS => Unchecked, Hint;
}

impl Endpoint {
    fn is_tcp(&self) -> bool {
        self.family == Family::Inet && self.datagrams.is_none()
    }

    /// The name, the values and the treatment of an option, or the error for one that Linux 5.15 lacks on such a socket.
    fn describe(&self, option: (i32, i32), sets: bool) -> Result<(Option<&'static str>, Value, Treatment), Halt> {
        let numbers = match (self.family, option.0) {
            (Family::Pipe { .. }, _) => return Err(Fails(ENOTSOCK)),
            (_, SOL_SOCKET) => 1..=72,
            (Family::Unix, _) => return Err(Fails(EOPNOTSUPP)),
            (Family::Netlink, SOL_NETLINK) => return Ok((None, Value::Unchecked, Treatment::Hint)),
            (Family::Inet, SOL_IP) => 1..=50,
            (_, SOL_TCP) if self.is_tcp() => 1..=37,
            (Family::Inet, SOL_UDP) if !self.is_tcp() => 1..=104,
            _ => return Err(Fails(if sets { ENOPROTOOPT } else { EOPNOTSUPP })),
        };
        let other = numbers.contains(&option.1).then_some((None, Value::Unchecked, Treatment::Missing));
        known(option).map(|(name, value, treatment)| (Some(name), value, treatment)).or(other).ok_or(Fails(ENOPROTOOPT))
    }

    /// The value of an option, if the program has set it to more than 0.
    pub(super) fn number(&self, level: i32, name: i32) -> Option<u32> {
        let value = i32::from_ne_bytes(*self.options.get(&(level, name))?.first_chunk()?);
        (value > 0).then_some(value.unsigned_abs())
    }

    /// The limit that `SO_RCVTIMEO` or `SO_SNDTIMEO` sets.
    pub(super) fn timeout(&self, name: i32) -> Timeout {
        let Some(value) = self.options.get(&(SOL_SOCKET, name)) else { return Timeout::Nanos(None) };
        let micros = word(value, 0).saturating_mul(1_000_000).saturating_add(word(value, 8));
        let is_over = (word(value, 0) as i64) < 0;
        Timeout::Nanos(if is_over { Some(0) } else { (micros > 0).then_some(micros.saturating_mul(1_000)) })
    }

    /// The seconds of `SO_LINGER`, if it is on.
    pub(in crate::linux) fn linger(&self) -> Option<u32> {
        let value = self.options.get(&(SOL_SOCKET, SO_LINGER))?;
        (int(value, 0) != 0).then(|| int(value, 4) as u32)
    }

    /// Half of a size that the program has set. The socket holds one half, and its connection the other.
    fn half_of(&self, name: i32) -> Option<usize> {
        self.number(SOL_SOCKET, name).map(|size| size as usize / 2)
    }

    pub(in crate::linux) fn usual_send_buffer(&self) -> usize {
        let factor = if self.is_tcp() { 1 } else { 2 };
        let buffer = self.half_of(SO_SNDBUF).map_or(SOCKET_BUFFER, |half| half * factor);
        self.most_unsent().map_or(buffer, |most| buffer.min(most.max(SEGMENT)))
    }

    fn most_unsent(&self) -> Option<usize> {
        self.number(SOL_TCP, TCP_NOTSENT_LOWAT).map(|bytes| bytes as usize)
    }

    /// The unread bytes from which it takes no more. Linux lets the buffer grow to the low-water mark.
    pub(in crate::linux) fn receive_buffer(&self) -> usize {
        self.half_of(SO_RCVBUF).filter(|_| self.is_tcp()).unwrap_or(SOCKET_BUFFER).max(self.low_water_mark())
    }

    /// The bytes that can wait between it and a peer on the same host.
    pub(in crate::linux) fn capacity_to(&self, peer: &Endpoint) -> usize {
        match self.half_of(SO_SNDBUF) {
            Some(half) if self.is_tcp() => {
                (2 * half).min(self.most_unsent().unwrap_or(usize::MAX)) + peer.receive_buffer()
            }
            None if self.most_unsent().is_some() => self.send_buffer + self.window_of(peer),
            _ => self.send_buffer.max(peer.low_water_mark()),
        }
    }

    /// The bytes that a peer on the same host acknowledges without reading them.
    fn window_of(&self, peer: &Endpoint) -> usize {
        peer.receive_buffer().min(if self.half_of(SO_SNDBUF).is_some() { usize::MAX } else { SOCKET_BUFFER / 2 })
    }

    pub(in crate::linux) fn has_unsent_for(&self, peer: &Endpoint) -> bool {
        self.is_tcp() && peer.received.len() > self.window_of(peer)
    }

    /// Where `SO_PEEK_OFF` lets the next peek begin.
    pub(super) fn peek_offset(&self) -> Option<usize> {
        usize::try_from(int(self.options.get(&(SOL_SOCKET, SO_PEEK_OFF))?, 0)).ok()
    }

    /// A peek moves that offset on, and a read moves it back.
    pub(super) fn move_peek_offset(&mut self, length: usize, peeks: bool) {
        let Some(offset) = self.peek_offset() else { return };
        let moved = if peeks { offset + length } else { offset.saturating_sub(length) };
        self.options.insert((SOL_SOCKET, SO_PEEK_OFF), (moved as i32).to_ne_bytes().to_vec());
    }

    /// The bytes for which a read waits.
    pub(in crate::linux) fn low_water_mark(&self) -> usize {
        let most = self.half_of(SO_RCVBUF).unwrap_or(LARGEST_BUFFER as usize);
        self.number(SOL_SOCKET, SO_RCVLOWAT).map_or(1, |bytes| most.min(bytes as usize))
    }

    pub(in crate::linux) fn tcp_options(&self) -> TcpTimeouts {
        let given = |name| self.number(SOL_TCP, name);
        let or_usual = |name| given(name).unwrap_or_else(|| usual((SOL_TCP, name)).unsigned_abs());
        let seconds = |name| Span::from_secs(or_usual(name).into());
        TcpTimeouts {
            keep_alive: self
                .number(SOL_SOCKET, SO_KEEPALIVE)
                .map(|_| (seconds(TCP_KEEPIDLE), seconds(TCP_KEEPINTVL), or_usual(TCP_KEEPCNT))),
            user: given(TCP_USER_TIMEOUT).map(|millis| Span::from_millis(millis.into())),
            syn_retries: given(TCP_SYNCNT),
            lingers: self.lingers,
            send_buffer: self.half_of(SO_SNDBUF),
            receive_buffer: self.half_of(SO_RCVBUF),
            most_unsent: self.most_unsent(),
            ..TcpTimeouts::default()
        }
    }

    /// A `struct tcp_info` with the state and the sizes of segments.
    fn tcp_info(&self) -> [u8; 104] {
        const ESTABLISHED: u8 = 1;
        const SYN_SENT: u8 = 2;
        const CLOSE: u8 = 7;
        const CLOSE_WAIT: u8 = 8;
        const LISTEN: u8 = 10;
        let mut info = [0; 104];
        info[0] = match self.peer {
            _ if self.backlog.is_some() => LISTEN,
            Peer::Connecting => SYN_SENT,
            Peer::Gone | Peer::None if !self.takes_a_last_write => CLOSE,
            _ if self.has_ended => CLOSE_WAIT,
            _ => ESTABLISHED,
        };
        super::set(&mut info, 16, [(SEGMENT as u32).to_ne_bytes(); 2].as_flattened());
        info
    }
}

/// The value of a number or a flag on a new socket.
fn usual(option: (i32, i32)) -> i32 {
    if let Some((_, Value::Number(_, usual), _)) = known(option) { usual } else { 0 }
}

/// What Linux keeps of the bytes that a program gives for an option.
fn checked(option: (i32, i32), value: Value, mut given: Vec<u8>) -> Result<Vec<u8>, Halt> {
    let number = given.first_chunk().map(|bytes| i32::from_ne_bytes(*bytes)).ok_or(Fails(EINVAL));
    let kept = match value {
        Value::Unchecked => return Ok(given),
        Value::ReadOnly => return Err(Fails(ENOPROTOOPT)),
        Value::Structure(length) if given.len() < length => return Err(Fails(EINVAL)),
        Value::Structure(length) => {
            if option.1 == SO_LINGER {
                super::set(&mut given, 0, i32::from(number? != 0).to_ne_bytes());
            } else if word(&given, 8) >= 1_000_000 {
                return Err(Fails(EDOM));
            }
            return Ok(given[..length].to_vec());
        }
        Value::Flag => i32::from(number? != 0),
        Value::Size(least) => least.max(2 * (number? as u32).min(LARGEST_BUFFER) as i32),
        Value::Number(range, usual) => match (option, number?) {
            (_, number) if !range.contains(&number) => return Err(Fails(EINVAL)),
            ((SOL_IP, IP_TTL), 0) | ((SOL_TCP, TCP_MAXSEG), 1..88) => return Err(Fails(EINVAL)),
            ((SOL_IP, IP_TTL), -1) | ((SOL_SOCKET, SO_RCVLOWAT) | (SOL_TCP, TCP_MAXSEG), 0) => usual,
            ((SOL_SOCKET, SO_RCVLOWAT), ..0) => i32::MAX,
            // Linux counts the retransmissions of the SYN-ACK, which come after 1, 3, 7… s.
            ((SOL_TCP, TCP_DEFER_ACCEPT), seconds) => {
                let mut times = (0..=255).scan(0, |sum, nth: u32| {
                    let before = *sum;
                    *sum += (1 << nth.min(7)).min(120);
                    Some(before)
                });
                times.by_ref().take(255).find(|time| *time >= seconds).or(times.next()).unwrap_or_default()
            }
            (_, number) => number,
        },
    };
    Ok(kept.to_ne_bytes().to_vec())
}

impl Processes {
    pub(in crate::linux) fn setsockopt(&mut self, fd: i32, option: (i32, i32), (value, length): Buffer) -> Reply {
        let given = self.load(value, u64::from(length as u32).min(256))?;
        let (id, endpoint) = self.endpoint_of(fd)?;
        let has_level = option.0 == SOL_SOCKET || option.0 == SOL_TCP && endpoint.is_tcp();
        if has_level
            && given.len() < size_of::<c_int>()
            && !matches!(option, (SOL_SOCKET, SO_BINDTODEVICE) | (SOL_TCP, TCP_CONGESTION | TCP_ULP))
        {
            return Err(Fails(EINVAL));
        }
        let (name, value, treatment) = endpoint.describe(option, true)?;
        let kept = checked(option, value, given)?;
        let (is_on, is_watched) = (kept.iter().any(|byte| *byte != 0), endpoint.is_watched);
        endpoint.options.insert(option, kept);
        match option {
            (SOL_SOCKET, SO_SNDBUF) | (SOL_TCP, TCP_NOTSENT_LOWAT) => {
                endpoint.send_buffer = endpoint.usual_send_buffer()
            }
            (SOL_SOCKET, SO_RCVLOWAT) => self.changed(id),
            (SOL_SOCKET, SO_PEEK_OFF) if endpoint.datagrams.is_some() || endpoint.keeps_messages => {
                self.notes
                    .insert("the socket option SO_PEEK_OFF has no effect on datagrams in simulated time".to_owned());
            }
            (SOL_TCP, TCP_CORK) if !is_on => self.uncork(id),
            (SOL_TCP, TCP_NODELAY) if is_on => self.uncork(id),
            (level, number) if is_on && treatment == Treatment::Missing => {
                let name = name.map_or_else(|| format!("{number} of level {level}"), str::to_owned);
                self.notes.insert(format!("the socket option {name} has no effect in simulated time"));
            }
            _ => {}
        }
        if is_watched {
            self.events.push(Event::Sent(Socket(id)));
        }
        Ok(0)
    }

    pub(in crate::linux) fn getsockopt(&mut self, fd: i32, option: (i32, i32), to: (u64, u64)) -> Reply {
        let endpoint = self.endpoint_of(fd)?.1;
        let number = |value: i32| value.to_ne_bytes().to_vec();
        let mut value = match (option, endpoint.describe(option, false)?.1) {
            ((SOL_SOCKET, name @ (SO_RCVTIMEO | SO_SNDTIMEO)), Value::Structure(length))
                if matches!(endpoint.timeout(name), Timeout::Nanos(Some(0))) =>
            {
                vec![0; length]
            }
            _ if let Some(value) = endpoint.options.get(&option) => value.clone(),
            (_, Value::Structure(length)) => vec![0; length],
            (_, Value::Size(_)) => number(SOCKET_BUFFER as i32),
            (CREDENTIALS, _) => return Err(Fails(ENOPROTOOPT)),
            ((SOL_IP, IP_OPTIONS), _) => Vec::new(),
            ((SOL_TCP, TCP_CONGESTION), _) => b"cubic\0\0\0\0\0\0\0\0\0\0\0".to_vec(),
            ((SOL_TCP, TCP_INFO), _) => endpoint.tcp_info().to_vec(),
            ((SOL_TCP, TCP_MAXSEG), _) if endpoint.remote.is_some() => number(SEGMENT as i32),
            ((SOL_SOCKET, name), Value::ReadOnly) => number(match name {
                SO_ACCEPTCONN => endpoint.backlog.is_some().into(),
                SO_DOMAIN if endpoint.family == Family::Inet => AF_INET,
                SO_DOMAIN => AF_UNIX,
                SO_ERROR => std::mem::take(&mut endpoint.error),
                SO_PROTOCOL if endpoint.is_tcp() => IPPROTO_TCP,
                SO_PROTOCOL if endpoint.family == Family::Inet => IPPROTO_UDP,
                SO_SNDLOWAT => 1,
                SO_TYPE if endpoint.keeps_messages => SOCK_SEQPACKET,
                SO_TYPE if endpoint.datagrams.is_some() => SOCK_DGRAM,
                SO_TYPE => SOCK_STREAM,
                _ => 0,
            }),
            _ => number(usual(option)),
        };
        value.truncate(int(&self.load(to.1, 4)?, 0).max(0) as usize);
        self.store_with_length(to, &value)
    }

    /// Starts or ends the `TCP_USER_TIMEOUT` of a socket with a peer on the same host, which `has_read` or has got more bytes.
    pub(super) fn watch_window(&mut self, id: u64, has_read: bool) {
        /// The time until the first probe of a closed window, from which Linux counts.
        const FIRST_PROBE: Span = Span::from_millis(200);
        let Kind::Endpoint(own) = &self.objects[id].kind else { return };
        let (Some(millis), &Peer::Local(peer)) = (own.number(SOL_TCP, TCP_USER_TIMEOUT), &own.peer) else { return };
        let is_closed = matches!(&self.objects[peer].kind, Kind::Endpoint(peer) if own.has_unsent_for(peer));
        let new = self.now + (FIRST_PROBE + Span::from_millis(millis.into())).0;
        let at = is_closed.then(|| own.gives_up_at.filter(|_| !has_read).unwrap_or(new));
        self.scheduler.timers.extend(at.map(|at| (at, Timer::Connection(id))));
        self.objects.endpoint(id).into_iter().for_each(|own| own.gives_up_at = at);
    }

    pub(in crate::linux) fn fire_connection_timer(&mut self, id: u64) {
        let now = self.now;
        let own = self.objects.endpoint(id).filter(|own| matches!(own.peer, Peer::Local(_)));
        if own.is_some_and(|own| own.gives_up_at.take_if(|at| *at <= now).is_some()) {
            self.end_sending(id, true);
            self.disconnected(Socket(id), Disconnect::TimedOut);
        }
        self.changed(id);
    }

    /// With `SO_LINGER`, the last `close` of a connection waits until the peer has acknowledged its bytes.
    pub(super) fn linger(&mut self, fd: i32) -> Result<(), Halt> {
        let Ok((id, _)) = self.endpoint_of(fd) else { return Ok(()) };
        let Kind::Endpoint(endpoint) = &self.objects[id].kind else { return Ok(()) };
        let is_open = match endpoint.peer {
            Peer::Local(peer) => {
                matches!(&self.objects[peer].kind, Kind::Endpoint(peer) if endpoint.has_unsent_for(peer))
            }
            Peer::Remote(_) => endpoint.is_watched,
            _ => false,
        };
        let Some(seconds @ 1..) = endpoint.linger().filter(|_| is_open && endpoint.received.is_empty()) else {
            return Ok(());
        };
        if !self.call().has_waited {
            if self.objects[id].references > 1 {
                return Ok(());
            }
            self.endpoint_of(fd)?.1.lingers = true;
            self.end_sending(id, false);
        }
        self.call().is_uninterruptible = true;
        self.hold(id);
        self.wait_for(Timeout::Nanos(Some(Span::from_secs(seconds.into()).0))).map(drop)
    }
}
