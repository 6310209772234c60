//! Runs with brokers or programs outside the kernel, in real or simulated time. `tribunal-clusters` has their side.
//!
//! Clients, phases, faults and checks stay on the kernel, which follows the wall clock. Each broker has a node there that stands
//! for it: the node's faults become [`Order`]s, and what the cluster sees of the broker becomes the node's observations.

mod drivers;
mod processes;
mod program;
mod schemas;
mod support;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::rc::Rc;
use std::task::{Context, Waker};
use std::time::Duration;

use tribunal_common::{Obs, SaferPath, TopicIdPartition};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Time, TimerId};
use tribunal_language::Plan;
use tribunal_model::libraries::Outage;
use tribunal_model::{AppEvent, ExcuseUses, Names, Property};
use tribunal_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use tribunal_protocol::{Message, RequestBody, Str, Uuid};
use tribunal_reports::ReportError;
use tribunal_sim::Fault;

use crate::capabilities::Capabilities;
use crate::hosted::{Host, Hub, Listener, Local, Simulator, Socket};
use crate::phases::Run;
use crate::requests::Armed;
use crate::run::{How, Trial};
use crate::{App, Duty, Extras};

pub use self::drivers::{DrivenClient, LibraryIncident, Work, driven_clients, driver_refusal};
pub use self::processes::{HostChange, Nodes, ProcessControl, Processes, SharedLinks};
pub use self::program::{Program, Serving, aimed_at_app};
pub use self::schemas::{LoadedSchema, SchemaError};
pub(crate) use self::support::{is_checked, is_observed, notes};
pub use crate::apps::calls::{ClientCall, Content};
pub use crate::apps::seeks::Seeks;
pub use crate::checks::client_errors::SeenError;
pub use crate::checks::examination::running::RunningReplica;
pub use crate::checks::external::{ExternalChecks, ProcessState};
pub use crate::checks::reported::{OF_ANY_PROGRAM, RecordedChecks, WireClients};
pub use crate::phases::{Control, InjectError};
pub use tribunal_explain::evidence::LibraryEvidence;
pub use tribunal_explain::evidence::LibraryMessages;
pub use tribunal_explain::evidence::{AppChange, Signal};

/// The name of the node that stands for the clients of a user's program.
pub const FOREIGN: &str = "foreign clients";

/// The `client.id` of a workload's client on brokers in other processes. Quotas name the client by it.
pub fn client_id(node: NodeId) -> Str {
    format!("tribunal-node-{}", node.0).into()
}

/// What a run asks of a real cluster.
#[derive(Debug)]
pub enum Order {
    /// Start a broker's process.
    Start(NodeId),
    /// Let it leave by controlled shutdown.
    ShutDown(NodeId),
    /// Whether a broker's appends wait for its stalled or slow disk. The host of a simulated process does this by itself.
    HoldWrites(NodeId, bool),
    /// A rolling restart begins.
    Upgrade,
    /// Inject a fault, or end one.
    Fault(Fault),
    /// Send a request to a broker, and ignore the response.
    Send(NodeId, i16, Box<RequestBody>),
    /// Fail a log directory of a broker, for the fault with this index in the plan.
    FailLogDir(NodeId, usize, tribunal_language::FailLogDir),
    /// Let the broker's next process find that directory repaired.
    RepairLogDir(NodeId, usize),
    /// Change the voters, after the changes that were ordered before. A controller that is replaced has ended.
    ChangeVoter(NodeId, tribunal_language::VoterChange),
    /// Change feature levels, after the changes that were ordered before.
    UpgradeFeatures(tribunal_language::Features),
    /// Give a `client.id` these quotas and no others, after the changes that were ordered before.
    SetQuotas(Str, tribunal_language::QuotaLimits),
    /// Held requests may have been released.
    Recheck,
    /// End the brokers, and add what their files show to [`Facts::findings`].
    Examine,
}

/// What a cluster has seen of a broker.
#[derive(Debug)]
pub enum News {
    /// Something that its responses show.
    Observed(Obs),
    /// It has acknowledged records to a client.
    Acknowledged {
        /// Their partition.
        partition: TopicIdPartition,
        /// Their offsets.
        offsets: std::ops::Range<i64>,
        /// Whether the request had `acks=all`.
        all: bool,
    },
    /// A topic has this name.
    Named(Uuid, Str),
    /// Its process has started. Only brokers that report their internals say so.
    Started {
        /// Whether its disk has no metadata.
        is_new: bool,
    },
    /// Its process has made its last observation. Only brokers that report their internals say so.
    Ended {
        /// Whether unsynced data may be gone.
        power_lost: bool,
    },
    /// Its process has ended by itself.
    Exited,
}

