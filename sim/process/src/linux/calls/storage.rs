//! What the calls on files do to the disk of a host, and how its faults make them fail or wait.

use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use tribunal_sim::DiskOp;

use super::Halt::{self, Fails};
use super::{Arguments, Buffer, FileId, Reply, total, word};
use crate::linux::Processes;
use crate::linux::hosts::{HostKind, HostState};
use crate::linux::objects::Kind;
use crate::linux::paths::path;
use crate::linux::system_tmp::TMP;

/// The disk keeps an entry for each unsynced page.
const LARGEST_ALLOCATION: u64 = 64 << 30;
/// Linux writes no more in one call.
const LONGEST_WRITE: u64 = 0x7fff_f000;

impl Processes {
    pub(super) fn own_host(&mut self) -> &mut HostState {
        self.host().expect("only a program on a host has a disk")
    }

    /// The absolute path of a name in a folder, if it is on the disk of the current host.
    pub(super) fn path_on_disk(&mut self, folder: u64, real: &[u8]) -> Option<PathBuf> {
        self.host().filter(|host| host.kind != HostKind::WithoutDisk)?;
        let start = if real.starts_with(b"/") {
            PathBuf::new()
        } else {
            fs::read_link(self.seen_from_here(folder, &[])).ok()?
        };
        let mut whole: PathBuf = start.join(path(real)).components().collect();
        if !self.is_sealed() && whole.starts_with(&self.own_host().disk.folder) {
            // A link or `..` can lead to the user's own files, which no power loss may change.
            whole = match whole.parent().zip(whole.file_name()) {
                Some((parent, name)) => fs::canonicalize(parent).ok()?.join(name),
                None => fs::canonicalize(whole).ok()?,
            };
            (!self.files.is_in_memory(&whole) && !whole.is_symlink()).then_some(())?;
        }
        whole.starts_with(&self.own_host().disk.folder).then_some(whole)
    }

    /// The file or folder of a descriptor, if it is on that disk.
    pub(super) fn file_on_disk(&mut self, fd: i32) -> Option<FileId> {
        let id = self.object_of(fd)?;
        if let Kind::File { on_disk, .. } = self.objects[id].kind { on_disk } else { None }
    }

    /// The same for a file that the current host is about to change. It takes the file over from the last host that did.
    fn file_to_change(&mut self, fd: i32) -> Option<FileId> {
        let file = self.file_on_disk(fd)?;
        self.sharing_disks().for_each(|disk| disk.release(file));
        if self.own_host().disk.path_of(file).is_none()
            && let Ok(path) = fs::read_link(self.seen_from_here(fd as u64, &[]))
            && path.starts_with(&self.own_host().disk.folder)
            && let Some(metadata) = fs::metadata(&path).ok().filter(|one| one.is_file() && FileId::of(one) == file)
        {
            self.own_host().disk.follow(&path, &metadata);
        }
        Some(file)
    }

    /// Begins an operation that changes the disk.
    fn begin_change(&mut self, operation: DiskOp) -> Result<&mut HostState, Halt> {
        let thread = self.current;
        if let HostState { stalled: Some(stalled), stalls_writes: true, .. } = self.own_host() {
            stalled.push(thread);
            self.call().is_uninterruptible = true;
            self.wait_until(None)?;
        }
        self.begin_cached_change(operation)
    }

    /// The same for a change that does not wait for a stalled disk.
    fn begin_cached_change(&mut self, operation: DiskOp) -> Result<&mut HostState, Halt> {
        self.schedule_write_back();
        self.count_effect()?;
        let host = self.own_host();
        host.attempt(operation).map(|()| host)
    }

