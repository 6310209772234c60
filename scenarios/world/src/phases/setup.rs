//! Builds the kernel, the checks and the machines of a run.

use std::rc::Rc;

use tribunal_contract::{NodeId, Time};
use tribunal_language::Plan;
use tribunal_model::{FUZZED, ModelConfig, Names, Outboxes, Transactions};
use tribunal_sim::{Fault, Kernel};

use super::machines::Machines;
use super::parts::{Output, TestApps};
use super::{ClientNodes, Program, Run};
use crate::apps::outbox::OutboxApp;
use crate::apps::topic_schemas::LoadedSchema;
use crate::build;
use crate::capabilities::Feature;
use crate::checks::bounds::Counts;
use crate::faults::Faults;
use crate::hosts::Hub;
use crate::ids::{ADMIN, broker_nodes};
use crate::kernel::observer::Observer;
use crate::kernel::observer::reported::ACKS_ONE;
use crate::kernel::{Attachment, Lent, Processes, RealCluster, SimKernel};
use crate::node::app::Extras;
use crate::node::stand_in::TopicIds;
use crate::trial::How;
use crate::trial::monitor::Monitor;

impl<'p> Run<'p> {
    /// The cluster and its clients, with no process started.
    pub(crate) fn new(plan: &'p Plan, how: &How<'_>, extras: &Extras, hub: Option<Rc<Hub>>) -> Run<'p> {
        Run::with_processes(plan, how, extras, hub, None, None)
    }

    /// The cluster and its clients, with no process started. `processes` run beside simulated brokers, and `program` is the
    /// user's program, if that is the client.
    pub(crate) fn with_processes(
        plan: &'p Plan,
        how: &How<'_>,
        extras: &Extras,
        hub: Option<Rc<Hub>>,
        processes: Option<Rc<dyn Processes>>,
        program: Option<Rc<dyn Program>>,
    ) -> Run<'p> {
        let surroundings = Surroundings { hub, processes, program };
        let clients = build::clients(plan);
        let mut names = names_of_cluster(plan);
        let nodes = ClientNodes::new(plan, &clients, &mut names);
        let apps = Apps::new(plan, how, extras, nodes.auditor, &mut names);

        let mut observer = observer_of_clients(plan, how, &nodes, &names);
        surroundings.prepare(&mut observer, plan);
        observer.watches = extras.watches.iter().map(|watch| (watch.name.clone(), (watch.make)())).collect();
        observer.checks.outboxes = apps.outbox_checks;
        let faults = faults_of(plan, &nodes, apps.named, &surroundings);

        let test = TestApps::of(extras);
        let topics = TopicIds::default();
        let machines = Machines {
            // The only world that has schemas has refused wrong ones.
            schemas: LoadedSchema::of_plan(plan).unwrap_or_default(),
            plan: plan.clone(),
            bugs: how.bugs.to_vec(),
            clients,
            extras: extras.clone(),
            is_embedded: surroundings.is_embedded(),
            real: surroundings.real(),
            processes: surroundings.processes.clone(),
            attachment: surroundings.attachment(),
            outboxes: apps.outboxes.iter().map(|(_, app)| app.clone()).collect(),
            upgrades: faults.upgrades.clone(),
            crashed: faults.crashed.clone(),
            made: test.made.clone(),
            topics: topics.clone(),
        };
        let last_node = nodes.auditor.0 + faults.apps.len() as u32;
        let kernel = kernel_of(plan, observer, machines, last_node, surroundings.hub.as_deref());

        let wants_answer = wants_answer(plan, how) || surroundings.is_embedded();
        let mut run = Run {
            plan,
            kernel: Lent::new(kernel),
            monitor: surroundings.can_be_monitored().then(Monitor::new),
            hub: surroundings.hub,
            program: surroundings.program,
            served: Default::default(),
            faults,
            nodes,
            test,
            ending: Default::default(),
            looks: Default::default(),
            output: Output { folder: how.folder.cloned(), ..Output::default() },
            outboxes: apps.outboxes,
            topics,
            names,
            zero: Time(0),
            until: how.until,
            limit: None,
            extra: Vec::new(),
        };
        if wants_answer {
            run.prepare_answer();
        }
        run
    }
}

/// Whatever takes part in a run beside its kernel.
struct Surroundings {
    hub: Option<Rc<Hub>>,
    processes: Option<Rc<dyn Processes>>,
    program: Option<Rc<dyn Program>>,
}

impl Surroundings {
    fn real(&self) -> Option<Rc<dyn RealCluster>> {
        self.hub.as_ref()?.real.clone()
    }

    /// The real brokers, or else the simulated processes.
    fn attachment(&self) -> Option<Rc<dyn Attachment>> {
        match self.real() {
            Some(real) => Some(real),
            None => Some(self.processes.clone()?),
        }
    }

    /// Whether the cluster is part of a user's simulation.
    fn is_embedded(&self) -> bool {
        self.hub.as_ref().is_some_and(|hub| hub.is_embedded)
    }

    /// Whether the run may be watched in wall time. Other simulators replace the clock.
    fn can_be_monitored(&self) -> bool {
        self.hub.as_ref().is_none_or(|hub| hub.program.is_none() && (hub.real.is_some() || hub.can_be_monitored()))
    }

