//! The start and the end of threads and processes.
//!
//! Programs see ids that the run has counted out. Every real process is a child of ours, so Linux tells no program of another
//! one's end at a time of its own.

use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use libc::{CLONE_THREAD, CLONE_VFORK, CLONE_VM, ECHILD, ESRCH, WNOHANG};

use super::Halt::{self, Fails};
use super::signals::CONTINUED;
use super::{Arguments, Reply, Signal, int};
use crate::Event;
use crate::linux::paths::path;
use crate::linux::tracee::{Stop, Tracee};
use crate::linux::x86_64::CloneArguments;
use crate::linux::{Id, Process, Processes, Thread};

impl Processes {
    pub(in crate::linux) fn process_by_id(&mut self, id: Id) -> Result<&mut Process, Halt> {
        let id = if id == 0 { self.thread().process } else { id };
        self.processes.get_mut(&id).ok_or(Fails(ESRCH))
    }

    pub(in crate::linux) fn clone_thread(&mut self, arguments: CloneArguments) -> Reply {
        if self.call().progress == 0 {
            self.call().progress = self.make_child(&arguments)? as u64;
        }
        let child = self.call().progress;
        self.call().is_free = false;
        // The parent of a `vfork` shares its stack with the child, so no handler may run on it.
        self.call().is_uninterruptible = true;
        match self.processes.get(&(child as Id)) {
            Some(process) if process.suspends.is_some() => self.wait_until(None),
            _ => Ok(child),
        }
    }

    fn make_child(&mut self, arguments: &CloneArguments) -> Result<Id, Halt> {
        let has = |flag: i32| arguments.flags & flag as u64 != 0;
        let namespaces = libc::CLONE_NEWNET | libc::CLONE_NEWNS | libc::CLONE_NEWPID | libc::CLONE_NEWUSER;
        if has(libc::CLONE_PIDFD) {
            return Err(Fails(libc::EINVAL));
        }
        if has(CLONE_VM) && has(libc::CLONE_UNTRACED) && !has(CLONE_THREAD | CLONE_VFORK) {
            return Err(self.unsupported("starts a tracer, as LeakSanitizer does without ASAN_OPTIONS=detect_leaks=0"));
        }
        if has(namespaces)
            || has(CLONE_THREAD) != has(libc::CLONE_FILES)
            || has(CLONE_VM) && !has(CLONE_THREAD | CLONE_VFORK)
        {
            return Err(
                self.unsupported(&format!("makes the system call `clone` with the flags {:#x}", arguments.flags))
            );
        }
        // Linux would keep the parent of a `vfork` in its call while the child needs turns.
        let flags = arguments.flags & !(CLONE_VFORK | libc::CLONE_UNTRACED) as u64;
        let flags = if has(CLONE_THREAD) { flags } else { flags | libc::CLONE_PARENT as u64 };
        self.begin(libc::SYS_clone, arguments.with_flags(flags))?;
        let (parent, stop) = (self.thread().tracee, self.next_stop());
        if stop != Stop::Cloned {
            return Err(self.result_at(stop).err().unwrap_or_else(|| self.lost()));
        }
        let tracee = parent.child().map_err(|_| self.lost())?;
        tracee.wait();
        parent.resume_call();
        self.complete()?;
        let given = self.call().registers.arguments();
        let restored = tracee.registers().and_then(|registers| tracee.set_registers(&registers.with_arguments(given)));
        restored.map_err(|_| self.lost())?;
        let id = self.new_id();
        for (flag, memory, address) in [
            (libc::CLONE_PARENT_SETTID, parent, arguments.parent_id),
            (libc::CLONE_CHILD_SETTID, tracee, arguments.child_id),
        ] {
            if has(flag) {
                memory.write(address, &id.to_ne_bytes());
            }
        }
        let (own, name) = (self.thread().process, self.thread().name.clone());
        if !has(CLONE_THREAD) {
            self.fork_process((own, id), tracee, has(CLONE_VFORK));
        }
        self.add_thread((if has(CLONE_THREAD) { own } else { id }, id), tracee, name);
        if has(libc::CLONE_CHILD_CLEARTID) {
            self.threads[id].clears = arguments.child_id;
        }
        Ok(id)
    }

