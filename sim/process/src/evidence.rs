//! What explains a failure of programs: their failed calls, the files that a power loss has changed, and their stacks.

use tribunal_contract::Time;

/// Something that has gone wrong for a command.
#[derive(Clone, Debug)]
pub struct Incident {
    /// The simulated time at which it happened.
    pub at: Time,
    /// The name with which the command was started.
    pub command: String,
    /// The path of a file as the command sees it, or the host and port of a connection.
    pub subject: String,
    /// The failed call, or what a power loss has taken.
    pub kind: IncidentKind,
}

/// The way in which something has gone wrong for a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum IncidentKind {
    /// The name of a call on a file, and that of its error.
    FileCall(&'static str, &'static str),
    /// The name of a call on a socket, and that of its error.
    SocketCall(&'static str, &'static str),
    /// A power loss has taken back so many written bytes.
    LostBytes(u64),
    /// A power loss has taken back the creation, renaming or removal of the file.
    LostName,
}

/// A runtime that can print the stacks of its threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Runtime {
    /// The Go runtime.
    Go,
    /// A Java virtual machine.
    Jvm,
    /// Node.js.
    Node,
    /// The Python interpreter.
    Python,
}

/// Where the threads of one process stand.
#[derive(Clone, Debug)]
pub struct ProcessStacks {
    /// The name of the program that the process runs.
    pub program: String,
    /// The runtime that was asked for stacks. `None` if none was recognised.
    pub runtime: Option<Runtime>,
    /// What the runtime has printed.
    pub printed: String,
    /// A sentence for each thread, with its system call.
    pub calls: Vec<String>,
}
