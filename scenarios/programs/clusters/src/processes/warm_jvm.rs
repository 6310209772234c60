//! What Kafka needs before a simulated run: formatted storage, and the snapshot of a JVM that has loaded and compiled its code.
//!
//! Both are cached, and both change the run. So they are made by simulated processes too, with a fixed seed, and every cache gives
//! the same runs.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use tribunal_hosts::cache::ToolError;
use tribunal_hosts::excerpt::quoted;
use tribunal_hosts::process::{ScratchError, scratch};
use tribunal_hosts::{FileError, Launch, PreparationError, Role, at, run_alone};
use tribunal_process::{BEFORE_RUNS, Processes, Resumable, Settings, Unsupported};
use tribunal_sim::{Config, Seed};

use super::kafka::CLUSTER_ID;
use super::node::Node;

/// A JVM computes for seconds without a system call when it collects a large heap.
pub(crate) const SPIN_LIMIT: Duration = Duration::from_secs(60);
/// The program that prepares the JVM of a snapshot, and the line that it prints when it is done.
pub(super) const WARM_UP: &str = include_str!("WarmUp.java");
const WARMED_UP: &str = "ready for a snapshot";

/// Why a Java program that prepares the brokers has not done its work.
#[derive(Debug, thiserror::Error)]
pub enum JavaToolError {
    /// The compiler is missing.
    #[error("javac fails: {0}")]
    JavacNotRun(io::Error),
    /// The compiler rejects the program.
    #[error("javac fails:{quote}")]
    JavacFailed {
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// Java is missing.
    #[error("cannot run Java: {0}")]
    JavaNotRun(io::Error),
    /// The program has ended with an error.
    #[error("{quote}")]
    Failed {
        /// An excerpt of its output, quoted for the end of a message.
        quote: String,
    },
    /// This computer cannot simulate processes.
    #[error(transparent)]
    Unsupported(#[from] Unsupported),
    /// The program cannot be simulated.
    #[error(transparent)]
    Preparation(#[from] PreparationError),
    /// The program gets no temporary folder.
    #[error(transparent)]
    Scratch(#[from] ScratchError),
    /// One of its files cannot be written.
    #[error(transparent)]
    File(#[from] FileError),
}

impl JavaToolError {
    /// Whether the program or its compiler has failed, as opposed to our means of running them.
    pub(super) fn is_of_tool(&self) -> bool {
        matches!(self, JavaToolError::JavacNotRun(_) | JavaToolError::JavacFailed { .. } | JavaToolError::Failed { .. })
    }
}

/// Compiles [`WARM_UP`] in a node's folder, has `java` run it, and saves that JVM. The inner error says why that is impossible
/// with this release or this Java.
pub(super) fn save_warm_jvm(
    mut java: Command,
    (home, libs): (&Path, &Path),
    node: &Node,
    snapshot: &Path,
) -> Result<(), JavaToolError> {
    let (source, mut javac) = (node.folder.join("WarmUp.java"), Command::new(home.join("bin/javac")));
    fs::write(&source, WARM_UP).map_err(at(&source))?;
    javac.args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp"]).args([libs.join("*"), source]);
    tribunal_hosts::cache::run(javac, &node.folder).map_err(|error| match error {
        ToolError::NotStarted(error) => JavaToolError::JavacNotRun(error),
        ToolError::Failed { quote } => JavaToolError::JavacFailed { quote },
    })?;
    let class_path = format!("{}:{}", node.visible(&libs.join("*")).display(), node.visible(&node.folder).display());
    java.args(["--add-opens=java.base/java.util.concurrent=ALL-UNNAMED", "-cp", &class_path, "WarmUp"]);
    java.arg(node.visible(&node.disk())).args([CLUSTER_ID, WARMED_UP]);
    run_tool(Launch::new(Role::WarmUp, java), node, Some(snapshot))
}

/// Runs a command in a simulation of its own with the paths of a node: to its end, or until it can be saved to `snapshot`. The
/// inner error has its output if it fails.
pub(super) fn run_tool(mut tool: Launch, node: &Node, snapshot: Option<&Path>) -> Result<(), JavaToolError> {
    let ((temporary, _watchdog), config) = (scratch()?, Config::new(0));
    let mut settings = Settings::new(Seed(0), temporary.path().to_owned());
    (settings.spin_limit, settings.is_for_snapshot) = (SPIN_LIMIT, snapshot.is_some());
    let mut processes = Resumable::new(Processes::new(settings)?, None);
    tool.host = Some(processes.add_host(&node.disk(), config.disk, &node.mounts).map_err(at(&node.folder))?);
    let (date, mut is_warm) = (config.epoch.0 - snapshot.map_or(0, |_| BEFORE_RUNS.0), false);
    let ran = run_alone(&mut processes, &tool, date, |processes, tree, printed| {
        is_warm |= String::from_utf8_lossy(printed).contains(WARMED_UP);
        is_warm && processes.can_save(tree)
    });
    if let Err(PreparationError::Failed { printed }) = &ran {
        return Err(JavaToolError::Failed { quote: quoted(&tribunal_hosts::excerpt::excerpt_of_text(printed)) });
    }
    let tree = ran?;
    if let Some(folder) = snapshot {
        processes.into_processes().save(tree, folder).map_err(at(folder))?;
    }
    Ok(())
}
