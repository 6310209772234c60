//! `--deterministic`: users' programs, client libraries and Apache Kafka as simulated processes.
//!
//! With our brokers the run is an ordinary simulation. Between two of its events, [`Simulation`] lets the processes of
//! `tribunal-process` run. With `--world` it is a run on real brokers, which an [`EventLoop`] drives.
//!
//! | for | open |
//! |---|---|
//! | a run of a plan, and its folder | `world.rs` |
//! | why two runs of a plan differ | `differences.rs` |
//! | the start and the end of a user's program | `conductor.rs` |
//! | test helpers | `attach.rs` |
//! | commands and their output | `supervisor.rs`, `programs.rs` |
//! | from bytes to the messages of our brokers | `decoder.rs`, `host.rs` |
//! | databases and the schema registry | `servers.rs`, `registry.rs` |
//! | brokers that are processes | `event_loop.rs`, `streams.rs`, `broker_logs.rs`, `../real/simulated` |
//! | the request log and acknowledgements | `requests.rs` |

mod attach;
mod broker_logs;
mod conductor;
mod decoder;
mod differences;
mod event_loop;
mod host;
mod programs;
mod registry;
mod requests;
mod servers;
mod streams;
mod supervisor;
mod world;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use tribunal_common::BrokerConfig;
use tribunal_contract::{ConnId, NodeId, Time};
use tribunal_language::internal::Plan;
use tribunal_protocol::{RequestBody, ResponseBody, Str, Uuid};
use tribunal_server::faults::{Logged, RequestLog};
use tribunal_server::{Answered, View};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::real::{Attachment, Facts, LibraryEvidence, Nodes, ProcessControl, Processes};
use tribunal_world::requests::Armed;
use tribunal_world::{App, Duty};

use self::decoder::{Decoder, Ends};
pub(crate) use self::decoder::{address_of, broker_at, local_address_of};
pub(crate) use self::event_loop::{EventLoop, Notice};
use self::host::{Host, Mail, ORDERED};
pub(crate) use self::programs::{Programs, SimulatedProcess};
pub use self::registry::RegistryOrders;
use self::requests::Requests;
pub(crate) use self::streams::Stream;
pub(crate) use self::supervisor::Supervisor;
pub use self::world::DeterministicWorld;
use crate::clock;
use crate::drivers::{DrivenCluster, Drivers, Workload};
use crate::process::Role;
use crate::serve::context::{ServedCluster, Views};

/// What a message says when a program cannot be simulated.
const LEAVE_OUT: &str = "leave out --deterministic to run it in real time";

/// The simulated processes of a run with our brokers.
struct Simulation {
    supervisor: Rc<Supervisor>,
    programs: Rc<Programs>,
    decoder: RefCell<Decoder>,
    mail: Rc<RefCell<Mail>>,
    requests: Requests,
    drivers: Drivers,
    facts: RefCell<Facts>,
    armed: Rc<RefCell<Armed>>,
    /// The incarnation with which each broker has opened its port.
    opened: RefCell<BTreeMap<NodeId, Uuid>>,
    /// The brokers whose port is open now.
    listening: RefCell<BTreeSet<NodeId>>,
}

impl Simulation {
    fn new(supervisor: Rc<Supervisor>, drivers: Drivers) -> Rc<Simulation> {
        let mut decoder = Decoder::default();
        decoder.max_idle = supervisor.scenario.max_idle();
        let (mail, facts, armed, opened, listening) = Default::default();
        let (programs, requests) = (supervisor.programs.clone(), Requests::new());
        let simulation = Rc::new(Simulation {
            supervisor,
            programs,
            decoder: decoder.into(),
            mail,
            requests,
            drivers,
            facts,
            armed,
            opened,
            listening,
        });
        let cluster = simulation.clone() as Rc<dyn DrivenCluster>;
        simulation.supervisor.cluster.get_or_init(|| Rc::downgrade(&cluster));
        simulation.drivers.attach(&cluster);
        simulation
    }

