//! The last phases: the cluster is healed and must serve again; then everything is read.

use tribunal_common::TopicIdPartition;
use tribunal_contract::{NodeId, SortedSet, Span, Time};
use tribunal_core::MetadataImage;
use tribunal_language::{Group, SCHEMAS, Workload};
use tribunal_model::recovery::{self, GroupReader, Lag, Recovery};
use tribunal_model::{Progress, Violation};
use tribunal_patterns::ListenerNode;
use tribunal_protocol::{ErrorCode, Str};
use tribunal_sim::Fault;

use super::{Run, STEP};
use crate::apps::{ConsumerInput, MemberApp, ProducerInput, RegistryInput, Rule};
use crate::ids::ADMIN;
use crate::kernel::observer::triggers::Triggers;
use crate::node::stand_in::Duty;
use crate::node::{Node, NodeInput};
use crate::{build, cluster};

/// Time beyond the bounds of progress, in which producers learn the outcome of their records and the auditor reads
/// everything.
const FINAL_LIMIT: Span = Span::from_secs(180);
/// After `produce_within`, a high watermark that has not moved for this long is not waited for.
const STANDSTILL: Span = Span::from_secs(2);
/// In the liveness phase, stopped brokers are restarted every so many steps, as an operator would.
const OPERATOR: u64 = 10;

/// A member of a group.
enum Reader<'r> {
    Listener(&'r ListenerNode<Rule>),
    Member(&'r MemberApp),
    StandIn(&'r Duty),
}

impl GroupReader for Reader<'_> {
    fn failed(&self) -> Option<ErrorCode> {
        match self {
            Reader::Listener(listener) => listener.failed(),
            Reader::Member(member) => member.failed(),
            Reader::StandIn(_) => None,
        }
    }

    fn has_reached(&self, partition: &(Str, i32), offset: i64) -> bool {
        match self {
            Reader::Listener(listener) => listener.has_reached(partition, offset),
            Reader::Member(member) => member.has_reached(partition, offset),
            Reader::StandIn(_) => self.position(partition) >= Some(offset),
        }
    }

    fn position(&self, partition: &(Str, i32)) -> Option<i64> {
        match self {
            Reader::Listener(listener) => listener.member().position(partition),
            Reader::Member(member) => member.member().position(partition),
            Reader::StandIn(duty) => duty.positions.borrow().get(partition).copied(),
        }
    }
}

/// Who has not caught up, with the workload if it is a group.
type Lagging<'p> = (Lag, Option<&'p Group>);