    /// Makes a call that opens or creates what has this path on the disk. Returns its result, and the file.
    pub(super) fn open_on_disk(
        &mut self,
        path: Option<PathBuf>,
        flags: i32,
        (number, arguments): (i64, Arguments),
    ) -> Result<(u64, Option<FileId>), Halt> {
        let Some(path) = path else { return Ok((self.inject(number, arguments)?, None)) };
        let (existing, is_folder) = (fs::metadata(&path).ok(), number == libc::SYS_mkdirat);
        if flags & libc::O_TRUNC != 0 || existing.is_none() && flags & libc::O_CREAT != 0 {
            self.sharing_disks().for_each(|disk| disk.release_name(&path));
        }
        match &existing {
            None if flags & libc::O_CREAT != 0 => {
                let is_full = self.begin_change(DiskOp::Create)?.disk.space.free() == Some(0);
                if is_folder && is_full && path.parent().is_some_and(Path::is_dir) {
                    return Err(Fails(libc::ENOSPC));
                }
            }
            Some(file) if file.is_file() && flags & libc::O_EXCL == 0 => {
                let host = self.own_host();
                host.attempt(DiskOp::Open)?;
                if flags & libc::O_ACCMODE != libc::O_RDONLY {
                    host.disk.follow(&path, file);
                }
                if flags & libc::O_TRUNC != 0 {
                    host.disk.before_resize(FileId::of(file), file.len(), 0)?;
                    self.schedule_write_back();
                }
            }
            _ => {}
        }
        let result = self.inject(number, arguments)?;
        let is_nameless = flags & libc::O_TMPFILE == libc::O_TMPFILE;
        let file = FileId::of(&match existing {
            _ if is_nameless => fs::metadata(self.seen_from_here(result, &[]))?,
            Some(file) => return Ok((result, Some(FileId::of(&file)))),
            None => self.own_host().disk.created(&path).and_then(|()| fs::metadata(&path))?,
        });
        // Linux may have given it the inode of a file that is gone.
        self.hosts.iter_mut().for_each(|host| host.disk.space.forget(file));
        if is_nameless {
            self.own_host().disk.release(file);
            self.own_host().disk.space.set_nameless(file, 0);
        } else if is_folder {
            self.own_host().disk.space.count_folder(true);
        }
        Ok((result, Some(file)))
    }

    /// Passes on a call that removes one name, or renames or links the first of two. `paths` has those that are on the disk.
    pub(super) fn change_names_on_disk(&mut self, places: &[usize], paths: &[PathBuf], adds_name: bool) -> Reply {
        let Some(last) = paths.last() else { return self.pass_with_paths(places) };
        self.sharing_disks().for_each(|disk| paths.iter().for_each(|path| disk.release_name(path)));
        let (number, flags) = (self.call().registers.number(), self.call().registers.arguments()[4] as u32);
        let file_at = |path| fs::symlink_metadata(path).ok().map(|file| FileId::of(&file));
        match paths {
            [from, to] if matches!(number, libc::SYS_link | libc::SYS_linkat) => {
                self.begin_change(DiskOp::Create)?;
                self.pass_with_paths(places)?;
                return Ok(self.own_host().disk.linked(from, to).map(|()| 0)?);
            }
            // Users' programs need these calls to work, so their files count as synced.
            _ if (adds_name || paths.len() < places.len()) && !self.is_sealed() => {
                paths.iter().for_each(|path| self.own_host().disk.release_name(path));
                return self.pass_with_paths(places);
            }
            // A file behind a symbolic link could not be followed by its path.
            _ if adds_name => return Err(Fails(libc::EPERM)),
            _ if paths.len() < places.len() => return Err(Fails(libc::EXDEV)),
            [from, to] if from == to || file_at(from).is_some() && file_at(from) == file_at(to) => {
                return self.pass_with_paths(places);
            }
            [one, other] if number == libc::SYS_renameat2 && flags & libc::RENAME_EXCHANGE != 0 => {
                self.begin_change(DiskOp::Rename)?;
                return self.pass_with_paths(places).inspect(|_| self.own_host().disk.exchanged(one, other));
            }
            _ => {}
        }
        let existing = fs::symlink_metadata(last).ok();
        let kept = self.begin_change(if paths.len() == 1 { DiskOp::Remove } else { DiskOp::Rename })?.disk.keep(last);
        let result = self.pass_with_paths(places).inspect_err(|_| _ = kept.as_ref().map(fs::remove_file))?;
        if let Some(existing) = &existing {
            let (file, disk) = (FileId::of(existing), &mut self.own_host().disk);
            if existing.is_dir() {
                disk.space.count_folder(false);
            } else if existing.is_file() && existing.nlink() <= 1 + disk.kept_names(file) {
                disk.space.set_nameless(file, existing.len());
            }
            disk.removed(last, kept);
            self.free_if_unused(file);
        }
        if let [from, to] = paths {
            self.own_host().disk.moved(from, to, existing.is_some());
        }
        Ok(result)
    }

