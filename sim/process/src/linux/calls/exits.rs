//! What the end of a thread or process does to others, besides its parent: to its children, its robust mutexes and its pidfds.

use libc::{EBADF, EINVAL};

use super::Halt::{self, Fails};
use super::{Reply, Signal, int, word};
use crate::linux::objects::Kind;
use crate::linux::{Id, Processes, Thread};

/// The bits of a robust futex: threads wait for it, and its owner has died. The others have the owner's id.
const WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
/// Linux follows no more entries of a thread's list.
const MOST_MUTEXES: usize = 2_048;

impl Processes {
    pub(super) fn set_robust_list(&mut self, head: u64) -> Reply {
        self.thread().robust_list = head;
        self.free(Ok(0))
    }

    /// Marks the robust mutexes of a thread that ends. Linux would not, because they have the id that the run has given it.
    pub(super) fn release_robust_mutexes(&mut self, id: Id, thread: &Thread) -> Option<()> {
        let Thread { tracee, process, robust_list: head, .. } = *thread;
        let fields = tracee.read(head, 24)?;
        let listed =
            std::iter::successors(Some(word(&fields, 0) & !1), |entry| Some(word(&tracee.read(*entry, 8)?, 0) & !1));
        for entry in listed.take_while(|entry| *entry != head).take(MOST_MUTEXES).chain([word(&fields, 16)]) {
            let address = entry.wrapping_add(word(&fields, 8));
            let value = int(&tracee.read(address, 4)?, 0) as u32;
            if value & !(WAITERS | OWNER_DIED) == id as u32 {
                tracee.write(address, &(value & WAITERS | OWNER_DIED).to_ne_bytes());
                self.wake_joiners(process, address);
            }
        }
        Some(())
    }

    /// Gives the children of a process that has ended to the nearest ancestor that adopts orphans. Returns the signals that they
    /// have asked for.
    pub(super) fn pass_children_on(&mut self, id: Id, parent: Id) -> Vec<(Id, Signal)> {
        let mut ancestors = std::iter::successors(Some(parent), |one| Some(self.processes.get(one)?.parent));
        let adopter = ancestors.find(|one| self.processes.get(one).is_some_and(|process| process.adopts_orphans));
        self.processes.retain(|_, child| child.parent != id || child.status.is_none() || adopter.is_some());
        let mut signals = Vec::new();
        for (&child, orphan) in self.processes.iter_mut().filter(|(_, child)| child.parent == id) {
            orphan.parent = adopter.unwrap_or(1);
            signals.extend(match orphan.status {
                Some(status) => Some((orphan.parent, Signal::of_child(child, status))),
                None => Some((child, Signal::from_outside(orphan.signal_at_parents_end)))
                    .filter(|(_, signal)| signal.is_valid()),
            });
        }
        signals
    }

    pub(super) fn pidfd_open(&mut self, id: Id, flags: i32) -> Reply {
        (id > 0 && flags & !libc::O_NONBLOCK == 0).then_some(()).ok_or(Fails(EINVAL))?;
        let has_ended = self.process_by_id(id)?.status.is_some();
        let object = self.objects.add(Kind::Process { id, has_ended });
        self.process_by_id(id)?.pidfds.push(object);
        self.open_existing(object, flags | libc::O_CLOEXEC)
    }

    pub(super) fn process_of_pidfd(&mut self, fd: i32) -> Result<Id, Halt> {
        match self.object_of(fd).map(|object| &self.objects[object].kind) {
            Some(Kind::Process { id, .. }) => Ok(*id),
            Some(Kind::File { path, .. }) => {
                str::from_utf8(path).ok().and_then(|path| path.strip_prefix("/proc/")?.parse().ok()).ok_or(Fails(EBADF))
            }
            _ => Err(Fails(EBADF)),
        }
    }

    pub(super) fn wake_pidfds(&mut self, objects: Vec<u64>) {
        for object in objects {
            if let Some(Kind::Process { has_ended, .. }) = self.objects.get(object).map(|one| &mut one.kind) {
                *has_ended = true;
                self.changed(object);
            }
        }
    }
}
