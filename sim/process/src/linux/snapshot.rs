//! Saves a waiting process to a folder, and turns a new process into a copy of it.
//!
//! A snapshot has the memory, the threads, the signal handlers and the files that are open for reading. Any other descriptor
//! comes back as a closed socket. It suits a program that has only prepared itself, and now waits for its standard input.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Seek, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tribunal_sim::stable_hash;

use super::calls::SignalActions;
use super::objects::{Descriptor, Endpoint, Family, Kind, Peer};
use super::paths::path;
use super::tracee::{Context, Tracee};
use super::{Processes, Thread};
use crate::Tree;

const STATE: &str = "process.json";
const MEMORY: &str = "memory";
/// Memory is saved in pieces of this size, without those that hold only zeros.
const PIECE: u64 = 256 << 10;

#[derive(Serialize, Deserialize)]
struct Snapshot {
    /// The programs and libraries whose code it holds.
    mapped: BTreeSet<PathBuf>,
    /// What [`fingerprint`] gave for them.
    fingerprint: u64,
    regions: Vec<Region>,
    /// The first is the one with which the process began.
    threads: Vec<SavedThread>,
    descriptors: Vec<(i32, SavedDescriptor)>,
    actions: SignalActions,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Region {
    pub(super) start: u64,
    pub(super) length: u64,
    pub(super) access: i32,
    /// The file with its contents, and their position there. A relative path is within the snapshot. `None` for zeros.
    pub(super) source: Option<(PathBuf, u64)>,
}

#[derive(Serialize, Deserialize)]
struct SavedThread {
    name: String,
    /// It stands before the call in which it has waited.
    context: Context,
    /// Where the C library keeps its id.
    clears: u64,
}

#[derive(Serialize, Deserialize)]
enum SavedDescriptor {
    File { visible: PathBuf, position: u64 },
    Random,
    Closed,
}

/// Compiled code suits only a processor with the same features, and a library that is loaded later must suit those in memory.
fn fingerprint(files: &BTreeSet<PathBuf>) -> u64 {
    let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let files = files.iter().map(|file| fs::metadata(file).map(|file| (file.len(), file.mtime())).ok());
    let features = processors.lines().find(|line| line.starts_with("flags"));
    stable_hash(&(features, Vec::from_iter(files), super::x86_64::clock_code()))
}

fn read(folder: &Path) -> io::Result<Snapshot> {
    Ok(serde_json::from_slice(&fs::read(folder.join(STATE))?)?)
}

/// The memory of a process, each region with whether it is shared. Linux's own pages and the shared page are left out.
pub(super) fn regions(Tracee(id): Tracee) -> io::Result<Vec<(Region, bool)>> {
    let parse = |line: &str| {
        let [range, mode, offset, _, _, name] = Vec::from_iter(line.splitn(6, ' '))[..] else { return None };
        let (number, (start, end), name) =
            (|text| u64::from_str_radix(text, 16).ok(), range.split_once('-')?, name.trim_start());
        let rights = [('r', libc::PROT_READ), ('w', libc::PROT_WRITE), ('x', libc::PROT_EXEC)];
        let region = Region {
            start: number(start)?,
            length: number(end)? - number(start)?,
            access: rights.iter().filter(|(letter, _)| mode.contains(*letter)).map(|(_, bit)| bit).sum(),
            source: name.starts_with('/').then(|| name.into()).zip(number(offset)),
        };
        (!name.starts_with("[v") && !name.starts_with("/memfd:tribunal")).then(|| (region, mode.ends_with('s')))
    };
    Ok(fs::read_to_string(format!("/proc/{id}/maps"))?.lines().filter_map(parse).collect())
}

/// Appends the contents of a region to `memory`. Returns its parts.
fn save_region(tracee: Tracee, region: &Region, memory: &mut File) -> io::Result<Vec<Region>> {
    let (mut parts, end) = (Vec::<Region>::new(), region.start + region.length);
    for start in (region.start..end).step_by(PIECE as usize) {
        let (length, position) = (PIECE.min(end - start), memory.stream_position()?);
        // A mapping may go on past the end of its file.
        let mut bytes = vec![0; length as usize];
        tracee.read_some(start, &mut bytes);
        let has_contents = bytes.iter().any(|byte| *byte != 0);
        if has_contents {
            memory.write_all(&bytes)?;
        }
        match parts.last_mut().filter(|last| last.source.is_some() == has_contents) {
            Some(last) => last.length += length,
            None => {
                parts.push(Region { start, length, source: has_contents.then(|| (MEMORY.into(), position)), ..*region })
            }
        }
    }
    Ok(parts)
}

impl Processes {
    /// Whether this computer can still use the snapshot in a folder.
    pub fn can_restore(folder: &Path) -> bool {
        read(folder).is_ok_and(|snapshot| fingerprint(&snapshot.mapped) == snapshot.fingerprint)
    }

