//! The clients of a plan that run through real client libraries. `tribunal-clusters` has their drivers.

use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Action, Client, From, Plan, Workload};

use crate::apps::{ConsumerAppConfig, MemberAppConfig, ProducerAppConfig};
use crate::build::{self, ClientConfig};
use crate::capabilities::{Capabilities, Feature};

/// What a client does.
#[derive(Clone, Debug)]
#[allow(missing_docs)]
pub enum Work {
    Consumer(ConsumerAppConfig),
    Member(MemberAppConfig),
    Producer(ProducerAppConfig),
}

/// A client of a workload that has a driver.
#[derive(Clone, Debug)]
pub struct DrivenClient {
    /// Its node.
    pub node: NodeId,
    /// Its name in reports.
    pub name: String,
    /// Its library.
    pub client: Client,
    /// What it does.
    pub work: Work,
    /// The table that it belongs to.
    pub workload: Workload,
    /// `client.rack`.
    pub rack: Option<tribunal_protocol::Str>,
}

/// Something that the application of a driven client has suffered.
#[derive(Debug)]
pub struct LibraryIncident {
    /// The client.
    pub node: NodeId,
    /// Its `request.timeout.ms`.
    pub request_timeout: Span,
    /// What has happened.
    pub what: tribunal_model::libraries::Incident,
    /// When it ended. The run sets this after the client's step, because a fault may have moved the client's clock.
    pub at: Option<Time>,
}

/// The clients that have a driver.
pub fn driven_clients(plan: &Plan) -> Vec<DrivenClient> {
    let workloads = plan.workloads.iter().filter(|workload| workload.outbox().is_none());
    let workloads = workloads.flat_map(|workload| vec![workload; workload.clients() as usize]);
    let all = (plan.cluster.nodes() + 1..).zip(build::clients(plan)).zip(workloads);
    Vec::from_iter(all.filter_map(|((node, build::Client { name, config, rack, .. }), workload)| {
        let work = match config {
            ClientConfig::Consumer(config) => Work::Consumer(config),
            ClientConfig::Member(config) => Work::Member(config),
            ClientConfig::Producer(config) => Work::Producer(config),
            ClientConfig::Listener(..) | ClientConfig::Registry(_) => return None,
        };
        Some(DrivenClient {
            node: NodeId(node),
            name,
            client: workload.driver()?.clone(),
            work,
            workload: workload.clone(),
            rack,
        })
    }))
}

/// Why no driver can run the plan, if it has one.
pub fn driver_refusal(plan: &Plan, can: Capabilities) -> Option<String> {
    if plan.workloads.iter().any(|workload| workload.share_group().is_some() && workload.driver().is_none()) {
        return Some("Tribunal's own client has no share consumer: use the client java".to_owned());
    }
    let client = plan.workloads.iter().find_map(Workload::driver)?;
    let is_lookup = |from: From| !matches!(from, From::Earliest | From::Latest);
    let mut driven = plan.workloads.iter().filter(|workload| workload.driver().is_some());
    let of_workloads = driven.find_map(|workload| match workload {
        Workload::Consumer(consumer) if is_lookup(consumer.from) => Some("`from` by time"),
        Workload::Group(group) if is_lookup(group.from) => Some("`from` by time"),
        Workload::Group(group) if group.listener.is_some() => Some("a listener"),
        Workload::Group(group) if group.by_pattern => Some("`by_pattern`"),
        Workload::Group(group) if group.instances.is_some_and(|ids| ids < group.members) => Some("`instances`"),
        _ => workload.outbox().map(|_| "`outbox`"),
    });
    let of_faults = plan.faults.iter().find_map(|fault| match &fault.action {
        // Libraries report no topic ids, and a real process has the clock and the speed of this machine.
        Action::RecreateTopic(_) => Some("`recreate_topic`"),
        Action::Clock(_) if !can.has(Feature::ProcessFaults) => Some("`clock`"),
        Action::SlowCpu(what) if !can.has(Feature::ProcessFaults) || what.broker.is_client() => Some("`slow_cpu`"),
        _ => None,
    });
    Some(format!("{} is not supported with {client}: remove it, or use --client tribunal", of_workloads.or(of_faults)?))
}
