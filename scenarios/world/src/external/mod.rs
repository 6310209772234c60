//! Runs with brokers or programs outside the kernel, in real or simulated time. `tribunal-clusters` has their side.
//!
//! Clients, phases, faults and checks stay on the kernel, which follows the wall clock. Each broker has a node there that stands
//! for it: the node's faults become [`Order`]s, and what the cluster sees of the broker becomes the node's observations.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::Context;

use tribunal_language::Plan;
use tribunal_protocol::Str;
use tribunal_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use tribunal_reports::ReportError;

use crate::hosts::{Host, Hub};
use crate::kernel::KernelSlot;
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
    let mut folder = |_: &[_]| Ok(how.folder.cloned());
    match attached {
        Attached::OnKernel(processes) => {
            let slot = Rc::default();
            share_links(&*processes, &slot);
            let run = Run::with_processes(plan, how, &Extras::default(), None, Some(processes), program);
            Box::pin(run.finish(&mut folder)).await
        }
        Attached::Real(cluster) => {
            let hub = Hub::of_cluster(cluster.clone(), program.clone().map(|program| program as _), plan);
            share_links(&*cluster, &hub.kernel);
            let hosts = Vec::from_iter(hub.nodes().map(|node| Host::new(hub.clone(), node, None)));
            let run = Run::with_processes(plan, how, &Extras::default(), Some(hub.clone()), None, program);
            poll_with_hosts(Box::pin(run.finish(&mut folder)), hosts, &hub, &*cluster).await
        }
    }
}

/// Lets simulated processes, if there are any, use the kernel's links while the kernel is in this slot.
fn share_links(attachment: &dyn Attachment, slot: &Rc<KernelSlot>) {
    if let Some(control) = attachment.process_control() {
        control.use_links(SharedLinks(Rc::downgrade(slot)));
    }
}

/// Polls the phases of a run on real brokers to their end, and with them the hosts that step the kernel's nodes.
async fn poll_with_hosts<T>(
    mut phases: impl Future<Output = T> + Unpin,
    mut hosts: Vec<Host>,
    hub: &Hub,
    cluster: &dyn RealCluster,
) -> T {
    let poll_all = |cx: &mut Context<'_>| {
        cluster.facts().borrow_mut().waker = Some(cx.waker().clone());
        hub.catch_up(|| {
            let polled = Pin::new(&mut phases).poll(cx);
            hosts.iter_mut().for_each(|host| host.poll(cx));
            polled
        })
    };
    std::future::poll_fn(poll_all).await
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
    if !topic.assignments.is_empty() {
        return;
    }
    let assignment = |partition_index| {
        let broker_ids = placement.get(&(topic.name.clone(), partition_index))?.clone();
        Some(CreatableReplicaAssignment { partition_index, broker_ids })
    };
    let Some(assignments) = (0..topic.num_partitions).map(assignment).collect() else { return };
    topic.assignments = assignments;
    // Kafka takes either assignments or these two numbers.
    topic.num_partitions = -1;
    topic.replication_factor = -1;
}
