//! Runs unmodified programs deterministically: one thread at a time, on a simulated clock, with every choice drawn from a seed.
//!
//! The caller starts commands with [`Processes::spawn`], calls [`Processes::run`] with its own time, and carries the connections
//! that [`Event`]s announce. Nearly every system call of a program stops its thread. The call is then emulated, passed on to Linux,
//! or refused by name. This crate knows nothing of Kafka, and its API is for Tribunal's own crates.
//!
//! | for | open |
//! |---|---|
//! | what happens to each system call | `linux/calls/treatments.rs` |
//! | registers and machine code | `linux/x86_64.rs` |
//! | which thread runs, and what its calls cost | `linux/schedule.rs` |
//! | `ptrace`, and the memory of a program | `linux/tracee.rs` |
//! | clock readings without a system call | `linux/shared_page.rs` |
//! | the calls that need no stop | `linux/shortcuts.rs` |
//! | threads, child processes and signals | `linux/calls/processes.rs`, `linux/calls/signals.rs`, `linux/calls/futex.rs` |
//! | pipes, sockets and waiting for them | `linux/objects.rs`, `linux/calls/sockets.rs`, `linux/calls/options.rs`, `linux/calls/poll.rs` |
//! | files, `/proc` and the temporary folder | `linux/calls/files.rs`, `linux/calls/metadata.rs`, `linux/paths.rs` |
//! | the file system of a container; brokers that a test starts itself | `linux/private_root.rs`, `linux/embedded_kafka.rs` |
//! | hosts, their disks and their faults | `linux/hosts.rs`, `linux/disk/mod.rs`, `linux/calls/storage.rs`, `linux/calls/syncs.rs` |
//! | pausing a program at a send or a write | `effect.rs`, `linux/calls/effects.rs` |
//! | saving a process, and starting copies of it | `linux/snapshot.rs` |
//! | starting any program from an image | `linux/images/mod.rs`, `linux/early_starts.rs` |
//! | continuing a run from a checkpoint | `resumable/mod.rs`, `linux/checkpoint/mod.rs` |
//! | names, addresses, and servers outside the run | `linux/dns.rs`, `linux/routes.rs`, `linux/outside.rs` |
//! | threads that poll, spin or block | `linux/pace.rs`, `linux/slowdown.rs`, `linux/spinning.rs`, `linux/watchdog.rs` |
//! | variables, the working folder, `/tmp` and caches | `linux/environment.rs`, `linux/system_tmp.rs`, `linux/tool_caches.rs` |
//! | failed calls, and the stacks of threads | `evidence.rs`, `linux/incidents.rs`, `linux/stacks.rs` |
//! | the data of calls, for the path of a record | `activity.rs`, `linux/calls/following.rs` |
//! | the first call at which two runs differ | `log.rs` |

mod activity;
mod effect;
mod evidence;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod linux;
mod log;
mod resumable;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
mod unsupported;

use std::net::{Ipv4Addr, SocketAddrV4};
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::time::Duration;

use tribunal_contract::{Span, Time};
use tribunal_sim::Seed;

pub use self::activity::{Act, Activity, FileCall, Followed, Following, KeyOfSend, Link, SendKey, Transfer};
pub use self::effect::{Effect, EffectWatcher, PauseAt};
pub use self::evidence::{Incident, IncidentKind, ProcessStacks, Runtime};
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use self::linux::Processes;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
use self::linux::{Checkpoint, ParkedStarts};
pub use self::log::CallLog;
pub use self::resumable::{EarlierRuns, Resumable};
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub use self::unsupported::Processes;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
use self::unsupported::{Checkpoint, ParkedStarts};

/// The path at which programs see [`Settings::temporary`]. It is the same in every run, because programs print and hash paths.
pub const TEMPORARY: &str = "/tribunal-tmp";

/// The path at which programs see the working folder, with [`Settings::is_portable`].
pub const WORKING: &str = "/tribunal-work";

/// The address in [`Event::Connecting`] for a Kafka broker that the program has started itself. The caller leads the connection to
/// one of its own brokers.
pub const EMBEDDED_KAFKA: Ipv4Addr = Ipv4Addr::new(198, 18, 255, 1);

/// By how much the monotonic clock of a run for a snapshot is behind that of other runs. It must not last longer.
pub const BEFORE_RUNS: Span = Span::from_secs(100);

/// How the name of the folder in `/tmp` begins in which JVMs publish their counters.
const JVM_COUNTERS: &str = "hsperfdata_";

/// The variable that turns the images of starts and the checkpoints of runs off, with any value.
pub const NO_IMAGES: &str = "TRIBUNAL_NO_IMAGES";

/// Variables that differ between two shells of one user. They would move every address in a program.
const OF_THE_SESSION: [&str; 15] = [
    NO_IMAGES,
    "_",
    "COLUMNS",
    "GPG_TTY",
    "LINES",
    "OLDPWD",
    "SHLVL",
    "SSH_CLIENT",
    "SSH_CONNECTION",
    "SSH_TTY",
    "TERM_SESSION_ID",
    "TMUX",
    "TMUX_PANE",
    "WINDOWID",
    "XDG_SESSION_ID",
];

/// The environment variables of this process that a simulated program inherits.
pub fn inherited_variables() -> impl Iterator<Item = (std::ffi::OsString, std::ffi::OsString)> {
    std::env::vars_os().filter(|(name, _)| !OF_THE_SESSION.iter().any(|volatile| name == volatile))
}

