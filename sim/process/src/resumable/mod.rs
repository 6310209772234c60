//! Lets a run skip the beginning that it shares with an earlier one.
//!
//! The caller's own state cannot be copied, so the caller always begins anew. While its calls are those of an earlier run, it gets
//! that run's results, and no process runs. At the first other call, the processes *catch up*: they continue from the last checkpoint,
//! and perform the calls since then. Variations of a plan make checkpoints while they do so, because two runs are then known to need them.
//! The trials of a service make them where their caller says: see `starts.rs`.

mod calls;
mod starts;

use std::any::Any;
use std::hash::Hash;
use std::rc::Rc;
use std::time::Instant;

use tribunal_contract::{SortedSet, Time};
use tribunal_sim::stable_hash;

use crate::{Checkpoint, Host, ParkedStarts, Processes, Unsupported};

/// The bytes that the programs and the checkpoints may take together, and that one record may take.
const MOST_MEMORY: u64 = 1_400 << 20;
/// The same for a command, which may have a build tool and a JVM for its tests.
const MOST_MEMORY_OF_COMMAND: u64 = 3_000 << 20;
const MOST_RECORDED: usize = 100 << 20;
/// About the bytes that a call takes in a record, without the data of sockets.
const CALL_BYTES: usize = 100;
/// The least work between two checkpoints. That of a Kafka cluster takes about as long as saving one.
const LEAST_WORK: u64 = 3_000;
/// Catching up makes checkpoints at up to so many equal intervals.
const INTERVALS: u64 = 4;
/// The work between two measurements of the memory.
const MEASURED_EVERY: u64 = 30_000;

/// For each call of a run, a hash of all calls up to it, and its result.
type Record = Vec<(u64, Rc<dyn Any>)>;
type Deferred = Box<dyn FnOnce(&mut Processes)>;

/// What runs leave for later ones on the same thread.
#[derive(Default)]
pub struct EarlierRuns {
    /// That of the last run, and that of the last one from which others are derived.
    records: [Record; 2],
    /// The calls up to each checkpoint of a service's start.
    starts: Vec<Record>,
    /// Whether such a checkpoint could not be made, kept or used, so that no further one is tried.
    has_given_up: bool,
    /// Each after the number of its calls and their hash. The one that was used last comes last.
    checkpoints: Vec<(usize, u64, Checkpoint)>,
    parked: Option<ParkedStarts>,
    skipped: u64,
    total: u64,
}

impl EarlierRuns {
    /// The share of the work of all these runs that checkpoints have replaced, in percent.
    pub fn skipped_percent(&self) -> u64 {
        100 * self.skipped / self.total.max(1)
    }

    /// The number of restarts in all these runs that parked copies have replaced.
    pub fn restarts_skipped(&self) -> u32 {
        self.parked.as_ref().map_or(0, |parked| parked.used)
    }

    fn drop_unreachable(&mut self) {
        let EarlierRuns { records, starts, checkpoints, .. } = self;
        starts.retain(|start| {
            checkpoints.iter().any(|(calls, hash, _)| *calls == start.len() && has(start, *calls, *hash))
        });
        checkpoints.retain(|(calls, hash, _)| records.iter().chain(&*starts).any(|record| has(record, *calls, *hash)));
    }
}

/// [`Processes`] that may continue from a checkpoint.
pub struct Resumable {
    processes: Processes,
    earlier: EarlierRuns,
    record: Record,
    /// The bytes that the record may still take. 0 once it has ended, or if there is none.
    space: usize,
    /// The hash of all calls so far.
    hash: u64,
    /// The calls that the processes have not performed. `None` once they have caught up.
    deferred: Option<Vec<Deferred>>,
    /// The digest and the work of the processes after their last turn.
    reached: (u64, u64),
    /// The work at which the memory was last measured.
    measured: u64,
    /// The hosts on which a program has started.
    used_hosts: SortedSet<Host>,
    is_of_service: bool,
    is_of_command: bool,
    has_failed_to_save: bool,
    /// When the processes have begun, or were last saved. It decides only where checkpoints are made.
    saved_at: Instant,
    has_resumed: bool,
    has_differed: bool,
}

