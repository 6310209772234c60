//! The calls that wait for the device of a disk: every form of sync, and the writes that a flag makes synchronous.

use std::fs;
use std::ops::Range;

use libc::{SYNC_FILE_RANGE_WAIT_AFTER, SYNC_FILE_RANGE_WAIT_BEFORE, SYNC_FILE_RANGE_WRITE};
use tribunal_sim::DiskOp;

use super::Halt::{self, Fails};
use super::{FileId, Reply, Timeout};
use crate::linux::Processes;
use crate::linux::hosts::HostKind;
use crate::linux::objects::Kind;

/// The nanoseconds that a sync takes outside the disk of a sealed host.
pub(in crate::linux) const SYNC: u64 = 500_000;

/// A write that is made, and whose call waits for the device.
#[derive(Clone)]
pub(super) struct SynchronousWrite {
    range: Range<u64>,
    /// Without this it has only `O_DIRECT`, which leaves its bytes in the cache of the device.
    syncs: bool,
}

impl Processes {
    /// The flags of the current call, if it is a `pwritev2`.
    pub(super) fn write_flags(&mut self) -> i32 {
        let call = self.call().registers;
        if call.number() == libc::SYS_pwritev2 { call.arguments()[5] as i32 } else { 0 }
    }

    /// Whether a descriptor is of a regular file that Linux does not keep in memory.
    pub(super) fn is_stored(&mut self, fd: i32) -> bool {
        let link = self.seen_from_here(fd as u64, &[]);
        link.is_file() && fs::read_link(link).is_ok_and(|real| !self.files.is_in_memory(&real))
    }

    /// Whether the current call, a write, includes a sync of its bytes.
    pub(super) fn syncs_write(&mut self, fd: i32) -> bool {
        self.object_of(fd).is_some_and(|id| matches!(self.objects[id].kind, Kind::File { syncs_writes: true, .. }))
            || self.write_flags() & (libc::RWF_DSYNC | libc::RWF_SYNC) != 0 && self.is_stored(fd)
    }

    /// Calls `write` once, which returns the range that it has written, and then waits for the device if a flag asks for that.
    pub(super) fn write_and_sync(
        &mut self,
        fd: i32,
        moves_position: bool,
        write: impl FnOnce(&mut Processes) -> Result<Range<u64>, Halt>,
    ) -> Reply {
        let SynchronousWrite { range, syncs } = match self.call().written.clone() {
            Some(earlier) => earlier,
            None => {
                let (range, syncs) = (write(self)?, self.syncs_write(fd));
                let waits = syncs || self.call().is_direct && self.own_host().is_slow();
                if range.is_empty() || !waits {
                    return Ok(range.end - range.start);
                }
                self.object_of(fd).into_iter().for_each(|id| self.hold(id));
                self.call().is_free = false;
                self.call().written.insert(SynchronousWrite { range, syncs }).clone()
            }
        };
        let (file, length) = (self.file_on_disk(fd), range.end - range.start);
        let reply = if syncs { self.sync(file.map(|file| (file, range))) } else { self.wait_for_device(file) };
        // The bytes stay in the page cache, but a write that fails leaves the position where it was.
        if moves_position && matches!(reply, Err(Fails(_))) {
            self.inject(libc::SYS_lseek, [fd as u64, length.wrapping_neg(), libc::SEEK_CUR as u64, 0, 0, 0])?;
        }
        reply.map(|_| length)
    }

    pub(in crate::linux) fn msync(&mut self, address: u64, length: u64, flags: i32) -> Reply {
        // `MS_ASYNC` does nothing on Linux.
        let has_disk = flags & libc::MS_SYNC != 0 && self.has_disk();
        let mapped = has_disk.then(|| self.mapped_file(address)).flatten();
        self.sync(mapped.map(|(file, start)| (file, start..start.saturating_add(length))))
    }

    fn has_disk(&mut self) -> bool {
        self.host().is_some_and(|host| host.kind != HostKind::WithoutDisk)
    }

    /// The file of the disk that is mapped at an address, and the position in it. Only Linux knows where `mremap` has put it.
    fn mapped_file(&mut self, address: u64) -> Option<(FileId, u64)> {
        let maps = fs::read_to_string(format!("/proc/{}/maps", self.thread().tracee.0)).ok()?;
        let (name, position) = maps.lines().find_map(|line| {
            let [range, access, offset, _, _, name] = Vec::from_iter(line.splitn(6, ' '))[..] else { return None };
            let (start, end) = range.split_once('-')?;
            let [start, end, offset] = [start, end, offset].map(|digits| u64::from_str_radix(digits, 16).unwrap_or(0));
            ((start..end).contains(&address) && access.ends_with('s'))
                .then(|| (name.trim_start(), offset + address - start))
        })?;
        let path = self.path_on_disk(libc::AT_FDCWD as u64, name.as_bytes())?;
        Some((FileId::of(&fs::metadata(path).ok()?), position))
    }

