//! The paths that do not mean what they say: the temporary folder, and the files that describe the machine.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::calls::Halt::{self, Fails};
use super::{Id, Processes};
use crate::Host;

/// The bytes of memory that the machine reports.
pub(super) const MEMORY: u64 = 8 << 30;
/// The entries of `/proc/PID` that are the same in every run, or that we have made so.
const OF_A_PROCESS: [&str; 11] =
    ["", "auxv", "cmdline", "comm", "cwd", "environ", "exe", "fd", "limits", "mounts", "root"];
/// The other parts of `/proc` and `/sys` that do not change while a machine runs. The rest is hidden.
const CONSTANT: [&str; 8] = [
    "/proc/filesystems",
    "/proc/mounts",
    "/proc/sys/kernel/cap_last_cap",
    "/proc/sys/kernel/ngroups_max",
    "/proc/sys/net/",
    "/proc/sys/vm/",
    "/proc/version",
    "/sys/kernel/mm/transparent_hugepage/",
];

/// The beginnings of the paths that programs on a sealed host do not find, because they differ between computers.
const OF_THIS_COMPUTER: [&str; 9] = [
    "/etc/gai.conf",
    "/etc/host.conf",
    "/etc/localtime",
    "/etc/passwd",
    "/etc/timezone",
    "/proc/sys/net/",
    "/proc/sys/vm/",
    "/proc/version",
    "/sys/kernel/",
];

pub(super) fn path(bytes: impl AsRef<[u8]>) -> PathBuf {
    OsStr::from_bytes(bytes.as_ref()).into()
}

/// The rest of a path that is in a folder, or is that folder. It is empty or begins with a slash.
pub(super) fn below<'p>(path: &'p [u8], folder: &[u8]) -> Option<&'p [u8]> {
    path.strip_prefix(folder).filter(|rest| rest.first().is_none_or(|first| *first == b'/'))
}

/// The path that `/proc/PID/root/PATH` stands for. A JVM looks there for the socket of another one, as when Mockito loads its agent.
fn below_root_of_process(path: &[u8]) -> Option<&[u8]> {
    let of_process = path.strip_prefix(b"/proc/")?;
    let entry = &of_process[of_process.iter().position(|byte| *byte == b'/')?..];
    below(entry, b"/root").filter(|rest| !rest.is_empty())
}

impl Processes {
    /// The real path for one that the current program names. `None` if it is the same.
    pub(super) fn real_path(&mut self, given: &[u8]) -> Result<Option<Vec<u8>>, Halt> {
        if let Some(from_root) = below_root_of_process(given) {
            return Ok(self.real_path(from_root)?.or_else(|| Some(from_root.to_vec())));
        }
        match self.outside_private_root(given) {
            Some(outer) => Ok(self.real_path_of_computer(&outer)?.or(Some(outer))),
            None => self.real_path_of_computer(given),
        }
    }

    fn real_path_of_computer(&mut self, given: &[u8]) -> Result<Option<Vec<u8>>, Halt> {
        // A JVM would look at the files of all other JVMs, and does without its own.
        let is_of_counters =
            || given.strip_prefix(b"/tmp/").is_some_and(|name| name.starts_with(crate::JVM_COUNTERS.as_bytes()));
        if self.is_compiled_cache(given) || self.early_starts.tree().is_some() && is_of_counters() {
            return Err(Fails(libc::ENOENT));
        }
        let mounted = self.host().and_then(|host| host.real_path(given));
        let of_run = mounted.or_else(|| self.files.temporary_path(given)).or_else(|| self.path_in_cache(given, false));
        if of_run.is_some() {
            self.early_starts.note_use_of_run();
        }
        if let Some(real) = of_run.or_else(|| self.in_working_folder(given)) {
            return Ok(Some(real));
        }
        let Ok(given) = str::from_utf8(given) else { return Ok(None) };
        let is_sealed = self.is_sealed();
        let text = match given {
            "/etc/hosts" if is_sealed => "127.0.0.1 localhost\n".to_owned(),
            "/etc/nsswitch.conf" if is_sealed => "passwd: files\nhosts: files dns\n".to_owned(),
            _ if is_sealed && OF_THIS_COMPUTER.iter().any(|hidden| given.starts_with(hidden)) => {
                return Err(Fails(libc::ENOENT));
            }
            "/etc/resolv.conf" => "nameserver 127.0.0.53\n".to_owned(),
            "/etc/nsswitch.conf" => {
                let real = std::fs::read_to_string(given).unwrap_or_default();
                let others = real.lines().filter(|line| !line.trim_start().starts_with("hosts:"));
                others.chain(["hosts: files dns\n"]).collect::<Vec<_>>().join("\n")
            }
            // Otherwise Go counts its runs in a file, and acts on the count.
            _ if given.ends_with("/go/telemetry/mode") => "off".to_owned(),
            "/dev/tty" => return Err(Fails(libc::ENXIO)),
            _ if !given.starts_with("/proc/") && !given.starts_with("/sys/") => return Ok(None),
            _ if CONSTANT.iter().any(|known| given.starts_with(known)) => return Ok(None),
            _ => match self.machine_file(given) {
                Some(text) => text,
                None => return self.process_file(given).map(Some).ok_or(Fails(libc::ENOENT)),
            },
        };
        Ok(self.files.generate(given, &text))
    }

