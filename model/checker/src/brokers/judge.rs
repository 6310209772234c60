//! Shows every step to the invariants, the specifications and the protocol rules, as a run does.

use tribunal_common::{Obs, TopicIdPartition};
use tribunal_contract::{ConnId, Event, NodeId, SortedSet, Span, Time};
use tribunal_core::Broker;
use tribunal_model::{
    Check, Excuse, Excuses, Findings, Invariants, Property, Reached, Seen, StaticMembers, Truth, Violation,
};
use tribunal_oracles::{Images, NodeView, Oracles, Rules, View};
use tribunal_protocol::messages::ProduceRequest;
use tribunal_protocol::{Message, RequestBody};
use tribunal_records::BatchHeader;
use tribunal_sim::{Lifecycle, Machines, NodeDisk, Step};

use super::config::Config;
use super::deletions::Deletions;
use super::events::Target;
use super::losses::Losses;
use super::machines::{Input, Packet, Plain, Process};
use super::story::Notes;

#[derive(Clone)]
pub(super) struct Judge {
    pub(super) checks: crate::Truth,
    static_members: StaticMembers,
    pub(super) oracles: Oracles,
    pub(super) rules: Rules,
    pub(super) images: Images,
    pub(super) losses: Losses,
    excuses: Excuses,
    /// Whether a late request of the old transaction protocol has done harm, as it does in Kafka. Nothing after it is checked.
    pub(super) is_excused: bool,
    /// The brokers that no fault has kept from the controller so far.
    pub(super) spared: Vec<NodeId>,
    pub(super) broken: Option<Violation>,
    pub(super) reached: Reached,
    deletions: Deletions,
    /// The processes that were asked to end.
    pub(super) stopping: SortedSet<NodeId>,
    /// By node: the steps since the last event in which it has reported something.
    pub(super) steps: Vec<u32>,
    /// The node and the number of such steps after which the kernel returns.
    pub(super) awaited: Option<(NodeId, u32)>,
    /// The number of brokers and dedicated controllers.
    servers: u32,
    has_reported: bool,
    /// The partitions whose last stable offset the present step may have moved.
    moved: Vec<TopicIdPartition>,
    pub(super) notes: Option<Notes>,
}

/// A file of records in this folder that a power loss could shorten.
pub fn unsynced_segment(disk: &NodeDisk, folder: &str) -> Option<String> {
    let is_unsynced = |path: &&str| path.ends_with(".log") && disk.lengths(path).is_some_and(|(all, safe)| safe < all);
    disk.paths_in(folder).find(is_unsynced).map(str::to_owned)
}

/// Calls `read` with what the specifications may see of a broker of the kernel.
#[inline]
pub fn with_view(step: Step<'_, Broker>, truth: &Truth, skew: Span, read: impl FnOnce(&View<'_>)) {
    let Step { at, clock, node, machine: broker, disk, is_harmed } = step;
    let files = &|folder: &str, suffix: &str, most: u64| {
        let paths = || disk.paths_in(folder).filter(|path| path.ends_with(suffix));
        let size: u64 = paths().filter_map(|path| Some(disk.lengths(path)?.0)).sum();
        (size <= most).then(|| paths().filter_map(|path| disk.contents(path)).collect())
    };
    let is_harmed = is_harmed && !truth.is_disk_repaired(node);
    read(&View { at, now_ms: clock.as_millis(), node, broker, files, is_harmed, skew, truth });
}

/// A producer's silence counts from the timestamps of its batches, which may be older than the broker's `clock`.
pub fn note_batches(invariants: &mut Invariants, request: &ProduceRequest, at: Option<Time>, clock: Time) {
    for data in request.topic_data.iter().flat_map(|topic| &topic.partition_data) {
        if let Some(header) = data.records.as_ref().and_then(|bytes| BatchHeader::parse(bytes).ok()) {
            invariants.on_batch(at, data.index, &header, clock);
        }
    }
}

