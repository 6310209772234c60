//! Which thread runs, and for how long.
//!
//! A thread runs until its call waits, or until the seed preempts it at a call or a clock reading. Calls that concern only
//! files, memory or random numbers take no time and are never preempted. A cache file that one run finds and another does not
//! therefore leaves the order of threads as it is.
//!
//! The same holds for clock readings, because pytest, for one, reads the clock for each file that it finds. The run's time moves
//! in whole microseconds. A reading adds a nanosecond to what the next one shows, until the run's time moves on.

use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixListener};

use tribunal_contract::{SortedSet, Time};
use tribunal_sim::Seed;

use super::calls::{Call, Halt, Reply, lookup, word};
use super::tracee::{Affinity, Stop};
use super::watchdog::Stuck;
use super::{Draws, Id, Processes};
use crate::{Event, Unsupported};

/// The nanoseconds for which threads run before the caller's events get their turn.
const SLICE: u64 = 50_000;
/// The nanoseconds that a call takes, unless it is free.
pub(super) const CALL: u64 = 1_000;
/// One in so many of those calls lets the seed pick a thread anew.
const PREEMPTS: u64 = 8;
/// The nanoseconds that a thread has taken once it has read every nanosecond of a microsecond.
const MANY_READINGS: u64 = 100_000;
/// The nanoseconds that a reading of the time stamp counter takes. Each costs a real signal.
const COUNTER_READING: u64 = 100;
/// The free calls in a row after which a thread may be waiting for a file, and how many of its further ones then count as one
/// call without progress.
const FREE_CALLS: (u64, u64) = (50_000, 1_000);
/// A thread whose calls keep finding nothing to do rests for longer and longer, up to these nanoseconds. Otherwise a loop
/// that polls would take far more real time than it simulates.
const LONGEST_REST: u64 = 10_000_000;
/// The calls without progress before the first rest.
const PATIENCE: u32 = 8;

/// What is due at a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    /// The end of a thread's wait.
    Wait(Id),
    /// The end of a thread's delay or rest.
    Hold(Id),
    /// The end of the work that a slow host is busy with.
    Host,
    /// A process's timer with this number.
    Signal(Id, u32),
    /// A timer descriptor.
    Object(u64),
    /// A look at the servers outside the run.
    Outside,
    /// A look for old dirty pages.
    WriteBack,
}

/// A thread that is yet to be delayed.
pub(super) struct Delay {
    name: String,
    /// The points of preemption that it still passes.
    points: u64,
    until: u64,
}

impl Delay {
    /// Linux keeps 15 bytes of a thread's name, and a user knows the whole name from a log.
    fn means(&self, thread: &str) -> bool {
        thread.contains(&self.name) || thread.len() == 15 && self.name.starts_with(thread)
    }
}

pub(super) struct Scheduler {
    /// The threads that wait for nothing but their turn.
    pub(super) ready: Vec<Id>,
    pub(super) timers: SortedSet<(u64, Timer)>,
    draws: Draws,
    /// The affinity to restore, and the claim on the one processor that the run uses meanwhile.
    pinned: Option<(Affinity, UnixListener)>,
}

impl Scheduler {
    /// A switch between this thread and a program is several times faster on one processor than between two. Runs on one
    /// machine claim different processors, each by an abstract socket name, which ends with its process.
    pub(super) fn new(seed: Seed) -> Scheduler {
        let pinned = Affinity::current().ok().and_then(|before| {
            let all = before.processors();
            let mut names = (0..64).flat_map(|round| all.iter().map(move |processor| (round, *processor)));
            names.find_map(|(round, processor)| {
                let name = SocketAddr::from_abstract_name(format!("tribunal-processor-{processor}-{round}")).ok()?;
                let claim = UnixListener::bind_addr(&name).ok()?;
                before.only(processor).apply();
                Some((before, claim))
            })
        });
        Scheduler { ready: Vec::new(), timers: SortedSet::new(), draws: Draws(seed.fork("threads"), 0), pinned }
    }

    pub(super) fn delay(&mut self, name: &str, until: Time) -> Delay {
        Delay { name: name.to_owned(), points: self.draws.below(16), until: until.0 }
    }
}

impl Drop for Scheduler {
    fn drop(&mut self) {
        if let Some((before, _)) = &self.pinned {
            before.apply();
        }
    }
}

/// Rounds nanoseconds up to whole microseconds.
fn whole(nanoseconds: u64) -> u64 {
    nanoseconds.checked_next_multiple_of(CALL).unwrap_or(nanoseconds)
}