    /// Gives the observer its handles, and switches off the checks that cannot see enough of this run.
    fn prepare(&self, observer: &mut Observer, plan: &Plan) {
        if self.is_embedded() {
            // Service bounds start when faults end, and the faults of the user's simulator are unknown here.
            observer.checks.service = None;
            observer.records.series = Some(Default::default());
        }
        if let Some(real) = self.real() {
            attach_real_brokers(observer, real);
        }
        if let Some(processes) = &self.processes {
            // The gate also tells the processes of their requests.
            observer.gate = Some(Box::default());
            observer.requests = processes.requests();
            observer.calls.has_libraries = true;
        }
        observer.outside.processes = self.processes.clone();
        observer.outside.attachment = self.attachment();
        if let Some(program) = &self.program {
            observer.serve(plan, program.serving());
        }
    }
}

/// Prepares an observer for brokers outside the kernel. They apply request faults themselves, and their own checks replace
/// those that read the state of a simulated broker.
fn attach_real_brokers(observer: &mut Observer, real: Rc<dyn RealCluster>) {
    observer.gate = None;
    observer.requests = real.requests();
    observer.checks.service = None;
    observer.checks.oracles = None;
    observer.checks.has_truth = real.capabilities().has(Feature::Internals);
    observer.calls.has_libraries = true;
    observer.outside.external = real.external_checks();
    observer.outside.real = Some(real);
}

/// The applications of a run. Their nodes follow the auditor's: those of a test, those with an outbox, and the fuzzer.
struct Apps {
    named: Vec<(String, NodeId)>,
    outboxes: Vec<(NodeId, Rc<OutboxApp>)>,
    outbox_checks: Outboxes,
}

impl Apps {
    /// Numbers the applications from the node after `auditor` on, and adds them to `names`.
    fn new(plan: &Plan, how: &How<'_>, extras: &Extras, auditor: NodeId, names: &mut Names) -> Apps {
        let mut named = Vec::new();
        let mut add = |name: &str| {
            let node = NodeId(auditor.0 + 1 + named.len() as u32);
            names.node(node, name);
            named.push((name.to_owned(), node));
            node
        };
        for app in &extras.apps {
            add(&app.name);
        }
        let (mut outboxes, mut promises) = (Vec::new(), Vec::new());
        for (app, promise) in build::outboxes(plan, build::planted(how.bugs)) {
            let node = add(&app.outbox.name);
            outboxes.push((node, Rc::new(app)));
            promises.push((node, promise));
        }
        if plan.cluster.is_fuzzed() {
            add(FUZZED);
        }
        Apps { named, outboxes, outbox_checks: Outboxes::new(promises) }
    }
}

/// The names of the admin and the dedicated controllers. Brokers need none.
fn names_of_cluster(plan: &Plan) -> Names {
    let mut names = Names::new(Time(0));
    names.node(ADMIN, "admin");
    for id in plan.cluster.dedicated_ids() {
        names.node(NodeId(id), &plan.cluster.target_of(id).to_string());
    }
    names
}

/// An observer that knows the voters of a plan, and what each of its clients promises.
fn observer_of_clients(plan: &Plan, how: &How<'_>, nodes: &ClientNodes, names: &Names) -> Observer {
    let voters = plan.cluster.controller_ids().map(|id| id as i32).collect();
    let config = ModelConfig { voters, acks_all: nodes.acks_all.clone(), names: names.clone() };
    let without_acks_all = nodes.producers.iter().copied().filter(|node| !nodes.acks_all.contains(node));
    let mut observer = Observer::new(config, without_acks_all.chain([ACKS_ONE]).collect(), plan, how);
    observer.auditor = Some(nodes.auditor);
    observer.checks.transactions = Transactions::new(nodes.read_committed.clone());
    observer
}

/// The state of a plan's faults before the first, with everything that they can target.
fn faults_of(plan: &Plan, nodes: &ClientNodes, apps: Vec<(String, NodeId)>, surroundings: &Surroundings) -> Faults {
    let brokers = broker_nodes(plan.cluster.nodes());
    let mut faults = Faults::new(plan, brokers, nodes.producers.clone(), nodes.consumers.clone(), nodes.groups.clone());
    faults.apps = apps;
    if let Some(program) = &surroundings.program {
        if !program.serving().probes {
            faults.atlas.keep_only_copies();
        }
        faults.program = Some(program.clone());
    }
    faults
}

/// A kernel with the nodes from 0 to `last_node`, none of them started, and with the plan's offsets on the brokers' clocks.
/// With a `hub`, its messages go over that hub's network.
fn kernel_of(plan: &Plan, observer: Observer, machines: Machines, last_node: u32, hub: Option<&Hub>) -> SimKernel {
    let is_recorded = observer.records.record.is_some();
    let mut config = build::kernel_config(plan, is_recorded);
    if let Some(epoch) = hub.and_then(Hub::epoch) {
        config.epoch = epoch;
    }
    let mut kernel = Kernel::new(config, observer, move |node, incarnation| machines.make(node, incarnation));
    if hub.is_some() {
        kernel.use_external_network();
    }
    for _ in 0..=last_node {
        kernel.add_node();
    }
    for (id, offset) in plan.cluster.broker_ids().zip(&plan.clock_offsets) {
        kernel.apply(Fault::ClockOffset { node: NodeId(id), nanos: offset.0 });
    }
    kernel
}

/// Whether the caller, the folder or the plan's expectations need the key figures and the findings.
fn wants_answer(plan: &Plan, how: &How<'_>) -> bool {
    how.answer || how.folder.is_some() || Counts::needs_figures(&plan.expect) || super::unchecked::forbids_figures(plan)
}
