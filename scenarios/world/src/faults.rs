//! The state of planned faults: what is scheduled, what starts it and what ends it.

pub(crate) mod actions;
pub(crate) mod atlas;
pub(crate) mod clients;
mod clocks;
pub(crate) mod cuts;
pub(crate) mod deviations;
pub(crate) mod disk_faults;
pub(crate) mod effects;
pub(crate) mod fault_log;
pub(crate) mod healing;
pub(crate) mod held_writes;
pub(crate) mod idle;
pub(crate) mod membership;
pub(crate) mod moves;
mod network_faults;
pub(crate) mod operations;
mod process_faults;
mod requests;
mod rolls;
pub(crate) mod served;
pub(crate) mod targets;
pub(crate) mod topic_actions;
mod topic_settings;
pub(crate) mod weakening;
pub(crate) mod zombie;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use tribunal_common::{TopicIdPartition, TruncationMode};
use tribunal_contract::{NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_explain::evidence::Signal;
use tribunal_language::{Partition, Plan, Stop};
use tribunal_protocol::Str;
use tribunal_sim::{Fault as KernelFault, Mode};

use super::node::Node;
use crate::cluster;
use crate::faults::atlas::{Atlas, Damage};
use crate::faults::fault_log::FaultLog;
use crate::kernel::SimKernel;
use crate::outside::ServedProgram;

/// The interval at which a broker that is about to restart is checked for having stopped.
const RESTART_POLL: Span = Span::from_millis(100);

/// Producers as they were at their crash. Their successors go on with the numbers of their records.
pub(super) type Crashed = Rc<RefCell<SortedMap<NodeId, Box<crate::apps::ProducerApp>>>>;

/// A scheduled task.
#[derive(Clone, Debug)]
pub(super) enum Task {
    /// Performs a planned fault. `subject` is the node at which its trigger came true, if it has one.
    Fault { fault: usize, subject: Option<NodeId> },
    /// Ends a cut.
    Uncut(Vec<(NodeId, NodeId)>),
    /// Ends the settings that were imposed with this token.
    Lift(usize),
    /// Tells a broker's new process that its disk is still stalled or slow.
    TellOfDisk(NodeId),
    /// Takes back a jump of a clock by so many nanoseconds, and ends its drift if it began one.
    SetClock { node: NodeId, nanos: i64, drifts: bool },
    /// Marks the end of a fault of an app, which its supervisor performs.
    AppReturns,
    /// Stops an instance of an app whose turn in a rolling restart has come.
    StopApp { instance: String, signal: Signal, down: Span, loses_power: bool },
    /// Ends a process of a producer once it knows the outcome of every record.
    CloseProducer { node: NodeId, incarnation: Option<u32> },
    /// Ends the request fault with this index in the plan.
    Disarm(usize),
    /// Ends the `process` fault with this index in the plan.
    EndProcessFault(usize),
    /// Resets the connections between a broker and the others.
    Disconnect(NodeId),
    /// Leaves a broker down for good once it has stopped, if the atlas allows that then. If not, until the healing.
    Bury(NodeId),
    /// Checks the progress of a broker's decommission, and continues it.
    Drain { node: NodeId, look: Span },
    /// Unregisters a decommissioned broker once it has stopped.
    Forget(NodeId),
    /// Toggles a flapping cut: whether it is made next, the interval, and the end.
    Flap { links: Vec<(NodeId, NodeId)>, cut: bool, every: Span, until: Option<Time> },
    /// Looks whether the operation with this index in the plan is over.
    PollOperation { fault: usize, until: Option<Time> },
    /// Lets a request go on that a fault has held.
    Release(u64),
    /// Restarts a broker once it has stopped.
    Restart(NodeId),
    /// Stops the next broker of a rolling restart that waits for full ISRs, or goes on waiting.
    Roll(Box<rolls::Roll>),
    /// Stops a process whose turn in a rolling restart has come, or that stops repeatedly.
    Stop { node: NodeId, stop: Stop, down: Span, truncation: Option<TruncationMode> },
    /// A stop in a series. That of a broker waits until real brokers, or those that restart slowly, are back.
    Turn(Box<Task>),
    /// Wakes a zombie once its successor has registered.
    Wake(NodeId),
}

/// What faults have changed about each broker, from its next start on. Shared with the code that makes brokers.
pub(super) type Upgrades = Rc<RefCell<SortedMap<NodeId, Upgrade>>>;

/// The differences between a broker and the one that the plan describes.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Upgrade {
    /// The number of empty disks that it has got. Each has a `directory.id` of its own.
    pub(super) new_disks: u32,
    /// Its `truncation`; none is the cluster's.
    pub(super) truncation: Option<TruncationMode>,
}

