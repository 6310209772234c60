//! What every run does for its simulated processes, whether its brokers are machines of the kernel or processes too.

use std::cell::{Cell, OnceCell, RefCell};
use std::net::SocketAddrV4;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use tribunal_contract::{NodeId, SortedMap, SortedSet, StableSort, Time};
use tribunal_language::{Plan, ProcessFault, Target};
use tribunal_process::{EMBEDDED_KAFKA, Event, Resumable, Socket, Tree};
use tribunal_protocol::ApiKey;
use tribunal_protocol::messages::create_topics_request::CreatableTopic;
use tribunal_reports::words::count;
use tribunal_sim::Fault;
use tribunal_world::external::{FOREIGN, Facts, HostChange, Nodes, ProcessControl, SharedLinks};

use crate::programs::{KEPT_OUTPUT, Programs};
use crate::{DrivenCluster, Hosts, Role, Stream, address_of, clock};

/// The first port of Linux's range for clients.
const FIRST_PORT: u16 = 32_768;
/// The node of the run's own admin client, whose links no fault touches.
pub(crate) const UNDISTURBED: NodeId = NodeId(0);
/// The number of files that a note on a power loss names.
const NAMED_FILES: usize = 3;

/// What every run does for its simulated processes, whether its brokers are machines of the kernel or processes.
pub struct Supervisor {
    /// The plan that the run follows.
    pub plan: Plan,
    /// The topics to create besides those of the plan.
    topics: Vec<CreatableTopic>,
    /// The run's simulated processes and their hosts.
    pub programs: Rc<Programs>,
    pub(crate) links: OnceCell<SharedLinks>,
    /// The cluster that the programs use. Unset until the run has made it.
    pub cluster: OnceCell<Weak<dyn DrivenCluster>>,
    /// What has become of the programs so far.
    pub ending: RefCell<Outcome>,
    /// The start of the workload, once the run has ended.
    pub zero: Cell<Time>,
    /// The number of connections that processes have begun.
    connections: Cell<u64>,
    /// The commands whose thread is yet to be delayed, each with the note for the case that none is.
    undelayed: RefCell<SortedMap<Tree, String>>,
    /// The command's connections to brokers, for as long as its requests are places for checkpoints.
    of_start: RefCell<Option<SortedSet<Socket>>>,
    has_had_request: Cell<bool>,
}

/// A disk fault cannot change the file at which it aims.
#[derive(Debug, thiserror::Error)]
#[error("the fault `{fault}` cannot change its file: {error}")]
struct FaultFileError {
    fault: String,
    error: std::io::Error,
}

/// What has become of the programs.
#[derive(Default)]
pub struct Outcome {
    /// Why they cannot be simulated further.
    pub limit: Option<String>,
    /// A mistake in a command or a driver. The run then has no result.
    pub error: Option<String>,
    /// Why a saved finding was not tested, although its faults have met their requests.
    pub untested: Option<String>,
    /// The number of requests that the schema registry has had.
    pub registry_requests: u32,
    /// Whether the command or an app has tried to connect to a broker.
    pub has_connected: bool,
}

/// The files that a power loss has taken bytes from, each with their number.
pub type LostFiles = Vec<(String, u64)>;

impl Supervisor {
    /// A supervisor whose cluster is not set yet. `topics` are those to create besides the plan's.
    pub fn new(plan: Plan, topics: Vec<CreatableTopic>, programs: Rc<Programs>) -> Rc<Supervisor> {
        let (links, cluster, ending, zero, connections, undelayed, has_had_request) = Default::default();
        let of_start = plan.live.is_only_command().then(SortedSet::new).into();
        Rc::new(Supervisor {
            plan,
            topics,
            programs,
            links,
            cluster,
            ending,
            zero,
            connections,
            undelayed,
            of_start,
            has_had_request,
        })
    }

    /// The cluster that the programs use.
    ///
    /// # Panics
    /// If it is not set yet, or has been dropped.
    pub fn cluster(&self) -> Rc<dyn DrivenCluster> {
        self.cluster.get().and_then(Weak::upgrade).expect("the cluster outlasts its run")
    }

    fn note(&self, note: String) {
        self.cluster().facts().borrow_mut().notes.push(note);
    }

    fn change<T>(&self, act: impl FnOnce(&mut Hosts, &mut Resumable) -> T) -> T {
        self.programs.change(|processes| act(&mut self.programs.hosts.borrow_mut(), processes))
    }