impl Processes {
    /// Lets threads run at this time, for a few simulated microseconds at most. Returns when it should be called again, unless
    /// the programs get something before.
    ///
    /// # Errors
    /// If a program does what cannot be simulated. No program may run afterwards.
    pub fn run(&mut self, now: Time) -> Result<Option<Time>, Unsupported> {
        self.now = self.now.max(now.0.next_multiple_of(CALL));
        let end = now.0.saturating_add(SLICE);
        loop {
            self.fire_timers();
            self.report_file_changes();
            let runnable =
                Vec::from_iter((0..self.scheduler.ready.len()).filter(|at| self.may_run(self.scheduler.ready[*at])));
            if runnable.is_empty() {
                if self.await_outside() {
                    continue;
                }
                return Ok(self.scheduler.timers.first().map(|(at, _)| Time(whole(*at))));
            }
            if self.now >= end {
                return Ok(Some(Time(self.now)));
            }
            let place = runnable[self.scheduler.draws.below(runnable.len() as u64) as usize];
            self.current = self.scheduler.ready.remove(place);
            match self.turn(end) {
                Ok(()) => self.scheduler.ready.push(self.current),
                Err(Halt::Unsupported(why)) => return Err(Unsupported(why)),
                Err(_) => {}
            }
        }
    }

    fn may_run(&self, id: Id) -> bool {
        let thread = &self.threads[id];
        let process = &self.processes[&thread.process];
        let tree = &self.trees[process.tree.0];
        let is_busy = tree.host.is_some_and(|host| self.now < self.hosts[host.0].busy_until);
        thread.held_until <= self.now && !process.is_stopped && !tree.is_paused && !is_busy
    }

    fn fire_timers(&mut self) {
        while let Some(&(at, timer)) = self.scheduler.timers.first().filter(|(at, _)| *at <= self.now) {
            self.scheduler.timers.pop_first();
            match timer {
                Timer::Wait(thread) => self.wake(thread),
                Timer::Hold(_) | Timer::Host => {}
                Timer::Signal(process, number) => self.fire_signal_timer(process, number, at),
                Timer::Object(object) => self.fire_timer_object(object, at),
                Timer::Outside => self.look_outside(),
                Timer::WriteBack => self.write_back(),
            }
        }
    }

    /// Makes a waiting thread try its call again.
    pub(super) fn wake(&mut self, id: Id) {
        if self.end_wait(id) {
            self.scheduler.ready.push(id);
        }
    }

    /// Returns whether the thread has waited.
    pub(super) fn end_wait(&mut self, id: Id) -> bool {
        let waits = self.threads.get_mut(id).and_then(|thread| thread.waits.take());
        if let Some(Some(until)) = waits {
            self.scheduler.timers.remove(&(until, Timer::Wait(id)));
        }
        waits.is_some()
    }

    /// Runs the current thread. `Ok` means that it is preempted.
    fn turn(&mut self, end: u64) -> Result<(), Halt> {
        loop {
            if self.thread().call.is_some() {
                let is_free = self.serve()?;
                let thread = self.thread();
                thread.free_calls = if is_free { thread.free_calls + 1 } else { 0 };
                let may_be_waiting =
                    thread.free_calls >= FREE_CALLS.0 && thread.free_calls.is_multiple_of(FREE_CALLS.1);
                thread.idle_calls = thread.idle_calls.saturating_add(may_be_waiting.into());
                if (!is_free || may_be_waiting) && self.is_preempted(end) {
                    return Ok(());
                }
            }
            self.prepare_signal()?;
            if self.process().is_stopped {
                return Ok(());
            }
            self.run_to_call()?;
        }
    }

    /// Charges the call that has just returned, and decides whether its thread goes on.
    fn is_preempted(&mut self, end: u64) -> bool {
        self.charge(CALL);
        let (id, thread) = (self.current, self.thread());
        let rest =
            thread.idle_calls.checked_sub(PATIENCE).map(|doublings| (CALL << doublings.min(20)).min(LONGEST_REST));
        if let Some(until) = self.take_delay().or(rest.map(|rest| self.now + rest)) {
            self.thread().held_until = until;
            self.scheduler.timers.insert((until, Timer::Hold(id)));
        }
        self.now >= end || !self.may_run(id) || self.scheduler.draws.below(PREEMPTS) == 0
    }

    fn is_to_be_delayed(&mut self) -> bool {
        let tree = self.process().tree;
        let delay = self.trees[tree.0].delay.as_ref();
        delay.is_some_and(|delay| self.now < delay.until && delay.means(&self.threads[self.current].name))
    }

    /// The end of the current thread's delay, if that begins here.
    fn take_delay(&mut self) -> Option<u64> {
        let delay = if self.is_to_be_delayed() { self.tree().delay.as_mut()? } else { return None };
        if let Some(points) = delay.points.checked_sub(1) {
            delay.points = points;
            return None;
        }
        let event = Event::Delayed(self.process().tree, self.describe_thread(self.current));
        self.announce(event);
        Some(self.tree().delay.take()?.until)
    }

