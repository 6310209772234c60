//! Makes a restart the same whenever it happens, so that one parked copy or one image serves it in every run.
//!
//! The new process behaves like one that began soon after the command's first one, and was suspended until now at its first
//! connection. Up to there it runs alone, with clocks, ids and a thread order of its own. Each restart has its own random numbers.

use std::collections::VecDeque;
use std::mem::swap;
use std::ops::RangeInclusive;

use tribunal_contract::{SortedMap, Span};
use tribunal_sim::{Seed, stable_hash};

use super::schedule::Timer;
use super::x86_64::Registers;
use super::{Draws, Id, Processes};
use crate::{Output, Slowed, Tree};

/// The system calls before its first connection from which a command starts slowly. Its real time must not decide a run.
const SLOW_START: u32 = 2_000;
/// The nanoseconds between the wall clocks of two starts. No supervisor restarts a process sooner.
const APART: u64 = 200_000_000;
/// The nanoseconds for which a start may keep other programs waiting.
const LONGEST: u64 = 100_000_000;
/// What its monotonic clock shows. That is later than in any run, and does not count the time of a suspension.
const UPTIME: u64 = 2_000_000_000_000_000;

/// What a start draws or counts, apart from the rest of the run.
#[derive(Clone)]
pub(super) struct Counters {
    id: Id,
    object: u64,
    inode: u64,
    port: u32,
    draws: Draws,
}

/// What a start can show the caller, and can still be parked.
#[derive(Clone)]
pub(super) enum Shown {
    Printed(Output, Vec<u8>),
    Wait(Span),
}

#[derive(Clone)]
pub(super) struct EarlyStart {
    pub(super) tree: Tree,
    wall_clock: u64,
    pub(super) counters: Counters,
    first_object: u64,
    /// A hash of all that it depends on. `None` once that includes the files or the faults of its run.
    pub(super) key: Option<u64>,
    /// The time at which it has begun to run, and what it has shown since, each with its time.
    pub(super) began: u64,
    pub(super) shown: Vec<(u64, Shown)>,
    pub(super) has_connected: bool,
}

impl EarlyStart {
    /// The numbers that its objects can have.
    pub(super) fn objects(&self) -> RangeInclusive<u64> {
        self.first_object..=self.first_object + u64::from(u32::MAX)
    }
}

#[derive(Clone, Default)]
pub(super) struct EarlyStarts {
    /// The trees that have not connected yet, each with a hash of its command and the number of its calls.
    measured: SortedMap<Tree, (u64, u32)>,
    /// The commands that start slowly, each with the wall clock after its first start.
    slow: SortedMap<u64, u64>,
    pub(super) waiting: VecDeque<EarlyStart>,
    /// The start that runs, the true offset of its wall clock, and the time at which it ends at the latest.
    running: Option<(EarlyStart, u64, u64)>,
    has_any: bool,
}

impl EarlyStarts {
    /// The tree that runs alone.
    pub(super) fn tree(&self) -> Option<Tree> {
        self.running.as_ref().map(|(start, ..)| start.tree)
    }

    pub(super) fn has_connected(&self) -> bool {
        self.running.as_ref().is_some_and(|(start, ..)| start.has_connected)
    }

    /// The start that runs has looked at something that another run may have changed.
    pub(super) fn note_use_of_run(&mut self) {
        self.running.iter_mut().for_each(|(start, ..)| start.key = None);
    }

    pub(super) fn are_unused(&self) -> bool {
        !self.has_any && self.waiting.is_empty()
    }

    pub(super) fn until(&self) -> Option<u64> {
        self.running.as_ref().map(|(.., until)| *until)
    }
}