/// The nodes by role, and the scheduled faults.
#[derive(Debug)]
pub(super) struct Faults {
    /// Each scheduled task, with the index of its fault in the log. The index of a task is its kernel token.
    pub(super) tasks: Vec<Option<(Option<usize>, Task)>>,
    /// The faults that happened.
    pub(super) log: FaultLog,
    /// Decides which damage is allowed.
    pub(super) atlas: Atlas,
    /// The brokers, and after them the dedicated controllers.
    pub(super) brokers: Vec<NodeId>,
    pub(super) voters: Vec<NodeId>,
    pub(super) dedicated: Vec<NodeId>,
    /// The rack of each broker that has one.
    pub(super) racks: Vec<(NodeId, String)>,
    /// The rack of each client whose workload has a `zone`.
    client_racks: Vec<(NodeId, String)>,
    pub(super) producers: Vec<NodeId>,
    /// The topic of each of them.
    pub(super) producer_topics: Vec<String>,
    pub(super) producers_started: Time,
    pub(super) consumers: Vec<NodeId>,
    /// The members of each group.
    pub(super) groups: Vec<(String, Vec<NodeId>)>,
    /// The applications of the test, by name.
    pub(super) apps: Vec<(String, NodeId)>,
    /// `offsets.topic.num.partitions`.
    pub(super) offsets_partitions: u32,
    /// Settings that take effect at a broker's next start.
    pub(super) upgrades: Upgrades,
    pub(super) crashed: Crashed,
    pub(super) ids: BTreeMap<Str, tribunal_protocol::Uuid>,
    /// The topics that were recreated.
    pub(super) renewed: BTreeSet<tribunal_protocol::Uuid>,
    /// The number of cuts on each link, so that the end of one cut does not heal a link that another still severs.
    pub(super) cuts: BTreeMap<(NodeId, NodeId), u32>,
    pub(super) effects: effects::Effects,
    /// The brokers whose appends wait for their disks, each with the token of that effect.
    held_writes: Vec<(usize, NodeId)>,
    pub(super) operations: operations::Operations,
    /// For each node, the number of faults that keep it down and will start it again.
    pub(super) stops: SortedMap<NodeId, u32>,
    /// The clock offset of each broker, in nanoseconds.
    pub(super) clocks: SortedMap<NodeId, i64>,
    /// The timestamps for which each clock that a fault has touched matters.
    clock_uses: SortedMap<NodeId, tribunal_model::ClockUse>,
    /// Each DeleteRecords: its time, its partition by name and by id, and its offset, which is `None` for the high watermark.
    pub(crate) deletions: Vec<(Time, Partition, TopicIdPartition, Option<i64>)>,
    confirmed: topic_settings::Confirmed,
    /// The nodes of the apps that are servers, and so no clients.
    pub(super) servers: Vec<NodeId>,
    /// Brokers that stay down by the plan, also in the liveness phase.
    pub(super) buried: Vec<NodeId>,
    /// Brokers that were to stay down, and that the liveness phase needs.
    pub(super) returned: SortedSet<NodeId>,
    /// Brokers that have not joined yet.
    pub(super) absent: SortedSet<NodeId>,
    /// Brokers whose disks were made to fail, and which have not been started again for that.
    failed_disks: SortedMap<NodeId, disk_faults::DiskState>,
    /// The brokers' heartbeat interval and session timeout, and when each was last asked to shut down.
    sessions: (Span, Span),
    shutdowns: BTreeMap<NodeId, Time>,
    /// `start_time`, and the simulated brokers that are within it.
    start_time: Span,
    /// Whether the controller itself makes a restarted broker wait for its old session.
    predicts_kafka: bool,
    loading: SortedSet<NodeId>,
    /// The broker that each zombie was.
    pub(super) zombies: SortedMap<NodeId, NodeId>,
    pub(super) program: Option<Rc<dyn ServedProgram>>,
    /// The tokens of the tasks that have no time, and wait for the console.
    pub(super) held: SortedSet<usize>,
    /// The number of faults that happened.
    pub(super) count: u64,
}