/// The offsets of a partition, as its leader last gave them.
#[derive(Clone, Copy, Debug, Default)]
pub struct Offsets {
    /// The log start offset.
    pub start: i64,
    /// The last stable offset.
    pub stable: i64,
    /// The high watermark.
    pub high_watermark: i64,
    /// The log end offset.
    pub end: i64,
    /// The time at which they were asked for.
    pub asked: Time,
}

/// What a run and its cluster tell each other.
#[derive(Debug, Default)]
pub struct Facts {
    /// The brokers whose present process has served a request.
    pub serving: BTreeSet<NodeId>,
    /// The number of each broker's processes that have served.
    pub epochs: BTreeMap<NodeId, i64>,
    /// The newest quorum epoch, and its leader.
    pub controller: Option<(i32, NodeId)>,
    /// The voters that this leader last listed.
    pub voters: BTreeSet<NodeId>,
    /// The number of the changes of voters, feature levels and group settings that Kafka has not confirmed yet.
    pub pending_changes: usize,
    /// A sentence for each that it has refused.
    pub refused_changes: Vec<String>,
    /// The topics that exist.
    pub topics: BTreeMap<Str, Uuid>,
    /// The offsets of the partitions that have a leader.
    pub offsets: BTreeMap<TopicIdPartition, Offsets>,
    /// The transactional ids that clients have used.
    pub transactional: BTreeSet<Str>,
    /// Whether the brokers serve the topics of the plan before the run starts.
    pub is_prepared: bool,
    /// Whether the run waits for `offsets`.
    pub wants_offsets: bool,
    /// What the run has not heard yet, with causes before their effects.
    pub news: Vec<(NodeId, News)>,
    /// The violations that the cluster has found itself.
    pub findings: Vec<(Property, Option<TopicIdPartition>, String)>,
    /// A broker that has ended by itself twice, and has not served in between.
    pub cannot_start: Option<NodeId>,
    /// The cases that its checks have excused since the run last asked.
    pub excused: ExcuseUses,
    /// The properties that only the cluster checks, each with its number of cases and what those are.
    pub checked: BTreeMap<Property, (u64, &'static str)>,
    /// The settings that faults have written into each broker's `server.properties`.
    pub properties: BTreeMap<NodeId, BTreeMap<String, String>>,
    /// Notes for the verdict.
    pub notes: Vec<String>,
    /// The names of the run's nodes. `None` until the workload begins.
    pub names: Option<Names>,
    /// What [`RealCluster::now`] showed when the workload began.
    pub zero: Time,
    /// The nodes of a user's clients: [`FOREIGN`], and each `client.id` that a fault names.
    pub guests: BTreeMap<String, NodeId>,
    /// The nodes of the workloads whose requests faults can select.
    pub clients: BTreeSet<NodeId>,
    /// The nodes of the clients that have a driver.
    pub driven: Vec<NodeId>,
    /// What the cluster offers them now, if brokers are stopped and nothing else is wrong.
    pub outage: Option<Outage>,
    /// The producers whose library promises no order.
    pub unordered: Vec<NodeId>,
    /// The calls of the driven client whose step is under way.
    pub calls: Vec<ClientCall>,
    /// The errors that its library has reported in that step.
    pub errors: Vec<SeenError>,
    /// The first messages of the library's errors that have no Kafka error code.
    pub library_messages: LibraryMessages,
    /// What its application has reported in that step.
    pub events: Vec<AppEvent>,
    /// The replaced clients and the long calls of all libraries.
    pub incidents: Vec<LibraryIncident>,
    /// The topics that each polled broker listed when it last served.
    pub listed: BTreeMap<NodeId, BTreeSet<Uuid>>,
    /// The names of the topics that a client has asked such brokers to delete.
    pub deleted: BTreeSet<Str>,
    /// Wakes the run.
    pub waker: Option<Waker>,
}

impl Facts {
    /// Wakes the run.
    pub fn wake(&self) {
        self.waker.iter().for_each(Waker::wake_by_ref);
    }

    /// Tells the run what was seen of a node.
    pub fn tell(&mut self, node: NodeId, news: News) {
        self.news.push((node, news));
        self.wake();
    }

    /// The name of a topic that exists.
    pub fn topic_name(&self, id: Uuid) -> Option<Str> {
        self.topics.iter().find(|(_, known)| **known == id).map(|(name, _)| name.clone())
    }

