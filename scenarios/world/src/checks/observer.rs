//! Passes every observation of a run to the invariants, the history and the triggers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use tribunal_common::{ClientKind, ClientObs, Obs, PartitionState, SaferPath, TopicIdPartition};
use tribunal_contract::{Caller, ConnId, Event, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_core::partition_of;
use tribunal_language::internal::{Action, Expect, Plan, Workload};
use tribunal_model::{
    Checks, Excuses, Groups, Identities, Invariants, Listeners, ModelConfig, Objectives, Property, Reached, Refinement,
    RunEvent, Truth, Violation,
};
use tribunal_oracles::{CallChecks, Oracles, Rules, Schemas, View};
use tribunal_protocol::{ApiKey, Message, Str, Uuid};
use tribunal_sim::{Judge, Lifecycle, Machines, Step};

use crate::app::Watch;
use crate::checks::activities::{Activity, error_of};
use crate::checks::app_clients::AppClients;
use crate::checks::bounds::Counts;
use crate::checks::client_errors::{ClientErrors, SeenError};
use crate::checks::coverage::{Coverage, Known};
use crate::checks::promises::{least_retention, listeners, promises};
use crate::checks::reported::Reported;
use crate::checks::safer::SaferNotes;
use crate::cluster::{Cluster, Simulated};
use crate::faults::eligible::Eligible;
use crate::faults::triggers::{Scene, Triggers};
use crate::findings::Events;
use crate::internal::{EndsAt, How, counts};
use crate::node::{Node, NodeInput, Packet, Report};
use crate::real::{Attachment, Processes, RealCluster};
use crate::recording::explain::{LostFiles, Refusals};
use crate::recording::records::Series;
use crate::requests::{Armed, Gate};

/// The checks, triggers and records of one run.
pub(crate) struct Observer {
    pub(crate) checks: Checks<Oracles, Schemas>,
    pub(crate) calls: CallChecks,
    pub(crate) rules: Option<Box<Rules>>,
    /// How far clocks may differ without a fault.
    pub(crate) skew: Option<Span>,
    /// The generation that each group has reported last.
    generations: SortedMap<Str, i32>,
    /// The clients of applications.
    pub(crate) clients: AppClients,
    /// The applications that have ended by themselves.
    pub(crate) returned: SortedSet<NodeId>,
    /// The client that reads everything at the end.
    pub(crate) auditor: Option<NodeId>,
    /// The coordinator of each partition of `__consumer_offsets`, with the leader epoch.
    coordinators: SortedMap<i32, (i32, NodeId)>,
    /// The coordinator of each transactional id, as the last one to report about it.
    transaction_coordinators: SortedMap<Str, NodeId>,
    /// The partitions whose last stable offset the present event may have moved.
    unsettled: Vec<TopicIdPartition>,
    /// The partitions of topics without a name that have got a leader in the present event.
    unnamed: Vec<TopicIdPartition>,
    /// Counts from the workload's zero, because the warm-up says nothing about the scenario.
    pub(crate) reached: Reached,
    pub(crate) warm_up: Reached,
    pub(crate) counts: Counts,
    pub(crate) errors: ClientErrors,
    pub(crate) identities: Identities,
    pub(crate) safer: SaferNotes,
    pub(crate) triggers: Triggers,
    /// The newest committed state of each partition that any broker has applied.
    pub(crate) partitions: BTreeMap<TopicIdPartition, PartitionState>,
    /// The replicas out of the ISR that can still be elected.
    pub(crate) eligible: Eligible,
    /// The topics that were deleted.
    pub(crate) gone: SortedSet<Uuid>,
    pub(crate) violations: Vec<Violation>,
    /// For each violation, the number of the observation that showed it, from 0. `u64::MAX` if none did.
    pub(crate) seen_at: Vec<u64>,
    /// The number of observations so far.
    pub(crate) observed: u64,
    pub(crate) operations: u64,
    pub(crate) series: Option<Series>,
    /// Every observation, if the run is recorded.
    pub(crate) record: Option<Vec<(Time, NodeId, Obs)>>,
    pub(crate) refusals: Refusals,
    pub(crate) lost_files: LostFiles,
    /// `None` unless somebody wants the run's findings.
    pub(crate) events: Option<Events>,
    /// The topic of each producer of the plan. One that has no metadata yet cannot name it.
    pub(crate) producer_topics: SortedMap<NodeId, Uuid>,
    pub(crate) coverage: Option<Coverage>,
    /// The properties of the user's test, by name.
    pub(crate) watches: Vec<(String, Box<dyn Watch>)>,
    ends_at: EndsAt,
    /// The violations that the scenario expects or allows.
    expect: Expect,
    ended: bool,
    /// Whether the workload's clock runs.
    pub(crate) open: bool,
    pub(crate) cluster: Rc<dyn Cluster>,
    /// `None` unless the clients are a user's program.
    pub(crate) reported: Option<Box<Reported>>,
    /// The checks of real brokers that need no internals.
    pub(crate) external: Option<Rc<RefCell<crate::real::ExternalChecks>>>,
    /// The brokers, if they are real.
    pub(crate) real: Option<Rc<dyn RealCluster>>,
    pub(crate) processes: Option<Rc<dyn Processes>>,
    /// Whichever of those two the run has.
    pub(crate) attachment: Option<Rc<dyn Attachment>>,
    /// The `client.id` of each open connection of a simulated process.
    callers: SortedMap<ConnId, Str>,
    pub(crate) requests: Rc<RefCell<Armed>>,
    /// `None` unless the kernel has request faults to apply.
    pub(crate) gate: Option<Box<Gate>>,
}

/// A violation of a property of the user's test.
pub(crate) fn own(detail: String, at: Time, node: Option<NodeId>) -> Violation {
    Violation {
        property: Property::OwnProperty,
        partition: None,
        at,
        node,
        detail,
        cause: Vec::new(),
        subjects: Vec::new(),
    }
}

/// The stop reason of a run that has shown what was asked of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ended;

/// Calls `read` with what the specifications may see of a broker.
#[inline]
pub(crate) fn with_view(step: Step<'_, Node>, truth: &Truth, skew: Option<Span>, read: impl FnOnce(&View<'_>)) {
    let Step { at, clock, node, machine: Node::Broker(broker), disk, is_harmed } = step else { return };
    let files = &|folder: &str, suffix: &str, most: u64| {
        let paths = || disk.paths_in(folder).filter(|path| path.ends_with(suffix));
        let size: u64 = paths().filter_map(|path| Some(disk.lengths(path)?.0)).sum();
        (size <= most).then(|| paths().filter_map(|path| disk.contents(path)).collect())
    };
    read(&View { at, now_ms: clock.as_millis(), node, broker, files, is_harmed, skew, truth });
}

