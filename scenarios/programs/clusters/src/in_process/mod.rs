//! Our brokers as threads of this process. They report their internals, and need no proxy: faults are hooks of the server.

mod orders;
mod requests;

use std::cell::{Cell, RefCell};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

use tokio::time::sleep;
use tribunal_common::{Obs, SaferPath, TopicIdPartition};
use tribunal_contract::{NodeId, SortedSet, StableSort, Time};
use tribunal_language::{Plan, Trigger};
use tribunal_protocol::{RequestBody, Str, Uuid};
use tribunal_reports::REAL_BROKERS;
use tribunal_security::Connector;
use tribunal_server::faults::{INTERNAL_CLIENT, Logged, Network, RequestLog};
use tribunal_server::recording::Recording;
use tribunal_server::{Answered, Cluster, Report, View};
use tribunal_service::broker_reports;
use tribunal_service::broker_reports::Reports;
use tribunal_service::cluster::{ServedCluster, Views};
use tribunal_service::real_time::{Running, StartedCluster};
use tribunal_service::run::context::Context;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::capabilities::Capabilities;
use tribunal_world::external;
use tribunal_world::external::{Attachment, ExternalChecks, Facts, News, Offsets, Order, RealCluster};
use tribunal_world::hosted::{Local, Socket};
use tribunal_world::requests::Armed;
use tribunal_world::run::How;

use crate::connections;

/// The time in which brokers take up the partitions of new topics.
const TAKEN_UP_WITHIN: Duration = Duration::from_secs(10);
const OFFSETS_POLL: Duration = Duration::from_millis(50);

pub(crate) struct InProcess {
    /// `None` once the brokers have ended.
    cluster: RefCell<Option<Cluster>>,
    network: Arc<Network>,
    /// The machines of the brokers, which outlive them.
    hosts: Vec<Arc<tribunal_server::faults::Host>>,
    /// The id and address of each broker. Its node is its place, from 1.
    members: Vec<(i32, SocketAddr)>,
    /// Whether other processes have brokers of the cluster, so that ids and nodes differ.
    is_part: bool,
    reports: Receiver<Report>,
    /// The time between two looks at the reports. Waking the run for each would cost the brokers a system call.
    poll: Duration,
    facts: RefCell<Facts>,
    /// `None` without a scenario file, which would say how long brokers may take.
    bounds: Option<Rc<RefCell<ExternalChecks>>>,
    removed: RefCell<SortedSet<Uuid>>,
    armed: Rc<RefCell<Armed>>,
    machines: RefCell<orders::Machines>,
    requests: RefCell<requests::Requests>,
    keeps_data: Cell<bool>,
    killed: RefCell<Vec<i32>>,
}

impl InProcess {
    pub(crate) fn new(cluster: Cluster, reports: Reports, scenario: &LiveScenario) -> Rc<InProcess> {
        let ((early, reports), members) = (reports.take(), Vec::from_iter(cluster.addresses()));
        let has_triggers = scenario.plan.faults.iter().any(|fault| matches!(fault.trigger, Trigger::When(_)));
        let (removed, armed, machines, requests, keeps_data, killed) = Default::default();
        let brokers = InProcess {
            network: cluster.network().clone(),
            hosts: members.iter().filter_map(|(id, _)| cluster.host(*id).cloned()).collect(),
            is_part: cluster.voters() > members.len() || members.iter().zip(1..).any(|((id, _), node)| *id != node),
            bounds: scenario.places.as_ref().map(|_| Rc::new(ExternalChecks::new(&scenario.plan, &[]).into())),
            cluster: RefCell::new(Some(cluster)),
            poll: Duration::from_millis(if has_triggers { 1 } else { 5 }),
            facts: RefCell::new(Facts {
                is_prepared: true,
                notes: vec![format!("{REAL_BROKERS}ours, in one process")],
                ..Facts::default()
            }),
            members,
            reports,
            removed,
            armed,
            machines,
            requests,
            keeps_data,
            killed,
        };
        early.into_iter().for_each(|report| brokers.hear(report));
        Rc::new(brokers)
    }

