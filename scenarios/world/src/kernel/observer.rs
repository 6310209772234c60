//! Passes every observation of a run to the invariants, the history and the triggers.

mod elections;
pub(crate) mod eligible;
mod hooks;
mod known_cluster;
mod observations;
mod parts;
mod prefetch;
mod produces;
mod removals;
pub(crate) mod reported;
mod steps;
pub(crate) mod triggers;

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_common::{ClientKind, ClientObs, Obs, PartitionState, TopicIdPartition};
use tribunal_contract::{Event, NodeId, SortedMap, SortedSet, Span, Time};
use tribunal_core::partition_of;
use tribunal_language::{Action, Plan, Workload};
use tribunal_model::{
    Checks, Excuses, Groups, Identities, Invariants, Listeners, ModelConfig, Objectives, Property, Refinement,
    RunEvent, Truth, Violation,
};
use tribunal_oracles::{BeliefRules, CallChecks, Oracles, Rules, Schemas, View};
use tribunal_protocol::{Message, Str, Uuid};
use tribunal_sim::{Machines, Step};

use crate::apps::client_errors::SeenError;
use crate::checks::app_clients::AppClients;
use crate::checks::commit_waits::CommitWaits;
use crate::checks::coverage::Coverage;
use crate::checks::promises::{least_retention, listeners, promises};
use crate::kernel::ProcessControl;
use crate::kernel::gate::Gate;
use crate::kernel::observer::known_cluster::KnownCluster;
use crate::kernel::observer::parts::{Failures, Outside, Records, Tallies};
use crate::kernel::observer::triggers::Triggers;
use crate::node::app::Watch;
use crate::node::packet::Packet;
use crate::node::{Node, NodeInput};
use crate::recording::explain::{Landmarks, LostFiles, Refusals};
use crate::recording::series::Series;
use crate::requests::Armed;
use crate::trial::{EndsAt, How, counts};

/// The checks, triggers and records of one run.
pub(crate) struct Observer {
    pub(crate) checks: Checks<Oracles, Schemas>,
    pub(crate) calls: CallChecks,
    commit_waits: CommitWaits,
    pub(crate) rules: Option<Box<Rules>>,
    /// Sees nothing if there are `rules`, which include these.
    pub(crate) beliefs: BeliefRules,
    /// How far clocks may differ without a fault.
    pub(crate) skew: Span,
    /// The clients of applications.
    pub(crate) clients: AppClients,
    /// The applications that have ended by themselves.
    pub(crate) returned: SortedSet<NodeId>,
    /// The client that reads everything at the end.
    pub(crate) auditor: Option<NodeId>,
    /// The partitions whose last stable offset the present event may have moved.
    unsettled: Vec<TopicIdPartition>,
    /// The partitions of topics without a name that have got a leader in the present event.
    unnamed: Vec<TopicIdPartition>,
    /// The partitions that the present event has left with a leader and eligible leader replicas.
    below_min_insync: Vec<TopicIdPartition>,
    elections: elections::Elections,
    pub(crate) triggers: Triggers,
    pub(crate) known: KnownCluster,
    pub(crate) tallies: Tallies,
    pub(crate) records: Records,
    pub(crate) outside: Outside,
    pub(crate) failures: Failures,
    /// The topic of each producer of the plan. One that has no metadata yet cannot name it.
    pub(crate) producer_topics: SortedMap<NodeId, Uuid>,
    /// The properties of the user's test, by name.
    pub(crate) watches: Vec<(String, Box<dyn Watch>)>,
    /// Whether the workload's clock runs.
    pub(crate) open: bool,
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

/// The least time for which each compacted topic keeps a tombstone, by any broker's clock. A program may change it.
fn tombstone_lives(plan: &Plan) -> SortedMap<String, Span> {
    let known = plan.topics.iter().filter(|_| plan.live == Default::default());
    known
        .filter_map(|own| Some((own.name.clone(), own.tombstones_live()? - plan.cluster.clock_skew.times(2))))
        .collect()
}

/// The stop reason of a run that has shown what was asked of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ended;

/// Calls `read` with what the specifications may see of a broker.
#[inline]
pub(crate) fn with_view(step: Step<'_, Node>, truth: &Truth, skew: Span, read: impl FnOnce(&View<'_>)) {
    let Step { at, clock, node, machine: Node::Broker(machine), disk, is_harmed } = step else { return };
    tribunal_checker::brokers::with_view(Step { at, clock, node, machine, disk, is_harmed }, truth, skew, read);
}

