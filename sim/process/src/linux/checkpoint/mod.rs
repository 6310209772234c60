//! A copy of all processes of a run, with their files and the state of the emulation. A later run on the same thread can continue
//! from it.

mod descriptors;
mod folders;
mod memory;
mod outside_files;
mod process;
mod restarts;

use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::{fs, io};

use tribunal_contract::{SortedMap, SortedSet, Time};
use tribunal_sim::{StableHasher, stable_hash};

pub(super) use self::folders::Relocation;
use self::folders::SavedFolder;
use self::outside_files::OutsideFiles;
pub(super) use self::outside_files::SharedFiles;
use self::process::SavedProcess;
pub(crate) use self::restarts::ParkedStarts;
use super::calls::{FileId, Files, Follower, Futexes, Segment, WatchedThreads};
use super::disk::{content_hash, walk};
use super::early_starts::EarlyStarts;
use super::hosts::HostState;
use super::incidents::Incidents;
use super::objects::Objects;
use super::paths::path;
use super::routes::Routes;
use super::schedule::Scheduler;
use super::table::Table;
use super::tracee::Tracee;
use super::{Id, Process, Processes, Thread, TreeState};
use crate::{CallLog, Event, Host, Settings, Slowed};

macro_rules! state {
    ($($field:ident: $type:ty,)*) => {
        /// The fields of [`Processes`] that a checkpoint has.
        struct State {
            $($field: $type,)*
        }

        impl State {
            fn of(run: &Processes) -> State {
                // The pattern has no `..`, so that a new field cannot be forgotten.
                let Processes { $($field,)* page: _, watchdog: _, _pinning, watchers: _, images: _, parked: _, outside_files: _, has_used_outside: _ } = run;
                State { $($field: Clone::clone($field),)* }
            }

            fn copy_to(&self, run: &mut Processes) {
                $(run.$field.clone_from(&self.$field);)*
            }
        }
    };
}

state! {
    settings: Settings,
    now: u64,
    read: (u64, u64),
    current: Id,
    last_id: Id,
    threads: Table<Thread>,
    processes: SortedMap<Id, Process>,
    trees: Vec<TreeState>,
    hosts: Vec<HostState>,
    scheduler: Scheduler,
    futexes: Futexes,
    objects: Objects,
    files: Files,
    segments: Vec<Segment>,
    routes: Routes,
    watched: WatchedThreads,
    follower: Follower,
    early_starts: EarlyStarts,
    has_reached_broker: bool,
    incidents: Incidents,
    resolved: SortedMap<String, Vec<std::net::Ipv4Addr>>,
    events: Vec<Event>,
    digest: StableHasher,
    log: CallLog,
    described: Table<SortedMap<Vec<u8>, u32>>,
    notes: SortedSet<String>,
    has_looped: bool,
    slowed: Slowed,
    long_computation: Option<(Time, String)>,
    executed: SortedSet<String>,
}

pub(crate) struct Checkpoint {
    state: State,
    /// The result of [`Processes::roots`].
    roots: Vec<(PathBuf, FileId)>,
    folders: Vec<SavedFolder>,
    processes: Vec<SavedProcess>,
    outside_files: Option<SharedFiles>,
}

/// Linux gives no thread this id.
const NO_THREAD: Tracee = Tracee(i32::MAX);

impl Processes {
    /// A count that grows by one or two with each system call.
    pub(crate) fn work(&self) -> u64 {
        self.scheduler.draws.1
    }

    /// A hash of the settings, without the run's own folder, and without those that change no first start.
    pub(crate) fn settings_digest(&self) -> u64 {
        let (temporary, unfit_images, has_early_starts) = Default::default();
        let mut own = Settings { temporary, unfit_images, has_early_starts, ..self.settings.clone() };
        (own.following.stacks_at, own.following.key_for_stacks, own.following.copies) = Default::default();
        stable_hash(&format!("{own:?}"))
    }

    /// The folder around the disk of a sealed host, which has all that its programs write.
    fn folder_of(&self, Host(index): Host) -> Option<&Path> {
        self.hosts.get(index).filter(|host| host.is_sealed())?.disk.folder.parent()
    }

    /// A hash of the names and contents in that folder.
    pub(crate) fn folder_digest(&self, host: Host) -> u64 {
        let mut hasher = StableHasher::new(0);
        if let Some(folder) = self.folder_of(host) {
            walk(folder)
                .iter()
                .for_each(|one| (one.strip_prefix(folder).ok(), content_hash(one).ok()).hash(&mut hasher));
        }
        hasher.finish()
    }

    /// The real folders that programs see under fixed paths.
    fn roots(&self) -> io::Result<Vec<(PathBuf, FileId)>> {
        let mounted = self.hosts.iter().flat_map(|host| &host.mounts).map(|(_, real)| path(real));
        let all = mounted.chain([self.files.folders("").0]);
        all.map(|folder| fs::metadata(&folder).map(|metadata| (folder, FileId::of(&metadata)))).collect()
    }

    /// Whether programs have changed something outside the run that no checkpoint puts back.
    pub(crate) fn has_outside_state(&self) -> bool {
        self.has_used_outside || self.shared_file().is_some() && self.outside_files.is_none()
    }

