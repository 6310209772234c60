//! Starts the cluster, and then the workload.

use tribunal_contract::{NodeId, Span};
use tribunal_language::{Action, DiskLoss, Family, SCHEMAS, Trigger, Workload};
use tribunal_model::Names;
use tribunal_sim::{Fault, Ran, Seed};

use super::{Run, STEP, WARM_UP_LIMIT, served};
use crate::capabilities::Feature;
use crate::checks::bounds::Counts;
use crate::checks::service::{self, LOOK};
use crate::ids::ADMIN;
use crate::node::Node;
use crate::plans::hits_clients;

impl Run<'_> {
    /// Returns whether the cluster came up with every replica in sync.
    pub(super) async fn warm_up(&mut self) -> bool {
        self.draw_timer_phases();
        for id in self.plan.cluster.dedicated_ids().chain(1..=self.plan.cluster.first_brokers()) {
            self.kernel.start(NodeId(id));
        }
        self.add_guests();
        self.disturb_start().await;
        let is_prepared = self.real().is_some_and(|real| real.facts().borrow().is_prepared);
        let step = if is_prepared { served::MOMENT } else { STEP };
        if !is_prepared {
            self.await_brokers().await;
        }
        let allowed = self.time_to_start();
        let limit = self.kernel.now() + allowed;
        while self.is_too_early_to_place() && self.kernel.now() < limit {
            if self.ends_in_warm_up() || self.run_until(self.kernel.now() + STEP).await == Ran::Stopped {
                return false;
            }
        }
        self.kernel.start(ADMIN);
        loop {
            let now = self.kernel.now();
            if self.ends_in_warm_up() || self.run_until(now + step).await == Ran::Stopped {
                return false;
            }
            self.consult_program();
            if let Some(Node::Admin(admin)) = self.kernel.machine(ADMIN)
                && (admin.is_ready() || self.has_no_topics())
                && (is_prepared || self.knows_partitions(admin.topic_ids()))
            {
                self.faults.ids = admin.topic_ids().clone();
                self.topics.replace(self.faults.ids.clone());
                self.faults.atlas.name_topics(&self.faults.ids);
                break;
            }
            if self.kernel.now() >= limit {
                let why = format!("the cluster is not up {allowed:?} after it was started, before any fault");
                self.no_progress(why);
                return false;
            }
        }
        self.await_replication().await;
        self.draw_zero().await;
        self.await_program().await;
        self.await_polls().await;
        if self.ends_in_warm_up() {
            return false;
        }
        self.zero = self.kernel.now();
        let mut names = Names::new(self.zero);
        for (name, &id) in &self.faults.ids {
            self.kernel.observer_mut().checks.invariants.name_topic(id, name);
            names.topic(id, name);
        }
        self.names = self.renamed(names);
        if let Some(schemas) = &mut self.kernel.observer_mut().checks.schemas {
            schemas.topic = self.faults.ids.get(SCHEMAS).copied();
        }
        if let Some(service) = &mut self.kernel.observer_mut().checks.service {
            for (id, facts) in service::topics(self.plan, &self.faults.ids) {
                service.set_topic(id, facts);
            }
        }
        self.looks.next_look = Some(self.zero + LOOK);
        true
    }

    /// An election begins after up to twice its timeout, and may have to be repeated. A heartbeat then unfences each broker.
    fn time_to_start(&self) -> Span {
        let cluster = &self.plan.cluster;
        (cluster.election_timeout.times(2) + cluster.fetch_timeout + cluster.heartbeat_interval)
            .times(4)
            .max(WARM_UP_LIMIT)
    }

    /// Whether a topic would miss a broker or a rack, because the controller places replicas on the brokers that it knows.
    /// With the legacy timing only some clusters wait.
    fn is_too_early_to_place(&self) -> bool {
        let (plan, brokers) = (self.plan, self.plan.cluster.first_brokers());
        let describes_deployment =
            !plan.cluster.racks.is_empty() || plan.cluster.dedicated() > 0 || plan.cluster.has_kafka_timeouts();
        // A program may create topics of its own.
        let has_choice = plan.topics.iter().any(|topic| topic.replication < brokers) && describes_deployment
            || plan.cluster.is_settled()
            || self.serving().is_some();
        self.can().has(Feature::BrokerState)
            && has_choice
            && !self.newest_image().is_some_and(|image| (1..=brokers).all(|id| image.is_active(id as i32)))
    }

    /// Whether the admin has nothing to create, and so never becomes ready.
    fn has_no_topics(&self) -> bool {
        self.attachment().is_some()
            && self.plan.topics.is_empty()
            && self.kernel.observer().process_control().is_none_or(|processes| processes.topics().is_empty())
    }

    fn renamed(&self, mut names: Names) -> Names {
        for node in (0..=self.nodes.auditor.0 + self.faults.apps.len() as u32).map(NodeId) {
            let called = self.names.of_node(node);
            if called != format!("b{}", node.0) {
                names.node(node, &called);
            }
        }
        names
    }

    /// Schedules the faults and starts the clients.
    pub(super) fn begin_workload(&mut self) {
        for branch in &self.plan.branches {
            self.kernel.reseed_at(self.zero + branch.at, Seed(branch.seed));
        }
        self.open_cluster();
        self.faults.name_clients(&self.kernel);
        let topics = self
            .plan_producers()
            .into_iter()
            .filter_map(|(node, own)| Some((node, *self.faults.ids.get(own.topic.as_str())?)));
        let observer = self.kernel.observer_mut();
        observer.producer_topics = topics.collect();
        observer.checks.invariants.set_names(self.names.clone());
        observer.open = true;
        observer
            .records
            .coverage
            .iter_mut()
            .for_each(|all| all.activities.period = self.zero..self.zero + self.plan.duration);
        for workload in &self.plan.workloads {
            if let (Workload::Group(group), Some(objectives)) = (workload, &mut observer.checks.objectives)
                && group.start == Span::ZERO
                && group.share.is_none()
            {
                objectives.await_group(group.group.as_str().into());
            }
        }
        observer.tallies.counts = Counts::new(&self.plan.expect, self.zero);
        let faults = &self.faults;
        observer.triggers.resolve(|partition| faults.partition(partition));
        let timed = self.plan.faults.iter().enumerate().filter_map(|(index, fault)| match fault.trigger {
            Trigger::At(at) => Some((index, self.zero + at + fault.after)),
            _ => None,
        });
        // A client that has not started yet cannot be paused or shut down.
        let (after_start, before_start): (Vec<_>, Vec<_>) = timed.partition(|(index, at)| {
            let action = &self.plan.faults[*index].action;
            let is_of_process = action.family() == Family::Process;
            let hits_app = action.targets().iter().any(|target| target.app().is_some());
            *at == self.zero && is_of_process && (hits_app || hits_clients(self.plan, action))
        });
        for (index, at) in before_start {
            self.faults.plan_fault(&mut self.kernel, at, index, None);
        }
        let comes_back_old = |action: &Action| matches!(action, Action::Crash(what) if what.disk == DiskLoss::Old);
        if self.plan.faults.iter().any(|fault| comes_back_old(&fault.action)) {
            for node in self.faults.brokers.clone() {
                self.kernel.apply(Fault::DiskSnapshot { node });
            }
        }
        let members = self.nodes.groups.iter().flat_map(|(_, members)| members);
        if !self.serving().is_some_and(|serving| serving.feeds) {
            self.faults.start_producers(&mut self.kernel);
        }
        for node in self.nodes.consumers.iter().chain(members) {
            self.kernel.start(*node);
        }
        for (node, app) in self.app_nodes().zip(&self.test.apps) {
            self.kernel.start(node);
            for (at, down) in &app.crashes {
                self.faults.plan_crash(&mut self.kernel, self.zero + *at, node, *down);
            }
        }
        for (node, _) in &self.outboxes {
            self.kernel.start(*node);
        }
        self.fuzzer().into_iter().for_each(|node| _ = self.kernel.start(node));
        for (index, at) in after_start {
            self.faults.plan_fault(&mut self.kernel, at, index, None);
        }
    }
}
