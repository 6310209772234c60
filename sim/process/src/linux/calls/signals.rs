//! Signals. One stays in our lists until its thread is about to run, and only then becomes a real signal.

use std::collections::BTreeMap;
use std::mem::offset_of;

use libc::{EINTR, EINVAL, ESRCH, SIGCHLD, SIGCONT, SIGKILL, signalfd_siginfo};

use super::Halt::{self, Fails};
use super::{Buffer, Reply, Timeout, int, set, total, word};
use crate::linux::objects::Kind;
use crate::linux::x86_64::Registers;
use crate::linux::{Id, Processes};

/// The wait status of a process that goes on after a stop.
pub(super) const CONTINUED: i32 = 0xffff;
/// The signals that stop a process by default.
const STOPPING: [i32; 4] = [libc::SIGSTOP, libc::SIGTSTP, libc::SIGTTIN, libc::SIGTTOU];
/// The signals that no mask blocks.
const UNBLOCKABLE: u64 = 1 << (SIGKILL - 1) | 1 << (libc::SIGSTOP - 1);

/// A signal with the fields of its `siginfo_t`.
#[derive(Clone, Copy, Debug)]
pub(in crate::linux) struct Signal {
    number: i32,
    code: i32,
    /// The sending process, the child or the timer.
    source: i32,
    /// The status of a child, or the value of a timer.
    value: u64,
}

impl Signal {
    pub(in crate::linux) fn from_outside(number: i32) -> Signal {
        Signal { number, code: libc::SI_USER, source: 1, value: 0 }
    }

    pub(super) fn of_timer(number: i32, timer: u32, value: u64) -> Signal {
        Signal { number, code: libc::SI_TIMER, source: timer as i32, value }
    }

    /// SIGCHLD for a child with this wait status.
    pub(super) fn of_child(child: Id, status: i32) -> Signal {
        let (code, value) = match status {
            CONTINUED => (libc::CLD_CONTINUED, SIGCONT),
            _ if libc::WIFSTOPPED(status) => (libc::CLD_STOPPED, libc::WSTOPSIG(status)),
            _ if libc::WIFEXITED(status) => (libc::CLD_EXITED, libc::WEXITSTATUS(status)),
            _ => (libc::CLD_KILLED, libc::WTERMSIG(status)),
        };
        Signal { number: SIGCHLD, code, source: child, value: value as u64 }
    }

    pub(super) fn is_valid(self) -> bool {
        (1..=64).contains(&self.number)
    }

    fn bit(self) -> u64 {
        1 << (self.number - 1)
    }

    pub(super) fn info(self) -> [u8; 128] {
        let mut info = [0; 128];
        set(&mut info, 0, self.number.to_ne_bytes());
        set(&mut info, 8, self.code.to_ne_bytes());
        set(&mut info, 16, self.source.to_ne_bytes());
        set(&mut info, 24, self.value.to_ne_bytes());
        info
    }
}

/// The handler, the flags and the rest of the `struct sigaction` of each signal that a process has set an action for.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(in crate::linux) struct SignalActions(BTreeMap<i32, (usize, i32, [u64; 2])>);

#[derive(PartialEq, Eq)]
enum Effect {
    None,
    Stops,
    Terminates,
    /// Its handler runs, with these flags.
    Handled(i32),
}

impl SignalActions {
    fn effect(&self, number: i32) -> Effect {
        match (self.0.get(&number).copied().unwrap_or_default(), number) {
            ((libc::SIG_IGN, ..), _) | ((libc::SIG_DFL, ..), SIGCHLD | SIGCONT | libc::SIGURG | libc::SIGWINCH) => {
                Effect::None
            }
            ((libc::SIG_DFL, ..), _) if STOPPING.contains(&number) => Effect::Stops,
            ((libc::SIG_DFL, ..), _) => Effect::Terminates,
            ((_, flags, _), _) => Effect::Handled(flags),
        }
    }

    /// The mask of the signals that the process has chosen to ignore.
    pub(in crate::linux) fn ignored(&self) -> u64 {
        self.mask_of(|handler| handler == libc::SIG_IGN)
    }

    /// The mask of the signals that have a handler.
    pub(in crate::linux) fn caught(&self) -> u64 {
        self.mask_of(|handler| handler != libc::SIG_IGN && handler != libc::SIG_DFL)
    }

    fn mask_of(&self, is_meant: fn(usize) -> bool) -> u64 {
        self.0.iter().filter(|(_, (handler, ..))| is_meant(*handler)).map(|(number, _)| 1 << (number - 1)).sum()
    }