impl Processes {
    /// Like [`Processes::spawn`]. With [`crate::Settings::has_early_starts`], a command that has started slowly starts early.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn_app(&mut self, name: &str, command: &std::process::Command) -> std::io::Result<Tree> {
        let key = stable_hash(&(command.get_program(), Vec::from_iter(command.get_args())));
        let Some(&first) = self.early_starts.slow.get(&key).filter(|_| self.settings.has_early_starts) else {
            let tree = self.spawn(name, command)?;
            // Runs with and without early starts share their checkpoints, so both measure.
            self.early_starts.measured.insert(tree, (key, 0));
            return Ok(tree);
        };
        let earlier = self.trees.iter().filter(|tree| tree.name == name).count() as u64;
        let seed: Seed = self.settings.seed.fork("early start").fork(name);
        let place = seed.below(0, 1 << 20) + earlier;
        let mut counters = Counters {
            id: (10_000 + place % 100 * 100) as Id,
            object: (place + 1) << 32,
            inode: (place + 1) << 32,
            port: place as u32 * 64,
            draws: Draws(seed.index(earlier), 0),
        };
        self.swap_counters(&mut counters);
        let tree = self.spawn(name, command);
        self.swap_counters(&mut counters);
        let wall_clock = first.next_multiple_of(APART) + earlier.saturating_sub(1) * APART;
        let (tree, (began, shown, has_connected)) = (tree?, Default::default());
        let variables = Vec::from_iter(command.get_envs());
        let key = Some(stable_hash(&(key, name, earlier, variables, command.get_current_dir())));
        let first_object = (place + 1) << 32;
        let start = EarlyStart { tree, wall_clock, counters, first_object, key, began, shown, has_connected };
        self.early_starts.waiting.push_back(start);
        Ok(tree)
    }

    /// Whether a process has started early, and so has seen its wall clock jump.
    pub fn has_started_early(&self) -> bool {
        self.early_starts.has_any
    }

    fn swap_counters(&mut self, other: &mut Counters) {
        swap(&mut self.last_id, &mut other.id);
        swap(&mut self.objects.last, &mut other.object);
        swap(&mut self.files.inodes.last, &mut other.inode);
        swap(&mut self.objects.ports, &mut other.port);
        swap(&mut self.scheduler.draws, &mut other.draws);
    }

    /// Ends the start that runs if it cannot go on, and begins the next one.
    pub(super) fn review_early_starts(&mut self) {
        if let Some((start, _, until)) = &self.early_starts.running {
            let (tree, is_late) = (start.tree, self.now >= *until);
            if start.has_connected {
                self.park(&start.clone());
                self.end_early_start();
            } else if is_late || self.trees[tree.0].is_paused || !self.has_processes(tree) {
                self.end_early_start();
            }
        }
        while self.early_starts.running.is_none()
            && let Some(mut start) = self.early_starts.waiting.pop_front()
        {
            self.swap_counters(&mut start.counters);
            // No clock reading of another program counts then.
            self.now += super::schedule::CALL;
            let tree = &mut self.trees[start.tree.0];
            let (offset, early) = (tree.wall_offset, start.wall_clock.saturating_sub(self.now));
            (tree.wall_offset, tree.boot) = (early.min(offset), UPTIME.saturating_sub(self.now));
            (start.key, start.began) = (self.key_of(&start), self.now);
            let is_replaced = self.unpark(&start);
            self.early_starts.running = Some((start, offset, self.now + LONGEST));
            self.early_starts.has_any = true;
            if is_replaced {
                self.end_early_start();
            }
        }
    }

    /// Adds to the key of a start what is known only when it begins.
    fn key_of(&self, start: &EarlyStart) -> Option<u64> {
        let (tree, root) = (&self.trees[start.tree.0], self.trees[start.tree.0].root);
        let is_undisturbed = self.parked.is_some()
            && matches!(self.slowed, Slowed::Nothing)
            && !(self.has_outside_state() || tree.is_paused || tree.delay.is_some())
            && tree.host.is_none_or(|host| self.hosts[host.0].is_undisturbed(self.now))
            && self.threads.get(root).is_some_and(|one| one.signals.is_empty() && one.delivering.is_none())
            && self.processes[&root].signals.is_empty();
        let own = (root, tree.wall_offset.wrapping_add(self.now), tree.resolves_names, tree.hides_root);
        is_undisturbed.then(|| Some(stable_hash(&(start.key?, own, self.settings_digest()))))?
    }

    /// The timers of others wait with their programs, so that it makes no difference to them whether a start runs or is replaced.
    pub(super) fn next_timer(&self) -> Option<(u64, Timer)> {
        let mut all = self.scheduler.timers.iter().copied();
        match &self.early_starts.running {
            Some((start, ..)) => all.find(|(_, timer)| self.is_of_start(*timer, start)),
            None => all.next(),
        }
    }

    pub(super) fn is_of_start(&self, timer: Timer, start: &EarlyStart) -> bool {
        match timer {
            Timer::Hold(id) | Timer::Wait(id) => self.threads.get(id).is_some_and(|one| one.tree == start.tree),
            Timer::Signal(id, _) => self.processes.get(&id).is_some_and(|one| one.tree == start.tree),
            Timer::Connection(id) | Timer::Object(id) => start.objects().contains(&id),
            Timer::Host | Timer::Outside | Timer::WriteBack => false,
        }
    }

    /// `None` stands for something that a parked copy could not show again.
    pub(super) fn note_shown_by_start(&mut self, shown: impl FnOnce() -> Option<Shown>) {
        let Some((start, ..)) = &mut self.early_starts.running else { return };
        match shown() {
            Some(shown) => start.shown.push((self.now, shown)),
            None => start.key = None,
        }
    }

    fn end_early_start(&mut self) {
        if let Some((mut start, offset, _)) = self.early_starts.running.take() {
            self.swap_counters(&mut start.counters);
            self.set_clock(start.tree, offset);
        }
    }

    /// The current thread has entered a call.
    pub(super) fn count_call_of_start(&mut self, entry: &Registers) {
        let tree = self.thread().tree;
        if !self.early_starts.measured.contains_key(&tree) && self.early_starts.running.is_none() {
            return;
        }
        self.early_starts.measured.entry(tree).and_modify(|(_, calls)| *calls = calls.saturating_add(1));
        if entry.number() == libc::SYS_connect && self.server_of_call(entry).is_some() {
            self.early_starts.running.iter_mut().for_each(|(start, ..)| start.has_connected = true);
            if let Some((key, SLOW_START..)) = self.early_starts.measured.remove(&tree) {
                let now = self.tree().wall_offset.wrapping_add(self.now);
                self.early_starts.slow.entry(key).or_insert(now);
            }
        }
    }
}
