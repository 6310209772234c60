//! The processes of one run, and the orders that it gives them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};
use std::rc::{Rc, Weak};
use std::task::Context;
use std::time::Duration;
use std::{fs, io};

use rustix::process::Signal;
use tempfile::TempDir;
use tokio::sync::Notify;
use tribunal_common::{Bug, SaferPath};
use tribunal_contract::{NodeId, Time, TimerId};
use tribunal_hosts::process::{Process, Watchdog, scratch};
use tribunal_hosts::{ClusterFailure, Programs, RunLoop, Supervisor, at, clock};
use tribunal_language::{Plan, Trigger};
use tribunal_model::Property;
use tribunal_protocol::{RequestBody, Str};
use tribunal_reports::{REAL_BROKERS, RunFolder};
use tribunal_sim::{Fault, stable_hash};
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external::{self, Facts, News, Order, ProcessControl};
use tribunal_world::hosted::{Local, Socket};
use tribunal_world::requests::Armed;
use tribunal_world::run::{How, Trial};
use tribunal_world::{App, Duty};

use super::brokers::{Brokers, Kind};
use super::changes::{Change, Changes};
use super::error::{ClusterError, StartError};
use super::links::Links;
use super::monitor::View;
use super::node::{Listener, Node, Running};
use super::on_hosts::{FILE_LIST, Hosts};
use super::shares::Shares;
use super::{Access, log_dirs};
use crate::connections::{self, TICK};
use crate::drivers::{DrivenCluster, Drivers};

/// The time for a broker's first start.
pub(super) const READY_WITHIN: Duration = Duration::from_secs(120);
/// A controlled shutdown that a fault holds up for longer ends with SIGKILL. Without a quorum Kafka would wait for five minutes.
const STOPS_WITHIN: Duration = Duration::from_secs(30);

pub(crate) struct Cluster {
    pub(super) brokers: Brokers,
    pub(crate) plan: Plan,
    pub(super) bugs: Vec<Bug>,
    pub(super) program: Option<Access>,
    pub(super) nodes: Vec<Node>,
    /// `None` unless the brokers are simulated processes.
    pub(super) hosts: Option<Hosts>,
    pub(super) this: Weak<Cluster>,
    pub(super) changes: RefCell<Changes>,
    pub(super) shares: RefCell<Shares>,
    pub(super) drivers: Drivers,
    pub(crate) facts: RefCell<Facts>,
    pub(super) view: RefCell<View>,
    pub(super) checks: Rc<RefCell<external::ExternalChecks>>,
    pub(super) links: RefCell<Links>,
    pub(super) armed: Rc<RefCell<Armed>>,
    /// Wakes the connections that wait for a link or a release.
    pub(super) changed: Notify,
    pub(super) is_upgrading: Cell<bool>,
    pub(super) last_deletion: Cell<Option<Time>>,
    /// The reason that the run cannot go on. It says nothing about the brokers' guarantees.
    failure: RefCell<Option<ClusterFailure>>,
    placement: BTreeMap<(Str, i32), Vec<i32>>,
    /// It is removed after the processes have ended.
    _folder: (TempDir, Watchdog),
}

impl Cluster {
    /// Opens the ports. The run starts the processes.
    pub(super) fn new(
        brokers: &Brokers,
        plan: &Plan,
        bugs: &[Bug],
        program: Option<Access>,
    ) -> Result<Rc<Cluster>, ClusterError> {
        Cluster::in_run_loop(None, brokers, plan, bugs, program)
    }