    /// A partition as a message names it: by the name of its topic, or without one by its id.
    pub fn partition(&self, name: &Str, id: Uuid, partition: i32) -> Option<TopicIdPartition> {
        Some(TopicIdPartition { topic: if name.is_empty() { id } else { *self.topics.get(name)? }, partition })
    }
}

/// What a run has outside its kernel: real brokers, or simulated processes.
pub trait Attachment {
    /// What the run can do.
    fn capabilities(&self) -> Capabilities;
    /// What it has seen.
    fn facts(&self) -> &RefCell<Facts>;
    /// The request faults of the run.
    fn requests(&self) -> Rc<RefCell<Armed>>;
    /// Adds to [`Facts::news`] whatever brokers have reported by now. The run calls it before a client sees a response.
    fn collect(&self) {}
    /// The `client.id` of a node's connections, in place of one that encodes the connection.
    fn client_id(&self, _node: NodeId) -> Option<Str> {
        None
    }
    /// The machine of a client that has a driver. A consumer without a group has no duty.
    fn drive(&self, _node: NodeId, _incarnation: u32, _duty: Option<Rc<Duty>>) -> Option<App> {
        None
    }
    /// Its simulated processes, if it has any.
    fn process_control(&self) -> Option<Rc<dyn ProcessControl>> {
        None
    }
    /// The Produce and EndTxn requests that its request log does not have, each with its response. They are kept from the first call on.
    fn take_writes(&self) -> Vec<(tribunal_protocol::RequestBody, tribunal_protocol::ResponseBody)> {
        Vec::new()
    }
    /// What the requests of client libraries say about their reports.
    fn library_evidence(&self) -> LibraryEvidence {
        LibraryEvidence::default()
    }
}

/// Passes what an attachment has seen on to the checks.
pub(crate) fn take_news(attachment: &dyn Attachment, kernel: &mut crate::faults::SimKernel) {
    attachment.collect();
    let (now, all) = (kernel.now(), std::mem::take(&mut attachment.facts().borrow_mut().news));
    for (node, news) in all {
        match news {
            News::Exited => kernel.report_exit(node),
            News::Observed(obs) if kernel.observer().keeps(&obs) => {
                kernel.report(node, &crate::Report { obs, client: None })
            }
            news => kernel.observer_mut().hear(now, node, news),
        }
    }
}

/// Real brokers.
pub trait RealCluster: Attachment {
    /// Performs an order without waiting for its effect.
    fn perform(&self, order: Order);
    /// Fits a request of our clients to a broker's release.
    fn adapt(&self, broker: NodeId, version: &mut i16, body: &mut RequestBody);
    /// The checks that it feeds from outside the brokers.
    fn external_checks(&self) -> Option<Rc<RefCell<ExternalChecks>>> {
        None
    }
    /// The paths on which its brokers were safer than Kafka.
    fn safer_paths(&self) -> Vec<SaferPath> {
        Vec::new()
    }
    /// The time at which DeleteRecords was last acknowledged, if the brokers do not report that themselves.
    fn last_deletion(&self) -> Option<Time> {
        None
    }
    /// The timer that the machine of a driven client gets when its driver has written something.
    fn poll_driver(&self, _node: NodeId, _cx: &mut Context<'_>) -> Option<TimerId> {
        None
    }
    /// The files of a broker that faults can corrupt, each with its length.
    fn files(&self, _broker: NodeId) -> Vec<(String, u64)> {
        Vec::new()
    }
    /// The contents of one of those.
    fn read_file(&self, _broker: NodeId, _name: &str) -> Option<Vec<u8>> {
        None
    }
    /// A hash of the brokers' files after [`Order::Examine`], if they repeat from the seed.
    fn files_digest(&self) -> Option<u64> {
        None
    }
    /// The run has reached the early end that was asked for.
    fn see_early_end(&self) {}
    /// Like [`RealCluster::connect`], for a cluster in which the client's links decide whether it can connect.
    fn connect_from(&self, _client: NodeId, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>> {
        self.connect(broker)
    }
    /// The time since the Unix epoch.
    fn now(&self) -> Duration;
    /// Waits.
    fn sleep(&self, duration: Duration) -> Local<()>;
    /// Connects one of our clients to a broker.
    fn connect(&self, broker: NodeId) -> Local<io::Result<Box<dyn Socket>>>;
}

impl Simulator for Rc<dyn RealCluster> {
    fn name(&self) -> &'static str {
        "a real cluster"
    }

    fn now(&self) -> Duration {
        RealCluster::now(&**self)
    }

