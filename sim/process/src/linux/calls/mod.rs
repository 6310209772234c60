//! The emulation of system calls. `treatments.rs` says which function serves which call.
//!
//! A call that cannot complete returns [`Halt::Waits`], and is made again from its start whenever its thread is woken.

mod descriptors;
mod effects;
mod exits;
mod fifos;
mod files;
mod following;
mod futex;
mod inotify;
mod machine;
mod messages;
mod metadata;
mod options;
mod passing;
mod poll;
mod processes;
mod shared_memory;
mod signals;
mod sockets;
mod storage;
mod syncs;
mod time;
mod treatments;
mod users;

use std::hash::Hasher;

use tribunal_contract::Time;
use tribunal_sim::StableHasher;

pub(super) use self::effects::{WatchedThreads, Watchers};
pub(super) use self::files::Files;
pub(super) use self::following::Follower;
pub(super) use self::futex::{FutexWait, Futexes};
pub(super) use self::inotify::Inotify;
pub(super) use self::metadata::FileId;
pub(super) use self::shared_memory::Segment;
pub(super) use self::signals::{Signal, SignalActions};
pub(super) use self::syncs::SYNC;
pub(super) use self::time::{IntervalTimer, Timeout};
use self::treatments::Treatment;
pub(super) use self::treatments::lookup;
use super::Processes;
use super::pace::{Done, Target};
use super::tracee::Stop;
use super::x86_64::Registers;

/// The most bytes that one call reads from a program's memory. A longer read or write is cut short, as Linux may do.
const LONGEST: usize = 16 << 20;

pub(super) type Arguments = [u64; 6];
/// A range of a program's memory: its address and its length.
pub(super) type Buffer = (u64, u64);
pub(super) type Reply = Result<u64, Halt>;
pub(super) type Handler = fn(&mut Processes, Arguments) -> Reply;

/// Why a call has no result.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Halt {
    /// It fails with this error number.
    Fails(i32),
    Waits,
    /// Its thread has ended.
    Ended,
    /// The run cannot go on, for this reason.
    Unsupported(String),
}

use Halt::Fails;

impl From<std::io::Error> for Halt {
    fn from(error: std::io::Error) -> Halt {
        Fails(error.raw_os_error().unwrap_or(libc::EINVAL))
    }
}

/// A system call that a thread has entered.
#[derive(Clone)]
pub(super) struct Call {
    /// Those at its entry.
    pub(super) registers: Registers,
    /// What Linux has returned for the last call that it has made, once it has made one.
    pub(super) returned: Option<i64>,
    /// Whether that call was this one, so that the registers need not be restored.
    is_unchanged: bool,
    /// Whether it takes no simulated time.
    is_free: bool,
    has_waited: bool,
    began: u64,
    /// Whether it has written to the output of its command.
    has_printed: bool,
    /// Whether the message that it has received was longer than its buffers.
    is_truncated: bool,
    /// Whether its timeout ends at a time of the wall clock, which a fault may move.
    follows_wall_clock: bool,
    /// The bytes that it sends in place of some from the program's memory.
    staged: Option<Vec<u8>>,
    /// Whether it is an `epoll_wait` that has found no event.
    is_empty_poll: bool,
    /// The end of its timeout, once that is computed.
    deadline: Option<Option<u64>>,
    /// What it has done before it had to wait: the bytes written, or the id of the new process.
    progress: u64,
    /// Whether it has written past the page cache.
    is_direct: bool,
    /// The write that it has made, if it waits for the device afterwards.
    written: Option<syncs::SynchronousWrite>,
    /// The signals that are blocked while it waits, if it sets them.
    pub(super) mask: Option<u64>,
    /// The signals that it waits for.
    awaited: u64,
    /// Whether it goes on after the handler of a signal with `SA_RESTART`.
    is_restartable: bool,
    /// Whether signals stay pending while it waits.
    is_uninterruptible: bool,
    /// The object that it waits for. It has a reference, because another thread may close and reuse the descriptor meanwhile.
    held: Option<u64>,
    /// The objects that it sends to another process or has received, with a reference each.
    passed: Vec<u64>,
    /// The file that it concerns, and the data that it has moved, for the log.
    subject: Vec<u8>,
    data: StableHasher,
}

impl Call {
    pub(super) fn new(registers: Registers, began: u64) -> Call {
        Call {
            registers,
            returned: None,
            is_unchanged: false,
            is_free: false,
            has_waited: false,
            began,
            has_printed: false,
            is_truncated: false,
            follows_wall_clock: false,
            staged: None,
            is_empty_poll: false,
            deadline: None,
            progress: 0,
            is_direct: false,
            written: None,
            mask: None,
            awaited: 0,
            is_restartable: false,
            is_uninterruptible: false,
            held: None,
            passed: Vec::new(),
            subject: Vec::new(),
            data: StableHasher::new(0),
        }
    }

