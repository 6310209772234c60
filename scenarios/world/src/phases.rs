//! The phases of a run.

mod answer;
mod catch_up;
mod external;
mod guests;
mod liveness;
mod long;
mod machines;
mod oracles;
mod outboxes;
mod outcomes;
mod processes;
mod real;
mod replication;
mod run_events;
mod served;
mod start_faults;
mod timer_phases;
mod unchecked;
mod verdict;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;

use tribunal_client::Isolation;
use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::internal::{
    Acks, Action, Condition, Defaults, DiskLoss, Plan, Registries, SCHEMAS, Target, Trigger, Workload,
};
use tribunal_model::{FUZZED, ModelConfig, Names, Outboxes, Property, Transactions};
use tribunal_oracles::Images;
use tribunal_protocol::Str;
use tribunal_reports::{Answer, ReportError, RunFolder};
use tribunal_sim::{Fault, Kernel, Ran, Seed};

use self::machines::Machines;
pub use self::served::Control;
use super::app::{AppSpec, Extras};
use super::build::{self, ADMIN, ClientConfig};
use super::faults::Faults;
use super::node::Node;
use crate::apps::outbox::OutboxApp;
use crate::capabilities::{Capabilities, Feature};
use crate::checks::bounds::Counts;
use crate::checks::examination::examine;
use crate::checks::images;
use crate::checks::observer::Observer;
use crate::checks::reported::{ACKS_ALL, ACKS_ONE};
use crate::checks::service::{self, LOOK, World};
use crate::hosted::{Hub, Lent};
use crate::internal::{How, Trial, Violation};
use crate::real::{Attachment, Processes, Program};
use crate::recording::spool::Spool;
use crate::run::Monitor;
use crate::stand_in::TopicIds;

/// A cluster without faults must be up within this time.
const WARM_UP_LIMIT: Span = Span::from_secs(60);
/// The interval at which a phase is checked for its end.
const STEP: Span = Span::from_millis(100);

/// Gives a run its folder, if it gets one, once its violations are known.
pub(super) type FolderOf<'a> = &'a mut dyn FnMut(&[Violation]) -> Result<Option<RunFolder>, ReportError>;

/// Simulated processes, and the user's program if they are one.
pub(super) type SimulatedProcesses = (Rc<dyn Processes>, Option<Rc<dyn Program>>);

/// One run. Its phases are async, so that another simulator can run while they wait.
pub(super) struct Run<'p> {
    plan: &'p Plan,
    kernel: Lent,
    /// The other simulator, if one carries the run.
    hub: Option<Rc<Hub>>,
    faults: Faults,
    served: served::Served,
    producers: Vec<NodeId>,
    idempotent: BTreeSet<NodeId>,
    /// The consumers with `isolation.level=read_committed`.
    read_committed: BTreeSet<NodeId>,
    consumers: Vec<NodeId>,
    /// The members of each group, in the order of the workloads.
    groups: Vec<(String, Vec<NodeId>)>,
    registries: Vec<NodeId>,
    prober: NodeId,
    auditor: NodeId,
    apps: Vec<AppSpec>,
    outboxes: Vec<(NodeId, Rc<OutboxApp>)>,
    topics: TopicIds,
    /// How long applications go on after the faults have ended.
    settle: Span,
    /// The partitions of topics that applications have made. The auditor reads them too.
    made: Rc<RefCell<Vec<(Str, i32)>>>,
    names: Names,
    zero: Time,
    /// The early end of the run, counted from the workload's zero; none runs all phases.
    until: Option<Span>,
    healed: Option<Time>,
    audited: bool,
    /// When the auditor was last told the ends to read to.
    final_ends_at: Option<Time>,
    /// The time at which service is judged next. None before the workload begins.
    next_look: Option<Time>,
    /// The number of partitions at the last look.
    named_partitions: usize,
    /// The numbers of partitions and of deleted topics when simulated processes were last told of the topics.
    topics_named_at: (usize, usize),
    images: Images,
    /// Whether a group has not caught up.
    is_stuck: bool,
    has_watches: bool,
    folder: Option<RunFolder>,
    /// The files that a long run has begun to write.
    spool: Option<Result<Spool, ReportError>>,
    /// Whether a part of the record has left memory.
    has_spilled: bool,
    /// Whether a second run that keeps its trace could explain the violations.
    pub(super) is_explainable: Rc<Cell<bool>>,
    /// Where the answer goes, if somebody wants it.
    answer: Option<Rc<Cell<Answer>>>,
    monitor: Option<Monitor>,
    /// The limit that has ended the run.
    limit: Option<String>,
    extra: Vec<tribunal_model::Violation>,
}

