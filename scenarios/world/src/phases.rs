//! The phases of a run.

mod answer;
mod catch_up;
mod client_nodes;
mod external;
mod guests;
mod key_figures;
mod library_incidents;
mod liveness;
mod long;
mod machines;
mod oracles;
mod outage;
mod outboxes;
mod outcomes;
mod parts;
mod processes;
mod real;
mod repeat;
mod replication;
mod resources;
mod run_events;
mod served;
mod setup;
mod start_faults;
mod timer_phases;
mod unchecked;
mod untested;
mod vanished;
mod verdict;
mod warm_up;

use std::pin::pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use tribunal_contract::{NodeId, Span, Time};
use tribunal_language::{Action, Condition, Plan, Target, Trigger};
use tribunal_model::{Names, Property};
use tribunal_reports::{ReportError, RunFolder};
use tribunal_sim::Ran;

use super::faults::Faults;
use crate::apps::outbox::OutboxApp;
use crate::capabilities::Capabilities;
use crate::checks::service::LOOK;
use crate::cluster;
use crate::examination::examine;
use crate::hosts::Hub;
use crate::kernel::scene::World;
use crate::kernel::{Attachment, Lent, images};
use crate::node::stand_in::TopicIds;
use crate::trial::monitor::Monitor;
use crate::trial::{Trial, Violation};

pub(crate) use self::client_nodes::ClientNodes;
pub use self::served::{Control, InjectError, Program};
pub(crate) use self::unchecked::named_properties;

/// A cluster without faults must be up within this time.
const WARM_UP_LIMIT: Span = Span::from_secs(60);
/// The interval at which a phase is checked for its end.
const STEP: Span = Span::from_millis(100);

/// Gives a run its folder, if it gets one, once its violations are known.
pub(super) type FolderOf<'a> = &'a mut dyn FnMut(&[Violation]) -> Result<Option<RunFolder>, ReportError>;

/// One run. Its phases are async, so that another simulator can run while they wait.
pub(super) struct Run<'p> {
    plan: &'p Plan,
    kernel: Lent,
    /// The other simulator, if one carries the run.
    hub: Option<Rc<Hub>>,
    /// The user's program, if that is the client.
    program: Option<Rc<dyn Program>>,
    faults: Faults,
    served: served::Served,
    nodes: ClientNodes,
    test: parts::TestApps,
    ending: parts::Ending,
    looks: parts::Looks,
    output: parts::Output,
    outboxes: Vec<(NodeId, Rc<OutboxApp>)>,
    topics: TopicIds,
    names: Names,
    zero: Time,
    /// The early end of the run, counted from the workload's zero; none runs all phases.
    until: Option<Span>,
    monitor: Option<Monitor>,
    /// The limit that has ended the run.
    limit: Option<String>,
    extra: Vec<tribunal_model::Violation>,
}

impl<'p> Run<'p> {
    /// Runs all phases and judges the run. `folder` gives it its folder, if it gets one.
    pub(super) async fn finish(mut self, folder: FolderOf<'_>) -> Result<Trial, ReportError> {
        self.note_ineffective_faults();
        let is_up = self.warm_up().await;
        if !is_up {
            return self.conclude(folder).await;
        }
        self.begin_workload();
        if self.serving().is_some() {
            // The program may have added faults, so the run ends with another plan than it began with.
            let plan = self.serve_program().await;
            let mut run = Run { plan: &plan, ..self };
            run.end_program().await;
            return run.conclude(folder).await;
        }
        self.run_workload().await;
        self.conclude(folder).await
    }

    /// Runs the phases from the start of the workload to the end of the final reads.
    async fn run_workload(&mut self) {
        self.safety().await;
        self.liveness().await;
        self.await_retention().await;
    }

    /// Makes a run inconclusive that has a `process` fault and no simulated processes.
    fn note_ineffective_faults(&mut self) {
        let has_process_fault = self.plan.faults.iter().any(|fault| matches!(fault.action, Action::Process(_)));
        if has_process_fault && self.kernel.observer().process_control().is_none() {
            self.limit = Some("a `process` fault has no effect without --deterministic".to_owned());
        }
    }

    /// What the world of this run can do.
    fn can(&self) -> Capabilities {
        match &self.kernel.observer().outside.attachment {
            Some(attachment) => attachment.capabilities(),
            None => cluster::of(&self.kernel).capabilities(),
        }
    }

    /// Ends a run whose phases are over: examines the brokers, ends the processes, and judges what has happened.
    async fn conclude(mut self, folder: FolderOf<'_>) -> Result<Trial, ReportError> {
        if self.is_cut_short() {
            self.announce_early_end();
        }
        self.note_disturbances();
        if let Some(real) = self.real() {
            self.examine_real(&*real).await;
        } else if self.ending.audited {
            self.extra.extend(examine(&mut self.kernel, self.plan, &self.faults.brokers, None, &self.names));
        }
        self.finish_processes();
        self.note_topic_events();
        self.into_trial(folder)
    }