    fn broker_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.supervisor.scenario.plan.cluster.brokers).map(NodeId)
    }

    fn note_listening(&self, nodes: &Nodes<'_>) {
        let (opened, listening) = (&mut *self.opened.borrow_mut(), &mut *self.listening.borrow_mut());
        for node in self.broker_nodes() {
            let Some(broker) = nodes.broker(node) else { continue };
            let incarnation = broker.config().incarnation;
            if opened.get(&node) == Some(&incarnation) {
                continue;
            } else if tribunal_server::has_started(broker) {
                opened.insert(node, incarnation);
                listening.insert(node);
            } else {
                listening.remove(&node);
            }
        }
    }

    /// Passes the kernel's faults on to the hosts. A broker can also lose power in the middle of a step.
    fn pass_faults_on(&self, nodes: &mut Nodes<'_>) {
        nodes.take_faults().into_iter().for_each(|fault| self.supervisor.apply(fault));
        let streams = &mut self.programs.hosts.borrow_mut().streams;
        self.broker_nodes().for_each(|node| streams.set_power(node, nodes.has_power(node)));
    }

    /// Serves the brokers' ends of the programs' connections.
    fn decode(&self, nodes: &Nodes<'_>) {
        let (hosts, decoder) = (&mut *self.programs.hosts.borrow_mut(), &mut *self.decoder.borrow_mut());
        let ((attempts, news), mail) = (hosts.take_arrivals(), &mut *self.mail.borrow_mut());
        let mut ends = Ends { now: nodes.now(), streams: &mut hosts.streams, mail, requests: &self.requests };
        for attempt in attempts {
            // Kafka opens its port only when it has caught up with the metadata.
            self.note_listening(nodes);
            match self.listening.borrow().contains(&attempt.to) {
                true => decoder.accept(attempt, &mut ends),
                false => ends.streams.reset(attempt.end),
            }
        }
        decoder.busy.extend(news);
        decoder.advance(&mut ends);
    }

    /// Lets the hosts perform their orders, and the applications of drivers read their messages.
    fn wake_hosts(&self, nodes: &mut Nodes<'_>) {
        self.mail.borrow_mut().orders.retain(|_, orders| !orders.is_empty());
        let hosts = Vec::from_iter(self.mail.borrow().orders.keys().copied().filter(|host| nodes.runs(*host)));
        for host in hosts {
            nodes.set_decoded(host);
            nodes.wake(host, ORDERED);
        }
        for (node, driver) in self.drivers.all() {
            // One message at a time, because a step may end the run.
            if nodes.runs(node)
                && let Some(timer) = driver.poll(&mut Context::from_waker(Waker::noop()))
            {
                nodes.wake(node, timer);
                self.programs.have_news.set(true);
            }
        }
    }
}

impl Processes for Simulation {
    fn configure(&self, broker: &mut BrokerConfig) {
        match self.supervisor.handle.get() {
            Some(_) => self.supervisor.scenario.configure_simulated(broker),
            None => broker.short_listings = false,
        }
    }

    fn guest(&self, node: NodeId) -> App {
        App::machine(Host::<Workload> { node, mail: self.mail.clone(), application: None }, 0)
    }

    fn follow(&self, nodes: &Nodes<'_>) {
        self.note_listening(nodes);
        self.supervisor.follow(nodes);
        self.programs.have_news.set(true);
        for (&tree, started) in &*self.programs.started.borrow() {
            if let Role::Driver(node, _) = started.role {
                self.programs.processes.borrow_mut().set_paused(tree, nodes.is_paused(node));
            }
        }
    }

    fn see(&self, now: Time) {
        clock::set_time(now);
        self.requests.log_arrivals(&self.facts, &self.drivers);
    }

    fn run(&self, nodes: &mut Nodes<'_>) -> Option<Time> {
        let now = nodes.now();
        self.see(now);
        self.pass_faults_on(nodes);
        if self.supervisor.has_new_processes() {
            self.follow(nodes);
        }
        if self.supervisor.limit().is_some() {
            self.mail.borrow_mut().events.clear();
            return None;
        }
        self.decode(nodes);
        let (due, _) = self.supervisor.run(now, &mut |streams| nodes.carry(streams));
        self.decode(nodes);
        self.wake_hosts(nodes);
        due.into_iter().chain(self.decoder.borrow().due).min()
    }