    /// Whether a tree is one process, whose threads all wait for a lock, a time or its standard input.
    pub fn can_save(&self, tree: Tree) -> bool {
        let root = self.trees[tree.0].root;
        let is_idle = |thread: &Thread| {
            let call = thread.call.as_ref().map(|call| (call.registers.number(), call.registers.arguments()[0]));
            thread.waits.is_some()
                && matches!(call, Some((libc::SYS_futex | libc::SYS_clock_nanosleep, _) | (libc::SYS_read, 0)))
        };
        self.threads.contains(root)
            && self.members(tree) == [root]
            && self.threads.values().filter(|thread| thread.process == root).all(is_idle)
    }

    /// Saves the command of a tree on a host, and ends the run, which must have [`crate::Settings::is_for_snapshot`].
    ///
    /// # Errors
    /// Unless [`Processes::can_save`], or if the folder cannot be written.
    pub fn save(mut self, tree: Tree, folder: &Path) -> io::Result<()> {
        self.current = self.trees[tree.0].root;
        self.can_save(tree).then_some(()).ok_or(io::Error::other("it is still at work"))?;
        let threads = self.save_threads()?;
        let disk = self.host().ok_or(io::Error::other("it runs on no host"))?.disk.folder.clone();
        let (leader, mut memory) = (self.process().leader, File::create(folder.join(MEMORY))?);
        let (mut mapped, mut saved) = (BTreeSet::new(), Vec::new());
        for (region, is_shared) in regions(leader)? {
            let lasting = region.source.as_ref().map(|(file, _)| file).filter(|file| !file.starts_with(&disk));
            mapped.extend(lasting.cloned());
            match region.access {
                libc::PROT_NONE => saved.push(Region { source: None, ..region }),
                libc::PROT_READ if is_shared && lasting.is_some() => saved.push(region),
                _ => saved.extend(save_region(leader, &region, &mut memory)?),
            }
        }
        let open = self.process().descriptors.split_off(&3);
        let descriptors = Vec::from_iter(open.into_iter().map(|(fd, own)| (fd, self.save_descriptor(fd, own.object))));
        let (actions, fingerprint) = (self.process().actions.clone(), fingerprint(&mapped));
        let snapshot = Snapshot { mapped, fingerprint, regions: saved, threads, descriptors, actions };
        fs::write(folder.join(STATE), serde_json::to_vec(&snapshot)?)
    }

    fn save_threads(&self) -> io::Result<Vec<SavedThread>> {
        Result::from_iter(self.threads.values().filter(|thread| thread.process == self.current).map(|thread| {
            thread.call.iter().try_for_each(|call| thread.tracee.set_registers(&call.registers.before_call()))?;
            Ok(SavedThread { name: thread.name.clone(), context: thread.tracee.context()?, clears: thread.clears })
        }))
    }

    fn save_descriptor(&mut self, fd: i32, object: u64) -> SavedDescriptor {
        match (self.offset_and_flags(fd), &self.objects[object].kind) {
            (Some((position, _)), Kind::File { path: visible, written: None, on_disk: None, .. }) => {
                SavedDescriptor::File { visible: path(visible), position }
            }
            (_, Kind::Random) => SavedDescriptor::Random,
            _ => SavedDescriptor::Closed,
        }
    }

