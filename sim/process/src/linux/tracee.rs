//! A real thread under `ptrace`, and the other calls to Linux that the standard library lacks.
#![allow(unsafe_code, reason = "ptrace, process_vm_readv and their relatives have no safe interface")]

use std::ffi::CString;
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use tribunal_contract::StableSort;

use super::x86_64::{Registers, SIGNAL_FRAME, VECTOR_REGISTERS};

/// The longest path that Linux accepts.
const PATH_MAX: usize = 4_096;
const PAGE: u64 = 4_096;

/// A thread by its real id. It is stopped, except between a resume and the next [`Tracee::wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Tracee(pub(super) libc::pid_t);

/// Why a thread has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// It is about to make a system call.
    Entered,
    /// Its system call has returned.
    Returned,
    /// Its call has made a thread or a process, which is stopped too.
    Cloned,
    /// Its call has replaced its program.
    Executed,
    /// It is about to get this signal.
    Signalled(i32),
    /// It is about to end.
    Exiting,
    /// It has ended.
    Gone,
}

/// What a thread has besides its memory: a `user_regs_struct`, a `user_fpregs_struct` and the signals that it blocks.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Context(
    [u64; size_of::<libc::user_regs_struct>() / 8],
    pub(super) [[u64; 8]; size_of::<libc::user_fpregs_struct>() / 64],
    u64,
);