    /// The same, perhaps for simulated processes.
    pub(crate) fn in_run_loop(
        run_loop: Option<Rc<RunLoop>>,
        brokers: &Brokers,
        plan: &Plan,
        bugs: &[Bug],
        program: Option<Access>,
    ) -> Result<Rc<Cluster>, ClusterError> {
        let (folder, watchdog) = scratch()?;
        let first = program.as_ref().map_or(0, |program| program.port);
        let port =
            |id: u32| if first == 0 || id > plan.cluster.brokers { 0 } else { first.saturating_add(id as u16 - 1) };
        let mounts = || brokers.releases().flat_map(|release| release.mounts()).collect();
        let nodes = (1..=plan.cluster.nodes()).map(|id| match run_loop {
            Some(_) => Node::simulated(NodeId(id), folder.path(), mounts(), (brokers.are_ours(), brokers.is_adapter()))
                .map_err(StartError::File),
            None => Node::new(id, folder.path(), port(id), brokers.are_ours()),
        });
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        let hosts = run_loop.map(|run_loop| Hosts::new(run_loop, &nodes)).transpose()?;
        let notes = vec![match hosts {
            Some(_) => format!("ran on {}", tribunal_reports::words::describe_world(brokers.name(), true)),
            None => format!("{REAL_BROKERS}{}", brokers.name()),
        }];
        let drivers = Drivers::start(plan, folder.path(), brokers.capabilities())?;
        let places = !matches!(brokers.kind, Kind::Adapter(_)) && !plan.topics.is_empty();
        let mut checks = external::ExternalChecks::new(plan, program.as_ref().map_or(&[], |program| &program.settings));
        checks.expect_program_requests();
        if hosts.is_some() {
            checks.rely_on_the_clock();
        }
        let cluster = Rc::new_cyclic(|this| Cluster {
            this: this.clone(),
            changes: RefCell::default(),
            shares: RefCell::default(),
            checks: Rc::new(checks.into()),
            brokers: brokers.clone(),
            plan: plan.clone(),
            bugs: bugs.to_vec(),
            nodes,
            hosts,
            drivers,
            facts: RefCell::new(Facts { notes, ..Facts::default() }),
            program,
            view: RefCell::default(),
            links: RefCell::new(Links::new(plan)),
            armed: Rc::default(),
            changed: Notify::new(),
            is_upgrading: Cell::new(false),
            last_deletion: Cell::new(None),
            failure: RefCell::default(),
            placement: if places { external::placement(plan) } else { BTreeMap::new() },
            _folder: (folder, watchdog),
        });
        let driven = cluster.clone() as Rc<dyn DrivenCluster>;
        cluster.drivers.attach(&driven);
        if let Some(supervisor) = cluster.supervisor() {
            supervisor.cluster.get_or_init(|| Rc::downgrade(&driven));
            clock::spawn(cluster.clone().take_notices());
        }
        for node in &cluster.nodes {
            cluster.monitor(node.id);
            for listener in Listener::ALL {
                clock::spawn(cluster.clone().accept(node.id, listener));
            }
        }
        cluster.drivers.all().for_each(|(_, driver)| driver.use_proxy_of(&(cluster.clone() as _)));
        cluster.configure_share_groups();
        Ok(cluster)
    }

    /// Runs the plan while it supervises the brokers, and saves their files into the run's folder, if there is one.
    pub(crate) async fn run(
        self: &Rc<Self>,
        program: Option<Rc<dyn external::Program>>,
        how: &How<'_>,
    ) -> Result<Trial, ClusterError> {
        // The run polls every client's sockets, and tokio's budget would starve the last ones.
        let run = tokio::task::unconstrained(external::run_phases(
            external::Attached::Real(self.clone()),
            program,
            &self.plan,
            how,
        ));
        let mut trial = tokio::select! {
            biased;
            ended = run => ended?,
            why = self.supervise() => return Err(why),
        };
        if how.coverage {
            self.add_marks(&mut trial);
        }
        // A run that has ended before any fault could begin has failed to start its cluster.
        if !self.may_have_had_faults() {
            let why = trial.violations.first().map_or("the cluster is not up", |violation| &violation.detail);
            let why = self.view.borrow().refusal.clone().unwrap_or(why.to_owned());
            return Err(ClusterError::NotUp { why, quote: self.nodes[0].last_words() });
        }
        if let Some(folder) = how.folder {
            self.save_broker_files(folder)?;
        }
        if let Some(error) = self.drivers.unconnected() {
            return Err(error.into());
        }
        // The output of simulated drivers is on the run's time line.
        if let Some(folder) = how.folder
            && self.hosts.is_none()
        {
            for path in self.drivers.files() {
                fs::copy(&path, folder.path().join(path.file_name().unwrap_or_default())).map_err(at(&path))?;
            }
        }
        self.release().iter().for_each(|release| release.archive_classes(&self.nodes[0]));
        Ok(trial)
    }