    fn announce_early_end(&self) {
        if let Some(processes) = self.kernel.observer().process_control() {
            processes.see_early_end();
        }
        if let Some(real) = self.real() {
            real.see_early_end();
        }
    }

    fn attachment(&self) -> Option<Rc<dyn Attachment>> {
        self.kernel.observer().outside.attachment.clone()
    }

    /// The applications of the test.
    fn app_nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        let first = self.nodes.auditor.0 + 1;
        (first..first + self.test.apps.len() as u32).map(NodeId)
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
            None if let Some(processes) = self.processes() => self.run_with_processes(&*processes, limit).await,
            None if self.output.has_spilled && self.ending.healed.is_some() => self.run_in_slices(limit),
            None => self.kernel.run_until(limit),
        }
    }

    /// Lets the checks look at the cluster, takes what was recorded out of memory, and ends the run if resources run out.
    fn do_periodic_work(&mut self) {
        self.look();
        if self.output.window.is_some() {
            self.drop_before_window();
        } else {
            self.spill();
        }
        self.watch_resources();
    }

    /// Runs to `limit` and performs what is scheduled on the way.
    async fn run_to(&mut self, limit: Time) {
        loop {
            self.faults.serve_requests(self.served.plan.as_ref().unwrap_or(self.plan), &mut self.kernel);
            self.schedule_fired();
            let has_program_ended_stage = self.consult_program();
            if has_program_ended_stage {
                return;
            }
            if self.processes().is_some() {
                // The program has run as simulated processes just now, and may have let a held request go on.
                self.faults.serve_requests(self.served.plan.as_ref().unwrap_or(self.plan), &mut self.kernel);
            }
            let due = self.faults.program.as_ref().and_then(|program| program.due());
            let until = self.looks.next_look.into_iter().chain(due).fold(limit, Time::min);
            match self.run_until(until).await {
                Ran::Limit => {
                    if self.looks.next_look.is_some_and(|look| look <= until) {
                        self.looks.next_look = Some(until + LOOK);
                        self.do_periodic_work();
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
        for fired in self.kernel.observer_mut().triggers.take_fired() {
            let at = self.kernel.now() + self.plan.faults[fired.fault].after;
            self.faults.plan_fault(&mut self.kernel, at, fired.fault, Some(fired.subject));
        }
    }

    /// Judges the service of the cluster.
    fn look(&mut self) {
        self.name_internal_topics();
        self.note_disturbances();
        self.look_externally();
        self.describe_outage();
        self.take_findings();
        self.consult_oracles();
        self.examine_rewritten();
        // The checks of this look cover the time since the last one, so values are forgotten only for the next.
        let plan = self.served.plan.as_ref().unwrap_or(self.plan);
        self.faults.tell_settings(plan, &mut self.kernel);
        self.faults.confirm_settings(plan, &self.kernel);
        let Some(mut service) = self.kernel.observer_mut().checks.service.take() else { return };
        let truth = self.kernel.observer().checks.invariants.truth();
        let mut found = service.look(self.kernel.now(), truth, &World(&self.kernel));
        found.extend(self.looks.images.look(
            self.kernel.now(),
            self.kernel.observer().known.partitions.len(),
            images::all(&self.kernel),
            &self.names,
        ));
        let observer = self.kernel.observer_mut();
        observer.checks.service = Some(service);
        found.into_iter().for_each(|violation| observer.found(violation));
    }

    /// Gives violations the names of the coordinators' topics, which brokers create when a client needs them.
    fn name_internal_topics(&mut self) {
        let partitions = self.kernel.observer().known.partitions.len();
        if std::mem::replace(&mut self.looks.named_partitions, partitions) == partitions {
            return;
        }
        for name in ["__consumer_offsets", "__transaction_state"].into_iter().chain(crate::fuzz::TOPICS) {
            if let Some(id) = cluster::of(&self.kernel).topic_id(&self.kernel, name) {
                self.names.topic(id, name);
                self.kernel.observer_mut().checks.invariants.name_topic(id, name);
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
            self.kernel.observer_mut().triggers.of.insert(index, nodes);
        }
    }

    /// Whether the run has reached its early end.
    fn is_cut_short(&self) -> bool {
        self.until.is_some_and(|until| self.kernel.now() >= self.zero + until)
    }

    fn no_progress(&mut self, detail: String) {
        self.extra.push(tribunal_model::Violation::new(Property::NoProgress, None, self.kernel.now(), detail));
    }
}

/// Runs phases on the kernel alone, where they never wait.
pub(crate) fn complete<T>(phases: impl Future<Output = T>) -> T {
    match pin!(phases).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => unreachable!("the phases wait only for an external network"),
    }
}
