//! The processes of a run, on Linux.

mod calls;
mod checkpoint;
mod disk;
mod dns;
mod early_starts;
mod embedded_kafka;
mod environment;
mod hosts;
mod images;
mod incidents;
mod objects;
mod outside;
mod pace;
mod paths;
mod private_root;
mod routes;
mod schedule;
mod shared_page;
mod shortcuts;
mod slowdown;
mod snapshot;
mod spinning;
mod stacks;
mod streams;
mod system_tmp;
mod table;
mod tool_caches;
mod tracee;
mod watchdog;
mod x86_64;

use std::ffi::OsStr;
use std::hash::{Hash, Hasher};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use tribunal_contract::{SortedMap, SortedSet, Time};
use tribunal_sim::{Seed, StableHasher};

use self::calls::{Call, Files, Futexes, IntervalTimer, Segment, Signal, SignalActions};
pub(crate) use self::checkpoint::{Checkpoint, ParkedStarts};
use self::hosts::HostState;
use self::objects::{Descriptor, Endpoint, Family, Objects, Peer};
use self::schedule::{Delay, Pinning, Scheduler};
use self::shared_page::SharedPage;
use self::table::Table;
use self::tracee::Tracee;
use self::watchdog::Watchdog;
use crate::{CallLog, Event, Host, Output, Settings, Tree, Unsupported};

/// The id of a thread or a process, as programs see it.
type Id = i32;

/// The programs of one run. They end when this is dropped. Only the thread that has made it can control them.
pub struct Processes {
    settings: Settings,
    page: SharedPage,
    watchdog: Watchdog,
    _pinning: Pinning,
    /// Nanoseconds since the start of the run. It is ahead of the caller's time by what calls have cost.
    now: u64,
    /// The value of `now` at the last clock reading, and the nanoseconds that readings have added to it.
    read: (u64, u64),
    /// The thread whose turn it is.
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
    routes: routes::Routes,
    watchers: calls::Watchers,
    follower: calls::Follower,
    watched: calls::WatchedThreads,
    incidents: incidents::Incidents,
    images: images::Images,
    early_starts: early_starts::EarlyStarts,
    /// `None` unless later runs can use the restarts of this one.
    parked: Option<ParkedStarts>,
    /// The outside files of each checkpoint that runs may continue from. `None` unless checkpoints have such files.
    outside_files: Option<Vec<checkpoint::SharedFiles>>,
    /// Whether a program has connected to a broker. Later starts follow faults, and their times seldom repeat.
    has_reached_broker: bool,
    /// The real name server's answers.
    resolved: SortedMap<String, Vec<std::net::Ipv4Addr>>,
    events: Vec<Event>,
    digest: StableHasher,
    log: CallLog,
    /// The numbers of the log's descriptions, by system call and file.
    described: Table<SortedMap<Vec<u8>, u32>>,
    notes: SortedSet<String>,
    has_used_outside: bool,
    has_looped: bool,
    slowed: crate::Slowed,
    long_computation: Option<(Time, String)>,
    /// The names of the programs that were started from a folder of PATH.
    executed: SortedSet<String>,
}

#[derive(Clone)]
struct Thread {
    tracee: Tracee,
    process: Id,
    /// That of its process, which each system call needs several times.
    tree: Tree,
    name: String,
    /// The number of its description in the log.
    description: u32,
    /// The system call in which it stands. `None` before its first instruction, and while it runs.
    call: Option<Call>,
    /// Whether Linux still has it at the entry of its last call, because that was emulated.
    is_at_entry: bool,
    /// Whether its call waits, and until when at most.
    waits: Option<Option<u64>>,
    /// It does not run before this time, whatever wakes it.
    held_until: u64,
    /// The number of its calls in a row that have found nothing to do.
    idle_calls: u32,
    /// The number of times that it has yielded since it last waited.
    yields: u32,
    /// The number of its calls in a row that have taken no time.
    free_calls: u64,
    /// The number of times in a row that its event loop has woken only for a timer, and has then done nothing that we see.
    idle_wakeups: u32,
    /// The number of all such times.
    all_idle_wakeups: u32,
    pace: pace::Pace,
    surplus: slowdown::Surplus,
    spin: spinning::Spin,
    /// The number of its clock readings that have taken time.
    timed_readings: u32,
    /// The end of the delay that a fault has given it.
    delayed_until: u64,
    /// The address of the list of its robust mutexes.
    robust_list: u64,
    /// The simulated processor time that it has used.
    used: u64,
    /// The address that is cleared and woken at its end.
    clears: u64,
    signals: Vec<Signal>,
    /// The signal that Linux is about to deliver to it.
    delivering: Option<Signal>,
}