    /// Saves each broker's log and its settings without secrets, and what else the brokers have left of the run.
    fn save_broker_files(&self, folder: &RunFolder) -> Result<(), ClusterError> {
        let has_secret = |line: &str| {
            line.split_once('=').is_some_and(|(name, value)| tribunal_server::settings::may_be_secret(name, value))
        };
        for node in &self.nodes {
            let log = fs::read(node.log()).unwrap_or_default();
            folder.write_bytes(&format!("broker-{}.log", node.id.0), &log)?;
            let settings = fs::read_to_string(node.config()).unwrap_or_default();
            let public = String::from_iter(settings.split_inclusive('\n').filter(|line| !has_secret(line)));
            folder.write_text(&format!("broker-{}.properties", node.id.0), &public)?;
        }
        let has_share_fetches = self.shares.borrow().last_fetch.is_some();
        if has_share_fetches {
            folder.write_share_deliveries(&self.share_deliveries(self.facts.borrow().zero))?;
        }
        self.brokers.write_homes(folder)?;
        if let Some(hosts) = &self.hosts {
            folder.write_text(FILE_LIST, &hosts.file_list.borrow())?;
        }
        Ok(())
    }

    /// Until then, a broker that does not come up shows a wrong setting, and no bug.
    fn may_have_had_faults(&self) -> bool {
        self.facts.borrow().names.is_some()
            || self.plan.faults.iter().any(|fault| matches!(fault.trigger, Trigger::Start(_)))
    }

    pub(super) fn supervisor(&self) -> Option<&Rc<Supervisor>> {
        self.hosts.as_ref().map(|hosts| &hosts.run_loop.supervisor)
    }

    /// Whether our clients can talk to a broker. They need its API versions.
    pub(super) fn is_reachable(&self, broker: NodeId) -> bool {
        self.node(broker).is_some_and(|node| node.started().is_some() && node.versions.borrow().is_some())
    }

    /// Notices processes that end or never get ready. Returns the reason if the run cannot go on.
    async fn supervise(&self) -> ClusterError {
        let within = if let Kind::Adapter(adapter) = &self.brokers.kind { adapter.ready_within } else { READY_WITHIN };
        loop {
            clock::sleep(TICK).await;
            let is_open = self.may_have_had_faults();
            if let Some(why) =
                self.supervisor().and_then(|all| all.limit()).filter(|_| self.facts.borrow().names.is_none())
            {
                return ClusterError::Limit(why);
            }
            for node in &self.nodes {
                let (id, mut slot) = (node.id.0, node.running.borrow_mut());
                let Some(running) = slot.as_mut() else { continue };
                let mut unexplained = None;
                match running.process.status() {
                    Some(status) if !is_open => {
                        return ClusterError::EndedEarly { broker: id, status, quote: node.last_words() };
                    }
                    // Only a fault with `mid_step` kills a simulated process unasked.
                    Some(status) if node.is_simulated() && status.signal() == Some(Signal::KILL.as_raw()) => {}
                    // A JVM that obeys SIGTERM ends with 143.
                    Some(status) if running.process.is_stopping() && matches!(status.code(), Some(0 | 143)) => {}
                    Some(status) if running.process.simulated().is_some_and(|own| own.has_faulty_disk()) => {
                        self.facts
                            .borrow_mut()
                            .notes
                            .push(format!("b{id} stopped after a fault of its disk ({status})"));
                    }
                    Some(_) if log_dirs::have_all_failed(&node.data_path()) => self
                        .facts
                        .borrow_mut()
                        .notes
                        .push(format!("broker {id} stopped, because all its log directories had failed")),
                    Some(status) if !running.process.is_stopping() => unexplained = Some(status),
                    Some(_) => {}
                    None if self.checks.borrow().awaits_shutdown(node.id) => continue,
                    None if running.process.is_overdue() => {
                        self.facts
                            .borrow_mut()
                            .notes
                            .push(format!("b{id} did not shut down within {STOPS_WITHIN:?} and was killed"));
                    }
                    None if !is_open
                        && clock::since(running.started) > within
                        && !self.facts.borrow().serving.contains(&node.id) =>
                    {
                        return ClusterError::NotReady { broker: id, limit: within, quote: node.last_words() };
                    }
                    None => continue,
                }
                drop(slot);
                unexplained.into_iter().for_each(|status| self.report_exit(node, status));
                self.kill(node);
                self.tell(node.id, News::Exited);
            }
            if let Some(why) = self.failure.take() {
                return ClusterError::Reported(why);
            }
        }
    }

