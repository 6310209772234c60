//! Follows a counterexample of the checker in the kernel, step by step: the same machines on the kernel's own network
//! and disks, judged by the same properties.

use tribunal_checker::cluster::Cluster;
use tribunal_checker::config::Operation;
use tribunal_checker::node::{NOW, Rules};
use tribunal_checker::parts::{MetadataBatch, Part, PartInput, TOPIC};
use tribunal_checker::rules::Stepped;
use tribunal_checker::{CheckConfig, Step, Truth};
use tribunal_common::Obs;
use tribunal_contract::{ConnId, Disk, Effects, Event, Lane, Machine, NodeId, Time, TimerId};
use tribunal_model::{Property, Violation};
use tribunal_protocol::Str;
use tribunal_reports::RunFolder;
use tribunal_sim::{Config, Fault, Judge, Kernel, Lifecycle, Machines, Place, Stop};

use super::errors::{FollowError, ScriptError, StepError};
use crate::node::packet::{Inner, Packet, Report, translate};
use crate::replay::brokers;
use crate::replay::counterexample::Script;
use crate::replay::folder::{Ended, Faults, Recorded};

/// The result of following a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Followed {
    /// A property broke.
    Broke {
        /// The name of the property.
        property: String,
        /// The violation, in a sentence.
        detail: String,
        /// The number of the step, from 1.
        step: usize,
    },
    /// Every step was possible, and every property held.
    Held,
    /// A step was not possible.
    Lost {
        /// The number of the step, from 1.
        step: usize,
        /// The reason.
        why: StepError,
    },
}

/// Follows `script`.
///
/// # Errors
///
/// If its configuration cannot be read.
pub fn follow(script: &Script) -> Result<Followed, FollowError> {
    if let Some(story) = brokers::story(script)? {
        return Ok(brokers::outcome(&story));
    }
    let mut stage = Stage::new(script, false)?;
    stage.begin();
    Ok(stage.follow(script).0)
}

/// Follows `script` and writes what happened into `folder`, as for any run. The plan of that run is the script itself.
///
/// # Errors
///
/// If the configuration cannot be read, or the folder cannot be written.
pub fn follow_into(script: &Script, folder: &RunFolder, path: &str) -> Result<Followed, FollowError> {
    if let Some(story) = brokers::story(script)? {
        let followed = brokers::outcome(&story);
        brokers::replayed(&story, script)?.write(script, folder, path)?;
        return Ok(followed);
    }
    let mut stage = Stage::new(script, true)?;
    stage.begin();
    let zero = stage.kernel.now();
    let (followed, ended) = stage.follow(script);
    stage.replayed(script, zero, ended)?.write(script, folder, path)?;
    Ok(followed)
}

/// A machine of the checker as a process of the kernel.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Actor(pub(crate) Part);

impl Machine for Actor {
    type Msg = Packet;
    type Input = PartInput;
    type Obs = Report;

    fn step<D: Disk, F: Effects<Packet, Report>>(
        &mut self,
        now: Time,
        event: Event<Packet, PartInput>,
        disk: &mut D,
        fx: &mut F,
    ) {
        translate(event, Some, |event| self.0.step(now, event, disk, &mut Inner(fx, None)));
    }
}

/// The judge. The first violation stops the run.
pub(crate) struct Bench {
    truth: Truth,
    broken: Option<Violation>,
    /// The present step and its node, if the protocol rules apply.
    step: Option<(NodeId, Stepped)>,
    /// Whether syncs complete at once. They are then part of the step that has asked for them, as in the checker.
    has_eager_syncs: bool,
    /// The observations, if they will be written.
    pub(crate) recorded: Option<Recorded>,
}

impl Bench {
    fn observe(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let broken = self.truth.observe(at, node, obs).err();
        self.step.iter_mut().for_each(|(_, step)| step.observed.push(obs.clone()));
        if let Some(recorded) = &mut self.recorded {
            recorded.observe(at, node, obs, broken.is_some());
        }
        if let Some(violation) = broken {
            self.broken.get_or_insert(*violation);
        }
    }
}

impl Judge<Actor> for Bench {
    type Violation = Violation;

    fn observe(&mut self, at: Time, node: NodeId, report: &Report) {
        Bench::observe(self, at, node, &report.obs);
    }

    fn before_step(&mut self, step: tribunal_sim::Step<'_, Actor>, event: &Event<Packet, PartInput>) {
        let continues = |node| node == step.node && self.has_eager_syncs && matches!(event, Event::Synced { .. });
        let Some((node, stepped)) = self.step.as_mut().filter(|(node, _)| !continues(*node)) else { return };
        (*node, *stepped) = (step.node, Stepped::default());
        stepped.before = Some(step.machine.0.clone());
        if let Event::Msg { conn, msg: Packet(message), .. } = event {
            stepped.received = Some((*conn, (**message).clone()));
        }
    }

    fn sent(&mut self, _: Time, conn: ConnId, packet: Option<&Packet>) {
        if let Some(((_, step), Packet(message))) = self.step.as_mut().zip(packet) {
            step.sent.push((conn, (**message).clone()));
        }
    }