impl Observer {
    #[inline]
    fn consult(&mut self, step: Step<'_, Node>, ask: impl FnOnce(&mut Oracles, &View<'_>)) {
        let Some(oracles) = &mut self.checks.oracles else { return };
        if step.is_harmed {
            self.checks.invariants.note(step.at, RunEvent::HarmedDisk(step.node));
        }
        with_view(step, self.checks.invariants.truth(), self.skew, |view| ask(oracles, view));
        while let Some(violation) = self.checks.oracles.as_mut().and_then(Oracles::take) {
            self.found(violation);
        }
    }

    pub(crate) fn new(config: ModelConfig, weak: Vec<NodeId>, plan: &Plan, how: &How<'_>) -> Observer {
        let record = how.folder.is_some() || how.explain;
        let checks = Checks {
            service: Some(crate::checks::service::judge(plan)),
            refinement: how.refinement.then(Refinement::new),
            groups: Groups::new(promises(plan)).with_retention(least_retention(plan)),
            listeners: Listeners::new(listeners(plan)),
            objectives: Some(plan.expect.objectives.all()).filter(|all| !all.is_empty()).map(Objectives::new),
            oracles: Some(Oracles::new(plan.cluster.nodes())),
            schemas: plan
                .workloads
                .iter()
                .any(|workload| matches!(workload, Workload::Registry(_)))
                .then(|| Schemas::new(crate::apps::schemas::incompatible())),
            excuses: Excuses::new(plan.expect.excuses.clone().unwrap_or_default(), weak),
            ..Checks::new(Invariants::new(config))
        };
        Observer {
            checks,
            calls: super::feed::call_checks(plan),
            rules: (plan.expect.protocol_rules == Some(true)).then(|| Rules::new(plan.cluster.nodes()).into()),
            skew: Some(plan.cluster.clock_skew.times(2)),
            generations: SortedMap::new(),
            clients: AppClients::default(),
            returned: SortedSet::new(),

            auditor: None,
            coordinators: SortedMap::new(),
            transaction_coordinators: SortedMap::new(),

            unsettled: Vec::new(),
            unnamed: Vec::new(),

            reached: Reached::new(),
            warm_up: Reached::new(),
            counts: Counts::default(),
            errors: ClientErrors::default(),
            identities: Identities::default(),
            safer: SaferNotes::default(),

            triggers: Triggers::of(plan),
            partitions: BTreeMap::new(),
            eligible: Eligible::default(),
            gone: SortedSet::new(),
            violations: Vec::new(),
            seen_at: Vec::new(),
            observed: 0,
            operations: 0,
            series: how.folder.map(|_| Series::default()),
            record: record.then(Vec::new),
            refusals: Refusals::new(plan),
            lost_files: LostFiles::default(),
            events: None,
            producer_topics: SortedMap::new(),
            coverage: how.coverage.then(Coverage::default),
            ends_at: how.ends_at,
            expect: plan.expect.clone(),
            watches: Vec::new(),
            ended: false,
            open: false,
            real: None,
            processes: None,
            attachment: None,
            callers: SortedMap::new(),
            cluster: Rc::new(Simulated),
            reported: None,
            external: None,
            requests: Rc::default(),
            gate: plan.faults.iter().any(|fault| matches!(fault.action, Action::Request(_))).then(Box::default),
        }
    }

    /// Whether somebody wants the errors of this client. The prober, which precedes the auditor, and the auditor are no workload.
    #[inline]
    fn counts_errors(&self, node: NodeId) -> bool {
        (self.events.is_some() || !self.expect.at_most.is_empty())
            && self.auditor.is_none_or(|auditor| node != auditor && node.0 + 1 != auditor.0)
    }

    pub(super) fn note_error(&mut self, at: Time, error: SeenError) {
        self.counts.note(at, |bound| error.is_bounded_by(bound));
        self.errors.note(error);
    }

    /// Whether simulated processes must run before the next event.
    #[inline]
    fn is_awaited(&self) -> bool {
        self.processes.as_ref().is_some_and(|processes| processes.is_waiting())
    }

    /// Follows the connections of simulated processes at their brokers.
    #[cold]
    fn note_caller(&mut self, event: &Event<Packet, NodeInput>) {
        match (event, &self.processes) {
            (Event::Msg { conn, msg: Packet(message), .. }, Some(processes))
                if let Message::Request { body, .. } = &**message =>
            {
                self.callers.extend(processes.caller(*conn).map(|name| (*conn, name)));
                processes.served(*conn, body);
            }
            (Event::Down { conn, .. }, _) => _ = self.callers.remove(conn),
            _ => {}
        }
    }

    /// The broker that coordinates a group or a transactional id, as the newest coordinator of its partition says.
    pub(crate) fn coordinator(&self, group: &str, partitions: u32) -> Option<NodeId> {
        if let Some(node) = self.transaction_coordinators.get(group) {
            return Some(*node);
        }
        let partition = partition_of(&Str::from(group), partitions as i32);
        if let Some(facts) =
            self.real.as_ref().filter(|_| self.coordinators.is_empty()).map(|real| real.facts().borrow())
        {
            let topic = if facts.transactional.contains(group) { "__transaction_state" } else { "__consumer_offsets" };
            let state = self.partitions.get(&TopicIdPartition { topic: *facts.topics.get(topic)?, partition })?;
            return state.leader.try_into().ok().map(NodeId);
        }
        self.coordinators.get(&partition).map(|(_, node)| *node)
    }

    /// Whether a violation of this property ends the run. `topic` is the topic of its partition, if it has one.
    fn is_ended_by(&self, property: Property, topic: Option<&str>) -> bool {
        let asked = match self.ends_at {
            EndsAt::None => false,
            EndsAt::First => true,
            EndsAt::Property(only) => only == property,
        };
        asked && counts(&self.expect, property, topic)
    }

    /// Records a violation that was found between two events, so that no observation shows it.
    pub(crate) fn found(&mut self, violation: Violation) {
        let observed = std::mem::replace(&mut self.observed, u64::MAX);
        self.broken(violation);
        self.observed = observed;
    }

    /// Records a violation that the present observation shows.
    fn broken(&mut self, mut violation: Violation) {
        if !self.checks.excuses.sift(&mut violation, self.checks.invariants.truth(), &mut self.checks.found.excused) {
            return;
        }
        let names = self.checks.invariants.truth().names();
        let topic = violation.partition.and_then(|partition| names.of_topic(partition));
        self.ended |= self.is_ended_by(violation.property, topic);
        self.violations.push(violation);
        self.seen_at.push(self.observed);
    }

    /// Judges the last stable offset of a partition, if this broker leads it.
    fn judge_stable(
        &self,
        at: Time,
        node: NodeId,
        id: TopicIdPartition,
        machines: Machines<'_, Node>,
    ) -> Option<Violation> {
        let Node::Broker(broker) = machines.get(node)? else { return None };
        let replicas = broker.replicas().filter(|replicas| !replicas.is_offline())?;
        let replica = replicas.get(id).filter(|replica| replica.leading().is_some())?;
        let committed = replica.log.start_offset()..replica.high_watermark;
        self.checks.transactions.judge_stable(
            (at, node),
            id,
            committed,
            replica.last_stable_offset(),
            self.checks.invariants.truth(),
        )
    }

    #[inline]
    pub(super) fn count(&mut self, at: Time, obs: &Obs) {
        let (kind, _) = self.reached.note(obs);
        self.counts.note(at, |bound| bound.event == Some(kind));
    }

    /// Notes that the ISR shrank without a request of the leader, because a broker was fenced.
    fn note_shrink(&mut self, at: Time, obs: &Obs, before: Option<&PartitionState>) {
        if let (Obs::PartitionCommitted { state, .. }, Some(before)) = (obs, before)
            && before.isr.iter().any(|id| !state.isr.contains(id))
        {
            let size = state.isr.len() as u32;
            self.count(at, &Obs::IsrProposed { partition: state.partition, size, shrink: true });
        }
    }

    /// The node id by which a client of an application is judged. Its first observation says what it promises.
    fn speaker(&mut self, app: NodeId, client: u32, obs: &Obs) -> NodeId {
        let node = self.clients.node(app, client);
        if let Obs::Client(ClientObs::Opened(kind)) = obs {
            let name = self.clients.opened(node, client, kind, self.checks.invariants.truth().names());
            self.checks.invariants.name_node(node, &name);
            match kind {
                ClientKind::Member { group, committed, .. } => {
                    self.checks.groups.add(group);
                    if *committed {
                        self.checks.transactions.add_reader(node);
                    }
                }
                ClientKind::Reader { committed: true, .. } => self.checks.transactions.add_reader(node),
                _ => {}
            }
        }
        node
    }

    /// Passes an observation to the properties of the test. A property that does not hold sees no further observations.
    fn watch(&mut self, at: Time, node: NodeId, obs: &Obs) {
        let mut broken = Vec::new();
        self.watches.retain_mut(|(name, watch)| match watch.observe(at, node, obs) {
            Ok(()) => true,
            Err(why) => {
                broken.push(format!("{name}: {why}"));
                false
            }
        });
        for detail in broken {
            self.ended |= self.is_ended_by(Property::OwnProperty, None);
            self.violations.push(own(detail, at, Some(node)));
            self.seen_at.push(self.observed);
        }
    }

    /// Tells the properties of the test that the run is over.
    pub(crate) fn finish_watches(&mut self, at: Time) {
        for (name, mut watch) in std::mem::take(&mut self.watches) {
            if let Err(why) = watch.finish() {
                self.violations.push(own(format!("{name}: {why}"), at, None));
            }
        }
    }

    /// Takes the committed state of a partition. Returns the state that it replaces, if it is newer.
    fn committed(&mut self, state: &PartitionState) -> Option<PartitionState> {
        // A broker that lags behind reports what was true before the deletion.
        if self.gone.contains(&state.partition.topic) {
            return None;
        }
        match self.partitions.get_mut(&state.partition) {
            Some(known) if known.partition_epoch >= state.partition_epoch => None,
            Some(known) => {
                self.eligible.committed(known, state);
                Some(std::mem::replace(known, state.clone()))
            }
            None => {
                self.partitions.insert(state.partition, state.clone());
                None
            }
        }
    }
}

