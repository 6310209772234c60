//! Brokers in child processes under `serve`.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use tribunal_common::Bug;
use tribunal_contract::SortedMap;
use tribunal_hosts::{ClusterFailure, clock};
use tribunal_language::Plan;
use tribunal_security::Acceptor;
use tribunal_server::faults::{Logged, RequestLog};
use tribunal_server::{Answered, Traffic};
use tribunal_service::cluster::{ServedCluster, Views};
use tribunal_service::real_time::{Running, StartedCluster};
use tribunal_service::run::context::Context;
use tribunal_service::scenario::LiveScenario;
use tribunal_world::external::Serving;
use tribunal_world::run::How;

use super::Brokers;
use super::cluster::Cluster;
use super::node::Listener;

/// How a user's program reaches brokers in child processes, and what the proxy keeps of its requests.
#[derive(Default)]
pub struct Access {
    pub(super) settings: Vec<String>,
    pub(super) port: u16,
    pub(super) security: Acceptor,
    pub(super) serving: Serving,
    pub(super) log: Arc<RequestLog>,
    pub(super) traffic: Traffic,
    /// The requests that faults hold, by their tickets.
    pub(super) held: RefCell<SortedMap<u64, Logged>>,
}

impl Access {
    /// `settings` are the brokers', as `NAME=VALUE`. `port` is the first broker's, or 0 for any. The proxy requires `security`.
    pub fn new(settings: Vec<String>, port: u16, security: Acceptor) -> Access {
        Access { settings, port, security, ..Access::default() }
    }

    pub(crate) fn simulated(scenario: &LiveScenario) -> Access {
        let settings = scenario.live().serve.config.clone().unwrap_or_default();
        Access {
            settings,
            serving: scenario.serving,
            log: Arc::new(RequestLog::with_clock(clock::now)),
            ..Access::default()
        }
    }
}

impl Brokers {
    pub(crate) fn serve(
        &self,
        scenario: &LiveScenario,
        bugs: &[Bug],
        access: Access,
    ) -> Result<Rc<dyn StartedCluster>, ClusterFailure> {
        Ok(Cluster::new(self, &scenario.plan, bugs, Some(Access { serving: scenario.serving, ..access }))?)
    }
}

impl StartedCluster for Cluster {
    fn run<'r>(self: Rc<Self>, program: Rc<Context>, _: &'r Plan, how: &'r How<'r>) -> Running<'r> {
        Box::pin(async move { Ok(Cluster::run(&self, Some(program), how).await?) })
    }
}

impl ServedCluster for Cluster {
    fn last_share_fetch(&self) -> Option<std::time::Instant> {
        self.shares.borrow().last_fetch
    }

    fn share_attempts(&self, topic: &str, place: (i32, i64)) -> Option<usize> {
        self.count_share_attempts(topic, place)
    }

    fn brokers(&self) -> Vec<(i32, SocketAddr, bool)> {
        self.nodes
            .iter()
            .map(|node| (node.id.0 as i32, node.proxy(Listener::Client), node.started().is_some()))
            .collect()
    }

    fn bootstrap(&self) -> String {
        Vec::from_iter(
            self.nodes.iter().filter(|node| !self.is_dedicated(node.id)).map(|node| node.advertised(Listener::Client)),
        )
        .join(",")
    }

    fn views(&self, within: Duration) -> Views {
        Box::pin(self.ask_views(within))
    }

    fn log(&self) -> Arc<RequestLog> {
        self.program.as_ref().map(|program| program.log.clone()).unwrap_or_default()
    }

    fn requests_answered(&self) -> Vec<Answered> {
        self.program.iter().flat_map(|program| program.traffic.answered(clock::now())).collect()
    }

    fn held(&self, ticket: u64) -> Option<Logged> {
        self.program.as_ref()?.held.borrow().get(&ticket).cloned()
    }

    fn has_client(&self, id: &str) -> bool {
        // The connections of a simulated app are known by its process.
        self.hosts.is_some() && tribunal_service::app_faults::is_host(&self.plan.live, id)
            || self.log().is_full()
            || self.log().read(|requests| requests.iter().any(|request| request.client == id))
    }
}
