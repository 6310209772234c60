//! The machine that a process runs on, and its faults.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tribunal_contract::{DiskError, Time};

/// An operation of a disk that can be made to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskOperation {
    /// A write.
    Append,
    /// The creation of a file.
    Create,
    /// The opening of a file.
    Open,
    /// A read.
    Read,
    /// The removal of a file or folder.
    Remove,
    /// The renaming of a file or folder.
    Rename,
    /// A sync.
    Sync,
    /// The truncation of a file.
    Truncate,
}

/// The machine of one broker. It outlives the broker's process, so a disk that stalls is still stalled after a restart.
#[derive(Debug, Default)]
pub struct Host {
    /// Whether the machine has any fault. Most events look at nothing else.
    faulty: AtomicBool,
    state: Mutex<State>,
    /// Notified when a fault ends, or the process dies amid a step.
    healed: Condvar,
    /// The sites of `Effects::mark` that its processes have passed.
    marks: Mutex<BTreeSet<u8>>,
}

#[derive(Debug, Default)]
struct State {
    /// The number of faults that pause the process.
    pauses: u32,
    /// The time that each event takes.
    event: Duration,
    /// How far the clock is ahead, in nanoseconds.
    clock: i64,
    /// How fast the clock runs, in parts per million, and since when.
    drift: Option<(i32, Time)>,
    /// The operations that fail, each with its error, and whether only the next one does.
    failures: Vec<(DiskOperation, DiskError, bool)>,
    /// The free space in bytes. `None` is unlimited.
    free: Option<u64>,
    /// The factor by which syncs take longer. 0 and 1 change nothing.
    sync_factor: u32,
    /// The number of faults that stall syncs.
    stalls: u32,
    /// The number of changes of files until the one at which the process dies. 0 once it has died.
    fuse: Option<u32>,
}

