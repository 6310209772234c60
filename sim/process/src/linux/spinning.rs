//! Threads that run on without a system call, which would keep every other thread and the clock from moving.
//!
//! A loop that changes neither registers nor memory waits for another thread. It is in the same state however long it has run,
//! so stopping it at its lowest address gives the same run each time. Any other loop can be stopped only at a place that depends
//! on real time, so that happens late, and with a note.

use std::hash::Hasher;
use std::time::Duration;

use tribunal_sim::StableHasher;

use super::Processes;
use super::calls::Halt;
use super::snapshot::regions;
use super::tracee::{Stop, Tracee};
use super::watchdog::Overdue;
use super::x86_64::{LoopState, can_step};

/// The instructions that a search for a loop may follow, for each look that the watchdog has taken.
const STEPS_PER_LOOK: usize = 100;
/// A spinning thread rests for as long as it has spun so far, within these nanoseconds, but at least for a sixteenth of that.
const RESTS: (u64, u64) = (50_000, 10_000_000);
/// The processor time of each later turn of a thread that has once reached the spin limit.
const SLICE: Duration = Duration::from_millis(250);

#[derive(Clone, Default)]
pub(super) struct Spin {
    /// Since when it has stood in a loop that changes nothing, and the number of that loop's instructions.
    pub(super) waits: Option<(u64, usize)>,
    /// The lowest address of the last such loop. Its memory is not compared again.
    known: u64,
    /// The nanoseconds of its next rest, once it has reached the spin limit.
    pub(super) computes: Option<u64>,
}

/// What has become of a thread that was examined.
pub(super) enum Examined {
    Rests,
    GoesOn,
    /// One of its instructions has raised a signal, or it has ended.
    Stopped(Stop),
}

fn step(tracee: Tracee) -> Result<LoopState, Examined> {
    let registers = || tracee.registers().map_err(|_| Examined::GoesOn);
    tracee.read(registers()?.instruction(), 2).filter(|code| can_step(code)).ok_or(Examined::GoesOn)?;
    match tracee.step() {
        Stop::Signalled(libc::SIGTRAP) => Ok(registers()?.loop_state()),
        stop => Err(Examined::Stopped(stop)),
    }
}

/// A hash of the memory that a thread can write, and of its vector registers.
fn contents(tracee: Tracee) -> Option<u64> {
    let (mut hash, mut piece) = (StableHasher::new(0), vec![0; 1 << 20]);
    for (region, _) in regions(tracee).ok()?.iter().filter(|(region, _)| region.access & libc::PROT_WRITE != 0) {
        for offset in (0..region.length).step_by(piece.len()) {
            let wanted = piece.len().min((region.length - offset) as usize);
            let length = tracee.read_some(region.start + offset, &mut piece[..wanted]);
            hash.write(&piece[..length]);
        }
    }
    tracee.context().ok()?.1.as_flattened().iter().for_each(|word| hash.write_u64(*word));
    Some(hash.finish())
}

/// Brings a thread to the lowest address of a loop that changes nothing. Returns that address and the loop's length.
fn park(tracee: Tracee, most_steps: usize, known: u64) -> Result<(u64, usize), Examined> {
    let first = tracee.registers().map_err(|_| Examined::GoesOn)?.loop_state();
    let (mut lowest, mut length) = ((first, 0), 1);
    while let state = step(tracee)?
        && state != first
    {
        (length < most_steps).then_some(()).ok_or(Examined::GoesOn)?;
        (lowest, length) = (lowest.min((state, length)), length + 1);
    }
    let (address, advance) = (lowest.0[0], |steps: usize| (0..steps).try_fold(first, |_, _| step(tracee)));
    if address != known {
        let before = contents(tracee).ok_or(Examined::GoesOn)?;
        (advance(length)? == first && contents(tracee) == Some(before)).then_some(()).ok_or(Examined::GoesOn)?;
    }
    advance(lowest.1).map(|_| (address, length))
}

impl Processes {
    /// The processor time that the current thread may use without a system call.
    pub(super) fn spin_limit(&mut self) -> Duration {
        if self.thread().spin.computes.is_some() { SLICE } else { self.settings.spin_limit }
    }

    /// Lets the current thread rest if it waits in a loop of at most so many instructions.
    pub(super) fn look_for_loop(&mut self, most_steps: usize) -> Result<Examined, Halt> {
        let (now, tracee) = (self.now, self.thread().tracee);
        // Linux would reset the handler of a trap that is blocked.
        let blocked = tracee.blocked_signals();
        tracee.block_signals(blocked & !(1 << (libc::SIGTRAP - 1))).map_err(|_| self.lost())?;
        let parked = park(tracee, most_steps, self.thread().spin.known);
        tracee.block_signals(blocked).map_err(|_| self.lost())?;
        Ok(parked.map_or_else(
            |other| other,
            |(address, length)| {
                let spin = &mut self.thread().spin;
                let since = spin.waits.map_or(now, |(since, _)| since);
                (spin.waits, spin.known) = (Some((since, length)), address);
                self.watchdog.look_often();
                self.hold_until(now + (now - since).clamp(RESTS.0, RESTS.1).max((now - since) / 16));
                Examined::Rests
            },
        ))
    }

    pub(super) fn examine(&mut self, why: Overdue) -> Result<Examined, Halt> {
        let (limit, computes) = (self.settings.spin_limit, self.thread().spin.computes);
        match why {
            Overdue::MaySpin(_) if computes.is_some() => return Ok(Examined::GoesOn),
            Overdue::MaySpin(looks) => return self.look_for_loop(looks as usize * STEPS_PER_LOOK),
            Overdue::Computes => {}
        }
        let thread = self.describe_thread(self.current);
        let what = format!("{thread} has computed for {limit:?} of processor time without a system call");
        self.notes.insert(format!("{what}; the clock then moved on faster and faster, and the run may not repeat"));
        self.long_computation.get_or_insert((tribunal_contract::Time(self.now), what));
        self.thread().spin.computes = Some(computes.map_or(SLICE.as_nanos() as u64, |rest| rest + rest / 4));
        self.hold_until(self.now + computes.unwrap_or(limit.as_nanos() as u64));
        Ok(Examined::Rests)
    }

    /// When a thread first reached [`crate::Settings::spin_limit`], and a sentence that names it.
    pub fn long_computation(&self) -> Option<(tribunal_contract::Time, String)> {
        self.long_computation.clone()
    }
}
