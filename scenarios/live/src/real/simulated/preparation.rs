//! What Kafka needs before a simulated run: formatted storage, and the snapshot of a JVM that has loaded and compiled its code.
//!
//! Both are cached, and both change the run. So they are made by simulated processes too, with a fixed seed, and every cache gives
//! the same runs.

use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use std::{fs, io};

use tribunal_hosts::run_alone;
use tribunal_process::{BEFORE_RUNS, Host, Processes, Settings, Tree};
use tribunal_sim::{Config, Seed};

use crate::hunt::quoted;
use crate::process::scratch;
use crate::real::at;
use crate::real::kafka::CLUSTER_ID;
use crate::real::node::Node;

/// A JVM computes for seconds without a system call when it collects a large heap.
pub(crate) const SPIN_LIMIT: Duration = Duration::from_secs(60);
/// The program that prepares the JVM of a snapshot, and the line that it prints when it is done.
pub(in crate::real) const WARM_UP: &str = include_str!("WarmUp.java");
const WARMED_UP: &str = "ready for a snapshot";

/// How a broker or one of its tools starts.
pub(crate) struct Launch {
    pub(crate) command: Command,
    /// The folder of a saved JVM. A copy of it runs the command's class in place of a new JVM.
    pub(crate) snapshot: Option<PathBuf>,
}

impl Launch {
    pub(crate) fn of(command: Command) -> Launch {
        Launch { command, snapshot: None }
    }

    pub(crate) fn spawn(&self, processes: &mut Processes, host: Host, name: &str) -> io::Result<Tree> {
        let tree = processes.spawn_on(host, name, &self.command)?;
        let Some(snapshot) = &self.snapshot else { return Ok(tree) };
        processes.restore(tree, snapshot).map_err(|error| {
            let advice = "delete it, or set TRIBUNAL_CACHE to a folder from which programs may run";
            io::Error::other(format!("{} cannot be loaded ({error}): {advice}", snapshot.display()))
        })?;
        // The class follows the class path.
        let words = self.command.get_args().skip_while(|word| *word != "-cp").skip(2).map(OsStrExt::as_bytes);
        processes.write_input(tree, &Vec::from_iter(words).join(&0));
        processes.close_input(tree);
        Ok(tree)
    }
}

/// Compiles [`WARM_UP`] in a node's folder, has `java` run it, and saves that JVM. The inner error says why that is impossible
/// with this release or this Java.
pub(in crate::real) fn save_warm_jvm(
    mut java: Command,
    (home, libs): (&Path, &Path),
    node: &Node,
    snapshot: &Path,
) -> Result<Result<(), String>, String> {
    let (source, mut javac) = (node.folder.join("WarmUp.java"), Command::new(home.join("bin/javac")));
    fs::write(&source, WARM_UP).map_err(at(&source))?;
    javac.args(["-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp"]).args([libs.join("*"), source]);
    if let Err(why) = crate::cache::run(javac, &node.folder).unwrap_or_else(|error| Err(format!(" {error}"))) {
        return Ok(Err(format!("javac fails:{why}")));
    }
    let class_path = format!("{}:{}", node.visible(&libs.join("*")).display(), node.visible(&node.folder).display());
    java.args(["--add-opens=java.base/java.util.concurrent=ALL-UNNAMED", "-cp", &class_path, "WarmUp"]);
    java.arg(node.visible(&node.disk())).args([CLUSTER_ID, WARMED_UP]);
    run_tool(&Launch::of(java), node, Some(snapshot))
}

/// Runs a command in a simulation of its own with the paths of a node: to its end, or until it can be saved to `snapshot`. The
/// inner error has its output if it fails.
pub(in crate::real) fn run_tool(
    tool: &Launch,
    node: &Node,
    snapshot: Option<&Path>,
) -> Result<Result<(), String>, String> {
    let ((temporary, _watchdog), config) = (scratch()?, Config::new(0));
    let mut settings = Settings::new(Seed(0), temporary.path().to_owned());
    (settings.spin_limit, settings.is_for_snapshot) = (SPIN_LIMIT, snapshot.is_some());
    let mut processes = Processes::new(settings).map_err(|why| why.to_string())?;
    let host = processes.add_host(&node.disk(), config.disk, &node.mounts);
    let tree =
        host.and_then(|host| tool.spawn(&mut processes, host, "a tool of Kafka")).map_err(|why| why.to_string())?;
    processes.set_clock(tree, config.epoch.0 - snapshot.map_or(0, |_| BEFORE_RUNS.0));
    let mut is_warm = false;
    let ran = run_alone(&mut processes, |processes, printed| {
        is_warm |= String::from_utf8_lossy(printed).contains(WARMED_UP);
        is_warm && processes.can_save(tree)
    });
    match (ran.map_err(|why| why.to_string())?, snapshot) {
        (Ok(()), Some(folder)) => processes.save(tree, folder).map(Ok).map_err(at(folder)),
        (ran, _) => Ok(ran.map_err(|printed| quoted(&crate::excerpt::excerpt_of_text(&printed)))),
    }
}