    fn sleep(&self, duration: Duration) -> Local<()> {
        RealCluster::sleep(&**self, duration)
    }

    /// Nobody calls the kernel's nodes.
    fn listen(&self) -> Local<io::Result<Listener>> {
        Box::pin(std::future::pending())
    }

    fn connect(&self, host: String) -> Local<io::Result<Box<dyn Socket>>> {
        RealCluster::connect(&**self, NodeId(host.strip_prefix('b').and_then(|id| id.parse().ok()).unwrap_or(0)))
    }

    fn set_cut(&self, _: &str, _: &str, _: bool) {
        unreachable!("cuts arrive as orders")
    }

    fn loses_bytes(&self) -> bool {
        false
    }
}

/// What a run has outside its kernel, by the kind of its brokers.
pub enum Attached {
    /// Brokers in threads or processes.
    Real(Rc<dyn RealCluster>),
    /// Simulated processes beside our brokers, which are machines of the kernel.
    OnKernel(Rc<dyn Processes>),
}

/// Runs a plan. With a user's program, that decides when the run begins and ends.
///
/// # Errors
/// If the folder cannot be written.
pub async fn run_phases(
    attached: Attached,
    program: Option<Rc<dyn Program>>,
    plan: &Plan,
    how: &How<'_>,
) -> Result<Trial, ReportError> {
    let (attachment, hub, simulated): (Rc<dyn Attachment>, _, _) = match attached {
        Attached::Real(cluster) => (cluster.clone(), Some(Hub::of_cluster(cluster, program, plan)), None),
        Attached::OnKernel(processes) => (processes.clone(), None, Some((processes, program))),
    };
    let slot = hub.as_ref().map(|hub| hub.kernel.clone()).unwrap_or_default();
    attachment.process_control().iter().for_each(|control| control.use_links(SharedLinks(Rc::downgrade(&slot))));
    let mut hosts =
        Vec::from_iter(hub.iter().flat_map(|hub| hub.nodes().map(|node| Host::new(hub.clone(), node, None))));
    let mut folder = |_: &[_]| Ok(how.folder.cloned());
    let run = Run::with_processes(plan, how, &Extras::default(), hub.clone(), simulated);
    let mut phases = Box::pin(run.finish(&mut folder));
    let polls = std::future::poll_fn(|cx| {
        let Some(hub) = &hub else { return phases.as_mut().poll(cx) };
        attachment.facts().borrow_mut().waker = Some(cx.waker().clone());
        hub.catch_up(|| {
            let polled = phases.as_mut().poll(cx);
            hosts.iter_mut().for_each(|host| host.poll(cx));
            polled
        })
    });
    polls.await
}

/// The clock, the network and the disks of a simulated run of the plan.
pub fn kernel_config(plan: &Plan) -> tribunal_sim::Config {
    crate::build::kernel_config(plan, false)
}

/// The replicas of each partition in a simulated run of the plan. With them `broker 2` has the same role in every world.
pub fn placement(plan: &Plan) -> BTreeMap<(Str, i32), Vec<i32>> {
    crate::complete(Run::new(plan, &How::default(), &Extras::default(), None).placement())
}

/// The requests that create the plan's topics, with the replicas of `[cluster.assignment]` as far as one request can give them.
pub fn creatable_topics(plan: &Plan) -> Vec<CreatableTopic> {
    let mut topics = crate::build::admin_config(plan).topics;
    crate::apps::Placement::of(plan, &mut topics);
    topics
}

/// Gives a new topic the replicas of a [`placement`], if that has all its partitions.
pub fn place(topic: &mut CreatableTopic, placement: &BTreeMap<(Str, i32), Vec<i32>>) {
    let placed = (0..topic.num_partitions).map(|partition_index| {
        let broker_ids = placement.get(&(topic.name.clone(), partition_index))?.clone();
        Some(CreatableReplicaAssignment { partition_index, broker_ids })
    });
    if let Some(placed) = placed.collect::<Option<_>>().filter(|_| topic.assignments.is_empty()) {
        (topic.assignments, topic.num_partitions, topic.replication_factor) = (placed, -1, -1);
    }
}

/// The machine of a broker's node.
pub(crate) struct Representative(pub(crate) NodeId, pub(crate) Rc<dyn RealCluster>);

impl std::fmt::Debug for Representative {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the process of broker {}", self.0.0)
    }
}

impl Machine for Representative {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, _: Time, event: Event<Message, ()>, _: &mut D, _: &mut F) {
        if let Event::Start = event {
            self.1.perform(Order::Start(self.0));
        }
    }
}