    fn machine_file(&mut self, given: &str) -> Option<String> {
        let (seconds, memory) = ((self.tree().boot + self.now) / 1_000_000_000, MEMORY >> 10);
        Some(match given {
            "/proc/cpuinfo" => "processor\t: 0\nmodel name\t: simulated\ncpu MHz\t\t: 1000\n\n".to_owned(),
            "/proc/diskstats" => String::new(),
            "/proc/net/dev" => format!("Inter-| Receive | Transmit\n face |\n    lo:{}\n", " 0".repeat(16)),
            // These tables have only their heading.
            "/proc/net/tcp" | "/proc/net/udp" | "/proc/net/unix" => "  sl  local_address rem_address   st\n".to_owned(),
            "/proc/loadavg" => "0.00 0.00 0.00 1/1 1\n".to_owned(),
            "/proc/meminfo" => {
                let sizes = [("MemTotal", memory), ("MemFree", memory / 2), ("MemAvailable", memory / 2)];
                let unused = ["Buffers", "Cached", "Active", "Inactive", "SwapTotal", "SwapFree"].map(|name| (name, 0));
                sizes.into_iter().chain(unused).map(|(name, size)| format!("{name}: {size} kB\n")).collect()
            }
            "/proc/stat" => {
                let (times, booted) = (
                    format!("0 0 0 {} 0 0 0 0 0 0", seconds * 100),
                    self.tree().wall_offset.saturating_sub(self.tree().boot),
                );
                format!("cpu  {times}\ncpu0 {times}\nctxt 0\nbtime {}\n", booted / 1_000_000_000)
            }
            "/proc/sys/kernel/random/uuid" | "/proc/sys/kernel/random/boot_id" => {
                let digits =
                    String::from_iter(self.process().random.bytes(16).iter().map(|byte| format!("{byte:02x}")));
                format!(
                    "{}-{}-4{}-a{}-{}\n",
                    &digits[..8],
                    &digits[8..12],
                    &digits[13..16],
                    &digits[17..20],
                    &digits[20..]
                )
            }
            "/proc/uptime" => format!("{seconds}.00 {seconds}.00\n"),
            "/sys/devices/system/cpu/online"
            | "/sys/devices/system/cpu/possible"
            | "/sys/devices/system/cpu/present" => "0\n".to_owned(),
            _ => return None,
        })
    }

