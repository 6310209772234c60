//! The commands that a run has started, and what they print.

pub(crate) mod local_streams;

use std::cell::{Cell, RefCell, RefMut};
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::net::SocketAddrV4;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;
use std::rc::Rc;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};

use rustix::process::Signal;
use tokio::sync::mpsc;
use tribunal_contract::{NodeId, SortedMap, Time};
use tribunal_process::{Output, Processes, Resumable, Slowed, TEMPORARY, Tree, WORKING};
use tribunal_reports::OutputLine;
use tribunal_reports::secrets::MaskedStream;

use crate::programs::local_streams::Streams;
use crate::{Hosts, Inspector, Launch, Role, Stacks, Stream};

/// The bytes of output that a run keeps. Beyond them, the oldest lines are dropped.
pub(crate) const KEPT_OUTPUT: usize = 32 << 20;
/// A longer line is split.
const LONGEST_LINE: usize = 64 << 10;
/// What a line takes in memory besides its text.
const LINE_BYTES: usize = 64;

thread_local! {
    static CURRENT: RefCell<Option<Rc<Programs>>> = const { RefCell::new(None) };
}

/// Where the output of programs goes while they run, besides the run's folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Echo {
    /// Only to the run's folder.
    Nowhere,
    /// To the same streams of this process.
    Streams,
    /// All to standard output.
    OneStream,
}

/// The simulated processes of a run, with their hosts and their output.
pub struct Programs {
    /// The simulator that runs the processes.
    pub processes: RefCell<Resumable>,
    /// The hosts on which they run, and the connections between those.
    pub hosts: Rc<RefCell<Hosts>>,
    pub(crate) started: RefCell<SortedMap<Tree, Started>>,
    /// The folder that programs see as their temporary one.
    pub temporary: PathBuf,
    /// Whether a process has got something since the processes last ran.
    pub have_news: Cell<bool>,
    /// Whether a command has started since then.
    pub(crate) have_started: Cell<bool>,
    /// Whether a driver has written or a command has ended, since the run last looked.
    pub(crate) have_messages: Cell<bool>,
    pub(crate) streams: RefCell<Streams>,
    /// Whether a process has been started as a broker.
    pub has_brokers: Cell<bool>,
    /// Takes stacks and files if the run is an inspected replay.
    pub inspector: Rc<Inspector>,
    /// Whether a run that is not inspected takes the stacks at a stall, from a copy of its processes.
    pub wants_stall: Cell<bool>,
    /// The stacks that it has taken at the last stall.
    pub at_stall: RefCell<Option<Stacks>>,
    /// The broker settings with which the run must begin again.
    pub wanted_settings: RefCell<Vec<String>>,
    /// The number of the last embedded Kafka cluster that the program has started.
    pub embedded_cluster: tokio::sync::watch::Sender<u16>,
    /// The port that it has opened last.
    pub embedded_port: Cell<u16>,
    /// The servers of Tribunal itself.
    pub(crate) listeners: RefCell<SortedMap<SocketAddrV4, mpsc::UnboundedSender<Stream>>>,
    output: RefCell<Lines>,
    echo: Echo,
}

pub(crate) struct Started {
    pub(crate) role: Role,
    source: Rc<Role>,
    pub(crate) container_host: Option<&'static str>,
    /// Its arguments, and the variables that the run has set.
    pub(crate) command: String,
    /// The file that gets all that a broker prints.
    log: Option<File>,
    /// Whether a fault may have made its disk return an error or wrong bytes.
    pub(crate) has_faulty_disk: bool,
    /// The node whose clock it reads and whose links it uses. `None` until the processes next run.
    pub(crate) node: Option<NodeId>,
    /// What the processes have been told of that node: the offset of its wall clock, and whether names resolve.
    pub(crate) told: Option<(u64, bool)>,
    pub(crate) status: Option<ExitStatus>,
    /// The task that waits for that.
    pub(crate) waiter: Option<Waker>,
    pub(crate) ports: Vec<Weak<u16>>,
    /// For each stream, what is not yet a line, or what its reader has not yet taken.
    unread: [Vec<u8>; 2],
    masks: [MaskedStream; 2],
}

#[derive(Default)]
struct Lines {
    kept: VecDeque<(Time, Rc<Role>, Output, String)>,
    bytes: usize,
    dropped: u64,
}

/// While it lasts, the commands that this thread starts are simulated.
pub struct Installed(pub Rc<Programs>);

impl Drop for Installed {
    fn drop(&mut self) {
        CURRENT.set(None);
    }
}

impl Programs {
    /// Makes these the programs of this thread's run, until the result is dropped.
    pub fn install(
        processes: Resumable,
        hosts: Hosts,
        temporary: PathBuf,
        echo: Echo,
        inspector: Rc<Inspector>,
    ) -> Installed {
        let (started, have_news, have_started, have_messages, streams, has_brokers, output) = Default::default();
        let programs = Rc::new(Programs {
            processes: processes.into(),
            hosts: hosts.install(),
            started,
            temporary,
            have_news,
            have_started,
            have_messages,
            streams,
            has_brokers,
            inspector,
            wants_stall: Cell::default(),
            at_stall: RefCell::default(),
            output,
            wanted_settings: RefCell::default(),
            embedded_cluster: tokio::sync::watch::Sender::new(0),
            embedded_port: Cell::default(),
            listeners: RefCell::default(),
            echo,
        });
        CURRENT.set(Some(programs.clone()));
        Installed(programs)
    }