    pub(in crate::linux) fn attempt_read(&mut self, fd: i32) -> Result<(), Halt> {
        self.file_on_disk(fd).map_or(Ok(()), |_| self.own_host().attempt(DiskOp::Read))
    }

    /// Writes to a file at a position, or else at that of its descriptor.
    pub(in crate::linux) fn write_file(&mut self, fd: i32, buffers: &[Buffer], position: Option<u64>) -> Reply {
        // To `pwritev2`, -1 is the position of the descriptor.
        let position = position.filter(|given| *given != u64::MAX);
        self.write_and_sync(fd, position.is_none(), |all| all.write_buffers(fd, buffers, position))
    }

    fn write_buffers(&mut self, fd: i32, buffers: &[Buffer], position: Option<u64>) -> Result<Range<u64>, Halt> {
        let Some(file) = self.file_to_change(fd) else { return Ok(0..self.pass_write(fd, buffers, Processes::pass)?) };
        let written = self.write_to_disk((fd, file), position, total(buffers) as u64, |all, part| {
            all.pass_write(fd, buffers, |all| match part {
                Some(part) => all.write_part(fd, buffers, part, position.is_none()),
                None => all.pass(),
            })
        })?;
        let (HostState { disk, misdirection, .. }, length) = (self.own_host(), written.end - written.start);
        if let Some((from, to, position)) = misdirection.take_if(|(from, ..)| disk.path_of(file) == Some(from)) {
            let bytes = self.gather(buffers, 0, length as usize)?;
            File::options().write(true).open(from)?.write_all_at(&vec![0; bytes.len()], written.start)?;
            // The other file may be shorter by now, or gone.
            if let Ok(to) = File::options().write(true).open(to) {
                let space = to.metadata()?.len().saturating_sub(position);
                to.write_all_at(&bytes[..bytes.len().min(space as usize)], position)?;
            }
        }
        Ok(written)
    }

    /// Writes the first bytes of some buffers to a range. The program's list of buffers may be in memory that cannot be changed.
    fn write_part(&mut self, fd: i32, buffers: &[Buffer], part: Range<u64>, moves_position: bool) -> Reply {
        let mut at = part.start;
        for &(address, length) in buffers {
            if let wanted @ 1.. = length.min(part.end - at) {
                at += self.inject(libc::SYS_pwrite64, [fd as u64, address, wanted, at, 0, 0])?;
            }
        }
        if moves_position {
            self.inject(libc::SYS_lseek, [fd as u64, at, libc::SEEK_SET as u64, 0, 0, 0])?;
        }
        Ok(at - part.start)
    }