impl Tracee {
    /// Starts a command, which stops before its first instruction.
    pub(super) fn spawn(command: &mut Command) -> io::Result<Tracee> {
        let prepare = || {
            // SAFETY: these calls take no pointer, and are safe between `fork` and `exec`.
            unsafe {
                for signal in 1..=64 {
                    libc::signal(signal, libc::SIG_DFL);
                }
                // The caller notes it if a container forbids this.
                libc::personality(libc::ADDR_NO_RANDOMIZE as _);
                libc::syscall(libc::SYS_close_range, 3, u32::MAX, libc::CLOSE_RANGE_CLOEXEC);
                checked(libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0).into())?;
                checked(libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV, 0, 0, 0).into())?;
                checked(libc::ptrace(libc::PTRACE_TRACEME, 0, 0, 0)).map(drop)
            }
        };
        // SAFETY: `prepare` neither allocates nor locks.
        unsafe { command.pre_exec(prepare) };

        let tracee = Tracee(command.process_group(0).spawn()?.id() as libc::pid_t);
        tracee.wait();
        let options = libc::PTRACE_O_EXITKILL
            | libc::PTRACE_O_TRACECLONE
            | libc::PTRACE_O_TRACEEXEC
            | libc::PTRACE_O_TRACEEXIT
            | libc::PTRACE_O_TRACEFORK
            | libc::PTRACE_O_TRACESECCOMP
            | libc::PTRACE_O_TRACESYSGOOD;
        tracee.request(libc::PTRACE_SETOPTIONS as _, 0, options as u64)?;
        Ok(tracee)
    }

    /// Its effective user and group.
    pub(super) fn user_and_group(self) -> Option<(u32, u32)> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.0)).ok()?;
        let field =
            |name| status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().nth(1)?.parse().ok();
        field("Uid:").zip(field("Gid:"))
    }

    /// A request whose arguments are numbers, or addresses in the tracee.
    fn request(self, request: u32, address: u64, data: u64) -> io::Result<i64> {
        // SAFETY: such a request reads and writes none of our memory.
        checked(unsafe { libc::syscall(libc::SYS_ptrace, request, self.0, address, data) })
    }

    /// A request that fills a plain C value.
    fn get<T: Copy>(self, request: u32, address: usize) -> io::Result<T> {
        let mut value = MaybeUninit::<T>::zeroed();
        // SAFETY: each caller names the type that its request writes, and all bytes are valid for those types.
        unsafe {
            checked(libc::syscall(libc::SYS_ptrace, request, self.0, address, value.as_mut_ptr()))?;
            Ok(value.assume_init())
        }
    }

    /// A request that reads a plain C value.
    fn set<T>(self, request: u32, address: usize, value: &T) -> io::Result<()> {
        // SAFETY: each caller passes the type that its request reads.
        checked(unsafe { libc::syscall(libc::SYS_ptrace, request, self.0, address, std::ptr::from_ref(value)) })
            .map(drop)
    }

    pub(super) fn registers(self) -> io::Result<Registers> {
        self.get(libc::PTRACE_GETREGS as _, 0).map(Registers)
    }

    pub(super) fn set_registers(self, registers: &Registers) -> io::Result<()> {
        self.set(libc::PTRACE_SETREGS as _, 0, &registers.0)
    }

    pub(super) fn context(self) -> io::Result<Context> {
        let (general, floating) = (self.get(libc::PTRACE_GETREGS as _, 0)?, self.get(libc::PTRACE_GETFPREGS as _, 0)?);
        Ok(Context(general, floating, self.blocked_signals()))
    }

    pub(super) fn set_context(self, Context(general, floating, blocked): &Context) -> io::Result<()> {
        self.set(libc::PTRACE_SETREGS as _, 0, general)?;
        self.set(libc::PTRACE_SETFPREGS as _, 0, floating)?;
        self.block_signals(*blocked)
    }

    /// All its registers but the general ones.
    pub(super) fn vector_registers(self) -> io::Result<Vec<u64>> {
        self.move_vector_registers(libc::PTRACE_GETREGSET as _, vec![0; SIGNAL_FRAME / 8])
    }

    pub(super) fn set_vector_registers(self, words: &[u64]) -> io::Result<()> {
        self.move_vector_registers(libc::PTRACE_SETREGSET as _, words.to_vec()).map(drop)
    }

    fn move_vector_registers(self, request: u32, mut words: Vec<u64>) -> io::Result<Vec<u64>> {
        let mut range = libc::iovec { iov_base: words.as_mut_ptr().cast(), iov_len: 8 * words.len() };
        // SAFETY: `range` describes `words`, and Linux only shortens it.
        checked(unsafe { libc::syscall(libc::SYS_ptrace, request, self.0, VECTOR_REGISTERS, &raw mut range) })?;
        words.truncate(range.iov_len / 8);
        Ok(words)
    }

    pub(super) fn block_signals(self, blocked: u64) -> io::Result<()> {
        self.set(libc::PTRACE_SETSIGMASK as _, size_of::<u64>(), &blocked)
    }

    /// Lets it run for one instruction.
    pub(super) fn step(self) -> Stop {
        _ = self.request(libc::PTRACE_SINGLESTEP as _, 0, 0);
        self.wait()
    }

    /// Lets it run from these registers, through a system call and up to the trap after it. Returns the call's result.
    pub(super) fn run_to_trap(self, registers: &Registers) -> io::Result<u64> {
        self.set_registers(registers)?;
        self.resume(0);
        loop {
            match self.wait() {
                Stop::Signalled(libc::SIGTRAP) => break,
                Stop::Exiting | Stop::Gone => return Err(io::Error::other("it has ended")),
                _ => self.resume(0),
            }
        }
        let result = self.registers()?.result();
        u64::try_from(result).map_err(|_| io::Error::from_raw_os_error(-result as i32))
    }

    /// Has it make a system call in place of any that it has entered. Its registers stay changed.
    pub(super) fn make_call(self, number: i64, given: &[u64]) -> io::Result<u64> {
        let mut arguments = [0; 6];
        arguments[..given.len()].copy_from_slice(given);
        self.run_to_trap(&self.registers()?.before_bare_call(number).with_arguments(arguments))
    }

    /// The same for a `clone`. Returns the new thread or process, which is stopped.
    pub(super) fn make_clone(self, flags: i32) -> io::Result<Tracee> {
        let new = Tracee(self.make_call(libc::SYS_clone, &[flags as u64])? as libc::pid_t);
        new.wait();
        Ok(new)
    }

    pub(super) fn make_thread(self) -> io::Result<Tracee> {
        self.make_clone(libc::CLONE_FILES | libc::CLONE_FS | libc::CLONE_SIGHAND | libc::CLONE_THREAD | libc::CLONE_VM)
    }

    /// The offset and the flags of one of its descriptors.
    pub(super) fn offset_and_flags(self, fd: i32) -> Option<(u64, i32)> {
        let mut bytes = [0; 128];
        let length = io::Read::read(&mut File::open(format!("/proc/{}/fdinfo/{fd}", self.0)).ok()?, &mut bytes).ok()?;
        let info = str::from_utf8(&bytes[..length]).ok()?;
        let field = |name: &str| info.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        Some((field("pos:")?.parse().ok()?, i32::from_str_radix(field("flags:")?, 8).ok()?))
    }

    /// The real id of the thread or process that it has just made.
    pub(super) fn child(self) -> io::Result<Tracee> {
        self.get::<u64>(libc::PTRACE_GETEVENTMSG as _, 0).map(|id| Tracee(id as libc::pid_t))
    }

    /// The signals that it blocks. Bit 0 is signal 1.
    pub(super) fn blocked_signals(self) -> u64 {
        self.get(libc::PTRACE_GETSIGMASK as _, size_of::<u64>()).unwrap_or(0)
    }

    /// The `siginfo_t` of the signal that it is about to get.
    pub(super) fn signal_info(self) -> io::Result<[u8; 128]> {
        self.get(libc::PTRACE_GETSIGINFO as _, 0)
    }

    pub(super) fn set_signal_info(self, info: &[u8; 128]) -> io::Result<()> {
        self.set(libc::PTRACE_SETSIGINFO as _, 0, info)
    }

    /// Lets it run, with a signal unless that is 0. A thread that has died shows in the next `wait`.
    pub(super) fn resume(self, signal: i32) {
        _ = self.request(libc::PTRACE_CONT as _, 0, signal as u64);
    }

    /// Lets it run until the system call that it has entered returns.
    pub(super) fn resume_call(self) {
        self.resume_to_call(0);
    }

    /// Lets it run until it enters or leaves any system call. Linux reports both as [`Stop::Returned`].
    pub(super) fn resume_to_call(self, signal: i32) {
        _ = self.request(libc::PTRACE_SYSCALL as _, 0, signal as u64);
    }

    pub(super) fn wait(self) -> Stop {
        let mut status = 0;
        // SAFETY: `status` outlives the call.
        while unsafe { libc::waitpid(self.0, &mut status, libc::__WALL) } < 0 {
            if io::Error::last_os_error().kind() != io::ErrorKind::Interrupted {
                return Stop::Gone;
            }
        }
        match (libc::WSTOPSIG(status), status >> 16) {
            _ if !libc::WIFSTOPPED(status) => Stop::Gone,
            (_, libc::PTRACE_EVENT_SECCOMP) => Stop::Entered,
            (_, libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK) => Stop::Cloned,
            (_, libc::PTRACE_EVENT_EXEC) => Stop::Executed,
            (_, libc::PTRACE_EVENT_EXIT) => Stop::Exiting,
            (signal, _) if signal == libc::SIGTRAP | 0x80 => Stop::Returned,
            (signal, _) => Stop::Signalled(signal),
        }
    }

    /// Waits until a thread that is ending has gone, so that nobody reuses its stack too early.
    pub(super) fn reap(self) {
        self.resume(0);
        while self.wait() != Stop::Gone {
            self.resume(0);
        }
    }

    /// Makes `exit` its next instruction.
    pub(super) fn prepare_exit(self) -> io::Result<()> {
        self.set_registers(&self.registers()?.before_bare_call(libc::SYS_exit))
    }

    /// Ends the first thread of a process that has others. Linux does not report that, so it cannot be reaped.
    pub(super) fn exit_as_leader(self) {
        if self.prepare_exit().is_ok() {
            self.resume(0);
            while !matches!(self.wait(), Stop::Exiting | Stop::Gone) {
                self.resume(0);
            }
            self.resume(0);
        }
    }

    /// Sends a real signal to this thread. SIGKILL ends its whole process.
    pub(super) fn signal(self, signal: i32) {
        // SAFETY: the call takes no pointer. The id is still that of our tracee, because we have not reaped it.
        unsafe { libc::syscall(libc::SYS_tkill, self.0, signal) };
    }

    /// Reads from its memory, as far as that is mapped.
    pub(super) fn read_some(self, address: u64, bytes: &mut [u8]) -> usize {
        let local = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        let remote = libc::iovec { iov_base: address as _, iov_len: bytes.len() };
        // SAFETY: `local` describes `bytes`, and Linux checks the remote range.
        unsafe { libc::process_vm_readv(self.0, &local, 1, &remote, 1, 0) }.max(0) as usize
    }

    /// `None` if a part of the range is not mapped.
    pub(super) fn read(self, address: u64, length: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length];
        (length == 0 || self.read_some(address, &mut bytes) == length).then_some(bytes)
    }

    /// Reads a C string, without its end.
    pub(super) fn read_string(self, mut address: u64) -> Option<Vec<u8>> {
        let mut string = Vec::new();
        while string.len() < PATH_MAX {
            let part = self.read(address, (PAGE - address % PAGE).min(256) as usize)?;
            if let Some(end) = part.iter().position(|byte| *byte == 0) {
                string.extend(&part[..end]);
                return Some(string);
            }
            address += part.len() as u64;
            string.extend(part);
        }
        None
    }

    /// False if a part of the range is not writable.
    pub(super) fn write(self, address: u64, bytes: &[u8]) -> bool {
        let local = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
        let remote = libc::iovec { iov_base: address as _, iov_len: bytes.len() };
        // SAFETY: Linux only reads `local`, which describes `bytes`, and checks the remote range.
        bytes.is_empty() || unsafe { libc::process_vm_writev(self.0, &local, 1, &remote, 1, 0) } == bytes.len() as isize
    }

    /// Overwrites eight bytes of its code.
    pub(super) fn write_code(self, address: u64, code: u64) -> io::Result<()> {
        self.request(libc::PTRACE_POKETEXT as _, address, code).map(drop)
    }
}

