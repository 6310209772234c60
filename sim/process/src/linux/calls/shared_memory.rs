//! System V shared memory. Each segment is a file of the run, so runs share no keys and leave nothing behind.

use std::fs::{self, File};
use std::mem::offset_of;
use std::os::unix::fs::PermissionsExt;

use libc::{EINVAL, IPC_CREAT, IPC_EXCL, IPC_PRIVATE, shmid_ds};

use super::Halt::{self, Fails};
use super::{Reply, set};
use crate::Host;
use crate::linux::Processes;
use crate::linux::paths::path;

#[derive(Clone)]
pub(in crate::linux) struct Segment {
    host: Option<Host>,
    key: i32,
    size: u64,
    pub(in crate::linux) file: Vec<u8>,
    /// It still exists until no process has it attached.
    is_removed: bool,
}

impl Processes {
    pub(super) fn shmget(&mut self, key: i32, size: u64, flags: i32) -> Reply {
        let (host, id) = (self.tree().host, self.segments.len());
        let is_same = |one: &Segment| key != IPC_PRIVATE && (one.host, one.key) == (host, key) && !one.is_removed;
        match self.segments.iter().position(is_same) {
            Some(_) if flags & (IPC_CREAT | IPC_EXCL) == IPC_CREAT | IPC_EXCL => Err(Fails(libc::EEXIST)),
            Some(known) if size <= self.segments[known].size => Ok(known as u64),
            None if key != IPC_PRIVATE && flags & IPC_CREAT == 0 => Err(Fails(libc::ENOENT)),
            None if size > 0 => {
                let file = self.files.generate(&format!("segment-{id}"), "").ok_or(Fails(libc::ENOMEM))?;
                File::options().write(true).open(path(&file))?.set_len(size)?;
                // The program may be another user's. The folder keeps everybody else out.
                fs::set_permissions(path(&file), fs::Permissions::from_mode(0o666))?;
                self.segments.push(Segment { host, key, size, file, is_removed: false });
                Ok(id as u64)
            }
            _ => Err(Fails(EINVAL)),
        }
    }

    /// A segment, and the number of its attachments.
    fn segment(&mut self, id: u32) -> Result<(&mut Segment, usize), Halt> {
        let running = self.processes.values().filter(|process| process.status.is_none());
        let attached = running.flat_map(|process| process.segments.values()).filter(|own| **own == id).count();
        let segment = self.segments.get_mut(id as usize).filter(|one| !one.is_removed || attached > 0);
        Ok((segment.ok_or(Fails(EINVAL))?, attached))
    }

    pub(super) fn shmat(&mut self, id: u32, address: u64, flags: i32) -> Reply {
        let (size, file) = self.segment(id).map(|(one, _)| (one.size, one.file.clone()))?;
        let name = self.page.put(0, &file);
        let fd = self.inject(libc::SYS_openat, [libc::AT_FDCWD as u64, name, libc::O_RDWR as u64, 0, 0, 0])?;
        let access = libc::PROT_READ | if flags & libc::SHM_RDONLY == 0 { libc::PROT_WRITE } else { 0 };
        let kind = libc::MAP_SHARED | if address == 0 { 0 } else { libc::MAP_FIXED_NOREPLACE };
        let mapped = self.inject(libc::SYS_mmap, [address, size, access as u64, kind as u64, fd, 0]);
        self.inject(libc::SYS_close, [fd, 0, 0, 0, 0, 0])?;
        mapped.inspect(|address| _ = self.process().segments.insert(*address, id))
    }

    pub(super) fn shmdt(&mut self, address: u64) -> Reply {
        let id = self.process().segments.remove(&address).ok_or(Fails(EINVAL))?;
        self.inject(libc::SYS_munmap, [address, self.segments[id as usize].size, 0, 0, 0, 0])
    }

    pub(super) fn shmctl(&mut self, id: u32, command: i32, to: u64) -> Reply {
        let (segment, attached) = self.segment(id)?;
        match command {
            libc::IPC_RMID => segment.is_removed = true,
            libc::IPC_SET | libc::SHM_LOCK | libc::SHM_UNLOCK => {}
            libc::IPC_STAT => {
                let mut status = [0; size_of::<shmid_ds>()];
                set(&mut status, offset_of!(shmid_ds, shm_perm), segment.key.to_ne_bytes());
                set(&mut status, offset_of!(shmid_ds, shm_segsz), segment.size.to_ne_bytes());
                set(&mut status, offset_of!(shmid_ds, shm_nattch), attached.to_ne_bytes());
                self.store_bytes(to, &status)?;
            }
            _ => return Err(Fails(EINVAL)),
        }
        Ok(0)
    }
}