impl<'p> Run<'p> {
    /// Heals the cluster, requires that every partition serves again, and reads everything.
    pub(super) async fn liveness(&mut self) {
        if self.kernel.stop().is_some() || self.is_cut_short() {
            return;
        }
        if self.test.settle == Span::ZERO {
            self.end_apps();
        }
        self.fuzzer().into_iter().for_each(|node| _ = self.kernel.apply(Fault::Crash { node }));
        self.faults.heal(self.plan, &mut self.kernel);
        // A trigger that came true now would break what is healed.
        self.kernel.observer_mut().triggers = Triggers::default();
        if self.test.settle > Span::ZERO {
            self.settle_apps().await;
        }
        self.await_brokers().await;
        self.find_made_topics();
        self.await_topics().await;
        let healed = self.kernel.now();
        self.ending.healed = Some(healed);
        let partitions: Vec<TopicIdPartition> = build::all_partitions(self.plan)
            .iter()
            .filter_map(|(name, partition)| {
                Some(TopicIdPartition { topic: *self.faults.ids.get(name)?, partition: *partition })
            })
            .collect();
        let made = self.test.made.borrow().clone();
        let made = made.iter().filter_map(|(name, partition)| {
            Some(TopicIdPartition { topic: self.names.id_of(name)?, partition: *partition })
        });
        let audited: Vec<TopicIdPartition> = partitions.iter().copied().chain(made).collect();
        let expected = self.plan.expect.eventually.clone();
        self.kernel.observer_mut().checks.progress = vec![
            Progress::new(healed, expected.produce_within, partitions.iter().copied(), true, false),
            Progress::new(healed, expected.consume_within, partitions.iter().copied(), false, true),
        ];
        for &node in &self.nodes.producers {
            self.kernel.input(node, NodeInput::Producer(ProducerInput::Stop));
        }
        for &node in &self.nodes.registries {
            self.kernel.input(node, NodeInput::Registry(RegistryInput::Stop));
        }
        self.drain_outboxes();
        match self.serving().is_none_or(|serving| serving.probes) {
            true => _ = self.kernel.start(self.nodes.prober),
            false => self.kernel.observer_mut().checks.progress.clear(),
        }
        self.kernel.start(self.nodes.auditor);
        let mut out_of_sync = expected.in_sync_within.map(|within| (healed + within, partitions.clone()));
        let bound =
            expected.produce_within.max(expected.consume_within).max(expected.in_sync_within.unwrap_or_default());
        let (mut committed_by, mut trailing) = (healed + expected.produce_within, None);
        let mut caught_up_by = healed + expected.group_within;
        let bound = bound.max(expected.group_within) + self.outboxes_within();
        let stored = self.faults.brokers.iter().map(|node| self.kernel.disk(*node).used()).max().unwrap_or(0);
        let time_to_finish = bound + FINAL_LIMIT + build::transfer_time(self.plan, stored).times(2);
        let (mut limit, mut backlog) = (healed + time_to_finish, self.backlog());
        let mut asked: Option<Vec<i64>> = None;
        let mut lagging = None;
        // Offsets that a real broker gave before the producers were done may be too low.
        let mut undrained_at = healed;
        for turn in 1u64.. {
            let now = self.kernel.now();
            let step = now + STEP;
            self.run_to(self.until.map_or(step, |until| step.min(self.zero + until))).await;
            let now = self.kernel.now();
            if self.kernel.stop().is_some() || self.is_cut_short() {
                return;
            }
            if turn.is_multiple_of(OPERATOR) {
                self.faults.revive_all(&mut self.kernel);
                self.drain_outboxes();
                self.probe_again();
            }
            // An overloaded producer makes progress for as long as its backlog shrinks.
            let before = std::mem::replace(&mut backlog, self.backlog());
            if backlog.0 < before.0 && backlog.1 > before.1 {
                (limit, caught_up_by) = (now + time_to_finish, now + expected.group_within);
            }
            // What an outbox sends late, groups can read only then.
            if self.undrained().next().is_some() {
                caught_up_by = now + expected.group_within;
            }
            if let Some((deadline, waiting)) = &mut out_of_sync
                && now <= *deadline
            {
                waiting.retain(|id| !self.is_in_sync(*id, &self.faults.buried));
            }
            let in_sync = out_of_sync.as_ref().is_none_or(|(deadline, left)| left.is_empty() || now >= *deadline);
            let progress = &self.kernel.observer().checks.progress;
            let served = in_sync && progress.iter().all(|progress| progress.is_done() || now >= progress.deadline());
            // A later unclean election may lower the end of a log that was to be read.
            let is_news = |targets: &Vec<i64>| {
                asked.as_ref().is_none_or(|asked| targets.iter().zip(asked).any(|(now, then)| now < then))
            };
            if !self.is_drained() {
                undrained_at = now;
            }
            // Slow followers may still be fetching what acks=1 has acknowledged, which a read would then count as lost.
            if asked.is_none() && now + STANDSTILL >= committed_by && now < healed + FINAL_LIMIT {
                let marks = self.trailing_high_watermarks(&audited, undrained_at);
                if trailing.replace(marks.clone()).is_some_and(|before| before != marks) && !marks.is_empty() {
                    committed_by = now + STANDSTILL;
                }
            }
            if served
                && self.is_drained()
                && let Some(targets) = audited
                    .iter()
                    .map(|&id| cluster::of(&self.kernel).final_end(&self.kernel, id, now >= committed_by, undrained_at))
                    .collect::<Option<Vec<_>>>()
                && is_news(&targets)
                && {
                    lagging =
                        self.lagging(&partitions, &targets).or_else(|| self.lagging_registry(&partitions, &targets));
                    lagging.is_none() || now >= caught_up_by
                }
            {
                (asked, self.ending.final_ends_at) = (Some(targets.clone()), Some(now));
                self.kernel.observer_mut().checks.groups.awaited(audited.iter().copied().zip(targets.iter().copied()));
                self.kernel.input(self.nodes.auditor, NodeInput::Consumer(ConsumerInput::ReadToEnd { targets }));
            }
            if asked.is_some() && self.has_audited() {
                if let Some((lag, group)) = lagging {
                    self.ending.is_stuck = true;
                    let mut violation = self.recovery().stuck(lag, expected.group_within);
                    if let Some(group) = group {
                        violation.cause = self.kernel.observer().checks.deliveries.recent(&group.group);
                        violation.detail.extend(slow_polls(group));
                    }
                    self.extra.push(violation);
                } else {
                    let ends = Vec::from_iter(audited.iter().copied().zip(asked.into_iter().flatten()));
                    self.await_clients(&ends, limit).await;
                    if self.kernel.stop().is_some() || self.is_cut_short() {
                        return;
                    }
                }
                self.find_hanging_offsets();
                self.ending.audited = true;
                break;
            }
            if self.find_stuck_stable_offset() {
                break;
            }
            if now >= limit {
                self.find_hanging(|_| true);
                self.no_progress(format!("the final reads did not finish by {} s", self.names.seconds(now)));
                break;
            }
        }
        let now = self.kernel.now();
        let unserved: Vec<_> = self
            .kernel
            .observer()
            .checks
            .progress
            .iter()
            .flat_map(|progress| progress.finish(now, &self.names))
            .collect();
        self.extra.extend(unserved);
        let left = out_of_sync.into_iter().flat_map(|(_, left)| left);
        self.extra.extend(Vec::from_iter(left.map(|id| self.not_in_sync(id))));
    }