    fn after_step(&mut self, step: tribunal_sim::Step<'_, Actor>) -> bool {
        if let Some((_, stepped)) = self.step.as_ref().filter(|_| self.broken.is_none()) {
            let unsynced = |folder: &str| tribunal_checker::brokers::unsynced_segment(step.disk, folder);
            self.broken = stepped.broken_rule(step.at, &step.machine.0, &unsynced, &self.truth);
        }
        self.broken.is_some()
    }

    fn after_event(&mut self, _: Time, _: NodeId, _: Machines<'_, Actor>) -> Result<(), Violation> {
        self.broken.take().map_or(Ok(()), Err)
    }

    fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        match change {
            Lifecycle::Crashed | Lifecycle::Halted(_) => self.truth.on_crash(at, node, false),
            Lifecycle::PowerLost => self.truth.on_crash(at, node, true),
            Lifecycle::Started(_) => self.truth.invariants.on_start(node),
        }
    }
}

/// A configuration of the checker in the kernel.
pub(crate) struct Stage {
    pub(crate) config: CheckConfig,
    pub(crate) kernel: Kernel<Actor, Bench>,
    /// The metadata offset up to which each broker has been told.
    told: Vec<i64>,
    eager: bool,
    pub(crate) faults: Faults,
}

impl Cluster for Stage {
    fn config(&self) -> &CheckConfig {
        &self.config
    }

    fn part(&self, node: NodeId) -> Option<&Part> {
        self.kernel.machine(node).map(|actor| &actor.0)
    }
}

impl Stage {
    fn new(script: &Script, record: bool) -> Result<Stage, ScriptError> {
        let config = script.config()?;
        let rules: Rules = config.rules();
        let mut world = Config::new(0);
        world.epoch = NOW;
        world.record_trace = record;
        // A power loss takes all unsynced data, because the schedule knows only all or nothing.
        world.disk.torn_tail_percent = 0;
        let bench = Bench {
            truth: config.truth(),
            broken: None,
            step: script.protocol_rules.then(|| (NodeId(0), Stepped::default())),
            has_eager_syncs: rules.eager_syncs,
            recorded: record.then(Recorded::default),
        };
        let nodes = rules.machines.len();
        let eager = rules.eager_syncs;
        let machine = move |node, incarnation: u32| Actor(rules.machine(node, incarnation as u8));
        let mut kernel = Kernel::new(world, bench, machine);
        for _ in 0..nodes {
            kernel.add_node();
        }
        Ok(Stage { told: vec![0; config.nodes.into()], config, kernel, eager, faults: Faults::default() })
    }

    /// Follows a script to its end. For a property about progress, all faults end there, and the cluster must then make
    /// progress.
    fn follow(&mut self, script: &Script) -> (Followed, Option<Ended>) {
        for (index, step) in script.steps.iter().enumerate() {
            let began = self.kernel.now();
            if let Err(why) = self.perform(step) {
                return (Followed::Lost { step: index + 1, why }, None);
            }
            self.note(step, began);
            if let Some((property, detail)) = self.broken() {
                return (Followed::Broke { property, detail, step: index + 1 }, None);
            }
        }
        if script.property != Property::NoProgress.name() {
            return (Followed::Held, None);
        }
        let healed = self.kernel.now();
        let stuck = self.goes_on(&script.after);
        let step = script.steps.len();
        let broke = |property, detail| Followed::Broke { property, detail, step };
        let followed = match (&stuck, self.broken()) {
            (_, Some((property, detail))) => broke(property, detail),
            (Some(stuck), None) => broke(stuck.property.name().to_owned(), stuck.detail.clone()),
            (None, None) => Followed::Held,
        };
        (followed, Some(Ended { healed, stuck }))
    }

    pub(crate) fn settle(&mut self) {
        self.kernel.settle(self.eager);
    }

    /// Starts the cluster in the same order as the checker.
    fn begin(&mut self) {
        if let Some(controller) = self.config.controller() {
            self.kernel.start(controller);
            self.settle();
        }
        for node in 0..self.config.nodes {
            self.kernel.start(NodeId(node.into()));
            self.settle();
        }
        for node in 0..self.config.nodes {
            self.introduce(NodeId(node.into()));
        }
        self.name_topic(TOPIC);
        for (topic, leader) in self.config.clients.topics() {
            if let Some(controller) = self.config.controller() {
                self.input(controller, PartInput::Create(topic, *leader));
                self.name_topic(topic);
            }
        }
        for client in self.config.client_nodes() {
            self.kernel.start(client);
            self.settle();
        }
    }

    /// Lets violations call a topic by its name.
    fn name_topic(&mut self, name: &'static str) {
        let active = self.active();
        if let Some(id) = active.and_then(|active| active.image().topic_id(&Str::from_static(name))) {
            self.kernel.observer_mut().truth.invariants.name_topic(id, name);
        }
    }

    pub(crate) fn input(&mut self, node: NodeId, input: PartInput) {
        self.kernel.input(node, input);
        self.settle();
    }