    /// Passes a fault on to the connections and the host of its node.
    pub fn apply(&self, fault: Fault) {
        if let Err(error) = self.change(|hosts, processes| hosts.apply(fault, processes)) {
            self.cluster().fail(Box::new(FaultFileError { fault: fault.label().to_string(), error }));
        }
    }

    /// Holds the drivers whose node a fault has paused.
    pub fn follow_pauses(&self, nodes: &Nodes<'_>) {
        // Apps run only when they have work, so that trials with other timers share their start.
        self.programs.have_news.update(|has| has || !self.has_program());
        for (&tree, started) in &*self.programs.started.borrow() {
            if let Role::Driver(node, _) = started.role {
                self.programs.have_news.set(true);
                self.programs.processes.borrow_mut().set_paused(tree, nodes.is_paused(node));
            }
        }
    }

    /// Tells of a Kafka broker that the command has started in its own JVM.
    pub(crate) fn look_for_embedded_kafka(&self) -> Option<()> {
        self.plan.live.serve.command.as_ref()?;
        let (cluster, port) = self.programs.processes.borrow_mut().embedded_kafka()?;
        self.programs.embedded_port.set(port);
        self.programs
            .embedded_cluster
            .send_if_modified(|last| std::mem::replace(last, cluster) != cluster)
            .then_some(())
    }

    fn has_program(&self) -> bool {
        self.plan.live.serve.command.is_some() || !self.plan.live.apps.is_empty()
    }

    fn is_server(&self, role: &Role) -> bool {
        self.plan.live.servers().iter().any(|app| *role == Role::App(format!("{}/0", app.name)))
    }

    fn connect(&self, tree: Tree, socket: Socket, mut to: SocketAddrV4) -> Option<()> {
        if *to.ip() == EMBEDDED_KAFKA {
            to = address_of(NodeId(1));
        }
        let mut all = self.programs.started.borrow_mut();
        let (started, is_to_broker) = (all.get_mut(&tree)?, self.programs.hosts.borrow().is_broker_at(to));
        let port = Arc::new(FIRST_PORT + (self.connections.get() % u64::from(FIRST_PORT)) as u16);
        if is_to_broker {
            self.ending.borrow_mut().has_connected |=
                matches!(started.role, Role::App(_) | Role::Command) && !self.is_server(&started.role);
            self.of_start
                .borrow_mut()
                .iter_mut()
                .filter(|_| started.role == Role::Command)
                .for_each(|all| _ = all.insert(socket));
            self.connections.update(|count| count + 1);
            started.ports.retain(|port| port.strong_count() > 0);
            started.ports.push(Arc::downgrade(&port));
        }
        // A query must see the service as it is, whatever happens to the clients.
        let node = if matches!(started.role, Role::Check(_)) && !is_to_broker { UNDISTURBED } else { started.node? };
        self.change(|hosts, processes| hosts.connect(socket, (node, port), to, processes));
        Some(())
    }

    /// A command gets a checkpoint at its first request, which no fault has met yet. A framework may take long from there to its
    /// first record, so a run without faults makes further ones.
    fn save_start(&self, socket: Socket, request: ApiKey) -> Option<()> {
        self.of_start.borrow().as_ref().filter(|all| all.contains(&socket))?;
        let (processes, is_healthy) = (&mut *self.programs.processes.borrow_mut(), self.plan.faults.is_empty());
        let is_first = !self.has_had_request.replace(true);
        if is_first && (is_healthy || !processes.has_checkpoints()) || is_healthy && processes.is_worth_saving() {
            processes.save_start();
        }
        if matches!(request, ApiKey::Fetch | ApiKey::Produce) {
            self.of_start.take();
            processes.direct();
            processes.stop_saving();
        }
        Some(())
    }

    fn note_power_loss(&self, node: NodeId, mut lost: LostFiles) -> Option<()> {
        let app = self.cluster().facts().borrow().guests.iter().find(|(_, own)| **own == node)?.0.clone();
        lost.stable_sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        let named = lost.iter().take(NAMED_FILES).map(|(file, bytes)| format!("{} of {file}", count(*bytes, "byte")));
        let others = (lost.len() > NAMED_FILES)
            .then(|| format!("less of {}", count((lost.len() - NAMED_FILES) as u64, "other file")));
        self.note(match &*Vec::from_iter(named.chain(others)).join(", ") {
            "" => format!("app {app} had no unsynced bytes in TMPDIR when it lost power; files elsewhere lose nothing"),
            what => format!("app {app} lost power before it had synced {what}"),
        });
        Some(())
    }