    /// The file on the disk behind the descriptor of a sync. A pipe or a socket gives this error.
    fn file_to_sync(&mut self, fd: i32, error: i32) -> Result<Option<FileId>, Halt> {
        if self.simulated(fd).is_some() {
            return Err(Fails(error));
        } else if self.object_of(fd).is_none() {
            self.offset_and_flags(fd).ok_or(Fails(libc::EBADF))?;
        }
        Ok(self.file_on_disk(fd))
    }

    pub(in crate::linux) fn fsync(&mut self, fd: i32) -> Reply {
        let file = self.file_to_sync(fd, libc::EINVAL)?;
        self.sync(file.map(|file| (file, 0..u64::MAX)))
    }

    /// It waits for write-back and reports its errors. It saves nothing, because it flushes neither the journal nor the device's cache.
    pub(in crate::linux) fn sync_file_range(&mut self, fd: i32, (start, length): (u64, u64), flags: u32) -> Reply {
        let file = self.file_to_sync(fd, libc::ESPIPE)?;
        let waits = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER;
        if flags & !(waits | SYNC_FILE_RANGE_WRITE) != 0 || ((start | length) as i64) < 0 {
            return Err(Fails(libc::EINVAL));
        }
        // A lone `WAIT_BEFORE` with `WRITE` waits only for what an earlier call has begun.
        let waits = flags & waits != 0 && flags != SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE;
        let Some(file) = file.filter(|file| waits && self.own_host().disk.is_dirty(*file)) else {
            return self.sync(None);
        };
        self.wait_for_device(Some(file))?;
        let (host, end) = (self.own_host(), if length == 0 { u64::MAX } else { start + length });
        host.attempt(DiskOp::Sync).inspect_err(|_| host.disk.fail(file, start..end)).map(|()| 0)
    }

    /// `syncfs`, or without a descriptor `sync`, which reports no error.
    pub(in crate::linux) fn sync_everything(&mut self, fd: Option<i32>) -> Reply {
        if !self.has_disk() {
            return self.sync(None);
        }
        self.wait_for_device(None)?;
        self.sharing_disks().try_for_each(|disk| disk.sync_all(false))?;
        let host = self.own_host();
        let result = host.attempt(DiskOp::Sync);
        host.disk.sync_all(result.is_err())?;
        fd.map_or(Ok(0), |_| result.map(|()| 0))
    }

    /// The sync of a part of a file or folder on the disk, or with `None` of one elsewhere.
    fn sync(&mut self, part: Option<(FileId, Range<u64>)>) -> Reply {
        self.call().is_uninterruptible = true;
        let Some((file, range)) = part else { return self.wait_for(Timeout::Nanos(Some(SYNC))) };
        let (covered, host) = (self.wait_for_device(Some(file))?, self.own_host());
        let result = host.attempt(DiskOp::Sync);
        host.disk.synced(file, range.start..covered.min(range.end), result.is_err())?;
        self.sharing_disks().for_each(|disk| disk.release(file));
        result.map(|()| 0)
    }

    /// Lets a write to the page cache wait for the write-back of its file, if a fault has slowed that.
    pub(super) fn wait_for_slow_write_back(&mut self) -> Result<(), Halt> {
        if !self.own_host().slows_writes {
            return Ok(());
        }
        self.call().is_uninterruptible = true;
        let (now, is_new) = (self.now, self.call().deadline.is_none());
        let takes = is_new.then(|| self.own_host().sync_time(0, now));
        self.wait_for(Timeout::Nanos(takes))?;
        Ok(())
    }

    /// Waits until the device has written a file, or with `None` all of them. Returns the length that the file had at the start,
    /// because what another thread appends meanwhile is not covered.
    fn wait_for_device(&mut self, file: Option<FileId>) -> Reply {
        self.call().is_uninterruptible = true;
        let (now, thread, mut takes) = (self.now, self.current, None);
        if self.call().deadline.is_none() {
            self.count_effect()?;
            let host = self.own_host();
            takes = Some(host.sync_time(host.disk.unsynced(file), now));
            self.call().progress = file.and_then(|file| host.disk.length_of(file)).unwrap_or(0);
        }
        self.wait_for(Timeout::Nanos(takes))?;
        if let Some(stalled) = &mut self.own_host().stalled {
            stalled.push(thread);
            return self.wait_until(None);
        }
        Ok(self.call().progress)
    }
}