    fn fork_process(&mut self, (parent, id): (Id, Id), leader: Tracee, suspends_parent: bool) {
        let (random, suspends) = (self.process().random.fork(), suspends_parent.then_some(self.current));
        let (signals, timers, unreported, used, signal_at_parents_end, adopts_orphans, pidfds) = Default::default();
        let child = Process {
            leader,
            parent,
            random,
            suspends,
            signals,
            timers,
            unreported,
            used,
            signal_at_parents_end,
            adopts_orphans,
            pidfds,
            ..self.process().clone()
        };
        for descriptor in child.descriptors.values() {
            self.objects[descriptor.object].references += 1;
        }
        self.processes.insert(id, child);
    }

    /// `execve`, whose path is the argument at this place.
    pub(in crate::linux) fn execute(&mut self, place: usize) -> Reply {
        let (id, number) = (self.thread().process, self.call().registers.number());
        let mut arguments = self.call().registers.arguments();
        let (address, real) = self.load_real_path(arguments[place], 0)?;
        let is_in_working = |p: &mut Processes| {
            std::fs::read_link(p.seen_from_here(libc::AT_FDCWD as u64, &[])).ok() == p.files.working.as_ref().map(path)
        };
        let relative = self.relative_to_working(&real).filter(|_| place == 0 && is_in_working(self));
        arguments[place] = relative.map_or(address, |relative| self.page.put(0, &relative));
        let others = Vec::from_iter(self.threads_of(id).into_iter().filter(|other| *other != self.current));
        if !others.is_empty() {
            // The other threads must end first, and must not end for a program that is not there.
            if place == 0 {
                self.inject(libc::SYS_access, [arguments[place], libc::X_OK as u64, 0, 0, 0, 0])?;
            }
            for other in others {
                self.end_thread(other);
            }
        }
        let leader = self.process().leader;
        if self.current != id {
            leader.exit_as_leader();
        }
        self.begin(number, arguments)?;
        let mut stop = self.next_stop();
        if self.current != id && stop == Stop::Gone {
            self.become_leader();
            stop = self.next_stop();
        }
        if stop != Stop::Executed {
            return self.result_at(stop);
        }
        leader.resume_call();
        self.complete()?;
        let random = self.process().random.bytes(16);
        self.prepare_program(leader, &random, &[]).map_err(|error| match error.kind() {
            // It cannot open the memory that it is to share with this process.
            ErrorKind::PermissionDenied => {
                self.unsupported("runs a program as another user, or one that it may not read")
            }
            _ => self.unsupported(&format!("runs a program ({error})")),
        })?;
        // The registers are those of the new program.
        self.call().is_unchanged = true;
        (self.thread().clears, self.thread().robust_list) = (0, 0);
        self.note_executed(&path(real));
        self.process().actions.reset_handlers();
        self.process().segments.clear();
        self.delete_created_timers();
        self.forget_descriptors(id, |_, descriptor| descriptor.closes_on_exec);
        if let Some(parent) = self.process().suspends.take() {
            self.wake(parent);
        }
        let program = self.note_program(leader);
        self.name_thread(id, program);
        self.begin_program(id);
        Ok(0)
    }

    /// Gives the current thread the ids of its process, as Linux has done in its `execve`.
    fn become_leader(&mut self) {
        let leader = self.process().leader;
        let mut thread = self.threads.remove(self.current).expect("the thread of a turn exists");
        thread.tracee = leader;
        self.current = thread.process;
        self.threads.insert(self.current, thread);
    }

    /// Makes all threads of a process try their calls again.
    pub(super) fn wake_process(&mut self, process: Id) {
        for thread in self.threads_of(process) {
            self.wake(thread);
        }
    }

    pub(in crate::linux) fn threads_of(&self, process: Id) -> Vec<Id> {
        self.threads.iter().filter(|(_, thread)| thread.process == process).map(|(id, _)| id).collect()
    }

    pub(in crate::linux) fn exit_thread(&mut self, code: i32) -> Reply {
        let process = self.thread().process;
        if self.threads_of(process).len() == 1 {
            return self.exit_group(code);
        }
        self.end_thread(self.current);
        Err(Halt::Ended)
    }

    pub(in crate::linux) fn exit_group(&mut self, code: i32) -> Reply {
        Err(self.end_current_process((code & 0xff) << 8))
    }