impl Faults {
    pub(super) fn new(
        plan: &Plan,
        brokers: Vec<NodeId>,
        producers: Vec<NodeId>,
        consumers: Vec<NodeId>,
        groups: Vec<(String, Vec<NodeId>)>,
    ) -> Faults {
        Faults {
            tasks: Vec::new(),
            log: FaultLog::default(),
            atlas: Atlas::new(plan),
            racks: brokers.iter().filter_map(|node| Some((*node, plan.cluster.rack_of(node.0)?.to_owned()))).collect(),
            client_racks: clients::racks(plan),
            voters: plan.cluster.controller_ids().map(NodeId).collect(),
            dedicated: plan.cluster.dedicated_ids().map(NodeId).collect(),
            brokers,
            producers,
            producer_topics: clients::producer_topics(plan),
            producers_started: Time(0),
            consumers,
            groups,
            apps: Vec::new(),
            servers: Vec::new(),
            offsets_partitions: plan.cluster.offsets_partitions,
            upgrades: Upgrades::default(),
            crashed: Crashed::default(),
            ids: BTreeMap::new(),
            renewed: BTreeSet::new(),
            cuts: BTreeMap::new(),
            effects: Vec::new(),
            held_writes: Vec::new(),
            operations: operations::Operations::new(&plan.cluster),
            stops: SortedMap::new(),
            clocks: SortedMap::new(),
            clock_uses: SortedMap::new(),
            deletions: Vec::new(),
            confirmed: Default::default(),
            buried: Vec::new(),
            returned: SortedSet::new(),
            absent: plan.cluster.later_ids().map(NodeId).collect(),
            failed_disks: SortedMap::new(),
            sessions: (plan.cluster.heartbeat_interval, plan.cluster.session_timeout),
            shutdowns: BTreeMap::new(),
            start_time: plan.cluster.start_time.unwrap_or_default(),
            predicts_kafka: plan.cluster.predicts_kafka(),
            loading: SortedSet::new(),
            zombies: SortedMap::new(),
            program: None,
            held: SortedSet::new(),
            count: 0,
        }
    }