    pub(super) fn move_times(&mut self, moved: &dyn Fn(u64) -> u64) {
        (self.began, self.deadline) = (moved(self.began), self.deadline.map(|until| until.map(moved)));
    }
}

/// The 64-bit number at this offset.
pub(super) fn word(bytes: &[u8], at: usize) -> u64 {
    u64::from_ne_bytes(bytes[at..at + 8].try_into().expect("the range has eight bytes"))
}

/// The 32-bit number at this offset.
pub(super) fn int(bytes: &[u8], at: usize) -> i32 {
    i32::from_ne_bytes(bytes[at..at + 4].try_into().expect("the range has four bytes"))
}

/// Overwrites a field of a C structure.
pub(super) fn set(bytes: &mut [u8], at: usize, value: impl AsRef<[u8]>) {
    bytes[at..][..value.as_ref().len()].copy_from_slice(value.as_ref());
}

impl Processes {
    pub(super) fn call(&mut self) -> &mut Call {
        self.thread().call.as_mut().expect("the thread is in a call")
    }

    /// Tries to complete the call of the current thread. Returns whether it was free.
    pub(super) fn serve(&mut self) -> Result<bool, Halt> {
        let registers = self.call().registers;
        let (number, arguments) = (registers.number(), registers.arguments());
        let Some((name, treatment)) = lookup(number) else {
            return Err(self.unsupported(&format!("makes system call number {number}")));
        };
        let reply = match treatment {
            Treatment::Emulated(handler) => handler(self, arguments),
            Treatment::Passed => self.pass(),
            Treatment::PassedWithPath(place) => self.pass_with_paths(&[place]),
            Treatment::ChangesNames(places) => self.change_names(places, false),
            Treatment::Links(places) => self.change_names(places, true),
            Treatment::MakesFile(places) => self.make_file(places),
            Treatment::Ignored => self.free(Ok(0)),
            Treatment::Absent(error) => self.free(Err(Fails(error))),
            Treatment::Refused => Err(self.unsupported(&format!("makes the system call `{name}`"))),
        };
        self.follow_result(number, arguments, &reply);
        if let Err(Fails(error)) = reply {
            self.note_failed_call(name, arguments, error);
        }
        let (result, registers) = match reply {
            Ok(value) => (value as i64, registers.returning(value as i64)),
            Err(Fails(error)) => (-i64::from(error), registers.returning(-i64::from(error))),
            Err(Halt::Waits) => (-i64::from(libc::EINTR), self.interrupt()?),
            Err(halt) => return Err(halt),
        };
        self.futexes.leave(self.current);
        self.stop_awaiting_outside();
        let (now, thread) = (Time(self.now), self.thread());
        let (call, tracee, description) =
            (thread.call.take().expect("it is in a call"), thread.tracee, thread.description);
        if call.is_empty_poll {
            thread.idle_wakeups = thread.idle_wakeups.saturating_add(call.has_waited.into());
        } else if !call.is_free {
            thread.idle_wakeups = 0;
        }
        if call.has_waited {
            (thread.idle_calls, thread.yields) = (0, 0);
        } else if result == -i64::from(libc::EAGAIN) && !call.is_free {
            thread.idle_calls += 1;
        }
        let target = match () {
            () if call.has_printed => Target::Output,
            () if call.is_free => Target::File,
            () => Target::Other,
        };
        let data = call.data.finish();
        thread.is_at_entry = call.returned.is_none();
        self.note_given((result, data));
        self.count_call(Done { number, result, waited: call.has_waited.then(|| now.0 - call.began), target, data });
        self.release_held(&call);
        if !call.is_unchanged || call.returned != Some(result) {
            tracee.set_registers(&registers).map_err(|_| self.lost())?;
        }
        if !self.described.contains(number as i32) {
            self.described.insert(number as i32, Default::default());
        }
        let described =
            *self.described[number as i32].entry(call.subject).or_insert_with_key(|subject| match &subject[..] {
                [] => self.log.describe(&format!("`{name}`")),
                file => self.log.describe(&format!("`{name}` on {}", String::from_utf8_lossy(file))),
            });
        self.log.push(now, (description, described), result, data);
        Ok(call.is_free)
    }

    /// Drops the references of a call that is over.
    fn release_held(&mut self, call: &Call) {
        for &object in call.held.iter().chain(&call.passed) {
            self.release(object);
        }
    }

    pub(super) fn unsupported(&self, what: &str) -> Halt {
        Halt::Unsupported(format!("{} {what}, which cannot be simulated", self.describe_thread(self.current)))
    }

    /// Marks the current call as one that takes no simulated time.
    pub(super) fn free(&mut self, reply: Reply) -> Reply {
        self.call().is_free = true;
        reply
    }

    /// Such a call takes no time, because Python asks for its process id whenever it names a temporary file.
    pub(super) fn reply_with_id(&mut self, id: fn(&mut Processes) -> super::Id) -> Reply {
        let id = id(self);
        self.free(Ok(id as u64))
    }