    pub(super) fn end_current_process(&mut self, status: i32) -> Halt {
        let process = self.thread().process;
        self.end_process(process, status);
        Halt::Ended
    }

    /// Ends one of several threads of a process.
    fn end_thread(&mut self, id: Id) {
        let Thread { tracee, process, clears, signals, used, .. } = self.forget_thread(id);
        self.processes.entry(process).and_modify(|process| process.used += used);
        tracee.write(clears, &[0; 4]);
        // Linux reports the end of a first thread only with that of its process, so this one stays stopped until then.
        if id != process && tracee.prepare_exit().is_ok() {
            tracee.reap();
        }
        self.wake_joiners(process, clears);
        self.pass_on_signals(process, signals);
    }

    fn forget_thread(&mut self, id: Id) -> Thread {
        self.end_wait(id);
        self.scheduler.ready.retain(|ready| *ready != id);
        self.futexes.leave(id);
        let thread = self.threads.remove(id).expect("the thread exists");
        if let Some(call) = &thread.call {
            self.release_held(call);
        }
        self.release_robust_mutexes(id, &thread);
        thread
    }

    /// Kills the real process. Programs see it end with this wait status.
    pub(in crate::linux) fn end_process(&mut self, id: Id, status: i32) {
        let Some(process) = self.processes.get_mut(&id).filter(|process| process.status.is_none()) else { return };
        process.status = Some(status);
        process.timers.clear();
        process.is_stopped = false;
        let pidfds = std::mem::take(&mut process.pidfds);
        let (leader, parent, tree, suspends) = (process.leader, process.parent, process.tree, process.suspends.take());
        let mut tracees =
            Vec::from_iter(self.threads_of(id).into_iter().map(|thread| self.forget_thread(thread).tracee));
        // The first thread takes no signal once it has ended, and Linux reports its end last.
        tracees.first().unwrap_or(&leader).signal(libc::SIGKILL);
        tracees.retain(|tracee| *tracee != leader);
        for tracee in tracees.into_iter().chain([leader]) {
            tracee.reap();
        }
        self.forget_descriptors(id, |_, _| true);
        self.forget_start(id);
        if let Some(parent) = suspends {
            self.wake(parent);
        }
        self.wake_pidfds(pidfds);
        let signals = self.pass_children_on(id, parent);
        if self.processes.get(&parent).is_none_or(|parent| parent.actions.discards_children()) {
            self.processes.remove(&id);
        }
        self.wake_process(parent);
        self.signal_process(parent, Signal::of_child(id, status));
        if self.trees[tree.0].root == id {
            self.note_act(tree, crate::Act::Exited(ExitStatus::from_raw(status)));
            self.announce(Event::Exited(tree, ExitStatus::from_raw(status)));
        }
        for (process, signal) in signals {
            self.wake_process(process);
            self.signal_process(process, signal);
        }
    }

    /// Waits for a change of a child that `id` selects as in `waitpid`, with the options of `waitid`. Returns the child and its
    /// wait status, or `None` if the call must not wait.
    fn changed_child(&mut self, id: i32, options: i32) -> Result<Option<(Id, i32)>, Halt> {
        let (own, group) = (self.thread().process, self.process().group);
        let is_meant = |(child, process): &(&Id, &Process)| match id {
            _ if process.parent != own => false,
            1.. => **child == id,
            0 => process.group == group,
            -1 => true,
            _ => process.group == id.saturating_neg(),
        };
        let mut children = self.processes.iter().filter(is_meant).peekable();
        children.peek().ok_or(Fails(ECHILD))?;
        let changed = children.find_map(|(child, process)| {
            let (status, option) = match (process.status, process.unreported) {
                (Some(status), _) => (status, libc::WEXITED),
                (None, Some(CONTINUED)) => (CONTINUED, libc::WCONTINUED),
                (None, stop) => (stop?, libc::WSTOPPED),
            };
            (options & option != 0).then_some((*child, status))
        });
        match changed {
            Some(_) if options & libc::WNOWAIT != 0 => {}
            Some((child, _)) if self.processes[&child].status.is_some() => _ = self.processes.remove(&child),
            Some((child, _)) => self.process_by_id(child)?.unreported = None,
            None if options & WNOHANG != 0 => self.thread().idle_calls += 1,
            None => {
                self.call().is_restartable = true;
                self.wait_until(None)?;
            }
        }
        Ok(changed)
    }