#[derive(Clone)]
struct Process {
    tree: Tree,
    /// Its first thread, which Linux keeps until the last one has ended.
    leader: Tracee,
    parent: Id,
    group: Id,
    session: Id,
    descriptors: SortedMap<i32, Descriptor>,
    /// The ids of its shared memory segments, by their addresses.
    segments: SortedMap<u64, u32>,
    actions: SignalActions,
    /// The signals that every thread has blocked so far.
    signals: Vec<Signal>,
    timers: SortedMap<u32, IntervalTimer>,
    random: Draws,
    is_stopped: bool,
    /// The wait status of its last stop or continuation, until its parent has asked for it.
    unreported: Option<i32>,
    /// The simulated processor time of its threads that have ended.
    used: u64,
    /// The thread that has made it by `vfork`, until it runs another program.
    suspends: Option<Id>,
    /// What it has set with `PR_SET_PDEATHSIG` and `PR_SET_CHILD_SUBREAPER`.
    signal_at_parents_end: i32,
    adopts_orphans: bool,
    /// The objects that `pidfd_open` has made for it.
    pidfds: Vec<u64>,
    /// Its wait status, once it has ended.
    status: Option<i32>,
}

#[derive(Clone)]
struct TreeState {
    name: String,
    host: Option<Host>,
    root: Id,
    /// The object of its standard input.
    input: u64,
    /// What its wall clock shows at the start of the run, in nanoseconds since the Unix epoch.
    wall_offset: u64,
    /// The same for its monotonic clock.
    boot: u64,
    has_images: bool,
    is_paused: bool,
    resolves_names: bool,
    hides_root: bool,
    private_root: Option<crate::PrivateRoot>,
    delay: Option<Delay>,
}

/// A stream of random numbers.
#[derive(Clone)]
struct Draws(Seed, u64);

impl Draws {
    fn below(&mut self, n: u64) -> u64 {
        self.1 += 1;
        self.0.below(self.1, n)
    }

    /// A stream for a child, so that neither moves the other.
    fn fork(&mut self) -> Draws {
        self.1 += 1;
        Draws(self.0.index(self.1).fork("child"), 0)
    }

    fn bytes(&mut self, length: usize) -> Vec<u8> {
        let words = self.1 + 1..=self.1 + length.div_ceil(8) as u64;
        self.1 = *words.end();
        words.flat_map(|index| self.0.draw(index).to_le_bytes()).take(length).collect()
    }
}

impl Processes {
    /// Checks that this machine can run programs deterministically.
    ///
    /// # Errors
    /// What it lacks.
    pub fn check_platform() -> Result<(), Unsupported> {
        let mut probe = Command::new("/bin/sh");
        let tracee = Tracee::spawn(probe.stdin(Stdio::null())).map_err(|error| {
            Unsupported(format!("this system does not let a process control its children with ptrace ({error})"))
        })?;
        let installed = SharedPage::new().and_then(|page| page.install(tracee, &[], &shortcuts::filter(false)));
        tracee.signal(libc::SIGKILL);
        tracee.reap();
        installed
            .map(drop)
            .map_err(|error| Unsupported(format!("this system cannot stop a program at its system calls ({error})")))
    }

