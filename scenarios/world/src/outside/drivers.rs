//! The clients of a plan that run through real client libraries. `tribunal-clusters` has their drivers.

use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Client, Plan, Workload};

use crate::apps::{ConsumerAppConfig, MemberAppConfig, ProducerAppConfig};
use crate::build::{self, ClientConfig};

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