    /// Puts a new command on its host, and returns the node of that.
    fn place(&self, tree: Tree, (role, container): (&Role, Option<&str>), facts: &Facts) -> NodeId {
        let (node, names) = match role {
            _ if let Some((name, node)) = container.and_then(|name| facts.guests.get_key_value(name)) => {
                (*node, vec![name.clone()])
            }
            Role::Broker(node) | Role::Driver(node, _) => (*node, Vec::new()),
            Role::App(instance) => {
                let app = instance.split('/').next().unwrap_or_default();
                // An extra instance soon leaves, and its address would stay among those of the app.
                let is_extra =
                    self.plan.live.apps.iter().any(|own| *instance == format!("{}/{}", own.name, own.instances));
                (
                    *facts.guests.get(instance).unwrap_or_else(|| &facts.guests[app]),
                    (!is_extra).then(|| app.to_owned()).into_iter().chain([instance.replace('/', "-")]).collect(),
                )
            }
            Role::Check(_) | Role::Command | Role::WarmUp => (facts.guests[FOREIGN], Vec::new()),
        };
        self.change(|hosts, processes| hosts.place(tree, node, names, processes));
        // For a fault of links, `app:NAME` also means the clients with that id in other programs.
        let named = self.plan.faults.iter().flat_map(|fault| fault.action.targets()).filter_map(Target::app);
        let client_nodes = named.filter_map(|id| {
            let others = facts.guests.iter().filter(|(name, _)| name.split('/').next() != Some(id));
            Some((id.to_owned(), (*facts.guests.get(id)?, others.map(|(_, node)| *node).collect())))
        });
        self.programs.hosts.borrow_mut().client_nodes = client_nodes.collect();
        node
    }

    /// Returns the power loss of a broker.
    pub(crate) fn take(&self, event: Event, now: Time) -> Option<(NodeId, LostFiles)> {
        let is_carried = |socket| self.programs.hosts.borrow().carries(socket);
        match event {
            Event::Connecting(_, socket, to) if let Some(listener) = self.programs.listeners.borrow().get(&to) => {
                self.programs.change(|processes| processes.connected(socket));
                _ = listener.send(Stream::new(socket, UNDISTURBED));
            }
            Event::Connecting(tree, socket, to) => self.connect(tree, socket, to)?,
            Event::Sent(socket) if is_carried(socket) => {
                let request = self.change(|hosts, processes| {
                    hosts.last_request = None;
                    hosts.serve(socket, processes);
                    hosts.last_request
                });
                self.save_start(socket, request?)?
            }
            Event::Closed(socket, rest) if is_carried(socket) => {
                self.change(|hosts, processes| hosts.close(socket, rest, processes))
            }
            Event::Sent(socket) => self.programs.streams.borrow_mut().sent(socket, None),
            Event::Closed(socket, rest) => self.programs.streams.borrow_mut().sent(socket, Some(rest)),
            Event::PowerLost(host, lost) => {
                let node = self.programs.hosts.borrow_mut().see_power_loss(host)?;
                if node.0 <= self.plan.cluster.nodes() {
                    return Some((node, lost));
                }
                self.note_power_loss(node, lost)?
            }
            Event::Printed(tree, output, at, bytes) => self.programs.printed(tree, output, at, &bytes),
            Event::Delayed(tree, thread) => {
                self.undelayed.borrow_mut().remove(&tree);
                self.note(format!("{thread} was delayed"));
            }
            Event::Exited(tree, status) => {
                let mut all = self.programs.started.borrow_mut();
                let started = all.get_mut(&tree)?;
                started.status = Some(status);
                started.waiter.take().into_iter().for_each(std::task::Waker::wake);
                self.programs.end_lines(started, now);
                self.programs.have_messages.set(true);
            }
        }
        None
    }
}

impl ProcessControl for Supervisor {
    fn topics(&self) -> Vec<CreatableTopic> {
        self.topics.clone()
    }

