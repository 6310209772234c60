//! Slows the threads that keep waking while the caller only waits. Each wake-up takes real time, and such a wait lasts minutes.

use super::Processes;
use crate::Slowed;

/// The nanoseconds between two wake-ups of the slowest thread. One that wakes less often is never slowed.
const LONGEST_GAP: u64 = 50_000_000;
const FIRST_GAP: u64 = 1_000_000;
/// The further wake-ups before the first gap, and those after which it doubles.
const UNSLOWED: u64 = 1_000;
const DOUBLES: u64 = 50;

/// The wake-ups of a thread beyond one for each [`LONGEST_GAP`].
#[derive(Clone, Default)]
pub(super) struct Surplus {
    /// The time by which they would have happened at that rate.
    due: u64,
}

impl Processes {
    /// Says which threads are slowed from now on. Every thread begins anew.
    pub fn slow_down(&mut self, slowed: Slowed) {
        self.slowed = slowed;
        self.threads.values_mut().for_each(|thread| thread.surplus = Surplus::default());
    }

    /// The current thread is about to wait or rest. Returns the nanoseconds for which it must not run.
    pub(super) fn gap_of_wait(&mut self) -> Option<u64> {
        let is_meant = match self.slowed {
            Slowed::Nothing => false,
            Slowed::ClientThreads => self.only_waits_for_brokers(),
            Slowed::Everything => true,
        };
        (is_meant && !self.is_sealed()).then_some(())?;
        let (now, surplus) = (self.now, &mut self.thread().surplus);
        surplus.due = surplus.due.max(now) + LONGEST_GAP;
        let beyond = ((surplus.due - now) / LONGEST_GAP).checked_sub(UNSLOWED)?;
        if beyond == DOUBLES {
            self.note_on_time("kept waking after `within` had passed without progress, and then woke only every 50 ms");
        }
        Some((FIRST_GAP << (beyond / DOUBLES).min(10)).min(LONGEST_GAP))
    }
}