/// The surroundings of a run's programs.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The source of thread order and of the programs' random numbers.
    pub seed: Seed,
    /// A folder of this run alone. Its path must be no shorter than [`TEMPORARY`], and equally long in runs that are to repeat,
    /// because Linux puts it on the stack of a program that starts from there.
    pub temporary: PathBuf,
    /// The beginnings of names in `/tmp` that belong to this run alone, although they are the same in every run.
    pub private_names: Vec<String>,
    /// Says which entries of the working folder programs do not see when they list it. They can still open them.
    pub is_unlisted: fn(&Path) -> bool,
    /// The names that resolve without a real name server.
    pub hosts: Vec<(String, Ipv4Addr)>,
    /// The addresses whose connections the caller carries.
    pub remote: Vec<SocketAddrV4>,
    /// The processor time after which a thread that computes without a system call must let others run.
    pub spin_limit: Duration,
    /// Whether a process will be saved. Its copies must then meet neither an earlier time nor its inode numbers again.
    pub is_for_snapshot: bool,
    /// The only variables that commands inherit. `None` for all.
    pub variables: Option<Vec<String>>,
    /// The programs whose folders PATH keeps, if it is not among those.
    pub programs: Vec<String>,
    /// Whether programs see the working folder as [`WORKING`], and their user as `nobody`.
    pub is_portable: bool,
    /// The folder in which runs on this machine share the images of their starts.
    pub images: Option<PathBuf>,
    /// The images that this run must not use.
    pub unfit_images: Vec<u64>,
    /// The addresses whose first connection ends an image.
    pub brokers: Vec<SocketAddrV4>,
    /// Whether apps that start slowly restart like a process that began earlier and was suspended.
    pub has_early_starts: bool,
    /// The commands whose sends, receives and file calls are recorded.
    pub following: Following,
}

impl Settings {
    /// Settings without hosts.
    pub fn new(seed: Seed, temporary: PathBuf) -> Settings {
        let private_names = vec![JVM_COUNTERS.to_owned(), ".java_pid".to_owned()];
        let spin_limit = Duration::from_secs(10);
        Settings {
            seed,
            temporary,
            private_names,
            is_unlisted: |_| false,
            hosts: Vec::new(),
            remote: Vec::new(),
            spin_limit,
            is_for_snapshot: false,
            variables: None,
            programs: Vec::new(),
            is_portable: false,
            images: None,
            unfit_images: Vec::new(),
            brokers: Vec::new(),
            has_early_starts: false,
            following: Following::default(),
        }
    }
}

/// The file system of a container.
#[derive(Clone, Debug, Default, Hash)]
pub struct PrivateRoot {
    /// The folder that its processes see as `/`, by the path that other programs have for it.
    pub folder: PathBuf,
    /// The folders of this computer that they can read under the same paths.
    pub shared: Vec<PathBuf>,
    /// The paths in it that the user has mounted, each with the real file or folder.
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// The real files and folders that they may change.
    pub writable: Vec<PathBuf>,
}

/// A command and all its descendants, also those that have left its process group or session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tree(usize);

/// A machine from [`Processes::add_host`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host(usize);

/// A connection to one of [`Settings::remote`], or from [`Processes::connect_to`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Socket(u64);

/// What TCP must know of a socket besides its bytes.
#[derive(Clone, Copy, Debug)]
pub struct SocketState {
    /// The TCP timeouts that the socket's options set.
    pub timeouts: tribunal_sim::streams::TcpTimeouts,
    /// Whether nothing follows the bytes in its send buffer.
    pub is_shut: bool,
    /// Whether its receive buffer has space.
    pub can_receive: bool,
}

/// The threads that are slowed if they keep waking.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Slowed {
    /// No thread is slowed.
    #[default]
    Nothing,
    /// Those of Kafka's client libraries, whose timeouts follow the clock. A user's loop may count its rounds instead.
    ClientThreads,
    /// Any thread, including those of the user's code.
    Everything,
}

/// One of the two output streams of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Output {
    /// Standard output.
    Standard,
    /// Standard error.
    Error,
}

/// What programs have done that the caller must know of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A socket connects. The caller answers with [`Processes::connected`] or [`Processes::disconnected`].
    Connecting(Tree, Socket, SocketAddrV4),
    /// A socket has new bytes for [`Processes::take_sent`].
    Sent(Socket),
    /// A socket sends nothing more. These bytes were still in its send buffer.
    Closed(Socket, Vec<u8>),
    /// A process has written these bytes at this time.
    Printed(Tree, Output, Time, Vec<u8>),
    /// The thread with this description is held by [`Processes::delay_thread`].
    Delayed(Tree, String),
    /// The command itself has ended. Its descendants go on until [`Processes::kill`].
    Exited(Tree, ExitStatus),
    /// A host has lost power. These files of its disk have lost so many bytes that were appended and not synced.
    PowerLost(Host, Vec<(String, u64)>),
}

/// Why a connection has ended, or has not come about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Disconnect {
    /// The peer has closed it, or has refused the attempt.
    ByPeer,
    /// The peer has not answered.
    TimedOut,
}

/// The programs cannot run deterministically. This says nothing about their correctness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unsupported(String);

impl std::fmt::Display for Unsupported {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unsupported {}