impl Judge<Node> for Observer {
    type Violation = Ended;

    fn observe(&mut self, at: Time, node: NodeId, report: &Report) {
        let obs = &report.obs;
        if let Obs::Client(ClientObs::Send {
            id,
            partition: TopicIdPartition { topic: Uuid::ZERO, partition: -1 },
            key,
            value,
        }) = obs
            && let Some(&topic) = self.producer_topics.get(&node)
        {
            let (partition, key, value) = (TopicIdPartition { topic, partition: -1 }, key.clone(), value.clone());
            let obs = Obs::Client(ClientObs::Send { id: *id, partition, key, value });
            return self.observe(at, node, &Report { obs, client: report.client });
        }
        // The client or process that properties speak of.
        let speaker = match report.client {
            None => node,
            Some(client) => self.speaker(node, client, obs),
        };
        self.checks.observe(at, (node, speaker), obs, self.auditor);
        if self.auditor.is_some_and(|last| node <= last) {
            self.calls.observe(node, obs);
        }
        self.rules.iter_mut().for_each(|rules| rules.observe(speaker, obs));
        if let Some(external) = self.external.as_ref().filter(|_| !self.checks.has_truth) {
            external.borrow_mut().see_observation(at, speaker, obs);
            external.borrow_mut().see_client(at, speaker, obs, &self.checks.transactions);
        }
        while !self.checks.found.violations.is_empty() {
            let first = self.checks.found.violations.remove(0);
            self.broken(first);
        }
        if let Obs::HighWatermark { partition, leader: true, .. }
        | Obs::LeaderStarted { partition, .. }
        | Obs::TransactionMarked { partition, .. } = obs
            && self.checks.transactions.knows(*partition)
        {
            self.unsettled.push(*partition);
        }
        if let Obs::LeaderStarted { partition, .. } = obs
            && self.checks.invariants.truth().names().of_topic(*partition).is_none()
        {
            self.unnamed.push(*partition);
        }
        if let Obs::TransactionMoved { id, .. } = obs {
            self.transaction_coordinators.insert(id.clone(), node);
        }
        if let Obs::CoordinatorLoaded { partition, epoch, .. } = obs {
            let known = self.coordinators.entry(partition.partition).or_insert((*epoch, node));
            if known.0 <= *epoch {
                *known = (*epoch, node);
            }
        }
        if !self.watches.is_empty() {
            self.watch(at, node, obs);
        }
        self.observed += 1;
        if let Some(record) = &mut self.record {
            record.push((at, node, obs.clone()));
        }
        self.operations += u64::from(
            self.checks.has_history && matches!(obs, Obs::Client(ClientObs::Send { .. } | ClientObs::Polled { .. })),
        );
        let before = match obs {
            Obs::PartitionCommitted { state, .. } => self.committed(state),
            Obs::BrokerRegistered { broker, epoch, .. } => {
                self.eligible.registered(*broker, *epoch);
                None
            }
            Obs::BrokerUnregistered { broker, offset } => {
                self.eligible.unregistered(*broker, *offset, &self.partitions);
                None
            }
            Obs::Client(ClientObs::Failed { error, .. }) if self.counts_errors(node) => {
                self.note_error(at, SeenError::of_send(*error));
                None
            }
            Obs::DeletionAcknowledged { .. } => {
                self.safer.last_deletion = Some(at);
                None
            }
            Obs::TopicRemoved { topic, .. } => {
                if self.gone.insert(*topic) {
                    self.partitions.retain(|id, _| id.topic != *topic);
                }
                None
            }
            _ => None,
        };
        // A generation is reported again when a static member gets another id. For `at_most` it has begun only once.
        let is_again = match obs {
            Obs::GenerationStarted { group, generation, .. } => {
                self.generations.insert(group.clone(), *generation) == Some(*generation)
            }
            _ => false,
        };
        if matches!(obs, Obs::Client(ClientObs::Acknowledged { .. })) && self.hears_real_brokers() {
            // The broker's report of it has counted.
        } else if self.open {
            if !is_again {
                self.count(at, obs);
            }
            self.note_shrink(at, obs, before.as_ref());
            if let Some(coverage) = &mut self.coverage {
                let known = Known {
                    before: before.as_ref(),
                    partitions: &self.partitions,
                    truth: self.checks.invariants.truth(),
                };
                coverage.observe(at, node, obs, &known);
            }
            let scene = Scene { partitions: &self.partitions, before: before.as_ref() };
            self.triggers.observe(node, obs, scene);
        } else {
            self.warm_up.note(obs);
        }
        if let Some(events) = self.events.as_mut().filter(|_| !is_again) {
            self.identities.observe(at, obs);
            events.observe(at, node, obs, before.as_ref());
        }
        if let Some(series) = &mut self.series {
            series.observe(at, node, obs, &self.partitions);
        }
    }