    fn broker(&self, node: NodeId) -> Option<(i32, SocketAddr)> {
        self.members.get(node.index().checked_sub(1)?).copied()
    }

    fn node(&self, broker: i32) -> Option<NodeId> {
        self.members.iter().zip(1..).find(|((id, _), _)| *id == broker).map(|(_, node)| NodeId(node))
    }

    fn is_up(&self, broker: i32) -> bool {
        self.cluster.borrow().as_ref().is_some_and(|cluster| cluster.is_up(broker))
    }

    fn hear(&self, report: Report) {
        let facts = &mut *self.facts.borrow_mut();
        broker_reports::tell(report, |broker, mut news| {
            let node = self.node(broker).unwrap_or(NodeId(0));
            match &mut news {
                // A broker that lags behind names a topic that is gone.
                News::Named(topic, name) if !self.removed.borrow().contains(topic) => {
                    _ = facts.topics.insert(name.clone(), *topic)
                }
                News::Ended { .. } => _ = facts.controller.take_if(|(_, active)| *active == node),
                News::Observed(Obs::ControllerActive { epoch }) => {
                    facts.controller = facts.controller.max(Some((*epoch, node)))
                }
                News::Observed(Obs::BrokerRegistered { broker, epoch, .. }) if let Some(node) = self.node(*broker) => {
                    facts.epochs.entry(node).and_modify(|known| *known = (*known).max(*epoch)).or_insert(*epoch);
                }
                News::Observed(Obs::TopicRemoved { topic, .. }) => {
                    self.removed.borrow_mut().insert(*topic);
                    facts.topics.retain(|_, id| id != topic);
                }
                // Faults can reach only the brokers of this process.
                News::Observed(Obs::PartitionCommitted { state, .. }) if self.is_part => {
                    let own = |id: &i32| Some(self.node(*id)?.0 as i32);
                    state.leader = own(&state.leader).unwrap_or(-1);
                    for ids in [&mut state.replicas, &mut state.isr, &mut state.elr] {
                        *ids = ids.iter().filter_map(own).collect();
                    }
                }
                _ => {}
            }
            facts.news.push((node, news));
        });
    }

    /// Takes the reports that are there. Those that come meanwhile must not keep the run from its other work.
    fn drain(&self) {
        self.reports.try_iter().take(broker_reports::WAITING).for_each(|report| self.hear(report));
    }

    /// Waits until every replica has its role, so that no event of the start counts for the scenario.
    async fn await_replicas(&self) {
        let until = Instant::now() + TAKEN_UP_WITHIN;
        let is_settled = |view: &View, first: &View| {
            let partitions = || view.topics.values().flat_map(|topic| &topic.partitions);
            view.topics == first.topics
                && view.replicas.len() >= partitions().filter(|one| one.replicas.contains(&view.broker)).count()
                && view.replicas.iter().filter(|one| one.leads).count()
                    >= partitions().filter(|one| one.leader == view.broker).count()
        };
        loop {
            let views = self.views(TAKEN_UP_WITHIN).await;
            if views.iter().all(|view| is_settled(view, &views[0])) || Instant::now() >= until {
                return self.drain();
            }
            sleep(Duration::from_millis(1)).await;
        }
    }

    async fn poll_offsets(&self) -> ! {
        loop {
            sleep(OFFSETS_POLL).await;
            if !self.facts.borrow().wants_offsets {
                continue;
            }
            let asked = Time(tribunal_hosts::clock::wall_time().as_nanos() as u64);
            let mut views = self.views(OFFSETS_POLL * 20).await;
            // A leader that is cut off does not know that it has been replaced.
            views.stable_sort_by_key(|view| view.metadata_offset);
            for (view, led) in
                views.iter().flat_map(|view| view.replicas.iter().filter(|one| one.leads).map(move |one| (view, one)))
            {
                let Some(topic) = view.topics.get(&led.topic) else { continue };
                let offsets = Offsets {
                    start: led.start,
                    stable: led.high_watermark,
                    high_watermark: led.high_watermark,
                    end: led.end,
                    asked,
                };
                self.facts
                    .borrow_mut()
                    .offsets
                    .insert(TopicIdPartition { topic: topic.id, partition: led.partition }, offsets);
            }
        }
    }