    fn report_exit(&self, node: &Node, status: ExitStatus) {
        let (id, cause) = (node.id.0, self.cause_of_exit(node).unwrap_or_else(|| node.last_words()));
        let (facts, view) = (&mut *self.facts.borrow_mut(), &mut *self.view.borrow_mut());
        facts.findings.push((Property::NoNeedlessStop, None, format!("b{id} has ended by itself ({status}){cause}")));
        // The run would otherwise start it hundreds of times while it waits for the cluster to recover.
        let served = facts.epochs.get(&node.id).copied();
        if view.exited.insert(node.id, served) == Some(served) {
            facts.cannot_start = Some(node.id);
        }
    }

    /// The broker with this id. `None` for a client.
    pub(super) fn node(&self, id: NodeId) -> Option<&Node> {
        self.nodes.get(id.index().checked_sub(1)?)
    }

    pub(super) fn is_dedicated(&self, id: NodeId) -> bool {
        self.plan.cluster.dedicated_ids().contains(&id.0)
    }

    /// `controller.quorum.voters`, through the proxy.
    pub(super) fn voters(&self) -> String {
        super::kafka::controllers(self, self.plan.cluster.controller_ids(), |id, address| format!("{}@{address}", id.0))
    }

    pub(super) fn tell(&self, node: NodeId, news: News) {
        self.facts.borrow_mut().tell(node, news);
    }

    pub(super) fn wake(&self) {
        self.facts.borrow().wake();
    }

    /// Counts cases of a property that the cluster checks itself.
    pub(super) fn count(&self, property: Property, cases: u64, what: &'static str) {
        self.facts.borrow_mut().checked.entry(property).or_insert((0, what)).0 += cases;
    }

    fn start(&self, node: &Node) -> Result<(), StartError> {
        self.kill(node);
        let (mut launch, path) = (self.command(node)?, node.log());
        let log = fs::File::options().create(true).append(true).open(&path).map_err(at(&path))?;
        let log_start = log.metadata().map_err(at(&path))?.len();
        let spawned = if let Some(hosts) = &self.hosts {
            // An adapter's command may name files of the working folder, as in real time.
            if !self.brokers.is_adapter() {
                launch.command.current_dir(node.visible(&node.folder));
            }
            launch.host = Some(hosts.of(node));
            let spawned = hosts.run_loop.supervisor.programs.spawn(&launch, Some(log));
            spawned.map(|process| (None, Process::of_simulated(process)))
        } else {
            launch.command.stdin(Stdio::null()).stdout(log.try_clone().map_err(at(&path))?).stderr(log);
            node.note_synced();
            Process::spawn(&mut launch.command).and_then(|process| Ok((Some(Watchdog::of_process(&process)?), process)))
        };
        let (_watchdog, process) =
            spawned.map_err(|error| StartError::NotRun { program: launch.command.get_program().into(), error })?;
        let min_segment = match self.release().map(|release| release.number) {
            Some(number) if number >= (4, 1) => None,
            Some((3, _)) => Some(14),
            _ => (!self.brokers.are_ours()).then_some(tribunal_service::scenario::MIN_SEGMENT),
        };
        node.running.replace(Some(Running { _watchdog, process, started: clock::now(), log_start, min_segment }));
        if let Kind::Kafka(_, Some(new)) = &self.brokers.kind
            && self.is_upgrading.get()
        {
            self.facts.borrow_mut().notes.push(format!("b{} restarted on Kafka {}", node.id.0, new.version));
        }
        self.count(Property::NoNeedlessStop, 1, "process");
        Ok(())
    }

    fn kill(&self, node: &Node) {
        self.read_last_log_lines(node);
        node.running.take();
        // This also takes back a crash that was still to come.
        self.supervisor().iter().for_each(|all| all.apply(Fault::Crash { node: node.id }));
        self.facts.borrow_mut().serving.remove(&node.id);
    }

