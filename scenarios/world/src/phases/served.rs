//! The phases of a run whose clients are a user's program. The program decides when the safety phase begins and ends.

mod control;
mod lines;
mod results;

use tribunal_common::TopicIdPartition;
use tribunal_contract::{SortedMap, SortedSet, Span, Time};
use tribunal_explain::evidence::Measures;
use tribunal_language::{Action, Plan, Target};
use tribunal_model::{Excuses, Property, PropertyKind, Violation};

use self::results::ProgramResults;
use super::key_figures::{CountsByPartition, cases_of};
use super::{Run, STEP};
use crate::capabilities::Feature;
use crate::cluster;
use crate::ids::FOREIGN;
use crate::kernel::observer::Observer;
use crate::outside::Serving;

pub use self::control::{Control, InjectError, Program};

/// A wait that lets the nodes take the steps that are due.
pub(super) const MOMENT: Span = Span::from_millis(1);
/// The longest that a fault is awaited in simulated time. It outlasts each of Kafka's timeouts that a fault can reach.
const AWAITED_IN_SIMULATION: Span = Span::from_secs(120);
/// The time that replicas get to catch up before their logs are judged.
const SETTLES_WITHIN: Span = Span::from_secs(20);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The brokers start.
    #[default]
    Starting,
    /// The program's own topics and servers are set up.
    Preparing,
    /// The faults of time zero begin.
    Opening,
    Serving,
    Ended,
}

/// The state of a run with a program.
#[derive(Default)]
pub(super) struct Served {
    /// The plan with the faults that were added while it ran, if there are any.
    pub(super) plan: Option<Plan>,
    pub(super) notes: Vec<String>,
    /// Why the verdict is inconclusive.
    pub(super) limit: Option<String>,
    pub(super) results: ProgramResults,
    stage: Stage,
    /// Who has added a fault, by its index.
    origins: SortedMap<usize, &'static str>,
    told: lines::Reported,
    /// The last episode that has begun.
    episode: u32,
    /// The number of requests that were handed to simulated brokers.
    asked: u32,
    /// Whether the history lacks the program's last requests.
    pub(super) is_partial: bool,
}

