//! The supervision of child processes. They leave nothing behind.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use std::{fs, io};

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, waitpid};
use tempfile::TempDir;
use tokio::signal::unix::{SignalKind, signal};
use tribunal_host::restore_file_limit;

use crate::relay::Relay;
use crate::{Launch, Programs, Role, SimulatedProcess, clock};

/// The time between two looks at a process that somebody waits for.
const POLL: Duration = Duration::from_millis(5);

/// The variable by which a watchdog finds the descendants of a user's program.
const TAG_VARIABLE: &str = "TRIBUNAL_PROCESS_TAG";

/// Kills the process `$0`, those with the tag `$1`, and all their descendants. Each is stopped first, so that it starts no more.
const KILL_PROGRAM: &str = r#"
read _
end() {
    kill -s STOP "$1" || return
    for child in $(pgrep -P "$1" || grep -ls "^PPid:.$1\$" /proc/[0-9]*/status | cut -d/ -f3); do end "$child"; done
    kill -s KILL "$1"
}
end "$0"
for orphan in $(grep -lsF "$1" /proc/[0-9]*/environ | cut -d/ -f3); do end "$orphan"; done
"#;

/// A supervised child: a broker, an app, a user's command, a trial or a server under measurement. Dropping it kills it.
#[derive(Debug)]
pub struct Process {
    kind: Kind,
    /// The time by which it must end, once it was asked to.
    deadline: Option<Instant>,
    relay: Option<Relay>,
    /// Ends a user's program if this process is killed.
    watchdog: Option<Box<Watchdog>>,
}

#[derive(Debug)]
enum Kind {
    /// It leads a process group, which its signals go to.
    Group(Child),
    /// The same, and its signals also go to the groups that its descendants lead, as behind `tini` or `setsid`. The list has
    /// those groups as of SIGTERM, which a launcher may not outlive.
    Tree(Child, Vec<i32>),
    Single(Child),
    Simulated(SimulatedProcess),
}

impl Process {
    /// Starts a user's command or a driver. If this thread has a simulated run, that gets it, with all its streams.
    pub fn start(launch: &mut Launch) -> io::Result<Process> {
        if let Some(all) = Programs::current() {
            return all.spawn(launch, None).map(Process::of_simulated);
        }
        let is_users = matches!(launch.role, Role::App(_) | Role::Check(_) | Role::Command);
        let tag = is_users.then(Watchdog::new_tag);
        let command = launch.command.envs(tag.iter().map(|tag| (TAG_VARIABLE, tag)));
        let mut process = match &launch.role {
            Role::Command => Process::spawn_in_foreground(command)?,
            // Each process of PostgreSQL leads a group of its own.
            role if matches!(role, Role::App(_)) || launch.container_host.is_some() => {
                Process::of(Kind::Tree(leader(command)?, Vec::new()))
            }
            _ => Process::spawn(command)?,
        };
        if let Some(tag) = tag {
            process.watchdog = Some(Box::new(Watchdog::of_program(&process, &tag)?));
        }
        Ok(process)
    }

    fn of(kind: Kind) -> Process {
        Process { kind, deadline: None, relay: None, watchdog: None }
    }

    /// Like [`Process::start`], for a program whose output is ours. With `one_stream` all of it goes to standard output, which a
    /// hunt reads and masks.
    pub fn start_program(launch: &mut Launch, one_stream: bool) -> io::Result<Process> {
        let is_relayed = !one_stream && Relay::is_wanted() && Programs::current().is_none();
        if one_stream {
            launch.command.stderr(io::stdout());
        } else if is_relayed {
            launch.command.stdout(Stdio::piped()).stderr(Stdio::piped());
        }
        let mut process = Process::start(launch)?;
        process.relay = process.child().filter(|_| is_relayed).map(Relay::start);
        Ok(process)
    }

    /// Wraps a process that runs in simulated time.
    pub fn of_simulated(process: SimulatedProcess) -> Process {
        Process::of(Kind::Simulated(process))
    }

    /// The simulated process. `None` for one that runs in real time.
    pub fn simulated(&self) -> Option<&SimulatedProcess> {
        if let Kind::Simulated(process) = &self.kind { Some(process) } else { None }
    }

    fn child(&mut self) -> Option<&mut Child> {
        match &mut self.kind {
            Kind::Group(child) | Kind::Single(child) | Kind::Tree(child, _) => Some(child),
            Kind::Simulated(_) => None,
        }
    }

    /// Starts a child in a process group of its own.
    pub fn spawn(command: &mut Command) -> io::Result<Process> {
        Ok(Process::of(Kind::Group(leader(command)?)))
    }

    /// Starts a child that shares the terminal, and so gets Ctrl-C too.
    ///
    /// # Errors
    /// If it cannot be started.
    pub fn spawn_in_foreground(command: &mut Command) -> io::Result<Process> {
        Ok(Process::of(Kind::Single(restore_file_limit(command).spawn()?)))
    }