impl Host {
    /// Keeps a mark of its process. Returns whether it is the first of this site.
    pub fn mark(&self, site: u8) -> bool {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner).insert(site)
    }

    /// The sites that its processes have marked.
    pub fn marks(&self) -> BTreeSet<u8> {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Stops the process until [`Host::resume`], as SIGSTOP does. Its sockets stay open.
    pub fn pause(&self) {
        self.change(|state| state.pauses += 1);
    }

    /// Ends one pause.
    pub fn resume(&self) {
        self.change(|state| state.pauses = state.pauses.saturating_sub(1));
    }

    /// Ends every pause, because the process is about to be killed.
    pub fn release(&self) {
        self.change(|state| state.pauses = 0);
    }

    /// Lets the process die at its `nth` next change of a file, counted from 1: neither that one nor a later one happens. Waits for
    /// this at most `patience`, and then calls `kill`, which must end the process.
    pub fn kill_amid_step(&self, nth: u32, patience: Duration, kill: impl FnOnce()) {
        self.change(|state| state.fuse = Some(nth));
        drop(self.healed.wait_timeout_while(lock(&self.state), patience, |state| state.fuse != Some(0)));
        kill();
        self.change(|state| state.fuse = None);
    }

    /// Whether the process has died amid a step, so that nothing may leave it any more.
    pub fn is_dead(&self) -> bool {
        self.is_faulty() && lock(&self.state).fuse == Some(0)
    }

    /// Makes every event of the broker take this time. Zero ends the fault.
    pub fn slow_cpu(&self, event: Duration) {
        self.change(|state| state.event = event);
    }

    /// Moves the clock by this many nanoseconds.
    pub fn jump(&self, nanos: i64) {
        self.change(|state| state.clock = state.clock.saturating_add(nanos));
    }

    /// Makes the clock run faster by this many parts per million from `now` on, or slower.
    pub fn drift(&self, ppm: i32, now: Time) {
        self.change(|state| {
            state.clock = state.ahead(now);
            state.drift = (ppm != 0).then_some((ppm, now));
        });
    }

    /// Makes an operation of the disk fail, once or until [`Host::heal`].
    pub fn fail(&self, operation: DiskOperation, error: DiskError, once: bool) {
        self.change(|state| state.failures.push((operation, error, once)));
    }

    /// Leaves this much space on the disk, in bytes. `None` is unlimited.
    pub fn leave_free(&self, bytes: Option<u64>) {
        self.change(|state| state.free = bytes);
    }

    /// Makes every sync take this many times as long. 1 ends the fault.
    pub fn slow_disk(&self, factor: u32) {
        self.change(|state| state.sync_factor = factor);
    }

    /// Makes the disk complete no sync until [`Host::unstall`].
    pub fn stall(&self) {
        self.change(|state| state.stalls += 1);
    }

    /// Ends one stall.
    pub fn unstall(&self) {
        self.change(|state| state.stalls = state.stalls.saturating_sub(1));
    }

    /// Ends every fault. A clock keeps its offset, because it would have to jump again, and its drift.
    pub fn heal(&self) {
        self.change(|state| *state = State { clock: state.clock, drift: state.drift, ..State::default() });
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = lock(&self.state);
        change(&mut state);
        self.faulty.store(state.is_faulty(), Ordering::Relaxed);
        drop(state);
        self.healed.notify_all();
    }

    fn is_faulty(&self) -> bool {
        self.faulty.load(Ordering::Relaxed)
    }

    /// Waits while the process is paused, and for as long as a slow processor needs for an event. This is the one place
    /// where a broker's thread may block, because a real process would.
    pub fn before_event(&self) {
        if !self.is_faulty() {
            return;
        }
        let state = lock(&self.state);
        let state = self.healed.wait_while(state, |state| state.pauses > 0);
        let Ok(state) = state else { return };
        let until = Instant::now() + state.event;
        // The wait ends early if the processor is healed or the process paused. The next event waits for the latter.
        let wait = |state: &mut State| !state.event.is_zero() && state.pauses == 0 && Instant::now() < until;
        let _ = self.healed.wait_timeout_while(state, until.saturating_duration_since(Instant::now()), wait);
    }

    /// The machine's clock, if the right time is `now`.
    pub fn clock(&self, now: Time) -> Time {
        if !self.is_faulty() {
            return now;
        }
        Time(now.0.saturating_add_signed(lock(&self.state).ahead(now)))
    }

    /// The error of an operation that writes `bytes` bytes, if it is to fail.
    pub fn check(&self, operation: DiskOperation, bytes: usize) -> Result<(), DiskError> {
        if !self.is_faulty() {
            return Ok(());
        }
        let mut state = lock(&self.state);
        let changes = !matches!(operation, DiskOperation::Open | DiskOperation::Read | DiskOperation::Sync);
        if let Some(left) = state.fuse.as_mut().filter(|_| changes) {
            *left = left.saturating_sub(1);
            if *left == 0 {
                self.healed.notify_all();
                return Err(DiskError::Io);
            }
        }
        if let Some(place) = state.failures.iter().position(|(failing, ..)| *failing == operation) {
            let (_, error, once) = state.failures[place];
            if once {
                state.failures.remove(place);
            }
            return Err(error);
        }
        match &mut state.free {
            Some(free) if *free < bytes as u64 => Err(DiskError::NoSpace),
            Some(free) => {
                *free -= bytes as u64;
                Ok(())
            }
            None => Ok(()),
        }
    }

    /// Waits on the thread that syncs, after a sync that took `took`: for as long as a slow disk would need in addition,
    /// and while the disk is stalled.
    pub(crate) fn after_sync(&self, took: Duration) {
        if !self.is_faulty() {
            return;
        }
        let state = lock(&self.state);
        let until = Instant::now() + took.saturating_mul(state.sync_factor.saturating_sub(1));
        let slow = |state: &mut State| state.sync_factor > 1 && Instant::now() < until;
        let rest = until.saturating_duration_since(Instant::now());
        let Ok((state, _)) = self.healed.wait_timeout_while(state, rest, slow) else { return };
        drop(self.healed.wait_while(state, |state| state.stalls > 0));
    }
}

