//! Runs whose brokers are child processes. `tribunal-live` has the processes and the proxy.
//!
//! Clients, phases, faults and checks stay on the kernel, which follows the wall clock. Each broker has a node there that stands
//! for it: the node's faults become [`Order`]s, and what the cluster sees of the broker becomes the node's observations.

mod support;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::task::Waker;

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{Disk, Effects, Event, Machine, NodeId, Time, TimerId};
use tribunal_language::plan::Plan;
use tribunal_model::{Names, Property};
use tribunal_protocol::{Message, RequestBody, Str, Uuid};
use tribunal_reports::ReportError;
use tribunal_sim::Fault;

pub use self::support::unsupported;
pub(crate) use self::support::{is_checked, is_observed, notes};
use crate::Extras;
pub use crate::checks::examination::running::RunningReplica;
pub use crate::checks::external::{ExternalChecks, ProcessState};
use crate::hosted::{Host, Hub, Simulator};
use crate::phases::Run;
use crate::requests::Armed;
use crate::run::{How, Trial};

/// The name of the node that stands for the clients of a user's program.
pub const FOREIGN: &str = "foreign clients";
/// Tells a broker's node that it has news.
pub(crate) const NEWS: TimerId = TimerId { class: tribunal_common::timers::WORKLOAD, index: 0 };

/// What a run asks of a real cluster.
#[derive(Debug)]
pub enum Order {
    /// Start a broker's process.
    Start(NodeId),
    /// Let it leave by controlled shutdown.
    ShutDown(NodeId),
    /// A rolling restart begins.
    Upgrade,
    /// Inject a fault, or end one.
    Fault(Fault),
    /// Send a request to a broker, and ignore the response.
    Send(NodeId, i16, Box<RequestBody>),
    /// Held requests may have been released.
    Recheck,
    /// End the brokers, and add what their files show to [`Facts::findings`].
    Examine,
}

/// What a cluster has seen of a broker.
#[derive(Debug)]
pub enum News {
    /// Something that its responses show.
    Observed(Box<Obs>),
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
    /// The topics that exist.
    pub topics: BTreeMap<Str, Uuid>,
    /// The offsets of the partitions that have a leader.
    pub offsets: BTreeMap<TopicIdPartition, Offsets>,
    /// The transactional ids that clients have used.
    pub transactional: BTreeSet<Str>,
    /// What each broker's node has not reported yet.
    pub news: BTreeMap<NodeId, Vec<News>>,
    /// The violations that the cluster has found itself.
    pub findings: Vec<(Property, Option<TopicIdPartition>, String)>,
    /// The properties that only the cluster checks, each with its number of cases and what those are.
    pub checked: BTreeMap<Property, (u64, &'static str)>,
    /// Notes for the verdict.
    pub notes: Vec<String>,
    /// The names of the run's nodes. `None` until the workload begins.
    pub names: Option<Names>,
    /// The nodes of a user's clients: [`FOREIGN`], and each `client.id` that a fault names.
    pub guests: BTreeMap<String, NodeId>,
    /// Whether the user's program has ended. `None` in a run without one.
    pub program_ended: Option<bool>,
    /// Wakes the run.
    pub waker: Option<Waker>,
}

/// Brokers in child processes. As a [`Simulator`] it gives the time since the Unix epoch, and connections through its proxy.
pub trait Cluster: Simulator {
    /// Performs an order without waiting for its effect.
    fn perform(&self, order: Order);
    /// What it has seen.
    fn facts(&self) -> &RefCell<Facts>;
    /// The request faults that its proxy applies.
    fn requests(&self) -> Rc<RefCell<Armed>>;
    /// Fits a request of our clients to a broker's release.
    fn adapt(&self, broker: NodeId, version: &mut i16, body: &mut RequestBody);
    /// The checks that it feeds, if its brokers report nothing themselves.
    fn external_checks(&self) -> Option<Rc<RefCell<ExternalChecks>>> {
        None
    }
}

/// Runs a plan on a real cluster.
///
/// # Errors
/// If the folder cannot be written.
pub async fn run(cluster: Rc<dyn Cluster>, plan: &Plan, how: &How<'_>) -> Result<Trial, ReportError> {
    let hub = Hub::of_cluster(cluster.clone(), plan);
    let mut hosts: Vec<Host> = hub.nodes().map(|node| Host::new(hub.clone(), node, None)).collect();
    let mut folder = |_: &[_]| Ok(how.folder.cloned());
    let mut phases = Box::pin(Run::new(plan, how, &Extras::default(), Some(hub.clone())).finish(&mut folder));
    let polls = std::future::poll_fn(|cx| {
        cluster.facts().borrow_mut().waker = Some(cx.waker().clone());
        hub.catch_up(|| {
            let polled = phases.as_mut().poll(cx);
            hosts.iter_mut().for_each(|host| host.poll(cx));
            polled
        })
    });
    polls.await
}

/// The replicas of each partition in a simulated run of the plan. With them `broker 2` has the same role in every world.
pub fn placement(plan: &Plan) -> BTreeMap<(Str, i32), Vec<i32>> {
    crate::complete(Run::new(plan, &How::default(), &Extras::default(), None).placement())
}

/// The machine of a broker's node.
pub(crate) struct Representative(pub(crate) NodeId, pub(crate) Rc<dyn Cluster>);

impl std::fmt::Debug for Representative {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "the process of broker {}", self.0.0)
    }
}

impl Machine for Representative {
    type Msg = Message;
    type Input = ();
    type Obs = Obs;

    fn step<D: Disk, F: Effects<Message, Obs>>(&mut self, _: Time, event: Event<Message, ()>, _: &mut D, fx: &mut F) {
        let Representative(node, cluster) = self;
        let news = cluster.facts().borrow_mut().news.remove(node);
        let starts = matches!(event, Event::Start);
        for news in news.into_iter().flatten() {
            match news {
                News::Observed(obs) => fx.observe(*obs),
                News::Exited if starts => {}
                News::Exited => fx.halt("its process has ended"),
            }
        }
        if starts {
            cluster.perform(Order::Start(*node));
        }
    }
}