impl Resumable {
    /// With `earlier`, the run follows those runs and is recorded for later ones.
    pub fn new(processes: Processes, earlier: Option<EarlierRuns>) -> Resumable {
        Resumable {
            hash: processes.settings_digest(),
            processes,
            space: earlier.as_ref().map_or(0, |_| MOST_RECORDED),
            deferred: earlier.as_ref().map(|_| Vec::new()),
            earlier: earlier.unwrap_or_default(),
            record: Record::new(),
            reached: (0, 0),
            measured: 0,
            used_hosts: SortedSet::new(),
            is_of_service: false,
            is_of_command: false,
            has_failed_to_save: false,
            saved_at: Instant::now(),
            has_resumed: false,
            has_differed: false,
        }
    }

    /// The processes themselves. Later runs can follow this one only up to here.
    pub fn direct(&mut self) -> &mut Processes {
        self.catch_up();
        self.space = 0;
        &mut self.processes
    }

    /// The same, for a call that ends the run.
    pub fn into_processes(mut self) -> Processes {
        self.catch_up();
        self.processes
    }

    /// The caller must say so before it reads or changes the files of a host, which are not there until the processes catch up.
    pub fn before_file_access(&mut self, host: Host) {
        if self.used_hosts.contains(&host) {
            self.direct();
        }
    }

    /// Adds this run to the earlier ones. If it `is_base`, the next runs will be variations of it.
    pub fn finish(&mut self, is_base: bool) -> EarlierRuns {
        self.earlier.total += self.direct().work();
        let mut all = std::mem::take(&mut self.earlier);
        if !self.is_of_service {
            all.records[usize::from(is_base)] = std::mem::take(&mut self.record);
        } else if self.has_differed && self.processes.unfit_image().is_none() || self.processes.has_outside_state() {
            all = EarlierRuns { has_given_up: true, ..EarlierRuns::default() };
        }
        all.drop_unreachable();
        all.has_given_up |= self.has_failed_to_save && all.checkpoints.is_empty();
        all.parked = self.processes.parked_starts().take();
        all
    }

    /// Whether a checkpoint has replaced a part of this run.
    pub fn has_resumed(&self) -> bool {
        self.has_resumed
    }

    /// Whether the programs have done something else than the record that the caller has got. The run then means nothing.
    pub fn has_differed(&self) -> bool {
        self.has_differed
    }

    /// As [`Processes::run`].
    ///
    /// # Errors
    /// Also if the programs have not repeated the earlier run.
    pub fn run(&mut self, now: Time) -> Result<Option<Time>, Unsupported> {
        let turn = move |all: &mut Processes| match all.unfit_image() {
            None => all.run(now),
            Some(_) => Err(Unsupported("a program has left the image of its start".to_owned())),
        };
        let result = if self.space == 0 {
            turn(self.direct())
        } else {
            let (before, mut replies) = (self.reached, Vec::new());
            let ((result, effects), reached) =
                self.call(("run", now), move |all| (all.with_effects(turn), (all.digest(), all.work())));
            self.reached = reached;
            for (tree, effect) in effects.into_iter().filter(|_| self.deferred.is_some()) {
                if !self.processes.has_paused() {
                    replies.push(self.processes.show_effect(tree, effect));
                }
            }
            match &mut self.deferred {
                // The recorded turn had no pause, so the processes take this one themselves.
                Some(deferred) if self.processes.has_paused() => {
                    (_, _, self.reached) = (deferred.pop(), self.record.pop(), before);
                    self.direct().set_replies(replies);
                    turn(&mut self.processes)
                }
                _ => result,
            }
        };
        if self.processes.has_paused() {
            self.space = 0;
        }
        if self.deferred.is_none() && self.processes.work() >= self.measured + MEASURED_EVERY {
            self.limit_memory();
        }
        if self.has_differed {
            return Err(Unsupported(format!(
                "the programs have not repeated an earlier run; set {}=1",
                crate::NO_IMAGES
            )));
        }
        result
    }