    /// A run without programs.
    ///
    /// # Errors
    /// If the system has no resources for it.
    pub fn new(settings: Settings) -> Result<Processes, Unsupported> {
        let make = || {
            io::Result::Ok(Processes {
                page: SharedPage::new()?,
                // Its thread must not inherit the one processor that the run takes.
                watchdog: Watchdog::start()?,
                _pinning: Pinning::new(),
                scheduler: Scheduler::new(settings.seed),
                files: Files::new(&settings)?,
                settings,
                now: 0,
                read: (0, 0),
                current: 0,
                last_id: 100,
                threads: Table::new(),
                processes: SortedMap::new(),
                trees: Vec::new(),
                hosts: Vec::new(),
                futexes: Futexes::default(),
                objects: Objects::default(),
                segments: Vec::new(),
                routes: routes::Routes::default(),
                watchers: calls::Watchers::default(),
                follower: calls::Follower::default(),
                watched: calls::WatchedThreads::default(),
                has_reached_broker: false,
                incidents: incidents::Incidents::default(),
                images: images::Images::default(),
                early_starts: early_starts::EarlyStarts::default(),
                parked: None,
                outside_files: None,
                resolved: SortedMap::new(),
                events: Vec::new(),
                digest: StableHasher::new(0),
                log: CallLog::default(),
                described: Table::new(),
                notes: SortedSet::new(),
                has_used_outside: false,
                has_looped: false,
                slowed: crate::Slowed::Nothing,
                long_computation: None,
                executed: SortedSet::new(),
            })
        };
        make().map_err(|error| Unsupported(format!("the simulation of processes cannot be set up ({error})")))
    }

    /// Starts a command with its arguments, variables and folder. `name` stands for it in messages. Its standard input stays
    /// open until [`Processes::close_input`].
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn(&mut self, name: &str, command: &Command) -> io::Result<Tree> {
        self.start(None, name, command, self.inherited_variables())
    }