impl Observer {
    #[inline]
    fn consult(&mut self, step: Step<'_, Node>, ask: impl FnOnce(&mut Oracles, &View<'_>)) {
        let Some(oracles) = &mut self.checks.oracles else { return };
        with_view(step, self.checks.invariants.truth(), self.skew, |view| ask(oracles, view));
        while let Some(violation) = self.checks.oracles.as_mut().and_then(Oracles::take) {
            self.found(violation);
        }
    }

    pub(crate) fn new(config: ModelConfig, weak: Vec<NodeId>, plan: &Plan, how: &How<'_>) -> Observer {
        let record = how.folder.is_some() || how.explain;
        let checks = Checks {
            service: Some(crate::checks::service::of_plan(plan)),
            refinement: how.refinement.then(Refinement::new),
            groups: Groups::new(promises(plan)).with_retention(least_retention(plan)),
            listeners: Listeners::new(listeners(plan)),
            objectives: Some(plan.expect.objectives.all())
                .filter(|all| !all.is_empty())
                .map(|all| Objectives::new(all, plan.expect.objectives.available_within())),
            oracles: Some(Oracles::new(plan.cluster.nodes())),
            schemas: plan
                .workloads
                .iter()
                .any(|workload| matches!(workload, Workload::Registry(_)))
                .then(|| Schemas::new(crate::apps::schemas::incompatible())),
            excuses: Excuses::new(plan.expect.excuses.clone().unwrap_or_default(), weak)
                .with_strict_losses(plan.cluster.predicts_kafka())
                .with_old_protocol(plan.cluster.transaction_version == 0)
                .with_tombstone_lives(tombstone_lives(plan)),
            ..Checks::new(Invariants::new(config))
        };
        Observer {
            checks,
            calls: crate::checks::feed::call_checks(plan),
            commit_waits: CommitWaits::default(),
            rules: (plan.expect.protocol_rules == Some(true)).then(|| Rules::new(plan.cluster.nodes()).into()),
            beliefs: BeliefRules::default(),
            skew: plan.cluster.clock_skew.times(2),
            clients: AppClients::default(),
            returned: SortedSet::new(),
            auditor: None,
            unsettled: Vec::new(),
            unnamed: Vec::new(),
            below_min_insync: Vec::new(),
            elections: elections::Elections::of(plan),
            triggers: Triggers::of(plan),
            known: KnownCluster::default(),
            tallies: Tallies::default(),
            records: Records {
                series: how.folder.map(|_| Series::default()),
                record: record.then(Vec::new),
                of_groups: None,
                events: None,
                due_removals: None,
                landmarks: how.wants_landmarks().then(Landmarks::new),
                identities: Identities::default(),
                refusals: Refusals::new(plan),
                lost_files: LostFiles::default(),
                coverage: how.coverage.then(Coverage::default),
            },
            outside: Outside::default(),
            failures: Failures {
                violations: Vec::new(),
                seen_at: Vec::new(),
                ends_at: how.ends_at,
                expect: plan.expect.clone(),
                ended: false,
            },
            producer_topics: SortedMap::new(),
            watches: Vec::new(),
            open: false,
            requests: Rc::default(),
            gate: plan.faults.iter().any(|fault| matches!(fault.action, Action::Request(_))).then(Box::default),
        }
    }

    /// Whether somebody wants the errors of this client. The prober, which precedes the auditor, and the auditor are no workload.
    #[inline]
    fn counts_errors(&self, node: NodeId) -> bool {
        (self.records.events.is_some() || !self.failures.expect.at_most.is_empty())
            && self.auditor.is_none_or(|auditor| node != auditor && node.0 + 1 != auditor.0)
    }

    pub(crate) fn note_error(&mut self, at: Time, error: SeenError) {
        self.tallies.counts.note(at, |bound| error.is_bounded_by(bound));
        self.tallies.errors.note(error);
    }

    /// Whether simulated processes must run before the next event.
    #[inline]
    fn is_awaited(&self) -> bool {
        self.outside.processes.as_ref().is_some_and(|processes| processes.is_waiting())
    }

    /// Follows the connections of simulated processes at their brokers.
    #[cold]
    fn note_caller(&mut self, event: &Event<Packet, NodeInput>) {
        match (event, &self.outside.processes) {
            (Event::Msg { conn, msg: Packet(message), .. }, Some(processes))
                if let Message::Request { body, .. } = &**message =>
            {
                self.outside.callers.extend(processes.caller(*conn).map(|name| (*conn, name)));
                processes.served(*conn, body);
            }
            (Event::Down { conn, .. }, _) => _ = self.outside.callers.remove(conn),
            _ => {}
        }
    }

    /// The broker that coordinates a group or a transactional id, as the newest coordinator of its partition says.
    pub(crate) fn coordinator(&self, group: &str, partitions: u32) -> Option<NodeId> {
        if let Some(node) = self.known.transaction_coordinators.get(group) {
            return Some(*node);
        }
        let partition = partition_of(&Str::from(group), partitions as i32);
        if let Some(facts) =
            self.outside.real.as_ref().filter(|_| self.known.coordinators.is_empty()).map(|real| real.facts().borrow())
        {
            let topic = if facts.transactional.contains(group) { "__transaction_state" } else { "__consumer_offsets" };
            let state = self.known.partitions.get(&TopicIdPartition { topic: *facts.topics.get(topic)?, partition })?;
            return state.leader.try_into().ok().map(NodeId);
        }
        self.known.coordinators.get(&partition).map(|(_, node)| *node)
    }

    /// Whether a violation of this property ends the run. `topic` is the topic of its partition, if it has one.
    fn is_ended_by(&self, property: Property, topic: Option<&str>) -> bool {
        let asked = match self.failures.ends_at {
            EndsAt::None => false,
            EndsAt::First => true,
            EndsAt::Property(only) => only == property,
        };
        asked && counts(&self.failures.expect, property, topic)
    }

    /// The first wrong belief of a broker, unless the run fails with one of these `violations`. Their harm says more to a user.
    pub(crate) fn wrong_belief_unless(&mut self, violations: &[Violation]) -> Option<Violation> {
        let (mut belief, truth) = (self.beliefs.take()?, self.checks.invariants.truth());
        let topic = |one: &Violation| one.partition.and_then(|partition| truth.names().of_topic(partition));
        let fails = violations.iter().any(|one| counts(&self.failures.expect, one.property, topic(one)));
        (!fails && self.checks.excuses.sift(&mut belief, truth, &mut self.checks.found.excused)).then_some(belief)
    }

    /// Records a violation that was found between two events, so that no observation shows it.
    pub(crate) fn found(&mut self, violation: Violation) {
        self.fail_unless_excused(violation, u64::MAX);
    }

    /// Records a violation that the present observation shows.
    fn broken(&mut self, violation: Violation) {
        self.fail_unless_excused(violation, self.tallies.observed);
    }

    fn fail_unless_excused(&mut self, mut violation: Violation, seen_at: u64) {
        if self.checks.excuses.sift(&mut violation, self.checks.invariants.truth(), &mut self.checks.found.excused) {
            self.fail(violation, seen_at);
        }
    }

    /// Records a violation that the observation with this number shows, and that no excuse covers.
    pub(crate) fn fail(&mut self, violation: Violation, seen_at: u64) {
        let names = self.checks.invariants.truth().names();
        let topic = violation.partition.and_then(|partition| names.of_topic(partition));
        self.failures.ended |= self.is_ended_by(violation.property, topic);
        self.failures.violations.push(violation);
        self.failures.seen_at.push(seen_at);
    }

    /// Notes if a partition's ISR is too small by the metadata of `node`, and large enough by the older metadata of its leader.
    #[cold]
    fn note_stale_min_insync(&mut self, at: Time, node: NodeId, id: TopicIdPartition, machines: Machines<'_, Node>) {
        let truth = self.checks.invariants.truth();
        let Some((state, topic)) = truth.state(id).zip(truth.names().of_topic(id)) else { return };
        let is_enough_for = |node| {
            let Node::Broker(broker) = machines.get(node)? else { return None };
            let least = broker.image()?.topic_config(&Str::from(topic), broker.config()).min_insync_replicas;
            Some(state.isr.len() >= least as usize)
        };
        let leader = u32::try_from(state.leader).ok().map(NodeId);
        if is_enough_for(node) == Some(false) && leader.and_then(is_enough_for) == Some(true) {
            self.checks.invariants.note(at, RunEvent::StaleMinInsync(id));
        }
    }

    /// Judges the last stable offset of a partition, if this broker leads it.
    fn check_stable_offset(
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
    pub(crate) fn count(&mut self, at: Time, obs: &Obs) {
        let (kind, _) = self.tallies.reached.note(obs);
        self.tallies.counts.note(at, |bound| bound.event == Some(kind));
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
            self.failures.ended |= self.is_ended_by(Property::OwnProperty, None);
            self.failures.violations.push(own(detail, at, Some(node)));
            self.failures.seen_at.push(self.tallies.observed);
        }
    }

    /// Tells the properties of the test that the run is over.
    pub(crate) fn finish_watches(&mut self, at: Time) {
        for (name, mut watch) in std::mem::take(&mut self.watches) {
            if let Err(why) = watch.finish() {
                self.failures.violations.push(own(format!("{name}: {why}"), at, None));
            }
        }
    }
}

impl Observer {
    pub(crate) fn process_control(&self) -> Option<Rc<dyn ProcessControl>> {
        self.outside.attachment.as_ref()?.process_control()
    }
}