    /// Each signal with its action, as Linux takes it.
    pub(in crate::linux) fn structures(&self) -> impl Iterator<Item = (i32, Vec<u8>)> {
        self.0.iter().map(|(signal, &(handler, flags, [restorer, mask]))| {
            (*signal, [handler as u64, u64::from(flags as u32), restorer, mask].map(u64::to_ne_bytes).concat())
        })
    }

    /// Whether children vanish at their end, without a wait.
    pub(super) fn discards_children(&self) -> bool {
        self.0
            .get(&SIGCHLD)
            .is_some_and(|(handler, flags, _)| *handler == libc::SIG_IGN || flags & libc::SA_NOCLDWAIT != 0)
    }

    /// Whether SIGCHLD also comes when a child stops or goes on.
    fn reports_stops(&self) -> bool {
        self.0.get(&SIGCHLD).is_none_or(|(_, flags, _)| flags & libc::SA_NOCLDSTOP == 0)
    }

    /// A new program has none of the handlers.
    pub(super) fn reset_handlers(&mut self) {
        self.0.retain(|_, (handler, ..)| *handler == libc::SIG_IGN);
    }
}

/// Adds a signal to a list. Only real-time signals queue.
fn add(pending: &mut Vec<Signal>, signal: Signal) {
    if signal.number >= 32 || pending.iter().all(|other| other.number != signal.number) {
        pending.push(signal);
    }
}

impl Processes {
    pub(in crate::linux) fn sigaction(&mut self, number: i32, action: u64) -> Reply {
        // The former action may be stored at the same address.
        let new = (action != 0).then(|| self.load(action, 32)).transpose()?;
        self.pass()?;
        if let Some(new) = new {
            self.process()
                .actions
                .0
                .insert(number, (word(&new, 0) as usize, word(&new, 8) as i32, [word(&new, 16), word(&new, 24)]));
        }
        Ok(0)
    }

    pub(in crate::linux) fn kill_call(&mut self, id: i32, number: i32) -> Reply {
        let signal = Signal { number, code: libc::SI_USER, source: self.thread().process, value: 0 };
        let (group, tree) = (self.process().group, self.thread().tree);
        let meant = self.processes.iter().filter(|(own, process)| match id {
            1.. => **own == id,
            0 => process.group == group,
            -1 => process.tree == tree && **own != signal.source,
            _ => process.group == id.saturating_neg(),
        });
        let meant = Vec::from_iter(meant.map(|(own, _)| *own));
        self.send_signal(signal, !meant.is_empty(), |p| {
            for id in meant {
                p.signal_process(id, signal);
            }
        })
    }

    pub(in crate::linux) fn kill_thread(&mut self, id: Id, number: i32) -> Reply {
        let signal = Signal { number, code: libc::SI_TKILL, source: self.thread().process, value: 0 };
        self.send_signal(signal, self.threads.contains(id), |p| p.signal_thread(id, signal))
    }

    fn send_signal(&mut self, signal: Signal, has_target: bool, send: impl FnOnce(&mut Processes)) -> Reply {
        match signal.number {
            _ if !has_target => return Err(Fails(ESRCH)),
            0 => {}
            _ if signal.is_valid() => send(self),
            _ => return Err(Fails(EINVAL)),
        }
        if self.threads.contains(self.current) { Ok(0) } else { Err(Halt::Ended) }
    }

    /// The signals that a thread does not take now.
    fn mask_of(&self, id: Id) -> u64 {
        let thread = &self.threads[id];
        let of_call = thread.call.as_ref().map(|call| (call.mask, call.awaited));
        let (mask, awaited) = of_call.unwrap_or_default();
        mask.unwrap_or_else(|| thread.tracee.blocked_signals()) & !awaited & !UNBLOCKABLE
    }

    /// Gives a signal to the first thread of a process that takes it, which is the main thread if that does.
    pub(in crate::linux) fn signal_process(&mut self, id: Id, signal: Signal) {
        if signal.number == SIGCONT {
            self.continue_process(id);
        }
        let threads = self.threads_of(id);
        match (
            threads.into_iter().find(|thread| self.mask_of(*thread) & signal.bit() == 0),
            self.processes.get_mut(&id),
        ) {
            (Some(thread), _) => self.signal_thread(thread, signal),
            (None, Some(process)) => add(&mut process.signals, signal),
            (None, None) => {}
        }
        self.review_signal_readers(id);
    }

    pub(in crate::linux) fn signal_thread(&mut self, id: Id, signal: Signal) {
        let Some(thread) = self.threads.get_mut(id) else { return };
        let process = thread.process;
        add(&mut thread.signals, signal);
        match signal.number {
            SIGKILL => return self.end_process(process, SIGKILL),
            SIGCONT => self.continue_process(process),
            _ => {}
        }
        self.wake(id);
        self.review_signal_readers(process);
    }

