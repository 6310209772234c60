//! Hosts: machines whose disk and processor can fail.
//!
//! The programs of a *sealed* host have a disk of their own, and see the same paths on every computer. Those of an *open* host see
//! this computer, and their disk is their part of the temporary folder.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use tribunal_contract::{DiskError, SortedMap};
use tribunal_sim::{DiskConfig, DiskOp, Fault, Repeat, stable_hash};

use super::calls::{FileId, Halt, SYNC};
use super::checkpoint::Relocation;
use super::disk::{Disk, content_hash, walk};
use super::paths::below;
use super::schedule::Timer;
use super::{Draws, Id, Processes};
use crate::{Event, Host, IncidentKind, Tree};

/// The interval at which Linux looks for old dirty pages, in nanoseconds.
const WRITE_BACK: u64 = 5_000_000_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum HostKind {
    Sealed,
    Open,
    /// An open host whose disk has no faults, so that its files need not be followed.
    WithoutDisk,
}

#[derive(Clone)]
pub(super) struct HostState {
    pub(super) kind: HostKind,
    /// The folders that its programs see under other paths: the visible path, and the real one.
    pub(super) mounts: Vec<(Vec<u8>, Vec<u8>)>,
    pub(super) disk: Disk,
    device: DiskConfig,
    draws: Draws,
    /// For what survives a power loss.
    loss_draws: Draws,
    /// The operations that fail, each with its error number.
    failures: SortedMap<DiskOp, (i32, Repeat)>,
    /// The file whose next write lands in another file, that file, and the position there.
    pub(super) misdirection: Option<(PathBuf, PathBuf, u64)>,
    /// The threads whose syncs wait for the end of a stall. `None` without a stall.
    pub(super) stalled: Option<Vec<Id>>,
    /// Whether writes wait for it too.
    pub(super) stalls_writes: bool,
    /// The latency of syncs, in percent of the usual one.
    sync_percent: u32,
    /// Whether writes take that long too.
    pub(super) slows_writes: bool,
    /// The time at which the device has written the data of all syncs so far.
    written_until: u64,
    /// The nanoseconds for which [`Processes::occupy`] stops its threads, and the time until which they stand.
    slowness: u64,
    pub(super) busy_until: u64,
    /// The writes, syncs and sends that are left before it crashes, and whether it then loses power.
    crash: Option<(u32, bool)>,
}

impl HostState {
    /// Whether no fault slows or ends its programs at this time.
    pub(super) fn is_undisturbed(&self, now: u64) -> bool {
        self.slowness == 0 && self.busy_until <= now && self.crash.is_none()
    }

    pub(super) fn is_sealed(&self) -> bool {
        self.kind == HostKind::Sealed
    }

    pub(super) fn relocate(&mut self, to: &Relocation) {
        self.mounts.iter_mut().for_each(|(_, real)| to.change_bytes(real));
        self.misdirection.iter_mut().flat_map(|(one, other, _)| [one, other]).for_each(|path| to.change_path(path));
        self.disk.relocate(to);
    }

    pub(super) fn real_path(&self, given: &[u8]) -> Option<Vec<u8>> {
        self.mounts.iter().find_map(|(visible, real)| Some([real, below(given, visible)?].concat()))
    }

    pub(super) fn fails(&self, operation: DiskOp) -> bool {
        self.failures.contains_key(&operation)
    }

    /// The error of an operation that a fault makes fail.
    pub(super) fn attempt(&mut self, operation: DiskOp) -> Result<(), Halt> {
        let Some(&(error, repeat)) = self.failures.get(&operation) else { return Ok(()) };
        if repeat == Repeat::Once {
            self.failures.remove(&operation);
        }
        Err(Halt::Fails(error))
    }

