//! Ends a turn that would never end: its thread spins or computes without a system call, or waits in a real one.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::tracee::Tracee;

/// The time between two looks, and the same for a run in which a thread is known to spin.
const INTERVAL: Duration = Duration::from_millis(25);
const SHORT_INTERVAL: Duration = Duration::from_millis(1);
/// The time for which a call that was passed on may sleep. A slow disk does not count, because its waits are uninterruptible.
const BLOCKED_LIMIT: Duration = Duration::from_secs(5);

/// Why the watchdog has sent SIGSTOP to the thread that runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Overdue {
    /// It has made no system call in so many looks.
    MaySpin(u32),
    /// It has used up its processor time.
    Computes,
}

#[derive(Default)]
struct Watched {
    /// The thread that runs, and the processor time that it may use. One without such a time is in a system call.
    running: Option<(Tracee, Option<Duration>)>,
    /// The looks since the count last began, the thread's processor time at the second, and the time for which it has slept.
    looks: u32,
    used_before: Option<Duration>,
    slept: Duration,
    overdue: Option<Overdue>,
    has_killed: bool,
    has_spinning_thread: bool,
}

impl Watched {
    fn look(&mut self, interval: Duration) -> Option<()> {
        let (tracee, limit) = self.running.filter(|_| self.overdue.is_none())?;
        self.looks += 1;
        let (sleeps, used) = (self.looks > 1).then(|| state_of(tracee))??;
        self.slept = if sleeps { self.slept + interval } else { Duration::ZERO };
        if self.slept >= BLOCKED_LIMIT {
            self.has_killed = true;
            tracee.signal(libc::SIGKILL);
        }
        self.overdue = match used.saturating_sub(*self.used_before.get_or_insert(used)) >= limit? {
            true => Some(Overdue::Computes),
            false => [4, 16, 64, 256].contains(&self.looks).then_some(Overdue::MaySpin(self.looks)),
        };
        self.overdue.map(|_| tracee.signal(libc::SIGSTOP))
    }
}

/// Its thread ends soon after it is dropped.
pub(super) struct Watchdog(Arc<Mutex<Watched>>);

impl Watchdog {
    pub(super) fn start() -> std::io::Result<Watchdog> {
        let shared = Arc::<Mutex<Watched>>::default();
        let (weak, mut interval) = (Arc::downgrade(&shared), INTERVAL);
        std::thread::Builder::new().name("watchdog".into()).spawn(move || {
            loop {
                std::thread::sleep(interval);
                let Some(own) = weak.upgrade().map(Watchdog) else { return };
                let mut watched = own.watched();
                watched.look(interval);
                interval = if watched.has_spinning_thread && watched.looks < 4 { SHORT_INTERVAL } else { INTERVAL };
            }
        })?;
        Ok(Watchdog(shared))
    }

    fn watched(&self) -> MutexGuard<'_, Watched> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Watches a thread until [`Watchdog::rest`]. The limit counts processor time, so the machine's load does not matter.
    pub(super) fn watch(&self, tracee: Tracee, limit: Option<Duration>) {
        self.watched().running = Some((tracee, limit));
    }

    /// Lets the limit count from now.
    pub(super) fn count_anew(&self) {
        let mut watched = self.watched();
        (watched.looks, watched.used_before, watched.slept) = (0, None, Duration::ZERO);
    }

    /// Returns why it has sent SIGSTOP since the last call, if it has.
    pub(super) fn rest(&self) -> Option<Overdue> {
        let mut watched = self.watched();
        watched.running = None;
        watched.overdue.take()
    }

    pub(super) fn look_often(&self) {
        self.watched().has_spinning_thread = true;
    }

    /// Whether it has killed a thread that waited in a real call.
    pub(super) fn has_killed(&self) -> bool {
        self.watched().has_killed
    }
}

/// Whether a thread sleeps, and the processor time that it has used.
fn state_of(Tracee(id): Tracee) -> Option<(bool, Duration)> {
    let stat = std::fs::read_to_string(format!("/proc/{id}/task/{id}/stat")).ok()?;
    // The thread's name is in parentheses and may contain anything.
    let fields = Vec::from_iter(stat.rsplit_once(')')?.1.split_whitespace());
    let ticks = fields.get(11)?.parse::<u64>().ok()? + fields.get(12)?.parse::<u64>().ok()?;
    Some((fields[0] == "S", Duration::from_millis(10 * ticks)))
}