    /// Replaces the command of a tree on a host, which has not run yet, with a copy of the saved one. The copy has the tree's own
    /// standard streams, working folder and random numbers.
    ///
    /// # Errors
    /// If the snapshot or one of its files cannot be used. The tree has then ended.
    pub fn restore(&mut self, tree: Tree, folder: &Path) -> io::Result<()> {
        self.current = self.trees[tree.0].root;
        let restored = read(folder).and_then(|snapshot| {
            snapshot.mapped.iter().for_each(|file| self.files.note_read(file.as_os_str().as_bytes()));
            self.restore_memory(&snapshot.regions, folder)?;
            snapshot.descriptors.iter().try_for_each(|(fd, saved)| self.restore_descriptor(*fd, saved))?;
            for (signal, action) in snapshot.actions.structures() {
                let address = self.page.put(0, &action);
                self.make_call(libc::SYS_rt_sigaction, &[signal as u64, address, 0, 8])?;
            }
            self.process().actions = snapshot.actions;
            self.restore_threads(&snapshot.threads)
        });
        restored.inspect_err(|_| self.kill(tree))
    }

    /// Has the current thread, which is in no call, make one.
    fn make_call(&mut self, number: i64, given: &[u64]) -> io::Result<u64> {
        self.thread().tracee.make_call(number, given)
    }

    fn open_for_reading(&mut self, file: &Path) -> io::Result<u64> {
        let address = self.page.put(0, file.as_os_str().as_bytes());
        self.make_call(libc::SYS_openat, &[libc::AT_FDCWD as u64, address])
    }

    /// Pages are read and copied only when the program uses them.
    fn restore_memory(&mut self, saved: &[Region], folder: &Path) -> io::Result<()> {
        for (region, _) in regions(self.thread().tracee)? {
            self.make_call(libc::SYS_munmap, &[region.start, region.length])?;
        }
        for Region { start, length, access, source } in saved {
            let fd = source.as_ref().map(|(file, _)| self.open_for_reading(&folder.join(file))).transpose()?;
            let flags = libc::MAP_PRIVATE | libc::MAP_FIXED | libc::MAP_NORESERVE | fd.map_or(libc::MAP_ANON, |_| 0);
            let position = source.as_ref().map_or(0, |(_, position)| *position);
            let arguments = [*start, *length, *access as u64, flags as u64, fd.unwrap_or(u64::MAX), position];
            self.make_call(libc::SYS_mmap, &arguments)?;
            fd.map(|fd| self.make_call(libc::SYS_close, &[fd])).transpose()?;
        }
        Ok(())
    }

    fn restore_descriptor(&mut self, fd: i32, saved: &SavedDescriptor) -> io::Result<()> {
        let (tree, host) = (self.thread().tree, self.tree().host);
        let (opened, object) = match saved {
            SavedDescriptor::File { visible, position } => {
                let real = self.path_for_command(host, visible);
                let opened = self.open_for_reading(&real)?;
                self.make_call(libc::SYS_lseek, &[opened, *position])?;
                self.files.note_read(real.as_os_str().as_bytes());
                let path = visible.as_os_str().as_bytes().to_vec();
                (opened, self.objects.add(Kind::File { path, written: None, on_disk: None, syncs_writes: false }))
            }
            SavedDescriptor::Random => {
                (self.open_for_reading("/dev/urandom".as_ref())?, self.objects.add(Kind::Random))
            }
            SavedDescriptor::Closed => {
                let closed = Endpoint { has_ended: true, ..Endpoint::new(tree, Family::Unix, Peer::Gone) };
                (self.make_call(libc::SYS_eventfd2, &[])?, self.objects.add_endpoint(closed))
            }
        };
        if opened != fd as u64 {
            self.make_call(libc::SYS_dup3, &[opened, fd as u64])?;
            self.make_call(libc::SYS_close, &[opened])?;
        }
        self.process().descriptors.insert(fd, Descriptor { object, closes_on_exec: false });
        Ok(())
    }

    fn restore_threads(&mut self, saved: &[SavedThread]) -> io::Result<()> {
        let mut ids = vec![self.current];
        for thread in saved.iter().skip(1) {
            let (tracee, id) = (self.thread().tracee.make_thread()?, self.new_id());
            self.add_thread((self.current, id), tracee, thread.name.clone());
            ids.push(id);
        }
        for (id, SavedThread { context, clears, .. }) in ids.into_iter().zip(saved) {
            let thread = &mut self.threads[id];
            thread.tracee.set_context(context)?;
            thread.tracee.write(*clears, &id.to_ne_bytes());
            thread.clears = *clears;
        }
        Ok(())
    }
}