    /// The same on a host. The command gets only its own variables, and names files by the paths of the host.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn_on(&mut self, host: Host, name: &str, command: &Command) -> io::Result<Tree> {
        self.start(Some(host), name, command, SortedMap::new())
    }

    fn start(
        &mut self,
        host: Option<Host>,
        name: &str,
        command: &Command,
        mut variables: environment::Variables,
    ) -> io::Result<Tree> {
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => variables.insert(name.to_owned(), value.to_owned()),
                None => variables.remove(name),
            };
        }
        let program = match host {
            Some(_) => command.get_program().into(),
            None => self.settle_variables(command.get_program(), &mut variables),
        };
        let relative =
            self.relative_to_working(program.as_os_str().as_bytes()).filter(|_| command.get_current_dir().is_none());
        let mut real = Command::new(relative.map_or_else(|| self.path_for_command(host, &program), paths::path));
        real.arg0(command.get_program());
        real.args(command.get_args()).env_clear().envs(variables);
        if let Some(folder) = command.get_current_dir() {
            real.current_dir(self.path_for_command(host, folder));
        }
        let tracee = Tracee::spawn(real.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()))?;
        let earlier = self.trees.iter().filter(|tree| tree.name == name).count();
        let mut random = Draws(self.settings.seed.fork(name).index(earlier as u64), 0);
        // The reads of a user's program stay in the log of calls, where they explain why two runs differ.
        if let Err(error) = self.prepare_program(tracee, &random.bytes(16), &shortcuts::filter(host.is_some())) {
            tracee.signal(libc::SIGKILL);
            tracee.reap();
            return Err(error);
        }
        self.note_random_addresses(tracee);
        let (tree, id) = (Tree(self.trees.len()), self.new_id());
        let ends = [(false, Peer::Input), (true, Peer::Output(Output::Standard)), (true, Peer::Output(Output::Error))];
        let ends = ends
            .map(|(is_writer, peer)| self.objects.add_endpoint(Endpoint::new(tree, Family::Pipe { is_writer }, peer)));
        self.trees.push(TreeState {
            name: name.to_owned(),
            host,
            root: id,
            input: ends[0],
            wall_offset: 0,
            boot: shared_page::BOOT - if self.settings.is_for_snapshot { crate::BEFORE_RUNS.0 } else { 0 },
            has_images: false,
            is_paused: false,
            resolves_names: true,
            hides_root: false,
            private_root: None,
            delay: None,
        });
        let process = Process {
            tree,
            leader: tracee,
            parent: 1,
            group: id,
            session: id,
            descriptors: (0..).zip(ends.map(|object| Descriptor { object, closes_on_exec: false })).collect(),
            segments: SortedMap::new(),
            actions: SignalActions::default(),
            signals: Vec::new(),
            timers: SortedMap::new(),
            random,
            is_stopped: false,
            unreported: None,
            used: 0,
            suspends: None,
            signal_at_parents_end: 0,
            adopts_orphans: false,
            pidfds: Vec::new(),
            status: None,
        };
        self.processes.insert(id, process);
        let program = self.note_program(tracee);
        self.add_thread((id, id), tracee, program);
        Ok(tree)
    }

    /// Does what [`SharedPage::install`] does, and hides the real path of a temporary program or script from it.
    fn prepare_program(&mut self, tracee: Tracee, random: &[u8], filter: &[u64]) -> io::Result<()> {
        for address in self.page.install(tracee, random, filter)? {
            let real = tracee.read_string(address).unwrap_or_default();
            let mut visible = self.files.visible_path(&real);
            if visible != real && visible.len() <= real.len() {
                visible.resize(real.len(), 0);
                tracee.write(address, &visible);
            }
        }
        Ok(())
    }

    fn note_random_addresses(&mut self, Tracee(id): Tracee) {
        let personality = std::fs::read_to_string(format!("/proc/{id}/personality")).unwrap_or_default();
        if i32::from_str_radix(personality.trim(), 16).is_ok_and(|flags| flags & libc::ADDR_NO_RANDOMIZE == 0) {
            let note = "this system forbids fixed addresses, so a program that orders objects by address may not repeat; in \
                        Docker, add --security-opt seccomp=unconfined";
            self.notes.insert(note.to_owned());
        }
    }

    /// Adds the program that a process has just begun to the files of the run. Returns its name.
    fn note_program(&mut self, Tracee(id): Tracee) -> String {
        let program = std::fs::read_link(format!("/proc/{id}/exe")).unwrap_or_default();
        self.files.note_read(program.as_os_str().as_bytes());
        program.file_name().map(OsStr::to_string_lossy).unwrap_or_default().into_owned()
    }

    fn new_id(&mut self) -> Id {
        self.last_id += 1;
        // An early start has counted from another number.
        while self.threads.contains(self.last_id) || self.processes.contains_key(&self.last_id) {
            self.last_id += 1;
        }
        self.last_id
    }

    fn add_thread(&mut self, (process, id): (Id, Id), tracee: Tracee, name: String) {
        let thread = Thread {
            tracee,
            process,
            tree: self.processes[&process].tree,
            name: String::new(),
            description: 0,
            call: None,
            is_at_entry: false,
            waits: None,
            held_until: 0,
            idle_calls: 0,
            yields: 0,
            free_calls: 0,
            idle_wakeups: 0,
            all_idle_wakeups: 0,
            pace: pace::Pace::default(),
            surplus: slowdown::Surplus::default(),
            spin: spinning::Spin::default(),
            timed_readings: 0,
            delayed_until: 0,
            robust_list: 0,
            used: 0,
            clears: 0,
            signals: Vec::new(),
            delivering: None,
        };
        self.threads.insert(id, thread);
        self.name_thread(id, name);
        self.scheduler.ready.push(id);
    }

    fn name_thread(&mut self, id: Id, name: String) {
        let Some(thread) = self.threads.get_mut(id) else { return };
        thread.name = name;
        let description = self.describe_thread(id);
        let number = self.log.describe(&description);
        self.threads[id].description = number;
    }

    /// Such as `thread 103 (rdk:main) of process 101 of app billing/0`.
    fn describe_thread(&self, id: Id) -> String {
        let Thread { process, name, .. } = &self.threads[id];
        let tree = &self.trees[self.processes[process].tree.0].name;
        format!("thread {id} ({}) of process {process} of {tree}", name.escape_debug())
    }

    fn thread(&mut self) -> &mut Thread {
        &mut self.threads[self.current]
    }

    fn process(&mut self) -> &mut Process {
        self.processes.get_mut(&self.threads[self.current].process).expect("a thread has a process")
    }

    fn tree(&mut self) -> &mut TreeState {
        let tree = self.thread().tree;
        &mut self.trees[tree.0]
    }

    /// Adds to the digest what the world outside the programs can see.
    fn announce(&mut self, event: Event) {
        self.now.hash(&mut self.digest);
        self.note_shown_by_start(|| match &event {
            Event::Printed(_, output, _, bytes) => Some(early_starts::Shown::Printed(*output, bytes.clone())),
            _ => None,
        });
        match &event {
            Event::Connecting(tree, _, address) => {
                (tree, address.ip().to_bits(), address.port()).hash(&mut self.digest)
            }
            Event::Printed(tree, output, _, bytes) => (tree, output, bytes).hash(&mut self.digest),
            Event::Exited(tree, status) => (tree, status.code()).hash(&mut self.digest),
            Event::Closed(..) | Event::Delayed(..) | Event::PowerLost(..) | Event::Sent(_) => {}
        }
        self.events.push(event);
    }

    /// What has happened since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    fn members(&self, tree: Tree) -> Vec<Id> {
        let members = self.processes.iter().filter(|(_, process)| process.tree == tree && process.status.is_none());
        members.map(|(id, _)| *id).collect()
    }

    /// Whether a process of a tree has not ended.
    pub fn has_processes(&self, tree: Tree) -> bool {
        !self.members(tree).is_empty()
    }

    /// Ends every process of a tree at once, as SIGKILL does.
    pub fn kill(&mut self, tree: Tree) {
        for id in self.members(tree) {
            self.end_process(id, libc::SIGKILL);
        }
    }

    /// Sends SIGTERM to the process group of a tree's command.
    pub fn terminate(&mut self, tree: Tree) {
        self.note_act(tree, crate::Act::Terminated);
        self.signal_command(tree, libc::SIGTERM);
    }

    /// Sends it SIGINT.
    pub fn send_interrupt(&mut self, tree: Tree) {
        self.signal_command(tree, libc::SIGINT);
    }

    fn signal_command(&mut self, tree: Tree, signal: i32) {
        for id in self.members(tree) {
            if self.processes.get(&id).is_some_and(|process| process.group == self.trees[tree.0].root) {
                self.signal_process(id, Signal::from_outside(signal));
            }
        }
    }

    /// Stops every thread of a tree, or lets them go on.
    pub fn set_paused(&mut self, tree: Tree, is_paused: bool) {
        if std::mem::replace(&mut self.trees[tree.0].is_paused, is_paused) != is_paused {
            self.note_act(tree, crate::Act::Paused(is_paused));
        }
    }

    /// Sets the wall clock of a tree to the time of the run plus so many nanoseconds.
    pub fn set_clock(&mut self, tree: Tree, offset: u64) {
        let offset = offset.next_multiple_of(schedule::CALL);
        if std::mem::replace(&mut self.trees[tree.0].wall_offset, offset) != offset {
            self.follow_wall_clock(tree);
        }
    }

    /// Says whether the name server knows any name for a tree. Names in `/etc/hosts` always resolve.
    pub fn set_resolves_names(&mut self, tree: Tree, resolves: bool) {
        self.trees[tree.0].resolves_names = resolves;
    }

    /// Holds a thread whose name contains `name` until a time. The seed picks which one, and at which of its next system calls
    /// or clock readings.
    pub fn delay_thread(&mut self, tree: Tree, name: &str, until: Time) {
        self.trees[tree.0].delay = Some(self.scheduler.delay(name, until));
    }

    /// The names of a tree's threads, of which Linux keeps the first 15 bytes.
    pub fn thread_names(&self, tree: Tree) -> Vec<String> {
        let own = self.threads.values().filter(|thread| self.processes[&thread.process].tree == tree);
        SortedSet::from_iter(own.map(|thread| thread.name.clone())).into_iter().collect()
    }

    /// A hash of what the programs have sent and printed and of how they have ended, each with its time.
    pub fn digest(&self) -> u64 {
        self.digest.finish()
    }

    /// Takes the system calls so far. No program may run afterwards.
    pub fn take_log(&mut self) -> CallLog {
        std::mem::take(&mut self.log)
    }

    /// What the run has depended on beyond its seed and its files, a sentence each.
    pub fn notes(&self) -> Vec<String> {
        self.notes.iter().cloned().collect()
    }

    /// Whether a program has connected to a server outside the run, so that the run may not repeat.
    pub fn has_used_outside(&self) -> bool {
        self.has_used_outside
    }

    /// The files outside the temporary folder that programs have run or read.
    pub fn files_read(&self) -> Vec<PathBuf> {
        self.files.read.iter().map(paths::path).collect()
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        if std::thread::panicking() {
            // The tables may lack a thread that is still stopped, and then its process could never be reaped.
            for thread in self.threads.values() {
                thread.tracee.signal(libc::SIGKILL);
            }
            return;
        }
        for tree in 0..self.trees.len() {
            self.kill(Tree(tree));
        }
    }
}