    /// The nanoseconds that a sync of so many bytes takes, if it begins now.
    pub(super) fn sync_time(&mut self, bytes: u64, now: u64) -> u64 {
        let (least, most) = (self.device.sync_latency.min.0, self.device.sync_latency.max.0);
        let latency =
            (least + self.draws.below(most.saturating_sub(least) + 1)).saturating_mul(self.sync_percent.into());
        let writing = self.device.throughput.map_or(0, |rate| bytes.saturating_mul(1_000_000_000) / rate.max(1));
        self.written_until = self.written_until.max(now).saturating_add(writing);
        (self.written_until - now).saturating_add(latency / 100)
    }

    /// Whether a fault makes its device slower, or stops it.
    pub(super) fn is_slow(&self) -> bool {
        self.sync_percent > 100 || self.stalled.is_some()
    }

    /// The path of a file within the disk.
    fn name_of(&self, path: &Path) -> String {
        path.strip_prefix(&self.disk.folder).unwrap_or(path).display().to_string()
    }

    fn file_with(&self, name_hash: u64) -> io::Result<PathBuf> {
        let found = walk(&self.disk.folder).into_iter().find(|path| stable_hash(&self.name_of(path)) == name_hash);
        found.ok_or(io::ErrorKind::NotFound.into())
    }
}

impl Processes {
    /// Adds a sealed host. `disk` is the real folder to which its disk faults apply. Each of `mounts` is a path directly below the root
    /// that its programs see, and the real folder behind it.
    ///
    /// # Errors
    /// If one of the folders is missing.
    pub fn add_host(&mut self, disk: &Path, device: DiskConfig, mounts: &[(String, PathBuf)]) -> io::Result<Host> {
        let mount = |(visible, real): &(String, PathBuf)| {
            Ok((visible.clone().into_bytes(), fs::canonicalize(real)?.into_os_string().into_vec()))
        };
        let (mounts, folder) = (mounts.iter().map(mount).collect::<io::Result<_>>()?, fs::canonicalize(disk)?);
        let host =
            self.push_host(HostKind::Sealed, Disk::new(folder.clone(), folder.with_extension("removed")), device);
        self.hosts[host.0].mounts = mounts;
        Ok(host)
    }

    /// Adds an open host. Faults of its disk and power losses change its files only if it `has_disk`.
    pub fn add_open_host(&mut self, has_disk: bool) -> Host {
        let (folder, removed) = self.files.folders(&format!("removed-{}", self.hosts.len()));
        let mut device = tribunal_sim::Config::new(0).disk;
        (device.sync_latency.min.0, device.sync_latency.max.0, device.throughput) = (SYNC, SYNC, None);
        self.push_host(
            if has_disk { HostKind::Open } else { HostKind::WithoutDisk },
            Disk::new(folder, removed),
            device,
        )
    }

    /// Puts a command from [`Processes::spawn`] on an open host, before its first instruction.
    pub fn place(&mut self, tree: Tree, host: Host) {
        self.trees[tree.0].host = Some(host);
    }

    /// The present or next stall of a host's disk also holds writes and changes of names.
    pub fn stall_writes(&mut self, host: Host) {
        self.hosts[host.0].stalls_writes = true;
    }

    /// Until a host's disk has its usual speed again, each write to a file with unsynced data takes as long as a sync.
    pub fn slow_writes(&mut self, host: Host) {
        self.hosts[host.0].slows_writes = true;
    }

    fn push_host(&mut self, kind: HostKind, disk: Disk, device: DiskConfig) -> Host {
        self.hosts.push(HostState {
            kind,
            mounts: Vec::new(),
            disk,
            device,
            draws: Draws(self.settings.seed.fork("disks").index(self.hosts.len() as u64), 0),
            loss_draws: Draws(self.settings.seed.fork("power losses").index(self.hosts.len() as u64), 0),
            failures: SortedMap::new(),
            misdirection: None,
            stalled: None,
            stalls_writes: false,
            sync_percent: 100,
            slows_writes: false,
            written_until: 0,
            slowness: 0,
            busy_until: 0,
            crash: None,
        });
        Host(self.hosts.len() - 1)
    }