    /// The real path for an entry of `/proc/PID`.
    fn process_file(&mut self, given: &str) -> Option<Vec<u8>> {
        let mut parts = given.strip_prefix("/proc/")?.splitn(2, '/');
        let (mut id, mut entry): (Id, _) = match (parts.next()?, parts.next().unwrap_or_default()) {
            ("self", entry) => (self.thread().process, entry),
            ("thread-self", entry) => (self.current, entry),
            (id, entry) => (id.parse().ok()?, entry),
        };
        if let Some((thread, rest)) = entry.strip_prefix("task/").and_then(|rest| rest.split_once('/')) {
            (id, entry) = (thread.parse().ok()?, rest);
        }
        let (user, group) = if entry == "status" && !self.is_sealed() { self.visible_ids() } else { (0, 0) };
        let thread = self.threads.get(id)?;
        let (process, name) = (&self.processes[&thread.process], &thread.name);
        let real = format!("/proc/{}/task/{}/{entry}", process.leader.0, thread.tracee.0);
        let (parent, threads) =
            (process.parent, self.threads.values().filter(|other| other.process == thread.process).count());
        // Every process seems to have 64 MiB.
        let text = match entry {
            "maps" => {
                let all = std::fs::read_to_string(real).ok()?;
                all.lines().map(|line| self.visible_mapping(self.trees[process.tree.0].host, line)).collect()
            }
            "smaps" => {
                let all = std::fs::read_to_string(real.replace("smaps", "maps")).ok()?;
                all.lines()
                    .map(|line| self.visible_mapping(self.trees[process.tree.0].host, line) + "Rss: 0 kB\n")
                    .collect()
            }
            "stat" => {
                let (group, session, rest) = (process.group, process.session, " 0".repeat(28));
                format!(
                    "{id} ({name}) S {parent} {group} {session} 0 -1 0 0 0 0 0 0 0 0 0 20 0 {threads} 0 0 67108864 16384{rest}\n"
                )
            }
            "io" => ["rchar", "wchar", "syscr", "syscw", "read_bytes", "write_bytes"]
                .map(|name| format!("{name}: 0\n"))
                .concat(),
            "smaps_rollup" => "Rss: 65536 kB\nPss: 65536 kB\nPrivate_Dirty: 65536 kB\nSwap: 0 kB\n".to_owned(),
            "task" | "task/" => {
                let own = self.threads.iter().filter(|(_, other)| other.process == thread.process);
                return self.files.generate_list("task", own.map(|(id, _)| id)).ok();
            }
            // The other lines have the real mount and inode.
            _ if entry.starts_with("fdinfo/") => {
                std::fs::read_to_string(real).ok()?.split_inclusive('\n').take(2).collect()
            }
            "mountinfo" => "1 1 0:1 / / rw,relatime - ext4 /dev/root rw\n".to_owned(),
            "statm" => "16384 16384 0 0 0 0 0\n".to_owned(),
            "status" => format!(
                "Name:\t{name}\nState:\tS (sleeping)\nTgid:\t{}\nPid:\t{id}\nPPid:\t{parent}\nTracerPid:\t0\nVmSize:\t65536 kB\n\
                 VmHWM:\t65536 kB\nVmRSS:\t65536 kB\nThreads:\t{threads}\nUid:\t{user}\t{user}\t{user}\t{user}\n\
                 Gid:\t{group}\t{group}\t{group}\t{group}\nvoluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\n\
                 SigIgn:\t{ignored:016x}\nSigCgt:\t{caught:016x}\n",
                thread.process,
                ignored = process.actions.ignored(),
                caught = process.actions.caught(),
            ),
            _ => return OF_A_PROCESS.contains(&entry.split('/').next()?).then(|| real.into_bytes()),
        };
        self.files.generate(entry, &text)
    }

    /// A line of `/proc/PID/maps` without the device, the inode number and the real path of its file.
    fn visible_mapping(&self, host: Option<Host>, line: &str) -> String {
        let fields = Vec::from_iter(line.splitn(6, ' '));
        let [range, access, offset, _, _, name] = fields[..] else { return format!("{line}\n") };
        let name = self.visible_path(host, name.trim_start().as_bytes());
        format!("{range} {access} {offset} 00:00 0 {}\n", String::from_utf8_lossy(&name))
    }

    /// The path at which this process finds a real path that the current program names in a folder.
    pub(super) fn seen_from_here(&mut self, folder: u64, real: &[u8]) -> PathBuf {
        let start = if folder as i32 == libc::AT_FDCWD { "cwd".to_owned() } else { format!("fd/{}", folder as i32) };
        Path::new(&format!("/proc/{}/{start}", self.thread().tracee.0)).join(path(real)).components().collect()
    }
}