    /// Those of the simulated run on this thread.
    pub fn current() -> Option<Rc<Programs>> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// The connections that programs make to one of the run's remote addresses.
    pub fn listen(&self, address: SocketAddrV4) -> mpsc::UnboundedReceiver<Stream> {
        let (sender, streams) = mpsc::unbounded_channel();
        self.listeners.borrow_mut().insert(address, sender);
        streams
    }

    /// The file that a program of the current run means by a path.
    pub fn real_path(given: &Path) -> PathBuf {
        let temporary =
            Programs::current().and_then(|all| Some(all.temporary.join(given.strip_prefix(TEMPORARY).ok()?)));
        temporary.unwrap_or_else(|| Path::new(".").join(given.strip_prefix(WORKING).unwrap_or(given)))
    }

    /// The processes, for what no checkpoint can replace.
    pub fn direct(&self) -> RefMut<'_, Processes> {
        RefMut::map(self.processes.borrow_mut(), Resumable::direct)
    }

    /// Tribunal itself is about to read or change the files of a node, if the current run is simulated.
    pub fn before_file_access(node: NodeId) {
        if let Some(programs) = Programs::current()
            && let Some(host) = programs.hosts.borrow().host(node)
        {
            programs.processes.borrow_mut().before_file_access(host);
        }
    }

    /// Slows threads that keep waking, if the current run is simulated.
    pub fn slow_down(slowed: Slowed) {
        Programs::current().iter().for_each(|programs| programs.processes.borrow_mut().slow_down(slowed));
    }

    /// Lets the command after `--` go on from a place at which a watcher has paused it.
    pub fn resume_command(&self) {
        let command = self.started.borrow().iter().find(|(_, one)| one.role == Role::Command).map(|(tree, _)| *tree);
        command.into_iter().for_each(|tree| self.change(|processes| processes.set_paused(tree, false)));
    }

    /// Does something after which the processes may have work.
    pub fn change<T>(&self, act: impl FnOnce(&mut Resumable) -> T) -> T {
        self.have_news.set(true);
        act(&mut self.processes.borrow_mut())
    }

    /// Starts a program. All that a broker prints also goes to `log`.
    pub fn spawn(&self, launch: &Launch, log: Option<File>) -> io::Result<SimulatedProcess> {
        let (tree, role) = (self.change(|processes| launch.spawn(processes))?, launch.role.clone());
        self.has_brokers.update(|has| has || matches!(role, Role::Broker(_)));
        let started = Started {
            source: Rc::new(role.clone()),
            command: format!("{:?}", launch.command),
            role,
            container_host: launch.container_host,
            log,
            has_faulty_disk: false,
            node: None,
            told: None,
            status: None,
            waiter: None,
            ports: Vec::new(),
            unread: Default::default(),
            masks: Default::default(),
        };
        self.started.borrow_mut().insert(tree, started);
        self.have_started.set(true);
        Ok(SimulatedProcess { tree })
    }

    pub(crate) fn printed(&self, tree: Tree, output: Output, at: Time, bytes: &[u8]) {
        let mut all = self.started.borrow_mut();
        let Some(started) = all.get_mut(&tree) else { return };
        if matches!((&started.role, output), (Role::Check(_), _) | (Role::Driver(..), Output::Standard)) {
            self.have_messages.set(true);
            return started.unread[output as usize].extend(bytes);
        }
        // A broker gets no secret, and the checks read its log.
        let masked = started.log.is_none().then(|| started.masks[output as usize].push(bytes));
        self.keep(started, output, at, masked.as_deref().unwrap_or(bytes));
    }

    fn keep(&self, Started { source, log, unread, .. }: &mut Started, output: Output, at: Time, bytes: &[u8]) {
        let unread = &mut unread[output as usize];
        // A closed pipe of ours must not change the run.
        let _ = match (self.echo, output) {
            _ if let Some(log) = log => log.write_all(bytes),
            (Echo::Nowhere, _) => Ok(()),
            (Echo::Streams, Output::Error) => io::stderr().write_all(bytes),
            _ => io::stdout().write_all(bytes).and_then(|()| io::stdout().flush()),
        };
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            unread.extend(part);
            if part.ends_with(b"\n") || unread.len() > LONGEST_LINE {
                self.output.borrow_mut().push(at, source, output, std::mem::take(unread));
            }
        }
    }

    /// Ends the last lines of a command that prints no more.
    pub(crate) fn end_lines(&self, started: &mut Started, at: Time) {
        for output in [Output::Standard, Output::Error] {
            let rest = started.masks[output as usize].finish();
            self.keep(started, output, at, &rest);
            let unread = &mut started.unread[output as usize];
            let is_data = matches!((&started.role, output), (Role::Check(_), _) | (Role::Driver(..), Output::Standard));
            if !is_data && !unread.is_empty() {
                self.output.borrow_mut().push(at, &started.source, output, std::mem::take(unread));
            }
        }
    }

    /// The lines that are kept, with times since `zero`.
    pub fn lines(&self, zero: Time) -> Vec<OutputLine> {
        let line = |(at, name, output, text): (Time, Rc<Role>, Output, String)| {
            OutputLine::new((at.0 as f64 - zero.0 as f64) / 1e9, name.to_string(), output == Output::Error, text)
        };
        std::mem::take(&mut self.output.borrow_mut().kept).into_iter().map(line).collect()
    }

    pub(crate) fn dropped_lines(&self) -> u64 {
        self.output.borrow().dropped
    }

    /// The last lines of the commands whose role `is_wanted`.
    pub fn last_output(&self, is_wanted: impl Fn(&Role) -> bool) -> String {
        let output = self.output.borrow();
        let own = output.kept.iter().rev().filter(|(_, name, ..)| is_wanted(name));
        let mut lines = Vec::from_iter(own.take(2_000).map(|(.., text)| text.as_str()));
        lines.reverse();
        lines.join("\n")
    }
}

