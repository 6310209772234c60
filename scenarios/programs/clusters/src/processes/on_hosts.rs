//! `--world` with `--deterministic`: the brokers are simulated processes, each on a host with its own disk.
//!
//! The proxy, the polls and the checks are those of a run in real time. Only their clock and their sockets differ.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::io;
use std::rc::Rc;

use tribunal_contract::{NodeId, StableSort};
use tribunal_hosts::{FileError, Notice, RunLoop, at, clock};
use tribunal_process::{Host, Resumable};
use tribunal_reports::words::count;
use tribunal_sim::Config;
use tribunal_world::external::Program;
use tribunal_world::run::{How, Trial};

use super::cluster::Cluster;
use super::error::ClusterError;
use super::node::Node;

/// The file of a run's folder that lists the brokers' files at the end.
pub(super) const FILE_LIST: &str = "broker-files.txt";
/// The number of files that a note on a power loss names.
const NAMED_FILES: usize = 3;

/// The machines of a cluster's brokers.
pub(super) struct Hosts {
    pub(super) run_loop: Rc<RunLoop>,
    /// The settings of the network, the disks and the clock, as a run with our simulated brokers has them.
    pub(super) config: Config,
    /// In the order of the nodes.
    all: Vec<Host>,
    /// A line for each file of each broker, once they have ended.
    pub(super) file_list: RefCell<String>,
}

impl Hosts {
    pub(super) fn new(run_loop: Rc<RunLoop>, nodes: &[Node]) -> Result<Hosts, FileError> {
        let (config, programs) =
            (tribunal_world::external::kernel_config(&run_loop.supervisor.plan), &run_loop.supervisor.programs);
        let add = |node: &Node| {
            programs
                .change(|all| all.add_host(&node.disk(), config.disk.clone(), &node.mounts))
                .inspect(|host| programs.hosts.borrow_mut().set_host(node.id, *host))
                .map_err(at(&node.folder))
        };
        for node in nodes {
            let files = [("data", node.data()), ("server.properties", node.config())];
            programs
                .inspector
                .of_brokers
                .borrow_mut()
                .extend(files.map(|(name, path)| (format!("broker-{}/{name}", node.id.0), path)));
        }
        let all = nodes.iter().map(add).collect::<Result<_, _>>()?;
        Ok(Hosts { run_loop, config, all, file_list: RefCell::default() })
    }

    pub(super) fn of(&self, node: &Node) -> Host {
        self.all[node.id.index() - 1]
    }

    pub(super) fn with<T>(&self, node: &Node, act: impl FnOnce(&mut Resumable, Host) -> T) -> T {
        self.run_loop.supervisor.programs.change(|processes| act(processes, self.of(node)))
    }
}

impl Cluster {
    /// Runs the plan.
    pub(crate) async fn run_on_hosts(
        self: Rc<Self>,
        program: Option<Rc<dyn Program>>,
        how: &How<'_>,
    ) -> Result<Trial, ClusterError> {
        let mut trial = self.run(program, how).await?;
        super::world::set_signatures(&self.plan, &mut trial);
        self.name_exceptions(&mut trial);
        Ok(trial)
    }

    /// Acts on what the processes do.
    pub(super) async fn take_notices(self: Rc<Self>) -> Option<()> {
        let hosts = self.hosts.as_ref()?;
        let mut notices = hosts.run_loop.notices.take()?;
        loop {
            match notices.recv().await? {
                Notice::Connecting(connection, attempt) => {
                    clock::spawn(self.clone().accept_simulated(connection, attempt))
                }
                Notice::PowerLost(node, lost) => self.see_power_loss(self.node(node)?, &lost),
            }
        }
    }

    fn see_power_loss(&self, node: &Node, lost: &[(String, u64)]) {
        self.checks.borrow_mut().see_disk_loss();
        let mut logs = Vec::from_iter(lost.iter().filter(|(file, _)| file.ends_with(".log")));
        logs.stable_sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        let named = logs
            .iter()
            .take(NAMED_FILES)
            .map(|(file, bytes)| format!("{} of {}", count(*bytes, "byte"), file.rsplit('/').nth(1).unwrap_or(file)));
        let others = logs
            .len()
            .checked_sub(NAMED_FILES + 1)
            .map(|more| format!("less of {}", count(more as u64 + 1, "other segment")));
        let what = Vec::from_iter(named.chain(others)).join(", ");
        self.facts.borrow_mut().notes.push(match &*what {
            "" => format!("b{} had synced all its .log files when it lost power", node.id.0),
            _ => format!("b{} lost power before it had synced {what}", node.id.0),
        });
    }

    /// Takes the result of adding files to a broker's disk, or of removing some.
    pub(super) fn changed_disk<T>(&self, node: &Node, result: io::Result<T>) -> Result<T, FileError> {
        self.hosts.iter().for_each(|hosts| hosts.with(node, Resumable::note_changed_disk));
        result.map_err(at(&node.data()))
    }

    /// A frame has arrived at a node, whose processor may be slow.
    pub(super) fn see_arrival(&self, node: NodeId) {
        self.hosts.iter().zip(self.node(node)).for_each(|(hosts, node)| hosts.with(node, Resumable::occupy));
    }

    /// Lists the files of the brokers, which have ended.
    pub(super) fn list_files(&self) {
        for (hosts, node) in self.hosts.iter().flat_map(|hosts| self.nodes.iter().map(move |node| (hosts, node))) {
            for (name, length, hash) in hosts.with(node, |processes, host| processes.disk_files(host)) {
                _ = writeln!(hosts.file_list.borrow_mut(), "{hash:016x} {length:>10} broker-{}/{name}", node.id.0);
            }
        }
    }
}