impl Judge {
    pub(super) fn new(config: &Config, notes: Option<Notes>) -> Judge {
        let ids = |target| config.nodes_of(target);
        let voters = ids(Target::Controller).iter().map(|id| id.0 as i32).collect();
        let mut checks = crate::Truth::new(voters, ids(Target::Client), !ids(Target::Member).is_empty());
        checks.groups = checks.groups.with_retention(config.expiration());
        ids(Target::Member).into_iter().for_each(|member| checks.transactions.add_reader(member));
        for node in (0..=ids(Target::Faulty).len() as u32).map(NodeId) {
            checks.invariants.name_node(node, &super::story::describe(config, node).0);
        }
        let is_old_protocol = config.uses().transactions && config.cluster.transaction_version < 2;
        Judge {
            checks,
            static_members: StaticMembers::default(),
            oracles: Oracles::new(config.servers()),
            rules: Rules::new(config.servers()),
            images: Images::default(),
            losses: Losses::new(config),
            excuses: Excuses::new(Vec::from_iter(is_old_protocol.then_some(Excuse::LateRequest)), Vec::new()),
            is_excused: false,
            spared: ids(Target::Broker),
            broken: None,
            reached: Reached::new(),
            deletions: Deletions::default(),
            stopping: SortedSet::new(),
            steps: vec![0; ids(Target::Faulty).len() + 1],
            awaited: None,
            servers: config.servers(),
            has_reported: false,
            moved: Vec::new(),
            notes,
        }
    }

    pub(super) fn truth(&self) -> &Truth {
        self.checks.invariants.truth()
    }

    pub(super) fn found(&mut self, violation: Option<Violation>) {
        let Some(mut violation) = violation.filter(|_| !self.is_over()) else { return };
        self.is_excused = !self.excuses.sift(&mut violation, self.checks.invariants.truth(), &mut Vec::new());
        self.broken = (!self.is_excused).then_some(violation);
    }

    /// Whether a violation, or harm that Kafka has too, has ended the path.
    pub(super) fn is_over(&self) -> bool {
        self.broken.is_some() || self.is_excused || self.losses.ends_path
    }

    pub(super) fn consult(&mut self, step: &Step<'_, Process>, ask: impl FnOnce(&mut Oracles, &View<'_>)) {
        let Step { at, clock, node, machine: Process::Broker(machine), disk, is_harmed } = *step else { return };
        let (step, truth) = (Step { at, clock, node, machine, disk, is_harmed }, self.checks.invariants.truth());
        with_view(step, truth, Span::ZERO, |view| ask(&mut self.oracles, view));
        let violation = self.oracles.take();
        self.found(violation);
    }

    fn with_rules<R>(
        &mut self,
        step: &Step<'_, Process>,
        ask: impl FnOnce(&mut Rules, &NodeView<'_>, &Oracles) -> R,
    ) -> R {
        let (unsynced, truth) = (|folder: &str| unsynced_segment(step.disk, folder), self.checks.invariants.truth());
        let view = NodeView::new((step.at, step.node), step.machine.as_broker(), &unsynced, truth);
        ask(&mut self.rules, &view, &self.oracles)
    }

    /// Names new topics, and checks the last stable offsets of leaders.
    fn follow_partitions(&mut self, step: &Step<'_, Process>) {
        while let Some(id) = self.moved.pop() {
            let replicas = step.machine.as_broker().and_then(Broker::replicas);
            let Some(replica) = replicas.and_then(|all| all.get(id)) else { continue };
            if self.truth().names().of_topic(id).is_none() {
                self.checks.invariants.name_topic(id.topic, &replica.topic);
            }
            if replica.leading().is_some() && self.checks.transactions.knows(id) {
                let (committed, stable) =
                    (replica.log.start_offset()..replica.high_watermark, replica.last_stable_offset());
                let wrong =
                    self.checks.transactions.judge_stable((step.at, step.node), id, committed, stable, self.truth());
                self.found(wrong);
            }
        }
    }

    fn is_due(&self) -> bool {
        self.awaited.is_some_and(|(node, steps)| self.steps[node.index()] >= steps)
    }
}

impl tribunal_sim::Judge<Process> for Judge {
    type Violation = ();