    /// `key` must cover all that `act` depends on.
    fn call<R: Any + Clone>(&mut self, key: impl Hash, act: impl FnOnce(&mut Processes) -> R + 'static) -> R {
        if self.space == 0 {
            return act(self.direct());
        }
        (self.hash, self.space) = (stable_hash(&(self.hash, key)), self.space.saturating_sub(CALL_BYTES));
        let mut next =
            self.earlier.records.iter().chain(&self.earlier.starts).filter_map(|record| record.get(self.record.len()));
        if let Some(deferred) = &mut self.deferred
            && let Some(same) = next.find(|(hash, _)| *hash == self.hash)
            && let Some(result) = same.1.downcast_ref::<R>()
        {
            deferred.push(Box::new(|processes| drop(act(processes))));
            self.record.push(same.clone());
            return result.clone();
        }
        self.catch_up();
        let result = act(&mut self.processes);
        self.record.push((self.hash, Rc::new(result.clone())));
        result
    }

    fn catch_up(&mut self) {
        let Some(deferred) = self.deferred.take() else { return };
        let (done, mut saved) = (self.continue_from_checkpoint(), self.processes.work());
        self.earlier.skipped += saved;
        let (end, mut has_repeated) = (self.reached.1, self.reached.1 == saved);
        let interval = (end.saturating_sub(saved) / INTERVALS).max(2 * LEAST_WORK);
        (self.has_resumed, self.saved_at) = (done > 0, Instant::now());
        self.processes.set_watchers_ahead(true);
        for (calls, act) in (1..).zip(deferred).skip(done) {
            act(&mut self.processes);
            let work = self.processes.work();
            has_repeated |= (self.processes.digest(), work) == self.reached;
            let is_due = match calls == self.record.len() {
                true => work >= saved + LEAST_WORK,
                false => work >= saved + interval && work + interval / 2 < end,
            };
            if is_due && !self.is_of_service {
                let made = self.processes.checkpoint().map(|made| (calls, self.record[calls - 1].0, made));
                self.earlier.checkpoints.extend(made);
                self.limit_memory();
                saved = work;
            }
        }
        self.processes.set_watchers_ahead(false);
        self.has_differed |= !has_repeated;
    }

    /// Takes the latest checkpoint that still works. Returns the number of its calls.
    fn continue_from_checkpoint(&mut self) -> usize {
        let all = &mut self.earlier.checkpoints;
        while let Some(latest) =
            (0..all.len()).filter(|at| has(&self.record, all[*at].0, all[*at].1)).max_by_key(|at| all[*at].0)
        {
            let (calls, hash, checkpoint) = all.remove(latest);
            if self.processes.continue_from(&checkpoint).is_ok() {
                all.push((calls, hash, checkpoint));
                return calls;
            }
            self.earlier.has_given_up = true;
        }
        0
    }

    fn limit_memory(&mut self) {
        self.measured = self.processes.work();
        let (all, most) =
            (&mut self.earlier.checkpoints, if self.is_of_command { MOST_MEMORY_OF_COMMAND } else { MOST_MEMORY });
        while !all.is_empty() && self.processes.memory_with(&Vec::from_iter(all.iter().map(|one| &one.2))) > most {
            all.remove(0);
            self.earlier.has_given_up = true;
        }
    }
}

/// Whether the first calls of a record have this hash.
fn has(record: &Record, calls: usize, hash: u64) -> bool {
    record.get(calls - 1).is_some_and(|call| call.0 == hash)
}