    /// Tells the `signalfd` objects of a process which signals are pending now.
    fn review_signal_readers(&mut self, process: Id) {
        let own = self.objects.signal_readers.iter().filter(|(_, owner)| **owner == process);
        for id in Vec::from_iter(own.map(|(id, _)| *id)) {
            let of_threads = self.threads.values().filter(|one| one.process == process).flat_map(|one| &one.signals);
            let pending = self
                .processes
                .get(&process)
                .into_iter()
                .flat_map(|one| &one.signals)
                .chain(of_threads)
                .fold(0, |set, signal| set | signal.bit());
            if let Kind::Signals { set, is_pending } = &mut self.objects[id].kind {
                *is_pending = pending & *set != 0;
                self.changed(id);
            }
        }
    }

    pub(super) fn signalfd(&mut self, fd: i32, set: u64, flags: i32) -> Reply {
        let kind = Kind::Signals { set: word(&self.load(set, 8)?, 0) & !UNBLOCKABLE, is_pending: false };
        let fd = match self.object_of(fd) {
            None if fd == -1 => self.open_object(kind, flags)?,
            Some(id) if self.objects.signal_readers.contains_key(&id) => {
                self.objects[id].kind = kind;
                fd as u64
            }
            _ => return Err(Fails(EINVAL)),
        };
        let (id, process) = (self.object_of(fd as i32).ok_or(Fails(EINVAL))?, self.thread().process);
        self.objects.signal_readers.insert(id, process);
        self.review_signal_readers(process);
        Ok(fd)
    }

    /// Reads one signal from such an object. After a `fork`, the object follows the process that has read it last.
    pub(super) fn read_signal(&mut self, id: u64, wanted: u64, buffers: &[Buffer]) -> Reply {
        let (mut info, process) = ([0; size_of::<signalfd_siginfo>()], self.thread().process);
        if total(buffers) < info.len() {
            return Err(Fails(EINVAL));
        }
        self.objects.signal_readers.insert(id, process);
        let taken = self.take_pending(wanted);
        self.review_signal_readers(process);
        let Some(signal) = taken else { return self.wait_on(id, 0, Timeout::Nanos(None)) };
        set(&mut info, offset_of!(signalfd_siginfo, ssi_signo), signal.number.to_ne_bytes());
        set(&mut info, offset_of!(signalfd_siginfo, ssi_code), signal.code.to_ne_bytes());
        set(&mut info, offset_of!(signalfd_siginfo, ssi_pid), signal.source.to_ne_bytes());
        set(&mut info, offset_of!(signalfd_siginfo, ssi_status), (signal.value as i32).to_ne_bytes());
        set(&mut info, offset_of!(signalfd_siginfo, ssi_ptr), signal.value.to_ne_bytes());
        self.scatter(buffers, &info)
    }

    /// Ends the stop of a process, and drops the signals that would stop it. SIGCONT does that even while it is blocked.
    fn continue_process(&mut self, id: Id) {
        let is_kept = |signal: &Signal| !STOPPING.contains(&signal.number);
        for thread in self.threads.values_mut().filter(|thread| thread.process == id) {
            thread.signals.retain(is_kept);
        }
        let Some(process) = self.processes.get_mut(&id) else { return };
        process.signals.retain(is_kept);
        if process.is_stopped {
            self.set_stopped(id, CONTINUED);
        }
    }

    /// Stops a process or lets it go on, as this wait status says, and tells its parent.
    fn set_stopped(&mut self, id: Id, status: i32) {
        let Some(process) = self.processes.get_mut(&id) else { return };
        process.is_stopped = status != CONTINUED;
        process.unreported = Some(status);
        let parent = process.parent;
        self.wake_process(parent);
        if self.processes.get(&parent).is_some_and(|parent| parent.actions.reports_stops()) {
            self.signal_process(parent, Signal::of_child(id, status));
        }
    }

    /// Offers the signals that an ended thread had taken for its process to the other threads.
    pub(super) fn pass_on_signals(&mut self, process: Id, signals: Vec<Signal>) {
        for signal in signals {
            if signal.code != libc::SI_TKILL && signal.number != libc::SIGPIPE {
                self.signal_process(process, signal);
            }
        }
    }

    /// Takes a pending signal of the current thread from this set.
    fn take_pending(&mut self, set: u64) -> Option<Signal> {
        let take =
            |pending: &mut Vec<Signal>| Some(pending.remove(pending.iter().position(|one| one.bit() & set != 0)?));
        take(&mut self.thread().signals).or_else(|| take(&mut self.process().signals))
    }

