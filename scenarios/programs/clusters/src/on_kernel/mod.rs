//! Our brokers as machines of the kernel, for programs and drivers on simulated hosts.
//!
//! `tribunal-hosts` decodes their connections. `requests.rs` keeps the request log and the acknowledgements.

mod requests;

use std::cell::{OnceCell, RefCell};
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use tribunal_common::BrokerConfig;
use tribunal_contract::{ConnId, NodeId, Time};
use tribunal_hosts::{ClusterFailure, MachineBrokers, RunLoop, Supervisor, address_of, clock};
use tribunal_language::Plan;
use tribunal_protocol::{RequestBody, ResponseBody, Str};
use tribunal_server::faults::{Logged, RequestLog};
use tribunal_server::{Answered, View};
use tribunal_service::cluster::{ServedCluster, Views};
use tribunal_service::run::handle::Handle;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external::{Attachment, Facts, LibraryEvidence, Nodes, ProcessControl, Processes, SharedLinks};
use tribunal_world::requests::Armed;
use tribunal_world::{App, Duty};

use self::requests::Requests;
use crate::drivers::{DrivenCluster, DriverError, Drivers, Workload};

pub(crate) struct Simulation {
    scenario: LiveScenario,
    run_loop: Rc<RunLoop>,
    supervisor: Rc<Supervisor>,
    brokers: MachineBrokers,
    requests: Requests,
    drivers: Drivers,
    facts: RefCell<Facts>,
    armed: Rc<RefCell<Armed>>,
    /// `None` without a user's program.
    pub(crate) handle: OnceCell<Handle>,
}

impl Simulation {
    pub(crate) fn new(run_loop: Rc<RunLoop>, scenario: LiveScenario) -> Result<Rc<Simulation>, DriverError> {
        let (supervisor, (facts, armed, handle)) = (run_loop.supervisor.clone(), Default::default());
        let drivers = Drivers::start(&scenario.plan, &supervisor.programs.temporary, Capabilities::DETERMINISTIC)?;
        let (brokers, requests) =
            (MachineBrokers::new(supervisor.clone(), scenario.max_idle()), Requests::new(drivers.clone()));
        let simulation =
            Rc::new(Simulation { scenario, run_loop, supervisor, brokers, requests, drivers, facts, armed, handle });
        let cluster = simulation.clone() as Rc<dyn DrivenCluster>;
        simulation.supervisor.cluster.get_or_init(|| Rc::downgrade(&cluster));
        simulation.drivers.attach(&cluster);
        Ok(simulation)
    }

    /// Lets the applications of drivers read their messages.
    fn wake_drivers(&self, nodes: &mut Nodes<'_>) {
        for (node, driver) in self.drivers.all() {
            // One message at a time, because a step may end the run.
            if nodes.runs(node)
                && let Some(timer) = driver.poll(&mut Context::from_waker(Waker::noop()))
            {
                nodes.wake(node, timer);
                self.supervisor.programs.have_news.set(true);
            }
        }
    }
}

impl Processes for Simulation {
    fn configure(&self, broker: &mut BrokerConfig) {
        match self.handle.get() {
            Some(_) => self.scenario.configure_simulated(broker),
            None => broker.short_listings = false,
        }
    }

    fn guest(&self, node: NodeId) -> App {
        self.brokers.machine::<Workload>(node, None)
    }

    fn follow(&self, nodes: &Nodes<'_>) {
        self.brokers.note_listening(nodes);
        self.supervisor.follow(nodes);
        self.supervisor.follow_pauses(nodes);
    }

    fn see(&self, now: Time) {
        clock::set_time(now);
        self.requests.log_arrivals(&self.facts);
    }

    fn ask_for_turn(&self, nodes: &mut Nodes<'_>) -> Option<&SharedLinks> {
        self.see(nodes.now());
        self.brokers.pass_faults_on(nodes);
        if self.supervisor.has_new_processes() {
            self.follow(nodes);
        }
        self.supervisor.limit().is_none().then(|| self.brokers.decode(nodes, &self.requests))?;
        self.run_loop.ask_for_turn()
    }

    fn run(&self, nodes: &mut Nodes<'_>) -> Option<Time> {
        if self.supervisor.limit().is_some() {
            self.brokers.discard_sent();
            return None;
        }
        self.brokers.decode(nodes, &self.requests);
        self.brokers.wake_hosts(nodes);
        self.wake_drivers(nodes);
        self.run_loop.due().into_iter().chain(self.brokers.due()).min()
    }

    fn is_waiting(&self) -> bool {
        // After a limit the processes get no turn, so their news would stay for ever.
        self.run_loop.has_news() && self.supervisor.limit().is_none()
            || self.requests.have_arrived()
            || self.brokers.have_sent()
            || !self.facts.borrow().news.is_empty()
    }

    fn caller(&self, conn: ConnId) -> Option<Str> {
        self.requests.client_id(conn)
    }

    fn arrived(&self, conn: ConnId, version: i16, request: &RequestBody, ticket: Option<u64>) {
        self.requests.arrive(conn, version, request, ticket);
    }

    fn served(&self, conn: ConnId, request: &RequestBody) {
        self.requests.served(conn, request);
    }

    fn responded(&self, conn: ConnId, response: &ResponseBody) {
        self.requests.responded(conn, response, &self.facts);
    }

    fn conclude(&self) {
        self.drivers.unconnected().into_iter().for_each(|why| self.fail(why.into()));
        let mut notes = self.drivers.notes();
        notes.extend(self.brokers.notes());
        let needs_flag = Capabilities::SIMULATOR.admit(&self.scenario.plan).is_err();
        if self.handle.get().is_none() && !needs_flag {
            notes.push("the scenario has no program and no client library, so --deterministic adds nothing".to_owned());
        }
        self.facts.borrow_mut().notes.extend(notes);
    }
}

impl Attachment for Simulation {
    fn take_writes(&self) -> Vec<(RequestBody, ResponseBody)> {
        self.requests.take_writes()
    }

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
        let workload = self.drivers.get(node)?.workload(incarnation, duty).map_err(|why| self.fail(why.into())).ok();
        Some(self.brokers.machine(node, workload))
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
        &self.scenario.plan
    }

    fn fail(&self, why: ClusterFailure) {
        self.supervisor.ending.borrow_mut().error.get_or_insert_with(|| why.to_string());
    }

    fn bootstrap_servers(&self) -> String {
        let first = self.brokers.broker_nodes().take(self.scenario.plan.cluster.first_brokers() as usize);
        Vec::from_iter(first.map(|node| format!("b{}:{}", node.0, address_of(node).port()))).join(",")
    }
}

impl ServedCluster for Simulation {
    fn brokers(&self) -> Vec<(i32, SocketAddr, bool)> {
        self.brokers.broker_nodes().map(|node| (node.0 as i32, address_of(node).into(), true)).collect()
    }

    fn bootstrap(&self) -> String {
        self.bootstrap_servers()
    }

    fn views(&self, _: Duration) -> Views {
        let handle = self.handle.get().cloned().expect("only a program looks at the brokers");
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
        tribunal_service::app_faults::is_host(self.scenario.live(), id) || self.requests.has_client(id)
    }
}
