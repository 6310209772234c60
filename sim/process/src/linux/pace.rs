//! The simulated time that a thread takes when it goes on and on without input.
//!
//! From outside, an event loop with much ready work looks like one that polls, and a long report like an endless one. So the
//! first hundred thousand such calls take about as long as on Linux. Later ones take longer and longer, which brings an endless
//! loop to any timeout within a few seconds of real time. Input and waiting take the count back.

use super::Processes;

/// What a call adds to the count: one that finds nothing, fails or prints the same again, and one that prints something new.
const FRUITLESS: i64 = 4;
const NEW_TEXT: i64 = 2;
/// The same for a thousand clock readings in a row, and the printed bytes that add one more.
pub(super) const MANY_READINGS: i64 = 20 * FRUITLESS;
const PRINTED_BYTES: i64 = 128;
/// The counts from which a fruitless call takes [`AS_ON_LINUX`] nanoseconds and from which that grows, and the count in which it doubles.
const TAKES_TIME: i64 = 20_000 * FRUITLESS;
const GROWS: i64 = 100_000 * FRUITLESS;
const DOUBLES: i64 = 4_000 * FRUITLESS;
/// The number of empty polls, with no wait between them, from which a thread does little else.
const SPINS: u32 = 500;
const AS_ON_LINUX: u64 = 10_000;
/// The count from which the verdict has a note.
const NOTED: i64 = GROWS + 3 * DOUBLES;
/// Each byte from a socket or pipe pays for one later call, down to this count.
const LEAST: i64 = -200_000 * FRUITLESS;
/// A thread rests only once it owes so many nanoseconds, because each rest takes real time.
const SHORTEST_REST: u64 = 1_000_000;

#[derive(Clone, Default)]
pub(super) struct Pace {
    count: i64,
    owed: u64,
    empty_polls: u32,
    has_looped: bool,
    /// Whether it is a Java client that has polled its brokers without a pause.
    pub(super) polls_brokers: bool,
    /// A hash of its last write.
    last_text: u64,
}

/// What a system call has done.
pub(super) struct Done {
    pub(super) number: i64,
    pub(super) result: i64,
    /// The nanoseconds for which it has waited, if it has.
    pub(super) waited: Option<u64>,
    pub(super) target: Target,
    pub(super) data: u64,
}

/// Where the bytes of a call have gone, or have come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Target {
    File,
    /// The output of the command.
    Output,
    Other,
}

impl Pace {
    /// Whether an earlier loop of the thread has gone on until the clock moved faster.
    pub(super) fn is_known_to_poll(&self) -> bool {
        self.has_looped && self.count < GROWS
    }

    /// Whether it has just made so many empty polls that it probably has no other work.
    pub(super) fn has_begun_to_spin(&self) -> bool {
        self.empty_polls == SPINS
    }

    pub(super) fn must_rest(&self) -> bool {
        self.owed >= SHORTEST_REST
    }

    pub(super) fn take_rest(&mut self) -> Option<u64> {
        self.must_rest().then(|| std::mem::take(&mut self.owed))
    }

    fn take_back(&mut self, count: i64, least: i64) {
        self.count = self.count.saturating_sub(count).max(least.min(self.count));
    }
}

impl Processes {
    pub(super) fn count_call(&mut self, Done { number, result, waited, target, data }: Done) {
        let pace = &mut self.thread().pace;
        // Two threads that print wait for each other's lock all the time.
        if let Some(waited) = waited.filter(|waited| number != libc::SYS_futex || *waited >= SHORTEST_REST) {
            pace.take_back((waited / 1_000) as i64 * FRUITLESS, 0);
            pace.empty_polls = 0;
        }
        let count = match (number, result) {
            (
                libc::SYS_getdents64
                | libc::SYS_pread64
                | libc::SYS_read
                | libc::SYS_readv
                | libc::SYS_recvfrom
                | libc::SYS_recvmsg,
                1..,
            ) => {
                return pace.take_back(result * FRUITLESS, if target == Target::File { 0 } else { LEAST });
            }
            (libc::SYS_write | libc::SYS_writev, 1..) if target != Target::Other => {
                let of_call = if std::mem::replace(&mut pace.last_text, data) == data { FRUITLESS } else { NEW_TEXT };
                of_call + if target == Target::Output { result / PRINTED_BYTES } else { 0 }
            }
            (libc::SYS_futex | libc::SYS_rt_sigreturn, _) | (_, 0..) => return,
            _ => FRUITLESS,
        };
        self.add_to_pace(count);
    }

    /// The current call has looked for events, and has found none.
    pub(super) fn count_empty_poll(&mut self) {
        let pace = &mut self.thread().pace;
        pace.empty_polls = pace.empty_polls.saturating_add(1);
        self.add_to_pace(FRUITLESS);
    }

    pub(super) fn add_to_pace(&mut self, count: i64) {
        let pace = &mut self.thread().pace;
        pace.count += count;
        if pace.count > TAKES_TIME {
            let doublings = ((pace.count - GROWS) / DOUBLES).clamp(0, 20);
            pace.owed += (AS_ON_LINUX << doublings) * count as u64 / FRUITLESS as u64;
        }
        if (NOTED..NOTED + count).contains(&pace.count) {
            (self.thread().pace.has_looped, self.has_looped) = (true, true);
            self.note_on_time(
                "polled or printed for so long without input that each call was given more and more simulated time",
            );
        }
    }

    /// Whether a thread has gone on without input until the clock moved faster for it.
    pub fn has_looped(&self) -> bool {
        self.has_looped || self.long_computation.is_some()
    }

    /// Notes that a rule of the simulation has decided how long the current thread takes.
    pub(super) fn note_on_time(&mut self, what: &str) {
        let (thread, tree) = (self.thread().name.clone(), self.tree().name.clone());
        self.notes.insert(format!("thread {} of {tree} {what}; on Linux it may be faster", thread.escape_debug()));
    }
}