    #[inline]
    fn delivered(&mut self, at: Time, Packet(message): &Packet) {
        self.counts.note(at, |bound| {
            matches!(**message, Message::Request { .. })
                && bound.error.is_none()
                && bound.request == Some(message.api_key())
        });
    }

    #[inline]
    fn intercept(&mut self, conn: ConnId, packet: Packet) -> Option<Packet> {
        match &mut self.gate {
            Some(gate) => {
                let known = (self.checks.invariants.truth().names(), self.processes.as_deref());
                gate.intercept(&mut self.requests.borrow_mut(), known, conn, packet)
            }
            None => Some(packet),
        }
    }

    fn after_event(&mut self, at: Time, node: NodeId, machines: Machines<'_, Node>) -> Result<(), Ended> {
        // Checks know the fuzzer's topics by name, from their first record on.
        while let Some(id) = self.unnamed.pop() {
            if let Some(Node::Broker(broker)) = machines.get(node)
                && let Some(replica) = broker.replicas().and_then(|all| all.get(id))
                && replica.topic.starts_with(tribunal_model::FUZZED)
            {
                self.checks.invariants.name_topic(id.topic, &replica.topic);
            }
        }
        while let Some(id) = self.unsettled.pop() {
            if let Some(violation) = self.judge_stable(at, node, id, machines) {
                self.found(violation);
            }
        }
        if self.ended { Err(Ended) } else { Ok(()) }
    }