impl Run<'_> {
    pub(super) fn serving(&self) -> Option<Serving> {
        self.kernel.observer().outside.reported.as_ref().map(|reported| reported.serving)
    }

    pub(super) fn whole_plan(&self) -> &Plan {
        self.served.plan.as_ref().unwrap_or(self.plan)
    }

    /// Gives nodes to the program's clients, and to each `client.id` or app that a fault names. In simulated time
    /// every instance of an app has one.
    pub(super) fn add_guests(&mut self) {
        let Some(attached) = self.attachment().filter(|_| self.serving().is_some()) else { return };
        let named = self.whole_plan().faults.iter().flat_map(|fault| fault.action.targets()).filter_map(Target::app);
        // Nodes that only a fault needs come last, so that plans with other faults have the same start.
        let (mut names, mut of_faults) = (vec![FOREIGN.to_owned()], Vec::from_iter(named.map(str::to_owned)));
        let servers = self.plan.live.servers();
        for app in self.plan.live.apps.iter().chain(&servers).filter(|_| attached.process_control().is_some()) {
            let is_scaled = self.plan.faults.iter().any(|fault| {
                let Action::ExtraInstance(extra) = &fault.action else {
                    return false;
                };
                extra.of.app() == Some(&app.name)
            });
            of_faults.extend(is_scaled.then(|| format!("{}/{}", app.name, app.instances)));
            match app.instances {
                1 if !of_faults.contains(&format!("{}/0", app.name)) => names.push(app.name.clone()),
                count => names.extend((0..count).map(|number| format!("{}/{number}", app.name))),
            }
        }
        let containers = self.plan.live.container_hosts();
        names.extend(containers.iter().filter(|_| attached.process_control().is_some()).map(|host| host.name.clone()));
        let is_server =
            |name: &str| servers.iter().chain(&containers).any(|app| name.split('/').next() == Some(&app.name));
        for name in names.into_iter().chain(of_faults) {
            if self.faults.apps.iter().all(|(known, _)| *known != name) {
                let node = self.kernel.add_node();
                self.names.node(node, &name);
                // At real brokers, the faults of all clients apply to the named ones through this node.
                self.faults.consumers.extend(
                    (name == FOREIGN || attached.process_control().is_some() && !is_server(&name)).then_some(node),
                );
                attached.facts().borrow_mut().guests.insert(name.clone(), node);
                if self.processes().is_some() {
                    self.kernel.start(node);
                }
                self.faults.servers.extend(is_server(&name).then_some(node));
                self.faults.apps.push((name, node));
            }
        }
        self.faults.name_clients(&self.kernel);
    }

    /// Lets the program control the run. Returns whether it has ended the present stage.
    pub(super) fn consult_program(&mut self) -> bool {
        let Some(program) = self.program.clone() else { return false };
        let stage = self.served.stage;
        program.control(&mut Control(self));
        self.served.stage != stage
    }

    /// Ends the safety phase of a program that cannot go on.
    pub(super) fn end_serving(&mut self) {
        self.served.stage = Stage::Ended;
    }

    pub(super) async fn await_program(&mut self) {
        self.served.stage = self.served.stage.max(Stage::Preparing);
        while self.serving().is_some() && self.served.stage == Stage::Preparing && self.kernel.stop().is_none() {
            self.run_to(self.kernel.now() + STEP).await;
        }
    }

    /// Takes over the topics that the program has created.
    pub(super) fn learn_topics(&mut self) {
        self.faults.renew_topics(&mut self.kernel);
        for (name, id) in &self.faults.ids {
            if self.names.of_topic(TopicIdPartition { topic: *id, partition: 0 }).is_none() {
                self.names.topic(*id, name);
                self.kernel.observer_mut().triggers.name_topic(*id, name);
            }
        }
    }

    /// Injects faults until the program has ended. Returns the plan with every fault that was added.
    pub(super) async fn serve_program(&mut self) -> Plan {
        self.resolve_conditions();
        self.run_to(self.kernel.now() + MOMENT).await;
        self.served.stage = self.served.stage.max(Stage::Serving);
        let end = self.until.map_or(Time(u64::MAX), |until| self.zero + until);
        while self.served.stage == Stage::Serving && self.kernel.stop().is_none() && self.kernel.now() < end {
            self.run_to((self.kernel.now() + STEP).min(end)).await;
            self.faults.restart_repaired(&mut self.kernel);
            self.learn_topics();
            self.resolve_conditions();
        }
        self.served.notes.extend(self.without_effect());
        let effective: SortedSet<usize> = self.effective().map(|one| one.fault).collect();
        self.faults.count = effective.len() as u64;
        self.served.plan.take().unwrap_or_else(|| self.plan.clone())
    }

    /// The acknowledged records that the leaders' logs lack, where those take the place of the final reads.
    pub(super) fn lost_by_logs(&self, measures: &Measures) -> Option<CountsByPartition> {
        let observer = self.kernel.observer();
        let mut counts = CountsByPartition::new();
        if observer.hears_brokers() {
            for loss in observer.lost_acknowledgements() {
                *counts.entry(loss.partition).or_default() += loss.subjects.len() as u64;
            }
            return Some(counts);
        }
        let real_brokers = self.serving().and(self.real())?;
        if !real_brokers.facts().borrow().checked.contains_key(&Property::LostWrite) {
            return None;
        }
        counts = cases_of(measures, Property::LostWrite);
        let excused = observer.checks.found.excused.iter().filter(|one| one.property == Property::LostWrite);
        *counts.entry(None).or_default() += excused.count() as u64;
        Some(counts)
    }

    /// Keeps the cluster running after the program's end, until the scenario's own broker faults that are under way have ended.
    /// A loss often shows only at the failover that follows. Returns whether the run has had such a fault.
    async fn finish_written_faults(&mut self) -> bool {
        let plan = self.plan;
        let is_ended_early = self.limit.is_some() || self.until.is_some();
        if !plan.cluster.predicts_kafka() || is_ended_early {
            return false;
        }
        let mut last_end = None;
        for happened in &self.faults.log.happened {
            let fault = &plan.faults[happened.fault];
            let is_written = !fault.is_drawn && !self.served.has_added(happened.fault);
            let is_node_of_cluster = |target: &&Target| !target.is_client() && target.app().is_none();
            let hits_brokers = fault.action.targets().iter().any(is_node_of_cluster);
            if is_written && hits_brokers {
                last_end =
                    last_end.max(Some(happened.began + fault.longest(&plan.cluster).min(self.longest_awaited_fault())));
            }
        }
        let Some(end) = last_end else { return false };
        // Faults that have not begun would meet no client.
        self.faults.cancel_unbegun(&mut self.kernel);
        let has_scheduled_tasks = |run: &Self| run.faults.log.happened.iter().any(|fault| fault.pending_tasks > 0);
        while has_scheduled_tasks(self) && self.kernel.now() < end && self.kernel.stop().is_none() {
            self.run_to(self.kernel.now() + STEP).await;
        }
        true
    }

    /// In real time a user waits, so a fault is awaited only until a controller and then a leader can have been replaced.
    fn longest_awaited_fault(&self) -> Span {
        if self.can().has(Feature::Repeatable) {
            return AWAITED_IN_SIMULATION;
        }
        let cluster = &self.plan.cluster;
        let new_controller = cluster.fetch_timeout + cluster.election_timeout.times(2);
        new_controller + cluster.session_timeout + cluster.heartbeat_interval
    }

    /// Heals the cluster and reads it, as far as a check needs that: a test should not wait for it otherwise.
    pub(super) async fn end_program(&mut self) {
        let has_harmed_brokers = self.finish_written_faults().await;
        let (observer, plan) = (self.kernel.observer(), self.plan);
        let Some(reported) =
            observer.outside.reported.as_ref().filter(|_| self.limit.is_none() && self.until.is_none())
        else {
            return;
        };
        let (serving, id_of) = (reported.serving, |name: &str| cluster::of(&self.kernel).topic_id(&self.kernel, name));
        let mut compacted =
            plan.topics.iter().filter(|topic| topic.cleanup.compacts()).filter_map(|topic| id_of(&topic.name));
        let has_deleted_keys = compacted.any(|topic| reported.deleted_from.iter().any(|id| id.topic == topic));
        let can_read = !self.served.is_partial
            && self.faults.buried.is_empty()
            && plan.topics.iter().all(|topic| id_of(&topic.name).is_some());
        // No response tells the offset of a record with acks=0, so only the final reads can miss it.
        let may_have_lost_unanswered = has_harmed_brokers && observer.checks.history.has_sends_without_acks();
        if serving.probes || (has_deleted_keys || may_have_lost_unanswered) && can_read {
            return self.liveness().await;
        }
        if has_deleted_keys {
            self.served.notes.push(
                "deleted-key-returns is not checked: it needs the whole history, every broker and every topic"
                    .to_owned(),
            );
        }
        let compares_files = !self.can().has(Feature::Internals);
        let must_settle = compares_files || has_harmed_brokers;
        let Some(within) = serving.in_sync_within.or(must_settle.then_some(SETTLES_WITHIN)) else { return };
        self.faults.heal(plan, &mut self.kernel);
        self.kernel.observer_mut().triggers = Default::default();
        self.await_brokers().await;
        let healed = *self.ending.healed.insert(self.kernel.now());
        let lags = |run: &Self, id: TopicIdPartition| !run.is_in_sync(id, &run.faults.buried);
        let is_settled = |run: &Self| {
            let observer = run.kernel.observer();
            observer.known.partitions.keys().all(|id| {
                !lags(run, *id) && cluster::of(&run.kernel).final_end(&run.kernel, *id, false, healed).is_some()
            })
        };
        while !is_settled(self) && self.kernel.now() < healed + within && self.kernel.stop().is_none() {
            self.run_to(self.kernel.now() + STEP).await;
        }
        let observer = self.kernel.observer();
        let late = observer.known.partitions.keys().filter(|id| serving.in_sync_within.is_some() && lags(self, **id));
        self.extra.extend(Vec::from_iter(late.map(|id| self.not_in_sync(*id))));
    }
}