    /// Its process id.
    pub fn id(&self) -> u32 {
        match &self.kind {
            Kind::Group(child) | Kind::Single(child) | Kind::Tree(child, _) => child.id(),
            Kind::Simulated(_) => unreachable!("only this crate has simulated processes, and does not ask"),
        }
    }

    /// Takes its standard output, if that is a pipe.
    pub fn take_output(&mut self) -> Option<ChildStdout> {
        self.child()?.stdout.take()
    }

    /// Takes its standard input, if that is a pipe.
    pub fn take_input(&mut self) -> Option<ChildStdin> {
        self.child()?.stdin.take()
    }

    /// What has ended needs no signal.
    pub fn signal(&mut self, signal: Signal) {
        let has_ended = matches!(self.kind, Kind::Single(_)) && self.status().is_some();
        match &mut self.kind {
            Kind::Group(child) => _ = kill_process_group(Pid::from_child(child), signal),
            Kind::Tree(child, stopping) => {
                let groups =
                    with_descendants(if stopping.is_empty() { vec![child.id() as i32] } else { stopping.clone() });
                groups
                    .iter()
                    .filter_map(|id| Pid::from_raw(*id))
                    .for_each(|group| _ = kill_process_group(group, signal));
                if signal == Signal::TERM {
                    *stopping = groups;
                }
            }
            Kind::Single(child) if !has_ended => _ = kill_process(Pid::from_child(child), signal),
            Kind::Single(_) => {}
            Kind::Simulated(process) => process.signal(signal),
        }
    }

    /// Sends SIGTERM, unless it is stopping already, and gives it this time to end.
    pub fn terminate(&mut self, within: Duration) {
        if !self.is_stopping() {
            self.signal(Signal::TERM);
            self.expect_end(within);
        }
    }

    /// Gives it this time to end, after a signal from elsewhere.
    pub fn expect_end(&mut self, within: Duration) {
        self.deadline.get_or_insert(clock::now() + within);
    }

    /// Whether it has been given a deadline to end.
    pub fn is_stopping(&self) -> bool {
        self.deadline.is_some()
    }

    /// Whether its time to end is over.
    pub fn is_overdue(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= clock::now())
    }

    /// How it has ended, if it has.
    pub fn status(&mut self) -> Option<ExitStatus> {
        match &mut self.kind {
            Kind::Group(child) | Kind::Single(child) | Kind::Tree(child, _) => child.try_wait().ok().flatten(),
            Kind::Simulated(process) => process.status(),
        }
    }

    /// The same, and kills it once it is overdue.
    pub fn supervise(&mut self) -> Option<ExitStatus> {
        if self.is_overdue() {
            self.signal(Signal::KILL);
        }
        self.status()
    }

    /// Supervises it until it ends. Once `must_stop` holds, it gets `within` for that.
    pub fn wait(&mut self, must_stop: &dyn Fn() -> bool, within: Duration) -> ExitStatus {
        self.wait_unless(&|| false, must_stop, within).expect("only its end ends the wait")
    }

    /// The same, but `None` once `is_done` holds for a process that was not stopped.
    pub fn wait_unless(
        &mut self,
        is_done: &dyn Fn() -> bool,
        must_stop: &dyn Fn() -> bool,
        within: Duration,
    ) -> Option<ExitStatus> {
        loop {
            match self.supervise() {
                Some(status) => return Some(status),
                None if !self.is_stopping() && is_done() => return None,
                None if !self.is_stopping() && must_stop() => self.terminate(within),
                None => std::thread::sleep(POLL),
            }
        }
    }

    /// Supervises it until it ends, without blocking.
    pub async fn ended(&mut self) -> ExitStatus {
        let began = clock::now();
        let mut children = self.child().and_then(|_| signal(SignalKind::child()).ok());
        loop {
            match self.supervise() {
                Some(status) => return status,
                None if !self.is_stopping()
                    && let Some(children) = &mut children =>
                {
                    _ = children.recv().await
                }
                None if let Some(simulated) =
                    self.simulated().filter(|one| !self.is_stopping() && !one.has_exited()) =>
                {
                    simulated.exited().await
                }
                None => clock::sleep(clock::interval(POLL, began).min(10 * POLL)).await,
            }
        }
    }

    /// The local ports of its TCP sockets and of its descendants'. Empty on a system without `/proc`.
    pub fn ports(&self) -> Vec<u16> {
        if let Some(process) = self.simulated() {
            return process.ports();
        }
        let groups = with_descendants(vec![self.id() as i32]);
        let members = processes().filter(|process| groups.contains(&process.group));
        let files = members.filter_map(|process| fs::read_dir(format!("/proc/{}/fd", process.id)).ok()).flatten();
        let open: Vec<_> = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok()).collect();
        let table: String = ["/proc/net/tcp", "/proc/net/tcp6"].iter().flat_map(fs::read_to_string).collect();
        let port = |row: &str| {
            let cells: Vec<&str> = row.split_whitespace().collect();
            let port = u16::from_str_radix(cells.get(1)?.split_once(':')?.1, 16).ok()?;
            open.contains(&format!("socket:[{}]", cells.get(9)?).into()).then_some(port)
        };
        table.lines().filter_map(port).collect()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        if let Some(child) = self.child() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// A shell that cleans up if this process dies, even by SIGKILL: its input then ends. Dropping it dismisses it.