    fn observe(&mut self, at: Time, node: NodeId, Plain(obs): &Plain<Obs>) {
        let violation = self.checks.observe(at, node, obs).err();
        let of_members = self.static_members.observe(at, node, obs, self.checks.invariants.truth().names());
        let violation = violation.or(of_members.err());
        let seen = Seen { at, node, speaker: node, obs, auditor: None, truth: self.checks.invariants.truth() };
        self.oracles.observe(&seen, &mut Findings::default());
        Check::observe(&mut self.excuses, &seen, &mut Findings::default());
        self.rules.observe(node, obs);
        self.reached.note(obs);
        self.has_reported = true;
        match *obs {
            Obs::BrokerFenced { broker, .. } if self.spared.contains(&NodeId(broker as u32)) => {
                let who = self.truth().names().of_broker(broker);
                let detail = format!("{who} is fenced, and nothing has kept it from the controller");
                self.found(Some(Violation::new(Property::NoNeedlessElection, None, at, detail)));
            }
            Obs::HighWatermark { partition, leader: true, .. }
            | Obs::FollowerStarted { partition, .. }
            | Obs::LeaderStarted { partition, .. }
            | Obs::TransactionMarked { partition, .. } => self.moved.push(partition),
            _ => {}
        }
        self.notes.iter_mut().for_each(|notes| notes.observe(at, node, obs, violation.is_some()));
        self.found(violation.map(|violation| *violation));
        let undone = self.deletions.observe(at, node, obs, self.checks.invariants.truth());
        self.found(undone);
        if let Obs::LeaderStarted { partition, .. } = *obs {
            let unexpected = self.losses.on_new_leader(at, node, partition, self.checks.invariants.truth());
            self.found(unexpected);
        }
    }

    fn before_step(&mut self, step: Step<'_, Process>, event: &Event<Packet, Input>) {
        self.rules.begin_step();
        self.notes.iter_mut().for_each(|notes| notes.begin_step(event));
        let Process::Broker(broker) = step.machine else {
            if let Event::Msg { msg: Plain(message), .. } = event {
                self.rules.consumer_receives(step.node, message, self.checks.invariants.truth().names());
            }
            return;
        };
        match event {
            Event::Msg { conn, msg: Plain(message), .. } => {
                self.with_rules(&step, |rules, view, _| rules.broker_receives(view, *conn, message));
                if let Message::Request { version, body } = &**message {
                    self.excuses.arrived(step.at, *conn, message);
                    if let RequestBody::Produce(request) = body {
                        self.checks.invariants.set_producer_expiration(broker.config().producer_id_expiration);
                        note_batches(&mut self.checks.invariants, request, Some(step.at), step.clock);
                    }
                    self.consult(&step, |oracles, view| oracles.request(view, *conn, *version, body));
                }
            }
            Event::Up { conn, inbound: true, .. } => self.oracles.connected(*conn),
            Event::Down { conn, .. } if conn.acceptor == step.node => self.oracles.closed(*conn),
            Event::Timer(_) => self.oracles.timer(step.node),
            _ => {}
        }
    }

    fn sent(&mut self, at: Time, conn: ConnId, packet: Option<&Packet>) {
        let Some(Plain(message)) = packet else { return self.oracles.closed(conn) };
        self.oracles.sent(conn, message);
        self.rules.sent(conn, message);
        self.excuses.sent(at, conn, message);
    }

    fn after_step(&mut self, step: Step<'_, Process>) -> bool {
        self.follow_partitions(&step);
        let broken = self.with_rules(&step, |rules, view, oracles| rules.stepped(view, Some(oracles)));
        self.found(broken);
        self.consult(&step, Oracles::stepped);
        self.steps[step.node.index()] += u32::from(std::mem::take(&mut self.has_reported));
        self.broken.is_some() || self.notes.is_some()
    }

    fn after_event(&mut self, _: Time, node: NodeId, machines: Machines<'_, Process>) -> Result<(), ()> {
        let is_decisive = self.broken.is_some() || self.is_due();
        if let Some(notes) = &mut self.notes {
            notes.end_step(node, machines, self.checks.invariants.truth(), is_decisive);
        }
        if self.broken.is_some() { Err(()) } else { Ok(()) }
    }

    fn interrupts(&mut self) -> bool {
        self.is_due()
    }

    fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        let was_asked = self.stopping.remove(&node);
        match change {
            Lifecycle::Started(_) => return self.checks.invariants.on_start(node),
            Lifecycle::Halted(reason) if !was_asked && node.0 <= self.servers => {
                let detail =
                    format!("{} stops although its disk is sound: {reason}", self.truth().names().of_node(node));
                self.found(Some(Violation::new(Property::NoNeedlessStop, None, at, detail)));
            }
            _ => {}
        }
        let is_power_loss = change == Lifecycle::PowerLost;
        if !matches!(change, Lifecycle::Halted(_)) {
            self.losses.on_kill(node, is_power_loss);
        }
        self.checks.on_crash(at, node, is_power_loss);
        self.oracles.on_stop(at, node, is_power_loss);
        self.rules.on_stop(node);
    }
}
