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
    /// The folder for the copies of the run that print them.
    pub copies: std::path::PathBuf,
}

/// What a run has noted.
#[derive(Clone, Default)]
pub struct Followed {
    pub activities: Vec<Activity>,
    /// Whether later ones are left out for their size.
    pub is_cut: bool,
    pub stacks: SortedMap<u64, ProcessStacks>,
}

#[derive(Clone, Debug)]
pub struct Activity {
    pub at: Time,
    /// The program's clock, in milliseconds since the Unix epoch.
    pub clock_ms: i64,
    pub tree: Tree,
    pub command: Rc<str>,
    /// The number of its system call among those of all followed commands.
    pub call: u64,
    pub thread: i32,
    pub what: Act,
}

#[derive(Clone, Debug)]
pub enum Act {
    /// A call on a connection that the program has opened.
    Connection(Link, Transfer),
    /// A call on the file with this path.
    File(String, FileCall),
    Exited(ExitStatus),
    Paused(bool),
    Terminated,
}

#[derive(Clone, Debug)]
pub struct Link {
    pub id: u64,
    pub host: Rc<str>,
    pub is_to_broker: bool,
}

#[derive(Clone, Debug)]
pub enum Transfer {
    Closed,
    /// With the number of the error.
    Failed(i32),
    /// No bytes mean that the peer has closed the connection.
    Received(Vec<u8>),
    Sent(Vec<u8>),
}

#[derive(Clone, Debug)]
pub enum FileCall {
    Failed(i32),
    Read(Vec<u8>),
    Removed,
    RenamedTo(String),
    Synced,
    Truncated,
    /// `in_place` is a write at a position, with which a database rewrites whole pages.
    Written {
        bytes: Vec<u8>,
        in_place: bool,
    },
}