    /// `None` if the run has something at this moment that cannot be copied. It goes on unchanged in either case.
    pub(crate) fn checkpoint(&mut self) -> Option<Checkpoint> {
        let is_plain = self.processes.values().all(|process| process.suspends.is_none())
            && self.threads.values().all(|thread| thread.delivering.is_none())
            && !(self.has_outside_state() || self.images.are_in_use() || self.objects.have_real_state())
            && self.early_starts.are_unused();
        is_plain.then_some(())?;
        let temporary = self.files.folders("").0;
        let written = self.trees.iter().filter_map(|tree| self.folder_of(tree.host?)).chain([&*temporary]);
        let folders = SortedSet::from_iter(written).into_iter().map(SavedFolder::of).collect::<Option<Vec<_>>>()?;
        let running = self.processes.iter().filter(|(_, process)| process.status.is_none()).map(|(id, _)| *id);
        let mut origins = SortedSet::new();
        let processes = Vec::from_iter(running).into_iter().map(|id| self.save_process(id, &folders, &mut origins));
        let processes = processes.collect::<Option<_>>()?;
        let mut outside_files = None;
        if let Some(all) = &mut self.outside_files {
            all.push(outside_files.insert(OutsideFiles::of(self.files.changed_outside.iter())?).clone());
        }
        Some(Checkpoint { state: State::of(self), roots: self.roots().ok()?, folders, processes, outside_files })
    }

    /// Turns a run that has the same sealed hosts, and no process yet, into a copy of the saved one. An error leaves it unchanged.
    pub(crate) fn continue_from(&mut self, saved: &Checkpoint) -> io::Result<()> {
        let mut relocation = Relocation::new(&saved.roots, &self.roots()?);
        let replaced =
            saved.folders.iter().map(|folder| folder.restore(&mut relocation)).collect::<io::Result<Vec<_>>>()?;
        saved.outside_files.iter().try_for_each(|files| files.borrow().restore(&mut relocation))?;
        let copies = saved.processes.iter().map(|process| process.restore(&mut self.page, &relocation));
        let (copies, own) = (copies.collect::<io::Result<Vec<_>>>()?, self.settings.clone());
        replaced.into_iter().for_each(folders::Replaced::confirm);
        saved.state.copy_to(self);
        // A run adds names and addresses as it goes.
        let Settings { hosts, remote, brokers, .. } = self.settings.clone();
        self.settings = Settings { hosts, remote, brokers, ..own };
        for (process, copy) in saved.processes.iter().zip(copies) {
            for ((id, _), tracee) in process.threads.iter().zip(copy.into_threads()) {
                self.threads[*id].tracee = tracee;
            }
        }
        self.segments.iter_mut().for_each(|segment| relocation.change_bytes(&mut segment.file));
        for (id, process) in self.processes.iter_mut().filter(|(_, process)| process.status.is_none()) {
            process.leader = self.threads[*id].tracee;
        }
        self.hosts.iter_mut().for_each(|host| host.relocate(&relocation));
        self.objects.relocate(&relocation);
        self.files.relocate(&relocation);
        Ok(())
    }

    /// A second run in another temporary folder that is a copy of this one. Neither may go on for long, because they share some memory.
    pub fn copy_in(&mut self, temporary: PathBuf) -> Option<Processes> {
        // The two would write to the same files.
        let outside_files = self.outside_files.take();
        let saved = self.hosts.iter().all(|host| !host.is_sealed()).then(|| self.checkpoint());
        self.outside_files = outside_files;
        let saved = saved??;
        let mut copy =
            Processes::new(Settings { temporary, following: Default::default(), ..self.settings.clone() }).ok()?;
        copy.continue_from(&saved).ok().map(|()| copy)
    }

    /// A copy in which only this process exists. The others may be brokers, or servers that cannot be copied.
    pub(in crate::linux) fn copy_of_process(&mut self, id: super::Id, temporary: PathBuf) -> Option<Processes> {
        let folders = Vec::new();
        let processes = vec![self.save_process(id, &folders, &mut SortedSet::new())?];
        // The copy follows nothing, and what was noted may be large.
        let (roots, follower) = (vec![self.roots().ok()?.pop()?], std::mem::take(&mut self.follower));
        let mut saved = Checkpoint { state: State::of(self), roots, folders, processes, outside_files: None };
        self.follower = follower;
        // The copy must neither kill the other processes nor write back the disks of this run.
        saved.state.threads.values_mut().for_each(|thread| thread.tracee = NO_THREAD);
        saved.state.processes.values_mut().for_each(|process| process.leader = NO_THREAD);
        saved.state.hosts.iter_mut().for_each(|host| host.stalled = Some(Vec::new()));
        let mut copy =
            Processes::new(Settings { temporary, following: Default::default(), ..self.settings.clone() }).ok()?;
        copy.continue_from(&saved).ok().map(|()| copy)
    }

    /// The bytes of memory that the programs and these checkpoints take together. Most of their pages are shared.
    pub(crate) fn memory_with(&self, checkpoints: &[&Checkpoint]) -> u64 {
        let share = |Tracee(id)| {
            let totals = fs::read_to_string(format!("/proc/{id}/smaps_rollup")).ok()?;
            Some(totals.split_once("\nPss:")?.1.split_whitespace().next()?.parse::<u64>().ok()? << 10)
        };
        let saved = checkpoints.iter().flat_map(|one| &one.processes);
        let running = self.processes.values().filter(|process| process.status.is_none()).map(|process| process.leader);
        let of_processes = running.chain(saved.clone().map(SavedProcess::holder)).filter_map(share);
        let of_files = checkpoints.iter().flat_map(|one| &one.folders).map(SavedFolder::bytes);
        let outside = checkpoints.iter().flat_map(|one| &one.outside_files).map(|files| files.borrow().bytes());
        let of_files = of_files.chain(outside).chain(saved.map(SavedProcess::bytes));
        of_processes.chain(of_files).chain(checkpoints.iter().map(|one| one.state.log.bytes())).sum()
    }
}
