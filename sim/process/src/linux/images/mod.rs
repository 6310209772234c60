//! Starts a program from an image of an earlier start, without the computation between its system calls.
//!
//! One run records the calls of a process and then saves its memory. In a later run the new process makes the same calls with the
//! same arguments, so Linux and the simulator build its threads, descriptors and files as ever. Each result is compared with the
//! recorded one. If all are equal, the process would have computed the same memory, and it gets the saved one.

mod folder;
mod memory;
mod recording;
mod repeating;

use std::fs;
use std::hash::{Hash, Hasher};
use std::os::unix::fs::MetadataExt;

use serde::{Deserialize, Serialize};
use tribunal_contract::SortedMap;
use tribunal_sim::{StableHasher, stable_hash};
use twox_hash::XxHash3_64;

use self::folder::{Entry, Found};
use self::recording::Recording;
use self::repeating::Repeating;
use super::calls::{Arguments, Buffer, Halt};
use super::snapshot::regions;
use super::tracee::Stop;
use super::x86_64::RegisterWords;
use super::{Id, Processes};
use crate::Tree;

/// What a thread has done from one of its stops to its next system call.
#[derive(Default, Serialize, Deserialize)]
struct Step {
    /// A hash of all that its process had been given before.
    given: u64,
    /// The calls that need no stop, each with its result.
    unstopped: Vec<(i64, Arguments, i64)>,
    /// The nanoseconds that it has added to the clock.
    taken: u64,
    /// The signals that it blocks, if a handler has changed them.
    blocked: Option<u64>,
    registers: RegisterWords,
    /// The memory that its calls read: an address, and a range of [`Calls::bytes`].
    inputs: Vec<(u64, std::ops::Range<usize>)>,
}

#[derive(Default)]
struct Calls {
    steps: Vec<Step>,
    bytes: Vec<u8>,
}

enum Mode {
    /// It stands before its first instruction.
    New,
    Recording(Box<Recording>),
    Repeating(Box<Repeating>),
}

struct Start {
    given: StableHasher,
    mode: Mode,
}

#[derive(Default)]
pub(super) struct Images {
    /// The processes that have not reached the end of their start.
    starts: SortedMap<Id, Start>,
    /// Whether programs start without them, because a checkpoint will follow.
    are_unwanted: bool,
    unfit: Option<u64>,
    used: u32,
}

impl Images {
    /// Whether a process still lacks the memory of its image.
    pub(super) fn are_in_use(&self) -> bool {
        self.starts.values().any(|start| matches!(start.mode, Mode::Repeating(_)))
    }
}

impl Processes {
    pub(crate) fn set_wants_images(&mut self, wants: bool) {
        self.images.are_unwanted = !wants;
    }

    /// Lets the processes of a tree, which has not run yet, use [`crate::Settings::images`].
    pub fn allow_images(&mut self, tree: Tree) {
        self.trees[tree.0].has_images = self.settings.images.is_some();
        self.begin_program(self.trees[tree.0].root);
    }

    /// The image that has ended this run because it did not fit. The run must be made again, with that in `unfit_images`.
    pub fn unfit_image(&self) -> Option<u64> {
        self.images.unfit
    }

    /// The number of processes that have started from an image.
    pub fn images_used(&self) -> u32 {
        self.images.used
    }

    pub(super) fn begin_program(&mut self, process: Id) {
        if self.trees[self.processes[&process].tree.0].has_images && !self.images.are_unwanted {
            self.images.starts.insert(process, Start { given: StableHasher::new(0), mode: Mode::New });
        }
    }

    pub(super) fn forget_start(&mut self, process: Id) {
        self.images.starts.remove(&process);
    }

    pub(super) fn see_connection(&mut self, to: std::net::SocketAddrV4) {
        self.has_reached_broker |= self.settings.brokers.contains(&to);
    }

