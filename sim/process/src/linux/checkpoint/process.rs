//! One process of a checkpoint. A stopped `fork` of it holds its memory, so that only the pages that change later are copied.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use twox_hash::XxHash3_64;

use super::folders::{Relocation, SavedFolder};
use crate::linux::calls::FileId;
use crate::linux::objects::Kind;
use crate::linux::shared_page::SharedPage;
use crate::linux::snapshot::{Region, regions};
use crate::linux::tracee::{Affinity, Stop, Tracee};
use crate::linux::x86_64::Registers;
use crate::linux::{Id, Processes, Thread};

pub(super) struct SavedProcess {
    holder: Fork,
    /// In the order of their ids.
    threads: Vec<SavedThread>,
    working: PathBuf,
    files: Vec<OpenFile>,
    /// The shared mappings of saved files.
    mapped: Vec<Region>,
    /// The other writable shared mappings, such as those of deleted files, each with a hash. The holder sees their later changes.
    unsaved: Vec<(Region, u64)>,
}

struct OpenFile {
    fd: u64,
    offset: u64,
    flags: i32,
    /// `None` for a file that runs only read.
    saved: Option<PathBuf>,
}

struct SavedThread {
    registers: Registers,
    vectors: Vec<u64>,
    blocked: u64,
    /// Whether Linux has it at the entry of a call that is not served yet.
    has_entered: bool,
}

impl SavedThread {
    fn of(Thread { tracee, call, .. }: &Thread) -> Option<SavedThread> {
        Some(SavedThread {
            registers: tracee.registers().ok()?,
            vectors: tracee.vector_registers().ok()?,
            blocked: tracee.blocked_signals(),
            has_entered: call.as_ref().is_some_and(|call| call.returned.is_none()),
        })
    }

    fn restore(&self, tracee: Tracee) -> io::Result<()> {
        tracee.set_vector_registers(&self.vectors)?;
        tracee.block_signals(self.blocked)?;
        if self.has_entered {
            tracee.set_registers(&self.registers.before_call())?;
            tracee.resume(0);
            (tracee.wait() == Stop::Entered).then_some(()).ok_or(io::Error::other("it does not enter its call"))?;
        }
        tracee.set_registers(&self.registers)
    }
}

/// The threads of a forked process, with its leader first. It is killed when this is dropped.
pub(super) struct Fork(Vec<Tracee>);

impl Fork {
    fn of(thread: Tracee) -> io::Result<Fork> {
        Ok(Fork(vec![thread.make_clone(libc::CLONE_PARENT | libc::SIGCHLD)?]))
    }

    pub(super) fn into_threads(mut self) -> Vec<Tracee> {
        std::mem::take(&mut self.0)
    }
}

impl Drop for Fork {
    fn drop(&mut self) {
        self.0.iter().take(1).for_each(|leader| leader.signal(libc::SIGKILL));
        self.0.iter().rev().for_each(|thread| thread.reap());
    }
}

fn contents_hash(tracee: Tracee, region: &Region) -> u64 {
    let mut bytes = vec![0; region.length as usize];
    let length = tracee.read_some(region.start, &mut bytes);
    XxHash3_64::oneshot(&bytes[..length])
}

impl Processes {
    /// `None` if it can write to a file outside these folders, or is listing a folder.
    pub(super) fn save_process(&self, id: Id, folders: &[SavedFolder]) -> Option<SavedProcess> {
        let (leader, ids) = (self.threads.get(id)?.tracee, self.threads_of(id));
        let saved_path = |file: &fs::Metadata| folders.iter().find_map(|folder| folder.path_of(FileId::of(file)));
        let (mut files, mut mapped, mut unsaved) = (Vec::new(), Vec::new(), Vec::new());
        for (&fd, descriptor) in &self.processes[&id].descriptors {
            let object = &self.objects[descriptor.object];
            let Kind::File { .. } = object.kind else { continue };
            let file = fs::metadata(format!("/proc/{}/fd/{fd}", leader.0)).ok()?;
            let ((offset, flags), saved) = (leader.offset_and_flags(fd)?, saved_path(&file).map(Path::to_owned));
            let can_restore = match saved {
                // Two descriptors of one object share their offset.
                Some(_) => object.references == 1 && (file.is_file() || offset == 0),
                None => !file.is_file() || flags & libc::O_ACCMODE == libc::O_RDONLY,
            };
            files.push(can_restore.then_some(OpenFile { fd: fd as u64, offset, flags, saved })?);
        }
        for (region, _) in regions(leader).ok()?.into_iter().filter(|(_, is_shared)| *is_shared) {
            if region.source.as_ref().and_then(|(file, _)| saved_path(&fs::metadata(file).ok()?)).is_some() {
                mapped.push(region);
            } else if region.access & libc::PROT_WRITE != 0 {
                let hash = contents_hash(leader, &region);
                unsaved.push((region, hash));
            }
        }
        let threads = ids.iter().map(|id| SavedThread::of(&self.threads[*id])).collect::<Option<Vec<_>>>()?;
        let working = fs::read_link(format!("/proc/{}/cwd", leader.0)).ok()?;
        let holder = Fork::of(leader);
        threads[0].restore(leader).ok()?;
        Some(SavedProcess { holder: holder.ok()?, threads, working, files, mapped, unsaved })
    }
}

impl SavedProcess {
    pub(super) fn holder(&self) -> Tracee {
        self.holder.0[0]
    }

    /// Makes a copy whose files are those of another run.
    pub(super) fn restore(&self, page: &mut SharedPage, relocation: &Relocation) -> io::Result<Fork> {
        if self.unsaved.iter().any(|(region, hash)| contents_hash(self.holder(), region) != *hash) {
            return Err(io::Error::other("its shared memory has changed"));
        }
        Affinity::current()?.apply_to(self.holder());
        let mut copy = Fork::of(self.holder())?;
        let leader = copy.0[0];
        page.replace_in(leader)?;
        let mut with_path = |number, path: &Path, flags: i32| {
            leader.make_call(number, &[page.put(0, relocation.path(path).as_os_str().as_bytes()), flags as u64])
        };
        with_path(libc::SYS_chdir, &self.working, 0)?;
        for &OpenFile { fd, offset, flags, ref saved } in &self.files {
            if let Some(path) = saved {
                let opened = with_path(libc::SYS_open, path, flags)?;
                leader.make_call(libc::SYS_dup3, &[opened, fd, (flags & libc::O_CLOEXEC) as u64])?;
                leader.make_call(libc::SYS_close, &[opened])?;
            }
            leader.make_call(libc::SYS_lseek, &[fd, offset])?;
        }
        for &Region { start, length, access, ref source } in &self.mapped {
            let Some((path, position)) = source else { continue };
            let (fd, flags) = (with_path(libc::SYS_open, path, libc::O_RDWR)?, libc::MAP_SHARED | libc::MAP_FIXED);
            leader.make_call(libc::SYS_mmap, &[start, length, access as u64, flags as u64, fd, *position])?;
            leader.make_call(libc::SYS_close, &[fd])?;
        }
        for _ in 1..self.threads.len() {
            copy.0.push(leader.make_thread()?);
        }
        self.threads.iter().zip(&copy.0).try_for_each(|(saved, tracee)| saved.restore(*tracee))?;
        Ok(copy)
    }
}