    /// Tells a broker its registration and the metadata image.
    fn introduce(&mut self, node: NodeId) {
        let Some(active) = self.active() else { return };
        let (image, end) = (active.image().clone(), active.end());
        let epoch = image.broker(node.0 as i32).map_or(-1, |broker| broker.epoch);
        self.told[node.index()] = end;
        self.input(node, PartInput::Registered(epoch, image));
    }

    pub(crate) fn next_metadata(&mut self, node: NodeId) -> Option<MetadataBatch> {
        let batch = self.active()?.published_since(self.told[node.index()]).first()?.clone();
        self.told[node.index()] = batch.last()?.0 + 1;
        Some(batch)
    }

    pub(crate) fn start(&mut self, node: NodeId) -> Result<(), StepError> {
        if !self.kernel.apply(Fault::Restart { node }) {
            return Err(StepError::AlreadyRuns(node));
        }
        self.settle();
        let Some(controller) = self.config.controller() else { return Ok(()) };
        let starts = self.kernel.incarnation(node).map_or(0, |n| n + 1) as u8;
        let replica = self.part(node).and_then(Part::as_replica).ok_or(StepError::DoesNotStart)?;
        let previous = replica.replicas().previous_broker_epoch();
        self.input(controller, PartInput::Register(node.0 as i32, starts, previous));
        self.introduce(node);
        Ok(())
    }

    pub(crate) fn perform(&mut self, step: &Step) -> Result<(), StepError> {
        let place = |from: u32, to: u32, lane: u8, older: usize| Place {
            initiator: NodeId(from),
            acceptor: NodeId(to),
            lane: Lane(lane),
            older,
        };
        let done = match step {
            Step::Answer { from, to, lane, older } => self.kernel.deliver_at(place(*from, *to, *lane, *older), false),
            Step::Append { node, record } => {
                self.kernel.input(NodeId(*node), PartInput::Append(*record));
                true
            }
            Step::Commit { node, offset } => {
                self.kernel.input(NodeId(*node), PartInput::Commit(*offset));
                true
            }
            Step::Crash { node } => self.kernel.apply(Fault::Crash { node: NodeId(*node) }),
            Step::Cut { a, b } => self.kernel.apply(Fault::Partition { from: NodeId(*a), to: NodeId(*b), both: true }),
            Step::ElectPreferred {} => {
                self.kernel.input(self.controller()?, PartInput::Operation(Operation::ElectPreferred));
                true
            }
            Step::FailSync { node, path } => self.kernel.complete_sync(NodeId(*node), path, false),
            Step::Heal { a, b } => self.kernel.apply(Fault::Heal { from: NodeId(*a), to: NodeId(*b), both: true }),
            Step::Heartbeat { node } => {
                let replica = self.part(NodeId(*node)).and_then(Part::as_replica).ok_or(StepError::NoBroker)?;
                let applied = replica.applied();
                self.kernel.input(self.controller()?, PartInput::Heartbeat(*node as i32, applied));
                true
            }
            Step::Metadata { node } => {
                let batch = self.next_metadata(NodeId(*node)).ok_or(StepError::NoNewMetadata)?;
                self.kernel.input(NodeId(*node), PartInput::Metadata(batch));
                true
            }
            Step::Operation { node, operation } => {
                self.kernel.input(NodeId(*node), PartInput::Operation(*operation));
                true
            }
            Step::PowerLoss { node } => {
                // Peers notice the power loss at once, as they notice a crash, because nobody waits for a timeout in
                // the checker.
                self.kernel.apply(Fault::Crash { node: NodeId(*node) });
                self.kernel.apply(Fault::PowerLoss { node: NodeId(*node) })
            }
            Step::Produce { node, record } => {
                self.kernel.input(NodeId(*node), PartInput::Produce(*record));
                true
            }
            Step::Request { from, to, lane, older } => self.kernel.deliver_at(place(*from, *to, *lane, *older), true),
            Step::Reset { from, to, lane, older, requests_lost } => {
                self.kernel.reset_at(place(*from, *to, *lane, *older), !requests_lost)
            }
            Step::Snapshot { node } => {
                self.kernel.input(NodeId(*node), PartInput::Snapshot);
                true
            }
            Step::Start { node } => {
                self.start(NodeId(*node))?;
                true
            }
            Step::Sync { node, path } => self.kernel.complete_sync(NodeId(*node), path, true),
            Step::Timer { node, class, index } => {
                self.kernel.fire(NodeId(*node), TimerId { class: *class, index: *index })
            }
        };
        self.settle();
        if done { Ok(()) } else { Err(StepError::NoSuchThing(step.clone())) }
    }

    pub(crate) fn controller(&self) -> Result<NodeId, StepError> {
        self.config.controller().ok_or(StepError::NoController)
    }

    /// The property that broke, and the violation.
    fn broken(&self) -> Option<(String, String)> {
        match self.kernel.stop()? {
            Stop::Violation(violation) => Some((violation.property.name().to_owned(), violation.detail.clone())),
            Stop::Panic { message, .. } => Some(("panic".to_owned(), message.clone())),
        }
    }
}
