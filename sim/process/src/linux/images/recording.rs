//! Records the system calls of a start, and decides where it ends.

use std::cell::RefCell;
use std::time::Duration;

use tribunal_contract::SortedMap;

use super::folder::Entry;
use super::{Calls, Mode, Step, memory};
use crate::linux::calls::Halt;
use crate::linux::shortcuts::OF_MEMORY;
use crate::linux::tracee::Stop;
use crate::linux::x86_64::{Registers, SIGNAL_FRAME};
use crate::linux::{Id, Processes};

/// The simulated nanoseconds and the bytes of arguments after which a start ends.
const LONGEST: u64 = 500_000_000;
const MOST_BYTES: usize = 64 << 20;
/// The processor time that an image must save, and the time that each step costs with an image too.
const LEAST_SAVED: Duration = Duration::from_millis(100);
const PER_STEP: Duration = Duration::from_micros(15);
/// The bytes behind a pointer that Linux may read without our looking at them. Calls that take more end a start.
const LONGEST_STRUCTURE: usize = 256;

pub(super) struct Recording {
    entry: Entry,
    most_steps: usize,
    began: u64,
    calls: RefCell<Calls>,
    /// The step that has brought each thread to its present call.
    last_steps: SortedMap<Id, usize>,
    lowest_stack: u64,
    has_run_handler: bool,
}

impl Recording {
    pub(super) fn new(entry: Entry, most_steps: usize, began: u64) -> Recording {
        let (calls, last_steps, has_run_handler) = Default::default();
        Recording { entry, most_steps, began, calls, last_steps, lowest_stack: u64::MAX, has_run_handler }
    }
}

impl Processes {
    fn recording(&mut self) -> Option<&mut Recording> {
        if let Mode::Recording(recording) = &mut self.current_start()?.mode { Some(recording) } else { None }
    }

    /// Whether the current thread must also stop at the calls that its filter lets through.
    pub(in crate::linux) fn is_recorded(&mut self) -> bool {
        self.recording().is_some()
    }

    /// Records memory that was read for the call of the current thread.
    pub(in crate::linux) fn record_input(&self, address: u64, bytes: &[u8]) -> Option<()> {
        (!self.images.starts.is_empty() && !bytes.is_empty()).then_some(())?;
        let thread = self.threads.get(self.current)?;
        let Mode::Recording(recording) = &self.images.starts.get(&thread.process)?.mode else { return None };
        let number = thread.call.as_ref().map(|call| call.registers.number());
        // Such a call only fills memory.
        (!matches!(number, Some(libc::SYS_getdents64 | libc::SYS_pread64 | libc::SYS_read))).then_some(())?;
        let calls = &mut *recording.calls.borrow_mut();
        let range = calls.bytes.len()..calls.bytes.len() + bytes.len();
        calls.steps[*recording.last_steps.get(&self.current)?].inputs.push((address, range));
        calls.bytes.extend_from_slice(bytes);
        Some(())
    }

    fn record_memory(&mut self, address: u64, length: usize) {
        let mut bytes = vec![0; length];
        let length = self.thread().tracee.read_some(address, &mut bytes);
        self.record_input(address, &bytes[..length]);
    }

    /// Records what the arguments point to, before Linux performs a call.
    pub(in crate::linux) fn record_arguments(&mut self, entry: &Registers) {
        match entry.number() {
            _ if !self.is_recorded() => {}
            // These are the frequent ones among the calls whose input is recorded already.
            libc::SYS_close
            | libc::SYS_lseek
            | libc::SYS_mmap
            | libc::SYS_openat
            | libc::SYS_pread64
            | libc::SYS_read => {}
            libc::SYS_rt_sigreturn => self.record_memory(entry.stack(), SIGNAL_FRAME),
            _ => entry.arguments().into_iter().for_each(|address| self.record_memory(address, LONGEST_STRUCTURE)),
        }
    }

    /// The current thread stands before or after a call that is not ours to serve.
    pub(in crate::linux) fn record_unstopped(&mut self) -> Option<()> {
        let registers = self.thread().tracee.registers().ok()?;
        let (number, arguments, result) = (registers.number(), registers.arguments(), registers.result());
        // Before a call, the result is ENOSYS.
        (OF_MEMORY.contains(&number) && result != -i64::from(libc::ENOSYS)).then_some(())?;
        let mut arguments = arguments;
        if number == libc::SYS_sigaltstack {
            // Its structure may be overwritten before the step ends, so the three fields take the place of the arguments.
            let fields = self.thread().tracee.read(arguments[0], size_of::<libc::stack_t>()).filter(|_| result == 0)?;
            (0..3).for_each(|index| arguments[index] = crate::linux::calls::word(&fields, 8 * index));
        }
        self.recording()?.calls.get_mut().steps.last_mut()?.unstopped.push((number, arguments, result));
        Some(())
    }