    /// Resumes the current thread until it enters its next system call.
    fn run_to_call(&mut self) -> Result<(), Halt> {
        let mut readings = CALL - 1 - self.fraction();
        if self.is_to_be_delayed() {
            readings = readings.min(self.scheduler.draws.below(4));
        }
        let (tracee, wall_offset) = (self.thread().tracee, self.tree().wall_offset);
        self.page.set_clock(self.now + self.fraction(), wall_offset, readings as i64);
        self.page.set_thread(self.current);
        self.watchdog.watch(tracee);
        let stop = self.run_through_signals();
        self.watchdog.rest();
        let stop = stop?;
        match self.page.clock().0.saturating_sub(self.now) {
            fraction @ ..CALL => self.read = (self.now, fraction),
            taken => self.charge(whole(taken)),
        }
        if stop != Stop::Entered {
            return Err(self.lost());
        }
        self.thread().call = Some(Call::new(tracee.registers().map_err(|_| self.lost())?));
        Ok(())
    }

    /// Resumes the current thread until it stops for another reason than a signal.
    fn run_through_signals(&mut self) -> Result<Stop, Halt> {
        let (tracee, mut signal) = (self.thread().tracee, 0);
        loop {
            match self.may_fail_read() {
                true => tracee.resume_to_call(signal),
                false => tracee.resume(signal),
            }
            signal = match tracee.wait() {
                Stop::Returned => self.review_read().map(|()| 0)?,
                Stop::Signalled(libc::SIGSEGV) if self.read_counter()? => 0,
                Stop::Signalled(number) => self.on_signal(number)?,
                stop => return Ok(stop),
            };
        }
    }

    /// Emulates the instruction that has faulted, if it reads the processor's time stamp counter.
    fn read_counter(&mut self) -> Result<bool, Halt> {
        let tracee = self.thread().tracee;
        let registers = tracee.registers().map_err(|_| self.lost())?;
        let code = tracee.read(registers.instruction(), 3).unwrap_or_default();
        let (now, readings) = self.page.clock();
        let counter = self.page.boot() + now;
        let Some(after) = registers.after_counter_reading(&code, counter) else { return Ok(false) };
        let wall_offset = self.tree().wall_offset;
        self.page.set_clock(now + COUNTER_READING, wall_offset, readings);
        tracee.set_registers(&after).map_err(|_| self.lost())?;
        Ok(true)
    }

    /// The nanoseconds that clock readings have added since the run's time last moved.
    fn fraction(&self) -> u64 {
        if self.read.0 == self.now { self.read.1 } else { 0 }
    }

    fn charge(&mut self, nanoseconds: u64) {
        self.now += nanoseconds;
        self.thread().used += nanoseconds;
    }

    /// The time for a reading by a system call. The thread may be waiting in a loop for time to pass.
    pub(super) fn read_time(&mut self) -> u64 {
        if self.fraction() == CALL - 1 {
            self.charge(MANY_READINGS);
        }
        self.thread().idle_calls = self.thread().idle_calls.saturating_add(1);
        self.now + self.fraction()
    }

    /// The reason for which the current thread has ended without our doing.
    pub(super) fn lost(&mut self) -> Halt {
        let thread = self.describe_thread(self.current);
        let call = self.thread().call.as_ref().and_then(|call| lookup(call.registers.number())).map(|(name, _)| name);
        Halt::Unsupported(match (self.watchdog.stuck(), call) {
            (Some(Stuck::Spinning), _) => format!(
                "{thread} has run for {:?} of processor time without a system call, and no other thread can run meanwhile",
                self.settings.spin_limit
            ),
            (Some(Stuck::Blocked), Some(call)) => {
                format!("{thread} waits in `{call}` for something outside the simulation")
            }
            _ => format!("{thread} was killed from outside the simulation, perhaps for lack of memory"),
        })
    }

    /// Lets the current call wait until something wakes it, or until a time.
    pub(super) fn wait_until(&mut self, until: Option<u64>) -> Reply {
        let (id, until) = (self.current, until.map(whole));
        self.scheduler.timers.extend(until.map(|at| (at, Timer::Wait(id))));
        self.thread().waits = Some(until);
        Err(Halt::Waits)
    }

    /// The signal mask at this address, if there is one. It replaces that of the thread while the current call waits.
    pub(super) fn wait_with_mask(&mut self, address: u64) -> Result<(), Halt> {
        if address != 0 {
            self.call().mask = Some(word(&self.load(address, 8)?, 0));
        }
        Ok(())
    }
}