    fn current_start(&mut self) -> Option<&mut Start> {
        (!self.images.starts.is_empty()).then_some(())?;
        self.images.starts.get_mut(&self.threads.get(self.current)?.process)
    }

    /// Notes something on which the current process may depend.
    pub(super) fn note_given(&mut self, value: impl Hash) {
        if let Some(start) = self.current_start() {
            value.hash(&mut start.given);
        }
    }

    /// The same for all the bytes that it has moved to or from a file.
    pub(super) fn note_transferred(&mut self, buffers: &[Buffer], mut length: u64) -> Option<()> {
        self.current_start()?;
        for &(address, space) in buffers {
            let bytes = self.thread().tracee.read(address, space.min(length) as usize)?;
            length -= bytes.len() as u64;
            self.record_input(address, &bytes);
            self.note_given(XxHash3_64::oneshot(&bytes));
        }
        Some(())
    }

    /// The same for a file that it has mapped. One that the run has written has another time in each run.
    pub(super) fn note_mapped(&mut self, fd: u64) -> Option<()> {
        self.current_start()?;
        let path = self.seen_from_here(fd, &[]);
        let file = fs::metadata(&path).ok().filter(fs::Metadata::is_file)?;
        match self.files.inodes.is_older(&file) {
            true => self.note_given((file.ino(), file.ctime(), file.ctime_nsec())),
            false => self.note_given(XxHash3_64::oneshot(&fs::read(path).ok()?)),
        }
        Some(())
    }

    /// Does what `run_through_signals` does, and records or repeats it during a start.
    pub(super) fn run_or_repeat(&mut self) -> Result<Option<Stop>, Halt> {
        if self.current_start().is_none() {
            return self.run_through_signals();
        }
        let (now, readings) = self.page.clock();
        let clocks = [self.tree().wall_offset, self.tree().boot].map(|offset| offset.wrapping_add(now));
        let (process, gets_signal) = (self.thread().process, self.thread().delivering.is_some());
        self.note_given((self.current, clocks, readings, gets_signal));
        let Start { given, mode } = self.images.starts.remove(&process).expect("the process is starting");
        let (hash, keep) =
            (given.finish(), |p: &mut Processes, mode| p.images.starts.insert(process, Start { given, mode }));
        match if matches!(mode, Mode::New) { self.choose_mode(hash) } else { Some(mode) } {
            Some(Mode::Repeating(repeating)) => {
                if let Some(rest) = self.repeat_step(repeating, hash)? {
                    keep(self, Mode::Repeating(rest));
                }
                Ok(Some(Stop::Entered))
            }
            Some(recording) => {
                keep(self, recording);
                self.record_step(hash)
            }
            None => self.run_through_signals(),
        }
    }

    /// The stack of a new program has its arguments, its variables and its first random bytes.
    fn choose_mode(&mut self, given: u64) -> Option<Mode> {
        let tracee = self.thread().tracee;
        let (top, all) = (tracee.registers().ok()?.stack(), regions(tracee).ok()?);
        let end = all.iter().map(|(region, _)| region.start + region.length).find(|end| *end > top)?;
        let files = all.iter().filter_map(|(region, _)| fs::metadata(&region.source.as_ref()?.0).ok());
        let files = Vec::from_iter(files.map(|file| (file.ino(), file.ctime(), file.ctime_nsec())));
        let key = stable_hash(&(given, top, tracee.read(top, (end - top) as usize)?, tracee.blocked_signals(), files));
        let entry =
            Entry::new(self.settings.images.as_ref().filter(|_| !self.settings.unfit_images.contains(&key))?, key);
        Some(match entry.look(!self.has_reached_broker || self.early_starts.tree().is_some())? {
            Found::Image(image) => Mode::Repeating(Box::new(Repeating::new(entry, image, tracee).ok()?)),
            Found::Wanted { most_steps } => Mode::Recording(Box::new(Recording::new(entry, most_steps, self.now))),
        })
    }
}