    pub(super) fn signal(&self, node: &Node, signal: Signal) {
        let Some(running) = &mut *node.running.borrow_mut() else { return };
        running.process.signal(signal);
        if signal == Signal::TERM {
            running.process.expect_end(STOPS_WITHIN);
            self.facts.borrow_mut().serving.remove(&node.id);
        }
    }

    fn obey(&self, order: Order) -> Result<(), ClusterError> {
        match order {
            Order::Start(id) if let Some(node) = self.node(id) => self.start(node)?,
            Order::ShutDown(id) if let Some(node) = self.node(id) => {
                self.signal(node, Signal::TERM);
                // Its partitions may have new leaders before the next poll of its process.
                self.see_process(node);
            }
            Order::Send(id, version, body) if let Some(node) = self.node(id) => {
                clock::spawn(tribunal_hosts::caller::request(node.proxy(Listener::Client), version, *body));
            }
            Order::FailLogDir(id, fault, what) if let Some(node) = self.node(id) => {
                let note = self.changed_disk(node, log_dirs::fail(&node.data(), id, fault, &what))?;
                self.facts.borrow_mut().notes.push(note);
            }
            Order::RepairLogDir(id, fault) if let Some(node) = self.node(id) => {
                log_dirs::repair(&node.data(), fault).map_err(at(&node.data()))?
            }
            Order::ChangeVoter(id, change) if let Some(node) = self.node(id) => self.change_voter(node, change)?,
            Order::SetQuotas(client, limits) => self.order_change(Change::Quotas(client, limits)),
            Order::UpgradeFeatures(features) => self.order_change(Change::Features(features)),
            Order::ChangeVoter(..)
            | Order::FailLogDir(..)
            | Order::RepairLogDir(..)
            | Order::Start(_)
            | Order::ShutDown(_)
            | Order::HoldWrites(..)
            | Order::Send(..) => {}
            Order::Upgrade => self.is_upgrading.set(true),
            Order::Recheck => self.changed.notify_waiters(),
            Order::Examine => {
                self.facts.borrow_mut().notes.extend(self.drivers.notes());
                self.examine_changes();
                self.examine_shares();
                self.examine_brokers();
                let running: Vec<&Node> = self.nodes.iter().filter(|node| node.started().is_some()).collect();
                running.iter().for_each(|node| self.kill(node));
                self.list_files();
                self.compare_logs(&running)?;
            }
            Order::Fault(fault) => match fault {
                Fault::Crash { node } if let Some(node) = self.node(node) => self.kill(node),
                Fault::Pause { node } if let Some(node) = self.node(node) => self.signal(node, Signal::STOP),
                Fault::Resume { node } if let Some(node) = self.node(node) => self.signal(node, Signal::CONT),
                Fault::Pause { node } if let Some(driver) = self.drivers.get(node) => driver.signal(Signal::STOP),
                Fault::Resume { node } if let Some(driver) = self.drivers.get(node) => driver.signal(Signal::CONT),
                Fault::PowerLoss { node } if let Some(node) = self.node(node).filter(|node| node.is_simulated()) => {
                    self.kill(node);
                    self.supervisor().iter().for_each(|all| all.apply(fault));
                }
                Fault::PowerLoss { node } if let Some(node) = self.node(node) => {
                    self.kill(node);
                    self.checks.borrow_mut().see_disk_loss();
                    node.lose_tails(&self.plan).map_err(at(&node.data()))?;
                }
                Fault::DiskWipe { node, .. } if let Some(node) = self.node(node) => {
                    self.checks.borrow_mut().see_disk_loss();
                    self.changed_disk(node, node.wipe())?
                }
                fault => {
                    self.links.borrow_mut().apply(fault);
                    self.supervisor().iter().for_each(|all| all.apply(fault));
                }
            },
        }
        Ok(())
    }
}

impl DrivenCluster for Cluster {
    fn plan(&self) -> &Plan {
        &self.plan
    }

    fn fail(&self, why: ClusterFailure) {
        self.failure.borrow_mut().get_or_insert(why);
    }

    fn bootstrap_servers(&self) -> String {
        let brokers = self.nodes.iter().take(self.plan.cluster.brokers as usize);
        Vec::from_iter(brokers.map(|node| node.advertised(Listener::Client))).join(",")
    }
}