    /// Lets `write` change at most `length` bytes, or the part that it gets if no more fits. Returns the range that it has written.
    fn write_to_disk(
        &mut self,
        (fd, file): (i32, FileId),
        position: Option<u64>,
        length: u64,
        write: impl FnOnce(&mut Processes, Option<Range<u64>>) -> Reply,
    ) -> Result<Range<u64>, Halt> {
        let (offset, flags) = self.offset_and_flags(fd).ok_or(Fails(libc::EBADF))?;
        // Linux answers these calls without the disk.
        if length == 0 || flags & libc::O_ACCMODE == libc::O_RDONLY || position.is_some_and(|at| (at as i64) < 0) {
            return Ok(0..write(self, None)?);
        }
        let (is_direct, appends) =
            (flags & libc::O_DIRECT != 0, flags & libc::O_APPEND != 0 || self.write_flags() & libc::RWF_APPEND != 0);
        // The page cache takes the first write to a clean file. Later ones wait for its write-back.
        let (is_dirty, is_buffered) = (self.own_host().disk.is_dirty(file), !is_direct && !self.syncs_write(fd));
        if is_dirty && is_buffered {
            self.wait_for_slow_write_back()?;
        }
        let is_cached = !is_dirty && is_buffered;
        let begin = if is_cached { Processes::begin_cached_change } else { Processes::begin_change };
        begin(self, DiskOp::Append)?.disk.set_direct(file, is_direct);
        let (present, disk) = (self.length_of(fd)?, &mut self.own_host().disk);
        let start = if appends { present } else { position.unwrap_or(offset) };
        let end = start.saturating_add(length.min(LONGEST_WRITE));
        let fitting = disk.space.end_of_fitting(file, present, start..end);
        // A direct write is whole or fails.
        if fitting == start || is_direct && fitting < end {
            return Err(Fails(libc::ENOSPC));
        }
        disk.before_write(file, start..fitting)?;
        let written = start..start + write(self, (fitting < end).then_some(start..fitting))?;
        self.own_host().disk.space.allocate(file, (present, present.max(written.end)), written.clone());
        self.call().is_direct = is_direct;
        Ok(written)
    }

    /// The length of an open file, which may have no name.
    fn length_of(&mut self, fd: i32) -> io::Result<u64> {
        Ok(fs::metadata(self.seen_from_here(fd as u64, &[]))?.len())
    }

    /// `sendfile` and `copy_file_range`. Each descriptor has the address of its position, or 0 for its own.
    pub(in crate::linux) fn copy_between_files(&mut self, to: (u64, u64), from: (u64, u64), count: u64) -> Reply {
        if [to.0, from.0].iter().any(|fd| self.simulated(*fd as i32).is_some()) {
            return self.free(Err(Fails(libc::EINVAL)));
        }
        self.write_and_sync(to.0 as i32, to.1 == 0, |all| all.copy(to, from, count))
    }

    fn copy(&mut self, to: (u64, u64), from: (u64, u64), count: u64) -> Result<Range<u64>, Halt> {
        self.attempt_read(from.0 as i32)?;
        let file = self.file_to_change(to.0 as i32);
        // Linux refuses to copy to a file with `O_APPEND`.
        let appends = |(_, flags): (u64, i32)| flags & libc::O_APPEND != 0;
        let Some(file) = file.filter(|_| !self.offset_and_flags(to.0 as i32).is_some_and(appends)) else {
            return Ok(0..self.pass()?);
        };
        let [target, source] = [to, from].map(|(fd, address)| match address {
            0 => Ok(self.offset_and_flags(fd as i32).ok_or(Fails(libc::EBADF))?.0),
            _ => self.load(address, 8).map(|bytes| word(&bytes, 0)),
        });
        let left = self.length_of(from.0 as i32)?.saturating_sub(source?);
        let written = self.write_to_disk((to.0 as i32, file), Some(target?), count.min(left), |all, part| {
            let (number, mut arguments) = (all.call().registers.number(), all.call().registers.arguments());
            arguments[if number == libc::SYS_sendfile { 3 } else { 4 }] =
                part.map_or(count, |part| part.end - part.start);
            all.inject(number, arguments)
        })?;
        let now = self.wall_clock();
        self.files.inodes.set_modified(file, now);
        Ok(written)
    }

    /// The bytes that a fault has left of the disk, if the current call's first argument is a descriptor or a path there.
    pub(super) fn free_space(&mut self, is_descriptor: bool) -> Result<Option<u64>, Halt> {
        let Some(free) = self.host().and_then(|host| host.disk.space.free()) else { return Ok(None) };
        let [first, ..] = self.call().registers.arguments();
        if is_descriptor {
            return Ok((self.file_on_disk(first as i32).is_some() || self.is_tmp(first)).then_some(free));
        }
        let real = self.load_real_path(first, 0)?.1;
        // New files in `/tmp` are on the disk.
        let is_on_disk = path(&real) == Path::new(TMP) || self.path_on_disk(libc::AT_FDCWD as u64, &real).is_some();
        Ok(is_on_disk.then_some(free))
    }

