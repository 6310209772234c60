//! Runs with brokers or programs outside the kernel, in real or simulated time. `tribunal-clusters` has their side.
//!
//! Clients, phases, faults and checks stay on the kernel, which follows the wall clock. Each broker has a node there that stands
//! for it: the node's faults become [`Order`]s, and what the cluster sees of the broker becomes the node's observations.

use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_language::Plan;
use tribunal_protocol::Str;
use tribunal_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use tribunal_reports::ReportError;

use crate::hosts::{Host, Hub};
use crate::node::app::Extras;
use crate::phases::Run;
use crate::trial::{How, Trial};

pub use crate::apps::calls::{ClientCall, Content};
pub use crate::apps::client_errors::SeenError;
pub use crate::apps::seeks::Seeks;
pub use crate::apps::topic_schemas::{LoadedSchema, SchemaError};
pub use crate::capabilities::drivers::driver_refusal;
pub use crate::checks::external::{ExternalChecks, ProcessState};
pub use crate::examination::running::RunningReplica;
pub use crate::ids::{FOREIGN, client_id};
pub use crate::kernel::observer::reported::{RecordedChecks, WireClients};
pub use crate::kernel::{Attachment, Nodes, ProcessControl, Processes, RealCluster, SharedLinks};
pub use crate::outside::{
    DrivenClient, Facts, HostChange, LibraryIncident, News, OF_ANY_PROGRAM, Offsets, Order, ServedProgram, Serving,
    Work, aimed_at_app, driven_clients,
};
pub use crate::phases::{Control, InjectError, Program};
pub use tribunal_explain::evidence::{AppChange, LibraryEvidence, LibraryMessages, Signal};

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
    let (attachment, hub, processes): (Rc<dyn Attachment>, _, _) = match attached {
        Attached::Real(cluster) => {
            let served = program.clone().map(|program| program as _);
            (cluster.clone(), Some(Hub::of_cluster(cluster, served, plan)), None)
        }
        Attached::OnKernel(processes) => (processes.clone(), None, Some(processes)),
    };
    let slot = hub.as_ref().map(|hub| hub.kernel.clone()).unwrap_or_default();
    attachment.process_control().iter().for_each(|control| control.use_links(SharedLinks(Rc::downgrade(&slot))));
    let mut hosts =
        Vec::from_iter(hub.iter().flat_map(|hub| hub.nodes().map(|node| Host::new(hub.clone(), node, None))));
    let mut folder = |_: &[_]| Ok(how.folder.cloned());
    let run = Run::with_processes(plan, how, &Extras::default(), hub.clone(), processes, program);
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
    crate::phases::complete(Run::new(plan, &How::default(), &Extras::default(), None).placement())
}

/// The requests that create the plan's topics, with the replicas of `[cluster.assignment]` as far as one request can give them.
pub fn creatable_topics(plan: &Plan) -> Vec<CreatableTopic> {
    let mut topics = crate::build::admin_config(plan).topics;
    crate::apps::Placement::of(plan, &crate::build::broker_settings(plan), &mut topics);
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