impl external::Attachment for Cluster {
    fn capabilities(&self) -> Capabilities {
        self.brokers.capabilities()
    }

    fn facts(&self) -> &RefCell<Facts> {
        &self.facts
    }

    fn requests(&self) -> Rc<RefCell<Armed>> {
        self.armed.clone()
    }

    fn client_id(&self, node: NodeId) -> Option<Str> {
        Some(external::client_id(node))
    }

    fn drive(&self, node: NodeId, incarnation: u32, duty: Option<Rc<Duty>>) -> Option<App> {
        let workload = self.drivers.get(node)?.workload(incarnation, duty).map_err(|why| self.fail(why.into())).ok()?;
        // Record numbers that begin again tell the checks of a new producer.
        Some(App::machine(workload, 0))
    }

    fn process_control(&self) -> Option<Rc<dyn ProcessControl>> {
        Some(self.supervisor()?.clone())
    }

    fn library_evidence(&self) -> external::LibraryEvidence {
        let mut evidence = self.drivers.evidence();
        evidence.violated.extend(self.shares.borrow().violated.iter().map(|(property, _)| *property));
        evidence
    }
}

impl external::RealCluster for Cluster {
    fn perform(&self, order: Order) {
        self.obey(order).unwrap_or_else(|why| self.fail(why.into()));
    }

    fn safer_paths(&self) -> Vec<SaferPath> {
        self.nodes.iter().filter(|_| self.brokers.are_ours()).flat_map(Node::safer_paths).collect()
    }

    fn last_deletion(&self) -> Option<Time> {
        self.last_deletion.get()
    }

    fn external_checks(&self) -> Option<Rc<RefCell<external::ExternalChecks>>> {
        Some(self.checks.clone())
    }

    fn adapt(&self, broker: NodeId, version: &mut i16, body: &mut RequestBody) {
        let Some(node) = self.node(broker) else { return };
        match node.versions.borrow().as_ref().map_or(Ok(*version), |versions| versions.choose(body.api_key(), *version))
        {
            Ok(chosen) => *version = chosen,
            Err(why) => self.fail(why.into()),
        }
        let RequestBody::CreateTopics(request) = body else { return };
        let least = node.running.borrow().as_ref().and_then(|running| running.min_segment);
        for topic in &mut request.topics {
            tribunal_service::scenario::use_segment_bytes(topic, least);
            if self.facts.borrow().names.is_none() {
                external::place(topic, &self.placement);
            }
        }
    }

    fn poll_driver(&self, node: NodeId, cx: &mut Context<'_>) -> Option<TimerId> {
        self.drivers.get(node)?.poll(cx)
    }

    fn files(&self, broker: NodeId) -> Vec<(String, u64)> {
        let Some((hosts, node)) = self.hosts.as_ref().zip(self.node(broker)) else { return Vec::new() };
        let all = hosts.with(node, |processes, host| processes.disk_files(host));
        all.into_iter().map(|(name, length, _)| (name, length)).collect()
    }

    fn read_file(&self, broker: NodeId, name: &str) -> Option<Vec<u8>> {
        Programs::before_file_access(broker);
        fs::read(self.node(broker)?.disk().join(name)).ok()
    }

    fn files_digest(&self) -> Option<u64> {
        self.hosts.as_ref().map(|hosts| stable_hash(&*hosts.file_list.borrow()))
    }

    fn connect_from(&self, client: NodeId, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>> {
        match self.this.upgrade().filter(|_| self.hosts.is_some()) {
            Some(cluster) => Box::pin(cluster.connect_client(client, broker)),
            None => self.connect(broker),
        }
    }

    fn now(&self) -> Duration {
        match self.hosts.as_ref().zip(clock::time_of(clock::now())) {
            Some((hosts, elapsed)) => Duration::from_nanos(hosts.config.epoch.0 + elapsed.0),
            None => tribunal_hosts::clock::wall_time(),
        }
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        Box::pin(clock::sleep(duration))
    }

    fn connect(&self, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>> {
        let node = self.node(broker).filter(|_| self.is_reachable(broker));
        let connector = self.program.as_ref().map(|program| program.security.connector()).unwrap_or_default();
        connections::connect(node.map(|node| node.proxy(Listener::Client)), connector)
    }
}