impl Lines {
    fn push(&mut self, at: Time, name: &Rc<Role>, output: Output, line: Vec<u8>) {
        let text = String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(&line)).into_owned();
        self.bytes += text.len() + LINE_BYTES;
        self.kept.push_back((at, name.clone(), output, text));
        while self.bytes > KEPT_OUTPUT
            && let Some((.., text)) = self.kept.pop_front()
        {
            (self.bytes, self.dropped) = (self.bytes - text.len() - LINE_BYTES, self.dropped + 1);
        }
    }
}

/// A command of a simulated run, with all its descendants. Dropping it kills them.
#[derive(Debug)]
pub struct SimulatedProcess {
    pub(crate) tree: Tree,
}

pub(crate) fn programs() -> Rc<Programs> {
    Programs::current().expect("a simulated process is used only during its run")
}

impl SimulatedProcess {
    fn with<T>(&self, look: impl FnOnce(&mut Started) -> T) -> T {
        look(programs().started.borrow_mut().get_mut(&self.tree).expect("it stays until it is dropped"))
    }

    /// Pauses, resumes, interrupts or terminates the command. Any other signal kills it.
    pub fn signal(&self, signal: Signal) {
        let programs = programs();
        let processes = &mut *programs.processes.borrow_mut();
        match signal {
            Signal::STOP | Signal::CONT => processes.set_paused(self.tree, signal == Signal::STOP),
            Signal::INT => processes.send_interrupt(self.tree),
            Signal::TERM => processes.terminate(self.tree),
            _ => processes.kill(self.tree),
        }
        programs.have_news.set(true);
    }

    /// The exit status. `None` while the command runs, or while an app that exited with 0 still has processes.
    pub fn status(&self) -> Option<ExitStatus> {
        let (status, is_app) = self.with(|started| (started.status, matches!(started.role, Role::App(_))));
        // An app may put itself in the background, as `setsid` does.
        status.filter(|status| {
            !(is_app && status.success() && programs().processes.borrow_mut().has_processes(self.tree))
        })
    }

    /// Whether its command has ended, whatever its descendants do.
    pub fn has_exited(&self) -> bool {
        self.with(|started| started.status.is_some())
    }

    /// Completes once its command has ended.
    pub async fn exited(&self) {
        let poll = |context: &mut Context<'_>| {
            self.with(|started| {
                started.waiter = Some(context.waker().clone());
                if started.status.is_some() { Poll::Ready(()) } else { Poll::Pending }
            })
        };
        std::future::poll_fn(poll).await;
    }

    /// Whether a fault may have made its disk return an error or wrong bytes.
    pub fn has_faulty_disk(&self) -> bool {
        self.with(|started| started.has_faulty_disk)
    }

    /// The local ports of its connections to brokers.
    pub fn ports(&self) -> Vec<u16> {
        self.with(|started| started.ports.iter().filter_map(Weak::upgrade).map(Arc::unwrap_or_clone).collect())
    }

    /// Writes to the command's standard input.
    pub fn write_input(&self, bytes: &[u8]) {
        programs().processes.borrow_mut().write_input(self.tree, bytes);
        programs().have_news.set(true);
    }

    /// What a check or a driver has printed since the last call.
    pub fn take_printed(&self, output: Output) -> Vec<u8> {
        self.with(|started| std::mem::take(&mut started.unread[output as usize]))
    }

    /// Its last lines.
    pub fn last_output(&self) -> String {
        let name = self.with(|started| started.source.clone());
        programs().last_output(|other| *other == *name)
    }
}

impl Drop for SimulatedProcess {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let at = crate::clock::time_of(crate::clock::now()).unwrap_or_default();
        let started = programs().started.borrow_mut().remove(&self.tree);
        started.into_iter().for_each(|mut started| programs().end_lines(&mut started, at));
    }
}