impl<'p> Run<'p> {
    /// The cluster and its clients, with no process started.
    pub(super) fn new(plan: &'p Plan, how: &How<'_>, extras: &Extras, hub: Option<Rc<Hub>>) -> Run<'p> {
        Run::with_processes(plan, how, extras, hub, None)
    }

    /// The same, perhaps with simulated processes and the program that they are.
    pub(super) fn with_processes(
        plan: &'p Plan,
        how: &How<'_>,
        extras: &Extras,
        hub: Option<Rc<Hub>>,
        simulated: Option<SimulatedProcesses>,
    ) -> Run<'p> {
        let brokers = Vec::from_iter((1..=plan.cluster.nodes()).map(NodeId));
        let clients = build::clients(plan);
        let first_client = brokers.len() as u32 + 1;
        let mut names = Names::new(Time(0));
        names.node(ADMIN, "admin");
        for id in plan.cluster.dedicated_ids() {
            names.node(NodeId(id), &plan.cluster.target_of(id).to_string());
        }
        let (mut producers, mut consumers, mut acks_all) = (Vec::new(), Vec::new(), Vec::new());
        let mut groups: Vec<(String, Vec<NodeId>)> = plan
            .workloads
            .iter()
            .filter_map(|workload| match workload {
                Workload::Group(group) => Some((group.group.clone(), Vec::new())),
                _ => None,
            })
            .collect();
        let mut idempotent = BTreeSet::new();
        let mut acks = plan.workloads.iter().flat_map(|workload| match workload {
            Workload::Producer(producer) if producer.outbox.is_none() => vec![producer.acks; producer.clients as usize],
            _ => Vec::new(),
        });
        let mut registries = Vec::new();
        for (n, client) in clients.iter().enumerate() {
            let node = NodeId(first_client + n as u32);
            names.node(node, &client.name);
            match &client.config {
                ClientConfig::Producer(config) => {
                    producers.push(node);
                    if config.client.is_idempotent() {
                        idempotent.insert(node);
                    }
                    if acks.next() == Some(Acks::All) {
                        acks_all.push(node);
                    }
                }
                ClientConfig::Consumer(_) => consumers.push(node),
                ClientConfig::Registry(_) => {
                    registries.push(node);
                    acks_all.push(node);
                }
                ClientConfig::Listener(config, _) => join(&mut groups, &config.member.group, node),
                ClientConfig::Member(member) => join(&mut groups, &member.client.group, node),
            }
        }
        if !registries.is_empty() {
            // Faults strike registries as members of a group of this name.
            groups.push((Registries::NAME.to_owned(), registries.clone()));
        }
        let prober = NodeId(first_client + clients.len() as u32);
        let auditor = NodeId(prober.0 + 1);
        names.node(prober, "prober");
        names.node(auditor, "auditor");
        acks_all.extend([prober, ACKS_ALL]);
        let outboxes = build::outboxes(plan, build::planted(how.bugs)).into_iter();
        let (outboxes, promises): (Vec<_>, Vec<_>) = outboxes.map(|(app, promise)| (Rc::new(app), promise)).unzip();
        let outbox_nodes = (auditor.0 + 1 + extras.apps.len() as u32..).map(NodeId);
        let of_tests = extras.apps.iter().map(|app| app.name.clone());
        let app_names: Vec<String> = of_tests
            .chain(outboxes.iter().map(|app| app.outbox.name.clone()))
            .chain(plan.cluster.is_fuzzed().then(|| FUZZED.to_owned()))
            .collect();
        for (node, name) in (auditor.0 + 1..).zip(&app_names) {
            names.node(NodeId(node), name);
        }
        let voters = plan.cluster.controller_ids().map(|id| id as i32).collect();
        let weak = producers.iter().copied().filter(|node| !acks_all.contains(node)).chain([ACKS_ONE]).collect();
        let config = ModelConfig { voters, acks_all, names: names.clone() };
        let mut observer = Observer::new(config, weak, plan, how);
        let is_embedded = hub.as_ref().is_some_and(|hub| hub.is_embedded);
        if is_embedded {
            // Service bounds start when faults end, and the faults of the user's simulator are unknown here.
            (observer.checks.service, observer.series) = (None, Some(Default::default()));
        }
        let real = hub.as_ref().and_then(|hub| hub.real.clone());
        if let Some(real) = &real {
            (observer.checks.service, observer.gate, observer.requests, observer.real) =
                (None, None, real.requests(), Some(real.clone()));
            (observer.checks.has_truth, observer.checks.oracles) = (real.capabilities().has(Feature::Internals), None);
            observer.calls.has_libraries = true;
            (observer.cluster, observer.external) = (Rc::new(real.clone()), real.external_checks());
        }
        let (processes, program) = simulated.unzip();
        let program = program.flatten().or_else(|| hub.as_ref()?.program.clone());
        let attachment = real.clone().map(|real| real as Rc<dyn Attachment>).or_else(|| Some(processes.clone()?));
        if let Some(processes) = &processes {
            // The gate also tells the processes of their requests.
            (observer.gate, observer.requests, observer.calls.has_libraries) =
                (Some(Box::default()), processes.requests(), true);
        }
        (observer.processes, observer.attachment) = (processes.clone(), attachment.clone());
        program.iter().for_each(|program| observer.serve(plan, program.serving()));
        observer.auditor = Some(auditor);
        observer.watches = extras.watches.iter().map(|watch| (watch.name.clone(), (watch.make)())).collect();
        observer.checks.transactions = Transactions::new(read_committed(plan, &clients, first_client, auditor));
        let record = observer.record.is_some();
        observer.checks.outboxes = Outboxes::new(outbox_nodes.clone().zip(promises));
        let read_committed = read_committed(plan, &clients, first_client, auditor);
        let mut faults = Faults::new(plan, brokers, producers.clone(), consumers.clone(), groups.clone());
        faults.apps = app_names.into_iter().zip((auditor.0 + 1..).map(NodeId)).collect();
        if program.as_ref().is_some_and(|program| !program.serving().probes) {
            faults.atlas.keep_only_copies();
        }
        faults.program = program;
        let (made, topics): (Rc<RefCell<Vec<_>>>, TopicIds) = Default::default();
        let machines = Machines {
            plan: plan.clone(),
            bugs: how.bugs.to_vec(),
            clients,
            extras: extras.clone(),
            is_embedded,
            real,
            processes,
            attachment,
            outboxes: outboxes.clone(),
            upgrades: faults.upgrades.clone(),
            crashed: faults.crashed.clone(),
            made: made.clone(),
            topics: topics.clone(),
        };
        let factory = move |node, incarnation| machines.make(node, incarnation);
        let mut config = build::kernel_config(plan, record);
        config.epoch = hub.as_ref().and_then(|hub| hub.epoch()).unwrap_or(config.epoch);
        let mut kernel = Kernel::new(config, observer, factory);
        if hub.is_some() {
            kernel.use_external_network();
        }
        for _ in 0..=auditor.0 + faults.apps.len() as u32 {
            kernel.add_node();
        }
        for (id, offset) in plan.cluster.broker_ids().zip(&plan.clock_offsets) {
            kernel.apply(Fault::ClockOffset { node: NodeId(id), nanos: offset.0 });
        }
        let mut run = Run {
            plan,
            kernel: Lent::new(kernel),
            // Other simulators replace the clock.
            monitor: hub
                .as_ref()
                .is_none_or(|hub| hub.program.is_none() && (hub.real.is_some() || hub.can_be_monitored()))
                .then(Monitor::new),
            hub,
            served: Default::default(),
            faults,
            producers,
            idempotent,
            read_committed,
            consumers,
            groups,
            registries,
            prober,
            auditor,
            apps: extras.apps.clone(),
            outboxes: outbox_nodes.zip(outboxes).collect(),
            topics,
            settle: extras.settle,
            made,
            names,
            zero: Time(0),
            until: how.until,
            healed: None,
            audited: false,
            final_ends_at: None,
            next_look: None,
            named_partitions: 0,
            topics_named_at: (0, 0),
            images: Images::default(),
            is_stuck: false,
            has_watches: !extras.watches.is_empty(),
            folder: how.folder.cloned(),
            spool: None,
            has_spilled: false,
            is_explainable: Rc::default(),
            answer: None,
            limit: None,
            extra: Vec::new(),
        };
        if how.folder.is_some() || is_embedded || Counts::needs_figures(&plan.expect) {
            run.answer_into(&Rc::default());
        }
        run
    }

    /// Runs all phases and judges the run.
    pub(super) async fn finish(mut self, folder: FolderOf<'_>) -> Result<Trial, ReportError> {
        if self.kernel.judge().process_control().is_none()
            && self.plan.faults.iter().any(|fault| matches!(fault.action, Action::Process { .. }))
        {
            self.limit = Some("a `process` fault has no effect without --deterministic".to_owned());
        }
        if self.warm_up().await {
            self.begin_workload();
            if self.serving().is_some() {
                let plan = self.serve_program().await;
                let mut run = Run { plan: &plan, ..self };
                run.end_program().await;
                return run.conclude(folder).await;
            }
            self.safety().await;
            self.liveness().await;
            self.await_retention().await;
        }
        self.conclude(folder).await
    }

    fn can(&self) -> Capabilities {
        let observer = self.kernel.judge();
        observer.attachment.as_ref().map_or_else(|| observer.cluster.capabilities(), |attached| attached.capabilities())
    }

    async fn conclude(mut self, folder: FolderOf<'_>) -> Result<Trial, ReportError> {
        self.note_disturbances();
        if let Some(real) = self.real() {
            self.examine_real(&*real).await;
        } else if self.audited {
            self.extra.extend(examine(&mut self.kernel, self.plan, &self.faults.brokers, None, &self.names));
        }
        self.finish_processes();
        self.note_topic_events();
        self.judge(folder)
    }

    /// Returns whether the cluster came up with every replica in sync.
    async fn warm_up(&mut self) -> bool {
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
        let limit = self.kernel.now() + WARM_UP_LIMIT;
        while self.is_too_early_to_place() && self.kernel.now() < limit {
            if self.run_until(self.kernel.now() + STEP).await == Ran::Stopped {
                return false;
            }
        }
        self.kernel.start(ADMIN);
        loop {
            let now = self.kernel.now();
            if self.run_until(now + step).await == Ran::Stopped {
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
                let why = format!("the cluster is not up {WARM_UP_LIMIT:?} after it was started, before any fault");
                self.no_progress(why);
                return false;
            }
        }
        self.await_replication().await;
        self.draw_zero().await;
        self.await_program().await;
        self.await_polls().await;
        self.zero = self.kernel.now();
        let mut names = Names::new(self.zero);
        for (name, &id) in &self.faults.ids {
            self.kernel.judge_mut().checks.invariants.name_topic(id, name);
            names.topic(id, name);
        }
        self.names = self.renamed(names);
        if let Some(schemas) = &mut self.kernel.judge_mut().checks.schemas {
            schemas.topic = self.faults.ids.get(SCHEMAS).copied();
        }
        if let Some(service) = &mut self.kernel.judge_mut().checks.service {
            for (id, facts) in service::topics(self.plan, &self.faults.ids) {
                service.set_topic(id, facts);
            }
        }
        self.next_look = Some(self.zero + LOOK);
        true
    }

    /// Whether a topic would miss a broker or a rack, because the controller places replicas on the brokers that it knows.
    /// With the legacy timing only some clusters wait.
    fn is_too_early_to_place(&self) -> bool {
        let (plan, brokers) = (self.plan, self.plan.cluster.first_brokers());
        let describes_deployment = !plan.cluster.racks.is_empty()
            || plan.cluster.dedicated() > 0
            || plan.cluster.defaults == Some(Defaults::Kafka);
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
            && self.kernel.judge().process_control().is_none_or(|processes| processes.topics().is_empty())
    }

    fn attachment(&self) -> Option<Rc<dyn Attachment>> {
        self.kernel.judge().attachment.clone()
    }

    /// The applications of the test.
    fn app_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.auditor.0 + 1;
        (first..first + self.apps.len() as u32).map(NodeId)
    }

    fn renamed(&self, mut names: Names) -> Names {
        for node in (0..=self.auditor.0 + self.faults.apps.len() as u32).map(NodeId) {
            let called = self.names.of_node(node);
            if called != format!("b{}", node.0) {
                names.node(node, &called);
            }
        }
        names
    }

    /// Schedules the faults and starts the clients.
    fn begin_workload(&mut self) {
        for branch in &self.plan.branches {
            self.kernel.reseed_at(self.zero + branch.at, Seed(branch.seed));
        }
        self.open_cluster();
        self.faults.name_clients(&self.kernel);
        let topics = self
            .plan_producers()
            .into_iter()
            .filter_map(|(node, own)| Some((node, *self.faults.ids.get(own.topic.as_str())?)));
        let observer = self.kernel.judge_mut();
        observer.producer_topics = topics.collect();
        observer.checks.invariants.set_names(self.names.clone());
        observer.open = true;
        observer.coverage.iter_mut().for_each(|all| all.activities.period = self.zero..self.zero + self.plan.duration);
        for workload in &self.plan.workloads {
            if let (Workload::Group(group), Some(objectives)) = (workload, &mut observer.checks.objectives)
                && group.start == Span::ZERO
            {
                objectives.await_group(group.group.as_str().into());
            }
        }
        observer.counts = Counts::new(&self.plan.expect, self.zero);
        let faults = &self.faults;
        observer.triggers.resolve(|partition| faults.partition(partition));
        let timed = self.plan.faults.iter().enumerate().filter_map(|(index, fault)| match fault.trigger {
            Trigger::At(at) => Some((index, self.zero + at + fault.after)),
            _ => None,
        });
        // A client that has not started yet cannot be paused or shut down.
        let (after_start, before_start): (Vec<_>, Vec<_>) = timed.partition(|(index, at)| {
            let action = &self.plan.faults[*index].action;
            let is_of_process = matches!(
                action,
                Action::Crash { .. }
                    | Action::Pause { .. }
                    | Action::Shutdown { .. }
                    | Action::RollingRestart(_)
                    | Action::RestartLoop(_)
            );
            *at == self.zero
                && is_of_process
                && action.targets().iter().any(|target| target.is_client() || target.app().is_some())
        });
        for (index, at) in before_start {
            self.faults.plan_fault(&mut self.kernel, at, index, None);
        }
        let comes_back_old =
            |action: &Action| matches!(action, Action::Crash { what, .. } if what.disk == DiskLoss::Old);
        if self.plan.faults.iter().any(|fault| comes_back_old(&fault.action)) {
            for node in self.faults.brokers.clone() {
                self.kernel.apply(Fault::DiskSnapshot { node });
            }
        }
        let members = self.groups.iter().flat_map(|(_, members)| members);
        if !self.serving().is_some_and(|serving| serving.feeds) {
            self.faults.start_producers(&mut self.kernel);
        }
        for node in self.consumers.iter().chain(members) {
            self.kernel.start(*node);
        }
        for (node, app) in self.app_nodes().zip(&self.apps) {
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

    async fn safety(&mut self) {
        if let Some(hub) = self.embedded() {
            return self.serve_guests(&hub).await;
        }
        let end = self.zero + self.until.map_or(self.plan.duration, |until| until.min(self.plan.duration));
        while self.kernel.now() < end && self.kernel.stop().is_none() && !self.is_cut_short() {
            self.resolve_conditions();
            // Every election may change the node that a condition's `of` means, so it is resolved often.
            let limit = if self.has_moving_conditions() { (self.kernel.now() + STEP).min(end) } else { end };
            self.run_to(limit).await;
        }
    }

    async fn run_until(&mut self, limit: Time) -> Ran {
        match &self.hub {
            Some(hub) => {
                let ran = hub.run_until(&mut self.kernel, limit).await;
                self.reaches_limit_of_processes();
                ran
            }
            None if let Some(processes) = self.processes() => self.run_with_processes(&*processes, limit),
            None if self.has_spilled && self.healed.is_some() => self.run_in_slices(limit),
            None => self.kernel.run_until(limit),
        }
    }

    /// Runs to `limit` and performs what is scheduled on the way.
    async fn run_to(&mut self, limit: Time) {
        loop {
            self.faults.serve_requests(self.served.plan.as_ref().unwrap_or(self.plan), &mut self.kernel);
            self.schedule_fired();
            if self.consult_program() {
                return;
            }
            if self.processes().is_some() {
                // The program may have let a request go on.
                self.faults.serve_requests(self.served.plan.as_ref().unwrap_or(self.plan), &mut self.kernel);
            }
            let due = self.faults.program.as_ref().and_then(|program| program.due());
            let until = self.next_look.into_iter().chain(due).fold(limit, Time::min);
            match self.run_until(until).await {
                Ran::Limit => {
                    if self.next_look.is_some_and(|look| look <= until) {
                        self.next_look = Some(until + LOOK);
                        self.look();
                        self.spill();
                        self.watch_resources();
                    }
                    if until >= limit || self.is_cut_short() {
                        return;
                    }
                }
                Ran::Stopped => return,
                Ran::Token(token) => {
                    self.faults.on_token(self.served.plan.as_ref().unwrap_or(self.plan), &mut self.kernel, token)
                }
                Ran::Interrupted => {}
            }
        }
    }

    /// Schedules the faults whose conditions have come true.
    fn schedule_fired(&mut self) {
        for fired in self.kernel.judge_mut().triggers.take_fired() {
            let at = self.kernel.now() + self.plan.faults[fired.fault].after;
            self.faults.plan_fault(&mut self.kernel, at, fired.fault, Some(fired.subject));
        }
    }

    /// Judges the service of the cluster.
    fn look(&mut self) {
        self.name_internal_topics();
        self.note_disturbances();
        self.look_externally();
        self.take_findings();
        self.consult_oracles();
        self.examine_rewritten();
        let Some(mut service) = self.kernel.judge_mut().checks.service.take() else { return };
        service::follow_settings(&mut service, self.plan, &self.faults.ids, &self.kernel);
        let truth = self.kernel.judge().checks.invariants.truth();
        let mut found = service.look(self.kernel.now(), truth, &World(&self.kernel));
        found.extend(self.images.look(
            self.kernel.now(),
            self.kernel.judge().partitions.len(),
            images::all(&self.kernel),
            &self.names,
        ));
        let observer = self.kernel.judge_mut();
        observer.checks.service = Some(service);
        found.into_iter().for_each(|violation| observer.found(violation));
    }

    /// Gives violations the names of the coordinators' topics, which brokers create when a client needs them.
    fn name_internal_topics(&mut self) {
        let partitions = self.kernel.judge().partitions.len();
        if std::mem::replace(&mut self.named_partitions, partitions) == partitions {
            return;
        }
        for name in ["__consumer_offsets", "__transaction_state"].into_iter().chain(crate::fuzz::TOPICS) {
            if let Some(id) = self.kernel.judge().cluster.topic_id(&self.kernel, name) {
                self.names.topic(id, name);
                self.kernel.judge_mut().checks.invariants.name_topic(id, name);
            }
        }
    }

    fn conditions(&self) -> impl Iterator<Item = (usize, &'p Target)> + use<'p> {
        self.plan.faults.iter().enumerate().filter_map(|(index, fault)| match &fault.trigger {
            Trigger::When(Condition::Observed { of: Some(target), .. }) => Some((index, target)),
            _ => None,
        })
    }

    fn has_moving_conditions(&self) -> bool {
        self.conditions().any(|(_, target)| !matches!(target, Target::App(_) | Target::Broker(_) | Target::Client(..)))
    }

    fn resolve_conditions(&mut self) {
        for (index, target) in self.conditions() {
            let nodes = self.faults.resolve(&self.kernel, target, None, 0);
            self.kernel.judge_mut().triggers.of.insert(index, nodes);
        }
    }

    /// Whether the run has reached its early end.
    fn is_cut_short(&self) -> bool {
        self.until.is_some_and(|until| self.kernel.now() >= self.zero + until)
    }

    fn no_progress(&mut self, detail: String) {
        let at = self.kernel.now();
        self.extra.push(tribunal_model::Violation {
            property: Property::NoProgress,
            partition: None,
            at,
            node: None,
            detail,
            cause: Vec::new(),
            subjects: Vec::new(),
        });
    }
}

/// Adds a member to its group.
fn join(groups: &mut [(String, Vec<NodeId>)], group: &Str, node: NodeId) {
    let group = groups.iter_mut().find(|(name, _)| **name == **group);
    group.into_iter().for_each(|(_, members)| members.push(node));
}

/// The clients that read committed records only. The auditor does so in runs whose workloads have transactions.
fn read_committed(plan: &Plan, clients: &[build::Client], first: u32, auditor: NodeId) -> BTreeSet<NodeId> {
    let is_committed = |client: &build::Client| match &client.config {
        ClientConfig::Consumer(config) => config.client.isolation == Isolation::ReadCommitted,
        ClientConfig::Listener(config, _) => config.member.consumer.isolation == Isolation::ReadCommitted,
        ClientConfig::Member(config) => config.client.consumer.isolation == Isolation::ReadCommitted,
        ClientConfig::Producer(_) | ClientConfig::Registry(_) => false,
    };
    let readers = (first..).zip(clients).filter(|(_, client)| is_committed(client)).map(|(id, _)| NodeId(id));
    readers.chain(build::has_transactions(plan).then_some(auditor)).collect()
}