    pub(super) fn recovery(&self) -> Recovery<'_> {
        let now = self.kernel.now();
        Recovery::new(self.ending.healed.unwrap_or(now), now, &self.names)
    }

    pub(super) fn is_in_sync(&self, id: TopicIdPartition, down: &[NodeId]) -> bool {
        recovery::is_in_sync(self.kernel.observer().known.partitions.get(&id), down)
    }

    pub(super) fn not_in_sync(&self, id: TopicIdPartition) -> Violation {
        let within = self.plan.expect.eventually.in_sync_within.unwrap_or_default();
        self.recovery().not_in_sync(id, self.kernel.observer().known.partitions.get(&id), within)
    }

    /// The high watermarks that are below their log ends.
    fn trailing_high_watermarks(&self, partitions: &[TopicIdPartition], since: Time) -> Vec<i64> {
        let end = |id, overdue| cluster::of(&self.kernel).final_end(&self.kernel, id, overdue, since);
        partitions.iter().filter(|id| end(**id, false).is_none()).filter_map(|id| end(*id, true)).collect()
    }

    /// Reports a transaction that hangs in one of these partitions.
    fn find_hanging(&mut self, among: impl Fn(TopicIdPartition) -> bool) {
        let observer = self.kernel.observer();
        let truth = observer.checks.invariants.truth();
        // In any other topic it stops consumers, which is reported whatever has caused it.
        let is_excused = |id, name: Option<&Str>| {
            self.names.of_topic(id) == Some("__consumer_offsets")
                && observer.checks.transactions.is_hanging_excused(id, name, truth)
        };
        let counts =
            |id, name: Option<&Str>| among(id) && !observer.known.gone.contains(&id.topic) && !is_excused(id, name);
        self.extra.extend(observer.checks.transactions.first_hanging(self.kernel.now(), counts, &self.names));
    }

    /// No auditor reads the offsets of groups, so a transaction that hangs there would keep nobody waiting.
    fn find_hanging_offsets(&mut self) {
        let name = Str::from_static("__consumer_offsets");
        let topic = self.newest_image().and_then(|image| image.topic_id(&name));
        if let Some(topic) = topic {
            self.names.topic(topic, &name);
            self.find_hanging(|id| id.topic == topic);
        }
    }

    /// The metadata of the broker that knows most.
    pub(super) fn newest_image(&self) -> Option<&MetadataImage> {
        crate::kernel::images::newest(&self.kernel)
    }

    fn end_apps(&mut self) {
        for node in self.app_nodes() {
            self.kernel.apply(Fault::Crash { node });
        }
    }

    /// Lets the applications finish what they have begun, and ends them.
    async fn settle_apps(&mut self) {
        for node in self.app_nodes() {
            if !self.kernel.observer().returned.contains(&node) {
                self.kernel.apply(Fault::Restart { node });
            }
        }
        self.run_to(self.kernel.now() + self.test.settle).await;
        self.end_apps();
    }

    /// Finds the topics that applications have made, so that the auditor reads them as well.
    fn find_made_topics(&mut self) {
        if self.test.apps.is_empty() && self.embedded().is_none() {
            return;
        }
        let Some(image) = self.newest_image() else { return };
        let known = |name: &Str| self.faults.ids.contains_key(name) || name.as_str().starts_with("__");
        let topics: Vec<_> = image.topics().filter(|topic| !known(&topic.name)).cloned().collect();
        for topic in topics {
            self.names.topic(topic.id, &topic.name);
            self.kernel.observer_mut().checks.invariants.name_topic(topic.id, &topic.name);
            self.test
                .made
                .borrow_mut()
                .extend(topic.partitions.keys().map(|partition| (topic.name.clone(), *partition)));
        }
    }

    /// Lets the admin make every topic again that it has deleted, and add the partitions that it was asked for.
    async fn await_topics(&mut self) {
        let limit = self.kernel.now() + FINAL_LIMIT;
        let creates =
            |run: &Self| matches!(run.kernel.machine(ADMIN), Some(Node::Admin(admin)) if admin.creates_partitions());
        let mut turn = 0_u64;
        while creates(self) && self.kernel.now() < limit && self.kernel.stop().is_none() && !self.is_cut_short() {
            turn += 1;
            // A broker that was shutting down stops only now, and the admin may need it.
            if turn.is_multiple_of(OPERATOR) {
                self.faults.raise_for_topics(self.plan);
                self.faults.revive_all(&mut self.kernel);
            }
            let step = self.kernel.now() + STEP;
            self.run_to(step).await;
        }
        self.faults.renew_topics(&mut self.kernel);
        for (name, &id) in &self.faults.ids {
            self.names.topic(id, name);
        }
        // One that was deleted soon after it was made may have no name yet.
        if let Some(Node::Admin(admin)) = self.kernel.machine(ADMIN) {
            for (&id, name) in admin.former_topics() {
                self.names.topic(id, name);
            }
        }
    }

    pub(super) fn is_drained(&self) -> bool {
        self.nodes
            .producers
            .iter()
            .chain([&self.nodes.prober])
            .all(|&node| self.kernel.machine(node).is_none_or(Node::is_drained))
            && self.undrained().next().is_none()
    }

    /// The records of the workload's producers that wait for `buffer.memory`, and those that are acknowledged.
    fn backlog(&self) -> (usize, u64) {
        self.nodes.producers.iter().fold((0, 0), |(blocked, acked), &node| match self.kernel.machine(node) {
            Some(Node::Producer(app)) => (blocked + app.client().0.blocked(), acked + app.counters().acked),
            _ => (blocked, acked),
        })
    }

    /// Writes again to partitions that may have lost the first probe. An unclean election may remove what was written
    /// since the healing before any client has read it.
    fn probe_again(&mut self) {
        let Some(Node::Producer(prober)) = self.kernel.machine(self.nodes.prober) else { return };
        let next = prober.counters().sent + prober.counters().rejected;
        let progress = &self.kernel.observer().checks.progress;
        let waiting: SortedSet<_> = progress.iter().flat_map(|progress| progress.waiting()).collect();
        let unclean =
            |name: &Str| self.plan.topics.iter().any(|topic| topic.name == name.as_ref() && topic.unclean_election);
        // Retention may have deleted the probe before the consumer found the leader.
        let deleted = |id: TopicIdPartition| cluster::of(&self.kernel).committed(&self.kernel, id).0 > 0;
        // A broker that lags behind may have taken the probe for the deleted topic of the same name.
        let renewed = |id: TopicIdPartition| self.faults.renewed.contains(&id.topic);
        let again = build::all_partitions(self.plan).into_iter().filter(|(name, partition)| {
            let id = self.faults.ids.get(name).map(|&topic| TopicIdPartition { topic, partition: *partition });
            id.is_some_and(|id| waiting.contains(&id) && (unclean(name) || deleted(id) || renewed(id)))
        });
        let again: Vec<_> = (next..).zip(again).map(|(n, partition)| build::probe(self.plan, n, partition)).collect();
        if !again.is_empty() && prober.is_drained() {
            self.kernel.input(self.nodes.prober, NodeInput::Producer(ProducerInput::SendToo(again)));
        }
    }

    /// A group that has not read a partition of its to this end, and why.
    fn lagging(&self, partitions: &[TopicIdPartition], targets: &[i64]) -> Option<Lagging<'p>> {
        let groups = self.plan.workloads.iter().filter_map(|workload| match workload {
            Workload::Group(group) => Some(group),
            _ => None,
        });
        let ends = Vec::from_iter(partitions.iter().copied().zip(targets.iter().copied()));
        let topics = Vec::from_iter(ends.chunk_by(|(one, _), (next, _)| one.topic == next.topic));
        for (group, (_, nodes)) in groups.zip(&self.nodes.groups) {
            let members: Vec<_> = nodes
                .iter()
                .filter_map(|&node| match self.kernel.machine(node) {
                    Some(Node::Listener(listener)) => Some(Reader::Listener(listener)),
                    Some(Node::Member(member)) => Some(Reader::Member(member)),
                    Some(Node::StandIn(_, duty)) => Some(Reader::StandIn(duty)),
                    _ => None,
                })
                .collect();
            // A member that was still shutting down when the cluster was healed is down only for the moment.
            if members.is_empty() && nodes.iter().all(|node| self.faults.buried.contains(node)) {
                continue;
            }
            let replaceable = group.instances.map_or(0, |instances| group.members.saturating_sub(instances)) as usize;
            let is_read =
                |id| self.names.of_topic(id).is_some_and(|topic| group.topics.iter().any(|name| name == topic));
            let ends = topics.iter().copied().filter(|ends| is_read(ends[0].0)).flatten().copied();
            if let Some(lag) = self.recovery().group_lag(&group.group, &members, replaceable, ends) {
                return Some((lag, Some(group)));
            }
        }
        None
    }

    /// A registry that has not read its topic to the end or still has something to do, and why.
    fn lagging_registry(&self, partitions: &[TopicIdPartition], targets: &[i64]) -> Option<Lagging<'p>> {
        let topic = self.kernel.observer().checks.schemas.as_ref()?.topic?;
        let (_, &end) = partitions.iter().zip(targets).find(|(id, _)| id.topic == topic)?;
        self.nodes.registries.iter().find_map(|&node| {
            let Some(Node::Registry(app, _)) = self.kernel.machine(node) else { return None };
            let (read, needs_repairs) =
                ((SCHEMAS, app.registry().position(), end), app.registry().state().needs_repairs());
            Some((self.recovery().registry_lag(node, read, needs_repairs, app.is_idle())?, None))
        })
    }

    fn has_audited(&self) -> bool {
        matches!(self.kernel.machine(self.nodes.auditor), Some(Node::Consumer(auditor)) if auditor.has_reached_end())
    }
}

/// The end of a sentence about a group whose members cannot process a full poll in time.
fn slow_polls(group: &Group) -> Option<String> {
    let (takes, limit) = (group.processing.max.times(group.max_poll_records.into()), group.max_poll_interval);
    (takes > limit).then(|| {
        format!(
            "; a full poll takes up to {takes:?}, but max.poll.interval.ms is {limit:?}: raise it, or lower max.poll.records"
        )
    })
}