    fn mark(&mut self, site: u8) {
        self.safer.taken.extend(SaferPath::from_site(site));
    }

    fn interrupts(&mut self) -> bool {
        self.triggers.has_fired() || self.is_awaited()
    }

    fn caller(&self, conn: ConnId) -> Caller<'_> {
        self.callers.get(&conn).map(|name| Caller { name, host: "/127.0.0.1" }).unwrap_or_default()
    }

    #[inline]
    fn before_step(&mut self, step: Step<'_, Node>, event: &Event<Packet, NodeInput>) {
        if let Some(rules) = &mut self.rules {
            super::feed::begin_step(rules, &step, event, self.checks.invariants.truth());
        }
        if self.record.is_some() {
            crate::recording::explain::note_step(self, &step, event);
        }
        if self.counts_errors(step.node)
            && let Node::Consumer(_) | Node::Listener(_) | Node::Member(_) | Node::Producer(_) = step.machine
            && let Event::Msg { msg: Packet(message), .. } = event
            && let Message::Response { body, .. } = &**message
        {
            SeenError::of_response(body).for_each(|error| self.note_error(step.at, error));
        }
        if let (Node::Listener(_) | Node::Member(_), Event::Msg { msg: Packet(response), .. }) = (step.machine, event) {
            return self.calls.message(step.at, step.node, response, self.checks.invariants.truth().names());
        }
        if self.processes.is_some() && matches!(step.machine, Node::Broker(_)) {
            self.note_caller(event);
        }
        let (Node::Broker(_), Some(oracles)) = (step.machine, &mut self.checks.oracles) else { return };
        match event {
            Event::Msg { conn, msg: Packet(message), .. } => {
                if let Message::Request { version, body } = &**message {
                    self.checks.excuses.arrived(step.at, *conn, message);
                    super::expiry::note_request(&mut self.checks.invariants, &step, body);
                    self.consult(step, |oracles, view| oracles.request(view, *conn, *version, body));
                }
            }
            Event::Up { conn, inbound: true, .. } => oracles.connected(*conn),
            Event::Down { conn, .. } if conn.acceptor == step.node => oracles.closed(*conn),
            Event::Timer(_) => oracles.timer(step.node),
            _ => {}
        }
    }

    #[inline]
    fn sent(&mut self, at: Time, conn: ConnId, packet: Option<&Packet>) {
        match (packet.map(|packet| &*packet.0), &mut self.coverage) {
            (Some(request @ Message::Request { body, .. }), _) if body.api_key() == ApiKey::OffsetCommit => {
                self.calls.message(at, conn.initiator, request, self.checks.invariants.truth().names());
            }
            (Some(Message::Response { body, .. }), Some(coverage)) if let Some(code) = error_of(body) => {
                coverage.activities.note(at, conn.acceptor, Activity::Error(body.api_key(), code));
            }
            _ => {}
        }
        if let Some(processes) = &self.processes
            && let Some(Message::Response { body, .. }) = packet.map(|packet| &*packet.0)
        {
            processes.responded(conn, body);
        }
        let Some(oracles) = &mut self.checks.oracles else { return };
        let Some(Packet(message)) = packet else { return oracles.closed(conn) };
        oracles.sent(conn, message);
        self.rules.iter_mut().for_each(|rules| rules.sent(conn, message));
        self.checks.excuses.sent(at, conn, message);
    }

    #[inline]
    fn after_step(&mut self, step: Step<'_, Node>) -> bool {
        if let Some(rules) = &mut self.rules
            && let Some(broken) =
                super::feed::end_step(rules, &step, self.checks.oracles.as_ref(), self.checks.invariants.truth())
        {
            self.found(broken);
        }
        let mut check =
            |calls: &[_]| self.calls.step(step.at, step.node, calls, self.checks.invariants.truth().names());
        match (step.machine, &self.attachment) {
            (Node::Consumer(app), _) => check(&app.calls),
            (Node::Member(app), _) => {
                check(&app.calls);
                if let Some(auto) = &app.auto_commits {
                    let interval = self.rules.is_some().then_some(auto.interval);
                    self.calls.auto_commits(
                        (step.at, step.node),
                        &auto.calls,
                        interval,
                        self.checks.invariants.truth().names(),
                    );
                }
            }
            (Node::Producer(app), _) => check(&app.calls),
            (Node::App(_) | Node::StandIn(..), Some(attached)) => {
                check(&std::mem::take(&mut attached.facts().borrow_mut().calls));
                let errors = std::mem::take(&mut attached.facts().borrow_mut().errors);
                errors.into_iter().for_each(|error| self.note_error(step.at, error));
            }
            _ => self.consult(step, Oracles::stepped),
        }
        self.ended || self.is_awaited()
    }

    fn lifecycle(&mut self, at: Time, node: NodeId, change: Lifecycle) {
        self.events.iter_mut().for_each(|events| events.lifecycle(at, node, change));
        let is_replica = || self.partitions.values().any(|state| state.replicas.contains(&(node.0 as i32)));
        if !matches!(change, Lifecycle::Started(_)) && is_replica() {
            self.safer.stopped(at, self.real.as_deref());
        }
        if self.hears_real_brokers()
            && self.reported.as_ref().is_some_and(|reported| reported.brokers.contains(&node.0))
        {
            // The broker says itself when it starts and ends, in order with its observations.
            return;
        }
        match (change, &mut self.checks.service) {
            (Lifecycle::Started(_), _) => return self.checks.on_start(at, node),
            // An application halts when its function returns.
            (Lifecycle::Halted(_), Some(_)) if self.auditor.is_some_and(|auditor| node > auditor) => {
                _ = self.returned.insert(node)
            }
            (Lifecycle::Halted(reason), Some(service)) => service.on_halt(at, node, reason),
            _ => {}
        }
        self.calls.on_stop(node);
        self.external.iter().for_each(|external| external.borrow_mut().see_stop(node));
        self.rules.iter_mut().for_each(|rules| rules.on_stop(node));
        self.eligible.stopped(node, &self.partitions);
        self.checks.on_stop(at, node, self.clients.ended(at, node), change == Lifecycle::PowerLost);
    }
}