    /// The members of all groups.
    pub(super) fn members(&self) -> impl Iterator<Item = NodeId> + use<'_> {
        self.groups.iter().flat_map(|(_, members)| members.iter().copied())
    }

    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.members().any(|member| member == node)
    }

    pub(super) fn partition(&self, partition: &Partition) -> Option<TopicIdPartition> {
        let topic = *self.ids.get(&Str::from(partition.topic.as_str()))?;
        Some(TopicIdPartition { topic, partition: partition.index as i32 })
    }

    pub(super) fn schedule(&mut self, kernel: &mut SimKernel, at: Time, task: Task) {
        kernel.at(at, self.tasks.len() as u64);
        self.tasks.push(Some((self.log.goes_on(), task)));
    }

    /// The scenario line of the last fault that began before `until`.
    pub(super) fn last_line(&self, plan: &Plan, until: Time) -> Option<u32> {
        Some(plan.faults[self.log.last_before(until)?].line).filter(|line| *line > 0)
    }

    /// Schedules a crash of an application's process at `at`, and its restart after `down`.
    pub(super) fn plan_crash(&mut self, kernel: &mut SimKernel, at: Time, node: NodeId, down: Span) {
        self.schedule(kernel, at, Task::Stop { node, stop: Stop::Kill, down, truncation: None });
    }

    /// Schedules a planned fault at `at`.
    pub(super) fn plan_fault(&mut self, kernel: &mut SimKernel, at: Time, fault: usize, subject: Option<NodeId>) {
        self.schedule(kernel, at, Task::Fault { fault, subject });
    }

    /// Drops the faults that have not begun. Those that have go on.
    pub(super) fn cancel_unbegun(&mut self, kernel: &mut SimKernel) {
        kernel.observer_mut().triggers = Default::default();
        for task in &mut self.tasks {
            task.take_if(|(_, task)| matches!(task, Task::Fault { .. }));
        }
    }

    /// Performs the task of a token that [`Kernel::at`](tribunal_sim::Kernel::at) scheduled.
    pub(super) fn on_token(&mut self, plan: &Plan, kernel: &mut SimKernel, token: u64) {
        let Some((of, task)) = self.tasks.get_mut(token as usize).and_then(Option::take) else { return };
        self.log.resume(of);
        let fault = match task {
            Task::Fault { fault, .. } => Some(fault),
            _ => of.map(|entry| self.log.happened[entry].fault),
        };
        let protects_from_all = plan.cluster.fault_atlas == Some(true);
        self.atlas.protect(fault.map_or(protects_from_all, |fault| plan.cluster.protects_from(&plan.faults[fault])));
        self.perform(plan, kernel, task);
        self.atlas.protect(protects_from_all);
        self.note_disks(kernel);
        self.log.pause(kernel.now());
    }

    fn perform(&mut self, plan: &Plan, kernel: &mut SimKernel, task: Task) {
        match task {
            Task::Fault { fault, subject } => {
                let now = kernel.now();
                kernel.observer_mut().checks.objectives.iter_mut().for_each(|objectives| objectives.on_fault(now));
                let before = self.before_fault(kernel);
                self.act(plan, kernel, fault, subject);
                self.note_if_idle(plan, kernel, &before);
            }
            Task::Uncut(links) => self.uncut(kernel, &links),
            Task::SetClock { node, nanos, drifts } => {
                self.move_clock(kernel, node, nanos.saturating_neg());
                if drifts {
                    self.drift_clock(kernel, node, 0);
                }
            }
            Task::AppReturns => {}
            Task::StopApp { instance, signal, down, loses_power } => {
                self.stop_app(kernel, &instance, signal, down);
                if loses_power {
                    self.cut_power(kernel, &instance);
                }
            }
            Task::CloseProducer { node, incarnation } => self.close_producer(kernel, node, incarnation),
            Task::Disarm(fault) => {
                self.log.reopen(fault);
                kernel.observer().requests.borrow_mut().disarm(fault);
            }
            Task::Turn(turn)
                if let Task::Stop { node, stop, down, .. } = *turn
                    && self.is_producer_or_member(node) =>
            {
                self.log.turn(kernel.now(), node, stop, down);
                self.stop_client(kernel, node, stop);
                self.keep_down(kernel, node, kernel.now() + down);
            }
            Task::EndProcessFault(fault) => {
                kernel.observer().process_control().iter().for_each(|all| all.end_fault(Some(fault)))
            }
            Task::PollOperation { fault, until } => self.poll_operation(kernel, fault, until),
            Task::Lift(token) => self.lift(kernel, token),
            Task::TellOfDisk(broker) => self.tell_of_disk(kernel, broker),
            Task::Disconnect(a) => {
                self.brokers.iter().for_each(|&b| _ = kernel.apply(KernelFault::Reset { a, b, lane: None }))
            }
            Task::Drain { node, look } => self.drain(plan, kernel, node, look),
            Task::Bury(node) => self.bury(kernel, node),
            Task::Forget(node) => self.forget(kernel, node),
            Task::Flap { links, cut, every, until } => self.flap(kernel, links, !cut, every, until),
            Task::Wake(zombie) => self.wake(kernel, zombie),
            Task::Restart(node) => self.restart(kernel, node),
            Task::Roll(roll) => self.continue_roll(plan, kernel, roll),
            Task::Release(ticket) => self.release(kernel, Some(ticket)),
            Task::Turn(turn) if self.is_any_restarting(kernel) => {
                self.schedule(kernel, kernel.now() + RESTART_POLL, Task::Turn(turn))
            }
            Task::Turn(turn) => self.perform(plan, kernel, *turn),
            Task::Stop { node, stop, down, truncation } => {
                self.log.turn(kernel.now(), node, stop, down);
                if let Some(truncation) = truncation {
                    self.upgrades.borrow_mut().entry(node).or_default().truncation = Some(truncation);
                }
                let (damage, fault) = match stop {
                    Stop::Clean => (None, None),
                    Stop::Kill => (Some(Damage::Unclean), Some(KernelFault::Crash { node })),
                    Stop::PowerLoss => (Some(Damage::PowerLoss), Some(KernelFault::PowerLoss { node })),
                };
                let may = match damage {
                    None => self.may_shut_down(kernel, node),
                    Some(damage) => self.may_damage(kernel, node, damage),
                };
                if !may {
                    return match stop {
                        Stop::PowerLoss => self.stop_unharmed(plan, kernel, node, true, Some(down)),
                        Stop::Clean | Stop::Kill => self.pause_instead(kernel, node, down),
                    };
                }
                match fault {
                    None => self.shut_down(kernel, node),
                    Some(fault) => {
                        crate::kernel::recorded::list_files_before_stop(kernel, node);
                        kernel.apply(fault);
                    }
                }
                self.keep_down(kernel, node, kernel.now() + down);
            }
        }
    }

    fn is_any_restarting(&self, kernel: &SimKernel) -> bool {
        let facts = kernel.observer().outside.real.as_ref().map(|real| real.facts().borrow());
        let is_kept_down = |node: &NodeId| self.stops.get(node).is_some_and(|stops| *stops > 0);
        let serves = |node: &NodeId| match (&facts, kernel.machine(*node)) {
            (Some(facts), _) => facts.serving.contains(node) && !is_kept_down(node),
            _ if self.start_time == Span::ZERO && !self.predicts_kafka => true,
            // A broker that has only begun its controlled shutdown still sees itself as active.
            _ if is_kept_down(node) => false,
            (None, Some(Node::Broker(broker))) => {
                self.dedicated.contains(node) || broker.image().is_some_and(|image| image.is_active(node.0 as i32))
            }
            (None, _) => false,
        };
        let returns = |node: &NodeId| is_kept_down(node) || !matches!(kernel.mode(*node), Mode::Down | Mode::Off);
        let is_due = |node: &&NodeId| !self.buried.contains(node) && returns(node);
        self.brokers.iter().filter(is_due).any(|node| !serves(node))
    }

    /// Schedules the restart of a node that a fault has stopped.
    pub(super) fn keep_down(&mut self, kernel: &mut SimKernel, node: NodeId, until: Time) {
        self.loading.remove(&node);
        *self.stops.entry(node).or_default() += 1;
        self.schedule(kernel, until, Task::Restart(node));
    }

    /// Restarts a broker, or waits until it has stopped. One that another fault keeps down is left alone.
    fn restart(&mut self, kernel: &mut SimKernel, node: NodeId) {
        let stops = self.stops.entry(node).or_insert(1);
        *stops -= 1;
        if *stops > 0 || self.buried.contains(&node) || kernel.observer().returned.contains(&node) {
            return;
        }
        let is_slow =
            self.start_time > Span::ZERO && kernel.observer().outside.real.is_none() && self.brokers.contains(&node);
        let has_loaded = self.loading.remove(&node);
        match kernel.mode(node) {
            Mode::Down | Mode::Off if is_slow && !has_loaded => {
                let registers = self.registers_at(node, kernel.now() + self.start_time);
                self.keep_down(kernel, node, registers);
                self.loading.insert(node);
            }
            Mode::Down | Mode::Off if self.is_producer_or_member(node) => self.restart_client(kernel, node),
            Mode::Down | Mode::Off => {
                self.atlas.fell(kernel, node);
                kernel.apply(KernelFault::Restart { node });
                if self.holds_writes_of(node) {
                    self.schedule(kernel, kernel.now() + RESTART_POLL, Task::TellOfDisk(node));
                }
            }
            Mode::Running | Mode::Paused => self.keep_down(kernel, node, kernel.now() + RESTART_POLL),
        }
    }

    /// Begins the controlled shutdown of a broker.
    pub(super) fn shut_down(&mut self, kernel: &mut SimKernel, node: NodeId) {
        self.shutdowns.insert(node, kernel.now());
        cluster::shut_down(kernel, node);
    }

    /// Kafka 4.1 keeps a broker's session after its controlled shutdown, which takes one more heartbeat. The next process asks to
    /// register at each heartbeat until that session has expired. A safe controller does this only after a crash.
    fn registers_at(&mut self, node: NodeId, ready: Time) -> Time {
        if self.predicts_kafka {
            return ready;
        }
        let Some(asked) = self.shutdowns.remove(&node).filter(|_| !self.dedicated.contains(&node)) else {
            return ready;
        };
        let (heartbeat, session) = self.sessions;
        let left = (asked + heartbeat + session).max(ready).since(ready);
        ready + heartbeat.times(left.as_nanos().div_ceil(heartbeat.as_nanos().max(1)))
    }

    /// Whether the atlas allows the damage.
    pub(super) fn may_damage(&mut self, kernel: &SimKernel, node: NodeId, damage: Damage) -> bool {
        let may = self.atlas.allows(kernel, node, damage);
        self.noted(node, may)
    }

    /// Whether the atlas allows a controlled shutdown.
    pub(super) fn may_shut_down(&mut self, kernel: &SimKernel, node: NodeId) -> bool {
        let may = self.atlas.allows_clean_stop(kernel, node);
        self.noted(node, may)
    }

    /// Logs whether the current fault struck this node or the atlas spared it.
    pub(super) fn noted(&mut self, node: NodeId, done: bool) -> bool {
        if done {
            self.log.done_to(&[node]);
        } else {
            self.log.spare(node);
        }
        done
    }
}