    pub(in crate::linux) fn wait4(&mut self, id: i32, to: u64, options: i32, usage: u64) -> Reply {
        let Some((child, status)) = self.changed_child(id, options | libc::WEXITED)? else { return Ok(0) };
        if to != 0 {
            self.store_bytes(to, &status.to_ne_bytes())?;
        }
        self.store_if_given(usage, &[0; size_of::<libc::rusage>() / 8]).map(|_| child as u64)
    }

    pub(in crate::linux) fn waitid(&mut self, kind: u32, id: i32, to: u64, options: i32) -> Reply {
        let selected = match kind {
            libc::P_ALL => -1,
            libc::P_PID => id,
            libc::P_PIDFD => self.process_of_pidfd(id)?,
            libc::P_PGID => id.saturating_neg(),
            _ => return Err(Fails(libc::EINVAL)),
        };
        let changed = self.changed_child(selected, options)?;
        let info = changed.map_or([0; 128], |(child, status)| Signal::of_child(child, status).info());
        if to == 0 { Ok(0) } else { self.store_bytes(to, &info) }
    }

    pub(in crate::linux) fn setpgid(&mut self, id: Id, group: Id) -> Reply {
        let own = if id == 0 { self.thread().process } else { id };
        self.process_by_id(own)?.group = if group == 0 { own } else { group };
        Ok(0)
    }

    pub(in crate::linux) fn setsid(&mut self) -> Reply {
        let (id, process) = (self.thread().process, self.process());
        if process.group == id {
            return Err(Fails(libc::EPERM));
        }
        (process.group, process.session) = (id, id);
        Ok(id as u64)
    }

    pub(in crate::linux) fn set_tid_address(&mut self, address: u64) -> Reply {
        self.thread().clears = address;
        self.free(Ok(self.current as u64))
    }

    pub(in crate::linux) fn prctl(&mut self, option: i32, argument: u64) -> Reply {
        match option {
            libc::PR_SET_NAME => {
                let name = self.thread().tracee.read_string(argument).unwrap_or_default();
                self.name_thread(self.current, String::from_utf8_lossy(&name[..name.len().min(15)]).into_owned());
                self.pass()
            }
            // It would hide the program's memory from us.
            libc::PR_SET_DUMPABLE => Ok(0),
            libc::PR_SET_PDEATHSIG => {
                self.process().signal_at_parents_end = argument as i32;
                Ok(0)
            }
            libc::PR_GET_PDEATHSIG => {
                let signal = self.process().signal_at_parents_end;
                self.store_bytes(argument, &signal.to_ne_bytes())
            }
            libc::PR_SET_CHILD_SUBREAPER => {
                self.process().adopts_orphans = argument != 0;
                self.pass()
            }
            // As from a kernel without seccomp. A program's own filter could hide its calls from the simulator.
            libc::PR_SET_SECCOMP => Err(Fails(libc::EINVAL)),
            libc::PR_SET_TSC => Err(self.unsupported(&format!("makes the system call `prctl` with option {option}"))),
            _ => self.pass(),
        }
    }

    /// Every process has the capabilities of the one that asks. Linux would take the id in the header for a real one.
    pub(in crate::linux) fn capabilities(&mut self, header: u64, to: u64) -> Reply {
        let given = self.load(header, 8)?;
        if int(&given, 4) == 0 {
            return self.pass();
        }
        let own = self.page.put(0, &[&given[..4], &[0; 4]].concat());
        let number = self.call().registers.number();
        self.inject(number, [own, to, 0, 0, 0, 0])
    }

    /// Passes on a call whose first argument is a process, or 0 for its own.
    pub(in crate::linux) fn pass_with_process_id(&mut self, mut arguments: Arguments) -> Reply {
        if arguments[0] as Id != 0 {
            let process = self.process_by_id(arguments[0] as Id)?;
            arguments[0] = process.status.is_none().then_some(process.leader.0 as u64).ok_or(Fails(ESRCH))?;
        }
        let number = self.call().registers.number();
        self.inject(number, arguments)
    }
}