impl State {
    /// How far the clock is ahead at this time, in nanoseconds.
    fn ahead(&self, now: Time) -> i64 {
        let drifted = self
            .drift
            .map_or(0, |(ppm, since)| i128::from(now.0.saturating_sub(since.0)) * i128::from(ppm) / 1_000_000);
        self.clock.saturating_add(drifted as i64)
    }

    fn is_faulty(&self) -> bool {
        self.fuse.is_some()
            || self.pauses > 0
            || !self.event.is_zero()
            || self.clock != 0
            || self.drift.is_some()
            || !self.failures.is_empty()
            || self.free.is_some()
            || self.sync_factor > 1
            || self.stalls > 0
    }
}

/// Locks a mutex whose holders leave nothing half done, even if they panic.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_disk_fails_once_or_until_it_is_healed() {
        let host = Host::default();
        host.fail(DiskOperation::Append, DiskError::Io, true);
        host.fail(DiskOperation::Sync, DiskError::NoSpace, false);
        assert_eq!(host.check(DiskOperation::Read, 0), Ok(()));
        assert_eq!(host.check(DiskOperation::Append, 1), Err(DiskError::Io));
        assert_eq!(host.check(DiskOperation::Append, 1), Ok(()));
        assert_eq!(host.check(DiskOperation::Sync, 0), Err(DiskError::NoSpace));
        assert_eq!(host.check(DiskOperation::Sync, 0), Err(DiskError::NoSpace));
        host.heal();
        assert_eq!(host.check(DiskOperation::Sync, 0), Ok(()));
        assert!(!host.is_faulty());
    }

    #[test]
    fn a_full_disk_takes_what_fits() {
        let host = Host::default();
        host.leave_free(Some(10));
        assert_eq!(host.check(DiskOperation::Append, 8), Ok(()));
        assert_eq!(host.check(DiskOperation::Append, 8), Err(DiskError::NoSpace));
        assert_eq!(host.check(DiskOperation::Append, 2), Ok(()));
        host.leave_free(None);
        assert_eq!(host.check(DiskOperation::Append, 8), Ok(()));
    }

    #[test]
    fn a_paused_process_continues_after_its_last_pause() {
        let host = Arc::new(Host::default());
        host.pause();
        host.pause();
        let (done, ended) = std::sync::mpsc::channel();
        let broker = host.clone();
        let thread = std::thread::spawn(move || {
            broker.before_event();
            let _ = done.send(());
        });
        host.resume();
        assert!(ended.try_recv().is_err(), "one pause is left");
        host.resume();
        ended.recv().unwrap();
        thread.join().unwrap();
    }

    #[test]
    fn a_clock_that_jumped_stays_there() {
        let host = Host::default();
        host.jump(-2_000);
        host.heal();
        assert_eq!(host.clock(Time(5_000)), Time(3_000));
    }

    #[test]
    fn a_drifting_clock_keeps_what_it_has_gained() {
        let host = Host::default();
        host.drift(500_000, Time(0));
        assert_eq!(host.clock(Time(1_000)), Time(1_500));
        host.drift(0, Time(2_000));
        assert_eq!(host.clock(Time(5_000)), Time(6_000));
    }

    #[test]
    fn a_process_that_dies_amid_a_step_changes_no_further_file() {
        let host = Host::default();
        let append = || host.check(DiskOperation::Append, 1).is_ok();
        host.kill_amid_step(2, Duration::ZERO, || {
            assert_eq!(
                [append(), host.is_dead(), append(), append(), host.is_dead()],
                [true, false, false, false, true]
            );
        });
        assert!(append() && !host.is_dead());
    }
}