fn checked(result: i64) -> io::Result<i64> {
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

/// Memory that this process shares with every process that maps its file.
pub(super) struct SharedMemory {
    file: OwnedFd,
    start: *mut u8,
    length: usize,
}

impl SharedMemory {
    pub(super) fn new(length: usize) -> io::Result<SharedMemory> {
        // SAFETY: the name is a C string, the new descriptor has no other owner, and the mapping replaces nothing.
        unsafe {
            let file = checked(libc::memfd_create(c"tribunal".as_ptr(), libc::MFD_CLOEXEC).into())?;
            let (file, access) = (OwnedFd::from_raw_fd(file as i32), libc::PROT_READ | libc::PROT_WRITE);
            checked(libc::ftruncate(file.as_raw_fd(), length as i64).into())?;
            let start = libc::mmap(std::ptr::null_mut(), length, access, libc::MAP_SHARED, file.as_raw_fd(), 0);
            checked(start as i64)?;
            Ok(SharedMemory { file, start: start.cast(), length })
        }
    }

    /// The path at which another process of this user can open it.
    pub(super) fn path(&self) -> String {
        format!("/proc/{}/fd/{}", std::process::id(), self.file.as_raw_fd())
    }

    /// Calls `open` with a path at which a process of another user can open it. A shell of that user holds it meanwhile.
    pub(super) fn lend<T>(
        &self,
        (user, group): (u32, u32),
        open: impl FnOnce(String) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", "echo; read _"]).env_clear().current_dir("/").uid(user).gid(group);
        let mut shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(self.file.try_clone()?).spawn()?;
        let started = shell.stdout.iter_mut().try_for_each(|output| io::Read::read_exact(output, &mut [0]));
        let opened = started.and_then(|()| open(format!("/proc/{}/fd/2", shell.id())));
        shell.wait().and(opened)
    }

    pub(super) fn bytes(&mut self) -> &mut [u8] {
        // SAFETY: the mapping lasts as long as `self`. Other processes write to it only while this thread waits for them, and
        // then it holds no such slice.
        unsafe { std::slice::from_raw_parts_mut(self.start, self.length) }
    }
}

impl Drop for SharedMemory {
    fn drop(&mut self) {
        // SAFETY: no slice of the mapping outlives `self`.
        unsafe { libc::munmap(self.start.cast(), self.length) };
    }
}

/// The processors on which a thread may run.
#[derive(Clone, Copy)]
pub(super) struct Affinity(libc::cpu_set_t);

impl Affinity {
    /// That of the calling thread.
    pub(super) fn current() -> io::Result<Affinity> {
        let mut set = MaybeUninit::<libc::cpu_set_t>::zeroed();
        // SAFETY: the size is that of `set`, for which all bytes are valid.
        unsafe {
            checked(libc::sched_getaffinity(0, size_of_val(&set), set.as_mut_ptr()).into())?;
            Ok(Affinity(set.assume_init()))
        }
    }

    /// Its processors, beginning with the one that runs the calling thread.
    pub(super) fn processors(&self) -> Vec<usize> {
        // SAFETY: every number is below the size of the set, and `sched_getcpu` takes no pointer.
        let (mut all, current) = unsafe {
            let all = (0..libc::CPU_SETSIZE as usize).filter(|number| libc::CPU_ISSET(*number, &self.0));
            (Vec::from_iter(all), libc::sched_getcpu() as usize)
        };
        all.stable_sort_by_key(|number| *number < current);
        all
    }

    /// The same with only one of its processors.
    pub(super) fn only(mut self, processor: usize) -> Affinity {
        // SAFETY: the number comes from `processors`, so it is below the size of the set.
        unsafe {
            libc::CPU_ZERO(&mut self.0);
            libc::CPU_SET(processor, &mut self.0);
        }
        self
    }

    /// Applies it to the calling thread and its future children. Only speed depends on that.
    pub(super) fn apply(&self) {
        self.apply_to(Tracee(0));
    }

    pub(super) fn apply_to(&self, Tracee(id): Tracee) {
        // SAFETY: the size is that of the set.
        unsafe { libc::sched_setaffinity(id, size_of_val(&self.0), &self.0) };
    }
}

/// Waits until one of these real descriptors can be read, for at most so long.
pub(super) fn await_readable(files: &[BorrowedFd<'_>], limit: Duration) {
    let readable = |file: &BorrowedFd<'_>| libc::pollfd { fd: file.as_raw_fd(), events: libc::POLLIN, revents: 0 };
    let mut all = Vec::from_iter(files.iter().map(readable));
    // SAFETY: the pointer and the length describe `all`.
    unsafe { libc::poll(all.as_mut_ptr(), all.len() as _, limit.as_millis() as i32) };
}

/// A new inotify instance, which never waits in a read.
pub(super) fn inotify() -> io::Result<File> {
    // SAFETY: the call takes no pointer, and the new descriptor has no other owner.
    unsafe {
        let fd = checked(libc::inotify_init1(libc::IN_CLOEXEC | libc::IN_NONBLOCK).into())?;
        Ok(File::from_raw_fd(fd as i32))
    }
}

/// Returns the number of the watch.
pub(super) fn add_watch(inotify: &File, path: &Path, events: u32) -> io::Result<i64> {
    let path = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: `path` is a C string that outlives the call.
    checked(unsafe { libc::inotify_add_watch(inotify.as_raw_fd(), path.as_ptr(), events) }.into())
}

pub(super) fn remove_watch(inotify: &File, watch: i32) -> io::Result<()> {
    // SAFETY: the call takes no pointer.
    checked(unsafe { libc::inotify_rm_watch(inotify.as_raw_fd(), watch) }.into()).map(drop)
}

/// The first position of a file from this one on that is in no hole. `None` if only a hole follows.
pub(super) fn data_after(file: &File, position: u64) -> Option<u64> {
    // SAFETY: the call takes no pointer.
    u64::try_from(unsafe { libc::lseek(file.as_raw_fd(), position as i64, libc::SEEK_DATA) }).ok()
}
