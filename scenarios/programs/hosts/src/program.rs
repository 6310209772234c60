//! The description of a program: a broker, a driver, an app, a database, a query or a tool.

use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::process::Command;
use std::{fmt, io};

use tribunal_contract::NodeId;
use tribunal_process::{Host, PrivateRoot, Resumable, Tree};

/// What a process is for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// The command after `--`.
    Command,
    /// An instance of an app, such as `billing/0`.
    App(String),
    /// A command beside the program, with the key that has it.
    Check(String),
    /// The driver of the client with this node and name.
    Driver(NodeId, String),
    /// A broker or a dedicated controller.
    Broker(NodeId),
    /// The JVM that loads and compiles Kafka's code for a snapshot.
    WarmUp,
}

impl Role {
    /// The name of the programs that prepare Kafka for runs.
    pub const KAFKA_TOOL: &str = "a tool of Kafka";
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Role::Command => f.write_str("the command"),
            Role::WarmUp => f.write_str(Role::KAFKA_TOOL),
            Role::App(instance) => write!(f, "app {instance}"),
            Role::Broker(node) => write!(f, "broker {}", node.0),
            Role::Check(name) | Role::Driver(_, name) => f.write_str(name),
        }
    }
}

/// All that is needed to start a program, in real time or on a host.
#[derive(Debug)]
pub struct Launch {
    /// The program's job in the run, which also gives it its name.
    pub role: Role,
    /// The executable, with its arguments and environment.
    pub command: Command,
    /// The folder of a saved JVM. A copy of it runs the command's class in place of a new JVM.
    pub snapshot: Option<PathBuf>,
    /// A host with paths of its own. Without one the program sees this computer's, and gets the host of its role.
    pub host: Option<Host>,
    /// The name of a container's host, on which it runs in place of the host of its role.
    pub container_host: Option<&'static str>,
    /// Whether it refuses to run as root, as databases do.
    pub refuses_root: bool,
    /// The file system of its container, in simulated time.
    pub private_root: Option<PrivateRoot>,
    /// Whether its standard input stays open, whatever its role.
    pub keeps_input: bool,
}

impl Launch {
    /// A launch with default options: no saved JVM, no container and no host of its own.
    pub fn new(role: Role, command: Command) -> Launch {
        let (snapshot, host, container_host, refuses_root, private_root, keeps_input) = Default::default();
        Launch { role, command, snapshot, host, container_host, refuses_root, private_root, keeps_input }
    }

    /// Starts it as a simulated process. Only a driver and a JVM that will be saved keep their standard input.
    pub(crate) fn spawn(&self, processes: &mut Resumable) -> io::Result<Tree> {
        let name = self.role.to_string();
        let tree = match self.host {
            None if matches!(self.role, Role::App(_)) && !self.refuses_root => {
                processes.spawn_app(&name, &self.command)?
            }
            host => processes.spawn(host, &name, &self.command)?,
        };
        if let Some(snapshot) = &self.snapshot {
            processes.restore(tree, snapshot).map_err(|error| {
                let advice = "delete it, or set TRIBUNAL_CACHE to a folder from which programs may run";
                io::Error::other(format!("{} cannot be loaded ({error}): {advice}", snapshot.display()))
            })?;
            // The class follows the class path.
            let words = self.command.get_args().skip_while(|word| *word != "-cp").skip(2).map(OsStrExt::as_bytes);
            processes.write_input(tree, &Vec::from_iter(words).join(&0));
        }
        if matches!(self.role, Role::App(_) | Role::Command | Role::Driver(..)) {
            processes.allow_images(tree);
        }
        if self.refuses_root {
            processes.hide_root(tree);
        }
        if let Some(root) = &self.private_root {
            processes.set_private_root(tree, root.clone());
        }
        if !self.keeps_input && !matches!(self.role, Role::Driver(..) | Role::WarmUp) {
            processes.close_input(tree);
        }
        Ok(tree)
    }
}