    /// Performs a fault of a disk or a processor on a host, whichever node it names. Other faults have no effect. A fault names
    /// a file by the hash of its path within the disk, and `DiskCapacity` gives the bytes that are still free.
    ///
    /// # Errors
    /// If the file of the fault cannot be changed.
    pub fn apply(&mut self, host: Host, fault: Fault) -> io::Result<()> {
        let state = &mut self.hosts[host.0];
        match fault {
            Fault::Crash { .. } => self.crash(host, false),
            Fault::PowerLoss { .. } => self.crash(host, true),
            Fault::CrashAfter { effects, power, .. } => state.crash = Some((effects, power)),
            Fault::DiskCapacity { bytes, .. } => state.disk.space.set_free(bytes),
            Fault::DiskCorrupt { path, position, bits, .. } => {
                let (file, mut byte) = (File::options().read(true).write(true).open(state.file_with(path)?)?, [0]);
                file.read_exact_at(&mut byte, position)?;
                file.write_all_at(&[byte[0] ^ bits], position)?;
            }
            Fault::DiskFail { op, error, repeat, .. } => {
                state.failures.insert(op, (if error == DiskError::NoSpace { libc::ENOSPC } else { libc::EIO }, repeat));
            }
            Fault::DiskHeal { .. } => state.failures.clear(),
            Fault::DiskMisdirect { from, to, position, .. } => {
                state.misdirection = Some((state.file_with(from)?, state.file_with(to)?, position));
            }
            Fault::DiskStall { stalled: true, .. } => _ = state.stalled.get_or_insert_default(),
            Fault::DiskStall { .. } => {
                state.stalls_writes = false;
                state.stalled.take().into_iter().flatten().for_each(|thread| self.wake(thread));
            }
            Fault::SlowCpu { nanos, .. } => {
                (state.slowness, state.busy_until) = (nanos, state.busy_until.min(self.now))
            }
            Fault::SyncLatency { percent, .. } => {
                state.sync_percent = percent;
                state.slows_writes &= percent > 100;
            }
            _ => {}
        }
        Ok(())
    }

    fn crash(&mut self, host: Host, loses_power: bool) {
        for tree in 0..self.trees.len() {
            if self.trees[tree].host == Some(host) {
                self.kill(Tree(tree));
            }
        }
        let state = &mut self.hosts[host.0];
        state.crash = None;
        if loses_power {
            let losses = state.disk.lose_power(&mut state.loss_draws.fork(), state.device.torn_tail_percent);
            let lost = losses.written.into_iter().map(|(path, bytes)| (state.name_of(&path), bytes)).collect();
            self.note_losses(host, losses.of_files);
            self.events.push(Event::PowerLost(host, lost));
            if self.hosts[host.0].is_sealed() {
                self.note_changed_disk(host);
            }
        }
    }

    /// Notes what a power loss has changed, under the name of the host's last command.
    fn note_losses(&mut self, host: Host, losses: SortedMap<PathBuf, IncidentKind>) {
        let Some(tree) = self.trees.iter().rposition(|tree| tree.host == Some(host)) else { return };
        for (path, kind) in losses {
            let visible = self.visible_path(Some(host), path.as_os_str().as_bytes());
            self.note_incident(Tree(tree), kind, String::from_utf8_lossy(&visible).into());
        }
    }

    pub(super) fn schedule_write_back(&mut self) {
        self.scheduler.timers.insert(((self.now + 1).next_multiple_of(WRITE_BACK), Timer::WriteBack));
    }

    /// Writes the old dirty pages of all disks that work.
    pub(super) fn write_back(&mut self) {
        let mut is_dirty = false;
        for host in &mut self.hosts {
            is_dirty |= host.stalled.is_some() || host.fails(DiskOp::Sync) || host.disk.write_back();
        }
        if is_dirty && self.threads.values().next().is_some() {
            self.schedule_write_back();
        }
    }

    pub(super) fn is_sealed(&mut self) -> bool {
        self.host().is_some_and(|host| host.is_sealed())
    }