#[derive(Debug)]
pub struct Watchdog {
    _shell: Process,
}

impl Watchdog {
    /// Kills a child's process group.
    pub fn of_process(process: &Process) -> io::Result<Watchdog> {
        Watchdog::spawn("read _; kill -s KILL -- -\"$0\"", &[process.id().to_string().as_ref()])
    }

    /// Kills a user's program with all that it has started. A command has no process group of its own, and a daemon leaves it.
    fn of_program(process: &Process, tag: &str) -> io::Result<Watchdog> {
        Watchdog::spawn(KILL_PROGRAM, &[process.id().to_string().as_ref(), tag.as_ref()])
    }

    /// A text that no other program of this machine has in its environment.
    fn new_tag() -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        format!("tribunal-{}-{}", std::process::id(), now.as_nanos())
    }

    fn spawn(script: &str, arguments: &[&OsStr]) -> io::Result<Watchdog> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", script]).args(arguments).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Watchdog { _shell: Process::spawn(&mut shell)? })
    }
}

/// A temporary folder cannot be made.
#[derive(Debug, thiserror::Error)]
#[error("cannot make a temporary folder: {0}; set TMPDIR")]
pub struct ScratchError(io::Error);

/// A temporary folder that is also removed if this process dies, once its children have been killed.
pub fn scratch() -> Result<(TempDir, Watchdog), ScratchError> {
    scratch_in(&std::env::temp_dir())
}

/// A temporary folder below `parent` that is also removed if this process dies.
///
/// # Errors
/// If it cannot be made.
pub fn scratch_in(parent: &std::path::Path) -> Result<(TempDir, Watchdog), ScratchError> {
    let made = tempfile::Builder::new().prefix("tribunal-").tempdir_in(parent).and_then(|folder| {
        let watchdog = Watchdog::spawn("read _; sleep 1; rm -rf -- \"$0\"", &[folder.path().as_os_str()])?;
        Ok((folder, watchdog))
    });
    made.map_err(ScratchError)
}

/// Kills every descendant of this process when it is dropped, even a daemon that has left its process group. This needs
/// Linux; elsewhere only process groups are killed.
#[derive(Debug)]
pub struct Reaper(());

impl Reaper {
    /// From now on this process adopts its orphaned descendants. With `ends_with_parent` it gets SIGTERM when its parent dies.
    pub fn install(ends_with_parent: bool) -> Reaper {
        #[cfg(target_os = "linux")]
        {
            let _ = rustix::process::set_child_subreaper(Some(getpid()));
            let _ = rustix::process::set_parent_process_death_signal(ends_with_parent.then_some(Signal::TERM));
        }
        #[cfg(not(target_os = "linux"))]
        let _ = ends_with_parent;
        Reaper(())
    }
}

impl Drop for Reaper {
    fn drop(&mut self) {
        // The children of a killed child become ours.
        loop {
            let children = processes().filter(|process| Pid::from_raw(process.parent) == Some(getpid()));
            let children = children.filter_map(|process| Pid::from_raw(process.id));
            let killed = children.filter(|child| kill_process(*child, Signal::KILL).is_ok());
            if killed.filter(|child| waitpid(Some(*child), WaitOptions::empty()).is_ok()).count() == 0 {
                return;
            }
        }
    }
}

fn leader(command: &mut Command) -> io::Result<Child> {
    restore_file_limit(command).process_group(0).spawn()
}

/// These process groups, and those that descendants of their members lead.
fn with_descendants(mut groups: Vec<i32>) -> Vec<i32> {
    let all = Vec::from_iter(processes());
    while let Some(leader) = all.iter().find(|one| {
        one.id == one.group
            && !groups.contains(&one.group)
            && all.iter().any(|parent| parent.id == one.parent && groups.contains(&parent.group))
    }) {
        groups.push(leader.group);
    }
    groups
}

struct Listed {
    id: i32,
    parent: i32,
    group: i32,
}

fn processes() -> impl Iterator<Item = Listed> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| {
        let id = entry.file_name().to_str()?.parse().ok()?;
        let stat = fs::read_to_string(entry.path().join("stat")).ok()?;
        // The program's name is in parentheses and may contain anything. The state follows it.
        let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(1);
        Some(Listed { id, parent: fields.next()?.parse().ok()?, group: fields.next()?.parse().ok()? })
    })
}
