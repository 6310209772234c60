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
use super::spinning::Examined;
use super::tracee::{Affinity, Stop};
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
/// The number of those after which the verdict has a note. They take a second.
const NOTED_RESTS: u32 = PATIENCE + 112;
/// Programs time a loop, and double it until it takes a microsecond. So after this many clock readings in a row, the next one takes
/// time. That costs a stop, and happens only so often for a thread.
const UNTIMED_READINGS: u64 = 12;
const TIMED_READINGS: u32 = 64;
/// The thread of a JVM that stops all others, as for a garbage collection. It sleeps only while it waits for one of them.
pub(super) const STOPS_THE_JVM: &str = "VM Thread";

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
    /// A timer descriptor, or the bytes that a socket holds back.
    Object(u64),
    /// A look at the servers outside the run.
    Outside,
    /// A look for old dirty pages.
    WriteBack,
    /// The end of a connection's wait for its first bytes or for a reader, which a socket option has set.
    Connection(u64),
}

/// A thread that is yet to be delayed.
#[derive(Clone)]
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

#[derive(Clone)]
pub(super) struct Scheduler {
    /// The threads that wait for nothing but their turn.
    pub(super) ready: Vec<Id>,
    pub(super) timers: SortedSet<(u64, Timer)>,
    pub(super) draws: Draws,
}

/// The affinity to restore, and the claim on the one processor that the run uses meanwhile.
pub(super) struct Pinning(Option<(Affinity, UnixListener)>);

impl Pinning {
    /// A switch between this thread and a program is several times faster on one processor than between two. Runs on one
    /// machine claim different processors, each by an abstract socket name, which ends with its process.
    pub(super) fn new() -> Pinning {
        Pinning(Affinity::current().ok().and_then(|before| {
            let all = before.processors();
            let mut names = (0..64).flat_map(|round| all.iter().map(move |processor| (round, *processor)));
            names.find_map(|(round, processor)| {
                let name = SocketAddr::from_abstract_name(format!("tribunal-processor-{processor}-{round}")).ok()?;
                let claim = UnixListener::bind_addr(&name).ok()?;
                before.only(processor).apply();
                Some((before, claim))
            })
        }))
    }
}

impl Scheduler {
    pub(super) fn new(seed: Seed) -> Scheduler {
        Scheduler { ready: Vec::new(), timers: SortedSet::new(), draws: Draws(seed.fork("threads"), 0) }
    }

    pub(super) fn delay(&mut self, name: &str, until: Time) -> Delay {
        Delay { name: name.to_owned(), points: self.draws.below(16), until: until.0 }
    }
}