    /// Gives each command the host, the clock and the name server of its node.
    fn follow(&self, nodes: &Nodes<'_>) {
        self.programs.have_started.set(false);
        for (&tree, started) in &mut *self.programs.started.borrow_mut() {
            let program = (&started.role, started.container_host);
            let node = *started.node.get_or_insert_with(|| self.place(tree, program, &self.cluster().facts().borrow()));
            let (hosts, processes) = (self.programs.hosts.borrow(), &mut *self.programs.processes.borrow_mut());
            let offset = nodes.clock(node).0.saturating_sub(nodes.now().0);
            let resolves =
                matches!(started.role, Role::Check(_)) || !hosts.faults_of(node).any(|fault| fault.unresolved_names);
            if started.told.replace((offset, resolves)) != Some((offset, resolves)) {
                processes.set_clock(tree, offset);
                processes.set_resolves_names(tree, resolves);
                self.programs.have_news.update(|has| has || !self.programs.has_brokers.get());
            }
            started.has_faulty_disk |= nodes.has_faulty_disk(node);
        }
    }

    fn has_new_processes(&self) -> bool {
        self.programs.have_started.get()
    }

    fn begin_fault(&self, fault: usize, nodes: Vec<NodeId>, what: &ProcessFault, until: Time) {
        let started = self.programs.started.borrow();
        let affected =
            Vec::from_iter(started.iter().filter(|(_, one)| one.node.is_some_and(|own| nodes.contains(&own))));
        for (name, (tree, one)) in
            what.delayed_thread.iter().flat_map(|name| affected.iter().map(move |one| (name, *one)))
        {
            let processes = &mut *self.programs.processes.borrow_mut();
            processes.delay_thread(*tree, name, until);
            let threads = processes.thread_names(*tree).join(", ");
            let note = format!(
                "no thread of {} with {name:?} in its name ran often enough to be delayed; it had {threads}",
                one.role
            );
            self.undelayed.borrow_mut().insert(*tree, note).into_iter().for_each(|earlier| self.note(earlier));
        }
        let is_of_guest = self.cluster().facts().borrow().guests.values().any(|guest| nodes.contains(guest));
        if affected.is_empty() && !is_of_guest && what.needs_process() {
            self.note(format!(
                "a `process` fault had no effect{}, because `{}` is no program and has no library, or is down",
                if what.packet_loss > 0 { " besides its packet loss" } else { "" },
                what.of
            ));
        }
        self.change(|hosts, processes| {
            hosts.begin_fault(fault, nodes, what.clone(), processes);
            self.programs.streams.borrow_mut().review(hosts, processes);
        });
    }

    fn end_fault(&self, fault: Option<usize>) {
        self.change(|hosts, processes| {
            hosts.end_fault(fault, processes);
            self.programs.streams.borrow_mut().review(hosts, processes);
        });
    }

    fn faulty_nodes(&self) -> Vec<NodeId> {
        self.programs.hosts.borrow().faulty_nodes()
    }

    fn change_host(&self, node: NodeId, change: HostChange) -> bool {
        let host = self.programs.hosts.borrow().host(node);
        match (change, host) {
            (HostChange::NewAddress, _) => self.change(|hosts, processes| hosts.change_address(node, processes)),
            (HostChange::PowerLoss, Some(_)) => self.apply(Fault::PowerLoss { node }),
            (HostChange::StalledWrites, Some(host)) => self.programs.change(|processes| processes.stall_writes(host)),
            (HostChange::SlowWrites, Some(host)) => self.programs.change(|processes| processes.slow_writes(host)),
            (_, None) => {}
        }
        host.is_some()
    }

    fn see_early_end(&self) {
        self.programs.reach(crate::Moment::EarlyEnd, &|role| {
            self.programs.inspector.wants_stacks.is_some_and(|wants| wants(role))
        });
    }

    fn use_links(&self, links: SharedLinks) {
        self.links.get_or_init(|| links);
    }

    fn limit(&self) -> Option<String> {
        if self.programs.inspector.result.get().is_some() {
            return Some("the run has been inspected".to_owned());
        }
        if let Some(why) = tribunal_world::run::cancellation() {
            self.ending.borrow_mut().limit.get_or_insert_with(|| why.to_owned());
        }
        let ending = self.ending.borrow();
        ending.limit.clone().or_else(|| ending.error.clone())
    }

    fn finish(&self, zero: Time) -> u64 {
        self.zero.set(zero);
        let now = clock::time_of(clock::now()).unwrap_or_default();
        self.programs.started.borrow_mut().values_mut().for_each(|started| self.programs.end_lines(started, now));
        let processes = self.programs.direct();
        self.undelayed.take().into_values().chain(processes.notes()).for_each(|note| self.note(note));
        if let dropped @ 1.. = self.programs.dropped_lines() {
            let kept = KEPT_OUTPUT >> 20;
            self.note(format!("the folder has only the last {kept} MiB of output, without the first {dropped} lines"));
        }
        processes.digest()
    }
}