    pub(in crate::linux) fn offset_and_flags(&mut self, fd: i32) -> Option<(u64, i32)> {
        self.thread().tracee.offset_and_flags(fd)
    }

    pub(in crate::linux) fn ftruncate(&mut self, fd: i32, length: u64) -> Reply {
        if let Some(file) = self.file_to_change(fd).filter(|_| length as i64 >= 0 && self.is_writable(fd)) {
            let (present, disk) = (self.length_of(fd)?, &mut self.begin_change(DiskOp::Truncate)?.disk);
            disk.before_resize(file, present, length)?;
        }
        self.pass()?;
        if let (now, Some(&Kind::File { written: Some(file), .. })) =
            (self.wall_clock(), self.object_of(fd).map(|id| &self.objects[id].kind))
        {
            self.files.inodes.set_modified(file, now);
        }
        Ok(0)
    }

    pub(in crate::linux) fn truncate(&mut self, folder: u64, address: u64, length: u64) -> Reply {
        let real = self.load_real_path(address, 0)?.1;
        self.before_change(folder, &real, true)?;
        if let Some(path) = self.path_on_disk(folder, &real).filter(|_| length as i64 >= 0)
            && let Some(file) = fs::metadata(&path).ok().filter(fs::Metadata::is_file)
        {
            self.sharing_disks().for_each(|disk| disk.release(FileId::of(&file)));
            let disk = &mut self.begin_change(DiskOp::Truncate)?.disk;
            disk.follow(&path, &file);
            disk.before_resize(FileId::of(&file), file.len(), length)?;
        }
        self.set_times(folder, (0, address))
    }

    pub(super) fn fallocate(&mut self, fd: i32, mode: u64, (start, length): (u64, u64)) -> Reply {
        let is_valid = self.is_writable(fd) && start as i64 >= 0 && length as i64 > 0;
        let Some(file) = self.file_to_change(fd).filter(|_| is_valid) else { return self.pass() };
        self.begin_change(DiskOp::Append)?;
        let (before, disk, end) = (self.length_of(fd)?, &mut self.own_host().disk, start + length);
        let (kind, keeps_size) =
            (mode as i32 & !libc::FALLOC_FL_KEEP_SIZE, mode as i32 & libc::FALLOC_FL_KEEP_SIZE != 0);
        let (present, punches) = (before.min(end), kind == libc::FALLOC_FL_PUNCH_HOLE);
        let changed = match (kind, keeps_size) {
            (0, false) => present..end,
            (0, true) => present..present,
            (libc::FALLOC_FL_ZERO_RANGE, false) => start..end,
            (libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_ZERO_RANGE, true) => start.min(present)..present,
            // The other modes move data, and many file systems lack them.
            _ => return Err(Fails(libc::EOPNOTSUPP)),
        };
        if changed.end - changed.start > LARGEST_ALLOCATION
            || !punches && disk.space.end_of_fitting(file, before, start..end) < end
        {
            return Err(Fails(libc::ENOSPC));
        }
        if !changed.is_empty() {
            disk.before_write(file, changed)?;
        }
        self.pass()?;
        let space = &mut self.own_host().disk.space;
        match punches {
            true => space.punch(file, before, start..end),
            false => space.allocate(file, (before, if keeps_size { before } else { before.max(end) }), start..end),
        }
        Ok(0)
    }

    fn is_writable(&mut self, fd: i32) -> bool {
        self.object_of(fd).is_some_and(|id| matches!(self.objects[id].kind, Kind::File { written: Some(_), .. }))
    }

    pub(in crate::linux) fn mmap(&mut self, [_, _, access, flags, fd, _]: Arguments) -> Reply {
        let address = self.pass()?;
        if flags as i32 & libc::MAP_ANONYMOUS == 0 {
            self.note_mapped(fd);
        }
        let writes = access as i32 & libc::PROT_WRITE != 0 && flags as i32 & libc::MAP_SHARED != 0;
        if writes && let Some(file) = self.file_to_change(fd as i32) {
            self.schedule_write_back();
            self.own_host().disk.before_mapping(file)?;
        }
        Ok(address)
    }
}