    /// The disks of the other hosts that have files in the folder of the current one.
    pub(super) fn sharing_disks(&mut self) -> impl Iterator<Item = &mut Disk> {
        let own = self.tree().host.filter(|host| self.hosts[host.0].kind == HostKind::Open);
        let others = self.hosts.iter_mut().enumerate().filter(move |(index, _)| own.is_some_and(|own| own.0 != *index));
        others.filter(|(_, host)| host.kind == HostKind::Open).map(|(_, host)| &mut host.disk)
    }

    /// Frees the blocks of a file that has neither a name nor a descriptor.
    pub(super) fn free_if_unused(&mut self, file: FileId) {
        for space in self.hosts.iter_mut().map(|host| &mut host.disk.space) {
            if space.is_nameless(file) && !self.objects.has_open(file) {
                space.free_all(file);
            }
        }
    }

    /// Counts a write, sync or send of the current thread towards the crash of its host.
    pub(super) fn count_effect(&mut self) -> Result<(), Halt> {
        let Some(host) = self.tree().host else { return Ok(()) };
        match &mut self.hosts[host.0].crash {
            None => {}
            Some((left @ 1.., _)) => *left -= 1,
            &mut Some((0, loses_power)) => {
                self.crash(host, loses_power);
                return Err(Halt::Ended);
            }
        }
        Ok(())
    }

    /// A host has got a message. If its processor is slow, all its threads stand still for the time that this takes.
    pub fn occupy(&mut self, host: Host) {
        let state = &mut self.hosts[host.0];
        if state.slowness > 0 {
            state.busy_until = state.busy_until.max(self.now).saturating_add(state.slowness);
            self.scheduler.timers.insert((state.busy_until, Timer::Host));
        }
    }

    /// The caller has added or removed files on the disk of a host. Those changes count as synced.
    pub fn note_changed_disk(&mut self, host: Host) {
        let disk = &mut self.hosts[host.0].disk;
        disk.adopt_names();
        // Whether Linux has given a file of ours the inode of a deleted one depends on other processes.
        let is_followed = |path: &Path| fs::metadata(path).is_ok_and(|file| disk.path_of(FileId::of(&file)).is_some());
        walk(&disk.folder)
            .iter()
            .filter(|path| !is_followed(path))
            .for_each(|path| self.files.inodes.note_new_at(path));
    }

    /// The caller has made this file or folder, perhaps with the inodes of deleted ones.
    pub(crate) fn note_new_files(&mut self, path: &Path) {
        walk(path).iter().for_each(|path| self.files.inodes.note_new_at(path));
    }

    /// The files on the disk of a host, each with its path there, its length and a hash of its contents.
    pub fn disk_files(&self, host: Host) -> Vec<(String, u64, u64)> {
        let state = &self.hosts[host.0];
        let describe = |path: PathBuf| {
            let length = fs::metadata(&path).ok().filter(fs::Metadata::is_file)?.len();
            Some((state.name_of(&path), length, content_hash(&path).ok()?))
        };
        walk(&state.disk.folder).into_iter().filter_map(describe).collect()
    }

    /// The host of the current thread.
    pub(super) fn host(&mut self) -> Option<&mut HostState> {
        let Host(index) = self.tree().host?;
        Some(&mut self.hosts[index])
    }

    /// The path that the programs of a host, or those without one, see for a real path.
    pub(super) fn visible_path(&self, host: Option<Host>, real: &[u8]) -> Vec<u8> {
        let mut mounts = host.into_iter().flat_map(|host| &self.hosts[host.0].mounts);
        let mounted = mounts.find_map(|(visible, folder)| Some([visible, below(real, folder)?].concat()));
        mounted.unwrap_or_else(|| self.files.visible_path(real))
    }

    /// The real path for one that a command names.
    pub(super) fn path_for_command(&self, host: Option<Host>, given: &Path) -> PathBuf {
        let bytes = given.as_os_str().as_bytes();
        let real = host.and_then(|host| self.hosts[host.0].real_path(bytes)).or(self.files.temporary_path(bytes));
        real.map_or(given.into(), super::paths::path)
    }
}
