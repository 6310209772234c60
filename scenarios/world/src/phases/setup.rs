//! Builds the kernel, the checks and the machines of a run.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_contract::{NodeId, Time};
use tribunal_language::Plan;
use tribunal_model::{FUZZED, ModelConfig, Names, Outboxes, Transactions};
use tribunal_sim::{Fault, Kernel};

use super::machines::Machines;
use super::parts::{Output, TestApps};
use super::{ClientNodes, Program, Run};
use crate::build;
use crate::capabilities::Feature;
use crate::checks::bounds::Counts;
use crate::faults::Faults;
use crate::hosts::Hub;
use crate::ids::ADMIN;
use crate::kernel::observer::Observer;
use crate::kernel::observer::reported::ACKS_ONE;
use crate::kernel::{Attachment, Lent, Processes};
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
        let brokers = Vec::from_iter((1..=plan.cluster.nodes()).map(NodeId));
        let clients = build::clients(plan);
        let mut names = Names::new(Time(0));
        names.node(ADMIN, "admin");
        for id in plan.cluster.dedicated_ids() {
            names.node(NodeId(id), &plan.cluster.target_of(id).to_string());
        }
        let nodes = ClientNodes::new(plan, &clients, &mut names);
        let auditor = nodes.auditor;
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
        let weak =
            nodes.producers.iter().copied().filter(|node| !nodes.acks_all.contains(node)).chain([ACKS_ONE]).collect();
        let config = ModelConfig { voters, acks_all: nodes.acks_all.clone(), names: names.clone() };
        let mut observer = Observer::new(config, weak, plan, how);
        let is_embedded = hub.as_ref().is_some_and(|hub| hub.is_embedded);
        if is_embedded {
            // Service bounds start when faults end, and the faults of the user's simulator are unknown here.
            (observer.checks.service, observer.records.series) = (None, Some(Default::default()));
        }
        let real = hub.as_ref().and_then(|hub| hub.real.clone());
        if let Some(real) = &real {
            (observer.checks.service, observer.gate, observer.requests, observer.outside.real) =
                (None, None, real.requests(), Some(real.clone()));
            (observer.checks.has_truth, observer.checks.oracles) = (real.capabilities().has(Feature::Internals), None);
            observer.calls.has_libraries = true;
            observer.outside.external = real.external_checks();
        }
        let attachment = real.clone().map(|real| real as Rc<dyn Attachment>).or_else(|| Some(processes.clone()?));
        if let Some(processes) = &processes {
            // The gate also tells the processes of their requests.
            (observer.gate, observer.requests, observer.calls.has_libraries) =
                (Some(Box::default()), processes.requests(), true);
        }
        (observer.outside.processes, observer.outside.attachment) = (processes.clone(), attachment.clone());
        program.iter().for_each(|program| observer.serve(plan, program.serving()));
        observer.auditor = Some(auditor);
        observer.watches = extras.watches.iter().map(|watch| (watch.name.clone(), (watch.make)())).collect();
        observer.checks.transactions = Transactions::new(nodes.read_committed.clone());
        let record = observer.records.record.is_some();
        observer.checks.outboxes = Outboxes::new(outbox_nodes.clone().zip(promises));
        let mut faults =
            Faults::new(plan, brokers, nodes.producers.clone(), nodes.consumers.clone(), nodes.groups.clone());
        faults.apps = app_names.into_iter().zip((auditor.0 + 1..).map(NodeId)).collect();
        if program.as_ref().is_some_and(|program| !program.serving().probes) {
            faults.atlas.keep_only_copies();
        }
        faults.program = program.clone().map(|program| program as _);
        let (made, topics): (Rc<RefCell<Vec<_>>>, TopicIds) = Default::default();
        let machines = Machines {
            // The only world that has schemas has refused wrong ones.
            schemas: crate::apps::topic_schemas::LoadedSchema::of_plan(plan).unwrap_or_default(),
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
            program,
            served: Default::default(),
            faults,
            nodes,
            test: TestApps {
                apps: extras.apps.clone(),
                settle: extras.settle,
                made,
                has_watches: !extras.watches.is_empty(),
            },
            ending: Default::default(),
            looks: Default::default(),
            output: Output { folder: how.folder.cloned(), ..Output::default() },
            outboxes: outbox_nodes.zip(outboxes).collect(),
            topics,
            names,
            zero: Time(0),
            until: how.until,
            limit: None,
            extra: Vec::new(),
        };
        if how.answer
            || how.folder.is_some()
            || is_embedded
            || Counts::needs_figures(&plan.expect)
            || super::unchecked::forbids_figures(plan)
        {
            run.prepare_answer();
        }
        run
    }
}
