//! One process of a checkpoint. A stopped `fork` of it holds its memory, so that only the pages that change later are copied.

use std::mem::offset_of;
use std::path::PathBuf;
use std::{fs, io};

use tribunal_contract::SortedSet;

use super::descriptors::{OpenFile, call_with_path};
use super::folders::{Relocation, SavedFolder, saved_path};
use super::memory::{Mapping, SharedContents, mappings, set_fork_flags};
use crate::linux::calls::{int, set};
use crate::linux::shared_page::SharedPage;
use crate::linux::snapshot::{Region, regions};
use crate::linux::tracee::{Affinity, Stop, Tracee};
use crate::linux::x86_64::Registers;
use crate::linux::{Id, Processes, Thread};

pub(super) struct SavedProcess {
    holder: Fork,
    /// Its leader, and then the others in the order of their ids.
    pub(super) threads: Vec<(Id, SavedThread)>,
    working: PathBuf,
    files: Vec<OpenFile>,
    mappings: Vec<Mapping>,
    /// The shared mappings of saved files.
    mapped: Vec<Region>,
    /// The other writable shared mappings, unless an earlier process of the checkpoint has them too.
    shared: Vec<SharedContents>,
}

pub(super) struct SavedThread {
    registers: Registers,
    vectors: Vec<u64>,
    blocked: u64,
    /// Whether Linux has it at the entry of a call that is not served yet.
    has_entered: bool,
    name: String,
    /// The `stack_t` of the stack for its signal handlers.
    signal_stack: Vec<u8>,
}

impl SavedThread {
    fn of(Thread { tracee, call, name, .. }: &Thread) -> Option<SavedThread> {
        Some(SavedThread {
            name: name.clone(),
            signal_stack: Vec::new(),
            registers: tracee.registers().ok()?,
            vectors: tracee.vector_registers().ok()?,
            blocked: tracee.blocked_signals(),
            has_entered: call.as_ref().is_some_and(|call| call.returned.is_none()),
        })
    }

    fn ask_for_signal_stack(&mut self, tracee: Tracee, page: &mut SharedPage) -> Option<()> {
        let (address, flags) = (page.put(0, &[]), offset_of!(libc::stack_t, ss_flags));
        tracee.make_call(libc::SYS_sigaltstack, &[0, address]).ok()?;
        self.signal_stack = tracee.read(address, size_of::<libc::stack_t>())?;
        let settable = int(&self.signal_stack, flags) & !libc::SS_ONSTACK;
        set(&mut self.signal_stack, flags, settable.to_ne_bytes());
        Some(())
    }

    /// Adds it to a process, whose leader has got all this from its `fork`.
    fn make_in(&self, copy: &mut Fork, page: &mut SharedPage) -> io::Result<()> {
        let tracee = copy.0[0].make_thread()?;
        copy.0.push(tracee);
        tracee.make_call(libc::SYS_sigaltstack, &[page.put(0, &self.signal_stack)])?;
        tracee.make_call(libc::SYS_prctl, &[libc::PR_SET_NAME as u64, page.put(0, self.name.as_bytes())]).map(drop)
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

impl Processes {
    /// `None` if it has something that cannot be copied. `origins` are those of the shared memory that is saved already.
    pub(super) fn save_process(
        &mut self,
        id: Id,
        folders: &[SavedFolder],
        origins: &mut SortedSet<String>,
    ) -> Option<SavedProcess> {
        let leader = self.threads.get(id)?.tracee;
        (leader.user_and_group() == Tracee(std::process::id() as Id).user_and_group()).then_some(())?;
        let (files, mappings) = (self.open_files(id, folders)?, mappings(leader)?);
        let (mut mapped, mut shared) = (Vec::new(), Vec::new());
        for (region, _) in regions(leader).ok()?.into_iter().filter(|(_, is_shared)| *is_shared) {
            let origin = &mappings.iter().find(|one| one.start == region.start)?.origin;
            if region.source.as_ref().and_then(|(file, _)| saved_path(folders, &fs::metadata(file).ok()?)).is_some() {
                mapped.push(region);
            } else if region.access & libc::PROT_WRITE != 0 && origins.insert(format!("{origin} {}", region.length)) {
                shared.push(SharedContents::of(leader, &region)?);
            }
        }
        let ids = [id].into_iter().chain(self.threads_of(id).into_iter().filter(|other| *other != id));
        let mut threads = ids.map(|id| Some((id, SavedThread::of(&self.threads[id])?))).collect::<Option<Vec<_>>>()?;
        let working = fs::read_link(format!("/proc/{}/cwd", leader.0)).ok()?;
        let holder = set_fork_flags(leader, &mappings, false).and_then(|()| Fork::of(leader));
        let mut is_whole = set_fork_flags(leader, &mappings, true).is_ok();
        for (id, saved) in &mut threads {
            let thread = &mut self.threads[*id];
            is_whole &= saved.ask_for_signal_stack(thread.tracee, &mut self.page).is_some();
            is_whole &= saved.restore(thread.tracee).is_ok();
            thread.is_at_entry = false;
        }
        let saved = SavedProcess { holder: holder.ok()?, threads, working, files, mappings, mapped, shared };
        (is_whole && saved.release_files().is_ok()).then_some(saved)
    }
}

impl SavedProcess {
    pub(super) fn holder(&self) -> Tracee {
        self.holder.0[0]
    }

    /// The size of what is saved outside its holder.
    pub(super) fn bytes(&self) -> u64 {
        self.shared.iter().map(|one| one.contents.bytes()).sum()
    }

    /// A mapping keeps the locks of its file, as a descriptor does.
    fn release_files(&self) -> io::Result<()> {
        for region in &self.mapped {
            self.holder().make_call(libc::SYS_munmap, &[region.start, region.length])?;
        }
        self.files.iter().try_for_each(|file| file.close_in(self.holder()))
    }

    /// Makes a copy whose files are those of another run.
    pub(super) fn restore(&self, page: &mut SharedPage, relocation: &Relocation) -> io::Result<Fork> {
        Affinity::current()?.apply_to(self.holder());
        let mut copy = Fork::of(self.holder())?;
        let leader = copy.0[0];
        page.replace_in(leader)?;
        call_with_path(leader, page, libc::SYS_chdir, &relocation.path(&self.working), 0)?;
        self.files.iter().try_for_each(|file| file.open_in(leader, page, relocation))?;
        for &Region { start, length, access, ref source } in &self.mapped {
            let Some((path, position)) = source else { continue };
            let fd = call_with_path(leader, page, libc::SYS_open, &relocation.path(path), libc::O_RDWR)?;
            let flags = libc::MAP_SHARED | libc::MAP_FIXED;
            leader.make_call(libc::SYS_mmap, &[start, length, access as u64, flags as u64, fd, *position])?;
            leader.make_call(libc::SYS_close, &[fd])?;
        }
        self.files.iter().try_for_each(|file| file.lock_in(leader, page))?;
        self.shared.iter().try_for_each(|shared| shared.restore(leader))?;
        set_fork_flags(leader, &self.mappings, true)?;
        self.threads[1..].iter().try_for_each(|(_, saved)| saved.make_in(&mut copy, page))?;
        self.threads.iter().zip(&copy.0).try_for_each(|((_, saved), tracee)| saved.restore(*tracee))?;
        Ok(copy)
    }
}