impl Drop for Pinning {
    fn drop(&mut self) {
        if let Some((before, _)) = &self.0 {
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
        self.date_power_losses();
        self.date_acts();
        let next = self.run_threads(now);
        self.end_dated_acts();
        next
    }

    fn run_threads(&mut self, now: Time) -> Result<Option<Time>, Unsupported> {
        let end = now.0.saturating_add(SLICE);
        loop {
            self.review_early_starts();
            self.fire_timers();
            self.report_file_changes();
            let runnable =
                Vec::from_iter((0..self.scheduler.ready.len()).filter(|at| self.may_run(self.scheduler.ready[*at])));
            if runnable.is_empty() {
                if let Some(until) = self.early_starts.until() {
                    self.now = self.next_timer().map_or(until, |(at, _)| whole(at).min(until));
                    continue;
                }
                if self.await_outside() {
                    continue;
                }
                return Ok(self.scheduler.timers.first().map(|(at, _)| Time(whole(*at))));
            }
            if self.now >= self.early_starts.until().unwrap_or(end) {
                return Ok(Some(Time(self.now)));
            }
            let place = runnable[self.scheduler.draws.below(runnable.len() as u64) as usize];
            self.current = self.scheduler.ready.remove(place);
            self.watchdog.count_anew();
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
        thread.held_until <= self.now
            && !process.is_stopped
            && !tree.is_paused
            && !is_busy
            && self.early_starts.tree().is_none_or(|alone| alone == process.tree)
    }

    fn fire_timers(&mut self) {
        while let Some((at, timer)) = self.next_timer().filter(|(at, _)| *at <= self.now) {
            self.scheduler.timers.remove(&(at, timer));
            match timer {
                Timer::Wait(thread) => self.wake(thread),
                Timer::Hold(_) | Timer::Host => {}
                Timer::Signal(process, number) => self.fire_signal_timer(process, number, at),
                Timer::Object(socket) if self.objects.endpoint(socket).is_some() => self.uncork(socket),
                Timer::Object(object) => self.fire_timer_object(object, at),
                Timer::Connection(socket) => self.fire_connection_timer(socket),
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
                if (!is_free || may_be_waiting || thread.pace.must_rest()) && self.is_preempted(end) {
                    return Ok(());
                }
            }
            self.prepare_signal()?;
            if self.process().is_stopped {
                return Ok(());
            }
            if !self.run_to_call()? || self.pauses_at_effect()? || self.early_starts.has_connected() {
                return Ok(());
            }
        }
    }

    /// Charges the call that has just returned, and decides whether its thread goes on.
    fn is_preempted(&mut self, end: u64) -> bool {
        self.charge(CALL);
        let (id, thread) = (self.current, self.thread());
        let rest =
            thread.idle_calls.checked_sub(PATIENCE).map(|doublings| (CALL << doublings.min(20)).min(LONGEST_REST));
        let rest = rest.max(thread.pace.take_rest());
        if thread.idle_calls == NOTED_RESTS && !self.only_waits_for_brokers() {
            self.note_on_time("kept finding nothing to do, and was given 10 ms for each call");
        }
        let rest = rest.map(|rest| rest.max(self.gap_of_wait().unwrap_or(0)));
        if let Some(until) = self.take_delay() {
            self.thread().delayed_until = until;
        }
        if let until = self.thread().delayed_until.max(self.now + rest.unwrap_or(0))
            && until > self.now
        {
            self.hold_until(until);
        }
        self.now >= self.early_starts.until().unwrap_or(end)
            || !self.may_run(id)
            || self.scheduler.draws.below(PREEMPTS) == 0
    }

    /// Whether the current thread is one of Kafka, of librdkafka or a thread in a Java consumer. Those poll without
    /// a timeout while they wait for a broker, and have no other work meanwhile.
    pub(super) fn only_waits_for_brokers(&mut self) -> bool {
        self.is_sealed()
            || self.thread().pace.polls_brokers
            || ["rdk:", "consumer_backgr"].iter().any(|start| self.thread().name.starts_with(start))
    }

    pub(super) fn hold_until(&mut self, until: u64) {
        self.thread().held_until = until;
        self.scheduler.timers.insert((until, Timer::Hold(self.current)));
    }

    /// The current thread sleeps or yields. If its whole JVM waits for a delayed thread, that one goes on to its next call.
    pub(super) fn let_jvm_reach_safepoint(&mut self) {
        let (now, process) = (self.now, self.thread().process);
        if self.thread().name == STOPS_THE_JVM {
            let delayed = self.threads.values_mut().filter(|one| one.process == process && one.delayed_until > now);
            delayed.for_each(|thread| thread.held_until = now);
        }
    }

    fn has_timed_readings(&mut self) -> bool {
        self.thread().timed_readings < TIMED_READINGS && !self.is_sealed()
    }

    fn is_to_be_delayed(&mut self) -> bool {
        let tree = self.thread().tree;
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
        let event = Event::Delayed(self.thread().tree, self.describe_thread(self.current));
        self.announce(event);
        Some(self.tree().delay.take()?.until)
    }

    /// Resumes the current thread until it enters its next system call. False if it must rest before.
    fn run_to_call(&mut self) -> Result<bool, Halt> {
        let mut readings = CALL - 1 - self.fraction();
        if self.is_to_be_delayed() {
            readings = readings.min(self.scheduler.draws.below(4));
        } else if self.has_timed_readings() {
            readings = readings.min(UNTIMED_READINGS);
        }
        let (tracee, offsets) = (self.thread().tracee, (self.tree().wall_offset, self.tree().boot));
        self.page.set_clock(self.now + self.fraction(), offsets, readings as i64);
        self.page.set_thread(self.current);
        let stop = self.run_or_repeat()?;
        match self.page.clock().0.saturating_sub(self.now) {
            fraction @ ..CALL => self.read = (self.now, fraction),
            taken => self.charge(whole(taken)),
        }
        match stop {
            Some(Stop::Entered) => {}
            Some(_) => return Err(self.lost()),
            None => return Ok(false),
        }
        let call = Call::new(tracee.registers().map_err(|_| self.lost())?, self.now);
        self.count_call_of_start(&call.registers);
        // A computation also asks for memory, and Python's threads take turns through a futex.
        let number = call.registers.number();
        let is_for_memory = matches!(number, libc::SYS_brk | libc::SYS_mmap);
        if !is_for_memory {
            self.watchdog.count_anew();
        }
        let thread = self.thread();
        thread.spin.computes.take_if(|_| !is_for_memory && !matches!(number, libc::SYS_futex | libc::SYS_rt_sigreturn));
        (thread.call, thread.spin.waits) = (Some(call), None);
        Ok(true)
    }

    /// Resumes the current thread until it stops for another reason than a signal. `None` if it must rest before.
    pub(super) fn run_through_signals(&mut self) -> Result<Option<Stop>, Halt> {
        let (limit, thread, mut signal, mut overdue) = (self.spin_limit(), self.thread(), 0, None);
        let (tracee, spins) = (thread.tracee, thread.spin.waits.filter(|_| thread.delivering.is_none()));
        let mut examined = spins.map(|(_, length)| self.look_for_loop(length)).transpose()?;
        loop {
            let stop = match examined.take() {
                Some(Examined::Rests) => return Ok(None),
                Some(Examined::Stopped(stop)) => stop,
                Some(Examined::GoesOn) | None => {
                    self.watchdog.watch(tracee, overdue.is_none().then_some(limit));
                    match self.may_fail_read() || self.is_recorded() {
                        true => tracee.resume_to_call(signal),
                        false => tracee.resume(signal),
                    }
                    tracee.wait()
                }
            };
            (overdue, signal) = (self.watchdog.rest().or(overdue), 0);
            match stop {
                Stop::Returned if self.is_recorded() => _ = self.record_unstopped(),
                Stop::Returned => self.review_read()?,
                // The watchdog's signal would interrupt the call, so the thread takes it first.
                Stop::Entered if overdue.is_some() => tracee
                    .registers()
                    .and_then(|entry| tracee.set_registers(&entry.before_call()))
                    .map_err(|_| self.lost())?,
                Stop::Signalled(libc::SIGSTOP) => examined = overdue.take().map(|why| self.examine(why)).transpose()?,
                Stop::Signalled(libc::SIGSEGV) if self.read_counter()? => {}
                Stop::Signalled(number) => signal = self.on_signal(number)?,
                stop => return Ok(Some(stop)),
            }
        }
    }

    /// Emulates the instruction that has faulted, if it reads the processor's time stamp counter.
    fn read_counter(&mut self) -> Result<bool, Halt> {
        let tracee = self.thread().tracee;
        let registers = tracee.registers().map_err(|_| self.lost())?;
        let code = tracee.read(registers.instruction(), 3).unwrap_or_default();
        let (now, _) = self.page.clock();
        let counter = self.tree().boot + now;
        let Some(after) = registers.after_counter_reading(&code, counter) else { return Ok(false) };
        self.page.advance_clock(COUNTER_READING);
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
        let are_many = self.fraction() == CALL - 1;
        if are_many {
            self.charge(MANY_READINGS);
        } else if self.has_timed_readings() {
            self.thread().timed_readings += 1;
            self.charge(2 * CALL);
        }
        match self.is_sealed() || self.thread().pace.is_known_to_poll() {
            true => self.thread().idle_calls = self.thread().idle_calls.saturating_add(1),
            false => self.add_to_pace(if are_many { super::pace::MANY_READINGS } else { 1 }),
        }
        self.now + self.fraction()
    }

    /// The reason for which the current thread has ended without our doing.
    pub(super) fn lost(&mut self) -> Halt {
        let thread = self.describe_thread(self.current);
        let call = self.thread().call.as_ref().and_then(|call| lookup(call.registers.number())).map(|(name, _)| name);
        Halt::Unsupported(match (self.watchdog.has_killed(), call) {
            (true, Some(call)) => {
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
        self.show_wait(until);
        if let Some(end) = self.gap_of_wait().map(|gap| self.now + gap).filter(|end| *end > self.threads[id].held_until)
        {
            self.hold_until(end);
        }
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