    /// Acts on the signals that the current thread takes, up to the first that has a handler. That one becomes a real signal.
    /// Returns the flags of its action.
    pub(in crate::linux) fn prepare_signal(&mut self) -> Result<Option<i32>, Halt> {
        if self.thread().delivering.is_some() || self.thread().signals.is_empty() && self.process().signals.is_empty() {
            return Ok(None);
        }
        let mask = self.mask_of(self.current);
        while let Some(signal) = self.take_pending(!mask) {
            match self.process().actions.effect(signal.number) {
                Effect::None => {}
                Effect::Stops => {
                    let process = self.thread().process;
                    self.set_stopped(process, libc::W_STOPCODE(signal.number));
                    break;
                }
                Effect::Terminates => return Err(self.end_current_process(signal.number)),
                Effect::Handled(flags) => {
                    let thread = self.thread();
                    thread.delivering = Some(signal);
                    thread.tracee.signal(signal.number);
                    return Ok(Some(flags));
                }
            }
        }
        Ok(None)
    }

    /// Ends the wait of the current call if a handler must run. Returns the registers with which its thread then goes on.
    pub(super) fn interrupt(&mut self) -> Result<Registers, Halt> {
        self.call().has_waited = true;
        if self.call().is_uninterruptible {
            return Err(Halt::Waits);
        }
        let flags = self.prepare_signal()?.ok_or(Halt::Waits)?;
        self.end_wait(self.current);
        if let Some(mask) = self.call().mask {
            // Only Linux can run the handler under this mask and restore the former one afterwards.
            let address = self.page.put(0, &mask.to_ne_bytes());
            self.inject(libc::SYS_rt_sigsuspend, [address, 8, 0, 0, 0, 0]).ok();
        }
        let call = self.call();
        call.is_unchanged = false;
        Ok(match call.progress {
            0 if call.is_restartable && flags & libc::SA_RESTART != 0 => call.registers.before_call(),
            0 => call.registers.returning(-i64::from(EINTR)),
            written => call.registers.returning(written as i64),
        })
    }

    /// Decides on a real signal at which the current thread has stopped. Returns the signal to deliver, or 0.
    pub(in crate::linux) fn on_signal(&mut self, number: i32) -> Result<i32, Halt> {
        let tracee = self.thread().tracee;
        if let Some(ours) = self.thread().delivering.take_if(|ours| ours.number == number) {
            tracee.set_signal_info(&ours.info()).map_err(|_| self.lost())?;
        } else {
            let is_fault = matches!(number, libc::SIGBUS | libc::SIGFPE | libc::SIGILL | libc::SIGSEGV | libc::SIGTRAP);
            // Another process has sent it, at a time that no seed repeats.
            if !is_fault || tracee.signal_info().is_ok_and(|info| int(&info, 8) <= 0) {
                return Ok(0);
            }
            // Linux has reset the handler if the signal was blocked, as it is within that handler.
            if !has_handler(tracee.0, number) {
                return Err(self.end_current_process(number));
            }
        }
        let actions = &mut self.process().actions;
        if matches!(actions.effect(number), Effect::Handled(flags) if flags & libc::SA_RESETHAND != 0) {
            actions.0.remove(&number);
            // A start from an image would keep the handler.
            self.note_given(number);
        }
        self.record_signal();
        Ok(number)
    }

    pub(in crate::linux) fn sigpending(&mut self, to: u64) -> Reply {
        let pending = [self.thread().signals.clone(), self.process().signals.clone()].concat();
        self.store(to, &[pending.iter().fold(0, |set, signal| set | signal.bit())])
    }

    pub(in crate::linux) fn sigsuspend(&mut self, mask: u64) -> Reply {
        self.wait_with_mask(mask)?;
        self.wait_until(None)
    }

    pub(in crate::linux) fn sigtimedwait(&mut self, set: u64, info: u64, timeout: Timeout) -> Reply {
        let awaited = word(&self.load(set, 8)?, 0);
        self.call().awaited = awaited;
        let Some(signal) = self.take_pending(awaited) else {
            return self.wait_for(timeout).and(Err(Fails(libc::EAGAIN)));
        };
        if info != 0 {
            self.store_bytes(info, &signal.info())?;
        }
        Ok(signal.number as u64)
    }
}

/// Whether Linux has a handler of a thread's process for a signal.
fn has_handler(thread: i32, number: i32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{thread}/status")).unwrap_or_default();
    let caught = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigCgt:")?.trim(), 16).ok());
    caught.is_some_and(|caught| caught & 1 << (number - 1) != 0)
}