    pub(in crate::linux) fn record_signal(&mut self) {
        if let Some(recording) = self.recording() {
            recording.has_run_handler = true;
        }
    }

    pub(super) fn record_step(&mut self, given: u64) -> Result<Option<Stop>, Halt> {
        let (id, before, gets_signal) = (self.current, self.page.clock().0, self.thread().delivering.is_some());
        let recording = self.recording().expect("the process is recorded");
        let number = recording.calls.get_mut().steps.len();
        recording.calls.get_mut().steps.push(Step { given, ..Step::default() });
        recording.last_steps.insert(id, number);
        let stop = self.run_through_signals()?;
        let (tracee, process, now, taken) =
            (self.thread().tracee, self.thread().process, self.now, self.page.clock().0 - before);
        let recording = self.recording().expect("only the end of a process removes it");
        // A signal from the run or a rest within a loop cannot be repeated.
        let (Some(Stop::Entered), false, Ok(registers)) = (stop, gets_signal, tracee.registers()) else {
            recording.entry.limit(number);
            self.forget_start(process);
            return Ok(stop);
        };
        let calls = recording.calls.get_mut();
        let step = &mut calls.steps[number];
        (step.taken, step.registers) = (taken, registers.words());
        step.blocked = std::mem::take(&mut recording.has_run_handler).then(|| tracee.blocked_signals());
        let is_full =
            number + 1 >= recording.most_steps || calls.bytes.len() > MOST_BYTES || now - recording.began > LONGEST;
        // Linux extends the first thread's stack only when that is used.
        if id == process && registers.stack() < recording.lowest_stack {
            recording.lowest_stack = registers.stack();
            self.record_memory(registers.stack(), 1);
        }
        if is_full || self.ends_start(&registers) {
            self.save_image(process);
        }
        Ok(stop)
    }

    /// Whether a call needs the real memory of its process, or begins what differs between runs.
    fn ends_start(&mut self, entry: &Registers) -> bool {
        let [first, _, _, flags, fd, _] = entry.arguments();
        match entry.number() {
            libc::SYS_connect => self
                .server_of_call(entry)
                .is_some_and(|to| self.early_starts.tree().is_some() || self.settings.brokers.contains(&to)),
            libc::SYS_clone => first as i32 & libc::CLONE_THREAD == 0,
            libc::SYS_mmap if flags as i32 & libc::MAP_SHARED != 0 => {
                let is_writable =
                    self.offset_and_flags(fd as i32).is_none_or(|(_, flags)| flags & libc::O_ACCMODE != 0);
                // Nothing but a monitoring tool looks at the counters of a JVM.
                let file = std::fs::read_link(self.seen_from_here(fd, &[])).unwrap_or_default();
                is_writable && !file.to_string_lossy().contains(crate::JVM_COUNTERS)
            }
            libc::SYS_execve
            | libc::SYS_execveat
            | libc::SYS_exit_group
            | libc::SYS_fork
            | libc::SYS_fsetxattr
            | libc::SYS_lsetxattr
            | libc::SYS_setgroups
            | libc::SYS_setxattr
            | libc::SYS_shmat
            | libc::SYS_vfork => true,
            libc::SYS_exit => self.current == self.thread().process,
            _ => false,
        }
    }

    fn save_image(&mut self, process: Id) -> Option<()> {
        let Mode::Recording(recording) = self.images.starts.remove(&process)?.mode else { return None };
        let (entry, calls, leader) = (recording.entry, recording.calls.into_inner(), self.process().leader);
        let threads =
            self.threads_of(process).into_iter().map(|id| Ok((id, self.threads[id].tracee.vector_registers()?)));
        let saves_time = memory::user_time(leader)? >= LEAST_SAVED + PER_STEP * calls.steps.len() as u32;
        if !saves_time
            || std::io::Result::from_iter(threads).and_then(|threads| entry.save(calls, threads, leader)).is_err()
        {
            entry.limit(0);
        }
        Some(())
    }
}
