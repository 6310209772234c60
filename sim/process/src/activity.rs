//! What a followed program has sent, received and written, from which the path of a record is worked out.

use std::process::ExitStatus;
use std::rc::Rc;

use tribunal_contract::{SortedMap, SortedSet, Time};

use crate::{ProcessStacks, Tree};

/// What a run is asked to note.
#[derive(Clone, Debug, Default)]
pub struct Following {
    /// The beginnings of the names of the commands.
    pub commands: Vec<String>,
    /// The calls at which stacks are taken, by [`Activity::call`] in an earlier run of the same plan.
    pub stacks_at: SortedSet<u64>,
    /// Stacks are also taken at the first sends to a broker that have each key.
    pub key_for_stacks: Option<KeyOfSend>,
    /// The folder for the copies of the run that print them.
    pub copies: std::path::PathBuf,
}

/// Gives the key for the bytes of a send, or `None` if it needs no stacks. The runtime is that of the last stacks.
pub type KeyOfSend = fn(&[u8], Option<crate::Runtime>) -> Option<SendKey>;

/// What the sends of one kind have in common.
#[derive(Clone, Copy, Debug)]
pub struct SendKey {
    /// Equal for all of them.
    pub hash: u64,
    /// How many of them need their stacks.
    pub samples: usize,
}

/// What a run has noted.
#[derive(Clone, Default)]
pub struct Followed {
    /// What the followed commands have done, in order.
    pub activities: Vec<Activity>,
    /// Whether later ones are left out for their size.
    pub is_cut: bool,
    /// The stacks that [`Following`] asks for, by call number.
    pub stacks: SortedMap<u64, ProcessStacks>,
}

/// Something that a followed command has done, or that has happened to it.
#[derive(Clone, Debug)]
pub struct Activity {
    /// The simulated time at which it happened.
    pub at: Time,
    /// The program's clock, in milliseconds since the Unix epoch.
    pub clock_ms: i64,
    /// The command's process tree.
    pub tree: Tree,
    /// The name with which the command was started.
    pub command: Rc<str>,
    /// The number of its system call among those of all followed commands.
    pub call: u64,
    /// The id of the thread that made the call. It has no meaning for a signal or an exit.
    pub thread: i32,
    /// The call or event, with its data.
    pub what: Act,
}

/// A call of a followed command, or a change of its state.
#[derive(Clone, Debug)]
pub enum Act {
    /// A call on a connection that the program has opened.
    Connection(Link, Transfer),
    /// A call on the file with this path.
    File(String, FileCall),
    /// The command has ended with this status.
    Exited(ExitStatus),
    /// The command was paused (`true`) or resumed (`false`).
    Paused(bool),
    /// The command was sent SIGTERM.
    Terminated,
}

/// A TCP connection that a followed program has opened.
#[derive(Clone, Debug)]
pub struct Link {
    /// The simulator's id of its socket.
    pub id: u64,
    /// The name of the host at the other end.
    pub host: Rc<str>,
    /// Whether the other end is a broker's address.
    pub is_to_broker: bool,
}

/// What a call on a connection has done.
#[derive(Clone, Debug)]
pub enum Transfer {
    /// The program has closed the socket.
    Closed,
    /// With the number of the error.
    Failed(i32),
    /// No bytes mean that the peer has closed the connection.
    Received(Vec<u8>),
    /// The program has sent these bytes, or has tried to if a failure follows.
    Sent(Vec<u8>),
}

/// What a call on a file has done.
#[derive(Clone, Debug)]
pub enum FileCall {
    /// The call has failed with this error number, `EIO` or `ENOSPC`.
    Failed(i32),
    /// The first bytes of a read from a file that a followed program has written.
    Read(Vec<u8>),
    /// The file was unlinked.
    Removed,
    /// The file was moved to this path.
    RenamedTo(String),
    /// The file was flushed to disk, by a sync or a synchronous write.
    Synced,
    /// The file was truncated to length 0.
    Truncated,
    /// `in_place` is a write at a position, with which a database rewrites whole pages.
    Written {
        /// The written data; only its start for a long write.
        bytes: Vec<u8>,
        /// Whether the call gave a position, as `pwrite` does.
        in_place: bool,
    },
}
