//! Child processes that leave nothing behind.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, waitpid};
use tempfile::TempDir;

/// A child in a process group of its own. Dropping it kills the group.
#[derive(Debug)]
pub(crate) struct Process(Child);

impl Process {
    pub(crate) fn spawn(command: &mut Command) -> io::Result<Process> {
        command.process_group(0).spawn().map(Process)
    }

    /// Signals the group. A group that has ended needs no signal.
    pub(crate) fn signal(&self, signal: Signal) {
        let _ = kill_process_group(Pid::from_child(&self.0), signal);
    }

    /// How the child has ended, if it has.
    pub(crate) fn ended(&mut self) -> Option<ExitStatus> {
        self.0.try_wait().ok().flatten()
    }

    /// The local ports of the group's TCP sockets. Empty on a system without `/proc`.
    pub(crate) fn ports(&self) -> Vec<u16> {
        let members = processes().filter(|process| process.group == self.0.id() as i32);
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
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A shell that cleans up if this process dies, even by SIGKILL: its input then ends. Dropping it dismisses it.
#[derive(Debug)]
pub(crate) struct Watchdog {
    _shell: Process,
}

impl Watchdog {
    /// Kills a child's process group.
    pub(crate) fn of_process(process: &Process) -> io::Result<Watchdog> {
        Watchdog::spawn("read _; kill -s KILL -- -\"$0\"", process.0.id().to_string().as_ref())
    }

    fn spawn(script: &str, argument: &OsStr) -> io::Result<Watchdog> {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", script]).arg(argument).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        Ok(Watchdog { _shell: Process::spawn(&mut shell)? })
    }
}

/// A temporary folder that is also removed if this process dies, once its children have been killed.
pub(crate) fn scratch() -> Result<(TempDir, Watchdog), String> {
    let made = tempfile::Builder::new().prefix("tribunal-").tempdir().and_then(|folder| {
        let watchdog = Watchdog::spawn("read _; sleep 1; rm -rf -- \"$0\"", folder.path().as_os_str())?;
        Ok((folder, watchdog))
    });
    made.map_err(|error| format!("cannot make a temporary folder: {error}; set TMPDIR"))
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