    async fn poll_brokers(&self, program: &Context) -> ! {
        loop {
            self.collect();
            self.supervise(program);
            if !self.facts.borrow().news.is_empty() {
                self.facts.borrow().wake();
            }
            sleep(self.poll).await;
        }
    }
}

impl Attachment for InProcess {
    fn capabilities(&self) -> Capabilities {
        Capabilities::IN_PROCESS
    }

    fn collect(&self) {
        self.drain();
        self.collect_requests();
    }

    fn client_id(&self, node: NodeId) -> Option<Str> {
        let facts = self.facts.borrow();
        let names = facts.names.as_ref().filter(|_| facts.clients.contains(&node));
        Some(names.map_or(INTERNAL_CLIENT.into(), |names| names.of_node(node).into()))
    }

    fn facts(&self) -> &RefCell<Facts> {
        &self.facts
    }

    fn requests(&self) -> Rc<RefCell<Armed>> {
        self.armed.clone()
    }
}

impl RealCluster for InProcess {
    fn perform(&self, order: Order) {
        self.obey(order);
    }

    fn safer_paths(&self) -> Vec<SaferPath> {
        self.hosts.iter().flat_map(|host| host.marks()).filter_map(SaferPath::from_site).collect()
    }

    fn external_checks(&self) -> Option<Rc<RefCell<ExternalChecks>>> {
        self.bounds.clone()
    }

    /// They have every version of our clients.
    fn adapt(&self, _: NodeId, _: &mut i16, _: &mut RequestBody) {}

    fn now(&self) -> Duration {
        tribunal_hosts::clock::wall_time()
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        Box::pin(sleep(duration))
    }

    fn connect(&self, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>> {
        connections::connect(
            self.broker(broker).filter(|(id, _)| self.is_up(*id)).map(|(_, address)| address),
            Connector::installed().clone(),
        )
    }
}

impl StartedCluster for InProcess {
    fn run<'r>(self: Rc<Self>, program: Rc<Context>, plan: &'r Plan, how: &'r How<'r>) -> Running<'r> {
        let (polled, watched, context) = (self.clone(), self.clone(), program.clone());
        tokio::task::spawn_local(async move { polled.poll_offsets().await });
        tokio::task::spawn_local(async move { watched.poll_brokers(&context).await });
        Box::pin(async move {
            if program.scenario.serving.is_checked {
                self.await_replicas().await;
            }
            let phases = external::run_phases(external::Attached::Real(self), Some(program), plan, how);
            Ok(tokio::task::unconstrained(phases).await?)
        })
    }
}

impl ServedCluster for InProcess {
    fn brokers(&self) -> Vec<(i32, SocketAddr, bool)> {
        self.members.iter().map(|&(id, address)| (id, address, self.is_up(id))).collect()
    }

    fn bootstrap(&self) -> String {
        self.cluster.borrow().as_ref().map(Cluster::bootstrap).unwrap_or_default()
    }

    fn views(&self, within: Duration) -> Views {
        match &*self.cluster.borrow() {
            Some(cluster) => Box::pin(cluster.look(within)),
            None => Box::pin(async { Vec::new() }),
        }
    }

    fn log(&self) -> Arc<RequestLog> {
        self.network.log().clone()
    }

    fn requests_answered(&self) -> Vec<Answered> {
        self.network.traffic().answered(Instant::now())
    }

    fn held(&self, ticket: u64) -> Option<Logged> {
        Some(self.requests.borrow().held.get(&ticket)?.request.clone())
    }

    fn has_client(&self, id: &str) -> bool {
        !self.network.never_heard(id)
    }

    fn with_recording(&self, read: &mut dyn FnMut(&Recording)) {
        self.cluster.borrow().iter().filter_map(Cluster::recording).for_each(read);
    }

    fn keep_data(&self) {
        self.keeps_data.set(true);
    }

    fn killed(&self) -> Vec<i32> {
        self.killed.take()
    }
}