    /// Lets Linux perform the current call as it is.
    pub(super) fn pass(&mut self) -> Reply {
        let registers = self.call().registers;
        self.inject(registers.number(), registers.arguments())
    }

    /// Lets the current thread make a real system call.
    pub(super) fn inject(&mut self, number: i64, arguments: Arguments) -> Reply {
        self.begin(number, arguments)?;
        self.complete()
    }

    /// Lets the current thread begin a real system call.
    fn begin(&mut self, number: i64, arguments: Arguments) -> Result<(), Halt> {
        let (tracee, call) = (self.thread().tracee, self.call());
        let (entry, is_first) = (call.registers, call.returned.is_none());
        call.is_unchanged = is_first && (number, arguments) == (entry.number(), entry.arguments());
        call.is_free = true;
        if !call.is_unchanged {
            let changed = entry.calling(number, arguments);
            tracee.set_registers(&if is_first { changed } else { changed.before_call() }).map_err(|_| self.lost())?;
        }
        if is_first {
            self.record_arguments(&entry);
        } else {
            tracee.resume(0);
            // Only signals from outside the run can come here, and they are dropped.
            while let Stop::Signalled(_) = tracee.wait() {
                tracee.resume(0);
            }
        }
        tracee.resume_call();
        Ok(())
    }

    fn next_stop(&mut self) -> Stop {
        let tracee = self.thread().tracee;
        self.watchdog.watch(tracee, None);
        let stop = tracee.wait();
        self.watchdog.rest();
        stop
    }

    /// Waits for the result of the real call that has begun.
    fn complete(&mut self) -> Reply {
        let stop = self.next_stop();
        self.result_at(stop)
    }

    fn result_at(&mut self, stop: Stop) -> Reply {
        let registers = self.thread().tracee.registers().ok().filter(|_| stop == Stop::Returned);
        let result = registers.ok_or_else(|| self.lost())?.result();
        self.call().returned = Some(result);
        if (-4_095..0).contains(&result) { Err(Fails(-result as i32)) } else { Ok(result as u64) }
    }

    /// Reads the memory of the current program.
    pub(super) fn load(&self, address: u64, length: u64) -> Result<Vec<u8>, Halt> {
        let length = usize::try_from(length).ok().filter(|length| *length <= LONGEST).ok_or(Fails(libc::EINVAL))?;
        let bytes = self.threads[self.current].tracee.read(address, length).ok_or(Fails(libc::EFAULT))?;
        self.record_input(address, &bytes);
        Ok(bytes)
    }

    /// Writes to the memory of the current program. The result is 0.
    pub(super) fn store_bytes(&mut self, address: u64, bytes: &[u8]) -> Reply {
        self.call().data.write(bytes);
        if self.thread().tracee.write(address, bytes) { Ok(0) } else { Err(Fails(libc::EFAULT)) }
    }

    pub(super) fn store(&mut self, address: u64, words: &[u64]) -> Reply {
        self.store_bytes(address, &Vec::from_iter(words.iter().flat_map(|word| word.to_ne_bytes())))
    }

    /// The same for a result that the program need not ask for.
    pub(super) fn store_if_given(&mut self, address: u64, words: &[u64]) -> Reply {
        if address == 0 { Ok(0) } else { self.store(address, words) }
    }

    /// Reads an array of `struct iovec`.
    pub(super) fn buffers(&self, address: u64, count: u64) -> Result<Vec<Buffer>, Halt> {
        let bytes = self.load(address, count.saturating_mul(16))?;
        Ok(bytes.chunks(16).map(|part| (word(part, 0), word(part, 8))).collect())
    }

    /// The bytes of some buffers from `skipped` on, up to a number.
    fn gather(&mut self, buffers: &[Buffer], mut skipped: u64, most: usize) -> Result<Vec<u8>, Halt> {
        if let Some(bytes) = self.call().staged.take() {
            return Ok(bytes);
        }
        let mut bytes = Vec::new();
        for &(address, length) in buffers {
            let start = skipped.min(length);
            skipped -= start;
            let left = (most.min(LONGEST) - bytes.len()) as u64;
            bytes.extend(self.load(address.wrapping_add(start), (length - start).min(left))?);
        }
        self.call().data.write(&bytes);
        Ok(bytes)
    }

    /// Fills buffers with bytes, as far as they have space. Returns the number of bytes stored.
    fn scatter(&mut self, buffers: &[Buffer], bytes: &[u8]) -> Reply {
        let mut stored = 0;
        for &(address, length) in buffers {
            let part = &bytes[stored..][..(length as usize).min(bytes.len() - stored)];
            self.store_bytes(address, part)?;
            stored += part.len();
        }
        Ok(stored as u64)
    }
}

fn total(buffers: &[Buffer]) -> usize {
    buffers.iter().fold(0, |sum: usize, (_, length)| sum.saturating_add(*length as usize))
}