    fn is_waiting(&self) -> bool {
        self.programs.have_news.get()
            || self.programs.hosts.borrow().streams.is_waiting()
            || self.requests.have_arrived()
            || !self.mail.borrow().events.is_empty()
            || !self.facts.borrow().news.is_empty()
    }

    fn caller(&self, conn: ConnId) -> Option<Str> {
        self.requests.client_id(conn)
    }

    fn arrived(&self, conn: ConnId, version: i16, request: &RequestBody, ticket: Option<u64>) {
        self.requests.arrive(conn, version, request, ticket);
    }

    fn served(&self, conn: ConnId, request: &RequestBody) {
        self.requests.served(conn, request, &self.drivers);
    }

    fn responded(&self, conn: ConnId, response: &ResponseBody) {
        self.requests.responded(conn, response, &self.facts, &self.drivers);
    }

    fn conclude(&self) {
        self.drivers.unconnected().into_iter().for_each(|why| self.fail(why));
        let mut notes = self.drivers.notes();
        notes.extend(self.decoder.borrow().notes.iter().map(|note| (*note).to_owned()));
        if self.supervisor.handle.get().is_none() && self.drivers.all().next().is_none() {
            notes.push("the scenario has no program and no client library, so --deterministic adds nothing".to_owned());
        }
        self.facts.borrow_mut().notes.extend(notes);
    }
}

impl Attachment for Simulation {
    fn capabilities(&self) -> Capabilities {
        Capabilities::DETERMINISTIC
    }

    fn facts(&self) -> &RefCell<Facts> {
        &self.facts
    }

    fn requests(&self) -> Rc<RefCell<Armed>> {
        self.armed.clone()
    }

    fn drive(&self, node: NodeId, incarnation: u32, duty: Option<Rc<Duty>>) -> Option<App> {
        let workload = self.drivers.get(node)?.workload(incarnation, duty).map_err(|why| self.fail(why)).ok();
        Some(App::machine(Host { node, mail: self.mail.clone(), application: workload }, 0))
    }

    fn process_control(&self) -> Option<Rc<dyn ProcessControl>> {
        Some(self.supervisor.clone())
    }

    fn library_evidence(&self) -> LibraryEvidence {
        self.drivers.evidence()
    }
}

impl DrivenCluster for Simulation {
    fn plan(&self) -> &Plan {
        &self.supervisor.scenario.plan
    }

    fn fail(&self, why: String) {
        self.supervisor.ending.borrow_mut().error.get_or_insert(why);
    }

    fn bootstrap_servers(&self) -> String {
        let first = self.broker_nodes().take(self.supervisor.scenario.plan.cluster.first_brokers() as usize);
        Vec::from_iter(first.map(|node| format!("b{}:{}", node.0, address_of(node).port()))).join(",")
    }
}

impl ServedCluster for Simulation {
    fn brokers(&self) -> Vec<(i32, SocketAddr, bool)> {
        self.broker_nodes().map(|node| (node.0 as i32, address_of(node).into(), true)).collect()
    }

    fn bootstrap(&self) -> String {
        self.bootstrap_servers()
    }

    fn views(&self, _: Duration) -> Views {
        let handle = self.supervisor.handle.get().cloned().expect("only a program looks at the brokers");
        Box::pin(async move { handle.with(|_, run| run.brokers().map(View::of).collect()).await })
    }

    fn log(&self) -> Arc<RequestLog> {
        self.requests.log.clone()
    }

    /// Only the console asks, and a simulated run has none.
    fn requests_answered(&self) -> Vec<Answered> {
        Vec::new()
    }

    fn held(&self, ticket: u64) -> Option<Logged> {
        self.requests.affected(ticket)
    }

    fn has_client(&self, id: &str) -> bool {
        crate::service::apps::is_declared(&self.supervisor.scenario.live().apps, id) || self.requests.has_client(id)
    }
}