impl Served {
    /// Whether this fault was added while the run went on.
    pub(super) fn has_added(&self, fault: usize) -> bool {
        self.origins.contains_key(&fault)
    }

    pub(super) fn has_added_faults(&self) -> bool {
        !self.origins.is_empty()
    }

    /// Removes the anomalies of properties that need a workload. A program's losses are found in the brokers' logs instead.
    pub(super) fn keep_checked(observer: &Observer, found: &mut Vec<Violation>) {
        let Some(reported) = &observer.outside.reported else { return };
        found.retain(|one| match one.property {
            _ if one.needs_named_excuse() => true,
            Property::LostWrite => {
                one.partition.is_none_or(|id| observer.is_of_workloads(id))
                    || reported.serving.probes && Excuses::is_about_workload(one, observer.checks.invariants.truth())
            }
            property => property.kind() != PropertyKind::Validation || reported.serving.checks(property),
        });
    }

    /// Adds the records that were acknowledged to a program, and that the last leaders lack.
    pub(super) fn add_losses(&mut self, observer: &mut Observer, found: &mut Vec<Violation>) {
        let lost = observer.unexcused_losses(|observer, id| !observer.is_of_workloads(id));
        let Some(reported) = &observer.outside.reported else { return };
        for lost in lost {
            match reported.serving.fails_on_lost_write || reported.serving.probes {
                true => found.push(lost),
                false => self.notes.push(format!(
                    "{}; name `{}` in `also_never` to fail on it",
                    lost.detail,
                    Property::LostWrite
                )),
            }
        }
    }
}
